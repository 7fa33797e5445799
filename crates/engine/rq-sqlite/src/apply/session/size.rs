//! Measures the size of the database, and limits its growth during a request.

use super::WriterConnection;
use crate::{
    apply::history::catalog::{Catalog, HeaderField},
    entry::Budget,
    error::SqliteError,
    file::raw::RawPages,
};

impl WriterConnection {
    /// Sets the exact page limit for the client's statements in the request that is starting. Internal statements are
    /// not limited.
    pub(crate) fn limit_pages(&mut self, budget: Budget) -> Result<(), SqliteError> {
        self.pages.lift(&self.connection)?;
        if budget.pages > 0 {
            self.request_page_limit = Some(self.page_count().saturating_add(budget.pages));
        }
        Ok(())
    }

    /// Makes sure that the page limit is not above what any request of the entry may reach.
    pub(crate) fn guard_pages(&mut self, budget: Budget) -> Result<(), SqliteError> {
        let pages = if budget.pages == 0 { 0 } else { self.page_count() };
        self.pages.guard(&self.connection, pages, budget.pages)
    }

    /// Removes the page limit.
    pub(crate) fn lift_page_limit(&mut self) -> Result<(), SqliteError> {
        self.pages.lift(&self.connection)
    }

    /// The size of the database in pages, as the running transaction sees it. The PRAGMA would be compiled for each use.
    fn page_count(&self) -> u64 {
        debug_assert!(self.is_in_transaction(), "the size is known only in a transaction");
        RawPages::of(&self.connection).count().into()
    }

    /// The number of pages that are not free, as the running transaction sees it.
    pub(crate) fn used_pages(&self) -> u64 {
        let free_pages = Catalog::of(&self.connection).header(HeaderField::FreePages);
        self.page_count().saturating_sub(free_pages.into())
    }

    /// Whether the database has `auto_vacuum`, which `PRAGMA incremental_vacuum` needs.
    pub(crate) fn has_auto_vacuum(&self) -> Result<bool, SqliteError> {
        let mode: i64 =
            self.connection.pragma_query_value(None, "auto_vacuum", |row| row.get(0))?;
        Ok(mode != 0)
    }
}
