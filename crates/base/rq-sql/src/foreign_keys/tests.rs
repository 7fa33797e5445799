//! Which scripts are sent as they are, get a PRAGMA, or are refused.

use super::*;
use crate::split::statements;

const SCHEMA: &str = "
    CREATE TABLE users (id INTEGER PRIMARY KEY, email UNIQUE, name);
    CREATE TABLE docs (owner REFERENCES Users ON DELETE CASCADE, mail REFERENCES users (email) ON UPDATE SET NULL, text);
    CREATE TABLE teams (id PRIMARY KEY, name); CREATE TABLE seats (team REFERENCES teams ON DELETE RESTRICT);
    CREATE TABLE tags (name UNIQUE ON CONFLICT REPLACE, note NOT NULL ON CONFLICT REPLACE);
    CREATE TABLE labels (tag, FOREIGN KEY (tag) REFERENCES tags (name) ON DELETE SET DEFAULT);
    CREATE TABLE tree (id PRIMARY KEY, parent REFERENCES tree);
    CREATE TABLE log (text); CREATE TABLE bans (id, note); CREATE TABLE inbox (id);
    CREATE TRIGGER ban AFTER UPDATE OF id ON bans BEGIN SELECT 1; DELETE FROM users WHERE id = new.id; END;
    CREATE TRIGGER enter INSERT ON inbox BEGIN INSERT INTO users (id) VALUES (new.id); END;
    CREATE TRIGGER leave INSTEAD OF DELETE ON people BEGIN UPDATE bans SET id = 1; END;";

const REFUSED: Option<&str> = Some("refused");

fn schema() -> Schema {
    Schema::of(statements(SCHEMA).map(|span| span.text))
}

fn decide(mut review: Review, script: &str) -> Option<&'static str> {
    statements(script).for_each(|span| review.add(span.text));
    review.pragma().unwrap_or(REFUSED)
}

#[track_caller]
fn check(expected: Option<&str>, scripts: &[&str]) {
    for script in scripts {
        assert_eq!(decide(Review::new(schema(), false, None), script), expected, "{script}");
    }
}

#[test]
fn a_statement_that_could_run_an_action_is_refused() {
    check(
        REFUSED,
        &[
            "/* purge */ delete from main.[USERS] where 0",
            "WITH old AS (SELECT 1) DELETE FROM users",
            "UPDATE users AS u SET name = 1, (email) = (2) WHERE id = 1",
            "REPLACE INTO users VALUES (1, 2, 3)",
            "INSERT OR REPLACE INTO main.users VALUES (1, 2, 3)",
            "UPDATE OR REPLACE users SET id = 1",
            "INSERT INTO users (id) VALUES (1) ON CONFLICT (email) DO NOTHING ON CONFLICT DO UPDATE SET email = 2",
            "INSERT INTO tags VALUES (1, 2)",
            "UPDATE bans SET id = 2",
            "INSERT OR REPLACE INTO inbox VALUES (1)",
            "DELETE FROM people",
            "BEGIN; PRAGMA foreign_keys = ON; DELETE FROM users; COMMIT",
            "DELETE FROM users; PRAGMA foreign_keys = OFF",
        ],
    );
}

#[test]
fn a_script_is_followed_through_its_schema_changes() {
    check(
        REFUSED,
        &[
            "CREATE TABLE a (id PRIMARY KEY); CREATE TABLE b (a REFERENCES a ON DELETE CASCADE); DELETE FROM a",
            "ALTER TABLE log ADD team REFERENCES teams ON DELETE CASCADE; DELETE FROM teams",
            "ALTER TABLE log ALTER text TO text REFERENCES teams ON DELETE SET NULL; DELETE FROM teams",
            "ALTER TABLE users RENAME TO members; UPDATE bans SET id = 1",
            "ALTER TABLE users RENAME email TO address; UPDATE users SET address = 1",
            "CREATE TABLE n (id PRIMARY KEY); DROP TABLE users; ALTER TABLE n RENAME TO users; DELETE FROM users",
            "CREATE TRIGGER t INSERT ON log BEGIN DELETE FROM users; END; INSERT INTO log VALUES (1)",
            "CREATE TEMP TABLE users (a); DROP TABLE users; DELETE FROM users",
            "CREATE TABLE temp.users (a); ALTER TABLE users RENAME TO other; DELETE FROM users",
            "SAVEPOINT s; DROP TRIGGER ban; ROLLBACK TO s; UPDATE bans SET id = 1",
        ],
    );
    check(
        None,
        &[
            "DROP TRIGGER ban; UPDATE bans SET id = 1",
            "DROP TABLE docs; DELETE FROM users; DROP TABLE users",
            "ALTER TABLE docs DROP owner; ALTER TABLE docs DROP COLUMN mail; DELETE FROM users",
        ],
    );
}

#[test]
fn other_statements_are_enforced_if_they_concern_a_key() {
    check(
        Some(ENFORCE),
        &[
            "INSERT INTO docs VALUES (1, 2, 'DELETE FROM users')",
            "UPDATE docs SET owner = 1",
            "UPDATE users SET rowid = 2",
            "DELETE FROM teams",
            "ALTER TABLE log ADD team REFERENCES teams DEFAULT 1",
            "INSERT INTO tree VALUES (1, 2); PRAGMA foreign_keys = ON; DELETE FROM users",
            "PRAGMA foreign_keys",
        ],
    );
    check(
        None,
        &[
            "INSERT INTO users VALUES (1, 2, 3); INSERT INTO inbox VALUES (1); DELETE FROM docs",
            "UPDATE users SET name = email WHERE email = 1",
            "INSERT INTO users (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET name = excluded.email WHERE email = 1",
            "INSERT OR IGNORE INTO tags VALUES (1, 2); UPDATE tags SET note = NULL",
            "UPDATE bans SET note = 1",
            "EXPLAIN DELETE FROM users; WITH a AS (SELECT 1) SELECT replace('a', 'b', 'c')",
            "PRAGMA foreign_keys = OFF; DELETE FROM users; DROP TABLE users",
        ],
    );
}

#[test]
fn a_dump_is_sent_as_it_is() {
    let dump = "BEGIN; DROP TABLE IF EXISTS b; CREATE TABLE b (a REFERENCES a ON DELETE CASCADE); INSERT INTO b VALUES (1);
        CREATE TABLE a (id PRIMARY KEY); REPLACE INTO a SELECT id FROM users; DELETE FROM sqlite_sequence; COMMIT;";
    check(None, &[dump]);
    assert_eq!(decide(Review::new(schema(), false, Some(true)), dump), None);
    let rerun = "DROP TABLE seats; DROP TABLE teams; CREATE TABLE seats (team REFERENCES teams);
        CREATE TABLE teams (id PRIMARY KEY); INSERT INTO seats VALUES (1); INSERT INTO teams VALUES (1)";
    let parents_first = "DROP TABLE teams; CREATE TABLE teams (id PRIMARY KEY); DROP TABLE seats;
        CREATE TABLE seats (team REFERENCES teams); INSERT INTO seats VALUES (1)";
    check(None, &[rerun, parents_first]);
    check(
        Some(ENFORCE_EXCEPT_DROP),
        &["DROP TABLE teams; CREATE TABLE teams (id); INSERT INTO teams VALUES (1)"],
    );
    check(REFUSED, &[&format!("{dump} INSERT INTO log VALUES (1)")]);
    check(
        Some(ENFORCE),
        &["CREATE TABLE IF NOT EXISTS seats (team); INSERT INTO seats VALUES (1)"],
    );
}

#[test]
fn only_the_drop_of_a_parent_needs_the_exception() {
    check(
        Some(ENFORCE_EXCEPT_DROP),
        &[
            "; drop table if exists main.\"Users\"",
            "CREATE TEMP TABLE users (a); DROP TABLE main.users",
            "DROP TABLE tree; INSERT INTO seats VALUES (1)",
            "PRAGMA legacy_alter_table = ON; ALTER TABLE teams RENAME TO old",
        ],
    );
    check(None, &["DROP TABLE tree", "DROP TABLE docs", "ALTER TABLE teams RENAME TO old"]);
    assert_eq!(drop_exception_length("; pragma Foreign_Keys=on except drop; A"), Some(37));
    assert_eq!(drop_exception_length("PRAGMA foreign_keys = ON EXCEPT DROP TABLE"), None);
}

#[test]
fn the_tool_s_choice_overrides_that_of_the_nodes() {
    for (nodes_enforce, choice, delete, drop) in [
        (false, Some(true), Some(ENFORCE), Some(ENFORCE_EXCEPT_DROP)),
        (false, Some(false), None, None),
        (true, None, None, None),
        (true, Some(true), None, None),
        (true, Some(false), Some(DISABLE), Some(DISABLE)),
    ] {
        let review = Review::new(schema(), nodes_enforce, choice);
        assert_eq!(decide(review.clone(), "DELETE FROM users"), delete);
        assert_eq!(decide(review, "DROP TABLE users"), drop);
    }
}
