//! The archive matches the database, whatever the application, the store and other writers do.

use std::{
    fs,
    sync::{
        Arc, Barrier, Mutex,
        atomic::{AtomicBool, AtomicU32, Ordering::SeqCst},
    },
    time::Duration,
};

use rq_archive::{At, Depth, Mirror, Pace, PlainFile, Plan};
use rusqlite::Connection;

use crate::{Fixture, INSERT, TIMEOUT, content, content_of, random, store::Outcome, wait};

#[test]
fn tier2_each_point_is_restored_followed_and_viewed() {
    // Run them in parallel: they spend most of their time waiting for retries.
    std::thread::scope(|scope| {
        for shape in ["page_size = 512", "auto_vacuum = FULL", "page_size = 65536"] {
            scope.spawn(move || restore_each_point(shape, false));
        }
        scope.spawn(|| restore_each_point("page_size = 4096", true));
    });
}

fn restore_each_point(shape: &str, is_encrypted: bool) {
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
    let mut fixture = Fixture::new(&format!("PRAGMA {shape}"));
    if is_encrypted {
        fixture.use_keys(&["key"], &["key"]);
    }
    fixture.settings.levels = "100ms,400ms,1500ms".parse().unwrap();
    let mut service = fixture.start();
    let mut points = vec![fixture.write(&service, INSERT)];
    let follow = || {
        Mirror::open(&fixture.archive, &fixture.path("mirror.db"), fixture.folder.path()).unwrap()
    };
    let (mut mirror, faults) = (follow(), Mutex::new(random.fork()));
    fixture.store.set(move |_| match faults.lock().unwrap().u8(..40) {
        0 => Outcome::Refused,
        1 => Outcome::ResponseLost,
        _ => Outcome::Done,
    });
    for round in 1..30 {
        if round % 12 == 0 {
            service.stop();
            wait(|| service.has_ended());
            fixture.program.execute_batch(WRITES[2]).unwrap();
            (service, mirror) = (fixture.start(), follow());
            points.push(fixture.write(&service, ""));
        }
        points.push(fixture.write(&service, random.choice(WRITES).unwrap()));
        if random.bool() {
            mirror.advance().unwrap();
            assert_eq!(
                fixture.read_through(mirror.readers()),
                content(&fixture.program),
                "{shape}"
            );
        }
    }
    let mut catalog = fixture.catalog();
    for (txid, expected) in points {
        let (point, readers) = catalog.view(At::Txid(txid), fixture.folder.path()).unwrap();
        assert_eq!(fixture.read_through(&readers), expected, "{shape}: {point}");
        assert_eq!(fixture.restored(At::Time(point.time)).unwrap(), expected, "{shape}: {point}");
    }
    catalog.verify(Depth::Whole, &mut drop).unwrap();
    assert_eq!((catalog.damaged.len(), catalog.losses().unwrap()), (0, vec![]));
}

#[test]
fn tier2_no_page_is_missed_when_a_busy_wal_restarts() {
    let mut fixture = Fixture::new("");
    fixture.settings.proof_interval = Some(Duration::from_millis(200));
    let service = fixture.start();
    fixture.write(&service, INSERT);
    // The WAL header counts how often the WAL has been reset.
    let restarts = || fs::read(fixture.path("app.db-wal")).unwrap()[15];
    wait(|| {
        let write = "REPLACE INTO t VALUES (abs(random()) % 3000, randomblob(2000));";
        fixture.program.execute_batch(&write.repeat(40)).unwrap();
        let proof = service.status().proof;
        assert_eq!(proof.error, None);
        restarts() >= 8 && proof.time.is_some()
    });
    let (_, expected) = fixture.write(&service, INSERT);
    assert_eq!(fixture.restored(At::Latest).unwrap(), expected);
    assert_eq!((service.status().failures, service.status().snapshots), (0, 1));
}

#[test]
fn an_idle_database_uploads_nothing_and_a_restart_needs_no_snapshot() {
    let fixture = Fixture::new("");
    fixture.write(&fixture.start(), "INSERT INTO t (v) VALUES (randomblob(2000000))");
    let service = fixture.start();
    fixture.write(&service, INSERT);
    fixture.store.set(|_| Outcome::Refused);
    fixture.write(&service, "UPDATE t SET id = id WHERE 0; PRAGMA wal_checkpoint");
    let status = service.status();
    assert_eq!((status.snapshots, status.failures), (0, 0));
    assert!(status.bytes < 20_000, "{status:?}");
}

#[test]
fn a_store_outage_fills_the_spool_and_then_causes_a_gap() {
    let mut fixture = Fixture::new("");
    fixture.settings.spool_bytes = 250_000;
    let service = fixture.start();
    fixture.write(&service, "");
    fixture.store.set(|_| Outcome::Refused);
    let large = "INSERT INTO t (v) VALUES (randomblob(100000))";
    for count in 1..=3 {
        fixture.program.execute_batch(large).unwrap();
        wait(|| service.status().waiting_bytes > count * 100_000);
    }
    for _ in 0..3 {
        fixture.program.execute_batch(large).unwrap();
        wait(|| service.status().gaps == 1 && service.status().error.is_some());
        assert!(!service.flush(Duration::from_millis(30)));
    }
    let (status, within) = (service.status(), At::Time(jiff::Timestamp::now()));
    assert!(status.waiting_bytes < 400_000 && status.behind_since.is_some(), "{status:?}");
    let swaps = Arc::new(AtomicU32::new(0));
    let counted = Arc::clone(&swaps);
    fixture.store.set(move |kind| {
        counted.fetch_add((kind == "swap").into(), SeqCst);
        Outcome::Done
    });
    let (_, expected) = fixture.write(&service, "");
    assert_eq!(fixture.restored(At::Latest).unwrap(), expected);
    assert_eq!(
        fixture.catalog().txids().len(),
        5,
        "the snapshot, three that waited, one for the gap"
    );
    assert!(swaps.load(SeqCst) < 4, "files that waited share a change of the head");
    wait(|| service.status().behind_since.is_none());
    assert_eq!((service.status().gaps, service.status().error), (1, None));
    let plan = |at| fixture.catalog().plan(at).unwrap();
    assert_eq!(plan(within).gap_until, Some(plan(At::Latest).point));
    assert_eq!(plan(At::Txid(plan(within).point.txid)).warning(), None);
    wait(|| service.status().snapshots == 2);
    assert_eq!(plan(At::Latest).files.len(), 1, "a snapshot closes the gap");
}

#[test]
fn a_period_without_a_writer_is_a_gap_if_the_database_has_changed() {
    let fixture = Fixture::new("");
    let former = fixture.start();
    fixture.write(&former, INSERT);
    former.stop();
    wait(|| former.has_ended());
    let plan = |time| fixture.catalog().plan(At::Time(time)).unwrap();
    let later = || {
        let newest = fixture.catalog().plan(At::Latest).unwrap().point.time;
        wait(|| jiff::Timestamp::now() > newest + 10 * fixture.settings.interval);
        jiff::Timestamp::now()
    };
    fixture.program.execute_batch(INSERT).unwrap();
    let (unwatched, service) = (later(), fixture.start());
    fixture.write(&service, "");
    let idle = later();
    fixture.write(&service, INSERT);
    assert!(plan(unwatched).warning().unwrap().contains("has a gap"));
    assert_eq!(service.status().gaps, 1);
    assert_eq!(plan(idle).warning(), None);
}

#[test]
fn an_emptied_archive_starts_from_scratch() {
    let fixture = Fixture::new("");
    let service = fixture.start();
    fixture.write(&service, INSERT);
    for entry in fs::read_dir(fixture.path("archive")).unwrap() {
        fs::remove_dir_all(entry.unwrap().path()).unwrap();
    }
    let (_, expected) = fixture.write(&service, INSERT);
    assert_eq!(fixture.restored(At::Latest).unwrap(), expected);
    assert!(service.status().emptied.is_some());
}

#[test]
fn a_late_upload_by_a_previous_writer_is_harmless() {
    let fixture = Fixture::new("");
    let former = fixture.start();
    fixture.write(&former, "INSERT INTO t VALUES (1, 'a'); CREATE TABLE other (x)");
    let (gate, is_first) = (Arc::new(Barrier::new(2)), AtomicBool::new(true));
    let held = Arc::clone(&gate);
    fixture.store.set(move |kind| {
        if kind == "create" && is_first.swap(false, SeqCst) {
            held.wait();
            held.wait();
        }
        Outcome::Done
    });
    // The next writer sees nothing of this, as the page is the same again by then.
    fixture.program.execute_batch("UPDATE t SET v = 'b'").unwrap();
    gate.wait();
    fixture.program.execute_batch("UPDATE t SET v = 'a'; INSERT INTO other VALUES (1)").unwrap();
    let next = fixture.start();
    let (_, expected) = fixture.write(&next, "");
    gate.wait();
    wait(|| former.has_ended());
    assert!(former.status().error.unwrap().contains("another process has taken the archive over"));
    assert_eq!(fixture.restored(At::Latest).unwrap(), expected);
    let (_, expected) = fixture.write(&next, INSERT);
    assert_eq!(fixture.restored(At::Latest).unwrap(), expected);
}

#[test]
fn another_file_continues_an_archive_only_once_it_is_released() {
    let (first, mut second) = (Fixture::new(""), Fixture::new("PRAGMA page_size = 1024"));
    let (txid, old) = first.write(&first.start(), INSERT);
    second.store = Arc::clone(&first.store);
    let refused = second.start();
    wait(|| refused.has_ended());
    assert!(refused.status().error.unwrap().contains("rqctl archive release"));
    first.catalog().release(Some(txid)).unwrap();
    let (next, new) = second.write(&second.start(), INSERT);
    let timelines = first.catalog().timelines().unwrap();
    let ends: Vec<_> = timelines.iter().map(|it| (it.last.txid, it.forked_from)).collect();
    assert_eq!(ends, [(txid, None), (next, Some(txid))]);
    let (before, after) = (timelines[0].last, timelines[1].first);
    let warning =
        Plan { point: before, files: Vec::new(), gap_until: Some(after) }.warning().unwrap();
    assert!(warning.contains("another timeline") && !warning.contains("has them"), "{warning}");
    assert_eq!([At::Txid(txid), At::Latest].map(|at| first.restored(at).unwrap()), [old, new]);
}

#[test]
fn only_a_database_in_wal_mode_is_accepted() {
    let fixture = Fixture::new("");
    fs::write(fixture.path("text"), "words ".repeat(100)).unwrap();
    Connection::open(fixture.path("journal")).unwrap().execute_batch("CREATE TABLE t (a)").unwrap();
    for (name, reason) in
        [("none", "No such file"), ("text", "not a database"), ("journal", "journal_mode = WAL")]
    {
        let error = PlainFile::open(
            &fixture.path(name),
            fixture.folder.path(),
            rq_archive::ApplicationUser::Unknown,
        )
        .unwrap_err()
        .to_string();
        assert!(error.contains(reason), "{error}");
    }
}

#[test]
fn tier2_an_interrupted_restore_resumes_and_a_view_fetches_little() {
    resume_and_view(&Fixture::new("PRAGMA page_size = 65536"));
}

#[test]
fn tier2_an_encrypted_file_is_also_fetched_in_parts() {
    let mut fixture = Fixture::new("PRAGMA page_size = 65536");
    fixture.use_keys(&["key"], &["key"]);
    resume_and_view(&fixture);
}

fn resume_and_view(fixture: &Fixture) {
    fixture
        .program
        .execute_batch(&"INSERT INTO t (v) VALUES (randomblob(1000000));".repeat(80))
        .unwrap();
    let service = fixture.start();
    assert!(service.flush(TIMEOUT));
    let mut catalog = fixture.faulty().catalog().unwrap();
    let (txid, file, reads) =
        (catalog.highest(), fixture.path("large.db"), Arc::new(AtomicU32::new(0)));
    let counted = Arc::clone(&reads);
    let interrupted = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
        fixture.catalog().restore(txid, &file, Pace::Fast, &mut |_| {
            assert!(!fixture.path("large.db.rq.partial.json").exists());
        })
    }));
    assert!(interrupted.is_err() && !file.exists());
    fixture.store.set(move |kind| {
        counted.fetch_add((kind == "read").into(), SeqCst);
        Outcome::Done
    });
    catalog.restore(txid, &file, Pace::Fast, &mut drop).unwrap();
    assert!(reads.swap(0, SeqCst) < 10, "the whole file has 20 chunks");
    assert_eq!(content_of(&file), content(&fixture.program));
    assert!(
        !fixture.path("large.db.rq.partial").exists()
            && !fixture.path("large.db.rq.partial.json").exists()
    );

    let (_, readers) = catalog.view(At::Latest, fixture.folder.path()).unwrap();
    assert!(!readers.is_untouched().unwrap());
    assert!(reads.load(SeqCst) < 10);
}

#[test]
fn a_recreated_file_does_not_hide_the_previous_one() {
    let fixture = Fixture::new("");
    let service = fixture.start();
    let (_, expected) = fixture.write(&service, "INSERT INTO t (v) VALUES (randomblob(200000))");
    service.stop();
    wait(|| service.has_ended());
    fixture.program.execute_batch("DELETE FROM t; VACUUM").unwrap();
    let refused = fixture.start();
    wait(|| refused.has_ended());
    assert_eq!(fixture.restored(At::Latest).unwrap(), expected);
    fixture.catalog().release(None).unwrap();
    fixture.write(&fixture.start(), "");
    assert_eq!(fixture.restored(At::Latest).unwrap(), "");
}

#[test]
fn a_file_that_appears_during_a_restore_is_not_replaced() {
    let fixture = Fixture::new("");
    let (txid, _) = fixture.write(&fixture.start(), INSERT);
    let file = fixture.path("new.db");
    let mut create = |_| fs::write(&file, "of the application").unwrap();
    assert!(fixture.catalog().restore_new(txid, &file, &mut create).is_err());
    assert_eq!(fs::read(&file).unwrap(), b"of the application");
    assert!(!fixture.path("new.db.rq.partial").exists());
}
