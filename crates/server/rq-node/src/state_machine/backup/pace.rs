//! Throttles a backup while clients write, so that most syncs of the log find the disk idle.
//!
//! The WAL cannot be reset during a backup, so the throttling ends once the WAL is large.

use std::{
    io::{self, Write},
    thread,
    time::{Duration, Instant},
};

use rq_sqlite::WalSize;

/// A backup sleeps this many times as long as it has worked.
const PAUSE_FACTOR: u32 = 2;
/// The longest sleep, so that one disk stall does not cause a long pause.
const PAUSE_MAX: Duration = Duration::from_millis(20);
/// The database counts as busy for this long after each commit.
const BUSY_FOR: Duration = Duration::from_millis(50);

/// A writer that sleeps after each write while the database is being changed.
pub(super) struct PacedWriter<W> {
    out: W,
    wal: WalSize,
    pace: Pace,
}

impl<W> PacedWriter<W> {
    /// Never sleeps while the WAL is larger than `wal_bytes_max`.
    pub(super) fn new(out: W, wal: WalSize, wal_bytes_max: u64) -> Self {
        Self { out, pace: Pace::new(Instant::now(), wal.bytes(), wal_bytes_max), wal }
    }
}

impl<W: Write> Write for PacedWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.out.write(bytes)?;
        thread::sleep(self.pace.pause_duration(Instant::now(), self.wal.bytes()));
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

struct Pace {
    working_since: Instant,
    busy_until: Instant,
    /// The last observed size of the WAL, which changes with each commit.
    wal_bytes: u64,
    wal_bytes_max: u64,
}

impl Pace {
    fn new(now: Instant, wal_bytes: u64, wal_bytes_max: u64) -> Self {
        Self { working_since: now, busy_until: now, wal_bytes, wal_bytes_max }
    }

    /// How long to sleep after the work that has just finished.
    fn pause_duration(&mut self, now: Instant, wal_bytes: u64) -> Duration {
        if std::mem::replace(&mut self.wal_bytes, wal_bytes) != wal_bytes {
            self.busy_until = now + BUSY_FOR;
        }
        let rests = now < self.busy_until && wal_bytes <= self.wal_bytes_max;
        let worked = now.saturating_duration_since(self.working_since);
        let pause_duration =
            if rests { (worked * PAUSE_FACTOR).min(PAUSE_MAX) } else { Duration::ZERO };
        self.working_since = now + pause_duration;
        pause_duration
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_is_throttled_while_clients_write_and_the_wal_is_small() {
        let start = Instant::now();
        let mut pace = Pace::new(start, 10, 100);
        for (case, at_ms, wal_bytes, rest_ms) in [
            ("nobody writes", 1, 10, 0),
            ("a commit", 2, 20, 2),
            ("soon after it; the rest was no work", 7, 20, 6),
            ("long after it", 60, 20, 0),
            ("the disk has stalled", 500, 30, 20),
            ("the WAL is large", 521, 101, 0),
        ] {
            let pause_duration =
                pace.pause_duration(start + Duration::from_millis(at_ms), wal_bytes);
            assert_eq!(pause_duration.as_millis(), rest_ms, "{case}");
        }
    }
}
