//! Archives many plain files in one process.
//!
//! [`Watcher::poll`] finds databases (`scan`), and compares the attributes of their files with those at the last
//! snapshot (`source`). Each file then requests the tasks that are due (`file`, `tasks`), which run on shared threads (`pool`).
//! Whether a file may write its archive is decided by a pure state machine (`life`), from the facts
//! that `origin` and `claiming` gather.
//!
//! - An idle file costs two `stat` calls per poll. It has no thread, and in a directory makes no request.
//! - A task that fails returns its thread, and is requested again after a delay. So no file holds up another.
//! - Each kind of task has its own threads, so a slow store or a restore test delays no snapshot.

mod claiming;
mod file;
mod life;
mod origin;
mod pool;
mod scan;
mod source;
mod tasks;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
    time::Duration,
};

pub use self::origin::{FileOrigin, Supersession};
use self::{
    file::{Task, WatchedFile},
    pool::Pool,
    scan::Scanner,
};
use super::{POLL_INTERVAL, Settings, status::Status};
use crate::{ApplicationUser, Archive, provenance::wal_metadata, service::plain::enable_wal};

/// The longest time between two polls.
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(1);
/// How often an open database is checked for a checkpoint of its application.
const CHECKPOINT_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// Receives the path of a file, and the point that the file supersedes.
type SupersessionHandler = Arc<dyn Fn(&Path, &Supersession) + Send + Sync>;

/// Which databases are archived.
#[derive(Clone)]
pub enum Selection {
    /// The path is one database, whose archive is the location itself.
    File,
    /// The path is a directory. The function chooses among the databases below it, by their relative paths.
    Directory(Arc<dyn Fn(&str) -> bool + Send + Sync>),
}

/// What a [`Watcher`] archives, and how.
#[derive(Clone)]
pub struct WatchOptions {
    /// The canonical path of the file or directory.
    pub path: PathBuf,
    /// The databases at that path.
    pub selection: Selection,
    /// Whether the databases behind the symbolic link with this relative path may stay unarchived.
    pub skips_link: Arc<dyn Fn(&str) -> bool + Send + Sync>,
    /// Whether a file that is stale when it is found may supersede the newest point.
    pub accepts_stale: bool,
    /// Whether databases are switched to WAL mode.
    pub enables_wal: bool,
    /// The user who must remain able to write the databases.
    pub application: ApplicationUser,
    /// The settings of every archive.
    pub settings: Settings,
    /// How long an archive must have had no new point before its watcher counts as gone.
    pub takeover_delay: Duration,
    /// Called before a file supersedes a point whose commits the file may lack.
    pub report_supersession: SupersessionHandler,
}

/// The state of one watched database.
#[derive(Clone, Debug, Default)]
pub struct FileStatus {
    /// The state of the database's archive.
    pub archive: Status,
    /// How far archiving has come.
    pub progress: FileProgress,
    /// Whether the last attempt to archive has failed because of the database, not of the store.
    pub has_database_error: bool,
}

/// How far the archiving of a database has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum FileProgress {
    /// Nothing has been archived by this process yet.
    #[default]
    Starting,
    /// Changes are archived as they happen.
    Running,
    /// The store has failed repeatedly.
    StoreFails,
    /// Reading the database has failed repeatedly.
    DatabaseFails,
    /// Nothing is archived until the operator acts.
    Refused,
    /// Nothing is archived while another watcher writes the archive.
    Displaced,
    /// Every commit before [`Watcher::close`] is archived.
    Complete,
}

/// Archives a file, or the databases below a directory, for as long as it is polled.
pub struct Watcher {
    archive: Archive,
    resources: Arc<Resources>,
    scanner: Scanner,
    /// The databases by relative path, or why a database can have no archive.
    files: BTreeMap<String, Result<Arc<WatchedFile>, String>>,
    /// The origins of the databases that the first scan finds.
    origins: BTreeMap<String, FileOrigin>,
    /// The paths of the databases that have vanished, and left commits in their WALs.
    orphaned_wals: BTreeSet<PathBuf>,
    is_closing: bool,
}

/// What the files of a watcher share.
struct Resources {
    options: WatchOptions,
    /// The threads for each [`Task`].
    pools: [Pool; Task::ALL.len()],
    is_store_checked: Mutex<bool>,
    /// Each open database holds a clone.
    open_databases: Arc<()>,
}

impl WatchOptions {
    /// The path of the database with this relative path, which is empty for [`Selection::File`].
    pub fn path_of(&self, name: &str) -> PathBuf {
        if name.is_empty() { self.path.clone() } else { self.path.join(name) }
    }

    /// The relative paths of the databases. This process must not have opened any of them.
    pub fn find_databases(&self) -> Vec<String> {
        Scanner::default().scan(self, &|_| false)
    }

    /// A message for each symbolic link that leads to a database which would not be archived. This
    /// process must not have opened any database.
    pub fn find_linked_databases(&self) -> Vec<String> {
        let mut scanner = Scanner::default();
        scanner.scan(self, &|_| false);
        scanner.link_errors().collect()
    }

    fn poll_interval(&self) -> Duration {
        self.settings.interval.clamp(Duration::from_millis(1), POLL_INTERVAL_MAX)
    }
}

impl Watcher {
    /// Finds the databases. With [`WatchOptions::enables_wal`] it converts them, before an application can lock them.
    pub fn new(
        archive: Archive,
        options: WatchOptions,
        origins: BTreeMap<String, FileOrigin>,
    ) -> Self {
        let (is_store_checked, open_databases, scanner, files) = Default::default();
        let pools = Task::ALL.map(|task| Pool::new(task.threads_max()));
        let resources = Arc::new(Resources { options, pools, is_store_checked, open_databases });
        let mut watcher = Self {
            archive,
            resources,
            scanner,
            files,
            origins,
            orphaned_wals: BTreeSet::new(),
            is_closing: false,
        };
        watcher.add_new_files();
        watcher.origins.clear();
        let options = &watcher.resources.options;
        for name in watcher.files.keys().filter(|_| options.enables_wal) {
            // The start of the file tries again, and reports a failure.
            drop(enable_wal(
                &options.path_of(name),
                &options.settings.scratch,
                options.application,
            ));
        }
        watcher
    }

    /// Notices changes and starts the work that is due, without waiting for it. Returns the time until the next call.
    pub fn poll(&mut self) -> Duration {
        let (options, count) = (&self.resources.options, self.files.len());
        self.files.retain(|name, file| match file {
            Ok(file) => {
                let is_needed = file.poll();
                if !is_needed {
                    self.orphaned_wals.insert(options.path_of(name));
                }
                is_needed
            }
            Err(_) => options.path_of(name).exists(),
        });
        self.orphaned_wals.retain(|path| !path.exists() && wal_metadata(path).is_some());
        if self.files.len() < count {
            // A new file may already have the name of a deleted one.
            self.scanner.forget_listings();
        }
        if self.files.len() < count || (self.scanner.is_due() && !self.is_closing) {
            self.add_new_files();
        }
        if self.is_closing { POLL_INTERVAL } else { self.resources.options.poll_interval() }
    }

    /// Lets the checkpoints of applications proceed, which block their writers while they wait for
    /// this process. Call it between polls. Returns the time until the next call.
    pub fn yield_to_checkpoints(&self) -> Duration {
        let delay = |file: &Arc<WatchedFile>| {
            let has_yielded =
                file.source.try_lock().is_ok_and(|mut source| source.yield_to_checkpoint());
            if has_yielded { POLL_INTERVAL } else { CHECKPOINT_CHECK_INTERVAL }
        };
        self.files.values().flatten().map(delay).min().unwrap_or(POLL_INTERVAL_MAX)
    }

    /// Begins to archive the last commits. Keep polling until each file is [`FileProgress::Complete`], or has failed.
    pub fn close(&mut self) {
        self.is_closing = true;
        self.files.values().flatten().for_each(|file| file.close());
        self.scanner.forget_listings();
        self.add_new_files();
    }

    /// The state of each database, by relative path.
    pub fn status(&self) -> BTreeMap<String, FileStatus> {
        let refused = |reason: &String| FileStatus {
            archive: Status { error: Some(reason.clone()), ..Status::default() },
            progress: FileProgress::Refused,
            has_database_error: false,
        };
        self.files
            .iter()
            .map(|(name, file)| {
                (name.clone(), file.as_ref().map_or_else(refused, |file| file.status()))
            })
            .collect()
    }

    /// A message for each directory or file that could not be searched for databases, for each
    /// link to a database that is not archived, and for each WAL without its database.
    pub fn search_errors(&self) -> Vec<String> {
        let orphans = self.orphaned_wals.iter().map(|path| {
            format!(
                "{}-wal still has commits. If its database was renamed, the renamed file and its archive lack them: stop the application, and rename the database back. If it was deleted, delete the -wal and -shm files too",
                path.display()
            )
        });
        self.scanner.errors().into_iter().chain(orphans).collect()
    }

    /// The relative paths of the files that have had a SQLite WAL, but are no databases that this
    /// process can read. Each has one of the [`Self::search_errors`].
    pub fn unreadable_databases(&self) -> Vec<String> {
        self.scanner.unreadable.iter().cloned().collect()
    }

    fn add_new_files(&mut self) {
        let options = &self.resources.options;
        for name in self.scanner.scan(options, &|name| self.files.contains_key(name)) {
            let file = self.archive.child(&name).map(|archive| {
                WatchedFile::new(
                    options.path_of(&name),
                    &archive,
                    self.origins.remove(&name),
                    &self.resources,
                )
            });
            file.iter().filter(|_| self.is_closing).for_each(|file| file.close());
            self.files.insert(name, file.map_err(|error| format!("{error}; rename the file")));
        }
    }
}

impl Drop for Watcher {
    fn drop(&mut self) {
        self.files.values().flatten().for_each(|file| file.stop());
    }
}
