//! The arguments of `batch`.

use std::{path::PathBuf, time::Duration};

use clap::{Args, ValueHint};
use rq_command::cli::CronOptions;
use rq_terminal::settings::{ForeignKeysFlag, duration};

/// The arguments of `batch`.
#[derive(Args, Clone, Debug)]
pub struct Batch {
    /// One UPDATE or DELETE statement
    #[arg(value_name = "SQL", required_unless_present = "file")]
    pub sql: Option<String>,
    /// Read the statement from this file, or from standard input for -
    #[arg(short, long, value_name = "FILE", value_hint = ValueHint::FilePath, conflicts_with = "sql")]
    pub file: Option<PathBuf>,
    /// Stop after this time, and print the command that continues
    #[arg(long = "for", value_name = "TIME", value_parser = duration)]
    pub time_limit: Option<Duration>,
    /// Continue a job from the position that its last run printed
    #[arg(long, value_name = "POSITION")]
    pub resume: Option<String>,
    /// Declare that updating a row twice does no harm, so that a batch with an unknown outcome is repeated
    #[arg(long)]
    pub repeatable: bool,
    /// Accept that each batch evaluates the condition on the data of its moment, which earlier batches may have changed
    #[arg(long)]
    pub as_it_runs: bool,
    /// Whether to enforce foreign keys.
    #[command(flatten)]
    pub fk: ForeignKeysFlag,
    /// How long the node should run each batch, and so delay other writes [default: 50ms]
    #[arg(long, value_name = "TIME", value_parser = duration, help_heading = "Pace")]
    pub batch_time: Option<Duration>,
    /// Maximum number of rows in a batch [default: 20000]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..), help_heading = "Pace")]
    pub max_rows: Option<u32>,
    /// Time between two batches [default: half the time of the last batch]
    #[arg(long, value_name = "TIME", value_parser = duration, help_heading = "Pace")]
    pub pause: Option<Duration>,
    /// Wait while the replication lag of a running member exceeds this [default: 1s]
    #[arg(long, value_name = "TIME", value_parser = duration, help_heading = "Pace")]
    pub max_lag: Option<Duration>,
    /// Retry transient failures this many times, after 1 s, 2 s, 4 s and so on, up to 5 minutes. A job that has begun
    /// first waits a minute for a failover
    #[arg(long, value_name = "NUMBER", default_value_t = 0)]
    pub retries: u32,
    /// The flags for scheduled runs.
    #[command(flatten)]
    pub cron: CronOptions,
}
