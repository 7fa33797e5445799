//! `/readyz`: whether this node may be sent requests.

use std::time::Duration;

use http::StatusCode;
use rq_api::{ready::Readiness, results::Results};
use rq_node::{Error, Level, Node, Request, Route, Unready};
use rq_sql::Statement;

use crate::{
    observe::status::removal_warning,
    server::{respond::Reply, service::HttpCall},
};

/// The default timeout of the test query. It includes the wait for a connection: if all are busy for longer, this node
/// cannot serve other clients either.
const TEST_QUERY_TIMEOUT: Duration = Duration::from_secs(10);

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
    match tokio::time::timeout(TEST_QUERY_TIMEOUT.min(call.timeout()), run_test_query(node)).await {
        Ok(Ok(())) => Readiness::Ready { synced },
        Ok(Err((error, rows))) => Readiness::DatabaseFailed { synced, error, rows },
        Err(_elapsed) => {
            let error = "timeout waiting for a read".to_owned();
            Readiness::DatabaseFailed { synced, error, rows: "[]".to_owned() }
        }
    }
}

/// Runs `SELECT 1`. On failure, returns the error and the rows received.
async fn run_test_query(node: &Node) -> Result<(), (String, String)> {
    const EXPECTED: &str = r#"{"results":[{"columns":["1"],"types":["integer"],"values":[[1]]}]}"#;
    let statements = vec![Statement::new("SELECT 1")];
    let read =
        Request { timeout: Some(TEST_QUERY_TIMEOUT), ..Request::query(statements, Level::None) };
    let found = async { node.run(read, &Route::HERE).await?.collect().await };
    let (found, _) = found.await.map_err(|error| (error.to_string(), "[]".to_owned()))?;
    let mut results =
        Results::new(rq_api::results::Options::default(), rq_api::results::Limits::default());
    for result in &found {
        result.outcome.replay(result.elapsed, &mut results);
    }
    let encoded = results
        .finish(&rq_api::results::Envelope::default())
        .map_err(|error| (error.to_string(), "[]".to_owned()))?;
    if encoded.body == EXPECTED.as_bytes() {
        return Ok(());
    }
    Err(("<nil>".to_owned(), String::from_utf8_lossy(&encoded.body).into_owned()))
}
