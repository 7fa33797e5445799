//! Finds out whether a file is open, without relying on SQLite's locks.
//!
//! A process loses its POSIX locks on a file when it closes any descriptor of that file, as an
//! application does that copies its own data directory. Linux grants a lease only on a file that is
//! not open, so a lease that is taken and returned at once is proof, even across containers.

#![cfg_attr(target_os = "linux", expect(unsafe_code, reason = "takes leases"))]

use std::{fs::File, io, path::Path};

/// Whether any process, including this one, has a file open.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileUsage {
    /// The file is not open.
    Unused,
    /// The file is open.
    Open,
    /// The file system has no leases, or the file belongs to another user.
    Unknown,
}

/// The descriptors that count as a use of a file.
#[derive(Clone, Copy)]
pub(super) enum Descriptors {
    All,
    Writable,
}

impl FileUsage {
    /// Checks a database to which this process has no connection.
    ///
    /// # Errors
    /// The file cannot be opened.
    pub fn of(path: &Path) -> io::Result<Self> {
        Ok(probe(&File::open(path)?, Descriptors::All))
    }
}

#[cfg(not(target_os = "linux"))]
pub(super) fn probe(_: &File, _: Descriptors) -> FileUsage {
    FileUsage::Unknown
}

/// Checks for descriptors other than `file`, which must be read-only.
#[cfg(target_os = "linux")]
pub(super) fn probe(file: &File, descriptors: Descriptors) -> FileUsage {
    use std::os::unix::fs::MetadataExt as _;

    if is_remote(file) {
        return FileUsage::Unknown;
    }
    let mut result = try_lease(file, descriptors);
    if result == Err(io::ErrorKind::PermissionDenied)
        && let Ok(metadata) = file.metadata()
    {
        // In a container, root lacks `CAP_LEASE`, but may act as the owner of the file.
        // SAFETY: the call takes an integer, and affects only this thread.
        let former_user = unsafe { libc::setfsuid(metadata.uid()) };
        result = try_lease(file, descriptors);
        // SAFETY: the call takes an integer, and affects only this thread.
        unsafe { libc::setfsuid(former_user.cast_unsigned()) };
    }
    match result {
        Ok(()) => FileUsage::Unused,
        Err(io::ErrorKind::WouldBlock) => FileUsage::Open,
        Err(_) => FileUsage::Unknown,
    }
}

#[cfg(target_os = "linux")]
fn try_lease(file: &File, descriptors: Descriptors) -> Result<(), io::ErrorKind> {
    use std::{os::fd::AsRawFd as _, sync::Mutex};

    const F_SETSIG: libc::c_int = 10;
    /// Returning a lease resets the signal of the descriptor, which threads may share.
    static LEASE: Mutex<()> = Mutex::new(());

    let control = |command: libc::c_int, argument: libc::c_int| {
        // SAFETY: the descriptor is open, and these commands take an integer.
        let code = unsafe { libc::fcntl(file.as_raw_fd(), command, argument) };
        if code == 0 { Ok(()) } else { Err(io::Error::last_os_error().kind()) }
    };
    let kind = match descriptors {
        Descriptors::All => libc::F_WRLCK,
        Descriptors::Writable => libc::F_RDLCK,
    };
    let _exclusive = rq_sync::lock(&LEASE);
    // Opening a leased file signals the holder. SIGIO would be fatal, whereas SIGURG is ignored.
    control(F_SETSIG, libc::SIGURG)?;
    control(libc::F_SETLEASE, kind)?;
    control(libc::F_SETLEASE, libc::F_UNLCK)
}

/// Whether a file is on NFS or SMB, which also refuse leases on unused files.
#[cfg(target_os = "linux")]
fn is_remote(file: &File) -> bool {
    use std::os::fd::AsRawFd as _;

    const REMOTE_TYPES: [i128; 3] = [0x6969, 0xff53_4d42, 0xfe53_4d42];
    // SAFETY: the structure consists of integers.
    let mut file_system: libc::statfs = unsafe { std::mem::zeroed() };
    // SAFETY: the descriptor is open, and the call writes only to `file_system`.
    let code = unsafe { libc::fstatfs(file.as_raw_fd(), &raw mut file_system) };
    code != 0 || REMOTE_TYPES.contains(&i128::from(file_system.f_type))
}
