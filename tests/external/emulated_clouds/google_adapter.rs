//! Google's XML API in front of an S3-compatible store, from which it differs in little more than
//! header names. The store evaluates the conditions, and the adapter ignores credentials.

use std::{
    collections::HashMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use axum::{
    Router,
    body::{Body, to_bytes},
    extract::{Request, State},
    response::{IntoResponse as _, Response},
};
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use hyper_util::rt::TokioIo;
use tokio::{
    net::{TcpListener, TcpStream},
    runtime::Runtime,
};

/// Google refuses more frequent writes to one name.
const WRITE_INTERVAL: Duration = Duration::from_secs(1);

/// Whether an adapter has refused a write because of [`WRITE_INTERVAL`].
pub(super) static HAS_REFUSED_A_WRITE: AtomicBool = AtomicBool::new(false);

struct Adapter {
    /// The address of the store.
    store: String,
    /// The `ETag`s that the store has sent. The generation of each is its position, from 1.
    etags: Mutex<Vec<HeaderValue>>,
    /// When each name was last written.
    last_writes: Mutex<HashMap<String, Instant>>,
}

/// Starts an adapter that runs until the runtime is dropped, and returns its address.
pub(super) fn start(runtime: &Runtime, store: &str) -> String {
    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let adapter =
        Adapter { store: store.to_owned(), etags: Mutex::default(), last_writes: Mutex::default() };
    let router = Router::new().fallback(respond).with_state(Arc::new(adapter));
    runtime.spawn(axum::serve(listener, router).into_future());
    address
}

async fn respond(State(adapter): State<Arc<Adapter>>, request: Request) -> Response {
    let (mut head, body) = request.into_parts();
    let Ok(body) = to_bytes(body, usize::MAX).await else {
        return StatusCode::BAD_REQUEST.into_response();
    };

    // A multipart upload writes its name only with its last request.
    let name = head.uri.path().to_owned();
    let is_multipart = head.uri.query().is_some_and(|query| query.contains("uploadId"));
    let is_write = head.method == if is_multipart { Method::POST } else { Method::PUT };
    if is_write && adapter.was_just_written(&name) {
        HAS_REFUSED_A_WRITE.store(true, Ordering::Relaxed);
        return StatusCode::TOO_MANY_REQUESTS.into_response();
    }

    adapter.translate_request(&mut head.headers);
    let Ok(mut response) = adapter.forward(Request::from_parts(head, body.into())).await else {
        return StatusCode::BAD_GATEWAY.into_response();
    };
    if is_write && response.status().is_success() {
        adapter.last_writes.lock().unwrap().insert(name, Instant::now());
    }
    adapter.translate_response(response.headers_mut());
    response
}

impl Adapter {
    fn was_just_written(&self, name: &str) -> bool {
        let last_writes = self.last_writes.lock().unwrap();
        last_writes.get(name).is_some_and(|time| time.elapsed() < WRITE_INTERVAL)
    }

    fn translate_request(&self, headers: &mut HeaderMap) {
        headers.remove(header::AUTHORIZATION);
        if let Some(generation) = headers.remove("x-goog-if-generation-match") {
            // Generation 0 means that the object must not exist.
            match generation.to_str().unwrap().parse::<usize>().unwrap() {
                0 => headers.insert(header::IF_NONE_MATCH, HeaderValue::from_static("*")),
                n => headers.insert(header::IF_MATCH, self.etags.lock().unwrap()[n - 1].clone()),
            };
        }
        replace_prefix(headers, "x-goog-", "x-amz-");
    }

    fn translate_response(&self, headers: &mut HeaderMap) {
        replace_prefix(headers, "x-amz-", "x-goog-");
        headers.remove(header::CONNECTION);
        if let Some(etag) = headers.get(header::ETAG).cloned() {
            let mut etags = self.etags.lock().unwrap();
            if !etags.contains(&etag) {
                etags.push(etag.clone());
            }
            let generation = etags.iter().position(|known| *known == etag).unwrap() + 1;
            headers.insert("x-goog-generation", generation.into());
        }
    }

    async fn forward(&self, request: Request) -> Result<Response, axum::BoxError> {
        let stream = TokioIo::new(TcpStream::connect(&self.store).await?);
        let (mut sender, connection) = hyper::client::conn::http1::handshake(stream).await?;
        tokio::spawn(connection);
        Ok(sender.send_request(request).await?.map(Body::new))
    }
}

/// Replaces the prefix `from` in header names.
fn replace_prefix(headers: &mut HeaderMap, from: &str, to: &str) {
    let names: Vec<_> = headers.keys().cloned().collect();
    for name in names {
        if let Some(rest) = name.as_str().strip_prefix(from) {
            let value = headers.remove(&name).unwrap();
            headers.insert(HeaderName::try_from(format!("{to}{rest}")).unwrap(), value);
        }
    }
}
