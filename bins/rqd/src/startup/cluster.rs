//! Connects this node to its cluster: opens the internode port, joins or forms a cluster, transfers leadership, leaves.

use std::{path::Path, sync::Arc, time::Duration};

use futures_util::future::join_all;
use rq_discovery::DiscoverySource;
use rq_node::{
    Formation, Node, Route,
    internode::{TcpNetwork, TcpOptions, TcpTls},
};
use rq_security::{
    ClientCertificates, ClientTls, ClusterSecret, Credentials, ServerTls, StoredPassword, Users,
};
use tokio::time::{Instant, sleep, timeout};

use super::{discovery::PeerFinder, probe, signals::Signals};
use crate::config::{Config, Forming, InternodeTls, JoinAs};

/// How long start-up waits for a leader before it reports the node as available. An election of a single node takes
/// milliseconds.
const FIRST_LEADER_TIMEOUT: Duration = Duration::from_secs(2);
/// The timeout for transferring leadership at shutdown.
const TRANSFER_TIMEOUT: Duration = Duration::from_millis(1500);
/// How many times a node tries to leave its cluster.
const LEAVE_ATTEMPTS: usize = 5;
/// The delay between attempts to leave.
const LEAVE_INTERVAL: Duration = Duration::from_millis(250);
/// The timeout of one attempt to leave.
const LEAVE_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(5);
/// The total timeout for leaving, by which the shutdown deadline is extended.
pub(crate) const LEAVE_TIMEOUT: Duration = Duration::from_secs(9);
/// How long to wait for a node before probing its address for HTTP.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
/// The largest password file that is read, in bytes.
const PASSWORD_BYTES_MAX: usize = 64 * 1024;

/// The bound internode port.
pub(crate) struct Internode {
    /// The listener and its connections.
    pub(crate) network: Arc<TcpNetwork>,
    /// Its certificates, if it uses TLS.
    pub(crate) tls: Option<Arc<ServerTls>>,
}

/// Opens the internode port. Until the store is open, callers are told to retry.
///
/// # Errors
/// A message that names the invalid file or address.
pub(crate) async fn listen(config: &Config) -> Result<Internode, String> {
    let internode = &config.internode;
    let tls = internode.tls.as_ref().map(open_tls).transpose()?;
    let secret = match &internode.secret {
        Some(path) => Some(Arc::new(
            ClusterSecret::open(path)
                .map_err(|error| format!("failed to read the cluster secret: {error}"))?,
        )),
        None => None,
    };
    let certificates = tls.as_ref().map(|tls| Arc::clone(&tls.server));
    let options = TcpOptions {
        tls,
        secret,
        is_secret_optional: internode.is_secret_optional,
        connect_timeout: internode.connect_timeout,
    };
    let network = TcpNetwork::bind(&config.raft_bind.to_bind(), options)
        .await
        .map_err(|error| format!("failed to listen on {}: {error}", config.raft_bind))?;
    tracing::info!(
        component = "mux",
        "{}mux serving on {}, advertising {}",
        if internode.tls.is_some() { "TLS " } else { "" },
        network.local_addr(),
        config.raft_advertised
    );
    let is_open = !network.local_addr().ip().is_loopback();
    let verifies_clients = internode
        .tls
        .as_ref()
        .is_some_and(|files| matches!(files.server.clients, ClientCertificates::Required { .. }));
    if is_open && !verifies_clients && internode.secret.is_none() {
        tracing::warn!(
            component = "mux",
            "everybody who can reach {} can impersonate a node of the cluster: use -node-cert with \
             -node-verify-client, or -cluster-secret-file",
            network.local_addr()
        );
    }
    Ok(Internode { network, tls: certificates })
}

pub(super) fn open_tls(files: &InternodeTls) -> Result<TcpTls, String> {
    let server = ServerTls::open(files.server.clone())
        .map_err(|error| format!("failed to start node mux: {error}"))?;
    let client = ClientTls::open(files.client.clone())
        .map_err(|error| format!("failed to create Raft dialer: {error}"))?;
    let (authority, mutual) = match &files.server.clients {
        ClientCertificates::NotAsked => (None, "mutual TLS disabled".to_owned()),
        ClientCertificates::Required { authority, common_name } => {
            let name = common_name
                .as_ref()
                .map(|name| format!(", required peer common name {name:?}"))
                .unwrap_or_default();
            (authority.as_ref(), format!("mutual TLS enabled{name}"))
        }
    };
    let authority =
        authority.map(|path| format!(", CA cert {}", path.display())).unwrap_or_default();
    tracing::info!(
        "enabling node-to-node encryption with cert: {}, key: {}{authority}, {mutual}",
        files.server.certificate.display(),
        files.server.key.display(),
    );
    Ok(TcpTls { server: Arc::new(server), client: Arc::new(client) })
}

/// Joins or forms the cluster while the API is already serving. `source` discovers the peers, if configured.
///
/// # Errors
/// A message for the operator, also if a signal arrived first.
pub(crate) async fn form(
    node: &Node,
    config: &Config,
    forming_as: &Forming,
    source: Option<&Arc<DiscoverySource>>,
    users: &Users,
    signals: &mut Signals,
) -> Result<(), String> {
    let forming = async {
        let credentials = credentials(&config.cluster.join_as, users)?;
        check_addresses(node, config).await?;
        let finder = |expect| {
            let source = source.expect("discovery is configured, so its source was read");
            PeerFinder::new(source, config, node, expect)
        };
        node.form(&formation(forming_as, credentials, finder)).await?;
        // Continue after a timeout too: the node can serve requests that need no leader.
        drop(timeout(FIRST_LEADER_TIMEOUT, node.leader_known()).await);
        Ok(())
    };
    let formed = tokio::select! {
        formed = forming => formed,
        () = signals.first() => match forming_as {
            // A removed node has no cluster to wait for.
            _ if node.removed_at_ms().is_some() => return Ok(()),
            Forming::Alone => return Ok(()),
            // A member waits for the others, as it does without these flags.
            _ if !node.members().is_empty() => return Ok(()),
            Forming::Together { .. } | Forming::Discovered { .. } => {
                Err("boot canceled".to_owned())
            }
            Forming::Join { .. } => {
                Err("failed to join cluster: join operation canceled".to_owned())
            }
        },
    };
    formed.map_err(|reason| format!("clustering failure: {reason}"))
}

/// Rejects join addresses that serve HTTP. Addresses at which a node responds are not probed: that node would only log
/// an unknown client.
async fn check_addresses(node: &Node, config: &Config) -> Result<(), String> {
    let (Forming::Join { addresses, .. } | Forming::Together { addresses, .. }) =
        &config.cluster.forming
    else {
        return Ok(());
    };
    tracing::info!("checking that supplied join addresses don't serve HTTP(S)");
    let own = [config.raft_advertised.as_str(), config.raft_bind.as_str()];
    let others = addresses.iter().filter(|address| !own.contains(&address.as_str()));
    let probes = others.map(|address| async move {
        (!node.is_reachable(address, RESPONSE_TIMEOUT).await).then(|| address.clone())
    });
    let others: Vec<String> = join_all(probes).await.into_iter().flatten().collect();
    match probe::find_http(&others).await {
        Some(address) => {
            Err(format!("join address {address} appears to be serving HTTP when it should be Raft"))
        }
        None => Ok(()),
    }
}

fn formation(
    forming: &Forming,
    credentials: Option<Credentials>,
    finder: impl FnOnce(usize) -> PeerFinder,
) -> Formation {
    match forming.clone() {
        Forming::Alone => Formation::Alone,
        Forming::Join { addresses, attempts, interval } => {
            Formation::Join { addresses, attempts, interval, credentials }
        }
        Forming::Together { addresses, expect, timeout } => {
            Formation::Together { addresses, expect, timeout, credentials }
        }
        Forming::Discovered { expect, timeout, .. } => {
            let directory = finder(expect);
            let expect = directory.expect();
            Formation::Discovered { directory: Arc::new(directory), expect, timeout, credentials }
        }
    }
}

/// Returns the credentials that this node presents to others. An unknown user means anonymous, as in rqlite.
///
/// # Errors
/// Only the password's hash is known, or its file cannot be read.
pub(super) fn credentials(join_as: &JoinAs, users: &Users) -> Result<Option<Credentials>, String> {
    let Some(username) = &join_as.username else { return Ok(None) };
    if let Some(path) = &join_as.password_file {
        let password = read_password(path)?;
        return Ok(Credentials::new(username.as_str(), password));
    }
    match users.stored_password(username).map_err(|error| error.to_string())? {
        StoredPassword::Plain(credentials) => Ok(Some(credentials)),
        StoredPassword::Hashed => Err(format!(
            "the credentials file holds only a hash of the password of {username}: give the password \
             itself with -join-as-password-file"
        )),
        StoredPassword::NoUser => {
            tracing::warn!(
                "the user {username} of -join-as is not in the credentials file of this node: it \
                 connects to other nodes anonymously"
            );
            Ok(None)
        }
    }
}

fn read_password(path: &Path) -> Result<String, String> {
    let failed = |reason: &dyn std::fmt::Display| {
        format!("failed to read the password file {}: {reason}", path.display())
    };
    let bytes = std::fs::read(path).map_err(|error| failed(&error))?;
    if bytes.len() > PASSWORD_BYTES_MAX {
        return Err(failed(&format!("it is larger than {} KiB", PASSWORD_BYTES_MAX >> 10)));
    }
    let text = rq_text::decode(&bytes).map_err(|error| failed(&error))?;
    let password = text.trim_end_matches(['\r', '\n']);
    if let Some(flaw) = rq_text::password_flaw(password) {
        tracing::warn!("{}: {flaw}", path.display());
    }
    Ok(password.to_owned())
}

/// Transfers leadership if this node is the leader and there is another voter, so that clients need not wait for an
/// election.
pub(crate) async fn step_down(node: &Node, config: &Config) {
    if !config.cluster.step_down_at_shutdown || !node.is_leader() {
        return;
    }
    let own = node.id();
    if !node.members().iter().any(|member| member.voter && member.id != own) {
        return;
    }
    tracing::info!(component = "store", "stepping down as Leader before shutdown");
    let route = Route { credentials: None, forward: false, timeout: TRANSFER_TIMEOUT, retries: 0 };
    match timeout(TRANSFER_TIMEOUT, node.step_down(None, &route)).await {
        Ok(Ok(_)) => {}
        Ok(Err(error)) => {
            tracing::warn!(component = "store", "leadership transfer failed: {error}");
        }
        Err(_elapsed) => tracing::warn!(component = "store", "leadership transfer timed out"),
    }
}

/// Leaves the cluster.
///
/// # Errors
/// The node could not leave, and is still a member.
pub(crate) async fn leave(node: &Node, config: &Config, users: &Users) -> Result<(), String> {
    let failed = |reason: String| format!("failed to remove this node from the cluster: {reason}");
    let credentials = credentials(&config.cluster.join_as, users).map_err(failed)?;
    let route = Route { credentials, forward: true, timeout: LEAVE_ATTEMPT_TIMEOUT, retries: 0 };
    let deadline = Instant::now() + LEAVE_TIMEOUT;
    let mut reason = String::new();
    for _ in 0..LEAVE_ATTEMPTS {
        match tokio::time::timeout_at(deadline, node.remove(node.id(), &route)).await {
            Ok(Ok(_)) => {
                tracing::info!(component = "cluster-remove", "this node has left the cluster");
                return Ok(());
            }
            Ok(Err(error)) => reason = error.to_string(),
            Err(_elapsed) => return Err(failed("timed out".to_owned())),
        }
        sleep(LEAVE_INTERVAL).await;
    }
    Err(failed(reason))
}
