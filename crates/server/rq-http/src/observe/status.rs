//! `/status`: reports the state of node and server, in rqlite's format.
//!
//! It never waits for the database, so it responds even when nothing else does. Keys that have a meaning only in rqlite
//! are present with an empty value of the right type. With `members`, it also requests the status of every member, and
//! adds the health verdict on the cluster.

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use bytes::Bytes;
use futures_util::future::join_all;
use jiff::Timestamp;
use rq_api::{
    duration::GoDuration,
    messages::Removal,
    status::{self as shown, VERIFIES_CLIENTS, friendly_bytes as friendly},
};
use rq_health::{
    Tone, Verdict,
    warnings::{ReportedWarning, Warning},
};
use rq_node::{Member, Node, Role, Status, TransferStatus};
use rq_security::{CertificateFacts, ClientCertificates, Credentials, ServerTls};
use serde_json::{Map, Value, json};

use crate::{
    handlers::membership,
    observe::{impairment, process, transactions},
    options::Cluster,
    server::{
        respond::Reply,
        service::{HttpCall, Service},
    },
};

/// Handles `/status`.
pub(crate) async fn status(call: &HttpCall<'_>) -> Reply {
    call.service.metrics.status.increment();
    let params = &call.params;
    let mut document = json!(full_status(call.service));
    if let Some(node) = call.service.slot.get().filter(|_| params.members) {
        let verdict = survey(node, &mut document, call.credentials(), call.timeout()).await;
        if let Some(verdict) = verdict {
            document["verdict"] = json!(verdict);
        }
    }
    Reply::json(rq_api::status::encode(&document, &params.key, params.pretty))
}

/// Checks that all is well with the cluster, by the verdict of `/status?members`. The error describes the verdict.
pub(crate) async fn check_health(
    service: &Service,
    credentials: Option<Credentials>,
    timeout: Duration,
) -> Result<(), String> {
    let node = service.slot.get().ok_or("the store is not open")?;
    let mut document = json!(full_status(service));
    let verdict = survey(node, &mut document, credentials, timeout).await;
    let verdict = verdict.ok_or("the members cannot be contacted")?;
    match verdict.problems.first() {
        _ if verdict.tone == Tone::Good => Ok(()),
        Some(problem) => Err(problem.what.clone()),
        None => Err(verdict.state),
    }
}

/// Adds the status of all members to this node's `document`, and returns the verdict on the cluster.
async fn survey(
    node: &Node,
    document: &mut Value,
    credentials: Option<Credentials>,
    timeout: Duration,
) -> Option<Verdict> {
    let (statuses, contacts) = tokio::join!(
        member_statuses(node, document, credentials.as_ref(), timeout),
        node.contact_members(timeout, 0)
    );
    document["members"] = Value::Object(statuses);
    Some(super::verdict::verdict(node.id(), contacts.ok()?, document))
}

/// Lets the other members request this node's status.
pub(crate) fn share(service: &Arc<Service>, node: &Node) {
    // A weak reference avoids a cycle, because the service owns the node.
    let service = Arc::downgrade(service);
    node.share_status(move || {
        let service = service.upgrade()?;
        Some(Bytes::from(json!(full_status(&service)).to_string()))
    });
}

/// For each member's node ID, its `status`, or the `error` of requesting it. `own` is the status of this node.
async fn member_statuses(
    node: &Node,
    own: &Value,
    credentials: Option<&Credentials>,
    timeout: Duration,
) -> Map<String, Value> {
    let requests = node.members().into_iter().map(|member| async move {
        if member.id == node.id() {
            return (member.id, json!({ "status": own }));
        }
        let response = node.member_status(&member, credentials.cloned(), timeout).await;
        let entry = match response.map(|bytes| serde_json::from_slice::<Value>(&bytes)) {
            Ok(Ok(status)) => json!({ "status": status }),
            Ok(Err(error)) => json!({ "error": format!("malformed status: {error}") }),
            Err(error) => json!({ "error": error.to_string() }),
        };
        (member.id, entry)
    });
    join_all(requests).await.into_iter().collect()
}

fn full_status(service: &Service) -> shown::Status {
    let (slot, status) = (&service.slot, service.slot.get().map(Node::status));
    let mut other = keys(json!({
        "os": process::os(),
        "runtime": process::runtime(&service.options.build.toolchain),
    }));
    other.extend(keys(match &status {
        None => json!({ "store": { "open": false } }),
        Some(status) => {
            json!({ "cluster": cluster(service, status), "network": process::network() })
        }
    }));
    if let Some((node, status)) = slot.get().zip(status.as_ref()) {
        other.insert("transactions".to_owned(), transactions::status(node, &status.node_id));
        other.insert(rq_api::membership::STATUS_KEY.to_owned(), json!(membership::status(node)));
        other.insert("history".to_owned(), json!(node.history_status()));
        other.insert("local_time".to_owned(), json!(node.local_time()));
        if let Some(hold) = node.write_hold() {
            let hold = json!({ "owner": hold.owner, "age": hold.age.as_secs_f64() });
            other.insert("write_hold".to_owned(), hold);
        }
        if let Some(founders) = node.awaited_founders() {
            other.insert("awaits_founders".to_owned(), founders.into());
        }
        if node.awaits_initial_database() {
            other.insert("awaits_restore".to_owned(), true.into());
        }
        let mounts = Some(node.mounts()).filter(|mounts| !mounts.is_empty());
        other.extend(mounts.map(|mounts| ("mounts".to_owned(), json!(mounts))));
        let applications = Some(node.applications()).filter(|it| !it.is_empty());
        other.extend(applications.map(|it| ("applications".to_owned(), json!(it))));
        other.insert(
            "catch_up".to_owned(),
            json!({
                "temporary_bytes": status.temporary_bytes,
                "lagging_voters": status.lagging_voters,
                "followers": followers(status),
                "snapshot_error": status.snapshot_error,
            }),
        );
        let warning = node.directory_space_warning();
        other.extend(warning.map(|it| ("directory_space_warning".to_owned(), json!(it))));
    }
    other.extend(keys(slot.setup()));
    other.extend(slot.collector().map(|collector| ("otlp_metrics".to_owned(), collector)));
    other.extend(slot.discovery().map(|discovery| ("disco".to_owned(), discovery)));
    match service.last_backup_ms.load(Ordering::Relaxed) {
        0 => {}
        at_ms => drop(other.insert("last_backup_time".to_owned(), json!(time(at_ms)))),
    }
    shown::Status {
        build: build(service),
        node: node(service),
        http: http(service, status.as_ref()),
        mux: status.as_ref().map(|status| mux(service, status)),
        store: status.as_ref().map(|status| store(service, status)),
        extensions: status.as_ref().map(extensions),
        auto_backups: slot.backups().map(|backups| shown::read(backups.status)),
        archive: slot.archive(),
        followed_archive: slot.followed_archive(),
        cdc: slot.changes().map(|changes| changes.status),
        other,
    }
}

/// The leader's last contact with each other member, in seconds, and the end of that member's log.
fn followers(status: &Status) -> Value {
    let followers = status.followers.iter().map(|(id, follower)| {
        let seconds = follower.last_contact.as_secs_f64();
        (id, json!({ "last_contact": seconds, "matched_index": follower.matched_index }))
    });
    followers.collect()
}

/// The entries of a JSON object, for the `other` field of a status section.
fn keys(object: Value) -> Map<String, Value> {
    if let Value::Object(keys) = object { keys } else { Map::new() }
}

fn extensions(status: &Status) -> shown::Extensions {
    let names: Vec<_> = rq_node::extensions().iter().map(ToString::to_string).collect();
    let directory = status.database.path.with_file_name("extensions");
    let directory = if names.is_empty() { String::new() } else { directory.display().to_string() };
    let mut other = keys(json!({ "dir": directory }));
    if !names.is_empty() {
        let calls = status.database.unlisted_calls.iter();
        let calls =
            calls.map(|(object, function)| json!({ "object": object, "function": function }));
        other.insert("unlisted_calls".to_owned(), calls.collect());
        other.insert(
            "deterministic_functions".to_owned(),
            json!(rq_node::ExtensionFunctions::get().listed),
        );
    }
    shown::Extensions { names, other }
}

fn build(service: &Service) -> shown::Build {
    let build = &service.options.build;
    let other = keys(json!({
        "commit": build.commit,
        "build_time": build.build_time,
        "compiler_toolchain": build.toolchain,
        "compiler_command": build.command,
    }));
    shown::Build { version: build.api_version.clone(), rq: build.version.clone(), other }
}

fn node(service: &Service) -> shown::Process {
    let other = keys(json!({
        "start_time": service.started_at.to_string(),
        "current_time": Timestamp::now().to_string(),
    }));
    shown::Process { uptime: duration(service.started.elapsed()), other }
}

fn http(service: &Service, status: Option<&Status>) -> shown::Http {
    let options = &service.options;
    let queue = &options.queue;
    let mut other = keys(json!({
        "bind_addr": service.local_addr.to_string(),
        "cluster": {
            "local_node_addr": status.map_or("", |status| status.member.raft_addr.as_str()),
            "timeout": duration(options.cluster.connect_timeout),
        },
        "queue": { "_default": {
            "max_size": queue.capacity,
            "batch_size": queue.batch_size,
            "timeout": duration(queue.timeout),
            "sequence_number": service.queue.processed(),
        } },
        "load": {
            "connections": service.monitor.count(),
            "requests": service.requests.load(Ordering::Relaxed),
            "body_bytes": service.body_bytes.load(Ordering::Relaxed),
            "answer_bytes": service.response_memory.taken(),
            "session_bytes": service.hrana.get().map_or(0, |hrana| hrana.session_bytes()),
        },
    }));
    if let Some(origin) = &options.allow_origin {
        other.insert("allow_origin".to_owned(), json!(origin));
    }
    if let Some(digest) = options.users.digest() {
        let exposed = options.users.exposes_passwords();
        let mut users = json!({ "digest": digest, "passwords_exposed": exposed });
        if let Some(reason) = options.users.reload_failure() {
            users["rejected"] = json!(reason);
        }
        if let Some(report) = options.users.grant_report() {
            users["restrictions"] = json!(report);
        }
        other.insert("users".to_owned(), users);
    }
    shown::Http {
        auth: if options.users.is_restricted() { "enabled" } else { "disabled" }.to_owned(),
        tls: tls(service),
        warnings: ReportedWarning::write_all(warnings(service), &mut other),
        other,
    }
}

/// Warnings about settings that an operator may have overlooked.
fn warnings(service: &Service) -> Vec<ReportedWarning> {
    let is_open = !service.local_addr.ip().is_loopback();
    let mut warnings = if is_open && !service.options.users.is_restricted() {
        vec![Warning::OpenApi.report()]
    } else {
        let warning = |user: String| Warning::NoPassword(&user).report();
        service.options.users.without_password().into_iter().map(warning).collect()
    };
    warnings.extend(service.options.tls.as_deref().and_then(reload_warning));
    warnings
}

fn reload_warning(tls: &ServerTls) -> Option<ReportedWarning> {
    let reason = tls.reload_failure()?;
    Some(Warning::CertificateNotLoaded(&reason).report())
}

fn tls(service: &Service) -> shown::Tls {
    match &service.options.tls {
        None => shown::Tls { enabled: "false".to_owned(), ..shown::Tls::default() },
        Some(server) => {
            let describe = |certificate: &CertificateFacts| {
                let expires = Timestamp::from_second(certificate.valid_until).ok();
                let expires = expires.map(|at| at.to_string());
                let valid_from = Timestamp::from_second(certificate.valid_from).ok();
                json!({
                    "subject": certificate.subject,
                    "expires": expires,
                    "valid_from": valid_from.map(|at| at.to_string()),
                    "issuer": certificate.issuer,
                    "names": certificate.names,
                })
            };
            let chain: Vec<Value> = server.certificates().iter().map(describe).collect();
            let mut tls = files(server);
            tls.other.insert("chain".to_owned(), Value::Array(chain));
            tls.other.insert("next_protos".to_owned(), json!(["h2", "http/1.1"]));
            tls
        }
    }
}

fn files(tls: &ServerTls) -> shown::Tls {
    let files = tls.options();
    let expires = tls.certificate_expires_at().and_then(|at| i64::try_from(at).ok());
    let (client_auth, ca_file) = match &files.clients {
        ClientCertificates::NotAsked => ("NoClientCert", String::new()),
        ClientCertificates::Required { authority, .. } => (
            VERIFIES_CLIENTS,
            authority.as_ref().map_or_else(String::new, |path| path.display().to_string()),
        ),
    };
    shown::Tls {
        enabled: "true".to_owned(),
        client_auth: client_auth.to_owned(),
        expires: expires.and_then(|at| Timestamp::from_second(at).ok()),
        other: keys(json!({
            "cert_file": files.certificate.display().to_string(),
            "key_file": files.key.display().to_string(),
            "ca_file": ca_file,
        })),
    }
}

fn cluster(service: &Service, status: &Status) -> Value {
    json!({
        "addr": status.member.raft_addr,
        "api_addr": service.options.advertised,
        "https": if service.options.tls.is_some() { "true" } else { "false" },
    })
}

fn mux(service: &Service, status: &Status) -> shown::Mux {
    let cluster = &service.options.cluster;
    let mut other = keys(json!({
        "addr": status.member.raft_addr,
        "bind_addr": cluster.network.as_ref().map(|network| network.local_addr().to_string()),
        "timeout": duration(cluster.connect_timeout),
        "handlers": {},
    }));
    if cluster.tls.is_none() {
        other.insert("tls".to_owned(), json!("disabled"));
    }
    let latency = service.slot.get().map(crate::observe::latency::report);
    if let Some(latency) = latency.filter(|latency| !latency.members.is_empty()) {
        other.insert(rq_api::latency::STATUS_KEY.to_owned(), json!(latency));
    }
    if status.members.len() > 1
        && let Some(node) = service.slot.get()
    {
        other.insert(rq_health::links::STATUS_KEY.to_owned(), json!(node.broken_links()));
    }
    let tls = cluster.tls.as_deref().map(files);
    let mut warnings = internode_warnings(cluster);
    warnings.extend(cluster.tls.as_deref().and_then(reload_warning));
    let refusal =
        cluster.network.as_ref().and_then(|it| it.refusal_by_peers(&status.member.raft_addr));
    // Without other members, no node verifies the certificate.
    warnings.extend(
        refusal
            .filter(|_| status.members.len() > 1)
            .map(|reason| Warning::CertificateRefused(&reason).report()),
    );
    let warnings = ReportedWarning::write_all(warnings, &mut other);
    shown::Mux { tls, secret: cluster.secret, warnings, other }
}

/// Warnings about the internode port that an operator may have overlooked.
fn internode_warnings(cluster: &Cluster) -> Vec<ReportedWarning> {
    let is_open =
        cluster.network.as_ref().is_some_and(|network| !network.local_addr().ip().is_loopback());
    let verifies_clients =
        |tls: &Arc<ServerTls>| matches!(tls.options().clients, ClientCertificates::Required { .. });
    if is_open && !cluster.secret && !cluster.tls.as_ref().is_some_and(verifies_clients) {
        vec![Warning::OpenInternode.report()]
    } else if cluster.secret && cluster.is_secret_optional {
        vec![Warning::SecretWaived.report()]
    } else {
        Vec::new()
    }
}

fn store(service: &Service, status: &Status) -> shown::Store {
    let mut db_conf =
        shown::DatabaseSettings { fk_constraints: status.database.foreign_keys, other: Map::new() };
    if !rq_node::extensions().is_empty() {
        db_conf.other.insert("extensions".to_owned(), json!(rq_node::extensions()));
    }
    let mut other = keys(store_details(service, status));
    if status.settings.leader_priority > 0 {
        other.insert("leader_priority".to_owned(), json!(status.settings.leader_priority));
    }
    if let Some(path) = &status.replaced_database {
        other.insert("replaced_database".to_owned(), json!(path.display().to_string()));
    }
    let details: Vec<_> = status.impairments.iter().map(impairment::details).collect();
    other.insert(rq_health::Impairment::STATUS_KEY.to_owned(), json!(details));
    other.insert(rq_api::disk::STATUS_KEY.to_owned(), json!(super::disk::status(status)));
    shown::Store {
        open: json!({}),
        node_id: status.node_id.clone(),
        cluster_id: service.slot.get().and_then(Node::cluster_id),
        ready: Some(status.ready),
        operational: Some(status.operational),
        impairments: status.impairments.iter().map(impairment::message).collect(),
        dir_free: status.free_bytes,
        raft: raft(status, service.options.cluster.compress),
        sqlite3: sqlite(status),
        db_conf,
        other,
    }
}

fn store_details(service: &Service, status: &Status) -> Value {
    let cluster = &service.options.cluster;
    let (raft, database, settings) = (&status.raft, &status.database, &status.settings);
    let bytes = database.file_bytes + database.wal_bytes + raft.log_bytes;
    let sends_changes = service.slot.changes().is_some();
    json!({
        "transfers": status.transfers.iter().map(transfer).collect::<Vec<_>>(),
        "addr": status.member.raft_addr,
        "dir": status.directory.display().to_string(),
        "dir_size": bytes,
        "dir_size_friendly": friendly(bytes),
        "leader": {
            "node_id": status.leader.as_ref().map_or("", |leader| leader.id.as_str()),
            "addr": status.leader.as_ref().map_or("", |leader| leader.raft_addr.as_str()),
        },
        "nodes": status.members.iter().map(server).collect::<Vec<_>>(),
        "quorum": quorum(service),
        "fsm_index": raft.applied_index,
        "fsm_term": raft.applied_term,
        "fsm_update_time": time(raft.applied_at_ms),
        "db_applied_index": raft.applied_index,
        "last_change_index": service.slot.get().map(Node::last_change),
        "strong_read_term": raft.term,
        "leader_appended_at_time": time(raft.applied_at_ms),
        "apply_timeout": duration(settings.apply_timeout),
        "heartbeat_timeout": duration(settings.heartbeat_timeout),
        "election_timeout": duration(settings.election_timeout),
        "commit_timeout": duration(settings.commit_timeout),
        "snapshot_threshold": settings.snapshot_threshold,
        "snapshot_interval": duration(settings.snapshot_interval),
        "snapshot_cas": {},
        "snapshot_store": {
            "dir": status.directory.display().to_string(),
            "dir_size": database.file_bytes,
            "snapshots": snapshots(status),
        },
        "reap_timeout": duration(cluster.reap_voters_after),
        "reap_read_only_timeout": duration(cluster.reap_replicas_after),
        "no_freelist_sync": false,
        "trailing_logs": settings.trailing_logs,
        "request_marshaler": {
            "compression_size": 0,
            "compression_batch": 0,
            "force_compression": false,
        },
        "observer": { "observed": 0, "dropped": 0 },
        "cdc": { "enabled": sends_changes, "registered": sends_changes },
        "auto_vacuum": auto_vacuum(settings.auto_vacuum_interval),
        "auto_optimize": auto_vacuum(settings.auto_optimize_interval),
    })
}

/// The one "snapshot" there is: the point up to which the state machine is durable.
fn snapshots(status: &Status) -> Vec<String> {
    let raft = &status.raft;
    if raft.snapshot_index == 0 {
        return Vec::new();
    }
    vec![format!("{}-{}", raft.snapshot_term, raft.snapshot_index)]
}

fn auto_vacuum(interval: Duration) -> Value {
    if interval.is_zero() { json!({}) } else { json!({ "interval": duration(interval) }) }
}

fn server(member: &Member) -> Value {
    json!({
        "id": member.id,
        "addr": member.raft_addr,
        "suffrage": if member.voter { "voter" } else { "nonvoter" },
    })
}

/// The status of a snapshot transfer to or from another node.
fn transfer(transfer: &TransferStatus) -> Value {
    json!({
        "to": transfer.to,
        "index": transfer.index,
        "round": transfer.round,
        "page_count": transfer.page_count,
        "pages_compared": transfer.pages_compared,
        "pages_sent": transfer.pages_sent,
        "bytes_sent": transfer.bytes_sent,
        "installing": transfer.installing,
    })
}

/// The warning of a node that was removed from its cluster.
pub(crate) fn removal_warning(at_ms: i64) -> String {
    Removal { time: &time(at_ms) }.to_string()
}

/// The voters, and which of them were reachable at the last probe. Contacts no node while there is a leader.
fn quorum(service: &Service) -> Value {
    let Some(node) = service.slot.get() else { return Value::Null };
    let status = service.quorum.status(node, node.leader().is_none());
    json!({
        "voters": status.voters,
        "reachable": status.reachable,
        "needed": status.needed,
        "last_contact": status.last_contact.map_or_else(|| "never".to_owned(), duration),
    })
}

fn raft(status: &Status, compress: bool) -> shown::Raft {
    let (raft, settings) = (&status.raft, &status.settings);
    let configuration: Vec<String> = status.members.iter().map(configured).collect();
    let state = match status.role {
        Role::Leader => "Leader",
        Role::Follower => "Follower",
        Role::Candidate => "Candidate",
        Role::Shutdown => "Shutdown",
    };
    let other = keys(json!({
        "last_log_index": raft.last_log_index,
        "last_log_term": raft.last_log_term,
        "first_log_index": raft.first_log_index,
        "commit_index": raft.commit_index,
        "fsm_pending": raft.commit_index.saturating_sub(raft.applied_index),
        "last_snapshot_index": raft.snapshot_index,
        "last_snapshot_term": raft.snapshot_term,
        "last_contact": match raft.last_contact {
            None => json!("never"),
            Some(Duration::ZERO) => json!(0),
            Some(elapsed) => json!(duration(elapsed)),
        },
        "num_peers": raft.peers,
        "latest_configuration": format!("[{}]", configuration.join(" ")),
        "latest_configuration_index": raft.membership_index,
        "protocol_version": 3,
        "protocol_version_min": 0,
        "protocol_version_max": 3,
        "snapshot_version_min": 0,
        "snapshot_version_max": 1,
        "voter": raft.voter,
        "raft_id": raft.raft_id,
        "log_size": raft.log_bytes,
        "log_size_friendly": friendly(raft.log_bytes),
        "log_segments": raft.log_segments,
        "bolt": {},
        "transport": {
            "command_commit_index": raft.commit_index,
            "leader_commit_index": raft.commit_index,
            "compress_snap": compress,
        },
        "config": {
            "LocalID": status.node_id,
            "HeartbeatTimeout": nanoseconds(settings.heartbeat_timeout),
            "ElectionTimeout": nanoseconds(settings.election_timeout),
            "CommitTimeout": nanoseconds(settings.commit_timeout),
            "LeaderLeaseTimeout": nanoseconds(settings.lease_timeout),
            "SnapshotInterval": nanoseconds(settings.snapshot_interval),
            "SnapshotThreshold": settings.snapshot_threshold,
            "TrailingLogs": settings.trailing_logs,
        },
    }));
    shown::Raft {
        state: state.to_owned(),
        term: raft.term,
        applied_index: raft.applied_index,
        other,
    }
}

fn configured(member: &Member) -> String {
    let suffrage = if member.voter { "Voter" } else { "Nonvoter" };
    format!("{{Suffrage:{suffrage} ID:{} Address:{}}}", member.id, member.raft_addr)
}

fn sqlite(status: &Status) -> shown::Sqlite {
    let database = &status.database;
    let pages = database.page_count.saturating_mul(database.page_size);
    let path = database.path.display().to_string();
    let other = keys(json!({
        "version": database.sqlite_version,
        "rw_dsn": format!("file:{path}?mode=rwc"),
        "ro_dsn": format!("file:{path}?mode=ro"),
        "path": path,
        "size": database.file_bytes,
        "wal_size": database.wal_bytes,
        "db_size_friendly": friendly(pages),
        "last_modified": time(database.modified_at_ms),
        "compile_options": database.compile_options,
        "extensions": rq_node::extensions(),
        "mem_stats": {
            "page_count": database.page_count,
            "page_size": database.page_size,
            "max_page_count": database.max_page_count,
            "freelist_count": database.freelist_count,
            "cache_size": database.cache_pages,
            "hard_heap_limit": 0,
            "soft_heap_limit": 0,
        },
        "pragmas": { "rw": pragmas(status, true), "ro": pragmas(status, false) },
        "conn_pool_stats": { "rw": pool(1, 1, 0), "ro": pool(
            database.readers_max,
            database.readers_open,
            database.readers_busy,
        ) },
        "transaction": { "rw": false, "ro": false },
    }));
    shown::Sqlite { db_size: pages, other }
}

/// The pragmas of the read connections or of the write connection, which differs in `synchronous`.
fn pragmas(status: &Status, writes: bool) -> Value {
    let settings = status.database.reader_settings.iter();
    let settings = settings.map(|(name, value)| match *name {
        "synchronous" if writes => (*name, "1"),
        name => (name, value.as_str()),
    });
    json!(settings.collect::<BTreeMap<_, _>>())
}

fn pool(max: u64, open: u64, busy: u64) -> Value {
    json!({
        "max_open_connections": max,
        "open_connections": open,
        "in_use": busy,
        "idle": open.saturating_sub(busy),
        "wait_count": 0,
        "wait_duration": 0,
        "max_idle_closed": 0,
        "max_idle_time_closed": 0,
        "max_lifetime_closed": 0,
    })
}

fn duration(duration: Duration) -> String {
    GoDuration::from(duration).to_string()
}

fn nanoseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

/// A time in milliseconds since 1970, by RFC 3339; Go's zero time for none.
fn time(milliseconds: i64) -> String {
    match Timestamp::from_millisecond(milliseconds) {
        Ok(time) if milliseconds != 0 => time.to_string(),
        Ok(_) | Err(_) => "0001-01-01T00:00:00Z".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_before_the_first_entry_are_zero() {
        assert_eq!(time(0), "0001-01-01T00:00:00Z");
        assert_eq!(time(1_577_934_245_123), "2020-01-02T03:04:05.123Z");
    }
}
