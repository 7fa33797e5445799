//! The license of the program, and the notices of its dependencies.

use http::StatusCode;

use crate::server::respond::Reply;

const LICENSE: &str = concat!(include_str!("../../LICENSE"), "\n", include_str!("../../NOTICES"));

/// Handles `/licenses`.
pub(crate) fn licenses() -> Reply {
    Reply::text(StatusCode::OK, LICENSE)
}
