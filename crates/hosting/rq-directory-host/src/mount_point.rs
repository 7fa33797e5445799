//! The directory beneath the mount. It rejects writes, so that an application that starts without its host fails.
//!
//! The protection outlasts this process and a reboot: the directory has no write permission, and is immutable if root
//! runs the host.

use std::{
    fs::{self, File, Permissions},
    io,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _},
    path::{Path, PathBuf},
};

use rq_supervisor::{
    Error, ErrorKind,
    mounting::{check_access, is_privileged},
    procfs,
};
use rustix::{
    fs::{IFlags, ioctl_getflags, ioctl_setflags},
    process::geteuid,
};

/// What the root of a volume may contain. `rqctl app create` moves the original files to the second name.
const HIDDEN_NAMES: [&str; 2] = ["lost+found", ".before-rq"];

/// The open directory, which stays reachable while a mount covers it.
pub(crate) struct MountPoint {
    pub(crate) path: PathBuf,
    covered: File,
}

/// Checks that this user can protect the directory and mount on it, and that doing so hides no file.
pub(crate) fn check(path: &Path) -> Result<(), Error> {
    let mut entries = match fs::read_dir(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return check_access(path),
        entries => entries.map_err(|error| Error::file("use the mount point", path, error))?,
    };
    if entries
        .any(|entry| !entry.is_ok_and(|it| HIDDEN_NAMES.iter().any(|name| it.file_name() == *name)))
    {
        let message = format!(
            "{} is not empty, and the mount would hide its files. Move them away; if the cluster does not have them \
             yet, use rqctl app create --from",
            path.display()
        );
        return Err(Error::new(ErrorKind::Refused, message));
    }
    if !geteuid().is_root() && fs::metadata(path)?.uid() != geteuid().as_raw() {
        return Err(Error::file(
            "use the mount point",
            path,
            "another user owns it; change its owner",
        ));
    }
    if !is_privileged()
        && ioctl_getflags(File::open(path)?).is_ok_and(|it| it.contains(IFlags::IMMUTABLE))
    {
        return Err(Error::file(
            "use the mount point",
            path,
            "it is immutable; run chattr -i on it as root",
        ));
    }
    Ok(())
}

impl MountPoint {
    pub(crate) fn open(path: PathBuf) -> Result<Self, Error> {
        let covered = fs::create_dir_all(&path).and_then(|()| File::open(&path));
        Ok(Self {
            covered: covered
                .map_err(|error| Error::file("create the mount point", &path, error))?,
            path,
        })
    }

    pub(crate) fn protect(&self) -> io::Result<()> {
        let mode = self.covered.metadata()?.mode();
        let flags = ioctl_getflags(&self.covered);
        if flags.is_ok_and(|it| it.contains(IFlags::IMMUTABLE)) {
            return Ok(());
        }
        self.covered.set_permissions(Permissions::from_mode(mode & !0o222))?;
        if geteuid().is_root() {
            ioctl_setflags(&self.covered, flags? | IFlags::IMMUTABLE)?;
        }
        Ok(())
    }

    /// Checks that no files have appeared. The next takeover deals with a mount that covers the directory.
    pub(crate) fn check_standby(&self) -> Result<(), Error> {
        let is_covered = || procfs::mount_at(&self.path).is_some();
        let attempt = || if is_covered() { Ok(()) } else { check(&self.path) };
        // `rqctl app exec` may mount during the first attempt.
        attempt().or_else(|_| attempt())
    }

    /// Permits a mount until the next [`Self::protect`]. `fusermount3` requires write permission.
    pub(crate) fn prepare(&self) -> Result<(), Error> {
        check(&self.path)?;
        if is_privileged() {
            return Ok(());
        }
        let writable = Permissions::from_mode(self.covered.metadata()?.mode() | 0o200);
        self.covered
            .set_permissions(writable)
            .map_err(|error| Error::file("use the mount point", &self.path, error))
    }
}
