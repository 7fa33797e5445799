//! The files through which an archive passes from one cluster to the next.
//!
//! | file | written by | says |
//! |---|---|---|
//! | `rq/alive.json` | the owner, at an interval | that it still runs, or that its only node has stopped |
//! | `rq/claims/CLUSTER.json` | a cluster that was restored from the archive | that it wants the archive, and the [`OwnerActivity`] before its restore |
//! | `rq/rebuilds.json` | such a cluster, when it takes over | the recovery targets of past rebuilds |
//!
//! They are separate from the head, because a heartbeat must not disturb its compare-and-swap, and
//! because releases before 0.12.0 drop the fields that they do not know when they rewrite it.

use std::time::Duration;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{Archive, Catalog, Error, Head, archive::json, clock::METADATA_DIRECTORY};

/// The default interval between two heartbeats. Each costs one read and one write.
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(20);
/// An owner counts as dead after this many intervals without a sign of life.
pub(crate) const MISSED_HEARTBEATS: u32 = 4;

const HEARTBEAT: &str = "rq/alive.json";
const REBUILDS: &str = "rq/rebuilds.json";

/// The content of [`HEARTBEAT`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Heartbeat {
    /// [`Head::claimed`] at that time. A later claim voids `stopped`.
    claimed: Timestamp,
    /// Makes each heartbeat differ. It is never compared with a clock.
    time: Timestamp,
    /// Whether the cluster's only node has shut down.
    stopped: bool,
    /// Whether the sender is the process that last claimed the archive, and not another voter.
    is_writer: bool,
}

/// All that a running owner changes in its archive. No value ever returns, so a difference from an
/// earlier reading proves that the owner has run since, whether or not anyone was watching.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnerActivity {
    claimed: Timestamp,
    /// The txid of the newest point.
    txid: u64,
    heartbeat: Option<Heartbeat>,
}

impl OwnerActivity {
    /// The txid of the newest point.
    pub(crate) fn txid(&self) -> u64 {
        self.txid
    }

    /// Whether a process that writes the archive has run since an earlier reading.
    pub(crate) fn has_writer_run_since(&self, before: &Self) -> bool {
        let has_new_heartbeat = self.heartbeat != before.heartbeat
            && self.heartbeat.as_ref().is_some_and(|last| last.is_writer);
        has_new_heartbeat || (self.claimed, self.txid) != (before.claimed, before.txid)
    }

    /// Whether the owner was a single node, and has shut down.
    pub(crate) fn has_stopped(&self) -> bool {
        self.heartbeat.as_ref().is_some_and(|last| last.stopped && last.claimed == self.claimed)
    }
}

/// The claim of a cluster that was restored from an archive, and wants to continue it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rebuild {
    /// The txid of the restored point.
    pub restored_from: u64,
    /// The recovery target as the operator wrote it, if there was one.
    pub target: Option<String>,
    /// The activity before the archive was listed for the restore; `None` if it had no head.
    pub activity: Option<OwnerActivity>,
}

/// The content of [`REBUILDS`].
#[derive(Default, Serialize, Deserialize)]
struct PastRebuilds {
    targets: Vec<String>,
}

fn claim_name(cluster: &str) -> String {
    format!("rq/claims/{cluster}.json")
}

impl Head {
    /// The interval between the owner's heartbeats; `None` if it sends none.
    pub(crate) fn heartbeat_interval(&self) -> Option<Duration> {
        self.heartbeat_ms.map(Duration::from_millis)
    }
}

impl Archive {
    /// Reads the owner's activity; `None` if the archive has no head.
    ///
    /// # Errors
    /// The store cannot be read.
    pub fn owner_activity(&self) -> Result<Option<OwnerActivity>, Error> {
        self.head()?.map(|(head, _)| self.activity_at(&head)).transpose()
    }

    pub(crate) fn activity_at(&self, head: &Head) -> Result<OwnerActivity, Error> {
        // A busy writer adds files without changing the head.
        let mut txid = head.txid;
        if head.continues {
            let later = self.list_level(head.layout, 0, head.txid + 1)?;
            txid = later.iter().map(|file| file.max).fold(txid, u64::max);
        }

        // A running owner soon replaces a damaged heartbeat.
        let stored = self.store.get(HEARTBEAT)?;
        let heartbeat = stored.and_then(|stored| serde_json::from_slice(&stored.content).ok());
        Ok(OwnerActivity { claimed: head.claimed, txid, heartbeat })
    }

    /// For how much longer this activity must stay unchanged to prove that the owner is gone. `None`
    /// if it is gone already, or sends no heartbeats.
    pub(crate) fn silence_needed(
        &self,
        head: &Head,
        activity: &OwnerActivity,
    ) -> Result<Option<Duration>, Error> {
        let Some(interval) = head.heartbeat_interval() else { return Ok(None) };
        if activity.has_stopped() {
            return Ok(None);
        }

        // Both times come from the store's clock, so the clocks of the machines do not matter.
        let now = self.store_time()?;
        let files = self.store.list(METADATA_DIRECTORY, "")?;
        let last_sign = files
            .iter()
            .filter(|file| ["alive.json", "head.json"].contains(&file.name.as_str()))
            .filter_map(|file| Timestamp::try_from(file.modified).ok())
            .max();
        let silence = last_sign.and_then(|time| Duration::try_from(now.duration_since(time)).ok());
        let timeout = interval.saturating_mul(MISSED_HEARTBEATS);
        Ok(timeout.checked_sub(silence.unwrap_or_default()))
    }

    /// Shows that the owner runs, or has stopped. `process` is the start time of the sender.
    pub(crate) fn send_heartbeat(
        &self,
        head: &Head,
        process: Timestamp,
        stopped: bool,
    ) -> Result<(), Error> {
        let is_writer = process == head.process;
        let heartbeat =
            Heartbeat { claimed: head.claimed, time: Timestamp::now(), stopped, is_writer };
        Ok(self.store.put(HEARTBEAT, json(&heartbeat))?)
    }

    /// The pending claim of a cluster.
    pub(crate) fn claim_of(&self, cluster: &str) -> Result<Option<Rebuild>, Error> {
        Ok(self.get(&claim_name(cluster))?.map(|(rebuild, _)| rebuild))
    }

    pub(crate) fn store_claim(&self, cluster: &str, rebuild: &Rebuild) -> Result<(), Error> {
        Ok(self.store.put(&claim_name(cluster), json(rebuild))?)
    }

    pub(crate) fn remove_claim(&self, cluster: &str) -> Result<(), Error> {
        Ok(self.store.delete(&claim_name(cluster))?)
    }

    /// The recovery targets with which earlier owners were restored.
    pub(crate) fn past_targets(&self) -> Result<Vec<String>, Error> {
        let past = self.get::<PastRebuilds>(REBUILDS)?;
        Ok(past.map(|(past, _)| past.targets).unwrap_or_default())
    }

    pub(crate) fn record_target(&self, target: &str) -> Result<(), Error> {
        let mut targets = self.past_targets()?;
        targets.retain(|past| past != target);
        targets.push(target.to_owned());
        Ok(self.store.put(REBUILDS, json(&PastRebuilds { targets }))?)
    }
}

impl Catalog {
    /// If the owner may still run: its activity, and for how much longer that must stay unchanged to
    /// prove the opposite. `None` also for an owner that sends no heartbeats.
    ///
    /// # Errors
    /// A request to the store fails.
    pub fn possibly_running_owner(&self) -> Result<Option<(OwnerActivity, Duration)>, Error> {
        let Some(head) = self.head.as_ref().filter(|head| !head.released) else { return Ok(None) };
        let activity = self.archive.activity_at(head)?;
        let remaining = self.archive.silence_needed(head, &activity)?;
        Ok(remaining.map(|remaining| (activity, remaining)))
    }
}
