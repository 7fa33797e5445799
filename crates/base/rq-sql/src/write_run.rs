//! Collects the consecutive writes of a script, so that they can share requests.
//!
//! Consecutive `INSERT … VALUES` statements are sent unchanged in one string. A node commits each of them on its own,
//! stops at the first error, and reports the offset of that statement. Any other write is a string of its own, and a
//! request of several strings is a *chain*, which also stops at the first error.

use std::ops::Range;

use crate::token::{Token, TokenKind, tokens};

/// The maximum number of statements in a run, and their maximum size. Other writes wait for a whole request.
const STATEMENTS_MAX: usize = 1000;
const BYTES_MAX: usize = 256 << 10;

/// The functions whose values depend on the earlier statements of a request.
const COUNTERS: [&str; 3] = ["last_insert_rowid", "changes", "total_changes"];

/// Consecutive writes, and how far they have been sent.
#[derive(Debug, Default)]
pub struct WriteRun {
    /// The statements, each followed by a line feed.
    text: String,
    /// The offset of each of those line feeds.
    ends: Vec<usize>,
    /// What each statement can share.
    sharings: Vec<Sharing>,
    /// The number of statements that are dealt with.
    position: usize,
    /// The maximum number of statements in the next request.
    request_length: usize,
}

/// What a write can share with those before it, without a change in its effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Sharing {
    String,
    Chain,
}

impl WriteRun {
    /// Adds a write. Returns `false` if it cannot share a request, or does not fit.
    pub fn try_add(&mut self, sql: &str) -> bool {
        self.try_add_if(sql, |_| true)
    }

    /// Like [`Self::try_add`], but accepts only an `INSERT … VALUES`, so that the run remains one string.
    pub fn try_add_insert(&mut self, sql: &str) -> bool {
        self.try_add_if(sql, |sharing| sharing == Sharing::String)
    }

    fn try_add_if(&mut self, sql: &str, accepts: impl Fn(Sharing) -> bool) -> bool {
        if self.ends.len() == STATEMENTS_MAX || self.text.len() + sql.len() > BYTES_MAX {
            return false;
        }
        let Some(sharing) = sharing(sql).filter(|sharing| accepts(*sharing)) else { return false };

        self.sharings.push(sharing);
        self.text.push_str(sql);
        self.ends.push(self.text.len());
        self.text.push('\n');
        self.request_length = self.ends.len();
        true
    }

    /// The indexes of the statements to send next, and their text. `None` at the end of the run.
    pub fn next_request(&self) -> Option<(Range<usize>, &str)> {
        let indexes = self.next_indexes();
        (!indexes.is_empty()).then(|| (indexes.clone(), self.text_of(indexes)))
    }

    /// Divides [`Self::next_request`] into its strings. Yields the indexes of the statements of each.
    pub fn next_strings(&self) -> impl Iterator<Item = Range<usize>> {
        let mut start = self.position;
        self.sharings[self.next_indexes()]
            .chunk_by(|left, right| (*left, *right) == (Sharing::String, Sharing::String))
            .map(move |string| {
                start += string.len();
                start - string.len()..start
            })
    }

    /// The text of the statements with these indexes, of which there is at least one.
    pub fn text_of(&self, indexes: Range<usize>) -> &str {
        &self.text[self.start_of(indexes.start)..self.ends[indexes.end - 1]]
    }

    /// Continues after the statements of [`Self::next_request`].
    pub fn advance(&mut self) {
        self.advance_to(self.next_indexes().end);
    }

    /// Continues at this index, after a request whose statements have all succeeded.
    pub fn advance_to(&mut self, index: usize) {
        self.position = index;
        self.request_length = STATEMENTS_MAX.min(2 * self.request_length);
    }

    /// Continues at this index, at which the node has ended a chain.
    pub fn advance_to_rest(&mut self, index: usize) {
        // The node is likely to end the next chain after as many statements.
        self.request_length = index - self.position;
        self.advance_to(index);
    }

    /// Continues after the statement at `offset` in the text of [`Self::next_request`], which has
    /// failed. Returns the index and the text of that statement.
    pub fn advance_past_failure(&mut self, offset: usize) -> (usize, &str) {
        self.advance_past_failure_in(self.next_indexes(), offset)
    }

    /// Like [`Self::advance_past_failure`], for an offset in one of [`Self::next_strings`].
    pub fn advance_past_failure_in(
        &mut self,
        string: Range<usize>,
        offset: usize,
    ) -> (usize, &str) {
        let offset = self.start_of(string.start).saturating_add(offset);
        let failed = string.start
            + self.ends[string.start..string.end - 1].partition_point(|end| *end <= offset);

        // Shorter requests keep a script with many errors from sending its statements again and again.
        self.request_length = (failed - self.position).max(1);
        self.position = failed + 1;
        (failed, self.text_of(failed..failed + 1))
    }

    fn next_indexes(&self) -> Range<usize> {
        self.position..self.ends.len().min(self.position + self.request_length)
    }

    fn start_of(&self, index: usize) -> usize {
        index.checked_sub(1).map_or(0, |previous| self.ends[previous] + 1)
    }
}

/// What a statement can share. `None` if it needs a request of its own.
fn sharing(sql: &str) -> Option<Sharing> {
    let mut words = tokens(sql).filter(Token::is_significant).peekable();
    let verb = *words.peek()?;
    let is_insert = verb.is_word("insert") || verb.is_word("replace");
    // SQLite ignores all text after a NUL, which would include the following statements.
    if !(is_insert || verb.is_word("update") || verb.is_word("delete")) || sql.contains('\0') {
        return None;
    }

    let mut depth = 0_usize;
    let mut has_values = false;
    let mut has_query = false;
    while let Some(token) = words.next() {
        let is_call = words.peek().is_some_and(|next| next.kind == TokenKind::OpenParenthesis);
        if needs_own_request(token, is_call) {
            return None;
        }
        has_query |= token.is_word("select");
        match token.kind {
            TokenKind::Semicolon => {
                let is_plain_insert = is_insert && has_values && !has_query;
                let sharing = if is_plain_insert { Sharing::String } else { Sharing::Chain };
                return (token.start + 1 == sql.len()).then_some(sharing);
            }
            TokenKind::OpenParenthesis => depth += 1,
            TokenKind::CloseParenthesis => depth = depth.checked_sub(1)?,
            _ if has_values || depth > 0 => {}
            _ if token.name().is_some_and(|name| is_internal_table(&name)) => return None,
            _ => has_values = token.is_word("values"),
        }
    }
    None
}

fn is_internal_table(name: &str) -> bool {
    name.get(..7).is_some_and(|prefix| prefix.eq_ignore_ascii_case("sqlite_"))
}

/// Whether a token makes its statement return rows, or depend on its request.
fn needs_own_request(token: Token<'_>, is_call: bool) -> bool {
    let is_counter = |name: &str| COUNTERS.iter().any(|counter| name.eq_ignore_ascii_case(counter));
    matches!(token.kind, TokenKind::Variable | TokenKind::Illegal)
        || token.is_word("returning")
        || is_call && token.name().is_some_and(|name| is_counter(&name))
}

#[cfg(test)]
mod tests {
    use super::*;

    const INSERT: &str = "INSERT INTO t VALUES (1);";

    #[test]
    fn only_plain_inserts_share_a_run() {
        let mut run = WriteRun::default();
        for sql in [
            "insert /* c */ into \"T\" (a, changes) values (1, 'select;'), (x'00', abs(-1));",
            "INSERT INTO u VALUES ('sqlite_');",
            "INSERT OR REPLACE INTO t VALUES (1);",
            "INSERT INTO t VALUES (1) ON CONFLICT DO UPDATE SET a = 1;",
        ] {
            assert!(run.try_add_insert(sql), "{sql}");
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
            assert!(!WriteRun::default().try_add_insert(sql), "{sql}");
        }
    }

    #[test]
    fn other_writes_are_strings_of_their_own() {
        let mut run = WriteRun::default();
        for sql in [
            "UPDATE t SET a = 1 RETURNING a;",
            "UPDATE t SET a = changes();",
            "DELETE FROM t WHERE a = ?;",
            "DELETE FROM sqlite_sequence;",
            "DROP TABLE t;",
        ] {
            assert!(!run.try_add(sql), "{sql}");
        }
        let (update, copy) = ("UPDATE t SET a = 1;", "INSERT INTO t VALUES ((SELECT 1));");
        for sql in [update, update, INSERT, INSERT, copy, INSERT, "DELETE FROM t;"] {
            assert!(run.try_add(sql), "{sql}");
        }
        assert_eq!(run.next_strings().collect::<Vec<_>>(), [0..1, 1..2, 2..4, 4..5, 5..6, 6..7]);

        run.advance_to_rest(1);
        assert_eq!(run.next_strings().collect::<Vec<_>>(), [1..2, 2..3]);
        run.advance_to_rest(2);
        assert_eq!(run.advance_past_failure_in(2..4, INSERT.len()), (3, INSERT));
        assert_eq!(run.next_request(), Some((4..5, copy)));
    }

    #[test]
    fn a_run_is_bounded() {
        let long = format!("INSERT INTO t VALUES ('{}');", "a".repeat(BYTES_MAX / 4));
        for (sql, expected) in [(INSERT, STATEMENTS_MAX), (long.as_str(), 3)] {
            let mut run = WriteRun::default();
            assert_eq!((0..2 * STATEMENTS_MAX).take_while(|_| run.try_add(sql)).count(), expected);
        }
    }

    #[test]
    fn requests_shrink_after_a_failure_and_then_grow() {
        let mut run = WriteRun::default();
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
