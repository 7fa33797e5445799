//! Checks the statements of a restricted user against its grants.
//!
//! SQLite's authorizer cannot do that on the real schema. It reports what views, triggers and
//! cascades do as if the user did it, and takes a CTE for the view of the same name. So each
//! statement is compiled on a `model`, in which every reported action is the user's own, and
//! `actions` judges those. `text` has the rules for what the authorizer does not report at all, and
//! `views` those for a view that hides rows.
//!
//! **A statement runs only on the schema on which it was checked.** After `ADD COLUMN`, the same
//! text can read another column. A read keeps its snapshot from the check to its end (`catalog`).
//! The caller of [`Readers::check`](crate::Readers::check) must keep the schema from changing until the statement has run.
//!
//! Nothing here touches the writer, whose state must not depend on who has sent a statement.

mod actions;
mod catalog;
mod clauses;
mod model;
mod targets;
#[cfg(test)]
mod tests;
mod text;
mod views;

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex},
};

use rq_sql::{
    ErrorKind, Origin, SqlError, Statement, Value, grants::TableGrants, messages::NotAuthorized,
};
use rq_sync::lock;

use self::model::Model;
pub use self::{
    catalog::SchemaNames,
    targets::{GrantTarget, GrantTargets},
};
pub(crate) use self::{
    catalog::{Catalog, CatalogReader},
    targets::grant_targets,
};
use crate::entry::SessionState;

/// How many idle models are kept. Users with the same grants share theirs.
const MODELS_MAX: usize = 32;

/// A text whose statements are to be checked.
#[derive(Clone, Copy, Debug)]
pub struct CheckedText<'a> {
    /// The statements.
    pub sql: &'a str,
    /// The length of the longest value that will be bound. A long pattern makes `LIKE` fail.
    pub parameter_bytes_max: usize,
}

/// A text that runs without parameters, or not at all.
impl<'a> From<&'a str> for CheckedText<'a> {
    fn from(sql: &'a str) -> Self {
        Self { sql, parameter_bytes_max: 0 }
    }
}

impl<'a> From<&'a Statement> for CheckedText<'a> {
    fn from(statement: &'a Statement) -> Self {
        let lengths = statement.parameters.iter().map(|parameter| match &parameter.value {
            Value::Text(bytes) | Value::Blob(bytes) => bytes.len(),
            Value::Null | Value::Integer(_) | Value::Real(_) => 0,
        });
        Self { sql: &statement.sql, parameter_bytes_max: lengths.max().unwrap_or_default() }
    }
}

/// The state that the checks on one database share.
#[derive(Default)]
pub(crate) struct GrantChecker {
    /// Whether the node enforces foreign keys, which a restricted user then cannot turn off.
    enforces_foreign_keys: bool,
    /// The catalog that a connection has read last.
    catalog: Mutex<Arc<Catalog>>,
    /// The idle models, least recently used first.
    models: Mutex<VecDeque<Model>>,
}

impl GrantChecker {
    pub(crate) fn new(enforces_foreign_keys: bool) -> Self {
        Self { enforces_foreign_keys, ..Self::default() }
    }

    /// Makes connections with the same schema share one catalog, and with it the models.
    fn share(&self, catalog: Catalog) -> Arc<Catalog> {
        let mut shared = lock(&self.catalog);
        if **shared != catalog {
            *shared = Arc::new(catalog);
            lock(&self.models).clear();
        }
        Arc::clone(&shared)
    }

    /// Refuses the statements that no grant allows, by their words alone.
    ///
    /// # Errors
    /// There is such a statement.
    pub(crate) fn screen(&self, sql: &str) -> Result<(), SqlError> {
        rq_sql::split::statements(sql)
            .try_for_each(|statement| text::screen(statement.text, self.enforces_foreign_keys))
            .map_err(|reason| refusal(&reason))
    }

    /// Checks all statements of some texts. The thread must have an open [`Account`](crate::memory::Account).
    ///
    /// # Errors
    /// A statement is not allowed, or cannot be compiled.
    pub(crate) fn check<'a>(
        &self,
        catalog: &Arc<Catalog>,
        grants: &Arc<TableGrants>,
        session: Option<SessionState>,
        texts: impl IntoIterator<Item = impl Into<CheckedText<'a>>>,
    ) -> Result<(), SqlError> {
        let mut models = lock(&self.models);
        let position = models.iter().rposition(|model| model.is_for(catalog, grants));
        let idle = position.and_then(|position| models.remove(position));
        drop(models);
        let mut model = match idle {
            Some(model) => model,
            None => Model::open(catalog, grants, self.enforces_foreign_keys)
                .map_err(|error| error.into_sql_error(Origin::Read))?,
        };

        let evades_foreign_keys =
            self.enforces_foreign_keys && session.is_some_and(|session| !session.foreign_keys);
        let result =
            texts.into_iter().try_for_each(|text| model.check(text.into(), evades_foreign_keys));

        if model.is_intact() {
            let mut models = lock(&self.models);
            if models.len() == MODELS_MAX {
                models.pop_front();
            }
            models.push_back(model);
        }
        result
    }
}

fn refusal(reason: &str) -> SqlError {
    let message = NotAuthorized(reason).to_string();
    SqlError::new(ErrorKind::NotAuthorized, message, Origin::Read)
}
