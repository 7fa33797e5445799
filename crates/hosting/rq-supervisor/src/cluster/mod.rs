//! The requests of mounts and of the hosts of directories to their cluster.

pub mod connections;
pub mod operations;
pub mod renewals;

use std::{io, time::Duration};

use rq_client::TimeLimits;

use crate::Error;

/// A random ID for a host or a commit.
pub fn random_id() -> Result<u64, Error> {
    Ok(getrandom::u64().map_err(|error| io::Error::other(error.to_string()))?)
}

/// The time limits of a host's requests. Only that of a connection attempt is the operator's.
pub fn time_limits(connect: Duration) -> TimeLimits {
    TimeLimits { connect, silence: Duration::from_secs(10), total: None }
}
