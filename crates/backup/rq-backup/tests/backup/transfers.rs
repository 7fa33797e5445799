//! Transfers that outlast the time for retries.

use std::time::Duration;

use rq_blob::{Blob, BlobStore, Provider, Secret, StoreSettings, UploadOptions};
use tokio::{
    io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader},
    net::TcpListener,
};

use crate::s3_server::{Fault, KEY_ID, SECRET, Server};

const CONTENT: &[u8] = b"abcdefghijklmnopqrstuvwxyz";

/// An object whose every request outlasts the time for retries.
fn slow_object(endpoint: &str) -> Blob {
    let settings = StoreSettings {
        endpoint: endpoint.to_owned(),
        region: "us-east-1".to_owned(),
        access_key_id: Secret(KEY_ID.to_owned()),
        secret_access_key: Secret(SECRET.to_owned()),
        ..StoreSettings::default()
    };
    let store = BlobStore::bucket(Provider::S3, "backups", &settings, Duration::ZERO).unwrap();
    store.blob("db").unwrap()
}

/// Serves [`CONTENT`], and closes each connection after `length` bytes. `version` gives the header
/// that identifies the object at an offset. Returns the address.
async fn start_breaking_server(length: usize, version: fn(usize) -> &'static str) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        loop {
            let mut stream = BufReader::new(listener.accept().await.unwrap().0);
            let mut request = String::new();
            while stream.read_line(&mut request).await.unwrap() > 2 {}
            let range = request.lines().find_map(|line| line.strip_prefix("range: bytes="));
            let (first, last) = range.unwrap_or("0-25").split_once('-').unwrap();
            let rest = &CONTENT[first.parse().unwrap()..=last.parse().unwrap()];

            let status = if range.is_some() { 206 } else { 200 };
            let head = format!(
                "HTTP/1.1 {status} OK\r\ncontent-length: {}\r\ncontent-range: bytes {first}-{last}/26\r\n\
                 connection: close\r\nlast-modified: Thu, 01 Jan 2026 00:00:00 GMT\r\n{}\r\n\r\n",
                rest.len(),
                version(first.parse().unwrap())
            );
            let response = [head.as_bytes(), &rest[..length.min(rest.len())]].concat();
            stream.write_all(&response).await.unwrap();
        }
    });
    address
}

async fn download(blob: &Blob) -> Result<Vec<u8>, String> {
    let mut content = Vec::new();
    blob.download(&mut content).await.map_err(|error| error.to_string())?;
    Ok(content)
}

#[tokio::test]
async fn a_download_continues_where_it_broke_off() {
    let address = start_breaking_server(2, |_| "etag: \"1\"").await;
    let object = slow_object(&format!("http://{address}"));
    assert_eq!(download(&object).await.unwrap(), CONTENT);
    assert_eq!(object.read_range(3..20).await.unwrap(), CONTENT[3..20]);

    let address = start_breaking_server(2, |_| "server: without ETags").await;
    let file = Blob::from_cloud_url(&format!("webdav://{address}/db")).unwrap().unwrap();
    assert_eq!(download(&file).await.unwrap(), CONTENT);
}

#[tokio::test]
async fn a_download_ends_if_the_object_changes_or_no_data_arrives() {
    let version = |offset| if offset < 10 { "etag: \"1\"" } else { "etag: \"2\"" };
    for (length, expected) in [(2, "was replaced"), (0, "body")] {
        let address = start_breaking_server(length, version).await;
        let error = download(&slow_object(&format!("http://{address}"))).await.unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[tokio::test]
async fn a_slow_upload_is_repeated_after_errors() {
    let server = Server::start().await;
    let object = slow_object(&server.address);
    for bytes in [1 << 20, 6 << 20] {
        let faults = [Fault::Fails, Fault::Cut, Fault::Says(400, "RequestTimeout")];
        server.plan(&faults.map(|fault| ("PUT", "db", fault)));
        let options = UploadOptions { part_bytes: 5 << 20, ..UploadOptions::default() };
        let mut upload = object.upload(options).await.unwrap();
        upload.write(vec![7; bytes].into()).await.unwrap();
        upload.commit().await.unwrap();
        assert_eq!((object.info().await.unwrap().bytes, server.planned()), (bytes as u64, 0));
    }
}
