//! Keeps a command from the mounts of the real cluster.
//!
//! With the privilege to mount, they are removed from the command's namespace. In any case, the
//! command gets a mark for which those mounts refuse to open their files.

use std::{
    env, fs, io,
    path::{Path, PathBuf},
    sync::mpsc,
    thread,
    time::Duration,
};

use rq_mount_protocol::{
    mount_table::{MountEntry, parse_mount},
    rehearsal::{Mark, PROBE_ADMITTED, PROBE_REFUSED},
};
use rustix::{
    mount::{
        MountFlags, MountPropagationFlags, UnmountFlags, mount, mount_bind, mount_change, unmount,
    },
    process::{Resource, Rlimit, getrlimit, setrlimit},
    thread::{UnshareFlags, unshare_unsafe},
};

use super::outcome::Confinement;

/// How long a mount may take to identify itself. A frozen mount never responds.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// What a mount is to a rehearsal.
#[derive(Clone, Copy, PartialEq, Eq)]
enum MountKind {
    /// The mount refuses marked processes, or all processes of this user.
    Refusing,
    /// The mount may show the real database, and may not know the mark.
    Unknown,
    OtherCluster,
    /// A directory of `rqctl app`, which may hold the tool and its migrations.
    ApplicationDirectory,
}

/// While this exists, new children of this process inherit the mark.
pub(super) struct MarkedProcess(Rlimit);

impl MarkedProcess {
    fn new(mark: Mark) -> Option<Self> {
        let original = getrlimit(Resource::Locks);
        setrlimit(Resource::Locks, Rlimit { current: Some(mark.0), ..original }).ok()?;
        Some(Self(original))
    }
}

impl Drop for MarkedProcess {
    fn drop(&mut self) {
        setrlimit(Resource::Locks, self.0).ok();
    }
}

pub(super) fn confine(
    confinement: &mut Confinement,
    cluster_id: Option<&str>,
) -> Option<MarkedProcess> {
    let mark = cluster_id.map_or(Mark::ANY_CLUSTER, Mark::of_cluster);
    let marked = MarkedProcess::new(mark);
    let table = fs::read("/proc/self/mountinfo").unwrap_or_default();
    let mounts: Vec<_> = String::from_utf8_lossy(&table).lines().filter_map(parse_mount).collect();
    let mut targets = Vec::new();
    for entry in &mounts {
        // A bound file is identified through the directory of its mount.
        let directory = mounts.iter().find(|other| other.device == entry.device && is_whole(other));
        let kind = match directory {
            Some(directory) => identify_in_time(directory.point.clone(), mark),
            None => MountKind::Unknown,
        };
        match kind {
            MountKind::Refusing | MountKind::Unknown => targets.push((entry, kind)),
            MountKind::OtherCluster => {}
            MountKind::ApplicationDirectory => confinement.gaps.push(format!(
                "the command can change the application's directory {}",
                entry.point.display()
            )),
        }
    }
    let Some((first, _)) = targets.first() else { return marked };
    confinement.hints.push(format!(
        "a rehearsal may not use the real mount {}. To give the command the copy as a file, run: \
         rqctl rehearse -- rqctl mount DIRECTORY -- COMMAND",
        first.point.display()
    ));
    if let Err(error) = hide(targets.iter().rev().map(|(entry, _)| *entry)) {
        for (entry, kind) in targets {
            if kind != MountKind::Refusing || marked.is_none() {
                confinement.gaps.push(format!(
                    "the command may be able to change the mount {}, which cannot be hidden \
                     ({error}); rehearse as root, or mount with this release of rqctl",
                    entry.point.display()
                ));
            }
        }
    }
    marked
}

fn is_whole(entry: &MountEntry) -> bool {
    entry.root == Path::new("/")
}

fn identify_in_time(directory: PathBuf, mark: Mark) -> MountKind {
    let (sender, receiver) = mpsc::channel();
    thread::spawn(move || sender.send(identify(&directory, mark)));
    receiver.recv_timeout(PROBE_TIMEOUT).unwrap_or(MountKind::Unknown)
}

fn identify(directory: &Path, mark: Mark) -> MountKind {
    match fs::metadata(directory.join(mark.probe_name())).map_err(|error| error.kind()) {
        Err(PROBE_REFUSED | io::ErrorKind::PermissionDenied) => return MountKind::Refusing,
        Err(PROBE_ADMITTED) => return MountKind::OtherCluster,
        _ => {}
    }
    // A mount of an unsupported release may still be running, and may ignore the probe. It has
    // exactly the database, its WAL and its WAL index.
    let Ok(entries) = fs::read_dir(directory) else { return MountKind::Unknown };
    let Ok(files) = entries.take(4).collect::<io::Result<Vec<_>>>() else {
        return MountKind::Unknown;
    };
    let has_index = files.iter().any(|file| file.file_name().as_encoded_bytes().ends_with(b"-shm"));
    if files.len() == 3 && has_index { MountKind::Unknown } else { MountKind::ApplicationDirectory }
}

/// Moves the calling thread to a mount namespace without these mounts.
fn hide<'a>(entries: impl Iterator<Item = &'a MountEntry>) -> io::Result<()> {
    let working_directory = env::current_dir().unwrap_or_default();
    #[expect(unsafe_code, reason = "the system call has no safe wrapper")]
    // SAFETY: the table of file descriptors stays shared with the other threads.
    unsafe { unshare_unsafe(UnshareFlags::FS | UnshareFlags::NEWNS) }?;
    // Otherwise the following changes would reach the application's namespace too.
    mount_change("/", MountPropagationFlags::DOWNSTREAM | MountPropagationFlags::REC)?;
    for entry in entries {
        let point = &entry.point;
        unmount(point, UnmountFlags::DETACH | UnmountFlags::NOFOLLOW)?;
        // The path must remain a mount point. A tool that deletes its database could otherwise
        // delete the path, which would detach the real mount in every namespace.
        if is_whole(entry) {
            mount("rq-hidden", point, "tmpfs", MountFlags::RDONLY, None)?;
        } else {
            mount_bind(point, point)?;
        }
        // A working directory in the detached mount would still lead to the real files.
        if working_directory.starts_with(point) {
            env::set_current_dir(point)?;
        }
    }
    Ok(())
}
