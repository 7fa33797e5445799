//! `rqctl rehearse`: how a loss is reported, and that the copy is like the cluster but never reaches it.

use std::fs;

use rq_tests::{Node, wait_until};
use serde_json::{Value, json};

use crate::desk::{Desk, after};

fn library() -> (Node, Desk) {
    let (node, mut desk) =
        (Node::builder().flags(["-fk", "-limit-write-steps", "1000000"]).start(), Desk::new());
    desk.connect(&node);
    let schema = "PRAGMA foreign_keys = OFF; CREATE TABLE author (id INTEGER PRIMARY KEY, name);
        CREATE TABLE book (author REFERENCES author ON DELETE CASCADE); INSERT INTO author VALUES (1, 'Ada'), (2, 'Grace');
        INSERT INTO book (rowid, author) VALUES (5, 1), (7, 2), (9, 99);
        CREATE TABLE version (name PRIMARY KEY); INSERT INTO version VALUES ('a');
        CREATE TABLE fan (idol REFERENCES author ON DELETE SET NULL); INSERT INTO fan VALUES (2)";
    node.execute(&json!([schema]).to_string());
    (node, desk)
}

/// The tests of `rq-sqlite` cover which rows count as lost.
#[test]
fn lost_rows_and_errors_fail_a_rehearsal() {
    let (node, desk) = library();
    for (script, lost, orphans) in [
        ("ALTER TABLE book RENAME TO work", json!({}), None),
        (
            "PRAGMA foreign_keys = OFF; DELETE FROM author WHERE id = 1; INSERT INTO author VALUES (3, 'Edsger')",
            json!({ "author": 1 }),
            Some(1),
        ),
    ] {
        fs::write(desk.path("migration.sql"), script).unwrap();
        let code = if lost == json!({}) { 0 } else { 8 };
        let report: Value = serde_json::from_str(&desk.expect(
            "rqctl rehearse migration.sql -o json 2>/dev/null",
            code,
            "wait_seconds",
        ))
        .unwrap();
        assert_eq!(
            (&report["lost_rows"], report["foreign_key_violations"][0]["rows"].as_u64()),
            (&lost, orphans),
            "{script}"
        );
    }
    desk.expect(
        "rqctl rehearse migration.sql --allow-loss Author --allow-loss book",
        0,
        "author lost 1 row",
    );
    desk.expect("rqctl load migration.sql --dry-run", 0, "rqctl rehearse migration.sql");
    desk.expect("echo 'DELETE FROM author' | rqctl rehearse -", 8, "fan.idol became NULL in 1 row");
    let expensive = "CREATE TABLE many AS WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 500000) SELECT max(i) FROM n";
    desk.expect(&format!("rqctl rehearse -- rqsh -c '{expensive}'"), 3, "steps");
    desk.expect("echo 'DROP TABLE missing;' | rqctl rehearse -", 3, "line 1");
    assert_eq!(node.value("SELECT count(*) FROM book"), 3);
}

#[test]
fn a_command_reaches_only_the_copy_which_is_removed_even_after_a_kill() {
    let (node, desk) = library();
    desk.ok("rqctl profile set real --host $RQ_HOST");
    let output = desk.expect("RQ_PROFILE=real RQ_PASSWORD=secret MY_DB=http://$RQ_HOST rqctl rehearse -- sh -c 'env; rqctl status --profile real'", 3, "unknown profile");
    assert!(!output.contains(node.http_addr()) && !output.contains("secret"), "{output}");
    desk.expect(
        "rqctl rehearse -- env -u RQ_USER rqsh {url} -c 'DELETE FROM book'",
        8,
        "book lost 3 rows",
    );
    desk.expect("rqctl rehearse -- env -u RQ_USER rqsh {host} -c 'SELECT 1'", 3, "--user");
    desk.expect(
        "rqctl rehearse -- rqsh $RQ_HOST -c 'DELETE FROM book'",
        11,
        "names the real cluster",
    );
    let kill = "rqctl rehearse -- sh -c 'kill -9 $PPID $(rqctl api GET /status --jq \".os | .ppid, .pid\")' || true";
    let has_leftovers = || desk.ok("ls").contains("rqctl-scratch");
    desk.ok(kill);
    assert!(has_leftovers());
    desk.expect("echo 'DELETE FROM book;' | rqctl rehearse", 8, "book lost 3 rows");
    wait_until("the files are removed", || {
        desk.ok("find . -path './rqctl-scratch*' -type f").is_empty()
    });
    assert_eq!(node.value("SELECT count(*) FROM book"), 3);
}

#[test]
fn every_finding_fails_a_rehearsal_until_it_is_allowed() {
    let (_node, desk) = library();
    desk.ok("echo 'ALTER TABLE author DROP name' >1.sql
        echo 'ALTER TABLE author ADD name; CREATE VIEW v AS SELECT x FROM fan' >2.sql");
    let example = "author.name became NULL in 2 rows, such as id 1: 'Ada' -> NULL";
    let output = desk.expect("rqctl rehearse --strict=false 1.sql 2.sql", 0, example);
    desk.expect("rqctl rehearse 1.sql 2.sql", 8, example);
    assert!(
        output.ends_with(
            "empties author.name, breaks the view v, and passes only because of --strict=false"
        ),
        "{output}"
    );
    let strict = "rqctl rehearse --strict 1.sql 2.sql";
    let output = desk.expect(strict, 8, "The view v is broken: no such column: x");
    let allowed = format!("{strict} {} --rows -o json --quiet", after(&output, "intended, add "));
    let report: Value = serde_json::from_str(&desk.ok(&allowed)).unwrap();
    assert_eq!(report["rows"][1]["before"], json!({ "name": "Grace" }));
    assert_eq!(report["lost_values"][0]["change"], "emptied");
}

#[test]
fn the_advised_names_accept_only_their_own_findings() {
    let (_node, desk) = library();
    desk.ok("rqsh -c 'ALTER TABLE author ALTER name SET NOT NULL'
        echo 'ALTER TABLE author ALTER name DROP NOT NULL' >1.sql
        echo 'UPDATE author SET name = NULL' >2.sql");
    let output = desk.expect("rqctl rehearse --strict 1.sql", 8, "author.name:not-null");
    let allowed = format!("rqctl rehearse --strict {} 1.sql", after(&output, "intended, add "));
    desk.expect(&allowed, 0, "(allowed)");
    desk.expect(&format!("{allowed} 2.sql"), 8, "add --allow-loss author.name:emptied");
    desk.ok("rqctl rehearse --strict 1.sql 2.sql --allow-loss author.name");
}

#[test]
fn only_the_up_section_of_a_file_is_run() {
    let (node, desk) = library();
    desk.ok("rqsh -c 'CREATE INDEX by_name ON author (name); ALTER TABLE author ADD unused'");
    let script = "-- +goose Up\nALTER TABLE author RENAME unused TO spare; DROP INDEX by_name\n\
        -- +goose Down\nCREATE INDEX by_name ON author (name);\n";
    fs::write(desk.path("2.sql"), script).unwrap();
    for command in ["rqctl rehearse --strict 2.sql", "rqctl rehearse --strict <2.sql"] {
        let output = desk.expect(command, 8, "only its Up section");
        assert!(output.ends_with("add --allow-loss by_name:index"), "{output}");
    }
    desk.expect("rqctl load 2.sql --quiet", 0, "only its Up section");
    assert_eq!(node.value("SELECT count(*) FROM sqlite_schema WHERE name = 'by_name'"), 0);
}

#[test]
fn the_report_says_whether_undo_could_revert_the_migration() {
    let (_node, mut desk) = library();
    let update = "echo 'UPDATE author SET name = 1' | rqctl rehearse --strict=false";
    desk.expect(update, 0, "Undo could revert");
    desk.expect(
        "echo 'CREATE VIRTUAL TABLE s USING fts5 (a)' | rqctl rehearse --strict",
        0,
        "Undo could not revert",
    );
    let forgetful = Node::builder().flags(["-history-keep", "0"]).start();
    forgetful.execute(r#"["CREATE TABLE author AS SELECT 0 AS name"]"#);
    desk.connect(&forgetful);
    desk.expect(update, 0, "Undo could not revert this migration: the leader records no history");
}

#[test]
fn a_piped_script_has_the_effect_that_load_would_have() {
    let (_node, desk) = library();
    desk.ok("echo 'BEGIN; PRAGMA foreign_keys = OFF; DELETE FROM author; COMMIT' >late.sql");
    desk.expect("rqctl rehearse <late.sql", 8, "book lost 2 rows");
    let piped = r"printf '.read late.sql\nSELECT 6 * 7 AS answer' | rqctl rehearse";
    assert!(desk.expect(piped, 8, "book lost 2 rows").contains("answer\n42"));
    desk.expect("echo .tables | rqctl rehearse", 0, "book\nfan");
    desk.expect("echo .connect $RQ_HOST | rqctl rehearse", 11, "names the real cluster");
}

#[test]
fn an_error_that_a_tool_swallows_is_shown() {
    let (_node, desk) = library();
    let silent = r#"rqctl rehearse -- sh -c 'rqsh -c "UPDATE author SET nick = 1" 2>/dev/null'"#;
    desk.expect(silent, 3, "SQL error: no such column: nick, in: UPDATE author");
    let request =
        json!({ "requests": [{ "type": "execute", "stmt": { "sql": "SELECT 1; SELECT 2" } }] });
    let libsql =
        format!("rqctl rehearse -- curl -so /dev/null {{url}}/v2/pipeline --json '{request}'");
    desk.expect(&libsql, 0, "SQL error: the SQL text holds more than one statement");
}

#[test]
fn a_tool_is_kept_from_the_cluster_or_else_reported() {
    let (node, desk) = library();
    // Like dotenv, the tool prefers a variable that is set to the one in its file.
    desk.ok(r#"echo SHOP=http://$RQ_HOST >.env; echo sqlalchemy.url = $RQ_HOST >alembic.ini
        echo '[ "$SHOP" ] || . ./.env; rqsh $SHOP -c "ALTER TABLE author DROP name"' >tool"#);
    desk.expect("rqctl rehearse --strict -- sh tool", 8, "author.name was dropped");
    desk.expect("rqctl rehearse -- alembic upgrade head", 11, "alembic.ini names the real cluster");
    assert_eq!(node.value("SELECT count(name) FROM author"), 2);
    let output = desk.expect(
        "rqctl rehearse --unconfined -- env -u SHOP sh tool",
        3,
        "nothing was rehearsed",
    );
    assert!(output.contains("not confined: with --unconfined"), "{output}");
    assert!(output.contains("REAL cluster changed") && !output.contains("No diff"), "{output}");
    desk.expect(after(&output, "for details, run: "), 0, "ALTER TABLE author DROP name");
}

#[test]
fn a_command_that_cannot_be_confined_is_refused() {
    let (_node, desk) = library();
    desk.ok(r"printf '#!/bin/sh\ntouch started\n' >ssh; chmod +x ssh");
    for flags in ["", "--offline"] {
        desk.expect(&format!("rqctl rehearse {flags} -- ./ssh"), 11, "add --accept-gaps");
        assert!(!desk.path("started").exists());
    }
    desk.expect("rqctl rehearse --accept-gaps -- ./ssh", 3, "not confined: whatever ssh starts");
    assert!(desk.path("started").exists());

    // The rest stays confined.
    desk.ok(r#"echo "curl -sS $RQ_HOST/readyz" >>ssh"#);
    desk.expect("rqctl rehearse --accept-gaps -- ./ssh", 3, "not permitted to connect");
}

#[test]
fn a_command_that_changes_nothing_is_not_called_passed() {
    let (_node, desk) = library();
    let reading = "-- rqsh -c 'SELECT sql FROM sqlite_schema'";
    let verdict = "Verdict: nothing was rehearsed";
    let output = desk.expect(&format!("rqctl rehearse --strict {reading}"), 0, verdict);
    let expecting = format!("rqctl rehearse {}", after(&output, "in this case, add "));
    desk.expect(&format!("{expecting} {reading}"), 3, "nothing was rehearsed");
    desk.expect(
        &format!("echo 'DELETE FROM book WHERE 0' | {expecting}"),
        3,
        "nothing was rehearsed",
    );
    desk.expect(&format!("{expecting} -- rqsh -c 'CREATE TABLE new (a)'"), 0, "Verdict: passed");
}

#[test]
fn the_file_of_a_tool_is_also_run_as_that_tool_would() {
    let (_node, desk) = library();
    let write = |up: &str, sql: &str| {
        fs::write(desk.path("m.sql"), format!("{up}\n{sql};\n")).unwrap();
    };
    let tidy = "PRAGMA foreign_keys = OFF; CREATE TABLE kept AS SELECT * FROM author;
        DELETE FROM author; INSERT INTO author SELECT * FROM kept; DROP TABLE kept";
    let loss = "With its migration tool: book lost 2 rows";
    for up in ["-- +goose Up", "-- migrate:up", "-- +migrate Up"] {
        write(up, tidy);
        desk.expect("rqctl rehearse --strict m.sql", 8, loss);
    }
    desk.expect("rqctl rehearse --strict < m.sql", 8, loss);
    desk.expect("echo .read m.sql | rqctl rehearse", 0, "name its file as an argument");
    desk.expect(
        "rqctl rehearse --strict=false m.sql",
        0,
        "with its migration tool, and passes only because of --strict=false",
    );
    let report: Value =
        serde_json::from_str(&desk.ok("rqctl rehearse --strict=false m.sql -o json 2>/dev/null"))
            .unwrap();
    assert_eq!(report["lost_rows"], json!({}));
    assert_eq!(report["tool_run"]["lost_rows"], json!({ "book": 2 }));

    // Without a transaction, only what is sent together shares a session. `migration_tools.rs` of the
    // external tests compares this with the real tools, and follows the advice.
    write("-- migrate:up transaction:false", tidy);
    desk.expect("rqctl rehearse --strict m.sql", 0, "Verdict: passed");
    write("-- +goose NO TRANSACTION\n-- +goose Up", tidy);
    desk.expect("rqctl rehearse --strict m.sql", 8, "/foreign-keys/off/");

    write("-- +goose Up", "BEGIN; DROP TABLE plain; COMMIT");
    let strict = "echo 'CREATE TABLE plain (a)' | rqctl rehearse --strict - m.sql";
    let output = desk.expect(strict, 8, "m.sql fails: cannot start a transaction");
    desk.ok(&format!("{strict} {}", after(&output, "intended, add ")));
}

#[test]
fn the_copy_has_the_apply_rules_of_the_cluster() {
    let mut desk = Desk::new();
    let script =
        format!("#!/bin/sh\necho \"$@\" > '{}'\nexec rqd \"$@\"\n", desk.path("flags").display());
    fs::write(desk.path("recording-rqd"), script).unwrap();
    desk.ok("chmod +x recording-rqd; echo 'CREATE TABLE users (plan TEXT)' > m.sql");

    let compatible = format!("-stay-compatible={}", rq_api::status::Release::PREVIOUS);
    for flag in [Some(compatible.as_str()), None] {
        let node = Node::builder().flags(flag).start();
        desk.connect(&node);
        desk.ok("rqctl rehearse --rqd ./recording-rqd --strict m.sql");
        let flags = desk.ok("cat flags");
        assert_eq!(flags.split(' ').find(|word| word.starts_with("-stay-compatible")), flag);
    }
}

#[test]
fn a_strict_rehearsal_fails_if_a_tool_hides_the_error_of_its_only_write() {
    let (_node, desk) = library();
    for (sql, code) in [
        ("CREATE UNIQUE INDEX one ON author (id > 0)", 3),
        ("BEGIN; INSERT INTO author VALUES (1, 0); COMMIT", 3),
        ("ALTER TABLE missing ADD a", 3),
        ("CRAETE INDEX one ON author (name)", 3),
        ("CREATE TABLE author (a)", 0),
        ("ALTER TABLE author ADD name", 0),
        ("ALTER TABLE author DROP COLUMN missing", 0),
        ("DROP INDEX missing", 0),
        ("SELECT * FROM missing", 0),
    ] {
        fs::write(desk.path("tool.sh"), format!("rqsh --yes -c '{sql}'\nexit 0\n")).unwrap();
        let text = if code == 0 { "SQL error: " } else { "changed nothing after this SQL error" };
        desk.expect("rqctl rehearse --strict -- sh tool.sh", code, text);
    }
}

#[test]
fn the_copy_does_not_listen_for_an_existing_cluster() {
    let (_node, desk) = library();
    let wrapper = "#!/bin/sh\necho \"$RQ_TEMPORARY_NODE\" > \"$HOME/seen\"\nexec rqd \"$@\"\n";
    fs::write(desk.path("wrapper"), wrapper).unwrap();
    fs::write(desk.path("migration.sql"), "CREATE TABLE other (a)").unwrap();
    desk.ok("chmod +x wrapper; rqctl rehearse --rqd ./wrapper migration.sql");
    assert_eq!(desk.ok("cat seen"), "1");
}
