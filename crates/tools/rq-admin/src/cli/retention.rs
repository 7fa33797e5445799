//! The values of flags that say after how long data is deleted.

use std::time::Duration;

use rq_archive::Tiers;
use rq_terminal::{settings::duration, terminal::warn};
use rq_text::duration::ambiguous_minutes_warning;

/// One or several retention periods.
#[derive(Clone, Debug)]
pub struct Retention<Period> {
    /// How long data is kept.
    pub period: Period,
    /// The warning about an `m` that could mean months.
    warning: Option<String>,
}

impl<Period> Retention<Period> {
    /// Prints a warning if the user may have meant months instead of minutes, and returns whether it did.
    pub(crate) fn warn_if_ambiguous(&self) -> bool {
        self.warning.as_deref().inspect(|warning| warn(warning)).is_some()
    }
}

/// Parses `--keep-within`.
pub(super) fn keep_within(text: &str) -> Result<Retention<Duration>, String> {
    Ok(Retention {
        period: duration(text)?,
        warning: ambiguous_minutes_warning("--keep-within", text),
    })
}

/// Parses `--keep`.
pub(super) fn keep_tiers(text: &str) -> Result<Retention<Tiers>, &'static str> {
    Ok(Retention { period: text.parse()?, warning: ambiguous_minutes_warning("--keep", text) })
}
