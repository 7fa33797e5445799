//! What the leader of one term knows of the mounts, and which registry follows from that. Nothing here waits.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use rq_mount_protocol::{Control, Departure, Leases, READ_LEASE, Renewal};
use rq_sqlite::MountState;
use tokio::time::Instant;

use super::{
    history::{ArchiveComparison, LocalHistory},
    hosts::{FORGET_AFTER, HostRecord, Hosts},
    registry::{Application, Grant, Intent, MOUNTED, Registry},
};

/// The maximum number of mounts of a cluster, and of hosts of a directory.
const MOUNTS_MAX: usize = 1024;
const HOSTS_MAX: usize = 64;
/// A mount is slow if a write has waited this long for it.
const SLOW_CONFIRMATION: Duration = Duration::from_millis(400);

/// The mounts and hosts that the leader of one term knows.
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
    /// The proposed or applied registry, with the changes for the proposal after it.
    pub(super) desired: Registry,
    pub(super) mounts: BTreeMap<u64, MountRecord>,
    /// The hosts of each application.
    pub(super) hosts: BTreeMap<String, Hosts>,
    pub(crate) history: LocalHistory,
    /// How many loads are about to replace the database. No directory is granted meanwhile.
    pub(super) loads: usize,
}

#[derive(Debug)]
pub(super) struct MountRecord {
    pub(super) renewal: Renewal,
    pub(super) last_contact: Instant,
    /// The end of any read lease that this leader or a former one has granted, or that the mount has requested.
    read_lease_end: Option<Instant>,
    pub(super) confirmed_index: u64,
    pub(super) last_slow: Option<Instant>,
    /// When the mount's copy was last recent, or else when this leader first heard of the mount.
    pub(super) last_ready: Instant,
    pub(super) has_left: bool,
}

impl LeaseTable {
    pub(super) fn new(term: u64) -> Self {
        Self {
            term,
            start: Instant::now(),
            registry: Registry::default(),
            version: 0,
            proposal: None,
            desired: Registry::default(),
            mounts: BTreeMap::new(),
            hosts: BTreeMap::new(),
            history: LocalHistory::default(),
            loads: 0,
        }
    }

    /// Records the term and the registry of the last applied entry.
    pub(super) fn observe(&mut self, term: u64, state: &MountState) {
        if term != self.term {
            let history = std::mem::take(&mut self.history);
            *self = Self { history, loads: self.loads, ..Self::new(term) };
        }
        if state.version != self.version {
            self.registry = Registry::of(state);
            self.version = state.version;
            if self.proposal.take().as_ref() != Some(&self.registry) {
                self.desired = self.registry.clone();
            }
        }
    }

    /// The version that will have all changes so far; `None` if they are applied.
    pub(super) fn pending_version(&self) -> Option<u64> {
        let next = self.version + 1;
        match &self.proposal {
            Some(proposal) => Some(next + u64::from(*proposal != self.desired)),
            None => (self.desired != self.registry).then_some(next),
        }
    }

    pub(super) fn application(&mut self, name: &str) -> &mut Application {
        self.desired.applications.entry(name.to_owned()).or_default()
    }

    pub(super) fn hosts_of(&mut self, name: &str) -> &mut Hosts {
        self.hosts.entry(name.to_owned()).or_insert_with(|| Hosts::new(self.start))
    }

    /// Records the renewal of a mount, or of a host of the named directory. Leases may be granted only in the same step.
    ///
    /// # Errors
    /// There are too many mounts or hosts, or the renewal was overtaken by the sender's departure.
    pub(crate) fn renew(&mut self, name: &str, id: u64, renewal: &Renewal) -> Result<(), String> {
        if name == MOUNTED {
            self.renew_mount(id, renewal)?;
        }
        if renewal.exclusive_ms == 0 {
            return Ok(());
        }
        let hosts = self.hosts_of(name);
        if name != MOUNTED && hosts.records.len() >= HOSTS_MAX && !hosts.records.contains_key(&id) {
            return Err(format!("{name} already has {HOSTS_MAX} hosts; stop one of them"));
        }
        let is_first_contact = !hosts.records.contains_key(&id);
        if !hosts.renew(id, renewal) {
            return Err("the host has left the cluster".to_owned());
        }
        if is_first_contact
            && renewal.known_writes.is_some()
            && self.registry.grant_of(name, id).is_some()
        {
            // The holder may release the lease now, before this leader has compared the holder's writes with its log.
            self.hosts_of(name).records.entry(id).and_modify(|holder| holder.may_be_ahead = true);
        }
        let missing = renewal.known_writes.as_deref().filter(|writes| writes.are_missing);
        self.admit(name, id, missing.is_some());
        // The same renewal may release the lease, which must not be granted before the loss is recorded.
        if missing.is_some() && name != MOUNTED {
            self.record_unknown_writes(name, id, missing);
        }
        Ok(())
    }

    fn renew_mount(&mut self, mount: u64, renewal: &Renewal) -> Result<(), String> {
        if self.mounts.len() >= MOUNTS_MAX && !self.mounts.contains_key(&mount) {
            return Err(format!("the cluster already has {MOUNTS_MAX} mounts; stop one of them"));
        }
        let record = self.record(mount);
        if record.has_left {
            return Err("the mount has left the cluster".to_owned());
        }
        record.renewal = renewal.clone();
        record.last_contact = Instant::now();
        if renewal.is_ready {
            record.last_ready = record.last_contact;
        }
        if renewal.wants_read_lease {
            record.read_lease_end = Some(record.last_contact + READ_LEASE);
        }
        Ok(())
    }

    fn record(&mut self, mount: u64) -> &mut MountRecord {
        self.mounts.entry(mount).or_insert_with(|| MountRecord {
            renewal: Renewal::default(),
            last_contact: Instant::now(),
            read_lease_end: self.registry.readers.contains(&mount).then(|| self.start + READ_LEASE),
            confirmed_index: 0,
            last_slow: None,
            last_ready: Instant::now(),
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

    /// The fields of a response that describe the exclusive lease, if the host may renew it.
    pub(crate) fn exclusive_lease(&self, name: &str, id: u64) -> Leases {
        match (self.registry.grant_of(name, id), self.desired.grant_of(name, id)) {
            (Some(applied), Some(next)) if applied.epoch == next.epoch => Leases {
                epoch: applied.epoch,
                must_hand_over: !self.registry.applications[name].recall.is_empty(),
                is_revoked: next.is_revoked,
                ..Leases::default()
            },
            _ => Leases::default(),
        }
    }

    /// Records that new reads on the mount see the entry at `index`.
    pub(crate) fn confirm(&mut self, mount: u64, index: u64) {
        if let Some(record) = self.mounts.get_mut(&mount) {
            record.confirmed_index = record.confirmed_index.max(index);
        }
    }

    /// Records that a mount, or a host of the named directory, uses no lease any more.
    pub(crate) fn leave(&mut self, name: &str, id: u64, departure: &Departure) {
        let competes = self.registry.grant_of(name, id).is_some()
            || self.hosts.get(name).is_some_and(|it| it.records.contains_key(&id));
        if competes {
            self.hosts_of(name).leave(id, departure);
        }
        if name == MOUNTED && (competes || self.knows(id) || self.may_read(id)) {
            let record = self.record(id);
            record.has_left = true;
            record.read_lease_end = None;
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

    /// The grant under which the application itself runs.
    fn running_grant(&self, name: &str) -> Result<Grant, String> {
        let grant = self.desired.applications.get(name).and_then(|application| application.grant);
        grant.filter(|grant| !grant.is_maintenance).ok_or_else(|| match name {
            MOUNTED => "no mount is active; start one with rqctl mount --exclusive".to_owned(),
            _ => format!("no host runs {name}; see rqctl app list"),
        })
    }

    /// Requests that the active host hands over to a standby on `host`, or on any host if that is empty.
    ///
    /// # Errors
    /// No host is active, or no such standby is ready.
    pub(crate) fn hand_over(&mut self, name: &str, host: &str) -> Result<(), String> {
        let grant = self.running_grant(name)?;
        let addresses = self.application(name).addresses.clone();
        let affinities = self.affinities(name);
        let successor = self.hosts_of(name).standby(&addresses, &affinities, |id, it| {
            id != grant.holder && it.is_healthy() && ["", &it.renewal.host].contains(&host)
        });
        let place = if host.is_empty() { String::new() } else { format!(" on {host}") };
        let missing = || format!("no standby is ready{place}; rqctl status lists the standbys");
        self.application(name).successor = Some(successor.ok_or_else(missing)?);
        self.application(name).recall("an operator requested a handover");
        Ok(())
    }

    /// Carries out an operator's decision.
    ///
    /// # Errors
    /// The decision does not fit the application's state, and nothing was changed.
    pub(crate) fn control(
        &mut self,
        name: &str,
        control: Control,
        now_ms: i64,
    ) -> Result<(), String> {
        if name == MOUNTED && !self.desired.applications.contains_key(name) {
            return Err(
                "no exclusive mount has run on this cluster; name a directory from rqctl app list"
                    .to_owned(),
            );
        }
        match control {
            Control::Stop => {
                self.application(name).set_intent(Intent::Stop);
                self.application(name).recall("an operator stopped the application");
            }
            Control::Forget if self.hosts_of(name).records.values().any(HostRecord::is_present) => {
                return Err(
                    "the application still has hosts; stop them first, or use rqctl app stop"
                        .to_owned(),
                );
            }
            Control::Forget => {
                self.application(name).set_intent(Intent::Forget);
                self.application(name).addresses.clear();
            }
            Control::Restart => {
                let holder = self.running_grant(name)?.holder;
                self.application(name).successor = Some(holder);
                self.application(name).recall("an operator requested a restart");
            }
            Control::Start if self.missing_writes(name).is_some() => {
                return Err("the cluster may lack writes of the application; restore them as rqctl status advises, \
                            or add --accept-loss".to_owned());
            }
            Control::Start | Control::AcceptLoss => {
                // Only a loss that the operator can have seen is accepted.
                if self.missing_writes(name).is_some() {
                    self.decide(name, now_ms);
                }
                self.application(name).set_intent(Intent::Run);
                self.application(name).is_suspended = false;
            }
        }
        Ok(())
    }

    /// The state that must be proposed, if any. It stays the same until a new version is applied.
    pub(crate) fn next_proposal(&mut self, now_ms: i64) -> Option<MountState> {
        if self.proposal.is_none() {
            self.desired.readers = self.next_readers();
            self.store_history();
            self.decide_grants(now_ms);
            // The first version brings the database to the apply rules of mounts.
            let is_first = self.version == 0 && !(self.mounts.is_empty() && self.hosts.is_empty());
            self.proposal =
                (self.desired != self.registry || is_first).then(|| self.desired.clone());
            self.mounts.retain(|id, record| {
                record.last_contact.elapsed() < FORGET_AFTER || self.registry.epoch_of(*id) > 0
            });
        }
        Some(self.proposal.as_ref()?.to_state(self.version + 1))
    }

    fn decide_grants(&mut self, now_ms: i64) {
        let names: BTreeSet<_> =
            self.desired.applications.keys().chain(self.hosts.keys()).cloned().collect();
        for name in names {
            let may_grant = self.missing_writes(&name).is_none()
                && !matches!(self.history.archive, ArchiveComparison::Pending)
                && (name == MOUNTED || self.loads == 0);
            let application = self.desired.applications.get_mut(&name);
            let hosts = self.hosts.entry(name.clone()).or_insert_with(|| Hosts::new(self.start));
            let Some(application) = application else {
                hosts.review(&mut Application::default(), now_ms);
                continue;
            };
            hosts.review(application, now_ms);
            if may_grant && application.grant.is_none() {
                self.grant(&name, now_ms);
            }
        }
        self.desired
            .applications
            .retain(|_, application| !application.is_removed || application.grant.is_some());
    }

    fn grant(&mut self, name: &str, now_ms: i64) {
        let affinities = self.affinities(name);
        if let Some((hosts, application)) =
            self.hosts.get_mut(name).zip(self.desired.applications.get_mut(name))
        {
            hosts.grant(application, affinities, self.version + 1, now_ms);
        }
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
}
