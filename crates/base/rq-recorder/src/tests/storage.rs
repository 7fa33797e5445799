//! What is stored, within which limits, and what damage does to it. The last test fuzzes the decoder.

use rq_health::ImpairmentKind;
use rq_history::frame;

use super::{
    HOUR, MINUTE, NIGHT, Node, SECOND, drop_index, elected, link_to, read, report, requests,
};
use crate::{
    Condition, Event, FilePair, GapReason, Journal, MemberRecords, Names, Period, Report,
    ShapeTotals, Usage,
    format::{self, Header},
};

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
    let usage = Usage { runs: 1, time_us: 1, steps: 0, errors: 0 };
    node.journal
        .add_statements(MINUTE, &[ShapeTotals { sql: "my secret", has_compiled: false, usage }]);
    let has = |bytes: &[u8], word| String::from_utf8_lossy(bytes).contains(word);

    let [file] = &node.files()[..] else { panic!() };
    assert!(has(&file.texts, "orders") && !has(&file.samples, "orders"));
    assert!(!has(&file.texts, "secret"));
    node.journal.forget_texts(MINUTE, MINUTE);
    assert!(node.files().iter().all(|file| file.texts.is_empty()));
}

#[test]
fn no_definition_is_stored() {
    for (sql, stored) in [
        ("CREATE TABLE patients (diagnosis TEXT)", "CREATE TABLE patients …"),
        ("create table copy as select diagnosis FROM patients", "create table copy …"),
        ("PRAGMA key = swordfish", "PRAGMA key …"),
        ("PRAGMA main.table_info(patients)", "PRAGMA main.table_info …"),
        ("CREATE INDEX i ON patients(diagnosis)", "CREATE INDEX i ON patients …"),
        ("SELECT max(a) AS b; CREATE VIEW v AS SELECT a", "SELECT max(a) AS b; CREATE VIEW v …"),
        ("CREATE TRIGGER t DELETE ON u BEGIN SELECT a; END", "CREATE TRIGGER t DELETE ON u …"),
        ("ALTER TABLE patients ADD diagnosis", "ALTER TABLE patients …"),
        (r#"SELECT "create", count(*) FROM t"#, r#"SELECT "create", count(*) FROM t"#),
    ] {
        let mut node = Node::start("a", 0, "boot");
        let usage = Usage { runs: 1, time_us: 1, steps: 0, errors: 0 };
        node.journal.add_statements(SECOND, &[ShapeTotals { sql, has_compiled: true, usage }]);
        let names = Names { last_statement: Some(sql.to_owned()), ..Names::default() };
        node.journal.add_event(SECOND, Event::SlowStatement { duration_ms: 1 }, names);

        let recording = read(&node.files(), NIGHT);
        assert_eq!(recording.statements[0].sql.as_deref(), Some(stored));
        assert_eq!(recording.events[1].names.last_statement.as_deref(), Some(stored));
    }
}

#[test]
fn the_twenty_costliest_and_the_twenty_most_frequent_shapes_are_kept_and_the_rest_is_summed() {
    // The shapes with the most time have the fewest runs.
    let texts: Vec<_> = (1..=45).map(|number| format!("SELECT c{number}")).collect();
    let shapes = (1..).zip(&texts).map(|(runs, sql)| {
        let usage = Usage { runs, time_us: 1000 - runs, steps: 1, errors: 0 };
        ShapeTotals { sql, has_compiled: true, usage }
    });
    let mut node = Node::start("a", 0, "boot");
    node.journal.add_statements(MINUTE, &shapes.collect::<Vec<_>>());

    let recording = read(&node.files(), NIGHT);
    let kept: Vec<_> = recording.statements.iter().map(|it| it.usage.runs).collect();
    assert_eq!(kept, (1..=20).chain(26..=45).collect::<Vec<_>>());
    assert_eq!((recording.total.runs, recording.total.steps), ((1..=45).sum(), 45));
}

#[test]
fn events_that_are_too_frequent_or_overflow_the_queue_are_counted() {
    let mut node = Node::start("a", 0, "boot");
    let slow = Event::SlowStatement { duration_ms: 2000 };
    for _ in 0..12 {
        node.emit(slow.clone());
    }
    node.journal.count_omitted(100);
    node.run(MINUTE).emit(slow.clone());

    let events: Vec<_> = read(&node.files(), NIGHT).events.into_iter().map(|it| it.event).collect();
    assert_eq!(
        events[1..],
        [vec![slow.clone(); 5], vec![Event::Omitted { count: 107 }, slow]].concat()
    );
    let lines = report(&[&node]).events;
    assert!(lines.iter().any(|line| line.text == "a had more events than it records"));
}

#[test]
fn beyond_8_mib_in_a_day_texts_are_omitted_until_the_next_day() {
    let mut node = Node::start("a", 0, "boot");
    let stores_texts = |node: &mut Node| {
        drop_index(node, "orders");
        !node.journal.files().last().unwrap().texts.is_empty()
    };
    let fill_to = |node: &mut Node, bytes: usize| {
        while node.disk.iter().map(|file| file.samples.len()).sum::<usize>() < bytes {
            node.emit(Event::Start { version: "x".repeat(100 << 10) }).run(10 * SECOND);
        }
    };

    fill_to(&mut node, 7 << 20);
    assert!(stores_texts(&mut node));
    fill_to(&mut node, 8 << 20);
    assert!(!stores_texts(&mut node));
    node.uptime_ms = 24 * HOUR;
    assert!(stores_texts(&mut node));
}

/// These bytes are a stored format. The frame of kind 99 and the unknown event stand for a later release.
#[test]
fn the_first_format_stays_readable() {
    let records: [(u64, &[u8]); 6] = [
        (0, b"\x01{\"node\":\"a\",\"started_ms\":1000,\"new\":1}"),
        (5, b"\x63anything"),
        (6, b"\x04{\"type\":\"new\"}"),
        (7, b"\x04{\"type\":\"begin\",\"condition\":{\"type\":\"impaired\",\"kind\":\"disk_full\"}}"),
        (9000, b"\x02\x0a\x05\x0a\x01n\x10\x01\x12\x01\x01\x1a\x01\x0e"),
        (9000, b"\x03\x08\x64\x12\x0b\x09\x01\0\0\0\0\0\0\0\x12\0\x22\x04\0\x02\x03\x04"),
    ];
    let samples = records.iter().flat_map(|(time, it)| frame::encode(*time, it).unwrap()).collect();
    let texts = frame::encode(1, b"\x06SELECT ?").unwrap();

    let recording = read(&[FilePair { number: 0, samples, texts }], NIGHT);
    assert_eq!(recording.series["n"][0], 7.0);
    assert_eq!(recording.spans[0].period, Period::between(1007, 10_000));
    assert_eq!(recording.statements[0].sql.as_deref(), Some("SELECT ?"));
    assert_eq!(recording.total, Usage { runs: 2, time_us: 3, steps: 4, errors: 0 });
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
