//! Generated queries have the same results as without indexes, statistics and optimizations.
//!
//! The reference is a database with the same rows and nothing else, on which SQLite's optimizations
//! are turned off. `RQ_ANSWER_SEEDS` is the number of databases.

#![expect(unsafe_code, reason = "only a test control turns SQLite's optimizations off")]

mod queries;
mod schemas;

use std::{env, fmt};

use rq_sql::{Outcome, Value};
use rq_sqlite::{NEWEST_RULES, RULES_11};
use rusqlite::{Connection, ffi, types};

use self::{queries::Generator, schemas::Schema};
use crate::{
    fixes::read,
    harness::{Engine, Item, transaction},
    hostile::Rng,
};

/// The queries for each of a database's four states of statistics.
const QUERIES: usize = 60;

const DEFAULT_SEEDS: u64 = 80;

/// A query whose result differs from that of the reference.
struct Mismatch {
    script: Vec<String>,
    query: String,
    actual: Answer,
    expected: Answer,
}

/// The rows of a query in a form that does not depend on its plan, or the message of its error.
type Answer = Result<Vec<String>, String>;

impl fmt::Display for Mismatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { script, query, actual, expected } = self;
        let script = script.join(";\n");
        write!(f, "{script};\n{query};\n-- actual:   {actual:?}\n-- expected: {expected:?}")
    }
}

#[test]
fn queries_give_the_right_answer() {
    let number = |name| env::var(name).ok().map(|text| text.parse::<u64>().unwrap());
    let first = number("RQ_SEED").unwrap_or(1);
    let count = number("RQ_ANSWER_SEEDS").unwrap_or(DEFAULT_SEEDS);

    // A soak continues after a failure, because it takes long to reach the next one.
    let mut failed_seeds = Vec::new();
    for seed in first..first + count {
        if (seed - first) % 1000 == 0 {
            println!("seed {seed}");
        }
        if let Some(mismatch) = mismatches(seed, NEWEST_RULES).first() {
            println!("-- RQ_SEED={seed}\n{mismatch}\n");
            failed_seeds.push(seed);
        }
    }
    assert!(failed_seeds.is_empty(), "wrong results with the seeds {failed_seeds:?}");
}

/// Rules 11 lack the fix, so they show that the search is good enough.
#[test]
fn the_search_finds_the_wrong_minimum_of_rules_11() {
    let is_wrong_minimum = |mismatch: &Mismatch| {
        mismatch.query.starts_with("SELECT min(") && mismatch.query.contains(" IN (")
    };
    let mut found = (1..=DEFAULT_SEEDS).flat_map(|seed| mismatches(seed, RULES_11));
    let mismatch = found.find(is_wrong_minimum).expect("the default seeds must find the fault");
    println!("{mismatch}");
    assert!(mismatch.script.iter().any(|sql| sql == "ANALYZE"));
}

/// Compares queries on the database of a seed: without statistics, with true ones, and with invented ones.
fn mismatches(seed: u64, rules: u32) -> Vec<Mismatch> {
    let mut dice = Rng::new(seed);
    let schema = Schema::generate(&mut dice);
    let mut engine = Engine::new();
    let reference = open_reference(&schema);

    let mut script = Vec::new();
    let mut mismatches = Vec::new();
    let stages = [
        schema.script(),
        vec!["ANALYZE".to_owned()],
        schema.invent_statistics(&mut dice),
        schema.invent_statistics(&mut dice),
    ];
    for stage in stages {
        execute(&mut engine, rules, &stage);
        script.extend(stage);
        for _ in 0..QUERIES {
            let (query, is_ordered) = Generator::new(&mut dice, &schema).statement();
            let actual = read(&mut engine, &query).map(|rows| normalize(&rows, is_ordered));
            let expected = query_reference(&reference, &query)
                .map(|rows| normalize(&rows, is_ordered))
                .map_err(|error| error.to_string());

            // Every generated query is valid, so an error on both sides is a fault too.
            if actual != expected || actual.is_err() {
                mismatches.push(Mismatch { script: script.clone(), query, actual, expected });
            }
        }
    }
    mismatches
}

fn execute(engine: &mut Engine, rules: u32, statements: &[String]) {
    let statements: Vec<_> = statements.iter().map(String::as_str).collect();
    let applied = engine.apply(&Item { rules, ..Item::requests(vec![transaction(&statements)]) });
    for result in &applied.requests[0].results {
        assert!(!matches!(result.outcome, Outcome::Error(_)), "{result:?} in {statements:?}");
    }
}

fn open_reference(schema: &Schema) -> Connection {
    let reference = Connection::open_in_memory().unwrap();
    reference.execute_batch("PRAGMA automatic_index = OFF").unwrap();
    reference.execute_batch(&schema.plain_script().join(";")).unwrap();

    // SAFETY: the handle is used only for the next call while the connection is borrowed.
    let database = unsafe { reference.handle() };
    // SAFETY: this control takes a connection, and a 64-bit mask of the optimizations to turn off.
    unsafe { ffi::sqlite3_test_control(ffi::SQLITE_TESTCTRL_OPTIMIZATIONS, database, u64::MAX) };
    reference
}

fn query_reference(reference: &Connection, sql: &str) -> rusqlite::Result<Vec<Vec<Value>>> {
    let convert = |value| match value {
        types::Value::Null => Value::Null,
        types::Value::Integer(integer) => Value::Integer(integer),
        types::Value::Real(real) => Value::Real(real),
        types::Value::Text(text) => Value::Text(text.into_bytes()),
        types::Value::Blob(bytes) => Value::Blob(bytes),
    };
    let mut statement = reference.prepare(sql)?;
    let columns = statement.column_count();
    let rows =
        statement.query_map([], |row| (0..columns).map(|it| row.get(it).map(convert)).collect())?;
    rows.collect()
}

/// Hides what a plan may choose: the order of unordered rows, and which of two equal values, such as
/// 1 and 1.0 or 'x' and 'X', stands for a group.
fn normalize(rows: &[Vec<Value>], is_ordered: bool) -> Vec<String> {
    let normalize_value = |value: &Value| match value {
        Value::Null => "NULL".to_owned(),
        Value::Integer(integer) => integer.to_string(),
        // The addition turns a negative zero into a positive one.
        Value::Real(real) => (real + 0.0).to_string(),
        Value::Text(text) => format!("'{}'", String::from_utf8_lossy(text).to_lowercase()),
        Value::Blob(bytes) => format!("{bytes:?}"),
    };
    let normalize_row =
        |row: &Vec<_>| row.iter().map(normalize_value).collect::<Vec<_>>().join("|");
    let mut rows: Vec<_> = rows.iter().map(normalize_row).collect();
    if !is_ordered {
        rows.sort();
    }
    rows
}
