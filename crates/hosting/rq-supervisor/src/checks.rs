//! Checks options and resolves paths, before a host contacts its cluster.

use std::{
    env,
    ffi::OsStr,
    fs::{self, File},
    io,
    os::unix::fs::MetadataExt as _,
    path::{Component, Path, PathBuf},
    time::Duration,
};

use nix::unistd::Uid;
use rq_mount_protocol::EXCLUSIVE_LEASES;

use crate::{Error, ErrorKind, cache::COPY};

/// Rejects a duration that the cluster would not grant.
pub fn check_lease(lease: Duration) -> Result<(), Error> {
    if !EXCLUSIVE_LEASES.contains(&lease) {
        return Err(usage(format!(
            "--lease must be between {:?} and {:?}",
            EXCLUSIVE_LEASES.start(),
            EXCLUSIVE_LEASES.end()
        )));
    }
    Ok(())
}

/// Resolves the cache directory of a mount point.
pub fn cache_path(given: Option<PathBuf>, directory: &Path) -> Result<PathBuf, Error> {
    let cache = resolve(&given.map_or_else(|| default_cache(directory), Ok)?)?;
    if cache.starts_with(directory) || directory.starts_with(cache.join(COPY)) {
        return Err(usage(format!(
            "the cache {} is inside the mount point, which would hide it; choose another --cache-dir",
            cache.display()
        )));
    }
    Ok(cache)
}

/// Rejects a program that certainly cannot run. A standby would otherwise find out only at a failover.
pub fn check_program(program: &OsStr) -> Result<(), Error> {
    let may_run = |path: &Path| match fs::metadata(path) {
        Ok(metadata) => metadata.is_file() && metadata.mode() & 0o111 != 0,
        // On a network file system, the user of --run-as may have access that root lacks.
        Err(error) => error.kind() == io::ErrorKind::PermissionDenied && Uid::effective().is_root(),
    };
    let is_found = if program.as_encoded_bytes().contains(&b'/') {
        may_run(Path::new(program))
    } else {
        env::var_os("PATH")
            .is_none_or(|paths| env::split_paths(&paths).any(|it| may_run(&it.join(program))))
    };
    if is_found {
        return Ok(());
    }
    Err(usage(format!(
        "cannot run {}: no such executable file; check its name, its permissions and PATH",
        program.display()
    )))
}

/// Checks that this user can open the FUSE device.
pub fn check_fuse() -> Result<(), Error> {
    let Err(error) = File::options().read(true).write(true).open("/dev/fuse") else {
        return Ok(());
    };
    let advice = match error.kind() {
        io::ErrorKind::PermissionDenied => {
            "run the mount as root, or give this user access to the device"
        }
        _ => "load the kernel module with modprobe fuse",
    };
    let cause =
        format!("{error}; {advice}. A container needs --device /dev/fuse --cap-add SYS_ADMIN");
    Err(Error::file("open", Path::new("/dev/fuse"), cause))
}

/// A directory for this mount point in the user's cache directory.
fn default_cache(directory: &Path) -> Result<PathBuf, Error> {
    let configured = env::var_os("XDG_CACHE_HOME").map(PathBuf::from).filter(|it| it.is_absolute());
    let base = configured.or_else(|| Some(env::home_dir()?.join(".cache")));
    let base = base
        .ok_or_else(|| usage("this user has no home directory for the cache; set --cache-dir"))?;
    Ok(base.join("rq/mounts").join(directory.strip_prefix("/").unwrap_or(directory)))
}

/// The absolute path without links. Its last components need not exist, and may be a stale mount.
pub fn resolve(path: &Path) -> Result<PathBuf, Error> {
    let absolute =
        std::path::absolute(path).map_err(|error| Error::file("resolve", path, error))?;
    let mut resolved = PathBuf::new();
    for component in absolute.components() {
        if component == Component::ParentDir {
            resolved.pop();
            continue;
        }
        resolved.push(component);
        resolved = fs::canonicalize(&resolved).unwrap_or(resolved);
    }
    Ok(resolved)
}

/// An error in the options.
pub fn usage(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::Usage, message)
}
