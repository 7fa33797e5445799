//! Keeps the dot commands and the statements of a script's transaction in their order.
//!
//! The statements are queued until COMMIT for as long as no command could notice that. Before such a command, the
//! transaction moves to the server, and the queued statements run there.

use rq_client::Statement;
use rq_terminal::failure::{Exit, Failure};

use crate::{
    catalog::CommandId,
    shell::Shell,
    sql::{self, StatementEffect},
};

/// Which effects of earlier statements a command depends on. Each includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Dependence {
    Nothing,
    /// It prints, or changes how or where results are printed.
    Results,
    /// It reads the schema.
    Schema,
    /// It runs a program, which must not happen after a statement has failed.
    Everything,
}

impl Dependence {
    /// The dependence of a command with these arguments.
    pub(crate) fn of(command: CommandId, arguments: &str) -> Self {
        use CommandId as Id;
        match command {
            Id::Shell | Id::Edit => Self::Everything,
            Id::Read if arguments.contains('|') => Self::Everything,
            Id::Tables
            | Id::Schema
            | Id::Indexes
            | Id::Fkey
            | Id::Explain
            | Id::Describe
            | Id::Lint => Self::Schema,
            // `.param`, `.read` and `.import` ask for what they need.
            Id::Param | Id::Read | Id::Import => Self::Nothing,
            Id::Tx | Id::Exit | Id::Bail | Id::Echo | Id::Timeout | Id::Log | Id::Connect => {
                Self::Nothing
            }
            _ => Self::Results,
        }
    }

    fn includes(self, statement: &Statement) -> bool {
        match self {
            Self::Nothing => false,
            Self::Results => sql::prints_rows(&statement.sql),
            Self::Schema => sql::prints_rows(&statement.sql) || sql::changes_schema(&statement.sql),
            Self::Everything => true,
        }
    }
}

impl Shell {
    /// Runs the queued statements of a script's transaction, if the next command depends on one of them.
    ///
    /// # Errors
    /// A statement fails, or the server cannot keep a transaction open. Nothing of it can be committed then.
    pub(crate) fn run_earlier(&mut self, dependence: Dependence) -> Result<(), Failure> {
        let Some(open) = &self.session.transaction else { return Ok(()) };
        if self.is_typed() || open.is_outcome_unknown || self.session.is_aborted() {
            return Ok(());
        }
        let sent = open.live.as_ref().map_or(0, |live| live.affected.len());
        if open.statements.iter().skip(sent).any(|statement| dependence.includes(statement)) {
            self.continue_on_server()?;
        }
        Ok(())
    }

    /// Moves the open transaction to the server, unless it is there, and runs its queued statements.
    ///
    /// # Errors
    /// As [`Shell::run_earlier`].
    pub(crate) fn continue_on_server(&mut self) -> Result<(), Failure> {
        self.expect_not_aborted("the command was not run")?;
        if self.is_in_doubt() {
            let message =
                "the queued statements may have been committed: enter ROLLBACK or COMMIT first";
            return Err(Failure::new(Exit::Sql, message));
        }
        let moved = self.move_to_server().and_then(|is_supported| {
            let message = "this needs the earlier statements of the transaction to run first, but the server runs a \
                           transaction only as a whole, at COMMIT; move it before BEGIN or after COMMIT";
            if is_supported { Ok(()) } else { Err(Failure::new(Exit::Incompatible, message)) }
        });
        if let Err(failure) = moved {
            self.session.transaction.get_or_insert_default().refused += 1;
            return Err(failure);
        }
        self.catch_up()
    }

    /// Moves a script's transaction to the server if it both exports rows and writes. Its commit then
    /// waits until the export is complete, and does not happen if that fails.
    ///
    /// # Errors
    /// The transaction could not begin.
    pub(crate) fn export_before_commit(&mut self) -> Result<(), Failure> {
        let Some(open) = &self.session.transaction else { return Ok(()) };
        let has = |test: fn(&str) -> bool| open.statements.iter().any(|it| test(&it.sql));
        let is_export = self.target.is_redirected() && has(sql::prints_rows);
        let has_writes = has(|text| sql::effect(text) == StatementEffect::Writes);
        if is_export && has_writes && !self.is_typed() && !open.is_outcome_unknown {
            self.move_to_server()?;
        }
        Ok(())
    }

    /// Refuses a command that copies the committed data, if a script expects its own writes in the copy.
    ///
    /// # Errors
    /// The script's open transaction has writes.
    pub(crate) fn expect_no_pending_writes(&self, command: &str) -> Result<(), Failure> {
        let mut statements = self.session.transaction.iter().flat_map(|open| &open.statements);
        if !self.is_typed() && statements.any(|it| sql::effect(&it.sql) == StatementEffect::Writes)
        {
            let message = format!(
                ".{command} would omit the writes of the open transaction; move it before them, or after COMMIT"
            );
            return Err(Failure::new(Exit::Usage, message));
        }
        Ok(())
    }
}
