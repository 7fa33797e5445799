//! Encodes what a running node observes, and keeps the files in memory until they are on disk.
//!
//! The current file stays in memory as a whole. So a node whose disk hangs can still report, and a
//! write that has failed is simply repeated.

use std::{
    cmp::Reverse,
    collections::{HashMap, HashSet},
    mem::{Discriminant, discriminant, take},
};

use crate::{
    Condition, Event, Membership, Names, Usage,
    event::stored_statement,
    format::{Header, MICROSECONDS, Record, Sample, Series, Shape, Statements, Texts},
    recording::FAILING_SHAPES,
    series::{self, Measurement, Requests},
};

/// The time between two samples.
pub const SAMPLE_INTERVAL_MS: i64 = 10_000;

/// How many shapes of an interval are recorded for their time, and how many for their runs.
const TOP_SHAPES: usize = 20;
/// The maximum number of series.
const SERIES_MAX: usize = 2000;
/// While the files in memory are larger than this, samples and statements are dropped.
const SAMPLE_BACKLOG_BYTES: usize = 768 << 10;
/// While the files in memory are larger than this, events are dropped too.
const EVENT_BACKLOG_BYTES: usize = 1 << 20;
/// Once a day's records are larger than this, texts are omitted.
const DAILY_BYTES: usize = 8 << 20;
/// A condition that returns within this time has not ended.
const SETTLING_MS: i64 = 5000;
const MINUTE_MS: i64 = 60_000;
const DAY_MS: i64 = 86_400_000;

/// The contents of `SEQUENCE.samples` and `SEQUENCE.texts`.
#[derive(Clone, Debug, Default)]
pub struct FilePair {
    /// The number of pairs that this process has begun earlier.
    pub number: u64,
    /// The file of samples.
    pub samples: Vec<u8>,
    /// The file of texts.
    pub texts: Vec<u8>,
}

/// The usage of a statement shape since the start of the process, or since a reset.
#[derive(Clone, Copy, Debug)]
pub struct ShapeTotals<'a> {
    /// The text without values.
    pub sql: &'a str,
    /// Whether SQLite has compiled the text. Other texts may contain anything, and are not stored.
    pub has_compiled: bool,
    /// The totals.
    pub usage: Usage,
}

/// The records of one process.
#[derive(Clone)]
pub struct Journal {
    /// The header of the next file, apart from its conditions.
    header: Header,
    /// The size at which a file is closed.
    file_bytes: usize,
    /// The closed files that are not on disk yet, oldest first.
    closed: Vec<FilePair>,
    current: FilePair,
    /// The number of each shape in the current file, by its ID.
    shape_numbers: HashMap<u64, usize>,
    /// The shapes whose texts the current file has.
    named_shapes: HashSet<u64>,
    /// The series of the current file by their numbers, with their last values.
    series: Vec<(Series, i64)>,
    sampled_at: i64,
    /// The totals of each shape at `statements_at`.
    shape_totals: HashMap<u64, Usage>,
    statements_at: i64,
    conditions: Vec<ActiveCondition>,
    /// How often each kind of frequent event was recorded in `minute`.
    event_counts: HashMap<Discriminant<Event>, u32>,
    minute: i64,
    omitted_events: u64,
    /// The size of all records of `day`.
    daily_bytes: usize,
    day: i64,
    is_urgent: bool,
}

#[derive(Clone)]
struct ActiveCondition {
    condition: Condition,
    since: i64,
    absent_since: Option<i64>,
}

impl Journal {
    /// Begins the first file of a process. All other methods take the uptime as `now`.
    pub fn new(header: Header, version: String, file_bytes: usize) -> Self {
        let mut journal = Self {
            header: header.clone(),
            file_bytes,
            closed: Vec::new(),
            current: FilePair::default(),
            shape_numbers: HashMap::new(),
            named_shapes: HashSet::new(),
            series: Vec::new(),
            sampled_at: 0,
            shape_totals: HashMap::new(),
            statements_at: 0,
            conditions: Vec::new(),
            event_counts: HashMap::new(),
            minute: 0,
            omitted_events: 0,
            daily_bytes: 0,
            day: 0,
            is_urgent: false,
        };
        journal.append(0, &Record::Header(header));
        journal.add_event(0, Event::Start { version }, Names::default());
        journal
    }

    /// Changes the size at which files are closed.
    pub fn set_file_bytes(&mut self, file_bytes: usize) {
        self.file_bytes = file_bytes;
    }

    /// The files in memory, oldest first. The last one is still growing.
    pub fn files(&self) -> impl Iterator<Item = &FilePair> {
        self.closed.iter().chain([&self.current])
    }

    /// Frees the closed files up to this number, because they are on disk.
    pub fn release(&mut self, number: u64) {
        self.closed.retain(|file| file.number > number);
    }

    /// Whether an event or any activity was recorded since the last call. Otherwise the files may
    /// stay unwritten for a while.
    pub fn take_urgency(&mut self) -> bool {
        take(&mut self.is_urgent)
    }

    /// Records an event, unless its kind is too frequent.
    pub fn add_event(&mut self, now: i64, event: Event, names: Names) {
        self.renew_allowances(now);
        let is_too_frequent = limit_per_minute(&event).is_some_and(|limit| {
            let count = self.event_counts.entry(discriminant(&event)).or_default();
            *count = count.saturating_add(1);
            *count > limit
        });
        if is_too_frequent || self.backlog_bytes() > EVENT_BACKLOG_BYTES {
            return self.count_omitted(1);
        }

        if names != Names::default() {
            let offset = self.current.samples.len() as u64;
            self.append_text(|file| Texts::append_names(file, offset, &names.shortened()));
        }
        self.append(now, &Record::Event(event));
        self.is_urgent = true;
    }

    /// Counts events that could not be recorded.
    pub fn count_omitted(&mut self, count: u64) {
        self.omitted_events = self.omitted_events.saturating_add(count);
    }

    /// Records the membership, if it has changed. A node that has not joined yet knows no voters.
    pub fn set_membership(&mut self, now: i64, membership: Membership) {
        if !membership.voters.is_empty() && membership != self.header.membership {
            self.header.membership = membership.clone();
            self.add_event(now, Event::Members(membership), Names::default());
        }
    }

    /// Records which conditions have begun or ended, and returns whether any has. Each condition
    /// comes with the time for which it is known to have applied.
    pub fn set_conditions(&mut self, now: i64, present: Vec<(Condition, i64)>) -> bool {
        for active in &mut self.conditions {
            let is_present = present.iter().any(|(condition, _)| *condition == active.condition);
            active.absent_since = if is_present { None } else { active.absent_since.or(Some(now)) };
        }
        let mut has_changed = self.end_conditions(now.saturating_sub(SETTLING_MS));

        for (condition, age_ms) in present {
            if self.conditions.iter().all(|active| active.condition != condition) {
                let since = now.saturating_sub(age_ms).max(0);
                let event = Event::Begin { condition: condition.clone() };
                self.add_event(since, event, Names::default());
                self.conditions.push(ActiveCondition { condition, since, absent_since: None });
                has_changed = true;
            }
        }
        has_changed
    }

    /// Records the end of the conditions that have been absent since `cutoff` or longer.
    fn end_conditions(&mut self, cutoff: i64) -> bool {
        // Two elections in a row must not read as one time without a leader.
        let has_ended = |it: &mut ActiveCondition| {
            it.absent_since.is_some_and(|at| at <= cutoff || it.condition == Condition::NoLeader)
        };
        let ended: Vec<_> = self.conditions.extract_if(.., has_ended).collect();
        for ActiveCondition { condition, absent_since, .. } in &ended {
            let event = Event::End { condition: condition.clone() };
            self.add_event(absent_since.unwrap_or(cutoff), event, Names::default());
        }
        !ended.is_empty()
    }

    /// Records what is still being held back, before a report or a stop.
    pub fn settle(&mut self, now: i64) {
        self.end_conditions(now);
        self.report_omitted(now);
    }

    /// Compares the wall clock with the uptime. A step of more than a second begins a new file.
    pub fn check_clock(&mut self, now: i64, wall_ms: i64) {
        let step_ms = wall_ms.saturating_sub(self.header.wall_time(now));
        if step_ms.saturating_abs() > 1000 && self.backlog_bytes() <= EVENT_BACKLOG_BYTES {
            self.header.clock_steps_ms = self.header.clock_steps_ms.saturating_add(step_ms);
            self.begin_file(now);
            self.add_event(now, Event::ClockStep { step_ms }, Names::default());
        }
    }

    /// Records a sample. A series that has no measurement is zero.
    pub fn add_sample(&mut self, now: i64, measurements: &[Measurement]) {
        self.renew_allowances(now);
        if self.backlog_bytes() > SAMPLE_BACKLOG_BYTES {
            return;
        }
        if self.current.samples.len() >= self.file_bytes {
            self.begin_file(now);
        }

        // Declare the series that differ from zero for the first time.
        let mut sample = Sample::default();
        let known: HashSet<_> = self.series.iter().map(|(series, _)| &series.name).collect();
        let new = measurements.iter().filter(|it| it.value != 0.0 && !known.contains(&it.name));
        for Measurement { name, is_counter, .. } in new.take(SERIES_MAX.saturating_sub(known.len()))
        {
            let is_in_seconds = series::is_in_seconds(name);
            sample.new_series.push(Series {
                name: name.clone(),
                is_counter: *is_counter,
                is_in_seconds,
            });
        }
        self.series.extend(sample.new_series.iter().map(|series| (series.clone(), 0)));

        // Store only the changes.
        let values: HashMap<_, _> = measurements.iter().map(|it| (&it.name, it.value)).collect();
        for (number, (series, last)) in self.series.iter_mut().enumerate() {
            let value = to_stored(series, values.get(&series.name).copied().unwrap_or_default());
            if value != *last {
                sample.add_change(number, value.wrapping_sub(*last));
                *last = value;
                self.is_urgent |=
                    series.name == series::APPLIED_INDEX || Requests::of(&series.name).is_some();
            }
        }
        self.sampled_at = now;
        self.append(now, &Record::Sample(sample));
    }

    /// Records what the statements have cost since the last call.
    pub fn add_statements(&mut self, now: i64, shapes: &[ShapeTotals<'_>]) {
        if self.backlog_bytes() > SAMPLE_BACKLOG_BYTES {
            return;
        }
        let interval_ms = now.saturating_sub(std::mem::replace(&mut self.statements_at, now));

        // Find the shapes that have run. Totals that have fallen were reset or evicted in between.
        let last_totals = take(&mut self.shape_totals);
        let mut active = Vec::new();
        for shape in shapes {
            let id = rq_history::hash(shape.sql.as_bytes());
            self.shape_totals.insert(id, shape.usage);
            let last = last_totals.get(&id).copied().unwrap_or_default();
            let (earlier, usage) = match shape.usage.increase_since(last) {
                Some(increase) => (last, increase),
                None => (Usage::default(), shape.usage),
            };
            if usage.runs > 0 {
                active.push((Shape { id, earlier }, usage, shape));
            }
        }
        if active.is_empty() {
            return;
        }

        // Keep the shapes that lead by any measure, and add up the others.
        active.sort_by_key(|(_, usage, _)| Reverse(usage.runs));
        let mut notable: Vec<_> = active.iter().take(TOP_SHAPES).map(|(it, ..)| it.id).collect();
        active.sort_by_key(|(_, usage, _)| Reverse(usage.errors));
        let failing = active.iter().take(FAILING_SHAPES).filter(|(_, usage, _)| usage.errors > 0);
        notable.extend(failing.map(|(shape, ..)| shape.id));
        active.sort_by_key(|(_, usage, _)| Reverse(usage.time_us));
        let mut statements = Statements { interval_ms, ..Statements::default() };
        for (rank, (shape, usage, totals)) in active.into_iter().enumerate() {
            if rank >= TOP_SHAPES && !notable.contains(&shape.id) {
                statements.others.add(usage);
                continue;
            }
            let next_number = self.shape_numbers.len();
            let number = *self.shape_numbers.entry(shape.id).or_insert(next_number);
            if number == next_number {
                statements.new_shapes.push(shape);
            }
            statements.add_usage(number, usage);
            if totals.has_compiled && self.named_shapes.insert(shape.id) {
                let text = stored_statement(totals.sql);
                self.append_text(|file| Texts::append_shape(file, shape.id, &text));
            }
        }
        self.append(now, &Record::Statements(statements));
        self.is_urgent = true;
    }

    /// Erases the texts of the files in memory that were begun at or before a wall time.
    pub fn forget_texts(&mut self, now: i64, until_ms: i64) {
        let is_forgotten = |file: &FilePair| {
            crate::format::start_time(&file.samples).is_none_or(|start| start <= until_ms)
        };
        if is_forgotten(&self.current) {
            self.begin_file(now);
        }
        for file in self.closed.iter_mut().filter(|file| is_forgotten(file)) {
            file.texts.clear();
        }
    }

    /// Closes the current file. The next one repeats the conditions and the last sample.
    fn begin_file(&mut self, now: i64) {
        self.append(now, &Record::Continued);
        let next =
            FilePair { number: self.current.number.saturating_add(1), ..FilePair::default() };
        self.closed.push(std::mem::replace(&mut self.current, next));
        self.shape_numbers.clear();
        self.named_shapes.clear();

        let conditions =
            self.conditions.iter().map(|it| (it.condition.clone(), it.since)).collect();
        self.append(now, &Record::Header(Header { conditions, ..self.header.clone() }));

        self.series.retain(|(_, value)| *value != 0);
        let mut baseline = Sample { is_baseline: true, ..Sample::default() };
        for (number, (series, value)) in self.series.iter().enumerate() {
            baseline.new_series.push(series.clone());
            baseline.add_change(number, *value);
        }
        self.append(self.sampled_at, &Record::Sample(baseline));
    }

    /// Begins the next minute or day of the limits on events and on texts, if that is due.
    fn renew_allowances(&mut self, now: i64) {
        if now / DAY_MS > self.day {
            self.day = now / DAY_MS;
            self.daily_bytes = 0;
        }
        if now / MINUTE_MS > self.minute {
            self.minute = now / MINUTE_MS;
            self.event_counts.clear();
            self.report_omitted(now);
        }
    }

    fn report_omitted(&mut self, now: i64) {
        if self.omitted_events > 0 && self.backlog_bytes() <= EVENT_BACKLOG_BYTES {
            let count = take(&mut self.omitted_events);
            self.append(now, &Record::Event(Event::Omitted { count }));
        }
    }

    fn append(&mut self, now: i64, record: &Record) {
        let before = self.current.samples.len();
        record.append_to(&mut self.current.samples, now);
        let added = self.current.samples.len().saturating_sub(before);
        self.daily_bytes = self.daily_bytes.saturating_add(added);
    }

    fn append_text(&mut self, append: impl FnOnce(&mut Vec<u8>)) {
        // The texts must not outgrow the file whose size decides when both are closed.
        let before = self.current.texts.len();
        if self.daily_bytes <= DAILY_BYTES && before < self.file_bytes {
            append(&mut self.current.texts);
            let added = self.current.texts.len().saturating_sub(before);
            self.daily_bytes = self.daily_bytes.saturating_add(added);
        }
    }

    fn backlog_bytes(&self) -> usize {
        self.files().flat_map(|file| [file.samples.len(), file.texts.len()]).sum()
    }
}

/// How many events of a kind are recorded in a minute, if clients can cause them at will.
fn limit_per_minute(event: &Event) -> Option<u32> {
    match event {
        Event::SlowStatement { .. } => Some(5),
        Event::WritesWaited(_) | Event::Succession { .. } | Event::Task { .. } => Some(20),
        Event::SchemaChange { .. } => Some(50),
        _ => None,
    }
}

#[expect(clippy::cast_possible_truncation, reason = "the cast saturates")]
fn to_stored(series: &Series, value: f64) -> i64 {
    let scale = if series.is_in_seconds { MICROSECONDS } else { 1.0 };
    (value * scale).round() as i64
}
