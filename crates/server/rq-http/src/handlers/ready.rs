//! `/readyz`: whether this node may be sent requests.

use http::StatusCode;
use rq_api::ready::Readiness;
use rq_node::{Error, Unready};

use crate::{
    observe::status::removal_warning,
    server::{respond::Reply, service::HttpCall},
};

/// Handles `/readyz`: reports whether the node can serve requests.
pub(crate) async fn ready(call: &HttpCall<'_>) -> Reply {
    call.service.metrics.readyz.increment();
    let readiness = examine(call).await;
    let status =
        StatusCode::from_u16(readiness.status()).unwrap_or(StatusCode::SERVICE_UNAVAILABLE);
    let mut reply = Reply::text(status, readiness.body());
    if call.service.slot.get().is_some_and(|node| node.removed_at_ms().is_some()) {
        reply.overrides.get_or_insert_default().insert(rq_api::headers::REMOVED, 1.into());
    }
    reply
}

async fn examine(call: &HttpCall<'_>) -> Readiness {
    if call.params.noleader {
        return Readiness::NodeOnly;
    }
    let Some(node) = call.service.slot.get() else { return Readiness::NoLeader };
    if let Err(unready) = node.check_ready(call.timeout(), call.retries()).await {
        return match unready {
            Unready::Fault(reason) => Readiness::StoreUnfit { reason },
            Unready::Removed { at_ms } => Readiness::StoreUnfit { reason: removal_warning(at_ms) },
            Unready::NoLeader => Readiness::NoLeader,
            Unready::LeaderUnreachable(error) => Readiness::LeaderNotContactable { error },
            Unready::NotCaughtUp => Readiness::StoreNotReady,
        };
    }

    let synced = call.params.sync;
    if synced && let Err(error) = node.sync(call.timeout()).await {
        let error = match error {
            Error::DeadlineExceeded | Error::WaitTimeout { .. } => {
                "timeout waiting for commit index".to_owned()
            }
            other => other.to_string(),
        };
        return Readiness::NotSynced { error };
    }
    match node.check_reads(call.timeout()).await {
        Ok(()) => Readiness::Ready { synced },
        Err(error) => Readiness::DatabaseFailed { synced, error, rows: "[]".to_owned() },
    }
}
