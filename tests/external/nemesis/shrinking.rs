//! Fills, purges and shrinks the database again and again, beside transfers and faults.

use std::{
    sync::atomic::{AtomicBool, AtomicU32, Ordering},
    thread,
    time::Duration,
};

use rq_tests::{
    Request,
    cluster::{
        Accounts, Caller, Cluster, Environment, Forming, Nemesis, StopClientsOnDrop, Workload as _,
        run,
    },
};
use serde_json::json;

use super::{CLIENTS, RESPONSE_TIMEOUT, seconds, seed};
use crate::mount::rqctl;

/// One transaction that appends 4 MB, and deletes the older rows. Each row is a function of its ID.
const REFILL: [&str; 3] = [
    "CREATE TABLE IF NOT EXISTS ballast (id INTEGER PRIMARY KEY, value UNIQUE)",
    "WITH RECURSIVE n(i) AS (SELECT coalesce(max(id), 0) + 1 FROM ballast UNION ALL SELECT i + 1 FROM n LIMIT 1000) \
     INSERT INTO ballast SELECT i, replace(hex(zeroblob(iif(i % 10, 100, 1000))), '00', printf('%010d', i)) FROM n",
    "DELETE FROM ballast WHERE id <= (SELECT max(id) - 200 FROM ballast)",
];
const INTACT_ROWS: &str = "SELECT count(*) FROM ballast \
     WHERE value = replace(hex(zeroblob(iif(id % 10, 100, 1000))), '00', printf('%010d', id))";

pub(super) fn keeps_rows_and_replicas() {
    let seed = seed();
    let mut environment = Environment::prepare(4, seed).unwrap();
    let flags = [rq_tests::SHORT_ELECTION_TIMEOUT, "-raft-snap=100", "-raft-snap-int=200ms"];
    let builder = Cluster::builder(3).replicas(1).forming(Forming::Expect).flags(flags);
    let mut cluster = environment.equip(builder).start();
    let (addresses, accounts) = (cluster.http_addrs(), Accounts::new("linearizable", 5));
    accounts.prepare(&mut Caller::new(addresses.clone(), 0, RESPONSE_TIMEOUT));
    let refill = Request::post("/db/execute?transaction", json!(REFILL).to_string());
    assert_eq!(cluster.node(0).request(&refill).status, 200);

    let (ended, completed_jobs) = (AtomicBool::new(false), AtomicU32::new(0));
    thread::scope(|scope| {
        let _ending = StopClientsOnDrop(&ended);
        scope.spawn(|| run(&accounts, &addresses, CLIENTS, RESPONSE_TIMEOUT, seed, &ended));
        scope.spawn(|| {
            let mut caller = Caller::new(addresses.clone(), 0, RESPONSE_TIMEOUT);
            while !ended.load(Ordering::Relaxed) {
                match rqctl(&addresses, &["shrink", "--yes", "--max-pages=8", "--for=20s"]) {
                    Ok(_) => drop(completed_jobs.fetch_add(1, Ordering::Relaxed)),
                    // An outage may end a job, but no job may find damage or fail a check.
                    Err(output) => assert!(
                        !output.contains("integrity_check") && !output.contains("damaged"),
                        "{output}"
                    ),
                }
                caller.call(&refill);
            }
        });
        let mut nemesis = Nemesis::new(seed, 3);
        let faults = nemesis.run(&mut cluster, &environment, Duration::from_secs(seconds(15)));
        println!("{} faults: {faults:?}", faults.len());
    });
    println!("{completed_jobs:?} jobs");
    assert!(completed_jobs.into_inner() > 0);

    cluster.wait_all_ready();
    accounts.read_all(&mut Caller::new(addresses.clone(), 0, RESPONSE_TIMEOUT));
    accounts.verdict().assert_linearizable(&accounts.summary());
    rqctl(&addresses, &["shrink", "--yes"]).unwrap();
    let node = cluster.node(cluster.wait_leader());
    assert_eq!(
        (node.value(INTACT_ROWS), node.value("PRAGMA integrity_check")),
        (json!(200), json!("ok"))
    );
    let pages = |pragma| node.value(pragma).as_u64().unwrap();
    let used_bytes = 4096 * (pages("PRAGMA page_count") - pages("PRAGMA freelist_count"));
    for member in 0..addresses.len() {
        let bytes = cluster.directory(member).join("db.sqlite").metadata().unwrap().len();
        assert!(bytes <= used_bytes * 105 / 100, "member {member} has {bytes} of {used_bytes}");
    }
    assert!(!cluster.logs().contains("failed its check"), "{}", cluster.logs());
    cluster.assert_equal_images();
}
