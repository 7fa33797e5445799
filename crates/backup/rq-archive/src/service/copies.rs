//! Keeps a copy of the owner's data directories from taking the archive while the original runs.
//!
//! A copy has the cluster ID of the original, so it looks like the owner after a restart. A leader
//! may be a copy if it lacks entries that the archive has, or if it is a single node whose archive
//! was last written from another [`crate::Site`]. It then takes the archive over only when that writer is
//! gone, and only after a release if that writer has run in the meantime. A node that restarts on the
//! same site never waits, because its lock on the data directory proves that the former process has ended.
//!
//! A single node stores its [`Suspicion`] in its data directory. A larger cluster cannot tell the next
//! leader, so it places the hold for the writes that it lacks before it waits.

use std::{fs, time::Duration};

use jiff::Timestamp;
use rq_blob::AtomicFile;
use rq_sync::lock;
use rq_text::command_line;
use serde::{Deserialize, Serialize};

use super::{
    Database, Leadership, ServiceState,
    claim::hold_before_rollback,
    ownership::{Standing, measure_silence},
};
use crate::{Archive, Error, Head, OwnerActivity, archive::json};

/// What a node knew when it first found that it may be a copy.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Suspicion {
    pub(super) since: Timestamp,
    /// See [`ServiceState::common_index`]. Later terms must not hide that the archive was ahead of it.
    pub(super) common_index: u64,
    activity: OwnerActivity,
    /// Whether the writer has run since.
    has_run: bool,
    /// For how long the writer had to stay silent to count as gone, from this process's first reading on.
    #[serde(skip)]
    timeout: Option<Duration>,
}

/// The suspicion that an earlier process has stored.
pub(super) fn recall(database: &dyn Database) -> Option<Suspicion> {
    serde_json::from_slice(&fs::read(database.suspicion_file()?).ok()?).ok()
}

/// Stores the suspicion. A full disk must not prevent the takeover, so a failure is only logged.
fn remember(shared: &ServiceState, suspicion: &Suspicion) {
    let Some(path) = shared.database.suspicion_file() else { return };
    let written = AtomicFile::with_content(&path, &json(suspicion)).and_then(AtomicFile::commit);
    if let Err(error) = written {
        tracing::warn!(component = "archive", "cannot write {}: {error}", path.display());
    }
}

/// Ends the suspicion, if there is one.
pub(super) fn forget(shared: &ServiceState) {
    let mut suspicion = lock(&shared.suspicion);
    if suspicion.take().is_some()
        && let Some(path) = shared.database.suspicion_file()
    {
        drop(fs::remove_file(path));
    }
}

/// Whether this process may be a copy of the one that writes the archive of its cluster.
pub(super) fn is_suspected(shared: &ServiceState, head: &Head) -> bool {
    let (database, Some(own)) = (&shared.database, &shared.site) else { return false };
    if head.site.as_ref() == Some(own) {
        // An unfinished takeover still needs the suspicion. One that arose during the takeover is void.
        let has_taken_over = lock(&shared.status).writing;
        if has_taken_over {
            forget(shared);
        }
        return false;
    }
    if head.owner != database.owner() || head.released {
        return false;
    }

    let was_suspected = lock(&shared.suspicion).is_some();
    let is_same_node = head.site.as_ref().is_some_and(|writer| writer.node == own.node);
    if database.is_alone() && (was_suspected || is_same_node) {
        return true;
    }

    // A follower may lag, and so may a leader that has not heard of its successor yet. But if a
    // quorum confirms a leader of an earlier term than the head's, the cluster has gone back in time.
    let is_current = |own: &Leadership| own.term >= head.term || database.confirm_leadership(own);
    let Some(leadership) = database.leadership().filter(is_current) else {
        forget(shared);
        return false;
    };
    was_suspected || head.base + shared.common_index(&leadership) < head.txid
}

/// Decides whether a process that may be a copy can take the archive over.
pub(super) fn judge(
    shared: &ServiceState,
    archive: &Archive,
    head: &Head,
) -> Result<Standing, Error> {
    // Only a leader is known to have applied its whole log.
    let Some(leadership) = shared.database.leadership() else { return Ok(Standing::Unclaimed) };

    let activity = archive.activity_at(head)?;
    let Suspicion { has_run, timeout, .. } =
        observe(shared, archive, head, &leadership, &activity)?;
    let timeout = timeout.unwrap_or_default();

    let Some(interval) = head.heartbeat_interval().filter(|_| !has_run) else {
        return Ok(Standing::Waiting(advice(archive)));
    };

    // Waiting would not help a leader of an earlier term, which the head fences.
    let is_outdated = leadership.term < head.term;
    Ok(if is_outdated || measure_silence(shared, &activity, interval) >= timeout {
        Standing::Unclaimed
    } else {
        Standing::Waiting(format!(
            "this node takes the archive over within {} s, unless the process that last wrote it still runs",
            timeout.as_secs() + 1
        ))
    })
}

/// Says what to do if only the operator can know which copy should write the archive.
fn advice(archive: &Archive) -> String {
    let release = command_line(&["rqctl", "archive", "release", &archive.to_string()]);
    format!(
        "another copy of this cluster's data wrote the archive last. If this is a test copy, remove or change \
         -archive here. Otherwise make sure that the other copy has stopped, and run: {release}"
    )
}

/// Begins or updates the suspicion with a reading of the archive, and returns it.
fn observe(
    shared: &ServiceState,
    archive: &Archive,
    head: &Head,
    leadership: &Leadership,
    activity: &OwnerActivity,
) -> Result<Suspicion, Error> {
    let known = lock(&shared.suspicion).clone();
    let mut first = known.unwrap_or_else(|| Suspicion {
        since: Timestamp::now(),
        common_index: shared.common_index(leadership),
        activity: activity.clone(),
        has_run: false,
        timeout: None,
    });
    if first.timeout.is_none() {
        first.timeout = Some(archive.silence_needed(head, activity)?.unwrap_or_default());
        report_missing_writes(shared, archive, head, &first)?;
    }

    // Two threads read the archive, so the other may have updated the suspicion meanwhile.
    let mut current = lock(&shared.suspicion);
    let is_new = current.is_none();
    let timeout = first.timeout;
    let suspicion = current.get_or_insert(first);
    suspicion.timeout = suspicion.timeout.or(timeout);

    let is_first_sign = !suspicion.has_run && activity.has_writer_run_since(&suspicion.activity);
    if is_first_sign {
        suspicion.has_run = true;
        tracing::warn!(component = "archive", "{}", advice(archive));
    }
    if (is_new || is_first_sign) && shared.database.is_alone() {
        remember(shared, suspicion);
    }
    Ok(suspicion.clone())
}

/// Reports whether the archive was ahead of this cluster, so that no application starts on the older data.
fn report_missing_writes(
    shared: &ServiceState,
    archive: &Archive,
    head: &Head,
    suspicion: &Suspicion,
) -> Result<(), Error> {
    let newest = suspicion.activity.txid();
    if head.base + suspicion.common_index >= newest {
        return Ok(());
    }

    // By the time of a failover, new writes may hide the rollback from the next leader.
    if !shared.database.is_alone() {
        hold_before_rollback(archive, newest)?;
    }
    let mut status = lock(&shared.status);
    (status.went_back, status.newer_point) = (Some(suspicion.since), (newest, newest - head.base));
    Ok(())
}
