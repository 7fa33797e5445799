//! Simulated clients that run concurrent transactions with generated IDs.
//!
//! They run in bursts, and commit together, so that their commits share entries. Locking
//! transactions, ordinary writes, mounts and undos take IDs in the same tables meanwhile.
//! [`super::journal`] checks the history.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use futures_util::future::join_all;
use rq_history::{
    Origin,
    document::{Criteria, UndoOutcome, UndoRequest},
};
use rq_sql::{Statement, Value};
use rq_sync::lock;
use tokio::{
    task::JoinHandle,
    time::{Instant, sleep, sleep_until, timeout},
};

use super::{
    appends::caller,
    clients::route,
    journal::{Journal, StoredRow, Transaction},
    story::Story,
};
use crate::{
    ClientScope, EffectKnown, Level, Node, Request, Session, SessionError, SessionState,
    testing::simulator::{
        node::{transaction, values, write},
        seeded::Seeded,
    },
};

/// The number of clients in a burst.
const BURST: usize = 4;
const TOPICS: u64 = 3;
/// The tables with generated IDs. Rows with the tag 0 belong to no transaction, and those with a
/// negative tag to a mount.
const TABLES: [&str; 3] = ["plain", "counted", "triggered"];

/// Makes every commit of a mount take IDs.
pub(crate) const MOUNT_TRIGGER: &str = "CREATE TRIGGER mounted_ids AFTER INSERT ON mounted BEGIN \
    INSERT INTO plain (tag) VALUES (-new.id); INSERT INTO counted (tag) VALUES (-new.id); END";

pub(crate) fn tables() -> Request {
    write(&[
        "CREATE TABLE journal (position PRIMARY KEY, tag, topic) WITHOUT ROWID",
        "CREATE TABLE plain (id INTEGER PRIMARY KEY, tag)",
        "CREATE TABLE counted (id INTEGER PRIMARY KEY AUTOINCREMENT, tag)",
        "CREATE TABLE triggered (id INTEGER PRIMARY KEY, tag)",
        "CREATE TABLE retired (id)",
        "CREATE TABLE topics (topic PRIMARY KEY, version) WITHOUT ROWID",
        "CREATE TABLE topic_outbox (id INTEGER PRIMARY KEY, topic, version)",
        "CREATE TABLE topic_ledger (id INTEGER PRIMARY KEY, topic, version)",
        "CREATE INDEX ledger_by_topic ON topic_ledger (topic)",
        "CREATE TRIGGER copying AFTER INSERT ON plain BEGIN INSERT INTO triggered (tag) VALUES (new.tag); END",
        "CREATE TRIGGER retiring AFTER DELETE ON counted BEGIN INSERT INTO retired VALUES (old.id); END",
    ])
}

/// Checks the history against the final database.
pub(crate) async fn check(journal: &Mutex<Journal>, node: &Node, has_mounts: bool) {
    let query = async |sql: &str| integers(&values(node, sql, Level::None).await.unwrap());
    let mut rows = Vec::new();
    for table in TABLES {
        let pairs = query(&format!("SELECT id, tag FROM {table}")).await;
        rows.extend(pairs.chunks(2).map(|pair| StoredRow { table, id: pair[0], tag: pair[1] }));
        if has_mounts {
            let lost =
                query(&format!("SELECT -id FROM mounted EXCEPT SELECT tag FROM {table}")).await;
            assert!(lost.is_empty(), "rows of a mount were overwritten in {table}: {lost:?}");
        }
    }
    let reused = query("SELECT id FROM counted JOIN retired USING (id) WHERE tag <> 0").await;
    assert!(reused.is_empty(), "AUTOINCREMENT has reused {reused:?}");
    for table in ["topic_outbox", "topic_ledger"] {
        let misplaced = query(&format!(
            "SELECT id FROM (SELECT *, row_number() OVER (PARTITION BY topic ORDER BY id) AS place \
             FROM {table}) WHERE version <> place"
        ))
        .await;
        assert!(misplaced.is_empty(), "rows of {table} are out of order: {misplaced:?}");
    }
    let order = query("SELECT tag FROM journal ORDER BY position").await;
    assert_eq!(lock(journal).check(&order, &rows), Ok(()));
}

fn integers(values: &[Value]) -> Vec<i64> {
    let integer = |value: &Value| match value {
        Value::Integer(number) => *number,
        other => panic!("{other:?} is not an integer"),
    };
    values.iter().map(integer).collect()
}

/// Runs bursts until the clients are stopped. Each client uses a random node.
pub(crate) fn start(story: &Story, seed: u64) -> JoinHandle<()> {
    let (ledger, directory) = (Arc::clone(&story.ledger), Arc::clone(&story.directory));
    let clients = Clients { journal: Arc::clone(&story.journal), chance: Seeded::new(seed, 0) };
    let trace = story.trace.clone();
    tokio::spawn(async move {
        while !lock(&ledger).is_paused {
            sleep(Duration::from_millis(1 + clients.below(1000))).await;
            let commit_at = Instant::now() + Duration::from_millis(clients.below(800));
            let burst = (0..BURST).map(|_| async {
                let nodes = lock(&directory).clone();
                let chosen = usize::try_from(clients.below(nodes.len().max(1) as u64)).unwrap();
                let Some((node, host)) = nodes.into_iter().nth(chosen) else { return };
                let result = host.run(Box::pin(clients.run_one(&node, commit_at))).await;
                trace.note(|| format!("client of a burst on {}: {result:?}", node.id()));
            });
            join_all(burst).await;
        }
    })
}

struct Clients {
    journal: Arc<Mutex<Journal>>,
    chance: Seeded,
}

impl Clients {
    fn below(&self, limit: u64) -> u64 {
        self.chance.next() % limit
    }

    async fn run_one(&self, node: &Node, commit_at: Instant) -> Result<(), SessionError> {
        match self.below(12) {
            0 => self.transact(node, "BEGIN IMMEDIATE", Instant::now()).await,
            1 => self.write_at_once(node).await,
            2 => timeout(Duration::from_secs(30), self.take_ids(node)).await.unwrap_or(Ok(())),
            // An early commit overtakes the rest of its burst.
            3..=5 => self.transact(node, "BEGIN CONCURRENT", Instant::now()).await,
            _ => self.transact(node, "BEGIN CONCURRENT", commit_at).await,
        }
    }

    /// Records a new transaction. Returns its tag, and the statement that adds it to the journal.
    fn begin(&self) -> (i64, String) {
        let mut journal = lock(&self.journal);
        let tag = i64::try_from(journal.transactions.len()).unwrap() + 1;
        let (topic, predecessors) = (self.below(TOPICS).cast_signed(), journal.acknowledged.len());
        let transaction = Transaction {
            topic,
            predecessors,
            is_committed: Some(false),
            ..Transaction::default()
        };
        journal.transactions.insert(tag, transaction);
        (
            tag,
            format!("INSERT INTO journal VALUES ((SELECT count(*) FROM journal), {tag}, {topic})"),
        )
    }

    /// Statements that may append the next version of a topic to the outbox or to the ledger.
    fn ordered_append(&self) -> Vec<String> {
        let topic = self.below(2);
        match self.below(3) {
            0 => vec![
                format!(
                    "INSERT INTO topics VALUES ({topic}, 1) ON CONFLICT DO UPDATE SET version = version + 1"
                ),
                format!(
                    "INSERT INTO topic_outbox SELECT NULL, * FROM topics WHERE topic = {topic}"
                ),
            ],
            1 => vec![format!(
                "INSERT INTO topic_ledger VALUES (NULL, {topic}, 1 + coalesce((SELECT version \
                 FROM topic_ledger WHERE topic = {topic} ORDER BY id DESC LIMIT 1), 0))"
            )],
            _ => Vec::new(),
        }
    }

    fn record<T>(&self, tag: i64, change: impl FnOnce(&mut Transaction) -> T) {
        change(lock(&self.journal).transactions.get_mut(&tag).unwrap());
    }

    /// Records the outcome of a commit, which stays unknown if the client's node dies meanwhile.
    async fn commit<T>(
        &self,
        tag: i64,
        commit: impl Future<Output = Result<T, SessionError>>,
    ) -> Result<(), SessionError> {
        self.record(tag, |transaction| transaction.is_committed = None);
        let result = commit.await;
        match &result {
            Err(SessionError::Node(error)) if error.outcome() == EffectKnown::Unknown => {}
            _ => self.record(tag, |transaction| transaction.is_committed = Some(result.is_ok())),
        }
        result?;
        lock(&self.journal).acknowledged.push(tag);
        Ok(())
    }

    async fn transact(
        &self,
        node: &Node,
        begin: &str,
        commit_at: Instant,
    ) -> Result<(), SessionError> {
        let (tag, append) = self.begin();
        let (mut session, caller) = (Session::new(node.clone(), SessionState::default()), caller());
        let mut run = async |sql: &str| {
            let pause_ms = if self.below(60) == 0 { 1500 } else { self.below(10) };
            if sql != "COMMIT" {
                sleep(Duration::from_millis(pause_ms)).await;
            }
            session.execute(Statement::new(sql), &caller).await
        };
        run(begin).await?;
        for table in ["plain", "counted"] {
            if self.below(3) == 0 {
                let topic = self.below(TOPICS).cast_signed();
                let output =
                    run(&format!("SELECT count(*) FROM journal WHERE topic = {topic}")).await?;
                let count = integers(&output.rows.rows[0])[0];
                self.record(tag, |transaction| transaction.reads.push((topic, count)));
            }
            let insert = format!("INSERT INTO {table} (tag) VALUES ({tag})");
            if self.below(10) == 0 {
                run("SAVEPOINT unused").await?;
                run(&insert).await?;
                run("ROLLBACK TO unused").await?;
            }
            let id = if self.below(2) == 0 {
                run(&insert).await?.last_insert_id.expect("an insert reports its ID")
            } else {
                integers(&run(&format!("{insert} RETURNING id")).await?.rows.rows[0])[0]
            };
            self.record(tag, |transaction| transaction.rows.insert(table, Some(id)));
        }
        let mut triggered_id = None;
        if self.below(2) == 0 {
            let output = run(&format!("SELECT id FROM triggered WHERE tag = {tag}")).await?;
            triggered_id = Some(integers(&output.rows.rows[0])[0]);
        }
        self.record(tag, |transaction| transaction.rows.insert("triggered", triggered_id));
        for sql in self.ordered_append() {
            run(&sql).await?;
        }
        run(&append).await?;
        if self.below(10) == 0 {
            return run("ROLLBACK").await.map(drop);
        }
        sleep_until(commit_at).await;
        self.commit(tag, run("COMMIT")).await?;
        lock(&self.journal).concurrent_commits += u64::from(begin == "BEGIN CONCURRENT");
        Ok(())
    }

    /// Makes the changes of a transaction in one ordinary write.
    async fn write_at_once(&self, node: &Node) -> Result<(), SessionError> {
        sleep(Duration::from_millis(self.below(100))).await;
        let (tag, append) = self.begin();
        self.record(tag, |transaction| transaction.rows = TABLES.map(|table| (table, None)).into());
        let [plain, counted] =
            ["plain", "counted"].map(|table| format!("INSERT INTO {table} (tag) VALUES ({tag})"));
        let statements = [vec![plain, counted, append], self.ordered_append()].concat();
        let request = transaction(&statements.iter().map(String::as_str).collect::<Vec<_>>());
        self.commit(tag, async { Ok(node.execute(request, &route(10_000)).await?) }).await
    }

    /// Uses the next IDs explicitly, which may be reserved. Then deletes the rows, and undoes that.
    async fn take_ids(&self, node: &Node) -> Result<(), SessionError> {
        let table = TABLES[usize::from(self.below(2) == 0)];
        let (scope, route) = (ClientScope::new(Some(Origin::default())), route(10_000));
        for sql in [
            format!("INSERT INTO {table} SELECT max(id) + 1, 0 FROM {table}"),
            format!("DELETE FROM {table} WHERE tag = 0"),
        ] {
            sleep(Duration::from_millis(self.below(40))).await;
            scope.run(node.run(write(&[&sql]), &route)).await?;
        }
        let Some(deletion) = scope.writes().last().copied() else { return Ok(()) };
        sleep(Duration::from_millis(self.below(200))).await;
        let writes = Criteria { ids: vec![deletion], ..Criteria::default() };
        let request = UndoRequest { writes, confirm: true, ..UndoRequest::default() };
        let outcome = node.undo(request, &route).await?.report.outcome;
        lock(&self.journal).undos += u64::from(outcome == UndoOutcome::Done);
        Ok(())
    }
}
