//! Lists long-running reads, so that an operator can cancel them.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use rq_history::Origin;
use rq_sqlite::CancelFlag;
use rq_sync::lock;

use crate::{ClientScope, Level, Request};

/// How much of each read's text is kept, in characters.
const SQL_CHARACTERS: usize = 2000;

/// The running reads, by ID.
#[derive(Debug, Default)]
pub(crate) struct RunningReads {
    last: AtomicU64,
    reads: Mutex<BTreeMap<u64, ListedRead>>,
}

#[derive(Debug)]
struct ListedRead {
    sql: String,
    level: Level,
    since: Instant,
    cancel: CancelFlag,
    scope: ClientScope,
}

/// A read that is running.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunningRead {
    /// The read's ID, unique within this process.
    pub id: u64,
    /// The read's statements, or the beginning of them.
    pub sql: String,
    /// The read's level.
    pub level: Level,
    /// How long the read has been running.
    pub time: Duration,
    /// The user who sent the read, if any.
    pub user: Option<String>,
    /// The client's name and address, if they are known.
    pub client: Option<String>,
}

/// Keeps a read in the list until dropped.
#[derive(Debug)]
pub(super) struct Listing {
    list: Arc<RunningReads>,
    id: u64,
}

impl RunningReads {
    /// Adds a read.
    pub(super) fn add(self: &Arc<Self>, read: &Request, cancel: &CancelFlag) -> Listing {
        let texts: Vec<_> = read.statements.iter().map(|one| one.sql.trim()).collect();
        let sql = texts.join("\n").chars().take(SQL_CHARACTERS).collect();
        let id = self.last.fetch_add(1, Ordering::Relaxed) + 1;
        let listed = ListedRead {
            sql,
            level: read.level,
            since: Instant::now(),
            cancel: cancel.clone(),
            scope: ClientScope::current(),
        };
        lock(&self.reads).insert(id, listed);
        Listing { list: Arc::clone(self), id }
    }

    /// The reads, the oldest first.
    pub(crate) fn list(&self) -> Vec<RunningRead> {
        let reads = lock(&self.reads);
        let show = |(id, read): (&u64, &ListedRead)| RunningRead {
            id: *id,
            sql: read.sql.clone(),
            level: read.level,
            time: read.since.elapsed(),
            user: read.scope.origin().and_then(Origin::named_user),
            client: read.scope.origin().and_then(Origin::client),
        };
        reads.iter().map(show).collect()
    }

    /// Cancels a read; `false` if it does not run any more.
    pub(crate) fn cancel(&self, id: u64) -> bool {
        let reads = lock(&self.reads);
        let read = reads.get(&id);
        read.inspect(|read| read.cancel.cancel()).is_some()
    }
}

impl Drop for Listing {
    fn drop(&mut self) {
        lock(&self.list.reads).remove(&self.id);
    }
}
