//! Write latency during background work, compared with a plain sync on the same disk.
//!
//! Each row changes a random index page, so checkpoints run continuously.

use std::{
    fs,
    io::Write as _,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::Duration,
};

use rq_tests::{Node, Request};

use super::{
    Bench, data, disk::Disk, programs::discard, samples::median, steady::Load, table::Table,
};
use crate::{failure::Failure, output};

const STEADY: &str = "-c 16 --rate 500";
/// The time between two syncs of the disk.
const DISK_PAUSE: Duration = Duration::from_millis(5);
/// The sync latency, in microseconds, below which the disk counts as idle.
const IDLE_SYNC_US: f64 = 20_000.0;
const SECOND: Duration = Duration::from_secs(1);
/// Reads the whole table.
const LONG_READ: &str = "/db/query?q=SELECT%20max(note)%20FROM%20t";
/// The fields of the `rqctl bench` report that are shown.
const FIGURES: [&str; 5] = [
    "/per_second",
    "/latency_ms/p50",
    "/latency_ms/p99",
    "/latency_ms/p99.9",
    "/latency_ms/longest",
];

/// The background work that is repeated during the writes.
type Work<'a> = &'a (dyn Fn() -> Result<(), Failure> + Sync);

/// Measures with a database of the given size.
pub(super) fn measure(bench: &Bench, megabytes: u64) -> Result<(), Failure> {
    let disk = Disk::prepare(&bench.directory.join("zeros"))
        .map_err(Failure::system("a file to overwrite"))?;
    rustix::fs::sync();
    let idle = longest_sync(bench, &disk)?;
    output::line(&format!("longest sync of the idle disk: {idle:.1} ms\n"));
    let node = data::filled(bench, megabytes);
    snapshot(&node)?;
    output::line(&cases(bench, &disk, &node, "one node")?);
    let _others = ["second", "third"].map(|name| join(bench, &node, name, true));
    output::line(&cases(bench, &disk, &node, "three nodes")?);
    Ok(())
}

/// Measures each case in turn, and returns a table of the medians.
fn cases(bench: &Bench, disk: &Disk, node: &Node, title: &str) -> Result<String, Failure> {
    let (load, address) = (Load::inserts(bench, "t")?, node.http_addr());
    let nothing = || {
        thread::sleep(SECOND);
        Ok(())
    };
    let cases: [(&str, &str, Work<'_>); 6] = [
        ("checkpoints alone", STEADY, &nothing),
        ("a snapshot each second", STEADY, &|| snapshot(node).and_then(|()| nothing())),
        ("long reads", STEADY, &|| discard(address, LONG_READ)),
        ("backups", STEADY, &|| discard(address, "/db/backup")),
        ("64 connections at full speed", "-c 64", &nothing),
        ("nodes join", STEADY, &|| join_and_leave(bench, node)),
    ];
    let mut found = cases.map(|_| Vec::new());
    let mut controls = Vec::new();
    for _ in 0..bench.scale.rounds {
        for ((name, flags, work), found) in cases.iter().zip(&mut found) {
            // Do not let the benchmark's own file operations count against the node.
            drop(fs::remove_dir_all(bench.directory.join("guests")));
            wait_until_idle(disk)?;
            let is_over = AtomicBool::new(false);
            let (report, sync, worked) = thread::scope(|scope| {
                let working = scope.spawn(|| {
                    while !is_over.load(Ordering::Relaxed) {
                        work()?;
                    }
                    Ok::<_, Failure>(())
                });
                let syncing = scope.spawn(|| longest_sync(bench, disk));
                let report = load.send(address, flags, bench.scale.pause_seconds);
                is_over.store(true, Ordering::Relaxed);
                (report, syncing.join().expect("it ends"), working.join().expect("it ends"))
            });
            let report = worked.and(report)?;
            if let Some(failure) = report["first_failure"].as_str() {
                return Err(Failure::program(*name, failure));
            }
            let figure =
                |name| report.pointer(name).and_then(serde_json::Value::as_f64).unwrap_or(f64::NAN);
            let row: Vec<f64> = FIGURES.into_iter().map(figure).chain([sync?]).collect();
            output::note(&format!("{title}, {name}: {row:.1?}"));
            found.push(row);
        }
        controls.push(longest_sync_beside_plain_writes(bench, disk)?);
    }
    let mut table =
        Table::new(&[title, "per s", "p50 ms", "p99", "p99.9", "longest", "longest plain sync"]);
    for ((name, ..), rows) in cases.iter().zip(found) {
        let cell = |column: usize| format!("{:.1}", median(rows.iter().map(|row| row[column])));
        table.push([(*name).to_owned()].into_iter().chain((0..=FIGURES.len()).map(cell)).collect());
    }
    Ok(format!(
        "{}\nlongest plain sync while nodes rest and a plain program writes: {controls:.1?} ms\n",
        table.render()
    ))
}

/// Waits up to a minute until the disk has had no slow sync for several seconds. Some disks stall long after heavy
/// writes, which would distort the next case.
fn wait_until_idle(disk: &Disk) -> Result<(), Failure> {
    rustix::fs::sync();
    for _ in 0..10 {
        let report = disk.measure(6 * SECOND, DISK_PAUSE);
        if report.map_err(Failure::system("overwriting a file"))?.longest_us < IDLE_SYNC_US {
            break;
        }
    }
    Ok(())
}

/// The maximum sync latency in milliseconds.
fn longest_sync(bench: &Bench, disk: &Disk) -> Result<f64, Failure> {
    let report = disk.measure(Duration::from_secs(bench.scale.pause_seconds), DISK_PAUSE);
    Ok(report.map_err(Failure::system("overwriting a file"))?.longest_us / 1000.0)
}

/// The baseline: the maximum sync latency while another writer writes small synced chunks, as a node does.
fn longest_sync_beside_plain_writes(bench: &Bench, disk: &Disk) -> Result<f64, Failure> {
    let path = bench.directory.join("plain");
    let mut file = fs::File::create(path).map_err(Failure::system("creating a file"))?;
    rustix::fs::sync();
    let chunk = vec![0x5a; 256 << 10];
    thread::scope(|scope| {
        let syncing = scope.spawn(|| longest_sync(bench, disk));
        while !syncing.is_finished() {
            let written = file.write_all(&chunk).and_then(|()| file.sync_data());
            written.map_err(Failure::system("writing a file"))?;
        }
        syncing.join().expect("it ends")
    })
}

/// Takes a snapshot and purges the log, so that a new node needs the snapshot.
fn snapshot(node: &Node) -> Result<(), Failure> {
    expect_success(node, &Request::post("/snapshot?trailing_logs=100", ""))
}

fn join(bench: &Bench, leader: &Node, name: &str, votes: bool) -> Node {
    let flags = [
        format!("-node-id={name}"),
        format!("-join={}", leader.raft_addr()),
        format!("-raft-non-voter={}", !votes),
    ];
    let builder = Node::builder().program(&bench.programs.rqd).flags(flags);
    builder.directory(&bench.directory.join(name)).start()
}

fn join_and_leave(bench: &Bench, leader: &Node) -> Result<(), Failure> {
    let number = fs::read_dir(bench.directory.join("guests")).map_or(0, Iterator::count);
    let name = format!("guests/{number}");
    drop(join(bench, leader, &name, false));
    expect_success(leader, &Request::new("DELETE", "/remove", format!(r#"{{"id":"{name}"}}"#)))
}

pub(super) fn expect_success(node: &Node, request: &Request) -> Result<(), Failure> {
    let response = node.request(request);
    if response.status < 300 {
        Ok(())
    } else {
        Err(Failure::program(&request.target, response.text()))
    }
}
