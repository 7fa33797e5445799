//! `/db/shrink`: continues the job that returns free pages to the file system.

use std::time::Duration;

use http::StatusCode;
use rq_api::{
    error::Code,
    messages::UnknownParameter,
    shrink::{Phase, ShrinkRequest, ShrinkResponse},
};
use rq_node::{Error, ShrinkCall, ShrinkPhase, ShrinkProgress};

use crate::server::{error, respond::Reply, service::HttpCall};

/// Scans for a moment, and commits at most one step.
pub(crate) async fn shrink(call: &mut HttpCall<'_>) -> Reply {
    try_shrink(call).await.unwrap_or_else(|refusal| refusal)
}

async fn try_shrink(call: &mut HttpCall<'_>) -> Result<Reply, Reply> {
    // An ignored `?dry_run` would move pages.
    let mut names = call.query.split('&').filter_map(|pair| pair.split('=').next());
    if let Some(name) = names.find(|name| !["", "timeout", "redirect", "retries"].contains(name)) {
        let message = format!("{}; the options belong in the body", UnknownParameter(name));
        return Err(error::bad_request(&message));
    }
    let body = call.read_control_body().await?;
    let request: ShrinkRequest = serde_json::from_slice(&body).map_err(|problem| {
        error::bad_request(&format!(
            r#"{problem}; the body must be JSON such as {{}} or {{"dry_run": true}}"#
        ))
    })?;
    if request.max_pages == 0 {
        return Err(error::bad_request("max_pages must be at least 1"));
    }
    let node = call.service.node().map_err(|failure| error::text_reply(call, &failure, ""))?;
    let shrink_call = ShrinkCall {
        is_dry_run: request.dry_run,
        restarts: request.restart,
        pages_max: request.max_pages,
        lag_ms_max: request.max_lag_ms,
        ignores_damage: request.force,
    };
    match node.shrink(shrink_call, &call.route()).await {
        Ok(progress) => {
            Ok(Reply::json(serde_json::to_vec(&response(progress)).unwrap_or_default()))
        }
        Err(Error::Refused(Code::InvalidRequest, message)) => {
            Err(error::not_done(StatusCode::CONFLICT, Code::InvalidRequest, &message))
        }
        Err(failure) => Err(error::text_reply(call, &failure, "")),
    }
}

fn response(progress: ShrinkProgress) -> ShrinkResponse {
    let mut response = ShrinkResponse::default();
    response.phase = match progress.phase() {
        ShrinkPhase::Planned => Phase::Planned,
        ShrinkPhase::Scanning => Phase::Scanning,
        ShrinkPhase::Moving => Phase::Moving,
        ShrinkPhase::Lagging => Phase::Lagging,
        ShrinkPhase::Truncating => Phase::Truncating,
        ShrinkPhase::Done => Phase::Done,
    };
    response.database_bytes = progress.database_bytes;
    response.free_bytes = progress.free_bytes;
    response.scanned_bytes = progress.scanned_bytes;
    response.moved_bytes = progress.moved_bytes;
    response.moved_pages = progress.moved_pages;
    response.step_seconds =
        progress.step_micros.map(|micros| Duration::from_micros(micros).as_secs_f64());
    response.waiting_for = progress.waiting_for;
    response.unreachable = progress.unreachable;
    response.stalled = progress.stalled;
    response.leaked_page = progress.leaked_page;
    response.damaged = progress.damaged;
    response
}
