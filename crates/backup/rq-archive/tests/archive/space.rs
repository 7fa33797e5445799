//! A disk without space for temporary files: streamed files, and verification without a restore.

use std::sync::{
    Mutex,
    atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst},
};

use rq_archive::{ApplicationUser, Database, DatabaseWriter, Leadership, TakeSnapshot};
use rq_sqlite::{ChangedPage, PageReadError, PageReaderHandle, PageSet};

use super::*;
use crate::store::Outcome;

const FILL: &str = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 600)
    INSERT INTO t (v) SELECT printf('%d %.3000c', i, 'x') FROM n";

/// A database that streams like a node, on a disk with little free space.
struct SmallDisk {
    file: PlainFile,
    free_bytes: Mutex<u64>,
    /// Whether the reader of each stream is closed at once, as if the WAL had grown too much.
    cancels: AtomicBool,
    streams: AtomicUsize,
    /// Whether the next restore test is interrupted, as by a replacement of the database.
    interrupts: AtomicBool,
    /// Whether the next higher-level file is interrupted in the same way.
    interrupts_shortcut: AtomicBool,
    /// The reader of the latest moment.
    reader: Arc<Mutex<Option<PageReaderHandle>>>,
    /// Whether a restore test reads a damaged page, which is repaired before the point is restored.
    has_damage: AtomicBool,
    reported_pages: Arc<Mutex<Vec<ChangedPage>>>,
}

fn is_restore_test() -> bool {
    thread::current().name() == Some("rq-arch-proof")
}

impl SmallDisk {
    /// Starts archiving a database of 2.4 MB with this much free space.
    fn start(fixture: &Fixture, free_bytes: u64) -> (Arc<Self>, Service) {
        fixture.program.execute_batch(FILL).unwrap();
        let scratch = fixture.folder.path();
        let disk = Arc::new(Self {
            file: PlainFile::open(&fixture.path("app.db"), scratch, ApplicationUser::Unknown)
                .unwrap(),
            free_bytes: Mutex::new(free_bytes),
            cancels: AtomicBool::new(false),
            streams: AtomicUsize::new(0),
            interrupts: AtomicBool::new(true),
            interrupts_shortcut: AtomicBool::new(false),
            reader: Arc::default(),
            has_damage: AtomicBool::new(false),
            reported_pages: Arc::default(),
        });
        let service =
            Service::start(fixture.faulty(), Arc::clone(&disk) as _, fixture.settings.clone());
        (disk, service)
    }
}

impl Database for SmallDisk {
    fn leadership(&self) -> Option<Leadership> {
        self.file.leadership()
    }

    fn owner(&self) -> String {
        self.file.owner()
    }

    fn is_ready(&self) -> bool {
        true
    }

    fn is_alone(&self) -> bool {
        true
    }

    fn applied(&self) -> u64 {
        self.file.applied()
    }

    fn advance(&self) {}

    fn track(&self, gently: bool) -> Result<TakeSnapshot, Error> {
        if is_restore_test() && self.interrupts.swap(false, SeqCst) {
            return Ok(Box::new(|| Err(PageReadError::Interrupted.into())));
        }
        let mut take_snapshot = self.file.track(gently)?;
        let reader = Arc::clone(&self.reader);
        let reads_damage = is_restore_test() && self.has_damage.load(SeqCst);
        let reported_pages = Arc::clone(&self.reported_pages);
        Ok(Box::new(move || {
            let mut moment = take_snapshot()?;
            *reader.lock().unwrap() = Some(moment.reader.handle());
            if reads_damage {
                let before = moment.sums.pages[1];
                let after = before ^ 1;
                Arc::make_mut(&mut moment.sums).pages[1] = after;
                *reported_pages.lock().unwrap() = vec![ChangedPage { number: 2, before, after }];
            }
            Ok(moment)
        }))
    }

    fn has_space_for(&self, bytes: u64) -> bool {
        // The thread of a higher-level file asks this just before it reads the pages.
        let is_shortcut = thread::current().name() == Some("rq-arch-level");
        if is_shortcut && self.interrupts_shortcut.swap(false, SeqCst) {
            self.reader.lock().unwrap().as_ref().unwrap().close();
        }
        // A restore test asks after it has read the database, and before it restores the point.
        if is_restore_test() {
            self.reported_pages.lock().unwrap().clear();
        }
        bytes <= *self.free_bytes.lock().unwrap()
    }

    fn awaited(&self) -> u64 {
        self.file.awaited()
    }

    fn record_archived(&self, index: u64) {
        self.file.record_archived(index);
    }

    fn wait_archived(&self, index: u64, timeout: Duration) -> bool {
        self.file.wait_archived(index, timeout)
    }

    fn writer(&self) -> Option<&dyn DatabaseWriter> {
        Some(self)
    }
}

impl DatabaseWriter for SmallDisk {
    fn changed_pages(&self) -> Vec<ChangedPage> {
        self.reported_pages.lock().unwrap().clone()
    }

    fn report_changed_pages(&self, pages: &[ChangedPage]) {
        assert_eq!(pages, []);
    }

    fn pages_written_since(&self, _: u64) -> Option<PageSet> {
        None
    }

    fn guard_upload(&self) -> rq_blob::SpaceGuard {
        let is_full = *self.free_bytes.lock().unwrap() < 100_000;
        Arc::new(move |directory, _, _| {
            assert!(directory.exists(), "a node cannot tell the disk of {directory:?}");
            if is_full { Err(std::io::Error::other("move it to another disk")) } else { Ok(()) }
        })
    }

    fn limit_reader(&self, reader: PageReaderHandle) {
        self.streams.fetch_add(1, SeqCst);
        if self.cancels.load(SeqCst) {
            reader.close();
        }
    }
}

#[test]
fn large_files_are_streamed_while_the_database_grows_and_shrinks() {
    let mut fixture = Fixture::new("");
    fixture.use_keys(&["key"], &["key"]);
    fixture.settings.levels = "20ms,50ms,100ms".parse().unwrap();
    let (disk, service) = SmallDisk::start(&fixture, 500_000);
    let mut points = Vec::new();
    for sql in ["", INSERT, "DELETE FROM t WHERE id % 3 > 0; VACUUM", FILL, INSERT] {
        let snapshots = service.status().snapshots;
        points.push(fixture.write(&service, sql));
        wait(|| service.status().snapshots > snapshots || sql.is_empty());
    }
    assert!(disk.streams.load(SeqCst) >= 6, "{:?}", service.status());
    assert_eq!(service.status().failures, 0);
    stop(&service);
    for (txid, content) in points {
        assert_eq!(fixture.restored(At::Txid(txid)).unwrap(), content);
    }
    let mut catalog = fixture.catalog();
    catalog.verify(rq_archive::Depth::Whole, &mut drop).unwrap();
    assert!(catalog.damaged.is_empty() && catalog.losses().unwrap().is_empty());
}

#[test]
fn a_file_for_another_disk_is_spooled_if_it_fits_once() {
    let fixture = Fixture::new("");
    let (disk, service) = SmallDisk::start(&fixture, 4_000_000);
    let (_, content) = fixture.write(&service, "");
    assert_eq!(fixture.restored(At::Latest).unwrap(), content);
    assert_eq!(disk.streams.load(SeqCst), 0);
}

#[test]
fn a_failed_stream_is_reported_and_repeated() {
    let mut fixture = Fixture::new("");
    let never = Duration::from_hours(24 * 50_000);
    fixture.settings.levels = rq_archive::Tiers([never, never, Duration::from_millis(100)]);
    fixture.store.set(|kind| if kind == "stream" { Outcome::Refused } else { Outcome::Done });
    let (disk, service) = SmallDisk::start(&fixture, 500_000);
    wait(|| service.status().error.is_some_and(|error| error.contains("as planned")));
    fixture.store.set(|_| Outcome::Done);
    fixture.write(&service, "");

    // The chain continues while the next snapshot fails.
    disk.cancels.store(true, SeqCst);
    fixture.write(&service, INSERT);
    wait(|| service.status().snapshot_error.is_some_and(|error| error.contains("free disk space")));
    let (_, content) = fixture.write(&service, INSERT);
    assert_eq!((service.status().snapshots, service.status().error), (1, None));
    disk.cancels.store(false, SeqCst);
    wait(|| service.status().snapshots > 1 && service.status().snapshot_error.is_none());
    assert_eq!(fixture.restored(At::Latest).unwrap(), content);
}

#[test]
fn a_stream_does_not_fill_the_disk_that_it_shares_with_the_database() {
    let fixture = Fixture::new("");
    let (disk, service) = SmallDisk::start(&fixture, 10_000);
    wait(|| service.status().error.is_some_and(|error| error.contains("to another disk")));
    *disk.free_bytes.lock().unwrap() = 500_000;
    let (_, content) = fixture.write(&service, "");
    assert_eq!(fixture.restored(At::Latest).unwrap(), content);
    assert_eq!(fs::read_dir(fixture.path("archive/ltx/9")).unwrap().count(), 1);
}

#[test]
fn verified_checksums_find_damage_but_are_no_restore_test() {
    let mut fixture = Fixture::new("");
    fixture.settings.keep = Some("1d,1d,1d".parse().unwrap());
    fixture.settings.proof_interval = Some(Duration::from_millis(200));
    let (disk, service) = SmallDisk::start(&fixture, 500_000);
    wait(|| service.status().proof.checksums_only.is_some());
    let proof = service.status().proof;
    assert_eq!((proof.time, proof.txid, proof.error), (None, 0, None));
    assert!(proof.checksums_only.unwrap().reason.contains("not enough free disk space"));

    let snapshot = fixture.path("archive").join(&fixture.catalog().files[0].name);
    let mut bytes = fs::read(&snapshot).unwrap();
    bytes[20_000] ^= 1;
    fs::write(snapshot, bytes).unwrap();
    wait(|| service.status().snapshots == 2);

    *disk.free_bytes.lock().unwrap() = u64::MAX;
    wait(|| service.status().proof.time.is_some());
    assert_eq!(service.status().proof.checksums_only, None);
}

#[test]
fn an_interrupted_restore_test_is_repeated_instead_of_failing() {
    let mut fixture = Fixture::new("");
    fixture.settings.proof_interval = Some(Duration::from_hours(6));
    let (disk, service) = SmallDisk::start(&fixture, u64::MAX);
    wait(|| service.status().proof.ended.is_some());
    assert!(!disk.interrupts.load(SeqCst));
    let proof = service.status().proof;
    assert_eq!((proof.error, proof.time.is_some()), (None, true));
}

#[test]
fn an_interrupted_snapshot_is_repeated_instead_of_failing() {
    let mut fixture = Fixture::new("");
    let never = Duration::from_hours(24 * 50_000);
    fixture.settings.levels = rq_archive::Tiers([never, never, Duration::from_millis(100)]);
    let (disk, service) = SmallDisk::start(&fixture, u64::MAX);
    fixture.write(&service, "");
    let snapshots = service.status().snapshots;
    disk.interrupts_shortcut.store(true, SeqCst);
    let (_, content) = fixture.write(&service, INSERT);
    wait(|| {
        let status = service.status();
        assert_eq!(status.snapshot_error, None);
        status.snapshots > snapshots && !disk.interrupts_shortcut.load(SeqCst)
    });
    assert_eq!(fixture.restored(At::Latest).unwrap(), content);
}

#[test]
fn a_repair_during_a_restore_test_does_not_fail_it() {
    let mut fixture = Fixture::new("");
    fixture.settings.proof_interval = Some(Duration::from_hours(6));
    let (disk, service) = SmallDisk::start(&fixture, u64::MAX);
    disk.has_damage.store(true, SeqCst);
    wait(|| service.status().proof.ended.is_some());
    assert_eq!(service.status().proof.error, None);
}
