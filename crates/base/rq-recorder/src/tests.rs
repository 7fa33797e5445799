//! Records simulated nights, and checks the reports on them. The last test fuzzes the decoder.

use rq_health::ImpairmentKind;
use rq_history::frame;

use crate::{
    Blocker, Cause, Condition, Ending, Event, FilePair, GapReason, Journal, MemberRecords,
    Membership, Names, Period, Reader, Recording, Report, SchemaAction, ShapeTotals, Usage, Wait,
    format::{self, Header},
    series::Measurement,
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
    lookups: Usage,
    /// What each further second adds.
    failures_per_second: f64,
    steps_per_lookup: u64,
    conditions: Vec<Condition>,
}

impl Node {
    fn start(id: &'static str, started_ms: i64, boot: &str) -> Self {
        let header = Header {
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
            lookups: Usage::default(),
            failures_per_second: 0.0,
            steps_per_lookup: 100,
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
                time_us: self.steps_per_lookup,
                steps: self.steps_per_lookup,
            });

            let has_changed = self.journal.set_conditions(self.uptime_ms, self.conditions.clone());
            if has_changed || self.uptime_ms % MINUTE == 0 {
                let shape = ShapeTotals { sql: LOOKUP, has_compiled: true, usage: self.lookups };
                self.journal.add_statements(self.uptime_ms, &[shape]);
            }
            if self.uptime_ms % (10 * SECOND) == 0 {
                let samples = [requests("2xx", self.served), requests("5xx", self.failed)];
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
        self.conditions.push(condition);
        self.run(duration_ms).conditions.clear();
        self
    }

    /// Ends the process, and starts another after a while.
    fn restart(&mut self, downtime_ms: i64, boot: &str) -> &mut Self {
        let next = Self::start(self.id, self.started_ms + self.uptime_ms + downtime_ms, boot);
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

#[test]
fn a_quiet_night_has_no_incident_and_loses_no_request_between_files() {
    let mut node = Node::start("a", 0, "boot");
    node.run(2 * HOUR);
    assert!(node.disk.len() > 3, "several files were begun");

    let report = report(&[&node]);
    assert_eq!((summaries(&report), &report.gaps[..]), (vec![], &[][..]));
    assert_eq!(report.charts.requests, [Some(10.0); 360]);
    assert_eq!(report.statements[0].usage, node.lookups);
}

#[test]
fn a_schema_change_is_named_only_if_it_concerns_the_statement_and_its_steps_rose() {
    for (table, steps, is_named) in
        [("orders", 5000, true), ("customer_notes", 5000, false), ("orders", 500, false)]
    {
        let mut node = Node::start("a", 0, "boot");
        drop_index(node.run(10 * MINUTE), table);
        node.steps_per_lookup = steps;
        node.run(HOUR).suffer(Condition::OVERLOADED, 5 * MINUTE).run(MINUTE);

        let report = report(&[&node]);
        let change = ", after entry 5012 dropped the index by_customer of orders";
        assert_eq!(
            summaries(&report),
            [format!("a was overloaded{}", if is_named { change } else { "" })]
        );
        let statement = report.incidents[0].statement.as_ref().unwrap();
        assert_eq!(statement.sql.as_deref(), Some(LOOKUP));
        let rise = statement
            .slowdown
            .as_ref()
            .map(|it| (it.before.steps_per_run(), it.after.steps_per_run()));
        assert_eq!(rise, (steps == 5000).then_some((100.0, 5000.0)));
    }
}

#[test]
fn an_election_is_explained_only_by_the_old_leader() {
    let elect = |cause: Option<Cause>| {
        let [mut old, mut new] = ["a", "b"].map(|id| Node::start(id, 0, "boot"));
        old.run(HOUR);
        if let Some(cause) = cause {
            old.emit(Event::Succession { term: 7, cause });
        }
        old.run(SECOND).emit(elected(8, "b", "a")).run(MINUTE);
        new.run(HOUR).emit(Event::Succession { term: 7, cause: Cause::LeaderSilent });
        new.emit(elected(8, "b", "a")).run(MINUTE);
        (old, new)
    };
    let moved = "leadership moved from a to b (term 8)";

    let (old, new) = elect(Some(Cause::DiskStalled));
    assert_eq!(
        summaries(&report(&[&old, &new])),
        [format!("{moved}, because the disk of a stalled")]
    );
    let without_old = format!("{moved}; cause unknown, because the records of a are missing");
    assert_eq!(summaries(&report(&[&new])), [without_old]);

    let (old, new) = elect(None);
    assert_eq!(summaries(&report(&[&old, &new])), [format!("{moved}; cause unknown")]);
    let (old, new) = elect(Some(Cause::Requested));
    assert_eq!(summaries(&report(&[&old, &new])), [""; 0]);
}

#[test]
fn a_broken_link_is_an_incident_unless_its_member_was_shut_down() {
    let [mut one, mut other] = ["a", "b"].map(|id| Node::start(id, 0, "boot"));
    one.run(10 * MINUTE).suffer(link_to("b"), 20 * MINUTE).run(30 * MINUTE);
    one.suffer(link_to("b"), 3 * MINUTE).run(MINUTE);
    other
        .run(10 * MINUTE)
        .emit(Event::Stop { is_failure: false })
        .restart(20 * MINUTE, "later")
        .run(HOUR);

    let report = report(&[&one, &other]);
    assert_eq!(summaries(&report), ["a could not reach b"]);
    assert_eq!(
        report.incidents[0].period,
        Period::between(HOUR + SECOND, HOUR + 3 * MINUTE + SECOND)
    );
    assert_eq!(report.gaps[0].text, "b has no records: it was shut down");
}

#[test]
fn a_link_that_breaks_soon_after_a_restart_is_an_incident() {
    let [mut one, mut other] = ["a", "b"].map(|id| Node::start(id, 0, "boot"));
    one.run(10 * MINUTE + 25 * SECOND).suffer(link_to("b"), 20 * SECOND).run(HOUR);
    other
        .run(10 * MINUTE)
        .emit(Event::Stop { is_failure: false })
        .restart(SECOND, "boot")
        .run(HOUR);
    assert_eq!(summaries(&report(&[&one, &other])), ["a could not reach b"]);
}

#[test]
fn an_upgrade_from_a_release_without_records_is_a_gap_and_no_incident() {
    let mut upgraded = Node::start("a", 0, "boot");
    upgraded
        .run(10 * MINUTE)
        .emit(elected(8, "a", "b"))
        .suffer(link_to("b"), 20 * SECOND)
        .run(HOUR);
    let mut last = Node::start("b", 10 * MINUTE + 20 * SECOND, "boot");
    last.emit(elected(8, "a", "b")).run(HOUR);

    let report = report(&[&upgraded, &last]);
    assert_eq!(summaries(&report), [""; 0]);
    assert!(report.events.iter().any(|line| line.text.ends_with("before the records of b begin")));
    assert_eq!(report.gaps.len(), 1);
}

#[test]
fn an_outage_is_an_incident_even_if_no_request_fails() {
    let mut node = Node::start("a", 0, "boot");
    node.suffer(Condition::NoLeader, MINUTE).run(10 * MINUTE);
    node.suffer(Condition::NoLeader, 10 * SECOND).emit(Event::Pause { duration_ms: 3000 });
    node.run(10 * MINUTE).suffer(Condition::NoLeader, MINUTE).run(10 * MINUTE);
    node.emit(Event::Pause { duration_ms: 20_000 }).run(MINUTE);
    assert_eq!(
        summaries(&report(&[&node])),
        ["a knew no leader", "the process of a did not run for 20.0 s"]
    );
}

#[test]
fn a_member_that_was_removed_during_the_period_is_missing() {
    let of = |ids: &[&str]| Membership {
        voters: ids.iter().map(|id| (*id).to_owned()).collect(),
        ..Membership::default()
    };
    let mut node = Node::start("a", 0, "boot");
    node.journal.set_membership(0, of(&["a", "b"]));
    node.run(HOUR).journal.set_membership(HOUR, of(&["a"]));
    assert_eq!(report(&[node.run(HOUR)]).gaps[0].text, "b is missing: its records were not read");

    let later = read(&node.files(), Period::between(HOUR + MINUTE, 2 * HOUR));
    assert!(!later.earlier_members.contains("b"));
}

#[test]
fn a_crash_loop_is_one_incident_that_begins_with_the_first_crash() {
    let mut node = Node::start("a", 0, "boot");
    node.run(30 * MINUTE);
    for _ in 0..20 {
        node.restart(5 * SECOND, "boot").run(10 * SECOND);
    }
    node.run(30 * MINUTE).restart(MINUTE, "another");

    let report = report(&[&node]);
    assert_eq!(
        summaries(&report),
        ["a ended abruptly (20 times)", "a ended abruptly, and its host restarted"]
    );
    let timeline = &report.incidents[0].timeline;
    assert_eq!(timeline[0].time_ms, 30 * MINUTE);
    assert_eq!(timeline[0].details, ["it had run for 30 min at its last record"]);
    assert!(timeline.len() <= 8, "{timeline:?}");
}

#[test]
fn thresholds_separate_incidents_from_noise() {
    let mut node = Node::start("a", 0, "boot");
    for (waited_ms, failures_per_second) in [(5000, 0.1), (5001, 0.0), (1000, 0.2)] {
        let wait = Wait {
            blocker: Blocker::Transaction,
            held_ms: 6000,
            idle_ms: 0,
            waited_ms,
            writes: 2,
            ending: Ending::Committed,
        };
        node.run(10 * MINUTE).emit(Event::WritesWaited(wait)).run(10 * MINUTE);
        node.failures_per_second = failures_per_second;
        node.run(5 * MINUTE).failures_per_second = 0.0;
    }
    let report = report(&[&node]);
    let [wait, failures] = summaries(&report)[..] else { panic!("{:?}", report.incidents) };
    assert_eq!(wait, "writes waited up to 5.0 s for a transaction");
    assert!(failures.ends_with("requests to a failed"), "{failures}");
}

#[test]
fn a_step_of_the_clock_is_neither_an_incident_nor_a_gap_nor_a_change_of_rate() {
    for step_ms in [20 * MINUTE, -20 * MINUTE] {
        let mut node = Node::start("a", 0, "boot");
        node.run(HOUR).journal.check_clock(HOUR, HOUR + step_ms);
        node.run(30 * MINUTE);

        let report = report(&[&node]);
        assert_eq!((summaries(&report), &report.gaps[..]), (vec![], &[][..]));
        assert!(report.events.iter().any(|line| line.text.starts_with("the clock of a was set")));
        assert!(report.charts.requests.iter().flatten().all(|rate| *rate == 10.0));
    }
}

#[test]
fn a_missing_or_damaged_file_is_a_gap_and_no_abrupt_end() {
    let full_disk = Condition::Impaired { kind: ImpairmentKind::DiskFull };
    let mut node = Node::start("a", 0, "boot");
    node.run(MINUTE).suffer(full_disk, HOUR).run(MINUTE).emit(Event::Stop { is_failure: false });
    let mut files = node.restart(SECOND, "boot").files();
    let stopped = files.len() - 2;
    *files[stopped].samples.last_mut().unwrap() ^= 1;
    files.remove(1);

    let recording = read(&files, NIGHT);
    let reasons: Vec<_> = recording.gaps.iter().map(|gap| gap.reason).collect();
    assert_eq!(reasons, [GapReason::Lost; 2]);
    assert_eq!(recording.spans[0].duration_ms, HOUR);

    // Each file knows the conditions that began before it.
    assert_eq!(read(&files[1..], NIGHT).spans, recording.spans);
}

#[test]
fn a_hung_disk_costs_samples_before_events_and_bounded_memory() {
    let mut journal = Journal::new(Header::default(), String::new(), 64 << 10);
    let bytes = |journal: &Journal| journal.files().map(|file| file.samples.len()).sum::<usize>();
    for step in 1..50_000 {
        journal.add_sample(i64::from(step) * 10 * SECOND, &[requests("2xx", step.into())]);
    }
    let with_samples = bytes(&journal);
    for _ in 0..50_000 {
        journal.add_event(0, Event::Pause { duration_ms: 1 }, Names::default());
    }
    assert!(with_samples < 800 << 10 && (1 << 20..1030 << 10).contains(&bytes(&journal)));
}

#[test]
fn texts_are_only_in_their_own_files_and_can_be_forgotten() {
    let mut node = Node::start("a", 0, "boot");
    drop_index(node.run(MINUTE), "orders");
    let usage = Usage { runs: 1, time_us: 1, steps: 0 };
    node.journal
        .add_statements(MINUTE, &[ShapeTotals { sql: "my secret", has_compiled: false, usage }]);
    let has = |bytes: &[u8], word| String::from_utf8_lossy(bytes).contains(word);

    let [file] = &node.files()[..] else { panic!() };
    assert!(has(&file.texts, "orders") && !has(&file.samples, "orders"));
    assert!(!has(&file.texts, "secret"));
    node.journal.forget_texts(MINUTE, MINUTE);
    assert!(node.files().iter().all(|file| file.texts.is_empty()));
}

/// These bytes are a stored format. The frame of kind 99 and the unknown event stand for a later release.
#[test]
fn the_first_format_stays_readable() {
    let records: [(u64, &[u8]); 6] = [
        (0, b"\x01{\"node\":\"a\",\"started_ms\":1000,\"new\":1}"),
        (5, b"\x63anything"),
        (6, b"\x04{\"type\":\"new\"}"),
        (7, b"\x04{\"type\":\"begin\",\"condition\":{\"type\":\"impaired\",\"kind\":\"disk_full\"}}"),
        (9000, b"\x02\x0a\x05\x0a\x01n\x10\x01\x12\x01\x00\x1a\x01\x0e"),
        (9000, b"\x03\x08\x64\x12\x13\x09\x01\0\0\0\0\0\0\0\x12\0\x1a\x06\x08\x02\x10\x03\x18\x04"),
    ];
    let samples = records.iter().flat_map(|(time, it)| frame::encode(*time, it).unwrap()).collect();
    let texts = frame::encode(1, b"\x06SELECT ?").unwrap();

    let recording = read(&[FilePair { number: 0, samples, texts }], NIGHT);
    assert_eq!(recording.series["n"][0], 7.0);
    assert_eq!(recording.spans[0].period, Period::between(1007, 10_000));
    assert_eq!(recording.statements[0].sql.as_deref(), Some("SELECT ?"));
    assert_eq!(recording.total, Usage { runs: 2, time_us: 3, steps: 4 });
}

#[test]
fn no_bytes_make_the_decoder_or_the_findings_panic() {
    let seed = std::env::var("RQ_SEED").ok().and_then(|seed| seed.parse().ok()).unwrap_or(1);
    println!("RQ_SEED={seed}");
    let mut random = fastrand::Rng::with_seed(seed);

    let mut node = Node::start("a", 0, "boot");
    drop_index(node.run(2 * MINUTE), "orders");
    node.steps_per_lookup = 9000;
    node.failures_per_second = 1.0;
    node.suffer(Condition::OVERLOADED, 2 * MINUTE).emit(elected(2, "a", "a"));
    node.emit(Event::Pause { duration_ms: 3000 })
        .restart(MINUTE, "boot")
        .suffer(link_to("a"), MINUTE);

    for _ in 0..1500 {
        let mut files = node.files();
        for file in &mut files {
            file.samples = mutate(&file.samples, &mut random);
            file.texts = mutate(&file.texts, &mut random);
            format::thin_out(&file.samples, random.i64(..));
            format::for_each_sample(&file.samples, |_, values| values.for_each(drop));
        }
        let period = if random.bool() {
            NIGHT
        } else {
            Period { since_ms: extreme(&mut random), until_ms: extreme(&mut random) }
        };
        let members = vec![MemberRecords::new("a".to_owned(), Ok(read(&files, period)))];
        Report::new(period, members);
    }
}

fn extreme(random: &mut fastrand::Rng) -> i64 {
    let any = random.i64(..);
    random.choice([i64::MIN, -1, 0, i64::MAX, any]).unwrap()
}

/// Changes some frames. Their checksums stay valid, so that the changes reach the decoder.
fn mutate(mut file: &[u8], random: &mut fastrand::Rng) -> Vec<u8> {
    let mut mutated = Vec::new();
    while let Some((mut number, payload)) = frame::decode(&mut file) {
        let mut payload = payload.to_vec();
        let at = random.usize(..payload.len());
        match random.u8(..40) {
            0 => number = extreme(random).cast_unsigned(),
            1 => payload[at] = random.u8(..),
            2 => payload.truncate(at),
            3 => drop(payload.splice(at..at, [0xff; 8])),
            4 => payload[0] = random.u8(..8),
            5 => continue,
            // Makes a number in JSON huge.
            6..10 if let Some(digit) = payload[at..].iter().position(u8::is_ascii_digit) => {
                payload.splice(at + digit..=at + digit, extreme(random).to_string().bytes());
            }
            _ => {}
        }
        mutated.extend(frame::encode(number, &payload).unwrap());
    }
    if random.u8(..10) == 0 {
        mutated.truncate(random.usize(..=mutated.len()));
    }
    mutated
}
