//! The typed arguments of the commands. They derive their parsers, so `rqctl` and `rqsh` accept the same flags.

mod activity;
mod batch;
mod cluster;
mod comparison;
mod doctor;
mod history;
mod report;
mod shrink;

pub use self::{
    activity::{Query, StatementOrder},
    batch::Batch,
    cluster::{Health, Leader, Node, NodeState, Roll, Snapshot, Status, Transaction},
    comparison::{Diff, Rehearse},
    doctor::Doctor,
    history::{History, HistoryCommand, HistoryList, Undo, WriteFilters},
    report::{PastTime, Report},
    shrink::Shrink,
};
