//! Explains to the operator what an application would not meet on a disk.

use std::{collections::HashSet, mem};

use rq_mount_protocol::directory::FILES_MAX;

use super::{Errno, Rules, placement::INDEX_SUFFIX};

/// Within this time, in nanoseconds, an error is explained once for each path, and for at most [`ERRORS_MAX`] paths.
const ERROR_INTERVAL: u64 = 60_000_000_000;
const ERRORS_MAX: usize = 20;
/// How many mapped files are named in one epoch.
const MAPPINGS_MAX: usize = 1000;
/// A lock file up to this size, such as LMDB's, holds nothing that a successor needs.
const LOCK_FILE_BYTES: u64 = 16 << 10;

#[derive(Default)]
pub(super) struct Warnings {
    unsent: Vec<String>,
    interval_start: i64,
    explained: HashSet<(Errno, Vec<u8>)>,
    mapped: HashSet<Vec<u8>>,
}

fn quote(path: &[u8]) -> String {
    format!("{:?}", String::from_utf8_lossy(path))
}

impl Rules {
    pub(crate) fn take_warnings(&mut self) -> Vec<String> {
        mem::take(&mut self.warnings.unsent)
    }

    fn explain(&mut self, errno: Errno, path: &[u8], message: String) -> Errno {
        let Warnings { unsent, interval_start, explained, .. } = &mut self.warnings;
        if self.request.now.abs_diff(*interval_start) >= ERROR_INTERVAL {
            *interval_start = self.request.now;
            explained.clear();
        }
        if explained.len() < ERRORS_MAX && explained.insert((errno, path.to_vec())) {
            unsent.push(message);
        }
        errno
    }

    /// Explains why a file cannot move from the first path to the second, and returns the error.
    pub(super) fn explain_crossing(&mut self, [from, to]: &[Vec<u8>; 2]) -> Errno {
        let pattern =
            self.patterns.find(to).or_else(|| self.patterns.find(from)).unwrap_or_default();
        let message = format!(
            "renaming or linking {} to {} failed with EXDEV, because the local pattern {pattern:?} keeps only one of \
             them on this host; unless the application copies the file instead, stop it and change the patterns with \
             rqctl app set-local",
            quote(from),
            quote(to)
        );
        self.explain(libc::EXDEV, from, message)
    }

    /// Explains why a name that takes this many bytes was not admitted, and returns the error.
    pub(super) fn explain_name(
        &mut self,
        errno: Errno,
        parent: u32,
        name: &[u8],
        bytes: u64,
    ) -> Errno {
        let reason = if self.usage().free_files == 0 {
            format!(
                "the directory has nearly {FILES_MAX} files, which is the maximum; delete files"
            )
        } else {
            self.shortage(bytes)
        };
        let path = self.tree.path(parent, name);
        self.explain(
            errno,
            &path,
            format!("creating {} failed with ENOSPC, because {reason}", quote(&path)),
        )
    }

    /// Explains why a file cannot have this size if the error is `ENOSPC`, and returns the error.
    pub(crate) fn explain_size(&mut self, errno: Errno, id: u32, size: u64) -> Errno {
        if errno != libc::ENOSPC {
            return errno;
        }
        let reason = if self.tree[id].is_local {
            "the file is local, and the disk of this host's cache is full; free space there, or choose another --cache-dir".to_owned()
        } else {
            self.shortage(size.saturating_sub(self.tree[id].inode.size))
        };
        let path = self.tree.path_of(id);
        let message = format!(
            "extending {} to {size} bytes failed with ENOSPC, because {reason}",
            quote(&path)
        );
        self.explain(errno, &path, message)
    }

    fn shortage(&self, growth: u64) -> String {
        let (usage, limit) = (self.usage(), self.space.limit);
        if usage.used_bytes + growth > limit {
            format!(
                "the size limit is {limit} bytes, of which {} are used, and holes count too; delete files, or raise \
                 the limit with rqctl app resize",
                usage.used_bytes
            )
        } else {
            format!(
                "the nodes have space for only {} more bytes; delete files, or add disk space (see rqctl status)",
                usage.free_bytes
            )
        }
    }

    /// Notes that the kernel has written a file back from a shared mapping.
    pub(crate) fn warn_of_mapping(&mut self, id: u32) {
        let node = &self.tree[id];
        if node.is_local || node.inode.links == 0 || node.name.ends_with(INDEX_SUFFIX) {
            return;
        }
        let name = node.name.to_ascii_lowercase();
        let is_lock = name
            .split(|byte| !byte.is_ascii_alphabetic())
            .any(|word| word.starts_with(b"lock") || word == b"lck");
        let Warnings { unsent, mapped, .. } = &mut self.warnings;
        if (is_lock && node.inode.size <= LOCK_FILE_BYTES) || mapped.len() >= MAPPINGS_MAX {
            return;
        }
        let path = self.tree.path_of(id);
        if mapped.insert(path.clone()) {
            unsent.push(format!(
                "the application writes {} through a shared mapping; a failover may lose the last second of such \
                 writes, unless the application syncs them",
                quote(&path)
            ));
        }
    }
}
