//! A transaction's digest includes the errors of its statements, and tools parse the line number in
//! the error of a script. Those messages must keep their wording.

use rq_tests::Node;
use serde_json::json;

#[test]
fn errors_that_released_programs_hash_or_parse_keep_their_wording() {
    let node = Node::start();
    node.execute(r#"["CREATE TABLE t (a)"]"#);
    for (path, sql, message) in [
        ("/db/query", "DELETE FROM t", "attempt to change database via query operation"),
        (
            "/db/execute",
            "INSERT INTO t VALUES (?)",
            "not enough args to execute query: want 1 got 0",
        ),
        ("/db/execute", "SELECT 'a' REGEXP '('", "invalid REGEXP pattern: unclosed group"),
        (
            "/db/execute",
            "PRAGMA page_size = 512",
            "not authorized: PRAGMA page_size: the page size of a database is chosen when it is made",
        ),
        (
            "/db/execute",
            "SELECT load_extension('x')",
            "not authorized: function load_extension(): loads code of this node",
        ),
        (
            "/db/execute",
            "SELECT * FROM sqlite_dbpage",
            "not authorized: table sqlite_dbpage: its content would be that of one node",
        ),
        (
            "/db/execute",
            "CREATE VIRTUAL TABLE s USING dbstat",
            "not authorized: virtual tables of module dbstat",
        ),
    ] {
        let response = node.post(path, json!([sql]).to_string()).json();
        assert_eq!(response["results"][0]["error"], message, "{sql}");
    }

    let load = node.post("/db/load", "CREATE TABLE u (a); SELECT nope;").text();
    assert!(load.contains(r#""error":"line 1: no such column: nope"#), "{load}");
}
