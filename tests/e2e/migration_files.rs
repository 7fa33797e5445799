//! `rqsh`, `rqctl load` and `rqctl rehearse` run the same statements of a migration tool's file.

use std::fs;

use rq_tests::Node;

use crate::desk::Desk;

/// The ways to run the script `m.sql` on the cluster.
const RUNS: [&str; 6] = [
    "rqsh -q -f m.sql",
    "rqsh --keep-going < m.sql",
    "cat m.sql | rqsh",
    "rqsh -c '.read m.sql'",
    "rqctl load -q m.sql",
    "cat m.sql | rqctl load -",
];

/// The ways to run it on a copy.
const REHEARSALS: [&str; 3] =
    ["rqctl rehearse m.sql", "rqctl rehearse < m.sql", "echo .read m.sql | rqctl rehearse"];

const GOOSE_FILE: &str =
    "-- +goose Up\nCREATE TABLE plans (id);\n-- +goose Down\nDROP TABLE plans;\nDROP TABLE users;";

fn start() -> (Node, Desk) {
    let (node, mut desk) = (Node::builder().start(), Desk::new());
    desk.connect(&node);
    node.execute(r#"["CREATE TABLE users AS SELECT 'ada' AS name"]"#);
    (node, desk)
}

fn tables(node: &Node) -> serde_json::Value {
    node.value("SELECT group_concat(name ORDER BY name) FROM sqlite_schema")
}

#[test]
fn no_command_runs_a_down_section() {
    let (node, desk) = start();
    fs::write(desk.path("m.sql"), GOOSE_FILE).unwrap();
    // The Down section ends with its file, so the statement after `.read` is rehearsed.
    let script = "printf '.read m.sql\\nDROP TABLE users;' | rqctl rehearse --strict";
    desk.expect(script, 8, "--allow-loss users");
    for command in RUNS {
        desk.expect(command, 0, "only its Up section");
        assert_eq!(tables(&node), "plans,users", "{command}");
        node.execute(r#"["DROP TABLE plans"]"#);
    }
}

#[test]
fn a_file_that_is_not_understood_changes_nothing() {
    let (node, desk) = start();
    let variable = "-- +goose Up\nDROP TABLE users;\n-- +goose ENVSUB ON\nSELECT '${REGION}';\n";
    for (script, reason) in [
        (format!("{GOOSE_FILE}{GOOSE_FILE}"), ":5: this comment is not understood"),
        (format!("CREATE TABLE first (x);\n{GOOSE_FILE}"), ":2: statements precede"),
        (variable.to_owned(), ":3: environment variables are not substituted"),
    ] {
        fs::write(desk.path("m.sql"), script).unwrap();
        for command in RUNS.iter().chain(&REHEARSALS) {
            desk.expect(command, 8, reason);
            assert_eq!(tables(&node), "users", "{command}");
        }
    }
    // The advice for joined files works.
    let joined = format!("{GOOSE_FILE}\n{}\n", GOOSE_FILE.replace("plans", "teams"));
    fs::write(desk.path("m.sql"), joined).unwrap();
    desk.ok("rqctl load - < m.sql");
    assert_eq!(tables(&node), "plans,teams,users");
}

#[test]
fn a_late_annotation_in_a_large_file_changes_nothing() {
    let (node, desk) = start();
    let padding = format!("SELECT 1 WHERE 0; -- {}\n", "x".repeat(100_000)).repeat(90);
    fs::write(desk.path("m.sql"), format!("DROP TABLE users;\n{padding}{GOOSE_FILE}")).unwrap();
    for command in ["rqsh -f m.sql", "rqctl load m.sql"] {
        desk.expect(command, 8, "m.sql:92: statements precede");
        assert_eq!(tables(&node), "users", "{command}");
    }
}

#[test]
fn statements_below_a_plain_down_comment_are_refused() {
    let (node, desk) = start();
    let script =
        |marker: &str| format!("-- Up\nCREATE TABLE plans (id);\n{marker}\nDROP TABLE plans;\n");
    for marker in ["-- Down", "-- Rollback"] {
        fs::write(desk.path("m.sql"), script(marker)).unwrap();
        for command in RUNS.iter().chain(&REHEARSALS) {
            desk.expect(command, 8, &format!(":4: this statement follows \"{marker}\""));
            assert_eq!(tables(&node), "users", "{command}");
        }
    }
    fs::write(desk.path("m.sql"), script("-- Down with the plans")).unwrap();
    desk.ok("rqctl load m.sql");
}
