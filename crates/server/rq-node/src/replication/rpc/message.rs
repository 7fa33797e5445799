//! The requests between nodes other than Raft's, and their responses. Each type is its own protobuf definition.
//!
//! A request contains the target cluster, the caller's credentials (the client's, never the node's) and the operation.
//! A response contains the result or the complete [`Error`], so that a forwarded request has the same outcome as on the
//! leader.
//!
//! Field numbers are never reused. Invalid bytes cause an error, never a panic.

use std::time::Duration;

use bytes::Bytes;
use prost::Message as _;
use rq_history::{Origin, WriteId};
use rq_security::Credentials;

use super::{
    failure::ErrorMessage,
    long_entry::{EntryQuery, EntryReport},
    relay::{RelayCall, RelayedChunk},
    shrink::{FileQuery, FileReport, ShrinkCall, ShrinkProgress},
    statements::EncodedRequest,
};
pub(crate) use super::{
    introduction::{Metadata, Newcomer, ZoneReport},
    results::Results,
};
use crate::{
    Error, RequestKind,
    base::{
        call_kind::{SERVICE, tagged},
        command::{step::StepMessage, tag::Tag},
    },
    state_machine::cdc::excerpt::{Excerpt, Wanted},
    state_machine::history::reading::ChunkQuery,
};

/// A request, with its sender's cluster, credentials and timeout.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Envelope {
    /// The sender's cluster ID; `None` if the sender has not joined a cluster yet.
    pub(crate) cluster: Option<String>,
    /// The credentials that the client provided.
    pub(crate) credentials: Option<Credentials>,
    /// The client to which the history attributes the writes of the request.
    pub(crate) origin: Option<Origin>,
    /// How long the sender waits for the response, counted from when it sent the request.
    pub(crate) time_left: Option<Duration>,
    /// Whether an earlier part of the client's request has been admitted.
    pub(crate) is_admitted: bool,
    /// The operation.
    pub(crate) operation: RpcRequest,
}

/// An operation that one node requests from another. A new tag must also be listed in [`EnvelopeMessage`].
#[derive(Clone, PartialEq, prost::Oneof)]
pub(crate) enum RpcRequest {
    /// Returns the node's [`Metadata`].
    #[prost(message, tag = "4")]
    Metadata(()),
    /// Runs a forwarded write; see [`EncodedRequest`].
    #[prost(bytes = "bytes", tag = "5")]
    Execute(Bytes),
    /// Runs a forwarded read.
    #[prost(bytes = "bytes", tag = "6")]
    Query(Bytes),
    /// Runs a forwarded request that may both read and write.
    #[prost(bytes = "bytes", tag = "7")]
    Unified(Bytes),
    /// Returns the index that a linearizable read must wait for.
    #[prost(message, tag = "8")]
    ReadIndex(()),
    /// Adds the sender to the cluster.
    #[prost(message, tag = "9")]
    Join(Newcomer),
    /// Announces the sender: as a bootstrap candidate, or as a member with its current address.
    #[prost(message, tag = "10")]
    Notify(Newcomer),
    /// Proposes to bootstrap a cluster together.
    #[prost(message, tag = "11")]
    Bootstrap(BootstrapProposal),
    /// Removes the member with this node ID.
    #[prost(string, tag = "12")]
    Remove(String),
    /// Transfers leadership.
    #[prost(message, tag = "13")]
    StepDown(StepDown),
    /// Runs a step of a database load through the log.
    #[prost(message, tag = "15")]
    Load(LoadStep),
    /// Makes a member a voter or a read replica.
    #[prost(message, tag = "16")]
    SetVote(SetVote),
    /// Waits briefly for this index to be archived, and returns the last archived index.
    #[prost(uint64, tag = "17")]
    Archived(u64),
    /// Sends the recipient's database to the sender, whose own has diverged.
    #[prost(message, tag = "18")]
    Repair(Repair),
    /// Returns CDC records that the sender lacks.
    #[prost(message, tag = "19")]
    Changes(Wanted),
    /// Runs a step of a database load that bypasses the log.
    #[prost(message, tag = "20")]
    DirectLoad(DirectLoadStep),
    /// Continues an interactive transaction; see `transaction/protocol.rs`.
    #[prost(bytes = "bytes", tag = "21")]
    Transaction(Bytes),
    /// Releases the write lock of the transaction with this ID.
    #[prost(fixed64, tag = "22")]
    EndTransaction(u64),
    /// Appends an empty entry, and waits until it is applied.
    #[prost(message, tag = "23")]
    Barrier(()),
    /// Waits until the writes that have reached the leader are applied or dropped.
    #[prost(message, tag = "121")]
    Settle(()),
    /// A request for a session that the recipient keeps; see [`SessionHost`](crate::SessionHost).
    #[prost(bytes = "bytes", tag = "24")]
    Session(Bytes),
    /// Runs a forwarded write whose outcome the sender can find in the log. This is a request of its own because older
    /// versions must reject it: they would ignore an extra field, and the sender would commit the write again.
    #[prost(message, tag = "25")]
    Tagged(TaggedWrite),
    /// Revokes an attempt, appends an empty entry, and returns the index of that entry.
    #[prost(message, tag = "26")]
    Revoke(Tag),
    /// Returns the status document of the recipient, which must have this node ID.
    #[prost(string, tag = "27")]
    Status(String),
    /// Returns the recipient's statement statistics as JSON in a status response, or resets them if true.
    #[prost(bool, tag = "70")]
    Statements(bool),
    /// Runs a call of a mount.
    #[prost(message, tag = "60")]
    Mount(rq_mount_protocol::MountCall),
    /// Runs a call for an application's directory.
    #[prost(message, tag = "61")]
    Directory(ForwardedCall),
    /// Runs a step of an HTTP request that a client has addressed to the recipient.
    #[prost(message, tag = "80")]
    Relay(RelayCall),
    /// Returns a page of the history of writes, given an encoded query.
    #[prost(bytes = "bytes", tag = "90")]
    HistoryPage(Bytes),
    /// Returns recorded changes of a large write.
    #[prost(message, tag = "91")]
    HistoryChunk(ChunkQuery),
    /// Plans or commits an undo, given the JSON of the client's request.
    #[prost(bytes = "bytes", tag = "92")]
    Undo(Bytes),
    /// Makes all members forget the writes up to this time, in milliseconds since 1970.
    #[prost(int64, tag = "95")]
    ForgetHistory(i64),
    /// Returns how far the recipient has come with an entry.
    #[prost(message, tag = "100")]
    Reach(EntryQuery),
    /// Interrupts an entry if the recipient may promise for it, and responds as to `Reach`.
    #[prost(message, tag = "101")]
    Interrupt(EntryQuery),
    /// Continues the leader's shrink.
    #[prost(message, tag = "110")]
    Shrink(ShrinkCall),
    /// Returns the state of the recipient's database file.
    #[prost(message, tag = "111")]
    File(FileQuery),
    /// Announces statements that keep causing conflicts; see `transaction/starvation.rs`.
    #[prost(message, tag = "120")]
    LosingStatements(StatementHashes),
    /// Says why the sender gives way or stops; see `replication/notices.rs`.
    #[prost(bytes = "bytes", tag = "130")]
    Notice(Bytes),
}

/// Statements, each by the hash of its text and its values.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct StatementHashes {
    #[prost(fixed64, repeated, tag = "1")]
    pub(crate) hashes: Vec<u64>,
}

/// A call for an application's directory, which is decoded after the caller is authorized.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct ForwardedCall {
    #[prost(string, tag = "1")]
    pub(crate) name: String,
    #[prost(bytes = "bytes", tag = "2")]
    pub(crate) call: Bytes,
    /// Whether the call concerns the lease, and so must not wait for batches to be transferred.
    #[prost(bool, tag = "3")]
    pub(crate) is_urgent: bool,
}

/// One attempt of a forwarded write.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct TaggedWrite {
    #[prost(message, required, tag = "1")]
    pub(crate) tag: Tag,
    /// Whether the request is [`RequestKind::Unified`] rather than [`RequestKind::Execute`].
    #[prost(bool, tag = "2")]
    pub(crate) unified: bool,
    /// See [`EncodedRequest`].
    #[prost(bytes = "bytes", tag = "3")]
    pub(crate) request: Bytes,
}

/// A proposal to bootstrap a cluster. A node that accepts it belongs to that cluster.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct BootstrapProposal {
    /// The node that makes the proposal.
    #[prost(message, required, tag = "1")]
    pub(crate) founder: Newcomer,
    /// The ID of the new cluster.
    #[prost(string, tag = "2")]
    pub(crate) cluster: String,
    /// The node ID of the intended recipient. Another node may have taken over its address.
    #[prost(string, tag = "3")]
    pub(crate) name: String,
    /// The Raft ID of the intended recipient.
    #[prost(fixed64, tag = "4")]
    pub(crate) raft_id: u64,
}

/// The arguments of a leadership transfer.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct StepDown {
    /// The node ID of the next leader; `None` for any voter.
    #[prost(string, optional, tag = "1")]
    pub(crate) target: Option<String>,
}

/// A step of a database load that the leader appends to the log.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct LoadStep {
    #[prost(message, required, tag = "1")]
    pub(crate) step: StepMessage,
    /// The leader's change mark when the load began. The step fails if the leader has written anything since.
    #[prost(uint64, optional, tag = "2")]
    pub(crate) unless_changed: Option<u64>,
    /// With `unless_changed`: whether an operator has chosen the data, as in every unconditional load.
    #[prost(bool, tag = "3")]
    pub(crate) is_restore: bool,
    /// Describes the client, if the step places or renews a hold.
    #[prost(string, optional, tag = "10")]
    pub(crate) client: Option<String>,
}

/// A step of a database load that is sent directly to one member.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct DirectLoadStep {
    /// The Raft ID of the intended recipient. Another node may have taken over its address.
    #[prost(fixed64, tag = "1")]
    pub(crate) to: u64,
    #[prost(message, required, tag = "2")]
    pub(crate) step: StepMessage,
    /// The index of the entry that began the load.
    #[prost(uint64, tag = "3")]
    pub(crate) begun: u64,
    /// The Raft IDs of the members that receive the load's chunks.
    #[prost(fixed64, repeated, tag = "4")]
    pub(crate) holders: Vec<u64>,
}

/// The arguments of a change between voter and read replica.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct SetVote {
    /// The member's node ID.
    #[prost(string, tag = "1")]
    pub(crate) name: String,
    /// Whether the member becomes a voter.
    #[prost(bool, tag = "2")]
    pub(crate) votes: bool,
}

/// The arguments of a repair.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Repair {
    /// The Raft ID of the member that needs the database.
    #[prost(fixed64, tag = "1")]
    pub(crate) raft_id: u64,
    /// The database must contain at least this entry.
    #[prost(uint64, tag = "2")]
    pub(crate) index: u64,
}

/// The response to a request. A new tag must also be listed in [`ResponseMessage`].
#[derive(Clone, PartialEq, prost::Oneof)]
#[expect(clippy::large_enum_variant, reason = "a response is used at once, and never stored")]
pub(crate) enum RpcResponse {
    /// The node's metadata.
    #[prost(message, tag = "1")]
    Metadata(Metadata),
    /// The results of a forwarded request.
    #[prost(message, tag = "2")]
    Results(Results),
    /// A log index.
    #[prost(uint64, tag = "3")]
    Index(u64),
    /// The sender is a member of the cluster.
    #[prost(message, tag = "4")]
    Joined(Joined),
    /// The request succeeded and has no result.
    #[prost(message, tag = "5")]
    Done(()),
    /// The request failed, or its outcome is unknown.
    #[prost(message, tag = "6")]
    Failed(ErrorMessage),
    /// The sender is a member that must stop participating, for this reason.
    #[prost(string, tag = "7")]
    Excluded(String),
    /// The sender was removed from the cluster.
    #[prost(message, tag = "8")]
    Removed(()),
    /// The requested CDC records.
    #[prost(message, tag = "9")]
    Changes(Excerpt),
    /// The reply to a call of a transaction.
    #[prost(bytes = "bytes", tag = "10")]
    Transaction(Bytes),
    /// The response to a request for a session.
    #[prost(bytes = "bytes", tag = "11")]
    Session(Bytes),
    /// The node's status document.
    #[prost(bytes = "bytes", tag = "12")]
    Status(Bytes),
    /// The reply to a call of a mount.
    #[prost(message, tag = "60")]
    Mount(rq_mount_protocol::MountReply),
    /// The encoded reply to a call for a directory.
    #[prost(bytes = "bytes", tag = "61")]
    Directory(Bytes),
    /// A part of the response to a relayed HTTP request.
    #[prost(message, tag = "80")]
    Relay(RelayedChunk),
    /// The encoded response to a request for the history or for an undo.
    #[prost(bytes = "bytes", tag = "90")]
    History(Bytes),
    /// How far the node has come with an entry.
    #[prost(message, tag = "100")]
    Reach(EntryReport),
    /// How far a shrink has come.
    #[prost(message, tag = "110")]
    Shrink(ShrinkProgress),
    /// The state of the node's database file.
    #[prost(message, tag = "111")]
    File(FileReport),
}

/// The result of a successful join.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Joined {
    /// The cluster ID.
    #[prost(string, tag = "1")]
    pub(crate) cluster: String,
    /// Whether the sender was already a member, so that nothing changed.
    #[prost(bool, tag = "2")]
    pub(crate) already: bool,
}

/// The outer message of a request. It has no `Debug` output of its own, because it contains a password.
#[derive(prost::Message)]
#[prost(skip_debug)]
struct EnvelopeMessage {
    #[prost(string, optional, tag = "1")]
    cluster: Option<String>,
    #[prost(string, tag = "2")]
    username: String,
    #[prost(string, tag = "3")]
    password: String,
    #[prost(
        oneof = "RpcRequest",
        tags = "4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 15, 16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26, 27, 60, 61, 70, 80, 90, 91, 92, 95, 100, 101, 110, 111, 120, 121, 130"
    )]
    operation: Option<RpcRequest>,
    #[prost(uint64, optional, tag = "14")]
    time_left_ns: Option<u64>,
    #[prost(message, optional, tag = "93")]
    origin: Option<Origin>,
    #[prost(bool, tag = "94")]
    is_admitted: bool,
}

/// The outer message of a response.
#[derive(prost::Message)]
struct ResponseMessage {
    #[prost(
        oneof = "RpcResponse",
        tags = "1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 60, 61, 80, 90, 100, 110, 111"
    )]
    response: Option<RpcResponse>,
    /// The writes that the request has committed.
    #[prost(message, repeated, tag = "91")]
    writes: Vec<WriteId>,
}

impl Envelope {
    /// The error of [`Self::decode`] for an operation that this version does not know.
    pub(crate) const UNKNOWN_OPERATION: &str = "empty request";

    /// Encodes the request, including its protocol byte.
    pub(crate) fn encode(self) -> Bytes {
        let Self { cluster, credentials, origin, time_left, is_admitted, operation } = self;
        let (username, password) = credentials
            .map(|caller| (caller.username().to_owned(), caller.password().to_owned()))
            .unwrap_or_default();
        let (operation, time_left_ns) = (Some(operation), time_left.map(nanoseconds));
        tagged(
            SERVICE,
            &EnvelopeMessage {
                cluster,
                username,
                password,
                operation,
                time_left_ns,
                origin,
                is_admitted,
            },
        )
    }

    /// Decodes a request without its protocol byte. Statements remain encoded.
    ///
    /// # Errors
    /// The bytes are not a valid request.
    pub(crate) fn decode(bytes: Bytes) -> Result<Self, String> {
        let message = EnvelopeMessage::decode(bytes).map_err(|error| error.to_string())?;
        Ok(Self {
            cluster: message.cluster,
            origin: message.origin,
            is_admitted: message.is_admitted,
            credentials: Credentials::new(message.username, message.password),
            time_left: message.time_left_ns.map(Duration::from_nanos),
            operation: message.operation.ok_or(Self::UNKNOWN_OPERATION)?,
        })
    }
}

impl From<EncodedRequest> for RpcRequest {
    fn from(EncodedRequest { kind, bytes }: EncodedRequest) -> Self {
        match kind {
            RequestKind::Execute => Self::Execute(bytes),
            RequestKind::Query => Self::Query(bytes),
            RequestKind::Unified => Self::Unified(bytes),
        }
    }
}

impl From<Error> for RpcResponse {
    fn from(error: Error) -> Self {
        Self::Failed(error.into())
    }
}

impl From<EntryReport> for RpcResponse {
    fn from(report: EntryReport) -> Self {
        Self::Reach(report)
    }
}

impl RpcResponse {
    /// Encodes the response, with the IDs of the writes that the request has committed.
    pub(crate) fn encode_with(self, writes: Vec<WriteId>) -> Bytes {
        ResponseMessage { response: Some(self), writes }.encode_to_vec().into()
    }

    /// Encodes the response to a request that has written nothing.
    pub(crate) fn into_bytes(self) -> Bytes {
        self.encode_with(Vec::new())
    }

    /// Decodes a response, and adds its writes to the scope of the running task.
    ///
    /// # Errors
    /// The bytes are not a valid response.
    pub(crate) fn decode(bytes: Bytes) -> Result<Self, String> {
        let message = ResponseMessage::decode(bytes).map_err(|error| error.to_string())?;
        crate::ClientScope::current().add_writes(&message.writes);
        message.response.ok_or_else(|| "empty response".to_owned())
    }
}

/// A duration in nanoseconds, saturating.
pub(super) fn nanoseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}
