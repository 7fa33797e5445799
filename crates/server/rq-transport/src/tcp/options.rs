//! The operator's options for the internode port.

use std::{sync::Arc, time::Duration};

use rq_security::{ClientTls, ClusterSecret, ServerTls};

/// The settings of internode connections. All nodes of a cluster must agree on TLS and the secret.
#[derive(Clone, Debug)]
pub struct TcpOptions {
    /// TLS in both directions; `None` is plain TCP.
    pub tls: Option<TcpTls>,
    /// The cluster secret that both sides must know. With `None`, peers that have a secret are rejected.
    pub secret: Option<Arc<ClusterSecret>>,
    /// Whether a node with a secret also accepts and calls peers that have none, so that a running cluster can adopt
    /// it. A peer with another secret is still rejected.
    pub is_secret_optional: bool,
    /// The timeout for name resolution, and that for TCP, TLS and the handshake. On all lanes except bulk it is capped at
    /// two seconds or six round trips, whichever is longer.
    pub connect_timeout: Duration,
}

/// The TLS configuration for both directions.
#[derive(Clone, Debug)]
pub struct TcpTls {
    /// For incoming connections.
    pub server: Arc<ServerTls>,
    /// For outgoing connections.
    pub client: Arc<ClientTls>,
}

impl TcpOptions {
    /// Reloads certificate and secret files that have changed.
    pub(super) fn refresh(&self) {
        if let Some(TcpTls { server, client }) = &self.tls {
            server.refresh();
            client.refresh();
        }
        // Getting the keys reloads the file if it has changed.
        if let Some(secret) = &self.secret {
            secret.keys();
        }
    }
}

impl Default for TcpOptions {
    fn default() -> Self {
        Self {
            tls: None,
            secret: None,
            is_secret_optional: false,
            connect_timeout: Duration::from_secs(30),
        }
    }
}
