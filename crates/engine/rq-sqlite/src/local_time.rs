//! The time zone of SQLite's date modifiers `'localtime'` and `'utc'`.
//!
//! SQLite asks the C library for local time, and the response depends on the machine. So the
//! connections of a replicated database use a [`Zone`] instead, which a log entry has recorded
//! ([`Operation::Zone`](crate::Operation::Zone)). Until then the zone is UTC, which is also all
//! that apply rules 1 to 10 know. Other connections behave as in any program.

#![allow(unsafe_code, reason = "calls the C library, and gives SQLite a callback")]

use std::{
    ffi::c_void,
    fmt,
    mem::MaybeUninit,
    str::FromStr,
    sync::{
        Arc, LazyLock, PoisonError, RwLock,
        atomic::{AtomicBool, Ordering},
    },
};

use rq_sql::frozen::token::{Token, tokens};
use rusqlite::{Connection, ffi};
use serde::{Deserialize, Serialize};

use crate::error::SqliteError;

const DAY_SECONDS: i64 = 86_400;
/// The last time for which SQLite requests local time: January 19, 2038. It maps the dates after
/// that, and those before 1970, to the years from 2000 to 2003.
const LAST_TIME: i64 = 24_855 * DAY_SECONDS;
/// No offset is larger than this. The variable `TZ` can express 25 hours.
const OFFSET_SECONDS_MAX: i64 = 2 * DAY_SECONDS;

/// The offsets of a time zone from UTC, for all times for which SQLite requests them. The default is UTC.
///
/// The text of a zone is its first offset, followed by `,TIME:OFFSET` for each change, all in
/// seconds. That text is part of the log's format and of the metadata file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Zone {
    first_offset: i64,
    /// In ascending order.
    changes: Arc<[OffsetChange]>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct OffsetChange {
    /// The first second with the new offset, counted from 1970.
    time: i64,
    offset: i64,
}

impl Zone {
    /// The zone that `sqlite3` would use in place of this process: that of `TZ`, or else of the system.
    pub fn of_machine() -> Self {
        static ZONE: LazyLock<Zone> = LazyLock::new(|| Zone::sample(machine_offset));
        ZONE.clone()
    }

    /// Finds the changes of an offset, which changes at most once per day.
    fn sample(offset_at: impl Fn(i64) -> i64) -> Self {
        let first_offset = offset_at(0);
        let mut changes = Vec::new();
        let mut previous_offset = first_offset;
        for day in 1..=LAST_TIME / DAY_SECONDS {
            let mut time = day * DAY_SECONDS;
            let offset = offset_at(time);
            if offset == previous_offset {
                continue;
            }

            // Bisect the day for the first second with the new offset.
            let mut before = time - DAY_SECONDS;
            while before + 1 < time {
                let middle = before.midpoint(time);
                if offset_at(middle) == previous_offset {
                    before = middle;
                } else {
                    time = middle;
                }
            }
            changes.push(OffsetChange { time, offset });
            previous_offset = offset;
        }
        Self { first_offset, changes: changes.into() }
    }

    /// Whether local time is UTC at all times.
    pub fn is_utc(&self) -> bool {
        self.first_offset == 0 && self.changes.is_empty()
    }

    /// The offset in seconds at a time, which is counted in seconds from 1970.
    pub fn offset_at(&self, time: i64) -> i64 {
        let past = self.changes.partition_point(|change| change.time <= time);
        self.changes[..past].last().map_or(self.first_offset, |change| change.offset)
    }

    /// The part of the zone that covers a year from the start of the day of `now_ms`. Two versions
    /// of a system's zone data often differ in the past, or in the distant future, but agree in this part.
    pub fn coming_year(&self, now_ms: i64) -> Self {
        let start = now_ms.div_euclid(1000 * DAY_SECONDS) * DAY_SECONDS;
        let year = start + 1..start + 366 * DAY_SECONDS;
        let changes = self.changes.iter().filter(|change| year.contains(&change.time));
        Self { first_offset: self.offset_at(start), changes: changes.copied().collect() }
    }
}

impl fmt::Display for Zone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.first_offset)?;
        self.changes.iter().try_for_each(|change| write!(f, ",{}:{}", change.time, change.offset))
    }
}

/// A text is not that of a [`Zone`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the record of the time zone is malformed")]
pub struct MalformedZone;

impl FromStr for Zone {
    type Err = MalformedZone;

    fn from_str(text: &str) -> Result<Self, MalformedZone> {
        let parse_offset = |text: &str| match text.parse() {
            Ok(offset) if (-OFFSET_SECONDS_MAX..=OFFSET_SECONDS_MAX).contains(&offset) => {
                Ok(offset)
            }
            _ => Err(MalformedZone),
        };
        let mut parts = text.split(',');
        let first_offset = parse_offset(parts.next().unwrap_or_default())?;

        let mut changes: Vec<OffsetChange> = Vec::new();
        for part in parts {
            let (time, offset) = part.split_once(':').ok_or(MalformedZone)?;
            let time = time.parse().map_err(|_| MalformedZone)?;
            if changes.last().is_some_and(|last| last.time >= time) {
                return Err(MalformedZone);
            }
            changes.push(OffsetChange { time, offset: parse_offset(offset)? });
        }
        Ok(Self { first_offset, changes: changes.into() })
    }
}

impl TryFrom<String> for Zone {
    type Error = MalformedZone;

    fn try_from(text: String) -> Result<Self, MalformedZone> {
        text.parse()
    }
}

impl From<Zone> for String {
    fn from(zone: Zone) -> Self {
        zone.to_string()
    }
}

/// The C library's offset from UTC at a time; 0 if it has none.
#[allow(clippy::useless_conversion, reason = "the type of the field depends on the platform")]
fn machine_offset(time: i64) -> i64 {
    let mut fields = MaybeUninit::<libc::tm>::uninit();
    // SAFETY: both pointers are valid, and the function is thread-safe.
    let converted = unsafe { libc::localtime_r(&raw const time, fields.as_mut_ptr()) };
    // SAFETY: the result is null, or points to the fields, which are then initialized.
    unsafe { converted.as_ref() }.map_or(0, |fields| fields.tm_gmtoff.into())
}

/// Whether SQL passes `'localtime'` or `'utc'` to a date function. Elsewhere those strings are data.
pub(crate) fn has_modifier(sql: &str) -> bool {
    const FUNCTIONS: [&str; 6] = ["date", "time", "datetime", "julianday", "unixepoch", "strftime"];
    let is_among =
        |words: &[&str], text: &str| words.iter().any(|word| word.eq_ignore_ascii_case(text));

    // For each open parenthesis, whether it belongs to a date function.
    let mut calls = Vec::new();
    let mut previous = "";
    for token in tokens(sql).filter(Token::is_significant) {
        match token.text {
            "(" => calls.push(is_among(&FUNCTIONS, previous)),
            ")" => drop(calls.pop()),
            text if calls.last() == Some(&true) && is_among(&["'localtime'", "'utc'"], text) => {
                return true;
            }
            _ => {}
        }
        previous = token.text;
    }
    false
}

/// The current zone of one database, which all its connections share.
#[derive(Debug, Default)]
pub struct LocalTime {
    zone: RwLock<Zone>,
    is_used: AtomicBool,
}

/// What `rq_local_time` in `sqlite.c` finds on a connection.
#[repr(C)]
struct ConnectionData {
    offset_at: extern "C" fn(&Self, i64) -> i64,
    local_time: Arc<LocalTime>,
}

impl LocalTime {
    /// The zone as of the last applied entry.
    pub fn zone(&self) -> Zone {
        self.zone.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Whether a statement of this process has converted a time with the zone.
    pub fn is_used(&self) -> bool {
        self.is_used.load(Ordering::Relaxed)
    }

    pub(crate) fn record_use(&self) {
        self.is_used.store(true, Ordering::Relaxed);
    }

    pub(crate) fn set_zone(&self, zone: Zone) {
        *self.zone.write().unwrap_or_else(PoisonError::into_inner) = zone;
    }

    /// Makes a connection use this database's zone instead of the machine's.
    ///
    /// # Errors
    /// SQLite is out of memory.
    pub(crate) fn attach(self: &Arc<Self>, connection: &Connection) -> Result<(), SqliteError> {
        extern "C" fn offset_at(data: &ConnectionData, time: i64) -> i64 {
            data.local_time.record_use();
            data.local_time.zone.read().unwrap_or_else(PoisonError::into_inner).offset_at(time)
        }

        unsafe extern "C" fn release(data: *mut c_void) {
            // SAFETY: SQLite calls this once, with the box that it was given.
            drop(unsafe { Box::from_raw(data.cast::<ConnectionData>()) });
        }

        let data =
            Box::into_raw(Box::new(ConnectionData { offset_at, local_time: Arc::clone(self) }));
        // SAFETY: the handle is used only during this call.
        let handle = unsafe { connection.handle() };
        // SAFETY: SQLite copies the name, and owns the data from now on, even if the call fails.
        let code = unsafe {
            ffi::sqlite3_set_clientdata(
                handle,
                c"rq_local_time".as_ptr(),
                data.cast(),
                Some(release),
            )
        };
        match code {
            ffi::SQLITE_OK => Ok(()),
            code => Err(SqliteError { code, message: "out of memory".to_owned() }),
        }
    }
}

#[cfg(test)]
mod tests;
