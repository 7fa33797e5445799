//! Runs the statements that SQLite never executes as they are written: transaction control, and settings.

use super::{Execution, StatementResult};
use crate::{
    apply::{facts::Control, plan::Stop, transaction::ControlOutcome},
    rules::PLAIN_SQL,
    statement::pragma::Setting,
};

impl Execution<'_> {
    pub(super) fn run_control(&mut self, control: &Control) -> Result<StatementResult, Stop> {
        if self.transaction.is_committed_by(control)
            && let Some(error) = self.orphan_error()?
        {
            return Ok(Err(error));
        }
        Ok(match self.transaction.control(control, self.session)? {
            ControlOutcome::Done => {
                self.counts.record_control(control);
                self.done_result()
            }
            ControlOutcome::Failed(error) => Err(error),
        })
    }

    pub(super) fn run_setting(&mut self, setting: Setting) -> Result<StatementResult, Stop> {
        match setting {
            // As in SQLite, it has no effect in a transaction.
            Setting::ForeignKeys(_)
                if self.transaction.is_open() && self.session.rules() >= PLAIN_SQL => {}
            Setting::ForeignKeys(on) => {
                if let Some(error) = self.end_deferred_check()? {
                    return Ok(Err(error));
                }
                self.drops.is_active = false;
                self.session.set_foreign_keys(on)?;
            }
            Setting::CaseSensitiveLike(on) => {
                self.session.record_settings_change();
                crate::functions::set_case_sensitive_like(self.session.connection(), on)?;
            }
            Setting::DeferForeignKeys(on) => self.session.set_defer_foreign_keys(on)?,
            Setting::WritableSchema(writable) => {
                self.writes_schema = true;
                self.session.set_writable_schema(writable)?;
            }
        }
        Ok(self.done_result())
    }
}
