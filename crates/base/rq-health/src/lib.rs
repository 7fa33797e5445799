//! Judges a cluster by the status of its members. No I/O.
//!
//! A node computes the [`Verdict`] for `/status?members`, and the console and `rqctl` show it. `rqctl` calls the same code
//! for rqlite, and where a node's verdict does not apply. To report a new problem, add it in `problems.rs`.

pub mod applications;
mod blockers;
mod catch_up;
pub mod certificates;
mod cluster;
pub mod details;
mod drains;
mod free_pages;
pub mod history;
mod impairment;
pub mod jobs;
pub mod latency;
pub mod links;
pub mod local_time;
mod member_status;
pub mod mounts;
mod problem;
mod problems;
mod releases;
mod remedies;
mod settings;
pub mod store_failures;
mod unreachable;
pub mod users;
mod verdict;
pub mod warnings;

pub use cluster::{Cluster, LastContact, Member, Votes};
pub use free_pages::FreePages;
pub use impairment::{Impairment, ImpairmentKind};
pub use member_status::{ArchiveState, MemberStatus};
pub use problem::{Check, Problem, Severity};
pub use problems::{LAG_ALLOWED, problems};
pub use verdict::{Tone, Verdict};
