//! The archive's status, as `/status` shows it.

use jiff::Timestamp;
use serde::Serialize;

use super::proof::Proof;

/// How an archive does. Counts are those of this process.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Status {
    /// Where it is.
    pub url: String,
    /// Whether this process writes it.
    pub writing: bool,
    /// The newest point, while this process writes.
    pub txid: u64,
    /// Its time.
    pub time: Option<Timestamp>,
    /// Since when changes may be waiting that are not archived.
    pub behind_since: Option<Timestamp>,
    /// Bytes that wait on disk for the store.
    pub waiting_bytes: u64,
    /// Files that were stored.
    pub files: u64,
    /// Their bytes.
    pub bytes: u64,
    /// The snapshots among them.
    pub snapshots: u64,
    /// How often changes got no points of their own, or lost them.
    pub gaps: u64,
    /// When this process last found that somebody had removed all of it.
    pub emptied: Option<Timestamp>,
    /// When this process found that the archive had more than the cluster.
    pub went_back: Option<Timestamp>,
    /// Attempts that failed.
    pub failures: u64,
    /// Why writing fails at the moment.
    pub error: Option<String>,
    /// Why a snapshot that is due is not written.
    pub snapshot_error: Option<String>,
    /// Why listing or pruning fails at the moment.
    pub upkeep_error: Option<String>,
    /// What cannot be restored although it should be, while this process writes.
    pub lost: Vec<String>,
    /// The last proof, by whichever process.
    pub proof: Proof,
}
