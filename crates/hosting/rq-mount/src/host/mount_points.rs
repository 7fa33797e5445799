//! Mounts and unmounts the directory and the bound files.

use std::{
    fs, io,
    os::fd::AsRawFd as _,
    path::{Path, PathBuf},
};

use rq_supervisor::{
    Error, ErrorKind,
    mounting::{StaleMounts, detach, is_privileged, mount_failure, uncover},
    procfs,
};
use rustix::mount::mount_bind;
use tokio::sync::mpsc::Sender;

use super::{
    placeholder::{self, BIND_NOTICE, MOUNT_NOTICE, is_placeholder},
    plan::Plan,
};
use crate::{channel::Report, files::FileServer};

/// The suffixes of the three files. The database is bound last and unbound first, so that it is never there alone.
const SUFFIXES: [&str; 3] = ["-wal", "-shm", ""];

/// What is mounted. Dropping this unmounts it.
pub(super) struct MountPoints {
    /// The mounted paths, in the order of mounting.
    paths: Vec<PathBuf>,
}

impl MountPoints {
    /// A path at which the mount no longer appears, because it was unmounted or its directory was renamed.
    pub(super) fn find_missing(&self) -> Option<&PathBuf> {
        // The table may skip a line while it changes.
        self.paths.iter().find(|path| (0..3).all(|_| procfs::mount_at(path).is_none()))
    }
}

impl Drop for MountPoints {
    fn drop(&mut self) {
        let device = self.paths.first().and_then(|path| procfs::mount_at(path)).map(|it| it.device);
        // This also finds the bound files of a renamed directory.
        let files = procfs::mounts("self").into_iter().filter(|it| {
            self.paths.len() > 1 && Some(&it.device) == device.as_ref() && it.root != Path::new("/")
        });
        for path in self.paths.iter().rev().cloned().chain(files.map(|it| it.point)) {
            // After a failure, the next mount cleans up.
            if procfs::mount_at(&path).is_some() && detach(&path).is_ok() && is_empty_file(&path) {
                drop(fs::remove_file(path));
            }
        }
    }
}

/// Checks that mounting the database `name` on this directory hides nothing.
pub(super) fn check_empty(directory: &Path, name: &str) -> Result<(), Error> {
    let database = directory.join(name);
    let own_files = SUFFIXES.map(|suffix| companion(&database, suffix));
    let may_hide = |path: &PathBuf| {
        is_placeholder(path)
            || is_leftover_index(path, &database)
            || (own_files.contains(path) && is_empty_file(path))
    };
    match fs::read_dir(directory).map(|mut entries| {
        entries.find(|entry| !entry.as_ref().is_ok_and(|it| may_hide(&it.path())))
    }) {
        Ok(Some(_)) => {
            let message = format!(
                "{} is not empty, and the mount would hide its files. Mount on an empty directory, before the \
                 application starts; --bind puts the database beside other files",
                directory.display()
            );
            Err(Error::new(ErrorKind::Refused, message))
        }
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(Error::file("use the mount point", directory, error))
        }
        _ => Ok(()),
    }
}

pub(super) fn mount(
    plan: &Plan,
    page_size: u32,
    reports: &Sender<Report>,
) -> Result<(FileServer, MountPoints), Error> {
    // The application may have created a database during a long download.
    check_empty(&plan.directory, &plan.files.name)?;
    fs::create_dir_all(&plan.directory)
        .map_err(|error| Error::file("create the mount point", &plan.directory, error))?;
    let covered = fs::File::open(&plan.directory)
        .map_err(|error| Error::file("use the mount point", &plan.directory, error))?;
    let mut points = MountPoints { paths: Vec::new() };
    let server = FileServer::mount(
        &plan.directory,
        &plan.cache,
        page_size,
        plan.files.clone(),
        reports.clone(),
    )
    .map_err(|error| mount_failure(&plan.directory, error.to_string().trim()))?;
    points.paths.push(plan.directory.clone());
    // The placeholder is written beneath the mount, so a script that waits for a first mount never finds it.
    let beneath =
        PathBuf::from(format!("/proc/self/fd/{}/{}", covered.as_raw_fd(), plan.files.name));
    if let Err(error) = placeholder::create(&beneath, MOUNT_NOTICE)
        && !is_placeholder(&beneath)
        && error.kind() != io::ErrorKind::ReadOnlyFilesystem
    {
        let message = format!(
            "cannot write a placeholder beneath {}: {error}. Ensure that the application cannot create a local \
             database there while nothing is mounted",
            plan.agent.database.display()
        );
        drop(reports.try_send(Report::warning("placeholder", message)));
    }
    if let Some(path) = &plan.bind {
        check_bind(path, StaleMounts::Remove)?;
        for suffix in SUFFIXES {
            let target = companion(path, suffix);
            bind(&companion(&plan.agent.database, suffix), &target, suffix.is_empty())
                .map_err(|error| Error::file("bind", &target, error))?;
            points.paths.push(target);
        }
    }
    Ok((server, points))
}

fn bind(source: &Path, target: &Path, is_database: bool) -> io::Result<()> {
    let file = if is_database {
        placeholder::create(target, BIND_NOTICE)?
    } else {
        placeholder::create_file(target, "")?
    };
    // The directory belongs to the application, which could replace the name with a link meanwhile.
    Ok(mount_bind(source, format!("/proc/self/fd/{}", file.as_raw_fd()))?)
}

/// Checks that the database can be bound at this path without hiding anything.
pub(super) fn check_bind(path: &Path, stale: StaleMounts) -> Result<(), Error> {
    if !is_privileged() {
        let message = "--bind needs the capability CAP_SYS_ADMIN: run the mount as root, and the application with --run-as";
        return Err(Error::new(ErrorKind::Local, message));
    }
    if !path.parent().is_some_and(Path::is_dir) {
        return Err(Error::file("bind", path, "its directory does not exist; create it first"));
    }
    for file in ["", "-wal", "-shm", "-journal"].map(|suffix| companion(path, suffix)) {
        if !uncover(&file, stale)? {
            continue;
        }
        let Ok(metadata) = fs::symlink_metadata(&file) else { continue };
        let message = if !metadata.is_file() && !is_placeholder(&file) {
            format!(
                "{} is a link or a directory; --bind needs a path for the database file",
                file.display()
            )
        } else if metadata.len() > 0 && !is_placeholder(&file) && !is_leftover_index(&file, path) {
            format!(
                "{} exists, and --bind never hides a database. Stop the application. If the cluster does not have this \
                 data yet, load it with rqctl load, which replaces the cluster's database. Then move {} and its -wal, \
                 -shm and -journal files away",
                file.display(),
                path.display()
            )
        } else {
            continue;
        };
        return Err(Error::new(ErrorKind::Refused, message));
    }
    Ok(())
}

/// Whether a file is a WAL index beside a placeholder. SQLite creates one if the mount ends while a connection is
/// opening, even the agent's connection. A WAL index holds no data.
fn is_leftover_index(file: &Path, database: &Path) -> bool {
    file == companion(database, "-shm") && file.is_file() && is_placeholder(database)
}

fn is_empty_file(path: &Path) -> bool {
    fs::symlink_metadata(path).is_ok_and(|it| it.is_file() && it.len() == 0)
}

fn companion(database: &Path, suffix: &str) -> PathBuf {
    let mut name = database.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}
