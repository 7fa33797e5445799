//! The problems that a member reports about itself. Decisions depend on their fields, never on rq's wording.

use std::fmt;

use serde::{Deserialize, Serialize};

/// One problem of a member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Impairment {
    /// What is wrong.
    pub kind: ImpairmentKind,
    /// The description, as in `store.impairments`.
    pub message: String,
    /// Whether writes wait while this member is the leader.
    pub blocks_writes: bool,
    /// Advice for this very case, which replaces the advice for the kind. The message may end with it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub remedy: Option<String>,
}

/// What is wrong with a member. The kinds that a node sends are also the labels of the metric `rq_impaired`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ImpairmentKind {
    /// Free space is below the minimum, so the node refuses writes.
    DiskFull,
    /// The log waits for disk space, so the node stores nothing.
    LogWaits,
    /// The disk does not complete a write to the log, so the node stores nothing.
    LogHangs,
    /// An entry cannot be applied.
    ApplyStalled,
    /// An entry or a transaction takes long, and later writes wait.
    SlowEntry,
    /// Requests arrive faster than the node can run them.
    Overloaded,
    /// The log exceeds its limit, and cannot be purged.
    LogGrows,
    /// The node was removed from its cluster.
    Removed,
    /// Settings that affect SQL differ from the leader's.
    SettingsDiffer,
    /// The node has excluded itself from its cluster.
    Excluded,
    /// The node has stopped, and must be restarted.
    Stopped,
    /// The database differs from those of other voters.
    Diverged,
    /// Another program's read transaction makes the WAL grow.
    WalHeld,
    /// The database file is damaged.
    Damaged,
    /// An entry was skipped, and the database may be damaged.
    PossibleDamage,
    /// The node waits because the members run different versions of SQLite.
    Upgrading,
    /// The node is empty, and has met a member with data.
    AwaitsCluster,
    /// An operation on the archive or on the automatic backups fails, or a job is stalled.
    StoreFailing,
    /// The archive has lost files, or has failed its restore test.
    ArchiveDamaged,
    /// The archive has writes that the cluster has lost.
    RolledBack,
    /// A later release has reported a kind that this one does not know.
    #[default]
    #[serde(other)]
    Unknown,
}

impl Impairment {
    /// The remedy for a damaged database.
    pub const DAMAGE_REMEDY: &str = "Check the node's disk, and follow: rqctl runbook damaged-file";

    /// The remedy for a log whose disk does not respond.
    pub const HUNG_LOG_REMEDY: &str = "check the node's disk and the kernel's log (dmesg). The node \
        continues when the disk responds; otherwise follow: rqctl runbook lost-node";

    /// Reports a part of a node's status that cannot be decoded, and so may hide a problem.
    pub(crate) fn unreadable_status(part: &str) -> Self {
        let remedy = "if the nodes and rqctl are of different releases, complete the upgrade; otherwise report a bug, with that node's /status";
        Self {
            message: format!("a part of its status cannot be read: {part}"),
            remedy: Some(remedy.to_owned()),
            ..Self::default()
        }
    }

    /// The remedy for a transaction that keeps other writes waiting.
    pub fn slow_transaction_remedy(id: &str) -> String {
        format!("wait, or roll it back: rqctl transaction abort {id}")
    }

    /// Whether the member rejects writes while it is the leader.
    pub(crate) fn refuses_writes(&self) -> bool {
        matches!(
            self.kind,
            ImpairmentKind::DiskFull | ImpairmentKind::LogWaits | ImpairmentKind::ApplyStalled
        )
    }

    /// The message without the remedy.
    pub(crate) fn cause(&self) -> &str {
        let cause = self.remedy.as_deref().and_then(|remedy| self.message.strip_suffix(remedy));
        cause.map_or(&self.message, |cause| cause.trim_end_matches(". "))
    }
}

/// The name of the kind, as in JSON.
impl fmt::Display for ImpairmentKind {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(formatter)
    }
}
