//! `/relay/ID/PATH`: runs a request on the member with that node ID, for clients that reach only one node.
//!
//! The node that receives the request checks it like any other, and sends it over the internode transport. The
//! [`member`] checks it again, against its own users, and never relays it further. The response is fetched in chunks,
//! no faster than the client reads.
//!
//! The node ID is in the path because older versions must refuse the request. They would ignore a header, and run the
//! request themselves.

pub(crate) mod headers;
pub(super) mod member;

use std::io::{self, Write as _};

use http::{HeaderMap, HeaderValue, StatusCode, Version, header::HOST, request::Parts};
use percent_encoding::percent_decode_str;
use rq_api::{
    error::Code,
    headers::{CLUSTER, NODE, RECOVERED_FROM, RELAY_FAILED},
    messages::RelayFailure,
    paths,
};
use rq_node::{Error, Node, RelayStep, RelayedChunk, RelayedRequest};
use rq_security::Permission;
use tokio::runtime::Handle;

use crate::server::{
    activity::Activity,
    authorize::authorize,
    body::RequestBody,
    error,
    outgoing::{self, StreamWriter},
    respond::{Reply, StreamedBody},
    routes::{Endpoint, Route},
    service::{HttpCall, Service, refuse_permission},
};

/// Marks a request for another member, and holds that member's node ID.
#[derive(Clone)]
pub(super) struct Recipient(String);

/// Splits a target below `/relay/` into the encoded node ID and the target on that node.
fn split(target: &str) -> Option<(&str, &str)> {
    let rest = target.strip_prefix(paths::RELAY)?;
    Some(rest.split_at(rest.find('/')?))
}

/// The path that selects the endpoint.
pub(super) fn without_prefix(path: &str) -> &str {
    split(path).map_or(path, |(_, rest)| rest)
}

/// Handles a request below `/relay/`.
pub(super) async fn handle(
    service: &Service,
    head: &Parts,
    body: &mut RequestBody,
    activity: Option<&Activity>,
    query: &str,
) -> Reply {
    let Some((id, mut head)) = parse(head) else {
        return error::not_found_with("expected /relay/NODE-ID/PATH, such as /relay/2/status");
    };
    let Some(node) = service.slot.get() else {
        return error::not_done(
            StatusCode::SERVICE_UNAVAILABLE,
            Code::StoreNotOpen,
            &Error::NotOpen.to_string(),
        );
    };
    if let Some((wanted, own)) = head.headers.get(CLUSTER).zip(node.cluster_id())
        && *wanted != own
    {
        // Hosts identify the node at a remembered address by this response, so it must need no credentials.
        let mut reply = misdirected("this node belongs to another cluster");
        if node.recovered_from().iter().any(|earlier| wanted == earlier) {
            reply.overrides.get_or_insert_default().insert(RECOVERED_FROM, wanted.clone());
        }
        return reply;
    }
    if id == node.id() {
        return with_node_id(service.handle_endpoint(&head, body, activity, query).await, node);
    }
    head.extensions.insert(Recipient(id));
    service.handle_endpoint(&head, body, activity, query).await
}

/// Returns the node ID, and the request without its prefix.
fn parse(head: &Parts) -> Option<(String, Parts)> {
    let (id, _) = split(head.uri.path())?;
    let (_, target) = split(head.uri.path_and_query()?.as_str())?;
    let mut head = head.clone();
    if let Some(authority) = head.uri.authority() {
        // HTTP/2 has the host only in the URI, and the check of the origin needs it.
        head.headers.insert(HOST, authority.as_str().parse().ok()?);
    }
    head.uri = target.parse().ok()?;
    Some((percent_decode_str(id).decode_utf8().ok()?.into_owned(), head))
}

/// Tells the client which node has served its request.
fn with_node_id(mut reply: Reply, node: &Node) -> Reply {
    if let Ok(id) = HeaderValue::try_from(paths::encode_node_id(node.id())) {
        reply.overrides.get_or_insert_default().insert(NODE, id);
    }
    reply
}

fn misdirected(message: &str) -> Reply {
    error::not_done(StatusCode::MISDIRECTED_REQUEST, Code::Membership, message)
}

/// Sends a request that has passed this node's checks to its recipient.
pub(super) async fn send(
    mut call: HttpCall<'_>,
    route: &Route,
    Recipient(id): &Recipient,
) -> Reply {
    // These requests or their responses have no bounded length, and no need for a particular member.
    if matches!(
        route.endpoint,
        Endpoint::Load | Endpoint::Stage | Endpoint::Boot | Endpoint::Changes
    ) {
        let path = call.head.uri.path();
        return error::bad_request(&format!(
            "{path} is not relayed: send it without /relay/NODE-ID"
        ));
    }
    // A client without any permission must not cause traffic between nodes.
    if route.permissions.is_empty()
        && let Err(refusal) =
            authorize(call.service, &call.head.headers, &[Permission::Status]).await
    {
        return refuse_permission(refusal);
    }
    // As with a forwarded write, this node keeps the body while it applies the entry.
    let limit = call.service.node().map_or(u64::MAX, |node| node.forwarded_bytes_max() as u64);
    let body = match call.read_body_up_to(limit).await {
        Ok(body) => body,
        Err(refusal) => return refusal,
    };
    let request = RelayedRequest {
        method: call.head.method.to_string(),
        path: call.head.uri.path().to_owned(),
        query: call.query.to_owned(),
        headers: headers::encode(&call.head.headers),
        body,
        is_http_1_0: call.head.version == Version::HTTP_10,
    };
    let prefix = format!("{}: ", RelayFailure { id });
    let mut failure = match exchange(call.service, id, request).await {
        Ok(reply) => return reply,
        Err(Error::Membership(reason)) => misdirected(&format!("{prefix}{reason}")),
        Err(error) => error::text_reply(&call, &error, &prefix),
    };
    failure.overrides.get_or_insert_default().insert(RELAY_FAILED, HeaderValue::from_static("1"));
    failure
}

async fn exchange(service: &Service, id: &str, request: RelayedRequest) -> Result<Reply, Error> {
    let node = service.node()?;
    let first = node.relay(id, RelayStep::Start(request)).await?;
    let status = u16::try_from(first.status).ok().and_then(|code| StatusCode::from_u16(code).ok());
    let (status, headers) = status
        .zip(headers::decode(&first.headers))
        .ok_or_else(|| Error::OutcomeUnknown("the response is malformed".to_owned()))?;
    let reply = Reply { overrides: Some(Box::new(headers)), ..Reply::empty(status) };
    if first.next.is_none() && first.trailers.is_empty() {
        return Ok(Reply { body: first.data, ..reply });
    }
    let (node, id, timeout) = (node.clone(), id.to_owned(), service.limits().request_time_max);
    let stream = outgoing::start("relayed response", first.length, timeout, move |output| {
        copy_chunks(&node, &id, first, output).inspect_err(|_| output.flush_before_abort())
    });
    Ok(Reply { streamed: Some(StreamedBody::new(stream)), ..reply })
}

/// Writes `chunk` and all that follow it to the client, and returns the trailers.
fn copy_chunks(
    node: &Node,
    id: &str,
    mut chunk: RelayedChunk,
    output: &mut StreamWriter,
) -> io::Result<HeaderMap> {
    let runtime = Handle::current();
    while let Some(token) = chunk.next {
        if let Err(error) = output.write_all(&chunk.data) {
            // If this fails too, the response expires on the member.
            drop(runtime.block_on(node.relay(id, RelayStep::Cancel(token))));
            return Err(error);
        }
        chunk = runtime
            .block_on(node.relay(id, RelayStep::Continue(token)))
            .map_err(io::Error::other)?;
    }
    output.write_all(&chunk.data)?;
    headers::decode(&chunk.trailers).ok_or_else(|| io::Error::other("the trailers are malformed"))
}
