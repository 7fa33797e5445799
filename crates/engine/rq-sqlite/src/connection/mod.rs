//! Opens and configures each kind of connection: the writer, readers, the checkpointer.
//!
//! Every setting that can change a result or a page is fixed here; changing one requires new rules (`rules`). No
//! setting may depend on this node. No connection checkpoints the WAL when it closes (`NO_CKPT_ON_CLOSE`): only the
//! checkpointer does that.

pub(crate) mod allowed;
pub(crate) mod hooks;
pub(crate) mod placeholders;

use std::{
    ffi::{OsStr, OsString},
    ops::{Deref, DerefMut},
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering},
    },
};

use rq_sync::lock;
use rusqlite::{
    Connection, OpenFlags,
    config::DbConfig,
    hooks::{AuthAction, AuthContext, Authorization},
    limits::Limit,
};

use crate::{
    entry::context::EntryContext,
    error::SqliteError,
    extension, functions,
    limits::{BUSY_TIMEOUT, LONGEST_PATTERN, LONGEST_VALUE},
    rules::{NEWEST_RULES, PLAIN_SQL},
    statement::pragma::{self, DatabaseSettings, Setting, Verdict},
    vfs::{Vfs, remote::PageSource},
};

/// The page size of a new database in bytes.
pub(crate) const PAGE_SIZE: i64 = 4096;

/// The size of the writer's page cache in bytes. It is meant for the interior pages of B-trees, which every change
/// passes through; those of tables of several gigabytes fit. The leaf pages of a large table would not fit anyway, and
/// are in the operating system's cache. When the writer sorts, as for an index, it uses the same amount again before it
/// spills to files.
const WRITER_CACHE_BYTES: i64 = 16 << 20;

/// The largest page cache of the writer in pages, for databases with small pages: SQLite's overhead for each page would
/// otherwise take as much memory as the pages themselves.
const WRITER_CACHE_PAGES_MAX: i64 = 8192;

/// How much a transaction may hold in changed pages before they are written to the WAL, in KiB. Pages beyond the cache
/// stay in memory until the transaction ends. This pays off when a transaction fills an index: it changes the same
/// pages over and over, and each page written early is written again.
const WRITER_SPILL_KIB: i64 = 32 << 10;

/// A threshold below any size of the writer's cache.
const EARLY_SPILL_KIB: i64 = 1024;

/// The page cache of a reader in KiB. What a statement needs beyond it is read again from the operating system's cache.
/// The pool of readers uses this much for each connection.
const READER_CACHE_KIB: i64 = 1024;

/// Why ATTACH is refused, on the writer and on readers.
pub(crate) const ATTACH_REFUSED: &str = "ATTACH: the database is one replicated file";

/// Why DETACH is refused, on the writer and on readers.
pub(crate) const DETACH_REFUSED: &str = "DETACH: the database is one replicated file";

/// A connection together with the file system (VFS) it was opened through.
#[derive(Debug)]
pub(crate) struct VfsConnection {
    // Dropped in this order: the connection must be closed before its VFS is unregistered.
    connection: Connection,
    _vfs: Arc<Vfs>,
}

impl Deref for VfsConnection {
    type Target = Connection;

    fn deref(&self) -> &Connection {
        &self.connection
    }
}

impl DerefMut for VfsConnection {
    fn deref_mut(&mut self) -> &mut Connection {
        &mut self.connection
    }
}

/// Opens the writer of an existing (perhaps empty) file, without changing the file. [`use_wal`] puts the database into
/// WAL mode once it is known to belong to this node.
///
/// # Errors
/// SQLite reports an error.
pub(crate) fn open_writer(
    path: &Path,
    vfs: &Arc<Vfs>,
    entry_context: &Arc<EntryContext>,
) -> Result<VfsConnection, SqliteError> {
    let writer = open(path, OpenFlags::SQLITE_OPEN_READ_WRITE, vfs)?;
    // VACUUM attaches a database of its own; for clients the authorizer refuses ATTACH.
    writer.set_limit(Limit::SQLITE_LIMIT_ATTACHED, 1)?;
    writer.pragma_update(None, "synchronous", "NORMAL")?;
    enable_full_fsync(&writer)?;
    functions::install_on_writer(&writer, entry_context)?;
    Ok(writer)
}

/// Makes fsync reach the disk on macOS, where an ordinary one leaves the data in the drive's cache.
fn enable_full_fsync(connection: &Connection) -> Result<(), SqliteError> {
    if cfg!(target_os = "macos") {
        connection.pragma_update(None, "fullfsync", true)?;
        connection.pragma_update(None, "checkpoint_fullfsync", true)?;
    }
    Ok(())
}

/// Sets page size and encoding of a file that is still empty.
///
/// # Errors
/// SQLite reports an error.
pub(crate) fn configure_new_database(writer: &Connection) -> Result<(), SqliteError> {
    writer.pragma_update(None, "page_size", PAGE_SIZE)?;
    writer.pragma_update(None, "encoding", "UTF-8")?;
    writer.pragma_update(None, "auto_vacuum", "NONE")?;
    Ok(())
}

/// Puts the database into WAL mode and sizes the cache. Afterwards other connections may be opened.
///
/// # Errors
/// SQLite's errors, also if the mode does not change.
pub(crate) fn use_wal(writer: &Connection) -> Result<(), SqliteError> {
    let mode: String = {
        let mut statement = writer.prepare("PRAGMA journal_mode = WAL")?;
        let mut rows = statement.query([])?;
        let mode = rows.next()?.map_or(Ok(String::new()), |row| row.get(0))?;
        // The switch is committed after the row is returned: only the end of the statement tells whether it succeeded.
        if rows.next()?.is_some() {
            return Err(rusqlite::Error::QueryReturnedMoreThanOneRow.into());
        }
        mode
    };
    if !mode.eq_ignore_ascii_case("wal") {
        let message = format!("the database stays in journal mode {mode}");
        return Err(SqliteError { code: rusqlite::ffi::SQLITE_PROTOCOL, message });
    }
    size_writer_cache(writer)
}

/// Sets the writer's page cache size, in pages, according to the page size. It determines which pages are spilled, so
/// it must be the same on all nodes.
///
/// # Errors
/// SQLite reports an error.
fn size_writer_cache(writer: &Connection) -> Result<(), SqliteError> {
    let page_size: i64 = writer.pragma_query_value(None, "page_size", |row| row.get(0))?;
    let pages = (WRITER_CACHE_BYTES / page_size.max(1)).min(WRITER_CACHE_PAGES_MAX);
    writer.pragma_update(None, "cache_size", pages)?;
    set_early_spill(writer, false)
}

/// Chooses whether changed pages go to the WAL as soon as they fill the cache. Otherwise they displace the interior pages,
/// which each further statement reads again. Spills then depend on what was cached before, which affects no result
/// from rules 10 on.
///
/// # Errors
/// SQLite reports an error.
pub(crate) fn set_early_spill(writer: &Connection, is_early: bool) -> Result<(), SqliteError> {
    // Negative means KiB. A positive number of pages would not do: SQLite also reads its lowest byte as on or off.
    set_number(writer, "cache_spill", if is_early { -EARLY_SPILL_KIB } else { -WRITER_SPILL_KIB })
}

/// Opens the connection that checkpoints the WAL and reads pages for images.
///
/// # Errors
/// SQLite reports an error.
pub(crate) fn open_checkpointer(path: &Path, vfs: &Arc<Vfs>) -> Result<VfsConnection, SqliteError> {
    let connection = open(path, OpenFlags::SQLITE_OPEN_READ_WRITE, vfs)?;
    connection.pragma_update(None, "synchronous", "NORMAL")?;
    enable_full_fsync(&connection)?;
    connection.pragma_update(None, "cache_size", -READER_CACHE_KIB)?;
    Ok(connection)
}

/// The state of a reader's authorizer.
#[derive(Debug)]
pub(crate) struct ReaderAuthorizer {
    database_settings: DatabaseSettings,
    altered: AtomicBool,
    refusal: Mutex<Option<String>>,
    /// The value requested by `PRAGMA case_sensitive_like`. It is applied later, because an authorizer must not change
    /// its connection.
    case_sensitive_like: Mutex<Option<bool>>,
}

impl ReaderAuthorizer {
    /// Whether a statement has changed a setting of the connection, which must then not be reused for another request.
    pub(crate) fn is_altered(&self) -> bool {
        self.altered.load(Ordering::Relaxed)
    }

    /// Applies a `PRAGMA case_sensitive_like` that was just compiled; the authorizer has only recorded it.
    ///
    /// # Errors
    /// SQLite is out of memory.
    pub(crate) fn apply_like_pragma(&self, connection: &Connection) -> Result<(), SqliteError> {
        if !self.is_altered() {
            return Ok(());
        }
        let new_setting = lock(&self.case_sensitive_like).take();
        new_setting.map_or(Ok(()), |on| functions::set_case_sensitive_like(connection, on))
    }

    /// Takes the reason for the last refusal, if it adds to SQLite's message.
    pub(crate) fn take_refusal(&self) -> Option<String> {
        self.refusal().take()
    }

    /// Locks the reason for the last refusal.
    fn refusal(&self) -> MutexGuard<'_, Option<String>> {
        lock(&self.refusal)
    }
}

/// Opens a reader, and returns it with what its authorizer records.
///
/// # Errors
/// SQLite reports an error.
pub(crate) fn open_reader(
    path: &Path,
    vfs: &Arc<Vfs>,
    foreign_keys: bool,
) -> Result<(VfsConnection, Arc<ReaderAuthorizer>), SqliteError> {
    let mut reader = open(path, OpenFlags::SQLITE_OPEN_READ_ONLY, vfs)?;
    reader.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY, foreign_keys)?;
    reader.set_limit(Limit::SQLITE_LIMIT_ATTACHED, 0)?;
    reader.pragma_update(None, "query_only", true)?;
    reader.pragma_update(None, "cache_size", -READER_CACHE_KIB)?;
    functions::install_regexp(&reader)?;
    extension::load_all(&reader)?;
    let database_settings = DatabaseSettings { rules: NEWEST_RULES, ..database_settings(&reader)? };
    let altered = AtomicBool::new(false);
    let (refusal, case_sensitive_like) = Default::default();
    let watch =
        Arc::new(ReaderAuthorizer { database_settings, altered, refusal, case_sensitive_like });
    let judge = Arc::clone(&watch);
    hooks::set_authorizer(&mut reader, move |context: AuthContext<'_>| {
        authorize_read(context.action, &judge)
    })?;
    Ok((reader, watch))
}

/// Opens a private copy of a database. Its schema may use the same functions as the database. SQLite puts temporary
/// files for sorting next to it.
///
/// # Errors
/// SQLite reports an error.
pub(crate) fn open_copy(path: &Path, access: Access) -> Result<VfsConnection, SqliteError> {
    open_copy_through(path, access, None)
}

/// Like [`open_copy`], but reads the pages from `source`, if one is given.
///
/// # Errors
/// Like [`open_copy`].
pub(crate) fn open_copy_through(
    path: &Path,
    access: Access,
    source: Option<Arc<dyn PageSource>>,
) -> Result<VfsConnection, SqliteError> {
    let scratch = path.parent().unwrap_or(Path::new("."));
    let vfs = Vfs::register_with(scratch, None, None, source).map_err(|error| SqliteError {
        code: rusqlite::ffi::SQLITE_IOERR,
        message: error.to_string(),
    })?;
    let (name, mode) = match access {
        Access::Immutable => {
            (immutable(path), OpenFlags::SQLITE_OPEN_READ_ONLY | OpenFlags::SQLITE_OPEN_URI)
        }
        Access::Read => (path.to_owned(), OpenFlags::SQLITE_OPEN_READ_ONLY),
        Access::Write => (path.to_owned(), OpenFlags::SQLITE_OPEN_READ_WRITE),
    };
    let flags = mode | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let connection = Connection::open_with_flags_and_vfs(name, flags, vfs.name())?;
    functions::install_maths(&connection)?;
    functions::install_regexp(&connection)?;
    extension::load_all(&connection)?;
    Ok(VfsConnection { connection, _vfs: vfs })
}

/// Opens an empty database in memory, with the same functions as the database.
///
/// # Errors
/// SQLite reports an error.
pub(crate) fn open_in_memory() -> Result<Connection, SqliteError> {
    let connection = Connection::open_in_memory()?;
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY, false)?;
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_TRUSTED_SCHEMA, true)?;
    connection.set_limit(Limit::SQLITE_LIMIT_ATTACHED, 0)?;
    functions::install_maths(&connection)?;
    functions::install_regexp(&connection)?;
    extension::load_all(&connection)?;
    Ok(connection)
}

/// How a copy is opened.
#[derive(Clone, Copy)]
pub(crate) enum Access {
    /// Read-only, for a file that does not change: SQLite takes no locks and needs no WAL.
    Immutable,
    /// Read only, with the WAL if there is one.
    Read,
    /// Read and write.
    Write,
}

/// Opens a connection with the settings that all have in common.
pub(crate) fn open(
    path: &Path,
    mode: OpenFlags,
    vfs: &Arc<Vfs>,
) -> Result<VfsConnection, SqliteError> {
    let flags = mode | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let connection = Connection::open_with_flags_and_vfs(path, flags, vfs.name())?;
    let connection = VfsConnection { connection, _vfs: Arc::clone(vfs) };
    functions::install_maths(&connection)?;
    connection.busy_timeout(BUSY_TIMEOUT)?;
    for (setting, on) in [
        (DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true),
        (DbConfig::SQLITE_DBCONFIG_DEFENSIVE, true),
        (DbConfig::SQLITE_DBCONFIG_TRUSTED_SCHEMA, true),
        (DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY, false),
    ] {
        connection.set_db_config(setting, on)?;
    }
    for (limit, most) in [
        (Limit::SQLITE_LIMIT_LENGTH, LONGEST_VALUE),
        (Limit::SQLITE_LIMIT_SQL_LENGTH, LONGEST_VALUE),
        (Limit::SQLITE_LIMIT_LIKE_PATTERN_LENGTH, LONGEST_PATTERN),
        (Limit::SQLITE_LIMIT_WORKER_THREADS, 0),
    ] {
        connection.set_limit(limit, most)?;
    }
    for (name, value) in [
        ("wal_autocheckpoint", 0),
        ("cell_size_check", 1),
        ("mmap_size", 0),
        ("threads", 0),
        // Use temporary files: building an index or sorting must not need the whole table in memory.
        ("temp_store", 1),
    ] {
        set_number(&connection, name, value)?;
    }
    connection.set_prepared_statement_cache_capacity(0);
    Ok(connection)
}

/// Builds the URI that opens a file as immutable: without locks, WAL or shared memory.
pub(crate) fn immutable(path: &Path) -> PathBuf {
    uri(path, "immutable=1")
}

/// Builds a SQLite URI for a file, with query parameters.
pub(crate) fn uri(path: &Path, query: &str) -> PathBuf {
    let mut name = OsString::from("file:");
    for byte in path.as_os_str().as_bytes() {
        match byte {
            b'/' | b'.' | b'-' | b'_' | b'0'..=b'9' | b'a'..=b'z' | b'A'..=b'Z' => {
                name.push(OsStr::from_bytes(&[*byte]));
            }
            _ => name.push(format!("%{byte:02x}")),
        }
    }
    name.push(format!("?{query}"));
    name.into()
}

/// Sets a PRAGMA to a number. Some PRAGMAs return a row, and some do not.
pub(crate) fn set_number(
    connection: &Connection,
    name: &str,
    value: i64,
) -> Result<(), SqliteError> {
    match connection.pragma_update_and_check(None, name, value, |_| Ok(())) {
        Ok(()) | Err(rusqlite::Error::QueryReturnedNoRows) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// Reads a name from the schema, which may hold any bytes. Those that are not UTF-8 become U+FFFD.
pub(crate) fn name_at(row: &rusqlite::Row<'_>, column: usize) -> rusqlite::Result<String> {
    Ok(String::from_utf8_lossy(row.get_ref(column)?.as_bytes().unwrap_or_default()).into_owned())
}

/// PRAGMAs that have no effect on a reader, so SQLite may execute them.
const IDLE_ON_READERS: &[&str] = &["busy_timeout", "journal_size_limit", "wal_autocheckpoint"];

/// Decides what a reader's statement may do. Writes are not refused here: the connection is read-only, and clients know
/// the error that SQLite gives.
fn authorize_read(action: AuthAction<'_>, watch: &ReaderAuthorizer) -> Authorization {
    match action {
        AuthAction::Attach { .. } => {
            *watch.refusal() = Some(ATTACH_REFUSED.to_owned());
            Authorization::Deny
        }
        AuthAction::Detach { .. } => {
            *watch.refusal() = Some(DETACH_REFUSED.to_owned());
            Authorization::Deny
        }
        AuthAction::Function { function_name }
        | AuthAction::Unknown { code: hooks::CALL, arg1: Some(function_name), .. }
            if ["load_extension", "fts3_tokenizer", "sqlite_log"]
                .iter()
                .any(|name| function_name.eq_ignore_ascii_case(name)) =>
        {
            Authorization::Deny
        }
        AuthAction::Pragma { pragma_name, pragma_value } => {
            authorize_pragma(pragma_name, pragma_value, watch)
        }
        _ => Authorization::Allow,
    }
}

fn authorize_pragma(name: &str, value: Option<&str>, watch: &ReaderAuthorizer) -> Authorization {
    let verdict = pragma::decide(name, value, &watch.database_settings);
    let is_among = |names: &[&str]| names.iter().any(|known| known.eq_ignore_ascii_case(name));
    let alters = match verdict {
        Verdict::Ignored(_) if is_among(IDLE_ON_READERS) => true,
        Verdict::UntilRequestEnds(Setting::CaseSensitiveLike(on)) => {
            *lock(&watch.case_sensitive_like) = Some(on);
            watch.altered.store(true, Ordering::Relaxed);
            return Authorization::Ignore;
        }
        Verdict::Alters | Verdict::UntilRequestEnds(_) => true,
        Verdict::Run | Verdict::Shrinks => false,
        Verdict::Optimizes | Verdict::Ignored(_) => return Authorization::Ignore,
        Verdict::Refused(reason) => {
            *watch.refusal() = Some(format!("PRAGMA {name}: {reason}"));
            return Authorization::Deny;
        }
    };
    if alters {
        watch.altered.store(true, Ordering::Relaxed);
    }
    Authorization::Allow
}

/// The database's current storage settings.
pub(crate) fn database_settings(connection: &Connection) -> Result<DatabaseSettings, SqliteError> {
    let encoding: String = connection.pragma_query_value(None, "encoding", |row| row.get(0))?;
    Ok(DatabaseSettings {
        rules: PLAIN_SQL,
        page_size: connection.pragma_query_value(None, "page_size", |row| row.get(0))?,
        auto_vacuum: connection.pragma_query_value(None, "auto_vacuum", |row| row.get(0))?,
        is_utf8: encoding == "UTF-8",
        writes_schema: false,
    })
}

#[cfg(test)]
mod tests {
    use super::size_writer_cache;
    use crate::testing::plain_connection;

    #[test]
    fn the_writers_cache_takes_no_more_memory_for_larger_pages() {
        for (page_size, pages) in [
            (512_i64, 8192),
            (1024, 8192),
            (2048, 8192),
            (4096, 4096),
            (16_384, 1024),
            (65_536, 256),
        ] {
            let writer = plain_connection();
            writer.pragma_update(None, "page_size", page_size).unwrap();
            size_writer_cache(&writer).unwrap();
            let ask = |name: &str| -> i64 {
                writer.pragma_query_value(None, name, |row| row.get(0)).unwrap()
            };
            assert_eq!(ask("cache_size"), pages, "pages of {page_size} bytes");
            // SQLite's figure includes its per-page overhead.
            let spilled_from = ask("cache_spill");
            let memory = spilled_from * page_size;
            assert!(spilled_from >= pages, "pages of {page_size} bytes");
            assert!(memory > 0 && memory <= 32 << 20, "pages of {page_size} bytes: {memory}");
        }
    }
}
