//! The fixes in `build/fixes` give the right results under rules 12, and older rules keep theirs.
//!
//! The files in `fixes/` hold cases, separated by blank lines. A case is a script, followed by what
//! its statements return: `-- 12:` and `-- 11:` under those rules, or `-- all:` under both.

use std::time::Duration;

use rq_sql::{Column, End, Outcome, ResultSink, Rights, SinkError, Statement, Value, ValueRef};
use rq_sqlite::{ApplyError, Maintenance, Query, RULES_11, RULES_12};

use crate::harness::{Engine, Item, Work, unified};

/// A script with its results.
struct Case {
    text: &'static str,
    statements: Vec<&'static str>,
}

const FILES: [&str; 5] = [
    include_str!("fixes/planner.sql"),
    include_str!("fixes/statements.sql"),
    include_str!("fixes/values.sql"),
    include_str!("fixes/full_text.sql"),
    include_str!("fixes/crashes.sql"),
];

fn cases() -> impl Iterator<Item = Case> {
    FILES.into_iter().flat_map(|file| file.split("\n\n")).map(|text| {
        let (_title, rest) = text.split_once('\n').unwrap();
        let (script, _results) = rest.rsplit_once(";\n--").unwrap();
        Case { text, statements: script.split(";\n").collect() }
    })
}

impl Case {
    fn title(&self) -> &str {
        self.text.lines().next().unwrap()
    }

    fn expected(&self, rules: u32) -> &str {
        let prefix = format!("-- {rules}: ");
        let mut lines = self.text.lines();
        lines.find_map(|line| line.strip_prefix(&prefix).or(line.strip_prefix("-- all: "))).unwrap()
    }
}

/// Applies statements as one request, and describes the rows and errors that they return.
fn apply(engine: &mut Engine, rules: u32, statements: &[&str]) -> String {
    let item = Item { rules, ..Item::requests(vec![unified(statements)]) };
    let request = match engine.try_apply(&item, true) {
        Ok(mut applied) => applied.requests.remove(0),
        Err(ApplyError::Persistent(error)) => return format!("failed entry: {}", error.message),
        Err(error) => panic!("{error}"),
    };
    let mut parts = Vec::new();
    for result in request.results {
        match result.outcome {
            Outcome::Rows(rows) if !rows.rows.is_empty() => parts.push(describe(&rows.rows)),
            Outcome::Error(error) => parts.push(format!("error: {}", error.message)),
            Outcome::Rows(_) | Outcome::Empty | Outcome::Done { .. } => {}
        }
    }
    parts.extend(request.error.map(|error| format!("error: {}", error.message)));
    if parts.is_empty() { "no rows".to_owned() } else { parts.join("; ") }
}

fn describe(rows: &[Vec<Value>]) -> String {
    let describe_value = |value: &Value| match value {
        Value::Null => "NULL".to_owned(),
        Value::Integer(integer) => integer.to_string(),
        Value::Real(real) => format!("{real:?}"),
        Value::Text(text) => String::from_utf8_lossy(text).replace('\n', " "),
        Value::Blob(bytes) => bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]).fold(
            String::new(),
            |mut digits, digit| {
                digits.extend(char::from_digit(digit.into(), 16));
                digits
            },
        ),
    };
    let describe_row = |row: &Vec<_>| row.iter().map(describe_value).collect::<Vec<_>>().join("|");
    rows.iter().map(describe_row).collect::<Vec<_>>().join(", ")
}

/// The rows of one query.
#[derive(Default)]
struct CollectedRows {
    rows: Vec<Vec<Value>>,
    error: Option<String>,
}

impl ResultSink for CollectedRows {
    fn columns(&mut self, _: &[Column]) {}

    fn row(&mut self, row: &[ValueRef<'_>]) -> Result<(), SinkError> {
        self.rows.push(row.iter().map(|value| ValueRef::to_owned(*value)).collect());
        Ok(())
    }

    fn end(&mut self, end: End, _: Duration) {
        if let End::Error(error) = end {
            self.error = Some(error.message);
        }
    }

    fn reset(&mut self) {
        *self = Self::default();
    }
}

/// Runs a query on a reader, and returns its rows or the message of its error.
pub(crate) fn read(engine: &mut Engine, sql: &str) -> Result<Vec<Vec<Value>>, String> {
    let statements = [Statement::new(sql)];
    let mut sink = CollectedRows::default();
    let query = Query::new(&statements, &Rights::Unrestricted);
    engine.parts().readers.query(&query, &mut sink).unwrap();
    sink.error.map_or(Ok(sink.rows), Err)
}

#[test]
fn each_case_has_the_results_of_its_rules() {
    let mut failures = Vec::new();
    for case in cases() {
        for rules in [RULES_11, RULES_12] {
            let results = apply(&mut Engine::new(), rules, &case.statements);
            if results != case.expected(rules) {
                failures.push(format!("{}\n-- {rules}: {results}", case.title()));
            }
        }
    }
    assert!(failures.is_empty(), "other results than expected:\n{}", failures.join("\n"));
}

/// The first case, whose last statement is a query, and an engine with its tables under rules 11.
fn engine_before_upgrade() -> (Engine, Case, &'static str) {
    let case = cases().next().unwrap();
    let (query, setup) = case.statements.split_last().unwrap();
    let query = *query;
    let mut engine = Engine::new();
    apply(&mut engine, RULES_11, setup);
    assert_ne!(case.expected(RULES_11), case.expected(RULES_12));
    (engine, case, query)
}

#[test]
fn cached_statements_follow_a_change_of_the_rules() {
    let (mut engine, case, query) = engine_before_upgrade();
    for rules in [RULES_11, RULES_11, RULES_12, RULES_12] {
        assert_eq!(apply(&mut engine, rules, &[query]), case.expected(rules), "on the writer");
        let rows = read(&mut engine, query).unwrap();
        assert_eq!(describe(&rows), case.expected(rules), "on a reader");
    }

    engine.reopen();
    assert_eq!(describe(&read(&mut engine, query).unwrap()), case.expected(RULES_12));
}

#[test]
fn reads_are_fixed_once_the_cluster_has_the_rules_even_without_a_write() {
    let (mut engine, case, query) = engine_before_upgrade();
    engine.reopen();
    assert_eq!(describe(&read(&mut engine, query).unwrap()), case.expected(RULES_11));

    engine.parts().readers.follow_cluster_rules(|| RULES_12);
    assert_eq!(describe(&read(&mut engine, query).unwrap()), case.expected(RULES_12));
    assert_eq!(apply(&mut engine, RULES_11, &[query]), case.expected(RULES_11));
}

/// Checks the engine's file as a backup does, and returns the warnings or the damage.
fn check_file(engine: &mut Engine) -> String {
    engine.checkpoint();
    engine.close();
    let checked = rq_sqlite::examine_file(&engine.database_options().path);
    engine.reopen();
    checked.map_or_else(|error| error.to_string(), |report| report.warnings().join("\n"))
}

#[test]
fn an_index_that_a_fault_has_damaged_is_reported_with_a_remedy_that_works() {
    let remedies = [
        ("-- An edited document", "do not match their rows", None),
        ("-- An index and a stored column", "do not match their rows", None),
        (
            "-- UPDATE OR REPLACE",
            "delete the duplicate rows",
            Some("DROP TRIGGER stay; DELETE FROM seats WHERE row = 2"),
        ),
    ];
    for (title, advice, preparation) in remedies {
        let case = cases().find(|case| case.title().starts_with(title)).unwrap();
        let mut engine = Engine::new();
        apply(&mut engine, RULES_11, &case.statements);
        let report = check_file(&mut engine);
        assert!(report.contains(advice) && report.contains("run REINDEX"), "{title}: {report}");

        engine.execute(preparation.as_slice());
        engine.apply(&Item::new(Work::Maintenance(Maintenance::Reindex { target: None })));
        assert_eq!(check_file(&mut engine), "", "{title}");
    }
}

#[test]
fn blobs_are_measured_as_text_in_a_utf16_database() {
    let mut engine = Engine::with_file(|path| {
        let script = "PRAGMA encoding = 'UTF-16le'; CREATE TABLE t (x); DROP TABLE t";
        rusqlite::Connection::open(path).unwrap().execute_batch(script).unwrap();
    });
    let query = "SELECT concat(x'2d4e2d4e', x'61006200'), concat_ws(x'2d4e', 1, 2)";
    assert_eq!(apply(&mut engine, RULES_11, &[query]), "中中ab|1中2");
}
