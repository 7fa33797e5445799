//! Checks once per process that a follower could write the archive. Otherwise a wrong key would
//! show only after a failover.

use rq_sync::lock;

use super::{BACKOFF, ServiceState};
use crate::Error;

/// Runs until the store has accepted this process, or the service stops.
pub(super) fn run(shared: &ServiceState) {
    let database = &shared.database;
    // A leader checks the store before it writes, and reports its own errors.
    while !lock(&shared.status).writing {
        let mut delay = BACKOFF.0;
        if database.leadership().is_none() && !database.is_alone() && database.is_ready() {
            let Err(error) = check(shared) else {
                break;
            };
            if lock(&shared.status).access_error.replace(error.to_string()).is_none() {
                tracing::warn!(component = "archive", "cannot access {}: {error}", shared.archive);
            }
            delay = BACKOFF.1;
        }
        if !shared.pause(delay) {
            return;
        }
    }
    let mut status = lock(&shared.status);
    status.access_verified = Some(true);
    status.access_error = None;
}

fn check(shared: &ServiceState) -> Result<(), Error> {
    shared.archive.store.check_local_permission("rq")?;
    shared.check_store()?;
    shared.archive.head()?;
    Ok(())
}
