//! Decides from its tokens whether a statement writes, without a database.
//!
//! This file is [frozen](super): a change of its answers can make replicas differ.

use super::{
    classify::{Kind, first_keyword, kind},
    token::{Token, TokenKind, tokens},
};

/// What a statement does to the database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// `SELECT` or `VALUES`, with or without `WITH`.
    Query,
    /// It may change the database.
    Write,
    /// Anything else: EXPLAIN, most PRAGMAs, transaction control, and text that is not a statement.
    Other,
}

const QUERIES: [&str; 2] = ["select", "values"];
const WRITES: [&str; 10] = [
    "insert", "update", "delete", "replace", "create", "drop", "alter", "analyze", "reindex",
    "vacuum",
];
/// PRAGMAs that store their argument in the database file.
const STORING_PRAGMAS: [&str; 3] = ["application_id", "schema_version", "user_version"];

/// Classifies a text that holds one statement.
pub fn access(sql: &str) -> Access {
    match main_keyword(sql) {
        Some(keyword) if is_among(&QUERIES, keyword) => Access::Query,
        Some(keyword) if is_among(&WRITES, keyword) => Access::Write,
        Some(keyword) if keyword.eq_ignore_ascii_case("pragma") => pragma_access(sql),
        _ => Access::Other,
    }
}

/// Whether a text that holds one statement is a `DELETE` or a `DROP`.
pub fn frees_space(sql: &str) -> bool {
    main_keyword(sql).is_some_and(|keyword| is_among(&["delete", "drop"], keyword))
}

/// The keyword that says what a statement does.
fn main_keyword(sql: &str) -> Option<&str> {
    match first_keyword(sql) {
        Some(first) if first.eq_ignore_ascii_case("with") => keyword_after_with(sql),
        first => first,
    }
}

fn pragma_access(sql: &str) -> Access {
    match kind(sql) {
        Kind::PragmaOptimize { .. } => Access::Write,
        Kind::Pragma { name, .. } if name.eq_ignore_ascii_case("incremental_vacuum") => {
            Access::Write
        }
        Kind::Pragma { name, has_argument: true, .. } if is_among(&STORING_PRAGMAS, &name) => {
            Access::Write
        }
        _ => Access::Other,
    }
}

/// The keyword that follows the common table expressions: the first word other than AS after an outermost `)`.
fn keyword_after_with(sql: &str) -> Option<&str> {
    let (mut depth, mut follows_parenthesis) = (0_usize, false);
    for token in tokens(sql).filter(Token::is_significant) {
        match token.kind {
            TokenKind::OpenParenthesis => depth += 1,
            TokenKind::CloseParenthesis => depth = depth.saturating_sub(1),
            TokenKind::Word if follows_parenthesis && !token.is_word("as") => {
                return Some(token.text);
            }
            _ => {}
        }
        follows_parenthesis = depth == 0 && token.kind == TokenKind::CloseParenthesis;
    }
    None
}

fn is_among(words: &[&str], word: &str) -> bool {
    words.iter().any(|known| known.eq_ignore_ascii_case(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn statements_are_classified_by_their_main_keyword() {
        for (sql, expected) in [
            ("/* insert */ SELECT replace(a, 'x', 'y') FROM t", Access::Query),
            ("values (1)", Access::Query),
            (
                "WITH replace(a) AS (SELECT (1)), b AS MATERIALIZED (SELECT 2) SELECT 3",
                Access::Query,
            ),
            ("WITH a AS (SELECT 1) INSERT INTO t SELECT * FROM a", Access::Write),
            ("; Delete FROM t RETURNING *", Access::Write),
            ("PRAGMA main.user_version = -1", Access::Write),
            ("PRAGMA optimize", Access::Write),
            ("PRAGMA user_version", Access::Other),
            ("PRAGMA table_info(t)", Access::Other),
            ("EXPLAIN DELETE FROM t", Access::Other),
            ("WITH", Access::Other),
            ("", Access::Other),
        ] {
            assert_eq!(access(sql), expected, "{sql}");
        }
    }
}
