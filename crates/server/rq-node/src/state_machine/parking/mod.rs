//! This node's part in deciding about an entry that fails or is cancelled; `skipping` has the protocol and its rules.
//!
//! The applier asks [`Parking::admit`] before each entry. Only the applier's thread changes the stored state, and it
//! holds no lock that others need while it writes.

mod crashes;
pub(crate) mod fence;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

use rq_sql::{ErrorKind, Origin, SqlError, messages::SKIPPED_WRITE};
use rq_sqlite::{Skips, Writer};
use rq_storage::{read_small, replace_small};
use rq_sync::lock;
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

use self::{crashes::Crashes, fence::Fence};
use crate::{
    Error, OpenError,
    base::{environment::Environment, sqlite_version::SqliteVersion},
};

/// Takes the place of the failure in the promise for a cancelled entry.
const CANCELLED: &str = "a user has cancelled it";

/// After this many crashes on one entry, the node parks.
const CRASHES_MAX: u64 = 3;
const FILE_BYTES_MAX: usize = 1024 * 1024;

/// How an entry may be skipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Skippable {
    /// Later entries depend on the entry, or a part of the entry has taken effect.
    Never,
    /// The entry is older than rules 5, so a node that does not know the protocol may have applied it.
    ByOperator,
    /// The entry may be skipped once all deciders have promised that they never applied it.
    ByPromises,
}

/// Why an entry does not run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Obstacle {
    /// This node is not a decider, and knows of no node that has applied the entry.
    NotDecider,
    /// The entry holds SQL that was proposed under this other version of SQLite (`upgrading`).
    OtherSqlite(SqliteVersion),
    /// The entry has failed here, for this reason.
    Failed(String),
    /// The entry has failed again after another node applied it, so this node needs a repair.
    FailedAlone(String),
    /// The entry was interrupted here, because a user cancels it.
    Cancelled,
}

/// What the applier does with an entry.
pub(crate) enum Admission {
    Run,
    Skip,
    Park(Obstacle),
}

/// The entry before which the applier has stopped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ParkedEntry {
    pub(crate) index: u64,
    pub(crate) obstacle: Obstacle,
    pub(crate) skippable: Skippable,
    /// The encoded membership at the entry, whose members are its deciders.
    pub(crate) membership: Vec<u8>,
}

/// What a node tells others about failing entries, in addition to its applied index.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub(crate) struct ParkingReport {
    /// The entry at which the node is parked.
    #[prost(uint64, optional, tag = "1")]
    pub(crate) parked: Option<u64>,
    /// The entries that the node has never applied, and will not run unless another node has.
    #[prost(uint64, repeated, tag = "2")]
    pub(crate) promised: Vec<u64>,
    /// See [`Skips::indexes`].
    #[prost(uint64, repeated, tag = "3")]
    pub(crate) skipped: Vec<u64>,
    /// See [`Skips::known_from`].
    #[prost(uint64, tag = "4")]
    pub(crate) skips_known_from: u64,
    /// The promised or skipped entries that a user has cancelled.
    #[prost(uint64, repeated, tag = "5")]
    pub(crate) cancelled: Vec<u64>,
}

/// The content of `raft/parked.json`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Stored {
    /// The promised entries, each with its failure.
    promises: BTreeMap<u64, String>,
    /// Another node has applied every entry up to this one that is not recorded as skipped.
    confirmed: u64,
    /// The entries before this one precede a recovery from a lost quorum. Their deciders may be gone.
    recovered_at: u64,
}

#[derive(Default)]
struct State {
    stored: Stored,
    /// A copy of [`Writer::skips`], which can be read while the disk is slow.
    skips: Skips,
    parked: Option<ParkedEntry>,
    /// The entries up to this one may run whatever their SQLite version.
    any_sqlite_up_to: u64,
}

/// Returns whether an encoded membership makes this node a decider.
pub(crate) type IsDecider = Box<dyn Fn(&[u8]) -> bool + Send + Sync>;

/// This node's state and decisions about failing entries; see the module documentation.
pub(crate) struct Parking {
    pub(crate) fence: Arc<Fence>,
    pub(crate) is_decider: IsDecider,
    /// Notified when the applier parks.
    pub(crate) has_parked: Arc<Notify>,
    pub(crate) environment: Environment,
    path: PathBuf,
    crashes: Mutex<Crashes>,
    state: Mutex<State>,
}

impl Parking {
    /// Reads the state from the directory of the log.
    ///
    /// # Errors
    /// The promises cannot be read.
    pub(crate) fn open(
        environment: &Environment,
        raft: &Path,
        writer: &Writer,
        is_decider: IsDecider,
    ) -> Result<Self, OpenError> {
        let path = raft.join("parked.json");
        let unreadable = |reason: String| {
            OpenError::Log(format!(
                "{}: {reason}; if the other nodes accept writes, or there are none, remove this file",
                path.display()
            ))
        };
        let stored = match read_small(&*environment.files, &path, FILE_BYTES_MAX) {
            Ok(Some(bytes)) => {
                serde_json::from_slice(&bytes).map_err(|it| unreadable(it.to_string()))?
            }
            Ok(None) => Stored::default(),
            Err(error) => return Err(unreadable(error.to_string())),
        };
        let crashes = Crashes::open(&*environment.files, raft);
        let has_gone_back = crashes.last_index() > writer.base() + 1;
        Ok(Self {
            fence: Arc::new(Fence::open(environment, raft, has_gone_back)),
            is_decider,
            has_parked: Arc::default(),
            environment: environment.clone(),
            path,
            crashes: Mutex::new(crashes),
            state: Mutex::new(State { stored, skips: writer.skips(), ..State::default() }),
        })
    }

    /// Decides what to do with the next entry.
    pub(crate) fn admit(
        &self,
        index: u64,
        skippable: Skippable,
        sqlite: Option<SqliteVersion>,
        is_decider: bool,
    ) -> Admission {
        if skippable == Skippable::Never {
            return Admission::Run;
        }
        let crashes = lock(&self.crashes).of(index);
        let crashed = || format!("the process ended {crashes} times while applying it");
        let State { stored, skips, any_sqlite_up_to, .. } = &*lock(&self.state);
        if skips.indexes.contains(&index) {
            Admission::Skip
        } else if let Some(other) = sqlite.filter(|it| *it != self.environment.sqlite())
            && index > *any_sqlite_up_to
        {
            Admission::Park(Obstacle::OtherSqlite(other))
        } else if index <= stored.confirmed {
            // Another node has passed this entry, so one more attempt is allowed.
            if crashes > CRASHES_MAX {
                Admission::Park(Obstacle::FailedAlone(crashed()))
            } else {
                Admission::Run
            }
        } else if let Some(failure) = stored.promises.get(&index) {
            if failure == CANCELLED {
                Admission::Park(Obstacle::Cancelled)
            } else {
                Admission::Park(Obstacle::Failed(failure.clone()))
            }
        } else if crashes >= CRASHES_MAX {
            Admission::Park(Obstacle::Failed(crashed()))
        } else if skippable == Skippable::ByPromises && !is_decider && index >= stored.recovered_at
        {
            Admission::Park(Obstacle::NotDecider)
        } else {
            Admission::Run
        }
    }

    /// Whether this node knows that the entry is skipped, or that another node has applied it.
    pub(crate) fn is_decided(&self, index: u64) -> bool {
        let State { stored, skips, .. } = &*lock(&self.state);
        index <= stored.confirmed || skips.indexes.contains(&index)
    }

    /// Whether the entry precedes a recovery from a lost quorum, so that any survivor may run it.
    pub(crate) fn precedes_recovery(&self, index: u64) -> bool {
        index < lock(&self.state).stored.recovered_at
    }

    pub(crate) fn has_promised(&self, index: u64) -> bool {
        lock(&self.state).stored.promises.contains_key(&index)
    }

    /// Lets this process run the entries up to `index`, even if they were proposed under another SQLite, until the
    /// applier parks again.
    pub(crate) fn permit_any_sqlite(&self, index: u64) {
        lock(&self.state).any_sqlite_up_to = index;
    }

    /// Records that an attempt to apply this entry begins.
    pub(crate) fn begin_attempt(&self, index: u64) {
        lock(&self.crashes).begin(index);
    }

    /// Records that the last attempt was no crash: it returned an error, or the node is shut down.
    pub(crate) fn forget_crashes(&self) {
        lock(&self.crashes).reset();
    }

    /// The obstacle of an entry whose attempt has just failed.
    pub(crate) fn obstacle(&self, index: u64, failure: String) -> Obstacle {
        if self.is_decided(index) {
            Obstacle::FailedAlone(failure)
        } else {
            Obstacle::Failed(failure)
        }
    }

    /// The entry before which the applier has stopped, if any.
    pub(crate) fn parked(&self) -> Option<ParkedEntry> {
        lock(&self.state).parked.clone()
    }

    pub(crate) fn set_parked(&self, parked: Option<ParkedEntry>) {
        let mut state = lock(&self.state);
        if parked.is_some() {
            // A node with the other SQLite may join during the wait.
            state.any_sqlite_up_to = 0;
        }
        state.parked = parked;
        drop(state);
        self.has_parked.notify_one();
    }

    /// Promises not to run the entry at which the node is parked, if the rules allow that.
    ///
    /// # Errors
    /// The promise cannot be stored, and is not made.
    pub(crate) fn promise(&self) -> Result<(), String> {
        let Some(ParkedEntry { index, obstacle, skippable, .. }) = self.parked() else {
            return Ok(());
        };
        let failure = match obstacle {
            Obstacle::Failed(failure) => failure,
            Obstacle::Cancelled => CANCELLED.to_owned(),
            _ => return Ok(()),
        };
        if skippable != Skippable::ByPromises || !self.fence.is_below(index) {
            return Ok(());
        }
        self.store(|stored| {
            // Earlier entries are decided. Later ones may have been promised before a power cut.
            stored.promises = stored.promises.split_off(&index);
            stored.promises.insert(index, failure);
        })
    }

    /// Records that another node has passed the entries up to `index`. Its skips must be recorded first.
    ///
    /// # Errors
    /// The file cannot be written.
    pub(crate) fn confirm(&self, index: u64) -> Result<(), String> {
        self.store(|stored| stored.confirmed = stored.confirmed.max(index))
    }

    /// Lets this node run the entries before `index` even if it is not one of their deciders.
    ///
    /// # Errors
    /// The file cannot be written.
    pub(crate) fn record_recovery(&self, index: u64) -> Result<(), String> {
        self.store(|stored| stored.recovered_at = index)
    }

    /// Records durably that these entries are skipped. Those in `cancelled` have not failed.
    ///
    /// # Errors
    /// The database's metadata cannot be written.
    pub(crate) fn skip(
        &self,
        writer: &mut Writer,
        indexes: &[u64],
        cancelled: &[u64],
    ) -> Result<(), String> {
        debug_assert!(
            indexes.iter().all(|index| *index > writer.base() || self.is_skipped(*index)),
            "no entry is both applied and skipped"
        );
        writer.record_skips(indexes, cancelled).map_err(|error| error.to_string())?;
        self.reload_skips(writer);
        Ok(())
    }

    /// Must be called after the database was replaced, before its applied index is published.
    pub(crate) fn reload_skips(&self, writer: &Writer) {
        let skips = writer.skips();
        lock(&self.state).skips = skips;
    }

    pub(crate) fn is_skipped(&self, index: u64) -> bool {
        lock(&self.state).skips.indexes.contains(&index)
    }

    /// The error of each request of a skipped entry.
    pub(crate) fn skip_error(&self, index: u64) -> SqlError {
        let (kind, message) = if self.was_cancelled(index) {
            (ErrorKind::Cancelled, Error::Cancelled.to_string())
        } else {
            (ErrorKind::Other, SKIPPED_WRITE.to_owned())
        };
        SqlError::new(kind, message, Origin::Write)
    }

    /// Whether an entry was skipped because a user has cancelled it.
    pub(crate) fn was_cancelled(&self, index: u64) -> bool {
        lock(&self.state).skips.cancelled.contains(&index)
    }

    /// The report for other nodes. It covers every applied index that was read before this call.
    pub(crate) fn report(&self) -> ParkingReport {
        let State { stored, skips, parked, .. } = &*lock(&self.state);
        let promised_cancels = stored.promises.iter().filter(|(_, failure)| *failure == CANCELLED);
        let cancelled = promised_cancels.map(|(index, _)| index).chain(&skips.cancelled);
        ParkingReport {
            cancelled: cancelled.copied().collect(),
            parked: parked.as_ref().map(|parked| parked.index),
            promised: stored.promises.keys().copied().collect(),
            skipped: skips.indexes.iter().copied().collect(),
            skips_known_from: skips.known_from,
        }
    }

    fn store(&self, change: impl FnOnce(&mut Stored)) -> Result<(), String> {
        let before = lock(&self.state).stored.clone();
        let mut stored = before.clone();
        change(&mut stored);
        if stored != before {
            let bytes = serde_json::to_vec(&stored).map_err(|error| error.to_string())?;
            replace_small(&*self.environment.files, &self.path, &bytes)
                .map_err(|error| error.to_string())?;
            lock(&self.state).stored = stored;
        }
        Ok(())
    }
}
