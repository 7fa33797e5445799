//! A fictitious next SQLite, and the check that no version changes an effect that a machine still holds.

use std::collections::BTreeMap;

use rq_sqlite::{Applied, ApplyError, Entry, Operation, Writer};

use crate::{Environment, base::sqlite_version::SqliteVersion};

/// An SQL function that returns the version of the simulated SQLite.
const FUNCTION: &str = "simulated_version()";

/// The program that a machine runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Release {
    #[default]
    Current,
    /// Has the next version of SQLite.
    Next,
}

impl Release {
    pub(crate) fn environment(self, current: Environment) -> Environment {
        let sqlite_number = current.sqlite_number + if self == Self::Next { 1000 } else { 0 };
        Environment { sqlite_number, ..current }
    }
}

/// The entries that a machine has run under their own SQLite, and whose effects the rules must therefore preserve.
#[derive(Debug, Default)]
pub(crate) struct HeldEffects {
    pub(crate) entries: BTreeMap<u64, SqliteVersion>,
    /// The version of the last successful start.
    pub(crate) version: Option<SqliteVersion>,
}

impl HeldEffects {
    /// A power cut may undo all entries, except those that ran before the last change of version.
    pub(crate) fn cut_power(&mut self) {
        self.entries.retain(|_, version| Some(*version) != self.version);
    }
}

/// Applies an entry as this version would.
pub(crate) fn apply(
    version: SqliteVersion,
    writer: &mut Writer,
    entry: &Entry<'_>,
    wants_results: bool,
) -> Result<Applied, ApplyError> {
    match entry.operation {
        Operation::Batch(requests)
            if requests
                .iter()
                .flat_map(|it| &it.statements)
                .any(|it| it.sql.contains(FUNCTION)) =>
        {
            let mut requests = requests.to_vec();
            for statement in requests.iter_mut().flat_map(|it| &mut it.statements) {
                statement.sql = statement.sql.replace(FUNCTION, &format!("'{version}'"));
            }
            writer.apply(&Entry { operation: Operation::Batch(&requests), ..*entry }, wants_results)
        }
        _ => writer.apply(entry, wants_results),
    }
}
