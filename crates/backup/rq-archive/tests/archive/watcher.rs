//! A watcher over a store with faults. The application is in this process.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    thread,
    time::Duration,
};

use rq_archive::{At, FileOrigin, FileProgress, FileStatus, Selection, WatchOptions, Watcher};

use crate::{Fixture, INSERT, content, random, store::Outcome, wait};

fn options(fixture: &Fixture) -> WatchOptions {
    WatchOptions {
        path: fixture.path("app.db"),
        selection: Selection::File,
        enables_wal: false,
        application: rq_archive::ApplicationUser::Unknown,
        settings: fixture.settings.clone(),
        takeover_delay: Duration::MAX,
        skips_link: Arc::new(|_| false),
        accepts_stale: true,
        report_supersession: Arc::new(|_, _| {}),
    }
}

fn start(fixture: &Fixture) -> Watcher {
    Watcher::new(fixture.faulty(), options(fixture), BTreeMap::new())
}

fn start_in_directory(fixture: &Fixture) -> Watcher {
    let options = WatchOptions {
        path: fixture.path(""),
        selection: Selection::Directory(Arc::new(|name| name == "app.db")),
        ..options(fixture)
    };
    Watcher::new(fixture.faulty(), options, BTreeMap::new())
}

/// Starts a watcher as if it had just restored its file.
fn start_restored(fixture: &Fixture, options: WatchOptions) -> Watcher {
    let origin = FileOrigin::restored(&fixture.catalog().plan(At::Latest).unwrap().point);
    Watcher::new(fixture.faulty(), options, [(String::new(), origin)].into())
}

/// Commits a row, and polls until the watcher has archived it.
fn write(fixture: &Fixture, watcher: &mut Watcher) {
    fixture.program.execute_batch(INSERT).unwrap();
    let txid = fixture.catalog().highest();
    poll_until(watcher, |file| file.archive.txid > txid && file.archive.behind_since.is_none());
    assert_eq!(fixture.restored(At::Latest).unwrap(), content(&fixture.program));
}

fn running(mut watcher: Watcher) -> Watcher {
    poll_until(&mut watcher, |file| file.progress == FileProgress::Running);
    watcher
}

#[track_caller]
fn poll_until(watcher: &mut Watcher, holds: impl Fn(&FileStatus) -> bool) {
    wait(|| {
        watcher.poll();
        watcher.status().values().any(&holds)
    });
}

#[test]
fn an_idle_file_in_a_directory_makes_no_request() {
    let mut fixture = Fixture::new("");
    fixture.settings.levels = "10ms,20ms,40ms".parse().unwrap();
    fixture.settings.keep = "1d,1d,1d".parse().ok();
    fixture.settings.proof_interval = Some(Duration::from_millis(10));
    let mut watcher = start_in_directory(&fixture);
    for txid in 1..=2 {
        poll_until(&mut watcher, |file| {
            file.archive.snapshots == txid && file.archive.is_verified()
        });
        // Every interval passes several times in each attempt.
        wait(|| {
            let requests = fixture.store.record();
            (0..60).for_each(|_| thread::sleep(watcher.poll()));
            requests.lock().unwrap().is_empty()
        });
        fixture.program.execute_batch(INSERT).unwrap();
    }
}

#[test]
fn an_idle_file_in_a_directory_loses_its_expired_points() {
    let mut fixture = Fixture::new("");
    fixture.settings.levels = "10ms,20ms,40ms".parse().unwrap();
    fixture.settings.keep = "2s,2s,2s".parse().ok();
    let mut watcher = start_in_directory(&fixture);
    poll_until(&mut watcher, |file| file.archive.snapshots == 1);
    fixture.program.execute_batch(INSERT).unwrap();
    let archive = fixture.faulty().child("app.db").unwrap();
    poll_until(&mut watcher, |_| archive.catalog().is_ok_and(|catalog| catalog.txids() == [2]));
}

#[test]
fn a_single_file_is_tested_while_it_is_idle() {
    let mut fixture = Fixture::new("");
    fixture.settings.proof_interval = Some(Duration::from_millis(10));
    let mut watcher = start(&fixture);
    poll_until(&mut watcher, |file| file.archive.is_verified());
    let first = watcher.status()[""].archive.proof.time;
    poll_until(&mut watcher, |file| file.archive.proof.time > first);
}

#[test]
fn the_points_of_an_outage_survive_lost_responses() {
    let fixture = Fixture::new("");
    let mut watcher = start(&fixture);
    poll_until(&mut watcher, |file| file.progress == FileProgress::Running);
    fixture.store.set(|_| Outcome::Refused);
    let mut contents = Vec::new();
    for _ in 0..14 {
        let waiting = watcher.status()[""].archive.waiting_bytes;
        fixture.program.execute_batch(INSERT).unwrap();
        contents.push(content(&fixture.program));
        poll_until(&mut watcher, |file| {
            file.archive.waiting_bytes > waiting && file.archive.error.is_some()
        });
    }
    let faults = Mutex::new((random().usize(0..10), true));
    fixture.store.set(move |kind| {
        let (requests_before_loss, loses_head) = &mut *faults.lock().unwrap();
        let is_lost = *requests_before_loss == 0 || (kind == "swap" && std::mem::take(loses_head));
        *requests_before_loss = requests_before_loss.wrapping_sub(1);
        if is_lost { Outcome::ResponseLost } else { Outcome::Done }
    });
    watcher.close();
    poll_until(&mut watcher, |file| file.progress == FileProgress::Complete);
    for (txid, expected) in (2..).zip(contents) {
        assert_eq!(fixture.restored(At::Txid(txid)).unwrap(), expected);
    }
}

#[test]
fn a_displaced_watcher_waits_for_one_that_writes() {
    let fixture = Fixture::new("");
    let mut first = running(start(&fixture));
    let mut second = running(start_restored(&fixture, options(&fixture)));
    write(&fixture, &mut second);
    fixture.program.execute_batch(INSERT).unwrap();
    poll_until(&mut first, |file| file.progress == FileProgress::Displaced);
    first.close();
    poll_until(&mut first, |file| file.progress == FileProgress::Displaced);
    second.close();
    poll_until(&mut second, |file| file.progress == FileProgress::Complete);
    assert_eq!(fixture.restored(At::Latest).unwrap(), content(&fixture.program));
}

#[test]
fn a_displaced_watcher_resumes_after_a_failed_deploy_and_says_so() {
    let fixture = Fixture::new("");
    let (sender, reports) = std::sync::mpsc::channel();
    let resuming = WatchOptions {
        takeover_delay: Duration::from_millis(50),
        report_supersession: Arc::new(move |_, point| sender.send(point.txid).unwrap()),
        ..options(&fixture)
    };
    let mut first = running(Watcher::new(fixture.faulty(), resuming, BTreeMap::new()));
    write(&fixture, &mut running(start_restored(&fixture, options(&fixture))));
    let superseded = fixture.catalog().highest();
    // The clock of the file system must pass the time of the point.
    thread::sleep(Duration::from_millis(50));
    write(&fixture, &mut first);
    assert_eq!(Vec::from_iter(reports.try_iter()), [superseded]);
}

#[test]
fn a_watcher_on_standby_changes_nothing_and_ends_during_an_outage() {
    let fixture = Fixture::new("");
    let _first = running(start(&fixture));
    let head = fixture.catalog().head;
    let mut second = running(start_restored(&fixture, options(&fixture)));
    fixture.store.set(|_| Outcome::Refused);
    second.close();
    poll_until(&mut second, |file| file.progress == FileProgress::Complete);
    assert_eq!(fixture.catalog().head, head);
}

#[test]
fn an_idle_watcher_tests_a_quiet_archive_and_gives_it_back_at_once() {
    let mut fixture = Fixture::new("");
    let mut first = running(start(&fixture));
    fixture.settings.proof_interval = Some(Duration::from_secs(3600));
    let options = WatchOptions { takeover_delay: Duration::from_millis(50), ..options(&fixture) };
    poll_until(&mut start_restored(&fixture, options), |file| file.archive.is_verified());
    write(&fixture, &mut first);
    write(&fixture, &mut first);
}

#[test]
fn a_file_that_shrinks_before_the_claim_is_archived() {
    let fixture = Fixture::new("");
    let sql = "CREATE TABLE logs AS SELECT zeroblob(500000); PRAGMA wal_checkpoint";
    fixture.program.execute_batch(sql).unwrap();
    drop(running(start(&fixture)));
    let mut watcher = start(&fixture);
    fixture.program.execute_batch("DROP TABLE logs; VACUUM; PRAGMA wal_checkpoint").unwrap();
    write(&fixture, &mut watcher);
}
