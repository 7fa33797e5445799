//! The arguments of `shrink`.

use std::time::Duration;

use clap::Args;
use rq_command::cli::CronOptions;
use rq_terminal::settings::duration;

/// The arguments of `shrink`.
#[derive(Args, Clone, Debug)]
pub struct Shrink {
    /// Stop after this time. The next run scans again, and has less to move
    #[arg(long = "for", value_name = "TIME", value_parser = duration)]
    pub time_limit: Option<Duration>,
    /// Shrink although a node reports damage, if the structure of the database is intact. The archive then takes
    /// over any wrong values
    #[arg(long)]
    pub force: bool,
    /// How long each step should take, and so delay other writes [default: 15ms]
    #[arg(long, value_name = "TIME", value_parser = duration, help_heading = "Pace")]
    pub batch_time: Option<Duration>,
    /// Maximum number of pages that a step moves [default: 1024]
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..), help_heading = "Pace")]
    pub max_pages: Option<u32>,
    /// Time between two steps [default: half the time of the last step]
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
