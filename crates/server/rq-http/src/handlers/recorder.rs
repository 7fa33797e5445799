//! `/recorder`: what this node has recorded about a period, or with `members`, the report on the cluster.
//!
//! The members are asked through the relay, so each checks the caller's permissions itself.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use http::{HeaderMap, StatusCode, header::AUTHORIZATION};
use jiff::Timestamp;
use percent_encoding::percent_decode_str;
use rq_api::{error::Code, messages::UnknownParameter, params::is_on, paths};
use rq_node::{Node, RelayStep, RelayedRequest};
use rq_recorder::{GapReason, MemberRecords, Period, Reader, Recording, Report, format};
use rq_security::Permission;
use rq_sql::Rights;
use serde_json::json;

use crate::{
    recorder::reading::{self, Files, IS_OFF, Wanted},
    server::{
        authorize::optional_rights,
        error, relay,
        respond::Reply,
        service::{HttpCall, refuse_permission},
    },
};

const DEFAULT_PERIOD_MS: i64 = 24 * 60 * 60 * 1000;
/// The longest wait for a member. A node's disk gets half of that.
const TIMEOUT_MAX: Duration = Duration::from_secs(10);
/// The maximum size of a member's response.
const RESPONSE_BYTES_MAX: usize = 64 << 20;

/// The parameters of a request.
#[derive(Clone, Copy)]
struct Query {
    period: Period,
    /// Whether only the series of the charts are returned.
    is_brief: bool,
    /// Whether the files of samples are returned as they are stored.
    wants_files: bool,
    timeout: Duration,
}

/// Handles `/recorder`.
pub(crate) async fn recorder(call: &HttpCall<'_>) -> Reply {
    try_recorder(call).await.unwrap_or_else(|refusal| refusal)
}

async fn try_recorder(call: &HttpCall<'_>) -> Result<Reply, Reply> {
    let query = parse_query(call).map_err(|problem| error::bad_request(&problem))?;
    let node = call.service.node().map_err(|failure| error::text_reply(call, &failure, ""))?;
    let is_off = || error::not_done(StatusCode::NOT_IMPLEMENTED, Code::NotImplemented, IS_OFF);
    if query.wants_files {
        return Ok(call.counted_json(files(call, query).await.ok_or_else(is_off)?));
    }

    let credentials = call.credentials();
    let rights =
        optional_rights(call.service, credentials.as_ref(), Permission::Query.into()).await;
    let has_texts = matches!(rights.map_err(refuse_permission)?, Some(Rights::Unrestricted));
    let own = own_recording(call, query, has_texts);
    if !call.params.members {
        let recording = own.await.ok_or_else(is_off)?;
        return Ok(call.counted_json(rq_api::bodies::encode(&recording, call.params.pretty)));
    }

    let others = node.members().into_iter().filter(|member| member.id != node.id());
    let requests = others.map(|member| async move {
        let request = member_recording(call, node, &member.id, query);
        let response = tokio::time::timeout(query.timeout, request).await;
        let result = response.unwrap_or_else(|_| Err("it did not respond in time".to_owned()));
        MemberRecords::new(member.id, result)
    });
    let (own, mut members) = tokio::join!(own, join_all(requests));
    members.push(MemberRecords::new(node.id().to_owned(), own.ok_or_else(|| IS_OFF.to_owned())));

    let pretty = call.params.pretty;
    let merge = move || rq_api::bodies::encode(&Report::new(query.period, members), pretty);
    let body = tokio::task::spawn_blocking(merge).await.unwrap_or_default();
    Ok(call.counted_json(body))
}

/// This node's recording; `None` if the recorder is off.
async fn own_recording(call: &HttpCall<'_>, query: Query, has_texts: bool) -> Option<Recording> {
    let wanted = Wanted {
        since_ms: query.period.since_ms.saturating_sub(Reader::LOOKBACK_MS),
        has_texts,
        includes_present: true,
        timeout: query.timeout / 2,
    };
    let condense = move |files: Files<'_>| {
        let mut reader = Reader::new(query.period, query.is_brief);
        for pair in files.pairs {
            reader.read(&pair.samples, &pair.texts);
        }
        let mut recording = reader.finish(true);
        for gap in &mut recording.gaps {
            if files.is_partial && gap.reason == GapReason::BeforeRecords {
                gap.reason = GapReason::Lost;
            }
        }
        recording
    };
    Some(reading::read(call.service.recorder.get()?, wanted, condense).await)
}

/// This node's files without their texts, and without the samples that precede the period.
async fn files(call: &HttpCall<'_>, query: Query) -> Option<Vec<u8>> {
    let timeout = query.timeout / 2;
    let wanted = Wanted { since_ms: i64::MIN, has_texts: false, includes_present: true, timeout };
    let encode = move |files: Files<'_>| {
        let thinned =
            files.pairs.map(|pair| format::thin_out(&pair.samples, query.period.since_ms));
        let encoded: Vec<_> = thinned.map(|file| data_encoding::BASE64.encode(&file)).collect();
        json!({ "files": encoded }).to_string().into_bytes()
    };
    Some(reading::read(call.service.recorder.get()?, wanted, encode).await)
}

async fn member_recording(
    call: &HttpCall<'_>,
    node: &Node,
    id: &str,
    query: Query,
) -> Result<Recording, String> {
    let mut headers = HeaderMap::new();
    if let Some(credentials) = call.head.headers.get(AUTHORIZATION) {
        headers.insert(AUTHORIZATION, credentials.clone());
    }
    let time = |time_ms| Timestamp::from_millisecond(time_ms).unwrap_or_default();
    let request = RelayedRequest {
        method: "GET".to_owned(),
        path: paths::RECORDER.to_owned(),
        query: format!(
            "since={}&until={}&brief={}&timeout={}ms",
            time(query.period.since_ms),
            time(query.period.until_ms),
            query.is_brief,
            query.timeout.as_millis()
        ),
        headers: relay::headers::encode(&headers),
        body: Bytes::new(),
        is_http_1_0: false,
    };

    // Fetch the response chunk by chunk.
    let unreachable = |error| format!("it is unreachable: {error}");
    let mut chunk = node.relay(id, RelayStep::Start(request)).await.map_err(unreachable)?;
    let status = chunk.status;
    let mut body = chunk.data.to_vec();
    while let Some(token) = chunk.next
        && body.len() <= RESPONSE_BYTES_MAX
    {
        chunk = node.relay(id, RelayStep::Continue(token)).await.map_err(unreachable)?;
        body.extend_from_slice(&chunk.data);
    }

    match status {
        200 => serde_json::from_slice(&body)
            .map_err(|error| format!("its response is malformed: {error}")),
        401 => Err("it has refused the user, who needs the permission status".to_owned()),
        404 => Err("it runs a release without a recorder".to_owned()),
        _ => Err(rq_text::shortened(String::from_utf8_lossy(&body).trim()).into_owned()),
    }
}

fn parse_query(call: &HttpCall<'_>) -> Result<Query, String> {
    let mut since_ms = None;
    let mut until_ms = None;
    let mut is_brief = false;
    let mut wants_files = false;
    for pair in call.query.split('&') {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        match name {
            "since" => since_ms = Some(parse_time(name, value)?),
            "until" => until_ms = Some(parse_time(name, value)?),
            "brief" => is_brief = is_on(value),
            "files" => wants_files = is_on(value),
            "" | "members" | "pretty" | "timeout" => {}
            _ => {
                let unknown = UnknownParameter(name);
                return Err(format!("{unknown}; use since, until, members, brief or files"));
            }
        }
    }
    if wants_files && call.params.members {
        return Err("files cannot be combined with members".to_owned());
    }

    let until_ms = until_ms.unwrap_or_else(|| Timestamp::now().as_millisecond());
    let since_ms = since_ms.unwrap_or(until_ms - DEFAULT_PERIOD_MS);
    if since_ms >= until_ms {
        return Err("since must precede until, which is now by default".to_owned());
    }
    let timeout = call.timeout().min(TIMEOUT_MAX);
    Ok(Query { period: Period { since_ms, until_ms }, is_brief, wants_files, timeout })
}

/// Parses the encoded value of a parameter as a time in RFC 3339. Returns milliseconds since 1970.
pub(super) fn parse_time(name: &str, value: &str) -> Result<i64, String> {
    let time = percent_decode_str(value).decode_utf8_lossy().parse::<Timestamp>();
    let invalid = |_| format!("invalid {name}: use a time such as 2026-11-20T10:00:00Z");
    time.map(Timestamp::as_millisecond).map_err(invalid)
}
