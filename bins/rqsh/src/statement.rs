//! Decides what happens to a statement: it controls the transaction, becomes part of it, or runs on its own.

use std::io::Write as _;

use rq_client::Statement;
use rq_sql::{
    classify::{Kind, begins_with, creates_temporary, kind},
    script::{Need, counter},
};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::say,
};

use crate::{
    order::Dependence,
    parameters,
    server::Server,
    session::Transaction,
    shell::Shell,
    sql::{self, DEFERRAL, StatementEffect},
    transaction::{ALREADY_OPEN, NOT_OPEN},
};

impl Shell {
    /// Runs a statement, or queues it until COMMIT.
    ///
    /// # Errors
    /// The statement failed, or no node accepted it.
    pub(crate) fn run_statement(&mut self, text: &str) -> Result<(), Failure> {
        let setting = sql::setting(text);
        // As in SQLite, this does nothing within a transaction. That of `--transaction` is not the script's own.
        let is_ignored = setting.as_deref() == Some("foreign_keys")
            && self.session.is_in_own_transaction()
            && !self.session.is_one_transaction;
        if is_ignored {
            if self.is_typed() {
                self.say("PRAGMA foreign_keys has no effect within a transaction");
            }
            return Ok(());
        }

        let start = self.session.transaction_start();
        if !self.session.carryover.is_in_transaction() {
            self.scripts.last_begin = Some(self.scripts.place());
        }
        if !self.session.carryover.drops_temporary_before(text, start)
            && let Err(failure) = self.dispatch_statement(text)
        {
            // A script that continues means the temporary object by its name, although that was refused.
            let has_effect = creates_temporary(text) || kind(text) == Kind::Rollback;
            if has_effect && self.session.transaction.is_none() {
                self.session.carryover.add(text);
            }
            return Err(failure);
        }
        self.session.carryover.add(text);

        // This setting ends with the next transaction, and all others outlast theirs.
        match (setting, &self.session.transaction) {
            (None, None) => drop(self.session.pragmas.remove(DEFERRAL)),
            (Some(name), Some(_)) if name != DEFERRAL => {
                self.session.later_pragmas.insert(name, Statement::new(text));
            }
            _ => {}
        }
        Ok(())
    }

    fn dispatch_statement(&mut self, text: &str) -> Result<(), Failure> {
        if let Some(enclosure) = &mut self.session.enclosure {
            let Some(texts) = enclosure.savepoints.enclose(text) else {
                let message = if kind(text) == Kind::Begin { ALREADY_OPEN } else { NOT_OPEN };
                return Err(Failure::new(Exit::Sql, message));
            };
            return texts.into_iter().try_for_each(|text| self.run_or_queue(text));
        }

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
            Kind::Release { .. } if self.is_outermost(text) => return self.commit(),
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

    /// Whether a `RELEASE` names the savepoint that began the open transaction.
    fn is_outermost(&self, release: &str) -> bool {
        let open = self.session.transaction.as_ref().filter(|open| open.is_savepoint);
        open.is_some_and(|open| {
            sql::releases_first(release, open.statements.iter().map(|it| &*it.sql))
        })
    }

    /// Refuses a statement that needs a temporary object or a counter of an earlier transaction. It would use a
    /// permanent table of the same name, or 0.
    ///
    /// # Errors
    /// The statement needs such a thing.
    pub(crate) fn expect_nothing_lost(&self, text: &str) -> Result<(), Failure> {
        let start = self.session.transaction_start();
        let lost = self.session.carryover.need_of(text).filter(|(origin, _)| *origin < start);
        let is_first =
            self.session.transaction.as_ref().is_none_or(|open| open.statements.is_empty());
        let lost = lost
            .map(|(_, need)| need)
            .or_else(|| is_first.then(|| counter(text).map(Need::Counter))?);
        let message = match lost {
            None => return Ok(()),
            Some(Need::Counter(_)) if self.invocation.is_rqlite => return Ok(()),
            Some(Need::Counter(counter)) => format!(
                "{counter}() would be 0, because it only sees the current request: put BEGIN before the write \
                 and COMMIT after this statement, or use RETURNING"
            ),
            Some(Need::Object(name)) => format!(
                "the temporary object {name} has ended with its transaction: put that COMMIT after this statement. \
                 For a permanent object, write main.{name}, or drop the temporary one first"
            ),
            Some(Need::Trigger(name)) => format!(
                "the temporary trigger {name} has ended with its transaction: put that COMMIT after this statement, \
                 or run DROP TRIGGER {name} first"
            ),
        };
        Err(Failure::new(Exit::Usage, message))
    }

    /// Refuses the SQL of a command if it needs a temporary object. It would use a permanent table of the same name.
    ///
    /// # Errors
    /// The SQL needs such an object.
    pub(crate) fn expect_no_temporary(&self, command: &str, text: &str) -> Result<(), Failure> {
        let Some((_, need)) = self.session.carryover.temporary_need_of(text) else { return Ok(()) };
        let message = format!(
            ".{command} has its own transactions, which lack {need}: use a plain statement. For a permanent \
             table, put main. before its name, or drop the temporary object first"
        );
        Err(Failure::new(Exit::Usage, message))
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
        self.expect_nothing_lost(text)?;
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
        } else if creates_temporary(text) {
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
        match self.run_immediately(statement, self.options.level) {
            Err(failure) if self.may_postpone() => {
                let statements = vec![parameters::bind(text, &self.session.parameters)?];
                let start = self.session.carryover.position();
                self.session.transaction =
                    Some(Transaction { statements, start, ..Transaction::default() });
                self.postpone(failure);
                Ok(())
            }
            done => done,
        }
    }
}
