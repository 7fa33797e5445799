//! The result of confining a thread.

/// What confining a thread has achieved.
#[derive(Default)]
pub(super) struct Confinement {
    /// The ways in which the command can still reach the real database.
    pub(super) gaps: Vec<String>,
    /// How many of the gaps `--offline` would close.
    pub(super) online_gaps: usize,
    /// The restrictions that could explain a failure of the command.
    pub(super) hints: Vec<String>,
}
