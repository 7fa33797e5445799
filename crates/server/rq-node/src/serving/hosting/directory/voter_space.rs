//! The space that the voters have for directories.
//!
//! Hosts are told what a majority of the voters has beyond their reserves, the leader among them. A fuller follower falls
//! behind, and a fuller leader transfers leadership. Temporary files count as free (`state_machine/disk_usage`).
//!
//! A batch cannot fail once its host has accepted the writes, so the leader admits whatever follows from what it told the
//! host. Only a directory that has taken more than [`GRACE_BYTES`] from the reserve must wait for space. That happens
//! while a temporary file occupies the promised space (for at most [`WAIT_MAX`]), or if a host ignores its limits.

use std::{cmp::Reverse, collections::BTreeMap, time::Duration};

use futures_util::future::join_all;
use rq_mount_protocol::directory::OVERDRAFT_BYTES;
use rq_sync::lock;
use tokio::time::Instant;

use crate::{Error, serving::hosting::mount::Mounts, state_machine::disk_usage::SpaceReport};

/// The part of the reserve for the WAL, a spare log segment and the overdrafts of hosts.
const WORKING_BYTES: u64 = 96 << 20;
/// What a directory may take from the reserve: its host's overdraft, and the writes accepted on an older report.
const GRACE_BYTES: u64 = OVERDRAFT_BYTES + (16 << 20);
/// After a directory has waited this long, temporary files count as used. Deletions wait behind the directory's batch.
const WAIT_MAX: Duration = Duration::from_secs(10);
/// A leader gives way when it has less than this beyond its reserve, so before any application gets `ENOSPC`.
const LEADER_BYTES_MIN: i128 = 64 << 20;
/// How much more space the successor must have. Equal disks differ by less, and so cause no transfers.
const SUCCESSOR_ADVANTAGE_BYTES: i128 = 32 << 20;
/// How long hosts are told the space of the successor, while a full leader tries to give way.
const SUCCESSION_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a voter may take to report its space.
const CONTACT_TIMEOUT: Duration = Duration::from_millis(400);
/// How long a report counts.
const REPORT_LIFETIME: Duration = Duration::from_secs(5);

/// Whether a node would keep the leadership for a while.
pub(crate) fn has_space_to_lead(space: SpaceReport) -> bool {
    space.spare() >= 2 * LEADER_BYTES_MIN
}

/// The sizes of a database, in bytes.
#[derive(Clone, Copy, Default)]
pub(super) struct DatabaseSize {
    pub(super) file: u64,
    pub(super) free_pages: u64,
}

/// What the leader knows about the disks.
#[derive(Default)]
pub(super) struct VoterSpace {
    /// The last report of each other voter and its time, by node ID.
    reports: BTreeMap<String, (SpaceReport, Instant)>,
    /// The node ID of the voter whose space the hosts are told.
    pub(super) limiting_node: String,
    limiting_report: SpaceReport,
    /// How much that voter can hold beyond what is used; negative within its reserve.
    headroom: i128,
    /// Like `headroom`, but with the temporary files, and without the holes in files.
    physical_headroom: i128,
    /// What each directory has taken from the reserve, by epoch.
    debts: BTreeMap<u64, u64>,
    /// The node IDs of the voters to which this leader should give way.
    pub(super) successors: Vec<String>,
    /// Since when this leader has had successors.
    yielding_since: Option<Instant>,
    /// When a directory first had to wait, until the disks have their reserves again.
    waiting_since: Option<Instant>,
}

impl VoterSpace {
    pub(super) fn available(&self) -> u64 {
        self.headroom.try_into().unwrap_or(0)
    }

    /// Whether the next batch of this epoch may use more space.
    pub(super) fn admits_growth(&self, epoch: u64) -> bool {
        self.debts.get(&epoch).is_none_or(|debt| *debt <= GRACE_BYTES)
    }

    pub(super) fn disk_full(&self) -> Error {
        Error::disk_full(self.limiting_report.free, self.limiting_report.reserve)
    }

    /// Records that a batch has changed the usage by `growth`, and has stored at most `stored` bytes.
    pub(super) fn record(&mut self, epoch: u64, growth: i128, stored: u64) {
        self.set_headroom(self.headroom - growth);
        let growth = growth.min(stored.into());
        self.physical_headroom -= growth;
        if self.physical_headroom < 0 {
            let debt = self.debts.entry(epoch).or_default();
            *debt = (i128::from(*debt) + growth).try_into().unwrap_or(0);
        }
    }

    fn set_headroom(&mut self, headroom: i128) {
        // The overdraft of a host begins when the host is told that no space is left.
        if self.physical_headroom >= 0 || (self.headroom > 0 && headroom <= 0) {
            self.debts.clear();
        }
        self.headroom = headroom;
    }

    /// Derives the headroom from the reports. Holes count as `used`, because filling them cannot be refused.
    pub(super) fn measure(
        &mut self,
        own: (&String, SpaceReport),
        voters: usize,
        size: DatabaseSize,
        used: u64,
    ) {
        if self.physical_headroom >= 0 {
            self.waiting_since = None;
        } else if self.debts.values().any(|debt| *debt > GRACE_BYTES) {
            self.waiting_since.get_or_insert_with(Instant::now);
        }
        let is_overdue = self.waiting_since.is_some_and(|since| since.elapsed() >= WAIT_MAX);
        let counted =
            |report| if is_overdue { SpaceReport { temporary: 0, ..report } } else { report };
        let own = (own.0, counted(own.1));
        // Chunks take about a sixteenth more than their contents.
        let capacity = |spare: i128, reusable: u64| (spare + i128::from(reusable)) * 15 / 16;
        let headroom = |report: SpaceReport| {
            capacity(report.spare(), size.free_pages)
                .min(capacity(report.spare(), size.file) - i128::from(used))
        };
        let recent = self.reports.iter().filter(|(_, (_, at))| at.elapsed() < REPORT_LIFETIME);
        let mut majority: Vec<_> =
            recent.map(|(node, (report, _))| (node, counted(*report))).chain([own]).collect();
        majority.sort_by_key(|(_, report)| Reverse(report.spare_now()));
        let spare_now = majority[(voters / 2).min(majority.len() - 1)].1.spare_now();
        majority.sort_by_key(|(_, report)| Reverse(report.spare()));
        majority.truncate(voters / 2 + 1);
        let fullest = majority.last().copied().unwrap_or(own);
        let (ours, theirs) = (headroom(own.1), headroom(fullest.1));
        let yields = ours < LEADER_BYTES_MIN && theirs > (ours + SUCCESSOR_ADVANTAGE_BYTES).max(0);
        self.successors =
            majority.iter().filter(|_| yields).map(|(node, _)| (*node).clone()).collect();
        self.yielding_since = yields.then(|| self.yielding_since.unwrap_or_else(Instant::now));
        let is_leaving =
            self.yielding_since.is_some_and(|since| since.elapsed() < SUCCESSION_TIMEOUT);
        let (node, report) = if ours < theirs && !is_leaving { own } else { fullest };
        // Temporary files are mostly on the leader, whose disk must not fill up either.
        self.physical_headroom = capacity(spare_now.min(own.1.spare_now()), size.free_pages);
        (self.limiting_node, self.limiting_report) = (node.clone(), report);
        self.set_headroom(headroom(report));
    }
}

/// What a node adds to its reserve if it stores directories: the rest of the log's limit, and [`WORKING_BYTES`].
pub(super) fn directory_reserve(mounts: &Mounts) -> u64 {
    match mounts.base.options.snapshots.log_bytes_max {
        u64::MAX => WORKING_BYTES,
        limit => limit
            .saturating_sub(mounts.replication.log.state().bytes_on_disk)
            .saturating_add(WORKING_BYTES),
    }
}

impl super::Directories {
    /// The reserve of this node, even before it stores a directory.
    pub(super) fn reserve(&self) -> u64 {
        directory_reserve(&self.mounts)
            .saturating_add(self.mounts.base.options.limits.free_bytes_min)
    }

    /// The node IDs of the voters to which this leader should give way, because its disk is nearly full.
    pub(crate) fn successors(&self) -> Vec<String> {
        let term = self.mounts.replication.consensus.term();
        let catalog = lock(&self.catalog);
        let is_current = catalog.term == term && !catalog.rows.is_empty();
        if is_current { catalog.voters.successors.clone() } else { Vec::new() }
    }

    /// Requests the space of the other voters. An unreachable voter keeps its last report, until that expires.
    pub(super) async fn survey_voters(&self) {
        let Mounts { base, replication, .. } = &*self.mounts;
        let members = replication.consensus.members().into_iter();
        let others =
            members.filter(|member| member.voter && member.raft_id != base.identity.raft_id);
        let reserve = self.reserve();
        let reports = join_all(others.map(|member| async move {
            let address = base.identity.address(member.raft_id, &member.peer.raft_addr);
            let metadata = replication.client.metadata(&address, CONTACT_TIMEOUT).await.ok();
            // A voter that needs a snapshot stores no batches, however much space it has.
            let metadata = metadata.filter(|metadata| {
                metadata.last_index.saturating_add(1) >= replication.log.state().first
            });
            let report = metadata.and_then(|metadata| {
                metadata.space.or(metadata.free_bytes.map(|free| SpaceReport {
                    free,
                    temporary: 0,
                    reserve,
                }))
            });
            (member.peer.name, report.map(|report| (report, Instant::now())))
        }))
        .await;
        let known = &mut lock(&self.catalog).voters.reports;
        let mut former = std::mem::take(known);
        for (node, report) in reports {
            known.extend(report.or_else(|| former.remove(&node)).map(|report| (node, report)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;

    /// Measures voters with this much free and temporary space. The first is the leader.
    fn measure(space: &mut VoterSpace, disks: &[(u64, u64)]) {
        let report = |(free, temporary)| SpaceReport { free, temporary, reserve: GIB };
        for (number, disk) in disks.iter().enumerate().skip(1) {
            space.reports.insert(number.to_string(), (report(*disk), Instant::now()));
        }
        space.measure((&"0".to_owned(), report(disks[0])), disks.len(), DatabaseSize::default(), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn the_temporary_file_of_one_follower_delays_no_batch() {
        let mut space = VoterSpace::default();
        measure(&mut space, &[(10 * GIB, 0), (GIB, 5 * GIB), (5 * GIB, 0)]);
        space.record(1, GIB.into(), GIB);
        assert!(space.admits_growth(1));
    }

    #[tokio::test(start_paused = true)]
    async fn a_batch_waits_for_a_temporary_file_only_for_a_while() {
        let (mut space, occupied) = (VoterSpace::default(), [(GIB - GRACE_BYTES, GIB)]);
        measure(&mut space, &occupied);
        space.record(1, (2 * GRACE_BYTES).into(), GIB);
        measure(&mut space, &occupied);
        assert!(!space.admits_growth(1) && space.available() > 0);
        tokio::time::sleep(WAIT_MAX).await;
        measure(&mut space, &occupied);
        assert!(space.admits_growth(1) && space.available() == 0);
        measure(&mut space, &[(2 * GIB, 0)]);
        assert!(space.available() > 0);
    }
}
