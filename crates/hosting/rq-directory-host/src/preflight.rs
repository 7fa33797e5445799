//! Checks the options and this machine, before the host competes for the lease.

use std::path::PathBuf;

use nix::unistd::Uid;
use rq_client::Client;
use rq_mount_protocol::{Departure, directory::LeaseAction};
use rq_supervisor::{
    Error, ErrorKind, address,
    cache::CacheDirectory,
    checks,
    cluster::operations,
    command::Account,
    mounting::{self, StaleMounts},
};

use crate::{HostOptions, mount_point, project};

/// Runs the checks that precede [`run_host`](crate::run_host), without changing anything on this host or in the cluster.
///
/// # Errors
/// The host would not start.
pub async fn check_host(options: &HostOptions) -> Result<(), Error> {
    // A running host is reported last, so that new settings for that host get all other checks.
    let availability =
        match check_options(options, StaleMounts::Keep).and_then(|(_, cache)| cache.check()) {
            Err(error) if error.kind != ErrorKind::InUse => return Err(error),
            availability => availability,
        };
    address::check_interfaces(&options.command.addresses)?;
    if options.is_compose {
        rq_compose::Docker::connect().map_err(project::error)?;
    }
    // The leader ignores the departure of a host that it does not know.
    let client = Client::new(options.connection.clone())?;
    operations::send(&client, Some(&options.name), LeaseAction::Leave(Departure::default()))
        .await?;
    availability
}

/// Checks now what a standby would otherwise find out at a failover. Returns the mount point and the cache.
pub(crate) fn check_options(
    options: &HostOptions,
    stale: StaleMounts,
) -> Result<(PathBuf, CacheDirectory), Error> {
    operations::directory_path(&options.name)?;
    checks::check_lease(options.lease)?;
    address::check_options(&options.command.addresses, options.lease)?;
    let runner = options.command.run_as.as_deref().map(Account::find).transpose()?;
    if !Uid::effective().is_root() && runner.is_some_and(|it| it.user != Uid::effective()) {
        let message = "--run-as needs root for another user; run rqctl as that user instead";
        return Err(Error::new(ErrorKind::Usage, message));
    }
    let directory = checks::resolve(&options.directory)?;
    if directory.to_str().is_none() {
        return Err(Error::new(ErrorKind::Usage, "the path of the directory must be valid UTF-8"));
    }
    let mut cache = CacheDirectory(checks::cache_path(options.cache.clone(), &directory)?);
    if options.command.is_maintenance {
        cache.0.push("rq-exec");
    }
    if let Some(program) = options.command.words.first()
        && !checks::resolve(program.as_ref()).is_ok_and(|it| it.starts_with(&directory))
    {
        checks::check_program(program)?;
    }
    checks::check_fuse()?;
    mounting::check_privilege(&directory, options.allow_other)?;
    let is_uncovered = mounting::uncover(&directory, stale).map_err(|error| match error.kind {
        ErrorKind::InUse if options.command.is_maintenance => {
            let (path, name) = (directory.display(), &options.name);
            Error::new(
                error.kind,
                format!("{path} is in use; stop the application first with rqctl app stop {name}"),
            )
        }
        _ => error,
    })?;
    if is_uncovered {
        mount_point::check(&directory)?;
    }
    Ok((directory, cache))
}
