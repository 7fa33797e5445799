//! Retention: decides which backups are kept, for `rqd` and `rqctl` alike.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use jiff::{SignedDuration, Timestamp, tz::TimeZone};

/// Appended to the name of a backup, names the file that exempts the backup from retention.
pub const PIN_SUFFIX: &str = ".pinned";

/// The clock skew up to which the time of a backup is believed.
const SKEW_ALLOWED: SignedDuration = SignedDuration::from_mins(5);

/// Whether a backup's time comes from a clock that was ahead.
pub fn is_in_future(time: Timestamp, now: Timestamp) -> bool {
    time.duration_since(now) > SKEW_ALLOWED
}

/// A backup to which a retention policy applies.
#[derive(Clone, Debug)]
pub struct RetentionCandidate<Series> {
    /// When the backup was taken.
    pub time: Timestamp,
    /// The rules apply separately to each series, so that backups of one never displace those of another.
    pub series: Series,
    /// Whether the backup has all tables.
    pub is_complete: bool,
}

/// A retention policy. A backup is kept if any rule keeps it; zero disables a rule.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Keep {
    /// Keep this many of the newest backups.
    pub last: usize,
    /// Keep the last backup of this many hours.
    pub hourly: usize,
    /// Keep the last backup of this many days.
    pub daily: usize,
    /// Keep the last backup of this many weeks.
    pub weekly: usize,
    /// Keep the last backup of this many months.
    pub monthly: usize,
    /// Keep the last backup of this many years.
    pub yearly: usize,
    /// Keep all backups from this long before the newest. Counting from now would delete them while new ones fail.
    /// After a longer gap, the last backup before the gap stays for one more period.
    pub within: Duration,
}

/// Maps a backup's rank (0 is the newest) and time to its period. The newest backup of a period is kept.
type Period = fn(usize, Timestamp) -> String;

impl Keep {
    /// For each backup, given oldest first, lists the reasons to keep it. A backup without any can be deleted.
    ///
    /// The newest complete backup is always kept. A backup dated in the future is kept too, but counts for no rule.
    pub fn reasons<Series: Ord>(
        &self,
        backups: &[RetentionCandidate<Series>],
        now: Timestamp,
    ) -> Vec<Vec<String>> {
        let mut reasons = vec![Vec::new(); backups.len()];
        if let Some(newest) =
            backups.iter().rposition(|it| it.is_complete && !is_in_future(it.time, now))
        {
            reasons[newest].push("newest".to_owned());
        }
        let mut series = BTreeMap::<_, Vec<_>>::new();
        for (backup, reasons) in backups.iter().zip(&mut reasons).rev() {
            if is_in_future(backup.time, now) {
                reasons.push("dated in the future".to_owned());
            } else {
                series.entry(&backup.series).or_default().push((backup.time, reasons));
            }
        }
        series.values_mut().for_each(|backups| self.apply(backups));
        reasons
    }

    /// Adds the rules that keep each backup of a series, given newest first.
    fn apply(&self, backups: &mut [(Timestamp, &mut Vec<String>)]) {
        let rules: [(&str, usize, Period); 6] = [
            ("last", self.last, |number, _| (number + 1).to_string()),
            ("hourly", self.hourly, |_, time| time.strftime("%Y-%m-%dT%H").to_string()),
            ("daily", self.daily, |_, time| time.strftime("%Y-%m-%d").to_string()),
            // ISO weeks: a week belongs to the year of its Thursday.
            ("weekly", self.weekly, |_, time| {
                time.to_zoned_datetime(TimeZone::UTC).strftime("%G-W%V").to_string()
            }),
            ("monthly", self.monthly, |_, time| time.strftime("%Y-%m").to_string()),
            ("yearly", self.yearly, |_, time| time.strftime("%Y").to_string()),
        ];
        for (rule, most, period) in rules {
            let mut kept = BTreeSet::new();
            for (number, (time, reasons)) in backups.iter_mut().enumerate() {
                let period = period(number, *time);
                if kept.len() < most && kept.insert(period.clone()) {
                    reasons.push(format!("{rule} {period}"));
                }
            }
        }
        if !self.within.is_zero() {
            self.apply_within(backups);
        }
    }

    fn apply_within(&self, backups: &mut [(Timestamp, &mut Vec<String>)]) {
        // After a wrong clock, the most advanced backup need not have the latest time.
        let times: BTreeSet<_> = backups.iter().map(|(time, _)| *time).collect();
        let is_near =
            |later: Timestamp, time| later.duration_since(time).unsigned_abs() <= self.within;
        let newest = times.last().copied().unwrap_or_default();

        // A clock that is far ahead makes all earlier backups look old at once.
        let oldest_within =
            times.iter().copied().find(|time| is_near(newest, *time)).unwrap_or(newest);
        let last_before = times.range(..oldest_within).next_back().copied();

        for (time, reasons) in backups {
            if is_near(newest, *time) {
                reasons.push("within".to_owned());
            } else if last_before == Some(*time) && !is_near(oldest_within, *time) {
                reasons.push("last before a gap".to_owned());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_backup_before_a_gap_stays_for_one_more_period() {
        let keep = Keep { within: Duration::from_hours(30 * 24), ..Keep::default() };
        for (days, expected) in [
            (&[1, 2, 3, 368][..], &[3, 368][..]),
            (&[3, 368, 380, 398], &[3, 368, 380, 398]),
            (&[3, 368, 380, 399], &[380, 399]),
            (&[1, 20, 40, 60], &[40, 60]),
        ] {
            let candidate = |day: &i64| RetentionCandidate {
                time: Timestamp::from_second(day * 86_400).unwrap(),
                series: (),
                is_complete: true,
            };
            let backups: Vec<_> = days.iter().map(candidate).collect();
            let decisions = days.iter().zip(keep.reasons(&backups, Timestamp::MAX));
            let kept = decisions.filter(|(_, reasons)| !reasons.is_empty()).map(|(day, _)| *day);
            assert_eq!(kept.collect::<Vec<_>>(), expected);
        }
    }

    #[test]
    fn a_backup_from_the_future_displaces_nothing() {
        let time = |date: &str| format!("{date}T00:00Z").parse().unwrap();
        let backups = [
            "2025-11-30",
            "2025-12-01",
            "2025-12-20",
            "2026-01-07",
            "2026-01-08",
            "2026-01-09",
            "2031-01-01",
        ]
        .map(|date| RetentionCandidate { time: time(date), series: (), is_complete: true });
        let keep = Keep { monthly: 2, within: Duration::from_secs(86_400), ..Keep::default() };
        let reasons: Vec<_> =
            keep.reasons(&backups, time("2026-06-01")).iter().map(|it| it.join(", ")).collect();
        assert_eq!(
            reasons,
            [
                "",
                "",
                "monthly 2025-12",
                "",
                "within",
                "newest, monthly 2026-01, within",
                "dated in the future"
            ]
        );
    }
}
