//! Shows that this cluster is alive while it owns the archive, and decides when a rebuilt cluster may take it over.
//!
//! | the owner, since the restore | the rebuilt cluster |
//! |---|---|
//! | was released, or had shut down as a single node | takes over at once |
//! | has been silent | accepts writes, and takes over after [`MISSED_HEARTBEATS`] intervals |
//! | has run at any time, or sends no heartbeats | refuses writes until the archive is released |
//!
//! The verdict follows from files in the store alone, so every node reaches it, also after a restart.
//! [`copies`] decides for a copy of the owner's data directories.

use std::{
    sync::atomic::Ordering,
    time::{Duration, Instant},
};

use rq_sync::lock;
use rq_text::command_line;

use super::{BACKOFF, POLL_INTERVAL, ServiceState, copies, status::ClaimState};
use crate::{
    Archive, Error, HEARTBEAT_INTERVAL, Head, OwnerActivity, Rebuild, archive::Layout,
    succession::MISSED_HEARTBEATS,
};

/// How often each node checks the archive while its cluster is not the owner.
const CLAIM_POLL: Duration = Duration::from_secs(1);

/// Whether this process may write the archive.
pub(super) enum Standing {
    /// No claim is involved, so the head alone decides.
    Unclaimed,
    /// The cluster's claim succeeds now.
    Granted(Rebuild),
    /// The archive cannot be written yet, but the database accepts writes. Holds the message for the operator.
    Waiting(String),
    /// Only a release can grant the claim. Holds the message with which writes are refused.
    Refused(String),
}

/// For how long this process has seen the owner's activity unchanged.
pub(super) struct Silence {
    activity: OwnerActivity,
    duration: Duration,
    checked: Instant,
}

/// What a check of the archive tells other clusters, if this one is the owner.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Announcement {
    Nothing,
    Running,
    Stopped,
}

/// Sends heartbeats, or watches those of the owner, until the service closes.
pub(super) fn run(shared: &ServiceState) {
    let database = &shared.database;
    let interval = shared.settings.heartbeat_interval;
    let has_ended =
        || shared.is_stopped.load(Ordering::Relaxed) || shared.is_closing.load(Ordering::Relaxed);
    let mut is_owner = false;
    let mut next_check = Instant::now();
    let mut last_ready = Instant::now();
    while !shared.changed.wait_until(4 * POLL_INTERVAL, has_ended) {
        if database.is_ready() {
            last_ready = Instant::now();
        }

        // The leader speaks for the cluster. A cluster without a ready leader still runs, so then every voter does.
        // A read replica may outlive its cluster.
        let is_leaderless = last_ready.elapsed() >= interval && database.is_voter();
        let speaks = database.leadership().is_some() || is_leaderless;
        if Instant::now() < next_check || (is_owner && !speaks) || cluster_id(shared).is_none() {
            continue;
        }

        let announcement = if speaks { Announcement::Running } else { Announcement::Nothing };
        let delay = match check(shared, announcement) {
            Ok(is_own) => {
                is_owner = is_own;
                if is_own { interval } else { CLAIM_POLL }
            }
            Err(error) => {
                tracing::debug!(component = "archive", "cannot check the archive's owner: {error}");
                interval.min(BACKOFF.1)
            }
        };
        next_check = Instant::now() + delay;
    }

    // Without this announcement, a successor merely has to wait.
    if shared.is_closing.load(Ordering::Relaxed)
        && cluster_id(shared).is_some()
        && database.is_alone()
    {
        drop(check(shared, Announcement::Stopped));
    }
    shared.has_signed_off.store(true, Ordering::Relaxed);
    shared.changed.notify();
}

/// Reads the head, and acts on it. Returns whether this cluster is the owner.
fn check(shared: &ServiceState, announcement: Announcement) -> Result<bool, Error> {
    let archive = &shared.unobserved_archive;
    let was_writing = lock(&shared.status).writing;
    let Some((head, _)) = archive.head()? else {
        assess(shared, archive, &head_of_another_program())?;
        return Ok(false);
    };
    assess(shared, archive, &head)?;

    // An idle writer would not notice otherwise. It claims the archive again, or reports the new owner.
    let is_own = head.owner == shared.database.owner() && !copies::is_suspected(shared, &head);
    if was_writing && (head.released || !is_own) {
        shared.is_taken.store(true, Ordering::Relaxed);
    }

    // A cluster that went back to an earlier term needs a release itself, and must not prevent it.
    let is_outdated = shared.database.leadership().is_some_and(|own| own.term < head.term);
    if is_own && !is_outdated && announcement != Announcement::Nothing {
        archive.send_heartbeat(&head, shared.started, announcement == Announcement::Stopped)?;
    }
    Ok(is_own)
}

/// The placeholder for the head of an archive that has none.
fn head_of_another_program() -> Head {
    Head { released: false, ..Head::new(Layout::Plain, 0) }
}

/// The ID of this process's cluster; `None` for a plain file, or before the cluster has formed.
pub(super) fn cluster_id(shared: &ServiceState) -> Option<String> {
    let owner = shared.database.owner();
    owner.strip_prefix("cluster ").filter(|id| !id.is_empty()).map(str::to_owned)
}

/// See [`super::Service::claim_after_restore`].
pub(super) fn register(shared: &ServiceState, rebuild: &Rebuild) -> Result<(), Error> {
    let archive = &shared.archive;
    let head = archive.head()?.map_or_else(head_of_another_program, |(head, _)| head);
    if let Some(cluster) = cluster_id(shared)
        && head.owner != shared.database.owner()
    {
        archive.store_claim(&cluster, rebuild)?;
    }
    assess(shared, archive, &head).map(drop)
}

/// Finds this cluster's standing, and makes the database refuse or accept writes accordingly.
pub(super) fn assess(
    shared: &ServiceState,
    archive: &Archive,
    head: &Head,
) -> Result<Standing, Error> {
    let rebuild = match cluster_id(shared) {
        None => return Ok(Standing::Unclaimed),
        Some(_) if head.owner == shared.database.owner() => None,
        Some(cluster) => archive.claim_of(&cluster)?,
    };
    let standing = match rebuild {
        Some(rebuild) => judge(shared, archive, head, rebuild)?,
        None if copies::is_suspected(shared, head) => copies::judge(shared, archive, head)?,
        None => Standing::Unclaimed,
    };

    lock(&shared.status).claim = match standing {
        Standing::Unclaimed => None,
        Standing::Granted(_) | Standing::Waiting(_) => Some(ClaimState::Pending),
        Standing::Refused(_) => Some(ClaimState::Refused),
    };
    shared.database.refuse_writes(match &standing {
        Standing::Refused(message) => Some(message.as_str()),
        _ => None,
    });
    Ok(standing)
}

/// Decides on the claim of this cluster to an archive that it does not own.
fn judge(
    shared: &ServiceState,
    archive: &Archive,
    head: &Head,
    rebuild: Rebuild,
) -> Result<Standing, Error> {
    if head.released || head.successor == Some(shared.database.owner()) {
        return Ok(Standing::Granted(rebuild));
    }

    let activity = archive.activity_at(head)?;
    let interval = head.heartbeat_interval().unwrap_or(HEARTBEAT_INTERVAL);
    let timeout = interval.saturating_mul(MISSED_HEARTBEATS);
    let silence = measure_silence(shared, &activity, interval);
    let is_gone = activity.has_stopped() || silence >= timeout;
    let has_run = match &rebuild.activity {
        Some(before) => *before != activity,
        // Another cluster has taken over an archive that had no head.
        None => head.heartbeat_ms.is_some(),
    };

    let owner = &head.owner;
    let refusal = format!(
        "writes are refused, because a rebuild would lose them: the archive belongs to {owner}"
    );
    let release = command_line(&["rqctl", "archive", "release", &archive.to_string()]);
    let choice = format!(
        "If that owner still runs, remove or change -archive here. If it has stopped permanently, run: {release}"
    );
    Ok(if has_run && !is_gone {
        Standing::Refused(format!(
            "{refusal}, which gives signs of life. Remove or change -archive on the nodes of this cluster, and restart them. If this cluster replaces that one, stop its remaining nodes instead"
        ))
    } else if has_run {
        Standing::Refused(format!(
            "{refusal}, which has run since this cluster was restored, and may have archived later writes. {choice}"
        ))
    } else if head.heartbeat_ms.is_none() {
        Standing::Refused(format!(
            "{refusal}, which does not show whether it runs, as only clusters of 0.12.0 or later do. {choice}"
        ))
    } else if is_gone {
        Standing::Granted(rebuild)
    } else {
        Standing::Waiting(format!(
            "this cluster takes the archive over automatically, once {owner} has given no sign of life for {timeout:?}"
        ))
    })
}

/// Records a reading of the owner's activity, and returns for how long it has been unchanged.
pub(super) fn measure_silence(
    shared: &ServiceState,
    activity: &OwnerActivity,
    interval: Duration,
) -> Duration {
    let mut silence = lock(&shared.owner_silence);
    let duration = match &*silence {
        // An outage of the store does not count, because the owner could not reach it either.
        Some(last) if last.activity == *activity => {
            last.duration + last.checked.elapsed().min(interval).min(BACKOFF.1)
        }
        _ => Duration::ZERO,
    };
    *silence = Some(Silence { activity: activity.clone(), duration, checked: Instant::now() });
    duration
}
