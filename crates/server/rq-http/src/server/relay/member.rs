//! Serves the requests that other members relay to this node, and keeps each long response between its chunks.

use std::{
    collections::HashMap,
    hash::{BuildHasher as _, RandomState},
    sync::{Arc, Mutex, Weak},
    time::Duration,
};

use bytes::Bytes;
use http::{Request, Version, request::Parts};
use http_body_util::BodyExt as _;
use hyper::body::Body as _;
use rq_node::{Error, Node, RelayStep, RelayedChunk, RelayedRequest};
use rq_sync::lock;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::{headers, with_node_id};
use crate::server::{
    activity::ShutdownStage, body::RequestBody, outgoing::ResponseBody, service::Service,
};

/// How many relayed requests a node serves at a time.
const REQUESTS_MAX: usize = 64;
/// The size of a chunk.
const CHUNK_BYTES: usize = 1 << 20;
/// How long a response is kept if its next chunk is not requested.
const IDLE_TIMEOUT: Duration = Duration::from_secs(300);

struct RelayServer {
    /// A weak reference avoids a cycle, because the service owns the node.
    service: Weak<Service>,
    permits: Arc<Semaphore>,
    /// The unfinished responses, by the random token of their next chunk.
    responses: Mutex<HashMap<u64, OpenResponse>>,
}

struct OpenResponse {
    body: ResponseBody,
    /// Data of the body that did not fit into the last chunk.
    unsent: Bytes,
    _permit: OwnedSemaphorePermit,
}

/// Starts to accept relayed requests.
pub(crate) fn accept(service: &Arc<Service>, node: &Node) {
    let server = Arc::new(RelayServer {
        service: Arc::downgrade(service),
        permits: Arc::new(Semaphore::new(REQUESTS_MAX)),
        responses: Mutex::default(),
    });
    node.accept_relayed(move |step| Box::pin(Arc::clone(&server).serve(step)));
}

impl RelayServer {
    async fn serve(self: Arc<Self>, step: RelayStep) -> Result<RelayedChunk, Error> {
        match step {
            RelayStep::Start(request) => self.start(request).await,
            RelayStep::Continue(token) => self.next_chunk(self.take(token)?).await,
            RelayStep::Cancel(token) => self.take(token).map(|_| RelayedChunk::default()),
        }
    }

    async fn start(self: &Arc<Self>, request: RelayedRequest) -> Result<RelayedChunk, Error> {
        let service = self
            .service
            .upgrade()
            .filter(|service| service.monitor.stage() == ShutdownStage::Serving);
        let service = service.ok_or(Error::ShuttingDown)?;
        let node = service.node()?;
        let permit =
            Arc::clone(&self.permits).try_acquire_owned().map_err(|_| Error::Overloaded)?;
        let head =
            decode_head(&request).ok_or_else(|| Error::internal("the request is malformed"))?;
        let mut body = RequestBody::relayed(request.body);
        let reply = service.handle_endpoint(&head, &mut body, None, &request.query).await;
        let (head, body) =
            service.common_headers.build_response(with_node_id(reply, node)).into_parts();
        let length = body.size_hint().exact();
        let chunk =
            self.next_chunk(OpenResponse { body, unsent: Bytes::new(), _permit: permit }).await?;
        Ok(RelayedChunk {
            status: head.status.as_u16().into(),
            headers: headers::encode(&head.headers),
            length,
            ..chunk
        })
    }

    async fn next_chunk(
        self: &Arc<Self>,
        mut response: OpenResponse,
    ) -> Result<RelayedChunk, Error> {
        let (mut data, mut trailers) = (Vec::new(), Bytes::new());
        let next = loop {
            let length = response.unsent.len().min(CHUNK_BYTES - data.len());
            data.extend_from_slice(&response.unsent.split_to(length));
            if data.len() == CHUNK_BYTES {
                break Some(self.keep(response));
            }
            let Some(frame) = response.body.frame().await else { break None };
            if frame.is_err() && !data.is_empty() {
                // The data may end with the cause. The body fails again when the next chunk is requested.
                break Some(self.keep(response));
            }
            let frame = frame.map_err(|error| Error::OutcomeUnknown(error.to_string()))?;
            trailers = frame.trailers_ref().map(headers::encode).unwrap_or_default();
            response.unsent = frame.into_data().unwrap_or_default();
        };
        Ok(RelayedChunk { data: data.into(), trailers, next, ..RelayedChunk::default() })
    }

    /// Keeps a response until its next chunk is requested, and returns the token for that.
    fn keep(self: &Arc<Self>, response: OpenResponse) -> u64 {
        let token = RandomState::new().hash_one(());
        lock(&self.responses).insert(token, response);
        let server = Arc::downgrade(self);
        tokio::spawn(async move {
            tokio::time::sleep(IDLE_TIMEOUT).await;
            if let Some(server) = server.upgrade() {
                lock(&server.responses).remove(&token);
            }
        });
        token
    }

    fn take(&self, token: u64) -> Result<OpenResponse, Error> {
        let response = lock(&self.responses).remove(&token);
        response
            .ok_or_else(|| Error::internal("the member has restarted, or the response has expired"))
    }
}

fn decode_head(request: &RelayedRequest) -> Option<Parts> {
    let RelayedRequest { method, path, query, .. } = request;
    let (mut head, ()) = Request::new(()).into_parts();
    head.method = method.parse().ok()?;
    // The API accepts query strings that are not valid in a URI. Handlers get the query separately.
    head.uri = format!("{path}?{query}").parse().or_else(|_| path.parse()).ok()?;
    head.headers = headers::decode(&request.headers)?;
    if request.is_http_1_0 {
        head.version = Version::HTTP_10;
    }
    Some(head)
}
