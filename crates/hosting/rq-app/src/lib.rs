//! The commands of `rqctl` that host applications: `app`, `mount` and `handover`.
//!
//! They take the `Context` of `rq-command`, and use the restores of `rq-recovery`. The SQL shell does not depend on this crate.
//!
//! - [`cli`]: the argument types, which [`run`] dispatches;
//! - `data`: creates, deploys, exports, restores and removes the stored directories;
//! - `mount`: makes this process a host, through `rq-mount` or `rq-directory-host`;
//! - `lease`: moves, stops and starts an application;
//! - `service`: installs a host as a systemd service.

pub mod cli;
mod dispatch;

mod data;
#[cfg(target_os = "linux")]
mod lease;
#[cfg(target_os = "linux")]
mod mount;
#[cfg(target_os = "linux")]
mod service;

pub use self::dispatch::run;
#[cfg(target_os = "linux")]
pub use self::{lease::hand_over, mount::mount};
