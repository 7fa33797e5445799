//! The POSIX locks on bytes 120 to 128 of the `-shm` file, as bit masks.

use std::collections::BTreeMap;

/// Byte 120: the one writer.
pub(super) const WRITER: u16 = 1;
/// Byte 121: the one checkpointer.
pub(super) const CHECKPOINTER: u16 = 1 << 1;
/// Byte 122: recovery of the WAL index.
pub(super) const RECOVERY: u16 = 1 << 2;
/// Byte 123: readers that ignore the WAL. A checkpoint excludes them while it writes the database file.
pub(super) const FILE_READERS: u16 = 1 << 3;
/// Bytes 123 to 127: all readers.
pub(super) const READERS: u16 = 0b11111 << 3;
/// Bytes 124 to 127: readers that use the WAL. A restart of the WAL excludes them.
pub(super) const WAL_READERS: u16 = READERS & !FILE_READERS;
/// Byte 128: every process that uses the WAL index shares it. The first one would reset the index.
pub(super) const PRESENCE: u16 = 1 << 8;

/// The holder of locks. Unlike in POSIX, the handle counts too: a process that opens and closes `-shm`, as a backup
/// does, must not lose the locks of its connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Holder {
    pub(crate) handle: u64,
    pub(crate) owner: u64,
}

/// What a lock request asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum LockKind {
    Shared,
    Exclusive,
    Unlock,
}

/// The bytes that one holder has locked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Locks {
    pub(super) shared: u16,
    pub(super) exclusive: u16,
}

/// The locks of all holders.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct LockTable(BTreeMap<Holder, Locks>);

/// The mask of the lock bytes from `start` to `end`, both included.
pub(crate) fn mask(start: u64, end: u64) -> u16 {
    (0..9).filter(|bit| (start..=end).contains(&(120 + bit))).map(|bit| 1 << bit).sum()
}

impl LockTable {
    pub(super) fn of(&self, holder: Holder) -> Locks {
        self.0.get(&holder).copied().unwrap_or_default()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (Holder, Locks)> {
        self.0.iter().map(|(holder, locks)| (*holder, *locks))
    }

    /// Another holder whose locks exclude this request.
    pub(super) fn conflict(&self, holder: Holder, bytes: u16, kind: LockKind) -> Option<Holder> {
        let excluded = |locks: &Locks| match kind {
            LockKind::Shared => locks.exclusive,
            LockKind::Exclusive => locks.exclusive | locks.shared,
            LockKind::Unlock => 0,
        };
        self.iter()
            .find(|(other, locks)| *other != holder && excluded(locks) & bytes != 0)
            .map(|it| it.0)
    }

    /// Changes the holder's locks on all the bytes or on none; false if another holder is in the way.
    pub(super) fn set(&mut self, holder: Holder, bytes: u16, kind: LockKind) -> bool {
        if self.conflict(holder, bytes, kind).is_some() {
            return false;
        }
        let locks = self.0.entry(holder).or_default();
        locks.shared = locks.shared & !bytes | if kind == LockKind::Shared { bytes } else { 0 };
        locks.exclusive =
            locks.exclusive & !bytes | if kind == LockKind::Exclusive { bytes } else { 0 };
        if *locks == Locks::default() {
            self.0.remove(&holder);
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_is_locked_whole_or_not_at_all() {
        let [reader, writer] = [1, 2].map(|handle| Holder { handle, owner: 7 });
        let mut table = LockTable::default();
        assert_eq!(
            (mask(123, 127), mask(0, 120), mask(128, u64::MAX)),
            (READERS, WRITER, PRESENCE)
        );
        assert!(table.set(reader, mask(125, 125), LockKind::Shared));
        assert!(!table.set(writer, READERS, LockKind::Exclusive));
        assert_eq!(table.of(writer), Locks::default());
        assert!(table.set(writer, u16::MAX, LockKind::Unlock));
        assert_eq!(table.conflict(writer, READERS, LockKind::Exclusive), Some(reader));
        assert!(table.set(reader, u16::MAX, LockKind::Unlock));
        assert!(table.set(writer, READERS, LockKind::Exclusive));
        assert!(!table.set(reader, FILE_READERS, LockKind::Shared));
    }
}
