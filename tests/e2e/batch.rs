//! `rqctl batch` and `.batch`: plans, continuing and undoing a job, and where batches are suggested.

mod as_it_runs;
mod cost;
mod faults;
mod scans;
mod search;

use std::fs;

use rq_tests::Node;
use serde_json::{Value, json};

use crate::desk::{Desk, after};

const INCREMENT: &str = "rqctl batch 'UPDATE t SET n = n + 1' --yes";
/// With these flags, a run ends after its first batch, which has 10 rows.
const ONE_BATCH: &str = "--pause=1h --for=3s";
const KEYED: &str = "(id INTEGER PRIMARY KEY, n)";

fn execute(node: &Node, sql: &str) {
    node.execute(&json!([sql]).to_string());
}

/// Creates the table `t`, whose rows have the IDs from 1 and `n = 0`.
fn create_table(node: &Node, definition: &str, rows: u32) -> Desk {
    execute(node, &format!("DROP TABLE IF EXISTS t; CREATE TABLE t {definition}"));
    execute(
        node,
        &format!(
            "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c LIMIT {rows}) INSERT INTO t (id, n) SELECT i, 0 FROM c"
        ),
    );
    let mut desk = Desk::new();
    desk.connect(node);
    desk
}

fn updated_once(node: &Node) -> Value {
    node.value("SELECT count(*) FROM t WHERE n = 1")
}

/// The printed command, without the flags of [`ONE_BATCH`].
fn continuation(output: &str) -> String {
    after(output, "To continue: ").replace(" --pause=1h0m0s", "").replace(" --for=3s", "")
}

/// The command that rehearses a tool which runs a statement in a transaction.
fn rehearse_tool(sql: &str) -> String {
    let steps = ["BEGIN IMMEDIATE", sql, "SELECT 1", "COMMIT"];
    let requests = steps.map(|sql| json!({ "type": "execute", "stmt": { "sql": sql } }));
    let body = json!({ "requests": requests });
    format!("rqctl rehearse -- curl -so /dev/null {{url}}/v2/pipeline --json '{body}'")
}

#[test]
fn a_plan_a_refusal_and_a_mistake_change_nothing() {
    let node = Node::start();
    let desk = create_table(&node, KEYED, 30);
    execute(&node, "CREATE VIRTUAL TABLE f USING fts5(a); CREATE TABLE child (id REFERENCES t)");
    for (arguments, code, text) in [
        ("'DELETE FROM t WHERE id > 5' --dry-run", 0, "deletes 25 rows of t"),
        ("'DELETE FROM t' --dry-run --exit-code -o json", 13, "\"dry_run\""),
        ("'DELETE FROM t'", 11, "not done without --yes"),
        ("'DELETE FROM t WHERE n'", 0, "No undo: nothing was changed"),
        ("'DELETE FROM t WHERE m' -y", 3, "no such column: m"),
        ("'DELETE FROM t WHERE' -y", 3, "incomplete input"),
        ("'DELETE FROM t WHERE 0) OR (1' -y", 3, "syntax error"),
        ("'DELETE FROM other.t' -y", 3, "no such table"),
        ("'DELETE FROM t WHERE id IS NOT ?' -y", 11, "parameter"),
        ("'DELETE FROM f' -y", 11, "not an ordinary table"),
        ("'UPDATE t SET id = id + 100' -y", 11, "the key id"),
        ("'' -y", 11, "expected UPDATE"),
        ("'DELETE FROM t' -y --resume abc", 2, "--resume"),
    ] {
        desk.expect(&format!("rqctl batch {arguments}"), code, text);
    }
    desk.expect("rqsh -c '.batch --yes DELETE FROM t --dry-run'", 2, "flags must come before");
    desk.expect("rqsh --read-only -c '.batch --yes DELETE FROM t'", 2, "read-only");
    desk.expect("rqsh -c BEGIN -c '.batch --yes DELETE FROM t'", 2, "part of a transaction");
    assert_eq!(node.value("SELECT sum(id) FROM t"), 465);
}

#[test]
fn a_job_continues_after_its_time_and_after_an_error_and_is_undone_as_a_whole() {
    let node = Node::start();
    let desk = create_table(&node, "(id INTEGER PRIMARY KEY, n CHECK (n < 5))", 100);
    execute(&node, "UPDATE t SET n = 4 WHERE id = 90");
    let first =
        continuation(&desk.expect(&format!("{INCREMENT} {ONE_BATCH} --quiet"), 0, "10 rows"));
    execute(&node, "INSERT INTO t VALUES (101, 0)");
    desk.expect(&first.replace("n + 1", "n + 2"), 2, "another statement");
    let second = continuation(&desk.expect(&first, 3, "CHECK constraint failed"));
    desk.expect(&first, 11, "updated twice");
    execute(&node, "UPDATE t SET n = 0 WHERE id = 90");
    let report: Value = serde_json::from_str(&desk.ok(&format!("{second} -q -o json"))).unwrap();
    assert_eq!((&report["complete"], updated_once(&node)), (&json!(true), json!(100)));
    desk.ok(&format!("{} --yes", report["undo"].as_str().unwrap()));
    assert_eq!(node.value("SELECT sum(n) FROM t"), 0);
}

#[test]
fn the_statement_may_begin_with_a_comment_and_come_from_a_file_or_standard_input() {
    let node = Node::start();
    let desk = create_table(&node, KEYED, 30);
    fs::write(desk.path("job.sql"), "-- Nightly: n = n + 1\nUPDATE t SET n = n + 1;\n").unwrap();
    for source in ["\"$(cat job.sql)\"", "--file job.sql", "--file - < job.sql", "- < job.sql"] {
        desk.expect(&format!("rqctl batch --yes {source}"), 0, "30 rows of t updated");
    }
    for source in ["--file job.sql", "- < job.sql"] {
        let report = desk.ok(&format!("rqctl batch --yes {source} {ONE_BATCH} -q -o json"));
        let report: Value = serde_json::from_str(&report).unwrap();
        let command = report["continue"].as_str().unwrap().replace(" --pause=1h0m0s", "");
        desk.expect(&command.replace(" --for=3s", ""), 0, "20 rows of t updated");
    }
    let output = desk.ok(&format!("rqsh -c '.batch --yes --file job.sql {ONE_BATCH}'"));
    desk.ok(&format!("rqsh -c '{}'", continuation(&output)));
    for (line, code, text) in [
        ("rqctl batch -y --file none.sql --on-failure 'echo hook $RQ_EXIT_CODE'", 9, "hook 9"),
        ("rqctl batch -y --file /dev/zero", 8, "neither a SQLite file nor"),
        ("yes 'SELECT 1;' | rqctl batch -y -", 8, "longer than 16 MiB"),
        ("rqctl batch -y --file job.sql 'DELETE FROM t'", 2, "cannot be used with"),
        ("rqctl batch -y --dryrun 'DELETE FROM t'", 2, "--dry-run"),
        ("rqsh -c '.batch --yes -'", 2, "standard input"),
    ] {
        desk.expect(line, code, text);
    }
    assert_eq!(node.value("SELECT count(*) FROM t WHERE n = 7"), 30);
}

#[test]
fn a_job_by_row_id_ends_only_if_the_rows_may_have_been_renumbered() {
    const REBUILD: &str = "CREATE TABLE u AS SELECT * FROM t ORDER BY id DESC; DROP TABLE t; \
                           ALTER TABLE u RENAME TO t";
    const SWAP: &str = "ALTER TABLE t RENAME TO u; CREATE TABLE t AS SELECT * FROM u";
    let sql = |sql: &str| format!("rqsh --yes -c '{sql}'");
    let restore = "rqctl backup create b.sqlite; rqctl api POST /db/load -d @b.sqlite";
    let cases = [
        ("-history-keep=1h", sql("CREATE TABLE u (x); DROP TABLE u"), 0, "20 rows of t updated"),
        ("-history-keep=1h", sql("ALTER TABLE t ADD m"), 0, "20 rows of t updated"),
        ("-history-keep=1h", sql("VACUUM"), 11, "was a VACUUM"),
        ("-history-keep=1h", sql(REBUILD), 11, "the table"),
        ("-history-keep=1h", sql(&format!("BEGIN; {REBUILD}; COMMIT")), 11, "the table"),
        ("-history-keep=1h", sql(SWAP), 11, "the table"),
        ("-history-keep=1h", restore.to_owned(), 11, "restore"),
        ("-history-keep=0", sql("CREATE TABLE u (x)"), 11, "cannot be excluded"),
    ];
    std::thread::scope(|scope| {
        for (flag, change, code, text) in cases {
            scope.spawn(move || {
                let node = Node::builder().flags([flag]).start();
                // What precedes the job does not count.
                execute(&node, "CREATE TABLE t (x); VACUUM");
                let desk = create_table(&node, "(id, n)", 30);
                let first = desk.expect(&format!("{INCREMENT} {ONE_BATCH}"), 0, "10 rows of t");
                desk.ok(&change);
                desk.expect(&continuation(&first), code, text);
                assert_eq!(updated_once(&node), if code == 0 { 30 } else { 10 }, "{change}");
            });
        }
    });
}

#[test]
fn an_undo_leaves_other_jobs_with_the_same_long_statement() {
    let mut node = Node::start();
    let desk = create_table(&node, KEYED, 90);
    let padding = "x".repeat(3000);
    let delete = |rest| {
        desk.ok(&format!(
            "rqctl batch -y \"DELETE FROM t WHERE n <> '{padding}' AND id % 3 = {rest}\""
        ))
    };
    let outputs = [0, 1, 2].map(delete);
    desk.ok(&format!("{} --yes", after(&outputs[1], "To undo: ")));
    assert_eq!(node.rows("SELECT id % 3, count(*) FROM t GROUP BY 1"), [json!([1, 30])]);
    node.stop();
    node.restart_with(&["-history-keep=0"]);
    assert!(after(&delete(1), "No undo: ").contains("-history-keep"));
}

#[test]
fn the_shell_uses_its_settings_and_undoes_a_job() {
    let node = Node::start();
    let desk = create_table(&node, KEYED, 30);
    execute(
        &node,
        "CREATE TABLE child (id REFERENCES t ON DELETE CASCADE); INSERT INTO child SELECT id FROM t",
    );
    let count = "SELECT 'left: ' || count(*) FROM child;";
    let script = format!(
        "PRAGMA foreign_keys = ON;\n.batch --yes DELETE FROM t WHERE n <> 'it''s';\n{count}\n.undo --yes\n{count}"
    );
    fs::write(desk.path("script"), script).unwrap();
    assert!(desk.expect("rqsh < script", 0, "left: 0").ends_with("left: 30"));
    let output = desk.ok(&format!("rqsh -c '.batch \"UPDATE t SET n = n + 1\" --yes {ONE_BATCH}'"));
    desk.ok(&format!("rqsh -c '{}'", continuation(&output)));
    assert_eq!(updated_once(&node), 30);
}

#[test]
fn a_job_that_can_violate_a_foreign_key_is_refused_or_enforced() {
    let node = Node::start();
    let desk = create_table(&node, "(id INTEGER PRIMARY KEY, n, code UNIQUE)", 30);
    execute(
        &node,
        "CREATE TABLE child (id INTEGER PRIMARY KEY, note, code REFERENCES t (code) ON DELETE CASCADE);
         UPDATE t SET code = id; INSERT INTO child SELECT id, '', code FROM t;
         CREATE TABLE queue AS SELECT 30 AS id;
         CREATE TRIGGER done AFTER DELETE ON queue BEGIN DELETE FROM t WHERE id = old.id; END",
    );
    let job = |arguments: &str| format!("rqctl batch --yes --quiet {arguments}");
    for arguments in ["'UPDATE t SET n = 1'", "'UPDATE child SET note = 1'"] {
        assert_eq!(desk.ok(&job(arguments)), "");
    }
    for (arguments, code) in [
        ("'DELETE FROM t WHERE id = 29'", 11),
        ("'DELETE FROM queue'", 11),
        ("'UPDATE t SET code = -code WHERE id = 28'", 3),
        ("'UPDATE child SET code = 0 WHERE id = 27'", 3),
    ] {
        desk.expect(&job(arguments), code, "--fk=false");
    }

    // The advice works.
    assert_eq!(desk.ok(&job("'DELETE FROM t WHERE id <= 10' --fk")), "");
    assert_eq!(node.value("SELECT count(*) FROM child"), 20);
}

#[test]
fn the_search_computes_a_subquery_of_from_once() {
    let node = Node::start();
    let desk = create_table(&node, KEYED, 200);
    execute(
        &node,
        "CREATE TABLE orders (owner, total); CREATE VIEW sums AS SELECT owner, sum(total) AS total FROM orders GROUP BY 1;
         INSERT INTO orders SELECT a.id, 1 FROM t AS a, t AS b WHERE b.id <= 10",
    );
    let scanned_rows = || {
        let list = node.get("/db/statements").json();
        let counts = list["statements"].as_array().unwrap().iter();
        counts.map(|counts| counts["scanned_rows"].as_u64().unwrap()).sum::<u64>()
    };
    let before = scanned_rows();
    for from in ["sums", "(SELECT owner, sum(total) AS total FROM orders GROUP BY 1) AS sums"] {
        desk.ok(&format!(
            "rqctl batch -y 'UPDATE t SET n = n + total FROM {from} WHERE owner = t.id'"
        ));
    }
    assert_eq!(node.value("SELECT count(*) FROM t WHERE n = 20"), 200);
    // Computing the sums for each row would read the orders at least 400 times.
    let passes = (scanned_rows() - before) / 2000;
    assert!((2..150).contains(&passes), "{passes}");
}

#[test]
fn cron_gets_metrics_hooks_and_a_lock() {
    let node = Node::start();
    let desk = create_table(&node, KEYED, 30);
    let flags = "--quiet --jitter 1ms --lock lock --metrics metrics \
                 --on-success 'echo $RQ_ROWS $RQ_COMPLETE' --on-failure 'echo hook $RQ_EXIT_CODE'";
    assert_eq!(desk.ok(&format!("{INCREMENT} {flags}")), "30 1");
    desk.expect("cat metrics", 0, "rq_batch_rows{table=\"t\"} 30");
    desk.expect(&format!("rqctl batch 'DELETE FROM t LIMIT 1' {flags}"), 11, "hook 11");
    desk.expect(&format!("rqctl batch 'DELETE FROM t WHERE m' {flags}"), 3, "hook 3");
    desk.expect("cat metrics", 0, "rq_batch_success{table=\"t\"} 0");
    let lock = fs::File::open(desk.path("lock")).unwrap();
    lock.lock().unwrap();
    desk.expect(&format!("{INCREMENT} {flags}"), 10, "held by another run");
    desk.expect(&format!("{INCREMENT} --progress json"), 0, r#""rows":30,"total_rows":30"#);
    drop(node);
    desk.expect(&format!("{INCREMENT} --retries 1"), 5, "retry in 1 s");
}

/// A write that scanned the table, or the index on `n`, would exceed the limit with any number of keys.
#[test]
fn the_limit_on_steps_suggests_batches_which_then_find_rows_by_their_keys() {
    let mut node = Node::start();
    let definitions = [
        KEYED,
        "(id TEXT NOT NULL, n, PRIMARY KEY (id COLLATE NOCASE))",
        "(g TEXT DEFAULT 'a', id INT, n, PRIMARY KEY (g, id)) WITHOUT ROWID",
        "(g NOT NULL DEFAULT 1, id TEXT NOT NULL, n, PRIMARY KEY (g, id COLLATE RTRIM DESC))",
    ];
    for (number, definition) in definitions.iter().enumerate() {
        create_table(&node, definition, 10_000);
        execute(
            &node,
            &format!("CREATE INDEX i{number} ON t (n); ALTER TABLE t RENAME TO t{number}"),
        );
    }
    let desk = create_table(&node, KEYED, 1);
    node.stop();
    node.restart_with(&["-limit-write-steps=20000"]);
    for number in 0..definitions.len() {
        for sql in [
            format!("UPDATE t{number} SET n = 1 WHERE n = 0 AND id % 20 = 0"),
            format!("UPDATE t{number} AS x SET n = t.id FROM t WHERE x.n = t.n AND x.id % 20 = 1"),
        ] {
            desk.expect(&format!("rqsh -c '{sql}'"), 3, "with rqctl batch");
            desk.expect(
                &format!("rqctl batch --yes '{sql}'"),
                0,
                &format!("500 rows of t{number} updated"),
            );
        }
    }
    assert!(!desk.expect("rqsh -c 'CREATE INDEX j ON t0 (n, id)'", 3, "steps").contains("batch"));
    desk.expect(&rehearse_tool("DELETE FROM t0 WHERE n = 0"), 0, "separately with rqctl batch");
}

#[test]
fn an_index_build_that_exceeds_the_limit_on_steps_names_the_flag() {
    let mut node = Node::start();
    let desk = create_table(&node, KEYED, 10_000);
    node.stop();
    node.restart_with(&["-limit-write-steps=20000"]);
    let (build, advice) = ("CREATE INDEX i ON t (n)", "(-limit-write-steps); if the work cannot");
    desk.expect(&format!("rqsh -c '{build}'"), 3, advice);
    let statements =
        ["BEGIN", build].map(|sql| json!({ "type": "execute", "stmt": { "sql": sql } }));
    let response = node.post("/v2/pipeline", json!({ "requests": statements }).to_string());
    assert!(response.text().contains(advice), "in a transaction: {}", response.text());

    node.stop();
    node.restart_with(&["-limit-write-steps=2000000"]);
    desk.ok(&format!("rqsh -c '{build}'"));
}

#[test]
fn a_rehearsal_suggests_batches_and_a_held_lock() {
    let node = Node::builder().flags(["-limit-lock-hold=50ms"]).start();
    let desk = create_table(&node, KEYED, 100_000);
    let rehearse =
        |sql| desk.ok(&format!("echo 'ALTER TABLE t ADD m; {sql}' > m.sql; rqctl rehearse m.sql"));
    assert!(
        after(&rehearse("UPDATE t SET m = 1"), "updates 100,000 rows of t").contains("rqctl batch")
    );
    let output = rehearse("UPDATE t SET m = 1 WHERE id = 1");
    assert!(!output.contains("rqctl batch") && !output.contains("/lock/hold/"), "{output}");

    let (_, output) =
        desk.run(&rehearse_tool("CREATE INDEX i ON t (length(hex(zeroblob(4000 + n))))"));
    assert!(after(&output, "Warning: ").contains("add /lock/hold/"), "{output}");
}

#[test]
fn a_file_is_read_as_load_reads_it() {
    let (desk, node) = crate::backup_choice::start();
    let script = "DELETE FROM t -- only the old rows\rWHERE v = 'old';\r";
    let utf16 = "\u{feff}".encode_utf16().chain(script.encode_utf16()).flat_map(u16::to_le_bytes);
    fs::write(desk.path("returns.sql"), script).unwrap();
    fs::write(desk.path("utf16.sql"), utf16.collect::<Vec<_>>()).unwrap();
    desk.ok("gzip -k returns.sql");
    for source in ["returns.sql", "utf16.sql", "returns.sql.gz", "- < returns.sql"] {
        node.execute(r#"["INSERT INTO t VALUES ('old')"]"#);
        desk.ok(&format!("rqctl batch --yes --file {source}"));
        assert_eq!(node.value("SELECT group_concat(v) FROM t"), "early", "{source}");
    }

    desk.expect("rqctl batch --yes \"$(cat returns.sql)\"", 8, "with a line feed");

    // With one line feed, the comment would hide the condition.
    fs::write(desk.path("mixed.sql"), format!("{script}\n")).unwrap();
    for command in ["rqctl batch --yes --file", "rqctl load --yes", "rqsh -f", "rqsh <"] {
        desk.expect(
            &format!("{command} mixed.sql"),
            8,
            ":1: a comment ends with a carriage return",
        );
    }
    assert_eq!(node.value("SELECT group_concat(v) FROM t"), "early");

    // A dump repeats such a comment of the schema, and must load.
    execute(&node, "CREATE TABLE u (a -- one\rtwo\n, b)");
    desk.ok("rqctl backup create - --format sql > dump.sql");
    execute(&node, "DROP TABLE t; DROP TABLE u");
    desk.ok("rqsh -f dump.sql");
    assert_eq!(node.value("SELECT count(*) FROM pragma_table_info('u')"), 2);

    // The checks of a drill are a script too.
    fs::write(desk.path("checks.sql"), "SELECT 1; -- passes\rSELECT 0;\r").unwrap();
    desk.ok("rqctl backup create b");
    desk.expect("rqctl backup drill b --check checks.sql", 8, "1 of 2 checks failed");
    desk.expect(
        "echo >> checks.sql; rqctl backup drill b --check checks.sql",
        2,
        "carriage return",
    );
}

#[test]
fn only_an_encrypted_file_needs_the_key() {
    let (desk, _node) = crate::backup_choice::start();
    fs::write(desk.path("purge.sql"), "DELETE FROM t WHERE v = 'old';\n").unwrap();
    desk.ok("RQ_IDENTITY=absent.key rqctl batch --yes --file purge.sql");
    desk.ok("RQ_IDENTITY=absent.key rqctl load --yes purge.sql");
    desk.ok("rqctl backup create db.age --encrypt-to \"$(rqctl backup keygen key)\"");
    desk.expect("RQ_IDENTITY=absent.key rqctl load db.age --confirm 1", 2, "--identity");
    desk.ok("RQ_IDENTITY=key rqctl load db.age --confirm 1");
}
