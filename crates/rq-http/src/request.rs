//! `/db/request`: reads and writes in one request.

use std::time::Duration;

use crate::{
    archived, error, long_read, query,
    respond::Reply,
    results::{self, Done, Kind, Unit},
    service::Call,
    statements,
};

/// How long a linearizable read waits for the state machine; this endpoint has no parameter for it.
const LINEARIZABLE_TIMEOUT: Duration = Duration::from_secs(1);

/// Runs the statements of the body, each as a read or a write.
pub(crate) async fn request(call: &mut Call<'_>) -> Reply {
    let statements = match statements::read(call, false).await {
        Ok(received) => received.statements,
        Err(refusal) => return refusal,
    };
    let metrics = &call.service.metrics;
    metrics.requests.increment();
    metrics.request_statements.add(statements.len() as u64);
    let node = match call.service.node() {
        Ok(node) => node,
        Err(error) => return error::in_json(call, &error),
    };
    let results = results::encoder(call, Kind::Read);
    if statements.is_empty() {
        return results::reply(call, results, Done::nothing());
    }
    let unit = Unit::of(call.params.transaction, &statements);
    let read = query::read(call, statements, LINEARIZABLE_TIMEOUT);
    match node.start_request(read, results, &call.route()).await {
        Ok((progress, served)) => {
            let index = served.index;
            archived::wait(call, index, long_read::reply(call, progress, served, unit).await).await
        }
        Err(error) => error::in_json(call, &error),
    }
}
