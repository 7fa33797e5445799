//! The messages in which nodes describe themselves: [`Newcomer`] when joining, and [`Metadata`] on request.
//!
//! Field numbers are never reused. Optional fields are absent in the messages of versions that do not know them.

use std::collections::BTreeMap;

use rq_sqlite::{Budget, Settings, Zone, checksum_of_page};
use rq_text::peer::PeerFailure;

use crate::{
    base::{
        error_codes::{self, ErrorCodes},
        sqlite_version::SqliteVersion,
        voter_disks::DiskReport,
    },
    replication::raft::{
        Peer,
        links::{BrokenLinkMessage, Report},
    },
    state_machine::{disk_usage::SpaceReport, parking::ParkingReport},
};

/// A node that wants to join or bootstrap a cluster.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(crate) struct Newcomer {
    /// The node ID.
    #[prost(string, tag = "1")]
    pub(crate) name: String,
    /// The Raft ID.
    #[prost(fixed64, tag = "2")]
    pub(crate) raft_id: u64,
    /// The advertised internode address.
    #[prost(string, tag = "3")]
    pub(crate) raft_addr: String,
    /// The advertised URL of the HTTP API.
    #[prost(string, tag = "4")]
    pub(crate) api_url: String,
    /// Whether the node joins as a read replica.
    #[prost(bool, tag = "5")]
    pub(crate) replica: bool,
    // Tag 6 is retired.
    /// The newest apply rules that the node supports.
    #[prost(uint32, tag = "7")]
    pub(crate) rules: u32,
    /// The cluster that the node already belongs to, if it holds data.
    #[prost(string, optional, tag = "8")]
    pub(crate) cluster: Option<String>,
    /// A random number that identifies the node's process.
    #[prost(fixed64, optional, tag = "9")]
    pub(crate) process: Option<u64>,
    /// The node's SQLite version, encoded; see [`SqliteVersion::decode`].
    #[prost(uint32, tag = "10")]
    pub(crate) sqlite: u32,
}

impl Newcomer {
    /// The node's entry for the membership.
    pub(crate) fn peer(&self) -> Peer {
        let Self { name, raft_addr, api_url, replica, rules, sqlite, .. } = self.clone();
        Peer { name, raft_addr, api_url, replica, rules, sqlite, drain: None }
    }
}

/// The identity and state that a node reports to other nodes.
#[derive(Clone, PartialEq, Eq, prost::Message)]
#[expect(clippy::struct_excessive_bools, reason = "a message of independent facts")]
pub(crate) struct Metadata {
    /// The node ID.
    #[prost(string, tag = "1")]
    pub(crate) name: String,
    /// The Raft ID.
    #[prost(fixed64, tag = "2")]
    pub(crate) raft_id: u64,
    /// The cluster ID, if the node belongs to a cluster.
    #[prost(string, optional, tag = "3")]
    pub(crate) cluster: Option<String>,
    /// The advertised URL of the HTTP API.
    #[prost(string, tag = "4")]
    pub(crate) api_url: String,
    /// The version of the HTTP API that the node implements.
    #[prost(string, tag = "5")]
    pub(crate) version: String,
    /// The last index that the node knows to be committed.
    #[prost(uint64, tag = "6")]
    pub(crate) commit_index: u64,
    /// Whether the node is the leader.
    #[prost(bool, tag = "7")]
    pub(crate) leads: bool,
    /// The term of the last log entry.
    #[prost(uint64, tag = "8")]
    pub(crate) last_term: u64,
    /// The index of the last log entry.
    #[prost(uint64, tag = "9")]
    pub(crate) last_index: u64,
    /// Whether the node should lead: [`Self::FIT`], [`Self::LOW_ON_SPACE`] or [`Self::UNFIT`].
    #[prost(uint32, tag = "10")]
    pub(crate) fitness: u32,
    // Tags 11 and 12 are retired.
    /// A random number that identifies the node's process; absent if the node no longer participates in its cluster.
    #[prost(fixed64, optional, tag = "13")]
    pub(crate) process: Option<u64>,
    /// The SQL settings that the node writes into log entries while it is the leader.
    #[prost(message, optional, tag = "14")]
    pub(crate) settings: Option<SettingsMessage>,
    /// The free disk space, in bytes.
    #[prost(uint64, optional, tag = "15")]
    pub(crate) free_bytes: Option<u64>,
    /// The ID of another local process that has the node's database open.
    #[prost(uint32, optional, tag = "16")]
    pub(crate) database_user: Option<u32>,
    /// The last index whose CDC records were delivered; see [`Changes`](crate::state_machine::cdc::Changes).
    #[prost(uint64, optional, tag = "17")]
    pub(crate) changes_delivered: Option<u64>,
    /// The database checksums of the latest consistency checks, by log index.
    #[prost(btree_map = "uint64, fixed64", tag = "18")]
    pub(crate) checks: BTreeMap<u64, u64>,
    /// Whether the node was started to bootstrap a cluster together with others.
    #[prost(bool, tag = "19")]
    pub(crate) bootstraps: bool,
    /// The node's wall clock, in milliseconds since 1970.
    #[prost(sint64, optional, tag = "20")]
    pub(crate) clock_ms: Option<i64>,
    /// The node's term, if it has missed the heartbeats of that term's leader for long enough for an early election.
    #[prost(uint64, optional, tag = "21")]
    pub(crate) silent_term: Option<u64>,
    /// The node's leadership priority.
    #[prost(uint64, tag = "22")]
    pub(crate) leader_priority: u64,
    /// The index of the last entry that the node has applied.
    #[prost(uint64, tag = "23")]
    pub(crate) applied_index: u64,
    /// The clusters from which the node's cluster was recovered, as far as this node took part.
    #[prost(string, repeated, tag = "24")]
    pub(crate) recovered_from: Vec<String>,
    /// From a leader: why members were last refused, by node ID.
    #[prost(btree_map = "string, string", tag = "25")]
    pub(crate) refusals: BTreeMap<String, String>,
    /// How long the node's process has been running, in milliseconds.
    #[prost(uint64, optional, tag = "26")]
    pub(crate) uptime_ms: Option<u64>,
    /// The log index of the last membership that the node knows to be committed.
    #[prost(uint64, tag = "27")]
    pub(crate) membership_index: u64,
    /// The Raft IDs of the members at `membership_index`.
    #[prost(fixed64, repeated, tag = "28")]
    pub(crate) member_ids: Vec<u64>,
    /// Whether the node waits for its new cluster to restore a backup.
    #[prost(bool, tag = "29")]
    pub(crate) lacks_initial_database: bool,
    /// The node's space, if it stores directories.
    #[prost(message, optional, tag = "35")]
    pub(crate) space: Option<SpaceReport>,
    /// What the node knows about failing entries.
    #[prost(message, optional, boxed, tag = "40")]
    pub(crate) parking: Option<Box<ParkingReport>>,
    /// The newest apply rules that the node supports.
    #[prost(uint32, tag = "41")]
    pub(crate) rules: u32,
    /// The node's SQLite version, encoded; see [`SqliteVersion::decode`].
    #[prost(uint32, tag = "42")]
    pub(crate) sqlite: u32,
    /// The codes of each of the `refusals`.
    #[prost(btree_map = "string, message", tag = "43")]
    pub(crate) refusal_codes: BTreeMap<String, ErrorCodes>,
    /// The memory of the node's machine or container, in bytes.
    #[prost(uint64, optional, tag = "44")]
    pub(crate) memory_bytes: Option<u64>,
    /// The capacity of the node's disk.
    #[prost(message, optional, tag = "50")]
    pub(crate) disk_report: Option<DiskReport>,
    /// Whether the node reports that its database is damaged.
    #[prost(bool, tag = "51")]
    pub(crate) is_damaged: bool,
    /// Whether the node is in the state [`CannotApply`](rq_api::disk::ApplyState::CannotApply).
    #[prost(bool, tag = "52")]
    pub(crate) cannot_apply: bool,
    /// The node's broken links. They have no texts, so that the metadata passes where only small
    /// packets do.
    #[prost(message, repeated, tag = "53")]
    pub(crate) broken_links: Vec<BrokenLinkMessage>,
    /// Whether the node is a voter that cannot send entries to a majority.
    #[prost(bool, tag = "54")]
    pub(crate) lacks_majority: bool,
    /// Whether the node's disk does not complete a write to the log.
    #[prost(bool, tag = "55")]
    pub(crate) log_hangs: bool,
    /// The time zone of the node's machine.
    #[prost(message, optional, tag = "56")]
    pub(crate) zone: Option<ZoneReport>,
}

/// Identifies a time zone in a few bytes.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(crate) struct ZoneReport {
    /// The checksum of all offsets.
    #[prost(fixed64, tag = "1")]
    pub(crate) all_years: u64,
    /// The checksum of the offsets of the coming year.
    #[prost(fixed64, tag = "2")]
    pub(crate) coming_year: u64,
}

impl ZoneReport {
    pub(crate) fn of(zone: &Zone, now_ms: i64) -> Self {
        let checksum = |zone: &Zone| {
            let bytes = checksum_of_page(0, zone.to_string().as_bytes()).to_le_bytes();
            bytes.first_chunk().copied().map_or(0, u64::from_le_bytes)
        };
        Self { all_years: checksum(zone), coming_year: checksum(&zone.coming_year(now_ms)) }
    }
}

impl Metadata {
    /// Nothing keeps the node from leading.
    pub(crate) const FIT: u32 = 0;
    /// As the leader, the node would refuse writes.
    pub(crate) const LOW_ON_SPACE: u32 = 1;
    /// The node cannot work as the leader. Greater numbers mean the same.
    pub(crate) const UNFIT: u32 = 2;

    /// From a leader: why the member with this node ID was last refused.
    pub(crate) fn refusal(&self, node_id: &str) -> Option<PeerFailure> {
        let text = self.refusals.get(node_id)?.clone();
        Some(error_codes::received(text, self.refusal_codes.get(node_id)))
    }

    /// The term and index of the last log entry, in the order in which elections compare them.
    pub(crate) fn last_log(&self) -> (u64, u64) {
        (self.last_term, self.last_index)
    }

    /// The SQLite version that the node runs.
    pub(crate) fn sqlite_version(&self) -> SqliteVersion {
        SqliteVersion::decode(self.rules, self.sqlite)
    }

    /// Whether the node cannot work as the leader.
    pub(crate) fn is_unfit(&self) -> bool {
        self.fitness >= Self::UNFIT
    }

    /// What the node reports about its links.
    pub(crate) fn link_report(&self) -> Report {
        Report {
            raft_id: self.raft_id,
            leads: self.leads,
            broken_links: self.broken_links.clone(),
            cannot_lead: self.is_unfit(),
            log_hangs: self.log_hangs,
        }
    }
}

/// The wire format of [`Settings`].
#[derive(Clone, Copy, PartialEq, Eq, prost::Message)]
pub(crate) struct SettingsMessage {
    #[prost(bool, tag = "1")]
    foreign_keys: bool,
    #[prost(uint64, tag = "2")]
    steps: u64,
    #[prost(uint64, tag = "3")]
    pages: u64,
    #[prost(uint64, tag = "4")]
    memory: u64,
}

impl From<Settings> for SettingsMessage {
    fn from(settings: Settings) -> Self {
        let Settings { foreign_keys, budget: Budget { steps, pages, memory } } = settings;
        Self { foreign_keys, steps, pages, memory }
    }
}

impl From<SettingsMessage> for Settings {
    fn from(message: SettingsMessage) -> Self {
        let SettingsMessage { foreign_keys, steps, pages, memory } = message;
        Self { foreign_keys, budget: Budget { steps, pages, memory } }
    }
}
