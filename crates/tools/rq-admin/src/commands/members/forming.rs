//! The settings with which the voters form their cluster again, after all have lost their disks.
//!
//! A running cluster does not use them, so nothing else shows that they are out of date.

use rq_health::{Check, Cluster, Member, Problem, Severity, details::Forming};
use serde_json::json;

/// The lines of `rqd.toml` for voters with these Raft addresses.
pub fn settings(voters: &[String]) -> [String; 3] {
    let addresses: Vec<_> = voters.iter().map(|address| json!(address).to_string()).collect();
    [
        format!("bootstrap-expect = {}", voters.len()),
        "bootstrap-expect-timeout = \"24h\"".to_owned(),
        format!("join = [{}]", addresses.join(", ")),
    ]
}

/// Tells the operator how to configure the voters with these Raft addresses.
pub fn advice(voters: &[String]) -> String {
    if voters.len() == 1 {
        return "remove join and bootstrap-expect from the voter's rqd.toml".to_owned();
    }
    format!("set these lines in each voter's rqd.toml:\n    {}", settings(voters).join("\n    "))
}

/// The advice after the removal of a member; `None` if no settings need to change.
pub(super) fn advice_after_removal(cluster: &Cluster, removed: &Member) -> Option<String> {
    if !removed.node.is_voter || uses_discovery(cluster) {
        return None;
    }
    let mut remaining = voter_addresses(cluster);
    remaining.retain(|address| *address != removed.node.address);
    Some(advice(&remaining))
}

/// Notes the voters whose settings do not describe the present voters.
pub(in crate::commands) fn review(cluster: &Cluster) -> Option<Problem> {
    if uses_discovery(cluster) {
        return None;
    }
    let voters = voter_addresses(cluster);
    let outdated: Vec<_> = cluster
        .members
        .iter()
        .filter(|member| member.node.is_voter && is_outdated(member, cluster, &voters))
        .map(|member| member.node.id.as_str())
        .collect();
    if outdated.is_empty() {
        return None;
    }

    let what = format!(
        "join and bootstrap-expect do not match the present voters, so the cluster may not form \
         again after losing all disks (on {})",
        outdated.join(", ")
    );
    let advice = format!("{}\n    This note remains until those nodes restart.", advice(&voters));
    Some(Problem::new(what, advice).rated(Check::Voters, Severity::Note))
}

/// Whether a voter's settings differ from `voters`. rqlite does not report them.
fn is_outdated(voter: &Member, cluster: &Cluster, voters: &[String]) -> bool {
    let forming = voter.details().and_then(|details| details.setup.as_ref()?.forming.as_ref());
    let Some(Forming { join, bootstrap_expect }) = forming else { return false };

    let is_lone_founder = voters.len() == 1 && join.is_empty();
    // A node need not list itself, and may list read replicas.
    let lacks_voter =
        voters.iter().any(|address| *address != voter.node.address && !join.contains(address));
    let lists_stranger = join
        .iter()
        .any(|address| cluster.members.iter().all(|member| *address != member.node.address));
    !is_lone_founder && (lacks_voter || lists_stranger || *bootstrap_expect != voters.len())
}

fn voter_addresses(cluster: &Cluster) -> Vec<String> {
    let voters = cluster.members.iter().filter(|member| member.node.is_voter);
    voters.map(|member| member.node.address.clone()).collect()
}

fn uses_discovery(cluster: &Cluster) -> bool {
    let mut states = cluster.members.iter().flat_map(|member| &member.state);
    states.any(|state| state.details.disco.is_some())
}
