//! Fault injection across log files and database files: one count of file operations, and a fault at one of them.
//!
//! `rq-storage` and `rq-sqlite` each have their own fault hook; a [`World`] implements both. When it stops, all
//! operations of both fail, until [`Disks`] restarts the machine after a kill, or after a power cut that may lose
//! unsynced data.

use std::{
    path::{Path, PathBuf},
    sync::{Arc, Mutex, atomic::AtomicBool},
};

use rq_sqlite::{FaultDisk, FileKind};
use rq_storage::FaultFiles;
use rq_sync::lock;

use crate::{
    Environment,
    testing::simulator::{
        node::simulated, pace::Pace, poison::Poison, seeded::Seeded, versions::HeldEffects,
        volume::Volume,
    },
};

/// A fault at a file operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    /// This and all later operations fail, as in a crash.
    Stop,
    /// The machine crashes after this many bytes of a write.
    Torn(u16),
    /// Only this operation fails.
    Fail,
    /// This operation and the given number after it find the disk full, if they write.
    Full(u64),
}

/// What happens to the machine after a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    /// Only the process dies.
    Kill,
    /// Unsynced data may be lost.
    PowerCut,
}

/// The faults that every multi-step file operation is tested with.
pub(crate) const FAULTS: [(Event, Fate); 6] = [
    (Event::Stop, Fate::Kill),
    (Event::Stop, Fate::PowerCut),
    (Event::Torn(100), Fate::PowerCut),
    (Event::Fail, Fate::Kill),
    (Event::Fail, Fate::PowerCut),
    (Event::Full(3), Fate::Kill),
];

/// The fault hook shared by the log disk and the database disk.
#[derive(Debug, Default)]
pub(crate) struct World {
    pub(crate) poison: Mutex<Poison>,
    pub(crate) pace: Mutex<Option<Pace>>,
    pub(crate) effects: Mutex<HeldEffects>,
    /// The file system, if its size is limited.
    pub(crate) volume: Mutex<Option<Volume>>,
    /// Whether its size was ever limited.
    pub(crate) had_volume: AtomicBool,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "faults that do not depend on each other")]
struct State {
    operations: u64,
    plan: Option<(u64, Event)>,
    happened: Option<Event>,
    stopped: bool,
    database_full: bool,
    no_new_files: bool,
    log_held: bool,
    database_syncs_fail: bool,
    root: PathBuf,
    trace: Option<Vec<String>>,
}

/// The result injected into an operation.
#[derive(Clone, Copy)]
enum Injection {
    Proceed,
    Stopped,
    Torn(u16),
    Fail,
    Full,
}

impl World {
    /// Arms `event` to happen after this many more operations.
    pub(crate) fn arm(&self, after: u64, event: Event) {
        let mut state = lock(&self.state);
        state.plan = Some((state.operations + after, event));
        state.happened = None;
    }

    /// Like [`Self::arm`], but remembers an earlier fault, which may still stop the node.
    pub(crate) fn arm_another(&self, after: u64, event: Event) {
        let mut state = lock(&self.state);
        state.plan = Some((state.operations + after, event));
    }

    /// Sets whether writes to database files find the disk full.
    pub(crate) fn fill_database(&self, full: bool) {
        lock(&self.state).database_full = full;
    }

    /// Sets whether creating a log file finds the disk full.
    pub(crate) fn fill_log(&self, full: bool) {
        lock(&self.state).no_new_files = full;
    }

    /// Sets whether syncs of the log hang.
    pub(crate) fn hold_log(&self, held: bool) {
        lock(&self.state).log_held = held;
    }

    /// Makes every later sync of a database file fail.
    pub(crate) fn fail_database_syncs(&self) {
        lock(&self.state).database_syncs_fail = true;
    }

    /// Makes every later operation fail.
    pub(crate) fn crash(&self) {
        lock(&self.state).stopped = true;
    }

    /// Clears all faults.
    pub(crate) fn disarm(&self) {
        let mut state = lock(&self.state);
        state.plan = None;
        state.happened = None;
    }

    /// Cancels the armed fault, but keeps the effects of one that has fired.
    pub(crate) fn disarm_unless_stopped(&self) {
        let mut state = lock(&self.state);
        if !state.stopped {
            state.plan = None;
        }
    }

    /// What has happened since the fault was armed.
    pub(crate) fn happened(&self) -> Option<Event> {
        lock(&self.state).happened
    }

    /// Whether the machine has crashed, so that all operations fail.
    pub(crate) fn has_stopped(&self) -> bool {
        lock(&self.state).stopped
    }

    /// The number of operations so far.
    pub(crate) fn operations(&self) -> u64 {
        lock(&self.state).operations
    }

    /// Starts recording all operations, with paths relative to `root`.
    pub(crate) fn trace(&self, root: &Path) {
        let mut state = lock(&self.state);
        root.clone_into(&mut state.root);
        state.trace = Some(Vec::new());
    }

    /// The recorded operations.
    pub(crate) fn traced(&self) -> Vec<String> {
        lock(&self.state).trace.take().unwrap_or_default()
    }

    fn before(&self, writes: bool, path: &Path, what: &dyn std::fmt::Debug) -> Injection {
        let mut state = lock(&self.state);
        state.operations += 1;
        let path = path.strip_prefix(&state.root).unwrap_or(path).to_owned();
        if let Some(trace) = &mut state.trace {
            trace.push(format!("{} {what:?}", path.display()));
        }
        if state.stopped {
            return Injection::Stopped;
        }
        let Some((at, event)) = state.plan.filter(|(at, _)| state.operations > *at) else {
            return Injection::Proceed;
        };
        state.happened = Some(event);
        match event {
            Event::Stop => state.stopped = true,
            Event::Torn(_) => state.stopped = true,
            Event::Fail => state.plan = None,
            Event::Full(length) if state.operations > at + length => state.plan = None,
            Event::Full(_) => {}
        }
        match event {
            Event::Stop => Injection::Stopped,
            Event::Torn(bytes) => Injection::Torn(bytes),
            Event::Fail => Injection::Fail,
            Event::Full(_) if writes && state.plan.is_some() => Injection::Full,
            Event::Full(_) => Injection::Proceed,
        }
    }
}

impl rq_storage::FaultHook for World {
    fn before(&self, operation: &rq_storage::Operation<'_>) -> rq_storage::Verdict {
        use rq_storage::{OperationKind, Verdict};
        let rq_storage::Operation { kind, path, offset, length } = *operation;
        let writes = matches!(
            kind,
            OperationKind::Create | OperationKind::Write | OperationKind::CreateDirectory
        );
        while kind == OperationKind::Sync && lock(&self.state).log_held {
            std::thread::sleep(std::time::Duration::from_millis(1));
        }
        let overflows = kind == OperationKind::Write
            && lock(&self.volume).as_mut().is_some_and(|it| !it.admits(path, offset + length));
        let full = overflows || kind == OperationKind::Create && lock(&self.state).no_new_files;
        match self.before(writes, path, &(kind, offset, length)) {
            Injection::Proceed if full => Verdict::Fail(std::io::ErrorKind::StorageFull),
            Injection::Proceed => Verdict::Proceed,
            Injection::Stopped => Verdict::Crash,
            Injection::Torn(bytes) => Verdict::Torn(bytes.into()),
            Injection::Fail => Verdict::Fail(std::io::ErrorKind::Other),
            Injection::Full => Verdict::Fail(std::io::ErrorKind::StorageFull),
        }
    }

    fn free_space(&self) -> Option<u64> {
        // Entries carry the free space, so that of the real disk would make two runs differ.
        Some(lock(&self.volume).as_ref().map_or(16 << 30, Volume::free_bytes))
    }
}

impl rq_sqlite::FaultHook for World {
    fn before(&self, operation: &rq_sqlite::FileOperation<'_>) -> rq_sqlite::Verdict {
        use rq_sqlite::{OperationKind, Verdict};
        let writes = matches!(operation.kind, OperationKind::Create | OperationKind::Write { .. });
        // SQLite's temporary file names are random, and do not depend on the seed.
        let path = match operation.file {
            FileKind::Temporary => Path::new("temporary"),
            _ => operation.path,
        };
        if operation.kind == OperationKind::Sync && lock(&self.state).database_syncs_fail {
            return Verdict::Fail;
        }
        let mut full = writes && lock(&self.state).database_full;
        if let OperationKind::Write { offset, length } = operation.kind
            && let Some(volume) = lock(&self.volume).as_mut()
        {
            let end = offset + length as u64;
            full |= !match operation.file {
                FileKind::Temporary => volume.admits_temporary(offset, end),
                _ => volume.admits(path, end),
            };
        }
        match self.before(writes, path, &operation.kind) {
            Injection::Proceed if full => Verdict::DiskFull,
            Injection::Proceed => Verdict::Proceed,
            // Not `Crash`, which is permanent: a process that was only killed restarts with the same disk.
            Injection::Stopped | Injection::Fail => Verdict::Fail,
            Injection::Torn(bytes) => Verdict::Torn(bytes.into()),
            Injection::Full => Verdict::DiskFull,
        }
    }
}

/// The disks of one machine.
#[derive(Debug)]
pub(crate) struct Disks {
    pub(crate) world: Arc<World>,
    pub(crate) files: FaultFiles,
    database: Arc<FaultDisk>,
    /// The number of power cuts so far.
    boots: u64,
}

impl Disks {
    pub(crate) fn new() -> Self {
        let world = Arc::new(World::default());
        let files = FaultFiles::new(Arc::clone(&world) as _);
        let database = FaultDisk::new(Arc::clone(&world) as _);
        Self { world, files, database, boots: 0 }
    }

    /// A simulated machine with these disks.
    pub(crate) fn environment(&self, seed: u64) -> Environment {
        Environment {
            files: Arc::new(self.files.clone()),
            database_files: Some(Arc::clone(&self.database)),
            boot_id: Some(self.boots.to_string()),
            world: Some(Arc::clone(&self.world)),
            ..simulated(seed)
        }
    }

    /// Makes every later operation fail.
    pub(crate) fn stop(&self) {
        self.world.crash();
        self.files.crash();
    }

    /// Restarts after the process was killed: what was written stays, synced or not. The node must have been dropped
    /// completely.
    pub(crate) fn restart_process(&mut self) {
        assert!(!self.database.is_crashed(), "a torn write is a matter of power cuts");
        if self.world.happened().is_some() {
            // A failed sync loses data too.
            lock(&self.world.effects).cut_power();
        }
        self.files.restart();
        self.database.lose_failed_syncs().unwrap();
        self.resume();
    }

    /// Restarts after a power cut: an arbitrary part of what was not synced is gone. The node must have been dropped
    /// completely.
    pub(crate) fn cut_power(&mut self, chance: &Seeded) {
        // Keep everything, nothing, or a random subset of the sectors.
        let survivors = [0, 2, 2, 3, 4][usize::try_from(chance.next() % 5).unwrap()];
        self.reboot(survivors, chance);
    }

    /// Like [`Self::cut_power`]; the database keeps `survivors` quarters of what was not synced.
    pub(crate) fn reboot(&mut self, survivors: u64, chance: &Seeded) {
        self.boots += 1;
        lock(&self.world.effects).cut_power();
        let mut survives = |_: &rq_sqlite::UnsyncedEffect<'_>| chance.next() % 4 < survivors;
        self.database.lose_unsynced(&mut survives).unwrap();
        self.files.lose_unsynced(&mut || chance.next()).unwrap();
        self.database = FaultDisk::new(Arc::clone(&self.world) as _);
        self.resume();
    }

    /// Restarts the machine or only the process. The node must have been dropped completely.
    pub(crate) fn restart(&mut self, fate: Fate, chance: &Seeded) {
        match fate {
            Fate::Kill => self.restart_process(),
            Fate::PowerCut => self.cut_power(chance),
        }
    }

    /// Simulates another file system at `directory`, until the next power cut.
    pub(crate) fn mount(&self, directory: &Path) {
        self.database.mount(directory);
    }

    fn resume(&self) {
        let mut state = lock(&self.world.state);
        state.stopped = false;
        state.plan = None;
        state.happened = None;
    }
}

/// A temporary directory, in memory if possible, so that the tests never wait for a real disk.
pub(crate) fn scratch_directory() -> tempfile::TempDir {
    tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap()
}
