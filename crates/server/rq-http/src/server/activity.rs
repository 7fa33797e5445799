//! Tracks what each connection is doing, and enforces the timeouts of all connections from one task.
//!
//! It needs no timer per request. Each connection keeps its [`Activity`] up to date with a few relaxed stores, and
//! [`ConnectionMonitor::run`] checks every connection a few times a second, which is precise enough for limits of seconds. It
//! delivers a verdict by waking the connection's task.
//!
//! Code in this file must never block, and never touch a socket.

use std::{
    collections::HashMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU8, AtomicU32, AtomicU64, Ordering},
    },
    task::Waker,
    time::Duration,
};

use futures_util::task::AtomicWaker;
use rq_sync::lock;
use tokio::sync::Notify;

use crate::limits::{HALF_CLOSED_GRACE, LINGER_TIME, Limits};

/// How often connections are checked: the resolution of all timeouts.
pub(crate) const TICK: Duration = Duration::from_millis(100);

/// What a connection is doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Phase {
    /// Waiting for or reading the request headers. Also HTTP/2 without a stream.
    Head = 0,
    /// The handler reads the request's body.
    Body = 1,
    /// The handler is running.
    Work = 2,
    /// The response is being written.
    Reply = 3,
    /// HTTP/2 with open streams; each has its own timer.
    Streams = 4,
    /// The connection is closing: the rest of a refused request is discarded, or HTTP/2 awaits the client's consent.
    Linger = 5,
    /// The handler copies the database, which has no timeout.
    Long = 6,
    /// A streamed response is being written. The timeout counts from when the client last accepted data.
    Stream = 7,
}

/// What the monitor has decided about a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Verdict {
    /// The connection continues.
    Live = 0,
    /// The connection is to be dropped.
    Close = 1,
    /// The request has timed out and gets an error response.
    TimedOut = 2,
    /// The client has disconnected; its request must be cancelled.
    HungUp = 3,
}

/// The state of one connection, shared with the monitor. Times are ticks since the server started; 0 means unset.
#[derive(Debug, Default)]
pub(crate) struct Activity {
    phase: AtomicU8,
    verdict: AtomicU8,
    /// When the phase began; for `Body` and `Work`, when the request did.
    since: AtomicU32,
    head_since: AtomicU32,
    end_of_input_since: AtomicU32,
    /// Whether the input has ended, for the node.
    pub(crate) has_input_ended: Arc<AtomicBool>,
    streams: AtomicU32,
    has_unread_input: AtomicBool,
    /// Whether the connection has buffers that it could free while it is idle.
    has_buffers: AtomicBool,
    /// Whether output has been written since the last complete flush.
    has_unsent_output: AtomicBool,
    waker: AtomicWaker,
}

impl Activity {
    /// Registers the task that a verdict must wake.
    pub(crate) fn register(&self, waker: &Waker) {
        self.waker.register(waker);
    }

    /// The current verdict.
    pub(crate) fn verdict(&self) -> Verdict {
        match self.verdict.load(Ordering::Acquire) {
            1 => Verdict::Close,
            2 => Verdict::TimedOut,
            3 => Verdict::HungUp,
            _ => Verdict::Live,
        }
    }

    /// What the connection is doing.
    pub(crate) fn phase(&self) -> Phase {
        match self.phase.load(Ordering::Relaxed) {
            1 => Phase::Body,
            2 => Phase::Work,
            3 => Phase::Reply,
            4 => Phase::Streams,
            5 => Phase::Linger,
            6 => Phase::Long,
            7 => Phase::Stream,
            _ => Phase::Head,
        }
    }

    /// Records a new phase, which begins at `now`.
    pub(crate) fn enter(&self, phase: Phase, now: u32) {
        self.since.store(now, Ordering::Relaxed);
        self.head_since.store(0, Ordering::Relaxed);
        self.phase.store(phase as u8, Ordering::Relaxed);
    }

    /// Records that the body has been read. The request's time keeps running.
    pub(crate) fn body_read(&self) {
        if self.phase() == Phase::Body {
            self.phase.store(Phase::Work as u8, Ordering::Relaxed);
        }
    }

    /// Records that header bytes arrived; returns true if they are the first of a request.
    pub(crate) fn head_bytes(&self, now: u32) -> bool {
        let begins = self.head_since.load(Ordering::Relaxed) == 0;
        if begins {
            self.head_since.store(now, Ordering::Relaxed);
        }
        begins
    }

    /// Records that the client has closed its sending half.
    pub(crate) fn end_of_input(&self, now: u32) {
        self.end_of_input_since.store(now, Ordering::Relaxed);
        self.has_input_ended.store(true, Ordering::Relaxed);
    }

    /// Whether the client has closed its sending half.
    pub(crate) fn has_end_of_input(&self) -> bool {
        self.end_of_input_since.load(Ordering::Relaxed) != 0
    }

    /// Records that the response was given before the request had been read.
    pub(crate) fn refuse(&self) {
        self.has_unread_input.store(true, Ordering::Relaxed);
    }

    /// Whether unread input may be left, so that closing now could lose the response.
    pub(crate) fn wants_linger(&self) -> bool {
        self.has_unread_input.load(Ordering::Relaxed)
            || (self.phase() == Phase::Head && self.head_since.load(Ordering::Relaxed) != 0)
    }

    /// Records the start of an HTTP/2 stream.
    pub(crate) fn stream_started(&self, now: u32) {
        self.streams.fetch_add(1, Ordering::Relaxed);
        self.enter(Phase::Streams, now);
    }

    /// Records the end of an HTTP/2 stream.
    pub(crate) fn stream_ended(&self, now: u32) {
        self.streams.fetch_sub(1, Ordering::Relaxed);
        self.since.store(now, Ordering::Relaxed);
    }

    /// Records that a streamed body follows a response. Over HTTP/2, its stream stays open meanwhile.
    pub(crate) fn body_started(&self) {
        if self.phase() == Phase::Streams {
            self.streams.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Records that the HTTP library has taken all of a streamed body, or has dropped it.
    pub(crate) fn body_ended(&self, now: u32) {
        match self.phase() {
            Phase::Streams => self.stream_ended(now),
            Phase::Stream => self.enter(Phase::Reply, now),
            _ => {}
        }
    }

    /// Records whether the connection has buffers. If it has, it is woken once it [is idle](Self::is_idle).
    pub(crate) fn set_has_buffers(&self, has_buffers: bool) {
        self.has_buffers.store(has_buffers, Ordering::Relaxed);
    }

    /// Records whether the HTTP library or TLS may hold output that the socket has not taken.
    pub(crate) fn set_has_unsent_output(&self, has_unsent_output: bool) {
        self.has_unsent_output.store(has_unsent_output, Ordering::Relaxed);
    }

    /// Whether no request has begun for more than a tick since the last response, or since the last stream of HTTP/2.
    pub(crate) fn is_idle(&self, now: u32) -> bool {
        let has_no_request = match self.phase() {
            Phase::Head => self.head_since.load(Ordering::Relaxed) == 0,
            Phase::Streams => self.streams.load(Ordering::Relaxed) == 0,
            _ => false,
        };
        has_no_request
            && !self.has_unsent_output.load(Ordering::Relaxed)
            && now.saturating_sub(self.since.load(Ordering::Relaxed)) > 1
    }

    /// Drops the connection, whatever it is doing.
    pub(crate) fn close(&self) {
        self.decide(Verdict::Close);
    }

    fn decide(&self, verdict: Verdict) {
        if self.verdict() == Verdict::Live || verdict == Verdict::Close {
            self.verdict.store(verdict as u8, Ordering::Release);
            self.waker.wake();
        }
    }

    /// Clears a verdict after the timeout response has been produced.
    pub(crate) fn clear_verdict(&self) {
        self.verdict.store(Verdict::Live as u8, Ordering::Release);
    }

    fn check_timeouts(&self, now: u32, limits: &TickLimits) {
        if self.has_buffers.load(Ordering::Relaxed) && self.is_idle(now) {
            self.waker.wake();
        }

        let age = now.saturating_sub(self.since.load(Ordering::Relaxed));
        match self.phase() {
            Phase::Head => {
                let head_since = self.head_since.load(Ordering::Relaxed);
                if (head_since != 0 && exceeds(now.saturating_sub(head_since), limits.head))
                    || exceeds(age, limits.idle)
                {
                    self.decide(Verdict::Close);
                }
            }
            phase @ (Phase::Body | Phase::Work | Phase::Long) => {
                let gone = self.end_of_input_since.load(Ordering::Relaxed);
                if gone != 0 && exceeds(now.saturating_sub(gone), limits.half_closed) {
                    self.decide(Verdict::HungUp);
                } else if phase != Phase::Long && exceeds(age, limits.request) {
                    self.decide(Verdict::TimedOut);
                }
            }
            Phase::Reply | Phase::Stream if exceeds(age, limits.request) => {
                self.decide(Verdict::Close);
            }
            Phase::Streams
                if self.streams.load(Ordering::Relaxed) == 0 && exceeds(age, limits.idle) =>
            {
                self.decide(Verdict::Close);
            }
            Phase::Linger if exceeds(age, limits.linger) => self.decide(Verdict::Close),
            Phase::Reply | Phase::Streams | Phase::Linger | Phase::Stream => {}
        }
    }
}

/// The stages of a server's shutdown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub(crate) enum ShutdownStage {
    /// The server is not stopping.
    Serving = 0,
    /// Each response announces that its connection closes.
    Draining = 1,
    /// Idle connections are closed.
    Closing = 2,
}

/// All open connections of a server, with a coarse clock.
#[derive(Debug)]
pub(crate) struct ConnectionMonitor {
    ticks: AtomicU32,
    limits: TickLimits,
    stage: AtomicU8,
    next_id: AtomicU64,
    connections: Mutex<HashMap<u64, Arc<Activity>>>,
    all_closed: Notify,
}

/// A connection registered with the [`ConnectionMonitor`]; unregistered when dropped.
#[derive(Debug)]
pub(crate) struct TrackedConnection {
    id: u64,
    monitor: Arc<ConnectionMonitor>,
    activity: Arc<Activity>,
}

#[derive(Debug)]
struct TickLimits {
    head: u32,
    idle: u32,
    request: u32,
    half_closed: u32,
    linger: u32,
}

impl ConnectionMonitor {
    /// Creates a monitor without connections.
    pub(crate) fn new(limits: &Limits) -> Arc<Self> {
        Arc::new(Self {
            ticks: AtomicU32::new(1),
            limits: TickLimits {
                head: ticks_of(limits.head_time_max),
                idle: ticks_of(limits.idle_time_max),
                request: ticks_of(limits.request_time_max),
                half_closed: ticks_of(HALF_CLOSED_GRACE),
                linger: ticks_of(LINGER_TIME),
            },
            stage: AtomicU8::new(ShutdownStage::Serving as u8),
            next_id: AtomicU64::new(0),
            connections: Mutex::default(),
            all_closed: Notify::new(),
        })
    }

    /// The coarse clock, in ticks.
    pub(crate) fn now(&self) -> u32 {
        self.ticks.load(Ordering::Relaxed)
    }

    /// The stage of the shutdown.
    pub(crate) fn stage(&self) -> ShutdownStage {
        match self.stage.load(Ordering::Acquire) {
            0 => ShutdownStage::Serving,
            1 => ShutdownStage::Draining,
            _ => ShutdownStage::Closing,
        }
    }

    /// Registers a connection, unless there are `limit` already (0: no limit).
    pub(crate) fn admit(self: &Arc<Self>, limit: usize) -> Option<TrackedConnection> {
        let activity = Arc::new(Activity::default());
        activity.enter(Phase::Head, self.now());
        let id = self.next_id.fetch_add(1, Ordering::Relaxed);
        let mut connections = self.lock();
        if limit != 0 && connections.len() >= limit {
            return None;
        }
        connections.insert(id, Arc::clone(&activity));
        drop(connections);
        Some(TrackedConnection { id, monitor: Arc::clone(self), activity })
    }

    /// How many connections are open.
    pub(crate) fn count(&self) -> usize {
        self.lock().len()
    }

    /// Checks connections until the server has stopped.
    pub(crate) async fn run(self: Arc<Self>) {
        let mut interval = tokio::time::interval(TICK);
        interval.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let begun = interval.tick().await;
        loop {
            let elapsed = interval.tick().await.duration_since(begun);
            let now = ticks_of(elapsed).saturating_add(1);
            self.ticks.store(now, Ordering::Relaxed);
            let connections = self.lock();
            for activity in connections.values() {
                activity.check_timeouts(now, &self.limits);
            }
        }
    }

    /// Enters the next stage of the shutdown, and notifies every connection.
    pub(crate) fn advance(&self, stage: ShutdownStage) {
        self.stage.store(stage as u8, Ordering::Release);
        for activity in self.lock().values() {
            activity.waker.wake();
        }
    }

    /// Makes every running request time out.
    pub(crate) fn time_out_all(&self) {
        for activity in self.lock().values() {
            if matches!(activity.phase(), Phase::Body | Phase::Work | Phase::Long) {
                activity.decide(Verdict::TimedOut);
            }
        }
    }

    /// Drops every connection.
    pub(crate) fn close_all(&self) {
        for activity in self.lock().values() {
            activity.decide(Verdict::Close);
        }
    }

    /// Waits until no connection is left.
    pub(crate) async fn all_closed(&self) {
        loop {
            let notified = self.all_closed.notified();
            if self.lock().is_empty() {
                return;
            }
            notified.await;
        }
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, HashMap<u64, Arc<Activity>>> {
        lock(&self.connections)
    }
}

impl TrackedConnection {
    /// The connection's activity.
    pub(crate) fn activity(&self) -> &Arc<Activity> {
        &self.activity
    }

    /// The monitor that tracks the connection.
    pub(crate) fn monitor(&self) -> &Arc<ConnectionMonitor> {
        &self.monitor
    }
}

impl Drop for TrackedConnection {
    fn drop(&mut self) {
        let mut connections = self.monitor.lock();
        connections.remove(&self.id);
        if connections.is_empty() {
            self.monitor.all_closed.notify_waiters();
        }
    }
}

/// Whole ticks in a duration, at least one unless it is zero.
fn ticks_of(duration: Duration) -> u32 {
    let ticks = duration.as_millis().div_ceil(TICK.as_millis());
    u32::try_from(ticks).unwrap_or(u32::MAX)
}

/// Whether an age exceeds a limit; zero means no limit.
fn exceeds(age: u32, limit: u32) -> bool {
    limit != 0 && age > limit
}
