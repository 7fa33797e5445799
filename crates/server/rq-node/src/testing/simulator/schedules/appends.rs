//! Simulated clients that run interactive transactions, and the check that their history is strictly serializable.
//!
//! All transactions use one list. Each reads its length, and most then append two rows that record the length they saw.
//! So the final list is the only possible serial order, and each transaction's reads name its place in that order.
//! Between these statements they stall, and write and roll back things that would leave traces in the pages.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use rq_sql::{Statement, Value};
use rq_sync::lock;
use tokio::task::JoinHandle;

use crate::{
    Caller, EffectKnown, Level, Node, Request, Session, SessionError, SessionState,
    testing::simulator::{
        node::write,
        schedules::{
            clients::{Directory, route},
            trace::Trace,
        },
        seeded::Seeded,
    },
};

/// The query whose values [`Appends::check`] takes.
pub(crate) const LIST: &str = "SELECT id, seen FROM list ORDER BY rowid";
const TAIL: &str =
    "SELECT count(*), coalesce((SELECT id FROM list ORDER BY rowid DESC LIMIT 1), 0) FROM list";

/// Statements that change pages, free pages, the schema or a full-text index.
const NOISE: [&str; 6] = [
    "INSERT INTO noise VALUES (randomblob(20000))",
    "DELETE FROM noise",
    "INSERT INTO noise_text VALUES (hex(randomblob(8)) || ' ' || datetime())",
    "CREATE INDEX IF NOT EXISTS noise_length ON noise (length(data))",
    "DROP INDEX IF EXISTS noise_length",
    "CREATE TEMP TABLE IF NOT EXISTS scratch AS SELECT 1 AS one",
];

/// What the clients did and saw.
#[derive(Debug, Default)]
pub(crate) struct Appends {
    pub(crate) is_paused: bool,
    last_id: i64,
    /// The length of the list that a transaction which begins now must see.
    visible: i64,
    /// Whether each transaction was committed; `None` if its client does not know.
    outcomes: BTreeMap<i64, Option<bool>>,
    /// Every length that was read, with the ID in the last row.
    tails: Vec<(i64, i64)>,
}

impl Appends {
    pub(crate) fn tables() -> Request {
        write(&[
            "CREATE TABLE list (id, seen)",
            "CREATE TABLE noise (data)",
            "CREATE VIRTUAL TABLE noise_text USING fts5(text)",
        ])
    }

    /// Checks the history against the final list, and returns the number of committed transactions.
    pub(crate) fn check(&self, values: &[Value]) -> u64 {
        let list: Vec<(i64, i64)> = values.chunks(2).map(pair).collect();
        let mut committed = Vec::new();
        for (length, rows) in (0..).step_by(2).zip(list.chunks(2)) {
            let id = rows[0].0;
            assert_eq!(
                rows,
                [(id, length); 2],
                "transaction {id} is not serializable or not atomic"
            );
            assert!(!committed.contains(&id), "transaction {id} was committed twice");
            committed.push(id);
        }
        for (id, outcome) in &self.outcomes {
            assert_ne!(*outcome, Some(!committed.contains(id)), "the outcome of transaction {id}");
        }
        for (length, id) in self.tails.iter().filter(|(length, _)| *length > 0) {
            let found = list.get(usize::try_from(length - 1).unwrap()).map(|(id, _)| id);
            assert_eq!((found, length % 2), (Some(id), 0), "a read saw what was never committed");
        }
        committed.len() as u64
    }
}

fn pair(values: &[Value]) -> (i64, i64) {
    match values {
        [Value::Integer(first), Value::Integer(second)] => (*first, *second),
        other => panic!("{other:?} are not two numbers"),
    }
}

/// Runs one client until it is paused: sequential transactions, each on a random node.
pub(crate) fn start(
    appends: &Arc<Mutex<Appends>>,
    directory: &Directory,
    trace: &Trace,
    seed: u64,
) -> JoinHandle<()> {
    let (appends, directory, trace) = (Arc::clone(appends), Arc::clone(directory), trace.clone());
    let chance = Seeded::new(seed, 0);
    tokio::spawn(async move {
        while !lock(&appends).is_paused {
            tokio::time::sleep(Duration::from_millis(chance.next() % 1000)).await;
            let nodes = lock(&directory).clone();
            let chosen = usize::try_from(chance.next() % nodes.len().max(1) as u64).unwrap();
            let Some((node, host)) = nodes.into_iter().nth(chosen) else { continue };
            let end = host.run(Box::pin(transaction(&node, &appends, &chance))).await;
            trace.note(|| format!("transaction on {}: {end:?}", node.id()));
        }
    })
}

/// A client that may write, and has set no options.
pub(crate) fn caller() -> Caller {
    Caller {
        route: route(10_000),
        level: Level::Linearizable,
        rights: crate::SessionRights::UNRESTRICTED,
        begin: crate::BeginOption::AsWritten,
        releases_lock: false,
        holds_lock: false,
    }
}

async fn transaction(
    node: &Node,
    appends: &Mutex<Appends>,
    chance: &Seeded,
) -> Result<(), SessionError> {
    let pick = |count: usize| usize::try_from(chance.next() % count as u64).unwrap();
    let caller = Caller { releases_lock: pick(4) == 0, ..caller() };
    let mut session = Session::new(node.clone(), SessionState::default());
    let mut run = async |sql: &str| {
        if pick(16) == 0 {
            tokio::time::sleep(Duration::from_millis(1500)).await;
        }
        session.execute(Statement::new(sql), &caller).await.map(|done| done.rows.rows)
    };
    let (id, visible) = {
        let mut appends = lock(appends);
        appends.last_id += 1;
        (appends.last_id, appends.visible)
    };
    run(["BEGIN", "BEGIN IMMEDIATE", "BEGIN CONCURRENT"][pick(3)]).await?;
    let tail = pair(&run(TAIL).await?[0]);
    assert!(tail.0 >= visible, "transaction {id} sees {} of {visible} rows", tail.0);
    lock(appends).tails.push(tail);
    if pick(5) == 0 {
        assert_eq!(pair(&run(TAIL).await?[0]), tail, "transaction {id} reads two states");
        run("COMMIT").await?;
        let mut appends = lock(appends);
        appends.visible = appends.visible.max(tail.0);
        return Ok(());
    }
    lock(appends).outcomes.insert(id, Some(false));
    let append = format!("INSERT INTO list VALUES ({id}, {})", tail.0);
    run(&append).await?;
    if pick(2) == 0 {
        run("SAVEPOINT noise").await?;
        run(NOISE[pick(NOISE.len())]).await?;
        // SQLite cannot undo this statement by itself, and the counters must survive our way of doing so.
        run("INSERT INTO noise VALUES (changes())").await?;
        match run("INSERT INTO noise (rowid) VALUES ('text')").await {
            Err(SessionError::Statement(_)) => {}
            other => drop(other?),
        }
        run(["RELEASE noise", "ROLLBACK TO noise"][pick(2)]).await?;
    }
    run(&append).await?;
    assert_eq!(pair(&run(TAIL).await?[0]), (tail.0 + 2, id), "it sees its own writes");
    if pick(6) == 0 {
        return run("ROLLBACK").await.map(drop);
    }
    lock(appends).outcomes.insert(id, None);
    let committed = run("COMMIT").await;
    let mut appends = lock(appends);
    match &committed {
        Err(SessionError::Node(error)) if error.outcome() == EffectKnown::Unknown => {}
        _ => drop(appends.outcomes.insert(id, Some(committed.is_ok()))),
    }
    committed?;
    appends.visible = appends.visible.max(tail.0 + 2);
    Ok(())
}

#[test]
fn the_check_rejects_bad_histories() {
    let passes = |outcome, rows: &[i64]| {
        let appends = Appends { outcomes: BTreeMap::from([(2, outcome)]), ..Appends::default() };
        let values: Vec<_> = rows.iter().copied().map(Value::Integer).collect();
        std::panic::catch_unwind(|| appends.check(&values)).is_ok()
    };
    assert!(passes(Some(true), &[1, 0, 1, 0, 2, 2, 2, 2]));
    assert!(!passes(Some(true), &[1, 0, 1, 0, 2, 0, 2, 0]), "a lost update");
    assert!(!passes(None, &[1, 0, 1, 0, 2, 2]), "a partial commit");
    assert!(!passes(None, &[2, 0, 2, 0, 2, 2, 2, 2]), "a double commit");
    assert!(!passes(Some(true), &[1, 0, 1, 0]), "a lost commit");
    assert!(!passes(Some(false), &[2, 0, 2, 0]), "a commit that was reported as not done");
}
