//! Lets a bucket and a file server leave requests unanswered, before or after they have taken effect.

use std::{
    collections::{BTreeMap, VecDeque},
    future::pending,
    sync::{Arc, Mutex},
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use futures_util::{StreamExt as _, stream::BoxStream};
use http::Method;
use http_body_util::BodyExt as _;
use object_store::{
    ClientOptions, GetOptions, GetResult, ListResult, ObjectStore as _, ObjectStoreExt as _,
    Result,
    aws::AmazonS3Builder,
    client::{HttpClient, HttpConnector, HttpError, HttpRequest, HttpResponse, HttpService},
    memory::InMemory,
    path::Path as Key,
};
use rq_sync::lock;
use tokio::time::Instant;

use super::{
    Bucket,
    bucket::{Conditions, Connector, Retries},
    file_server::{FileServer, FileStore},
    http::Layer,
    settings::Provider,
    silence,
};
use crate::{Blob, BlobStore, UploadOptions};

/// What the store does with one request.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    /// It hangs, and the request has no effect.
    Ignore,
    /// It hangs after the request has taken effect.
    Swallow,
    /// It hangs, and meanwhile another client writes the object.
    Overtake,
}

/// The faults of the next requests, each with the kind of request that it waits for.
#[derive(Clone, Debug, Default)]
struct Faults(Arc<Mutex<VecDeque<(&'static str, Fault)>>>);

impl Faults {
    fn add(&self, kind: &'static str, fault: Fault) {
        lock(&self.0).push_back((kind, fault));
    }

    fn take(&self, kind: &str) -> Option<Fault> {
        lock(&self.0).pop_front_if(|(awaited, _)| *awaited == kind).map(|(_, fault)| fault)
    }

    fn remaining(&self) -> usize {
        lock(&self.0).len()
    }

    async fn apply<T>(&self, kind: &str, operation: impl Future<Output = T>) -> T {
        match self.take(kind) {
            None => return operation.await,
            Some(Fault::Swallow) => drop(operation.await),
            Some(Fault::Ignore | Fault::Overtake) => {}
        }
        pending().await
    }
}

/// An S3 bucket with one object, whose `ETag` is its length.
#[derive(Clone, Debug, Default)]
struct S3 {
    faults: Faults,
    object: Arc<Mutex<Option<Bytes>>>,
    parts: Arc<Mutex<BTreeMap<String, Bytes>>>,
    repeats: bool,
}

impl S3 {
    fn respond(&self, kind: &str, head: &http::request::Parts, body: Bytes) -> HttpResponse {
        let mut object = lock(&self.object);
        let tag = |object: &Option<Bytes>| object.as_ref().map(|it| format!("\"{}\"", it.len()));
        let header = |name| head.headers.get(name).map(|it| it.to_str().unwrap().to_owned());
        let is_refused = header("if-none-match").is_some() && object.is_some()
            || header("if-match").is_some_and(|expected| Some(expected) != tag(&object));

        let (status, content) = match kind {
            "list" => (200, "<ListBucketResult></ListBucketResult>".into()),
            "begin" => (200, "<Result><UploadId>1</UploadId></Result>".into()),
            "part" => {
                lock(&self.parts).insert(head.uri.to_string(), body);
                (200, Bytes::new())
            }
            "commit" => {
                *object = Some(lock(&self.parts).values().flatten().copied().collect());
                (200, "<Result><ETag>1</ETag></Result>".into())
            }
            "write" if is_refused => (412, Bytes::new()),
            "write" => {
                *object = Some(body);
                (200, Bytes::new())
            }
            "remove" => {
                *object = None;
                (204, Bytes::new())
            }
            _ => object.clone().map_or((404, Bytes::new()), |content| (200, content)),
        };
        let response = http::Response::builder()
            .status(status)
            .header("content-length", content.len())
            .header("last-modified", "Fri, 01 Jan 2027 00:00:00 GMT")
            .header("etag", tag(&object).unwrap_or_else(|| "\"part\"".to_owned()));
        response.body(content.into()).unwrap()
    }

    fn store(&self) -> BlobStore {
        let server = self.clone();
        let connect: Connector = Arc::new(move |_, retries| {
            let builder = AmazonS3Builder::new()
                .with_endpoint("https://127.0.0.1:1")
                .with_bucket_name("bucket")
                .with_access_key_id("key")
                .with_secret_access_key("secret")
                .with_disable_bulk_delete(true)
                .with_http_connector(Self {
                    repeats: silence::is_repeated(&retries),
                    ..server.clone()
                });
            Ok(Arc::new(builder.with_retry(retries).build()?))
        });
        // The library measures its retries by the real clock, which stands almost still here.
        let without_retries: Connector = Arc::new(move |adaptations, retries| {
            connect(adaptations, object_store::RetryConfig { max_retries: 0, ..retries })
        });
        let bucket = Bucket::new(Provider::S3, without_retries, Retries::Interactive).unwrap();
        BlobStore::root(bucket, "s3://bucket/".to_owned())
    }
}

impl HttpConnector for S3 {
    fn connect(&self, _: &ClientOptions) -> Result<HttpClient> {
        Ok(HttpClient::new(Layer { client: HttpClient::new(self.clone()), repeats: self.repeats }))
    }
}

#[async_trait]
impl HttpService for S3 {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let (head, body) = request.into_parts();
        let body = Bytes::copy_from_slice(&body.collect().await?.to_bytes());
        let query = head.uri.query().unwrap_or_default();
        let kind = match head.method {
            Method::GET if query.contains("list-type") => "list",
            Method::POST if query.contains("uploadId") => "commit",
            Method::POST => "begin",
            Method::PUT if query.contains("partNumber") => "part",
            Method::PUT => "write",
            Method::DELETE => "remove",
            _ => "read",
        };
        if lock(&self.faults.0).front() == Some(&(kind, Fault::Overtake)) {
            *lock(&self.object) = Some("of another client".into());
        }
        Ok(self.faults.apply(kind, async { self.respond(kind, &head, body) }).await)
    }
}

/// A file server that keeps its files in memory.
#[derive(Clone, Debug, Default)]
struct Files {
    faults: Faults,
    files: Arc<InMemory>,
}

impl Files {
    fn store(&self) -> BlobStore {
        let server = self.clone();
        let connect: Connector = Arc::new(move |_, retries| {
            Ok(Arc::new(FileStore::new(server.clone()).with_retries(&retries)))
        });
        let bucket = Bucket::new(Provider::WebDav, connect, Retries::Interactive).unwrap();
        BlobStore::root(bucket, "webdav://server/".to_owned())
    }
}

#[async_trait]
impl FileServer for Files {
    async fn read(&self, key: &Key, options: GetOptions) -> Result<GetResult> {
        self.faults.apply("read", self.files.get_opts(key, options)).await
    }

    async fn write(
        &self,
        key: &Key,
        content: BoxStream<'static, Bytes>,
        _: Option<usize>,
    ) -> Result<()> {
        if lock(&self.faults.0).front() == Some(&("write", Fault::Overtake)) {
            self.files.put(&Key::from("name"), "of another client".into()).await?;
        }
        let content = content.collect::<Vec<_>>().await.concat();
        self.faults.apply("write", self.files.put(key, content.into())).await.map(drop)
    }

    async fn rename(&self, from: &Key, to: &Key) -> Result<()> {
        self.faults.apply("commit", self.files.rename(from, to)).await
    }

    async fn remove(&self, key: &Key) -> Result<()> {
        self.faults.apply("remove", self.files.delete(key)).await
    }

    async fn list(&self, directory: &Key) -> Result<ListResult> {
        self.faults.apply("list", self.files.list_with_delimiter(Some(directory))).await
    }

    async fn is_directory(&self, _: &Key) -> Result<bool> {
        Ok(true)
    }

    async fn create_directory(&self, _: &Key) -> Result<()> {
        Ok(())
    }
}

/// A bucket, a bucket without conditional writes, and a file server.
fn stores() -> [(BlobStore, Faults); 3] {
    let [standard, emulated] = [S3::default(), S3::default()].map(|it| (it.store(), it.faults));
    if let crate::blob::Location::Cloud { bucket, .. } = emulated.0.blob("name").unwrap().0 {
        bucket.set_conditions(Conditions::Emulated);
    }
    let files = Files::default();
    [standard, emulated, (files.store(), files.faults)]
}

async fn content(blob: &Blob) -> Bytes {
    blob.get().await.unwrap().unwrap().content
}

#[tokio::test(start_paused = true)]
async fn every_kind_of_unanswered_request_is_repeated() {
    for fault in [Fault::Ignore, Fault::Swallow] {
        for (store, faults) in stores() {
            let blob = store.blob("name").unwrap();
            for kind in ["write", "write", "read", "read", "list", "remove"] {
                faults.add(kind, fault);
            }
            blob.put("content".into()).await.unwrap();
            assert_eq!(content(&blob).await, "content");
            store.list().await.unwrap();
            blob.delete().await.unwrap();
            assert!(!blob.exists().await.unwrap());
            assert_eq!(faults.remaining(), 0, "{store} {fault:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn every_step_of_an_upload_in_parts_is_repeated() {
    for fault in [Fault::Ignore, Fault::Swallow] {
        for (store, faults) in stores() {
            if store.provider() == Some(Provider::S3) {
                faults.add("begin", fault);
                faults.add("part", fault);
            }
            faults.add("commit", fault);

            let blob = store.blob("name").unwrap();
            let mut upload = blob.upload(UploadOptions::default()).await.unwrap();
            upload.write("content".into()).await.unwrap();
            upload.send_buffer().await.unwrap();
            upload.commit().await.unwrap();
            assert_eq!(content(&blob).await, "content");
            assert_eq!(faults.remaining(), 0, "{store} {fault:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_conditional_write_recognizes_its_own_attempt_and_yields_to_another_client() {
    for fault in [Fault::Ignore, Fault::Swallow] {
        for (store, faults) in stores() {
            let blob = store.blob("name").unwrap();
            // On a file server, a write takes effect with the rename.
            let kind = if store.provider() == Some(Provider::S3) { "write" } else { "commit" };
            let mut version = None;
            for text in ["one", "second", "the third"] {
                faults.add(kind, fault);
                version = blob.swap(version.as_ref(), text.into()).await.unwrap();
                assert!(version.is_some(), "{store} {fault:?} {text}");
            }

            // Equal content is no success unless an attempt of this very write is in doubt.
            assert_eq!(blob.swap(None, "the third".into()).await.unwrap(), None);

            faults.add("write", Fault::Overtake);
            assert_eq!(blob.swap(version.as_ref(), "late".into()).await.unwrap(), None, "{store}");
            assert_eq!(content(&blob).await, "of another client");
            assert_eq!(faults.remaining(), 0);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_store_that_stays_silent_gets_three_requests_and_a_check_gets_one() {
    for (store, faults) in stores() {
        (0..5).for_each(|_| faults.add("read", Fault::Ignore));
        let error = store.blob("name").unwrap().get().await.unwrap_err();
        assert!(error.to_string().contains("no response within"), "{error}");
        assert_eq!(faults.remaining(), 2, "{store}");

        store.check_access().await.unwrap_err();
        assert_eq!(faults.remaining(), 1, "{store}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_wait_for_a_response_begins_when_the_body_has_left() {
    for (store, faults) in stores() {
        faults.add("write", Fault::Ignore);
        let began = Instant::now();
        store.blob("name").unwrap().put(vec![0; 4 << 20].into()).await.unwrap();

        // The slowest link that is waited for would need over eight minutes for this body.
        assert!(began.elapsed() < Duration::from_mins(6), "{store}: {:?}", began.elapsed());
    }
}
