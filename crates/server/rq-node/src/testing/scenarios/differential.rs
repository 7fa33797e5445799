//! Runs random sessions on a node and on a plain SQLite connection, and compares every result.
//!
//! Other writes intervene at random, so that transactions lose the write lock and are revalidated.

use rq_sql::{Statement, Value};
use rusqlite::{Connection, types::ValueRef};
use tempfile::TempDir;

use crate::{
    Caller, Level, Node, Route, Session, SessionError, SessionState,
    testing::simulator::{
        node::{done, options, simulated, simulated_runtime, wait_ready},
        seeded::Seeded,
    },
};

const STATEMENTS: usize = 1500;

const SCHEMA: [&str; 5] = [
    "CREATE TABLE parent (id INTEGER PRIMARY KEY, name UNIQUE, size NOT NULL DEFAULT 1 CHECK (size < 9))",
    "CREATE TABLE child (parent REFERENCES parent DEFERRABLE INITIALLY DEFERRED, note TEXT)",
    "CREATE TABLE pet (parent REFERENCES parent ON DELETE CASCADE)",
    "CREATE TRIGGER veto BEFORE INSERT ON child WHEN new.note = '7' BEGIN SELECT RAISE(ABORT, 'no'); END",
    "CREATE TABLE other (x)",
];

/// Each `#` becomes a random digit.
const TEMPLATES: [&str; 40] = [
    "BEGIN",
    "BEGIN",
    "BEGIN IMMEDIATE",
    "COMMIT",
    "COMMIT",
    "ROLLBACK",
    "SAVEPOINT a",
    "SAVEPOINT B",
    "RELEASE A",
    "RELEASE SAVEPOINT b",
    "ROLLBACK TO a",
    "ROLLBACK TO b",
    "INSERT INTO parent (name, size) VALUES (#, #)",
    "INSERT INTO parent (name) VALUES (#), (#) RETURNING id, name",
    "INSERT OR FAIL INTO parent (name) VALUES (1#), (#), (2#)",
    "INSERT OR IGNORE INTO parent VALUES (#, #, NULL)",
    "INSERT OR ROLLBACK INTO parent VALUES (#, #, 1)",
    "REPLACE INTO parent VALUES (#, #, 2)",
    "INSERT INTO parent (name) VALUES (#) ON CONFLICT DO UPDATE SET size = size + 3",
    "INSERT INTO parent VALUES ('text', #, 1)",
    "WITH n(x) AS (VALUES (#)) INSERT INTO child SELECT x, # FROM n",
    "INSERT INTO pet VALUES (last_insert_rowid())",
    "UPDATE parent SET size = size + 1 WHERE id > # RETURNING size",
    "DELETE FROM parent WHERE id % 10 = # OR id > 20",
    "DELETE FROM child WHERE parent <> #",
    "SELECT * FROM parent ORDER BY id",
    "SELECT count(*), (SELECT count(*) FROM pet) FROM child",
    "SELECT last_insert_rowid(), changes()",
    "SELECT 'a' LIKE 'A', #.5, x'0#'",
    "SELECT * FROM extra",
    "CREATE TABLE extra AS SELECT # AS digit",
    "ALTER TABLE extra ADD COLUMN c# DEFAULT #",
    "DROP TABLE extra",
    "PRAGMA foreign_keys",
    "PRAGMA foreign_keys = 1",
    "PRAGMA case_sensitive_like = on",
    "PRAGMA case_sensitive_like = off",
    "PRAGMA user_version = #",
    "PRAGMA user_version",
    "SELEKT #",
];

/// The column names and rows, or the extended result code and the message.
type Observed = Result<(Vec<String>, Vec<Vec<Value>>), (i32, String)>;

fn on_sqlite(connection: &Connection, sql: &str) -> Observed {
    let run = || {
        let mut statement = connection.prepare(sql)?;
        let width = statement.column_count();
        let rows = statement.query_map([], |row| {
            Ok((0..width).map(|column| value(row.get_ref_unwrap(column))).collect())
        })?;
        let rows = rows.collect::<Result<_, _>>()?;
        let names = statement.column_names().map(str::to_owned).collect();
        Ok((if sql.starts_with("ALTER") { Vec::new() } else { names }, rows))
    };
    run().map_err(|error| match error {
        rusqlite::Error::SqliteFailure(error, message) => {
            (error.extended_code.get(), message.unwrap())
        }
        rusqlite::Error::SqlInputError { error, msg, .. } => (error.extended_code.get(), msg),
        other => panic!("{sql}: {other}"),
    })
}

fn value(value: ValueRef<'_>) -> Value {
    match value {
        ValueRef::Null => Value::Null,
        ValueRef::Integer(integer) => Value::Integer(integer),
        ValueRef::Real(real) => Value::Real(real),
        ValueRef::Text(text) => Value::Text(text.to_vec()),
        ValueRef::Blob(blob) => Value::Blob(blob.to_vec()),
    }
}

async fn on_node(session: &mut Session, sql: &str) -> Observed {
    let route = Route { timeout: crate::testing::simulator::node::TEST_TIMEOUT, ..Route::HERE };
    let caller = Caller {
        route,
        level: Level::Linearizable,
        rights: crate::SessionRights::UNRESTRICTED,
        begin: crate::BeginOption::AsWritten,
        releases_lock: false,
        holds_lock: false,
    };
    match session.execute(Statement::new(sql), &caller).await {
        Ok(done) => Ok((done.rows.columns.into_iter().map(|it| it.name).collect(), done.rows.rows)),
        Err(SessionError::Statement(error) | SessionError::Aborted(error)) => {
            Err((error.code, error.message))
        }
        Err(error) => panic!("{sql}: {error}"),
    }
}

#[test]
fn random_sessions_behave_like_a_sqlite_connection() {
    let seed = std::env::var("RQ_SEED").map_or(1, |seed| seed.parse().unwrap());
    eprintln!("RQ_SEED={seed}");
    let (directory, chance) = (TempDir::new().unwrap(), Seeded::new(seed, 0));
    let pick = |count: usize| usize::try_from(chance.next() % count as u64).unwrap();
    simulated_runtime().block_on(async {
        let node = Node::open_alone(options(directory.path()), simulated(seed)).await.unwrap();
        wait_ready(&node).await;
        done(&node, &SCHEMA).await;
        let sqlite = Connection::open_in_memory().unwrap();
        sqlite.execute_batch(&format!("PRAGMA foreign_keys = 0; {}", SCHEMA.join(";"))).unwrap();
        let mut session = Session::new(node.clone(), SessionState::default());
        let mut history = Vec::new();
        for _ in 0..STATEMENTS {
            if pick(6) == 0 {
                done(&node, &["INSERT INTO other VALUES (random())"]).await;
            }
            let digit = |it| if it == '#' { char::from(b"0123456789"[pick(10)]) } else { it };
            let sql: String = TEMPLATES[pick(TEMPLATES.len())].chars().map(digit).collect();
            let (found, expected) = (on_node(&mut session, &sql).await, on_sqlite(&sqlite, &sql));
            history.push(format!("{sql}: {expected:?}"));
            let recent = history[history.len().saturating_sub(25)..].join("\n");
            assert_eq!(found, expected, "{recent}");
            if sql.contains("OR ROLLBACK") && found.is_err() && sqlite.is_autocommit() {
                // SQLite continues in autocommit mode; a session waits for the client to notice.
                if !session.is_autocommit() {
                    assert!(on_node(&mut session, "DELETE FROM pet").await.is_err());
                    on_node(&mut session, "ROLLBACK").await.unwrap();
                }
                let reset = "REPLACE INTO parent VALUES (1, 1, 1)";
                assert_eq!(on_node(&mut session, reset).await, on_sqlite(&sqlite, reset));
            }
            assert_eq!(session.is_autocommit(), sqlite.is_autocommit(), "{recent}");
        }
        let counters = node.transaction_counters();
        assert!(counters.committed.get() > 10 && counters.revalidations.get() > 10, "{counters:?}");
        node.shutdown().await;
    });
}
