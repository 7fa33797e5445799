//! Recognizes a node that may run on a copy of the owner's data directories.
//!
//! A copy has the cluster ID of the original, so it looks like the owner after a restart. A leader
//! may be a copy if it lacks entries that the archive has, or if it is a single node whose archive
//! was last written from another [`crate::Site`]. It then challenges that writer. A node that restarts on the
//! same site never waits, because its lock on the data directory proves that the former process has ended.
//!
//! A single node stores its [`Suspicion`] in its data directory. A larger cluster cannot tell the next
//! leader, so it places the hold for the writes that it lacks before it waits.

use jiff::Timestamp;
use rq_sync::lock;
use serde::{Deserialize, Serialize};

use super::{Database, Leadership, ServiceState, local_files::LocalFile};
use crate::{Archive, Error, Head, Hold, succession::OwnerActivity};

/// What a node knew when it first found that it may be a copy.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Suspicion {
    pub(super) since: Timestamp,
    /// See [`ServiceState::common_index`]. Later terms must not hide that the archive was ahead of it.
    pub(super) common_index: u64,
    activity: OwnerActivity,
    /// Whether release 0.12.0 has found that the writer runs.
    #[serde(default, skip_serializing)]
    pub(super) has_run: bool,
    /// Whether this process has reported the writes that it lacks.
    #[serde(skip)]
    is_reported: bool,
}

/// The suspicion that an earlier process has stored.
pub(super) fn recall(database: &dyn Database) -> Option<Suspicion> {
    LocalFile::Suspicion.read(database)
}

/// Ends the suspicion, if there is one.
pub(super) fn forget(shared: &ServiceState) {
    let mut suspicion = lock(&shared.suspicion);
    if suspicion.take().is_some() {
        LocalFile::Suspicion.write(&*shared.database, None::<&Suspicion>);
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

/// Records the suspicion of a leader, and reports whether the archive is ahead of it, so that no
/// application starts on the older data.
pub(super) fn record_suspicion(
    shared: &ServiceState,
    archive: &Archive,
    head: &Head,
    leadership: &Leadership,
) -> Result<(), Error> {
    let known = lock(&shared.suspicion).clone();
    let suspicion = match known {
        Some(suspicion) if suspicion.is_reported => return Ok(()),
        Some(suspicion) => suspicion,
        None => Suspicion {
            since: Timestamp::now(),
            common_index: shared.common_index(leadership),
            activity: archive.activity_at(head)?,
            has_run: false,
            is_reported: false,
        },
    };

    let is_alone = shared.database.is_alone();
    let newest = suspicion.activity.txid;
    if head.base + suspicion.common_index < newest {
        // By the time of a failover, new writes may hide the rollback from the next leader.
        if !is_alone {
            hold_before_rollback(archive, newest)?;
        }
        let mut status = lock(&shared.status);
        status.went_back = Some(suspicion.since);
        status.newer_point = (newest, newest - head.base);
    }

    if is_alone {
        LocalFile::Suspicion.write(&*shared.database, Some(&suspicion));
    }
    *lock(&shared.suspicion) = Some(Suspicion { is_reported: true, ..suspicion });
    Ok(())
}

/// Keeps the points up to `txid`, which may have the only copy of writes that the cluster lacks.
pub(super) fn hold_before_rollback(archive: &Archive, txid: u64) -> Result<(), Error> {
    let name = format!("before-rollback-tx{txid}");
    let hold = Hold { name: name.clone(), txid: Some(txid), placed: Timestamp::now() };

    // An earlier attempt may have placed the hold.
    match archive.hold(&hold) {
        Ok(()) | Err(Error::Fenced) => {}
        Err(error) => return Err(error),
    }
    tracing::warn!(
        component = "archive",
        "{archive} is ahead of this cluster, as happens when an older data directory is put back: the restore points up to \
         tx{txid} hold writes that the cluster lacks. The hold {name} keeps them until you remove it"
    );
    Ok(())
}
