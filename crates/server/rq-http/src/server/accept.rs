//! Accepts connections, and rejects them with 503 when the connection limit or the open-file limit is reached.

use std::{
    io,
    os::unix::net::UnixDatagram,
    sync::Arc,
    time::{Duration, Instant},
};

use rq_resolver::Listener;
use rustix::io::Errno;
use tokio::{net::TcpStream, sync::watch};

use crate::server::{activity::ConnectionMonitor, connection, service::Service};

/// The length of the kernel's queue of connections that are not accepted yet. Further clients wait or are refused.
pub(super) const BACKLOG: i32 = 4096;

/// How many unsent bytes the kernel takes for one client. Its default of several megabytes would count against a
/// container's memory, and would hide a slow client's progress from `delivery`.
#[cfg(target_os = "linux")]
const UNSENT_BYTES_MAX: u32 = 128 << 10;

/// How long accepting pauses after an error that is not specific to one connection.
const ERROR_PAUSE: Duration = Duration::from_millis(100);

/// The minimum time between two warnings about rejected connections.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// The state of the accept loop.
struct Acceptor {
    listener: Listener,
    service: Arc<Service>,
    monitor: Arc<ConnectionMonitor>,
    /// A descriptor that is released when the process has no others left. Without it a client could not even be accepted
    /// to be told so, and would hang in the backlog.
    spare: Option<UnixDatagram>,
    warned_at: Option<Instant>,
}

/// Accepts connections until `stopped` becomes true. No error ends the loop.
pub(super) async fn accept(
    listener: Listener,
    service: Arc<Service>,
    monitor: Arc<ConnectionMonitor>,
    mut stopped: watch::Receiver<bool>,
) {
    let mut acceptor = Acceptor { listener, service, monitor, spare: None, warned_at: None };
    acceptor.reserve_spare();
    loop {
        let accepted = tokio::select! {
            accepted = acceptor.listener.accept() => accepted,
            _ = stopped.wait_for(|stopped| *stopped) => break,
        };
        match accepted {
            Ok((socket, _peer)) => acceptor.admit(socket),
            Err(error) if is_connection_error(&error) => {}
            Err(error) if is_out_of_files(&error) && acceptor.spare.is_some() => {
                acceptor.spare = None;
            }
            Err(error) => {
                acceptor.warn(&format!("cannot accept connections: {error}"));
                tokio::time::sleep(ERROR_PAUSE).await;
            }
        }
    }
    // Clients in the backlog may have sent a request, which closing the port would discard.
    for _ in 0..BACKLOG {
        let Ok(socket) = accept_queued(&acceptor.listener) else { return };
        acceptor.admit(socket);
    }
}

/// Takes a connection from the backlog without waiting. Tokio's `accept` misses those that its reactor has not seen yet.
fn accept_queued(listener: &Listener) -> io::Result<TcpStream> {
    let (socket, _peer) = socket2::SockRef::from(listener.socket()).accept()?;
    socket.set_nonblocking(true)?;
    TcpStream::from_std(socket.into())
}

impl Acceptor {
    /// Serves a connection on a new task, or rejects it.
    fn admit(&mut self, socket: TcpStream) {
        self.service.metrics.connections.increment();
        // Responses are written whole, so waiting for more data would only delay them. A failure is harmless.
        drop(socket.set_nodelay(true));
        #[cfg(target_os = "linux")]
        drop(socket2::SockRef::from(&socket).set_tcp_notsent_lowat(UNSENT_BYTES_MAX));

        let (limit, is_tls) =
            (self.service.limits().connections_max, self.service.options.tls.is_some());
        if !self.reserve_spare() {
            self.service.metrics.connections_refused.increment();
            connection::refuse_now(socket, is_tls);
            self.reserve_spare();
            self.warn("rejecting connections: the open-file limit is reached; raise it with ulimit -n or LimitNOFILE");
            return;
        }
        if let Some(tracked) = self.monitor.admit(limit) {
            let address = socket.peer_addr().ok();
            let serve = connection::serve(socket, Arc::clone(&self.service), tracked);
            drop(tokio::spawn(rq_node::with_client_address(address, serve)));
            return;
        }
        self.service.metrics.connections_refused.increment();
        // A rejected connection stays open until its client has read the response, so their number is limited too.
        let lingering_max = (limit / 8).clamp(16, 256);
        match self.monitor.admit(limit.saturating_add(lingering_max)) {
            Some(tracked) => drop(tokio::spawn(connection::refuse(socket, is_tls, tracked))),
            None => connection::refuse_now(socket, is_tls),
        }
        self.warn(&format!(
            "rejecting connections: the limit of {limit} is reached; see -limit-connections and the open-file limit"
        ));
    }

    /// Opens the spare descriptor if it was released. Returns false if the process has none left.
    fn reserve_spare(&mut self) -> bool {
        if self.spare.is_none() {
            self.spare = UnixDatagram::unbound().ok();
        }
        self.spare.is_some()
    }

    /// Logs a warning, at most once per [`WARNING_INTERVAL`].
    fn warn(&mut self, message: &str) {
        if self.warned_at.is_none_or(|at| at.elapsed() >= WARNING_INTERVAL) {
            self.warned_at = Some(Instant::now());
            tracing::warn!("{message}");
        }
    }
}

/// Whether an error of `accept` concerns a single connection, not the listener.
fn is_connection_error(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::ConnectionAborted
            | io::ErrorKind::ConnectionReset
            | io::ErrorKind::ConnectionRefused
            | io::ErrorKind::Interrupted
    )
}

fn is_out_of_files(error: &io::Error) -> bool {
    matches!(Errno::from_io_error(error), Some(Errno::MFILE | Errno::NFILE))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_queued_connection_is_accepted_before_the_reactor_has_run() {
        let listener = Listener::from(tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap());
        let _client = std::net::TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        // Sleeping blocks the only thread of the runtime, and so its reactor.
        let is_accepted = (0..10_000).any(|_| {
            std::thread::sleep(Duration::from_millis(1));
            accept_queued(&listener).is_ok()
        });
        assert!(is_accepted);
        assert_eq!(accept_queued(&listener).unwrap_err().kind(), io::ErrorKind::WouldBlock);
    }
}
