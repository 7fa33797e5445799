//! Checks statements against grants without running them, as the leader does for writes.

use std::sync::Arc;

use rq_sql::grants::TableGrants;
use rq_sync::lock;

use super::{
    page_reader::PageReadError,
    readers::{QueryError, Readers},
};
use crate::{
    entry::SessionState,
    grants::{Catalog, CheckedText, SchemaNames},
    memory::{Account, Charge},
};

impl Readers {
    /// Checks statements on the last committed schema, without running them. Never waits for the pool.
    ///
    /// # Errors
    /// [`QueryError::Refused`], or the schema cannot be read.
    pub fn check<'a>(
        &self,
        grants: &Arc<TableGrants>,
        session: Option<SessionState>,
        texts: impl IntoIterator<Item = impl Into<CheckedText<'a>>>,
    ) -> Result<(), QueryError> {
        let catalog = self.committed_catalog().map_err(|error| match error {
            PageReadError::Interrupted => QueryError::Closed,
            PageReadError::NotInWalMode(fault) | PageReadError::Local(fault) => fault.into(),
        })?;
        let _account = Account::open(Charge::Held);
        self.grant_checker().check(&catalog, grants, session, texts).map_err(QueryError::Refused)
    }

    /// Refuses the statements that no grant allows, by their words alone. This lets such a refusal
    /// precede others; it does not replace the check.
    ///
    /// # Errors
    /// [`QueryError::Refused`].
    pub fn screen(&self, sql: &str) -> Result<(), QueryError> {
        self.grant_checker().screen(sql).map_err(QueryError::Refused)
    }

    /// The names in the last committed schema; none if it cannot be read. Never waits for the pool.
    pub fn schema_names(&self) -> SchemaNames {
        self.committed_catalog().map(|catalog| catalog.names.clone()).unwrap_or_default()
    }

    fn committed_catalog(&self) -> Result<Arc<Catalog>, PageReadError> {
        let checker = self.grant_checker();
        let mut page_reader = lock(self.catalog_page_reader());

        // The replacement of the database closes the connection.
        if let Some(open) = &mut *page_reader {
            match open.catalog(checker) {
                Err(PageReadError::Interrupted) => {}
                result => return result,
            }
        }
        page_reader.insert(self.page_reader()?).catalog(checker)
    }
}
