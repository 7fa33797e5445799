//! Sends renewals, and chooses the node that all other requests use.
//!
//! A renewal never waits for the one before it. While the current node does not respond, every known node gets one, and
//! the first to succeed becomes the current node. The leader is preferred, because it saves a hop.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use rq_client::Host;
use rq_mount_protocol::{Leases, RENEWAL_INTERVAL};
use tokio::{task::JoinSet, time::Instant};

use super::connections::Connections;
use crate::{
    Error, ErrorKind,
    clock::{self, BootTime},
};

/// The current node counts as failed after this long without a successful renewal.
const SILENCE: Duration = Duration::from_millis(600);
/// The interval of renewals while there is no working node.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// The timeout of a renewal, and how many may be in progress on one node.
const TIMEOUT: Duration = Duration::from_secs(3);
const IN_FLIGHT_MAX: usize = 4;
/// How often to try the leader's advertised address, which may not be reachable from this host.
const PROBE_INTERVAL: Duration = Duration::from_secs(2);
/// An outage is logged after this long, and fails the start of the mount after that long.
const OUTAGE_WARNING: Duration = Duration::from_secs(3);
const START_TIMEOUT: Duration = Duration::from_secs(10);

/// One renewal, what the sender wants to remember of it, and the body of the response.
pub struct Attempt<T> {
    /// The node that received the renewal.
    pub host: Host,
    /// When the renewal was sent.
    pub sent: BootTime,
    /// What the sender passed to [`Renewals::send`].
    pub context: T,
    /// The body of the response.
    pub result: Result<Bytes, Error>,
}

/// The renewals in progress, and what they have shown about the nodes.
pub struct Renewals<T> {
    connections: Arc<Connections>,
    path: String,
    is_exclusive: bool,
    /// Whether this host has been connected in an earlier run. It then waits for its cluster without limit.
    pub has_run_before: bool,
    attempts: JoinSet<Attempt<T>>,
    /// The host of each attempt in progress.
    in_flight: Vec<Host>,
    /// The advertised addresses of the members, that of the leader first.
    members: Vec<Host>,
    /// The node that all other requests use.
    pub current: Option<Host>,
    /// When the current node last succeeded; `None` if it has failed since.
    current_success: Option<Instant>,
    last_success: Instant,
    next_probe: Instant,
    is_outage_logged: bool,
    /// The last error of a node that responded during this outage. It says more than a refused connection.
    node_error: Option<Error>,
}

impl<T: Copy + Send + 'static> Renewals<T> {
    /// Prepares renewals that are posted to `path`.
    pub fn new(connections: Arc<Connections>, path: String, is_exclusive: bool) -> Self {
        Self {
            connections,
            path,
            is_exclusive,
            has_run_before: false,
            attempts: JoinSet::new(),
            in_flight: Vec::new(),
            members: Vec::new(),
            current: None,
            current_success: None,
            last_success: Instant::now(),
            next_probe: Instant::now(),
            is_outage_logged: false,
            node_error: None,
        }
    }

    /// Names the cluster of an earlier run, the only one that may be contacted at remembered addresses.
    pub fn expect_cluster(&self, id: &str) {
        if rq_resolver::expected_cluster().is_none() {
            rq_resolver::expect_cluster(id);
        }
    }

    fn has_working_node(&self) -> bool {
        self.current_success.is_some_and(|at| at.elapsed() < SILENCE)
    }

    /// The time between two calls of [`Self::send`].
    pub fn interval(&self) -> Duration {
        if self.has_working_node() || self.is_outage_logged {
            RENEWAL_INTERVAL
        } else {
            RETRY_INTERVAL
        }
    }

    /// Sends a renewal to the current node, or to all nodes if that has failed.
    pub fn send(&mut self, body: &Bytes, context: T) {
        let mut hosts: Vec<Host> = self.current.iter().cloned().collect();
        if !self.has_working_node() {
            hosts.extend(self.connections.configured_hosts().iter().chain(&self.members).cloned());
        } else if self.members.first() != hosts.first() && self.next_probe <= Instant::now() {
            self.next_probe = Instant::now() + PROBE_INTERVAL;
            hosts.extend(self.members.first().cloned());
        }
        for (at, host) in hosts.iter().enumerate() {
            // Nodes that are only slow must not get much more work.
            let limit =
                if self.current.as_ref() == Some(host) { IN_FLIGHT_MAX } else { IN_FLIGHT_MAX / 2 };
            if hosts[..at].contains(host)
                || self.in_flight.iter().filter(|it| *it == host).count() >= limit
            {
                continue;
            }
            self.in_flight.push(host.clone());
            let connections = Arc::clone(&self.connections);
            let (host, path, body) = (host.clone(), self.path.clone(), body.clone());
            let sent = clock::now();
            self.attempts.spawn(async move {
                let result = async {
                    Ok(connections.post(&host, &path, body, TIMEOUT).await?.bytes().await?.into())
                };
                Attempt { result: result.await, host, sent, context }
            });
        }
    }

    /// Waits for the next result; `None` if no renewal is in progress.
    pub async fn next(&mut self) -> Option<Attempt<T>> {
        let attempt = self.attempts.join_next().await?.ok()?;
        if let Some(at) = self.in_flight.iter().position(|it| *it == attempt.host) {
            self.in_flight.swap_remove(at);
        }
        Some(attempt)
    }

    /// Records a successful renewal. Returns a message if an outage has ended.
    pub fn succeed(&mut self, host: &Host, leases: &Leases) -> Option<String> {
        self.members = leases.members.iter().filter_map(|url| url.parse().ok()).collect();
        self.members.iter().for_each(Host::prefetch_addresses);
        rq_resolver::expect_cluster(&leases.cluster);
        if !self.has_working_node() || self.members.first() == Some(host) {
            self.current = Some(host.clone());
        }
        self.last_success = Instant::now();
        self.node_error = None;
        if self.current.as_ref() == Some(host) {
            self.current_success = Some(self.last_success);
        }
        std::mem::take(&mut self.is_outage_logged)
            .then(|| format!("The cluster responds again, through {host}"))
    }

    /// Records a failed renewal. Returns a description of the outage, if that must be logged.
    ///
    /// # Errors
    /// The given error, if further renewals would not help.
    pub fn fail(
        &mut self,
        host: &Host,
        error: Error,
        is_starting: bool,
    ) -> Result<Option<String>, Error> {
        if self.last_success.elapsed() > OUTAGE_WARNING {
            // An outdated DNS record may have led the open connections to another server.
            self.connections.reset(host);
        }
        if self.current.as_ref() == Some(host) {
            self.current_success = None;
        } else if !self.connections.configured_hosts().contains(host)
            && error.kind != ErrorKind::NotReady
        {
            // An advertised address may mean something else on this host.
            return Ok(None);
        }
        let outage = self.last_success.elapsed();
        let is_final = match error.kind {
            _ if is_starting => {
                !error.is_transient() || (outage > START_TIMEOUT && !self.has_run_before)
            }
            ErrorKind::Refused => outage > OUTAGE_WARNING,
            // A service manager then starts this program again, with the new password.
            ErrorKind::Unauthorized => {
                self.is_exclusive && self.connections.has_fixed_password() && outage > START_TIMEOUT
            }
            _ => false,
        };
        if is_final {
            return Err(error);
        }
        if error.kind != ErrorKind::Unreachable {
            self.node_error = Some(error.clone());
        }
        self.is_outage_logged = outage > OUTAGE_WARNING;
        let error = self.node_error.as_ref().unwrap_or(&error);
        Ok(self.is_outage_logged.then(|| match error.kind {
            ErrorKind::Unauthorized => format!("this host needs the current password ({error})"),
            _ => format!("no contact with a leader that has a quorum ({error})"),
        }))
    }
}
