//! Describes the mounts and applications for `/status` and the metrics.

use std::time::Duration;

use rq_mount_protocol::{ApplicationState, ApplicationStatus, Renewal};

use super::{
    hosts::{Hosts, UNREACHABLE_AFTER, recovery_ms, stored_text},
    registry::{Application, Grant, Intent},
    table::{LeaseTable, MountRecord},
};

/// How long a mount is reported as slow after it has delayed a write.
const SLOW_REPORT: Duration = Duration::from_secs(10);
/// A mount that is catching up for this long is reported as behind.
const CATCH_UP_TIME: Duration = Duration::from_secs(30);
/// This many restarts in a row are a loop.
const LOOP_RESTARTS: u32 = 3;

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
    /// Whether the mount has been catching up for a long time.
    pub is_behind: bool,
    /// A problem that the mount reports.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub warning: String,
    /// The mount's release if that is not supported, otherwise empty.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub unsupported_release: String,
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

impl LeaseTable {
    /// Whether the cluster remembers an application.
    pub(crate) fn remembers(&self, name: &str) -> bool {
        self.desired.applications.get(name).is_some_and(|it| it.intent() != Intent::Forget)
    }

    /// Whether the cluster remembers an application that the operator has not stopped.
    pub(crate) fn should_run(&self, name: &str) -> bool {
        self.desired.applications.get(name).is_some_and(|it| it.intent() == Intent::Run)
    }

    /// Describes an application, of which the registry need not know. The registry is not part of a backup, so
    /// `has_run` says whether the application's data shows an earlier host.
    pub(crate) fn application_status(
        &self,
        name: &str,
        has_run: bool,
        now_ms: i64,
    ) -> ApplicationStatus {
        let mut application = self.registry.applications.get(name).cloned().unwrap_or_default();
        // An inherited application is listed before its record is applied, and must not appear to have stopped normally.
        if application.grant.is_none()
            && application.last_end.is_empty()
            && let Some(next) = self.desired.applications.get(name)
        {
            application.last_end.clone_from(&next.last_end);
        }
        let no_hosts = Hosts::new(self.start);
        let hosts = self.hosts.get(name).unwrap_or(&no_hosts);
        let holder = application.grant.map(|grant| grant.holder);
        let others =
            hosts.records.iter().filter(|(id, it)| Some(**id) != holder && it.is_present());
        let (healthy, faulty): (Vec<_>, Vec<_>) = others
            .map(|(_, host)| host)
            .filter(|host| !host.condition.is_maintenance)
            .partition(|it| it.is_healthy());
        let ready = healthy.iter().filter(|host| host.competes());
        let mut standbys: Vec<_> = ready.map(|it| stored_text(&it.renewal.host)).collect();
        standbys.sort();
        let missing_writes = self.missing_writes(name);
        let (state, cause) = self.state_of(name, &application, hosts, has_run, now_ms);
        let mut warnings = Vec::from_iter(self.misconfigurations(name));
        let companions = self.companions(name);
        warnings.extend(self.split_warning(name, &companions));
        if let Some(host) = holder.and_then(|id| hosts.records.get(&id))
            && !host.condition.takeover_failure.is_empty()
        {
            let what = format!(
                "on {}, {}",
                application.host,
                stored_text(&host.condition.takeover_failure)
            );
            warnings.push((
                what,
                "correct the cause; the host's log has the command's output".to_owned(),
            ));
        }
        let report = holder.and_then(|id| hosts.records.get(&id)?.condition.project.as_ref());
        for (what, remedy) in report
            .iter()
            .flat_map(|report| report.warnings.lines())
            .filter_map(|line| line.split_once("; "))
        {
            warnings.push((
                format!("on {}, {}", application.host, stored_text(what)),
                stored_text(remedy),
            ));
        }
        let faults = faulty
            .iter()
            .map(|it| (stored_text(&it.renewal.host), stored_text(&it.condition.fault)));
        ApplicationStatus {
            name: name.to_owned(),
            state,
            cause,
            active: holder.map(|_| application.host),
            active_id: holder.map(|id| format!("{id:016x}")),
            standbys,
            faults: faults.collect(),
            addresses: application.addresses,
            companions: companions.into_iter().map(str::to_owned).collect(),
            warnings,
            last_failover_ms: application.failover_ms,
            last_takeover_ms: Some(application.granted_ms).filter(|it| *it > 0),
            reason: application.last_end,
            missing_writes,
            used_bytes: None,
            limit_bytes: None,
        }
    }

    /// The state of an application, and its cause.
    fn state_of(
        &self,
        name: &str,
        application: &Application,
        hosts: &Hosts,
        has_run: bool,
        now_ms: i64,
    ) -> (ApplicationState, String) {
        let has_standby = hosts
            .records
            .values()
            .any(|host| host.is_present() && host.is_healthy() && !host.condition.is_maintenance);
        let is_looping = application.restarts >= LOOP_RESTARTS
            && hosts.run_ms(application, now_ms) < recovery_ms(application);
        let last_end = application.last_end.clone();

        match (
            application.grant.map(|grant| active_state(application, hosts, grant)),
            application.intent(),
        ) {
            (Some((ApplicationState::Running | ApplicationState::Starting, _)), _)
                if is_looping =>
            {
                (ApplicationState::Restarting, last_end)
            }
            (Some(state), _) => state,
            (None, Intent::Forget) => (ApplicationState::Forgotten, String::new()),
            (None, Intent::Stop) => (ApplicationState::Disabled, String::new()),
            _ if application.is_suspended => (ApplicationState::Restoring, String::new()),
            _ if self.missing_writes(name).is_some() => (ApplicationState::Waiting, String::new()),
            _ if !has_standby && last_end.is_empty() && has_run => {
                (ApplicationState::Down, "no host has connected since the restore".to_owned())
            }
            _ if !has_standby && (application.has_left || last_end.is_empty()) => {
                (ApplicationState::Stopped, last_end)
            }
            _ if !has_standby => (ApplicationState::Down, last_end),
            _ if application.restarts >= LOOP_RESTARTS => (ApplicationState::Restarting, last_end),
            _ => (ApplicationState::Starting, self.obstacle(name).unwrap_or(last_end)),
        }
    }

    /// Lists the mounts by host and path.
    pub(crate) fn status(&self, last_change: u64, lock_holder: Option<u64>) -> Vec<MountStatus> {
        let present = self.mounts.iter().filter(|(_, record)| !record.has_left);
        let describe = |(id, record): (&u64, &MountRecord)| MountStatus {
            id: format!("{id:016x}"),
            host: record.renewal.host.clone(),
            path: record.renewal.path.clone(),
            role: match &record.renewal {
                _ if record.last_contact.elapsed() > UNREACHABLE_AFTER => MountRole::Unreachable,
                _ if self.registry.epoch_of(*id) > 0 => MountRole::Active,
                Renewal { is_ready: false, .. } => MountRole::CatchingUp,
                Renewal { exclusive_ms: 1.., .. } => MountRole::Standby,
                Renewal { wants_read_lease: true, .. } => MountRole::Shared,
                Renewal { .. } => MountRole::StaleReads,
            },
            lag: last_change.saturating_sub(record.confirmed_index),
            holds_lock: lock_holder == Some(*id),
            is_slow: record.last_slow.is_some_and(|at| at.elapsed() < SLOW_REPORT),
            is_behind: record.last_contact > record.last_ready + CATCH_UP_TIME,
            warning: record.renewal.warning.clone(),
            unsupported_release: stored_text(&record.renewal.unsupported_release),
        };
        let mut mounts: Vec<MountStatus> = present.map(describe).collect();
        mounts.sort_by(|left, right| (&left.host, &left.path).cmp(&(&right.host, &right.path)));
        mounts
    }
}

/// The state of an application whose lease is granted, and its cause.
fn active_state(
    application: &Application,
    hosts: &Hosts,
    Grant { holder, is_maintenance, .. }: Grant,
) -> (ApplicationState, String) {
    let host = &application.host;
    if hosts.silence(holder) >= UNREACHABLE_AFTER {
        return (ApplicationState::Down, format!("the host {host} is unreachable"));
    }
    if !application.recall.is_empty() {
        return (ApplicationState::Stopping, application.recall.clone());
    }
    if is_maintenance {
        let state = if application.intent() == Intent::Run {
            ApplicationState::Stopped
        } else {
            ApplicationState::Disabled
        };
        return (state, format!("rqctl app exec is running on {host}"));
    }
    let Some(record) = hosts.records.get(&holder) else {
        return (ApplicationState::Starting, format!("{host} has yet to contact the new leader"));
    };
    let condition = &record.condition;
    match [&condition.fault, &condition.problem].into_iter().find(|it| !it.is_empty()) {
        Some(cause) => (ApplicationState::Failing, format!("on {host}, {}", stored_text(cause))),
        None if condition.is_starting => (ApplicationState::Starting, application.last_end.clone()),
        None => (ApplicationState::Running, String::new()),
    }
}
