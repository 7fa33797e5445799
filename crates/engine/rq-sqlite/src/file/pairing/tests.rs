//! Tests in which the database file is swapped while its WAL remains.

use std::{fs, path::PathBuf};

use tempfile::TempDir;

use super::*;
use crate::{
    copy::stored_state::stored_state,
    database::open_parts,
    options::Options,
    testing::{BareDatabase, options_in},
};

/// Copies of the database file as of various entries.
struct Copies(TempDir);

impl Copies {
    fn path(&self, index: u64) -> PathBuf {
        self.0.path().join(index.to_string())
    }
}

/// Applies twenty entries. The first ten are checkpointed, and at the end those up to `backfilled`; the rest stay in the
/// WAL.
fn written(backfilled: u64) -> (TempDir, Options, Copies) {
    let mut bare = BareDatabase::new();
    let copies = Copies(tempfile::tempdir().unwrap());
    bare.apply(1, "CREATE TABLE t (x)");
    for index in 2..=20 {
        bare.apply(index, "INSERT INTO t VALUES (zeroblob(5000))");
        if index == 10 || index == backfilled {
            bare.write("PRAGMA wal_checkpoint(PASSIVE)");
            fs::copy(&bare.options.path, copies.path(index)).unwrap();
        }
    }
    // A killed process leaves its WAL behind.
    let BareDatabase { parts, options, directory } = bare;
    drop(parts);
    assert!(fs::metadata(directory.path().join("db.sqlite-wal")).unwrap().len() > 0);
    (directory, options, copies)
}

#[test]
fn a_file_and_its_own_wal_are_opened() {
    for backfilled in [10, 15, 20] {
        let (_directory, options, _copies) = written(backfilled);
        assert_eq!(examine(&options.path).unwrap(), Pairing::Untouched, "{backfilled}");
        let seen = stored_state(&options.path, &options.notes).unwrap();
        let state = open_parts(&options).unwrap().opened.state;
        assert_eq!(state.applied.map(|id| id.index), Some(20));
        assert_eq!(seen, state);
    }
}

#[test]
fn an_older_copy_is_refused_and_nothing_is_changed() {
    let (directory, options, copies) = written(15);
    let wal = fs::read(directory.path().join("db.sqlite-wal")).unwrap();
    fs::copy(copies.path(10), &options.path).unwrap();
    let error = open_parts(&options).unwrap_err();
    assert!(matches!(error, OpenError::Mixed { .. }), "{error}");
    assert_eq!(fs::read(directory.path().join("db.sqlite-wal")).unwrap(), wal);
    assert_eq!(fs::read(&options.path).unwrap(), fs::read(copies.path(10)).unwrap());
    fs::copy(copies.path(15), &options.path).unwrap();
    open_parts(&options).unwrap();
}

#[test]
fn a_foreign_file_is_refused_even_with_the_first_wal() {
    let elsewhere = tempfile::tempdir().unwrap();
    let foreign = elsewhere.path().join("foreign.sqlite");
    let plain = rusqlite::Connection::open(&foreign).unwrap();
    plain.execute_batch("CREATE TABLE mine (x); INSERT INTO mine VALUES (1)").unwrap();
    drop(plain);
    let first = {
        let mut bare = BareDatabase::new();
        bare.apply(1, "CREATE TABLE t (x)");
        let BareDatabase { parts, options, directory } = bare;
        drop(parts);
        (directory, options)
    };
    let (directory, options, _copies) = written(15);
    for (_directory, options) in [first, (directory, options)] {
        require_match(&options.path).unwrap();
        fs::copy(&foreign, &options.path).unwrap();
        let error = open_parts(&options).unwrap_err();
        assert!(matches!(error, OpenError::Mixed { .. }), "{error}");
    }
}

#[test]
fn a_wal_without_a_complete_transaction_is_ignored() {
    let directory = tempfile::tempdir().unwrap();
    let options = options_in(&directory);
    fs::write(&options.path, b"").unwrap();
    let wal = directory.path().join("db.sqlite-wal");
    let (_other, written, _copies) = written(15);
    let whole = fs::read(written.path.with_extension("sqlite-wal")).unwrap();
    for length in [0, 10, 32, 100] {
        fs::write(&wal, &whole[..length]).unwrap();
        assert_eq!(
            read_wal(&mut File::open(&wal).unwrap()).unwrap().marks,
            Marks::None,
            "{length}"
        );
    }
    // What follows a damaged frame is not read.
    let mut damaged = whole;
    let Marks::Range { last, .. } = read_wal(&mut damaged.as_slice()).unwrap().marks else {
        panic!()
    };
    let middle = damaged.len() / 2;
    damaged[middle] ^= 1;
    let Marks::Range { last: before, .. } = read_wal(&mut damaged.as_slice()).unwrap().marks else {
        panic!()
    };
    assert!(before.index < last.index, "{before:?}");
}

#[test]
fn a_damaged_first_page_is_not_taken_for_another_database() {
    let (_directory, options, _copies) = written(15);
    let mut content = fs::read(&options.path).unwrap();
    content[..4096].fill(0);
    fs::write(&options.path, content).unwrap();
    let error = open_parts(&options).unwrap_err();
    assert!(matches!(error, OpenError::NotADatabase { .. }), "{error}");
}

#[test]
fn the_wal_reveals_the_write_of_another_program() {
    let (_directory, options, _copies) = written(15);
    let other = rusqlite::Connection::open(&options.path).unwrap();
    other.execute_batch("UPDATE t SET x = zeroblob(4999) WHERE rowid = 1").unwrap();
    assert_eq!(examine(&options.path).unwrap(), Pairing::Matching);
    drop(other);
    assert!(!open_parts(&options).unwrap().opened.is_as_left);
}

/// Applies twenty entries, each of which increments one of ten counters. A reader stops the only
/// checkpoint after entry 12.
fn partly_checkpointed() -> (TempDir, Options) {
    let mut bare = BareDatabase::new();
    bare.apply(1, "CREATE TABLE counters (n, padding)");
    bare.apply(
        2,
        "WITH RECURSIVE c(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 10)
         INSERT INTO counters SELECT 0, zeroblob(3000) FROM c",
    );
    let mut reader = bare.parts.readers.page_reader().unwrap();
    for index in 3..=20 {
        bare.apply(index, &format!("UPDATE counters SET n = n + 1 WHERE rowid = {index} % 10 + 1"));
        if index == 12 {
            reader.begin().unwrap();
        }
    }
    bare.write("PRAGMA wal_checkpoint(PASSIVE)");
    let BareDatabase { parts, options, directory } = bare;
    drop((reader, parts));
    (directory, options)
}

/// Opens the database, and checks that its counters belong to its applied index.
fn open_counters(options: &Options) -> Result<u64, OpenError> {
    let parts = open_parts(options)?;
    let index = parts.opened.state.applied.unwrap().index;
    let sum = "SELECT sum(n) FROM counters";
    let sum: i64 = parts.writer.connection.query_row(sum, [], |row| row.get(0)).unwrap();
    assert_eq!(sum.unsigned_abs(), index - 2, "the increments up to entry {index}");
    Ok(index)
}

#[test]
fn no_damage_to_the_wal_leaves_pages_of_entries_that_would_be_applied_again() {
    let (directory, options) = partly_checkpointed();
    let wal_path = directory.path().join("db.sqlite-wal");
    let database = fs::read(&options.path).unwrap();
    let wal = fs::read(&wal_path).unwrap();
    assert_eq!(Mark::from_page(&database).index, 12);

    // Each place is damaged by a flipped bit, and by cutting the file there.
    let frames = (32..wal.len()).step_by(24 + 4096);
    let offsets = frames.flat_map(|frame| [frame + 9, frame + 2000]).chain([0, 17]);
    let mut opened = std::collections::BTreeSet::new();
    let mut refusals = 0;
    for offset in offsets {
        let mut flipped = wal.clone();
        flipped[offset] ^= 1;
        for damaged in [&flipped[..], &wal[..offset]] {
            fs::write(&options.path, &database).unwrap();
            fs::write(&wal_path, damaged).unwrap();
            match open_counters(&options) {
                Ok(index) => drop(opened.insert(index)),
                Err(error) => {
                    assert!(matches!(error, OpenError::DamagedWal { .. }), "{offset}: {error}");
                    assert_eq!(fs::read(&wal_path).unwrap(), damaged, "the evidence is kept");
                    refusals += 1;
                }
            }
        }
    }
    assert!(refusals > 40, "{refusals}");
    assert!(opened.into_iter().eq(12..20), "damage after entry 12 is no reason to refuse");
}

#[test]
fn a_damaged_first_frame_is_refused_because_the_checkpoint_may_be_incomplete() {
    let (directory, options) = partly_checkpointed();
    let wal_path = directory.path().join("db.sqlite-wal");
    let mut wal = fs::read(&wal_path).unwrap();
    wal[200] ^= 1;
    fs::write(&wal_path, wal).unwrap();
    assert_eq!(examine(&options.path).unwrap(), Pairing::DamagedWal);
}

#[test]
fn a_damaged_header_is_refused_only_after_an_interrupted_checkpoint() {
    let (directory, options) = partly_checkpointed();
    let wal_path = directory.path().join("db.sqlite-wal");
    let wal = fs::read(&wal_path).unwrap();
    let finished = fs::read(&options.path).unwrap();
    // The checkpoint has not reached the last page, which entry 12 or an earlier one has changed.
    let mut interrupted = finished.clone();
    let last_page = interrupted.len() - 4096;
    interrupted[last_page..].fill(0);

    for damaged_bytes in [17..18, 0..4096] {
        let mut damaged = wal.clone();
        damaged[damaged_bytes].iter_mut().for_each(|byte| *byte ^= 1);
        fs::write(&wal_path, damaged).unwrap();
        for (file, pairing) in
            [(&finished, Pairing::Untouched), (&interrupted, Pairing::DamagedWal)]
        {
            fs::write(&options.path, file).unwrap();
            assert_eq!(examine(&options.path).unwrap(), pairing);
        }
    }
}

#[test]
fn a_vacuum_in_the_wal_does_not_hide_its_damage() {
    let mut bare = BareDatabase::new();
    bare.apply(1, "CREATE TABLE t (x)");
    bare.write("VACUUM");
    bare.apply(2, "INSERT INTO t VALUES (1)");
    bare.apply(3, "INSERT INTO t VALUES ('the damaged frame')");
    bare.apply(4, "INSERT INTO t VALUES (4)");
    bare.write("PRAGMA wal_checkpoint(PASSIVE)");
    let BareDatabase { parts, options, directory } = bare;
    drop(parts);
    assert_eq!(examine(&options.path).unwrap(), Pairing::Matching);

    let wal_path = directory.path().join("db.sqlite-wal");
    let mut wal = fs::read(&wal_path).unwrap();
    let offset = wal.windows(7).position(|bytes| bytes == b"damaged").unwrap();
    wal[offset] ^= 1;
    fs::write(&wal_path, wal).unwrap();
    assert_eq!(examine(&options.path).unwrap(), Pairing::DamagedWal);
}
