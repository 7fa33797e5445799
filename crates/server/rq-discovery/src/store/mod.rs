//! Reads and compare-and-swaps a single key in Consul or etcd.

mod consul;
mod etcd;
mod http;

use thiserror::Error;

pub(crate) use self::etcd::UNUSED_KEYS as ETCD_UNUSED_KEYS;
use crate::config::ConfigError;

/// One key in a store.
#[derive(Debug)]
pub(crate) enum Store {
    Consul(consul::Consul),
    Etcd(etcd::Etcd),
}

/// The value and version of a key.
#[derive(Clone, Debug)]
pub(crate) struct Entry {
    pub(crate) value: Vec<u8>,
    /// Changes with each write; never 0.
    pub(crate) version: u64,
}

/// Why a request to the store failed.
#[derive(Debug, Error)]
pub(crate) enum Error {
    #[error("{}", rq_outbound::describe(.0))]
    Unreachable(#[from] reqwest::Error),
    #[error("{status}: {text}")]
    Refused { status: reqwest::StatusCode, text: String },
    #[error("invalid response")]
    InvalidResponse,
    #[error(
        "etcd has no JSON gateway at this endpoint (404); set enable-grpc-gateway: true in etcd's configuration file, and list etcd's members instead of a gRPC proxy"
    )]
    NoGateway,
    #[error(
        "etcd's JSON gateway rejects a client certificate that has a common name (CN) while authentication is enabled; use a certificate without one, and set \"username\" and \"password\""
    )]
    CommonName,
    #[error("the token file {path} cannot be read: {source}")]
    TokenFile { path: String, source: std::io::Error },
}

impl Store {
    pub(crate) fn consul(
        keys: consul::Keys,
        prefix: &str,
        variable: impl Fn(&str) -> Option<String>,
    ) -> Result<Self, ConfigError> {
        consul::Consul::new(keys, format!("{prefix}/leader"), variable).map(Self::Consul)
    }

    pub(crate) fn etcd(keys: etcd::Keys, prefix: &str) -> Result<Self, ConfigError> {
        etcd::Etcd::new(keys, format!("/{prefix}/leader")).map(Self::Etcd)
    }

    /// The value of `-disco-mode` that selects this store.
    pub(crate) fn mode(&self) -> &'static str {
        match self {
            Self::Consul(_) => "consul-kv",
            Self::Etcd(_) => "etcd-kv",
        }
    }

    pub(crate) fn key(&self) -> &str {
        match self {
            Self::Consul(consul) => consul.key(),
            Self::Etcd(etcd) => etcd.key(),
        }
    }

    pub(crate) async fn read(&self) -> Result<Option<Entry>, Error> {
        match self {
            Self::Consul(consul) => consul.read().await,
            Self::Etcd(etcd) => etcd.read().await,
        }
    }

    /// Writes the key if it still has this version (0: if it does not exist). Returns whether it was written.
    pub(crate) async fn write(&self, value: &str, version: u64) -> Result<bool, Error> {
        match self {
            Self::Consul(consul) => consul.write(value, version).await,
            Self::Etcd(etcd) => etcd.write(value, version).await,
        }
    }
}
