//! Aborts a FUSE connection without the help of its server.
//!
//! An abort fails every request, in all mount namespaces. A process that waits for a request survives SIGKILL until then.

use std::{fs::File, io};

use rustix::{
    fs::{Mode, OFlags, openat},
    mount::{FsMountFlags, FsOpenFlags, MountAttrFlags, fsconfig_create, fsmount, fsopen},
};

/// Opens the file that aborts a connection when it is written. The open file never refers to a later connection with the
/// same number.
pub(super) fn open_abort_file(connection: u32) -> io::Result<File> {
    File::options()
        .write(true)
        .open(format!("/sys/fs/fuse/connections/{connection}/abort"))
        .or_else(|_| {
            // Containers rarely have the control file system. This instance is attached nowhere.
            let context = fsopen("fusectl", FsOpenFlags::FSOPEN_CLOEXEC)?;
            fsconfig_create(&context)?;
            let root = fsmount(&context, FsMountFlags::FSMOUNT_CLOEXEC, MountAttrFlags::empty())?;
            let flags = OFlags::WRONLY | OFlags::CLOEXEC;
            Ok(openat(root, format!("{connection}/abort"), flags, Mode::empty())?.into())
        })
}
