//! `/db/execute`, `/db/chain`, `/db/query` and `/db/request`: runs statements on the node.

use std::time::Duration;

use http::Method;
use rq_api::headers;
use rq_node::{AcceptedRequest, Error, Level, Node, Request, RequestKind, Route};
use rq_sql::{
    Statement,
    classify::{begins_with, mentions},
    split,
};

use crate::{
    handlers::{
        archived,
        long_read::{self, Export},
        refusals,
        results::{self, ExecutionSummary, Unit},
        statements,
    },
    server::{error, respond::Reply, service::HttpCall},
};

/// How long an export waits for a lagging follower before it goes to the leader.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);

/// Runs the statements of the body, or the one in the query string.
pub(crate) async fn run(call: &mut HttpCall<'_>, kind: RequestKind, is_chain: bool) -> Reply {
    if is_chain && (call.params.transaction || call.params.queue) {
        return error::bad_request("transaction and queue are for /db/execute, not for /db/chain");
    }
    let statements = match receive(call, kind).await {
        Ok(statements) => statements,
        Err(refusal) => return refusal,
    };
    let metrics = &call.service.metrics;
    let (requests, received) = match kind {
        RequestKind::Execute => (&metrics.executions, &metrics.execute_statements),
        RequestKind::Query => (&metrics.queries, &metrics.query_statements),
        RequestKind::Unified => (&metrics.requests, &metrics.request_statements),
    };
    requests.increment();
    received.add(statements.len() as u64);
    let node = match call.service.node() {
        Ok(node) => node,
        Err(error) => return error::json_reply(call, &error),
    };
    let mut results = results::encoder(call, kind);
    if statements.is_empty() {
        return results::reply(call, results, ExecutionSummary::nothing());
    }
    if let Some((code, message)) = refusals::find(call, node, kind, &statements) {
        // The remedy of another refusal would not help if a grant is missing.
        return match node.check_rights(&statements, &call.rights, call.timeout()).await {
            Ok(()) => error::refusal_reply(call, code, &message),
            Err(error) => error::json_reply(call, &error),
        };
    }
    if kind == RequestKind::Query
        && call.head.headers.get(headers::EXPORT).is_some_and(|value| value == "1")
    {
        let reply = Box::pin(export(call, node, request(call, kind, statements))).await;
        return reply.unwrap_or_else(|error| error::json_reply(call, &error));
    }
    let unit = match kind {
        RequestKind::Query => Unit::Reads,
        RequestKind::Execute | RequestKind::Unified => {
            Unit::of(call.params.transaction, &statements)
        }
    };
    let has_offsets = match unit {
        Unit::Whole => statements.iter().any(|string| split::has_several(&string.sql)),
        Unit::Statements => statements.last().is_some_and(has_offsets),
        Unit::Reads | Unit::Strings => false,
    };
    let request = Request { is_chain, ..request(call, kind, statements) };
    let accepted = match node.run(request, &call.route()).await {
        Ok(accepted) => accepted,
        Err(error) => return error::json_reply(call, &error),
    };
    let summary = ExecutionSummary::served(accepted.served.clone(), kind, unit);
    let written = summary.index.filter(|_| unit != Unit::Reads);
    let failed_at = if has_offsets { accepted.failed_at() } else { None };
    let reply = match accepted.write_results(&mut results).await {
        Ok(None) => Reply { failed_at, ..results::reply(call, results, summary) },
        Ok(Some(read)) => long_read::reply(call, read, results, summary, None).await,
        Err(error) => return error::json_reply(call, &error),
    };
    archived::wait(call, written, reply).await
}

/// Whether the node knows where a string fails. It splits the request at each VACUUM, and loses the offsets.
fn has_offsets(string: &Statement) -> bool {
    !mentions(&string.sql, "vacuum")
        || !split::statements(&string.sql).any(|segment| begins_with(segment.text, &["vacuum"]))
}

/// Runs a query whose results may have any size.
///
/// Only a read on a thread of this node can wait for its client, so a follower runs the query
/// itself if it can. If the results come from the leader or from a short read, and do not fit, the
/// query runs again.
async fn export(call: &HttpCall<'_>, node: &Node, mut query: Request) -> Result<Reply, Error> {
    let (kind, route) = (query.kind, call.route());
    let mut results = results::encoder(call, kind);
    let accepted = match accept_on_follower(node, &mut query, &route).await? {
        Some(accepted) => accepted,
        None => node.run(query.clone(), &route).await?,
    };
    let mut served = accepted.served.clone();
    let mut read = accepted.write_results(&mut results).await?;
    if results.is_too_large() {
        if served.served_by.is_some() {
            // A follower serves this level itself. The index keeps the guarantee of a strong read.
            query.level = Level::Linearizable;
            query.min_index = query.min_index.max(served.index);
        }
        results = results::encoder(call, kind);
        let accepted =
            node.run(query, &route).await.map_err(|error| node.explain_timeout(error))?;
        served = accepted.served.clone();
        read = accepted.write_known_results(&mut results).await?;
    }
    let summary = ExecutionSummary::served(served, kind, Unit::Reads);
    Ok(match read {
        Some(read) => long_read::reply(call, read, results, summary, Export::admit(call)).await,
        None => results::reply(call, results, summary),
    })
}

/// Accepts a query that would go to the leader as a linearizable read of this node, and changes
/// `query` to that read. Returns `None` if the query would not be forwarded, or if this node does
/// not catch up soon.
async fn accept_on_follower<'a>(
    node: &'a Node,
    query: &mut Request,
    route: &Route,
) -> Result<Option<AcceptedRequest<'a>>, Error> {
    if node.is_leader() || matches!(query.level, Level::None | Level::Linearizable) {
        return Ok(None);
    }
    let mut local = Request { level: Level::Linearizable, ..query.clone() };
    if query.level != Level::Weak {
        // A read at the query's own level finds an index that keeps the guarantee of that level.
        let probe = Request {
            timeout: query.timeout,
            ..Request::query(vec![Statement::new("SELECT 1")], query.level, query.rights.clone())
        };
        let served = node.run(probe, route).await?.served;
        if served.served_by.is_none() {
            return Ok(None);
        }
        local.min_index = local.min_index.max(served.index);
    }
    let attempt = Request { linearizable_timeout: CATCH_UP_TIMEOUT, ..local.clone() };
    let Ok(accepted) = node.run(attempt, route).await else { return Ok(None) };
    *query = local;
    Ok(Some(accepted))
}

async fn receive(call: &mut HttpCall<'_>, kind: RequestKind) -> Result<Vec<Statement>, Reply> {
    if kind != RequestKind::Query || call.head.method != Method::GET {
        let takes_text = kind != RequestKind::Unified;
        return Ok(statements::read(call, takes_text).await?.statements);
    }
    if call.params.is_query_broken {
        return Err(error::bad_query(call));
    }
    call.statements = usize::from(call.params.query.is_some());
    Ok(call.params.query.take().map(Statement::new).into_iter().collect())
}

/// The request that the parameters describe.
fn request(call: &HttpCall<'_>, kind: RequestKind, statements: Vec<Statement>) -> Request {
    let params = &call.params;
    Request {
        kind,
        transaction: params.transaction,
        freshness: params.freshness.positive(),
        freshness_strict: params.freshness_strict,
        linearizable_timeout: params.linearizable_timeout.positive().unwrap_or(Duration::ZERO),
        timeout: params.db_timeout.positive(),
        min_index: params.min_index,
        ..Request::query(statements, params.level, call.rights.clone())
    }
}
