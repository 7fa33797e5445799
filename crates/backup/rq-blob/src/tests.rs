//! The same contract for a local directory and for a bucket, which is held in memory here.

use std::{fs, time::SystemTime};

use bytes::Bytes;
use futures_util::FutureExt as _;
use tempfile::TempDir;

use crate::{
    Blob, BlobStore, BlockingStore as _, OpenError, Support, UploadOptions, cloud::Bucket,
    codec::Digest,
};

fn stores() -> (TempDir, [BlobStore; 2]) {
    let directory = tempfile::tempdir().unwrap();
    let bucket = Bucket::in_memory();
    let cloud = BlobStore::root(bucket, "s3://bucket/".to_owned()).child("prefix").unwrap();
    let local = BlobStore::directory(directory.path());
    (directory, [local, cloud])
}

async fn names(store: &BlobStore) -> Vec<String> {
    let mut names: Vec<_> = store.list().await.unwrap().into_iter().map(|it| it.name).collect();
    names.sort();
    names
}

#[tokio::test]
async fn a_blob_is_written_read_copied_and_deleted() {
    let (_directory, stores) = stores();
    for store in stores {
        let blob = store.blob("mü~n#").unwrap();
        assert!(!blob.exists().await.unwrap() && blob.get().await.unwrap().is_none());
        assert!(blob.info().await.unwrap_err().is_missing());
        blob.put(Bytes::from("content")).await.unwrap();
        assert_eq!(blob.info().await.unwrap().bytes, 7);
        assert_eq!(blob.read_range(3..100).await.unwrap(), "tent");
        store.copy("mü~n#", "mü~n#.old").await.unwrap();
        assert_eq!(names(&store).await, ["mü~n#", "mü~n#.old"], "{store}");
        let copy = blob.with_suffix(".old").unwrap().get().await.unwrap();
        assert_eq!(copy.unwrap().content, "content");
        blob.delete().await.unwrap();
        blob.delete().await.unwrap();
        assert_eq!(names(&store).await, ["mü~n#.old"], "{store}");
    }
}

#[tokio::test]
async fn a_swap_succeeds_only_against_the_current_version() {
    let (_directory, stores) = stores();
    for store in stores {
        let blob = store.blob("head").unwrap();
        let first = blob.swap(None, "1".into()).await.unwrap().unwrap();
        assert_eq!(blob.swap(None, "x".into()).await.unwrap(), None, "{store}");
        let second = blob.swap(Some(&first), "2".into()).await.unwrap();
        assert_eq!(blob.swap(Some(&first), "x".into()).await.unwrap(), None, "{store}");
        assert!(second.is_some());
        assert_eq!(blob.get().await.unwrap(), second);
    }
}

#[tokio::test]
async fn an_upload_is_invisible_until_it_is_committed() {
    let (directory, stores) = stores();
    let data: Vec<u8> = (0..3_000_000_u32).map(|at| (at % 251).to_le_bytes()[0]).collect();
    for store in stores {
        let blob = store.blob("large").unwrap();
        blob.put("old".into()).await.unwrap();
        for is_committed in [false, true] {
            let options = UploadOptions { part_bytes: 700_001, ..UploadOptions::default() };
            let mut upload = blob.upload(options).await.unwrap();
            // Chunks both smaller and larger than a part.
            for chunk in data[..500_000].chunks(99_999).chain([&data[500_000..]]) {
                upload.write(Bytes::copy_from_slice(chunk)).await.unwrap();
            }
            upload.finish_writing().await.unwrap();
            assert_eq!(blob.info().await.unwrap().bytes, 3, "{store}");
            if is_committed { upload.commit().await } else { upload.abort().await }.unwrap();
        }
        assert_eq!(blob.digest().await.unwrap(), Digest::of(&data[..]).unwrap(), "{store}");
    }
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1, "a temporary file is left");
}

#[tokio::test]
async fn an_upload_without_overwrite_keeps_a_file_that_appeared_meanwhile() {
    let (_directory, [store, _]) = stores();
    let blob = store.blob("backup").unwrap();
    let options = UploadOptions { overwrite: false, ..UploadOptions::default() };
    let mut upload = blob.upload(options).await.unwrap();
    blob.put("other".into()).await.unwrap();
    upload.commit().await.unwrap_err();
    assert_eq!(blob.get().await.unwrap().unwrap().content, "other");
    assert_eq!(names(&store).await, ["backup"]);
}

#[test]
fn a_cancelled_write_cannot_be_committed_and_leaves_no_file() {
    let (directory, [store, _]) = stores();
    let runtime =
        tokio::runtime::Builder::new_current_thread().max_blocking_threads(1).build().unwrap();
    runtime.block_on(async {
        let blob = store.blob("backup").unwrap();
        let mut upload = blob.upload(UploadOptions::default()).await.unwrap();
        // Occupy the only blocking thread, so that the write is still pending when it is cancelled.
        let (release, released) = std::sync::mpsc::channel::<()>();
        let busy = tokio::task::spawn_blocking(move || released.recv());
        assert!(upload.write(vec![0; 1 << 20].into()).now_or_never().is_none());
        assert!(upload.temporary_path().is_some(), "the upload must keep its file");
        drop(release);
        busy.await.unwrap().unwrap_err();
        upload.commit().await.unwrap_err();
        upload.abort().await.unwrap();
    });
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 0);
}

#[test]
fn the_blocking_store_creates_directories_and_never_replaces_a_created_blob() {
    let (_directory, stores) = stores();
    let source = tempfile::NamedTempFile::new().unwrap();
    for store in stores.map(BlobStore::into_blocking) {
        assert_eq!(store.list("a/b", "").unwrap(), []);
        // One request, and a multipart upload.
        for (name, bytes) in [("a/b/small", 10), ("a/b/large", 9 << 20)] {
            source.as_file().set_len(bytes).unwrap();
            let create =
                || store.create_from(name, source.path(), SystemTime::UNIX_EPOCH, Vec::new());
            assert!(create().unwrap(), "{store} {name}");
            assert!(!create().unwrap(), "{store} {name}");
        }
        let total: u64 = store.list("a/b", "").unwrap().iter().map(|blob| blob.bytes).sum();
        assert_eq!(total, 10 + (9 << 20));
        assert_eq!(store.list("a", "").unwrap(), [], "directories are not blobs");
        for (first, count) in [("large", 2), ("larger", 1), ("s", 1), ("t", 0)] {
            assert_eq!(store.list("a/b", first).unwrap().len(), count, "{store} from {first}");
        }
    }
}

#[test]
fn locations_are_parsed() {
    for (url, expected) in [("/a//b/", "/a/b"), ("file:///a", "/a"), ("file://localhost/a", "/a")] {
        assert_eq!(BlobStore::open(url).unwrap().to_string(), expected);
    }
    for url in ["ftp://a/b", "s3:/a/b", "gs:a"] {
        assert!(matches!(BlobStore::open(url), Err(OpenError::Scheme)), "{url}");
    }
    for url in ["s3://", "gs:///name"] {
        assert!(matches!(BlobStore::open(url), Err(OpenError::Missing("bucket"))), "{url}");
    }
    assert!(Blob::from_cloud_url("backups/s3://a").is_none());
}

#[tokio::test]
async fn a_check_tries_every_operation_and_leaves_nothing() {
    let (_directory, stores) = stores();
    for store in stores {
        let results = store.check().await;
        assert!(
            results.len() == 6 && results.iter().all(|(_, it)| matches!(it, Support::Full)),
            "{results:?}"
        );
        assert!(names(&store).await.iter().all(|name| name == ".lock"), "{store}");
    }
}
