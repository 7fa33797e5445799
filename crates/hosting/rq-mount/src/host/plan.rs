//! Checks the options and the host, before anything is fetched or mounted.

use std::{
    env,
    path::{Path, PathBuf},
};

use nix::unistd::{Gid, Uid};
use rq_mount_protocol::rehearsal::{CACHE_VARIABLE, Mark, OPEN_MARKER_VARIABLE};
use rq_supervisor::{
    Error, address,
    checks::{cache_path, check_fuse, check_lease, check_program, resolve, usage},
    cluster::random_id,
    command::Account,
    lines,
    mounting::{self, StaleMounts},
    procfs,
};

use super::mount_points;
use crate::{Options, cache::Cache, channel::AgentConfig, files::FileSettings};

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
        if let Some(lease) = options.exclusive {
            check_lease(lease)?;
            address::check_options(&options.command.addresses, lease)?;
        }
        let directory = resolve(&options.directory)?;
        let rehearsal_cache = env::var_os(CACHE_VARIABLE).map(PathBuf::from);
        let cache = cache_path(rehearsal_cache.or(options.cache.clone()), &directory)?;
        let bind = options.bind.as_deref().map(|path| bind_path(path, &directory)).transpose()?;
        let agent = AgentConfig {
            connection: options.connection.clone().into(),
            password_source: options.password_source.clone(),
            mount: random_id()?,
            database: directory.join(&options.name),
            cache: cache.clone(),
            read_only: options.read_only,
            stale_reads: options.stale_reads,
            has_command: !options.command.words.is_empty(),
            exclusive: options.exclusive,
            cluster: None,
        };
        lines::encode(&(&agent, &bind))
            .map_err(|_| usage("the paths of a mount must be valid UTF-8"))?;
        if let Some(program) = options.command.words.first() {
            check_program(program)?;
        }
        check_fuse()?;
        bind.as_deref().map(|path| mount_points::check_bind(path, stale)).transpose()?;
        if mounting::uncover(&directory, stale)? {
            mount_points::check_empty(&directory, &files.name)?;
            mounting::check_access(&directory)?;
        }
        Ok(Self { directory, bind, cache: Cache(cache), files, agent })
    }

    /// Records the ID of the cluster, which the agent has learned.
    pub(super) fn set_cluster(&mut self, cluster: String) {
        self.files.refused_marks = vec![Mark::of_cluster(&cluster)];
        // A mount that a rehearsal has started shows the copy.
        if procfs::rehearsal_mark(std::process::id()).is_none() {
            self.files.refused_marks.push(Mark::ANY_CLUSTER);
        }
        self.agent.cluster = Some(cluster);
    }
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
        refused_marks: Vec::new(),
        open_marker: env::var_os(OPEN_MARKER_VARIABLE).map(PathBuf::from),
    })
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
