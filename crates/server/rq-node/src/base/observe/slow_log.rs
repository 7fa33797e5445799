//! The slow query log: which statements are logged, and whether with their values.

use std::time::Duration;

use rq_sql::{Statement, parameters::with_values};

/// How much of a statement with its values is logged.
const TEXT_BYTES_MAX: usize = 8 << 10;

/// The settings of the slow query log (`-log-slow`, `-query-log`). By default nothing is logged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SlowLog {
    /// A statement that takes at least this long is logged without its values.
    pub shapes_from: Option<Duration>,
    /// A statement that takes at least this long is logged with its values.
    pub values_from: Option<Duration>,
}

/// The texts of a request's statements with their values; none, unless the log may show values.
#[derive(Debug, Default)]
pub(crate) struct LoggableTexts(std::vec::IntoIter<String>);

impl SlowLog {
    /// Keeps what the log needs of a request, whose statements are gone when their times are known.
    pub(crate) fn texts(&self, statements: &[Statement]) -> LoggableTexts {
        if self.values_from.is_none() {
            return LoggableTexts::default();
        }
        let texts = statements.iter().map(|statement| with_values(statement, TEXT_BYTES_MAX));
        LoggableTexts(texts.collect::<Vec<_>>().into_iter())
    }

    /// Logs a statement if it was slow.
    pub(super) fn record(&self, shape: &str, with_values: Option<&str>, elapsed: Duration) {
        let is_reached = |threshold: Option<Duration>| threshold.is_some_and(|it| elapsed >= it);
        let text = match with_values {
            Some(text) if is_reached(self.values_from) => text,
            _ if is_reached(self.shapes_from) => shape,
            _ => return,
        };
        tracing::warn!(component = "db", "slow statement, {elapsed:.1?}: {text}");
    }
}

impl LoggableTexts {
    /// Takes the text of the next statement.
    pub(crate) fn take_next(&mut self) -> Option<String> {
        self.0.next()
    }
}
