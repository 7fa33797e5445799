//! A revalidation repeats a query only if something that the query reads may have changed.

use super::{
    concurrent::begin,
    transactions::{BUSY_SNAPSHOT, three_nodes},
};
use crate::testing::simulator::node::done;

#[tokio::test(start_paused = true)]
async fn a_slow_query_is_repeated_only_after_its_table_has_changed() {
    let (cluster, [leader, follower, _]) = three_nodes(|_| {}).await;
    let fill = "WITH n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 500) \
                INSERT INTO other SELECT i FROM n";
    done(&leader, &[fill]).await;
    // Repeating this query exceeds the budget of a concurrent transaction.
    let slow = "SELECT sum(a.x * b.x) FROM other a, other b";
    let insert = "INSERT INTO t DEFAULT VALUES";
    for (write, fallbacks) in [(insert, 0), ("UPDATE other SET x = x", 1)] {
        let mut client = begin(&follower, &[slow]).await;
        for sql in [insert, "COMMIT"] {
            done(&leader, &[write]).await;
            client.run(&[sql]).await;
        }
        assert_eq!(follower.transaction_counters().lock_fallbacks.get(), fallbacks);
    }
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn an_indirect_change_of_a_result_is_a_conflict() {
    let (cluster, [leader, ..]) = three_nodes(|_| {}).await;
    let schema = [
        "CREATE TABLE source (x); CREATE TABLE copy (x); CREATE INDEX copy_x ON copy (x)",
        "CREATE TRIGGER copying AFTER INSERT ON source WHEN NOT EXISTS (SELECT 1 FROM t) \
         BEGIN INSERT INTO copy VALUES (new.x); END",
        "CREATE VIRTUAL TABLE search USING fts5 (text); CREATE VIEW constant AS SELECT 1",
    ];
    done(&leader, &schema).await;
    let (insert, unrelated) = ("INSERT INTO source VALUES (1)", "INSERT INTO other VALUES (1)");
    let count = "SELECT count(*) FROM copy WHERE x = 1";
    for (statements, write) in [
        ([count, unrelated], insert),
        ([count, unrelated], "DELETE FROM copy"),
        // The transaction's own trigger no longer fires.
        ([insert, count], "INSERT INTO t VALUES (1)"),
        ([unrelated, "SELECT last_insert_rowid()"], unrelated),
        (["SELECT * FROM search", unrelated], "INSERT INTO search VALUES ('a')"),
        (["SELECT * FROM search_content", unrelated], "INSERT INTO search VALUES ('b')"),
        (["SELECT * FROM pragma_user_version", unrelated], "PRAGMA user_version = 1"),
        (
            ["SELECT * FROM constant", unrelated],
            "DROP VIEW constant; CREATE VIEW constant AS SELECT 2",
        ),
    ] {
        let mut client = begin(&leader, &statements).await;
        done(&leader, &[write]).await;
        assert_eq!(client.code("COMMIT").await, BUSY_SNAPSHOT, "{statements:?}, {write}");
    }
    cluster.close().await;
}
