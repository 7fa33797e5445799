//! Decides who may take an archive over from the cluster that owns it.
//!
//! An idle owner only reads `rq/alive.json` (`note`). A *contender* writes a challenge there, and the
//! owner answers. If the challenge stands unanswered for five intervals, the owner is gone. `rules`
//! makes every decision, without I/O or a clock, and `poller` connects it to the store.
//!
//! # Invariants
//! `search` checks them over all orders of crash, stop, rebuild, copy, release and failing store.
//!
//! - **Kept:** the next rebuild has every write that the owner had the time and the store to archive.
//! - **Tenure:** an owner that runs and reaches the store keeps the archive.
//! - **Rival:** a refused node never takes it without a release, if it keeps its disk or restarts in a loop.
//! - **Live:** after a crash, a sole successor needs no operator.

pub(crate) mod note;
pub(crate) mod poller;
pub(crate) mod rules;
#[cfg(test)]
mod search;
