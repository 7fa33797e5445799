//! The order in which the write lock is granted, while clients give up and while none does.
//!
//! The time is simulated, so durations are exact and the tests may assert them.

use std::{
    sync::{Arc, Mutex},
    time::Duration,
};

use futures_util::future::join_all;
use rq_sql::Statement;
use rq_sync::lock;
use tokio::{
    task::JoinHandle,
    time::{Instant, sleep, timeout},
};

use super::{
    admission::{FOLLOWER, LEADER, all_succeed, cheap_write, costly_write, with_known_costs},
    mounts::milliseconds,
};
use crate::{
    Node, Session, SessionError, SessionState,
    serving::transaction::lock::Claimant,
    testing::simulator::{
        node::COSTLY,
        schedules::{appends::caller, script::seconds, story::Story},
    },
};

/// Who has had the write lock, in order.
type Grants = Arc<Mutex<Vec<String>>>;

/// A queue behind a holder that keeps the lock until [`Queue::release`].
struct Queue<'a> {
    story: &'a Story,
    holder: Session,
    grants: Grants,
    waiters: Vec<(String, JoinHandle<()>)>,
}

impl<'a> Queue<'a> {
    async fn new(story: &'a Story) -> Self {
        story.air.revoke_abandoned_calls();
        let holder = story.hold_write_lock(LEADER).await;
        let write_lock = &story.life(LEADER).node.inner().serving.transactions.lock;
        write_lock.lift_limits(write_lock.status().holder.unwrap().0.id);
        Self { story, holder, grants: Grants::default(), waiters: Vec::new() }
    }

    /// Adds waiters by their names, 20 ms apart. The first letter selects the kind: a `mount`, the
    /// node's `own` work, or a transaction on the `leader` or on a `follower`.
    async fn add(&mut self, names: &str) {
        for name in names.split(' ') {
            let position = if name.starts_with('f') { FOLLOWER } else { LEADER };
            let node = self.story.life(position).node.clone();
            let id = self.waiters.len() as u64;
            let task = tokio::spawn(claim(node, name.to_owned(), id, Arc::clone(&self.grants)));
            self.waiters.push((name.to_owned(), task));
            milliseconds(20).await;
        }
    }

    /// Adds a waiter that gives up after this many seconds.
    async fn give_up_after(&mut self, name: &str, time: u64) {
        self.add(name).await;
        seconds(time).await;
        self.waiters.pop().unwrap().1.abort();
        milliseconds(20).await;
    }

    /// Releases the lock, and returns the names of the waiters in the order in which they got it.
    async fn release(mut self) -> String {
        self.holder.execute(Statement::new("COMMIT"), &caller()).await.unwrap();
        for (name, task) in self.waiters {
            task.await.expect(&name);
        }
        lock(&self.grants).join(" ")
    }
}

/// Waits for the lock, and records the grant.
async fn claim(node: Node, name: String, id: u64, grants: Grants) {
    let transactions = &node.inner().serving.transactions;
    if name.starts_with('m') {
        let _in_use = transactions.lock.acquire(Claimant::mount(id)).await.unwrap();
        lock(&grants).push(name);
        transactions.lock.release(id);
    } else if name.starts_with('o') {
        let _held = transactions.hold_lock(None).await.unwrap();
        lock(&grants).push(name);
    } else {
        let mut session = Session::new(node.clone(), SessionState::default());
        if session.execute(Statement::new("BEGIN IMMEDIATE"), &caller()).await.is_ok() {
            lock(&grants).push(name);
            session.execute(Statement::new(cheap_write(0)), &caller()).await.unwrap();
            session.execute(Statement::new("COMMIT"), &caller()).await.unwrap();
        }
    }
}

#[test]
fn the_lock_is_granted_in_the_order_of_arrival_while_no_client_gives_up() {
    const ARRIVALS: &str = "l1 f2 mount3 l4 own5 f6 l7";

    with_known_costs(&async |story| {
        let mut queue = Queue::new(story).await;
        queue.add(ARRIVALS).await;
        seconds(5).await;
        assert_eq!(queue.release().await, ARRIVALS);

        // Mounts and the node's own work are no clients.
        for name in ["mount0", "own0"] {
            let mut queue = Queue::new(story).await;
            queue.give_up_after(name, 2).await;
            queue.add(ARRIVALS).await;
            assert_eq!(queue.release().await, ARRIVALS);
        }

        // The first waiter reaches `-limit-lock-wait`, but its client has not given up.
        let mut queue = Queue::new(story).await;
        queue.add("l0").await;
        seconds(29).await;
        queue.add(ARRIVALS).await;
        seconds(1).await;
        assert_eq!(queue.release().await, ARRIVALS);
    });
}

#[test]
fn while_clients_give_up_the_newest_transaction_goes_first_but_after_patient_ones() {
    with_known_costs(&async |story| {
        for impatient in ["l0", "f0"] {
            let mut queue = Queue::new(story).await;
            queue.add("l1 f2").await;
            seconds(1).await;
            queue.give_up_after(impatient, 2).await;
            queue.add("l3 f4 l5").await;
            assert_eq!(queue.release().await, "l1 f2 l5 f4 l3");
        }

        // The queue is fair again once nobody has given up for three seconds.
        let mut queue = Queue::new(story).await;
        seconds(3).await;
        queue.add("l1 f2 l3").await;
        assert_eq!(queue.release().await, "l1 f2 l3");
    });
}

#[test]
fn no_transaction_passes_a_mount_the_nodes_own_work_or_an_ordinary_write() {
    with_known_costs(&async |story| {
        let mut queue = Queue::new(story).await;
        queue.give_up_after("l0", 2).await;
        queue.add("l1 f2 l3 mount4 l5 own6 mount7 f8 l9").await;
        let writes = [LEADER, FOLLOWER].map(|node| story.send_write(node, &[&cheap_write(1)]));
        milliseconds(20).await;

        // Transactions do not starve either: they get every other turn.
        assert_eq!(queue.release().await, "mount4 l5 own6 l3 mount7 l9 f8 f2 l1");
        all_succeed(writes.into()).await;
        assert_eq!(story.order_of_writes().await, [1, 1, 0, 0, 0, 0, 0, 0]);
    });
}

/// How long a client waits for a response, and how much later its node notices that it has gone.
const PATIENCE: Duration = Duration::from_secs(2);
const NOTICE_DELAY: Duration = Duration::from_secs(1);
const BURST: Duration = Duration::from_secs(10);

/// A transaction whose statement takes [`COSTLY`] in the dry run, and again when it is applied.
async fn slow_transaction(node: Node, begin: [&str; 2]) -> Result<(), SessionError> {
    let mut session = Session::new(node, SessionState::default());
    for sql in begin {
        session.execute(Statement::new(sql), &caller()).await?;
    }
    session.execute(Statement::new(costly_write(0)), &caller()).await?;
    sleep(COSTLY).await;
    session.execute(Statement::new("COMMIT"), &caller()).await.map(drop)
}

/// The number of transactions that these clients get committed in time during a burst.
async fn responses_in_time(
    story: &Story,
    positions: impl Iterator<Item = usize>,
    begin: [&'static str; 2],
) -> u32 {
    let end = Instant::now() + BURST;
    let client = async |(number, position): (u64, usize)| {
        milliseconds(3 * number).await;
        let mut in_time = 0;
        while Instant::now() < end {
            let node = story.life(position).node.clone();
            let request = timeout(PATIENCE + NOTICE_DELAY, slow_transaction(node, begin));
            if let Ok(response) = timeout(PATIENCE, tokio::spawn(request)).await {
                response.unwrap().unwrap().unwrap();
                in_time += u32::from(Instant::now() < end);
            }
        }
        in_time
    };
    let counts = join_all((0..).zip(positions).map(client)).await;
    seconds(5).await;
    counts.into_iter().sum()
}

#[test]
fn tier2_impatient_clients_get_most_of_the_capacity_for_transactions() {
    const IMMEDIATE: [&str; 2] = ["BEGIN IMMEDIATE", "SAVEPOINT unused"];
    const DEFERRED: [&str; 2] = ["BEGIN", "SELECT 1 FROM sqlite_schema"];

    with_known_costs(&async |story| {
        story.air.revoke_abandoned_calls();
        story.make_entries_costly();
        let spread = |clients| (0..3).cycle().take(clients);
        let capacity = responses_in_time(story, spread(4), IMMEDIATE).await;

        let on_one_follower = |clients| std::iter::repeat_n(FOLLOWER, clients);
        let loads = [
            responses_in_time(story, spread(300), IMMEDIATE).await,
            responses_in_time(story, spread(300), DEFERRED).await,
            responses_in_time(story, on_one_follower(500), IMMEDIATE).await,
        ];
        eprintln!("in time: {loads:?} of {capacity}");
        assert!(loads.iter().all(|in_time| 2 * in_time >= capacity), "{loads:?} of {capacity}");
    });
}
