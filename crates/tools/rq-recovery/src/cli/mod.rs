//! The typed arguments of the commands. They derive their parsers, so `rqctl` and `rqsh` accept the same flags.

mod archive;
mod backup;
mod retention;
mod target;

pub use self::{
    archive::{Archive, ArchiveServe, ArchiveUrl, ArchiveWatch, StaleAction, Store, parse_store},
    backup::{
        Backup, BackupCreate, BackupDrill, BackupFileFormat, BackupPrune, Boot, Restore,
        RestoreFrom,
    },
    retention::Retention,
    target::RecoveryTarget,
};
