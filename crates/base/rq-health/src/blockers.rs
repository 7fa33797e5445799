//! Names what keeps a healthy leader from accepting writes, and its owner.
//!
//! These states are intended, so they are not impairments, and raise no alert.

use serde_json::Value;

use crate::{Cluster, Problem};

/// A transaction that has the write lock is reported from this age on, if other writes wait.
const LONG_TRANSACTION_SECONDS: f64 = 5.0;

/// What blocks the cluster's writes, if anything does.
pub(crate) fn problem(cluster: &Cluster) -> Option<Problem> {
    let leader = cluster.leader()?;
    // An impairment that blocks writes is the more precise report.
    let status =
        &leader.state.as_ref().ok().filter(|state| state.blocked_reason().is_none())?.document;
    hold(&status["write_hold"])
        .or_else(|| automatic_restore(&leader.node.id, status))
        .or_else(|| write_lock(&status["transactions"]))
}

fn hold(hold: &Value) -> Option<Problem> {
    let (seconds, owner) = (hold["age"].as_f64()?, hold["owner"].as_str().unwrap_or("a client"));
    Some(Problem::new(
        format!(
            "writes wait or fail: {owner} has frozen them for {seconds:.0} s, for a restore or load"
        ),
        "wait for that command, or interrupt it; the write freeze ends within seconds of its client",
    ))
}

fn automatic_restore(leader: &str, status: &Value) -> Option<Problem> {
    // The archive of another cluster is reported with advice of its own.
    (status["awaits_restore"] == true && !status["archive"]["foreign"].is_object()).then(|| {
        Problem::new(
            format!("writes fail until node {leader} has restored the initial database"),
            "wait; the log of that node shows the progress of -auto-restore or -restore-from",
        )
    })
}

fn write_lock(transactions: &Value) -> Option<Problem> {
    let holder =
        transactions["oldest"].as_array()?.iter().find(|open| open["holds_lock"] == true)?;
    let seconds = holder["age"].as_f64().filter(|age| *age >= LONG_TRANSACTION_SECONDS)?;
    let (id, node) = (holder["id"].as_str()?, holder["node"].as_str()?);
    let user = holder["user"].as_str().map(|user| format!(" of user {user:?}")).unwrap_or_default();
    ["waiting", "waiting_writes"].iter().any(|key| transactions[key].as_u64() > Some(0)).then(|| {
        Problem::new(
            format!("writes wait for transaction {id}{user} on node {node}, which has been open for {seconds:.0} s"),
            format!("wait, or roll it back: rqctl transaction abort {id}"),
        )
    })
}
