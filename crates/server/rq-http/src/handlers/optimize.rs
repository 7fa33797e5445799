//! `POST /db/optimize`: analyzes the tables whose statistics are missing or outdated, through the log.
//!
//! `PRAGMA optimize` selects and analyzes the tables, but does not say which. So the same write
//! reads the statistics before and after it.

use std::collections::BTreeSet;

use rq_api::{
    error::Code,
    params,
    results::{Cell, Envelope, Limits, Options, Received, Results, StatementResult},
};
use rq_node::{Error, Level, Request, RequestKind, Route};
use rq_sql::{Rights, Statement, quote_identifier};

use crate::server::{error, respond::Reply, service::HttpCall};

/// How many rows of each index are read, unless `limit` says otherwise.
const DEFAULT_LIMIT: i32 = 1000;

/// `PRAGMA optimize` reads at most this many rows of an index, whatever `analysis_limit` says.
const PRAGMA_LIMIT_MAX: i32 = 2000;

/// Lists each analyzed table with its statistics. Fails if the database was never analyzed.
const STATISTICS: &str =
    "/*rq*/SELECT tbl, group_concat(quote(idx) || quote(stat)) FROM sqlite_stat1 GROUP BY tbl";

/// Handles `/db/optimize` on the leader. The request is not forwarded, because the leader would
/// require the permission `execute` for its statements.
pub(crate) async fn optimize(call: &HttpCall<'_>) -> Reply {
    let limit = match params::value(call.query, "limit").map(|text| text.parse()) {
        None => DEFAULT_LIMIT,
        Some(Ok(limit @ 0..)) => limit,
        Some(_) => {
            let message = format!("limit must be an integer from 0 to {}", i32::MAX);
            return error::bad_request(&message);
        }
    };
    match analyze(call, limit).await {
        Ok(count) => Reply::json(format!("{{\"tables_optimized\":{count}}}\n")),
        Err(failure) => error::leader_only_reply(call, &failure),
    }
}

/// Analyzes the tables that need it, and returns their number. A limit of 0 reads all rows.
async fn analyze(call: &HttpCall<'_>, limit: i32) -> Result<usize, Error> {
    let setting = format!("PRAGMA analysis_limit = {limit}");
    let results = write(call, [STATISTICS, &setting, "PRAGMA optimize", STATISTICS]).await?;
    let [before, _, optimized, after] = results.as_slice() else {
        return Err(Error::internal("PRAGMA optimize has no result"));
    };
    check(optimized)?;

    // A table that has become empty loses its statistics.
    let before = statistics(before);
    let after = statistics(after);
    let changed = before.symmetric_difference(&after);
    let tables: BTreeSet<_> = changed.map(|(table, _)| *table).collect();

    if !tables.is_empty() && !(1..=PRAGMA_LIMIT_MAX).contains(&limit) {
        let mut script = setting;
        for table in &tables {
            script += &format!("; ANALYZE main.{}", quote_identifier(table));
        }
        write(call, [&script]).await?.iter().try_for_each(check)?;
    }
    Ok(tables.len())
}

/// Runs statement strings as one write on this node.
async fn write<const COUNT: usize>(
    call: &HttpCall<'_>,
    strings: [&str; COUNT],
) -> Result<Vec<StatementResult>, Error> {
    let statements = strings.map(Statement::new).to_vec();
    let request = Request {
        kind: RequestKind::Unified,
        ..Request::query(statements, Level::Weak, Rights::Unrestricted)
    };
    let route = Route { forward: false, ..call.route() };
    let accepted = call.service.node()?.run(request, &route).await?;

    let options = Options { exact: true, codes: true, ..Options::default() };
    let mut results = Results::new(options, Limits::default());
    accepted.write_results(&mut results).await?;
    let encoded = results.finish(&Envelope::default()).ok();
    let received = encoded.and_then(|encoded| Received::decode(&encoded.body).ok());
    Ok(received.ok_or_else(|| Error::internal("the statistics cannot be decoded"))?.results)
}

/// Turns the failure of a statement into that of the request.
fn check(result: &StatementResult) -> Result<(), Error> {
    let StatementResult::Error { message, code } = result else { return Ok(()) };
    let code = code.as_deref().and_then(Code::from_name).unwrap_or(Code::Internal);
    Err(Error::Request(code, message.clone()))
}

/// The tables and their statistics in a result of [`STATISTICS`].
fn statistics(result: &StatementResult) -> BTreeSet<(&str, &str)> {
    let StatementResult::Rows(table) = result else { return BTreeSet::new() };
    let pairs = table.rows.iter().filter_map(|row| match row.as_slice() {
        [Cell::Text(table), Cell::Text(statistics)] => Some((table.as_str(), statistics.as_str())),
        _ => None,
    });
    pairs.collect()
}
