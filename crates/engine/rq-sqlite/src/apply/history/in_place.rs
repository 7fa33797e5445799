//! Reads the row of the pre-update hook where SQLite holds it: on its page, or in registers.
//!
//! SQLite's own functions copy and unpack every row, which takes a third of the time of a large
//! UPDATE. They remain in use for what `history.c` leaves out: rows with overflow pages or with
//! `zeroblob()`, columns that were added later, and tables without a rowid or with virtual columns.

#![expect(unsafe_code, reason = "calls a function of history.c")]

use std::{ffi::c_int, mem::MaybeUninit, slice};

use rq_history::row::Side;
use rq_sql::ValueRef;
use rusqlite::ffi;

/// The number of leading columns that are read in place.
const COLUMNS_MAX: u8 = 64;

unsafe extern "C" {
    fn rq_read_in_place(
        database: *mut ffi::sqlite3,
        is_new: c_int,
        capacity: c_int,
        values: *mut RawValue,
    ) -> c_int;
}

/// As `RqValue` in `history.c`.
#[repr(C)]
pub(crate) struct RawValue {
    /// SQLite's code of the type.
    kind: c_int,
    /// The length of a text or BLOB.
    length: c_int,
    /// The bits of an integer or a double.
    bits: i64,
    /// The start of a text or BLOB.
    content: *const u8,
}

/// Space on the stack for the values of a row.
pub(crate) type RowBuffer = [MaybeUninit<RawValue>; COLUMNS_MAX as usize];

/// A buffer that costs nothing to create.
pub(crate) const EMPTY_BUFFER: RowBuffer = [const { MaybeUninit::uninit() }; COLUMNS_MAX as usize];

/// The leading columns of one side of the hook's row. There may be none.
pub(crate) struct RowInPlace<'a>(&'a [RawValue]);

impl<'a> RowInPlace<'a> {
    /// # Safety
    /// Must be called from within the hook for a row, and `'a` must end before the hook returns.
    pub(crate) unsafe fn read(
        database: *mut ffi::sqlite3,
        side: Side,
        buffer: &'a mut RowBuffer,
    ) -> Self {
        let (is_new, values) = (side == Side::After, buffer.as_mut_ptr().cast::<RawValue>());
        // SAFETY: the hook is running, and the buffer has space for this many values.
        let count =
            unsafe { rq_read_in_place(database, is_new.into(), COLUMNS_MAX.into(), values) };
        let count = usize::try_from(count).unwrap_or_default();
        // SAFETY: the function has initialized this many values.
        Self(unsafe { slice::from_raw_parts(values, count) })
    }

    /// The value of the column with SQLite's number `column`; `None` if it was not read.
    #[inline]
    pub(crate) fn get(&self, column: c_int) -> Option<ValueRef<'a>> {
        let value = self.0.get(usize::try_from(column).ok()?)?;
        let length = usize::try_from(value.length).ok()?;
        let content: &'a [u8] = if length == 0 {
            &[]
        } else {
            // SAFETY: the bytes are on the cursor's page or in a register, and neither changes
            // before the hook returns.
            unsafe { slice::from_raw_parts(value.content, length) }
        };
        Some(match value.kind {
            ffi::SQLITE_INTEGER => ValueRef::Integer(value.bits),
            ffi::SQLITE_FLOAT => ValueRef::Real(f64::from_bits(value.bits.cast_unsigned())),
            ffi::SQLITE_TEXT => ValueRef::Text(content),
            ffi::SQLITE_BLOB => ValueRef::Blob(content),
            _ => ValueRef::Null,
        })
    }
}
