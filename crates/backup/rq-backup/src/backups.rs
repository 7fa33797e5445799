//! Makes a backup at an interval, if this node is the leader and the database has changed.

mod inheritance;
mod protection;
mod pruning;

use std::{
    error,
    io::{self, Write},
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard},
    time::{Duration, Instant},
};

use jiff::Timestamp;
use rq_blob::{
    JobProgress, Step,
    codec::{Digest, Hasher},
};
use rq_sync::lock;
use rq_text::duration::GoDuration;
use serde::Serialize;
use tokio::{sync::watch, time::MissedTickBehavior};

use crate::{
    config::BackupConfig,
    content::Chunks,
    destination::{Origin, Target},
    error::Error,
    foreign::{ForeignBackup, ForeignBackups, RestoreSource},
    name,
    stop::{Stop, stopped, unless_stopped},
};

/// How long to wait after a failure before retrying. Doubles with each consecutive failure, up to the interval.
const RETRY_DELAY: Duration = Duration::from_secs(60);

/// How often a store is checked again while it is inaccessible.
const ACCESS_CHECK_INTERVAL: Duration = Duration::from_secs(15);

/// How long the copying and checking of the database count as progress. SQLite reports none, and
/// both use only the node's own disk.
const LOCAL_WORK_MAX: Duration = Duration::from_hours(6);

/// The interface that backups need from a node.
pub trait Database: Send + Sync + 'static {
    /// Whether this node is the leader.
    fn is_leader(&self) -> bool;

    /// The index of the last log entry that changed the database.
    fn last_change(&self) -> u64;

    /// The ID of the cluster whose log that index belongs to.
    fn cluster(&self) -> Option<String>;

    /// The source from which this process has initialized the database, if it is known.
    fn restored_from(&self) -> Option<RestoreSource>;

    /// Whether the node reports that its database is damaged.
    fn reports_damage(&self) -> bool;

    /// The current time.
    fn now(&self) -> Timestamp;

    /// Copies the complete database into a new file at this path. The copy holds at least the change that
    /// [`last_change`](Self::last_change) returned before. With `vacuum` it has no free pages.
    fn copy(
        &self,
        path: &Path,
        vacuum: bool,
    ) -> impl Future<Output = Result<(), Box<dyn error::Error + Send + Sync>>> + Send;

    /// Takes a snapshot that needs no disk space, after [`copy`](Self::copy) has failed with
    /// [`io::ErrorKind::StorageFull`]. By default this is not supported.
    fn stream(
        &self,
    ) -> impl Future<Output = Result<DatabaseStream, Box<dyn error::Error + Send + Sync>>> + Send
    {
        async { Err(io::Error::from(io::ErrorKind::StorageFull).into()) }
    }

    /// Begins to watch an upload, which must not take the space that the database needs.
    fn guard_upload(&self) -> Option<rq_blob::SpaceGuard> {
        None
    }

    /// Runs an integrity check on a copy.
    fn check(
        &self,
        path: &Path,
    ) -> impl Future<Output = Result<(), Box<dyn error::Error + Send + Sync>>> + Send;
}

/// A database file that is produced while it is uploaded.
pub struct DatabaseStream {
    /// Its size.
    pub bytes: u64,
    /// Writes it. Called on a thread that may block.
    pub write: WriteDatabase,
}

/// A function that writes a database file.
pub type WriteDatabase = Box<dyn FnOnce(&mut dyn Write) -> io::Result<()> + Send>;

/// Automatic backups of a database.
#[derive(Debug)]
pub struct Backups<D> {
    config: BackupConfig,
    database: D,
    scratch: PathBuf,
    state: Mutex<BackupHistory>,
    foreign: ForeignBackups,
    progress: JobProgress,
}

#[derive(Debug, Default)]
struct BackupHistory {
    counts: Counts,
    last: LastBackup,
    /// The index of the last change for which no further backup is needed.
    covered_index: u64,
    /// The index of the last change in the backup that this process has made of a damaged database.
    damaged_index: u64,
    /// The name of the last backup, if the configured one holds a backup that must not be overwritten.
    other_name: Option<String>,
    /// When and why the last attempt failed, if it did. The stored backup may then be older than the state says.
    failure: Option<(Timestamp, String)>,
    /// When and why the check of the store's settings failed, until it or a backup succeeds.
    inaccessible: Option<(Timestamp, String)>,
    /// Whether that check has ended with a success.
    is_access_verified: bool,
    /// Why the last pruning has kept backups that the rules would delete.
    pruning_error: Option<String>,
}

/// A temporary copy of the database, and its directory.
type LocalCopy = (rq_storage::Disposable, tempfile::TempDir);

/// What is done to a copy of the database before it is stored.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Treatment {
    /// The copy is vacuumed and checked, if that is configured.
    AsConfigured,
    /// Nothing is done, because both would fail on a damaged database.
    Unchanged,
}

/// The last backup that this process has made, or has found in the store as the leader.
#[derive(Clone, Copy, Debug, Default)]
struct LastBackup {
    index: u64,
    made: Option<Timestamp>,
    bytes: u64,
    took: GoDuration,
    verified: Option<Timestamp>,
}

/// The backup status of this process.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Status {
    /// Where backups are stored.
    pub upload_destination: String,
    /// The name of the last backup, if the destination holds a backup that must not be overwritten.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stored_as: Option<String>,
    /// The interval between backups.
    pub upload_interval: String,
    /// When the last backup was stored; year 1 if there is none.
    pub last_upload_time: String,
    /// How long the last backup took; zero if another process made it.
    pub last_upload_duration: String,
    /// The index of the last change in it.
    pub last_index: String,
    /// When a backup was last verified.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_verified_time: Option<String>,
    /// When the last attempt failed, if it did.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_error_time: Option<String>,
    /// Why the last attempt failed, with the remedy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_error: Option<String>,
    /// For how long a backup that is due has not advanced, if it is stalled.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stalled_seconds: Option<u64>,
    /// Whether the store has accepted this process since it started.
    pub access_verified: bool,
    /// Why the check of the store fails, until it has succeeded once.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub access_error: Option<String>,
    /// Which clock keeps old backups from being deleted.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pruning_error: Option<String>,
    /// The last backup of another cluster at the destination, unless the database was restored with its data.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub foreign: Option<ForeignBackup>,
}

/// Counters of this process, and figures about the last backup that it knows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Counts {
    /// Backups stored.
    pub num_uploads_ok: u64,
    /// Failed attempts.
    pub num_uploads_fail: u64,
    /// Intervals in which nothing had changed since the last backup of this process.
    pub num_uploads_skipped: u64,
    /// Intervals in which nothing had changed since the last backup of another process.
    pub num_uploads_skipped_id: u64,
    /// How often the index of the last backup could not be read.
    pub num_sum_get_fail: u64,
    /// The total size of all backups stored.
    pub total_upload_bytes: u64,
    /// The size of the last backup.
    pub last_upload_bytes: u64,
    /// When the last backup was stored, in seconds since 1970; 0 if none was.
    pub last_upload_timestamp: i64,
    /// When a backup was last verified; 0 if none was.
    pub last_verified_timestamp: i64,
}

impl<D: Database> Backups<D> {
    /// Creates the backup task. Temporary copies go into the directory `scratch`.
    pub fn new(config: BackupConfig, database: D, scratch: PathBuf) -> Self {
        Self {
            config,
            database,
            scratch,
            state: Mutex::default(),
            foreign: ForeignBackups::default(),
            progress: JobProgress::default(),
        }
    }

    /// Makes backups until `stop` turns true; the first after one interval.
    pub async fn run(&self, stop: watch::Receiver<bool>) {
        tokio::select! {
            () = self.back_up(stop) => {}
            never = self.check_access() => match never {},
            never = self.inherit_on_election() => match never {},
            never = self.foreign.watch(&self.config, &self.database) => match never {},
        }
    }

    /// Reports wrong settings at once, instead of after an interval and minutes of retries.
    async fn check_access(&self) -> ! {
        let store = &self.config.store;
        while let Err(error) = store.check_access().await {
            let failure = (self.database.now(), error.to_string());
            if self.state().counts.num_uploads_ok > 0 {
                break;
            } else if self.state().inaccessible.replace(failure).is_none() {
                tracing::warn!(component = "uploader", "cannot access {store}: {error}");
            }
            tokio::time::sleep(ACCESS_CHECK_INTERVAL).await;
        }
        self.state().inaccessible = None;
        self.state().is_access_verified = true;
        std::future::pending().await
    }

    async fn back_up(&self, mut stop: Stop) {
        let mut ticks = tokio::time::interval(self.config.interval);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        // The first tick completes immediately.
        ticks.tick().await;
        let mut retry_delay = RETRY_DELAY;
        loop {
            tokio::select! {
                () = stopped(&mut stop) => return,
                _ = ticks.tick() => {}
            }
            if !self.database.is_leader() {
                // An earlier failure must not reappear when this node leads again.
                self.progress.set_failing(false);
                self.state().failure = None;
                self.state().pruning_error = None;
                continue;
            }
            let outcome = self.progress.begin().scope(self.round(&mut stop)).await;
            let is_expected =
                matches!(outcome, Ok(()) | Err(Error::LostLeadership | Error::DamageReported));
            self.progress.set_failing(!is_expected);
            match outcome {
                Ok(()) => retry_delay = RETRY_DELAY,
                Err(Error::Stopped) => return,
                Err(error @ (Error::LostLeadership | Error::DamageReported)) => {
                    tracing::info!(
                        component = "uploader",
                        "backup to {}: {error}",
                        self.config.store
                    );
                }
                Err(error) => {
                    let pause = retry_delay.min(self.config.interval);
                    retry_delay = pause * 2;
                    ticks.reset_after(pause);
                    let store = &self.config.store;
                    tracing::warn!(
                        component = "uploader",
                        "failed to upload to {store}: {error}; retrying in {}",
                        GoDuration::from(pause)
                    );
                    let mut state = self.state();
                    state.counts.num_uploads_fail += 1;
                    state.failure = Some((self.database.now(), error.to_string()));
                }
            }
        }
    }

    /// Makes a backup if the database has changed since the last one.
    async fn round(&self, stop: &mut Stop) -> Result<(), Error> {
        let index = self.database.last_change();
        if index <= self.state().covered_index {
            self.state().counts.num_uploads_skipped += 1;
            return Ok(());
        }
        let origin = Origin { id: self.backup_id(index), cluster: self.database.cluster() };
        if self.database.reports_damage() {
            return self.back_up_damaged(index, &origin, stop).await;
        }
        let is_recovered = unless_stopped(stop, Box::pin(self.recover_spare())).await?;
        let last = self.last_origin(stop).await?;
        // After a failure, back up again: the stored backup may have failed its verification.
        let has_failed = is_recovered || self.state().failure.is_some();
        if !has_failed && last.as_ref().is_some_and(|last| last.is_same(&origin)) {
            let mut state = self.state();
            state.counts.num_uploads_skipped_id += 1;
            state.covered_index = index;
            return Ok(());
        }
        let (began, time) = (Instant::now(), self.database.now());
        let may_be_unreadable = last.is_none() && !self.config.timestamp;
        let name = Box::pin(self.choose_name(last, &origin, time, stop)).await?;
        let spare = unless_stopped(stop, Box::pin(self.make_spare(&name))).await?;
        let before_commit = || {
            if self.database.reports_damage() {
                return Err(Error::DamageReported);
            }
            self.check_leadership()
        };
        let target = Target { name: &name, origin: &origin, time, before_commit: &before_commit };
        let own_copy = if may_be_unreadable {
            Box::pin(self.store_own_copy(target, stop)).await?
        } else {
            None
        };
        let stored = self.store_database(Treatment::AsConfigured, target, stop).await;
        if let (Err(Error::DamageReported | Error::Copy(_)), Some(spare)) = (&stored, &spare) {
            // Nothing was replaced.
            unless_stopped(stop, Box::pin(self.remove_copy(spare))).await?;
        }
        let digest = stored?;
        let verified =
            if self.config.verify { Some(self.verify(&name, &digest, stop).await?) } else { None };
        unless_stopped(stop, Box::pin(self.remove_redundant(&name, spare))).await?;
        if let Some(copy) = own_copy {
            unless_stopped(stop, Box::pin(self.remove_own_copy(&name, &copy))).await?;
        }
        self.record_success(index, began, &digest, verified);
        if let Some(keep) = self.config.keep
            && !self.database.reports_damage()
        {
            self.prune(keep, &name, stop).await?;
        }
        Ok(())
    }

    /// Overwrites one extra file, because a damaged database must displace no earlier backup, but
    /// its later writes need a backup too.
    async fn back_up_damaged(
        &self,
        index: u64,
        origin: &Origin,
        stop: &mut Stop,
    ) -> Result<(), Error> {
        if index == self.state().damaged_index {
            self.state().counts.num_uploads_skipped += 1;
            return Ok(());
        }
        let store = &self.config.store;
        let name = name::of_damaged(store.path());
        let before_commit = || self.check_leadership();
        let time = self.database.now();
        let target = Target { name: &name, origin, time, before_commit: &before_commit };
        let digest = self.store_database(Treatment::Unchanged, target, stop).await?;
        tracing::warn!(
            component = "uploader",
            "the database is damaged, so its backup at {store} is stored unchecked as {name}, and no \
             earlier backup is deleted. Follow: rqctl runbook damaged-file"
        );

        // The times in the status stay those of the last good backup.
        let mut state = self.state();
        state.damaged_index = index;
        state.failure = None;
        state.counts.total_upload_bytes += digest.bytes;
        Ok(())
    }

    /// Identifies the content of a backup. It includes the recipients, so that new keys lead to a new backup.
    fn backup_id(&self, index: u64) -> String {
        if self.config.recipients.is_empty() {
            return index.to_string();
        }
        let mut hasher = Hasher::default();
        hasher.update(self.config.recipients.keys().concat().as_bytes());
        format!("{index}-{:.16}", hasher.finish().sha256)
    }

    /// Whether the database began with all the data of the backup at this cluster and log index.
    fn has_restored(&self, position: Option<(&str, u64)>) -> bool {
        let Some((cluster, index)) = position else { return false };
        self.database.restored_from().is_some_and(|source| source.includes(cluster, index))
    }

    /// What the last backup, by any node, contains; `None` if that is not known.
    async fn last_origin(&self, stop: &mut Stop) -> Result<Option<Origin>, Error> {
        match unless_stopped(stop, self.config.store.last_origin(self.config.timestamp)).await {
            Err(Error::Stopped) => Err(Error::Stopped),
            Err(error) => {
                self.state().counts.num_sum_get_fail += 1;
                let store = &self.config.store;
                tracing::warn!(
                    component = "uploader",
                    "cannot read the metadata of the last backup at {store}, so a new backup is taken: {error}"
                );
                Ok(None)
            }
            Ok(last) => Ok(last),
        }
    }

    /// Uploads a local copy of the database. If the disk has no space for that copy, or for the
    /// upload beside it, uploads the live database.
    async fn store_database(
        &self,
        treatment: Treatment,
        target: Target<'_>,
        stop: &mut Stop,
    ) -> Result<Digest, Error> {
        let store = &self.config.store;
        let upload_copy = async {
            Step::current().allow(LOCAL_WORK_MAX);
            let copy = self.local_copy(treatment, stop).await?;
            Step::current().advance();
            let chunks = Chunks::of(&copy.0.0, &self.config)?;
            store.put(target, chunks, self.database.guard_upload(), stop).await
        };
        let shortage = match upload_copy.await {
            Err(error) if is_out_of_space(&error) => error,
            result => return result,
        };

        tracing::warn!(
            component = "uploader",
            "{shortage}; uploading without a local copy, so without vacuum or integrity check"
        );
        Step::current().allow(LOCAL_WORK_MAX);
        let opened = async { self.database.stream().await.map_err(Error::Copy) };
        let DatabaseStream { bytes, write } = unless_stopped(stop, opened).await?;
        Step::current().advance();
        let chunks = Chunks::written_by(write, bytes, &self.scratch, &self.config);
        store.put(target, chunks, self.database.guard_upload(), stop).await
    }

    /// Copies the database into a temporary directory.
    async fn local_copy(&self, treatment: Treatment, stop: &mut Stop) -> Result<LocalCopy, Error> {
        let is_as_configured = treatment == Treatment::AsConfigured;
        let directory = tempfile::Builder::new().prefix("rq-backup-").tempdir_in(&self.scratch);
        let directory = directory.map_err(Error::file(&self.scratch))?;
        let copy = directory.path().join("copy.sqlite");
        let removed = rq_storage::Disposable(copy.clone());
        let vacuum = self.config.vacuum && is_as_configured;
        let copied = async { self.database.copy(&copy, vacuum).await.map_err(Error::Copy) };
        unless_stopped(stop, copied).await?;
        if self.config.verify && is_as_configured {
            let checked = async { self.database.check(&copy).await.map_err(Error::Copy) };
            unless_stopped(stop, checked).await?;
        }
        Ok((removed, directory))
    }

    /// Fails if this node is no longer the leader: it must not overwrite a backup that the next leader has stored.
    fn check_leadership(&self) -> Result<(), Error> {
        if self.database.is_leader() { Ok(()) } else { Err(Error::LostLeadership) }
    }

    /// Reads a backup back and compares it with what was sent. Removes it if they differ, and
    /// otherwise returns the time of the verification.
    async fn verify(&self, name: &str, sent: &Digest, stop: &mut Stop) -> Result<Timestamp, Error> {
        let blob = self.config.store.blob(name)?;
        if unless_stopped(stop, async { Ok(blob.digest().await?) }).await? == *sent {
            let time = self.database.now();
            unless_stopped(stop, Box::pin(self.record_verification(time))).await?;
            return Ok(time);
        }
        self.check_leadership()?;
        blob.delete().await?;
        Err(Error::Differs(name.to_owned()))
    }

    fn record_success(
        &self,
        index: u64,
        began: Instant,
        digest: &Digest,
        verified: Option<Timestamp>,
    ) {
        let mut state = self.state();
        (state.failure, state.inaccessible) = (None, None);
        state.counts.num_uploads_ok += 1;
        state.counts.total_upload_bytes += digest.bytes;
        state.covered_index = index;
        state.last = LastBackup {
            index,
            made: Some(self.database.now()),
            bytes: digest.bytes,
            took: began.elapsed().into(),
            verified: verified.or(state.last.verified),
        };
    }

    /// The backup status of this process.
    pub fn status(&self) -> Status {
        let state = self.state();
        let LastBackup { index, made, took, verified, .. } = state.last;
        let index = index.max(state.covered_index);
        let failure = state.failure.clone().or_else(|| state.inaccessible.clone());
        let access_verified = state.is_access_verified;
        let stored_as = state.other_name.clone();
        let access_error = state.inaccessible.clone().map(|(_, reason)| reason);
        let pruning_error = state.pruning_error.clone();
        drop(state);
        // After a change of leader, this node's last error is no longer relevant.
        let (failed, reason) = failure.filter(|_| self.database.is_leader()).unzip();
        let stalled_seconds =
            if self.database.is_leader() { self.progress.stalled_seconds() } else { None };
        let time = |time: Timestamp| time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string();
        Status {
            upload_destination: self.config.store.to_string(),
            stored_as,
            upload_interval: GoDuration::from(self.config.interval).to_string(),
            last_upload_time: made.map_or_else(|| "0001-01-01T00:00:00Z".to_owned(), time),
            last_upload_duration: took.to_string(),
            last_index: index.to_string(),
            last_verified_time: verified.map(time),
            last_error_time: failed.map(time),
            last_error: reason,
            stalled_seconds,
            access_verified,
            access_error,
            pruning_error,
            foreign: self
                .foreign
                .current()
                .filter(|backup| !self.has_restored(Some(backup.position()))),
        }
    }

    /// The current counters.
    pub fn counts(&self) -> Counts {
        let state = self.state();
        let seconds = |time: Option<Timestamp>| time.map_or(0, Timestamp::as_second);
        Counts {
            last_upload_bytes: state.last.bytes,
            last_upload_timestamp: seconds(state.last.made),
            last_verified_timestamp: seconds(state.last.verified),
            ..state.counts
        }
    }

    /// A poisoned lock only says that a thread panicked; there are no invariants between the fields.
    fn state(&self) -> MutexGuard<'_, BackupHistory> {
        lock(&self.state)
    }
}

/// Whether the local copy or its upload to a directory failed because the disk is full.
fn is_out_of_space(error: &Error) -> bool {
    let cause = match error {
        Error::Copy(cause) => cause.downcast_ref::<io::Error>(),
        Error::File { source, .. } | Error::Store(rq_blob::Error::File { source, .. }) => {
            Some(source)
        }
        _ => None,
    };
    cause.is_some_and(|cause| cause.kind() == io::ErrorKind::StorageFull)
}
