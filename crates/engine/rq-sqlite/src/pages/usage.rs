//! Finds out whether a file is open, without relying on SQLite's locks.
//!
//! A process loses its POSIX locks on a file when it closes any descriptor of that file, as an
//! application does that copies its own data directory. Linux grants a lease only on a file that is
//! not open, so a lease is proof, even across containers. The proof lasts as long as the lease,
//! because opening a leased file blocks.

#![cfg_attr(target_os = "linux", expect(unsafe_code, reason = "takes leases"))]

use std::{fs::File, io, path::Path, sync::Mutex};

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

/// Checks for descriptors other than `file`, which must be read-only.
pub(super) fn probe(file: &File, descriptors: Descriptors) -> FileUsage {
    /// Returning a lease resets the signal of the descriptor, which threads may share.
    static PROBE: Mutex<()> = Mutex::new(());

    let _exclusive = rq_sync::lock(&PROBE);
    while_unused(file, descriptors, || FileUsage::Unused).unwrap_or_else(|usage| usage)
}

#[cfg(not(target_os = "linux"))]
pub(super) fn while_unused<T>(
    _: &File,
    _: Descriptors,
    _: impl FnOnce() -> T,
) -> Result<T, FileUsage> {
    Err(FileUsage::Unknown)
}

/// Runs `action` if there are no descriptors other than `file`. Whoever opens the file meanwhile
/// waits, so `action` must be brief, and must not open the file.
#[cfg(target_os = "linux")]
pub(super) fn while_unused<T>(
    file: &File,
    descriptors: Descriptors,
    action: impl FnOnce() -> T,
) -> Result<T, FileUsage> {
    if is_remote(file) {
        return Err(FileUsage::Unknown);
    }
    let kind = match descriptors {
        Descriptors::All => libc::F_WRLCK,
        Descriptors::Writable => libc::F_RDLCK,
    };
    match set_lease(file, kind) {
        Ok(()) => {}
        Err(io::ErrorKind::WouldBlock) => return Err(FileUsage::Open),
        Err(_) => return Err(FileUsage::Unknown),
    }
    let result = action();
    set_lease(file, libc::F_UNLCK).map_err(|_| FileUsage::Unknown)?;
    Ok(result)
}

#[cfg(target_os = "linux")]
fn set_lease(file: &File, kind: libc::c_int) -> Result<(), io::ErrorKind> {
    use std::os::{fd::AsRawFd as _, unix::fs::MetadataExt as _};

    const F_SETSIG: libc::c_int = 10;

    let control = |command: libc::c_int, argument: libc::c_int| {
        // SAFETY: the descriptor is open, and these commands take an integer.
        let code = unsafe { libc::fcntl(file.as_raw_fd(), command, argument) };
        if code == 0 { Ok(()) } else { Err(io::Error::last_os_error().kind()) }
    };
    // Opening a leased file signals the holder. SIGIO would be fatal, whereas SIGURG is ignored.
    control(F_SETSIG, libc::SIGURG)?;
    let mut result = control(libc::F_SETLEASE, kind);
    if result == Err(io::ErrorKind::PermissionDenied)
        && let Ok(metadata) = file.metadata()
    {
        // In a container, root lacks `CAP_LEASE`, but may act as the owner of the file.
        // SAFETY: the call takes an integer, and affects only this thread.
        let former_user = unsafe { libc::setfsuid(metadata.uid()) };
        result = control(libc::F_SETLEASE, kind);
        // SAFETY: the call takes an integer, and affects only this thread.
        unsafe { libc::setfsuid(former_user.cast_unsigned()) };
    }
    result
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
