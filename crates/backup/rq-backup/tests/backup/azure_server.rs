//! A mock of Azure Blob Storage on 127.0.0.1, which keeps the blobs of one container in memory.

use std::{
    collections::BTreeMap,
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
    sync::{Arc, Mutex},
};

use bytes::Bytes;
use http::{HeaderValue, Method, Request, Response, StatusCode};
use http_body_util::{BodyExt as _, Full};
use hyper::{body::Incoming, service::service_fn};
use hyper_util::{
    rt::{TokioExecutor, TokioIo},
    server::conn::auto::Builder,
};
use tokio::net::TcpListener;

/// The key of its `account`.
pub(crate) const KEY: &str = "a2V5";

const ID: &str = "x-ms-meta-rqlite_auto_backup_id";

/// A blob: its content, and the index of its last change.
type Blob = (Bytes, Option<HeaderValue>);

#[derive(Default)]
struct Container {
    blocks: BTreeMap<String, Bytes>,
    blobs: BTreeMap<String, Blob>,
}

/// Starts the server with the container `backups`, and returns its address.
pub(crate) async fn serve() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("http://{}/account", listener.local_addr().unwrap());
    let container = Arc::new(Mutex::new(Container::default()));
    tokio::spawn(async move {
        loop {
            let (stream, _) = listener.accept().await.unwrap();
            let container = Arc::clone(&container);
            tokio::spawn(async move {
                let service = service_fn(|request| respond(Arc::clone(&container), request));
                let server = Builder::new(TokioExecutor::new());
                drop(server.serve_connection(TokioIo::new(stream), service).await);
            });
        }
    });
    address
}

async fn respond(
    container: Arc<Mutex<Container>>,
    request: Request<Incoming>,
) -> Result<Response<Full<Bytes>>, hyper::Error> {
    let (head, body) = request.into_parts();
    let body = body.collect().await?.to_bytes();
    let key = head.headers["authorization"].to_str().unwrap();
    assert!(key.starts_with("SharedKey account:"), "{key}");
    let name = head.uri.path().strip_prefix("/account/backups/").unwrap_or_default().to_owned();
    let query = head.uri.query().unwrap_or_default();
    let mut container = container.lock().unwrap();
    let Container { blocks, blobs } = &mut *container;
    let mut response = Response::new(Full::default());
    if head.headers.contains_key("if-none-match") && blobs.contains_key(&name) {
        *response.status_mut() = StatusCode::CONFLICT;
        return Ok(response);
    }
    if head.headers.get("if-match").is_some_and(|expected| expected != tag(blobs.get(&name))) {
        *response.status_mut() = StatusCode::PRECONDITION_FAILED;
        return Ok(response);
    }
    let modified = HeaderValue::from_static("Fri, 02 Jan 2026 03:04:05 GMT");
    response.headers_mut().insert("last-modified", modified);
    let block = query.split('&').find_map(|pair| pair.strip_prefix("blockid="));
    match (&head.method, block) {
        (&Method::PUT, Some(block)) => {
            let id = block.replace("%3D", "=").replace("%2B", "+").replace("%2F", "/");
            blocks.insert(id, body);
            *response.status_mut() = StatusCode::CREATED;
        }
        (&Method::PUT, None) if !query.contains("comp=blocklist") => {
            blobs.insert(name.clone(), (body, head.headers.get(ID).cloned()));
            *response.status_mut() = StatusCode::CREATED;
        }
        (&Method::PUT, None) => {
            let list = String::from_utf8(body.to_vec()).unwrap();
            let ids = list.split("Uncommitted>").skip(1).step_by(2);
            let content: Vec<u8> =
                ids.flat_map(|id| blocks[id.trim_end_matches("</")].to_vec()).collect();
            blobs.insert(name.clone(), (content.into(), head.headers.get(ID).cloned()));
            *response.status_mut() = StatusCode::CREATED;
        }
        (&Method::GET, None) if query.contains("comp=list") => {
            *response.body_mut() = list(blobs, query).into();
        }
        (&Method::POST, None) => {
            assert!(query.contains("comp=batch"), "{query}");
            let answers = delete(blobs, str::from_utf8(&body).unwrap());
            *response.status_mut() = StatusCode::ACCEPTED;
            let kind = HeaderValue::from_static("multipart/mixed; boundary=part");
            response.headers_mut().insert("content-type", kind);
            *response.body_mut() = answers.into();
        }
        _ => match blobs.get(&name) {
            None => *response.status_mut() = StatusCode::NOT_FOUND,
            Some((content, id)) => {
                if let Some(id) = id {
                    response.headers_mut().insert(ID, id.clone());
                }
                let content = cut(content, head.headers.get("range"), &mut response);
                response.headers_mut().insert("content-length", content.len().into());
                if head.method == Method::GET {
                    *response.body_mut() = Full::new(content);
                }
            }
        },
    }
    response.headers_mut().insert("etag", tag(blobs.get(&name)));
    Ok(response)
}

fn tag(blob: Option<&Blob>) -> HeaderValue {
    BuildHasherDefault::<DefaultHasher>::new().hash_one(blob).into()
}

/// The part of a blob that a request asks for.
fn cut(
    content: &Bytes,
    range: Option<&HeaderValue>,
    response: &mut Response<Full<Bytes>>,
) -> Bytes {
    let Some(range) = range else { return content.clone() };
    let (first, last) = range.to_str().unwrap()["bytes=".len()..].split_once('-').unwrap();
    let (first, last): (usize, usize) = (first.parse().unwrap(), last.parse().unwrap());
    let last = last.min(content.len() - 1);
    *response.status_mut() = StatusCode::PARTIAL_CONTENT;
    let range = format!("bytes {first}-{last}/{}", content.len());
    response.headers_mut().insert("content-range", range.try_into().unwrap());
    content.slice(first..=last)
}

/// Executes the requests in a batch, each of which deletes a blob.
fn delete(blobs: &mut BTreeMap<String, Blob>, batch: &str) -> String {
    let requests = batch.lines().filter_map(|line| line.strip_prefix("DELETE "));
    let mut answers = String::new();
    for (number, request) in requests.enumerate() {
        let (_, name) = request.trim_end_matches(" HTTP/1.1").split_once("backups/").unwrap();
        let status = if blobs.remove(name).is_some() { "202 Accepted" } else { "404 Not Found" };
        answers.push_str(&format!(
            "--part\r\nContent-Type: application/http\r\nContent-ID: {number}\r\n\r\nHTTP/1.1 {status}\r\n\r\n\r\n"
        ));
    }
    answers + "--part--\r\n"
}

fn list(blobs: &BTreeMap<String, Blob>, query: &str) -> String {
    let prefix = query.split('&').find_map(|pair| pair.strip_prefix("prefix="));
    let prefix = prefix.unwrap_or_default().replace("%2F", "/");
    let is_listed = |name: &str| {
        name.strip_prefix(&prefix)
            .is_some_and(|rest| !(query.contains("delimiter=") && rest.contains('/')))
    };
    let blob = |(name, (content, _)): (&String, &Blob)| {
        format!(
            "<Blob><Name>{name}</Name><Properties><Last-Modified>Fri, 02 Jan 2026 03:04:05 GMT</Last-Modified>\
             <Content-Length>{}</Content-Length><Content-Type>any</Content-Type></Properties></Blob>",
            content.len()
        )
    };
    let blobs: String = blobs.iter().filter(|(name, _)| is_listed(name)).map(blob).collect();
    format!("<EnumerationResults><Blobs>{blobs}</Blobs><NextMarker /></EnumerationResults>")
}
