//! Compares this node's database with those of the voters, and has it repaired if it differs.
//!
//! All members compute the checksum of their pages after the same *check entries*: the first entry that the leader
//! stamped in each period of its clock, and the last entry if nothing more is written. So a check adds nothing to the
//! log, and needs no new rules. Each member asks the voters for their recent checksums (`verdict`). If a majority
//! agrees on another one, the member stops serving and fetches the pages that differ (`repair`). Databases of rules 1
//! are not compared.
//!
//! Each check also rereads some pages that no entry has written, and reports damage if they have changed. A node
//! without other members does only that.

mod evidence;
pub(crate) mod repair;
mod verdict;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, Weak},
    time::Duration,
};

use futures_util::future::join_all;
use rq_sqlite::Tracker;
use rq_sync::lock;
use tokio::{
    task::spawn_blocking,
    time::{Instant, sleep},
};

use self::verdict::{Verdict, verdict_despite_damage};
use crate::{
    base::{BaseLayer, observe::status::Explanation},
    control::consistency::repair::RepairInbox,
    replication::{ReplicationLayer, rpc::client::CONTACT_TIMEOUT},
    state_machine::{StateLayer, engine::Engine, health::Health},
};

/// Number of recent checksums kept for members that lag.
const CHECKS_KEPT: usize = 16;
/// After a repair there is no check for this many times as long as it took. So a node that diverges repeatedly still
/// serves most of the time.
pub(crate) const PAUSE_FACTOR: u32 = 10;

/// Compares the database with those of the voters, and repairs it.
pub(crate) struct Checks {
    /// The checksums of the database after the last check entries.
    pub(crate) checksums: Mutex<BTreeMap<u64, u64>>,
    pub(crate) repair: RepairInbox,
    /// Locked during a repair.
    pub(crate) repair_lock: tokio::sync::Mutex<()>,
    pub(crate) copies: Mutex<Copies>,

    pub(crate) base: Arc<BaseLayer>,
    pub(crate) state: Arc<StateLayer>,
    pub(crate) replication: Arc<ReplicationLayer>,
}

/// The copies of the database that this process has fetched in place of SQL of another SQLite (`upgrading`).
#[derive(Debug, Default)]
pub(crate) struct Copies {
    /// When the last copy was installed, and how long it took.
    pub(crate) last: Option<(Instant, Duration)>,
    /// What the node waits for.
    pub(crate) status: Explanation,
}

/// Runs checks until the node stops.
pub(crate) async fn watch(node: Weak<Checks>) {
    let running = || node.upgrade().filter(|node| !node.state.health.is_stopping());
    let Some(interval) = running().map(|node| node.base.options.check_interval) else { return };
    let mut tracker = None;
    loop {
        if tracker.is_none() {
            sleep(interval).await;
        }
        let Some(checks) = running() else { return };
        let is_alone = checks.replication.consensus.is_alone();
        let has_stopped = checks.state.health.stop_reason().is_some();
        if is_alone || has_stopped {
            checks.state.health.set_divergence(None);
        }
        if has_stopped {
            tracker = None;
            continue;
        }
        let known = tracker.take().unwrap_or_else(|| Tracker::new(&checks.state.engine.readers));
        let parts = (Arc::clone(&checks.state.engine), Arc::clone(&checks.state.health));
        drop(checks);
        let Some((known, check)) = next_check(known, parts, interval, is_alone).await else {
            continue;
        };
        tracker = Some(known);
        let Some(check) = check else { continue };
        let Some(checks) = running() else { return };
        checks.record_check(check);
        // Give the other members time to compute their checksums.
        sleep(interval / 5).await;
        checks.compare().await;
    }
}

/// Waits for the next check entry, and returns its index and the checksum after it, if that is comparable with other
/// members'. `None` if the database is being replaced or cannot be read; the applier reports such faults.
async fn next_check(
    mut tracker: Tracker,
    (engine, health): (Arc<Engine>, Arc<Health>),
    interval: Duration,
    is_alone: bool,
) -> Option<(Tracker, Option<(u64, u64)>)> {
    let shared_engine = Arc::clone(&engine);
    let prepare = move || {
        tracker.prepare(true).ok()?;
        shared_engine.spare_tracker.update(&tracker);
        tracker.schedule_scrub();
        Some(tracker)
    };
    let tracker = spawn_blocking(prepare).await.ok()??;
    let mut tracker = engine.applier.check_entries().wait(tracker, interval).await?;
    let finish = move || {
        if !tracker.is_cut() {
            tracker = engine.applier.cut(tracker).ok()?;
        }
        let mut moment = tracker.finish().ok()?;
        health.damage.add_pages(&moment.changed_pages);
        if is_alone {
            return Some((tracker, None));
        }
        let check = (moment.applied.index, moment.checksum().ok()?);
        Some((tracker, moment.is_comparable.then_some(check)))
    };
    spawn_blocking(finish).await.ok()?
}

impl Checks {
    fn record_check(&self, (index, checksum): (u64, u64)) {
        let mut checks = lock(&self.checksums);
        checks.insert(index, checksum);
        if checks.len() > CHECKS_KEPT {
            checks.pop_first();
        }
    }

    async fn compare(&self) {
        let own = lock(&self.checksums).clone();
        let mut voters = self.replication.consensus.members();
        voters.retain(|member| member.voter);
        let probes = voters.iter().map(async |voter| {
            if voter.raft_id == self.base.identity.raft_id {
                return (own.clone(), false);
            }
            let address = self.base.identity.address(voter.raft_id, &voter.peer.raft_addr);
            let response = self.replication.client.metadata(&address, CONTACT_TIMEOUT).await.ok();
            let response = response
                .filter(|it| it.raft_id == voter.raft_id && it.cluster == self.base.identity.id());
            response.map(|metadata| (metadata.checks, metadata.is_damaged)).unwrap_or_default()
        });
        let (checks, is_damaged): (Vec<_>, Vec<_>) = join_all(probes).await.into_iter().unzip();
        let is_in_conflict = self.state.health.is_in_conflict();
        let found = verdict_despite_damage(&own, &checks, &is_damaged, is_in_conflict);
        let Some((index, verdict)) = found else { return };
        self.base.metrics.checks.add(1);
        let is_outvoted = matches!(verdict, Verdict::Outvoted(_));
        let is_new = self
            .state
            .health
            .set_divergence((verdict != Verdict::Agreed).then_some((index, is_outvoted)));
        match verdict {
            Verdict::Agreed => {}
            Verdict::Split if is_new => tracing::warn!(
                component = "store",
                "members hold different databases after entry {index}, and none has a majority: see rqctl status"
            ),
            Verdict::Split => {}
            Verdict::Outvoted(by) => {
                debug_assert!(
                    voters.len() > 1 && voters[by].raft_id != self.base.identity.raft_id,
                    "only a majority of other voters overrules a node"
                );
                if is_new {
                    self.base.metrics.divergences.add(1);
                    tracing::warn!(
                        component = "store",
                        "the database here differs from that of most voters after entry {index}: this node stops \
                         serving until it is repaired from their pages. Check whether another program has written to \
                         the file, or the disk is failing"
                    );
                }
                if is_new && self.base.archived.is_used() {
                    tracing::warn!(
                        component = "archive",
                        "the last restore points that this node has archived may have the same difference"
                    );
                }
                let began = Instant::now();
                match self.repair(&voters[by]).await {
                    Ok(()) => sleep(began.elapsed() * PAUSE_FACTOR).await,
                    Err(error) => self
                        .base
                        .log_limit
                        .warn("store", &format!("the repair failed and will be retried: {error}")),
                }
            }
        }
    }
}
