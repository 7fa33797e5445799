//! An in-process network: calls go directly to the handler of an address, unless the link is cut. All host names
//! resolve, except those under `.invalid`.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use rq_sync::lock;

use rq_transport::{Call, CallError, Handler, Lane, Network};

/// Connects nodes by their addresses.
#[derive(Clone, Default)]
pub(crate) struct Switchboard(Arc<Mutex<Lines>>);

#[derive(Default)]
struct Lines {
    handlers: BTreeMap<String, Arc<dyn Handler>>,
    cut: BTreeSet<(String, String)>,
    /// Addresses without a machine, and how long a connection to each takes to fail.
    dead: BTreeMap<String, Duration>,
    /// Addresses to which log entries are held back, while all other messages arrive.
    held: BTreeSet<String>,
    /// The round-trip time of each address to the switchboard. The larger value of the two ends applies to a call.
    round_trips: BTreeMap<String, Duration>,
}

/// One node's side of a switchboard.
#[derive(Clone)]
pub(crate) struct Line {
    board: Switchboard,
    own: String,
}

impl Switchboard {
    /// The network endpoint of the node at this address.
    pub(crate) fn line(&self, own: &str) -> Arc<dyn Network> {
        Arc::new(Line { board: self.clone(), own: own.to_owned() })
    }

    /// The handler at this address.
    pub(crate) fn handler(&self, address: &str) -> Option<Arc<dyn Handler>> {
        lock(&self.0).handlers.get(address).cloned()
    }

    /// Partitions a node, or reconnects it. Calls from and to it are silently dropped.
    pub(crate) fn isolate(&self, address: &str, others: &[String], cut: bool) {
        let mut lines = lock(&self.0);
        for other in others.iter().filter(|other| *other != address) {
            for pair in [(address.to_owned(), other.clone()), (other.clone(), address.to_owned())] {
                if cut {
                    lines.cut.insert(pair);
                } else {
                    lines.cut.remove(&pair);
                }
            }
        }
    }

    /// Drops calls from the first to the second node of each pair. Responses to calls in the other direction still
    /// arrive.
    pub(crate) fn cut_lines(&self, pairs: &[(String, String)]) {
        lock(&self.0).cut.extend(pairs.iter().cloned());
    }

    /// Holds back or releases the log entries sent to this address. Its node still handles all other calls.
    pub(crate) fn hold_entries(&self, address: &str, held: bool) {
        let mut lines = lock(&self.0);
        if held {
            lines.held.insert(address.to_owned());
        } else {
            lines.held.remove(address);
        }
    }

    /// Sets the round-trip time of this address. A call takes the larger round-trip time of its two ends.
    pub(crate) fn set_round_trip(&self, address: &str, round_trip: Duration) {
        lock(&self.0).round_trips.insert(address.to_owned(), round_trip);
    }

    /// Makes connections to this address fail after a delay.
    pub(crate) fn bury(&self, address: &str, found_out_after: Duration) {
        lock(&self.0).dead.insert(address.to_owned(), found_out_after);
    }
}

/// Delivers a request after `one_way`, even if the caller stops waiting, and the response after the same delay.
fn delayed(
    handler: Arc<dyn Handler>,
    lane: Lane,
    request: Bytes,
    one_way: Duration,
) -> BoxFuture<'static, Bytes> {
    let delivery = tokio::spawn(async move {
        tokio::time::sleep(one_way).await;
        handler.handle(lane, request).await
    });
    Box::pin(async move {
        let response = delivery.await.expect("the handler does not panic");
        tokio::time::sleep(one_way).await;
        response
    })
}

impl std::fmt::Debug for Line {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Line({})", self.own)
    }
}

impl Network for Line {
    fn call(&self, call: Call) -> BoxFuture<'static, Result<Bytes, CallError>> {
        let Self { board, own } = self.clone();
        Box::pin(async move {
            let Call { to, lane, request, timeout, revocable: _ } = call;
            let dead = lock(&board.0).dead.get(&to).copied();
            if let Some(after) = dead {
                tokio::time::sleep(after.min(timeout)).await;
                return Err(CallError::NotSent(format!("{to}: no handler is listening").into()));
            }
            let holds = || lane == Lane::Append && lock(&board.0).held.contains(&to);
            let began = tokio::time::Instant::now();
            while holds() {
                if began.elapsed() >= timeout {
                    return Err(CallError::NoResponse(format!("{to}: no response in time")));
                }
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
            let one_way = {
                let lines = lock(&board.0);
                let round_trip = lines.round_trips.get(&own).max(lines.round_trips.get(&to));
                round_trip.map(|round_trip| *round_trip / 2)
            };
            let handler = {
                let lines = lock(&board.0);
                let cut = lines.cut.contains(&(own, to.clone()));
                (!cut).then(|| lines.handlers.get(&to).cloned())
            };
            match handler {
                None => {
                    tokio::time::sleep(timeout.min(Duration::from_secs(60))).await;
                    Err(CallError::NoResponse(format!("{to}: no response in time")))
                }
                Some(None) => Err(CallError::NotSent(format!("{to}: connection refused").into())),
                Some(Some(handler)) => {
                    let exchange = match one_way {
                        Some(one_way) => delayed(handler, lane, request, one_way),
                        None => handler.handle(lane, request),
                    };
                    match tokio::time::timeout(timeout, exchange).await {
                        Ok(reply) => Ok(reply),
                        Err(_) => Err(CallError::NoResponse(format!("{to}: no response in time"))),
                    }
                }
            }
        })
    }

    fn call_on_new_connection(&self, call: Call) -> BoxFuture<'static, Result<Bytes, CallError>> {
        // A new connection is not queued after held entries.
        self.call(Call { lane: Lane::Service, ..call })
    }

    fn resolve(&self, address: &str) -> BoxFuture<'static, Result<(), String>> {
        let known = !address.contains(".invalid:");
        let resolved = if known { Ok(()) } else { Err("nobody has this name".to_owned()) };
        Box::pin(std::future::ready(resolved))
    }

    fn listen(&self, handler: Option<Arc<dyn Handler>>) {
        let mut lines = lock(&self.board.0);
        match handler {
            Some(handler) => drop(lines.handlers.insert(self.own.clone(), handler)),
            None => drop(lines.handlers.remove(&self.own)),
        }
    }
}
