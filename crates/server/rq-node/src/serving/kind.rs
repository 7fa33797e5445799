//! Whether the cluster stores a SQL database or the directories of applications.
//!
//! The header of the database says so. Every write needs the result, so the header is read only once per term and file.

use std::sync::Mutex;

use rq_api::error::Code;
use rq_mount_protocol::directory::APPLICATION_ID;
use rq_sql::{Statement, classify, messages::NotAuthorized, split::has_several};
use rq_sqlite::{EntryId, PageHistory, PageReadError, Readers};
use rq_sync::lock;
use tokio::sync::RwLock;

use crate::Error;

/// What a database stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DatabaseKind {
    /// The database has no tables, so the next write can change its kind.
    Empty,
    Sql,
    /// Directories, in this version of the format.
    Directories(u32),
}

/// The kind of this node's database.
pub(crate) struct KindCache {
    readers: Readers,
    /// The last result, and the entry that was applied before the header was read.
    cached: Mutex<(DatabaseKind, Option<EntryId>)>,
    /// Shared by each SQL write from its check until it is applied, and exclusive while the first directory is created.
    pub(crate) transition: RwLock<()>,
}

impl KindCache {
    pub(crate) fn new(readers: Readers) -> Self {
        Self {
            readers,
            cached: Mutex::new((DatabaseKind::Empty, None)),
            transition: RwLock::new(()),
        }
    }

    /// The kind of the database; `None` while the file cannot be read.
    pub(crate) fn current(&self) -> Option<DatabaseKind> {
        let mut cached = lock(&self.cached);
        let is_valid = |history: &PageHistory| match *cached {
            (_, None) => false,
            (DatabaseKind::Empty, Some(at)) => history.is_current(at),
            // The history begins again when the file is replaced.
            (_, Some(at)) => history.id_at(at.index).is_some() && at.term == history.applied().term,
        };
        let (is_valid, applied) = self.readers.page_history(|it| (is_valid(it), it.applied()));
        if !is_valid {
            *cached = (self.read().ok()?, Some(applied));
        }
        Some(cached.0)
    }

    /// Makes the next call read the header again.
    pub(crate) fn forget(&self) {
        lock(&self.cached).1 = None;
    }

    /// Uses a connection outside the pool, because a write must not wait for readers.
    fn read(&self) -> Result<DatabaseKind, PageReadError> {
        let (mut reader, mut kind) = (self.readers.page_reader()?, DatabaseKind::Empty);
        reader.begin()?;
        reader.read([1], |_, page| {
            let field =
                |at: usize| page[at..].first_chunk().map_or(0, |it| u32::from_be_bytes(*it));
            let is_empty_leaf = page[100] == 13 && page[103..105] == [0, 0];
            if field(68) == APPLICATION_ID && !is_empty_leaf {
                kind = DatabaseKind::Directories(field(60));
            } else if !is_empty_leaf {
                kind = DatabaseKind::Sql;
            }
        })?;
        Ok(kind)
    }

    pub(crate) fn stores_directories(&self) -> bool {
        matches!(
            self.current().unwrap_or_else(|| lock(&self.cached).0),
            DatabaseKind::Directories(_)
        )
    }

    /// Checks that clients may change the database with SQL.
    pub(crate) fn check_accepts_sql(&self) -> Result<(), Error> {
        if !self.stores_directories() {
            return Ok(());
        }
        let refusal = NotAuthorized(
            "this cluster stores the directories of applications, which SQL writes and table \
             restores would damage; use rqctl app, or another cluster for SQL",
        );
        Err(Error::Request(Code::NotAuthorizedStatement, refusal.to_string()))
    }

    /// Checks a client's write. `VACUUM` changes no rows, and the tools write `SELECT 1` to wait for the archive.
    pub(crate) fn admit(&self, statements: &[Statement]) -> Result<(), Error> {
        let is_harmless = |sql: &str| {
            sql == "SELECT 1"
                || (!has_several(sql)
                    && matches!(classify::kind(sql), classify::Kind::Vacuum { into: false, .. }))
        };
        match self.check_accepts_sql() {
            Err(_) if statements.iter().all(|it| is_harmless(&it.sql)) => Ok(()),
            result => result,
        }
    }
}
