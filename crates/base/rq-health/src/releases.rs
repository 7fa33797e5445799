//! The members whose release this program does not support.

use rq_api::status::Release;

use crate::{Check, Cluster, Problem, Severity};

impl Cluster {
    /// The node ID and the release of each member that this program does not support.
    pub fn unsupported_members(&self) -> impl Iterator<Item = (&str, Release)> {
        self.members.iter().filter_map(|member| {
            let release = member.state.as_ref().ok()?.release?;
            (!release.is_supported()).then_some((member.node.id.as_str(), release))
        })
    }

    /// Whether any member is known to run rqlite.
    pub fn runs_rqlite(&self) -> bool {
        let mut states = self.members.iter().flat_map(|member| &member.state);
        states.any(|state| state.release.is_none())
    }
}

pub(crate) fn problems(cluster: &Cluster) -> impl Iterator<Item = Problem> {
    cluster.unsupported_members().map(|(id, release)| {
        Problem::new(release.describe_unsupported(&format!("node {id}")), release.advice_for_node())
            .rated(Check::Versions, Severity::Warning)
    })
}
