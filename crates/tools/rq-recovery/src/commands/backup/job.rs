//! Supports `backup create` under cron: describes the job, and prevents needless runs.

use std::time::Duration;

use jiff::Timestamp;
use rq_command::{
    Context, Location,
    cron::{Job, JobOutput},
    survey::{MEMBER_TIMEOUT, member_status},
};
use rq_health::MemberStatus;
use rq_terminal::failure::Failure;
use tokio::time::timeout;

use crate::{
    backup::catalog::{self, BackupFile, Directory},
    cli::BackupCreate,
};

/// Describes the job that backs up to `destination`.
pub(super) fn describe(destination: &str) -> Job<'_> {
    Job {
        metric_prefix: "rq_backup",
        label: ("destination", destination),
        gauges: &[
            ("last_success_timestamp_seconds", "Unix time of the newest backup."),
            ("size_bytes", "Size of the newest backup in bytes."),
        ],
        achievement: "the backup exists",
    }
}

/// The result of a run that has made or reused this backup.
pub(super) fn output(path: Location, time: Timestamp, bytes: u64) -> JobOutput {
    JobOutput {
        gauges: vec![time.as_second().to_string(), bytes.to_string()],
        environment: vec![("RQ_BACKUP", path.into())],
    }
}

/// Returns the newest valid backup of the same cluster, tables and recipients at the destination, if it is younger than `age`. A
/// backup dated in the future does not count.
///
/// # Errors
/// The destination cannot be read.
pub(super) async fn find_recent(
    context: &Context,
    args: &BackupCreate,
    age: Duration,
) -> Result<Option<BackupFile>, Failure> {
    let path = &args.destination;
    let found = if catalog::is_directory(path) {
        catalog::list(&Directory::of(path)?).await?
    } else {
        // A backup that cannot be read is no reason to skip the next one.
        BackupFile::find(path).await.into_iter().collect()
    };
    let of = |copy: &BackupFile| copy.manifest.as_ref().ok()?.cluster.clone();
    let status =
        if found.iter().any(|copy| of(copy).is_some()) { node_status(context).await } else { None };
    // If the cluster ID is unavailable, assume that any backup is from this cluster.
    let cluster = status.as_ref().and_then(MemberStatus::cluster_id);
    // Pruning keeps every backup of a damaged database, so they must not be made at every run.
    let is_still_damaged = status.as_ref().is_some_and(|status| status.damage().is_some());
    let all_are_empty = found.iter().all(|copy| copy.is_empty);
    let is_like = |copy: &BackupFile| {
        // An empty backup must not keep the next run from noticing that the data is missing, or is back.
        (all_are_empty || !copy.is_empty)
            && copy.manifest.as_ref().is_ok_and(|manifest| {
                (copy.valid_manifest().is_ok() || (manifest.damaged && is_still_damaged))
                    && manifest.tables == args.tables
                    && manifest.excluded == catalog::Exclusions::of(args)
                    && manifest.recipients == args.encrypt_to
            })
            && of(copy).zip(cluster).is_none_or(|(its, ours)| its == ours)
    };
    let newest = found.into_iter().filter(|copy| !copy.is_in_future()).rfind(is_like);
    let now = catalog::now();
    Ok(newest.filter(|copy| {
        Duration::try_from(now.duration_since(copy.time())).is_ok_and(|passed| passed < age)
    }))
}

async fn node_status(context: &Context) -> Option<MemberStatus> {
    let client = context.client().ok()?;
    timeout(MEMBER_TIMEOUT, member_status(&client)).await.ok()?.ok()
}
