//! Starts and stops the HTTP server: binds the port, accepts connections.

mod accept;
pub(crate) mod activity;
pub(crate) mod attribution;
pub(crate) mod authorize;
pub(crate) mod body;
pub(crate) mod connection;
pub(crate) mod delivery;
pub(crate) mod error;
pub(crate) mod exchange;
mod failed_logins;
mod host;
mod multiplexing;
mod origin;
pub(crate) mod outgoing;
pub(crate) mod relay;
pub(crate) mod respond;
pub(crate) mod routes;
mod self_wakes;
pub(crate) mod service;
pub(crate) mod stream;
pub(crate) mod target;

use std::{
    io,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicI64, AtomicU64, AtomicUsize},
    },
    time::{Duration, Instant},
};

use jiff::Timestamp;
use rq_api::{duration::GoDuration, metrics::Family, results::MemoryBudget};
use rq_node::CounterMaps;
use rq_resolver::Listener;
use rq_security::ClientCertificates;
use socket2::{Domain, Protocol, SockAddr, Socket, Type};
use thiserror::Error;
use tokio::{net::TcpListener, sync::watch, task::JoinHandle};

use self::{
    accept::{BACKLOG, accept},
    activity::{ConnectionMonitor, ShutdownStage},
    delivery::Deliveries,
    respond::CommonHeaders,
    service::Service,
};
use crate::{
    handlers::{
        changes::{CHANGE_STREAMS_MAX, batches::Batches},
        queue::{Queue, Worker},
    },
    observe::{collect::collect, debug, metrics::Metrics, status, traffic::Traffic},
    options::Options,
    recorder::{self, RunningRecorder},
    slot::NodeSlot,
};

/// How long shutdown waits for the tasks of closed connections to end.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(100);

/// At shutdown, how long clients have to send one more request on an open connection; its response announces the close.
/// Otherwise a request that crosses the close would have an unknown outcome.
const DRAIN_GRACE: Duration = Duration::from_millis(300);

/// How long shutdown waits for the timeout responses of unfinished requests to be sent.
const TIMEOUT_RESPONSE_GRACE: Duration = Duration::from_millis(200);

/// Why the server could not start.
#[derive(Debug, Error)]
pub enum BindError {
    /// The address cannot be listened on.
    #[error("listen tcp {address}: {source}")]
    Listen {
        /// The address as configured.
        address: String,
        /// The operating system's error.
        source: io::Error,
    },
    /// A configured value cannot be sent in a header.
    #[error("{0}")]
    Header(#[from] http::header::InvalidHeaderValue),
}

/// A server that has bound its port but does not accept connections yet.
pub struct Bound {
    listener: Listener,
    local_addr: SocketAddr,
    common_headers: CommonHeaders,
    options: Options,
}

/// A running server. Dropping it does not stop it; see [`Server::stop`].
pub struct Server {
    service: Arc<Service>,
    monitor: Arc<ConnectionMonitor>,
    stop_accepting: watch::Sender<bool>,
    accept_task: JoinHandle<()>,
    monitor_task: JoinHandle<()>,
    delivery_task: JoinHandle<()>,
    queue_task: JoinHandle<()>,
    probe_task: JoinHandle<()>,
}

/// Binds the port. Must be called within a tokio runtime.
///
/// # Errors
/// The address cannot be resolved or listened on; a configured value cannot be sent in a header.
pub async fn bind(options: Options) -> Result<Bound, BindError> {
    let listen = |source| BindError::Listen { address: options.listen.clone(), source };
    let common_headers = CommonHeaders::new(&options)?;
    let listener = listener(&options.listen).await.map_err(listen)?;
    let local_addr = listener.local_addr().map_err(listen)?;
    Ok(Bound { listener, local_addr, common_headers, options })
}

impl Bound {
    /// The address that is actually bound.
    pub fn local_addr(&self) -> SocketAddr {
        self.local_addr
    }

    /// Starts serving. Until the slot is filled, requests that need the node get an error.
    pub fn serve(self, slot: NodeSlot) -> Server {
        let Self { listener, local_addr, common_headers, options } = self;
        log_settings(&options);
        let monitor = ConnectionMonitor::new(&options.limits);
        let metrics = Arc::new(Metrics::default());
        let started_at = Timestamp::now();
        let epoch = u64::try_from(started_at.as_nanosecond()).unwrap_or_default();
        let (queue, worker) = Queue::new(
            options.queue,
            options.limits.queue_bytes_max(),
            epoch,
            slot.clone(),
            Arc::clone(&metrics),
        );
        let response_memory = MemoryBudget::new(options.limits.results_bytes_max);
        let change_memory = MemoryBudget::new(options.limits.results_bytes_max);
        let stall_max = options.limits.stall_max;
        let service = Arc::new(Service {
            result_deliveries: Deliveries::new(Arc::clone(&response_memory), stall_max),
            change_deliveries: Deliveries::new(Arc::clone(&change_memory), stall_max),
            change_batches: Arc::new(Batches::new(change_memory)),
            input_memory: MemoryBudget::new(options.limits.input_bytes_max()),
            idle_http2: tokio::sync::Semaphore::new(options.limits.idle_http2_max()),
            large_buffers: Arc::new(tokio::sync::Semaphore::new(stream::LARGE_BUFFERS_MAX)),
            failed_logins: std::sync::Mutex::default(),
            decoders: tokio::sync::Semaphore::new(options.limits.decoders_max()),
            options,
            common_headers,
            metrics,
            traffic: Traffic::default(),
            slot,
            queue,
            hrana: OnceLock::new(),
            recorder: OnceLock::new(),
            quorum: Arc::default(),
            local_addr,
            started_at,
            started: Instant::now(),
            requests: AtomicUsize::new(0),
            followers: Arc::new(tokio::sync::Semaphore::new(CHANGE_STREAMS_MAX)),
            health_requests: AtomicUsize::new(0),
            last_backup_ms: AtomicI64::new(0),
            streams_unread: AtomicUsize::new(0),
            exports: Arc::new(tokio::sync::Semaphore::new(crate::limits::EXPORTS_MAX)),
            body_bytes: AtomicU64::new(0),
            response_memory,
            monitor: Arc::clone(&monitor),
        });
        let (stop_accepting, stopped) = watch::channel(false);
        Server {
            accept_task: tokio::spawn(accept(
                listener,
                Arc::clone(&service),
                Arc::clone(&monitor),
                stopped,
            )),
            monitor_task: tokio::spawn(Arc::clone(&monitor).run()),
            delivery_task: tokio::spawn(close_stalled_clients(Arc::clone(&service))),
            queue_task: tokio::spawn(Worker::run(worker)),
            probe_task: tokio::spawn(share_status_and_probe(Arc::clone(&service))),
            service,
            monitor,
            stop_accepting,
        }
    }
}

/// Closes the clients that have stopped reading, whenever others need their memory.
async fn close_stalled_clients(service: Arc<Service>) {
    loop {
        tokio::time::sleep(activity::TICK).await;
        let now = Instant::now();
        let closed = service.result_deliveries.check(now) + service.change_deliveries.check(now);
        if closed > 0 {
            tracing::warn!(
                component = "http",
                "closed {closed} of the connections whose clients have read nothing for {}, because others \
                 need the memory of their responses (-limit-all-results-bytes)",
                GoDuration::from(service.limits().stall_max)
            );
        }
    }
}

/// Once the node is open, shares its status with the members. Then contacts them as soon as a request waits for a
/// leader, so that their state is known if the request is refused.
async fn share_status_and_probe(service: Arc<Service>) {
    service.slot.wait_for_node().await;
    let Some(node) = service.slot.get() else { return };
    status::share(&service, node);
    relay::member::accept(&service, node);
    loop {
        node.leader_missed().await;
        service.quorum.status(node, true);
    }
}

impl Server {
    /// The address that is actually bound.
    pub fn local_addr(&self) -> SocketAddr {
        self.service.local_addr
    }

    /// Returns a function that reads the counters of `/debug/vars` and the metrics of `/metrics`. It also works after the
    /// server has stopped.
    pub fn metrics(&self) -> impl Fn() -> (CounterMaps, Vec<Family>) + Send + Sync + use<> {
        let service = Arc::clone(&self.service);
        move || (debug::counters(&service), collect(&service))
    }

    /// Starts the recorder of the node in the slot, with files of at most `limit` bytes; 0 turns it off.
    /// `previous_start_ms` is when the previous process started, if its release had no recorder.
    pub fn start_recorder(
        &self,
        limit: u64,
        previous_start_ms: Option<i64>,
    ) -> Option<RunningRecorder> {
        recorder::start(&self.service, limit, previous_start_ms)
    }

    /// Checks that all is well with the cluster. The members' status is requested with `credentials`.
    ///
    /// # Errors
    /// The most severe problem that `rqctl status` would show.
    pub async fn check_health(
        &self,
        credentials: Option<rq_security::Credentials>,
        timeout: Duration,
    ) -> Result<(), String> {
        status::check_health(&self.service, credentials, timeout).await
    }

    /// How many connections are open.
    pub fn connections(&self) -> usize {
        self.monitor.count()
    }

    /// Stops the server: accepts no more connections, closes each after its current or next request, and drains the
    /// write queue. After `deadline`, remaining requests get 503 and are dropped. The node must still be running.
    ///
    /// Returns whether everything finished before the deadline.
    pub async fn stop(self, deadline: Duration) -> bool {
        self.stop_accepting.send_replace(true);
        self.monitor.advance(ShutdownStage::Draining);
        self.service.queue.drain();
        let Self {
            service,
            monitor,
            accept_task,
            monitor_task,
            delivery_task,
            mut queue_task,
            probe_task,
            ..
        } = self;
        probe_task.abort();
        let graceful = async {
            drop(accept_task.await);
            drop(tokio::time::timeout(DRAIN_GRACE, monitor.all_closed()).await);
            monitor.advance(ShutdownStage::Closing);
            monitor.all_closed().await;
            // Close the queue last, so that requests in progress can still use it.
            service.queue.close();
            drop((&mut queue_task).await);
        };
        let has_drained = tokio::time::timeout(deadline, graceful).await.is_ok();
        if !has_drained {
            service.queue.close();
            monitor.advance(ShutdownStage::Closing);
            // Clients that still wait are told that the outcome is unknown, before their connections close.
            monitor.time_out_all();
            drop(tokio::time::timeout(TIMEOUT_RESPONSE_GRACE, monitor.all_closed()).await);
            monitor.close_all();
            queue_task.abort();
            // Dropping a connection takes no longer than its task takes to be scheduled.
            drop(tokio::time::timeout(CLOSE_TIMEOUT, monitor.all_closed()).await);
        }
        monitor_task.abort();
        delivery_task.abort();
        if let Some(hrana) = service.hrana.get() {
            hrana.close();
        }
        has_drained
    }
}

/// Logs the server's settings, in lines that scripts look for.
fn log_settings(options: &Options) {
    if let Some(tls) = &options.tls {
        let files = tls.options();
        let clients = match &files.clients {
            ClientCertificates::NotAsked => "mutual TLS disabled".to_owned(),
            ClientCertificates::Required { authority, common_name } => {
                let authority =
                    authority.as_ref().map(|path| format!("CA cert {}, ", path.display()));
                let name =
                    common_name.as_ref().map(|name| format!(", required client CN {name:?}"));
                format!(
                    "{}mutual TLS enabled{}",
                    authority.unwrap_or_default(),
                    name.unwrap_or_default()
                )
            }
        };
        tracing::info!(
            "secure HTTPS server enabled with cert {}, key {}, {clients}",
            files.certificate.display(),
            files.key.display()
        );
    }
    let queue = &options.queue;
    tracing::info!(
        "execute queue processing started with capacity {}, batch size {}, timeout {}",
        queue.capacity,
        queue.batch_size,
        GoDuration::from(queue.timeout)
    );
}

/// Listens on the first usable address of a name: IPv4 before IPv6, as in Go. An empty host means all interfaces.
async fn listener(address: &str) -> io::Result<Listener> {
    let Some(port) = address.strip_prefix(':') else {
        let listen = |mut resolved: Vec<SocketAddr>| {
            resolved.sort_by_key(SocketAddr::is_ipv6);
            listen_on_first(resolved)
        };
        return Listener::bind(address, listen).await;
    };
    let port = port.parse().map_err(|_| {
        io::Error::new(io::ErrorKind::InvalidInput, format!("unknown port {port:?}"))
    })?;
    listen_on_first(vec![
        (Ipv6Addr::UNSPECIFIED, port).into(),
        (Ipv4Addr::UNSPECIFIED, port).into(),
    ])
    .map(Listener::from)
}

fn listen_on_first(mut candidates: Vec<SocketAddr>) -> io::Result<TcpListener> {
    candidates.dedup();
    let mut failure = io::Error::new(io::ErrorKind::NotFound, "no such host");
    for candidate in candidates {
        match listen(candidate) {
            Ok(listener) => return Ok(listener),
            Err(error) => failure = error,
        }
    }
    Err(failure)
}

fn listen(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    // A restart must not wait until connections of the previous process have expired.
    socket.set_reuse_address(true)?;
    if address.is_ipv6() && address.ip().is_unspecified() {
        socket.set_only_v6(false)?;
    }
    socket.set_nonblocking(true)?;
    socket.bind(&SockAddr::from(address))?;
    socket.listen(BACKLOG)?;
    TcpListener::from_std(socket.into())
}
