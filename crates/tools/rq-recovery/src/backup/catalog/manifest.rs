//! The manifest: a small JSON file next to a backup that describes it.

use std::{collections::BTreeSet, fmt};

use jiff::Timestamp;
use rq_backup::BackupStamp;
pub(crate) use rq_blob::codec::Compression;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};
use serde_json::Value;

use crate::cli::{BackupCreate, BackupFileFormat};

/// The latest version that this program reads.
const VERSION: u64 = 4;

/// Describes a verified backup. Later versions may add keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Manifest {
    /// The format version: 1, or 2 if the backup is compressed with zstd, or 3 if it is encrypted, or 4 if
    /// it has exclusions.
    pub(crate) version: u64,
    /// When the backup started.
    #[serde(serialize_with = "to_text", deserialize_with = "from_text")]
    pub(crate) time: Timestamp,
    /// The index of the last log entry in the backup, if the server reported it.
    pub(crate) applied_index: Option<u64>,
    /// Whether a quorum confirmed that the backup has all acknowledged writes. Releases before 0.8.0 did not record this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) confirmed: Option<bool>,
    /// The backups that were in the directory before this one, although their time is later.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) follows: Vec<BackupStamp>,
    /// The source node: its ID if it was chosen with `--node`, otherwise its address.
    pub(crate) node: String,
    /// The cluster ID, if the server reported it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) cluster: Option<String>,
    /// The length of the file.
    pub(crate) bytes: u64,
    /// The SHA-256 of the file in hexadecimal.
    pub(crate) sha256: String,
    /// Its format after decompression.
    pub(crate) form: BackupFileFormat,
    /// Its compression.
    pub(crate) compression: Compression,
    /// The public keys to which it is encrypted, if it is. Its length and checksum are those of the encrypted file.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) recipients: Vec<String>,
    /// The tables of a partial backup; empty for a full one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) tables: Vec<String>,
    /// What was left out of a partial backup.
    #[serde(default, skip_serializing_if = "Exclusions::is_empty")]
    pub(crate) excluded: Exclusions,
    /// Whether the database has no tables. Earlier releases did not record this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) empty: Option<bool>,
    /// Whether the operator has accepted its cluster as the successor of the one that made earlier backups in the directory.
    /// Each later backup inherits this, so that pruning does not lose it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) successor: bool,
    /// Whether its node reported damage, so that it may have wrong values although it passes every check.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) damaged: bool,
    /// The program that wrote it.
    pub(crate) tool: String,
    /// While the backup is being replaced: the manifest of the new one. The file's content decides which applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) replacement: Option<Box<Self>>,
}

/// The tables that a backup lacks, and those whose rows it lacks. Both lists are sorted.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Exclusions {
    pub(crate) tables: Vec<String>,
    pub(crate) rows: Vec<String>,
}

impl Exclusions {
    pub(crate) fn of(args: &BackupCreate) -> Self {
        let sorted = |names: &[String]| BTreeSet::from_iter(names).into_iter().cloned().collect();
        Self { tables: sorted(&args.exclude_table), rows: sorted(&args.exclude_rows) }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.tables.is_empty() && self.rows.is_empty()
    }
}

impl fmt::Display for Exclusions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let tables = self.tables.iter().map(|name| format!("table {name}"));
        let rows = self.rows.iter().map(|name| format!("the rows of {name}"));
        write!(f, "without {}", tables.chain(rows).collect::<Vec<_>>().join(", "))
    }
}

impl Manifest {
    /// The format version of a backup with exclusions, which earlier programs must not count as a full one.
    pub(crate) const VERSION_WITH_EXCLUSIONS: u64 = 4;

    /// Whether the backup lacks tables or rows.
    pub(crate) fn is_partial(&self) -> bool {
        !self.tables.is_empty() || !self.excluded.is_empty()
    }

    /// The oldest format version that can describe a backup with this compression and encryption.
    pub(crate) fn version_for(compression: Compression, is_encrypted: bool) -> u64 {
        match compression {
            _ if is_encrypted => 3,
            Compression::Zstd => 2,
            Compression::None | Compression::Gzip => 1,
        }
    }

    /// Parses a manifest.
    ///
    /// # Errors
    /// The reason why it is unusable.
    pub(crate) fn read(text: &[u8]) -> Result<Self, String> {
        let unreadable = |error| format!("its manifest is damaged: {error}");
        let value: Value = serde_json::from_slice(text).map_err(unreadable)?;
        match value["version"].as_u64() {
            Some(version) if version > VERSION => {
                Err(format!("its manifest has version {version}, which requires a newer rqctl"))
            }
            _ => serde_json::from_value(value).map_err(unreadable),
        }
    }

    /// Serializes the manifest.
    pub(crate) fn text(&self) -> Vec<u8> {
        let value = serde_json::to_value(self).expect("a manifest has string keys");
        format!("{value:#}\n").into_bytes()
    }
}

fn to_text<S: Serializer>(time: &Timestamp, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(&super::time::whole_seconds(*time))
}

fn from_text<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Timestamp, D::Error> {
    String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_keys_are_ignored_and_newer_versions_rejected() {
        let text = r#"{"version": 1, "time": "2026-01-02T03:04:05Z", "applied_index": null, "node": "1", "bytes": 9, "sha256": "ab",
            "form": "sqlite", "compression": "gzip", "tool": "rqctl 9", "more": []}"#;
        let manifest = Manifest::read(text.as_bytes()).unwrap();
        assert_eq!((manifest.bytes, manifest.form), (9, BackupFileFormat::Sqlite));
        assert_eq!(Manifest::read(&manifest.text()).unwrap(), manifest);
        for (text, expected) in [
            (r#"{"version": 5}"#, "a newer rqctl"),
            (r#"{"version": 2}"#, "missing field"),
            ("{", "damaged"),
            ("[]", "damaged"),
        ] {
            let reason = Manifest::read(text.as_bytes()).unwrap_err();
            assert!(reason.contains(expected), "{reason}");
        }
    }
}
