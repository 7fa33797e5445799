//! The subjects with which the impairments of a failing store begin.
//!
//! The program that reads a status composes these impairments, so they are the same for all releases.

/// The leader cannot write the archive.
pub const ARCHIVING_FAILS: &str = "archiving is failing";
/// A rebuilt or moved cluster waits to take the archive over.
pub const ARCHIVE_AWAITED: &str = "new writes are not archived yet";
/// The check of the archive's store after a start has failed.
pub const ARCHIVE_INACCESSIBLE: &str = "the archive is inaccessible";
/// The leader could not make an automatic backup.
pub const BACKUP_FAILED: &str = "the last automatic backup failed";
/// The check of the backups' store after a start has failed.
pub const BACKUPS_INACCESSIBLE: &str = "the store of the automatic backups is inaccessible";
