//! Compiles statements on a *model*: an empty database in memory, with a part of the real schema.
//!
//! - It has only the tables on which the user has a grant. So a read that SQLite fails to report
//!   still cannot reach any other table.
//! - It has their indexes, because SQLite compiles `DO UPDATE` only if a constraint can conflict.
//! - A view is a plain table with the same columns. There are no triggers, and foreign keys are off.
//! - A table is added when a statement first names it.

use std::{
    collections::{HashMap, HashSet},
    sync::{Arc, Mutex},
};

use rq_sql::{
    Origin, SqlError, classify::mentions, foreign_keys::drop_exception_length, grants::TableGrants,
    quote_identifier,
};
use rq_sync::lock;
use rusqlite::{Connection, ffi};

use super::{
    Catalog, CheckedText,
    actions::{Judge, is_internal, missing_table},
    catalog::{Table, TableKind},
    refusal, text,
    views::ViewGuard,
};
use crate::{
    connection::{self, hooks, name_at, placeholders::with_placeholders},
    error::SqliteError,
    memory::{self, LoweredLimit},
    statement::{
        complexity::{compile_memory_limit, too_complex},
        prepared::{CompiledStatement, PreparedStatement},
        text::SqlText,
    },
};

/// The model for one schema and one set of grants.
pub(super) struct Model {
    connection: Connection,
    catalog: Arc<Catalog>,
    grants: Arc<TableGrants>,
    enforces_foreign_keys: bool,
    /// Shared with the authorizer.
    judge: Arc<Mutex<Judge>>,
    /// The tables that [`Self::add`] has created, or is creating.
    added: HashSet<String>,
    /// Why some of them could not be created, such as a view of a table that was dropped.
    failures: HashMap<String, String>,
    views: ViewGuard,
    is_intact: bool,
}

impl Model {
    pub(super) fn open(
        catalog: &Arc<Catalog>,
        grants: &Arc<TableGrants>,
        enforces_foreign_keys: bool,
    ) -> Result<Self, SqliteError> {
        let judge = Arc::new(Mutex::new(Judge::new(catalog, grants, enforces_foreign_keys)));
        let mut connection = connection::open_in_memory()?;
        hooks::defer_nested_reads(&connection)?;
        let authorizer = Arc::clone(&judge);
        hooks::set_authorizer(&mut connection, move |context| {
            lock(&authorizer).authorize(context.action)
        })?;

        Ok(Self {
            connection,
            catalog: Arc::clone(catalog),
            grants: Arc::clone(grants),
            enforces_foreign_keys,
            judge,
            added: HashSet::new(),
            failures: HashMap::new(),
            views: ViewGuard::default(),
            is_intact: true,
        })
    }

    pub(super) fn is_for(&self, catalog: &Arc<Catalog>, grants: &Arc<TableGrants>) -> bool {
        Arc::ptr_eq(&self.catalog, catalog) && self.grants == *grants
    }

    /// Whether the model can be used again. After a failure, a table may be incomplete.
    pub(super) fn is_intact(&self) -> bool {
        self.is_intact
    }

    /// Checks all statements of a text.
    ///
    /// # Errors
    /// A statement is not allowed, or cannot be compiled.
    pub(super) fn check(
        &mut self,
        checked: CheckedText<'_>,
        evades_foreign_keys: bool,
    ) -> Result<(), SqlError> {
        let CheckedText { sql, parameter_bytes_max } = checked;
        let catalog = Arc::clone(&self.catalog);
        for name in catalog.named_in(sql) {
            self.add(name).map_err(|error| {
                self.is_intact = false;
                error.into_sql_error(Origin::Read)
            })?;
        }
        lock(&self.judge).has_rowid_alias = mentions(sql, "oid") || mentions(sql, "_rowid_");

        // SQLite decides where a statement ends, as it does when it runs the text.
        let mut text = SqlText::new(sql);
        while !text.is_at_end() {
            let length = match drop_exception_length(text.rest()) {
                Some(length) => length,
                None => {
                    self.check_statement(&mut text, parameter_bytes_max, evades_foreign_keys)?
                }
            };
            text.advance(length.max(1));
        }
        Ok(())
    }

    /// Checks the next statement of a text, and returns its length.
    fn check_statement(
        &mut self,
        text: &mut SqlText<'_>,
        parameter_bytes_max: usize,
        evades_foreign_keys: bool,
    ) -> Result<usize, SqlError> {
        let rest = text.rest();
        text::screen(rest, self.enforces_foreign_keys).map_err(|reason| refusal(&reason))?;

        let limit = LoweredLimit::to(compile_memory_limit(text));
        lock(&self.judge).begin();
        let compiled = CompiledStatement::new(&self.connection, text);
        let is_too_complex = memory::has_refused();
        drop(limit);

        let mut judge = lock(&self.judge);
        let written_tables = judge.finish().map_err(|reason| refusal(&reason))?;
        let compiled = match compiled {
            _ if is_too_complex => Err(too_complex()),
            Err(error) if let Some(reason) = judge.explain_missing_table(&error.message, rest) => {
                return Err(refusal(&reason));
            }
            compiled => compiled.map_err(|error| self.explain_failure(error)),
        };
        let compiled = compiled.map_err(|error| {
            self.is_intact &= error.primary() == ffi::SQLITE_ERROR;
            error.into_sql_error(Origin::Read)
        })?;

        if evades_foreign_keys && !written_tables.is_empty() {
            return Err(refusal(text::FOREIGN_KEYS_STAY_ON));
        }
        if compiled.statement.is_some() {
            let sql = &rest[..compiled.tail];
            text::check(&judge, sql, &written_tables)
                .and_then(|()| {
                    self.views.check(
                        &self.catalog,
                        &self.grants,
                        sql,
                        parameter_bytes_max,
                        judge.is_recursive,
                    )
                })
                .map_err(|reason| refusal(&reason))?;
        }
        Ok(compiled.tail)
    }

    /// Replaces the error for a missing table by the reason why it could not be created.
    fn explain_failure(&self, error: SqliteError) -> SqliteError {
        let failure = missing_table(&error.message).and_then(|it| self.failures.get_key_value(&it));
        let Some((name, cause)) = failure else { return error };
        SqliteError { message: format!("cannot check the grants on {name}: {cause}"), ..error }
    }

    /// Creates a table of the catalog, unless it exists or the user has no grant on it. If its
    /// definition does not work, the table is left out: the name may only be a string of the text.
    fn add(&mut self, name: &str) -> Result<(), SqliteError> {
        if self.added.contains(name) || is_internal(name) || !self.grants.applies_to(name) {
            return Ok(());
        }
        let catalog = Arc::clone(&self.catalog);
        let Some(table) = catalog.table(name) else { return Ok(()) };
        self.added.insert(name.to_owned());

        // A virtual table creates its shadow tables itself, except one that it is told to use.
        for owner in catalog.possible_owners(name) {
            if catalog.sources_of(owner).all(|source| source != name) {
                self.add(owner)?;
            }
        }

        // It may take its columns from another table. Without a grant, that one does not stay.
        let mut temporary = Vec::new();
        for source in catalog.sources_of(name) {
            self.add(source)?;
            if let Some(table) = catalog.table(source)
                && !self.added.contains(source)
                && table.kind != TableKind::Virtual
                && columns_of(&self.connection, source)?.is_empty()
            {
                drop(self.create(source, table));
                temporary.push(source);
            }
        }

        match self.create(name, table) {
            Ok(columns) => lock(&self.judge).add_columns(name, &columns),
            Err(error) if error.primary() == ffi::SQLITE_ERROR => {
                self.failures.insert(name.to_owned(), error.message);
                temporary.push(name);
            }
            Err(error) => return Err(error),
        }
        temporary.into_iter().try_for_each(|name| {
            run(&self.connection, &format!("DROP TABLE IF EXISTS {}", quote_identifier(name)))
        })
    }

    /// Creates a table with its indexes, and returns its columns.
    fn create(&self, name: &str, table: &Table) -> Result<Vec<String>, SqliteError> {
        if table.kind == TableKind::View {
            let columns = view_columns(&self.catalog, name)?;
            let columns: Vec<_> = columns.iter().map(|column| quote_identifier(column)).collect();
            let sql = format!("CREATE TABLE {} ({})", quote_identifier(name), columns.join(", "));
            run(&self.connection, &sql)?;
        } else if columns_of(&self.connection, name)?.is_empty() {
            run(&self.connection, &table.definition)?;
        }
        for index in &table.indexes {
            run(&self.connection, index)?;
        }
        columns_of(&self.connection, name)
    }
}

/// The columns of a view or table. SQLite derives them in another empty database, which has all that the view names.
pub(super) fn view_columns(catalog: &Catalog, view: &str) -> Result<Vec<String>, SqliteError> {
    let mut needed = HashMap::new();
    let mut pending = vec![view];
    while let Some(name) = pending.pop() {
        if let Some(table) = catalog.table(name)
            && needed.insert(name, table).is_none()
            && table.kind != TableKind::Ordinary
        {
            pending.extend(catalog.named_in(&table.definition));
        }
    }

    // A shadow table comes last, because its owner may have created it. A failure matters only if
    // the view uses that table, and then it shows below.
    let mut needed = Vec::from_iter(needed);
    needed.sort_by_key(|(name, table)| {
        (catalog.possible_owners(name).next().is_some(), table.kind == TableKind::Virtual, *name)
    });
    let connection = connection::open_in_memory()?;
    for (name, table) in needed {
        if is_internal(name) {
            // No statement can create `sqlite_sequence` or the statistics directly.
            let sql =
                "CREATE TABLE IF NOT EXISTS \" \" (id INTEGER PRIMARY KEY AUTOINCREMENT); ANALYZE";
            connection.execute_batch(sql)?;
        } else {
            drop(run(&connection, &table.definition));
        }
        table.indexes.iter().for_each(|index| drop(run(&connection, index)));
    }
    columns_of(&connection, view)
}

/// The columns of a table, hidden ones included; none if there is no such table.
pub(super) fn columns_of(connection: &Connection, table: &str) -> Result<Vec<String>, SqliteError> {
    let mut query =
        connection.prepare(&format!("PRAGMA table_xinfo({})", quote_identifier(table)))?;
    Ok(query.query_map([], |row| name_at(row, 1))?.collect::<Result<_, _>>()?)
}

/// Runs only the first statement of a definition, which is all that SQLite reads of it.
fn run(connection: &Connection, definition: &str) -> Result<(), SqliteError> {
    let compile = || PreparedStatement::internal(connection, definition);
    with_placeholders(connection, compile)?.step().map(drop)
}
