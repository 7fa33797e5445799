//! `/db/sql`: shows what would be run for a statement. SQL is never rewritten, so that is the statement itself; the
//! useful part is SQLite's check of its syntax.

use http::Method;
use rq_api::bodies::{self, Analysis, Analyzed};
use rq_node::Error;
use rq_sql::Statement;

use crate::{
    handlers::statements,
    server::{error, respond::Reply, service::HttpCall},
};

/// Shows each statement, and its error if it has one.
pub(crate) async fn sql(call: &mut HttpCall<'_>) -> Reply {
    call.service.metrics.analyses.increment();
    let statements: Vec<Statement> = if call.head.method == Method::GET {
        let Some(sql) = call.params.query.take() else {
            return error::bad_request("query not specified");
        };
        if call.params.is_query_broken {
            return error::bad_query(call);
        }
        vec![Statement::new(sql)]
    } else {
        match statements::read_all(call).await {
            Ok(statements) => statements,
            Err(refusal) => return refusal,
        }
    };
    // The response has each statement twice.
    let limit = call.service.limits().result_bytes_max / 2;
    if limit > 0 && statements.iter().map(|statement| statement.sql.len()).sum::<usize>() > limit {
        return error::too_large("the response would exceed -limit-result-bytes; send less SQL");
    }
    match analyze(call, &statements).await {
        Ok(body) => call.counted_json(body),
        Err(error) => error::json_reply(call, &error),
    }
}

async fn analyze(call: &HttpCall<'_>, statements: &[Statement]) -> Result<Vec<u8>, Error> {
    let node = call.service.node()?;
    let mut results = Vec::with_capacity(statements.len());
    for Statement { sql, .. } in statements {
        // rqlite's error for an empty statement.
        let error = if sql.is_empty() { Some("EOF".to_owned()) } else { node.check(sql).await? };
        let rewritten = error.is_none().then(|| sql.clone());
        results.push(Analyzed { original: sql.clone(), rewritten, error });
    }
    let time = call.params.timings.then(|| call.began.elapsed().as_secs_f64());
    Ok(bodies::encode(&Analysis { results, time }, call.params.pretty))
}
