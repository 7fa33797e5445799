//! The plan of a recovery. It is stored durably before anything is changed: after a crash, the recovery either has not
//! begun or can be finished.
//!
//! Raft does not run while a plan exists. So the log ends with the last entry before the recovery, or with the
//! recovery's own entry, and nothing else has changed since.

use std::path::Path;

use rq_sqlite::EntryId;
use rq_storage::{Files, Vote, read_small, replace_small};
use serde::{Deserialize, Serialize};

use crate::OpenError;

/// The maximum size of a stored plan. The membership accounts for most of it.
const PLAN_BYTES_MAX: usize = 4 * 1024 * 1024;
/// How much the term of a recovery's entry exceeds that of the preceding entry. Elections never advance that far, so
/// the term alone identifies a recovery.
pub(crate) const TERM_LEAP: u64 = 1_000_000;

/// The prefix of the directories in `raft/` that keep the files from before each recovery.
pub(super) const SAVED_PREFIX: &str = "before-recovery-";
/// The name of the plan's copy among the files saved before a recovery.
pub(super) const SAVED_PLAN: &str = "plan.json";

/// The end of an earlier cluster's log, from which this node was recovered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct RecoveryBase {
    /// The ID of the earlier cluster.
    pub cluster: String,
    /// The term of the last entry.
    pub term: u64,
    /// The index of the last entry.
    pub index: u64,
}

/// Lists the recoveries in a data directory that led to `cluster`, the latest first. Unreadable plans are left out, and so
/// are those that were cancelled.
pub fn recovery_bases(directory: &Path, cluster: &str) -> Vec<RecoveryBase> {
    let entries = std::fs::read_dir(directory.join("raft")).into_iter().flatten().flatten();
    let saved =
        entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(SAVED_PREFIX));
    let mut plans: Vec<Plan> = saved
        .filter_map(|entry| {
            serde_json::from_slice(&std::fs::read(entry.path().join(SAVED_PLAN)).ok()?).ok()
        })
        .collect();
    let mut bases: Vec<RecoveryBase> = Vec::new();
    while let Some(position) = plans
        .iter()
        .position(|plan| plan.target == bases.last().map_or(cluster, |base| &base.cluster))
    {
        let plan = plans.swap_remove(position);
        bases.push(RecoveryBase {
            cluster: plan.cluster,
            term: plan.base_term,
            index: plan.base_index,
        });
    }
    bases
}

/// The plan of a recovery, stored so that an interrupted recovery can resume.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Plan {
    /// The canonical contents of the peers file.
    pub(super) file: String,
    /// The id of the cluster before the recovery.
    pub(super) cluster: String,
    /// The id of the recovered cluster.
    pub(super) target: String,
    base_term: u64,
    base_index: u64,
    vote_term: u64,
    /// The new membership, as log entries hold it.
    pub(super) membership: Vec<u8>,
}

impl Plan {
    /// Plans a recovery that appends its entry after `base`.
    ///
    /// The new cluster's id is derived from the old one, the file and `base`. So nodes recovered with the same file and
    /// equal logs form one cluster, and all others stay out. This guarantees that entries at the same position are
    /// equal, and that no member has applied an entry the others lack.
    pub(super) fn new(
        file: String,
        cluster: String,
        base: EntryId,
        vote: Option<Vote>,
        membership: Vec<u8>,
    ) -> Self {
        let EntryId { term, index } = base;
        let target = format!("{:016x}", digest(&format!("{cluster}\n{term} {index}\n{file}")));
        // Higher than any vote this node has cast, so that no vote is revoked.
        let vote_term = (term + TERM_LEAP).max(vote.map_or(0, |vote| vote.term + 1));
        Self { file, cluster, target, base_term: term, base_index: index, vote_term, membership }
    }

    /// The last entry before the recovery.
    pub(super) fn base(&self) -> EntryId {
        EntryId { term: self.base_term, index: self.base_index }
    }

    /// The position of the recovery's own entry.
    pub(super) fn entry(&self) -> EntryId {
        EntryId { term: self.base_term + TERM_LEAP, index: self.base_index + 1 }
    }

    /// The vote of the node, which the next election must exceed.
    pub(super) fn vote(&self, raft_id: u64) -> Vote {
        Vote { term: self.vote_term, node_id: raft_id, committed: false }
    }

    /// Reads the stored plan, if there is one.
    ///
    /// # Errors
    /// The plan cannot be read or is corrupt.
    pub(super) fn read(files: &dyn Files, path: &Path) -> Result<Option<Self>, OpenError> {
        let Some(bytes) = read_small(files, path, PLAN_BYTES_MAX)? else { return Ok(None) };
        let plan = serde_json::from_slice(&bytes);
        plan.map(Some)
            .map_err(|error| OpenError::Recovery(format!("{} is damaged: {error}", path.display())))
    }

    /// Stores the plan durably.
    ///
    /// # Errors
    /// The disk fails.
    pub(super) fn store(&self, files: &dyn Files, path: &Path) -> Result<(), OpenError> {
        let bytes = serde_json::to_vec(self);
        let bytes = bytes.map_err(|error| OpenError::Recovery(error.to_string()))?;
        Ok(replace_small(files, path, &bytes)?)
    }
}

/// FNV-1a, 64 bits, never 0. Guards against accidents, not against attackers.
fn digest(text: &str) -> u64 {
    let hash = text.bytes().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
    });
    hash.max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_nodes_with_equal_logs_and_files_get_the_same_cluster_id() {
        let plan = |file: &str, cluster: &str, index: u64, vote: Option<Vote>| {
            let base = EntryId { term: 3, index };
            Plan::new(file.to_owned(), cluster.to_owned(), base, vote, vec![1])
        };
        let voted = |term: u64| Some(Vote { term, node_id: 9, committed: true });
        let first = plan("a", "c", 10, voted(4));
        assert_eq!(first.entry(), EntryId { term: 1_000_003, index: 11 });
        assert_eq!(first.vote(7), Vote { term: 1_000_003, node_id: 7, committed: false });
        assert_eq!(plan("a", "c", 10, voted(2_000_000)).vote(7).term, 2_000_001);
        assert_eq!(plan("a", "c", 10, None).target, first.target, "whatever it voted");
        for other in [plan("b", "c", 10, None), plan("a", "d", 10, None), plan("a", "c", 11, None)]
        {
            assert_ne!(other.target, first.target);
        }
    }
}
