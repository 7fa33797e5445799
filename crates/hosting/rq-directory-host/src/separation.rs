//! Mounts a Compose project whose volumes are outside its folder.
//!
//! The file system is mounted on the project's data directory, and the folder is a bind mount of a part of it. Another
//! process makes that bind mount, because the file server must not look up a path in its own file system.

use std::{
    path::{Path, PathBuf},
    process::{ExitCode, Stdio},
};

use rq_compose::{DATA_SUBDIRECTORY, DataLayout, Deployment};
use rq_directory::{FOLDER, MountTarget};
use rq_supervisor::{
    Error, ErrorKind, cache,
    command::this_program,
    mounting::{self, StaleMounts},
};
use rustix::process::{Signal, set_parent_process_death_signal};

use crate::mount_point::MountPoint;

/// The first argument of the process that binds the folder. The data directory and the folder follow.
pub(crate) const ROLE: &str = "--mount-folder";

/// Chooses and prepares the mount point for a stored deployment, or for a directory that has none.
pub(crate) fn target(
    name: &str,
    folder: PathBuf,
    document: Option<&[u8]>,
) -> Result<MountTarget, Error> {
    // The keeper reports a deployment that cannot be read.
    let deployment = document.and_then(|document| Deployment::decode(document).ok());
    if deployment.is_none_or(|deployment| deployment.layout == DataLayout::InFolder) {
        return Ok(MountTarget { path: folder, separated: None });
    }
    if !mounting::is_privileged() {
        return Err(Error::new(ErrorKind::Refused, "a Compose project needs root; use sudo"));
    }
    let path = rq_compose::data_directory(name);
    let parent = path.parent().unwrap_or(&path);
    cache::create_private(parent).map_err(|error| Error::file("create", parent, error))?;
    mounting::uncover(&path, StaleMounts::Remove)?;
    let mount_point = MountPoint::open(path)?;
    mount_point.prepare()?;
    // Not every file system has immutable directories.
    drop(mount_point.protect());
    Ok(MountTarget { path: mount_point.path, separated: Some(DATA_SUBDIRECTORY) })
}

/// Starts the process that binds the folder, and returns its ID.
pub(crate) fn start_binding(data: &Path, folder: &Path) -> std::io::Result<u32> {
    Ok(this_program(ROLE).args([data, folder]).stdin(Stdio::null()).spawn()?.id())
}

/// Binds the folder.
pub(crate) fn run(data: &Path, folder: &Path) -> ExitCode {
    set_parent_process_death_signal(Some(Signal::KILL)).ok();
    let Err(error) = rustix::mount::mount_bind(data.join(FOLDER), folder) else {
        return ExitCode::SUCCESS;
    };
    rq_terminal::terminal::warn(&format!("cannot mount {}: {error}", folder.display()));
    ExitCode::FAILURE
}
