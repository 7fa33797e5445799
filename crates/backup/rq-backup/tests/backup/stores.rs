//! The blob store against servers that differ from Amazon S3 in the ways that real stores do.

use rq_blob::{BlobStore, Operation, Support, UploadOptions};
use serde_json::json;

use crate::{
    node::{MockDatabase, Node},
    s3_server::{Dialect, Fault, KEY_ID, SECRET, Server},
};

fn open(endpoint: &str, bucket: &str, secret: &str) -> BlobStore {
    let settings = json!({
        "url": format!("s3://{bucket}/a"), "endpoint": endpoint, "region": "us-east-1",
        "access_key_id": KEY_ID, "secret_access_key": secret,
    });
    BlobStore::open(&settings.to_string()).unwrap()
}

/// Asserts that each condition succeeds exactly if it holds.
async fn assert_fences(store: &BlobStore, dialect: Dialect) {
    let blob = store.blob("head").unwrap();
    let first = blob.swap(None, "1".into()).await.unwrap().unwrap();
    assert!(blob.swap(None, "x".into()).await.unwrap().is_none(), "{dialect:?}");
    let second = blob.swap(Some(&first), "2".into()).await.unwrap().unwrap();
    assert!(blob.swap(Some(&first), "x".into()).await.unwrap().is_none(), "{dialect:?}");
    assert!(blob.swap(Some(&second), "3".into()).await.unwrap().is_some(), "{dialect:?}");
    blob.delete().await.unwrap();
}

#[tokio::test]
async fn a_check_finds_each_peculiarity_and_the_store_adapts() {
    for (dialect, expected) in [
        (Dialect::Amazon, ""),
        (Dialect::Ceph, "conditional write: Adapted(\"with ETags that have no quotes"),
        (Dialect::Backblaze, "conditional write: Limited"),
        (Dialect::Garage, "conditional write: Limited"),
        (Dialect::ObjectLock, "write: Adapted(\"with checksums"),
        (Dialect::OtherRegion, "write: Adapted(\"in the region eu-north-1"),
    ] {
        let server = Server::start_as(dialect).await;
        let store = open(&server.address, "backups", SECRET);
        if dialect == Dialect::Amazon {
            server.plan(&[("PUT", "-conditional", Fault::FailsAfterwards)]);
        }
        let results = store.check().await;
        let notes = results.iter().filter(|(_, support)| !matches!(support, Support::Full));
        let notes: Vec<_> = notes
            .map(|(operation, support)| format!("{}: {support:?}", operation.name()))
            .collect();
        assert!(
            notes.len() == usize::from(!expected.is_empty())
                && notes.concat().starts_with(expected),
            "{dialect:?}: {notes:?}"
        );
        assert_fences(&store, dialect).await;
        assert_eq!(store.list().await.unwrap(), [], "{dialect:?}");
    }
}

#[tokio::test]
async fn refusals_lead_to_adaptations_without_a_check() {
    for dialect in [Dialect::Ceph, Dialect::Backblaze, Dialect::ObjectLock, Dialect::OtherRegion] {
        let server = Server::start_as(dialect).await;
        let new = || open(&server.address, "backups", SECRET);
        assert_fences(&new(), dialect).await;
        let options = UploadOptions { part_bytes: 5 << 20, ..UploadOptions::default() };
        let mut upload = new().blob("large").unwrap().upload(options).await.unwrap();
        upload.write(vec![7; 6 << 20].into()).await.unwrap();
        upload.commit().await.unwrap();
        assert_eq!(
            new().blob("large").unwrap().info().await.unwrap().bytes,
            6 << 20,
            "{dialect:?}"
        );
    }
}

#[tokio::test]
async fn a_check_names_the_wrong_setting_or_the_missing_permission() {
    let server = Server::start().await;
    for (store, expected) in [
        (
            open(&server.address.replace("http", "https"), "backups", SECRET),
            "begin it with http://",
        ),
        (open(&server.address, "backups", "wrong"), "rejected the credentials"),
    ] {
        let results = store.check().await;
        assert!(
            matches!(&results[..], [(Operation::Write, Support::Failed(it))] if it.to_string().contains(expected)),
            "{results:?}"
        );
    }
    server.plan(&[("DELETE", "rq-check", Fault::Says(403, "AccessDenied")); 3]);
    let results = open(&server.address, "backups", SECRET).check().await;
    let failed = results.iter().filter(|(_, it)| matches!(it, Support::Failed(_)));
    assert_eq!(Vec::from_iter(failed.map(|(operation, _)| *operation)), [Operation::Delete]);
}

#[tokio::test]
async fn wrong_settings_of_automatic_backups_are_reported_before_the_first_one() {
    let server = Server::start().await;
    server.plan(&[("GET", "nowhere", Fault::Says(404, "NoSuchBucket"))]);
    for (endpoint, bucket, secret, expected) in [
        (server.address.replace("http://", ""), "backups", SECRET, "begin it with http://"),
        (server.address.clone(), "nowhere", SECRET, "there is no such bucket"),
        (server.address.clone(), "backups", "wrong", "rejected the credentials"),
    ] {
        let place = json!({ "endpoint": endpoint, "bucket": bucket, "path": "db", "access_key_id": KEY_ID, "secret_access_key": secret });
        let node = Node::start(
            &json!({ "type": "s3", "interval": "1h", "sub": place }).to_string(),
            &MockDatabase::at(1),
        );
        node.until(|_| node.backups.status().last_error.is_some()).await;
        let error = node.backups.status().last_error.unwrap();
        assert!(error.contains(expected), "{error}");
        node.stop().await;
    }
}

#[tokio::test]
async fn a_refusal_of_head_has_the_cause_that_only_a_body_names() {
    let server = Server::start_as(Dialect::RegionInBody).await;
    let blob = || open(&server.address, "backups", SECRET).blob("db").unwrap();
    blob().put("content".into()).await.unwrap();
    assert_eq!(blob().info().await.unwrap().bytes, 7);
    blob().metadata().await.unwrap();

    let server = Server::start().await;
    let blob = |secret| open(&server.address, "backups", secret).blob("db").unwrap();
    let error = blob("wrong").exists().await.unwrap_err().to_string();
    assert!(error.contains("rejected the credentials"), "{error}");
    server.plan(&["HEAD", "GET"].map(|method| (method, "db", Fault::Says(400, "ExpiredToken"))));
    let error = blob(SECRET).exists().await.unwrap_err().to_string();
    assert!(error.contains("have expired"), "{error}");
}

#[tokio::test]
async fn a_check_names_a_retention_that_forbids_overwriting() {
    let server = Server::start().await;
    let locked = ("PUT", "-conditional", Fault::Says(409, "ObjectLockedByBucketPolicy"));
    server.plan(&[("PUT", "-conditional", Fault::Passes)]);
    server.plan(&[locked; 500]);
    let results = open(&server.address, "backups", SECRET).check().await;
    assert!(
        matches!(&results[3], (Operation::ConditionalWrite, Support::Failed(it)) if it.is_retained()),
        "{results:?}"
    );
}
