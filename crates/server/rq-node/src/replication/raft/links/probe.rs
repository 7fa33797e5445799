//! Finds out whether a link is broken.
//!
//! 1. Once per second, a probe of a full packet is sent on the link's own lane. So an idle cluster
//!    finds a fault before its first write, and the connections that a new leader needs stay open.
//! 2. The probe may wait for as long as bytes arrive on the link. The peer sends some while it
//!    receives a large entry, and responds to pings whatever its disk does. So a slow link, a
//!    long write and a full disk break no link.
//! 3. A probe that fails is repeated. If it waits for [`SUSPECT_TICKS`] without bytes, each tick
//!    starts another on a new connection, because on a lossy link a single one often stalls. One
//!    response keeps the link good. The transport replaces a connection that stays silent.
//! 4. After [`BROKEN_TICKS`], the link is broken until a probe succeeds.
//!
//! Probes must not congest a slow link, so they become rarer and smaller there ([`Pace`]). The
//! repair of such a link is therefore noticed up to ten seconds later. Below about 32 KiB/s, the
//! handshakes of a restarting node can make other nodes unready briefly.
//!
//! The times are counted in ticks, so that a process that was paused blames no link.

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
use tokio::time::{Instant, sleep};

use super::{Failure, Links, Target};
use crate::base::call_kind::PROBE;

/// The pause between a response and the next probe, on a fast link and on the slowest.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
const PROBE_INTERVAL_MAX: Duration = Duration::from_secs(10);
/// On a slow link, the pause is this many times as long as a probe takes.
const PAUSE_PER_PROBE_TIME: u32 = 8;
/// The pause between two probes of a broken link.
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// The shortest tick. An idle connection receives bytes only about once per second.
const TICK_MIN: Duration = Duration::from_millis(250);
/// After this many ticks without bytes, new connections are tried.
const SUSPECT_TICKS: u32 = 10;
/// After this many ticks without bytes or a response, the link is broken.
const BROKEN_TICKS: u32 = 18;
/// The timeout of a candidate's probe, and of one on a new connection, in ticks.
const RESPONSE_TICKS: u32 = 8;
/// The timeout of a probe on the link's lane, which may be queued after any amount of data.
const QUEUED_TIMEOUT: Duration = Duration::from_hours(24);

/// With the header of its frame, a probe of this size fills a packet of 1,500 bytes.
const PROBE_BYTES: usize = 1440;
/// After a fast connection has stalled, the probes also fill a jumbo frame. Otherwise they would keep
/// a link good whose large entries are dropped.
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

/// How long the last probes of a link have taken.
#[derive(Default)]
struct Pace([Option<Duration>; 3]);

impl Pace {
    fn record(&mut self, probe_time: Duration) {
        self.0.rotate_left(1);
        self.0[2] = Some(probe_time);
    }

    /// The pause before the next probe. The fastest probe counts, so that a single stall or large
    /// entry does not delay the detection of a fault.
    fn interval(&self) -> Duration {
        let probe_time = self.0.iter().min().copied().flatten().unwrap_or_default();
        (probe_time * PAUSE_PER_PROBE_TIME).clamp(PROBE_INTERVAL, PROBE_INTERVAL_MAX)
    }

    fn is_slow(&self) -> bool {
        self.interval() > PROBE_INTERVAL
    }
}

/// Probes one link, which is listed as probed for as long as this value exists.
struct LinkWatch {
    links: Arc<Links>,
    target: Target,
    pace: Pace,
}

impl Drop for LinkWatch {
    fn drop(&mut self) {
        lock(&self.links.probed).remove(&(self.target.raft_id, self.target.traffic));
    }
}

impl From<CallError> for Failure {
    fn from(error: CallError) -> Self {
        let (cause, error) = match error {
            CallError::NotSent(failure) => (Cause::of(&failure), failure.text),
            CallError::NoResponse(error) => (Cause::NoResponse, error),
        };
        Self { cause, error, since: Instant::now() }
    }
}

impl LinkWatch {
    async fn run(mut self) {
        let expected_failure = self.links.expected_failure(&self.target);
        self.set_failure(None);
        if let Some(failure) = expected_failure {
            self.while_broken(failure, PROBE_BYTES).await;
        }

        // A follower needs these links only for an election. Opening them one after the other leaves
        // a slow link to the connections that the node needs in order to become ready.
        if self.target.traffic == Traffic::Entries && self.links.leading_term().is_none() {
            let position = lock(&self.links.probed).len();
            sleep(PROBE_INTERVAL * u32::try_from(position).unwrap_or(u32::MAX)).await;
        }

        loop {
            let began = Instant::now();
            match self.check().await {
                Ok(()) => {
                    self.pace.record(began.elapsed());
                    // A member still responds for a moment after it has announced its shutdown.
                    lock(&self.links.shutdowns).retain(|raft_id, announced| {
                        *raft_id != self.target.raft_id || began < *announced + PROBE_INTERVAL
                    });
                }
                Err((failure, probe_bytes)) => self.while_broken(failure, probe_bytes).await,
            }
            sleep(self.pace.interval()).await;
        }
    }

    fn set_failure(&self, failure: Option<Failure>) {
        lock(&self.links.probed).insert((self.target.raft_id, self.target.traffic), failure);
    }

    /// Probes a good link (steps 1 to 3).
    ///
    /// # Errors
    /// The link is broken for probes of the given size.
    async fn check(&self) -> Result<(), (Failure, usize)> {
        let Self { links, target, .. } = self;
        let address = links.address(target);
        let bytes_received = || links.network.bytes_received(&address, lane(target.traffic));
        let mut received = bytes_received();
        let mut probe = links.probe(target, QUEUED_TIMEOUT).fuse();
        let mut retries = FuturesUnordered::new();
        let mut retry_bytes = PROBE_BYTES;
        let mut failure = None;
        let mut silent_ticks = 0;
        let mut since = Instant::now();

        loop {
            let mut tick = std::pin::pin!(sleep(links.tick(target)));
            loop {
                tokio::select! {
                    biased;
                    Ok(_) = &mut probe => return Ok(()),
                    Some(result) = retries.next() => match result {
                        Ok(_) => return Ok(()),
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
                since = Instant::now();
                failure = None;
                retries.clear();
                continue;
            }

            silent_ticks += 1;
            if silent_ticks >= BROKEN_TICKS {
                match failure.take() {
                    Some(failure) => return Err((Failure { since, ..failure }, retry_bytes)),
                    None => continue,
                }
            }
            if has_failed {
                if retries.is_empty() {
                    retries.push(self.reconnect().boxed());
                }
            } else if silent_ticks >= SUSPECT_TICKS {
                if !self.pace.is_slow() {
                    retry_bytes = LARGE_PROBE_BYTES;
                }
                retries.push(links.probe_on_new_connection(target, retry_bytes));
            }
        }
    }

    /// Reports a link as broken until a probe succeeds (step 4).
    async fn while_broken(&self, mut failure: Failure, probe_bytes: usize) {
        let Self { links, target, .. } = self;
        let Target { name, traffic, .. } = target;
        tracing::warn!(
            component = "mux",
            "the link for {traffic} to node {name} is broken: {} ({})",
            failure.cause,
            failure.error
        );
        links.changed.notify_one();

        loop {
            self.set_failure(Some(failure.clone()));
            let result = if failure.cause == Cause::NoResponse {
                // On the lane, the probe would block the connection for the small entries that pass.
                links.probe_on_new_connection(target, probe_bytes).await
            } else {
                self.reconnect().await
            };
            match result {
                Ok(_) => break,
                Err(error) => failure = Failure { since: failure.since, ..error.into() },
            }
            sleep(self.retry_pause(failure.cause)).await;
        }

        tracing::info!(component = "mux", "the link for {traffic} to node {name} works again");
        self.set_failure(None);
        links.changed.notify_one();
    }

    /// The pause before the next probe of a broken link.
    fn retry_pause(&self, cause: Cause) -> Duration {
        if cause != Cause::NoResponse || !self.pace.is_slow() {
            return RETRY_PAUSE;
        }

        // A node is unready until a link to or from the leader is found to work again.
        if self.target.traffic == Traffic::Requests || self.links.leading_term().is_some() {
            PROBE_INTERVAL
        } else {
            self.pace.interval()
        }
    }

    /// Probes a link on which no connection could be opened. The lane needs a connection anyway, so
    /// this adds no handshake on a slow link.
    async fn reconnect(&self) -> Result<Bytes, CallError> {
        let Self { links, target, .. } = self;
        match links.probe(target, links.tick(target) * SUSPECT_TICKS).await {
            // The lane may have had a dead connection, or a large entry ahead of the probe.
            Err(CallError::NoResponse(_)) => {
                links.probe_on_new_connection(target, PROBE_BYTES).await
            }
            result => result,
        }
    }
}

impl Links {
    /// Probes a link until the future is dropped.
    pub(crate) async fn watch(self: Arc<Self>, target: Target) {
        LinkWatch { links: self, target, pace: Pace::default() }.run().await;
    }

    /// Why a link that is needed only since an election starts as broken, until its first probe.
    fn expected_failure(&self, target: &Target) -> Option<Failure> {
        match target.traffic {
            // Requests to the new leader take the same path as the entries that did not reach it.
            Traffic::Requests => {
                lock(&self.probed).get(&(target.raft_id, Traffic::Entries))?.clone()
            }
            Traffic::Entries => {
                self.leading_term()?;
                let links = lock(&self.broken_for_leader);
                let cause = links.iter().find(|link| link.to == target.raft_id)?.cause();
                let error = "reported by the previous leader".to_owned();
                Some(Failure { cause, error, since: Instant::now() })
            }
        }
    }

    /// Sends a probe on the link's lane.
    fn probe(&self, target: &Target, timeout: Duration) -> Response {
        self.network.call(self.probe_call(target, PROBE_BYTES, timeout))
    }

    /// Sends a probe that shows whether a link works now, whatever is known about it.
    pub(super) fn fresh_probe(&self, target: &Target) -> Response {
        match self.broken_link(target.raft_id, target.traffic) {
            Some(link) if link.cause == Cause::NoResponse => {
                self.probe_on_new_connection(target, LARGE_PROBE_BYTES)
            }
            _ => self.probe(target, self.response_timeout(target)),
        }
    }

    /// The timeout of a probe that is not expected to be queued after log entries.
    pub(super) fn response_timeout(&self, target: &Target) -> Duration {
        self.tick(target) * RESPONSE_TICKS
    }

    fn probe_on_new_connection(&self, target: &Target, bytes: usize) -> Response {
        let timeout = self.response_timeout(target);
        self.network.call_on_new_connection(self.probe_call(target, bytes, timeout))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probes_become_rare_only_while_all_recent_ones_are_slow() {
        let mut pace = Pace::default();
        let intervals = [400, 400, 400, 5000, 5000, 5000, 2].map(|milliseconds| {
            pace.record(Duration::from_millis(milliseconds));
            pace.interval().as_millis()
        });
        assert_eq!(intervals, [1000, 1000, 3200, 3200, 3200, 10_000, 1000]);
    }
}
