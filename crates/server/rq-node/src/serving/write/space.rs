//! Decides which writes the disks of the cluster can take.
//!
//! From rules 10 on, each entry that runs SQL carries the capacity of the fullest node among the
//! leader and the best majority of the voters. The engine derives the entry's budget from that. A
//! fuller follower falls behind, and stops nothing.
//!
//! If one of those nodes is below its `-limit-free-space`, the cluster is *below the limit*. It
//! then admits only work that frees space ([`SpaceUse`]), under the same budget.
//!
//! A cluster of directories has its own rules, because its batches must not fail
//! (`hosting/directory/space.rs`).

use std::{sync::Arc, time::Duration};

use futures_util::future::join_all;
use rq_api::error::Code;
use rq_sql::{
    Statement,
    access::{Access, access, frees_space},
    split::statements,
};
use rq_sqlite::{EntryTransaction, RULES_10, SpaceLimit, Transcript};

use crate::{
    Error, Impairment,
    base::{
        BaseLayer,
        command::{DiskAllowance, Work},
        voter_disks::DiskReport,
    },
    replication::ReplicationLayer,
    state_machine::StateLayer,
};

/// With less free space than this, the cluster is below the limit whatever the flag says, so that
/// there is always space for a `DELETE`.
const GROWTH_BYTES_MIN: u64 = 2 << 20;
/// With less free space than this, not even the smallest budget fits.
const DELETION_BYTES_MIN: u64 = 512 << 10;
/// Entries up to this size may hold the requests of several clients, and fit into a log segment.
const SMALL_ENTRY_BYTES: u64 = 1 << 20;
/// How long a voter may take to report its space before a VACUUM.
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
        let capacity = self.state.progress.capacity()?;
        Some(DiskReport {
            capacity: capacity.saturating_add(self.state.history.used_bytes()),
            free_bytes_min: self.base.options.limits.free_bytes_min,
        })
    }

    fn stores_directories(&self) -> bool {
        self.state.space.directory_reserve() > 0
    }

    /// The limit for an entry under these rules, as of the last measurement of the disks.
    pub(crate) fn limit(&self, rules: u32) -> Option<SpaceLimit> {
        if rules < RULES_10 || self.stores_directories() {
            return None;
        }
        let own = self.own_report().map_or(u64::MAX, |report| report.capacity);
        Some(match self.base.voter_disks.smallest_capacity() {
            Some((node, capacity)) if capacity < own => SpaceLimit { node, capacity },
            _ => SpaceLimit { node: self.base.identity.name.clone(), capacity: own },
        })
    }

    /// Updates this node's free space, which fast writers could use up between two periodic checks.
    pub(crate) fn measure(&self) -> Option<u64> {
        let StateLayer { engine, progress, .. } = &*self.state;
        let free = engine.free_bytes()?;
        // The capacity takes more system calls, so it is measured only after a notable change.
        if progress.free_bytes().is_some_and(|before| before.abs_diff(free) < free / 256) {
            progress.set_free_bytes(free);
        } else {
            engine.measure_disk(progress);
        }
        Some(free)
    }

    /// What a dry run may use of the disk. This node is measured again unless `free_bytes` is known.
    pub(crate) fn allowance(&self, rules: u32, free_bytes: Option<u64>) -> DiskAllowance {
        let free_bytes = free_bytes.or_else(|| self.measure());
        DiskAllowance { free_bytes, space: self.limit(rules) }
    }

    /// What the entry of this work may use of the disk. The entry takes about `bytes` in the log.
    ///
    /// # Errors
    /// The logs of a majority could not even store the entry.
    pub(super) fn allowance_for(
        &self,
        work: &Work,
        bytes: u64,
        rules: u32,
    ) -> Result<DiskAllowance, Error> {
        let mut allowance = self.allowance(rules, None);
        allowance.space.take_if(|_| !work.runs_sql());
        if let Some(limit) = &mut allowance.space {
            let exceeded = limit.exceeded(self.state.progress.database_bytes());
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
        let Some(limit) = self.limit(self.replication.consensus.rules()) else { return Ok(()) };
        // The pages go into the log as well.
        let limit = SpaceLimit { capacity: limit.capacity.saturating_sub(bytes), ..limit };
        let exceeded = limit.exceeded(self.state.progress.database_bytes());
        if bytes > exceeded.budget { Err(exceeded.to_string()) } else { Ok(()) }
    }

    /// Checks that the disks can take work. `classify` is called only below the limit.
    ///
    /// # Errors
    /// [`Error::DiskFull`].
    pub(super) fn admit(&self, classify: impl FnOnce() -> SpaceUse) -> Result<(), Error> {
        let progress = &self.state.progress;
        let shortage = if progress.is_short_of_space() {
            let floor = self.base.options.limits.free_bytes_min;
            Some(Shortage { node: None, free: progress.free_bytes().unwrap_or(0), floor })
        } else {
            self.shortage_for_growth()
        };
        let Some(shortage) = shortage else { return Ok(()) };
        if self.replication.consensus.rules() < RULES_10 {
            // Without a budget, a deletion could fill the disks.
            return if progress.is_short_of_space() { Err(progress.disk_full()) } else { Ok(()) };
        }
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
        if self.stores_directories() {
            return None;
        }
        self.shortage(|report| report.free_bytes_min.max(GROWTH_BYTES_MIN))
    }

    /// A node among the leader and the best majority that has less free space than its `floor`.
    fn shortage(&self, floor: impl Fn(DiskReport) -> u64) -> Option<Shortage> {
        let database_bytes = self.state.progress.database_bytes();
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
        if self.state.progress.is_short_of_space()
            || !consensus.leads()
            || consensus.rules() < RULES_10
        {
            return None;
        }
        Some(match node {
            Some(node) => Impairment::MajorityFull { node, free, floor },
            None => Impairment::DiskFull { free, floor },
        })
    }

    /// Checks that every reachable voter has space for a VACUUM, which writes the pages in use to a
    /// temporary file and then to the WAL. A VACUUM has no budget and cannot be cancelled, so a
    /// node that lacks the space would apply nothing more.
    ///
    /// # Errors
    /// [`Error::DiskFull`] with the space that is needed.
    pub(super) async fn check_vacuum(&self) -> Result<(), Error> {
        let Self { base, state, replication } = self;
        let size = state.engine.readers.size().ok();
        let needed = size.map_or(0, |size| 2 * size.used);
        let floor = needed.saturating_add(state.space.directory_reserve());
        if let Some(free) = state.engine.free_bytes_for(floor).filter(|free| *free < floor) {
            return Err(vacuum_refusal(&base.identity.name, free, floor));
        }
        let members = replication.consensus.members().into_iter();
        let others =
            members.filter(|member| member.voter && member.raft_id != base.identity.raft_id);
        let checks = others.map(|member| async move {
            let address = base.identity.address(member.raft_id, &member.peer.raft_addr);
            let metadata = replication.client.metadata(&address, CONTACT_TIMEOUT).await.ok()?;
            let floor = needed.saturating_add(metadata.space.map_or(0, |space| space.reserve));
            // Older versions free no space for an entry, and report no capacity.
            let free = match metadata.disk_report.zip(size) {
                Some((report, size)) => report.capacity.saturating_sub(size.total),
                None => metadata.free_bytes?,
            };
            (free < floor).then(|| vacuum_refusal(&member.peer.name, free, floor))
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

fn vacuum_refusal(node: &str, free: u64, floor: u64) -> Error {
    let message = format!(
        "disk full: VACUUM needs {floor} bytes free on every voter, and node {node} has {free}; \
         nothing was changed. rqctl shrink returns the free pages, and needs almost no space"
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
