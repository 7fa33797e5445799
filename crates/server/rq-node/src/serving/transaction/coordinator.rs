//! Drives an open transaction from its session's node: keeps the transcript, calls the leader, and resolves the commit.

mod precautions;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use rq_sql::{ErrorKind, Rights, Statement, access::Access, classify::begins_with};
use rq_sqlite::{
    Counters, RecordedStep, SessionState, Snapshot, StepResult, TransactionStep, Transcript,
};
use rq_sync::lock;
use tokio::time::Instant;

use super::{
    Transactions,
    contention::{Assessment, StatementKind},
    error::{self, SessionError},
    listing::Listing,
    outcome::{CommitState, TransactionOutcome},
    protocol::{Action, ConcurrentCall, DryRunPosition, LeaderCall, Reply, Wait},
    result::{Output, RowSink, StatementOutput},
};
use crate::{
    Error, Level, Request, Route, TransactionState,
    base::{command::size, identity},
    serving::read::{LongEntryPolicy, snapshot::SnapshotRead},
};

/// How often a statement is tried again because other entries intervene or its snapshot is closed. Both are rare.
const ATTEMPTS_MAX: usize = 16;
/// The bytes that a statement takes in the transcript besides its text and its parameters.
const STEP_BYTES: usize = 64;
/// A concurrent transaction with more statements or bytes continues under the write lock, because
/// each of its statements sends and repeats all earlier ones.
const CONCURRENT_STATEMENTS_MAX: usize = 100;
const CONCURRENT_BYTES_MAX: usize = 256 * 1024;
/// The writes that need no lock. All others change the schema or the header of the database.
const ROW_WRITES: [&str; 5] = ["insert", "update", "delete", "replace", "with"];
/// How long a ROLLBACK waits for the leader to release reserved IDs.
const ROLLBACK_TIMEOUT: Duration = Duration::from_secs(1);

/// The permissions of a statement's sender, and the options with which the statement runs.
#[derive(Clone, Debug)]
pub struct Caller {
    /// The credentials, and the timeout for other nodes.
    pub route: Route,
    /// The level of reads outside a transaction. The snapshot of a transaction is linearizable unless this is none.
    pub level: Level,
    /// What the statements may do.
    pub rights: SessionRights,
    /// Whether a transaction that begins now releases the write lock after every statement, so that a person can take
    /// their time. Such a transaction reports no rowids, because they may change until it commits.
    pub releases_lock: bool,
    /// Whether the transaction keeps the write lock beyond the usual limits (`/lock/hold/`).
    pub holds_lock: bool,
    /// How a transaction begins, for clients that cannot choose their BEGIN statement.
    pub begin: BeginOption,
}

/// What the statements of a session may do, by the users of its node.
#[derive(Clone, Debug)]
pub struct SessionRights {
    /// The rights of the statements that only read.
    pub reads: Rights,
    /// The rights of writes; `None` if the user may not write.
    pub writes: Option<Rights>,
}

impl SessionRights {
    /// The rights to run any statement.
    pub const UNRESTRICTED: Self =
        Self { reads: Rights::Unrestricted, writes: Some(Rights::Unrestricted) };
}

impl Caller {
    /// Whether the user may write at all.
    pub fn may_write(&self) -> bool {
        self.rights.writes.is_some()
    }
}

/// A client's choice for all its transactions that may write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BeginOption {
    /// Each transaction begins as its statement says.
    AsWritten,
    /// A deferred BEGIN takes the write lock.
    Immediate,
    /// Every transaction is concurrent.
    Concurrent,
}

/// The ways to begin a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Begin {
    /// `BEGIN [DEFERRED]`.
    Deferred,
    /// `BEGIN IMMEDIATE`, or `EXCLUSIVE`, which is the same in WAL mode.
    Immediate,
    /// `BEGIN CONCURRENT`.
    Concurrent,
    /// libSQL's `BEGIN [TRANSACTION] READONLY`.
    ReadOnly,
    /// A SAVEPOINT outside a transaction. Releasing that savepoint commits.
    Savepoint,
}

/// An open transaction. Dropping the coordinator rolls the transaction back.
pub(crate) struct Coordinator {
    transactions: Arc<Transactions>,
    listing: Arc<Listing>,
    transcript: Transcript,
    /// The encoded size of the transcript.
    bytes: usize,
    /// The number of parameters in the transcript.
    parameters: usize,
    /// The memory that the transcript takes.
    pub(crate) memory_bytes: usize,
    /// The index at which the transcript last ran.
    valid_at: Option<u64>,
    phase: Phase,
    /// Whether statements run on the leader without the write lock.
    is_concurrent: bool,
    /// Whether the transaction has stopped being concurrent since its last successful call.
    has_yet_to_lock: bool,
    /// Whether the transaction has read every write that was acknowledged before it began.
    has_fresh_snapshot: bool,
    /// The statements of this transaction that have recently caused conflicts in others.
    assessments: BTreeMap<StatementKind, Assessment>,
    /// The only wait of the transaction in queues, and the position of its statement.
    wait: Option<(Wait, usize)>,
    commit: CommitState,
    /// The names of the open savepoints, outermost first.
    pub(crate) savepoints: Vec<String>,
    pub(crate) begin: Begin,
    /// The session's counters after the last statement.
    pub(crate) counters: Counters,
}

/// The phase of a transaction, which determines where its statements run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    /// Statements run on a snapshot of this node.
    Reading,
    /// The leader was called, but no response has arrived.
    Calling,
    /// Statements run on the leader.
    OnLeader,
    /// A statement has written.
    Written,
}

impl Coordinator {
    /// Begins a transaction, without a snapshot or a lock. `settings` are the session's PRAGMA statements.
    pub(crate) fn new(
        transactions: Arc<Transactions>,
        begin: Begin,
        session: SessionState,
        settings: Vec<Statement>,
        caller: &Caller,
    ) -> Result<Self, Error> {
        transactions.base.options.check_own_database()?;
        let id = identity::random(transactions.stamper.environment());
        let user = caller.route.credentials.as_ref().map(|it| it.username().to_owned());
        let is_concurrent = begin == Begin::Concurrent || caller.begin == BeginOption::Concurrent;
        let mut transcript = Transcript::new(id, session, caller.releases_lock);
        transcript.reserves_ids = is_concurrent;
        let mut this = Self {
            listing: transactions.listings.add(id, user),
            transactions,
            transcript,
            is_concurrent,
            has_yet_to_lock: false,
            has_fresh_snapshot: false,
            assessments: BTreeMap::new(),
            wait: None,
            bytes: 0,
            parameters: 0,
            memory_bytes: 0,
            commit: CommitState::NoneOutstanding,
            valid_at: None,
            phase: Phase::Reading,
            savepoints: Vec::new(),
            begin,
            counters: session.counters,
        };
        for setting in settings {
            this.record_unchecked(setting);
        }
        Ok(this)
    }

    /// Whether BEGIN must take the write lock. While a member lacks concurrent transactions, they
    /// act as BEGIN IMMEDIATE.
    pub(crate) fn locks_at_begin(&self, caller: &Caller) -> bool {
        let intends_to_write = match self.begin {
            Begin::Immediate | Begin::Concurrent => true,
            Begin::Deferred => caller.begin != BeginOption::AsWritten,
            Begin::ReadOnly | Begin::Savepoint => false,
        };
        intends_to_write && caller.may_write() && !self.is_concurrent
    }

    /// Rolls back, and waits for the release of reserved IDs, so that the next insert leaves no gap.
    pub(crate) async fn roll_back(mut self: Box<Self>) {
        if self.transcript.steps().iter().any(|record| !record.step.ids.is_empty())
            && let Some(release) = self.transactions.release(self.transcript.id)
        {
            // The leader need not be told again when the coordinator is dropped.
            self.phase = Phase::Reading;
            drop(tokio::time::timeout(ROLLBACK_TIMEOUT, release).await);
        }
    }

    /// Continues a concurrent transaction under the write lock. Its IDs stay reserved.
    fn fall_back_to_lock(&mut self) {
        if std::mem::take(&mut self.is_concurrent) {
            self.transactions.base.metrics.transactions.lock_fallbacks.add(1);
            self.has_yet_to_lock = true;
        }
    }

    /// Takes the write lock now, for BEGIN IMMEDIATE.
    pub(crate) async fn lock(&mut self, caller: &Caller) -> Result<(), SessionError> {
        self.listing.begin_statement("BEGIN IMMEDIATE", TransactionState::Writing);
        let result = async {
            self.settle_earlier_writes(caller).await?;
            self.call(Action::Lock, caller).await
        };
        let result = result.await;
        lock(&self.listing.activity).idle_since = Some(Instant::now());
        result.map(drop)
    }

    /// Runs a statement; `access` is `None` for one that controls savepoints. Takes `sink` if it passes rows to it.
    pub(crate) async fn run(
        &mut self,
        statement: Statement,
        access: Option<Access>,
        caller: &Caller,
        sink: &mut Option<RowSink>,
    ) -> Result<StatementOutput, SessionError> {
        self.check_size(&statement)?;
        let writes = access == Some(Access::Write);
        if writes && self.begin == Begin::ReadOnly {
            let message = "attempt to write a readonly database: the transaction is READONLY";
            return Err(SessionError::statement(ErrorKind::ReadOnly, message));
        }
        let must_wait = self.take_precaution(&statement, caller);
        let on_leader = writes || must_wait || self.phase >= Phase::OnLeader;
        let state = if on_leader { TransactionState::Writing } else { TransactionState::Reading };
        let listing = Arc::clone(&self.listing);
        listing.begin_statement(&statement.sql, state);
        if self.has_started() {
            crate::ClientScope::current().mark_admitted();
        }
        let run = async {
            if access == Some(Access::Query) {
                self.settle_earlier_writes(caller).await?;
            }
            match access {
                _ if on_leader => self.run_on_leader(statement, access, caller).await,
                Some(_) => self.read(statement, false, caller, sink.take()).await,
                None => {
                    self.record_unchecked(statement);
                    Ok(StatementOutput::default())
                }
            }
        };
        let result = tokio::select! {
            biased;
            () = listing.abort_signal.notified() => Err(error::aborted_by_operator()),
            result = run => result,
        };
        lock(&listing.activity).idle_since = Some(Instant::now());
        result
    }

    /// At the level strong, waits for the writes that have reached the leader, unless the
    /// transaction has read or locked anything yet.
    async fn settle_earlier_writes(&self, caller: &Caller) -> Result<(), Error> {
        if caller.level != Level::Strong || self.has_started() || self.phase != Phase::Reading {
            return Ok(());
        }
        Box::pin(self.transactions.reads.settle(&caller.route)).await
    }

    /// Compiles a statement that is not a PRAGMA, and returns its columns.
    pub(crate) async fn describe(
        &mut self,
        sql: &str,
        caller: &Caller,
    ) -> Result<StatementOutput, SessionError> {
        if self.phase < Phase::OnLeader {
            return self.read(Statement::new(sql), true, caller, None).await;
        }
        self.call_for_result(Action::Describe(sql.to_owned()), caller).await?.result.try_into()
    }

    /// Whether the transaction has a snapshot or a dry run, in which the schema may differ from the current one.
    pub(crate) fn has_started(&self) -> bool {
        self.valid_at.is_some()
    }

    /// Whether a COMMIT may have taken effect, so that the transaction must not continue.
    pub(crate) fn is_in_doubt(&self) -> bool {
        self.commit == CommitState::InDoubt
    }

    /// Aborts the transaction for `reason`.
    pub(crate) fn end(self, reason: String) -> TransactionOutcome {
        self.commit.outcome(reason)
    }

    /// Whether an operator has aborted the transaction on this node.
    pub(crate) fn is_aborted(&self) -> bool {
        self.listing.is_aborted()
    }

    /// Commits. If the future is dropped, the transaction may be left [in doubt](Self::is_in_doubt).
    pub(crate) async fn commit(&mut self, caller: &Caller) -> Result<(), SessionError> {
        if self.listing.is_aborted() {
            return Err(error::aborted_by_operator());
        }
        // A transaction without writes is serialized where its results were last valid.
        if self.phase == Phase::Written {
            self.call(Action::Commit, caller).await?;
            debug_assert_eq!(self.commit, CommitState::Committed);
            self.report_commit();
        }
        self.transactions.base.metrics.transactions.committed.add(1);
        Ok(())
    }

    /// Appends a statement whose result does not depend on the database, without running it yet.
    fn record_unchecked(&mut self, statement: Statement) {
        let step = self.transactions.stamper.step(statement);
        self.record(RecordedStep { step, digest: None, rowid: None, has_effect: true });
    }

    fn record(&mut self, record: RecordedStep) {
        (self.bytes, self.parameters) = self.size_with(&record.step.statement);
        self.memory_bytes += memory_bytes(&record.step.statement);
        for range in &record.step.ids {
            let bytes = size_of_val(range) + range.table.len();
            self.bytes += bytes;
            self.memory_bytes += bytes;
        }
        self.transcript.push(record);
    }

    /// The bytes and the parameters of the transcript with one more statement.
    fn size_with(&self, statement: &Statement) -> (usize, usize) {
        (self.bytes + size(statement) + STEP_BYTES, self.parameters + statement.parameters.len())
    }

    /// Checks the transaction against the size limits of one request, because it becomes one log entry.
    fn check_size(&self, statement: &Statement) -> Result<(), SessionError> {
        let limits = &self.transactions.base.options.limits;
        let write_limits = &self.transactions.base.write_limits;
        let (bytes, parameters) = self.size_with(statement);
        let limit = if self.transcript.steps().len() >= limits.statements_max {
            format!("{} statements (-limit-statements)", limits.statements_max)
        } else if bytes > write_limits.request_bytes_max() {
            format!("{} bytes of SQL and parameters", write_limits.request_bytes_max())
        } else if parameters > write_limits.parameters_max() {
            format!("{} parameters", write_limits.parameters_max())
        } else {
            return Ok(());
        };
        let message = format!(
            "statement not run: its transaction would have more than {limit}; commit, and continue in a new one"
        );
        Err(SessionError::statement(ErrorKind::TooBig, message))
    }

    async fn run_on_leader(
        &mut self,
        statement: Statement,
        access: Option<Access>,
        caller: &Caller,
    ) -> Result<StatementOutput, SessionError> {
        if self.is_concurrent
            && (self.transcript.steps().len() >= CONCURRENT_STATEMENTS_MAX
                || self.size_with(&statement).0 > CONCURRENT_BYTES_MAX
                || (access == Some(Access::Write) && !begins_with(&statement.sql, &ROW_WRITES)))
        {
            self.fall_back_to_lock();
        }
        let step = self.transactions.stamper.step(statement);
        let StepResult { mut result, has_effect, .. } =
            self.call_for_result(Action::Run(step), caller).await?;
        // A query writes if it calls a function that does.
        if access == Some(Access::Write) || (access == Some(Access::Query) && has_effect) {
            self.phase = Phase::Written;
        }

        if let Some(details) = result.details.as_mut().filter(|_| self.transcript.hides_rowids) {
            details.last_insert_id = None;
        }
        result.try_into()
    }

    async fn call_for_result(
        &mut self,
        action: Action,
        caller: &Caller,
    ) -> Result<StepResult, SessionError> {
        let result = self.call(action, caller).await?;
        Ok(result.ok_or_else(|| Error::internal("the leader returned no result"))?)
    }

    /// Calls the leader until `action` is done. A statement that has run is appended to the transcript.
    async fn call(
        &mut self,
        action: Action,
        caller: &Caller,
    ) -> Result<Option<StepResult>, SessionError> {
        debug_assert_eq!(self.commit, CommitState::NoneOutstanding);
        let is_first = self.phase < Phase::OnLeader;
        let needs_confirmation = is_first && !self.has_fresh_snapshot;
        let mut sends_transcript = is_first || self.is_concurrent;
        let mut has_lock = false;
        self.phase = self.phase.max(Phase::Calling);
        for _ in 0..ATTEMPTS_MAX {
            let call = LeaderCall {
                id: self.transcript.id,
                node: self.transactions.base.identity.name.clone(),
                fingerprint: self.transcript.fingerprint(),
                transcript: sends_transcript.then(|| self.transcript.clone()),
                valid_at: self.valid_at,
                releases_lock: self.transcript.hides_rowids,
                holds_lock: caller.holds_lock,
                concurrent: self.is_concurrent.then_some(ConcurrentCall {
                    needs_confirmation,
                    tag: None,
                    wait: self.next_wait(),
                }),
                action: action.clone(),
            };
            let may_wait = self.may_wait() && !has_lock;
            let reply = match action {
                Action::Commit => self.send_commit(call, may_wait, &caller.route).await?,
                _ => Box::pin(self.transactions.call(call, may_wait, &caller.route)).await?,
            };

            // The leader keeps the lock for a call that it asks to be repeated, so the repetition
            // must not queue behind the writes that wait for that lock.
            has_lock = !self.is_concurrent;
            match reply {
                Reply::SendTranscript => sends_transcript = true,
                Reply::TakeLock => self.fall_back_to_lock(),
                Reply::Rebased(position) => self.record_position(position),
                Reply::Done(position, result) => {
                    let stamp = position.stamp;
                    self.record_position(position);
                    if let (Action::Run(mut step), Some(result)) = (action, &result) {
                        if let Some(stamp) = stamp {
                            step.clock_ms = stamp.clock_ms;
                            step.seed = stamp.seed;
                        }
                        self.record(result.record(step));
                    }
                    return Ok(result);
                }
                Reply::Conflict(error, step) => {
                    self.report_conflict(step);
                    return Err(SessionError::Aborted(error));
                }
                Reply::Committed(rowid) => {
                    self.record_final_rowid(rowid);
                    return Ok(None);
                }
            }
        }
        Err(Error::Overloaded.into())
    }

    /// Updates `last_insert_rowid()` after a commit, in which a hidden rowid may have changed. If
    /// the leader's response was lost, only a rowid that the commit has validated is kept.
    fn record_final_rowid(&mut self, final_rowid: Option<i64>) {
        let reported = self.transcript.steps().iter().rev().find_map(|record| record.rowid);
        let validated = reported.unwrap_or(self.transcript.session.counters.last_insert_rowid);
        if let Some(rowid) = final_rowid {
            self.counters.last_insert_rowid = rowid;
        } else if self.is_concurrent && self.counters.last_insert_rowid != validated {
            self.counters.last_insert_rowid = 0;
        }
    }

    /// Sends one COMMIT. If the leader's response is lost, takes the outcome from the log.
    async fn send_commit(
        &mut self,
        call: LeaderCall,
        may_wait: bool,
        route: &Route,
    ) -> Result<Reply, SessionError> {
        self.commit = CommitState::InDoubt;
        let mut reply = Box::pin(self.transactions.call(call, may_wait, route)).await;
        // The commit of a concurrent transaction has already been looked up by its tag.
        if !self.is_concurrent
            && let Err(SessionError::Node(Error::OutcomeUnknown(_))) = reply
        {
            let base = self.valid_at.unwrap_or_default();
            let lookup = self.transactions.find_outcome(self.transcript.id, base, route.timeout);
            reply = match Box::pin(lookup).await {
                // A new entry would fail in the same way.
                TransactionOutcome::NotCommitted(_)
                    if self.transactions.state.engine.parking.is_skipped(base + 1) =>
                {
                    let error = self.transactions.state.engine.parking.skip_error(base + 1);
                    Err(Error::of_entry(error).into())
                }
                TransactionOutcome::NotCommitted(_) => Ok(Reply::SendTranscript),
                outcome => outcome.commit_result().map(|()| Reply::Committed(None)),
            };
        }
        self.commit = match reply {
            Ok(Reply::Committed(_)) => CommitState::Committed,
            Err(SessionError::Node(Error::OutcomeUnknown(_))) => CommitState::InDoubt,
            _ => CommitState::NoneOutstanding,
        };
        reply
    }

    /// Whether the next call must acquire the write lock.
    fn may_wait(&self) -> bool {
        self.phase < Phase::OnLeader
            || self.transcript.hides_rowids
            || self.is_concurrent
            || self.has_yet_to_lock
    }

    /// Records the base and the counters of the leader's dry run, and releases the local snapshot.
    fn record_position(&mut self, DryRunPosition { base, counters, floors, .. }: DryRunPosition) {
        self.transcript.floors = floors;
        self.has_yet_to_lock = false;
        self.valid_at = Some(base);
        self.counters = counters;
        self.phase = self.phase.max(Phase::OnLeader);
        lock(&self.listing.activity).snapshot = None;
    }

    /// Runs a statement on the snapshot, or only `describes` it.
    async fn read(
        &mut self,
        statement: Statement,
        describes: bool,
        caller: &Caller,
        sink: Option<RowSink>,
    ) -> Result<StatementOutput, SessionError> {
        let step: TransactionStep = self.transactions.stamper.step(statement);
        let is_stream = sink.is_some();
        let mut output = Output::new(0, &self.transactions.base, sink);
        for _ in 0..ATTEMPTS_MAX {
            let snapshot = self.snapshot(caller).await?;
            let reads = &self.transactions.reads;
            let read;
            (output, read) = reads
                .read_snapshot(
                    snapshot,
                    step.clone(),
                    &caller.rights.reads,
                    describes,
                    output,
                    is_stream,
                )
                .await?;
            match read {
                SnapshotRead::Ran(step) => self.record(step),
                SnapshotRead::Described => {}
                SnapshotRead::Closed => {
                    lock(&self.listing.activity).snapshot = None;
                    continue;
                }
            }
            return output.finish();
        }
        Err(Error::Overloaded.into())
    }

    /// The transaction's snapshot. If it has none, or lost it, begins one and revalidates the transcript on it.
    async fn snapshot(&mut self, caller: &Caller) -> Result<Arc<Snapshot>, SessionError> {
        if let Some(snapshot) = lock(&self.listing.activity).snapshot.clone() {
            return Ok(snapshot);
        }
        let reads = &self.transactions.reads;
        let mut is_fresh = false;
        if self.valid_at.is_some() {
            self.transactions.base.metrics.transactions.revalidations.add(1);
        } else if caller.level != Level::None
            || (self.is_concurrent && matches!(self.begin, Begin::Immediate | Begin::Concurrent))
        {
            let timeout = caller.route.timeout;
            let barrier = Request::query(Vec::new(), Level::Linearizable, Rights::Unrestricted);
            let barrier = Request { linearizable_timeout: timeout, ..barrier };
            // These two are the ways in which a client checks the outcome of a running write.
            let policy = if caller.level == Level::Strong || self.begin == Begin::Immediate {
                LongEntryPolicy::Wait
            } else {
                LongEntryPolicy::Pass
            };
            reads.locate(&barrier, timeout, policy).await?;
            is_fresh = true;
        }
        let snapshot =
            reads.snapshot(self.transcript.clone(), self.valid_at, &caller.rights.reads).await?;
        let snapshot = Arc::new(snapshot.ok_or_else(error::conflict)?);
        self.valid_at = Some(snapshot.index());
        self.has_fresh_snapshot |= is_fresh;
        lock(&self.listing.activity).snapshot = Some(Arc::clone(&snapshot));
        Ok(snapshot)
    }
}

impl Drop for Coordinator {
    fn drop(&mut self) {
        self.transactions.listings.remove(self.transcript.id);
        if self.phase != Phase::Reading && self.commit != CommitState::Committed {
            self.transactions.release(self.transcript.id);
        }
    }
}

/// The memory that a statement takes in a transcript, in bytes.
pub(crate) fn memory_bytes(statement: &Statement) -> usize {
    size(statement) + size_of::<RecordedStep>() + size_of_val(statement.parameters.as_slice())
}
