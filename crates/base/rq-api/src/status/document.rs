//! The document of `/status`, for the server that writes it and the tools that read it.
//!
//! What a user of the client acts on has a field, and the other keys are kept in each part's `other`. `rq-health` has the
//! types of those that only rq's own programs read. Reading never fails: other releases and rqlite lack keys or give them
//! other types, and such a field has its default.

use jiff::Timestamp;
use serde::{Deserialize, Deserializer, Serialize, de::DeserializeOwned};
use serde_json::{Map, Value};

/// Defines parts of the document.
macro_rules! parts {
    ($($(#[$meta:meta])* $name:ident { $($(#[$field_meta:meta])* $field:ident: $kind:ty,)* })*) => {$(
        $(#[$meta])*
        #[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
        #[serde(default)]
        pub struct $name {
            $($(#[$field_meta])* #[serde(deserialize_with = "or_default")] pub $field: $kind,)*
            /// All other keys.
            #[serde(flatten)]
            pub other: Map<String, Value>,
        }
    )*};
}

parts! {
    /// The whole document.
    Status {
        /// The program.
        build: Build,
        /// The process.
        node: Process,
        /// The HTTP server.
        http: Http,
        /// The internode port, once the store is open.
        #[serde(skip_serializing_if = "Option::is_none")]
        mux: Option<Mux>,
        /// Raft and the database.
        #[serde(skip_serializing_if = "Option::is_none")]
        store: Option<Store>,
        /// Extensions of SQLite, once the store is open.
        #[serde(skip_serializing_if = "Option::is_none")]
        extensions: Option<Extensions>,
        /// With `-auto-backup`.
        #[serde(skip_serializing_if = "Option::is_none")]
        auto_backups: Option<Backups>,
        /// With `-archive`.
        #[serde(skip_serializing_if = "Option::is_none")]
        archive: Option<Archive>,
        /// With `-follow-archive`.
        #[serde(skip_serializing_if = "Option::is_none")]
        followed_archive: Option<FollowedArchive>,
        /// With `-cdc-config`.
        #[serde(skip_serializing_if = "Option::is_none")]
        cdc: Option<Value>,
    }

    /// The program.
    Build {
        /// The version of rqlite, or the rqlite API version that rq implements.
        version: String,
        /// The version of rq; empty for rqlite.
        rq: String,
    }

    /// The process.
    Process {
        /// The uptime, in Go's duration format.
        uptime: String,
    }

    /// The HTTP server.
    Http {
        /// `enabled` or `disabled`.
        auth: String,
        /// Its certificate.
        tls: Tls,
        /// Settings that an operator may have overlooked.
        warnings: Vec<String>,
    }

    /// The internode port.
    Mux {
        /// Its certificate. Without one, `other` has the word `disabled` under this key.
        #[serde(skip_serializing_if = "Option::is_none")]
        tls: Option<Tls>,
        /// Whether nodes authenticate with a shared secret.
        secret: bool,
        /// Settings that an operator may have overlooked.
        warnings: Vec<String>,
    }

    /// TLS on a port.
    Tls {
        /// `true` or `false`.
        enabled: String,
        /// [`VERIFIES_CLIENTS`] or `NoClientCert`.
        #[serde(skip_serializing_if = "String::is_empty")]
        client_auth: String,
        /// When the certificate expires.
        #[serde(skip_serializing_if = "Option::is_none")]
        expires: Option<Timestamp>,
    }

    /// Raft and the database.
    Store {
        /// `true` once the store is open; an empty object in rq before 0.13 and rqlite before 10.7.
        open: Value,
        /// The node ID.
        node_id: String,
        /// The id of its cluster, once it has one.
        cluster_id: Option<String>,
        /// Whether the node is ready.
        ready: Option<bool>,
        /// Whether the node would be ready if all links worked.
        operational: Option<bool>,
        /// The node's current problems.
        impairments: Vec<String>,
        /// Free bytes on its disk.
        dir_free: Option<u64>,
        /// Raft.
        raft: Raft,
        /// The database.
        sqlite3: Sqlite,
        /// Settings of the database.
        db_conf: DatabaseSettings,
    }

    /// Raft.
    Raft {
        /// `Leader`, `Follower`, `Candidate` or `Shutdown`.
        state: String,
        /// The current term.
        term: u64,
        /// The last entry that is in the database.
        applied_index: u64,
    }

    /// The database.
    Sqlite {
        /// The bytes of its pages.
        db_size: u64,
    }

    /// Settings of the database.
    DatabaseSettings {
        /// Whether foreign keys are enforced.
        fk_constraints: bool,
    }

    /// Extensions of SQLite.
    Extensions {
        /// Those that are loaded.
        names: Vec<String>,
    }

    /// Automatic backups.
    Backups {
        /// When this process stored the last one; the year 1 before the first.
        last_upload_time: String,
        /// When it last verified a backup by reading it back.
        #[serde(skip_serializing_if = "Option::is_none")]
        last_verified_time: Option<String>,
        /// Why the last attempt failed.
        #[serde(skip_serializing_if = "Option::is_none")]
        last_error: Option<String>,
    }

    /// The archive that the node writes while it is the leader.
    Archive {
        /// Its URL.
        url: String,
        /// Whether this process writes it.
        writing: bool,
        /// Since when changes have been waiting to be archived.
        behind_since: Option<Timestamp>,
        /// Their bytes on disk.
        waiting_bytes: u64,
        /// Files that this process has stored.
        files: u64,
        /// Their bytes.
        bytes: u64,
        /// The snapshots among them.
        snapshots: u64,
        /// How many times changes got no restore points of their own, or lost them.
        gaps: u64,
        /// Attempts that failed.
        failures: u64,
        /// When this process last found the archive emptied.
        emptied: Option<Timestamp>,
        /// When this process found the archive to be ahead of the cluster.
        went_back: Option<Timestamp>,
        /// Why writing fails.
        error: Option<String>,
        /// Why a snapshot that is due is not written.
        snapshot_error: Option<String>,
        /// Why listing or pruning fails.
        upkeep_error: Option<String>,
        /// What cannot be restored although it should be.
        lost: Vec<String>,
        /// The last restore test, by any process.
        proof: Proof,
    }

    /// The last restore test of an archive.
    Proof {
        /// The time of the last verified restore point.
        time: Option<Timestamp>,
        /// Why the last restore test failed.
        error: Option<String>,
    }

    /// The archive that the node serves instead of its own database.
    FollowedArchive {
        /// Its URL.
        url: String,
        /// The restore point being served.
        txid: u64,
        /// When that was last the newest one.
        #[serde(skip_serializing_if = "Option::is_none")]
        seen: Option<Timestamp>,
        /// Why following fails.
        error: Option<String>,
    }
}

/// [`Tls::client_auth`] if clients need a certificate.
pub const VERIFIES_CLIENTS: &str = "RequireAndVerifyClientCert";

impl Build {
    /// Program and version, like `rq 0.1.0`.
    pub fn name(&self) -> String {
        if self.rq.is_empty() {
            format!("rqlite {}", self.version)
        } else {
            format!("rq {}", self.rq)
        }
    }
}

/// Reads a part of the document from JSON; its default if the JSON has another shape.
pub fn read<T: DeserializeOwned + Default>(json: Value) -> T {
    serde_json::from_value(json).unwrap_or_default()
}

fn or_default<'de, D: Deserializer<'de>, T: DeserializeOwned + Default>(
    json: D,
) -> Result<T, D::Error> {
    Value::deserialize(json).map(read)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_value_of_the_wrong_type_does_not_affect_other_keys() {
        let status: Status = read(json!({
            "mux": { "tls": "disabled", "secret": true },
            "extensions": { "names": null },
            "store": { "raft": { "term": "4", "applied_index": 7, "voter": true } },
        }));
        let (mux, raft) = (status.mux.unwrap(), status.store.unwrap().raft);
        assert_eq!((mux.tls, mux.secret), (None, true));
        assert_eq!(status.extensions, Some(Extensions::default()));
        assert_eq!((raft.term, raft.applied_index, &raft.other["voter"]), (0, 7, &json!(true)));
    }
}
