//! Decides whether a database with an unexpected file ID is this node's own, left by an interrupted replacement.
//!
//! See [`rq_sqlite::repair_interrupted_replacement`]. The database is accepted in two cases:
//!
//! - A load was interrupted: the file with the expected ID is still in `incoming/`.
//! - A snapshot was interrupted. Its file is gone, because `scratch/` is emptied at start. Then the expected ID must be
//!   new to this node, and the database must either have an ID that one of this node's entries assigned, or be
//!   unchanged since the node was shut down.

use rq_sqlite::{FileIdMismatch, file_id_from};
use rq_storage::Log;

use crate::{
    base::{environment::Environment, options::Options},
    replication::raft::log::{command_in, membership_in},
    state_machine::apply::incoming_loads::{self, IncomingLoads},
};

/// The most bytes of the log that are read at once.
const READ_BYTES_MAX: u64 = 4 << 20;

/// Whether there is evidence that the database is this node's own. Files that cannot be read are no evidence.
pub(super) fn is_own(
    mismatch: &FileIdMismatch,
    options: &Options,
    environment: &Environment,
    log: &Log,
) -> bool {
    let FileIdMismatch { expected, found, membership_ids, is_as_closed } = mismatch;
    let incoming = options.directory.join(incoming_loads::DIRECTORY);
    let loads = IncomingLoads::open(environment.files.clone(), &incoming);
    if loads.is_ok_and(|loads| loads.marks().iter().any(|(_, mark)| mark.file == *expected)) {
        return true;
    }
    let is_assigned = |id: &u32| membership_ids.contains(id) || log_assigns(log, *id);
    !is_assigned(expected) && (*is_as_closed || is_assigned(found))
}

/// Whether this file ID is derived from an entry in the log.
fn log_assigns(log: &Log, id: u32) -> bool {
    let state = log.state();
    let mut next = state.first;
    while let Ok(records) = log.read_limited(next..state.next, READ_BYTES_MAX)
        && let Some(last) = records.last()
    {
        let mut ids = records.iter().filter_map(|record| {
            let of_command = || command_in(record).map(|command| file_id_from(command.seed()));
            membership_in(record).map(file_id_from).or_else(of_command)
        });
        if ids.any(|assigned| assigned == id) {
            return true;
        }
        next = last.index + 1;
    }
    false
}
