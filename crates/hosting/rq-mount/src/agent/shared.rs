//! What the agent's two threads share: the position of the copy, and the leases that wait for it.

use std::{
    collections::VecDeque,
    os::unix::net::UnixStream,
    sync::{Mutex, MutexGuard},
    time::Duration,
};

use rq_client::Host;
use rq_mount_protocol::{KnownWrites, Leases, Origin, Position, READ_LEASE};
use rq_supervisor::{
    LeaseUpdate, Standing,
    clock::{self, BootTime},
    lines,
};
use rq_sync::lock;
use tokio::sync::{Notify, watch};

use crate::{
    cache::Cache,
    channel::{AgentConfig, Report},
};

/// A mount that lags by more than this stops requesting read leases, which it cannot use and which delay all writes.
const LAG_MAX: Duration = Duration::from_secs(5);
/// How many renewals may wait for the copy; the oldest are dropped.
const PENDING_MAX: usize = 256;

/// What the agent's threads share.
pub(super) struct Shared {
    pub(super) config: AgentConfig,
    /// The node that has renewed the leases. All requests go there.
    pub(super) host: watch::Sender<Option<Host>>,
    /// Notified after each renewal.
    pub(super) renewed: Notify,
    /// Notified when the next renewal should not wait for its interval.
    pub(super) renew_now: Notify,
    state: Mutex<AgentState>,
    supervisor: Mutex<UnixStream>,
}

/// The mutable part of [`Shared`].
#[derive(Default)]
pub(super) struct AgentState {
    /// The cluster ID; empty before the first renewal.
    pub(super) cluster: String,
    /// The last entry that new reads see; `None` while the copy has to be compared with the cluster.
    pub(super) position: Option<Position>,
    /// The highest index that the cluster is known to have applied.
    pub(super) needed_index: u64,
    /// When the last successful renewal was sent, and when it was received.
    pub(super) last_sent: BootTime,
    pub(super) last_contact: BootTime,
    pub(super) holds_lock: bool,
    pub(super) commit_bytes_max: u64,
    /// The epoch of the exclusive lease in the last renewal.
    pub(super) epoch: u64,
    /// The epoch in the last renewal that has let applications read.
    pub(super) readable_epoch: Option<u64>,
    pub(super) standing: Standing,
    /// Until when the last failed commit is reported, and its cause.
    pub(super) commit_failure: Option<(BootTime, String)>,
    /// The writes that the cache had at the start, until the cache belongs to the cluster.
    pub(super) cached_writes: Option<KnownWrites>,
    /// [`Leases::decision_ms`] in the last renewal.
    pub(super) decision_ms: i64,
    /// [`Leases::term_start_ms`] in the last renewal.
    pub(super) term_start_ms: i64,
    /// The renewals whose index the copy has not reached, oldest first.
    pending: VecDeque<PendingLease>,
}

struct PendingLease {
    index: u64,
    sent: BootTime,
    epoch: u64,
    has_read_lease: bool,
}

impl AgentState {
    /// Whether the copy is mounted and recent.
    pub(super) fn is_ready(&self) -> bool {
        self.position.is_some()
            && self.pending.front().is_none_or(|it| clock::now() < it.sent + LAG_MAX)
    }

    pub(super) fn is_behind(&self) -> bool {
        self.position.is_none_or(|position| position.index < self.needed_index)
    }
}

impl Shared {
    pub(super) fn new(config: AgentConfig, supervisor: UnixStream) -> Self {
        let state = AgentState {
            cluster: config.cluster.clone().unwrap_or_default(),
            cached_writes: Cache(config.cache.clone())
                .known_writes()
                .filter(|_| config.cluster.is_none()),
            ..AgentState::default()
        };
        Self {
            config,
            host: watch::Sender::new(None),
            renewed: Notify::new(),
            renew_now: Notify::new(),
            state: Mutex::new(state),
            supervisor: Mutex::new(supervisor),
        }
    }

    pub(super) fn state(&self) -> MutexGuard<'_, AgentState> {
        lock(&self.state)
    }

    pub(super) fn report(&self, report: &Report) {
        lines::send(&lock(&self.supervisor), report);
    }

    pub(super) fn origin(&self) -> Origin {
        let state = self.state();
        Origin {
            cluster: state.cluster.clone(),
            mount: self.config.mount,
            position: state.position.unwrap_or_default(),
        }
    }

    /// Records that new reads see the entry at `position`.
    pub(super) fn advance(&self, position: Position) {
        let mut state = self.state();
        let was_ready = state.is_ready();
        state.position = state.position.filter(|it| it.index > position.index).or(Some(position));
        state.needed_index = state.needed_index.max(position.index);
        self.release_leases(&mut state);
        if !was_ready {
            self.renew_now.notify_one();
        }
    }

    /// Records the response to a renewal that was sent at `sent`, with the copy at `position`.
    pub(super) fn record_renewal(&self, sent: BootTime, position: Position, leases: &Leases) {
        let Leases { applied, epoch, has_read_lease, .. } = *leases;
        let mut state = self.state();
        if sent < state.last_sent {
            return;
        }
        state.last_sent = sent;
        state.cached_writes.take_if(|it| it.are_missing && !leases.lacks_known_writes);
        state.decision_ms = state.decision_ms.max(leases.decision_ms);
        state.term_start_ms = leases.term_start_ms;
        state.last_contact = clock::now();
        state.cluster.clone_from(&leases.cluster);
        state.commit_bytes_max = leases.commit_bytes_max;
        state.needed_index = state.needed_index.max(applied.index);
        if leases.is_current && state.position == Some(position) {
            state.position = Some(applied);
        }
        if self.config.exclusive.is_some() {
            self.report(&Report::Exclusive(LeaseUpdate::new(sent, leases)));
        }
        if std::mem::replace(&mut state.epoch, epoch) != epoch {
            self.renew_now.notify_one();
        }
        if state.pending.len() == PENDING_MAX {
            state.pending.pop_front();
        }
        state.pending.push_back(PendingLease { index: applied.index, sent, epoch, has_read_lease });
        self.release_leases(&mut state);
        self.renewed.notify_one();
    }

    /// Passes the leases that have become usable to the file server.
    fn release_leases(&self, state: &mut AgentState) {
        let Some(Position { index, .. }) = state.position else { return };
        while let Some(lease) = state.pending.pop_front_if(|lease| lease.index <= index) {
            let end = match lease.has_read_lease {
                true => clock::lease_end(lease.sent, READ_LEASE),
                false if self.config.stale_reads => Duration::MAX,
                false => continue,
            };
            self.report(&Report::ReadLease(end));
            state.readable_epoch = Some(lease.epoch);
        }
    }
}
