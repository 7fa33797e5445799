//! A large write needs a fixed multiple of its size in memory. `external/small_memory.rs` has the same in a container.

use rq_tests::{Node, Random};
use serde_json::json;

const VALUE_BYTES: usize = 30 << 20;

/// The page cache, and buffers whose size does not depend on the request.
const FIXED_BYTES: usize = 50 << 20;

#[test]
fn the_peak_memory_of_a_write_is_a_small_multiple_of_its_size() {
    let (mut random, seed) = Random::from_environment(1);
    println!("RQ_SEED={seed}");
    let text = random.text(VALUE_BYTES);
    let sql = format!("INSERT INTO t VALUES ('{text}')");
    let pipeline = json!({ "requests": [{ "type": "execute", "stmt": { "sql": sql } }] });
    for (kind, path, body, copies) in [
        ("literal", "/db/execute", json!([sql]), 5),
        ("parameter", "/db/execute", json!([["INSERT INTO t VALUES (?)", text]]), 4),
        ("pipeline", "/v3/pipeline", pipeline, 6),
    ] {
        let node = Node::start();
        node.execute(r#"["CREATE TABLE t (a)"]"#);
        let before = node.peak_resident_bytes();
        assert_eq!(node.post(path, body.to_string()).status, 200);
        let growth = usize::try_from(node.peak_resident_bytes() - before).unwrap();
        println!("a {kind} took {} MiB", growth >> 20);
        assert!(growth < copies * VALUE_BYTES + FIXED_BYTES);
        assert_eq!(node.value("SELECT length(a) FROM t"), VALUE_BYTES);
    }
}
