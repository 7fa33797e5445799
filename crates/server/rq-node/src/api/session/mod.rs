//! Sessions: what a SQLite connection is to a client, across requests.
//!
//! A [`Session`] has settings, counters and perhaps an open transaction. Outside a transaction its statements are
//! ordinary requests, which share group commit (`autocommit`). `control` begins and ends transactions.
//!
//! After the server has aborted a transaction, every statement fails until the client ends the transaction too.
//! Otherwise the statements after the abort would be committed on their own.

mod autocommit;
mod control;
mod statement;

use std::{collections::BTreeMap, fmt};

use rq_sql::{
    Column, ErrorKind, ResultSink, Rights, Rows, Statement, Value,
    access::Access,
    classify::{begins_with, mentions},
    schema::AlterColumn,
};
use rq_sqlite::{ExtensionFunctions, SessionState, is_true};

pub use self::autocommit::AtomicOutcome;
pub use self::statement::{Intent, SessionSql, SessionStatement};
use crate::{
    Caller, Node, RequestKind, SessionError, StatementOutput, TransactionOutcome,
    base::request::reads_pages,
    serving::transaction::{coordinator::Coordinator, result::RowSink},
};

/// A client's session on this node. Dropping it rolls back its transaction.
///
/// Each statement text must hold at most one statement, and its parameters are bound by position. Dropping the future
/// of a call is safe, but leaves open whether a write outside a transaction, or a COMMIT, has taken effect.
pub struct Session {
    node: Node,
    state: SessionState,
    /// The values of the PRAGMAs that the session has set, by name, except `foreign_keys`.
    settings: BTreeMap<String, String>,
    transaction: TransactionStatus,
    /// How many transactions the session has begun.
    transactions_begun: u64,
    /// See [`Self::has_failed_commit`].
    has_failed_commit: bool,
}

enum TransactionStatus {
    Autocommit,
    Open(Box<Coordinator>),
    /// The transaction is over, and the client has not ended it yet.
    Over(TransactionOutcome),
}

impl Session {
    /// Opens a session in this state.
    pub fn new(node: Node, state: SessionState) -> Self {
        Self {
            node,
            state,
            settings: BTreeMap::new(),
            transaction: TransactionStatus::Autocommit,
            transactions_begun: 0,
            has_failed_commit: false,
        }
    }

    /// Whether no transaction is open. An aborted one counts as open until the client ends it.
    pub fn is_autocommit(&self) -> bool {
        matches!(self.transaction, TransactionStatus::Autocommit)
    }

    /// Whether the open transaction is known to be aborted, so that it can only be rolled back.
    pub fn is_aborted(&self) -> bool {
        match &self.transaction {
            TransactionStatus::Autocommit => false,
            TransactionStatus::Open(open) => open.is_aborted(),
            TransactionStatus::Over(outcome) => {
                matches!(outcome, TransactionOutcome::NotCommitted(_))
            }
        }
    }

    /// Whether the last statement was a COMMIT that has failed and ended its transaction. A ROLLBACK
    /// then succeeds, because error handlers send one, as SQLite requires after a busy COMMIT.
    pub fn has_failed_commit(&self) -> bool {
        self.has_failed_commit
    }

    /// Restores [`Self::has_failed_commit`] of another session.
    pub fn set_failed_commit(&mut self, has_failed_commit: bool) {
        self.has_failed_commit = has_failed_commit;
    }

    /// The number, within this session, of the transaction that a ROLLBACK would end.
    pub fn transaction_to_roll_back(&self) -> Option<u64> {
        (!self.is_autocommit() || self.has_failed_commit).then_some(self.transactions_begun)
    }

    /// The state that [`Self::new`] takes.
    pub fn state(&self) -> SessionState {
        self.state
    }

    /// The memory that the open transaction takes, in bytes.
    pub fn memory_bytes(&self) -> usize {
        match &self.transaction {
            TransactionStatus::Open(open) => open.memory_bytes,
            TransactionStatus::Autocommit | TransactionStatus::Over(_) => 0,
        }
    }

    /// Aborts the open transaction, if there is one. Statements then fail until the client ends the transaction too.
    pub fn abort(&mut self, reason: String) {
        self.transaction =
            match std::mem::replace(&mut self.transaction, TransactionStatus::Autocommit) {
                TransactionStatus::Open(open) => {
                    self.node.inner().base.metrics.transactions.aborted.add(1);
                    TransactionStatus::Over(open.end(reason))
                }
                status => status,
            };
    }

    /// Like [`Self::abort`], for a transaction that the client believes to be open, and that has ended elsewhere.
    pub fn set_outcome(&mut self, outcome: TransactionOutcome) {
        self.transaction = TransactionStatus::Over(outcome);
    }

    /// The outcome of a transaction that is over, until the client ends the transaction too.
    pub fn outcome(&self) -> Option<&TransactionOutcome> {
        match &self.transaction {
            TransactionStatus::Over(outcome) => Some(outcome),
            TransactionStatus::Autocommit | TransactionStatus::Open(_) => None,
        }
    }

    /// The values of the PRAGMAs that the session has set, by name, except `foreign_keys`.
    pub fn settings(&self) -> &BTreeMap<String, String> {
        &self.settings
    }

    /// Restores one of the [`Self::settings`] of another session. Returns false if the setting is invalid.
    pub fn restore_setting(&mut self, name: &str, value: &str) -> bool {
        let sql = setting_statement(name, value).sql;
        match Intent::of(&sql) {
            Intent::Setting(known, value) if known == name => {
                self.settings.insert(known, value);
                true
            }
            _ => false,
        }
    }

    /// Runs a statement, and returns its rows within the node's limits for a result.
    ///
    /// # Errors
    /// See [`SessionError`]; [`Self::is_autocommit`] says whether a transaction is still open.
    pub async fn execute(
        &mut self,
        statement: impl Into<SessionStatement>,
        caller: &Caller,
    ) -> Result<StatementOutput, SessionError> {
        self.run(statement.into(), caller, &mut None).await
    }

    /// Like [`Self::execute`], but passes the columns and the rows to `sink`, on a thread that may block. Its `end` and
    /// `reset` are not called. A read on this node has no limit on its size, and takes constant memory.
    ///
    /// # Errors
    /// As [`Self::execute`], possibly after some rows.
    #[crate::boxed]
    pub async fn stream(
        &mut self,
        statement: SessionStatement,
        caller: &Caller,
        sink: Box<dyn ResultSink + Send>,
    ) -> Result<StatementOutput, SessionError> {
        let mut sink = Some(sink);
        let mut result = self.run(statement, caller, &mut sink).await?;
        if let Some(mut sink) = sink.filter(|_| !result.rows.columns.is_empty()) {
            let columns = result.rows.columns.clone();
            let rows = std::mem::take(&mut result.rows.rows);
            // The statement has succeeded, whether or not its client takes the rows.
            let deliver = move || {
                sink.columns(&columns);
                rows.iter().try_for_each(|row| {
                    sink.row(&row.iter().map(Value::as_ref).collect::<Vec<_>>())
                })
            };
            drop(tokio::task::spawn_blocking(deliver).await);
        }
        Ok(result)
    }

    /// Compiles a statement without running it, and returns its columns as the open transaction sees them.
    ///
    /// # Errors
    /// As [`Self::execute`].
    #[crate::boxed]
    pub async fn describe(
        &mut self,
        sql: &str,
        caller: &Caller,
    ) -> Result<Vec<Column>, SessionError> {
        let intent = Intent::of(sql);
        intent.check()?;
        self.abort_if_in_doubt();
        let description = match (intent, &mut self.transaction) {
            // SQLite cannot compile this statement, which has no columns.
            _ if AlterColumn::parse(sql).is_some() => StatementOutput::default(),
            (Intent::Run(_), TransactionStatus::Open(open))
                if open.has_started() && !is_pragma(sql) =>
            {
                let description = open.describe(sql, caller).await;
                self.update_transaction(description)?
            }
            (Intent::Run(_), TransactionStatus::Over(outcome)) => {
                return Err(outcome.statement_error());
            }
            (
                Intent::Run(_)
                | Intent::ForeignKeys(None)
                | Intent::QueryOnly
                | Intent::MalformedControl,
                _,
            ) => self.describe_autocommit(sql, caller).await?,
            _ => StatementOutput::default(),
        };
        // ALTER TABLE reports the columns of the query with which SQLite checks the existing rows.
        Ok(if begins_with(sql, &["alter"]) { Vec::new() } else { description.rows.columns })
    }

    async fn run(
        &mut self,
        SessionStatement { statement, intent }: SessionStatement,
        caller: &Caller,
        sink: &mut Option<RowSink>,
    ) -> Result<StatementOutput, SessionError> {
        crate::ClientScope::current().begin_statement();
        self.node.inner().screen(&statement.sql, &rights_for(intent.is_write(), caller))?;
        intent.check()?;
        self.abort_if_in_doubt();
        let follows_failed_commit = std::mem::take(&mut self.has_failed_commit);
        if let TransactionStatus::Over(outcome) = &self.transaction {
            let result = match intent {
                Intent::Rollback => Ok(()),
                Intent::Commit => outcome.commit_result(),
                _ => return Err(outcome.statement_error()),
            };
            self.end_transaction();
            self.has_failed_commit = result.is_err();
            return result.map(|()| StatementOutput::default());
        }
        match intent {
            Intent::Rollback if follows_failed_commit => Ok(StatementOutput::default()),
            Intent::Run(Access::Write) if !caller.may_write() => {
                // The check of a restricted user names the missing grant.
                if caller.rights.reads.grants().is_some() {
                    Box::pin(self.describe_autocommit(&statement.sql, caller)).await?;
                }
                Err(may_not_write())
            }
            Intent::Run(Access::Write)
                if let Some(reason) = ExtensionFunctions::get().refusal(&statement.sql) =>
            {
                Err(SessionError::statement(ErrorKind::NotAuthorized, reason))
            }
            Intent::Run(access) => self.run_statement(statement, access, caller, sink).await,
            Intent::ForeignKeys(None) => Ok(flag("foreign_keys", self.state.foreign_keys)),
            Intent::QueryOnly => Ok(flag("query_only", false)),
            Intent::ForeignKeys(Some(value)) => {
                // As in SQLite, this PRAGMA has no effect in a transaction.
                if self.is_autocommit() {
                    self.state.foreign_keys = is_true(&value);
                    self.state.drops_ignore_foreign_keys = false;
                }
                Ok(StatementOutput::default())
            }
            Intent::ForeignKeysExceptDrop => {
                if self.is_autocommit() && !self.state.foreign_keys {
                    self.state.foreign_keys = true;
                    self.state.drops_ignore_foreign_keys = true;
                }
                Ok(StatementOutput::default())
            }
            Intent::Setting(name, value) => {
                let result =
                    self.run_statement(statement, Access::Other, caller, &mut None).await?;
                self.settings.insert(name, value);
                Ok(result)
            }
            intent => Box::pin(self.control(intent, statement, caller))
                .await
                .map(|()| StatementOutput::default()),
        }
    }

    async fn run_statement(
        &mut self,
        statement: Statement,
        access: Access,
        caller: &Caller,
        sink: &mut Option<RowSink>,
    ) -> Result<StatementOutput, SessionError> {
        let TransactionStatus::Open(open) = &mut self.transaction else {
            return self.run_autocommit(statement, access, caller, sink).await;
        };
        let kind = if access == Access::Write { RequestKind::Execute } else { RequestKind::Query };
        if reads_pages(&statement.sql, kind) {
            Box::pin(self.node.inner().permit_pages(&caller.route)).await?;
        }
        let result = Box::pin(open.run(statement, Some(access), caller, sink)).await;
        self.update_transaction(result)
    }

    /// Keeps a transaction from being committed a second time after the future of its COMMIT was dropped.
    fn abort_if_in_doubt(&mut self) {
        if matches!(&self.transaction, TransactionStatus::Open(open) if open.is_in_doubt()) {
            self.abort("its COMMIT was interrupted".to_owned());
        }
    }

    /// Copies the open transaction's counters into the session, and records an abort that `result` reports.
    fn update_transaction<T>(
        &mut self,
        result: Result<T, SessionError>,
    ) -> Result<T, SessionError> {
        if let TransactionStatus::Open(open) = &self.transaction {
            self.state.counters = open.counters;
        }
        if let Err(SessionError::Aborted(error)) = &result {
            self.node.inner().base.metrics.transactions.conflicts.add(error.is_conflict().into());
            self.abort(error.message.clone());
        }
        result
    }

    fn end_transaction(&mut self) {
        self.transaction = TransactionStatus::Autocommit;
        // SQLite turns this setting off at the end of each transaction.
        self.settings.remove("defer_foreign_keys");
    }

    /// The statements that restore the session's settings on another connection.
    fn setting_statements(&self) -> Vec<Statement> {
        self.settings.iter().map(|(name, value)| setting_statement(name, value)).collect()
    }
}

impl fmt::Debug for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Session").field("state", &self.state).finish_non_exhaustive()
    }
}

fn setting_statement(name: &str, value: &str) -> Statement {
    Statement::new(format!("PRAGMA {name}={}", rq_sql::quote_identifier(value)))
}

/// The result of a PRAGMA that reads a boolean setting.
fn flag(name: &str, value: bool) -> StatementOutput {
    let columns = vec![Column { name: name.to_owned(), ..Column::default() }];
    let rows = vec![vec![Value::Integer(value.into())]];
    StatementOutput { rows: Rows { columns, rows }, ..StatementOutput::default() }
}

/// Whether a statement may be a PRAGMA, with or without EXPLAIN. Many take effect when they are compiled.
fn is_pragma(sql: &str) -> bool {
    begins_with(sql, &["pragma", "explain"]) && mentions(sql, "pragma")
}

/// The rights with which a statement runs. A write that the user may not send fails elsewhere.
fn rights_for(writes: bool, caller: &Caller) -> Rights {
    match &caller.rights.writes {
        Some(rights) if writes => rights.clone(),
        _ => caller.rights.reads.clone(),
    }
}

fn may_not_write() -> SessionError {
    SessionError::statement(
        ErrorKind::NotAuthorized,
        "not authorized: writing needs the permission execute",
    )
}
