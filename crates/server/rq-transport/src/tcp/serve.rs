//! The server side: accepts connections and passes their requests to the handler.
//!
//! - Until its handshake is complete, a connection is not trusted: it gets a few seconds and a few
//!   hundred bytes of memory.
//! - Calls on one connection start in the order in which they arrive: each handler future is polled once before the
//!   next request is read.
//! - The resources one connection can use are bounded: calls, their bytes, and the time in each state.
//! - Unfinished calls are cancelled when their connection ends, or when the caller revokes them. Appends cannot be revoked.

use std::{
    collections::{HashMap, VecDeque},
    convert::identity,
    future::poll_fn,
    net::SocketAddr,
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering},
    },
    task::Poll,
};

use bytes::Bytes;
use futures_util::{FutureExt as _, StreamExt as _, future::BoxFuture, stream};
use rq_resolver::Listener;
use rq_sync::lock;
use tokio::{
    io::{AsyncRead, AsyncWrite, AsyncWriteExt as _, split},
    net::TcpStream,
    sync::{OwnedSemaphorePermit, Semaphore, mpsc, watch},
    task::{AbortHandle, JoinSet, coop::unconstrained},
    time::{sleep, timeout},
};

use super::{
    PeerSocket, Shared, dial,
    frame::{
        Frame, FrameError, FrameLimits, FrameReader, Kind, Outgoing, Refusal, STARTING_REASON, Side,
    },
    handshake::{self, Rejection},
    limits::{
        ACCEPT_PAUSE, BATCH_BYTES, HANDSHAKE_TIMEOUT, HANDSHAKES_MAX, IN_FLIGHT_BYTES_MAX,
        SERVER_READ_TIMEOUT, SHUTDOWN_TIMEOUT, accepted_max, in_flight_max,
    },
    meter::{Liveness, Meter, Watchdog},
    tls,
};
use crate::Lane;

/// How often to check whether the files of the certificates and of the secret have changed.
const FILES_INTERVAL: std::time::Duration = std::time::Duration::from_millis(500);

/// Extra space in the response queue, for pongs.
const PONGS_MAX: usize = 8;

/// The number of open incoming connections per lane.
#[derive(Debug, Default)]
pub(crate) struct ConnectionCounts([AtomicUsize; 4]);

/// A guard that counts one connection against its lane's limit.
#[derive(Debug)]
struct ConnectionSlot {
    shared: Arc<Shared>,
    lane: Lane,
}

/// Connections in their handshake, oldest first.
#[derive(Debug, Default)]
struct PendingHandshakes {
    next: u64,
    waiting: VecDeque<(u64, AbortHandle)>,
}

/// Why a served connection ends.
#[derive(Debug)]
enum CloseReason {
    /// The peer closed the connection, or it broke.
    Lost,
    /// The peer violated the protocol or timed out.
    Dropped(String),
}

/// A queued response, with the permit that it holds until it is written.
type QueuedFrame = (Frame, Option<CallPermit>);

/// A call's share of its connection's limits.
#[derive(Debug)]
struct CallPermit {
    _call: OwnedSemaphorePermit,
    _bytes: OwnedSemaphorePermit,
}

/// Accepts connections until shutdown, then waits for the open ones to close.
pub(crate) async fn accept(
    mut listener: Listener,
    shared: Arc<Shared>,
    mut stop: watch::Receiver<bool>,
) {
    let mut connections = JoinSet::new();
    let handshakes = Arc::new(Mutex::new(PendingHandshakes::default()));
    // Connections are long-lived, so checking only during handshakes would miss changed files until a node restarts.
    let mut file_checks = tokio::time::interval(FILES_INTERVAL);
    file_checks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let has_files = shared.options.tls.is_some() || shared.options.secret.is_some();
    loop {
        let accepted = tokio::select! {
            _ = file_checks.tick(), if has_files => {
                shared.options.refresh();
                continue;
            }
            accepted = listener.accept() => accepted,
            Some(_) = connections.join_next() => continue,
            _ = stop.wait_for(|is_stopping| *is_stopping) => break,
        };
        match accepted {
            Ok((socket, peer)) => {
                shared.counters.accepted.add(1);
                admit(&mut connections, &handshakes, &shared, socket, peer);
            }
            Err(error) if is_connection_error(&error) => {}
            Err(error) => {
                shared.peer_log.error(&format!("cannot accept connections, pausing: {error}"));
                sleep(ACCEPT_PAUSE).await;
            }
        }
    }
    drop(listener);
    while connections.join_next().await.is_some() {}
}

/// Whether an error of `accept` concerns a single connection rather than the listener.
fn is_connection_error(error: &std::io::Error) -> bool {
    use std::io::ErrorKind::{ConnectionAborted, ConnectionRefused, ConnectionReset};
    matches!(error.kind(), ConnectionAborted | ConnectionRefused | ConnectionReset)
}

/// Starts the handshake of a new connection, aborting the oldest handshake if there are too many.
fn admit(
    connections: &mut JoinSet<()>,
    handshakes: &Arc<Mutex<PendingHandshakes>>,
    shared: &Arc<Shared>,
    socket: TcpStream,
    peer: SocketAddr,
) {
    let mut waiting = lock(handshakes);
    if waiting.waiting.len() >= HANDSHAKES_MAX
        && let Some((_, oldest)) = waiting.waiting.pop_front()
    {
        oldest.abort();
        shared.counters.rejected.add(1);
        shared.peer_log.error("too many concurrent handshakes; closing the oldest");
    }
    let number = waiting.next;
    waiting.next += 1;
    let task = {
        let (shared, handshakes) = (Arc::clone(shared), Arc::clone(handshakes));
        async move {
            // Once admitted, the client is sent a welcome, so it must no longer be evicted.
            let admitted = || forget(&handshakes, number);
            let accepting = accept_handshake(&shared, socket, admitted);
            let handshake = timeout(HANDSHAKE_TIMEOUT, accepting).await;
            forget(&handshakes, number);
            match handshake {
                Ok(Ok((stream, slot))) => {
                    slot.lane.run(Box::pin(serve(shared, stream, peer, slot))).await;
                }
                Ok(Err(rejection)) => rejected(&shared, peer, &rejection),
                Err(_) => {
                    shared.counters.handshakes_failed.add(1);
                    shared.peer_log.refused(peer, "the handshake timed out");
                }
            }
        }
    };
    let handle = connections.spawn(task);
    waiting.waiting.push_back((number, handle));
}

/// Removes a finished handshake from the list.
fn forget(handshakes: &Mutex<PendingHandshakes>, number: u64) {
    let mut handshakes = lock(handshakes);
    handshakes.waiting.retain(|(other, _)| *other != number);
}

fn rejected(shared: &Shared, peer: SocketAddr, rejection: &Rejection) {
    shared.counters.handshakes_failed.add(1);
    match rejection {
        Rejection::ForeignProtocol(_) => shared.counters.foreign.add(1),
        Rejection::Refused(handshake::Verdict::Busy) => shared.counters.rejected.add(1),
        // The cluster is adopting a secret, so the peer will connect again without it.
        Rejection::Refused(handshake::Verdict::SecretUnexpected)
            if shared.options.is_secret_optional =>
        {
            tracing::debug!(component = "mux", "{peer}: {rejection}");
            return;
        }
        Rejection::Refused(_) | Rejection::Tls(_) => {}
        // Port probes, such as health checks, are too frequent for a warning.
        Rejection::Gone => {
            tracing::debug!(component = "mux", "{peer}: {rejection}");
            return;
        }
    }
    shared.peer_log.refused(peer, &rejection.to_string());
}

async fn accept_handshake(
    shared: &Arc<Shared>,
    socket: TcpStream,
    admitted: impl FnOnce(),
) -> Result<(Box<dyn PeerSocket>, ConnectionSlot), Rejection> {
    dial::prepare(&socket);
    let secrets = shared.options.secret.as_ref().map(|secret| secret.keys());
    let (mut stream, binding) = tls::accept(shared.options.tls.as_ref(), socket).await?;
    let admit = |lane| ConnectionSlot::take(shared, lane).inspect(|_| admitted());
    let is_optional = shared.options.is_secret_optional;
    match handshake::receive(&mut stream, secrets.as_ref(), is_optional, &binding, admit).await {
        Ok((_, slot)) => Ok((stream, slot)),
        Err(rejection) => {
            if matches!(rejection, Rejection::Refused(_)) {
                drop(timeout(SHUTDOWN_TIMEOUT, stream.shutdown()).await);
            }
            Err(rejection)
        }
    }
}

impl ConnectionSlot {
    fn take(shared: &Arc<Shared>, lane: Lane) -> Option<Self> {
        let count = shared.connection_counts.of(lane);
        let slot = Self { shared: Arc::clone(shared), lane };
        // Dropping the slot decrements the count again.
        (count.fetch_add(1, Ordering::Relaxed) < accepted_max(lane)).then_some(slot)
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        self.shared.connection_counts.of(self.lane).fetch_sub(1, Ordering::Relaxed);
    }
}

impl ConnectionCounts {
    fn of(&self, lane: Lane) -> &AtomicUsize {
        let [control, append, service, bulk] = &self.0;
        match lane {
            Lane::Control => control,
            Lane::Append => append,
            Lane::Service => service,
            Lane::Bulk => bulk,
        }
    }
}

/// Serves one connection whose handshake is complete.
async fn serve(
    shared: Arc<Shared>,
    stream: Box<dyn PeerSocket>,
    peer: SocketAddr,
    slot: ConnectionSlot,
) {
    let lane = slot.lane;
    let meter = Meter::new(shared.counters.lane(lane).clone());
    let (source, sink) = split(stream);
    let (responses, to_write) = mpsc::channel(in_flight_max(lane) + PONGS_MAX);
    let (appends, mut to_finish) = mpsc::unbounded_channel();
    let finish_appends = stream::poll_fn(|context| to_finish.poll_recv(context))
        .for_each_concurrent(None, identity)
        .boxed();
    let liveness = Liveness { read_timeout: SERVER_READ_TIMEOUT, writes_prove_liveness: true };

    // The client's pings are queued after a large request, so the pongs are sent unasked. Otherwise
    // the client could not tell a slow link from one that drops the request.
    let pongs = responses.downgrade();
    let send_pong = || {
        if let Some(responses) = pongs.upgrade() {
            // If the queue is full, the client is receiving bytes anyway.
            drop(responses.try_send((Frame::empty(Kind::Pong), None)));
        }
    };
    let watchdog = Watchdog::new(&meter, liveness).with_progress(&send_pong);

    let end_reason = tokio::select! {
        end_reason = async {
            tokio::try_join!(
                biased;
                read(&shared, lane, source, responses, appends, &meter),
                finish_appends.map(Ok),
                write(sink, to_write, &meter),
            )
        } => end_reason.map(|_| ()),
        reason = watchdog.watch() => Err(CloseReason::Dropped(reason)),
    };
    if let Err(CloseReason::Dropped(reason)) = end_reason {
        shared.counters.dropped.add(1);
        shared.peer_log.refused(peer, &reason);
    }
}

/// Reads requests and runs their handlers until shutdown, then waits for the last response. Unfinished calls of
/// [`Lane::Append`] go to `appends`: they only wait for the disk, which is not worth a task.
async fn read(
    shared: &Shared,
    lane: Lane,
    source: impl AsyncRead + Unpin,
    responses: mpsc::Sender<QueuedFrame>,
    appends: mpsc::UnboundedSender<BoxFuture<'static, ()>>,
    meter: &Meter,
) -> Result<(), CloseReason> {
    let mut stop = shared.stop.subscribe();
    let accepted = FrameLimits { side: Side::Server, payload_bytes_max: lane.request_bytes_max() };
    let mut reader = FrameReader::new(source, accepted);
    let calls = Arc::new(Semaphore::new(in_flight_max(lane)));
    let bytes = Arc::new(Semaphore::new(IN_FLIGHT_BYTES_MAX));
    let mut tasks = JoinSet::new();
    let mut in_progress: HashMap<u64, AbortHandle> = HashMap::new();
    loop {
        let frame = tokio::select! {
            frame = reader.next(meter) => frame.map_err(|error| CloseReason::of(&error))?,
            _ = stop.wait_for(|is_stopping| *is_stopping) => break,
        };
        while tasks.try_join_next().is_some() {}
        let Frame { kind, call, payload } = frame;
        match kind {
            Kind::Request => {}
            Kind::Cancel => {
                // The call may have finished already.
                if let Some(task) = in_progress.remove(&call) {
                    task.abort();
                }
                continue;
            }
            Kind::Ping | Kind::Pong | Kind::Response | Kind::Refusal => {
                send(&responses, (Frame::empty(Kind::Pong), None)).await?;
                continue;
            }
        }
        if in_progress.len() > 2 * in_flight_max(lane) {
            in_progress.retain(|_, task| !task.is_finished());
        }
        shared.counters.lane(lane).requests.add(1);
        let permit = CallPermit::take(&calls, &bytes, payload.len()).await;
        let handler = shared.handler();
        let Some(handler) = handler else {
            let refusal = Frame::refusal(call, Refusal::NotStarted, STARTING_REASON);
            send(&responses, (refusal, Some(permit))).await?;
            continue;
        };
        let mut response = handler.handle(lane, payload);
        // Bypass Tokio's cooperative budget, so that the handler really starts now.
        match poll_fn(|context| Poll::Ready(unconstrained(&mut response).poll_unpin(context))).await
        {
            Poll::Ready(response) => {
                send(&responses, (response_frame(lane, call, response), Some(permit))).await?;
            }
            Poll::Pending => {
                let responses = responses.clone();
                let finish = async move {
                    let frame = response_frame(lane, call, response.await);
                    // Sending fails only if the connection has closed.
                    drop(responses.send((frame, Some(permit))).await);
                };
                if lane == Lane::Append {
                    drop(appends.send(Box::pin(finish)));
                } else {
                    in_progress.insert(call, tasks.spawn(finish));
                }
            }
        }
    }
    while tasks.join_next().await.is_some() {}
    Ok(())
}

async fn send(
    responses: &mpsc::Sender<QueuedFrame>,
    response: QueuedFrame,
) -> Result<(), CloseReason> {
    responses.send(response).await.map_err(|_| CloseReason::Lost)
}

/// Creates the frame for a response. An oversized response becomes a refusal that says that the call was executed.
fn response_frame(lane: Lane, call: u64, payload: Bytes) -> Frame {
    let max = lane.request_bytes_max();
    if payload.len() > max {
        let reason =
            format!("the response is too large: {} bytes, limit {max} bytes", payload.len());
        return Frame::refusal(call, Refusal::Started, &reason);
    }
    Frame { kind: Kind::Response, call, payload }
}

/// Writes responses until the queue is closed.
async fn write(
    mut sink: impl AsyncWrite + Unpin,
    mut responses: mpsc::Receiver<QueuedFrame>,
    meter: &Meter,
) -> Result<(), CloseReason> {
    let mut outgoing = Outgoing::default();
    let mut occupied = Vec::new();
    while let Some((frame, permit)) = responses.recv().await {
        outgoing.push(frame);
        occupied.extend(permit);
        while outgoing.len() < BATCH_BYTES
            && let Ok((frame, permit)) = responses.try_recv()
        {
            outgoing.push(frame);
            occupied.extend(permit);
        }
        outgoing.write_to(&mut sink, meter).await.map_err(|_| CloseReason::Lost)?;
        occupied.clear();
    }
    drop(timeout(SHUTDOWN_TIMEOUT, sink.shutdown()).await);
    Ok(())
}

impl CallPermit {
    /// Waits until the connection's limits allow another call. A single call of any size always fits.
    async fn take(calls: &Arc<Semaphore>, bytes: &Arc<Semaphore>, count: usize) -> Self {
        const NEVER_CLOSED: &str = "the semaphores are never closed";
        let count = u32::try_from(count.min(IN_FLIGHT_BYTES_MAX)).unwrap_or(u32::MAX);
        let call = Arc::clone(calls).acquire_owned().await.expect(NEVER_CLOSED);
        let bytes = Arc::clone(bytes).acquire_many_owned(count).await.expect(NEVER_CLOSED);
        Self { _call: call, _bytes: bytes }
    }
}

impl CloseReason {
    fn of(error: &FrameError) -> Self {
        match error {
            FrameError::Closed | FrameError::Broken(_) => Self::Lost,
            FrameError::Malformed(_) | FrameError::TooLong { .. } => {
                Self::Dropped(error.to_string())
            }
        }
    }
}
