//! Counts how often the process has ended while it applied one entry.
//!
//! The file `raft/applying` is overwritten before each entry, with its index and the number of the attempt. If the
//! entry is still not applied at the next start, that attempt has crashed. The file is not synced, and errors are
//! ignored: a wrong count only makes the node park sooner or later, which is always safe.

use std::{path::Path, sync::Arc};

use rq_storage::{File, Files};

/// Counts the attempts to apply the latest entry, to detect an entry that crashes the process.
pub(super) struct Crashes {
    file: Option<Arc<dyn File>>,
    index: u64,
    attempts: u64,
}

impl Crashes {
    pub(super) fn open(files: &dyn Files, raft: &Path) -> Self {
        let path = raft.join("applying");
        let file = files.open(&path).or_else(|_| files.create(&path)).ok();
        let mut words = [[0; 8]; 3];
        if let Some(file) = &file {
            drop(file.read_at(words.as_flattened_mut(), 0));
        }
        match words.map(u64::from_le_bytes) {
            [index, attempts, check] if check == !(index ^ attempts) => {
                Self { file, index, attempts }
            }
            _ => Self { file, index: 0, attempts: 0 },
        }
    }

    /// The index of the last entry that was begun.
    pub(super) fn last_index(&self) -> u64 {
        self.index
    }

    /// How often an entry that is not applied has crashed the process.
    pub(super) fn of(&self, index: u64) -> u64 {
        if index == self.index { self.attempts } else { 0 }
    }

    /// Records that an attempt begins.
    pub(super) fn begin(&mut self, index: u64) {
        self.attempts = self.of(index).saturating_add(1);
        self.index = index;
        self.write();
    }

    /// Records that the attempt has ended without a crash.
    pub(super) fn reset(&mut self) {
        self.attempts = 0;
        self.write();
    }

    fn write(&self) {
        let words =
            [self.index, self.attempts, !(self.index ^ self.attempts)].map(u64::to_le_bytes);
        if let Some(file) = &self.file {
            drop(file.write_at(words.as_flattened(), 0));
        }
    }
}
