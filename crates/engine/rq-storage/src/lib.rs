//! Durable storage: the files a node must find intact after a power cut (log segments, vote, node identity).
//!
//! The crate is synchronous, and knows only bytes, index and term.
//!
//! This is the most critical code in the project: an acknowledged write exists in these files and, until a quorum has
//! it, nowhere else. Each rule below is therefore asserted where it could be broken. `log/crash.rs` tests the rules: it
//! crashes at random file operations, drops unsynced data, and compares the log with a model.
//!
//! # What is durable before what
//!
//! | first | then |
//! |---|---|
//! | a segment full of zeros, and its name | its header |
//! | the header | the first record in it |
//! | all records of a segment | the header of the next |
//! | records, votes, marks, removals | their completion |
//! | the marker for a truncation in progress | its first effect |
//! | the truncation | the removal of that marker, then later records |
//! | the purge marker | the first removal of a segment |
//! | `raft/incarnation` | `node.json`, then anything in the log |
//!
//! A failed write or sync is final ([`Health::Failed`]). Files read at start are synced before anything relies on
//! them: a killed process leaves writes in the page cache, which a later power cut can still lose.
//!
//! # The walk of one append
//!
//! 1. [`Log::append`] checks that the records follow the last one (`State::check_append` in `log/shared.rs`), adds them
//!    to the in-memory tail, queues them under the same lock (`State::append`), and returns. From
//!    now on [`Log::read`] returns them.
//! 2. The flusher wakes (`driver::run`), takes *everything* queued (`Flusher::fetch`) and finds the
//!    run of appends at the front (`Flusher::append_run`).
//! 3. The records are encoded one after the other (`Batch::add`, `record::encode`), as many as fit into the segment,
//!    then written with one write and one sync (`ActiveSegment::write`). The rest goes into the next segment, which a
//!    helper has already prepared (`Flusher::begin_segment`, `Preparer`).
//! 4. The batch can now be read from disk, and may be dropped from the in-memory tail (`publish`,
//!    `State::mark_flushed`, `State::trim_cache`).
//! 5. The completions are called in order (`Flusher::complete_written`).
//!
//! The next batch accumulates during step 3. A single record thus never waits for others, and under load one sync
//! serves all records that arrived during the previous one.
//!
//! # Where to find what
//!
//! - [`Files`] and [`File`] are the interface to the disk; `FaultFiles` (feature `testing`) injects faults.
//! - [`Log`] is the log with vote and purge marker. Its formats are described in `log/record.rs`,
//!   `log/segment.rs` and `log/state.rs`, the repair after a crash in `log/repair.rs`.
//! - [`DataDirectory`] is the lock, the identity and the layout of a node's directory. [`DirectoryView`] reads one without
//!   changing it.
//!
//! Other crates decide what a payload means, when to purge, and who may vote for whom.

mod files;
mod removal;
mod scratch;

#[cfg(feature = "testing")]
mod faults;

mod log;

mod foreign;
mod identity;
mod inspect;

mod error;

#[cfg(test)]
mod testing;

pub use crate::{
    error::{Error, ForeignData},
    files::{DirectoryEntry, File, Files, RealFiles, read_small, replace_small},
    identity::{
        DIRECTORY_FORMAT, DataDirectory, Identity, IdentityProblem, NodeIdentity,
        unrecorded_start_ms,
    },
    inspect::{DirectoryView, UntouchedFiles, check_foreign_data},
    log::{
        Completion, Defect, Execution, Health, Log, LogOptions, LogSpace, LogState, Position,
        RECORD_BYTES_MAX, RECORD_HEADER_BYTES, Record, Recovery, Salts, TornTail, Vote,
    },
    removal::Disposable,
};
#[cfg(feature = "testing")]
pub use crate::{
    faults::{FaultFiles, FaultHook, Operation, OperationKind, Verdict},
    log::decode_records,
};
