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
