//! Adapts the log of `rq-storage` to openraft: converts entries to records and back.
//!
//! `rq-storage` writes the bytes and syncs them. This adapter adds:
//! - Entries keep their decoded command until they are applied, so a leader never decodes its own entries.
//! - Purging always makes the state machine durable first. openraft does not ensure that: at start it purges without
//!   waiting for a snapshot.
//! - A purge does not wait for the disk.
//! - Applied entries are never truncated.
//! - Long ranges are read in chunks, so that only one chunk is in memory at a time.

use std::{
    collections::VecDeque,
    fmt::Debug,
    io,
    ops::{Bound, RangeBounds},
    sync::{Arc, Mutex},
    time::Instant,
};

use bytes::Bytes;
use futures_util::{Stream, TryStreamExt as _, stream};
use openraft::{
    EntryPayload, LogState, RaftLogReader,
    entry::RaftEntry as _,
    storage::{IOFlushed, RaftLogStorage},
    type_config::alias::{EntryOf, VoteOf},
};
use rq_sqlite::EntryId;
use rq_storage::{Log, Position, Record};
use rq_sync::lock;
use rq_transport::handoff;
use tokio::sync::oneshot;

use super::{LogId, TypeConfig, divergence, entry_id, log_id, membership};
use crate::{
    base::{
        command::{Command, Payload},
        observe::metrics::Metrics,
    },
    state_machine::{apply::durability::Durability, health::Health, progress::Progress},
};

/// The maximum size of one read, for replication or for applying. A larger entry is read alone.
const READ_BYTES_MAX: u64 = 4 * 1024 * 1024;

/// Entries of up to this size are encoded or decoded so quickly that any thread may do it.
const QUICK_BYTES_MAX: usize = 64 * 1024;

/// At most this many entries are searched for the last one that may have changed the database.
const IDLE_ENTRIES_MAX: usize = 1024;

/// At most this many payloads are kept in memory until they are applied. Others are read from the log and decoded
/// again.
const UNAPPLIED_MAX: usize = 1024;
/// The maximum total size of the cached payloads. Many entries may be waiting if applying is slow or blocked.
pub(crate) const UNAPPLIED_BYTES_MAX: usize = 16 * 1024 * 1024;

type Content = <TypeConfig as openraft::RaftTypeConfig>::Payload;

const KIND_BLANK: u8 = 0;
const KIND_NORMAL: u8 = 1;
const KIND_MEMBERSHIP: u8 = 2;

/// The log as openraft uses it; cheap to clone.
#[derive(Clone)]
pub(crate) struct LogStore {
    log: Log,
    progress: Arc<Progress>,
    health: Arc<Health>,
    durability: Arc<Durability>,
    unapplied: Arc<Mutex<UnappliedPayloads>>,
    metrics: Arc<Metrics>,
    /// Entries that are read as if they were empty; see `cluster::recovery::void`.
    void: Arc<[EntryId]>,
}

/// Payloads (with decoded commands) of entries appended here and not applied yet, in ascending order of index.
#[derive(Default)]
struct UnappliedPayloads {
    payloads: VecDeque<(u64, Payload)>,
    bytes: usize,
}

impl UnappliedPayloads {
    /// Caches the payload of the newest entry, unless the cache is full.
    fn keep(&mut self, index: u64, payload: &Payload) {
        if self.payloads.len() < UNAPPLIED_MAX && self.bytes < UNAPPLIED_BYTES_MAX {
            self.bytes += payload.plain_length();
            self.payloads.push_back((index, payload.clone()));
        }
    }

    /// Drops the payloads of applied entries.
    fn forget(&mut self, applied: u64) {
        while let Some((index, payload)) = self.payloads.front()
            && *index <= applied
        {
            self.bytes -= payload.plain_length();
            self.payloads.pop_front();
        }
    }

    /// Drops the payloads after `last`, which are truncated from the log; `None` drops all.
    fn truncate_after(&mut self, last: Option<u64>) {
        while let Some((index, payload)) = self.payloads.back()
            && last.is_none_or(|last| *index > last)
        {
            self.bytes -= payload.plain_length();
            self.payloads.pop_back();
        }
    }

    fn get(&self, index: u64) -> Option<&Payload> {
        let position = self.payloads.binary_search_by_key(&index, |(index, _)| *index).ok()?;
        Some(&self.payloads[position].1)
    }
}

impl LogStore {
    pub(crate) fn new(
        log: Log,
        health: Arc<Health>,
        durability: Arc<Durability>,
        metrics: Arc<Metrics>,
    ) -> Self {
        let (unapplied, void) = (Arc::default(), Arc::default());
        Self {
            log,
            progress: Arc::clone(&health.progress),
            health,
            durability,
            unapplied,
            metrics,
            void,
        }
    }

    /// Returns a view of the log in which the entries in `void` are read as empty.
    pub(crate) fn without(self, void: Vec<EntryId>) -> Self {
        Self { void: void.into(), ..self }
    }

    fn record(&self, entry: EntryOf<TypeConfig>, unapplied: &mut UnappliedPayloads) -> Record {
        let id = entry_id(&entry.log_id);
        if let EntryPayload::Normal(payload) = &entry.payload {
            unapplied.keep(id.index, payload);
        }
        let (kind, payload) = encode_content(entry.payload);
        Record { index: id.index, term: id.term, kind, payload }
    }

    fn entry(&self, record: Record) -> Result<EntryOf<TypeConfig>, io::Error> {
        let Record { index, term, kind, payload } = record;
        if kind == KIND_NORMAL && self.void.contains(&EntryId { term, index }) {
            return Ok(openraft::Entry::new(log_id(EntryId { term, index }), EntryPayload::Blank));
        }
        let known =
            (kind == KIND_NORMAL).then(|| self.unapplied_payload(index, &payload)).flatten();
        let payload = match known {
            Some(payload) => EntryPayload::Normal(payload),
            None => decode_content(index, kind, payload).map_err(io::Error::other)?,
        };
        Ok(openraft::Entry::new(log_id(EntryId { term, index }), payload))
    }

    /// Reads the entries from `first` to `last`, or a prefix of them if they exceed the size limit.
    ///
    /// # Errors
    /// The log cannot be read, or contains an entry of an unknown kind.
    pub(super) fn read_chunk(&self, first: u64, last: u64) -> io::Result<Vec<EntryOf<TypeConfig>>> {
        self.read_range(first, last + 1)
    }

    /// The index of the last entry up to `applied` that may have changed the database. Entries purged from the log
    /// count as changes.
    pub(crate) fn last_change(&self, applied: u64) -> u64 {
        let is_idle = |index: &u64| {
            self.read_chunk(*index, *index).is_ok_and(|entries| {
                entries
                    .first()
                    .is_some_and(|entry| !matches!(entry.payload, EntryPayload::Normal(_)))
            })
        };
        let idle = (1..=applied).rev().take(IDLE_ENTRIES_MAX).take_while(is_idle).count();
        applied - idle as u64
    }

    /// Reads the entries in `start..end`, or a prefix of them if they exceed the size limit.
    fn read_range(&self, start: u64, end: u64) -> io::Result<Vec<EntryOf<TypeConfig>>> {
        let read = self.log.read_limited(start..end, READ_BYTES_MAX);
        read.map_err(io::Error::other)?.into_iter().map(|record| self.entry(record)).collect()
    }

    /// Like [`Self::read_range`], for a task of openraft. A slow disk or a large entry delays only that task.
    async fn read_in_task(&self, start: u64, end: u64) -> io::Result<Vec<EntryOf<TypeConfig>>> {
        if start >= end {
            return Ok(Vec::new());
        }
        if !self.log.is_cached(start..end, QUICK_BYTES_MAX) {
            handoff::leave().await;
        }
        self.read_range(start, end)
    }

    /// Completes the purge after an installed snapshot, if the log ends before the snapshot with an
    /// entry of a later term. At start, openraft compares terms first, and so would keep that log,
    /// to which nothing can be appended.
    pub(crate) async fn purge_stale_tail(&mut self) -> io::Result<()> {
        let applied = self.progress.applied();
        match self.log.state().last {
            Some(last) if last.index < applied.index && last.term > applied.term => {
                self.purge(log_id(applied)).await
            }
            _ => Ok(()),
        }
    }

    /// The bytes of payloads kept until they are applied.
    #[cfg(test)]
    pub(crate) fn unapplied_bytes(&self) -> usize {
        lock(&self.unapplied).bytes
    }

    fn unapplied_payload(&self, index: u64, bytes: &Bytes) -> Option<Payload> {
        let unapplied = lock(&self.unapplied);
        let payload = unapplied.get(index)?;
        // Usually the same allocation. Compare the bytes otherwise: another leader may have replaced the entry.
        (payload.bytes().as_ptr() == bytes.as_ptr() || payload.bytes() == bytes)
            .then(|| payload.clone())
    }
}

/// Encodes an entry's content as kind and bytes, for the log and for other nodes.
pub(crate) fn encode_content(payload: Content) -> (u8, Bytes) {
    match payload {
        EntryPayload::Blank => (KIND_BLANK, Bytes::new()),
        EntryPayload::Normal(payload) => (KIND_NORMAL, payload.bytes().clone()),
        EntryPayload::Membership(membership) => {
            (KIND_MEMBERSHIP, membership::encode(&membership).into())
        }
    }
}

/// Decodes the content of entry `index` from its kind and bytes.
///
/// # Errors
/// The kind is unknown, or the membership is invalid.
pub(crate) fn decode_content(index: u64, kind: u8, payload: Bytes) -> Result<Content, String> {
    match kind {
        KIND_BLANK => Ok(EntryPayload::Blank),
        KIND_NORMAL => Ok(EntryPayload::Normal(Payload::from_bytes(payload))),
        KIND_MEMBERSHIP => membership::decode(&payload)
            .map(EntryPayload::Membership)
            .map_err(|error| format!("membership in log entry {index}: {error}")),
        _ => Err(format!("log entry {index} has unknown kind {kind}; a newer rqd wrote it")),
    }
}

/// The record of an entry that holds a membership.
pub(crate) fn membership_record(at: EntryId, membership: Vec<u8>) -> Record {
    let EntryId { term, index } = at;
    Record { index, term, kind: KIND_MEMBERSHIP, payload: membership.into() }
}

/// The membership in a record, if it holds one.
pub(crate) fn membership_in(record: &Record) -> Option<&[u8]> {
    (record.kind == KIND_MEMBERSHIP).then_some(&record.payload)
}

/// The command in a record, if it holds one.
pub(crate) fn command_in(record: &Record) -> Option<Arc<Command>> {
    let holds_command = record.kind == KIND_NORMAL;
    let payload = holds_command.then(|| Payload::from_bytes(record.payload.clone()))?;
    payload.command().ok()
}

/// The first index of a range, and the one after its last.
fn bounds(range: &impl RangeBounds<u64>) -> (u64, u64) {
    let start = match range.start_bound() {
        Bound::Included(start) => *start,
        Bound::Excluded(before) => before + 1,
        Bound::Unbounded => 0,
    };
    let end = match range.end_bound() {
        Bound::Included(last) => last + 1,
        Bound::Excluded(end) => *end,
        Bound::Unbounded => u64::MAX,
    };
    (start, end)
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<Range>(
        &mut self,
        range: Range,
    ) -> Result<Vec<EntryOf<TypeConfig>>, io::Error>
    where
        Range: RangeBounds<u64> + Clone + Debug + Send,
    {
        let (start, end) = bounds(&range);
        handoff::leave().await;
        let records = self.log.read(start..end).map_err(io::Error::other)?;
        records.into_iter().map(|record| self.entry(record)).collect()
    }

    // Overridden because the default reads the whole range at once, which after a restart is every entry to replay.
    async fn entries_stream<Range>(
        &mut self,
        range: Range,
    ) -> impl Stream<Item = Result<EntryOf<TypeConfig>, io::Error>> + Send
    where
        Range: RangeBounds<u64> + Clone + Debug + Send,
    {
        let (log, (start, end)) = (&*self, bounds(&range));
        let parts = stream::try_unfold(start, move |next| async move {
            log.read_in_task(next, end).await.map(|entries| {
                let reached = entries.last()?.log_id.index();
                Some((stream::iter(entries.into_iter().map(Ok::<_, io::Error>)), reached + 1))
            })
        });
        Box::pin(parts.try_flatten())
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<EntryOf<TypeConfig>>, io::Error> {
        self.read_in_task(start, end).await
    }

    async fn read_vote(&mut self) -> Result<Option<VoteOf<TypeConfig>>, io::Error> {
        Ok(self.log.vote().map(|vote| {
            if vote.committed {
                openraft::Vote::new_committed(vote.term, vote.node_id)
            } else {
                openraft::Vote::new(vote.term, vote.node_id)
            }
        }))
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, io::Error> {
        let state = self.log.state();
        let id = |at: Position| log_id(EntryId { term: at.term, index: at.index });
        let purged = state.purged.map(id);
        Ok(LogState { last_purged_log_id: purged, last_log_id: state.last.map(id).or(purged) })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &VoteOf<TypeConfig>) -> Result<(), io::Error> {
        let vote = rq_storage::Vote {
            term: vote.leader_id.term,
            node_id: vote.leader_id.voted_for,
            committed: vote.committed,
        };
        debug_assert!(
            self.log.vote().is_none_or(|stored| stored.term <= vote.term),
            "a node never returns to an earlier term"
        );
        wait(|done| self.log.save_vote(vote, done)).await
    }

    async fn append<Entries>(
        &mut self,
        entries: Entries,
        callback: IOFlushed<TypeConfig>,
    ) -> Result<(), io::Error>
    where
        Entries: IntoIterator<Item = EntryOf<TypeConfig>> + Send,
        Entries::IntoIter: Send,
    {
        let records = {
            let mut unapplied = lock(&self.unapplied);
            unapplied.forget(self.progress.applied().index);
            entries.into_iter().map(|entry| self.record(entry, &mut unapplied)).collect()
        };
        let (began, metrics) = (Instant::now(), Arc::clone(&self.metrics));
        let done = move |result: Result<(), rq_storage::Error>| {
            metrics.write_times.log.observe(began.elapsed());
            handoff::scope(|| callback.io_completed(result.map_err(io::Error::other)));
        };
        self.log.append(records, Box::new(done)).map_err(io::Error::other)
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> Result<(), io::Error> {
        let index = last.map(|id| id.index());
        let applied = self.progress.applied();
        if applied.index > index.unwrap_or(0) {
            let reason = divergence::stop_reason(applied);
            self.health.set_stopped(reason.clone());
            return Err(io::Error::other(reason));
        }
        lock(&self.unapplied).truncate_after(index);
        wait(|done| self.log.truncate_after(index, done)).await
    }

    async fn purge(&mut self, upto: LogId) -> Result<(), io::Error> {
        let upto = entry_id(&upto);
        self.durability.ensure(upto).await.map_err(io::Error::other)?;
        debug_assert!(
            self.durability.durable().is_some_and(|durable| durable.index >= upto.index),
            "only entries that are durable in the database are purged"
        );
        let upto = Position { term: upto.term, index: upto.index };

        // A purge of the whole log resets it, and later entries depend on that.
        let state = self.log.state();
        if state.last.is_none() || upto.index >= state.next {
            return wait(|done| self.log.purge(upto, done)).await;
        }

        // openraft sends no heartbeat until this call returns, and the purge may be queued after a
        // large entry. Waiting is unnecessary: a crash before the purge only leaves a longer log.
        let health = Arc::clone(&self.health);
        let done = move |result| match result {
            Ok(()) | Err(rq_storage::Error::Closed) => {}
            Err(error) => health.set_stopped(format!("cannot purge the log: {error}")),
        };
        self.log.purge(upto, Box::new(done)).map_err(io::Error::other)
    }
}

/// Starts an operation of the log and waits until it is durable.
///
/// # Errors
/// The log refuses the operation, or the disk fails.
pub(crate) async fn wait(
    start: impl FnOnce(rq_storage::Completion) -> Result<(), rq_storage::Error>,
) -> Result<(), io::Error> {
    let (done, durable) = oneshot::channel();
    let begun = start(Box::new(move |result| {
        // The waiting task may have been shut down.
        drop(done.send(result));
    }));
    begun.map_err(io::Error::other)?;
    match durable.await {
        Ok(result) => result.map_err(io::Error::other),
        Err(_) => Err(io::Error::other("the log has been closed")),
    }
}
