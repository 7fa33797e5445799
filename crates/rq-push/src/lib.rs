//! Sends changes of rows to where the operator wants them: an HTTP endpoint or standard output (`-cdc-config`); and
//! numbers to a collector of metrics ([`Collector`], `-otlp-endpoint`).
//!
//! Configuration and messages match rqlite's. [`Config`] sets the destination and timing; [`Sender`] sends one message
//! and retries on failure. The caller decides what to send and tracks what was delivered.

mod config;
mod metrics;
mod sender;

pub use config::{Config, ConfigError, Tls};
pub use metrics::{Collector, Source};
pub use sender::{Batch, Counts, Sender, Sent};
