//! Keeps one SQLite database as a deterministic state machine: applies log entries, serves queries and runs
//! checkpoints. This is the only crate with unsafe code.
//!
//! The database is a file in WAL mode that stock SQLite can read at any time. Each log entry is applied as one
//! transaction, which also records the entry's index. So after a restart the node opens the file, reads the applied
//! index and continues from there.
//!
//! # Parts
//!
//! [`Database::open`] returns three main parts, each for its own kind of thread:
//!
//! - [`Writer`] applies entries: the only connection that writes.
//! - [`Readers`] serves queries: a pool of read-only connections, each reset after use.
//! - [`Checkpointer`] copies the WAL into the database file while the writer runs, and makes the file durable, so that
//!   the log may be purged.
//!
//! They share only the file, with one exception: the writer does the last step of a checkpoint
//! ([`Writer::finish_checkpoint`]), while new reads wait for a few milliseconds.
//!
//! # One entry, from call to commit
//!
//! 1. [`Writer::apply`] checks that the entry is the next one, and sets clock and seed (`entry::context`).
//! 2. `Writer::apply_batch` begins the transaction and runs each request as an `Execution` (`apply/execute.rs`). Each request
//!    finds the connection in the state of a freshly opened one (`session`).
//! 3. `Execution::run_string` takes each statement of a string from the cache, or compiles it (`statements`); the
//!    authorizer allows or refuses it and records what it does (`facts`).
//! 4. BEGIN and similar statements are mapped to savepoints (`transaction`). PRAGMAs with a lasting effect are executed
//!    by our own code. Everything else runs under the request's budget (`budget`, `cost`) and a memory limit (`memory`).
//! 5. If a statement ended the whole transaction or left partial changes, or a deferred foreign key is violated, the
//!    `Plan` records it and the entry is run again from step 2 with that knowledge (`plan`).
//! 6. A [`ChangeListener`] and a [`HistorySink`] learn which rows were changed (`changes`, `history`).
//! 7. `State::set_applied` (`file/state.rs`) records the entry, `WriterConnection::commit` commits, and the outcomes are
//!    returned.
//!
//! VACUUM cannot run inside a transaction, and it clears the header that holds the applied index. A record in the
//! metadata file shows afterwards whether VACUUM completed (`maintenance`, `metadata`).
//!
//! # Interactive transactions
//!
//! A transaction that spans requests is recorded in a [`Transcript`]. It reads on a [`Snapshot`] until its first write.
//! From then on it is a *dry run* on the leader's writer (`apply/dry_run.rs`), which is always rolled back. Its writes
//! then become one entry.
//!
//! # Page entries
//!
//! A transaction on a mount arrives as pages ([`PageCommit`]), which the leader checks and every node writes through the
//! pager (`apply/pages.rs`). [`PageHistory`] tells mounts which pages to fetch.
//!
//! # Shrinking
//!
//! A [`Shrinker`] on the leader finds the pages at the end of the file. Each [`ShrinkStep`] is an entry that moves some
//! of them into free pages, and truncates the file (`shrink`).
//!
//! # Equal entries, equal pages
//!
//! Statements are replicated, not pages. So whatever a statement can see on the writer must be the same on all nodes:
//!
//! - the time comes from the entry, through our own VFS (`vfs`);
//! - randomness and counters come from our own functions (`functions`);
//! - SQLite's internal random numbers come from a generator that is seeded from the entry (`prng`);
//! - all settings are fixed (`connection`), and the library is checked (`compile_options`);
//! - whatever would reveal a difference between nodes is refused (`authorizer`).
//!
//! What remains are *local failures*, which affect only this node: a full disk, an I/O error, or lack of memory. They
//! never become a result; the entry is rolled back and retried. `error` separates the two kinds, and `disk_full` and
//! `memory` supply what SQLite's error codes do not reveal.
//!
//! # What must be durable before what
//!
//! Nothing is synced when an entry is applied: the log is the durable copy. Before the log is purged,
//! [`Checkpointer::make_durable`] syncs the WAL and returns the last entry covered; later entries must stay in the log.
//! Before the WAL restarts, SQLite has synced the database file.
//!
//! # Replacing the database file
//!
//! [`Readers::export`] copies the database for a backup. [`PageReader`] reads pages for a copy on another node. There,
//! [`Replacer`] replaces the database with the complete copy. It closes everything that has the file open meanwhile,
//! because a WAL next to a file it does not belong to would be replayed into that file.
//!
//! # Reading order
//!
//! Start with `entry` (the vocabulary), `database` and `apply::writer`. Modules import each other without a cycle
//! (`tests/repo/layers.rs` checks this). From the top down:
//!
//! - `copy` works on files that are not in use; `pages` tracks changed pages and their checksums.
//! - `database` opens the file and replaces it.
//! - `apply` applies entries; `checkpoint` checkpoints the WAL; `read` reads rows and pages.
//! - `grants` checks the statements of restricted users.
//! - `shrink` plans and checks the moves of pages.
//! - `file` manages the engine's metadata in and next to the database file.
//! - `connection`, `statement`, `functions`, `library` and `vfs` set SQLite up for the writer and the readers.

mod apply;
mod checkpoint;
mod connection;
mod copy;
mod database;
mod entry;
mod error;
mod extension;
mod file;
mod functions;
mod grants;
mod ids;
mod library;
mod limits;
mod local_time;
mod memory;
mod options;
mod pages;
mod prng;
mod read;
mod rules;
mod schema;
mod shrink;
mod statement;
#[cfg(test)]
mod testing;
mod transcript;
mod vfs;

pub use apply::dry_run::{DryRunError, StepResult};
pub use apply::group::GroupVerdict;
pub use apply::history::HistorySink;
pub use apply::pages::PageRejection;
pub use apply::position::Position;
pub use apply::reach::Reach;
pub use apply::replay::{Conflict, ConflictKind};
pub use apply::rescue::Rescue;
pub use apply::rows::ResultLimits;
pub use apply::undo::trial::UndoError;
pub use apply::writer::{ApplyError, Writer, WriterOptions};
pub use checkpoint::{Backfill, CheckpointOutcome, Checkpointer, WAL_FILE_KEPT, WalSize};
pub use copy::adopt::{
    AdoptError, adopt, check_schema_memory, mark_adopted, raise_schema_cookie, sync_adopted,
};
pub use copy::diff::{
    BrokenObject, Comparison, Damage, DiffError, Difference, LostValues, LoweredCounter,
    SchemaChange, ValueChange, Violation,
};
pub use copy::dump::{
    DumpError, RestoreImpact, TableRestore, dump, dump_pages, extract_tables, extracted_tables,
    missing_table,
};
pub use copy::exclude::{ExcludeError, exclude};
pub use copy::export::{Export, ExportError, Journal};
pub use copy::integrity::CheckReport;
pub use copy::missing::{Missing, missing_in_schema};
pub use copy::script::{ScriptError, run_script, run_script_within};
pub use copy::stored_state::stored_state;
pub use copy::survey::{
    TableRows, check_file, checkpoint_file, count_rows, count_rows_of, examine_file,
    list_definitions, query_file,
};
pub use database::interrupted::{FileIdMismatch, repair_interrupted_replacement};
pub use database::replace::{Arrival, ReplaceError, ReplaceReport, Replacer};
pub use database::{Database, OpenReport};
pub use entry::page_commit::{PageCommit, PageRecord};
pub use entry::shrink_step::{PathLink, ShrinkStep};
pub use entry::{
    Applied, Budget, ChangeListener, Counters, Details, Entry, EntryId, EntryRequest,
    EntryTransaction, Maintenance, Mode, MountState, Operation, RESULTS_TOO_LARGE, RequestOutcome,
    SessionState, Settings, SpaceLimit, TimedOutcome, TransactionStep,
};
pub use error::corruption::CorruptionSigns;
pub use error::{LocalError, LocalKind, OpenError};
pub use extension::functions::ExtensionFunctions;
pub use extension::{ExtensionError, extensions, use_extensions, versioned_extensions};
pub use file::checksum::checksum_of_page;
pub use file::header::{Mark, file_id_from};
pub use file::history::PageHistory;
#[cfg(feature = "testing")]
pub use file::image::Image;
pub use file::metadata::SmallFile;
pub use file::page_set::PageSet;
pub use file::skips::Skips;
pub use file::state::{MaintenanceTimes, StoredState};
pub use file::sums::{ChangedPage, Sums, canonical, lock_page};
pub use grants::{CheckedText, GrantTarget, GrantTargets, SchemaNames};
pub use ids::order::OrderViolation;
pub use ids::{IdFloor, IdRange, reservations::IdReservations};
pub use library::compile_options::sqlite_version;
pub use limits::LONGEST_TEXT;
pub use local_time::{LocalTime, MalformedZone, Zone};
pub use memory::large_blocks::ReleasingAllocator;
pub use memory::large_writes::{LargeWrite, available_to_reads, set_large_write_bytes};
pub use memory::{DEFAULT_MEMORY, limit_reads};
pub use options::{
    DEFAULT_READ_TEMPORARY_BYTES, DEFAULT_READERS_MAX, DEFAULT_SNAPSHOTS_MAX, Options,
};
#[cfg(feature = "testing")]
pub use pages::application::ApplicationCopy;
pub use pages::mirror::{Label, PageWriter, WalKeeper};
pub use pages::mounted::{MountedDatabase, PageTransaction};
pub use pages::replacement::FileReplacement;
pub use pages::tracker::{TrackedSnapshot, Tracker, WriteRecorder};
pub use pages::usage::FileUsage;
pub use pages::watched::WatchedDatabase;
pub use read::page_reader::{
    DatabaseSize, PageReadError, PageReader, PageReaderHandle, PageSnapshot,
};
pub use read::query::{Query, QueryEnd, ReadOrWrite};
pub use read::readers::snapshot::{ReadLimits, Snapshot};
pub use read::readers::{CancelFlag, QueryError, Readers, ReadersStatus};
pub use rules::{
    EXTENSIONS, NEWEST_RULES, OLDEST_RULES, RULES_5, RULES_6, RULES_8, RULES_9, RULES_10, RULES_11,
    RULES_12, SESSIONS, UNDO,
};
pub use shrink::job::{ShrinkAction, ShrinkError, ShrinkEstimate, Shrinker};
#[cfg(feature = "testing")]
pub use shrink::omission::ShrinkRule;
pub use shrink::pages::ShrinkRefusal;
pub use statement::pragma::{LonePragma, ends_with_request, is_true};
pub use transcript::{RecordedStep, Transcript};
#[cfg(target_os = "linux")]
pub use vfs::mapped_index::survive_full_disk;
pub use vfs::write_back::PacedFile;
pub use vfs::{FaultDisk, remote::PageSource};
#[cfg(feature = "testing")]
pub use vfs::{
    faults::{FaultHook, FileKind, FileOperation, OperationKind, Verdict},
    unsynced::{FilePart, UnsyncedEffect},
};
