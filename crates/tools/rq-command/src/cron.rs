//! Runs a command as a scheduled job: after a random delay, under a lock, with metrics and hooks.
//!
//! A command passes all of its work to [`run`], including the validation of its arguments, so that
//! no failure can bypass the metrics or the hook.

use std::{
    ffi::OsString,
    fs::{self, File, Permissions, TryLockError},
    io::{self, ErrorKind},
    os::unix::fs::PermissionsExt as _,
    path::Path,
    process::Command,
    time::{Duration, Instant},
};

use jiff::Timestamp;
use rq_blob::timeout::bounded;
use rq_terminal::{
    failure::{Exit, Failure},
    interruption::{self, unless_stopped},
    status_line::Pause,
};
use tokio::time::{sleep, timeout};

use crate::{Context, blocking::in_thread, cli::CronOptions, files, store_timeout};

/// How a job appears in metrics and messages.
pub struct Job<'a> {
    /// The prefix of the names of all metrics, such as `rq_backup`.
    pub metric_prefix: &'a str,
    /// The name and the value of the label that tells jobs of one kind apart.
    pub label: (&'a str, &'a str),
    /// The names and help texts of the job's own gauges. After a failure, they keep their values.
    pub gauges: &'a [(&'a str, &'a str)],
    /// What a success means, such as "the backup exists".
    pub achievement: &'a str,
}

/// The result of a successful job.
#[derive(Default)]
pub struct JobOutput {
    /// The values of [`Job::gauges`], in their order.
    pub gauges: Vec<String>,
    /// The environment variables for `--on-success`.
    pub environment: Vec<(&'static str, OsString)>,
}

/// The names and help texts of the gauges that every job has.
const RUN_GAUGES: [(&str, &str); 3] = [
    ("success", "1 if the last run succeeded or had nothing to do, else 0."),
    ("last_run_timestamp_seconds", "Unix time at which the last run ended."),
    ("duration_seconds", "Duration of the last run in seconds."),
];

/// Runs `work` as `options` specify. A dry run ignores them. A signal is a failure like any other.
///
/// # Errors
/// The first failure of the lock, the work, the metrics or the hook.
pub async fn run(
    context: &Context,
    options: &CronOptions,
    job: &Job<'_>,
    work: impl Future<Output = Result<JobOutput, Failure>>,
) -> Result<(), Failure> {
    if context.global.dry_run {
        return work.await.map(drop);
    }
    let turn = unless_stopped(wait_for_turn(context, options)).await;
    let began = Instant::now();
    let (lock, mut result) = match turn {
        // The run that holds the lock writes the metrics.
        Err(failure) if failure.exit == Exit::Locked => {
            return run_hook(options, job, Err(failure)).await;
        }
        Err(failure) => (None, Err(failure)),
        Ok(lock) => (lock, unless_stopped(work).await),
    };
    result = store_timeout::explain(result);
    if let Some(file) = &options.metrics {
        let written = job.write_metrics(file, began.elapsed(), result.as_ref().ok());
        result = result.and_then(|output| written.map(|()| output));
    }
    drop(lock);
    run_hook(options, job, store_timeout::explain(result)).await
}

/// Sleeps for `--jitter`, and takes the `--lock`.
async fn wait_for_turn(context: &Context, options: &CronOptions) -> Result<Option<File>, Failure> {
    if let Some(longest) = options.jitter {
        sleep(longest.mul_f64(fastrand::f64())).await;
    }
    match &options.lock {
        Some(path) => lock(context, path, options.lock_wait).await.map(Some),
        None => Ok(None),
    }
}

/// Takes a lock that is held until the returned file is closed. The kernel releases it however the process exits.
///
/// # Errors
/// Another run still holds it after `wait`, or the file cannot be used.
async fn lock(context: &Context, path: &Path, wait: Option<Duration>) -> Result<File, Failure> {
    let name = path.display();
    let refused = |exit, reason: &str| Failure::new(exit, format!("lock {name}: {reason}"));
    let unusable = |error: io::Error| refused(Exit::Failed, &error.to_string());
    let file = bounded(path, open_lock_file).map_err(unusable)?;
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

/// Opens a lock file, which a run as another user may have created.
fn open_lock_file(path: &Path) -> io::Result<File> {
    if let Ok(file) = File::create_new(path) {
        rq_blob::keep_directory_owner(&file, path);
        // The umask must not lock other users out. Some file systems have no permissions.
        drop(file.set_permissions(Permissions::from_mode(0o644)));
        return Ok(file);
    }
    match File::options().create(true).truncate(false).write(true).open(path) {
        // Only NFS needs write access for an exclusive lock.
        Err(error) if error.kind() == ErrorKind::PermissionDenied => {
            File::open(path).or(Err(error))
        }
        opened => opened,
    }
}

/// Runs the `--on-success` or `--on-failure` command.
///
/// # Errors
/// The job's error, or else the command's.
async fn run_hook(
    options: &CronOptions,
    job: &Job<'_>,
    ended: Result<JobOutput, Failure>,
) -> Result<(), Failure> {
    let mut shell = Command::new("sh");
    match (&ended, &options.on_success, &options.on_failure) {
        (Ok(output), Some(command), _) => {
            shell.args(["-c", command]).envs(output.environment.clone())
        }
        // Skip the failure command after Ctrl-C: the user already knows.
        (Err(Failure { exit, message }), _, Some(command)) if *exit != Exit::Interrupted => shell
            .args(["-c", command])
            .env("RQ_ERROR", message)
            .env("RQ_EXIT_CODE", (*exit as u8).to_string()),
        _ => return ended.map(drop),
    };
    let _pause = Pause::begin();
    // Standard output may be carrying the job's data.
    shell.stdout(io::stderr());
    // `timeout` sends its signal twice, and the second one must not keep the command from starting.
    let started = shell.spawn();
    let running = in_thread(move |_| started.and_then(|mut child| child.wait()));
    let outcome = ended.as_ref().map_or_else(|failure| &*failure.message, |_| job.achievement);
    interruption::set_remainder(format!(
        "the --on-success or --on-failure command may still be running; before it: {outcome}"
    ));
    let reason = match unless_stopped(running).await? {
        Ok(status) if status.success() => return ended.map(drop),
        Ok(status) => status.to_string(),
        Err(error) => error.to_string(),
    };
    Err(match ended {
        Ok(_) => Failure::new(
            Exit::Sql,
            format!("{}, but --on-success failed: {reason}", job.achievement),
        ),
        Err(Failure { exit, message }) => {
            Failure::new(exit, format!("{message}; --on-failure also failed: {reason}"))
        }
    })
}

impl Job<'_> {
    /// Writes the metrics file. `output` is `None` after a failure.
    fn write_metrics(
        &self,
        file: &Path,
        duration: Duration,
        output: Option<&JobOutput>,
    ) -> Result<(), Failure> {
        let (prefix, (label, value)) = (self.metric_prefix, self.label);
        let escaped = value.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
        let series = |name: &str| format!("{prefix}_{name}{{{label}=\"{escaped}\"}} ");
        let mut values = vec![
            Some(u8::from(output.is_some()).to_string()),
            Some(Timestamp::now().as_second().to_string()),
            Some(format!("{:.3}", duration.as_secs_f64())),
        ];
        if let Some(output) = output {
            values.extend(output.gauges.iter().cloned().map(Some));
        } else {
            // A missing or invalid file means no previous values.
            let previous = bounded(file, |file| fs::read_to_string(file)).unwrap_or_default();
            for (name, _) in self.gauges {
                let value = previous.lines().find_map(|line| line.strip_prefix(&series(name)));
                values.push(value.map(str::to_owned));
            }
        }
        let mut text = String::new();
        for ((name, help), value) in RUN_GAUGES.iter().chain(self.gauges).zip(values) {
            let Some(value) = value else { continue };
            text += &format!("# HELP {prefix}_{name} {help}\n# TYPE {prefix}_{name} gauge\n");
            text += &format!("{}{value}\n", series(name));
        }
        // World-readable: the collector runs as another user.
        files::replace_with_mode(file, text.as_bytes(), files::PUBLIC)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_run_keeps_the_gauges_of_the_last_success() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("rq.prom");
        let job = Job {
            metric_prefix: "job",
            label: ("to", "\"b\""),
            gauges: &[("size", "")],
            achievement: "",
        };
        let metrics_after = |output| {
            job.write_metrics(&file, Duration::ZERO, output).unwrap();
            fs::read_to_string(&file).unwrap()
        };
        let output = JobOutput { gauges: vec!["5".to_owned()], ..JobOutput::default() };
        assert!(!metrics_after(None).contains("job_size"));
        assert!(metrics_after(Some(&output)).contains(r#"job_success{to="\"b\""} 1"#));
        let text = metrics_after(None);
        assert!(text.contains(r#"job_success{to="\"b\""} 0"#), "{text}");
        assert!(text.contains(r#"job_size{to="\"b\""} 5"#), "{text}");
    }
}
