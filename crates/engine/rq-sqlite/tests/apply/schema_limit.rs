//! No way of changing the schema grows it beyond what a small node can parse.

use rq_sql::Outcome;
use rq_sqlite::{RULES_6, RULES_8, WriterOptions};

use crate::harness::{Engine, Item, Work, execute};

/// Allows a schema with one [`view`], but not with two.
const MEMORY: u64 = 8 << 20;

fn view(name: &str) -> String {
    format!("CREATE VIEW {name} AS SELECT 1 IN ({}1)", "1,".repeat(4500))
}

fn insertion(table: &str, name: &str) -> String {
    format!("INSERT INTO {table} VALUES ('view', '{name}', '{name}', 0, '{}')", view(name))
}

/// Runs a script, and returns whether it stayed within the limit.
fn fits(engine: &mut Engine, rules: u32, sql: &str) -> bool {
    let mut item = Item { rules, ..Item::requests(vec![execute(&[sql])]) };
    item.settings.budget.memory = MEMORY;
    let applied = engine.apply(&item);
    let Outcome::Error(error) = &applied.requests[0].results[0].outcome else { return true };
    assert!(error.message.starts_with("schema too large"), "{error:?}");
    false
}

#[test]
fn statements_cannot_exceed_the_limit() {
    let (second, insert) = (view("second"), insertion("sqlite_schema", "second"));
    let writable = "PRAGMA writable_schema = ON";
    for sql in [
        second.clone(),
        view("temp.second"),
        format!("ALTER TABLE t ADD b CHECK (b IN ({}1))", "1,".repeat(4500)),
        format!("BEGIN; DROP VIEW first; {second}; ROLLBACK; {second}"),
        format!("BEGIN; DROP VIEW first; ALTER TABLE t ADD b; ROLLBACK; {second}"),
        format!("{writable}; {insert}"),
        format!("{writable}; BEGIN; {insert}; COMMIT"),
        format!("{writable}; {}", insertion("sqlite_temp_schema", "second")),
        format!("{writable}; UPDATE sqlite_schema SET sql = replace(sql, '1,', '1,1,')"),
        format!(
            "{writable}; CREATE TRIGGER edit INSERT ON t BEGIN {}; END; INSERT INTO t VALUES (1)",
            "UPDATE sqlite_schema SET sql = replace(sql, '1,', '1,1,')"
        ),
        format!(
            "{writable}; UPDATE sqlite_schema SET rowid = {} WHERE name = 't'; {second}",
            i64::MAX
        ),
    ] {
        let mut engine = Engine::new();
        engine.execute(&["CREATE TABLE t (a)", &view("first")]);
        assert!(!fits(&mut engine, RULES_8, &sql), "{sql:.150}");
        assert!(fits(&mut engine, RULES_8, "CREATE TABLE small (a)"), "{sql:.150}");
        assert!(fits(&mut engine, RULES_8, &format!("DROP VIEW first; {second}")), "{sql:.150}");
    }
}

#[test]
fn a_trigger_on_a_shadow_table_cannot_edit_the_schema() {
    let edit = "UPDATE sqlite_schema SET sql = 'CREATE VIEW v AS SELECT 1 AS new' WHERE name = 'v'";
    // FTS5 writes its content at once, and its index when the transaction ends.
    for (table, rules, is_edited) in [
        ("words_content", RULES_6, true),
        ("words_content", RULES_8, false),
        ("words_data", RULES_8, false),
    ] {
        let mut engine = Engine::new();
        let mut run = |statements: &[&str]| {
            let item = Item { rules, ..Item::requests(vec![execute(statements)]) };
            format!("{:?}", engine.apply(&item))
        };
        run(&["CREATE VIRTUAL TABLE words USING fts5 (text); CREATE VIEW v AS SELECT 1 AS old"]);
        // Such a trigger cannot outlast its request.
        let result = run(&[
            "PRAGMA writable_schema = ON",
            &format!("CREATE TRIGGER edit AFTER INSERT ON {table} BEGIN {edit}; END"),
            "BEGIN; INSERT INTO words VALUES ('word'); COMMIT",
            "ROLLBACK",
            "DROP TRIGGER edit",
        ]);
        assert_eq!(result.contains("authoriz"), !is_edited, "{table}: {result}");
        let result = run(&["INSERT INTO words SELECT old FROM v"]);
        assert_eq!(result.contains("Error"), is_edited, "{table}: {result}");
    }
}

#[test]
fn the_statements_of_a_script_add_up() {
    let script = ["first", "second"].map(view).join("; CREATE TABLE t (a); ");
    assert!(!fits(&mut Engine::new(), RULES_8, &script));
}

#[test]
fn a_larger_schema_from_older_rules_can_shrink() {
    let mut engine = Engine::new();
    let insertions = ["a", "b", "c"].map(|name| insertion("sqlite_schema", name)).join(";");
    assert!(fits(&mut engine, RULES_6, &format!("PRAGMA writable_schema = ON; {insertions}")));
    let shorten =
        "PRAGMA writable_schema = ON; UPDATE sqlite_schema SET sql = replace(sql, '(1,', '(')";
    assert!(fits(&mut engine, RULES_8, shorten));
    assert!(fits(&mut engine, RULES_8, "DROP VIEW a"));
    assert!(!fits(&mut engine, RULES_8, "CREATE TABLE t (a)"));
}

#[test]
fn the_commit_of_a_mount_cannot_exceed_the_limit() {
    let mut engine =
        Engine::with(WriterOptions { write_memory: MEMORY, ..WriterOptions::default() });
    engine.execute(&["CREATE TABLE t (a)"]);
    let commit = engine.commit_of(&view("first")).unwrap();
    assert!(engine.parts().writer.check_pages(&commit).unwrap());
    engine.apply(&Item::new(Work::Pages(commit)));
    assert!(engine.parts().readers.schema_bytes() > MEMORY / 16);
    for sql in [
        view("second"),
        ["a", "b", "c", "d", "e", "f"].map(view).join(";"),
        format!("PRAGMA writable_schema = ON; {}", insertion("sqlite_schema", "second")),
    ] {
        let (commit, before) = (engine.commit_of(&sql).unwrap(), engine.image());
        let rejection = engine.parts().writer.check_pages(&commit).unwrap_err().to_string();
        assert!(rejection.starts_with("schema too large"), "{rejection}");
        assert_eq!(engine.image(), before);
        engine.execute(&["INSERT INTO t SELECT * FROM first"]);
    }
}

#[test]
fn a_running_statement_is_charged_for_the_views_that_it_expands() {
    let mut engine = Engine::new();
    let columns: Vec<_> = (0..20).map(|number| format!("c{number}{}", "x".repeat(4000))).collect();
    let mut schema = vec![format!("CREATE TABLE t (n); CREATE TABLE wide ({})", columns.join(","))];
    schema.extend((0..150).map(|number| format!("CREATE VIEW v{number} AS SELECT * FROM wide")));
    engine.apply(&Item::requests(vec![execute(&[&schema.join(";")])]));
    for source in ["pragma_table_list", "pragma_table_info('t')"] {
        for (memory, is_refused) in [(MEMORY, true), (0, false)] {
            let sql = format!("INSERT INTO t SELECT count(*) FROM {source}");
            let mut item = Item::requests(vec![execute(&[&sql])]);
            item.settings.budget.memory = memory;
            let applied = format!("{:?}", engine.apply(&item));
            assert_eq!(applied.contains("out of memory"), is_refused, "{sql}: {applied}");
        }
    }
}
