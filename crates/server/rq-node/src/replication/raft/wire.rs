//! Raft's wire format: converts openraft's requests and responses to and from protobuf.
//!
//! Every request names its cluster and the Raft IDs of its recipient and sender. A node rejects requests meant for
//! another node before openraft sees them; see `handler`. Such requests occur when an address is reassigned, or when a
//! cluster is recovered without one of its members.
//!
//! A request is decoded in two steps: [`RawRequest`] decodes the header and keeps the entries as bytes. So a sender that is
//! not admitted cannot make this node allocate more memory than the bytes it has sent.
//!
//! Field numbers are never reused. Invalid bytes cause an error, never a panic. Terms and indexes above [`NUMBER_MAX`]
//! are invalid too, so that incrementing a valid one never overflows.

use bytes::Bytes;
use openraft::{
    entry::RaftEntry as _,
    raft::{AppendEntriesRequest, TransferLeaderRequest, VoteRequest, VoteResponse},
    type_config::alias::{EntryOf, VoteOf},
};
use prost::Message as _;
use rq_sqlite::EntryId;
use rq_text::peer::PeerFailure;

use super::{
    LogId, TypeConfig, entry_id,
    log::{decode_content, encode_content},
    log_id,
};
use crate::base::{
    call_kind::{RAFT, tagged},
    error_codes::{self, ErrorCodes},
    protobuf::Fields,
};

type Vote = VoteOf<TypeConfig>;

/// The greatest valid term or index. No cluster ever comes near it.
const NUMBER_MAX: u64 = u64::MAX / 2;
/// The maximum number of entries accepted in one append. Senders stay far below it (see [`super::timing`]).
const ENTRIES_MAX: usize = 4096;

/// The receiver and the sender of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Header {
    /// The ID of the cluster of the sender and the recipient.
    pub(crate) cluster: String,
    /// The recipient's Raft ID.
    pub(crate) to: u64,
    /// The recipient's node ID.
    pub(crate) name: String,
    /// The sender's Raft ID.
    pub(crate) from: u64,
    /// Whether the sender is the leader with a valid lease. A leader without a quorum keeps sending heartbeats, but
    /// they must not count as contact with the cluster.
    pub(crate) leads: bool,
    /// In an append, the last entry that the recipient has acknowledged to the sender in this term, if any.
    pub(crate) acknowledged: Option<u64>,
}

/// A request with a decoded header and undecoded entries.
pub(crate) struct RawRequest {
    /// The request's receiver and sender.
    pub(crate) header: Header,
    body: Option<RequestBody>,
}

/// A Raft request from one member to another.
#[derive(Debug)]
pub(crate) enum RaftRequest {
    Append(AppendEntriesRequest<TypeConfig>),
    Vote(VoteRequest<TypeConfig>),
    /// A vote request that follows a leadership transfer. The message does not name the transferring leader.
    TransferVote(VoteRequest<TypeConfig>),
    PreVote(VoteRequest<TypeConfig>),
    Transfer(TransferLeaderRequest<TypeConfig>),
}

/// The response to a Raft request.
#[derive(Debug)]
pub(crate) enum RaftResponse {
    Append(AppendResponse),
    /// An append has succeeded on a node that nobody reads from; see `commit_notices`.
    AppendedUnread,
    Vote(VoteResponse<TypeConfig>),
    /// Whether a leadership transfer was accepted, or why not.
    Transfer(Result<(), String>),
    /// The request was rejected before it reached Raft, for example because it is meant for another node or Raft has
    /// stopped.
    Refused(PeerFailure),
}

/// The response to an append. Unlike openraft's result, it does not repeat the log IDs of the request.
#[derive(Debug)]
pub(crate) enum AppendResponse {
    Success,
    /// The log matches only up to this entry.
    PartialSuccess(Option<LogId>),
    /// The log lacks the entry that precedes those of the request.
    Conflict,
    HigherVote(Vote),
}

impl Header {
    /// Encodes a request without a body. It only tells the recipient which member the sender expects at that address.
    pub(crate) fn encode_alone(self) -> Bytes {
        tagged(RAFT, &self.message(None))
    }

    /// Encodes the header alone, for code that forwards it as opaque bytes.
    pub(crate) fn encode(self) -> Bytes {
        self.message(None).encode_to_vec().into()
    }

    fn message(self, body: Option<RequestBody>) -> RequestMessage {
        let Self { cluster, to, name, from, leads, acknowledged } = self;
        RequestMessage { cluster, to, from, body, leads, acknowledged, name }
    }

    /// Decodes a header alone.
    ///
    /// # Errors
    /// The bytes are not a valid header.
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, String> {
        RawRequest::decode(Bytes::copy_from_slice(bytes)).map(|sealed| sealed.header)
    }
}

impl RawRequest {
    /// Decodes the header of a request.
    ///
    /// # Errors
    /// The bytes are not a valid request.
    pub(crate) fn decode(bytes: Bytes) -> Result<Self, String> {
        let message = RequestMessage::decode(bytes).map_err(|error| error.to_string())?;
        let RequestMessage { cluster, to, from, body, leads, acknowledged, name } = message;
        Ok(Self { header: Header { cluster, to, name, from, leads, acknowledged }, body })
    }

    /// Decodes the body.
    ///
    /// # Errors
    /// The bytes are not a valid request, or it has more than [`ENTRIES_MAX`] entries.
    pub(crate) fn open(self) -> Result<RaftRequest, String> {
        let invalid = |error: prost::DecodeError| error.to_string();
        Ok(match self.body.ok_or("empty request")? {
            RequestBody::Append(bytes) => {
                let entries = Fields::of(&bytes).filter(|field| {
                    field.as_ref().map_or(true, |field| field.number == AppendMessage::ENTRIES)
                });
                let count = entries
                    .take(ENTRIES_MAX + 1)
                    .try_fold(0, |count, field| field.map(|_| count + 1))?;
                if count > ENTRIES_MAX {
                    return Err(format!("an append has more than {ENTRIES_MAX} entries"));
                }
                RaftRequest::Append(read_append(AppendMessage::decode(bytes).map_err(invalid)?)?)
            }
            RequestBody::Vote(message) if message.transfer => {
                RaftRequest::TransferVote(read_vote_request(message)?)
            }
            RequestBody::Vote(message) => RaftRequest::Vote(read_vote_request(message)?),
            RequestBody::PreVote(message) => RaftRequest::PreVote(read_vote_request(message)?),
            RequestBody::Transfer(message) => RaftRequest::Transfer(TransferLeaderRequest::new(
                read_vote(message.vote)?,
                message.to,
                message.last.map(read_id).transpose()?,
            )),
        })
    }
}

impl RaftRequest {
    /// Encodes the request.
    pub(crate) fn encode(self, header: Header) -> Bytes {
        let body = match self {
            Self::Append(request) => {
                // Encoded directly after the header, so that the entries are copied only once.
                let append = append_message(request);
                let mut bytes = Vec::from(tagged(RAFT, &header.message(None)));
                bytes.reserve_exact(append.encoded_len() + 11);
                bytes.push(APPEND_KEY);
                append
                    .encode_length_delimited(&mut bytes)
                    .expect("writing to a vector cannot fail");
                return bytes.into();
            }
            Self::Vote(request) => RequestBody::Vote(vote_message(&request)),
            Self::TransferVote(request) => {
                RequestBody::Vote(VoteRequestMessage { transfer: true, ..vote_message(&request) })
            }
            Self::PreVote(request) => RequestBody::PreVote(vote_message(&request)),
            Self::Transfer(request) => RequestBody::Transfer(TransferMessage {
                vote: Some(write_vote(request.from_leader())),
                to: *request.to_node_id(),
                last: request.last_log_id().map(write_id),
            }),
        };
        tagged(RAFT, &header.message(Some(body)))
    }
}

impl RaftResponse {
    /// Encodes the response.
    pub(crate) fn encode(self) -> Bytes {
        let mut codes = None;
        let body = match self {
            Self::Append(response) => ResponseBody::Append(write_appended(&response)),
            Self::AppendedUnread => ResponseBody::Append(AppendResponseMessage {
                is_unread: true,
                ..write_appended(&AppendResponse::Success)
            }),
            Self::Vote(response) => ResponseBody::Vote(VoteResponseMessage {
                vote: Some(write_vote(&response.vote)),
                granted: response.vote_granted,
                last: response.last_log_id.as_ref().map(write_id),
            }),
            Self::Transfer(Ok(())) => ResponseBody::Transfer(String::new()),
            Self::Transfer(Err(reason)) => ResponseBody::Transfer(reason),
            Self::Refused(reason) => {
                codes = Some(ErrorCodes::of(&reason));
                ResponseBody::Refused(reason.text)
            }
        };
        ResponseMessage { body: Some(body), codes }.encode_to_vec().into()
    }

    /// Decodes a response.
    ///
    /// # Errors
    /// The bytes are not a valid response.
    pub(crate) fn decode(bytes: Bytes) -> Result<Self, String> {
        let message = ResponseMessage::decode(bytes).map_err(|error| error.to_string())?;
        Ok(match message.body.ok_or("empty response")? {
            ResponseBody::Append(AppendResponseMessage {
                end: APPENDED, is_unread: true, ..
            }) => Self::AppendedUnread,
            ResponseBody::Append(message) => Self::Append(read_appended(message)?),
            ResponseBody::Vote(message) => Self::Vote(VoteResponse::new(
                read_vote(message.vote)?,
                message.last.map(read_id).transpose()?,
                message.granted,
            )),
            ResponseBody::Transfer(reason) if reason.is_empty() => Self::Transfer(Ok(())),
            ResponseBody::Transfer(reason) => Self::Transfer(Err(reason)),
            ResponseBody::Refused(reason) => {
                Self::Refused(error_codes::received(reason, message.codes.as_ref()))
            }
        })
    }
}

/// Encodes a vote, for code that forwards it as opaque bytes.
pub(crate) fn encode_vote(vote: &Vote) -> Bytes {
    write_vote(vote).encode_to_vec().into()
}

/// Decodes a vote.
///
/// # Errors
/// The bytes are not a valid vote.
pub(crate) fn decode_vote(bytes: &[u8]) -> Result<Vote, String> {
    let message = VoteMessage::decode(bytes).map_err(|error| error.to_string())?;
    read_vote(Some(message))
}

fn append_message(request: AppendEntriesRequest<TypeConfig>) -> AppendMessage {
    let entries = request.entries.into_iter().map(|entry| {
        let id = entry_id(&entry.log_id);
        let (kind, payload) = encode_content(entry.payload);
        EntryMessage { term: id.term, index: id.index, kind: kind.into(), payload }
    });
    AppendMessage {
        vote: Some(write_vote(&request.vote)),
        previous: request.prev_log_id.as_ref().map(write_id),
        entries: entries.collect(),
        commit: request.leader_commit.as_ref().map(write_id),
    }
}

fn read_append(message: AppendMessage) -> Result<AppendEntriesRequest<TypeConfig>, String> {
    let previous = message.previous.map(read_id).transpose()?;
    let first = previous.as_ref().map_or(0, |id: &LogId| id.index() + 1);
    let mut entries: Vec<EntryOf<TypeConfig>> = Vec::new();
    for (next, entry) in (first..).zip(message.entries) {
        let EntryMessage { term, index, kind, payload } = entry;
        // openraft assumes that indexes are consecutive.
        if index != next {
            return Err(format!("expected entry {next}, found {index}"));
        }
        let kind =
            u8::try_from(kind).map_err(|_| format!("entry {index} has invalid kind {kind}"))?;
        entries.push(openraft::Entry::new(
            read_id(IdMessage { term, index })?,
            decode_content(index, kind, payload)?,
        ));
    }
    Ok(AppendEntriesRequest {
        vote: read_vote(message.vote)?,
        prev_log_id: previous,
        entries,
        leader_commit: message.commit.map(read_id).transpose()?,
    })
}

fn write_appended(response: &AppendResponse) -> AppendResponseMessage {
    let (end, reached, vote) = match response {
        AppendResponse::Success => (APPENDED, None, None),
        AppendResponse::PartialSuccess(reached) => (APPENDED_PARTLY, reached.as_ref(), None),
        AppendResponse::Conflict => (APPEND_CONFLICT, None, None),
        AppendResponse::HigherVote(vote) => (APPEND_HIGHER_VOTE, None, Some(vote)),
    };
    AppendResponseMessage {
        end,
        reached: reached.map(write_id),
        vote: vote.map(write_vote),
        is_unread: false,
    }
}

fn read_appended(message: AppendResponseMessage) -> Result<AppendResponse, String> {
    Ok(match message.end {
        APPENDED => AppendResponse::Success,
        APPENDED_PARTLY => {
            AppendResponse::PartialSuccess(message.reached.map(read_id).transpose()?)
        }
        APPEND_CONFLICT => AppendResponse::Conflict,
        APPEND_HIGHER_VOTE => AppendResponse::HigherVote(read_vote(message.vote)?),
        other => return Err(format!("unknown response kind {other}")),
    })
}

fn vote_message(request: &VoteRequest<TypeConfig>) -> VoteRequestMessage {
    VoteRequestMessage {
        vote: Some(write_vote(&request.vote)),
        last: request.last_log_id.as_ref().map(write_id),
        transfer: false,
    }
}

fn read_vote_request(message: VoteRequestMessage) -> Result<VoteRequest<TypeConfig>, String> {
    let vote = read_vote(message.vote)?;
    Ok(VoteRequest::new(vote, message.last.map(read_id).transpose()?))
}

fn write_vote(vote: &Vote) -> VoteMessage {
    let openraft::Vote { leader_id, committed } = vote;
    VoteMessage { term: leader_id.term, node: Some(leader_id.voted_for), committed: *committed }
}

fn read_vote(message: Option<VoteMessage>) -> Result<Vote, String> {
    let VoteMessage { term, node, committed } = message.ok_or("the vote is missing")?;
    let node = node.ok_or("the vote names no node")?;
    if term > NUMBER_MAX {
        return Err(format!("invalid term {term} in a vote"));
    }
    Ok(if committed {
        openraft::Vote::new_committed(term, node)
    } else {
        openraft::Vote::new(term, node)
    })
}

fn write_id(id: &LogId) -> IdMessage {
    let EntryId { term, index } = entry_id(id);
    IdMessage { term, index }
}

fn read_id(IdMessage { term, index }: IdMessage) -> Result<LogId, String> {
    if term > NUMBER_MAX || index > NUMBER_MAX {
        return Err(format!("invalid log ID: index {index}, term {term}"));
    }
    Ok(log_id(EntryId { term, index }))
}

/// The protobuf key of [`RequestBody::Append`]: field 4, length-delimited.
const APPEND_KEY: u8 = 4 << 3 | 2;

const APPENDED: u32 = 1;
const APPENDED_PARTLY: u32 = 2;
const APPEND_CONFLICT: u32 = 3;
const APPEND_HIGHER_VOTE: u32 = 4;

#[derive(Clone, PartialEq, prost::Message)]
struct RequestMessage {
    #[prost(string, tag = "1")]
    cluster: String,
    #[prost(fixed64, tag = "2")]
    to: u64,
    #[prost(fixed64, tag = "3")]
    from: u64,
    #[prost(oneof = "RequestBody", tags = "4, 5, 6, 7")]
    body: Option<RequestBody>,
    #[prost(bool, tag = "8")]
    leads: bool,
    #[prost(uint64, optional, tag = "9")]
    acknowledged: Option<u64>,
    #[prost(string, tag = "10")]
    name: String,
}

#[derive(Clone, PartialEq, prost::Oneof)]
enum RequestBody {
    /// An [`AppendMessage`]. It stays encoded until its entries are counted.
    #[prost(bytes = "bytes", tag = "4")]
    Append(Bytes),
    #[prost(message, tag = "5")]
    Vote(VoteRequestMessage),
    #[prost(message, tag = "6")]
    PreVote(VoteRequestMessage),
    #[prost(message, tag = "7")]
    Transfer(TransferMessage),
}

#[derive(Clone, PartialEq, prost::Message)]
struct AppendMessage {
    #[prost(message, optional, tag = "1")]
    vote: Option<VoteMessage>,
    #[prost(message, optional, tag = "2")]
    previous: Option<IdMessage>,
    #[prost(message, repeated, tag = "3")]
    entries: Vec<EntryMessage>,
    #[prost(message, optional, tag = "4")]
    commit: Option<IdMessage>,
}

impl AppendMessage {
    /// The field number of the entries.
    const ENTRIES: u32 = 3;
}

#[derive(Clone, PartialEq, prost::Message)]
struct EntryMessage {
    #[prost(uint64, tag = "1")]
    term: u64,
    #[prost(uint64, tag = "2")]
    index: u64,
    #[prost(uint32, tag = "3")]
    kind: u32,
    #[prost(bytes = "bytes", tag = "4")]
    payload: Bytes,
}

#[derive(Clone, PartialEq, prost::Message)]
struct VoteRequestMessage {
    #[prost(message, optional, tag = "1")]
    vote: Option<VoteMessage>,
    #[prost(message, optional, tag = "2")]
    last: Option<IdMessage>,
    #[prost(bool, tag = "3")]
    transfer: bool,
}

#[derive(Clone, PartialEq, prost::Message)]
struct TransferMessage {
    #[prost(message, optional, tag = "1")]
    vote: Option<VoteMessage>,
    #[prost(fixed64, tag = "2")]
    to: u64,
    #[prost(message, optional, tag = "3")]
    last: Option<IdMessage>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct ResponseMessage {
    #[prost(oneof = "ResponseBody", tags = "1, 2, 3, 4")]
    body: Option<ResponseBody>,
    /// The codes of a refusal.
    #[prost(message, optional, tag = "5")]
    codes: Option<ErrorCodes>,
}

#[derive(Clone, PartialEq, prost::Oneof)]
enum ResponseBody {
    #[prost(message, tag = "1")]
    Append(AppendResponseMessage),
    #[prost(message, tag = "2")]
    Vote(VoteResponseMessage),
    #[prost(string, tag = "3")]
    Transfer(String),
    #[prost(string, tag = "4")]
    Refused(String),
}

#[derive(Clone, PartialEq, prost::Message)]
struct AppendResponseMessage {
    #[prost(uint32, tag = "1")]
    end: u32,
    #[prost(message, optional, tag = "2")]
    reached: Option<IdMessage>,
    #[prost(message, optional, tag = "3")]
    vote: Option<VoteMessage>,
    #[prost(bool, tag = "4")]
    is_unread: bool,
}

#[derive(Clone, PartialEq, prost::Message)]
struct VoteResponseMessage {
    #[prost(message, optional, tag = "1")]
    vote: Option<VoteMessage>,
    #[prost(bool, tag = "2")]
    granted: bool,
    #[prost(message, optional, tag = "3")]
    last: Option<IdMessage>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct VoteMessage {
    #[prost(uint64, tag = "1")]
    term: u64,
    #[prost(fixed64, optional, tag = "2")]
    node: Option<u64>,
    #[prost(bool, tag = "3")]
    committed: bool,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
struct IdMessage {
    #[prost(uint64, tag = "1")]
    term: u64,
    #[prost(uint64, tag = "2")]
    index: u64,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn header() -> Header {
        Header {
            cluster: "c".to_owned(),
            to: 7,
            name: "n".to_owned(),
            from: 8,
            leads: true,
            acknowledged: Some(5),
        }
    }

    fn open(body: RequestBody) -> Result<RaftRequest, String> {
        let message = header().message(Some(body));
        let sealed =
            RawRequest::decode(message.encode_to_vec().into()).expect("its header can be read");
        assert_eq!(sealed.header, header());
        sealed.open()
    }

    fn vote(term: u64) -> Option<VoteMessage> {
        Some(VoteMessage { term, node: Some(8), committed: true })
    }

    fn append(previous: IdMessage, entries: Vec<EntryMessage>) -> Result<RaftRequest, String> {
        let (vote, previous) = (vote(1), Some(previous));
        let append = AppendMessage { vote, previous, entries, commit: None };
        open(RequestBody::Append(append.encode_to_vec().into()))
    }

    fn entry(index: u64) -> EntryMessage {
        EntryMessage { term: 1, index, kind: 0, payload: Bytes::new() }
    }

    #[test]
    fn impossibly_large_terms_and_indexes_are_rejected() {
        for (number, fits) in
            [(5, true), (NUMBER_MAX, true), (NUMBER_MAX + 1, false), (u64::MAX, false)]
        {
            let id = |term, index| IdMessage { term, index };
            assert_eq!(append(id(1, number), vec![]).is_ok(), fits, "{number}");
            assert_eq!(append(id(number, 1), vec![]).is_ok(), fits, "{number}");
            let entries = vec![EntryMessage { term: number, ..entry(2) }];
            assert_eq!(append(id(1, 1), entries).is_ok(), fits, "{number}");
            let last = Some(id(1, number));
            let asked = VoteRequestMessage { vote: vote(number), last, transfer: false };
            assert_eq!(open(RequestBody::Vote(asked.clone())).is_ok(), fits, "{number}");
            assert_eq!(open(RequestBody::PreVote(asked)).is_ok(), fits, "{number}");
            let handed = TransferMessage { vote: vote(number), to: 7, last };
            assert_eq!(open(RequestBody::Transfer(handed)).is_ok(), fits, "{number}");
            let commit = Some(id(1, number));
            let (vote, entries) = (vote(1), vec![]);
            let told = AppendMessage { vote, previous: None, entries, commit };
            assert_eq!(
                open(RequestBody::Append(told.encode_to_vec().into())).is_ok(),
                fits,
                "{number}"
            );
        }
        let last = IdMessage { term: 1, index: NUMBER_MAX };
        assert!(append(last, vec![entry(NUMBER_MAX + 1)]).is_err());
        assert!(append(last, vec![entry(0)]).is_err());
    }

    #[test]
    fn the_entries_of_an_append_are_counted_before_they_are_read() {
        let entries = |count: u64| (1..=count).map(entry).collect();
        let before = IdMessage { term: 0, index: 0 };
        let most = ENTRIES_MAX as u64;
        assert!(append(before, entries(most)).is_ok());
        let refused = append(before, entries(most + 1)).expect_err("one too many");
        assert!(refused.contains("more than 4096 entries"), "{refused}");
        // Each of these entries is invalid too, but they must be rejected before memory is allocated for them.
        let empty =
            vec![EntryMessage { term: 0, index: 0, kind: 0, payload: Bytes::new() }; 100_000];
        let refused = append(before, empty).expect_err("there are too many");
        assert!(refused.contains("more than 4096 entries"), "{refused}");
    }
}
