//! What `rqctl shrink` costs and returns after a purge of the oldest four fifths, beside `VACUUM`.
//!
//! Each round fills the table again, purges it, and shrinks it. `VACUUM` then runs on the same rows.

use std::{fs, path::Path, thread, time::Duration};

use rq_tests::{Node, cluster::Cluster};

use super::{
    Bench, data,
    encryption::time,
    maintenance::{
        Client, Observation, READ, TABLES, WRITE, execute, observe, print_table, rq_client,
    },
    samples::median,
};
use crate::{failure::Failure, output};

/// One statement inserts or deletes this many rows, which take about 10 MB.
const ROWS_PER_STATEMENT: u64 = 20_000;
const MEGABYTES_PER_STATEMENT: u64 = 10;
/// Rewrites one of 50 values of 100 to 200 kB. Another length makes SQLite use other pages.
const CHANGE_LARGE_VALUE: &str =
    "REPLACE INTO large VALUES (abs(random() % 50), zeroblob(100000 + abs(random() % 100000)))";

/// The figures of one database size.
#[derive(Default)]
struct Figures {
    shrinks: Vec<Observation>,
    vacuums: Vec<Observation>,
    /// The CPU seconds of all nodes.
    shrink_cpu: Vec<f64>,
    vacuum_cpu: Vec<f64>,
    /// The size of the file as a multiple of its pages in use, without and with changing large values.
    sizes: [Vec<f64>; 2],
}

/// Measures databases of 2 and 20 times `megabytes`.
pub(super) fn measure(bench: &Bench, megabytes: u64) -> Result<(), Failure> {
    let mut cpu_by_size = Vec::new();
    // Each fifth of the table must be at least one statement.
    let smaller = (2 * megabytes).max(5 * MEGABYTES_PER_STATEMENT);
    for size in [smaller, 10 * smaller] {
        let Figures { shrinks, vacuums, shrink_cpu, vacuum_cpu, sizes } =
            measure_size(bench, size)?;
        output::line(&format!("\n{size} MB, after a purge of the oldest four fifths"));
        print_table(&[("shrink", shrinks), ("VACUUM", vacuums)]);
        let ratios = shrink_cpu.iter().zip(&vacuum_cpu).map(|(shrink, vacuum)| shrink / vacuum);
        let (ratio, cpu) = (median(ratios), median(shrink_cpu));
        let [quiet, busy] = sizes.map(median);
        output::line(&format!(
            "shrink takes {cpu:.1} CPU seconds of the nodes, {ratio:.2} times as many as VACUUM. The \
             file then has {quiet:.3} times its pages in use, or {busy:.3} beside changing large values"
        ));
        cpu_by_size.push(cpu);
    }
    let growth = cpu_by_size[1] / cpu_by_size[0];
    output::line(&format!("Ten times the data takes {growth:.1} times the CPU"));
    Ok(())
}

fn measure_size(bench: &Bench, megabytes: u64) -> Result<Figures, Failure> {
    let rqctl = bench.programs.rqctl()?;
    // The history of the purges would take as much space and time as the table.
    let mut cluster =
        data::three(bench, &format!("shrink-{megabytes}")).flags(["-history-keep=0"]).start();
    let (leader, follower) = (cluster.wait_leader(), cluster.a_follower());
    execute(cluster.node(leader), TABLES)?;
    execute(cluster.node(leader), "CREATE TABLE large (id INTEGER PRIMARY KEY, value)")?;
    let mut table = Table { parts: megabytes / MEGABYTES_PER_STATEMENT, first: 0, end: 0 };
    let mut figures = Figures::default();
    for round in 1..=bench.scale.rounds {
        output::note(&format!("shrink of {megabytes} MB, round {round} of {}", bench.scale.rounds));
        table.fill_and_purge(&mut cluster, leader)?;
        let application = |write| [READ, write].map(|sql| rq_client(cluster.node(follower), sql));
        let shrink = || shrink(&rqctl, cluster.node(leader));
        let (observation, cpu) = observe_cpu(&cluster, application(WRITE), shrink)?;
        figures.shrinks.push(observation);
        figures.shrink_cpu.push(cpu);
        figures.sizes[0].push(size_ratio(cluster.node(leader)));

        let vacuum = || execute(cluster.node(leader), "VACUUM");
        let (observation, cpu) = observe_cpu(&cluster, application(WRITE), vacuum)?;
        figures.vacuums.push(observation);
        figures.vacuum_cpu.push(cpu);

        table.fill_and_purge(&mut cluster, leader)?;
        let application =
            [READ, CHANGE_LARGE_VALUE].map(|sql| rq_client(cluster.node(follower), sql));
        observe(application, || self::shrink(&rqctl, cluster.node(leader)))?;
        figures.sizes[1].push(size_ratio(cluster.node(leader)));
    }
    Ok(figures)
}

/// The table `events`, in parts of [`ROWS_PER_STATEMENT`] rows.
struct Table {
    /// The number of parts before a purge.
    parts: u64,
    /// The parts that exist.
    first: u64,
    end: u64,
}

impl Table {
    fn fill_and_purge(&mut self, cluster: &mut Cluster, leader: usize) -> Result<(), Failure> {
        while self.end - self.first < self.parts {
            let sql = format!(
                "WITH RECURSIVE n(i) AS (SELECT {} UNION ALL SELECT i + 1 FROM n LIMIT {ROWS_PER_STATEMENT}) \
                 INSERT INTO events SELECT i, i % 9973, 100, printf('%490d', i) FROM n",
                self.end * ROWS_PER_STATEMENT
            );
            execute(cluster.node(leader), &sql)?;
            self.end += 1;
        }
        while self.end - self.first > self.parts / 5 {
            self.first += 1;
            let sql = format!("DELETE FROM events WHERE id < {}", self.first * ROWS_PER_STATEMENT);
            execute(cluster.node(leader), &sql)?;
        }
        cluster.wait_settled();
        Ok(())
    }
}

fn shrink(rqctl: &Path, leader: &Node) -> Result<(), Failure> {
    time(rqctl, &["shrink", "--yes", "--host", leader.http_addr()]).map(drop)
}

/// Waits until every node has applied all writes, and has copied a large WAL into the file. A node
/// truncates its WAL to less than 100 MB only while it is idle.
fn wait_for_checkpoints(cluster: &Cluster) {
    let store = |member| cluster.node(member).get("/status").json()["store"].take();
    let applied = |member| store(member)["fsm_index"].as_u64();
    let newest = (0..cluster.size()).map(applied).max().flatten();
    let has_finished = |member| {
        let wal_bytes = store(member)["sqlite3"]["wal_size"].as_u64();
        applied(member) >= newest && wal_bytes.is_some_and(|bytes| bytes < 100_000_000)
    };
    while !(0..cluster.size()).all(has_finished) {
        thread::sleep(Duration::from_millis(100));
    }
}

/// Like [`observe`], and also returns the CPU seconds of all nodes.
fn observe_cpu(
    cluster: &Cluster,
    application: [Client; 2],
    work: impl FnOnce() -> Result<(), Failure>,
) -> Result<(Observation, f64), Failure> {
    let cpu = || (0..cluster.size()).map(|member| cpu_seconds(cluster.node(member))).sum::<f64>();
    wait_for_checkpoints(cluster);
    let before = cpu();
    let observation = observe(application, work)?;
    wait_for_checkpoints(cluster);
    Ok((observation, cpu() - before))
}

fn cpu_seconds(node: &Node) -> f64 {
    let metrics = node.get("/metrics").text();
    let value = metrics.lines().find_map(|line| line.strip_prefix("process_cpu_seconds_total "));
    value.and_then(|value| value.parse().ok()).unwrap_or(f64::NAN)
}

/// The size of a node's file, as a multiple of its pages in use.
#[expect(clippy::cast_precision_loss, reason = "file sizes are far below 2^52")]
fn size_ratio(node: &Node) -> f64 {
    let used = "SELECT (page_count - freelist_count) * page_size \
                FROM pragma_page_count, pragma_freelist_count, pragma_page_size";
    let file = fs::metadata(node.directory().join("db.sqlite")).map_or(0, |file| file.len());
    file as f64 / node.value(used).as_f64().unwrap_or(f64::NAN)
}
