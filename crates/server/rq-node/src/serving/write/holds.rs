//! Blocks client writes while a SQL script runs on a copy of the database, which would not contain them, and while
//! a restore keeps the current data and then replaces it.
//!
//! A hold lives in the leader's memory and expires unless it is renewed, so a node that dies cannot stop writes for
//! long. Correctness does not depend on it: a copy that lacks a write is always rejected.

use std::{collections::BTreeMap, sync::Mutex, time::Duration};

use rq_sync::lock;
use tokio::{sync::Notify, time::Instant};

use crate::Error;

/// How long a hold blocks writes unless it is renewed.
const LEASE: Duration = Duration::from_secs(8);
/// How often a hold is renewed.
pub(crate) const RENEWAL: Duration = Duration::from_secs(2);

/// The length at which the description of an owner is cut.
const OWNER_CHARACTERS_MAX: usize = 256;

/// A hold that blocks the cluster's writes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriteHold {
    /// The client that has placed the hold, if it is known.
    pub owner: Option<String>,
    /// How long the hold has lasted on this leader.
    pub age: Duration,
}

#[derive(Debug)]
struct Hold {
    began: Instant,
    expiry: Instant,
    owner: Option<String>,
}

/// The holds that currently block writes.
#[derive(Debug, Default)]
pub(crate) struct Holds {
    /// The holds, by their random IDs.
    active: Mutex<BTreeMap<u64, Hold>>,
    released: Notify,
    /// The ID of the hold that was released last. A renewal that was still in flight must not revive it.
    last_released: Mutex<Option<u64>>,
}

impl Holds {
    pub(crate) fn renew(&self, id: u64) {
        let mut active = lock(&self.active);
        if *lock(&self.last_released) != Some(id) {
            let now = Instant::now();
            active.entry(id).or_insert(Hold { began: now, expiry: now, owner: None }).expiry =
                now + LEASE;
        }
    }

    pub(crate) fn release(&self, id: u64) {
        let mut active = lock(&self.active);
        if active.remove(&id).is_some() {
            *lock(&self.last_released) = Some(id);
        }
        self.released.notify_waiters();
    }

    /// Records and logs who has placed a hold, unless that is known.
    pub(crate) fn attribute(&self, id: u64, client: &str) {
        if let Some(Hold { owner: owner @ None, .. }) = lock(&self.active).get_mut(&id) {
            let owner = owner.insert(client.chars().take(OWNER_CHARACTERS_MAX).collect());
            tracing::info!(component = "store", "writes wait for a restore or load by {owner}");
        }
    }

    /// The hold that has blocked writes the longest.
    pub(crate) fn oldest(&self) -> Option<WriteHold> {
        let (active, now) = (lock(&self.active), Instant::now());
        let hold =
            active.values().filter(|hold| now < hold.expiry).min_by_key(|hold| hold.began)?;
        Some(WriteHold { owner: hold.owner.clone(), age: now - hold.began })
    }

    pub(crate) fn is_held(&self) -> bool {
        self.time_to_last_expiry().is_some()
    }

    /// Waits until there is no hold.
    ///
    /// # Errors
    /// [`Error::Loading`] if the wait takes longer than `timeout`.
    pub(crate) async fn wait_until_released(&self, timeout: Duration) -> Result<(), Error> {
        let began = Instant::now();
        loop {
            // Created before the check, so that a release in between is not missed.
            let released = self.released.notified();
            let Some(until_expiry) = self.time_to_last_expiry() else { return Ok(()) };
            let remaining = timeout.saturating_sub(began.elapsed());
            if remaining.is_zero() {
                return Err(Error::Loading);
            }
            tokio::time::timeout(remaining.min(until_expiry), released).await.ok();
        }
    }

    /// The time until all holds have expired; `None` if there are none.
    fn time_to_last_expiry(&self) -> Option<Duration> {
        let (mut active, now) = (lock(&self.active), Instant::now());
        active.retain(|_, hold| now < hold.expiry);
        active.values().map(|hold| hold.expiry - now).max()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_hold_ends_when_it_is_released_or_not_renewed() {
        let holds = Holds::default();
        holds.renew(1);
        holds.release(1);
        holds.renew(1);
        assert_eq!(holds.wait_until_released(RENEWAL).await, Ok(()));
        holds.renew(2);
        holds.release(1);
        assert_eq!(holds.wait_until_released(RENEWAL).await, Err(Error::Loading));
        holds.wait_until_released(LEASE).await.unwrap();
    }

    #[tokio::test(start_paused = true)]
    async fn a_release_wakes_a_waiting_write() {
        let (holds, began) = (Holds::default(), Instant::now());
        holds.renew(1);
        let release = async { holds.release(1) };
        let (waited, ()) = tokio::join!(biased; holds.wait_until_released(LEASE), release);
        // The clock is simulated, and advances only if the write sleeps.
        assert_eq!((waited, began.elapsed()), (Ok(()), Duration::ZERO));
    }
}
