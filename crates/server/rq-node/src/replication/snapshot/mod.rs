//! Sends the database of one node to another, page by page, as a Raft snapshot.
//!
//! # The walk of a transfer
//! 1. The sender ([`Transfers::send`]) offers its database. The receiver ([`Receiver::handle`]) creates a *staging
//!    file*, or resumes one left by an earlier transfer from any sender. A sender that must wait for its turn announces
//!    the snapshot first, so that the receiver does not report itself ready meanwhile.
//! 2. In *rounds*, the sender reads the checksums of page ranges, the receiver reports which differ, and those pages
//!    are sent. In an ordinary round each step has its own read transaction, so the WAL is never blocked, but the pages
//!    are from different points in time. A page that the receiver's own database has is copied from there instead of
//!    being sent.
//! 3. A *held* round runs under one read transaction, at one applied index. If the WAL grows too much meanwhile, it
//!    continues as an ordinary round. The first round is held while that is cheap: a database that is not written to
//!    during the transfer needs no second round, in which the sender would read everything again. A later round is held
//!    once few pages were written during the previous one. Until then, rounds send only the written pages, and compare
//!    nothing.
//! 4. The sender finishes with the checksum of all pages. The receiver compares it with that of its file, syncs,
//!    inspects it through SQLite and hands it to [`Installer::install`].
//!
//! No special handling is needed to resume after a broken connection, under another leader, or after the receiver has
//! restarted: the pages already there are compared like all others.
//!
//! # Invariants
//! - Both sides hold only a few ranges of checksums and a few chunks of pages in memory. The sender also needs up to two
//!   bits for each page, to know which were written.
//! - The receiver computes its own checksums, from the pages that it stores. It reads the pages of an earlier transfer
//!   from its file.
//! - The receiver's database is untouched until the install, and its staging file has no other reader.
//! - Free pages are sent like any others: identifying them would take memory in proportion to their number.

mod compare;
#[cfg(feature = "testing")]
pub(crate) mod fuzzing;
mod message;
mod receive;
mod round;
mod send;
mod staging;
mod throttle;

use std::{
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use rq_sqlite::PageReadError;
use rq_storage::Execution;
use rq_sync::lock;
use thiserror::Error;
use tokio::sync::Semaphore;

pub(crate) use message::Refusal;
pub(crate) use receive::{Installer, Receiver};
pub(crate) use send::SnapshotSource;
#[cfg(test)]
pub(crate) use send::TransferSummary;

use crate::base::environment::Entropy;
use throttle::Throttle;

/// Options for sending snapshots.
#[derive(Clone, Copy, Debug)]
pub(crate) struct TransferOptions {
    /// Maximum bytes of pages in one message, but at least one page. Sender and receiver each use a few times this much
    /// memory.
    pub(crate) chunk_bytes: usize,
    /// The level of zstd compression; `None` sends pages as they are.
    pub(crate) compression: Option<i32>,
    /// Bandwidth limit for all of this node's transfers together, in bytes per second; 0 means unlimited.
    pub(crate) bytes_per_second: u64,
    /// Transfers sent at once; further ones wait.
    pub(crate) concurrent: usize,
    /// Bytes by which the WAL may grow during a held round (fewer in the first). Beyond this, the round continues as an
    /// ordinary one.
    pub(crate) wal_growth_max: u64,
}

impl Default for TransferOptions {
    fn default() -> Self {
        Self {
            chunk_bytes: 1024 * 1024,
            compression: None,
            bytes_per_second: 0,
            concurrent: 2,
            wal_growth_max: 256 * 1024 * 1024,
        }
    }
}

/// The outgoing snapshot transfers of a node.
pub(crate) struct Transfers {
    options: TransferOptions,
    execution: Execution,
    entropy: Arc<dyn Entropy>,
    slots: Semaphore,
    throttle: Throttle,
    running: Mutex<Vec<Weak<SendProgress>>>,
    counters: Mutex<Counters>,
}

/// The totals of outgoing transfers since the node was opened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Counters {
    /// Transfers begun.
    pub(crate) begun: u64,
    /// Transfers whose receiver installed the snapshot; the others failed, were cancelled, or are in progress.
    pub(crate) done: u64,
    /// Pages sent.
    pub(crate) pages: u64,
    /// Bytes of messages with pages, as sent.
    pub(crate) bytes: u64,
}

/// A transfer in progress, as its sender sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SendStatus {
    /// The internode address of the receiver.
    pub(crate) to: String,
    /// The applied index when the current round began. The log must keep the entries after it.
    pub(crate) index: u64,
    /// The round, from 1.
    pub(crate) round: u64,
    /// The number of pages in the database.
    pub(crate) page_count: u64,
    /// Pages of the current round that were compared, or sent without comparison.
    pub(crate) pages_seen: u64,
    /// Pages sent in all rounds.
    pub(crate) pages_sent: u64,
    /// Bytes of messages with pages.
    pub(crate) bytes_sent: u64,
}

/// The live counters from which [`SendStatus`] is built.
#[derive(Debug, Default)]
struct SendProgress {
    to: String,
    index: AtomicU64,
    round: AtomicU64,
    page_count: AtomicU64,
    pages_seen: AtomicU64,
    pages_sent: AtomicU64,
    bytes_sent: AtomicU64,
}

/// Why a transfer failed. What arrived stays with the receiver; another transfer resumes from there.
#[derive(Debug, Error)]
pub(crate) enum TransferError {
    /// The transfer was cancelled by its caller.
    #[error("the transfer was cancelled")]
    Cancelled,
    /// Calls failed although they were repeated.
    #[error("{0}")]
    Network(String),
    /// The receiver refused.
    #[error("the receiver refused: {reason}")]
    Refused {
        /// The kind of refusal.
        refusal: Refusal,
        /// The receiver's message.
        reason: String,
    },
    /// The receiver's response was invalid.
    #[error("invalid response from the receiver: {0}")]
    InvalidResponse(String),
    /// The pages could not be read.
    #[error(transparent)]
    Read(#[from] PageReadError),
    /// The database holds entries of a later term than the sender's: there is a new leader, which sends its own
    /// snapshots.
    #[error("the database has reached term {reached}, but this node is sending for term {sent}")]
    Deposed {
        /// The term of the last entry applied.
        reached: u64,
        /// The sender's term.
        sent: u64,
    },
    /// The receiver would lack the beginning of a load, and could not apply its last step.
    #[error("another database is being loaded, which must finish first")]
    Loading,
    /// The database changes faster than the receiver can receive it.
    #[error("the database changes faster than it can be sent, after {0} rounds")]
    Overtaken(u64),
}

impl Transfers {
    pub(crate) fn new(
        options: TransferOptions,
        execution: Execution,
        entropy: Arc<dyn Entropy>,
    ) -> Self {
        Self {
            options,
            execution,
            entropy,
            slots: Semaphore::new(options.concurrent.max(1)),
            throttle: Throttle::new(options.bytes_per_second),
            running: Mutex::default(),
            counters: Mutex::default(),
        }
    }

    /// The smallest index after which a transfer in progress needs the log. The caller decides how much log to keep for
    /// it.
    pub(crate) fn oldest_index(&self) -> Option<u64> {
        self.running().iter().map(|running| running.index.load(Ordering::Relaxed)).min()
    }

    /// The transfers in progress.
    pub(crate) fn status(&self) -> Vec<SendStatus> {
        self.running().iter().map(|running| running.show()).collect()
    }

    /// The totals of all transfers so far.
    pub(crate) fn counters(&self) -> Counters {
        *lock(&self.counters)
    }

    /// Bytes of pages per message. A message must take no longer than [`MESSAGE_TIME`] at the permitted rate, because
    /// the receiver treats a long pause as the end of the transfer.
    fn message_bytes_max(&self) -> usize {
        let TransferOptions { chunk_bytes, bytes_per_second, .. } = self.options;
        let most = chunk_bytes.min(CHUNK_BYTES_MAX);
        if bytes_per_second == 0 {
            return most;
        }
        let affordable = bytes_per_second.saturating_mul(MESSAGE_TIME.as_secs());
        most.min(usize::try_from(affordable).unwrap_or(usize::MAX))
    }

    /// The maximum number of checksums per message, so that a message takes no longer than [`MESSAGE_TIME`].
    fn range_pages_max(&self) -> u32 {
        let affordable = self.message_bytes_max() / size_of::<u128>();
        u32::try_from(affordable).unwrap_or(u32::MAX).clamp(1, RANGE_PAGES_MAX)
    }

    fn running(&self) -> Vec<Arc<SendProgress>> {
        let mut running = lock(&self.running);
        running.retain(|running| running.strong_count() > 0);
        running.iter().filter_map(Weak::upgrade).collect()
    }
}

impl SendProgress {
    fn show(&self) -> SendStatus {
        let number = |number: &AtomicU64| number.load(Ordering::Relaxed);
        SendStatus {
            to: self.to.clone(),
            index: number(&self.index),
            round: number(&self.round),
            page_count: number(&self.page_count),
            pages_seen: number(&self.pages_seen),
            pages_sent: number(&self.pages_sent),
            bytes_sent: number(&self.bytes_sent),
        }
    }
}

/// The announcement that the sender of this header repeats while it waits for its turn.
#[cfg(test)]
pub(crate) fn announcement(header: bytes::Bytes, index: u64) -> bytes::Bytes {
    let body = message::Body::Announce(message::Announcement { header, index });
    message::TransferRequest { transfer: [0; 16], round: 0, body }.encode()
}

/// Runs file I/O without blocking an async worker.
async fn blocking<T: Send + 'static>(
    execution: Execution,
    work: impl FnOnce() -> T + Send + 'static,
) -> T {
    match execution {
        Execution::Inline => work(),
        Execution::Threads => match tokio::task::spawn_blocking(work).await {
            Ok(value) => value,
            Err(error) => match error.try_into_panic() {
                Ok(panic) => std::panic::resume_unwind(panic),
                // The runtime shuts down and will not poll this again.
                Err(_) => std::future::pending().await,
            },
        },
    }
}

/// How long a receiver waits for the next message of a transfer before another may replace it.
const SILENCE: Duration = Duration::from_secs(10);
/// How long one message may take at the permitted rate. Transfers take turns, so a receiver gets a message every few of
/// these intervals.
const MESSAGE_TIME: Duration = Duration::from_secs(2);
/// Maximum number of checksums in one message.
const RANGE_PAGES_MAX: u32 = 16_384;
/// Maximum bytes of pages in one message, regardless of the options.
const CHUNK_BYTES_MAX: usize = 8 * 1024 * 1024;
