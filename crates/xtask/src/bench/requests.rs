//! How many requests an archive sends to S3, which bills each one, and how long a new leader waits for them.

use std::{
    collections::BTreeMap,
    thread,
    time::{Duration, Instant},
};

use rq_tests::{Node, cluster::Cluster};
use tokio::runtime::Runtime;

use self::s3_server::{KEY_ID, SECRET, Server};
use super::{Bench, samples::median, steady::Load, table::Table};
use crate::{failure::Failure, output};

#[path = "../../../backup/rq-backup/tests/backup/s3_server.rs"]
#[expect(dead_code, reason = "the tests use more of it")]
#[expect(clippy::unwrap_used, reason = "it is a part of tests")]
mod s3_server;

/// Rows per second: enough that the database changes every second.
const RATE: u32 = 10;

/// The latency of the store while leadership changes.
const LATENCY: Duration = Duration::from_millis(100);
/// Nearly the most restore points that a new leader must read. Older ones cost it no request.
const RECENT_POINTS: u64 = 295;

/// Measures the time from a transfer of leadership until a write is archived.
fn takeover(bench: &Bench, runtime: &Runtime) -> f64 {
    let server = runtime.block_on(Server::start());
    let keys = [("AWS_ACCESS_KEY_ID", KEY_ID), ("AWS_SECRET_ACCESS_KEY", SECRET)]
        .map(|(name, value)| (name.to_owned(), value.to_owned()));
    let url = format!("s3://backups/archive?endpoint={}", server.address);
    let cluster = Cluster::builder(3)
        .program(bench.programs.rqd.clone())
        .variables(vec![keys.to_vec(); 3])
        .flags(["-archive", &url, "-archive-interval", "5ms"])
        .start();
    let write = |sql: &str| cluster.node(0).post("/db/execute?archived=1m", format!("[{sql:?}]"));
    write("CREATE TABLE t (a)");
    median((0..bench.scale.rounds).map(|_| {
        server.set_latency(Duration::ZERO);
        (0..RECENT_POINTS).for_each(|_| drop(write("INSERT INTO t VALUES (1)")));
        server.set_latency(LATENCY);
        let (leader, began) = (cluster.wait_leader(), Instant::now());
        cluster.node(leader).post("/leader?wait", "");
        write("INSERT INTO t VALUES (1)");
        began.elapsed().as_secs_f64()
    }))
}

/// Counts requests for the given minutes, for a busy and an idle database in parallel.
pub(super) fn measure(bench: &Bench, minutes: u64) -> Result<(), Failure> {
    let runtime = Runtime::new().map_err(Failure::system("starting threads"))?;
    output::line(&format!(
        "a new leader archives after {:.1} s, with {LATENCY:?} per request",
        takeover(bench, &runtime)
    ));
    let archives = ["busy", "idle"].map(|name| {
        let server = runtime.block_on(Server::start());
        let node = Node::builder()
            .program(&bench.programs.rqd)
            .directory(&bench.directory.join(name))
            .variable("AWS_ACCESS_KEY_ID", KEY_ID)
            .variable("AWS_SECRET_ACCESS_KEY", SECRET)
            .variable("AWS_ENDPOINT_URL", &server.address)
            .variable("AWS_REGION", "eu-west-1")
            .flags(["-archive", "s3://backups/archive"])
            .start();
        node.post("/db/execute?archived=1m", r#"["CREATE TABLE t(name, note)"]"#);
        (name, node, server)
    });
    // Do not count the initial listing and the first restore test.
    thread::sleep(Duration::from_secs(90));
    let before = archives.each_ref().map(|(.., server)| server.requests().len());
    let flags = format!("-c 1 --rate {RATE}");
    Load::inserts(bench, "t")?.send(archives[0].1.http_addr(), &flags, 60 * minutes)?;
    let mut table = Table::new(&["database", "method", "requests", "an hour"]);
    for ((name, _, server), before) in archives.iter().zip(before) {
        let mut counts = BTreeMap::<String, u64>::new();
        for request in &server.requests()[before..] {
            let method = request.split(' ').next().unwrap_or_default();
            *counts
                .entry(if request.contains("list-type") { "LIST" } else { method }.to_owned())
                .or_default() += 1;
        }
        for (method, count) in counts {
            table.push(vec![
                (*name).to_owned(),
                method,
                count.to_string(),
                (count * 60 / minutes).to_string(),
            ]);
        }
    }
    output::line(&table.render());
    Ok(())
}
