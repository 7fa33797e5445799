//! Warns if this node's SQL settings differ from the leader's.
//!
//! These settings affect the results of SQL. The leader writes its own into each entry, so if members differ, behaviour
//! changes at a failover.

use rq_sqlite::Settings;

use crate::{control::cluster::Membership, replication::rpc::message::Metadata};

/// Describes how a node's settings differ from the leader's; `None` if they do not.
pub(crate) fn difference(own: &Settings, leader: &Settings) -> Option<String> {
    let limit = |value: u64| if value == 0 { "unlimited".to_owned() } else { value.to_string() };
    let named = |settings: &Settings| {
        [
            ("-fk", settings.foreign_keys.to_string()),
            ("-limit-write-steps", limit(settings.budget.steps)),
            ("-limit-write-pages", limit(settings.budget.pages)),
            ("-limit-write-memory", limit(settings.budget.memory)),
        ]
    };
    let differ: Vec<String> = named(own)
        .into_iter()
        .zip(named(leader))
        .filter(|((_, own), (_, leader))| own != leader)
        .map(|((flag, own), (_, leader))| {
            format!("{flag} is {own} on this node and {leader} on the leader")
        })
        .collect();
    (!differ.is_empty()).then(|| {
        format!(
            "{}; the leader's values apply, so use the same flags on all nodes",
            differ.join(", ")
        )
    })
}

impl Membership {
    /// Adapts the limits on writes to the memory of the voters, and of the members that will vote
    /// once they have caught up.
    pub(super) fn track_memory(&self, reports: &[Metadata]) {
        let mut members = self.replication.consensus.members();
        members.retain(|member| member.voter || !member.peer.replica);
        let voters: Vec<_> = members.iter().map(|member| member.raft_id).collect();
        let sizes =
            reports.iter().filter_map(|report| Some((report.raft_id, report.memory_bytes?)));
        self.base.write_limits.update(sizes, &voters);
    }

    /// Records the disks of the other voters, from a survey that began at these `proposed_bytes`.
    pub(super) fn track_disks(&self, reports: &[Metadata], proposed_bytes: u64) {
        let first_index = self.replication.log.state().first;
        let mut voters = self.replication.consensus.members();
        voters.retain(|member| member.voter && member.raft_id != self.base.identity.raft_id);
        let survey = voters.into_iter().map(|voter| {
            // A voter that has stopped or needs a snapshot stores no entries, however much space it has.
            let metadata = reports.iter().find(|metadata| {
                metadata.raft_id == voter.raft_id
                    && metadata.process.is_some()
                    && metadata.last_index.saturating_add(1) >= first_index
            });
            (voter.peer.name, metadata.and_then(|metadata| metadata.disk_report))
        });
        self.base.voter_disks.update(survey.collect(), proposed_bytes);
    }

    /// Compares this node's settings with the leader's, and logs once if they differ.
    pub(crate) fn compare_settings(&self, leaders: &Settings) {
        let differing = difference(&self.base.write_limits.settings(), leaders);
        if let Some(warning) = self.state.health.record_settings_mismatch(differing) {
            tracing::warn!(component = "store", "{warning}");
        }
    }
}

#[cfg(test)]
mod tests {
    use rq_sqlite::Budget;

    use super::*;

    #[test]
    fn a_difference_names_both_values() {
        let settings = |foreign_keys, steps| Settings {
            foreign_keys,
            budget: Budget { steps, pages: 7, memory: 0 },
        };
        assert_eq!(difference(&settings(true, 5), &settings(true, 5)), None);
        assert_eq!(
            difference(&settings(false, 0), &settings(true, 5)).unwrap(),
            "-fk is false on this node and true on the leader, -limit-write-steps is unlimited on this node and 5 \
             on the leader; the leader's values apply, so use the same flags on all nodes"
        );
    }
}
