//! Decides how far a statement is stepped, and steps it.

use crate::{
    apply::facts::StatementFacts,
    apply::rows::{CollectedRows, Collector},
    entry::Mode,
    error::SqliteError,
    statement::prepared::PreparedStatement,
};

/// How far a statement is stepped, and what happens to its rows.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum StepMode {
    /// Step to the end; the rows are the result.
    Rows,
    /// Step to completion; there are no rows, or they are not needed.
    Counters,
    /// Step once: the statement is a read in a request that expects only writes.
    Once,
}

impl StepMode {
    /// The step mode for a statement in a request of this mode.
    pub(crate) fn of(mode: Mode, prepared: &PreparedStatement, facts: &StatementFacts) -> Self {
        // ALTER TABLE … ADD COLUMN reports the columns of the query that SQLite uses to check the existing rows.
        if prepared.column_count() == 0 || facts.alters {
            return Self::Counters;
        }
        match mode {
            Mode::Unified | Mode::Session(_) => Self::Rows,
            _ if prepared.is_explain() => Self::Rows,
            _ if facts.pragma.is_some() => Self::Counters,
            _ if prepared.is_read_only() => Self::Once,
            Mode::Execute | Mode::Chain { .. } => Self::Rows,
        }
    }
}

/// Steps a statement and collects its rows. Every node steps equally far, whether or not it needs the rows.
pub(crate) fn collect(
    prepared: &mut PreparedStatement,
    step_mode: StepMode,
    collector: Option<&mut Collector>,
) -> Result<CollectedRows, SqliteError> {
    match (step_mode, collector) {
        (StepMode::Once, _) => {
            prepared.step()?;
            Ok(CollectedRows::Nothing)
        }
        (StepMode::Rows, Some(collector)) => collector.collect(prepared),
        (StepMode::Rows, None) => {
            while prepared.step()? {
                prepared.read_row();
            }
            Ok(CollectedRows::Nothing)
        }
        (StepMode::Counters, _) => {
            while prepared.step()? {}
            Ok(CollectedRows::Nothing)
        }
    }
}
