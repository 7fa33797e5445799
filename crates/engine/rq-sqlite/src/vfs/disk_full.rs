//! Distinguishes a full disk from the other causes of `SQLITE_FULL`, and limits temporary files.
//!
//! SQLite reports the same code for a device without space (a local failure), for `max_page_count` reached (a request's
//! page budget: a result, the same on all nodes) and for a table whose rowids are used up (also a result). Only the
//! first comes from a write to a file. So the writes of SQLite's Unix file systems pass through here, and those that
//! found no space are counted for the thread that made them.
//!
//! For the same reason *temporary files* are limited here. Sorts, materialized views and undo information of one
//! statement spill into them. Without a limit one statement could fill the disk, be retried as a local failure, and
//! fill it again. While an [`Allowance`] exists, its thread may write only that many bytes to temporary files. A write
//! beyond it fails as on a full disk but is not counted as one, so the statement ends like one that exceeds its page
//! budget. How much a statement spills depends on the statement, the data and the fixed cache size, so every node
//! reaches the limit at the same place. A read request has such an allowance too, so that it cannot take the space that
//! the node itself needs. From rules 10 on, the writer's statement journal is limited in `apply/space.rs` instead.
//!
//! Checkpoint writes also pass through here to [`write_back`].

#![expect(unsafe_code, reason = "replaces system calls of SQLite's file system by name")]

use std::{
    cell::Cell,
    ffi::{CStr, c_char, c_int, c_void},
    io, mem, ptr,
    sync::{
        Once,
        atomic::{AtomicU64, Ordering},
    },
};

use rusqlite::ffi;

use crate::vfs::write_back;

thread_local! {
    static REFUSED_WRITES: Cell<u64> = const { Cell::new(0) };
    static TEMPORARY_LEFT: Cell<u64> = const { Cell::new(u64::MAX) };
}

unsafe extern "C" {
    safe fn rq_writes_counted_journal() -> c_int;
}

/// The prefix of our temporary files' names.
pub(crate) const TEMPORARY_PREFIX: &str = "temporary-";

/// The number of file descriptors that are tracked. Temporary files with a higher one are not limited; no process with
/// this program's limits comes near.
const DESCRIPTORS: usize = 1 << 16;

/// A bit for each descriptor of an open temporary file.
static TEMPORARY: [AtomicU64; DESCRIPTORS / 64] = [const { AtomicU64::new(0) }; DESCRIPTORS / 64];

/// Limits what this thread writes to temporary files, until it is dropped.
pub(crate) struct Allowance(());

impl Allowance {
    /// Allows this many bytes; 0 means no limit.
    pub(crate) fn of(bytes: u64) -> Self {
        TEMPORARY_LEFT.set(if bytes == 0 { u64::MAX } else { bytes });
        Self(())
    }
}

impl Drop for Allowance {
    fn drop(&mut self) {
        TEMPORARY_LEFT.set(u64::MAX);
    }
}

/// The number of this thread's writes that found no space so far. Compare two readings.
pub(crate) fn refused_writes() -> u64 {
    REFUSED_WRITES.get()
}

/// Whether this thread is adding a page to a statement journal that the budget of disk space counts.
pub(super) fn writes_counted_journal() -> bool {
    rq_writes_counted_journal() != 0
}

/// Counts a write that found no space; for file systems that simulate one.
pub(crate) fn record_refused_write() {
    REFUSED_WRITES.set(REFUSED_WRITES.get() + 1);
}

/// Installs the counting system calls in this process' SQLite. Further calls do nothing.
pub(crate) fn install() {
    static DONE: Once = Once::new();
    DONE.call_once(|| {
        // SAFETY: a null name asks for the default file system.
        let vfs = unsafe { ffi::sqlite3_vfs_find(ptr::null()) };
        // SAFETY: a file system that was found is registered for the life of the process.
        let replace = unsafe { vfs.as_ref() }.and_then(|vfs| vfs.xSetSystemCall);
        let Some(replace) = replace else { return };
        // SAFETY: SQLite calls `marking_open` with this signature, whose last argument is promoted as in C.
        let open = unsafe { mem::transmute::<Open, SystemCall>(marking_open) };
        // SAFETY: the name ends with a NUL byte; the function lives forever.
        unsafe { replace(vfs, c"open".as_ptr(), Some(open)) };
        // SAFETY: `unmarking_close` has the signature of `close`, with which SQLite calls it.
        let close = unsafe { mem::transmute::<Close, SystemCall>(unmarking_close) };
        // SAFETY: the replacement has the signature of `close`.
        unsafe { replace(vfs, c"close".as_ptr(), Some(close)) };
        // SAFETY: `counting_write` has the signature of `write`, with which SQLite calls it.
        let write = unsafe { mem::transmute::<Write, SystemCall>(counting_write) };
        // SAFETY: the name ends with a NUL byte; the function lives forever.
        unsafe { replace(vfs, c"write".as_ptr(), Some(write)) };
        // SAFETY: `counting_pwrite` has the signature of `pwrite`, with which SQLite calls it.
        let pwrite = unsafe { mem::transmute::<Pwrite, SystemCall>(counting_pwrite) };
        // SAFETY: the replacement has the signature of `pwrite`. Builds without `pwrite` ignore the name.
        unsafe { replace(vfs, c"pwrite".as_ptr(), Some(pwrite)) };
        #[cfg(target_os = "linux")]
        {
            type Truncate = unsafe extern "C" fn(c_int, libc::off_t) -> c_int;
            // SAFETY: the function has the signature of `ftruncate`, with which SQLite calls it.
            let truncate =
                unsafe { mem::transmute::<Truncate, SystemCall>(super::mapped_index::truncate) };
            // SAFETY: the name ends with a NUL byte; the function lives forever.
            unsafe { replace(vfs, c"ftruncate".as_ptr(), Some(truncate)) };
        }
    });
}

type SystemCall = unsafe extern "C" fn();
type Open = unsafe extern "C" fn(*const c_char, c_int, c_int) -> c_int;
type Close = unsafe extern "C" fn(c_int) -> c_int;
type Write = unsafe extern "C" fn(c_int, *const c_void, usize) -> isize;
type Pwrite = unsafe extern "C" fn(c_int, *const c_void, usize, libc::off_t) -> isize;

unsafe extern "C" fn marking_open(path: *const c_char, flags: c_int, mode: c_int) -> c_int {
    // SAFETY: SQLite's own arguments are passed through.
    let file = unsafe { libc::open(path, flags, mode) };
    // SAFETY: a path SQLite opened ends with a NUL byte.
    let path = unsafe { CStr::from_ptr(path) };
    let name = path.to_bytes().rsplit(|byte| *byte == b'/').next().unwrap_or_default();
    mark(file, name.starts_with(TEMPORARY_PREFIX.as_bytes()));
    file
}

unsafe extern "C" fn unmarking_close(file: c_int) -> c_int {
    mark(file, false);
    // SAFETY: SQLite's own argument is passed through.
    unsafe { libc::close(file) }
}

fn mark(file: c_int, temporary: bool) {
    let Some((word, bit)) = place(file) else { return };
    if temporary {
        word.fetch_or(bit, Ordering::Relaxed);
    } else {
        word.fetch_and(!bit, Ordering::Relaxed);
    }
}

fn place(file: c_int) -> Option<(&'static AtomicU64, u64)> {
    let file = usize::try_from(file).ok()?;
    Some((TEMPORARY.get(file / 64)?, 1 << (file % 64)))
}

/// Whether this write exceeds what its thread may write to temporary files.
fn beyond_allowance(file: c_int, count: usize) -> bool {
    let left = TEMPORARY_LEFT.get();
    if left == u64::MAX
        || place(file).is_none_or(|(word, bit)| word.load(Ordering::Relaxed) & bit == 0)
        || writes_counted_journal()
    {
        return false;
    }
    let count = count as u64;
    TEMPORARY_LEFT.set(left.saturating_sub(count));
    count > left
}

/// Fails as a full disk does.
fn no_space() -> isize {
    fail(libc::ENOSPC)
}

/// The return value of a system call that fails with this error.
fn fail(error: c_int) -> isize {
    #[cfg(target_os = "macos")]
    // SAFETY: the address of this thread's error number is always valid.
    let number = unsafe { libc::__error() };
    #[cfg(not(target_os = "macos"))]
    // SAFETY: the address of this thread's error number is always valid.
    let number = unsafe { libc::__errno_location() };
    // SAFETY: `number` points to this thread's error number, which no other code writes now.
    unsafe { *number = error };
    -1
}

unsafe extern "C" fn counting_write(file: c_int, bytes: *const c_void, count: usize) -> isize {
    if beyond_allowance(file, count) {
        return no_space();
    }
    // SAFETY: SQLite's own arguments are passed through.
    count_if_no_space(unsafe { libc::write(file, bytes, count) }, count)
}

unsafe extern "C" fn counting_pwrite(
    file: c_int,
    bytes: *const c_void,
    count: usize,
    offset: libc::off_t,
) -> isize {
    if beyond_allowance(file, count) {
        return no_space();
    }
    // SAFETY: SQLite's own arguments are passed through.
    let written = count_if_no_space(unsafe { libc::pwrite(file, bytes, count, offset) }, count);
    if written > 0
        && !write_back::record_write(file, written.unsigned_abs() as u64, offset.unsigned_abs())
    {
        return fail(libc::EIO);
    }
    written
}

/// Counts a write that found no space, by SQLite's own criterion: `ENOSPC`, or nothing written at all. An exhausted
/// quota is reported to SQLite as a full disk, too.
fn count_if_no_space(written: isize, count: usize) -> isize {
    let number = || io::Error::last_os_error().raw_os_error();
    match written {
        0 if count > 0 => record_refused_write(),
        0.. => {}
        _ if number() == Some(libc::ENOSPC) => record_refused_write(),
        _ if number() == Some(libc::EDQUOT) => {
            record_refused_write();
            return no_space();
        }
        _ => {}
    }
    written
}
