//! `archive watch`: archives a SQLite file that another program writes.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use rq_archive::{PlainFile, Service, Settings, Status};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal,
};
use serde_json::json;
use tokio::{task::spawn_blocking, time::sleep};

use super::store::{blocking, location, open_at};
use crate::{Context, backup::encryptor::recipients, cli::ArchiveWatch, signals::stopped};

/// The most data to buffer on disk while the object store is unavailable.
const SPOOL_BYTES: u64 = 1 << 30;
/// The time limit for archiving the last changes at shutdown.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// `archive watch`.
pub(super) async fn watch(context: &Context, args: &ArchiveWatch) -> Result<(), Failure> {
    let (archive, name) = (
        open_at(context, &location(context, Some(&args.url)).await?)?,
        args.file.display().to_string(),
    );
    let archive = archive.with_keys(recipients(&args.encrypt_to)?, context.identities()?);
    if !archive.can_read_own_files() {
        let message = "--encrypt-to needs --identity with the private key of one of the recipients, to continue the archive and to test restores";
        return Err(Failure::new(Exit::Usage, message));
    }
    let path = args
        .file
        .canonicalize()
        .map_err(|error| crate::backup::catalog::unreadable(&name, &error))?;
    let folder = path.with_added_extension("rq-archive");
    let file = PlainFile::open(&path, &folder)
        .map_err(|error| Failure::new(Exit::Invalid, format!("{name}: {error}")))?;
    // Fail at once on a wrong bucket or key. Later outages of the store are tolerated.
    blocking(&archive, rq_archive::Archive::proof).await?;
    let asks = !args.once && args.keep.warn_if_ambiguous() && terminal::can_ask();
    let danger = asks.then_some(&terminal::Danger::Moderate);
    if !context.agree(&format!("This archives {name} to {archive}"), danger, &[])? {
        return Ok(());
    }
    let _scratch = Scratch::take(&folder)?;
    let settings = Settings {
        interval: args.interval,
        levels: args.levels,
        keep: (!args.once).then_some(args.keep.period),
        proof_interval: (!args.once).then_some(args.proof_interval),
        spool_bytes: SPOOL_BYTES,
        scratch: folder,
    };
    let service = Arc::new(Service::start(archive.clone(), Arc::new(file), settings));
    if !args.once {
        context.say(&format!("archiving {name} to {archive}; press Ctrl-C to stop"));
        tokio::select! {
            _ = stopped() => {}
            failure = report_until_failure(context, &service, false) => return Err(failure),
        }
    }
    let (flushing, usual) =
        (Arc::clone(&service), if args.once { Duration::MAX } else { FLUSH_TIMEOUT });
    let timeout_or = context.timeout_or(None, usual);
    let is_flushed = tokio::select! {
        flushed = spawn_blocking(move || flushing.flush(timeout_or)) => flushed.unwrap_or(false),
        failure = report_until_failure(context, &service, true), if args.once => return Err(failure),
        failure = stopped() => return Err(failure),
    };
    let status = service.status();
    if !is_flushed {
        let cause = status.error.map_or_else(String::new, |error| format!(": {error}"));
        return Err(Failure::new(
            Exit::TimedOut,
            format!("the last changes to {name} were not archived{cause}"),
        ));
    }
    drop(spawn_blocking(move || service.close(FLUSH_TIMEOUT)).await);
    let data = json!({ "file": name, "url": status.url, "txid": status.txid, "files": status.files, "bytes": status.bytes });
    context.done(&format!("{name} is archived up to tx{}", status.txid), &name, data)
}

/// Reports errors and recoveries until the service gives up or, if `is_strict`, anything fails.
async fn report_until_failure(context: &Context, service: &Service, is_strict: bool) -> Failure {
    let impairments = |status: &Status| {
        let proof =
            status.proof.error.as_ref().map(|error| format!("the restore test failed: {error}"));
        let errors =
            [status.error.clone(), status.snapshot_error.clone(), status.upkeep_error.clone()];
        (
            errors,
            proof
                .into_iter()
                .chain(status.lost.clone())
                .chain(status.store_warnings.clone())
                .collect::<Vec<_>>(),
        )
    };
    let mut before = Status::default();
    loop {
        sleep(POLL_INTERVAL).await;
        let (has_ended, status) = (service.has_ended(), service.status());
        if let Some(error) =
            status.error.as_ref().filter(|_| has_ended || (is_strict && before.error.is_some()))
        {
            return Failure::new(
                if has_ended { Exit::Refused } else { Exit::Failed },
                format!("{}: {error}", status.url),
            );
        }
        let ((errors, found), (errors_before, found_before)) =
            (impairments(&status), impairments(&before));
        for change in errors_before.iter().zip(&errors).filter(|_| !is_strict) {
            match change {
                (before, Some(error))
                    if before.is_none() || is_new_file_error(before.as_deref(), error) =>
                {
                    terminal::warn(&format!("{error}; retrying"));
                }
                (Some(_), None) => context.say("archiving has recovered"),
                _ => {}
            }
        }
        found.iter().filter(|it| !found_before.contains(it)).for_each(|it| terminal::warn(it));
        if status.proof.time != before.proof.time && !is_strict {
            context.say(&format!("tx{} passed the restore test", status.proof.txid));
        }
        before = status;
    }
}

/// Whether the file has a new problem, such as damage after its replacement. The errors of a store vary with each attempt.
fn is_new_file_error(before: Option<&str>, error: &str) -> bool {
    before != Some(error) && error.contains(rq_sqlite::WatchedDatabase::OPERATION)
}

/// The temporary directory next to the database. It is locked while this value exists, and removed on drop.
struct Scratch {
    path: PathBuf,
    _lock: fs::File,
}

impl Scratch {
    fn take(path: &Path) -> Result<Self, Failure> {
        use std::os::unix::fs::DirBuilderExt as _;
        let failed = |error| Failure::new(Exit::Failed, format!("{}: {error}", path.display()));
        fs::DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(failed)?;
        let lock = fs::File::open(path).map_err(failed)?;
        if let Err(fs::TryLockError::WouldBlock) = lock.try_lock() {
            return Err(Failure::new(
                Exit::Locked,
                "another rqctl archive watch is already running for this file",
            ));
        }
        // Remove the files that a killed run left.
        for left in fs::read_dir(path).map_err(failed)?.flatten().map(|entry| entry.path()) {
            fs::remove_file(&left).or_else(|_| fs::remove_dir_all(&left)).map_err(failed)?;
        }
        Ok(Self { path: path.to_owned(), _lock: lock })
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // The next run removes what is left.
        drop(fs::remove_dir_all(&self.path));
    }
}
