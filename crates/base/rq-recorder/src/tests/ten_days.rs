//! Ten days of three busy nodes fit in the default limit, and a report finds the one incident in them.
//!
//! The test records six hours, and scales their size. With `RQ_TEST_TEN_DAYS=DIR`, it records all ten
//! days and keeps them, so that a report can be timed:
//!
//! ```sh
//! rqctl report --dir DIR/a --dir DIR/b --dir DIR/c --since 2026-01-01T00:00Z --until 2026-01-10T23:59Z
//! ```

use std::{
    env, fs,
    path::{Path, PathBuf},
};

use super::{HOUR, MINUTE, link_to, read, requests, summaries};
use crate::{
    Event, FilePair, Journal, MemberRecords, Names, Period, Report, SAMPLE_INTERVAL_MS,
    ShapeTotals, Usage,
    format::{self, Header},
    retention,
    series::Measurement,
};

/// 2026-01-01T00:00Z.
const START_MS: i64 = 1_767_225_600_000;
const TEN_DAYS_MS: i64 = 240 * HOUR;
/// The default of `-limit-recorder-bytes`.
const LIMIT_BYTES: u64 = 32 << 20;

/// How many series of a busy leader change by up to this much in each sample.
const SERIES: [(usize, u32); 4] = [(150, 0), (40, 60), (50, 8000), (20, 1_000_000)];
/// The number of statement shapes, of which each minute records up to 40.
const SHAPES: usize = 60;

#[test]
fn ten_days_of_three_busy_nodes_fit_and_their_incident_is_found() {
    let directory = env::var_os("RQ_TEST_TEN_DAYS").map(PathBuf::from);
    let duration_ms = if directory.is_some() { TEN_DAYS_MS } else { 6 * HOUR };
    let period = Period::between(START_MS, START_MS + duration_ms);
    let fault = Period::between(duration_ms / 2, duration_ms / 2 + 10 * MINUTE);

    let members = [("a", Some(fault)), ("b", None), ("c", None)].map(|(id, fault)| {
        let files = record(id, duration_ms, fault);
        let lengths = files.iter().flat_map(|file| [file.samples.len(), file.texts.len()]);
        let bytes: u64 = lengths.map(|length| retention::allocated_bytes(length as u64)).sum();
        let scaled = bytes * (TEN_DAYS_MS / duration_ms).unsigned_abs();
        println!("ten days of {id} take {scaled} bytes");
        assert!(scaled <= LIMIT_BYTES, "{scaled}");

        if let Some(directory) = &directory {
            write(&directory.join(id), &files);
        }
        MemberRecords::new(id.to_owned(), Ok(read(&files, period)))
    });

    let report = Report::new(period, members.into());
    assert_eq!((summaries(&report), &report.gaps[..]), (vec!["a could not reach b"], &[][..]));
    assert_eq!(report.incidents[0].period.since_ms, START_MS + fault.since_ms);
}

/// The files of a busy node, whose link to `b` is broken at the uptimes of `fault`.
fn record(id: &str, duration_ms: i64, fault: Option<Period>) -> Vec<FilePair> {
    let header = Header { node: id.to_owned(), started_ms: START_MS, ..Header::default() };
    let mut journal = Journal::new(header, "1".to_owned(), retention::file_bytes(LIMIT_BYTES));
    let mut random = fastrand::Rng::with_seed(1);

    let increases: Vec<_> = SERIES.iter().flat_map(|(count, most)| vec![*most; *count]).collect();
    let series = |number| Measurement {
        name: format!(r#"rq_a_typical_name{{with="a label",number="{number}"}}"#),
        is_counter: number % 3 != 0,
        value: 1000.0,
    };
    let mut measurements: Vec<_> = (0..increases.len()).map(series).collect();
    measurements[increases.len() - 1] = requests("2xx", 0.0);
    let sql = |number| format!("SELECT {}id FROM t{number} WHERE id = ?", "a_column, ".repeat(12));
    let texts: Vec<_> = (0..SHAPES).map(sql).collect();
    let totals = |sql| ShapeTotals { sql, has_compiled: true, usage: Usage::default() };
    let mut shapes: Vec<_> = texts.iter().map(String::as_str).map(totals).collect();

    let mut files = Vec::new();
    for now in (1..=duration_ms / SAMPLE_INTERVAL_MS).map(|count| count * SAMPLE_INTERVAL_MS) {
        let is_broken = fault.is_some_and(|fault| fault.contains(now));
        journal.set_conditions(now, if is_broken { vec![(link_to("b"), 0)] } else { Vec::new() });
        for (measurement, most) in measurements.iter_mut().zip(&increases) {
            measurement.value += f64::from(random.u32(most / 2..=*most));
        }
        journal.add_sample(now, &measurements);

        if now % MINUTE == 0 {
            for shape in &mut shapes {
                let runs = random.u64(100..5000);
                shape.usage.add(Usage {
                    runs,
                    time_us: runs * random.u64(50..900),
                    steps: runs * 200,
                    errors: 0,
                });
            }
            journal.add_statements(now, &shapes);
        }

        // Take the closed files, as the writer does.
        while journal.files().count() > 1 {
            let closed = journal.files().next().unwrap().clone();
            journal.release(closed.number);
            files.push(closed);
        }
    }
    journal.add_event(duration_ms, Event::Stop { is_failure: false }, Names::default());
    files.extend(journal.files().cloned());
    files
}

fn write(directory: &Path, files: &[FilePair]) {
    fs::create_dir_all(directory).unwrap();
    for FilePair { number, samples, texts } in files {
        fs::write(directory.join(format::file_name(*number, format::SAMPLES)), samples).unwrap();
        fs::write(directory.join(format::file_name(*number, format::TEXTS)), texts).unwrap();
    }
}
