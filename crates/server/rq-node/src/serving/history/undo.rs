//! Plans and proposes an undo on the leader.
//!
//! The history is read without the write lock. The lock is held only for the last few entries, the trial and the commit,
//! so other writes wait for a time that depends on the undo alone. Correctness does not depend on the lock: the entry
//! takes effect only directly after the last entry that the plan has seen.
//!
//! Most undos need no trial, because their entry checks everything itself. If such an entry fails, the undo is planned
//! again with a trial, which finds all the rows at fault.

use bytes::Bytes;
use prost::Message as _;
use rq_api::error::Code;
use rq_history::{
    Viewer, WriteId,
    document::{UndoOutcome, UndoReport, UndoRequest},
};
use rq_security::Credentials;
use rq_sql::ErrorKind;
use rq_sqlite::{
    EntryRequest, LocalError, Mode, RULES_12, UndoError, Writer, versioned_extensions,
};
use rq_undo::plan::{Plan, Planner, Selection, UndoEntry};

use super::search::Search;
use crate::{
    Error,
    base::command::Work,
    base::free_space::policy::Claim,
    serving::{
        read::ROUND_TIMEOUT,
        transaction::{Transactions, held_lock::HeldLock},
    },
};

/// How often an undo is planned while other entries keep making the plan outdated.
const ATTEMPTS_MAX: usize = 8;
/// The most rounds in which the planner catches up with new writes before it takes the lock.
const CATCH_UP_ROUNDS: usize = 8;
/// The number of unread entries that is small enough to be read under the lock.
const LOCKED_ENTRIES: u64 = 16;
/// How much of the memory for requests an undo reserves for each byte of its recorded rows.
const RESERVED_PER_ROW_BYTE: usize = 4;

/// The response to a request to undo.
#[derive(Debug)]
pub struct UndoResponse {
    /// The plan or the result.
    pub report: UndoReport,
    /// A line of JSON for each row that a committed undo has skipped.
    pub skipped_rows: Bytes,
}

impl UndoResponse {
    /// The report as a line of JSON, followed by the skipped rows.
    pub fn encode(&self) -> Bytes {
        [&serde_json::to_vec(&self.report).unwrap_or_default()[..], b"\n", &self.skipped_rows]
            .concat()
            .into()
    }

    pub(crate) fn decode(bytes: &Bytes) -> Option<Self> {
        let end = bytes.iter().position(|byte| *byte == b'\n')?;
        Some(Self {
            report: serde_json::from_slice(&bytes[..end]).ok()?,
            skipped_rows: bytes.slice(end + 1..),
        })
    }
}

impl From<UndoReport> for UndoResponse {
    fn from(report: UndoReport) -> Self {
        Self { report, skipped_rows: Bytes::new() }
    }
}

/// One request to undo.
pub(crate) struct Undo<'a> {
    pub(crate) transactions: &'a Transactions,
    pub(crate) request: &'a UndoRequest,
    pub(crate) viewer: Viewer,
    pub(crate) credentials: Option<Credentials>,
}

impl Undo<'_> {
    /// Dropping the future is safe at any point.
    pub(crate) async fn run(self) -> Result<UndoResponse, Error> {
        let Transactions { writes, reads, base, .. } = self.transactions;
        let _planning = base.memory.planner_permit.acquire().await;
        let mut needs_trial = false;
        for _ in 0..ATTEMPTS_MAX {
            writes.admit()?;
            writes.kind.check_accepts_sql()?;
            reads.sync(ROUND_TIMEOUT).await?;
            if let Some(response) = Box::pin(self.attempt(&mut needs_trial)).await? {
                return Ok(response);
            }
        }
        Err(Error::Request(
            Code::Overloaded,
            "nothing was undone, because the schema or the cluster kept changing; try again"
                .to_owned(),
        ))
    }

    /// Returns `None` if nothing was done, and the undo must be planned again.
    async fn attempt(&self, needs_trial: &mut bool) -> Result<Option<UndoResponse>, Error> {
        let Transactions { writes, reads, state, base, .. } = self.transactions;
        let mut search = Search::new(reads, self.credentials.clone());
        let (selection, mut next) = match self.select(&mut search).await? {
            Ok(selected) => selected,
            Err(report) => return Ok(Some((*report).into())),
        };
        // A large undo and a large write do not fit into the memory together.
        let row_bytes = usize::try_from(selection.row_bytes()).unwrap_or(usize::MAX);
        let _reservation = base.memory.admit(row_bytes.saturating_mul(RESERVED_PER_ROW_BYTE))?;
        let mut rejection = selection.rejected(selection.refusal_with_restore(String::new()));
        let failure = |error| match error {
            UndoError::Local(fault) => Err(self.local_failure(&fault)),
            UndoError::Rejected(message) => {
                rejection.refusal.get_or_insert_default().message =
                    format!("SQLite rejects the undo: {message}");
                Ok(Some(rejection.into()))
            }
        };

        let lock = self.lock().await?;
        let (creates, preview) = (selection.creates.clone(), selection.preview_steps());
        let mut planner =
            match self.run_trial(move |writer| writer.schema_for_undo(&creates, &preview)).await? {
                Ok(schema) => Box::new(Planner::new(*selection, schema)),
                Err(error) => return failure(error),
            };
        drop(lock);
        for _ in 0..CATCH_UP_ROUNDS {
            let last = state.progress.applied().index;
            planner = search.scan(planner.filter.clone(), next..=last, planner).await?;
            next = last + 1;
            if state.progress.applied().index < next + LOCKED_ENTRIES {
                break;
            }
        }

        let lock = self.lock().await?;
        let last = self.on_writer(|writer| writer.base()).await?;
        let mut planner = search.scan(planner.filter.clone(), next..=last, planner).await?;
        planner.may_skip_trial =
            !*needs_trial && self.transactions.replication.consensus.rules() >= RULES_12;
        let clock_ms = base.environment.clock.now_ms();
        let Plan { mut report, entry, skipped_rows } =
            match self.run_trial(move |writer| writer.plan_undo(*planner, last, clock_ms)).await? {
                Ok(Some(plan)) => plan,
                Ok(None) => return Ok(None),
                Err(error) => return failure(error),
            };
        if let Some(entry) = entry {
            let Some(id) = self.propose(entry, needs_trial).await? else { return Ok(None) };
            drop(lock);
            writes.hosting.wait_until_visible(id.index).await;
            (report.outcome, report.id) = (UndoOutcome::Done, Some(id));
        }
        Ok(Some(UndoResponse { report, skipped_rows: skipped_rows.into() }))
    }

    /// Finds the writes to revert, and the index of the first. The inner error says why there are none.
    async fn select(
        &self,
        search: &mut Search<'_>,
    ) -> Result<Result<(Box<Selection>, u64), Box<UndoReport>>, Error> {
        let shape = search.shape(&self.request.writes, &self.viewer).await?;
        let selection =
            Selection::new(self.request.clone(), shape, self.viewer.clone(), search.undo_limits());
        let range = search.range(&self.request.writes);
        let mut selection =
            search.scan(selection.filter.clone(), range, Box::new(selection)).await?;
        let survey = match selection.finish() {
            Ok(None) => None,
            Ok(Some(survey)) => Some(
                search.scan(survey.filter.clone(), survey.range.clone(), Box::new(survey)).await?,
            ),
            Err(mut report) => {
                if !self.transactions.state.history.is_enabled() {
                    report.warnings.push(
                        "the leader records no history, because -history-keep is 0".to_owned(),
                    );
                }
                return Ok(Err(report));
            }
        };
        search
            .blocking(move || selection.prepare(survey.as_deref()).map(|first| (selection, first)))
            .await
    }

    /// Returns `None` if another entry came first, or if the entry has failed and `needs_trial`.
    async fn propose(
        &self,
        entry: UndoEntry,
        needs_trial: &mut bool,
    ) -> Result<Option<WriteId>, Error> {
        let Transactions { writes, state, .. } = self.transactions;
        writes.admit()?;
        let bytes = entry.encoded_len();
        if let Err(shortage) = state.space.admit(Claim::Entry, bytes as u64) {
            return Err(Error::disk_full(shortage.free, shortage.required()));
        }
        let expected = entry.base + 1;
        let proposed = writes.batcher.propose_locked(Work::Undo(Box::new(entry)), bytes).await?;
        match proposed.outcome.error {
            None => Ok(Some(WriteId::of_request(proposed.index, 0))),
            Some(_) if proposed.index != expected => Ok(None),
            Some(reason) if reason.kind == ErrorKind::Constraint => {
                *needs_trial = true;
                Ok(None)
            }
            Some(reason) => Err(Error::of_entry(reason)),
        }
    }

    /// Takes the write lock, and gives the writer the rules and the extensions of the next entry.
    async fn lock(&self) -> Result<HeldLock<'_>, Error> {
        let writes = &self.transactions.writes;
        let lock = self.transactions.hold_lock(self.credentials.as_ref()).await?;
        let rules = self.transactions.replication.consensus.rules();
        if !self.on_writer(move |writer| writer.can_dry_run(rules, versioned_extensions())).await? {
            let empty =
                EntryRequest { mode: Mode::Execute, transaction: false, statements: Vec::new() };
            writes.batcher.propose_locked(Work::Batch(vec![empty]), 0).await?;
        }
        Ok(lock)
    }

    async fn on_writer<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Writer) -> T + Send + 'static,
    ) -> Result<T, Error> {
        self.transactions.state.engine.applier.borrow_writer(work).await.ok_or(Error::ShuttingDown)
    }

    /// Runs work on the writer within the disk space that the entry will have.
    async fn run_trial<T: Send + 'static>(
        &self,
        trial: impl FnOnce(&mut Writer) -> T + Send + 'static,
    ) -> Result<T, Error> {
        let limit = self.transactions.writes.space.limit();
        self.on_writer(move |writer| {
            writer.limit_trials(limit);
            trial(writer)
        })
        .await
    }

    fn local_failure(&self, fault: &LocalError) -> Error {
        self.transactions.state.engine.durability.record_failure(fault);
        Error::local(fault)
    }
}
