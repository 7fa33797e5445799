//! Runs an SQL script of any length on a private database file, like the `sqlite3` program.
//!
//! The script is read in chunks, so it takes only as much memory as its longest statement. Nothing is synced or rolled
//! back: discard a file on which a script has failed. Removing the file interrupts a running statement.

use std::{
    borrow::Cow,
    io::Read,
    path::Path,
    sync::{Arc, Mutex},
};

use rq_sql::{
    classify::{Kind, NO_SECURE_DELETE, Refusal, kind, pragma_assignment, refusal},
    export::{
        RECOVER_PREAMBLE, StorageSetting, creates_internal_table, deletes_counters,
        inserts_unused_statistics, storage_setting,
    },
    schema::AlterColumn,
    split::{Segment, Splitter},
    token::{Token, tokens},
};
use rusqlite::{
    Connection,
    config::DbConfig,
    hooks::{AuthAction, AuthContext, Authorization},
    limits::Limit,
};
use thiserror::Error;

use crate::{
    connection::{Access, VfsConnection, hooks, open_copy},
    copy::{
        alter_column,
        postponed_keys::{PostponedKeys, sets_enforcement},
        tool_keys::ToolKeys,
    },
    error::{LocalKind, OpenError, SqliteError},
    extension::functions::ExtensionFunctions,
    library::prepare_library,
    limits::{LONGEST_TEXT, LONGEST_VALUE},
    local_time::LocalTime,
    memory::{self, Account, Charge, DEFAULT_MEMORY},
    statement::pragma::is_true,
};

/// The script is read in chunks of this many bytes.
const CHUNK_BYTES: usize = 1 << 20;
/// The longest statement in bytes. A dump writes the longest row with two digits for each byte, and names its columns.
const LONGEST_STATEMENT: usize = 2 * LONGEST_TEXT + (1 << 20);
/// After this many VM steps, a statement checks whether its database file still exists.
const STEPS_BETWEEN_CHECKS: i32 = 1_000_000;
/// How much of a statement an error shows, in characters.
const EXCERPT_CHARACTERS: usize = 80;

const MEMORY_ADVICE: &str = " (-limit-write-memory): split the statement, or load a SQLite file";

/// Held by the script that has long statements, so that only one buffer is large.
static LONG_STATEMENTS: Mutex<()> = Mutex::new(());

/// Why a script did not run to completion.
#[derive(Debug, Error)]
pub enum ScriptError {
    /// The database cannot be opened, read or written.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The script cannot be read, or is not valid text.
    #[error("the script cannot be read: {0}")]
    Read(String),
    /// A statement has failed.
    #[error("line {line}: {message}, in: {excerpt}")]
    Statement {
        /// The line on which the statement starts, counted from 1.
        line: usize,
        /// SQLite's message.
        message: String,
        /// The start of the statement.
        excerpt: String,
    },
    /// The copy has filled the disk.
    #[error(
        "the disk became full at line {0}: the script runs on a copy of the database, which needs additional free space"
    )]
    DiskFull(usize),
    /// The script ends with an open transaction.
    #[error("the script ends within a transaction: its COMMIT is missing")]
    Unfinished,
    /// The script ends with ROLLBACK.
    #[error(
        "the script ends with ROLLBACK, which would undo all of it: sqlite3 ends a dump this way if the database is corrupt"
    )]
    RolledBack,
}

impl ScriptError {
    /// Whether the cause is a lack of disk space.
    pub fn is_disk_full(&self) -> bool {
        match self {
            Self::Open(OpenError::Local { source, .. }) => source.kind == LocalKind::DiskFull,
            other => matches!(other, Self::DiskFull(_)),
        }
    }

    /// Builds the error for a statement that failed with SQLite's `message`. `rest` begins with the statement, on
    /// `line` or a later line.
    pub fn in_statement(mut line: usize, rest: &str, message: String) -> Self {
        let begins = tokens(rest).find(Token::is_significant).map_or(0, |token| token.start);
        let (before, text) = rest.split_at_checked(begins).unwrap_or(("", rest));
        line += before.bytes().filter(|byte| *byte == b'\n').count();
        let excerpt = text.chars().take(EXCERPT_CHARACTERS).collect::<String>();
        let excerpt = excerpt.split_whitespace().collect::<Vec<_>>().join(" ");
        let message = match rq_text::shortened(&message) {
            Cow::Owned(shorter) => shorter,
            Cow::Borrowed(_) => message,
        };
        Self::Statement { line, message, excerpt }
    }
}

/// Runs a script. `foreign_keys` sets whether foreign keys are enforced, unless the script changes that. The tables
/// that the script creates may be filled in any order.
///
/// # Errors
/// See [`ScriptError`].
pub fn run_script(
    database: &Path,
    foreign_keys: bool,
    text: &mut dyn Read,
) -> Result<(), ScriptError> {
    run_and_clean_up(database, foreign_keys, text, LONGEST_STATEMENT, None, ScriptKind::Trusted)
}

/// Like [`run_script`], but a statement fails if the scripts and reads of this process would hold
/// more than `memory` bytes together; 0 means the default. The date functions use `local_time`.
///
/// This is for the scripts of clients: unless the script is a dump, it may not call an unlisted
/// function of an extension, or ask for `secure_delete`.
///
/// # Errors
/// See [`ScriptError`].
pub fn run_script_within(
    database: &Path,
    foreign_keys: bool,
    text: &mut dyn Read,
    memory: u64,
    local_time: &Arc<LocalTime>,
) -> Result<(), ScriptError> {
    let max_bytes = if memory == 0 { DEFAULT_MEMORY } else { memory };
    // SQLite holds a long literal four times.
    let longest = usize::try_from(max_bytes / 4).unwrap_or(LONGEST_STATEMENT) + CHUNK_BYTES;
    let account = Account::open(Charge::HeldUpTo { max_bytes });
    let longest = longest.min(LONGEST_STATEMENT);
    let result = run_and_clean_up(
        database,
        foreign_keys,
        text,
        longest,
        Some(local_time),
        ScriptKind::Unknown,
    );
    drop(account);
    memory::trim_heap();
    result
}

fn run_and_clean_up(
    database: &Path,
    foreign_keys: bool,
    text: &mut dyn Read,
    longest_statement: usize,
    local_time: Option<&Arc<LocalTime>>,
    kind: ScriptKind,
) -> Result<(), ScriptError> {
    let result = run_all(database, foreign_keys, text, longest_statement, local_time, kind);
    let mut journal = database.as_os_str().to_owned();
    journal.push("-journal");
    drop(std::fs::remove_file(journal));
    result
}

fn run_all(
    database: &Path,
    foreign_keys: bool,
    text: &mut dyn Read,
    longest_statement: usize,
    local_time: Option<&Arc<LocalTime>>,
    kind: ScriptKind,
) -> Result<(), ScriptError> {
    let mut long_statement_permit = None;
    let connection = open(database, foreign_keys)?;
    if let Some(local_time) = local_time {
        local_time.attach(&connection).map_err(|error| ScriptError::Read(error.message))?;
    }
    let mut position = ScriptPosition {
        lines: 0,
        is_rolled_back: false,
        keys: PostponedKeys::new(foreign_keys),
        tool_keys: None,
        kind,
    };
    let (mut splitter, mut rest) = (Splitter::new(), Vec::new());
    let mut buffer = vec![0; CHUNK_BYTES];
    let mut is_first = true;
    loop {
        // The progress handler sees only long statements.
        if !database.exists() {
            return Err(ScriptError::Read("the load was given up".to_owned()));
        }
        let count = text.read(&mut buffer).map_err(|error| ScriptError::Read(error.to_string()))?;
        rest.extend_from_slice(&buffer[..count]);
        if count > 0 && rest.len() < 4 {
            continue;
        }
        let bytes = if is_first { rq_text::without_mark(&rest) } else { &rest };
        is_first = false;
        let (complete, left) = match std::str::from_utf8(bytes) {
            Ok(text) => (text, Vec::new()),
            // The last character continues in the next chunk.
            Err(error) if error.error_len().is_none() && count > 0 => {
                let (text, left) = bytes.split_at(error.valid_up_to());
                (std::str::from_utf8(text).unwrap_or_default(), left.to_vec())
            }
            Err(error) => {
                let before = bytes[..error.valid_up_to()].iter().filter(|byte| **byte == b'\n');
                let line = position.lines + 1 + before.count();
                let cause = match rq_text::decode(bytes) {
                    Err(cause @ rq_text::NotUtf8::Utf16) => cause.to_string(),
                    _ => format!("not UTF-8 near line {line}: save or send it as UTF-8"),
                };
                return Err(ScriptError::Read(cause));
            }
        };
        splitter.push(complete);
        while let Some(statement) = splitter.next_segment() {
            run(&connection, &statement, &mut position)?;
        }
        if splitter.pending_bytes() > longest_statement {
            return Err(statement_too_long(longest_statement));
        }
        if splitter.pending_bytes() > longest_statement / 16 && long_statement_permit.is_none() {
            long_statement_permit = Some(rq_sync::lock(&LONG_STATEMENTS));
        }
        rest = left;
        if count == 0 {
            break;
        }
    }
    if let Some(statement) = splitter.finish() {
        run(&connection, &statement, &mut position)?;
    }
    finish(&connection, database, position)
}

fn statement_too_long(longest: usize) -> ScriptError {
    let advice = if longest < LONGEST_STATEMENT { MEMORY_ADVICE } else { "" };
    ScriptError::Read(format!("a statement is longer than {} MiB{advice}", longest >> 20))
}

/// Checks the state in which the script has left the database.
fn finish(
    connection: &Connection,
    database: &Path,
    mut position: ScriptPosition,
) -> Result<(), ScriptError> {
    if position.is_rolled_back {
        return Err(ScriptError::RolledBack);
    }
    if !connection.is_autocommit() {
        return Err(ScriptError::Unfinished);
    }
    // SQLite writes the header of a new file only with the first change, which the dump of an empty database lacks.
    if database.metadata().is_ok_and(|file| file.len() == 0) {
        let written = connection.pragma_update(None, "user_version", 0);
        written.map_err(|error| {
            SqliteError::from(error).into_open_error(database, "writing the header")
        })?;
    }
    if let Some(keys) = position.tool_keys {
        keys.finish(connection)?;
    }
    check_foreign_keys(connection, &mut position.keys)
}

fn check_foreign_keys(
    connection: &Connection,
    keys: &mut PostponedKeys,
) -> Result<(), ScriptError> {
    match keys.find_violation(connection) {
        Some((table, message)) => {
            Err(ScriptError::in_statement(table.line, &table.definition, message))
        }
        None => Ok(()),
    }
}

/// How far the script has run.
struct ScriptPosition {
    lines: usize,
    /// Whether the last statement was a ROLLBACK.
    is_rolled_back: bool,
    keys: PostponedKeys,
    tool_keys: Option<ToolKeys>,
    kind: ScriptKind,
}

/// What the first statements of a script have shown.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ScriptKind {
    /// No statement has run yet.
    Unknown,
    /// The first statement has turned foreign keys off, as in a dump.
    MaybeDump,
    /// The script is a dump, or does not come from a client. A dump must restore any schema.
    Trusted,
    /// The script is refused for the same functions and PRAGMAs as any other write.
    Checked,
}

impl ScriptKind {
    /// Takes note of the next statement. Returns why the statement is refused, if it is.
    fn check(&mut self, sql: &str) -> Option<String> {
        let disables_foreign_keys = || {
            pragma_assignment(sql).is_some_and(|(name, value)| {
                name.eq_ignore_ascii_case("foreign_keys") && !is_true(&value)
            })
        };
        *self = match *self {
            Self::Unknown if disables_foreign_keys() => Self::MaybeDump,
            Self::MaybeDump if kind(sql) == Kind::Begin => Self::Trusted,
            Self::Trusted => Self::Trusted,
            Self::Unknown | Self::MaybeDump | Self::Checked => Self::Checked,
        };
        if *self != Self::Checked {
            return None;
        }
        if refusal(sql) == Some(Refusal::Pragma(NO_SECURE_DELETE)) {
            return Some(NO_SECURE_DELETE.to_owned());
        }
        ExtensionFunctions::get().refusal(sql)
    }
}

fn run(
    connection: &Connection,
    statement: &Segment<'_>,
    position: &mut ScriptPosition,
) -> Result<(), ScriptError> {
    let text = statement.text.strip_prefix(RECOVER_PREAMBLE).unwrap_or(statement.text);
    let line = position.lines + 1;
    // SQLite would ignore the rest of the statement.
    if text.contains('\0') {
        return Err(ScriptError::in_statement(
            line,
            text,
            "the statement has a NUL character".to_owned(),
        ));
    }
    if !statement.is_empty
        && let Some(reason) = position.kind.check(text)
    {
        return Err(ScriptError::in_statement(line, text, reason));
    }
    if let Some(keys) = position.tool_keys.take_if(|_| sets_enforcement(connection, text)) {
        keys.finish(connection)?;
    }
    if position.keys.are_due_before(connection, text) {
        check_foreign_keys(connection, &mut position.keys)?;
    }
    if !statement.is_empty
        && storage_setting(text) != Some(StorageSetting::Tuning)
        && let Err(error) = execute(connection, text, line, position)
        // The name of an internal table is reserved, SQLite has already created the table, or it has none.
        && !(error.local_kind().is_none()
            && (creates_internal_table(text) || inserts_unused_statistics(text)))
    {
        return Err(match error.local_kind() {
            Some(LocalKind::DiskFull) => ScriptError::DiskFull(line),
            // A failing disk is not the fault of the script.
            Some(LocalKind::Io | LocalKind::Sync) => {
                let path = Path::new(connection.path().unwrap_or_default());
                error.into_open_error(path, &format!("running line {line}")).into()
            }
            _ if error.primary() == rusqlite::ffi::SQLITE_NOMEM && memory::has_refused() => {
                ScriptError::in_statement(line, statement.text, error.message + MEMORY_ADVICE)
            }
            _ => ScriptError::in_statement(line, statement.text, error.message),
        });
    }
    if !statement.is_empty {
        position.is_rolled_back =
            connection.is_autocommit() && kind(statement.text) == Kind::Rollback;
    }
    position.lines += statement.text.bytes().filter(|byte| *byte == b'\n').count();
    Ok(())
}

fn execute(
    connection: &Connection,
    sql: &str,
    line: usize,
    position: &mut ScriptPosition,
) -> Result<(), SqliteError> {
    // SQLite creates sqlite_sequence with the first counter, and never drops it.
    if deletes_counters(sql) && !connection.table_exists(None, "sqlite_sequence")? {
        connection.execute_batch(
            "CREATE TABLE rq_counter (id INTEGER PRIMARY KEY AUTOINCREMENT); DROP TABLE rq_counter",
        )?;
    }

    if let Some(statement) = AlterColumn::parse(sql) {
        return alter_column::run(connection, &statement);
    }
    if ToolKeys::is_pragma(sql) {
        position.tool_keys = ToolKeys::begin(connection, sql)?.or(position.tool_keys.take());
        return Ok(());
    }
    match &mut position.tool_keys {
        Some(keys) => keys.execute(connection, sql, line),
        None => position.keys.execute(connection, sql, line),
    }
}

fn open(path: &Path, foreign_keys: bool) -> Result<VfsConnection, OpenError> {
    prepare_library()?;
    let open = || {
        let mut connection = open_copy(path, Access::Write)?;
        connection.pragma_update(None, "synchronous", "OFF")?;
        connection.pragma_update(None, "journal_mode", "TRUNCATE")?;
        connection.pragma_update(None, "foreign_keys", foreign_keys)?;
        // A longer value could not be read afterwards.
        connection.set_limit(Limit::SQLITE_LIMIT_LENGTH, LONGEST_VALUE)?;
        // A dump writes directly to the shadow tables of full-text indexes.
        connection.set_db_config(DbConfig::SQLITE_DBCONFIG_DEFENSIVE, false)?;
        let file = path.to_owned();
        connection.progress_handler(STEPS_BETWEEN_CHECKS, Some(move || !file.exists()))?;
        // Allow nothing but this file. VACUUM attaches a database without a name.
        hooks::set_authorizer(&mut connection, |context: AuthContext<'_>| match context.action {
            AuthAction::Attach { filename } if !filename.is_empty() => Authorization::Deny,
            // The file name is computed.
            AuthAction::Unknown { code: rusqlite::ffi::SQLITE_ATTACH, .. } => Authorization::Deny,
            _ => Authorization::Allow,
        })?;
        Ok(connection)
    };
    open().map_err(|error: SqliteError| error.into_open_error(path, "opening the database"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn run(text: &[u8]) -> (tempfile::TempDir, Result<(), ScriptError>) {
        prepare_library().unwrap();
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("a");
        std::fs::write(&path, "").unwrap();
        // Deliver one byte at a time, like a slow network.
        let mut slow =
            text.chunks(1).flatten().copied().collect::<std::collections::VecDeque<u8>>();
        let result = run_script(&path, true, &mut slow);
        (directory, result)
    }

    #[test]
    fn a_script_with_transactions_triggers_and_vacuum_runs() {
        let text = "\u{feff}BEGIN;\r\nCREATE TABLE t(a);\nINSERT INTO t VALUES('ü;\n'), (2);\nCOMMIT;\n\
                    CREATE TRIGGER r AFTER INSERT ON t BEGIN DELETE FROM t WHERE a = 2; END;\nVACUUM; INSERT INTO t VALUES(3)";
        let (directory, result) = run(text.as_bytes());
        result.unwrap();
        let connection = Connection::open(directory.path().join("a")).unwrap();
        let found: String = connection
            .query_row("SELECT group_concat(a, '|') FROM t", [], |row| row.get(0))
            .unwrap();
        assert_eq!(found, "ü;\n|3");
    }

    #[test]
    fn tier2_a_hex_literal_may_exceed_the_value_size_limit() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let digits = std::io::repeat(b'7').take(130 << 20);
        let mut text =
            b"CREATE TABLE t(a); INSERT INTO t VALUES(length(X'".chain(digits).chain(&b"'));"[..]);
        run_script(file.path(), false, &mut text).unwrap();
        let length =
            Connection::open(file.path())
                .unwrap()
                .query_row("SELECT a FROM t", [], |row| row.get(0));
        assert_eq!(length, Ok(65 << 20));
    }

    #[test]
    fn removing_the_file_stops_a_script_and_leaves_no_journal() {
        struct Removing<'a>(&'a Path);
        impl Read for Removing<'_> {
            fn read(&mut self, into: &mut [u8]) -> std::io::Result<usize> {
                std::fs::remove_file(self.0).expect("nothing is read once the file is gone");
                b"SELECT 1;".as_slice().read(into)
            }
        }
        let (directory, _) = run(b"CREATE TABLE t(a);");
        let path = directory.path().join("a");
        run_script(&path, false, &mut Removing(&path)).unwrap_err();
        assert_eq!(std::fs::read_dir(&directory).unwrap().count(), 0);
    }

    #[test]
    fn removing_the_file_interrupts_a_long_statement() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let connection = open(file.path(), false).unwrap();
        drop(file);
        let long = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT 1 FROM n LIMIT 5e6) SELECT count(*) FROM n";
        assert_eq!(connection.execute_batch(long).unwrap_err().to_string(), "interrupted");
    }

    #[test]
    fn an_error_names_line_and_statement() {
        for (text, expected) in [
            (
                &b"CREATE TABLE t(a);\n\n\n  INSERT INTO u\nVALUES(1);"[..],
                "line 4: no such table: u, in: INSERT INTO u VALUES(1);",
            ),
            (b"BEGIN; CREATE TABLE t(a);", "its COMMIT is missing"),
            (b"SELECT 1;\nSELECT 'M\xfcller';", "not UTF-8 near line 2"),
            (b"CREATE TABLE t AS SELECT zeroblob(129 << 20)", "too big"),
            (b"BEGIN; CREATE TABLE t(a); ROLLBACK; -- due to errors\n", "ends with ROLLBACK"),
            (b"ATTACH '/tmp/x' AS x", "not authorized"),
            (b"VACUUM INTO '/tmp/x'", "authorization denied"),
            (
                b"CREATE TABLE p(a PRIMARY KEY); CREATE TABLE c(a REFERENCES p); INSERT INTO c VALUES(1)",
                "FOREIGN KEY constraint failed",
            ),
            (b"\xff\xfea\0;\0", "UTF-16"),
        ] {
            let error = run(text).1.unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn the_failure_of_a_statement_is_recognized_by_its_text() {
        let message = "line items need an order";
        let error = ScriptError::Statement {
            line: 3,
            message: message.to_owned(),
            excerpt: "INSERT".to_owned(),
        };
        assert!(rq_sql::messages::is_script_rolled_back(&error.to_string()));
        assert!(!rq_sql::messages::is_script_rolled_back(message));
    }
}
