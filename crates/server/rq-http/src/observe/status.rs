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
    messages::Removal,
    status::{self as shown, VERIFIES_CLIENTS, friendly_bytes as friendly},
};
use rq_health::{
    Tone,
    details::{MemberResponse, Survey, merge},
    warnings::{ReportedWarning, Warning},
};
use rq_node::{Member, Node, Role, Status};
use rq_security::{ClientCertificates, Credentials, ServerTls};
use serde_json::{Map, Value, json};

use crate::{
    observe::{
        details::{self, duration, time},
        impairment, process,
    },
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
    let mut document = document(call.service);
    if let Some(node) = call.service.slot.get().filter(|_| params.members) {
        let survey = survey(node, &document, call.credentials(), call.timeout()).await;
        merge(&mut document, json!(survey));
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
    let survey = survey(node, &document(service), credentials, timeout).await;
    let verdict = survey.verdict.ok_or("the members cannot be contacted")?;
    match verdict.problems.first() {
        _ if verdict.tone == Tone::Good => Ok(()),
        Some(problem) => Err(problem.what.clone()),
        None => Err(verdict.state),
    }
}

/// Requests the status of all members, and judges the cluster. `own` is the status of this node.
async fn survey(
    node: &Node,
    own: &Value,
    credentials: Option<Credentials>,
    timeout: Duration,
) -> Survey {
    let (members, contacts) = tokio::join!(
        member_statuses(node, own, credentials.as_ref(), timeout),
        node.contact_members(timeout, 0)
    );
    let verdict =
        contacts.ok().map(|contacts| super::verdict::verdict(node.id(), contacts, own, &members));
    Survey { members, verdict }
}

/// Lets the other members request this node's status.
pub(crate) fn share(service: &Arc<Service>, node: &Node) {
    // A weak reference avoids a cycle, because the service owns the node.
    let service = Arc::downgrade(service);
    node.share_status(move || {
        let service = service.upgrade()?;
        Some(Bytes::from(document(&service).to_string()))
    });
}

/// For each member's node ID, its `status`, or the `error` of requesting it. `own` is the status of this node.
async fn member_statuses(
    node: &Node,
    own: &Value,
    credentials: Option<&Credentials>,
    timeout: Duration,
) -> BTreeMap<String, MemberResponse> {
    let requests = node.members().into_iter().map(|member| async move {
        if member.id == node.id() {
            return (member.id, MemberResponse::Status(own.clone()));
        }
        let response = node.member_status(&member, credentials.cloned(), timeout).await;
        let entry = match response.map(|bytes| serde_json::from_slice::<Value>(&bytes)) {
            Ok(Ok(status)) => MemberResponse::Status(status),
            Ok(Err(error)) => MemberResponse::Error(format!("malformed status: {error}")),
            Err(error) => MemberResponse::Error(error.to_string()),
        };
        (member.id, entry)
    });
    join_all(requests).await.into_iter().collect()
}

/// The whole document. What programs act on is serialized from the types through which they read it.
fn document(service: &Service) -> Value {
    let status = service.slot.get().map(Node::status);
    let (http_warnings, http_kinds) = ReportedWarning::split(warnings(service));
    let (mux_warnings, mux_kinds) = ReportedWarning::split(
        status.as_ref().map(|status| mux_warnings(service, status)).unwrap_or_default(),
    );

    let mut document = json!(public_status(service, status.as_ref(), http_warnings, mux_warnings));
    merge(&mut document, json!(details::describe(service, status.as_ref(), http_kinds, mux_kinds)));
    document
}

/// The keys of the client's API, and those that only people read.
fn public_status(
    service: &Service,
    status: Option<&Status>,
    http_warnings: Vec<String>,
    mux_warnings: Vec<String>,
) -> shown::Status {
    let slot = &service.slot;
    let mut other = keys(json!({
        "os": process::os(),
        "runtime": process::runtime(&service.options.build.toolchain),
    }));
    other.extend(keys(match status {
        None => json!({ "store": { "open": false } }),
        Some(status) => {
            json!({ "cluster": cluster(service, status), "network": process::network() })
        }
    }));

    other.extend(slot.collector().map(|collector| ("otlp_metrics".to_owned(), collector)));
    shown::Status {
        build: build(service),
        node: node(service),
        http: http(service, status, http_warnings),
        mux: status.map(|status| mux(service, status, mux_warnings)),
        store: status.map(|status| store(service, status)),
        extensions: status.map(extensions),
        auto_backups: slot.backups().map(|backups| shown::read(backups.status)),
        archive: slot.archive(),
        followed_archive: slot.followed_archive(),
        cdc: slot.changes().map(|changes| changes.status),
        other,
    }
}

/// The entries of a JSON object, for the `other` field of a status section.
fn keys(object: Value) -> Map<String, Value> {
    if let Value::Object(keys) = object { keys } else { Map::new() }
}

fn extensions(status: &Status) -> shown::Extensions {
    let names: Vec<_> = rq_node::extensions().iter().map(ToString::to_string).collect();
    let directory = status.database.path.with_file_name("extensions");
    let directory = if names.is_empty() { String::new() } else { directory.display().to_string() };
    shown::Extensions { names, other: keys(json!({ "dir": directory })) }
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
        "current_time": Timestamp::now().to_string(),
    }));
    shown::Process { uptime: duration(service.started.elapsed()), other }
}

fn http(service: &Service, status: Option<&Status>, warnings: Vec<String>) -> shown::Http {
    let options = &service.options;
    let queue = &options.queue;
    let mut other = keys(json!({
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
    shown::Http {
        auth: if options.users.is_restricted() { "enabled" } else { "disabled" }.to_owned(),
        tls: tls(service),
        warnings,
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
            let mut tls = files(server);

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

fn mux(service: &Service, status: &Status, warnings: Vec<String>) -> shown::Mux {
    let cluster = &service.options.cluster;
    let mut other = keys(json!({
        "addr": status.member.raft_addr,
        "timeout": duration(cluster.connect_timeout),
        "handlers": {},
    }));
    if cluster.tls.is_none() {
        other.insert("tls".to_owned(), json!("disabled"));
    }
    let tls = cluster.tls.as_deref().map(files);
    shown::Mux { tls, secret: cluster.secret, warnings, other }
}

fn mux_warnings(service: &Service, status: &Status) -> Vec<ReportedWarning> {
    let cluster = &service.options.cluster;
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
    warnings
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
    shown::Store {
        open: json!(true),
        node_id: status.node_id.clone(),
        cluster_id: service.slot.get().and_then(Node::cluster_id),
        ready: Some(status.ready),
        operational: Some(status.operational),
        impairments: status.impairments.iter().map(impairment::message).collect(),
        dir_free: status.free_bytes,
        raft: raft(status, service.options.cluster.compress),
        sqlite3: sqlite(status),
        db_conf,
        other: keys(informational_store_keys(service, status)),
    }
}

/// The keys of `store` that only people read.
fn informational_store_keys(service: &Service, status: &Status) -> Value {
    let (raft, database, settings) = (&status.raft, &status.database, &status.settings);
    let bytes = database.file_bytes + database.wal_bytes + raft.log_bytes;
    let sends_changes = service.slot.changes().is_some();
    json!({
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
        "db_applied_index": raft.applied_index,
        "strong_read_term": raft.term,
        "leader_appended_at_time": time(raft.applied_at_ms),
        "apply_timeout": duration(settings.apply_timeout),
        "commit_timeout": duration(settings.commit_timeout),
        "snapshot_threshold": settings.snapshot_threshold,
        "snapshot_interval": duration(settings.snapshot_interval),
        "snapshot_cas": {},
        "snapshot_store": {
            "dir": status.directory.display().to_string(),
            "dir_size": database.file_bytes,
            "snapshots": snapshots(status),
        },
        "no_freelist_sync": false,
        "trailing_logs": settings.trailing_logs,
        "request_marshaler": {
            "compression_size": 0,
            "compression_batch": 0,
            "force_compression": false,
        },
        "observer": { "observed": 0, "dropped": 0 },
        "cdc": { "registered": sends_changes },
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

fn server(member: &Member) -> Value {
    json!({
        "id": member.id,
        "addr": member.raft_addr,
        "suffrage": if member.voter { "voter" } else { "nonvoter" },
    })
}

/// The warning of a node that was removed from its cluster.
pub(crate) fn removal_warning(at_ms: i64) -> String {
    Removal { time: &time(at_ms).to_string() }.to_string()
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
            "max_page_count": database.max_page_count,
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

fn nanoseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}
