//! Which statements of a script share a transaction.

use super::*;
use crate::{
    foreign_keys::{Review, Schema},
    split::statements,
};

const SCHEMA: [&str; 3] = [
    "CREATE TABLE users (id PRIMARY KEY)",
    "CREATE TABLE docs (owner REFERENCES users ON DELETE CASCADE)",
    "CREATE TABLE log (text)",
];

fn survey(script: &str, choice: Option<bool>) -> Plan {
    let review = Review::new(Schema::of(SCHEMA), false, choice);
    let mut survey = Survey::new(Some(review), Carryover::default(), 0);
    statements(script).for_each(|statement| survey.add(statement.text));
    survey.finish()
}

/// Checks the first and the last step of each span.
#[track_caller]
fn check(script: &str, expected: &[(usize, usize)]) {
    let plan = survey(script, Some(true));
    let found: Vec<_> =
        plan.spans.iter().map(|span| (span.steps.start, span.steps.end - 1)).collect();
    assert_eq!((&found[..], plan.refusal), (expected, None), "{script}");
}

#[test]
fn the_writes_around_a_reload_form_one_transaction() {
    check("SELECT 1; DELETE FROM docs; INSERT INTO docs VALUES (1); SELECT 2", &[(1, 2)]);
    check("CREATE TABLE n (id); DROP TABLE users; ALTER TABLE n RENAME TO users", &[(0, 2)]);
    check("BEGIN; DELETE FROM users; COMMIT; BEGIN; UPDATE log SET text = 1; END", &[(0, 3)]);
    check("DELETE FROM docs; DELETE FROM users; VACUUM; INSERT INTO log VALUES (1)", &[(0, 1)]);
}

#[test]
fn other_writes_commit_singly() {
    for script in [
        "DELETE FROM docs",
        "BEGIN; DELETE FROM docs; DELETE FROM users; COMMIT",
        "DELETE FROM docs WHERE rowid < 5; DELETE FROM docs WHERE rowid < 9",
        "DELETE FROM log; INSERT INTO log VALUES (1)",
        "PRAGMA foreign_keys = OFF; DELETE FROM docs; DELETE FROM users",
        "DROP TABLE users; CREATE TABLE users (id); DROP TABLE docs; CREATE TABLE docs (a REFERENCES users)",
    ] {
        check(script, &[]);
    }
    assert_eq!(survey("DELETE FROM docs; DELETE FROM users", Some(false)).spans, []);
}

#[test]
fn a_temporary_object_is_kept_until_its_last_use() {
    check("CREATE TEMP TABLE t (a); SELECT 1; SELECT * FROM log, T; DELETE FROM log", &[(0, 2)]);
    check("BEGIN; CREATE TABLE temp.log (a); COMMIT; DELETE FROM \"log\"", &[(0, 3)]);
    check(
        "BEGIN; CREATE TEMP TABLE t (a); ALTER TABLE t RENAME TO u; END; SELECT * FROM temp.u",
        &[(0, 4)],
    );
    check("BEGIN; CREATE TEMP TABLE t (a); END; CREATE TEMP TABLE IF NOT EXISTS t (a)", &[(0, 3)]);
    check(
        "CREATE TEMP TRIGGER g INSERT ON log BEGIN SELECT 1; END; DELETE FROM log; SELECT 1",
        &[(0, 1)],
    );
    for after in [
        "COMMIT; DELETE FROM main.log",
        "COMMIT; INSERT INTO docs VALUES ('log')",
        "COMMIT; DROP TABLE log; DELETE FROM log",
        "COMMIT; BEGIN; CREATE TEMP TABLE log (a); DELETE FROM log; COMMIT",
        "DROP TABLE log; COMMIT; DELETE FROM log",
        "ROLLBACK; DELETE FROM log",
    ] {
        check(&format!("BEGIN; CREATE TEMP TABLE log (a); {after}"), &[]);
    }
}

#[test]
fn a_counter_joins_only_the_statements_that_have_set_it() {
    let insert = "INSERT INTO log VALUES (1)";
    check(
        &format!("{insert}; {insert}; BEGIN; DELETE FROM log; SELECT last_insert_rowid(); END"),
        &[(1, 2)],
    );
    check(
        "DELETE FROM log; SELECT changes(); DELETE FROM log; SELECT changes ()",
        &[(0, 1), (2, 3)],
    );
    check(&format!("{insert}; {insert}; SELECT total_changes()"), &[(0, 2)]);
    let optional = "INSERT OR IGNORE INTO log VALUES (1); SELECT last_insert_rowid()";
    check(&format!("{insert}; {optional}"), &[(0, 2)]);
    check(&format!("{insert}; VACUUM; {optional}"), &[(2, 3)]);
    for create in ["TABLE t (a PRIMARY KEY) WITHOUT ROWID", "VIEW t AS SELECT 1"] {
        let last = "REPLACE INTO T VALUES (1); SELECT last_insert_rowid()";
        check(&format!("CREATE {create}; {insert}; {last}"), &[(1, 3)]);
    }
    check(&format!("{insert}; CREATE TABLE t AS SELECT last_insert_rowid()"), &[(0, 1)]);
    check(
        &format!("{insert}; CREATE VIEW v AS SELECT last_insert_rowid(); SELECT 'changes()'"),
        &[],
    );
}

#[test]
fn a_refusal_names_its_step() {
    let lost = survey("CREATE TEMP TABLE t (a); VACUUM; SELECT * FROM t", None).refusal;
    assert_eq!(lost, Some((2, Refusal::Lost(Need::Object("t".to_owned())))));

    let undecided =
        survey("SELECT 1; DELETE FROM users WHERE id = 1; DELETE FROM users", None).refusal;
    assert!(matches!(undecided, Some((1, Refusal::Undecided(_)))), "{undecided:?}");
}

#[test]
fn a_script_s_own_transactions_become_savepoints() {
    let mut savepoints = Savepoints::default();
    let script = "BEGIN|A|END|SAVEPOINT a|SAVEPOINT a|RELEASE a|ROLLBACK TO a|RELEASE A|SAVEPOINT b|ROLLBACK";
    let enclosed: Vec<_> =
        script.split('|').flat_map(|sql| savepoints.enclose(sql).unwrap()).collect();
    assert_eq!(
        enclosed.join("|").replace("rq_script", "s"),
        "SAVEPOINT s|A|RELEASE s|SAVEPOINT s|SAVEPOINT a|SAVEPOINT a|RELEASE a|ROLLBACK TO a|RELEASE s|\
         SAVEPOINT s|SAVEPOINT b|ROLLBACK TO s|RELEASE s"
    );
    assert_eq!(savepoints.enclose("COMMIT"), None);
}

#[test]
fn a_script_s_savepoint_does_not_hide_that_of_its_transaction() {
    let mut savepoints = Savepoints::default();
    savepoints.enclose("BEGIN");
    assert_eq!(savepoints.enclose("ROLLBACK TO rq_script"), None);

    savepoints.enclose("SAVEPOINT RQ_script");
    assert_eq!(
        savepoints.enclose("ROLLBACK").unwrap(),
        ["RELEASE rq_script", "ROLLBACK TO rq_script", "RELEASE rq_script"]
    );
}
