//! Keeps the planner within the node's memory, and the entry within the size of the log's entries.
//!
//! A dry run meets the same limits as the undo.

use rq_history::UNDO_BYTES_MAX;

use super::planner::Planner;

/// The estimated memory of a chosen change and of an indexed document, without any values.
const CHANGE_BYTES: usize = 24;
const DOCUMENT_BYTES: usize = 96;
/// Encoded changes are held in a growing buffer, and again in the entry.
const COPIES: usize = 3;

/// The sizes above which an undo is refused.
#[derive(Clone, Copy, Debug, Default)]
pub struct UndoLimits {
    /// The memory of the planner.
    pub memory_bytes: usize,
    /// The size of the log entry.
    pub entry_bytes: usize,
}

impl UndoLimits {
    /// The limits of a node with this much memory, whose log takes entries of `request_bytes_max`.
    pub fn new(node_memory_bytes: u64, request_bytes_max: usize) -> Self {
        let size = |bytes: u64| usize::try_from(bytes).unwrap_or(usize::MAX);
        Self {
            memory_bytes: size(node_memory_bytes / 2),
            entry_bytes: size(UNDO_BYTES_MAX.min(node_memory_bytes / 8)).min(request_bytes_max),
        }
    }

    pub(super) fn memory_refusal(self) -> String {
        format!(
            "the undo is too large: planning it needs more than the limit of {} MiB, which is half \
             of the leader's memory. Undo fewer writes or tables at a time, or give all nodes more \
             memory",
            self.memory_bytes >> 20
        )
    }
}

impl Planner {
    /// Whether planning can continue, and use this much more memory. Otherwise it is refused.
    pub(super) fn has_memory_for(&mut self, bytes: usize) -> bool {
        if bytes >= self.free_memory_bytes() && self.selection.report.refusal.is_none() {
            let message = self.selection.limits.memory_refusal();
            self.selection.refuse(self.selection.refusal_with_restore(message));
        }
        self.selection.report.refusal.is_none()
    }

    /// Whether the log takes an entry of this size. Otherwise the undo is refused.
    pub(super) fn fits_log(&mut self, bytes: usize) -> bool {
        let limit = self.selection.limits.entry_bytes;
        if bytes > limit {
            let message = format!(
                "the undo is too large: its rows exceed the limit of {} MiB, which is the least of \
                 {} MiB, an eighth of the leader's memory, and twice -limit-body-bytes. Undo fewer \
                 writes or tables at a time, or raise the limit on all nodes",
                limit >> 20,
                UNDO_BYTES_MAX >> 20
            );
            self.selection.refuse(self.selection.refusal_with_restore(message));
        }
        bytes <= limit
    }

    pub(super) fn free_memory_bytes(&self) -> usize {
        let restored_bytes: usize = self.restored.values().map(|values| values.bytes.len()).sum();
        let documents: usize = self.indexes.iter().map(|index| index.document_count()).sum();
        let used = COPIES * (self.changes.bytes.len() + restored_bytes)
            + CHANGE_BYTES * self.changes.count()
            + DOCUMENT_BYTES * documents
            + self.conflicts.memory_bytes()
            + self.later.memory_bytes()
            + self.selection.migration.memory_bytes();
        self.selection.limits.memory_bytes.saturating_sub(used)
    }
}
