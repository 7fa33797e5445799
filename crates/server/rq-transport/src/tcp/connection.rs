//! The client side of a connection: sends requests and receives their responses.
//!
//! - A call's bytes are written at most once, on one connection.
//! - When the connection closes, each of its calls gets an outcome: not sent if none of its bytes were written, no
//!   response otherwise.
//! - An abandoned call (one whose caller stopped waiting) still occupies a slot, because the peer is working on it. The
//!   slot is freed when the response arrives or the call is revoked.
//! - After a large response on the service lane, no more is read until its caller has taken it. Only the caller can
//!   count its memory, and a busy node would otherwise collect the results of all its forwarded reads.
//! - The connection is closed if all its slots are occupied by abandoned calls.

use std::{
    collections::HashMap,
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering},
    },
};

use rq_sync::lock;
use rq_text::peer::PeerError;
use tokio::{
    io::{AsyncRead, AsyncWrite, split},
    sync::{Notify, oneshot, watch},
    time::{Instant, timeout},
};

use super::{
    PeerSocket, Shared,
    frame::{Frame, FrameError, FrameLimits, FrameReader, Kind, Outgoing, Refusal, Side},
    limits::{
        BATCH_BYTES, IDLE_TIMEOUT, IN_FLIGHT_BYTES_MAX, LARGE_RESPONSE_BYTES, READ_TIMEOUT,
        RECEIPT_TIMEOUT, in_flight_max,
    },
    link::{Delivery, DequeuedCall, Link},
    meter::{Liveness, Meter, Watchdog},
};
use crate::{CallError, Lane};

/// How a connection ended.
#[derive(Debug)]
pub(crate) struct ConnectionEnd {
    /// Whether the peer sent anything after the handshake.
    pub(crate) received_data: bool,
    /// The failure to log; `None` for a normal close.
    pub(crate) failure: Option<String>,
}

/// The calls in flight on a connection.
#[derive(Debug, Default)]
struct Calls(Mutex<InFlight>);

#[derive(Debug, Default)]
struct InFlight {
    calls: HashMap<u64, InFlightCall>,
    /// The number of calls, including those for which a slot is only reserved.
    slots: usize,
    /// The total size of their requests.
    bytes: usize,
}

#[derive(Debug)]
struct InFlightCall {
    outcome: oneshot::Sender<Delivery>,
    revocable: bool,
    bytes: usize,
    /// The call's offset in the outgoing byte stream. Once more bytes than this are written, the call may have arrived.
    begins_at: u64,
}

/// The state shared by the reader and the writer of a connection.
#[derive(Debug)]
struct Connection<'a> {
    shared: &'a Arc<Shared>,
    link: &'a Link,
    calls: &'a Calls,
    meter: &'a Meter,
    /// Notified when a response frees a slot, or a ping is due.
    wake_writer: &'a Notify,
    ping_is_due: &'a AtomicBool,
}

/// Why a connection ends.
#[derive(Debug)]
enum CloseReason {
    /// The connection was idle.
    Idle,
    /// The peer closed the connection, or it broke.
    Lost(String),
    /// The peer violated the protocol or timed out.
    Dropped(String),
}

/// Sends the link's calls over a new connection until it closes, or `outdated` completes.
pub(crate) async fn run(
    shared: &Arc<Shared>,
    link: &Link,
    stream: Box<dyn PeerSocket>,
    outdated: impl Future<Output = ()>,
) -> ConnectionEnd {
    let meter = Meter::new(shared.counters.lane(link.lane).clone())
        .with_link_total(Arc::clone(&link.bytes_received));
    let (calls, wake_writer, ping_is_due) =
        (Calls::default(), Notify::new(), AtomicBool::new(false));
    let (source, sink) = split(stream);
    let connection = Connection {
        shared,
        link,
        calls: &calls,
        meter: &meter,
        wake_writer: &wake_writer,
        ping_is_due: &ping_is_due,
    };
    let liveness = Liveness { read_timeout: READ_TIMEOUT, writes_prove_liveness: true };
    let watchdog = Watchdog::new(&meter, liveness).with_pings(&ping_is_due, &wake_writer);
    let end = tokio::select! {
        end = connection.read(source) => end,
        end = connection.write(sink) => end,
        reason = watchdog.watch() => CloseReason::Dropped(reason),
        () = outdated => CloseReason::Dropped("the host name has a new address".to_owned()),
    };
    let (reason, failure) = match end {
        CloseReason::Idle => ("the connection was idle".to_owned(), None),
        CloseReason::Lost(reason) => (reason, None),
        CloseReason::Dropped(reason) => (reason.clone(), Some(reason)),
    };
    calls.fail_all(&format!("{}: {reason}", link.to), meter.sent_total());
    ConnectionEnd { received_data: meter.has_received(), failure }
}

impl Connection<'_> {
    async fn read(&self, source: impl AsyncRead + Unpin) -> CloseReason {
        let accepted = FrameLimits {
            side: Side::Client,
            payload_bytes_max: self.link.lane.request_bytes_max(),
        };
        let mut reader = FrameReader::new(source, accepted);
        loop {
            let frame = match reader.next(self.meter).await {
                Ok(frame) => frame,
                Err(error @ (FrameError::Closed | FrameError::Broken(_))) => {
                    return CloseReason::Lost(error.to_string());
                }
                Err(error @ (FrameError::Malformed(_) | FrameError::TooLong { .. })) => {
                    return CloseReason::Dropped(error.to_string());
                }
            };
            match frame.kind {
                Kind::Response
                    if self.link.lane == Lane::Service
                        && frame.payload.len() >= LARGE_RESPONSE_BYTES =>
                {
                    let (receipt, taken) = oneshot::channel();
                    let delivery = Delivery { outcome: Ok(frame.payload), _receipt: Some(receipt) };
                    self.calls.finish(frame.call, delivery);
                    drop(timeout(RECEIPT_TIMEOUT, taken).await);
                }
                Kind::Response => self.calls.finish(frame.call, Ok(frame.payload).into()),
                Kind::Refusal => {
                    let (refusal, reason) = frame.refused();
                    let reason = reason.at(&self.link.to);
                    let error = match refusal {
                        Refusal::NotStarted => CallError::NotSent(reason),
                        Refusal::Started => CallError::NoResponse(reason.text),
                    };
                    self.calls.finish(frame.call, Err(error).into());
                }
                Kind::Pong | Kind::Ping | Kind::Request | Kind::Cancel => continue,
            }
            self.wake_writer.notify_one();
        }
    }

    async fn write(&self, mut sink: impl AsyncWrite + Unpin) -> CloseReason {
        let mut outgoing = Outgoing::default();
        let mut last_call_at = Instant::now();
        let mut abandoned_signal = self.link.abandoned_signal.subscribe();
        loop {
            let gathered = self.gather(&mut outgoing, &mut last_call_at, &mut abandoned_signal);
            if let Some(end) = gathered.await {
                return end;
            }
            if let Err(error) = outgoing.write_to(&mut sink, self.meter).await {
                return CloseReason::Lost(format!("the connection broke: {error}"));
            }
        }
    }

    /// Waits for something to send, or for a reason to end the connection.
    async fn gather(
        &self,
        outgoing: &mut Outgoing,
        last_call_at: &mut Instant,
        abandoned_signal: &mut watch::Receiver<()>,
    ) -> Option<CloseReason> {
        loop {
            if abandoned_signal.has_changed().unwrap_or(false) {
                abandoned_signal.mark_unchanged();
                for call in self.calls.revoke_abandoned() {
                    outgoing.push(Frame::cancel(call));
                }
            }
            let mut new_calls = Vec::new();
            let (idle, is_unused, is_stuck) = {
                let mut in_flight = self.calls.lock();
                let mut batch_bytes = 0;
                let limit = in_flight_max(self.link.lane);
                let idle = self.link.take(
                    self.shared,
                    |bytes| in_flight.reserve(&mut batch_bytes, bytes, limit),
                    &mut new_calls,
                );
                let is_stuck = idle.is_none() && new_calls.is_empty() && in_flight.is_abandoned();
                (idle, in_flight.slots == 0, is_stuck)
            };
            if self.ping_is_due.swap(false, Ordering::Relaxed) {
                outgoing.push(Frame::empty(Kind::Ping));
            }
            for call in new_calls {
                let begins_at = self.meter.sent_total() + outgoing.len() as u64;
                outgoing.push(self.calls.add(call, begins_at));
            }
            if !is_unused {
                *last_call_at = Instant::now();
            }
            if outgoing.len() > 0 {
                return None;
            }
            if is_stuck {
                return Some(CloseReason::Dropped(PeerError::TooManyUnanswered.to_string()));
            }
            // Pings wake this loop regularly.
            if is_unused && last_call_at.elapsed() >= IDLE_TIMEOUT {
                return Some(CloseReason::Idle);
            }
            tokio::select! {
                () = self.link.ready.notified(), if idle.is_some() => {}
                () = self.wake_writer.notified() => {}
                _ = abandoned_signal.changed() => abandoned_signal.mark_changed(),
            }
        }
    }
}

impl Calls {
    /// Registers a call for which a slot was reserved, and returns its frame.
    fn add(&self, dequeued_call: DequeuedCall, begins_at: u64) -> Frame {
        let DequeuedCall { call, request, revocable, outcome } = dequeued_call;
        self.lock()
            .calls
            .insert(call, InFlightCall { outcome, revocable, bytes: request.len(), begins_at });
        Frame { kind: Kind::Request, call, payload: request }
    }

    /// Completes a call. A response to an unknown call is ignored.
    fn finish(&self, call: u64, delivery: Delivery) {
        let mut in_flight = self.lock();
        let Some(call) = in_flight.calls.remove(&call) else { return };
        in_flight.slots -= 1;
        in_flight.bytes -= call.bytes;
        drop(in_flight);
        // The caller may have given up.
        drop(call.outcome.send(delivery));
    }

    /// Frees the slots of all abandoned revocable calls, and returns their IDs.
    fn revoke_abandoned(&self) -> Vec<u64> {
        let mut in_flight = self.lock();
        let is_abandoned = |call: &InFlightCall| call.revocable && call.outcome.is_closed();
        let abandoned: Vec<_> = in_flight.calls.extract_if(|_, call| is_abandoned(call)).collect();
        in_flight.slots -= abandoned.len();
        in_flight.bytes -= abandoned.iter().map(|(_, call)| call.bytes).sum::<usize>();
        abandoned.into_iter().map(|(call, _)| call).collect()
    }

    /// Fails all calls because the connection closed after `bytes_sent` bytes were written.
    fn fail_all(&self, reason: &str, bytes_sent: u64) {
        let mut in_flight = self.lock();
        for (_, call) in in_flight.calls.drain() {
            let error = if call.begins_at < bytes_sent {
                CallError::NoResponse(reason.to_owned())
            } else {
                CallError::NotSent(reason.into())
            };
            drop(call.outcome.send(Err(error).into()));
        }
    }

    fn lock(&self) -> MutexGuard<'_, InFlight> {
        lock(&self.0)
    }
}

impl InFlight {
    /// Reserves a slot for a call, unless a limit is reached or the batch is full.
    fn reserve(&mut self, batch_bytes: &mut usize, bytes: usize, slots_max: usize) -> bool {
        let is_over = self.bytes.saturating_add(bytes) > IN_FLIGHT_BYTES_MAX && self.slots > 0;
        if is_over || self.slots >= slots_max || *batch_bytes >= BATCH_BYTES {
            return false;
        }
        self.slots += 1;
        self.bytes += bytes;
        *batch_bytes += bytes;
        true
    }

    /// Whether there are calls in flight and all are abandoned.
    fn is_abandoned(&self) -> bool {
        !self.calls.is_empty() && self.calls.values().all(|call| call.outcome.is_closed())
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    #[test]
    fn only_calls_with_written_bytes_may_have_arrived() {
        // Three consecutive calls of 100 bytes each.
        let outcomes_after = |sent| {
            let calls = Calls::default();
            let receivers = [1, 2, 3].map(|call| {
                let (outcome, receiver) = oneshot::channel();
                calls.add(
                    DequeuedCall { call, request: Bytes::new(), revocable: false, outcome },
                    (call - 1) * 100,
                );
                receiver
            });
            calls.fail_all("gone", sent);
            receivers.map(|mut receiver| match receiver.try_recv().unwrap().outcome {
                Err(CallError::NotSent(_)) => false,
                Err(CallError::NoResponse(_)) => true,
                Ok(response) => panic!("{response:?}"),
            })
        };
        assert_eq!(outcomes_after(0), [false, false, false]);
        assert_eq!(outcomes_after(1), [true, false, false]);
        assert_eq!(outcomes_after(100), [true, false, false]);
        assert_eq!(outcomes_after(101), [true, true, false]);
        assert_eq!(outcomes_after(300), [true, true, true]);
    }

    #[test]
    fn slots_and_bytes_are_limited_but_a_single_call_always_fits() {
        let reserve = |in_flight: &mut InFlight, bytes| in_flight.reserve(&mut 0, bytes, 3);
        let mut in_flight = InFlight::default();
        assert!(reserve(&mut in_flight, IN_FLIGHT_BYTES_MAX * 2));
        assert!(!reserve(&mut in_flight, 0));
        let mut in_flight = InFlight::default();
        assert!(reserve(&mut in_flight, 1));
        assert!(!reserve(&mut in_flight, IN_FLIGHT_BYTES_MAX));
        assert!(reserve(&mut in_flight, IN_FLIGHT_BYTES_MAX - 1));
        assert!(reserve(&mut in_flight, 0));
        assert!(!reserve(&mut in_flight, 0), "three places");
        let mut batch_bytes = 0;
        let mut in_flight = InFlight::default();
        assert!(in_flight.reserve(&mut batch_bytes, BATCH_BYTES, 3));
        assert!(!in_flight.reserve(&mut batch_bytes, 0, 3), "the batch is full");
    }
}
