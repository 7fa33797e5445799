//! Condenses the files of one node into the recording of a period, one file at a time.

mod samples;
mod statements;

use std::collections::HashMap;

use self::{
    samples::{FileSamples, Points},
    statements::{Costs, ShapeHistories},
};
use crate::{
    Condition, Event, Gap, GapReason, Membership, Names, Period, Recording, Span, TimedEvent,
    format::{Header, Record, Records, Statements, Texts},
};

/// Records that are further apart than this have a gap between them.
const GAP_MS: i64 = 35_000;
/// Events and gaps this close to the period are kept, because they may explain what is in it.
const CONTEXT_MS: i64 = 120_000;
/// The maximum number of slow statements in a recording, and of all other events.
const EVENTS_MAX: usize = 5000;
/// The number of statements in a recording.
const STATEMENTS_MAX: usize = 50;

/// Reads the files of one node, from the oldest to the newest.
pub struct Reader {
    recording: Recording,
    process: Option<Process>,
    /// When a process last opened the data directory, apart from that of the current file.
    last_start_ms: Option<i64>,
    points: Points,
    histories: ShapeHistories,
    /// The statements of the whole period.
    costs: Costs,
    /// The statements during each overload, by the position of its span.
    overload_costs: HashMap<usize, Costs>,
    /// The position of the latest overload's span.
    last_overload: Option<usize>,
    /// The events that the recording has no capacity for.
    omitted_events: u64,
    /// How many of the recording's events are slow statements.
    slow_statements: usize,
}

/// The process that wrote the last file.
struct Process {
    header: Header,
    /// The uptime and the wall time of the newest record.
    uptime_ms: i64,
    time_ms: i64,
    /// The position of each span that has not ended, with the uptime at its beginning.
    open_spans: Vec<(usize, i64)>,
    end: FileEnd,
}

/// How a file ends.
#[derive(Clone, Copy, PartialEq)]
enum FileEnd {
    Open,
    Torn,
    Continued,
    Copied,
    Stopped,
}

impl Reader {
    /// How long before a period the files are worth reading, for the cause of a slow statement.
    pub const LOOKBACK_MS: i64 = 86_400_000;

    /// A reader that keeps all series, or only those of the charts if it `is_brief`.
    pub fn new(period: Period, is_brief: bool) -> Self {
        Self {
            recording: Recording { period, step_ms: period.step_ms(), ..Recording::default() },
            process: None,
            last_start_ms: None,
            points: Points::new(period, is_brief),
            histories: ShapeHistories::default(),
            costs: Costs::default(),
            overload_costs: HashMap::new(),
            last_overload: None,
            omitted_events: 0,
            slow_statements: 0,
        }
    }

    /// Reads the next pair of files. `texts` is empty if they are missing or not permitted.
    pub fn read(&mut self, samples: &[u8], texts: &[u8]) {
        let Some((header, first_uptime_ms, mut records)) = Records::open(samples) else { return };
        let mut process = self.begin_file(header, first_uptime_ms);
        let mut texts = Texts::decode(texts);
        let mut file_samples = FileSamples::default();
        let mut shape_ids = Vec::new();

        for (offset, uptime_ms, record) in records.by_ref() {
            let time_ms = process.header.wall_time(uptime_ms);
            match record {
                Record::Header(_) => {}
                Record::Sample(sample) => {
                    self.advance(&mut process, uptime_ms);
                    self.points.add(&mut file_samples, sample, uptime_ms, time_ms);
                }
                Record::Statements(statements) => {
                    shape_ids.extend(statements.new_shapes.iter().map(|shape| shape.id));
                    self.histories.define(&statements.new_shapes, &texts);
                    self.add_statements(&statements, &shape_ids, time_ms);
                }
                Record::Event(event) => {
                    self.advance(&mut process, uptime_ms);
                    let names = texts.names.remove(&offset).unwrap_or_default();
                    self.add_event(&mut process, uptime_ms, TimedEvent { time_ms, event, names });
                }
                Record::Continued => process.end = FileEnd::Continued,
            }
        }
        if records.is_torn() && process.end == FileEnd::Open {
            process.end = FileEnd::Torn;
        }
        self.process = Some(process);
    }

    /// Says that the last file was copied from a running process, so that its end means nothing.
    pub fn end_with_copy(&mut self) {
        if let Some(process) = &mut self.process {
            process.end = FileEnd::Copied;
        }
    }

    /// Says when a release without a recorder opened the data directory after the last record.
    pub fn set_last_start(&mut self, time_ms: Option<i64>) {
        self.last_start_ms = time_ms;
    }

    /// Returns the recording. `is_running` says that the last file is that of a running process.
    pub fn finish(mut self, is_running: bool) -> Recording {
        let period = self.recording.period;
        match self.process.take() {
            None => self.add_gap(period, GapReason::BeforeRecords, 0),
            Some(process) if is_running => {
                for (position, _) in process.open_spans {
                    if let Some(span) = self.recording.spans.get_mut(position) {
                        span.is_ongoing = true;
                    }
                }
            }
            Some(process) => {
                let reason = match process.end {
                    FileEnd::Stopped => GapReason::Stopped,
                    FileEnd::Open => GapReason::NoStop,
                    FileEnd::Copied => GapReason::AfterCopy,
                    FileEnd::Torn | FileEnd::Continued => GapReason::Lost,
                };
                self.add_downtime(&process, period.until_ms.max(process.time_ms), reason);
            }
        }

        let Self { mut recording, points, histories, costs, overload_costs, .. } = self;
        for (position, costs) in overload_costs {
            if let Some(span) = recording.spans.get_mut(position) {
                span.statement = costs.culprit(&histories);
            }
        }
        recording.spans.retain(|span| span.period.overlaps(period));
        if self.omitted_events > 0 {
            let event = Event::Omitted { count: self.omitted_events };
            recording.events.push(TimedEvent {
                time_ms: period.until_ms,
                event,
                names: Names::default(),
            });
        }
        recording.statements = costs.ranked(&histories, STATEMENTS_MAX);
        recording.total = costs.total;
        points.finish(&mut recording);
        recording
    }

    /// Connects a file to the previous one, and returns its process.
    fn begin_file(&mut self, header: Header, uptime_ms: i64) -> Process {
        let time_ms = header.wall_time(uptime_ms);
        self.recording.node.clone_from(&header.node);
        if !header.membership.voters.is_empty() && time_ms <= self.recording.period.until_ms {
            self.set_membership(time_ms, header.membership.clone());
        }

        let mut open_spans = Vec::new();
        match self.process.take() {
            None => {
                let since_ms = self.recording.period.since_ms;
                if since_ms < time_ms {
                    self.add_gap(Period::between(since_ms, time_ms), GapReason::BeforeRecords, 0);
                }
            }
            Some(mut previous) if previous.header.started_ms == header.started_ms => {
                self.advance(&mut previous, uptime_ms);
                open_spans = previous.open_spans;
            }
            Some(previous) => {
                let reason = match previous.end {
                    FileEnd::Stopped => GapReason::Stopped,
                    FileEnd::Continued | FileEnd::Copied => GapReason::Lost,
                    _ if previous.header.boot_id != header.boot_id => GapReason::HostRestart,
                    // The damage may hide a shutdown.
                    FileEnd::Torn => GapReason::Lost,
                    FileEnd::Open => GapReason::AbruptEnd,
                };
                self.last_start_ms = header.previous_start_ms;
                self.add_downtime(&previous, time_ms, reason);
            }
        }

        // The header decides which conditions apply, because records may have been lost.
        let conditions = header.conditions.clone();
        open_spans.retain(|(position, since)| {
            let span = self.recording.spans.get(*position);
            span.is_some_and(|span| conditions.contains(&(span.condition.clone(), *since)))
        });
        let mut process = Process { header, uptime_ms, time_ms, open_spans, end: FileEnd::Open };
        for (condition, since) in conditions {
            self.begin_span(&mut process, condition, since);
        }
        process
    }

    fn set_membership(&mut self, time_ms: i64, membership: Membership) {
        let earlier = std::mem::replace(&mut self.recording.membership, membership);
        if self.recording.period.contains(time_ms)
            && earlier.cluster == self.recording.membership.cluster
        {
            self.recording
                .earlier_members
                .extend(earlier.voters.into_iter().chain(earlier.replicas));
        }
    }

    /// Moves on to the time of a record: notices a gap, and extends the open spans.
    fn advance(&mut self, process: &mut Process, uptime_ms: i64) {
        if uptime_ms < process.uptime_ms {
            return;
        }
        let time_ms = process.header.wall_time(uptime_ms);
        if uptime_ms.saturating_sub(process.uptime_ms) > GAP_MS {
            self.add_gap(
                Period::between(process.time_ms, time_ms),
                GapReason::Lost,
                process.uptime_ms,
            );
        }
        process.uptime_ms = uptime_ms;
        process.time_ms = time_ms;
        for (position, since) in &process.open_spans {
            self.set_span_end(*position, time_ms, uptime_ms.saturating_sub(*since));
        }
    }

    /// Adds the gap that follows the last record of a process.
    fn add_downtime(&mut self, process: &Process, until_ms: i64, reason: GapReason) {
        let Process { header, time_ms, uptime_ms, .. } = process;
        let is_later = |start_ms: &i64| *start_ms > header.started_ms.max(*time_ms);
        let Some(start_ms) = self.last_start_ms.filter(is_later) else {
            return self.add_gap(Period::between(*time_ms, until_ms), reason, *uptime_ms);
        };

        // Any number of processes may have run since a shutdown. An abrupt end must not be hidden.
        let mut since_ms = *time_ms;
        if reason != GapReason::Stopped {
            since_ms = start_ms.min(until_ms);
            self.add_gap(Period::between(*time_ms, since_ms), reason, *uptime_ms);
        }
        self.add_gap(Period::between(since_ms, until_ms), GapReason::Unrecorded, 0);
    }

    fn add_gap(&mut self, period: Period, reason: GapReason, uptime_ms: i64) {
        if !period.overlaps(self.recording.period.widened(CONTEXT_MS)) {
            return;
        }
        match self.recording.gaps.last_mut() {
            // Only events were recorded between the two gaps.
            Some(last)
                if (last.reason, reason) == (GapReason::Lost, GapReason::Lost)
                    && last.period.overlaps(period) =>
            {
                last.period = last.period.joined(period);
            }
            _ => self.recording.gaps.push(Gap { period, reason, uptime_ms }),
        }
    }

    fn add_event(&mut self, process: &mut Process, uptime_ms: i64, mut timed: TimedEvent) {
        match &timed.event {
            Event::Begin { condition } => {
                return self.begin_span(process, condition.clone(), uptime_ms);
            }
            Event::End { condition } => {
                if let Some(open) = self.find_open_span(process, condition) {
                    let (position, since) = process.open_spans.remove(open);
                    self.set_span_end(position, timed.time_ms, uptime_ms.saturating_sub(since));
                }
                return;
            }
            Event::Stop { .. } => process.end = FileEnd::Stopped,
            // A process has learned what its predecessor knew.
            Event::Members(membership) if *membership == self.recording.membership => return,
            Event::Members(membership) if timed.time_ms <= self.recording.period.until_ms => {
                self.set_membership(timed.time_ms, membership.clone());
            }
            Event::SchemaChange { proposed_ms, .. } => {
                let applied_ms = std::mem::replace(&mut timed.time_ms, *proposed_ms);
                self.histories.add_schema_change(applied_ms, timed.clone());
            }
            _ => {}
        }
        if !self.recording.period.widened(CONTEXT_MS).contains(timed.time_ms) {
            return;
        }

        // A flood of slow statements must not displace the rarer events.
        let is_slow_statement = matches!(timed.event, Event::SlowStatement { .. });
        let others = self.recording.events.len().saturating_sub(self.slow_statements);
        let kept = if is_slow_statement { self.slow_statements } else { others };
        if kept >= EVENTS_MAX {
            self.omitted_events = self.omitted_events.saturating_add(1);
            return;
        }
        self.slow_statements = self.slow_statements.saturating_add(is_slow_statement.into());
        self.recording.events.push(timed);
    }

    /// The position of a condition in the process's list of open spans.
    fn find_open_span(&self, process: &Process, condition: &Condition) -> Option<usize> {
        process.open_spans.iter().position(|(position, _)| {
            self.recording.spans.get(*position).is_some_and(|span| span.condition == *condition)
        })
    }

    /// Begins a span, unless the condition has an open one.
    fn begin_span(&mut self, process: &mut Process, condition: Condition, since: i64) {
        if self.find_open_span(process, &condition).is_some() {
            return;
        }
        // A condition may be noticed only after later records.
        let time_ms = process.header.wall_time(since);
        let period = Period::between(time_ms, time_ms.max(process.time_ms));
        let duration_ms = process.uptime_ms.saturating_sub(since).max(0);
        if condition == Condition::OVERLOADED {
            self.last_overload = Some(self.recording.spans.len());
        }
        process.open_spans.push((self.recording.spans.len(), since));
        let span = Span { condition, period, duration_ms, is_ongoing: false, statement: None };
        self.recording.spans.push(span);
    }

    fn set_span_end(&mut self, position: usize, time_ms: i64, duration_ms: i64) {
        if let Some(span) = self.recording.spans.get_mut(position) {
            span.period.until_ms = time_ms.max(span.period.since_ms);
            span.duration_ms = duration_ms;
        }
    }

    fn add_statements(&mut self, statements: &Statements, shape_ids: &[u64], time_ms: i64) {
        let interval = Period::between(time_ms.saturating_sub(statements.interval_ms), time_ms);
        let usages = statements.usages(shape_ids);
        self.histories.add(&usages, interval);

        // An interval that only touches a period has no statement of that period.
        let interior = interval.widened(-1);
        if interior.overlaps(self.recording.period) {
            self.costs.add(&usages, statements.others, interval);
        }

        // An overload is noticed after a second or two, and then ends an interval of ordinary work.
        let middle_ms = interior.since_ms.midpoint(interior.until_ms);
        if let Some(position) = self.last_overload
            && let Some(span) = self.recording.spans.get(position)
            && span.period.overlaps(Period::between(interior.since_ms, middle_ms))
            && span.period.overlaps(self.recording.period)
        {
            self.overload_costs.entry(position).or_default().add(
                &usages,
                statements.others,
                interval,
            );
        }
    }
}
