//! Renews the leases of a mount.

use std::{io::BufReader, os::unix::net::UnixStream, sync::Arc};

use rq_client::Host;
use rq_mount_protocol::{
    Action, CALL_PATH, KnownWrites, Leases, Message as _, MountCall, Outcome, Position,
    RejectionKind, Renewal,
};
use rq_supervisor::{
    Error, ErrorKind,
    clock::{self, BootTime},
    cluster::{
        operations::mount_outcome,
        renewals::{Attempt, Renewals},
    },
    lines,
    liveness::{HANG_WARNING, Prober},
};
use tokio::{
    sync::oneshot,
    time::{Instant, sleep_until},
};

use super::{link::Link, shared::Shared};
use crate::{cache::Cache, channel::Report};

struct Renewer<'a> {
    shared: &'a Shared,
    /// The renewals, each with the position of the copy when it was sent.
    renewals: Renewals<Position>,
    first_leases: Option<oneshot::Sender<Leases>>,
    /// When an exclusive mount found that the cluster has lost entries. Before it exits, the mount reports its last write,
    /// so that no standby starts without that.
    loss_found: Option<BootTime>,
}

/// Renews the leases until the main process exits. After a fatal error it only waits for that.
pub(super) async fn run(
    link: &Arc<Link>,
    mut orders: BufReader<UnixStream>,
    first_leases: oneshot::Sender<Leases>,
    prober: &Prober,
) {
    let shared = &link.shared;
    let mut renewals = Renewals::new(
        Arc::clone(&link.connections),
        CALL_PATH.to_owned(),
        shared.config.exclusive.is_some(),
    );
    renewals.has_run_before =
        shared.config.exclusive.is_some() && shared.state().cached_writes.is_some();
    Cache(shared.config.cache.clone()).cluster().inspect(|id| renewals.expect_cluster(id));
    let mut renewer =
        Renewer { shared, renewals, first_leases: Some(first_leases), loss_found: None };
    let mut has_failed = false;
    loop {
        shared.report(&Report::StandingRequest);
        let Some(standing) = lines::receive(&mut orders) else { return };
        shared.state().standing = standing;
        let start = Instant::now();
        if prober.is_stuck() {
            shared.report(&Report::warning("unresponsive", HANG_WARNING.to_owned()));
        } else if !has_failed {
            renewer.send();
        }
        loop {
            tokio::select! {
                () = sleep_until(start + renewer.renewals.interval()) => break,
                () = shared.renew_now.notified() => break,
                Some(attempt) = renewer.renewals.next(), if !has_failed => {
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
    fn send(&mut self) {
        let origin = self.shared.origin();
        let position = origin.position;
        let call = MountCall { origin, action: Some(Action::Renew(self.renewal(position))) };
        self.renewals.send(&call.encode_to_vec().into(), position);
    }

    fn renewal(&self, position: Position) -> Renewal {
        let config = &self.shared.config;
        let state = self.shared.state();
        let is_standby =
            config.exclusive.is_some() && state.epoch <= state.standing.ended_epoch.unwrap_or(0);
        let mut standing = state.standing.clone();
        if let Some((_, cause)) =
            state.commit_failure.as_ref().filter(|(end, _)| clock::now() < *end)
        {
            standing.problem = Some(format!("commits fail: {cause}"));
        }
        let current = (position.index > 0).then(|| KnownWrites {
            cluster: state.cluster.clone(),
            position,
            decision_ms: state.decision_ms,
            term_start_ms: state.term_start_ms,
            ..KnownWrites::default()
        });
        let last_write = self.loss_found.and_then(|_| Cache(config.cache.clone()).known_writes());
        let current =
            last_write.map(|writes| KnownWrites { are_missing: true, ..writes }).or(current);
        Renewal {
            wants_read_lease: state.is_ready() && !config.stale_reads && !is_standby,
            holds_lock: state.holds_lock,
            is_writable: !config.read_only,
            is_ready: state.is_ready() && standing.is_admitted,
            known_writes: current.or_else(|| state.cached_writes.clone()).map(Box::new),
            ..standing.into_renewal(&config.database, config.exclusive)
        }
    }

    /// Handles the result of a renewal. An error ends the mount.
    fn finish(&mut self, attempt: Attempt<Position>) -> Result<(), Error> {
        let Attempt { host, sent, context: position, result } = attempt;
        let leases = match result.and_then(|body| mount_outcome(&host, &body)) {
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
        let shared = self.shared;
        // Among the first responses, the fastest decides the cluster.
        if !["", &leases.cluster].contains(&shared.state().cluster.as_str()) {
            return Ok(());
        }
        if self.loss_found.is_some()
            || position.index > leases.commit_index
            || (position.index > 0 && leases.lacks_known_writes)
        {
            if shared.config.exclusive.is_some()
                && sent <= *self.loss_found.get_or_insert_with(clock::now)
            {
                shared.renew_now.notify_one();
                return Ok(());
            }
            return Err(foreign_copy("the cluster has lost entries that this mount has"));
        }
        if let Some(message) = self.renewals.succeed(&host, &leases) {
            shared.report(&Report::Info(message));
        }
        let current = &self.renewals.current;
        shared.host.send_if_modified(|it| std::mem::replace(it, current.clone()) != *current);
        shared.record_renewal(sent, position, &leases);
        drop(self.first_leases.take().map(|first| first.send(leases)));
        Ok(())
    }

    fn fail(&mut self, host: &Host, error: Error) -> Result<(), Error> {
        let shared = self.shared;
        let is_starting = self.first_leases.is_some() && shared.config.cluster.is_none();
        let outage =
            self.renewals.fail(host, error, is_starting).map_err(|error| match error.kind {
                ErrorKind::Refused if !is_starting => foreign_copy(&error.message),
                _ => error,
            })?;
        if let Some(outage) = outage {
            let effect = match shared.config.stale_reads {
                _ if is_starting && self.renewals.has_run_before => "The mount waits",
                _ if is_starting => "The mount waits a few more seconds",
                true => "Writes fail, and reads return old data",
                false => "Reads and writes wait for ten seconds, then fail",
            };
            let message = format!("{outage}. {effect}; check the cluster with rqctl status");
            shared.report(&Report::warning("outage", message));
        }
        Ok(())
    }
}

fn foreign_copy(cause: &str) -> Error {
    let message =
        format!("{cause}: it was recovered or replaced. Mount again; the current cache is kept");
    Error::new(ErrorKind::Refused, message)
}
