//! The command line of the task runner.

use std::{path::PathBuf, process::ExitCode};

use clap::{Args, CommandFactory as _, Parser, Subcommand, ValueEnum};

use crate::{bench, failure::Failure, load, null_server, output, release, soak, tiers};

/// The project's task runner.
#[derive(Debug, Parser)]
#[command(name = "xtask", bin_name = "cargo xtask")]
pub(crate) struct Cli {
    #[command(subcommand)]
    task: Option<Task>,
}

impl Cli {
    /// Runs the task, or prints the help if none is given.
    pub(crate) fn run(self) -> Result<ExitCode, Failure> {
        match self.task {
            None => output::line(&Self::command().render_long_help().to_string()),
            Some(Task::E2e(arguments)) => return tiers::run(&tiers::e2e(&arguments)),
            Some(Task::Slow) => return tiers::run(&tiers::slow()),
            Some(Task::External(arguments)) => return tiers::run(&tiers::external(&arguments)),
            Some(Task::Bench(arguments)) => bench::run(&arguments)?,
            Some(Task::Soak(arguments)) => return soak::run(&arguments),
            Some(Task::Release(arguments)) => release::run(&arguments)?,
            Some(Task::NullServer(arguments)) => null_server::run(&arguments)?,
            Some(Task::Load(arguments)) => load::run(&arguments)?,
        }
        Ok(ExitCode::SUCCESS)
    }
}

/// The available tasks.
#[derive(Debug, Subcommand)]
enum Task {
    /// Runs the tests that start real nodes, the executed manual, and the simulations at their full counts.
    ///
    /// Needs bash, curl, jq, openssl, sqlite3 and zstd, but no root privileges.
    E2e(TierArguments),
    /// Runs only the last part of `e2e`: the slow tests of the crates, and the simulations at their full counts.
    Slow,
    /// Runs the tests with real clients, a browser, object stores, packages, earlier releases and injected faults.
    ///
    /// Many need root privileges or other programs. A test whose prerequisites are missing is reported as ignored, or
    /// fails if `RQ_TEST_REQUIRE_ALL` is set.
    External(TierArguments),
    /// Benchmarks a node or a cluster, with a null server and the raw disk as baselines.
    ///
    /// Builds rqd and this program with optimization, and measures each figure several times, alternating with its
    /// baseline. Prints the median, minimum and maximum, the ratio to the baseline, the threshold, and whether it is
    /// met. A threshold applies to the median unless it says "each". The exit code is 0 even if one is missed.
    Bench(Box<BenchArguments>),
    /// Runs a randomized suite for a long time, with optimization, and exits with the suite's exit code.
    Soak(SoakArguments),
    /// Builds archives, a Homebrew formula, Debian and RPM packages, container images, an SBOM and checksums.
    ///
    /// Needs Debian or Ubuntu, and names any missing tools. On macOS, builds the archives for macOS.
    Release(ReleaseArguments),
    /// Serves a fixed response to every GET and POST until it is killed (used by `bench`).
    ///
    /// Prints the address on the first line.
    NullServer(NullServerArguments),
    /// Repeats one request over several connections, and prints a report in wrk's format (used by `bench` if wrk is
    /// missing).
    Load(LoadArguments),
}

/// Arguments of `e2e` and `external`.
#[derive(Clone, Debug, Args)]
pub(crate) struct TierArguments {
    /// Arguments for the test binary, such as a part of a test's name or --list.
    #[arg(trailing_var_arg = true, allow_hyphen_values = true, value_name = "ARGUMENT")]
    pub(crate) test_arguments: Vec<String>,
}

/// Arguments of `bench`.
#[derive(Clone, Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of the command line")]
pub(crate) struct BenchArguments {
    /// The benchmark to run.
    #[arg(value_enum, default_value_t = Benchmark::Node)]
    pub(crate) benchmark: Benchmark,
    /// How often every figure is measured; the table shows the median.
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) rounds: u32,
    /// The duration of each throughput measurement, in seconds.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) seconds: u64,
    /// Measures this rqd instead of building one.
    #[arg(long, value_name = "PATH")]
    pub(crate) binary: Option<PathBuf>,
    /// The server to compare with: rqlited, or another version of rqd. Default: rqlited if it is installed.
    #[arg(long, value_name = "PATH")]
    pub(crate) peer: Option<PathBuf>,
    /// For `mount`, also times commits to a new database at this path, such as on another replicated file system.
    #[arg(long, value_name = "PATH")]
    pub(crate) peer_database: Option<PathBuf>,
    /// For `app`, what to measure, separated by commas. Default: all but `import` and `large`.
    #[arg(long, value_enum, value_delimiter = ',')]
    pub(crate) rows: Vec<AppRow>,
    /// For the rows `bulk` and `import`, the round-trip times between the machines, in milliseconds.
    #[arg(long, value_name = "MS", value_delimiter = ',', default_value = "0,1")]
    pub(crate) round_trips: Vec<u64>,
    /// How long `endurance` and `requests` last.
    #[arg(long, default_value_t = 120, value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) minutes: u64,
    /// For `shell`, measures this rqsh instead of building one.
    #[arg(long, value_name = "PATH")]
    pub(crate) shell: Option<PathBuf>,
    /// Builds with the profile `dist`, which packages use, instead of `release`.
    #[arg(long)]
    pub(crate) dist: bool,
    /// Runs a short smoke test, whose results are not comparable: one round of one second, three seconds of stall
    /// measurements, three failovers and a database of 100 MB.
    #[arg(long)]
    pub(crate) quick: bool,
    /// The size of the database for `data`, `pauses`, `mount`, `app`, `archive` and `maintenance`, and of the
    /// smaller one for `large`.
    #[arg(long, default_value_t = 200, value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) megabytes: u64,
    /// For `large`, the operations to measure, separated by commas.
    #[arg(
        long,
        value_enum,
        value_delimiter = ',',
        default_value = "archive,join,boot,rehearse,update,drop-table,restore-table,many-tables"
    )]
    pub(crate) operations: Vec<LargeOperation>,
    /// For `maintenance`, measures only `rqctl shrink`, which gets 2 and 20 times --megabytes.
    #[arg(long)]
    pub(crate) only_shrink: bool,
    /// Skips what needs a large database: the startup in `node`, the joins in `cluster`, and the searches in `history`.
    #[arg(long)]
    pub(crate) skip_large: bool,
    /// Uses this binary for the null server and the load generator, instead of building an optimized one.
    #[arg(long, hide = true)]
    pub(crate) unoptimized: bool,
    /// Puts the data below this directory instead of Cargo's target directory; it must be on a disk.
    #[arg(long, value_name = "PATH")]
    pub(crate) directory: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) transactions: TransactionRows,
}

/// Selects what the benchmark `transactions` measures. Each list is separated by commas.
#[derive(Clone, Debug, Args)]
#[command(next_help_heading = "For `transactions`")]
pub(crate) struct TransactionRows {
    /// The parts to run.
    #[arg(
        long,
        value_delimiter = ',',
        default_value = "pausing,neighbor,tpcb,protocols,long,sessions"
    )]
    pub(crate) parts: Vec<TransactionPart>,
    /// The sizes of the clusters for `pausing` and `neighbor`.
    #[arg(long, value_delimiter = ',', default_value = "1,3", value_parser = clap::value_parser!(u8).range(1..=3))]
    pub(crate) nodes: Vec<u8>,
    /// The workloads for `pausing`. Those for `neighbor` are `tpcb` and `order`, if they are listed.
    #[arg(long, value_delimiter = ',', default_value = "tpcb,order,queue,outbox,hot-row,tpcc")]
    pub(crate) workloads: Vec<PausingWorkload>,
    /// The numbers of clients for `pausing`.
    #[arg(long, value_delimiter = ',', default_value = "16,64", value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) clients: Vec<u32>,
    /// The columns of `pausing` and `neighbor`.
    #[arg(long, value_delimiter = ',', default_value = "locking,concurrent,postgres")]
    pub(crate) kinds: Vec<TransactionKind>,
}

/// A part of the benchmark `transactions`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum TransactionPart {
    /// Clients that pause after each statement, beside Postgres.
    Pausing,
    /// The latency of a plain write beside 16 such clients.
    Neighbor,
    /// TPC-B-like transactions without pauses, beside Postgres.
    Tpcb,
    /// Hrana compared with /db/*, and /db/* with the peer.
    Protocols,
    /// Transactions of 1,000 and 10,000 statements.
    Long,
    /// The memory of idle sessions.
    Sessions,
}

/// What pausing clients do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum PausingWorkload {
    Tpcb,
    Order,
    Queue,
    Outbox,
    HotRow,
    Tpcc,
}

/// A kind of transaction in rq, or those of Postgres.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum TransactionKind {
    Locking,
    Concurrent,
    Postgres,
}

/// A benchmark.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Benchmark {
    /// A single node.
    Node,
    /// Three nodes on this machine; making the leader's disk hang needs root.
    Cluster,
    /// Writes at several round-trip times, with fast and slow syncs, and during failovers; needs strace and taskset.
    ///
    /// Compares with Postgres if it is installed. Takes about four minutes, or seven with a peer.
    Writes,
    /// Hrana compared with /db/*, transactions with and without pauses beside Postgres if it is installed, long transactions, idle sessions.
    Transactions,
    /// A mount beside a plain file, an HTTP client and Postgres if it is installed; needs FUSE and sqlite3.
    Mount,
    /// Replicated directories beside plain files and an HTTP client; needs FUSE and python3.
    App,
    /// The failover and the idle load of a Compose project; needs root, and Docker as for the external tests.
    Compose,
    /// The cost of detecting failures, beside --peer: an idle cluster, the write rate, and the pauses after a killed and a
    /// vanished leader.
    Liveness,
    /// Write latency during snapshots, backups, long reads and a join, with one node and with three.
    Pauses,
    /// Ordered inserts into a table of 100 million rows, compared with one of a million.
    Growth,
    /// Memory, files, threads, log and WAL of three nodes through hours of mixed load, backups and restarts.
    Endurance,
    /// Backups, loads and restores of a whole database, compared with cp and sqlite3.
    Data,
    /// The archive's effect on write latency, and a restore compared with cp and litestream.
    Archive,
    /// `rqctl archive watch` beside litestream, with 1, 100 and 1,000 files; needs litestream and python3.
    Watcher,
    /// Encrypted backups and restores, beside unencrypted ones.
    Encryption,
    /// The cost of recording writes, and the time to find and to undo one.
    History,
    /// Reads and writes beside an index build, an update of all rows, `rqctl batch`, a cancel and `rqctl shrink`; compares with Postgres and VACUUM.
    Maintenance,
    /// The time, CPU, I/O, disk space and write pauses of operations with --megabytes and ten times as much; needs Linux and sqlite3.
    Large,
    /// A typical job through each interface, beside the same job in `sqlite3`; needs rqsh and rqctl next to rqd.
    Interfaces,
    /// 300 clients who give up after two seconds, on three nodes that share one core; needs taskset.
    Overload,
    /// Comparing two databases, beside `sqldiff`.
    Diff,
    /// The requests that an archive sends to S3, for a busy and an idle database, and the time until a new leader archives.
    Requests,
    /// The shell: prompt, keys, rows; needs the program `script`.
    Shell,
    /// A node that joins over a link of 10 MB/s while the leader takes 500 writes a second; needs root.
    SlowLink,
}

/// An operation of the benchmark `large`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum LargeOperation {
    /// A new leader resumes the archive.
    Archive,
    /// A node joins.
    Join,
    /// `rqctl boot`.
    Boot,
    /// `rqctl rehearse` of one ADD COLUMN.
    Rehearse,
    /// An UPDATE of all rows, beside sqlite3.
    Update,
    /// DROP TABLE, beside sqlite3.
    DropTable,
    /// Each kind of schema change, beside sqlite3.
    Schema,
    /// `rqctl restore run --table` of a small table in a large database.
    RestoreTable,
    /// The same restore among 200 and 2,000 tables.
    ManyTables,
}

/// A part of the benchmark `app`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub(crate) enum AppRow {
    /// Cached point reads.
    Read,
    /// One-row commits, with a WAL and with a rollback journal.
    Commit,
    /// Commits and small files, beside a local disk that does not sync them.
    Unsynced,
    /// The commits of ten applications.
    Ten,
    /// Synced sequential writing.
    Write,
    /// Commits beside another application's bulk write.
    Neighbor,
    /// A scan and random queries after a takeover.
    Cold,
    /// A takeover with 100,000 files.
    Takeover,
    /// Large, random and small writes, and the bytes written to disk; beside --peer, if its rqctl is next to it.
    Bulk,
    /// `app create --from` and `app restore` of 5 times --megabytes, by default 1 GB; also beside --peer.
    Import,
    /// Commits and memory with 50 times --megabytes; by default 10 GB on each of three nodes.
    Large,
}

/// Arguments of `soak`.
#[derive(Clone, Debug, Args)]
pub(crate) struct SoakArguments {
    /// The suite to run.
    #[arg(value_enum)]
    pub(crate) suite: Suite,
    /// The part of the suite `cluster` to run. Default: all parts in turn.
    #[arg(value_enum)]
    pub(crate) part: Option<ClusterPart>,
    /// The number of crash points (crash), seeds (determinism, in batches of 20), logs (storage), kills (kill),
    /// schedules (schedules) or runs (cluster races and images). Each suite has its own default.
    #[arg(long, visible_alias = "runs", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) points: Option<u64>,
    /// The duration of each history (cluster nemesis and histories), or the pause between restarts (cluster rolling),
    /// in seconds.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) seconds: Option<u64>,
    /// The first seed, to repeat a run. Default: random.
    #[arg(long)]
    pub(crate) seed: Option<u64>,
}

/// A randomized suite.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Suite {
    /// Crashes of a whole simulated node at any operation on its disks.
    Crash,
    /// The same log entries produce the same pages, whatever restarts and faults an engine goes through.
    Determinism,
    /// Generated SQL neither stops a writer nor makes two writers differ.
    Sql,
    /// Generated queries have the same results as without indexes and optimizations.
    Answers,
    /// Crashes of the log alone.
    Storage,
    /// `kill -9` of the real process while writers work.
    Kill,
    /// Schedules of faults of a whole simulated cluster.
    Schedules,
    /// Clusters of real processes.
    Cluster,
}

/// A part of the suite of clusters.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ClusterPart {
    /// Starting three nodes in any order, with any delay.
    Races,
    /// Every fault, in network namespaces, with linearizability checks; needs root.
    Nemesis,
    /// Killed and paused processes, with linearizability checks.
    Histories,
    /// Restarting one node after the other under load.
    Rolling,
    /// Equal images after hostile requests, restarts and installed snapshots.
    Images,
}

/// Arguments of `release`.
#[derive(Clone, Debug, Args)]
pub(crate) struct ReleaseArguments {
    /// Builds only for this CPU architecture.
    #[arg(long, value_enum)]
    pub(crate) processor: Option<Processor>,
    /// Builds only these package formats, separated by commas.
    #[arg(long, value_enum, value_delimiter = ',')]
    pub(crate) form: Vec<Form>,
    /// The GitHub repository from whose release Homebrew downloads. Default: the formula refers to the output directory.
    #[arg(long, value_name = "URL")]
    pub(crate) repository: Option<String>,
    /// The output directory. Default: target/packages.
    #[arg(long, value_name = "PATH")]
    pub(crate) directory: Option<PathBuf>,
    /// Takes rqd, rqctl and rqsh from this directory instead of building them.
    #[arg(long, value_name = "PATH", requires = "processor")]
    pub(crate) programs: Option<PathBuf>,
}

/// A CPU architecture, named as in Debian and container images.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Processor {
    Amd64,
    Arm64,
}

/// A package format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Form {
    /// A .tar.gz archive for this operating system.
    Archive,
    /// A package for Debian and Ubuntu.
    Deb,
    /// A package for Fedora, Red Hat and SUSE.
    Rpm,
    /// A container image.
    Image,
}

/// Arguments of `null-server`.
#[derive(Clone, Debug, Args)]
pub(crate) struct NullServerArguments {
    /// The port on 127.0.0.1, or 0 for any free port.
    #[arg(long, default_value_t = 0)]
    pub(crate) port: u16,
}

/// Arguments of `load`.
#[derive(Clone, Debug, Args)]
pub(crate) struct LoadArguments {
    /// Host and port.
    #[arg(long)]
    pub(crate) address: String,
    /// The path and query, sent verbatim.
    #[arg(long)]
    pub(crate) target: String,
    /// The body of a POST; without it a GET is sent.
    #[arg(long)]
    pub(crate) body: Option<String>,
    /// How many connections send at the same time.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(1..=1024))]
    pub(crate) connections: u32,
    /// The duration in seconds.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) seconds: u64,
}
