//! Backups in Azure Blob Storage, against a local mock.

use std::sync::atomic::Ordering::SeqCst;

use rq_backup::{BackupConfig, RestoreConfig, download};
use serde_json::{Value, json};

use crate::{
    azure_server::{KEY, serve},
    node::{MockDatabase, Node},
};

/// The `sub` object of a configuration that points to the mock server.
async fn sub() -> Value {
    json!({
        "account": "account", "access_key": KEY, "container": "backups", "name": "daily/db.gz",
        "endpoint": serve().await,
    })
}

#[tokio::test]
async fn the_newest_timestamped_backup_is_restored() {
    let config =
        json!({ "type": "azure", "interval": "10ms", "timestamp": true, "sub": sub().await })
            .to_string();
    let data = MockDatabase::at(1);
    let node = Node::start(&config, &data);
    node.wait_idle().await;
    data.change.store(2, SeqCst);
    node.until(|counts| counts.num_uploads_ok == 2).await;
    node.stop().await;
    let node = Node::start(&config, &data);
    node.until(|counts| counts.num_uploads_skipped_id == 1).await;
    assert_eq!(node.stop().await.num_uploads_ok, 0);
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("restored");
    download(&RestoreConfig::read(&config, |_| None).unwrap(), &path).await.unwrap();
    assert_eq!(std::fs::read(&path).unwrap(), data.content());
}

#[tokio::test]
async fn a_backup_is_stored_once_and_restored() {
    let sub = sub().await;
    let config =
        json!({ "version": 1, "type": "azure", "interval": "10ms", "verify": true, "sub": sub })
            .to_string();
    let data = MockDatabase::at(12);
    let node = Node::start(&config, &data);
    node.wait_idle().await;
    assert_eq!(node.backups.status().upload_destination, "az://backups/daily/db.gz");
    assert_eq!(node.stop().await.num_uploads_ok, 1);

    let node = Node::start(&config, &data);
    node.until(|counts| counts.num_uploads_skipped_id == 1).await;
    assert_eq!(node.stop().await.num_uploads_ok, 0);

    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("restored");
    download(&RestoreConfig::read(&config, |_| None).unwrap(), &path).await.unwrap();
    assert_eq!(std::fs::read(&path).unwrap(), data.content());
    let nameless = config.replace("backups", "");
    let refused = BackupConfig::read(&nameless, |_| None).unwrap_err().to_string();
    assert!(refused.contains("container"), "{refused}");
}
