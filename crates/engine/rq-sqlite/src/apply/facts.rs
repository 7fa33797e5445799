//! Describes a compiled statement, as the authorizer saw it: enough to know how it must be run.
//!
//! SQLite has parsed the text when it asks the authorizer, so these are facts about the statement,
//! not guesses about its text. Only what the client wrote itself counts here, not what triggers and
//! foreign keys do on its behalf, unless a field says otherwise.

use std::{collections::BTreeSet, sync::Arc};

use rq_sql::schema::ObjectKind;

use crate::statement::pragma::Setting;

/// What the authorizer observed while one statement was compiled: its kind, and what it accesses.
#[expect(clippy::struct_excessive_bools, reason = "facts that do not depend on each other")]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct StatementFacts {
    /// The transaction control statement, if it is one. It is never executed, but mapped to savepoints of the entry.
    pub(crate) control: Option<Control>,
    /// A setting that lasts until the end of the request. The statement is never executed as written.
    pub(crate) setting: Option<Setting>,
    /// The table or view that the statement inserts into.
    pub(crate) insert: Option<Insert>,
    /// Whether the statement updates rows; an upsert both inserts and updates.
    pub(crate) updates: bool,
    /// The columns that the statement or its triggers assign.
    pub(crate) assignments: Option<Arc<BTreeSet<Assignment>>>,
    /// The table that the statement deletes rows from.
    pub(crate) deletes: Option<String>,
    /// The lowercase names of all tables that the statement writes, also through triggers and foreign keys. They are
    /// listed only while the checks of foreign keys are skipped.
    pub(crate) written_tables: BTreeSet<String>,
    /// How the statement changes the schema or the planner's statistics, both of which a connection caches. Changes to
    /// statistics made by triggers are included.
    pub(crate) schema: Schema,
    /// Whether the statement, or a trigger that it fires, inserts or updates rows of a schema table.
    pub(crate) writes_schema_table: bool,
    /// The table that the statement creates, unless it is temporary.
    pub(crate) creates_table: Option<String>,
    /// Whether the statement creates an ordinary table, an index, a view or a trigger that it names.
    pub(crate) creates_object: bool,
    /// The table on which the statement creates an index.
    pub(crate) indexed_table: Option<String>,
    /// Whether the statement is an ANALYZE of at least one table.
    pub(crate) analyzes: bool,
    /// Whether the statement alters a table.
    pub(crate) alters: bool,
    /// The table that the statement alters or drops.
    pub(crate) redefines: Option<String>,
    /// The column that the statement drops.
    pub(crate) dropped_column: Option<String>,
    /// The object that the statement drops.
    pub(crate) dropped_object: Option<(ObjectKind, String)>,
    /// Whether the statement writes to the temporary database.
    pub(crate) temporary: bool,
    /// Whether the statement contains a SELECT.
    pub(crate) selects: bool,
    /// Whether the statement, or a view that it uses, reads column names through `pragma_table_info` or a similar
    /// table.
    pub(crate) reads_column_names: bool,
    /// Whether the statement, or a trigger or view that it uses, uses a virtual table from the schema.
    pub(crate) uses_virtual_tables: bool,
    /// Whether the statement reads or updates a rowid that is not a column of its table.
    pub(crate) uses_hidden_rowid: bool,
    /// Whether the statement reads or updates an ordinary column named `oid`.
    pub(crate) uses_oid_column: bool,
    /// Whether the statement, or a trigger or view that it uses, reads `sqlite_sequence`.
    pub(crate) reads_counters: bool,
    /// The kind of PRAGMA, if the statement is one.
    pub(crate) pragma: Option<Pragma>,
}

/// What a statement does to the schema.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Schema {
    /// The schema is unchanged.
    #[default]
    Untouched,
    /// The statement writes rows of the statistics tables.
    Statistics,
    /// The statement creates, drops, alters, analyzes or reindexes an object.
    Definition,
}

/// A column in the `SET` clause of an UPDATE, as the schema spells it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Assignment {
    pub(crate) table: String,
    pub(crate) column: String,
    pub(crate) is_in_trigger: bool,
}

/// The target of an INSERT.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Insert {
    /// The table's name, as the schema spells it.
    pub(crate) table: String,
    /// Whether the table is temporary.
    pub(crate) temporary: bool,
    /// Whether the target's rows have rowids, so that an insert sets `last_insert_rowid()`: neither a view nor a
    /// WITHOUT ROWID table.
    pub(crate) has_rowids: bool,
}

/// A statement that controls transactions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Control {
    /// BEGIN, of any kind.
    Begin,
    /// COMMIT or END.
    Commit,
    /// ROLLBACK of the whole transaction.
    Rollback,
    /// SAVEPOINT with its name.
    Savepoint(String),
    /// RELEASE of the savepoint named.
    Release(String),
    /// ROLLBACK TO the savepoint named.
    RollbackTo(String),
}

/// Side effects of a PRAGMA that SQLite runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pragma {
    /// The pragma has no side effects, or only sets a value in the database file.
    Plain,
    /// Makes the database smaller, if it has `auto_vacuum`.
    Shrinks,
    /// Changes a setting of the connection.
    Alters,
    /// Refreshes statistics; the engine does this instead of SQLite.
    Optimizes,
    /// Makes the engine count orphans at the commit, instead of checking each statement.
    DefersOrphanCheck,
    /// Makes the engine check deferred foreign keys wherever an enclosed script would commit.
    ChecksEachCommit,
    /// Returns the value it was given, in the named column; SQLite does nothing.
    Echoes(&'static str, i64),
}

impl StatementFacts {
    /// Whether the statement is an INSERT, REPLACE, UPDATE or DELETE, which count the rows they touch.
    pub(crate) fn counts_rows(&self) -> bool {
        self.schema != Schema::Definition
            && (self.insert.is_some() || self.updates || self.deletes.is_some())
    }

    /// Whether the statement is an INSERT with an ON CONFLICT DO UPDATE clause (or one whose REPLACE may update through
    /// a foreign
    /// key action), so that a changed row may not be an inserted one.
    pub(crate) fn may_update_instead(&self) -> bool {
        self.insert.is_some() && self.updates
    }

    /// Whether the statement leaves the existing objects of the schema alone, and adds one to the main database.
    pub(crate) fn only_adds_object(&self) -> bool {
        self.creates_object && !self.temporary
    }

    /// The table that the statement creates with the columns of a SELECT.
    pub(crate) fn table_from_select(&self) -> Option<&str> {
        self.creates_table.as_deref().filter(|_| self.selects)
    }

    /// Raises the recorded effect on the schema to at least this one.
    pub(crate) fn record_schema_effect(&mut self, schema: Schema) {
        self.schema = self.schema.max(schema);
    }
}
