//! Types of the state machine's input and output: one decoded entry of the replicated log, and what applying it
//! returns.
//!
//! The node and the engine communicate through these types. They contain nothing of Raft except term and index, and
//! nothing specific to the wire format or to this node: two engines that apply the same entries have the same pages
//! afterwards.

pub(crate) mod context;
pub(crate) mod page_commit;
pub(crate) mod shrink_step;

use std::{fmt, time::Duration};

use rq_sql::{
    ErrorKind, Origin, Outcome, RowChange, SqlError, Statement, frozen::messages::SpaceExceeded,
};
use rq_undo::plan::UndoEntry;
use rusqlite::ffi;

use crate::{
    entry::{page_commit::PageCommit, shrink_step::ShrinkStep},
    ids::{IdFloor, IdRange},
    local_time::Zone,
};

/// The [`Details::code`] of a statement whose request was undone because of the size of its results.
pub const RESULTS_TOO_LARGE: i32 = ffi::SQLITE_TOOBIG;

/// The position of an entry in the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EntryId {
    /// The term of the leader that proposed the entry.
    pub term: u64,
    /// The entry's index. The first entry of a log has index 0 or 1; there are no gaps after it.
    pub index: u64,
}

/// One entry, ready to apply.
#[derive(Clone, Copy, Debug)]
pub struct Entry<'a> {
    /// The entry's position in the log.
    pub id: EntryId,
    /// The leader's wall clock when it proposed the entry, in milliseconds since 1970, unadjusted.
    pub clock_ms: i64,
    /// The seed of all randomness in this entry.
    pub seed: [u8; 16],
    /// The settings that can change a result.
    pub settings: Settings,
    /// The apply rules for this entry; ignored for blank and membership entries. A database that has used newer rules
    /// keeps those.
    pub rules: u32,
    /// The extensions that the entry's statements may use.
    pub extensions: &'a [String],
    /// The floors of the IDs that a batch generates. A transaction has its own.
    pub floors: &'a [IdFloor],
    /// The disk space for the entry's statements, if that is limited. Ignored before rules 10.
    pub space: Option<&'a SpaceLimit>,
    /// The operation to apply.
    pub operation: Operation<'a>,
}

/// The leader's settings that can change a result. They are replicated in the entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Settings {
    /// Whether foreign keys are enforced unless the request says otherwise.
    pub foreign_keys: bool,
    /// The resources that each request may use.
    pub budget: Budget,
}

/// The resources that one request may use before its running statement fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Budget {
    /// VM steps of the request, over all its statements; 0 means no limit. When they are used up, the running statement
    /// fails and the following ones are not run. Compiling has a separate budget of the same size, charged by number
    /// and length of the statements.
    pub steps: u64,
    /// Pages the request may add to the database; 0 means no limit.
    pub pages: u64,
    /// The maximum number of bytes that the large values of a running statement may take together; 0 means
    /// [`DEFAULT_MEMORY`](crate::DEFAULT_MEMORY). Must be at least a few dozen megabytes: SQLite's other allocations
    /// depend on the connection's history, which must not determine a result.
    pub memory: u64,
}

/// The disk space of the fullest node that must be able to apply an entry.
///
/// The limit does not depend on the size of the database, so it stays true while earlier entries
/// are in flight. Each node derives the budget from the size at which the entry finds the database.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SpaceLimit {
    /// The node ID, for error messages.
    pub node: String,
    /// How many bytes the database, the WAL and temporary files may take together.
    pub capacity: u64,
}

impl SpaceLimit {
    /// The budget that suffices for ordinary writes.
    const ORDINARY_BYTES: u64 = 16 << 20;
    /// The budget on a disk without any space, which suffices for a page of any size.
    const BYTES_MIN: u64 = 128 << 10;

    /// How many bytes of pages an entry may write, and how many it may hold in temporary files.
    /// This is part of the apply rules.
    ///
    /// An entry needs twice its budget: for the WAL, and first for temporary files, then for the
    /// growth of the database. The rest is for the log, the history and the recorded changes.
    pub fn budget(&self, database_bytes: u64) -> u64 {
        let free = self.capacity.saturating_sub(database_bytes);
        let ordinary = Self::ORDINARY_BYTES.min(free / 5 * 2);
        (free / 3).max(ordinary).max(Self::BYTES_MIN)
    }

    /// The error for a write that exceeds the budget.
    pub fn exceeded(&self, database_bytes: u64) -> SpaceExceeded<'_> {
        let free = self.capacity.saturating_sub(database_bytes);
        SpaceExceeded { node: &self.node, free, budget: self.budget(database_bytes) }
    }
}

/// What an entry does.
#[derive(Clone, Copy, Debug)]
pub enum Operation<'a> {
    /// Only advances the applied index (a leader's first entry, a barrier).
    Blank,
    /// Stores the cluster's membership, opaque to the engine.
    Membership(&'a [u8]),
    /// Runs requests, each independent of the others' failures.
    Batch(&'a [EntryRequest]),
    /// Maintenance of the whole database.
    Maintenance(&'a Maintenance),
    /// Commits an interactive transaction.
    Transaction(&'a EntryTransaction),
    /// Commits concurrent transactions with the same base, in order: either all or none.
    Group(&'a [EntryTransaction]),
    /// Commits the pages of a transaction on a mount.
    Pages(&'a PageCommit),
    /// Replaces the state of the mounts, unless its version is not the next one.
    Mounts(&'a MountState),
    /// Sets the time zone for the entries that follow, and for reads. Needs rules 11.
    Zone(&'a Zone),
    /// Reverts earlier writes.
    Undo(&'a UndoEntry),
}

impl<'a> Operation<'a> {
    /// The interactive transactions that the operation commits.
    pub fn transactions(self) -> &'a [EntryTransaction] {
        match self {
            Self::Transaction(transaction) => std::slice::from_ref(transaction),
            Self::Group(members) => members,
            _ => &[],
        }
    }

    /// The request of an entry that consists of a chain.
    pub fn chain(self) -> Option<&'a EntryRequest> {
        match self {
            Self::Batch([request]) if matches!(request.mode, Mode::Chain { .. }) => Some(request),
            _ => None,
        }
    }

    /// Whether the operation runs SQL, so that rules and extensions matter.
    pub(crate) fn runs_sql(self) -> bool {
        !matches!(self, Self::Blank | Self::Membership(_))
    }
}

/// The replicated state of the mounts, which is kept beside the membership.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct MountState {
    /// The number of changes so far.
    pub version: u64,
    /// The content, opaque to the engine.
    pub bytes: Vec<u8>,
}

impl MountState {
    /// Whether the cluster has never had a mount.
    pub fn is_unused(&self) -> bool {
        self.version == 0
    }
}

/// The writes of an interactive transaction, as its dry run made them.
#[derive(Clone, Debug, PartialEq)]
pub struct EntryTransaction {
    /// The transaction's random ID, by which the session's node recognizes the entry.
    pub id: u64,
    /// The index of the last entry that the dry run saw. The transaction takes effect only as the next entry.
    pub base: u64,
    /// The state of the session when the transaction began.
    pub session: SessionState,
    /// The statements, each with whether it failed. A failed statement may keep rows (`OR FAIL`).
    pub steps: Vec<(TransactionStep, bool)>,
    /// The floors of the IDs that the statements have not recorded.
    pub floors: Vec<IdFloor>,
}

/// A statement of an interactive transaction, with the clock and the randomness that it sees.
#[derive(Clone, Debug, PartialEq)]
pub struct TransactionStep {
    /// The SQL, which is exactly one statement, and its parameters.
    pub statement: Statement,
    /// The time that the statement sees, in milliseconds since 1970.
    pub clock_ms: i64,
    /// The seed of the statement's random numbers.
    pub seed: [u8; 16],
    /// The IDs that the statement generated when it first ran, in a concurrent transaction.
    pub ids: Vec<IdRange>,
}

/// What a session carries from one statement to the next, besides its PRAGMA statements.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SessionState {
    /// Whether foreign keys are enforced.
    pub foreign_keys: bool,
    /// Whether `DROP TABLE` runs as with foreign keys off. Ignored before rules 5.
    pub drops_ignore_foreign_keys: bool,
    /// Whether double quotes in the text of an `INSERT … SELECT` must name a column. Ignored before rules 5.
    pub rejects_quoted_strings: bool,
    /// The session's counters.
    pub counters: Counters,
}

/// The values of SQLite's per-connection counters.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// What `last_insert_rowid()` returns.
    pub last_insert_rowid: i64,
    /// What `changes()` returns.
    pub changes: u64,
    /// What `total_changes()` returns. The writer ignores this before rules 5.
    pub total_changes: i64,
}

/// One client's request.
#[derive(Clone, Debug, PartialEq)]
pub struct EntryRequest {
    /// How the request's statements are run.
    pub mode: Mode,
    /// Whether all statements form one transaction; otherwise each is its own.
    pub transaction: bool,
    /// The statement strings, in order; none is empty.
    pub statements: Vec<Statement>,
}

/// How the statements of a request are run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// `/db/execute`: statements report counters, or rows if they yield columns and write.
    Execute,
    /// `/db/request`: reads report rows, writes report counters or RETURNING rows.
    Unified,
    /// As `Unified`, but continues from the state of a session, and reports [`Details`]. If the request is a transaction
    /// that violates a deferred foreign key, that error follows the results of its statements. From rules 5 on, such a
    /// transaction is undone if its results are large, and its last result has the code [`RESULTS_TOO_LARGE`].
    Session(SessionState),
    /// `/db/chain`: each string is a write of its own, which runs as `Execute` does (`apply/chain.rs`). Needs rules 12,
    /// and an entry of its own.
    Chain {
        /// How many strings at the start are no writes, but precede each of them.
        settings: usize,
    },
}

impl EntryRequest {
    /// The strings of a chain's write with this number. `None` if there is no such write.
    pub fn link(&self, number: usize) -> Option<impl Iterator<Item = &Statement>> {
        let Mode::Chain { settings } = self.mode else { return None };
        let (settings, writes) = self.statements.split_at_checked(settings)?;
        Some(settings.iter().chain([writes.get(number)?]))
    }
}

/// Maintenance that must happen on all nodes at the same point in the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Maintenance {
    /// Rebuilds the file, outside of any transaction. See `apply/maintenance.rs` for how it is replayed.
    Vacuum {
        /// The page size in bytes, if one is requested. Requesting another one than the database has is an error: in
        /// WAL mode it cannot be changed.
        page_size: Option<u32>,
        /// A new `auto_vacuum` mode (0 none, 1 full, 2 incremental), if it is to change.
        auto_vacuum: Option<u8>,
    },
    /// Gathers statistics: the whole database, or the table or index named.
    Analyze {
        /// The argument of ANALYZE as typed, possibly schema-qualified.
        target: Option<String>,
    },
    /// Refreshes statistics with a bounded amount of work; the deterministic replacement for `PRAGMA optimize`.
    Optimize,
    /// Rebuilds indexes: all, or those of the collation, table or index named.
    Reindex {
        /// The argument of REINDEX as typed, possibly schema-qualified.
        target: Option<String>,
    },
    /// Moves pages, and truncates the file; changes no row. Needs rules 10.
    Shrink(ShrinkStep),
}

/// The results of an applied entry.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Applied {
    /// One element for each request or transaction, in order; one for maintenance; none otherwise.
    pub requests: Vec<RequestOutcome>,
}

/// The results of one request.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RequestOutcome {
    /// One element for each statement string that was run or refused, in order.
    pub results: Vec<TimedOutcome>,
    /// A failure of the request as a whole; `results` is then empty.
    pub error: Option<SqlError>,
    /// Whether this request ended the transaction of the whole entry (`OR ROLLBACK`, `RAISE(ROLLBACK)`, a budget
    /// exceeded). The leader should then put similar requests into entries of their own.
    pub disruptive: bool,
    /// Whether the request was not run, because the entry had used up its budget of disk space.
    /// The leader proposes such a request again.
    pub is_deferred: bool,
    /// For a chain, how many writes have run after its first. The history numbers them like further requests.
    pub further_writes: usize,
}

impl RequestOutcome {
    /// The outcome of a request that has failed as a whole.
    pub fn failure(kind: ErrorKind, message: impl Into<String>) -> Self {
        let error = SqlError::new(kind, message.into(), Origin::Write);
        Self { error: Some(error), ..Self::default() }
    }
}

/// An outcome and how long it took on this node. The duration is not part of the replicated state.
#[derive(Clone, Debug, PartialEq)]
pub struct TimedOutcome {
    /// What the statement string returned.
    pub outcome: Outcome,
    /// How long the statement string ran here.
    pub elapsed: Duration,
    /// The rows that the statement string visited in full scans here.
    pub scanned_rows: u64,
    /// The VM steps that the statement string took here.
    pub steps: u64,
    /// After a failure, the byte offset in the string at which the failed statement begins.
    pub failed_at: usize,
    /// Additional results, present if the statement ran on the writer for a session.
    pub details: Option<Details>,
}

/// What a session learns about a statement in addition to its [`Outcome`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Details {
    /// SQLite's extended result code if SQLite reported an error, otherwise 0.
    pub code: i32,
    /// The rows that the statement inserted, changed or deleted, also if it returned rows.
    pub rows_affected: u64,
    /// The rowid of the row that the statement inserted last.
    pub last_insert_id: Option<i64>,
    /// The session's counters after the statement.
    pub counters: Counters,
}

impl TimedOutcome {
    /// An outcome without details.
    pub fn new(outcome: Outcome, elapsed: Duration) -> Self {
        Self { outcome, elapsed, scanned_rows: 0, steps: 0, failed_at: 0, details: None }
    }

    /// A failure with SQLite's extended result `code`, or 0 to derive the code from the kind of error.
    pub fn failure(error: SqlError, code: i32) -> Self {
        let details = Some(Details { code, ..Details::default() });
        Self { details, ..Self::new(Outcome::Error(error), Duration::ZERO) }
    }

    /// SQLite's extended result code; 0 for success. Errors of our own get the closest code.
    pub fn code(&self) -> i32 {
        let Outcome::Error(error) = &self.outcome else { return ffi::SQLITE_OK };
        if let Some(details) = self.details.filter(|details| details.code != 0) {
            return details.code;
        }
        match error.kind {
            ErrorKind::Constraint if error.origin == Origin::Read => ffi::SQLITE_MISMATCH,
            // The only constraint that the engine checks itself.
            ErrorKind::Constraint | ErrorKind::ConstraintKept => ffi::SQLITE_CONSTRAINT_FOREIGNKEY,
            ErrorKind::NotAuthorized => ffi::SQLITE_AUTH,
            ErrorKind::ReadOnly => ffi::SQLITE_READONLY,
            ErrorKind::Parameters => ffi::SQLITE_RANGE,
            ErrorKind::Budget | ErrorKind::StepLimit => ffi::SQLITE_FULL,
            ErrorKind::ResultTooLarge | ErrorKind::TooBig => ffi::SQLITE_TOOBIG,
            ErrorKind::Timeout | ErrorKind::Cancelled => ffi::SQLITE_INTERRUPT,
            ErrorKind::Value => ffi::SQLITE_MISMATCH,
            ErrorKind::Sql
            | ErrorKind::Transaction
            | ErrorKind::LockHoldLimit
            | ErrorKind::Other => ffi::SQLITE_ERROR,
        }
    }
}

/// Receives the row changes of each entry.
pub trait ChangeListener: fmt::Debug + Send + Sync {
    /// Whether the changes of this entry are wanted.
    fn listens(&self, entry: EntryId) -> bool;

    /// Called just before the entry is committed, and again if the commit is retried. `changes` holds the changes, or
    /// the reason why they are unavailable.
    fn changes(&self, entry: EntryId, clock_ms: i64, changes: Result<Vec<RowChange>, &str>);

    /// Called after the entry is committed.
    fn committed(&self, entry: EntryId);
}
