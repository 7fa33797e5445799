//! Reads the JSON files that configure backups and the restore of a new cluster.
//!
//! References to environment variables are replaced before the text is parsed, so put a secret that contains a `$` into
//! a variable. [`rq_text::json`] has the rules for keys.
//!
//! | key | for | meaning |
//! |---|---|---|
//! | `version` | both | 1 |
//! | `type`, `sub` | both | where backups are stored; see below |
//! | `interval` | backup | the time between backups, as `"5m"`, or in nanoseconds if at least a second |
//! | `vacuum` | backup | `true` leaves free pages out |
//! | `no_compress` | backup | `true` stores the database file without gzip compression |
//! | `timestamp` | both | `true` puts the time before each backup's name; the newest is restored |
//! | `keep`, `keep_hourly`, `keep_daily`, `keep_weekly`, `keep_monthly`, `keep_yearly`, `keep_within` | backup | retention, as in [`Keep`]; default: keep all |
//! | `verify` | backup | `true` runs SQLite's integrity check on each backup, then reads it back and compares |
//! | `timeout` | restore | the timeout of the whole download; by default, only a download that stalls for 30 s fails |
//! | `continue_on_failure` | restore | `true` starts the node without data if the download fails |
//!
//! The keys of `sub` depend on `type`:
//!
//! | `type` | `sub` |
//! |---|---|
//! | `s3` | `access_key_id`, `secret_access_key`, `region`, `bucket`, `path`, `endpoint`, `force_path_style`, `server_side_encryption`, `sse_kms_key_id`, `storage_class`, `profile`, `ca_file` |
//! | `gcs` | `bucket`, `name`, `credentials_path`, `kms_key_name`, `endpoint`, `ca_file` |
//! | `azure` | `account`, `access_key`, `container`, `name`, `endpoint`, `ca_file` |
//! | `sftp` | `url`, `name`, `key_path`, `ssh_config` |
//! | `webdav` | `url`, `name`, `username`, `password`, `ca_file` |
//! | `file` | `dir`, `name` |
//!
//! What the file leaves out comes from the environment or the provider's own files; see [`StoreSettings`].

use std::time::Duration;

use rq_blob::{
    BlobStore, OpenError, Provider, Secret, StoreSettings,
    encryption::{Identities, Recipients},
};
use rq_text::{
    duration::{GoDuration, ambiguous_minutes},
    json::{Document, UnknownKey},
};
use serde::{
    Deserialize,
    de::{DeserializeOwned, IgnoredAny},
};
use serde_json::Value;

use crate::{destination::Destination, error::ConfigError, keep::Keep};

/// The newest supported version of the files.
const NEWEST_VERSION: i64 = 1;

/// Unless it has a timeout of its own, a download fails after this long without progress.
pub(crate) const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// How long a failing request of a backup is retried. Its signature expires after a few minutes.
const BACKUP_RETRY_TIMEOUT: Duration = Duration::from_secs(180);

/// Keys that are accepted without effect. One file may serve for both backup and restore, and rqlite needs `project_id`.
const UNUSED_KEYS: &[&str] = &[
    "interval",
    "vacuum",
    "no_compress",
    "keep",
    "keep_hourly",
    "keep_daily",
    "keep_weekly",
    "keep_monthly",
    "keep_yearly",
    "keep_within",
    "verify",
    "timeout",
    "continue_on_failure",
    "sub.project_id",
];

/// The configuration of automatic backups (`-auto-backup`).
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a key of the file")]
pub struct BackupConfig {
    /// The time between two backups.
    pub(crate) interval: Duration,
    /// Whether the copy is rebuilt without free pages.
    pub(crate) vacuum: bool,
    /// Whether it is compressed with gzip.
    pub(crate) compress: bool,
    /// Whether the name of each backup begins with its time.
    pub(crate) timestamp: bool,
    /// The retention of timestamped backups; `None` keeps all.
    pub(crate) keep: Option<Keep>,
    /// Whether each backup is checked, read back and compared.
    pub(crate) verify: bool,
    /// Where backups are stored.
    pub(crate) store: Destination,
    /// The keys to which backups are encrypted. The file does not set them.
    pub recipients: Recipients,
    /// Why the configured retention is ambiguous. All backups are then kept.
    pub retention_problem: Option<String>,
}

/// The configuration of the backup that a new cluster starts with (`-auto-restore`).
#[derive(Debug)]
pub struct RestoreConfig {
    /// How long the download may take; `None` for as long as it makes progress.
    pub(crate) timeout: Option<Duration>,
    /// Whether to restore the newest timestamped backup.
    pub(crate) timestamp: bool,
    /// Where the backup is stored.
    pub(crate) store: Destination,
    /// The keys with which the backup is decrypted. The file does not set them.
    pub identities: Identities,
    /// Whether the node starts without data if the download fails.
    pub continue_on_failure: bool,
    /// A warning if the timeout lacks its unit.
    pub timeout_warning: Option<String>,
}

/// The JSON keys of the `-auto-backup` configuration file.
#[derive(Default, Deserialize)]
#[serde(default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a key of the file")]
struct BackupKeys {
    version: i64,
    #[serde(rename = "type")]
    kind: String,
    interval: GoDuration,
    vacuum: bool,
    no_compress: bool,
    timestamp: bool,
    keep: usize,
    keep_hourly: usize,
    keep_daily: usize,
    keep_weekly: usize,
    keep_monthly: usize,
    keep_yearly: usize,
    keep_within: Option<GoDuration>,
    verify: bool,
    /// Read by [`read_sub`] once the type is known.
    sub: IgnoredAny,
}

/// The `keep_within` key as the user has spelled it.
#[derive(Default, Deserialize)]
#[serde(default)]
struct RetentionText {
    keep_within: String,
}

/// The durations of both files as the user has written them, which may be as numbers.
#[derive(Default, Deserialize)]
#[serde(default)]
struct DurationValues {
    interval: Value,
    keep_within: Value,
    timeout: Value,
}

/// The keys of the restore file.
#[derive(Default, Deserialize)]
#[serde(default)]
struct RestoreKeys {
    version: i64,
    #[serde(rename = "type")]
    kind: String,
    timestamp: bool,
    timeout: Option<GoDuration>,
    continue_on_failure: bool,
    /// Read by [`read_sub`] once the type is known.
    sub: IgnoredAny,
}

/// The `type` key alone.
#[derive(Default, Deserialize)]
#[serde(default)]
struct TypeKey {
    #[serde(rename = "type")]
    kind: String,
}

/// The `sub` key alone.
#[derive(Deserialize)]
struct SubKey<Sub> {
    sub: Sub,
}

/// `sub` for S3 and S3-compatible stores.
#[derive(Default, Deserialize)]
#[serde(default)]
struct S3Keys {
    access_key_id: Secret,
    secret_access_key: Secret,
    region: String,
    bucket: String,
    path: String,
    endpoint: String,
    force_path_style: Option<bool>,
    profile: String,
    ca_file: String,
    server_side_encryption: String,
    sse_kms_key_id: String,
    storage_class: String,
}

/// `sub` for Google Cloud Storage.
#[derive(Default, Deserialize)]
#[serde(default)]
struct GcsKeys {
    bucket: String,
    name: String,
    credentials_path: String,
    kms_key_name: String,
    ca_file: String,
    endpoint: String,
}

/// `sub` for Azure Blob Storage.
#[derive(Default, Deserialize)]
#[serde(default)]
struct AzureKeys {
    account: String,
    access_key: Secret,
    container: String,
    ca_file: String,
    name: String,
    endpoint: String,
}

/// `sub` for an SFTP or WebDAV server.
#[derive(Default, Deserialize)]
#[serde(default)]
struct FileServerKeys {
    url: String,
    name: String,
    key_path: String,
    ssh_config: String,
    username: String,
    password: Secret,
    ca_file: String,
}

/// `sub` for a local directory.
#[derive(Default, Deserialize)]
#[serde(default)]
struct DirectoryKeys {
    dir: String,
    name: String,
}

impl BackupConfig {
    /// Parses the file's text. A local directory is created and checked for write access. `variable` looks up
    /// environment variables.
    ///
    /// # Errors
    /// The configuration is invalid.
    pub fn read(
        text: &str,
        variable: impl Fn(&str) -> Option<String>,
    ) -> Result<Self, ConfigError> {
        Self::parse(text, variable, Destination::writable_directory)
    }

    /// Like [`Self::read`], but checks the access to a local directory without creating anything.
    ///
    /// # Errors
    /// The configuration is invalid, or the directory is not writable.
    pub fn check(
        text: &str,
        variable: impl Fn(&str) -> Option<String>,
    ) -> Result<Self, ConfigError> {
        Self::parse(text, variable, Destination::permitted_directory)
    }

    /// Like [`Self::read`], but does not access a local directory. [`Backups`](crate::Backups)
    /// creates the directory, and reports a failure in its status.
    ///
    /// # Errors
    /// The configuration is invalid.
    pub fn read_without_access(
        text: &str,
        variable: impl Fn(&str) -> Option<String>,
    ) -> Result<Self, ConfigError> {
        Self::parse(text, variable, Destination::directory)
    }

    fn parse(
        text: &str,
        variable: impl Fn(&str) -> Option<String>,
        directory: fn(&str, String) -> Result<Destination, ConfigError>,
    ) -> Result<Self, ConfigError> {
        let document = Document::parse_expanded(text, variable)?;
        let keys: BackupKeys = read_keys(&document)?;
        check_version(keys.version)?;
        check_units(&document)?;
        let BackupKeys { keep: last, keep_daily: daily, keep_weekly: weekly, .. } = keys;
        let within = keys
            .keep_within
            .map_or(Some(Duration::ZERO), GoDuration::positive)
            .ok_or(ConfigError::Interval("keep_within"))?;
        let keep = Some(Keep {
            last,
            daily,
            weekly,
            monthly: keys.keep_monthly,
            hourly: keys.keep_hourly,
            yearly: keys.keep_yearly,
            within,
        })
        .filter(|keep| *keep != Keep::default());
        if keep.is_some() && !keys.timestamp {
            return Err(ConfigError::KeepWithoutTimestamp);
        }
        let interval = keys.interval.positive().ok_or(ConfigError::Interval("interval"))?;
        let store = match keys.kind.as_str() {
            "file" => {
                let DirectoryKeys { dir, name } = read_sub(&document)?;
                directory(&dir, name)?
            }
            kind => object_store(kind, &document, BACKUP_RETRY_TIMEOUT)?,
        };
        let BackupKeys { vacuum, timestamp, verify, .. } = keys;
        store.refuse_reserved_name(timestamp)?;
        if verify && let Some(class) = store.cold_storage_class() {
            return Err(OpenError::Setting(format!(
                "verify cannot read a backup in the storage class {class}"
            ))
            .into());
        }
        let compress = !keys.no_compress;
        let recipients = Recipients::default();
        let retention_problem = retention_problem(&document);
        let keep = if retention_problem.is_some() { None } else { keep };
        Ok(Self {
            interval,
            vacuum,
            compress,
            timestamp,
            keep,
            verify,
            store,
            recipients,
            retention_problem,
        })
    }

    /// The destination, for display.
    pub fn destination(&self) -> String {
        self.store.to_string()
    }
}

fn retention_problem(document: &Document) -> Option<String> {
    let text = document.read::<RetentionText>().ok()?.value;
    ambiguous_minutes("keep_within", &text.keep_within)
}

/// Refuses the durations of a backup that lack their unit.
fn check_units(document: &Document) -> Result<(), ConfigError> {
    let values = document.read::<DurationValues>()?.value;
    let problem = missing_unit("keep_within", &values.keep_within, "d")
        .or_else(|| missing_unit("interval", &values.interval, "s"));
    problem.map_or(Ok(()), |problem| Err(ConfigError::MissingUnit(problem)))
}

/// Describes a duration that is a number of nanoseconds below one second. The advice has `unit`.
fn missing_unit(key: &str, value: &Value, unit: &str) -> Option<String> {
    const SECOND_NANOSECONDS: f64 = 1e9;
    let number = value.as_f64()?;
    (number > 0.0 && number < SECOND_NANOSECONDS).then(|| {
        format!(r#""{key}": {value} has no unit, and so means nanoseconds; add a unit, as in "{value}{unit}""#)
    })
}

impl RestoreConfig {
    /// Parses the file's text. `variable` looks up environment variables.
    ///
    /// # Errors
    /// The configuration is invalid.
    pub fn read(
        text: &str,
        variable: impl Fn(&str) -> Option<String>,
    ) -> Result<Self, ConfigError> {
        let document = Document::parse_expanded(text, variable)?;
        let keys: RestoreKeys = read_keys(&document)?;
        check_version(keys.version)?;
        let timeout =
            keys.timeout.map(|time| time.positive().ok_or(ConfigError::Interval("timeout")));
        let timeout = timeout.transpose()?;
        let store = match keys.kind.as_str() {
            "file" => {
                let DirectoryKeys { dir, name } = read_sub(&document)?;
                Destination::directory(&dir, name)?
            }
            // A third, so that the store's own error arrives before the overall timeout.
            kind => object_store(kind, &document, timeout.unwrap_or(STALL_TIMEOUT) / 3)?,
        };
        let RestoreKeys { timestamp, continue_on_failure, .. } = keys;
        let identities = Identities::default();
        // Only a warning, because a node with data never uses the timeout, and must still start.
        let values = document.read::<DurationValues>()?.value;
        let timeout_warning = missing_unit("timeout", &values.timeout, "s");
        Ok(Self { timeout, timestamp, store, identities, continue_on_failure, timeout_warning })
    }
}

fn check_version(version: i64) -> Result<(), ConfigError> {
    if version > NEWEST_VERSION { Err(ConfigError::Version) } else { Ok(()) }
}

fn object_store(
    kind: &str,
    document: &Document,
    retry_timeout: Duration,
) -> Result<Destination, ConfigError> {
    let none = StoreSettings::default();
    let (provider, name, bucket, settings) = match kind {
        "s3" => {
            let keys: S3Keys = read_sub(document)?;
            let settings = StoreSettings {
                // As in rqlite, an endpoint in the file is addressed by host unless the file says otherwise.
                force_path_style: keys
                    .force_path_style
                    .or((!keys.endpoint.is_empty()).then_some(false)),
                access_key_id: keys.access_key_id,
                secret_access_key: keys.secret_access_key,
                region: keys.region,
                endpoint: keys.endpoint,
                profile: keys.profile,
                ca_file: keys.ca_file,
                server_side_encryption: keys.server_side_encryption,
                sse_kms_key_id: keys.sse_kms_key_id,
                storage_class: keys.storage_class,
                ..none
            };
            (Provider::S3, required("path", keys.path)?, required("bucket", keys.bucket)?, settings)
        }
        "gcs" => {
            let GcsKeys { bucket, name, credentials_path, kms_key_name, ca_file, endpoint } =
                read_sub(document)?;
            let settings =
                StoreSettings { endpoint, ca_file, credentials_path, kms_key_name, ..none };
            (Provider::Gcs, required("name", name)?, required("bucket", bucket)?, settings)
        }
        "azure" => {
            let AzureKeys { account, access_key, container, ca_file, name, endpoint } =
                read_sub(document)?;
            let settings = StoreSettings { endpoint, ca_file, account, access_key, ..none };
            (Provider::Azure, required("name", name)?, required("container", container)?, settings)
        }
        "sftp" | "webdav" => return file_server(kind, read_sub(document)?),
        _ => return Err(ConfigError::Type),
    };
    Destination::bucket(BlobStore::bucket(provider, &bucket, &settings, retry_timeout)?, &name)
}

fn file_server(kind: &str, keys: FileServerKeys) -> Result<Destination, ConfigError> {
    let FileServerKeys { url, name, key_path, ssh_config, username, password, ca_file } = keys;
    let (url, name) = (required("url", url)?, required("name", name)?);
    if name.contains('/') {
        return Err(ConfigError::FileName(name));
    }
    let settings = StoreSettings {
        key_path,
        ssh_config,
        username,
        password,
        ca_file,
        ..StoreSettings::default()
    };
    let store = BlobStore::with_secrets(&url, settings).filter(|_| url.starts_with(kind));
    let other_scheme = || OpenError::Setting(format!("url must begin with {kind}://"));
    Destination::bucket(store.ok_or_else(other_scheme)??, &name)
}

/// Checks that the value of a key of `sub` is not empty.
fn required(key: &'static str, value: String) -> Result<String, ConfigError> {
    if matches!(&*value, "" | "/") { Err(ConfigError::Missing(key)) } else { Ok(value) }
}

/// Reads the top-level keys. Refuses all unknown keys, also those in `sub`, before any other check, because a misspelled
/// key may be the reason why another is missing.
fn read_keys<Keys: DeserializeOwned>(document: &Document) -> Result<Keys, ConfigError> {
    let mut parsed = document.read::<Keys>()?;
    let unknown_in_sub = match document.read::<TypeKey>()?.value.kind.as_str() {
        "s3" => unknown_sub_keys::<S3Keys>(document),
        "gcs" => unknown_sub_keys::<GcsKeys>(document),
        "azure" => unknown_sub_keys::<AzureKeys>(document),
        "sftp" | "webdav" => unknown_sub_keys::<FileServerKeys>(document),
        "file" => unknown_sub_keys::<DirectoryKeys>(document),
        _ => Vec::new(),
    };
    parsed.unknown_keys.extend(unknown_in_sub);
    Ok(parsed.allowing(UNUSED_KEYS).strict()?)
}

/// The unknown keys in `sub`. [`read_sub`] reports its other errors.
fn unknown_sub_keys<Sub: DeserializeOwned>(document: &Document) -> Vec<UnknownKey> {
    let Ok(parsed) = document.read::<SubKey<Sub>>() else { return Vec::new() };
    parsed.unknown_keys.into_iter().filter(UnknownKey::is_nested).collect()
}

fn read_sub<Sub: DeserializeOwned>(document: &Document) -> Result<Sub, ConfigError> {
    Ok(document.read::<SubKey<Sub>>()?.value.sub)
}
