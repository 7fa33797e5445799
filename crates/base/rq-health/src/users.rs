//! Reports users files that differ or were rejected.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::{Check, Cluster, Problem, Severity};

pub(crate) fn problems(cluster: &Cluster) -> impl Iterator<Item = Problem> {
    let problems = rejections(cluster).chain(differences(cluster));
    problems.map(|problem| problem.rated(Check::Auth, Severity::Warning))
}

/// The nodes that have rejected their users file, which therefore has no effect.
pub fn rejections(cluster: &Cluster) -> impl Iterator<Item = Problem> {
    reports(cluster).filter_map(|(id, users)| {
        let reason = users["rejected"].as_str()?;
        Some(Problem::new(
            format!(
                "node {id} has rejected its users file, and keeps its previous users: {reason}"
            ),
            "correct the file; the node reloads it automatically",
        ))
    })
}

/// The node ID of each member, and what it reports about its users.
fn reports(cluster: &Cluster) -> impl Iterator<Item = (&str, &Value)> {
    cluster.members.iter().filter_map(|member| {
        Some((member.node.id.as_str(), &member.state.as_ref().ok()?.document["http"]["users"]))
    })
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
