//! Converts the flags about joining a cluster and connecting to other nodes to typed settings.

use std::{path::PathBuf, time::Duration};

use rq_discovery::Mode;
use rq_security::{
    ClientCertificates, ClientTlsOptions, PairFiles, ServerCertificates, ServerTlsOptions,
};

use crate::{
    cli::{Cli, InternodeFlags},
    config::{ConfigError, given, non_negative},
    goflag::GoDuration,
};

/// How this node joins or forms a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Forming {
    /// Bootstraps a single-node cluster, unless the node already belongs to a cluster.
    Alone,
    /// Joins through one of the addresses.
    Join {
        /// Internode addresses, at least one.
        addresses: Vec<String>,
        /// How many times the addresses are tried; with zero, joining fails immediately.
        attempts: u64,
        /// The delay between attempts.
        interval: Duration,
    },
    /// Joins an existing cluster, or bootstraps one together with other nodes.
    Together {
        /// Internode addresses, at least one.
        addresses: Vec<String>,
        /// How many voters bootstrap the cluster.
        expect: usize,
        /// The timeout for joining or bootstrapping.
        timeout: Duration,
    },
    /// As [`Self::Together`], with nodes that are discovered.
    Discovered {
        /// The discovery mechanism.
        mode: Mode,
        /// The key prefix in Consul or etcd.
        key: String,
        /// The discovery configuration: the path of a JSON file, or inline JSON. Not read yet.
        config: String,
        /// How many voters bootstrap a cluster; with 0 this node only joins.
        expect: usize,
        /// The timeout for joining or bootstrapping.
        timeout: Duration,
    },
}

/// The user as whom this node joins and leaves.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct JoinAs {
    /// A user of the credentials file; `None` is anonymous.
    pub username: Option<String>,
    /// The file that holds the user's password; needed if the credentials file holds only its hash.
    pub password_file: Option<PathBuf>,
}

/// The node's cluster settings.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of its own")]
pub struct ClusterConfig {
    /// How the node joins or forms its cluster.
    pub forming: Forming,
    /// The user as whom it does so.
    pub join_as: JoinAs,
    /// Whether the node is a read replica.
    pub replica: bool,
    /// The leadership priority.
    pub leader_priority: u64,
    /// How long a voter may be unreachable before the leader removes it; `None` means forever.
    pub reap_voters_after: Option<Duration>,
    /// How long a read replica may be unreachable before the leader removes it; `None` means forever.
    pub reap_replicas_after: Option<Duration>,
    /// Whether leadership is transferred before the node stops.
    pub step_down_at_shutdown: bool,
    /// Whether the node leaves the cluster when it stops.
    pub leave_at_shutdown: bool,
    /// Whether a leader shuts down Raft when it is removed.
    pub stop_when_removed: bool,
}

/// Connections between nodes.
#[derive(Clone, Debug)]
pub struct InternodeConfig {
    /// How long another node may take to accept a connection, TLS included.
    pub connect_timeout: Duration,
    /// The TLS files; `None` uses plain TCP.
    pub tls: Option<InternodeTls>,
    /// The file with the cluster secret; `None` requires no secret.
    pub secret: Option<PathBuf>,
    /// Whether peers without the secret are accepted and called too.
    pub is_secret_optional: bool,
    /// Whether snapshots are sent compressed.
    pub compress: bool,
}

/// The TLS settings for connections between nodes.
#[derive(Clone, Debug)]
pub struct InternodeTls {
    /// For incoming connections.
    pub server: ServerTlsOptions,
    /// For outgoing connections.
    pub client: ClientTlsOptions,
}

impl ClusterConfig {
    /// Converts the flags. Conflicts between them have already been rejected.
    pub(crate) fn check(cli: &Cli) -> Result<Self, ConfigError> {
        let reap = |timeout: Option<GoDuration>| timeout.and_then(GoDuration::to_std);
        Ok(Self {
            forming: forming(cli)?,
            join_as: join_as(cli)?,
            replica: cli.cluster.raft_non_voter.0,
            leader_priority: cli.cluster.raft_leader_priority,
            reap_voters_after: reap(cli.raft.raft_reap_node_timeout),
            reap_replicas_after: reap(cli.raft.raft_reap_read_only_node_timeout),
            step_down_at_shutdown: cli.raft.raft_shutdown_stepdown.0,
            leave_at_shutdown: cli.raft.raft_cluster_remove_shutdown.0,
            stop_when_removed: cli.raft.raft_remove_shutdown.0,
        })
    }
}

impl InternodeConfig {
    /// Converts the flags.
    pub(crate) fn check(cli: &Cli) -> Result<Self, ConfigError> {
        let flags = &cli.internode;
        Ok(Self {
            connect_timeout: non_negative(
                "cluster-connect-timeout",
                flags.cluster_connect_timeout,
            )?,
            tls: tls(flags)?,
            secret: given(&cli.own.cluster_secret_file).map(PathBuf::from),
            is_secret_optional: cli.variables.allows_open_raft,
            compress: flags.compress_snap_transport.0,
        })
    }
}

/// Warns about a flag that has no effect without another one.
pub(crate) fn warnings(cli: &Cli) -> Vec<String> {
    let flags = &cli.internode;
    if flags.node_no_verify.0 && flags.node_cert.is_empty() {
        let warning = "-node-no-verify has no effect without -node-cert and -node-key: nodes connect without TLS";
        return vec![warning.to_owned()];
    }
    Vec::new()
}

/// Splits the value of `-join`. Spaces around an address are ignored.
pub(super) fn join_addresses(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim)
}

fn forming(cli: &Cli) -> Result<Forming, ConfigError> {
    let flags = &cli.cluster;
    let timeout = || non_negative("bootstrap-expect-timeout", flags.bootstrap_expect_timeout);
    if let Ok(mode) = flags.disco_mode.parse() {
        let is_store = matches!(mode, Mode::ConsulKv | Mode::EtcdKv);
        return Ok(Forming::Discovered {
            mode,
            key: flags.disco_key.clone(),
            config: flags.disco_config.clone(),
            expect: match usize::try_from(flags.bootstrap_expect) {
                // The first node to write the key bootstraps the cluster alone.
                _ if is_store => usize::from(!flags.raft_non_voter.0),
                expect => expect.unwrap_or_default(),
            },
            timeout: if is_store { Duration::MAX } else { timeout()? },
        });
    }
    let Some(list) = given(&flags.join) else { return Ok(Forming::Alone) };
    let addresses = join_addresses(&list).map(str::to_owned).collect();
    Ok(match usize::try_from(flags.bootstrap_expect) {
        Ok(expect) if expect > 0 => Forming::Together { addresses, expect, timeout: timeout()? },
        Ok(_) | Err(_) => Forming::Join {
            addresses,
            attempts: u64::try_from(flags.join_attempts).unwrap_or_default(),
            interval: non_negative("join-interval", flags.join_interval)?,
        },
    })
}

fn join_as(cli: &Cli) -> Result<JoinAs, ConfigError> {
    let username = given(&cli.cluster.join_as);
    let password_file = given(&cli.own.join_as_password_file).map(PathBuf::from);
    if password_file.is_some() && username.is_none() {
        return Err(ConfigError::fatal("-join-as-password-file requires -join-as"));
    }
    Ok(JoinAs { username, password_file })
}

fn tls(flags: &InternodeFlags) -> Result<Option<InternodeTls>, ConfigError> {
    let path = |text: &str| given(text).map(PathBuf::from);
    let authority = path(&flags.node_ca_cert);
    let (Some(certificate), Some(key)) = (path(&flags.node_cert), path(&flags.node_key)) else {
        if authority.is_some() {
            return Err(ConfigError::Logged(
                "failed to create cluster client: -node-ca-cert requires -node-cert and -node-key"
                    .to_owned(),
            ));
        }
        return Ok(None);
    };
    let clients = if flags.node_verify_client.0 {
        ClientCertificates::Required {
            authority: authority.clone(),
            common_name: given(&flags.node_verify_common_name),
        }
    } else {
        ClientCertificates::NotAsked
    };
    let servers = if flags.node_no_verify.0 {
        ServerCertificates::Unverified
    } else {
        ServerCertificates::Verified { authority, name: given(&flags.node_verify_server_name) }
    };
    let pair = PairFiles { certificate: certificate.clone(), key: key.clone() };
    Ok(Some(InternodeTls {
        server: ServerTlsOptions { certificate, key, clients },
        client: ClientTlsOptions { pair: Some(pair), servers },
    }))
}
