//! The rules for writing and truncating the three files.
//!
//! The commit point is the write that completes the commit frame. It exists at every `synchronous` level, and SQLite
//! reports its failure. The unlock would be too late: SQLite ignores errors there.

use super::{
    Access, FileKind, Handle, Rule, Rules, Verdict, Warning,
    frames::FRAME_HEADER_BYTES,
    locks::{READERS, WAL_READERS, WRITER},
    transaction::{Phase, WriteTransaction},
};
use crate::channel::{CommitFrame, FileEvent};

impl Rules {
    /// Whether a granted write to the WAL begins with the commit frame's header, for which zeros must be stored.
    pub(crate) fn withholds_header_at(&self, offset: u64) -> bool {
        matches!(self.phase(), Some(Phase::Open { tracker, .. }) if tracker.is_commit_frame(offset))
    }

    pub(super) fn write_index(&mut self, handle: Handle, is_ordinary: bool) -> Verdict {
        if is_ordinary && handle.access == Access::ReadWrite {
            return Verdict::Grant;
        }
        self.reject_change("writing")
    }

    /// The kernel writes a mapped page back through any handle, and the agent writes no mapped pages.
    pub(super) fn write_database(&mut self, handle: Handle, is_mapped: bool) -> Verdict {
        if handle.is_agent && !is_mapped {
            self.note_checkpoint_progress();
            return Verdict::Grant;
        }
        if (is_mapped || FileKind::Database.is_cached(handle.access))
            && self.enforces(Rule::NoForeignPages)
        {
            self.record_overwrite();
        }
        self.reject_change("writing")
    }

    pub(super) fn write_wal(&mut self, handle: Handle, offset: u64, data: &[u8]) -> Verdict {
        match self.phase_of(handle) {
            _ if handle.is_agent => {}
            Some(Phase::Committed) => {}
            Some(Phase::Open { mut tracker, .. }) => {
                let Some(write) = tracker.record(offset, data, self.frame_bytes()) else {
                    self.warn(Warning::UnknownWalPattern);
                    self.set_phase(Phase::Failed);
                    return Verdict::Refuse(libc::EPERM);
                };
                self.set_phase(Phase::Open { tracker, commit: write.commit });
            }
            Some(_) => return Verdict::Refuse(libc::EIO),
            None => return self.reject_change("writing"),
        }
        self.checkpoints.is_wal_written = true;
        Verdict::Grant
    }

    /// Responds to a write to the WAL. The write that has completed the commit frame waits for the cluster.
    pub(super) fn finish_wal_write(&mut self, result: Result<(), i32>) -> Verdict {
        if let Err(errno) = result {
            self.fail_unsent_transaction();
            self.fail_after_commit();
            return Verdict::Refuse(errno);
        }
        let Some(WriteTransaction { id, holder, handle, phase, .. }) = self.transaction else {
            return Verdict::Grant;
        };
        let Phase::Open { commit: Some(header), .. } = phase else { return Verdict::Grant };
        if self.locks.of(holder).shared & READERS == 0 && self.enforces(Rule::WriterKeepsReading) {
            self.warn(Warning::WriterWithoutReadLock);
            self.set_phase(Phase::Failed);
            return Verdict::Refuse(libc::EIO);
        }
        let (fields, _) = header.1.as_chunks();
        self.set_phase(Phase::Committing { header, since: self.now, is_logged: false });
        self.notify_agent(FileEvent::Commit(CommitFrame {
            transaction: id,
            epoch: handle.epoch,
            frame: u32::try_from(header.0 / self.frame_bytes() + 1).unwrap_or_default(),
            page: u32::from_be_bytes(fields[0]),
            page_count: u32::from_be_bytes(fields[1]),
        }));
        Verdict::Defer(id)
    }

    pub(super) fn truncate(
        &mut self,
        handle: Option<Handle>,
        file: FileKind,
        size: u64,
    ) -> Verdict {
        let is_allowed = handle.is_some_and(|handle| match file {
            FileKind::Database => handle.is_agent && size > 0,
            // `journal_size_limit` takes effect after a commit.
            FileKind::Wal if size > 0 => {
                handle.is_agent || matches!(self.phase_of(handle), Some(Phase::Committed))
            }
            // The WAL has no frame that anyone needs while these locks are held.
            FileKind::Wal => {
                let bytes = WRITER | WAL_READERS;
                let is_restarting = |holder| self.locks.of(holder).exclusive & bytes == bytes;
                handle.is_agent || self.checkpointer().is_some_and(is_restarting)
            }
            FileKind::Index => false,
        });
        if is_allowed { Verdict::Grant } else { self.reject_change("truncating") }
    }

    /// The phase of the transaction that may write through this handle of the WAL. After a fork, the WAL was opened by the
    /// child, or together with the index by the parent.
    fn phase_of(&self, handle: Handle) -> Option<Phase> {
        let transaction =
            self.transaction.as_ref().filter(|_| handle.access == Access::ReadWrite)?;
        [transaction.process, transaction.handle.process]
            .contains(&handle.process)
            .then_some(transaction.phase)
    }

    fn reject_change(&mut self, action: &'static str) -> Verdict {
        self.warn(Warning::RejectedChange(action));
        Verdict::Refuse(libc::EPERM)
    }

    fn frame_bytes(&self) -> u64 {
        FRAME_HEADER_BYTES as u64 + u64::from(self.policy.page_size)
    }
}
