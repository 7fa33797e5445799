//! Files that are damaged, missing or old.

use std::{fs, time::Duration};

use jiff::Timestamp;
use rq_archive::{At, Depth, Error, File, Hold};

use crate::{Fixture, INSERT, random, wait};

fn path(fixture: &Fixture, file: &File) -> std::path::PathBuf {
    fixture.path("archive").join(&file.name)
}

/// An archive of six points, of which the first and the fifth have a snapshot.
fn six_points() -> (Fixture, Vec<(u64, String)>) {
    let (mut fixture, mut points) = (Fixture::new(""), Vec::new());
    for (levels, count) in [("50000d", 4), ("1ms", 1), ("50000d", 1)] {
        fixture.settings.levels = [levels; 3].join(",").parse().unwrap();
        fixture.program.execute_batch(INSERT).unwrap();
        let service = fixture.start();
        points.extend(
            (0..count).map(|number| fixture.write(&service, if number == 0 { "" } else { INSERT })),
        );
        service.stop();
        wait(|| service.has_ended());
    }
    assert_eq!(
        fixture.catalog().files.iter().map(|file| file.level).collect::<Vec<_>>(),
        [9, 0, 0, 0, 0, 9, 0]
    );
    (fixture, points)
}

#[test]
fn a_missing_or_truncated_file_is_reported_with_the_lost_period() {
    let (fixture, points) = six_points();
    let files = fixture.catalog().files;
    let lost = || {
        let mut catalog = fixture.catalog();
        catalog.verify(Depth::Ends, &mut drop).unwrap();
        let place = |point: Option<rq_archive::Point>| {
            points.iter().position(|(txid, _)| Some(*txid) == point.map(|it| it.txid))
        };
        catalog
            .losses()
            .unwrap()
            .iter()
            .map(|loss| (place(loss.after), place(loss.before)))
            .collect::<Vec<_>>()
    };
    for (file, window, wanted) in [
        (0, Some((None, Some(4))), 1),
        (2, Some((Some(1), Some(4))), 3),
        (5, None, 5),
        (6, Some((Some(4), None)), 5),
    ] {
        let path = path(&fixture, &files[file]);
        let whole = fs::read(&path).unwrap();
        for length in [Some(whole.len() - 1), Some(whole.len() / 2), Some(50), Some(0), None] {
            length
                .map_or_else(|| fs::remove_file(&path), |length| fs::write(&path, &whole[..length]))
                .unwrap();
            assert_eq!(lost(), Vec::from_iter(window), "{file} {length:?}");
            match fixture.restored(At::Txid(points[wanted].0)) {
                Ok(content) => assert_eq!((&content, window), (&points[wanted].1, None)),
                Err(error) => assert!(
                    window.is_some() && error.to_string().contains("nothing can be restored"),
                    "{error}"
                ),
            }
        }
        fs::write(&path, whole).unwrap();
    }
    assert_eq!(lost(), []);
}

#[test]
fn no_flipped_bit_gives_a_wrong_database() {
    let ((fixture, points), mut random) = (six_points(), random());
    let file = fixture.catalog().files.pop().unwrap();
    let whole = fs::read(path(&fixture, &file)).unwrap();
    for place in (0..whole.len())
        .filter(|place| *place < 130 || *place > whole.len() - 60 || place % 29 == 0)
    {
        let mut damaged = whole.clone();
        damaged[place] ^= 1 << random.u8(..8);
        fs::write(path(&fixture, &file), damaged).unwrap();
        match fixture.restored(At::Latest) {
            // Different LZ4 encodings can decode to the same bytes.
            Ok(content) => assert_eq!(content, points[5].1, "byte {place}"),
            Err(error) => assert!(error.to_string().contains(&file.name), "byte {place}: {error}"),
        }
    }
}

#[test]
fn the_restore_test_finds_damage_and_a_snapshot_repairs_it() {
    let mut fixture = Fixture::new("");
    fixture.settings.keep = Some("1d,1d,1d".parse().unwrap());
    fixture.settings.proof_interval = Some(Duration::from_millis(200));
    let service = fixture.start();
    for (sql, snapshots) in [("", 2), (INSERT, 3)] {
        let (txid, expected) = fixture.write(&service, sql);
        let file = path(&fixture, &fixture.catalog().files.pop().unwrap());
        let mut bytes = fs::read(&file).unwrap();
        bytes[125] ^= 1;
        fs::write(file, bytes).unwrap();
        wait(|| service.status().snapshots >= snapshots);
        let healed = Some(Timestamp::now());
        wait(|| service.status().proof.time > healed);
        assert_eq!(fixture.restored(At::Latest).unwrap(), expected);
        assert!(matches!(fixture.restored(At::Txid(txid)), Err(Error::Lost { .. })));
    }
    wait(|| service.status().lost.len() == 2);
    let mut catalog = fixture.catalog();
    catalog.remember(&service.status().proof.damaged);
    let (oldest, losses) = (catalog.txids()[0], catalog.losses().unwrap());
    let restorable = service.status().restorable.unwrap();
    assert_eq!(restorable.since, catalog.points(&[oldest]).unwrap()[0].time);
    let after = losses[1].after.unwrap().time;
    assert!(restorable.gaps.iter().any(|gap| gap.since == after), "{restorable:?}");
}

#[test]
fn pruning_keeps_what_recent_points_and_holds_need() {
    let (fixture, points) = six_points();
    let (files, now) = (fixture.catalog().files, Timestamp::now());
    for (file, hours) in files.iter().zip([100, 90, 80, 70, 60, 60, 50]) {
        let time = now - Duration::from_hours(hours);
        fs::File::open(path(&fixture, file))
            .unwrap()
            .set_modified(time.try_into().unwrap())
            .unwrap();
    }
    let expired = |keep: &str| fixture.catalog().expired(keep.parse().unwrap(), now).unwrap();
    let places = |keep| {
        Vec::from_iter(
            expired(keep)
                .iter()
                .map(|file| files.iter().position(|it| it.name == file.name).unwrap()),
        )
    };
    assert!(places("65h,7d,30d").is_empty());
    assert_eq!(places("1d,7d,30d"), [4, 3, 2, 1]);
    assert_eq!(places("1d,1d,85h"), [4, 3, 2], "the state of 85 hours ago stays");
    assert_eq!(places("1h,1h,1h"), [4, 3, 2, 1, 0]);
    for (name, txid) in [("one", Some(points[2].0)), ("all", None)] {
        fixture.archive.hold(&Hold { name: name.to_owned(), txid, placed: now }).unwrap();
    }
    assert!(places("1h,1h,1h").is_empty());
    fixture.archive.unhold("all").unwrap();
    fixture.archive.remove(&expired("1h,1h,1h")).unwrap();
    assert_eq!((fixture.catalog().files.len(), fixture.catalog().losses().unwrap()), (5, vec![]));
    for (txid, content) in [&points[2], &points[5]] {
        assert_eq!(&fixture.restored(At::Txid(*txid)).unwrap(), content);
    }
    fs::remove_file(path(&fixture, &files[5])).unwrap();
    assert!(matches!(
        fixture.catalog().expired("1h,1h,1h".parse().unwrap(), now),
        Err(Error::Lost { .. })
    ));
}

#[test]
fn pruning_follows_the_earlier_of_two_clocks_also_if_the_store_is_full() {
    let (fixture, _) = six_points();
    let keep = "1h,1h,1h".parse().unwrap();
    let expired = |now| fixture.faulty().catalog().unwrap().expired_by_store(keep, now).unwrap().0;
    let ahead = Timestamp::now() + Duration::from_hours(9);
    assert_eq!(expired(ahead), []);

    // Nothing has been written for hours, so only a new file shows the store's time.
    let earlier = Timestamp::now() - Duration::from_hours(5);
    let points = fixture.catalog().files.into_iter().map(|file| path(&fixture, &file));
    let metadata =
        fs::read_dir(fixture.path("archive/rq")).unwrap().map(|file| file.unwrap().path());
    for file in points.chain(metadata) {
        fs::File::open(file).unwrap().set_modified(earlier.try_into().unwrap()).unwrap();
    }
    assert_eq!(expired(earlier), []);
    assert_eq!(expired(ahead).len(), 5);

    fixture.store.set(|kind| {
        if kind == "put" { crate::store::Outcome::Refused } else { crate::store::Outcome::Done }
    });
    assert_eq!(expired(ahead).len(), 5);
}

#[test]
fn pruning_keeps_the_last_point_that_passed_a_restore_test() {
    let (fixture, points) = six_points();
    let (txid, content) = &points[1];
    let proof = format!(r#"{{"txid": {txid}, "time": "{}"}}"#, Timestamp::now());
    fs::write(fixture.path("archive/rq/proof.json"), proof).unwrap();
    let later = Timestamp::now() + Duration::from_hours(9);
    let expired = fixture.catalog().expired("1h,1h,1h".parse().unwrap(), later).unwrap();
    fixture.archive.remove(&expired).unwrap();
    assert_eq!(&fixture.restored(At::Txid(*txid)).unwrap(), content);
    assert!(matches!(fixture.restored(At::Txid(points[2].0)), Err(Error::NoPoint(_))));
}

#[test]
fn a_held_point_survives_damage_that_is_repaired() {
    let (fixture, points) = six_points();
    let (file, later) =
        (fixture.catalog().files[1].clone(), Timestamp::now() + Duration::from_hours(9));
    fixture
        .archive
        .hold(&Hold { name: "it".to_owned(), txid: Some(points[2].0), placed: later })
        .unwrap();
    let whole = fs::read(path(&fixture, &file)).unwrap();
    for (content, damaged) in [(&whole[..200], 1), (&whole, 0)] {
        fs::write(path(&fixture, &file), content).unwrap();
        let mut catalog = fixture.catalog();
        catalog.remember(&[(file.name.clone(), "it is truncated".to_owned())].into());
        assert_eq!(catalog.damaged.len(), damaged);
        fixture
            .archive
            .remove(&catalog.expired("1h,1h,1h".parse().unwrap(), later).unwrap())
            .unwrap();
    }
    assert_eq!(fixture.restored(At::Txid(points[2].0)).unwrap(), points[2].1);
    assert!(matches!(fixture.restored(At::Txid(points[3].0)), Err(Error::NoPoint(_))));
}

#[test]
fn a_file_that_is_missing_below_a_higher_level_is_a_loss_unless_it_was_pruned() {
    let mut fixture = Fixture::new("");
    fixture.settings.levels = "1ms,50000d,50000d".parse().unwrap();
    let service = fixture.start();
    fixture.write(&service, "");
    fixture.write(&service, INSERT);
    wait(|| fixture.catalog().files.len() == 3);
    let files = fixture.catalog().files;
    fs::remove_file(path(&fixture, &files[1])).unwrap();
    assert_eq!(fixture.catalog().losses().unwrap().len(), 1);
    fixture.archive.remove(&files[1..2]).unwrap();
    assert_eq!(fixture.catalog().losses().unwrap(), []);
}
