//! Tracks the estimated memory of the schema during a request, temporary objects included.
//!
//! A `CREATE` only appends rows to the schema table, and a `DROP` only deletes rows. So an upper
//! bound is kept by reading the new rows alone, and the whole schema is read again only if that
//! bound exceeds the limit, or if a statement may have rewritten a definition.

use super::WriterConnection;
use crate::{
    apply::facts::{Schema, StatementFacts},
    error::SqliteError,
    memory,
    schema::schema_memory::{self, estimate_from, last_row},
};

/// Above this row ID, SQLite may soon choose the IDs of new rows at random.
const SEQUENTIAL_ROW_MAX: i64 = i64::MAX / 2;

/// What the writer knows about the size of its schema.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SchemaSize {
    /// An upper bound of the estimate; `None` before the first change, and after a rollback.
    bound: Option<u64>,
    /// Whether the readers' gauge may be outdated.
    has_changed: bool,
}

impl SchemaSize {
    pub(super) fn invalidate(&mut self) {
        self.bound = None;
    }
}

/// The state before a statement that changes the schema.
pub(crate) struct SchemaChange {
    /// An upper bound of the estimate, which is exact if the statement may rewrite definitions.
    pub(crate) bytes_before: u64,
    /// The last row of each database's schema table; `None` if earlier rows may be rewritten.
    last_rows: Option<Vec<(&'static str, i64)>>,
}

impl WriterConnection {
    /// Whether a statement may write the schema table directly. A `DROP` can, through triggers.
    pub(crate) fn may_edit_schema(&self, facts: &StatementFacts) -> bool {
        let only_creates = facts.schema == Schema::Definition && facts.redefines.is_none();
        self.writes_schema && facts.writes_schema_table && !only_creates
    }

    /// Records the state before a statement, for [`Self::schema_change_fits`].
    pub(crate) fn begin_schema_change(
        &mut self,
        facts: &StatementFacts,
    ) -> Result<SchemaChange, SqliteError> {
        self.schema_size.has_changed = true;
        let mut last_rows = Vec::new();
        for &database in self.databases() {
            last_rows.push((database, last_row(&self.connection, database)?));
        }
        let may_rewrite = facts.alters
            || self.may_edit_schema(facts)
            || last_rows.iter().any(|(_, row)| *row > SEQUENTIAL_ROW_MAX);
        let bytes_before = match self.schema_size.bound.take() {
            Some(bound) if !may_rewrite => bound,
            _ => self.estimate_schema()?,
        };
        Ok(SchemaChange { bytes_before, last_rows: (!may_rewrite).then_some(last_rows) })
    }

    /// Whether the schema is within the limit after a statement, or at least has not grown.
    pub(crate) fn schema_change_fits(
        &mut self,
        change: &SchemaChange,
        limit: u64,
    ) -> Result<bool, SqliteError> {
        let Some(last_rows) = &change.last_rows else {
            let bytes = self.estimate_schema()?;
            self.schema_size.bound = Some(bytes);
            return Ok(bytes <= limit.max(change.bytes_before));
        };
        let mut added = 0;
        for (database, row) in last_rows {
            added += estimate_from(&self.connection, database, row + 1)?;
        }
        let mut bytes = change.bytes_before + added;
        if added > 0 && bytes > limit {
            bytes = self.estimate_schema()?;
        }
        self.schema_size.bound = Some(bytes);
        Ok(added == 0 || bytes <= limit)
    }

    /// Tells the readers the size of the schema, if the request may have changed it.
    pub(crate) fn publish_schema_size(&mut self) -> Result<(), SqliteError> {
        if std::mem::take(&mut self.schema_size).has_changed {
            self.schema_gauge.set(schema_memory::estimate(&self.connection)?);
        }
        Ok(())
    }

    /// Like [`Self::check_schema`], but fails before a schema beyond `limit` exhausts the memory.
    pub(crate) fn check_schema_within(&mut self, limit: u64) -> Result<(), SqliteError> {
        let account = schema_memory::parsing_account(limit);
        let result = self.check_schema();
        let was_refused = memory::has_refused();
        drop(account);
        memory::trim_heap();
        if was_refused || (result.is_ok() && self.estimate_schema()? > limit) {
            return Err(schema_memory::too_large());
        }
        result
    }

    fn estimate_schema(&self) -> Result<u64, SqliteError> {
        let databases = self.databases().iter();
        databases.map(|database| estimate_from(&self.connection, database, i64::MIN)).sum()
    }

    /// The databases in use. Reading the temporary one would open it.
    fn databases(&self) -> &'static [&'static str] {
        if self.has_temporary { &["main", "temp"] } else { &["main"] }
    }
}
