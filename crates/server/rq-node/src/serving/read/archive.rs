//! Serves reads from an archive's database instead of the node's own.
//!
//! Such a node is a cluster of its own whose database stays empty. It accepts neither writes nor members.

use std::{sync::OnceLock, time::Instant};

use rq_sqlite::Readers;
use tokio::sync::watch;

use crate::{Error, Level, Request, ServiceReport};

/// The archive's database, which serves reads in place of the node's own.
#[derive(Default)]
pub(crate) struct ArchiveReaders {
    readers: OnceLock<Readers>,
    /// The last archived entry in the database, and when that entry was last confirmed to be the archive's newest.
    position: watch::Sender<(u64, Option<Instant>)>,
}

impl ArchiveReaders {
    /// Stores the connections on the first call, and records the position of their database.
    pub(crate) fn advance(&self, readers: &Readers, index: u64, seen: Option<Instant>) {
        self.readers.get_or_init(|| readers.clone());
        self.position.send_replace((index, seen));
    }

    /// The reader connections, once the database is available.
    pub(crate) fn readers(&self) -> Result<&Readers, Error> {
        self.readers.get().ok_or(Error::NotReady)
    }

    /// Waits until the database is as fresh as a read requires.
    pub(crate) async fn establish(&self, read: &Request) -> Result<ServiceReport, Error> {
        if matches!(read.level, Level::Linearizable | Level::Strong) {
            return Err(Error::ReadOnly);
        }
        let (_, seen) = *self.position.borrow();
        if read.freshness.is_some_and(|limit| seen.is_none_or(|seen| seen.elapsed() > limit)) {
            return Err(Error::StaleRead);
        }
        if let Some(index) = read.min_index {
            let mut position = self.position.subscribe();
            let waiting = position.wait_for(|(last, _)| *last >= index);
            if tokio::time::timeout(read.linearizable_timeout, waiting).await.is_err() {
                return Err(Error::WaitTimeout { index });
            }
        }
        Ok(ServiceReport { level: Level::None, index: None, served_by: None })
    }
}
