//! The test harness, shared by the suites and `xtask`: it builds the programs, runs nodes and clusters, sends HTTP
//! requests, and checks histories.
//!
//! - Cargo builds the programs ([`binaries`]), so tests never run a stale binary.
//! - A [`Node`] is a real process on real ports.
//! - [`Connection`] is a custom HTTP client, because tests must be able to send malformed requests.
//! - Functions panic with a message on failure, since their callers are tests.

pub mod app;
pub mod binaries;
pub mod cluster;
pub mod compose;
pub mod lan;
pub mod linearizability;
pub mod manual;
pub mod metadata;
pub mod scripts;
pub mod serializability;

mod authority;
mod client;
mod elections;
mod mount;
mod node;
mod ports;
mod process;
mod random;
mod relay;
mod tables;

pub use authority::Authority;
pub use client::{Connection, Request, Response};
pub use elections::{LONG_ELECTION_TIMEOUT, SHORT_ELECTION_TIMEOUT, use_default_election_timeout};
pub use mount::{Mount, signal_process, wait_until};
pub use node::{Node, NodeBuilder, SHORT_POLL};
pub use ports::{PortBlock, free_addresses};
pub use process::{Process, peak_resident_bytes, resident_bytes};
pub use random::Random;
pub use relay::PausingRelay;
pub use tables::RandomTable;
