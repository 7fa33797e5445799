//! Which text of a script is run or refused.

use super::*;

fn open<R: Read>(source: R, read_ahead: ReadAhead) -> Result<UpSections<R>, Refusal> {
    UpSections::open(source, "m.sql", read_ahead)
}

/// The text to run, and whether the script is a migration file.
fn read(script: &str) -> (String, bool) {
    let sections = open(script.as_bytes(), ReadAhead::Full).unwrap();
    let is_migration = sections.notice().is_some();
    (io::read_to_string(sections).unwrap(), is_migration)
}

#[test]
fn down_sections_become_empty_lines() {
    for (script, expected) in [
        ("/* a\nb */\n-- +goose Up\nA;\n-- +goose Down\nB;", "/* a\nb */\n;\nA;\n;\n"),
        ("\u{feff}--+goose up\r\nA\r\n --  +goose DOWN\r\nB", ";\nA\r\n;\n"),
        (
            "-- migrate:up\nA\n-- migrate:down transaction:false\nB\n-- migrate:up\nC",
            ";\nA\n;\n\n;\nC",
        ),
        ("-- +migrate Up notransaction\n'\n-- +migrate Down\n';", ";\n'\n-- +migrate Down\n';"),
        ("-- +goose Up\nA\n-- +goose StatementEnd\nB\n\u{feff}-- +goose Up\nC", ";\nA\n;\nB\n;\nC"),
        (
            "-- +goose Up\nA; -- it's\n.print it's\n--- +goose Down\nB;",
            ";\nA; -- it's\n.print it's\n;\n",
        ),
        ("-- +goose Up\n-- +goose Down\n-- +goose ENVSUB ON\n-- Down\nB;", ";\n;\n\n\n"),
        ("-- migrate:up\n-- migrate: up to 2\nA;", ";\n-- migrate: up to 2\nA;"),
        ("-- migrate:up\n-- migrate: add a table\nA;", ";\n-- migrate: add a table\nA;"),
        ("-- +goose NO TRANSACTION\n-- +goose Up\nA;", "-- +goose NO TRANSACTION\n;\nA;"),
    ] {
        assert_eq!(read(script), (expected.to_owned(), true), "{script}");
        assert_eq!(read(expected), (expected.to_owned(), false), "{expected}");
    }
}

#[test]
fn other_scripts_are_unchanged() {
    for script in [
        "A '\n-- +goose Up\n-- +goose Down\n-- Down\n';",
        "/*\n-- +goose Up\n-- +goose Down\n*/ B;",
        "-- migrate:upgrade\nA;\n-- +goose StatementEnd\n-- down the hall\nB; -- down",
        "A;\n-- Down\n-- DROP TABLE t;\n/* B;\nC; */\n;\n",
        "BEGIN; A;\n-- ROLLBACK;\nCOMMIT;\n--rollback DROP TABLE t\nB; -- undo\nC;",
        "-- Down migration\nDROP TABLE t;",
        ".bail on\n-- Adds t.\n-- Rollback:\n--   DROP TABLE t;\nCREATE TABLE t (a);",
        "-- Rollback:\n-- DROP TABLE t;\n-- Up\nA;\n-- up to five rows\nB;",
        "A;\n-- Down: the hall\nB;",
        "-- Up\nA;\n-- Undo the discount\nB;\n-- Rollback: see the runbook\nC;",
        "CREATE TABLE votes (\n-- down\nagainst);\nB;",
        "CREATE TRIGGER t INSERT ON a BEGIN SELECT 1;\n-- undo\nDELETE FROM b; END;\nB;",
    ] {
        assert_eq!(read(script), (script.to_owned(), false), "{script}");
    }
}

#[test]
fn statements_below_a_marker_of_the_reversal_are_refused() {
    for marker in [
        "-- Down",
        "--down migration",
        "-- goose Down",
        "  -- ==== ROLLBACK ====\r",
        "-- Roll back:",
        "-- downgrade --",
        "-- //@UNDO",
        "-- !Downs",
        "---- create above / drop below ----",
        "/* Revert */",
        "-- DOWN (rollback)",
        "-- Rollback / down migration",
    ] {
        for below in ["B;", "/* a\n*/ B", "\n-- why\nB;"] {
            let script = format!("A;\n{marker}\n{below}");
            let refusal =
                open(script.as_bytes(), ReadAhead::Full).err().expect(&script).to_string();
            assert!(refusal.contains(&format!("\"{}\" in line 2", marker.trim())), "{refusal}");
        }
    }
    open("-- +goose Up\nA;\n-- Rollback\nB;".as_bytes(), ReadAhead::Full).err().unwrap();
    assert_eq!(
        read("-- +goose Up\nA;\n-- Down\n-- +goose Down\n-- Undo\nB;").0.trim(),
        ";\nA;\n-- Down\n;"
    );
}

#[test]
fn an_up_comment_makes_more_comments_markers() {
    for script in [
        "-- Up: add t\nA;\n-- Rollback: drop t\nB;",
        "-- Up add t\nA;\n-- Down drop t\nB;",
        "-- UP\nA;\n-- DOWN (drops t)\nB;",
        "-- Up\n-- Down\nB;",
        "-- Down\nB;\n-- Up\nA;",
    ] {
        let refusal = open(script.as_bytes(), ReadAhead::Full).err().expect(script).to_string();
        assert!(refusal.contains("revert the migration"), "{refusal}");
    }
}

#[test]
fn uncertain_sections_are_refused_before_the_first_statement() {
    for (script, line, reason) in [
        ("A;\n-- +goose Up\nB;\n-- +goose Down\nC;\n", 2, "statements precede"),
        (".bail on\n-- migrate:up\nB;\n", 2, "statements precede"),
        ("A;\n-- +goose Down\nC;\n", 2, "does not end an Up section"),
        ("-- +goose Upp\nA;\n-- +goose Down\nC;\n", 3, "does not end an Up section"),
        ("-- +goose Up\n-- +goose Down\nA;\n-- +goose Down\n", 4, "does not end an Up section"),
        ("-- +goose Up\nA;\n-- +goose Down\nB;-- +goose Up\nC;", 4, "a line of its own"),
        ("-- +goose Up\nA;\n-- +goose Down-- +goose Up\nC;", 3, "a line of its own"),
        ("-- migrate:up\nA;\n-- migrate:down\n-- none-- migrate:up\nC;", 4, "a line of its own"),
        ("-- +goose Up\nA; -- +goose Down\nB;", 2, "a line of its own"),
        ("-- migrate:up lock:true\nA;", 1, "unknown options"),
        ("-- +goose Up\nA;\n-- +goose Dwon\nB;", 3, "(-- +goose Dwon)"),
        ("-- +goose Up\nA;\n-- goose Down\nB;", 3, "(-- goose Down)"),
        ("-- +goose Up\nA;\n-- +goose Down\nB;\n-- goose Up\nC;", 5, "(-- goose Up)"),
        ("-- +goose Up\nA;\n-- +goose Down\ncan't\n-- +goose Up\nC;", 5, "inside a string"),
        ("-- +goose Up\nA;\n-- +goose ENVSUB ON\nB;", 3, "ENVSUB ON"),
        ("-- +goose ENVSUB ON\n-- +goose Up\nB;", 1, "ENVSUB ON"),
    ] {
        for read_ahead in [ReadAhead::Full, ReadAhead::Available] {
            let refusal = open(script.as_bytes(), read_ahead).err().expect(script).to_string();
            assert!(refusal.starts_with(&format!("m.sql:{line}: ")), "{refusal}");
            assert!(refusal.contains(reason), "{refusal}");
        }
    }
}

#[test]
fn a_late_refusal_follows_the_text_before_it() {
    let before = format!("A '{}';\n", "-- +goose Up ".repeat(ReadAhead::BYTES_MAX / 12));
    let script = format!("{before}-- +goose Down\nB;\n");
    let mut text = String::new();
    let error = open(script.as_bytes(), ReadAhead::Full).unwrap().read_to_string(&mut text);
    assert!(Refusal::of(&error.unwrap_err()).unwrap().to_string().starts_with("m.sql:2: "));
    assert!(text == before);
}

#[test]
fn a_statement_from_a_pipe_is_returned_before_the_next_one_arrives() {
    struct Unfinished;
    impl Read for Unfinished {
        fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
            panic!("this read would wait");
        }
    }
    let mut sections = open(b"A;\nB".chain(Unfinished), ReadAhead::Available).unwrap();
    assert_eq!(sections.read(&mut [0; 64]).unwrap(), 3);
}

#[test]
fn a_section_has_a_transaction_unless_its_file_opts_out() {
    let (up, down, opt_out) = ("-- +goose Up\n", "-- +goose Down\n", "-- +goose NO TRANSACTION\n");
    for (script, expected) in [
        ("A;".to_owned(), &[][..]),
        (format!("{opt_out}{up}{down}{up}"), &[(2, false), (4, true)]),
        (format!("{up}{down}{opt_out}{up}"), &[(1, true), (4, false)]),
        (format!("{up}{opt_out}"), &[(1, false)]),
        (format!("{up}{down}{opt_out}"), &[(1, false)]),
        ("-- migrate:up\n-- migrate:down transaction:false".to_owned(), &[(1, true)]),
        ("-- migrate:up transaction:false".to_owned(), &[(1, false)]),
        ("-- +migrate Up notransaction".to_owned(), &[(1, false)]),
    ] {
        let sections = open(script.as_bytes(), ReadAhead::Full).unwrap().into_sections();
        let found: Vec<_> =
            sections.iter().map(|section| (section.line, section.has_transaction)).collect();
        assert_eq!(found, expected, "{script}");
    }
}

#[test]
fn a_comment_that_continues_past_a_carriage_return_is_refused_outside_create() {
    for (script, line) in [
        ("DELETE FROM t -- old\rWHERE a;\r\n", 1),
        ("SELECT 1;\n-- a\r \rDROP TABLE t;", 2),
        ("CREATE TABLE t (a); -- a\rDROP TABLE t;\n", 1),
        ("-- a\rb\nCREATE TABLE t (a);\n", 1),
        ("CREATE TRIGGER g INSERT ON t BEGIN SELECT 1; END;\nDELETE FROM t -- a\rWHERE a", 2),
        (".print it's\nDELETE FROM t -- a\rWHERE a", 2),
        ("-- +goose Up\nCREATE TABLE t (a)\n-- +goose Up\nDELETE FROM t -- a\rWHERE a", 4),
    ] {
        let refusal = open(script.as_bytes(), ReadAhead::Full).err().expect(script).to_string();
        assert!(refusal.starts_with(&format!("m.sql:{line}: a comment ends")), "{refusal}");
    }
    for script in [
        "SELECT 1; -- a\r\nSELECT 2; -- b\r\r\n-- c\r",
        "SELECT '-- a\rb', /* -- a\rb */\r1;\n",
        "/* a */ create TABLE t (a -- a\rb;\n, b);\n",
        "CREATE TRIGGER g INSERT ON t BEGIN SELECT 1; -- a\rb\nSELECT 2; END;\n",
    ] {
        assert_eq!(read(script).0, script);
    }
}
