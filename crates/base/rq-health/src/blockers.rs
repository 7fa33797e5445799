//! Names what keeps a healthy leader from accepting writes, and its owner.
//!
//! These states are intended, so they are not impairments, and raise no alert.

use crate::{
    Cluster, Problem,
    details::{Details, ListedTransaction, Transactions, WriteHold},
};

/// A transaction that has the write lock is reported from this age on, if other writes wait.
const LONG_TRANSACTION_SECONDS: f64 = 5.0;

/// What blocks the cluster's writes, if anything does.
pub(crate) fn problem(cluster: &Cluster) -> Option<Problem> {
    let leader = cluster.leader()?;
    // An impairment that blocks writes is the more precise report.
    let details =
        &leader.state.as_ref().ok().filter(|state| state.blocked_reason().is_none())?.details;
    details
        .write_hold
        .as_ref()
        .map(hold)
        .or_else(|| automatic_restore(&leader.node.id, details))
        .or_else(|| write_lock(details.transactions.as_ref()?))
}

fn hold(hold: &WriteHold) -> Problem {
    let owner = hold.owner.as_deref().unwrap_or("a client");
    let seconds = hold.age;
    Problem::new(
        format!(
            "writes wait or fail: {owner} has frozen them for {seconds:.0} s, for a restore or load"
        ),
        "wait for that command, or interrupt it; the write freeze ends within seconds of its client",
    )
}

fn automatic_restore(leader: &str, details: &Details) -> Option<Problem> {
    // The archive of another cluster is reported with advice of its own.
    if details.awaits_restore != Some(true) || details.foreign_archive().is_some() {
        return None;
    }
    Some(match details.ownership_notice() {
        Some(notice) => Problem::new(&notice.problem, &notice.remedy),
        None => Problem::new(
            format!("writes fail until node {leader} has restored the initial database"),
            "wait; the log of that node shows the progress of -auto-restore or -restore-from",
        ),
    })
}

fn write_lock(transactions: &Transactions) -> Option<Problem> {
    let holder = transactions.oldest.iter().find(|open| open.holds_lock)?;
    let ListedTransaction { id, node, age: seconds, .. } = holder;
    let user = holder.user.as_ref().map(|user| format!(" of user {user:?}")).unwrap_or_default();
    let is_awaited = transactions.waiting > 0 || transactions.waiting_writes > 0;
    (is_awaited && *seconds >= LONG_TRANSACTION_SECONDS).then(|| {
        Problem::new(
            format!("writes wait for transaction {id}{user} on node {node}, which has been open for {seconds:.0} s"),
            format!("wait, or roll it back: rqctl transaction abort {id}"),
        )
    })
}
