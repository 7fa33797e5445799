//! Removes the values from a statement, and keeps its names and its syntax.
//!
//! SQLite reads a token in double quotes as a string if no column has that name. So such a token is
//! kept only if its place, the rest of the statement or the schema shows that it is a name.

use std::collections::HashSet;

use rq_sql::token::{Token, TokenKind, tokens};

/// After these tokens, SQLite expects a name.
const BEFORE_NAMES: &[&str] = &[
    ".",
    "AS",
    "COLLATE",
    "FROM",
    "JOIN",
    "INTO",
    "UPDATE",
    "SET",
    "TABLE",
    "INDEX",
    "VIEW",
    "TRIGGER",
    "EXISTS",
    "COLUMN",
    "ADD",
    "DROP",
    "RENAME",
    "TO",
    "REFERENCES",
    "CONSTRAINT",
];

/// The words that can touch the end of a string in valid SQL.
const AFTER_STRINGS: &[&str] =
    &["AND", "OR", "AS", "FROM", "WHERE", "THEN", "ELSE", "END", "WHEN", "ORDER", "GROUP", "LIMIT"];

/// The keywords that can follow `DEFAULT`.
const AFTER_DEFAULT: &[&str] = &[
    "VALUES",
    "NULL",
    "TRUE",
    "FALSE",
    "CURRENT_TIME",
    "CURRENT_DATE",
    "CURRENT_TIMESTAMP",
    "ON",
    "DEFERRABLE",
    "NOT",
];

/// The part of a statement that is being read, at one level of parentheses.
#[derive(Clone, Copy, Default, PartialEq)]
enum Clause {
    /// Between the rows after `VALUES`.
    Values,
    /// A row after `VALUES`.
    Row,
    /// Further parentheses within a row.
    WithinRow,
    /// The list after `IN`.
    List,
    /// A list whose items each begin with the name of a column, as after `SET` or `INSERT INTO t`.
    Columns,
    /// A statement that names a savepoint.
    Savepoint,
    #[default]
    Other,
}

/// Replaces each value, each list of values and the name of each savepoint with `?`. `is_in_schema`
/// is asked about the tokens in double quotes that could be either names or values.
pub(crate) fn without_values(sql: &str, is_in_schema: impl Fn(&str) -> bool) -> String {
    let tokens: Vec<_> = tokens(sql).filter(Token::is_significant).collect();
    let positions = (0..tokens.len()).filter(|it| tokens[*it].kind == TokenKind::Quoted);
    let names: HashSet<_> =
        positions.filter(|it| has_place_of_name(&tokens, *it)).map(|it| tokens[it].text).collect();
    let is_known = |token: &Token<'_>| {
        names.contains(token.text) || token.name().is_some_and(|it| is_in_schema(&it))
    };

    let has_open_quote = tokens
        .last()
        .is_some_and(|it| it.kind == TokenKind::Illegal && it.text.starts_with(['\'', '"']));

    let mut shape = String::with_capacity(sql.len());
    let (mut clause, mut outer_clauses) = (Clause::Other, Vec::new());
    for (position, token) in tokens.iter().enumerate() {
        let earlier = &tokens[..position];
        let previous = earlier.last();
        let has_space = previous.is_some_and(|it| it.start + it.text.len() < token.start);

        // After a quote that was not doubled, the values are outside the quotes.
        let follows_value = shape.ends_with('?')
            && previous.is_some_and(|it| matches!(it.kind, TokenKind::String | TokenKind::Quoted));
        if follows_value
            && (!has_space || has_open_quote)
            && token.kind == TokenKind::Word
            && !is_any(Some(token), AFTER_STRINGS)
        {
            break;
        }

        if has_space {
            shape.push(' ');
        }
        if !is_value(&tokens, position, clause, is_known) {
            shape.push_str(token.text);
        } else if matches!(clause, Clause::Row | Clause::List) {
            push_list_value(&mut shape);
        } else {
            shape.push('?');
        }
        if token.kind == TokenKind::CloseParenthesis && clause == Clause::Row {
            drop_repeated_row(&mut shape);
        }
        clause = match token.kind {
            TokenKind::OpenParenthesis => {
                outer_clauses.push(clause);
                clause.within_parentheses(earlier)
            }
            TokenKind::CloseParenthesis => outer_clauses.pop().unwrap_or_default(),
            TokenKind::Semicolon => Clause::Other,
            TokenKind::Word => clause.after_word(token, previous),
            _ => clause,
        };
    }
    shape.truncate(shape.trim_end_matches([' ', ';']).len());
    shape
}

impl Clause {
    fn within_parentheses(self, earlier: &[Token<'_>]) -> Self {
        let before_table = earlier.iter().rev().nth(1);
        match self {
            Self::Values => Self::Row,
            Self::Row | Self::WithinRow => Self::WithinRow,
            _ if is_any(earlier.last(), &["IN"]) => Self::List,
            _ if is_any(earlier.last(), &["CONFLICT", "USING", "KEY", "UNIQUE"])
                || is_any(before_table, &["INTO", "TABLE", "REFERENCES"]) =>
            {
                Self::Columns
            }
            _ => Self::Other,
        }
    }

    fn after_word(self, word: &Token<'_>, previous: Option<&Token<'_>>) -> Self {
        let is_first = previous.is_none_or(|previous| previous.kind == TokenKind::Semicolon);
        if is_first && is_any(Some(word), &["SAVEPOINT", "RELEASE", "ROLLBACK"]) {
            Self::Savepoint
        } else if word.is_word("VALUES") {
            Self::Values
        } else if word.is_word("SET") {
            Self::Columns
        } else if self == Self::Values
            || is_any(Some(word), &["SELECT", "WHERE", "HAVING", "RETURNING", "ORDER"])
        {
            Self::Other
        } else {
            self
        }
    }
}

/// Whether the token at a position is to be hidden.
fn is_value(
    tokens: &[Token<'_>],
    position: usize,
    clause: Clause,
    is_known: impl Fn(&Token<'_>) -> bool,
) -> bool {
    let token = &tokens[position];
    let previous = tokens[..position].last();
    match token.kind {
        // A literal that was cut off is an illegal token.
        TokenKind::Illegal | TokenKind::Number | TokenKind::Blob | TokenKind::Variable => true,
        TokenKind::String => {
            !is_any(previous, &[".", "AS", "COLLATE"])
                && !is_any(tokens.get(position + 1), &[".", "("])
        }
        TokenKind::Word | TokenKind::Quoted if clause == Clause::Savepoint => {
            !is_any(Some(token), &["TRANSACTION", "TO", "SAVEPOINT"])
        }
        // SQLite reads any other name after the DEFAULT of a column as a string.
        TokenKind::Word | TokenKind::Quoted if is_any(previous, &["DEFAULT"]) => {
            !is_any(Some(token), AFTER_DEFAULT)
        }
        TokenKind::Quoted
            if token.text.starts_with('"') && !has_place_of_name(tokens, position) =>
        {
            match clause {
                Clause::Row | Clause::WithinRow => true,
                Clause::Columns if is_any(previous, &["(", ","]) => false,
                _ => !is_known(token),
            }
        }
        _ => false,
    }
}

/// Whether the neighbors of a token show that it is a name.
fn has_place_of_name(tokens: &[Token<'_>], position: usize) -> bool {
    let mut earlier = tokens[..position].iter().rev();
    let previous = earlier.next();
    (is_any(previous, BEFORE_NAMES) && !is_any(earlier.next(), &["DISTINCT"]))
        || is_any(tokens.get(position + 1), &[".", "("])
}

fn is_any(token: Option<&Token<'_>>, texts: &[&str]) -> bool {
    token.is_some_and(|token| texts.iter().any(|text| token.text.eq_ignore_ascii_case(text)))
}

/// Removes the last row after `VALUES` if the two rows before it are the same. So inserts of many
/// rows have one shape, which differs from that of the much cheaper insert of one row.
fn drop_repeated_row(shape: &mut String) {
    let Some(start) = shape.rfind('(') else { return };
    let (earlier, row) = shape.split_at(start);
    let without_comma =
        |text: &'_ str| text.trim_end().strip_suffix(',').map(|it| it.trim_end().len());

    let Some(second_end) = without_comma(earlier) else { return };
    let first_end = earlier[..second_end].strip_suffix(row).and_then(without_comma);
    if first_end.is_some_and(|end| earlier[..end].ends_with(row)) {
        shape.truncate(second_end);
    }
}

/// Appends a placeholder, unless it follows another in a list.
fn push_list_value(shape: &mut String) {
    let before = shape.trim_end().strip_suffix(',').map(str::trim_end);
    match before.filter(|before| before.ends_with('?')).map(str::len) {
        Some(length) => shape.truncate(length),
        None => shape.push('?'),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is_in_schema(name: &str) -> bool {
        ["a", "b", "id", "author_id", "n", "s"].contains(&name)
    }

    #[test]
    fn texts_that_differ_in_values_have_one_shape() {
        for (sql, shape) in [
            ("SELECT a FROM t WHERE b = 5 AND c='x'", "SELECT a FROM t WHERE b = ? AND c=?"),
            ("SELECT a\n  FROM t -- all\n WHERE b = ?2;", "SELECT a FROM t WHERE b = ?"),
            (
                "INSERT INTO t VALUES (1, 'a', x'00'), (2, NULL, :b)",
                "INSERT INTO t VALUES (?), (?, NULL, ?)",
            ),
            ("INSERT INTO t VALUES (1, 2), (3, 4),(5, 6), (7, 8)", "INSERT INTO t VALUES (?), (?)"),
            (
                "CREATE TABLE t (a DEFAULT secret, b DEFAULT NULL)",
                "CREATE TABLE t (a DEFAULT ?, b DEFAULT NULL)",
            ),
            ("SELECT 1 WHERE a IN (1,2 , 3)", "SELECT ? WHERE a IN (?)"),
            (r#"INSERT INTO "t" VALUES ("Ada", "x")"#, r#"INSERT INTO "t" VALUES (?)"#),
            (r#"SELECT "a" FROM t WHERE b = "x""#, r#"SELECT "a" FROM t WHERE b = ?"#),
            (r#"UPDATE "t" SET "key" = "secret""#, r#"UPDATE "t" SET "key" = ?"#),
            (
                r#"SAVEPOINT "s1"; ROLLBACK TO SAVEPOINT sa_2; release [3]"#,
                "SAVEPOINT ?; ROLLBACK TO SAVEPOINT ?; release ?",
            ),
            (r#"SELECT "x" WHERE "y" < a OR b LIKE "z""#, "SELECT ? WHERE ? < a OR b LIKE ?"),
            (r#"SELECT f("x") WHERE a IN ("y", "z")"#, "SELECT f(?) WHERE a IN (?)"),
            (r#"UPDATE t SET a = "x", b = "x""#, "UPDATE t SET a = ?, b = ?"),
            ("INSERT INTO t VALUES ('O'Brien', 'x')", "INSERT INTO t VALUES (?"),
            ("INSERT INTO t VALUES ('James' old house')", "INSERT INTO t VALUES (?"),
            (r#"INSERT INTO t VALUES ("a "good" film")"#, "INSERT INTO t VALUES (?"),
            ("", ""),
        ] {
            assert_eq!(without_values(sql, is_in_schema), shape, "{sql}");
        }
    }

    #[test]
    fn the_statements_of_orms_keep_their_names() {
        for sql in [
            r#"SELECT "book"."title" FROM "book" JOIN "author" ON ("book"."author_id" = "author"."id")"#,
            r#"select * from "book" join "author" on "author_id" = "id" limit ?, ?"#,
            r#"insert into "t" ("a") values (?) on conflict ("a") do update set "b" = "excluded"."b" returning "a", "b""#,
            r#"INSERT INTO "t" VALUES ((SELECT "id" FROM "u"), ?) RETURNING "id""#,
            r#"UPDATE "t" SET "n" = "n" + ?, "s" = substr("s", ?, ?)"#,
            "SELECT 't'.'a' AS 'b', release FROM t",
            "ROLLBACK TRANSACTION",
        ] {
            assert_eq!(without_values(sql, is_in_schema), sql);
        }
    }
}
