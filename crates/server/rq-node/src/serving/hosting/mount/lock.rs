//! How mounts use the write lock.
//!
//! A mount keeps the lock until another writer needs it, so that an isolated commit costs one round trip. Renewals count
//! as activity, so a mount that has failed loses the lock after `-limit-lock-idle`.

use std::time::Duration;

use rq_mount_protocol::{Outcome, POLL_TIME};
use rq_sqlite::PageHistory;
use tokio::time::timeout;

use super::Mounts;
use crate::serving::transaction::lock::{Claimant, LockUseGuard};

/// How long a busy mount keeps the lock while others queue for it. Each handover costs two round trips.
const TURN: Duration = Duration::from_millis(10);

impl Mounts {
    pub(super) async fn lock(&self, mount: u64, wait: Duration) -> Outcome {
        match self.take_lock(mount, wait).await {
            Some(_) => {
                Outcome::Locked(self.state.engine.readers.page_history(PageHistory::last_change))
            }
            None => Outcome::NotLocked(()),
        }
    }

    /// Takes the lock, unless the mount has it already; `None` if other writers keep it for longer than `wait`.
    pub(super) async fn take_lock(&self, mount: u64, wait: Duration) -> Option<LockUseGuard<'_>> {
        self.leases.wait_until_reconnected().await;
        let holds = &self.writes.batcher.holds;
        if holds.is_held() {
            self.write_lock.release(mount);
            holds
                .wait_until_released(wait.min(self.base.options.transactions.lock_wait))
                .await
                .ok()?;
        }
        match self.write_lock.enter(mount) {
            Some(in_use) => Some(in_use),
            None => timeout(wait, self.write_lock.acquire(Claimant::mount(mount))).await.ok()?,
        }
    }

    /// Counts a renewal as activity. The first renewal of a term takes back the lock that a former leader granted.
    pub(super) async fn keep_lock(&self, mount: u64) {
        if self.write_lock.enter(mount).is_none() && !self.leases.with_table(|it| it.knows(mount)) {
            drop(timeout(TURN, self.write_lock.acquire(Claimant::mount(mount))).await);
        }
    }

    pub(super) async fn await_recall(&self, mount: u64) -> Outcome {
        self.leases.wait_until_reconnected().await;
        if self.lock_holder() != Some(mount) {
            return Outcome::NotLocked(());
        }
        timeout(POLL_TIME, self.write_lock.contention())
            .await
            .map_or(Outcome::Done(()), Outcome::Recalled)
    }

    pub(super) fn unlock(&self, mount: u64) -> Outcome {
        self.write_lock.release(mount);
        Outcome::Done(())
    }

    /// Releases the lock after a commit if it is another writer's turn. Returns whether the mount still holds it.
    pub(super) fn end_turn(&self, mount: u64) -> bool {
        let status = self.write_lock.status();
        let keeps_lock = status.holder.is_some_and(|(holder, age, _)| {
            holder.id == mount
                && status.writes == 0
                && (status.transactions.is_empty() || age < TURN)
        });
        if !keeps_lock {
            self.write_lock.release(mount);
        }
        keeps_lock
    }

    pub(super) fn lock_holder(&self) -> Option<u64> {
        self.write_lock.status().holder.map(|(holder, ..)| holder.id)
    }
}
