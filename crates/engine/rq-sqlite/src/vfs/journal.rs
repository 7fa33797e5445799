//! Keeps the end of the writer's statement journal in memory.
//!
//! A statement that may fail halfway copies each page that it changes to the journal, and the next statement overwrites
//! those copies. An insert of many rows into an index thus writes the same part of the file again and again. SQLite's own
//! buffer cannot be made larger, because it would count towards the memory of the statement, which decides results.

use std::{
    ffi::{c_int, c_void},
    mem, slice,
    sync::LazyLock,
};

use rusqlite::ffi;

/// The most bytes that are kept in memory.
const WINDOW_BYTES_MAX: usize = 8 << 20;

/// The most bytes in one write. The Unix file system of SQLite accepts less than 128 KiB.
const WRITE_BYTES_MAX: usize = 64 << 10;

/// The file behind a [`Window`]. An error is SQLite's code.
trait Backing {
    fn read(&mut self, bytes: &mut [u8], offset: usize) -> Result<(), c_int>;
    fn write(&mut self, bytes: &[u8], offset: usize) -> Result<(), c_int>;
}

/// A file of which the part from `start` on is in memory. That part is written only to make room.
struct Window<B> {
    backing: B,
    bytes_max: usize,
    start: usize,
    bytes: Vec<u8>,
}

impl<B: Backing> Window<B> {
    fn write(&mut self, data: &[u8], offset: usize) -> Result<(), c_int> {
        if !(self.start..=self.start + self.bytes.len()).contains(&offset) {
            self.spill(self.bytes.len())?;
            self.start = offset;
        }

        let position = offset - self.start;
        let (overwriting, appended) = data.split_at(data.len().min(self.bytes.len() - position));
        self.bytes[position..][..overwriting.len()].copy_from_slice(overwriting);
        self.bytes.extend_from_slice(appended);

        // The later half stays, because the next statement probably starts there.
        if self.bytes.len() > self.bytes_max - data.len().min(self.bytes_max) {
            self.spill(self.bytes.len() / 2)?;
        }
        Ok(())
    }

    fn read(&mut self, out: &mut [u8], offset: usize) -> Result<(), c_int> {
        let end = offset + out.len();
        let held =
            self.start.clamp(offset, end)..(self.start + self.bytes.len()).clamp(offset, end);
        let (before, rest) = out.split_at_mut(held.start - offset);
        let (within, after) = rest.split_at_mut(held.len());

        if !within.is_empty() {
            within.copy_from_slice(&self.bytes[held.start - self.start..held.end - self.start]);
        }
        for (part, offset) in [(before, offset), (after, held.end)] {
            if !part.is_empty() {
                self.backing.read(part, offset)?;
            }
        }
        Ok(())
    }

    /// Moves this many bytes from the start of the window to the file.
    fn spill(&mut self, length: usize) -> Result<(), c_int> {
        for (number, chunk) in self.bytes[..length].chunks(WRITE_BYTES_MAX).enumerate() {
            self.backing.write(chunk, self.start + number * WRITE_BYTES_MAX)?;
        }
        self.bytes.drain(..length);
        self.start += length;
        Ok(())
    }
}

/// An open file of another file system, in memory of the size and alignment that it needs.
struct InnerFile(Box<[u64]>);

impl InnerFile {
    fn pointer(&mut self) -> *mut ffi::sqlite3_file {
        self.0.as_mut_ptr().cast()
    }

    fn methods(&mut self) -> Option<&'static ffi::sqlite3_io_methods> {
        // SAFETY: the memory is zeroed, or `xOpen` has written a file to it.
        let methods = unsafe { (*self.pointer()).pMethods };
        // SAFETY: the methods of a file are null or static.
        unsafe { methods.as_ref() }
    }
}

impl Backing for InnerFile {
    fn read(&mut self, bytes: &mut [u8], offset: usize) -> Result<(), c_int> {
        let read = self.methods().and_then(|it| it.xRead).ok_or(ffi::SQLITE_IOERR_READ)?;
        let (length, offset) = to_range(bytes, offset)?;
        // SAFETY: the file is open, and the buffer has this length.
        check(unsafe { read(self.pointer(), bytes.as_mut_ptr().cast(), length, offset) })
    }

    fn write(&mut self, bytes: &[u8], offset: usize) -> Result<(), c_int> {
        let write = self.methods().and_then(|it| it.xWrite).ok_or(ffi::SQLITE_IOERR_WRITE)?;
        let (length, offset) = to_range(bytes, offset)?;
        // SAFETY: the file is open, and the buffer has this length.
        check(unsafe { write(self.pointer(), bytes.as_ptr().cast(), length, offset) })
    }
}

impl Drop for InnerFile {
    fn drop(&mut self) {
        if let Some(close) = self.methods().and_then(|it| it.xClose) {
            // SAFETY: a file that has methods must be closed, even if opening it has failed.
            unsafe { close(self.pointer()) };
        }
    }
}

fn to_range(bytes: &[u8], offset: usize) -> Result<(c_int, i64), c_int> {
    bytes.len().try_into().ok().zip(offset.try_into().ok()).ok_or(ffi::SQLITE_IOERR)
}

fn check(code: c_int) -> Result<(), c_int> {
    if code == ffi::SQLITE_OK { Ok(()) } else { Err(code) }
}

/// The structure that SQLite points to. It is smaller than the platform's file, for which SQLite has allocated space.
#[repr(C)]
struct File {
    base: ffi::sqlite3_file,
    window: *mut Window<InnerFile>,
}

/// SQLite only writes, reads and closes a statement journal that has left its own buffer.
static METHODS: LazyLock<ffi::sqlite3_io_methods> = LazyLock::new(|| ffi::sqlite3_io_methods {
    iVersion: 1,
    xClose: Some(close),
    xRead: Some(read),
    xWrite: Some(write),
    // SAFETY: all other fields are optional functions, for which zero is `None`.
    ..unsafe { mem::zeroed() }
});

/// Opens a journal. `open_inner` opens its file in the given memory, which has `inner_bytes`.
///
/// # Safety
/// `file` is the argument of `xOpen`.
pub(super) unsafe fn open(
    file: *mut ffi::sqlite3_file,
    inner_bytes: usize,
    open_inner: impl FnOnce(*mut ffi::sqlite3_file) -> c_int,
) -> c_int {
    let mut backing = InnerFile(vec![0; inner_bytes.div_ceil(size_of::<u64>())].into());
    let code = open_inner(backing.pointer());
    if code != ffi::SQLITE_OK {
        // SAFETY: `file` is the space that SQLite has allocated. A file without methods is not closed.
        unsafe { (*file).pMethods = std::ptr::null() };
        return code;
    }

    let window = Window { backing, bytes_max: WINDOW_BYTES_MAX, start: 0, bytes: Vec::new() };
    let base = ffi::sqlite3_file { pMethods: &raw const *METHODS };
    // SAFETY: `file` is the space that SQLite has allocated for `xOpen`.
    unsafe { file.cast::<File>().write(File { base, window: Box::into_raw(Box::new(window)) }) };
    ffi::SQLITE_OK
}

/// # Safety
/// The file was opened by [`open`], and only one thread uses it.
unsafe fn window<'a>(file: *mut ffi::sqlite3_file) -> &'a mut Window<InnerFile> {
    // SAFETY: `open` has written a `File` to `file`.
    let window = unsafe { (*file.cast::<File>()).window };
    // SAFETY: the window lives until `close`.
    unsafe { &mut *window }
}

unsafe extern "C" fn read(
    file: *mut ffi::sqlite3_file,
    out: *mut c_void,
    length: c_int,
    offset: i64,
) -> c_int {
    let Ok(offset) = usize::try_from(offset) else { return ffi::SQLITE_IOERR_READ };
    // SAFETY: SQLite passes a buffer of this length.
    let out = unsafe { slice::from_raw_parts_mut(out.cast(), length.unsigned_abs() as usize) };
    // SAFETY: SQLite passes the file whose method this is.
    unsafe { window(file) }.read(out, offset).err().unwrap_or(ffi::SQLITE_OK)
}

unsafe extern "C" fn write(
    file: *mut ffi::sqlite3_file,
    data: *const c_void,
    length: c_int,
    offset: i64,
) -> c_int {
    let Ok(offset) = usize::try_from(offset) else { return ffi::SQLITE_IOERR_WRITE };
    // SAFETY: SQLite passes a buffer of this length.
    let data = unsafe { slice::from_raw_parts(data.cast(), length.unsigned_abs() as usize) };
    // SAFETY: SQLite passes the file whose method this is.
    unsafe { window(file) }.write(data, offset).err().unwrap_or(ffi::SQLITE_OK)
}

unsafe extern "C" fn close(file: *mut ffi::sqlite3_file) -> c_int {
    // SAFETY: SQLite passes the file whose method this is, and does not use it afterwards.
    let window = unsafe { window(file) };
    // SAFETY: the window comes from `Box::into_raw`.
    drop(unsafe { Box::from_raw(window) });
    ffi::SQLITE_OK
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A file, and the number of bytes that were written to it.
    impl Backing for (Vec<u8>, usize) {
        fn read(&mut self, bytes: &mut [u8], offset: usize) -> Result<(), c_int> {
            bytes.copy_from_slice(&self.0[offset..][..bytes.len()]);
            Ok(())
        }

        fn write(&mut self, bytes: &[u8], offset: usize) -> Result<(), c_int> {
            self.0.resize(self.0.len().max(offset + bytes.len()), 0);
            self.0[offset..][..bytes.len()].copy_from_slice(bytes);
            self.1 += bytes.len();
            Ok(())
        }
    }

    fn small_window() -> Window<(Vec<u8>, usize)> {
        Window { backing: (Vec::new(), 0), bytes_max: 100, start: 0, bytes: Vec::new() }
    }

    #[test]
    fn every_read_returns_what_was_written() {
        let seed = std::env::var("RQ_SEED").map_or(1, |seed| seed.parse().unwrap());
        let mut random = fastrand::Rng::with_seed(seed);
        let mut window = small_window();
        let mut model = (Vec::new(), 0);
        let mut offset = 0;
        for step in 0..10_000 {
            if random.u8(..20) == 0 {
                offset = random.usize(..=model.0.len());
            }
            let data: Vec<_> = (0..random.usize(1..30)).map(|_| random.u8(..)).collect();
            window.write(&data, offset).unwrap();
            model.write(&data, offset).unwrap();
            offset += data.len();
            assert!(window.bytes.len() <= window.bytes_max, "seed {seed}, step {step}");

            let start = random.usize(..model.0.len());
            let mut found = vec![0; random.usize(..=200).min(model.0.len() - start)];
            window.read(&mut found, start).unwrap();
            assert_eq!(found, model.0[start..][..found.len()], "seed {seed}, step {step}");
        }
    }

    #[test]
    fn a_short_tail_that_is_overwritten_does_not_reach_the_file() {
        let mut window = small_window();
        (0..100).for_each(|record| window.write(&[1; 10], record * 10).unwrap());
        for _statement in 0..100 {
            (100..103).for_each(|record| window.write(&[2; 10], record * 10).unwrap());
        }
        assert!(window.backing.1 <= 1000, "{} bytes were written", window.backing.1);
    }
}
