//! Makes the entries that contain the word `poison` fail, in the way that each machine is told to.

use rq_sqlite::{Applied, ApplyError, Entry, LocalError, LocalKind, Operation, Writer};
use rq_sync::lock;

use crate::{
    state_machine::parking::Parking,
    testing::simulator::{history, versions},
};

/// What a poisoned entry does to a machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Poison {
    /// SQLite reports corruption.
    #[default]
    Corrupts,
    /// The process ends.
    Crashes,
    /// The entry is applied.
    Harmless,
}

/// Replaces [`Writer::apply`] in tests.
pub(crate) fn apply(
    parking: &Parking,
    writer: &mut Writer,
    entry: &Entry<'_>,
    wants_results: bool,
) -> Result<Applied, ApplyError> {
    if let Some(world) = parking.environment.world.as_ref().filter(|_| is_poisoned(entry)) {
        let message = "database disk image is malformed".to_owned();
        match *lock(&world.poison) {
            Poison::Corrupts => {
                let doing = "applying".to_owned();
                return Err(ApplyError::Persistent(LocalError {
                    kind: LocalKind::Corrupt,
                    doing,
                    message,
                    code: 11,
                }));
            }
            Poison::Crashes => {
                world.crash();
                return Err(ApplyError::Fatal("crashed".to_owned()));
            }
            Poison::Harmless => {}
        }
    }
    let applied = versions::apply(parking.environment.sqlite(), writer, entry, wants_results)?;
    history::note_outcome(entry.id.index, parking.is_skipped(entry.id.index), &parking.environment);
    Ok(applied)
}

fn is_poisoned(entry: &Entry<'_>) -> bool {
    match entry.operation {
        Operation::Batch(requests) => {
            requests.iter().flat_map(|it| &it.statements).any(|it| it.sql.contains("poison"))
        }
        Operation::Transaction(_) | Operation::Group(_) => entry
            .operation
            .transactions()
            .iter()
            .flat_map(|transaction| &transaction.steps)
            .any(|(step, _)| step.statement.sql.contains("poison")),
        Operation::Pages(commit) => commit.records.windows(6).any(|bytes| bytes == b"poison"),
        _ => false,
    }
}
