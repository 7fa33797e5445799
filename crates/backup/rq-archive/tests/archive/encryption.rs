//! Encrypted archives: keys, their rotation, and damage.

use std::{fs, process::Command};

use rq_archive::{At, Depth, Error};
use rq_blob::encryption::DecryptError;

use crate::{Fixture, INSERT, stop, wait};

/// Archives two points with the fixture's keys, and returns the second.
fn run(fixture: &Fixture) -> (u64, String) {
    let service = fixture.start();
    fixture.write(&service, INSERT);
    let point = fixture.write(&service, INSERT);
    stop(&service);
    point
}

#[test]
fn nothing_is_readable_without_the_key_and_that_is_no_damage() {
    let mut fixture = Fixture::new("");
    fixture.use_keys(&["first", "second"], &["first"]);
    let (txid, expected) = run(&fixture);
    let search = Command::new("grep")
        .args(["-rqa", "-e", "LTX1", "-e", "SQLite"])
        .arg(fixture.path("archive"))
        .status();
    assert_eq!(search.unwrap().code(), Some(1));
    assert!(fs::read(fixture.path("archive/rq/sums")).unwrap().starts_with(b"age-"));
    fixture.use_keys(&[], &["second"]);
    assert_eq!(fixture.restored(At::Latest).unwrap(), expected);
    let plan = fixture.catalog().plan(At::Latest).unwrap();
    fixture.catalog().estimate(&plan).unwrap();

    fixture.use_keys(&[], &["stranger"]);
    assert!(matches!(fixture.restored(At::Latest), Err(Error::Key(DecryptError::WrongKey(_)))));
    fixture.use_keys(&[], &[]);
    let mut catalog = fixture.catalog();
    assert!(matches!(
        catalog.verify(Depth::Whole, &mut drop),
        Err(Error::Key(DecryptError::MissingKey))
    ));
    assert_eq!((catalog.plan(At::Latest).unwrap().point.txid, catalog.damaged.len()), (txid, 0));

    let refused = fixture.start();
    wait(|| refused.has_ended());
    assert!(refused.status().error.unwrap().contains("unencrypted data is not added"));
}

#[test]
fn new_keys_begin_with_a_snapshot_and_older_points_stay_readable() {
    let mut fixture = Fixture::new("");
    let plain = run(&fixture);
    fixture.use_keys(&["old"], &["old"]);
    run(&fixture);
    let old = run(&fixture);
    fixture.use_keys(&["new"], &["new"]);
    let new = run(&fixture);
    assert_eq!(fixture.catalog().files.iter().filter(|file| file.level == 9).count(), 3);
    let time = fixture.catalog().plan(At::Latest).unwrap().point.time;
    assert_eq!(fixture.restored(At::Time(time)).unwrap(), new.1);
    assert!(matches!(fixture.restored(At::Txid(old.0)), Err(Error::Key(_))));
    fixture.use_keys(&[], &["new", "old"]);
    for (txid, expected) in [plain, old, new] {
        assert_eq!(fixture.restored(At::Txid(txid)).unwrap(), expected);
    }
}

#[test]
fn a_damaged_encrypted_file_is_reported_as_such() {
    let mut fixture = Fixture::new("");
    fixture.use_keys(&["key"], &["key"]);
    run(&fixture);
    let name = fixture.catalog().files.pop().unwrap().name;
    let path = fixture.path("archive").join(&name);
    let whole = fs::read(&path).unwrap();
    let mut flipped = whole.clone();
    flipped[whole.len() - 40] ^= 1;
    for content in [&flipped[..], &whole[..whole.len() - 1], &whole[..50], &[]] {
        fs::write(&path, content).unwrap();
        for depth in [Depth::Ends, Depth::Whole] {
            let mut catalog = fixture.catalog();
            catalog.verify(depth, &mut drop).unwrap();
            assert_eq!(Vec::from_iter(catalog.damaged.keys()), [&name]);
        }
    }
}
