//! Cluster formation: which nodes bootstrap together, which are rejected, and when a node's cluster ID becomes final.

use crate::{
    Error, Formation, Node, Options,
    replication::{
        raft::{Peer, handler::admit, wire::Header},
        rpc::message::Newcomer,
    },
    testing::{
        scenarios::cluster::{Duration, TempDir},
        simulator::{
            cluster::{Cluster, address, simulated_node},
            node::{TEST_TIMEOUT, simulated_runtime, wait_ready},
            switchboard::Switchboard,
        },
    },
};

/// The ID of a cluster that other nodes bootstrap.
const OTHER_CLUSTER_ID: &str = "feedfacefeedface";

fn newcomer(name: &str, raft_id: u64) -> Newcomer {
    Newcomer {
        name: name.to_owned(),
        raft_id,
        raft_addr: address(name),
        api_url: format!("http://{name}:4001"),
        rules: rq_sqlite::NEWEST_RULES,
        sqlite: 0,
        ..Newcomer::default()
    }
}

fn refusal<T: std::fmt::Debug>(result: Result<T, Error>) -> String {
    match result {
        Err(Error::Membership(reason)) => reason,
        other => panic!("{other:?}"),
    }
}

fn together(names: &[&str], expect: usize) -> Formation {
    let addresses = names.iter().map(|name| address(name)).collect();
    Formation::Together { addresses, expect, timeout: TEST_TIMEOUT, credentials: None }
}

/// Node b, configured to bootstrap a cluster of three.
async fn founder(cluster: &mut Cluster) -> Node {
    let node = cluster.open_with("b", |_| ()).await;
    node.inner().control.membership.candidates.expect(3);
    node
}

#[tokio::test(start_paused = true)]
async fn a_node_that_starts_alone_does_not_take_the_id_of_a_cluster_it_was_to_found_with_others() {
    let mut cluster = Cluster::new();
    let node = founder(&mut cluster).await;
    let meant = ("b", node.inner().base.identity.raft_id);
    node.inner()
        .control
        .membership
        .accept_bootstrap(newcomer("a", 77), OTHER_CLUSTER_ID, meant)
        .await
        .unwrap();
    assert!(node.inner().base.identity.is(OTHER_CLUSTER_ID));
    node.form(&Formation::Alone).await.unwrap();
    wait_ready(&node).await;
    assert!(node.inner().base.identity.id().is_some_and(|own| own != OTHER_CLUSTER_ID));
    drop(node);
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_node_whose_raft_was_asked_for_one_cluster_is_not_taken_into_another() {
    let mut cluster = Cluster::new();
    let node = founder(&mut cluster).await;
    let (inner, raft_id) = (node.inner(), node.inner().base.identity.raft_id);
    let agree = |id: &'static str| {
        inner.control.membership.accept_bootstrap(newcomer("a", 77), id, ("b", raft_id))
    };
    agree("another").await.unwrap();
    agree(OTHER_CLUSTER_ID).await.unwrap();
    // A vote has arrived but is not stored yet, so Raft still reports the node as pristine.
    let header = Header {
        cluster: OTHER_CLUSTER_ID.to_owned(),
        to: raft_id,
        name: "b".to_owned(),
        from: 77,
        leads: false,
        acknowledged: None,
    };
    admit(&inner.base.identity, &header).unwrap();
    assert_eq!(inner.replication.consensus.is_initialized().await, Ok(false));
    for refused in [agree("another").await, agree("a third").await] {
        assert!(refusal(refused).contains(OTHER_CLUSTER_ID));
    }
    assert!(inner.base.identity.settle("another", true).is_err());
    agree(OTHER_CLUSTER_ID).await.unwrap();
    let other = Header { cluster: "another".to_owned(), ..header };
    assert!(admit(&inner.base.identity, &other).is_err());
    drop(node);
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn only_the_intended_node_agrees_to_a_bootstrap() {
    let mut cluster = Cluster::new();
    let node = founder(&mut cluster).await;
    let (inner, raft_id) = (node.inner(), node.inner().base.identity.raft_id);
    for (name, id) in [("b", 4711), ("c", raft_id), ("", raft_id), ("b", 0)] {
        let refused = inner
            .control
            .membership
            .accept_bootstrap(newcomer("a", 77), OTHER_CLUSTER_ID, (name, id))
            .await;
        assert!(refusal(refused).contains("the proposal is for node"), "{name} {id}");
    }
    for (name, at) in [("b", "elsewhere"), ("a", "b")] {
        let other = || Newcomer { raft_addr: address(at), ..newcomer(name, 77) };
        let refused = inner
            .control
            .membership
            .accept_bootstrap(other(), OTHER_CLUSTER_ID, ("b", raft_id))
            .await;
        assert!(refusal(refused).contains("node b is already at b:4002"), "{name}");
        let refused = inner.control.membership.notified(other()).await;
        assert!(refusal(refused).contains("node b is already at b:4002"), "{name}");
    }
    assert_eq!(inner.base.identity.id(), None);
    drop(node);
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn nodes_that_are_too_old_or_do_not_say_who_they_are_are_refused_everywhere() {
    let mut cluster = Cluster::new();
    let founding = founder(&mut cluster).await;
    cluster.start("a", &Formation::Alone).await;
    let leader = cluster.members[1].node.clone();
    wait_ready(&leader).await;
    let long = "n".repeat(5000);
    let right = newcomer("x", 77);
    let wrong = [
        (Newcomer { rules: 0, ..right.clone() }, "too old for this cluster"),
        (newcomer("", 77), "needs a node ID, a Raft ID and an address"),
        (newcomer("x", 0), "needs a node ID, a Raft ID and an address"),
        (Newcomer { raft_addr: String::new(), ..right.clone() }, "needs a node ID"),
        (newcomer(&long, 77), "limited to 1024 bytes"),
        (Newcomer { raft_addr: long.clone(), ..right.clone() }, "limited to 1024 bytes"),
        (Newcomer { api_url: long, ..right.clone() }, "limited to 4096 bytes"),
    ];
    for (wrong, sentence) in wrong {
        let meant = ("b", founding.inner().base.identity.raft_id);
        for refused in [
            leader
                .inner()
                .control
                .membership
                .join(wrong.clone(), crate::control::cluster::membership::JoinPermission::Everybody)
                .await
                .map(drop),
            founding.inner().control.membership.notified(wrong.clone()).await.map(drop),
            founding
                .inner()
                .control
                .membership
                .accept_bootstrap(wrong.clone(), OTHER_CLUSTER_ID, meant)
                .await,
        ] {
            let reason = refusal(refused);
            assert!(reason.contains(sentence), "{sentence}: {reason}");
        }
    }
    assert_eq!(founding.inner().base.identity.id(), None);
    assert_eq!(leader.status().members.len(), 1);
    founding.inner().control.membership.notified(right).await.unwrap();
    drop((founding, leader));
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn an_address_that_cannot_be_resolved_here_is_refused() {
    let mut cluster = Cluster::new();
    cluster.start("a", &Formation::Alone).await;
    let leader = cluster.members[0].node.clone();
    wait_ready(&leader).await;
    let lost = Newcomer { raft_addr: "nosuch.invalid:4002".to_owned(), ..newcomer("x", 77) };
    let may = crate::control::cluster::membership::JoinPermission::Everybody;
    let refused = refusal(leader.inner().control.membership.join(lost, may).await);
    assert_eq!(refused, "failed to resolve nosuch.invalid: nobody has this name");
    assert_eq!(leader.status().members.len(), 1);
    drop(leader);
    cluster.close().await;
}

/// The simulated time that these nodes take to bootstrap a cluster of three.
async fn founding_time(board: &Switchboard, names: &[&str], formation: &Formation) -> Duration {
    let directories: Vec<_> = names.iter().map(|_| TempDir::new().unwrap()).collect();
    let mut nodes = Vec::new();
    for (name, directory) in names.iter().zip(&directories) {
        nodes.push(simulated_node(board, directory, name, |_| ()).await);
    }
    let began = tokio::time::Instant::now();
    let forming = nodes.iter().map(|node| node.form(formation));
    for formed in futures_util::future::join_all(forming).await {
        formed.unwrap();
    }
    for node in &nodes {
        wait_ready(node).await;
    }
    let took = began.elapsed();
    assert!(nodes.iter().all(|node| node.status().members.len() == 3));
    for node in nodes {
        node.shutdown().await;
    }
    took
}

#[test]
fn unreachable_addresses_delay_the_bootstrap_only_once() {
    simulated_runtime().block_on(async {
        let board = Switchboard::default();
        let silent = ["p", "q"];
        let names = ["x", "y", "z"];
        for silent in silent {
            board.isolate(&address(silent), &names.map(address), true);
        }
        let all: Vec<_> = silent.into_iter().chain(names).collect();
        let took = founding_time(&board, &names, &together(&all, 3)).await;
        assert!(took < Duration::from_secs(10), "{took:?}");
    });
}

/// Two nodes that could each bootstrap alone.
#[test]
fn fewer_founders_than_a_majority_found_no_second_cluster() {
    for expect in [1, 2] {
        simulated_runtime().block_on(async {
            let board = Switchboard::default();
            let names = ["a", "b", "c"];
            let took = founding_time(&board, &names, &together(&names, expect)).await;
            assert!(took < Duration::from_secs(10), "{took:?}");
        });
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_lost_its_disk_does_not_bootstrap() {
    let mut cluster = Cluster::of_three().await;
    let lost = cluster.members.pop().unwrap();
    let name = lost.node.id().to_owned();
    lost.node.shutdown().await;
    drop(lost);
    let directory = TempDir::new().unwrap();
    let mut options = Cluster::node_options(&directory, &name);
    options.listen_before_founding = Duration::from_secs(10);
    let node = Node::open(options, cluster.environment(&name)).await.unwrap();
    let refused = node.form(&Formation::Alone).await.unwrap_err();
    assert!(refused.contains(&format!("node {name} is a member of cluster")), "{refused}");
    assert!(refused.contains("with -join"), "{refused}");
    node.shutdown().await;
    drop(node);
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn empty_nodes_never_bootstrap_beside_a_survivor() {
    for listed in [&["a", "b", "c"][..], &["b", "c"]] {
        let mut cluster = Cluster::of_three().await;
        for lost in cluster.members.split_off(1) {
            lost.node.shutdown().await;
        }
        tokio::time::sleep(Duration::from_secs(5)).await;
        let directories = [(); 2].map(|()| TempDir::new().unwrap());
        let mut empty = Vec::new();
        for (name, directory) in ["b", "c"].into_iter().zip(&directories) {
            let mut options = Cluster::node_options(directory, name);
            options.listen_before_founding = Duration::from_millis(600);
            empty.push(Node::open(options, cluster.environment(name)).await.unwrap());
        }
        let formation = together(listed, 2);
        let recovery = async {
            tokio::time::sleep(Duration::from_secs(5)).await;
            // Neither the end of the survivor nor the timeout ends the wait.
            cluster.close().await;
            tokio::time::sleep(TEST_TIMEOUT).await;
        };
        tokio::select! {
            ended = empty[0].form(&formation) => panic!("{listed:?}: {ended:?}"),
            ended = empty[1].form(&formation) => panic!("{listed:?}: {ended:?}"),
            () = recovery => {}
        }
        for node in empty {
            let impairments = format!("{:?}", node.status().impairments);
            assert!(impairments.contains("node a at"), "{listed:?}: {impairments}");
            assert_eq!(node.members(), []);
            node.shutdown().await;
        }
    }
}

#[test]
fn a_founder_that_is_gone_is_not_waited_for() {
    simulated_runtime().block_on(async {
        let board = Switchboard::default();
        let formation = together(&["a", "b", "c", "d"], 3);
        let directory = TempDir::new().unwrap();
        let first = simulated_node(&board, &directory, "a", |_| ()).await;
        // A node announces itself to a second node, which waits for a third, and then disappears.
        let later = async {
            tokio::time::sleep(Duration::from_secs(3)).await;
            first.shutdown().await;
        };
        let gone = futures_util::future::select(Box::pin(later), Box::pin(first.form(&formation)));
        let founding = async {
            let second = TempDir::new().unwrap();
            let node = simulated_node(&board, &second, "b", |_| ()).await;
            let others = async {
                tokio::time::sleep(Duration::from_secs(4)).await;
                founding_time(&board, &["c", "d"], &formation).await
            };
            let (formed, took) = tokio::join!(node.form(&formation), others);
            formed.unwrap();
            node.shutdown().await;
            took
        };
        let (_, took) = tokio::join!(gone, founding);
        assert!(took < Duration::from_secs(30), "{took:?}");
    });
}

#[test]
fn a_stale_bootstrap_request_removes_no_node_from_its_cluster() {
    simulated_runtime().block_on(async {
        let board = Switchboard::default();
        let directories = [(); 2].map(|()| TempDir::new().unwrap());
        let x = simulated_node(&board, &directories[0], "x", |_| ()).await;
        let y = simulated_node(&board, &directories[1], "y", |_| ()).await;
        for node in [&x, &y] {
            node.inner().control.membership.candidates.expect(2);
        }
        let founder = x.inner().control.membership.newcomer().await.unwrap();
        let round = async || {
            assert!(x.inner().control.membership.register_self(founder.clone()));
            x.inner()
                .control
                .membership
                .register_candidate(y.inner().control.membership.newcomer().await.unwrap())
                .unwrap();
            x.inner().control.membership.bootstrap_if_ready(None).await
        };
        // The request takes longer to arrive than its timeout.
        board.isolate(&address("y"), &[address("x")], true);
        assert!(round().await.is_err());
        let late = x.inner().base.identity.id().expect("the founder agrees first");
        board.isolate(&address("y"), &[address("x")], false);
        round().await.unwrap();
        // This state lasts until the first Raft message arrives.
        let meant = ("y", y.inner().base.identity.raft_id);
        drop(y.inner().control.membership.accept_bootstrap(founder, &late, meant).await);
        for node in [&x, &y] {
            wait_ready(node).await;
            assert_eq!(node.inner().base.identity.id().as_ref(), Some(&late));
            node.shutdown().await;
        }
    });
}

#[test]
fn a_node_that_only_joins_is_no_founder() {
    simulated_runtime().block_on(async {
        let board = Switchboard::default();
        let expecting = together(&["a", "b"], 2);
        let joining = crate::testing::simulator::cluster::join(&["a", "b"]);
        let replica = TempDir::new().unwrap();
        let directories = [(); 3].map(|()| TempDir::new().unwrap());
        let mut nodes = Vec::new();
        // The node with the lowest ID, and a read replica.
        for (name, directory) in ["0", "a", "b"].into_iter().zip(&directories) {
            nodes.push(simulated_node(&board, directory, name, |_| ()).await);
        }
        let never_votes = |options: &mut Options| options.replica = true;
        nodes.push(simulated_node(&board, &replica, "00", never_votes).await);
        let forming = nodes.iter().zip([&joining, &expecting, &expecting, &expecting]);
        let forming = forming.map(|(node, formation)| node.form(formation));
        for formed in futures_util::future::join_all(forming).await {
            formed.unwrap();
        }
        for node in &nodes {
            wait_ready(node).await;
        }
        let members = nodes[1].status().members;
        let voters = members.iter().filter(|member| member.voter).count();
        assert_eq!((members.len(), voters), (4, 3), "{members:?}");
        for node in nodes {
            node.shutdown().await;
        }
    });
}

#[test]
fn a_moved_member_announces_its_address_until_it_is_reached() {
    simulated_runtime().block_on(async {
        let board = Switchboard::default();
        let names = ["a", "b", "c"];
        let directories = names.map(|_| TempDir::new().unwrap());
        let mut nodes = Vec::new();
        for (name, directory) in names.into_iter().zip(&directories) {
            let node = simulated_node(&board, directory, name, |_| {}).await;
            let formation = if name == "a" { Formation::Alone } else { together(&names, 3) };
            node.form(&formation).await.unwrap();
            wait_ready(&node).await;
            nodes.push(node);
        }
        let lost = nodes[2].clone();
        let stored = |node: &Node| -> Vec<_> {
            let members = node.status().members.into_iter();
            members.filter(|member| member.id == "c").map(|c| (c.raft_addr, c.api_url)).collect()
        };
        let right = vec![(address("c"), "http://c:4001".to_owned())];
        for (raft_addr, api_url) in
            [("elsewhere:4002", "http://c:4001"), ("c:4002", "http://elsewhere:4001")]
        {
            let leader = nodes.iter().find(|node| node.is_leader()).expect("somebody leads");
            let peer = Peer {
                raft_addr: raft_addr.to_owned(),
                api_url: api_url.to_owned(),
                ..lost.inner().control.membership.own_peer()
            };
            let deadline = tokio::time::Instant::now() + TEST_TIMEOUT;
            let id = lost.inner().base.identity.raft_id;
            leader.inner().replication.consensus.update_peer(id, peer, deadline).await.unwrap();
            // The next leader knows only what is stored.
            leader.step_down(None, &crate::testing::simulator::cluster::route()).await.unwrap();
            let found = async {
                while nodes.iter().any(|node| stored(node) != right || !node.is_ready()) {
                    tokio::time::sleep(Duration::from_millis(20)).await;
                }
            };
            tokio::time::timeout(TEST_TIMEOUT, found).await.expect("it is found");
        }
        drop(lost);
        for node in nodes {
            node.shutdown().await;
        }
    });
}

#[tokio::test(start_paused = true)]
async fn a_member_removed_while_offline_does_not_rejoin_automatically() {
    let cluster = Cluster::of_three().await;
    let leader = cluster.leader().await;
    let gone = cluster.members.iter().find(|member| !member.node.is_leader()).unwrap();
    cluster.board.isolate(&address(&gone.name), &cluster.addresses(), true);
    leader.node.remove(&gone.name, &crate::testing::simulator::cluster::route()).await.unwrap();
    cluster.board.isolate(&address(&gone.name), &cluster.addresses(), false);
    // Longer than the poll interval.
    tokio::time::sleep(Duration::from_secs(7)).await;
    assert_eq!(leader.node.status().members.len(), 2);
    assert!(gone.node.leader().is_none());
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn discovered_nodes_that_expect_too_few_found_one_cluster() {
    let mut cluster = Cluster::new();
    let (a, b) = (cluster.open_with("a", |_| {}).await, cluster.open_with("b", |_| {}).await);
    for name in ["r", "s"] {
        cluster.open_with(name, |options| options.replica = true).await;
    }
    let directory = std::sync::Arc::new(["a", "b", "r", "s", "gone"].map(address).to_vec());
    let formation =
        Formation::Discovered { directory, expect: 1, timeout: TEST_TIMEOUT, credentials: None };
    // The first node is about to bootstrap a cluster, and the second does not know that yet.
    a.inner().control.membership.candidates.expect(1);
    let mut second = std::pin::pin!(b.form(&formation));
    tokio::time::timeout(Duration::from_millis(300), &mut second).await.expect_err("it waits");
    tokio::try_join!(a.form(&formation), second).unwrap();
    assert_eq!((a.cluster_id(), a.members().len()), (b.cluster_id(), 2));
    cluster.close().await;
}
