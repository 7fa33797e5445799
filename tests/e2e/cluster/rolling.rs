//! A rolling restart under steady load, as in a routine upgrade.
//!
//! The clients ([`NaiveLoad`]) must see no failed read, and no write that fails its one retry. The longest write outage
//! is only printed here; `cargo xtask bench cluster` evaluates it. `RQ_CLUSTER_SECONDS` sets the pause between
//! restarts.

use std::time::Duration;

use rq_tests::cluster::{Cluster, Forming, NaiveLoad};

use super::{RESPONSE_TIMEOUT, number};

#[test]
fn a_rolling_restart_under_load_fails_no_request() {
    let pause = Duration::from_secs(number("RQ_CLUSTER_SECONDS", 2));
    let mut cluster = Cluster::builder(3).forming(Forming::Expect).start();
    cluster.node(0).execute(NaiveLoad::SCHEMA);
    let load = NaiveLoad::new(cluster.http_addrs(), RESPONSE_TIMEOUT);
    let ((), seen) = load.during(|| {
        for round in 0..2 {
            println!("round {round}: all are restarted in turn");
            cluster.restart_in_turn(pause);
        }
    });
    println!(
        "{} reads, {} writes, {} of them sent twice, longest time without a write {:?}",
        seen.reads,
        seen.writes,
        seen.repeated,
        seen.longest_gap()
    );
    assert!(seen.reads >= 200 && seen.writes >= 100, "hardly anything was done");
    for (what, failed) in [("reads", &seen.failed_reads), ("writes", &seen.failed_writes)] {
        assert!(failed.is_empty(), "{} {what} failed: {failed:#?}", failed.len());
    }
    assert_eq!(cluster.node(0).value(NaiveLoad::COUNT), seen.writes, "rows of acknowledged writes");
    cluster.assert_equal_images();
}
