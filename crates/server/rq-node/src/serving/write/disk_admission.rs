//! Decides which writes the disks of the cluster can take.
//!
//! Each entry that runs SQL carries the capacity of the fullest node among the leader
//! and the best majority of the voters. The engine derives the entry's budget from that. A
//! fuller follower falls behind, and stops nothing.
//!
//! If one of those nodes is below its `-limit-free-space`, the cluster is *below the limit*. It
//! then admits only work that frees space ([`SpaceUse`]), under the same budget.
//!
//! A cluster of directories has its own rules, because its batches must not fail
//! (`hosting/directory/voter_space.rs`).

use std::{sync::Arc, time::Duration};

use futures_util::future::join_all;
use rq_api::{disk::is_worth_shrinking, error::Code};
use rq_sql::{
    Statement,
    access::{Access, access, frees_space},
    split::statements,
};
use rq_sqlite::{DatabaseSize, EntryTransaction, SpaceLimit, Transcript};

use crate::{
    Error, Impairment,
    base::{
        BaseLayer,
        command::{DiskAllowance, Work},
        free_space::policy::{DELETION_BYTES_MIN, Disk, GROWTH_BYTES_MIN, bytes_for_vacuum},
        voter_disks::DiskReport,
    },
    replication::ReplicationLayer,
    state_machine::StateLayer,
};

/// Entries up to this size may hold the requests of several clients, and fit into a log segment.
const SMALL_ENTRY_BYTES: u64 = 1 << 20;
/// How long a member may take to report its space before a VACUUM.
const CONTACT_TIMEOUT: Duration = Duration::from_secs(2);

/// What work does to the disk space. This decides whether the work is admitted below the limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SpaceUse {
    /// The work writes nothing.
    Neutral,
    /// The only writes are `DELETE`, `DROP` or the steps of a shrink.
    Frees,
    /// The work may enlarge the database.
    Grows,
}

impl SpaceUse {
    /// Classifies statement strings, each of which may be a script.
    pub(crate) fn of<'a>(strings: impl IntoIterator<Item = &'a Statement>) -> Self {
        let mut space_use = Self::Neutral;
        for statement in strings.into_iter().flat_map(|string| statements(&string.sql)) {
            if frees_space(statement.text) {
                space_use = Self::Frees;
            } else if access(statement.text) == Access::Write {
                return Self::Grows;
            }
        }
        space_use
    }

    /// Classifies a request. One that writes nothing would only fill the log.
    pub(crate) fn of_request(strings: &[Statement]) -> Self {
        if Self::of(strings) == Self::Frees { Self::Frees } else { Self::Grows }
    }

    pub(crate) fn of_transaction(transaction: &EntryTransaction) -> Self {
        Self::of(transaction.steps.iter().map(|(step, _)| &step.statement))
    }

    pub(crate) fn of_transcript(transcript: &Transcript) -> Self {
        Self::of(transcript.steps().iter().map(|record| &record.step.statement))
    }
}

/// A node that has less free space than it needs.
struct Shortage {
    /// The node ID of another voter; `None` for this node.
    node: Option<String>,
    free: u64,
    floor: u64,
}

/// The disk space of the cluster, as its leader sees it.
pub(crate) struct ClusterSpace {
    pub(crate) base: Arc<BaseLayer>,
    pub(crate) state: Arc<StateLayer>,
    pub(crate) replication: Arc<ReplicationLayer>,
}

impl ClusterSpace {
    /// What this node tells the others about its disk.
    pub(crate) fn own_report(&self) -> Option<DiskReport> {
        let gauge = &self.state.space.gauge;
        Some(DiskReport { capacity: gauge.capacity()?, free_bytes_min: gauge.last().limit })
    }

    /// The limit for an entry, as of the last measurement of the disks.
    pub(crate) fn limit(&self) -> Option<SpaceLimit> {
        if self.state.space.stores_directories() {
            return None;
        }
        let own = self.own_report().map_or(u64::MAX, |report| report.capacity);
        Some(match self.base.voter_disks.smallest_capacity() {
            Some((node, capacity)) if capacity < own => SpaceLimit { node, capacity },
            _ => SpaceLimit { node: self.base.identity.name.clone(), capacity: own },
        })
    }

    /// What a dry run may use of the disk. Fast writers could use up the free space between two
    /// periodic checks, so this node is measured again unless `may_be_stale` is set.
    pub(crate) fn allowance(&self, may_be_stale: bool) -> DiskAllowance {
        let gauge = &self.state.space.gauge;
        let disk = if may_be_stale { gauge.last() } else { gauge.now() };
        // At least half of this sum is free already, and an entry without a budget takes no more.
        let usable = disk.free.saturating_add(disk.history.min(disk.free));
        DiskAllowance { free_bytes: gauge.free_bytes().and(Some(usable)), space: self.limit() }
    }

    /// What the entry of this work may use of the disk. The entry takes about `bytes` in the log.
    ///
    /// # Errors
    /// The logs of a majority could not even store the entry.
    pub(super) fn allowance_for(&self, work: &Work, bytes: u64) -> Result<DiskAllowance, Error> {
        let mut allowance = self.allowance(false);
        allowance.space.take_if(|_| !work.runs_sql());
        if let Some(limit) = &mut allowance.space {
            let exceeded = limit.exceeded(self.state.health.gauge.database_bytes());
            if bytes > SMALL_ENTRY_BYTES.max(exceeded.free / 2) {
                return Err(Error::Request(Code::BudgetExceeded, exceeded.to_string()));
            }
            limit.capacity = limit.capacity.saturating_sub(bytes);
        }
        self.base.voter_disks.record_proposal(bytes);
        Ok(allowance)
    }

    /// Checks that an entry with this many bytes of pages is within the budget.
    ///
    /// # Errors
    /// The message for the client.
    pub(crate) fn check_pages(&self, bytes: u64) -> Result<(), String> {
        let Some(limit) = self.limit() else { return Ok(()) };
        // The pages go into the log as well.
        let limit = SpaceLimit { capacity: limit.capacity.saturating_sub(bytes), ..limit };
        let exceeded = limit.exceeded(self.state.health.gauge.database_bytes());
        if bytes > exceeded.budget { Err(exceeded.to_string()) } else { Ok(()) }
    }

    /// Checks that the disks can take work. `classify` is called only below the limit.
    ///
    /// # Errors
    /// [`Error::DiskFull`].
    pub(super) fn admit(&self, classify: impl FnOnce() -> SpaceUse) -> Result<(), Error> {
        let disk = self.state.space.gauge.last();
        let shortage = if disk.is_below_limit() {
            Some(Shortage { node: None, free: disk.free, floor: disk.limit })
        } else {
            self.shortage_for_growth()
        };
        let Some(shortage) = shortage else { return Ok(()) };
        if classify() == SpaceUse::Grows {
            return Err(shortage.into_error(
                "DELETE, DROP and rqctl shrink still work; see rqctl runbook full-disk",
            ));
        }
        match self.shortage(|_| DELETION_BYTES_MIN) {
            Some(shortage) => Err(shortage.into_error(
                "Even a deletion needs that much, so remove other files; see rqctl runbook full-disk",
            )),
            None => Ok(()),
        }
    }

    fn shortage_for_growth(&self) -> Option<Shortage> {
        if self.state.space.stores_directories() {
            return None;
        }
        self.shortage(|report| report.free_bytes_min.max(GROWTH_BYTES_MIN))
    }

    /// A node among the leader and the best majority that has less free space than its `floor`.
    fn shortage(&self, floor: impl Fn(DiskReport) -> u64) -> Option<Shortage> {
        let database_bytes = self.state.health.gauge.database_bytes();
        let free = |report: DiskReport| report.capacity.saturating_sub(database_bytes);
        let is_short = |report| free(report) < floor(report);
        let (node, report) = match self.own_report().filter(|report| is_short(*report)) {
            Some(own) => (None, own),
            None => {
                let voter = self.base.voter_disks.find_short(is_short)?;
                (Some(voter.node), voter.report)
            }
        };
        Some(Shortage { node, free: free(report), floor: floor(report) })
    }

    /// Why this leader refuses writes although its own disk is above the limit.
    pub(crate) fn impairment(&self) -> Option<Impairment> {
        let consensus = &self.replication.consensus;
        let Shortage { node, free, floor } = self.shortage_for_growth()?;
        if self.state.space.gauge.last().is_below_limit() || !consensus.leads() {
            return None;
        }
        Some(match node {
            Some(node) => Impairment::MajorityFull { node, free, floor },
            None => Impairment::DiskFull { free, floor },
        })
    }

    /// Checks that every reachable member has space for a VACUUM. A VACUUM has no budget and cannot
    /// be cancelled, so a node that lacks the space would apply nothing more.
    ///
    /// # Errors
    /// [`Error::DiskFull`] with the space that is needed.
    pub(super) async fn check_vacuum(&self) -> Result<(), Error> {
        let Self { base, state, replication } = self;
        let size = state.engine.readers.size().unwrap_or_default();
        let needed = bytes_for_vacuum(size.used);
        let disk = state.space.gauge.measure();
        let floor = needed.saturating_add(disk.directory_reserve);
        // Another program may keep the WAL, which the node would find out too late.
        let is_wal_held = disk.is_wal_held || state.engine.other_user().is_some();
        let free = Disk { is_wal_held, ..disk }.available();
        if free < floor {
            return Err(vacuum_refusal(&base.identity.name, free, floor, size));
        }

        let members = replication.consensus.members().into_iter();
        let others = members.filter(|member| member.raft_id != base.identity.raft_id);
        let checks = others.map(|member| async move {
            let address = base.identity.address(member.raft_id, &member.peer.raft_addr);
            let metadata = replication.client.metadata(&address, CONTACT_TIMEOUT).await.ok()?;
            // Such a read replica has nothing to lose, and may need a smaller database to catch up.
            if metadata.cannot_apply && !member.voter {
                return None;
            }
            let floor = needed.saturating_add(metadata.space.map_or(0, |space| space.reserve));
            // A member frees space for an entry only if no other program uses its database.
            let free = match metadata.disk_report {
                Some(report) if metadata.database_user.is_none() => {
                    report.capacity.saturating_sub(size.total)
                }
                _ => metadata.free_bytes?,
            };
            (free < floor).then(|| vacuum_refusal(&member.peer.name, free, floor, size))
        });
        join_all(checks).await.into_iter().flatten().next().map_or(Ok(()), Err)
    }
}

impl Shortage {
    fn into_error(self, advice: &str) -> Error {
        let Self { node, free, floor } = self;
        let cause = match node {
            None => Error::disk_full(free, floor).to_string(),
            Some(node) => format!(
                "disk full: a majority of the voters needs node {node}, which has {free} bytes \
                 free, {floor} needed for writes; reads continue, and writes resume automatically \
                 when space is freed"
            ),
        };
        Error::DiskFull { free, floor, message: Some(format!("{cause}. {advice}")) }
    }
}

fn vacuum_refusal(node: &str, free: u64, floor: u64, size: DatabaseSize) -> Error {
    let remedy = if is_worth_shrinking(size.total - size.used, size.total) {
        "rqctl shrink returns the free pages, and needs almost no space"
    } else {
        "Free space on that node, or enlarge its disk"
    };
    let message = format!(
        "disk full: VACUUM may need {floor} bytes free on every member, twice the pages in use \
         however little they hold, and node {node} has {free}; nothing was changed. {remedy}"
    );
    Error::DiskFull { free, floor, message: Some(message) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_frees_space_only_if_all_its_writes_do() {
        for (strings, expected) in [
            (&["DELETE FROM t"][..], SpaceUse::Frees),
            (&["BEGIN; drop table t; /* a */ DROP INDEX i; SELECT 1; COMMIT"], SpaceUse::Frees),
            (&["PRAGMA foreign_keys = off", "WITH a AS (SELECT 1) DELETE FROM t"], SpaceUse::Frees),
            (&["DELETE FROM t", "UPDATE t SET x = NULL"], SpaceUse::Grows),
            (&["DELETE FROM t; INSERT INTO t VALUES (1)"], SpaceUse::Grows),
            (&["WITH a AS (SELECT 'delete') INSERT INTO t SELECT * FROM a"], SpaceUse::Grows),
            (&["CREATE TRIGGER a AFTER INSERT ON t BEGIN DELETE FROM t; END"], SpaceUse::Grows),
            (&["ALTER TABLE t DROP COLUMN x"], SpaceUse::Grows),
            (&["DELETE FROM t; VACUUM"], SpaceUse::Grows),
            (&["DELETE FROM t; PRAGMA user_version = 2"], SpaceUse::Grows),
            (&["DROP TRIGGER a"], SpaceUse::Frees),
            (&["SELECT 1"], SpaceUse::Grows),
        ] {
            let statements: Vec<_> = strings.iter().map(|sql| Statement::new(*sql)).collect();
            assert_eq!(SpaceUse::of_request(&statements), expected, "{strings:?}");
        }
    }
}
