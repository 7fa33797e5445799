//! Concurrent transactions whose SQL depends on the order of generated IDs.

use std::time::Duration;

use rq_sql::Value;
use rusqlite::Connection;
use tokio::time::sleep;

use super::{
    concurrent::{begin, commit_together, value},
    transactions::{BUSY_SNAPSHOT, Client, three_nodes},
};
use crate::{
    Node, SessionError,
    testing::simulator::{cluster::address, node::done, seeded::Seeded},
};

const SCHEMA: [&str; 9] = [
    "CREATE TABLE accounts (name PRIMARY KEY, version) WITHOUT ROWID",
    "CREATE TABLE ledger (id INTEGER PRIMARY KEY, account, tag, previous)",
    "CREATE INDEX ledger_account ON ledger (account)",
    "CREATE TABLE outbox (id INTEGER PRIMARY KEY AUTOINCREMENT, account, tag)",
    "CREATE TABLE orders (id INTEGER PRIMARY KEY, tag)",
    "CREATE TABLE lines (parent, tag)",
    "CREATE TRIGGER published AFTER UPDATE ON accounts WHEN new.version LIKE 'publish%' BEGIN \
     INSERT INTO outbox (account, tag) VALUES (new.name, new.version); END",
    "CREATE VIEW newest AS SELECT max(id) AS id, tag FROM orders",
    "INSERT INTO accounts VALUES (0, ''), (1, '')",
];

/// The kinds of transactions, in families that share a table. `#` becomes an account, and `$` a
/// unique tag. Each query returns one text.
const FAMILIES: [&[&[&str]]; 3] = [
    &[
        &["INSERT INTO ledger VALUES (NULL, #, $, \
           (SELECT tag FROM ledger WHERE account = # ORDER BY id DESC LIMIT 1))"],
        &[
            "INSERT INTO ledger (account, tag) VALUES (#, $)",
            "UPDATE ledger AS own SET previous = (SELECT tag FROM ledger WHERE account = # \
             AND id < own.id ORDER BY id DESC) WHERE id = last_insert_rowid()",
        ],
    ],
    &[
        &["UPDATE accounts SET version = 'publish' || $ WHERE name = #"],
        &[
            "UPDATE accounts SET version = '' WHERE name = #",
            "INSERT INTO outbox VALUES (NULL, #, $)",
        ],
        &[
            "SELECT quote(tag) FROM (SELECT max(id), tag FROM outbox)",
            "INSERT INTO lines VALUES (0, $)",
        ],
    ],
    &[
        &[
            "INSERT INTO orders (tag) VALUES ($)",
            "INSERT INTO lines VALUES (last_insert_rowid(), $)",
        ],
        &["INSERT INTO orders (tag) VALUES ($)", "INSERT INTO lines SELECT id, $ FROM newest"],
        &["INSERT INTO orders (tag) VALUES ($)", "SELECT tag FROM newest"],
        &["INSERT INTO orders SELECT coalesce(max(id), 0) + 9, $ FROM orders"],
    ],
];

/// All rows, with tags in place of IDs. The rows of each account are in the order of their IDs.
const CONTENT: &str = "SELECT concat_ws(char(10), \
    (SELECT group_concat(version) FROM accounts), \
    (SELECT group_concat(concat(tag, '<', previous) ORDER BY account, id) FROM ledger), \
    (SELECT group_concat(tag ORDER BY account, id) FROM outbox), \
    (SELECT group_concat(tag ORDER BY tag) FROM orders), \
    (SELECT group_concat(concat(l.tag, '>', o.tag) ORDER BY l.tag) \
     FROM lines l LEFT JOIN orders o ON id = parent))";

/// Generates a script that copies the tables with IDs.
const DUMP: &str = "SELECT concat(group_concat(format('INSERT INTO %s;', line), '')) FROM ( \
    SELECT format('ledger VALUES (%d, %d, %Q, %Q)', id, account, tag, previous) AS line FROM ledger \
    UNION ALL SELECT format('outbox VALUES (%d, %d, %Q)', id, account, tag) FROM outbox \
    UNION ALL SELECT format('orders VALUES (%d, %Q)', id, tag) FROM orders \
    UNION ALL SELECT format('lines VALUES (%d, %Q)', parent, tag) FROM lines)";
const CLEAR: &str = "DELETE FROM ledger; DELETE FROM outbox; DELETE FROM orders; DELETE FROM lines";

/// Begins a transaction of a kind that has never conflicted, and so waits for no other.
async fn begin_new_kind(node: &Node) -> Client {
    let conflicts = node.transaction_counters().conflicts.get();
    begin(node, &[&format!("SELECT 1 AS kind{conflicts}")]).await
}

struct OpenTransaction {
    client: Client,
    statements: Vec<String>,
    /// The value that each statement so far has returned.
    results: Vec<Option<Value>>,
}

/// Runs a committed transaction on plain SQLite, which generates its own IDs, and compares results
/// and rows. Then gives that database the IDs of the node.
async fn check_commit(oracle: &Connection, node: &Node, transaction: &OpenTransaction) {
    let run = |sql: &str| {
        let mut statement = oracle.prepare(sql).unwrap();
        let mut rows = statement.query([]).unwrap();
        rows.next().unwrap().map(|row| row.get::<_, String>(0).unwrap())
    };
    let text_of = async |sql| match value(node, sql).await {
        Value::Text(bytes) => String::from_utf8(bytes).unwrap(),
        other => panic!("{other:?} is not a text"),
    };
    for (sql, result) in transaction.statements.iter().zip(&transaction.results) {
        assert_eq!(*result, run(sql).map(|text| Value::Text(text.into())), "{sql}");
    }
    assert_eq!(Some(text_of(CONTENT).await), run(CONTENT), "{:?}", transaction.statements);
    oracle.execute_batch(&format!("{CLEAR}; {}", text_of(DUMP).await)).unwrap();
}

#[tokio::test(start_paused = true)]
async fn each_commit_has_the_effect_that_it_has_in_sqlite() {
    let seed = std::env::var("RQ_SEED").map_or(1, |seed| seed.parse().unwrap());
    eprintln!("RQ_SEED={seed}");
    let chance = Seeded::new(seed, 0);
    let below = |limit: usize| usize::try_from(chance.next() % limit as u64).unwrap();
    let (cluster, nodes) = three_nodes(|_| {}).await;
    let oracle = Connection::open_in_memory().unwrap();
    oracle.execute_batch(&SCHEMA.join(";")).unwrap();
    done(&nodes[0], &SCHEMA).await;
    let (mut commits, mut conflicts) = (0, 0);
    for (round, family) in FAMILIES.iter().cycle().take(60).enumerate() {
        let mut open = Vec::new();
        for number in 0..4 {
            let (account, tag) = (below(2).to_string(), format!("'t{round}.{number}'"));
            let fill = |sql: &&str| sql.replace('#', &account).replace('$', &tag);
            open.push(OpenTransaction {
                client: begin_new_kind(&nodes[below(3)]).await,
                statements: family[below(family.len())].iter().map(fill).collect(),
                results: Vec::new(),
            });
        }
        while !open.is_empty() {
            let mut transaction = open.swap_remove(below(open.len()));
            let next = transaction.statements.get(transaction.results.len());
            match transaction.client.try_run(next.map_or("COMMIT", String::as_str)).await {
                Ok(output) if next.is_some() => {
                    transaction.results.push(output.rows.rows.concat().pop());
                    open.push(transaction);
                }
                Ok(_) => {
                    check_commit(&oracle, &nodes[0], &transaction).await;
                    commits += 1;
                }
                Err(SessionError::Aborted(error)) if error.is_conflict() => conflicts += 1,
                Err(error) => panic!("{error}"),
            }
        }
    }
    assert!(commits > 120 && conflicts > 20, "{commits} commits, {conflicts} conflicts");
    cluster.close().await;
}

const EVENTS: &str = "CREATE TABLE events (id INTEGER PRIMARY KEY AUTOINCREMENT, \
    who TEXT COLLATE NOCASE, at, code UNIQUE, parent REFERENCES t)";
const OWN_EVENT: &str = "INSERT INTO events (who, at) VALUES ('ann', 1)";
const OTHER_EVENT: &str = "INSERT INTO events (who, at, code) VALUES ('bob', 5, 'b')";

/// Commits a transaction after an ordinary write. Returns its error, or an empty text.
async fn overtake(node: &Node, statements: &[&str], write: &[&str]) -> String {
    let mut client = begin_new_kind(node).await;
    client.run(statements).await;
    done(node, write).await;
    let error = client.try_run("COMMIT").await.err();
    done(node, &["DELETE FROM events"]).await;
    error.map(|error| error.to_string()).unwrap_or_default()
}

#[tokio::test(start_paused = true)]
async fn a_search_conflicts_only_if_it_could_match_an_overtaking_row() {
    let (cluster, [leader, ..]) = three_nodes(|_| {}).await;
    let indexes =
        "CREATE INDEX by_time ON events (who, at DESC); CREATE INDEX by_sum ON events (at + 1)";
    done(&leader, &[EVENTS, indexes]).await;
    for (search, conflicts) in [
        ("SELECT count(*) FROM events WHERE who = 'ann'", false),
        ("SELECT count(*) FROM events WHERE who IN ('ann', 'cy') AND at > 0", false),
        ("SELECT count(*) FROM events WHERE who = 'bob' AND at = 4", false),
        ("SELECT count(*) FROM events WHERE at + 1 = 2", false),
        ("SELECT count(*) FROM events WHERE id = last_insert_rowid()", false),
        ("SELECT 'a' IN (SELECT code FROM events) AND 0", false),
        ("SELECT count(*) FROM events WHERE who = 'BOB' AND at < 3", true),
        ("SELECT count(*) FROM events WHERE who > 'x'", true),
        ("SELECT count(*) FROM events WHERE at + 1 = 6 AND id < 0", true),
        ("SELECT count(*) FROM events WHERE id < 0", true),
        ("SELECT count(*) FROM events WHERE parent = 7", true),
        ("SELECT count(*) FROM events", true),
        ("SELECT max(id) FROM events", true),
        ("SELECT 1 WHERE 'b' IN (SELECT code FROM events)", true),
        ("SELECT seq FROM sqlite_sequence", true),
    ] {
        // The client does not see the result, which therefore causes no conflict by itself.
        let hidden = format!("INSERT INTO other VALUES (({search}))");
        for statements in [[OWN_EVENT, &hidden], [&hidden, OWN_EVENT]] {
            let error = overtake(&leader, &statements, &[OTHER_EVENT]).await;
            assert_eq!(error.is_empty(), !conflicts, "{statements:?}: {error}");
            assert_eq!(error.contains("in events, where this transaction searches"), conflicts);
        }
    }
    // The foreign key makes this DELETE scan the events.
    let constraint = [OWN_EVENT, "INSERT INTO t VALUES (1)", "DELETE FROM t"];
    assert_eq!(overtake(&leader, &constraint, &[OTHER_EVENT]).await, "");
    let query = "SELECT 1 FROM events WHERE who = 'bob' AND at < 3";
    assert!(overtake(&leader, &[query, OWN_EVENT], &[OTHER_EVENT]).await.contains("searches"));
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_row_that_two_writes_change_first_orders_their_ids() {
    let (cluster, [leader, ..]) = three_nodes(|_| {}).await;
    done(&leader, &[EVENTS]).await;
    for table in [
        "TABLE shared (k INTEGER PRIMARY KEY, v)",
        "TABLE shared (k UNIQUE, v)",
        "TABLE shared (v, k TEXT PRIMARY KEY) WITHOUT ROWID",
        "VIRTUAL TABLE shared USING fts5 (k, v)",
    ] {
        let rows = "INSERT INTO shared (k, v) VALUES (1, 0), (2, 0)";
        done(&leader, &["DROP TABLE IF EXISTS shared", &format!("CREATE {table}"), rows]).await;
        let update = "UPDATE shared SET v = v WHERE k = 1";
        let write = [update, OTHER_EVENT];
        for (statements, conflicts) in [
            ([update, OWN_EVENT], true),
            (["DELETE FROM shared WHERE k = 1", OWN_EVENT], true),
            (["DELETE FROM shared", OWN_EVENT], true),
            ([OWN_EVENT, update], false),
            (["UPDATE shared SET v = v WHERE k = 2", OWN_EVENT], false),
        ] {
            let error = overtake(&leader, &statements, &write).await;
            assert_eq!(error.is_empty(), !conflicts, "{table}, {statements:?}: {error}");
            assert_eq!(error.contains("has also changed a row"), conflicts);
        }
    }
    // An upsert that updates leaves its ID unused.
    let upsert = "INSERT INTO events (code) VALUES ('b') ON CONFLICT DO UPDATE SET at = at + 1";
    done(&leader, &[OTHER_EVENT]).await;
    assert_eq!(overtake(&leader, &[upsert], &[upsert, OWN_EVENT]).await, "");
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_key_that_is_deleted_and_stored_again_is_the_same_row() {
    let (cluster, [leader, ..]) = three_nodes(|_| {}).await;
    done(&leader, &[EVENTS, "CREATE TABLE settings (k TEXT PRIMARY KEY, v)"]).await;
    let upsert = "INSERT INTO settings VALUES ('a', 1) ON CONFLICT DO UPDATE SET v = 1";
    let replace = "REPLACE INTO settings VALUES ('a', 1)";
    let delete = "DELETE FROM settings WHERE k = 'a'";
    for (own, other, conflicts) in [
        (upsert, delete, true),
        (replace, delete, true),
        ("INSERT INTO settings VALUES ('c', 1)", delete, false),
        (replace, "REPLACE INTO settings VALUES ('b', 1)", false),
    ] {
        let rows = "INSERT INTO settings VALUES ('a', 0), ('b', 0)";
        done(&leader, &["DELETE FROM settings", rows]).await;
        let error = overtake(&leader, &[own, OWN_EVENT], &[other, OTHER_EVENT]).await;
        assert_eq!(error.is_empty(), !conflicts, "{own}, {other}: {error}");
    }
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn the_ids_of_one_transaction_ascend() {
    let (cluster, [leader, ..]) = three_nodes(|_| {}).await;
    let trigger = "CREATE TRIGGER noted AFTER INSERT ON other WHEN EXISTS (SELECT 1 FROM t) \
                   BEGIN INSERT INTO events (at) VALUES (0); END";
    done(&leader, &[EVENTS, trigger]).await;
    let statements = ["INSERT INTO other VALUES (1)", OWN_EVENT];
    let error = overtake(&leader, &statements, &["INSERT INTO t VALUES (50)"]).await;
    assert!(error.contains("would no longer ascend"), "{error}");
    // A transaction that reuses the IDs of the rows that it has deleted is not overtaken by them.
    let refill =
        ["DELETE FROM t WHERE n > 0", "INSERT INTO t DEFAULT VALUES", "SELECT max(n) FROM t"];
    assert_eq!(overtake(&leader, &refill, &[OTHER_EVENT]).await, "");
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_group_is_validated_in_the_order_of_its_draws() {
    let (cluster, [leader, ..]) = three_nodes(|_| {}).await;
    done(&leader, &[EVENTS, "INSERT INTO other VALUES (0)"]).await;
    let outbox = ["UPDATE other SET x = x + 1", "INSERT INTO events (at) SELECT x FROM other"];
    let first = begin(&leader, &outbox).await;
    let second = begin(&leader, &outbox).await;
    assert_eq!(commit_together(&leader, &mut [second, first]).await, [0, 0]);
    assert_eq!(value(&leader, "SELECT group_concat(at) FROM events").await, Value::text("1,2"));
    // These two draw in opposite orders in two tables.
    let mut first = begin(&leader, &["INSERT INTO t DEFAULT VALUES"]).await;
    let second = begin(&leader, &outbox).await;
    first.run(&outbox).await;
    assert_eq!(commit_together(&leader, &mut [first, second]).await, [0, BUSY_SNAPSHOT]);
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_assumes_that_an_overtaking_write_has_changed_the_same_row() {
    let (cluster, [leader, follower, _]) = three_nodes(|_| {}).await;
    let (update, insert) = ("UPDATE other SET x = 0", "INSERT INTO t DEFAULT VALUES");
    done(&leader, &["INSERT INTO other VALUES (0)"]).await;
    let mut ordered = begin(&follower, &[update, insert]).await;
    let mut blind = begin(&follower, &[insert]).await;
    done(&leader, &[update, insert]).await;
    cluster.board.isolate(&address("a"), &cluster.addresses(), true);
    sleep(Duration::from_secs(10)).await;
    let error = ordered.try_run("COMMIT").await.unwrap_err().to_string();
    assert!(error.contains("the leader no longer knows"), "{error}");
    blind.run(&["COMMIT"]).await;
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_reported_rowid_never_names_the_row_of_another_client() {
    let (cluster, [leader, follower, _]) = three_nodes(|_| {}).await;
    let search = "CREATE VIRTUAL TABLE search USING fts5 (text)";
    done(&leader, &["CREATE TABLE tags (name TEXT PRIMARY KEY)", search]).await;
    let mut client = begin(&follower, &[]).await;
    let output = client.try_run("INSERT INTO tags VALUES ('own')").await.unwrap();
    assert_eq!(output.last_insert_id, Some(0), "drivers take None for the previous rowid");
    client
        .run(&["INSERT INTO search (rowid) VALUES (7)", "INSERT INTO tags VALUES ('last')"])
        .await;
    let mut reader = begin(&follower, &["INSERT INTO tags VALUES ('seen') RETURNING rowid"]).await;
    let mut indexer = begin(&follower, &["INSERT INTO search VALUES ('text')"]).await;
    done(&leader, &["INSERT INTO tags VALUES ('a'), ('b')"]).await;
    client.run(&["COMMIT"]).await;
    let last = "SELECT name FROM tags WHERE rowid = last_insert_rowid()";
    assert_eq!(client.value(last).await, Value::text("last"));
    assert_eq!(reader.code("COMMIT").await, BUSY_SNAPSHOT);
    let error = indexer.try_run("COMMIT").await.unwrap_err().to_string();
    assert!(error.contains("virtual table") && !error.contains("paused"), "{error}");
    cluster.close().await;
}
