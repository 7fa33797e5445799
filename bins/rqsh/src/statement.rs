//! Decides what happens to a statement: it controls the transaction, becomes part of it, or runs on its own.

use std::io::Write as _;

use rq_sql::classify::{Kind, begins_with, kind};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::say,
};

use crate::{
    order::Dependence,
    parameters,
    server::Server,
    shell::Shell,
    sql::{self, StatementEffect},
};

impl Shell {
    /// Runs a statement, or queues it until COMMIT.
    ///
    /// # Errors
    /// The statement failed, or no node accepted it.
    pub(crate) fn run_statement(&mut self, text: &str) -> Result<(), Failure> {
        match kind(text) {
            Kind::Empty => return Ok(()),
            Kind::Begin | Kind::Commit | Kind::Rollback if self.session.is_one_transaction => {
                let message = "--transaction runs the whole script as one transaction, so the script must not contain \
                               BEGIN, COMMIT or ROLLBACK; nothing was executed";
                return Err(Failure::new(Exit::Sql, message));
            }
            Kind::Begin => {
                self.begin(sql::begins_as(text, "concurrent"))?;
                self.session.transaction.get_or_insert_default().is_immediate =
                    sql::begins_as(text, "immediate") || sql::begins_as(text, "exclusive");
                return Ok(());
            }
            Kind::Commit => return self.commit(),
            Kind::Rollback => return self.roll_back(),
            Kind::Release { name } if self.is_outermost(&name) => return self.commit(),
            Kind::Savepoint { .. } if self.session.transaction.is_none() => {
                self.expect_savepoints()?;
                self.begin(false)?;
                self.session.transaction.get_or_insert_default().is_savepoint = true;
            }
            _ => {}
        }
        let count = |shell: &Self| shell.session.transaction.as_ref().map(|it| it.statements.len());
        let before = count(self);
        let done = self.run_or_queue(text);
        // A statement that the user declined has no message, and does not count as rejected.
        let is_rejected = done.as_ref().is_err_and(|failure| !failure.message.is_empty())
            && count(self) == before;
        if let Some(open) =
            self.session.transaction.as_mut().filter(|open| is_rejected && !open.is_outcome_unknown)
        {
            open.refused += u64::from(sql::effect(text) != StatementEffect::Reads);
        }
        done
    }

    /// Whether `name` is the savepoint that began the open transaction.
    fn is_outermost(&self, name: &str) -> bool {
        let open = self.session.transaction.as_ref().filter(|open| open.is_savepoint);
        open.is_some_and(|open| {
            sql::releases_first(name, open.statements.iter().map(|it| &*it.sql))
        })
    }

    /// Rejects savepoints on rqlite, whose transactions may skip a statement that fails.
    fn expect_savepoints(&mut self) -> Result<(), Failure> {
        if self.session.live().is_some() || self.connection.identify_server() == Some(Server::Rq) {
            return Ok(());
        }
        let message = "savepoints are not supported, because the server did not identify itself as rq; \
                       BEGIN queues statements, and COMMIT runs them atomically";
        Err(Failure::new(Exit::Usage, message))
    }

    fn run_or_queue(&mut self, text: &str) -> Result<(), Failure> {
        match kind(text) {
            Kind::Release { name } | Kind::RollbackTo { name }
                if self.session.transaction.is_none() =>
            {
                let message = format!("no such savepoint: {name}; no transaction is open");
                return Err(Failure::new(Exit::Usage, message));
            }
            Kind::Savepoint { .. } | Kind::Release { .. } | Kind::RollbackTo { .. } => {
                self.expect_savepoints()?;
            }
            _ => {}
        }
        let is_first =
            self.session.transaction.as_ref().is_none_or(|open| open.statements.is_empty());
        if is_first
            && !self.invocation.is_rqlite
            && let Some(counter) = sql::counter(text)
        {
            let message = format!(
                "{counter}() would be 0, because it only sees the current request: put BEGIN before the write \
                 and COMMIT after this statement, or use RETURNING"
            );
            return Err(Failure::new(Exit::Usage, message));
        }
        let statement = parameters::bind(text, &self.session.parameters)?;
        self.confirm_statement(&statement)?;
        if self.target.has_once() && sql::prints_rows(text) {
            // The file of `.once` may belong to an earlier query.
            self.run_earlier(Dependence::Results)?;
        }
        let is_live = self.session.live().is_some();
        if self.session.transaction.is_some() {
            if begins_with(text, &["vacuum"]) {
                return Err(Failure::new(Exit::Sql, "VACUUM cannot be part of a transaction"));
            }
            if !is_live {
                return self.queue(statement);
            }
        } else if rq_sql::classify::creates_temporary(text) {
            let message = "temporary objects last for one request, and this statement would be sent alone: put BEGIN before \
                           it and COMMIT after the statements that use it";
            return Err(Failure::new(Exit::Usage, message));
        }
        if self.options.explains && sql::has_plan(text) {
            let plan = self.plan(text)?;
            say(plan.trim_end());
        }
        // On a terminal, show a query plan as a tree.
        if let Some(planned) = sql::planned(text)
            && self.target.viewport().is_some()
            && self.options.style.mode.is_tabular()
        {
            let plan = self.plan(planned)?;
            drop(self.target.write_all(plan.as_bytes()));
            return self.target.finish();
        }
        if is_live {
            return self.run_live(statement);
        }
        self.run_immediately(statement, self.options.level)
    }
}
