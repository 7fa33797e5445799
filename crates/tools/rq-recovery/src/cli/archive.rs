//! Arguments of the `archive` and `store` commands.

use std::{ffi::OsString, net::SocketAddr, path::PathBuf, time::Duration};

use clap::{Args, Subcommand, ValueEnum, ValueHint};
use rq_archive::Tiers;
use rq_terminal::settings::duration;

use super::{
    retention::{Retention, keep_tiers},
    target::{RecoveryTarget, hold_name},
};

/// The arguments of `rqctl archive`.
#[derive(Clone, Debug, Subcommand)]
pub enum Archive {
    /// Show the archive's time range, timelines, size, holds and last restore test
    Show {
        /// The archive.
        #[command(flatten)]
        archive: ArchiveUrl,
        /// Instead, show the restore point that each database has for this time
        #[arg(long, value_name = "TIME")]
        at: Option<RecoveryTarget>,
    },
    /// List restore points, oldest first
    Points {
        /// The archive.
        #[command(flatten)]
        archive: ArchiveUrl,
        /// Last restore point to list: a time like 2026-11-20T10:00Z or "10m ago", a Raft index, an ID like tx5012, or a hold
        #[arg(long, value_name = "POINT", default_value = "latest")]
        at: RecoveryTarget,
        /// Maximum number of restore points to list
        #[arg(long, value_name = "NUMBER", default_value_t = 20)]
        limit: usize,
    },
    /// Find the last restore point at which a query is true, such as the one before a mistake
    ///
    /// The restore points are bisected and queried in place, without restoring them. The query returns one number. It is
    /// false if that is 0 or NULL, if there is no row, or if a table or column does not exist at that point. If it is
    /// true in several periods, the end of one is found; --at limits the search. Exits with code 9 if it is never true.
    Find {
        /// The archive.
        #[command(flatten)]
        archive: ArchiveUrl,
        /// Query that was true before the mistake, like SELECT count(*) > 0 FROM users
        #[arg(long, value_name = "SQL")]
        until: String,
        /// Last restore point to search: a time, a Raft index, an ID like tx5012, or a hold
        #[arg(long, value_name = "POINT", default_value = "latest")]
        at: RecoveryTarget,
    },
    /// Read all files and report what cannot be restored; exits with code 8 if anything is missing or damaged
    Verify {
        /// The archive.
        #[command(flatten)]
        archive: ArchiveUrl,
        /// Read only the end of each file, which detects missing and truncated files
        #[arg(long)]
        quick: bool,
        /// Instead, restore each database as of this time in the temporary directory, and check its integrity
        #[arg(long, value_name = "TIME", conflicts_with = "quick")]
        at: Option<RecoveryTarget>,
    },
    /// Remove restore points past their retention; the archiving node does this automatically
    Prune {
        /// The archive.
        #[command(flatten)]
        archive: ArchiveUrl,
        /// Retention for all restore points, for level 2, and for level 3 and snapshots, like 1d,7d,30d
        #[arg(long, value_name = "TIMES", value_parser = keep_tiers)]
        keep: Retention<Tiers>,
    },
    /// Protect one restore point, or all, from pruning
    #[command(allow_missing_positional = true)]
    Hold {
        /// The archive.
        #[command(flatten)]
        archive: ArchiveUrl,
        /// Name for the hold
        #[arg(value_parser = hold_name)]
        name: String,
        /// Protect only this restore point: a time, a Raft index, an ID like tx5012, or a hold
        #[arg(long, value_name = "POINT")]
        at: Option<RecoveryTarget>,
    },
    /// Remove a hold
    #[command(allow_missing_positional = true)]
    Unhold {
        /// The archive.
        #[command(flatten)]
        archive: ArchiveUrl,
        /// Name of the hold
        #[arg(value_parser = hold_name)]
        name: String,
    },
    /// Allow another cluster or file to continue the archive; restore a lost database before you do this
    Release(ArchiveUrl),
    /// Query a restore point without restoring it, until Ctrl-C
    Serve(ArchiveServe),
    /// Continuously archive a SQLite file, or all below a directory, while other programs write them
    ///
    /// Each database of a directory has its own archive, at URL/RELATIVE/PATH. New, replaced and deleted files are
    /// noticed. archive show, verify and release, and restore run --to DIR, take the whole URL.
    ///
    /// With a command, missing databases are restored first. The command receives the signals, its last commits are
    /// archived, and its exit code is returned. See rqctl manual watch.
    Watch(Box<ArchiveWatch>),
}

/// The location of an archive.
#[derive(Args, Clone, Debug)]
pub struct ArchiveUrl {
    /// Archive location: a directory, or a URL like `s3://BUCKET/PREFIX`. An encrypted archive is read with --identity
    /// [default: the cluster's archive, or the profile's store]
    #[arg(value_hint = ValueHint::DirPath)]
    pub url: Option<String>,
}

/// The arguments of `rqctl store`.
#[derive(Clone, Debug, Subcommand)]
pub enum Store {
    /// Try everything that backups and the archive need of a store
    ///
    /// Writes, reads, lists and deletes three small objects, with conditional writes and a multipart upload. A URL can
    /// have these parameters: endpoint and ca-file; for S3 also region, force-path-style, profile, storage-class,
    /// server-side-encryption and sse-kms-key-id; for Google credentials-path and kms-key-name; for Azure account. SFTP has
    /// key-path and ssh-config, and WebDAV has username and ca-file. See rqctl manual stores.
    Check {
        /// Directory, or a URL like `s3://BUCKET/PREFIX?endpoint=URL` [default: the cluster's archive, or the profile's
        /// store]
        #[arg(value_hint = ValueHint::DirPath)]
        url: Option<String>,
    },
}

/// The arguments of `rqctl archive serve`.
#[derive(Args, Clone, Debug)]
pub struct ArchiveServe {
    /// The archive.
    #[command(flatten)]
    pub archive: ArchiveUrl,
    /// Restore point to serve: a time like 2026-11-20T10:00Z or "10m ago", a Raft index, an ID like tx5012, or a hold
    #[arg(long, value_name = "POINT", default_value = "latest")]
    pub at: RecoveryTarget,
    /// Address to listen on. Clients need the password that is printed, or that --password-file or `RQ_PASSWORD` supplies
    #[arg(long, value_name = "IP:PORT", default_value = "127.0.0.1:4011")]
    pub listen: SocketAddr,
    /// Path of rqd [default: next to this program, or in PATH]
    #[arg(long, value_name = "FILE", value_hint = ValueHint::ExecutablePath)]
    pub rqd: Option<PathBuf>,
}

/// The arguments of `rqctl archive watch`.
#[derive(Args, Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub struct ArchiveWatch {
    /// Database file or directory. Applications need WAL mode, and a busy timeout because checkpoints lock briefly
    #[arg(value_hint = ValueHint::AnyPath)]
    pub path: PathBuf,
    /// Archive location: a directory, or a URL like `s3://BUCKET/PREFIX`
    #[arg(value_hint = ValueHint::DirPath)]
    pub url: String,
    /// Command to run while archiving; implies --restore
    #[arg(last = true, conflicts_with = "once")]
    pub command: Vec<OsString>,
    /// Archive only the databases that match, like `*.db` or `tenants/**/main.db`; may be repeated
    #[arg(long, value_name = "GLOB", value_parser = pattern)]
    pub pattern: Vec<String>,
    /// Accept that the databases behind the symbolic links that match are not archived; may be repeated
    #[arg(long, value_name = "GLOB", value_parser = pattern)]
    pub skip_link: Vec<String>,
    /// Accept that the files that match are not archived, such as an encrypted database; may be repeated
    #[arg(long, value_name = "GLOB", value_parser = pattern)]
    pub skip_file: Vec<String>,
    /// First restore every database that is archived but missing
    #[arg(long)]
    pub restore: bool,
    /// What to do at the start if the archive has commits that a database lacks, as on an old volume
    /// [default: restore if there is a command; otherwise archive only the other databases]
    #[arg(long, value_name = "ACTION")]
    pub if_stale: Option<StaleAction>,
    /// If another watcher is running on this volume, run the command at once, and archive when that watcher has exited
    #[arg(long, conflicts_with = "once")]
    pub overlap: bool,
    /// Switch databases to WAL mode
    #[arg(long)]
    pub enable_wal: bool,
    /// Serve Prometheus metrics for each database at /metrics, without authentication
    #[arg(long, value_name = "IP:PORT", conflicts_with = "once")]
    pub metrics_addr: Option<SocketAddr>,
    /// Request this URL every minute while all is well [default: `RQ_HEARTBEAT_URL`, which keeps it out of ps]
    #[arg(long, value_name = "URL")]
    pub heartbeat_url: Option<String>,
    /// Encrypt to this age public key, or to the keys in this file; may be repeated. Requires --identity
    /// [default: the profile's recipients]
    #[arg(long, value_name = "RECIPIENT", value_delimiter = ',')]
    pub encrypt_to: Vec<String>,
    /// Archive in plain text, although the profile has recipients
    #[arg(long, conflicts_with = "encrypt_to")]
    pub no_encrypt: bool,
    /// Archive the changes since the last run and exit, without pruning or restore tests
    #[arg(long)]
    pub once: bool,
    /// Interval between restore points while the database changes
    #[arg(long, value_name = "TIME", default_value = "1s", value_parser = duration)]
    pub interval: Duration,
    /// Intervals between level 2 files, level 3 files, and snapshots
    #[arg(long, value_name = "TIMES", default_value = Tiers::LEVELS)]
    pub levels: Tiers,
    /// Retention for all restore points, for level 2, and for level 3 and snapshots
    #[arg(long, value_name = "TIMES", default_value = Tiers::KEEP, value_parser = keep_tiers)]
    pub keep: Retention<Tiers>,
    /// Interval between restore tests, which restore and check the newest restore point
    #[arg(long, value_name = "TIME", default_value = "6h", value_parser = duration)]
    pub proof_interval: Duration,
}

/// The value of `--if-stale`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum StaleAction {
    /// Let the database supersede the archived commits, and print the command that restores them
    Warn,
    /// If the database is only behind, set it aside and restore it; otherwise exit with code 11. Implies --restore
    Restore,
    /// Exit with code 11
    Fail,
}

impl ArchiveWatch {
    /// Whether missing databases are restored first.
    pub(crate) fn restores(&self) -> bool {
        self.restore || self.if_stale == Some(StaleAction::Restore) || !self.command.is_empty()
    }

    /// What is done about stale databases before archiving begins; `None` leaves them to the watcher.
    pub(crate) fn stale_action(&self) -> Option<StaleAction> {
        match self.if_stale {
            None | Some(StaleAction::Warn) if self.command.is_empty() => None,
            None => Some(StaleAction::Restore),
            given => given,
        }
    }
}

/// Parses the value of `--pattern`.
fn pattern(text: &str) -> Result<String, String> {
    if !matches!(text, "*" | "**") {
        rq_mount_protocol::patterns::check_pattern(text)?;
    }
    Ok(text.to_owned())
}

/// Parses the store of a profile. Paths are made absolute.
///
/// # Errors
/// The URL or one of its parameters is invalid.
pub fn parse_store(text: &str) -> Result<String, String> {
    match rq_blob::with_absolute_paths(text) {
        Some(checked) => checked,
        None if text.trim_start().starts_with('{') => Err(rq_blob::OpenError::Scheme),
        None => rq_blob::BlobStore::open(text).map(|directory| directory.to_string()),
    }
    .map_err(|error| error.to_string())
}
