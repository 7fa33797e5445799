//! Judges the actions that SQLite reports while it compiles a statement on a model.
//!
//! An error is the reason for a refusal. Names are in lower case, except where SQLite passes them.

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

use rq_sql::{
    grants::{Privilege, TableGrants},
    sqlite_messages,
};
use rusqlite::hooks::{AuthAction, Authorization};

use super::{Catalog, catalog::TableKind, text};
use crate::{
    connection::{allowed, hooks},
    extension::functions::ExtensionFunctions,
    statement::pragma::pragma_of,
};

/// What every user may read besides some PRAGMAs, unless a real table has the name.
const PUBLIC_TABLES: [&str; 8] = [
    "sqlite_master",
    "sqlite_schema",
    "sqlite_temp_master",
    "sqlite_temp_schema",
    "json_each",
    "json_tree",
    "jsonb_each",
    "jsonb_tree",
];

/// The allowed functions of the writer that read or change a table without reporting it.
const FUNCTIONS_WITH_ACCESS: [&str; 2] = ["rtreecheck", "optimize"];

/// The name under which SQLite reports a rowid that is not a column.
const HIDDEN_ROWID: &str = "ROWID";

/// The state of a model's authorizer.
pub(super) struct Judge {
    pub(super) catalog: Arc<Catalog>,
    grants: Arc<TableGrants>,
    enforces_foreign_keys: bool,
    /// The columns of the tables that were added to the model.
    columns: HashMap<String, BTreeSet<String>>,
    /// Whether the user's text may name the rowid as `oid` or `_rowid_`.
    pub(super) has_rowid_alias: bool,
    /// Whether the last statement has a recursive CTE.
    pub(super) is_recursive: bool,
    /// For the user's statement that is being compiled: the privileges by which it writes to each
    /// table, or the first refusal. `None` while the model is being built.
    verdict: Option<Result<WrittenTables, String>>,
}

pub(super) type WrittenTables = BTreeSet<(String, Privilege)>;

impl Judge {
    pub(super) fn new(
        catalog: &Arc<Catalog>,
        grants: &Arc<TableGrants>,
        enforces_foreign_keys: bool,
    ) -> Self {
        Self {
            catalog: Arc::clone(catalog),
            grants: Arc::clone(grants),
            enforces_foreign_keys,
            columns: HashMap::new(),
            has_rowid_alias: false,
            is_recursive: false,
            verdict: None,
        }
    }

    pub(super) fn add_columns(&mut self, table: &str, columns: &[String]) {
        let columns = columns.iter().map(|column| column.to_ascii_lowercase()).collect();
        self.columns.insert(table.to_owned(), columns);
    }

    /// Whether the model may have a table with this column. The tables that SQLite has created for
    /// itself or for a virtual table are there even without a grant.
    pub(super) fn may_have_column(&self, table: &str, column: &str) -> bool {
        match self.columns.get(table) {
            Some(columns) => columns.contains(column),
            None => is_internal(table) || self.catalog.possible_owners(table).next().is_some(),
        }
    }

    /// Begins to judge a statement.
    pub(super) fn begin(&mut self) {
        self.is_recursive = false;
        self.verdict = Some(Ok(WrittenTables::new()));
    }

    /// Ends the statement, and returns the verdict.
    pub(super) fn finish(&mut self) -> Result<WrittenTables, String> {
        self.verdict.take().expect("a statement has begun")
    }

    pub(super) fn authorize(&mut self, action: AuthAction<'_>) -> Authorization {
        match self.verdict {
            None => return Authorization::Allow,
            Some(Err(_)) => return Authorization::Deny,
            Some(Ok(_)) => {}
        }
        match self.judge(action) {
            // A PRAGMA can take effect while it is compiled, and would change the model.
            Ok(()) if matches!(action, AuthAction::Pragma { .. }) => Authorization::Ignore,
            Ok(()) => Authorization::Allow,
            Err(reason) => {
                self.verdict = Some(Err(reason));
                Authorization::Deny
            }
        }
    }

    fn judge(&mut self, action: AuthAction<'_>) -> Result<(), String> {
        match action {
            AuthAction::Recursive => {
                self.is_recursive = true;
                Ok(())
            }
            AuthAction::Select | AuthAction::Transaction { .. } | AuthAction::Savepoint { .. } => {
                Ok(())
            }
            // The calls of the statement itself are also reported as `Function`. The others belong to the schema.
            AuthAction::Unknown { code: hooks::CALL, .. } => Ok(()),
            AuthAction::Unknown { code: hooks::SCAN, arg2: Some(table), .. } => {
                self.require(Privilege::Select, &table.to_ascii_lowercase(), None)
            }
            AuthAction::Read { table_name, column_name } => {
                self.read(&table_name.to_ascii_lowercase(), column_name)
            }
            AuthAction::Insert { table_name } => self.write(Privilege::Insert, table_name, None),
            AuthAction::Delete { table_name } => self.write(Privilege::Delete, table_name, None),
            AuthAction::Update { table_name, column_name } => {
                self.write(Privilege::Update, table_name, Some(column_name))
            }
            AuthAction::Function { function_name } => call(&function_name.to_ascii_lowercase()),
            AuthAction::Pragma { pragma_name, pragma_value } => {
                text::check_pragma(pragma_name, pragma_value, self.enforces_foreign_keys)
            }
            _ => Err(text::ONLY_ROWS.to_owned()),
        }
    }

    fn read(&self, table: &str, column: &str) -> Result<(), String> {
        if !column.is_empty() {
            return self.require(Privilege::Select, table, Some(column));
        }

        // No column is read, as by `count(*)`. The name is as it was typed, and may be that of a CTE.
        if self.catalog.table(table).is_none() && !is_internal(table) {
            return Ok(());
        }
        let Some(columns) = self.columns.get(table).filter(|columns| !columns.contains("")) else {
            return self.require(Privilege::Select, table, None);
        };
        let is_readable = |column| self.grants.covers_column(Privilege::Select, table, column);
        let readable = columns.iter().map(String::as_str).find(|column| is_readable(column));
        self.require(Privilege::Select, table, readable)
    }

    fn write(
        &mut self,
        privilege: Privilege,
        table: &str,
        column: Option<&str>,
    ) -> Result<(), String> {
        let table = table.to_ascii_lowercase();
        self.require(privilege, &table, column)?;

        // The inserts of a full-text index are also its commands, such as the one that deletes all rows.
        if self.catalog.table(&table).is_some_and(|it| it.kind == TableKind::Virtual) {
            for privilege in Privilege::EVERY {
                self.require(privilege, &table, None).map_err(|reason| {
                    format!("{reason}: writing to a virtual table needs all four")
                })?;
            }
        }
        if let Some(Ok(written)) = &mut self.verdict {
            written.insert((table, privilege));
        }
        Ok(())
    }

    /// Checks for a grant on a column or, without one, on the whole table.
    pub(super) fn require(
        &self,
        privilege: Privilege,
        table: &str,
        column: Option<&str>,
    ) -> Result<(), String> {
        let known = if is_internal(table) { None } else { self.catalog.table(table) };
        let Some(known) = known else {
            let is_public = PUBLIC_TABLES.contains(&table)
                || pragma_of(table).is_some_and(text::is_readable_pragma);
            if is_public && privilege == Privilege::Select {
                return Ok(());
            }
            return Err(match privilege {
                Privilege::Select => text::beyond_grants(table),
                _ => format!("{table} needs the permission execute; no grant covers it"),
            });
        };

        // SQLite reports a column named `ROWID` like the rowid. Only an alias can then name the latter.
        let is_rowid = column == Some(HIDDEN_ROWID)
            && (self.has_rowid_alias
                || !self.columns.get(table).is_some_and(|columns| columns.contains("rowid")));

        // In the real schema a view has no rowid, so that name would refer to an outer table.
        if known.kind == TableKind::View && is_rowid {
            return Err(format!("the view {table} has no rowid"));
        }

        // The functions of a virtual table can read all its columns.
        let needs_whole_table = is_rowid || known.kind == TableKind::Virtual;
        let column = if needs_whole_table { None } else { column.map(str::to_ascii_lowercase) };
        let privilege_name = privilege.name();
        match column {
            None if self.grants.covers_table(privilege, table) => Ok(()),
            None => Err(format!("this needs the grant {privilege_name}:{table}")),
            Some(column) if self.grants.covers_column(privilege, table, &column) => Ok(()),
            Some(column) => Err(format!("this needs the grant {privilege_name}:{table}.{column}")),
        }
    }

    /// The refusal behind an error of SQLite, if the model lacks a table only because it is not granted.
    pub(super) fn explain_missing_table(&self, message: &str, sql: &str) -> Option<String> {
        let table = missing_table(message)?;
        self.catalog.table(&table)?;
        self.require(text::privilege_for(sql, &table), &table, None).err()
    }
}

/// The table that an error of SQLite calls missing, as the catalog names it.
pub(super) fn missing_table(message: &str) -> Option<String> {
    let name = sqlite_messages::missing_table(message)?.to_ascii_lowercase();
    Some(name.strip_prefix("main.").unwrap_or(&name).to_owned())
}

/// Whether a table is one of SQLite's own, such as `sqlite_sequence`.
pub(super) fn is_internal(table: &str) -> bool {
    table.starts_with("sqlite_")
}

fn call(function: &str) -> Result<(), String> {
    let is_allowed = (allowed::is_function(function) && !FUNCTIONS_WITH_ACCESS.contains(&function))
        || ExtensionFunctions::get().innocuous.contains(function);
    if is_allowed {
        return Ok(());
    }
    Err(text::beyond_grants(&format!("{function}()")))
}
