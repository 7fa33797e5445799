//! `/db/history/forget`: removes old writes from the history of all members.

use http::StatusCode;
use rq_api::messages::UnknownParameter;
use rq_history::document::ForgetRequest;

use crate::server::{error, respond::Reply, service::HttpCall};

/// Forgets the writes up to the time in the body.
pub(crate) async fn forget(call: &mut HttpCall<'_>) -> Reply {
    try_forget(call).await.unwrap_or_else(|refusal| refusal)
}

async fn try_forget(call: &mut HttpCall<'_>) -> Result<Reply, Reply> {
    // An ignored `?dry_run` would erase the writes.
    let mut names = call.query.split('&').filter_map(|pair| pair.split('=').next());
    if let Some(name) = names.find(|name| !["", "timeout", "redirect", "retries"].contains(name)) {
        return Err(error::bad_request(&UnknownParameter(name).to_string()));
    }
    let body = call.read_control_body().await?;
    let request: ForgetRequest = serde_json::from_slice(&body).map_err(|problem| {
        error::bad_request(&format!(
            r#"{problem}; the body must be JSON such as {{"until": "2026-11-20T10:00:00Z"}}"#
        ))
    })?;
    let node = call.service.node().map_err(|failure| error::text_reply(call, &failure, ""))?;
    match node.forget_history(request.until.as_millisecond(), &call.route()).await {
        Ok(()) => Ok(Reply::empty(StatusCode::OK)),
        Err(failure) => Err(error::text_reply(call, &failure, "")),
    }
}
