//! Disk space that a node sets aside, so that it can serve reads after a restart or an election on a full disk.
//!
//! Reads wait for the first entry of the leader's term, which needs a new metadata file and a WAL frame. The reserve is
//! released in steps, because a checkpoint or another program soon takes whatever is free. The file's content is never
//! read, so a crash may leave it in any state.

use std::{
    fs::File,
    io::{self, Read as _},
    os::unix::fs::OpenOptionsExt as _,
    path::{Path, PathBuf},
};

/// The size of a complete reserve.
const RESERVE_BYTES: u64 = 2 << 20;
/// How much of the reserve is released at a time: enough for the WAL index, the metadata file and a frame of the
/// largest page size.
const STEP_BYTES: u64 = 128 << 10;

/// The file `raft/reserve`.
#[derive(Debug)]
pub(super) struct DiskReserve(PathBuf);

impl DiskReserve {
    /// The reserve in the directory of the log.
    pub(super) fn within(raft: &Path) -> Self {
        Self(raft.join("reserve"))
    }

    /// Grows the reserve to its complete size, if the disk can spare the space.
    pub(super) fn refill(&self, free_bytes: u64) -> io::Result<()> {
        if free_bytes < 2 * RESERVE_BYTES {
            return Ok(());
        }
        let mut file = File::options().create(true).append(true).mode(0o600).open(&self.0)?;
        let missing = RESERVE_BYTES.saturating_sub(file.metadata()?.len());
        io::copy(&mut io::repeat(0xff).take(missing), &mut file).map(drop)
    }

    /// Releases [`STEP_BYTES`] of the reserve if the disk has less free space. Returns whether space was released.
    pub(super) fn release_if_needed(&self, free_bytes: u64) -> bool {
        free_bytes < STEP_BYTES && self.release()
    }

    /// Releases [`STEP_BYTES`] of the reserve. Returns whether space was released.
    pub(super) fn release(&self) -> bool {
        let shrink = |file: File| {
            let length = file.metadata()?.len();
            file.set_len(length.saturating_sub(STEP_BYTES))?;
            // A journaling file system reuses the blocks only after the truncation is committed.
            file.sync_all().map(|()| length > 0)
        };
        File::options().write(true).open(&self.0).and_then(shrink).unwrap_or(false)
    }
}
