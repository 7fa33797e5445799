//! Every change of the planner's statistics reaches the connections that are already open.

use std::time::Duration;

use rq_sql::{Column, End, ResultSink, Rights, SinkError, Statement, ValueRef};
use rq_sqlite::{
    CancelFlag, Maintenance, NEWEST_RULES, Query, RULES_9, ReadLimits, SessionState,
    TransactionStep, Transcript,
};
use rusqlite::{Connection, OpenFlags};

use crate::harness::{Engine, Item, Work, execute, transaction};

/// Under the first statistics this query uses `by_a`, and under current ones `by_b`.
const QUERY: &str = "SELECT rowid FROM t WHERE a = 1 AND b = 77";
const EDIT: &str = "UPDATE sqlite_stat1 SET stat = iif(idx = 'by_a', '3000 3000', '3000 1')";

/// The ways to change the statistics.
#[derive(Clone, Debug)]
enum Change {
    Entry(Work),
    OnMount(&'static str),
}

fn changes() -> Vec<Change> {
    vec![
        Change::Entry(Work::Maintenance(Maintenance::Analyze { target: None })),
        Change::Entry(Work::Maintenance(Maintenance::Optimize)),
        Change::Entry(Work::Batch(vec![execute(&["ANALYZE t"]), execute(&["SELECT 1"])])),
        Change::Entry(Work::Batch(vec![transaction(&["SELECT 1", "PRAGMA optimize"])])),
        Change::Entry(Work::Batch(vec![execute(&[EDIT])])),
        Change::OnMount("ANALYZE"),
        Change::OnMount(EDIT),
    ]
}

fn apply(engine: &mut Engine, rules: u32, work: Work) {
    let applied = engine.apply(&Item { rules, ..Item::new(work) });
    assert!(applied.requests.iter().all(|request| request.error.is_none()), "{applied:?}");
}

/// An engine whose table has grown a hundredfold since it was analyzed.
fn with_outdated_statistics(rules: u32) -> Engine {
    let mut engine = Engine::new();
    let setup = execute(&[
        "CREATE TABLE t (a, b); CREATE INDEX by_a ON t (a); CREATE INDEX by_b ON t (b)",
        "WITH n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 30) INSERT INTO t SELECT i, 1 FROM n",
        "ANALYZE",
        "WITH n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 3000) INSERT INTO t SELECT 1, i FROM n",
    ]);
    apply(&mut engine, rules, Work::Batch(vec![setup]));
    engine
}

/// The texts in a result.
#[derive(Default)]
struct Texts(String);

impl ResultSink for Texts {
    fn columns(&mut self, _columns: &[Column]) {}

    fn row(&mut self, row: &[ValueRef<'_>]) -> Result<(), SinkError> {
        for value in row {
            if let ValueRef::Text(text) = value {
                self.0.push_str(&String::from_utf8_lossy(text));
            }
        }
        Ok(())
    }

    fn end(&mut self, end: End, _elapsed: Duration) {
        assert!(matches!(end, End::Rows), "{end:?}");
    }

    fn reset(&mut self) {
        self.0.clear();
    }
}

fn read(engine: &mut Engine, sql: &str) -> String {
    let statements = [Statement::new(sql)];
    let mut texts = Texts::default();
    let query = Query::new(&statements, &Rights::Unrestricted);
    engine.parts().readers.query(&query, &mut texts).unwrap();
    texts.0
}

fn read_in_transaction(engine: &mut Engine, sql: &str) -> String {
    let limits = ReadLimits {
        rights: Rights::Unrestricted,
        deadline: None,
        cancel: CancelFlag::new(),
        step_allowance: None,
    };
    let transcript = Transcript::new(1, SessionState::default(), false);
    let snapshot = engine.parts().readers.snapshot(&transcript, None, &limits).unwrap().unwrap();
    let statement = Statement::new(sql);
    let step = TransactionStep { statement, clock_ms: 0, seed: [0; 16], ids: Vec::new() };
    let mut texts = Texts::default();
    snapshot.query(step, &limits, &mut texts).unwrap();
    texts.0
}

#[track_caller]
fn assert_readers_use(engine: &mut Engine, index: &str, context: &str) {
    let explain = format!("EXPLAIN QUERY PLAN {QUERY}");
    for plan in [read(engine, &explain), read_in_transaction(engine, &explain)] {
        assert!(plan.contains(index), "{context}: {plan}");
    }
}

#[test]
fn open_readers_follow_every_change_of_the_statistics() {
    for rules in [RULES_9, NEWEST_RULES] {
        for change in changes() {
            let context = format!("{change:?} under rules {rules}");
            let mut engine = with_outdated_statistics(rules);
            assert_readers_use(&mut engine, "by_a", &context);
            let work = match change {
                Change::Entry(work) => work,
                Change::OnMount(sql) => Work::Pages(engine.commit_of(sql).unwrap()),
            };
            apply(&mut engine, rules, work);
            assert_readers_use(&mut engine, "by_b", &context);

            // The second change meets connections that have already compared their statistics.
            let revert = "UPDATE sqlite_stat1 SET stat = iif(idx = 'by_a', '30 1', '30 30')";
            apply(&mut engine, rules, Work::Batch(vec![execute(&[revert])]));
            assert_readers_use(&mut engine, "by_a", &context);
        }
    }
}

/// Like an application on a mount, a connection of another program sees nothing but pages.
fn open_application(engine: &Engine) -> Connection {
    let path = engine.database_options().path;
    Connection::open_with_flags(path, OpenFlags::SQLITE_OPEN_READ_ONLY).unwrap()
}

fn application_plan(application: &Connection) -> String {
    // Unlike a query, EXPLAIN does not check whether the schema has changed.
    application.query_row("SELECT count(*) FROM t", [], |_| Ok(())).unwrap();
    application.query_row(&format!("EXPLAIN QUERY PLAN {QUERY}"), [], |row| row.get(3)).unwrap()
}

fn schema_version(application: &Connection) -> i64 {
    application.pragma_query_value(None, "schema_version", |row| row.get(0)).unwrap()
}

#[test]
fn from_rules_10_on_other_programs_notice_new_statistics_by_the_schema_version() {
    for (rules, increment, index) in [(RULES_9, 0, "by_a"), (NEWEST_RULES, 1, "by_b")] {
        for change in changes() {
            let Change::Entry(work) = change else { continue };
            let mut engine = with_outdated_statistics(rules);
            let application = open_application(&engine);
            let version = schema_version(&application);
            assert!(application_plan(&application).contains("by_a"));

            // The second run finds nothing to change.
            for _ in 0..2 {
                apply(&mut engine, rules, work.clone());
                assert_eq!(schema_version(&application), version + increment, "{work:?}");
            }
            assert!(application_plan(&application).contains(index), "{work:?}, rules {rules}");

            let failing = transaction(&["DELETE FROM sqlite_stat1", "gibberish"]);
            engine.apply(&Item { rules, ..Item::requests(vec![failing]) });
            assert_eq!(schema_version(&application), version + increment, "after a rollback");
        }
    }
}
