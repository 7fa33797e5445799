//! Reports users files that differ, were rejected, or wait for the end of an upgrade.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::{Check, Cluster, Problem, Severity};

pub(crate) fn problems(cluster: &Cluster) -> impl Iterator<Item = Problem> {
    let problems = without_effect(cluster).chain(differences(cluster));
    problems.map(|problem| problem.rated(Check::Auth, Severity::Warning))
}

/// The reasons why the users file does not have the effect that its author expects.
pub fn without_effect(cluster: &Cluster) -> impl Iterator<Item = Problem> {
    let rejections = reports(cluster).filter_map(|(id, users)| {
        let reason = users["rejected"].as_str()?;
        Some(Problem::new(
            format!(
                "node {id} has rejected its users file, and keeps its previous users: {reason}"
            ),
            "correct the file; the node reloads it automatically",
        ))
    });
    rejections.chain(awaited_upgrade(cluster))
}

/// The node ID of each member, and what it reports about its users.
fn reports(cluster: &Cluster) -> impl Iterator<Item = (&str, &Value)> {
    cluster.members.iter().filter_map(|member| {
        Some((member.node.id.as_str(), &member.state.as_ref().ok()?.document["http"]["users"]))
    })
}

fn awaited_upgrade(cluster: &Cluster) -> Option<Problem> {
    let lists = reports(cluster)
        .filter_map(|(_, users)| users["restrictions"]["awaited_members"].as_array());
    let members: BTreeSet<_> = lists.flatten().filter_map(Value::as_str).collect();
    if members.is_empty() {
        return None;
    }

    let what = format!(
        "the users file has grants or mount-read-only, which are denied until the upgrade is \
         complete; these nodes delay it: {}",
        Vec::from_iter(members).join(", ")
    );
    let advice = "run this release on them without -stay-compatible (rqctl node roll then needs \
                  --accept auth), or remove those entries from the file. 0.11 rejects such a file, \
                  and keeps its previous users with all their rights";
    Some(Problem::new(what, advice))
}

/// Nodes without `-auth` report no digest.
fn differences(cluster: &Cluster) -> Option<Problem> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for (id, users) in reports(cluster) {
        if let Some(digest) = users["digest"].as_str() {
            groups.entry(digest).or_default().push(id);
        }
    }

    let mut groups: Vec<_> = groups.values().map(|nodes| nodes.join(", ")).collect();
    groups.sort();
    let what = format!(
        "the nodes have different users, permissions or password hashes: one set on {}",
        groups.join("; another on ")
    );
    (groups.len() > 1).then(|| Problem::new(what, "copy the same -auth file to every node"))
}
