//! Lowers the limits on writes to the defaults of the voter with the least memory.
//!
//! Every voter must hold and run what the leader admits. Followers track the limits too, so that
//! they apply from the first write after a failover. The shares are those that `rqd` gives to the
//! node's own memory.

use std::{
    collections::BTreeMap,
    sync::{
        Mutex,
        atomic::{AtomicU64, Ordering},
    },
};

use rq_sql::Statement;
use rq_sqlite::Settings;
use rq_sync::lock;

/// A voter counts as having at least this much memory, which gives the lowest valid limits.
const MEMORY_MIN: u64 = 128 << 20;
/// The memory that a voter needs for each byte of `-limit-write-memory`.
const MEMORY_PER_VALUE_BYTE: u64 = 2;
/// The memory that a voter needs for each byte of a request.
const MEMORY_PER_REQUEST_BYTE: usize = 8;
/// The memory that a voter needs for each parameter of a request.
const MEMORY_PER_PARAMETER: usize = 512;
/// The memory that a voter needs for each byte of pages that a commit on a mount changes.
const MEMORY_PER_PAGE_BYTE: u64 = 16;
/// The lowest default of `-limit-mount-commit`.
const MOUNT_COMMIT_MIN: u64 = 64 << 20;

/// The default of `-limit-mount-commit` for a voter with this much memory.
pub fn default_mount_commit_bytes(memory: u64) -> u64 {
    (memory / MEMORY_PER_PAGE_BYTE).clamp(MOUNT_COMMIT_MIN, 512 << 20)
}

/// The limits that the operator has set. The others shrink to fit the smallest voter.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ExplicitLimits {
    /// Whether `-limit-body-bytes` is set.
    pub request_size: bool,
    /// Whether `-limit-write-memory` is set.
    pub write_memory: bool,
    /// Whether `-limit-mount-commit` is set.
    pub mount_commit: bool,
}

/// The limits that follow from this node's flags and memory.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OwnLimits {
    pub(crate) memory_bytes: u64,
    pub(crate) request_bytes_max: usize,
    pub(crate) parameters_max: usize,
    pub(crate) mount_commit_bytes: u64,
    pub(crate) explicit: ExplicitLimits,
}

/// A request of `bytes` that exceeds the limit `max`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Oversized {
    pub(crate) bytes: usize,
    pub(crate) max: usize,
}

/// The limits on writes that apply while this node is the leader.
#[derive(Debug)]
pub(crate) struct WriteLimits {
    own_settings: Settings,
    own_limits: OwnLimits,
    /// The memory that each other voter has last reported, by Raft ID.
    reported: Mutex<BTreeMap<u64, u64>>,
    /// The minimum of `reported`. Cached because every write reads it.
    smallest: AtomicU64,
}

impl WriteLimits {
    pub(crate) fn new(own_settings: Settings, own_limits: OwnLimits) -> Self {
        Self {
            own_settings,
            own_limits,
            reported: Mutex::default(),
            smallest: AtomicU64::new(u64::MAX),
        }
    }

    /// Records the memory of members, and forgets all but the `voters`. An unreachable voter keeps
    /// its last value, because it must apply the same writes when it returns.
    pub(crate) fn update(&self, reports: impl Iterator<Item = (u64, u64)>, voters: &[u64]) {
        let mut reported = lock(&self.reported);
        reported.extend(reports);
        reported.retain(|raft_id, _| voters.contains(raft_id));
        self.smallest
            .store(reported.values().copied().min().unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    /// The memory of the smallest voter, if that is less than this node's.
    fn smaller_memory(&self) -> Option<u64> {
        let smallest = self.smallest.load(Ordering::Relaxed).max(MEMORY_MIN);
        (smallest < self.own_limits.memory_bytes).then_some(smallest)
    }

    /// The settings for log entries.
    pub(crate) fn settings(&self) -> Settings {
        let mut settings = self.own_settings;
        if let Some(memory) = self.smaller_memory()
            && !self.own_limits.explicit.write_memory
        {
            settings.budget.memory = settings.budget.memory.min(memory / MEMORY_PER_VALUE_BYTE);
        }
        settings
    }

    /// The maximum size of the pages of one commit on a mount.
    pub(crate) fn mount_commit_bytes(&self) -> u64 {
        let own = self.own_limits.mount_commit_bytes;
        match self.smaller_memory() {
            Some(memory) if !self.own_limits.explicit.mount_commit => {
                own.min(default_mount_commit_bytes(memory))
            }
            _ => own,
        }
    }

    /// The memory that limits the size of requests, or `usize::MAX`.
    fn memory_for_requests(&self) -> usize {
        match self.smaller_memory() {
            Some(memory) if !self.own_limits.explicit.request_size => {
                usize::try_from(memory).unwrap_or(usize::MAX)
            }
            _ => usize::MAX,
        }
    }

    /// The maximum size of a request, a transaction or an undo.
    pub(crate) fn request_bytes_max(&self) -> usize {
        self.own_limits.request_bytes_max.min(self.memory_for_requests() / MEMORY_PER_REQUEST_BYTE)
    }

    /// The maximum number of parameters in a transaction.
    pub(crate) fn parameters_max(&self) -> usize {
        self.own_limits.parameters_max.min(self.memory_for_requests() / MEMORY_PER_PARAMETER)
    }

    /// Checks that every voter can hold a request, given its encoded size.
    ///
    /// # Errors
    /// The request is too large, encoded or decoded.
    pub(crate) fn check(&self, statements: &[Statement], bytes: usize) -> Result<(), Oversized> {
        let max = self.request_bytes_max();
        if bytes > max {
            return Err(Oversized { bytes, max });
        }
        let memory = self.memory_for_requests();
        let parameters: usize = statements.iter().map(|statement| statement.parameters.len()).sum();
        if parameters > memory / MEMORY_PER_PARAMETER {
            let decoded_bytes = parameters * (MEMORY_PER_PARAMETER / MEMORY_PER_REQUEST_BYTE);
            return Err(Oversized { bytes: decoded_bytes, max: memory / MEMORY_PER_REQUEST_BYTE });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The limits of a node with 8 GiB, beside voters 1 and 2, and the read replica 3.
    fn beside_small_members(explicit: ExplicitLimits) -> WriteLimits {
        let budget = rq_sqlite::Budget { steps: 0, pages: 0, memory: 1 << 30 };
        let own = OwnLimits {
            memory_bytes: 8 << 30,
            request_bytes_max: 512 << 20,
            parameters_max: 4_000_000,
            mount_commit_bytes: 512 << 20,
            explicit,
        };
        let limits = WriteLimits::new(Settings { foreign_keys: false, budget }, own);
        limits.update([(1, 256 << 20), (2, 512 << 20), (3, 128 << 20)].into_iter(), &[1, 2]);
        limits
    }

    fn mebibytes(limits: &WriteLimits) -> (usize, u64) {
        (limits.request_bytes_max() >> 20, limits.settings().budget.memory >> 20)
    }

    #[test]
    fn the_smallest_voter_counts_until_it_grows_or_leaves() {
        let limits = beside_small_members(ExplicitLimits::default());
        assert_eq!(mebibytes(&limits), (32, 128));
        limits.update([].into_iter(), &[1, 2]);
        assert_eq!(mebibytes(&limits), (32, 128));
        limits.update([(1, 8 << 30)].into_iter(), &[1, 2]);
        assert_eq!(mebibytes(&limits), (64, 256));
        limits.update([].into_iter(), &[1]);
        assert_eq!(mebibytes(&limits), (512, 1024));
    }

    #[test]
    fn a_commit_on_a_mount_gets_a_sixteenth_of_the_smallest_voter() {
        let limits = beside_small_members(ExplicitLimits::default());
        for (memory, expected) in [(256 << 20, 64), (2 << 30, 128), (64 << 30, 512)] {
            limits.update([(1, memory)].into_iter(), &[1]);
            assert_eq!(limits.mount_commit_bytes() >> 20, expected);
        }
        let explicit = ExplicitLimits { mount_commit: true, ..ExplicitLimits::default() };
        assert_eq!(beside_small_members(explicit).mount_commit_bytes() >> 20, 512);
    }

    #[test]
    fn an_explicit_limit_is_kept() {
        for (request_size, expected) in [(true, (512, 128)), (false, (32, 1024))] {
            let explicit =
                ExplicitLimits { request_size, write_memory: !request_size, mount_commit: false };
            assert_eq!(mebibytes(&beside_small_members(explicit)), expected);
        }
    }
}
