//! Reads the JSON files that configure backups and the restore of a new cluster.
//!
//! References to environment variables are replaced before the text is parsed, so put a secret that contains a `$` into
//! a variable. Unknown keys are ignored, with a warning.
//!
//! | key | for | meaning |
//! |---|---|---|
//! | `version` | both | 1 |
//! | `type`, `sub` | both | where backups are, see below |
//! | `interval` | backup | the time between two, as `"5m"` or in nanoseconds |
//! | `vacuum` | backup | `true` leaves free pages out |
//! | `no_compress` | backup | `true` stores the database file as it is, instead of packed by gzip |
//! | `timestamp` | both | `true` puts the time before each backup's name; the newest is restored |
//! | `keep`, `keep_daily`, `keep_weekly` | backup | how many of these are kept, and of how many days and weeks the last one; all without them |
//! | `verify` | backup | `true` has SQLite look through each backup, reads it back and compares |
//! | `timeout` | restore | how long the download may take, `"30s"` without it |
//! | `continue_on_failure` | restore | `true` starts the node without data if the download fails |
//!
//! The keys of `sub` depend on `type`:
//!
//! | `type` | `sub` |
//! |---|---|
//! | `s3` | `access_key_id`, `secret_access_key`, `region`, `bucket`, `path`, `endpoint`, `force_path_style`, `server_side_encryption`, `sse_kms_key_id` |
//! | `gcs` | `bucket`, `name`, `credentials_path`, `endpoint` |
//! | `azure` | `account`, `access_key`, `container`, `name`, `endpoint` |
//! | `file` | `dir`, `name` |
//!
//! Without keys or a key file, the credentials come from the environment or the machine's role, as with the clouds' own
//! tools.

use std::{fmt, time::Duration};

use rq_text::{duration::GoDuration, expand};
use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Value, error::Category};

use crate::{error::ConfigError, keep::Keep, store::Store};

/// The newest version of the files that is known.
const NEWEST_VERSION: i64 = 1;

/// How long a download may take unless the file says otherwise.
const DOWNLOAD_TIMEOUT: GoDuration = GoDuration::from_seconds(30);

/// How long a failing request of a backup is retried. Its signature is valid for some minutes.
const BACKUP_PATIENCE: Duration = Duration::from_secs(180);

/// The keys of both files.
const KEYS: &str = "version type sub interval vacuum no_compress timestamp keep keep_daily keep_weekly verify timeout \
                    continue_on_failure";

/// The keys of `sub`, of all types.
const SUB_KEYS: &str = "access_key_id secret_access_key region bucket path endpoint force_path_style server_side_encryption \
                        sse_kms_key_id project_id name credentials_path account access_key container dir";

/// How backups are made, and where they go.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a key of the file")]
pub struct BackupConfig {
    /// The time between two backups.
    pub(crate) interval: Duration,
    /// Whether the copy is rebuilt without free pages.
    pub(crate) vacuum: bool,
    /// Whether it is compressed with gzip.
    pub(crate) compress: bool,
    /// Whether each backup has a name of its own, which begins with its time.
    pub(crate) timestamp: bool,
    /// Which of those are kept; `None` is all.
    pub(crate) keep: Option<Keep>,
    /// Whether each backup is checked, read back and compared.
    pub(crate) verify: bool,
    /// Where they go.
    pub(crate) store: Store,
}

/// Where a database comes from that a new cluster starts with.
#[derive(Debug)]
pub struct RestoreConfig {
    /// How long the download may take.
    pub(crate) timeout: Duration,
    /// Whether the newest backup with a time in its name is meant.
    pub(crate) timestamp: bool,
    /// Where it comes from.
    pub(crate) store: Store,
    /// Whether the node starts without it if it cannot be downloaded.
    pub continue_on_failure: bool,
}

/// The keys of both files but `sub`.
#[derive(Deserialize)]
#[serde(default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a key of the file")]
struct Keys {
    version: i64,
    #[serde(rename = "type")]
    kind: String,
    interval: Length,
    vacuum: bool,
    no_compress: bool,
    timestamp: bool,
    keep: usize,
    keep_daily: usize,
    keep_weekly: usize,
    verify: bool,
    timeout: Length,
    continue_on_failure: bool,
}

impl Default for Keys {
    fn default() -> Self {
        Self {
            version: 0,
            kind: String::new(),
            interval: Length::Nanoseconds(0.0),
            vacuum: false,
            no_compress: false,
            timestamp: false,
            keep: 0,
            keep_daily: 0,
            keep_weekly: 0,
            verify: false,
            timeout: Length::Text(DOWNLOAD_TIMEOUT.to_string()),
            continue_on_failure: false,
        }
    }
}

/// A length of time: `"5m"`, or a number of nanoseconds.
#[derive(Deserialize)]
#[serde(untagged)]
enum Length {
    Text(String),
    Nanoseconds(f64),
}

impl Length {
    fn positive(&self) -> Result<Duration, ConfigError> {
        let length = match self {
            Self::Text(text) => text.parse()?,
            #[expect(
                clippy::cast_possible_truncation,
                reason = "what does not fit becomes the longest there is"
            )]
            Self::Nanoseconds(number) => GoDuration::from_nanoseconds(*number as i64),
        };
        length.positive().ok_or(ConfigError::Interval)
    }
}

/// The destination alone.
#[derive(Deserialize)]
struct Destination<Sub> {
    sub: Sub,
}

/// `sub` for S3 and what speaks like it.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct S3 {
    pub(crate) access_key_id: Secret,
    pub(crate) secret_access_key: Secret,
    pub(crate) region: String,
    pub(crate) bucket: String,
    pub(crate) path: String,
    pub(crate) endpoint: String,
    pub(crate) force_path_style: bool,
    pub(crate) server_side_encryption: String,
    pub(crate) sse_kms_key_id: String,
}

/// `sub` for Google Cloud Storage. (`project_id`, which other programs ask for, is not needed to store objects.)
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Gcs {
    pub(crate) bucket: String,
    pub(crate) name: String,
    pub(crate) credentials_path: String,
    pub(crate) endpoint: String,
}

/// `sub` for Azure Blob Storage.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Azure {
    pub(crate) account: String,
    pub(crate) access_key: Secret,
    pub(crate) container: String,
    pub(crate) name: String,
    pub(crate) endpoint: String,
}

/// `sub` for a folder.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Folder {
    pub(crate) dir: String,
    pub(crate) name: String,
}

/// A text that is never shown.
#[derive(Default, Deserialize)]
pub(crate) struct Secret(pub(crate) String);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("(secret)")
    }
}

impl BackupConfig {
    /// Reads the file's text, and makes sure that a folder can be written to. `variable` knows the environment.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn read(
        text: &str,
        variable: impl Fn(&str) -> Option<String>,
    ) -> Result<Self, ConfigError> {
        let text = expand(text, variable);
        let keys = Keys::read(&text)?;
        let Keys { keep: last, keep_daily: daily, keep_weekly: weekly, .. } = keys;
        let keep = Some(Keep { last, daily, weekly }).filter(|keep| *keep != Keep::default());
        if keep.is_some() && !keys.timestamp {
            return Err(ConfigError::KeepsOne);
        }
        let interval = keys.interval.positive()?;
        let store = match keys.kind.as_str() {
            "file" => Store::folder(parse::<Destination<_>>(&text)?.sub)?,
            kind => object_store(kind, &text, BACKUP_PATIENCE)?,
        };
        let Keys { vacuum, timestamp, verify, .. } = keys;
        Ok(Self { interval, vacuum, compress: !keys.no_compress, timestamp, keep, verify, store })
    }

    /// Where backups go, for people to read.
    pub fn destination(&self) -> String {
        self.store.to_string()
    }
}

impl RestoreConfig {
    /// Reads the file's text. `variable` knows the environment.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn read(
        text: &str,
        variable: impl Fn(&str) -> Option<String>,
    ) -> Result<Self, ConfigError> {
        let text = expand(text, variable);
        let keys = Keys::read(&text)?;
        let timeout = keys.timeout.positive()?;
        let store = match keys.kind.as_str() {
            "file" => Store::existing_folder(parse::<Destination<_>>(&text)?.sub)?,
            // A third, so that the store's own error arrives before the overall timeout.
            kind => object_store(kind, &text, timeout / 3)?,
        };
        let Keys { timestamp, continue_on_failure, .. } = keys;
        Ok(Self { timeout, timestamp, store, continue_on_failure })
    }
}

impl Keys {
    fn read(text: &str) -> Result<Self, ConfigError> {
        let keys: Self = parse(text)?;
        for key in unknown_keys(&parse(text)?) {
            tracing::warn!(
                component = "uploader",
                "the key {key:?} is not known, and is ignored; see rqctl manual backups"
            );
        }
        if keys.version > NEWEST_VERSION { Err(ConfigError::Version) } else { Ok(keys) }
    }
}

/// Lists the keys that mean nothing here. Such a key may be a misspelt one that was to keep or protect backups.
fn unknown_keys(file: &Value) -> Vec<&str> {
    let objects = [(file, KEYS), (&file["sub"], SUB_KEYS)].into_iter();
    let unknown = objects.flat_map(|(object, known)| {
        let keys = object.as_object().into_iter().flat_map(|object| object.keys());
        keys.filter(move |key| !known.split(' ').any(|known| known == *key))
    });
    unknown.map(String::as_str).collect()
}

fn object_store(kind: &str, text: &str, patience: Duration) -> Result<Store, ConfigError> {
    match kind {
        "s3" => Store::s3(parse::<Destination<_>>(text)?.sub, patience),
        "gcs" => Store::gcs(&parse::<Destination<_>>(text)?.sub, patience),
        "azure" => Store::azure(parse::<Destination<_>>(text)?.sub, patience),
        _ => Err(ConfigError::Type),
    }
}

/// The library's own messages show the value that is wrong, and that may be a secret.
fn parse<T: DeserializeOwned>(text: &str) -> Result<T, ConfigError> {
    serde_json::from_str(text).map_err(|error| ConfigError::Json {
        problem: match error.classify() {
            Category::Data => "a value is missing or of the wrong type",
            Category::Io | Category::Syntax | Category::Eof => "this is not JSON",
        },
        line: error.line(),
        column: error.column(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn misspelt_keys_are_found() {
        let file = serde_json::json!({
            "vaccum": true, "timeout": 1, "continue_on_failure": true, "sub": { "sse_kms_key_id": "", "keep": 1 },
        });
        assert_eq!(unknown_keys(&file), ["vaccum", "keep"]);
    }
}
