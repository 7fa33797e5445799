//! Backups in Google Cloud Storage, against a local mock.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::atomic::Ordering::SeqCst,
};

use rq_backup::{BackupConfig, RestoreConfig, download};
use serde_json::json;

use crate::{
    node::{MockDatabase, Node},
    s3_server::{Dialect, Server},
};

/// Generated for this test; not used anywhere else.
const PRIVATE_KEY: &str = include_str!("private_key.pem");

/// Writes a key file.
fn account(folder: &Path) -> PathBuf {
    let credentials = folder.join("account.json");
    let account = json!({ "client_email": "a@example.com", "private_key": PRIVATE_KEY });
    fs::write(&credentials, account.to_string()).unwrap();
    credentials
}

fn config(server: &Server, credentials: &Path) -> String {
    let sub = json!({
        "project_id": "any", "bucket": "backups", "name": "daily/db.gz",
        "credentials_path": credentials, "endpoint": server.address,
    });
    json!({ "version": 1, "type": "gcs", "interval": "10ms", "sub": sub }).to_string()
}

#[tokio::test]
async fn a_backup_is_stored_once_and_restored() {
    let server = Server::start_as(Dialect::Google).await;
    let folder = tempfile::tempdir().unwrap();
    let credentials = account(folder.path());
    let data = MockDatabase::at(12);
    let node = Node::start(&config(&server, &credentials), &data);
    node.wait_idle().await;
    assert_eq!(node.backups.status().upload_destination, "gs://backups/daily/db.gz");
    assert_eq!(node.stop().await.num_uploads_ok, 1);
    assert!(!server.has_seen("POST", "uploads"), "a small backup is a single request");

    let node = Node::start(&config(&server, &credentials), &data);
    node.until(|counts| counts.num_uploads_skipped_id == 1).await;
    assert_eq!(node.stop().await.num_uploads_ok, 0);

    let config = RestoreConfig::read(&config(&server, &credentials), |_| None).unwrap();
    let path = folder.path().join("restored");
    download(&config, &path).await.unwrap();
    assert_eq!(fs::read(&path).unwrap(), data.content());
}

#[tokio::test]
async fn the_newest_timestamped_backups_are_kept() {
    let server = Server::start_as(Dialect::Google).await;
    let folder = tempfile::tempdir().unwrap();
    let config = config(&server, &account(folder.path()));
    let config = config.replace("\"type\"", "\"timestamp\": true, \"keep\": 1, \"type\"");
    let data = MockDatabase::at(0);
    let node = Node::start(&config, &data);
    for change in 1..=2 {
        data.change.store(change, SeqCst);
        node.until(|counts| counts.num_uploads_ok == change).await;
    }
    node.wait_idle().await;
    node.stop().await;
    assert_eq!(fs::read_dir(server.object("daily")).unwrap().count(), 1);
    let path = folder.path().join("restored");
    download(&RestoreConfig::read(&config, |_| None).unwrap(), &path).await.unwrap();
    assert_eq!(fs::read(&path).unwrap(), data.content());
}

#[tokio::test]
async fn every_new_object_names_the_kms_key() {
    const KEY: &str = "projects/p/locations/eu/keyRings/r/cryptoKeys/k";
    let server = Server::start_as(Dialect::Google).await;
    let folder = tempfile::tempdir().unwrap();
    let credentials = account(folder.path());
    let with_key = |key: &str| {
        let setting = format!(r#""kms_key_name":"{key}","bucket""#);
        config(&server, &credentials).replace("\"bucket\"", &setting)
    };
    let node = Node::start(&with_key(KEY), &MockDatabase::at(12));
    node.wait_idle().await;
    assert_eq!(node.stop().await.num_uploads_ok, 1);

    // The check of a store includes a multipart upload.
    let url = format!(
        "gs://backups/check?endpoint={}&credentials-path={}&kms-key-name={KEY}",
        server.address,
        credentials.display()
    );
    rq_blob::BlobStore::open(&url).unwrap().check().await;
    assert!(server.has_seen("POST", "?uploads") && server.has_seen("PUT", "daily"));
    for request in server.requests() {
        let is_upload = request.starts_with("PUT") || request.starts_with("POST");
        let creates_object = is_upload && !request.contains("uploadId");
        assert_eq!(request.ends_with(&format!("key={KEY:?}")), creates_object, "{request}");
    }

    for invalid in ["k", &format!("{KEY}/cryptoKeyVersions/1"), &KEY.replace("/eu/", "//")] {
        let refusal = BackupConfig::read(&with_key(invalid), |_| None).unwrap_err().to_string();
        assert!(refusal.contains("is not of the form projects/"), "{refusal}");
    }
}

#[tokio::test]
async fn an_invalid_key_file_is_named_but_not_shown() {
    let server = Server::start_as(Dialect::Google).await;
    let folder = tempfile::tempdir().unwrap();
    let credentials = folder.path().join("account.json");
    let refusal =
        || BackupConfig::read(&config(&server, &credentials), |_| None).unwrap_err().to_string();
    assert!(
        refusal().contains("account.json is not a valid service account key file"),
        "{}",
        refusal()
    );
    for (content, expected) in [
        (r#"{"private_key": "hidden""#, "invalid JSON"),
        (r#"{"private_key": "hidden"}"#, "\"client_email\" is missing"),
        (r#"{"private_key": "hidden", "client_email": "a@example.com"}"#, "cannot be used"),
    ] {
        fs::write(&credentials, content).unwrap();
        let refusal = refusal();
        assert!(refusal.contains(expected) && !refusal.contains("hidden"), "{refusal}");
    }
}
