//! Provides SQLite's file system (VFS) for one database: sets the clock and the place of temporary files.
//!
//! Each [`Database`](crate::Database) registers its own SQLite file systems. They are copies of the platform's, so
//! locking, shared memory and syncing are SQLite's; three things differ:
//!
//! - **time**: on the writer "now" is the clock of the entry being applied ([`EntryContext`]);
//! - **temporary files** are created in the database's own scratch directory, not where the process' environment says
//!   (the environment cannot be changed safely once there are threads), and the end of the writer's statement
//!   [`journal`] stays in memory;
//! - **faults**: with a [`FaultDisk`] every operation asks it first.
//!
//! A file system must outlive the connections that use it; [`VfsConnection`](crate::connection::VfsConnection) ensures this. Never
//! open a database file here: closing a second descriptor would drop SQLite's locks.

#![expect(unsafe_code, reason = "implements sqlite3_vfs, which rusqlite does not wrap")]

pub(crate) mod disk_full;
#[cfg(feature = "testing")]
pub(crate) mod faults;
mod journal;
#[cfg(target_os = "linux")]
pub(crate) mod mapped_index;
pub(crate) mod outside;
pub(crate) mod remote;
#[cfg(feature = "testing")]
pub(crate) mod unsynced;
pub(crate) mod write_back;

use std::{
    ffi::{CStr, CString, c_char, c_int},
    fmt, io,
    os::unix::ffi::OsStrExt as _,
    path::Path,
    ptr,
    sync::{
        Arc,
        atomic::{AtomicU64, AtomicUsize, Ordering},
    },
};

use rusqlite::ffi;

use crate::{entry::context::EntryContext, vfs::disk_full::TEMPORARY_PREFIX};
#[cfg(feature = "testing")]
pub use faults::FaultDisk;

/// A disk that injects faults. It has no values without the feature `testing`.
#[cfg(not(feature = "testing"))]
#[derive(Debug)]
pub enum FaultDisk {}

use remote::PageSource;

/// Milliseconds from the beginning of the Julian period to 1970, SQLite's zero of time.
const JULIAN_EPOCH_MS: i64 = 210_866_760_000_000;

/// How many names temporary files rotate through. A name is in use only for the microseconds between creating and
/// unlinking the file, so one for each connection that opens a file at the same instant is enough.
const TEMPORARY_NAMES: usize = 64;

/// How often another name is tried before opening a temporary file fails.
const TEMPORARY_ATTEMPTS: usize = 16;

/// A registered SQLite file system; unregistered when dropped.
pub(crate) struct Vfs {
    instance: *mut Instance,
}

// SAFETY: the instance is changed only through atomics after it was made, and SQLite guards its
// list of file systems with a mutex.
unsafe impl Send for Vfs {}
// SAFETY: shared references change the instance only through atomics.
unsafe impl Sync for Vfs {}

/// The structure that SQLite points to. `base` comes first, so a pointer to it is also a pointer to the whole; its
/// `pAppData` must keep the value that the platform's VFS set.
#[repr(C)]
struct Instance {
    base: ffi::sqlite3_vfs,
    original: *mut ffi::sqlite3_vfs,
    name: CString,
    clock: Option<Arc<EntryContext>>,
    temporary: Vec<Box<[u8]>>,
    next_temporary: AtomicUsize,
    faults: Option<Arc<FaultDisk>>,
    source: Option<Arc<dyn PageSource>>,
}

impl Vfs {
    /// Registers a file system under a name of its own. `clock` is given for the writer only.
    ///
    /// # Errors
    /// The scratch path contains a NUL byte, or SQLite is out of memory.
    pub(crate) fn register(
        scratch: &Path,
        clock: Option<Arc<EntryContext>>,
        faults: Option<Arc<FaultDisk>>,
    ) -> io::Result<Arc<Self>> {
        Self::register_with(scratch, clock, faults, None)
    }

    /// Like [`Self::register`], but reads the database from `source`, if one is given.
    pub(crate) fn register_with(
        scratch: &Path,
        clock: Option<Arc<EntryContext>>,
        faults: Option<Arc<FaultDisk>>,
        source: Option<Arc<dyn PageSource>>,
    ) -> io::Result<Arc<Self>> {
        static COUNT: AtomicU64 = AtomicU64::new(0);
        let number = COUNT.fetch_add(1, Ordering::Relaxed);
        let name = CString::new(format!("rq-{number}"))?;
        let temporary = (0..TEMPORARY_NAMES)
            .map(|slot| temporary_name(scratch, number, slot))
            .collect::<Result<Vec<_>, _>>()?;
        // SAFETY: `sqlite3_vfs_find` accepts a null name, and then returns the default VFS.
        let original = unsafe { ffi::sqlite3_vfs_find(ptr::null()) };
        if original.is_null() {
            return Err(io::Error::other("SQLite has no default file system"));
        }
        // SAFETY: the default file system is registered for the life of the process.
        let mut base = unsafe { *original };
        base.pNext = ptr::null_mut();
        base.zName = name.as_ptr();
        base.xOpen = Some(open);
        if clock.is_some() {
            base.xCurrentTime = Some(current_time);
            base.xCurrentTimeInt64 = Some(current_time_int64);
        }
        #[cfg(feature = "testing")]
        if faults.is_some() {
            base.szOsFile = faults::file_size(base.szOsFile);
            base.xDelete = Some(faults::delete);
        }
        let next_temporary = AtomicUsize::new(0);
        let instance =
            Instance { base, original, name, clock, temporary, next_temporary, faults, source };
        let instance = Box::into_raw(Box::new(instance));
        // SAFETY: the pointer is valid until `Drop`, `base` is the first field.
        let code = unsafe { ffi::sqlite3_vfs_register(instance.cast(), 0) };
        if code == ffi::SQLITE_OK {
            return Ok(Arc::new(Self { instance }));
        }
        // SAFETY: `instance` comes from `Box::into_raw`, and SQLite keeps no pointer after a failed registration.
        drop(unsafe { Box::from_raw(instance) });
        Err(io::Error::other(format!("SQLite did not register a file system (code {code})")))
    }

    /// The name to open connections with.
    pub(crate) fn name(&self) -> &CStr {
        // SAFETY: the instance lives as long as `self`, the name is never changed.
        let instance = unsafe { &*self.instance };
        &instance.name
    }
}

impl Drop for Vfs {
    fn drop(&mut self) {
        // SAFETY: registered by `register`; no connection uses it any more (see the module).
        unsafe { ffi::sqlite3_vfs_unregister(self.instance.cast()) };
        // SAFETY: made by `Box::into_raw`, and SQLite has let go of it.
        drop(unsafe { Box::from_raw(self.instance) });
    }
}

impl fmt::Debug for Vfs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Vfs").field(&self.name()).finish()
    }
}

/// The name of a temporary file. SQLite requires two NUL bytes after it, in case it is searched for URI parameters.
fn temporary_name(scratch: &Path, number: u64, slot: usize) -> io::Result<Box<[u8]>> {
    let path = scratch.join(format!("{TEMPORARY_PREFIX}{}-{number}-{slot}", std::process::id()));
    let mut bytes = path.as_os_str().as_bytes().to_vec();
    if bytes.contains(&0) {
        return Err(io::Error::other("the scratch directory's path contains a NUL character"));
    }
    bytes.extend([0, 0]);
    Ok(bytes.into_boxed_slice())
}

/// The instance behind SQLite's pointer.
///
/// # Safety
/// `vfs` is a pointer this module registered and has not been unregistered.
unsafe fn instance<'a>(vfs: *mut ffi::sqlite3_vfs) -> &'a Instance {
    // SAFETY: `vfs` belongs to an `Instance` that is still registered; `base` is the first field of a `repr(C)` struct.
    unsafe { &*vfs.cast::<Instance>() }
}

unsafe extern "C" fn open(
    vfs: *mut ffi::sqlite3_vfs,
    name: ffi::sqlite3_filename,
    file: *mut ffi::sqlite3_file,
    flags: c_int,
    out_flags: *mut c_int,
) -> c_int {
    // SAFETY: SQLite passes the file system it was asked to use.
    let this = unsafe { instance(vfs) };
    if let Some(source) = this.source.as_ref().filter(|_| flags & ffi::SQLITE_OPEN_MAIN_DB != 0) {
        // SAFETY: SQLite's own arguments are passed through; a file system outlives its files.
        return unsafe { remote::open(source, file, out_flags) };
    }
    if !name.is_null() {
        // SAFETY: SQLite's own arguments are passed through.
        return unsafe { open_named(this, name, file, flags, out_flags) };
    }
    // Unless the budget of disk space counts the journal, each write to its file counts, and so decides results.
    if flags & ffi::SQLITE_OPEN_SUBJOURNAL != 0 && disk_full::writes_counted_journal() {
        // SAFETY: SQLite's own arguments are passed through, and `inner` has the size of a file.
        let open_inner = |inner| unsafe { open_temporary(this, inner, flags, out_flags) };
        // SAFETY: `file` comes from SQLite.
        return unsafe {
            journal::open(file, this.base.szOsFile.unsigned_abs() as usize, open_inner)
        };
    }
    // SAFETY: SQLite's own arguments are passed through.
    unsafe { open_temporary(this, file, flags, out_flags) }
}

/// Opens a file in the scratch directory.
///
/// # Safety
/// The arguments are those of `xOpen`.
unsafe fn open_temporary(
    this: &Instance,
    file: *mut ffi::sqlite3_file,
    flags: c_int,
    out_flags: *mut c_int,
) -> c_int {
    let mut code = ffi::SQLITE_CANTOPEN;
    for _ in 0..TEMPORARY_ATTEMPTS {
        let slot = this.next_temporary.fetch_add(1, Ordering::Relaxed) % TEMPORARY_NAMES;
        let name = this.temporary[slot].as_ptr().cast();
        // SAFETY: `file` and `out_flags` come from SQLite; the name lives as long as the file system.
        code = unsafe { open_named(this, name, file, flags, out_flags) };
        if code & 0xff != ffi::SQLITE_CANTOPEN {
            break;
        }
    }
    code
}

/// Opens through the platform's file system, wrapped if there are faults to inject.
///
/// # Safety
/// The arguments are those of `xOpen`, the name not null and valid as long as the file.
unsafe fn open_named(
    this: &Instance,
    name: *const c_char,
    file: *mut ffi::sqlite3_file,
    flags: c_int,
    out_flags: *mut c_int,
) -> c_int {
    #[cfg(feature = "testing")]
    if let Some(disk) = &this.faults {
        // SAFETY: the arguments are those of `xOpen`, and the name is valid as long as the file.
        return unsafe { faults::open(disk, this.original, name, file, flags, out_flags) };
    }
    // SAFETY: the original is registered for the life of the process.
    let Some(open) = (unsafe { (*this.original).xOpen }) else { return ffi::SQLITE_CANTOPEN };
    // SAFETY: the arguments are those of `xOpen`, and the name is valid as long as the file.
    unsafe { open(this.original, name, file, flags, out_flags) }
}

unsafe extern "C" fn current_time_int64(
    vfs: *mut ffi::sqlite3_vfs,
    time: *mut ffi::sqlite3_int64,
) -> c_int {
    // SAFETY: SQLite passes the file system it was asked to use.
    let now = julian_now(unsafe { instance(vfs) });
    // SAFETY: SQLite passes a valid output pointer.
    unsafe { *time = now };
    ffi::SQLITE_OK
}

unsafe extern "C" fn current_time(vfs: *mut ffi::sqlite3_vfs, time: *mut f64) -> c_int {
    const MS_PER_DAY: f64 = 86_400_000.0;
    // SAFETY: SQLite passes the file system it was asked to use.
    let now = julian_now(unsafe { instance(vfs) });
    #[expect(clippy::cast_precision_loss, reason = "the interface wants days as a double")]
    let days = now as f64 / MS_PER_DAY;
    // SAFETY: SQLite passes a valid output pointer.
    unsafe { *time = days };
    ffi::SQLITE_OK
}

fn julian_now(this: &Instance) -> i64 {
    this.clock.as_ref().map_or(0, |clock| clock.clock_ms().saturating_add(JULIAN_EPOCH_MS))
}

#[cfg(test)]
mod tests;
