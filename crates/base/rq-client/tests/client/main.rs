//! The client against mock servers. All suites are in one binary, which is linked only once.

#![expect(clippy::unwrap_used, reason = "a helper of a test may panic like the test itself")]

// The tests of the programs share this module.
#[path = "../server/mod.rs"]
mod server;

mod requests;
mod tls;
mod transaction;
