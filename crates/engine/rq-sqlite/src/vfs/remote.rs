//! Lets SQLite read a database from a [`PageSource`] instead of a file: an archive, or a file that is read ahead.

use std::{
    ffi::{c_int, c_void},
    io, mem, slice,
    sync::{Arc, LazyLock},
};

use rusqlite::ffi;

/// The pages of a database that never changes.
pub trait PageSource: Send + Sync {
    /// The page size in bytes, and the number of pages.
    fn shape(&self) -> (u32, u32);

    /// Fetches a page. May take long.
    ///
    /// # Errors
    /// The page cannot be fetched. The statement fails with SQLite's "disk I/O error", so log the cause.
    fn page(&self, number: u32) -> io::Result<Vec<u8>>;
}

/// The structure that SQLite points to. It is smaller than the platform's file, for which SQLite has allocated space.
#[repr(C)]
struct File {
    base: ffi::sqlite3_file,
    source: *const Arc<dyn PageSource>,
}

/// The methods of a remote file. SQLite neither writes, syncs nor truncates a file that is read-only and immutable.
static METHODS: LazyLock<ffi::sqlite3_io_methods> = LazyLock::new(|| ffi::sqlite3_io_methods {
    iVersion: 1,
    xClose: Some(close),
    xRead: Some(read),
    xFileSize: Some(size),
    xLock: Some(lock),
    xUnlock: Some(lock),
    xFileControl: Some(control),
    xDeviceCharacteristics: Some(characteristics),
    // SAFETY: all other fields are optional functions, for which zero is `None`.
    ..unsafe { mem::zeroed() }
});

/// Opens the database.
///
/// # Safety
/// `file` and `out_flags` are arguments of `xOpen`, and `source` outlives the file.
pub(super) unsafe fn open(
    source: &Arc<dyn PageSource>,
    file: *mut ffi::sqlite3_file,
    out_flags: *mut c_int,
) -> c_int {
    let opened = File { base: ffi::sqlite3_file { pMethods: &raw const *METHODS }, source };
    // SAFETY: `file` is the space that SQLite has allocated for `xOpen`.
    unsafe { file.cast::<File>().write(opened) };
    // SAFETY: the output pointer is null or valid.
    if let Some(flags) = unsafe { out_flags.as_mut() } {
        *flags = ffi::SQLITE_OPEN_READONLY;
    }
    ffi::SQLITE_OK
}

/// # Safety
/// The file was opened by [`open`].
unsafe fn source<'a>(file: *mut ffi::sqlite3_file) -> &'a dyn PageSource {
    // SAFETY: `open` has written a `File` to `file`.
    let source = unsafe { (*file.cast::<File>()).source };
    // SAFETY: the source outlives the file.
    unsafe { &**source }
}

unsafe extern "C" fn read(
    file: *mut ffi::sqlite3_file,
    out: *mut c_void,
    length: c_int,
    offset: i64,
) -> c_int {
    // SAFETY: SQLite passes the file whose method this is.
    let source = unsafe { source(file) };
    // SAFETY: SQLite passes a buffer of this length.
    let out = unsafe { slice::from_raw_parts_mut(out.cast(), length.unsigned_abs() as usize) };
    let page_size = i64::from(source.shape().0);
    // SQLite reads a page or a part of one.
    let mut copy = || {
        let page = source.page(u32::try_from(offset / page_size + 1).ok()?).ok()?;
        let within = usize::try_from(offset % page_size).ok()?;
        out.copy_from_slice(page.get(within..within + out.len())?);
        Some(ffi::SQLITE_OK)
    };
    copy().unwrap_or(ffi::SQLITE_IOERR_READ)
}

unsafe extern "C" fn size(file: *mut ffi::sqlite3_file, out: *mut i64) -> c_int {
    // SAFETY: SQLite passes the file whose method this is.
    let (page_size, page_count) = unsafe { source(file) }.shape();
    // SAFETY: SQLite passes a valid output pointer.
    unsafe { *out = i64::from(page_size) * i64::from(page_count) };
    ffi::SQLITE_OK
}

extern "C" fn close(_: *mut ffi::sqlite3_file) -> c_int {
    ffi::SQLITE_OK
}

extern "C" fn lock(_: *mut ffi::sqlite3_file, _: c_int) -> c_int {
    ffi::SQLITE_OK
}

extern "C" fn control(_: *mut ffi::sqlite3_file, _: c_int, _: *mut c_void) -> c_int {
    ffi::SQLITE_NOTFOUND
}

extern "C" fn characteristics(_: *mut ffi::sqlite3_file) -> c_int {
    ffi::SQLITE_IOCAP_IMMUTABLE
}
