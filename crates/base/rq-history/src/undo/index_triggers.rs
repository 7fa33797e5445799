//! Finds out how triggers fill an external-content full-text index. An undo fires none, and must do their work itself.

use rq_sql::token::{Token, TokenKind, tokens};

/// How the triggers fill an index. Of several triggers, the last variant counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Indexing {
    /// No trigger writes to the index.
    Manual,
    AllRows,
    /// Inserted rows are indexed under a condition.
    SomeRows,
    /// The indexed text is computed, so the table's own text can neither remove a document nor add it.
    ComputedText,
}

impl Indexing {
    pub(super) fn of(index: &str, triggers: &[String]) -> Self {
        triggers
            .iter()
            .map(|trigger| Self::of_trigger(index, trigger))
            .max()
            .unwrap_or(Self::Manual)
    }

    fn of_trigger(index: &str, trigger: &str) -> Self {
        let tokens: Vec<_> = tokens(trigger).filter(Token::is_significant).collect();
        let has_word = |tokens: &[Token<'_>], word| tokens.iter().any(|token| token.is_word(word));
        let mut parts =
            tokens.split(|token| token.kind == TokenKind::Semicolon || token.is_word("BEGIN"));
        let header = parts.next().unwrap_or_default();
        let names_index = |pair: &[Token<'_>]| {
            pair[0].is_word("INTO")
                && pair[1].name().is_some_and(|name| name.eq_ignore_ascii_case(index))
        };
        let classify = |statement: &[Token<'_>]| {
            if computes_values(statement) {
                Self::ComputedText
            } else if has_word(header, "INSERT")
                && (has_word(header, "WHEN") || has_word(statement, "WHERE"))
            {
                Self::SomeRows
            } else {
                Self::AllRows
            }
        };
        parts
            .filter(|statement| statement.windows(2).any(names_index))
            .map(classify)
            .max()
            .unwrap_or(Self::Manual)
    }
}

/// Whether an INSERT has other values than columns and constants. Replacing NULL by an empty text changes no word.
fn computes_values(statement: &[Token<'_>]) -> bool {
    let values =
        statement.iter().skip_while(|token| !token.is_word("VALUES") && !token.is_word("SELECT"));
    let values: Vec<_> =
        values.take_while(|token| !token.is_word("FROM") && !token.is_word("WHERE")).collect();
    values.windows(2).any(|pair| match pair[1].text {
        "(" => {
            pair[0].text != ","
                && !["VALUES", "coalesce", "ifnull"].iter().any(|word| pair[0].is_word(word))
        }
        "||" | "->" | "->>" => true,
        text if pair[1].kind == TokenKind::String => {
            !["''", "'delete'"].contains(&text) && pair[0].text == ","
        }
        _ => pair[1].is_word("CASE") || pair[1].is_word("SELECT"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn triggers_are_classified_by_what_they_index() {
        for (body, expected) in [
            ("INSERT INTO log VALUES (lower(new.a))", Indexing::Manual),
            ("INSERT INTO [F] (rowid, a) VALUES (new.id, coalesce(new.a, ''))", Indexing::AllRows),
            (
                "INSERT INTO f (rowid, a) SELECT new.id, new.a WHERE length(new.b)",
                Indexing::SomeRows,
            ),
            ("INSERT INTO f (rowid, a) VALUES (new.id, new.a || new.b)", Indexing::ComputedText),
            (
                "INSERT INTO f (rowid, a) VALUES (new.id, (SELECT name FROM u))",
                Indexing::ComputedText,
            ),
        ] {
            let trigger = format!("CREATE TRIGGER added AFTER INSERT ON t BEGIN {body}; END");
            assert_eq!(Indexing::of("f", &[trigger]), expected, "{body}");
        }
    }
}
