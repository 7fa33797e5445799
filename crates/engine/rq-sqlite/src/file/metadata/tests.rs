//! Tests for what the metadata records and drops, and for failed writes.

use super::*;

/// An in-memory file whose writes can be made to fail.
#[derive(Debug, Default)]
struct Memory {
    content: Mutex<Option<Vec<u8>>>,
    writes: Mutex<usize>,
    refuses: Mutex<bool>,
}

impl SmallFile for Memory {
    fn read(&self) -> io::Result<Option<Vec<u8>>> {
        Ok(self.content.lock().unwrap().clone())
    }

    fn replace(&self, content: &[u8]) -> io::Result<()> {
        if *self.refuses.lock().unwrap() {
            return Err(io::Error::from(io::ErrorKind::StorageFull));
        }
        *self.writes.lock().unwrap() += 1;
        *self.content.lock().unwrap() = Some(content.to_vec());
        Ok(())
    }
}

fn open(file: &Arc<Memory>) -> Metadata {
    let file: Arc<dyn SmallFile> = Arc::clone(file) as _;
    Metadata::open(&file, Path::new("db.sqlite")).unwrap()
}

fn id(term: u64, index: u64) -> EntryId {
    EntryId { term, index }
}

#[test]
fn only_changes_are_written_and_each_index_finds_its_state() {
    let file = Arc::<Memory>::default();
    let metadata = open(&file);
    metadata.begin(id(1, 1), Some(b"a"), None, 7).unwrap();
    metadata.begin(id(1, 2), None, Some(2), 7).unwrap();
    metadata.begin(id(1, 3), None, Some(2), 7).unwrap();
    metadata.begin(id(5, 4), None, None, 7).unwrap();
    metadata.begin(id(5, 9), Some(b"b"), None, 7).unwrap();
    assert_eq!(*file.writes.lock().unwrap(), 4);
    let metadata = open(&file);
    assert_eq!(metadata.file(), 7);
    let state = |index, term, rules, from: EntryId, bytes: &[u8]| {
        let membership = Some((from, bytes.to_vec()));
        (
            index,
            StoredState {
                applied: Some(id(term, index)),
                membership,
                rules,
                ..StoredState::default()
            },
        )
    };
    for (index, expected) in [
        state(1, 1, 1, id(1, 1), b"a"),
        state(3, 1, 2, id(1, 1), b"a"),
        state(8, 5, 2, id(1, 1), b"a"),
        state(12, 5, 2, id(5, 9), b"b"),
    ] {
        assert_eq!(metadata.state(index), expected);
    }
    // After a power cut, entries are applied again; their records already exist.
    metadata.begin(id(1, 3), None, Some(2), 7).unwrap();
    metadata.begin(id(5, 9), Some(b"b"), None, 7).unwrap();
    assert_eq!(*file.writes.lock().unwrap(), 4);
    metadata.forget_before(5);
    assert_eq!(metadata.state(3), StoredState::default());
    assert_eq!(metadata.state(5).applied, Some(id(5, 5)));
}

#[test]
fn a_failed_write_leaves_the_metadata_unchanged() {
    let file = Arc::<Memory>::default();
    let metadata = open(&file);
    metadata.begin(id(1, 1), None, None, 7).unwrap();
    *file.refuses.lock().unwrap() = true;
    assert!(metadata.begin(id(2, 2), None, None, 7).is_err());
    assert_eq!(metadata.state(2).applied, Some(id(1, 2)));
    *file.refuses.lock().unwrap() = false;
    metadata.begin(id(2, 2), None, None, 7).unwrap();
    assert_eq!(metadata.state(2).applied, Some(id(2, 2)));
}

/// A file whose replacement waits twice at a barrier.
#[derive(Debug)]
struct StalledFile(std::sync::Barrier);

impl SmallFile for StalledFile {
    fn read(&self) -> io::Result<Option<Vec<u8>>> {
        Ok(None)
    }

    fn replace(&self, _: &[u8]) -> io::Result<()> {
        self.0.wait();
        self.0.wait();
        Ok(())
    }
}

#[test]
fn a_stalled_disk_does_not_block_readers() {
    let file = Arc::new(StalledFile(std::sync::Barrier::new(2)));
    let metadata = Metadata::none(&(Arc::clone(&file) as _));
    std::thread::scope(|scope| {
        scope.spawn(|| metadata.finish_replacement(7).unwrap());
        file.0.wait();
        let seen = metadata.content.try_lock().map(|content| content.file).ok();
        file.0.wait();
        assert_eq!(seen, Some(0), "readers get what is durable, without waiting");
    });
    assert_eq!(metadata.file(), 7);
}
