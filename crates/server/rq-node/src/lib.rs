//! One member of the cluster: Raft, state machine, snapshots, read levels.
//!
//! # The walk of a write
//! Read these ten files. The crate documentation of `rq-http` describes how a request reaches the first one.
//! 1. `api/node/requests.rs`: [`Node::run`] runs the write here, or forwards it to the leader. If the leader's response
//!    is lost, `api/node/tagged.rs` finds out the outcome.
//! 2. `serving/write/mod.rs` checks the request, and waits for its turn (`serving/admission`).
//! 3. `serving/write/batcher.rs` combines all waiting requests into one command, stamped with clock, seed and settings.
//! 4. `serving/write/in_flight.rs` proposes the command.
//! 5. `replication/raft/consensus.rs` hands the command to openraft, which sends it to the followers (`raft::network`).
//! 6. `replication/raft/log.rs` appends it. `rq-storage` makes it durable, with one fsync for everything that waits.
//! 7. `replication/raft/state_machine.rs` receives the committed entry from openraft.
//! 8. `state_machine/apply/mod.rs` hands it to the applier's thread.
//! 9. `state_machine/apply/worker.rs` applies the entry.
//! 10. `rq-sqlite/src/apply/writer.rs` runs it as one SQLite transaction ([`rq_sqlite::Writer`]). That crate's
//!     documentation has the steps inside it.
//!
//! The result returns in four steps:
//! 1. `state_machine/apply/mod.rs`: the applier's thread sends `ApplyEvent::Applied` to openraft's task, which completes the proposal.
//! 2. `serving/write/in_flight.rs`: `PendingEntry::finish` awaits the proposal, and sends each request its own result.
//! 3. `serving/write/batcher.rs`: `Batcher::submit` returns that result to [`Node::run`].
//! 4. `api/node/requests.rs`: [`AcceptedRequest::write_results`] writes it to the HTTP response.
//!
//! # The walk of a read
//! 1. `api/node/requests.rs`: [`Node::run`] lets `serving/read/routing.rs` choose the node. Weak and strong reads are
//!    forwarded to the leader. Others run here, also on a follower.
//! 2. `serving/read/mod.rs` establishes the consistency level. A weak read needs this node to be the leader and to have applied
//!    an entry of its term. A linearizable read waits for a round that many reads share (`serving/read/rounds.rs`). A sole
//!    voter needs no round.
//! 3. A round runs [`replication::rpc::forward::Router::read_index`], as `api/node/wiring.rs` has arranged. A follower sends
//!    `RpcRequest::ReadIndex` (`replication/rpc/client.rs`). The leader (`api/node/dispatch.rs`) joins a round of its own, in which a quorum
//!    confirms its leadership (`Consensus::confirm`). The read then waits until that index is applied here
//!    (`state_machine/progress.rs`), unless it can pass a long entry (`serving/read/passing.rs`).
//! 4. [`AcceptedRequest::write_results`] runs the statements on the async worker, with a pooled connection (`rq-sqlite/src/read/query.rs`). A
//!    read that is long, or finds no permit (`base/worker_permits.rs`) or connection, is returned as a [`LongRead`];
//!    `rq-http/src/handlers/long_read.rs` runs it on a thread, once it is admitted. For a forwarded read the leader calls [`AcceptedRequest::collect`] instead
//!    (`api/node/dispatch.rs`), and sends all rows at once.
//!
//! # The floor plan
//! Each layer uses only those above it in this table, and modules import each other without a cycle
//! (`tests/repo/layers.rs` checks both). A layer offers its parts in one struct, such as [`state_machine::StateLayer`].
//!
//! | layer | modules |
//! |---|---|
//! | [`base`] | `error`, `options`, `request`, `environment`; `identity` holds the node and cluster IDs; `command` defines what an entry holds; `observe` has status and metrics |
//! | [`state_machine`] | `engine` and `apply` apply entries; `progress` tracks their position; `parking` stops at an entry that cannot be applied; `cdc` and `history` record row changes; `backup` creates backups |
//! | [`replication`] | `raft` replicates the log; `rpc` finds the leader and carries other requests; `snapshot` sends a database; `stores` opens the data directory |
//! | [`serving`] | `admission` decides when a request may run; `read`, `write`, `load`; `transaction` has the write lock; `history` searches and undoes writes; `hosting` serves the mounts and directories of applications, and `kind` keeps SQL away from those directories |
//! | [`control`] | `cluster` manages the members; `probes` requests their state; `leadership` decides who leads; `consistency` compares and repairs databases; `skipping` and `upgrading` resolve parked entries; `cancelling` ends a long write; `write_waits` reports what kept writes waiting; `maintenance` checkpoints and purges the log |
//! | [`api`] | `node` opens, closes, reports status and dispatches requests; `session` is a client's connection |
//!
//! # Invariants
//! - Only `replication/raft/` names openraft.
//! - The core reaches hosting only through the two types of [`serving::hosting`], so it can be read without that module.
//! - `command::Stamper` is the only place where clock and randomness enter the log.
//! - An entry is purged from the log only after the database file holds it durably.
//! - A request is committed at most once.
//! - Clock, randomness, files and threads come through [`Environment`], so that a node can run in a simulation.

mod api;
mod base;
mod control;
mod replication;
mod serving;
mod state_machine;

#[cfg(feature = "testing")]
pub mod fuzzing;

#[cfg(test)]
mod testing;

pub use api::node::Node;
pub use api::node::peers::{Contact, MemberReport};
pub use api::node::readiness::Unready;
pub use api::node::recorder::RecorderDisk;
pub use api::node::requests::AcceptedRequest;
pub use api::node::session_host::SessionHost;
pub use api::session::{AtomicOutcome, Intent, Session, SessionSql, SessionStatement};
/// Makes an `async fn` return a boxed future. Without this, the body of a public one would
/// be compiled again in each crate that awaits it.
use async_recursion::async_recursion as boxed;
pub use base::client_scope::{CancelTarget, ClientScope};
pub use base::command::checksum::RunningChecksum;
pub use base::compatibility::CompatibleRelease;
pub use base::environment::{Clock, Entropy, Environment, SystemClock, SystemEntropy};
pub use base::error::{EffectKnown, Error, OpenError};
pub use base::free_space::policy::SpaceShortage;
pub use base::memory::decoded_bytes;
pub use base::observe::clients::{client_address, with_client_address};
pub use base::observe::histogram::{Histogram, Times};
pub use base::observe::metrics::{Counter, TransactionCounters};
pub use base::observe::shapes::StatementCounts;
pub use base::observe::slow_log::SlowLog;
pub use base::observe::status::{
    CounterMaps, DatabaseStatus, FollowerStatus, Impairment, Member, RaftStatus, Role,
    SettingsStatus, Status, TransferStatus,
};
pub use base::options::{
    Limits, Options, Reap, Recording, Sending, Snapshots, Timing, TransactionLimits,
};
pub use base::request::{Level, Request, RequestKind, ServiceReport};
pub use base::write_limits::{ExplicitLimits, default_mount_commit_bytes};
pub use control::cancelling::CancelError;
pub use control::cluster::conditional::{MemberChange, VersionedMembers};
pub use control::cluster::formation::{Directory, Formation, Lookup};
pub use control::cluster::inspection::{DirectoryContents, NextEntry};
pub use control::cluster::recovery::{RecoveryBase, check_peers_file, recovery_bases};
pub use control::local_time::LocalTimeStatus;
pub use control::probes::latency::LatencyWarning;
pub use replication::raft::latency::Latency;
pub use replication::rpc::forward::Route;
pub use replication::rpc::relay::{RelayStep, RelayedChunk, RelayedRequest};
pub use replication::rpc::shrink::{ShrinkCall, ShrinkPhase, ShrinkProgress};
pub use rq_compression::Compression;
pub use rq_mount_protocol::{ApplicationState, ApplicationStatus, MissingWrites};
pub use rq_sqlite::{
    AdoptError, Budget, ChangedPage, Counters, ExtensionError, ExtensionFunctions, LONGEST_TEXT,
    LonePragma, PageReaderHandle, PageSet, ReleasingAllocator, ScriptError, SessionState,
    TimedOutcome, Zone, check_file, ends_with_request, extensions, missing_in_schema, run_script,
    sqlite_version, use_extensions,
};
pub use rq_storage::{Execution, LogOptions, check_foreign_data, unrecorded_start_ms};
pub use rq_transport as internode;
pub use serving::admission::GateStatus;
pub use serving::history::undo::UndoResponse;
pub use serving::hosting::{
    ArchiveComparison, DirectoryStatus, MountRole, MountStatus, PageResponse, Predecessor,
};
pub use serving::load::{LoadProgress, Replacement, ReplacementError, ScriptRun, StagedLoad};
pub use serving::read::long::{CancelOnDrop, LongRead};
pub use serving::read::running::RunningRead;
pub use serving::transaction::coordinator::{Begin, BeginOption, Caller, SessionRights};
pub use serving::transaction::error::{SessionError, StatementError};
pub use serving::transaction::listing::{OpenTransaction, OpenTransactions, TransactionState};
pub use serving::transaction::outcome::{NotCommitted, StoredOutcome, TransactionOutcome};
pub use serving::transaction::result::StatementOutput;
pub use serving::transaction::writer_use::RunningDryRun;
pub use serving::write::holds::WriteHold;
pub use state_machine::apply::STACK_BYTES;
pub use state_machine::backup::{
    Backup, Content, CopyError, CopyForm, DatabaseCopy, ScratchFile, Sha256,
};
pub use state_machine::cdc::{
    Bookmark, Recorded, Start, Subscription,
    excerpt::{FetchOutcome, Wanted},
};
pub use state_machine::current_entry::RunningWrite;
