//! `-check`: reads every file that a start would read, without leaving anything behind or using the network.

use rq_backup::BackupConfig;
use rq_cdc::Sender;
use rq_discovery::DiscoverySource;
use rq_otlp::{Collector, NodeIdentity};
use rq_security::{ClusterSecret, ServerTls};

use super::{backups, changes, cluster, discovery, extensions, restore, restore_point};
use crate::config::{Config, Forming, HostPort};

/// Returns all errors that would prevent the start of a new node, and logs the warnings.
pub(crate) fn errors(config: &Config) -> Vec<String> {
    // Some clients can be created only inside a runtime.
    let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => return vec![format!("cannot start threads: {error}")],
    };
    // The calls of an archive must not run inside a runtime.
    let rebuild = restore_point::check(config);
    let _entered = runtime.enter();
    for warning in &config.warnings {
        tracing::warn!("{warning}");
    }
    let checked = [
        own_addresses(config),
        join_addresses(config),
        super::zone::check(),
        users(config),
        https(config),
        internode(config),
        secret(config),
        backups_and_retention(config),
        archive_directory(config),
        rebuild,
        restore::read(config).map(drop),
        // This follows all settings that open a store.
        rq_blob::check_ssh_files(),
        peer_discovery(config),
        change_data_capture(config),
        metrics(config),
        extensions::check(config),
        rq_node::check_foreign_data(&config.data_directory).map_err(|error| error.to_string()),
        rq_node::check_peers_file(&config.data_directory).map_err(|error| error.to_string()),
    ];
    let errors = checked.into_iter().filter_map(Result::err);
    config.refusals.iter().cloned().chain(errors).collect()
}

/// Checks what can be known about the node's addresses without binding or resolving them.
fn own_addresses(config: &Config) -> Result<(), String> {
    // A node starts with any advertised address, but cannot join others that fail to reach it.
    let joins = config.cluster.forming != Forming::Alone;
    for (flag, address, is_needed) in [
        ("http-addr", &config.http.bind, true),
        ("raft-addr", &config.raft_bind, true),
        ("raft-adv-addr", &config.raft_advertised, joins),
        ("http-adv-addr", &config.http.advertised, false),
    ] {
        match describe_defect(flag, address) {
            Some(problem) if is_needed => return Err(problem),
            Some(problem) => tracing::warn!("{problem}"),
            None => {}
        }
    }

    let http = &config.http.bind;
    if http.as_str().starts_with('[') && !http.host().contains(':') {
        return Err(format!(
            "-http-addr: only an IPv6 address has brackets; remove them from {http}"
        ));
    }
    if http.overlaps(&config.raft_bind) {
        let port = config.raft_bind.port();
        return Err(format!("-http-addr and -raft-addr both use port {port}; change one of them"));
    }
    Ok(())
}

/// A node can join as long as one of the addresses is valid.
fn join_addresses(config: &Config) -> Result<(), String> {
    let (Forming::Join { addresses, .. } | Forming::Together { addresses, .. }) =
        &config.cluster.forming
    else {
        return Ok(());
    };
    let parsed = addresses.iter().filter_map(|address| HostPort::parse(address));
    let problems: Vec<_> = parsed.filter_map(|address| describe_defect("join", &address)).collect();
    if problems.len() == addresses.len() {
        return Err(problems.join("\n"));
    }
    for problem in problems {
        tracing::warn!("{problem}");
    }
    Ok(())
}

fn describe_defect(flag: &str, address: &HostPort) -> Option<String> {
    let defect = address.defect()?;
    Some(format!("-{flag}: {:?} is not of the form HOST:PORT: {defect}", address.as_str()))
}

fn users(config: &Config) -> Result<(), String> {
    let users = super::users(config.credentials.as_deref())?;
    super::warn_if_open(config, &users);
    cluster::credentials(&config.cluster.join_as, &users).map(drop)
}

/// An ambiguous retention does not prevent a start, but must be corrected all the same.
fn backups_and_retention(config: &Config) -> Result<(), String> {
    let read = backups::read_with(config, |text, variable| BackupConfig::check(text, variable));
    let mut errors =
        backups::retention_problems(config, read.as_ref().ok().and_then(Option::as_ref));
    errors.extend(read.err());
    if errors.is_empty() { Ok(()) } else { Err(errors.join("\n")) }
}

/// Checks that an archive in a local directory could be written.
fn archive_directory(config: &Config) -> Result<(), String> {
    let location = config.archive.write.as_ref().map(ToString::to_string);
    let Some(directory) = location.filter(|location| location.starts_with('/')) else {
        return Ok(());
    };
    rq_blob::check_writable(directory.as_ref())
        .map_err(|error| format!("-archive: cannot write to {directory}: {error}"))
}

fn https(config: &Config) -> Result<(), String> {
    let opened = config.http.tls.clone().map(ServerTls::open).transpose();
    opened.map(drop).map_err(|error| format!("invalid files for HTTPS: {error}"))
}

fn internode(config: &Config) -> Result<(), String> {
    let Some(files) = &config.internode.tls else { return Ok(()) };
    let tls = cluster::open_tls(files)?;
    // Only a warning: a single node needs no valid certificate, and other nodes may trust other CAs.
    if let Some(reason) = tls.server.refusal_by_peers(&tls.client, config.raft_advertised.host()) {
        tracing::warn!("nodes with the same -node-ca-cert will refuse -node-cert: {reason}");
    }
    Ok(())
}

fn secret(config: &Config) -> Result<(), String> {
    let opened = config.internode.secret.as_deref().map(ClusterSecret::open).transpose();
    opened.map(drop).map_err(|error| format!("failed to read the cluster secret: {error}"))
}

fn peer_discovery(config: &Config) -> Result<(), String> {
    match discovery::read(config)?.as_deref() {
        Some(DiscoverySource::Key(key)) => key.check_files(),
        Some(DiscoverySource::Dns(_)) | None => Ok(()),
    }
}

fn change_data_capture(config: &Config) -> Result<(), String> {
    let sender = changes::read(config)?.map(|push| Sender::new(push, "")).transpose();
    sender.map(drop).map_err(|error| format!("failed to create CDC Service: {error}"))
}

fn metrics(config: &Config) -> Result<(), String> {
    let Some(metrics) = &config.metrics else { return Ok(()) };
    let (version, node_id) = (String::new(), String::new());
    let identity = NodeIdentity { version, node_id, started: jiff::Timestamp::now() };
    let collector = Collector::new(&metrics.endpoint, metrics.tls.as_ref(), identity);
    collector.map(drop).map_err(|error| format!("failed to start OTLP metrics: {error}"))
}
