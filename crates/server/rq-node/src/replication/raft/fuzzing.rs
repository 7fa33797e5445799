//! Decoders and sample inputs for fuzzing Raft's messages.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use openraft::{
    EntryPayload, Membership,
    entry::RaftEntry as _,
    raft::{AppendEntriesRequest, TransferLeaderRequest, VoteRequest, VoteResponse},
    type_config::alias::{EntryOf, VoteOf},
};
use rq_sqlite::EntryId;
use rq_transport::fuzzing::Decoder;

use super::{
    LogId, Peer, TypeConfig, log_id,
    wire::{
        AppendResponse, Header, RaftRequest, RaftResponse, RawRequest, decode_vote, encode_vote,
    },
};
use crate::base::command::Payload;

pub(crate) const DECODERS: [Decoder; 5] = [
    Decoder {
        name: "Raft request header",
        memory_factor: 4,
        reencode: before_authorization,
        samples: requests,
    },
    Decoder { name: "Raft request", memory_factor: 160, reencode: request, samples: requests },
    Decoder { name: "Raft response", memory_factor: 8, reencode: response, samples: responses },
    Decoder { name: "snapshot header", memory_factor: 8, reencode: header, samples: headers },
    Decoder { name: "Raft vote", memory_factor: 8, reencode: vote, samples: votes },
];

/// Decodes only what is decoded before the sender is admitted.
fn before_authorization(bytes: &Bytes) -> Result<Bytes, String> {
    RawRequest::decode(bytes.clone()).map(|_| bytes.clone())
}

fn request(bytes: &Bytes) -> Result<Bytes, String> {
    let sealed = RawRequest::decode(bytes.clone())?;
    let header = sealed.header.clone();
    Ok(untagged(sealed.open()?.encode(header)))
}

fn response(bytes: &Bytes) -> Result<Bytes, String> {
    RaftResponse::decode(bytes.clone()).map(RaftResponse::encode)
}

fn header(bytes: &Bytes) -> Result<Bytes, String> {
    Header::decode(bytes).map(Header::encode)
}

fn vote(bytes: &Bytes) -> Result<Bytes, String> {
    decode_vote(bytes).map(|vote| encode_vote(&vote))
}

/// Removes the protocol byte.
fn untagged(mut bytes: Bytes) -> Bytes {
    bytes.split_off(1)
}

fn sample_header() -> Header {
    Header {
        cluster: "0123456789abcdef".to_owned(),
        to: 7,
        name: "node".to_owned(),
        from: u64::MAX,
        leads: true,
        acknowledged: Some(9),
    }
}

fn sample_vote() -> VoteOf<TypeConfig> {
    openraft::Vote::new_committed(3, u64::MAX)
}

fn at(term: u64, index: u64) -> LogId {
    log_id(EntryId { term, index })
}

fn membership() -> Membership<u64, Peer> {
    let peer = |name: &str| Peer {
        name: name.to_owned(),
        raft_addr: format!("{name}:4002"),
        api_url: format!("http://{name}:4001"),
        replica: false,
        rules: 1,
        sqlite: 0,
        drain: None,
    };
    let nodes = BTreeMap::from([(1, peer("a")), (2, peer("b"))]);
    Membership::new(vec![BTreeSet::from([1]), BTreeSet::from([1, 2])], nodes)
        .expect("each voter has a node")
}

fn entries() -> Vec<EntryOf<TypeConfig>> {
    let command = Payload::from_bytes(Bytes::from_static(b"\x01\x00a command"));
    [EntryPayload::Blank, EntryPayload::Normal(command), EntryPayload::Membership(membership())]
        .into_iter()
        .zip(6..)
        .map(|(payload, index)| openraft::Entry::new(at(3, index), payload))
        .collect()
}

fn requests() -> Vec<Bytes> {
    let append = |prev_log_id, entries| {
        let leader_commit = Some(at(2, 5));
        let vote = sample_vote();
        RaftRequest::Append(AppendEntriesRequest { vote, prev_log_id, entries, leader_commit })
    };
    let vote = VoteRequest::new(openraft::Vote::new(4, 9), Some(at(3, 8)));
    let transfer = TransferLeaderRequest::new(sample_vote(), 7, Some(at(3, 8)));
    [
        append(Some(at(2, 5)), entries()),
        append(None, Vec::new()),
        RaftRequest::Vote(vote.clone()),
        RaftRequest::PreVote(vote),
        RaftRequest::Transfer(transfer),
    ]
    .map(|request| untagged(request.encode(sample_header())))
    .into()
}

fn responses() -> Vec<Bytes> {
    [
        RaftResponse::Append(AppendResponse::Success),
        RaftResponse::Append(AppendResponse::PartialSuccess(Some(at(3, 7)))),
        RaftResponse::AppendedUnread,
        RaftResponse::Append(AppendResponse::Conflict),
        RaftResponse::Append(AppendResponse::HigherVote(sample_vote())),
        RaftResponse::Vote(VoteResponse::new(sample_vote(), Some(at(3, 7)), true)),
        RaftResponse::Transfer(Ok(())),
        RaftResponse::Transfer(Err("not now".to_owned())),
        RaftResponse::Refused("it is meant for another".into()),
    ]
    .map(RaftResponse::encode)
    .into()
}

fn headers() -> Vec<Bytes> {
    vec![sample_header().encode()]
}

fn votes() -> Vec<Bytes> {
    vec![encode_vote(&sample_vote()), encode_vote(&openraft::Vote::new(0, 0))]
}
