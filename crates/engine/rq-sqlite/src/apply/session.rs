//! Wraps the writer connection and restores it to a fresh state for each request.
//!
//! This module knows nothing of entries or results. It guarantees that at the start of each request the connection
//! behaves like one opened just now (schema, statistics, counters, settings), so that no result depends on its history.

mod client_statement;
mod parsed_schema;
mod savepoints;
mod schema;
mod schema_size;
mod settings;
mod size;
mod statistics;

use std::{cell::RefCell, sync::Arc};

use rq_sql::SqlError;
use rusqlite::{Connection, config::DbConfig};

pub(crate) use self::{client_statement::InsertProbe, schema::OPTIMIZE_ANALYSIS_LIMIT};
use self::{parsed_schema::ParsedSchema, schema_size::SchemaSize, statistics::StatisticsBaseline};
use crate::{
    apply::{
        authorizer::Authorizer,
        budget::{PageLimit, StepBudget},
        changes::ChangeRecorder,
        position::Position,
        space::{SpaceCounter, SpaceLimits},
        statements::ClientStatements,
        tree_versions::TreeVersions,
    },
    connection::{VfsConnection, database_settings},
    entry::{Counters, Settings, context::EntryContext},
    error::SqliteError,
    functions::{self, ChargedPatterns},
    ids::generator::IdGenerator,
    rules::{PLAIN_SQL, RULES_5},
    schema::schema_memory::{self, SchemaGauge},
    statement::prepared::PreparedStatement,
    vfs::disk_full,
};

/// The writer connection. Statements are declared before the connection, so that they are dropped first.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent of each other")]
pub(crate) struct WriterConnection {
    statements: ClientStatements,
    internal: InternalStatements,
    authorizer: Arc<Authorizer>,
    pub(crate) steps: Arc<StepBudget>,
    /// The limit on the cost of the running statement, in steps, if its cost is counted.
    cost_limit: Option<u64>,
    /// The cost of the entry's statements so far, in units.
    pub(crate) entry_cost: u64,
    /// The `REGEXP` patterns of the request.
    patterns: ChargedPatterns,
    pub(crate) position: Arc<Position>,
    pages: PageLimit,
    pub(crate) space: SpaceLimits,
    /// The exact page limit while a client's statement runs, if one is set.
    request_page_limit: Option<u64>,
    /// The clock and the random generator that SQL sees.
    pub(crate) entry_context: Arc<EntryContext>,
    /// Tells the readers how much memory the schema takes.
    pub(crate) schema_gauge: Arc<SchemaGauge>,
    schema_size: SchemaSize,
    statistics: StatisticsBaseline,
    /// This node's limit for the schema that a mount's commit or an undo leaves. Only the leader
    /// checks these, before it proposes them.
    pub(crate) proposed_schema_limit: Option<u64>,
    /// Whether the open transaction is the trial of an undo.
    pub(crate) is_undo_trial: bool,
    /// Chooses generated IDs. SQLite calls the generator while a statement runs.
    pub(crate) ids: RefCell<IdGenerator>,
    pub(crate) tree_versions: TreeVersions,
    /// The page size in bytes; it never changes.
    page_size: u32,
    foreign_keys: ForeignKeys,
    /// Records which rows are changed.
    pub(crate) changes: ChangeRecorder,
    /// Whether the connection's cached schema or statistics may differ from what a new connection would read. If so,
    /// they are reloaded when the next request starts.
    schema_is_stale: bool,
    /// The cached schema, as long as a reload may not have to parse it again.
    parsed: Option<ParsedSchema>,
    schema_parses: u64,
    /// Whether a statement has used a virtual table since the schema was loaded.
    virtual_tables_are_warm: bool,
    /// Whether the current transaction changed the schema, so that a rollback makes the cached schema stale.
    transaction_touched_schema: bool,
    /// Whether a commit may have changed the schema or the statistics. The writer clears the flag
    /// when it has told the readers.
    pub(crate) has_committed_schema_change: bool,
    /// Whether the request has changed settings of the connection.
    is_altered: bool,
    /// Whether the request has enabled `writable_schema`.
    writes_schema: bool,
    /// Whether the request may have created temporary objects.
    has_temporary: bool,
    /// Whether temporary objects have existed since the temporary database was last emptied.
    had_temporary: bool,
    /// [`disk_full::refused_writes`] when the transaction began.
    refused_writes: u64,
    /// The apply rules under which statements run.
    rules: u32,
    /// The extensions of the connection.
    extensions: Vec<String>,
    connection: VfsConnection,
}

/// The current foreign key settings.
#[derive(Clone, Copy, Debug)]
struct ForeignKeys {
    /// Whether foreign keys are enforced.
    enforced: bool,
    /// Whether `defer_foreign_keys` is on.
    deferred: bool,
    /// Whether the checks are skipped, because the orphans are counted at the commit.
    skips_checks: bool,
}

#[derive(Debug)]
struct InternalStatements {
    begin: PreparedStatement,
    commit: PreparedStatement,
    rollback: PreparedStatement,
    savepoint_unit: PreparedStatement,
    release_unit: PreparedStatement,
    rollback_to_unit: PreparedStatement,
    /// The savepoint of a client's outermost transaction.
    savepoint_client: PreparedStatement,
    release_client: PreparedStatement,
}

impl InternalStatements {
    /// Prepares the internal statements. Savepoint names that begin with `rq_` are internal: clients' savepoints are
    /// never executed under the names that the clients chose.
    fn new(connection: &Connection) -> Result<Self, SqliteError> {
        let prepare = |sql| PreparedStatement::internal(connection, sql);
        Ok(Self {
            begin: prepare("BEGIN IMMEDIATE")?,
            commit: prepare("COMMIT")?,
            rollback: prepare("ROLLBACK")?,
            savepoint_unit: prepare("SAVEPOINT rq_unit")?,
            release_unit: prepare("RELEASE rq_unit")?,
            rollback_to_unit: prepare("ROLLBACK TO rq_unit")?,
            savepoint_client: prepare("SAVEPOINT rq_client_0")?,
            release_client: prepare("RELEASE rq_client_0")?,
        })
    }
}

impl WriterConnection {
    /// Takes over a connection that was opened as the writer.
    ///
    /// # Errors
    /// A local failure.
    pub(crate) fn new(
        mut connection: VfsConnection,
        entry_context: Arc<EntryContext>,
        ids: IdGenerator,
        cached_statements: usize,
        schema_gauge: Arc<SchemaGauge>,
    ) -> Result<Self, SqliteError> {
        let now = database_settings(&connection)?;
        let changes = ChangeRecorder::default();
        let authorizer = Authorizer::install(&mut connection, now)?;
        let steps = StepBudget::install(&mut connection)?;
        let enforced = connection.db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY)?;
        let parsed = ParsedSchema::load(&connection)?;
        authorizer.set_virtual_tables(&parsed.virtual_tables);
        schema_gauge.set(schema_memory::estimate(&connection)?);
        let page_size: u32 = connection.pragma_query_value(None, "page_size", |row| row.get(0))?;
        Ok(Self {
            statements: ClientStatements::new(cached_statements),
            internal: InternalStatements::new(&connection)?,
            authorizer,
            steps,
            cost_limit: None,
            entry_cost: 0,
            patterns: ChargedPatterns::default(),
            position: Arc::default(),
            pages: PageLimit::new(),
            space: SpaceLimits::default(),
            request_page_limit: None,
            entry_context,
            schema_gauge,
            schema_size: SchemaSize::default(),
            statistics: StatisticsBaseline::default(),
            proposed_schema_limit: None,
            is_undo_trial: false,
            ids: RefCell::new(ids),
            tree_versions: TreeVersions::default(),
            page_size,
            foreign_keys: ForeignKeys { enforced, deferred: false, skips_checks: false },
            changes,
            schema_is_stale: false,
            parsed: Some(parsed),
            schema_parses: 0,
            virtual_tables_are_warm: false,
            transaction_touched_schema: false,
            has_committed_schema_change: false,
            is_altered: false,
            writes_schema: false,
            has_temporary: false,
            had_temporary: false,
            refused_writes: 0,
            rules: PLAIN_SQL,
            extensions: Vec::new(),
            connection,
        })
    }

    /// The connection. The authorizer treats statements run on it as internal.
    pub(crate) fn connection(&self) -> &Connection {
        &self.connection
    }

    /// Begins the transaction of an entry. Virtual tables drop their caches, because these affect how many steps their
    /// internal statements take, and steps count against budgets.
    pub(crate) fn begin(&mut self) -> Result<(), SqliteError> {
        self.reset_for_entry();
        run(&mut self.internal.begin)
    }

    /// Like [`Self::begin`], and reloads a stale schema first. Inside the transaction, one damaged page of the statistics
    /// or of a virtual table would make SQLite reject every write. The transaction has a budget of disk space.
    pub(crate) fn begin_for_sql(&mut self) -> Result<(), SqliteError> {
        self.reset_for_entry();
        if self.schema_is_stale && self.rules >= RULES_5 {
            self.reload_schema()?;
        }
        run(&mut self.internal.begin)?;
        self.reset_statistics_baseline();
        self.space.start(&self.connection)
    }

    fn reset_for_entry(&mut self) {
        self.schema_is_stale |= self.virtual_tables_are_warm;
        // Reads, PRAGMAs and dry runs open the temporary database too, and its header outlives its tables.
        if self.rules >= RULES_5 && functions::reset_temporary(&self.connection) {
            self.require_parsing();
        }
        self.transaction_touched_schema = false;
        self.changes.clear();
        self.ids.get_mut().discard_all_requests();
        self.tree_versions.begin();
        self.entry_cost = 0;
        self.schema_size = SchemaSize::default();
        self.refused_writes = disk_full::refused_writes();
    }

    /// Commits the transaction.
    pub(crate) fn commit(&mut self) -> Result<(), SqliteError> {
        self.end_space_budget();
        run(&mut self.internal.commit)?;
        self.has_committed_schema_change |= self.transaction_touched_schema;
        self.transaction_touched_schema = false;
        if self.had_temporary {
            // Frees the space of temporary tables. The commit is already done, so if this fails it is retried after the
            // next commit.
            let emptied = self.connection.execute_batch("PRAGMA temp_store=2; PRAGMA temp_store=1");
            self.had_temporary = emptied.is_err();
            self.require_parsing();
        }
        Ok(())
    }

    /// Exempts the rest of the transaction from its budget of disk space.
    pub(crate) fn end_space_budget(&self) {
        SpaceCounter::of(&self.connection).stop();
    }

    /// The error for the running request, if the transaction has exceeded its budget of disk space.
    pub(crate) fn space_error(&self) -> Option<SqlError> {
        self.space.excess(&self.connection).filter(|_| !self.is_disk_full())
    }

    /// Whether a transaction is open.
    pub(crate) fn is_in_transaction(&self) -> bool {
        !self.connection.is_autocommit()
    }

    /// Rolls everything back and restores the connection, whatever state it is in.
    pub(crate) fn abandon(&mut self) -> Result<(), SqliteError> {
        self.steps.disarm();
        self.changes.end_statement();
        self.authorizer.end();
        self.statements.clear();
        self.roll_back()
    }

    /// Rolls everything back between two statements. Unlike [`Self::abandon`], keeps the cached statements.
    pub(crate) fn roll_back(&mut self) -> Result<(), SqliteError> {
        self.end_space_budget();
        if self.is_in_transaction() {
            run(&mut self.internal.rollback)?;
        }
        if self.transaction_touched_schema {
            self.require_parsing();
        }
        self.transaction_touched_schema = false;
        self.has_temporary = false;
        self.restore_settings()?;
        self.set_defer_foreign_keys(false)
    }

    /// Begins request `number` of an entry, inside its transaction.
    pub(crate) fn begin_request(
        &mut self,
        number: u64,
        settings: Settings,
    ) -> Result<(), SqliteError> {
        self.request_page_limit = None;
        self.schema_size.invalidate();
        self.changes.history().begin_request(usize::try_from(number).unwrap_or_default());
        self.patterns = ChargedPatterns::default();
        if self.schema_is_stale {
            self.reload_schema()?;
        }
        self.restore(settings)?;
        functions::begin_request(&self.connection, &self.entry_context, number);
        Ok(())
    }

    /// Records the rows that internal statements change, until [`ChangeRecorder::end_statement`].
    pub(crate) fn record_internal_changes(&mut self) -> Result<(), SqliteError> {
        self.changes.history().expect_assignments(None);
        self.changes.begin_statement(&self.connection, None)
    }

    /// Makes `changes()` return 0, as after a statement that SQLite has rolled back.
    pub(crate) fn forget_changes(&self) {
        if self.rules >= PLAIN_SQL {
            functions::forget_changes(&self.connection);
        }
    }

    /// Sets the connection's counters to those of a client's session.
    pub(crate) fn set_counters(&self, counters: Counters) {
        functions::set_counters(&self.connection, counters);
        if self.rules >= RULES_5 {
            functions::set_total_changes(
                &self.connection,
                &self.entry_context,
                counters.total_changes,
            );
        }
    }

    /// The values of `last_insert_rowid()`, `changes()` and `total_changes()`.
    pub(crate) fn counters(&self) -> Counters {
        let connection = &self.connection;
        Counters {
            last_insert_rowid: connection.last_insert_rowid(),
            changes: connection.changes(),
            total_changes: connection
                .total_changes()
                .cast_signed()
                .saturating_sub(self.entry_context.total_changes_before()),
        }
    }

    /// Continues the open transaction on this thread, which has its own count of refused writes.
    pub(crate) fn enter_thread(&mut self) {
        self.refused_writes = disk_full::refused_writes();
    }

    /// Whether a write has found the disk full since the transaction began.
    pub(crate) fn is_disk_full(&self) -> bool {
        disk_full::refused_writes() != self.refused_writes
    }
}

/// Runs an internal statement to completion.
fn run(statement: &mut PreparedStatement) -> Result<(), SqliteError> {
    let result = loop {
        match statement.step() {
            Ok(true) => {}
            Ok(false) => break Ok(()),
            Err(error) => break Err(error),
        }
    };
    statement.reset();
    result
}
