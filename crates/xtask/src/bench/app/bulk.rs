//! Large writes, imports and restores, and the bytes that they make the nodes write, beside another version of rq.

use std::{
    fs::{self, File},
    io::{self, Read as _},
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

use rq_tests::{
    Mount,
    cluster::{Cluster, DelayProxy},
};
use tempfile::TempDir;

use super::application::together;
use crate::{
    bench::{
        Bench, cluster::start_at_distance, figures::thousands, programs::run, samples::median,
        table::Table,
    },
    failure::Failure,
    output,
};

const NODES: usize = 3;
/// The tasks of `app.py`, their files, and what they count. `remove` deletes the files of `rename`.
const WORKLOADS: [(&str, &str, &str); 5] = [
    ("sequential", "large", "MB written and synced"),
    ("random", "table", "random 8 kB writes"),
    ("rename", "uploads", "4 kB files written and renamed"),
    ("remove", "uploads", "files removed"),
    ("wal", "app.db", "WAL commits"),
];

/// One round of one workload.
#[derive(Clone, Copy)]
struct Round {
    operations: f64,
    seconds: f64,
    /// What the disk has written for all nodes.
    disk_bytes: f64,
}

/// The nodes and the `rqctl` of one version.
struct Installation {
    rqctl: PathBuf,
    /// The leader's address, behind the proxy if there is one.
    address: String,
    _proxy: Option<DelayProxy>,
    _cluster: Cluster,
    directory: TempDir,
}

/// Measures [`WORKLOADS`] with this round-trip time between all machines.
pub(super) fn measure_writes(bench: &Bench, round_trip: Duration) -> Result<(), Failure> {
    let installations = Installation::start_all(bench, round_trip)?;
    let hosts = installations.iter().map(Installation::mount).collect::<Result<Vec<_>, _>>()?;
    let mut results = WORKLOADS.map(|(.., label)| (label, vec![Vec::new(); hosts.len()]));
    for ((task, file, label), (_, versions)) in WORKLOADS.into_iter().zip(&mut results) {
        output::note(label);
        // A file takes two commits to write, and one to remove.
        let seconds = bench.scale.seconds * if task == "rename" { 2 } else { 1 };
        for number in 0..bench.scale.rounds {
            for (host, rounds) in hosts.iter().zip(&mut *versions) {
                let file = host.path(&format!("mnt/{file}"));
                let is_reused = matches!(task, "random" | "wal");
                let file = if is_reused { file } else { file.with_extension(number.to_string()) };
                let before = disk_bytes(&bench.directory);
                let times = together(&[(task, &file, seconds)])?.remove(0);
                let disk_bytes = disk_bytes(&bench.directory) - before;
                rounds.push(Round {
                    operations: times.len() as f64,
                    seconds: times.sum(),
                    disk_bytes,
                });
            }
        }
    }
    report(round_trip, &results);
    Ok(())
}

/// Measures `app create --from` and `app restore` of one file, on new clusters in each round.
pub(super) fn measure_imports(
    bench: &Bench,
    round_trip: Duration,
    megabytes: u64,
) -> Result<(), Failure> {
    let mut results =
        ["MB of app create --from", "MB of app restore"].map(|label| (label, Vec::new()));
    for _ in 0..bench.scale.rounds {
        output::note(&format!("importing and restoring {megabytes} MB"));
        for (version, installation) in
            Installation::start_all(bench, round_trip)?.into_iter().enumerate()
        {
            for ((_, versions), round) in results.iter_mut().zip(installation.import(megabytes)?) {
                versions.resize(versions.len().max(version + 1), Vec::new());
                versions[version].push(round);
            }
        }
    }
    report(round_trip, &results);
    Ok(())
}

impl Installation {
    /// Starts this version, and the peer if it has an `rqctl` beside it.
    fn start_all(bench: &Bench, round_trip: Duration) -> Result<Vec<Self>, Failure> {
        let own = (bench.programs.rqd.clone(), bench.programs.rqctl()?);
        let peer = bench.programs.peer.as_ref().filter(|peer| peer.ends_with("rqd"));
        let peer = peer
            .and_then(|rqd| Some((rqd.clone(), rqd.with_file_name("rqctl").canonicalize().ok()?)));
        [own]
            .into_iter()
            .chain(peer)
            .map(|(rqd, rqctl)| Self::start(bench, rqd, rqctl, round_trip))
            .collect()
    }

    fn start(
        bench: &Bench,
        rqd: PathBuf,
        rqctl: PathBuf,
        round_trip: Duration,
    ) -> Result<Self, Failure> {
        let directory =
            TempDir::new_in(&bench.directory).map_err(Failure::system("making a directory"))?;
        let directories = (0..NODES).map(|member| directory.path().join(format!("node-{member}")));
        let builder = Cluster::builder(NODES).program(rqd).directories(directories.collect());
        let builder = if round_trip.is_zero() { builder } else { builder.round_trip(round_trip) };
        let (cluster, proxy, address) = start_at_distance(builder, round_trip);
        Ok(Self { rqctl, address, _proxy: proxy, _cluster: cluster, directory })
    }

    fn rqctl(&self, arguments: &[&str]) -> Result<(), Failure> {
        let mut command = Command::new(&self.rqctl);
        command.args(arguments).args(["--yes", "--host", &self.address]);
        run(command.current_dir(&self.directory).env("HOME", self.directory.path())).map(drop)
    }

    /// Mounts a new directory that has the file for random writes.
    fn mount(&self) -> Result<Mount, Failure> {
        self.rqctl(&["app", "create", "bulk", "--size=1TB"])?;
        let arguments = ["--lease=12s", "--", "sleep", "infinity"];
        let mut host =
            Mount::with_program(&self.rqctl, std::slice::from_ref(&self.address), &arguments);
        host.subcommand = ["app", "run", "bulk"].map(str::to_owned).into();
        host.launch().wait_for("Mounted ");
        write_random_file(&host.path("mnt/table"), 32)?;
        Ok(host)
    }

    fn import(&self, megabytes: u64) -> Result<[Round; 2], Failure> {
        let directory = self.directory.path();
        let timed = |arguments: &[&str]| {
            let (before, start) = (disk_bytes(directory), Instant::now());
            self.rqctl(arguments)?;
            let seconds = start.elapsed().as_secs_f64();
            Ok(Round {
                operations: megabytes as f64,
                seconds,
                disk_bytes: disk_bytes(directory) - before,
            })
        };
        fs::create_dir(directory.join("source")).map_err(Failure::system("making a directory"))?;
        write_random_file(&directory.join("source/file"), megabytes)?;
        let creation: Result<_, Failure> =
            timed(&["app", "create", "original", "--size=1TB", "--from=source"]);
        rq_tests::app::unprotect(&directory.join("source"));
        let creation = creation?;
        self.rqctl(&["backup", "create", "backup.sqlite"])?;
        Ok([
            creation,
            timed(&["app", "restore", "original", "--from=backup.sqlite", "--as=restored"])?,
        ])
    }
}

fn write_random_file(path: &Path, megabytes: u64) -> Result<(), Failure> {
    let write = || {
        io::copy(
            &mut File::open("/dev/urandom")?.take(megabytes * 1_000_000),
            &mut File::create(path)?,
        )
    };
    write().map(drop).map_err(Failure::system("writing a file"))
}

/// Syncs, and returns how much the disk of a directory has written so far; NaN if the file system has no single disk.
/// The counters of processes would not do: they charge a small write with the whole unit of the page cache.
fn disk_bytes(directory: &Path) -> f64 {
    rustix::fs::sync();
    let sectors = || {
        let device = rustix::fs::stat(directory).ok()?.st_dev;
        let path = format!(
            "/sys/dev/block/{}:{}/stat",
            rustix::fs::major(device),
            rustix::fs::minor(device)
        );
        fs::read_to_string(path).ok()?.split_whitespace().nth(6)?.parse::<f64>().ok()
    };
    sectors().unwrap_or(f64::NAN) * 512.0
}

/// Prints the rounds of each workload and version. Bytes are totals, because checkpoints miss some rounds.
fn report(round_trip: Duration, results: &[(&str, Vec<Vec<Round>>)]) {
    let title = format!("{} ms apart", round_trip.as_millis());
    let mut table = Table::new(&[
        &title,
        "per second",
        "kB to each node's disk",
        "peer: per second",
        "peer: kB",
        "ratio of rates",
    ]);
    let rate = |round: &Round| round.operations / round.seconds;
    for (label, versions) in results {
        let mut cells = vec![(*label).to_owned()];
        for rounds in versions {
            let bytes: f64 = rounds.iter().map(|round| round.disk_bytes).sum();
            let operations: f64 = rounds.iter().map(|round| round.operations).sum();
            cells.push(thousands(median(rounds.iter().map(rate))));
            cells.push(format!("{:.0}", bytes / operations / NODES as f64 / 1e3));
        }
        if let [own, peer] = &versions[..] {
            let ratios = own.iter().zip(peer).map(|(own, peer)| rate(own) / rate(peer));
            cells.push(format!("{:.2}", median(ratios)));
        }
        table.push(cells);
    }
    output::line(&format!("{}\n", table.render()));
}
