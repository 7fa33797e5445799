//! The archive's status, as `/status` shows it.

use std::fmt;

use jiff::Timestamp;
use serde::Serialize;

use super::proof::Proof;
use crate::{Gap, OwnerPosition};

/// The status of an archive. The counters cover this process only.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Status {
    /// The location of the archive.
    pub url: String,
    /// Whether this process encrypts what it writes.
    pub encrypted: bool,
    /// Whether this process writes it.
    pub writing: bool,
    /// On a node: whether the store has accepted this process since it started.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub access_verified: Option<bool>,
    /// Why the check of the store fails, until it has succeeded once.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub access_error: Option<String>,
    /// The txid of the newest point, while this process writes.
    pub txid: u64,
    /// The time of that point.
    pub time: Option<Timestamp>,
    /// The time of the oldest change that may not be archived yet.
    pub behind_since: Option<Timestamp>,
    /// The size of the spooled files that await upload.
    pub waiting_bytes: u64,
    /// The number of files uploaded.
    pub files: u64,
    /// The total size of those files.
    pub bytes: u64,
    /// How many of those files were snapshots.
    pub snapshots: u64,
    /// The number of gaps: periods whose restore points were never written, or were lost.
    pub gaps: u64,
    /// When this process last found the archive emptied.
    pub emptied: Option<Timestamp>,
    /// When this process found the archive to be ahead of the cluster.
    pub went_back: Option<Timestamp>,
    /// The txid and the log index of the newest point, when the archive was found to be ahead or foreign.
    #[serde(skip)]
    pub newer_point: (u64, u64),
    /// The number of failed attempts.
    pub failures: u64,
    /// Why writing fails at the moment.
    pub error: Option<String>,
    /// For how long writing or maintenance has not advanced, if it is stalled.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stalled_seconds: Option<u64>,
    /// For how long a restore test that is due has not advanced in this process, if it is stalled.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub restore_test_stalled_seconds: Option<u64>,
    /// The newest point, while the archive belongs to another cluster.
    pub foreign: Option<OwnerPosition>,
    /// Whether the operator has restored this cluster from that point.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub restored_from_foreign: bool,
    /// Set while this cluster wants the archive, and may not take it over.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub claim: Option<ClaimState>,
    /// Why it may not, or what endangers the ownership that it has.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ownership: Option<Notice>,
    /// What the store lacks, according to the check at the start.
    pub store_warnings: Vec<String>,
    /// Why a snapshot that is due is not written.
    pub snapshot_error: Option<String>,
    /// Why listing or pruning fails at the moment.
    pub upkeep_error: Option<String>,
    /// Descriptions of the lost restore points, while this process writes.
    pub lost: Vec<String>,
    /// What could be restored at the last maintenance, while this process writes.
    pub restorable: Option<Restorable>,
    /// The last restore test, by any process.
    pub proof: Proof,
}

/// The state of a cluster that wants an archive.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum ClaimState {
    /// It is a rebuild that waits for an answer, or a possible copy, which accepts writes.
    Pending,
    /// It refuses writes.
    Refused,
}

/// A problem with the ownership of an archive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Notice {
    /// What is wrong.
    pub problem: String,
    /// What to do.
    pub remedy: String,
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; {}", self.problem, self.remedy)
    }
}

impl Status {
    /// Whether the newest point has passed the last restore test.
    pub fn is_verified(&self) -> bool {
        self.proof.time.is_some() && self.proof.txid >= self.txid && self.proof.error.is_none()
    }
}

/// The times that an archive can be restored to.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Restorable {
    /// The time of the oldest restore point.
    pub since: Timestamp,
    /// The later periods whose restore points were never written, or were lost, oldest first.
    pub gaps: Vec<Gap>,
}

#[cfg(test)]
mod tests {
    use rq_health::details::Details;
    use serde_json::json;

    use super::*;
    use crate::service::proof::ChecksumTest;

    /// The tools have their own types for this section, in which a renamed key would stay empty.
    #[test]
    fn the_tools_find_every_key_that_they_read() {
        let time = Some(Timestamp::UNIX_EPOCH);
        let checksums_only =
            Some(ChecksumTest { txid: 1, time: Timestamp::UNIX_EPOCH, reason: String::new() });
        let proof = Proof { time, ended: time, checksums_only, ..Proof::default() };
        let written = json!(Status {
            access_verified: Some(true),
            access_error: Some("denied".to_owned()),
            stalled_seconds: Some(1),
            restore_test_stalled_seconds: Some(2),
            foreign: Some(OwnerPosition { cluster: "other".to_owned(), index: 3, term: 4 }),
            restored_from_foreign: true,
            claim: Some(ClaimState::Refused),
            ownership: Some(Notice { problem: "taken".to_owned(), remedy: "wait".to_owned() }),
            txid: 5,
            proof,
            ..Status::default()
        });

        // Each type writes all keys that it knows, so merging them changes nothing only if they were all there.
        let public: rq_api::status::Archive = rq_api::status::read(written.clone());
        let (details, _) = Details::read(&json!({ "archive": written }));
        let mut merged = written.clone();
        rq_health::details::merge(&mut merged, json!(public));
        rq_health::details::merge(&mut merged, json!(details.archive));
        assert_eq!(merged, written);
    }
}
