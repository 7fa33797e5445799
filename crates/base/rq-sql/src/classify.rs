//! Recognizes the statements that a node refuses or checks before it proposes them.
//!
//! The kinds of statements are frozen, and only re-exported here.

use std::borrow::Cow;

pub use crate::frozen::classify::{Kind, Target, begins_with, first_keyword, kind, mentions};
use crate::{
    frozen::classify::Reader,
    split::statements,
    token::{Token, TokenKind, tokens},
};

const NO_OTHER_FILES: &str = "not authorized: ATTACH and DETACH: the database is one replicated file; send the data of another one as SQL";

const NO_COPIES: &str = "not authorized: VACUUM INTO: a node writes no other files; GET /db/backup?vacuum gives such a copy";

const WAL_ONLY: &str = "disallowed pragma: journal_mode: the database stays in WAL mode";

const NO_CHECKPOINTS: &str = "disallowed pragma: wal_checkpoint: the node checkpoints by itself";

/// The [`Refusal`] of `PRAGMA secure_delete`.
pub const NO_SECURE_DELETE: &str = "disallowed pragma: secure_delete: it would erase nothing, and nothing was run. \
    To erase rows, delete them, run INSERT INTO NAME(NAME) VALUES ('optimize') for each full-text index NAME, \
    then VACUUM, and then rqctl history forget, which lists the remaining copies";

/// Why a text is refused as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// A statement asks for another file.
    OtherFile(&'static str),
    /// A PRAGMA asks for another journal mode, a checkpoint, or secure deletion.
    Pragma(&'static str),
}

/// Why a text is refused as a whole, before any of it runs: a statement in it asks for other files (ATTACH, DETACH, VACUUM
/// INTO), for another `journal_mode` than WAL, for a checkpoint, or for `secure_delete`.
///
/// Decided by tokens: white space, comments, quotes, a schema, EXPLAIN, the form with parentheses
/// and the position in the text make no difference.
pub fn refusal(sql: &str) -> Option<Refusal> {
    if !may_be_refused(sql) {
        return None;
    }
    // Splitting is much faster than reading all tokens, and a dump consists mostly of inserts.
    let texts = statements(sql).map(|segment| segment.text);
    texts.filter(|text| !begins_with(text, &["insert"])).find_map(refusal_by_tokens)
}

fn refusal_by_tokens(sql: &str) -> Option<Refusal> {
    let mut reader = Reader::new(sql);
    while reader.peek().is_some() {
        if reader.take_word("explain") && reader.take_word("query") {
            reader.take_word("plan");
        }
        let found = if reader.take_word("pragma") {
            reader.refused_pragma().map(Refusal::Pragma)
        } else if reader.take_word("attach") || reader.take_word("detach") {
            Some(Refusal::OtherFile(NO_OTHER_FILES))
        } else if reader.take_word("vacuum") {
            (reader.take_word("into") || (reader.name().is_some() && reader.take_word("into")))
                .then_some(Refusal::OtherFile(NO_COPIES))
        } else {
            None
        };
        if found.is_some() {
            return found;
        }
        while reader.peek().is_some() && !reader.take_semicolon() {
            reader.next();
        }
    }
    None
}

/// The name and the value, without quotes, of a PRAGMA that has a value.
pub fn pragma_assignment(sql: &str) -> Option<(Cow<'_, str>, Cow<'_, str>)> {
    let mut reader = Reader::new(sql);
    if !reader.take_word("pragma") {
        return None;
    }
    let name = reader.qualified()?.name;
    let value = reader.argument()??.trim_start_matches('+').trim_start();
    let unquoted = tokens(value).next().and_then(|token| token.name());
    reader.is_at_end().then(|| (name, unquoted.unwrap_or(value.into())))
}

/// Whether a statement creates a table, view, index or trigger in the schema `temp`.
pub fn creates_temporary(sql: &str) -> bool {
    let mut reader = Reader::new(sql);
    if !reader.take_word("create") {
        return false;
    }
    if reader.take_word("temp") || reader.take_word("temporary") {
        return true;
    }
    for keyword in ["unique", "virtual", "table", "view", "index", "trigger", "if", "not", "exists"]
    {
        reader.take_word(keyword);
    }
    let schema = reader.qualified().and_then(|target| target.schema);
    schema.is_some_and(|schema| schema.eq_ignore_ascii_case("temp"))
}

/// Whether one of the words that [`refusal`] looks for occurs. Cheap: most texts have none.
fn may_be_refused(text: &str) -> bool {
    ["pragma", "tach", "vacuum"].iter().any(|word| mentions(text, word))
}

impl<'a> Reader<'a> {
    /// The next token, unless it ends the statement: then it stays.
    fn next_of_statement(&mut self) -> Option<Token<'a>> {
        if self.peek()?.kind == TokenKind::Semicolon {
            return None;
        }
        self.next()
    }

    /// Why the PRAGMA whose name comes next is refused, if it is.
    fn refused_pragma(&mut self) -> Option<&'static str> {
        // SQLite does not accept reserved words as names, but accepting them here is harmless.
        let mut name = self.next_of_statement().and_then(|token| token.name());
        if self.take_operator(".") {
            name = self.next_of_statement().and_then(|token| token.name());
        }
        let name = name?;
        if name.eq_ignore_ascii_case("wal_checkpoint") {
            return Some(NO_CHECKPOINTS);
        }
        let sets = self.take_if(|token| token.kind == TokenKind::OpenParenthesis)
            || self.take_operator("=")
            || self.take_operator("==");
        if sets && name.eq_ignore_ascii_case("secure_delete") {
            let value = self.next_of_statement()?;
            let value = value.name().unwrap_or(value.text.into());
            let is_off =
                ["0", "off", "no", "false"].iter().any(|off| value.eq_ignore_ascii_case(off));
            return (!is_off).then_some(NO_SECURE_DELETE);
        }
        if !sets || !name.eq_ignore_ascii_case("journal_mode") {
            return None;
        }
        let value = self.next_of_statement().and_then(|token| token.name());
        (!value.is_some_and(|value| value.eq_ignore_ascii_case("wal"))).then_some(WAL_ONLY)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn disallowed_statements_are_found_in_any_position() {
        for sql in [
            "PRAGMA journal_mode = DELETE",
            "pragma\tmain.Journal_Mode=off",
            "PRAGMA journal_mode(memory)",
            "PRAGMA journal_mode=",
            "PRAGMA wal_checkpoint",
            "PRAGMA main.wal_checkpoint(TRUNCATE)",
            "-- comment\nPRAGMA/**/journal_mode/**/(1)",
            "SELECT 1; PRAGMA wal_checkpoint",
            "\u{feff}PRAGMA wal_checkpoint",
            "PRAGMA \"journal_mode\"==1",
            "PRAGMA [main].'journal_mode'=1",
            "PRAGMA `wal_checkpoint`",
            "EXPLAIN PRAGMA wal_checkpoint",
            "EXPLAIN QUERY PLAN PRAGMA wal_checkpoint",
            "; ; PRAGMA wal_checkpoint",
            "PRAGMA foreign_keys; PRAGMA wal_checkpoint",
            "PRAGMA;PRAGMA wal_checkpoint;PRAGMA;",
            "PRAGMA main.;PRAGMA wal_checkpoint",
            "CREATE TABLE t (x); ATTACH 'a' AS b",
            "attach database ':memory:' as m",
            "DETACH b",
            "VACUUM INTO 'f'",
            "SELECT 1; vacuum main into 'f'",
        ] {
            assert!(refusal(sql).is_some(), "{sql:?} is allowed");
        }
        for sql in [
            "",
            "SELECT 1",
            "PRAGMA journal_mode",
            "PRAGMA main.journal_mode;",
            "PRAGMA journal_mode = 'WAL'",
            "PRAGMA synchronous=OFF",
            "PRAGMA foreign_keys=1",
            "SELECT 'PRAGMA wal_checkpoint'",
            "SELECT '; ATTACH x'",
            "-- PRAGMA wal_checkpoint",
            "SELECT \"pragma\" FROM t WHERE journal_mode=1",
            "SELECT pragma FROM wal_checkpoint",
            "pragma",
            "PRAGMA main.",
            "SELECT attach FROM detach",
            "VACUUM; INSERT INTO t VALUES (1)",
            "VACUUM main",
        ] {
            assert_eq!(refusal(sql), None, "{sql:?}");
        }
    }
}
