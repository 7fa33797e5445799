//! Supports `backup create` under cron: prevents concurrent and needless runs, and writes a metrics file.

use std::{
    fmt::Write as _,
    fs::{self, File, TryLockError},
    io,
    path::{Path, PathBuf},
    process::Command,
    time::{Duration, Instant},
};

use jiff::Timestamp;
use rq_terminal::failure::{Exit, Failure};
use tokio::time::timeout;

use crate::{
    Context,
    backup::{
        catalog::{self, BackupFile, Directory},
        spool::in_thread,
    },
    cli::BackupCreate,
    cluster::MEMBER_TIMEOUT,
    signals::unless_stopped,
};

/// The newest backup after a run, whether new or reused.
pub(super) struct NewestBackup {
    pub(super) time: Timestamp,
    pub(super) bytes: u64,
    pub(super) path: PathBuf,
}

/// Takes a lock that is held until the returned file is closed. The kernel releases it however the process exits.
///
/// # Errors
/// Another run still holds it after `wait`, or the file cannot be used.
pub(super) async fn lock(
    context: &Context,
    path: &Path,
    wait: Option<Duration>,
) -> Result<File, Failure> {
    let name = path.display();
    let refused = |exit, reason: &str| Failure::new(exit, format!("lock {name}: {reason}"));
    let unusable = |error: io::Error| refused(Exit::Failed, &error.to_string());
    let file = File::options().create(true).truncate(false).write(true).open(path);
    let file = file.map_err(unusable)?;
    match file.try_lock() {
        Ok(()) => return Ok(file),
        Err(TryLockError::WouldBlock) => {}
        Err(TryLockError::Error(error)) => return Err(unusable(error)),
    }
    let Some(wait) = wait else { return Err(refused(Exit::Locked, "held by another run")) };
    context.say(&format!("waiting for lock {name}: held by another run"));
    match timeout(wait, in_thread(move |_| file.lock().map(|()| file))).await {
        Ok(locked) => locked?.map_err(unusable),
        Err(_) => {
            let reason = format!("still held by another run after {} s", wait.as_secs_f64());
            Err(refused(Exit::Locked, &reason))
        }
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
        match BackupFile::find(path).await {
            Err(failure) if failure.exit == Exit::NotFound => Vec::new(),
            copy => vec![copy?],
        }
    };
    let of = |copy: &BackupFile| copy.valid_manifest().ok()?.cluster.clone();
    // If the cluster ID is unavailable, assume that any backup is from this cluster.
    let cluster =
        if found.iter().any(|copy| of(copy).is_some()) { cluster_id(context).await } else { None };
    let all_are_empty = found.iter().all(|copy| copy.is_empty);
    let is_like = |copy: &BackupFile| {
        // An empty backup must not keep the next run from noticing that the data is missing, or is back.
        (all_are_empty || !copy.is_empty)
            && copy.valid_manifest().is_ok_and(|manifest| {
                manifest.tables == args.tables
                    && manifest.excluded == catalog::Exclusions::of(args)
                    && manifest.recipients == args.encrypt_to
            })
            && of(copy).zip(cluster.as_ref()).is_none_or(|(its, ours)| its == *ours)
    };
    let newest = found.into_iter().filter(|copy| !copy.is_in_future()).rfind(is_like);
    let now = catalog::now();
    Ok(newest.filter(|copy| {
        Duration::try_from(now.duration_since(copy.time())).is_ok_and(|passed| passed < age)
    }))
}

async fn cluster_id(context: &Context) -> Option<String> {
    let client = context.client().ok()?;
    timeout(MEMBER_TIMEOUT, client.status()).await.ok()?.ok()?.store?.cluster_id
}

/// Runs the `--on-success` or `--on-failure` command.
///
/// # Errors
/// The backup's error, or else the command's.
pub(super) async fn run_hook(
    args: &BackupCreate,
    ended: Result<NewestBackup, Failure>,
) -> Result<(), Failure> {
    let mut shell = Command::new("sh");
    match (&ended, &args.on_success, &args.on_failure) {
        (Ok(copy), Some(command), _) => shell.args(["-c", command]).env("RQ_BACKUP", &copy.path),
        // Skip the failure command after Ctrl-C: the user already knows.
        (Err(Failure { exit, message }), _, Some(command)) if *exit != Exit::Interrupted => shell
            .args(["-c", command])
            .env("RQ_ERROR", message)
            .env("RQ_EXIT_CODE", (*exit as u8).to_string()),
        _ => return ended.map(drop),
    };
    // Standard output may be carrying the backup.
    let running = in_thread(move |_| shell.stdout(io::stderr()).status());
    let reason = match unless_stopped(
        running,
        "the --on-success or --on-failure command may still be running",
    )
    .await?
    {
        Ok(status) if status.success() => return ended.map(drop),
        Ok(status) => status.to_string(),
        Err(error) => error.to_string(),
    };
    Err(match ended {
        Ok(_) => {
            Failure::new(Exit::Sql, format!("the backup exists, but --on-success failed: {reason}"))
        }
        Err(Failure { exit, message }) => {
            Failure::new(exit, format!("{message}; --on-failure also failed: {reason}"))
        }
    })
}

/// Times a run for the metrics file.
pub(super) struct Run {
    destination: PathBuf,
    began: Instant,
}

/// Names and help texts of the metrics about the backup and the run.
const METRICS: [(&str, &str); 5] = [
    ("rq_backup_success", "1 if the last run made a backup or found a recent enough one, else 0."),
    ("rq_backup_last_run_timestamp_seconds", "Unix time at which the last run ended."),
    ("rq_backup_duration_seconds", "Duration of the last run in seconds."),
    ("rq_backup_last_success_timestamp_seconds", "Unix time of the newest backup."),
    ("rq_backup_size_bytes", "Size of the newest backup in bytes."),
];

impl Run {
    /// Starts timing.
    pub(super) fn begin(destination: &Path) -> Self {
        Self { destination: destination.to_owned(), began: Instant::now() }
    }

    /// Writes the metrics file. After a failure, the metrics about the newest backup keep their previous values.
    ///
    /// # Errors
    /// The file cannot be written.
    pub(super) fn write_metrics(
        &self,
        file: &Path,
        ended: &Result<NewestBackup, Failure>,
    ) -> Result<(), Failure> {
        let label = label(crate::backup::cloud::bare(&self.destination.display().to_string()));
        let (time, bytes) = match ended {
            Ok(copy) => (Some(copy.time.as_second().to_string()), Some(copy.bytes.to_string())),
            Err(_) => {
                // A missing or invalid file means no previous values.
                let before = fs::read_to_string(file).unwrap_or_default();
                let value = |name: &str| {
                    let start = format!("{name}{label} ");
                    before.lines().find_map(|line| line.strip_prefix(&start)).map(str::to_owned)
                };
                (value(METRICS[3].0), value(METRICS[4].0))
            }
        };
        let values = [
            Some(u8::from(ended.is_ok()).to_string()),
            Some(catalog::now().as_second().to_string()),
            Some(format!("{:.3}", self.began.elapsed().as_secs_f64())),
            time,
            bytes,
        ];
        let mut text = String::new();
        for ((name, help), value) in METRICS.iter().zip(values) {
            let Some(value) = value else { continue };
            write!(text, "# HELP {name} {help}\n# TYPE {name} gauge\n{name}{label} {value}\n")
                .expect("writing to a String cannot fail");
        }
        // World-readable: the collector runs as another user.
        catalog::replace(file, text.as_bytes(), 0o644)
    }
}

/// Formats the destination as a Prometheus label.
fn label(destination: &str) -> String {
    let escaped = destination.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
    format!("{{destination=\"{escaped}\"}}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_run_keeps_the_metrics_of_the_newest_backup() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("rq.prom");
        let run = Run::begin(Path::new("/a \"b\"/"));
        let failure = || Err(Failure::new(Exit::Unreachable, "gone"));
        let said = |name: &str| {
            let text = fs::read_to_string(&file).unwrap();
            let line = text.lines().find(|line| line.starts_with(name)).map(str::to_owned);
            line.map(|line| line.rsplit_once(' ').unwrap().1.to_owned())
        };
        run.write_metrics(&file, &failure()).unwrap();
        assert_eq!((said("rq_backup_success"), said("rq_backup_size")), (Some("0".into()), None));
        let time = Timestamp::from_second(77).unwrap();
        run.write_metrics(&file, &Ok(NewestBackup { time, bytes: 5, path: PathBuf::new() }))
            .unwrap();
        assert_eq!(said("rq_backup_success{destination=\"/a \\\"b\\\"/\"}"), Some("1".into()));
        run.write_metrics(&file, &failure()).unwrap();
        assert_eq!(said("rq_backup_success"), Some("0".into()));
        assert_eq!(said("rq_backup_last_success"), Some("77".into()));
        assert_eq!(said("rq_backup_size"), Some("5".into()));
    }
}
