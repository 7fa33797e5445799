//! The HTTP API as types, for server and client: paths, parameters, request and response bodies, error codes.
//!
//! Only this crate defines what is sent over the wire, byte-compatible where other implementations exist. It has no
//! I/O, no clock and no HTTP library.
//!
//! The steps of a request:
//!
//! 1. [`params::Params::parse`] decodes and checks the query string;
//! 2. [`statement::decode`] turns the body into [`rq_sql::Statement`]s;
//! 3. [`results::Results`] receives their results and encodes them;
//! 4. [`results::Results::finish`] closes the envelope and names the first [`error::Code`].

mod json;

pub mod headers;
pub mod paths;

pub mod params;
pub mod statement;

pub mod changes;
pub mod results;

pub mod bodies;
pub mod disk;
pub mod latency;
pub mod membership;
pub mod metrics;
pub mod nodes;
pub mod ready;
pub mod shrink;
pub mod status;

pub mod abort_notice;
pub mod error;
pub mod messages;
pub mod rqlite_messages;

pub use rq_text::duration;
