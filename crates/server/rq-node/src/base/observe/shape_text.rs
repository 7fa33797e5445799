//! Removes the values from a statement, and keeps its names and its syntax.

use rq_sql::token::{Token, TokenKind, tokens};

/// After these tokens, a token in double quotes may be meant as a string.
const COMPARISONS: &[&str] = &["=", "==", "<>", "!="];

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
    /// The condition of a join.
    Join,
    /// A statement that names a savepoint.
    Savepoint,
    #[default]
    Other,
}

/// Replaces each value, each list of values and the name of each savepoint with `?`.
pub(crate) fn without_values(sql: &str) -> String {
    let tokens: Vec<_> = tokens(sql).filter(Token::is_significant).collect();
    let mut shape = String::with_capacity(sql.len());
    let (mut clause, mut outer_clauses) = (Clause::Other, Vec::new());
    for (position, token) in tokens.iter().enumerate() {
        let (earlier, next) = (&tokens[..position], tokens.get(position + 1));
        let previous = earlier.last();
        if previous.is_some_and(|previous| previous.start + previous.text.len() < token.start) {
            shape.push(' ');
        }
        if !is_value(token, earlier, next, clause, &shape) {
            shape.push_str(token.text);
        } else if matches!(clause, Clause::Row | Clause::List) {
            push_list_value(&mut shape);
        } else {
            shape.push('?');
        }
        clause = match token.kind {
            TokenKind::OpenParenthesis => {
                outer_clauses.push(clause);
                clause.within_parentheses(previous)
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
    fn within_parentheses(self, previous: Option<&Token<'_>>) -> Self {
        match self {
            Self::Values => Self::Row,
            Self::Row | Self::WithinRow => Self::WithinRow,
            _ if is_any(previous, &["IN"]) => Self::List,
            Self::Join => Self::Join,
            _ => Self::Other,
        }
    }

    fn after_word(self, word: &Token<'_>, previous: Option<&Token<'_>>) -> Self {
        let is_first = previous.is_none_or(|previous| previous.kind == TokenKind::Semicolon);
        if is_first && is_any(Some(word), &["SAVEPOINT", "RELEASE", "ROLLBACK"]) {
            Self::Savepoint
        } else if word.is_word("VALUES") {
            Self::Values
        } else if word.is_word("ON") {
            Self::Join
        } else if self == Self::Values || is_any(Some(word), &["SELECT", "WHERE", "SET", "HAVING"])
        {
            Self::Other
        } else {
            self
        }
    }
}

/// Whether a token is to be hidden. `shape` is the result for the `earlier` tokens.
fn is_value(
    token: &Token<'_>,
    earlier: &[Token<'_>],
    next: Option<&Token<'_>>,
    clause: Clause,
    shape: &str,
) -> bool {
    let previous = earlier.last();
    let is_name = || is_any(previous, &[".", "AS", "COLLATE"]) || is_any(next, &[".", "("]);
    match token.kind {
        // A literal that was cut off is an illegal token.
        TokenKind::Illegal | TokenKind::Number | TokenKind::Blob | TokenKind::Variable => true,
        TokenKind::String => !is_name(),
        TokenKind::Word | TokenKind::Quoted if clause == Clause::Savepoint => {
            !is_any(Some(token), &["TRANSACTION", "TO", "SAVEPOINT"])
        }
        // Strings are often written in double quotes, like names. A name shows by being repeated,
        // as in `SET "n" = "n" + 1`, or by joining another quoted name.
        TokenKind::Quoted if token.text.starts_with('"') && !is_name() => {
            let joins_names = clause == Clause::Join
                && matches!(earlier, [.., left, _] if left.kind == TokenKind::Quoted);
            matches!(clause, Clause::Row | Clause::WithinRow)
                || (is_any(previous, COMPARISONS) && !joins_names && !shape.contains(token.text))
        }
        _ => false,
    }
}

fn is_any(token: Option<&Token<'_>>, texts: &[&str]) -> bool {
    token.is_some_and(|token| texts.iter().any(|text| token.text.eq_ignore_ascii_case(text)))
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

    #[test]
    fn texts_that_differ_in_values_have_one_shape() {
        for (sql, shape) in [
            ("SELECT a FROM t WHERE b = 5 AND c='x'", "SELECT a FROM t WHERE b = ? AND c=?"),
            ("SELECT a\n  FROM t -- all\n WHERE b = ?2;", "SELECT a FROM t WHERE b = ?"),
            (
                "INSERT INTO t VALUES (1, 'a', x'00'), (2, NULL, :b)",
                "INSERT INTO t VALUES (?), (?, NULL, ?)",
            ),
            ("SELECT 1 WHERE a IN (1,2 , 3)", "SELECT ? WHERE a IN (?)"),
            (r#"INSERT INTO "t" VALUES ("Ada", "x")"#, r#"INSERT INTO "t" VALUES (?)"#),
            (r#"SELECT "a" FROM t WHERE b = "x""#, r#"SELECT "a" FROM t WHERE b = ?"#),
            (r#"UPDATE "t" SET "key" = "secret""#, r#"UPDATE "t" SET "key" = ?"#),
            (
                r#"SAVEPOINT "s1"; ROLLBACK TO SAVEPOINT sa_2; release [3]"#,
                "SAVEPOINT ?; ROLLBACK TO SAVEPOINT ?; release ?",
            ),
            ("", ""),
        ] {
            assert_eq!(without_values(sql), shape, "{sql}");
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
            assert_eq!(without_values(sql), sql);
        }
    }
}
