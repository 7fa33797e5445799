//! What an application notices while an operator works on a large table, beside Postgres.
//!
//! Both systems have three servers. The application has one client that reads and one that writes,
//! in another table. In rq they use libSQL's protocol on a follower, so reads are linearizable.

use std::{
    io::{BufRead as _, BufReader, Write as _},
    process::Stdio,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};

use rq_tests::{Node, Request, cluster::Cluster, wait_until};
use serde_json::json;

use super::{
    Bench, data,
    encryption::time,
    postgres::Postgres,
    samples::{Samples, median},
    table::Table,
    transactions::load,
};
use crate::{failure::Failure, output};

/// The number of rows in a megabyte of the table.
const ROWS_PER_MEGABYTE: u64 = 20_000;
/// The pause between two requests of the application.
const PAUSE: Duration = Duration::from_millis(5);
/// How long any statement may take.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(600);

pub(super) const TABLES: &str = "CREATE TABLE events (id INTEGER PRIMARY KEY, kind INTEGER, seen INTEGER, note TEXT); \
                      CREATE TABLE small (x INTEGER); INSERT INTO small VALUES (0)";
pub(super) const READ: &str = "SELECT x FROM small";
pub(super) const WRITE: &str = "UPDATE small SET x = x + 1";
const CREATE_INDEX: &str = "CREATE INDEX by_kind ON events (kind)";
const DROP_INDEX: &str = "DROP INDEX by_kind";
const UPDATE: &str = "UPDATE events SET seen = seen + 1";

/// Sends one request of the application, and returns whether it has succeeded.
pub(super) type Client = Box<dyn FnMut() -> bool + Send>;

/// What the application has noticed during one operation.
pub(super) struct Observation {
    seconds: f64,
    /// The latencies of the reads and of the writes, in milliseconds.
    latencies: [Samples; 2],
    errors: usize,
}

pub(super) fn measure(bench: &Bench, megabytes: u64) -> Result<(), Failure> {
    let rqctl = bench.programs.rqctl()?;
    let mut cluster = data::three(bench, "three").start();
    compare_with_peer(bench, &cluster)?;
    let (leader, follower) = (cluster.wait_leader(), cluster.a_follower());
    let postgres = Postgres::start(&bench.directory.join("postgres"))?;
    for sql in setup(megabytes) {
        execute(cluster.node(leader), &sql)?;
        postgres.as_ref().map(|postgres| postgres.execute(&sql)).transpose()?;
    }
    let mut standbys = Vec::new();
    if let Some(postgres) = &postgres {
        for name in ["standby-1", "standby-2"] {
            standbys.push(postgres.add_standby(&bench.directory.join(name), Duration::ZERO)?);
        }
    }

    let mut rows: [(&str, Vec<Observation>); 5] =
        ["CREATE INDEX", "UPDATE", "UPDATE by batch", "CREATE INDEX, Postgres", "UPDATE, Postgres"]
            .map(|name| (name, Vec::new()));
    let (mut cancels, mut batch_memory) = (Vec::new(), 0);
    for round in 1..=bench.scale.rounds {
        output::note(&format!("maintenance, round {round} of {}", bench.scale.rounds));
        cluster.wait_settled();
        let (leader, follower) = (cluster.node(leader), cluster.node(follower));
        let application = || [READ, WRITE].map(|sql| rq_client(follower, sql));
        let run_everywhere = |sql| execute(leader, sql).map(|()| wait_for_all(&cluster));
        rows[0].1.push(observe(application(), || run_everywhere(CREATE_INDEX))?);
        run_everywhere(DROP_INDEX)?;
        rows[1].1.push(observe(application(), || run_everywhere(UPDATE))?);
        rows[2].1.push(observe(application(), || {
            let (_, memory) =
                time(&rqctl, &["batch", UPDATE, "--yes", "--host", leader.http_addr()])?;
            batch_memory = batch_memory.max(memory);
            Ok(())
        })?);
        cancels.push(measure_cancel(leader)?);
        if let Some(postgres) = &postgres {
            for (row, sql, cleanup) in [(3, CREATE_INDEX, DROP_INDEX), (4, UPDATE, "VACUUM events")]
            {
                let application = [psql(postgres, READ)?, psql(postgres, WRITE)?];
                rows[row].1.push(observe(application, || postgres.execute(sql).map(drop))?);
                postgres.execute(cleanup)?;
            }
            postgres.execute("CHECKPOINT")?;
        }
    }
    print_table(&rows);
    let ratios = rows[2].1.iter().zip(&rows[1].1).map(|(batch, one)| batch.seconds / one.seconds);
    output::line(&format!(
        "\n{} rows. batch takes {:.2} times as long as the statement, with {} MB of memory. From a \
         cancel to the next write: {:.0} ms",
        megabytes * ROWS_PER_MEGABYTE,
        median(ratios),
        batch_memory / 1_000_000,
        median(cancels) * 1e3
    ));
    Ok(())
}

/// The statements that create and fill the tables, in both systems.
fn setup(megabytes: u64) -> impl Iterator<Item = String> {
    let inserts = (0..megabytes).map(|part| {
        let (first, last) = (part * ROWS_PER_MEGABYTE + 1, (part + 1) * ROWS_PER_MEGABYTE);
        format!(
            "WITH RECURSIVE n(i) AS (SELECT {first} UNION ALL SELECT i + 1 FROM n WHERE i < {last}) \
             INSERT INTO events SELECT i, i % 9973, 100, 'an event with the number ' || i FROM n"
        )
    });
    std::iter::once(TABLES.to_owned()).chain(inserts)
}

/// Compares the throughput of ordinary requests with that of `--peer`.
fn compare_with_peer(bench: &Bench, cluster: &Cluster) -> Result<(), Failure> {
    let Some(program) = bench.programs.peer.clone() else { return Ok(()) };
    let rqctl = bench.programs.rqctl()?;
    let peers = data::three(bench, "peer").program(program).errors_expected().start();
    let reads = ["--workload", "read", "--level", "linearizable"];
    for (name, flags) in [("inserts", &[][..]), ("linearizable reads", &reads)] {
        let flags = [flags, &["-c", "16", "--warmup", "500ms"]].concat();
        let rate = |cluster: &Cluster| {
            let leader = cluster.node(cluster.wait_leader());
            load(&rqctl, leader, &flags, bench.scale.seconds, "/per_second")
        };
        let mut ratios = Vec::new();
        for _ in 0..bench.scale.rounds {
            ratios.push(rate(cluster)? / rate(&peers)?);
        }
        let ratio = median(ratios.iter().copied());
        output::line(&format!("{name}: {ratio:.2} times the peer's rate {ratios:.2?}"));
    }
    Ok(())
}

pub(super) fn execute(node: &Node, sql: &str) -> Result<(), Failure> {
    let mut connection = node.connect();
    let request = Request::post("/db/execute", json!([sql]).to_string());
    let response =
        connection.set_read_timeout(RESPONSE_TIMEOUT).and_then(|()| connection.request(&request));
    let response = response.map_err(Failure::system(sql))?;
    if response.status != 200 || response.text().contains("\"error\"") {
        return Err(Failure::program("rqd", response.text()));
    }
    Ok(())
}

/// Waits until every node has finished the write.
fn wait_for_all(cluster: &Cluster) {
    for member in 0..cluster.size() {
        wait_until("the write has finished", || running_write(cluster.node(member)).is_none());
    }
}

fn running_write(node: &Node) -> Option<u64> {
    node.get("/db/running").json()["writes"][0]["index"].as_u64()
}

/// The seconds from the request to cancel an update to the response to the next write.
fn measure_cancel(leader: &Node) -> Result<f64, Failure> {
    // The repetitions keep a small table busy until the write is listed.
    let updates = [UPDATE; 200].join(";");
    thread::scope(|scope| {
        let update = scope.spawn(|| execute(leader, &updates).is_ok());
        wait_until("the write is listed", || running_write(leader).is_some());
        let target = format!("/db/running/writes/{}", running_write(leader).unwrap_or_default());
        let start = Instant::now();
        let response = leader.request(&Request::new("DELETE", &target, ""));
        execute(leader, WRITE)?;
        let seconds = start.elapsed().as_secs_f64();
        match update.join() {
            Ok(false) if response.status == 200 => Ok(seconds),
            _ => Err(Failure::program("the cancel", response.text())),
        }
    })
}

pub(super) fn rq_client(node: &Node, sql: &str) -> Client {
    let body =
        json!({ "requests": [{ "type": "execute", "stmt": { "sql": sql } }, { "type": "close" }] });
    let (mut connection, request) =
        (node.connect(), Request::post("/v2/pipeline", body.to_string()));
    Box::new(move || {
        connection
            .set_read_timeout(RESPONSE_TIMEOUT)
            .and_then(|()| connection.request(&request))
            .is_ok_and(|response| response.status == 200 && !response.text().contains("\"error\""))
    })
}

/// A client that keeps one `psql` running. Each statement prints one line, and an error ends `psql`.
fn psql(postgres: &Postgres, sql: &'static str) -> Result<Client, Failure> {
    let mut command = postgres.client("psql");
    command.args(["-XAt", "--set=ON_ERROR_STOP=1"]).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = command.spawn().map_err(Failure::system("starting psql"))?;
    let pipes = child.stdin.take().zip(child.stdout.take());
    let (mut input, output) = pipes.ok_or_else(|| Failure::program("psql", "it has no pipes"))?;
    thread::spawn(move || child.wait());
    let mut lines = BufReader::new(output).lines();
    Ok(Box::new(move || writeln!(input, "{sql};").is_ok() && matches!(lines.next(), Some(Ok(_)))))
}

/// Runs `work` while the application's reader and writer send requests.
pub(super) fn observe(
    mut application: [Client; 2],
    work: impl FnOnce() -> Result<(), Failure>,
) -> Result<Observation, Failure> {
    if !application.iter_mut().all(|client| client()) {
        return Err(Failure::program("the application", "its first request failed"));
    }
    let is_done = AtomicBool::new(false);
    let repeat = |mut client: Client| {
        let (mut latencies, mut errors) = (Vec::new(), 0);
        while !is_done.load(Ordering::Relaxed) {
            let start = Instant::now();
            errors += usize::from(!client());
            latencies.push(start.elapsed().as_secs_f64() * 1e3);
            thread::sleep(PAUSE);
        }
        (Samples::from_iter(latencies), errors)
    };
    thread::scope(|scope| {
        let clients = application.map(|client| scope.spawn(|| repeat(client)));
        let start = Instant::now();
        let result = work();
        let seconds = start.elapsed().as_secs_f64();
        is_done.store(true, Ordering::Relaxed);
        let [(reads, read_errors), (writes, write_errors)] =
            clients.map(|client| client.join().expect("a client does not panic"));
        result?;
        Ok(Observation { seconds, latencies: [reads, writes], errors: read_errors + write_errors })
    })
}

/// Prints the median of each figure over the rounds, and the sum of the errors.
pub(super) fn print_table(rows: &[(&str, Vec<Observation>)]) {
    let mut table =
        Table::new(&["work", "time", "read p99", "longest", "write p99", "longest", "errors"]);
    for (name, rounds) in rows.iter().filter(|(_, rounds)| !rounds.is_empty()) {
        let seconds = median(rounds.iter().map(|round| round.seconds));
        let mut cells = vec![(*name).to_owned(), format!("{seconds:.1} s")];
        for (client, percent) in [(0, 99), (0, 100), (1, 99), (1, 100)] {
            let latencies =
                rounds.iter().filter_map(|round| round.latencies[client].percentile(percent));
            cells.push(format!("{:.0} ms", median(latencies)));
        }
        cells.push(rounds.iter().map(|round| round.errors).sum::<usize>().to_string());
        table.push(cells);
    }
    output::line(&table.render());
}
