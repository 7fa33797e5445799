//! A host's membership in one cluster: its ID, its renewals, and the check that the cluster has not gone back in time.

use std::{
    fs::{self, File},
    os::unix::fs::FileExt as _,
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use rq_client::{Client, Host};
use rq_mount_protocol::{
    Departure, KnownWrites, Position, RejectionKind, Renewal,
    directory::{DirectoryOutcome, LeaseAction, Renewed},
};
use rq_supervisor::{
    Error, ErrorKind, LeaseUpdate, Supervisor,
    cache::{self, CacheDirectory},
    clock::BootTime,
    cluster::{
        connections::Connections,
        operations::{directory_outcome, directory_path, encode_lease_call},
        random_id,
        renewals::{Attempt, Renewals},
    },
};
use serde::{Deserialize, Serialize};
use tokio::{sync::watch, time::timeout};

/// How long a host tries to leave. After that its lease expires instead.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(3);

/// The newest state of the directory that this host has seen. It is stored as JSON, and never synced.
#[derive(Clone, Default, Serialize, Deserialize)]
struct SeenState {
    cluster: String,
    term: u64,
    index: u64,
    /// The ID of the directory.
    id: u64,
    serial: u64,
    decision_ms: i64,
}

/// Whether the cluster has what this host has seen.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Continuity {
    Unchecked,
    /// The cluster lacks writes, and the operator must decide.
    Broken,
    Confirmed,
    /// The cluster was replaced or has gone back during this session. A new session must check it.
    Lost,
}

/// See the module documentation.
pub(crate) struct HostSession {
    pub(crate) id: u64,
    /// The renewals, each with the continuity when it was sent.
    pub(crate) renewals: Renewals<Continuity>,
    pub(crate) continuity: Continuity,
    /// The last response, and when its renewal was sent.
    pub(crate) renewed: Renewed,
    last_sent: Option<BootTime>,
    /// The client of the current node, and the node, password and term for which it was published.
    pub(crate) nodes: Option<watch::Sender<Client>>,
    published: Option<(Host, Option<String>, u64)>,
    /// Whether this process has had no session before. Later sessions wait for the directory to be restored.
    is_first: bool,
    connections: Arc<Connections>,
    path: String,
    seen: SeenState,
    seen_file: File,
    seen_path: PathBuf,
}

impl HostSession {
    pub(crate) fn new(
        connections: &Arc<Connections>,
        name: &str,
        cache: &CacheDirectory,
        is_first: bool,
    ) -> Result<Self, Error> {
        let path = directory_path(name)?;
        let file = cache.0.join(format!("rq-seen-{name}"));
        let seen: SeenState =
            serde_json::from_slice(&fs::read(&file).unwrap_or_default()).unwrap_or_default();
        let mut renewals = Renewals::new(Arc::clone(connections), path.clone(), true);
        renewals.has_run_before = !seen.cluster.is_empty();
        renewals.expect_cluster(&seen.cluster);
        Ok(Self {
            id: random_id()?,
            renewals,
            continuity: Continuity::Unchecked,
            renewed: Renewed::default(),
            last_sent: None,
            nodes: None,
            published: None,
            is_first,
            connections: Arc::clone(connections),
            path,
            seen,
            seen_file: cache::open(&file).map_err(|error| Error::file("write", &file, error))?,
            seen_path: file,
        })
    }

    /// Stores what this host has seen in a new file, because the cache was deleted.
    pub(crate) fn reopen_record(&mut self) -> Result<(), Error> {
        self.seen_file = cache::open(&self.seen_path)
            .map_err(|error| Error::file("write", &self.seen_path, error))?;
        let seen = std::mem::take(&mut self.seen);
        self.store(seen);
        Ok(())
    }

    pub(crate) fn renew(&mut self, renewal: Renewal) {
        let SeenState { cluster, term, index, decision_ms, id, serial } = self.seen.clone();
        let is_ready = self.continuity == Continuity::Confirmed;
        // The stored index may be an estimate, which must never stop a running command.
        let position =
            if is_ready { self.renewed.leases.applied } else { Position { term, index } };
        let known = (!cluster.is_empty()).then(|| KnownWrites {
            cluster,
            position,
            decision_ms,
            directory: id,
            serial,
            are_missing: self.continuity == Continuity::Broken,
            ..KnownWrites::default()
        });
        let is_ready = is_ready && renewal.is_ready;
        let action =
            LeaseAction::Renew(Renewal { is_ready, known_writes: known.map(Box::new), ..renewal });
        self.renewals.send(
            &encode_lease_call(&self.renewed.leases.cluster, self.id, action),
            self.continuity,
        );
    }

    /// Handles the result of a renewal.
    pub(crate) fn finish(&mut self, attempt: Attempt<Continuity>, supervisor: &mut Supervisor) {
        let Attempt { host, sent, context, result } = attempt;
        let is_new = self.continuity == Continuity::Unchecked;
        let mut is_foreign = false;
        let error = match result.and_then(|body| directory_outcome(&host, &body)) {
            _ if self.continuity == Continuity::Lost => return,
            Ok(DirectoryOutcome::Renewed(renewed)) => {
                // Among the first responses, the fastest decides the cluster.
                if is_new || renewed.leases.cluster == self.renewed.leases.cluster {
                    self.renewals
                        .succeed(&host, &renewed.leases)
                        .inspect(|it| supervisor.inform(it));
                    if Some(sent) >= self.last_sent && context == self.continuity {
                        (self.renewed, self.last_sent) = (renewed, Some(sent));
                        self.record_renewal(sent, supervisor);
                    }
                }
                return;
            }
            Ok(DirectoryOutcome::Rejected(rejection)) => {
                is_foreign = rejection.kind() == RejectionKind::OtherCluster;
                let kind =
                    if is_new && !self.is_first { ErrorKind::NotReady } else { ErrorKind::Refused };
                Error::new(kind, rejection.message)
            }
            Ok(_) => return,
            Err(error) => error,
        };
        match self.renewals.fail(&host, error, is_new && self.is_first) {
            Ok(None) => {}
            Ok(Some(outage)) => {
                supervisor
                    .warn("outage", &format!("{outage}; check the cluster with rqctl status"));
            }
            Err(_) if is_foreign => self.continuity = Continuity::Lost,
            Err(error) => supervisor.fail(error),
        }
    }

    fn record_renewal(&mut self, sent: BootTime, supervisor: &mut Supervisor) {
        let Renewed { leases, serial, id, .. } = &self.renewed;
        let is_older = *serial < self.seen.serial && leases.decision_ms <= self.seen.decision_ms;
        match (self.continuity, leases.lacks_known_writes) {
            (Continuity::Confirmed, true) => self.continuity = Continuity::Lost,
            (Continuity::Unchecked | Continuity::Broken, lacks)
                if is_older && (lacks || *id == self.seen.id) =>
            {
                self.continuity = Continuity::Broken;
                let message = "the cluster was recovered or replaced, and lacks writes to this directory. The command \
                               waits until you restore them or accept the loss; see rqctl status";
                supervisor.warn("missing writes", message);
            }
            (former, _) => {
                self.continuity = Continuity::Confirmed;
                if former != Continuity::Confirmed {
                    supervisor.announce_standby();
                }
                supervisor.record_renewal(LeaseUpdate::new(sent, leases));
                // A response may be older than this host's last batch, which must not be forgotten.
                let serial =
                    if is_older && *id == self.seen.id { self.seen.serial } else { *serial };
                let Position { term, index } = leases.applied;
                self.store(SeenState {
                    cluster: leases.cluster.clone(),
                    term,
                    index,
                    id: *id,
                    serial,
                    decision_ms: leases.decision_ms,
                });
                self.publish_client();
            }
        }
    }

    /// Records the batches that this host has committed since the last renewal. The index assumes one log entry for each.
    pub(crate) fn record_serial(&mut self, serial: u64) {
        if let Some(batches @ 1..) = serial.checked_sub(self.seen.serial) {
            self.store(SeenState { index: self.seen.index + batches, serial, ..self.seen.clone() });
        }
    }

    fn store(&mut self, seen: SeenState) {
        let old = std::mem::replace(&mut self.seen, seen);
        let new = &self.seen;
        if (&old.cluster, old.id, old.serial, old.decision_ms)
            != (&new.cluster, new.id, new.serial, new.decision_ms)
        {
            // With a fixed length, a full disk cannot fail the write.
            let text = format!("{:255}\n", serde_json::to_string(new).unwrap_or_default());
            drop(self.seen_file.write_all_at(text.as_bytes(), 0));
        }
    }

    /// Tells the file system of a new node, password or leader, which makes it resend its requests.
    fn publish_client(&mut self) {
        let Some(host) = self.renewals.current.clone() else { return };
        let Some((client, password)) = self.connections.working_client(&host) else { return };
        let state = Some((host, password, self.renewed.leases.applied.term));
        if self.published != state {
            self.published = state;
            self.nodes
                .get_or_insert_with(|| watch::Sender::new(client.clone()))
                .send_replace(client);
        }
    }

    pub(crate) async fn leave(&self, departure: Departure) {
        let Some(current) = &self.renewals.current else { return };
        let body =
            encode_lease_call(&self.renewed.leases.cluster, self.id, LeaseAction::Leave(departure));
        let attempts = async {
            for host in [current].into_iter().chain(self.connections.configured_hosts()) {
                if self
                    .connections
                    .post(host, &self.path, body.clone(), LEAVE_TIMEOUT)
                    .await
                    .is_ok()
                {
                    break;
                }
            }
        };
        timeout(LEAVE_TIMEOUT, attempts).await.ok();
    }
}
