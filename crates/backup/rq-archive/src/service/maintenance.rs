//! Maintenance: checks for lost restore points and prunes expired files, while this process writes the archive.

use std::{
    sync::atomic::Ordering,
    time::{Duration, Instant},
};

use jiff::Timestamp;
use rq_sync::lock;

use super::{
    ServiceState,
    proof::Proof,
    status::{Restorable, Status},
};
use crate::{At, Catalog, Error, Gap, Loss, Tiers};

/// What the last maintenance has seen.
#[derive(Default)]
pub(super) struct Maintenance {
    last: Option<Instant>,
    last_proof: Option<Timestamp>,
    last_repair: Option<Instant>,
    snapshots: u64,
    txid: u64,
    /// When the newest file leaves the next retention period.
    next_expiry: Option<Timestamp>,
}

/// Maintains the archive whenever that is due, until the service is stopped.
pub(super) fn run(shared: &ServiceState) {
    let Some(keep) = shared.settings.keep else { return };
    let mut maintenance = Maintenance::default();
    while shared.pause(shared.settings.levels.0[1].min(Duration::from_millis(500))) {
        let mut status = lock(&shared.status);
        if !status.writing {
            (status.lost, status.upkeep_error, status.restorable) = (Vec::new(), None, None);
            maintenance.last = None;
        } else if maintenance.is_due(shared, &status) {
            drop(status);
            maintenance.run(shared, keep);
        }
    }
}

impl Maintenance {
    /// The archive is listed as often as files of level 3 are written, and after each restore test and snapshot.
    pub(super) fn is_due(&self, shared: &ServiceState, status: &Status) -> bool {
        let every =
            shared.settings.levels.0[1] / if status.upkeep_error.is_some() { 10 } else { 1 };
        // `status.time` is unset while a snapshot that starts or repairs the archive is in progress.
        status.time.is_some()
            && (self.is_outdated(status) || self.last.is_none_or(|last| last.elapsed() >= every))
    }

    /// Whether the last maintenance has succeeded, and the archive has neither changed nor expired since.
    pub(super) fn is_current(&self, status: &Status) -> bool {
        self.txid == status.txid
            && status.upkeep_error.is_none()
            && status.lost.is_empty()
            && self.next_expiry.is_none_or(|expiry| Timestamp::now() < expiry)
            && !self.is_outdated(status)
    }

    fn is_outdated(&self, status: &Status) -> bool {
        self.last_proof != status.proof.ended || self.snapshots != status.snapshots
    }

    pub(super) fn run(&mut self, shared: &ServiceState, keep: Tiers) {
        let Status { proof, snapshots, txid, .. } = lock(&shared.status).clone();
        // If a snapshot has not helped, the next one will not either.
        let trusts_proof = self.last_proof != proof.ended
            && self
                .last_repair
                .is_none_or(|repair| repair.elapsed() >= shared.settings.levels.0[2]);
        let result = check_and_prune(shared, keep, &proof, trusts_proof);
        if trusts_proof && proof.wrong_txid.is_some() {
            self.last_repair = Some(Instant::now());
        }
        shared.report("maintenance of", |status| &mut status.upkeep_error, result.as_ref().err());
        self.next_expiry = result.ok().flatten();
        *self =
            Self { last: Some(Instant::now()), last_proof: proof.ended, snapshots, txid, ..*self };
    }
}

/// Returns [`Maintenance::next_expiry`].
fn check_and_prune(
    shared: &ServiceState,
    keep: Tiers,
    proof: &Proof,
    trusts_proof: bool,
) -> Result<Option<Timestamp>, Error> {
    let mut catalog = shared.archive.catalog()?;
    if catalog.head.as_ref().is_some_and(|head| head.process != shared.started) {
        shared.is_taken.store(true, Ordering::Relaxed);
        return Ok(None);
    }
    catalog.remember(&proof.damaged);
    let losses = catalog.losses()?;
    let restorable = restorable_range(&mut catalog, &losses)?;
    lock(&shared.status).restorable = restorable;
    let lost: Vec<_> = losses.iter().map(ToString::to_string).collect();
    let known = std::mem::replace(&mut lock(&shared.status).lost, lost.clone());
    for loss in lost.iter().filter(|loss| !known.contains(loss)) {
        tracing::warn!(
            component = "archive",
            "files of {} are missing or damaged: {loss}",
            shared.archive
        );
    }
    let is_wrong =
        trusts_proof && proof.wrong_txid >= Some(catalog.snapshot().map_or(0, |file| file.max));
    if is_wrong || matches!(catalog.plan(At::Latest), Err(Error::Lost { .. } | Error::Empty)) {
        shared.needs_snapshot.store(true, Ordering::Relaxed);
        return Ok(None);
    }
    let (expired, now) = catalog.expired_by_store(keep, Timestamp::now())?;
    if now == Timestamp::UNIX_EPOCH {
        let reason = "the store's clock gives files no time, so none expires; \
                      let the server report modification times";
        return Err(Error::Misdated(reason.to_owned()));
    }
    shared.archive.remove(&expired)?;
    if !expired.is_empty() {
        catalog.exclude(expired.into_iter().map(|file| (file.name, "pruned".to_owned())));
        let restorable = restorable_range(&mut catalog, &losses)?;
        lock(&shared.status).restorable = restorable;
    }
    let newest = catalog.files.iter().map(|file| file.stored).max();
    let expiries = keep.0.into_iter().filter_map(|period| newest?.checked_add(period).ok());
    Ok(expiries.filter(|expiry| *expiry > now).min())
}

/// The times that can be restored; `None` if there is no restore point.
fn restorable_range(catalog: &mut Catalog, losses: &[Loss]) -> Result<Option<Restorable>, Error> {
    let oldest = Vec::from_iter(catalog.txids().first().copied());
    let Some(since) = catalog.points(&oldest)?.first().map(|point| point.time) else {
        return Ok(None);
    };
    let lost = losses.iter().filter_map(|loss| {
        let until = loss.before.map_or_else(Timestamp::now, |point| point.time);
        Some(Gap { since: loss.after?.time, until })
    });
    let unwritten =
        catalog.head.iter().flat_map(|head| head.gaps.iter().chain(&head.misdated)).copied();
    let mut gaps: Vec<_> = unwritten.chain(lost).filter(|gap| gap.until > since).collect();
    gaps.sort_by_key(|gap| gap.since);
    Ok(Some(Restorable { since, gaps }))
}
