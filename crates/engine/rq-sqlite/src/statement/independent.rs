//! Recognizes statements that describe the connection or the node, and not the data.
//!
//! Their results differ between a reader and the writer, so revalidation must not compare them. In doubt, a statement
//! counts as reading data: that can cause a needless conflict, but never a lost update.

use rq_sql::frozen::{
    access::{Access, access},
    classify::{Kind, kind, mentions},
    token::{Token, TokenKind, tokens},
};

use super::pragma;
use crate::functions::DENIED_FUNCTIONS;

/// Whether the result of a statement is exempt from revalidation.
pub(crate) fn is_independent_of_data(sql: &str) -> bool {
    match kind(sql) {
        Kind::Explain => true,
        Kind::Pragma { name, .. } => pragma::describes_connection(&name),
        _ => {
            access(sql) == Access::Query
                && ["pragma_", "sqlite_", "fts5_"].iter().any(|prefix| mentions(sql, prefix))
                && reads_only_the_node(sql)
        }
    }
}

/// Whether a query uses a table or a function that describes the node, and no other table.
fn reads_only_the_node(sql: &str) -> bool {
    let is_node_table = |token: &Token<'_>| {
        token
            .name()
            .is_some_and(|name| pragma::pragma_of(&name).is_some_and(pragma::describes_connection))
    };
    let mut describes_node = false;
    let mut follows_from = false;
    let mut words = tokens(sql).filter(Token::is_significant).peekable();
    while let Some(word) = words.next() {
        let Some(next) = words.peek() else { break };
        follows_from |= word.is_word("from");
        let precedes_table = word.is_word("from")
            || word.is_word("join")
            || (follows_from && word.text == ",")
            || (word.is_word("in") && next.kind != TokenKind::OpenParenthesis);
        let is_counter = ["changes", "last_insert_rowid", "rtreecheck"]
            .iter()
            .any(|name| mentions(word.text, name));
        if is_counter || (precedes_table && !is_node_table(next)) {
            return false;
        }
        describes_node |=
            precedes_table || DENIED_FUNCTIONS.iter().any(|(name, _)| word.is_word(name));
    }
    describes_node
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_statement_that_may_read_data_is_never_exempt() {
        assert!(is_independent_of_data(
            "SELECT a.name, 1 FROM pragma_database_list a, pragma_cache_size"
        ));
        for sql in [
            "PRAGMA user_version",
            "PRAGMA schema_version",
            "PRAGMA table_info(t)",
            "SELECT * FROM pragma_table_info('t')",
            "SELECT * FROM pragma_settings",
            "SELECT * FROM pragma_cache_size, t",
            "SELECT * FROM pragma_cache_size JOIN t",
            "SELECT (SELECT a FROM t) FROM pragma_cache_size",
            "SELECT sqlite_source_id(), 1 IN t",
            "SELECT sqlite_source_id(), last_insert_rowid()",
            "INSERT INTO t VALUES (sqlite_version())",
        ] {
            assert!(!is_independent_of_data(sql), "{sql}");
        }
    }
}
