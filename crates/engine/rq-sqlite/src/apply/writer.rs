//! Applies entries of the log, one after the other, each as one SQLite transaction.
//!
//! [`Writer::apply`] has two kinds of outcome. Anything determined by the entry and the database, including a failing
//! statement, is a result, and is the same on all nodes. A failure that affects only this node is an [`ApplyError`];
//! the database is then unchanged, and the entry may be retried.
//!
//! The requests of an entry share its transaction, but succeed or fail independently: see [`Plan`] for what happens
//! when one of them rolls the transaction back.

mod disk_space;
mod listening;
mod preparation;

use std::{path::PathBuf, sync::Arc};

use rq_undo::plan::UndoEntry;
use rusqlite::ffi;
use thiserror::Error;

use crate::{
    apply::{
        chain,
        dry_run::{DryRun, run_transaction},
        execute::Execution,
        history::{
            HistorySink,
            catalog::{Catalog, HeaderField},
        },
        plan::{Plan, Stop},
        position::Position,
        rescue::Rescue,
        rows::{Collector, ResultLimits},
        session::WriterConnection,
        undo,
    },
    checkpoint::{self, CheckpointOutcome, WalGauge},
    connection::VfsConnection,
    entry::{
        Applied, ChangeListener, Entry, EntryId, EntryRequest, EntryTransaction, Maintenance,
        MountState, Operation, RequestOutcome, context::EntryContext, page_commit::PageCommit,
    },
    error::{LocalError, LocalKind, SqliteError, local_error},
    file::{
        header::{Mark, change_counter},
        metadata::{Closed, Metadata},
        skips::Skips,
        state::{State, StoredState},
    },
    ids::{generator::IdGenerator, reservations::IdReservations},
    limits::meter::Meter,
    local_time::Zone,
    memory,
    options::Options,
    read::readers::{CancelFlag, Readers},
    rules::{RULES_5, RULES_10},
    vfs::disk_full,
};

/// The options of a writer. None of them changes the effect of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WriterOptions {
    /// How large the results of a request and of an entry may be.
    pub results: ResultLimits,
    /// How many compiled client statements are cached; the least recently used are evicted.
    pub cached_statements: usize,
    /// This node's memory limit for a write, by which it checks page commits and undos before they
    /// are proposed; 0 means the default.
    pub write_memory: u64,
}

impl Default for WriterOptions {
    fn default() -> Self {
        Self { results: ResultLimits::default(), cached_statements: 256, write_memory: 0 }
    }
}

/// Why an entry was not applied. The database is unchanged.
#[derive(Debug, Error)]
pub enum ApplyError {
    /// A local failure: disk, memory or a lock. The entry may be retried.
    #[error(transparent)]
    Local(LocalError),
    /// SQLite reports corruption, or a full database although the disk has space. Retrying does not help. The cause is
    /// either this node's file or the entry, which then fails on every node.
    #[error(transparent)]
    Persistent(LocalError),
    /// The flag of [`Writer::set_interrupt`] was set before the commit began.
    #[error("interrupted")]
    Interrupted,
    /// A sync failed, or the engine was misused. Retrying does not help.
    #[error("{0}")]
    Fatal(String),
}

/// The components of a writer. Statements are declared before the connection, so that they are dropped first.
#[derive(Debug)]
pub(crate) struct WriterParts {
    /// Records the last applied entry.
    pub(crate) state: State,
    /// The clock and the randomness of SQL on the connection.
    pub(crate) entry_context: Arc<EntryContext>,
    /// The reader pool, which is paused during the last step of a checkpoint.
    pub(crate) readers: Readers,
    /// The applied state found at opening.
    pub(crate) stored: StoredState,
    /// The options that the database was opened with, needed to open a replacement.
    pub(crate) options: Options,
    /// The size of the WAL.
    pub(crate) gauge: WalGauge,
    /// The connection: configured, in no transaction, without an authorizer.
    pub(crate) connection: VfsConnection,
}

/// Owns the one connection that writes.
///
/// - Applies entries in the order of their indexes, without gaps, each exactly once.
/// - Between entries no transaction is open except a dry run, and the authorizer allows internal statements.
/// - Never reads a clock or randomness, except to measure how long statements take.
#[derive(Debug)]
pub struct Writer {
    pub(crate) state: State,
    pub(crate) session: WriterConnection,
    pub(crate) metadata: Metadata,
    pub(crate) gauge: WalGauge,
    /// The copy that was made because the database file is lost.
    pub(crate) rescue_copy: Option<Result<PathBuf, LocalError>>,
    /// The directory for temporary files.
    pub(crate) scratch: PathBuf,
    pub(crate) dry_run: Option<DryRun>,
    /// The transaction of the last finished dry run, and the digest of its effect. Set only in debug builds.
    pub(crate) expected_effect: Option<(EntryTransaction, u64)>,
    /// The clock of the last entry that ran SQL, or 0 if none has since the database was opened.
    pub(crate) last_clock_ms: i64,
    /// The last entry applied when a checkpoint was last finished.
    last_checkpoint: Option<EntryId>,
    readers: Readers,
    pub(crate) applied: Option<EntryId>,
    /// The newest rules by which an entry was applied.
    rules: u32,
    pub(crate) options: WriterOptions,
    /// Receives the row changes of each entry.
    listener: Option<Arc<dyn ChangeListener>>,
    /// Receives the writes of the next entry.
    history: Option<Arc<dyn HistorySink>>,
    /// Interrupts the next entry.
    interrupt: Option<CancelFlag>,
}

impl Writer {
    /// Makes a writer of the parts of an opened database.
    ///
    /// # Errors
    /// A local failure.
    pub(crate) fn new(parts: WriterParts, options: WriterOptions) -> Result<Self, SqliteError> {
        let WriterParts {
            state,
            entry_context,
            readers,
            stored,
            options: files,
            gauge,
            connection,
        } = parts;
        readers.id_reservations().clear();
        readers.local_time().set_zone(stored.zone);
        readers.local_time().attach(&connection)?;
        let mut session = WriterConnection::new(
            connection,
            entry_context,
            IdGenerator::new(Arc::clone(readers.id_reservations())),
            options.cached_statements,
            readers.schema_gauge(),
        )?;
        session.proposed_schema_limit = crate::schema::schema_memory::limit(options.write_memory);
        session.tree_versions.commit(stored.applied.map_or(0, |id| id.index));
        session.set_rules(stored.rules)?;
        readers.set_database_rules(stored.rules);
        readers
            .listeners()
            .restart_history(session.connection(), stored.applied.unwrap_or_default());
        Ok(Self {
            state,
            session,
            metadata: readers.metadata().clone(),
            gauge,
            rescue_copy: None,
            scratch: files.scratch,
            dry_run: None,
            expected_effect: None,
            last_clock_ms: 0,
            last_checkpoint: None,
            readers,
            applied: stored.applied,
            rules: stored.rules,
            options,
            listener: files.listener,
            history: None,
            interrupt: None,
        })
    }

    /// Copies the rest of the WAL into the database file, so that the next commit restarts the WAL, and truncates a WAL
    /// file larger than `file_bytes_max`. Call [`Checkpointer::backfill`](crate::Checkpointer::backfill) first.
    ///
    /// # Errors
    /// A local failure. Nothing is lost.
    pub fn finish_checkpoint(
        &mut self,
        file_bytes_max: u64,
    ) -> Result<CheckpointOutcome, LocalError> {
        // Only a commit restarts the WAL. Repeated attempts before it would keep a long dry run from finishing.
        if self.dry_run.is_some() && self.last_checkpoint == self.applied {
            return Ok(CheckpointOutcome::default());
        }
        self.end_dry_run()?;
        self.last_checkpoint = self.applied;
        checkpoint::finish(self.session.connection(), &self.readers, &self.gauge, file_bytes_max)
    }

    /// Keeps commits from truncating the WAL file until the next [`Self::finish_checkpoint`]. Call it before
    /// backfilling.
    ///
    /// # Errors
    /// A local failure.
    pub fn clear_wal_size_limit(&mut self) -> Result<(), LocalError> {
        checkpoint::remove_size_limit(self.session.connection())
    }

    /// Records durably that the history of writes is forgotten up to this time. Snapshots carry the time.
    ///
    /// # Errors
    /// A local failure.
    pub fn forget_history(&self, until_ms: i64) -> Result<(), LocalError> {
        let recorded = self.metadata.forget_history(until_ms);
        recorded.map_err(|error| local_error("recording that the history is forgotten", &error))
    }

    /// The applied state of a database that replaces this one at entry `id`, which has these rules.
    pub fn state_with(&self, id: EntryId, rules: u32) -> StoredState {
        let state = self.metadata.state(id.index);
        StoredState { applied: Some(id), rules: state.rules.max(rules), ..state }
    }

    /// The last entry applied.
    #[cfg(feature = "testing")]
    pub fn applied(&self) -> Option<EntryId> {
        self.applied
    }

    /// What the last entry or dry run was charged for the work within its steps. An entry has the
    /// same cost on all nodes.
    pub fn last_cost(&self) -> u64 {
        self.session.entry_cost
    }

    /// How often the writer has parsed the schema again since it was opened.
    pub fn schema_parses(&self) -> u64 {
        self.session.schema_parses()
    }

    /// The entries that are recorded as skipped, including future ones. The caller applies them as empty batches.
    pub fn skips(&self) -> Skips {
        self.metadata.skips()
    }

    /// Records durably that these entries are skipped. Those in `cancelled` have not failed.
    ///
    /// # Errors
    /// A local failure.
    pub fn record_skips(&mut self, indexes: &[u64], cancelled: &[u64]) -> Result<(), LocalError> {
        self.metadata
            .add_skips(indexes, cancelled)
            .map_err(|error| local_error("recording a skipped entry", &error))
    }

    /// Whether this entry is a VACUUM that may already have rebuilt the file.
    pub fn is_half_applied(&self, index: u64) -> bool {
        self.metadata
            .vacuum()
            .is_some_and(|it| it.index == index && self.schema_cookie() != Ok(it.cookie))
    }

    /// The position in the current entry, which other threads can read during [`Self::apply`].
    pub fn position(&self) -> Arc<Position> {
        Arc::clone(&self.session.position)
    }

    /// The IDs that are reserved for concurrent transactions.
    pub fn id_reservations(&self) -> &IdReservations {
        self.readers.id_reservations()
    }

    /// The connection, for work between entries.
    pub(crate) fn connection(&self) -> &rusqlite::Connection {
        self.session.connection()
    }

    /// Sets the sink for the entries that run SQL from now on. Before rules 5 recording could change pages, so the sink
    /// receives nothing for such entries.
    pub fn set_history(&mut self, sink: Option<Arc<dyn HistorySink>>) {
        self.history = sink;
    }

    /// Sets the flag that interrupts entries from now on. It has no effect on VACUUM.
    pub fn set_interrupt(&mut self, interrupt: Option<CancelFlag>) {
        self.interrupt = interrupt;
    }

    fn is_interrupted(&self) -> bool {
        self.interrupt.as_ref().is_some_and(CancelFlag::is_cancelled)
    }

    /// Applies the next entry. Results are built only if `wants_results` is set; otherwise [`Applied::requests`] is
    /// empty, except for a transaction.
    ///
    /// # Errors
    /// See [`ApplyError`]; nothing is changed then. An entry out of order is fatal.
    pub fn apply(&mut self, entry: &Entry<'_>, wants_results: bool) -> Result<Applied, ApplyError> {
        self.check_order(entry.id)?;
        self.end_dry_run().map_err(ApplyError::Local)?;
        if self.needs_preparing(entry) {
            self.prepare(entry)?;
            // A query can have another result under new rules.
            self.session.tree_versions.record_unknown_write();
            self.session.tree_versions.commit(entry.id.index);
        }
        let _rules = Meter::follow(self.session.rules());
        debug_assert!(
            !entry.operation.runs_sql() || self.rules >= entry.rules,
            "an entry is never applied by older rules than it names"
        );
        self.session.space.cluster = entry.space.filter(|_| self.rules >= RULES_10).cloned();
        self.session.entry_context.begin_entry(entry.clock_ms, entry.seed);
        let listens = self.listener.as_ref().is_some_and(|listener| listener.listens(entry.id));
        self.session.changes.listen(listens);
        self.session.ids.get_mut().begin(entry.floors, None);
        let has_reservations = !self.id_reservations().is_empty();
        let schema_version = if has_reservations { self.schema_cookie().ok() } else { None };
        let applied = match entry.operation {
            Operation::Blank => self.apply_membership(entry, None),
            Operation::Membership(bytes) => self.apply_membership(entry, Some(bytes)),
            Operation::Batch(requests) => self.apply_batch(entry, requests, wants_results),
            Operation::Maintenance(maintenance) => {
                self.apply_maintenance(entry, maintenance, wants_results)
            }
            Operation::Transaction(transaction) => self.apply_transaction(entry, transaction),
            Operation::Group(members) => self.apply_group(entry, members),
            Operation::Pages(commit) => self.apply_pages(entry, commit),
            Operation::Mounts(mounts) => self.apply_mounts(entry, mounts),
            Operation::Zone(zone) => self.apply_zone(entry, zone),
            Operation::Undo(undo) => self.apply_undo(entry, undo),
        }?;
        // These entries can use reserved IDs without notice.
        if has_reservations
            && (matches!(entry.operation, Operation::Pages(_))
                || self.applied.is_none_or(|last| last.term != entry.id.term)
                || schema_version.is_none()
                || schema_version != self.schema_cookie().ok())
        {
            self.id_reservations().clear();
        }
        for (transaction, outcome) in entry.operation.transactions().iter().zip(&applied.requests) {
            if outcome.error.is_none() {
                self.id_reservations().release(transaction.id);
            }
        }
        self.record_writes(entry);
        let may_change_data = match entry.operation {
            Operation::Blank
            | Operation::Membership(_)
            | Operation::Mounts(_)
            | Operation::Zone(_) => false,
            Operation::Pages(PageCommit { base, .. })
            | Operation::Undo(UndoEntry { base, .. })
            | Operation::Transaction(EntryTransaction { base, .. }) => *base == self.base(),
            Operation::Group(members) => members.iter().all(|member| member.base == self.base()),
            Operation::Batch(_) | Operation::Maintenance(_) => true,
        };
        self.readers.listeners().with_history(|it| it.record_entry(entry.id, may_change_data));
        debug_assert!(self.connection().is_autocommit(), "an entry leaves no transaction open");
        self.applied = Some(entry.id);
        if entry.operation.runs_sql() {
            self.last_clock_ms = entry.clock_ms;
        }
        if listens && let Some(listener) = &self.listener {
            listener.committed(entry.id);
        }
        Ok(applied)
    }

    /// Records what an applied entry has written, for the readers and for the revalidation of open
    /// transactions.
    fn record_writes(&mut self, entry: &Entry<'_>) {
        if std::mem::take(&mut self.session.has_committed_schema_change) {
            self.readers.expire_statistics();
        }
        match entry.operation {
            Operation::Blank | Operation::Membership(_) | Operation::Mounts(_) => return,
            // Any query can have another result in the new zone.
            Operation::Zone(_) => self.session.tree_versions.record_unknown_write(),
            // A step changes no row. If it has moved roots, it has recorded a change of the schema.
            Operation::Maintenance(Maintenance::Shrink(_)) => {}
            Operation::Batch(_) | Operation::Transaction(_) | Operation::Group(_) => {
                self.session.ids.get_mut().commit_requests();
            }
            Operation::Maintenance(_) | Operation::Pages(_) | Operation::Undo(_) => {
                self.id_reservations().record_unknown_write();
                self.session.tree_versions.record_unknown_write();
            }
        }
        self.session.tree_versions.commit(entry.id.index);
    }

    /// Whether the connection has an extension that the entry does not name. The connection must then be reopened,
    /// because SQLite cannot unload an extension.
    pub fn has_extension_beyond(&self, entry: &Entry<'_>) -> bool {
        entry.operation.runs_sql()
            && self.session.extensions().iter().any(|name| !entry.extensions.contains(name))
    }

    /// Records the last applied entry, so that the file is still recognized if another program vacuums it before the
    /// next start. Nothing may be applied after this.
    ///
    /// # Errors
    /// A local failure. Nothing is lost, unless a removed file could not be saved ([`Self::rescue`]).
    pub fn close(mut self) -> Result<(), LocalError> {
        let Some(EntryId { index, .. }) = self.applied else { return Ok(()) };
        match self.rescue() {
            Some(Rescue::Database(saved)) => return saved.map(drop),
            Some(Rescue::Wal(saved)) => saved?,
            Some(Rescue::Directory) => return Ok(()),
            None => {}
        }
        // Writing the metadata would create a file in a directory that is being deleted.
        if self.is_directory_lost() {
            return Ok(());
        }
        let doing = "closing the database";
        let read = || {
            let connection = self.connection();
            // After an unfinished VACUUM, the record made for it already gives the applied index.
            let is_marked = self.state.has_table() || !Mark::read(connection)?.is_cleared();
            let (cookie, counter) = (self.schema_cookie()?, change_counter(connection)?);
            Ok(is_marked.then_some(Closed { index, cookie, counter }))
        };
        let now = read().map_err(|error: SqliteError| error.into_local(doing))?;
        let noted = now.map_or(Ok(()), |now| self.metadata.close(now));
        noted.map_err(|error| local_error(doing, &error))
    }

    fn check_order(&self, id: EntryId) -> Result<(), ApplyError> {
        let expected = match self.applied {
            None if id.index <= 1 => return Ok(()),
            None => 1,
            Some(applied) => applied.index + 1,
        };
        if id.index == expected {
            return Ok(());
        }
        Err(ApplyError::Fatal(format!("entry {} is out of order: {expected} is next", id.index)))
    }

    fn apply_membership(
        &mut self,
        entry: &Entry<'_>,
        membership: Option<&[u8]>,
    ) -> Result<Applied, ApplyError> {
        self.attempt(entry.id, |writer| {
            writer.session.lift_page_limit()?;
            writer.session.begin()?;
            if let Some(bytes) = membership {
                writer.state.set_membership(writer.session.connection(), entry.id, bytes)?;
            }
            writer.finish(entry.id)?;
            Ok(Applied::default())
        })
    }

    fn apply_mounts(
        &mut self,
        entry: &Entry<'_>,
        mounts: &MountState,
    ) -> Result<Applied, ApplyError> {
        let failed = |error| ApplyError::Local(local_error("recording the mounts", &error));
        self.metadata.replace_mounts(entry.id, mounts).map_err(failed)?;
        self.apply_membership(entry, None)?;
        Ok(Applied { requests: vec![RequestOutcome::default()] })
    }

    fn apply_zone(&mut self, entry: &Entry<'_>, zone: &Zone) -> Result<Applied, ApplyError> {
        let failed = |error| ApplyError::Local(local_error("recording the time zone", &error));
        self.metadata.replace_zone(entry.id, zone).map_err(failed)?;
        self.apply_membership(entry, None)?;
        self.readers.local_time().set_zone(zone.clone());
        Ok(Applied { requests: vec![RequestOutcome::default()] })
    }

    /// Runs requests in one transaction.
    pub(crate) fn apply_batch(
        &mut self,
        entry: &Entry<'_>,
        requests: &[EntryRequest],
        wants_results: bool,
    ) -> Result<Applied, ApplyError> {
        debug_assert!(self.dry_run.is_none(), "no dry run is open during an entry");
        let limits = wants_results.then_some(self.options.results);
        self.apply_requests(entry, Plan::default(), requests.len(), |session, plan| {
            let mut collector = limits.map(Collector::new);
            if let Some(chain) = Operation::Batch(requests).chain() {
                let outcome = chain::run(session, plan, chain, entry.settings, collector.as_mut())?;
                return Ok(if wants_results { vec![outcome] } else { Vec::new() });
            }

            let mut outcomes = Vec::with_capacity(requests.len());
            for (number, request) in requests.iter().enumerate() {
                let mut binding = Collector::binding(request, session.rules());
                let collector = binding.as_mut().or(collector.as_mut());
                let mut execution =
                    Execution::new(session, plan, request, number, entry.settings, collector);
                outcomes.push(execution.run()?);
            }
            Ok(if wants_results { outcomes } else { Vec::new() })
        })
    }

    /// Applies an interactive transaction if it directly follows its base. This check alone makes transactions
    /// serializable; the leader's write lock only makes it likely to pass.
    fn apply_transaction(
        &mut self,
        entry: &Entry<'_>,
        transaction: &EntryTransaction,
    ) -> Result<Applied, ApplyError> {
        let mut plan = Plan::default();
        if transaction.base != self.base() {
            plan.fail_as_stale();
        }
        let effect = self
            .expected_effect
            .take_if(|(dry_run, _)| dry_run == transaction)
            .map(|(_, effect)| effect);
        self.apply_requests(entry, plan, 1, |session, plan| {
            // Extra flushes change the layout of full-text indexes, but not their content.
            let effect = effect.filter(|_| !plan.flushes);
            run_transaction(session, plan, transaction, 0, entry.settings, effect)
        })
    }

    /// Applies an undo if it directly follows its base, so that no write has come after its check for conflicts.
    fn apply_undo(&mut self, entry: &Entry<'_>, undo: &UndoEntry) -> Result<Applied, ApplyError> {
        let mut plan = Plan::default();
        if undo.base != self.base() {
            plan.fail_as_stale();
        }
        let budget = entry.settings.budget;
        let entry = Entry { settings: undo::SETTINGS, ..*entry };
        self.apply_requests(&entry, plan, 1, |session, plan| {
            undo::run_entry(session, plan, undo, budget)
        })
    }

    /// Calls `run` for an entry of `count` requests, and repeats the attempt until the plan no longer changes.
    pub(super) fn apply_requests(
        &mut self,
        entry: &Entry<'_>,
        mut plan: Plan,
        count: usize,
        run: impl Fn(&mut WriterConnection, &mut Plan) -> Result<Vec<RequestOutcome>, Stop>,
    ) -> Result<Applied, ApplyError> {
        loop {
            let refused_writes = disk_full::refused_writes();
            let stop = match self.run_once(entry, &mut plan, count, &run) {
                Ok(requests) => return Ok(Applied { requests }),
                Err(stop) => stop,
            };
            self.abandon(entry.id)?;
            // A failed sync must stop the node in any case.
            let is_fatal =
                matches!(&stop, Stop::Failed(error) if error.local_kind() == Some(LocalKind::Sync));
            if self.is_interrupted() && !is_fatal {
                // A virtual table may have been interrupted while it was loading its caches.
                self.session.schema_changed();
                return Err(ApplyError::Interrupted);
            }
            let Stop::Failed(error) = stop else { continue };
            let disk_is_full = disk_full::refused_writes() != refused_writes;
            let hit_page_guard =
                error.primary() == ffi::SQLITE_FULL && !disk_is_full && !plan.exact_pages;
            if hit_page_guard {
                // An internal write hit the page guard. The exact limit applies only to clients' statements.
                plan.exact_pages = true;
                continue;
            }
            return Err(match apply_error(error, entry.id) {
                ApplyError::Local(error) if error.kind == LocalKind::DiskFull && !disk_is_full => {
                    ApplyError::Persistent(error)
                }
                error => error,
            });
        }
    }

    fn run_once(
        &mut self,
        entry: &Entry<'_>,
        plan: &mut Plan,
        count: usize,
        run: &impl Fn(&mut WriterConnection, &mut Plan) -> Result<Vec<RequestOutcome>, Stop>,
    ) -> Result<Vec<RequestOutcome>, Stop> {
        self.session.begin_for_sql()?;
        let sink = self
            .history
            .clone()
            .filter(|sink| self.session.rules() >= RULES_5 && sink.accepts(self.application_id()));
        self.session.changes.history().restart(sink);
        if let Some(failure) = &plan.failure {
            self.notify_listener(entry);
            self.finish(entry.id)?;
            return Ok(vec![failure.clone(); count]);
        }
        if !plan.exact_pages {
            self.session.guard_pages(entry.settings.budget)?;
        }
        debug_assert!(!self.connection().is_autocommit(), "an entry runs in a transaction");
        self.session.steps.set_cancel(self.interrupt.clone());
        let outcomes = run(&mut self.session, plan);
        self.session.steps.set_cancel(None);
        let outcomes = outcomes?;
        // A virtual table may have turned the interrupt into a result, which no other node has.
        if self.is_interrupted() {
            return Err(SqliteError::interrupted().into());
        }
        self.session.end_space_budget();
        self.session.publish_statistics()?;
        if count > 0 {
            self.session.space.check_checkpoint_fits(self.connection())?;
        }
        self.notify_listener(entry);
        self.state.set_applied(self.session.connection(), entry.id, self.metadata.file())?;
        let failed_allocations = memory::failed_allocations();
        let committed = self.session.commit();
        match committed.map_err(|error| error.with_refused_size(failed_allocations)) {
            // Full-text indexes write at commit time and may fail then. That happens on all nodes alike, so it must not
            // block later entries.
            Err(error) if !error.is_local() || plan.is_deterministic(&error, &self.session) => {
                if plan.flushes || self.session.rules() < RULES_5 {
                    plan.fail(rq_sql::ErrorKind::Other, &error.message);
                }
                plan.flushes = true;
                Err(Stop::Retry)
            }
            Err(error) => Err(error.into()),
            Ok(()) => Ok(outcomes),
        }
    }

    fn application_id(&self) -> u32 {
        Catalog::of(self.connection()).header(HeaderField::ApplicationId)
    }

    /// Runs an action that either succeeds or fails locally, and rolls back on failure.
    pub(crate) fn attempt<T>(
        &mut self,
        id: EntryId,
        action: impl FnOnce(&mut Self) -> Result<T, SqliteError>,
    ) -> Result<T, ApplyError> {
        match action(self) {
            Ok(value) => Ok(value),
            Err(error) => {
                self.abandon(id)?;
                Err(apply_error(error, id))
            }
        }
    }

    /// Records the entry as applied and commits.
    pub(crate) fn finish(&mut self, id: EntryId) -> Result<(), SqliteError> {
        self.state.set_applied(self.session.connection(), id, self.metadata.file())?;
        self.session.commit()
    }

    /// Rolls back whatever is open.
    fn abandon(&mut self, id: EntryId) -> Result<(), ApplyError> {
        self.state.rolled_back();
        self.session.abandon().map_err(|error| {
            ApplyError::Fatal(format!("rolling back entry {} failed: {error}", id.index))
        })
    }
}

/// Classifies a local failure as retryable or fatal.
fn apply_error(error: SqliteError, id: EntryId) -> ApplyError {
    let local = error.into_local(format!("applying entry {}", id.index));
    match local.kind {
        LocalKind::Corrupt => ApplyError::Persistent(local),
        LocalKind::Sync => ApplyError::Fatal(local.to_string()),
        LocalKind::DiskFull
        | LocalKind::Io
        | LocalKind::CrossesDevices
        | LocalKind::Memory
        | LocalKind::Permission
        | LocalKind::Busy => ApplyError::Local(local),
    }
}
