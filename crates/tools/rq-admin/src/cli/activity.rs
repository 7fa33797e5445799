//! The arguments of `query`.

use clap::{Subcommand, ValueEnum};

/// The subcommands of `query`.
#[derive(Clone, Debug, Subcommand)]
pub enum Query {
    /// List the long-running reads and writes of all nodes, with their users and clients
    List,
    /// Cancel a read, or a write on all nodes; its client gets an error
    Cancel {
        /// ID of the read or write, like db1/7 or 5012; rqctl query list shows it
        id: String,
    },
    /// Show the statements that have taken most time on all nodes, grouped by their text without values
    Stats {
        /// What to rank by
        #[arg(long, value_enum, value_name = "COLUMN", default_value_t)]
        sort: StatementOrder,
        /// Maximum number of statements; 0 means all [default: 20 in a table, otherwise all]
        #[arg(long, value_name = "COUNT")]
        limit: Option<usize>,
    },
}

/// What statements are ranked by.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum StatementOrder {
    /// Total execution time
    #[default]
    Time,
    /// Number of runs
    Runs,
    /// Mean execution time
    Mean,
    /// Rows returned or changed
    Rows,
    /// Rows visited by full scans
    Scanned,
    /// Steps of SQLite's virtual machine
    Steps,
}
