//! Interactive transactions, which span requests.
//!
//! Each response carries a single-use token, the baton, with which the next request continues the session. A request
//! without one would start a new session and commit its statements on their own, so none is sent once the baton is lost.

mod error;
mod hrana;

use std::fmt;

use rq_sql::{
    Statement,
    classify::{Kind, kind},
};

use self::hrana::Reply;
pub use self::{error::TransactionError, hrana::Executed};
use crate::{Client, Error, Request};

/// The endpoint of sessions.
const PIPELINE: &str = "/v3/pipeline";

/// An open transaction. Each statement sees the earlier ones, and others see none before [`Self::commit`].
///
/// No statement or COMMIT is ever sent twice. Dropping the transaction rolls it back in the background. Dropping the
/// future of a call ends the transaction too; if the call was a commit, its outcome is unknown.
///
/// ```no_run
/// use rq_client::{Client, Statement, TransactionError, Value};
///
/// /// Takes one item from the stock. Returns false if there is none.
/// async fn reserve(client: &Client, item: i64) -> Result<bool, TransactionError> {
///     let for_item = |sql| Statement::with(sql, [Value::Integer(item)]);
///     let mut transaction = client.transaction().await?;
///     let stock = transaction.execute(for_item("SELECT 1 FROM stock WHERE item = ? AND n > 0")).await?;
///     if stock.rows.is_empty() {
///         transaction.rollback().await;
///         return Ok(false);
///     }
///     transaction.execute(for_item("UPDATE stock SET n = n - 1 WHERE item = ?")).await?;
///     transaction.commit().await?;
///     Ok(true)
/// }
///
/// async fn reserve_with_retries(client: &Client, item: i64) -> Result<bool, TransactionError> {
///     for _ in 0..4 {
///         match reserve(client, item).await {
///             Err(TransactionError::Conflict(_)) => {}
///             result => return result,
///         }
///     }
///     reserve(client, item).await
/// }
/// ```
pub struct Transaction {
    client: Client,
    /// The latest baton; `None` once the session is closed.
    baton: Option<String>,
    state: State,
    mode: TransactionMode,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    Open,
    /// It was rolled back, or can no longer be committed.
    Ended,
    /// COMMIT was sent, and has not been confirmed.
    InDoubt,
    Committed,
}

/// When a transaction takes the write lock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum TransactionMode {
    /// At BEGIN. It then conflicts with another write only if it loses the lock, by being idle or in a failover.
    #[default]
    Immediate,
    /// At its first write, which fails if data that it has read has changed meanwhile.
    Deferred,
    /// Never: its writes fail.
    ReadOnly,
    /// Only to commit, so that other transactions run meanwhile. Any call then fails with
    /// [`TransactionError::Conflict`] if one of its earlier results has changed.
    Concurrent,
}

/// How a transaction begins.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct TransactionOptions {
    /// When it takes the write lock.
    pub mode: TransactionMode,
    /// Whether it releases the write lock after every statement, so that it blocks nobody while it waits for a person.
    /// It then conflicts with any write that changes one of its results, and reports no [`Executed::last_insert_id`].
    pub releases_lock: bool,
    /// PRAGMA statements to run before BEGIN. Foreign keys are enforced as the node's `-fk` says, unless one sets that.
    pub settings: Vec<Statement>,
}

impl Client {
    /// Begins a transaction that takes the write lock at once.
    ///
    /// # Errors
    /// As [`Client::transaction_with`].
    pub async fn transaction(&self) -> Result<Transaction, TransactionError> {
        self.transaction_with(TransactionOptions::default()).await
    }

    /// Begins a transaction.
    ///
    /// # Errors
    /// The server does not support transactions, no host responds, or the write lock is not free in time.
    pub async fn transaction_with(
        &self,
        options: TransactionOptions,
    ) -> Result<Transaction, TransactionError> {
        // The session lives on the host that responds now, so other requests must not change the preferred host.
        let mut client = self.aside().with_header("x-rq-foreign-keys", "node");
        if options.releases_lock {
            client = client.with_header("x-rq-release-lock", "1");
        }
        let mut statements = options.settings;
        statements.push(Statement::new(match options.mode {
            TransactionMode::Immediate => "BEGIN IMMEDIATE",
            TransactionMode::Concurrent => "BEGIN CONCURRENT",
            TransactionMode::Deferred => "BEGIN",
            TransactionMode::ReadOnly => "BEGIN TRANSACTION READONLY",
        }));
        let body = hrana::pipeline(None, &statements, false)?;
        let reply = send(&client, body, statements.len()).await.map_err(|error| match error {
            Error::Refused { host, status: 404, .. } => TransactionError::Unsupported(format!(
                "{host} does not support interactive transactions; it runs rqlite, or an unsupported release of rq"
            )),
            other => TransactionError::of_request(other, false),
        })?;
        let transaction =
            Transaction { client, baton: reply.baton, state: State::Open, mode: options.mode };
        match reply.error {
            Some(error) => Err(error),
            None if reply.is_open && transaction.baton.is_some() => Ok(transaction),
            None => Err(TransactionError::ended("the server did not keep the transaction open")),
        }
    }
}

impl Transaction {
    /// Whether it still accepts statements, as far as the client knows.
    pub fn is_open(&self) -> bool {
        self.state == State::Open
    }

    /// Runs one statement. Savepoints are allowed; BEGIN, COMMIT and ROLLBACK are not.
    ///
    /// # Errors
    /// See [`TransactionError`].
    pub async fn execute(&mut self, statement: Statement) -> Result<Executed, TransactionError> {
        let (mut executed, ended) = self.execute_all(&[statement]).await;
        ended.map(|()| executed.pop().unwrap_or_default())
    }

    /// Runs statements in one round trip, and stops at the first error. Returns the results of those that succeeded,
    /// and that error.
    pub async fn execute_all(
        &mut self,
        statements: &[Statement],
    ) -> (Vec<Executed>, Result<(), TransactionError>) {
        let is_control =
            |it: &Statement| matches!(kind(&it.sql), Kind::Begin | Kind::Commit | Kind::Rollback);
        if statements.iter().any(is_control) {
            let message = "BEGIN, COMMIT and ROLLBACK cannot be statements of a transaction";
            return (Vec::new(), Err(TransactionError::misuse(message)));
        }
        let mut reply = match self.exchange(statements, State::Ended, false).await {
            Ok(reply) => reply,
            Err(error) => return (Vec::new(), Err(error)),
        };
        if self.mode == TransactionMode::Concurrent {
            // The server reports 0 in place of a rowid that may change until the commit.
            for executed in &mut reply.executed {
                executed.last_insert_id.take_if(|rowid| *rowid == 0);
            }
        }
        let error = if reply.is_open && self.baton.is_some() {
            self.state = State::Open;
            reply.error
        } else {
            let ended = || TransactionError::ended("the server has ended the transaction");
            Some(reply.error.map_or_else(ended, TransactionError::into_final))
        };
        (reply.executed, error.map_or(Ok(()), Err))
    }

    /// Commits. After an error the transaction is rolled back, unless that is [`TransactionError::OutcomeUnknown`].
    ///
    /// # Errors
    /// See [`TransactionError`].
    pub async fn commit(mut self) -> Result<(), TransactionError> {
        self.send_commit(true).await.map_err(TransactionError::into_final)
    }

    /// Like [`Self::commit`], but the transaction stays open after a [`TransactionError::Statement`], so that the
    /// caller can correct a deferred foreign key, for example.
    ///
    /// # Errors
    /// See [`TransactionError`].
    pub async fn try_commit(&mut self) -> Result<(), TransactionError> {
        self.send_commit(false).await
    }

    /// Rolls back. This cannot fail: if the server does not get the request, it rolls back after its idle timeout.
    pub async fn rollback(mut self) {
        if let Some(baton) = self.baton.take() {
            close(&self.client, &baton).await;
        }
    }

    async fn send_commit(&mut self, closes: bool) -> Result<(), TransactionError> {
        let reply = self.exchange(&[Statement::new("COMMIT")], State::InDoubt, closes).await?;
        let (state, result) = match reply.error {
            None => (State::Committed, Ok(())),
            Some(TransactionError::Statement { code, message })
                if code == "OUTCOME_UNKNOWN" || !reply.is_open && !code.starts_with("SQL") =>
            {
                (State::InDoubt, Err(TransactionError::OutcomeUnknown(message)))
            }
            Some(error) if reply.is_open && self.baton.is_some() => (State::Open, Err(error)),
            Some(error) => (State::Ended, Err(error.into_final())),
        };
        self.state = state;
        result
    }

    /// Sends statements with the baton, and leaves the transaction in the state `pending`: that holds until the caller
    /// has evaluated the response, and so also if this future is dropped.
    async fn exchange(
        &mut self,
        statements: &[Statement],
        pending: State,
        closes: bool,
    ) -> Result<Reply, TransactionError> {
        let baton = match (self.state, &self.baton) {
            (State::Open, Some(baton)) => baton,
            (State::InDoubt, _) => {
                let message = "the transaction's COMMIT was already sent, and may have succeeded";
                return Err(TransactionError::OutcomeUnknown(message.to_owned()));
            }
            (State::Committed, _) => {
                return Err(TransactionError::misuse("the transaction is already committed"));
            }
            _ => return Err(TransactionError::ended("the transaction was rolled back earlier")),
        };
        let body = hrana::pipeline(Some(baton), statements, closes)?;
        self.state = pending;
        match send(&self.client, body, statements.len()).await {
            Ok(mut reply) => {
                self.baton = reply.baton.take();
                Ok(reply)
            }
            Err(error) => {
                let error = TransactionError::of_request(error, pending == State::InDoubt);
                if !matches!(error, TransactionError::OutcomeUnknown(_)) {
                    self.state = State::Ended;
                }
                Err(error)
            }
        }
    }
}

impl Drop for Transaction {
    fn drop(&mut self) {
        if let (Some(baton), Ok(runtime)) =
            (self.baton.take(), tokio::runtime::Handle::try_current())
        {
            let client = self.client.clone();
            runtime.spawn(async move { close(&client, &baton).await });
        }
    }
}

impl fmt::Debug for Transaction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Transaction").field("state", &self.state).finish_non_exhaustive()
    }
}

/// Ends a session, and with it any open transaction.
async fn close(client: &Client, baton: &str) {
    if let Ok(body) = hrana::pipeline(Some(baton), &[Statement::new("ROLLBACK")], true) {
        drop(send(client, body, 1).await);
    }
}

/// Sends a pipeline of `count` statements. It counts as a write, so it is not repeated once a host may have received it.
async fn send(client: &Client, body: String, count: usize) -> Result<Reply, Error> {
    let request = Request::post(PIPELINE, body.into());
    let request = Request { content_type: Some("application/json".to_owned()), ..request };
    let mut response = client.send(request).await?.accept().await?;
    let body = response.bytes().await?;
    Reply::decode(&body, count).ok_or_else(|| response.lost("invalid response".to_owned()))
}
