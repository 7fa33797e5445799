//! Measures the size of the database, and limits its growth during a request.

use super::WriterConnection;
use crate::{entry::Budget, error::SqliteError};

impl WriterConnection {
    /// Sets the exact page limit for the client's statements in the request that is starting. Internal statements are
    /// not limited.
    pub(crate) fn limit_pages(&mut self, budget: Budget) -> Result<(), SqliteError> {
        self.pages.lift(&self.connection)?;
        if budget.pages > 0 {
            self.request_page_limit = Some(self.page_count()?.saturating_add(budget.pages));
        }
        Ok(())
    }

    /// Makes sure that the page limit is not above what any request of the entry may reach.
    pub(crate) fn guard_pages(&mut self, budget: Budget) -> Result<(), SqliteError> {
        let pages = if budget.pages == 0 { 0 } else { self.page_count()? };
        self.pages.guard(&self.connection, pages, budget.pages)
    }

    /// Removes the page limit.
    pub(crate) fn lift_page_limit(&mut self) -> Result<(), SqliteError> {
        self.pages.lift(&self.connection)
    }

    /// The size of the database in pages, as the running transaction sees it.
    pub(crate) fn page_count(&mut self) -> Result<u64, SqliteError> {
        let statement = &mut self.internal.page_count;
        let count = match statement.step() {
            Ok(true) => match statement.value(0) {
                rq_sql::ValueRef::Integer(count) => Ok(u64::try_from(count).unwrap_or_default()),
                _ => Ok(0),
            },
            Ok(false) => Ok(0),
            Err(error) => Err(error),
        };
        statement.reset();
        count
    }

    /// Whether the database has `auto_vacuum`, which `PRAGMA incremental_vacuum` needs.
    pub(crate) fn has_auto_vacuum(&self) -> Result<bool, SqliteError> {
        let mode: i64 =
            self.connection.pragma_query_value(None, "auto_vacuum", |row| row.get(0))?;
        Ok(mode != 0)
    }
}
