//! A request gives the same tables, rows and errors as the `sqlite3` program gives for the same SQL.
//!
//! The reference is plain SQLite of the bundled version ([`reference`]). Each case runs on its own node. After each
//! request, the schemas and rows of both databases are compared, and the case stops at the first difference.
//!
//! # Cases: `like_sqlite/DIRECTORY/*.sql`
//!
//! Each file tests one behavior and is named after it. A case runs in two forms:
//!
//! - *script*: the SQL is sent to `/db/execute` as one string. As with `sqlite3 -bail`, the first error stops it and
//!   rolls back an open transaction.
//! - *list*: the statements are sent to `/db/request` as an array, which continues after an error as `sqlite3` does.
//!   The rows or error of each statement are compared.
//!
//! A comment on its own line can be a directive:
//!
//! - `-- next request`: the following SQL is sent as a separate request.
//! - `-- refused: TEXT`: a node deliberately rejects this request. It returns an error that contains TEXT, and changes
//!   nothing.
//! - `-- only: script` or `-- only: list`: the case runs only in this form.
//!
//! # Recorded migrations: `like_sqlite/recorded/*.json`
//!
//! The statements that migration tools ran on a local file, as bodies for `/db/request`. See the README there.
//!
//! `RQ_LIKE_SQLITE` selects cases and recordings by a part of their path.

/// Plain SQLite, which provides the expected results.
mod reference;

/// Describes the differences between two results.
mod difference;

use std::{
    env, fs,
    path::{Path, PathBuf},
    thread,
};

use rq_sql::split::statements;
use rq_tests::{Node, binaries::tests_root};
use serde_json::{Value, json};

use difference::differences;
use reference::Reference;

/// The result of a statement: its rows or its error message.
type Outcome<Cell> = Result<Vec<Vec<Cell>>, String>;

/// Defines one test per directory of cases, and a test that every directory is listed.
macro_rules! folders {
    ($($(#[$comment:meta])* $folder:ident),* $(,)?) => {
        $($(#[$comment])* #[test]
        fn $folder() {
            run_selected(stringify!($folder), "sql", run_case);
        })*

        #[test]
        fn no_folder_is_forgotten() {
            let known = [$(stringify!($folder)),*, "recorded"];
            for path in entries(&corpus()).into_iter().filter(|path| path.is_dir()) {
                let name = path.file_name().unwrap().to_str().unwrap().to_owned();
                assert!(known.contains(&name.as_str()), "like_sqlite/{name} has no test");
            }
        }
    };
}

folders! {
    /// Temporary tables, views, triggers and indexes: they live as long as their request.
    temporary,
    /// Which error is reported, and which earlier changes remain.
    errors,
    /// ALTER TABLE in all its forms.
    alter_table,
    /// What views and triggers may use.
    views_and_triggers,
    /// PRAGMAs that read a setting, set its current value, or change it for one request.
    pragmas,
    /// Direct edits of the schema table, and the output of `.dump`.
    schema_by_hand,
    /// VACUUM, ANALYZE, REINDEX and `PRAGMA optimize` among other statements.
    maintenance,
    /// Statements that a node rejects: access to other files, and other storage modes.
    refused,
}

#[test]
fn recorded_migrations() {
    run_selected("recorded", "json", run_recording);
}

#[test]
fn a_new_database_is_empty() {
    let node = Node::start();
    assert_eq!(node.rows("SELECT type, name FROM sqlite_schema"), Vec::<Value>::new());
}

/// A case spends most of its time waiting for its node to start.
const CASES_AT_ONCE: usize = 6;

fn corpus() -> PathBuf {
    tests_root().join("e2e/like_sqlite")
}

fn entries(folder: &Path) -> Vec<PathBuf> {
    let mut paths: Vec<_> =
        fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    paths
}

/// Runs the selected files of a directory, prints their differences, and fails if there are any.
fn run_selected(folder: &str, extension: &str, run: fn(&str) -> Vec<String>) {
    let filter = env::var("RQ_LIKE_SQLITE").unwrap_or_default();
    let mut paths = entries(&corpus().join(folder));
    paths.retain(|path| {
        path.extension().is_some_and(|found| found == extension)
            && path.to_str().unwrap().contains(&filter)
    });
    let mut failed = Vec::new();
    for paths in paths.chunks(CASES_AT_ONCE) {
        thread::scope(|scope| {
            let start = |path| scope.spawn(move || run(&fs::read_to_string(path).unwrap()));
            let running: Vec<_> = paths.iter().map(start).collect();
            for (path, running) in paths.iter().zip(running) {
                let name = path.strip_prefix(corpus()).unwrap().display().to_string();
                match running.join() {
                    Ok(found) if found.is_empty() => continue,
                    Ok(found) => println!("== {name}\n{}\n", found.join("\n")),
                    Err(_) => println!("== {name}\n  the test panicked\n"),
                }
                failed.push(name);
            }
        });
    }
    let count = paths.len();
    assert!(count > 0 || !filter.is_empty(), "nothing to run in {folder}");
    assert!(failed.is_empty(), "{} of {count} differ from SQLite: {failed:#?}", failed.len());
}

/// Runs a case in each of its forms, and returns the differences.
fn run_case(text: &str) -> Vec<String> {
    let only = note(text, "only");
    let mut found = Vec::new();
    for (form, send) in [("script", send_script as Send), ("list", send_list as Send)] {
        if only.is_some_and(|only| only != form) {
            continue;
        }
        let pair = Pair::new();
        for (number, request) in text.split("\n-- next request\n").enumerate() {
            let answers = match note(request, "refused") {
                Some(reason) => expect_refusal(&pair, request, form, reason),
                None => send(&pair, request),
            };
            let title = format!("as a {form}, request {}", number + 1);
            if !pair.databases_match(&title, answers, &mut found) {
                break;
            }
        }
    }
    found
}

/// Replays a recorded migration, and returns the differences.
fn run_recording(text: &str) -> Vec<String> {
    let recording: Value = serde_json::from_str(text).unwrap();
    let pair = Pair::new();
    let mut found = Vec::new();
    for (number, request) in recording["requests"].as_array().unwrap().iter().enumerate() {
        // A node refuses a setting that would end with its request. The reference would forget it too.
        if *request == json!(["PRAGMA foreign_keys = ON"]) {
            continue;
        }
        let answers = pair.compare("/db/request", request.as_array().unwrap());
        if !pair.databases_match(&format!("request {}", number + 1), answers, &mut found) {
            break;
        }
    }
    found
}

/// The rest of the comment line that begins with this word.
fn note<'a>(text: &'a str, word: &str) -> Option<&'a str> {
    text.lines().find_map(|line| line.strip_prefix("-- ")?.strip_prefix(word)?.strip_prefix(": "))
}

/// Sends a request to the node and the reference, and returns the differences between their results.
type Send = fn(&Pair, &str) -> Vec<String>;

fn send_script(pair: &Pair, text: &str) -> Vec<String> {
    let theirs = pair.reference.run_script(text).map(|()| Vec::new());
    let ours = pair.ask("/db/execute", &json!([text])).remove(0).map(|_| Vec::new());
    differences("the first error", &theirs, &ours)
}

fn send_list(pair: &Pair, text: &str) -> Vec<String> {
    pair.compare("/db/request", &list(text))
}

fn list(text: &str) -> Vec<Value> {
    let parts = statements(text).filter(|part| !part.is_empty);
    parts.map(|part| Value::from(without_comments(part.text))).collect()
}

/// The text without the comment lines before it.
fn without_comments(text: &str) -> &str {
    let mut rest = text.trim();
    while rest.starts_with("--") {
        rest = rest.split_once('\n').map_or("", |(_, rest)| rest.trim_start());
    }
    rest
}

fn expect_refusal(pair: &Pair, text: &str, form: &str, reason: &str) -> Vec<String> {
    let outcomes = match form {
        "script" => pair.ask("/db/execute", &json!([text])),
        _ => pair.ask("/db/request", &Value::from(list(text))),
    };
    let errors: Vec<_> = outcomes.into_iter().filter_map(Result::err).collect();
    if errors.iter().any(|error| error.contains(reason)) {
        return Vec::new();
    }
    vec![format!("    no error contains {reason:?}: {errors:?}")]
}

/// A node and plain SQLite, both with an empty database at first.
struct Pair {
    node: Node,
    reference: Reference,
}

impl Pair {
    fn new() -> Self {
        Self { node: Node::start(), reference: Reference::new() }
    }

    /// Runs statements, given as in a request body, on the node and the reference, and returns the differences.
    fn compare(&self, target: &str, statements: &[Value]) -> Vec<String> {
        let theirs = self.reference.run_list(statements);
        let ours = self.ask(target, &Value::from(statements));
        let name = |statement: &Value| match statement {
            Value::String(sql) => sql.clone(),
            bound => bound.to_string(),
        };
        let outcomes = theirs.iter().zip(&ours);
        statements
            .iter()
            .zip(outcomes)
            .flat_map(|(statement, (theirs, ours))| differences(&name(statement), theirs, ours))
            .collect()
    }

    /// Compares the databases after a request, and records all differences. Returns `false` if the databases differ,
    /// because later requests would only repeat the difference.
    fn databases_match(&self, title: &str, answers: Vec<String>, found: &mut Vec<String>) -> bool {
        let databases = self.compare("/db/query", &self.reference.questions());
        let same = databases.is_empty();
        if !same || !answers.is_empty() {
            found.push(format!("  {title}"));
            found.extend(answers);
            found.extend(databases);
        }
        same
    }

    /// The node's result for each statement. An error of the whole request counts for every statement.
    fn ask(&self, target: &str, body: &Value) -> Vec<Outcome<Value>> {
        let response = self.node.post(target, body.to_string());
        let count = body.as_array().unwrap().len();
        if response.status != 200 {
            return vec![Err(format!("{} {}", response.status, response.text())); count];
        }
        let response = response.json();
        if let Some(error) = response["error"].as_str() {
            return vec![Err(error.to_owned()); count];
        }
        let mut outcomes: Vec<_> =
            response["results"].as_array().unwrap().iter().map(outcome).collect();
        outcomes.resize(count, Err("no result".to_owned()));
        outcomes
    }
}

/// Reads one element of `results`.
fn outcome(result: &Value) -> Outcome<Value> {
    if let Some(error) = result["error"].as_str() {
        return Err(error.to_owned());
    }
    let rows = result["values"].as_array().cloned().unwrap_or_default();
    Ok(rows.into_iter().map(|row| row.as_array().cloned().unwrap()).collect())
}

/// SQLite itself cannot read such a schema any more after this PRAGMA, so it cannot be the reference here.
#[test]
fn case_sensitive_like_leaves_a_schema_with_like_readable() {
    let mut node = Node::start();
    let on = "PRAGMA case_sensitive_like = ON";
    let is_alike = "SELECT 'A' LIKE 'a'";
    let last_of = |node: &Node, path: &str, statements: &[&str]| {
        let response = node.post(path, json!(statements).to_string());
        assert!(!response.text().contains("error"), "{}", response.text());
        response.json()["results"][statements.len() - 1]["values"].clone()
    };
    // A reader has seen an earlier schema.
    assert_eq!(node.value(is_alike), 1);
    node.execute(
        r#"["CREATE TABLE t (m)", "CREATE INDEX i ON t (m) WHERE m LIKE 'a%'", "CREATE VIRTUAL TABLE r USING rtree(id, a, b)"]"#,
    );
    assert_eq!(last_of(&node, "/db/query", &[on, "SELECT * FROM t", is_alike]), json!([[0]]));
    let rename = [on, "ALTER TABLE t RENAME TO u", is_alike];
    assert_eq!(last_of(&node, "/db/request", &rename), json!([[0]]));
    // An R*Tree keeps a statement open, which prevents SQLite from redefining a function.
    let insert = "INSERT INTO r VALUES (NULL, 1, 2)";
    assert_eq!(last_of(&node, "/db/request", &[insert, on, insert, is_alike]), json!([[0]]));
    assert_eq!(last_of(&node, "/db/request", &[insert, is_alike]), json!([[1]]));
    node.restart();
    assert_eq!(node.value("SELECT count(*) FROM u"), 0);
}

#[test]
fn a_column_that_sqlite_checks_is_added_without_an_answer_in_columns() {
    let node = Node::start();
    let response = node
        .post("/db/execute", r#"["CREATE TABLE t (a)", "ALTER TABLE t ADD COLUMN b NOT NULL"]"#);
    assert_eq!(response.text(), r#"{"results":[{},{}]}"#);
}

/// Returns the response to a write, and asserts that the node still accepts writes afterwards.
fn survived(node: &Node, statements: &[&str]) -> String {
    let response = node.post("/db/execute", json!(statements).to_string()).text().clone();
    node.execute(r#"["CREATE TABLE goes_on (a)", "DROP TABLE goes_on"]"#);
    response
}

#[test]
fn case_sensitive_like_spoils_no_index() {
    let node = Node::start();
    node.execute(
        r#"["CREATE TABLE t (a CHECK (a NOT LIKE 'x%'), b)", "CREATE INDEX i ON t (b) WHERE a LIKE 'a%'", 
            "CREATE UNIQUE INDEX u ON t (b)", "INSERT INTO t VALUES ('Ab', 1)"]"#,
    );
    for write in ["INSERT INTO t VALUES ('Ac', 2)", "DELETE FROM t WHERE rowid = 1", "REINDEX"] {
        let response =
            survived(&node, &["PRAGMA case_sensitive_like = ON", "BEGIN", write, "COMMIT"]);
        assert!(response.contains("case_sensitive_like must be off"), "{write}: {response}");
    }
    assert_eq!(node.value("PRAGMA integrity_check"), "ok");
    node.execute(
        r#"["DROP INDEX i", "PRAGMA case_sensitive_like = ON", "INSERT INTO t VALUES ('X', 3)"]"#,
    );
    assert_eq!(node.value("SELECT count(*) FROM t"), 2);
}

#[test]
fn a_schema_with_a_typing_error_is_undone_although_its_request_reads_it() {
    let node = Node::start();
    node.execute(r#"["CREATE TABLE t (a INTEGER PRIMARY KEY)"]"#);
    let (on, spoil) = (
        "PRAGMA writable_schema = ON",
        "UPDATE sqlite_schema SET sql = 'CREATE TABLE t (a,)' WHERE name = 't'",
    );
    let check = [
        "PRAGMA schema_version = 100",
        "PRAGMA writable_schema = OFF",
        "PRAGMA integrity_check",
        "COMMIT",
    ];
    let read = [on, spoil, "PRAGMA writable_schema = RESET", "SELECT * FROM t"];
    for request in [[&["BEGIN", on, spoil], &check[..]].concat(), read.to_vec()] {
        let response = survived(&node, &request);
        assert!(
            response.contains("malformed database schema (t)")
                && response.contains("nothing of the request was done"),
            "{response}"
        );
    }
    let counting = "UPDATE sqlite_schema SET sql = 'CREATE TABLE t (a INTEGER PRIMARY KEY AUTOINCREMENT)' WHERE name = 't'";
    assert!(!survived(&node, &[on, counting]).contains("error"));
    assert!(survived(&node, &["INSERT INTO t VALUES (NULL)"]).contains("malformed"));
}

#[test]
fn an_index_with_an_unknown_collation_fails_optimize_and_not_the_node() {
    let node = Node::start();
    node.execute(
        r#"["CREATE TABLE t (a)", "CREATE INDEX i ON t (a)", "INSERT INTO t VALUES ('a'), ('b')"]"#,
    );
    // As in a file from Android.
    let localize =
        "UPDATE sqlite_schema SET sql = 'CREATE TABLE t (a COLLATE LOCALIZED)' WHERE name = 't'";
    assert!(!survived(&node, &["PRAGMA writable_schema = ON", localize]).contains("error"));
    let response = survived(&node, &["PRAGMA optimize"]);
    let expected = r#"{"results":[{"error":"no such collation sequence: LOCALIZED","#;
    assert!(response.starts_with(expected), "{response}");
}
