//! `ALTER COLUMN … TO` on every route of a cluster, and in the tools. The script `alter_column` of
//! `rq-sqlite` tests the statement itself.

use std::fs;

use rq_tests::{Node, cluster::Cluster};
use serde_json::{Value, json};

use crate::desk::Desk;

const SCHEMA: &str = r#"[
    "CREATE TABLE item (id INTEGER PRIMARY KEY AUTOINCREMENT, code TEXT)",
    "CREATE INDEX by_code ON item (code)",
    "CREATE TABLE part (item REFERENCES item ON DELETE CASCADE)",
    "INSERT INTO item (code) VALUES ('007'), (NULL)",
    "INSERT INTO part VALUES (1)"
]"#;

const CODES: &str = "SELECT group_concat(quote(code) ORDER BY id) FROM item";

fn alter(definition: &str) -> String {
    format!("ALTER TABLE item ALTER COLUMN code TO code {definition}")
}

#[track_caller]
fn expect_default(node: &Node, default: usize) {
    let query = "SELECT dflt_value FROM pragma_table_info('item') WHERE name = 'code'";
    assert_eq!(node.value(query), default.to_string());
    assert_eq!(node.value("SELECT count(*) FROM part"), 1);
    assert_eq!(node.value("PRAGMA integrity_check"), "ok");
}

#[test]
fn every_route_alters_a_column_on_all_nodes() {
    let mut cluster = Cluster::builder(3).flags(["-fk"]).start();
    let node = cluster.node(cluster.a_follower());
    node.execute(SCHEMA);
    let statement = |number| alter(&format!("INT DEFAULT {number}"));
    let routes =
        ["/db/execute", "/db/execute?transaction", "/db/execute?queue&wait", "/db/request"];
    for (number, route) in routes.into_iter().enumerate() {
        node.post(route, json!([statement(number)]).to_string());
        expect_default(node, number);
    }

    let execute = |sql: &str| json!({ "type": "execute", "stmt": { "sql": sql } });
    for (number, begin) in ["BEGIN", "BEGIN IMMEDIATE", "BEGIN CONCURRENT"].into_iter().enumerate()
    {
        let mut baton = Value::Null;
        for (request, outcome) in [
            (execute(begin), "ok"),
            (execute("INSERT INTO item (code) VALUES (1)"), "ok"),
            (execute(&alter("NOT NULL")), "error"),
            (json!({ "type": "describe", "sql": statement(number) }), "ok"),
            (execute(&statement(number)), "ok"),
            (execute("INSERT INTO item DEFAULT VALUES"), "ok"),
            (execute("COMMIT"), "ok"),
        ] {
            let body = json!({ "baton": baton, "requests": [request] }).to_string();
            let mut response = node.post("/v2/pipeline", &body).json();
            assert_eq!(response["results"][0]["type"], outcome, "{begin}, {request}: {response}");
            baton = response["baton"].take();
        }
        expect_default(node, number);
    }
    assert_eq!(node.value(CODES), "7,NULL,1,0,1,1,1,2");

    // A script that begins with VACUUM runs on a copy of the database.
    let mut desk = Desk::new();
    desk.connect(node);
    for (number, prefix) in ["", "VACUUM;"].into_iter().enumerate() {
        let load = |sql: String, code, text| {
            fs::write(desk.path("script.sql"), format!("{prefix}\n{sql};")).unwrap();
            desk.expect("rqctl load script.sql --yes", code, text);
        };
        load(statement(number), 0, "");
        load(alter("NOT NULL"), 3, "item.code; existing rows do not fit");
        expect_default(node, number);
    }
    cluster.assert_equal_images();
}

#[test]
fn the_change_is_rehearsed_listed_and_undone() {
    let (node, mut desk) = (Node::start(), Desk::new());
    node.execute(SCHEMA);
    desk.connect(&node);
    let rehearse = |definition, code, text| {
        fs::write(desk.path("migration.sql"), alter(definition)).unwrap();
        desk.expect("rqctl rehearse migration.sql", code, text);
    };
    rehearse("TEXT DEFAULT 'none'", 0, "'none'");
    rehearse("TEXT COLLATE NOCASE", 8, "changed code TEXT to code TEXT COLLATE NOCASE");
    rehearse("TEXT NOT NULL", 3, "existing rows do not fit");
    assert_eq!(node.value(CODES), "'007',NULL");

    desk.ok(&format!("rqsh -c '{}'", alter("INTEGER")));
    let id = node.get("/db/history?limit=1").json()["writes"][0]["id"].take();
    node.execute(r#"["INSERT INTO item (code) VALUES (8)"]"#);
    assert_eq!(node.value(CODES), "7,NULL,8");
    let history = desk.expect("rqctl history --schema", 0, "INTEGER");
    assert!(!history.contains("rq_alter_column"), "{history}");

    desk.ok(&format!("rqctl undo {0} --confirm={0}", id.as_str().unwrap()));
    assert_eq!(node.value(CODES), "'007',NULL,'8'");
    assert_eq!(node.value("SELECT count(*) FROM part"), 1);
}
