//! The typed arguments of the commands. They derive their parsers, so `rqctl` and `rqsh` accept the same flags.

mod activity;
mod archive;
mod backup;
mod batch;
mod cluster;
mod comparison;
mod cron;
mod doctor;
mod global;
mod history;
mod load;
mod parsing;
mod retention;
mod shrink;
mod target;

pub use self::{
    activity::{Query, StatementOrder},
    archive::{Archive, ArchiveServe, ArchiveUrl, ArchiveWatch, StaleAction, Store, parse_store},
    backup::{
        Backup, BackupCreate, BackupDrill, BackupFileFormat, BackupPrune, Boot, Restore,
        RestoreFrom,
    },
    batch::Batch,
    cluster::{Health, Leader, Node, NodeState, Roll, Snapshot, Status, Transaction},
    comparison::{Diff, Rehearse},
    cron::CronOptions,
    doctor::Doctor,
    global::{GlobalOptions, LogFormat},
    history::{History, HistoryCommand, HistoryList, Undo, WriteFilters},
    load::{ColumnType, Decimal, Existing, Load, RowFormat, Rows},
    parsing::{attach_compress_value, protect_leading_comment, reason, unless_accidental_help},
    retention::Retention,
    shrink::Shrink,
    target::RecoveryTarget,
};
