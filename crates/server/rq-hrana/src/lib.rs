//! libSQL's remote protocol (Hrana) in JSON: a thin layer over [`rq_node::Session`]. It takes and returns bodies;
//! `rq-http` handles HTTP.
//!
//! # The walk of a request
//! 1. `service`: [`Hrana::handle`] has `decode` turn the body into a `request`.
//! 2. The request's `baton` leads to its stream. `streams` rebuilds the stream from the baton, or finds it in this
//!    node's table. If another node has it, `forward` sends the whole request there.
//! 3. `pipeline`, `cursor`, `v1` or `legacy` runs the request and writes the response with `encode`. They share
//!    `batch`, which evaluates conditions and recognizes atomic batches, and `runner`, which binds `arguments` and runs
//!    one statement. `sequence` runs a script in few requests. `failure` names the errors.
//!
//! # Invariants
//! - A request that fails as a whole has changed nothing, and its baton stays valid. Only `/v1/execute` also reports
//!   the error of its statement that way.
//! - A transaction that is lost, for whatever reason, leaves its stream in the aborted state. The response is a 200
//!   with a baton, because clients that get none run their next statement on a new stream, where it commits on its own.
//! - Only a stream with an open transaction or stored SQL takes `memory`. The baton holds all other state.

mod arguments;
mod backlog;
mod batch;
mod baton;
mod cursor;
mod decode;
mod encode;
mod failure;
mod forward;
mod legacy;
mod memory;
mod pipeline;
mod proof;
mod request;
mod runner;
mod sequence;
mod service;
mod streams;
mod token;
mod v1;

pub use cursor::Chunks;
pub use decode::check_request;
pub use failure::{Rejection, error_body};
pub use memory::charge;
pub use request::Form;
pub use service::{Body, Hrana, HranaRequest, Limits};
pub use streams::StreamCounters;
pub use token::credentials;
