//! Renews the leases, and chooses the node that the mount uses.
//!
//! A renewal never waits for the one before it. While the current node does not respond, every known node gets one, and
//! the first to succeed becomes the current node. The leader is preferred, because it saves a hop.

use std::{io::BufReader, os::unix::net::UnixStream, sync::Arc, time::Duration};

use rq_client::Host;
use rq_mount_protocol::{
    Action, Leases, Message as _, MountCall, Outcome, Position, RENEWAL_INTERVAL, RejectionKind,
    Renewal,
};
use tokio::{
    sync::oneshot,
    task::JoinSet,
    time::{Instant, sleep_until},
};

use super::link::Link;
use crate::{
    Error, ErrorKind,
    channel::{self, Report},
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

/// One renewal, and its result.
struct Attempt {
    host: Host,
    sent: BootTime,
    position: Position,
    result: Result<Outcome, Error>,
}

struct Renewer<'a> {
    link: &'a Arc<Link>,
    attempts: JoinSet<Attempt>,
    /// The host of each attempt in progress.
    in_flight: Vec<Host>,
    /// The advertised addresses of the members, that of the leader first.
    members: Vec<Host>,
    /// When the current node last succeeded; `None` if it has failed since.
    current_success: Option<Instant>,
    last_success: Instant,
    next_probe: Instant,
    is_outage_logged: bool,
    /// The last error of a node that responded during this outage. It says more than a refused connection.
    node_error: Option<Error>,
    first_leases: Option<oneshot::Sender<Leases>>,
}

/// Renews the leases until the main process exits. After a fatal error it only waits for that.
pub(super) async fn run(
    link: &Arc<Link>,
    mut orders: BufReader<UnixStream>,
    first_leases: oneshot::Sender<Leases>,
) {
    let shared = &link.shared;
    let mut renewer = Renewer {
        link,
        attempts: JoinSet::new(),
        in_flight: Vec::new(),
        members: Vec::new(),
        current_success: None,
        last_success: Instant::now(),
        next_probe: Instant::now(),
        is_outage_logged: false,
        node_error: None,
        first_leases: Some(first_leases),
    };
    let mut has_failed = false;
    loop {
        shared.report(&Report::StandingRequest);
        let Some(standing) = channel::receive(&mut orders) else { return };
        shared.state().standing = standing;
        let start = Instant::now();
        if !has_failed {
            renewer.send();
        }
        loop {
            let is_urgent = !renewer.has_working_node() && !renewer.is_outage_logged;
            tokio::select! {
                () = sleep_until(start + if is_urgent { RETRY_INTERVAL } else { RENEWAL_INTERVAL }) => break,
                () = shared.renew_now.notified() => break,
                Some(Ok(attempt)) = renewer.attempts.join_next(), if !has_failed => {
                    if let Err(error) = renewer.finish(attempt) {
                        shared.report(&Report::Fatal(error));
                        has_failed = true;
                    }
                }
            }
        }
    }
}

impl Renewer<'_> {
    fn current(&self) -> Option<Host> {
        self.link.shared.host.borrow().clone()
    }

    fn has_working_node(&self) -> bool {
        self.current_success.is_some_and(|at| at.elapsed() < SILENCE)
    }

    fn send(&mut self) {
        let mut hosts: Vec<Host> = self.current().into_iter().collect();
        if !self.has_working_node() {
            hosts.extend(self.link.client.hosts().iter().chain(&self.members).cloned());
        } else if self.members.first() != hosts.first() && self.next_probe <= Instant::now() {
            self.next_probe = Instant::now() + PROBE_INTERVAL;
            hosts.extend(self.members.first().cloned());
        }
        let origin = self.link.shared.origin();
        let position = origin.position;
        let body =
            MountCall { origin, action: Some(Action::Renew(self.renewal())) }.encode_to_vec();
        for (at, host) in hosts.iter().enumerate() {
            if hosts[..at].contains(host)
                || self.in_flight.iter().filter(|it| *it == host).count() >= IN_FLIGHT_MAX
            {
                continue;
            }
            self.in_flight.push(host.clone());
            let link = Arc::clone(self.link);
            let host = host.clone();
            let body = body.clone().into();
            let sent = clock::now();
            self.attempts.spawn(async move {
                Attempt { result: link.call_host(&host, body, TIMEOUT).await, host, sent, position }
            });
        }
    }

    fn renewal(&self) -> Renewal {
        let config = &self.link.shared.config;
        let state = self.link.shared.state();
        let is_standby = config.exclusive.is_some() && state.epoch <= state.standing.ended_epoch;
        Renewal {
            host: rustix::system::uname().nodename().to_string_lossy().into_owned(),
            path: config.database.display().to_string(),
            wants_read_lease: state.is_ready() && !config.stale_reads && !is_standby,
            holds_lock: state.holds_lock,
            exclusive_ms: config
                .exclusive
                .and_then(|it| it.as_millis().try_into().ok())
                .unwrap_or(0),
            ended_epoch: state.standing.ended_epoch,
            warning: state.standing.alert.clone(),
            is_ready: state.is_ready(),
            ..Renewal::default()
        }
    }

    /// Handles the result of a renewal. An error ends the mount.
    fn finish(&mut self, Attempt { host, sent, position, result }: Attempt) -> Result<(), Error> {
        if let Some(at) = self.in_flight.iter().position(|it| *it == host) {
            self.in_flight.swap_remove(at);
        }
        let leases = match result {
            Ok(Outcome::Leases(leases)) => leases,
            Ok(Outcome::Rejected(rejection)) => {
                let is_foreign = rejection.kind() == RejectionKind::OtherCluster;
                let kind = if is_foreign { ErrorKind::Refused } else { ErrorKind::Incompatible };
                return self
                    .fail(&host, Error::new(kind, format!("{host}: {}", rejection.message)));
            }
            Ok(_) => return Ok(()),
            Err(error) => return self.fail(&host, error),
        };
        let shared = &self.link.shared;
        // Among the first responses, the fastest decides the cluster.
        if !["", &leases.cluster].contains(&shared.state().cluster.as_str()) {
            return Ok(());
        }
        if position.index > leases.commit_index {
            return Err(foreign_copy("the cluster has lost entries that this mount has"));
        }
        self.members = leases.members.iter().filter_map(|url| url.parse().ok()).collect();
        if !self.has_working_node() || self.members.first() == Some(&host) {
            shared
                .host
                .send_if_modified(|current| current.replace(host.clone()).as_ref() != Some(&host));
        }
        self.last_success = Instant::now();
        self.node_error = None;
        if self.current().as_ref() == Some(&host) {
            self.current_success = Some(self.last_success);
        }
        if std::mem::take(&mut self.is_outage_logged) {
            shared.report(&Report::Info(format!("The cluster responds again, through {host}")));
        }
        shared.record_renewal(sent, position, &leases);
        drop(self.first_leases.take().map(|first| first.send(leases)));
        Ok(())
    }

    fn fail(&mut self, host: &Host, error: Error) -> Result<(), Error> {
        let shared = &self.link.shared;
        if self.current().as_ref() == Some(host) {
            self.current_success = None;
        } else if !self.link.client.hosts().contains(host) && error.kind != ErrorKind::NotReady {
            // An advertised address may mean something else on this host.
            return Ok(());
        }
        let outage = self.last_success.elapsed();
        let is_starting = self.first_leases.is_some() && shared.config.cluster.is_none();
        if is_starting && (!error.is_transient() || outage > START_TIMEOUT) {
            return Err(error);
        }
        if error.kind == ErrorKind::Refused && outage > OUTAGE_WARNING {
            return Err(foreign_copy(&error.message));
        }
        if error.kind != ErrorKind::Unreachable {
            self.node_error = Some(error.clone());
        }
        if outage > OUTAGE_WARNING {
            let error = self.node_error.as_ref().unwrap_or(&error);
            let effect = match shared.config.stale_reads {
                _ if is_starting => "The mount waits a few more seconds",
                true => "Writes fail, and reads return old data",
                false => "Reads and writes wait for ten seconds, then fail",
            };
            let message = format!(
                "no contact with a leader that has a quorum ({error}). {effect}; check the cluster with rqctl status"
            );
            shared.report(&Report::warning("outage", message));
            self.is_outage_logged = true;
        }
        Ok(())
    }
}

fn foreign_copy(cause: &str) -> Error {
    let message = format!(
        "{cause}: it was recovered or replaced. Mount again; the current cache is then set aside"
    );
    Error::new(ErrorKind::Refused, message)
}
