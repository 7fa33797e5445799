//! Updates SQLite without imitating the old version: a node never runs SQL that was proposed under another SQLite.
//!
//! Two versions may give the same SQL different effects, and the consistency check would then overrule the node that
//! acknowledged the write. So a node lags instead of diverging.
//!
//! 1. At SQL of another SQLite, a node parks, and copies the database of any node that has passed the entry.
//! 2. If every member runs this node's SQLite and none is further, no node has the entry's effect. The node then runs
//!    the entry, and logs a warning. A majority would not do: the missing member may have acknowledged the entry.
//! 3. A node with a new SQLite syncs its database before it reports to others (`api/node/opening.rs`). Otherwise a
//!    power cut could undo an acknowledged entry, which rule 2 would run again.
//! 4. Only the SQLite of most voters proposes SQL (`raft/versions.rs`); another leader hands over (`leadership`).
//!    Otherwise the last old node would stop with the only current database.
//! 5. A node with the leading SQLite is ready once the handover is complete, so that a rollout waits for it. Other
//!    nodes are ready after one copy, because under load they never catch up (`status`).
//!
//! `testing/scenarios/scripted/upgrades.rs` tests each rule.

mod status;

use std::{collections::BTreeMap, time::Duration};

use futures_util::{Stream, StreamExt as _, stream::FuturesUnordered};
use rq_sync::lock;
use rq_text::{peer::PeerErrorKind, recover::RecoverCommand};
use tokio::time::Instant;

use crate::{
    Error,
    base::{observe::status::Explanation, sqlite_version::SqliteVersion},
    control::consistency::{Checks, PAUSE_FACTOR},
    replication::{
        raft::{Peer, membership},
        rpc::{client::CONTACT_TIMEOUT, message::Metadata},
    },
    state_machine::parking::{Obstacle, ParkedEntry},
};

/// The minimum time between two copies, unless requests depend on this node.
const COPY_PAUSE_MIN: Duration = Duration::from_secs(1);
/// The maximum, so that one slow copy does not leave the node stale for long.
const COPY_PAUSE_MAX: Duration = Duration::from_secs(60);
/// How long a node that has found a source waits for the reports of more recent ones.
const BETTER_SOURCE_TIMEOUT: Duration = Duration::from_millis(200);

/// Another node's response to a poll.
pub(crate) struct Polled {
    pub(crate) raft_id: u64,
    peer: Peer,
    is_member: bool,
    /// Whether the node is running, but with a release that this node does not call.
    is_incompatible: bool,
    /// `None` if the node is unreachable.
    pub(crate) report: Option<Metadata>,
}

impl Polled {
    fn applied_index(&self) -> u64 {
        self.report.as_ref().map_or(0, |report| report.applied_index)
    }

    /// Whether the node is running, and is about to pass an entry of this SQLite version.
    fn will_pass(&self, index: u64, version: SqliteVersion) -> bool {
        self.report.as_ref().is_some_and(|report| {
            (self.is_member && report.process.is_some() && report.sqlite_version() == version)
                || report.parking.as_ref().is_some_and(|parking| parking.skipped.contains(&index))
        })
    }
}

/// Requests the reports of the current members, and of those at the parked entry.
pub(crate) fn poll<'a>(
    node: &'a Checks,
    parked: &ParkedEntry,
) -> impl Stream<Item = Polled> + Unpin + use<'a> {
    let identity = &node.base.identity;
    let former = membership::list(&parked.membership).unwrap_or_default();
    let former = former.into_iter().map(|it| (it.raft_id, (it.peer, false)));
    let members = node.replication.consensus.members();
    let members = members.into_iter().map(|it| (it.raft_id, (it.peer, true)));
    let mut peers: BTreeMap<_, _> = former.chain(members).collect();
    peers.remove(&identity.raft_id);
    let requests = peers.into_iter().map(|(raft_id, (peer, is_member))| async move {
        let address = identity.address(raft_id, &peer.raft_addr);
        let report = node.replication.client.metadata(&address, CONTACT_TIMEOUT).await;
        let is_incompatible = matches!(
            &report,
            Err(Error::Unreachable(failure)) if failure.is(PeerErrorKind::Version)
        );
        let report = report.ok().filter(|it| it.raft_id == raft_id && it.cluster == identity.id());
        Polled { raft_id, peer, is_member, is_incompatible, report }
    });
    requests.collect::<FuturesUnordered<_>>()
}

/// Makes one attempt to pass an entry that was proposed under SQLite `version`.
pub(crate) async fn advance(node: &Checks, parked: &ParkedEntry, version: SqliteVersion) {
    let (consensus, own) = (&node.replication.consensus, node.base.environment.sqlite());
    let is_urgent = consensus.leads() || consensus.leading_sqlite() == Some(own);
    let last = lock(&node.copies).last;
    let due =
        last.map(|(at, took)| at + (took * PAUSE_FACTOR).clamp(COPY_PAUSE_MIN, COPY_PAUSE_MAX));
    if let Some(due) = due.filter(|due| !is_urgent && *due > Instant::now()) {
        let seconds = (due - Instant::now()).as_secs() + 1;
        lock(&node.copies).status =
            Explanation::new(format!("the next copy starts within {seconds} s"));
        return;
    }
    // Read before the poll, so that the reports cover every entry up to this one.
    let (index, committed) = (parked.index, consensus.view().commit_index);
    let others = poll_for_source(node, parked).await;
    if let Some(source) = source(&others, index) {
        return copy(node, source, index).await;
    }
    let differs = |other: &&Polled| {
        other.is_member && other.report.as_ref().is_none_or(|it| it.sqlite_version() != own)
    };
    let missing: Vec<_> = others.iter().filter(differs).map(|it| it.peer.name.as_str()).collect();
    lock(&node.copies).status =
        if let Some(other) = others.iter().find(|it| it.will_pass(index, version)) {
            Explanation::new(format!("node {} cannot send one yet", other.peer.name))
        } else if consensus.sqlite_of(node.base.identity.raft_id).is_none() {
            Explanation::new("this node is not a member")
        } else if let Some(explanation) = awaited_release(&others) {
            explanation
        } else if missing.is_empty() {
            run_anyway(node, index, committed, version, "no member has applied them");
            Explanation::default()
        } else {
            let names = missing.join(" and node ");
            Explanation::with_remedy(
                &format!("no reachable node has applied that entry, so start node {names}"),
                format!(
                    "To continue without that node, although acknowledged writes may get another \
                     effect: {}, then rqctl node remove",
                    RecoverCommand::Apply(index)
                ),
            )
        };
}

/// Names the members that may have applied the entry, but can send their database only after an upgrade.
fn awaited_release(others: &[Polled]) -> Option<Explanation> {
    let incompatible = others.iter().filter(|other| other.is_member && other.is_incompatible);
    let names: Vec<_> = incompatible.map(|other| other.peer.name.as_str()).collect();
    (!names.is_empty()).then(|| {
        let names = names.join(" and node ");
        Explanation::with_remedy(
            &format!("the release of node {names} is too old to send one"),
            "Stop all nodes, and upgrade them together: rqctl runbook upgrade".to_owned(),
        )
    })
}

/// Runs the entry at which this node is parked, although an unreachable member may have acknowledged another effect.
///
/// # Errors
/// The reason why the entry was not run.
pub(crate) async fn force(node: &Checks, index: u64) -> Result<(), String> {
    let parked = node.state.engine.parking.parked().filter(|parked| parked.index == index);
    let Some(parked @ ParkedEntry { obstacle: Obstacle::OtherSqlite(version), .. }) = parked else {
        return Err(format!(
            "node {} is not stopped at an entry {index} of another SQLite version; see rqctl status",
            node.base.identity.name
        ));
    };
    let committed = node.replication.consensus.view().commit_index;
    let others = poll_for_source(node, &parked).await;
    if let Some(other) =
        source(&others, index).or(others.iter().find(|it| it.will_pass(index, version)))
    {
        return Err(format!(
            "node {} can provide the effect of entry {index}: wait for the copy, or stop that node",
            other.peer.name
        ));
    }
    if let Some(other) = others.iter().find(|other| other.is_member && other.is_incompatible) {
        return Err(format!(
            "node {} may have the effect of entry {index}, but its release is too old to send it: \
             upgrade that node (rqctl runbook upgrade)",
            other.peer.name
        ));
    }
    run_anyway(node, index, committed, version, "the operator has requested it");
    Ok(())
}

/// Returns all responses, or the prompt ones if they include a source.
async fn poll_for_source(node: &Checks, parked: &ParkedEntry) -> Vec<Polled> {
    let (mut responses, mut others) = (poll(node, parked), Vec::new());
    loop {
        let next = if source(&others, parked.index).is_some() {
            tokio::time::timeout(BETTER_SOURCE_TIMEOUT, responses.next()).await.unwrap_or_default()
        } else {
            responses.next().await
        };
        let Some(next) = next else { return others };
        others.push(next);
    }
}

/// The node with the most recent database that holds the entry. Healthy members are preferred.
fn source(others: &[Polled], index: u64) -> Option<&Polled> {
    let is_healthy =
        |other: &Polled| other.is_member && other.report.as_ref().is_some_and(|it| !it.is_unfit());
    let sources = others.iter().filter(|other| other.applied_index() >= index);
    sources.max_by_key(|other| (is_healthy(other), other.applied_index()))
}

async fn copy(node: &Checks, source: &Polled, index: u64) {
    let (name, began) = (&source.peer.name, Instant::now());
    lock(&node.copies).status = Explanation::new(format!("node {name} is sending one"));
    match node.catch_up_from(source.raft_id, &source.peer, index).await {
        Ok(()) => lock(&node.copies).last = Some((Instant::now(), began.elapsed())),
        Err(error) => {
            let failure =
                format!("copying the database of node {name} failed, and will be retried: {error}");
            node.base.log_limit.warn("store", &failure);
            lock(&node.copies).status = Explanation::new(failure);
        }
    }
}

fn run_anyway(node: &Checks, first: u64, committed: u64, version: SqliteVersion, reason: &str) {
    let last = committed.max(first);
    tracing::warn!(
        component = "store",
        "running entries {first} to {last} on SQLite {}, although they were proposed under {version}, because \
         {reason}. If they were acknowledged before a power cut or by a lost node, their effect may differ now",
        node.base.environment.sqlite()
    );
    node.state.engine.parking.permit_any_sqlite(last);
    node.state.engine.applier.resume();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_running_member_of_an_older_release_is_upgraded_instead_of_given_up() {
        let polled = |name: &str, is_member, is_incompatible| {
            let peer = Peer { name: name.to_owned(), ..Peer::default() };
            Polled { raft_id: 1, peer, is_member, is_incompatible, report: None }
        };
        let others = [
            polled("down", true, false),
            polled("removed", false, true),
            polled("old", true, true),
        ];
        assert!(awaited_release(&others[..2]).is_none());

        let Explanation { text, remedy } = awaited_release(&others).unwrap();
        assert!(text.starts_with("the release of node old is too old to send one"), "{text}");
        assert!(remedy.unwrap().ends_with("rqctl runbook upgrade"));
    }
}
