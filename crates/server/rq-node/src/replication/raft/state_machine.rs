//! Adapts the database to openraft's state machine: hands committed entries to the applier, and provides snapshots.
//!
//! A snapshot is not a copy: it records that the database file is durable up to some entry. Building one means syncing
//! the WAL, and its data is the file itself. A snapshot from another node is a complete, durable file that replaces the
//! database (`apply`).

use std::{
    io,
    sync::{Arc, Mutex},
};

use futures_util::{Stream, StreamExt as _};
use openraft::{
    EntryPayload, RaftSnapshotBuilder,
    storage::{EntryResponder, RaftStateMachine, Snapshot, SnapshotMeta},
    type_config::alias::{EntryOf, SnapshotMetaOf, SnapshotOf},
};
use rq_sqlite::{Applied, Arrival, LargeWrite, Readers};
use rq_sync::lock;

use super::{
    LogId, TypeConfig, entry_id,
    log::LogStore,
    log_id,
    membership::{self, Stored},
};
use crate::state_machine::{
    apply::{Applier, Content, DeferredEntries, Job, durability::Durability},
    health::Health,
    progress::Progress,
};

/// The maximum bytes and entries passed to the applier in one batch; a larger entry is passed alone. After a restart
/// any number of entries may be waiting, and other work needs the writer in between.
const RUN_BYTES_MAX: usize = 4 * 1024 * 1024;
pub(crate) const RUN_ENTRIES_MAX: usize = 1024;

/// The data of a snapshot.
#[derive(Clone, Debug)]
pub(crate) enum DurableFile {
    /// The database of this node, from which its pages can be read. It may be ahead of the snapshot's last entry.
    Own(Readers),
    /// A file received from another node.
    Received(Box<Arrival>),
}

/// The state machine as openraft uses it; cheap to clone.
#[derive(Clone)]
pub(crate) struct StateMachine {
    applier: Arc<Applier>,
    progress: Arc<Progress>,
    health: Arc<Health>,
    durability: Arc<Durability>,
    memberships: Arc<Mutex<Memberships>>,
    log: LogStore,
    /// The last range deferred to the applier, unless entries were passed directly since.
    deferred_range: Arc<Mutex<Option<Arc<DeferredRange>>>>,
    /// Whether anything was ever applied. Needed because the applied index is 0 both before and after the first entry.
    applied_any: bool,
}

/// The current membership and the one before it. A snapshot must not contain a membership newer than its last entry, so
/// it may need the previous one.
struct Memberships {
    previous: Stored,
    current: Stored,
}

impl StateMachine {
    pub(crate) fn new(
        applier: Arc<Applier>,
        health: Arc<Health>,
        durability: Arc<Durability>,
        log: LogStore,
        membership: Stored,
        applied_any: bool,
    ) -> Self {
        let memberships = Memberships { previous: Stored::default(), current: membership };
        let memberships = Arc::new(Mutex::new(memberships));
        let deferred_range = Arc::default();
        Self {
            applier,
            progress: Arc::clone(&health.progress),
            health,
            durability,
            memberships,
            log,
            deferred_range,
            applied_any,
        }
    }

    fn applied_log_id(&self) -> Option<LogId> {
        self.applied_any.then(|| log_id(self.progress.applied()))
    }

    /// Applies the entries from `first` to `last`, or defers them if the applier is lagging.
    async fn apply_run(
        &mut self,
        run: Vec<EntryResponder<TypeConfig>>,
        first: u64,
        last: u64,
    ) -> Result<(), io::Error> {
        self.applied_any = true;
        let is_behind = self.progress.applied().index + 1 < first;
        if is_behind && let Some(reason) = self.health.stopped() {
            return Err(io::Error::other(reason));
        }
        if is_behind && run.iter().all(|(_, responder)| responder.is_none()) {
            return self.apply_later(first, last);
        }
        *lock(&self.deferred_range) = None;
        let mut jobs = Vec::with_capacity(run.len());
        for (entry, responder) in run {
            let job = job(entry, &self.memberships)?;
            let respond = responder.map(|responder| {
                Box::new(move |applied: Applied| responder.send(applied))
                    as Box<dyn FnOnce(_) + Send>
            });
            jobs.push(Job { respond, ..job });
        }
        self.applier.apply(jobs, is_behind).await.map_err(io::Error::other)
    }

    /// Defers entries to a lagging applier. No client waits for them, so the applier reads them from the log when it
    /// reaches them.
    fn apply_later(&self, first: u64, last: u64) -> Result<(), io::Error> {
        let mut deferred_range = lock(&self.deferred_range);
        if deferred_range.as_ref().is_some_and(|deferred| deferred.extend(last)) {
            return Ok(());
        }
        let deferred = Arc::new(DeferredRange {
            log: self.log.clone(),
            memberships: Arc::clone(&self.memberships),
            remaining: Mutex::new(RemainingRange { next: first, last, is_exhausted: false }),
        });
        *deferred_range = Some(Arc::clone(&deferred));
        self.applier.apply_later(deferred).map_err(io::Error::other)
    }

    fn own_file(&self) -> DurableFile {
        DurableFile::Own(self.applier.readers().clone())
    }

    /// The latest snapshot: the entry up to which the file is known to be durable.
    fn durable_snapshot(&self) -> Option<SnapshotMetaOf<TypeConfig>> {
        let durable = self.durability.durable()?;
        let memberships = lock(&self.memberships);
        let newer = |stored: &Stored| {
            membership::origin(stored).is_some_and(|origin| origin.index > durable.index)
        };
        let membership = if newer(&memberships.current) {
            memberships.previous.clone()
        } else {
            memberships.current.clone()
        };
        Some(SnapshotMeta { last_log_id: Some(log_id(durable)), last_membership: membership })
    }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = DurableFile;
    type SnapshotBuilder = Self;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, Stored), io::Error> {
        Ok((self.applied_log_id(), lock(&self.memberships).current.clone()))
    }

    async fn apply<Entries>(&mut self, mut entries: Entries) -> Result<(), io::Error>
    where
        Entries: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + Send,
    {
        loop {
            let run = next_run(&mut entries).await?;
            let [(first, _), ..] = &run[..] else { return Ok(()) };
            let (first, last) = (first.log_id.index(), run[run.len() - 1].0.log_id.index());
            self.apply_run(run, first, last).await?;
        }
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMetaOf<TypeConfig>,
        snapshot: DurableFile,
    ) -> Result<(), io::Error> {
        let arrival = match snapshot {
            DurableFile::Received(arrival) => *arrival,
            DurableFile::Own(_) => {
                let reason = "the current database cannot be installed as a snapshot";
                return Err(io::Error::new(io::ErrorKind::Unsupported, reason));
            }
        };
        if meta.last_log_id != arrival.state.applied.map(log_id) {
            let reason = format!(
                "the snapshot metadata {:?} does not match its applied entry {:?}",
                meta, arrival.state.applied
            );
            return Err(io::Error::new(io::ErrorKind::InvalidInput, reason));
        }
        // A parked applier drops the range that it has not read.
        *lock(&self.deferred_range) = None;
        let installed = self.applier.install(arrival).await;
        let state = installed.map_err(io::Error::other)?;
        let membership = membership::stored(state.membership.as_ref()).map_err(io::Error::other)?;
        self.applied_any = true;
        *lock(&self.memberships) =
            Memberships { previous: membership.clone(), current: membership };
        Ok(())
    }

    async fn get_current_snapshot(
        &mut self,
    ) -> Result<Option<SnapshotOf<TypeConfig, DurableFile>>, io::Error> {
        Ok(self.durable_snapshot().map(|meta| Snapshot { meta, snapshot: self.own_file() }))
    }
}

/// Reads the next batch of entries to apply; empty at the end.
///
/// # Errors
/// The log cannot be read.
async fn next_run<Entries>(
    entries: &mut Entries,
) -> Result<Vec<EntryResponder<TypeConfig>>, io::Error>
where
    Entries: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + Send,
{
    let (mut run, mut bytes) = (Vec::new(), 0);
    while run.len() < RUN_ENTRIES_MAX && bytes < RUN_BYTES_MAX {
        let Some(item) = entries.next().await else { break };
        let (entry, responder) = item?;
        bytes += plain_length(&entry);
        run.push((entry, responder));
    }
    Ok(run)
}

fn plain_length(entry: &EntryOf<TypeConfig>) -> usize {
    match &entry.payload {
        EntryPayload::Normal(payload) => payload.plain_length(),
        EntryPayload::Blank | EntryPayload::Membership(_) => 0,
    }
}

/// Converts an entry for the applier. A membership is also stored in `memberships`.
///
/// # Errors
/// The entry's command cannot be decoded.
fn job(entry: EntryOf<TypeConfig>, memberships: &Mutex<Memberships>) -> Result<Job, io::Error> {
    // Reads take time to release memory, so their limits are lowered before the entry is decoded.
    let large_write = LargeWrite::of_size(plain_length(&entry) as u64);

    let id = entry_id(&entry.log_id);
    let content = match entry.payload {
        EntryPayload::Blank => Content::Blank,
        EntryPayload::Normal(payload) => {
            let command = payload.command().map_err(|error| {
                io::Error::other(format!("entry {}: {error}", entry.log_id.index()))
            })?;
            Content::Command(command)
        }
        EntryPayload::Membership(new) => {
            let bytes = membership::encode(&new);
            let mut memberships = lock(memberships);
            let new = Stored::new(Some(entry.log_id), new);
            memberships.previous = std::mem::replace(&mut memberships.current, new);
            Content::Membership(bytes)
        }
    };
    Ok(Job { id, content, respond: None, _large_write: large_write })
}

/// A range of log entries that the applier reads and applies later. The range can be extended until its end is reached.
struct DeferredRange {
    log: LogStore,
    memberships: Arc<Mutex<Memberships>>,
    remaining: Mutex<RemainingRange>,
}

/// The part of a deferred range that has not been read yet.
struct RemainingRange {
    next: u64,
    last: u64,
    is_exhausted: bool,
}

impl DeferredRange {
    /// Extends the range to `last`; returns false if its end was already reached.
    fn extend(&self, last: u64) -> bool {
        let mut remaining = lock(&self.remaining);
        if !remaining.is_exhausted {
            remaining.last = last;
        }
        !remaining.is_exhausted
    }
}

impl DeferredEntries for DeferredRange {
    fn next(&self) -> Result<Vec<Job>, String> {
        let (next, last) = {
            let mut remaining = lock(&self.remaining);
            remaining.is_exhausted = remaining.next > remaining.last;
            (remaining.next, remaining.last)
        };
        if next > last {
            return Ok(Vec::new());
        }
        let some = last.min(next + RUN_ENTRIES_MAX as u64 - 1);
        let entries = self.log.read_chunk(next, some).map_err(|error| error.to_string())?;
        let (mut jobs, mut bytes) = (Vec::new(), 0);
        for entry in entries {
            bytes += plain_length(&entry);
            jobs.push(job(entry, &self.memberships).map_err(|error| error.to_string())?);
            if bytes >= RUN_BYTES_MAX {
                break;
            }
        }
        let reached = jobs.last().ok_or_else(|| format!("entry {next} is not in the log"))?;
        lock(&self.remaining).next = reached.id.index + 1;
        Ok(jobs)
    }
}

impl RaftSnapshotBuilder<TypeConfig> for StateMachine {
    type SnapshotData = DurableFile;

    async fn build_snapshot(&mut self) -> Result<SnapshotOf<TypeConfig, DurableFile>, io::Error> {
        self.durability.make_durable().await.map_err(io::Error::other)?;
        let meta = self.durable_snapshot().unwrap_or_else(|| SnapshotMeta {
            last_log_id: None,
            last_membership: Stored::default(),
        });
        Ok(Snapshot { meta, snapshot: self.own_file() })
    }
}
