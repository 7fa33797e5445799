//! A mock node: a changing database, a clock, and a running backup task.

use std::{
    error::Error,
    fs,
    path::Path,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering::SeqCst},
    },
    time::Duration,
};

use jiff::Timestamp;
use rq_backup::{BackupConfig, Backups, Counts, Database, RestoreSource};
use tempfile::TempDir;
use tokio::{sync::watch, task::JoinHandle};

/// The time of the first backup.
const BEGINNING: i64 = 1_767_323_045;

/// A database that changes when its index is raised.
#[derive(Default)]
pub(crate) struct MockDatabase {
    pub(crate) follows: AtomicBool,
    /// Whether another node becomes the leader while a copy is made.
    pub(crate) is_deposed: AtomicBool,
    /// Whether copies fail the integrity check.
    pub(crate) is_damaged: AtomicBool,
    pub(crate) reports_damage: AtomicBool,
    /// Whether the node begins to report damage while a copy is made.
    pub(crate) finds_damage: AtomicBool,
    pub(crate) restored_from: Mutex<Option<RestoreSource>>,
    pub(crate) change: AtomicU64,
    pub(crate) cluster: Mutex<Option<String>>,
    pub(crate) copies: AtomicU64,
    /// The size of the database, excluding its header.
    pub(crate) size: AtomicU64,
    /// How far the clock has advanced.
    pub(crate) seconds: AtomicI64,
}

impl MockDatabase {
    pub(crate) fn at(change: u64) -> Arc<Self> {
        Arc::new(Self { change: change.into(), size: 1000.into(), ..Self::default() })
    }

    pub(crate) fn of_cluster(cluster: &str, change: u64) -> Arc<Self> {
        let database = Self::at(change);
        *database.cluster.lock().unwrap() = Some(cluster.to_owned());
        database
    }

    /// The database as it is after its last change. The bytes are incompressible.
    pub(crate) fn content(&self) -> Vec<u8> {
        let mut content = b"SQLite format 3\0".to_vec();
        let mut word = self.change.load(SeqCst);
        for _ in 0..self.size.load(SeqCst) / 8 {
            word = word.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            content.extend((word ^ (word >> 29)).to_le_bytes());
        }
        content
    }
}

pub(crate) struct Handle(Arc<MockDatabase>);

impl Database for Handle {
    fn is_leader(&self) -> bool {
        !self.0.follows.load(SeqCst)
    }

    fn last_change(&self) -> u64 {
        self.0.change.load(SeqCst)
    }

    fn cluster(&self) -> Option<String> {
        self.0.cluster.lock().unwrap().clone()
    }

    fn restored_from(&self) -> Option<RestoreSource> {
        self.0.restored_from.lock().unwrap().clone()
    }

    fn reports_damage(&self) -> bool {
        self.0.reports_damage.load(SeqCst)
    }

    fn now(&self) -> Timestamp {
        Timestamp::from_second(BEGINNING + self.0.seconds.fetch_add(1, SeqCst)).unwrap()
    }

    async fn copy(&self, path: &Path, _: bool) -> Result<(), Box<dyn Error + Send + Sync>> {
        self.0.copies.fetch_add(1, SeqCst);
        self.0.follows.fetch_or(self.0.is_deposed.load(SeqCst), SeqCst);
        self.0.reports_damage.fetch_or(self.0.finds_damage.load(SeqCst), SeqCst);
        Ok(fs::write(path, self.0.content())?)
    }

    async fn check(&self, path: &Path) -> Result<(), Box<dyn Error + Send + Sync>> {
        if self.0.is_damaged.load(SeqCst) {
            return Err(format!("{} is damaged", path.display()).into());
        }
        Ok(())
    }
}

/// A process that makes backups.
pub(crate) struct Node {
    pub(crate) backups: Arc<Backups<Handle>>,
    pub(crate) scratch: TempDir,
    stop: watch::Sender<bool>,
    running: JoinHandle<()>,
}

impl Node {
    pub(crate) fn start(config: &str, data: &Arc<MockDatabase>) -> Self {
        let config = BackupConfig::read(config, |_| None).unwrap();
        let scratch = tempfile::tempdir().unwrap();
        let handle = Handle(Arc::clone(data));
        let backups = Arc::new(Backups::new(config, handle, scratch.path().to_owned()));
        let (stop, stopping) = watch::channel(false);
        let running = Arc::clone(&backups);
        let running = tokio::spawn(async move { running.run(stopping).await });
        Self { backups, scratch, stop, running }
    }

    /// Waits for the first check of the store, which creates a missing directory.
    pub(crate) async fn until_access_is_verified(&self) {
        self.until(|_| self.backups.status().access_verified).await;
    }

    /// Waits until the counters satisfy the predicate.
    pub(crate) async fn until(&self, reached: impl Fn(&Counts) -> bool) -> Counts {
        for _ in 0..6000 {
            let counts = self.backups.counts();
            if reached(&counts) {
                return counts;
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        panic!("not reached: {:?}", self.backups.counts());
    }

    /// Waits until the status reports the foreign backup with this file name and log index, or none.
    pub(crate) async fn until_foreign(&self, expected: Option<(&str, u64)>) {
        for _ in 0..600 {
            let foreign = serde_json::json!(self.backups.status().foreign);
            let name = foreign["url"].as_str().and_then(|url| url.rsplit('/').next());
            if name.zip(foreign["index"].as_u64()) == expected {
                return;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        panic!("expected {expected:?}, found {:?}", self.backups.status().foreign);
    }

    /// Waits until an interval has passed without a backup to take.
    pub(crate) async fn wait_idle(&self) {
        let before = self.backups.counts().num_uploads_skipped;
        self.until(|counts| counts.num_uploads_skipped > before).await;
    }

    /// Waits until a copy was made and is no longer needed.
    pub(crate) async fn until_copied(&self, data: &MockDatabase) {
        let copies = || fs::read_dir(self.scratch.path()).unwrap().count();
        while data.copies.load(SeqCst) == 0 || copies() > 0 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    /// Shuts down, and checks that no temporary copy is left.
    pub(crate) async fn stop(self) -> Counts {
        self.stop.send(true).unwrap();
        self.running.await.unwrap();
        assert_eq!(fs::read_dir(self.scratch.path()).unwrap().count(), 0, "copies are left");
        self.backups.counts()
    }
}
