//! Classifies statements by their keywords, so that the shell can choose the endpoint and ask for confirmation.

use rq_command::foreign_keys::ends_with_request;
use rq_sql::{
    classify::{Kind, first_keyword, kind, mentions, pragma_assignment},
    schema::AlterColumn,
    script::{Savepoints, Transition},
    token::{Token, TokenKind, tokens},
};

/// The only setting that ends with a transaction.
pub(crate) const DEFERRAL: &str = "defer_foreign_keys";

/// What a statement does to the database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StatementEffect {
    /// It only reads.
    Reads,
    /// It may read or write; the read endpoint refuses it if it writes.
    MayWrite,
    /// It writes.
    Writes,
}

/// Classifies a statement as a read or a write.
pub(crate) fn effect(sql: &str) -> StatementEffect {
    let Some(first) = first_keyword(sql) else { return StatementEffect::MayWrite };
    match first.to_ascii_lowercase().as_str() {
        "select" | "values" | "explain" => StatementEffect::Reads,
        // The read endpoint does not refuse this PRAGMA, but ignores it.
        "pragma" if matches!(kind(sql), Kind::PragmaOptimize { .. }) => StatementEffect::Writes,
        "pragma" => StatementEffect::MayWrite,
        "with"
            if main_verb(sql)
                .is_some_and(|verb| verb.is_word("select") || verb.is_word("values")) =>
        {
            StatementEffect::Reads
        }
        _ => StatementEffect::Writes,
    }
}

/// Whether a statement is a query, a PRAGMA, or a write with RETURNING.
pub(crate) fn may_return_rows(sql: &str) -> bool {
    effect(sql) != StatementEffect::Writes || mentions(sql, "returning")
}

/// Like [`may_return_rows`], but not for a PRAGMA that sets a value.
pub(crate) fn prints_rows(sql: &str) -> bool {
    let is_assignment =
        || effect(sql) == StatementEffect::MayWrite && tokens(sql).any(|token| token.text == "=");
    may_return_rows(sql) && !is_assignment()
}

/// Whether `release` commits the transaction that the first of these statements, a `SAVEPOINT`, has begun.
pub(crate) fn releases_first<'a>(release: &str, statements: impl Iterator<Item = &'a str>) -> bool {
    let mut savepoints = Savepoints::default();
    for statement in statements {
        savepoints.follow(&kind(statement), &mut ());
    }
    savepoints.follow(&kind(release), &mut ()) == Transition::Commits
}

/// Whether a statement changes tables, indexes, views or triggers.
pub(crate) fn changes_schema(sql: &str) -> bool {
    first_keyword(sql).is_some_and(|first| {
        ["create", "drop", "alter"].iter().any(|word| first.eq_ignore_ascii_case(word))
    })
}

/// Whether a statement is DML, for which even a count of zero affected rows is worth reporting.
pub(crate) fn changes_rows(sql: &str) -> bool {
    effect(sql) == StatementEffect::Writes
        && first_keyword(sql).is_some_and(|first| {
            let words = ["insert", "replace", "update", "delete", "with"];
            words.iter().any(|word| first.eq_ignore_ascii_case(word))
        })
}

/// Whether a statement is an UPDATE or a DELETE.
pub(crate) fn overwrites(sql: &str) -> bool {
    changes_rows(sql)
        && main_verb(sql).is_some_and(|verb| verb.is_word("update") || verb.is_word("delete"))
}

/// Returns the lowercase name of the per-connection PRAGMA that a statement sets, if any.
pub(crate) fn setting(sql: &str) -> Option<String> {
    let (name, _) = pragma_assignment(sql)?;
    ends_with_request(&name).then(|| name.to_ascii_lowercase())
}

/// Whether a statement sets a PRAGMA that has no effect on reads.
pub(crate) fn is_write_setting(sql: &str) -> bool {
    const NAMES: [&str; 3] = ["analysis_limit", "defer_foreign_keys", "foreign_keys"];
    setting(sql).is_some_and(|name| NAMES.contains(&name.as_str()))
}

/// Whether a PRAGMA only shows a value or checks the database.
pub(crate) fn is_reading_pragma(sql: &str) -> bool {
    const CHECKS: [&str; 2] = ["integrity_check", "quick_check"];
    const ACTIONS: [&str; 3] = ["incremental_vacuum", "optimize", "wal_checkpoint"];
    match pragma_assignment(sql) {
        Some((name, _)) => CHECKS.iter().any(|check| name.eq_ignore_ascii_case(check)),
        None => {
            !tokens(sql).any(|token| matches!(token.text, "=" | "==" | "("))
                && !ACTIONS.iter().any(|action| mentions(sql, action))
        }
    }
}

/// Whether the statement can be prefixed with EXPLAIN.
pub(crate) fn has_plan(sql: &str) -> bool {
    let is_pragma = first_keyword(sql).is_some_and(|first| first.eq_ignore_ascii_case("pragma"));
    !is_pragma && kind(sql) != Kind::Explain && AlterColumn::parse(sql).is_none()
}

/// Returns the statement that follows `EXPLAIN QUERY PLAN`.
pub(crate) fn planned(sql: &str) -> Option<&str> {
    let mut words = tokens(sql).filter(Token::is_significant);
    let is_asked = ["explain", "query", "plan"]
        .iter()
        .all(|expected| words.next().is_some_and(|word| word.is_word(expected)));
    words.next().filter(|_| is_asked).map(|first| &sql[first.start..])
}

/// Describes what a destructive statement would destroy. In production, every DROP and ALTER counts as destructive.
pub(crate) fn danger(sql: &str, is_production: bool) -> Option<String> {
    let first = outer(sql).next()?;
    // Fast path: avoid tokenizing other statements, which may be long.
    if !["drop", "alter", "delete", "update", "with"].iter().any(|word| first.is_word(word)) {
        return None;
    }
    let words: Vec<_> = outer(sql).collect();
    let name = |index: usize| words.get(index).and_then(Token::name).unwrap_or_default();
    if first.is_word("drop") {
        let at = if words.get(2)?.is_word("if") { 4 } else { 2 };
        let what = words[1].text.to_lowercase();
        return match what.as_str() {
            "table" => Some(format!("This drops table {} with all its rows", name(at))),
            _ if is_production => Some(format!("This drops {what} {}", name(at))),
            _ => None,
        };
    }
    if first.is_word("alter") {
        if words.iter().any(|word| word.is_word("drop")) {
            return Some(format!("This drops a column of table {} with its values", name(2)));
        }
        return is_production.then(|| format!("This alters table {}", name(2)));
    }
    let condition = words.iter().find(|word| word.is_word("where"));
    let reason = match condition {
        Some(condition) if !is_constant(&sql[condition.start + condition.text.len()..]) => {
            return None;
        }
        Some(_) => "every row or none: its WHERE names no column",
        None => "every row: there is no WHERE",
    };
    match main_verb(sql)? {
        verb if verb.is_word("delete") => Some(format!("This deletes {reason}")),
        verb if verb.is_word("update") => Some(format!("This changes {reason}")),
        _ => None,
    }
}

/// Whether a condition is the same for every row, like `1` or `1 = 1`.
fn is_constant(condition: &str) -> bool {
    let is_plain = |token: Token<'_>| match token.kind {
        TokenKind::Word => ["true", "and", "or", "not"].iter().any(|word| token.is_word(word)),
        TokenKind::Quoted | TokenKind::Variable => false,
        _ => true,
    };
    tokens(condition).filter(Token::is_significant).all(is_plain)
}

/// Returns a statement's main keyword, skipping a WITH clause.
fn main_verb(sql: &str) -> Option<Token<'_>> {
    let verbs = ["select", "values", "insert", "replace", "update", "delete"];
    outer(sql).find(|token| verbs.iter().any(|verb| token.is_word(verb)))
}

/// Returns a statement's significant tokens outside parentheses.
pub(crate) fn outer(sql: &str) -> impl Iterator<Item = Token<'_>> {
    let mut depth = 0_usize;
    tokens(sql).filter(|token| token.is_significant()).filter(move |token| {
        match token.kind {
            TokenKind::OpenParenthesis => depth += 1,
            TokenKind::CloseParenthesis => depth = depth.saturating_sub(1),
            _ => return depth == 0,
        }
        false
    })
}

/// Whether a `BEGIN` statement has this mode, as in `BEGIN CONCURRENT`.
pub(crate) fn begins_as(begin: &str, mode: &str) -> bool {
    tokens(begin).filter(Token::is_significant).nth(1).is_some_and(|word| word.is_word(mode))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dml_is_recognized() {
        for (sql, expected) in [
            ("update t set a = 1", true),
            ("WITH a AS (SELECT 1) DELETE FROM t", true),
            ("WITH a AS (SELECT 1) SELECT 2", false),
            ("CREATE TABLE t(a)", false),
        ] {
            assert_eq!(changes_rows(sql), expected, "{sql}");
        }
    }

    #[test]
    fn only_the_release_of_the_outermost_savepoint_commits() {
        for (script, expected) in [
            ("SAVEPOINT A; DELETE FROM t; SAVEPOINT b", true),
            ("SAVEPOINT a; SAVEPOINT a", false),
            ("SAVEPOINT a; SAVEPOINT a; ROLLBACK TO a", false),
            ("SAVEPOINT a; SAVEPOINT a; RELEASE a", true),
            ("SAVEPOINT a; SAVEPOINT b; SAVEPOINT a; ROLLBACK TO b", true),
            ("SAVEPOINT b; SAVEPOINT a", false),
        ] {
            assert_eq!(releases_first("RELEASE a", script.split("; ")), expected, "{script}");
        }
    }

    #[test]
    fn reads_and_writes_are_classified() {
        for (sql, expected) in [
            ("-- c\nselect 1", StatementEffect::Reads),
            ("VALUES (1)", StatementEffect::Reads),
            ("EXPLAIN DELETE FROM t", StatementEffect::Reads),
            ("PRAGMA user_version = 3", StatementEffect::MayWrite),
            ("PRAGMA optimize", StatementEffect::Writes),
            ("pragma main.OPTIMIZE(0x10002);", StatementEffect::Writes),
            ("WITH a AS (DELETE) SELECT * FROM a", StatementEffect::Reads),
            ("WITH a AS (SELECT 1) INSERT INTO t SELECT * FROM a", StatementEffect::Writes),
            ("INSERT INTO t SELECT 1", StatementEffect::Writes),
            ("VACUUM", StatementEffect::Writes),
            ("(", StatementEffect::MayWrite),
        ] {
            assert_eq!(effect(sql), expected, "{sql}");
        }
    }

    #[test]
    fn session_pragmas_are_recognized() {
        for (sql, expected) in [
            ("PRAGMA foreign_keys = ON", Some("foreign_keys")),
            ("pragma main.recursive_triggers(1);", Some("recursive_triggers")),
            ("PRAGMA case_sensitive_like=ON", Some("case_sensitive_like")),
            ("PRAGMA \"Legacy_Alter_Table\" = 'on'", Some("legacy_alter_table")),
            ("PRAGMA foreign_keys", None),
            ("PRAGMA user_version = 3", None),
            ("SELECT foreign_keys = 1", None),
        ] {
            assert_eq!(setting(sql).as_deref(), expected, "{sql}");
        }
    }

    #[test]
    fn the_statement_after_explain_query_plan_is_extracted() {
        assert_eq!(planned("explain /* x */ QUERY plan SELECT 1;"), Some("SELECT 1;"));
        assert_eq!(planned("EXPLAIN SELECT 1"), None);
        assert_eq!(planned("EXPLAIN QUERY PLAN"), None);
    }

    #[test]
    fn destructive_statements_are_recognized() {
        for (sql, expected) in [
            ("DELETE FROM t", Some("deletes every row")),
            ("WITH a AS (SELECT 1 WHERE 1) DELETE FROM t", Some("deletes every row")),
            ("DELETE FROM t WHERE a = 1", None),
            ("DELETE FROM t WHERE (a)", None),
            ("DELETE FROM t WHERE 1 = (1) -- all", Some("its WHERE names no column")),
            ("UPDATE t SET a = (SELECT 1 WHERE 1)", Some("changes every row")),
            ("INSERT INTO t VALUES (1) ON CONFLICT DO UPDATE SET a = 1", None),
            ("DROP TABLE IF EXISTS \"my t\"", Some("drops table my t")),
            ("DROP TABLE t", Some("drops table t")),
            ("DROP", None),
            ("ALTER TABLE t DROP COLUMN a", Some("drops a column of table t")),
            ("ALTER TABLE t RENAME TO u", None),
            ("DROP INDEX i", None),
            ("EXPLAIN DELETE FROM t", None),
            ("", None),
        ] {
            let found = danger(sql, false);
            let is_right = match expected {
                Some(text) => found.as_ref().is_some_and(|found| found.contains(text)),
                None => found.is_none(),
            };
            assert!(is_right, "{sql}: {found:?}");
        }
        for sql in ["DROP INDEX i", "ALTER TABLE t RENAME TO u", "DROP VIEW IF EXISTS v"] {
            assert!(danger(sql, true).is_some(), "{sql}");
        }
    }
}
