//! Makes a cursor wait for its client, so that it takes constant memory.

use std::{
    sync::{Arc, Condvar, Mutex},
    time::Duration,
};

use bytes::Bytes;
use rq_sync::lock;

use crate::encode::Json;

/// How many bytes a cursor may produce ahead of its client.
const AHEAD_BYTES: usize = 256 << 10;
/// How long a cursor waits for a client that reads nothing. Its read keeps the WAL from being emptied meanwhile.
const STALL_MAX: Duration = Duration::from_secs(30);

/// The bytes that a cursor has produced and its client has not taken yet.
#[derive(Default)]
pub(crate) struct Backlog {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    bytes: usize,
    /// Whether the cursor no longer waits, and keeps the rest of its response in memory.
    is_buffering: bool,
}

/// A part of a response, which belongs to the backlog until it is dropped.
struct Chunk {
    json: Json,
    backlog: Arc<Backlog>,
}

impl Backlog {
    /// Adds a part of the response.
    pub(crate) fn add(self: &Arc<Self>, json: Json) -> Bytes {
        lock(&self.state).bytes += json.len();
        Bytes::from_owner(Chunk { json, backlog: Arc::clone(self) })
    }

    pub(crate) fn bytes(&self) -> usize {
        lock(&self.state).bytes
    }

    /// Makes the cursor run to its end without waiting for its client.
    pub(crate) fn stop_waiting(&self) {
        lock(&self.state).is_buffering = true;
        self.changed.notify_all();
    }

    /// Blocks until the client has caught up, or the cursor no longer waits for it.
    pub(crate) fn wait(&self) {
        let is_ahead = |state: &mut State| state.bytes > AHEAD_BYTES && !state.is_buffering;
        if let Ok((mut state, waited)) =
            self.changed.wait_timeout_while(lock(&self.state), STALL_MAX, is_ahead)
        {
            state.is_buffering |= waited.timed_out();
        }
    }
}

impl AsRef<[u8]> for Chunk {
    fn as_ref(&self) -> &[u8] {
        self.json.as_ref()
    }
}

impl Drop for Chunk {
    fn drop(&mut self) {
        lock(&self.backlog.state).bytes -= self.json.len();
        self.backlog.changed.notify_all();
    }
}
