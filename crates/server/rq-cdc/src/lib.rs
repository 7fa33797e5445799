//! Change data capture (CDC): delivers row changes to an HTTP endpoint or standard output (`-cdc-config`).
//!
//! Configuration and messages match rqlite's. [`Config`] sets the destination and timing; [`Sender`] sends one message
//! and retries on failure. The caller decides what to send and tracks what was delivered.

mod config;
mod sender;

pub use config::{Config, ConfigError};
pub use sender::{Batch, Counts, SendOutcome, Sender};
