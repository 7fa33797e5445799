//! Reduces samples to the points of a period, and finds the times in which requests or logins failed.

use std::collections::HashMap;

use crate::{
    FailedLogins, Failures, Period, Recording,
    format::{Sample, Values},
    series::{FAILED_LOGINS, Requests, is_charted},
};

const MINUTE_MS: i64 = 60_000;
/// A request for a period that ends now takes its own sample, at most this much later.
const REQUEST_DELAY_MS: i64 = 3000;
/// Failed logins within this time of each other are counted together.
const LOGIN_JOIN_MS: i64 = 5 * MINUTE_MS;
/// The maximum number of series in a recording.
const SERIES_MAX: usize = 4000;

/// The points of all series.
pub(super) struct Points {
    period: Period,
    is_brief: bool,
    seconds: Vec<f64>,
    /// The position of each series in `rows`.
    positions: HashMap<String, usize>,
    rows: Vec<Vec<f64>>,
    /// The current minute since 1970, and its requests.
    minute: (i64, Failures),
    failures: Vec<Failures>,
    failed_logins: Vec<FailedLogins>,
}

/// The state of decoding the samples of one file.
#[derive(Default)]
pub(super) struct FileSamples {
    values: Values,
    /// What to do with each series of `values`.
    uses: Vec<SeriesUse>,
    /// The uptime of the previous sample.
    uptime_ms: i64,
}

#[derive(Clone, Copy)]
struct SeriesUse {
    /// The position in [`Points::rows`], if the series is wanted.
    row: Option<usize>,
    requests: Option<Requests>,
}

impl Points {
    pub(super) fn new(period: Period, is_brief: bool) -> Self {
        Self {
            period,
            is_brief,
            seconds: vec![0.0; period.points()],
            positions: HashMap::new(),
            rows: Vec::new(),
            minute: (0, Failures::default()),
            failures: Vec::new(),
            failed_logins: Vec::new(),
        }
    }

    pub(super) fn add(
        &mut self,
        file: &mut FileSamples,
        sample: Sample,
        uptime_ms: i64,
        time_ms: i64,
    ) {
        for series in &sample.new_series {
            let row = self.row_of(&series.name);
            file.uses.push(SeriesUse { row, requests: Requests::of(&series.name) });
        }
        let duration_ms =
            uptime_ms.saturating_sub(std::mem::replace(&mut file.uptime_ms, uptime_ms));
        let period = Period::between(time_ms.saturating_sub(duration_ms), time_ms);
        let point = if sample.is_baseline { None } else { self.point_of(period) };
        let Some(point) = point else { return file.values.apply(sample, |_, _| {}) };

        // A counter that has fallen was reset, and its increase is unknown.
        let mut increases = Vec::with_capacity(sample.differences.len());
        file.values.apply(sample, |number, change| increases.push((number, change.max(0))));

        // Add up the counters.
        let mut counts = Failures { period, ..Failures::default() };
        for (number, increase) in increases {
            let Some(((series, _), usage)) = file.values.0.get(number).zip(file.uses.get(number))
            else {
                continue;
            };
            if series.is_counter
                && let Some(sum) = self.cell(usage.row, point)
            {
                *sum += series.value(increase);
            }
            if matches!(usage.requests, Some(Requests::Served | Requests::Failed)) {
                counts.requests = counts.requests.saturating_add(increase.unsigned_abs());
            }
            if usage.requests == Some(Requests::Failed) {
                counts.failed = counts.failed.saturating_add(increase.unsigned_abs());
            }
            if increase > 0 && series.name == FAILED_LOGINS {
                self.count_failed_logins(period, increase.unsigned_abs());
            }
        }
        self.count_requests(counts);

        // Keep the maxima of the gauges.
        let Some(seconds) = self.seconds.get_mut(point) else { return };
        let is_first = *seconds == 0.0;
        *seconds += duration_ms.max(1) as f64 / 1000.0;
        for ((series, stored), usage) in file.values.0.iter().zip(&file.uses) {
            if !series.is_counter
                && let Some(maximum) = self.cell(usage.row, point)
            {
                let value = series.value(*stored);
                *maximum = if is_first { value } else { value.max(*maximum) };
            }
        }
    }

    pub(super) fn finish(mut self, recording: &mut Recording) {
        self.end_minute();
        recording.failures = self.failures;
        recording.failed_logins = self.failed_logins;
        recording.seconds = self.seconds;
        for (name, position) in self.positions {
            let row = self.rows.get_mut(position).map(std::mem::take).unwrap_or_default();
            if row.iter().any(|value| *value != 0.0) {
                recording.series.insert(name, row);
            }
        }
    }

    /// The point of a sample that covers this interval.
    fn point_of(&self, interval: Period) -> Option<usize> {
        let end_ms = self.period.until_ms;
        let is_last = interval.since_ms < end_ms
            && interval.until_ms <= end_ms.saturating_add(REQUEST_DELAY_MS);
        self.period.point_of(if is_last {
            interval.until_ms.min(end_ms)
        } else {
            interval.until_ms
        })
    }

    fn row_of(&mut self, series: &str) -> Option<usize> {
        let is_wanted = !self.is_brief || is_charted(series);
        if is_wanted && !self.positions.contains_key(series) && self.rows.len() < SERIES_MAX {
            self.positions.insert(series.to_owned(), self.rows.len());
            self.rows.push(vec![0.0; self.seconds.len()]);
        }
        self.positions.get(series).copied()
    }

    fn cell(&mut self, row: Option<usize>, point: usize) -> Option<&mut f64> {
        self.rows.get_mut(row?)?.get_mut(point)
    }

    fn count_failed_logins(&mut self, period: Period, count: u64) {
        match self.failed_logins.last_mut() {
            Some(last) if last.period.widened(LOGIN_JOIN_MS).overlaps(period) => {
                last.period = last.period.joined(period);
                last.count = last.count.saturating_add(count);
            }
            _ => self.failed_logins.push(FailedLogins { period, count }),
        }
    }

    /// Adds the requests of a sample to those of its minute.
    fn count_requests(&mut self, sample: Failures) {
        let minute = sample.period.until_ms / MINUTE_MS;
        if minute != self.minute.0 {
            self.end_minute();
            self.minute = (minute, Failures::default());
        }
        add_failures(&mut self.minute.1, sample);
    }

    /// Keeps the current minute if more than 1 % of its requests have failed.
    fn end_minute(&mut self) {
        let (_, minute) = self.minute;
        if minute.failed <= minute.requests / 100 {
            return;
        }
        match self.failures.last_mut() {
            Some(last) if last.period.widened(MINUTE_MS).overlaps(minute.period) => {
                add_failures(last, minute);
            }
            _ => self.failures.push(minute),
        }
    }
}

fn add_failures(sum: &mut Failures, more: Failures) {
    if more.failed > 0 {
        sum.period = if sum.failed == 0 { more.period } else { sum.period.joined(more.period) };
    }
    sum.requests = sum.requests.saturating_add(more.requests);
    sum.failed = sum.failed.saturating_add(more.failed);
}
