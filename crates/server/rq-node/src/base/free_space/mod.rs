//! Owns the free space of this node's disk.
//!
//! Everything that can grow asks here. [`DiskGauge`] measures, and the pure functions of
//! [`policy`] decide. As the free space falls, the users give way in this order:
//!
//! | user | gives way |
//! |---|---|
//! | the log, delivered change records, the unused part of the WAL | gradually, each within its share |
//! | the history | gradually, until nothing is left above the limit |
//! | copies for backups and mounts | above the reserve; they are read from the live database instead |
//! | loads, restore tests, the archive's files, uploads to this disk | above the reserve or the limit; they fail, or wait |
//! | reads that keep the WAL | at the limit, if that WAL is what is missing |
//! | writes that can enlarge the database | at the limit (`serving/write/disk_admission.rs`) |
//! | new change records behind a long queue | at half of the limit; they leave a gap |
//! | deletions, the steps of a shrink, a received snapshot | when they no longer fit |
//!
//! Undelivered changes and stored backups never give way.
//!
//! The *reserve* is the limit and, in a cluster of directories, what the log and the WAL may still
//! need.

mod gauge;
pub(crate) mod policy;

pub(crate) use gauge::DiskGauge;
