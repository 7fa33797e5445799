//! The history reads rows in place. A debug build compares each such value with the one from
//! SQLite's own functions, so this test only has to supply the unusual values and tables.

use std::sync::Arc;

use crate::{changes::RecordingListener, harness::Engine};

const VALUES: &str = "(NULL), (0), (1), (-1), (70000), (1 << 40), (-9223372036854775807), (2.0), \
    (-0.0), (1e999), (''), ('7'), ('é' || char(0) || 'x'), (x''), (x'00ff'), (zeroblob(9)), \
    (printf('%.*c', 200, 'a')), (printf('%.*c', 9000, 'b'))";

#[test]
fn recording_any_value_in_any_table_changes_no_page() {
    let many_columns: Vec<_> =
        (0..70).map(|number| format!("c{number} DEFAULT {number}")).collect();
    let wide = format!("(id INTEGER PRIMARY KEY, a, {}, b)", many_columns.join(", "));
    let (mut recording, mut plain) = (Engine::new(), Engine::new());
    recording.tell(Arc::new(RecordingListener::default()));
    for definition in [
        "(id, a, b)",
        "(a REAL, id INTEGER PRIMARY KEY, b TEXT)",
        "(id INTEGER PRIMARY KEY, a INTEGER, b REAL, c REAL AS (b) STORED)",
        "(id INTEGER PRIMARY KEY, v AS (a), a NUMERIC, b BLOB)",
        "(a REAL, b, id PRIMARY KEY) WITHOUT ROWID",
        wide.as_str(),
    ] {
        let create = format!("CREATE TABLE t {definition}");
        let insert = format!(
            "INSERT INTO t (id, a, b) SELECT row_number() OVER (), column1, column1 FROM (VALUES {VALUES})"
        );
        for engine in [&mut recording, &mut plain] {
            engine.execute(&[
                create.as_str(),
                insert.as_str(),
                "UPDATE t SET a = b, b = a",
                "ALTER TABLE t ADD COLUMN late REAL DEFAULT 5",
                "UPDATE t SET id = id + 100, a = zeroblob(3) WHERE id % 3 = 0",
                "UPDATE t SET b = 3, late = a WHERE id % 3 = 1",
                "DELETE FROM t WHERE id % 2 = 0",
                "DROP TABLE t",
            ]);
        }
        assert!(recording.image().differing_pages(&plain.image()).is_empty(), "{definition}");
    }
}
