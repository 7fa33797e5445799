//! Records the entries given to the applier, and replays them on a reference engine that never crashes.
//!
//! The applier reports each entry to its thread's [`History`] before it applies it. Entries that were ever applied are
//! durable in the log of a single node, so an index must never reappear with a different entry. That check alone
//! detects lost acknowledged writes.

use std::{
    cell::RefCell,
    collections::BTreeMap,
    sync::{Arc, Mutex},
};

use rq_sqlite::{
    Budget, Database, Entry, EntryId, Image, Operation, Options, Settings, WriterOptions,
};
use rq_sync::lock;
use tempfile::TempDir;

use crate::{
    Environment,
    base::{command::Command, sqlite_version::SqliteVersion},
    state_machine::apply::Content,
    testing::simulator::{versions, world::World},
};

thread_local! {
    static LISTENING: RefCell<Option<History>> = const { RefCell::new(None) };
}

/// Everything that was ever applied, by index. Clones share the history.
#[derive(Clone, Debug, Default)]
pub(crate) struct History {
    entries: Arc<Mutex<Entries>>,
}

#[derive(Debug, Default)]
struct Entries {
    by_index: BTreeMap<u64, (EntryId, Recorded)>,
    /// Whether each entry was skipped.
    is_skipped: BTreeMap<u64, bool>,
    /// The SQLite version that ran each entry last.
    ran_on: BTreeMap<u64, SqliteVersion>,
    /// The number of times that an entry ran on a SQLite other than its own.
    last_resorts: u64,
    /// The disks whose effects must be preserved.
    holders: Vec<Arc<World>>,
    contradiction: Option<String>,
}

#[derive(Clone, Debug, PartialEq)]
enum Recorded {
    Blank,
    Membership(Vec<u8>),
    Command(Arc<Command>),
}

/// Called by the applier before it applies an entry.
pub(crate) fn note(id: EntryId, content: &Content) {
    LISTENING.with_borrow(|listening| {
        if let Some(history) = listening {
            history.note(id, content);
        }
    });
}

/// Called after a node has applied or skipped an entry.
pub(crate) fn note_outcome(index: u64, is_skipped: bool, node: &Environment) {
    let Some(history) = LISTENING.with_borrow(Clone::clone) else { return };
    history.expect_outcome(index, is_skipped);
    let mut entries = lock(&history.entries);
    entries.ran_on.insert(index, node.sqlite());
    let Some((_, Recorded::Command(command))) = entries.by_index.get(&index) else { return };
    let (Some(version), Some(world), false) = (command.sqlite(), &node.world, is_skipped) else {
        return;
    };
    if version == node.sqlite() {
        lock(&world.effects).entries.insert(index, version);
        return;
    }
    entries.last_resorts += 1;
    if entries.holders.iter().any(|holder| lock(&holder.effects).entries.contains_key(&index)) {
        entries.contradiction.get_or_insert(format!("entry {index} ran on two versions of SQLite"));
    }
}

impl History {
    /// Records that all nodes must skip this entry, or that all must apply it.
    pub(crate) fn expect_outcome(&self, index: u64, is_skipped: bool) {
        let mut entries = lock(&self.entries);
        if entries.is_skipped.insert(index, is_skipped) == Some(!is_skipped) {
            let contradiction = format!("entry {index} was both applied and skipped");
            entries.contradiction.get_or_insert(contradiction);
        }
    }

    /// Sets the disks that belong to the cluster.
    pub(crate) fn set_holders(&self, holders: Vec<Arc<World>>) {
        lock(&self.entries).holders = holders;
    }

    /// The number of times that an entry ran on a SQLite other than its own.
    pub(crate) fn last_resorts(&self) -> u64 {
        lock(&self.entries).last_resorts
    }

    /// The number of entries that any node has skipped.
    pub(crate) fn skips(&self) -> u64 {
        lock(&self.entries).is_skipped.values().map(|is_skipped| u64::from(*is_skipped)).sum()
    }

    /// Records the entries applied on this thread, until another history replaces this one.
    pub(crate) fn listen(&self) {
        LISTENING.set(Some(self.clone()));
    }

    fn note(&self, id: EntryId, content: &Content) {
        let recorded = match content {
            Content::Blank => Recorded::Blank,
            Content::Membership(bytes) => Recorded::Membership(bytes.clone()),
            Content::Command(command) => Recorded::Command(Arc::clone(command)),
        };
        let mut entries = lock(&self.entries);
        match entries.by_index.get(&id.index) {
            Some(before) if *before != (id, recorded.clone()) => {
                let told = format!("entry {id:?} was {:?} once, and is {recorded:?} now", before.1);
                entries.contradiction.get_or_insert(told);
            }
            Some(_) => {}
            None => drop(entries.by_index.insert(id.index, (id, recorded))),
        }
    }

    /// Panics if two different entries were applied at the same index.
    pub(crate) fn check(&self) {
        assert_eq!(lock(&self.entries).contradiction, None);
    }
}

/// A reference engine on the real disk, without fault injection.
pub(crate) struct Reference {
    database: Database,
    next: u64,
    _directory: TempDir,
}

impl Reference {
    pub(crate) fn new(directory: TempDir) -> Self {
        let path = |name: &str| directory.path().join(name);
        let options = Options::new(path("db.sqlite"), path("scratch"));
        let database = Database::open(&options, WriterOptions::default()).unwrap();
        Self { database, next: 0, _directory: directory }
    }

    /// The database image after the entry at this index.
    pub(crate) fn image_at(&mut self, history: &History, index: u64) -> Image {
        let entries = lock(&history.entries);
        while self.next <= index {
            let (id, recorded) = entries.by_index.get(&self.next).expect("no entry was skipped");
            apply(
                &mut self.database,
                *id,
                recorded,
                entries.is_skipped.get(&self.next) == Some(&true),
                entries.ran_on.get(&self.next).copied().unwrap_or(SqliteVersion::decode(0, 0)),
            );
            self.next += 1;
        }
        assert_eq!(self.next, index + 1, "the applied index does not go back for good");
        self.database.checkpointer.image().unwrap()
    }
}

fn apply(
    database: &mut Database,
    id: EntryId,
    recorded: &Recorded,
    is_skipped: bool,
    version: SqliteVersion,
) {
    let settings =
        Settings { foreign_keys: false, budget: Budget { steps: 0, pages: 0, memory: 0 } };
    let (seed, rules) = ([0; 16], rq_sqlite::OLDEST_RULES);
    let bare = |operation| Entry {
        id,
        clock_ms: 0,
        seed,
        settings,
        rules,
        extensions: &[],
        floors: &[],
        space: None,
        operation,
    };
    let entry = match recorded {
        Recorded::Blank => bare(Operation::Blank),
        Recorded::Membership(bytes) => bare(Operation::Membership(bytes)),
        Recorded::Command(command) if is_skipped => {
            Entry { operation: Operation::Batch(&[]), ..command.entry(id) }
        }
        Recorded::Command(command) => command.entry(id),
    };
    versions::apply(version, &mut database.writer, &entry, false).unwrap();
}
