//! What the leader of one term knows of the mounts, and which registry follows from that. Nothing here waits.

use std::{collections::BTreeMap, time::Duration};

use prost::Message as _;
use rq_mount_protocol::{READ_LEASE, Renewal};
use rq_sqlite::MountState;
use tokio::time::Instant;

use super::registry::{Grant, Registry};

/// The maximum number of mounts of a cluster.
const MOUNTS_MAX: usize = 1024;
/// A mount without leases is forgotten after this long without a renewal.
const FORGET_AFTER: Duration = Duration::from_secs(5);
/// A mount is slow if a write has waited this long for it.
const SLOW_CONFIRMATION: Duration = Duration::from_millis(400);
/// How long a mount is reported as slow afterwards.
const SLOW_REPORT: Duration = Duration::from_secs(10);
/// A command that exits sooner than this after its grant counts as crashing.
const STABLE_RUN: Duration = Duration::from_secs(10);
/// The longest pause before the next grant while commands keep crashing.
const BACKOFF_MAX: Duration = Duration::from_secs(30);

/// The mounts that the leader of one term knows.
#[derive(Debug)]
pub(crate) struct LeaseTable {
    pub(crate) term: u64,
    /// A time after the election of that leader.
    pub(crate) start: Instant,
    /// The registry as of the last applied entry.
    pub(crate) registry: Registry,
    /// The version of the applied registry.
    pub(crate) version: u64,
    /// The proposed next version of the registry, from the moment at which it is decided until some next version is
    /// applied.
    proposal: Option<Registry>,
    mounts: BTreeMap<u64, MountRecord>,
    /// The epoch that an operator wants to end, and the mount that is to follow.
    handover: Option<(u64, u64)>,
    /// When the exclusive lease was last granted.
    last_grant: Option<Instant>,
    /// How many commands in a row have crashed.
    crashes: u32,
    /// The exclusive lease is not granted before this time.
    backoff_end: Instant,
}

#[derive(Debug)]
struct MountRecord {
    renewal: Renewal,
    /// The last renewal, which is never earlier than the last grant of either lease.
    last_contact: Instant,
    /// The end of any read lease that this leader or a former one has granted, or that the mount has requested.
    read_lease_end: Option<Instant>,
    /// When the mount appeared, or last gave up the exclusive lease.
    standby_since: Instant,
    confirmed_index: u64,
    last_slow: Option<Instant>,
    has_left: bool,
}

/// A mount, as the leader sees it.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct MountStatus {
    /// The mount's random ID, in hexadecimal.
    pub id: String,
    /// The name of the mount's host.
    pub host: String,
    /// The path of the database on the mount's host.
    pub path: String,
    /// Which leases the mount holds.
    pub role: MountRole,
    /// How many log entries the mount's copy lags behind the last change.
    pub lag: u64,
    /// Whether the mount holds the write lock.
    pub holds_lock: bool,
    /// Whether the mount has delayed a recent write noticeably.
    pub is_slow: bool,
    /// A problem that the mount reports.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub warning: String,
}

/// Which leases a mount has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum MountRole {
    /// The mount has a read lease, and does not compete for the exclusive lease.
    Shared,
    /// The mount reads without a lease.
    StaleReads,
    /// The mount holds the exclusive lease.
    Active,
    /// The mount can take over the exclusive lease.
    Standby,
    /// The mount's copy is not recent yet.
    CatchingUp,
    /// The mount has missed its renewals.
    Unreachable,
}

impl MountRecord {
    fn is_ready_standby(&self) -> bool {
        self.renewal.exclusive_ms > 0
            && self.renewal.is_ready
            && !self.has_left
            && self.last_contact.elapsed() < READ_LEASE
    }
}

impl LeaseTable {
    pub(super) fn new(term: u64) -> Self {
        let start = Instant::now();
        Self {
            term,
            start,
            registry: Registry::default(),
            version: 0,
            proposal: None,
            mounts: BTreeMap::new(),
            handover: None,
            last_grant: None,
            crashes: 0,
            backoff_end: start,
        }
    }

    /// Records the term and the registry of the last applied entry.
    pub(super) fn observe(&mut self, term: u64, state: &MountState) {
        if term != self.term {
            *self = Self::new(term);
        }
        if state.version != self.version {
            self.registry = Registry::of(state);
            self.version = state.version;
            self.proposal = None;
        }
    }

    /// Records a renewal. Leases may be granted only in the same step.
    ///
    /// # Errors
    /// There are too many mounts, or the renewal was overtaken by the mount's departure.
    pub(crate) fn renew(&mut self, mount: u64, renewal: &Renewal) -> Result<(), String> {
        if self.mounts.len() >= MOUNTS_MAX && !self.mounts.contains_key(&mount) {
            return Err(format!("the cluster already has {MOUNTS_MAX} mounts; stop one of them"));
        }
        let now = Instant::now();
        let record = self.record(mount);
        if record.has_left {
            return Err("the mount has left the cluster".to_owned());
        }
        if renewal.ended_epoch > record.renewal.ended_epoch {
            record.standby_since = now;
        }
        let ended_epoch = renewal.ended_epoch.max(record.renewal.ended_epoch);
        record.renewal = Renewal { ended_epoch, ..renewal.clone() };
        record.last_contact = now;
        if renewal.wants_read_lease {
            record.read_lease_end = Some(now + READ_LEASE);
        }
        Ok(())
    }

    fn record(&mut self, mount: u64) -> &mut MountRecord {
        self.mounts.entry(mount).or_insert_with(|| MountRecord {
            renewal: Renewal::default(),
            last_contact: Instant::now(),
            read_lease_end: self.registry.readers.contains(&mount).then(|| self.start + READ_LEASE),
            standby_since: Instant::now(),
            confirmed_index: 0,
            last_slow: None,
            has_left: false,
        })
    }

    /// Whether the mount has renewed in this term.
    pub(crate) fn knows(&self, mount: u64) -> bool {
        self.mounts.contains_key(&mount)
    }

    /// Whether the mount is registered, and no deregistration is proposed.
    pub(crate) fn may_read(&self, mount: u64) -> bool {
        self.proposal.iter().chain([&self.registry]).all(|it| it.readers.contains(&mount))
    }

    /// The epoch that the mount may renew, or 0, and whether it must hand over.
    pub(crate) fn exclusive_lease(&self, mount: u64) -> (u64, bool) {
        let epoch = self.registry.epoch_of(mount);
        let is_kept = self.proposal.as_ref().is_none_or(|next| next.epoch_of(mount) == epoch);
        (if is_kept { epoch } else { 0 }, self.handover.is_some_and(|(ending, _)| ending == epoch))
    }

    /// Records that new reads on the mount see the entry at `index`.
    pub(crate) fn confirm(&mut self, mount: u64, index: u64) {
        if let Some(record) = self.mounts.get_mut(&mount) {
            record.confirmed_index = record.confirmed_index.max(index);
        }
    }

    /// Records that the mount uses no lease any more.
    pub(crate) fn leave(&mut self, mount: u64) {
        if self.knows(mount) || self.may_read(mount) || self.registry.epoch_of(mount) > 0 {
            let record = self.record(mount);
            record.has_left = true;
            record.read_lease_end = None;
            record.renewal.ended_epoch = u64::MAX;
        }
    }

    /// Whether all registered mounts but `writer` have confirmed `index`, for which a write has waited since `start`.
    pub(super) fn is_confirmed(&mut self, index: u64, writer: Option<u64>, start: Instant) -> bool {
        let mut is_confirmed = true;
        for mount in self.registry.readers.iter().filter(|mount| Some(**mount) != writer) {
            match self.mounts.get_mut(mount) {
                Some(record) if record.confirmed_index >= index => continue,
                Some(record) if start.elapsed() >= SLOW_CONFIRMATION => {
                    record.last_slow = Some(Instant::now());
                }
                _ => {}
            }
            is_confirmed = false;
        }
        is_confirmed
    }

    pub(super) fn have_all_reconnected(&self) -> bool {
        self.registry.readers.iter().all(|mount| self.knows(*mount))
    }

    /// Requests that the active mount hands over to a standby on `host`, or on any host if that is empty.
    ///
    /// # Errors
    /// No mount is active, or no such standby is ready.
    pub(crate) fn hand_over(&mut self, host: &str) -> Result<(), String> {
        let Some(grant) = self.registry.exclusive else {
            return Err("no mount is active; start one with rqctl mount --exclusive".to_owned());
        };
        let successor = self.standby(|id, it| id != grant.mount && ["", &it.host].contains(&host));
        let place = if host.is_empty() { String::new() } else { format!(" on {host}") };
        let missing = || format!("no standby is ready{place}; rqctl status lists the mounts");
        self.handover = Some((grant.epoch, successor.ok_or_else(missing)?));
        Ok(())
    }

    /// The matching ready standby that has waited longest.
    fn standby(&self, matches: impl Fn(u64, &Renewal) -> bool) -> Option<u64> {
        let ready = self.mounts.iter().filter(|(_, record)| record.is_ready_standby());
        let matching = ready.filter(|(id, record)| matches(**id, &record.renewal));
        matching.min_by_key(|(_, record)| record.standby_since).map(|(id, _)| *id)
    }

    /// The state that must be proposed, if any. It stays the same until a new version is applied.
    pub(crate) fn next_proposal(&mut self) -> Option<MountState> {
        if self.proposal.is_none() {
            let next = Registry { readers: self.next_readers(), exclusive: self.next_grant() };
            // The first version brings the database to the apply rules of mounts.
            let is_first = self.version == 0 && !self.mounts.is_empty();
            self.proposal = (next != self.registry || is_first).then_some(next);
            self.mounts.retain(|id, record| {
                record.last_contact.elapsed() < FORGET_AFTER || self.registry.epoch_of(*id) > 0
            });
        }
        let bytes = self.proposal.as_ref()?.encode_to_vec();
        Some(MountState { version: self.version + 1, bytes })
    }

    fn next_readers(&self) -> Vec<u64> {
        let inherited = self.registry.readers.iter().filter(|mount| !self.knows(**mount));
        let inherited = inherited.map(|mount| (mount, Some(self.start + READ_LEASE)));
        let known = self.mounts.iter().map(|(mount, record)| (mount, record.read_lease_end));
        let valid = inherited.chain(known).filter(|(_, end)| *end > Some(Instant::now()));
        let mut readers: Vec<u64> = valid.map(|(mount, _)| *mount).collect();
        readers.sort_unstable();
        readers
    }

    fn next_grant(&mut self) -> Option<Grant> {
        let now = Instant::now();
        let lease = |milliseconds: u32| Duration::from_millis(milliseconds.into());
        if let Some(grant) = self.registry.exclusive {
            let holder = self.mounts.get(&grant.mount);
            let has_ended = holder.is_some_and(|it| it.renewal.ended_epoch >= grant.epoch);
            let last_renewal = holder.map_or(self.start, |it| it.last_contact);
            if !has_ended && now < last_renewal + lease(grant.lease_ms) {
                return Some(grant);
            }
            let was_short = self.last_grant.replace(now).is_some_and(|at| now - at < STABLE_RUN);
            let has_crashed = has_ended && was_short && self.handover.is_none();
            self.crashes = if has_crashed { self.crashes + 1 } else { 0 };
            // No pause after the first crash, then 1, 2, 4, … seconds.
            let pause = Duration::from_secs((1 << self.crashes.min(8)) / 4);
            self.backoff_end = now + pause.min(BACKOFF_MAX);
        }
        let chosen = self.handover.take().map(|(_, successor)| successor);
        let mount =
            self.standby(|id, _| Some(id) == chosen).or_else(|| self.standby(|_, _| true))?;
        let lease_ms = self.mounts[&mount].renewal.exclusive_ms;
        // A cluster that was restored from a backup does not know who was active in its predecessor.
        let may_overlap = self.last_grant.is_none() && now < self.start + lease(lease_ms);
        if may_overlap || now < self.backoff_end {
            return None;
        }
        self.last_grant = Some(now);
        Some(Grant { mount, epoch: self.version + 1, lease_ms })
    }

    /// Lists the mounts by host and path.
    pub(crate) fn status(&self, last_change: u64, lock_holder: Option<u64>) -> Vec<MountStatus> {
        let present = self.mounts.iter().filter(|(_, record)| !record.has_left);
        let describe = |(id, record): (&u64, &MountRecord)| MountStatus {
            id: format!("{id:016x}"),
            host: record.renewal.host.clone(),
            path: record.renewal.path.clone(),
            role: match &record.renewal {
                _ if record.last_contact.elapsed() > 2 * READ_LEASE => MountRole::Unreachable,
                _ if self.registry.epoch_of(*id) > 0 => MountRole::Active,
                Renewal { is_ready: false, .. } => MountRole::CatchingUp,
                Renewal { exclusive_ms: 1.., .. } => MountRole::Standby,
                Renewal { wants_read_lease: true, .. } => MountRole::Shared,
                Renewal { .. } => MountRole::StaleReads,
            },
            lag: last_change.saturating_sub(record.confirmed_index),
            holds_lock: lock_holder == Some(*id),
            is_slow: record.last_slow.is_some_and(|at| at.elapsed() < SLOW_REPORT),
            warning: record.renewal.warning.clone(),
        };
        let mut mounts: Vec<MountStatus> = present.map(describe).collect();
        mounts.sort_by(|left, right| (&left.host, &left.path).cmp(&(&right.host, &right.path)));
        mounts
    }
}
