//! The sections of `/status` about replication, and about what writes may wait for.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The replication to and from a node.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CatchUp {
    /// The size of the temporary files that a snapshot would replace.
    pub temporary_bytes: u64,
    /// On the leader, the voters that lack an overdue entry, and the index of that entry.
    pub lagging_voters: BTreeMap<String, u64>,
    /// On the leader, the members that have responded since the election.
    pub followers: BTreeMap<String, Follower>,
    /// Why the node cannot store a snapshot.
    pub snapshot_error: Option<String>,
}

/// What the leader knows about another member.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Follower {
    /// The seconds since the member's last response.
    pub last_contact: f64,
    /// The last entry that the member's log is known to have.
    pub matched_index: u64,
}

/// The write freeze of a restore or a load.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct WriteHold {
    /// The client that has frozen the writes.
    pub owner: Option<String>,
    /// The seconds since the freeze began.
    pub age: f64,
}

/// The open interactive transactions.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Transactions {
    /// The number of transactions whose sessions are on this node.
    pub open: usize,
    /// The number of transactions that wait for the write lock.
    pub waiting: usize,
    /// The number of other writes that wait for that lock.
    pub waiting_writes: usize,
    /// The age of the oldest transaction, in seconds.
    pub oldest_age: f64,
    /// The holder of the write lock, and then the oldest transactions.
    pub oldest: Vec<ListedTransaction>,
}

/// An open transaction. Its SQL is left out, because the `status` permission does not cover data.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ListedTransaction {
    /// The ID with which the transaction can be aborted.
    pub id: String,
    /// The user who began the transaction.
    pub user: Option<String>,
    /// The node ID of the node that has the session.
    pub node: String,
    /// `idle`, `reading`, `waiting`, `writing` or `aborted`.
    pub state: String,
    /// Whether the transaction holds the write lock.
    pub holds_lock: bool,
    /// The seconds since the transaction began.
    pub age: f64,
    /// The seconds since its last statement ended.
    pub idle: f64,
    /// The number of its statements.
    pub statements: u64,
}
