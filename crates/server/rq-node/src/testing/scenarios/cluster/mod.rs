//! Clusters in one process: formation, forwarding, replication and membership changes.

mod backlog;
mod concurrent;
mod copies;
mod disks;
mod forming;
mod hot_rows;
mod id_order;
mod latency;
mod loads;
mod maintenance;
mod membership;
mod partitions;
mod reads;
mod recovery;
mod revalidation;
mod rpc;
mod stale_tail;
mod transactions;

use std::time::Duration;

use rq_sql::Rights;
use tempfile::TempDir;

use crate::{
    Environment, Error, Formation, Level, Node, Options, Request, Route,
    testing::simulator::{
        cluster::{Cluster, Member, address, count, insert, join, route, with_a_small_disk},
        node::{TEST_TIMEOUT, wait_ready, write},
        switchboard::Switchboard,
        threads::use_threads,
    },
};

#[tokio::test(start_paused = true)]
async fn three_nodes_form_and_each_takes_writes_and_linearizable_reads() {
    let cluster = Cluster::of_three().await;
    let create = write(&["CREATE TABLE t (n INTEGER PRIMARY KEY)"]);
    cluster.members[2].node.execute(create, &route()).await.unwrap();
    for n in 0..30 {
        let node = &cluster.members[n % 3].node;
        let written = insert(node, i64::try_from(n).unwrap()).await.unwrap();
        assert_eq!(written.served_by.is_some(), !node.is_leader());
        for reader in &cluster.members {
            let seen = count(&reader.node, Level::Linearizable).await.unwrap();
            assert_eq!(seen, i64::try_from(n + 1).unwrap());
        }
    }
    for level in [Level::Weak, Level::Strong, Level::Auto] {
        assert_eq!(count(&cluster.members[1].node, level).await.unwrap(), 30);
    }
    let members = cluster.members[1].node.status().members;
    assert_eq!(members.iter().filter(|member| member.voter).count(), 3);
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_partitioned_leader_is_replaced_and_rejoins_as_a_follower() {
    let cluster = Cluster::of_three().await;
    let old = cluster.leader().await;
    old.node.execute_here(write(&["CREATE TABLE t (n INTEGER PRIMARY KEY)"])).await.unwrap();
    cluster.board.isolate(&address(&old.name), &cluster.addresses(), true);
    let others: Vec<&Member> =
        cluster.members.iter().filter(|member| member.name != old.name).collect();
    let began = tokio::time::Instant::now();
    let mut acknowledged = 0;
    while acknowledged < 10 {
        assert!(began.elapsed() < TEST_TIMEOUT, "the others elect a leader");
        match insert(&others[0].node, acknowledged).await {
            Ok(_) => acknowledged += 1,
            Err(error) => tracing::info!("not acknowledged: {error}"),
        }
    }
    assert!(insert(&old.node, 1000).await.is_err(), "without a quorum nothing is acknowledged");
    cluster.board.isolate(&address(&old.name), &cluster.addresses(), false);
    while count(&old.node, Level::Linearizable).await != Ok(10) {
        assert!(began.elapsed() < TEST_TIMEOUT, "the old leader follows");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn nodes_that_expect_each_other_found_one_cluster() {
    let board = Switchboard::default();
    let mut cluster = Cluster { board, ..Cluster::new() };
    let names = ["x", "y", "z"];
    let formation = Formation::Together {
        addresses: names.iter().map(|name| address(name)).collect(),
        expect: 3,
        timeout: TEST_TIMEOUT,
        credentials: None,
    };
    for name in names {
        let directory = TempDir::new().unwrap();
        let options = Cluster::node_options(&directory, name);
        let node = Node::open(options, cluster.environment(name)).await.unwrap();
        cluster.members.push(Member { node, directory, name: name.to_owned() });
    }
    let forming: Vec<_> = cluster
        .members
        .iter()
        .map(|member| {
            let (node, formation) = (member.node.clone(), formation.clone());
            tokio::spawn(async move { node.form(&formation).await })
        })
        .collect();
    for formed in forming {
        formed.await.unwrap().unwrap();
    }
    for member in &cluster.members {
        wait_ready(&member.node).await;
        assert_eq!(member.node.status().members.len(), 3);
    }
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn leadership_is_transferred_and_members_are_removed() {
    let cluster = Cluster::of_three().await;
    let leader = cluster.leader().await;
    let follower = cluster.members.iter().find(|member| !member.node.is_leader()).unwrap();
    follower.node.step_down(Some(&follower.name), &route()).await.unwrap();
    disks::until("it leads", || follower.node.is_leader()).await;
    let refused = leader.node.step_down(Some("nobody"), &route()).await;
    assert_eq!(refused, Err(Error::Membership("node not found in cluster".to_owned())));
    leader.node.remove(&leader.name, &route()).await.unwrap();
    assert_eq!(follower.node.status().members.len(), 2);
    let term = follower.node.status().raft.term;
    let gone = async {
        while leader.node.leader().is_some() || leader.node.is_ready() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, gone).await.expect("who was removed knows no leader");
    tokio::time::sleep(Duration::from_secs(1)).await;
    assert_eq!(follower.node.status().raft.term, term, "and disturbs nobody");
    assert!(follower.node.is_ready());
    follower.node.remove("nobody", &route()).await.unwrap();
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn without_a_majority_there_is_no_leader_and_data_can_be_read() {
    let mut cluster = Cluster::of_three().await;
    let leader = cluster.leader().await;
    leader.node.execute_here(write(&["CREATE TABLE t (n INTEGER PRIMARY KEY)"])).await.unwrap();
    let index = insert(&leader.node, 1).await.unwrap().index;
    let last = cluster.members.iter().position(|member| !member.node.is_leader()).unwrap();
    let last = cluster.members.remove(last);
    while last.node.inner().state.progress.applied().index < index {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    for member in cluster.members.drain(..) {
        member.node.shutdown().await;
    }
    let lost = async {
        while last.node.leader().is_some() || last.node.is_ready() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, lost).await.expect("the leader counts as gone");
    assert_eq!(insert(&last.node, 2).await.err(), Some(Error::LeaderNotFound));
    assert_eq!(count(&last.node, Level::Linearizable).await.err(), Some(Error::LeaderNotFound));
    assert_eq!(count(&last.node, Level::None).await, Ok(1));
    last.node.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_node_that_lost_its_disk_replaces_its_former_self() {
    let mut cluster = Cluster::of_three().await;
    let leader = cluster.leader().await.name.clone();
    let position = cluster.members.iter().position(|member| member.name != leader).unwrap();
    let lost = cluster.members.remove(position);
    lost.node.shutdown().await;
    drop(lost.directory);
    cluster.start(&lost.name, &join(&[&leader])).await;
    let back = &cluster.members.last().unwrap().node;
    wait_ready(back).await;
    let members = back.status().members;
    assert_eq!(members.len(), 3, "one member a name: {members:?}");
    let nodes = cluster.members.iter().map(|member| &member.node);
    let removed = nodes.map(|node| node.counters()["store"]["num_removed_before_joins"]);
    assert!(removed.sum::<i64>() > 0, "the leader counts it");
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_live_node_keeps_its_name_and_a_single_node_its_data() {
    use_threads();
    let mut cluster = Cluster::of_three().await;
    let impostor = TempDir::new().unwrap();
    let options =
        Options { raft_addr: "elsewhere:4002".to_owned(), ..Cluster::node_options(&impostor, "b") };
    let environment =
        Environment { network: cluster.board.line("elsewhere:4002"), ..Environment::real() };
    let node = Node::open(options, environment).await.unwrap();
    let Formation::Join { addresses, .. } = join(&["a"]) else { unreachable!() };
    let once = Formation::Join {
        addresses,
        attempts: 1,
        interval: Duration::from_millis(10),
        credentials: None,
    };
    assert!(node.form(&once).await.is_err());
    node.shutdown().await;

    cluster.start("alone", &Formation::Alone).await;
    let alone = &cluster.members.last().unwrap().node;
    wait_ready(alone).await;
    let refused = alone.form(&once).await.unwrap_err();
    assert!(refused.starts_with("node is the only node in a single-node cluster"), "{refused}");
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_follower_that_needs_purged_entries_receives_a_snapshot() {
    let mut cluster = Cluster::new();
    cluster.start("a", &Formation::Alone).await;
    let leader = cluster.members[0].node.clone();
    wait_ready(&leader).await;
    leader.execute_here(write(&["CREATE TABLE t (n INTEGER PRIMARY KEY)"])).await.unwrap();
    for n in 0..200 {
        insert(&leader, n).await.unwrap();
    }
    assert!(leader.snapshot(Some(0)).await.unwrap());
    let purged = async {
        while leader.status().raft.first_log_index < 100 {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, purged).await.expect("the log forgets");
    cluster.start("b", &join(&["a"])).await;
    let newcomer = cluster.members[1].node.clone();
    wait_ready(&newcomer).await;
    assert_eq!(count(&newcomer, Level::None).await.unwrap(), 200);
    assert!(newcomer.counters()["store"]["num_restores"] > 0);
    insert(&newcomer, 200).await.unwrap();
    assert_eq!(count(&newcomer, Level::Linearizable).await.unwrap(), 201);
    // What was received is durable, and survives a restart.
    let directory = cluster.members.remove(1);
    directory.node.shutdown().await;
    let options = Cluster::node_options(&directory.directory, "b");
    let again = Node::open(options, cluster.environment("b")).await.unwrap();
    again.form(&join(&["a"])).await.unwrap();
    wait_ready(&again).await;
    assert_eq!(count(&again, Level::Linearizable).await.unwrap(), 201);
    again.shutdown().await;
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn no_node_reports_a_leader_that_lost_its_quorum() {
    let cluster = Cluster::of_three().await;
    let leader = cluster.leader().await;
    leader.node.execute_here(write(&["CREATE TABLE t (n INTEGER PRIMARY KEY)"])).await.unwrap();
    // Long enough for a lease to expire unless it is renewed.
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert!(leader.node.is_ready() && leader.node.is_leader(), "without load it stays the leader");
    cluster.board.isolate(&address(&leader.name), &cluster.addresses(), true);
    let waiting =
        async { tokio::join!(insert(&leader.node, 1), count(&leader.node, Level::Strong)) };
    let told = tokio::time::timeout(TEST_TIMEOUT, waiting).await;
    let (proposed, strong) = told.expect("who waits is told");
    let proposed = proposed.expect_err("there is no majority");
    assert_eq!(strong, Err(Error::LeaderNotFound), "it is told as soon as the lease is over");
    assert_eq!(proposed.outcome(), crate::EffectKnown::Unknown, "{proposed}");
    let lost = async {
        while leader.node.is_leader() || leader.node.leader().is_some() || leader.node.is_ready() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, lost).await.expect("its lease ends");
    assert_eq!(leader.node.status().role, crate::Role::Follower);
    assert!(leader.node.last_contact().is_some(), "it knows how long it has been without");
    let short_timeout = Route { timeout: Duration::from_millis(100), ..route() };
    let read = Request {
        statements: vec![rq_sql::Statement::new("SELECT count(*) FROM t")],
        level: Level::Weak,
        ..Request::query(Vec::new(), Level::default(), Rights::Unrestricted)
    };
    let weak = leader
        .node
        .query(read, crate::serving::read::gather::ValueCollector::default(), &short_timeout)
        .await;
    assert_eq!(weak.err(), Some(Error::LeaderNotFound));
    assert_eq!(count(&leader.node, Level::None).await.unwrap(), 0, "its data can still be read");
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn tier2_a_leader_with_a_full_disk_steps_down_and_catches_up_when_space_is_freed() {
    use_threads();
    let (cluster, world) = with_a_small_disk().await;
    let small = cluster.members[0].node.clone();
    assert!(small.is_leader());
    small.execute_here(write(&["CREATE TABLE t (n INTEGER PRIMARY KEY, x)"])).await.unwrap();
    world.fill_log(true);
    let began = tokio::time::Instant::now();
    let mut key = 0;
    let mut acknowledged = Vec::new();
    while small.is_leader() || acknowledged.len() < 20 {
        assert!(began.elapsed() < TEST_TIMEOUT, "it hands over");
        let insert = format!("INSERT INTO t VALUES ({key}, hex(randomblob(8000)))");
        let node = &cluster.members[usize::try_from(key % 3).unwrap()].node;
        if node.execute(write(&[&insert]), &route()).await.is_ok() {
            acknowledged.push(key);
        } else {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        key += 1;
    }
    assert_eq!(count(&small, Level::None).await.map(drop), Ok(()), "reads at none continue");
    world.fill_log(false);
    while count(&small, Level::Linearizable).await.unwrap_or(0)
        < i64::try_from(acknowledged.len()).unwrap()
    {
        assert!(began.elapsed() < TEST_TIMEOUT, "it follows again");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn members_find_each_other_although_all_were_given_new_addresses() {
    use_threads();
    for together in [false, true] {
        let cluster = Cluster::of_three().await;
        let leader = cluster.leader().await;
        leader.node.execute_here(write(&["CREATE TABLE t (n INTEGER PRIMARY KEY)"])).await.unwrap();
        let Cluster { board, members, .. } = cluster;
        let mut moved = Cluster { board, ..Cluster::new() };
        for Member { node, directory, name } in members {
            node.shutdown().await;
            drop(node);
            let new = format!("new-{name}:4002");
            let options =
                Options { raft_addr: new.clone(), ..Cluster::node_options(&directory, &name) };
            let environment =
                Environment { network: moved.board.line(&new), ..Environment::real() };
            let node = Node::open(options, environment).await.unwrap();
            moved.members.push(Member { node, directory, name });
        }
        let addresses: Vec<String> =
            moved.members.iter().map(|member| format!("new-{}:4002", member.name)).collect();
        let formation = if together {
            Formation::Together { addresses, expect: 3, timeout: TEST_TIMEOUT, credentials: None }
        } else {
            let interval = Duration::from_millis(300);
            Formation::Join { addresses, attempts: 50, interval, credentials: None }
        };
        let forming = moved.members.iter().map(|member| member.node.form(&formation));
        for formed in futures_util::future::join_all(forming).await {
            formed.unwrap();
        }
        for member in &moved.members {
            wait_ready(&member.node).await;
        }
        let began = tokio::time::Instant::now();
        while insert(&moved.members[1].node, 1).await.is_err() {
            // On a busy machine there may be another election.
            assert!(began.elapsed() < TEST_TIMEOUT, "it takes writes");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        let stored = async {
            loop {
                let members = moved.members[2].node.status().members;
                if members.iter().all(|member| member.raft_addr.starts_with("new-")) {
                    return;
                }
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        tokio::time::timeout(TEST_TIMEOUT, stored).await.expect("the new addresses are stored");
        moved.close().await;
    }
}
