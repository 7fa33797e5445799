//! Assigns each token of a statement to its clause, by the reserved words alone.

use rq_sql::token::{Token, TokenKind, tokens};

/// A part of a statement, at one level of parentheses.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Clause {
    /// The start: the names of CTEs, the verb and its target.
    Head,
    /// The result columns.
    Results,
    From,
    On,
    /// `WHERE`, or parentheses that are evaluated like it.
    Condition,
    Having,
    /// `GROUP BY`, `ORDER BY`, `LIMIT`, `SET`, `VALUES` or `RETURNING`.
    Output,
}

/// A significant token, and its place.
#[derive(Clone, Copy)]
pub(super) struct Word<'a> {
    pub(super) token: Token<'a>,
    pub(super) clause: Clause,
    /// The number of enclosing parentheses. A parenthesis belongs to the outer level.
    pub(super) depth: usize,
    /// Whether the token is within parentheses that SQLite may evaluate before all conditions hold.
    pub(super) is_nested_early: bool,
    /// Whether the token is part of a condition, at any level.
    pub(super) is_in_condition: bool,
}

/// The words of one statement.
pub(super) struct Words<'a>(pub(super) Vec<Word<'a>>);

impl Clause {
    fn is_condition(self) -> bool {
        matches!(self, Self::On | Self::Condition | Self::Having)
    }

    /// The clause to which a token belongs that follows a token of this clause.
    fn continued_by(self, token: Token<'_>, previous: Option<Token<'_>>) -> Self {
        let follows = |text| is_any(previous, text);
        match token.text.to_ascii_lowercase().as_str() {
            "with" if follows("(") => Self::Head,
            "select" => Self::Results,
            "from" if !follows("distinct") => Self::From,
            "join" => Self::From,
            "," if self == Self::On => Self::From,
            "on" => Self::On,
            "where" => Self::Condition,
            "having" => Self::Having,
            "group" | "order" | "limit" | "set" | "values" | "returning" | "union" | "except"
            | "intersect" => Self::Output,
            _ => self,
        }
    }

    /// The clause that begins after an opening parenthesis.
    fn within_parentheses(self, previous: Option<Token<'_>>) -> Self {
        match self {
            Self::From if is_any(previous, "from join , (") => Self::From,
            Self::Head if is_any(previous, "as materialized") => Self::Head,
            Self::Head | Self::From | Self::On => Self::Condition,
            _ => self,
        }
    }
}

impl Word<'_> {
    /// Whether SQLite may evaluate the token for a row that a condition then rejects. It merges the
    /// subqueries in `FROM` into the outer query, and moves terms from `HAVING` to `WHERE`.
    pub(super) fn is_early(&self) -> bool {
        self.is_nested_early || self.clause == Clause::From || self.clause.is_condition()
    }

    /// The name that the token denotes, in lower case.
    pub(super) fn name(&self) -> Option<String> {
        self.token.name().map(|name| name.to_ascii_lowercase())
    }
}

impl<'a> Words<'a> {
    pub(super) fn of(sql: &'a str) -> Self {
        let mut words = Vec::<Word<'a>>::new();
        let mut parentheses = Vec::<Word<'a>>::new();
        let mut clause = Clause::Head;
        for token in tokens(sql).filter(Token::is_significant) {
            let previous = words.last().map(|word| word.token);
            clause = match token.kind {
                TokenKind::CloseParenthesis => parentheses.pop().map_or(clause, |open| open.clause),
                _ => clause.continued_by(token, previous),
            };

            let outer = parentheses.last();
            let word = Word {
                token,
                clause,
                depth: parentheses.len(),
                is_nested_early: outer.is_some_and(|it| it.is_early() || it.clause == Clause::Head),
                is_in_condition: clause.is_condition()
                    || outer.is_some_and(|it| it.is_in_condition),
            };
            words.push(word);
            if token.kind == TokenKind::OpenParenthesis {
                parentheses.push(word);
                clause = clause.within_parentheses(previous);
            }
        }
        Self(words)
    }

    /// The token at a distance from a position.
    pub(super) fn near(&self, position: usize, distance: isize) -> Option<Token<'a>> {
        Some(self.0.get(position.checked_add_signed(distance)?)?.token)
    }

    /// Whether the token at a distance from a position is in a list; see [`is_any`].
    pub(super) fn has(&self, position: usize, distance: isize, list: &str) -> bool {
        is_any(self.near(position, distance), list)
    }

    /// Whether the token at a position is the `*` that stands for all columns.
    pub(super) fn is_all_columns(&self, position: usize) -> bool {
        self.has(position, 0, "*") && self.has(position, -1, "select distinct all , .")
    }

    /// The names that are in a place for a table whose rows are read.
    pub(super) fn sources(&self) -> impl Iterator<Item = String> {
        let is_source = |position, clause| match clause {
            Clause::From => self.has(position, -1, "from join , ( ."),
            Clause::Head => !self.has(position, -1, "into"),
            _ => {
                self.has(position, -1, "in")
                    || (self.has(position, -1, ".") && self.has(position, -3, "in"))
            }
        };
        let words = self.0.iter().enumerate();
        words.filter_map(move |(position, word)| {
            is_source(position, word.clause).then(|| word.name()).flatten()
        })
    }
}

/// Whether a token is one of the keywords or operators in a list that spaces separate.
fn is_any(token: Option<Token<'_>>, list: &str) -> bool {
    token.is_some_and(|token| list.split(' ').any(|text| token.text.eq_ignore_ascii_case(text)))
}
