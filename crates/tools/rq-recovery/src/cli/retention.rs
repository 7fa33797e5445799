//! The values of flags that say after how long data is deleted.

use std::time::Duration;

use rq_archive::Tiers;
use rq_terminal::{
    failure::{Exit, Failure},
    settings::duration,
};
use rq_text::duration::{FOREVER, ambiguous_minutes};

/// One or several retention periods.
///
/// An ambiguous value is no error of the command line, so that a job's hook runs, and a watcher starts.
#[derive(Clone, Debug)]
pub struct Retention<Period> {
    /// How long data is kept; without limit if there is a `problem`.
    pub period: Period,
    /// The message about an `m` that could mean months.
    pub(crate) problem: Option<String>,
}

impl<Period> Retention<Period> {
    /// Refuses a value in which the user may have meant months instead of minutes.
    pub(crate) fn check(&self) -> Result<(), Failure> {
        self.problem.as_ref().map_or(Ok(()), |problem| Err(Failure::new(Exit::Usage, problem)))
    }
}

/// Parses `--keep-within`.
pub(super) fn keep_within(text: &str) -> Result<Retention<Duration>, String> {
    let problem = ambiguous_minutes("--keep-within", text);
    let period = if problem.is_some() { FOREVER } else { duration(text)? };
    Ok(Retention { period, problem })
}

/// Parses `--keep`.
pub(super) fn keep_tiers(text: &str) -> Result<Retention<Tiers>, &'static str> {
    let problem = ambiguous_minutes("--keep", text);
    let period = if problem.is_some() { Tiers::FOREVER } else { text.parse()? };
    Ok(Retention { period, problem })
}
