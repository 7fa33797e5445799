//! Frees what space a node can when an entry finds its disk full.
//!
//! The budget of an entry assumes that the WAL is empty, and that the history gives way. Recorded
//! changes that are not delivered yet are never removed for an entry.

use rq_sqlite::{Entry, LocalError, LocalKind, Maintenance, Operation, Writer};

use crate::{
    base::free_space::DiskGauge,
    state_machine::{apply::durability::Durability, history::History},
};

/// Reads are cancelled only for this many attempts at an entry. If another process pins the WAL,
/// cancelling more would not help.
const CANCELLING_ATTEMPTS: u32 = 3;
/// The unit in which the history gives up its space.
const RELEASED_BYTES_MIN: u64 = 64 << 10;

/// The efforts to free space for one entry.
#[derive(Default)]
pub(super) struct SpaceRecovery {
    attempts: u32,
}

impl SpaceRecovery {
    /// Frees space if `fault` is a full disk. Returns whether the entry should run again at once.
    pub(super) fn free_space(
        &mut self,
        fault: &LocalError,
        entry: &Entry<'_>,
        writer: &mut Writer,
        (history, durability, gauge): (&History, &Durability, &DiskGauge),
    ) -> bool {
        if fault.kind != LocalKind::DiskFull {
            return false;
        }
        self.attempts = self.attempts.saturating_add(1);
        let cancels_reads = self.attempts <= CANCELLING_ATTEMPTS;
        match writer.empty_wal(cancels_reads) {
            Ok(is_empty) if cancels_reads => gauge.set_wal_held(!is_empty),
            Ok(_) => {}
            Err(error) if error.kind == LocalKind::DiskFull => {}
            Err(error) => {
                durability.record_failure(&error);
                return false;
            }
        }
        // Only now is the free space known, because the failed attempt has given its own back.
        if self.attempts > 1 {
            history.release_space(needed_bytes(entry, writer.database_bytes()));
        }
        // The history stays if it is too small for the whole budget. But most entries need far
        // less, so each further attempt removes twice as much of the history as the last.
        if self.attempts > 2 {
            history.release_bytes(RELEASED_BYTES_MIN << self.attempts.min(32));
        }

        // The writer refuses an entry by the measured space, so it would never make btrfs reclaim any.
        gauge.settle();
        self.attempts <= 3
    }
}

/// The most free space that an entry can need beside an empty WAL.
fn needed_bytes(entry: &Entry<'_>, database_bytes: u64) -> u64 {
    let written = match entry.operation {
        Operation::Maintenance(Maintenance::Vacuum { .. }) => database_bytes,
        Operation::Pages(commit) => commit.records.len() as u64,
        _ => entry.space.map_or(0, |limit| limit.budget(database_bytes)),
    };
    written.saturating_mul(2)
}
