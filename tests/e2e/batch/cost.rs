//! The cost of a job grows with its rows and no faster, unless its plan warns.
//!
//! A relay records the statements of a job. They then run again on a copy of the data in this
//! process, where SQLite's steps can be counted.

use std::{
    io::{self, BufRead as _, BufReader, Read as _, Write as _},
    net::{Shutdown, TcpListener, TcpStream},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    thread,
};

use rq_tests::{Node, Random};
use rusqlite::{Connection, params_from_iter, types};
use serde_json::Value;

use super::execute;
use crate::desk::Desk;

/// The plan warns only of tables that have at least a thousand rows.
const SMALL_ROWS: u32 = 2000;

/// Statements whose cost must be linear, and that must get no warning.
const LINEAR: &[&str] = &[
    "UPDATE t SET n = 1",
    "DELETE FROM t WHERE kind = 1",
    "DELETE FROM t WHERE id % 100 = 0",
    "UPDATE named SET n = 1 WHERE kind = 0",
    "UPDATE t SET n = rate FROM rates WHERE rates.kind = t.kind",
    "UPDATE t SET n = best.rate FROM (SELECT kind, max(rate) AS rate FROM rates GROUP BY kind) AS best WHERE best.kind = t.kind",
    "UPDATE named SET n = rate FROM best_rates WHERE best_rates.kind = named.kind",
    "UPDATE t AS a SET n = rate FROM best_rates AS b WHERE b.kind = a.kind AND a.id % 3 = 0",
    "WITH k AS (SELECT DISTINCT kind FROM rates) UPDATE t SET n = 1 FROM k WHERE k.kind = t.kind",
    "UPDATE t SET n = column2 FROM (VALUES (0, 5), (1, 6)) WHERE column1 = kind",
    "UPDATE t SET n = rate FROM keyed JOIN best_rates USING (kind) WHERE keyed.id = t.id",
    "UPDATE t SET n = total FROM keyed WHERE keyed.id = t.id",
    "UPDATE t SET n = (SELECT total FROM keyed WHERE keyed.id = t.id)",
    "UPDATE t SET n = (SELECT max(rate) FROM rates)",
    "UPDATE t SET n = (SELECT max(id) FROM keyed)",
    "UPDATE t SET n = (SELECT sum(kind) FROM keyed WHERE total = 5)",
    "DELETE FROM t WHERE id IN (SELECT id FROM keyed)",
    "DELETE FROM t WHERE kind IN (SELECT kind FROM best_rates)",
    "DELETE FROM t WHERE EXISTS (SELECT 1 FROM keyed WHERE total = t.id)",
];

/// Statements that must be linear too, unless they get a warning.
const DOUBTFUL: &[&str] = &[
    "UPDATE t SET n = s FROM (SELECT id, sum(total) AS s FROM plain GROUP BY id) AS g WHERE g.id = t.id",
    "UPDATE t SET n = s FROM (SELECT id, sum(total) AS s FROM keyed WHERE total > 0 GROUP BY id) AS g WHERE g.id = t.id",
    "UPDATE t SET n = total FROM plain WHERE plain.id = t.id",
    "UPDATE t SET n = total FROM keyed WHERE keyed.id = t.id AND keyed.kind = 1",
    "UPDATE t SET n = total FROM keyed WHERE keyed.id + 0 = t.id AND keyed.kind = 1",
    "UPDATE t SET n = (SELECT avg(total) FROM keyed)",
    "UPDATE t SET n = (SELECT avg(total) FROM keyed WHERE id > 5)",
    "DELETE FROM t WHERE id IN (SELECT id FROM plain)",
    "DELETE FROM t WHERE id IN (SELECT id FROM keyed WHERE kind = 1)",
    "DELETE FROM t WHERE id NOT IN (SELECT id FROM keyed WHERE total > 1000 AND id % 2)",
];

fn schema(rows: u32) -> String {
    format!(
        "DROP TABLE IF EXISTS t; DROP TABLE IF EXISTS named; DROP TABLE IF EXISTS keyed;
        DROP TABLE IF EXISTS plain;
        CREATE TABLE t (id INTEGER PRIMARY KEY, kind INTEGER, n);
        CREATE INDEX t_by_kind ON t (kind);
        WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT {rows})
        INSERT INTO t SELECT i, i % 2, 0 FROM c;
        CREATE TABLE named (name TEXT PRIMARY KEY, kind INTEGER, n) WITHOUT ROWID;
        INSERT INTO named SELECT * FROM t;
        CREATE TABLE keyed (id INTEGER PRIMARY KEY, kind INTEGER, total INTEGER);
        CREATE INDEX keyed_by_kind ON keyed (kind); CREATE INDEX keyed_by_total ON keyed (total);
        INSERT INTO keyed SELECT id, kind, id FROM t;
        CREATE TABLE plain AS SELECT * FROM keyed;
        CREATE TABLE IF NOT EXISTS rates AS SELECT kind, id AS rate FROM t LIMIT 2;
        CREATE VIEW IF NOT EXISTS best_rates AS SELECT kind, max(rate) AS rate FROM rates GROUP BY kind"
    )
}

/// Forwards connections to a node, and keeps the bodies of the requests.
struct RecordingRelay {
    address: String,
    bodies: Arc<Mutex<Vec<Vec<u8>>>>,
}

impl RecordingRelay {
    fn start(listener: TcpListener, node: &Node) -> Self {
        let relay =
            Self { address: listener.local_addr().unwrap().to_string(), bodies: Arc::default() };
        let target = node.http_addr().to_owned();
        let bodies = Arc::clone(&relay.bodies);
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let Ok(server) = TcpStream::connect(&target) else { return };
                let bodies = Arc::clone(&bodies);
                thread::spawn(move || {
                    thread::scope(|scope| {
                        scope.spawn(|| io::copy(&mut &server, &mut &client));
                        drop(forward_requests(&client, &server, &bodies));
                        drop(server.shutdown(Shutdown::Both));
                    });
                });
            }
        });
        relay
    }

    /// The statements since the last call, each as its text followed by its parameters.
    fn take_statements(&self) -> Vec<Vec<Value>> {
        let bodies = std::mem::take(&mut *self.bodies.lock().unwrap());
        let lists =
            bodies.iter().filter_map(|body| serde_json::from_slice::<Vec<Value>>(body).ok());
        let parts = |statement| match statement {
            Value::Array(parts) => parts,
            text => vec![text],
        };
        lists.flatten().map(parts).collect()
    }
}

fn forward_requests(
    client: &TcpStream,
    mut server: &TcpStream,
    bodies: &Mutex<Vec<Vec<u8>>>,
) -> io::Result<()> {
    client.set_nodelay(true)?;
    let mut requests = BufReader::new(client);
    loop {
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            if requests.read_line(&mut head)? == 0 {
                return Ok(());
            }
        }
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
        let mut body = vec![0; length.map_or(0, |length| length.parse().unwrap())];
        requests.read_exact(&mut body)?;
        let request = [head.as_bytes(), &body].concat();
        bodies.lock().unwrap().push(body);
        server.write_all(&request)?;
    }
}

/// Runs the recorded statements on new data, and returns SQLite's steps and the changed rows.
fn replay(setup: &str, statements: &[Vec<Value>]) -> (u64, u64) {
    const STEPS_PER_CALL: u8 = 10;
    let mut database = Connection::open_in_memory().unwrap();
    database.execute_batch(setup).unwrap();
    let version: i64 = database.query_row("PRAGMA schema_version", [], |row| row.get(0)).unwrap();
    let changes_before = database.total_changes();

    let steps = Arc::new(AtomicU64::new(0));
    let counter = Arc::clone(&steps);
    let count = move || {
        counter.fetch_add(STEPS_PER_CALL.into(), Ordering::Relaxed);
        false
    };
    database.progress_handler(STEPS_PER_CALL.into(), Some(count)).unwrap();

    for parts in statements {
        // The second parameter is the version of the node's schema. The bounds of a range may follow.
        let parameters = parts.iter().enumerate().skip(1).map(|(number, value)| match number {
            1 => types::Value::Text(value.as_str().unwrap().to_owned()),
            2 => types::Value::Integer(version),
            _ => types::Value::Integer(value.as_i64().unwrap()),
        });
        let mut statement = database.prepare(parts[0].as_str().unwrap()).unwrap();
        let mut results = statement.query(params_from_iter(parameters)).unwrap();
        while results.next().unwrap().is_some() {}
    }
    (steps.load(Ordering::Relaxed), database.total_changes() - changes_before)
}

/// Runs a job on tables of this size. Returns SQLite's steps, and whether the plan has warned.
fn measure(node: &Node, relay: &RecordingRelay, sql: &str, rows: u32) -> (u64, bool) {
    measure_after(node, relay, &schema(rows), sql, 200)
}

/// Like [`measure`], on the tables that `setup` creates.
fn measure_after(
    node: &Node,
    relay: &RecordingRelay,
    setup: &str,
    sql: &str,
    batch_rows: u32,
) -> (u64, bool) {
    execute(node, setup);
    let flags = format!(
        "--host {} --yes --max-rows {batch_rows} --batch-time 1h --pause 1ms",
        relay.address
    );
    let output = Desk::new().ok(&format!("rqctl batch {flags} '{sql}'"));
    let (steps, changed) = replay(setup, &relay.take_statements());

    let (_, expected) = replay(setup, &[vec![sql.into()]]);
    assert!(changed == expected && changed > 0, "{sql}: {changed} rows instead of {expected}");
    (steps, output.contains("To avoid that"))
}

fn start_behind_relay() -> (Node, RecordingRelay) {
    // A job turns to the address that the node advertises.
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let advertised = format!("-http-adv-addr={}", listener.local_addr().unwrap());
    let node = Node::builder().flags([advertised]).start();
    let relay = RecordingRelay::start(listener, &node);
    (node, relay)
}

/// Checks that four times the rows cost at most five times the steps, unless the plan `may_warn` and does.
fn check_growth(statements: &[&str], may_warn: bool) {
    let (node, relay) = start_behind_relay();
    let mut failures = Vec::new();
    for sql in statements {
        let (small, has_warned) = measure(&node, &relay, sql, SMALL_ROWS);
        if has_warned {
            // Even so, a subquery must be computed for each batch, and not for each row.
            let quadratic_steps = 10 * u64::from(SMALL_ROWS).pow(2);
            if !may_warn || small > quadratic_steps {
                failures.push(format!("a warning, and {small} steps: {sql}"));
            }
            continue;
        }

        let (large, _) = measure(&node, &relay, sql, 4 * SMALL_ROWS);
        if large > 5 * small {
            failures.push(format!("{small} and {large} steps: {sql}"));
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

#[test]
fn small_lookups_and_indexed_joins_cost_linear_time() {
    check_growth(LINEAR, false);
}

#[test]
fn the_plan_warns_of_a_statement_that_costs_more() {
    check_growth(DOUBTFUL, true);
}

#[test]
fn a_subquery_that_yields_keys_is_not_scanned_for_each_row() {
    const SUMS: &str = "(SELECT id, sum(total) AS s FROM keyed GROUP BY id) AS g";
    let (node, relay) = start_behind_relay();
    for sql in [
        format!("UPDATE t SET n = s FROM {SUMS} WHERE t.id = CAST(g.id AS INTEGER)"),
        format!("UPDATE t AS a SET n = s FROM {SUMS} WHERE a.id = g.id + 1"),
        format!("UPDATE named SET n = s FROM {SUMS} WHERE name = lower(g.id)"),
    ] {
        let (steps, _) = measure(&node, &relay, &sql, SMALL_ROWS);
        assert!(steps < u64::from(SMALL_ROWS).pow(2), "{steps} steps: {sql}");
    }
}

/// A statement that joins its table with imported rows.
#[derive(Debug)]
struct JoinShape {
    /// The rest of the target's definition, after the name of its key.
    key: &'static str,
    /// The declared types of the compared columns: the target's, and the import's.
    types: [&'static str; 2],
    is_indexed: bool,
    /// How many rows of the target have the same value.
    rows_per_value: u32,
    sql: String,
}

impl JoinShape {
    fn generate(random: &mut Random) -> Self {
        let source = random.pick(&[
            "imported",
            "(SELECT code, max(tier) AS tier FROM imported GROUP BY code)",
            "(SELECT DISTINCT code, tier FROM imported)",
            "(SELECT code, tier FROM imported LIMIT 1e6)",
        ]);
        let types = ["INTEGER", "TEXT", "REAL", "NUMERIC"];
        let own = *random.pick(&types[..2]);
        let other = *random.pick(&types);
        let operand = match own {
            "TEXT" => {
                random.pick(&["CAST(s.code AS INTEGER)", "CAST(CAST(s.code AS INT) AS TEXT)"])
            }
            _ => random.pick(&["s.code", "s.code", "s.code + 0", "CAST(s.code AS INTEGER)"]),
        };
        let filter = random.pick(&["", " AND t.n = 0", " AND s.tier > 0"]);
        let key = *random.pick(&[
            "INTEGER PRIMARY KEY",
            "INTEGER PRIMARY KEY",
            "TEXT NOT NULL PRIMARY KEY",
        ]);
        Self {
            key,
            types: [own, other],
            is_indexed: random.below(4) > 0,
            rows_per_value: *random.pick(&[1, 5]),
            sql: format!(
                "UPDATE t SET n = s.tier FROM {source} AS s WHERE t.code = {operand}{filter}"
            ),
        }
    }

    /// Both tables grow with `rows`, but the import stays too small for a warning of its own.
    fn setup(&self, rows: u32) -> String {
        let Self { key, types: [own, other], .. } = self;
        let index = if self.is_indexed { "CREATE INDEX t_by_code ON t (code);" } else { "" };
        format!(
            "DROP TABLE IF EXISTS t; DROP TABLE IF EXISTS imported;
            CREATE TABLE t (id {key}, code {own}, n); {index}
            WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT {rows})
            INSERT INTO t SELECT i, i % {}, 0 FROM c;
            CREATE TABLE imported (code {other}, tier);
            INSERT INTO imported SELECT rowid, 1 FROM t WHERE rowid <= {}",
            rows / self.rows_per_value,
            rows / 10
        )
    }

    /// Whether an index of the target serves the comparison.
    fn has_usable_index(&self) -> bool {
        self.is_indexed && (self.types[0] != "TEXT" || self.sql.contains("AS TEXT"))
    }
}

#[test]
fn generated_joins_cost_linear_time_or_lack_an_index_and_warn() {
    let (mut random, seed) = Random::from_environment(1);
    let (node, relay) = start_behind_relay();
    let mut failures = Vec::new();
    for _ in 0..20 {
        let shape = JoinShape::generate(&mut random);
        // Both sizes need about as many batches, each of which reads the import once.
        let run = |rows| measure_after(&node, &relay, &shape.setup(rows), &shape.sql, rows / 4);
        let (small, has_warned) = run(SMALL_ROWS);
        if has_warned {
            if shape.has_usable_index() {
                failures.push(format!("a warning: {shape:?}"));
            }
            continue;
        }
        let (large, _) = run(4 * SMALL_ROWS);
        if large > 7 * small {
            failures.push(format!("{small} and {large} steps: {shape:?}"));
        }
    }
    assert!(failures.is_empty(), "seed {seed}: {failures:#?}");
}
