//! Compares the settings that must agree among the voters, because the leader's values apply. Each node lists its own
//! under `settings` in `/status`.

use std::collections::BTreeMap;

use crate::{Check, Cluster, Problem, Severity};

/// Reports each flag that has several values. A node that does not list a flag is not compared.
pub(crate) fn differences(cluster: &Cluster) -> Vec<Problem> {
    let mut flags = BTreeMap::<&str, BTreeMap<&str, Vec<&str>>>::new();
    for member in cluster.members.iter().filter(|member| member.node.is_voter) {
        for (flag, value) in
            member.state.iter().filter_map(|it| it.details.settings.as_ref()).flatten()
        {
            let value = value.as_deref().filter(|it| !it.is_empty()).unwrap_or("unset");
            flags.entry(flag).or_default().entry(value).or_default().push(&member.node.id);
        }
    }
    flags.retain(|_, values| values.len() > 1);
    let problems = flags.into_iter().map(|(flag, values)| {
        let values: Vec<_> = values
            .iter()
            .map(|(value, nodes)| format!("{value} on {}", nodes.join(", ")))
            .collect();
        let advice =
            format!("give all voters the same -{flag}; rqd -print-config shows a node's settings");
        Problem::new(format!("-{flag} differs: {}", values.join("; ")), advice)
            .rated(Check::Settings, Severity::Warning)
    });
    problems.collect()
}
