//! Replicated directories on three nodes, each figure beside its baseline. The application is `app.py`.

mod application;
mod bulk;

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

use rq_tests::{Mount, Request, cluster::Cluster, peak_resident_bytes};
use rustix::process::Signal;

use self::application::{Task, together};
use super::{
    Bench,
    programs::run,
    samples::{Samples, median},
    table::Table,
};
use crate::{
    cli::{AppRow, BenchArguments},
    failure::Failure,
    output,
};

const DEFAULT_ROWS: [AppRow; 9] = [
    AppRow::Read,
    AppRow::Commit,
    AppRow::Unsynced,
    AppRow::Ten,
    AppRow::Write,
    AppRow::Neighbor,
    AppRow::Cold,
    AppRow::Takeover,
    AppRow::Bulk,
];
/// The lease of the hosts whose takeover is timed, in seconds.
const SHORT_LEASE: u32 = 2;
/// The lease of the other hosts.
const LONG_LEASE: u32 = 12;

/// What is measured, its unit, its baseline, and the target for the ratio of the two.
type Label<'a> = [&'a str; 4];

/// A run in progress.
struct Run<'a> {
    bench: &'a Bench,
    arguments: &'a BenchArguments,
    rqctl: PathBuf,
    cluster: Cluster,
    table: Table,
    /// The duration of each measurement. A round has up to three.
    seconds: u64,
}

/// Measures the selected rows.
pub(super) fn measure(bench: &Bench, arguments: &BenchArguments) -> Result<(), Failure> {
    let mut run = Run {
        bench,
        arguments,
        rqctl: bench.programs.rqctl()?,
        cluster: start_cluster(bench, "app"),
        table: Table::new(&[
            "figure",
            "result",
            "baseline",
            "its result",
            "ratio",
            "range",
            "target",
        ]),
        seconds: bench.scale.seconds,
    };
    let mut rows =
        if arguments.rows.is_empty() { DEFAULT_ROWS.to_vec() } else { arguments.rows.clone() };
    rows.sort_unstable();
    rows.dedup();
    for row in rows {
        let mut round_trips = arguments.round_trips.iter().copied().map(Duration::from_millis);
        match row {
            AppRow::Read => run.read()?,
            AppRow::Commit => run.commit()?,
            AppRow::Unsynced => run.unsynced()?,
            AppRow::Ten => run.ten()?,
            AppRow::Write => run.write()?,
            AppRow::Neighbor => run.neighbor()?,
            AppRow::Cold => run.cold()?,
            AppRow::Takeover => run.takeover()?,
            AppRow::Large => run.large()?,
            AppRow::Bulk => round_trips.try_for_each(|time| bulk::measure_writes(bench, time))?,
            AppRow::Import => round_trips
                .try_for_each(|time| bulk::measure_imports(bench, time, 5 * arguments.megabytes))?,
        }
    }
    if !run.table.is_empty() {
        output::line(&run.table.render());
    }
    Ok(())
}

impl Run<'_> {
    fn read(&mut self) -> Result<(), Failure> {
        let host = self.mount(&self.cluster, "read")?;
        let (database, plain) = (host.database(), self.bench.directory.join("read.db"));
        together(&[("fill", &database, 5), ("fill", &plain, 5)])?;
        // An operation is 1,000 reads.
        self.compare([["cached point read", "µs", "plain file", "≤ 1.5"]], || {
            Ok([[time(("cached", &database, 5))?, time(("cached", &plain, 5))?]])
        })
    }

    fn commit(&mut self) -> Result<(), Failure> {
        let (host, seconds) = (self.mount(&self.cluster, "commit")?, self.seconds);
        let http = start_cluster(self.bench, "http");
        http.node(0).execute(r#"["CREATE TABLE notes (id INTEGER PRIMARY KEY, text TEXT)"]"#);
        let labels = [
            ["WAL commit", "ms", "HTTP insert", "≤ 1.5"],
            ["WAL commit, p99", "ms", "its p50", "≤ 4"],
            ["HTTP insert, p99", "ms", "its p50", ""],
            ["rollback commit", "ms", "WAL commit", "≤ 1.5"],
        ];
        self.compare(labels, || {
            let insert = percentiles(&insert_over_http(&http, seconds)?);
            let wal = percentiles(&together(&[("wal", &host.database(), seconds)])?[0]);
            let rollback = time(("delete", &host.path("mnt/rollback.db"), seconds))?;
            Ok([[wal.0, insert.0], [wal.1, wal.0], [insert.1, insert.0], [rollback, wal.0]])
        })
    }

    fn unsynced(&mut self) -> Result<(), Failure> {
        let (host, seconds) = (self.mount(&self.cluster, "unsynced")?, self.seconds);
        let directories = [host.path("mnt"), self.bench.directory.clone()];
        let in_both = |task: &'static str, name: &str| -> Result<[f64; 2], Failure> {
            let [replicated, local] = directories.each_ref().map(|directory| directory.join(name));
            Ok([time((task, &replicated, seconds))? * 1e3, time((task, &local, seconds))? * 1e3])
        };
        let labels = [
            ["WAL commit, synchronous=NORMAL", "µs", "plain file", ""],
            ["write and rename a 4 kB file", "µs", "plain directory", ""],
        ];
        let mut round = 0;
        self.compare(labels, || {
            round += 1;
            Ok([in_both("wal", "unsynced.db")?, in_both("rename", &format!("uploads-{round}"))?])
        })
    }

    fn ten(&mut self) -> Result<(), Failure> {
        let hosts = (0..10).map(|number| self.mount(&self.cluster, &format!("ten-{number}")));
        let hosts = hosts.collect::<Result<Vec<_>, _>>()?;
        let databases: Vec<_> = hosts.iter().map(Mount::database).collect();
        let tasks: Vec<_> =
            databases.iter().map(|it| ("wal", it.as_path(), self.seconds)).collect();
        let seconds = self.seconds as f64;
        let rate =
            |times: Vec<Samples>| times.iter().map(Samples::len).sum::<usize>() as f64 / seconds;
        self.compare([["commits of ten applications", "/s", "one", "≥ 3"]], || {
            Ok([[rate(together(&tasks)?), rate(together(&tasks[..1])?)]])
        })
    }

    fn write(&mut self) -> Result<(), Failure> {
        let host = self.mount(&self.cluster, "write")?;
        let (plain, megabytes) = (self.bench.directory.join("file"), self.arguments.megabytes);
        let rate =
            |path: &Path| time(("write", path, megabytes)).map(|it| megabytes as f64 / it * 1e3);
        self.compare([["synced sequential writing", "MB/s", "disk", "≥ 0.08"]], || {
            let disk = rate(&plain)?;
            Ok([[rate(&host.path("mnt/file"))?, disk]])
        })
    }

    fn neighbor(&mut self) -> Result<(), Failure> {
        let (host, other) =
            (self.mount(&self.cluster, "small")?, self.mount(&self.cluster, "bulk")?);
        let (database, seconds) = (host.database(), self.seconds);
        let tasks = [("wal", &*database, seconds), ("bulk", &other.path("mnt/file"), seconds)];
        self.compare([["commit p99 beside a bulk write", "ms", "idle", "≤ 3"]], || {
            // The first run outlasts the deletion of the previous round's file.
            together(&[("wal", &database, 1)])?;
            let idle = percentiles(&together(&tasks[..1])?[0]).1;
            Ok([[percentiles(&together(&tasks)?[0]).1, idle]])
        })
    }

    fn cold(&mut self) -> Result<(), Failure> {
        let (mut host, megabytes) = (self.mount(&self.cluster, "cold")?, self.arguments.megabytes);
        let (database, plain) = (host.database(), self.bench.directory.join("cold.db"));
        together(&[("fill", &database, megabytes), ("fill", &plain, megabytes)])?;
        let mut after_takeover = |task| -> Result<_, Failure> {
            host.stop();
            host.launch().wait_for("Mounted ");
            Ok([time((task, &database, megabytes))?, time((task, &plain, megabytes))?])
        };
        let labels = [
            [&format!("cold scan of {megabytes} MB"), "ms", "cold plain file", "≤ 4"],
            ["1,000 cold queries", "ms", "cold plain file", "≤ 5"],
        ];
        self.compare(labels, || Ok([after_takeover("scan")?, after_takeover("queries")?]))
    }

    fn takeover(&mut self) -> Result<(), Failure> {
        let count = if self.arguments.quick { 1000 } else { 100_000 };
        let source = self.bench.directory.join("files");
        let create = |number| {
            let directory = source.join(format!("directory-{}", number / 1000));
            fs::create_dir_all(&directory)?;
            fs::write(directory.join(format!("uploaded-file-{number}.jpg")), "")
        };
        (0..count).try_for_each(create).map_err(Failure::system("creating files"))?;
        run(self.creation(&self.cluster, "files").arg("--from").arg(&source))?;
        rq_tests::app::unprotect(&source);
        let mut hosts = [(); 2].map(|()| self.host(&self.cluster, "files", SHORT_LEASE));
        hosts[0].launch().wait_for("Mounted ");
        let labels = [
            [&format!("takeover with {count} files"), "s", "lease + 1 s", "≤ 1"],
            ["… peak memory", "MB", "limit", "≤ 1"],
        ];
        self.compare(labels, || {
            hosts[1].launch().wait_for("Standby");
            hosts[0].signal_host(Signal::STOP);
            let start = Instant::now();
            hosts[0].signal_host(Signal::KILL);
            hosts.swap(0, 1);
            hosts[0].wait_for("Mounted ");
            Ok([
                [start.elapsed().as_secs_f64(), f64::from(SHORT_LEASE + 1)],
                [memory(&hosts[0]), 100.0],
            ])
        })
    }

    fn large(&mut self) -> Result<(), Failure> {
        let (small, seconds) = (self.arguments.megabytes.div_ceil(2), self.seconds);
        let other = start_cluster(self.bench, "baseline");
        let hosts = [self.mount(&self.cluster, "large")?, self.mount(&other, "small")?];
        let databases = hosts.each_ref().map(Mount::database);
        together(&[("fill", &databases[0], 100 * small), ("fill", &databases[1], small)])?;
        let (figure, baseline) =
            (format!("WAL commit with {} MB", 100 * small), format!("{small} MB"));
        let labels = [[&figure, "ms", &baseline, "1"], ["… peak memory", "MB", &baseline, "1"]];
        self.compare(labels, || {
            let commit = |side: usize| time(("wal", &databases[side], seconds));
            Ok([[commit(0)?, commit(1)?], hosts.each_ref().map(memory)])
        })
    }

    /// Adds rows with the medians of `round`, which returns each figure and its baseline.
    fn compare<const N: usize>(
        &mut self,
        labels: [Label<'_>; N],
        mut round: impl FnMut() -> Result<[[f64; 2]; N], Failure>,
    ) -> Result<(), Failure> {
        output::note(labels[0][0]);
        let rounds =
            (0..self.bench.scale.rounds).map(|_| round()).collect::<Result<Vec<_>, _>>()?;
        for (row, [figure, unit, baseline, target]) in labels.into_iter().enumerate() {
            let [ours, theirs] = [0, 1]
                .map(|side| format!("{:.2} {unit}", median(rounds.iter().map(|it| it[row][side]))));
            let ratios: Samples = rounds.iter().map(|it| it[row][0] / it[row][1]).collect();
            let [ratio, least, most] = [ratios.median(), ratios.smallest(), ratios.largest()]
                .map(|it| format!("{:.3}", it.unwrap_or(f64::NAN)));
            let cells =
                [figure, &ours, baseline, &theirs, &ratio, &format!("{least}–{most}"), target];
            self.table.push(cells.map(str::to_owned).into());
        }
        Ok(())
    }

    fn creation(&self, cluster: &Cluster, name: &str) -> Command {
        let mut command = Command::new(&self.rqctl);
        command.args([
            "app",
            "create",
            name,
            "--yes",
            "--size=1TB",
            "--host",
            cluster.http_addr(0),
        ]);
        command.env("HOME", &self.bench.directory);
        command
    }

    fn host(&self, cluster: &Cluster, name: &str, lease: u32) -> Mount {
        let arguments = [&format!("--lease={lease}s"), "--", "sleep", "infinity"];
        let mut host = Mount::with_program(&self.rqctl, &cluster.http_addrs(), &arguments);
        host.subcommand = ["app", "run", name].map(str::to_owned).into();
        host
    }

    /// Creates an empty directory, and mounts it.
    fn mount(&self, cluster: &Cluster, name: &str) -> Result<Mount, Failure> {
        run(&mut self.creation(cluster, name))?;
        let mut host = self.host(cluster, name, LONG_LEASE);
        host.launch().wait_for("Mounted ");
        Ok(host)
    }
}

fn start_cluster(bench: &Bench, name: &str) -> Cluster {
    let directories = (0..3).map(|member| bench.directory.join(format!("{name}-{member}")));
    Cluster::builder(3)
        .program(bench.programs.rqd.clone())
        .directories(directories.collect())
        .start()
}

fn insert_over_http(cluster: &Cluster, seconds: u64) -> Result<Samples, Failure> {
    let request = Request::post("/db/execute", r#"["INSERT INTO notes (text) VALUES ('fiona')"]"#);
    let mut connection = cluster.node(cluster.wait_leader()).connect();
    let (start, mut times) = (Instant::now(), Vec::new());
    while start.elapsed().as_secs() < seconds {
        let sent = Instant::now();
        let response = connection.request(&request).map_err(Failure::system("an insert"))?;
        times.push(sent.elapsed().as_secs_f64());
        if !response.text().contains("rows_affected") {
            return Err(Failure::program("rqd", response.text()));
        }
    }
    Ok(times.into_iter().collect())
}

/// The peak memory of a host's file server, in megabytes.
fn memory(host: &Mount) -> f64 {
    peak_resident_bytes(host.process().id()).map_or(f64::NAN, |bytes| bytes as f64 / 1e6)
}

/// The median and the 99th percentile, in milliseconds.
fn percentiles(seconds: &Samples) -> (f64, f64) {
    [50, 99].map(|percent| seconds.percentile(percent).unwrap_or(f64::NAN) * 1e3).into()
}

/// The median time of a task's operations, in milliseconds.
fn time(task: Task<'_>) -> Result<f64, Failure> {
    Ok(percentiles(&together(&[task])?[0]).0)
}
