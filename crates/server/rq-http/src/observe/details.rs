//! Builds the keys of `/status` that rq's own programs act on.

use std::{sync::atomic::Ordering, time::Duration};

use jiff::Timestamp;
use rq_api::duration::GoDuration;
use rq_health::{
    details::{
        CatchUp, Certificate, ChangeCapture, Details, ExtensionDetails, Follower, GrantReport,
        HttpDetails, LocalTime, MuxDetails, PageCounts, ProcessDetails, Schedule, SqliteDetails,
        StoreDetails, TlsDetails, Transfer, UnlistedCall, UsersStatus, WriteHold,
    },
    mounts::Mount,
    warnings::WarningKind,
};
use rq_node::{
    FollowerStatus, LocalTimeStatus, MountRole, MountStatus, Node, Status, TransferStatus,
};
use rq_security::{CertificateFacts, Users};

use crate::{
    handlers::membership,
    observe::{disk, impairment, latency, transactions},
    server::service::Service,
};

/// Go's zero time, the first second of the year 1, which means "never".
const ZERO_TIME_SECOND: i64 = -62_135_596_800;

/// Describes the node. `status` is `None` until its store is open.
pub(super) fn describe(
    service: &Service,
    status: Option<&Status>,
    http_warnings: Vec<WarningKind>,
    mux_warnings: Vec<WarningKind>,
) -> Details {
    let last_backup_ms = service.last_backup_ms.load(Ordering::Relaxed);
    let process = Details {
        node: Some(ProcessDetails { start_time: Some(service.started_at.to_string()) }),
        http: Some(http(service, http_warnings)),
        disco: service.slot.discovery(),
        last_backup_time: (last_backup_ms != 0).then(|| time(last_backup_ms)),
        ..service.slot.setup()
    };
    let Some((node, status)) = service.slot.get().zip(status) else { return process };

    let LocalTimeStatus { zone, matches_machine, is_used } = node.local_time();
    let mounts: Vec<_> = node.mounts().into_iter().map(mount).collect();
    Details {
        mux: Some(mux(service, node, status, mux_warnings)),
        store: Some(store(service, node, status)),
        extensions: (!rq_node::extensions().is_empty()).then(|| extensions(status)),
        local_time: Some(LocalTime { zone: zone.to_string(), matches_machine, is_used }),
        membership: Some(membership::status(node)),
        catch_up: Some(catch_up(status)),
        awaits_founders: node.awaited_founders(),
        awaits_restore: node.awaits_initial_database().then_some(true),
        write_hold: node
            .write_hold()
            .map(|hold| WriteHold { owner: hold.owner, age: hold.age.as_secs_f64() }),
        transactions: Some(transactions::status(node, &status.node_id)),
        history: Some(node.history_status()),
        mounts: Some(mounts).filter(|mounts| !mounts.is_empty()),
        applications: Some(node.applications()).filter(|applications| !applications.is_empty()),
        directory_space_warning: node.directory_space_warning(),
        ..process
    }
}

fn http(service: &Service, warning_kinds: Vec<WarningKind>) -> HttpDetails {
    let tls = service.options.tls.as_ref();
    let chain = tls.map(|tls| tls.certificates().iter().map(certificate).collect());
    HttpDetails {
        bind_addr: Some(service.local_addr.to_string()),
        tls: TlsDetails { chain },
        users: users(&service.options.users),
        warning_kinds,
    }
}

fn certificate(facts: &CertificateFacts) -> Certificate {
    Certificate {
        subject: facts.subject.clone(),
        issuer: facts.issuer.clone(),
        names: facts.names.clone(),
        valid_from: Timestamp::from_second(facts.valid_from).ok(),
        expires: Timestamp::from_second(facts.valid_until).ok(),
    }
}

fn users(users: &Users) -> Option<UsersStatus> {
    let restrictions = users.grant_report().map(|report| {
        let bypassed = report.bypassed.into_iter();
        let bypassed = bypassed.map(|(user, permission)| (user, permission.to_owned()));
        GrantReport { grants: report.grants, by_user: report.by_user, bypassed: bypassed.collect() }
    });
    Some(UsersStatus {
        digest: users.digest()?,
        passwords_exposed: users.exposes_passwords(),
        rejected: users.reload_failure(),
        restrictions,
    })
}

fn mux(
    service: &Service,
    node: &Node,
    status: &Status,
    warning_kinds: Vec<WarningKind>,
) -> MuxDetails {
    let network = service.options.cluster.network.as_ref();
    MuxDetails {
        bind_addr: network.map(|network| network.local_addr().to_string()),
        latency: Some(latency::report(node)).filter(|report| !report.members.is_empty()),
        broken_links: (status.members.len() > 1).then(|| node.broken_links()),
        warning_kinds,
    }
}

fn store(service: &Service, node: &Node, status: &Status) -> StoreDetails {
    let cluster = &service.options.cluster;
    let Status { settings, database, .. } = status;
    let pages =
        PageCounts { page_size: database.page_size, freelist_count: database.freelist_count };
    StoreDetails {
        impairment_details: Some(status.impairments.iter().map(impairment::details).collect()),
        disk: disk::status(status),
        leader_priority: Some(settings.leader_priority).filter(|priority| *priority > 0),
        replaced_database: status.replaced_database.as_ref().map(|path| path.display().to_string()),
        last_change_index: Some(node.last_change()),
        fsm_update_time: Some(time(status.raft.applied_at_ms)),
        transfers: status.transfers.iter().map(transfer).collect(),
        heartbeat_timeout: Some(duration(settings.heartbeat_timeout)),
        election_timeout: Some(duration(settings.election_timeout)),
        reap_timeout: Some(duration(cluster.reap_voters_after)),
        reap_read_only_timeout: Some(duration(cluster.reap_replicas_after)),
        auto_vacuum: schedule(settings.auto_vacuum_interval),
        auto_optimize: schedule(settings.auto_optimize_interval),
        cdc: ChangeCapture { enabled: Some(service.slot.changes().is_some()) },
        sqlite3: SqliteDetails { mem_stats: pages },
    }
}

fn schedule(interval: Duration) -> Schedule {
    Schedule { interval: (!interval.is_zero()).then(|| duration(interval)) }
}

fn transfer(transfer: &TransferStatus) -> Transfer {
    Transfer {
        to: transfer.to.clone(),
        index: transfer.index,
        round: transfer.round,
        page_count: transfer.page_count,
        pages_compared: transfer.pages_compared,
        pages_sent: transfer.pages_sent,
        bytes_sent: transfer.bytes_sent,
        installing: transfer.installing,
    }
}

fn extensions(status: &Status) -> ExtensionDetails {
    let calls = status.database.unlisted_calls.iter().cloned();
    ExtensionDetails {
        unlisted_calls: calls.map(|(object, function)| UnlistedCall { object, function }).collect(),
        deterministic_functions: rq_node::ExtensionFunctions::get().listed.clone(),
    }
}

fn catch_up(status: &Status) -> CatchUp {
    let followers = status.followers.iter().map(|(id, follower)| {
        let FollowerStatus { last_contact, matched_index } = *follower;
        (id.clone(), Follower { last_contact: last_contact.as_secs_f64(), matched_index })
    });
    CatchUp {
        temporary_bytes: status.temporary_bytes,
        lagging_voters: status.lagging_voters.clone(),
        followers: followers.collect(),
        snapshot_error: status.snapshot_error.clone(),
    }
}

fn mount(mount: MountStatus) -> Mount {
    let role = match mount.role {
        MountRole::Shared => "shared",
        MountRole::StaleReads => "stale-reads",
        MountRole::Active => "active",
        MountRole::Standby => "standby",
        MountRole::CatchingUp => "catching-up",
        MountRole::Unreachable => "unreachable",
    };
    Mount {
        id: mount.id,
        host: mount.host,
        path: mount.path,
        role: role.to_owned(),
        lag: mount.lag,
        holds_lock: mount.holds_lock,
        is_slow: mount.is_slow,
        is_behind: mount.is_behind,
        warning: Some(mount.warning).filter(|warning| !warning.is_empty()),
        unsupported_release: Some(mount.unsupported_release).filter(|release| !release.is_empty()),
    }
}

/// A duration in Go's format.
pub(super) fn duration(duration: Duration) -> String {
    GoDuration::from(duration).to_string()
}

/// Converts milliseconds since 1970. 0 becomes Go's zero time.
pub(super) fn time(milliseconds: i64) -> Timestamp {
    match Timestamp::from_millisecond(milliseconds) {
        Ok(time) if milliseconds != 0 => time,
        Ok(_) | Err(_) => Timestamp::from_second(ZERO_TIME_SECOND).expect("the year 1 is in range"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_before_the_first_entry_are_zero() {
        assert_eq!(time(0).to_string(), "0001-01-01T00:00:00Z");
        assert_eq!(time(1_577_934_245_123).to_string(), "2020-01-02T03:04:05.123Z");
    }
}
