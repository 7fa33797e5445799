//! Scripts for `sqlite3` have the same output, files and rows in `rqsh`, or are refused.

use std::{collections::BTreeMap, fs, path::Path, process::Command};

use rq_tests::{Node, binaries};
use tempfile::TempDir;

/// The table with which each script starts.
const SETUP: &str = "DROP TABLE IF EXISTS t; DROP TABLE IF EXISTS u;
    CREATE TABLE t (id INTEGER PRIMARY KEY, day TEXT);
    INSERT INTO t VALUES (1, '2019-05-01'), (2, '2019-06-01'), (3, '2031-01-01');";

/// The files that each script finds.
const FILES: [(&str, &str); 3] = [
    ("rows.csv", "number,date\n7,a\n8,b\n"),
    ("titled.csv", "\"two\nlines\",x\n\nid,day\n7,a\n"),
    ("colons.txt", "id:day\n7:a,b\n"),
];

/// All that a script has done.
#[derive(Debug, PartialEq)]
struct Effect {
    has_succeeded: bool,
    printed: String,
    files: BTreeMap<String, String>,
    rows: String,
}

/// Runs a script in a new directory, and returns its effect and its standard error.
fn run(program: &Path, words: &[&str], script: &str) -> (Effect, String) {
    let directory = TempDir::new().unwrap();
    for (name, text) in FILES {
        fs::write(directory.path().join(name), text).unwrap();
    }
    let execute = |script: &str| {
        let input = tempfile::NamedTempFile::new().unwrap();
        fs::write(&input, script).unwrap();
        let mut command = Command::new(program);
        command.args(words).current_dir(&directory).env("HOME", directory.path());
        command.stdin(input.reopen().unwrap()).output().unwrap()
    };
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap().replace("\r\n", "\n");

    assert!(execute(SETUP).status.success());
    let output = execute(script);
    let rows = text(execute(".mode quote\nSELECT * FROM t;").stdout);
    let files = fs::read_dir(&directory).unwrap().map(|entry| entry.unwrap().path());
    let files = files.filter(|path| path.is_file() && !path.ends_with("local.db")).map(|path| {
        (path.file_name().unwrap().display().to_string(), text(fs::read(path).unwrap()))
    });
    let effect = Effect {
        has_succeeded: output.status.success(),
        printed: text(output.stdout),
        files: files.collect(),
        rows,
    };
    (effect, text(output.stderr))
}

fn rqsh(node: &Node, flags: &[&str], script: &str) -> (Effect, String) {
    let words = [&["--host", node.http_addr(), "-list"], flags].concat();
    run(binaries::rqsh(), &words, script)
}

fn sqlite3(script: &str) -> Effect {
    run(Path::new("sqlite3"), &["-bail", "local.db"], script).0
}

fn expect_same(node: &Node, scripts: &[&str]) {
    for script in scripts {
        let (effect, said) = rqsh(node, &[], script);
        assert_eq!(effect, sqlite3(script), "{script}\n{said}");
    }
}

/// Checks that a script fails with this message, and leaves the table as it was.
fn expect_refusal(node: &Node, flags: &[&str], script: &str, message: &str) {
    let (effect, said) = rqsh(node, flags, script);
    assert!(!effect.has_succeeded && said.contains(message), "{script}\n{said}");
    assert_eq!(effect.rows, sqlite3("").rows, "{script}\n{said}");
}

#[test]
fn commands_and_statements_of_a_transaction_take_effect_in_order() {
    let node = Node::start();
    let bodies = [
        ".mode csv\n.output old.csv\nSELECT * FROM t WHERE id < 3;\n.output stdout\nDELETE FROM t WHERE id < 3;",
        ".once a\nSELECT 1;\nSELECT 2;\n.once b\nSELECT 3;\nDELETE FROM t;",
        "SELECT 1, 2;\n.mode csv\n.headers on\nSELECT 3 AS a, 4 AS b;\n.print end",
        ".once a\nDELETE FROM t RETURNING id;\n.shell cp a b\nINSERT INTO t VALUES (9, 'x');\nSELECT last_insert_rowid();",
        "CREATE TABLE u (a);\n.schema u\nINSERT INTO u VALUES (1);\nSELECT * FROM u;",
        "DELETE FROM t;\nINSERT INTO nosuch VALUES (1);\n.shell touch done",
        "DELETE FROM t;\nSELECT 1;\n.print one\nINSERT INTO nosuch VALUES (1);",
        "DELETE FROM t WHERE id = 1;\nSAVEPOINT s;\nDELETE FROM t;\nSELECT count(*) FROM t;\n.print a\nROLLBACK TO s;",
    ];
    for body in bodies {
        let script = format!("BEGIN;\n{body}\nCOMMIT;\n");
        expect_same(&node, &[&script]);
        let (effect, said) = rqsh(&node, &["-1"], body);
        assert_eq!(effect, sqlite3(&script), "{body}\n{said}");
        assert!(said.is_empty() || !effect.has_succeeded, "{body}\n{said}");
    }
}

#[test]
fn a_transaction_whose_export_fails_deletes_nothing() {
    let node = Node::start();
    let export = |to: &str, query: &str| {
        format!(
            "BEGIN;\n.output {to}\n{query};\n.output stdout\nDELETE FROM t;\nCOMMIT;\nSELECT 'next';"
        )
    };
    for flags in [&[][..], &["--keep-going"]] {
        expect_refusal(&node, flags, &export("a", "SELECT nosuch FROM t"), "no such column");
        if cfg!(target_os = "linux") {
            expect_refusal(
                &node,
                flags,
                &export("/dev/full", "SELECT * FROM t"),
                "cannot be written",
            );
        }
    }
    // The file is still open at the commit.
    let body = ".once '|cat >/dev/null; exit 1'\nSELECT * FROM t;\nDELETE FROM t;";
    expect_refusal(&node, &[], &format!("BEGIN;\n{body}\nCOMMIT;"), "failed: exit status");
    expect_refusal(&node, &["-1"], body, "failed: exit status");
    if cfg!(target_os = "linux") {
        let script = ".output /dev/full\nBEGIN; DELETE FROM t RETURNING *; COMMIT;";
        expect_refusal(&node, &[], script, "cannot be written");
    }

    let (effect, said) = rqsh(&node, &["--keep-going"], &export("a", "SELECT nosuch"));
    assert_eq!(effect.printed, "next\n", "{said}");

    expect_refusal(&node, &[], "BEGIN; DELETE FROM t;\n.dump\nCOMMIT;", "would omit the writes");
    let (effect, said) = rqsh(&node, &[], "BEGIN;\n.dump\nDELETE FROM t; COMMIT;");
    assert!(effect.printed.contains("2031-01-01") && effect.rows.is_empty(), "{said}");

    // A read-only shell cannot write in a transaction on the server either.
    let nodes = [node];
    let script = "BEGIN; INSERT INTO t VALUES (9, 'x');\n.shell true\nCOMMIT;";
    assert_eq!(crate::shell::rqsh(&nodes, &["--read-only"], script).0, 3);
    assert_eq!(nodes[0].value("SELECT count(*) FROM t"), 0);
}

#[test]
fn a_script_that_ends_in_rollback_runs() {
    expect_same(
        &Node::start(),
        &[
            "BEGIN;\nALTER TABLE t ADD plan;\nUPDATE t SET pln = 1;\nROLLBACK;",
            "BEGIN;\nALTER TABLE t ADD plan;\nUPDATE t SET plan = 1;\nROLLBACK;\nSELECT * FROM t;",
            "BEGIN;\nDELETE FROM t WHERE id = 1;\nSELECT count(*) FROM t;\nROLLBACK;\nSELECT count(*) FROM t;",
            "BEGIN;\nSELECT 1;\nINSERT INTO t VALUES (1, 'again');\nROLLBACK;\nDELETE FROM t;",
            "BEGIN;\nSELECT 1;\n.print a\nDELET FROM t;\nROLLBACK;",
            "BEGIN;\n.once a\nDELETE FROM t RETURNING id;\nROLLBACK;",
            "BEGIN;\nROLLBACK;",
        ],
    );
}

#[test]
fn parameters_are_read_as_in_sqlite3_or_keep_their_text() {
    let node = Node::start();
    let set = |value: &str| format!(".parameter set :a {value}\n.mode quote\nSELECT :a;\n");
    #[rustfmt::skip]
    let values = [
        r#""'2024-06-30'""#, r#""Ada""#, r#""two words""#, r#""O'Brien""#, r#""""#, r#""007""#, r#""1+2""#, r#""1.5""#,
        r#""null""#, r#""a\"b\\c\t\101""#, r#""me@example.com""#, r#""Smith (John)""#, r#""1; DELETE FROM t""#,
        r#""1, 2""#, r#""hex(x'00ff')""#, r#""(SELECT max(day) FROM t)""#, r#""select a plan""#,
        "date('2024-06-30','+1'||char(32)||'day')", "abs(-1)+1", "7", "Ada",
    ];
    expect_same(&node, &[&values.map(set).concat()]);
    expect_same(
        &node,
        &[
            "BEGIN;\nCREATE TABLE u (a);\nINSERT INTO u VALUES (5);\n.param set :a \"(SELECT a FROM u)\"\n\
           .param set :b last_insert_rowid()\nSELECT :a, :b;\nCOMMIT;",
        ],
    );

    for (value, expected) in [
        ("2024-06-30", "'2024-06-30'"),
        ("007", "'007'"),
        ("'7'", "'7'"),
        ("'abs(1)'", "'abs(1)'"),
        ("Ada (admin)", "'Ada (admin)'"),
        ("(SELECT count(*) FROM t)", "3"),
    ] {
        assert_eq!(rqsh(&node, &[], &set(value)).0.printed.trim_end(), expected);
    }
    for (value, message) in [
        ("nosuch(1)", "put it in single quotes"),
        ("\"@home\"", "put it in single quotes"),
        ("\"a\" b", "closing double quote"),
        ("\"(SELECT a FROM nosuch)\"", "no such table"),
        ("changes()", "only within a transaction"),
    ] {
        expect_refusal(&node, &[], &format!("{}DELETE FROM t;", set(value)), message);
    }
}

#[test]
fn an_import_skips_lines_and_joins_a_transaction() {
    let node = Node::start();
    expect_same(
        &node,
        &[
            ".import --csv --skip 1 rows.csv t",
            ".import --csv --skip 3 titled.csv t",
            ".separator :\n.import --skip 1 colons.txt t",
            "BEGIN;\nDELETE FROM t;\n.import --csv --skip 1 rows.csv t\nSELECT count(*) FROM t;\nCOMMIT;",
            "BEGIN;\n.import --csv --skip 1 rows.csv t\nSELECT count(*) FROM t;\nROLLBACK;",
            "BEGIN;\nCREATE TEMP TABLE s (a, b);\n.import --csv --skip 0 rows.csv s\nSELECT * FROM s;\nCOMMIT;",
        ],
    );

    let script = "BEGIN;\n.import --create --skip 2 titled.csv u\nINSERT INTO t SELECT * FROM u;\n\
                  .import --skip 1 --existing skip rows.csv t\nCOMMIT;\nSELECT count(*) FROM t;";
    let (effect, said) = rqsh(&node, &[], script);
    assert!(said.contains("1 row inserted into table t; 1 other row already existed"), "{said}");
    assert_eq!(effect.printed, "5\n");

    // A file with commas is still recognized after `.separator`.
    let (effect, said) = rqsh(&node, &[], ".separator ;\n.import --skip 1 rows.csv t");
    assert!(effect.rows.ends_with("8,'b'\n"), "{said}");

    for flags in [&[][..], &["--keep-going"]] {
        for (import, message) in [
            ("--skip 1 rows.csv t", "rows.csv:3: "),
            ("--skip 0 rows.csv t", "is not a number"),
            ("--skip 1 --rejects r.csv rows.csv t", "--rejects cannot be used in a transaction"),
        ] {
            let script =
                format!("BEGIN;\nINSERT INTO t VALUES (8, 'x');\n.import {import}\nCOMMIT;");
            expect_refusal(&node, flags, &script, message);
        }
    }
}

#[test]
fn tier2_a_file_that_does_not_fit_a_transaction_is_refused() {
    let rows = format!(".import --skip 0 '|yes ,{} | head -n 70000' t", "x".repeat(1000));
    let script = format!("BEGIN;\nDELETE FROM t;\n{rows}\nCOMMIT;");
    expect_refusal(&Node::start(), &[], &script, "does not fit one transaction");
}

#[test]
fn separators_comments_and_standard_streams_work_as_in_sqlite3() {
    let node = Node::start();
    let separators = ["list", "csv", "tabs", "quote"]
        .map(|mode| format!(".mode {mode}\nSELECT 1, 2;\n.separator ;\nSELECT 1, 2;\n"));
    expect_same(
        &node,
        &[
            &(separators.concat() + ".mode list\nSELECT 1, 2;"),
            "#!/usr/bin/sqlite3\n# it's; DELETE FROM t;\nSELECT '\n# kept';\n# last",
            ".output stderr\nSELECT 1;\n.output stdout\nSELECT 2;\n.once stderr\nSELECT 3;\n.once stdout\nSELECT 4;",
            ".log stderr\nSELECT 1;",
        ],
    );
    assert_eq!(rqsh(&node, &[], ".output stderr\nSELECT 1;").1, "1\n");
    assert!(rqsh(&node, &[], ".output ./stderr\nSELECT 1;").0.files.contains_key("stderr"));
    expect_refusal(&node, &[], ".output off", ".mode off");
    expect_refusal(&node, &[], "# one\n\n# three\nSELECT nosuch;", "standard input:4: ");
}
