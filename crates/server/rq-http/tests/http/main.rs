//! The HTTP server over real sockets, byte by byte. The node behind it is a real one on an empty directory.
//!
//! Responses to particular SQL are tested by the corpus in `tests/`. These tests cover connections, timeouts, limits,
//! the order of checks, headers and the queue.

#![expect(clippy::unwrap_used, reason = "a test that cannot continue has failed")]

mod harness;

mod changes;
mod connections;
mod endpoints;
mod headers;
mod hrana;
mod limits;
mod order;
mod queue;
mod stalled_clients;
mod stopping;
mod tls;
