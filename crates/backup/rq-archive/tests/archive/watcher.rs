//! A watcher over a store with faults. The application is in this process.

use std::{
    sync::{Arc, Mutex},
    thread,
    time::Duration,
};

use rq_archive::{At, FileProgress, FileStatus, Selection, WatchOptions, Watcher};

use crate::{Fixture, INSERT, content, random, store::Outcome, wait};

fn start(fixture: &Fixture) -> Watcher {
    let options = WatchOptions {
        path: fixture.path("app.db"),
        selection: Selection::File,
        enables_wal: false,
        settings: fixture.settings.clone(),
    };
    Watcher::new(fixture.faulty(), options)
}

fn start_in_directory(fixture: &Fixture) -> Watcher {
    let options = WatchOptions {
        path: fixture.path(""),
        selection: Selection::Directory(Arc::new(|name| name == "app.db")),
        enables_wal: false,
        settings: fixture.settings.clone(),
    };
    Watcher::new(fixture.faulty(), options)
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
#[cfg(target_os = "linux")]
fn a_full_disk_fails_the_last_point() {
    let mut fixture = Fixture::new("");
    // This file system reports no free space.
    fixture.settings.scratch = "/proc".into();
    let mut watcher = start(&fixture);
    watcher.close();
    poll_until(&mut watcher, |file| file.progress == FileProgress::DatabaseFails);
    let error = watcher.status()[""].archive.error.clone().unwrap();
    assert!(error.contains("not enough free disk space"), "{error}");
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
fn a_watcher_does_not_take_its_archive_back() {
    let fixture = Fixture::new("");
    let mut watchers = [start(&fixture), start(&fixture)];
    for watcher in &mut watchers {
        poll_until(watcher, |file| file.progress == FileProgress::Running);
    }
    fixture.program.execute_batch(INSERT).unwrap();
    poll_until(&mut watchers[0], |file| file.progress == FileProgress::Refused);
    watchers.iter_mut().for_each(Watcher::close);
    poll_until(&mut watchers[0], |file| file.progress == FileProgress::Refused);
    poll_until(&mut watchers[1], |file| file.progress == FileProgress::Complete);
    assert_eq!(fixture.restored(At::Latest).unwrap(), content(&fixture.program));
}
