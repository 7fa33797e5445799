//! Reads raw pages of the database, for a copy on another node.
//!
//! A [`PageReader`] is a connection outside the pool. Between [`begin`](PageReader::begin) and [`end`](PageReader::end)
//! all pages belong to one transaction and cannot change. The WAL cannot restart meanwhile, so end it soon. Pages are
//! returned whole, free ones too: knowing which are free would take memory in proportion to their number.
//!
//! The limit on the WAL never cancels a page reader. A full disk, replacing the file or closing the pool closes its
//! connection: the next read fails with [`PageReadError::Interrupted`].

use std::{
    fmt,
    sync::{
        Arc, Mutex, MutexGuard, Weak,
        atomic::{AtomicBool, Ordering},
    },
};

use rq_sql::ValueRef;
use rq_sync::lock;
use rusqlite::OpenFlags;
use thiserror::Error;

use crate::{
    connection::{self, VfsConnection},
    entry::MountState,
    error::{LocalError, SqliteError},
    file::checksum::checksum_of_page,
    file::history::PageHistory,
    file::metadata::Metadata,
    file::state::{self, StoredState},
    file::written::Listeners,
    grants::{Catalog, CatalogReader, GrantChecker},
    read::readers::Readers,
    statement::prepared::PreparedStatement,
};

/// The page cache size of a page reader in KiB. It is small, because no page is read twice.
const CACHE_KIB: i64 = 64;

/// Reads pages. Its connection is closed when it is dropped.
#[derive(Debug)]
pub struct PageReader {
    slot: Arc<PageReaderSlot>,
}

/// Closes a [`PageReader`] from another thread.
#[derive(Clone, Debug)]
pub struct PageReaderHandle(Weak<PageReaderSlot>);

/// Properties of the database in one transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PageSnapshot {
    /// The applied state.
    pub state: StoredState,
    /// The page size in bytes.
    pub page_size: u32,
    /// The number of pages in the database.
    pub page_count: u32,
}

/// Why pages could not be read.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum PageReadError {
    /// The file is being replaced, or the database closed.
    #[error("the database is being replaced or closed")]
    Interrupted,
    /// A watched database has a rollback journal.
    #[error(transparent)]
    NotInWalMode(LocalError),
    /// A local failure.
    #[error(transparent)]
    Local(#[from] LocalError),
}

/// The size of a database in bytes, including what is still in its WAL.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DatabaseSize {
    /// The size of all pages. The file has this size after a checkpoint.
    pub total: u64,
    /// The size of the pages in use. After VACUUM the database has about this size, or less.
    pub used: u64,
}

/// All page readers of a pool, so that their connections can be closed.
#[derive(Debug, Default)]
pub(crate) struct PageReaderRegistry {
    list: Mutex<RegistryState>,
}

#[derive(Debug, Default)]
struct RegistryState {
    closed: bool,
    page_readers: Vec<Weak<PageReaderSlot>>,
}

#[derive(Debug, Default)]
struct PageReaderSlot {
    connection: Mutex<Option<PageConnection>>,
    /// Whether the connection is being closed. Checked between two pages, so that closing the connection need not wait
    /// for long.
    is_closing: AtomicBool,
    is_in_transaction: AtomicBool,
}

/// The connection with its statements, which are dropped first.
struct PageConnection {
    page: PreparedStatement,
    page_count: PreparedStatement,
    page_size: PreparedStatement,
    begin: PreparedStatement,
    rollback: PreparedStatement,
    catalog: CatalogReader,
    metadata: Metadata,
    connection: VfsConnection,
}

impl PageReaderRegistry {
    fn admit(&self, slot: &Arc<PageReaderSlot>) -> Result<(), PageReadError> {
        let mut list = self.list();
        if list.closed {
            return Err(PageReadError::Interrupted);
        }
        list.page_readers.retain(|slot| slot.strong_count() > 0);
        list.page_readers.push(Arc::downgrade(slot));
        Ok(())
    }

    /// Closes the connections of all page readers and admits no more.
    pub(crate) fn close_all(&self) {
        let mut list = self.list();
        list.closed = true;
        let page_readers = std::mem::take(&mut list.page_readers);
        drop(list);
        for slot in page_readers.into_iter().filter_map(|slot| slot.upgrade()) {
            slot.close();
        }
    }

    /// Interrupts the page readers that are in a transaction, without waiting for a read in progress.
    pub(crate) fn interrupt_transactions(&self) {
        let slots: Vec<_> = self.list().page_readers.iter().filter_map(Weak::upgrade).collect();
        for slot in slots.iter().filter(|slot| slot.is_in_transaction.load(Ordering::Relaxed)) {
            slot.is_closing.store(true, Ordering::Relaxed);
            if let Ok(mut connection) = slot.connection.try_lock() {
                drop(connection.take());
            }
        }
    }

    /// Admits page readers again.
    pub(crate) fn allow_new(&self) {
        self.list().closed = false;
    }

    fn list(&self) -> MutexGuard<'_, RegistryState> {
        lock(&self.list)
    }
}

impl PageReaderSlot {
    fn connection(&self) -> MutexGuard<'_, Option<PageConnection>> {
        lock(&self.connection)
    }

    fn close(&self) {
        self.is_closing.store(true, Ordering::Relaxed);
        drop(self.connection().take());
    }
}

impl PageReaderHandle {
    /// Whether the reader has been neither dropped nor closed.
    pub fn is_open(&self) -> bool {
        self.0.upgrade().is_some_and(|slot| !slot.is_closing.load(Ordering::Relaxed))
    }

    /// Ends the reader's transaction. All further reads fail with [`PageReadError::Interrupted`].
    pub fn close(&self) {
        if let Some(slot) = self.0.upgrade() {
            slot.close();
        }
    }
}

impl Readers {
    /// Runs `query` on the history of the written pages. The writer waits meanwhile.
    pub fn page_history<T>(&self, query: impl FnOnce(&PageHistory) -> T) -> T {
        self.listeners().with_history(|history| query(history))
    }

    /// The state of the mounts as of the last applied entry.
    pub fn mount_state(&self) -> MountState {
        self.metadata().mounts(self.page_history(PageHistory::applied).index)
    }

    /// Makes every [`Tracker`](crate::Tracker) read all pages again, and accept their content.
    pub fn reread_all_pages(&self) {
        self.listeners().report_all();
    }

    /// Counts a date modifier in the schema as a [use](crate::LocalTime::is_used) of the time zone.
    ///
    /// # Errors
    /// See [`PageReadError`].
    pub fn find_local_time_in_schema(&self) -> Result<(), PageReadError> {
        if self.page_reader()?.schema_uses_local_time()? {
            self.local_time().record_use();
        }
        Ok(())
    }

    /// The current size of the database.
    ///
    /// # Errors
    /// See [`PageReadError`].
    pub fn size(&self) -> Result<DatabaseSize, PageReadError> {
        self.page_reader()?.size()
    }

    /// Opens a connection that reads pages.
    ///
    /// # Errors
    /// See [`PageReadError`].
    pub fn page_reader(&self) -> Result<PageReader, PageReadError> {
        let slot = Arc::<PageReaderSlot>::default();
        let mut opened = slot.connection();
        // Once the reader is on the list, `close_all` can close it, and then waits for the lock.
        self.page_readers().admit(&slot)?;
        let connection = PageConnection::open(self);
        let connection = connection.map_err(|error| error.into_local("opening a page reader"))?;
        *opened = Some(connection);
        drop(opened);
        Ok(PageReader { slot })
    }
}

impl PageReader {
    /// A handle that does not keep the reader alive.
    pub fn handle(&self) -> PageReaderHandle {
        PageReaderHandle(Arc::downgrade(&self.slot))
    }

    /// Begins a transaction: all reads until [`end`](Self::end) see the same snapshot. An open transaction is ended
    /// first.
    ///
    /// # Errors
    /// See [`PageReadError`].
    pub fn begin(&mut self) -> Result<PageSnapshot, PageReadError> {
        self.with("starting a page read transaction", |opened, _| opened.begin())
    }

    /// Ends the transaction.
    pub fn end(&mut self) {
        // A closed connection has no transaction, and one that cannot end its transaction is closed.
        let end_result = self.with("ending a page read transaction", |opened, _| opened.end());
        if end_result.is_err() {
            drop(self.slot.connection().take());
        }
    }

    /// Reads pages by their numbers (from 1). Numbers beyond the last page are skipped.
    ///
    /// # Errors
    /// See [`PageReadError`].
    pub fn read(
        &mut self,
        numbers: impl IntoIterator<Item = u32>,
        mut page: impl FnMut(u32, &[u8]),
    ) -> Result<(), PageReadError> {
        let mut interrupted = false;
        self.with("reading pages", |opened, is_closing| {
            for number in numbers {
                if is_closing.load(Ordering::Relaxed) {
                    interrupted = true;
                    return Ok(());
                }
                opened.page(number, &mut page)?;
            }
            Ok(())
        })?;
        if interrupted { Err(PageReadError::Interrupted) } else { Ok(()) }
    }

    /// The checksums of `count` pages from `first` on, or fewer if the database ends before. Allocates memory for
    /// `count`.
    ///
    /// # Errors
    /// See [`PageReadError`].
    pub fn checksums(&mut self, first: u32, count: u32) -> Result<Vec<u128>, PageReadError> {
        let mut checksums = Vec::with_capacity(usize::try_from(count).expect("32 bits fit"));
        self.read(first..first.saturating_add(count), |number, data| {
            checksums.push(checksum_of_page(number, data));
        })?;
        Ok(checksums)
    }

    /// See [`Listeners::report_frames`].
    pub(crate) fn report_frames(&mut self, listeners: &Listeners) -> Result<u32, PageReadError> {
        self.with("reading the WAL", |opened, _| Ok(listeners.report_frames(&opened.connection)))
    }

    /// The tables and views of the last committed schema.
    pub(crate) fn catalog(
        &mut self,
        checker: &GrantChecker,
    ) -> Result<Arc<Catalog>, PageReadError> {
        self.with("reading the schema", |opened, _| {
            let catalog = opened.catalog.pin(&opened.connection, checker);
            opened.catalog.release();
            catalog
        })
    }

    /// Whether the schema contains only SQLite's internal objects.
    pub(crate) fn is_empty(&mut self) -> Result<bool, PageReadError> {
        let sql = "SELECT NOT EXISTS (SELECT 1 FROM sqlite_schema WHERE name NOT GLOB 'sqlite_*')";
        self.with("reading the schema", |opened, _| {
            Ok(opened.connection.query_row(sql, [], |row| row.get(0))?)
        })
    }

    /// Whether a default, a view or a trigger has the modifier `'localtime'` or `'utc'`.
    fn schema_uses_local_time(&mut self) -> Result<bool, PageReadError> {
        self.with("reading the schema", |opened, _| {
            let sql =
                "SELECT sql FROM sqlite_schema WHERE sql LIKE '%localtime%' OR sql LIKE '%utc%'";
            let mut statement = opened.connection.prepare(sql)?;
            for definition in statement.query_map([], |row| row.get::<_, String>(0))? {
                if crate::local_time::has_modifier(&definition?) {
                    return Ok(true);
                }
            }
            Ok(false)
        })
    }

    /// The size of the database, with and without its free pages.
    pub(crate) fn size(&mut self) -> Result<DatabaseSize, PageReadError> {
        self.with("reading the size of the database", |opened, _| {
            let pragma = |name| opened.connection.pragma_query_value(None, name, |row| row.get(0));
            let [page_size, pages, free]: [u32; 3] =
                [pragma("page_size")?, pragma("page_count")?, pragma("freelist_count")?];
            let bytes = |pages: u32| u64::from(pages) * u64::from(page_size);
            Ok(DatabaseSize { total: bytes(pages), used: bytes(pages.saturating_sub(free)) })
        })
    }

    fn with<R>(
        &mut self,
        doing: &str,
        action: impl FnOnce(&mut PageConnection, &AtomicBool) -> Result<R, SqliteError>,
    ) -> Result<R, PageReadError> {
        let mut connection = self.slot.connection();
        let opened = connection.as_mut().ok_or(PageReadError::Interrupted)?;
        let result = action(opened, &self.slot.is_closing);
        self.slot.is_in_transaction.store(!opened.connection.is_autocommit(), Ordering::Relaxed);
        if self.slot.is_closing.load(Ordering::Relaxed) {
            drop(connection.take());
        }
        result.map_err(|error| PageReadError::Local(error.into_local(doing)))
    }
}

impl PageConnection {
    fn open(readers: &Readers) -> Result<Self, SqliteError> {
        let (path, vfs) = readers.file();
        let connection = connection::open(path, OpenFlags::SQLITE_OPEN_READ_ONLY, vfs)?;
        connection.pragma_update(None, "query_only", true)?;
        connection.pragma_update(None, "cache_size", -CACHE_KIB)?;
        let prepare = |sql| PreparedStatement::internal(&connection, sql);
        Ok(Self {
            page: prepare("SELECT data FROM sqlite_dbpage WHERE pgno = ?1")?,
            page_count: prepare("PRAGMA page_count")?,
            page_size: prepare("PRAGMA page_size")?,
            begin: prepare("BEGIN")?,
            rollback: prepare("ROLLBACK")?,
            catalog: CatalogReader::default(),
            metadata: readers.metadata().clone(),
            connection,
        })
    }

    fn begin(&mut self) -> Result<PageSnapshot, SqliteError> {
        let state = state::retry_until_marked(|| {
            self.end()?;
            run(&mut self.begin)?;
            // The transaction's view is fixed by its first read.
            state::read(&self.connection, &self.metadata)
        })?;
        let page_count = number(&mut self.page_count)?;
        let page_size = number(&mut self.page_size)?;
        Ok(PageSnapshot { state, page_size, page_count })
    }

    fn end(&mut self) -> Result<(), SqliteError> {
        if self.connection.is_autocommit() { Ok(()) } else { run(&mut self.rollback) }
    }

    fn page(&mut self, number: u32, give: &mut impl FnMut(u32, &[u8])) -> Result<(), SqliteError> {
        self.page.bind(1, ValueRef::Integer(number.into()))?;
        let found = self.page.step();
        if let (Ok(true), ValueRef::Blob(data)) = (&found, self.page.value(0)) {
            give(number, data);
        }
        self.page.reset();
        found.map(drop)
    }
}

impl fmt::Debug for PageConnection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PageConnection")
            .field("connection", &self.connection)
            .finish_non_exhaustive()
    }
}

fn run(statement: &mut PreparedStatement) -> Result<(), SqliteError> {
    let step_result = statement.step();
    statement.reset();
    step_result.map(drop)
}

fn number(statement: &mut PreparedStatement) -> Result<u32, SqliteError> {
    let stepped = statement.step();
    let number = match statement.value(0) {
        ValueRef::Integer(number) => u32::try_from(number).unwrap_or_default(),
        _ => 0,
    };
    statement.reset();
    stepped.map(|_| number)
}
