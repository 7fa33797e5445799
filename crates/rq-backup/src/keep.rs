//! Decides which backups are kept.

use std::collections::BTreeSet;

use jiff::{Timestamp, tz::TimeZone};

/// How many are kept: the last ones, and the last one of so many days and weeks. Zero keeps none by its rule.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Keep {
    /// The newest backups, whatever their date.
    pub last: usize,
    /// One a day.
    pub daily: usize,
    /// One a week.
    pub weekly: usize,
}

/// Maps a backup's rank (0 is the newest) and time to its period. The newest backup of a period is kept.
type Period = fn(usize, Timestamp) -> String;

impl Keep {
    /// Why each of these is kept, which are given from the newest to the oldest; one without a reason is not.
    pub fn reasons(&self, times: &[Timestamp]) -> Vec<Vec<String>> {
        let mut reasons = vec![Vec::new(); times.len()];
        let rules: [(&str, usize, Period); 3] = [
            ("last", self.last, |number, _| (number + 1).to_string()),
            ("daily", self.daily, |_, time| time.strftime("%Y-%m-%d").to_string()),
            // A week belongs to the year in which its Thursday lies.
            ("weekly", self.weekly, |_, time| {
                time.to_zoned(TimeZone::UTC).strftime("%G-W%V").to_string()
            }),
        ];
        for (rule, most, period) in rules {
            let mut kept = BTreeSet::new();
            for (number, (time, reasons)) in times.iter().zip(&mut reasons).enumerate() {
                let period = period(number, *time);
                if kept.len() < most && kept.insert(period.clone()) {
                    reasons.push(format!("{rule} {period}"));
                }
            }
        }
        reasons
    }
}
