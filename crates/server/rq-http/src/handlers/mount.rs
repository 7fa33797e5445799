//! `/mount/call`, `/mount/pages` and `/app/v1/NAME`: the protocols of `rqctl mount` and `rqctl app`.
//!
//! A mount or host of an unsupported release may not start, but one that is running keeps its lease.
//! A request names the cluster only once its sender has had a lease renewed, so any node can tell the
//! two apart, also after a restart or a failover.

use http::{HeaderMap, StatusCode, header::USER_AGENT};
use rq_api::status::Release;
use rq_mount_protocol::{
    Action, Message, MountCall, MountReply, Outcome, Rejection, RejectionKind, Renewal,
    directory::{
        DirectoryCall, DirectoryOutcome, DirectoryReply, LeaseAction, LeaseCall, Operation,
        PATH_PREFIX,
    },
};
use rq_node::{Error, PageResponse};
use rq_security::Permission;

use crate::server::{
    authorize::{authorize, authorize_app},
    error, outgoing,
    respond::{Reply, StreamedBody},
    routes::BINARY,
    service::{HttpCall, refuse_permission},
};

/// Runs a call on the leader.
pub(crate) async fn call(call: &mut HttpCall<'_>) -> Reply {
    let mut message: MountCall = match receive(call).await {
        Ok(message) => message,
        Err(refusal) => return refusal,
    };
    if !message.only_reads()
        && let Err(refusal) =
            authorize(call.service, &call.head.headers, &[Permission::Mount]).await
    {
        return refuse_permission(refusal);
    }

    if let Some(release) = unsupported_release(call)
        && let Some(Action::Renew(renewal)) = &mut message.action
        && let Err(rejection) = admit_unsupported(release, &message.origin.cluster, renewal)
    {
        return binary(MountReply { outcome: Some(Outcome::Rejected(rejection)) }.encode_to_vec());
    }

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
    let mut body = match call.read_body().await {
        Ok(body) => body,
        Err(refusal) => return refusal,
    };
    call.admission.release();

    if let Some(release) = unsupported_release(call)
        && let Ok(mut message) = DirectoryCall::decode(body.clone())
        && let Some(Operation::Lease(LeaseCall {
            action: Some(LeaseAction::Renew(renewal)), ..
        })) = &mut message.operation
    {
        if let Err(rejection) = admit_unsupported(release, &message.cluster, renewal) {
            let outcome = Some(DirectoryOutcome::Rejected(rejection));
            return binary(DirectoryReply { outcome }.encode_to_vec());
        }
        body = message.encode_to_vec().into();
    }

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

/// The release of the mount or host that has sent a request, if that release is not supported.
fn unsupported_release(call: &HttpCall<'_>) -> Option<Release> {
    let agent = call.head.headers.get(USER_AGENT)?.to_str().ok()?;
    Release::parse(agent.strip_prefix("rq/")?).filter(|release| !release.is_supported())
}

/// Rejects the first renewal of an unsupported mount or host, and marks its later ones for the
/// leader's status. `cluster` is the cluster ID in the request.
fn admit_unsupported(
    release: Release,
    cluster: &str,
    renewal: &mut Renewal,
) -> Result<(), Rejection> {
    if cluster.is_empty() {
        let message = format!(
            "{}; install rqctl {} on this host, and start it again",
            release.describe_unsupported("this host"),
            Release::CURRENT
        );
        return Err(Rejection { kind: RejectionKind::Other.into(), message });
    }
    renewal.unsupported_release = release.to_string();
    Ok(())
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
