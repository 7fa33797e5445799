//! Builds requests in libSQL's remote protocol (Hrana) from encoded statements, and checks their responses.
//!
//! Like `connection`, it works on text, because a JSON tree for each request would make the benchmark the bottleneck.

use rq_terminal::failure::{Exit, Failure};
use serde_json::Value;

use super::outcome::{Outcome, RequestFailure};

/// The endpoint.
pub(super) const PIPELINE: &str = "/v3/pipeline";

/// Encoded statements.
pub(super) const BEGIN: &str = r#"{"sql":"BEGIN"}"#;
pub(super) const BEGIN_IMMEDIATE: &str = r#"{"sql":"BEGIN IMMEDIATE"}"#;
pub(super) const BEGIN_CONCURRENT: &str = r#"{"sql":"BEGIN CONCURRENT"}"#;
pub(super) const COMMIT: &str = r#"{"sql":"COMMIT"}"#;
pub(super) const ROLLBACK: &str = r#"{"sql":"ROLLBACK"}"#;

const CLOSE: &str = r#"{"type":"close"}"#;

/// A request that runs each statement as a transaction of its own.
pub(super) fn separately(statements: &[String]) -> String {
    let requests: String = statements.iter().map(|stmt| execute(stmt) + ",").collect();
    format!(r#"{{"requests":[{requests}{CLOSE}]}}"#)
}

/// A request that runs all statements as one transaction, in the form that libSQL's clients send.
pub(super) fn atomically(statements: &[String]) -> String {
    let mut steps = format!(r#"{{"stmt":{BEGIN}}}"#);
    for (step, stmt) in statements.iter().map(String::as_str).chain([COMMIT]).enumerate() {
        steps.push_str(&format!(r#",{{"stmt":{stmt},"condition":{{"type":"ok","step":{step}}}}}"#));
    }
    let committed = format!(r#"{{"type":"ok","step":{}}}"#, statements.len() + 1);
    steps.push_str(&format!(
        r#",{{"stmt":{ROLLBACK},"condition":{{"type":"not","cond":{committed}}}}}"#
    ));
    format!(r#"{{"requests":[{{"type":"batch","batch":{{"steps":[{steps}]}}}},{CLOSE}]}}"#)
}

/// A request that runs one statement in the session of `baton`, or in a new one. COMMIT and ROLLBACK close the session.
pub(super) fn step(baton: Option<&str>, stmt: &str) -> String {
    let baton = baton.map(|baton| format!(r#""baton":"{baton}","#)).unwrap_or_default();
    let close =
        if [COMMIT, ROLLBACK].contains(&stmt) { format!(",{CLOSE}") } else { String::new() };
    format!(r#"{{{baton}"requests":[{}{close}]}}"#, execute(stmt))
}

fn execute(stmt: &str) -> String {
    format!(r#"{{"type":"execute","stmt":{stmt}}}"#)
}

/// The baton of a response, still escaped as JSON.
pub(super) fn baton(body: &str) -> Option<&str> {
    Some(body.split_once(r#""baton":""#)?.1.split_once('"')?.0)
}

/// The first value in a response, as a JSON object without its braces; `None` if there are no rows.
pub(super) fn first_value(body: &str) -> Option<&str> {
    Some(body.split_once(r#""rows":[[{"#)?.1.split_once('}')?.0)
}

/// The integer in a result of [`first_value`].
pub(super) fn integer(value: &str) -> Option<i64> {
    value.strip_prefix(r#""type":"integer","value":""#)?.strip_suffix('"')?.parse().ok()
}

/// The failure for a statement that needs a returned integer, if there is none.
pub(super) fn nothing_returned() -> RequestFailure {
    let message = "returned() has no value: an earlier statement must return an integer, as with RETURNING id";
    RequestFailure { outcome: Outcome::SqlError, failure: Failure::new(Exit::Sql, message) }
}

/// The failure for a session that the server ended in the middle of its transaction.
pub(super) fn session_ended() -> RequestFailure {
    let failure = Failure::new(Exit::Failed, "the server ended the session before COMMIT");
    RequestFailure { outcome: Outcome::Refused, failure }
}

/// Looks for an error in the body of a response with status 200.
///
/// # Errors
/// The body reports an error, or is not a valid response.
pub(super) fn check(body: &str) -> Result<(), RequestFailure> {
    // A value cannot match, because its quotes are escaped.
    if body.contains(r#""results":[{"#) && !body.contains(r#""message":"#) {
        return Ok(());
    }
    let response: Value = serde_json::from_str(body).unwrap_or_default();
    let errors = response["results"].as_array().into_iter().flatten().flat_map(|result| {
        let of_steps = result["response"]["result"]["step_errors"].as_array();
        of_steps.into_iter().flatten().chain([&result["error"]])
    });
    let mut errors = errors.filter_map(|it| it["code"].as_str().zip(it["message"].as_str()));
    let (code, message) = errors.next().unwrap_or(("OUTCOME_UNKNOWN", "invalid response"));
    let (outcome, exit) = match code {
        "OUTCOME_UNKNOWN" => (Outcome::Unknown, Exit::OutcomeUnknown),
        "SQLITE_BUSY" => (Outcome::Refused, Exit::NotReady),
        _ if code.starts_with("SQL") || code.starts_with("ARGS") => (Outcome::SqlError, Exit::Sql),
        _ => (Outcome::Refused, Exit::NotReady),
    };
    Err(RequestFailure { outcome, failure: Failure::new(exit, message) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_is_found_in_any_request_or_step() {
        let error = |code: &str| format!(r#"{{"message":"m","code":"{code}"}}"#);
        let single = |code| format!(r#"{{"results":[{{}},{{"error":{}}}]}}"#, error(code));
        let in_batch = format!(
            r#"{{"results":[{{"response":{{"result":{{"step_errors":[null,{}]}}}}}}]}}"#,
            error("SQLITE_CONSTRAINT")
        );
        for (body, expected) in [
            (r#"{"results":[{"value":"\"message\":"}]}"#.to_owned(), Outcome::Done),
            (in_batch, Outcome::SqlError),
            (single("SQLITE_BUSY"), Outcome::Refused),
            (single("OUTCOME_UNKNOWN"), Outcome::Unknown),
            ("<html>".to_owned(), Outcome::Unknown),
        ] {
            let outcome = check(&body).map_or_else(|failure| failure.outcome, |()| Outcome::Done);
            assert_eq!(outcome, expected, "{body}");
        }
    }
}
