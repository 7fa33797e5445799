//! Backs up the database to a directory or an object store, and restores it.
//!
//! [`Backups`] copies the database at an interval, on the leader only and only after a change, and stores the copy
//! as configured by a [`BackupConfig`]. [`download`] fetches a backup for a new cluster, as configured by a
//! [`RestoreConfig`]. Storage is provided by `rq-blob`. The crate knows neither SQLite nor Raft: the trait [`Database`]
//! is all it needs from the node.
//!
//! # The steps of a backup
//!
//! 1. `Backups::round` checks whether anything changed since the last backup. It compares the index of the last change,
//!    which is stored with each backup, so that this works after a restart and a change of leader.
//! 2. [`Database::copy`] puts a complete copy into the scratch directory.
//! 3. `content` reads the copy on its own thread, compresses and encrypts it, and passes it on in chunks.
//! 4. `destination` uploads the chunks. The backup becomes visible only if all of them were read correctly and this
//!    node is still the leader; otherwise the upload is aborted.
//! 5. If configured, the backup is read back and compared, and older ones are deleted.
//!
//! While the node reports damage, each backup overwrites one extra file instead, and nothing is deleted.

mod config;

mod content;
mod destination;
mod name;
mod stop;

mod backups;
mod error;
mod foreign;
mod keep;
mod neighbors;
mod newest;
mod order;
mod restore;
mod source;
mod succession;

pub use backups::{Backups, Counts, Database, DatabaseStream, Status, WriteDatabase};
pub use config::{BackupConfig, RestoreConfig};
pub use error::{ConfigError, Error};
pub use foreign::{ForeignBackup, RestoreSource};
pub use keep::{Keep, PIN_SUFFIX, RetentionCandidate, is_in_future};
pub use name::time as time_in_name;
pub use neighbors::{
    DirectoryEntry, VERIFIED_SUFFIX, ignored_wal_objection, is_reserved_name, later_files_warning,
};
pub use newest::{
    SCHEMA_PROBE_BYTES, has_empty_schema, preserved_name, restore_objection, split_preserved_name,
};
pub use order::{BackupFacts, BackupPlace, BackupStamp, MANIFEST_SUFFIX, order};
pub use restore::{Downloaded, download};
pub use source::{
    DUMP_PROBE_BYTES, SQLITE_MAGIC, SourceError, SourceFile, copy_advice, is_sql_dump,
    skip_comments,
};
pub use succession::{NewestBackup, OtherBackup};
