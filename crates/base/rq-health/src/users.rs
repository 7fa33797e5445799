//! Reports users files that differ or were rejected.

use std::collections::BTreeMap;

use crate::{Check, Cluster, Problem, Severity, details::UsersStatus};

pub(crate) fn problems(cluster: &Cluster) -> impl Iterator<Item = Problem> {
    let problems = rejections(cluster).chain(differences(cluster));
    problems.map(|problem| problem.rated(Check::Auth, Severity::Warning))
}

/// The nodes that have rejected their users file, which therefore has no effect.
pub fn rejections(cluster: &Cluster) -> impl Iterator<Item = Problem> {
    reports(cluster).filter_map(|(id, users)| {
        let reason = users.rejected.as_ref()?;
        Some(Problem::new(
            format!(
                "node {id} has rejected its users file, and keeps its previous users: {reason}"
            ),
            "correct the file; the node reloads it automatically",
        ))
    })
}

/// The node ID of each member, and what it reports about its users.
fn reports(cluster: &Cluster) -> impl Iterator<Item = (&str, &UsersStatus)> {
    cluster
        .members
        .iter()
        .filter_map(|member| Some((member.node.id.as_str(), member.details()?.users()?)))
}

/// Nodes without `-auth` are not compared.
fn differences(cluster: &Cluster) -> Option<Problem> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for (id, users) in reports(cluster) {
        groups.entry(&users.digest).or_default().push(id);
    }

    let mut groups: Vec<_> = groups.values().map(|nodes| nodes.join(", ")).collect();
    groups.sort();
    let what = format!(
        "the nodes have different users, permissions or password hashes: one set on {}",
        groups.join("; another on ")
    );
    (groups.len() > 1).then(|| Problem::new(what, "copy the same -auth file to every node"))
}
