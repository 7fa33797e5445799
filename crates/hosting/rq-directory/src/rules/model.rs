//! Runs random operations against the rules and a plain file system in memory, with a tiny cache, and a cluster whose
//! responses are late and come from any permitted snapshot.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    rc::Rc,
};

use bytes::Bytes;
use fastrand::Rng;
use rq_mount_protocol::{
    Message as _,
    directory::{BATCH_BYTES, Batch, Entry, Inode, Metadata, RECORD_BYTES, ROOT},
};

use super::{
    AttributeChange, Fetch, NewFile, RenameMode, Rules,
    cache::{CHUNK, Cache},
    tests::{SPACE, root, start},
};

fn index(offset: u64) -> usize {
    offset.try_into().unwrap()
}

/// A file system. Missing bytes are zeros.
#[derive(Clone, Default)]
struct Files {
    inodes: BTreeMap<u32, Inode>,
    entries: BTreeMap<(u32, Bytes), u32>,
    contents: BTreeMap<u32, Rc<Vec<u8>>>,
}

impl Files {
    fn data(&mut self, id: u32) -> &mut Vec<u8> {
        Rc::make_mut(self.contents.entry(id).or_default())
    }

    fn write(&mut self, id: u32, offset: u64, bytes: &[u8]) {
        let (data, end) = (self.data(id), index(offset) + bytes.len());
        data.extend(vec![0; end.saturating_sub(data.len())]);
        data[index(offset)..end].copy_from_slice(bytes);
    }

    fn read(&self, id: u32, range: Range<u64>) -> Vec<u8> {
        let mut bytes = vec![0; index(range.end.saturating_sub(range.start))];
        let stored =
            self.contents.get(&id).and_then(|it| it.get(index(range.start)..)).unwrap_or(&[]);
        let length = stored.len().min(bytes.len());
        bytes[..length].copy_from_slice(&stored[..length]);
        bytes
    }

    fn remove(&mut self, id: u32) {
        self.inodes.remove(&id);
        self.contents.remove(&id);
    }

    fn links(&self, id: u32) -> usize {
        self.entries.values().filter(|it| **it == id).count() + usize::from(id == ROOT)
    }

    fn apply(&mut self, batch: Batch) {
        batch.removals.into_iter().for_each(|id| self.remove(id));
        batch.truncations.iter().for_each(|it| self.data(it.inode).truncate(index(it.size)));
        self.inodes.extend(batch.inodes.into_iter().map(|it| (it.id, it)));
        self.entries.extend(batch.entries.into_iter().map(|it| ((it.parent, it.name), it.inode)));
        self.entries.retain(|_, id| *id != 0);
        for extent in batch.extents {
            assert!(extent.offset + extent.data.len() as u64 <= self.inodes[&extent.inode].size);
            self.write(extent.inode, extent.offset, &extent.data);
        }
    }

    fn assert_stores(&self, expected: &Self) {
        assert_eq!(self.entries, expected.entries);
        assert!(self.entries.values().all(|id| self.inodes.contains_key(id)));
        for (&id, inode) in &self.inodes {
            let Inode { mode, size, .. } = expected.inodes[&id];
            assert_eq!(
                (inode.mode, inode.size, inode.links as usize),
                (mode, size, self.links(id))
            );
            assert!(self.read(id, 0..size + CHUNK) == expected.read(id, 0..size + CHUNK), "{id}");
        }
    }
}

struct World {
    random: Rng,
    rules: Rules,
    /// What the application must see.
    expected: Files,
    /// `expected` when each batch was sealed, by serial number.
    sealed: Vec<Files>,
    /// The cluster's states, by serial number.
    stored: Vec<Files>,
    /// The batch that must have the last change of each inode.
    changed_in: BTreeMap<u32, u64>,
    fetches: Vec<Fetch>,
    reads: Vec<(u32, Range<u64>)>,
}

impl World {
    fn take_over(mut random: Rng, mut files: Files) -> Self {
        files.inodes.retain(|_, inode| inode.links > 0);
        files.contents.retain(|id, _| files.inodes.contains_key(id));
        let entries = files.entries.clone().into_iter();
        let metadata = Metadata {
            inodes: files.inodes.values().cloned().collect(),
            entries: entries.map(|((parent, name), inode)| Entry { parent, name, inode }).collect(),
            ..Metadata::default()
        };
        let mut rules = start(metadata, &[]);
        rules.cache = Cache::new(random.usize(..12));
        let (changed_in, fetches, reads) = Default::default();
        let (sealed, stored) = (vec![files.clone()], vec![files.clone()]);
        Self { random, rules, expected: files, sealed, stored, changed_in, fetches, reads }
    }

    fn step(&mut self) {
        self.rules.begin(0, 1);
        let open = self.sealed.len() as u64;
        let mut required = 0;
        match (self.random.u8(..20), self.pick(libc::S_IFREG)) {
            (0..3, _) => self.advance_batch(),
            (3..5, _) => self.deliver_fetch(),
            (5..9, _) | (_, None) => required = if self.change_name() { open } else { 0 },
            (9..14, Some(id)) => {
                self.change_file(id);
                self.changed_in.insert(id, open);
            }
            (14, Some(id)) => {
                self.rules.sync(id).unwrap();
                required = self.changed_in.get(&id).copied().unwrap_or(0);
            }
            (15, _) => self.forget(),
            (_, Some(id)) => {
                let start = self.offset();
                let range = start..start + self.offset();
                let data = self.rules.read(id, range.clone()).unwrap();
                self.check_read(id, range, data);
            }
        }
        let durable = self.rules.finish().unwrap_or(self.rules.acknowledged().serial);
        assert!(durable >= required, "a barrier returns early");
        self.note_sealed();
        self.fetches.extend(self.rules.take_fetches());
        assert!(self.reads.is_empty() || !self.fetches.is_empty(), "a read waits forever");
        let records = (self.expected.inodes.len() + self.expected.entries.len()) as u64;
        let sizes: u64 = self.expected.inodes.values().map(|it| it.size).sum();
        assert_eq!(self.rules.usage().used_bytes, sizes + records * RECORD_BYTES);
    }

    fn note_sealed(&mut self) {
        let count = index(self.rules.batches.last_sealed()) + 1;
        self.sealed.resize_with(count, || self.expected.clone());
    }

    fn pick(&mut self, kind: u32) -> Option<u32> {
        let inodes = self.expected.inodes.values().filter(|it| it.mode & libc::S_IFMT == kind);
        self.random.choice(inodes.map(|it| it.id).collect::<Vec<_>>())
    }

    /// An offset or a length, often at the edge of a chunk.
    fn offset(&mut self) -> u64 {
        let spread = if self.random.bool() { 3 } else { CHUNK };
        (self.random.u64(..4) * CHUNK + self.random.u64(..spread)).saturating_sub(1)
    }

    fn change_file(&mut self, id: u32) {
        let (offset, length) = (self.offset(), 1 + (self.offset() >> self.random.u8(..4)));
        let inode = self.expected.inodes.get_mut(&id).unwrap();
        if self.random.u8(..4) == 0 {
            (inode.size, inode.mode) = (offset, libc::S_IFREG | self.random.u32(..0o777));
            let (size, mode) = (Some(offset), Some(inode.mode));
            let change = AttributeChange { size, mode, ..AttributeChange::default() };
            self.rules.set_attributes(id, change).unwrap();
            self.expected.data(id).truncate(index(offset));
        } else {
            inode.size = inode.size.max(offset + length);
            let data = [0, self.random.u8(..4), self.random.u8(..2)].repeat(index(length));
            self.rules.write(id, offset, &data[..index(length)]).unwrap();
            self.expected.write(id, offset, &data[..index(length)]);
        }
    }

    /// Returns whether the operation is a barrier. Subdirectories exist only in the root, so no cycle can arise.
    fn change_name(&mut self) -> bool {
        let is_directory = self.random.u8(..5) == 0;
        let [first, second] = [(); 2].map(|()| {
            let parent =
                self.pick(libc::S_IFDIR).filter(|it| !is_directory && self.expected.links(*it) > 0);
            let name = self.random.u8(if is_directory { b'A'..=b'B' } else { b'a'..=b'b' });
            (parent.unwrap_or(ROOT), Bytes::from(vec![name]))
        });
        let (from, to) = ((first.0, &first.1[..]), (second.0, &second.1[..]));
        let entries = &mut self.expected.entries;
        let parents: BTreeSet<u32> = entries.keys().map(|it| it.0).collect();
        match (self.random.u8(..4), entries.get(&first).copied(), entries.get(&second).copied()) {
            (_, None, _) => {
                let mode = if is_directory { libc::S_IFDIR } else { libc::S_IFREG };
                let new = self.rules.create(from, NewFile { mode, ..NewFile::default() }).unwrap();
                assert!(self.expected.inodes.insert(new.inode.id, new.inode.clone()).is_none());
                entries.insert(first, new.inode.id);
                self.changed_in.insert(new.inode.id, self.sealed.len() as u64);
                return is_directory;
            }
            (0, Some(id), _) if parents.contains(&id) => {
                assert_eq!(self.rules.unlink(from), Err(libc::ENOTEMPTY));
                return false;
            }
            (0, Some(_), _) => {
                self.rules.unlink(from).unwrap();
                entries.remove(&first);
            }
            (_, id, other) if id == other => return false,
            (1, Some(id), None) if !is_directory => {
                self.rules.link(id, to).unwrap();
                entries.insert(second, id);
            }
            (choice, Some(id), Some(other)) if choice == 1 || parents.contains(&other) => {
                self.rules.rename(from, to, RenameMode::Exchange).unwrap();
                entries.extend([(first, other), (second, id)]);
            }
            (_, Some(id), _) => {
                self.rules.rename(from, to, RenameMode::Replace).unwrap();
                entries.remove(&first);
                entries.insert(second, id);
            }
        }
        true
    }

    fn forget(&mut self) {
        for id in self.expected.inodes.keys().copied().collect::<Vec<_>>() {
            if self.reads.iter().all(|read| read.0 != id) {
                let is_orphan = self.expected.links(id) == 0;
                assert_eq!(self.rules.forget(id, u64::MAX), Ok(is_orphan));
                if is_orphan {
                    self.expected.remove(id);
                }
            }
        }
    }

    /// Seals, commits or acknowledges a batch.
    fn advance_batch(&mut self) {
        let Some(batch) = self.rules.next_batch(self.random.bool()) else { return };
        self.note_sealed();
        let is_next = |batch: &&Batch| index(batch.base.serial) + 1 == self.stored.len();
        let successor =
            self.rules.overlapping_batch().filter(is_next).filter(|_| self.random.bool());
        let batch = successor.cloned().unwrap_or(batch);
        let base = index(batch.base.serial);
        if self.stored.len() > base + 1 {
            self.rules.acknowledge(SPACE);
        } else if self.random.u8(..4) > 0 {
            assert!(batch.encoded_len() < 2 * BATCH_BYTES);
            let mut files = self.stored[base].clone();
            files.apply(batch);
            files.assert_stores(&self.sealed[base + 1]);
            self.stored.push(files);
        }
    }

    fn deliver_fetch(&mut self) {
        let Some(position) = self.random.choice(0..self.fetches.len()) else { return };
        let fetch = self.fetches.swap_remove(position);
        let files =
            self.random.choice(&self.stored[index(fetch.request.version.serial)..]).unwrap();
        let ranges = fetch.request.ranges.iter();
        let read =
            ranges.map(|it| files.read(it.inode, it.offset..it.offset + u64::from(it.length)));
        self.rules.complete_fetch(&fetch, &read.map(Bytes::from).collect::<Vec<_>>());
        for (id, range) in std::mem::take(&mut self.reads) {
            let data = self.rules.resume_read(id, range.clone()).unwrap();
            self.check_read(id, range, data);
        }
    }

    fn check_read(&mut self, id: u32, range: Range<u64>, data: Option<Vec<u8>>) {
        let end = range.end.min(self.expected.inodes[&id].size);
        match data {
            Some(data) => {
                assert!(data == self.expected.read(id, range.start..end), "{id}: {range:?}");
            }
            None if self.reads.len() < 2 => self.reads.push((id, range)),
            None => {}
        }
    }
}

fn run(epochs: usize) {
    let seed = std::env::var("RQ_SEED").map_or(1, |seed| seed.parse().unwrap());
    println!("RQ_SEED={seed}");
    let mut random = Rng::with_seed(seed);
    let mut files = Files { inodes: [(ROOT, root())].into(), ..Files::default() };
    for _ in 0..epochs {
        let mut world = World::take_over(random.fork(), files);
        (0..random.usize(..600)).for_each(|_| world.step());
        files = world.stored.pop().unwrap();
    }
}

#[test]
fn reads_are_current_and_each_batch_leads_to_a_state_that_the_application_saw() {
    run(100);
}

#[test]
fn tier2_many_epochs() {
    run(600);
}
