//! Converts failures to responses: a status, a body and `X-Rq-Error`. Only a refused load gets its status in `load`.
//!
//! Existing clients distinguish five kinds of errors, and so does this server:
//!
//! 1. an empty body with a status (401, 405);
//! 2. a text error: a status, and the message with one line feed;
//! 3. for execute, query and request: 200 with `{"results":[],"error":"…"}`, for everything below HTTP except "leader
//!    not found" and the limits of this node (413, 503, 507), which are text errors. Unless rqlite has the same
//!    error, it is also repeated in place of each result;
//! 4. for the endpoints of membership: a status with `{"error":"…"}`;
//! 5. errors of single statements, which are results and not handled in this file.

use std::time::Duration;

use http::{Method, StatusCode};
use rq_api::{
    error::{Code, Outcome},
    results::{Envelope, Options, Results},
    rqlite_messages::NODE_NOT_FOUND,
    statement::DecodeError,
};
use rq_node::{EffectKnown, Error, Node};
use rq_sql::{End, ErrorKind, Origin, ResultSink as _, SqlError};

use crate::{
    limits::Limits,
    server::{
        respond::Reply,
        routes::{self, Endpoint},
        service::{HttpCall, Service},
    },
};

/// The status of a failure that is a text error on every endpoint; `None` if that depends on the endpoint.
fn common_status(error: &Error) -> Option<StatusCode> {
    match error.code() {
        Code::LeaderNotFound | Code::Overloaded | Code::ShuttingDown => {
            Some(StatusCode::SERVICE_UNAVAILABLE)
        }
        Code::BodyTooLarge => Some(StatusCode::PAYLOAD_TOO_LARGE),
        Code::ReadOnly => Some(StatusCode::FORBIDDEN),
        Code::Unauthorized => Some(StatusCode::UNAUTHORIZED),
        Code::DiskFull => Some(StatusCode::INSUFFICIENT_STORAGE),
        // These share their codes with errors that rqlite reports with status 200.
        _ => match error {
            Error::ApplyStalled { .. }
            | Error::EnqueueTimeout
            | Error::BehindLongWrite { is_node_limit: true, .. }
            | Error::Stopped(_) => Some(StatusCode::SERVICE_UNAVAILABLE),
            _ => None,
        },
    }
}

/// The status of a failure on an endpoint that returns no SQL results.
fn text_status(error: &Error) -> StatusCode {
    match error.code() {
        Code::StoreNotOpen | Code::StoreNotReady => StatusCode::SERVICE_UNAVAILABLE,
        Code::NotImplemented => StatusCode::NOT_IMPLEMENTED,
        Code::InvalidRequest if matches!(error, Error::Refused(..)) => StatusCode::BAD_REQUEST,
        Code::InvalidRequest => StatusCode::CONFLICT,
        _ => common_status(error).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR),
    }
}

/// Whether the body of a failure has no results, as rqlite's has for the same or a similar error.
/// `NotReady` is the exception: it lasts as long as a restore, and clients would lose all those writes.
fn has_empty_results(call: &HttpCall<'_>, error: &Error) -> bool {
    let endpoint = || routes::find(call.head.uri.path()).map(|route| route.endpoint);
    match error {
        // rqlite reports no failure of a queued write.
        _ if call.params.queue && matches!(endpoint(), Some(Endpoint::Execute)) => false,
        Error::Refused(Code::DisallowedPragma, _)
        | Error::NotOpen
        | Error::StaleRead
        | Error::ReadTransactionExpired => true,
        // rqlite reports the timeout of a write in the result of its statement.
        Error::DeadlineExceeded | Error::WaitTimeout { .. } => {
            matches!(endpoint(), Some(Endpoint::Query))
        }
        _ => false,
    }
}

/// The response of execute, query and request to a failure as a whole.
pub(crate) fn json_reply(call: &HttpCall<'_>, error: &Error) -> Reply {
    if let Some(reply) = leader_redirect(call, error) {
        return reply;
    }
    if let Some(status) = common_status(error) {
        return with_error(call.service, Reply::text_error(status, &error.to_string()), error);
    }
    let count = if has_empty_results(call, error) { 0 } else { call.statements };
    with_error(call.service, error_in_results(call, &error.message_for_sql(), count), error)
}

/// The response of execute, query and request to a request that is refused before any of it runs.
pub(crate) fn refusal_reply(call: &HttpCall<'_>, code: Code, message: &str) -> Reply {
    let reply = error_in_results(call, message, call.statements);
    Reply { error: Some(code.header_value_with(Outcome::NotDone)), ..reply }
}

/// A reply with the error of the whole request, which is repeated in `count` results. Client libraries read the results
/// and ignore an error beside them: they would treat no result as success.
fn error_in_results(call: &HttpCall<'_>, message: &str, count: usize) -> Reply {
    let options = Options { pretty: call.params.pretty, ..Options::default() };
    let envelope = Envelope { error: Some(message), ..Envelope::default() };
    let mut results = Results::new(options, rq_api::results::Limits::default())
        .with_error_fields(call.error_fields());
    for _ in 0..count {
        let error = SqlError::new(ErrorKind::Other, message.to_owned(), Origin::Write);
        results.end(End::Error(error), Duration::ZERO);
    }
    match results.finish(&envelope) {
        Ok(encoded) => Reply::json(encoded.body),
        // There are no rows, so no infinite numbers.
        Err(unrepresentable) => unrepresentable_reply(&unrepresentable.to_string()),
    }
}

/// The response of other endpoints to a failure: a text error, `prefix` and the message.
pub(crate) fn text_reply(call: &HttpCall<'_>, error: &Error, prefix: &str) -> Reply {
    if let Some(reply) = leader_redirect(call, error) {
        return reply;
    }
    let status = text_status(error);
    // A missing leader, and a permission missing on the leader, have the same message on every endpoint.
    let is_plain = matches!(error, Error::LeaderNotFound | Error::Unauthorized(_));
    let prefix = if is_plain { "" } else { prefix };
    with_error(call.service, Reply::text_error(status, &format!("{prefix}{error}")), error)
}

/// The response of `/leader`, `/remove`, `/promote` and `/demote` to a failure: a status, and the message as JSON.
pub(crate) fn membership_reply(call: &HttpCall<'_>, error: &Error) -> Reply {
    leader_redirect(call, error).unwrap_or_else(|| json_error(call, text_status(error), error))
}

/// Like [`membership_reply`], but with status 404 if the failure concerns the node ID `name`, which no member has.
pub(crate) fn member_reply(call: &HttpCall<'_>, error: &Error, name: &str) -> Reply {
    let members = call.service.slot.get().map(Node::members).unwrap_or_default();
    if matches!(error, Error::Membership(_)) && members.iter().all(|member| member.id != name) {
        let error = Error::Membership(NODE_NOT_FOUND.to_owned());
        return json_error(call, StatusCode::NOT_FOUND, &error);
    }
    membership_reply(call, error)
}

fn json_error(call: &HttpCall<'_>, status: StatusCode, error: &Error) -> Reply {
    let body = serde_json::json!({ "error": error.to_string() });
    let body = rq_api::bodies::encode(&body, call.params.pretty);
    with_error(call.service, Reply { status, ..Reply::json(body) }, error)
}

/// The response of an endpoint that only the leader serves, and that does not forward, to a failure.
pub(crate) fn leader_only_reply(call: &HttpCall<'_>, error: &Error) -> Reply {
    if !matches!(error, Error::NotLeader { .. }) {
        return text_reply(call, error, "");
    }
    leader_redirect(call, error).unwrap_or_else(|| {
        let message =
            format!("{error}; send the request to the leader, or add the parameter redirect");
        with_error(
            call.service,
            Reply::text_error(StatusCode::SERVICE_UNAVAILABLE, &message),
            error,
        )
    })
}

/// The response to a request that asked for a redirect instead of forwarding, if the error is about the leader.
fn leader_redirect(call: &HttpCall<'_>, error: &Error) -> Option<Reply> {
    if !call.params.redirect {
        return None;
    }
    let api_url = error.leader().map(|leader| leader.api_url.as_str()).unwrap_or_default();
    if !api_url.is_empty() {
        return Some(redirect(call, api_url));
    }
    if !matches!(error, Error::LeaderNotFound | Error::NotLeader { .. }) || !is_redirectable(call) {
        return None;
    }
    let error = &Error::LeaderNotFound;
    let reply = Reply::text_error(StatusCode::INTERNAL_SERVER_ERROR, &error.to_string());
    Some(with_error(call.service, reply, error))
}

/// Whether the endpoint supports the `redirect` parameter.
fn is_redirectable(call: &HttpCall<'_>) -> bool {
    let endpoint = routes::find(call.head.uri.path()).map(|route| route.endpoint);
    match endpoint {
        Some(Endpoint::Execute) => !call.params.queue,
        Some(Endpoint::Leader) => call.head.method == Method::POST,
        Some(
            Endpoint::Chain
            | Endpoint::Query
            | Endpoint::Request
            | Endpoint::Optimize
            | Endpoint::Remove
            | Endpoint::Promote
            | Endpoint::Demote,
        ) => true,
        _ => false,
    }
}

/// 301 to the same target on another node. Endpoints that return JSON set its content type even without a body.
fn redirect(call: &HttpCall<'_>, api_url: &str) -> Reply {
    let query = call.head.uri.query().map(|_| format!("?{}", call.query)).unwrap_or_default();
    let location = format!("{api_url}{}{query}", call.head.uri.path());
    Reply {
        content_type: routes::find(call.head.uri.path()).and_then(|route| route.content_type),
        location: Some(location),
        ..Reply::empty(StatusCode::MOVED_PERMANENTLY)
    }
}

fn with_error(service: &Service, reply: Reply, error: &Error) -> Reply {
    let mut detail = None;
    if *error == Error::LeaderNotFound {
        service.metrics.leader_not_found.increment();
        detail = service.slot.get().map(|node| {
            let status = service.quorum.status(node, true);
            service.quorum.log_missing_leader(&status);
            status.detail()
        });
    }
    let outcome = match error.outcome() {
        EffectKnown::NotDone => Outcome::NotDone,
        EffectKnown::Unknown => Outcome::Unknown,
    };
    let retry_after = error.retry_after().map(|time| time.as_secs().max(1));
    Reply {
        error: Some(error.code().header_value_with(outcome)),
        detail,
        retry_after: retry_after.filter(|_| reply.status.is_server_error()),
        ..reply
    }
}

/// Adds an error code to a reply.
pub(crate) fn with_code(code: Code, reply: Reply) -> Reply {
    Reply { error: Some(code.header_value()), ..reply }
}

/// 400: the request is invalid.
pub(crate) fn bad_request(message: &str) -> Reply {
    with_code(Code::InvalidRequest, Reply::text_error(StatusCode::BAD_REQUEST, message))
}

/// The response to a body that is not a list of statements.
pub(crate) fn bad_body(problem: &DecodeError) -> Reply {
    let message = problem.to_string();
    match problem {
        DecodeError::InvalidJson(_)
        | DecodeError::InvalidText(_)
        | DecodeError::InvalidRequest
        | DecodeError::NoStatements
        | DecodeError::InvalidNumber(_)
        | DecodeError::UnsupportedType(_) => bad_request(&message),
        DecodeError::TooManyStatements(_) | DecodeError::TooManyParameters(_) => {
            with_code(Code::BodyTooLarge, Reply::text_error(StatusCode::BAD_REQUEST, &message))
        }
    }
}

/// The response to an SQL text in the query string that is not UTF-8. rqlite detects this only below the HTTP layer,
/// hence the form of the response.
pub(crate) fn bad_query(call: &HttpCall<'_>) -> Reply {
    let message = "string field contains invalid UTF-8".to_owned();
    json_reply(call, &Error::Refused(Code::InvalidRequest, message))
}

/// 500: an infinite number, under `-compat-strict-infinity`.
pub(crate) fn unrepresentable_reply(message: &str) -> Reply {
    let reply = Reply::text_error(StatusCode::INTERNAL_SERVER_ERROR, message);
    with_code(Code::ValueNotRepresentable, reply)
}

/// 400 with an empty body.
pub(crate) fn bad_request_without_body() -> Reply {
    with_code(Code::InvalidRequest, Reply::empty(StatusCode::BAD_REQUEST))
}

/// 401 with an empty body.
pub(crate) fn unauthorized() -> Reply {
    with_code(Code::Unauthorized, Reply::empty(StatusCode::UNAUTHORIZED))
}

/// 404 for an unknown path. Some clients show only the body.
pub(crate) fn not_found() -> Reply {
    not_found_with("no such endpoint")
}

/// 404 below a path that exists.
pub(crate) fn not_found_with(message: &str) -> Reply {
    with_code(Code::NotFound, Reply::text_error(StatusCode::NOT_FOUND, message))
}

/// 405 with an empty body.
pub(crate) fn method_not_allowed() -> Reply {
    with_code(Code::MethodNotAllowed, Reply::empty(StatusCode::METHOD_NOT_ALLOWED))
}

/// 413: the body is longer than allowed.
pub(crate) fn body_too_large(limit: u64) -> Reply {
    too_large(&format!(
        "request body too large: the limit is {}",
        rq_api::status::friendly_bytes(limit)
    ))
}

/// 413: the body holds more than the server accepts.
pub(crate) fn too_large(message: &str) -> Reply {
    with_code(Code::BodyTooLarge, Reply::text_error(StatusCode::PAYLOAD_TOO_LARGE, message))
}

/// 503: the server is overloaded.
pub(crate) fn overloaded(message: &str) -> Reply {
    let reply = Reply::text_error(StatusCode::SERVICE_UNAVAILABLE, message);
    with_code(Code::Overloaded, Reply { retry_after: Some(1), ..reply })
}

/// 408: the body did not arrive in time.
pub(crate) fn body_timeout(limits: &Limits) -> Reply {
    let seconds = limits.request_time_max.as_secs_f64();
    let message = format!("the request body did not arrive within {seconds} s");
    let reply = Reply::text_error(StatusCode::REQUEST_TIMEOUT, &message);
    with_code(Code::TimeoutBeforeProposal, reply)
}

/// 408: the next chunk of the body did not arrive in time.
pub(crate) fn body_pause(limits: &Limits) -> Reply {
    let seconds = limits.body_pause_max.as_secs_f64();
    let message = format!("the request body stalled for {seconds} s");
    let reply = Reply::text_error(StatusCode::REQUEST_TIMEOUT, &message);
    with_code(Code::TimeoutBeforeProposal, reply)
}

/// 503: the request did not finish in time.
pub(crate) fn work_timeout(limits: &Limits, stopping: bool, may_have_changed: bool) -> Reply {
    let (code, outcome) = if may_have_changed {
        (Code::OutcomeUnknown, "its outcome is unknown")
    } else if stopping {
        (Code::ShuttingDown, "it was cancelled")
    } else {
        (Code::QueryTimeout, "it was cancelled")
    };
    let reason = if stopping {
        "the node is shutting down and the request did not finish in time".to_owned()
    } else {
        format!("the request took longer than {} s", limits.request_time_max.as_secs_f64())
    };
    let message = format!("{reason}; {outcome}");
    with_code(code, Reply::text_error(StatusCode::SERVICE_UNAVAILABLE, &message))
}

/// 500: the request failed and had no effect.
pub(crate) fn failed(code: Code, message: &str) -> Reply {
    not_done(StatusCode::INTERNAL_SERVER_ERROR, code, message)
}

/// The request failed with this status and had no effect.
pub(crate) fn not_done(status: StatusCode, code: Code, message: &str) -> Reply {
    let error = Some(code.header_value_with(Outcome::NotDone));
    Reply { error, ..Reply::text_error(status, message) }
}

/// 507: the disk has no space for a temporary file.
pub(crate) fn disk_full(message: &str) -> Reply {
    with_code(Code::DiskFull, Reply::text_error(StatusCode::INSUFFICIENT_STORAGE, message))
}

/// 408: a queued write was not processed while its client waited. It may still be.
pub(crate) fn queue_timeout() -> Reply {
    let reply = Reply::text_error(StatusCode::REQUEST_TIMEOUT, "queue wait timeout");
    with_code(Code::QueueTimeout, reply)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn every_error() -> Vec<Error> {
        vec![
            Error::Refused(Code::DisallowedPragma, "r".to_owned()),
            Error::NotOpen,
            Error::NotReady,
            Error::LeaderNotFound,
            Error::NotLeader { leader: None },
            Error::StaleRead,
            Error::DeadlineExceeded,
            Error::EnqueueTimeout,
            Error::WaitTimeout { index: 1 },
            Error::disk_full(1, 2),
            Error::ApplyStalled { index: 1, reason: "r".to_owned() },
            Error::TooLarge { bytes: 2, max: 1 },
            Error::Overloaded,
            Error::Loading,
            Error::ShuttingDown,
            Error::Request(Code::BudgetExceeded, "r".to_owned()),
            Error::OutcomeUnknown("u".to_owned()),
            Error::Stopped("s".to_owned()),
            Error::Unauthorized("Execute".to_owned()),
            Error::Unreachable("n".into()),
            Error::Membership("m".to_owned()),
        ]
    }

    /// For execute, query and request, a status other than 200 means a text error; with 200 the message is in the JSON
    /// body. The last column is `Retry-After` in seconds.
    #[test]
    fn every_error_has_its_code_status_and_retry_after() {
        let table = [
            ("disallowed_pragma", 200, None),
            ("store_not_open", 200, None),
            ("store_not_ready", 200, Some(1)),
            ("leader_not_found", 503, Some(1)),
            ("not_leader", 200, None),
            ("stale_read", 200, None),
            ("timeout_before_proposal", 200, None),
            ("timeout_before_proposal", 503, Some(1)),
            ("query_timeout", 200, None),
            ("disk_full", 507, Some(5)),
            ("store_not_ready", 503, Some(5)),
            ("body_too_large", 413, None),
            ("overloaded", 503, Some(1)),
            ("overloaded", 503, Some(1)),
            ("shutting_down", 503, Some(1)),
            ("budget_exceeded", 200, None),
            ("outcome_unknown", 200, None),
            ("internal", 503, None),
            ("unauthorized", 401, None),
            ("forward_failed", 200, Some(1)),
            ("membership", 200, None),
        ];
        for (error, expected) in every_error().iter().zip(table) {
            let status = common_status(error).unwrap_or(StatusCode::OK).as_u16();
            let advice = error.retry_after().map(|time| time.as_secs());
            let named = error.code().header_value();
            let name = named.split(';').next().unwrap_or_default().to_owned();
            assert_eq!((name.as_str(), status, advice), expected, "{error:?}");
        }
        assert_eq!(every_error().len(), table.len());
    }

    /// The manual prints that list.
    #[test]
    fn each_code_lists_the_statuses_of_its_errors() {
        let others = [
            Error::ReadOnly,
            Error::DatabaseChanged,
            Error::UnknownCall("u".to_owned()),
            Error::internal("i"),
        ];
        for error in every_error().into_iter().chain(others) {
            let listed = error.code().statuses();
            let is_listed =
                |status: u16| listed.contains(&status) || (status == 500 && listed.contains(&200));
            assert!(is_listed(text_status(&error).as_u16()), "{error:?}");
            // No statement changes the membership.
            if error.code() != Code::Membership {
                let status = common_status(&error).unwrap_or(StatusCode::OK);
                assert!(is_listed(status.as_u16()), "{error:?}");
            }
        }
    }

    #[test]
    fn errors_and_their_codes_agree_on_the_outcome() {
        for error in every_error() {
            // The code for internal failures is the only one that says less about the outcome than its error.
            if !matches!(error, Error::Stopped(_)) {
                let is_known = error.code().outcome() == Outcome::NotDone;
                assert_eq!(error.outcome() == EffectKnown::NotDone, is_known, "{error:?}");
            }
        }
    }
}
