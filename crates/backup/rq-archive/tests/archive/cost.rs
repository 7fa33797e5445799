//! How many requests a writer makes, and that fencing does not suffer from making few.

use std::{fs, sync::Mutex, time::Duration};

use rq_archive::{At, Error, Mirror};

use crate::{Fixture, INSERT, TIMEOUT, content, stop, store::FaultyStore, wait};

fn count(requests: &Mutex<Vec<String>>, kind: &str) -> usize {
    requests.lock().unwrap().iter().filter(|it| *it == kind).count()
}

/// A fixture whose points are made only when a client waits, so that its writer counts as busy however slow the machine is.
fn busy() -> Fixture {
    let mut fixture = Fixture::new("");
    fixture.settings.interval = Duration::from_secs(3600);
    fixture
}

#[test]
fn ten_points_share_one_head_and_a_follower_sees_each() {
    let fixture = busy();
    let service = fixture.start();
    fixture.write(&service, INSERT);
    fixture.write(&service, INSERT);
    let (path, scratch) = (fixture.path("mirror.db"), fixture.folder.path());
    let mut mirror = Mirror::open(&fixture.faulty(), &path, scratch).unwrap();
    mirror.advance().unwrap();
    let requests = fixture.store.record();
    for _ in 0..20 {
        let (txid, _) = fixture.write(&service, INSERT);
        mirror.advance().unwrap();
        assert_eq!(mirror.txid(), txid);
    }
    assert_eq!(
        ["create", "swap", "put", "list all"].map(|kind| count(&requests, kind)),
        [20, 2, 0, 0]
    );
    assert_eq!(fixture.read_through(mirror.readers()), content(&fixture.program));
}

#[test]
fn a_write_is_not_acknowledged_after_a_takeover_between_two_heads() {
    let fixture = busy();
    let former = fixture.start();
    (0..3).for_each(|_| drop(fixture.write(&former, INSERT)));
    let next = fixture.start();
    fixture.write(&next, "");
    fixture.program.execute_batch(INSERT).unwrap();
    wait(|| {
        assert!(!former.flush(Duration::from_millis(50)), "the fenced writer acknowledged a write");
        former.has_ended()
    });
    let (_, expected) = fixture.write(&next, INSERT);
    assert_eq!(fixture.restored(At::Latest).unwrap(), expected);
}

#[test]
fn an_archive_is_not_released_if_a_file_was_added_without_the_head() {
    let fixture = busy();
    let service = fixture.start();
    (0..3).for_each(|_| drop(fixture.write(&service, INSERT)));
    let catalog = fixture.catalog();
    fixture.write(&service, INSERT);
    assert_eq!(fixture.catalog().head, catalog.head);
    assert!(matches!(catalog.release(None), Err(Error::Fenced)));
    assert_eq!(fixture.catalog().head, catalog.head);
    fixture.catalog().release(None).unwrap();
}

#[test]
fn a_lost_file_beyond_the_head_is_reported() {
    let fixture = busy();
    let service = fixture.start();
    (0..6).for_each(|_| drop(fixture.write(&service, INSERT)));
    let files = fixture.catalog().files;
    let assert_lost_without = |position: usize| {
        let path = fixture.path("archive").join(&files[position].name);
        fs::rename(&path, fixture.path("aside")).unwrap();
        assert!(matches!(fixture.restored(At::Latest), Err(Error::Lost { .. })), "{position}");
        fs::rename(fixture.path("aside"), path).unwrap();
    };
    assert!(fixture.catalog().head.unwrap().txid < files[4].min);
    assert_lost_without(4);
    service.close(TIMEOUT);
    assert_lost_without(5);
}

#[test]
fn unawaited_points_need_no_reads_and_reach_the_head_when_the_writer_is_idle() {
    let mut fixture = Fixture::new("");
    fixture.settings.interval = Duration::from_millis(50);
    let service = fixture.start();
    fixture.write(&service, INSERT);
    let requests = fixture.store.record();
    (0..5).for_each(|_| fixture.write_unhurried(&service, INSERT));
    wait(|| fixture.catalog().head.unwrap().txid == service.status().txid);
    assert_eq!(["create", "get", "read"].map(|kind| count(&requests, kind)), [5, 0, 0]);
}

#[test]
fn a_new_writer_lists_only_recent_files() {
    let mut fixture = busy();
    fixture.settings.keep = Some("1d,1d,1d".parse().unwrap());
    // After a snapshot, after one file, and after several.
    for (round, writes) in [0, 0, 3, 0].into_iter().enumerate() {
        fixture.program.execute_batch(INSERT).unwrap();
        // A store of its own, so that no request of the previous writer's maintenance is recorded.
        fixture.store = FaultyStore::at(&fixture.path("archive"));
        let (requests, service) = (fixture.store.record(), fixture.start());
        fixture.write(&service, "");
        // The takeover ends with the second update of the head.
        let takeover =
            requests.lock().unwrap().split(|it| it == "swap").take(2).collect::<Vec<_>>().concat();
        assert_eq!(takeover.contains(&"list all".to_owned()), round == 0, "{round}: {takeover:?}");
        assert_eq!(service.status().snapshots, u64::from(round == 0));
        (0..writes).for_each(|_| drop(fixture.write(&service, INSERT)));
        stop(&service);
    }
    assert_eq!(fixture.restored(At::Latest).unwrap(), content(&fixture.program));
}
