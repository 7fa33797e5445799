//! Authentication and authorization: TLS certificates, the cluster secret, users and permissions.
//!
//! The crate answers two questions:
//!
//! - *May this peer connect?* [`ServerTls`] builds rustls server configurations from certificate files and reloads them
//!   on rotation. [`ClientTls`] does the same for connections to other nodes, and [`OutboundTls`] serves HTTP clients.
//!   [`ClusterSecret`] lets both sides prove that they know a shared secret.
//! - *May this caller do that?* [`Users`] holds the users of the credentials file and decides
//!   about one [`Access`] at a time.
//!
//! The crate only reads files: it opens no sockets and needs no async runtime. It may be called
//! from any thread. It must never log or display a password, or retain one that it has verified, and never grant access because a file could not be read.

mod credentials;
mod permission;
mod secret;
mod users;

mod tls;

mod error;
mod hash_queue;
mod password;
mod watch;

pub use credentials::Credentials;
pub use error::Error;
pub use password::{generate_password, hash_password, is_stored_password};
pub use permission::{Access, Grants, Permission, Permissions};
pub use secret::{ClusterSecret, PROOF_BYTES, Proof, SecretKey, SecretKeys};
pub use tls::{
    CertificateDetails, CertificateFacts, ClientCertificates, ClientTls, ClientTlsOptions,
    INVALID_AT_PEERS_TIME, OutboundTls, PairFiles, Pem, PresentedChain, ServerCertificates,
    ServerTls, ServerTlsOptions, ServerTrust, TlsCounts, explain, explain_certificate,
    is_ca_certificate,
};
pub use users::{AccessDecision, GrantReport, StoredPassword, Users};
