//! The time after the death of the file server, in which only the agent's seal stops readers.

use super::{
    connection::MARKS,
    world::{AGENT, UNUSED_MARK, World},
};

/// How the agent stops readers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Sealing {
    /// As `agent/seal` does.
    Complete,
    /// Only between two jobs of the agent's connection.
    OnMainThread,
    /// Without the read marks.
    BarrierOnly,
}

#[derive(Clone, Copy, Debug, Hash)]
pub(super) struct DeadServer {
    pub(super) sealing: Sealing,
    pub(super) is_sealed: bool,
    /// Whether the cluster acknowledges writes that this mount lacks. The lease is assumed to
    /// outlast a thread that can run, but not SQLite's retries of a read lock.
    pub(super) is_lease_over: bool,
}

impl World {
    pub(super) fn can_seal(&self) -> bool {
        let Some(server) = self.dead_server else { return false };
        let is_agent_idle = self.connections[AGENT].task.is_none();
        !server.is_sealed && (is_agent_idle || server.sealing != Sealing::OnMainThread)
    }

    pub(super) fn seal(&mut self) {
        let server = self.dead_server.as_mut().unwrap();
        server.is_sealed = true;
        server.is_lease_over = true;
        self.has_barrier = true;
        if server.sealing != Sealing::BarrierOnly {
            self.backfill = 0;
            self.marks[1..=MARKS].fill(UNUSED_MARK);
        }
    }

    /// The agent repeats the seal while it runs. An application that restarts the WAL is assumed
    /// not to be frozen for longer, as the manual states.
    pub(super) fn repeat_seal(&mut self) {
        if self.dead_server.is_some_and(|server| server.is_sealed) {
            self.seal();
        }
    }

    /// Lets the ten seconds pass in which the agent's connection retries a read lock.
    pub(super) fn stall_agent(&mut self) {
        if self.can_seal() {
            self.seal();
        }
        if let Some(server) = &mut self.dead_server {
            server.is_lease_over = true;
        }
    }
}
