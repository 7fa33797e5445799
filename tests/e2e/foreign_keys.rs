//! Foreign keys in the tools: no orphan, no cascade that nobody has chosen, and none from `DROP TABLE`.

use std::fs;

use rq_tests::Node;
use serde_json::json;

use crate::{desk::Desk, shell::converse};

/// The document of user 99 is an orphan from the start.
const SCHEMA: &str = "PRAGMA foreign_keys = OFF;
    DROP TABLE IF EXISTS docs; DROP TABLE IF EXISTS users; DROP TABLE IF EXISTS bans;
    CREATE TABLE users (id INTEGER PRIMARY KEY, name);
    CREATE TABLE docs (owner REFERENCES users ON DELETE CASCADE);
    CREATE TABLE bans (id);
    CREATE TRIGGER ban AFTER INSERT ON bans BEGIN DELETE FROM users WHERE id = new.id; END;
    INSERT INTO users VALUES (1, 'Ada'), (2, 'Grace'); INSERT INTO docs VALUES (1), (2), (99)";

/// The result of [`state`] for [`SCHEMA`].
const UNCHANGED: &str = "1,2 / 1,2,99";

/// The ways to run `s.sql` in which the whole script is known in advance.
const KNOWN: [&str; 6] = [
    "rqctl load s.sql",
    "gzip < s.sql | rqctl load -",
    "rqsh -c '.load s.sql'",
    "rqsh -f s.sql",
    "rqsh -c \"$(cat s.sql)\"",
    "rqsh --transaction < s.sql",
];

const PIPED: &str = "cat s.sql | rqsh";

fn start(flags: &[&str]) -> (Node, Desk) {
    let (node, mut desk) = (Node::builder().flags(flags.iter().copied()).start(), Desk::new());
    desk.connect(&node);
    (node, desk)
}

/// Recreates the tables, and writes `s.sql`.
fn prepare(node: &Node, desk: &Desk, script: &str) {
    node.execute(&json!([SCHEMA]).to_string());
    fs::write(desk.path("s.sql"), script).unwrap();
}

/// The IDs of the users, and the owners of the documents.
fn state(node: &Node) -> String {
    let query = "SELECT format('%s / %s', (SELECT group_concat(id) FROM users), (SELECT group_concat(owner) FROM docs))";
    node.value(query).as_str().unwrap().to_owned()
}

/// Rebuilds `users` with the rows that meet a condition.
fn rebuild(condition: &str) -> String {
    format!(
        "CREATE TABLE new (id INTEGER PRIMARY KEY, name, plan);\nINSERT INTO new (id) SELECT id FROM users WHERE {condition};\n\
         DROP TRIGGER ban;\nDROP TABLE users;\nALTER TABLE new RENAME TO users;\n"
    )
}

#[test]
fn no_tool_leaves_an_orphan_unless_it_is_told_to() {
    let (node, desk) = start(&[]);
    desk.ok("printf 'owner\\n7\\n' > rows.csv");
    let others = [
        PIPED,
        "rqctl batch --yes 'UPDATE docs SET owner = 7 WHERE owner = 1'",
        "rqctl load rows.csv --table docs",
        "rqsh -c '.import rows.csv docs'",
        "rqsh -c BEGIN -c '.import rows.csv docs' -c COMMIT",
    ];
    for command in KNOWN.iter().chain(&others) {
        prepare(&node, &desk, "INSERT INTO docs VALUES (7);");
        desk.expect(command, 3, "--fk=false");
        assert_eq!(state(&node), UNCHANGED, "{command}");
        desk.ok(&format!("{command} --fk=false"));
        assert!(state(&node).contains('7'), "{command}");
    }
    desk.expect("rqctl load rows.csv --table docs --rejects bad.csv", 3, "--fk=false");

    // The default of rqlite's clients is unchanged.
    node.execute(r#"["INSERT INTO docs VALUES (8)"]"#);
    assert!(state(&node).ends_with(",8"));
}

#[test]
fn a_cascade_is_refused_before_anything_changes() {
    let (node, desk) = start(&[]);
    for statement in [
        "DELETE FROM users WHERE id = 2",
        "REPLACE INTO users VALUES (2, 'Alan')",
        "INSERT INTO bans VALUES (2)",
    ] {
        prepare(&node, &desk, &format!("INSERT INTO users VALUES (3, 'Edsger');\n{statement};"));
        for command in KNOWN.iter().chain(&["rqctl load s.sql --dry-run"]) {
            desk.expect(&format!("{command} --yes"), 11, "ON DELETE CASCADE on the rows of docs");
        }
    }
    desk.expect("rqctl rehearse s.sql", 11, "--fk=false");
    desk.expect("rqctl batch --yes 'DELETE FROM users'", 11, "--fk=false");
    desk.expect("printf 'id\\n2\\n' | rqctl load - --table bans --format csv", 11, "--fk=false");
    desk.expect("echo 'DELETE FROM users' | rqsh", 11, "--fk=false");
    assert_eq!(state(&node), UNCHANGED);

    // Writes that cannot cascade need no decision.
    desk.ok("rqsh -c \"UPDATE users SET name = 'x'; INSERT INTO users VALUES (3, 'y'); DELETE FROM docs WHERE owner = 99\"");
    desk.ok("rqctl batch --yes 'UPDATE users SET name = NULL'");
    assert_eq!(state(&node), "1,2,3 / 1,2");
}

#[test]
fn a_flag_a_variable_the_profile_a_pragma_or_the_nodes_decide() {
    let (mut node, desk) = start(&[]);
    let (cascaded, orphaned) = ("1 / 1,99", "1 / 1,2,99");
    let delete = "DELETE FROM users WHERE id = 2";
    desk.ok("rqctl profile set on --host $RQ_HOST --fk; rqctl profile set off --host $RQ_HOST --fk=false");
    for command in
        ["rqctl load s.sql", "rqsh -f s.sql", "rqsh -c '.load s.sql'", "rqctl batch --yes -f s.sql"]
    {
        for (before, after, expected) in [
            ("", "--fk", cascaded),
            ("RQ_FK=true", "", cascaded),
            ("RQ_FK=true", "--fk=false", orphaned),
            ("", "--profile on", cascaded),
            ("", "--profile off", orphaned),
            ("", "--profile off --fk", cascaded),
        ] {
            prepare(&node, &desk, delete);
            desk.ok(&format!("{before} {command} {after}"));
            assert_eq!(state(&node), expected, "{before} {command} {after}");
        }
    }
    for command in [
        "rqctl load s.sql",
        "rqsh -f s.sql",
        "rqsh -c \"$(head -1 s.sql)\" -c \".batch --yes $(tail -1 s.sql)\"",
    ] {
        for (value, expected) in [("ON", cascaded), ("OFF", orphaned)] {
            prepare(&node, &desk, &format!("PRAGMA foreign_keys = {value};\n{delete};"));
            desk.ok(command);
            assert_eq!(state(&node), expected, "{command} {value}");
        }
    }
    desk.expect("RQ_FK=perhaps rqsh -c 'SELECT 1'", 2, "RQ_FK");

    node.restart_with(&["-fk"]);
    for command in ["rqctl load s.sql", "rqsh -f s.sql", "rqctl batch --yes -f s.sql"] {
        for (flag, expected) in [("", cascaded), ("--fk=false", orphaned)] {
            prepare(&node, &desk, delete);
            desk.ok(&format!("{command} {flag}"));
            assert_eq!(state(&node), expected, "{command} {flag}");
        }
    }
    prepare(&node, &desk, &rebuild("1"));
    desk.ok("rqctl load s.sql --fk");
    assert_eq!(state(&node), "1,2 / 99");
}

#[test]
fn a_dump_loads_in_any_order_and_with_its_orphans() {
    let (node, desk) = start(&[]);
    let dump = |orphan: &str| {
        format!(
            "CREATE TABLE book (shelf REFERENCES shelf ON DELETE CASCADE);\nINSERT INTO book VALUES (1){orphan};\n\
             CREATE TABLE shelf (id INTEGER PRIMARY KEY);\nINSERT OR REPLACE INTO shelf VALUES (1);\n"
        )
    };
    let drop_tables = || node.execute(r#"["DROP TABLE book", "DROP TABLE shelf"]"#);
    for command in KNOWN.iter().chain(&[PIPED, "rqctl load s.sql --fk"]) {
        prepare(&node, &desk, &dump(", (404)"));
        desk.ok(command);
        assert_eq!(node.value("SELECT count(*) FROM book"), 2, "{command}");
        drop_tables();
    }
    desk.ok("printf 'shelf\\n5\\n' > rows.csv; rqsh -c \"$(head -1 s.sql; sed -n 3p s.sql)\" -c '.import rows.csv book'");
    drop_tables();

    // Any other script may keep that order under `load`, but no orphan.
    for (orphan, code) in [(", (404)", 3), ("", 0)] {
        prepare(&node, &desk, &(dump(orphan) + "UPDATE users SET name = 1;"));
        desk.expect("rqctl load s.sql --fk", code, "");
    }
}

#[test]
fn a_rebuild_keeps_the_children_and_fails_if_it_leaves_a_new_orphan() {
    let (node, desk) = start(&[]);
    // A VACUUM makes `load` run a script on a copy.
    let on_copy = "(echo 'VACUUM;'; cat s.sql) | rqctl load -";
    let on_server =
        "(echo 'BEGIN;'; cat s.sql; echo '.tables'; echo 'COMMIT;') > t.sql; rqsh -f t.sql";
    for command in KNOWN.iter().chain(&[on_copy, on_server]) {
        for flag in ["", "--fk"] {
            prepare(&node, &desk, &rebuild("1"));
            desk.ok(&format!("{command} {flag}"));
            assert_eq!(state(&node), UNCHANGED, "{command} {flag}");
        }

        // The number of orphans stays the same here.
        let swap = format!("DELETE FROM docs WHERE owner = 99;\n{}", rebuild("id = 1"));
        for script in [rebuild("id = 1"), swap, "DROP TABLE users;\n".to_owned()] {
            prepare(&node, &desk, &script);
            let output = desk.expect(command, 3, "rows of docs without their parent in users");
            assert!(output.contains("--fk=false"), "{output}");
            assert!(state(&node).starts_with("1,2 / 1,2"), "{command}");
            node.execute(r#"["DROP TABLE IF EXISTS new"]"#);
        }
    }
    prepare(&node, &desk, &rebuild("id = 1"));
    desk.expect("rqctl load s.sql", 3, "line 4");
    desk.expect("rqctl rehearse s.sql --fk", 3, "rows of docs without their parent");
    desk.ok("rqctl load s.sql --fk=false");
    assert_eq!(state(&node), "1 / 1,2,99");

    for (command, pragma, expected) in [
        ("cat s.sql | rqsh --fk", "", UNCHANGED),
        ("rqctl load s.sql", "PRAGMA foreign_keys = ON;", "1,2 / 99"),
        ("rqsh -f s.sql", "PRAGMA foreign_keys = ON;", "1,2 / 99"),
    ] {
        prepare(&node, &desk, &format!("{pragma}{}", rebuild("1")));
        desk.ok(command);
        assert_eq!(state(&node), expected, "{command}");
    }
    prepare(&node, &desk, &rebuild("1"));
    desk.ok("rqctl rehearse s.sql --fk --allow-loss users --allow-loss ban > report; ! grep 'docs lost' report");
    desk.ok("rqsh -c 'DROP TABLE users; DROP TABLE docs'");
}

#[test]
fn a_rollback_after_a_rebuild_reverts_only_its_own_transaction() {
    let (node, desk) = start(&[]);
    let trial = "BEGIN; INSERT INTO users (id) VALUES (7); ROLLBACK;";
    let script =
        format!("{}CREATE TABLE done (a);\n{trial}\nINSERT INTO done VALUES (1);", rebuild("1"));
    prepare(&node, &desk, &script);
    desk.ok("rqsh -f s.sql");
    assert_eq!(state(&node), UNCHANGED);
    assert_eq!(node.value("SELECT count(*) FROM done"), 1);
}

#[test]
fn a_rebuild_may_rename_the_old_table_first() {
    let (node, desk) = start(&[]);
    let script = "DROP TRIGGER ban;\nALTER TABLE users RENAME TO old;\nCREATE TABLE users (id INTEGER PRIMARY KEY);\n\
                  INSERT INTO users SELECT id FROM old;\nDROP TABLE old;\n";
    for command in ["rqctl load s.sql", "rqsh -f s.sql"] {
        prepare(&node, &desk, &format!("PRAGMA legacy_alter_table = ON;\n{script}"));
        desk.ok(command);
        assert_eq!(node.value("SELECT count(*) FROM pragma_foreign_key_check"), 1, "{command}");
    }

    // Without that PRAGMA, the children follow the old table.
    prepare(&node, &desk, script);
    desk.expect("rqctl load s.sql", 3, "without their parent in old");
}

#[test]
fn a_typed_transaction_is_enforced_and_its_drop_does_not_cascade() {
    let (node, desk) = start(&[]);
    prepare(&node, &desk, "");
    let typed = [
        ("> ", "BEGIN;"),
        ("> ", "INSERT INTO docs VALUES (7);"),
        ("> ", "DELETE FROM users WHERE id = 2;"),
        ("> ", "CREATE TABLE new AS SELECT * FROM users;"),
        ("> ", "DROP TRIGGER ban;"),
        ("> ", "DROP TABLE users;"),
        ("[y/N] ", "y"),
        ("> ", "ALTER TABLE new RENAME TO users;"),
        ("> ", "COMMIT;"),
        ("[y/N] ", "y"),
        ("> ", ".exit"),
    ];
    let shown = converse(&node, typed.map(|(prompt, line)| (prompt.to_owned(), line)));
    let shown = String::from_utf8(shown).unwrap();
    assert!(
        shown.contains("RQ_FK=false turns that off") && shown.contains("no setting says whether"),
        "{shown}"
    );
    assert_eq!(state(&node), UNCHANGED);
    assert_eq!(
        node.value("SELECT sql LIKE '%PRIMARY%' FROM sqlite_schema WHERE name = 'users'"),
        0
    );
}

#[test]
fn an_import_may_refer_to_later_rows() {
    let (node, desk) = start(&[]);
    prepare(&node, &desk, "");
    node.execute(r#"["CREATE TABLE staff (id INTEGER PRIMARY KEY, boss REFERENCES staff, user REFERENCES users)"]"#);
    let count_and_empty = || {
        let count = node.value("SELECT count(*) FROM staff");
        node.execute(r#"["DELETE FROM staff"]"#);
        count
    };

    // Each row refers to the next, and the last to the first.
    let circle: Vec<_> = (1..=50).map(|id| format!("{id},{},1\n", id % 50 + 1)).collect();
    fs::write(desk.path("staff.csv"), format!("id,boss,user\n{}", circle.concat())).unwrap();
    let load = "rqctl load staff.csv --table staff --batch 4";
    for command in [
        load,
        &format!("{load} --rejects bad.csv"),
        "rqsh -c BEGIN -c '.import staff.csv staff' -c COMMIT",
    ] {
        desk.ok(command);
        assert_eq!(count_and_empty(), 50, "{command}");
    }

    // Line 53 has no boss, 52 has only that one, and 54 has no user.
    desk.ok("printf '51,52,1\\n52,404,1\\n53,1,404\\n' >> staff.csv");
    desk.expect(load, 3, "staff.csv:54: FOREIGN KEY constraint failed");
    assert_eq!(count_and_empty(), 0);
    desk.expect(&format!("{load} --rejects bad.csv"), 3, "3 rows");
    assert_eq!(count_and_empty(), 50);
}

#[test]
fn a_user_who_may_only_write_gets_the_same_decisions() {
    let directory = Desk::new();
    let users = json!([
        { "username": "*", "perms": ["ready", "status"] },
        { "username": "admin", "password": "a", "perms": ["all"] },
        { "username": "writer", "password": "a", "perms": ["execute", "status"] },
        { "username": "loader", "password": "a", "perms": ["load", "status"] },
    ]);
    fs::write(directory.path("users.json"), users.to_string()).unwrap();
    let (_node, desk) = start(&["-auth", &directory.name("users.json")]);
    let run = |user: &str, sql: &str, flag: &str, code: i32| {
        let tool = if user == "loader" { "rqctl load -" } else { "rqsh" };
        desk.expect(&format!("echo '{sql}' | RQ_PASSWORD=a {tool} --user {user} {flag}"), code, "");
    };

    run("admin", "CREATE TABLE users (id INTEGER PRIMARY KEY)", "", 0);
    for user in ["writer", "loader"] {
        run(user, "DELETE FROM users", "", 0);
    }
    run("admin", "CREATE TABLE docs (owner REFERENCES users ON DELETE CASCADE)", "", 0);
    for user in ["writer", "loader"] {
        run(user, "INSERT INTO users VALUES (1); INSERT INTO docs VALUES (1)", "", 0);
        run(user, "INSERT INTO docs VALUES (7)", "", 3);
        run(user, "DELETE FROM users", "", 11);
        run(user, "DELETE FROM users", "--fk", 0);
    }
}

#[test]
fn init_chooses_enforcement_for_its_own_profiles() {
    let desk = Desk::new();
    desk.ok("rqctl profile set old --host db9:4001");
    desk.ok("rqctl init db1 db2 db3 && rqctl init db4 db5 db6 --name staging");

    let profiles = fs::read_to_string(desk.path(".config/rq/config.toml")).unwrap();
    for (name, is_enforced) in [("old", false), ("prod", true), ("staging", true)] {
        let mut sections = profiles.split("[profiles.");
        let section = sections.find(|it| it.starts_with(&format!("{name}]"))).unwrap();
        assert_eq!(section.contains("fk = true"), is_enforced, "{name}: {profiles}");
    }
}
