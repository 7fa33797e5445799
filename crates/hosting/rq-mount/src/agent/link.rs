//! Sends requests to the node that the renewer has chosen.

use std::{
    io::{self, BufReader, Seek as _, Write as _},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use rq_client::{Client, Host, Response};
use rq_mount_protocol::{
    Action, CALL_PATH, Departure, Message as _, MountCall, Origin, Outcome, PAGES_PATH, POLL_TIME,
    PageStreamReader, PagesRequest, Position, READ_LEASE, RENEWAL_INTERVAL,
};
use rq_sqlite::Sums;
use rq_supervisor::{
    Error, ErrorKind,
    cluster::{
        connections::{Connections, repeatable},
        operations::mount_outcome,
    },
};
use tempfile::SpooledTempFile;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

use super::shared::Shared;

/// A larger response with pages is kept in a temporary file in the cache.
const MEMORY_BYTES_MAX: usize = 1 << 20;
/// How long a node may take to collect pages. A node that has failed is left much sooner, by the renewer.
const POLL_TIMEOUT: Duration = Duration::from_secs(30);
const COMPARISON_TIMEOUT: Duration = Duration::from_secs(3600);
/// How long a download from a node that the renewer has left may stall. SQLite retries a read for only ten seconds.
const DOWNLOAD_STALL: Duration = Duration::from_secs(2);
/// A request whose response is this late is sent again on a new connection. A load balancer may have given the request to
/// a node that is frozen, while the renewals succeed on others.
pub(super) const OVERDUE: Duration = Duration::from_secs(2);

/// The connections of one thread to the cluster.
pub(super) struct Link {
    pub(super) shared: Arc<Shared>,
    pub(super) connections: Arc<Connections>,
}

/// A complete response with pages. It is downloaded before it is applied, so that the network never holds a local lock.
pub(super) struct Download(SpooledTempFile);

impl Download {
    pub(super) fn read(&mut self) -> io::Result<PageStreamReader<impl io::Read>> {
        self.0.rewind()?;
        PageStreamReader::new(BufReader::with_capacity(64 << 10, &mut self.0))
    }
}

impl Link {
    pub(super) fn new(shared: &Arc<Shared>) -> Result<Arc<Self>, Error> {
        crate::cache::Cache(shared.config.cache.clone()).directory().remember_addresses();
        let options = shared.config.connection.clone().into_options()?;
        let connections =
            Arc::new(Connections::new(options, shared.config.password_source.clone())?);
        Ok(Arc::new(Self { shared: Arc::clone(shared), connections }))
    }

    /// Encodes a call at the current position.
    pub(super) fn encode(&self, action: Action) -> Bytes {
        MountCall { origin: self.shared.origin(), action: Some(action) }.encode_to_vec().into()
    }

    /// Makes one attempt to send an encoded call, whose response should take no longer than `expected`.
    pub(super) async fn call(
        &self,
        body: Bytes,
        expected: Duration,
        timeout: Duration,
    ) -> Result<Outcome, Error> {
        outcome(self.post_to_current(CALL_PATH, body, sleep(expected), timeout).await?).await
    }

    /// A request for the pages that have changed since `position`, or that differ from `checksums`.
    pub(super) fn pages_request(
        &self,
        position: Position,
        checksums: Option<&Sums>,
    ) -> PagesRequest {
        let origin = Origin { position, ..self.shared.origin() };
        let checksums =
            checksums.map(|it| it.pages.iter().flat_map(|sum| sum.to_le_bytes()).collect());
        PagesRequest {
            origin,
            min_index: self.shared.state().needed_index,
            checksums,
            waits: false,
        }
    }

    /// Makes one attempt to download pages; `None` if the node needs the checksums.
    pub(super) async fn fetch(&self, request: PagesRequest) -> Result<Option<Download>, Error> {
        let timeout = if request.checksums.is_some() { COMPARISON_TIMEOUT } else { POLL_TIMEOUT };
        let due = self.until_pages_are_due(&request);
        let mut response =
            self.post_to_current(PAGES_PATH, request.encode_to_vec().into(), due, timeout).await?;
        let cache = &self.shared.config.cache;
        let mut file = None;
        while let Some(chunk) = self.next_chunk(&mut response).await? {
            file.get_or_insert_with(|| SpooledTempFile::new_in(MEMORY_BYTES_MAX, cache))
                .write_all(&chunk)
                .map_err(|error| Error::file("download pages into the cache", cache, error))?;
        }
        Ok(file.map(Download))
    }

    /// Waits until a node should have responded. A comparison reads the whole database, and is never sent twice.
    async fn until_pages_are_due(&self, request: &PagesRequest) {
        if request.checksums.is_some() {
            return std::future::pending().await;
        }
        let end = Instant::now() + POLL_TIME;
        while request.waits && Instant::now() < end && !self.shared.state().is_behind() {
            sleep(RENEWAL_INTERVAL).await;
        }
    }

    /// Reads a part of a body. Gives up if the body stalls after the renewer has moved to another node. A download that
    /// makes progress continues, because the renewer also leaves a healthy node for the leader.
    async fn next_chunk(&self, response: &mut Response) -> Result<Option<Bytes>, Error> {
        let host = response.host().clone();
        let mut hosts = self.shared.host.subscribe();
        let stall = async {
            sleep(DOWNLOAD_STALL).await;
            drop(hosts.wait_for(|current| current.as_ref().is_some_and(|it| *it != host)).await);
        };
        tokio::select! {
            biased;
            chunk = response.chunk() => Ok(chunk?),
            () = stall => Err(Error::new(ErrorKind::Unreachable, format!("{host} stopped sending pages"))),
        }
    }

    /// Posts to the current node, and gives up when the renewer moves to another.
    async fn post_to_current(
        &self,
        path: &str,
        body: Bytes,
        due: impl Future<Output = ()>,
        timeout: Duration,
    ) -> Result<Response, Error> {
        let mut hosts = self.shared.host.subscribe();
        let host = hosts
            .borrow_and_update()
            .clone()
            .unwrap_or_else(|| self.connections.configured_hosts()[0].clone());
        let repetition = async {
            due.await;
            sleep(OVERDUE).await;
            Box::pin(self.repeat(&host, path, &body)).await
        };
        tokio::select! {
            biased;
            response = self.connections.post(&host, path, body.clone(), timeout) => response,
            response = repetition => Ok(response),
            _ = hosts.changed() => Err(Error::new(ErrorKind::Unreachable, format!("{host} did not respond"))),
        }
    }

    /// Sends a request on new connections, at growing intervals, until it succeeds.
    async fn repeat(&self, host: &Host, path: &str, body: &Bytes) -> Response {
        let mut interval = OVERDUE;
        loop {
            let end = Instant::now() + interval;
            self.connections.reset(host);
            if let Ok(Ok(response)) =
                timeout_at(end, self.connections.post(host, path, body.clone(), interval)).await
            {
                return response;
            }
            sleep_until(end).await;
            interval *= 2;
        }
    }
}

async fn outcome(mut response: Response) -> Result<Outcome, Error> {
    let body = response.bytes().await?;
    mount_outcome(response.host(), &body)
}

/// Checks that the cluster has a leader, supports mounts, and accepts the credentials. The leader ignores these calls
/// from a mount that it does not know, and the second needs the permission to write.
pub(crate) async fn check_cluster(client: &Client, only_reads: bool) -> Result<(), Error> {
    let action = if only_reads { Action::Confirm(()) } else { Action::Unlock(()) };
    let call = MountCall { origin: Origin::default(), action: Some(action) };
    let request = repeatable(CALL_PATH, call.encode_to_vec().into(), POLL_TIMEOUT);
    match outcome(client.send(request).await?.accept().await?).await? {
        Outcome::Rejected(rejection) => Err(Error::new(ErrorKind::Incompatible, rejection.message)),
        _ => Ok(()),
    }
}

/// Removes a mount that could not start from the cluster's status. If this fails, the leader soon forgets the mount.
pub(crate) async fn leave(connection: rq_client::Options, mount: u64, departure: Departure) {
    let Ok(client) = Client::new(connection) else { return };
    let origin = Origin { mount, ..Origin::default() };
    let call = MountCall { origin, action: Some(Action::Leave(departure)) };
    let request = repeatable(CALL_PATH, call.encode_to_vec().into(), READ_LEASE);
    drop(tokio::time::timeout(READ_LEASE, Box::pin(client.send(request))).await);
}
