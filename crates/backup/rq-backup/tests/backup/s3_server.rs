//! An S3 server on 127.0.0.1 that checks signatures and keeps objects in a directory, with faults on demand.

use std::{
    collections::{HashMap, VecDeque},
    fs,
    io::ErrorKind,
    path::PathBuf,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};

use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, Response, StatusCode};
use hyper::{body::Incoming, service::service_fn};
use hyper_util::{
    rt::{TokioExecutor, TokioIo},
    server::conn::auto::Builder,
};
use s3s::{
    Body, HttpError,
    auth::SimpleAuth,
    service::{S3Service, S3ServiceBuilder},
};
use s3s_fs::FileSystem;
use tempfile::TempDir;
use tokio::{net::TcpListener, task::JoinHandle};

pub(crate) const KEY_ID: &str = "key-of-the-test";
pub(crate) const SECRET: &str = "secret+of/the=test";

/// The API that the server imitates. Google's equals S3's except for authentication, header names and preconditions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Dialect {
    Amazon,
    Google,
    /// Refuses an `ETag` in quotes. Like the following, it has no bulk delete, and does not check signatures.
    Ceph,
    /// Responds to conditional writes with 501.
    Backblaze,
    /// Ignores the conditions of writes.
    Garage,
    /// Refuses uploads without a checksum.
    ObjectLock,
    /// Redirects requests that are not signed for `eu-north-1`.
    OtherRegion,
    /// Names its region only in the body of an error, as Garage does.
    RegionInBody,
}

/// A fault to inject into a request.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Fault {
    /// No fault, so that a later request can get one.
    Passes,
    /// Status 500.
    Fails,
    /// Status 500, although the request takes effect.
    FailsAfterwards,
    /// The connection is closed.
    Cut,
    /// The server never responds.
    Hangs,
    /// The response body is altered, keeping its length.
    Altered,
    /// This status, and an error with this code.
    Says(u16, &'static str),
    /// The request is dated hours ago, or hours from now.
    Misdated,
    /// The response describes an empty object, as that of `SeaweedFS` for a prefix.
    Empty,
}

/// The next request whose method and target contain these texts gets the fault.
type Planned = (&'static str, &'static str, Fault);

#[derive(Default)]
struct Shared {
    planned: Mutex<VecDeque<Planned>>,
    seen: Mutex<Vec<String>>,
    latency: Mutex<Duration>,
    /// For Google: the generation of each object, and when it was written.
    generations: tokio::sync::Mutex<HashMap<String, (u64, Instant)>>,
}

pub(crate) struct Server {
    folder: TempDir,
    shared: Arc<Shared>,
    pub(crate) address: String,
    running: JoinHandle<()>,
}

impl Server {
    /// Starts a server with the bucket `backups`.
    pub(crate) async fn start() -> Self {
        Self::start_as(Dialect::Amazon).await
    }

    pub(crate) async fn start_as(speaks: Dialect) -> Self {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("backups")).unwrap();
        let mut service = S3ServiceBuilder::new(FileSystem::new(folder.path()).unwrap());
        if speaks == Dialect::Amazon {
            service.set_auth(SimpleAuth::from_single(KEY_ID, SECRET));
        }
        let service = service.build();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = format!("http://{}", listener.local_addr().unwrap());
        let shared = Arc::new(Shared::default());
        let for_requests = Arc::clone(&shared);
        let running = tokio::spawn(async move {
            loop {
                let (stream, _) = listener.accept().await.unwrap();
                let (service, shared) = (service.clone(), Arc::clone(&for_requests));
                tokio::spawn(async move {
                    let reply = service_fn(|request| {
                        respond(service.clone(), Arc::clone(&shared), speaks, request)
                    });
                    let server = Builder::new(TokioExecutor::new());
                    // Connections that are cut fail with an error.
                    drop(server.serve_connection(TokioIo::new(stream), reply).await);
                });
            }
        });
        Self { folder, shared, address, running }
    }

    /// Schedules faults, each for the next matching request.
    pub(crate) fn plan(&self, faults: &[Planned]) {
        self.shared.planned.lock().unwrap().extend(faults);
    }

    /// Delays every later request.
    pub(crate) fn set_latency(&self, latency: Duration) {
        *self.shared.latency.lock().unwrap() = latency;
    }

    /// Cancels the faults that have not happened yet.
    pub(crate) fn clear_faults(&self) {
        self.shared.planned.lock().unwrap().clear();
    }

    /// The faults that have not happened yet.
    pub(crate) fn planned(&self) -> usize {
        self.shared.planned.lock().unwrap().len()
    }

    /// The requests so far, each beginning with its method and target.
    pub(crate) fn requests(&self) -> Vec<String> {
        self.shared.seen.lock().unwrap().clone()
    }

    /// Whether a request came whose method and target contain these texts.
    pub(crate) fn has_seen(&self, method: &str, target: &str) -> bool {
        self.requests()
            .iter()
            .any(|request| request.starts_with(method) && request.contains(target))
    }

    /// The file that holds an object.
    pub(crate) fn object(&self, name: &str) -> PathBuf {
        self.folder.path().join("backups").join(name)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.running.abort();
    }
}

async fn respond(
    service: S3Service,
    shared: Arc<Shared>,
    speaks: Dialect,
    mut request: Request<Incoming>,
) -> Result<Response<Body>, HttpError> {
    let (method, target) = (request.method().to_string(), request.uri().to_string());
    let encryption = ["", "-aws-kms-key-id"]
        .map(|more| request.headers().get(format!("x-amz-server-side-encryption{more}")));
    let google_key = request.headers().get("x-goog-encryption-kms-key-name");
    let google_key = google_key.map(|key| format!(" key={key:?}")).unwrap_or_default();
    shared.seen.lock().unwrap().push(format!("{method} {target} {encryption:?}{google_key}"));
    let latency = *shared.latency.lock().unwrap();
    if !latency.is_zero() {
        tokio::time::sleep(latency).await;
    }
    let fault = {
        let mut planned = shared.planned.lock().unwrap();
        let fits = |(of, part, _): &Planned| method == *of && target.contains(part);
        let position = planned.iter().position(fits);
        position.and_then(|position| planned.remove(position)).map(|(_, _, fault)| fault)
    };
    // A client whose upload is cut off may never see the status, and would repeat the request.
    if matches!(fault, Some(Fault::Fails | Fault::Says(..))) {
        let mut body = std::pin::Pin::new(request.body_mut());
        let mut next_frame = |context: &mut std::task::Context<'_>| {
            hyper::body::Body::poll_frame(body.as_mut(), context)
        };
        while let Some(Ok(_)) = std::future::poll_fn(&mut next_frame).await {}
    }
    match fault {
        Some(Fault::Fails) => {
            let mut response = Response::new(Body::empty());
            *response.status_mut() = StatusCode::INTERNAL_SERVER_ERROR;
            return Ok(response);
        }
        Some(Fault::Cut) => {
            let cut = std::io::Error::from(ErrorKind::ConnectionAborted);
            return Err(HttpError::from_std_error(Box::new(cut)));
        }
        Some(Fault::Hangs) => std::future::pending().await,
        Some(Fault::Says(status, code)) => {
            let text = format!("<Error><Code>{code}</Code><Message>As planned.</Message></Error>");
            let mut response = Response::new(text.into_bytes().into());
            *response.status_mut() = StatusCode::from_u16(status).unwrap();
            response.headers_mut().insert("retry-after", HeaderValue::from_static("1"));
            return Ok(response);
        }
        Some(Fault::Empty) => {
            let response = Response::builder()
                .header("content-length", "0")
                .header("etag", "\"0\"")
                .header("last-modified", "Thu, 01 Jan 2026 00:00:00 GMT");
            return Ok(response.body(Body::empty()).unwrap());
        }
        Some(Fault::Misdated) => misdate(request.headers_mut()),
        Some(Fault::Altered | Fault::FailsAfterwards | Fault::Passes) | None => {}
    }
    let response = match speaks {
        Dialect::Amazon => hyper::service::Service::call(&service, request).await?,
        Dialect::Google => as_google(&service, &shared, request).await?,
        _ => as_compatible(&service, speaks, request).await?,
    };
    if matches!(fault, Some(Fault::FailsAfterwards)) {
        return Ok(Response::builder().status(500).body(Body::empty()).unwrap());
    }
    if !matches!(fault, Some(Fault::Altered)) {
        return Ok(response);
    }
    let (parts, _) = response.into_parts();
    let length = parts.headers["content-length"].to_str().unwrap().parse().unwrap();
    Ok(Response::from_parts(parts, vec![0; length].into()))
}

/// Responds as one of the S3-compatible stores.
async fn as_compatible(
    service: &S3Service,
    speaks: Dialect,
    mut request: Request<Incoming>,
) -> Result<Response<Body>, HttpError> {
    let refusal = |status: u16, message: &str| {
        let text =
            format!("<Error><Code>InvalidRequest</Code><Message>{message}</Message></Error>");
        let response =
            Response::builder().status(status).header("x-amz-bucket-region", "eu-north-1");
        Ok(response.body(text.into_bytes().into()).unwrap())
    };
    let (is_put, is_bulk_delete) =
        (request.method() == Method::PUT, request.uri().query() == Some("delete"));
    let headers = request.headers_mut();
    let signature = headers.remove("authorization").unwrap();
    let [expected, absent] = ["if-match", "if-none-match"].map(|name| headers.get(name).cloned());
    match (speaks, expected.as_ref().map(|tag| tag.to_str().unwrap())) {
        _ if is_bulk_delete => return refusal(501, "No bulk delete."),
        (Dialect::Ceph, Some(tag)) if tag.starts_with('"') => return refusal(412, ""),
        (Dialect::Ceph, Some(tag)) => {
            drop(headers.insert("if-match", format!("\"{tag}\"").try_into().unwrap()));
        }
        (Dialect::Backblaze, tag) if tag.is_some() || absent.is_some() => return refusal(501, ""),
        (Dialect::Garage, _) => {
            drop(["if-match", "if-none-match"].map(|name| headers.remove(name)));
        }
        (Dialect::ObjectLock, _) if is_put && !headers.contains_key("x-amz-checksum-sha256") => {
            return refusal(400, "Content-MD5 OR x-amz-checksum- HTTP header is required.");
        }
        (Dialect::OtherRegion, _) if !signature.to_str().unwrap().contains("/eu-north-1/") => {
            return refusal(301, "");
        }
        (Dialect::RegionInBody, _) if !signature.to_str().unwrap().contains("/garage/") => {
            let text =
                "<Error><Code>AuthorizationHeaderMalformed</Code><Region>garage</Region></Error>";
            return Ok(Response::builder().status(400).body(text.to_owned().into()).unwrap());
        }
        _ => {}
    }
    hyper::service::Service::call(service, request).await
}

/// Google's conditions name generations, and it replaces an object at most once a second.
async fn as_google(
    service: &S3Service,
    shared: &Shared,
    mut request: Request<Incoming>,
) -> Result<Response<Body>, HttpError> {
    assert!(request.headers().contains_key("date"));
    let token = request.headers_mut().remove("authorization");
    assert!(token.is_some_and(|token| token.as_bytes().starts_with(b"Bearer ey")));
    rename(request.headers_mut(), "x-goog-meta-", "x-amz-meta-");
    let (name, method) = (request.uri().path().to_owned(), request.method().clone());
    let is_of_upload = request.uri().query().is_some_and(|query| query.contains("uploadId"));
    let mut generations = shared.generations.lock().await;
    let (generation, written) = generations.get(&name).copied().unzip();
    let generation = generation.unwrap_or(0);
    if method == if is_of_upload { Method::POST } else { Method::PUT } {
        let refusal = |status| Ok(Response::builder().status(status).body(Body::empty()).unwrap());
        let expected = request.headers().get("x-goog-if-generation-match");
        if expected.is_some_and(|expected| *expected != generation.to_string()) {
            return refusal(StatusCode::PRECONDITION_FAILED);
        }
        if written.is_some_and(|written| written.elapsed() < Duration::from_secs(1)) {
            return refusal(StatusCode::TOO_MANY_REQUESTS);
        }
        generations.insert(name.clone(), (generation + 1, Instant::now()));
    } else if method == Method::DELETE && !is_of_upload {
        generations.remove(&name);
    }
    let mut response = hyper::service::Service::call(service, request).await?;
    rename(response.headers_mut(), "x-amz-meta-", "x-goog-meta-");
    if let Some((generation, _)) = generations.get(&name) {
        response.headers_mut().insert("x-goog-generation", (*generation).into());
    }
    Ok(response)
}

/// Moves a request's timestamp to the start or the end of its day, whichever is farther away.
fn misdate(headers: &mut HeaderMap) {
    let date = headers["x-amz-date"].to_str().unwrap();
    let (day, time) = date.split_once('T').unwrap();
    let time = if time < "12" { "235959" } else { "000000" };
    let date = HeaderValue::try_from(format!("{day}T{time}Z")).unwrap();
    headers.insert("x-amz-date", date);
}

/// Replaces the prefix `from` in header names.
fn rename(headers: &mut HeaderMap, from: &str, to: &str) {
    let names: Vec<_> =
        headers.keys().filter(|name| name.as_str().starts_with(from)).cloned().collect();
    for name in names {
        let value = headers.remove(&name).unwrap();
        let name = name.as_str().replace(from, to);
        headers.insert(HeaderName::try_from(name).unwrap(), value);
    }
}
