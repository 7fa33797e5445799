//! Proposes an entry and responds to its clients: with their results, or with *outcome unknown* if leadership is lost.

use std::{
    sync::{
        Arc, Mutex, OnceLock, Weak,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use rq_sql::{Rights, grants::TableGrants};
use rq_sqlite::{Applied, EntryRequest, RequestOutcome};
use rq_sync::lock;
use tokio::{
    sync::{Notify, OwnedSemaphorePermit, mpsc, oneshot},
    time::Instant,
};

use super::grants::{SchemaChanges, SchemaUse};
use crate::{
    Error,
    base::{
        command::{Payload, tag::Tag},
        observe::{cost::Demand, metrics::Metrics, shapes::Shape},
    },
    replication::raft::consensus::{Consensus, LEADERSHIP_INTERVAL, ProposalResult},
    serving::admission::{Turn, unsettled::UnsettledWrite},
    serving::write::{
        disruptive::DisruptionRecorder,
        pipeline::{Pipeline, Slot},
        revoked::RevokedAttempts,
    },
};

/// How long an entry is retried while the leader's lease is briefly unconfirmed.
pub(super) const LEASE_TIMEOUT: Duration = Duration::from_secs(2);

const LEASE_RETRY: Duration = Duration::from_millis(10);

/// The assumed cost of a statement whose entry was cancelled.
const CANCELLED_COST: Duration = Duration::from_millis(150);

/// Completed entries are removed from the in-flight list when it reaches this length.
const SWEEP_THRESHOLD: usize = 64;

/// The outcome of a proposal.
#[derive(Debug)]
pub(crate) struct ProposalOutcome {
    /// The number of the request in its entry.
    pub(crate) request: usize,
    /// The results of the request.
    pub(crate) outcome: RequestOutcome,
    /// The index of the log entry that carried the request.
    pub(crate) index: u64,
    /// The request, if the entry has deferred it. The batcher then proposes it again.
    pub(super) deferred: Option<EntryRequest>,
}

/// A waiting client: the channel for its result, and its share of the backlog, which is held until then.
pub(super) struct Waiter {
    pub(super) response: oneshot::Sender<Result<ProposalOutcome, Error>>,
    pub(super) _backlog_permit: OwnedSemaphorePermit,
    pub(super) turn: WriteTurn,
}

/// What a write holds until it is applied or dropped, even if its client goes in between.
#[derive(Clone, Default)]
pub(crate) struct WriteTurn(Option<Arc<HeldByWrite>>);

struct HeldByWrite {
    demand: Demand,
    _turn: Option<Turn>,
    _unsettled: UnsettledWrite,
    rights: Rights,
}

impl WriteTurn {
    pub(super) fn new(
        demand: Demand,
        turn: Option<Turn>,
        unsettled: UnsettledWrite,
        rights: Rights,
    ) -> Self {
        Self(Some(Arc::new(HeldByWrite { demand, _turn: turn, _unsettled: unsettled, rights })))
    }

    /// The grants against which the write must be checked, if it must.
    pub(super) fn grants(&self) -> Option<&Arc<TableGrants>> {
        self.0.as_ref()?.rights.grants()
    }

    /// The shapes of the write's statements.
    pub(super) fn shapes(&self) -> &[Arc<Shape>] {
        self.0.as_ref().map_or(&[], |held| held.demand.shapes())
    }
}

impl Waiter {
    /// Wakes the client in `Batcher::submit`, unless it has stopped waiting.
    pub(super) fn respond(self, result: Result<ProposalOutcome, Error>) {
        // A cancelled entry has no times. Without a cost, the same writes would fill the next one.
        if matches!(result, Err(Error::Cancelled)) {
            self.turn.shapes().iter().for_each(|shape| shape.cost.recent.record(CANCELLED_COST));
        }

        // In an overload most clients may have gone, and admission must learn the cost all the same.
        if let Err(Ok(abandoned)) = self.response.send(result) {
            for (shape, result) in self.turn.shapes().iter().zip(&abandoned.outcome.results) {
                shape.cost.record_run(result.elapsed);
            }
        }
    }

    /// Fails all requests of an entry.
    pub(super) fn refuse_all(waiters: Vec<Self>, error: &Error) {
        for waiter in waiters {
            waiter.respond(Err(error.clone()));
        }
    }
}

/// Counts the writes that this node has proposed, so that a load can detect concurrent writes.
#[derive(Clone)]
pub(super) struct WriteCount {
    pub(super) count: Arc<AtomicU64>,
    pub(super) consensus: Consensus,
}

impl WriteCount {
    pub(super) fn mark(&self) -> u64 {
        // Multiplying by a large odd number keeps the marks of different terms apart.
        let term = self.consensus.term().wrapping_mul(0x9e37_79b9_7f4a_7c15);
        self.count.load(Ordering::Relaxed).wrapping_add(term)
    }
}

/// A log entry and the clients that wait for its result.
pub(super) struct PendingEntry {
    pub(super) payload: Payload,
    /// The tags of the entry's requests, which all have the same term.
    pub(super) tags: Vec<Tag>,
    pub(super) revoked: Arc<tokio::sync::Mutex<RevokedAttempts>>,
    pub(super) schema_use: SchemaUse,
    pub(super) schema_changes: SchemaChanges,
    pub(super) waiters: Arc<Waiters>,
    pub(super) recorder: DisruptionRecorder,
    /// Incremented each time the entry is proposed, if it writes to the database.
    pub(super) write_count: Option<WriteCount>,
    pub(super) metrics: Arc<Metrics>,
    /// The entry is not proposed again after this time.
    pub(super) retry_deadline: Instant,
}

/// One attempt to append an entry.
struct AppendAttempt {
    result: ProposalResult,
    committed_at: Arc<OnceLock<Instant>>,
}

impl PendingEntry {
    /// Proposes the entry, and leaves the rest to a task of its own. Entries enter the log in the order of these calls.
    pub(super) async fn start(self, consensus: Consensus, slot: Slot) {
        if let Some(attempt) = self.propose(&consensus, Some(slot)).await {
            tokio::spawn(self.finish(consensus, attempt));
        }
    }

    /// Passes the entry to Raft. `slot` is released when the entry is committed or rejected.
    ///
    /// If one of the entry's requests was revoked since the entry was built, or was checked on a schema that may
    /// have changed since, all fail as not done, and the result is `None`.
    async fn propose(&self, consensus: &Consensus, slot: Option<Slot>) -> Option<AppendAttempt> {
        // Held until Raft has queued the entry, so that it precedes the barrier of any later revocation.
        let revoked = self.revoked.lock().await;
        if self.tags.iter().any(|tag| revoked.contains(tag))
            || !self.schema_changes.admit(self.schema_use)
        {
            self.respond(Err(Error::LeaderNotFound));
            return None;
        }
        if let Some(write_count) = &self.write_count {
            write_count.count.fetch_add(1, Ordering::Relaxed);
        }
        let (began, committed_at) = (Instant::now(), Arc::new(OnceLock::new()));
        let (metrics, commit_time) = (Arc::clone(&self.metrics), Arc::clone(&committed_at));
        // A single node waits only for its own syncs, which cannot overlap, so a deeper pipeline would not help.
        let is_alone = consensus.is_alone();
        let on_commit = move || {
            let latency = *commit_time.get_or_init(Instant::now) - began;
            metrics.write_times.replicate.observe(latency);
            if let Some(slot) = slot {
                slot.committed(if is_alone { Duration::ZERO } else { latency });
            }
        };
        let term = match self.schema_use {
            SchemaUse::CheckedAt(mark) => Some(mark.term),
            _ => self.tags.first().map(|tag| tag.term),
        };
        let result = consensus.propose(self.payload.clone(), term, on_commit).await;
        Some(AppendAttempt { result, committed_at })
    }

    /// Waits for the result of the entry, and sends it to the clients.
    ///
    /// An entry that Raft rejects was not appended. If this node is still the leader, its lease is only briefly
    /// unconfirmed, so the entry is proposed again.
    async fn finish(self, consensus: Consensus, mut attempt: AppendAttempt) {
        // If Raft drops the proposal, the waiters are dropped too, and their clients get *outcome unknown*.
        while let Ok(result) = attempt.result.await {
            let is_rejected = matches!(result, Err(Error::LeaderNotFound));
            if is_rejected && consensus.leads() && Instant::now() < self.retry_deadline {
                tokio::time::sleep(LEASE_RETRY).await;
                let Some(next) = self.propose(&consensus, None).await else { return };
                attempt = next;
                continue;
            }
            if let Some(committed_at) = attempt.committed_at.get() {
                self.metrics.write_times.apply.observe(committed_at.elapsed());
            }
            return self.respond(result);
        }
    }

    /// Sends each client the result of its own request.
    fn respond(&self, result: Result<(Applied, u64), Error>) {
        // Empty if leadership was lost in the meantime: `InFlight::abandon` has responded already.
        let waiters = std::mem::take(&mut *lock(&self.waiters.0));
        match result {
            Ok((Applied { requests }, index)) => {
                self.recorder.record(&requests);
                for (request, (waiter, outcome)) in waiters.into_iter().zip(requests).enumerate() {
                    let deferred = if outcome.is_deferred { self.request(request) } else { None };
                    waiter.respond(Ok(ProposalOutcome { request, outcome, index, deferred }));
                }
            }
            Err(error) => Waiter::refuse_all(waiters, &error),
        }
    }

    /// A copy of the entry's request with this number.
    fn request(&self, number: usize) -> Option<EntryRequest> {
        self.payload.command().ok()?.requests()?.get(number).cloned()
    }
}

/// The clients waiting for an entry; empty once they have their results.
#[derive(Default)]
pub(super) struct Waiters(Mutex<Vec<Waiter>>);

/// The entries that were proposed and have no result yet. `Pipeline` counts them only until they are committed.
#[derive(Clone, Default)]
pub(super) struct InFlight(Arc<Mutex<Vec<Weak<Waiters>>>>);

impl InFlight {
    pub(super) fn enter(&self, waiters: Vec<Waiter>) -> Arc<Waiters> {
        let waiters = Arc::new(Waiters(Mutex::new(waiters)));
        let mut entries = lock(&self.0);
        if entries.len() >= SWEEP_THRESHOLD {
            entries.retain(|entry| entry.strong_count() > 0);
        }
        entries.push(Arc::downgrade(&waiters));
        waiters
    }

    /// Fails all waiting clients with *outcome unknown*: their entries may still be committed, or discarded.
    fn abandon(&self) {
        for waiters in lock(&self.0).drain(..).filter_map(|entry| entry.upgrade()) {
            for waiter in lock(&waiters.0).drain(..) {
                let reason = "leadership was lost while the write was in progress".to_owned();
                waiter.respond(Err(Error::OutcomeUnknown(reason)));
            }
        }
    }

    fn is_empty(&self) -> bool {
        let mut entries = lock(&self.0);
        entries.retain(|entry| entry.strong_count() > 0);
        entries.is_empty()
    }
}

/// Releases waiting clients when leadership is lost. Without it they would wait for as long as this node is
/// partitioned: only when it is reconnected does it learn what became of its entries.
pub(super) struct LeadershipWatch {
    pub(super) consensus: Consensus,
    pub(super) pipeline: Arc<Pipeline>,
    pub(super) in_flight: InFlight,
    pub(super) leadership_loss: Arc<Notify>,
}

impl LeadershipWatch {
    /// Runs until the batcher stops.
    pub(super) async fn run<T>(self, end: mpsc::WeakUnboundedSender<T>) {
        loop {
            tokio::time::sleep(LEADERSHIP_INTERVAL).await;
            if end.upgrade().is_none() {
                return;
            }
            let has_waiters = self.pipeline.has_queued_requests() || !self.in_flight.is_empty();
            if has_waiters && self.consensus.has_lost_leadership().await {
                self.in_flight.abandon();
                self.leadership_loss.notify_one();
            }
        }
    }
}
