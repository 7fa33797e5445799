//! The licence of the program.

use http::StatusCode;

use crate::server::respond::Reply;

const LICENSE: &str = include_str!("../../LICENSE");

/// Handles `/licenses`.
pub(crate) fn licenses() -> Reply {
    Reply::text(StatusCode::OK, LICENSE)
}
