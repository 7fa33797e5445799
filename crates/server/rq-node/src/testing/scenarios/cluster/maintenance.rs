//! The schedule of automatic maintenance belongs to the cluster. The tests run in simulated time.

use std::{sync::Arc, time::Duration};

use tempfile::TempDir;
use tokio::time::{Instant, sleep_until};

use super::disks::until;
use crate::{
    Environment, Formation, Node, Options,
    testing::simulator::{
        cluster::{Cluster, join, route},
        node::{done, options, simulated, wait_ready},
        seeded::SteadyClock,
    },
};

const INTERVAL: Duration = Duration::from_secs(100);

/// Starts a member that vacuums and optimizes at [`INTERVAL`].
async fn add_member(
    cluster: &mut Cluster,
    name: &str,
    formation: &Formation,
    start: Instant,
) -> Node {
    let environment =
        Environment { clock: Arc::new(SteadyClock(start)), ..cluster.environment(name) };
    let enable = |options: &mut Options| {
        options.auto_vacuum_interval = INTERVAL;
        options.auto_optimize_interval = INTERVAL;
    };
    cluster.start_with(name, formation, environment, enable).await;
    let node = cluster.members.last().unwrap().node.clone();
    wait_ready(&node).await;
    node
}

async fn make_leader(node: &Node, name: &str) {
    node.step_down(Some(name), &route()).await.unwrap();
    until("the node is the leader", || node.is_leader()).await;
}

#[track_caller]
fn assert_runs(node: &Node, expected: u32) {
    let counters = node.counters();
    for counter in ["num_auto_vacuums", "num_auto_optimizes"] {
        assert_eq!(u32::try_from(counters["store"][counter]), Ok(expected), "{counter}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_continues_the_schedule_of_its_predecessor() {
    let (mut cluster, start) = (Cluster::new(), Instant::now());
    let first = add_member(&mut cluster, "a", &Formation::Alone, start).await;
    done(&first, &["CREATE TABLE t (n)"]).await;
    let created = Instant::now();
    let at_second = |second| sleep_until(created + Duration::from_secs(second));
    let follower = add_member(&mut cluster, "b", &join(&["a"]), start).await;
    at_second(120).await;
    assert_runs(&first, 1);

    make_leader(&follower, "b").await;
    at_second(150).await;
    assert_runs(&follower, 0);

    // The next member learns the time of the last run only from its snapshot.
    assert!(follower.snapshot(Some(0)).await.unwrap());
    until("the log is purged", || follower.status().raft.first_log_index > 3).await;
    let newcomer = add_member(&mut cluster, "c", &join(&["b"]), start).await;
    assert!(newcomer.counters()["store"]["num_restores"] > 0);
    make_leader(&newcomer, "c").await;
    at_second(195).await;
    assert_runs(&newcomer, 0);
    at_second(220).await;
    assert_runs(&newcomer, 1);
    cluster.close().await;
}

#[tokio::test(start_paused = true)]
async fn a_node_that_restarts_within_every_interval_keeps_the_schedule() {
    let (directory, start) = (TempDir::new().unwrap(), Instant::now());
    // The lives end after 40, 80, 120 and 160 seconds.
    for (life, runs) in [(1_u32, 0), (2, 0), (3, 1), (4, 0)] {
        let options = Options {
            auto_vacuum_interval: INTERVAL,
            auto_optimize_interval: INTERVAL,
            ..options(directory.path())
        };
        let environment =
            Environment { clock: Arc::new(SteadyClock(start)), ..simulated(life.into()) };
        let node = Node::open_alone(options, environment).await.unwrap();
        wait_ready(&node).await;
        done(&node, &["CREATE TABLE IF NOT EXISTS t (n)"]).await;
        sleep_until(start + Duration::from_secs(40) * life).await;
        assert_runs(&node, runs);
        node.shutdown().await;
    }
}
