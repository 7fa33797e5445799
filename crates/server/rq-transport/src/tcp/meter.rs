//! Counts the bytes of a connection in both directions, and detects when it is dead.
//!
//! Readers and writers count bytes, and a [`Watchdog`] checks the counts periodically. So reads and writes need no
//! timers of their own. Because bytes count, not frames, a large frame on a slow link does not look like silence.

use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use rq_sync::lock;
use tokio::{
    sync::Notify,
    time::{Instant, interval},
};

use super::{
    counters::LaneCounters,
    limits::{
        FRAME_BYTES_PER_SECOND_MIN, FRAME_TIMEOUT, KEEP_ALIVE_AFTER, PING_AFTER, WATCHDOG_INTERVAL,
        WRITE_TIMEOUT,
    },
};

/// The byte counts of a connection, updated by its reader and writer.
#[derive(Debug)]
pub(crate) struct Meter {
    lane: Arc<LaneCounters>,
    received: AtomicU64,
    /// On the client, the bytes received by all connections of the link.
    link_total: Option<Arc<AtomicU64>>,
    sent: AtomicU64,
    is_writing: AtomicBool,
    frame_due: Mutex<Option<Instant>>,
}

impl Meter {
    pub(crate) fn new(lane: Arc<LaneCounters>) -> Self {
        Self {
            lane,
            received: AtomicU64::new(0),
            link_total: None,
            sent: AtomicU64::new(0),
            is_writing: AtomicBool::new(false),
            frame_due: Mutex::new(None),
        }
    }

    /// Adds the received bytes to `total` too.
    pub(crate) fn with_link_total(self, total: Arc<AtomicU64>) -> Self {
        Self { link_total: Some(total), ..self }
    }

    pub(crate) fn received(&self, bytes: usize) {
        self.received.fetch_add(bytes as u64, Ordering::Relaxed);
        if let Some(total) = &self.link_total {
            total.fetch_add(bytes as u64, Ordering::Relaxed);
        }
        self.lane.bytes_received.add(bytes as u64);
    }

    pub(crate) fn sent(&self, bytes: usize) {
        self.sent.fetch_add(bytes as u64, Ordering::Relaxed);
        self.lane.bytes_sent.add(bytes as u64);
    }

    /// All bytes sent so far.
    pub(crate) fn sent_total(&self) -> u64 {
        self.sent.load(Ordering::Relaxed)
    }

    /// Whether any bytes were received.
    pub(crate) fn has_received(&self) -> bool {
        self.received.load(Ordering::Relaxed) > 0
    }

    pub(crate) fn write_began(&self) {
        self.is_writing.store(true, Ordering::Relaxed);
    }

    pub(crate) fn write_ended(&self) {
        self.is_writing.store(false, Ordering::Relaxed);
    }

    /// Starts the timeout for a frame whose header announced `length` bytes.
    pub(crate) fn frame_began(&self, length: usize) {
        let seconds = length as u64 / u64::from(FRAME_BYTES_PER_SECOND_MIN);
        let due = Instant::now() + FRAME_TIMEOUT + Duration::from_secs(seconds);
        *lock(&self.frame_due) = Some(due);
    }

    /// Stops the timeout of the current frame.
    pub(crate) fn frame_ended(&self) {
        *lock(&self.frame_due) = None;
    }

    fn is_within_frame(&self) -> bool {
        lock(&self.frame_due).is_some()
    }

    fn is_frame_overdue(&self, now: Instant) -> bool {
        let due = *lock(&self.frame_due);
        due.is_some_and(|due| due < now)
    }
}

/// The rules that decide whether a connection is dead.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Liveness {
    /// The maximum time without incoming data.
    pub(crate) read_timeout: Duration,
    /// Whether the progress of a write counts as a sign of life, because the peer's TCP stack accepted the bytes.
    pub(crate) writes_prove_liveness: bool,
}

/// Detects that a connection is dead.
pub(crate) struct Watchdog<'a> {
    meter: &'a Meter,
    liveness: Liveness,
    /// The flag and notification that make the writer send a ping.
    ping: Option<(&'a AtomicBool, &'a Notify)>,
    /// Tells the peer that more bytes of an incomplete frame have arrived.
    report_progress: Option<&'a (dyn Fn() + Sync)>,
}

impl<'a> Watchdog<'a> {
    pub(crate) fn new(meter: &'a Meter, liveness: Liveness) -> Self {
        Self { meter, liveness, ping: None, report_progress: None }
    }

    /// Requests pings while no data arrives, or none leaves.
    pub(crate) fn with_pings(self, is_due: &'a AtomicBool, writer: &'a Notify) -> Self {
        Self { ping: Some((is_due, writer)), ..self }
    }

    /// Calls `report` regularly while the bytes of a large frame arrive.
    pub(crate) fn with_progress(self, report: &'a (dyn Fn() + Sync)) -> Self {
        Self { report_progress: Some(report), ..self }
    }

    /// Runs until the connection must be closed, and returns the reason.
    pub(crate) async fn watch(self) -> String {
        let Self { meter, liveness, ping, report_progress } = self;
        let start = Instant::now();
        let (mut heard_at, mut alive_at, mut sent_at, mut pinged_at) = (start, start, start, start);
        let mut spoke_at = start;
        let (mut received, mut sent) = (0, 0);
        let mut ticks = interval(WATCHDOG_INTERVAL);
        loop {
            ticks.tick().await;
            let now = Instant::now();
            let is_writing = meter.is_writing.load(Ordering::Relaxed);
            let (received_now, sent_now) =
                (meter.received.load(Ordering::Relaxed), meter.sent.load(Ordering::Relaxed));
            if received_now != received {
                received = received_now;
                (heard_at, alive_at) = (now, now);
                if let Some(report) = report_progress
                    && meter.is_within_frame()
                {
                    report();
                }
            }
            if sent_now != sent {
                spoke_at = now;
            }
            if sent_now != sent || !is_writing {
                if is_writing && liveness.writes_prove_liveness {
                    alive_at = now;
                }
                sent = sent_now;
                sent_at = now;
            }
            if now - alive_at > liveness.read_timeout {
                return format!("no data received for {} s", liveness.read_timeout.as_secs());
            }
            if now - sent_at > WRITE_TIMEOUT {
                return format!("no data could be sent for {} s", WRITE_TIMEOUT.as_secs());
            }
            if meter.is_frame_overdue(now) {
                return "a frame took too long to arrive".to_owned();
            }
            if let Some((is_due, writer)) = ping
                && (now - heard_at.max(pinged_at) >= PING_AFTER
                    || now - spoke_at.max(pinged_at) >= KEEP_ALIVE_AFTER)
            {
                pinged_at = now;
                is_due.store(true, Ordering::Relaxed);
                writer.notify_one();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{sleep, timeout};

    use super::*;
    use crate::{
        Lane,
        tcp::{
            counters::Counters,
            limits::{READ_TIMEOUT, SERVER_READ_TIMEOUT},
        },
    };

    const HOUR: Duration = Duration::from_secs(3600);

    fn meter() -> Meter {
        Meter::new(Arc::clone(Counters::default().lane(Lane::Append)))
    }

    fn liveness(read_timeout: Duration) -> Liveness {
        Liveness { read_timeout, writes_prove_liveness: true }
    }

    /// Runs the watchdog for up to an hour, calling `each_second` meanwhile. Returns its reason and the elapsed time.
    async fn watched(
        meter: &Meter,
        liveness: Liveness,
        each_second: impl Fn(),
    ) -> Option<(String, Duration)> {
        let start = Instant::now();
        let ticking = async {
            loop {
                sleep(Duration::from_secs(1)).await;
                each_second();
            }
        };
        tokio::select! {
            reason = Watchdog::new(meter, liveness).watch() => Some((reason, start.elapsed())),
            () = ticking => None,
            () = sleep(HOUR) => None,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_connection_times_out_unless_bytes_arrive() {
        for read_timeout in [READ_TIMEOUT, SERVER_READ_TIMEOUT] {
            let meter = meter();
            let (reason, after) = watched(&meter, liveness(read_timeout), || {}).await.unwrap();
            assert!(reason.contains("no data received"), "{reason}");
            assert!(
                after > read_timeout && after < read_timeout + Duration::from_secs(1),
                "{after:?}"
            );
        }
        let meter = meter();
        assert_eq!(watched(&meter, liveness(READ_TIMEOUT), || meter.received(1)).await, None);
    }

    #[tokio::test(start_paused = true)]
    async fn writing_a_large_frame_proves_liveness_but_a_ping_does_not() {
        let large = meter();
        large.write_began();
        assert_eq!(watched(&large, liveness(READ_TIMEOUT), || large.sent(1000)).await, None);
        let pings = meter();
        let each_second = || {
            pings.write_began();
            pings.sent(24);
            pings.write_ended();
        };
        assert!(watched(&pings, liveness(READ_TIMEOUT), each_second).await.is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_only_receives_pings_before_the_server_gives_up() {
        let (meter, is_due, writer) = (meter(), AtomicBool::new(false), Notify::new());
        let watchdog = Watchdog::new(&meter, liveness(READ_TIMEOUT)).with_pings(&is_due, &writer);
        let responses = async {
            loop {
                meter.received(1);
                sleep(PING_AFTER / 10).await;
            }
        };
        tokio::select! {
            reason = watchdog.watch() => panic!("{reason}"),
            () = responses => {}
            pinged = timeout(SERVER_READ_TIMEOUT / 2, writer.notified()) => pinged.unwrap(),
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_stalled_write_times_out_even_while_bytes_arrive() {
        let meter = meter();
        meter.write_began();
        let watched = watched(&meter, liveness(READ_TIMEOUT), || meter.received(24)).await;
        let (reason, after) = watched.unwrap();
        assert!(reason.contains("no data could be sent"), "{reason}");
        assert!(after > WRITE_TIMEOUT && after < WRITE_TIMEOUT + Duration::from_secs(1));
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_frame_times_out_in_proportion_to_its_length() {
        for (length, seconds) in [(10, 60), (64 * 1024 * 100, 160)] {
            let meter = meter();
            meter.frame_began(length);
            let watched = watched(&meter, liveness(READ_TIMEOUT), || meter.received(1)).await;
            let (reason, after) = watched.unwrap();
            assert!(reason.contains("too long to arrive"), "{reason}");
            assert_eq!(after.as_secs(), seconds);
        }
        let meter = meter();
        meter.frame_began(10);
        meter.frame_ended();
        assert_eq!(watched(&meter, liveness(READ_TIMEOUT), || meter.received(1)).await, None);
    }

    #[tokio::test(start_paused = true)]
    async fn no_ping_is_sent_while_data_travels_both_ways() {
        let (is_due, writer, meter) = (AtomicBool::new(false), Notify::new(), meter());
        let watchdog = Watchdog::new(&meter, liveness(HOUR)).with_pings(&is_due, &writer);
        let scene = async {
            timeout(PING_AFTER * 2, writer.notified()).await.expect("a ping is requested");
            assert!(is_due.swap(false, Ordering::Relaxed));
            for _ in 0..20 {
                meter.received(1);
                meter.sent(1);
                sleep(PING_AFTER / 2).await;
            }
            assert!(!is_due.load(Ordering::Relaxed));
        };
        tokio::select! {
            () = scene => {}
            reason = watchdog.watch() => panic!("{reason}"),
        }
    }
}
