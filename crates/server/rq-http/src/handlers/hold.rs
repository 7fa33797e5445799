//! `/db/hold`: blocks writes, so that a backup has every write that precedes a load.

use http::StatusCode;
use rq_api::params;
use serde_json::json;

use crate::{
    handlers::archived,
    server::{error, respond::Reply, routes::JSON, service::HttpCall},
};

/// Begins or renews the hold `id`, or ends it with `release`.
pub(crate) async fn hold(call: &HttpCall<'_>) -> Reply {
    let Some(id) = parameter(call, "id").and_then(|id| id.parse().ok()) else {
        return error::bad_request("id must be a random positive integer of up to 64 bits");
    };
    let reply = async {
        let (node, route) = (call.service.node()?, call.route());
        if is_on(call, "release") {
            return node.release_writes(id, &route).await.map(|()| Reply::empty(StatusCode::OK));
        }
        // A string, because many JSON parsers round large numbers.
        let body = json!({ "mark": node.hold_writes(id, &route).await?.to_string() });
        let reply =
            Reply { content_type: Some(JSON), ..Reply::json(body.to_string().into_bytes()) };
        Ok(archived::wait(call, Some(node.applied_index()), reply).await)
    };
    reply.await.unwrap_or_else(|error| error::text_reply(call, &error, ""))
}

/// The mark on which a load is conditional.
///
/// # Errors
/// The mark is malformed.
pub(crate) fn mark(call: &HttpCall<'_>) -> Result<Option<u64>, &'static str> {
    let mark = parameter(call, "unless_changed").map(str::parse).transpose();
    mark.map_err(|_| "unless_changed must be the mark that /db/hold has returned")
}

/// Whether a switch of the query string is on.
pub(super) fn is_on(call: &HttpCall<'_>, name: &str) -> bool {
    parameter(call, name).is_some_and(params::is_on)
}

/// The value of a parameter of the query string, without decoding.
pub(super) fn parameter<'a>(call: &'a HttpCall<'_>, name: &str) -> Option<&'a str> {
    let mut pairs =
        call.head.uri.query()?.split('&').map(|pair| pair.split_once('=').unwrap_or((pair, "")));
    pairs.find_map(|(key, value)| (key == name).then_some(value))
}
