//! Provokes, in the real SQLite, the messages that `rq_sql::sqlite_messages` recognizes.

use std::ffi::CStr;

use rq_sql::sqlite_messages::{self as messages, NameKind};
use rusqlite::{
    Connection, ffi,
    hooks::{AuthAction, AuthContext, Authorization},
};

use crate::{error::SqliteError, testing::plain_connection};

const SCHEMA: &str = "
    PRAGMA foreign_keys = ON;
    CREATE TABLE parent(id INTEGER PRIMARY KEY, name);
    CREATE TABLE child(id NOT NULL REFERENCES parent);
    CREATE INDEX by_name ON parent(name);";

/// Runs a script on a new database with [`SCHEMA`].
fn database(script: &str) -> Connection {
    let connection = plain_connection();
    connection.execute_batch(SCHEMA).unwrap();
    connection.execute_batch(script).unwrap();
    connection
}

/// Replaces the definition of an object without touching its contents.
fn redefine(connection: &Connection, name: &str, definition: &str) {
    connection.execute_batch("PRAGMA writable_schema = ON").unwrap();
    let update = "UPDATE sqlite_schema SET sql = ?2 WHERE name = ?1";
    assert_eq!(connection.execute(update, [name, definition]).unwrap(), 1);
    connection.execute_batch("PRAGMA writable_schema = RESET").unwrap();
}

fn error_on(connection: &Connection, script: &str) -> String {
    SqliteError::from(connection.execute_batch(script).expect_err(script)).message
}

fn error_of(script: &str) -> String {
    error_on(&database(""), script)
}

/// Asserts that `recognizes` accepts the error of each of the scripts `accepted`, and that of none
/// of the scripts `rejected`.
#[track_caller]
fn assert_recognizes(recognizes: fn(&str) -> bool, accepted: &[&str], rejected: &[&str]) {
    for script in accepted {
        let message = error_of(script);
        assert!(recognizes(&message), "{script}: {message}");
    }
    for script in rejected {
        let message = error_of(script);
        assert!(!recognizes(&message), "{script}: {message}");
    }
}

/// The findings of the integrity check, of which there must be at least one.
#[track_caller]
fn problems(connection: &Connection) -> Vec<String> {
    let mut check = connection.prepare("PRAGMA integrity_check").unwrap();
    let rows = check.query_map([], |row| row.get(0)).unwrap();
    let problems: Vec<String> = rows.map(Result::unwrap).collect();
    assert_ne!(problems, ["ok"]);
    problems
}

#[test]
fn syntax_errors_are_recognized() {
    let unexpected = "ALTER TABLE parent ALTER COLUMN name TO name TEXT";
    let incomplete = "SELECT 1 +";
    let unrecognized = "SELECT 1x";
    assert_recognizes(
        messages::is_syntax_error,
        &[unexpected, incomplete, unrecognized],
        &["SELECT absent"],
    );
    assert_recognizes(messages::is_unexpected_token, &[unexpected], &[incomplete, unrecognized]);

    assert_eq!(messages::offending_token(&error_of(unexpected)), Some("TO"));
    assert_eq!(messages::offending_token(&error_of(unrecognized)), Some("1x"));
}

#[test]
fn unresolved_names_are_extracted() {
    for (script, name, kind) in [
        ("SELECT * FROM absent", "absent", NameKind::Table),
        ("DROP VIEW absent", "absent", NameKind::Table),
        ("DROP INDEX absent", "absent", NameKind::Index),
        ("SELECT absent()", "absent", NameKind::Function),
        ("SELECT parent.absent FROM parent", "parent.absent", NameKind::Column),
        ("INSERT INTO parent(absent) VALUES (1)", "absent", NameKind::Column),
        ("SELECT id FROM parent, child", "id", NameKind::Column),
    ] {
        assert_eq!(messages::unresolved_name(&error_of(script)), Some((name, kind)), "{script}");
    }
    assert_eq!(messages::missing_table(&error_of("SELECT * FROM absent")), Some("absent"));
    assert_eq!(messages::missing_column(&error_of("SELECT absent")), Some("absent"));
}

#[test]
fn missing_objects_are_recognized() {
    assert_recognizes(
        messages::is_missing_object,
        &[
            "DROP TABLE absent",
            "DROP INDEX absent",
            "DROP VIEW absent",
            "DROP TRIGGER absent",
            "ALTER TABLE parent DROP COLUMN absent",
        ],
        &["SELECT absent()"],
    );
    assert_recognizes(
        messages::is_missing_column_in_expression,
        &["INSERT INTO child SELECT `absent` FROM parent"],
        &["INSERT INTO child(`absent`) SELECT id FROM parent", "SELECT id FROM parent, child"],
    );
}

#[test]
fn names_that_are_taken_are_recognized() {
    let same_kind = "CREATE TABLE parent(id)";
    let others = [
        "ALTER TABLE parent ADD COLUMN name",
        "CREATE TABLE by_name(id)",
        "CREATE INDEX child ON parent(id)",
        "ALTER TABLE parent RENAME TO child",
    ];
    let reserved = "CREATE TABLE sqlite_own(id)";
    assert_recognizes(messages::is_name_taken, &[same_kind], &others);
    assert_recognizes(messages::is_already_added, &[same_kind], &[reserved]);
    assert_recognizes(messages::is_already_added, &others, &[]);
    assert_recognizes(messages::is_reserved_name, &[reserved], &[same_kind]);
}

#[test]
fn the_lack_of_an_extension_is_recognized() {
    let function = "SELECT absent()";
    let collation = "SELECT name FROM parent ORDER BY name COLLATE absent";
    let module = "CREATE VIRTUAL TABLE search USING absent";
    let tokenizer = "CREATE VIRTUAL TABLE search USING fts5(body, tokenize = absent)";
    assert_recognizes(
        messages::needs_extension,
        &[function, collation, module, tokenizer],
        &["SELECT * FROM absent"],
    );
    assert_recognizes(messages::is_missing_tokenizer, &[tokenizer], &[module]);

    assert_eq!(messages::missing_function(&error_of(function)), Some("absent"));
    assert_eq!(messages::missing_collation(&error_of(collation)), Some("absent"));
}

#[test]
fn a_schema_that_needs_an_extension_is_recognized() {
    let connection = database("");
    redefine(&connection, "child", "CREATE TABLE child(id CHECK (absent(id)))");
    let message = error_on(&connection, "INSERT INTO child VALUES (1)");
    assert_eq!(messages::missing_function(&message), Some("absent"), "{message}");

    let connection = database("CREATE TABLE tag(name PRIMARY KEY) WITHOUT ROWID");
    redefine(&connection, "tag", "CREATE TABLE tag(name COLLATE absent PRIMARY KEY) WITHOUT ROWID");
    let message = error_on(&connection, "SELECT * FROM tag");
    assert!(messages::has_no_query_plan(&message), "{message}");
    assert!(messages::needs_extension(&message), "{message}");
}

#[test]
fn a_refused_function_is_recognized() {
    let mut connection = database("");
    let refuse_functions = |context: AuthContext<'_>| match context.action {
        AuthAction::Function { .. } => Authorization::Deny,
        _ => Authorization::Allow,
    };
    #[expect(clippy::disallowed_methods, reason = "all names in this test are UTF-8")]
    connection.authorizer(Some(refuse_functions)).unwrap();

    let message = error_on(&connection, "SELECT abs(1)");
    assert!(messages::is_not_authorized(&message), "{message}");
}

#[test]
fn violated_constraints_are_recognized() {
    let null = "INSERT INTO child VALUES (NULL)";
    let orphan = "INSERT INTO child VALUES (1)";
    let mismatch = "CREATE TABLE pet(owner REFERENCES parent(name)); INSERT INTO pet VALUES (1)";
    let no_parent = "CREATE TABLE pet(owner REFERENCES absent); INSERT INTO pet VALUES (1)";
    assert_recognizes(messages::is_constraint_violation, &[null, orphan], &[mismatch]);
    assert_recognizes(messages::is_foreign_key_violation, &[orphan], &[null, mismatch]);
    assert_recognizes(messages::is_foreign_key_mismatch, &[mismatch], &[orphan, no_parent]);
    assert_recognizes(messages::is_missing_parent, &[orphan, mismatch, no_parent], &[null]);

    assert!(messages::names_constrained_column(&error_of(null), "child.id"));
    assert!(!messages::names_constrained_column(&error_of(null), "parent.id"));
}

#[test]
fn corruption_is_recognized() {
    let connection = database("");
    redefine(&connection, "child", "CREATE TABLE child(");
    let message = error_on(&connection, "SELECT * FROM child");
    assert!(messages::is_corruption(&message), "{message}");

    // The index lacks the entry that the DELETE must remove.
    let connection = database("INSERT INTO parent VALUES (1, 'a')");
    redefine(&connection, "by_name", "CREATE INDEX by_name ON parent(id)");
    let message = error_on(&connection, "DELETE FROM parent WHERE name = 'a'");
    assert!(messages::is_corruption(&message), "{message}");
}

#[test]
#[expect(unsafe_code, reason = "rusqlite has its own texts for result codes")]
fn the_lack_of_resources_is_recognized() {
    let full = "PRAGMA max_page_count = 8; INSERT INTO parent VALUES (1, zeroblob(100000))";
    assert_recognizes(messages::is_lack_of_resources, &[full], &["SELECT absent"]);

    // These failures have the generic text of their result code.
    for code in [ffi::SQLITE_CANTOPEN, ffi::SQLITE_IOERR, ffi::SQLITE_NOMEM] {
        // SAFETY: The function accepts any code.
        let pointer = unsafe { ffi::sqlite3_errstr(code) };
        // SAFETY: SQLite has returned a static string.
        let text = unsafe { CStr::from_ptr(pointer) };
        assert!(messages::is_lack_of_resources(text.to_str().unwrap()), "{text:?}");
    }
}

#[test]
fn rows_that_violate_a_later_definition_are_recognized() {
    for (value, definition) in [
        ("0", "(id CHECK (id > 0))"),
        ("NULL", "(id NOT NULL)"),
        ("1", "(id TEXT)"),
        ("'1'", "(id INTEGER)"),
        ("'a'", "(id INTEGER) STRICT"),
    ] {
        let script = format!("CREATE TABLE item(id); INSERT INTO item VALUES ({value})");
        let connection = database(&script);
        redefine(&connection, "item", &format!("CREATE TABLE item{definition}"));
        for problem in problems(&connection) {
            assert!(messages::is_nonconforming_row(&problem), "{problem}");
            assert_eq!(messages::mismatched_index(&problem), None, "{problem}");
        }
    }
}

#[test]
fn the_heading_above_the_problems_of_the_pages_is_skipped() {
    let connection = database(
        "PRAGMA writable_schema = ON; DELETE FROM sqlite_schema WHERE name = 'by_name';
         PRAGMA writable_schema = RESET",
    );
    let row = problems(&connection).remove(0);
    assert!(row.lines().count() > 1, "{row}");
    assert!(messages::first_problem(&row).contains("never used"), "{row}");
}

#[test]
fn an_index_that_does_not_match_its_rows_is_named() {
    for (definition, phrase) in [
        ("INDEX by_value ON item(value + 1)", "missing from index"),
        ("INDEX by_value ON item(value + 0) WHERE rowid = 1", "wrong # of entries"),
        ("UNIQUE INDEX by_value ON item(value + 0)", "non-unique entry"),
        // The sum is the next floating-point number after 1.
        ("INDEX by_value ON item(value + 2e-16)", "imprecise"),
    ] {
        let connection = database(
            "CREATE TABLE item(value); INSERT INTO item VALUES (1.0), (1.0);
             CREATE INDEX by_value ON item(value + 0)",
        );
        redefine(&connection, "by_value", &format!("CREATE {definition}"));

        let problems = problems(&connection);
        assert!(problems.concat().contains(phrase), "{definition}: {problems:?}");
        for problem in &problems {
            assert_eq!(messages::mismatched_index(problem), Some("by_value"), "{problem}");
            assert!(!messages::is_nonconforming_row(problem), "{problem}");
        }
    }
}

#[test]
fn a_full_text_index_that_does_not_match_its_rows_is_named() {
    for (module, change) in [
        ("fts4", "UPDATE search_content SET c0body = 'other'"),
        ("fts5", "UPDATE search_content SET c0 = 'other'"),
        ("fts5", "DELETE FROM search_docsize"),
    ] {
        let connection = database(&format!(
            "CREATE VIRTUAL TABLE search USING {module}(body);
             INSERT INTO search VALUES ('word'); {change}"
        ));
        for problem in problems(&connection) {
            assert_eq!(messages::stale_search_table(&problem), Some("search"), "{problem}");
            assert!(!messages::is_unchecked_search_table(&problem), "{problem}");
        }
    }
}

#[test]
fn a_full_text_index_whose_rows_cannot_be_read_is_named() {
    let connection = database("CREATE VIRTUAL TABLE search USING fts4(body, content=absent)");
    for problem in problems(&connection) {
        assert_eq!(messages::stale_search_table(&problem), Some("search"), "{problem}");
        assert!(messages::is_unchecked_search_table(&problem), "{problem}");
    }
}
