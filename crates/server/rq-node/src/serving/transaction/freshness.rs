//! Spares transactions that wait for the write lock their own confirmation of the leadership.
//!
//! A transaction must see every write that was acknowledged before it asked for the lock, also by a newer leader. A read
//! index that was requested after that moment proves this. So does an entry that was proposed after that moment and is
//! applied here, because the entry follows all such writes in the log.

use std::sync::atomic::{AtomicU64, Ordering};

/// Knows up to which moment this node has applied all acknowledged writes.
#[derive(Debug, Default)]
pub(crate) struct Freshness {
    clock: AtomicU64,
    confirmed: AtomicU64,
}

/// A reading of the logical clock of [`Freshness`].
#[derive(Clone, Copy)]
pub(super) struct Moment(u64);

impl Freshness {
    pub(super) fn now(&self) -> Moment {
        Moment(self.clock.fetch_add(1, Ordering::SeqCst) + 1)
    }

    /// Whether all writes that were acknowledged before `moment` are known to be applied here.
    pub(super) fn covers(&self, moment: Moment) -> bool {
        self.confirmed.load(Ordering::SeqCst) >= moment.0
    }

    /// Starts and awaits `proof`: a linearizable read, or the proposal of an entry.
    pub(super) async fn confirm_by<T, E>(
        &self,
        proof: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let start = self.now();
        let value = proof.await?;
        self.confirmed.fetch_max(start.0, Ordering::SeqCst);
        Ok(value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_successful_proof_that_starts_later_covers_a_moment() {
        let freshness = Freshness::default();
        let before = freshness.now();
        freshness.confirm_by(async { Err::<(), ()>(()) }).await.unwrap_err();
        assert!(!freshness.covers(before));
        let during = freshness.confirm_by(async { Ok::<_, ()>(freshness.now()) }).await.unwrap();
        assert!(freshness.covers(before));
        assert!(!freshness.covers(during));
    }
}
