//! Runs the statements that begin and end a session's transaction and its savepoints.

use std::sync::Arc;

use rq_sql::{ErrorKind, Statement};

use super::{Intent, Session, TransactionStatus};
use crate::{Begin, Caller, SessionError, serving::transaction::coordinator::Coordinator};

impl Session {
    pub(super) async fn control(
        &mut self,
        intent: Intent,
        statement: Statement,
        caller: &Caller,
    ) -> Result<(), SessionError> {
        let message = match (&intent, self.is_autocommit()) {
            (Intent::Begin(begin), true) => return self.begin(*begin, caller).await,
            (Intent::Begin(_), false) => "cannot start a transaction within a transaction",
            (Intent::Commit, _) => return self.commit(caller).await,
            (Intent::Rollback, true) => "cannot rollback - no transaction is active",
            (Intent::Rollback, false) => {
                self.node.inner().base.metrics.transactions.rolled_back.add(1);
                let status =
                    std::mem::replace(&mut self.transaction, TransactionStatus::Autocommit);
                self.end_transaction();
                if let TransactionStatus::Open(open) = status {
                    open.roll_back().await;
                }
                return Ok(());
            }
            (Intent::Savepoint(name) | Intent::Release(name) | Intent::RollbackTo(name), _) => {
                return self.savepoint(&intent, name, statement, caller).await;
            }
            _ => {
                // SQLite's syntax error, if there is one, is more precise.
                self.describe_autocommit(&statement.sql, caller).await?;
                "this form of the statement is not supported; leave out or quote its name"
            }
        };
        Err(misuse(message))
    }

    async fn begin(&mut self, begin: Begin, caller: &Caller) -> Result<(), SessionError> {
        let transactions = Arc::clone(&self.node.open_inner()?.serving.transactions);
        let settings = self.setting_statements();
        let mut open =
            Box::new(Coordinator::new(transactions, begin, self.state, settings, caller)?);
        if open.locks_at_begin(caller) {
            open.lock(caller).await?;
        }
        self.transaction = TransactionStatus::Open(open);
        self.transactions_begun += 1;
        Ok(())
    }

    async fn commit(&mut self, caller: &Caller) -> Result<(), SessionError> {
        let TransactionStatus::Open(open) = &mut self.transaction else {
            return Err(misuse("cannot commit - no transaction is active"));
        };
        let result = open.commit(caller).await;
        let is_over =
            open.is_in_doubt() || matches!(result, Ok(()) | Err(SessionError::Aborted(_)));
        let result = self.update_transaction(result);
        if is_over {
            self.end_transaction();
            self.has_failed_commit = result.is_err();
        }
        result
    }

    /// Runs SAVEPOINT, RELEASE or ROLLBACK TO.
    async fn savepoint(
        &mut self,
        intent: &Intent,
        name: &str,
        statement: Statement,
        caller: &Caller,
    ) -> Result<(), SessionError> {
        let opens = intent.may_begin();
        if opens && self.is_autocommit() {
            self.begin(Begin::Savepoint, caller).await?;
        }
        let missing = || misuse(&format!("no such savepoint: {name}"));
        let TransactionStatus::Open(open) = &mut self.transaction else { return Err(missing()) };
        let position = open.savepoints.iter().rposition(|open| open.eq_ignore_ascii_case(name));
        let depth = match (intent, position) {
            (Intent::Savepoint(_), _) => open.savepoints.len(),
            (_, None) => return Err(missing()),
            (Intent::Release(_), Some(0)) if open.begin == Begin::Savepoint => {
                return self.commit(caller).await;
            }
            (Intent::Release(_), Some(position)) => position,
            (_, Some(position)) => position + 1,
        };
        let result = open.run(statement, None, caller, &mut None).await;
        if result.is_ok() {
            open.savepoints.truncate(depth);
            open.savepoints.extend(opens.then(|| name.to_owned()));
        }
        let result = self.update_transaction(result);
        // Otherwise a COMMIT would keep what the client wanted to undo.
        if result.is_err() && matches!(intent, Intent::RollbackTo(_)) {
            self.abort(format!("ROLLBACK TO {name} failed"));
        }
        result.map(drop)
    }
}

fn misuse(message: &str) -> SessionError {
    SessionError::statement(ErrorKind::Transaction, message)
}
