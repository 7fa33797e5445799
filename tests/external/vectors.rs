//! Vector search with sqlite-vec, from its makers' package: the manual's recipe, and every tool
//! that must know which tables belong to a vector table.

use std::{
    fs,
    io::{BufRead as _, BufReader, Write as _},
    net::TcpStream,
};

use rq_tests::{Node, cluster::Cluster, manual, wait_until};
use serde_json::{Value, json};

use crate::{
    Suite,
    clients::{need_python, place},
    desk::{Desk, after},
};

/// A vector table with every kind of column, and so with every kind of shadow table. Deleting its
/// first chunk leaves a gap in the rowids of those. The other tables are ordinary.
const SCHEMA: [&str; 6] = [
    "CREATE VIRTUAL TABLE [My Items] USING vec0(id TEXT PRIMARY KEY, tenant INTEGER PARTITION KEY,
         first float[2], second float[2], genre TEXT, +body TEXT, chunk_size=8)",
    "WITH RECURSIVE numbers(n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM numbers WHERE n < 20)
     INSERT INTO [My Items] SELECT 'item ' || n, 1, json_array(n, 0), json_array(0, n),
         'a genre with a long name', 'body ' || n FROM numbers",
    "DELETE FROM [My Items] WHERE CAST(substr(id, 6) AS INTEGER) <= 8",
    "CREATE TABLE [My Items_archive] (id INTEGER PRIMARY KEY, text)",
    "CREATE TABLE last (id INTEGER PRIMARY KEY)",
    "INSERT INTO [My Items_archive] VALUES (1, 'archived')",
];

/// A search that reads all shadow tables of `My Items`. Its result is `body 12`.
const SEARCH: &str = "SELECT body FROM [My Items] WHERE second MATCH '[0, 12.2]' AND k = 1 \
    AND tenant = 1 AND genre = 'a genre with a long name' AND vec_length(first) = 2";

/// The tests of this module.
pub(crate) fn suites() -> Vec<Suite> {
    vec![Suite { name: "vectors::sqlite_vec", need: || need_python("sqlite_vec"), run: sqlite_vec }]
}

fn sqlite_vec() {
    let mut desk = Desk::new();
    let flags = install_as_in_the_manual(&desk);
    let mut cluster = Cluster::builder(3)
        .flags(flags.clone())
        .flags(["-record-changes", "-archive", &desk.name("archive")])
        .replicas(1)
        .prepare();
    for member in 0..3 {
        cluster.launch(member);
    }
    for member in 0..3 {
        cluster.wait_ready(member);
    }
    let node = cluster.node(cluster.wait_leader_among(&[0, 1, 2]));
    desk.connect(node);

    search_as_in_the_manual(&desk);
    node.execute(&json!(SCHEMA).to_string());
    assert_eq!(node.value(SEARCH), "body 12");
    the_change_stream_invents_no_deletion(node);
    desk.ok("rqctl backup create whole.db");
    desk.ok("rqctl backup drill whole.db --extensions-path vec0.so");

    dumps_have_the_vectors(&desk, &flags);
    exclusions_keep_the_vectors(&desk);
    a_rehearsal_notices_lost_vectors(&desk);
    assert_eq!(node.value(SEARCH), "body 12");
    the_script_of_a_diff_loads(&desk, node);
    only_the_whole_database_is_restored(&desk, node);
    the_advice_of_undo_brings_vectors_back(&desk, node);

    // A new node receives the vectors, and applies later writes as the others do.
    cluster.launch(3);
    cluster.wait_ready(3);
    cluster.node(3).execute(r#"["DELETE FROM [My Items] WHERE id = 'item 12'"]"#);
    cluster.wait_settled();
    let found = cluster.node(3).post("/db/query?level=none", json!([SEARCH]).to_string()).json();
    assert_eq!(found["results"][0]["values"], json!([["body 13"]]));
    cluster.assert_equal_images();
}

/// Runs the manual's installation, and returns the flags with which the manual starts a node. The
/// pinned version is in the virtual environment already, so `pip` downloads nothing.
fn install_as_in_the_manual(desk: &Desk) -> [String; 2] {
    let programs = place("sqlite_vec").join("venv/bin");
    let commands = manual::block_with("sql", "sh", "pip install").join("\n");
    desk.ok(&format!("export PATH='{}':$PATH\n{commands}", programs.display()));

    let start = manual::block_with("sql", "sh", "rqd -extensions-path").concat();
    let words: Vec<_> = start.split(' ').collect();
    [words[1].to_owned(), desk.name(words[2])]
}

fn search_as_in_the_manual(desk: &Desk) {
    let recipe = manual::block_with("sql", "sql", "USING vec0").join("\n");
    fs::write(desk.path("recipe.sql"), recipe).unwrap();
    let shown = manual::block_with("sql", "text", "north").join("\n");
    assert_eq!(desk.ok("rqsh <recipe.sql"), shown);
    desk.expect("rqctl manual sql", 0, "sqlean's `uuid7()`");
}

/// sqlite-vec writes to blobs incrementally, which SQLite's hook reports as a deletion.
fn the_change_stream_invents_no_deletion(node: &Node) {
    let insert = "INSERT INTO embeddings (vector, title) VALUES ('[-1, 0]', 'west')";
    node.execute(&json!([insert, "INSERT INTO last VALUES (1)"]).to_string());
    let mut stream = TcpStream::connect(node.http_addr()).unwrap();
    stream.write_all(b"GET /db/changes?since=1 HTTP/1.0\r\n\r\n").unwrap();
    let mut lines = BufReader::new(stream).lines().map(Result::unwrap);
    let entry = lines.find(|line| line.contains(r#""table":"last""#)).unwrap();
    assert!(!entry.contains("DELETE"), "{entry}");
}

fn dumps_have_the_vectors(desk: &Desk, flags: &[String; 2]) {
    for (file, options, has_other_tables) in
        [("some.sql", "--tables 'MY items'", false), ("all.sql", "", true)]
    {
        desk.ok(&format!("rqctl backup create {file} --format sql {options}"));
        desk.ok(&format!("rqctl backup verify {file}"));
        let dump = fs::read_to_string(desk.path(file)).unwrap();
        assert_eq!(dump.contains("'archived'"), has_other_tables, "{file}");

        let target = Node::builder().flags(flags.clone()).start();
        desk.ok(&format!("rqctl --host {} load {file} --yes", target.http_addr()));
        assert_eq!(target.value(SEARCH), "body 12", "{file}");
    }
}

fn exclusions_keep_the_vectors(desk: &Desk) {
    for option in ["--exclude-table", "--exclude-rows"] {
        let create = format!("rqctl backup create none.db {option}");
        desk.expect(&format!("{create} 'my items'"), 1, "needs an extension");
        desk.expect(&format!("{create} 'My Items_vector_chunks01'"), 9, "no table named");
    }

    desk.ok("rqctl backup create part.db --exclude-rows 'My Items_archive'");
    assert_eq!(desk.ok("rqctl diff whole.db part.db -o name 2>/dev/null"), "My Items_archive");
    fs::write(desk.path("check.sql"), format!("SELECT ({SEARCH}) = 'body 12';")).unwrap();
    desk.ok("rqctl backup drill part.db --extensions-path vec0.so --check check.sql");
}

fn a_rehearsal_notices_lost_vectors(desk: &Desk) {
    let create = "CREATE VIRTUAL TABLE copied USING vec0(vector float[2]);
        INSERT INTO copied (vector) SELECT vector FROM embeddings;";
    for (migration, options, code, text) in [
        (create, "", 0, "Verdict: passed"),
        ("INSERT INTO embeddings (vector) VALUES ('[2, 2]');", "", 0, "Verdict: passed"),
        ("UPDATE embeddings SET vector = '[2, 2]';", "", 8, "vectors changed in 1 row"),
        ("DELETE FROM [My Items] WHERE id = 'item 12';", "", 8, "My Items_rowids lost 1 row"),
    ] {
        fs::write(desk.path("migration.sql"), migration).unwrap();
        let rehearse = format!("rqctl rehearse migration.sql --extensions-path vec0.so {options}");
        desk.expect(&rehearse, code, text);
    }
}

/// The script repairs the ordinary table, and says that it leaves the vectors as they are.
fn the_script_of_a_diff_loads(desk: &Desk, node: &Node) {
    let changes = [
        "DELETE FROM [My Items_archive]",
        "DELETE FROM [My Items] WHERE id = 'item 12'",
        "DROP TABLE embeddings",
        "CREATE VIRTUAL TABLE newer USING vec0(vector float[2])",
    ];
    node.execute(&json!(changes).to_string());
    desk.expect("rqctl diff whole.db --table 'my items' --exit-code", 13, "My Items_rowids");
    let warnings =
        desk.expect("rqctl diff cluster whole.db --sql >back.sql", 0, "rows of My Items differ");
    assert!(warnings.contains("rows of embeddings differ"), "{warnings}");

    desk.ok("rqctl load back.sql --yes");
    assert_eq!(node.value("SELECT text FROM [My Items_archive]"), "archived");
    assert_eq!(node.value(SEARCH), "body 13");
    assert_eq!(node.value("SELECT count(*) FROM embeddings"), 0);
    assert_eq!(node.value("SELECT count(*) FROM sqlite_schema WHERE name LIKE 'newer%'"), 0);
}

fn only_the_whole_database_is_restored(desk: &Desk, node: &Node) {
    let plan = desk.ok("rqctl restore plan whole.db -o json 2>/dev/null");
    let plan: Value = serde_json::from_str(&plan).unwrap();
    let summary =
        |table: &Value| json!([table["name"], table["rows_in_copy"], table["in_cluster"]]);
    let tables: Value = plan["tables"].as_array().unwrap().iter().map(summary).collect();
    let expected = json!([
        ["My Items", null, true],
        ["My Items_archive", 1, true],
        ["embeddings", null, true],
        ["last", 1, true]
    ]);
    assert_eq!(tables, expected);

    let restore = "rqctl restore run whole.db";
    desk.expect(&format!("{restore} --table embeddings"), 8, "needs an extension");
    desk.expect(&format!("{restore} --table embeddings_vector_chunks00"), 9, "has no table");

    // A trigger that uses the vector table cannot be checked, and is not called broken.
    let trigger = "CREATE TRIGGER forget AFTER DELETE ON last BEGIN
        DELETE FROM embeddings WHERE rowid = old.id; DELETE FROM [My Items_archive]; END";
    node.execute(&json!([trigger]).to_string());
    let plan = "rqctl restore plan whole.db --table 'My Items_archive'";
    desk.expect(plan, 0, "it uses embeddings, which needs an extension");

    run_confirmed(desk, &format!("{restore} --table 'My Items_archive'"));
    run_confirmed(desk, restore);
    assert_eq!(node.value(SEARCH), "body 12");
}

fn the_advice_of_undo_brings_vectors_back(desk: &Desk, node: &Node) {
    let refusal_of = |statements: &[&str]| {
        wait_until("the database is archived", || desk.run("rqctl diff --exit-code").0 == 0);
        node.execute(&json!(statements).to_string());
        let undo = "rqctl undo $(rqctl history --limit 1 -o name --quiet) --yes";
        let refusal = desk.expect(undo, 11, "cannot be undone");
        assert!(!refusal.contains("vector_chunks"), "{refusal}");
        refusal
    };

    // The second statement deletes whole chunks, which the history records as ordinary rows.
    for delete in ["DELETE FROM [My Items] WHERE id = 'item 12'", "DELETE FROM [My Items]"] {
        let refusal = refusal_of(&[delete]);
        desk.expect(after(&refusal, "changed since: "), 0, "My Items_rowids");
        run_confirmed(desk, after(&refusal, "all later writes: "));
        assert_eq!(node.value(SEARCH), "body 12", "{delete}");
    }

    // The ordinary table of a write can still be reverted.
    let refusal = refusal_of(&["DELETE FROM embeddings", "DELETE FROM [My Items_archive]"]);
    assert!(refusal.contains("This brings the whole database back"), "{refusal}");
    run_confirmed(desk, after(&refusal, "only the rows of My Items_archive, run: "));
    assert_eq!(node.value("SELECT text FROM [My Items_archive]"), "archived");

    node.execute(r#"["INSERT INTO embeddings (vector) VALUES ('[1, 1]')"]"#);
    let refusal = refusal_of(&["DROP TABLE embeddings"]);
    assert!(!refusal.contains("--table") && !refusal.contains("single tables"), "{refusal}");
    desk.expect(after(&refusal, "changed since: "), 0, "table embeddings dropped");
}

/// Runs a command, and again with the confirmation if it asks for one.
fn run_confirmed(desk: &Desk, command: &str) {
    let (code, output) = desk.run(&format!("{command} --yes"));
    if code != 0 {
        desk.ok(&format!("{command} --yes --confirm={}", after(&output, "--confirm=")));
    }
}
