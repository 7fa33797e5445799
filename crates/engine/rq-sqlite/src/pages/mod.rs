//! Tracks a database page by page, for consistency checks between nodes and for the archive.
//!
//! After each commit the numbers of the written pages are taken from SQLite's index of the WAL (`file::written`). A
//! [`Tracker`](tracker::Tracker) reads only these pages again to keep a checksum of every page (`sums`). It reads them
//! through SQLite, so the WAL may restart at any time. `watched` does the same for a file that another program writes.
//! `mirror` and `mounted` go the other way: they write pages into a file while others read it.

#[cfg(feature = "testing")]
pub(crate) mod application;
pub(crate) mod mirror;
pub(crate) mod mounted;
pub(crate) mod replacement;
pub(crate) mod tracker;
pub(crate) mod usage;
mod users;
mod wal_index;
pub(crate) mod watched;
