//! Finds out whether a link is broken.
//!
//! 1. Once per second, a probe of a full packet is sent on the link's own lane. So an idle cluster
//!    finds a fault before its first write, and the connections that a new leader needs stay open.
//! 2. The probe may wait for as long as bytes arrive on the link. The peer sends some while it
//!    receives a large entry, and responds to pings whatever its disk does. So a slow link, a
//!    long write and a full disk break no link.
//! 3. After [`SUSPECT_TICKS`] without bytes, or if the probe fails, each tick starts another probe
//!    on a new connection. One response keeps the link good: on a lossy link, a single connection
//!    often stalls. The transport replaces a connection that stays silent.
//! 4. After [`BROKEN_TICKS`], the link is broken until a probe on a new connection succeeds.
//!
//! The times are counted in ticks, so that a process that was paused blames no link. Releases
//! before 0.11.0 send no bytes while they receive an entry, so links to them are never broken.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use futures_util::{
    FutureExt as _, StreamExt as _,
    future::{BoxFuture, FusedFuture as _},
    stream::FuturesUnordered,
};
use rq_health::links::{Cause, Traffic};
use rq_sync::lock;
use rq_transport::{Call, CallError, Lane};
use tokio::time::sleep;

use super::{Failure, Links, Target};
use crate::base::call_kind::PROBE;

/// The pause between a response and the next probe.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// The shortest tick. An idle connection receives bytes only about once per second.
const TICK_MIN: Duration = Duration::from_millis(250);
/// After this many ticks without bytes, new connections are tried.
const SUSPECT_TICKS: u32 = 10;
/// After this many ticks without bytes or a response, the link is broken.
const BROKEN_TICKS: u32 = 18;
/// The timeout of a probe on a new connection, in ticks.
const RESPONSE_TICKS: u32 = 8;
/// The timeout of a probe on the link's lane, which may be queued after any amount of data.
const QUEUED_TIMEOUT: Duration = Duration::from_hours(24);

/// With the header of its frame, a probe of this size fills a packet of 1,500 bytes.
const PROBE_BYTES: usize = 1440;
/// A probe on a new connection also fills a jumbo frame. Otherwise it would keep a link good whose
/// large entries are dropped.
const LARGE_PROBE_BYTES: usize = 9000;

/// The bytes of a probe. They are not compressible, because a tunnel may compress its packets.
static PADDED_PROBE: [u8; LARGE_PROBE_BYTES] = {
    let mut bytes = [PROBE; LARGE_PROBE_BYTES];
    let mut random = 1_u32;
    let mut position = 1;
    while position < LARGE_PROBE_BYTES {
        random = random.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        bytes[position] = random.to_be_bytes()[0];
        position += 1;
    }
    bytes
};

type Response = BoxFuture<'static, Result<Bytes, CallError>>;

/// Lists a link as probed for as long as it exists.
struct Registration {
    links: Arc<Links>,
    key: (u64, Traffic),
}

impl Registration {
    fn set(&self, failure: Option<Failure>) {
        lock(&self.links.probed).insert(self.key, failure);
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        lock(&self.links.probed).remove(&self.key);
    }
}

impl From<CallError> for Failure {
    fn from(error: CallError) -> Self {
        match error {
            CallError::NotSent(failure) => Self { cause: Cause::of(&failure), error: failure.text },
            CallError::NoResponse(error) => Self { cause: Cause::NoResponse, error },
        }
    }
}

impl Links {
    /// Responds to the probe of another node. Older releases send an empty response.
    pub(crate) fn respond_to_probe(&self) -> Bytes {
        self.probe_arrived.notify_waiters();
        Bytes::from_static(&[PROBE])
    }

    /// Probes a link until the future is dropped.
    pub(crate) async fn watch(self: Arc<Self>, target: Target) {
        let key = (target.raft_id, target.traffic);
        let registration = Registration { links: Arc::clone(&self), key };
        registration.set(None);

        // Requests to a new leader take the same path as the entries that did not reach it.
        let known_failure = lock(&self.probed).get(&(target.raft_id, Traffic::Entries)).cloned();
        if let Some(failure) = known_failure.flatten() {
            self.while_broken(&target, &registration, failure).await;
        }

        let mut is_older_release = false;
        loop {
            match self.check(&target).await {
                Ok(response) => is_older_release = response.is_empty(),
                Err(_) if is_older_release => {}
                Err(failure) => {
                    let response = self.while_broken(&target, &registration, failure).await;
                    is_older_release = response.is_empty();
                }
            }
            sleep(PROBE_INTERVAL).await;
        }
    }

    /// Probes a good link, and returns the response (steps 1 to 3).
    async fn check(&self, target: &Target) -> Result<Bytes, Failure> {
        let address = self.address(target);
        let bytes_received = || self.network.bytes_received(&address, lane(target.traffic));
        let mut received = bytes_received();
        let mut probe = self.probe(target, QUEUED_TIMEOUT).fuse();
        let mut retries = FuturesUnordered::new();
        let mut failure = None;
        let mut silent_ticks = 0;

        loop {
            let mut tick = std::pin::pin!(sleep(self.tick(target)));
            loop {
                tokio::select! {
                    biased;
                    Ok(response) = &mut probe => return Ok(response),
                    Some(result) = retries.next() => match result {
                        Ok(response) => return Ok(response),
                        Err(error) => failure = Some(Failure::from(error)),
                    },
                    () = &mut tick => break,
                }
            }

            // Once the probe has failed, bytes belong to another connection. That one may pass
            // small messages only.
            let has_failed = probe.is_terminated();
            let has_received = std::mem::replace(&mut received, bytes_received()) != received;
            if has_received && !has_failed {
                silent_ticks = 0;
                failure = None;
                retries.clear();
                continue;
            }

            silent_ticks += 1;
            if silent_ticks >= BROKEN_TICKS {
                if let Some(failure) = failure.take() {
                    return Err(failure);
                }
            } else if has_failed || silent_ticks >= SUSPECT_TICKS {
                retries.push(self.probe_on_new_connection(target));
            }
        }
    }

    /// Reports a link as broken until a probe succeeds, and returns its response (step 4).
    async fn while_broken(
        &self,
        target: &Target,
        registration: &Registration,
        failure: Failure,
    ) -> Bytes {
        let Target { name, traffic, .. } = target;
        let Failure { cause, error } = &failure;
        tracing::warn!(
            component = "mux",
            "the link for {traffic} to node {name} is broken: {cause} ({error})"
        );
        registration.set(Some(failure));
        self.changed.notify_one();

        // One connection at a time, because the peer keeps each stalled one for a while.
        let response = loop {
            let probe_arrived = self.probe_arrived.notified();
            match self.probe_on_new_connection(target).await {
                Ok(response) => break response,
                Err(error) => registration.set(Some(error.into())),
            }
            // A restarted member probes its links at once, and so ends this pause.
            drop(tokio::time::timeout(TICK_MIN, probe_arrived).await);
        };

        tracing::info!(component = "mux", "the link for {traffic} to node {name} works again");
        registration.set(None);
        self.changed.notify_one();
        response
    }

    /// Sends a probe on the link's lane.
    pub(super) fn probe(&self, target: &Target, timeout: Duration) -> Response {
        self.network.call(self.probe_call(target, PROBE_BYTES, timeout))
    }

    pub(super) fn probe_on_new_connection(&self, target: &Target) -> Response {
        let timeout = self.tick(target) * RESPONSE_TICKS;
        self.network.call_on_new_connection(self.probe_call(target, LARGE_PROBE_BYTES, timeout))
    }

    fn probe_call(&self, target: &Target, bytes: usize, timeout: Duration) -> Call {
        Call {
            to: self.address(target),
            lane: lane(target.traffic),
            request: Bytes::from_static(&PADDED_PROBE[..bytes]),
            timeout,
            revocable: false,
        }
    }

    /// The address to dial, which changes if the member has moved.
    fn address(&self, target: &Target) -> String {
        self.identity.address(target.raft_id, &target.raft_addr)
    }

    /// The length of a tick, which grows with the election timeout and with the distance.
    fn tick(&self, target: &Target) -> Duration {
        let latency = self.latencies.of(&target.name, 1);
        let round_trip = latency.map_or(Duration::ZERO, |latency| latency.round_trip);
        (self.election_timeout / 4).max(TICK_MIN) + round_trip / 2
    }
}

fn lane(traffic: Traffic) -> Lane {
    match traffic {
        Traffic::Entries => Lane::Append,
        Traffic::Requests => Lane::Service,
    }
}
