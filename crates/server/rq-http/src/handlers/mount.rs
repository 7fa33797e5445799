//! `/mount/call`, `/mount/pages` and `/app/v1/NAME`: the protocols of `rqctl mount` and `rqctl app`.

use http::{HeaderMap, StatusCode};
use rq_mount_protocol::{Message, directory::PATH_PREFIX};
use rq_node::{Error, PageResponse};

use crate::server::{
    authorize::authorize_app,
    error, outgoing,
    respond::{Reply, StreamedBody},
    routes::BINARY,
    service::{HttpCall, refuse_permission},
};

/// Runs a call on the leader.
pub(crate) async fn call(call: &mut HttpCall<'_>) -> Reply {
    let message = match receive(call).await {
        Ok(message) => message,
        Err(refusal) => return refusal,
    };
    match async { call.service.node()?.mount_call(message, &call.route()).await }.await {
        Ok(reply) => binary(reply.encode_to_vec()),
        Err(error) => failure(call, error),
    }
}

/// Runs a call for an application's directory.
pub(crate) async fn directory(call: &mut HttpCall<'_>) -> Reply {
    let name = call.head.uri.path().strip_prefix(PATH_PREFIX).unwrap_or_default();
    if let Err(refusal) = authorize_app(call.service, &call.head.headers, name).await {
        return refuse_permission(refusal);
    }
    let body = match call.read_body().await {
        Ok(body) => body,
        Err(refusal) => return refusal,
    };
    call.admission.release();
    match async { call.service.node()?.directory_call(name, body, &call.route()).await }.await {
        Ok(reply) => binary(reply.encode_to_vec()),
        Err(error) => failure(call, error),
    }
}

/// Sends the pages that a mount lacks.
pub(crate) async fn pages(call: &mut HttpCall<'_>) -> Reply {
    let request = match receive(call).await {
        Ok(request) => request,
        Err(refusal) => return refusal,
    };
    match async { call.service.node()?.mount_pages(request, &call.route()).await }.await {
        Ok(PageResponse::Memory(bytes)) => binary(bytes),
        Ok(PageResponse::Stream(send)) => {
            let timeout = call.service.limits().request_time_max;
            let stream = outgoing::start("transfer of pages", None, timeout, move |output| {
                send(output).map(|()| HeaderMap::new())
            });
            Reply { streamed: Some(StreamedBody::new(stream)), ..binary(Vec::new()) }
        }
        Err(error) => failure(call, error),
    }
}

/// Decodes the body, and releases the request's slot: a request that waits must not keep out a renewal.
async fn receive<M: Message + Default>(call: &mut HttpCall<'_>) -> Result<M, Reply> {
    let body = call.read_body().await?;
    call.admission.release();
    M::decode(body).map_err(|_| error::bad_request("the body is not a message of rqctl mount"))
}

fn binary(body: Vec<u8>) -> Reply {
    Reply { content_type: Some(BINARY), ..Reply::text(StatusCode::OK, body) }
}

/// The reply to a mount's failed request. It is never a redirect, because a mount chooses its node itself.
fn failure(call: &HttpCall<'_>, error: Error) -> Reply {
    let error =
        if matches!(error, Error::NotLeader { .. }) { Error::LeaderNotFound } else { error };
    error::text_reply(call, &error, "")
}
