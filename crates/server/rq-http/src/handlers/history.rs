//! `/db/history` and `/db/undo`: lists recorded writes, and reverts them. The node checks the permissions, because they
//! depend on the write.

use std::{fmt::Display, str::FromStr, time::Duration};

use http::StatusCode;
use percent_encoding::percent_decode_str;
use rq_api::{error::Code, messages::UnknownParameter};
use rq_history::document::{HistoryRequest, UndoOutcome, UndoRequest};
use rq_node::Error;

use crate::server::{error, respond::Reply, service::HttpCall};

/// The default number of writes in a list, and of the changes of a requested row in each write.
const DEFAULT_LIMIT: usize = 50;
const TOKEN_BYTES_MAX: usize = 128;
const BODY_BYTES_MAX: usize = 32 << 20;
/// The least time for which a node waits for the leader, because a large undo takes longer than an ordinary request.
const UNDO_TIMEOUT: Duration = Duration::from_secs(60 * 60);

const LISTING_REQUIREMENT: &str = "the user needs the permission backup to see all writes, or the \
     permissions query and execute to see its own writes of the last hour";

const UNDO_REQUIREMENT: &str = "the user needs the permission load to undo any write, or the \
     permissions query and execute to undo its own writes of the last hour";

/// Lists writes.
pub(crate) async fn history(call: &HttpCall<'_>) -> Reply {
    let request = match parse_query(call.query) {
        Ok(request) => request,
        Err(problem) => return error::bad_request(&problem),
    };
    let list = match call.service.node() {
        Ok(node) => node.history(request, call.credentials()).await,
        Err(error) => Err(error),
    };
    match list {
        Ok(list) if call.params.pretty => {
            call.counted_json(serde_json::to_vec_pretty(&list).unwrap_or_default())
        }
        Ok(list) => call.counted_json(serde_json::to_vec(&list).unwrap_or_default()),
        Err(error) => failure(call, &error, LISTING_REQUIREMENT),
    }
}

/// Plans or commits an undo.
pub(crate) async fn undo(call: &mut HttpCall<'_>) -> Reply {
    try_undo(call).await.unwrap_or_else(|refusal| refusal)
}

async fn try_undo(call: &mut HttpCall<'_>) -> Result<Reply, Reply> {
    let node = call.service.node().map_err(|error| failure(call, &error, UNDO_REQUIREMENT))?;
    let route = rq_node::Route { timeout: call.timeout().max(UNDO_TIMEOUT), ..call.route() };
    node.permit_undo(route.credentials.as_ref())
        .await
        .map_err(|error| failure(call, &error, UNDO_REQUIREMENT))?;
    // An ignored `?dry_run` would commit the undo.
    let mut names = call.query.split('&').filter_map(|pair| pair.split('=').next());
    if let Some(name) =
        names.find(|name| !["", "pretty", "timeout", "redirect", "retries"].contains(name))
    {
        return Err(error::bad_request(&format!(
            "{}; the options of an undo belong in the body",
            UnknownParameter(name)
        )));
    }
    let request =
        parse_body(&call.read_body().await?).map_err(|problem| error::bad_request(&problem))?;
    let response = node
        .undo(request, &route)
        .await
        .map_err(|error| failure(call, &error, UNDO_REQUIREMENT))?;
    let mut reply = Reply::json(response.encode());
    if !response.skipped_rows.is_empty() {
        reply.content_type = Some("application/x-ndjson");
    }
    let (status, code) = match response.report.outcome {
        UndoOutcome::Done | UndoOutcome::Planned | UndoOutcome::NothingToUndo => return Ok(reply),
        UndoOutcome::Conflicts | UndoOutcome::Unconfirmed | UndoOutcome::Refused => {
            (StatusCode::CONFLICT, Code::InvalidRequest)
        }
        UndoOutcome::Unauthorized => (StatusCode::FORBIDDEN, Code::Unauthorized),
        UndoOutcome::Unsupported => (StatusCode::NOT_IMPLEMENTED, Code::NotImplemented),
    };
    Ok(error::with_code(code, Reply { status, ..reply }))
}

/// Converts an error to a reply. A user who lacks a permission is told the `requirement`.
fn failure(call: &HttpCall<'_>, error: &Error, requirement: &str) -> Reply {
    match error {
        Error::Unauthorized(_) => {
            let scope = rq_node::ClientScope::current();
            let is_verified = scope.origin().is_some_and(|origin| !origin.user.is_empty());
            Reply {
                quiet: crate::server::service::is_script(&call.head.headers),
                detail: is_verified.then(|| requirement.to_owned()),
                ..error::unauthorized()
            }
        }
        _ => error::text_reply(call, error, ""),
    }
}

fn parse_body(body: &[u8]) -> Result<UndoRequest, String> {
    if body.len() > BODY_BYTES_MAX {
        return Err(format!(
            "the body exceeds {} MiB; choose the writes by conditions",
            BODY_BYTES_MAX >> 20
        ));
    }
    let request: UndoRequest = serde_json::from_slice(rq_text::without_mark(body))
        .map_err(|error| format!(r#"{error}; the body must be JSON in UTF-8, such as {{"writes": {{"ids": ["5012.3"]}}}}"#))?;
    request.check()?;
    if request.token.len() > TOKEN_BYTES_MAX {
        return Err(format!("token is longer than {TOKEN_BYTES_MAX} bytes"));
    }
    Ok(request)
}

fn parse_query(query: &str) -> Result<HistoryRequest, String> {
    fn parse<T: FromStr<Err: Display>>(name: &str, value: &str) -> Result<T, String> {
        value.parse().map_err(|error| format!("invalid {name}: {error}"))
    }
    let mut request = HistoryRequest { limit: DEFAULT_LIMIT, ..HistoryRequest::default() };
    let mut rows = None;
    for pair in query.split('&') {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        let value = percent_decode_str(&value.replace('+', " ")).decode_utf8_lossy().into_owned();
        let criteria = &mut request.criteria;
        match name {
            "id" => criteria.ids.push(parse(name, &value)?),
            "since" => criteria.since = Some(parse(name, &value)?),
            "until" => criteria.until = Some(parse(name, &value)?),
            "table" => criteria.tables.push(value),
            "by" => criteria.by = Some(value),
            "min_rows" => criteria.min_rows = parse(name, &value)?,
            "like" => criteria.like = Some(parse(name, &value)?),
            "before" => criteria.before = Some(parse(name, &value)?),
            "after_index" => request.after = Some(parse(name, &value)?),
            "row" => request.row = Some(value),
            "schema" => request.is_schema_only = rq_api::params::is_on(&value),
            "limit" => request.limit = parse(name, &value)?,
            "rows" => rows = Some(parse(name, &value)?),
            "" | "pretty" | "timeout" => {}
            _ => {
                return Err(format!(
                    "{}; use id, since, until, table, by, min_rows, like, before, after_index, \
                     row, schema, limit or rows",
                    UnknownParameter(name)
                ));
            }
        }
    }
    if request.row.is_some() && request.criteria.tables.len() != 1 {
        return Err("row needs exactly one table".to_owned());
    }
    if request.row.is_some() && request.is_schema_only {
        return Err("row cannot be used with schema".to_owned());
    }
    request.rows = rows.unwrap_or(if request.row.is_some() { DEFAULT_LIMIT } else { 0 });
    Ok(request)
}
