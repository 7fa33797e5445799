//! Prepares a SQL script to be loaded as one transaction, and locates errors in it.

use std::collections::HashSet;

use rq_node::{ScriptError, TimedOutcome};
use rq_sql::{
    Outcome, Statement,
    classify::{Kind, kind, mentions},
    export::{
        RECOVER_PREAMBLE, created_table, creates_internal_table, deletes_counters, has_keyword,
        inserted_table, inserts_unused_statistics, name_after, storage_setting,
    },
    foreign_keys::{CHECK_EACH_COMMIT, DEFER_ORPHAN_CHECK, without_enforcement},
    script::{BEGIN_OWN_TRANSACTION, END_OWN_TRANSACTION},
    split::{has_several, statements},
    sqlite_messages::{is_missing_parent, is_orphan_report},
    token::tokens,
};

/// The first lines by which dumps of other databases are recognized.
const DUMPS: [(&str, &str); 6] = [
    ("-- MySQL dump", "MySQL"),
    ("-- MariaDB dump", "MariaDB"),
    ("-- mysqldump", "MySQL"),
    ("-- phpMyAdmin SQL Dump", "MySQL"),
    ("-- PostgreSQL database", "PostgreSQL"),
    ("-- Dumped from database version", "PostgreSQL"),
];
/// The first words of statements that begin such dumps, and that SQLite does not have.
const FOREIGN_COMMANDS: [&str; 5] = ["SET", "START", "LOCK", "USE", "COPY"];
/// How many bytes at the start of a script are searched for the lines of [`DUMPS`].
const HEAD_BYTES: usize = 512;

/// Takes a VACUUM off the end of a script, where scripts usually have it. True if there was one.
pub(super) fn take_vacuum(text: &mut String) -> bool {
    if !mentions(text, "vacuum") {
        return false;
    }
    let last = statements(text).filter(|span| !span.is_empty).last();
    let vacuum =
        last.filter(|span| matches!(kind(span.text), Kind::Vacuum { schema: None, into: false }));
    let start = vacuum.map(|span| span.start);
    start.inspect(|start| text.truncate(*start)).is_some()
}

/// Finds out whether a script creates tables, but deletes the counters of `AUTOINCREMENT` before it has any.
#[derive(Default)]
struct CounterUse {
    has_table: bool,
    has_counters: bool,
    has_deleted_early: bool,
}

impl CounterUse {
    fn add(&mut self, sql: &str) {
        self.has_deleted_early |= !self.has_counters && deletes_counters(sql);
        if created_table(sql).is_some() {
            self.has_table = true;
            self.has_counters |= has_keyword(sql, "AUTOINCREMENT");
        }
    }

    fn deletes_missing_counters(&self) -> bool {
        self.has_deleted_early && self.has_table
    }
}

/// Turns a script into one transaction, by replacing its own BEGIN and COMMIT and its storage settings. All statements
/// keep their lines. `None` if it holds a statement that cannot run in one.
///
/// # Errors
/// The script ends with a ROLLBACK, or is incomplete.
pub(super) fn as_one_transaction(text: &str) -> Result<Option<String>, &'static str> {
    if text.starts_with(RECOVER_PREAMBLE) {
        return Ok(None);
    }
    let mut whole = String::with_capacity(text.len());
    let mut is_open = false;
    let mut needs_copy = false;
    let mut counters = CounterUse::default();
    let mut last = Kind::Empty;
    let (mut savepoints, mut virtual_tables) = (Vec::new(), HashSet::new());
    let (mut defers, mut has_unchecked_keys) = (false, false);
    let own_start = text.len() - without_enforcement(text).len();
    let mut checks_commits = false;

    for span in statements(text) {
        let kind = kind(span.text);
        let sets = |pragma: &str| matches!(&kind, Kind::Pragma { name, has_argument: true, .. } if name.eq_ignore_ascii_case(pragma));
        let is_in_transaction = is_open || !savepoints.is_empty();
        has_unchecked_keys |= defers && !is_in_transaction;
        counters.add(span.text);
        needs_copy |= names_shadow_table(span.text, &mut virtual_tables);
        needs_copy |= creates_internal_table(span.text) || inserts_unused_statistics(span.text);
        let is_blank = match kind {
            Kind::Begin if !is_in_transaction => true,
            // An open savepoint needs the real COMMIT, which releases it.
            Kind::Commit if is_open && savepoints.is_empty() => true,
            // Ending the deferral forgets its violations, which a blanked COMMIT has not checked.
            Kind::Pragma { .. } if sets("defer_foreign_keys") => {
                has_unchecked_keys && is_off(span.text)
            }
            Kind::Pragma { .. } if storage_setting(span.text).is_some() => true,
            // SQLite ignores `PRAGMA foreign_keys` within a transaction. With the BEGIN blanked, it would take effect.
            Kind::Pragma { .. } => is_in_transaction && sets("foreign_keys"),
            Kind::Begin | Kind::Commit | Kind::Rollback | Kind::Vacuum { .. } => {
                needs_copy = true;
                false
            }
            _ => false,
        };
        defers |= sets("defer_foreign_keys");
        track_savepoints(&mut savepoints, &kind);

        // A script that turns enforcement on can fail at its own commits, so the node must know where they are.
        if sets("foreign_keys") && !is_blank && span.start >= own_start && !is_off(span.text) {
            checks_commits = true;
            whole.extend([CHECK_EACH_COMMIT, ";"]);
        }
        if is_blank {
            whole.extend(span.text.bytes().map(|byte| if byte == b'\n' { '\n' } else { ' ' }));
        } else {
            whole.push_str(span.text);
        }
        match kind {
            Kind::Begin if checks_commits => whole.extend([BEGIN_OWN_TRANSACTION, ";"]),
            Kind::Commit if checks_commits => whole.extend([END_OWN_TRANSACTION, ";"]),
            _ => {}
        }

        is_open = kind == Kind::Begin || is_open && !matches!(kind, Kind::Commit | Kind::Rollback);
        if !span.is_empty {
            last = kind;
        }
    }

    needs_copy |= counters.deletes_missing_counters();
    match last {
        Kind::Rollback => Err(
            "the script ends with ROLLBACK, so it would have no effect: sqlite3 ends a dump that way if the database is corrupt",
        ),
        _ if is_open => Err("the script ends inside a transaction: its COMMIT is missing"),
        _ => Ok((!needs_copy && savepoints.is_empty()).then_some(whole)),
    }
}

/// Whether a statement creates or writes a shadow table of one of the script's virtual tables, and adds any that it
/// creates to those. A write may not name such a table, but `.schema` of sqlite3 lists them after their virtual table,
/// and rqlite's dump empties and fills them.
fn names_shadow_table(sql: &str, virtual_tables: &mut HashSet<String>) -> bool {
    virtual_tables.extend(
        name_after(sql, &["CREATE", "VIRTUAL", "TABLE", "IF", "NOT", "EXISTS"])
            .or_else(|| name_after(sql, &["CREATE", "VIRTUAL", "TABLE"])),
    );
    if virtual_tables.is_empty() {
        return false;
    }

    let table = name_after(sql, &["CREATE", "TABLE", "IF", "NOT", "EXISTS"]).or_else(|| {
        let written = name_after(sql, &["DELETE", "FROM"]).or_else(|| inserted_table(sql));
        written.filter(|name| has_shadow_suffix(name))
    });
    let owner = table.as_deref().and_then(|name| name.rsplit_once('_'));
    owner.is_some_and(|(owner, _)| virtual_tables.contains(owner))
}

/// Whether a name ends like that of a table in which a full-text index or an R*Tree stores its rows.
fn has_shadow_suffix(name: &str) -> bool {
    let suffixes = [
        "config", "content", "data", "docsize", "idx", "node", "parent", "rowid", "segdir",
        "segments", "stat",
    ];
    name.rsplit_once('_').is_some_and(|(_, suffix)| suffixes.contains(&suffix))
}

/// Updates the lowercase names of the open savepoints.
fn track_savepoints(open: &mut Vec<String>, statement: &Kind<'_>) {
    match statement {
        Kind::Savepoint { name } => open.push(name.to_ascii_lowercase()),
        Kind::Release { name } | Kind::RollbackTo { name } => {
            let position = open.iter().rposition(|known| known.eq_ignore_ascii_case(name));
            let keeps_itself = matches!(statement, Kind::RollbackTo { .. });
            // SQLite rejects an unknown name, which ends the script.
            open.truncate(position.map_or(0, |position| position + usize::from(keeps_itself)));
        }
        _ => {}
    }
}

/// Whether a PRAGMA does not clearly turn its setting on.
fn is_off(pragma: &str) -> bool {
    !tokens(pragma).any(|token| {
        let word = token.name().unwrap_or(token.text.into());
        ["on", "true", "yes", "1"].iter().any(|value| word.eq_ignore_ascii_case(value))
    })
}

/// Whether a script creates tables with foreign keys, and leaves their enforcement to the node or to a tool.
fn creates_child_tables(text: &str) -> bool {
    let text = without_enforcement(text);
    has_keyword(text, "REFERENCES") && !has_keyword(text, "foreign_keys")
}

/// The offset of the statement at which a script has failed, if a later statement could have supplied the missing parent.
pub(super) fn offset_of_missing_parent(result: &TimedOutcome) -> Option<usize> {
    let Outcome::Error(error) = &result.outcome else { return None };
    (is_missing_parent(&error.message) && !is_orphan_report(&error.message))
        .then_some(result.failed_at)
}

/// Whether a script may have failed only because it fills its own tables in the wrong order.
pub(super) fn may_be_unordered(result: &TimedOutcome, text: &str) -> bool {
    offset_of_missing_parent(result)
        .and_then(|offset| text.get(..offset))
        .is_some_and(creates_child_tables)
}

/// The strings that run a script with one check for orphans at its end. The last is the script, at its original offsets.
/// Returns `None` unless a tool enforces its foreign keys, and it has several statements.
pub(super) fn with_deferred_check(text: &str) -> Option<Vec<Statement>> {
    let script = without_enforcement(text);
    let pragma = &text[..text.len() - script.len()];
    (!pragma.is_empty() && has_several(script)).then(|| {
        let script = " ".repeat(pragma.len()) + script;
        vec![Statement::new(pragma), Statement::new(DEFER_ORPHAN_CHECK), Statement::new(script)]
    })
}

/// Removes the results of the PRAGMAs of [`with_deferred_check`]. An orphan is reported at the offset `first_failure`.
pub(super) fn keep_result_of_script(results: &mut Vec<TimedOutcome>, first_failure: usize) {
    results.drain(..results.len().saturating_sub(1));
    for result in results {
        if matches!(&result.outcome, Outcome::Error(error) if is_orphan_report(&error.message)) {
            result.failed_at = first_failure;
        }
    }
}

/// Adds the position in the text to an error.
pub(super) fn add_error_position(result: &mut TimedOutcome, text: &str) {
    let Outcome::Error(error) = &mut result.outcome else { return };
    // A tool's PRAGMA is not part of the script.
    let offset = result.failed_at.max(text.len() - without_enforcement(text).len());
    let (before, rest) = text.split_at_checked(offset).unwrap_or(("", text));
    let line = before.bytes().filter(|byte| *byte == b'\n').count() + 1;
    let statement = statements(rest).find(|span| !span.is_empty);
    let (skipped, statement) = statement.map_or(("", ""), |span| (&rest[..span.start], span.text));
    let line = line + skipped.bytes().filter(|byte| *byte == b'\n').count();
    let statement = statement.replace(END_OWN_TRANSACTION, "COMMIT");
    let message = std::mem::take(&mut error.message);
    error.message = ScriptError::in_statement(line, &statement, message).to_string();
}

/// The other database that a script was written for, if one of its first lines names it, and the number of that line.
/// Converters keep those lines, so the script must also have some of that database's syntax.
pub(super) fn dialect(text: &[u8]) -> Option<(&'static str, usize)> {
    let head = String::from_utf8_lossy(&text[..text.len().min(HEAD_BYTES)]);
    if !has_foreign_syntax(&head) {
        return None;
    }
    let named = |line: &str| DUMPS.iter().find(|(words, _)| line.contains(words));
    let mut lines = head.lines().zip(1..);
    lines.find_map(|(line, number)| named(line).map(|(_, database)| (*database, number)))
}

fn has_foreign_syntax(head: &str) -> bool {
    let mut is_first = true;
    for token in tokens(head) {
        let is_command =
            token.text.starts_with('\\') || FOREIGN_COMMANDS.iter().any(|word| token.is_word(word));
        // MySQL and MariaDB run the text of these comments.
        let is_executable_comment = token.text.starts_with("/*!") || token.text.starts_with("/*M!");
        if (is_first && is_command) || is_executable_comment || token.is_word("AUTO_INCREMENT") {
            return true;
        }
        if token.is_significant() {
            is_first = token.text == ";";
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_converted_dump_is_not_taken_for_its_original() {
        let (postgres, mysql) = ("--\n-- PostgreSQL database dump\n--\n", "-- MySQL dump 10.13\n");
        for (header, statements, expected) in [
            (postgres, "SET statement_timeout = 0;", Some(("PostgreSQL", 2))),
            (postgres, "\\restrict abc\n", Some(("PostgreSQL", 2))),
            (postgres, "BEGIN; COPY t (a) FROM stdin;", Some(("PostgreSQL", 2))),
            (mysql, "/*!40101 SET NAMES utf8 */;", Some(("MySQL", 1))),
            (postgres, "-- SET lock_timeout = 0;\nINSERT INTO t VALUES (true);", None),
            (mysql, "UPDATE t SET a = 'AUTO_INCREMENT';", None),
            ("", "SET a = 1;", None),
        ] {
            assert_eq!(
                dialect(format!("{header}{statements}").as_bytes()),
                expected,
                "{statements}"
            );
        }
    }

    #[test]
    fn a_script_that_creates_shadow_tables_runs_on_a_copy() {
        for (virtual_table, table, is_shadow) in [
            ("r", "\"r_node\"", true),
            ("IF NOT EXISTS main.My_Index", "'my_index_data'", true),
            ("[r]", "/* generated */ r_rowid", true),
            ("r", "'rows'", false),
            ("r", "s_node", false),
        ] {
            let script = format!(
                "-- schema\ncreate virtual table {virtual_table} USING m(a);\nCREATE TABLE IF NOT EXISTS {table}(a);"
            );
            assert_eq!(as_one_transaction(&script).unwrap().is_none(), is_shadow, "{script}");
        }
    }

    #[test]
    fn a_script_becomes_one_transaction_if_possible() {
        for text in ["BEGIN; VACUUM; COMMIT", "BEGIN; ROLLBACK; SELECT 1", "COMMIT", "VACUUM;"] {
            assert_eq!(as_one_transaction(text), Ok(None), "{text}");
        }
        for text in ["BEGIN; A; ROLLBACK; -- due to errors\n", "BEGIN; A;"] {
            as_one_transaction(text).unwrap_err();
        }
        let text = "A;BEGIN\nTRANSACTION; B;\nCOMMIT;\nC; BEGIN; D; END";
        let whole = as_one_transaction(text).unwrap().unwrap();
        assert_eq!(whole.split_whitespace().collect::<Vec<_>>(), ["A;", "B;", "C;", "D;"]);
        for word in ["A;", "B;", "C;", "D;", "\n"] {
            assert_eq!(whole.rfind(word), text.rfind(word), "{word}");
        }
    }
}
