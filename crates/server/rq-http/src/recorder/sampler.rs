//! The thread that observes the node: its conditions every second, its metrics every ten seconds,
//! and its statements every minute.

use std::{
    collections::HashMap,
    sync::atomic::{AtomicBool, Ordering},
    thread::{self, Thread},
    time::Duration,
};

use jiff::Timestamp;
use rq_recorder::{Event, Names, SAMPLE_INTERVAL_MS, Task, series::Measurement};

use super::{Recorder, conditions, measurements};
use crate::server::service::Service;

const CHECK_INTERVAL_MS: i64 = 1000;
const STATEMENT_INTERVAL_MS: i64 = 60_000;
/// A wake-up that is later than this shows that the process did not run.
const PAUSE_MS: i64 = 2000;
/// How often in a minute a change may end the intervals of samples and statements early.
const EARLY_RECORDS_MAX: u32 = 10;

/// The counters of finished tasks, each with whether those have succeeded.
const TASK_COUNTERS: [(&str, Task, bool); 6] = [
    ("uploader/num_uploads_ok", Task::Backup, true),
    ("uploader/num_uploads_fail", Task::Backup, false),
    ("store/num_backups", Task::Backup, true),
    ("store/num_loads", Task::Load, true),
    ("store/num_boots", Task::Load, true),
    ("snapshot/num_sent", Task::SnapshotSent, true),
];
/// The gauges with the time of the last successful restore test.
const RESTORE_TEST_TIMES: [&str; 2] =
    ["uploader/last_verified_timestamp", "rq_archive_proved_timestamp_seconds"];

struct Sampler<'a> {
    recorder: &'a Recorder,
    service: &'a Service,
    /// The uptimes at which each kind of work is due.
    next_check: i64,
    next_sample: i64,
    next_statements: i64,
    early_records: u32,
    /// The last values of the series that show finished tasks.
    task_values: HashMap<&'static str, f64>,
}

/// Observes the node until `must_stop` is set. An event wakes this thread, which then wakes the `writer`.
pub(super) fn run(recorder: &Recorder, service: &Service, writer: &Thread, must_stop: &AtomicBool) {
    // A restore test from before the start is not one of this process.
    let start = service.started_at.as_second() as f64;
    let mut sampler = Sampler {
        recorder,
        service,
        next_check: 0,
        next_sample: SAMPLE_INTERVAL_MS,
        next_statements: STATEMENT_INTERVAL_MS,
        early_records: 0,
        task_values: RESTORE_TEST_TIMES.iter().map(|name| (*name, start - 1.0)).collect(),
    };
    while !must_stop.load(Ordering::Acquire) {
        sampler.observe();
        writer.unpark();
        sampler.sleep();
    }
    sampler.record_statements(recorder.uptime_ms());
    sampler.record_sample();
}

impl Sampler<'_> {
    fn observe(&mut self) {
        let now = self.recorder.uptime_ms();
        let mut has_changed = false;
        if now >= self.next_check {
            self.next_check = next_multiple(now, CHECK_INTERVAL_MS);
            has_changed = self.check(now);
        }

        // An early record separates what ran before a change from what runs after it.
        drop(self.recorder.journal());
        has_changed |= self.recorder.has_schema_change.swap(false, Ordering::Relaxed);
        let is_early = has_changed && self.early_records < EARLY_RECORDS_MAX;
        self.early_records += u32::from(is_early);

        if is_early || now >= self.next_statements {
            self.record_statements(now);
        }
        if now >= self.next_statements {
            self.next_statements = next_multiple(now, STATEMENT_INTERVAL_MS);
            self.early_records = 0;
        }
        if is_early || now >= self.next_sample {
            self.next_sample = next_multiple(now, SAMPLE_INTERVAL_MS);
            self.record_sample();
        }
    }

    /// Compares the clock, the members and the conditions. Returns whether a condition has changed.
    fn check(&self, now: i64) -> bool {
        let node = &self.recorder.node;
        let membership = node.membership();
        let conditions = conditions::present(self.service, node);

        // A thread that is suspended between reading the two clocks would see a step.
        let mut journal = self.recorder.journal();
        let before = self.recorder.uptime_ms();
        let wall_ms = Timestamp::now().as_millisecond();
        if self.recorder.uptime_ms() - before < CHECK_INTERVAL_MS / 10 {
            journal.check_clock(before, wall_ms);
        }
        journal.set_membership(now, membership);
        journal.set_conditions(now, conditions)
    }

    /// Waits for the next check or an event, and notices if the process is paused meanwhile.
    fn sleep(&self) {
        let before = self.recorder.uptime_ms();
        let timeout_ms = (self.next_check - before).max(0);
        thread::park_timeout(Duration::from_millis(timeout_ms.unsigned_abs()));

        let now = self.recorder.uptime_ms();
        let duration_ms = now - before - timeout_ms;
        if duration_ms > PAUSE_MS {
            self.recorder.journal().add_event(now, Event::Pause { duration_ms }, Names::default());
        }
    }

    fn record_statements(&self, now: i64) {
        let Recorder { node, .. } = self.recorder;
        node.with_statement_totals(|totals| self.recorder.journal().add_statements(now, totals));
    }

    fn record_sample(&mut self) {
        let measurements = measurements::take(self.service, &self.recorder.node);
        let tasks = self.finished_tasks(&measurements);

        let mut journal = self.recorder.journal();
        let now = self.recorder.uptime_ms();
        journal.add_sample(now, &measurements);
        for event in tasks {
            journal.add_event(now, event, Names::default());
        }
    }

    /// The tasks that have finished since the last sample.
    fn finished_tasks(&mut self, measurements: &[Measurement]) -> Vec<Event> {
        let mut increase = |name: &'static str| {
            let value = measurements.iter().find(|it| it.name == name).map_or(0.0, |it| it.value);
            let last = self.task_values.entry(name).or_default();
            let increase = value - *last;
            *last = last.max(value);
            increase
        };

        let mut events = Vec::new();
        for (name, task, succeeded) in TASK_COUNTERS {
            // The quick retries of a failing task are one event.
            let count = if succeeded { increase(name) } else { increase(name).min(1.0) };
            let numbers = (1..=u8::MAX).take_while(|number| f64::from(*number) <= count);
            events.extend(numbers.map(|_| Event::Task { task, succeeded }));
        }
        for name in RESTORE_TEST_TIMES {
            if increase(name) > 0.0 {
                events.push(Event::Task { task: Task::RestoreTest, succeeded: true });
            }
        }
        events
    }
}

fn next_multiple(now: i64, interval: i64) -> i64 {
    (now / interval + 1) * interval
}
