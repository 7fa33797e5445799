//! Finds the functions that a SQL text calls.

use crate::token::{Token, TokenKind, tokens};

/// The operators and keywords that call the function of the same name.
const IMPLICIT_CALLS: [&str; 9] = [
    "->",
    "->>",
    "current_date",
    "current_time",
    "current_timestamp",
    "glob",
    "like",
    "match",
    "regexp",
];

/// After these tokens, a name with parentheses is a table, a view or a module.
const BEFORE_TABLES: [&str; 9] =
    [".", "exists", "into", "recursive", "references", "table", "using", "view", "with"];

/// The lowercase names of the functions that a text calls, with repetitions. They may include
/// keywords and types that are followed by parentheses.
pub fn called_functions(sql: &str) -> Vec<String> {
    let is_among =
        |text: &str, list: &[&str]| list.iter().any(|known| known.eq_ignore_ascii_case(text));
    let mut names = Vec::new();
    let mut tokens = tokens(sql).filter(Token::is_significant).peekable();
    let mut expects_table = false;
    let mut is_in_index_head = false;
    while let Some(token) = tokens.next() {
        let has_arguments =
            tokens.peek().is_some_and(|next| next.kind == TokenKind::OpenParenthesis);
        if is_among(token.text, &IMPLICIT_CALLS) {
            names.push(token.text.to_ascii_lowercase());
        } else if has_arguments && !expects_table {
            names.extend(token.name().map(|name| name.to_ascii_lowercase()));
        }

        // The ON of `CREATE INDEX` is followed by a table, and that of a join by an expression.
        expects_table =
            is_among(token.text, &BEFORE_TABLES) || (is_in_index_head && token.is_word("on"));
        is_in_index_head = token.is_word("index")
            || (is_in_index_head && !token.is_word("on") && token.kind != TokenKind::Semicolon);
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_are_told_from_tables_columns_and_text() {
        let calls = |sql| called_functions(sql).contains(&"f".to_owned());
        for sql in [
            "INSERT INTO t VALUES (f())",
            "UPDATE t SET a = \"F\" /* now */ (1)",
            "CREATE TABLE t (a DEFAULT ([f]()))",
            "CREATE INDEX i ON t (a) WHERE f(a)",
            "DROP INDEX i; DELETE FROM t WHERE a IN (SELECT 1 FROM u JOIN v ON f())",
            "UPDATE t SET a = 1 WHERE b IS DISTINCT FROM f()",
        ] {
            assert!(calls(sql), "{sql}");
        }
        for sql in [
            "INSERT INTO f (f) VALUES ('f()') -- f()",
            "CREATE TABLE IF NOT EXISTS f (a REFERENCES f (a))",
            "CREATE INDEX i ON f (f)",
            "WITH f (a) AS (SELECT 1) INSERT INTO main.f (a) SELECT a FROM f",
        ] {
            assert!(!calls(sql), "{sql}");
        }
        assert_eq!(called_functions("DELETE FROM t WHERE a REGEXP 'b'"), ["regexp"]);
    }
}
