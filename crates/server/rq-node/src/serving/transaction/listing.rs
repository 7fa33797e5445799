//! Lists the open transactions, so that an operator can see and abort them.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use rq_history::Origin;
use rq_sqlite::Snapshot;
use rq_sync::lock;
use tokio::{sync::Notify, time::Instant};

use super::{Transactions, lock::Claimant};
use crate::ClientScope;

/// How much of a transaction's last statement is kept, in bytes.
const SQL_BYTES: usize = 500;

/// An open transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenTransaction {
    /// The transaction's ID, unique in the cluster.
    pub id: u64,
    /// The user who began the transaction.
    pub user: Option<String>,
    /// The client's name and address, if they are known.
    pub client: Option<String>,
    /// The node ID of the node that has the transaction's session.
    pub node: String,
    /// What the transaction is doing.
    pub state: TransactionState,
    /// Whether the transaction holds the write lock. Only the leader knows.
    pub holds_lock: bool,
    /// The time since BEGIN. For a session on another node: the time spent holding or waiting for the lock.
    pub age: Duration,
    /// The time since the last statement ended; zero while one runs.
    pub idle: Duration,
    /// The number of statements so far; 0 for a session on another node.
    pub statements: u64,
    /// The beginning of the last statement; empty for a session on another node.
    pub sql: String,
}

/// What an open transaction is doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionState {
    /// The transaction has run no statement yet.
    Idle,
    /// The transaction has only read, and takes no lock.
    Reading,
    /// The transaction waits for the write lock. Only the leader knows.
    Waiting,
    /// The transaction runs on the leader.
    Writing,
    /// An operator has aborted the transaction, and its client has not noticed yet.
    Aborted,
}

/// The open transactions as one node knows them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OpenTransactions {
    /// The transactions of this node's sessions, and on the leader the claimants of the write lock. Oldest first.
    pub transactions: Vec<OpenTransaction>,
    /// How many ordinary writes wait for the write lock.
    pub waiting_writes: usize,
}

/// The open transactions of this node's sessions, by ID.
#[derive(Debug, Default)]
pub(crate) struct Listings(Mutex<BTreeMap<u64, Arc<Listing>>>);

/// The entry of one transaction in the list of open transactions.
#[derive(Debug)]
pub(crate) struct Listing {
    user: Option<String>,
    scope: ClientScope,
    started_at: Instant,
    pub(crate) activity: Mutex<Activity>,
    /// Notified when an operator aborts the transaction.
    pub(crate) abort_signal: Notify,
}

/// The changing part of a [`Listing`].
#[derive(Debug)]
pub(crate) struct Activity {
    pub(crate) state: TransactionState,
    /// When the last statement ended; `None` while a statement runs.
    pub(crate) idle_since: Option<Instant>,
    /// The transaction's read snapshot. It is kept here so that an abort frees it at once.
    pub(crate) snapshot: Option<Arc<Snapshot>>,
    statements: u64,
    sql: String,
}

impl TransactionState {
    /// The state's name in the HTTP API.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Idle => "idle",
            Self::Reading => "reading",
            Self::Waiting => "waiting",
            Self::Writing => "writing",
            Self::Aborted => "aborted",
        }
    }
}

impl Listings {
    pub(crate) fn add(&self, id: u64, user: Option<String>) -> Arc<Listing> {
        let started_at = Instant::now();
        let activity = Mutex::new(Activity {
            state: TransactionState::Idle,
            idle_since: Some(started_at),
            snapshot: None,
            statements: 0,
            sql: String::new(),
        });
        let listing = Arc::new(Listing {
            user,
            scope: ClientScope::current(),
            started_at,
            activity,
            abort_signal: Notify::new(),
        });
        lock(&self.0).insert(id, Arc::clone(&listing));
        listing
    }

    pub(crate) fn remove(&self, id: u64) {
        lock(&self.0).remove(&id);
    }
}

impl Listing {
    /// Records the start of a statement.
    pub(crate) fn begin_statement(&self, sql: &str, state: TransactionState) {
        let mut activity = lock(&self.activity);
        if activity.state != TransactionState::Aborted {
            activity.state = state;
        }
        activity.idle_since = None;
        activity.statements += 1;
        sql[..sql.floor_char_boundary(SQL_BYTES)].clone_into(&mut activity.sql);
    }

    pub(crate) fn is_aborted(&self) -> bool {
        lock(&self.activity).state == TransactionState::Aborted
    }
}

impl Transactions {
    /// See [`crate::Node::transactions`].
    pub(crate) fn list(&self) -> OpenTransactions {
        let own = |(id, listing): (&u64, &Arc<Listing>)| {
            let activity = lock(&listing.activity);
            let open = OpenTransaction {
                id: *id,
                user: listing.user.clone(),
                client: listing.scope.origin().and_then(Origin::client),
                node: self.base.identity.name.clone(),
                state: activity.state,
                holds_lock: false,
                age: listing.started_at.elapsed(),
                idle: activity.idle_since.map(|since| since.elapsed()).unwrap_or_default(),
                statements: activity.statements,
                sql: activity.sql.clone(),
            };
            (*id, open)
        };
        let mut by_id: BTreeMap<_, _> = lock(&self.listings.0).iter().map(own).collect();
        let mut status = self.lock.status();
        // Mounts have a list of their own, and keep the lock between their transactions.
        status.holder.take_if(|(claimant, ..)| claimant.is_mount());
        status.transactions.retain(|(claimant, _)| !claimant.is_mount());
        if let Some((claimant, age, idle)) =
            status.holder.filter(|_| self.replication.consensus.leads())
        {
            by_id.entry(claimant.id).or_insert(remote(claimant, age, idle)).holds_lock = true;
        }
        for (claimant, age) in status.transactions {
            let waiting = by_id.entry(claimant.id).or_insert(remote(claimant, age, Duration::ZERO));
            waiting.state = TransactionState::Waiting;
        }
        let mut transactions: Vec<_> = by_id.into_values().collect();
        transactions.sort_by_key(|open| std::cmp::Reverse(open.age));
        OpenTransactions { transactions, waiting_writes: status.writes }
    }

    /// See [`crate::Node::abort_transaction`].
    pub(crate) fn abort(self: &Arc<Self>, id: u64) -> bool {
        let listing = lock(&self.listings.0).get(&id).cloned();
        if let Some(listing) = &listing {
            let mut activity = lock(&listing.activity);
            activity.state = TransactionState::Aborted;
            activity.snapshot = None;
            listing.abort_signal.notify_one();
        }
        let is_known = self.lock.abort(id) || listing.is_some();
        if is_known {
            tracing::info!(component = "store", "transaction {id:016x} was aborted by an operator");
            self.release(id);
        }
        is_known
    }
}

/// A transaction of which the leader knows only its use of the write lock.
fn remote(Claimant { id, user, node }: Claimant, age: Duration, idle: Duration) -> OpenTransaction {
    let state = TransactionState::Writing;
    let sql = String::new();
    OpenTransaction {
        id,
        user,
        client: None,
        node,
        state,
        holds_lock: false,
        age,
        idle,
        statements: 0,
        sql,
    }
}
