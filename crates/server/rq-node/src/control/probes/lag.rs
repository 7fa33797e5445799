//! Finds the voters that respond but do not catch up. Lag is measured in time, so one missing entry is enough.

use std::{collections::BTreeMap, time::Duration};

use rq_sync::lock;
use tokio::time::Instant;

use crate::{control::probes::Probes, replication::rpc::message::Metadata};

/// How long a voter may take to apply an entry that the leader has applied.
const LAG_MAX: Duration = Duration::from_secs(10);

/// An entry that a voter lacked when it was probed.
pub(crate) struct AwaitedEntry {
    index: u64,
    since: Instant,
    /// Whether the voter has taken too long for this entry, or for the previous one.
    is_overdue: bool,
}

impl Probes {
    /// Records a round of probes. `applied` is this node's applied index before that round.
    pub(super) fn track_lag(&self, reports: &[Metadata], applied: u64) {
        let (leads, members) =
            (self.replication.consensus.leads(), self.replication.consensus.members());
        let mut awaited = lock(&self.awaited_entries);
        let mut former = std::mem::take(&mut *awaited);
        for report in reports.iter().filter(|report| leads && report.applied_index < applied) {
            if !members.iter().any(|member| member.voter && member.raft_id == report.raft_id) {
                continue;
            }
            let previous = former.remove(&report.name);
            let is_overdue =
                previous.as_ref().is_some_and(|entry| entry.since.elapsed() >= LAG_MAX);
            let entry = match previous.filter(|entry| report.applied_index < entry.index) {
                Some(entry) => AwaitedEntry { is_overdue: is_overdue || entry.is_overdue, ..entry },
                None => AwaitedEntry { index: applied, since: Instant::now(), is_overdue },
            };
            awaited.insert(report.name.clone(), entry);
        }
    }

    /// See [`crate::Status::lagging_voters`].
    pub(crate) fn lagging_voters(&self) -> BTreeMap<String, u64> {
        let awaited = lock(&self.awaited_entries);
        let overdue = awaited.iter().filter(|(_, entry)| entry.is_overdue);
        overdue.map(|(node, entry)| (node.clone(), entry.index)).collect()
    }
}
