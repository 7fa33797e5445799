//! A steady load from simple clients. Each uses the nodes round-robin, skips a node that refuses connections, and
//! retries a write once if the response says that it was not done.
//!
//! One request in three is a write. A client that falls behind its schedule catches up. The results are only recorded;
//! the test judges them.

use std::{
    sync::{
        Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use serde_json::json;

use super::{Caller, RequestOutcome, StopClientsOnDrop};
use crate::Request;

/// The number of clients that share the load.
const CLIENTS: usize = 6;

/// The total number of requests per second.
const RATE: u32 = 300;

/// How long a client waits before it retries a write.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// How long a starting node holds a request before rejecting it. On a busy machine, startup takes longer than this.
const STARTUP_GRACE: Duration = Duration::from_secs(2);

/// A connection that has been idle for longer is not used again. A stopping node closes idle connections after 300 ms,
/// and a request that crosses the close gets no response.
const IDLE_MAX: Duration = Duration::from_millis(100);

/// The client of one node, and when it last sent a request.
type NodeCaller = (Caller, Instant);

/// The results of a load.
#[derive(Debug)]
pub struct LoadResults {
    /// The number of successful reads.
    pub reads: u64,
    /// The number of acknowledged writes.
    pub writes: u64,
    /// The number of writes that were retried, whatever the outcome.
    pub repeated: u64,
    /// The errors of failed reads.
    pub failed_reads: Vec<String>,
    /// The errors of writes with an unknown outcome, and of writes whose retry failed too.
    pub failed_writes: Vec<String>,
    /// The times of the start of the load, of each acknowledged write, and of the end.
    moments: Vec<Instant>,
}

impl LoadResults {
    fn nothing() -> Self {
        Self {
            reads: 0,
            writes: 0,
            repeated: 0,
            failed_reads: Vec::new(),
            failed_writes: Vec::new(),
            moments: vec![Instant::now()],
        }
    }

    /// The longest time without an acknowledged write, from the beginning to the end of the load.
    pub fn longest_gap(&self) -> Duration {
        let mut moments = self.moments.clone();
        moments.sort_unstable();
        moments.windows(2).map(|pair| pair[1] - pair[0]).max().unwrap_or_default()
    }
}

/// A load on a list of nodes.
#[derive(Clone, Debug)]
pub struct NaiveLoad {
    addresses: Vec<String>,
    response_timeout: Duration,
}

impl NaiveLoad {
    /// Creates the table that the load needs.
    pub const SCHEMA: &str = r#"["CREATE TABLE naive(client INTEGER, n INTEGER)"]"#;

    /// Counts the rows that the load inserted.
    pub const COUNT: &str = "SELECT count(*) FROM naive";

    /// Creates a load on the nodes at these addresses, with the given response timeout.
    pub fn new(addresses: Vec<String>, response_timeout: Duration) -> Self {
        Self { addresses, response_timeout }
    }

    /// Runs the load while the closure runs, then waits for the outstanding responses.
    pub fn during<T>(&self, done: impl FnOnce() -> T) -> (T, LoadResults) {
        let seen = Mutex::new(LoadResults::nothing());
        let ended = AtomicBool::new(false);
        let result = thread::scope(|scope| {
            // Stop the clients even if the closure panics, because the scope joins them before it propagates the panic.
            let _ending = StopClientsOnDrop(&ended);
            for client in 0..CLIENTS {
                let (seen, ended) = (&seen, &ended);
                scope.spawn(move || self.send_share(client, seen, ended));
            }
            let result = done();
            lock(&seen).moments.push(Instant::now());
            result
        });
        (result, seen.into_inner().expect("no client panics"))
    }

    fn send_share(&self, client: usize, seen: &Mutex<LoadResults>, ended: &AtomicBool) {
        let one = |address: &String| Caller::new(vec![address.clone()], 0, self.response_timeout);
        let mut callers: Vec<_> =
            self.addresses.iter().map(|it| (one(it), Instant::now())).collect();
        let clients = u32::try_from(CLIENTS).expect("a few clients");
        let pause = Duration::from_secs(1) * clients / RATE;
        let mut next = Instant::now();
        for n in 0_usize.. {
            if ended.load(Ordering::Relaxed) {
                return;
            }
            let first = (client + n) % callers.len();
            if n.is_multiple_of(3) {
                write(&mut callers, first, (client, n), seen);
            } else {
                read(&mut callers, first, seen);
            }
            next += pause;
            thread::sleep(next.saturating_duration_since(Instant::now()));
        }
    }
}

fn read(callers: &mut [NodeCaller], first: usize, seen: &Mutex<LoadResults>) {
    let target = format!("/db/query?q={}", NaiveLoad::COUNT.replace(' ', "%20"));
    let (fate, _) = send(callers, first, &Request::get(&target));
    let mut seen = lock(seen);
    match fate {
        RequestOutcome::Done(_) => seen.reads += 1,
        RequestOutcome::NotDone(text) | RequestOutcome::Unknown(text) => {
            seen.failed_reads.push(text);
        }
    }
}

fn write(
    callers: &mut [NodeCaller],
    first: usize,
    (client, n): (usize, usize),
    seen: &Mutex<LoadResults>,
) {
    let insert = json!([["INSERT INTO naive VALUES(?, ?)", client, n]]);
    let request = Request::post("/db/execute", insert.to_string());
    let (mut fate, reached) = send(callers, first, &request);
    let is_repeated = matches!(fate, RequestOutcome::NotDone(_));
    if is_repeated {
        thread::sleep(RETRY_DELAY);
        fate = send(callers, reached + 1, &request).0;
    }
    let mut seen = lock(seen);
    seen.repeated += u64::from(is_repeated);
    match fate {
        RequestOutcome::Done(_) => {
            seen.writes += 1;
            seen.moments.push(Instant::now());
        }
        RequestOutcome::NotDone(text) | RequestOutcome::Unknown(text) => {
            seen.failed_writes.push(text);
        }
    }
}

/// Sends a request to the first available node at or after the given index, and also returns that node's index.
fn send(callers: &mut [NodeCaller], first: usize, request: &Request) -> (RequestOutcome, usize) {
    let mut last = None;
    for offset in 0..callers.len() {
        let place = (first + offset) % callers.len();
        let began = Instant::now();
        let has_waited =
            |text: &str| text.contains("store not open") && began.elapsed() >= STARTUP_GRACE;
        let (caller, last_use) = &mut callers[place];
        if began - std::mem::replace(last_use, began) > IDLE_MAX {
            caller.turn();
        }
        match caller.call(request) {
            RequestOutcome::NotDone(text)
                if text.starts_with("connecting: ") || has_waited(&text) =>
            {
                last = Some((RequestOutcome::NotDone(text), place));
            }
            fate => return (fate, place),
        }
    }
    last.expect("there are nodes")
}

fn lock(seen: &Mutex<LoadResults>) -> MutexGuard<'_, LoadResults> {
    seen.lock().expect("no client panics")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_longest_gap_is_between_consecutive_writes() {
        let begin = Instant::now();
        let longest = |milliseconds: &[u64]| {
            let at = |at: &u64| begin + Duration::from_millis(*at);
            let moments = milliseconds.iter().map(at).collect();
            LoadResults { moments, ..LoadResults::nothing() }.longest_gap().as_millis()
        };
        assert_eq!(longest(&[7]), 0);
        assert_eq!(longest(&[900, 0, 100, 150]), 750);
    }

    #[test]
    fn a_load_without_nodes_is_one_outage_and_fails() {
        let pause = Duration::from_secs(1);
        // Nothing listens on the discard port.
        let load = NaiveLoad::new(vec!["127.0.0.1:9".to_owned()], pause);
        let ((), seen) = load.during(|| thread::sleep(pause));
        assert!(seen.longest_gap() >= pause, "{seen:?}");
        assert_eq!((seen.reads, seen.writes), (0, 0));
        assert!(
            seen.repeated > 0 && !seen.failed_reads.is_empty() && !seen.failed_writes.is_empty()
        );
    }
}
