//! Decides between a client that gives up and the batcher that proposes its request.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

/// Claimed once, either by the client (to cancel the request) or by the batcher (to propose it). The first one wins.
#[derive(Clone, Default)]
pub(super) struct Claim(Arc<AtomicBool>);

impl Claim {
    pub(super) fn take(&self) -> bool {
        !self.0.swap(true, Ordering::AcqRel)
    }
}

/// Cancels the request when its client stops waiting, unless it was already put into an entry.
pub(super) struct ClaimOnDrop(pub(super) Claim);

impl Drop for ClaimOnDrop {
    fn drop(&mut self) {
        self.0.take();
    }
}
