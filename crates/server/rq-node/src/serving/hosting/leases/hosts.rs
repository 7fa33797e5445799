//! The hosts that compete for one application's exclusive lease, and the choice among them. Nothing here waits.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    time::Duration,
};

use rq_mount_protocol::{
    ADDRESSES_MAX, Condition, Departure, READ_LEASE, Renewal, directory::ProjectReport,
};
use tokio::time::Instant;

use super::registry::{Application, Grant, Intent};

/// A host without leases is forgotten after this long without a renewal.
pub(super) const FORGET_AFTER: Duration = Duration::from_secs(5);
/// A host is reported as unreachable after this long without a renewal.
pub(super) const UNREACHABLE_AFTER: Duration = Duration::from_secs(2);
/// A command that exits sooner than this after its grant counts as crashing.
const STABLE_RUN_MS: i64 = 10_000;
/// A longer run always ends a series of restarts.
const LONG_RUN_MS: i64 = 300_000;
/// The longest pause before the next grant while commands keep crashing.
const BACKOFF_MAX: Duration = Duration::from_secs(30);
/// Texts of hosts are cut to this length before they are stored.
const STORED_CHARACTERS_MAX: usize = 400;

/// How well each host, by name, suits the projects that share a network with an application.
pub(super) type Affinities = BTreeMap<String, Affinity>;

/// How well a host suits some projects. A greater value is better.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Affinity {
    /// How many of the projects run on the host, or are moving to it.
    pub(super) running: usize,
    /// How many of the projects could run on the host.
    pub(super) possible: usize,
}

/// The hosts of one application that the leader of one term knows.
#[derive(Debug)]
pub(super) struct Hosts {
    /// A time after the election of that leader.
    start: Instant,
    pub(super) records: BTreeMap<u64, HostRecord>,
    /// When this leader last granted the lease.
    last_grant: Option<Instant>,
    /// Whether a grant has ended in this term.
    has_seen_end: bool,
    /// How many commands in a row have crashed.
    crashes: u32,
    /// The lease is not granted before this time.
    backoff_end: Instant,
}

#[derive(Debug)]
pub(super) struct HostRecord {
    pub(super) renewal: Renewal,
    pub(super) condition: Condition,
    /// The valid floating addresses of the last renewal, in ascending order.
    pub(super) addresses: Vec<String>,
    /// The last renewal, which is never earlier than the last grant.
    last_contact: Instant,
    /// When the host appeared, or last gave up the lease.
    standby_since: Instant,
    departure: Option<Departure>,
    /// Whether the host may know of writes that the cluster lacks.
    pub(super) may_be_ahead: bool,
    /// Why the host may not compete for the lease.
    pub(super) refusal: Option<String>,
    first_contact: Instant,
}

impl HostRecord {
    pub(super) fn is_present(&self) -> bool {
        self.departure.is_none() && self.last_contact.elapsed() < UNREACHABLE_AFTER
    }

    /// Whether the host runs the application, or waits to run it.
    pub(super) fn competes(&self) -> bool {
        self.is_admitted() && !self.condition.is_maintenance
    }

    fn is_admitted(&self) -> bool {
        self.renewal.is_ready && self.refusal.is_none() && self.is_present()
    }

    /// Whether the two hosts have run at the same time, so that neither is the restarted other.
    pub(super) fn overlaps(&self, other: &Self) -> bool {
        self.first_contact.max(other.first_contact) + UNREACHABLE_AFTER
            < self.last_contact.min(other.last_contact)
    }

    fn is_ready(&self) -> bool {
        self.is_admitted() && self.last_contact.elapsed() < READ_LEASE
    }

    pub(super) fn project(&self) -> Option<&ProjectReport> {
        self.condition.project.as_ref()
    }

    pub(super) fn is_healthy(&self) -> bool {
        self.condition.fault.is_empty()
    }
}

impl Hosts {
    pub(super) fn new(start: Instant) -> Self {
        Self {
            start,
            records: BTreeMap::new(),
            last_grant: None,
            has_seen_end: false,
            crashes: 0,
            backoff_end: start,
        }
    }

    /// Records a renewal; false if the host's departure has overtaken the renewal.
    pub(super) fn renew(&mut self, id: u64, renewal: &Renewal) -> bool {
        let record = self.record(id);
        if record.departure.is_some() {
            return false;
        }
        record.last_contact = Instant::now();
        if renewal.ended_epoch > record.renewal.ended_epoch {
            record.standby_since = record.last_contact;
        }
        if renewal.ended_epoch >= record.renewal.ended_epoch {
            record.renewal = renewal.clone();
            record.condition = *record.renewal.condition.take().unwrap_or_default();
            let listed = std::mem::take(&mut record.condition.addresses);
            let addresses = listed.split(' ').take(ADDRESSES_MAX);
            let addresses: BTreeSet<IpAddr> =
                addresses.filter_map(|text| text.parse().ok()).collect();
            record.addresses = addresses.iter().map(ToString::to_string).collect();
        }
        true
    }

    pub(super) fn leave(&mut self, id: u64, departure: &Departure) {
        let failure = stored_text(&departure.failure);
        self.record(id).departure.get_or_insert(Departure { failure, ..*departure });
    }

    fn record(&mut self, id: u64) -> &mut HostRecord {
        self.records.entry(id).or_insert_with(|| HostRecord {
            renewal: Renewal::default(),
            condition: Condition::default(),
            addresses: Vec::new(),
            last_contact: Instant::now(),
            standby_since: Instant::now(),
            departure: None,
            may_be_ahead: false,
            refusal: None,
            first_contact: Instant::now(),
        })
    }

    /// How long this leader has not heard from a host.
    pub(super) fn silence(&self, id: u64) -> Duration {
        self.records.get(&id).map_or(self.start, |it| it.last_contact).elapsed()
    }

    /// The time since the last grant. The wall clock, which may jump, is used only for a grant of a former leader.
    pub(super) fn run_ms(&self, application: &Application, now_ms: i64) -> i64 {
        let measured = self.last_grant.and_then(|at| at.elapsed().as_millis().try_into().ok());
        measured.unwrap_or(now_ms.saturating_sub(application.granted_ms).max(0))
    }

    /// The matching ready host with the greatest affinity, and then the longest wait. A host with a fault, or without all
    /// of `addresses`, is the last resort.
    pub(super) fn standby(
        &self,
        addresses: &[String],
        affinities: &Affinities,
        matches: impl Fn(u64, &HostRecord) -> bool,
    ) -> Option<u64> {
        let ready = self
            .records
            .iter()
            .filter(|(id, host)| host.competes() && host.is_ready() && matches(**id, host));
        let best = ready.min_by_key(|(_, host)| {
            let lacks_address = addresses.iter().any(|address| !host.addresses.contains(address));
            let affinity = affinities.get(&host.renewal.host).copied().unwrap_or_default();
            (!host.is_healthy(), lacks_address, Reverse(affinity), host.standby_since)
        });
        best.map(|(id, _)| *id)
    }

    /// Why the hosts themselves delay the next grant.
    pub(super) fn delay(&self) -> Option<String> {
        let ahead = self.records.values().find(|host| host.may_be_ahead && host.is_present());
        let comparison = ahead.map(|host| {
            format!("{} compares its data with the cluster", stored_text(&host.renewal.host))
        });
        comparison.or_else(|| {
            (Instant::now() < self.backoff_end)
                .then(|| "the next start is delayed after repeated failures".to_owned())
        })
    }

    /// Ends or recalls the application's grant, if that is due.
    pub(super) fn review(&mut self, application: &mut Application, now_ms: i64) {
        if let Some(grant) = application.grant {
            let holder = self.records.get(&grant.holder);
            if let Some(holder) = holder.filter(|_| application.host.is_empty()) {
                // A leader of 0.3.0 has dropped the name.
                application.host = stored_text(&holder.renewal.host);
            }
            let has_ended = holder
                .is_some_and(|it| it.departure.is_some() || it.renewal.ended_epoch >= grant.epoch);
            if has_ended || self.silence(grant.holder) >= lease(grant.lease_ms) {
                self.end(application, has_ended.then_some(grant.holder), now_ms);
            } else if let Some(holder) = holder.filter(|it| !it.is_healthy())
                && application.recall.is_empty()
                && !grant.is_maintenance
                && self.standby(&[], &Affinities::new(), |_, host| host.is_healthy()).is_some()
            {
                let fault = stored_text(&holder.condition.fault);
                application.recall = format!("on {}, {fault}", application.host);
            }
        }
        let holder = application.grant.map(|grant| grant.holder);
        self.records
            .retain(|id, it| it.last_contact.elapsed() < FORGET_AFTER || holder == Some(*id));
    }

    /// Ends the grant, which `releaser` has given up, or which has expired.
    fn end(&mut self, application: &mut Application, releaser: Option<u64>, now_ms: i64) {
        self.has_seen_end = true;
        if application.grant.take().is_some_and(|grant| grant.is_maintenance) {
            application.recall.clear();
            application.last_end = format!("rqctl app exec finished on {}", application.host);
            (application.has_left, application.has_failed, application.restarts) = (true, false, 0);
            return;
        }
        let releaser = releaser.and_then(|id| self.records.get(&id));
        let departure = releaser.and_then(|it| it.departure.as_ref());
        let failure = releaser
            .map(|it| stored_text(departure.map_or(&it.condition.last_failure, |it| &it.failure)));
        let recall = std::mem::take(&mut application.recall);
        let is_requested = !recall.is_empty() || departure.is_some_and(|it| it.is_requested);
        let host = &application.host;
        application.last_end = match failure {
            None => format!("the host {host} became unreachable"),
            Some(_) if !recall.is_empty() => recall,
            Some(failure) if failure.is_empty() && departure.is_some() && !is_requested => {
                format!("the command exited with code 0 on {host}")
            }
            Some(failure) if failure.is_empty() => format!("the command was stopped on {host}"),
            Some(failure) => format!("on {host}, {failure}"),
        };
        application.has_left = departure.is_some_and(|it| it.failure.is_empty());
        application.has_failed = !is_requested || releaser.is_some_and(|host| !host.is_healthy());
        application.previous_host.clone_from(&application.host);
        // A lost host or quorum says little about the command.
        let long_run_ms = if releaser.is_some() { recovery_ms(application) } else { STABLE_RUN_MS };
        application.last_run_ms = self.run_ms(application, now_ms);
        application.restarts = match application.last_run_ms {
            _ if is_requested => 0,
            run_ms if run_ms >= long_run_ms => 1,
            _ => application.restarts.saturating_add(1),
        };
        let has_crashed =
            releaser.is_some() && !is_requested && application.last_run_ms < STABLE_RUN_MS;
        self.crashes = if has_crashed { self.crashes + 1 } else { 0 };
        // No pause after the first crash, then 1, 2, 4, … seconds.
        let pause = Duration::from_secs((1 << self.crashes.min(8)) / 4);
        self.backoff_end = Instant::now() + pause.min(BACKOFF_MAX);
    }

    /// Grants the lease with this epoch, if the lease is free and a host may have it.
    pub(super) fn grant(
        &mut self,
        application: &mut Application,
        mut affinities: Affinities,
        epoch: u64,
        now_ms: i64,
    ) {
        if application.grant.is_some()
            || application.is_suspended
            || application.is_removed
            || self.delay().is_some()
        {
            return;
        }
        // After an election, the chosen successor may reconnect later than other hosts.
        let chosen = application.successor.filter(|id| {
            self.silence(*id) < FORGET_AFTER
                && self.records.get(id).is_none_or(|it| {
                    it.departure.is_none()
                        && (it.renewal.is_ready || self.start.elapsed() < FORGET_AFTER)
                })
        });
        let maintainer =
            self.records.iter().find(|(_, host)| host.condition.is_maintenance && host.is_ready());
        // A project that keeps failing beside its companions may work elsewhere.
        if application.restarts > 1 {
            affinities.remove(&application.previous_host);
        }
        let standby = self.standby(&application.addresses, &affinities, |id, _| {
            application.intent() == Intent::Run && chosen.is_none_or(|successor| successor == id)
        });
        let Some(holder) = standby.or(maintainer.map(|(id, _)| *id)) else { return };
        let is_maintenance = standby.is_none();
        let Renewal { host, exclusive_ms: lease_ms, .. } = &self.records[&holder].renewal;
        // A cluster that was restored from a backup does not know who was active in its predecessor.
        // The successor of a handover has been a standby of this cluster.
        if self.has_seen_end || chosen.is_some() || self.start.elapsed() >= lease(*lease_ms) {
            application.grant = Some(Grant {
                holder,
                epoch,
                lease_ms: *lease_ms,
                is_revoked: false,
                is_maintenance,
            });
            if application.has_failed && !is_maintenance {
                application.failover_ms = Some(now_ms);
            }
            application.host = stored_text(host);
            application.granted_ms = now_ms;
            application.successor = None;
            self.last_grant = Some(Instant::now());
        }
    }
}

/// How long a run must last to end a series of restarts.
pub(super) fn recovery_ms(application: &Application) -> i64 {
    LONG_RUN_MS.min(STABLE_RUN_MS + 2 * application.last_run_ms)
}

fn lease(milliseconds: u32) -> Duration {
    Duration::from_millis(milliseconds.into())
}

pub(super) fn stored_text(text: &str) -> String {
    text.chars().filter(|it| !it.is_control()).take(STORED_CHARACTERS_MAX).collect()
}
