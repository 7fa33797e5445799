//! The bodies of `/db/shrink`. A client repeats the request until the phase is `done`.

use serde::{Deserialize, Serialize};

/// The body of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct ShrinkRequest {
    /// Whether only to estimate the work.
    pub dry_run: bool,
    /// Whether to begin with a new scan, instead of continuing the leader's job.
    pub restart: bool,
    /// The most pages that a step should move. A step never moves more than 4 MiB.
    pub max_pages: u32,
    /// A step waits for a running member that lags by this many milliseconds.
    pub max_lag_ms: u64,
    /// Whether to proceed although a member reports damage.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub force: bool,
}

impl Default for ShrinkRequest {
    fn default() -> Self {
        Self { dry_run: false, restart: false, max_pages: 1024, max_lag_ms: 1000, force: false }
    }
}

/// What a shrink is doing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Phase {
    /// The request was a dry run, and a shrink would return space.
    #[default]
    Planned,
    /// The leader checks the database for damage.
    Scanning,
    /// Steps move pages.
    Moving,
    /// The next step waits for a member.
    Lagging,
    /// All steps are committed, but the file of a member is not truncated yet.
    Truncating,
    /// The job has ended, or would do nothing.
    Done,
}

/// The body of a response.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ShrinkResponse {
    /// What the shrink is doing.
    pub phase: Phase,
    /// The size of the database.
    pub database_bytes: u64,
    /// The size of its free pages.
    pub free_bytes: u64,
    /// How much the job has scanned, while it is scanning.
    pub scanned_bytes: u64,
    /// How much this request has moved, or for a dry run, how much the job would move.
    pub moved_bytes: u64,
    /// The number of pages that this request has moved.
    pub moved_pages: u64,
    /// For how many seconds the leader ran the step of this request, if there was one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub step_seconds: Option<f64>,
    /// The node IDs of the members for which the job waits.
    pub waiting_for: Vec<String>,
    /// At the end, the members that did not respond. They truncate their files when they return.
    pub unreachable: Vec<String>,
    /// At the end, the running members that cannot apply writes, and so keep their large files.
    pub stalled: Vec<String>,
    /// At the end, the last page of the file, if that page seems to be neither in use nor free.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leaked_page: Option<u32>,
    /// The members whose report of damage [`ShrinkRequest::force`] has overridden.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub damaged: Vec<String>,
}
