//! Tracks the writes that have reached the leader, and are neither applied nor dropped.
//!
//! A client that has given up a write learns its outcome from a strong read. That read must wait
//! for the write, or the write could be committed afterwards.

use std::{
    collections::{BTreeSet, VecDeque},
    sync::{Arc, Mutex},
};

use rq_sync::lock;
use tokio::sync::oneshot;

/// The unsettled writes of this node.
#[derive(Debug, Default)]
pub(crate) struct UnsettledWrites(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// The writes, numbered in the order of their arrival.
    writes: BTreeSet<u64>,
    last_number: u64,
    /// The waiting reads, each with the last write that had arrived before it.
    reads: VecDeque<(u64, oneshot::Sender<()>)>,
}

/// A write is unsettled until this is dropped.
#[derive(Debug)]
pub(crate) struct UnsettledWrite {
    all: Arc<UnsettledWrites>,
    number: u64,
}

impl UnsettledWrites {
    /// Records that a write has arrived.
    pub(crate) fn add(self: &Arc<Self>) -> UnsettledWrite {
        let mut state = lock(&self.0);
        state.last_number += 1;
        let number = state.last_number;
        state.writes.insert(number);
        UnsettledWrite { all: Arc::clone(self), number }
    }

    /// The number of unsettled writes.
    pub(crate) fn count(&self) -> usize {
        lock(&self.0).writes.len()
    }

    /// Returns a signal for the moment when all writes so far are settled; `None` if they are now.
    pub(crate) fn watch(&self) -> Option<oneshot::Receiver<()>> {
        let mut state = lock(&self.0);
        let last_write = *state.writes.last()?;

        // Reads that have stopped waiting must not pile up behind one blocked write.
        if state.reads.len() == state.reads.capacity() {
            state.reads.retain(|(_, settled)| !settled.is_closed());
        }
        let (settled, signal) = oneshot::channel();
        let position = state.reads.partition_point(|(write, _)| *write <= last_write);
        state.reads.insert(position, (last_write, settled));
        Some(signal)
    }
}

impl Drop for UnsettledWrite {
    fn drop(&mut self) {
        let mut state = lock(&self.all.0);
        state.writes.remove(&self.number);
        let oldest = state.writes.first().copied().unwrap_or(u64::MAX);
        while let Some((_, settled)) = state.reads.pop_front_if(|(write, _)| *write < oldest) {
            settled.send(()).ok();
        }
    }
}
