//! An application that keeps writing while the commands run.

use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    thread::{self, JoinHandle},
    time::Duration,
};

use rq_tests::{
    Request,
    cluster::{Caller, RequestOutcome, Stream},
};
use serde_json::json;

const LOCK_TIME: Duration = Duration::from_millis(150);
const PAUSE: Duration = Duration::from_millis(250);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);

/// Clients that insert distinct IDs into the table `orders`. They stop when this is dropped.
pub(super) struct Application {
    state: Arc<ApplicationState>,
    clients: Vec<JoinHandle<()>>,
}

#[derive(Default)]
struct ApplicationState {
    is_stopped: AtomicBool,
    next_id: AtomicU64,
    acknowledged: Mutex<Vec<u64>>,
}

impl Application {
    /// With `holds_lock`, two clients take turns in slow transactions, so the lock is never free.
    pub(super) fn start(addresses: &[String], holds_lock: bool) -> Self {
        let state = Arc::new(ApplicationState::default());
        let start_client = |number| {
            let mut caller = Caller::new(addresses.to_vec(), number, REQUEST_TIMEOUT);
            let state = Arc::clone(&state);
            thread::spawn(move || state.keep_writing(&mut caller, holds_lock))
        };
        let clients = (0..=usize::from(holds_lock)).map(start_client).collect();
        Self { state, clients }
    }

    /// How many writes have been acknowledged so far.
    pub(super) fn acknowledged_count(&self) -> usize {
        self.state.acknowledged.lock().unwrap().len()
    }

    /// Stops the clients, and returns the IDs whose writes were acknowledged.
    pub(super) fn finish(&mut self) -> Vec<u64> {
        self.state.is_stopped.store(true, Ordering::Relaxed);
        for client in self.clients.drain(..) {
            client.join().unwrap();
        }
        self.state.acknowledged.lock().unwrap().clone()
    }
}

impl Drop for Application {
    fn drop(&mut self) {
        self.state.is_stopped.store(true, Ordering::Relaxed);
    }
}

impl ApplicationState {
    fn keep_writing(&self, caller: &mut Caller, holds_lock: bool) {
        while !self.is_stopped.load(Ordering::Relaxed) {
            let id = self.next_id.fetch_add(1, Ordering::Relaxed);
            let sql = format!("INSERT INTO orders VALUES ({id})");
            let is_done = if holds_lock { transact(caller, &sql) } else { write(caller, &sql) };
            if is_done {
                self.acknowledged.lock().unwrap().push(id);
            }
            if !is_done || !holds_lock {
                thread::sleep(PAUSE);
            }
        }
    }
}

/// Sends one write, and returns whether it was acknowledged within a few seconds.
pub(super) fn write(caller: &mut Caller, sql: &str) -> bool {
    let request = Request::post("/db/execute?timeout=3s&db_timeout=3s", json!([sql]).to_string());
    matches!(caller.call(&request), RequestOutcome::Done(response) if !response.text().contains("\"error\""))
}

fn transact(caller: &mut Caller, sql: &str) -> bool {
    let mut stream = Stream::default();
    if stream.execute(caller, "BEGIN IMMEDIATE").is_ok() && stream.execute(caller, sql).is_ok() {
        thread::sleep(LOCK_TIME);
        if stream.execute(caller, "COMMIT").is_ok() {
            return true;
        }
    }
    drop(stream.execute(caller, "ROLLBACK"));
    false
}
