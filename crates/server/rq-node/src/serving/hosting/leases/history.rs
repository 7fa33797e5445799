//! Keeps applications from starting on older data than they have written.
//!
//! | how a cluster goes back in time | what shows that |
//! |---|---|
//! | quorum recovery, automatic restore | a host or the archive is beyond the end of the [`Predecessor`] |
//! | replacement by an unrelated cluster | the cluster ID of a host or the archive is that of no predecessor |
//! | older data directories are put back | the log lacks the entry that a host or the archive has reached (`lineage.rs`) |
//!
//! Such writes block every new grant until the next [`DataChoice`]: a restore by the operator, or an accepted loss.

use rq_mount_protocol::{KnownWrites, MissingWrites};
use rq_sqlite::EntryId;

use super::{
    hosts::stored_text,
    registry::{DataChoice, MOUNTED, Predecessor},
    table::LeaseTable,
};

/// How the archive compares with the cluster.
#[derive(Clone, Debug, Default)]
pub enum ArchiveComparison {
    /// There is no archive, or no sign that the archive is ahead.
    #[default]
    NotAhead,
    /// The archive has not been read yet.
    Pending,
    /// The archive belongs to another cluster, and has that cluster's log up to this end.
    Foreign(Predecessor, MissingWrites),
    /// The archive was found to be ahead of its own cluster at this time, in milliseconds since 1970.
    Ahead(i64, MissingWrites),
}

/// What this node knows of the cluster's past, in any term. The registry stores it once there are applications.
#[derive(Debug, Default)]
pub(crate) struct LocalHistory {
    pub(crate) cluster: String,
    pub(crate) archive: ArchiveComparison,
    pub(crate) predecessors: Vec<Predecessor>,
    pub(super) restore: Option<DataChoice>,
}

impl LeaseTable {
    /// Whether this cluster continues another from this entry or a later one.
    pub(crate) fn continues(&self, cluster: &str, term: u64, index: u64) -> bool {
        let mut ends = self.history.predecessors.iter().chain(&self.desired.predecessors);
        ends.any(|end| end.cluster == cluster && term <= end.term && index <= end.index)
    }

    /// The index after which a lost cluster may have had other entries; `None` if this one replaces no other.
    pub(crate) fn last_certain_index(&self, is_recovered: bool) -> Option<u64> {
        if self.registry.has_restored_itself || self.desired.has_restored_itself {
            return Some(0);
        }
        // A member that has joined since the recovery does not know its index.
        let ends = self.history.predecessors.iter().map(|end| end.index);
        is_recovered.then(|| ends.min().unwrap_or(0))
    }

    /// Whether a cluster is this one, a predecessor, or the owner of the archive.
    fn is_related(&self, cluster: &str) -> bool {
        let mut ends = self.history.predecessors.iter().chain(&self.desired.predecessors);
        cluster == self.history.cluster
            || ends.any(|end| end.cluster == cluster)
            || matches!(&self.history.archive, ArchiveComparison::Foreign(end, _) if end.cluster == cluster)
    }

    /// The time of the last applied decision about an application.
    pub(crate) fn decision_ms(&self, name: &str) -> i64 {
        self.registry.decision(name).time_ms
    }

    /// Whether an operator has chosen other data since a host saw these writes, or is doing so now.
    pub(crate) fn supersedes(&self, name: &str, writes: &KnownWrites) -> bool {
        self.loads > 0 || writes.decision_ms < self.desired.decision(name).time_ms
    }

    /// Since when the operator has restored the whole database, or decided about every application.
    pub(crate) fn all_decided_ms(&self) -> Option<i64> {
        let decisions = self.registry.applications.keys().map(|name| self.decision_ms(name));
        decisions.min().max(self.history.restore.as_ref().map(|it| it.time_ms))
    }

    /// Expects an application of the predecessor to run, unless it has run in this cluster already. A host may have
    /// registered the application during the restore, and left again.
    pub(crate) fn inherit(&mut self, name: &str) {
        let application = self.application(name);
        if application.grant.is_none() && application.last_end.is_empty() {
            application.last_end = "the cluster was replaced".to_owned();
        }
    }

    /// Adds the current term to the lineage. Directories need none, because their serial numbers show a loss.
    pub(crate) fn record_term(&mut self, applied: EntryId, now_ms: i64) {
        if self.desired.applications.contains_key(MOUNTED) {
            self.desired.lineage.record(&self.history.cluster, applied, now_ms);
        }
    }

    /// Records which writes of a host, if any, are not in the cluster's history.
    pub(crate) fn record_unknown_writes(
        &mut self,
        name: &str,
        id: u64,
        writes: Option<&KnownWrites>,
    ) {
        self.store_history();
        let writes = writes.filter(|it| it.decision_ms >= self.desired.decision(name).time_ms);
        let Some(record) = self.hosts_of(name).records.get_mut(&id) else { return };
        record.may_be_ahead = writes.is_some();
        if let Some(writes) = writes.filter(|it| it.are_missing) {
            let missing = MissingWrites {
                host: stored_text(&record.renewal.host),
                // The host of a directory must not make anyone advise a load of the whole cluster.
                source: if name == MOUNTED { writes.path.clone() } else { String::new() },
                txid: None,
                index: writes.position.index,
                unrelated_since_ms: (!self.is_related(&writes.cluster))
                    .then_some(writes.term_start_ms),
            };
            let stored = &mut self.application(name).missing_writes;
            *stored = newest(stored.take(), Some(missing));
        }
    }

    /// Copies what only this node knows into the registry, if any application needs it.
    pub(super) fn store_history(&mut self) {
        let Self { history, desired, .. } = self;
        if desired.applications.is_empty() && self.hosts.is_empty() {
            return;
        }
        for end in &history.predecessors {
            if !desired.predecessors.contains(end) {
                desired.predecessors.push(end.clone());
            }
        }
        if history.restore > desired.restore {
            desired.restore.clone_from(&history.restore);
            desired.applications.values_mut().for_each(|it| it.missing_writes = None);
        }
        // The next leader will not find this, because archiving continues on a new timeline.
        if let ArchiveComparison::Ahead(found_ms, missing) = &history.archive {
            for application in desired.applications.values_mut() {
                let decision = application.decision.as_ref().max(desired.restore.as_ref());
                if decision.is_none_or(|it| it.time_ms < *found_ms) {
                    let stored = &mut application.missing_writes;
                    *stored = newest(stored.take(), Some(missing.clone()));
                }
            }
        }
    }

    /// The newest writes about which the operator has yet to decide.
    pub(super) fn missing_writes(&self, name: &str) -> Option<MissingWrites> {
        let archived = match &self.history.archive {
            ArchiveComparison::Foreign(end, missing)
                if !self.continues(&end.cluster, end.term, end.index)
                    && self.desired.decision(name).cluster != self.history.cluster =>
            {
                Some(missing.clone())
            }
            _ => None,
        };
        newest(
            archived,
            self.desired.applications.get(name).and_then(|it| it.missing_writes.clone()),
        )
    }

    /// Records that the operator has chosen the data of one application.
    pub(super) fn decide(&mut self, name: &str, now_ms: i64) {
        // The clock of an earlier cluster may have been ahead of this one.
        let known = self.hosts_of(name).records.values().flat_map(|it| &it.renewal.known_writes);
        let latest = known.map(|it| it.decision_ms).max().unwrap_or(0);
        let decision = self.new_decision(latest.max(self.desired.decision(name).time_ms), now_ms);
        let application = self.application(name);
        application.decision = Some(decision);
        application.missing_writes = None;
    }

    /// Records that the operator has replaced the whole database.
    pub(super) fn record_restore(&mut self, now_ms: i64) {
        let latest = self.desired.restore.as_ref().map_or(0, |it| it.time_ms);
        self.history.restore = Some(self.new_decision(latest, now_ms));
        self.store_history();
    }

    fn new_decision(&self, latest_ms: i64, now_ms: i64) -> DataChoice {
        let time_ms = now_ms.max(latest_ms.saturating_add(1));
        DataChoice { time_ms, cluster: self.history.cluster.clone() }
    }
}

/// Chooses the writes that can be restored and reach furthest; `first` if both are equal in that.
fn newest(first: Option<MissingWrites>, second: Option<MissingWrites>) -> Option<MissingWrites> {
    second.into_iter().chain(first).max_by_key(|it| {
        (!it.source.is_empty(), it.unrelated_since_ms.unwrap_or(i64::MAX), it.index)
    })
}

#[cfg(test)]
mod tests {
    use rq_mount_protocol::{ApplicationState, Position, Renewal};

    use super::*;

    #[test]
    fn an_inherited_application_is_down_before_its_record_is_applied() {
        for was_registered_by_a_host in [false, true] {
            let mut table = LeaseTable::new(1);
            if was_registered_by_a_host {
                table.application(MOUNTED);
                table.registry = table.desired.clone();
            }
            table.inherit(MOUNTED);
            assert!(table.remembers(MOUNTED));
            let status = table.application_status(MOUNTED, false, 0);
            assert_eq!(status.state, ApplicationState::Down);
            assert_eq!(status.cause, "the cluster was replaced");
        }
    }

    #[test]
    fn a_longer_log_of_an_earlier_cluster_is_not_the_newest_copy() {
        let mut table = LeaseTable::new(1);
        table.history.predecessors.push(Predecessor {
            cluster: "third".to_owned(),
            term: 1,
            index: 5,
        });
        table.hosts_of(MOUNTED).renew(1, &Renewal::default());
        for (cluster, index, term_start_ms, expected) in [
            ("first", 900, 10, "first"),
            ("second", 90, 20, "second"),
            ("third", 9, 0, "third"),
            ("first", 900, 10, "third"),
        ] {
            let writes = KnownWrites {
                cluster: cluster.to_owned(),
                path: cluster.to_owned(),
                position: Position { term: 1, index },
                are_missing: true,
                term_start_ms,
                ..KnownWrites::default()
            };
            table.record_unknown_writes(MOUNTED, 1, Some(&writes));
            assert_eq!(table.missing_writes(MOUNTED).unwrap().source, expected);
        }
    }
}
