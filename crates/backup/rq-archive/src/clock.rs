//! Protects restores by time, and retention, from a wrong clock.
//!
//! The times of restore points always ascend, because readers search them by bisection. After a
//! clock has gone back, new points therefore keep the time of their predecessor, and nothing shows
//! when they were written. The writer records that period in the head, and a restore to a time
//! within it is refused.

use std::time::Instant;

use bytes::Bytes;
use jiff::{SignedDuration, Timestamp};

use crate::{Archive, Catalog, Error, File, Gap, Head, Point, Tiers};

/// Clocks that differ by less are taken to agree.
const SKEW_MAX: SignedDuration = SignedDuration::from_secs(5);

/// The head is rewritten often, so it must stay small.
const MISDATED_PERIODS_MAX: usize = 32;

/// The directory of [`PROBE`] and of the head.
const METADATA_DIRECTORY: &str = "rq";
/// An empty file, which is written to learn the store's time.
const PROBE: &str = "rq/clock";

/// Notices when a writer's clock is behind the newest restore point.
#[derive(Default)]
pub(crate) struct ClockWatch {
    setback: Option<Setback>,
}

/// The moment at which the clock was first found to be behind.
#[derive(Clone, Copy)]
struct Setback {
    instant: Instant,
    /// The clock's reading.
    reading: Timestamp,
    /// The time of the newest point.
    newest: Timestamp,
}

/// A change to [`Head::misdated`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct MisdatedPeriod {
    /// The start of the recorded period that `period` replaces, if there is one.
    replaces: Timestamp,
    pub(crate) period: Gap,
}

impl ClockWatch {
    /// Whether the clock was behind at the last point.
    pub(crate) fn is_behind(&self) -> bool {
        self.setback.is_some()
    }

    /// Examines a new point with the time `dated`, for which the clock has read `reading`.
    pub(crate) fn observe(
        &mut self,
        instant: Instant,
        reading: Timestamp,
        dated: Timestamp,
    ) -> Option<MisdatedPeriod> {
        if dated.duration_since(reading) > SKEW_MAX {
            let setback = self.setback.get_or_insert(Setback { instant, reading, newest: dated });
            let period = Gap { since: setback.reading, until: dated };
            return Some(MisdatedPeriod { replaces: setback.reading, period });
        }

        // If the clock has jumped forward again, its setback was the error. The points before that
        // have the right times then, and only those since have not.
        let setback = self.setback.take()?;
        let expected = setback.reading.checked_add(instant - setback.instant).ok()?;
        let period = Gap { since: setback.newest, until: dated };
        (reading.duration_since(expected) > SKEW_MAX)
            .then_some(MisdatedPeriod { replaces: setback.reading, period })
    }
}

impl Head {
    /// Records a period. Beyond [`MISDATED_PERIODS_MAX`], the two oldest are merged.
    pub(crate) fn add_misdated(&mut self, MisdatedPeriod { replaces, period }: MisdatedPeriod) {
        self.misdated.retain(|known| known.since != replaces);
        self.misdated.push(period);
        if self.misdated.len() > MISDATED_PERIODS_MAX {
            let oldest = self.misdated.remove(0);
            let next = &mut self.misdated[0];
            *next =
                Gap { since: next.since.min(oldest.since), until: next.until.max(oldest.until) };
        }
    }
}

impl Catalog {
    /// Refuses a target time for which `found` was chosen, if the next point has a wrong time and
    /// so may precede that target too.
    pub(crate) fn check_time_after(&self, found: Point) -> Result<(), Error> {
        let Some((txid, _)) = self.steps.range(found.txid + 1..).next() else { return Ok(()) };
        let next = self.point(*txid)?;

        // A clock that has gone back to before the whole archive says nothing about its points.
        let periods = self.head.iter().flat_map(|head| &head.misdated);
        let latest_start = periods
            .filter(|period| period.since < next.time && next.time <= period.until)
            .map(|period| period.since)
            .max();
        let is_recorded = match latest_start {
            Some(start) => self.has_begun_by(start)?,
            None => false,
        };

        // The writer notices the correction of its clock only at its next point.
        let is_in_future = next.time.duration_since(Timestamp::now()) > SKEW_MAX;

        if is_recorded || is_in_future {
            return Err(Error::Misdated(format!(
                "the restore point for that time is unknown, because a clock was wrong: {next} may have been \
                 written at another time. The point before it is {found}. Choose a point by its \
                 name instead; rqctl archive find searches the points by their content"
            )));
        }
        Ok(())
    }

    /// Whether the archive has a file or a restore point that is at least as old as `time`.
    fn has_begun_by(&self, time: Timestamp) -> Result<bool, Error> {
        if self.files.iter().any(|file| file.stored <= time) {
            return Ok(true);
        }

        // The files of a copied archive have the time of the copy.
        let Some((first, _)) = self.steps.range(1..).next() else { return Ok(false) };
        Ok(self.point(*first)?.time <= time)
    }

    /// Like [`Self::expired`], by the earlier of `now` and the store's clock. Also returns that time.
    ///
    /// # Errors
    /// As [`Self::expired`], or the store's time cannot be read.
    pub fn expired_by_store(
        &mut self,
        keep: Tiers,
        now: Timestamp,
    ) -> Result<(Vec<File>, Timestamp), Error> {
        // An earlier time expires no more, so this saves requests.
        if self.expired(keep, now)?.is_empty() {
            return Ok((Vec::new(), now));
        }
        let now = now.min(self.archive.store_time()?);
        Ok((self.expired(keep, now)?, now))
    }
}

impl Archive {
    /// The time that the store gives a file which is written now.
    fn store_time(&self) -> Result<Timestamp, Error> {
        // A full store must still be pruned. The time of its last write will do for that.
        let written = self.store.put(PROBE, Bytes::new());
        let files = self.store.list(METADATA_DIRECTORY, "")?;
        let newest = files.iter().filter_map(|file| Timestamp::try_from(file.modified).ok()).max();
        match newest {
            Some(time) => Ok(time),
            None => written.map(|()| Timestamp::MIN).map_err(Error::from),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::archive::Layout;

    /// The recorded periods after points with these elapsed times and readings, all in seconds.
    fn recorded(points: &[(u64, i64)]) -> Vec<(i64, i64)> {
        let mut head = Head::new(Layout::Plain, 0);
        let mut watch = ClockWatch::default();
        let start = Instant::now();
        let mut dated = Timestamp::UNIX_EPOCH;
        for (elapsed, reading) in points {
            let reading = Timestamp::from_second(*reading).unwrap();
            dated = dated.max(reading);
            let instant = start + Duration::from_secs(*elapsed);
            if let Some(change) = watch.observe(instant, reading, dated) {
                head.add_misdated(change);
            }
        }
        head.misdated.iter().map(|gap| (gap.since.as_second(), gap.until.as_second())).collect()
    }

    #[test]
    fn only_the_points_of_a_wrong_clock_are_in_doubt() {
        // The clock of a new leader is a little behind.
        assert_eq!(recorded(&[(0, 1000), (1, 998), (9, 1006)]), []);
        // The clock is ahead for one point, and then catches up with that point.
        let ahead = [(0, 1000), (1, 5001), (2, 1002), (3, 1003), (5000, 6000)];
        assert_eq!(recorded(&ahead), [(1002, 5001)]);
        // The clock is behind for two points.
        assert_eq!(recorded(&[(0, 1000), (10, 10), (20, 20), (30, 1030)]), [(1000, 1030)]);
    }
}
