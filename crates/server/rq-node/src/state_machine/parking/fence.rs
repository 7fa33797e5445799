//! The *fence*: the last entry that this node may have applied without its database showing that.
//!
//! The database is not synced, so a power cut or a failed `fsync` can undo entries that were acknowledged. A read
//! index obtained afterwards covers all of them. It is stored in `raft/fence.json`, and is valid until the next reboot.

use std::{
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

use rq_storage::{Files, read_small, replace_small};
use rq_sync::lock;
use serde::{Deserialize, Serialize};

use crate::base::environment::Environment;

const FILE_BYTES_MAX: usize = 4096;

#[derive(Serialize, Deserialize)]
struct Stored {
    boot_id: Option<String>,
    index: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Awaited,
    At(u64),
    /// This process must not set the fence any more.
    Revoked,
}

/// The last entry that this node may have applied without its database showing that; see the module documentation.
#[derive(Debug)]
pub(crate) struct Fence {
    files: Arc<dyn Files>,
    path: PathBuf,
    boot_id: Option<String>,
    state: Mutex<State>,
}

impl Fence {
    /// Reads the fence. A file that cannot be read counts as a reboot, and so does a database that `has_gone_back`.
    pub(super) fn open(environment: &Environment, raft: &Path, has_gone_back: bool) -> Self {
        let Environment { files, boot_id, .. } = environment.clone();
        let path = raft.join("fence.json");
        if has_gone_back {
            drop(files.remove(&path));
        }
        let bytes = read_small(&*files, &path, FILE_BYTES_MAX).ok().flatten().unwrap_or_default();
        let state = match serde_json::from_slice::<Stored>(&bytes) {
            Ok(stored) if boot_id.is_some() && stored.boot_id == boot_id && !has_gone_back => {
                State::At(stored.index)
            }
            _ => State::Awaited,
        };
        Self { files, path, boot_id, state: Mutex::new(state) }
    }

    /// Whether the fence is unknown, so that the node must obtain a read index.
    pub(crate) fn is_awaited(&self) -> bool {
        *lock(&self.state) == State::Awaited
    }

    /// The fence, if it is known.
    pub(crate) fn index(&self) -> Option<u64> {
        match *lock(&self.state) {
            State::At(index) => Some(index),
            State::Awaited | State::Revoked => None,
        }
    }

    /// Whether the database would contain this entry if the node had ever applied it.
    pub(crate) fn is_below(&self, index: u64) -> bool {
        self.index().is_some_and(|fence| fence < index)
    }

    /// Sets the fence. If it cannot be stored, the next start obtains a later one.
    pub(crate) fn set(&self, index: u64) {
        let stored = Stored { boot_id: self.boot_id.clone(), index };
        if self.is_awaited()
            && let Ok(bytes) = serde_json::to_vec(&stored)
        {
            drop(replace_small(&*self.files, &self.path, &bytes));
        }
        let mut state = lock(&self.state);
        if *state == State::Revoked {
            drop(state);
            return self.revoke();
        }
        *state = State::At(index);
    }

    /// Makes the next start obtain a new fence. The removal needs no sync, because a reboot has the same effect.
    pub(crate) fn revoke(&self) {
        *lock(&self.state) = State::Revoked;
        drop(self.files.remove(&self.path));
    }
}
