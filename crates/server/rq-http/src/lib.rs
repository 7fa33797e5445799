//! The HTTP server: routing, authorization, queued writes and monitoring. A thin layer over rq-node.
//!
//! The path of a request through `server/` and `handlers/`:
//!
//! 1. `accept` accepts the connection, `connection` adds TLS and HTTP, `stream` and `activity` enforce timeouts.
//!    `target` accepts query strings that the HTTP library would reject.
//! 2. `exchange` handles one request; `service` runs the checks in the order that clients rely on: admission, query
//!    string, `routes`, `authorize`, origin, method.
//! 3. The endpoint's handler (`request` for statements) reads `statements` from the `body` or from `q`, and calls the
//!    node. `results` turns the outcome into a `respond::Reply`, and `long_read` does so for a read that needs a
//!    thread. `error` turns failures into replies.
//! 4. `respond` writes the headers; the connection sends one buffer, or a streamed response from `outgoing`.
//!    `delivery` closes a client that does not take its response, when others need that memory.
//!
//! `handlers/hrana` passes the bodies of libSQL's remote protocol to `rq-hrana`.
//! `observe/` serves `/status`, `/metrics` and `/debug/vars`; `recorder/` keeps their past; `console/` holds the web console. To add an endpoint: a
//! row in `routes`, an arm in `service::dispatch` and in `exchange::timed_out`, a file in `handlers/`, and an
//! operation in `handlers/openapi.json`. To add a limit: a documented field in `limits`, and a test in
//! `tests/http/limits.rs`.
//!
//! There is no global state, one task enforces the timeouts of all HTTP/1 requests, and nothing here interprets SQL.

// Proving that a request's future is `Send` descends through all layers of a transaction.
#![recursion_limit = "256"]
#![expect(clippy::result_large_err, reason = "the error of a handler is its finished response")]

mod console;
mod handlers;
mod limits;
mod observe;
mod options;
mod recorder;
mod server;
mod slot;

pub use limits::Limits;
pub use observe::process::{architecture, operating_system};
pub use options::{Build, Cluster, Options, QueueOptions};
pub use recorder::RunningRecorder;
pub use rq_api::status::{FollowedArchive, friendly_bytes};
pub use server::{BindError, Bound, Server, bind};
pub use slot::{NodeSlot, ServiceStatus};
