//! Decides how much of the disk each user may take. Every function here is pure.

/// With less free space than this, a node refuses growth whatever its limit, so that there is always
/// space for a `DELETE`.
pub(crate) const GROWTH_BYTES_MIN: u64 = 2 << 20;
/// With less free space than this, not even the smallest budget fits.
pub(crate) const DELETION_BYTES_MIN: u64 = 512 << 10;
/// Less space than this is not worth a checkpoint, and does not count as free.
pub(crate) const RELEASE_BYTES_MIN: u64 = 256 << 10;

/// A checkpoint runs when the WAL is larger than this.
pub(crate) const CHECKPOINT_WAL_BYTES: u64 = 16 << 20;
/// No checkpoint is due for a WAL smaller than this, however full the disk is.
const CHECKPOINT_WAL_BYTES_MIN: u64 = 64 << 10;
/// The WAL may always grow by this much during a backup, so that an election does not cancel that.
const BACKUP_WAL_GROWTH_MIN: u64 = 1 << 20;

/// An upload stops at most this far above the limit.
const UPLOAD_MARGIN_BYTES_MAX: u64 = 32 << 20;
/// Two directories share a disk if their free space differs by at most this, or by one percent.
const SHARED_DISK_TOLERANCE_BYTES: u64 = 4 << 20;

/// The free space that a short queue of change records leaves, so that a purge in batches can run.
const PURGE_BYTES_MIN: u64 = 8 << 20;

/// The state of a node's disk, in bytes.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Disk {
    /// The free space; `u64::MAX` if that is unknown.
    pub(crate) free: u64,
    /// `-limit-free-space`.
    pub(crate) limit: u64,
    /// What a cluster of directories keeps free beyond the limit; 0 in a SQL cluster.
    pub(crate) directory_reserve: u64,
    /// What emptying the WAL would return, including the end of a file that a shrink has cut off.
    pub(crate) wal: u64,
    /// Whether the WAL has stayed although the node has cancelled its own reads.
    pub(crate) is_wal_held: bool,
    /// The size of the history.
    pub(crate) history: u64,
}

/// What a file of a known size is needed for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Claim {
    /// A copy that only saves reading from the live database: for a backup, or for a mount.
    OptionalCopy,
    /// A file that is being loaded, a restore test, or the evidence of a repair.
    TemporaryFile,
    /// Changes that wait for the archive. They may use the reserve of directories.
    ArchiveFile,
    /// A log entry that holds rows or pages, which then go into the WAL and the database file too.
    Entry,
    /// A database from another member. It may use all space, because the node is useless without it.
    Snapshot,
}

impl Claim {
    /// Whether the history gives up its space for this claim.
    pub(crate) fn displaces_history(self) -> bool {
        matches!(self, Self::TemporaryFile | Self::ArchiveFile | Self::Entry)
    }
}

/// A claim does not fit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{} MB are needed beside the node's reserve of {} MB, but {} MB are free; add disk space",
    .needed.div_ceil(1_000_000), .reserve / 1_000_000, .free / 1_000_000
)]
pub struct SpaceShortage {
    pub(crate) needed: u64,
    pub(crate) reserve: u64,
    pub(crate) free: u64,
}

impl SpaceShortage {
    /// The free space with which the claim would fit.
    pub(crate) fn required(self) -> u64 {
        self.needed.saturating_add(self.reserve)
    }
}

/// How far the node goes to empty its WAL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WalRelease {
    /// The file keeps its space for later writes.
    Keep,
    /// The file is truncated if no read uses it.
    IfUnused,
    /// The WAL is what keeps the node below its limit, so the reads that use it are cancelled.
    CancelReads,
}

/// An upload to a directory on the node's disk, before its next part is written.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Upload {
    /// The most free space that the node has had since the upload began.
    pub(crate) most_free: u64,
    pub(crate) written: u64,
    pub(crate) next: u64,
}

/// The change record of an entry, before it is written.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Record {
    pub(crate) bytes: u64,
    /// The size of the records that wait for their delivery.
    pub(crate) undelivered: u64,
    /// Whether an earlier attempt at this entry has written its record, and then failed.
    pub(crate) is_repeated: bool,
}

impl Disk {
    /// The free space that temporary files must leave.
    pub(crate) fn reserve(self) -> u64 {
        self.limit.saturating_add(self.directory_reserve)
    }

    /// The free space, plus what the node would give up for a write.
    pub(crate) fn available(self) -> u64 {
        let is_releasable = !self.is_wal_held && self.wal >= RELEASE_BYTES_MIN;
        let wal = if is_releasable { self.wal } else { 0 };
        self.free.saturating_add(self.history).saturating_add(wal)
    }

    /// Whether the node is below its limit, although it has given up what it can.
    pub(crate) fn is_below_limit(self) -> bool {
        self.available() < self.limit
    }

    /// Checks that a claim fits into the free space.
    pub(crate) fn admit(self, claim: Claim, bytes: u64) -> Result<(), SpaceShortage> {
        let (needed, reserve, free) = match claim {
            Claim::OptionalCopy | Claim::TemporaryFile => (bytes, self.reserve(), self.free),
            Claim::ArchiveFile => (bytes, self.limit, self.free),
            Claim::Entry => (bytes.saturating_mul(3), self.limit, self.available()),
            Claim::Snapshot => (bytes, 0, self.free),
        };
        let shortage = SpaceShortage { needed, reserve, free };
        if free < shortage.required() { Err(shortage) } else { Ok(()) }
    }

    /// Checks that the next part of an upload leaves the node above its limit.
    pub(crate) fn admit_upload(self, upload: Upload) -> Result<(), SpaceShortage> {
        let Upload { most_free, written, next } = upload;
        // btrfs and ZFS report new data only seconds later.
        let free = self.free.min(most_free.saturating_sub(written));

        // A large upload leaves some space to the writes that arrive while it is removed again.
        let margin = (written.saturating_add(next) / 4).min(UPLOAD_MARGIN_BYTES_MAX);
        let reserve = self.growth_floor().saturating_add(margin);
        let shortage = SpaceShortage { needed: next, reserve, free };
        if free < shortage.required() { Err(shortage) } else { Ok(()) }
    }

    /// The size at which the WAL is checkpointed. It is smaller on a nearly full disk.
    pub(crate) fn checkpoint_threshold(self) -> u64 {
        let affordable = self.free.saturating_add(self.wal) / 8;
        affordable.clamp(CHECKPOINT_WAL_BYTES_MIN, CHECKPOINT_WAL_BYTES)
    }

    /// Whether the node empties a WAL file of this size.
    pub(crate) fn wal_release(self, file_bytes: u64) -> WalRelease {
        let without_wal = self.free.saturating_add(self.history);
        let floor = self.growth_floor();
        let is_missing = without_wal < floor && floor <= without_wal.saturating_add(self.wal);
        if is_missing && self.wal >= RELEASE_BYTES_MIN {
            return WalRelease::CancelReads;
        }

        let threshold = self.checkpoint_threshold();
        let crowds_disk = threshold < CHECKPOINT_WAL_BYTES && file_bytes > 2 * threshold;
        if file_bytes >= RELEASE_BYTES_MIN && (self.free < self.limit || crowds_disk) {
            WalRelease::IfUnused
        } else {
            WalRelease::Keep
        }
    }

    /// The size of the WAL at which a reader of the whole database is cancelled, if it starts at
    /// `wal_bytes`: when the WAL has used half of the remaining space, or half of its own limit.
    pub(crate) fn wal_limit_of_backup(self, wal_bytes: u64, wal_bytes_max: u64) -> u64 {
        // Above the limit, leave space for writes. Below it, the node accepts few anyway.
        let usable = self.free.checked_sub(self.limit).unwrap_or(self.free);
        let limit = wal_bytes.saturating_add(usable / 2).min(wal_bytes_max / 2);
        limit.max(wal_bytes + BACKUP_WAL_GROWTH_MIN)
    }

    /// The size above which the log is purged early. The reserve of directories covers their log.
    pub(crate) fn log_allowance(self) -> u64 {
        if self.directory_reserve > 0 { u64::MAX } else { self.free / 3 }
    }

    /// The size that a history of `used` bytes may have: as much as it leaves free above the limit.
    /// `None` if the node would be below its limit even without the history.
    pub(crate) fn history_allowance(self, used: u64) -> Option<u64> {
        let spare = self.free.saturating_add(used).saturating_sub(self.limit);
        if spare == 0 { None } else { Some(spare / 2) }
    }

    /// The size that change records of `used` bytes may have, as far as no delivery needs them.
    pub(crate) fn record_allowance(self, used: u64) -> u64 {
        let space = self.free.saturating_add(used);
        // Even below the limit, a subscriber must be able to follow a purge.
        (space.saturating_sub(self.limit) / 4).max(space / 16)
    }

    /// Whether a change record fits beside those that wait for their delivery. `queue_max` is
    /// `-limit-changes-bytes`.
    pub(crate) fn admits_record(self, record: Record, queue_max: u64) -> bool {
        // So small a queue leaves the whole budget of the entry, which is not committed yet.
        let queue = record.undelivered.saturating_add(record.bytes);
        if queue <= self.free / 4 {
            return true;
        }
        // The record may be why the earlier attempt has failed.
        if record.is_repeated && record.bytes > self.free / 4 {
            return false;
        }
        // A long queue grows until writes are refused, but leaves half of the limit to a purge.
        // A shorter one is not the cause of the shortage, and leaves only what a purge must have.
        let half_limit = self.growth_floor() / 2;
        let for_purge =
            if queue > half_limit { half_limit } else { half_limit.min(PURGE_BYTES_MIN) };
        let kept = for_purge.max(self.free / 3);
        self.free.saturating_sub(record.bytes) >= kept && queue <= queue_max.max(self.free)
    }

    pub(super) fn growth_floor(self) -> u64 {
        self.limit.max(GROWTH_BYTES_MIN)
    }
}

/// Whether a directory with `free` bytes is on the node's disk, whose free space was measured just
/// before and just after. Device numbers prove nothing, because subvolumes and datasets share a disk.
pub(crate) fn is_shared_disk(free: u64, [before, after]: [u64; 2]) -> bool {
    let nearest = free.clamp(before.min(after), before.max(after));
    free.abs_diff(nearest) <= SHARED_DISK_TOLERANCE_BYTES.max(free / 100)
}

/// The space that a load needs on a member. Its chunks may be in the log, and beside the database.
pub(crate) fn bytes_for_load(file_bytes: u64) -> u64 {
    file_bytes.saturating_mul(2)
}

/// The most space that a VACUUM needs on a member. It writes the content of the pages in use to a
/// temporary file, and then to the WAL.
pub(crate) fn bytes_for_vacuum(used_bytes: u64) -> u64 {
    used_bytes.saturating_mul(2)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    /// A disk with the default limit, and these sizes in MiB.
    fn disk(free: u64, wal: u64, history: u64) -> Disk {
        let [free, wal, history] = [free, wal, history].map(|size| size * MIB);
        Disk { free, wal, history, limit: 64 * MIB, ..Disk::default() }
    }

    #[test]
    fn reads_are_cancelled_only_if_their_wal_is_what_is_missing() {
        for (disk, is_below_limit, release) in [
            (disk(500, 100, 0), false, WalRelease::Keep),
            (disk(60, 100, 0), false, WalRelease::CancelReads),
            (disk(60, 100, 10), false, WalRelease::IfUnused),
            (disk(30, 20, 0), true, WalRelease::IfUnused),
            (Disk { is_wal_held: true, ..disk(60, 100, 0) }, true, WalRelease::CancelReads),
        ] {
            let found = (disk.is_below_limit(), disk.wal_release(disk.wal));
            assert_eq!(found, (is_below_limit, release), "{disk:?}");
        }
    }

    #[test]
    fn the_claims_give_way_in_order() {
        let fitting = |disk: Disk| {
            use Claim::{ArchiveFile, Entry, OptionalCopy, Snapshot, TemporaryFile};
            let claims = [OptionalCopy, TemporaryFile, ArchiveFile, Entry, Snapshot];
            claims.map(|claim| disk.admit(claim, 10 * MIB).is_ok())
        };
        let directories = Disk { directory_reserve: 100 * MIB, ..disk(100, 0, 0) };
        assert_eq!(fitting(disk(100, 0, 0)), [true; 5]);
        assert_eq!(fitting(directories), [false, false, true, true, true]);
        assert_eq!(fitting(disk(60, 40, 0)), [false, false, false, true, true]);
        assert_eq!(fitting(disk(60, 0, 0)), [false, false, false, false, true]);
        assert_eq!(fitting(disk(9, 0, 0)), [false; 5]);
    }

    #[test]
    fn an_upload_stops_before_the_limit() {
        for (what, free, written, continues) in [
            ("far from the limit", 150, 50, true),
            ("near the limit", 90, 110, false),
            ("a disk that reports late", 200, 110, false),
            ("a small file near the limit", 66, 0, true),
        ] {
            let upload = Upload { most_free: 200 * MIB, written: written * MIB, next: MIB };
            assert_eq!(disk(free, 0, 0).admit_upload(upload).is_ok(), continues, "{what}");
        }
    }

    #[test]
    fn a_shared_disk_shows_about_the_same_free_space() {
        for (what, free, own, is_shared) in [
            ("a subvolume", 100, [100, 100], true),
            ("a dataset that rounds differently", 98, [100, 100], true),
            ("a large pool", 50_200, [50_000, 50_000], true),
            ("a disk that another program is filling", 150, [200, 100], true),
            ("a smaller disk", 90, [100, 100], false),
            ("a larger disk", 1000, [60, 40], false),
        ] {
            assert_eq!(is_shared_disk(free * MIB, own.map(|size| size * MIB)), is_shared, "{what}");
        }
    }

    #[test]
    fn change_records_leave_space_for_a_purge() {
        for (what, free, bytes, undelivered, is_repeated, fits) in [
            ("a long queue above the limit", 65, 2, 500, false, true),
            ("a long queue during a purge", 33, 2, 500, false, false),
            ("a short queue during a purge", 20, 2, 1, false, true),
            ("a queue below half of the limit, on a disk that others fill", 25, 1, 20, false, true),
            ("a queue that would leave nothing to a purge", 8, 1, 12, false, false),
            ("a large record", 78, 43, 0, false, true),
            ("a large record whose entry has failed", 78, 43, 0, true, false),
            ("a queue beyond its limit", 3000, 2, 2000, false, true),
            ("a queue beyond its limit and the free space", 1500, 2, 2000, false, false),
        ] {
            let record = Record { bytes: bytes * MIB, undelivered: undelivered * MIB, is_repeated };
            let admits = disk(free, 0, 0).admits_record(record, 1 << 30);
            assert_eq!(admits, fits, "{what}");
        }
    }
}
