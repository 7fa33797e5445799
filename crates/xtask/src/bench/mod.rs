//! Benchmarks of a node or a cluster, with a null server and the raw disk as baselines.
//!
//! - A figure and its baseline are measured alternately within each round, so background load affects both.
//! - Every server and load generator is a separate process.
//! - The data is on a real disk, in a directory that is removed at the end.
//! - Nothing is asserted. Conditions that make the results unreliable are listed below the table.

pub(crate) mod load_report;
pub(crate) mod samples;

mod app;
mod archive;
mod awake;
mod cluster;
mod compose;
mod data;
mod diff;
mod disk;
mod encryption;
mod endurance;
mod figures;
mod growth;
mod history;
mod interfaces;
mod large;
mod maintenance;
mod mount;
mod outages;
mod overload;
mod pauses;
mod postgres;
mod programs;
mod requests;
mod restarts;
mod shell;
mod shrinking;
mod slow_link;
mod steady;
mod table;
mod throughput;
mod transactions;
mod watcher;
mod writes;

use std::{
    env, fs,
    path::{Path, PathBuf},
    thread,
};

use rq_tests::{Node, binaries::workspace_root};
use rustix::fs::statfs;
use tempfile::TempDir;

use self::{figures::Figures, programs::Programs};
use crate::{
    cli::{BenchArguments, Benchmark},
    failure::Failure,
    output,
};

/// The `statfs` type of tmpfs on Linux.
const TMPFS_MAGIC: u64 = 0x0102_1994;

/// The load average above which the results are flagged as unreliable.
const BUSY_PROCESSORS_MAX: f64 = 0.5;

/// The durations, counts and sizes of a run.
#[derive(Clone, Copy, Debug)]
struct Scale {
    /// How often every figure is measured.
    rounds: u32,
    /// How long a rate is measured.
    seconds: u64,
    /// How long write stalls are measured.
    pause_seconds: u64,
    /// The bytes of the large database; 0 for none.
    large_bytes: u64,
    /// How often a leader is killed.
    failovers: u32,
}

impl Scale {
    fn of(arguments: &BenchArguments) -> Self {
        let mut scale = if arguments.quick {
            Self { rounds: 1, seconds: 1, pause_seconds: 3, large_bytes: 100_000_000, failovers: 3 }
        } else {
            Self {
                rounds: arguments.rounds,
                seconds: arguments.seconds,
                pause_seconds: 10,
                large_bytes: 1_000_000_000,
                failovers: 20,
            }
        };
        if arguments.skip_large {
            scale.large_bytes = 0;
        }
        scale
    }
}

/// A run in progress.
struct Bench {
    scale: Scale,
    programs: Programs,
    directory: PathBuf,
    figures: Figures,
    /// Warnings about conditions that make the results unreliable.
    warnings: Vec<String>,
}

/// Measures everything and prints the table.
pub(crate) fn run(arguments: &BenchArguments) -> Result<(), Failure> {
    rq_tests::use_default_election_timeout();
    if compose::measure_if_isolated() {
        return Ok(());
    }
    // Sample the load before the build, which would otherwise count as background load.
    let busy = busy_processors();
    let parent = data_parent(arguments)?;
    let scratch = TempDir::with_prefix_in("bench-", &parent)
        .map_err(Failure::system(format!("a directory in {}", parent.display())))?;
    let programs = Programs::prepare(arguments, scratch.path())?;
    let mut bench = Bench {
        scale: Scale::of(arguments),
        programs,
        directory: scratch.path().to_owned(),
        figures: Figures::default(),
        warnings: Vec::new(),
    };
    if is_memory(scratch.path()) {
        bench.warnings.push("the data is in memory, not on a disk".to_owned());
    }
    if let Some(busy) = busy.filter(|busy| *busy > BUSY_PROCESSORS_MAX) {
        bench.warnings.push(format!("{busy} CPUs were busy on average before the start"));
    }
    match arguments.benchmark {
        Benchmark::Node => {
            throughput::measure(&mut bench)?;
            shell::measure_stream(&mut bench)?;
            restarts::measure(&mut bench)?;
        }
        Benchmark::Cluster => cluster::measure(&mut bench)?,
        Benchmark::Writes => writes::measure(&mut bench)?,
        Benchmark::Liveness => writes::liveness::measure(&mut bench)?,
        Benchmark::Transactions => transactions::measure(&mut bench, arguments)?,
        Benchmark::Mount => mount::measure(&bench, arguments)?,
        Benchmark::App => app::measure(&bench, arguments)?,
        Benchmark::Compose => compose::measure(&bench)?,
        Benchmark::Pauses => pauses::measure(&bench, arguments.megabytes)?,
        Benchmark::Growth => growth::measure(&mut bench, if arguments.quick { 3 } else { 100 })?,
        Benchmark::Endurance => endurance::measure(&bench, arguments.minutes)?,
        Benchmark::SlowLink => slow_link::measure(&mut bench)?,
        Benchmark::Data => data::measure(&mut bench, arguments.megabytes)?,
        Benchmark::Archive => archive::measure(&mut bench, arguments.megabytes)?,
        Benchmark::Watcher => watcher::measure(&bench, arguments.quick)?,
        Benchmark::Encryption => encryption::measure(&bench, arguments.megabytes)?,
        Benchmark::History => history::measure(&bench, arguments.quick)?,
        Benchmark::Maintenance => {
            if !arguments.only_shrink {
                maintenance::measure(&bench, arguments.megabytes)?;
            }
            shrinking::measure(&bench, arguments.megabytes)?;
        }
        Benchmark::Large => large::measure(&bench, arguments.megabytes, &arguments.operations)?,
        Benchmark::Interfaces => interfaces::measure(&bench)?,
        Benchmark::Overload => overload::measure(&bench)?,
        Benchmark::Diff => diff::measure(&bench, arguments.megabytes)?,
        Benchmark::Requests => requests::measure(&bench, arguments.minutes)?,
        Benchmark::Shell => shell::measure(&mut bench, arguments)?,
    }
    bench.report(arguments.benchmark);
    scratch.close().map_err(Failure::system("removing the data"))
}

impl Bench {
    /// Starts a node with default flags in its own subdirectory of the data directory.
    fn node(&self, name: &str) -> Node {
        self.node_with(name, &[])
    }

    fn node_with(&self, name: &str, flags: &[&str]) -> Node {
        let builder = Node::builder().program(&self.programs.rqd).flags(flags.iter().copied());
        builder.directory(&self.directory.join(name)).start()
    }

    /// Starts the peer server in the same way, if there is one.
    fn peer(&self) -> Option<Node> {
        let builder = Node::builder().program(self.programs.peer.as_ref()?).errors_expected();
        Some(builder.directory(&self.directory.join("peer")).start())
    }

    fn report(&self, benchmark: Benchmark) {
        let cores = thread::available_parallelism().map_or(0, usize::from);
        let Scale { rounds, seconds, .. } = self.scale;
        if !self.figures.is_empty() {
            output::line(&self.figures.table());
        }
        let scale = match benchmark {
            Benchmark::SlowLink => format!("{rounds} joins"),
            Benchmark::Watcher => {
                format!("each rate {rounds} × {} s", seconds.max(watcher::ROUND_SECONDS_MIN))
            }
            Benchmark::Endurance | Benchmark::Requests => "each once".to_owned(),
            Benchmark::Archive
            | Benchmark::Encryption
            | Benchmark::Interfaces
            | Benchmark::Overload
            | Benchmark::Diff
            | Benchmark::Large
            | Benchmark::Maintenance
            | Benchmark::Mount
            | Benchmark::App
            | Benchmark::Compose
            | Benchmark::Shell
            | Benchmark::Data
            | Benchmark::Pauses => {
                format!("{rounds} rounds")
            }
            Benchmark::Node
            | Benchmark::Cluster
            | Benchmark::Writes
            | Benchmark::Liveness
            | Benchmark::Growth
            | Benchmark::History
            | Benchmark::Transactions => {
                format!("each rate {rounds} × {seconds} s")
            }
        };
        output::line(&format!(
            "\n{scale}; {cores} cores, shared with the load generator; {}",
            self.programs.describe()
        ));
        for warning in &self.warnings {
            output::line(&format!("warning: {warning}"));
        }
    }
}

/// The parent of the data directory. The default is in Cargo's target directory, because the temporary directory may be
/// in memory.
fn data_parent(arguments: &BenchArguments) -> Result<PathBuf, Failure> {
    let parent = arguments.directory.clone().unwrap_or_else(|| {
        let target = env::var_os("CARGO_TARGET_DIR").map_or_else(|| "target".into(), PathBuf::from);
        // Joining an absolute path replaces the root.
        workspace_root().join(target).join("tmp")
    });
    let action = format!("the directory {}", parent.display());
    fs::create_dir_all(&parent)
        .and_then(|()| fs::canonicalize(&parent))
        .map_err(Failure::system(action))
}

fn is_memory(directory: &Path) -> bool {
    statfs(directory)
        .is_ok_and(|found| u64::try_from(found.f_type).is_ok_and(|kind| kind == TMPFS_MAGIC))
}

/// The one-minute load average, if the system reports it.
fn busy_processors() -> Option<f64> {
    fs::read_to_string("/proc/loadavg").ok()?.split(' ').next()?.parse().ok()
}
