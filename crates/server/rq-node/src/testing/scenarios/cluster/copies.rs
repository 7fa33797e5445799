//! Data directories that were cloned or restored from a copy: one Raft ID with two histories.

use std::{fs, path::Path, time::Duration};

use crate::{
    Environment, Formation, Impairment, Level, Node, Options,
    testing::{
        scenarios::cluster::{TempDir, recovery::Stopped},
        simulator::{
            cluster::{Cluster, address, count, insert, join, route},
            node::{TEST_TIMEOUT, wait_ready},
        },
    },
};

impl Stopped {
    /// Clones the node's data directory.
    fn copy(&self) -> Self {
        let directory = TempDir::new().unwrap();
        copy_all(self.directory.path(), directory.path());
        Self { directory, name: self.name.clone() }
    }
}

fn copy_all(from: &Path, to: &Path) {
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let to = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            fs::create_dir(&to).unwrap();
            copy_all(&entry.path(), &to);
        } else {
            fs::copy(entry.path(), to).unwrap();
        }
    }
}

impl Cluster {
    /// Restarts a node without join addresses.
    pub(super) async fn start_again(&mut self, stopped: Stopped) -> Node {
        let node = self.open(&stopped).await.unwrap();
        let formed = node.form(&Formation::Alone).await;
        // The other nodes may reject it before it is ready.
        assert!(formed.is_ok() || node.stop_reason().is_some(), "{formed:?}");
        self.put_back(node, stopped)
    }

    /// Opens a node on a separate network.
    async fn open_elsewhere(&self, stopped: &Stopped) -> Node {
        let options = Options {
            raft_addr: ELSEWHERE.to_owned(),
            ..Self::node_options(&stopped.directory, &stopped.name)
        };
        let environment =
            Environment { network: self.board.line(ELSEWHERE), ..self.environment("") };
        Node::open(options, environment).await.unwrap()
    }
}

const ELSEWHERE: &str = "elsewhere:4002";

async fn wait_excluded(node: &Node) -> String {
    let stop_reason = async {
        loop {
            if let Some(reason) = node.stop_reason() {
                return reason;
            }
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, stop_reason).await.expect("it takes no part any more")
}

#[tokio::test(start_paused = true)]
async fn a_diverged_node_stops_and_never_becomes_the_leader() {
    let mut cluster = Cluster::filled(&["a", "b", "c"]).await;
    let b = cluster.stop("b").await;
    let older = b.copy();
    wait_ready(&cluster.start_again(b).await).await;
    let c = cluster.stop("c").await;
    insert(&cluster.leader().await.node, 10).await.unwrap();
    cluster.wait_equal(&["a", "b"]).await;
    let (a, _) = (cluster.stop("a").await, cluster.stop("b").await);

    // A majority that never received the last entry keeps running.
    let b = cluster.start_again(older).await;
    let c = cluster.start_again(c).await;
    wait_ready(&b).await;
    wait_ready(&c).await;
    for n in 11..14 {
        insert(&b, n).await.unwrap();
    }

    let diverged = cluster.start_again(a).await;
    let reason = tokio::time::timeout(TEST_TIMEOUT, diverged.stopped()).await.expect("it stops");
    assert!(reason.contains("is not in the cluster's log"), "{reason}");
    assert!(reason.contains("rejoin with an empty one"), "{reason}");
    let impairments = diverged.status().impairments;
    assert!(impairments.contains(&Impairment::Stopped { reason }), "{impairments:?}");
    assert!(!diverged.is_ready() && !diverged.is_leader());
    assert_eq!(count(&diverged, Level::None).await, Ok(11), "its data can be looked at");
    assert_eq!(
        count(&diverged, Level::Linearizable).await,
        Ok(13),
        "the diverged data is not returned"
    );
    let handed = cluster.leader().await.node.step_down(Some("a"), &route()).await;
    assert!(handed.is_err() && !diverged.is_leader(), "{handed:?}");
    assert_eq!(count(&b, Level::Linearizable).await, Ok(13), "the others go on");

    // The node does not discard the entries that it has applied either.
    let a = cluster.stop("a").await;
    let diverged = cluster.start_again(a).await;
    let again =
        tokio::time::timeout(TEST_TIMEOUT, diverged.stopped()).await.expect("it stops again");
    assert!(again.contains("is not in the cluster's log"), "{again}");
    drop(cluster.stop("a").await);
    cluster.start("a", &join(&["b", "c"])).await;
    let back = cluster.member("a").node.clone();
    wait_ready(&back).await;
    assert_eq!(count(&back, Level::Linearizable).await, Ok(13));
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_clone_is_excluded_while_its_original_runs() {
    let mut cluster = Cluster::filled(&["a", "b", "c"]).await;
    for (original, formation) in [("c", join(&["a"])), ("a", Formation::Alone)] {
        let stopped = cluster.stop(original).await;
        let copied = stopped.copy();
        wait_ready(&cluster.start_again(stopped).await).await;
        let raft_id = cluster.member(original).node.inner().base.identity.raft_id;

        let copy = cluster.open_elsewhere(&copied).await;
        let formed = copy.form(&formation).await;
        let reason = wait_excluded(&copy).await;
        let sentence = format!("node {original} is already running at {original}:4002");
        assert!(reason.starts_with(&sentence), "{reason}");
        let is_told = matches!(formation, Formation::Alone) || formed == Err(reason.clone());
        assert!(is_told, "{formed:?}");
        assert!(copy.status().impairments.contains(&Impairment::Excluded { reason }));
        assert!(!copy.is_ready() && insert(&copy, 99).await.is_err());
        for member in &cluster.members {
            let dialled = member.node.inner().base.identity.address(raft_id, &address(original));
            assert_eq!(dialled, address(original), "{}", member.name);
            let members = member.node.status().members;
            assert!(members.iter().all(|member| member.raft_addr != ELSEWHERE), "{members:?}");
        }
        cluster.wait_equal(&["a", "b", "c"]).await;
        wait_ready(&cluster.member(original).node).await;
        copy.shutdown().await;
    }

    // Once the original has stopped, its data directory may be used at another address.
    let moved = cluster.stop("c").await;
    let node = cluster.open_elsewhere(&moved).await;
    node.form(&join(&["a", "b"])).await.unwrap();
    wait_ready(&node).await;
    node.shutdown().await;
    cluster.close().await;
}

/// An old backup of a node's data directory is started because the original node is unreachable.
#[tokio::test(start_paused = true)]
async fn tier2_an_excluded_node_does_not_block_its_replacement() {
    let mut cluster = Cluster::filled(&["a", "b", "c"]).await;
    let stopped = cluster.stop("c").await;
    let copied = stopped.copy();
    let original = cluster.start_again(stopped).await;
    wait_ready(&original).await;
    let leader = cluster.leader().await.node.clone();
    for n in 10..20 {
        insert(&leader, n).await.unwrap();
    }
    cluster.wait_equal(&["a", "b", "c"]).await;

    let others: Vec<_> = cluster.addresses().into_iter().chain([ELSEWHERE.to_owned()]).collect();
    cluster.board.isolate(&address("c"), &others, true);
    // Wait until the leader has reported the node as unreachable.
    tokio::time::sleep(Duration::from_secs(4)).await;
    assert!(!original.is_ready());
    let copy = cluster.open_elsewhere(&copied).await;
    // The node's Raft task may have stopped already.
    drop(copy.form(&Formation::Alone).await);
    let reason = wait_excluded(&copy).await;
    assert!(reason.starts_with("it has lost entries that it had acknowledged"), "{reason}");
    let to = copy.inner().metadata();
    assert!(to.is_unfit(), "and cannot lead: {to:?}");

    cluster.board.isolate(&address("c"), &others, false);
    wait_ready(&original).await;
    assert_eq!(original.stop_reason(), None);
    insert(&original, 20).await.unwrap();
    cluster.wait_equal(&["a", "b", "c"]).await;
    copy.shutdown().await;
    cluster.close().await;
}

/// The node that receives the request recognizes itself.
#[tokio::test(start_paused = true)]
async fn a_member_that_moved_is_not_mistaken_for_a_clone() {
    let cluster = Cluster::filled(&["a", "b", "c"]).await;
    for said in ["b", "c", "a"] {
        let node = &cluster.member(said).node;
        let newcomer = node.inner().control.membership.newcomer().await.unwrap();
        let newcomer = crate::replication::rpc::message::Newcomer {
            raft_addr: ELSEWHERE.to_owned(),
            ..newcomer
        };
        let dialled = |member: &str| {
            let inner = cluster.member(member).node.inner();
            inner.base.identity.address(newcomer.raft_id, &address(said))
        };
        for member in ["a", "b", "c"] {
            let inner = cluster.member(member).node.inner();
            let unknown =
                crate::replication::rpc::message::Newcomer { process: None, ..newcomer.clone() };
            inner.control.membership.notified(unknown).await.unwrap();
            assert_eq!(dialled(member), ELSEWHERE, "an older program does not say who it is");
            inner.base.identity.record_address(newcomer.raft_id, &address(said));
            inner.control.membership.notified(newcomer.clone()).await.unwrap();
            assert_eq!(dialled(member), ELSEWHERE);
            inner.base.identity.record_address(newcomer.raft_id, &address(said));
        }
    }
    cluster.close().await;
}

/// A node with an empty disk may take over only the ID of a node that has lost its disk.
#[tokio::test(start_paused = true)]
async fn a_member_keeps_its_id_at_its_announced_address() {
    let mut cluster = Cluster::filled(&["a", "b", "c"]).await;
    let leader = cluster.leader().await;
    let (leader, moves) = (leader.node.clone(), if leader.name == "c" { "b" } else { "c" });
    let stopped = cluster.stop(moves).await;
    let moved = cluster.open_elsewhere(&stopped).await;
    moved.form(&Formation::Alone).await.unwrap();
    let namesake = crate::replication::rpc::message::Newcomer {
        raft_id: 77,
        raft_addr: "third:4002".to_owned(),
        cluster: None,
        process: None,
        ..moved.inner().control.membership.newcomer().await.unwrap()
    };
    let may = crate::control::cluster::membership::JoinPermission::Everybody;
    let refused = leader
        .inner()
        .control
        .membership
        .join(namesake, may)
        .await
        .map(drop)
        .unwrap_err()
        .to_string();
    assert!(refused.contains("is a live member at elsewhere:4002"), "{refused}");
    wait_ready(&moved).await;
    moved.shutdown().await;
    drop(leader);
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_node_that_lost_acknowledged_entries_is_excluded_and_reports_it() {
    let mut cluster = Cluster::filled(&["a", "b", "c"]).await;
    let c = cluster.stop("c").await;
    let (older, oldest) = (c.copy(), c.copy());
    wait_ready(&cluster.start_again(c).await).await;
    let leader = cluster.leader().await.node.clone();
    for n in 10..40 {
        insert(&leader, n).await.unwrap();
    }
    cluster.wait_equal(&["a", "b", "c"]).await;
    let newest = cluster.stop("c").await;

    let told_nothing = cluster.start_again(older).await;
    let reason = wait_excluded(&told_nothing).await;
    assert!(reason.starts_with("it has lost entries that it had acknowledged"), "{reason}");
    let impairments = told_nothing.status().impairments;
    assert!(impairments.contains(&Impairment::Excluded { reason }), "{impairments:?}");
    assert!(!told_nothing.is_ready());
    assert_eq!(count(&told_nothing, Level::None).await, Ok(10), "its data can be looked at");
    insert(&leader, 40).await.unwrap();
    drop(cluster.stop("c").await);

    let refused = cluster.open(&oldest).await.unwrap();
    let reason = refused.form(&join(&["a"])).await.unwrap_err();
    assert!(reason.contains("it has lost entries that it had acknowledged"), "{reason}");
    assert!(reason.contains("join with an empty one"), "{reason}");
    // The node does not form a quorum with the leader.
    drop(cluster.stop("b").await);
    let lost = async {
        while leader.is_leader() || leader.is_ready() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::time::timeout(TEST_TIMEOUT, lost).await.expect("there is no quorum");
    assert!(insert(&leader, 99).await.is_err(), "and nobody waits for one for ever");
    refused.shutdown().await;

    // The writes that the node acknowledged are still there.
    let back = cluster.start_again(newest).await;
    wait_ready(&back).await;
    assert!(count(&back, Level::Linearizable).await.is_ok_and(|rows| rows >= 41));
    cluster.close().await;
}
