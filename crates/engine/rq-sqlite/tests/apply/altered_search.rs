//! `ALTER COLUMN … TO` on the content of a full-text index.

use rq_sql::{Outcome, Value};
use rq_sqlite::{RULES_9, RULES_10};

use crate::harness::{Engine, Item, unified};

const PARTS: &str = "
    CREATE TABLE parts (id INTEGER PRIMARY KEY, code TEXT, note, label TEXT AS ('part ' || code));
    INSERT INTO parts (code, note) VALUES ('007', 'public'), ('8', 'secret');
    CREATE VIEW inner_view AS SELECT id, code AS text FROM parts;
    CREATE VIEW outer_view AS SELECT * FROM inner_view";
const ALTER: &str = "ALTER TABLE parts ALTER COLUMN code TO code INTEGER";
const REBUILD: &str = "INSERT INTO search (search) VALUES ('rebuild')";
const INDEX_FIRST_ROW: &str = "INSERT INTO search (rowid, code, note) VALUES (1, '007', 'public')";

/// Alters the column under an index. Returns the error, and the number of rows that have `word`.
fn alter(rules: u32, module: &str, fill: &str, word: &str) -> (Option<String>, Value) {
    let mut engine = Engine::new();
    let mut run = |sql: &str| {
        let mut applied = engine.apply(&Item { rules, ..Item::requests(vec![unified(&[sql])]) });
        applied.requests[0].results.pop().unwrap().outcome
    };
    for sql in [PARTS, &format!("CREATE VIRTUAL TABLE search USING {module}"), fill] {
        assert!(!matches!(run(sql), Outcome::Error(_)), "{sql}");
    }
    let error = match run(ALTER) {
        Outcome::Error(error) => Some(error.message),
        _ => None,
    };
    match run(&format!("SELECT count(*) FROM search WHERE search MATCH '{word}'")) {
        Outcome::Rows(rows) => (error, rows.rows[0][0].clone()),
        other => panic!("{module}: {other:?}"),
    }
}

#[test]
fn an_index_follows_the_column_through_any_dependency() {
    for (module, found_under_rules_9) in [
        ("fts5(code, content=parts, content_rowid=id)", 1),
        ("fts5(label, content=parts, content_rowid=id)", 0),
        ("fts5(text, content=outer_view, content_rowid=id)", 0),
        ("fts4(label, content=parts)", 0),
        ("fts4(content=parts)", 0),
    ] {
        for (rules, found) in [(RULES_9, found_under_rules_9), (RULES_10, 1)] {
            let expected = (None, Value::Integer(found));
            assert_eq!(alter(rules, module, REBUILD, "7"), expected, "{module}, rules {rules}");
        }
    }
}

#[test]
fn an_index_never_gains_what_was_left_out_of_it() {
    let redacted = format!("{INDEX_FIRST_ROW}, (2, '8', '')");
    for (module, fill, is_refused) in [
        ("fts5(code, note, content=parts)", INDEX_FIRST_ROW, true),
        ("fts5(code, note, content=parts)", &redacted, true),
        ("fts5(code, note, content=parts, columnsize=0)", INDEX_FIRST_ROW, true),
        ("fts4(code, note, content=parts)", &INDEX_FIRST_ROW.replace("rowid", "docid"), true),
        ("fts5(code UNINDEXED, note, content=parts)", INDEX_FIRST_ROW, false),
        (
            "fts4(code, note, content=parts, notindexed=code)",
            &INDEX_FIRST_ROW.replace("rowid", "docid"),
            false,
        ),
    ] {
        assert_eq!(alter(RULES_9, module, fill, "secret"), (None, Value::Integer(1)), "{module}");
        let (error, found) = alter(RULES_10, module, fill, "secret");
        assert_eq!(
            (error.is_some(), found),
            (is_refused, Value::Integer(0)),
            "{module}: {error:?}"
        );
        assert!(error.is_none_or(|message| message.contains("drop the index")));
    }
}

#[test]
fn a_refused_change_has_no_effect_and_its_advice_works() {
    let create = "CREATE VIRTUAL TABLE search USING fts5(code, note, content=parts)";
    let mut engine = Engine::new();
    engine.execute(&[PARTS, create, INDEX_FIRST_ROW]);
    let mut run = |statements: &[&str]| match engine.run(unified(statements)).pop().unwrap() {
        Outcome::Rows(rows) => rows.rows[0][0].clone(),
        other => panic!("{other:?}"),
    };
    assert_eq!(run(&[ALTER, "SELECT code FROM search('007')"]), Value::text("007"));
    let fill =
        "INSERT INTO search (rowid, code, note) SELECT id, code, note FROM parts WHERE id = 1";
    let advice = ["DROP TABLE search", ALTER, create, fill, "SELECT code FROM search('7')"];
    assert_eq!(run(&advice), Value::Integer(7));
}
