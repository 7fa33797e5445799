//! Backups in a local directory.

use std::{fs, io::Read as _, path::Path, sync::atomic::Ordering::SeqCst, time::Duration};

use flate2::read::GzDecoder;
use tokio::time::Instant;

use crate::node::{MockDatabase, Node};

/// A configuration with additional JSON keys, given as text that starts with a comma.
fn config(folder: &Path, more: &str) -> String {
    let folder = folder.display();
    format!(
        r#"{{"version": 1, "type": "file", "interval": "10ms"{more},
            "sub": {{"dir": "{folder}/made", "name": "db.gz"}}}}"#
    )
}

/// The sorted file names in the directory.
fn names(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder.join("made")).unwrap();
    let mut names: Vec<_> =
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

fn uncompressed(path: &Path) -> Vec<u8> {
    let mut content = Vec::new();
    GzDecoder::new(fs::File::open(path).unwrap()).read_to_end(&mut content).unwrap();
    content
}

#[tokio::test]
async fn backups_of_a_damaged_database_overwrite_one_extra_file() {
    for more in [r#", "verify": true"#, r#", "verify": true, "timestamp": true, "keep": 1"#] {
        let folder = tempfile::tempdir().unwrap();
        let read = |name: &str| fs::read(folder.path().join("made").join(name)).unwrap();
        let data = MockDatabase::at(7);
        let node = Node::start(&config(folder.path(), more), &data);
        node.wait_idle().await;
        let good: Vec<_> =
            names(folder.path()).into_iter().map(|name| (read(&name), name)).collect();
        let status = node.backups.status();

        // The report begins during a backup. Later copies would also fail the check.
        data.finds_damage.store(true, SeqCst);
        for change in [8, 9, 10] {
            let uploaded = node.backups.counts().total_upload_bytes;
            data.change.store(change, SeqCst);
            node.until(|counts| counts.total_upload_bytes > uploaded).await;
            assert_eq!(uncompressed(&folder.path().join("made/db.gz.damaged")), data.content());
            data.is_damaged.store(true, SeqCst);
        }
        node.wait_idle().await;
        assert_eq!(names(folder.path()).len(), good.len() + 1, "{more}");
        assert!(good.iter().all(|(content, name)| read(name) == *content), "{more}");
        assert_eq!(node.backups.status().last_verified_time, status.last_verified_time);

        // The end of the report needs no write to be followed by a good backup.
        for flag in [&data.finds_damage, &data.is_damaged, &data.reports_damage] {
            flag.store(false, SeqCst);
        }
        node.until(|counts| counts.num_uploads_ok == 2).await;
        assert_eq!(node.backups.status().last_index, "10");
        assert_eq!(node.stop().await.num_uploads_fail, 0);
    }
}

#[tokio::test]
async fn each_change_is_backed_up_once_also_after_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let data = MockDatabase::at(7);
    let node = Node::start(&config(folder.path(), ""), &data);
    let counts = node.until(|counts| counts.num_uploads_skipped > 1).await;
    assert_eq!((counts.num_uploads_ok, data.copies.load(SeqCst)), (1, 1));
    assert_eq!(names(folder.path()), ["METADATA.json", "db.gz"]);
    let backup = folder.path().join("made/db.gz");
    assert_eq!(uncompressed(&backup), data.content());
    assert_eq!(counts.last_upload_bytes, fs::metadata(&backup).unwrap().len());
    let metadata = fs::read_to_string(folder.path().join("made/METADATA.json")).unwrap();
    let expected =
        format!(r#"{{"id":"7","timestamp":1767323045000,"name":"{}"}}"#, backup.display());
    assert_eq!(metadata, expected);
    let status = node.backups.status();
    assert_eq!(
        status.upload_destination,
        format!("dir:{}/made, file:db.gz", folder.path().display())
    );
    assert_eq!((status.last_index.as_str(), status.upload_interval.as_str()), ("7", "10ms"));
    assert_eq!(status.last_upload_time, "2026-01-02T03:04:06Z");
    data.change.store(9, SeqCst);
    node.until(|counts| counts.num_uploads_ok == 2).await;
    assert_eq!(uncompressed(&backup), data.content());
    node.stop().await;

    // Simulates another process, or the next leader.
    let node = Node::start(&config(folder.path(), ""), &data);
    node.until(|counts| counts.num_uploads_skipped_id == 1 && counts.num_uploads_skipped > 0).await;
    assert_eq!(node.stop().await.num_uploads_ok, 0);
    assert_eq!(data.copies.load(SeqCst), 2);

    // The backup was deleted, so its metadata no longer applies.
    fs::remove_file(&backup).unwrap();
    let node = Node::start(&config(folder.path(), ""), &data);
    node.until(|counts| counts.num_uploads_ok == 1).await;
    node.stop().await;

    // A backup that a restore with the same settings would not find does not count either.
    let renamed = config(folder.path(), "").replace("db.gz", "new.gz");
    for config in [renamed, config(folder.path(), r#", "timestamp": true"#)] {
        let node = Node::start(&config, &data);
        node.until(|counts| counts.num_uploads_ok == 1).await;
        node.stop().await;
    }
}

#[tokio::test]
async fn a_new_leader_reports_the_last_backup_before_its_first_interval() {
    for more in [r#", "verify": true"#, r#", "verify": true, "timestamp": true"#] {
        let folder = tempfile::tempdir().unwrap();
        let config = config(folder.path(), more);
        let data = MockDatabase::of_cluster("one", 7);
        let other_data = MockDatabase::of_cluster("one", 7);
        other_data.follows.store(true, SeqCst);
        let other = Node::start(&config.replace("10ms", "24h"), &other_data);

        // The second election of the other node finds a newer backup than its first.
        for change in [7, 8] {
            data.change.store(change, SeqCst);
            let node = Node::start(&config, &data);
            let made = node.until(|counts| counts.num_uploads_ok == 1).await;
            node.stop().await;

            other_data.follows.store(false, SeqCst);
            let verified = made.last_verified_timestamp;
            let found = other.until(|counts| counts.last_verified_timestamp == verified).await;
            assert_eq!(found.last_upload_bytes, made.last_upload_bytes);
            // The record has the time at which the backup began, and the mock's clock ticks whenever it is read.
            assert_eq!(found.last_upload_timestamp, verified - 1);
            let status = other.backups.status();
            assert_eq!(status.last_index, change.to_string());
            assert!(status.last_upload_time.starts_with("2026-01-02"), "{status:?}");

            other_data.follows.store(true, SeqCst);
            tokio::time::sleep(Duration::from_secs(2)).await;
        }
        assert_eq!(other.stop().await.num_uploads_ok, 0);

        let stranger = MockDatabase::of_cluster("two", 1);
        let node = Node::start(&config.replace("10ms", "24h"), &stranger);
        node.until(|_| node.backups.status().foreign.is_some()).await;
        let counts = node.stop().await;
        assert_eq!((counts.last_upload_timestamp, counts.last_verified_timestamp), (0, 0));
    }
}

#[tokio::test]
async fn another_cluster_at_the_same_index_is_backed_up() {
    let folder = tempfile::tempdir().unwrap();
    // A backup without a cluster ID, such as rqlite's, is assumed to be from this cluster.
    let clusters = [(Some("one"), 1), (Some("one"), 0), (Some("two"), 1), (None, 0)];
    for (cluster, expected) in clusters {
        let data = MockDatabase::at(7);
        *data.cluster.lock().unwrap() = cluster.map(str::to_owned);
        let node = Node::start(&config(folder.path(), ""), &data);
        node.wait_idle().await;
        assert_eq!(node.stop().await.num_uploads_ok, expected, "{cluster:?}");
    }
    assert_eq!(
        names(folder.path()),
        [".db.gz.preserved.json", "METADATA.json", "db.gz", "db.gz.of-one"]
    );
}

#[tokio::test]
async fn only_a_restore_of_its_data_lets_another_cluster_replace_a_backup() {
    use rq_backup::RestoreSource::{Archive, Backup};

    let name = str::to_owned;
    for (source, is_preserved) in [
        (Backup { cluster: name("one"), index: 7 }, false),
        (Backup { cluster: name("one"), index: 6 }, true),
        (Backup { cluster: name("other"), index: 7 }, true),
        (Archive { cluster: name("one"), index: 7 }, false),
        (Archive { cluster: name("one"), index: 9 }, false),
        (Archive { cluster: name("one"), index: 6 }, true),
        (Archive { cluster: name("other"), index: 9 }, true),
    ] {
        let folder = tempfile::tempdir().unwrap();
        back_up_as(folder.path(), "one", 7).await;
        let data = MockDatabase::of_cluster("two", 2);
        *data.restored_from.lock().unwrap() = Some(source.clone());
        let node = Node::start(&config(folder.path(), ""), &data);
        node.until(|counts| counts.num_uploads_ok == 1).await;
        assert_eq!(node.backups.status().foreign.is_some(), is_preserved, "{source:?}");
        node.stop().await;
        assert_eq!(folder.path().join("made/db.gz.of-one").exists(), is_preserved, "{source:?}");
    }
}

#[tokio::test]
async fn a_clock_that_is_far_ahead_prunes_no_recent_backup() {
    const CENTURY_SECONDS: i64 = 100 * 365 * 86_400;
    let folder = tempfile::tempdir().unwrap();
    let data = MockDatabase::at(1);
    let more = r#", "timestamp": true, "keep_within": "1d""#;
    let node = Node::start(&config(folder.path(), more), &data);
    node.until(|counts| counts.num_uploads_ok == 1).await;

    data.seconds.store(CENTURY_SECONDS, SeqCst);
    data.change.store(2, SeqCst);
    node.until(|counts| counts.num_uploads_ok == 2).await;
    node.wait_idle().await;
    node.stop().await;
    assert_eq!(names(folder.path()).iter().filter(|name| name.ends_with("_db.gz")).count(), 2);
}

#[tokio::test]
async fn a_slow_clock_of_the_store_stops_only_the_rule_by_age_and_is_reported() {
    const CENTURY_SECONDS: i64 = 100 * 365 * 86_400;
    for (rule, kept, is_reported) in
        [(r#""keep": 2"#, 2, false), (r#""keep_within": "1h""#, 4, true)]
    {
        let folder = tempfile::tempdir().unwrap();
        let data = MockDatabase::at(0);
        let node =
            Node::start(&config(folder.path(), &format!(r#", "timestamp": true, {rule}"#)), &data);
        for change in 1..=4_u8 {
            data.seconds.store(CENTURY_SECONDS + i64::from(change) * 86_400, SeqCst);
            data.change.store(change.into(), SeqCst);
            node.until(|counts| counts.num_uploads_ok == u64::from(change)).await;
            node.wait_idle().await;
        }
        let error = node.backups.status().pruning_error;
        assert_eq!(error.is_some_and(|error| error.contains("clock")), is_reported, "{rule}");
        node.stop().await;
        let names = names(folder.path());
        assert_eq!(names.iter().filter(|name| name.ends_with("_db.gz")).count(), kept, "{rule}");
    }
}

/// Stores a backup as the leader of `cluster`.
async fn back_up_as(folder: &Path, cluster: &str, change: u64) {
    let node = Node::start(&config(folder, ""), &MockDatabase::of_cluster(cluster, change));
    node.until(|counts| counts.num_uploads_ok == 1).await;
    node.stop().await;
}

#[tokio::test(start_paused = true)]
async fn every_leader_reports_a_preserved_backup_until_it_is_moved() {
    let folder = tempfile::tempdir().unwrap();
    let config = config(folder.path(), "").replace("10ms", "24h");
    back_up_as(folder.path(), "one", 7).await;
    let data = MockDatabase::of_cluster("two", 0);
    let node = Node::start(&config, &data);
    node.until_foreign(Some(("db.gz", 7))).await;

    // A former leader forgets the newest backup, which its successor replaces.
    data.follows.store(true, SeqCst);
    node.until_foreign(None).await;
    back_up_as(folder.path(), "two", 3).await;
    data.follows.store(false, SeqCst);
    node.until_foreign(Some(("db.gz.of-one", 7))).await;
    node.stop().await;

    // The preserved backup does not hide the newest from a later cluster.
    let later = Node::start(&config, &MockDatabase::of_cluster("three", 0));
    later.until_foreign(Some(("db.gz", 3))).await;
    later.stop().await;

    let restarted = Node::start(&config, &data);
    restarted.until_foreign(Some(("db.gz.of-one", 7))).await;
    fs::remove_file(folder.path().join("made/db.gz.of-one")).unwrap();
    restarted.until_foreign(None).await;
    restarted.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_damaged_preservation_record_is_ignored() {
    let folder = tempfile::tempdir().unwrap();
    back_up_as(folder.path(), "one", 7).await;
    fs::write(folder.path().join("made/.db.gz.preserved.json"), "{").unwrap();
    let node = Node::start(&config(folder.path(), ""), &MockDatabase::of_cluster("two", 0));
    node.until_foreign(Some(("db.gz", 7))).await;
    node.stop().await;
}

#[tokio::test]
async fn a_follower_takes_no_backups() {
    let folder = tempfile::tempdir().unwrap();
    let data = MockDatabase::at(7);
    data.follows.store(true, SeqCst);
    let node = Node::start(&config(folder.path(), ""), &data);
    tokio::time::sleep(Duration::from_millis(100)).await;
    assert_eq!(node.backups.counts(), rq_backup::Counts::default());
    data.follows.store(false, SeqCst);
    node.until(|counts| counts.num_uploads_ok == 1).await;
    node.stop().await;
}

#[tokio::test]
async fn a_deposed_leader_does_not_overwrite_the_backup_of_its_successor() {
    let folder = tempfile::tempdir().unwrap();
    let next = MockDatabase::at(9);
    let node = Node::start(&config(folder.path(), ""), &next);
    node.until(|counts| counts.num_uploads_ok == 1).await;
    node.stop().await;
    let late = MockDatabase::at(7);
    late.is_deposed.store(true, SeqCst);
    let node = Node::start(&config(folder.path(), ""), &late);
    node.until_copied(&late).await;
    let counts = node.stop().await;
    assert_eq!((counts.num_uploads_ok, counts.num_uploads_fail), (0, 0));
    assert_eq!(names(folder.path()), ["METADATA.json", "db.gz"]);
    assert_eq!(uncompressed(&folder.path().join("made/db.gz")), next.content());
}

#[tokio::test]
async fn the_newest_are_kept_and_each_is_verified() {
    let folder = tempfile::tempdir().unwrap();
    let more = r#", "timestamp": true, "keep": 2, "verify": true, "no_compress": true"#;
    let data = MockDatabase::at(0);
    let node = Node::start(&config(folder.path(), more), &data);
    fs::write(folder.path().join("made/20200101000000_other.gz"), "not ours").unwrap();
    for change in 1..=4 {
        data.change.store(change, SeqCst);
        node.until(|counts| counts.num_uploads_ok == change).await;
    }
    node.wait_idle().await;
    let status = node.backups.status();
    assert!(status.last_verified_time.is_some_and(|time| time.as_str() > "2026"));
    node.stop().await;
    let names = names(folder.path());
    let [other, older, newer, metadata] = &names[..] else { panic!("{names:?}") };
    assert!(older.starts_with("2026") && older.ends_with("_db.gz") && newer > older, "{names:?}");
    assert_eq!((other.as_str(), metadata.as_str()), ("20200101000000_other.gz", "METADATA.json"));
    assert_eq!(fs::read(folder.path().join("made").join(newer)).unwrap(), data.content());
}

#[tokio::test]
async fn the_last_of_each_day_and_week_is_kept() {
    let folder = tempfile::tempdir().unwrap();
    let more = r#", "timestamp": true, "keep_daily": 2, "keep_weekly": 3"#;
    let data = MockDatabase::at(0);
    let node = Node::start(&config(folder.path(), more), &data);
    let old = ["010100", "010700", "010800", "011400", "011500", "011512"]
        .map(|hour| format!("2020{hour}0000_db.gz"));
    for name in &old {
        fs::write(folder.path().join("made").join(name), "old").unwrap();
    }
    data.change.store(1, SeqCst);
    node.until(|counts| counts.num_uploads_ok == 1).await;
    node.wait_idle().await;
    node.stop().await;
    let mut left = names(folder.path());
    left.retain(|name| old.contains(name));
    assert_eq!(left, [&*old[2], &*old[5]]);
}

#[tokio::test]
async fn hours_years_and_pins_are_kept() {
    let folder = tempfile::tempdir().unwrap();
    let more = r#", "timestamp": true, "keep_hourly": 3, "keep_yearly": 3"#;
    let data = MockDatabase::at(0);
    let node = Node::start(&config(folder.path(), more), &data);
    let old = [
        "1701010000",
        "1801010000",
        "1901010000",
        "1912310000",
        "2001010900",
        "2001011000",
        "2001011030",
        "2001011100",
    ]
    .map(|minute| format!("20{minute}00_db.gz"));
    for name in old.iter().chain([&format!("{}.pinned", old[0])]) {
        fs::write(folder.path().join("made").join(name), "old").unwrap();
    }
    data.change.store(1, SeqCst);
    node.until(|counts| counts.num_uploads_ok == 1).await;
    node.wait_idle().await;
    node.stop().await;
    let mut left = names(folder.path());
    left.retain(|name| old.contains(name));
    assert_eq!(left, [0, 3, 6, 7].map(|position| &*old[position]));
}

#[tokio::test]
async fn a_corrupt_copy_is_not_uploaded() {
    let folder = tempfile::tempdir().unwrap();
    let data = MockDatabase::at(3);
    data.is_damaged.store(true, SeqCst);
    let node = Node::start(&config(folder.path(), r#", "verify": true"#), &data);
    node.until(|counts| counts.num_uploads_fail > 0).await;
    assert_eq!(node.stop().await.num_uploads_ok, 0);
    assert!(names(folder.path()).is_empty(), "{:?}", names(folder.path()));
}

/// Uses tokio's paused clock, which skips idle time.
#[tokio::test(start_paused = true)]
async fn a_failed_daily_backup_is_retried_the_same_day() {
    const HOUR: Duration = Duration::from_secs(3600);
    let folder = tempfile::tempdir().unwrap();
    let config = config(folder.path(), "").replace("10ms", "24h");
    let node = Node::start(&config, &MockDatabase::at(3));
    let (made, gone) = (folder.path().join("made"), folder.path().join("gone"));
    node.until_access_is_verified().await;
    fs::rename(&made, &gone).unwrap();
    let began = Instant::now();
    while node.backups.counts().num_uploads_fail < 3 {
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    assert!(began.elapsed() > 24 * HOUR);
    let failure = node.backups.status().last_error.unwrap();
    assert!(failure.contains("made/db.gz: No such file"), "{failure}");
    fs::rename(&gone, &made).unwrap();
    while node.backups.counts().num_uploads_ok < 1 {
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    assert!(began.elapsed() < 25 * HOUR, "{:?}", began.elapsed());
    node.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_failure_does_not_reappear_when_the_node_leads_again() {
    let folder = tempfile::tempdir().unwrap();
    let data = MockDatabase::at(3);
    data.is_damaged.store(true, SeqCst);
    let config = config(folder.path(), r#", "verify": true"#).replace("10ms", "1h");
    let node = Node::start(&config, &data);
    while node.backups.status().last_error.is_none() {
        tokio::time::sleep(Duration::from_secs(1)).await;
    }

    data.follows.store(true, SeqCst);
    tokio::time::sleep(Duration::from_secs(24 * 3600)).await;
    data.follows.store(false, SeqCst);
    let status = node.backups.status();
    assert_eq!(status.last_error, None);
    assert_eq!(status.stalled_seconds, None);
    node.stop().await;
}

#[tokio::test]
async fn backups_fail_while_the_directory_is_missing() {
    let folder = tempfile::tempdir().unwrap();
    let data = MockDatabase::at(3);
    data.follows.store(true, SeqCst);
    let node = Node::start(&config(folder.path(), ""), &data);
    let (made, gone) = (folder.path().join("made"), folder.path().join("gone"));
    node.until_access_is_verified().await;
    fs::rename(&made, &gone).unwrap();
    data.follows.store(false, SeqCst);
    node.until(|counts| counts.num_uploads_fail > 1).await;
    fs::rename(&gone, &made).unwrap();
    node.until(|counts| counts.num_uploads_ok == 1).await;
    node.stop().await;
    assert_eq!(names(folder.path()), ["METADATA.json", "db.gz"]);
}
