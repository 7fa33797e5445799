//! `rqsh` with real nodes: the effect of statements and commands on the database, and its reports during a failover.
//! The tests in `bins/rqsh` cover misbehaving servers.

use std::{
    fs,
    io::{Read as _, Write as _},
    process::{Child, Command, Stdio},
};

use rq_tests::{Authority, Node, binaries};
use rustix::process::Signal;
use tempfile::TempDir;

use crate::members::{three, wait};

/// Starts the shell with its own home directory, connected to `nodes`.
fn start(home: &TempDir, nodes: &[Node], words: &[&str]) -> Child {
    let hosts: Vec<_> = nodes.iter().map(Node::http_addr).collect();
    Command::new(binaries::rqsh())
        .args(["--host", &hosts.join(",")])
        .args(words)
        .env_clear()
        .env("HOME", home.path())
        .current_dir(home.path())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap()
}

/// Runs a script against nodes, and returns the exit code, standard output and standard error.
pub(crate) fn rqsh(nodes: &[Node], words: &[&str], script: &str) -> (i32, String, String) {
    let home = TempDir::new().unwrap();
    let mut child = start(&home, nodes, words);
    child.stdin.take().unwrap().write_all(script.as_bytes()).unwrap();
    end(child)
}

/// Waits for the shell to exit, and returns the exit code and output.
fn end(child: Child) -> (i32, String, String) {
    let output = child.wait_with_output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (output.status.code().unwrap(), text(output.stdout), text(output.stderr))
}

#[test]
fn habits_from_other_shells_work_or_are_explained() {
    let nodes = [Node::start()];
    let script = ".once '~/my rows.csv'\nSELECT 7 AS a;\n.import --csv --create '~/my rows.csv' t\nSELECT a FROM t;\n.dump t\n";
    let (code, printed, said) = rqsh(&nodes, &[], script);
    assert!(
        code == 2 && printed.ends_with("a\n7\n") && said.contains(".dump - t"),
        "{printed}{said}"
    );
    let script = ".print ~/x\nCREATE TABLE u (a);\n.once t.sql\n.dump - t\nDROP TABLE t;\n.read t.sql\nSELECT a FROM t;\n.dump t u\n";
    let (code, printed, said) = rqsh(&nodes, &[], script);
    assert_eq!((code, printed.as_str()), (2, "~/x\na\n7\n"), "{said}");
}

#[test]
fn the_file_extension_selects_the_format_for_export_and_import() {
    let nodes = [Node::start()];
    let script = ".once a.json\nSELECT 1 AS n UNION SELECT 2;\n.import a.json t --create\n.once a.md\nSELECT * FROM t;\n.shell cat a.md\n\
                  .shell printf ',a,a\\n0,x,y\\n' > b.csv\n.import b.csv u --create\nSELECT * FROM u;\n.import --help\n.once a.csv.gz\n";
    let (code, printed, said) = rqsh(&nodes, &[], script);
    for expected in ["|\n| 1 |\n| 2 |\n", "column_1,a,a_3\n0,x,y\n", "Usage: .import", "--rejects"]
    {
        assert!(
            printed
                .split(' ')
                .filter(|word| !word.is_empty())
                .collect::<Vec<_>>()
                .join(" ")
                .contains(expected),
            "{expected}: {printed}{said}"
        );
    }
    assert!(code == 2 && said.contains("a.csv.gz would be plain text"), "{said}");
}

#[test]
fn definitions_charts_and_saved_queries_are_complete() {
    let nodes = [Node::start()];
    let script = "CREATE TABLE t (a CHECK (a < 9), b); CREATE INDEX i ON t (lower(b)); CREATE INDEX plain ON t (a);\n.describe t\n.describe i\n\
                  .param set x 1\n.param set y 1\nSELECT :x AS n, :y AS m UNION SELECT -:x, 0;\n.query save q\n.query q y=7 4\n.chart n\n.explain;\nSELECT :x + 100;";
    let (code, printed, said) = rqsh(&nodes, &[], script);
    let bars = format!("0 -4 {}\n7  4 {}{}\n", "░".repeat(25), " ".repeat(25), "█".repeat(25));
    for expected in [
        "a CHECK (a < 9),",
        "(lower(b));\nCREATE INDEX i ON",
        &bars,
        "SCAN CONSTANT ROW",
        "\n101\n",
    ] {
        assert!(code == 0 && printed.contains(expected), "{expected}: {printed}{said}");
    }
    assert!(!printed.contains("CREATE INDEX plain"), "{printed}");
    let help = rqsh(&nodes, &[], ".help mode\n.help level\n.help prompt\n.help psql").1;
    for expected in [
        "markdown  Markdown table",
        "strong: the same, through the log",
        "Alt-Enter: adds",
        "psql: \\d",
    ] {
        assert!(help.contains(expected), "{expected}: {help}");
    }
    let script = "BEGIN; INSERT INTO t (a) VALUES (1); INSERT INTO t (a) VALUES (:unset); COMMIT; SELECT count(*) AS n FROM t;";
    assert_eq!(rqsh(&nodes, &["--keep-going"], script).1, "n\n0\n");
    assert!(rqsh(&nodes, &["--json"], "").2.contains("-o json selects that output mode"));
}

#[test]
fn rqlite_scripts_get_the_output_they_expect() {
    let node = Node::start();
    let place = TempDir::new().unwrap();
    let program = place.path().join("rqlite");
    std::os::unix::fs::symlink(binaries::rqsh(), &program).unwrap();
    let port = node.http_addr().rsplit_once(':').unwrap().1.to_owned();
    let run = |line: &str| {
        // Without a trailing newline, as programs send it.
        let script = format!("printf %s \"$1\" | {} --port {port}", program.display());
        let mut bash = Command::new("bash");
        bash.args(["-c", &script, "bash", line]).current_dir(place.path());
        let output = bash.env("HOME", place.path()).output().unwrap();
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    };
    // The lines run in this order; each is paired with text that its output must contain.
    for (line, expected) in [
        (".help", "Show"),
        (".ready", "ready"),
        (".consistency", "weak"),
        (".nodes", "api_addr"),
        (".status", "build"),
        (".expvar", "cmdline"),
        (".indexes", "sql"),
        (".schema", "sql"),
        ("CREATE TABLE foo (id INTEGER NOT NULL PRIMARY KEY, name TEXT)", ""),
        ("INSERT INTO foo(id, name) VALUES (1000000, 'name1000000')", "1 row affected"),
        (".changes on\nINSERT INTO foo(name) VALUES ('next')", "last insert ID: 1000001"),
        (".tables", "foo"),
        (".schema", "CREATE TABLE foo (id INTEGER NOT NULL PRIMARY KEY, name TEXT)"),
        (".backup copy.db", "backup file written successfully"),
        // Nightly backups overwrite the same file.
        (".backup copy.db", "backup file written successfully"),
        (".dump dump.sql", "SQL text file written successfully"),
        (".dump dump.sql foo", "SQL text file written successfully"),
        (".mode", "column"),
        (".mode column\nSELECT 1 AS a", "| a |"),
        (".mode csv\nSELECT 1 AS a", "a\n1\n"),
        (".mode line\nSELECT 1 AS a", "a = 1"),
        (".mode json\nSELECT 1 AS a", "\"a\":1"),
        (".timer", "off"),
        (".timer on", ""),
        (".changes", "off"),
        (".forcewrites", "off"),
        (".blobarray on", ""),
        (".show", "forcewrites"),
        (".output rows\nSELECT 1 AS a\n.output\nSELECT 2 AS b", "| b |"),
        (".read dump.sql", "already exists"),
        (".leader", "api_addr"),
        (".nodes all", "api_addr"),
        (".extensions", ""),
        (".status store", "db_applied_index"),
        (".snapshot", ""),
        (".snapshot 10", ""),
        (".reap", "snapshots reaped: 0"),
        (".sysdump all.txt", ""),
        (".quit", ""),
        ("exit", ""),
        ("DROP TABLE foo", ""),
        ("SELECT COUNT(*) FROM foo", "no such table"),
        (".restore copy.db", "Database restored successfully"),
        ("SELECT id FROM foo", "1000000"),
        (".boot copy.db", "Node booted successfully"),
    ] {
        let printed = run(line);
        assert!(printed.contains(expected), "{line}: {printed}");
    }
    // Each line is one statement.
    assert!(run("SELECT 11\nSELECT 22").contains("| 22 |"));
    // The last dump has one table, and the output file has what was printed meanwhile.
    let read = |name: &str| fs::read_to_string(place.path().join(name)).unwrap();
    assert!(read("dump.sql").contains("'next'") && read("all.txt").contains("cmdline"));
    assert!(read("rows").contains("| a |") && !read("rows").contains("| b |"));
}

/// Every flag of rqlite's shell in every spelling, and its environment variable.
#[test]
fn the_flags_of_rqlite_reach_the_node() {
    let place = TempDir::new().unwrap();
    let program = place.path().join("rqlite");
    std::os::unix::fs::symlink(binaries::rqsh(), &program).unwrap();
    let users = place.path().join("users.json");
    fs::write(&users, r#"[{"username": "bob", "password": "a:b", "perms": ["all"]}]"#).unwrap();
    let node = Node::builder().flags(["-auth", users.to_str().unwrap()]).start();
    let (host, port) = node.http_addr().rsplit_once(':').unwrap();
    let run = |variable: &str, words: &[&str]| {
        let mut command = Command::new(&program);
        command.args(words).env("HOME", place.path()).env("RQLITE_HOST", variable);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();
        // A shell that rejects its flags has already exited.
        drop(child.stdin.take().unwrap().write_all(b"SELECT 7 AS n"));
        end(child)
    };
    let url = format!("http://{}", node.http_addr());
    let (host, port) = (format!("-H={host}"), format!("-p{port}"));
    let (host, port) = (host.as_str(), port.as_str());
    for (variable, words) in [
        ("", vec![host, port, "-u", "bob:a:b"]),
        ("http://nowhere:1", vec![port, "--user=bob:a:b", "-s", "http", "-t", "5", "-P", "/"]),
        ("", vec!["-p", "1", "-a", node.http_addr(), "-u", "bob:a:b", "--http-timeout=5s"]),
        (url.as_str(), vec!["-ubob:a:b"]),
    ] {
        let (code, stdout, stderr) = run(variable, &words);
        assert!(code == 0 && stdout.contains("| 7 |"), "{words:?}: {code}: {stdout}{stderr}");
    }
    for (words, code, said) in [
        (vec!["-v"], 0, env!("CARGO_PKG_VERSION")),
        (vec!["-h"], 0, "--alternatives"),
        (vec![port, "-u", "bob:wrong"], 4, "bob"),
        (vec!["--nosuch"], 2, "--nosuch"),
        (vec!["-t", "abc"], 2, "expected a duration such as"),
        (vec![port, "-d", "cert.pem"], 2, "--key"),
    ] {
        let (ended, stdout, stderr) = run("", &words);
        let all = stdout + &stderr;
        assert!(ended == code && all.contains(said), "{words:?}: {ended}: {all}");
    }
}

/// Types each line on a terminal once the prompt appears, and returns the screen contents.
pub(crate) fn converse<'a>(
    node: &Node,
    typed: impl IntoIterator<Item = (String, &'a str)>,
) -> Vec<u8> {
    let home = TempDir::new().unwrap();
    let shell = format!("exec '{}' {}", binaries::rqsh().display(), node.http_addr());
    // This terminal type has no line editing, so the screen equals the output.
    let mut child = Command::new("timeout")
        .args(["60", "script", "-qefc", &shell, "/dev/null"])
        .current_dir(home.path())
        .env("HOME", home.path())
        .env("TERM", "dumb")
        .env("NO_COLOR", "1")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let (mut keys, mut screen) = (child.stdin.take().unwrap(), child.stdout.take().unwrap());
    let mut shown = Vec::new();
    for (prompt, line) in typed {
        // Do not match the same prompt twice.
        let before = shown.len();
        while shown.len() == before || !shown.ends_with(prompt.as_bytes()) {
            let mut byte = [0];
            let read = screen.read(&mut byte).unwrap();
            assert!(read == 1, "{prompt} is missing in {}", String::from_utf8_lossy(&shown));
            shown.extend(byte);
        }
        keys.write_all(format!("{line}\n").as_bytes()).unwrap();
    }
    screen.read_to_end(&mut shown).unwrap();
    assert!(child.wait().unwrap().success());
    shown
}

#[test]
fn destructive_typos_need_confirmation_and_foreign_key_errors_are_explained() {
    let node = Node::builder().flags(["-fk"]).start();
    node.execute(
        r#"["CREATE TABLE genre (id INTEGER PRIMARY KEY, name)", "CREATE TABLE track (genre REFERENCES genre, name)",
            "INSERT INTO genre VALUES (1, 'Rock')", "INSERT INTO track VALUES (1, 'a'), (1, 'b')"]"#,
    );
    let typed = [
        ("weak> ", r#"DELETE FROM track WHERE "name" = "zzz" OR "nmae" <> 'a';"#),
        ("[y/N] ", "n"),
        ("weak> ", r#"DELETE FROM "track" WHERE "name" = "zzz";"#),
        ("weak> ", r#"SELECT "gerne" FROM track;"#),
        ("weak> ", "DELETE FROM genre WHERE id = 1;"),
        ("weak> ", "BEGIN;"),
        ("tx(0)> ", "INSERT INTO kept SELECT * FROM track;"),
        ("tx(0)!> ", "DELETE FROM track WHERE genre = 1;"),
        ("tx(1)!> ", ".tx try"),
        ("tx(1)!> ", "COMMIT;"),
        ("[y/N] ", "n"),
        ("tx(1)!> ", "ROLLBACK;"),
        ("weak> ", r"SELECT :unset \g spared.csv"),
        ("weak> ", "SELECT 40 + 2 AS shown;"),
        ("weak> ", ".describe"),
        ("weak> ", ".exit 0"),
    ];
    let shown = converse(&node, typed.map(|(prompt, line)| (prompt.to_owned(), line)));
    let shown = String::from_utf8(shown).unwrap().split_whitespace().collect::<Vec<_>>().join(" ");
    for expected in [
        r#""nmae" is not a column (did you mean name?), so SQLite treats it as a string"#,
        r#"warning: "gerne" is not a column (did you mean genre?)"#,
        "constraint failed track(genre) must be in genre(id)",
        "not committed yet; rows affected: 2 ",
        "│ 42 │",
        "without the 1 that failed when entered",
        "genre table 1 4.1 kB track table 2 ",
    ] {
        assert!(shown.contains(expected), "{expected} is missing in {shown}");
    }
    assert_eq!(node.value("SELECT count(*) FROM track"), 2);
}

/// Types the manual's example session line by line. Times may differ.
#[test]
fn the_manuals_interactive_session_matches_the_shell() {
    let page = fs::read_to_string(binaries::workspace_root().join("man/shell.md")).unwrap();
    let session = page.split("```text\n").nth(1).unwrap().split("```").next().unwrap();
    let node = Node::start();
    let session = session.replace("localhost:4001", node.http_addr());
    let session = session.replace("localhost:4002", node.raft_addr());
    let create = "CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT NOT NULL, born TEXT)";
    let fill = "INSERT INTO users (name, born) VALUES ('Ada', '1815-12-10'), ('Grace', NULL)";
    node.execute(&format!("[\"{create}\", \"{fill}\"]"));
    let typed = session.lines().filter_map(|line| line.split_once("> "));
    let typed = typed.filter(|(prompt, _)| !prompt.contains('│'));
    let shown =
        converse(&node, typed.map(|(prompt, line)| (format!("{}> ", prompt.trim_start()), line)));
    // Times differ, and so does the indentation of the continuation prompt.
    let plain = |text: &str| {
        let is_time = |part: &&str| part.ends_with(" ms") || part.ends_with(" s");
        let lines = text.lines().map(|line| line.split(", ").filter(|part| !is_time(part)));
        let lines = lines.map(|parts| parts.collect::<Vec<_>>().join(", "));
        // The shell fetches node IDs in the background, and shows the address until it has them.
        let named = format!("node {} (leader)", node.raft_addr());
        let text = lines
            .collect::<Vec<_>>()
            .join("\n")
            .replace(&format!("{} (leader)", node.http_addr()), &named);
        let lines = text.lines().map(|line| match line.trim_start() {
            further if further.starts_with(";> ") => further.to_owned(),
            _ => line.to_owned(),
        });
        lines.collect::<Vec<_>>()
    };
    let shown = String::from_utf8(shown).unwrap().replace('\r', "");
    let begin = shown.find(&format!("{} weak> ", node.http_addr())).unwrap();
    assert_eq!(plain(&shown[begin..]), plain(&session));
}

/// A typical first session; each line of output belongs to a statement above it.
const SESSION: &str = "
CREATE TABLE users (id INTEGER PRIMARY KEY, name TEXT NOT NULL, born DATE, height REAL);
CREATE TRIGGER greet AFTER INSERT ON users BEGIN
  UPDATE users SET name = trim(name) WHERE id = new.id;
END;
BEGIN;
INSERT INTO users VALUES (1, ' Ada', NULL, 2), (9223372036854775807, 'Grace', NULL, 1.5);
SELECT count(*) FROM users;
COMMIT;
SELECT * FROM users;
.mode insert users
SELECT id, name, height FROM users WHERE id = 1;
.mode csv
.headers off
PRAGMA user_version = 7;
PRAGMA user_version;
.tables
.indexes
.describe users
.explain SELECT * FROM users ORDER BY name
";

const PRINTED: &str = "count(*)
2
id,name,born,height
1,Ada,,2.0
9223372036854775807,Grace,,1.5
INSERT INTO \"users\"(\"id\",\"name\",\"height\") VALUES(1,'Ada',2.0);
7
users
";

#[test]
fn statements_and_dot_commands_work_on_a_real_node() {
    let nodes = [Node::start()];
    let (code, stdout, stderr) = rqsh(&nodes, &[], SESSION);
    assert_eq!((code, stderr.as_str()), (0, ""), "{stdout}");
    assert!(stdout.starts_with(PRINTED), "{stdout}");
    for text in ["NOT NULL", "trigger", "2 rows, 4.1 kB\n", "← full table scan", "← sorts"] {
        assert!(stdout.contains(text), "{text:?} is not in\n{stdout}");
    }
    let infinite = ["-o", "quote", "-c", "SELECT 1e999, -1e999, 1.0, 9223372036854775807"];
    let (code, stdout, stderr) = rqsh(&nodes, &infinite, "");
    assert_eq!((code, stdout.as_str()), (0, "9e999,-9e999,1.0,9223372036854775807\n"));
    assert_eq!(stderr, "");
    for (sql, meant) in [
        ("SELECT nmae FROM users", "name"),
        ("SELECT name FROM usres", "users"),
        ("SELECT conut(*) FROM users", "count"),
    ] {
        let (code, _, stderr) = rqsh(&nodes, &["-c", sql], "");
        let advice = format!("Did you mean {meant}?");
        assert!(code == 3 && stderr.contains(&advice), "{code}: {stderr}");
    }
    // A failed statement rolls back the whole transaction.
    let script = "BEGIN; DELETE FROM users; INSERT INTO nowhere VALUES (1); COMMIT;";
    assert_eq!(rqsh(&nodes, &[], script).0, 3);
    assert_eq!(rqsh(&nodes, &["--no-header", "-c", "SELECT count(*) FROM users"], "").1, "2\n");
}

#[test]
fn rows_of_a_rolled_back_transaction_are_not_printed() {
    let node = [Node::start()];
    let table = "CREATE TABLE t (id INTEGER PRIMARY KEY);";
    let insert = "INSERT INTO t VALUES (8) RETURNING id;";
    let (code, out, error) = rqsh(&node, &[], &format!("{table} BEGIN; {insert} {insert} COMMIT;"));
    assert_eq!((code, out.as_str()), (3, ""), "{error}");
    let (code, out, error) = rqsh(&node, &["-o", "json"], &format!("BEGIN; {insert} COMMIT;"));
    assert_eq!((code, out.as_str()), (0, "[{\"id\":8}]\n"), "{error}");
}

/// Each statement is a separate request, on a separate database connection.
#[test]
fn session_pragmas_apply_to_later_statements() {
    let node = [Node::start()];
    let tables = "CREATE TABLE p(id INTEGER PRIMARY KEY); CREATE TABLE c(p REFERENCES p(id));";
    let orphan = "INSERT INTO c VALUES (999);";
    let (code, _, error) =
        rqsh(&node, &[], &format!("{tables} PRAGMA foreign_keys = ON; {orphan}"));
    assert!(code == 3 && error.contains("FOREIGN KEY constraint failed"), "{code}: {error}");
    let script = format!(
        "PRAGMA foreign_keys = ON; PRAGMA foreign_keys = OFF; {orphan} SELECT count(*) AS n FROM c;"
    );
    assert_eq!(rqsh(&node, &[], &script), (0, "n\n1\n".to_owned(), String::new()));
    let script =
        "CREATE TEMP TABLE b AS SELECT * FROM c; DROP TABLE c; SELECT count(*) AS n FROM b;";
    assert_eq!(rqsh(&node, &[], script), (0, "n\n1\n".to_owned(), String::new()));
}

#[test]
fn an_import_obeys_the_settings_of_the_session() {
    let node = [Node::start()];
    let script = "CREATE TABLE p(id INTEGER PRIMARY KEY); INSERT INTO p VALUES (1); CREATE TABLE c(p REFERENCES p(id));
        .once c.csv\nSELECT 1 AS p UNION ALL SELECT 999;\nPRAGMA foreign_keys = ON;\n.import c.csv c";
    let (code, _, error) = rqsh(&node, &[], script);
    assert!(code == 3 && error.contains("c.csv:3: FOREIGN KEY"), "{code}: {error}");
}

#[test]
fn statements_that_escape_a_transaction_or_need_one_are_rejected() {
    let node = [Node::start()];
    let counting =
        "CREATE TABLE t(a); CREATE TABLE changes(a); INSERT INTO changes(a) VALUES ('changes()');
        CREATE TRIGGER g AFTER DELETE ON t BEGIN SELECT changes(); END;
        BEGIN; INSERT INTO changes VALUES (2); SELECT last_insert_rowid() AS id; COMMIT;";
    assert_eq!(rqsh(&node, &[], counting), (0, "id\n2\n".to_owned(), String::new()));
    let file = ".once l.sql\n.print INSERT INTO t VALUES(1)\n";
    for (words, script, expected, said) in [
        (
            &[][..],
            "INSERT INTO t VALUES (last_insert_rowid());",
            2,
            "last_insert_rowid() would be 0",
        ),
        (&[], "BEGIN; INSERT INTO t SELECT Changes ( ); COMMIT;", 2, "changes() would be 0"),
        (
            &["-1"],
            "INSERT INTO t VALUES (1); COMMIT; DELETE FROM nope;",
            3,
            "must not contain BEGIN",
        ),
        (&["-1"], "ROLLBACK; INSERT INTO t VALUES (1);", 3, "must not contain BEGIN"),
        (&["-1", "--yes"], &format!("{file}.load l.sql"), 2, "cannot be part of a transaction"),
        (&[], ".dump - nosuch", 9, "no table named nosuch"),
    ] {
        let (code, printed, error) = rqsh(&node, words, script);
        assert!(
            code == expected && printed.is_empty() && error.contains(said),
            "{script}: {code}: {error}"
        );
    }
    assert_eq!(node[0].value("SELECT count(*) FROM t"), 0);
}

#[test]
fn csv_takes_a_separator_and_keeps_formulas_as_text_if_asked() {
    let node = [Node::start()];
    let row = "SELECT '=1+1', -1.5, 'a;b', '@x';";
    let script = format!(
        "{row}\n.defuse on\n{row}\n.separator ;\n{row}\n.separator .\n{row}\n.mode csv\n{row}\n.mode tsv\n{row}"
    );
    let expected = "=1+1,-1.5,a;b,@x\n'=1+1,-1.5,a;b,'@x\n'=1+1;-1.5;\"a;b\";'@x\n'=1+1.\"-1.5\".a;b.'@x\n\
                    '=1+1,-1.5,a;b,'@x\n'=1+1\t-1.5\ta;b\t'@x\n";
    assert_eq!(rqsh(&node, &["--no-header"], &script), (0, expected.to_owned(), String::new()));
}

#[test]
fn a_session_outlives_its_leader_between_two_statements() {
    let mut nodes = three(&[]);
    let home = TempDir::new().unwrap();
    let mut shell = start(&home, &nodes, &["--no-header"]);
    let mut typed = shell.stdin.take().unwrap();
    typed.write_all(b"CREATE TABLE t (a); INSERT INTO t VALUES (1) RETURNING a;\n").unwrap();
    shell.stdout.as_mut().unwrap().read_exact(&mut [0; "1\n".len()]).unwrap();
    nodes[0].kill();
    typed
        .write_all(b"SELECT count(*) FROM t; INSERT INTO t VALUES (2); SELECT sum(a) FROM t;\n")
        .unwrap();
    drop(typed);
    let (code, stdout, stderr) = end(shell);
    assert_eq!((code, stdout.as_str()), (0, "1\n3\n"), "{stderr}");
}

#[test]
fn exported_rows_can_be_imported() {
    let nodes = [Node::start()];
    let script = "CREATE TABLE a (i INTEGER, t TEXT, b BLOB); CREATE TABLE b (i INTEGER, t TEXT, b BLOB);
        INSERT INTO a VALUES (1, NULL, NULL), (2, '', x'00ff'), (3, 'x\"y', x''), (4, 'two\nlines', NULL), (5, 'NULL', NULL);
        .once a.csv\nSELECT * FROM a;\n.import a.csv b\n.mode tsv\n.once a.tsv\nSELECT * FROM a;\n.import a.tsv b --tsv
        .mode ndjson\n.once a.ndjson\nSELECT * FROM a;\n.import a.ndjson b\n.once u.ndjson\nSELECT x'00' AS untyped;
        .mode csv\nSELECT count(*) AS n FROM (SELECT * FROM a EXCEPT SELECT * FROM b);
        SELECT count(*) AS n FROM (SELECT * FROM b EXCEPT SELECT * FROM a);
        SELECT count(*) AS n FROM b; .dump copy.sql\n.dump copy.sql a --force\n.restore copy.sql\n";
    let (code, stdout, stderr) = rqsh(&nodes, &[], &script.replace("; .dump", ";\n.dump"));
    assert_eq!(stdout, "n\n0\nn\n0\nn\n15\n", "{stderr}");
    assert_eq!(stderr.matches("is not declared BLOB").count(), 1, "{stderr}");
    assert!(stderr.contains("untyped contains BLOBs"), "{stderr}");
    // A dump is not restored into a non-empty database.
    assert!(code == 11 && stderr.contains("restore into an empty database"), "{code}: {stderr}");
}

#[test]
fn lint_finds_foreign_key_problems() {
    let nodes = [Node::start()];
    let script = "CREATE TABLE p (id INTEGER PRIMARY KEY, a, b, UNIQUE (a, b));
        CREATE TABLE c (p REFERENCES p, a, b, q REFERENCES p (id), FOREIGN KEY (a, b) REFERENCES p (a, b));
        CREATE INDEX c_ba ON c (b, a); CREATE INDEX c_q ON c (q); INSERT INTO c (p) VALUES (7);\n.fkey c\n.lint";
    let (code, stdout, _) = rqsh(&nodes, &[], script);
    let expected = "c(a, b) → p(a, b)\nc(q) → p(id)\nc(p) → p\n\
                    c(p) refers to p without an index: changes to it scan all of c\n  CREATE INDEX \"c_p\" ON \"c\" (\"p\");\n\
                    c: 1 row refers to missing rows of p\n";
    assert_eq!((code, stdout.as_str()), (8, expected));
    assert_eq!(rqsh(&nodes, &[], "DROP TABLE c;\n.lint").0, 0);
}

#[test]
fn the_shell_works_through_any_node_and_survives_a_failover() {
    let mut nodes = three(&[]);
    let script = "CREATE TABLE t (a); INSERT INTO t VALUES (1); .at linearizable SELECT * FROM t;";
    let (code, _, stderr) = rqsh(&nodes[1..], &["-o", "csv"], &script.replace("; .at", ";\n.at"));
    assert_eq!((code, stderr.as_str()), (0, ""));
    wait("not all have the row", || {
        let (_, stdout, _) = rqsh(&nodes, &["-c", ".diff SELECT * FROM t"], "");
        stdout == "node 1: 1 row\nnode 2: the same\nnode 3: the same\n"
    });
    nodes[0].kill();
    let (code, stdout, stderr) =
        rqsh(&nodes, &["--no-header"], "INSERT INTO t VALUES (2); SELECT count(*) FROM t;");
    assert_eq!((code, stdout.as_str()), (0, "2\n"), "{stderr}");
    let (code, _, stderr) = rqsh(&nodes, &["-c", ".diff SELECT min(a) FROM t"], "");
    assert!(code == 5 && stderr.contains("node 1 did not respond"), "{code} {stderr}");
    nodes[1].kill();
    // If the last node accepts this write, it waits 30 s for a quorum to learn the outcome.
    // The timeout may also end the read of the foreign keys, which precedes the write.
    let (code, _, stderr) =
        rqsh(&nodes, &["--timeout", "3s", "-c", "INSERT INTO t VALUES (3)"], "");
    assert!(matches!(code, 6 | 7 | 124), "{code}: {stderr}");
    wait("the last node still has a leader", || nodes[2].get("/readyz").status == 503);
    let (code, _, stderr) = rqsh(&nodes, &["-c", "INSERT INTO t VALUES (4)"], "");
    assert_eq!(code, 6, "{stderr}");
}

#[test]
fn a_commit_during_a_failover_is_applied_at_most_once() {
    let mut nodes = three(&[]);
    assert_eq!(rqsh(&nodes, &["-c", "CREATE TABLE t (a)"], "").0, 0);
    let last = |node: &Node| node.get("/status?key=store.raft.last_log_index").json();
    let home = TempDir::new().unwrap();
    let mut shell = start(&home, &nodes, &[]);
    let mut typed = shell.stdin.take().unwrap();
    typed
        .write_all(b"SELECT 1;\nBEGIN; INSERT INTO t VALUES (1), (2); INSERT INTO t VALUES (3);\n")
        .unwrap();
    // The shell is running.
    shell.stdout.as_mut().unwrap().read_exact(&mut [0; "1\n1\n".len()]).unwrap();
    // Without a quorum nothing can be committed.
    for node in &mut nodes[1..] {
        node.process().signal(Signal::STOP);
    }
    let before = last(&nodes[0]);
    typed.write_all(b"COMMIT;\n").unwrap();
    drop(typed);
    wait("the leader does not get the transaction", || last(&nodes[0]) != before);
    nodes[0].kill();
    let (code, _, stderr) = end(shell);
    assert_eq!(code, 7, "{stderr}");
    for node in &mut nodes[1..] {
        node.process().signal(Signal::CONT);
    }
    let mut rows = String::new();
    wait("the others have no leader", || {
        let (code, stdout, _) = rqsh(&nodes[1..], &["--no-header"], "SELECT count(*) FROM t");
        rows = stdout;
        code == 0
    });
    assert!(["0\n", "3\n"].contains(&rows.as_str()), "{rows}");
}

#[test]
fn a_certificate_is_checked() {
    let (authority, stranger) = (Authority::create(), Authority::create());
    authority.issue("server", "localhost");
    let [certificate, key] = ["server.pem", "server.key"].map(|name| authority.path(name));
    let flags = ["-http-cert", &certificate, "-http-key", &key];
    let nodes = [Node::builder().flags(flags).errors_expected().spawn()];
    let ask = |trusted: &Authority| {
        rqsh(&nodes, &["--tls=verify-full", "--ca", &trusted.path("ca.pem")], "SELECT 1 AS n")
    };
    wait("it does not respond", || ask(&authority) == (0, "n\n1\n".to_owned(), String::new()));
    let (code, _, error) = ask(&stranger);
    assert!(code == 5 && error.contains("certificate"), "{code}: {error}");
}

#[test]
fn a_read_only_user_can_query() {
    let place = TempDir::new().unwrap();
    let (users, password) = (place.path().join("users.json"), place.path().join("password"));
    fs::write(&users, r#"[{"username": "eve", "password": "a:b", "perms": ["query"]}]"#).unwrap();
    fs::write(&password, "a:b\n").unwrap();
    let nodes = [Node::builder().flags(["-auth", users.to_str().unwrap()]).start()];
    let words = ["-u", "eve", "--password-file", password.to_str().unwrap(), "-c"];
    let (code, stdout, stderr) = rqsh(&nodes, &[&words[..], &["SELECT 1 AS n"]].concat(), "");
    assert_eq!((code, stdout.as_str()), (0, "n\n1\n"), "{stderr}");
    assert_eq!(rqsh(&nodes, &[&words[..], &["CREATE TABLE t (a)"]].concat(), "").0, 4);
}

#[test]
fn an_error_marks_the_offending_token() {
    let nodes = [Node::start()];
    nodes[0].execute(r#"["CREATE TABLE t (a, b)", "CREATE TABLE u (a)"]"#);
    for (text, marked, advice) in [
        ("SELECT a, b,, a, b FROM t", ", a, b FROM t", ""),
        ("SELECT count(*), sum(a)) + (1) FROM t", ") + (1) FROM t", ""),
        ("SELECT (SELECT 1 FROM u), FROM t", "FROM t", ""),
        ("SELECT t.a, a FROM t JOIN u x", "a FROM t JOIN u x", "Did you mean t.a or x.a?"),
    ] {
        let (code, _, said) = rqsh(&nodes, &["-c", text], "");
        let mark = format!("  {text}\n  {}^\n{advice}", " ".repeat(text.len() - marked.len()));
        assert!(code == 3 && said.contains(&mark), "{said}");
    }
    // Only the second `b` is wrong, and the error does not say which one.
    let (_, _, said) = rqsh(&nodes, &["-c", "SELECT b FROM t UNION SELECT b FROM u"], "");
    assert!(said.trim_end().ends_with("no such column: b"), "{said}");
}

#[test]
fn watch_repeats_the_last_query_and_expanded_restores_the_mode() {
    let script =
        ".mode quote\n\\x\n\\x\nSELECT 'x' AS a;\n\\watch 0 --count 1\n.watch 0 --count 1;\n";
    let (code, printed, said) = rqsh(&[Node::start()], &[], script);
    assert_eq!((code, printed.matches("'x'").count()), (0, 3), "{printed}{said}");
}

#[test]
fn rows_that_a_table_has_already_are_skipped_or_updated() {
    let nodes = [Node::start()];
    nodes[0].execute(
        r#"["CREATE TABLE t (id INTEGER PRIMARY KEY, mail TEXT UNIQUE, name, age)", "CREATE TABLE plain (id)",
            "CREATE TABLE strict (mail NOT NULL, a NOT NULL, b)", "CREATE UNIQUE INDEX i ON strict (lower(mail))",
            "INSERT INTO strict VALUES ('m', 1, 2)",
            "INSERT INTO t VALUES (1, 'a@x', 'Ada', 36)"]"#,
    );
    let import = |rows: &str, rest: &str| {
        let script = format!(".import '|printf \"{rows}\"' {rest}\nSELECT * FROM t;");
        let (code, printed, said) = rqsh(&nodes, &[], &script);
        (code, printed + &said)
    };
    for (rows, rest, expected_code, expected) in [
        (r"id,name\n1,Eve\n", "t", 3, "UNIQUE constraint failed"),
        (r"id,name\n1,Eve\n2,Bob\n", "t --existing skip", 0, "1,a@x,Ada,36\n2,,Bob,\n"),
        (
            r"id\n1\n2\n3\n",
            "t --existing skip",
            0,
            "1 row inserted into table t; 2 other rows already existed",
        ),
        (r"id,name\n1,Eve\n", "t --existing update", 0, "1,a@x,Eve,36\n"),
        (r"id,mail,age\n,a@x,37\n", "t --existing update", 0, "1,a@x,Eve,37\n"),
        (
            r"name\nEve\n",
            "t --existing update",
            8,
            "the file contains no key of table t, such as id",
        ),
        (r"id\n1\n", "plain --existing skip", 8, "no primary key and no unique index"),
        (r"a\n1\n", "strict --existing skip", 8, "no key of table strict, such as mail"),
        (r"mail,b\nm,3\n", "strict --existing update", 0, "1 row inserted or updated"),
        (r"mail,b\nnew,3\n", "strict --existing update", 3, "NOT NULL constraint failed"),
        (r"id,age\n9\n", "t", 8, "|printf"),
    ] {
        let (code, text) = import(rows, rest);
        assert!(code == expected_code && text.contains(expected), "{rows} {rest}: {code} {text}");
    }
    let (code, _, said) = rqsh(&nodes, &[], ".import '|echo id; echo 7; exit 1' t");
    assert!(code == 1 && said.contains("its output was discarded"), "{said}");
    // With an invalid flag, the program is not run.
    let (code, _, said) = rqsh(&nodes, &[], ".import '|exit 1' t --nosuch");
    assert!(code == 2 && said.contains("--nosuch"), "{said}");
    assert_eq!(nodes[0].value("SELECT count(*) FROM t"), 3);
    assert_eq!(nodes[0].value("SELECT group_concat(mail || a || b) FROM strict"), "m13");
}

#[test]
fn the_schema_is_shown_as_json_and_command_prefixes_work() {
    let nodes = [Node::start()];
    nodes[0].execute(r#"["CREATE TABLE t (a)", "CREATE INDEX i ON t (a)", "CREATE VIRTUAL TABLE f USING fts5(b)"]"#);
    for (script, expected_code, expected) in [
        (".tab t", 0, r#"{"name":"t"}"#),
        (".ind t", 0, r#"{"name":"i"}"#),
        (".desc", 0, r#"{"name":"f_data","kind":"shadow table"}"#),
        (".desc t", 0, r#"{"cid":0,"name":"a","#),
        (".mode auto\n.once a.md\nSELECT 1 AS a;\n.shell cat a.md", 0, "| a |"),
        (".sh", 2, "did you mean .shell or .show or .shrink?"),
        (".rem 1", 2, "did you mean .remove?"),
        (".once a.db\nSELECT 1;\n.open a.db", 2, ".load a.db"),
    ] {
        let (code, printed, said) = rqsh(&nodes, &["-o", "ndjson"], script);
        let text = printed + &said;
        assert!(code == expected_code && text.contains(expected), "{script}: {code} {text}");
    }
}

#[test]
fn a_log_replays_only_the_successful_statements() {
    let (home, nodes) = (TempDir::new().unwrap(), [Node::start(), Node::start()]);
    fs::write(home.path().join("inner.sql"), "INSERT INTO t VALUES (2) -- two").unwrap();
    let script = ".bail off\n.log log.sql\nCREATE TABLE t (a);\nINSERT INTO t\nVALUES (1, 1);\n.read inner.sql\n\
                  BEGIN; INSERT INTO t VALUES (3); COMMIT;";
    assert_eq!(end(start(&home, &nodes[..1], &["-c", script])).0, 3);
    let (code, _, said) = end(start(&home, &nodes[1..], &["-f", "log.sql"]));
    assert_eq!(code, 0, "{said}");
    for node in &nodes {
        assert_eq!(node.value("SELECT group_concat(a) FROM t"), "2,3");
    }
}

#[test]
fn no_number_is_imported_a_thousand_times_too_large_or_too_small() {
    let (nodes, folder) = ([Node::start()], tempfile::tempdir().unwrap());
    nodes[0].execute(r#"["CREATE TABLE t (name UNIQUE, n INTEGER, kg REAL)"]"#);
    let import =
        |rows: &str, rest: &str| rqsh(&nodes, &[], &format!(".import '|printf \"{rows}\"' {rest}"));
    let (code, _, said) = import(r"kg\tn\n1.250\t1.200\n", "t");
    assert!(code == 8 && said.contains("choose one with --decimal"), "{said}");
    assert_eq!(import(r"ip,kg\n192.168.100.200,1.250\n", "hosts --create").0, 0);
    assert_eq!(nodes[0].value("SELECT ip || ' ' || kg FROM hosts"), "192.168.100.200 1.25");
    assert_eq!(import(r"n;v\na;1.200.000.000\nb;1.200.100.100\n", "sums --create").0, 0);
    assert_eq!(nodes[0].value("SELECT max(v) FROM sums"), 1_200_100_100);
    // Rejected rows keep their meaning when they are loaded with the same flags.
    let rejects = folder.path().join("rejects.csv").display().to_string();
    let flags = "t --encoding windows-1252";
    let (_, _, said) =
        import(r"name;n\n\374;1,5\n\374;1.200\n", &format!("{flags} --rejects {rejects}"));
    assert!(said.contains("with --decimal comma"), "{said}");
    let again = format!("DELETE FROM t;\n.import {rejects} {flags} --decimal comma");
    assert_eq!(rqsh(&nodes, &[], &again).0, 0);
    assert_eq!(nodes[0].value("SELECT name || n FROM t"), "ü1200");
}
