//! Tests against a mock server: what is sent, what is printed to which stream, and the exit code.

#![expect(clippy::unwrap_used, reason = "a helper of a test may panic like the test itself")]

#[path = "../../../../crates/base/rq-client/tests/server/mod.rs"]
mod server;

#[path = "../../../../tests/support/deadline.rs"]
mod deadline;
#[path = "../../../../tests/support/default_signals.rs"]
mod default_signals;

/// How dot commands and flags affect the output.
mod commands;

/// Regression tests for the defects of rqlite's shell.
mod defects;

/// Connection profiles and their effects.
mod profiles;

/// Each output mode, compared with a golden file.
mod modes;

/// Inserts that share a request, on servers that fail or are older.
mod inserts;

/// Scripts that need a transaction, while requests fail.
mod reloads;

/// The prompt on a terminal.
mod prompt;
mod pseudo_terminal;

/// What the shell reports about the outcome of a write, on rq and on rqlite.
mod outcomes;

/// The behavior of rqlite 10.11, and the commands of its shell.
mod newer_rqlite;

/// Transactions on the server.
mod transactions;

use std::{
    fs,
    io::Write as _,
    os::unix::fs::PermissionsExt as _,
    path::Path,
    process::{Command, Output, Stdio},
    sync::atomic::{AtomicUsize, Ordering},
};

use server::{Seen, Server, Step, closed_address, http_response};
use tempfile::TempDir;

/// The exit code and output of a run.
#[derive(Debug)]
struct RunOutput {
    code: Option<i32>,
    stdout: String,
    stderr: String,
}

impl From<Output> for RunOutput {
    fn from(output: Output) -> Self {
        Self {
            code: output.status.code(),
            stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
        }
    }
}

/// Prepares the program with `home` as its working and home directory.
fn program(home: &Path, words: &[&str]) -> Command {
    let mut command = deadline::command(env!("CARGO_BIN_EXE_rqsh"));
    let path = std::env::var_os("PATH").unwrap_or_default();
    command.args(words).env_clear().env("PATH", path).env("HOME", home).current_dir(home);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// Runs the program with a text on its standard input.
fn run(home: &TempDir, words: &[&str], input: &str) -> RunOutput {
    let mut child = program(home.path(), words).stdin(Stdio::piped()).spawn().unwrap();
    let mut stdin = child.stdin.take().unwrap();
    let input = input.to_owned();
    // The program may exit before it has read everything.
    let writer = std::thread::spawn(move || drop(stdin.write_all(input.as_bytes())));
    let ended = child.wait_with_output().unwrap().into();
    writer.join().unwrap();
    ended
}

fn home() -> TempDir {
    tempfile::tempdir().unwrap()
}

const ROW: &str =
    r#"{"results":[{"columns":["b","a"],"types":["integer","text"],"values":[[1,"x"]]}]}"#;

const DONE: &str = r#"{"results":[{"last_insert_id":7,"rows_affected":2}]}"#;

/// A mock node that returns one row for every query and accepts every write, but has no table `missing`.
fn node() -> Server {
    Server::start(play)
}

fn play(seen: &Seen) -> Vec<Step> {
    let body = String::from_utf8_lossy(&seen.body).into_owned();
    let answers =
        |text: &str| http_response("200 OK\nX-Rqlite-Served-By: h:1\nX-Rq-Level: weak", text);
    match seen.line.split('?').next().unwrap() {
        "POST /db/query" if body.contains("name, type, hidden") => answers(
            r#"{"results":[{"columns":["n","t","h"],"types":["text","text","integer"],"values":[["users","name",0]]}]}"#,
        ),
        "POST /db/query" if body.contains("pragma_table_xinfo") => answers(
            r#"{"results":[{"columns":["v"],"types":[""],"values":[[1]]},
                {"columns":["t","c"],"types":["",""],"values":[["users","name"]]},
                {"columns":["i"],"types":[""],"values":[["users_name"]]}]}"#,
        ),
        "POST /db/query" | "POST /db/execute" if body.contains("missing") => {
            answers(r#"{"results":[{"error":"no such table: missing","code":"sql_error"}]}"#)
        }
        "POST /db/query" if body.contains("user_version = ") => answers(
            r#"{"results":[{"error":"attempt to change database via query operation","code":"read_only"}]}"#,
        ),
        "POST /db/query" | "POST /db/request" => answers(ROW),
        "POST /db/execute" => answers(DONE),
        "GET /readyz" => {
            http_response(concat!("200 OK\nServer: rqd/", env!("CARGO_PKG_VERSION")), "")
        }
        _ => http_response("404 Not Found", ""),
    }
}

/// Returns the paths, without parameters, and bodies of the requests. Omits the member list, which a slow run also
/// requests.
fn sent(server: &Server) -> Vec<(String, String)> {
    let seen = server.seen().into_iter().filter(|seen| !seen.line.starts_with("GET /nodes"));
    seen.map(|seen| {
        let path = seen.line.split('?').next().unwrap().to_owned();
        (path, String::from_utf8(seen.body).unwrap())
    })
    .collect()
}

#[test]
fn data_goes_to_stdout_and_messages_to_stderr() {
    let (home, node) = (home(), node());
    let ended = run(&home, &[&node.address], "SELECT 1;\nINSERT INTO t VALUES (1);\n.nosuch\n");
    assert_eq!(ended.stdout, "b,a\n1,x\n");
    assert_eq!(ended.code, Some(2));
    let expected = "error: standard input:3: unknown command .nosuch";
    assert!(ended.stderr.starts_with(expected) && ended.stderr.lines().count() == 1, "{ended:?}");
    // An unknown command never reaches the server.
    let expected =
        [("POST /db/query", "SELECT 1;"), ("POST /db/execute", "INSERT INTO t VALUES (1);")];
    let expected = expected.map(|(path, sql)| (path.to_owned(), format!("[\"{sql}\"]")));
    assert_eq!(sent(&node), expected);
}

#[test]
fn exit_codes_distinguish_failures() {
    let home = home();
    let good = node().address;
    let unauthorized = Server::start(|_| http_response("401 Unauthorized", "")).address;
    let no_leader =
        Server::start(|_| http_response("503 Service Unavailable", "leader not found")).address;
    let page =
        Server::start(|_| http_response("200 OK\nContent-Type: text/html", "<html>")).address;
    let lost = Server::start(|_| vec![]).address;
    let closed = closed_address();
    for (host, text, code, said) in [
        (&good, "SELECT 1", 0, ""),
        (&good, "SELECT * FROM missing", 3, "no such table: missing"),
        (&good, ".exit 9", 9, ""),
        (&good, ".exit x", 2, "usage: .exit [CODE]"),
        (&good, ".mode boxes", 2, "unknown mode \"boxes\"; available: box, table"),
        (&good, ".level weekly", 2, "available: none, weak, linearizable, strong, auto"),
        (&good, ".remove", 2, "usage: .remove NODE"),
        (&good, ".read nowhere.sql", 9, "nowhere.sql: No such file"),
        (&good, "SELECT :a", 2, "parameter a has no value"),
        (&good, "COMMIT", 3, "no transaction is open"),
        (&good, "BEGIN; SELECT 1", 3, "has no COMMIT"),
        (&good, "RELEASE a", 2, "no such savepoint: a"),
        (&unauthorized, "SELECT 1", 4, "requires authentication"),
        (&no_leader, "INSERT INTO t VALUES (1)", 6, "leader not found"),
        (&page, "SELECT 1", 5, "does not respond like an rq node"),
        (&lost, "SELECT 1", 5, "cannot reach"),
        (&lost, "INSERT INTO t VALUES (1)", 7, "check before you retry"),
        (&closed, "INSERT INTO t VALUES (1)", 5, "refused"),
    ] {
        let ended = run(&home, &[host, "-c", text], "");
        assert_eq!(ended.code, Some(code), "{text}: {ended:?}");
        assert!(ended.stderr.contains(said), "{text}: {ended:?}");
        assert_eq!(ended.stderr.is_empty(), said.is_empty(), "{text}: {ended:?}");
    }
    // A write whose result is missing may have been applied.
    let large = r#"{"results":[{"error":"too many rows","code":"result_too_large"}]}"#;
    let large = Server::start(move |_| http_response("200 OK", large)).address;
    for (text, code) in [("DELETE FROM t RETURNING a", 7), ("SELECT 1", 3)] {
        assert_eq!(run(&home, &[&large, "-c", text], "").code, Some(code), "{text}");
    }
    let ended = run(&home, &[&good, "--keep-going"], "SELECT * FROM missing;\n.exit 9\n");
    assert_eq!(ended.code, Some(9), "{ended:?}");
    let ended = run(&home, &["--nosuch"], "");
    assert_eq!(ended.code, Some(2), "{ended:?}");
}

#[test]
fn a_write_fails_over_only_if_it_was_not_sent() {
    let home = home();
    let (good, lost) = (node(), Server::start(|_| vec![]));
    let hosts = format!("{},{}", closed_address(), good.address);
    let ended = run(&home, &[&hosts], "SELECT 1; INSERT INTO t VALUES (1);");
    assert_eq!((ended.code, ended.stdout.as_str()), (Some(0), "b,a\n1,x\n"), "{ended:?}");
    let ended = run(&home, &[&lost.address, "-c", "INSERT INTO t VALUES (1)"], "");
    assert_eq!((ended.code, lost.seen().len()), (Some(7), 1), "{ended:?}");
    // The shell does not wait for a host that accepts a connection and never responds.
    let silent = Server::start(|_| vec![Step::Hold]);
    let hosts = format!("{},{}", silent.address, good.address);
    let ended = run(&home, &[&hosts, "-c", "INSERT INTO t VALUES (1)"], "");
    assert_eq!(
        (ended.code, silent.lines()),
        (Some(0), vec!["GET /readyz".to_owned()]),
        "{ended:?}"
    );
}

#[test]
fn queries_use_the_selected_read_level() {
    let (home, node) = (home(), node());
    let text = "SELECT 1; .level\n.level none --freshness 5s --strict\nSELECT 2;\n.at strong SELECT 3;\n.level LINEARIZABLE\nSELECT 4";
    let ended =
        run(&home, &[&node.address, "--level", "auto", "-o", "off"], &text.replace("; .", ";\n."));
    assert_eq!((ended.code, ended.stdout.as_str()), (Some(0), "auto\n"), "{ended:?}");
    let lines = node.lines();
    for (line, expected) in
        lines.iter().zip(["level=auto", "level=none", "level=strong", "level=linearizable"])
    {
        assert!(line.contains(expected), "{line}");
    }
    assert!(
        lines[1].contains("freshness=5s")
            && lines[1].contains("freshness_strict")
            && lines.len() == 4,
        "{lines:?}"
    );
}

#[test]
fn queries_need_only_the_query_permission() {
    let (home, node) = (home(), node());
    let text = "WITH a AS (SELECT 1) SELECT * FROM a; PRAGMA user_version; EXPLAIN SELECT 1;";
    run(&home, &[&node.address, "-o", "off"], text);
    assert!(sent(&node).iter().all(|(path, _)| path == "POST /db/query"), "{:?}", sent(&node));
    // A statement that turns out to write is resent as a write, unless writes are forbidden.
    let ended = run(&home, &[&node.address, "-c", "PRAGMA user_version = 3"], "");
    assert_eq!((ended.code, sent(&node)[4].0.as_str()), (Some(0), "POST /db/execute"), "{ended:?}");
    for (text, code) in [("PRAGMA user_version = 3", 3), (".remove n1 --yes", 2)] {
        let ended = run(&home, &[&node.address, "--read-only", "-c", text], "");
        assert_eq!((ended.code, sent(&node).len()), (Some(code), 6), "{ended:?}");
    }
}

#[test]
fn scripts_stop_at_the_first_error_and_report_its_location() {
    let (home, node) = (home(), node());
    fs::write(home.path().join("inner.sql"), "SELECT\n  *\nFROM missing;\nSELECT 1;\n").unwrap();
    fs::write(home.path().join("outer.sql"), "-- first\n.mode off\n.read inner.sql\nSELECT 2;")
        .unwrap();
    let ended = run(&home, &[&node.address, "-f", "outer.sql"], "");
    assert_eq!((ended.code, node.seen().len()), (Some(3), 1 + 1), "{ended:?}");
    let expected = "error: outer.sql:3: inner.sql:1: no such table: missing\nline 3: FROM missing;\n             ^\n";
    assert_eq!(ended.stderr, expected);
    let ended = run(&home, &[&node.address, "--keep-going", "-f", "outer.sql"], "");
    assert_eq!(
        (ended.code, ended.stderr.as_str()),
        (Some(3), &expected.replace("outer.sql:3: ", "")[..])
    );
    // A script finds files in its own directory, wherever it is run from.
    fs::create_dir(home.path().join("sub")).unwrap();
    fs::write(home.path().join("sub/all.sql"), ".read part.sql\n.read inner.sql\n").unwrap();
    fs::write(home.path().join("sub/part.sql"), ".print part\n").unwrap();
    let ended = run(&home, &[&node.address, "-f", "sub/all.sql"], "");
    assert_eq!((ended.code, ended.stdout.as_str()), (Some(3), "part\n"), "{ended:?}");
    fs::write(home.path().join("circle.sql"), ".read circle.sql\n").unwrap();
    let ended = run(&home, &[&node.address, "-f", "circle.sql"], "");
    assert!(ended.code == Some(2) && ended.stderr.contains("does one read itself?"), "{ended:?}");
}

#[test]
fn statements_may_be_of_any_length_and_shape() {
    let (home, node) = (home(), node());
    let long = "x".repeat(50 << 20);
    let text = format!(
        "SELECT '{long}',\n';\n.mode csv\n', 1 -- ;\n;\r\nCREATE TRIGGER a AFTER INSERT ON t BEGIN SELECT 1; END;"
    );
    let ended = run(&home, &[&node.address, "-o", "off"], &text);
    assert_eq!(ended.code, Some(0), "{ended:?}");
    let sent = sent(&node);
    assert_eq!(sent.len(), 2);
    assert!(sent[0].1.len() > 50 << 20 && sent[0].1.contains(".mode csv"), "{}", sent[0].1.len());
    let bad = run(&home, &[&node.address, "-c", "SELECT 1;"], "");
    assert_eq!(bad.code, Some(0));
    fs::write(home.path().join("binary"), b"SELECT 1;\n\xff\xfe").unwrap();
    let ended = run(&home, &[&node.address, "-f", "binary"], "");
    assert!(ended.code == Some(2) && ended.stderr.contains("binary:2: invalid UTF-8"), "{ended:?}");
}

#[test]
fn a_transaction_is_one_request() {
    let (home, node) = (home(), node());
    let ended =
        run(&home, &[&node.address], "BEGIN; INSERT INTO t VALUES (1); DELETE FROM t; COMMIT;");
    assert_eq!(ended.code, Some(0), "{ended:?}");
    let body = r#"["INSERT INTO t VALUES (1);","DELETE FROM t;"]"#;
    assert_eq!(sent(&node), [("POST /db/execute".to_owned(), body.to_owned())]);
    assert!(node.lines()[0].contains("transaction"), "{:?}", node.lines());
    // `--transaction` does the same for a script without BEGIN.
    let words = [&node.address, "--transaction", "-c", "DELETE FROM missing", "-c", "SELECT 1"];
    let ended = run(&home, &words, "");
    assert_eq!((ended.code, node.seen().len()), (Some(0), 3), "{ended:?}");
    assert_eq!(sent(&node)[2].0, "POST /db/request");
    // A script that exits with a non-zero code is rolled back.
    let text = "INSERT INTO t VALUES (1);\n.exit 1\n";
    let ended = run(&home, &[&node.address, "--transaction"], text);
    assert_eq!((ended.code, node.seen().len()), (Some(1), 3), "{ended:?}");
    let ended = run(&home, &[&node.address], "BEGIN; DELETE FROM missing; COMMIT; SELECT 1;");
    assert_eq!((ended.code, node.seen().len()), (Some(3), 5), "{ended:?}");
    assert!(ended.stderr.contains("The transaction was rolled back"), "{ended:?}");
}

#[test]
fn session_pragmas_are_resent_with_each_request() {
    let (home, node) = (home(), node());
    let setting = "PRAGMA case_sensitive_like=ON;";
    let (write, read) = ("DELETE FROM t WHERE a LIKE 'a%';", "PRAGMA foreign_keys;");
    let ended = run(&home, &[&node.address], &format!("{setting}{write}{read}"));
    assert_eq!(ended.code, Some(0), "{ended:?}");
    let expected = [
        ("POST /db/query", format!("[\"{setting}\"]")),
        ("POST /db/execute", format!("[\"{setting}\",\"{write}\"]")),
        ("POST /db/query", format!("[\"{setting}\",\"{read}\"]")),
    ];
    assert_eq!(sent(&node), expected.map(|(path, body)| (path.to_owned(), body)));
}

#[test]
fn parameters_are_sent_separately_from_the_sql() {
    let (home, node) = (home(), node());
    let text = ".param set :b 'it''s'\nSELECT :a, :b, ':c';\n";
    let ended = run(&home, &[&node.address, "-o", "off", "--param", ":a=5"], text);
    assert_eq!(ended.code, Some(0), "{ended:?}");
    assert_eq!(sent(&node)[0].1, r#"[["SELECT :a, :b, ':c';",{"a":5},{"b":"it's"}]]"#);
}

#[test]
fn passwords_and_url_prefixes_are_sent_unchanged() {
    let (home, node) = (home(), node());
    fs::write(home.path().join("password"), "a:b c\n").unwrap();
    let host = format!("http://{}/pre", node.address);
    run(&home, &[&host, "-u", "eve", "--password-file", "password", "-c", "SELECT 1"], "");
    let seen = &node.seen()[0];
    assert!(seen.line.starts_with("POST /pre/db/query"), "{}", seen.line);
    // eve:a:b c
    assert_eq!(seen.header("authorization"), Some("Basic ZXZlOmE6YiBj"));

    // The password file works too, once only its owner can read it.
    let folder = home.path().join(".config/rq");
    fs::create_dir_all(&folder).unwrap();
    let passwords = folder.join("passwords");
    fs::write(&passwords, format!("{} eve a:b c\n", node.address)).unwrap();
    let words = [&node.address, "-u", "eve", "-c", "SELECT 1"];
    for (mode, code) in [(0o644, 2), (0o600, 0)] {
        fs::set_permissions(&passwords, fs::Permissions::from_mode(mode)).unwrap();
        assert_eq!(run(&home, &words, "").code, Some(code), "{mode:o}");
    }
    assert_eq!(node.seen()[1].header("authorization"), Some("Basic ZXZlOmE6YiBj"));
}

#[test]
fn results_can_be_redirected_to_files_and_programs() {
    let (home, node) = (home(), node());
    let text = ".once one.csv\nSELECT 1;\n.output '|tr a-z A-Z > two.csv'\nSELECT 1;\n.output\n.mode list\nSELECT 1;";
    let ended = run(&home, &[&node.address], text);
    assert_eq!((ended.code, ended.stdout.as_str()), (Some(0), "b|a\n1|x\n"), "{ended:?}");
    let read = |name: &str| fs::read_to_string(home.path().join(name)).unwrap();
    assert_eq!((read("one.csv").as_str(), read("two.csv").as_str()), ("b,a\n1,x\n", "B,A\n1,X\n"));
    // The file extension selects the output mode, unless the user chose one.
    let text = ".once named.json\nSELECT 1;\n.once named.md\nSELECT 1;\n.mode list\n.once list.json\nSELECT 1;";
    let ended = run(&home, &[&node.address], text);
    assert_eq!(ended.stderr, "the file will be written in mode list; .mode json changes that\n");
    let expected = ["[{\"b\":1,\"a\":\"x\"}]\n", "| b | a |\n|---|---|\n| 1 | x |\n", "b|a\n1|x\n"];
    assert_eq!(["named.json", "named.md", "list.json"].map(read), expected);
    // An incomplete result does not replace the file.
    let one = home.path().join("one.csv");
    fs::set_permissions(&one, fs::Permissions::from_mode(0o640)).unwrap();
    let ended = run(&home, &[&node.address], ".once one.csv\nSELECT * FROM missing;");
    assert_eq!((ended.code, read("one.csv").as_str()), (Some(3), "b,a\n1,x\n"), "{ended:?}");
    run(&home, &[&node.address], ".once one.csv\n.mode list\nSELECT 1;");
    assert_eq!(read("one.csv"), "b|a\n1|x\n");
    assert_eq!(one.metadata().unwrap().permissions().mode() & 0o777, 0o640);
    let ended = run(&home, &[&node.address], ".once /dev/stdout\nSELECT 1;");
    assert_eq!(ended.stdout, "b,a\n1,x\n");
    let text =
        ".output all\n.once -\nSELECT 1;\n.tee -\nSELECT 1;\n.mode list\n.tee off\nSELECT 1;";
    let ended = run(&home, &[&node.address], text);
    assert_eq!(ended.stdout, "b,a\n1,x\nb,a\n1,x\n", "{ended:?}");
    assert_eq!(read("all"), "b,a\n1,x\nb|a\n1|x\n");
    assert!(!home.path().join("-").exists());
    let text = ".once note\n.print 'two  words' three\n.shell cat note && exit 1 # it's\n";
    let ended = run(&home, &[&node.address], text);
    assert_eq!((ended.code, ended.stdout.as_str()), (Some(1), "two  words three\n"), "{ended:?}");
    // The shell waits for the program at the other end of the pipe.
    run(&home, &[&node.address], ".output '|sleep 0.2; cat > late.csv'\nSELECT 1;");
    assert_eq!(read("late.csv"), "b,a\n1,x\n");
    let ended = run(&home, &[&node.address], ".output /nowhere/file\nSELECT 1;");
    assert!(
        ended.code == Some(1) && ended.stderr.contains("/nowhere/file cannot be written"),
        "{ended:?}"
    );
}

#[test]
fn rows_are_imported_as_rqctl_loads_them() {
    let (home, node) = (home(), node());
    // The table has a column `users`.
    fs::write(home.path().join("rows.csv"), "users\n1\n\"a\nb\"\n\"\"\n").unwrap();
    let ended = run(&home, &[&node.address, "-c", ".import --csv rows.csv t --batch 1"], "");
    assert_eq!(
        (ended.code, ended.stderr.as_str()),
        (Some(0), "3 rows inserted into table t\n"),
        "{ended:?}"
    );
    let insert = r#""INSERT INTO \"t\" (\"users\") VALUES (?)""#;
    let batches = ["1", "a\\nb", ""].map(|value| format!(r#"[[{insert},"{value}"]]"#));
    let written = sent(&node).into_iter().filter(|(path, _)| path == "POST /db/execute");
    assert_eq!(written.map(|(_, body)| body).collect::<Vec<_>>(), batches);
    for (text, code) in [
        (".import rows.csv", 2),
        (".import rows.csv --batch 1 t", 0),
        (".import rows.csv t --csv --format tsv", 2),
        (".import rows.csv t --profile elsewhere", 2),
        (".import rows.csv t --nosuch", 2),
        (".import rows.csv t --host elsewhere", 2),
        ("BEGIN;\n.import rows.csv t", 12),
        (".import nowhere.csv t", 9),
    ] {
        let ended = run(&home, &[&node.address, "-c", text], "");
        assert_eq!(ended.code, Some(code), "{text}: {ended:?}");
    }
}

#[test]
fn backup_runs_the_integrity_check() {
    // A valid header for two pages of 512 bytes, followed by garbage: only SQLite can tell that it is corrupt.
    let mut database = vec![0xff; 1024];
    database[..100].fill(0);
    database[..24].copy_from_slice(b"SQLite format 3\0\x02\x00\x01\x01\x00\x40\x20\x20");
    database[31] = 2;
    let node = Server::start(move |seen| match seen.line.starts_with("GET /db/backup") {
        true => http_response("200 OK", &database),
        false => play(seen),
    });
    let home = home();
    let ended = run(&home, &[&node.address, "-c", ".backup b.sqlite"], "");
    assert_eq!((ended.code, home.path().join("b.sqlite").exists()), (Some(8), false), "{ended:?}");
    let ended = run(&home, &[&node.address, "-c", ".backup b.sqlite --no-check"], "");
    assert_eq!(ended.code, Some(0), "{ended:?}");
}

#[test]
fn administrative_commands_name_dot_commands_in_help_and_advice() {
    let (home, node) = (home(), node());
    let ended = run(&home, &[&node.address, "-c", ".load rows.csv"], "");
    assert!(ended.stderr.contains("as in .import FILE TABLE"), "{ended:?}");
    for name in
        "backup boot import leader load nodes ready remove restore snapshot stepdown".split(' ')
    {
        let ended = run(&home, &[&node.address, "-c", &format!(".{name} --help")], "");
        assert!(ended.stdout.contains(&format!("Usage: .{name} ")), "{ended:?}");
        assert!(!ended.stdout.contains("--password-file"), "{ended:?}");
    }
}

#[test]
fn chart_and_crosstab_reformat_the_last_result() {
    let home = home();
    let node = Server::start(|_| {
        http_response(
            "200 OK",
            r#"{"results":[{"columns":["y","q","n"],"types":["","",""],"values":[
            [2024,"a",10],[2024,"b",5],[2025,"a",0]]}]}"#,
        )
    });
    let text = "SELECT 1;\n.mode csv\n.last list\n.chart\n.crosstab\n";
    let ended = run(&home, &[&node.address, "-o", "off"], text);
    let bar = |length| "█".repeat(length);
    let expected = format!(
        "y|q|n\n2024|a|10\n2024|b|5\n2025|a|0\n2024 a 10 {}\n2024 b  5 {}\n2025 a  0\ny,a,b\n2024,10,5\n2025,0,\n",
        bar(50),
        bar(25)
    );
    assert_eq!((ended.code, ended.stdout), (Some(0), expected), "{}", ended.stderr);
    let ended = run(&home, &[&node.address], ".chart");
    assert!(ended.code == Some(2) && ended.stderr.contains("no rows to show"), "{ended:?}");
}

#[test]
fn queries_can_be_saved_and_statements_logged() {
    let (home, node) = (home(), node());
    let text = ".log session.sql\nSELECT 1;\n.query save one\n.query one\nSELECT * FROM missing;";
    let ended = run(&home, &[&node.address, "-o", "off"], text);
    assert_eq!((ended.code, node.seen().len()), (Some(3), 4), "{ended:?}");
    let ended = run(&home, &[&node.address], ".query");
    assert_eq!(ended.stdout, "one: SELECT 1;\n");
    let log = fs::read_to_string(home.path().join("session.sql")).unwrap();
    let lines: Vec<_> = log.lines().filter(|line| !line.starts_with("--")).collect();
    assert_eq!(lines[..2], ["SELECT 1;", ".query save one"]);
    assert!(log.contains(": 1 row\nSELECT 1;"), "{log}");
    assert!(log.contains(": no such table: missing\n-- SELECT * FROM missing;"), "{log}");
    for (text, code) in [(".query ../x", 2), (".query drop one", 0), (".query one", 9)] {
        assert_eq!(run(&home, &[&node.address], text).code, Some(code), "{text}");
    }
}

#[test]
fn watch_diff_prints_added_and_removed_rows() {
    let (home, asked) = (home(), AtomicUsize::new(0));
    let node = Server::start(move |_| {
        // The third response lacks the row that the others have.
        let is_gone = asked.fetch_add(1, Ordering::SeqCst) == 2;
        http_response(
            "200 OK",
            if is_gone { ROW.replace("[1,\"x\"]", "[2,null]") } else { ROW.to_owned() },
        )
    });
    let text = ".watch 0 --count 4 --diff SELECT 1";
    let ended = run(&home, &[&node.address, "-c", text], "");
    let expected = "+ 1, 'x'\n+ 2, NULL\n- 1, 'x'\n+ 1, 'x'\n- 2, NULL\n";
    assert_eq!((ended.code, ended.stdout.as_str()), (Some(0), expected), "{ended:?}");
    for text in [".watch DELETE FROM t", ".watch --count x SELECT 1", ".watch"] {
        assert_eq!(run(&home, &[&node.address, "-c", text], "").code, Some(2), "{text}");
    }
}

#[test]
fn a_broken_pipe_is_not_an_error() {
    let (home, node) = (home(), node());
    let program = format!("'{}' {} -c", env!("CARGO_BIN_EXE_rqsh"), node.address);
    // The second `.watch` would run forever if it ignored the closed pipe.
    let script = format!("{program} 'SELECT 1' | true && {program} '.watch 0 SELECT 1' | true");
    let mut bash = deadline::command("bash");
    bash.args(["-o", "pipefail", "-c", &script]).env("HOME", home.path());
    let ended: RunOutput = bash.output().unwrap().into();
    assert_eq!((ended.code, ended.stderr.as_str()), (Some(0), ""));
}
