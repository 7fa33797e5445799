//! The arguments of `report`.

use std::path::PathBuf;

use clap::{Args, ValueHint};
use jiff::Timestamp;

use super::history::{end_time, time};

/// The arguments of `report`.
#[derive(Args, Clone, Debug)]
pub struct Report {
    /// Start of the period, like 22:00, 12h for twelve hours ago, or 2026-11-20T10:00Z. Without a zone, local time [default: 24 hours before its end]
    #[arg(long, value_name = "TIME", value_parser = time)]
    pub since: Option<Timestamp>,
    /// End of the period [default: now]
    #[arg(long, value_name = "TIME", value_parser = end_time)]
    pub until: Option<Timestamp>,
    /// Report on the 15 minutes before and after this time
    #[arg(long, value_name = "TIME", value_parser = time, conflicts_with_all = ["since", "until"])]
    pub at: Option<Timestamp>,
    /// Also read the data directory of a node that is down, or a file from diag bundle; may be repeated. No cluster is needed then
    #[arg(long = "dir", value_name = "PATH", value_hint = ValueHint::AnyPath)]
    pub directories: Vec<PathBuf>,
}
