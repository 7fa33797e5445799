//! `/recover/*`: the operator's decisions about this node's database; never forwarded.

use http::StatusCode;
use rq_node::Error;
use serde_json::Value;

use crate::{
    handlers::remove,
    server::{error, respond::Reply, service::HttpCall},
};

/// Skips the entry that the body `{"index": N}` names.
pub(crate) async fn skip(call: &mut HttpCall<'_>) -> Reply {
    let index = match entry_index(call).await {
        Ok(index) => index,
        Err(refusal) => return refusal,
    };
    let service = call.service;
    let skipped = async { service.node()?.skip_entry(index).await }.await;
    reply(call, skipped)
}

/// Runs the entry that the body `{"index": N}` names.
pub(crate) async fn apply(call: &mut HttpCall<'_>) -> Reply {
    let index = match entry_index(call).await {
        Ok(index) => index,
        Err(refusal) => return refusal,
    };
    let service = call.service;
    let applied = async { service.node()?.apply_entry(index).await }.await;
    reply(call, applied)
}

async fn entry_index(call: &mut HttpCall<'_>) -> Result<u64, Reply> {
    let body = call.read_control_body().await?;
    let body = serde_json::from_slice::<Value>(rq_text::without_mark(&body)).unwrap_or_default();
    body["index"].as_u64().ok_or_else(|| invalid_body_reply(r#"{"index": NUMBER}"#))
}

/// Fetches the database of the member that the body `{"id": ID}` names.
pub(crate) async fn repair(call: &mut HttpCall<'_>) -> Reply {
    let body = match call.read_control_body().await {
        Ok(body) => body,
        Err(refusal) => return refusal,
    };
    let Some(name) = remove::name(&body) else { return invalid_body_reply(r#"{"id": "NODE-ID"}"#) };
    let service = call.service;
    let repaired = async { service.node()?.repair_from(&name).await }.await;
    reply(call, repaired)
}

fn invalid_body_reply(body: &str) -> Reply {
    error::bad_request(&format!("the body must be {body}"))
}

fn reply(call: &HttpCall<'_>, result: Result<(), Error>) -> Reply {
    match result {
        Ok(()) => Reply::empty(StatusCode::OK),
        Err(refusal) => error::text_reply(call, &refusal, ""),
    }
}
