//! Converts any SQLite file to the format that rq uses, so that it can replace the database.
//!
//! A file that already has this format is used unchanged. Any other is rebuilt, and one in UTF-16 is dumped and
//! reloaded. SQLite checks the whole file, either before it is rebuilt or while it is being sent to the other nodes.

use std::{
    fs::{self, File},
    io::{self, Read as _},
    os::unix::fs::{FileExt as _, PermissionsExt as _},
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread,
};

use rq_sql::sqlite_messages::needs_extension;
use rusqlite::{Connection, ffi};
use thiserror::Error;

use crate::{
    apply::writer::Writer,
    connection::{
        Access, PAGE_SIZE, VfsConnection, hooks, name_at, open_copy, open_copy_through, uri,
    },
    copy::{
        dump::{self, DumpError},
        indexes::{Sums, ordinary_tables, sums_of_indexes, sums_of_rows},
        integrity::{CheckReport, with_remedy},
        read_ahead::ReadAhead,
        script::{ScriptError, run_script},
    },
    entry::EntryId,
    error::{LocalKind, OpenError, SqliteError, corruption},
    file::{
        header::{Mark, RESERVED, file_id_from},
        raw::SCHEMA_COOKIE,
        state::table,
    },
    library::prepare_library,
    memory,
    schema::schema_memory,
    vfs::{remote::PageSource, write_back},
};

/// The offset of the header bytes that name the journal: 1 is a rollback journal, 2 a WAL.
const FORMAT_VERSIONS: u64 = 18;

/// Why a file cannot replace the database.
#[derive(Debug, Error)]
pub enum AdoptError {
    /// The file is not a database, or cannot be opened.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The file is corrupt.
    #[error("the database is damaged: {0}")]
    Damaged(String),
    /// SQLite cannot read or rebuild the file.
    #[error("the database cannot be read: {0}")]
    Sqlite(String),
    /// Dumping the file for conversion failed.
    #[error(transparent)]
    Dump(#[from] DumpError),
    /// Reloading the dump failed.
    #[error("converting the database: {0}")]
    Script(#[from] ScriptError),
    /// A file cannot be written.
    #[error("{0}")]
    Io(#[from] io::Error),
}

/// The storage settings in a file's header.
struct FileFormat {
    page_size: u32,
    /// Unused bytes at the end of each page, as some builds of SQLite leave them.
    reserved_bytes: u8,
    auto_vacuum: bool,
    is_utf_8: bool,
}

impl FileFormat {
    fn read(path: &Path) -> io::Result<Self> {
        let mut header = [0; 100];
        File::open(path)?.read_exact(&mut header)?;
        let word = |at: usize| {
            u32::from_be_bytes([header[at], header[at + 1], header[at + 2], header[at + 3]])
        };
        let page_size = match u16::from_be_bytes([header[16], header[17]]) {
            1 => 65_536,
            size => size.into(),
        };
        // A database without any text has no encoding yet.
        let is_utf_8 = word(56) <= 1;
        Ok(Self { page_size, reserved_bytes: header[20], auto_vacuum: word(52) != 0, is_utf_8 })
    }
}

/// Converts the database in `from` into the new file `to`. Afterwards `from` is gone or no longer needed. Returns the
/// report if the whole file was checked; if not, the caller must call [`check_file`](crate::check_file) before the file is used,
/// and only the first 100 bytes differ from those of `from`. The file is not durable before [`sync_adopted`].
///
/// # Errors
/// See [`AdoptError`]; discard `to` then.
pub fn adopt(from: &Path, to: &Path) -> Result<Option<CheckReport>, AdoptError> {
    prepare_library()?;
    // Fail early if the file is not a database.
    let begins = open(from)?.query_row("PRAGMA schema_version", [], |_| Ok(()));
    begins.map_err(|error| AdoptError::Damaged(SqliteError::from(error).message))?;
    let format = FileFormat::read(from)?;
    let had_state = drop_state(from)?;
    let has_our_pages = i64::from(format.page_size) == PAGE_SIZE && format.reserved_bytes == 0;
    let is_ours = format.is_utf_8 && has_our_pages && !format.auto_vacuum;
    let report = if is_ours {
        let report = if had_state { Some(check(from)?) } else { None };
        fs::rename(from, to)?;
        report
    } else {
        let report = check(from)?;
        convert(from, to, &format)?;
        Some(report)
    };
    let file = File::options().write(true).open(to)?;
    file.write_all_at(&[2, 2], FORMAT_VERSIONS)?;
    file.write_all_at(&[0; 20], RESERVED.start as u64)?;
    // The file may become the database, so restrict it to its owner.
    file.set_permissions(fs::Permissions::from_mode(0o600))?;
    Ok(report)
}

/// Checks that a node with this memory limit for writes can parse the schema of a file.
///
/// # Errors
/// The schema is too large. Other faults of the file are left to [`adopt`].
pub fn check_schema_memory(path: &Path, write_memory: u64) -> Result<(), AdoptError> {
    let Some(limit) = schema_memory::limit(write_memory) else { return Ok(()) };
    prepare_library()?;
    let Ok(connection) = open_copy(path, Access::Immutable) else { return Ok(()) };
    let account = schema_memory::parsing_account(limit);
    drop(connection.prepare("SELECT 1 FROM sqlite_schema"));
    let is_too_large = memory::has_refused();
    drop((account, connection));
    memory::trim_heap();
    if is_too_large { Err(AdoptError::Sqlite(schema_memory::too_large().message)) } else { Ok(()) }
}

/// Makes an adopted file durable. This is a step of its own, so that the file can be checked meanwhile.
///
/// # Errors
/// The disk fails.
pub fn sync_adopted(path: &Path) -> io::Result<()> {
    write_back::write_back_in_chunks(path);
    File::options().write(true).open(path)?.sync_all()
}

/// Drops the table in which a database of the first release records its applied state, which is valid only in its own
/// cluster. Returns whether there was such a table.
fn drop_state(path: &Path) -> Result<bool, AdoptError> {
    if table::read(&*open(path)?, path)?.is_none() {
        return Ok(false);
    }
    // Switch the file out of WAL mode, so that no WAL is created.
    File::options().write(true).open(path)?.write_all_at(&[1, 1], FORMAT_VERSIONS)?;
    let dropped = open_copy(path, Access::Write)
        .and_then(|connection| table::drop(&connection, Mark::default()));
    dropped.map_err(|error| AdoptError::Sqlite(error.message))?;
    Ok(true)
}

/// Converts a database that does not have rq's format yet.
fn convert(from: &Path, to: &Path, format: &FileFormat) -> Result<(), AdoptError> {
    if !format.is_utf_8 {
        let text = to.with_extension("sql");
        let written = File::create(&text).map_err(AdoptError::from).and_then(|mut out| {
            dump::dump_with_rowids(from, &mut out)?;
            File::create(to)?;
            Ok(run_script(to, false, &mut File::open(&text)?)?)
        });
        drop(fs::remove_file(&text));
        return written.map_err(|error| match error {
            AdoptError::Script(ScriptError::Statement { message, .. }) if needs_extension(&message) => AdoptError::Sqlite(format!(
                "{message}, which is needed to convert the file from UTF-16. Copy the data into a UTF-8 database in the \
                 application, or run sqlite3 FILE .dump, replace that name in the script, and load the script"
            )),
            other => other,
        });
    }
    File::options().write(true).open(from)?.write_all_at(&[1, 1], FORMAT_VERSIONS)?;
    let rebuilt = write_back::with_paced_writes(|| rebuild(from, to)).and_then(|rebuilt| rebuilt);
    rebuilt.map_err(|error| match error.local_kind() {
        Some(LocalKind::DiskFull) => io::Error::from(io::ErrorKind::StorageFull).into(),
        _ if needs_extension(&error.message) => AdoptError::Sqlite(format!(
            "{}, which is needed to convert the file. Run this in the application first: PRAGMA journal_mode = DELETE; \
             PRAGMA page_size = {PAGE_SIZE}; PRAGMA auto_vacuum = NONE; VACUUM",
            error.message
        )),
        _ => AdoptError::Sqlite(error.message),
    })
}

/// `PRAGMA integrity_check` of one table stops after this many problems.
const PROBLEMS_MAX: usize = 100;

/// Opens another connection to the database that is being checked.
type Opener<'a> = &'a (dyn Fn() -> Result<VfsConnection, OpenError> + Sync);

/// Checks the whole file.
pub(crate) fn check(path: &Path) -> Result<CheckReport, AdoptError> {
    check_with(&|| open_to_scan(path))
}

/// Like [`check`], for the database in `pages`. Temporary files are created next to `name`.
pub(super) fn check_pages(
    name: &Path,
    pages: Arc<dyn PageSource>,
) -> Result<CheckReport, AdoptError> {
    check_with(&move || {
        open_copy_through(name, Access::Immutable, Some(Arc::clone(&pages)))
            .map_err(|error| error.into_open_error(name, "opening the database"))
    })
}

/// Checks a database: its pages on this thread, and its rows and its indexes on one more thread each.
fn check_with(open: Opener<'_>) -> Result<CheckReport, AdoptError> {
    const ALL: &str = "PRAGMA integrity_check(2147483647)";
    const QUICK: &str = "PRAGMA quick_check(2147483647)";
    let connection = open()?;
    // The rows of each table are parsed for its sums, or else by its own integrity check.
    hooks::skip_row_checks(&connection).map_err(check_failure)?;
    let tables = tables(&connection).map_err(check_failure)?;
    let mut report = CheckReport::default();
    let is_damaged = Arc::new(AtomicBool::new(false));
    let (checked, [rows, indexes]) = thread::scope(|scope| {
        let summing = [sums_of_rows, sums_of_indexes].map(|sums| {
            let (tables, is_damaged) = (&tables, Arc::clone(&is_damaged));
            scope.spawn(move || checksum_tables(open, tables, sums, is_damaged))
        });
        let checked = run_integrity_check(&connection, QUICK, &mut report);
        is_damaged.store(checked.is_err(), Ordering::Relaxed);
        (checked, summing.map(|thread| thread.join().expect("a check does not panic")))
    });
    let is_checked = checked?.is_some();
    for ((table, rows), indexes) in tables.iter().zip(rows?).zip(indexes?) {
        if rows.is_some() && rows == indexes {
            continue;
        }
        let check = format!("PRAGMA integrity_check({})", rq_sql::quote_identifier(table));
        match run_integrity_check(&connection, &check, &mut report)? {
            Some(..PROBLEMS_MAX) => {}
            Some(_) if run_integrity_check(&connection, ALL, &mut report)?.is_some() => break,
            _ => report.unchecked_tables.extend([table.clone()]),
        }
    }
    if is_checked && report.unchecked_tables.is_empty() {
        return Ok(report);
    }
    // The schema needs something that is missing here, so some rows have not been read yet.
    let connection = open()?;
    if run_integrity_check(&connection, QUICK, &mut report)?.is_none() {
        for table in &tables {
            check_table(&connection, table, &mut report)?;
        }
    }
    Ok(report)
}

/// Opens a file for a full scan.
fn open_to_scan(path: &Path) -> Result<VfsConnection, OpenError> {
    let source =
        FileFormat::read(path).ok().and_then(|format| ReadAhead::open(path, format.page_size));
    open_copy_through(path, Access::Immutable, source.map(|source| Arc::new(source) as _))
        .map_err(|error| error.into_open_error(path, "opening the database"))
}

/// Computes the checksums of each table. Stops once corruption is found, because a corrupt B-tree may contain a cycle.
fn checksum_tables(
    open: Opener<'_>,
    tables: &[String],
    sums: fn(&Connection, &str) -> Result<Sums, SqliteError>,
    is_damaged: Arc<AtomicBool>,
) -> Result<Vec<Sums>, AdoptError> {
    let mut connection = open()?;
    let watched =
        connection.progress_handler(100_000, Some(move || is_damaged.load(Ordering::Relaxed)));
    watched.map_err(|error| AdoptError::Sqlite(error.to_string()))?;

    // After any error, SQLite's own check examines the table.
    let ordinary = ordinary_tables(&connection).unwrap_or_default();
    let sum = |table| sums(&connection, ordinary.get::<String>(table)?).ok()?;
    Ok(tables.iter().map(sum).collect())
}

/// Checks one table. If its schema names something that is missing here, its rows are at least read.
fn check_table(
    connection: &Connection,
    table: &str,
    report: &mut CheckReport,
) -> Result<(), AdoptError> {
    let table = rq_sql::quote_identifier(table);
    if run_integrity_check(connection, &format!("PRAGMA quick_check({table})"), report)?.is_some() {
        return Ok(());
    }
    let read = || -> rusqlite::Result<()> {
        let mut rows = connection.prepare(&format!("SELECT * FROM {table} NOT INDEXED"))?;
        let columns = rows.column_count();
        let mut rows = rows.query([])?;
        while let Some(row) = rows.next()? {
            (0..columns).try_for_each(|column| row.get_ref(column).map(drop))?;
        }
        Ok(())
    };
    match read().map_err(SqliteError::from) {
        Err(error) if error.code & 0xff != ffi::SQLITE_ERROR => Err(check_failure(error)),
        _ => Ok(()),
    }
}

/// Converts an error during a check. A lack of memory or space says nothing about the database.
fn check_failure(error: SqliteError) -> AdoptError {
    match error.local_kind() {
        Some(LocalKind::Memory | LocalKind::DiskFull) => AdoptError::Sqlite(error.message),
        _ => AdoptError::Damaged(error.message),
    }
}

fn tables(connection: &Connection) -> Result<Vec<String>, SqliteError> {
    let mut names = connection.prepare("SELECT name FROM sqlite_schema WHERE type = 'table'")?;
    let mut rows = names.query([])?;
    let mut tables = Vec::new();
    while let Some(row) = rows.next()? {
        let name = name_at(row, 0)?;
        if row.get_ref(0)?.as_str().is_err() {
            let message =
                format!("the name of table {name} is not UTF-8; rename the table with sqlite3");
            return Err(SqliteError { code: ffi::SQLITE_ERROR, message });
        }
        tables.push(name);
    }
    Ok(tables)
}

/// Runs a check and returns the number of its rows, none of which reports damage; `None` if it cannot run.
fn run_integrity_check(
    connection: &Connection,
    check: &str,
    report: &mut CheckReport,
) -> Result<Option<usize>, AdoptError> {
    let mut run = || -> Result<usize, SqliteError> {
        let mut statement = connection.prepare(check)?;
        let mut problems = statement.query([])?;
        let mut count = 0;
        while let Some(row) = problems.next()? {
            let message = name_at(row, 0)?;
            if !report.accept(connection, &message) {
                corruption::count_error();
                return Err(SqliteError {
                    code: ffi::SQLITE_CORRUPT,
                    message: with_remedy(message),
                });
            }
            count += 1;
        }
        Ok(count)
    };
    match run() {
        Ok(count) => Ok(Some(count)),
        // The schema names a function, a collation or a module that is missing here: only statements that need it fail.
        Err(error) if error.code & 0xff == ffi::SQLITE_ERROR => Ok(None),
        Err(error) => Err(check_failure(error)),
    }
}

/// Opens a file as immutable.
pub(crate) fn open(path: &Path) -> Result<VfsConnection, OpenError> {
    open_copy(path, Access::Immutable)
        .map_err(|error| error.into_open_error(path, "opening the database"))
}

/// Rewrites the file with rq's page size and without reserved bytes. Rowids are preserved.
fn rebuild(from: &Path, to: &Path) -> Result<(), SqliteError> {
    // Not opened as immutable: SQLite would then keep the page size. The caller has switched the file out of WAL mode,
    // otherwise this would create a WAL.
    let connection = open_copy(from, Access::Read)?;
    connection.pragma_update(None, "page_size", PAGE_SIZE)?;
    connection.pragma_update(None, "auto_vacuum", "NONE")?;
    connection.execute("VACUUM INTO ?1", [uri(to, "reserve=0").to_string_lossy()])?;
    Ok(())
}

/// Raises the schema cookie of an adopted file above that of the database that it replaces. With an equal cookie, open
/// connections on a mount would keep their old root pages, and commit damage.
///
/// # Errors
/// One of the files cannot be read or written.
pub fn raise_schema_cookie(path: &Path, replaced: &Writer) -> io::Result<()> {
    let old = replaced.schema_cookie().map_err(|error| io::Error::other(error.message))?;
    let [.., a, b, c, d] = (old + 1).to_be_bytes();
    let file = File::options().read(true).write(true).open(path)?;
    let mut cookie = [0; 4];
    file.read_exact_at(&mut cookie, SCHEMA_COOKIE as u64)?;
    file.write_all_at(&cookie.max([a, b, c, d]), SCHEMA_COOKIE as u64)
}

/// Records in an adopted file that the entry has been applied. `seed` is the same on all nodes.
///
/// # Errors
/// The file cannot be written.
pub fn mark_adopted(path: &Path, id: EntryId, seed: &[u8]) -> io::Result<()> {
    let mark = Mark { index: id.index, file: file_id_from(seed) };
    let file = File::options().write(true).open(path)?;
    file.write_all_at(&mark.to_bytes(), Mark::OFFSET)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Creates a database with the given settings, and adopts it.
    fn adopted(format: &str) -> Result<Connection, AdoptError> {
        prepare_library().unwrap();
        let directory = tempfile::tempdir().unwrap();
        let [from, to] = ["from", "to"].map(|name| directory.path().join(name));
        let connection = Connection::open(&from).unwrap();
        crate::functions::install_maths(&connection).unwrap();
        connection.execute_batch(format).unwrap();
        connection
            .execute_batch(
                "CREATE TABLE t(a); INSERT INTO t(rowid, a) VALUES(7, 'ü'), (9, 2);
                 CREATE VIRTUAL TABLE f USING fts5(x); INSERT INTO f VALUES('hello world');
                 CREATE TABLE m(a CHECK (sqrt(a) < 9)); INSERT INTO m VALUES(4); CREATE INDEX i ON m(sqrt(a));",
            )
            .unwrap();
        drop(connection);
        adopt(&from, &to)?;
        let connection = Connection::open(&to).unwrap();
        crate::functions::install_maths(&connection).unwrap();
        // The open connection keeps working after the directory is removed.
        connection.query_row("SELECT count(*) FROM t", [], |_| Ok(())).unwrap();
        Ok(connection)
    }

    #[test]
    fn any_page_size_and_encoding_is_converted() {
        for format in [
            "PRAGMA journal_mode = DELETE",
            "PRAGMA journal_mode = WAL",
            "PRAGMA page_size = 1024",
            "PRAGMA page_size = 65536",
            "PRAGMA auto_vacuum = FULL",
            "PRAGMA encoding = 'UTF-16'",
            "PRAGMA encoding = 'UTF-16be'; PRAGMA page_size = 512",
        ] {
            let connection = adopted(format).unwrap();
            let text = |sql: &str| -> String {
                connection
                    .query_row(sql, [], |row| row.get::<_, rusqlite::types::Value>(0))
                    .map(|value| format!("{value:?}"))
                    .unwrap()
            };
            assert_eq!(text("PRAGMA page_size"), format!("Integer({PAGE_SIZE})"), "{format}");
            assert_eq!(text("PRAGMA encoding"), "Text(\"UTF-8\")", "{format}");
            assert_eq!(text("PRAGMA auto_vacuum"), "Integer(0)", "{format}");
            assert_eq!(text("PRAGMA journal_mode"), "Text(\"wal\")", "{format}");
            assert_eq!(text("SELECT a FROM t WHERE rowid = 7"), "Text(\"ü\")", "{format}");
            assert_eq!(
                text("SELECT x FROM f WHERE f MATCH 'world'"),
                "Text(\"hello world\")",
                "{format}"
            );
        }
    }

    #[test]
    fn reserved_bytes_are_removed() {
        prepare_library().unwrap();
        let directory = tempfile::tempdir().unwrap();
        let [from, to] = ["from", "to ?%"].map(|name| directory.path().join(name));
        let source = Connection::open_in_memory().unwrap();
        source.execute_batch("CREATE TABLE t(a); INSERT INTO t VALUES(zeroblob(9000))").unwrap();
        source.execute("VACUUM INTO ?1", [uri(&from, "reserve=12").to_str()]).unwrap();
        assert_eq!(FileFormat::read(&from).unwrap().reserved_bytes, 12);
        adopt(&from, &to).unwrap();
        assert_eq!(FileFormat::read(&to).unwrap().reserved_bytes, 0);
        assert_eq!(
            open(&to).unwrap().query_row("SELECT length(a) FROM t", [], |row| row.get(0)),
            Ok(9000)
        );
    }

    #[test]
    fn the_state_table_of_the_first_release_is_dropped() {
        let state = "CREATE TABLE s(name TEXT PRIMARY KEY NOT NULL, value) WITHOUT ROWID;
             INSERT INTO s VALUES('applied_index', 7), ('applied_term', 1);
             PRAGMA writable_schema = ON;
             UPDATE sqlite_schema SET name = 'sqlite_rq_state', tbl_name = 'sqlite_rq_state',
                 sql = replace(sql, 'TABLE s', 'TABLE sqlite_rq_state') WHERE name = 's';
             PRAGMA writable_schema = RESET;";
        for format in ["PRAGMA journal_mode = WAL;", "PRAGMA page_size = 1024;"] {
            let connection = adopted(&format!("{format}{state}")).unwrap();
            assert!(table::read(&connection, Path::new("")).unwrap().is_none(), "{format}");
            let rows = connection.query_row("SELECT count(*) FROM t", [], |row| row.get(0));
            assert_eq!(rows, Ok(2), "{format}");
        }
    }

    /// Existing rows may predate a constraint, or the schema may need a missing function. That is not corruption.
    #[test]
    fn constraint_violations_and_maths_functions_are_accepted() {
        let rules = "CREATE TABLE s(a CHECK(a > 0), b NOT NULL, c AS (sqrt(a)) STORED);
             CREATE INDEX of_floor ON s(floor(a));
             INSERT INTO s(a, b) VALUES(2.5, 1);
             PRAGMA ignore_check_constraints = ON;
             INSERT INTO s(a, b) VALUES(-1, 1);
             PRAGMA writable_schema = ON;
             UPDATE sqlite_schema SET sql = replace(sql, 'b NOT NULL', 'b') WHERE name = 's';
             PRAGMA writable_schema = RESET;
             INSERT INTO s(a) VALUES(3);
             PRAGMA writable_schema = ON;
             UPDATE sqlite_schema SET sql = replace(sql, ' b,', ' b NOT NULL,') WHERE name = 's';
             PRAGMA writable_schema = RESET;";
        for size in ["", "PRAGMA page_size = 1024;"] {
            let connection = adopted(&format!("{size}{rules}")).unwrap();
            let rows = connection.query_row("SELECT count(*), sum(b IS NULL) FROM s", [], |row| {
                Ok((row.get::<_, i64>(0)?, row.get::<_, i64>(1)?))
            });
            assert_eq!(rows.unwrap(), (3, 1));
        }
    }

    #[test]
    fn a_stale_full_text_index_is_a_warning() {
        prepare_library().unwrap();
        for script in [
            "CREATE VIRTUAL TABLE \"a: b\" USING fts4(body, content=posts)",
            "CREATE VIRTUAL TABLE \"a: b\" USING fts3(body); INSERT INTO \"a: b\" VALUES('x');
             DELETE FROM \"a: b_content\"",
            "CREATE VIRTUAL TABLE \"a: b\" USING fts5(body); INSERT INTO \"a: b\" VALUES('x');
             UPDATE \"a: b_content\" SET c0 = 'y'",
            "CREATE VIRTUAL TABLE \"a: b\" USING fts5(body); INSERT INTO \"a: b\" VALUES('x');
             DELETE FROM \"a: b_data\" WHERE id > 10",
        ] {
            let directory = tempfile::tempdir().unwrap();
            let path = directory.path().join("database");
            let run = |sql: &str| Connection::open(&path).unwrap().execute_batch(sql).unwrap();
            run("CREATE TABLE posts(body); INSERT INTO posts VALUES('an old post')");
            run(script);
            let warnings = check(&path).unwrap().warnings();
            assert!(warnings.concat().ends_with("('rebuild'): a: b"), "{script}: {warnings:?}");

            run("INSERT INTO \"a: b\" (\"a: b\") VALUES ('rebuild')");
            assert_eq!(check(&path).unwrap(), CheckReport::default(), "{script}");
        }
    }

    #[test]
    fn a_full_text_index_whose_rows_cannot_be_read_is_unchecked() {
        prepare_library().unwrap();
        for script in [
            "CREATE VIRTUAL TABLE search USING fts4(body, compress=pack, uncompress=unpack)",
            "CREATE VIRTUAL TABLE search USING fts4(body, content=posts); DROP TABLE posts",
        ] {
            let directory = tempfile::tempdir().unwrap();
            let path = directory.path().join("database");
            let script = format!("CREATE TABLE posts(body); {script}");
            Connection::open(&path).unwrap().execute_batch(&script).unwrap();
            let unchecked_tables = ["search".to_owned()].into();
            let expected = CheckReport { unchecked_tables, ..CheckReport::default() };
            assert_eq!(check(&path).unwrap(), expected, "{script}");
        }
    }

    #[test]
    fn a_broken_index_that_cannot_be_rebuilt_is_damage() {
        prepare_library().unwrap();
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("database");
        let run = |sql: &str| Connection::open(&path).unwrap().execute_batch(sql).unwrap();
        run("CREATE VIRTUAL TABLE f USING fts5(body, content=''); INSERT INTO f VALUES('x')");
        assert_eq!(check(&path).unwrap(), CheckReport::default());

        run("DELETE FROM f_data WHERE id > 10");
        check(&path).unwrap_err();
    }

    #[test]
    fn corrupt_files_are_refused() {
        prepare_library().unwrap();
        let directory = tempfile::tempdir().unwrap();
        let [from, to] = ["from", "to"].map(|name| directory.path().join(name));
        let connection = Connection::open(&from).unwrap();
        connection
            .execute_batch("CREATE TABLE t(a); INSERT INTO t VALUES(zeroblob(20000))")
            .unwrap();
        drop(connection);
        let whole = fs::read(&from).unwrap();
        let cut = whole[..whole.len() - 5000].to_vec();
        let mut extended = whole.clone();
        extended[20] = 12;
        for bytes in [cut, extended, vec![7; 5000], b"SQLite format 3\0".to_vec()] {
            fs::write(&from, bytes).unwrap();
            assert!(adopt(&from, &to).and_then(|_| check(&to)).is_err());
        }
    }

    /// The B-tree of such a table is intact: only the header of a record contradicts its length.
    #[test]
    fn a_malformed_record_is_found_in_every_kind_of_table() {
        prepare_library().unwrap();
        for table in [
            "t(a, b)",
            "t(b, a INTEGER PRIMARY KEY)",
            "t(a UNIQUE, b)",
            "t(a PRIMARY KEY, b) WITHOUT ROWID",
            "t(a, b, c AS (a + 1))",
            "t(a, b); CREATE INDEX i ON t(a) WHERE a > 5",
            // The script renames this collation to one that is missing.
            "t(a, b); CREATE INDEX i ON t(a COLLATE NOCASE)",
        ] {
            let directory = tempfile::tempdir().unwrap();
            let path = directory.path().join("database");
            let script = format!(
                "CREATE TABLE {table}; INSERT INTO t(a, b) VALUES(1, 'marker');
                 PRAGMA writable_schema = ON;
                 UPDATE sqlite_schema SET sql = replace(sql, 'NOCASE', 'LOCALIZED')"
            );
            Connection::open(&path).unwrap().execute_batch(&script).unwrap();
            check(&path).unwrap();
            let mut bytes = fs::read(&path).unwrap();
            let text = bytes.windows(6).position(|word| word == b"marker").unwrap();
            // The last field becomes a text of seven bytes.
            bytes[text - 1] = 27;
            fs::write(&path, bytes).unwrap();
            assert!(matches!(check(&path), Err(AdoptError::Damaged(_))), "{table}");
        }
    }

    #[test]
    fn corruption_is_found_although_one_table_cannot_be_checked() {
        prepare_library().unwrap();
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("odd.sqlite");
        let odd = Connection::open(&path).unwrap();
        odd.execute_batch(
            "CREATE TABLE data(id INTEGER PRIMARY KEY, v TEXT);
             INSERT INTO data WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5000)
                 SELECT i, hex(randomblob(20)) FROM n;
             CREATE TABLE odd(a TEXT); CREATE INDEX by_a ON odd(a); INSERT INTO odd VALUES('x');
             PRAGMA writable_schema = ON;
             UPDATE sqlite_schema SET sql = 'CREATE TABLE odd(a TEXT COLLATE LOCALIZED)' WHERE name = 'odd';",
        )
        .unwrap();
        drop(odd);
        check(&path).unwrap();
        let file = File::options().write(true).open(&path).unwrap();
        file.write_all_at(&[0xff; 4096], 30 * 4096).unwrap();
        let refused = check(&path).unwrap_err();
        assert!(matches!(refused, AdoptError::Damaged(_)), "{refused}");
    }
}
