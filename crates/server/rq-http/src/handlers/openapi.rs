//! `/openapi.json`: the description of the API.
//!
//! Edit the document together with the API. A test in `routes` compares it with the table of
//! routes, and `tests/e2e/openapi.rs` compares it with real requests and responses.

use crate::server::{respond::Reply, service::HttpCall};

const DOCUMENT: &str = include_str!("openapi.json");

/// Handles `/openapi.json`.
pub(crate) fn description(call: &HttpCall<'_>) -> Reply {
    Reply::json(DOCUMENT.replacen("{version}", &call.service.options.build.version, 1))
}
