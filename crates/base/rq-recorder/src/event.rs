//! The events and conditions that a node records.
//!
//! They are stored as JSON, so the names of variants and fields never change, and a new field needs
//! a default. A reader skips the variants that it does not know.

use rq_health::ImpairmentKind;
use rq_sql::token::{Token, TokenKind, tokens};
use serde::{Deserialize, Serialize};

/// The length at which a statement or a name is cut.
const TEXT_BYTES_MAX: usize = 500;

/// Something that has happened on a node. It holds no text from a client; see [`Names`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Event {
    /// The process has started.
    Start {
        /// The version of the program.
        version: String,
    },
    /// The process is shutting down.
    Stop {
        /// Whether an error has forced the shutdown.
        is_failure: bool,
    },
    /// The process has not run for a while, which ends now.
    Pause {
        /// The length of the pause.
        duration_ms: i64,
    },
    /// The wall clock was set.
    ClockStep {
        /// The size of the step; negative if the clock was set back.
        step_ms: i64,
    },
    /// The node has learned of a new leader.
    Leader {
        /// The leader's term.
        term: u64,
        /// The leader's node ID.
        leader: String,
        /// The term and the node ID of the last leader that this process knew.
        previous: Option<(u64, String)>,
    },
    /// The node has acted to replace the leader, or the leader has said why it gives way.
    Succession {
        /// The term of the leader that is to be replaced.
        term: u64,
        /// Why the leader is to be replaced.
        cause: Cause,
    },
    /// The members or their roles have changed.
    Members(Membership),
    /// A condition has begun.
    Begin {
        /// The condition.
        condition: Condition,
    },
    /// A condition has ended.
    End {
        /// The condition.
        condition: Condition,
    },
    /// A task has finished.
    Task {
        /// The kind of task.
        task: Task,
        /// Whether the task has succeeded.
        succeeded: bool,
    },
    /// A log entry has changed an object of the schema.
    SchemaChange {
        /// The index of the entry.
        index: u64,
        /// When the leader proposed the entry. A member may apply it much later.
        proposed_ms: i64,
        /// What happened to the object.
        action: SchemaAction,
        /// The type of the object, as in `sqlite_schema`.
        object_type: String,
    },
    /// A statement has taken more than a second, and has ended now.
    SlowStatement {
        /// How long the statement ran.
        duration_ms: i64,
    },
    /// Writes have waited for more than a second, and continue now.
    WritesWaited(Wait),
    /// Events were too frequent to be recorded.
    Omitted {
        /// The number of such events.
        count: u64,
    },
}

/// The texts that belong to an event. Reading them needs the permission `query`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Names {
    /// The user who caused the event.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// The statement without its values, or the first of several.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub statement: Option<String>,
    /// The last of several statements.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_statement: Option<String>,
    /// The object of the schema.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub object: Option<String>,
    /// The table to which the object belongs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub table: Option<String>,
}

impl Names {
    /// Cuts each text to the length that is stored.
    pub(crate) fn shortened(mut self) -> Self {
        let Self { user, statement, last_statement, object, table } = &mut self;
        for sql in [statement, last_statement].into_iter().flatten() {
            *sql = stored_statement(sql);
        }
        for name in [user, object, table].into_iter().flatten() {
            *name = shortened(name).to_owned();
        }
        self
    }
}

/// The part of a statement that is stored. `CREATE` and `ALTER` end before the definition begins, and
/// `PRAGMA` before its argument, which may be a value without quotes.
pub(crate) fn stored_statement(sql: &str) -> String {
    let sql = shortened(sql);
    let is_cut =
        |token: &Token<'_>| ["CREATE", "ALTER", "PRAGMA"].iter().any(|it| token.is_word(it));
    let definition = tokens(sql).skip_while(|token| !is_cut(token)).find(|token| {
        token.kind == TokenKind::OpenParenthesis
            || token.text == "="
            || ["AS", "ADD", "WHEN", "BEGIN"].iter().any(|keyword| token.is_word(keyword))
    });
    match definition.and_then(|token| sql.get(..token.start)) {
        Some(subject) => format!("{} …", subject.trim_end()),
        None => sql.to_owned(),
    }
}

fn shortened(text: &str) -> &str {
    text.get(..text.floor_char_boundary(TEXT_BYTES_MAX)).unwrap_or_default()
}

/// A state of a node that has a beginning and an end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Condition {
    /// The node has an impairment.
    Impaired {
        /// The kind of impairment.
        kind: ImpairmentKind,
    },
    /// The disk does not complete a write to the log.
    DiskStalled,
    /// The write that is being applied waits for the disk, which does not respond.
    WriteWaitsForDisk,
    /// The leader refuses writes, because another member lacks free space.
    MemberFull {
        /// The node ID of that member.
        member: String,
    },
    /// The node knows no leader.
    NoLeader,
    /// The node cannot reach another member.
    LinkBroken {
        /// The node ID of that member.
        member: String,
    },
    /// The node cannot reach another member, which had announced its shutdown.
    MemberStopped {
        /// The node ID of that member.
        member: String,
    },
    /// The clock of another member differs by more than a second.
    ClockSkew {
        /// The node ID of that member.
        member: String,
    },
    /// The last attempt of a background job has failed.
    JobFailing {
        /// The job's label in the metrics.
        job: String,
    },
    /// A background job does not advance.
    JobStalled {
        /// The job's label in the metrics.
        job: String,
    },
}

impl Condition {
    /// Requests arrive faster than the node can run them.
    pub const OVERLOADED: Self = Self::Impaired { kind: ImpairmentKind::Overloaded };
}

/// Why a leader is replaced. `rq-node/src/control/leadership/mod.rs` describes each cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    /// The leader's log does not complete a write.
    DiskStalled,
    /// The leader's log waits for space, or an entry cannot be applied.
    Unwritable,
    /// The leader's database has diverged.
    Diverged,
    /// Most voters run another version of SQLite.
    OtherSqlite,
    /// The leader's free space is below the limit.
    LowOnSpace,
    /// Hosted directories have more space on other voters.
    LowOnHostingSpace,
    /// The leader is drained.
    Drained,
    /// Another voter has a higher priority.
    Priority,
    /// An operator has requested the transfer, or the leader shuts down.
    Requested,
    /// A follower has found that the leader's process has exited.
    LeaderExited,
    /// A follower has not heard from the leader for its whole lease.
    LeaderSilent,
    /// The leader's links to a majority are broken.
    CutOff,
}

impl Cause {
    /// Whether an operator has asked for the transfer, by a command, a setting or an upgrade.
    pub(crate) fn is_planned(self) -> bool {
        matches!(self, Self::Drained | Self::Priority | Self::Requested | Self::OtherSqlite)
    }

    /// Whether a follower records the cause. Such a node sees only a symptom.
    pub(crate) fn is_symptom(self) -> bool {
        matches!(self, Self::LeaderExited | Self::LeaderSilent)
    }
}

/// The members of a cluster, by their node IDs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Membership {
    /// The cluster ID; `None` until the node has formed or joined a cluster.
    pub cluster: Option<String>,
    /// The voters.
    pub voters: Vec<String>,
    /// The members that do not vote.
    pub replicas: Vec<String>,
    /// The members that are drained.
    pub drained: Vec<String>,
}

/// Work whose outcome is recorded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Task {
    /// A backup, automatic or requested.
    Backup,
    /// A restore test of the archive or of an automatic backup.
    RestoreTest,
    /// A restore or load that has replaced the database.
    Load,
    /// A snapshot that was sent to another member.
    SnapshotSent,
}

/// What a statement has done to an object of the schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SchemaAction {
    /// The object was created.
    Created,
    /// The definition of the object was changed.
    Altered,
    /// The object was dropped.
    Dropped,
}

/// How one blocker has kept writes waiting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wait {
    /// What the writes waited for.
    pub blocker: Blocker,
    /// How long the blocker lasted.
    pub held_ms: i64,
    /// For how much of that time a holder of the write lock ran no statement.
    pub idle_ms: i64,
    /// The longest time that a write waited.
    pub waited_ms: i64,
    /// A lower bound for the number of writes that waited.
    pub writes: u64,
    /// How the blocker ended.
    pub ending: Ending,
}

/// What can keep all other writes waiting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Blocker {
    /// A transaction that holds the write lock.
    Transaction,
    /// A mount that holds the write lock.
    Mount,
    /// The hold of a restore or load.
    Hold,
    /// A log entry that takes long to apply.
    LongWrite,
    /// A disk that does not respond while a log entry is applied.
    Disk,
}

/// How a [`Blocker`] has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Ending {
    /// The transaction has committed.
    Committed,
    /// The blocker has ended on its own, with an outcome that is not recorded.
    Released,
    /// The holder was idle for too long, and has lost the lock.
    IdleLimit,
    /// The holder has exceeded `-limit-lock-hold`, and was aborted.
    HoldLimit,
    /// An operator has aborted the transaction.
    Aborted,
}
