//! Fails the statements that grow the schema beyond the limit of their entry.

use rq_sql::Origin;

use super::{Execution, StatementResult};
use crate::{
    apply::{facts::StatementFacts, plan::Stop, statements::ClientStatement},
    rules::RULES_8,
    schema::schema_memory,
};

/// A direct edit is followed by a scan of the schema, in which this many bytes count as one step.
const SCANNED_BYTES_PER_STEP: u64 = 16;

impl Execution<'_> {
    fn schema_limit(&self) -> Option<u64> {
        if self.session.rules() < RULES_8 {
            return None;
        }
        schema_memory::limit(self.settings.budget.memory)
    }

    /// Whether a statement edits the schema table directly, in an entry that limits the schema.
    pub(super) fn is_limited_schema_edit(&self, facts: &StatementFacts) -> bool {
        self.session.may_edit_schema(facts) && self.schema_limit().is_some()
    }

    /// Steps a schema change. If the result is an error, the caller must undo the statement.
    pub(super) fn step_within_schema_limit(
        &mut self,
        statement: &mut ClientStatement,
        ordinal: usize,
    ) -> Result<StatementResult, Stop> {
        let Some(limit) = self.schema_limit() else {
            return self.step(statement, ordinal);
        };
        let change = self.session.begin_schema_change(&statement.facts)?;
        let result = self.step(statement, ordinal)?;
        if self.session.may_edit_schema(&statement.facts) {
            let steps = change.bytes_before / SCANNED_BYTES_PER_STEP;
            self.steps_left = self.steps_left.saturating_sub(steps);
        }
        if result.is_ok() && !self.session.schema_change_fits(&change, limit)? {
            let error = schema_memory::too_large();
            self.error_code = error.code;
            return Ok(Err(error.into_sql_error(Origin::Write)));
        }
        Ok(result)
    }
}
