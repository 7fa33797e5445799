//! Three nodes on one core, and far more clients than they can serve.
//!
//! Each client repeats a costly statement, alone or in a transaction, and gives up on a response after
//! two seconds. The baseline is what four such clients get. Meanwhile, bystanders send cheap requests.

use std::{
    fs,
    os::unix::fs::PermissionsExt as _,
    thread,
    time::{Duration, Instant},
};

use rq_tests::{Connection, Request, cluster::Cluster};
use serde_json::json;

use super::{
    Bench, data,
    samples::{Samples, median},
    table::Table,
};
use crate::{failure::Failure, output};

const CLIENTS: usize = 300;
const BASELINE_CLIENTS: usize = 4;
const PATIENCE: Duration = Duration::from_secs(2);
const BYSTANDER_PATIENCE: Duration = Duration::from_secs(60);
const BYSTANDER_PAUSE: Duration = Duration::from_millis(100);
const BURST: Duration = Duration::from_secs(10);
/// A small insert that takes less than this shows that the overload has ended.
const NORMAL_WRITE: Duration = Duration::from_millis(100);

const SCHEMA: &str = "CREATE TABLE small (a); CREATE TABLE t (id INTEGER PRIMARY KEY, name, n); \
    WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 300000) \
    INSERT INTO t SELECT i, 'name ' || i, 0 FROM n";

const UPDATE: &str = "UPDATE t SET n = n + 1 WHERE name = 'name 7'";

const FIGURES: [&str; 5] = [
    "responses in time, as a share of the baseline",
    "a bystander's point read, 90th percentile, s",
    "/readyz, 90th percentile, s",
    "a bystander's small insert, 90th percentile, s",
    "from the end of the burst to normal writes, s",
];

/// Measures bursts of reads, of writes and of transactions, and prints their table.
pub(super) fn measure(bench: &Bench) -> Result<(), Failure> {
    // A node sizes its pools when it starts, so it must start on its core.
    let pinned = bench.directory.join("pinned-rqd");
    let rqd = bench.programs.rqd.display().to_string().replace('\'', r"'\''");
    fs::write(&pinned, format!("#!/bin/sh\nexec taskset -c 0 '{rqd}' \"$@\"\n"))
        .and_then(|()| fs::set_permissions(&pinned, fs::Permissions::from_mode(0o755)))
        .map_err(Failure::system("writing a script"))?;
    let cluster = data::three(bench, "overload").program(pinned).errors_expected().start();
    cluster.node(0).execute(&json!([SCHEMA]).to_string());
    let addresses: Vec<_> = (0..3).map(|member| cluster.node(member).http_addr()).collect();

    let loads = [
        sql("/db/query", "SELECT count(*) FROM t WHERE name = 'name 7'"),
        sql("/db/execute", UPDATE),
        pipeline(["BEGIN IMMEDIATE", UPDATE, "COMMIT"]),
    ];
    let columns = loads.map(|load| {
        let measure_round = |round| {
            output::note(&format!("burst {round} of {}", bench.scale.rounds));
            measure_burst(&cluster, &addresses, &load)
        };
        (1..=bench.scale.rounds).map(measure_round).collect::<Vec<_>>()
    });

    let mut table = Table::new(&["figure", "reads", "writes", "transactions"]);
    for (number, name) in FIGURES.into_iter().enumerate() {
        let cell = |rounds: &Vec<[f64; 5]>| {
            format!("{:.3}", median(rounds.iter().map(|round| round[number])))
        };
        table.push([name.to_owned()].into_iter().chain(columns.iter().map(cell)).collect());
    }
    output::line(&table.render());
    Ok(())
}

fn sql(path: &str, statement: &str) -> Request {
    Request::post(path, json!([statement]).to_string())
}

/// A libSQL request that runs these statements on a new stream, and closes that stream.
fn pipeline(statements: [&str; 3]) -> Request {
    let steps = statements.map(|sql| json!({ "type": "execute", "stmt": { "sql": sql } }));
    let requests: Vec<_> = steps.into_iter().chain([json!({ "type": "close" })]).collect();
    Request::post("/v3/pipeline", json!({ "requests": requests }).to_string())
}

/// Returns the [`FIGURES`] of one burst.
fn measure_burst(cluster: &Cluster, addresses: &[&str], load: &Request) -> [f64; 5] {
    let baseline = count_responses(addresses, load, BASELINE_CLIENTS);

    let follower = addresses[cluster.a_follower()];
    let insert = sql("/db/execute", "INSERT INTO small VALUES (1)");
    let read = sql("/db/query", "SELECT name FROM t WHERE id = 7");
    let ready = Request::get("/readyz");
    let (responses, ended, [read_time, ready_time, insert_time]) = thread::scope(|scope| {
        let bystanders = [&read, &ready, &insert]
            .map(|request| scope.spawn(move || slow_latency(follower, request)));
        let responses = count_responses(addresses, load, CLIENTS);
        let ended = Instant::now();
        (responses, ended, bystanders.map(|thread| thread.join().unwrap_or(f64::NAN)))
    });

    let is_normal = || Client::new(follower, BYSTANDER_PATIENCE).time(&insert) < NORMAL_WRITE;
    while !is_normal() && ended.elapsed() < BYSTANDER_PATIENCE {}
    [responses / baseline, read_time, ready_time, insert_time, ended.elapsed().as_secs_f64()]
}

/// The number of successful responses that clients get in time during a burst.
fn count_responses(addresses: &[&str], request: &Request, clients: usize) -> f64 {
    let end = Instant::now() + BURST;
    let repeat = |address| {
        let mut client = Client::new(address, PATIENCE);
        let mut count = 0.0;
        while Instant::now() < end {
            if client.time(request) < PATIENCE && Instant::now() < end {
                count += 1.0;
            }
        }
        count
    };

    thread::scope(|scope| {
        let addresses = addresses.iter().copied().cycle().take(clients);
        let threads: Vec<_> =
            addresses.map(|address| scope.spawn(move || repeat(address))).collect();
        threads.into_iter().map(|thread| thread.join().unwrap_or(f64::NAN)).sum()
    })
}

/// The 90th percentile of a request's latency during a burst, in seconds.
fn slow_latency(address: &str, request: &Request) -> f64 {
    let end = Instant::now() + BURST;
    let mut client = Client::new(address, BYSTANDER_PATIENCE);
    let mut latencies = Vec::new();
    while Instant::now() < end {
        latencies.push(client.time(request).as_secs_f64());
        thread::sleep(BYSTANDER_PAUSE);
    }
    latencies.into_iter().collect::<Samples>().percentile(90).unwrap_or(f64::NAN)
}

/// Sends one request at a time, and closes its connection when it gives up.
struct Client<'a> {
    address: &'a str,
    patience: Duration,
    connection: Option<Connection>,
}

impl<'a> Client<'a> {
    fn new(address: &'a str, patience: Duration) -> Self {
        Self { address, patience, connection: None }
    }

    /// The time until a successful response. A failure counts as the client's whole patience.
    fn time(&mut self, request: &Request) -> Duration {
        let began = Instant::now();
        let connect = || Connection::open_within(self.address, self.patience).ok();
        if let Some(mut connection) = self.connection.take().or_else(connect)
            && let Ok(response) = connection.request(request)
            && response.status == 200
            && !response.text().contains(r#""error""#)
        {
            self.connection = Some(connection);
            return began.elapsed();
        }
        self.patience
    }
}
