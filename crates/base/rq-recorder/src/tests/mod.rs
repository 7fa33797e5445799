//! Records simulated nights, and checks the reports on them.

mod findings;
mod storage;
mod ten_days;

use crate::{
    Condition, Event, FilePair, Journal, MemberRecords, Names, Period, Reader, Recording, Report,
    SchemaAction, ShapeTotals, Usage,
    format::Header,
    series::{self, Measurement},
};

const SECOND: i64 = 1000;
const MINUTE: i64 = 60 * SECOND;
const HOUR: i64 = 60 * MINUTE;
const NIGHT: Period = Period { since_ms: 0, until_ms: 2 * HOUR };
const LOOKUP: &str = "SELECT * FROM orders WHERE customer = ?";

/// A node with a simulated clock, which serves ten requests a second.
struct Node {
    id: &'static str,
    journal: Journal,
    /// The files of earlier processes, and the closed ones of the current process.
    disk: Vec<FilePair>,
    started_ms: i64,
    uptime_ms: i64,
    served: f64,
    failed: f64,
    failed_logins: f64,
    lookups: Usage,
    /// What each further second adds.
    failures_per_second: f64,
    steps_per_lookup: u64,
    microseconds_per_step: u64,
    /// Each condition, with the time for which it has applied when it is noticed.
    conditions: Vec<(Condition, i64)>,
}

impl Node {
    fn start(id: &'static str, started_ms: i64, boot: &str) -> Self {
        Self::start_after(None, id, started_ms, boot)
    }

    fn start_after(
        previous_start_ms: Option<i64>,
        id: &'static str,
        started_ms: i64,
        boot: &str,
    ) -> Self {
        let header = Header {
            previous_start_ms,
            node: id.to_owned(),
            boot_id: Some(boot.to_owned()),
            started_ms,
            ..Header::default()
        };
        Self {
            id,
            journal: Journal::new(header, "1".to_owned(), 4096),
            disk: Vec::new(),
            started_ms,
            uptime_ms: 0,
            served: 0.0,
            failed: 0.0,
            failed_logins: 0.0,
            lookups: Usage::default(),
            failures_per_second: 0.0,
            steps_per_lookup: 100,
            microseconds_per_step: 1,
            conditions: Vec::new(),
        }
    }

    fn run(&mut self, duration_ms: i64) -> &mut Self {
        for _ in 0..duration_ms / SECOND {
            self.uptime_ms += SECOND;
            self.served += 10.0 - self.failures_per_second;
            self.failed += self.failures_per_second;
            self.lookups.add(Usage {
                runs: 1,
                time_us: self.steps_per_lookup * self.microseconds_per_step,
                steps: self.steps_per_lookup,
                errors: 0,
            });

            let has_changed = self.journal.set_conditions(self.uptime_ms, self.conditions.clone());
            if has_changed || self.uptime_ms % MINUTE == 0 {
                let shape = ShapeTotals { sql: LOOKUP, has_compiled: true, usage: self.lookups };
                self.journal.add_statements(self.uptime_ms, &[shape]);
            }
            if self.uptime_ms % (10 * SECOND) == 0 {
                let name = series::FAILED_LOGINS.to_owned();
                let logins = Measurement { name, is_counter: true, value: self.failed_logins };
                let samples = [requests("2xx", self.served), requests("5xx", self.failed), logins];
                self.journal.add_sample(self.uptime_ms, &samples);
                self.write_closed_files();
            }
        }
        self
    }

    fn write_closed_files(&mut self) {
        let mut files: Vec<_> = self.journal.files().cloned().collect();
        files.pop();
        if let Some(last) = files.last() {
            self.journal.release(last.number);
        }
        self.disk.extend(files);
    }

    fn emit(&mut self, event: Event) -> &mut Self {
        self.journal.add_event(self.uptime_ms, event, Names::default());
        self
    }

    fn suffer(&mut self, condition: Condition, duration_ms: i64) -> &mut Self {
        self.suffer_since(condition, 0, duration_ms)
    }

    fn suffer_since(&mut self, condition: Condition, age_ms: i64, duration_ms: i64) -> &mut Self {
        self.conditions.push((condition, age_ms));
        self.run(duration_ms).conditions.clear();
        self
    }

    /// Ends the process, and starts another after a while.
    fn restart(&mut self, downtime_ms: i64, boot: &str) -> &mut Self {
        let now_ms = self.started_ms + self.uptime_ms + downtime_ms;
        let next = Self::start_after(Some(self.started_ms), self.id, now_ms, boot);
        *self = Self { disk: self.files(), ..next };
        self
    }

    fn files(&self) -> Vec<FilePair> {
        self.disk.iter().chain(self.journal.files()).cloned().collect()
    }

    fn records(&self) -> MemberRecords {
        MemberRecords::new(self.id.to_owned(), Ok(read(&self.files(), NIGHT)))
    }
}

fn requests(status: &str, value: f64) -> Measurement {
    let name = format!(r#"rq_http_requests_total{{endpoint="query",status="{status}"}}"#);
    Measurement { name, is_counter: true, value }
}

fn read(files: &[FilePair], period: Period) -> Recording {
    let mut reader = Reader::new(period, false);
    for file in files {
        reader.read(&file.samples, &file.texts);
    }
    reader.finish(true)
}

fn report(nodes: &[&Node]) -> Report {
    Report::new(NIGHT, nodes.iter().map(|node| node.records()).collect())
}

fn summaries(report: &Report) -> Vec<&str> {
    report.incidents.iter().map(|incident| incident.summary.as_str()).collect()
}

fn elected(term: u64, leader: &str, previous: &str) -> Event {
    Event::Leader {
        term,
        leader: leader.to_owned(),
        previous: Some((term - 1, previous.to_owned())),
    }
}

fn link_to(member: &str) -> Condition {
    Condition::LinkBroken { member: member.to_owned() }
}

fn drop_index(node: &mut Node, table: &str) {
    let event = Event::SchemaChange {
        index: 5012,
        proposed_ms: node.started_ms + node.uptime_ms,
        action: SchemaAction::Dropped,
        object_type: "index".to_owned(),
    };
    let names = Names {
        object: Some("by_customer".to_owned()),
        table: Some(table.to_owned()),
        ..Names::default()
    };
    node.journal.add_event(node.uptime_ms, event, names);
}
