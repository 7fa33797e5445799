//! The keys of `/status` that rq's own programs act on, beyond those of [`rq_api::status::Status`].
//!
//! `Status` is a part of the client's API, and keeps these keys in its `other` maps. A node serializes [`Details`] and
//! merges them into the document, and the programs read them back with [`Details::read`]. The exceptions are `archive`
//! and `auto_backups`, which their services write; a test in each of those crates reads them through these types.
//!
//! A key that is absent has its default, because rqlite lacks most of them. A section that is present and cannot be
//! decoded has its default too, and is reported as a problem of the node.

mod network;
mod services;
mod setup;
mod store;
#[cfg(test)]
mod tests;
mod work;

use std::collections::BTreeMap;

use jiff::Timestamp;
use rq_api::{membership::MembershipStatus, status::Status};
use rq_history::status::HistoryStatus;
use rq_mount_protocol::ApplicationStatus;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

pub use self::{
    network::{Certificate, GrantReport, HttpDetails, MuxDetails, TlsDetails, UsersStatus},
    services::{
        ArchiveDetails, BackupDetails, ChangeDetails, ChecksumTest, Claim, ForeignBackup,
        OwnershipNotice, ProofDetails,
    },
    setup::{ExtensionDetails, Forming, LocalTime, ProcessDetails, Setup, UnlistedCall},
    store::{ChangeCapture, PageCounts, Schedule, SqliteDetails, StoreDetails, Transfer},
    work::{CatchUp, Follower, ListedTransaction, Transactions, WriteHold},
};
use crate::{Verdict, history::LogPosition, links::Links, mounts::Mount};

/// Defines [`Details`]. Each field is the top-level key of its name, and is decoded by itself.
macro_rules! sections {
    ($($(#[$meta:meta])* $name:ident: $kind:ty,)*) => {
        /// The sections of `/status`. One that is `None` is absent from the document.
        #[derive(Clone, Debug, Default, Serialize)]
        pub struct Details {
            $($(#[$meta])* #[serde(skip_serializing_if = "Option::is_none")] pub $name: Option<$kind>,)*
        }

        impl Details {
            /// Reads a `/status` document. Also returns a description of each section that cannot be decoded.
            pub fn read(document: &Value) -> (Self, Vec<String>) {
                let mut unreadable = Vec::new();
                let details = Self {
                    $($name: read_section(document, stringify!($name), &mut unreadable),)*
                };
                (details, unreadable)
            }
        }
    };
}

sections! {
    /// The process.
    node: ProcessDetails,
    /// The HTTP server.
    http: HttpDetails,
    /// The internode port.
    mux: MuxDetails,
    /// Raft and the database.
    store: StoreDetails,
    /// The extensions of SQLite, if any are loaded.
    extensions: ExtensionDetails,

    /// The flags that must agree among the voters, and their values.
    settings: BTreeMap<String, Option<String>>,
    /// The flags that the tools copy or review.
    setup: Setup,
    /// The end of the log of each cluster that the node was recovered from, the latest first.
    recovered_from: Vec<LogPosition>,
    /// The cluster's time zone.
    local_time: LocalTime,
    /// The state of node discovery, whose form depends on the mode.
    disco: Value,

    /// The members, their roles and their drains.
    membership: MembershipStatus,
    /// The replication to and from this node.
    catch_up: CatchUp,
    /// The founders that a new node waits for, as the predicate of a sentence.
    awaits_founders: String,
    /// True while writes fail because the initial database has not been restored.
    awaits_restore: bool,
    /// The write freeze of a restore or a load.
    write_hold: WriteHold,
    /// The open interactive transactions.
    transactions: Transactions,
    /// The extent of the history of writes.
    history: HistoryStatus,

    /// On the leader, the mounts.
    mounts: Vec<Mount>,
    /// On the leader, the applications.
    applications: Vec<ApplicationStatus>,
    /// Why the directories of applications may run out of space, and after a semicolon the remedy.
    directory_space_warning: String,

    /// With `-archive`.
    archive: ArchiveDetails,
    /// With `-auto-backup`.
    auto_backups: BackupDetails,
    /// With `-cdc-config`.
    cdc: ChangeDetails,
    /// When a client last took a backup from this process.
    last_backup_time: Timestamp,
}

impl Details {
    /// The newest restore point of the node's archive, if that belongs to another cluster.
    pub fn foreign_archive(&self) -> Option<&LogPosition> {
        self.archive.as_ref()?.foreign.as_ref()
    }

    /// The node's problem with the ownership of its archive.
    pub fn ownership_notice(&self) -> Option<&OwnershipNotice> {
        self.archive.as_ref()?.ownership.as_ref()
    }

    /// Why the node cannot store a snapshot.
    pub fn snapshot_error(&self) -> Option<&str> {
        self.catch_up.as_ref()?.snapshot_error.as_deref()
    }

    /// The last entry that may have changed the database.
    pub fn last_change_index(&self) -> Option<u64> {
        self.store.as_ref()?.last_change_index
    }

    /// The pages of the database, if the node could read their size.
    pub fn pages(&self) -> Option<&PageCounts> {
        Some(&self.store.as_ref()?.sqlite3.mem_stats).filter(|pages| pages.page_size > 0)
    }

    /// The certificate chain of the HTTP port.
    pub fn https_chain(&self) -> Option<&[Certificate]> {
        self.http.as_ref()?.tls.chain.as_deref()
    }

    /// The state of the users file, if the node has one.
    pub fn users(&self) -> Option<&UsersStatus> {
        self.http.as_ref()?.users.as_ref()
    }

    /// The broken links that the node knows of.
    pub fn broken_links(&self) -> Option<&Links> {
        self.mux.as_ref()?.broken_links.as_ref()
    }

    /// The value of `-stay-compatible`.
    pub fn stay_compatible(&self) -> Option<&str> {
        self.setup.as_ref()?.stay_compatible.as_deref()
    }
}

/// The keys that `/status?members` adds to the document.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Survey {
    /// The response of each member, by its node ID.
    #[serde(default)]
    pub members: BTreeMap<String, MemberResponse>,
    /// The health of the cluster, unless the members cannot be contacted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub verdict: Option<Verdict>,
}

/// The outcome of requesting the status of a member.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MemberResponse {
    /// The member's `/status`.
    Status(Value),
    /// Why the request failed.
    Error(String),
}

/// Adds the keys of `part` to `document`, and those of its objects to the objects of the same names.
pub fn merge(document: &mut Value, part: Value) {
    match (document, part) {
        (Value::Object(document), Value::Object(part)) => {
            for (key, value) in part {
                merge(document.entry(key).or_insert(Value::Null), value);
            }
        }
        (document, part) => *document = part,
    }
}

fn read_section<T: DeserializeOwned>(
    document: &Value,
    key: &str,
    unreadable: &mut Vec<String>,
) -> Option<T> {
    Option::deserialize(&document[key]).unwrap_or_else(|error| {
        unreadable.push(format!("{key} ({error})"));
        None
    })
}

/// Lists the paths of the values in `document` that `status` has replaced by a default, because they have another type.
pub(crate) fn lost_values(document: &Value, status: &Status) -> Vec<String> {
    let mut paths = Vec::new();
    compare(document, &json!(status), "", &mut paths);

    // This key holds the word "disabled" if the port has no certificate.
    paths.retain(|path| path != "mux.tls" || document["mux"]["tls"] != "disabled");
    paths
}

fn compare(original: &Value, decoded: &Value, path: &str, lost: &mut Vec<String>) {
    let is_kept = match (original, decoded) {
        (Value::Object(entries), Value::Object(_)) => {
            for (key, value) in entries {
                let path = if path.is_empty() { key.clone() } else { format!("{path}.{key}") };
                compare(value, &decoded[key], &path, lost);
            }
            true
        }
        // A time may be spelled differently, and an empty string may be left out.
        (Value::Null, _) | (Value::String(_), Value::String(_)) => true,
        (Value::String(text), Value::Null) => text.is_empty(),
        _ => original == decoded,
    };
    if !is_kept {
        lost.push(if path.is_empty() { "the whole document" } else { path }.to_owned());
    }
}
