//! Advice for a member that the cluster cannot reach, by the cause that the cluster knows.
//!
//! A restart is advised only if nothing listens at the member's address, and the leader knows no reason for that. Data is
//! given up only if the other cluster is proven to descend from it, and then by moving the directory aside.

use rq_api::nodes::Contact;
use rq_text::peer::PeerErrorKind;

use crate::{Cluster, Member, Problem};

/// Kinds of errors, and the advice for them. The first match applies.
const CAUSES: &[(&[PeerErrorKind], &str)] = &[
    (
        &[PeerErrorKind::OutdatedData],
        "a restart does not help, because its data directory is an older or different copy. Move that directory aside, \
         and start the node with an empty one and -join: rqctl runbook lost-node",
    ),
    (
        &[PeerErrorKind::DiskFull],
        "free disk space on that node, and then start it: rqctl runbook full-disk",
    ),
    (
        &[PeerErrorKind::ForeignData],
        "start it with its own data directory, and keep the one that it has now",
    ),
    (
        &[PeerErrorKind::WrongRaftId],
        "it was started with a new data directory. Start it with its old one, or with -join (and -join-as, if the \
         cluster has users). If it has a new node ID, first remove the old member with rqctl node remove",
    ),
    (&[PeerErrorKind::Version], "give it the version of the other nodes: rqctl runbook upgrade"),
    (
        &[PeerErrorKind::Clock],
        "compare the clocks of the machines (date -u), and correct a wrong clock with NTP; no restart is needed. If the \
         clocks are right, renew the certificate: rqctl runbook certificates",
    ),
    (
        &[PeerErrorKind::EarlierRefusal],
        "correct that cause first; a restart alone may fail in the same way",
    ),
    (&[PeerErrorKind::Secret], "give all nodes the same -cluster-secret-file"),
    (
        &[PeerErrorKind::Tls],
        "give all nodes valid certificates and the same TLS flags: rqctl runbook certificates",
    ),
    (
        &[PeerErrorKind::Dns],
        "correct the DNS record of that name, or start the container that has it",
    ),
    (
        &[PeerErrorKind::OtherNode, PeerErrorKind::ForeignProtocol],
        "another process has its address. Start the node at a free address, which it announces to the others",
    ),
    (&[PeerErrorKind::Starting, PeerErrorKind::NotOpen], "wait until it has started"),
    (
        &[PeerErrorKind::Overloaded],
        "it is overloaded, or another program connects to its Raft port; check both",
    ),
];

/// Reports a member that is unreachable from the cluster or from this client.
pub(crate) fn problem(cluster: &Cluster, member: &Member) -> Option<Problem> {
    let id = &member.node.id;
    if !member.is_reachable() && cluster.is_behind_broken_link(member) {
        return None;
    }
    let Contact::Failed { error } = &member.node.contact else {
        let reason = member.state.as_ref().err()?;
        return Some(Problem::new(
            format!(
                "node {id} is reachable within the cluster, but its status is unavailable: {reason}"
            ),
            "check that this machine can reach its address, and that the user has the status permission",
        ));
    };

    // A node of another cluster may respond to the leader's probes, but the network is not at fault.
    let is_reached_by_leader = cluster.witness_of(member).is_some_and(Member::is_leader);
    if !member.node.is_voter && is_reached_by_leader && !member.is_in_other_cluster() {
        return Some(Problem::new(
            format!(
                "the leader reaches node {id}, but the node that was queried does not: {error}"
            ),
            "check the network between them before that node becomes the leader: rqctl runbook split-network",
        ));
    }

    let has_quorum = cluster.votes(None).spare().is_some();
    let remove = rq_text::command_line(&["rqctl", "node", "remove", id]);
    let advice = if member.is_in_other_cluster() {
        // Without a quorum, `second_cluster` reports the member.
        (has_quorum || cluster.leader().is_some()).then(|| other_cluster_advice(cluster, member))?
    } else if has_quorum && member.has_contact_error(PeerErrorKind::OtherNode) {
        format!(
            "another node has its address. If that node replaces it, run {remove}, and then start \
             the new node with -join. Otherwise start node {id} at a free address, which it announces to the others"
        )
    } else if let Some((_, advice)) =
        CAUSES.iter().find(|(kinds, _)| kinds.iter().any(|kind| member.has_contact_error(*kind)))
    {
        (*advice).to_owned()
    } else {
        let advice = if member.has_contact_error(PeerErrorKind::ConnectionRefused) {
            "restart it"
        } else {
            "check its machine and the network (rqctl runbook split-network)"
        };
        let removal = has_quorum.then(|| format!("; if it is lost permanently: {remove}"));
        format!("{advice}{}", removal.unwrap_or_default())
    };
    Some(Problem::new(format!("node {id} is unreachable: {error}"), advice))
}

/// The advice for a cluster with a quorum, one of whose members belongs to another cluster.
fn other_cluster_advice(cluster: &Cluster, member: &Member) -> String {
    match cluster.leader() {
        Some(leader) if member.has_contact_error(PeerErrorKind::Predecessor) => format!(
            "stop it, move its data directory aside, and start it with -join {}; writes that only it has stay in that directory",
            leader.node.address
        ),
        _ => "both clusters may be accepting writes (split brain). Keep all data directories, and compare the data: \
              rqctl runbook two-clusters"
            .to_owned(),
    }
}

/// Explains a lost quorum by members that belong to another cluster, if there are any.
pub(crate) fn second_cluster(cluster: &Cluster) -> Option<Problem> {
    let mut others = cluster.members.iter().filter(|member| member.is_in_other_cluster());
    let successor =
        others.clone().find(|member| member.has_contact_error(PeerErrorKind::Successor));
    let node = &successor.or_else(|| others.next())?.node;
    let what = format!("no leader, so no writes: node {} now belongs to another cluster", node.id);
    Some(match successor {
        Some(_) => Problem::new(
            format!("{what}, which was recovered without the nodes that are reachable here"),
            format!(
                "stop these nodes, move their data directories aside, and start each with an empty data directory and \
                 -join {}; writes that only they have stay in the old directories",
                node.address
            ),
        ),
        None => Problem::new(
            format!("{what}, which is not known to have the data of this one"),
            "keep the data directories of the nodes that are reachable here, because they may be the only copies: rqctl \
             runbook two-clusters",
        ),
    })
}
