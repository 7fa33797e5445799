//! The messages between the main process and the agent, as lines of JSON on two sockets.
//!
//! The agent's standard input carries transactions, and its standard output everything else. So a long transaction never
//! delays the renewal of a lease.

use std::{path::PathBuf, time::Duration};

use rq_client::{Credentials, TlsOptions};
use rq_supervisor::{Error, LeaseUpdate, PasswordSource, clock::BootTime, cluster::time_limits};
use serde::{Deserialize, Serialize};

/// The first message to an agent.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct AgentConfig {
    pub(crate) connection: ConnectionConfig,
    pub(crate) password_source: Option<PasswordSource>,
    /// The mount's random ID.
    pub(crate) mount: u64,
    /// The path of the database in the mount.
    pub(crate) database: PathBuf,
    pub(crate) cache: PathBuf,
    pub(crate) read_only: bool,
    pub(crate) stale_reads: bool,
    pub(crate) has_command: bool,
    pub(crate) exclusive: Option<Duration>,
    /// The cluster ID, once the file system is mounted.
    pub(crate) cluster: Option<String>,
}

/// [`rq_client::Options`] in a form that can be sent. It holds the password.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct ConnectionConfig {
    hosts: Vec<String>,
    credentials: Option<(String, String)>,
    authority: Option<PathBuf>,
    identity: Option<(PathBuf, PathBuf)>,
    server_name: Option<String>,
    insecure: bool,
    connect_timeout: Duration,
}

/// From the file server to the agent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum FileEvent {
    /// The file system is mounted.
    Mounted,
    /// An application wants to begin the write transaction with this ID.
    Begin(u64),
    /// The transaction has written all its frames.
    Commit(CommitFrame),
    /// The transaction is over, or has stopped waiting to begin.
    End,
    /// An application has found the WAL index inconsistent.
    Recover,
    /// Applications wait for a checkpoint, up to this ticket.
    Checkpoint(u64),
    /// Connections may have cached the pages of rejected writes, up to the one with this number.
    ResetCaches(u64),
    /// Applications can no longer read. The agent leaves the cluster and exits.
    Stop,
}

/// The last frame of a transaction. The WAL has its page, but not its header.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct CommitFrame {
    pub(crate) transaction: u64,
    /// The epoch of the exclusive lease under which the database was opened, or 0.
    pub(crate) epoch: u64,
    /// The number of the frame, from 1.
    pub(crate) frame: u32,
    /// The number of the frame's page.
    pub(crate) page: u32,
    /// The number of pages in the database after the commit.
    pub(crate) page_count: u32,
}

/// The agent's response to a [`FileEvent`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum AgentResponse {
    Begin {
        transaction: u64,
        is_granted: bool,
    },
    /// `errno` is the error number for the application's system call; `None` means that the cluster has the commit.
    Commit {
        transaction: u64,
        errno: Option<i32>,
    },
    /// The checkpoint is complete if the database file has every commit.
    Checkpointed {
        ticket: u64,
        is_complete: bool,
    },
    CachesReset(u64),
}

/// From the agent or the file server to the supervisor.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Report {
    /// The cache holds the database of this cluster, and may be mounted.
    Prepared {
        cluster: String,
        page_size: u32,
    },
    /// Applications may begin to read until this time.
    ReadLease(BootTime),
    Exclusive(LeaseUpdate),
    /// The copy has everything up to the grant of this epoch, or up to the start if the epoch is 0, and is checkpointed.
    Ready {
        epoch: u64,
        has_tables: bool,
    },
    /// Requests a [`Standing`](rq_supervisor::Standing). The agent renews nothing without one, so a frozen main process loses its leases.
    StandingRequest,
    Info(String),
    /// A problem. Messages with the same topic are rate-limited together.
    Warning {
        topic: String,
        message: String,
    },
    /// A problem that the cluster's status must show too.
    Alert(String),
    /// A failure of this host that another host would not have.
    Fault(String),
    /// The mount cannot continue.
    Fatal(Error),
}

impl Report {
    pub(crate) fn warning(topic: &str, message: impl Into<String>) -> Self {
        Self::Warning { topic: topic.to_owned(), message: message.into() }
    }
}

impl From<rq_client::Options> for ConnectionConfig {
    fn from(options: rq_client::Options) -> Self {
        let TlsOptions { authority, identity, server_name, insecure } = options.tls;
        Self {
            hosts: options.hosts.iter().map(ToString::to_string).collect(),
            credentials: options.credentials.map(|it| (it.user, it.password)),
            authority,
            identity,
            server_name,
            insecure,
            connect_timeout: options.limits.connect,
        }
    }
}

impl ConnectionConfig {
    pub(crate) fn into_options(self) -> Result<rq_client::Options, Error> {
        let Self { authority, identity, server_name, insecure, .. } = self;
        Ok(rq_client::Options {
            hosts: self.hosts.iter().map(|host| host.parse()).collect::<Result<_, _>>()?,
            credentials: self.credentials.map(|(user, password)| Credentials { user, password }),
            tls: TlsOptions { authority, identity, server_name, insecure },
            limits: time_limits(self.connect_timeout),
        })
    }
}
