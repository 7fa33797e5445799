//! Finds the addresses of a cluster's nodes through DNS, Consul or etcd.
//!
//! - [`DnsDiscovery`] looks them up in DNS.
//! - [`LeaderKey`] is a key in Consul or etcd. The leader stores the addresses of all members in it. The first node to write it
//!   founds the cluster.
//!
//! [`DiscoverySource::read`] creates one of them from `-disco-mode`, `-disco-key` and `-disco-config`. The crate knows nothing
//! of Raft: the caller knows the leader, the members, and which nodes are reachable.
//!
//! # Outages
//! Every request has a timeout. A failed one yields no new addresses rather than an error, and the caller retries later. An
//! existing cluster runs and restarts without these services.

mod config;
mod contact;
mod key;
mod names;
mod store;

pub use config::{ConfigError, DiscoverySource, Mode};
pub use key::{KeySnapshot, LeaderKey, LocalNode, Timing};
pub use names::DnsDiscovery;
