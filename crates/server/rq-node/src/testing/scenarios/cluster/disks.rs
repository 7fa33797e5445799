//! Full disks. If they fill one by one, leadership moves to a node with space; if they fill together, it stays. Reads
//! continue.

use std::{sync::Arc, time::Duration};

use rq_mount_protocol::{Action, MountCall, Origin, Outcome, Renewal};
use rq_sql::{Rights, Statement};

use crate::{
    CopyForm, Environment, Error, Formation, Impairment, Level, LoadProgress, Node, Options,
    Replacement, Request,
    testing::{
        scenarios::cluster::loads,
        simulator::{
            cluster::{Cluster, address, count, insert, join, route},
            node::{TEST_TIMEOUT, wait_ready, write},
            threads::use_threads,
            world::{Disks, World},
        },
    },
};

/// Three nodes, each on disks of its own that can be filled.
struct FillableCluster {
    cluster: Cluster,
    disks: Vec<Disks>,
}

impl FillableCluster {
    /// Starts the cluster with the first node as the leader, and a table with one row on every node.
    async fn new() -> Self {
        Self::of(&["a", "b", "c"]).await
    }

    /// Like [`Self::new`], with these nodes. The first one must be `a`.
    async fn of(names: &[&str]) -> Self {
        let mut tight = Self { cluster: Cluster::new(), disks: Vec::new() };
        for (seed, name) in (1..).zip(names.iter().copied()) {
            let disks = Disks::new();
            let environment = Environment {
                execution: rq_storage::Execution::Threads,
                network: tight.cluster.board.line(&address(name)),
                ..disks.environment(seed)
            };
            let formation = if name == "a" { Formation::Alone } else { join(&["a"]) };
            tight.cluster.start_on(name, &formation, environment).await;
            tight.disks.push(disks);
        }
        for member in &tight.cluster.members {
            wait_ready(&member.node).await;
        }
        let first = tight.node(0);
        first.execute(write(&["CREATE TABLE t (n INTEGER PRIMARY KEY)"]), &route()).await.unwrap();
        let index = insert(&first, 1).await.unwrap().index;
        let members = &tight.cluster.members;
        until("every node has the row", || {
            members.iter().all(|it| it.node.applied_index() >= index)
        })
        .await;
        tight
    }

    fn node(&self, number: usize) -> Node {
        self.cluster.members[number].node.clone()
    }

    fn world(&self, number: usize) -> &Arc<World> {
        &self.disks[number].world
    }

    /// Fills a node's disk, or frees it.
    fn fill(&self, number: usize, full: bool) {
        self.disks[number].files.set_free_space(full.then_some(0));
    }

    /// Stops a node without changing the indexes of the others.
    async fn stop(&mut self, number: usize) -> usize {
        self.node(number).shutdown().await;
        number
    }
}

/// Inserts a row, with retries, because a brief disk stall can cause an election. A duplicate row is not an error.
async fn insert_in_the_end(node: &Node, n: i64) {
    let began = tokio::time::Instant::now();
    while let Err(error) = insert(node, n).await {
        assert!(began.elapsed() < TEST_TIMEOUT, "writes resume: {error}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

pub(super) async fn until(what: &str, mut condition: impl FnMut() -> bool) {
    let reached = async {
        while !condition() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, reached).await.expect(what);
}

/// Reads at a consistency level, tolerating an election in the meantime.
async fn reads(node: &Node, level: Level) {
    let began = tokio::time::Instant::now();
    loop {
        match count(node, level).await {
            Ok(found) => return assert_eq!(found, 1, "{level:?}"),
            Err(error) => assert!(began.elapsed() < TEST_TIMEOUT, "{level:?}: {error}"),
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

async fn refuses(node: &Node) {
    let began = tokio::time::Instant::now();
    loop {
        match insert(node, 2).await {
            Err(Error::DiskFull { .. }) => return,
            other => assert!(began.elapsed() < TEST_TIMEOUT, "{other:?}"),
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

#[tokio::test(start_paused = true)]
async fn disks_that_fill_together_leave_a_leader_and_reads() {
    use_threads();
    let mut tight = FillableCluster::new().await;
    (0..3).for_each(|number| tight.fill(number, true));
    for number in 0..3 {
        until("it is told", || !tight.node(number).status().impairments.is_empty()).await;
    }
    // Wait first: a node that has not checked its disk yet could become the leader and accept the write.
    for number in 0..3 {
        refuses(&tight.node(number)).await;
    }
    // The first node to fill up may have transferred leadership to a node that was about to fill up too.
    tokio::time::sleep(Duration::from_secs(2)).await;
    let term = tight.node(0).status().raft.term;
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert_eq!(tight.node(0).status().raft.term, term, "among equals leadership stays");
    let leader = (0..3).find(|number| tight.node(*number).is_leader()).expect("there is one");
    tight.stop(leader).await;
    let left: Vec<Node> =
        (0..3).filter(|number| *number != leader).map(|number| tight.node(number)).collect();
    until("another leads", || left.iter().any(Node::is_leader)).await;
    for node in &left {
        reads(node, Level::Weak).await;
        reads(node, Level::Linearizable).await;
        refuses(node).await;
    }
    (0..3).for_each(|number| tight.fill(number, false));
    insert_in_the_end(&left[0], 2).await;
    tight.cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn leadership_moves_to_the_member_with_free_space_and_stays_there() {
    use_threads();
    let tight = FillableCluster::new().await;
    // Fill the second node first, so that it reports its state when the leader asks.
    tight.fill(1, true);
    let second = tight.node(1);
    until("it has looked", || second.inner().state.health.disk() != Default::default()).await;
    tight.fill(0, true);
    until("the third leads", || tight.node(2).is_leader()).await;
    let term = tight.node(2).status().raft.term;
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert!(tight.node(2).is_leader() && tight.node(2).status().raft.term == term);
    // Writes need a majority with space.
    refuses(&second).await;
    tight.fill(0, false);
    insert_in_the_end(&second, 2).await;
    tight.cluster.close().await;
}

/// Other blocked tasks do not keep the disk from being monitored.
#[tokio::test(start_paused = true)]
async fn a_stepdown_avoids_the_voter_whose_disk_is_full() {
    use_threads();
    for (full, healthy) in [(1, 2), (2, 1)] {
        let tight = FillableCluster::new().await;
        tight.fill(full, true);
        let node = tight.node(full);
        until("it has looked", || node.inner().state.health.disk() != Default::default()).await;

        let term = tight.node(0).status().raft.term;
        tight.node(0).step_down(None, &route()).await.unwrap();
        assert_eq!(tight.node(0).leader().unwrap().id, tight.node(healthy).id());
        assert_eq!(tight.node(0).status().raft.term, term + 1);
        tight.cluster.close().await;
    }
}

#[tokio::test(start_paused = true)]
async fn leadership_is_transferred_while_a_membership_change_is_pending() {
    use_threads();
    let mut cluster = Cluster::new();
    let disks = Disks::new();
    let environment = Environment {
        execution: rq_storage::Execution::Threads,
        network: cluster.board.line(&address("a")),
        ..disks.environment(1)
    };
    let reaping = |options: &mut Options| options.reap.replicas_after = Duration::from_secs(3);
    cluster.start_with("a", &Formation::Alone, environment, reaping).await;
    cluster.start("b", &join(&["a"])).await;
    cluster.start("c", &join(&["a"])).await;
    let environment = cluster.environment("r");
    cluster.start_with("r", &join(&["a"]), environment, |options| options.replica = true).await;
    for member in &cluster.members {
        wait_ready(&member.node).await;
    }
    let leader = cluster.members[0].node.clone();
    let inner = leader.inner();
    let change = inner.control.membership.joins.lock().await;
    cluster.board.isolate(&address("r"), &cluster.addresses(), true);
    // Request the node's removal, which blocks until the membership change completes.
    tokio::time::sleep(Duration::from_secs(4)).await;
    disks.files.set_free_space(Some(0));
    until("another leads", || cluster.members[1..3].iter().any(|member| member.node.is_leader()))
        .await;
    drop(change);
    cluster.close().await;
}

/// A node whose database accepts no writes does not run for leader, but only for a while: the cluster needs a leader.
#[tokio::test(start_paused = true)]
async fn a_leader_is_elected_although_all_disks_are_full() {
    use_threads();
    let mut tight = FillableCluster::new().await;
    (0..3).for_each(|number| tight.world(number).fill_database(true));
    let leader = (0..3).find(|number| tight.node(*number).is_leader()).expect("there is one");
    let waiting = {
        let node = tight.node(leader);
        tokio::spawn(async move { insert(&node, 2).await })
    };
    for number in 0..3 {
        let node = tight.node(number);
        until("applying stalls", || node.inner().state.health.is_unwritable()).await;
    }
    tokio::time::sleep(Duration::from_millis(500)).await;
    tight.stop(leader).await;
    let left: Vec<usize> = (0..3).filter(|number| *number != leader).collect();
    until("another leads", || left.iter().any(|number| tight.node(*number).is_leader())).await;
    (0..3).for_each(|number| tight.world(number).fill_database(false));
    drop(waiting.await.unwrap());
    let node = tight.node(left[0]);
    insert_in_the_end(&node, 3).await;
    assert_eq!(count(&node, Level::Linearizable).await, Ok(3));
    tight.cluster.close().await;
}

/// This holds however many entries the node has yet to apply, even enough to block openraft.
#[tokio::test(start_paused = true)]
async fn tier2_a_follower_that_cannot_apply_keeps_storing_and_voting() {
    const ENTRIES: i64 = 1_500;
    use_threads();
    let mut tight = FillableCluster::new().await;
    let leader = (0..3).find(|number| tight.node(*number).is_leader()).expect("there is one");
    let (full, other) = ((leader + 1) % 3, (leader + 2) % 3);
    let (leading, filled) = (tight.node(leader), tight.node(full));
    tight.world(full).fill_database(true);
    let applied = filled.inner().state.progress.applied();
    for n in 2..ENTRIES {
        insert_in_the_end(&leading, n).await;
    }
    until("applying stalls", || filled.inner().state.health.is_unwritable()).await;
    assert!(filled.inner().state.progress.applied().index <= applied.index + 1);
    // Only this node can form a majority with the leader now.
    tight.stop(other).await;
    insert_in_the_end(&leading, ENTRIES).await;
    let stored = || filled.inner().metadata().last_log() == leading.inner().metadata().last_log();
    until("everything is stored", stored).await;
    tight.world(full).fill_database(false);
    let last = leading.inner().state.progress.applied().index;
    until("the backlog is applied", || filled.inner().state.progress.applied().index >= last).await;
    assert_eq!(count(&filled, Level::Linearizable).await, Ok(ENTRIES));
    insert_in_the_end(&filled, ENTRIES + 1).await;
    assert_eq!(count(&filled, Level::Linearizable).await, Ok(ENTRIES + 1));
    let image = |node: &Node| {
        let durability = &node.inner().state.engine.durability;
        durability.with_checkpointer(|checkpointer| checkpointer.image()).unwrap().unwrap()
    };
    until("both are as far", || {
        filled.inner().state.progress.applied() == leading.inner().state.progress.applied()
    })
    .await;
    assert_eq!(image(&filled).differing_pages(&image(&leading)), Vec::<usize>::new());
    drop((filled, leading));
    tight.cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_write_ends_when_the_disks_of_all_followers_hang() {
    use_threads();
    let tight = FillableCluster::new().await;
    (1..3).for_each(|number| tight.world(number).hold_log(true));
    let result = tokio::time::timeout(Duration::from_secs(100), insert(&tight.node(0), 2)).await;
    (1..3).for_each(|number| tight.world(number).hold_log(false));
    assert_eq!(result.expect("the write ends").unwrap_err().outcome(), crate::EffectKnown::Unknown);
    insert_in_the_end(&tight.node(0), 3).await;
    tight.cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_follower_whose_log_hangs_is_unready_until_its_disk_responds() {
    use_threads();
    let tight = FillableCluster::new().await;
    let follower = tight.node(1);
    tight.world(1).hold_log(true);
    insert_in_the_end(&tight.node(0), 2).await;
    until("the hang is reported", || follower.status().impairments == [Impairment::LogHangs]).await;
    let readiness = follower.check_ready(TEST_TIMEOUT, 0).await;
    let page_count = follower.status().database.page_count;
    tight.world(1).hold_log(false);

    assert_eq!(page_count, 0, "the status has queried the database on the hung disk");
    assert!(matches!(readiness, Err(crate::Unready::Fault(reason)) if reason.contains("disk")));
    until("the follower is ready again", || follower.is_ready()).await;
    tight.cluster.close().await;
}

/// Any other leader would need the same disk.
#[tokio::test(start_paused = true)]
async fn a_leader_keeps_leading_while_the_log_of_its_last_follower_hangs() {
    use_threads();
    let mut tight = FillableCluster::new().await;
    tight.stop(2).await;
    let leader = tight.node(0);
    let links = &leader.inner().replication.consensus.links;
    let term = links.leading_term().unwrap();

    tight.world(1).hold_log(true);
    let writer = leader.clone();
    let waiting = tokio::spawn(async move { insert(&writer, 2).await });
    until("the leader learns of the hang", || links.lacks_majority()).await;
    let has_fallen_silent = until("the leader falls silent", || links.is_silent(term));
    let silence = tokio::time::timeout(Duration::from_secs(5), has_fallen_silent).await;
    tight.world(1).hold_log(false);

    assert!(silence.is_err(), "the leader has fallen silent");
    drop(waiting.await.unwrap());
    tight.cluster.close().await;
}

/// A refused renewal would stop a hosted application, which no other node could serve.
#[tokio::test(start_paused = true)]
async fn the_only_voter_is_ready_and_serves_mounts_and_fresh_reads_while_its_log_hangs() {
    use_threads();
    let tight = FillableCluster::of(&["a"]).await;
    let node = tight.node(0);
    let renew = async || {
        let renewal = Renewal { host: "host".to_owned(), ..Renewal::default() };
        let origin = Origin { mount: 1, ..Origin::default() };
        node.mount_call(MountCall { origin, action: Some(Action::Renew(renewal)) }, &route()).await
    };

    // The first lease needs a write.
    let first_lease = async {
        while renew().await.is_err() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, first_lease).await.unwrap();

    tight.world(0).hold_log(true);
    let writer = node.clone();
    let waiting = tokio::spawn(async move { insert(&writer, 2).await });
    until("the hang is reported", || node.status().impairments == [Impairment::LogHangs]).await;

    let read = Request::query(vec![Statement::new("SELECT 1")], Level::None, Rights::Unrestricted);
    let read = Request { freshness: Some(TEST_TIMEOUT), ..read };
    let read_result = node.run(read, &route()).await.map(drop);
    let reply = renew().await;
    let readiness = node.check_ready(TEST_TIMEOUT, 0).await;
    tight.world(0).hold_log(false);

    assert_eq!(read_result, Ok(()));
    assert_eq!(readiness, Ok(()));
    assert!(matches!(reply.unwrap().outcome, Some(Outcome::Leases(_))));
    drop(waiting.await.unwrap());
    tight.cluster.close().await;
}

/// The purge is queued after an entry that takes long to become durable, as a large one does.
#[tokio::test(start_paused = true)]
async fn raft_keeps_running_while_a_purge_waits_for_the_disk() {
    use_threads();
    let tight = FillableCluster::new().await;
    let follower = tight.node(1);
    let log = follower.inner().replication.log.clone();
    tight.world(1).hold_log(true);
    insert_in_the_end(&tight.node(0), 2).await;
    until("the entry is pending", || log.state().unflushed_bytes > 0).await;
    follower.snapshot(Some(2)).await.unwrap();
    until("the purge is queued", || log.state().purged.is_some()).await;

    // This request is handled by the task of openraft that also handles heartbeats.
    let consensus = &follower.inner().replication.consensus;
    let response = tokio::time::timeout(TEST_TIMEOUT, consensus.is_initialized()).await;
    tight.world(1).hold_log(false);
    assert_eq!(response, Ok(Ok(true)));
    tight.cluster.close().await;
}

/// A full log must not keep its node from voting: with one member down, the majority needs it.
#[tokio::test(start_paused = true)]
async fn tier2_a_member_whose_log_is_full_votes() {
    use_threads();
    let mut tight = FillableCluster::new().await;
    let (leading, second, full) = (tight.node(0), tight.node(1), tight.node(2));
    tight.world(2).fill_log(true);
    let mut rows = 1;
    while !full.inner().state.health.is_unwritable() {
        rows += 1;
        assert!(rows < 50_000, "its log takes everything");
        insert_in_the_end(&leading, rows).await;
    }
    tight.stop(0).await;
    until("the second leads", || second.is_leader()).await;
    tight.world(2).fill_log(false);
    insert_in_the_end(&second, rows + 1).await;
    assert_eq!(count(&full, Level::Linearizable).await, Ok(rows + 1));
    drop((leading, second, full));
    tight.cluster.close().await;
}

/// Heartbeats still reach such a node, but its data is stale.
#[tokio::test(start_paused = true)]
async fn tier2_a_follower_that_cannot_apply_is_neither_ready_nor_fresh() {
    use_threads();
    for fill in [World::fill_database, World::fill_log] {
        let tight = FillableCluster::new().await;
        let (leader, follower) = (tight.node(0), tight.node(2));
        let fresh_read = async || {
            let read =
                Request::query(vec![Statement::new("SELECT 1")], Level::None, Rights::Unrestricted);
            let read = Request { freshness: Some(TEST_TIMEOUT), ..read };
            follower.run(read, &route()).await?.collect().await.map(drop)
        };
        fill(tight.world(2), true);
        let mut rows = 1;
        while follower.is_ready() {
            rows += 1;
            assert!(rows < 50_000, "the follower stays ready");
            insert_in_the_end(&leader, rows).await;
        }
        until("the fault is reported", || follower.apply_fault().is_some()).await;
        assert!(!follower.status().ready);
        assert_eq!(fresh_read().await, Err(Error::StaleRead));
        assert!(count(&follower, Level::None).await.unwrap() < rows, "other reads continue");
        fill(tight.world(2), false);
        until("the follower recovers", || follower.is_ready()).await;
        assert_eq!(fresh_read().await, Ok(()));
        drop((leader, follower));
        tight.cluster.close().await;
    }
}

/// The same holds for a node that was the leader, with writes in flight, when its database disk filled up.
#[tokio::test(start_paused = true)]
async fn tier2_a_former_leader_that_cannot_apply_keeps_storing_and_voting() {
    const ENTRIES: i64 = 1_500;
    use_threads();
    let mut tight = FillableCluster::new().await;
    let full = (0..3).find(|number| tight.node(*number).is_leader()).expect("there is one");
    let filled = tight.node(full);
    tight.world(full).fill_database(true);
    let waiting: Vec<_> = (0..20)
        .map(|n| {
            let node = filled.clone();
            tokio::spawn(async move { insert(&node, -1 - n).await })
        })
        .collect();
    let others: Vec<usize> = (0..3).filter(|number| *number != full).collect();
    until("another leads", || others.iter().any(|number| tight.node(*number).is_leader())).await;
    let leader = others.iter().copied().find(|number| tight.node(*number).is_leader());
    let leader = leader.expect("one of the two leads");
    let leading = tight.node(leader);
    for n in 2..ENTRIES {
        insert_in_the_end(&leading, n).await;
    }
    tight.stop(others.into_iter().find(|number| *number != leader).expect("there are two")).await;
    insert_in_the_end(&leading, ENTRIES).await;
    tight.world(full).fill_database(false);
    for end in waiting {
        // Any node may be the leader, but there must be one.
        drop(tokio::time::timeout(TEST_TIMEOUT, end).await.expect("it ends").unwrap());
    }
    let expected = count(&leading, Level::Linearizable).await.unwrap();
    assert!(expected >= ENTRIES);
    assert_eq!(count(&filled, Level::Linearizable).await, Ok(expected));
    drop((filled, leading));
    tight.cluster.close().await;
}

/// The received snapshot waits until it can be installed, without blocking Raft.
#[tokio::test(start_paused = true)]
async fn tier2_a_node_keeps_voting_while_a_snapshot_waits_to_be_installed() {
    use_threads();
    let mut tight = FillableCluster::new().await;
    let (leader, stalled) = (tight.node(0), tight.node(2));
    assert!(leader.is_leader());
    tight.world(2).fill_database(true);
    insert_in_the_end(&leader, 2).await;
    let stands_still = |one: &Impairment| matches!(one, Impairment::ApplyStalled { .. });
    until("it stands still", || stalled.status().impairments.iter().any(stands_still)).await;
    let addresses = tight.cluster.addresses();
    tight.cluster.board.isolate(&address("c"), &addresses, true);
    for n in 3..100 {
        insert_in_the_end(&leader, n).await;
    }
    for node in [&leader, &tight.node(1)] {
        assert!(node.snapshot(Some(0)).await.unwrap());
        until("the log forgets", || node.status().raft.first_log_index > 50).await;
    }
    tight.cluster.board.isolate(&address("c"), &addresses, false);
    let is_received =
        || stalled.inner().replication.receiver.status().is_some_and(|one| one.installing);
    until("the database is sent", is_received).await;
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert!(stalled.leader().is_some(), "it hears its leader");
    tight.stop(0).await;
    until("another leads", || tight.node(1).is_leader()).await;
    tight.world(2).fill_database(false);
    until("it goes on", || stalled.is_ready()).await;
    assert_eq!(count(&stalled, Level::Linearizable).await, Ok(99));
    drop((leader, stalled));
    tight.cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_load_is_rejected_up_front_if_a_member_lacks_space() {
    use_threads();
    let tight = FillableCluster::new().await;
    let first = tight.node(0);
    let copy = async || {
        let copy = first.copy_database(CopyForm::Rollback, false, TEST_TIMEOUT).await.unwrap();
        Replacement::Database(copy.into_file())
    };
    tight.disks[1].files.set_free_space(Some(5000));
    let load = first.replace_database(copy().await, &route(), &LoadProgress::default()).await;
    let refused = load.unwrap_err().to_string();
    assert!(refused.contains("node b has 0 MB free"), "{refused}");
    tight.fill(1, false);
    first.replace_database(copy().await, &route(), &LoadProgress::default()).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_member_whose_disk_fills_during_a_load_catches_up() {
    use_threads();
    disk_fills_during_a_load(loads::copy).await;
}

#[tokio::test(start_paused = true)]
async fn a_member_whose_disk_fills_during_a_long_script_catches_up() {
    use_threads();
    disk_fills_during_a_load(async |node| loads::script(node, "DELETE FROM t WHERE n = 2")).await;
}

async fn disk_fills_during_a_load(replacement: impl AsyncFnOnce(&Node) -> Replacement) {
    let tight = FillableCluster::new().await;
    let (leader, full) = (tight.node(0), tight.node(2));
    leader.execute(write(&[loads::PAD]), &route()).await.unwrap();
    let file = replacement(&leader).await;
    insert_in_the_end(&leader, 2).await;
    tight.cluster.wait_equal(&["a", "b", "c"]).await;
    // The node still reports free space, so the load begins.
    tight.world(2).fill_log(true);
    loads::load(&leader, file).await;
    reads(&leader, Level::Linearizable).await;
    until("it says so", || !full.status().impairments.is_empty()).await;
    assert_eq!(count(&full, Level::None).await, Ok(2));
    tight.world(2).fill_log(false);
    tight.cluster.wait_equal(&["a", "b", "c"]).await;
    let sum = async |node: &Node| {
        node.copy_database(CopyForm::Rollback, true, TEST_TIMEOUT).await.unwrap().sha256
    };
    assert_eq!(sum(&full).await, sum(&leader).await);
    tight.cluster.close().await;
}
