//! Backups in an S3 server, and downloads from it.

use std::{fs, path::Path, sync::atomic::Ordering::SeqCst};

use rq_backup::{Error, RestoreConfig, download};

use crate::{
    node::{MockDatabase, Node},
    s3_server::{Fault, KEY_ID, SECRET, Server},
};

/// Bytes of a database that is sent in three parts.
const THREE_PARTS: u64 = 12 << 20;

/// A configuration for backups or downloads, with additional JSON keys given as text that starts with a comma.
fn config(server: &Server, more: &str) -> String {
    let endpoint = &server.address;
    format!(
        r#"{{"version": 1, "type": "s3", "interval": "10ms"{more}, "sub": {{
            "access_key_id": "{KEY_ID}", "secret_access_key": "{SECRET}", "region": "eu-west-1",
            "endpoint": "{endpoint}", "bucket": "backups", "path": "daily/db", "force_path_style": true}}}}"#
    )
}

async fn fetch(server: &Server, more: &str, path: &Path) -> Result<u64, Error> {
    let config = RestoreConfig::read(&config(server, more), |_| None).unwrap();
    download(&config, path).await.map(|downloaded| downloaded.bytes)
}

#[tokio::test]
async fn a_backup_is_stored_once_and_restored() {
    let server = Server::start().await;
    let data = MockDatabase::at(12);
    let node = Node::start(&config(&server, r#", "verify": true"#), &data);
    let counts = node.until(|counts| counts.num_uploads_skipped > 0).await;
    let status = node.backups.status();
    assert_eq!(status.upload_destination, format!("{}/backups/daily/db", server.address));
    assert_eq!(status.last_index, "12");
    node.stop().await;

    // The next leader reads the index from the object's metadata.
    let node = Node::start(&config(&server, ""), &data);
    node.until(|counts| counts.num_uploads_skipped_id == 1).await;
    assert_eq!(node.stop().await.num_uploads_ok, 0);

    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("restored");
    assert_eq!(fetch(&server, "", &path).await.unwrap(), counts.last_upload_bytes);
    assert_eq!(fs::read(&path).unwrap(), data.content());
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
}

#[tokio::test]
async fn failed_requests_and_dropped_connections_are_retried() {
    let server = Server::start().await;
    let data = MockDatabase::at(12);
    data.size.store(THREE_PARTS, SeqCst);
    server.plan(&[
        ("HEAD", "daily/db", Fault::Fails),
        ("POST", "uploads", Fault::Fails),
        ("PUT", "partNumber=1", Fault::Cut),
        ("PUT", "partNumber=2", Fault::Fails),
        ("PUT", "partNumber=2", Fault::Fails),
        ("PUT", "partNumber=3", Fault::Cut),
        ("POST", "uploadId", Fault::Fails),
    ]);
    let node = Node::start(&config(&server, r#", "no_compress": true"#), &data);
    let counts = node.until(|counts| counts.num_uploads_ok + counts.num_uploads_fail > 0).await;
    assert_eq!((counts.num_uploads_fail, server.planned()), (0, 0));
    node.stop().await;
    assert!(fs::read(server.object("daily/db")).unwrap() == data.content());
}

#[tokio::test]
async fn a_store_that_is_overloaded_for_seconds_gets_the_backup() {
    let server = Server::start().await;
    let data = MockDatabase::at(12);
    // Fail more often than a request is normally retried.
    let slow = ("PUT", "daily/db", Fault::Says(503, "SlowDown"));
    server.plan(&[slow; 12]);
    let node = Node::start(&config(&server, ""), &data);
    let counts = node.until(|counts| counts.num_uploads_ok + counts.num_uploads_fail > 0).await;
    assert_eq!((counts.num_uploads_fail, server.planned()), (0, 0));
    node.stop().await;
}

#[tokio::test]
async fn the_status_explains_a_store_error_until_it_clears() {
    let server = Server::start().await;
    let data = MockDatabase::at(0);
    let node = Node::start(&config(&server, ""), &data);
    for (fault, expected) in [
        (
            Fault::Says(400, "ExpiredToken"),
            "the credentials have expired; renew them (ExpiredToken: ",
        ),
        (Fault::Misdated, "synchronize it (NTP) (RequestTimeTooSkewed: "),
        (Fault::Says(403, "AccessDenied"), "permission to read, write, list and delete objects"),
        (Fault::Says(404, "NoSuchBucket"), "there is no such bucket"),
    ] {
        let before = node.backups.counts();
        server.plan(&[("PUT", "daily/db", fault); 1000]);
        data.change.fetch_add(1, SeqCst);
        node.until(|counts| counts.num_uploads_fail > before.num_uploads_fail).await;
        let failure = node.backups.status().last_error.unwrap();
        assert!(failure.contains(expected), "{fault:?}: {failure}");
        server.clear_faults();
        node.until(|counts| counts.num_uploads_ok > before.num_uploads_ok).await;
        assert_eq!(node.backups.status().last_error, None);
    }
    node.stop().await;
}

#[tokio::test]
async fn a_cancelled_upload_is_aborted() {
    let server = Server::start().await;
    let data = MockDatabase::at(12);
    data.size.store(THREE_PARTS, SeqCst);
    server.plan(&[("PUT", "partNumber=2", Fault::Hangs)]);
    let node = Node::start(&config(&server, r#", "no_compress": true"#), &data);
    while server.planned() > 0 {
        tokio::time::sleep(std::time::Duration::from_millis(10)).await;
    }
    let counts = node.stop().await;
    assert_eq!((counts.num_uploads_ok, counts.num_uploads_fail), (0, 0));
    assert!(server.has_seen("DELETE", "uploadId"));
    assert!(!server.object("daily/db").exists());
}

#[tokio::test]
async fn a_deposed_leader_stores_no_backup() {
    let server = Server::start().await;
    let data = MockDatabase::at(12);
    data.is_deposed.store(true, SeqCst);
    let node = Node::start(&config(&server, ""), &data);
    node.until_copied(&data).await;
    node.stop().await;
    assert!(!server.object("daily/db").exists());
}

#[tokio::test]
async fn the_newest_timestamped_backup_is_restored() {
    let server = Server::start().await;
    let data = MockDatabase::at(0);
    let stamped = r#", "timestamp": true, "keep": 2"#;
    let node = Node::start(&config(&server, stamped), &data);
    for change in 1..=3 {
        data.change.store(change, SeqCst);
        node.until(|counts| counts.num_uploads_ok == change).await;
    }
    node.wait_idle().await;
    node.stop().await;
    let objects = fs::read_dir(server.object("daily")).unwrap().count();
    assert_eq!(objects, 2);
    let node = Node::start(&config(&server, stamped), &data);
    node.until(|counts| counts.num_uploads_skipped_id == 1).await;
    node.stop().await;
    let folder = tempfile::tempdir().unwrap();
    fetch(&server, stamped, &folder.path().join("restored")).await.unwrap();
    assert_eq!(fs::read(folder.path().join("restored")).unwrap(), data.content());
}

#[tokio::test]
async fn a_new_leader_reports_the_last_backup_in_the_bucket() {
    for more in [r#", "verify": true"#, r#", "verify": true, "timestamp": true"#] {
        let server = Server::start().await;
        back_up(&server, more, "one", 7).await;
        let daily = config(&server, more).replace("10ms", "24h");
        let node = Node::start(&daily, &MockDatabase::of_cluster("one", 7));
        let counts = node.until(|counts| counts.last_upload_timestamp > 0).await;
        assert!(counts.last_upload_bytes > 0 && counts.last_verified_timestamp > 0, "{counts:?}");
        assert_eq!(node.stop().await.num_uploads_ok, 0);
    }
}

#[tokio::test]
async fn a_backup_that_fails_verification_is_repeated() {
    let server = Server::start().await;
    let data = MockDatabase::at(12);
    server.plan(&[("GET", "daily/db", Fault::Altered)]);
    let node = Node::start(&config(&server, r#", "verify": true"#), &data);
    let counts = node.until(|counts| counts.num_uploads_ok > 0).await;
    assert_eq!(counts.num_uploads_fail, 1);
    assert!(server.has_seen("DELETE", "daily/db"));
    assert!(node.backups.status().last_verified_time.is_some());
    assert!(counts.last_verified_timestamp > 0);
    node.stop().await;
}

#[tokio::test]
async fn a_failed_restore_leaves_no_file_and_shows_no_secret() {
    let server = Server::start().await;
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("restored");
    let missing = fetch(&server, "", &path).await.unwrap_err();
    assert!(matches!(missing, Error::Store(_)), "{missing}");
    fs::create_dir(server.object("daily")).unwrap();
    for (content, expected) in [
        (&b""[..], "empty"),
        (b"SQLite", "not a valid SQLite file"),
        (b"\x1f\x8bnot gzip after all", "restored"),
        // A truncated compressed file.
        (b"\x1f\x8b\x08\0\0\0\0\0\0\x03\x0b\x0e\xf4\xc9,IU0V`\0\0", "restored"),
    ] {
        fs::write(server.object("daily/db"), content).unwrap();
        let error = fetch(&server, "", &path).await.unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
    let refused = config(&server, "").replace(SECRET, "another+secret");
    let refused = RestoreConfig::read(&refused, |_| None).unwrap();
    let error = download(&refused, &path).await.unwrap_err();
    let shown = format!("{error} {error:?} {refused:?}");
    assert!(
        shown.contains("SignatureDoesNotMatch") && !shown.contains("another+secret"),
        "{shown}"
    );
    assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
}

#[tokio::test]
async fn server_side_encryption_is_requested() {
    let server = Server::start().await;
    let keys = r#""server_side_encryption": "aws:kms", "sse_kms_key_id": "mine", "region""#;
    let node =
        Node::start(&config(&server, "").replace(r#""region""#, keys), &MockDatabase::at(12));
    node.until(|counts| counts.num_uploads_ok > 0).await;
    node.stop().await;
    assert!(
        server.has_seen("PUT", r#"[Some("aws:kms"), Some("mine")]"#)
            || server.has_seen("PUT", r#"[Some("aws:kms"), Some(Sensitive)]"#)
    );
}

#[tokio::test]
async fn special_characters_in_names_are_not_escaped() {
    let (server, data) = (Server::start().await, MockDatabase::at(0));
    let config =
        config(&server, r#", "timestamp": true, "keep": 1"#).replace("daily/db", "mü~n/d#b");
    let node = Node::start(&config, &data);
    for change in 1..=2 {
        data.change.store(change, SeqCst);
        node.until(|counts| counts.num_uploads_ok == change).await;
    }
    node.wait_idle().await;
    node.stop().await;
    assert_eq!(fs::read_dir(server.object("mü~n")).unwrap().count(), 1);
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("restored");
    download(&RestoreConfig::read(&config, |_| None).unwrap(), &path).await.unwrap();
    assert_eq!(fs::read(path).unwrap(), data.content());
}

#[tokio::test]
async fn a_backup_compressed_with_zstd_is_restored() {
    let (server, folder) = (Server::start().await, tempfile::tempdir().unwrap());
    let (content, path) = (MockDatabase::at(1).content(), folder.path().join("restored"));
    fs::create_dir(server.object("daily")).unwrap();
    fs::write(server.object("daily/db"), zstd::encode_all(&content[..], 1).unwrap()).unwrap();
    fetch(&server, "", &path).await.unwrap();
    assert_eq!(fs::read(path).unwrap(), content);
}

#[tokio::test]
async fn the_last_backup_of_another_cluster_is_neither_replaced_nor_pruned() {
    for more in ["", r#", "timestamp": true, "keep": 1"#] {
        let (server, data) = (Server::start().await, MockDatabase::at(0));
        for (cluster, change) in [("real", 7), ("empty", 1), ("empty", 2), ("another", 1)] {
            *data.cluster.lock().unwrap() = Some(cluster.to_owned());
            data.change.store(change, SeqCst);
            let node = Node::start(&config(&server, more), &data);
            node.until(|counts| counts.num_uploads_ok == 1).await;
            node.stop().await;
        }
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("restored");
        let kept = config(&server, "").replace("daily/db", "daily/db.of-real");
        download(&RestoreConfig::read(&kept, |_| None).unwrap(), &path).await.unwrap();
        assert_eq!(fs::read(path).unwrap(), MockDatabase::at(7).content(), "{more}");

        let restarted =
            Node::start(&config(&server, more), &MockDatabase::of_cluster("another", 0));
        restarted.until_foreign(Some(("db.of-empty", 2))).await;
        restarted.stop().await;
    }
}

/// Runs a node until it has stored one backup.
async fn back_up(server: &Server, more: &str, cluster: &str, change: u64) {
    let node = Node::start(&config(server, more), &MockDatabase::of_cluster(cluster, change));
    node.until(|counts| counts.num_uploads_ok == 1).await;
    node.stop().await;
}

/// Checks that `daily/db` with this suffix restores the database after `change`.
async fn assert_restores(server: &Server, suffix: &str, change: u64) {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("restored");
    let config = config(server, "").replace("daily/db", &format!("daily/db{suffix}"));
    download(&RestoreConfig::read(&config, |_| None).unwrap(), &path).await.unwrap();
    assert!(fs::read(path).unwrap() == MockDatabase::at(change).content(), "db{suffix}");
}

const COLD_COPY: (&str, &str, Fault) = ("PUT", ".of-real", Fault::Says(403, "InvalidObjectState"));

#[tokio::test]
async fn a_foreign_backup_that_cannot_be_copied_stays_until_it_is_moved() {
    let server = Server::start().await;
    back_up(&server, "", "real", 7).await;
    server.plan(&[COLD_COPY; 10]);
    let data = MockDatabase::of_cluster("empty", 1);
    let node = Node::start(&config(&server, ""), &data);
    node.until(|counts| counts.num_uploads_ok == 1).await;
    assert_eq!(node.backups.status().stored_as.as_deref(), Some("daily/db.of-empty"));
    assert_restores(&server, "", 7).await;
    assert_restores(&server, ".of-empty", 1).await;

    fs::remove_file(server.object("daily/db")).unwrap();
    data.change.store(2, SeqCst);
    node.until(|counts| counts.num_uploads_ok == 2).await;
    assert_restores(&server, "", 2).await;
    assert!(!server.object("daily/db.of-empty").exists());
}

#[tokio::test]
async fn a_timestamped_foreign_backup_that_cannot_be_copied_is_not_pruned() {
    let (server, more) = (Server::start().await, r#", "timestamp": true, "keep": 1"#);
    back_up(&server, more, "real", 7).await;
    let real = fs::read_dir(server.object("daily")).unwrap().next().unwrap().unwrap().path();
    server.plan(&[COLD_COPY; 10]);
    let data = MockDatabase::of_cluster("empty", 1);
    data.seconds.store(1000, SeqCst);
    let node = Node::start(&config(&server, more), &data);
    node.until(|counts| counts.num_uploads_ok == 1).await;
    node.wait_idle().await;
    assert!(real.exists());
}

#[tokio::test]
async fn write_only_credentials_leave_the_last_backup_of_each_cluster() {
    let server = Server::start().await;
    server.plan(&[("HEAD", "daily/db", Fault::Says(403, "AccessDenied")); 100]);
    back_up(&server, "", "real", 7).await;
    back_up(&server, "", "empty", 1).await;
    server.clear_faults();
    assert_restores(&server, ".by-real", 7).await;
    assert_restores(&server, "", 1).await;
}

#[tokio::test]
async fn credentials_that_may_not_list_leave_no_second_copy() {
    let server = Server::start().await;
    // These are the three reads before the first upload.
    server.plan(&[("HEAD", "daily/db", Fault::Says(403, "AccessDenied")); 3]);
    back_up(&server, "", "real", 7).await;
    assert!(server.has_seen("DELETE", "db.by-real"));
    assert_eq!(fs::read_dir(server.object("daily")).unwrap().count(), 1);
}

#[tokio::test]
async fn write_only_credentials_for_one_name_replace_no_backup() {
    let server = Server::start().await;
    back_up(&server, "", "real", 7).await;
    let denied = Fault::Says(403, "AccessDenied");
    server.plan(&[("HEAD", "daily/db", denied), ("PUT", "db.by-empty", denied)].repeat(100));
    let node = Node::start(&config(&server, ""), &MockDatabase::of_cluster("empty", 1));
    node.until(|counts| counts.num_uploads_fail >= 1).await;
    node.stop().await;
    server.clear_faults();
    assert_restores(&server, "", 7).await;

    // With the permission to read, as the error advises, both backups are kept.
    back_up(&server, "", "empty", 1).await;
    assert_restores(&server, ".of-real", 7).await;
    assert_restores(&server, "", 1).await;
}

#[tokio::test]
async fn a_backup_of_unknown_origin_is_kept_once() {
    let server = Server::start().await;
    fs::create_dir(server.object("daily")).unwrap();
    fs::write(server.object("daily/db"), MockDatabase::at(7).content()).unwrap();
    for change in [1, 2] {
        back_up(&server, "", "new", change).await;
        assert_restores(&server, "", change).await;
    }
    assert_restores(&server, ".before-new", 7).await;
}

#[tokio::test]
async fn a_backup_that_fails_verification_leaves_its_predecessor() {
    let server = Server::start().await;
    back_up(&server, "", "real", 7).await;
    server.plan(&[("GET", "daily/db", Fault::Altered)]);
    let slow = config(&server, r#", "verify": true"#).replace("10ms", "2s");
    let node = Node::start(&slow, &MockDatabase::of_cluster("real", 8));
    node.until(|counts| counts.num_uploads_fail == 1).await;
    node.stop().await;
    assert_restores(&server, "", 7).await;

    back_up(&server, r#", "verify": true"#, "real", 9).await;
    assert_restores(&server, "", 9).await;
    assert!(!server.object("daily/db.previous").exists());
}

#[tokio::test]
async fn a_cold_manifest_stops_no_automatic_backup_pruning_or_restore() {
    let server = Server::start().await;
    fs::create_dir(server.object("daily")).unwrap();
    for name in ["daily/20200101000000_db", "daily/20200101000000_db.manifest.json"] {
        fs::write(server.object(name), "cold").unwrap();
    }
    server.plan(&[("GET", "daily/2020", Fault::Says(409, "BlobArchived")); 100]);
    let stamped = r#", "timestamp": true"#;
    let data = MockDatabase::at(1);
    let node = Node::start(&config(&server, stamped), &data);
    node.until(|counts| counts.num_uploads_ok == 1).await;
    node.stop().await;
    let folder = tempfile::tempdir().unwrap();
    fetch(&server, stamped, &folder.path().join("restored")).await.unwrap();

    data.change.store(2, SeqCst);
    let node = Node::start(&config(&server, r#", "timestamp": true, "keep": 1"#), &data);
    node.until(|counts| counts.num_uploads_ok == 1).await;
    node.wait_idle().await;
    node.stop().await;
    assert!(!server.object("daily/20200101000000_db").exists());
}
