//! `rqctl mount` beside a plain file, an HTTP client and Postgres. The application is the `sqlite3` shell.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

use rq_tests::{
    Mount, Request,
    cluster::{Cluster, ClusterBuilder, DelayProxy},
    peak_resident_bytes,
};

use super::{
    Bench, cluster::start_at_distance, data, postgres::Postgres, programs::run, samples::median,
    table::Table,
};
use crate::{cli::BenchArguments, failure::Failure, output};

/// The tables of pgbench at scale 1, and one for single inserts.
const SCHEMA: &str = "PRAGMA journal_mode = WAL;
    CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT);
    CREATE TABLE history (teller, branch, account, delta, time);
    CREATE TABLE branches (id INTEGER PRIMARY KEY, balance);
    CREATE TABLE tellers (id INTEGER PRIMARY KEY, balance);
    CREATE TABLE accounts (id INTEGER PRIMARY KEY, balance, filler);
    INSERT INTO branches VALUES (1, 0);
    INSERT INTO tellers SELECT value, 0 FROM generate_series(1, 10);
    INSERT INTO accounts SELECT value, 0, printf('%84s', '') FROM generate_series(1, 100000);
    PRAGMA wal_checkpoint(TRUNCATE);";

const INSERT: &str = "INSERT INTO notes (text) VALUES ('fiona');";

/// How many commits one shell makes, which is enough to make its startup time negligible.
const COMMITS: u32 = 1000;

/// Returns the SQL of the operation with this number.
type Statements = fn(u32) -> String;

/// A run in progress.
struct Run<'a> {
    bench: &'a Bench,
    rqctl: PathBuf,
    table: Table,
}

/// Measures all figures.
pub(super) fn measure(bench: &Bench, arguments: &BenchArguments) -> Result<(), Failure> {
    let table = Table::new(&["operation", "mount", "baseline", "baseline time", "ratio of times"]);
    let mut run = Run { bench, rqctl: bench.programs.rqctl()?, table };
    run.measure_local(arguments.peer_database.as_deref())?;
    run.measure_distant_commit()?;
    run.measure_tpcb()?;
    output::line(&run.table.render());
    run.measure_restart(arguments.megabytes);
    Ok(())
}

impl Run<'_> {
    fn measure_local(&mut self, peer: Option<&Path>) -> Result<(), Failure> {
        let bench = self.bench;
        let setup = self.start(Duration::ZERO)?;
        let database = setup.mount.database();
        let plain = bench.directory.join("plain.db");
        shell(bench, &plain, SCHEMA)?;
        let reads: [(_, _, Statements); 2] = [
            ("point read", 100_000, |n| {
                format!("SELECT balance FROM accounts WHERE id = {};", account(n))
            }),
            ("cached scan", 400, |_| "SELECT sum(balance) FROM accounts;".to_owned()),
        ];
        for (operation, count, sql) in reads {
            self.compare(operation, "plain file", || {
                Ok([time(bench, &database, count, sql)?, time(bench, &plain, count, sql)?])
            })?;
        }
        let commit = |path| time(bench, path, COMMITS, |_| INSERT.to_owned());
        let request = Request::post("/db/execute", format!("[\"{INSERT}\"]"));
        // Writes wait for the mounts of their cluster, so the baseline has a cluster without any.
        let cluster = self.cluster("http").start();
        cluster.node(0).execute(r#"["CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT)"]"#);
        self.compare("one-row commit", "one HTTP client", || {
            let mut connection = cluster.node(0).connect();
            let over_http = mean_seconds(bench, || {
                let response =
                    connection.request(&request).map_err(Failure::system("an insert"))?;
                if !response.text().contains("rows_affected") {
                    return Err(Failure::program("rqd", response.text()));
                }
                Ok(())
            })?;
            Ok([commit(&database)?, over_http])
        })?;
        if let Some(peer) = peer {
            shell(bench, peer, SCHEMA)?;
            self.compare("one-row commit", "--peer-database", || {
                Ok([commit(&database)?, commit(peer)?])
            })?;
        }
        Ok(())
    }

    fn measure_distant_commit(&mut self) -> Result<(), Failure> {
        let bench = self.bench;
        let round_trip = Duration::from_millis(20);
        let setup = self.start(round_trip)?;
        for (operation, pause, count) in
            [("distant commit", "", 150), ("… after 1.5 s idle", ".shell sleep 1.5\n", 2)]
        {
            let script = format!(".timer on\n{}", format!("{pause}{INSERT}\n").repeat(count));
            self.compare(operation, "round trip", || {
                let printed = shell(bench, &setup.mount.database(), &script)?;
                let times = printed.lines().filter_map(|line| {
                    line.strip_prefix("Run Time: real ")?.split(' ').next()?.parse().ok()
                });
                Ok([median(times), round_trip.as_secs_f64()])
            })?;
        }
        Ok(())
    }

    fn measure_tpcb(&mut self) -> Result<(), Failure> {
        let bench = self.bench;
        let Some(mut postgres) = Postgres::start(&bench.directory.join("postgres"))? else {
            output::note("PostgreSQL is not installed, so TPC-B is left out");
            return Ok(());
        };
        let round_trip = Duration::from_millis(2);
        let _proxy = postgres.connect_through_proxy(round_trip);
        let setup = self.start(round_trip)?;
        let transaction = |number| {
            let account = account(number);
            let teller = number % 10 + 1;
            format!(
                "BEGIN IMMEDIATE;
                UPDATE accounts SET balance = balance + 7 WHERE id = {account};
                SELECT balance FROM accounts WHERE id = {account};
                UPDATE tellers SET balance = balance + 7 WHERE id = {teller};
                UPDATE branches SET balance = balance + 7 WHERE id = 1;
                INSERT INTO history VALUES ({teller}, 1, {account}, 7, CURRENT_TIMESTAMP);
                COMMIT;"
            )
        };
        self.compare("TPC-B, 2 ms away", "PostgreSQL", || {
            let on_mount = time(bench, &setup.mount.database(), COMMITS / 2, transaction)?;
            Ok([on_mount, postgres.tpcb("1", bench.scale.seconds)?.recip()])
        })
    }

    /// Times the first start, which downloads the database, and starts that are 100 commits behind.
    fn measure_restart(&self, megabytes: u64) {
        let node = data::filled(self.bench, megabytes);
        let mut mount = Mount::with_program(&self.rqctl, &[node.http_addr().to_owned()], &[]);
        let mut times = Vec::new();
        let mut memory = 0;
        for _ in 0..=self.bench.scale.rounds {
            let start = Instant::now();
            mount.launch().wait_for("Mounted ");
            times.push(start.elapsed().as_secs_f64());
            let processes = [mount.process().id(), mount.agent()];
            memory = memory.max(processes.into_iter().filter_map(peak_resident_bytes).sum());
            mount.stop();
            for _ in 0..100 {
                node.execute(r#"["INSERT INTO t (name) VALUES (hex(randomblob(10)))"]"#);
            }
        }
        let first = times.remove(0);
        output::line(&format!(
            "\n{megabytes} MB: the first mount is ready in {first:.2} s, and one that is 100 commits behind in {:.2} s; peak memory {} MB",
            median(times),
            memory >> 20
        ));
    }

    /// Adds a row with the medians of `round`, which returns the seconds per operation of the mount and the baseline.
    fn compare(
        &mut self,
        operation: &str,
        baseline: &str,
        mut round: impl FnMut() -> Result<[f64; 2], Failure>,
    ) -> Result<(), Failure> {
        output::note(&format!("{operation}, beside {baseline}"));
        let rounds =
            (0..self.bench.scale.rounds).map(|_| round()).collect::<Result<Vec<_>, _>>()?;
        let column =
            |side: usize| format!("{:.1} µs", median(rounds.iter().map(|round| round[side])) * 1e6);
        let ratio = median(rounds.iter().map(|[mount, baseline]| mount / baseline));
        self.table.push(vec![
            operation.to_owned(),
            column(0),
            baseline.to_owned(),
            column(1),
            format!("{ratio:.2}"),
        ]);
        Ok(())
    }

    fn cluster(&self, name: &str) -> ClusterBuilder {
        let directories =
            (0..3).map(|member| self.bench.directory.join(format!("{name}-{member}")));
        Cluster::builder(3)
            .program(self.bench.programs.rqd.clone())
            .directories(directories.collect())
    }

    /// Starts three nodes with the tables, and a mount at this distance from the leader.
    fn start(&self, round_trip: Duration) -> Result<Setup, Failure> {
        let builder = self.cluster(&format!("mount-{}", round_trip.as_millis()));
        let (cluster, proxy, address) = start_at_distance(builder, round_trip);
        let mut mount = Mount::with_program(&self.rqctl, &[address], &[]);
        mount.launch().wait_for("Mounted ");
        shell(self.bench, &mount.database(), SCHEMA)?;
        Ok(Setup { mount, _proxy: proxy, _cluster: cluster })
    }
}

/// A mount, and what must run as long as the mount does.
struct Setup {
    mount: Mount,
    _proxy: Option<DelayProxy>,
    _cluster: Cluster,
}

/// Spreads consecutive numbers over the accounts.
fn account(number: u32) -> u32 {
    number * 7919 % 100_000 + 1
}

/// Runs shells with `count` operations each for one round, and returns the seconds per operation.
fn time(
    bench: &Bench,
    database: &Path,
    count: u32,
    sql: impl Fn(u32) -> String,
) -> Result<f64, Failure> {
    let script =
        format!(".output /dev/null\n{}", (0..count).map(sql).collect::<Vec<_>>().join("\n"));
    Ok(mean_seconds(bench, || shell(bench, database, &script).map(drop))? / f64::from(count))
}

/// Repeats an action for at least the duration of a round, and returns its mean duration.
fn mean_seconds(
    bench: &Bench,
    mut action: impl FnMut() -> Result<(), Failure>,
) -> Result<f64, Failure> {
    let start = Instant::now();
    let mut count = 0_u32;
    while start.elapsed().as_secs() < bench.scale.seconds {
        action()?;
        count += 1;
    }
    Ok(start.elapsed().as_secs_f64() / f64::from(count))
}

/// Runs a script in the `sqlite3` shell, and returns its output.
fn shell(bench: &Bench, database: &Path, script: &str) -> Result<String, Failure> {
    let path = bench.directory.join("script.sql");
    let input = fs::write(&path, script)
        .and_then(|()| File::open(&path))
        .map_err(Failure::system("writing a script"))?;
    let printed = run(Command::new("sqlite3")
        .args(["-bail", "-cmd", ".timeout 30000"])
        .arg(database)
        .stdin(input))?;
    Ok(String::from_utf8_lossy(&printed).into_owned())
}
