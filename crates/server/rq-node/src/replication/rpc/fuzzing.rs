//! Decoders and sample inputs for fuzzing the RPC messages.

use std::time::Duration;

use bytes::Bytes;
use rq_health::links::{Cause, Traffic};
use rq_security::Credentials;
use rq_sql::{Column, ErrorKind, Origin, Outcome, Rights, Rows, SqlError, Statement, Value};
use rq_sqlite::{Budget, Settings};
use rq_transport::fuzzing::Decoder;

use super::{
    message::{
        BootstrapProposal, DirectLoadStep, Envelope, Joined, LoadStep, Metadata, Newcomer, Results,
        RpcRequest, RpcResponse, SetVote, StepDown, TaggedWrite,
    },
    statements::{EncodedRequest, RequestLimits},
};
use crate::{
    Error, Level, Member, Request, RequestKind, TimedOutcome,
    base::command::{
        step::{Part, ReplacementStep},
        tag::Tag,
    },
    replication::raft::links::BrokenLinkMessage,
};

pub(crate) const DECODERS: [Decoder; 3] = [
    Decoder {
        name: "RPC envelope",
        memory_factor: 4,
        reencode: before_authorization,
        samples: requests,
    },
    Decoder { name: "RPC request", memory_factor: 160, reencode: request, samples: requests },
    Decoder { name: "RPC response", memory_factor: 160, reencode: response, samples: responses },
];

/// The default limits of a client's request.
const LIMITS: RequestLimits = RequestLimits { statements: 1_000_000, parameters: 4_000_000 };

/// Decodes only what is decoded before the caller is authorized.
fn before_authorization(bytes: &Bytes) -> Result<Bytes, String> {
    Envelope::decode(bytes.clone()).map(|_| bytes.clone())
}

fn request(bytes: &Bytes) -> Result<Bytes, String> {
    let mut envelope = Envelope::decode(bytes.clone())?;
    let reencode = |kind, bytes| {
        EncodedRequest { kind, bytes }
            .decode(LIMITS, Rights::Unrestricted, false)
            .map(|it| EncodedRequest::new(&it))
    };
    envelope.operation = match envelope.operation {
        RpcRequest::Execute(bytes) => reencode(RequestKind::Execute, bytes)?.into(),
        RpcRequest::Query(bytes) => reencode(RequestKind::Query, bytes)?.into(),
        RpcRequest::Unified(bytes) => reencode(RequestKind::Unified, bytes)?.into(),
        other => other,
    };
    Ok(envelope.encode().split_off(1))
}

fn response(bytes: &Bytes) -> Result<Bytes, String> {
    let response = match RpcResponse::decode(bytes.clone())? {
        RpcResponse::Results(results) => {
            let (results, level, index) = results.into_parts()?;
            RpcResponse::Results(Results::new(results, level, index))
        }
        RpcResponse::Failed(error) => Error::from(error).into(),
        other => other,
    };
    Ok(response.into_bytes())
}

fn statements() -> Vec<Statement> {
    let values = [
        Value::Null,
        Value::Integer(i64::MIN),
        Value::Real(-0.5),
        Value::text("é"),
        Value::Blob(vec![0, 255]),
    ];
    let mut named = Statement::with("INSERT INTO t VALUES (?, ?, ?, ?, :n)", values);
    named.parameters[4].name = Some("n".to_owned());
    vec![Statement::new("SELECT 1"), named, Statement::new("")]
}

fn newcomer() -> Newcomer {
    Newcomer {
        name: "n".to_owned(),
        raft_id: 9,
        raft_addr: "n:4002".to_owned(),
        api_url: "http://n:4001".to_owned(),
        replica: true,
        rules: 1,
        sqlite: 0,
        cluster: Some("c".to_owned()),
        process: Some(10),
    }
}

#[expect(clippy::too_many_lines, reason = "one sample for each kind of request")]
fn requests() -> Vec<Bytes> {
    let read = Request {
        kind: RequestKind::Query,
        statements: statements(),
        rights: Rights::Unrestricted,
        transaction: true,
        level: Level::Linearizable,
        freshness: Some(Duration::from_secs(1)),
        freshness_strict: true,
        linearizable_timeout: Duration::from_secs(2),
        timeout: Some(Duration::from_secs(3)),
        min_index: Some(4),
        session: None,
        unless_changed: None,
        is_chain: false,
        describes: false,
    };
    // The samples that a release has recorded must not change, so newer fields go into another.
    let session = Some(rq_sqlite::SessionState::default());
    let newer = Request { session, describes: true, ..read.clone() };
    let run = |kind| RpcRequest::from(EncodedRequest::new(&Request { kind, ..read.clone() }));
    let tag = Tag { origin: u64::MAX, sequence: 2, term: 3 };
    [
        RpcRequest::Metadata(()),
        run(RequestKind::Execute),
        run(RequestKind::Query),
        run(RequestKind::Unified),
        RpcRequest::from(EncodedRequest::new(&newer)),
        RpcRequest::Tagged(TaggedWrite {
            tag,
            unified: true,
            request: EncodedRequest::new(&newer).bytes,
        }),
        RpcRequest::Revoke(tag),
        RpcRequest::Status("n".to_owned()),
        RpcRequest::Statements(false),
        RpcRequest::ReadIndex(()),
        RpcRequest::Join(newcomer()),
        RpcRequest::Notify(newcomer()),
        RpcRequest::Bootstrap(BootstrapProposal {
            founder: newcomer(),
            cluster: "c".to_owned(),
            name: "b".to_owned(),
            raft_id: 2,
        }),
        RpcRequest::Remove("n".to_owned()),
        RpcRequest::Load(LoadStep {
            is_restore: false,
            client: None,
            step: ReplacementStep::new(
                7,
                Part::Bytes { offset: 9, bytes: Bytes::from_static(b"piece") },
            )
            .into(),
            unless_changed: Some(3),
        }),
        RpcRequest::DirectLoad(DirectLoadStep {
            to: 2,
            step: ReplacementStep::new(7, Part::Begin).into(),
            begun: 5,
            holders: vec![1, 2],
        }),
        RpcRequest::StepDown(StepDown { target: Some("n".to_owned()) }),
        RpcRequest::StepDown(StepDown { target: None }),
        RpcRequest::SetVote(SetVote { name: "n".to_owned(), votes: true }),
    ]
    .map(|operation| {
        let cluster = Some("0123456789abcdef".to_owned());
        let credentials = Credentials::new("user".to_owned(), "password".to_owned());
        let time_left = Some(Duration::from_secs(30));
        Envelope { origin: None, is_admitted: false, cluster, credentials, time_left, operation }
            .encode()
            .split_off(1)
    })
    .into()
}

fn outcomes() -> Vec<TimedOutcome> {
    let column = |name: &str| Column {
        name: name.to_owned(),
        declared_type: Some("INTEGER".to_owned()),
        table: Some("t".to_owned()),
    };
    let rows =
        vec![vec![Value::Integer(1), Value::Null], vec![Value::Real(f64::MAX), Value::text("x")]];
    let error = SqlError::new(
        ErrorKind::Constraint,
        "UNIQUE constraint failed: t.a".to_owned(),
        Origin::Write,
    );
    [
        Outcome::Empty,
        Outcome::Done { last_insert_id: Some(-1), rows_affected: Some(2) },
        Outcome::Rows(Rows { columns: vec![column("a"), column("b")], rows }),
        Outcome::Error(error),
    ]
    .map(|outcome| TimedOutcome {
        failed_at: 3,
        ..TimedOutcome::new(outcome, Duration::from_micros(7))
    })
    .into()
}

fn responses() -> Vec<Bytes> {
    let leader = Member {
        id: "n".to_owned(),
        raft_addr: "n:4002".to_owned(),
        api_url: "http://n:4001".to_owned(),
        voter: true,
    };
    let metadata = Metadata {
        parking: None,
        rules: 10,
        sqlite: 0,
        name: "n".to_owned(),
        raft_id: 9,
        cluster: Some("c".to_owned()),
        api_url: "http://n:4001".to_owned(),
        version: "v10".to_owned(),
        commit_index: 5,
        leads: true,
        is_damaged: false,
        cannot_apply: false,
        last_term: 3,
        last_index: 8,
        fitness: Metadata::LOW_ON_SPACE,
        settings: Some(
            Settings { foreign_keys: true, budget: Budget { steps: 7, pages: 0, memory: 0 } }
                .into(),
        ),
        process: Some(11),
        free_bytes: None,
        disk_report: None,
        space: None,
        bootstraps: true,
        lacks_initial_database: false,
        zone: None,
        recovered_from: Vec::new(),
        refusals: [].into(),
        refusal_codes: [].into(),
        memory_bytes: None,
        database_user: Some(12),
        changes_delivered: Some(13),
        checks: [(14, 15)].into(),
        clock_ms: None,
        silent_term: None,
        leader_priority: 0,
        applied_index: 0,
        uptime_ms: None,
        membership_index: 0,
        member_ids: Vec::new(),
        broken_links: Vec::new(),
        lacks_majority: false,
        log_hangs: false,
    };
    let broken_links = vec![BrokenLinkMessage::new(7, Traffic::Entries, Cause::NoResponse)];
    [
        RpcResponse::Metadata(Metadata { broken_links, ..metadata.clone() }),
        RpcResponse::Metadata(metadata),
        RpcResponse::Results(Results::new(outcomes(), Level::Strong, Some(8))),
        RpcResponse::Index(u64::MAX),
        RpcResponse::Joined(Joined { cluster: "c".to_owned(), already: true }),
        RpcResponse::Done(()),
        RpcResponse::Status(Bytes::from_static(b"{}")),
        RpcResponse::Excluded("it is a copy".to_owned()),
        RpcResponse::Removed(()),
        RpcResponse::from(Error::NotLeader { leader: Some(leader) }),
        RpcResponse::from(Error::disk_full(1, 2)),
        RpcResponse::from(Error::OutcomeUnknown("the connection broke".to_owned())),
    ]
    .map(RpcResponse::into_bytes)
    .into()
}
