//! Checks the options and the host, before anything is fetched or mounted.

use std::{
    env,
    ffi::OsStr,
    fs::{self, File},
    io,
    os::unix::fs::MetadataExt as _,
    path::{Component, Path, PathBuf},
    time::Duration,
};

use nix::unistd::{Gid, Uid};
use rq_mount_protocol::EXCLUSIVE_LEASES;

use super::mount_points::{self, StaleMounts};
use crate::{
    Error, ErrorKind, Options,
    cache::Cache,
    channel::{self, AgentConfig},
    command::Account,
    files::FileSettings,
};

/// The validated options, with absolute paths.
pub(super) struct Plan {
    pub(super) directory: PathBuf,
    pub(super) bind: Option<PathBuf>,
    pub(super) cache: Cache,
    pub(super) files: FileSettings,
    pub(super) agent: AgentConfig,
}

impl Plan {
    pub(super) fn new(options: &Options, stale: StaleMounts) -> Result<Self, Error> {
        let files = file_settings(options)?;
        options.exclusive.map(check_lease).transpose()?;
        let directory = resolve(&options.directory)?;
        let cache = cache_path(options.cache.clone(), &directory)?;
        let bind = options.bind.as_deref().map(|path| bind_path(path, &directory)).transpose()?;
        let agent = AgentConfig {
            connection: options.connection.clone().into(),
            password_source: options.password_source.clone(),
            mount: channel::random_id()?,
            database: directory.join(&options.name),
            cache: cache.clone(),
            stale_reads: options.stale_reads,
            exclusive: options.exclusive,
            cluster: None,
        };
        channel::encode(&(&agent, &bind))
            .map_err(|_| usage("the paths of a mount must be valid UTF-8"))?;
        if let Some(program) = options.command.words.first() {
            check_program(program)?;
        }
        check_fuse()?;
        bind.as_deref().map(|path| mount_points::check_bind(path, stale)).transpose()?;
        if mount_points::uncover(&directory, stale)? {
            mount_points::check_empty(&directory, &files.name)?;
            mount_points::check_access(&directory)?;
        }
        Ok(Self { directory, bind, cache: Cache(cache), files, agent })
    }
}

pub(crate) fn check_lease(lease: Duration) -> Result<(), Error> {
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
pub(crate) fn cache_path(given: Option<PathBuf>, directory: &Path) -> Result<PathBuf, Error> {
    let cache = resolve(&given.map_or_else(|| default_cache(directory), Ok)?)?;
    if cache.starts_with(directory) || directory.starts_with(Cache(cache.clone()).copy()) {
        return Err(usage(format!(
            "the cache {} is inside the mount point, which would hide it; choose another --cache-dir",
            cache.display()
        )));
    }
    Ok(cache)
}

fn file_settings(options: &Options) -> Result<FileSettings, Error> {
    let name = &options.name;
    if Path::new(name).file_name().is_none_or(|file| file != name.as_str()) || name.len() > 240 {
        return Err(usage(format!("--name must be a file name such as app.db, not {name:?}")));
    }
    if options.mode & 0o600 != 0o600 || options.mode & !0o666 != 0 {
        return Err(usage(
            "--mode must let the owner read and write, as 600 or 660 do; --read-only forbids writes",
        ));
    }
    let runner = options.command.run_as.as_deref().map(Account::find).transpose()?;
    let owner = options.owner.as_deref().map(Account::find).transpose()?;
    let is_for_other = runner.iter().chain(&owner).any(|account| account.user != Uid::effective());
    if is_for_other && !Uid::effective().is_root() {
        return Err(usage(
            "--owner and --run-as need root for another user; run the mount as that user instead",
        ));
    }
    // Without `allow_other`, the kernel admits only processes with both the user and the group of the mount.
    let changes_group = Uid::effective().is_root()
        && runner.iter().chain(&owner).any(|account| account.group != Gid::effective());
    let owner = owner.or(runner);
    Ok(FileSettings {
        name: name.clone(),
        user: owner.as_ref().map_or_else(Uid::effective, |it| it.user).as_raw(),
        group: owner.as_ref().map_or_else(Gid::effective, |it| it.group).as_raw(),
        mode: options.mode,
        allow_other: options.allow_other || is_for_other || changes_group,
        read_only: options.read_only,
        stale_reads: options.stale_reads,
        is_exclusive: options.exclusive.is_some(),
    })
}

/// Rejects a program that certainly cannot run. A standby would otherwise find out only at a failover.
pub(crate) fn check_program(program: &OsStr) -> Result<(), Error> {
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

pub(crate) fn check_fuse() -> Result<(), Error> {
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

/// Resolves the directory of the path, but not a link at the path itself.
fn bind_path(path: &Path, mount: &Path) -> Result<PathBuf, Error> {
    let path = Path::new(".").join(path);
    match path.parent().map(resolve).transpose()?.zip(path.file_name()) {
        Some((parent, name)) if !parent.join(name).starts_with(mount) => Ok(parent.join(name)),
        _ => Err(usage(
            "--bind needs the path of the application's database file, outside the mount point",
        )),
    }
}

/// The absolute path without links. Its last components need not exist, and may be a stale mount.
pub(crate) fn resolve(path: &Path) -> Result<PathBuf, Error> {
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

fn usage(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::Usage, message)
}
