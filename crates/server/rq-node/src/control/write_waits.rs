//! Reports the holds and the long entries that have kept writes waiting on the leader.
//!
//! The write lock reports its own holders (`serving/transaction/lock.rs`). These two blockers are
//! polled instead, so that ordinary writes pay nothing.

use std::{sync::Weak, time::Duration};

use rq_history::Origin;
use rq_recorder::{Blocker, Ending, Names, Wait};
use tokio::time::Instant;

use crate::{
    base::{
        disk_state::DiskState,
        observe::events::{RECORDED_DELAY, whole_milliseconds},
    },
    serving::{ServingLayer, write::Writes},
};

/// The time between two checks, and so the precision of the reported times.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// What blocks writes at one check.
struct Sighting {
    blocker: Blocker,
    /// The index of a long entry.
    index: Option<u64>,
    age: Duration,
    waiting_writes: usize,
    /// For how long the entry has waited for a stalled disk.
    disk_stall: Duration,
    names: Names,
}

/// A blocker for which writes have waited.
struct Blockage {
    /// The last sighting, with the highest number of waiting writes.
    latest: Sighting,
    waiting_since: Instant,
    /// The time from `waiting_since` to the last sighting with a waiting write.
    waited: Duration,
    /// For how much of that time the disk was stalled.
    stalled: Duration,
}

/// Runs until the node stops.
pub(crate) async fn watch(serving: Weak<ServingLayer>) {
    let mut blockage: Option<Blockage> = None;
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        let Some(serving) = serving.upgrade() else { return };
        let writes = &serving.writes;
        let sighting = if serving.transactions.lock.has_holder() { None } else { sight(writes) };

        let has_ended = |Blockage { latest, .. }: &mut Blockage| {
            sighting
                .as_ref()
                .is_none_or(|it| (it.blocker, it.index) != (latest.blocker, latest.index))
        };
        if let Some(ended) = blockage.take_if(has_ended) {
            ended.report(writes);
        }

        match (&mut blockage, sighting) {
            (Some(blockage), Some(sighting)) => blockage.update(sighting),
            (None, Some(latest)) if latest.waiting_writes > 0 => {
                blockage = Some(Blockage {
                    latest,
                    waiting_since: Instant::now(),
                    waited: Duration::ZERO,
                    stalled: Duration::ZERO,
                });
            }
            _ => {}
        }
    }
}

fn sight(writes: &Writes) -> Option<Sighting> {
    // An entry that waits for a faulty disk is not a long write.
    let health = &writes.state.health;
    if !writes.replication.consensus.leads() || health.disk() == DiskState::Stuck {
        return None;
    }
    let unsettled = writes.admission.unsettled.count();

    if let Some(hold) = writes.batcher.holds.oldest() {
        let names = Names::default();
        return Some(Sighting {
            blocker: Blocker::Hold,
            index: None,
            age: hold.age,
            waiting_writes: unsettled,
            disk_stall: Duration::ZERO,
            names,
        });
    }

    let (entry, age) = writes.state.progress.entry_running_for(POLL_INTERVAL)?;
    let own_writes = entry.command.as_ref()?.tags().len();
    let user = entry.origin().and_then(Origin::named_user);
    Some(Sighting {
        blocker: Blocker::LongWrite,
        index: Some(entry.index),
        age,
        waiting_writes: unsettled.saturating_sub(own_writes),
        disk_stall: writes.state.progress.disk_wait.stall().unwrap_or_default(),
        names: Names { user, statement: entry.statement(), ..Names::default() },
    })
}

impl Blockage {
    fn update(&mut self, sighting: Sighting) {
        if sighting.waiting_writes > 0 {
            self.waited = self.waiting_since.elapsed();
            self.stalled += sighting.disk_stall.saturating_sub(self.latest.disk_stall);
        }
        let waiting_writes = sighting.waiting_writes.max(self.latest.waiting_writes);
        self.latest = Sighting { waiting_writes, ..sighting };
    }

    fn report(self, writes: &Writes) {
        if self.waited <= RECORDED_DELAY {
            return;
        }

        // A statement that has mostly waited for the disk is a victim, and is not named.
        let (blocker, names) = if self.stalled > self.waited / 2 {
            (Blocker::Disk, Names::default())
        } else {
            (self.latest.blocker, self.latest.names)
        };
        let wait = Wait {
            blocker,
            held_ms: whole_milliseconds(self.latest.age),
            idle_ms: 0,
            waited_ms: whole_milliseconds(self.waited),
            writes: self.latest.waiting_writes as u64,
            ending: Ending::Released,
        };
        writes.base.metrics.events.writes_waited(wait, names);
    }
}
