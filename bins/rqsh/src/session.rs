//! The SQL state that a database connection would hold. Each request has its own connection, so the shell holds it instead.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
    time::{Duration, Instant},
};

use rq_client::Statement;
use rq_command::foreign_keys::SchemaVersion;
use rq_sql::{
    foreign_keys::Review,
    script::{Carryover, Reason, Savepoints, Span},
};
use rq_terminal::failure::Failure;

use crate::{
    parameters::Parameters,
    script::{Item, Place},
    sql,
};

/// The state that outlasts a statement.
#[derive(Debug, Default)]
pub(crate) struct ShellState {
    /// The values of bind parameters.
    pub(crate) parameters: Parameters,
    /// The open transaction.
    pub(crate) transaction: Option<Transaction>,
    /// Set if the shell has begun that transaction for a script.
    pub(crate) enclosure: Option<Enclosure>,
    /// Whether `--transaction` opened the transaction, which then ends only with the script.
    pub(crate) is_one_transaction: bool,
    /// The PRAGMAs that affect later statements, by name. They are sent again with every request.
    pub(crate) pragmas: BTreeMap<String, Statement>,
    /// Those that the open transaction has set. They join the others when it ends.
    pub(crate) later_pragmas: BTreeMap<String, Statement>,
    /// The temporary objects and the counters that a connection would have.
    pub(crate) carryover: Carryover,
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
    /// Whether the review has followed the request that is being sent.
    pub(crate) awaits_confirmation: bool,
    /// What is known about the running script.
    pub(crate) script: ScriptKnowledge,
    /// The PRAGMA that preceded the last request.
    pub(crate) pragma: Option<&'static str>,
    /// The PRAGMA with which the last transaction on the server began.
    pub(crate) session_pragma: Option<&'static str>,
    /// Whether the next transaction is checked for orphans only at its end.
    pub(crate) defers_check: bool,
}

/// How much of a script is known before it runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum ScriptKnowledge {
    /// The statements are typed.
    #[default]
    Unknown,
    /// The next statements have been read ahead.
    Known,
    /// They are also a dump, to the end of their script.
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
    /// The position of its start in [`ShellState::carryover`].
    pub(crate) start: usize,
    /// `None` if the statements are queued until COMMIT.
    pub(crate) live: Option<Live>,
}

/// What `forecast` has found out about the next steps of a script. Each item is a step, and so is each `-c` and `-f`.
#[derive(Debug, Default)]
pub(crate) struct ScriptPlan {
    /// The remaining steps that form one transaction.
    pub(crate) spans: VecDeque<Span>,
    /// The steps that run a script whose own steps are part of this plan.
    pub(crate) included: BTreeSet<usize>,
    pub(crate) steps_begun: usize,
    /// Whether the plan covers all that can still run.
    pub(crate) is_complete: bool,
    /// Why the schema could not be read for the plan. The first write that needs the schema fails
    /// with this, because the plan may lack a transaction.
    pub(crate) schema_failure: Option<Failure>,
}

impl ScriptPlan {
    /// Whether the running step starts a script that this plan covers.
    pub(crate) fn includes_next_script(&self) -> bool {
        self.steps_begun.checked_sub(1).is_some_and(|step| self.included.contains(&step))
    }

    /// Whether the next step shares a transaction with others.
    pub(crate) fn encloses_next_step(&self) -> bool {
        self.spans.front().is_some_and(|span| span.steps.start <= self.steps_begun)
    }

    /// Why the running step shares a transaction with others, if it does.
    pub(crate) fn current_reason(&self) -> Option<&Reason> {
        self.spans
            .front()
            .filter(|span| span.steps.start < self.steps_begun)
            .map(|span| &span.reason)
    }

    /// Removes the spans whose last step has begun, and returns whether there was one.
    pub(crate) fn end_spans(&mut self) -> bool {
        let ended = self.spans.iter().take_while(|span| span.steps.end <= self.steps_begun).count();
        self.spans.drain(..ended);
        ended > 0
    }

    /// Lets the remaining steps of the running span commit singly.
    pub(crate) fn skip_current_span(&mut self) {
        if self.current_reason().is_some() {
            self.spans.pop_front();
        }
    }
}

/// A transaction that the shell has begun for statements of a script; see `enclosure`.
#[derive(Debug)]
pub(crate) struct Enclosure {
    pub(crate) cause: EnclosureCause,
    /// The place of its first statement.
    pub(crate) start: Place,
    /// The script's own transaction within it.
    pub(crate) savepoints: Savepoints,
    /// Set once its commit has failed on a foreign key.
    pub(crate) postponement: Option<Postponement>,
    /// Its steps so far, if they could also commit singly.
    pub(crate) steps: Option<Vec<EnclosedStep>>,
    /// How long it has waited for a pipe.
    pub(crate) waited: Duration,
}

/// What is needed to run a step of an [`Enclosure`] again.
#[derive(Debug)]
pub(crate) enum EnclosedStep {
    /// A statement or an import of the script with this name.
    Item(Arc<str>, Item),
    /// The values of the bind parameters from here on.
    Parameters(Parameters),
}

/// Why the shell has begun a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum EnclosureCause {
    Planned(Reason),
    /// A parent table is dropped, which the plan has not foreseen, or does not cover.
    Drop,
    /// A write has failed on a foreign key.
    MissingParent,
}

/// The first failure of an [`Enclosure`] on a foreign key. It is the script's error, unless later writes supply the parent.
#[derive(Debug)]
pub(crate) struct Postponement {
    pub(crate) failure: Failure,
    pub(crate) place: Place,
    /// The number of writes in the transaction at the first failure, and at the last.
    pub(crate) first_writes: usize,
    pub(crate) writes: usize,
}

/// Why a statement has failed, as far as sending it differently could help.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum FailureCause {
    /// A row lacks its parent, and it is the shell that enforces foreign keys.
    MissingParent,
    /// The request or the transaction is too large, or takes too long.
    Limit,
    #[default]
    Other,
}

impl Enclosure {
    pub(crate) fn new(cause: EnclosureCause, start: Place, parameters: &Parameters) -> Self {
        let is_optional = matches!(cause, EnclosureCause::Planned(Reason::Reload(_)));
        Self {
            cause,
            start,
            savepoints: Savepoints::default(),
            postponement: None,
            steps: is_optional.then(|| vec![EnclosedStep::Parameters(parameters.clone())]),
            waited: Duration::ZERO,
        }
    }
}

/// The state of a transaction that runs on the server.
#[derive(Debug)]
pub(crate) struct Live {
    /// `None` after it was aborted.
    pub(crate) open: Option<rq_client::Transaction>,
    /// One entry for each statement that has run: the rows that it affected, if it is DML.
    pub(crate) affected: Vec<Option<u64>>,
    /// Those of the statements on which the review of later ones depends.
    pub(crate) reviewed: Vec<String>,
}

impl Live {
    pub(crate) fn new(open: rq_client::Transaction) -> Self {
        Self { open: Some(open), affected: Vec::new(), reviewed: Vec::new() }
    }
}

impl ShellState {
    /// Whether a transaction is open that the user or the script has begun.
    pub(crate) fn is_in_own_transaction(&self) -> bool {
        self.transaction.is_some()
            && self.enclosure.as_ref().is_none_or(|open| open.savepoints.is_open())
    }

    /// The position in [`Self::carryover`] from which temporary objects and counters still exist.
    pub(crate) fn transaction_start(&self) -> usize {
        self.transaction.as_ref().map_or(self.carryover.position(), |open| open.start)
    }

    /// Takes note of the end of a transaction, if that has ended.
    pub(crate) fn settle(&mut self) {
        if self.transaction.is_some() {
            return;
        }
        self.pragmas.append(&mut self.later_pragmas);
        // The transaction has failed. A script that continues still means its temporary objects by their names.
        if self.carryover.is_in_transaction() {
            self.carryover.add("COMMIT");
        }
    }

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
