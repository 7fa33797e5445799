//! Arguments of the `backup`, `restore` and `boot` commands.

use std::{path::PathBuf, time::Duration};

use clap::{
    Args, Subcommand, ValueEnum, ValueHint,
    builder::{PossibleValue, PossibleValuesParser, TypedValueParser},
};
use rq_blob::codec::Compression;
use rq_command::{Location, cli::CronOptions};
use rq_terminal::settings::{ForeignKeysFlag, duration};
use serde::{Deserialize, Serialize};

use super::{
    retention::{Retention, keep_within},
    target::RecoveryTarget,
};

/// The arguments of `rqctl backup`.
#[derive(Clone, Debug, Subcommand)]
pub enum Backup {
    /// Back up the database to a file, a directory or an object store
    ///
    /// The backup is checked and then stored atomically: the destination is never partly written. Only its owner can
    /// read it, unless --file-mode is set. A manifest next to it, NAME.manifest.json, describes it for the other commands.
    ///
    /// A compressed, encrypted or remote backup is checked in the temporary directory (`TMPDIR`), which needs free space
    /// for the unencrypted database. Without that space, the backup is made unchecked, with a warning.
    ///
    /// An empty database is not added to the backups of another cluster (exit code 11), because that usually means that
    /// a node has lost its disk. The temporary files of a killed run are removed by the next one.
    ///
    /// For cron, combine --quiet, --max-age, --retries and --lock; see rqctl manual backups. The command of
    /// --on-success gets the path of the new or recent backup in `RQ_BACKUP`.
    ///
    /// Object store credentials come from the environment: `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY`, `AWS_REGION`,
    /// and `AWS_ENDPOINT_URL` for S3-compatible stores; `GOOGLE_APPLICATION_CREDENTIALS`; `AZURE_STORAGE_ACCOUNT_NAME`
    /// and `AZURE_STORAGE_ACCOUNT_KEY`. Otherwise they come from `~/.aws` (with `AWS_PROFILE`), or from the machine's
    /// role. A URL can have parameters such as `?endpoint=URL&region=NAME`; see rqctl manual stores.
    Create(BackupCreate),
    /// List the backups in a directory, oldest first
    List {
        /// Directory, or a URL like `s3://BUCKET/PREFIX/`
        #[arg(value_name = "DIR", value_hint = ValueHint::DirPath)]
        place: Location,
    },
    /// Show a backup's metadata
    Show {
        /// Backup file or URL, or a directory to use its newest backup
        #[arg(value_name = "BACKUP", value_hint = ValueHint::FilePath)]
        copy: Location,
    },
    /// Check a backup's checksum and integrity; exits with code 8 if it is damaged
    ///
    /// The size and SHA-256 must match the manifest, if there is one, and the database must pass SQLite's integrity
    /// check, including indexes and constraints. A SQL dump is run first. Downloads and decompression use the temporary
    /// directory (`TMPDIR`).
    Verify {
        /// Backup file or URL, or a directory to use its newest backup
        #[arg(value_name = "BACKUP", value_hint = ValueHint::FilePath)]
        copy: Location,
        /// Verify this many randomly chosen backups of a directory instead of the newest
        #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u16).range(1..))]
        sample: Option<u16>,
        /// Verify every backup of a directory, and report those that are missing
        #[arg(long, conflicts_with = "sample")]
        all: bool,
        /// Exit with code 8 if the backup, or a directory's newest, is older than this, like 26h
        #[arg(long, value_name = "TIME", value_parser = duration)]
        fail_older_than: Option<Duration>,
    },
    /// Remove old backups according to retention rules
    ///
    /// A backup is kept if any rule keeps it. Periods are in UTC, and the newest backup of each is kept. The
    /// rules apply separately to each cluster. Each cluster's most advanced backup, pinned backups, and files without a
    /// manifest are never removed. If all rules are 0, nothing is removed.
    Prune(BackupPrune),
    /// Protect a backup from pruning, by rqctl and by automatic backups
    Pin {
        /// Backup file or URL, or a directory to use its newest backup
        #[arg(value_name = "BACKUP", value_hint = ValueHint::FilePath)]
        copy: Location,
    },
    /// Let a pinned backup be pruned again
    Unpin {
        /// Backup file or URL, or a directory to use its newest backup
        #[arg(value_name = "BACKUP", value_hint = ValueHint::FilePath)]
        copy: Location,
    },
    /// Test a restore in a temporary node; exits with code 8 if a check fails
    ///
    /// The node listens only on loopback, accepts no other clients, and is removed afterwards. It needs up to three
    /// times the size of the database in the temporary directory (`TMPDIR`).
    Drill(BackupDrill),
    /// Create a key pair for encrypted backups and archives, and print the public key
    ///
    /// The file has the format of age-keygen. Encrypt with --encrypt-to and the public key; decrypt with --identity FILE.
    Keygen {
        /// New file for the private key
        #[arg(value_hint = ValueHint::FilePath)]
        file: PathBuf,
    },
}

/// The arguments of `rqctl backup create`.
#[derive(Args, Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent switch")]
pub struct BackupCreate {
    /// File, URL (`s3://BUCKET/NAME`, `gs://BUCKET/NAME`, `az://CONTAINER/NAME`, `sftp://HOST/PATH`,
    /// `webdavs://HOST/PATH`), or - for standard output. For a
    /// directory, or a name that ends in /, the file is named after the current time
    #[arg(value_hint = ValueHint::FilePath)]
    pub destination: Location,
    /// Backup format
    #[arg(long, value_enum, default_value_t)]
    pub format: BackupFileFormat,
    /// Omit free pages to make the file smaller; requires --format=sqlite
    #[arg(long)]
    pub vacuum: bool,
    /// Compress the backup; gzip if no format is given [default: by file extension, .gz or .zst]
    #[arg(long, value_parser = compression_parser(), value_name = "FORMAT", num_args = 0..=1, require_equals = true)]
    pub compress: Option<Option<Compression>>,
    /// Encrypt to this age public key, or to the keys in this file; may be repeated. Other commands decrypt with --identity
    /// [default: the profile's recipients]
    #[arg(long, value_name = "RECIPIENT", value_delimiter = ',')]
    pub encrypt_to: Vec<String>,
    /// Write plain text, although the profile has recipients, or the other backups there are encrypted
    #[arg(long, conflicts_with = "encrypt_to")]
    pub no_encrypt: bool,
    /// Back up only these comma-separated tables; requires --format=sql
    #[arg(long, value_delimiter = ',', value_name = "TABLES")]
    pub tables: Vec<String>,
    /// Leave out this table, with its indexes and triggers; may be repeated. The backup is marked as partial
    #[arg(long, value_name = "TABLE", conflicts_with = "tables")]
    pub exclude_table: Vec<String>,
    /// Leave out the rows of this table, but keep its definition; may be repeated. The backup is marked as partial
    #[arg(long, value_name = "TABLE", conflicts_with = "tables")]
    pub exclude_rows: Vec<String>,
    /// Keep this search index in a partial backup, although it may have the text of excluded rows; may be repeated
    #[arg(long, value_name = "TABLE", conflicts_with = "tables")]
    pub keep_index: Vec<String>,
    /// Permissions of a local backup and its manifest, in octal, like 640 [default: 600]
    #[arg(long, value_name = "MODE", value_parser = file_mode)]
    pub file_mode: Option<u32>,
    /// Store at most this much per second on average, like 10MB
    #[arg(long, value_name = "SIZE", value_parser = rate)]
    pub limit_rate: Option<u64>,
    /// Back up this node's data, which may be out of date [default: the leader's]
    #[arg(long, value_name = "NAME")]
    pub node: Option<String>,
    /// Overwrite an existing file; another cluster's or a more advanced backup is kept under another name. For a
    /// directory: accept an empty database, or a new cluster as the successor of the previous one
    #[arg(long)]
    pub force: bool,
    /// Skip SQLite's integrity check, the slowest step; the size and checksum are still checked
    #[arg(long)]
    pub no_check: bool,
    /// Do nothing if a backup with the same --tables, exclusions and --encrypt-to is newer than this
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub max_age: Option<Duration>,
    /// Retry transient failures this many times, after 1 s, 2 s, 4 s and so on, up to 5 minutes
    #[arg(long, value_name = "NUMBER", default_value_t = 0)]
    pub retries: u32,
    /// The lock, the metrics and the hooks.
    #[command(flatten)]
    pub cron: CronOptions,
    /// Whether the dump is an extract of the tables, which a restore saves for its undo.
    #[arg(skip)]
    pub is_extract: bool,
}

/// The arguments of `rqctl backup prune`.
#[derive(Args, Clone, Debug)]
#[command(group = clap::ArgGroup::new("rules").required(true).multiple(true))]
pub struct BackupPrune {
    /// Directory, or a URL like `s3://BUCKET/PREFIX/`
    #[arg(value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub place: Location,
    /// Keep this many of the newest backups
    #[arg(long, value_name = "NUMBER", group = "rules")]
    pub keep_last: Option<usize>,
    /// Keep one backup per hour, for this many hours that have backups
    #[arg(long, value_name = "NUMBER", group = "rules")]
    pub keep_hourly: Option<usize>,
    /// Keep one backup per day, for this many days that have backups
    #[arg(long, value_name = "NUMBER", group = "rules")]
    pub keep_daily: Option<usize>,
    /// Keep one backup per week, for this many weeks that have backups
    #[arg(long, value_name = "NUMBER", group = "rules")]
    pub keep_weekly: Option<usize>,
    /// Keep one backup per month, for this many months that have backups
    #[arg(long, value_name = "NUMBER", group = "rules")]
    pub keep_monthly: Option<usize>,
    /// Keep one backup per year, for this many years that have backups
    #[arg(long, value_name = "NUMBER", group = "rules")]
    pub keep_yearly: Option<usize>,
    /// Keep all backups from this long before the newest one, like 90min, 36h, 7d or 6mo
    #[arg(long, value_name = "TIME", value_parser = keep_within, group = "rules")]
    pub keep_within: Option<Retention<Duration>>,
}

/// The arguments of `rqctl backup drill`.
#[derive(Args, Clone, Debug)]
pub struct BackupDrill {
    /// Backup or archive, as for `restore run`, or a directory to use its newest backup
    #[arg(value_hint = ValueHint::FilePath)]
    pub source: Location,
    /// Use the newest backup or restore point at or before this time, as for `restore run`
    #[arg(long, alias = "time", value_name = "TIME")]
    pub at: Option<RecoveryTarget>,
    /// File of queries that must each return one true value, like SELECT count(*) > 1000 FROM users;
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub check: Option<PathBuf>,
    /// Exit with code 8 if the backup or restore point is older than this, like 26h
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub fail_older_than: Option<Duration>,
    /// SQLite extensions for the temporary node, as for rqd -extensions-path
    #[arg(long, value_name = "PATHS", value_hint = ValueHint::AnyPath)]
    pub extensions_path: Option<String>,
    /// Path of rqd [default: next to this program, or in PATH]
    #[arg(long, value_name = "FILE", value_hint = ValueHint::ExecutablePath)]
    pub rqd: Option<PathBuf>,
}

/// The format of a backup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum BackupFileFormat {
    /// SQLite file, as stored on the node
    #[default]
    Sqlite,
    /// SQLite file in rollback-journal mode, for read-only programs
    Delete,
    /// SQL dump
    Sql,
}

/// Parses the value of `--compress`.
fn compression_parser() -> impl TypedValueParser<Value = Compression> {
    let names = PossibleValuesParser::new([
        PossibleValue::new("gzip").help("Most widely supported"),
        PossibleValue::new("zstd").help("Faster and smaller; not supported by rqlite"),
        PossibleValue::new("none").help("No compression, regardless of the file extension"),
    ]);
    names.try_map(|name| serde_json::from_value::<Compression>(name.into()))
}

/// The arguments of `rqctl restore`.
#[derive(Clone, Debug, Subcommand)]
pub enum Restore {
    /// Show what a restore would change, without changing anything
    Plan(RestoreFrom),
    /// Replace the database on all nodes with a backup, or with a restore point (point-in-time recovery)
    ///
    /// The current data is first kept, as a restore point or as a backup in `~/.local/state/rq/undo`, and the command
    /// that undoes the restore is printed.
    Run(RestoreFrom),
}

/// The arguments of `restore plan` and `restore run`.
#[derive(Args, Clone, Debug)]
pub struct RestoreFrom {
    /// SQLite file or SQL dump (a path or URL, optionally compressed with gzip or zstd), a directory to use its newest
    /// backup, or an archive to use its newest restore point. Encrypted data is read with --identity
    #[arg(value_hint = ValueHint::FilePath)]
    pub source: Location,
    /// Use the newest backup or restore point at or before this time, like 2026-11-20T10:00Z or "10 minutes ago". For an
    /// archive, also a Raft index, an ID like tx5012, or the name of a hold
    #[arg(long, alias = "time", value_name = "TIME")]
    pub at: Option<RecoveryTarget>,
    /// Restore only this table, with its indexes and triggers, and leave the others alone; may be repeated
    #[arg(long = "table", value_name = "NAME", conflicts_with_all = ["to", "if_missing"])]
    pub tables: Vec<String>,
    /// Restore the table under this new name, without its triggers
    #[arg(long = "as", value_name = "NAME", requires = "tables")]
    pub new_name: Option<String>,
    /// Restore into this new file instead of the cluster; an interrupted restore from an archive resumes. For the
    /// archives of a watched directory, the directory to restore all databases into
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub to: Option<PathBuf>,
    /// Skip SQLite's integrity check of that file, the slowest step; the checksum is still checked
    #[arg(long, requires = "to")]
    pub no_check: bool,
    /// Do nothing if the file of --to exists, or if the cluster's database has data
    #[arg(long)]
    pub if_missing: bool,
    /// Exit with code 0 if the source is missing or empty; data that rq cannot read is an error
    #[arg(long)]
    pub if_backup_exists: bool,
    /// Whether a restore of tables is refused if it would leave new orphans.
    #[command(flatten)]
    pub fk: ForeignKeysFlag,
}

/// Parses the value of `--file-mode`.
fn file_mode(text: &str) -> Result<u32, &'static str> {
    let mode = u32::from_str_radix(text, 8).ok().filter(|mode| (0o400..=0o777).contains(mode));
    mode.ok_or("expected an octal mode that lets the owner read, like 640")
}

/// Parses the value of `--limit-rate`.
fn rate(text: &str) -> Result<u64, &'static str> {
    let bytes =
        rq_text::size::parse(text.trim_end_matches("/s")).ok().filter(|bytes| *bytes >= 50_000);
    bytes.ok_or("expected at least 50kB per second, like 500kB or 10MiB")
}

/// The arguments of `rqctl boot`.
#[derive(Args, Clone, Debug)]
pub struct Boot {
    /// SQLite file or SQL dump (a path or URL, optionally compressed with gzip or zstd), a directory to use its newest backup, or an
    /// archive to use its newest restore point
    #[arg(value_hint = ValueHint::FilePath)]
    pub file: Location,
    /// Use the newest backup or restore point at or before this time, as for `restore run`
    #[arg(long, value_name = "TIME")]
    pub at: Option<RecoveryTarget>,
}
