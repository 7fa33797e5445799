//! Scripts whose statements share requests.

use serde_json::json;

use super::{Stream, metric, summary, with_table};
use crate::harness::Fixture;

const STATE: &str =
    "SELECT last_insert_rowid(), changes(), total_changes(), group_concat(id) FROM t";

fn sequence(stream: &mut Stream<'_>, sql: &str) -> String {
    summary(&stream.one(json!({ "type": "sequence", "sql": sql })))
}

fn inserts(count: usize) -> String {
    "INSERT INTO t (v) VALUES (NULL);\n".repeat(count)
}

#[test]
fn inserts_share_an_entry_and_a_transaction_runs_once() {
    let fixture = with_table(|_| {});
    let mut stream = Stream::new(&fixture);
    let script =
        format!("{0} BEGIN; {0} SELECT 1; DELETE FROM t WHERE id = 1; COMMIT; {0}", inserts(50));
    let before = metric(&fixture, "rq_raft_last_log_index");
    assert_eq!(sequence(&mut stream, &script), "-");
    assert_eq!(metric(&fixture, "rq_raft_last_log_index") - before, 3);
    // Only an interactive transaction, which repeats its statements at COMMIT, is counted.
    assert_eq!(metric(&fixture, "rq_transactions_committed_total"), 0);
    assert_eq!(stream.run("SELECT last_insert_rowid(), changes(), count(*) FROM t"), "150,1,149");
    assert!(stream.is_autocommit());
}

#[test]
fn a_script_has_the_effects_of_its_single_statements() {
    let fixture = Fixture::start_without_node(|_| {});
    fixture.open_node_with(|options| options.budget.steps = 100_000);
    let schema = "DROP TABLE IF EXISTS t;
        CREATE TABLE t (id INTEGER PRIMARY KEY, parent REFERENCES t DEFERRABLE INITIALLY DEFERRED, work);
        CREATE TRIGGER busy AFTER INSERT ON t BEGIN
            SELECT count(*) FROM (WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < new.work)
                SELECT i FROM n);
        END";
    for (verb, values) in [
        ("INSERT", "(9, 1, 0)"),
        ("INSERT", "(9, 4, 0)"),
        ("INSERT", "(9, 99, 0)"),
        ("INSERT", "(9, 1, 100000)"),
        ("INSERT", "(9, 1)"),
        ("INSERT", "(9, 1, ?)"),
        ("INSERT OR FAIL", "(NULL, 1, 0), (1, 1, 0)"),
        ("INSERT OR ROLLBACK", "(9, 1, 0), (1, 1, 0)"),
    ] {
        for (is_transaction, work) in [(false, 2500), (true, 0)] {
            let insert = |id| format!("{verb} INTO t VALUES ({id}, NULL, {work});");
            let mut script = [1, 2, 3].map(insert).to_vec();
            script.extend([format!("{verb} INTO t VALUES {values};"), insert(4)]);
            if is_transaction {
                script.insert(0, "BEGIN;".to_owned());
                script.push("COMMIT;".to_owned());
            }

            let [alone, together] = [script.clone(), vec![script.concat()]].map(|parts| {
                assert_eq!(sequence(&mut Stream::new(&fixture), schema), "-");
                let mut stream = Stream::new(&fixture);
                stream.all(&["PRAGMA foreign_keys = ON"]);
                let error =
                    parts.iter().map(|part| sequence(&mut stream, part)).find(|it| it != "-");
                let effect = (error, stream.is_autocommit(), stream.run(STATE));
                stream.run("ROLLBACK");
                effect
            });
            assert_eq!(together, alone, "{script:?}");
        }
    }
}
