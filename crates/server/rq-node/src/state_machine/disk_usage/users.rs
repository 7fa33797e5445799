//! Tells an operator what takes the space of a full disk, and how to get that space back.

use std::{os::unix::fs::MetadataExt as _, path::Path};

use rq_api::disk::{DiskUser, is_worth_shrinking};

use super::{allocated_bytes, sum_of_files};
use crate::{Error, state_machine::StateLayer};

/// Smaller users are not named.
const NAMED_BYTES_MIN: u64 = 1 << 20;
/// A user that gives way automatically is named only if it has this fraction of the largest one's size.
const NAMED_FRACTION: u64 = 10;

impl StateLayer {
    /// The largest users of the data `directory`'s disk, largest first; empty unless the node is below its limit.
    pub(crate) fn disk_users(&self, directory: &Path) -> Vec<DiskUser> {
        let disk = self.space.gauge.last();
        let waits_for_space = matches!(self.health.check_writable(), Err(Error::DiskFull { .. }));
        if !disk.is_below_limit() && !waits_for_space {
            return Vec::new();
        }

        let database = self.database_user(waits_for_space);
        let undelivered = self.changes.undelivered_bytes();
        let temporary = self.space.directories.iter().map(|path| allocated_bytes(path)).sum();
        // XFS allocates blocks beyond the end of a growing file, and those are the node's too.
        let with_reserve = |path: &Path| sum_of_files(path, |file| file.blocks() * 512);
        let own = with_reserve(directory);
        let log_bytes = with_reserve(&directory.join("raft"));
        let used = self.space.gauge.total_bytes().unwrap_or(0).saturating_sub(disk.free);

        let mut users = vec![
            database,
            DiskUser::new(
                "other files, or the file system's own reserve",
                used.saturating_sub(own),
                "delete logs and old backups from that disk, keep archives and backups on another \
                 one, or enlarge it",
            ),
            DiskUser::new(
                "temporary files of the archive, backups, loads or snapshots",
                temporary,
                "repair the archive if it is failing, and wait for the others or cancel them",
            ),
            DiskUser::new(
                "the Raft log",
                log_bytes,
                "nothing is needed: the node purges it as far as it can",
            ),
            DiskUser::new(
                "the history of writes",
                disk.history,
                "nothing is needed: it gives way as soon as that lets writes resume",
            ),
        ];
        let largest = users.iter().map(|user| user.bytes).max().unwrap_or(0);
        users.retain(|user| user.bytes >= largest / NAMED_FRACTION);

        // These two keep growing during a purge, so they matter at any size.
        users.push(self.wal_user(disk.wal));
        users.push(DiskUser::new(
            "changes that the webhook of -cdc-config has not received",
            undelivered,
            "bring the webhook back, because they are never deleted for space",
        ));
        users.retain(|user| user.bytes >= NAMED_BYTES_MIN);
        users.sort_by_key(|user| std::cmp::Reverse(user.bytes));
        users
    }

    fn database_user(&self, waits_for_space: bool) -> DiskUser {
        let size = self.engine.readers.size().unwrap_or_default();
        let remedy = if waits_for_space {
            "free other space first, because this node applies no deletion and no shrink until then"
        } else if is_worth_shrinking(size.total - size.used, size.total) {
            "return its free pages: rqctl shrink"
        } else {
            "delete rows with rqctl batch, and then run rqctl shrink"
        };
        DiskUser::new("the database", self.space.gauge.database_bytes(), remedy)
    }

    /// A node that is short of space empties its WAL every second, unless something prevents that.
    fn wal_user(&self, bytes: u64) -> DiskUser {
        if !self.engine.has_kept_wal() {
            return DiskUser::default();
        }
        if self.engine.has_failed_checkpoint() {
            let remedy = "free other space, which a checkpoint needs to enlarge the database file";
            return DiskUser::new("the WAL, whose checkpoint fails", bytes, remedy);
        }
        let own_readers = "end the backup, the long read or the open transaction: rqctl query list, \
                           rqctl transaction list";
        let Some(process) = self.engine.other_user() else {
            return DiskUser::new("the WAL, which a reader keeps", bytes, own_readers);
        };
        let name = format!("the WAL, while process {process} has the database open");
        let remedy = format!("end that program's read transaction. If it has none, {own_readers}");
        DiskUser::new(&name, bytes, &remedy)
    }
}
