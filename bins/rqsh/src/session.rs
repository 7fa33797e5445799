//! The SQL state that a database connection would hold. Each request has its own connection, so the shell holds it instead.

use std::{collections::BTreeMap, time::Instant};

use rq_client::Statement;
use rq_command::foreign_keys::SchemaVersion;
use rq_sql::foreign_keys::Review;

use crate::{parameters::Parameters, sql};

/// The state that outlasts a statement.
#[derive(Debug, Default)]
pub(crate) struct ShellState {
    /// The values of bind parameters.
    pub(crate) parameters: Parameters,
    /// The open transaction.
    pub(crate) transaction: Option<Transaction>,
    /// Whether `--transaction` opened the transaction, which then ends only with the script.
    pub(crate) is_one_transaction: bool,
    /// The PRAGMAs that affect later statements, by name. They are sent again with every request.
    pub(crate) pragmas: BTreeMap<&'static str, Statement>,
    /// The Raft index of the shell's last write. A node must have applied it before the schema is read from it.
    pub(crate) last_index: Option<u64>,
    /// How foreign keys are enforced.
    pub(crate) foreign_keys: ForeignKeys,
}

/// The state of the enforcement of foreign keys.
#[derive(Debug, Default)]
pub(crate) struct ForeignKeys {
    /// The review of the statements so far; `None` before the first write.
    pub(crate) review: Option<Review>,
    /// The version of the review's schema.
    pub(crate) version: SchemaVersion,
    /// When that version was last checked.
    pub(crate) checked_at: Option<Instant>,
    /// Whether the shell itself may have changed the schema since then.
    pub(crate) is_stale: bool,
    /// What is known about the running script.
    pub(crate) script: ScriptKnowledge,
    /// The PRAGMA that preceded the last request.
    pub(crate) pragma: Option<&'static str>,
    /// The PRAGMA with which the last transaction on the server began.
    pub(crate) session_pragma: Option<&'static str>,
    /// The review of the open transaction, if the shell has begun that for a `DROP TABLE`.
    pub(crate) drops: Option<Review>,
}

/// How much of a script is known before it runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum ScriptKnowledge {
    /// The statements are typed, or come from a pipe.
    #[default]
    Unknown,
    /// The script is a file, or part of the command line.
    Known,
    /// It is also a dump, to its end.
    Dump,
}

/// The statements since BEGIN.
#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "how it began, and what became of it")]
pub(crate) struct Transaction {
    /// The statements, in order.
    pub(crate) statements: Vec<Statement>,
    /// Whether the statements were sent and their outcome is unknown.
    pub(crate) is_outcome_unknown: bool,
    /// The number of writes that were rejected on entry. The queued statements may depend on them.
    pub(crate) refused: u64,
    /// Whether its first statement, a SAVEPOINT, began it. Releasing that savepoint then commits.
    pub(crate) is_savepoint: bool,
    /// Whether `BEGIN CONCURRENT` began it.
    pub(crate) is_concurrent: bool,
    /// Whether `BEGIN IMMEDIATE` or `BEGIN EXCLUSIVE` began it.
    pub(crate) is_immediate: bool,
    /// If its BEGIN has followed the drop of a parent table, whose statements it now includes: their review.
    pub(crate) earlier_drops: Option<Review>,
    /// `None` if the statements are queued until COMMIT.
    pub(crate) live: Option<Live>,
}

/// The state of a transaction that runs on the server.
#[derive(Debug)]
pub(crate) struct Live {
    /// `None` after it was aborted.
    pub(crate) open: Option<rq_client::Transaction>,
    /// One entry for each statement that has run: the rows that it affected, if it is DML.
    pub(crate) affected: Vec<Option<u64>>,
}

impl Live {
    pub(crate) fn new(open: rq_client::Transaction) -> Self {
        Self { open: Some(open), affected: Vec::new() }
    }
}

impl ShellState {
    /// The open transaction's state on the server, unless its statements are queued.
    pub(crate) fn live(&self) -> Option<&Live> {
        self.transaction.as_ref()?.live.as_ref()
    }

    /// Whether the open transaction was aborted, and accepts no statements.
    pub(crate) fn is_aborted(&self) -> bool {
        self.live().is_some_and(|live| live.open.is_none())
    }

    /// Whether the open transaction has changed the schema on the server, so that lookups must run inside it.
    pub(crate) fn has_own_schema(&self) -> bool {
        let mut statements = self.transaction.iter().flat_map(|open| &open.statements);
        self.live().is_some_and(|live| live.open.is_some())
            && statements.any(|statement| sql::changes_schema(&statement.sql))
    }
}
