//! Arguments of `bench`.

use std::{path::PathBuf, time::Duration};

use clap::{Args, ValueEnum, ValueHint, value_parser};
use rq_terminal::{level::ReadLevel, settings::duration};

/// The end of the long help of `bench`.
const AFTER_HELP: &str = r"An example script:
  \set id random(1, 100000)
  \set name text(20)
  UPDATE users SET name = :name WHERE id = :id;";

/// The arguments of `rqctl bench`.
#[derive(Args, Clone, Debug)]
#[command(after_long_help = AFTER_HELP)]
pub struct Bench {
    /// Run a predefined check instead of a benchmark
    #[arg(value_enum, conflicts_with = "BenchLoad")]
    pub question: Option<BenchCheck>,
    /// The benchmark to run.
    #[command(flatten)]
    pub load: BenchLoad,
}

/// The predefined checks of `bench`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum BenchCheck {
    /// Summarize the disk's sync latency and the node's insert throughput in one line
    Check,
}

/// The settings of a benchmark, and its baseline.
#[derive(Args, Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of the command line")]
pub struct BenchLoad {
    /// Number of connections, spread over all hosts in --host
    #[arg(short, long, value_name = "NUMBER", default_value_t = 16, value_parser = value_parser!(u32).range(1..), help_heading = "Load")]
    pub connections: u32,
    /// Send this many requests per second, even if the server falls behind; latency is measured from the scheduled time
    ///
    /// By default, each connection sends its next request as soon as it has a response.
    #[arg(long, value_name = "REQUESTS", value_parser = rate, help_heading = "Load")]
    pub rate: Option<f64>,
    /// How long to measure
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = duration, help_heading = "Load")]
    pub duration: Duration,
    /// How long to send requests before measuring; may be 0
    #[arg(long, value_name = "TIME", default_value = "1s", value_parser = duration_or_none, help_heading = "Load")]
    pub warmup: Duration,
    /// Number of sender threads, for servers that outpace one
    #[arg(long, value_name = "NUMBER", default_value_t = 1, value_parser = value_parser!(u32).range(1..=1024), help_heading = "Load")]
    pub threads: u32,
    /// Built-in workload; it uses its own table, which is dropped at the end
    #[arg(long, value_enum, default_value_t, conflicts_with = "files", help_heading = "Requests")]
    pub workload: Workload,
    /// Size of the tpcb workload: the number of branches, each with 10 tellers and 100,000 accounts [default: 1]
    #[arg(long, value_name = "NUMBER", value_parser = value_parser!(u32).range(1..=10_000), conflicts_with = "files", help_heading = "Requests")]
    pub scale: Option<u32>,
    /// Keep the workload's table
    #[arg(long, conflicts_with = "files", help_heading = "Requests")]
    pub keep: bool,
    /// SQL script to send; repeat the flag to mix scripts by weight [default weight: 1]
    ///
    /// Each request contains all statements of a script. The line `\set NAME random(1, 100)` binds :NAME to a new
    /// random integer in each request, and `\set NAME text(20)` to 20 random letters. The line `\level LEVEL` sets the
    /// read consistency level. With --interactive, `\set NAME returned()` binds :NAME to the first value, an integer,
    /// of the latest statement that returned rows.
    #[arg(short, long = "file", value_name = "FILE[@WEIGHT]", value_hint = ValueHint::FilePath, help_heading = "Requests")]
    pub files: Vec<String>,
    /// Read consistency level for scripts that do not set one
    #[arg(long, value_enum, default_value = "weak", help_heading = "Requests")]
    pub level: ReadLevel,
    /// Repeat the script this many times in each request, with new values each time
    #[arg(long, value_name = "NUMBER", default_value_t = 1, value_parser = value_parser!(u32).range(1..=100_000), help_heading = "Requests")]
    pub batch: u32,
    /// Run each request as one transaction
    #[arg(long, help_heading = "Requests")]
    pub transaction: bool,
    /// Use queued writes, which the node commits in batches; latency includes the commit
    #[arg(long, help_heading = "Requests")]
    pub queue: bool,
    /// Send the requests in libSQL's remote protocol (Hrana) instead of to /db/*
    #[arg(long, conflicts_with = "queue", help_heading = "Requests")]
    pub hrana: bool,
    /// Run each script as an interactive transaction, with one round trip for each statement, BEGIN and COMMIT
    ///
    /// Implies --hrana. Throughput and latency are those of whole transactions.
    #[arg(long, conflicts_with = "queue", help_heading = "Requests")]
    pub interactive: bool,
    /// Begin each transaction with BEGIN CONCURRENT; a conflict counts as refused. Implies --interactive
    #[arg(long, conflicts_with_all = ["queue", "transaction"], help_heading = "Requests")]
    pub concurrent: bool,
    /// Wait this long after each statement of a script, as an application does. Implies --interactive
    #[arg(long, value_name = "TIME", value_parser = duration_or_none, conflicts_with_all = ["queue", "transaction"], help_heading = "Requests")]
    pub pause: Option<Duration>,
    /// Baseline to compare with: an earlier result from -o json
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Comparison")]
    pub compare: Option<PathBuf>,
    /// Metric that must not regress
    #[arg(long, value_enum, default_value_t, requires = "compare", help_heading = "Comparison")]
    pub figure: Metric,
    /// Allowed regression, in percent
    #[arg(long, value_name = "PERCENT", default_value_t = 10.0, value_parser = percent, requires = "compare", help_heading = "Comparison")]
    pub tolerance: f64,
}

/// The built-in workloads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Workload {
    /// Single-row inserts
    #[default]
    Insert,
    /// Single-row reads by primary key
    Read,
    /// Nine reads for each insert
    Mixed,
    /// The TPC-B-like transaction of pgbench; implies --interactive unless --transaction is set
    Tpcb,
}

/// The metrics of a benchmark result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Metric {
    /// Throughput: successful requests per second
    #[default]
    PerSecond,
    /// Median latency
    P50,
    /// 90th percentile latency
    P90,
    /// 99th percentile latency
    P99,
    /// 99.9th percentile latency
    #[value(name = "p99.9")]
    P999,
    /// 99.99th percentile latency
    #[value(name = "p99.99")]
    P9999,
    /// Maximum latency
    Longest,
}

fn rate(text: &str) -> Result<f64, String> {
    let rate = text.parse().ok().filter(|rate| (0.001..=1e9).contains(rate));
    rate.ok_or_else(|| "expected a number of requests from 0.001 to 1000000000".to_owned())
}

fn percent(text: &str) -> Result<f64, String> {
    let percent = text.parse().ok().filter(|percent| (0.0..=1e6).contains(percent));
    percent.ok_or_else(|| "expected a non-negative number without a % sign".to_owned())
}

fn duration_or_none(text: &str) -> Result<Duration, String> {
    if text.trim_end_matches('s') == "0" { Ok(Duration::ZERO) } else { duration(text) }
}
