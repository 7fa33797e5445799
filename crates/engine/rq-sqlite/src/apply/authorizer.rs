//! Decides what a client's statement may do on the writer, and records what kind of statement it is.
//!
//! SQLite calls the authorizer while it compiles a statement. The authorizer is installed once for the life of the
//! writer connection, and a [`Phase`] selects its mode. Internal statements are not checked. A client's statements are
//! checked and described ([`StatementFacts`]). Statements that virtual tables compile while a client's statement runs are
//! checked slightly less strictly. Anything that could read or change state that differs between nodes is refused, with
//! a message that names it.

use std::{
    collections::HashSet,
    sync::{
        Arc, Mutex, MutexGuard,
        atomic::{AtomicBool, AtomicU8, Ordering},
    },
};

use rq_sql::{
    frozen::orphans::{CHECKING_PRAGMA, DEFERRING_PRAGMA},
    schema::ObjectKind,
};
use rq_sync::lock;
use rusqlite::{
    Connection,
    hooks::{AuthAction, AuthContext, Authorization, TransactionOperation},
};

use crate::{
    apply::facts::{Assignment, Control, Insert, Pragma, Schema, StatementFacts},
    connection::{ATTACH_REFUSED, DETACH_REFUSED, allowed, hooks},
    error::SqliteError,
    file::state::TABLE as STATE_TABLE,
    functions::DENIED_FUNCTIONS,
    rules::{PLAIN_SQL, RULES_5, RULES_8, RULES_12},
    statement::pragma::{self, DatabaseSettings, Verdict},
};

/// Whose statements SQLite is currently compiling.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Phase {
    /// Internal statements: everything is allowed, and nothing is recorded.
    Internal = 0,
    /// A client's statement is being compiled.
    Compile = 1,
    /// A client's statement runs; virtual tables may compile statements of their own.
    Run = 2,
}

/// The virtual table modules a client may create tables with.
const MODULES: &[&str] =
    &["fts3", "fts4", "fts4aux", "fts5", "fts5vocab", "geopoly", "rtree", "rtree_i32"];

/// Virtual tables that expose this node's files, pages or memory.
const NODE_LOCAL_TABLES: &[&str] = &["dbstat", "sqlite_dbpage", "sqlite_stmt", "bytecode"];

/// Virtual tables that expose column names, including those of views.
const COLUMN_NAME_TABLES: &[&str] = &["pragma_table_info", "pragma_table_xinfo"];

const HIDDEN_SCHEMA_EDIT: &str =
    "writing sqlite_schema from a trigger on a shadow table: drop that trigger";

/// The authorizer's state, shared with the writer.
#[derive(Debug)]
pub(crate) struct Authorizer {
    phase: AtomicU8,
    database_settings: Mutex<DatabaseSettings>,
    observations: Mutex<Observations>,
    /// Whether SQL other than a client's has written the statistics, as a trigger can on a table in
    /// which an extension's virtual table stores its rows at the commit.
    has_written_statistics: AtomicBool,
    /// Whether [`StatementFacts::written_tables`] is filled.
    lists_written_tables: AtomicBool,
    /// The names of the schema's virtual tables, in lower case.
    virtual_tables: Mutex<HashSet<String>>,
    /// The modules of extensions, in lower case.
    modules: Mutex<HashSet<String>>,
    /// The functions of SQLite that are not on the allow-list.
    other_functions: HashSet<String>,
}

/// What the authorizer has recorded since the last [`Authorizer::begin`].
#[derive(Debug, Default)]
pub(crate) struct Observations {
    /// The facts collected so far.
    pub(crate) facts: StatementFacts,
    /// Why something was refused; SQLite then fails with a less precise message of its own.
    pub(crate) refusal: Option<String>,
}

impl Authorizer {
    /// Installs an authorizer on `writer`. It begins in [`Phase::Internal`].
    ///
    /// # Errors
    /// SQLite is out of memory.
    pub(crate) fn install(
        writer: &mut Connection,
        database_settings: DatabaseSettings,
    ) -> Result<Arc<Self>, SqliteError> {
        let watch = Arc::new(Self {
            phase: AtomicU8::new(Phase::Internal as u8),
            database_settings: Mutex::new(database_settings),
            observations: Mutex::default(),
            has_written_statistics: AtomicBool::new(false),
            lists_written_tables: AtomicBool::new(false),
            virtual_tables: Mutex::default(),
            modules: Mutex::default(),
            other_functions: allowed::other_functions(writer)?,
        });
        let judge = Arc::clone(&watch);
        hooks::set_authorizer(writer, move |context| judge.decide(&context))?;
        Ok(watch)
    }

    /// Clears the observations and enters `phase`.
    pub(crate) fn begin(&self, phase: Phase) {
        *self.observations() = Observations::default();
        self.phase.store(phase as u8, Ordering::Relaxed);
    }

    /// Returns to [`Phase::Internal`] and returns the observations.
    pub(crate) fn end(&self) -> Observations {
        self.phase.store(Phase::Internal as u8, Ordering::Relaxed);
        std::mem::take(&mut *self.observations())
    }

    /// Changes the settings by which statements are checked.
    pub(crate) fn set_settings(&self, change: impl FnOnce(&mut DatabaseSettings)) {
        change(&mut lock(&self.database_settings));
    }

    /// The apply rules by which statements are checked.
    pub(crate) fn rules(&self) -> u32 {
        lock(&self.database_settings).rules
    }

    /// Sets whether [`StatementFacts::written_tables`] is filled.
    pub(crate) fn list_written_tables(&self, lists: bool) {
        self.lists_written_tables.store(lists, Ordering::Relaxed);
    }

    /// Sets the names of the schema's virtual tables.
    pub(crate) fn set_virtual_tables(&self, names: &[String]) {
        *lock(&self.virtual_tables) = names.iter().map(|name| name.to_ascii_lowercase()).collect();
    }

    /// Whether SQL other than a client's may have written the statistics since the last call.
    pub(crate) fn take_written_statistics(&self) -> bool {
        self.has_written_statistics.swap(false, Ordering::Relaxed)
    }

    /// Also allows clients to create virtual tables with these modules.
    pub(crate) fn allow_modules(&self, names: impl IntoIterator<Item = String>) {
        lock(&self.modules).extend(names);
    }

    fn is_virtual_table(&self, name: &str) -> bool {
        let virtual_tables = lock(&self.virtual_tables);
        !virtual_tables.is_empty() && virtual_tables.contains(&name.to_ascii_lowercase())
    }

    fn observations(&self) -> MutexGuard<'_, Observations> {
        lock(&self.observations)
    }

    fn decide(&self, context: &AuthContext<'_>) -> Authorization {
        let phase = self.phase.load(Ordering::Relaxed);
        // A virtual table compiles the triggers of its shadow tables while it runs or commits, too
        // late for the check of the schema's size.
        if phase != Phase::Compile as u8
            && context.accessor.is_some()
            && writes_schema_table(&context.action)
            && self.rules() >= RULES_8
        {
            self.observations().refusal.get_or_insert_with(|| HIDDEN_SCHEMA_EDIT.to_owned());
            return Authorization::Deny;
        }
        if phase == Phase::Internal as u8 {
            if writes_statistics(&context.action) {
                self.has_written_statistics.store(true, Ordering::Relaxed);
            }
            return Authorization::Allow;
        }
        let now = *lock(&self.database_settings);
        let observations = &mut *self.observations();
        if let AuthAction::Read { table_name, .. }
        | AuthAction::Insert { table_name }
        | AuthAction::Update { table_name, .. }
        | AuthAction::Delete { table_name } = context.action
        {
            observations.facts.uses_virtual_tables |=
                self.is_virtual_table(table_name) || pragma::is_table(table_name);
        }
        if let AuthAction::Insert { table_name }
        | AuthAction::Update { table_name, .. }
        | AuthAction::Delete { table_name } = context.action
            && self.lists_written_tables.load(Ordering::Relaxed)
        {
            observations.facts.written_tables.insert(table_name.to_ascii_lowercase());
        }
        if let AuthAction::Update { table_name, column_name } = context.action
            && phase == Phase::Compile as u8
        {
            Arc::make_mut(observations.facts.assignments.get_or_insert_default()).insert(
                Assignment {
                    table: table_name.to_owned(),
                    column: column_name.to_owned(),
                    is_in_trigger: context.accessor.is_some(),
                },
            );
        }
        if let AuthAction::CreateVtable { module_name, .. } = context.action
            && lock(&self.modules).contains(&module_name.to_ascii_lowercase())
        {
            observations.facts.record_schema_effect(Schema::Definition);
            return Authorization::Allow;
        }
        let judgement = if phase == Phase::Compile as u8 {
            check_client(context, &mut observations.facts, &now)
        } else {
            check_running(context, &mut observations.facts, &now)
        };
        let checked = judgement.and_then(|authorization| {
            if now.rules >= RULES_5 {
                self.check_allow_lists(context.action, &mut observations.facts)?;
            }
            Ok(authorization)
        });
        match checked {
            Ok(authorization) => authorization,
            Err(reason) => {
                observations.refusal.get_or_insert(reason);
                Authorization::Deny
            }
        }
    }

    fn check_allow_lists(
        &self,
        action: AuthAction<'_>,
        facts: &mut StatementFacts,
    ) -> Result<(), String> {
        match action {
            AuthAction::Function { function_name: name }
            | AuthAction::Unknown { code: hooks::CALL, arg1: Some(name), .. }
                if self.other_functions.contains(name) =>
            {
                check_function(name, RULES_5)?;
                Err(format!("function {name}(): its result may differ between nodes"))
            }
            AuthAction::Unknown { code: hooks::SCAN, arg1: Some(module), arg2: Some(table) } => {
                let module = module.to_ascii_lowercase();
                facts.uses_virtual_tables |=
                    self.is_virtual_table(table) || pragma::is_table(table);
                facts.reads_column_names |= is_among(COLUMN_NAME_TABLES, &module);
                let checks_new_column = facts.alters && module == "pragma_quick_check";
                if allowed::is_module(&module)
                    || checks_new_column
                    || lock(&self.modules).contains(&module)
                {
                    return Ok(());
                }
                Err(format!("table {table}: its content would be that of one node"))
            }
            _ => Ok(()),
        }
    }
}

/// Checks and describes an action of the client's statement itself.
fn check_client(
    context: &AuthContext<'_>,
    facts: &mut StatementFacts,
    now: &DatabaseSettings,
) -> Result<Authorization, String> {
    match context.action {
        AuthAction::Transaction { operation } => {
            facts.control = Some(match operation {
                TransactionOperation::Begin => Control::Begin,
                TransactionOperation::Rollback => Control::Rollback,
                // SQLite passes "COMMIT", for which rusqlite has no name.
                _ => Control::Commit,
            });
        }
        AuthAction::Savepoint { operation, savepoint_name } => {
            let name = savepoint_name.to_owned();
            facts.control = Some(match operation {
                TransactionOperation::Release => Control::Release(name),
                TransactionOperation::Rollback => Control::RollbackTo(name),
                _ => Control::Savepoint(name),
            });
        }
        AuthAction::Pragma { pragma_name, pragma_value } => {
            return check_pragma(pragma_name, pragma_value, facts, now);
        }
        AuthAction::Insert { table_name } if context.accessor.is_none() => {
            check_common(context, facts, now)?;
            // A statement inserts into one table; further inserts are foreign key actions.
            facts.insert.get_or_insert_with(|| Insert {
                table: table_name.to_owned(),
                temporary: is_temporary(context),
                has_rowids: false,
            });
        }
        AuthAction::Update { table_name, .. } if context.accessor.is_none() => {
            check_write(table_name)?;
            facts.updates = true;
        }
        AuthAction::Delete { table_name } if context.accessor.is_none() => {
            check_write(table_name)?;
            facts.deletes.get_or_insert_with(|| table_name.to_owned());
        }
        AuthAction::CreateTable { table_name } => facts.creates_table = Some(table_name.to_owned()),
        AuthAction::Select => facts.selects = true,
        AuthAction::Read { table_name, .. } => {
            check_common(context, facts, now)?;
            facts.reads_column_names |= is_among(COLUMN_NAME_TABLES, table_name);
            facts.reads_counters |= table_name.eq_ignore_ascii_case("sqlite_sequence");
        }
        _ => check_common(context, facts, now)?,
    }
    describe_schema(&context.action, facts);
    describe_creation(&context.action, facts);
    describe_drop(context, facts);
    describe_column(context, facts);
    Ok(Authorization::Allow)
}

/// Checks and describes a client's PRAGMA.
fn check_pragma(
    pragma_name: &str,
    pragma_value: Option<&str>,
    facts: &mut StatementFacts,
    now: &DatabaseSettings,
) -> Result<Authorization, String> {
    facts.pragma = Some(Pragma::Plain);
    // An integrity check reads virtual tables.
    facts.uses_virtual_tables = true;
    let of_tools = [
        (DEFERRING_PRAGMA, Pragma::DefersOrphanCheck),
        (CHECKING_PRAGMA, Pragma::ChecksEachCommit),
    ];
    if now.rules >= RULES_12
        && pragma_value.is_some_and(pragma::is_true)
        && let Some((_, own)) =
            of_tools.iter().find(|(name, _)| pragma_name.eq_ignore_ascii_case(name))
    {
        facts.pragma = Some(*own);
        return Ok(Authorization::Ignore);
    }
    match pragma::decide(pragma_name, pragma_value, now) {
        Verdict::Run => {}
        Verdict::Shrinks => facts.pragma = Some(Pragma::Shrinks),
        Verdict::Alters => facts.pragma = Some(Pragma::Alters),
        Verdict::Optimizes => {
            facts.pragma = Some(Pragma::Optimizes);
            return Ok(Authorization::Ignore);
        }
        Verdict::Ignored(column) => {
            let number = pragma_value.and_then(|value| value.parse().ok());
            if let (Some(column), Some(number)) = (column, number) {
                facts.pragma = Some(Pragma::Echoes(column, number));
            }
            return Ok(Authorization::Ignore);
        }
        Verdict::UntilRequestEnds(setting) => {
            facts.setting = Some(setting);
            // SQLite then compiles a statement that does nothing.
            return Ok(Authorization::Ignore);
        }
        Verdict::Refused(reason) => {
            return Err(format!("PRAGMA {pragma_name}: {reason}"));
        }
    }
    Ok(Authorization::Allow)
}

/// Checks statements that virtual tables compile while a client's statement runs, and statements that SQLite
/// recompiles. The kind of the client's statement is already known at that point.
fn check_running(
    context: &AuthContext<'_>,
    facts: &mut StatementFacts,
    now: &DatabaseSettings,
) -> Result<Authorization, String> {
    match context.action {
        AuthAction::Pragma { pragma_name, pragma_value } => {
            let verdict = pragma::decide(pragma_name, pragma_value, now);
            if verdict != Verdict::Run && !pragma::serves_virtual_tables(pragma_name) {
                return Err(format!("PRAGMA {pragma_name} within another statement"));
            }
        }
        _ => check_common(context, facts, now)?,
    }
    describe_schema(&context.action, facts);
    Ok(Authorization::Allow)
}

/// Applies the checks shared by a client's statement and the statements that virtual tables compile for it.
fn check_common(
    context: &AuthContext<'_>,
    facts: &mut StatementFacts,
    now: &DatabaseSettings,
) -> Result<(), String> {
    facts.temporary |= is_temporary(context);
    match context.action {
        AuthAction::Attach { .. } => Err(ATTACH_REFUSED.to_owned()),
        AuthAction::Detach { .. } => Err(DETACH_REFUSED.to_owned()),
        // Every temporary object is written into the temporary schema, however the statement is spelled and whichever
        // other actions SQLite reports. (It reports `CREATE TRIGGER temp.x` as a trigger of the main database.)
        AuthAction::Insert { .. } if is_temporary(context) && now.rules < PLAIN_SQL => {
            Err("a temporary object: it is refused until all members run this version".to_owned())
        }
        AuthAction::Insert { table_name }
        | AuthAction::Update { table_name, .. }
        | AuthAction::Delete { table_name } => check_write(table_name),
        // ALTER TABLE reads this table to check an added column.
        AuthAction::Read { table_name: "pragma_quick_check", .. }
            if facts.alters && now.rules >= PLAIN_SQL =>
        {
            Ok(())
        }
        AuthAction::Read { table_name, .. } => check_read(table_name, context.accessor),
        AuthAction::Function { function_name } => check_function(function_name, now.rules),
        AuthAction::CreateVtable { module_name, .. } if !is_among(MODULES, module_name) => {
            Err(format!("virtual tables of module {module_name}"))
        }
        AuthAction::Unknown { code: hooks::CALL | hooks::SCAN, .. } => Ok(()),
        AuthAction::Unknown { code, .. } => {
            Err(format!("an action this program does not know (SQLite's code {code})"))
        }
        _ => Ok(()),
    }
}

/// Whether the action concerns the connection's temporary database.
fn is_temporary(context: &AuthContext<'_>) -> bool {
    context.database_name.is_some_and(|name| name.eq_ignore_ascii_case("temp"))
}

fn check_write(table: &str) -> Result<(), String> {
    if table.eq_ignore_ascii_case(STATE_TABLE) {
        return Err(format!("writing table {table}: it belongs to the database engine"));
    }
    if is_among(NODE_LOCAL_TABLES, table) {
        return Err(format!("table {table}: it shows this node's files"));
    }
    Ok(())
}

fn check_read(table: &str, accessor: Option<&str>) -> Result<(), String> {
    if let Some(accessor) = accessor
        && table.eq_ignore_ascii_case(STATE_TABLE)
    {
        return Err(format!(
            "reading table {table} in {accessor}: it belongs to the database engine"
        ));
    }
    if is_among(NODE_LOCAL_TABLES, table) || pragma::is_refused_table(table) {
        return Err(format!("table {table}: its content would be that of one node"));
    }
    Ok(())
}

fn check_function(function: &str, rules: u32) -> Result<(), String> {
    if rules >= PLAIN_SQL && function.eq_ignore_ascii_case("sqlite_version") {
        // Deterministic, because each SQLite version has its own apply rules.
        return Ok(());
    }
    let denied = DENIED_FUNCTIONS.iter().find(|(name, _)| name.eq_ignore_ascii_case(function));
    denied.map_or(Ok(()), |(name, reason)| Err(format!("function {name}(): {reason}")))
}

/// Records whether a column is a hidden rowid, or only has one of its names.
fn describe_column(context: &AuthContext<'_>, facts: &mut StatementFacts) {
    if let AuthAction::Read { column_name, .. } | AuthAction::Update { column_name, .. } =
        context.action
    {
        // SQLite reports all names of a hidden rowid in this spelling.
        facts.uses_hidden_rowid |= column_name == "ROWID";
        facts.uses_oid_column |= column_name.eq_ignore_ascii_case("oid");
    }
}

/// Records whether a statement creates an object. SQLite's own, which `ANALYZE` creates, do not count.
fn describe_creation(action: &AuthAction<'_>, facts: &mut StatementFacts) {
    if let AuthAction::CreateTable { table_name: name }
    | AuthAction::CreateIndex { index_name: name, .. }
    | AuthAction::CreateView { view_name: name }
    | AuthAction::CreateTrigger { trigger_name: name, .. } = action
    {
        facts.creates_object |= !name.starts_with("sqlite_");
    }
    if let AuthAction::CreateIndex { table_name, .. } = action {
        facts.indexed_table = Some((*table_name).to_owned());
    }
}

/// Records what a statement drops. SQLite names a table before its triggers.
fn describe_drop(context: &AuthContext<'_>, facts: &mut StatementFacts) {
    let (kind, name) = match context.action {
        AuthAction::DropTable { table_name } | AuthAction::DropVtable { table_name, .. } => {
            (ObjectKind::Table, table_name)
        }
        AuthAction::DropIndex { index_name, .. } => (ObjectKind::Index, index_name),
        AuthAction::DropView { view_name } => (ObjectKind::View, view_name),
        AuthAction::DropTrigger { trigger_name, .. } => (ObjectKind::Trigger, trigger_name),
        AuthAction::AlterTable { database_name: "main", .. } => {
            // For this action, SQLite passes the column in the place of the database.
            facts.dropped_column = context.database_name.map(str::to_owned);
            return;
        }
        _ => return,
    };
    facts.dropped_object.get_or_insert_with(|| (kind, name.to_owned()));
}

/// Records changes to the schema, or to the statistics that a connection caches with it.
fn describe_schema(action: &AuthAction<'_>, facts: &mut StatementFacts) {
    facts.alters |= matches!(action, AuthAction::AlterTable { .. });
    facts.analyzes |= matches!(action, AuthAction::Analyze { .. });
    facts.writes_schema_table |= writes_schema_table(action);
    if let AuthAction::AlterTable { table_name, .. }
    | AuthAction::DropTable { table_name }
    | AuthAction::DropVtable { table_name, .. } = action
    {
        facts.redefines.get_or_insert_with(|| (*table_name).to_owned());
    }
    match action {
        AuthAction::CreateIndex { .. }
        | AuthAction::CreateTable { .. }
        | AuthAction::CreateTrigger { .. }
        | AuthAction::CreateView { .. }
        | AuthAction::CreateVtable { .. }
        | AuthAction::CreateTempIndex { .. }
        | AuthAction::CreateTempTable { .. }
        | AuthAction::CreateTempTrigger { .. }
        | AuthAction::CreateTempView { .. }
        | AuthAction::DropTempIndex { .. }
        | AuthAction::DropTempTable { .. }
        | AuthAction::DropTempTrigger { .. }
        | AuthAction::DropTempView { .. }
        | AuthAction::DropIndex { .. }
        | AuthAction::DropTable { .. }
        | AuthAction::DropTrigger { .. }
        | AuthAction::DropView { .. }
        | AuthAction::DropVtable { .. }
        | AuthAction::AlterTable { .. }
        | AuthAction::Analyze { .. }
        | AuthAction::Reindex { .. } => facts.record_schema_effect(Schema::Definition),
        _ if writes_statistics(action) => facts.record_schema_effect(Schema::Statistics),
        _ => {}
    }
}

fn writes_statistics(action: &AuthAction<'_>) -> bool {
    match action {
        AuthAction::Insert { table_name }
        | AuthAction::Update { table_name, .. }
        | AuthAction::Delete { table_name } => is_statistics(table_name),
        _ => false,
    }
}

fn writes_schema_table(action: &AuthAction<'_>) -> bool {
    match action {
        AuthAction::Insert { table_name } | AuthAction::Update { table_name, .. } => {
            is_among(&["sqlite_master", "sqlite_temp_master"], table_name)
        }
        _ => false,
    }
}

/// Whether this table is read when a connection loads the schema.
fn is_statistics(table: &str) -> bool {
    is_among(&["sqlite_stat1", "sqlite_stat3", "sqlite_stat4", "sqlite_master"], table)
}

fn is_among(names: &[&str], name: &str) -> bool {
    names.iter().any(|candidate| candidate.eq_ignore_ascii_case(name))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{connection::database_settings, testing::BareDatabase};

    #[test]
    fn statistics_that_internal_statements_write_are_noticed_once() {
        let mut bare = BareDatabase::with(
            "CREATE TABLE store (a); ANALYZE;
             CREATE TRIGGER hidden AFTER INSERT ON store BEGIN DELETE FROM sqlite_stat1; END",
        );
        let connection = &mut bare.parts.writer.connection;
        let settings = database_settings(connection).unwrap();
        let authorizer = Authorizer::install(connection, settings).unwrap();

        connection.execute_batch("DELETE FROM store").unwrap();
        assert!(!authorizer.take_written_statistics());
        connection.execute_batch("INSERT INTO store VALUES (1)").unwrap();
        assert!(authorizer.take_written_statistics());
        assert!(!authorizer.take_written_statistics());
    }
}
