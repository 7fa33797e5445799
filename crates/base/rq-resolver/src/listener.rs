//! Listens on this machine's own host name, even while DNS is down.

use std::{fmt, io, net::SocketAddr, time::Duration};

use futures_util::future::BoxFuture;
use tokio::{
    net::{TcpListener, TcpStream},
    time::{sleep, timeout},
};

use crate::names::{lookup, remembered};

/// How long a lookup may take before the remembered address is bound, which another process may need.
const LOOKUP_GRACE: Duration = Duration::from_millis(400);
/// The pause between two lookups while the address is not confirmed.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Listens on one of the addresses of a name.
type Listen = fn(Vec<SocketAddr>) -> io::Result<TcpListener>;

/// A listening socket. If its address is a guess, the socket is replaced when DNS reports another address.
pub struct Listener {
    socket: TcpListener,
    /// Completes once DNS has confirmed the guess, or with the socket that replaces it.
    correction: Option<BoxFuture<'static, Option<TcpListener>>>,
}

impl Listener {
    /// Listens on `host:port`. Waits while the name does not resolve and its remembered address cannot be bound.
    ///
    /// # Errors
    /// The name has never resolved, or the address that DNS reports cannot be bound.
    pub async fn bind(address: &str, listen: Listen) -> io::Result<Self> {
        if remembered(address).is_empty() {
            return listen(lookup(address).await?).map(Self::from);
        }
        let mut is_logged = false;
        loop {
            if let Ok(Ok(addresses)) = timeout(LOOKUP_GRACE, lookup(address)).await {
                return listen(addresses).map(Self::from);
            }
            let guesses = remembered(address);
            match listen(guesses.clone()) {
                Ok(socket) => {
                    let correction = correct(address.to_owned(), socket.local_addr()?, listen);
                    return Ok(Self { socket, correction: Some(Box::pin(correction)) });
                }
                Err(error) if !is_logged => tracing::warn!(
                    component = "dns",
                    "waiting until {address} resolves, because its last known address {guesses:?} cannot be bound: {error}"
                ),
                Err(_) => {}
            }
            is_logged = true;
            if let Ok(addresses) = lookup(address).await {
                return listen(addresses).map(Self::from);
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// Accepts a connection. Dropping the future loses nothing.
    ///
    /// # Errors
    /// As for [`TcpListener::accept`].
    pub async fn accept(&mut self) -> io::Result<(TcpStream, SocketAddr)> {
        if let Some(correction) = &mut self.correction {
            let replacement = tokio::select! {
                replacement = correction => replacement,
                accepted = self.socket.accept() => return accepted,
            };
            self.correction = None;
            if let Some(socket) = replacement {
                self.socket = socket;
            }
        }
        self.socket.accept().await
    }

    /// The current socket.
    pub fn socket(&self) -> &TcpListener {
        &self.socket
    }

    /// The address of the current socket.
    ///
    /// # Errors
    /// As for [`TcpListener::local_addr`].
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        self.socket.local_addr()
    }
}

impl From<TcpListener> for Listener {
    fn from(socket: TcpListener) -> Self {
        Self { socket, correction: None }
    }
}

impl fmt::Debug for Listener {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.socket.fmt(formatter)
    }
}

/// Waits until `address` resolves, and returns a new socket if the guess was wrong.
async fn correct(address: String, guess: SocketAddr, listen: Listen) -> Option<TcpListener> {
    let mut is_logged = false;
    loop {
        if let Ok(addresses) = lookup(&address).await {
            if addresses.iter().any(|current| current.ip() == guess.ip()) {
                return None;
            }
            let change = format!("{address} has moved from {guess} to {addresses:?}");
            match listen(addresses) {
                Ok(socket) => {
                    tracing::info!(component = "dns", "{change}; listening there now");
                    return Some(socket);
                }
                Err(error) if !is_logged => {
                    tracing::warn!(component = "dns", "{change}, which cannot be bound: {error}");
                }
                Err(_) => {}
            }
            is_logged = true;
        }
        sleep(RETRY_INTERVAL).await;
    }
}
