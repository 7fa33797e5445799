//! `rqctl restore run --table`.

use rq_tests::Node;
use serde_json::json;

use crate::desk::{Desk, after};

const SCHEMA: &str = "
    CREATE TABLE orders(id INTEGER PRIMARY KEY AUTOINCREMENT, note CHECK (orders.note <> ''), orders REFERENCES orders, size AS (length(note)));
    CREATE INDEX by_note ON orders(note);
    CREATE TABLE items(id REFERENCES orders ON DELETE CASCADE);
    CREATE TABLE log(id);
    CREATE VIRTUAL TABLE search USING fts5(note, content=orders, content_rowid=id);
    CREATE TRIGGER added AFTER INSERT ON orders BEGIN
        INSERT INTO log VALUES(new.id); INSERT INTO search(rowid, note) VALUES(new.id, new.note); END;
    CREATE TRIGGER removed AFTER DELETE ON orders BEGIN
        INSERT INTO log VALUES(-old.id); INSERT INTO search(search, rowid, note) VALUES('delete', old.id, old.note); END;
    CREATE VIEW notes AS SELECT note FROM orders;
    CREATE VIRTUAL TABLE docs USING fts5(body); INSERT INTO docs VALUES('hello world');
    INSERT INTO orders(note) VALUES('apple'), ('pear'), ('plum'); DELETE FROM orders WHERE id = 3; INSERT INTO items VALUES(1)";

#[test]
fn tables_come_back_whole_and_the_others_stay() {
    // With the small limit, the server runs the script on a copy of the database, as for a large table.
    for limit in ["64MB", "4000"] {
        let mut desk = Desk::new();
        let node = Node::builder()
            .flags([
                "-node-id",
                "1",
                "-fk",
                "-archive",
                &desk.name("archive"),
                "-limit-body-bytes",
                limit,
            ])
            .start();
        desk.connect(&node);
        let write = |sql: &str| {
            let response = node.post("/db/execute?archived", json!([sql]).to_string()).text();
            assert!(!response.contains("error"), "{sql}: {response}");
        };
        write(SCHEMA);
        write(
            "INSERT INTO docs VALUES(hex(zeroblob(5000))); UPDATE orders SET note = note || format('%9000s', '')",
        );
        let schema = || node.rows("SELECT name, sql FROM sqlite_schema ORDER BY name");
        let before = schema();
        desk.ok("rqctl backup create before.db.gz");

        write(
            "INSERT INTO orders(note) VALUES('fig'); INSERT INTO items VALUES(4); DELETE FROM docs",
        );
        let restore = "rqctl restore run before.db.gz --table ORDERS --table docs";
        desk.expect(restore, 11, "rows of items without their parent in orders");
        let restore = format!("{restore} --fk=false");
        desk.expect(&restore, 11, "Writes wait");
        desk.expect(
            &format!("{restore} --confirm 1"),
            0,
            "to orders does not hold for 1 row of items",
        );
        assert_eq!(schema(), before);
        let state = "SELECT (SELECT count(*) FROM notes), (SELECT count(*) FROM items), (SELECT count(*) FROM log), seq,
            (SELECT count(*) FROM search('fig OR pear')), (SELECT count(*) FROM docs('world')) FROM sqlite_sequence WHERE name = 'orders'";
        assert_eq!(node.rows(state), [json!([2, 2, 5, 4, 1, 1])]);

        write("SELECT 1");
        write("DROP TABLE orders");
        let found = desk.expect(
            "rqctl archive find --until 'SELECT count(*) FROM orders'",
            0,
            "--table NAME",
        );
        desk.expect("rqctl restore run archive --table orders", 9, "choose an earlier time");
        desk.ok(&format!("{} --table orders", after(&found, "To restore: ")));
        assert_eq!(schema(), before);

        for table in ["orders", "docs", "search"] {
            desk.ok(&format!(
                "rqctl restore run before.db.gz --table {table} --as 'old \"{table}'"
            ));
        }
        write("INSERT INTO [old \"orders](note, orders) VALUES('kiwi', 4)");
        assert_eq!(node.value("SELECT id FROM [old \"orders] INDEXED BY [old \"orders_by_note] WHERE note = 'kiwi'"), 4);
        assert_eq!(
            node.value("SELECT count(*) FROM [old \"docs]('world'), [old \"search]('pear'), log"),
            5
        );
        desk.expect("rqctl restore run before.db.gz --table orders --as LOG", 11, "already exists");
        desk.expect("rqctl restore run before.db.gz --table docs_data", 9, "has no table");

        // A failure after the rows were inserted changes nothing.
        write("DROP INDEX by_note; CREATE INDEX by_note ON log(id); DELETE FROM orders");
        assert!(desk.run(&format!("{restore} --confirm 1")).1.contains("by_note already exists"));
        assert_eq!(node.value("SELECT count(*) FROM orders"), 0);
        assert_eq!(node.value("PRAGMA integrity_check"), "ok");
    }
}

#[test]
fn a_search_index_on_a_view_is_rebuilt_and_a_name_conflict_has_a_remedy() {
    let mut desk = Desk::new();
    let node = Node::builder().flags(["-node-id", "1"]).start();
    desk.connect(&node);
    let write = |sql: &str| {
        let response = node.post("/db/execute", json!([sql]).to_string()).text();
        assert!(!response.contains("error"), "{sql}: {response}");
    };
    write(
        "CREATE TABLE Posts(id INTEGER PRIMARY KEY, body); CREATE INDEX by_body ON posts(body);
         CREATE VIEW Public AS SELECT * FROM [POSTS]; CREATE VIEW texts AS SELECT * FROM public;
         CREATE VIRTUAL TABLE search USING fts5(body, content=Texts, content_rowid=id);
         INSERT INTO posts VALUES(1, 'early')",
    );
    desk.ok("rqctl backup create before.db");
    write("UPDATE posts SET body = 'late'; INSERT INTO search(search) VALUES('rebuild')");
    let restore = "rqctl restore run before.db --table posts --confirm 1";
    desk.ok(restore);
    assert_eq!(node.value("SELECT count(*) FROM search('early NOT late')"), 1);

    write("ALTER TABLE posts RENAME TO renamed");
    desk.expect(restore, 3, "with --as");
    desk.ok(&format!("{restore} --as posts"));
}

/// Starts a node with this schema, and backs it up to `before.db`.
fn backed_up(schema: &str) -> (Desk, Node) {
    let mut desk = Desk::new();
    let node = Node::builder().flags(["-node-id", "1"]).start();
    desk.connect(&node);
    node.execute(&json!([schema]).to_string());
    desk.ok("rqctl backup create before.db");
    (desk, node)
}

/// A migration after the backup, the exit code of restoring `users`, and a part of the output.
const MIGRATIONS: [(&str, i32, &str); 15] = [
    (
        "ALTER TABLE users ADD age CHECK (age IN (1, 2))",
        0,
        "users: dropped column age; dropped CHECK (age IN (1, 2))",
    ),
    ("ALTER TABLE users DROP team", 0, "added FOREIGN KEY (team) REFERENCES teams"),
    ("CREATE UNIQUE INDEX once ON Users(name)", 0, "index once is dropped"),
    ("DROP TRIGGER audit", 0, "trigger audit is created\n"),
    ("ALTER TABLE users ADD age", 0, "dependent objects: view feed"),
    ("CREATE VIEW v AS SELECT * FROM users, absent", 0, "check after the restore: view v"),
    ("ALTER TABLE users RENAME name TO full_name", 11, "view feed (no such column: full_name)"),
    (r#"ALTER TABLE users ADD age; CREATE VIEW v AS SELECT "age" FROM users"#, 11, "break view v"),
    (
        "ALTER TABLE users ADD age; CREATE VIEW v AS SELECT own(name) COLLATE own, age FROM users",
        11,
        "break view v",
    ),
    (
        "ALTER TABLE users ADD age; CREATE VIEW v AS SELECT * FROM users; CREATE VIEW w AS SELECT age FROM v",
        11,
        "break view w",
    ),
    (
        "ALTER TABLE users ADD age; CREATE TRIGGER t AFTER UPDATE OF id ON main.teams BEGIN UPDATE users SET age = 1; END",
        11,
        "break trigger t",
    ),
    (
        "ALTER TABLE users ADD age; CREATE TRIGGER t INSTEAD OF DELETE ON feed BEGIN UPDATE users SET age = 1; END",
        11,
        "break trigger t",
    ),
    ("ALTER TABLE log RENAME line TO text", 11, "break trigger audit"),
    (
        "CREATE UNIQUE INDEX once ON users(name); CREATE TABLE c(x REFERENCES users(name))",
        11,
        "break a foreign key of c",
    ),
    ("ALTER TABLE teams RENAME TO clubs", 11, "break a foreign key of users"),
];

#[test]
fn a_migration_since_the_backup_is_shown_and_nothing_is_broken() {
    let (desk, node) = backed_up(
        "CREATE TABLE teams(id INTEGER PRIMARY KEY); CREATE TABLE users(name, team REFERENCES teams);
         CREATE TABLE log(line); CREATE VIEW feed AS SELECT name FROM users;
         CREATE TRIGGER audit AFTER INSERT ON users BEGIN INSERT INTO log(line) VALUES(1); END",
    );
    let plan = "rqctl restore plan before.db --table users";
    let run = "rqctl restore run before.db --table users --confirm 1";
    node.execute(r#"["ALTER TABLE users RENAME TO u; ALTER TABLE u RENAME TO USERS"]"#);
    assert_eq!(
        desk.ok(plan).split_once('\n').unwrap().1,
        "To see what would be lost: rqctl diff cluster before.db --table users"
    );
    let schema = || node.rows("SELECT sql FROM sqlite_schema ORDER BY name");
    for (migration, code, text) in MIGRATIONS {
        assert_eq!(
            node.post("/db/load", std::fs::read(desk.path("before.db")).unwrap()).status,
            200
        );
        node.execute(&json!([migration]).to_string());
        let migrated = schema();
        desk.expect(plan, code, text);
        let output = desk.expect(run, code, text);
        if code == 0 {
            desk.ok(&format!("{} --confirm 1", after(&output, "To undo: ")));
        } else {
            assert!(output.contains("--as NAME"), "{output}");
            desk.ok(&format!("{run} --as copy"));
            node.execute(r#"["DROP TABLE copy"]"#);
        }
        assert_eq!(schema(), migrated, "{migration}");
    }
    desk.ok(&format!("{run} --table teams"));
}

#[test]
fn an_id_is_never_used_twice() {
    let (desk, node) = backed_up(
        "CREATE TABLE [o'users](id INTEGER PRIMARY KEY AUTOINCREMENT); CREATE TABLE notes(user REFERENCES [O'users])",
    );
    for (change, next) in [
        ("INSERT INTO [o'users] VALUES(7); DELETE FROM [o'users]", 8),
        ("ALTER TABLE [o'users] RENAME TO u; ALTER TABLE u RENAME TO [O'USERS]", 9),
        ("INSERT INTO notes VALUES(9), (9223372036854775807); DROP TABLE [o'users]", 10),
    ] {
        node.execute(&json!([change]).to_string());
        desk.ok(r#"rqctl restore run before.db --table "o'users" --confirm 1"#);
        node.execute(r#"["INSERT INTO [o'users] DEFAULT VALUES"]"#);
        assert_eq!(node.rows("SELECT * FROM sqlite_sequence"), [json!(["o'users", next])]);
    }
}

#[test]
fn a_virtual_table_without_storage_becomes_visible() {
    let (desk, node) = backed_up(
        "CREATE VIRTUAL TABLE docs USING fts5(body); INSERT INTO docs VALUES('hello');
         CREATE VIRTUAL TABLE words USING fts5vocab(docs, row)",
    );
    node.execute(r#"["DROP TABLE words"]"#);
    let version = node.value("PRAGMA schema_version");
    desk.ok("rqctl restore run before.db --table words");
    assert_ne!(node.value("PRAGMA schema_version"), version);
    desk.expect("rqsh -c 'SELECT term FROM words'", 0, "hello");
}

#[test]
fn a_dump_matches_the_names_of_tables_as_sqlite_does() {
    let (desk, node) = backed_up(
        "CREATE TABLE Settings(x); INSERT INTO settings VALUES('dark'); CREATE TABLE other(x);
         CREATE VIRTUAL TABLE Docs USING fts5(body); INSERT INTO docs VALUES('hello')",
    );
    for dump in [
        node.get("/db/backup?fmt=sql&tables=settings,DOCS").text(),
        desk.ok("rqctl backup create - --format sql --tables settings,DOCS"),
        desk.ok("rqsh -c '.dump - settings DOCS'"),
    ] {
        assert!(dump.contains("'dark'") && dump.contains("'hello'"), "{dump}");
        assert!(!dump.contains("TABLE other"), "{dump}");
    }
}

/// A table of one row, beside one of two megabytes.
const SETTINGS_AND_FILES: &str = "
    CREATE TABLE Settings(x); INSERT INTO settings(rowid, x) VALUES(7, 'good');
    CREATE TABLE files AS SELECT randomblob(2000000) AS body";

#[test]
fn only_the_replaced_tables_are_saved_for_the_undo() {
    let (desk, node) = backed_up(&format!("{SETTINGS_AND_FILES}; {SCHEMA}"));
    let change = "UPDATE settings SET rowid = 70, x = 'bad'; INSERT INTO docs VALUES('late');
        INSERT INTO orders(note) VALUES('fig'), ('kiwi'); DELETE FROM orders WHERE note = 'kiwi';
        CREATE INDEX by_x ON settings(x)";
    node.execute(&json!([change]).to_string());
    let state = || {
        [
            "SELECT name, sql FROM sqlite_schema ORDER BY name",
            "SELECT rowid, x FROM settings",
            "SELECT id, note FROM orders",
            "SELECT * FROM sqlite_sequence",
            "SELECT rowid FROM docs('late')",
            "SELECT rowid FROM search('fig')",
        ]
        .map(|sql| node.rows(sql))
    };
    let before = state();
    let tables = "--table settings --table orders --table docs";
    let output = desk.ok(&format!("rqctl restore run before.db {tables} --confirm 1"));
    assert_eq!(node.value("SELECT x FROM settings"), "good");
    let saved = after(&output, "is kept in ");
    let dump = std::fs::read_to_string(saved).unwrap();
    assert!(dump.len() < 100_000 && !dump.contains("TABLE files"), "{output}");

    // The dump says that it is partial, with or without its manifest.
    desk.ok(&format!("cp {saved} bare.sql"));
    for source in [saved, "bare.sql"] {
        desk.expect(&format!("rqctl restore run {source} --confirm 1"), 11, "only some tables");
        desk.expect(&format!("rqctl boot {source} --confirm 1"), 8, "a whole database");
    }
    desk.ok(&format!("{} --confirm 1", after(&output, "To undo: ")));
    assert_eq!(state(), before);
    assert_eq!(node.value("SELECT count(*) FROM files"), 1);
}

#[test]
fn a_table_that_its_dump_cannot_restore_is_saved_with_the_whole_database() {
    let (desk, node) = backed_up(
        "CREATE TABLE [a,b](x); CREATE TABLE a(x); CREATE TABLE posts(id INTEGER PRIMARY KEY, body);
         CREATE VIRTUAL TABLE search USING fts5(body, content=posts, content_rowid=id)",
    );
    node.execute(r#"["INSERT INTO [a,b] VALUES(1)"]"#);
    // A list of names cannot express the first, and the second is unreadable without `posts`.
    for table in ["a,b", "search"] {
        let restore = format!("rqctl restore run before.db --table {table} --confirm 1");
        let output = desk.expect(&restore, 0, "backing up the whole database");
        desk.ok(&format!("{} --confirm 1", after(&output, "To undo: ")));
        assert_eq!(node.value("SELECT count(*) FROM [a,b]"), 1);
    }
}

#[test]
fn a_table_that_is_most_of_the_database_is_saved_with_the_whole_file() {
    let (desk, _node) = backed_up(SETTINGS_AND_FILES);
    let output = desk.ok("rqctl restore run before.db --table files --confirm 1");
    assert!(after(&output, "is kept in ").ends_with(".sqlite"), "{output}");
}

#[test]
fn an_undo_brings_back_a_partial_search_index_and_installs_no_broken_trigger() {
    let (desk, node) = backed_up(
        "CREATE TABLE [-posts](body); INSERT INTO [-posts] VALUES('draft'); CREATE TABLE audit(x);
         CREATE VIRTUAL TABLE search USING fts5(body, content='-posts')",
    );
    node.execute(
        r#"["CREATE TRIGGER logged AFTER INSERT ON [-posts] BEGIN INSERT INTO audit VALUES(1); END"]"#,
    );
    let output = desk.ok("rqctl restore run before.db --table=-posts --confirm 1");
    assert_eq!(node.value("SELECT count(*) FROM search('draft')"), 1);
    let undo = format!("{} --confirm 1", after(&output, "To undo: "));
    node.execute(r#"["DROP TABLE audit"]"#);
    desk.expect(&undo, 11, "would break trigger logged");
    node.execute(r#"["CREATE TABLE audit(x)"]"#);
    desk.ok(&undo);
    assert_eq!(node.value("SELECT count(*) FROM search('draft')"), 0);

    // A trigger that was already broken does not prevent the undo.
    node.execute(r#"["DROP TABLE audit"]"#);
    let output = desk.ok("rqctl restore run before.db --table=-posts --confirm 1");
    desk.ok(&format!("{} --confirm 1", after(&output, "To undo: ")));
}

#[test]
fn a_restore_is_undone_if_an_index_takes_its_columns_from_the_table() {
    let (desk, node) = crate::backup_choice::start();
    node.execute(
        r#"["CREATE VIEW rows_of_t AS SELECT rowid, v FROM t",
            "CREATE VIRTUAL TABLE search USING fts4(content='t')",
            "CREATE VIRTUAL TABLE view_search USING fts4(content='rows_of_t')",
            "CREATE TRIGGER added AFTER INSERT ON t BEGIN INSERT INTO search (docid, v) VALUES (new.rowid, new.v); END"]"#,
    );
    desk.ok("rqctl backup create old.db");
    node.execute(r#"["INSERT INTO t VALUES ('late')"]"#);
    let output = desk.ok("rqctl restore run old.db --table t --confirm 1");
    desk.ok(&format!("{} --confirm 1", after(&output, "To undo: ")));
    assert_eq!(node.value("SELECT v FROM search WHERE search MATCH 'late'"), "late");
}

#[test]
fn new_orphans_are_refused_and_each_remedy_works() {
    let (desk, node) = backed_up(
        "CREATE TABLE users(id INTEGER PRIMARY KEY, boss REFERENCES users);
         CREATE TABLE documents(name TEXT COLLATE NOCASE, part, owner REFERENCES users, PRIMARY KEY (name, part));
         CREATE TABLE notes(name, part, FOREIGN KEY (name, part) REFERENCES documents);
         WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 6000) INSERT INTO users SELECT i, 1 FROM n;
         INSERT INTO documents SELECT 'd', id, id FROM users; INSERT INTO documents VALUES('old orphan', 1, -1)",
    );
    let run = |flags: &str| format!("rqctl restore run before.db --confirm 1 {flags}");
    let undo = |output: &str| desk.ok(&format!("{} --confirm 1", after(output, "To undo: ")));

    // Neither an old orphan nor a removed row without children is an obstacle.
    node.execute(r#"["INSERT INTO users VALUES(7000, 1)"]"#);
    for table in ["users", "documents"] {
        undo(&desk.ok(&run(&format!("--table {table}"))));
    }

    node.execute(r#"["INSERT INTO documents VALUES('it''s', 1, '7000'); INSERT INTO notes VALUES('IT''S', 1)"]"#);
    let orphans = "rows of documents without their parent in users";
    desk.expect("rqctl restore plan before.db --table users", 11, orphans);
    let output = desk.expect(&run("--table users"), 11, orphans);
    assert_eq!(node.value("SELECT max(id) FROM users"), 7000);
    let related = after(&output, "later changes, add ");
    assert_eq!(related, "--table documents --table notes");
    undo(&desk.ok(&run(&format!("--table users {related}"))));
    undo(&desk.expect(&run("--table users --fk=false"), 0, "does not hold"));
    desk.ok(&run("--table documents --as copy"));

    // The restored rows can be the orphans too.
    node.execute(
        r#"["DROP TABLE copy; DELETE FROM notes; DELETE FROM documents WHERE owner = 5999; DELETE FROM users WHERE id = 5999"]"#,
    );
    desk.expect(&run("--table documents"), 11, "add --table users\n");
    desk.ok(&format!("RQ_FK=false {}", run("--table documents")));

    // The undo of a repair brings its orphans back.
    undo(&desk.ok(&run("--table users")));
}

#[test]
fn keys_are_compared_with_all_their_bytes() {
    let (desk, node) = backed_up(
        "CREATE TABLE names(name TEXT PRIMARY KEY); CREATE TABLE people(name TEXT REFERENCES names);
         INSERT INTO names VALUES (CAST(x'4dfc' AS TEXT)), ('a' || char(0) || 'b'), ('Zoë');
         INSERT INTO people SELECT name FROM names",
    );
    let plan = |table: &str| format!("rqctl restore plan before.db --table {table}");
    desk.ok(&plan("names"));
    desk.ok(&plan("people"));

    for name in ["CAST(x'4dfd' AS TEXT)", "'a' || char(0) || 'c'"] {
        node.execute(&format!(
            r#"["INSERT INTO names VALUES ({name}); INSERT INTO people VALUES ({name})"]"#
        ));
        desk.expect(&plan("names"), 11, "rows of people without their parent in names");
        node.execute(&format!(r#"["DELETE FROM people WHERE name = {name}"]"#));
        desk.ok(&plan("names"));
    }

    // In UTF-16, the same names have other bytes.
    node.execute(
        r#"["DELETE FROM people WHERE name <> 'Zoë'; DELETE FROM names WHERE name <> 'Zoë'"]"#,
    );
    desk.ok(
        "sqlite3 utf16.db \"PRAGMA encoding = 'UTF-16'; CREATE TABLE names(name TEXT PRIMARY KEY);
             INSERT INTO names VALUES ('Zo' || char(235))\"",
    );
    desk.ok("rqctl restore plan utf16.db --table names");
}

#[test]
fn an_orphan_is_found_among_many_removed_rows() {
    let (desk, node) = backed_up(
        "CREATE TABLE users(name TEXT PRIMARY KEY); CREATE TABLE documents(owner REFERENCES users)",
    );
    // These fill exactly three pages, and the first two make a full search for children.
    node.execute(
        r#"["WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 15000) INSERT INTO users SELECT format('%080d', i) FROM n"]"#,
    );
    let plan = "rqctl restore plan before.db --table users";
    desk.ok(plan);
    for user in [1, 15000] {
        node.execute(&format!(
            r#"["DELETE FROM documents; INSERT INTO documents VALUES (format('%080d', {user}))"]"#
        ));
        desk.expect(plan, 11, "rows of documents without their parent in users");
    }
}
