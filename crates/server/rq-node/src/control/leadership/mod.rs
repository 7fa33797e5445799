//! Decides who leads.
//!
//! An [`Obstacle`] says why a member should not lead, `succession` ranks the voters, and
//! `transfers` is the one task that transfers leadership automatically.
//!
//! | cause | kind | delay | module |
//! |---|---|---|---|
//! | The log does not complete a write | forced | an election timeout, and more for a large entry | `disk_watch` |
//! | The log waits for space, or an entry cannot be applied | forced | 0.1 s | `disk_watch` |
//! | The database has diverged from that of most voters | forced | 0.1 s | `transfers` |
//! | Most voters run another SQLite | forced | 0.1 s, or 6 s for a return to the last leader | `transfers` |
//! | Free space is below `-limit-free-space` | forced | 0.1 s | `disk_watch` |
//! | Hosted directories have more space on other voters | forced | 0.1 s | `transfers` |
//! | The leader is drained | voluntary | 0.2 s, and 3 s between attempts | `transfers` |
//! | Another voter has a higher priority | voluntary | a probation of 10 s to 320 s | `pacing` |
//! | An operator requests it, or the leader shuts down | voluntary | none | `stepdown` |
//! | The leader's process has exited | election | about two heartbeats | `early_election` |
//! | The leader is silent | election | its lease | `failover` |
//! | The leader's links to a majority are broken | election | about 5 s, and then its lease | `link_watch` |
//!
//! A *forced* transfer waits for no commit and no lock, because the fault may keep both from
//! completing. Repeated ones are 1 s to 10 s apart. A *voluntary* transfer waits briefly for a
//! change of the membership and for the holder of the write lock, and gives way to a forced one.

mod disk_watch;
mod early_election;
mod failover;
mod link_watch;
mod obstacle;
mod pacing;
mod stepdown;
mod succession;
mod transfers;
mod voters;

use std::sync::Arc;

use tokio::sync::Notify;

use self::obstacle::Obstacle;
use crate::{
    base::BaseLayer,
    control::{cluster::Membership, probes::Probes},
    replication::ReplicationLayer,
    serving::ServingLayer,
    state_machine::StateLayer,
};

/// Transfers leadership, and starts elections.
pub(crate) struct Leadership {
    pub(crate) membership: Arc<Membership>,
    pub(crate) probes: Arc<Probes>,
    pub(crate) base: Arc<BaseLayer>,
    pub(crate) state: Arc<StateLayer>,
    pub(crate) replication: Arc<ReplicationLayer>,
    pub(crate) serving: Arc<ServingLayer>,
}

impl Leadership {
    /// Starts the tasks, which run until the node stops.
    pub(crate) fn spawn_tasks(self: &Arc<Self>) {
        let disk_changed = Arc::new(Notify::new());
        tokio::spawn(disk_watch::watch(Arc::downgrade(self), Arc::clone(&disk_changed)));
        tokio::spawn(transfers::run(Arc::downgrade(self), disk_changed));
        tokio::spawn(failover::watch(Arc::downgrade(self)));
        tokio::spawn(link_watch::watch(Arc::downgrade(self)));
        tokio::spawn(early_election::watch(Arc::downgrade(self)));
    }

    fn is_drained(&self) -> bool {
        self.replication.consensus.drain_of(self.base.identity.raft_id).is_some()
    }
}
