//! Arguments of `recover` and `diag`.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueHint};
use rq_command::Location;

use crate::data_directory::EntryId;

/// The arguments of `rqctl recover`.
#[derive(Clone, Debug, Subcommand)]
pub enum Recover {
    /// Compare data directories, and choose the best one to recover from
    Inspect {
        /// Data directories, copied to this machine if necessary; they are not modified
        #[arg(required = true, value_name = "DIR", value_hint = ValueHint::DirPath)]
        directories: Vec<PathBuf>,
        /// Directory or URL of backups to compare with [default: the profile's store]
        #[arg(long, value_name = "LOCATION", value_hint = ValueHint::DirPath)]
        backups: Option<Location>,
        /// The path of `rqd`.
        #[command(flatten)]
        reader: Reader,
    },
    /// Turn a stopped node into a new single-node cluster, after most voters are permanently lost
    ///
    /// Copies the data directory, writes raft/peers.json for the node to apply at its next start, and prints the next
    /// steps.
    Run {
        /// Data directory of the node to recover from
        #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
        data_dir: PathBuf,
        /// New internode address of the node, if it has changed
        #[arg(long, value_name = "HOST:PORT", value_parser = address)]
        raft_addr: Option<String>,
        /// Where to copy the data directory before changing it [default: DIR.before-recovery]
        #[arg(long, value_name = "NEW-DIR", value_hint = ValueHint::DirPath)]
        copy_to: Option<PathBuf>,
        /// Do not copy the data directory first
        #[arg(long, conflicts_with = "copy_to")]
        no_copy: bool,
        /// Directory or URL of backups to compare with [default: the profile's store]
        #[arg(long, value_name = "LOCATION", value_hint = ValueHint::DirPath)]
        backups: Option<Location>,
        /// The path of `rqd`.
        #[command(flatten)]
        reader: Reader,
    },
    /// Skip the log entry at which the running nodes have stopped
    ///
    /// Nodes skip an entry automatically if it fails on every member. They wait for this command if a member is down or
    /// was rebooted, because that member may have acknowledged the entry's writes.
    Skip {
        /// Index of the entry, as `rqctl status` shows it
        index: u64,
    },
    /// Run the log entry of another SQLite version at which the running nodes have stopped
    ///
    /// During an upgrade, nodes copy the effect of such an entry from a node that has applied it. Use this command only
    /// if that node is lost: the effect may differ from the one that was acknowledged.
    Apply {
        /// Index of the entry, as `rqctl status` shows it
        index: u64,
    },
    /// Give all members the database of one node, if no database has a majority
    Repair {
        /// Node whose database is kept
        #[arg(long, value_name = "NODE")]
        from: String,
    },
    /// Skip a log entry in the data directory of a stopped node
    ///
    /// Use this only if the nodes do not stay up for `recover skip`. It writes raft/void.json to the data directory,
    /// and the node skips the entry as long as that file exists. Do this on every node before starting any of them.
    ///
    /// Try a newer version of rqd first: it may be able to apply the entry.
    Void {
        /// Data directory of the stopped node
        #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
        data_dir: PathBuf,
        /// Entry to skip [default: the first unapplied entry]
        #[arg(long, value_name = "TERM-INDEX")]
        entry: Option<EntryId>,
        /// The path of `rqd`.
        #[command(flatten)]
        reader: Reader,
    },
}

/// Parses an internode address.
///
/// # Errors
/// It is not of the form `HOST:PORT`.
fn address(text: &str) -> Result<String, String> {
    let (host, port) = text.rsplit_once(':').unwrap_or_default();
    let is_one = !host.is_empty() && !host.contains(['/', ' ']);
    let is_address = is_one && port.parse::<u16>().is_ok_and(|port| port > 0);
    if is_address {
        Ok(text.to_owned())
    } else {
        Err("expected HOST:PORT, like db1:4002".to_owned())
    }
}

/// The `--rqd` flag of the `recover` commands.
#[derive(Args, Clone, Debug)]
pub struct Reader {
    /// Path of rqd, which reads the data directories [default: next to this program, or in PATH]
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub rqd: Option<PathBuf>,
}

/// The arguments of `rqctl diag`.
#[derive(Clone, Debug, Subcommand)]
pub enum Diag {
    /// Collect all members' diagnostics in one file, without user data or secrets
    ///
    /// A name that ends in .tar.zst, .tar.gz or .tar produces a tar archive with index.json and a file per node. Any
    /// other name produces one gzipped JSON document: zcat FILE | jq .index
    Bundle {
        /// Output file, or - for standard output
        #[arg(value_hint = ValueHint::FilePath)]
        file: Location,
        /// Overwrite an existing file
        #[arg(long)]
        force: bool,
    },
}
