//! The transactions that `rqsh` adds to a script: where they begin and end, in files and in pipes.

use std::{
    fs,
    io::{BufRead as _, BufReader, Write as _},
    process::{Child, ChildStdout, Command, Stdio},
};

use rq_tests::{Node, binaries};
use serde_json::json;

use crate::{desk::Desk, members::wait};

const SCHEMA: &str = "CREATE TABLE users (id INTEGER PRIMARY KEY, name);
    CREATE TABLE docs (owner REFERENCES users);
    CREATE TABLE log (text);
    INSERT INTO users VALUES (1, 'Ada'), (2, 'Grace'); INSERT INTO docs VALUES (1), (2)";

const UNCHANGED: &str = "1,2 / 1,2 / ";

fn start(flags: &[&str]) -> (Node, Desk) {
    let (node, mut desk) = (Node::builder().flags(flags.iter().copied()).start(), Desk::new());
    desk.connect(&node);
    node.execute(&json!([SCHEMA]).to_string());
    (node, desk)
}

/// The IDs of the users, the owners of the documents, and the log.
fn state(node: &Node) -> String {
    let query = "SELECT format('%s / %s / %s', (SELECT group_concat(id) FROM users), \
                 (SELECT group_concat(owner) FROM docs), (SELECT group_concat(text) FROM log))";
    node.value(query).as_str().unwrap().to_owned()
}

/// A shell whose input and output are pipes.
struct DrivenShell {
    process: Child,
    output: BufReader<ChildStdout>,
}

impl DrivenShell {
    fn start(node: &Node, desk: &Desk) -> Self {
        let mut process = Command::new(binaries::rqsh())
            .args([node.http_addr(), "--no-header"])
            .env_clear()
            .env("HOME", desk.path(""))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        Self { output: BufReader::new(process.stdout.take().unwrap()), process }
    }

    fn send(&mut self, text: &str) {
        self.process.stdin.as_ref().unwrap().write_all(format!("{text}\n").as_bytes()).unwrap();
    }

    fn ask(&mut self, text: &str) -> String {
        self.send(text);
        let mut line = String::new();
        self.output.read_line(&mut line).unwrap();
        line.trim_end().to_owned()
    }

    /// Waits until the shell fails although its input stays open, and returns its errors.
    fn wait_for_failure(mut self) -> String {
        wait("the shell still runs", || self.process.try_wait().unwrap().is_some());
        let output = self.process.wait_with_output().unwrap();
        assert!(!output.status.success());
        String::from_utf8(output.stderr).unwrap()
    }
}

#[test]
fn an_error_names_the_file_and_the_line_of_its_statement() {
    let (node, desk) = start(&[]);
    let many = "INSERT INTO log VALUES (1);\n".repeat(1500);
    for (script, place, reason) in [
        (
            "BEGIN;\nINSERT INTO log VALUES (1);\nINSERT INTO nowhere VALUES (1);\nCOMMIT;",
            "s.sql:3: ",
            "rolled back",
        ),
        (
            "DELETE FROM docs;\nINSERT INTO docs VALUES (7);\nINSERT INTO docs VALUES (1);",
            "s.sql:2: ",
            "replace the rows of docs",
        ),
        ("SELECT 1;\nBEGIN;\nINSERT INTO log VALUES (1);\n", "s.sql:2", "COMMIT"),
        (
            "INSERT INTO docs VALUES (7);\nINSERT INTO users VALUES (8, '');",
            "s.sql:1: ",
            "a row precedes its parent",
        ),
        (
            "\nDROP TABLE users;\nCREATE TABLE users (id PRIMARY KEY);\n.tables\nINSERT INTO log VALUES (1);",
            "s.sql:2: ",
            "without their parent",
        ),
        (
            "CREATE TEMP TABLE t (a);\n.read inner.sql\nSELECT * FROM t;",
            "inner.sql:2: ",
            "from s.sql:1 on",
        ),
        (
            "INSERT INTO log VALUES (1);\nCREATE TEMP TABLE t (a);\nVACUUM;\nSELECT * FROM t;",
            "s.sql:4: ",
            "Nothing in this script was run",
        ),
        (
            &format!("DELETE FROM docs;\n{many}INSERT INTO log VALUES (1, 2);\n{many}"),
            "s.sql:1502: ",
            "None of them was committed",
        ),
    ] {
        fs::write(desk.path("s.sql"), script).unwrap();
        fs::write(
            desk.path("inner.sql"),
            "INSERT INTO log VALUES (1);\nINSERT INTO t VALUES (1, 2);",
        )
        .unwrap();
        let (code, output) = desk.run("rqsh -f s.sql");
        assert!(code != 0 && output.contains(place) && output.contains(reason), "{output}");
        assert_eq!(state(&node), UNCHANGED, "{output}");
    }
}

#[test]
fn a_reload_includes_its_import() {
    let (node, desk) = start(&[]);
    let reload = "DROP TABLE users;\nCREATE TABLE users (id INTEGER PRIMARY KEY, name);\n.import users.csv users\n";
    fs::write(desk.path("s.sql"), reload).unwrap();
    desk.expect("printf 'id,name\\n1,a\\n' > users.csv; rqsh -f s.sql", 3, "without their parent");
    assert_eq!(state(&node), UNCHANGED);
    desk.ok("printf '2,b\\n3,c\\n' >> users.csv; rqsh -f s.sql");
    assert_eq!(state(&node), "1,2,3 / 1,2 / ");

    desk.ok("rqsh -c 'DELETE FROM users' -c '.import users.csv users' -c 'DELETE FROM users WHERE id = 3'");
    assert_eq!(state(&node), UNCHANGED);
}

#[test]
fn a_program_does_not_run_after_a_write_that_fails_in_the_end() {
    let (node, desk) = start(&[]);
    desk.expect("rqsh -c 'INSERT INTO docs VALUES (7)' -c '.shell touch ran' -c 'INSERT INTO users VALUES (7, 1)'", 3, "FOREIGN KEY");
    assert!(!desk.path("ran").exists());
    assert_eq!(state(&node), UNCHANGED);
}

#[test]
fn a_reload_beyond_a_budget_commits_singly() {
    let (node, desk) = start(&["-limit-write-steps", "200000"]);
    let fill = "INSERT INTO docs WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT 1 FROM n LIMIT 3000) SELECT i FROM n;\n";
    fs::write(desk.path("s.sql"), format!("DELETE FROM docs;\n{}", fill.repeat(10))).unwrap();
    desk.expect("rqsh --transaction -f s.sql", 3, "steps");
    desk.ok("rqsh -f s.sql");
    assert_eq!(node.value("SELECT count(*) FROM docs"), 30_000);

    // Its rows are printed once, and each statement keeps its parameters.
    let script = format!(
        ".param set :n 1\nDELETE FROM docs;\nINSERT INTO log VALUES (:n);\nSELECT 42;\n.print loading\n\
         .param set :n 2\n{}INSERT INTO log VALUES (:n);\n",
        fill.repeat(10)
    );
    fs::write(desk.path("s.sql"), script).unwrap();
    assert_eq!(desk.ok("rqsh --no-header -f s.sql"), "42\nloading");
    assert_eq!(node.value("SELECT count(*) FROM docs"), 30_000);
    assert_eq!(node.value("SELECT group_concat(text) FROM log"), "1,2");
}

#[test]
fn a_reload_may_have_more_statements_than_a_request_has_strings() {
    let (node, desk) = start(&["-limit-statements", "2000"]);
    let rows: Vec<_> =
        (1..=3000).map(|id| format!("INSERT INTO users VALUES ({id}, '');\n")).collect();
    fs::write(desk.path("s.sql"), format!("DELETE FROM users;\n{}", rows.concat())).unwrap();
    desk.ok("rqsh -f s.sql");
    assert_eq!(node.value("SELECT count(*) FROM users"), 3000);
}

#[test]
fn a_large_dump_runs_again_although_it_drops_the_children_last() {
    let (node, desk) = start(&["-limit-body-bytes", "4000000"]);
    let rows: Vec<_> = (3..100)
        .map(|id| format!("INSERT INTO users VALUES ({id}, '{}');\n", "x".repeat(100_000)))
        .collect();
    let dump = format!(
        "DROP TABLE users;\nCREATE TABLE users (id INTEGER PRIMARY KEY, name);\n{}\
         DROP TABLE docs;\nCREATE TABLE docs (owner REFERENCES users);\nINSERT INTO docs VALUES (3);\n",
        rows.concat()
    );
    fs::write(desk.path("s.sql"), dump).unwrap();
    desk.ok("rqsh < s.sql");
    assert_eq!(
        node.value("SELECT count(*) || ' ' || (SELECT sum(owner) FROM docs) FROM users"),
        "97 3"
    );
}

#[test]
fn with_keep_going_only_a_rebuild_is_one_transaction() {
    let (node, desk) = start(&[]);
    let rebuild = |condition| {
        format!(
            "CREATE TABLE new (id INTEGER PRIMARY KEY, name);\nINSERT INTO new SELECT * FROM users WHERE {condition};\n\
             DROP TABLE users;\nALTER TABLE new RENAME TO users;\nINSERT INTO nowhere VALUES (1);\nINSERT INTO log VALUES (1);\n"
        )
    };
    fs::write(desk.path("s.sql"), rebuild("id = 1")).unwrap();
    desk.expect(
        "rqsh --keep-going -f s.sql -c 'INSERT INTO log VALUES (2)'",
        3,
        "None of them was committed",
    );
    assert_eq!(state(&node), UNCHANGED);

    fs::write(desk.path("s.sql"), rebuild("1")).unwrap();
    desk.expect("rqsh --keep-going -c 'DROP TABLE new' -f s.sql", 3, "no such table: nowhere");
    assert_eq!(state(&node), "1,2 / 1,2 / 1");

    // The real table must not take the place of the temporary one.
    let purge = "BEGIN; CREATE TEMP TABLE log (a); INSERT INTO log VALUES (5); COMMIT; DELETE FROM log; DROP TABLE log";
    desk.expect(&format!("rqsh --keep-going -c '{purge}'"), 2, "main.log");
    assert_eq!(state(&node), "1,2 / 1,2 / 1");
}

#[test]
fn a_pipe_commits_as_it_goes_and_answers_each_query() {
    let (node, desk) = start(&[]);
    let mut shell = DrivenShell::start(&node, &desk);
    shell.send("INSERT INTO log VALUES (1);");
    wait("the write is not committed", || state(&node) == "1,2 / 1,2 / 1");
    assert_eq!(shell.ask("INSERT INTO log VALUES (2); SELECT last_insert_rowid();"), "2");

    // Within a rebuild, the shell answers from the transaction that it has begun.
    assert_eq!(shell.ask("CREATE TABLE new (id PRIMARY KEY); INSERT INTO new SELECT id FROM users; DROP TABLE users; SELECT count(*) FROM new;"), "2");
    shell.send("ALTER TABLE new RENAME TO users; CREATE TABLE done (a);");
    wait("the rebuild is not committed", || {
        node.value("SELECT count(*) FROM sqlite_schema WHERE name = 'done'") == 1
    });

    shell.send("INSERT INTO log VALUES (last_insert_rowid());");
    assert!(shell.wait_for_failure().contains("would be 0"));
    assert_eq!(state(&node), "1,2 / 1,2 / 1,2");
}

#[test]
fn a_pipe_that_pauses_within_a_rebuild_fails_and_loses_nothing() {
    let (node, desk) = start(&[]);
    let mut shell = DrivenShell::start(&node, &desk);
    shell.send("BEGIN; INSERT INTO log VALUES (1); COMMIT; DROP TABLE users;");
    let errors = shell.wait_for_failure();
    assert!(errors.contains("has not arrived within 5 s"), "{errors}");
    assert_eq!(state(&node), UNCHANGED);
}

#[test]
fn no_part_of_a_script_s_own_transaction_is_committed() {
    let (node, desk) = start(&[]);
    let script =
        "DELETE FROM docs; INSERT INTO docs VALUES (1); BEGIN; INSERT INTO log VALUES (1);";
    for command in [
        format!("rqsh -c '{script}'"),
        format!("(echo '{script}'; sleep 0.5; echo 'SELECT 1;') | rqsh"),
    ] {
        desk.expect(&command, 3, "the last BEGIN has no COMMIT");
        assert_eq!(state(&node), UNCHANGED);
    }
}

#[test]
fn users_with_few_permissions_run_their_scripts() {
    let directory = Desk::new();
    let users = json!([
        { "username": "*", "perms": ["ready", "status"] },
        { "username": "admin", "password": "a", "perms": ["all"] },
        { "username": "reader", "password": "a", "perms": ["query"] },
        { "username": "writer", "password": "a", "perms": ["execute"] },
        { "username": "clerk", "password": "a", "perms": ["select:users", "insert:users", "delete:users", "select:docs", "insert:docs", "delete:docs"] },
    ]);
    fs::write(directory.path("users.json"), users.to_string()).unwrap();
    let (node, mut desk) =
        (Node::builder().flags(["-auth", &directory.name("users.json")]).start(), Desk::new());
    desk.connect(&node);
    let run = |user: &str, sql: &str| {
        desk.ok(&format!("RQ_PASSWORD=a rqsh --no-header --user {user} -c \"{sql}\""))
    };

    run("admin", SCHEMA);
    for user in ["writer", "clerk"] {
        run(
            user,
            "DELETE FROM users; DELETE FROM docs; INSERT INTO docs VALUES (7); BEGIN; INSERT INTO users VALUES (7, ''); END",
        );
    }
    assert_eq!(
        run("reader", "BEGIN; SELECT sum(id) FROM users; SELECT sum(owner) FROM docs; COMMIT"),
        "7\n7"
    );
}

#[test]
fn a_plan_needs_no_values() {
    let (_node, desk) = start(&[]);
    desk.expect(
        "rqsh -c '.explain SELECT name FROM users WHERE id = ? AND name = :name LIMIT ?;'",
        0,
        "SEARCH users",
    );
}

#[test]
fn no_command_and_no_failure_lets_a_real_table_replace_a_temporary_one() {
    let (node, desk) = start(&[]);
    let create = "CREATE TEMP TABLE docs (owner);";
    for (flags, script, message) in [
        ("", format!("{create}\n.batch DELETE FROM docs WHERE owner > 0"), "main."),
        ("", format!("{create}\n.at weak SELECT * FROM docs"), "main."),
        ("--keep-going", format!("{create} DELETE FROM docs; DROP TABLE docs;"), "main.docs"),
        (
            "--keep-going",
            format!("BEGIN; {create} INSERT INTO nowhere VALUES (1); COMMIT; DELETE FROM docs;"),
            "main.docs",
        ),
    ] {
        fs::write(desk.path("s.sql"), &script).unwrap();
        let (code, output) = desk.run(&format!("rqsh -y {flags} -f s.sql"));
        assert!(code != 0 && output.contains(message), "{script}: {output}");
        assert_eq!(state(&node), UNCHANGED, "{script}");
    }

    // The advice works, and a temporary table need not be used.
    let script =
        format!("{create}\n.batch DELETE FROM main.docs WHERE owner > 1;\nDROP TABLE docs;");
    fs::write(desk.path("s.sql"), script).unwrap();
    desk.ok("rqsh -y -f s.sql");
    assert_eq!(state(&node), "1,2 / 1 / ");
}

#[test]
fn a_rowid_outlasts_an_insert_that_adds_no_row() {
    let (node, desk) = start(&[]);
    let script = |second| {
        format!(
            "INSERT INTO users (name) VALUES ('Alan');\n{second};\n\
             .param set :id last_insert_rowid()\nINSERT INTO log VALUES (:id);"
        )
    };
    fs::write(desk.path("s.sql"), script("INSERT OR IGNORE INTO users VALUES (1, '')")).unwrap();
    desk.ok("rqsh -f s.sql");
    assert_eq!(state(&node), "1,2,3 / 1,2 / 3");

    desk.ok("rqsh -c 'CREATE TABLE tags (name PRIMARY KEY) WITHOUT ROWID'");
    fs::write(desk.path("s.sql"), script("INSERT INTO tags VALUES ('new')")).unwrap();
    desk.ok("rqsh -f s.sql");
    assert_eq!(node.value("SELECT group_concat(text) FROM log"), "3,4");
}

#[test]
fn a_command_after_begin_sees_the_earlier_writes() {
    let (node, desk) = start(&[]);
    let script = "DELETE FROM docs; INSERT INTO log VALUES (41);\nBEGIN;\n.dump d.sql\nINSERT INTO log VALUES (42); COMMIT;";
    fs::write(desk.path("s.sql"), script).unwrap();
    desk.ok("rqsh -f s.sql");
    assert!(fs::read_to_string(desk.path("d.sql")).unwrap().contains("(41)"));
    assert_eq!(state(&node), "1,2 /  / 41,42");
}
