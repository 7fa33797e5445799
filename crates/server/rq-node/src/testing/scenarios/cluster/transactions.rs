//! Interactive transactions on a simulated cluster: isolation, the write lock, failover, and what interrupts them.

use std::time::Duration;

use rq_sql::{Statement, Value};
use tempfile::TempDir;
use tokio::time::{Instant, sleep};

use crate::{
    Caller, Formation, Level, Node, Options, Route, Session, SessionError, SessionState,
    StatementOutput, TransactionState,
    testing::simulator::{
        cluster::{Cluster, Member, address, count, insert, join, route, simulated_node},
        node::{done, wait_ready},
        threads::use_threads,
    },
};

pub(super) const BUSY: i32 = 5;
pub(super) const BUSY_SNAPSHOT: i32 = 517;
const ABORT: i32 = 4;

/// A session and its caller.
pub(super) struct Client(pub(super) Session, pub(super) Caller);

impl Client {
    pub(super) fn new(node: &Node) -> Self {
        let route = Route { timeout: Duration::from_secs(30), ..route() };
        let level = Level::Linearizable;
        let caller = Caller {
            route,
            level,
            rights: crate::SessionRights::UNRESTRICTED,
            begin: crate::BeginOption::AsWritten,
            releases_lock: false,
            holds_lock: false,
        };
        Self(Session::new(node.clone(), SessionState::default()), caller)
    }

    pub(super) async fn try_run(&mut self, sql: &str) -> Result<StatementOutput, SessionError> {
        self.0.execute(Statement::new(sql), &self.1).await
    }

    pub(super) async fn run(&mut self, statements: &[&str]) {
        for sql in statements {
            self.try_run(sql).await.unwrap_or_else(|error| panic!("{sql}: {error}"));
        }
    }

    pub(super) async fn value(&mut self, sql: &str) -> Value {
        self.try_run(sql).await.unwrap().rows.rows[0][0].clone()
    }

    /// The result code of a statement that must fail.
    pub(super) async fn code(&mut self, sql: &str) -> i32 {
        match self.try_run(sql).await {
            Err(SessionError::Statement(error) | SessionError::Aborted(error)) => error.code,
            other => panic!("{sql}: {other:?}"),
        }
    }
}

/// Three simulated nodes with the tables `t` and `other`; the first is the leader.
pub(super) async fn three_nodes(adjust: impl Fn(&mut Options)) -> (Cluster, [Node; 3]) {
    let mut cluster = Cluster::new();
    for name in ["a", "b", "c"] {
        let directory = TempDir::new().unwrap();
        let node = simulated_node(&cluster.board, &directory, name, &adjust).await;
        node.form(&if name == "a" { Formation::Alone } else { join(&["a"]) }).await.unwrap();
        wait_ready(&node).await;
        cluster.members.push(Member { node, directory, name: name.to_owned() });
    }
    let nodes = [0, 1, 2].map(|index| cluster.members[index].node.clone());
    done(&nodes[0], &["CREATE TABLE t (n INTEGER PRIMARY KEY)", "CREATE TABLE other (x)"]).await;
    (cluster, nodes)
}

const COUNT: &str = "SELECT count(*) FROM t";

#[tokio::test(start_paused = true)]
async fn a_transaction_is_isolated_and_reads_do_not_wait_for_it() {
    let (cluster, [leader, follower, _]) = three_nodes(|_| {}).await;
    let (mut writer, mut reader) = (Client::new(&follower), Client::new(&follower));
    reader.run(&["BEGIN", COUNT]).await;
    writer.run(&["BEGIN", "INSERT INTO t VALUES (1)", "CREATE TABLE new (a TEXT)"]).await;
    assert_eq!(writer.value(COUNT).await, Value::Integer(1));
    let columns = writer.0.describe("SELECT * FROM new", &writer.1).await.unwrap();
    assert_eq!(columns[0].declared_type.as_deref(), Some("TEXT"));
    for level in [Level::None, Level::Linearizable, Level::Strong] {
        assert_eq!(count(&leader, level).await, Ok(0));
    }
    writer.run(&["COMMIT"]).await;
    assert_eq!(leader.transaction_counters().revalidations.get(), 0, "reads keep the dry run");
    assert_eq!(count(&follower, Level::Linearizable).await, Ok(1));
    assert_eq!(reader.value(COUNT).await, Value::Integer(0));
    assert_eq!(reader.code("INSERT INTO t VALUES (2)").await, BUSY_SNAPSHOT);
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_silent_client_loses_the_lock_but_keeps_its_clock_and_random_values() {
    let (cluster, [leader, follower, _]) = three_nodes(|_| {}).await;
    let mut client = Client::new(&follower);
    let volatile = "SELECT random() || strftime('%f')";
    client.run(&["BEGIN", volatile, &format!("INSERT INTO other {volatile}")]).await;
    let (written, began) = (client.value("SELECT x FROM other").await, Instant::now());
    insert(&leader, 1).await.unwrap();
    assert_eq!(began.elapsed().as_secs(), 1, "in simulated time");
    client.run(&["COMMIT"]).await;
    assert_eq!(client.value("SELECT x FROM other").await, written);
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn an_aborted_transaction_never_commits_in_part() {
    let (cluster, [leader, follower, _]) = three_nodes(|_| {}).await;
    let mut client = Client::new(&follower);
    client.run(&["BEGIN IMMEDIATE", COUNT, "INSERT INTO t VALUES (10)"]).await;
    insert(&leader, 1).await.unwrap();
    assert_eq!(client.code("INSERT INTO t VALUES (11)").await, BUSY_SNAPSHOT);
    for sql in ["INSERT INTO t VALUES (12)", "ROLLBACK TO a", "BEGIN", "COMMIT"] {
        assert!(!client.0.is_autocommit());
        assert_eq!(client.code(sql).await, ABORT);
    }
    let endless = "WITH RECURSIVE n(i) AS (SELECT 100 UNION ALL SELECT i + 1 FROM n)";
    for fatal in [
        "INSERT OR ROLLBACK INTO t VALUES (1)".to_owned(),
        format!("{endless} INSERT INTO t SELECT i FROM n WHERE i < 0"),
        format!("{endless} INSERT INTO t SELECT i FROM n LIMIT 10001 RETURNING n"),
    ] {
        client.run(&["BEGIN", "INSERT INTO t VALUES (20)"]).await;
        client.code(&fatal).await;
        assert_eq!(client.code("INSERT INTO t VALUES (21)").await, ABORT, "{fatal}");
        client.run(&["ROLLBACK"]).await;
    }
    assert_eq!(count(&leader, Level::Linearizable).await, Ok(1));
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_transaction_survives_the_loss_of_its_leader() {
    for before_commit in [false, true] {
        let (cluster, [_, follower, _]) = three_nodes(|_| {}).await;
        let mut client = Client::new(&follower);
        client.run(&["BEGIN", "INSERT INTO t VALUES (1)", "SAVEPOINT a", "DELETE FROM t"]).await;
        if before_commit {
            client.run(&["ROLLBACK TO a"]).await;
        }
        cluster.board.isolate(&address("a"), &cluster.addresses(), true);
        if !before_commit {
            client.run(&["ROLLBACK TO a"]).await;
        }
        client.run(&["COMMIT"]).await;
        assert_eq!(count(&follower, Level::Linearizable).await, Ok(1));
        cluster.close().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_commit_that_the_failover_interrupts_takes_effect_once() {
    let mut interruptions = 0;
    for delay_ms in (5..110).step_by(20) {
        let (cluster, [_, follower, _]) = three_nodes(|_| {}).await;
        cluster.board.set_round_trip(&address("a"), Duration::from_millis(40));
        let mut client = Client::new(&follower);
        client.1.releases_lock = true;
        // Without a rowid in its result, nothing but the protocol keeps this from being committed again.
        client.run(&["BEGIN", "INSERT INTO t VALUES (NULL)"]).await;
        let fail = async {
            sleep(Duration::from_millis(delay_ms)).await;
            cluster.board.isolate(&address("a"), &cluster.addresses(), true);
        };
        let start = Instant::now();
        let commit = async {
            client.run(&["COMMIT"]).await;
            start.elapsed()
        };
        let (commit_time, ()) = tokio::join!(commit, fail);
        // A response that was already on its way arrives within one round trip of the isolation.
        interruptions += usize::from(commit_time > Duration::from_millis(delay_ms + 40));
        assert_eq!(count(&follower, Level::Linearizable).await, Ok(1), "after {delay_ms} ms");
        cluster.close().await;
    }
    assert!(interruptions > 0, "no COMMIT had to wait for the failover");
}

#[tokio::test(start_paused = true)]
async fn transactions_survive_a_snapshot_install_on_their_deposed_leader() {
    let (cluster, [old, others @ ..]) = three_nodes(|_| {}).await;
    let (mut writer, mut reader) = (Client::new(&old), Client::new(&old));
    reader.run(&["BEGIN", "SELECT * FROM other"]).await;
    writer.run(&["BEGIN", "INSERT INTO other VALUES (1)"]).await;
    cluster.board.isolate(&address("a"), &cluster.addresses(), true);
    sleep(Duration::from_secs(10)).await;
    for n in 0..20 {
        insert(&others[0], n).await.unwrap();
    }
    for node in &others {
        count(node, Level::Linearizable).await.unwrap();
        node.snapshot(Some(0)).await.unwrap();
    }
    sleep(Duration::from_secs(30)).await;
    cluster.board.isolate(&address("a"), &cluster.addresses(), false);
    old.wait_applied(others[0].last_change(), Duration::from_secs(60)).await.unwrap();
    assert_eq!(old.counters()["store"]["num_restores"], 1);
    assert_eq!(reader.value(COUNT).await, Value::Integer(20), "it was revalidated");
    writer.run(&["COMMIT"]).await;
    assert_eq!(writer.value("SELECT count(*) FROM other").await, Value::Integer(1));
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_person_at_a_prompt_blocks_nobody() {
    let (cluster, [leader, follower, _]) = three_nodes(|_| {}).await;
    let mut client = Client::new(&follower);
    client.1.releases_lock = true;
    client.run(&["BEGIN IMMEDIATE"]).await;
    assert_eq!(client.try_run("INSERT INTO t VALUES (NULL)").await.unwrap().last_insert_id, None);
    insert(&leader, 7).await.unwrap();
    client.run(&["INSERT INTO other VALUES (last_insert_rowid())", "COMMIT"]).await;
    assert_eq!(leader.transaction_counters().lock_revocations.get(), 0);
    assert_eq!(client.value("SELECT x FROM other").await, Value::Integer(8));
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn the_limits_of_the_lock_and_of_the_transcript_are_enforced() {
    let (cluster, [leader, follower, _]) = three_nodes(|options| {
        options.transactions.lock_wait = Duration::from_secs(6);
        options.limits.statements_max = 40;
    })
    .await;
    let (mut busy, mut waiting) = (Client::new(&follower), Client::new(&leader));
    busy.run(&["BEGIN IMMEDIATE"]).await;
    let hold = async {
        loop {
            sleep(Duration::from_millis(500)).await;
            if let Err(error) = busy.try_run("INSERT INTO other VALUES (1)").await {
                return error.to_string();
            }
        }
    };
    let (held, code) = tokio::join!(hold, waiting.code("BEGIN IMMEDIATE"));
    assert_eq!((code, waiting.0.is_autocommit()), (BUSY, true));
    assert!(held.contains("more than 40 statements"), "{held}");
    busy.run(&["COMMIT"]).await;
    assert_eq!(waiting.value("SELECT count(*) FROM other").await, Value::Integer(40));
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_failed_rollback_to_a_savepoint_aborts_the_transaction() {
    let (cluster, [leader, ..]) = three_nodes(|options| options.limits.statements_max = 2).await;
    let mut client = Client::new(&leader);
    client.run(&["BEGIN", "SAVEPOINT a", "INSERT INTO t VALUES (1)"]).await;
    client.code("ROLLBACK TO a").await;
    assert_eq!(client.code("COMMIT").await, ABORT);
    assert_eq!(count(&leader, Level::Linearizable).await, Ok(0));
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn revalidation_ignores_facts_about_the_node_and_is_limited_in_total() {
    let limit = Duration::from_nanos(1);
    let (cluster, [leader, follower, _]) =
        three_nodes(|it| it.transactions.lock_hold = limit).await;
    let mut client = Client::new(&follower);
    client.1.releases_lock = true;
    let slow = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 60000) SELECT sum(i) FROM n WHERE -i NOT IN t";
    client.run(&["BEGIN", "PRAGMA database_list", slow]).await;
    insert(&leader, 1).await.unwrap();
    client.run(&["INSERT INTO other VALUES (1)"]).await;
    insert(&leader, 2).await.unwrap();
    let error = client.try_run("COMMIT").await.unwrap_err().to_string();
    assert!(error.contains("running its statements again"), "{error}");
    assert!(error.contains("/lock/hold/"), "{error}");
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn an_endless_statement_ends_when_it_is_abandoned_or_aborted() {
    use_threads();
    let mut cluster = Cluster::new();
    let environment = cluster.environment("a");
    cluster.start_with("a", &Formation::Alone, environment, |it| it.budget.steps = 0).await;
    let node = cluster.members[0].node.clone();
    wait_ready(&node).await;
    done(&node, &["CREATE TABLE t (n INTEGER PRIMARY KEY)"]).await;
    let endless =
        "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i FROM n) SELECT count(*) FROM n";
    for (n, aborts) in [(1, false), (2, true)] {
        let mut client = Client::new(&node);
        client.run(&["BEGIN IMMEDIATE"]).await;
        let stop = async {
            sleep(Duration::from_millis(200)).await;
            // An entry that takes no lock, and the reads after it, do not wait for the statement.
            let barrier = node.inner().replication.consensus.barrier();
            tokio::time::timeout(crate::testing::simulator::node::TEST_TIMEOUT, barrier)
                .await
                .unwrap()
                .unwrap();
            assert_eq!(count(&node, Level::Linearizable).await, Ok(n - 1));
            if aborts {
                assert!(node.abort_transaction(node.transactions().transactions[0].id));
                std::future::pending::<()>().await;
            }
        };
        tokio::select! {
            code = client.code(endless) => assert_eq!(code, ABORT),
            () = stop => {}
        }
        let written =
            tokio::time::timeout(crate::testing::simulator::node::TEST_TIMEOUT, insert(&node, n))
                .await;
        written.expect("the writer is free again").unwrap();
    }
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn an_operator_sees_transactions_and_aborts_them_on_either_node() {
    let (cluster, [leader, follower, _]) = three_nodes(|_| {}).await;
    for node in [&leader, &follower] {
        let mut client = Client::new(&follower);
        client.run(&["BEGIN", "INSERT INTO t VALUES (1)"]).await;
        let [open] = &node.transactions().transactions[..] else { panic!("not one transaction") };
        let found = (open.node.as_str(), open.state, open.holds_lock);
        assert_eq!(found, ("b", TransactionState::Writing, node.is_leader()));
        assert!(node.abort_transaction(open.id) && !node.abort_transaction(open.id + 1));
        assert_eq!(client.code("COMMIT").await, ABORT);
    }
    sleep(Duration::from_millis(100)).await;
    assert_eq!((leader.transactions(), follower.transactions()), Default::default());
    assert_eq!(count(&leader, Level::Linearizable).await, Ok(0));
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_reader_whose_snapshot_is_closed_continues_only_if_its_reads_are_unchanged() {
    let (cluster, [leader, ..]) = three_nodes(|options| options.transactions.snapshots = 1).await;
    let [mut unchanged, mut changed, mut last] = [(); 3].map(|()| Client::new(&leader));
    let like = "SELECT ('a' LIKE 'A') + count(*) FROM other";
    unchanged.run(&["PRAGMA case_sensitive_like = 1", "BEGIN", like, "SELECT random()"]).await;
    changed.run(&["BEGIN", COUNT]).await;
    last.run(&["BEGIN", COUNT]).await;
    insert(&leader, 1).await.unwrap();
    assert_eq!(unchanged.value(like).await, Value::Integer(0));
    assert_eq!(changed.code(COUNT).await, BUSY_SNAPSHOT);
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_dry_run_that_spills_to_the_wal_leaves_no_trace_in_the_pages() {
    let (cluster, nodes) = three_nodes(|options| options.budget.pages = 20_000).await;
    let mut client = Client::new(&nodes[1]);
    let fill = |megabytes: u32| {
        format!(
            "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT {megabytes}) \
             INSERT INTO other SELECT CAST(printf('%.1000000c', char(64 + i)) AS BLOB) FROM n"
        )
    };
    client.run(&[&fill(2), "DELETE FROM other WHERE rowid = 1", "BEGIN", &fill(40)]).await;
    for _ in 0..2 {
        nodes[0].inner().state.engine.checkpoint_if_due(u64::MAX, 1);
        client.run(&["DELETE FROM other WHERE rowid % 2"]).await;
    }
    client.run(&["ROLLBACK", "BEGIN", &fill(1), "COMMIT"]).await;
    let mut images = Vec::new();
    for node in &nodes {
        count(node, Level::Linearizable).await.unwrap();
        let image = node.inner().state.engine.durability.with_checkpointer(|it| it.image());
        images.push(image.unwrap().unwrap());
    }
    for image in &images[1..] {
        assert_eq!(image.differing_pages(&images[0]), Vec::<usize>::new());
    }
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn what_a_session_cannot_do_is_rejected() {
    let (cluster, [_, follower, _]) = three_nodes(|_| {}).await;
    let mut client = Client::new(&follower);
    assert_eq!(client.code("CREATE TEMP TABLE scratch (x)").await, 23);
    assert_eq!(client.code("SELECT 1; DELETE FROM t").await, 1);
    assert_eq!((client.code("BEGIN WORK").await, client.0.is_autocommit()), (1, true));
    client.run(&["BEGIN READONLY"]).await;
    assert_eq!(client.code("DELETE FROM t").await, 8);
    client
        .run(&["COMMIT", "BEGIN", "CREATE TEMP TABLE scratch AS SELECT 5", "SELECT * FROM scratch"])
        .await;
    assert_eq!(client.code("VACUUM").await, 1);
    client.run(&["INSERT INTO t SELECT * FROM scratch", "COMMIT", "VACUUM"]).await;
    assert_eq!(client.code("SELECT * FROM scratch").await, 1);
    client.1.rights.writes = None;
    client.run(&["BEGIN IMMEDIATE"]).await;
    assert_eq!(client.code("DELETE FROM t").await, 23);
    assert_eq!(client.value("SELECT n FROM t").await, Value::Integer(5));
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn overlapping_snapshots_do_not_keep_the_wal_from_restarting() {
    const LIMIT: u64 = 1 << 20;
    let (cluster, [leader, ..]) = three_nodes(|_| {}).await;
    let engine = &leader.inner().state.engine;
    let mut previous = Client::new(&leader);
    previous.run(&["INSERT INTO other VALUES (0)", "BEGIN"]).await;
    for _ in 0..30 {
        let mut next = Client::new(&leader);
        next.run(&["BEGIN", COUNT]).await;
        previous.run(&[COUNT, "COMMIT"]).await;
        previous = next;
        done(&leader, &["UPDATE other SET x = randomblob(200000)"]).await;
        engine.checkpoint_if_due(LIMIT, LIMIT / 4);
        assert!(engine.wal_bytes() < 2 * LIMIT, "{} bytes", engine.wal_bytes());
    }
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_long_statement_leaves_the_async_worker_and_takes_effect_once() {
    let (cluster, [leader, follower, _]) = three_nodes(|_| {}).await;
    done(&leader, &["CREATE VIRTUAL TABLE words USING fts5(x)"]).await;
    let numbers = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 500)";
    let is_long = |sql: &str| {
        let shapes = leader.inner().serving.writes.shapes.of(&[Statement::new(sql)]);
        shapes[0].is_long.load(std::sync::atomic::Ordering::Relaxed)
    };
    for (node, table) in [(&leader, "other"), (&follower, "words")] {
        let short = format!("INSERT INTO {table} VALUES (random())");
        let long = format!("{numbers} INSERT INTO {table} SELECT i FROM n");
        let first = format!("SELECT x FROM {table} WHERE rowid = 1");
        let mut client = Client::new(node);
        client.run(&["BEGIN", &short, "SAVEPOINT s", &short]).await;
        let random = client.value(&first).await;
        client.run(&[&long, "ROLLBACK TO s", &long, "COMMIT"]).await;
        assert!(is_long(&long) && !is_long(&first));
        assert_eq!(client.value(&first).await, random);
        assert_eq!(
            client.value(&format!("SELECT count(*) FROM {table}")).await,
            Value::Integer(501)
        );
    }
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_transaction_in_the_queue_of_a_deposed_leader_sees_the_writes_of_the_new_one() {
    let (cluster, [old, other, _]) = three_nodes(|_| {}).await;
    let [mut holder, mut next, mut last] = [(); 3].map(|()| Client::new(&old));
    holder.run(&["BEGIN IMMEDIATE"]).await;
    let late = async {
        sleep(Duration::from_millis(10)).await;
        cluster.board.isolate(&address("a"), &cluster.addresses(), true);
        let consensus = &other.inner().replication.consensus;
        consensus.elect_early(consensus.term()).await;
        sleep(Duration::from_millis(50)).await;
        insert(&other, 1).await.unwrap();
        assert!(old.inner().replication.consensus.leads(), "the old lease has not expired");
        let release = async {
            sleep(Duration::from_millis(10)).await;
            holder.run(&["ROLLBACK"]).await;
            sleep(Duration::from_secs(2)).await;
            cluster.board.isolate(&address("a"), &cluster.addresses(), false);
        };
        let read = async {
            last.run(&["BEGIN IMMEDIATE"]).await;
            assert_eq!(last.value(COUNT).await, Value::Integer(1));
        };
        tokio::join!(read, release);
    };
    tokio::join!(next.run(&["BEGIN IMMEDIATE", "ROLLBACK"]), late);
    cluster.close().await;
}
