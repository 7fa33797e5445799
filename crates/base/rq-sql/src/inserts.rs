//! Collects consecutive `INSERT … VALUES` statements of a script, so that they can share requests.
//!
//! A request holds its statements unchanged in one string. A node commits each of them on its own,
//! stops at the first error, and reports the offset of that statement.

use std::ops::Range;

use crate::token::{Token, TokenKind, tokens};

/// The maximum number of statements in a run, and their maximum size. Other writes wait for a whole request.
const STATEMENTS_MAX: usize = 1000;
const BYTES_MAX: usize = 256 << 10;

/// The functions whose values depend on the earlier statements of a request.
const COUNTERS: [&str; 3] = ["last_insert_rowid", "changes", "total_changes"];

/// Consecutive inserts that differ only in their columns and values, and how far they have been sent.
#[derive(Debug, Default)]
pub struct InsertRun {
    shape: Vec<String>,
    /// The statements, each followed by a line feed.
    text: String,
    /// The offset of each of those line feeds.
    ends: Vec<usize>,
    /// The number of statements that are dealt with.
    position: usize,
    /// The maximum number of statements in the next request.
    request_length: usize,
}

impl InsertRun {
    /// Adds a statement. Returns `false` if it cannot share a request, differs from the others, or does not fit.
    pub fn try_add(&mut self, sql: &str) -> bool {
        if self.ends.len() == STATEMENTS_MAX || self.text.len() + sql.len() > BYTES_MAX {
            return false;
        }
        match shape(sql) {
            Some(shape) if self.ends.is_empty() => self.shape = shape,
            Some(shape) if shape == self.shape => {}
            _ => return false,
        }

        self.text.push_str(sql);
        self.ends.push(self.text.len());
        self.text.push('\n');
        self.request_length = self.ends.len();
        true
    }

    /// The indexes of the statements to send next, and their text. `None` at the end of the run.
    pub fn next_request(&self) -> Option<(Range<usize>, &str)> {
        let indexes = self.next_indexes();
        let last = indexes.clone().next_back()?;
        Some((indexes, &self.text[self.start_of(self.position)..self.ends[last]]))
    }

    /// Continues after the statements of [`Self::next_request`].
    pub fn advance(&mut self) {
        self.position = self.next_indexes().end;
        self.request_length = STATEMENTS_MAX.min(2 * self.request_length);
    }

    /// Continues after the statement at `offset` in the text of [`Self::next_request`], which has
    /// failed. Returns the index and the text of that statement.
    pub fn advance_past_failure(&mut self, offset: usize) -> (usize, &str) {
        let indexes = self.next_indexes();
        let offset = self.start_of(indexes.start).saturating_add(offset);
        let committed =
            self.ends[indexes.start..indexes.end - 1].partition_point(|end| *end <= offset);

        // Shorter requests keep a script with many errors from sending its statements again and again.
        self.request_length = committed.max(1);
        let failed = indexes.start + committed;
        self.position = failed + 1;
        (failed, &self.text[self.start_of(failed)..self.ends[failed]])
    }

    fn next_indexes(&self) -> Range<usize> {
        self.position..self.ends.len().min(self.position + self.request_length)
    }

    fn start_of(&self, index: usize) -> usize {
        index.checked_sub(1).map_or(0, |previous| self.ends[previous] + 1)
    }
}

/// The words of an `INSERT … VALUES` other than its columns and rows, in lower case. Statements with
/// equal words need the same permissions and settings. `None` if the statement needs its own request.
fn shape(sql: &str) -> Option<Vec<String>> {
    let mut words = tokens(sql).filter(Token::is_significant).peekable();
    words.peek().filter(|verb| verb.is_word("insert") || verb.is_word("replace"))?;
    // SQLite ignores all text after a NUL, which would include the following statements.
    if sql.contains('\0') {
        return None;
    }

    let mut shape = Vec::new();
    let mut depth = 0_usize;
    let mut has_values = false;
    let mut is_after_rows = false;
    while let Some(token) = words.next() {
        let is_call = words.peek().is_some_and(|next| next.kind == TokenKind::OpenParenthesis);
        if needs_own_request(token, is_call) {
            return None;
        }
        match token.kind {
            TokenKind::Semicolon => {
                let is_internal = shape.iter().any(|word: &String| word.starts_with("sqlite_"));
                return (has_values && !is_internal && token.start + 1 == sql.len())
                    .then_some(shape);
            }
            TokenKind::OpenParenthesis => depth += 1,
            TokenKind::CloseParenthesis => depth = depth.checked_sub(1)?,
            _ if !is_after_rows && (depth > 0 || token.text == ",") => {}
            _ => {
                is_after_rows = has_values;
                has_values |= token.is_word("values");
                shape.push(token.name().unwrap_or(token.text.into()).to_ascii_lowercase());
            }
        }
    }
    None
}

/// Whether a token makes its statement read tables, return rows, or depend on its request.
fn needs_own_request(token: Token<'_>, is_call: bool) -> bool {
    let is_counter = |name: &str| COUNTERS.iter().any(|counter| name.eq_ignore_ascii_case(counter));
    matches!(token.kind, TokenKind::Variable | TokenKind::Illegal)
        || token.is_word("select")
        || token.is_word("returning")
        || is_call && token.name().is_some_and(|name| is_counter(&name))
}

#[cfg(test)]
mod tests {
    use super::*;

    const INSERT: &str = "INSERT INTO t VALUES (1);";

    #[test]
    fn only_plain_inserts_of_one_form_share_a_run() {
        for (sql, expected) in [
            (
                "insert /* c */ into \"T\" (a, changes) values (1, 'select;'), (x'00', abs(-1));",
                true,
            ),
            ("INSERT INTO u VALUES (1);", false),
            ("INSERT OR REPLACE INTO t VALUES (1);", false),
            ("INSERT INTO t VALUES (1) ON CONFLICT DO UPDATE SET a = 1;", false),
        ] {
            let mut run = InsertRun::default();
            assert!(run.try_add(INSERT));
            assert_eq!(run.try_add(sql), expected, "{sql}");
            assert!(InsertRun::default().try_add(sql), "{sql}");
        }
        for sql in [
            "INSERT INTO t VALUES (1) -- ;",
            "INSERT INTO t VALUES (1); --",
            "INSERT INTO t VALUES (1) /* \0 */;",
            "INSERT INTO t VALUES (1));",
            "INSERT INTO t VALUES (:a);",
            "INSERT INTO t VALUES (last_insert_rowid());",
            "INSERT INTO t VALUES ((SELECT 1));",
            "INSERT INTO t VALUES (1) RETURNING a;",
            "INSERT INTO t SELECT 1;",
            "INSERT INTO main.sqlite_stat4 VALUES (1);",
            "UPDATE t SET a = 1;",
        ] {
            assert!(!InsertRun::default().try_add(sql), "{sql}");
        }
    }

    #[test]
    fn a_run_is_bounded() {
        let long = format!("INSERT INTO t VALUES ('{}');", "a".repeat(BYTES_MAX / 4));
        for (sql, expected) in [(INSERT, STATEMENTS_MAX), (long.as_str(), 3)] {
            let mut run = InsertRun::default();
            assert_eq!((0..2 * STATEMENTS_MAX).take_while(|_| run.try_add(sql)).count(), expected);
        }
    }

    #[test]
    fn requests_shrink_after_a_failure_and_then_grow() {
        let mut run = InsertRun::default();
        assert!((0..12).all(|_| run.try_add(INSERT)));
        // SQLite reports the offset at which the statement before has ended.
        assert_eq!(run.advance_past_failure(2 * INSERT.len() + 1), (2, INSERT));
        assert_eq!(run.next_request(), Some((3..5, format!("{INSERT}\n{INSERT}").as_str())));
        assert_eq!(run.advance_past_failure(0).0, 3);
        for expected in [4..5, 5..7, 7..11, 11..12] {
            assert_eq!(run.next_request().unwrap().0, expected);
            run.advance();
        }
        assert_eq!(run.next_request(), None);
    }
}
