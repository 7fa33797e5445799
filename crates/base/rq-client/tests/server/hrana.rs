//! Responses of the mock server to the requests of a transaction.

use serde_json::{Value, json};

use super::{Seen, Step, http_response};

/// The first statement of a request, if it is one of a transaction.
pub(crate) fn statement(seen: &Seen) -> Option<String> {
    let body: Value = serde_json::from_slice(&seen.body).ok()?;
    Some(body["requests"][0]["batch"]["steps"][0]["stmt"]["sql"].as_str()?.to_owned())
}

/// The response to one statement, which fails with `code` if that is not empty. A baton keeps the transaction open.
pub(crate) fn reply(baton: Option<&str>, code: &str) -> Vec<Step> {
    let done = json!({ "cols": [], "rows": [], "affected_row_count": 1 });
    let error = json!({ "message": "it failed", "code": code });
    let (result, error) = if code.is_empty() { (done, Value::Null) } else { (Value::Null, error) };
    let batch = json!({ "step_results": [result, null], "step_errors": [error, null] });
    let results = json!([{ "response": { "result": batch } }, { "response": { "is_autocommit": baton.is_none() } }]);
    http_response("200 OK", json!({ "baton": baton, "results": results }).to_string())
}
