//! Keeps a copy of the owner's data directories from taking the archive while the original runs.
//!
//! A copy has the cluster ID of the original, so it looks like the owner after a restart. A leader
//! may be a copy if it lacks entries that the archive has, or if it is a single node whose archive
//! was last written from another [`crate::Site`]. It then takes the archive over only when that writer is
//! gone. A node that restarts on the same site never waits, because its lock on the data directory
//! proves that the former process has ended.

use std::time::Duration;

use jiff::Timestamp;
use rq_sync::lock;
use rq_text::command_line;

use super::{
    ServiceState,
    ownership::{Standing, measure_silence},
};
use crate::{Archive, Error, Head, OwnerActivity};

/// What this process knew when it first found that it may be a copy.
#[derive(Clone)]
pub(super) struct Suspicion {
    pub(super) since: Timestamp,
    /// The applied index. Later writes must not hide that the archive was ahead of it.
    pub(super) applied: u64,
    activity: OwnerActivity,
    /// For how much longer the writer had to stay silent to count as gone.
    timeout: Duration,
    /// Whether the writer has run since.
    has_run: bool,
}

/// Whether this process may be a copy of the one that writes the archive of its cluster.
pub(super) fn is_suspected(shared: &ServiceState, head: &Head) -> bool {
    let (database, Some(own), Some(writer)) = (&shared.database, &shared.site, &head.site) else {
        return false;
    };
    if own == writer {
        *lock(&shared.suspicion) = None;
        return false;
    }
    if head.owner != database.owner() || head.released {
        return false;
    }
    if database.is_alone() && own.node == writer.node {
        return true;
    }

    // A follower may lag, and so may a leader that has not heard of its successor yet.
    let mut suspicion = lock(&shared.suspicion);
    if database.leadership().is_none_or(|own| own.term < head.term) {
        *suspicion = None;
        return false;
    }
    suspicion.is_some() || head.base + database.applied() < head.txid
}

/// Decides whether a process that may be a copy can take the archive over.
pub(super) fn judge(
    shared: &ServiceState,
    archive: &Archive,
    head: &Head,
) -> Result<Standing, Error> {
    let Some(interval) = head.heartbeat_interval() else { return Ok(Standing::Unclaimed) };

    // Only a leader is known to have applied its whole log.
    if shared.database.leadership().is_none() {
        return Ok(Standing::Unclaimed);
    }

    let activity = archive.activity_at(head)?;
    let known = lock(&shared.suspicion).clone();
    let first = match known {
        Some(suspicion) => suspicion,
        None => suspect(shared, archive, head, &activity)?,
    };
    let (has_run, timeout) = {
        let mut suspicion = lock(&shared.suspicion);
        let suspicion = suspicion.get_or_insert(first);
        suspicion.has_run |= activity.has_writer_run_since(&suspicion.activity);
        (suspicion.has_run, suspicion.timeout)
    };

    Ok(if has_run {
        let release = command_line(&["rqctl", "archive", "release", &archive.to_string()]);
        Standing::Waiting(format!(
            "another copy of this cluster's data writes the archive. If this is a test copy, remove or change -archive \
             here. If it replaces the other, stop that one, and run: {release}"
        ))
    } else if measure_silence(shared, &activity, interval) >= timeout {
        Standing::Unclaimed
    } else {
        Standing::Waiting(format!(
            "this node takes the archive over within {} s, unless the process that last wrote it still runs",
            timeout.as_secs() + 1
        ))
    })
}

/// Takes the first reading of the archive, and reports whether it is ahead of this cluster.
fn suspect(
    shared: &ServiceState,
    archive: &Archive,
    head: &Head,
    activity: &OwnerActivity,
) -> Result<Suspicion, Error> {
    let timeout = archive.silence_needed(head, activity)?.unwrap_or_default();
    let (since, applied) = (Timestamp::now(), shared.database.applied());

    // Applications must not start on the older data while the takeover is pending.
    let newest = activity.txid();
    if !timeout.is_zero() && head.base + applied < newest {
        let mut status = lock(&shared.status);
        (status.went_back, status.newer_point) = (Some(since), (newest, newest - head.base));
    }
    Ok(Suspicion { since, applied, activity: activity.clone(), timeout, has_run: false })
}
