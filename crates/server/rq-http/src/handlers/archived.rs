//! `?archived`: the response to a write waits until the write is archived.

use std::time::Duration;

use http::StatusCode;
use rq_api::error::Code;

use crate::server::{error, respond::Reply, routes::Endpoint, service::HttpCall};

/// Rejects a request with `archived` that cannot be honored, before anything is written.
pub(crate) fn refusal(endpoint: Endpoint, call: &HttpCall<'_>) -> Option<Reply> {
    call.params.archived?;
    let slot = &call.service.slot;
    let reason = match endpoint {
        Endpoint::Execute if call.params.queue => "archived cannot be combined with queue",
        Endpoint::Load | Endpoint::Stage | Endpoint::Boot => {
            "archived is for /db/execute and /db/request"
        }
        Endpoint::Execute | Endpoint::Chain | Endpoint::Request | Endpoint::Hold
            if slot.get().is_some() && !slot.has_archive() =>
        {
            "archived needs an archive: start all nodes with -archive"
        }
        _ => return None,
    };
    Some(error::bad_request(reason))
}

/// Delays the reply until its entry is archived, if the client asked for that. On timeout, marks the reply as not
/// archived.
pub(crate) async fn wait(call: &HttpCall<'_>, index: Option<u64>, reply: Reply) -> Reply {
    let (Some(timeout), Some(index), Ok(node)) = (call.params.archived, index, call.service.node())
    else {
        return reply;
    };
    if Box::pin(node.wait_archived(index, timeout.positive().unwrap_or(Duration::ZERO))).await {
        return reply;
    }
    let code = Code::NotArchived;
    let error = reply.error.or_else(|| Some(code.header_value_with(code.outcome())));
    let status = if reply.status == StatusCode::OK { StatusCode::ACCEPTED } else { reply.status };
    Reply { status, error, ..reply }
}
