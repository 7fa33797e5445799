//! Group commit: combines all writes waiting at this moment into one log entry.
//!
//! While one batch is appended and replicated, the next one collects. Batch size therefore adapts to the load: a single
//! client never waits for others; with 64 clients one fsync serves dozens. Applying a committed batch and responding to
//! its clients overlap with the fsync of the next one. If commits are slow or a batch is large, several entries are in
//! flight at once (`pipeline`); they commit in the order they were proposed. Otherwise a batch waits for the one before
//! it, because two small entries cost two fsyncs where one would do (measured at 64 connections on loopback: twice the
//! throughput of a pipeline that is always full).
//!
//! # Inside the batcher
//! 1. [`Batcher::propose`] waits for the write lock (`gate`) and for capacity in the backlog (bounded by bytes) and queues the request.
//! 2. The batcher's task takes the first queued request, waits for a free slot in the pipeline and
//!    for an applier that lags (`long_entry`), then takes
//!    whatever else is queued up to [`BATCH_REQUESTS_MAX`] and [`BATCH_BYTES_MAX`]. It drops requests
//!    whose deadline has passed or whose grants do not suffice (`grants`), stamps the rest and proposes the entry.
//! 3. When the entry is applied, each request gets its own result (`in_flight`).
//!
//! Some requests get an entry of their own: maintenance, chains, requests that contain the word ROLLBACK, and those
//! known to end the transaction of their whole entry. If a request ends it unexpectedly, the whole entry has to
//! run again; entries then stay small for a while (`disruptive`).
//!
//! # Timeouts and lost leadership
//! A request can be cancelled until it is put into an entry: by its deadline, or because its client has gone
//! ([`Claim`]). On a leader that is partitioned, entries in flight never complete. Once it has lost leadership, their
//! requests fail with *outcome unknown*; requests still queued were *not done*. The node that received a tagged request
//! then finds out its outcome (`node/tagged.rs`).
//!
//! # Invariants
//! - A request runs in at most one entry. It is proposed again only if Raft refused that entry without appending it, or
//!   if the entry deferred the request for lack of disk space.
//! - A tagged request is appended only in the term of its tag, and not after it was revoked (`revoked`).
//! - A request that fails before it is proposed was not done; one whose result is lost afterwards is *outcome unknown*.

use std::{
    hash::{BuildHasher as _, RandomState},
    sync::{Arc, Mutex, atomic::AtomicU64},
    time::Duration,
};

use rq_history::{Origin, WriteId};
use rq_sqlite::{EntryRequest, Maintenance, Mode, MountState, RULES_12, Readers, Zone};
use rq_sync::lock;
use tokio::{
    sync::{Notify, Semaphore, mpsc, oneshot},
    time::Instant,
};

use crate::{
    ClientScope, Error,
    base::{
        command::{
            Stamper, Work, estimate,
            step::{Part, ReplacementStep, STALE_MARK},
            tag::Tag,
        },
        observe::metrics::Metrics,
        options::{Limits, Options},
        write_limits::WriteLimits,
    },
    replication::raft::{consensus::Consensus, log_capacity::has_capacity},
    serving::write::{
        claim::{Claim, ClaimOnDrop},
        disk_admission::ClusterSpace,
        disruptive::{DisruptionRecorder, DisruptiveStatements, mentions_rollback},
        gate::WriteGate,
        grants::{GrantCheck, SchemaChanges, SchemaUse},
        holds::Holds,
        in_flight::{
            InFlight, LEASE_TIMEOUT, LeadershipWatch, PendingEntry, ProposalOutcome, Waiter,
            WriteCount, WriteTurn,
        },
        long_entry,
        pipeline::{Pipeline, Slot},
        proposal::{GroupMember, Proposal, WriteItem},
        revoked::RevokedAttempts,
    },
};

/// Maximum number of requests in one entry.
const BATCH_REQUESTS_MAX: usize = 1024;
/// Maximum estimated size of an entry in bytes, unless a single request is larger.
const BATCH_BYTES_MAX: usize = 1024 * 1024;
/// The backlog is counted in units of this many bytes.
const BACKLOG_UNIT_BYTES: usize = 256;

/// Queues writes and proposes them in batches; see the module documentation.
pub(crate) struct Batcher {
    queue: mpsc::UnboundedSender<Proposal>,
    pipeline: Arc<Pipeline>,
    backlog: Arc<Semaphore>,
    backlog_units: u32,
    enqueue_timeout: Duration,
    limits: Arc<WriteLimits>,
    write_count: WriteCount,
    revoked: Arc<tokio::sync::Mutex<RevokedAttempts>>,
    pub(crate) holds: Holds,
    gate: Arc<dyn WriteGate>,
}

impl Batcher {
    /// Starts the batcher's task.
    pub(crate) fn start(
        consensus: Consensus,
        stamper: Stamper,
        space: Arc<ClusterSpace>,
        metrics: Arc<Metrics>,
        gate: Arc<dyn WriteGate>,
        options: &Options,
    ) -> Self {
        let Limits { backlog_bytes_max, enqueue_timeout, .. } = options.limits;
        let limits = Arc::clone(&stamper.limits);
        let (queue, waiting) = mpsc::unbounded_channel();
        let units = usize::try_from(backlog_bytes_max).unwrap_or(usize::MAX) / BACKLOG_UNIT_BYTES;
        let backlog_units = u32::try_from(units.clamp(1, 1 << 28)).unwrap_or(1 << 28);
        let backlog = Arc::new(Semaphore::new(backlog_units as usize));
        let pipeline = Arc::new(Pipeline::default());
        let count = Arc::new(AtomicU64::new(RandomState::new().hash_one(0_u8)));
        let write_count = WriteCount { count, consensus: consensus.clone() };
        let revoked = Arc::default();
        let grant_check = GrantCheck {
            readers: space.state.engine.readers.clone(),
            execution: stamper.environment().execution,
            changes: SchemaChanges::default(),
            settled: None,
        };
        let task = BatchLoop {
            grant_check,
            revoked: Arc::clone(&revoked),
            write_count: write_count.clone(),
            waiting,
            consensus,
            stamper,
            space,
            metrics,
            pipeline: Arc::clone(&pipeline),
            disruptive: Arc::new(Mutex::new(DisruptiveStatements::default())),
            in_flight: InFlight::default(),
            leadership_loss: Arc::default(),
        };
        let watch = LeadershipWatch {
            consensus: task.consensus.clone(),
            pipeline: Arc::clone(&pipeline),
            in_flight: task.in_flight.clone(),
            leadership_loss: Arc::clone(&task.leadership_loss),
        };
        tokio::spawn(watch.run(queue.downgrade()));
        tokio::spawn(task.run());
        Self {
            queue,
            pipeline,
            backlog,
            backlog_units,
            enqueue_timeout,
            limits,
            write_count,
            revoked,
            holds: Holds::default(),
            gate,
        }
    }

    /// Proposes a request and waits for its outcome.
    ///
    /// # Errors
    /// See [`Error`]; [`Error::outcome`] says whether it may have been done.
    pub(crate) async fn propose(
        &self,
        request: EntryRequest,
        tag: Option<Tag>,
        timeout: Option<Duration>,
        turn: WriteTurn,
    ) -> Result<ProposalOutcome, Error> {
        let bytes = estimate(&request.statements);
        self.submit(WriteItem::Request(request, tag, turn), bytes, timeout).await
    }

    /// Proposes a request despite any hold, unless anything was written since [`Self::change_mark`] returned `mark`.
    ///
    /// # Errors
    /// See [`Error`].
    pub(crate) async fn propose_unless_changed(
        &self,
        request: EntryRequest,
        tag: Option<Tag>,
        mark: u64,
    ) -> Result<ProposalOutcome, Error> {
        let bytes = estimate(&request.statements);
        self.submit(WriteItem::Conditional(request, tag, mark), bytes, None).await
    }

    /// Proposes maintenance and waits for its outcome.
    ///
    /// # Errors
    /// See [`Error`].
    pub(crate) async fn maintain(
        &self,
        maintenance: Maintenance,
        tag: Option<Tag>,
        timeout: Option<Duration>,
    ) -> Result<ProposalOutcome, Error> {
        self.submit(WriteItem::Maintenance(maintenance, tag), BACKLOG_UNIT_BYTES, timeout).await
    }

    /// Proposes a step of replacing the database. Refused if `unless_changed` is given and anything was written since
    /// [`Self::change_mark`] returned it.
    ///
    /// # Errors
    /// See [`Error`].
    pub(crate) async fn step(
        &self,
        step: ReplacementStep,
        unless_changed: Option<u64>,
    ) -> Result<ProposalOutcome, Error> {
        let bytes = match &step.part {
            Part::Bytes { bytes, .. } => bytes.len(),
            _ => BACKLOG_UNIT_BYTES,
        };
        let is_commit = matches!(step.part, Part::Commit { .. });
        let proposed = self.submit(WriteItem::Step(step, unless_changed), bytes, None).await?;

        if is_commit && proposed.outcome.error.is_none() {
            let signature = ClientScope::current().signature();
            tracing::info!(component = "store", "a load has replaced the database{signature}");
        }
        Ok(proposed)
    }

    /// Proposes an entry of about `bytes` for the transaction that holds the write lock, and waits for its outcome.
    ///
    /// # Errors
    /// See [`Error`].
    pub(crate) async fn propose_locked(
        &self,
        work: Work,
        bytes: usize,
    ) -> Result<ProposalOutcome, Error> {
        self.enqueue(WriteItem::Locked(work), bytes, Instant::now(), None).await
    }

    /// Like [`Self::propose_locked`], for a group. All members have the returned outcome.
    ///
    /// # Errors
    /// See [`Error`]. Nothing is appended if the tag of any member was revoked.
    pub(crate) async fn propose_group(
        &self,
        members: Vec<GroupMember>,
        bytes: usize,
    ) -> Result<ProposalOutcome, Error> {
        self.enqueue(WriteItem::Group(members), bytes, Instant::now(), None).await
    }

    /// Proposes a new registry of the mounts in this term only, without waiting for the write lock.
    ///
    /// # Errors
    /// See [`Error`].
    pub(crate) async fn propose_mounts(&self, state: MountState, term: u64) -> Result<(), Error> {
        let item = WriteItem::Mounts(state, Tag { term, ..Tag::default() });
        self.enqueue(item, 0, Instant::now(), None).await.map(drop)
    }

    /// Proposes a new time zone.
    ///
    /// # Errors
    /// See [`Error`].
    pub(crate) async fn propose_zone(&self, zone: Zone) -> Result<(), Error> {
        self.submit(WriteItem::Zone(zone), 0, None).await.map(drop)
    }

    /// Proposes that all members remove the writes up to this time from their history.
    ///
    /// # Errors
    /// See [`Error`].
    pub(crate) async fn forget_history(&self, until_ms: i64) -> Result<(), Error> {
        self.submit(WriteItem::ForgetHistory(until_ms), 0, None).await.map(drop)
    }

    /// Ensures that an attempt is not passed to Raft after this returns.
    pub(super) async fn revoke(&self, tag: Tag) {
        self.revoked.lock().await.insert(tag);
    }

    /// Keeps all entries from being proposed until the result is dropped.
    #[cfg(test)]
    pub(crate) async fn stall(&self) -> impl Sized {
        self.revoked.lock().await
    }

    /// A number that changes with each write this node proposes, and differs between leaders and terms.
    pub(crate) fn change_mark(&self) -> u64 {
        self.write_count.mark()
    }

    /// Waits until no script is being loaded and no transaction holds the write lock, then queues the item.
    async fn submit(
        &self,
        item: WriteItem,
        bytes: usize,
        timeout: Option<Duration>,
    ) -> Result<ProposalOutcome, Error> {
        let statements = match &item {
            WriteItem::Request(request, ..) | WriteItem::Conditional(request, ..) => {
                request.statements.as_slice()
            }
            _ => &[],
        };
        self.limits.check(statements, bytes)?;
        let since = Instant::now();
        if !matches!(item, WriteItem::Step(..) | WriteItem::Conditional(..)) {
            self.wait_for_holds(timeout).await?;
        }
        let _shared = match self.gate.try_share() {
            Some(shared) => shared,
            None => self.gate.share(timeout).await?,
        };
        let tag = item.tag();
        let turn = item.turn();
        let mut proposed = self.enqueue(item, bytes, since, timeout).await?;
        let Some(request) = proposed.deferred.take() else { return Ok(proposed) };
        Box::pin(self.enqueue(WriteItem::Deferred(request, tag, turn), bytes, since, timeout)).await
    }

    /// Waits until no hold blocks writes.
    ///
    /// # Errors
    /// [`Error::Loading`] after `timeout`, or after the node's own limit.
    pub(crate) async fn wait_for_holds(&self, timeout: Option<Duration>) -> Result<(), Error> {
        self.holds.wait_until_released(self.enqueue_timeout(timeout)).await
    }

    fn enqueue_timeout(&self, timeout: Option<Duration>) -> Duration {
        timeout.map_or(self.enqueue_timeout, |timeout| timeout.min(self.enqueue_timeout))
    }

    /// Queues an item that arrived at `since`, and waits for its outcome.
    async fn enqueue(
        &self,
        item: WriteItem,
        bytes: usize,
        since: Instant,
        timeout: Option<Duration>,
    ) -> Result<ProposalOutcome, Error> {
        let is_exclusive = match &item {
            WriteItem::Request(request, ..) => {
                mentions_rollback(request) || matches!(request.mode, Mode::Chain { .. })
            }
            _ => true,
        };
        let deadline = timeout.map(|timeout| since + timeout);
        let units = u32::try_from(bytes / BACKLOG_UNIT_BYTES + 1).unwrap_or(u32::MAX);
        let permit = Arc::clone(&self.backlog).acquire_many_owned(units.min(self.backlog_units));
        let enqueue_timeout = self.enqueue_timeout(timeout);
        let permit = match tokio::time::timeout(enqueue_timeout, permit).await {
            Ok(Ok(permit)) => permit,
            Ok(Err(_)) => return Err(Error::ShuttingDown),
            Err(_) if enqueue_timeout < self.enqueue_timeout => {
                return Err(Error::DeadlineExceeded);
            }
            Err(_) => return Err(Error::EnqueueTimeout),
        };
        let (response, mut outcome) = oneshot::channel();
        let waiter = Waiter { response, _backlog_permit: permit, turn: item.turn() };
        let claim = ClaimOnDrop(Claim::default());
        let claimed = claim.0.clone();
        let scope = item.scope();
        let origin = scope.origin().cloned();
        let may_change_schema = item.may_change_schema();
        let proposal = Proposal {
            item,
            origin,
            bytes,
            since,
            deadline,
            is_exclusive,
            may_change_schema,
            claim: claimed,
            waiter,
        };
        // The request is counted before it is queued: the task may take it out at once, and the count must not fall
        // below zero.
        self.pipeline.request_queued();
        self.queue.send(proposal).map_err(|_| Error::ShuttingDown)?;
        let wait_result = match deadline {
            Some(deadline) => tokio::select! {
                biased;
                wait_result = &mut outcome => wait_result,
                () = tokio::time::sleep_until(deadline) => {
                    if claim.0.take() {
                        return Err(Error::DeadlineExceeded);
                    }
                    outcome.await
                }
            },
            None => outcome.await,
        };
        if let Ok(Ok(proposed)) = &wait_result
            && proposed.outcome.error.is_none()
            && !proposed.outcome.is_deferred
        {
            scope.add_request(
                WriteId::of_request(proposed.index, proposed.request),
                &proposed.outcome,
            );
        }
        wait_result.unwrap_or_else(|_| {
            Err(Error::OutcomeUnknown(
                "the node stopped while the write was in progress".to_owned(),
            ))
        })
    }
}

struct BatchLoop {
    grant_check: GrantCheck,
    write_count: WriteCount,
    waiting: mpsc::UnboundedReceiver<Proposal>,
    consensus: Consensus,
    stamper: Stamper,
    space: Arc<ClusterSpace>,
    metrics: Arc<Metrics>,
    pipeline: Arc<Pipeline>,
    disruptive: Arc<Mutex<DisruptiveStatements>>,
    in_flight: InFlight,
    revoked: Arc<tokio::sync::Mutex<RevokedAttempts>>,
    /// Notified when this node has lost leadership.
    leadership_loss: Arc<Notify>,
}

/// An entry that is not stamped yet.
struct EntryDraft {
    work: Work,
    bytes: u64,
    /// One element per request.
    tags: Vec<Option<Tag>>,
    origins: Vec<Origin>,
    /// One element per request, except that a group has one waiter.
    waiters: Vec<Waiter>,
    schema_use: SchemaUse,
}

impl BatchLoop {
    async fn run(mut self) {
        let mut next = None;
        loop {
            let first = match next.take() {
                Some(proposal) => proposal,
                None => match self.waiting.recv().await {
                    Some(proposal) => proposal,
                    None => return,
                },
            };
            // The batch grows while this waits for a slot: this is how its size adapts to the load.
            let Some(slot) = self.slot().await else {
                self.refuse(first, &mut next);
                continue;
            };
            long_entry::wait_for_applier(&self.space.state.health, &self.space.replication).await;
            let batch = self.collect(first, &mut next);
            self.pipeline.requests_taken(batch.len());
            let (batch, schema_use) = self.check_grants(batch).await;
            self.send(batch, schema_use, slot).await;
        }
    }

    /// Refuses the writes that their grants do not allow, and returns the other proposals.
    async fn check_grants(&mut self, batch: Vec<Proposal>) -> (Vec<Proposal>, SchemaUse) {
        if batch.iter().any(|proposal| proposal.may_change_schema) {
            return (batch, SchemaUse::MayChange);
        }
        if !batch.iter().any(Proposal::is_restricted) {
            return (batch, SchemaUse::Independent);
        }

        let mark = self.grant_check.settle(&self.consensus, &self.revoked).await;
        let schema_use =
            mark.as_ref().map_or(SchemaUse::Independent, |it| SchemaUse::CheckedAt(*it));
        let checks = move |readers: &Readers| {
            let mut allowed = Vec::with_capacity(batch.len());
            for proposal in batch {
                let verdict = match &mark {
                    Err(error) if proposal.is_restricted() => Err(error.clone()),
                    _ => proposal.check_grants(readers),
                };
                match verdict {
                    Ok(()) => allowed.push(proposal),
                    Err(error) => proposal.refuse(error),
                }
            }
            allowed
        };
        (self.grant_check.run(checks).await.unwrap_or_default(), schema_use)
    }

    /// Waits for a slot in the pipeline; `None` if this node has lost leadership.
    async fn slot(&self) -> Option<Slot> {
        loop {
            tokio::select! {
                biased;
                slot = self.pipeline.slot() => return Some(slot),
                // The notification may be old, and this node may be the leader again.
                () = self.leadership_loss.notified() => if !self.consensus.leads() {
                    return None;
                }
            }
        }
    }

    /// Fails all queued requests as not done, because there is no leader.
    fn refuse(&mut self, first: Proposal, next: &mut Option<Proposal>) {
        let rest = next.take().into_iter();
        let waiting = std::iter::from_fn(|| self.waiting.try_recv().ok());
        for proposal in std::iter::once(first).chain(rest).chain(waiting) {
            self.pipeline.requests_taken(1);
            proposal.refuse(Error::LeaderNotFound);
        }
    }

    /// Takes queued requests that may share an entry with `first`. The first one that may not is left in `next`.
    fn collect(&mut self, first: Proposal, next: &mut Option<Proposal>) -> Vec<Proposal> {
        let mut bytes = first.bytes;
        let is_exclusive = self.needs_own_entry(&first);
        let mut has_schema_change = first.may_change_schema;
        let mut has_restricted = first.is_restricted();
        let mut batch = vec![first];
        let max_requests = lock(&self.disruptive).next_batch_limit(BATCH_REQUESTS_MAX);
        while !is_exclusive && batch.len() < max_requests && bytes < BATCH_BYTES_MAX {
            let Ok(proposal) = self.waiting.try_recv() else { break };
            has_schema_change |= proposal.may_change_schema;
            has_restricted |= proposal.is_restricted();
            if bytes + proposal.bytes > BATCH_BYTES_MAX
                || self.needs_own_entry(&proposal)
                || (has_schema_change && has_restricted)
            {
                *next = Some(proposal);
                break;
            }
            bytes += proposal.bytes;
            batch.push(proposal);
        }
        batch
    }

    fn needs_own_entry(&self, proposal: &Proposal) -> bool {
        proposal.is_exclusive
            || matches!(&proposal.item, WriteItem::Request(request, ..)
                if lock(&self.disruptive).contains(request))
    }

    /// Builds an entry from the requests that were neither cancelled nor revoked, and proposes it.
    async fn send(&self, batch: Vec<Proposal>, schema_use: SchemaUse, slot: Slot) {
        let now = Instant::now();
        let bytes = batch.iter().map(|proposal| proposal.bytes as u64).sum();
        let mut requests = Vec::with_capacity(batch.len());
        let mut waiters = Vec::with_capacity(batch.len());
        let (mut work, mut tags, mut origins) = (None, Vec::new(), Vec::new());
        let (revoked, term) = (self.revoked.lock().await, self.consensus.term());
        for Proposal { item, origin, since, deadline, claim, waiter, .. } in batch {
            if !claim.take() {
                // The client was already told that the deadline passed, or has gone.
                continue;
            }
            if deadline.is_some_and(|deadline| deadline <= now) {
                waiter.respond(Err(Error::DeadlineExceeded));
                continue;
            }
            let tag = item.tag();
            if tag.is_some_and(|tag| tag.term != term || revoked.contains(&tag)) {
                waiter.respond(Err(Error::LeaderNotFound));
                continue;
            }
            match item {
                WriteItem::Conditional(.., mark) if mark != self.write_count.mark() => {
                    waiter.respond(Err(Error::conflict(STALE_MARK)));
                    continue;
                }
                WriteItem::Request(request, ..)
                | WriteItem::Deferred(request, ..)
                | WriteItem::Conditional(request, ..) => requests.push(request),
                WriteItem::Maintenance(maintenance, _) => {
                    work = Some(Work::Maintenance(maintenance));
                }
                WriteItem::Step(_, Some(mark)) if mark != self.write_count.mark() => {
                    waiter.respond(Err(Error::DatabaseChanged));
                    continue;
                }
                WriteItem::ForgetHistory(until_ms) => work = Some(Work::ForgetHistory(until_ms)),
                WriteItem::Zone(zone) => work = Some(Work::Zone(zone)),
                WriteItem::Locked(locked) => work = Some(locked),
                WriteItem::Group(members) => {
                    let mut transactions = Vec::with_capacity(members.len());
                    for member in members {
                        transactions.push(member.transaction);
                        tags.push(Some(member.tag));
                        origins.push(member.origin);
                    }
                    work = Some(Work::Group(transactions));
                    waiters.push(waiter);
                    continue;
                }
                WriteItem::Mounts(state, _) => work = Some(Work::Mounts(state)),
                WriteItem::Step(step, _) => work = Some(Work::Replace(step)),
            }
            self.metrics.write_times.queue.observe(now - since);
            if let Some(origin) = origin {
                origins.resize_with(waiters.len(), Origin::default);
                origins.push(origin);
            }
            waiters.push(waiter);
            tags.push(tag);
        }
        drop(revoked);
        if !waiters.is_empty() {
            let work = work.unwrap_or(Work::Batch(requests));
            self.propose(EntryDraft { work, bytes, tags, origins, waiters, schema_use }, slot)
                .await;
        }
    }

    /// Stamps an entry, and proposes it if the log has space.
    async fn propose(&self, draft: EntryDraft, slot: Slot) {
        let EntryDraft { work, bytes, tags, origins, waiters, schema_use } = draft;
        let writes = match &work {
            Work::Replace(step) => matches!(step.part, Part::Commit { .. }),
            Work::ForgetHistory(_) | Work::Mounts(_) | Work::Zone(_) => false,
            Work::Batch(_)
            | Work::Maintenance(_)
            | Work::Transaction(_)
            | Work::Group(_)
            | Work::Undo(_)
            | Work::Pages(_) => true,
        };
        let write_count = writes.then(|| self.write_count.clone());
        self.metrics.batches.add(1);
        self.metrics.batched_requests.add(tags.len() as u64);
        let tagged: Vec<Tag> = tags.iter().flatten().copied().collect();
        let logged = if tagged.is_empty() {
            Vec::new()
        } else {
            tags.iter().map(|tag| tag.unwrap_or_default()).collect()
        };
        let (rules, may_lead) = self.consensus.rules_for(self.stamper.environment().sqlite());
        if work.runs_sql() && !may_lead || work.needs_rules_12() && rules < RULES_12 {
            return Waiter::refuse_all(waiters, &Error::LeaderNotFound);
        }
        let payload = match self.space.allowance_for(&work, bytes) {
            Ok(disk) => self.stamper.stamp(work, logged, origins, rules, disk),
            Err(error) => return Waiter::refuse_all(waiters, &error),
        };
        debug_assert!(
            payload.command().is_ok_and(|command| command
                .sqlite()
                .is_none_or(|it| it == self.stamper.environment().sqlite())),
            "an entry names the SQLite under which it was proposed"
        );
        if !has_capacity(&self.space.replication.log, payload.bytes().len() as u64).await {
            return Waiter::refuse_all(waiters, &self.space.state.health.disk_full());
        }
        let recorder = DisruptionRecorder {
            command: payload.command().ok(),
            memory: Arc::clone(&self.disruptive),
        };
        let retry_deadline = Instant::now() + LEASE_TIMEOUT;
        let waiters = self.in_flight.enter(waiters);
        let metrics = Arc::clone(&self.metrics);
        let entry = PendingEntry {
            payload,
            tags: tagged,
            schema_use,
            schema_changes: self.grant_check.changes.clone(),
            revoked: Arc::clone(&self.revoked),
            waiters,
            recorder,
            write_count,
            metrics,
            retry_deadline,
        };
        entry.start(self.consensus.clone(), slot).await;
    }
}
