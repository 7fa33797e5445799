//! A member crashes after it has installed a snapshot, and before it has purged its log.
//!
//! The log can then end before the snapshot, with an entry that a later leader never committed.

use std::{fs, path::Path};

use rq_storage::{Log, Record, Vote};

use crate::{
    Level, Node,
    testing::simulator::{
        cluster::{Cluster, Member, count, insert, route},
        node::{simulated, wait_ready, write},
    },
};

#[tokio::test(start_paused = true)]
async fn a_short_log_of_a_later_term_gives_way_to_the_installed_snapshot() {
    let mut cluster = Cluster::of_three().await;
    let leader = cluster.members[0].node.clone();
    leader.execute(write(&["CREATE TABLE t (n)"]), &route()).await.unwrap();
    let term = leader.inner().replication.consensus.term();

    // The snapshot is the database of a member that has applied more entries of this term.
    let lagging = stop(&mut cluster).await;
    for number in 0..5 {
        insert(&leader, number).await.unwrap();
    }
    assert_eq!(count(&cluster.members[1].node, Level::Linearizable).await.unwrap(), 5);
    let source = stop(&mut cluster).await;
    for name in ["db.sqlite", "db.sqlite-wal", "raft/database.json"] {
        fs::copy(source.1.path().join(name), lagging.1.path().join(name)).unwrap();
    }
    append_uncommitted_entry(lagging.1.path(), term + 1);

    // The others continue in a term after that of the uncommitted entry.
    restart(&mut cluster, source).await;
    while leader.inner().replication.consensus.term() < term + 2 {
        cluster.leader().await.node.step_down(None, &route()).await.unwrap();
    }
    insert(&leader, 5).await.unwrap();

    let restarted = restart(&mut cluster, lagging).await;
    insert(&restarted, 6).await.unwrap();
    assert_eq!(count(&restarted, Level::Linearizable).await.unwrap(), 7);
    assert_eq!(count(&restarted, Level::None).await.unwrap(), 7);
    cluster.close().await;
}

/// The node ID and the data directory of a stopped member.
type Stopped = (String, tempfile::TempDir);

/// Stops the last member.
async fn stop(cluster: &mut Cluster) -> Stopped {
    let Member { node, directory, name } = cluster.members.pop().unwrap();
    node.shutdown().await;
    (name, directory)
}

async fn restart(cluster: &mut Cluster, (name, directory): Stopped) -> Node {
    let options = Cluster::node_options(&directory, &name);
    let node = Node::open(options, cluster.environment(&name)).await.unwrap();
    wait_ready(&node).await;
    cluster.members.push(Member { node: node.clone(), directory, name });
    node
}

/// Appends the blank entry with which the leader of `term` began, and records the vote for that leader.
fn append_uncommitted_entry(directory: &Path, term: u64) {
    let options = crate::testing::simulator::node::options(directory).log;
    let (log, recovery) = Log::open(simulated(1).files, &directory.join("raft"), options).unwrap();
    let vote = Vote { term, committed: false, ..log.vote().unwrap() };
    log.save_vote(vote, Box::new(|done| done.unwrap())).unwrap();

    let blank = Record { index: recovery.next, term, kind: 0, payload: bytes::Bytes::new() };
    log.append(vec![blank], Box::new(|done| done.unwrap())).unwrap();
    log.close();
}
