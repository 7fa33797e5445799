//! What is archived is what was written, whatever the program, the store and other writers do.

use std::{
    fs,
    sync::{
        Arc, Barrier, Mutex,
        atomic::{AtomicBool, AtomicU32, Ordering::SeqCst},
    },
    time::Duration,
};

use rq_archive::{Archive, At, Depth, Mirror, Pace, PlainFile};
use rusqlite::Connection;

use crate::{INSERT, PATIENCE, World, content, content_of, random, store::Fate, wait};

#[test]
fn each_point_is_restored_followed_and_viewed() {
    // Side by side: they wait for retries most of the time.
    std::thread::scope(|scope| {
        for shape in ["page_size = 512", "auto_vacuum = FULL", "page_size = 65536"] {
            scope.spawn(move || restore_each_point(shape));
        }
    });
}

fn restore_each_point(shape: &str) {
    const WRITES: [&str; 7] = [
        INSERT,
        "INSERT INTO t (v) VALUES (randomblob(90000)), (zeroblob(200000))",
        "INSERT INTO t (v) SELECT hex(randomblob(200)) FROM t LIMIT 50",
        "UPDATE t SET v = randomblob(700) WHERE id % 3 = 0",
        "DELETE FROM t WHERE id % 2 = 0 OR length(v) > 100000",
        "VACUUM",
        "BEGIN; DELETE FROM t; ROLLBACK; PRAGMA wal_checkpoint",
    ];
    let mut random = random();
    let mut world = World::new(&format!("PRAGMA {shape}"));
    world.settings.levels = "100ms,400ms,1500ms".parse().unwrap();
    let mut service = world.start();
    let mut points = vec![world.write(&service, INSERT)];
    let follow =
        || Mirror::open(&world.archive, &world.path("mirror.db"), world.folder.path()).unwrap();
    let (mut mirror, faults) = (follow(), Mutex::new(random.fork()));
    world.store.set(move |_| match faults.lock().unwrap().u8(..40) {
        0 => Fate::Refused,
        1 => Fate::Unanswered,
        _ => Fate::Done,
    });
    for round in 1..30 {
        if round % 12 == 0 {
            service.stop();
            wait(|| service.has_ended());
            world.program.execute_batch(WRITES[2]).unwrap();
            (service, mirror) = (world.start(), follow());
            points.push(world.write(&service, ""));
        }
        points.push(world.write(&service, random.choice(WRITES).unwrap()));
        if random.bool() {
            mirror.advance().unwrap();
            assert_eq!(world.read_through(mirror.readers()), content(&world.program), "{shape}");
        }
    }
    let mut catalog = world.catalog();
    for (txid, expected) in points {
        let (point, readers) = catalog.view(At::Txid(txid), world.folder.path()).unwrap();
        assert_eq!(world.read_through(&readers), expected, "{shape}: {point}");
        assert_eq!(world.restored(At::Time(point.time)).unwrap(), expected, "{shape}: {point}");
    }
    catalog.verify(Depth::Whole, &mut drop).unwrap();
    assert_eq!((catalog.damaged.len(), catalog.losses().unwrap()), (0, vec![]));
}

#[test]
fn the_wal_of_a_busy_program_starts_over_and_no_page_is_missed() {
    let mut world = World::new("");
    world.settings.proof_interval = Some(Duration::from_millis(200));
    let service = world.start();
    world.write(&service, INSERT);
    // The header of a WAL counts how often it has started over.
    let restarts = || fs::read(world.path("app.db-wal")).unwrap()[15];
    wait(|| {
        let write = "REPLACE INTO t VALUES (abs(random()) % 3000, randomblob(2000));";
        world.program.execute_batch(&write.repeat(40)).unwrap();
        let proof = service.status().proof;
        assert_eq!(proof.error, None);
        restarts() >= 8 && proof.time.is_some()
    });
    let (_, expected) = world.write(&service, INSERT);
    assert_eq!(world.restored(At::Latest).unwrap(), expected);
    assert_eq!((service.status().failures, service.status().snapshots), (0, 1));
}

#[test]
fn an_idle_database_causes_no_writes_and_a_new_run_no_snapshot() {
    let world = World::new("");
    world.write(&world.start(), "INSERT INTO t (v) VALUES (randomblob(2000000))");
    let service = world.start();
    world.write(&service, INSERT);
    world.store.set(|_| Fate::Refused);
    world.write(&service, "UPDATE t SET id = id WHERE 0; PRAGMA wal_checkpoint");
    let status = service.status();
    assert_eq!((status.snapshots, status.failures), (0, 0));
    assert!(status.bytes < 20_000, "{status:?}");
}

#[test]
fn a_store_that_is_away_costs_disk_up_to_the_limit_and_then_points() {
    let mut world = World::new("");
    world.settings.spool_bytes = 250_000;
    let service = world.start();
    world.write(&service, "");
    world.store.set(|_| Fate::Refused);
    let large = "INSERT INTO t (v) VALUES (randomblob(100000))";
    for count in 1..=3 {
        world.program.execute_batch(large).unwrap();
        wait(|| service.status().waiting_bytes > count * 100_000);
    }
    for _ in 0..3 {
        world.program.execute_batch(large).unwrap();
        wait(|| service.status().gaps == 1 && service.status().error.is_some());
        assert!(!service.flush(Duration::from_millis(30)));
    }
    let (status, within) = (service.status(), At::Time(jiff::Timestamp::now()));
    assert!(status.waiting_bytes < 400_000 && status.behind_since.is_some(), "{status:?}");
    let swaps = Arc::new(AtomicU32::new(0));
    let counted = Arc::clone(&swaps);
    world.store.set(move |kind| {
        counted.fetch_add((kind == "swap").into(), SeqCst);
        Fate::Done
    });
    let (_, expected) = world.write(&service, "");
    assert_eq!(world.restored(At::Latest).unwrap(), expected);
    assert_eq!(
        world.catalog().txids().len(),
        5,
        "the snapshot, three that waited, one for the gap"
    );
    assert!(swaps.load(SeqCst) < 4, "files that waited share a change of the head");
    wait(|| service.status().behind_since.is_none());
    assert_eq!((service.status().gaps, service.status().error), (1, None));
    let plan = |at| world.catalog().plan(at).unwrap();
    assert_eq!(plan(within).gap_until, Some(plan(At::Latest).point));
    assert_eq!(plan(At::Txid(plan(within).point.txid)).warning(), None);
    wait(|| service.status().snapshots == 2);
    assert_eq!(plan(At::Latest).files.len(), 1, "a snapshot closes the gap");
}

#[test]
fn a_time_without_a_writer_is_a_gap_if_the_database_has_changed() {
    let world = World::new("");
    let former = world.start();
    world.write(&former, INSERT);
    former.stop();
    wait(|| former.has_ended());
    let plan = |time| world.catalog().plan(At::Time(time)).unwrap();
    let later = || {
        let newest = world.catalog().plan(At::Latest).unwrap().point.time;
        wait(|| jiff::Timestamp::now() > newest + 10 * world.settings.interval);
        jiff::Timestamp::now()
    };
    world.program.execute_batch(INSERT).unwrap();
    let (unwatched, service) = (later(), world.start());
    world.write(&service, "");
    let idle = later();
    world.write(&service, INSERT);
    assert!(plan(unwatched).warning().unwrap().contains("has a gap"));
    assert_eq!(service.status().gaps, 1);
    assert_eq!(plan(idle).warning(), None);
}

#[test]
fn an_archive_that_somebody_empties_begins_anew() {
    let world = World::new("");
    let service = world.start();
    world.write(&service, INSERT);
    for entry in fs::read_dir(world.path("archive")).unwrap() {
        fs::remove_dir_all(entry.unwrap().path()).unwrap();
    }
    let (_, expected) = world.write(&service, INSERT);
    assert_eq!(world.restored(At::Latest).unwrap(), expected);
    assert!(service.status().emptied.is_some());
}

#[test]
fn a_late_upload_of_a_former_writer_harms_nothing() {
    let world = World::new("");
    let former = world.start();
    world.write(&former, "INSERT INTO t VALUES (1, 'a'); CREATE TABLE other (x)");
    let (gate, is_first) = (Arc::new(Barrier::new(2)), AtomicBool::new(true));
    let held = Arc::clone(&gate);
    world.store.set(move |kind| {
        if kind == "create" && is_first.swap(false, SeqCst) {
            held.wait();
            held.wait();
        }
        Fate::Done
    });
    // The next writer sees nothing of this, as the page is the same again by then.
    world.program.execute_batch("UPDATE t SET v = 'b'").unwrap();
    gate.wait();
    world.program.execute_batch("UPDATE t SET v = 'a'; INSERT INTO other VALUES (1)").unwrap();
    let next = world.start();
    let (_, expected) = world.write(&next, "");
    gate.wait();
    wait(|| former.has_ended());
    assert!(former.status().error.unwrap().contains("another process has taken the archive over"));
    assert_eq!(world.restored(At::Latest).unwrap(), expected);
    let (_, expected) = world.write(&next, INSERT);
    assert_eq!(world.restored(At::Latest).unwrap(), expected);
}

#[test]
fn another_file_continues_an_archive_only_once_it_is_released() {
    let (first, mut second) = (World::new(""), World::new("PRAGMA page_size = 1024"));
    let (txid, old) = first.write(&first.start(), INSERT);
    second.store = Arc::clone(&first.store);
    let refused = second.start();
    wait(|| refused.has_ended());
    assert!(refused.status().error.unwrap().contains("rqctl archive release"));
    first.catalog().release().unwrap();
    let (_, new) = second.write(&second.start(), INSERT);
    assert_eq!([At::Txid(txid), At::Latest].map(|at| first.restored(at).unwrap()), [old, new]);
}

#[test]
fn what_is_no_database_in_wal_mode_is_refused() {
    let world = World::new("");
    fs::write(world.path("text"), "words ".repeat(100)).unwrap();
    Connection::open(world.path("journal")).unwrap().execute_batch("CREATE TABLE t (a)").unwrap();
    for (name, reason) in
        [("none", "No such file"), ("text", "not a database"), ("journal", "journal_mode = WAL")]
    {
        let error =
            PlainFile::open(&world.path(name), world.folder.path()).unwrap_err().to_string();
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
fn a_restore_goes_on_where_it_was_interrupted_and_a_view_fetches_little() {
    let world = World::new("PRAGMA page_size = 65536");
    world
        .program
        .execute_batch(&"INSERT INTO t (v) VALUES (randomblob(1000000));".repeat(80))
        .unwrap();
    let service = world.start();
    assert!(service.flush(PATIENCE));
    let mut catalog = Archive::within(Arc::clone(&world.store) as _).catalog().unwrap();
    let (txid, file, reads) =
        (catalog.highest(), world.path("large.db"), Arc::new(AtomicU32::new(0)));
    let counted = Arc::clone(&reads);
    let interrupted = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
        world.catalog().restore(txid, &file, Pace::Fast, &mut |_| {
            assert!(!world.path("large.db.partial.json").exists());
        })
    }));
    assert!(interrupted.is_err() && !file.exists());
    world.store.set(move |kind| {
        counted.fetch_add((kind == "read").into(), SeqCst);
        Fate::Done
    });
    catalog.restore(txid, &file, Pace::Fast, &mut drop).unwrap();
    assert!(reads.swap(0, SeqCst) < 10, "the whole has 20 pieces");
    assert_eq!(content_of(&file), content(&world.program));
    assert!(
        !world.path("large.db.partial").exists() && !world.path("large.db.partial.json").exists()
    );

    let (_, readers) = catalog.view(At::Latest, world.folder.path()).unwrap();
    assert!(!readers.is_untouched().unwrap());
    assert!(reads.load(SeqCst) < 10);
}

#[test]
fn a_file_that_was_made_anew_does_not_hide_the_former_one() {
    let world = World::new("");
    let service = world.start();
    let (_, expected) = world.write(&service, "INSERT INTO t (v) VALUES (randomblob(200000))");
    service.stop();
    wait(|| service.has_ended());
    world.program.execute_batch("DELETE FROM t; VACUUM").unwrap();
    let refused = world.start();
    wait(|| refused.has_ended());
    assert_eq!(world.restored(At::Latest).unwrap(), expected);
    world.catalog().release().unwrap();
    world.write(&world.start(), "");
    assert_eq!(world.restored(At::Latest).unwrap(), "");
}
