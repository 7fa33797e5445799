//! Savepoints inside the transaction of an entry, for transaction units and for clients.

use super::{InternalStatements, WriterConnection, run};
use crate::{
    apply::changes::Savepoint, error::SqliteError, functions, rules::RULES_5,
    statement::prepared::PreparedStatement,
};

impl WriterConnection {
    /// Opens the savepoint of a transaction unit.
    pub(crate) fn open_unit(&mut self) -> Result<(), SqliteError> {
        self.run_savepoint(|internal| &mut internal.savepoint_unit)?;
        self.changes.open(Savepoint::Unit);
        Ok(())
    }

    /// Ends a transaction unit and keeps its effect.
    pub(crate) fn keep_unit(&mut self) -> Result<(), SqliteError> {
        self.run_savepoint(|internal| &mut internal.release_unit)?;
        self.changes.release(Savepoint::Unit);
        Ok(())
    }

    /// Ends a transaction unit and undoes its effect.
    pub(crate) fn undo_unit(&mut self) -> Result<(), SqliteError> {
        self.run_savepoint(|internal| &mut internal.rollback_to_unit)?;
        self.schema_size.invalidate();
        self.changes.roll_back_to(Savepoint::Unit);
        self.keep_unit()
    }

    /// Opens a client's savepoint at this depth of the client's stack.
    pub(crate) fn open_savepoint(&mut self, depth: usize) -> Result<(), SqliteError> {
        if depth == 0 {
            run(&mut self.internal.savepoint_client)?;
        } else {
            self.connection.execute_batch(&format!("SAVEPOINT rq_client_{depth}"))?;
        }
        self.changes.open(Savepoint::Client(depth));
        Ok(())
    }

    /// Ends the savepoint at `depth` and those above it, and keeps their effect.
    pub(crate) fn release_savepoint(&mut self, depth: usize) -> Result<(), SqliteError> {
        if depth == 0 {
            run(&mut self.internal.release_client)?;
        } else {
            self.connection.execute_batch(&format!("RELEASE rq_client_{depth}"))?;
        }
        self.changes.release(Savepoint::Client(depth));
        Ok(())
    }

    /// Undoes what happened since the savepoint at `depth`, which stays open.
    pub(crate) fn roll_back_to_savepoint(&mut self, depth: usize) -> Result<(), SqliteError> {
        self.connection.execute_batch(&format!("ROLLBACK TO rq_client_{depth}"))?;
        self.schema_size.invalidate();
        self.changes.roll_back_to(Savepoint::Client(depth));
        Ok(())
    }

    /// Makes full-text tables write the rows that they buffer until a savepoint or the commit.
    pub(crate) fn flush(&self) -> Result<(), SqliteError> {
        let counters = self.counters();
        self.connection.execute_batch("SAVEPOINT rq_flush; RELEASE rq_flush")?;
        functions::set_counters(&self.connection, counters);
        Ok(())
    }

    /// Like [`Self::flush`], but does nothing if the entry cannot have used a virtual table.
    pub(crate) fn flush_if_used(&mut self) -> Result<(), SqliteError> {
        if self.virtual_tables_are_warm || self.schema_is_stale {
            self.open_unit()?;
            self.keep_unit()?;
        }
        Ok(())
    }

    /// Runs an internal savepoint statement. That makes full-text tables write their buffers, which must not show in
    /// `last_insert_rowid()` or `changes()`.
    fn run_savepoint(
        &mut self,
        select: fn(&mut InternalStatements) -> &mut PreparedStatement,
    ) -> Result<(), SqliteError> {
        let counters = self.counters();
        run(select(&mut self.internal))?;
        if self.rules >= RULES_5 {
            functions::set_counters(&self.connection, counters);
        }
        Ok(())
    }
}
