//! The sections of `/status` about the archive, automatic backups and change data capture.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::history::LogPosition;

/// The archive that the node writes while it is the leader.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ArchiveDetails {
    /// The newest restore point, while this process writes the archive.
    pub txid: u64,
    /// Whether the store has accepted this process.
    pub access_verified: Option<bool>,
    /// Why the check of the store fails.
    pub access_error: Option<String>,
    /// For how long archiving has not advanced, if it is stalled.
    pub stalled_seconds: Option<u64>,
    /// For how long a restore test has not advanced, if it is stalled.
    pub restore_test_stalled_seconds: Option<u64>,
    /// The newest restore point, while the archive belongs to another cluster.
    pub foreign: Option<LogPosition>,
    /// Whether the operator has restored the cluster from that point.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub restored_from_foreign: bool,
    /// Set while the cluster wants the archive, and may not take it over.
    pub claim: Option<Claim>,
    /// Why it may not, or what endangers the ownership that it has.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ownership: Option<OwnershipNotice>,
    /// The last restore test.
    pub proof: ProofDetails,
}

/// A problem with the ownership of an archive.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct OwnershipNotice {
    /// What is wrong.
    pub problem: String,
    /// What to do.
    pub remedy: String,
}

/// The last restore test of an archive.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ProofDetails {
    /// The last restore point that passed.
    pub txid: Option<u64>,
    /// When the last attempt ended.
    pub ended: Option<Timestamp>,
    /// Set if the last attempt could only verify checksums.
    pub checksums_only: Option<ChecksumTest>,
}

/// The verification of checksums, in place of a restore test.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ChecksumTest {
    /// The time of the verified restore point.
    pub time: Timestamp,
}

/// Automatic backups.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct BackupDetails {
    /// The log index, in digits, of the last change for which this process needs no further backup.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_index: Option<String>,
    /// Whether the store has accepted this process.
    pub access_verified: Option<bool>,
    /// Why the check of the store fails.
    pub access_error: Option<String>,
    /// Why old backups are not deleted.
    pub pruning_error: Option<String>,
    /// For how long a backup has not advanced, if it is stalled.
    pub stalled_seconds: Option<u64>,
    /// The last backup of another cluster at the destination.
    pub foreign: Option<ForeignBackup>,
}

/// The automatic backup of another cluster.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ForeignBackup {
    /// The location of the backup.
    pub url: String,
    /// The ID of that cluster.
    pub cluster: String,
    /// The log index of the last change in the backup.
    pub index: u64,
}

/// The delivery of changes to a webhook.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ChangeDetails {
    /// For how long the delivery has not advanced, if it is stalled.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stalled_seconds: Option<u64>,
    /// The time since this process last skipped changes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub seconds_since_gap: Option<u64>,
}

/// The state of a cluster that wants an archive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Claim {
    /// The cluster waits for the owner to be gone, or may be a copy of it.
    Pending,
    /// The cluster refuses writes.
    Refused,
}
