//! Archives many plain files in one process.
//!
//! [`Watcher::poll`] finds databases (`scan`), and compares the attributes of their files with those at the last
//! snapshot (`source`). Each file then requests the tasks that are due (`file`, `tasks`), which run on shared threads (`pool`).
//!
//! - An idle file costs two `stat` calls per poll. It has no thread, and in a directory makes no request.
//! - A task that fails returns its thread, and is requested again after a delay. So no file holds up another.
//! - Each kind of task has its own threads, so a slow store or a restore test delays no snapshot.

mod file;
mod pool;
mod scan;
mod source;
mod tasks;

use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{Arc, Mutex},
    time::Duration,
};

use rq_sqlite::WatchedDatabase;

use self::{
    file::{Task, WatchedFile},
    pool::Pool,
    scan::Scanner,
};
use super::{POLL_INTERVAL, Settings, status::Status};
use crate::Archive;

/// The longest time between two polls.
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(1);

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
    /// Whether databases are switched to WAL mode.
    pub enables_wal: bool,
    /// The settings of every archive.
    pub settings: Settings,
}

/// The state of one watched database.
#[derive(Clone, Debug, Default)]
pub struct FileStatus {
    /// The state of the database's archive.
    pub archive: Status,
    /// How far archiving has come.
    pub progress: FileProgress,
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

    fn poll_interval(&self) -> Duration {
        self.settings.interval.clamp(Duration::from_millis(1), POLL_INTERVAL_MAX)
    }
}

impl Watcher {
    /// Finds the databases. With [`WatchOptions::enables_wal`] it converts them, before an application can lock them.
    pub fn new(archive: Archive, options: WatchOptions) -> Self {
        let (is_store_checked, open_databases, scanner, files) = Default::default();
        let pools = Task::ALL.map(|task| Pool::new(task.threads_max()));
        let resources = Arc::new(Resources { options, pools, is_store_checked, open_databases });
        let mut watcher = Self { archive, resources, scanner, files, is_closing: false };
        watcher.add_new_files();
        let options = &watcher.resources.options;
        for name in watcher.files.keys().filter(|_| options.enables_wal) {
            // The start of the file tries again, and reports a failure.
            drop(WatchedDatabase::enable_wal(&options.path_of(name), &options.settings.scratch));
        }
        watcher
    }

    /// Notices changes and starts the work that is due, without waiting for it. Returns the time until the next call.
    pub fn poll(&mut self) -> Duration {
        let (options, count) = (&self.resources.options, self.files.len());
        self.files.retain(|name, file| match file {
            Ok(file) => file.poll(),
            Err(_) => options.path_of(name).exists(),
        });
        if self.files.len() < count {
            // A new file may already have the name of a deleted one.
            self.scanner.forget_listings();
        }
        if self.files.len() < count || (self.scanner.is_due() && !self.is_closing) {
            self.add_new_files();
        }
        if self.is_closing { POLL_INTERVAL } else { self.resources.options.poll_interval() }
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
        };
        self.files
            .iter()
            .map(|(name, file)| {
                (name.clone(), file.as_ref().map_or_else(refused, |file| file.status()))
            })
            .collect()
    }

    /// A message for each directory or file that could not be searched for databases.
    pub fn search_errors(&self) -> Vec<String> {
        self.scanner.errors()
    }

    fn add_new_files(&mut self) {
        let options = &self.resources.options;
        for name in self.scanner.scan(options, &|name| self.files.contains_key(name)) {
            let file = self
                .archive
                .child(&name)
                .map(|archive| WatchedFile::new(options.path_of(&name), archive, &self.resources));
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
