//! Tests of single rules. `tests/external/app` runs real versions of SQLite.

use bytes::Bytes;
use rq_mount_protocol::directory::{
    Batch, Entry, FILE_BYTES_MAX, Inode, Metadata, Ownership, ROOT, Space,
};

use super::{
    AttributeChange, Errno, NewFile, RenameMode, Rules, Tree,
    cache::{CHUNKS_MAX, Cache},
    wal::checksum,
};

pub(super) const SPACE: Space = Space { limit: 1 << 30, used: 0, available: 1 << 40 };
const HEADER: &[u8] = b"SQLite format 3\0";

pub(super) fn root() -> Inode {
    Inode { id: ROOT, mode: libc::S_IFDIR, links: 1, ..Inode::default() }
}

pub(super) fn start(metadata: Metadata, patterns: &[&str]) -> Rules {
    let mut tree = Tree::default();
    tree.load(metadata).unwrap();
    let local_patterns = patterns.iter().map(ToString::to_string).collect();
    Rules::new(tree, &Ownership { local_patterns, space: SPACE, ..Ownership::default() })
}

fn empty(patterns: &[&str]) -> Rules {
    start(Metadata { inodes: vec![root()], ..Metadata::default() }, patterns)
}

impl Rules {
    /// Runs a request of thread 1, and returns whether its response waits.
    fn waits(&mut self, operation: impl FnOnce(&mut Self) -> Result<(), Errno>) -> bool {
        self.begin(0, 1);
        operation(self).unwrap();
        self.finish().is_some()
    }

    fn add(&mut self, parent: u32, name: &str, mode: u32) -> u32 {
        let file = NewFile { mode, ..NewFile::default() };
        self.create((parent, name.as_bytes()), file).unwrap().inode.id
    }

    /// Creates a file in the root, and leaves the file open.
    fn add_open(&mut self, name: &str, data: &[u8]) -> u32 {
        let id = self.add(ROOT, name, libc::S_IFREG);
        self.open(id, true).unwrap();
        self.waits(|it| it.write(id, 0, data));
        id
    }

    fn resize(&mut self, id: u32, size: u64) -> Result<(), Errno> {
        self.set_attributes(id, AttributeChange { size: Some(size), ..AttributeChange::default() })
            .map(drop)
    }

    fn commit(&mut self) -> Vec<Batch> {
        std::iter::from_fn(|| self.next_batch(true).inspect(|_| self.acknowledge(self.space)))
            .collect()
    }

    /// Completes the new fetches with zeros, and returns their number and their bytes.
    fn fetch_zeros(&mut self) -> (usize, usize) {
        let (fetches, mut bytes) = (self.take_fetches(), 0);
        for fetch in &fetches {
            let ranges = fetch.request.ranges.iter();
            let contents: Vec<Bytes> =
                ranges.map(|it| vec![0; it.length as usize].into()).collect();
            bytes += contents.iter().map(Bytes::len).sum::<usize>();
            self.complete_fetch(fetch, &contents);
        }
        (fetches.len(), bytes)
    }
}

fn words(words: &[u32]) -> Vec<u8> {
    words.iter().flat_map(|word| word.to_be_bytes()).collect()
}

/// A database, and its WAL with pages of 512 bytes.
fn with_wal() -> (Rules, u32, u32) {
    let mut rules = empty(&[]);
    let database = rules.add_open("db", HEADER);
    rules.commit();
    let wal = rules.add_open("db-wal", &words(&[0x377f_0682, 0, 512, 0, 7, 8, 1, 2]));
    (rules, database, wal)
}

/// The first frame of that WAL.
fn frame(page: u32, pages: u32, salt: u32) -> Vec<u8> {
    let sum = checksum([1, 2], &[words(&[page, pages]), vec![9; 512]].concat(), false);
    [words(&[page, pages, salt, 8, sum[0], sum[1]]), vec![9; 512]].concat()
}

#[test]
fn only_the_write_that_makes_a_commit_frame_valid_waits() {
    let (mut rules, database, wal) = with_wal();
    let commit = frame(1, 1, 7);
    assert!(!rules.waits(|it| it.sync(wal).and(it.sync(ROOT))));
    assert!(!rules.waits(|it| it.write(wal, 32, &commit[..24])));
    assert!(rules.waits(|it| it.write(wal, 56, &commit[24..])));
    rules.commit();
    assert!(!rules.waits(|it| it.write(wal, 32, &frame(1, 0, 7))), "no commit");
    assert!(!rules.waits(|it| it.write(wal, 32, &frame(1, 1, 6))), "an old salt");
    assert!(!rules.waits(|it| it.write(wal, 32, &words(&[1, 1, 7, 8, 0, 0]))), "no checksum");
    assert!(rules.waits(|it| it.write(wal, 32, &commit[..24])), "a repaired checksum");
    assert!(rules.commit()[0].inodes.is_empty(), "a reused WAL keeps its stored time");

    rules.cache = Cache::new(CHUNKS_MAX);
    assert!(rules.waits(|it| it.write(wal, 100, b"x")), "the frame is not cached");
    assert!(!rules.waits(|it| it.write(database, 512, b"checkpoint")));
    assert!(!rules.waits(|it| it.unlink((ROOT, b"db-wal"))));
    assert!(rules.waits(|it| it.write(database, 512, b"no journal").and(it.sync(database))));
}

#[test]
fn only_the_pages_of_the_wal_are_synced_without_waiting() {
    let (mut rules, database, wal) = with_wal();
    rules.waits(|rules| rules.write(wal, 32, &frame(2, 2, 7)));
    for (offset, byte, waits) in [(512, 9, false), (512, 8, true), (0, 9, true)] {
        rules.commit();
        rules.waits(|rules| rules.write(database, offset, &[byte; 512]));
        assert_eq!(
            rules.waits(|rules| rules.resize(database, 1024).and(rules.sync(database))),
            waits
        );
    }
}

#[test]
fn a_rollback_transaction_waits_only_at_its_commit_point() {
    for mode in ["delete", "truncate", "persist"] {
        let mut rules = empty(&[]);
        let database = rules.add_open("db", HEADER);
        rules.commit();
        let journal = rules.add_open("db-journal", &words(&[0, 0, 0, 5, 1, 512, 512]));
        assert!(!rules.waits(|it| it.write(database, 512, b"page")));
        assert!(!rules.waits(|it| it.sync(journal).and(it.sync(ROOT)).and(it.sync(database))));
        assert!(!rules.waits(|it| it.close(journal, |_| true)) && !rules.has_urgent_batch());
        assert!(rules.waits(|it| match mode {
            "delete" => it.release(journal, true).and(it.unlink((ROOT, b"db-journal"))),
            "truncate" => it.resize(journal, 0),
            _ => it.write(journal, 0, &[0; 28]),
        }));
        let [batch] = &rules.commit()[..] else { panic!("{mode} needs one batch") };
        if mode == "delete" {
            assert_eq!((batch.inodes.len(), batch.entries.len(), batch.extents.len()), (1, 0, 1));
            assert!(rules.forget(journal, 1).unwrap() && rules.is_clean());
        }
    }
}

#[test]
fn uploads_with_the_names_of_companions_are_ordinary_files() {
    let mut rules = empty(&[]);
    rules.add_open("photo", b"this is not a database");
    let closed = rules.add_open("db", HEADER);
    rules.release(closed, true).unwrap();
    for name in ["photo-wal", "photo-journal", "photo-shm", "alone-shm", "db-wal", "db-journal"] {
        let id = rules.add_open(name, b"an upload");
        assert!(rules.waits(|it| it.sync(id)), "{name}");
        assert!(rules.waits(|it| it.unlink((ROOT, name.as_bytes()))), "{name}");
    }
    let copied = rules.add_open("db-shm", b"an upload");
    assert!(rules.waits(|rules| rules.sync(copied)));
}

#[test]
fn syncs_wait_for_what_other_programs_write_beside_sqlite() {
    let (mut rules, database, wal) = with_wal();
    let copied_wal = [words(&[0x377f_0682, 0, 512, 0, 7, 8, 1, 2]), frame(1, 0, 7)].concat();
    for (id, data) in [(database, HEADER), (wal, &copied_wal)] {
        assert!(rules.waits(|rules| rules.write(id, 0, data).and(rules.sync(id))));
        rules.commit();
        assert!(rules.waits(|rules| rules.resize(id, 512).and(rules.sync(id))));
        rules.commit();
    }
    assert!(rules.waits(|rules| rules.unlink((ROOT, b"db-wal")).and(rules.sync(ROOT))));
    rules.commit();
    let journal = rules.add_open("db-journal", b"");
    assert!(rules.waits(|rules| rules.sync(journal)) && rules.waits(|rules| rules.sync(ROOT)));
    rules.waits(|rules| rules.write(journal, 0, &words(&[0, 0, 0, 5, 1, 512, 512])));
    rules.begin(0, 2);
    rules.write(database, 512, b"another thread").and(rules.sync(database)).unwrap();
    assert!(rules.finish().is_some());
    rules.waits(|rules| rules.write(journal, 0, &[0; 28]));
    rules.commit();
    assert!(rules.waits(|rules| rules.write(database, 512, b"idle").and(rules.sync(database))));
}

#[test]
fn a_wal_index_is_local_until_it_is_replicated_in_batches_of_the_usual_size() {
    let (mut rules, ..) = with_wal();
    rules.commit();
    let (used, contents) = (rules.usage().used_bytes, vec![1; 1 << 20]);
    let index = rules.add_open("db-shm", &contents);
    assert!(rules.is_clean() && rules.can_replicate_index(index));
    rules.replicate_index(index, &contents);
    assert_eq!(rules.commit().len(), 4);
    assert_eq!(rules.usage().used_bytes, used + 1024 + (1 << 20));
}

#[test]
fn a_reused_inode_number_has_a_new_generation() {
    let mut rules = empty(&[]);
    let id = rules.add(ROOT, "first", libc::S_IFREG);
    let generation = rules.tree[id].generation;
    rules.unlink((ROOT, b"first")).and(rules.forget(id, 1)).unwrap();
    assert_eq!(rules.add(ROOT, "second", libc::S_IFREG), id);
    assert_ne!(rules.tree[id].generation, generation);
}

#[test]
fn each_mapped_file_is_named_once_unless_it_is_a_small_lock_file() {
    let mut rules = empty(&[]);
    for (name, size, count) in [("lock.mdb", 8192, 0), ("blocks", 9, 1), ("a.lock", 99_999, 1)] {
        let id = rules.add_open(name, &vec![1; size]);
        rules.warn_of_mapping(id);
        rules.warn_of_mapping(id);
        assert_eq!(rules.take_warnings().iter().filter(|text| text.contains(name)).count(), count);
    }
}

#[test]
fn closing_waits_only_in_a_process_that_has_pending_changes() {
    let mut rules = empty(&[]);
    let id = rules.add_open("log", b"line");
    assert!(!rules.waits(|it| it.close(id, |thread| thread == 2)));
    assert!(rules.waits(|it| it.close(id, |thread| thread == 1)));
    rules.commit();
    rules.add_open("other", b"line");
    assert!(!rules.waits(|it| it.close(id, |_| true).and(it.sync(id))));
}

#[test]
fn writers_wait_once_a_second_batch_is_full() {
    let mut rules = empty(&[]);
    let id = rules.add_open("large", b"");
    let waits =
        [0, 1, 2, 3].map(|step| rules.waits(|it| it.write(id, step << 17, &vec![1; 1 << 17])));
    assert_eq!(waits, [false, false, false, true]);
    assert!(!rules.waits(|it| it.lookup((ROOT, b"large")).map(drop)));
}

#[test]
fn local_files_are_never_sent_and_never_change_sides() {
    let mut rules = empty(&["*.log", "a/cache"]);
    let outer = rules.add(ROOT, "a", libc::S_IFDIR);
    let cache = rules.add(outer, "cache", libc::S_IFDIR);
    let data = rules.add_open("data", b"replicated");
    assert_eq!(rules.commit()[0].entries.len(), 3);
    let nested = rules.add(cache, "nested", libc::S_IFDIR);
    rules.add(nested, "file", libc::S_IFREG);
    rules.add(ROOT, "socket", libc::S_IFSOCK);
    rules.add_open("x.log-wal", b"follows its database");
    rules.add_open("x.log", b"line");
    assert!(!rules.waits(|it| it.rename((ROOT, b"x.log"), (ROOT, b"y.log"), RenameMode::Keep)));
    for (from, to) in [("y.log", "y"), ("data", "data.log"), ("a", "b")] {
        let result = rules.rename((ROOT, from.as_bytes()), (ROOT, to.as_bytes()), RenameMode::Keep);
        assert_eq!(result, Err(libc::EXDEV), "{from}");
    }
    assert_eq!(rules.link(data, (nested, b"link")).err(), Some(libc::EXDEV));
    assert!(rules.is_clean());
    assert_eq!(rules.tree.local_metadata().inodes.len(), 5);
}

#[test]
fn all_databases_share_one_overdraft_on_full_nodes() {
    let (mut rules, _, first) = with_wal();
    rules.add_open("other", HEADER);
    let second = rules.add_open("other-journal", &[1; 512]);
    let mut resize = |id, size| {
        rules.set_space(Space { used: rules.usage().used_bytes, available: 0, ..SPACE });
        rules.resize(id, size)
    };
    resize(first, 5 << 20).unwrap();
    assert_eq!(resize(second, 5 << 20), Err(libc::ENOSPC));
    resize(first, 0).unwrap();
    resize(second, 5 << 20).unwrap();
}

#[test]
fn a_batch_ends_between_freeing_a_large_file_and_extending_it() {
    for (size, batches) in [(1 << 20, 1), (100 << 20, 2)] {
        let mut rules = empty(&[]);
        let file = rules.add_open("file", b"x");
        rules.waits(|rules| rules.resize(file, size));
        rules.commit();
        rules.waits(|rules| rules.resize(file, 0));
        rules.waits(|rules| rules.resize(file, size));
        assert_eq!(rules.commit().len(), batches);
    }
}

#[test]
fn without_space_only_growth_fails() {
    for are_nodes_full in [false, true] {
        let (mut rules, database, wal) = with_wal();
        let file = rules.add_open("file", &[1; 9000]);
        rules.write(wal, 32, &frame(4, 4, 7)).unwrap();
        rules.commit();
        let used = rules.usage().used_bytes;
        let (limit, available) = if are_nodes_full { (SPACE.limit, 0) } else { (used, 1 << 30) };
        rules.set_space(Space { limit, used, available });
        assert_eq!(rules.write(file, 9000, b"x"), Err(libc::ENOSPC));
        assert_eq!(rules.resize(file, 9001), Err(libc::ENOSPC));
        assert_eq!(rules.resize(file, FILE_BYTES_MAX + 1), Err(libc::EFBIG));
        assert_eq!(rules.link(file, (ROOT, b"new")).err(), Some(libc::ENOSPC));
        assert_eq!(rules.write(wal, 568, &frame(5, 5, 7)), Err(libc::ENOSPC), "a new page");
        assert_eq!(rules.resize(wal, 9 << 20), Err(libc::ENOSPC));
        assert!(rules.is_clean());

        rules.write(wal, 568, &frame(4, 4, 7)).unwrap();
        rules.write(database, 1536, &[9; 512]).unwrap();
        rules.add_open("db-journal", &[1; 512]);
        rules.write(file, 0, b"overwritten").unwrap();
        rules.rename((ROOT, b"file"), (ROOT, b"old"), RenameMode::Keep).unwrap();
        rules.resize(file, 0).unwrap();
        rules.write(file, 0, b"fits again").unwrap();
    }
}

#[test]
fn only_a_small_super_journal_of_an_open_database_may_exceed_the_limit() {
    let (mut rules, database, _) = with_wal();
    rules.set_space(Space { used: rules.usage().used_bytes, available: 0, ..SPACE });
    let super_journal = rules.add_open("db-mj0123459AB", b"/data/db-journal\0");
    assert_eq!(rules.resize(super_journal, 1 << 20), Err(libc::ENOSPC));
    rules.release(database, true).unwrap();
    for name in ["db-mj5432109AB", "absent-mj0123459AB"] {
        assert_eq!(rules.admit_name(ROOT, name.as_bytes(), 1024), Err(libc::ENOSPC), "{name}");
    }
}

#[test]
fn only_scans_and_listings_are_prefetched() {
    let mut rules = empty(&[]);
    let large = rules.add_open("large", b"");
    rules.resize(large, 100 << 20).unwrap();
    let small: Vec<_> = (0..100).map(|number| rules.add_open(&number.to_string(), b"x")).collect();
    rules.commit();
    rules.cache = Cache::new(CHUNKS_MAX);
    for offset in [70 << 20, 30 << 20, 50 << 20] {
        assert_eq!(rules.read(large, offset..offset + 4096), Ok(None));
        assert_eq!(rules.fetch_zeros(), (1, 16 << 10));
    }
    let mut misses = |id, step: u64| {
        let data = rules.read(id, step << 17..(step + 1) << 17).unwrap();
        assert!(rules.fetch_zeros().1 <= 2 << 20);
        data.is_none()
    };
    assert_eq!((0..100).filter(|step| misses(large, *step)).count(), 3);
    assert_eq!(small.into_iter().filter(|id| misses(*id, 0)).count(), 1);
}

#[test]
fn damaged_metadata_is_rejected() {
    let entry = |parent, inode| Entry { parent, name: "a".into(), inode };
    for entries in
        [vec![entry(1, 3)], vec![entry(3, 2)], vec![entry(1, 1)], vec![entry(1, 2), entry(2, 2)]]
    {
        let inodes = vec![root(), Inode { id: 2, ..root() }];
        assert!(Tree::default().load(Metadata { inodes, entries, ..Metadata::default() }).is_err());
    }
    assert!(Tree::default().load(Metadata::default()).is_err());
}
