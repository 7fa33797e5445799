//! Tests with real loopback sockets: two networks, a scriptable handler, and misbehaving peers.

mod calls;
mod failures;
mod foreign_peers;
mod frames;
mod probes;
mod releases;
mod secure;

use std::{
    collections::HashMap,
    fmt::Display,
    future::pending,
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use tokio::{net::TcpListener, sync::Semaphore, time::sleep};

use super::{TcpNetwork, TcpOptions};
use crate::{Call, CallError, Handler, Lane, Network as _};

/// A timeout that is never reached, even on a busy machine.
const LONG: Duration = Duration::from_secs(60);

/// Records the requests that a handler receives. The first word of a request selects the handler's behaviour.
#[derive(Debug)]
struct Recorder {
    /// The requests, in the order in which they were first polled.
    seen: Mutex<Vec<(Lane, Bytes)>>,
    /// Each request that starts with `wait` blocks until it gets a permit.
    gate: Semaphore,
    /// Cloned by each request in progress.
    active: Arc<()>,
}

impl Recorder {
    fn new() -> Arc<Self> {
        Arc::new(Self { seen: Mutex::default(), gate: Semaphore::new(0), active: Arc::default() })
    }

    /// The number of requests in progress.
    fn in_progress(&self) -> usize {
        Arc::strong_count(&self.active) - 1
    }

    /// How often each request was seen.
    fn counts(&self) -> HashMap<Bytes, usize> {
        let mut counts = HashMap::new();
        for (_, request) in self.seen.lock().unwrap().iter() {
            *counts.entry(request.clone()).or_default() += 1;
        }
        counts
    }

    fn seen(&self) -> usize {
        self.seen.lock().unwrap().len()
    }
}

/// A handler that shares its recorder with the test.
struct Recording(Arc<Recorder>);

impl Handler for Recording {
    fn handle(&self, lane: Lane, request: Bytes) -> BoxFuture<'static, Bytes> {
        let recorder = Arc::clone(&self.0);
        Box::pin(async move {
            let _at_work = Arc::clone(&recorder.active);
            recorder.seen.lock().unwrap().push((lane, request.clone()));
            if request.starts_with(b"wait") {
                recorder.gate.acquire().await.unwrap().forget();
            } else if request.starts_with(b"never") {
                pending::<()>().await;
            } else if request.starts_with(b"huge") {
                return Bytes::from(vec![0; lane.request_bytes_max() + 1]);
            } else if request.starts_with(b"close") {
                sleep(Duration::from_millis(200)).await;
            }
            request
        })
    }
}

async fn network(options: TcpOptions) -> Arc<TcpNetwork> {
    TcpNetwork::bind(&["127.0.0.1:0".to_owned()], options).await.unwrap()
}

/// A network with a recording handler.
async fn node(options: TcpOptions) -> (Arc<TcpNetwork>, Arc<Recorder>) {
    let (network, recorder) = (network(options).await, Recorder::new());
    network.listen(Some(Arc::new(Recording(Arc::clone(&recorder)))));
    (network, recorder)
}

fn call(to: impl Display, lane: Lane, request: impl Into<Bytes>, timeout: Duration) -> Call {
    Call { to: to.to_string(), lane, request: request.into(), timeout, revocable: false }
}

/// The lines that a network has logged about its peers.
fn logged(network: &TcpNetwork) -> Vec<String> {
    network.shared.peer_log.logged()
}

/// Waits until a logged line contains `text`.
async fn eventually_logs(network: &TcpNetwork, text: &str) {
    for _ in 0..3000 {
        if logged(network).iter().any(|line| line.contains(text)) {
            return;
        }
        sleep(Duration::from_millis(10)).await;
    }
    panic!("{text:?} is not among {:?}", logged(network));
}

/// A xorshift pseudorandom number generator.
struct Rng(u64);

impl Rng {
    /// Seeded by `RQ_SEED`; prints the seed.
    fn new() -> Self {
        let seed = std::env::var("RQ_SEED").map_or(1, |seed| seed.parse::<u64>().unwrap());
        println!("RQ_SEED={seed}");
        Self(seed.wrapping_mul(0x9E37_79B9_7F4A_7C15) | 1)
    }

    fn below(&mut self, end: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        usize::try_from(self.0 >> 32).unwrap() % end
    }
}

/// Waits until a condition holds; fails the test if it never does.
async fn eventually(what: &str, is_so: impl Fn() -> bool) {
    for _ in 0..3000 {
        if is_so() {
            return;
        }
        sleep(Duration::from_millis(10)).await;
    }
    panic!("never: {what}");
}

fn not_sent(outcome: &Result<Bytes, CallError>) -> bool {
    matches!(outcome, Err(CallError::NotSent(_)))
}

fn no_response(outcome: &Result<Bytes, CallError>) -> bool {
    matches!(outcome, Err(CallError::NoResponse(_)))
}

/// An address that refuses connections.
async fn closed_address() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    listener.local_addr().unwrap().to_string()
}
