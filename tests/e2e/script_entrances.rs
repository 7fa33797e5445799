//! Runs random scripts through every entrance, and compares the data with that of `sqlite3 -bail`. The console has
//! the same test in the external tier. `RQ_SCRIPT_CASES` sets the number of scripts.

use std::{env, fs};

use rq_tests::{
    Node, Random,
    scripts::{RandomScript, STATE},
};
use serde_json::{Value, json};

use crate::desk::Desk;

const COMMANDS: [&str; 7] = [
    "rqsh -f s.sql",
    "rqsh -c \"$(cat s.sql)\"",
    "rqsh < s.sql",
    "cat s.sql | rqsh",
    "head -n 2 s.sql > 1.sql; tail -n +3 s.sql > 2.sql; rqsh -f 1.sql -c '.read 2.sql'",
    "rqctl load s.sql",
    // A VACUUM makes `load` run a script on a copy.
    "(echo 'VACUUM;'; cat s.sql) | rqctl load -",
];

const ORPHANS: &str = "SELECT count(*) FROM pragma_foreign_key_check";

fn sequence(node: &Node, sql: &str) -> (bool, String) {
    let requests = json!({ "requests": [{ "type": "sequence", "sql": sql }, { "type": "close" }] });
    let response = node.post("/foreign-keys/off/v2/pipeline", requests.to_string()).text();
    let results = &serde_json::from_str::<Value>(&response).unwrap()["results"];
    (results[0]["type"] == "ok", response)
}

#[test]
fn a_script_leaves_the_data_of_sqlite3_or_loses_nothing() {
    let (mut random, seed) = Random::from_environment(1);
    let cases = env::var("RQ_SCRIPT_CASES").map_or(25, |cases| cases.parse().unwrap());
    let (node, mut desk) = (Node::start(), Desk::new());
    desk.connect(&node);
    let state = || node.value(STATE).as_str().unwrap().to_owned();

    let (mut same, mut refused) = (0, 0);
    for case in 0..cases {
        let script = RandomScript::new(&mut random);
        let prepare = || node.execute(&json!([script.setup]).to_string());
        fs::write(desk.path("s.sql"), &script.sql).unwrap();
        let mut judge = |entrance: &str, has_succeeded, must_succeed, output: &str| {
            if let Err(fault) = script.judge(has_succeeded, must_succeed, &state()) {
                panic!(
                    "seed {seed}, case {case}, {entrance}: {fault}\n{}\n{output}\n{}\n{script:#?}",
                    script.sql,
                    state()
                );
            }
            *(if has_succeeded { &mut same } else { &mut refused }) += 1;
        };

        for command in COMMANDS {
            prepare();
            let (code, output) = desk.run(command);
            judge(command, code == 0, script.is_ordinary, &output);
            if !script.sql.contains("foreign_keys = OFF") {
                assert!(
                    node.value(ORPHANS).as_u64() <= Some(1),
                    "seed {seed}, case {case}, {command}\n{}",
                    script.sql
                );
            }
        }

        prepare();
        let (has_succeeded, response) = sequence(&node, &script.sql);
        judge("sequence", has_succeeded, script.suits_session, &response);

        // A rehearsal starts a node of its own, so it gets only a sample. It may object to lost rows too.
        if case % 8 == 0 {
            prepare();
            let before = state();
            let (code, output) = desk.run("rqctl rehearse s.sql");
            assert_eq!(state(), before);
            let has_failed = output.contains("Nothing was changed") || code == 3;
            assert_eq!(
                has_failed,
                desk.run("rqctl load s.sql").0 != 0,
                "seed {seed}, case {case}\n{}\n{output}",
                script.sql
            );
        }
    }
    println!(
        "seed {seed}: {same} runs left the data of sqlite3, and {refused} failed without loss"
    );
    assert!(same > refused && refused > 0);
}

/// The temporary table makes the shell enclose the script, and `.param` moves that transaction to the server.
#[test]
fn a_script_that_enforces_foreign_keys_stops_at_its_own_commit() {
    let (node, mut desk) = (Node::start(), Desk::new());
    desk.connect(&node);
    let setup = "DROP TABLE IF EXISTS late; DROP TABLE IF EXISTS early; DROP TABLE IF EXISTS p;
        CREATE TABLE p (id PRIMARY KEY); INSERT INTO p VALUES (1);
        CREATE TABLE late (p REFERENCES p DEFERRABLE INITIALLY DEFERRED); INSERT INTO late VALUES (1);
        CREATE TABLE early (p REFERENCES p)";
    let deferral = "BEGIN; PRAGMA defer_foreign_keys = ON; INSERT INTO early VALUES (2); INSERT INTO p VALUES (2);";

    for (writes, succeeds) in [
        ("BEGIN; INSERT INTO late VALUES (9);\nCOMMIT;".to_owned(), false),
        ("SAVEPOINT a; INSERT INTO late VALUES (9);\nRELEASE a;".to_owned(), false),
        ("\nINSERT INTO late VALUES (9);".to_owned(), false),
        (format!("{deferral} COMMIT;\nINSERT INTO early VALUES (9);"), false),
        (format!("{deferral}\nINSERT INTO early VALUES (9); INSERT INTO p VALUES (9); END;"), true),
        ("BEGIN; INSERT INTO late VALUES (9); INSERT INTO p VALUES (9);\nEND;".to_owned(), true),
    ] {
        for (command, middle) in [
            ("rqsh -y -f s.sql", ""),
            ("rqsh -y -f s.sql", "SELECT 1;\n.param set :a (SELECT count(*) FROM kept)"),
            ("rqctl load s.sql", ""),
            ("(echo -n 'VACUUM;'; cat s.sql) | rqctl load -", ""),
        ] {
            node.execute(&json!([setup]).to_string());
            let middle = if middle.is_empty() { "\n" } else { middle };
            let script = format!(
                "PRAGMA foreign_keys = ON; CREATE TEMP TABLE kept (p); {middle}\n{writes}
                 DELETE FROM early; DELETE FROM late WHERE p NOT IN kept;"
            );
            fs::write(desk.path("s.sql"), &script).unwrap();

            let (code, output) = desk.run(command);
            let context = format!("{command}\n{script}\n{output}");
            assert_eq!(code == 0, succeeds, "{context}");
            assert_eq!(node.value("SELECT count(*) FROM late"), u8::from(!succeeds), "{context}");
            if !succeeds {
                assert!(output.contains("FOREIGN KEY constraint failed"), "{context}");
                assert!(output.contains("s.sql:4") || output.contains("line 4"), "{context}");
            }
        }
    }
}

#[test]
fn a_write_does_not_store_the_count_of_no_write() {
    let node = Node::start();
    node.execute(
        &json!([
            "CREATE TABLE log (n DEFAULT (changes())); CREATE VIEW counted AS SELECT total_changes();
             CREATE TABLE t (a); CREATE TRIGGER r AFTER INSERT ON t BEGIN INSERT INTO log SELECT changes(); END"
        ])
        .to_string(),
    );
    for write in [
        "INSERT INTO log VALUES (changes())",
        "INSERT INTO log DEFAULT VALUES",
        "INSERT INTO log SELECT * FROM counted",
    ] {
        let response = node.post("/db/execute", json!([write]).to_string()).text();
        assert!(response.contains("in one request"), "{response}");
    }
    assert_eq!(node.value("SELECT changes() + count(*) FROM log"), 0);

    // The advice works, also after a write that has changed nothing. A trigger is exempt.
    node.execute(
        r#"["DELETE FROM t", "INSERT INTO log DEFAULT VALUES", "INSERT INTO log DEFAULT VALUES"]"#,
    );
    node.execute(r#"["INSERT INTO t VALUES (1)"]"#);
    assert_eq!(node.value("SELECT group_concat(n) FROM log"), "0,1,0");
}

#[test]
fn a_write_does_not_store_the_rowid_of_no_insert() {
    let node = Node::start();
    node.execute(r#"["CREATE TABLE orders (id INTEGER PRIMARY KEY)", "CREATE TABLE lines (id DEFAULT (last_insert_rowid()), n)"]"#);
    for write in
        ["INSERT INTO lines VALUES (last_insert_rowid(), 1)", "INSERT INTO lines (n) VALUES (1)"]
    {
        let response = node.post("/db/execute", json!([write]).to_string()).text();
        assert!(response.contains("in one request"), "{response}");
    }
    assert_eq!(node.value("SELECT last_insert_rowid() + count(*) FROM lines"), 0);

    for id in [0, 7] {
        node.execute(
            &json!([
                format!("INSERT INTO orders VALUES ({id})"),
                "INSERT INTO lines (n) VALUES (1)"
            ])
            .to_string(),
        );
    }
    assert_eq!(node.value("SELECT group_concat(id) FROM lines"), "0,7");
}

#[test]
fn a_deferred_check_is_no_way_around_the_nodes_enforcement() {
    let setup = r#"["CREATE TABLE p (id PRIMARY KEY)", "CREATE TABLE c (p REFERENCES p)"]"#;
    let writes = [
        "PRAGMA foreign_keys = ON",
        "PRAGMA defer_orphan_check = ON",
        "INSERT INTO c VALUES (1)",
        "INSERT INTO p VALUES (1)",
    ];
    for (flags, query, rows) in
        [(&[][..], "?transaction", 1), (&[], "", 0), (&["-fk"], "?transaction", 0)]
    {
        let node = Node::builder().flags(flags.iter().copied()).start();
        node.execute(setup);
        node.post(&format!("/db/execute{query}"), json!(writes).to_string());
        assert_eq!(node.value("SELECT count(*) FROM c"), rows, "{flags:?} {query}");
    }
}

#[test]
fn the_scans_of_a_deferred_check_count_as_steps() {
    let node = Node::builder().flags(["-limit-write-steps", "100000"]).start();
    node.execute(r#"["CREATE TABLE p (id PRIMARY KEY)", "CREATE TABLE c (p REFERENCES p)", "INSERT INTO p VALUES (1)"]"#);
    let check = json!([
        "PRAGMA foreign_keys = ON",
        "PRAGMA defer_orphan_check = ON",
        "INSERT INTO c VALUES (1)"
    ])
    .to_string();
    assert!(!node.post("/db/execute?transaction", &check).text().contains("error"));

    for _ in 0..15 {
        node.execute(r#"["INSERT INTO c WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT 1 FROM n LIMIT 1000) SELECT i FROM n"]"#);
    }
    assert!(node.post("/db/execute?transaction", &check).text().contains("steps"));
    assert_eq!(node.value("SELECT count(*) FROM c"), 15_001);
}

#[test]
fn a_dump_that_writes_the_tables_of_a_search_index_is_restored_and_loaded() {
    let mut desk = Desk::new();
    desk.ok(
        "sqlite3 a.db \"CREATE VIRTUAL TABLE f USING fts5(body); INSERT INTO f VALUES ('hello')\"",
    );
    let mut dump =
        "PRAGMA foreign_keys=OFF;\nBEGIN TRANSACTION;\nCREATE VIRTUAL TABLE f USING fts5(body);\n"
            .to_owned();
    for table in ["f_config", "f_content", "f_data", "f_docsize", "f_idx"] {
        let rows = desk.ok(&format!("sqlite3 a.db '.mode insert {table}' 'SELECT * FROM {table}'"));
        dump += &format!("DELETE FROM \"{table}\";\n{rows}\n");
    }
    fs::write(desk.path("dump.sql"), dump + "COMMIT;\n").unwrap();

    for command in ["restore run", "boot", "load"] {
        let node = Node::start();
        desk.connect(&node);
        desk.ok(&format!("rqctl backup drill dump.sql; rqctl {command} dump.sql --yes"));
        assert_eq!(node.value("SELECT body FROM f('hello')"), "hello", "{command}");
    }
}

#[test]
fn a_load_on_a_copy_may_commit_a_child_before_its_deferred_parent() {
    let node = Node::start();
    let mut desk = Desk::new();
    desk.connect(&node);
    node.execute(r#"["CREATE TABLE p (id PRIMARY KEY)", "CREATE TABLE c (p REFERENCES p DEFERRABLE INITIALLY DEFERRED)"]"#);
    for (parent, children) in [(2, 0), (1, 1)] {
        let script = format!(
            "VACUUM; BEGIN; INSERT INTO c VALUES (1); COMMIT; INSERT INTO p VALUES ({parent});"
        );
        fs::write(desk.path("s.sql"), script).unwrap();
        let (_, output) = desk.run("rqctl load s.sql");
        assert_eq!(node.value("SELECT count(*) FROM c"), children, "{output}");
    }
}
