//! The small JSON bodies of requests and responses.

use serde::{Deserialize, Serialize};

/// The content type of newline-delimited JSON.
pub const LINES: &str = "application/x-ndjson";

/// Encodes a body, indented if `pretty`.
pub fn encode(body: &impl Serialize, pretty: bool) -> Vec<u8> {
    let value = serde_json::to_value(body).expect("all keys are strings");
    crate::status::encode(&value, "", pretty)
}

/// Names a member, for `/remove`, `/promote`, `/demote` and `/leader`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberId {
    /// Its node ID.
    pub id: String,
}

impl MemberId {
    /// The body that names this member.
    pub fn json(id: &str) -> String {
        serde_json::to_string(&Self { id: id.to_owned() }).expect("a string can be written")
    }
}

/// The response of `/reap`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Reaped {
    /// How many old snapshots were removed.
    pub snapshots_reaped: u64,
    /// How many of their WALs were checkpointed.
    pub wals_checkpointed: u64,
}

/// The response of `/db/running`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Running {
    /// The long-running reads.
    pub reads: Vec<RunningRead>,
    /// The log entry that takes long to apply, if there is one.
    pub writes: Vec<RunningWrite>,
    /// On the leader, the long statement of an open transaction, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dry_run: Option<RunningDryRun>,
}

/// A long statement of an open transaction, which is not in the log yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunningDryRun {
    /// The ID with which the transaction can be aborted.
    pub transaction: String,
    /// How long the statement has run.
    pub seconds: u64,
    /// The beginning of the statement, without its values.
    pub sql: Option<String>,
    /// The user who began the transaction.
    pub user: Option<String>,
}

/// A long-running read.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RunningRead {
    /// The ID with which it can be cancelled.
    pub id: u64,
    /// How long it has run.
    pub seconds: f64,
    /// Its read level.
    pub level: String,
    /// The beginning of its text.
    pub sql: String,
    /// The user who sent the read, if any.
    pub user: Option<String>,
    /// The client's name and address, if they are known.
    pub client: Option<String>,
}

/// A log entry that takes long to apply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunningWrite {
    /// Its index.
    pub index: u64,
    /// How long it has run.
    pub seconds: u64,
    /// The beginning of the running statement, without its values.
    pub sql: Option<String>,
    /// The user who sent the write, if this node knows.
    pub user: Option<String>,
    /// The client's address, if this node knows.
    pub client: Option<String>,
}

/// The response of `/db/transactions`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct OpenTransactions {
    /// Those of the node's sessions, and on the leader those that hold the write lock or wait for it. Oldest first.
    pub transactions: Vec<OpenTransaction>,
    /// How many ordinary writes wait for the write lock.
    pub waiting_writes: usize,
}

/// An open interactive transaction.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct OpenTransaction {
    /// The ID with which it can be aborted: 16 hexadecimal digits.
    pub id: String,
    /// The user who began it.
    pub user: Option<String>,
    /// The node ID of the node that has its session.
    pub node: String,
    /// `idle`, `reading`, `waiting`, `writing` or `aborted`.
    pub state: String,
    /// Whether it holds the write lock. Only the leader knows.
    pub holds_lock: bool,
    /// The seconds since it began.
    pub age: f64,
    /// The seconds since its last statement ended; 0 while one runs.
    pub idle: f64,
    /// The number of its statements. Only its own node knows.
    pub statements: u64,
    /// The beginning of its last statement. Only its own node knows.
    pub sql: String,
    /// The client's name and address, if they are known.
    pub client: Option<String>,
}

/// Parses the ID of an [`OpenTransaction`].
pub fn transaction_id(text: &str) -> Option<u64> {
    let is_valid = text.len() == 16 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    u64::from_str_radix(text, 16).ok().filter(|_| is_valid)
}

/// The response of `/db/statements`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Statements {
    /// The statements, by descending total time.
    pub statements: Vec<StatementCounts>,
}

/// The statistics of statements that differ only in their values.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StatementCounts {
    /// Their text without values.
    pub sql: String,
    /// The number of runs.
    pub runs: u64,
    /// The number of failed runs.
    pub errors: u64,
    /// The rows that they returned or changed.
    pub rows: u64,
    /// The time of all runs.
    pub total_seconds: f64,
    /// The time of the longest run.
    pub longest_seconds: f64,
    /// The rows that the statements visited in full scans.
    #[serde(default)]
    pub scanned_rows: u64,
    /// The steps of SQLite's virtual machine that the statements took.
    #[serde(default)]
    pub steps: u64,
    /// How often a changed result of the statements aborted a transaction.
    #[serde(default)]
    pub conflicts: u64,
    /// How many requests with such a statement wait for their turn.
    #[serde(default)]
    pub waiting: u64,
}

/// The response of `/db/sql`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Analysis {
    /// One for each statement string.
    pub results: Vec<Analyzed>,
    /// Seconds that the request took, with `timings`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time: Option<f64>,
}

/// What would be run for a statement string.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Analyzed {
    /// The string as it was sent.
    pub original: String,
    /// What would be run, unless there is an error.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rewritten: Option<String>,
    /// What is wrong with its syntax.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// A line in which `/db/load` reports its progress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "stage", rename_all = "lowercase")]
pub enum LoadStage {
    /// The file is being checked.
    Checking,
    /// The file is being sent to the members.
    Sending {
        /// The bytes sent so far.
        bytes: u64,
        /// The total size in bytes.
        of: u64,
    },
    /// It has replaced the database.
    Done {
        /// The log entry that did it.
        index: u64,
    },
    /// The load has failed.
    Failed {
        /// The error message.
        error: String,
        /// `unknown` if the database may have been replaced despite the error.
        #[serde(skip_serializing_if = "Option::is_none")]
        outcome: Option<String>,
    },
}
