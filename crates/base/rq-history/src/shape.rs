//! Decides whether two writes have the same statements with other values, for `--like`.

use std::collections::BTreeSet;

use rq_sql::{
    batch::job_of,
    classify::begins_with,
    export::has_keyword,
    split::statements,
    token::{Token, TokenKind, tokens},
};

use crate::{Write, WriteId};

/// The first words of statements that change no rows.
const HARMLESS: &[&str] =
    &["begin", "commit", "end", "savepoint", "release", "rollback", "select", "pragma"];
/// The maximum number of partly matching writes that a warning names.
const NAMED_MAX: usize = 20;

/// The statements of a write without their values, and the writes that were found to match in part.
#[derive(Clone, Debug)]
pub struct Shape {
    model: WriteId,
    /// The job of `rqctl batch` to which the write belongs.
    job: Option<String>,
    statements: BTreeSet<String>,
    /// Whether the record lacks the end of a statement other than `INSERT … VALUES`.
    has_unknown_end: bool,
    /// The changed tables, each with the number of an operation.
    effects: BTreeSet<(String, usize)>,
    partial_matches: Vec<WriteId>,
    partial_match_count: usize,
}

impl Shape {
    /// The shape of a write.
    pub fn of(write: &Write) -> Self {
        let texts = write.statements.iter().flat_map(|sql| statements(sql.trim_end_matches('…')));
        let shapes = texts.map(|span| without_values(span.text));
        let mut effects = BTreeSet::new();
        for table in write.changed_tables() {
            let counts = [table.inserted, table.updated, table.deleted].into_iter().enumerate();
            for (operation, _) in counts.filter(|(_, count)| *count > 0) {
                effects.insert((table.name.clone(), operation));
            }
        }
        let mut shortened =
            write.statements.iter().filter_map(|sql| statements(sql.strip_suffix('…')?).last());
        let lists_rows =
            |sql: &str| begins_with(sql, &["insert", "replace"]) && has_keyword(sql, "VALUES");
        Self {
            model: write.id,
            job: job(write).map(str::to_owned),
            has_unknown_end: shortened.any(|span| !span.is_empty && !lists_rows(span.text)),
            statements: shapes.filter(|shape| !shape.is_empty()).collect(),
            effects,
            partial_matches: Vec::new(),
            partial_match_count: 0,
        }
    }

    /// Whether a write has exactly these statements. A write that has only some is remembered.
    pub fn matches(&mut self, write: &Write) -> bool {
        if self.job.is_some() {
            // The marker identifies a batch even if its statement is shortened.
            return job(write) == self.job.as_deref();
        }
        let other = Self::of(write);
        // The changed rows are the only evidence of the statements that a record omits.
        let is_shortened = write.statements.iter().any(|sql| sql.ends_with('…'));
        // Only the rest of a list of rows is predictable.
        let is_comparable =
            write.id == self.model || !(self.has_unknown_end || other.has_unknown_end);
        if other.statements == self.statements
            && is_comparable
            && (!is_shortened || other.effects.is_subset(&self.effects))
        {
            return true;
        }
        let mut shared = self.statements.intersection(&other.statements);
        if shared.any(|shape| !begins_with(shape, HARMLESS))
            || (is_shortened && !self.effects.is_disjoint(&other.effects))
        {
            self.partial_match_count += 1;
            if self.partial_matches.len() < NAMED_MAX {
                self.partial_matches.push(write.id);
            }
        }
        false
    }

    /// Names the writes that matched in part.
    pub fn warning(&self) -> Option<String> {
        let oldest = self.partial_matches.last()?;
        let mut ids = WriteId::list(self.partial_matches.iter().rev());
        let unnamed = self.partial_match_count - self.partial_matches.len();
        if unnamed > 0 {
            ids += &format!(", and {unnamed} more (to list them, add --before {oldest})");
        }
        Some(format!(
            "these writes are left out, because they have or may have a statement of write {} \
             among different ones: {ids}. Check each with rqctl history show, and undo it by its ID",
            self.model
        ))
    }
}

fn job(write: &Write) -> Option<&str> {
    write.statements.iter().find_map(|sql| job_of(sql))
}

/// Replaces each value by `?`. Lists of `IN` and rows of `VALUES` are alike at any length.
fn without_values(sql: &str) -> String {
    let mut words: Vec<String> = Vec::new();
    let mut open_parentheses: Vec<usize> = Vec::new();
    let mut tokens = tokens(sql).filter(Token::is_significant).peekable();
    while let Some(token) = tokens.next() {
        let expects_value = words.last().is_some_and(|word| {
            ["(", ",", "=", "<", ">", "<=", ">=", "<>", "!=", "+", "-", "*", "/"].contains(&&**word)
        });
        let precedes_number = tokens.peek().is_some_and(|next| next.kind == TokenKind::Number);
        let word = match token.kind {
            TokenKind::Semicolon => continue,
            TokenKind::Operator if token.text == "-" && expects_value && precedes_number => {
                continue;
            }
            // The type of a divisor decides whether the quotient is rounded.
            TokenKind::Number
                if token.text.contains('.') && words.last().is_some_and(|word| word == "/") =>
            {
                "?.?".to_owned()
            }
            TokenKind::Number
            | TokenKind::String
            | TokenKind::Blob
            | TokenKind::Variable
            | TokenKind::Illegal => "?".to_owned(),
            _ if expects_value && token.is_word("null") => "?".to_owned(),
            _ => token.text.to_ascii_lowercase(),
        };
        words.push(word);
        match token.kind {
            TokenKind::OpenParenthesis => open_parentheses.push(words.len() - 1),
            TokenKind::CloseParenthesis if let Some(start) = open_parentheses.pop() => {
                remove_repeated_row(&mut words, start);
            }
            _ if words.last_chunk().is_some_and(|end| *end == ["in", "(", "?", ",", "?"]) => {
                words.truncate(words.len() - 2);
            }
            _ => {}
        }
    }
    // A shortened statement can end anywhere in a list.
    words.pop_if(|word| word == ",");
    match open_parentheses.first() {
        Some(&start) if start > 0 && words[start - 1] == "," => words.truncate(start - 1),
        Some(_) => words.push(")".to_owned()),
        None => {}
    }
    words.join(" ")
}

/// Removes the parenthesized words from `start` on, if they repeat the previous item of a list.
fn remove_repeated_row(words: &mut Vec<String>, start: usize) {
    let (earlier, row) = words.split_at(start);
    if earlier.split_last().is_some_and(|(comma, earlier)| comma == "," && earlier.ends_with(row)) {
        words.truncate(start - 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(statements: &[&str]) -> Write {
        Write { statements: statements.iter().map(|&sql| sql.into()).collect(), ..Write::default() }
    }

    #[test]
    fn a_shape_ignores_values_and_nothing_else() {
        for (left, right, is_alike) in [
            ("INSERT INTO t VALUES (-1, NULL), (?, 'a…", "insert into t values(2,x'00');", true),
            ("INSERT INTO t VALUES (f(1)), (f(2))", "INSERT INTO t VALUES (f(3))", true),
            ("DELETE FROM t WHERE a IN (1, 2, 3)", "DELETE FROM t WHERE a IN (?)", true),
            ("UPDATE t SET a = 'x…", "UPDATE t SET a = 'y…", false),
            ("UPDATE t SET a = b / 3", "UPDATE t SET a = b / 3.0", false),
            ("UPDATE t SET a = a - 1", "UPDATE t SET a = a + 1", false),
            ("UPDATE t SET a = -b", "UPDATE t SET a = b", false),
            ("UPDATE t SET a = -?", "UPDATE t SET a = ?", false),
            ("UPDATE t SET a = a + b * 2", "UPDATE t SET a = (a + b) * 2", false),
            ("UPDATE t SET a = round(a)", "UPDATE t SET a = round(a, 2)", false),
            ("UPDATE t SET a = ifnull(a, 1)", "UPDATE t SET a = ifnull(1, a)", false),
            ("DELETE FROM t", "DELETE FROM t WHERE id = 1", false),
        ] {
            let other = Write { id: WriteId::of_request(1, 0), ..write(&[right]) };
            assert_eq!(Shape::of(&write(&[left])).matches(&other), is_alike, "{left}");
        }
    }

    #[test]
    fn a_write_with_further_statements_is_named() {
        for (statements, is_named) in [
            (&["UPDATE t SET a = 2", "DELETE FROM u"][..], true),
            (&["DELETE FROM u; UPDATE t SET a = 2"], true),
            (&["BEGIN", "DELETE FROM u"], false),
        ] {
            let mut shape = Shape::of(&write(&["BEGIN", "UPDATE t SET a = 1"]));
            assert!(!shape.matches(&write(statements)));
            assert_eq!(shape.warning().is_some(), is_named, "{statements:?}");
        }
    }
}
