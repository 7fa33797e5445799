//! Describes a compiled statement, as the authorizer saw it: enough to know how it must be run.
//!
//! SQLite has parsed the text when it asks the authorizer, so these are facts about the statement,
//! not guesses about its text. Only what the client wrote itself counts here, not what triggers and
//! foreign keys do on its behalf, unless a field says otherwise.

use crate::statement::pragma::Setting;

/// Facts about one compiled statement.
#[expect(clippy::struct_excessive_bools, reason = "facts that do not depend on each other")]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Facts {
    /// It controls transactions; it is never run, but mapped to savepoints of the entry.
    pub(crate) control: Option<Control>,
    /// It sets something that lasts until the end of the request; it is never run as typed.
    pub(crate) setting: Option<Setting>,
    /// The table or view it inserts into.
    pub(crate) insert: Option<Insert>,
    /// It updates rows; an upsert both inserts and updates.
    pub(crate) updates: bool,
    /// The table it deletes rows from.
    pub(crate) deletes: Option<String>,
    /// It changes the schema, or what a connection remembers of it besides the file's content:
    /// definitions, and the planner's statistics (these also through triggers).
    pub(crate) schema: Schema,
    /// The table it creates, unless it is temporary.
    pub(crate) creates_table: Option<String>,
    /// It alters a table.
    pub(crate) alters: bool,
    /// It writes into the temporary database, where temporary objects are.
    pub(crate) temporary: bool,
    /// It contains a SELECT.
    pub(crate) selects: bool,
    /// It, or a view in it, reads the names of columns through `pragma_table_info` or its like.
    pub(crate) reads_column_names: bool,
    /// It, or a trigger or view in it, uses a virtual table that is part of the schema.
    pub(crate) uses_virtual_tables: bool,
    /// It is a PRAGMA.
    pub(crate) pragma: Option<Pragma>,
}

/// What a statement does to the schema.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Schema {
    /// Nothing.
    #[default]
    Untouched,
    /// It writes rows of the statistics tables.
    Statistics,
    /// It creates, drops, alters, analyzes or reindexes something.
    Definition,
}

/// The target of an INSERT.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Insert {
    /// Its name, as the schema spells it.
    pub(crate) table: String,
    /// Whether it is temporary.
    pub(crate) temporary: bool,
    /// Whether its rows have rowids, so that an insert sets `last_insert_rowid()`: neither a view
    /// nor a WITHOUT ROWID table.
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
    /// None, or it sets a value in the database file.
    Plain,
    /// Makes the database smaller, if it has `auto_vacuum`.
    Shrinks,
    /// Changes a setting of the connection.
    Alters,
    /// Refreshes statistics; our own code does this.
    Optimizes,
    /// Answers with the value it was given, in the column named; SQLite does nothing.
    Answers(&'static str, i64),
}

impl Facts {
    /// Whether it is an INSERT, REPLACE, UPDATE or DELETE, which count the rows they touch.
    pub(crate) fn counts_rows(&self) -> bool {
        self.schema != Schema::Definition
            && (self.insert.is_some() || self.updates || self.deletes.is_some())
    }

    /// Whether it is an INSERT with an ON CONFLICT DO UPDATE clause (or one whose REPLACE may update through a foreign
    /// key action), so that a changed row may not be an inserted one.
    pub(crate) fn may_update_instead(&self) -> bool {
        self.insert.is_some() && self.updates
    }

    /// The table it creates with the columns of a SELECT.
    pub(crate) fn table_from_select(&self) -> Option<&str> {
        self.creates_table.as_deref().filter(|_| self.selects)
    }

    /// Raises the recorded effect on the schema to at least this one.
    pub(crate) fn touch(&mut self, schema: Schema) {
        self.schema = self.schema.max(schema);
    }
}
