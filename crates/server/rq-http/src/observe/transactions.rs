//! Describes the open interactive transactions, for `/db/transactions`, `/status` and the metrics.

use rq_api::bodies;
use rq_health::details::{ListedTransaction, Transactions};
use rq_node::{Node, OpenTransaction, OpenTransactions, TransactionState};

/// The maximum number of transactions that `/status` lists.
const LISTED_MAX: usize = 20;

/// The totals of a node's open transactions.
pub(super) struct Summary {
    /// The number of open transactions. Counts only the node's own sessions, so that the sum over all nodes is the
    /// cluster's total.
    pub(super) open: usize,
    pub(super) waiting: usize,
    pub(super) waiting_writes: usize,
    /// The age of the oldest open transaction, in seconds.
    pub(super) oldest_age: f64,
}

impl Summary {
    pub(super) fn of(listed: &OpenTransactions, node_id: &str) -> Self {
        let all = || listed.transactions.iter();
        Self {
            open: all().filter(|open| open.node == node_id).count(),
            waiting: all().filter(|open| open.state == TransactionState::Waiting).count(),
            waiting_writes: listed.waiting_writes,
            oldest_age: all().next().map_or(0.0, |oldest| oldest.age.as_secs_f64()),
        }
    }
}

/// The response of `/db/transactions`.
pub(crate) fn list(node: &Node) -> bodies::OpenTransactions {
    let (listed, mut body) = (node.transactions(), bodies::OpenTransactions::default());
    body.transactions = listed.transactions.into_iter().map(describe).collect();
    body.waiting_writes = listed.waiting_writes;
    body
}

/// The section of `/status`: the holder of the write lock, then the oldest transactions. It has no SQL text, which may
/// contain data that the `status` permission does not cover.
pub(super) fn status(node: &Node, node_id: &str) -> Transactions {
    let mut listed = node.transactions();
    let summary = Summary::of(&listed, node_id);
    listed.transactions.sort_by_key(|open| !open.holds_lock);
    let without_sql = |open| {
        let bodies::OpenTransaction {
            id,
            user,
            node,
            state,
            holds_lock,
            age,
            idle,
            statements,
            ..
        } = describe(open);
        ListedTransaction { id, user, node, state, holds_lock, age, idle, statements }
    };
    Transactions {
        open: summary.open,
        waiting: summary.waiting,
        waiting_writes: summary.waiting_writes,
        oldest_age: summary.oldest_age,
        oldest: listed.transactions.into_iter().take(LISTED_MAX).map(without_sql).collect(),
    }
}

fn describe(open: OpenTransaction) -> bodies::OpenTransaction {
    let mut shown = bodies::OpenTransaction::default();
    shown.id = format!("{:016x}", open.id);
    shown.user = open.user;
    shown.client = open.client;
    shown.node = open.node;
    shown.state = open.state.as_str().to_owned();
    shown.holds_lock = open.holds_lock;
    shown.age = open.age.as_secs_f64();
    shown.idle = open.idle.as_secs_f64();
    shown.statements = open.statements;
    shown.sql = open.sql;
    shown
}
