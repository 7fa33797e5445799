//! BEGIN, COMMIT and ROLLBACK. A transaction that is typed at the prompt runs on the server (`live`), if the server
//! supports that. Any other is queued, and sent as one atomic request at COMMIT: a script of any length then takes one
//! round trip, and cannot conflict. If a dot command depends on queued statements, `order` moves them to the server.

use rq_api::{params::Level, results::stream::ResultEnd};
use rq_client::Statement;
use rq_sql::classify::{Kind, kind};
use rq_sql::sqlite_messages;
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::Danger,
};

use crate::{
    commit::rollback_unconfirmed,
    lookup::LOOKUP_TIMEOUT,
    session::{FailureCause, Transaction},
    shell::Shell,
    sql::{self, StatementEffect},
    summary::Execution,
    units::{counted, short},
};

/// The number of statements above which `.load` is recommended.
const LARGE: usize = 10_000;

/// How many statements of a transaction are checked on entry. Longer transactions are unlikely to be typed by hand.
const TYPED_MAX: usize = 100;

/// The errors of a misplaced BEGIN, and of a misplaced COMMIT or ROLLBACK.
pub(crate) const ALREADY_OPEN: &str = "a transaction is already open; COMMIT or ROLLBACK ends it";
pub(crate) const NOT_OPEN: &str = "no transaction is open; BEGIN opens one";

/// What to do after a COMMIT whose outcome is unknown.
const IN_DOUBT_ADVICE: &str = "\nThe statements are still queued. Check the data first; queries now run immediately. \
                               COMMIT would run the statements again, ROLLBACK discards them";

impl Shell {
    /// `BEGIN`.
    ///
    /// # Errors
    /// A transaction is open, or the user pressed Ctrl-C.
    pub(crate) fn begin(&mut self, is_concurrent: bool) -> Result<(), Failure> {
        if self.options.is_read_only && self.invocation.is_interactive {
            return Err(transaction_error(
                "the shell is read-only (--read-only) and cannot run transactions",
            ));
        }
        if self.session.transaction.is_some() {
            return Err(transaction_error(ALREADY_OPEN));
        }
        let live = if self.is_typed() { self.begin_live(is_concurrent)? } else { None };
        let is_queued = live.is_none();
        let start = self.session.carryover.position();
        self.session.transaction =
            Some(Transaction { live, is_concurrent, start, ..Transaction::default() });
        if self.invocation.is_interactive && is_queued {
            self.say(
                "statements are now queued; COMMIT runs them atomically, ROLLBACK discards them",
            );
        }
        Ok(())
    }

    /// Queues a statement until COMMIT.
    ///
    /// # Errors
    /// The statement does not compile, or the outcome of the transaction is unknown.
    pub(crate) fn queue(&mut self, statement: Statement) -> Result<(), Failure> {
        let reads = sql::effect(&statement.sql) == StatementEffect::Reads;
        if self.is_in_doubt() {
            if sql::effect(&statement.sql) == StatementEffect::Writes {
                return Err(transaction_error(
                    "the queued statements may have been committed: enter ROLLBACK or COMMIT before any other write",
                ));
            }
            // Only this level waits for a commit that is still running.
            return self.run_immediately(statement, Level::Strong);
        }
        self.check_compiles(&statement)?;
        let transaction = self.session.transaction.get_or_insert_default();
        transaction.statements.push(statement);
        let number = transaction.statements.len();
        if self.can_resume() {
            let remark = if reads {
                "; its rows are printed at COMMIT, .at LEVEL SQL runs a query now"
            } else {
                ""
            };
            self.say(&format!("queued as statement {number}{remark}"));
        }
        Ok(())
    }

    /// Whether the queued statements were sent and their outcome is unknown.
    pub(crate) fn is_in_doubt(&self) -> bool {
        self.session.transaction.as_ref().is_some_and(|open| open.is_outcome_unknown)
    }

    /// Compiles a typed statement on the server to find errors before COMMIT. If earlier statements of the transaction
    /// change the schema, only syntax errors count.
    fn check_compiles(&mut self, statement: &Statement) -> Result<(), Failure> {
        let collected =
            self.session.transaction.as_ref().map_or(&[][..], |open| open.statements.as_slice());
        let is_typed = self.can_resume() && collected.len() < TYPED_MAX;
        if !is_typed || !sql::has_plan(&statement.sql) {
            return Ok(());
        }
        let makes_tables = collected.iter().any(|earlier| sql::changes_schema(&earlier.sql));
        let plan = Statement {
            sql: format!("EXPLAIN QUERY PLAN {}", statement.sql),
            parameters: statement.parameters.clone(),
        };
        let Some((message, code)) = self.refusal(plan, LOOKUP_TIMEOUT) else {
            return Ok(());
        };
        if makes_tables && !sqlite_messages::is_syntax_error(&message) {
            return Ok(());
        }
        let mut failure = self.statement_error(&statement.sql, &message, code.as_deref());
        failure.message.push_str("\nThis statement was not queued");
        Err(failure)
    }

    /// `COMMIT`. After a failure in interactive mode the statements stay queued, so that the user can fix them and
    /// retry.
    ///
    /// # Errors
    /// The transaction failed, or its outcome is unknown.
    pub(crate) fn commit(&mut self) -> Result<(), Failure> {
        let done = self.try_commit();
        if let Err(failure) = &done
            && self.session.transaction.is_some()
            && self.may_postpone()
        {
            self.postpone(failure.clone());
            return Ok(());
        }
        if !self.invocation.is_interactive {
            self.discard_transaction();
        }
        done
    }

    /// Ends the open transaction, if there is one, without running its queued statements.
    pub(crate) fn discard_transaction(&mut self) {
        self.abort_live();
        self.session.transaction = None;
    }

    /// Commits the open transaction. If that fails, it stays open.
    ///
    /// # Errors
    /// As [`Shell::commit`].
    pub(crate) fn try_commit(&mut self) -> Result<(), Failure> {
        self.expect_not_aborted("COMMIT was not sent")?;
        if self.is_in_doubt() {
            let change = "These statements were already sent and may have been committed; this runs them again";
            self.invocation.consent.ask(change, &Danger::Moderate)?;
        }
        if let Some(open) = self
            .session
            .transaction
            .as_mut()
            .filter(|open| open.refused > 0 && !open.statements.is_empty())
        {
            if !self.invocation.is_interactive {
                return Err(transaction_error(
                    "a statement of the transaction failed, so none of it was executed",
                ));
            }
            let (collected, refused) =
                (counted(open.statements.len() as u64, "statement"), open.refused);
            let change = format!(
                "This commits {collected} (.tx lists them), without the {refused} that failed when entered"
            );
            self.invocation.consent.ask(&change, &Danger::Moderate)?;
            open.refused = 0;
        }
        self.export_before_commit()?;
        if self.session.live().is_some() {
            return self.commit_on_server();
        }
        let mut transaction =
            self.session.transaction.take().ok_or_else(|| transaction_error(NOT_OPEN))?;
        if transaction.statements.is_empty() {
            return Ok(());
        }
        let mut failure = match self.send_transaction(&transaction.statements) {
            Ok(done) => return self.report_commit(&transaction.statements, done),
            Err(failure) => failure,
        };
        if transaction.statements.len() > LARGE
            && self.last.failure_cause != FailureCause::MissingParent
        {
            failure.message.push_str("\nFor a script of this size, use .load FILE");
        }
        let is_outcome_unknown = failure.exit == Exit::OutcomeUnknown;
        transaction.is_outcome_unknown |= is_outcome_unknown;
        self.session.transaction = Some(transaction);
        if self.can_resume() && !self.may_postpone() {
            failure.message.push_str(if is_outcome_unknown {
                IN_DOUBT_ADVICE
            } else {
                "\nThe statements are still queued: .tx lists and edits them, COMMIT retries, ROLLBACK discards them"
            });
        }
        Err(failure)
    }

    fn commit_on_server(&mut self) -> Result<(), Failure> {
        let elapsed = self.commit_live().map_err(|mut failure| {
            if self.is_in_doubt() && self.can_resume() {
                failure.message.push_str(IN_DOUBT_ADVICE);
            }
            failure
        })?;
        self.report_late_interrupt();
        let statements = self.session.transaction.take().unwrap_or_default().statements;
        if statements.iter().any(|statement| sql::changes_schema(&statement.sql)) {
            self.refresh_schema();
        }
        if self.can_resume() {
            let count = counted(statements.len() as u64, "statement");
            self.say(&format!("committed: {count}, {}", short(elapsed)));
        }
        Ok(())
    }

    /// Runs the statements of a transaction on the server again, from the start. Does nothing if they are queued.
    ///
    /// # Errors
    /// A statement fails.
    pub(crate) fn rerun(&mut self) -> Result<(), Failure> {
        if self.session.live().is_some() { self.restart_live() } else { Ok(()) }
    }

    /// `.tx try`: runs the queued statements and has the server roll them back. If they have already run on the server,
    /// it only reports the rows that they affected.
    ///
    /// # Errors
    /// A statement fails.
    pub(crate) fn dry_run(&mut self, statements: &[Statement]) -> Result<(), Failure> {
        self.expect_not_aborted("no rows are affected")?;
        self.catch_up()?;
        if let Some(live) = self.session.live() {
            let counts =
                live.affected.iter().map(|it| it.map_or("-".to_owned(), |it| it.to_string()));
            let counts = Some(counts.collect::<Vec<_>>().join(", ")).filter(|it| !it.is_empty());
            let counts = counts.unwrap_or_else(|| "none".to_owned());
            self.say(&format!("executed, not committed yet; rows affected: {counts}"));
            return Ok(());
        }
        if statements.iter().any(|one| matches!(kind(&one.sql), Kind::Commit | Kind::Rollback)) {
            return Err(transaction_error(
                "the statements include COMMIT or ROLLBACK, so they cannot be rolled back",
            ));
        }
        let Some(done) = self.send_and_roll_back(statements)? else {
            self.session.transaction.get_or_insert_default().is_outcome_unknown = true;
            return Err(rollback_unconfirmed());
        };
        let counts = affected(&done).unwrap_or_else(|| "none".to_owned());
        self.say(&format!("executed and rolled back; rows affected: {counts}"));
        Ok(())
    }

    /// Prints the summary of a committed transaction.
    ///
    /// # Errors
    /// Its results could not be written.
    fn report_commit(
        &mut self,
        statements: &[Statement],
        mut done: Execution,
    ) -> Result<(), Failure> {
        self.report_late_interrupt();
        if statements.iter().any(|statement| sql::changes_schema(&statement.sql)) {
            self.refresh_schema();
        }
        if let Some(failure) = done.output_failure.take() {
            let message = format!("the transaction was committed, but {}", failure.message);
            return Err(Failure { message, ..failure });
        }
        if self.can_resume() {
            let counts = affected(&done).filter(|_| (2..=TYPED_MAX).contains(&statements.len()));
            let counts =
                counts.map(|counts| format!("; rows affected: {counts}")).unwrap_or_default();
            self.say(&format!(
                "committed: {}{counts}",
                counted(statements.len() as u64, "statement")
            ));
        }
        self.describe(&done);
        Ok(())
    }

    /// `ROLLBACK`. The queued statements of a script run first, so that it shows their rows and errors.
    ///
    /// # Errors
    /// No transaction is open, or one of those statements failed. The transaction ends regardless.
    pub(crate) fn roll_back(&mut self) -> Result<(), Failure> {
        let open = self.session.transaction.as_ref();
        let open = open.ok_or_else(|| transaction_error(NOT_OPEN))?;
        let count = counted(open.statements.len() as u64, "statement");
        let is_outcome_unknown = open.is_outcome_unknown;
        let has_queries = open.statements.iter().any(|one| sql::prints_rows(&one.sql));

        // With `--transaction`, only an `.exit` that reports a failure leads here.
        let is_trial = !(self.is_typed() || is_outcome_unknown || open.statements.is_empty())
            && (has_queries || !self.session.is_one_transaction);
        let has_run = is_trial || open.live.is_some();
        let tried = if is_trial { self.try_queued(has_queries) } else { Ok(()) };
        self.discard_transaction();
        tried?;

        if self.invocation.is_interactive {
            self.say(&if has_run {
                format!("rolled back: {count}")
            } else if is_outcome_unknown {
                format!("{count} discarded; the transaction was sent and may have been committed")
            } else {
                format!("{count} discarded; nothing was sent")
            });
        }
        Ok(())
    }

    /// Runs the queued statements of a transaction that is about to be rolled back.
    fn try_queued(&mut self, has_queries: bool) -> Result<(), Failure> {
        if self.move_to_server()? {
            return self.catch_up();
        }
        if has_queries || self.options.is_read_only {
            let message = "the server cannot return the results of a transaction that ends in ROLLBACK, so nothing was \
                           executed; run this script on a copy of the database, with COMMIT";
            return Err(Failure::new(Exit::Incompatible, message));
        }
        let statements = self.session.transaction.take().unwrap_or_default().statements;
        self.validate(&statements)
    }

    /// Discards a transaction that is still open at the end of the input.
    ///
    /// # Errors
    /// A transaction was open.
    pub(crate) fn end_of_input(&mut self) -> Result<(), Failure> {
        self.abort_live();
        match self.session.transaction.take() {
            None => Ok(()),
            Some(transaction) if transaction.is_outcome_unknown => Err(Failure::new(
                Exit::OutcomeUnknown,
                "the last transaction was sent and may have been committed",
            )),
            Some(transaction) => {
                let count = counted(transaction.statements.len() as u64, "statement");
                let fate = match transaction.live {
                    Some(_) => format!("its transaction of {count} was rolled back"),
                    None => format!("{count} after it did not run"),
                };
                Err(transaction_error(&format!("{}: {fate}", self.scripts.missing_commit())))
            }
        }
    }
}

/// Lists the rows affected by each statement, with `-` for one that is not DML. Returns `None` if there is no DML.
fn affected(done: &Execution) -> Option<String> {
    let counts =
        done.ended.iter().zip(&done.changes_rows).filter_map(|(ended, changes)| match ended.end {
            ResultEnd::Error { .. } => None,
            ResultEnd::Done { rows_affected, .. } if *changes => Some(rows_affected.to_string()),
            ResultEnd::Rows if *changes => Some(ended.rows.to_string()),
            _ => Some("-".to_owned()),
        });
    done.changes_rows.contains(&true).then(|| counts.collect::<Vec<_>>().join(", "))
}

fn transaction_error(message: &str) -> Failure {
    Failure::new(Exit::Sql, message)
}
