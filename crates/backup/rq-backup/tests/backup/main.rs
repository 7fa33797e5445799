//! Automatic backups and restores, against a directory and against mock object stores.

#![expect(clippy::unwrap_used, reason = "a failed step should fail the test")]

#[path = "../../../../../tests/support/direct_loopback.rs"]
mod direct_loopback;

mod azure;
mod azure_server;
mod configuration;
mod folder;
mod google;
mod node;
mod s3;
#[expect(dead_code, reason = "other suites use more of it")]
mod s3_server;
mod stores;
mod transfers;
