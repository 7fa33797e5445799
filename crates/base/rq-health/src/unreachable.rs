//! Advice for a member that the cluster cannot reach, by the cause that the cluster knows.
//!
//! A restart is advised only if nothing listens at the member's address, and the leader knows no reason for that. Data is
//! given up only if the other cluster is proven to descend from it, and then by moving the directory aside.

use rq_api::nodes::Contact;

use crate::{Cluster, Member, Problem};

/// The words with which a node reports that a member's cluster descends from its own, or the reverse.
const IS_SUCCESSOR: &str = ", which was recovered from this cluster";
const IS_PREDECESSOR: &str = ", from which this cluster was recovered";
/// Precedes the reason that the leader has recorded for a member.
const LAST_REFUSAL: &str = "; at its last contact with the leader: ";

/// Words of an error, and the advice for them. The first match applies.
const CAUSES: &[(&[&str], &str)] = &[
    (
        &["lost entries", "diverged"],
        "a restart does not help, because its data directory is an older or different copy. Move that directory aside, \
         and start the node with an empty one and -join: rqctl runbook replace-disk",
    ),
    (&["disk is full"], "free disk space on that node, and then start it: rqctl runbook full-disk"),
    (
        &["holds data of cluster"],
        "start it with its own data directory, and keep the one that it has now",
    ),
    (
        &["is for Raft ID"],
        "it was started with a new data directory. Start it with its old one, or with -join (and -join-as, if the \
         cluster has users). If it has a new node ID, first remove the old member with rqctl node remove",
    ),
    (
        &["apply rules", "protocol versions"],
        "give it the version of the other nodes: rqctl runbook upgrade",
    ),
    (
        &["'s clock", "check the clocks", "CertificateExpired"],
        "compare the clocks of the machines (date -u), and correct a wrong clock with NTP; no restart is needed. If the \
         clocks are right, renew the certificate: rqctl runbook certificates",
    ),
    (&[LAST_REFUSAL], "correct that cause first; a restart alone may fail in the same way"),
    (&["cluster secret"], "give all nodes the same -cluster-secret-file"),
    (
        &["certificate", "TLS"],
        "give all nodes valid certificates and the same TLS flags: rqctl runbook certificates",
    ),
    (
        &["cannot resolve", "has no address"],
        "correct the DNS record of that name, or start the container that has it",
    ),
    (
        &[" answers as node ", "serves HTTP", "internode protocol"],
        "another process has its address. Start the node at a free address, which it announces to the others",
    ),
    (&["still starting", "not open"], "wait until it has started"),
    (&["too many"], "it is overloaded, or another program connects to its Raft port; check both"),
];

/// Reports a member that is unreachable from the cluster or from this client.
pub(crate) fn problem(cluster: &Cluster, member: &Member) -> Option<Problem> {
    let id = &member.node.id;
    let Contact::Failed { error } = &member.node.contact else {
        let reason = member.state.as_ref().err()?;
        return Some(Problem::new(
            format!(
                "node {id} is reachable within the cluster, but its status is unavailable: {reason}"
            ),
            "check that this machine can reach its address, and that the user has the status permission",
        ));
    };
    let has_quorum = cluster.votes(None).spare().is_some();
    let remove = rq_text::command_line(&["rqctl", "node", "remove", id]);
    let advice = if member.is_in_other_cluster() {
        // Without a quorum, `second_cluster` reports the member.
        (has_quorum || cluster.leader().is_some()).then(|| other_cluster_advice(cluster, error))?
    } else if has_quorum && error.contains(" answers as node ") {
        format!(
            "another node has its address. If that node replaces it, run {remove}, and then start \
             the new node with -join. Otherwise start node {id} at a free address, which it announces to the others"
        )
    } else if let Some((_, advice)) =
        CAUSES.iter().find(|(words, _)| words.iter().any(|word| error.contains(word)))
    {
        (*advice).to_owned()
    } else {
        let advice = if error.contains("refused") {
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
fn other_cluster_advice(cluster: &Cluster, error: &str) -> String {
    match cluster.leader() {
        Some(leader) if error.contains(IS_PREDECESSOR) => format!(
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
    let successor = others.clone().find(
        |member| matches!(&member.node.contact, Contact::Failed { error } if error.contains(IS_SUCCESSOR)),
    );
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
