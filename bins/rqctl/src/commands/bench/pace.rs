//! Schedules the start of requests.
//!
//! In a closed loop, a connection starts its next request when the previous one ends, so a stalled server receives
//! fewer requests and few of them observe the stall (coordinated omission). In an open loop, requests are scheduled
//! independently of the server. A free connection takes the next scheduled request; if all are busy the request waits,
//! and its latency is measured from its scheduled time.

use std::{
    io,
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
    time::{Duration, Instant},
};

#[cfg(target_os = "linux")]
use std::os::fd::OwnedFd;

#[cfg(target_os = "linux")]
use rustix::time::{
    Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec, timerfd_create,
    timerfd_settime,
};
#[cfg(target_os = "linux")]
use tokio::io::unix::AsyncFd;

/// The schedule of requests, shared by all connections.
#[derive(Debug)]
pub(super) struct Pace {
    begin: Instant,
    end: Instant,
    /// The requests per second of an open loop; `None` for a closed loop.
    rate: Option<f64>,
    taken: AtomicU64,
    is_stopped: AtomicBool,
}

impl Pace {
    /// Schedules requests from `begin` to `end`.
    pub(super) fn new(begin: Instant, end: Instant, rate: Option<f64>) -> Self {
        let (taken, is_stopped) = (AtomicU64::new(0), AtomicBool::new(false));
        Self { begin, end, rate, taken, is_stopped }
    }

    /// Returns the start time of the next request, which may be in the past; `None` after the last one.
    pub(super) fn next(&self) -> Option<Instant> {
        if self.is_stopped.load(Ordering::Relaxed) {
            return None;
        }
        let start = match self.rate {
            None => Instant::now(),
            Some(rate) => {
                let number = self.taken.fetch_add(1, Ordering::Relaxed);
                self.begin + Duration::try_from_secs_f64(number as f64 / rate).ok()?
            }
        };
        (start < self.end).then_some(start)
    }

    /// Whether this is an open loop.
    pub(super) fn is_open(&self) -> bool {
        self.rate.is_some()
    }

    /// The scheduled start of the last request.
    pub(super) fn end(&self) -> Instant {
        self.end
    }

    /// Stops scheduling requests.
    pub(super) fn stop(&self) {
        self.is_stopped.store(true, Ordering::Relaxed);
    }
}

/// A timer with microsecond precision. The runtime's timers round to milliseconds, which would distort latencies
/// measured from a request's due time.
#[derive(Debug, Default)]
pub(super) struct PreciseTimer {
    #[cfg(target_os = "linux")]
    timer: Option<AsyncFd<OwnedFd>>,
}

impl PreciseTimer {
    /// Sleeps until `moment`. Returns immediately if it has passed.
    pub(super) async fn wait_until(&mut self, moment: Instant) {
        let pause = moment.saturating_duration_since(Instant::now());
        if !pause.is_zero() && self.arm(pause).await.is_err() {
            tokio::time::sleep_until(moment.into()).await;
        }
    }

    #[cfg(target_os = "linux")]
    #[expect(
        deprecated,
        reason = "its replacement is unsafe because descriptors can change; an `OwnedFd` never does"
    )]
    async fn arm(&mut self, pause: Duration) -> io::Result<()> {
        let timer = match &mut self.timer {
            Some(timer) => timer,
            empty => {
                let flags = TimerfdFlags::NONBLOCK | TimerfdFlags::CLOEXEC;
                let timer = timerfd_create(TimerfdClockId::Monotonic, flags)?;
                empty.insert(AsyncFd::new(timer)?)
            }
        };
        let it_value = Timespec::try_from(pause).map_err(io::Error::other)?;
        let once = Itimerspec { it_interval: Timespec { tv_sec: 0, tv_nsec: 0 }, it_value };
        let end = Instant::now() + pause;
        timerfd_settime(timer.get_ref(), TimerfdTimerFlags::empty(), &once)?;
        // Each expiration is an event of its own, so the timer need not be read.
        while Instant::now() < end {
            timer.readable().await?.clear_ready();
        }
        Ok(())
    }

    #[cfg(not(target_os = "linux"))]
    async fn arm(&mut self, _pause: Duration) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_open_loop_schedules_requests_at_fixed_times() {
        let begin = Instant::now();
        let pace = Pace::new(begin, begin + Duration::from_millis(10), Some(500.0));
        let starts: Vec<_> = std::iter::from_fn(|| pace.next()).collect();
        let expected = [0, 2, 4, 6, 8].map(|due| begin + Duration::from_millis(due));
        assert_eq!(starts, expected);
        let pace = Pace::new(begin, begin + Duration::from_secs(10), Some(1.0));
        assert!(pace.next().is_some());
        pace.stop();
        assert_eq!(pace.next(), None);
    }

    #[test]
    fn a_closed_loop_starts_immediately_and_ends_on_time() {
        let begin = Instant::now();
        let pace = Pace::new(begin, begin + Duration::from_secs(60), None);
        assert!(pace.next().is_some_and(|start| start >= begin));
        assert_eq!(Pace::new(begin, begin, None).next(), None);
    }

    #[tokio::test]
    async fn the_timer_never_fires_early_and_is_reusable() {
        let mut timer = PreciseTimer::default();
        for pause in [0, 1, 3000] {
            let moment = Instant::now() + Duration::from_micros(pause);
            timer.wait_until(moment).await;
            assert!(Instant::now() >= moment);
        }
    }
}
