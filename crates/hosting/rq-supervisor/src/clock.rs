//! The clock of leases. It is the same in all processes, and keeps running while the host is suspended.

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

/// A moment, as the time since the host was started.
pub type BootTime = Duration;

/// The current time.
pub fn now() -> BootTime {
    clock_gettime(ClockId::Boottime).try_into().unwrap_or(Duration::MAX)
}

/// When a lease that was requested at `sent` must no longer be used. The margin covers the drift between clocks.
pub fn lease_end(sent: BootTime, lease: Duration) -> BootTime {
    sent + lease * 9 / 10
}
