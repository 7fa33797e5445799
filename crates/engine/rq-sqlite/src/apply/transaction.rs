//! Maps the BEGIN, COMMIT, ROLLBACK, SAVEPOINT and RELEASE of clients to savepoints.
//!
//! An entry is already one transaction, so none of these statements is executed as written. Instead, each request has a
//! stack of frames, each of which is a savepoint with an internal name inside the entry's transaction. Results and
//! error messages match those that SQLite gives a client with its own connection. The stack ends with the request.

use rq_sql::{ErrorKind, Origin, SqlError};
use rusqlite::ffi;

use crate::{apply::facts::Control, apply::session::WriterConnection, error::SqliteError};

/// How many savepoints a request may have open at once; one more is an error of its statement.
/// (SQLite's cost of opening one grows with their number.)
pub(crate) const OPEN_SAVEPOINTS_MAX: usize = 200;

/// The transaction and savepoints that a request has open.
#[derive(Debug)]
pub(crate) struct ClientTransaction {
    /// The open frames, outermost first: the name of a savepoint, or `None` for a BEGIN, which can only be outermost.
    frames: Vec<Option<String>>,
    /// Whether the request as a whole is a transaction unit: then it cannot begin or end one, and
    /// its outermost savepoint is not a transaction.
    is_within_unit: bool,
    /// Whether the transaction was rolled back because a statement was refused, and the client has not ended it yet.
    is_lost: bool,
}

/// The outcome of a transaction control statement, which is the same on all nodes.
#[derive(Debug)]
#[must_use]
pub(crate) enum ControlOutcome {
    /// The statement succeeded.
    Done,
    /// The statement failed with this error, which is returned to the client.
    Failed(SqlError),
}

/// The result of a transaction control statement. The error is a local failure.
type ControlResult = Result<ControlOutcome, SqliteError>;

impl ClientTransaction {
    /// Creates the empty stack for a new request.
    pub(crate) fn new(is_within_unit: bool) -> Self {
        Self { frames: Vec::new(), is_within_unit, is_lost: false }
    }

    /// Whether a transaction or savepoint is open.
    pub(crate) fn is_open(&self) -> bool {
        !self.frames.is_empty()
    }

    /// The number of open savepoints, including a transaction.
    pub(crate) fn depth(&self) -> usize {
        self.frames.len()
    }

    /// Whether this statement would commit the client's transaction.
    pub(crate) fn is_committed_by(&self, control: &Control) -> bool {
        !self.is_within_unit
            && match control {
                Control::Commit => self.is_open(),
                Control::Release(name) => self.find(name) == Some(0),
                _ => false,
            }
    }

    /// Rolls back the client's transaction because one of its statements was refused. Later statements are skipped
    /// until the client ends the transaction too: for example, a table must not be dropped if copying it was refused.
    ///
    /// # Errors
    /// A local failure.
    pub(crate) fn lose(&mut self, session: &mut WriterConnection) -> Result<(), SqliteError> {
        self.is_lost |= self.is_open() && !self.is_within_unit;
        self.abandon(session)
    }

    /// The error for a statement that is not run because the transaction was lost.
    pub(crate) fn refusal(&mut self, control: Option<&Control>) -> Option<SqlError> {
        if !self.is_lost {
            return None;
        }
        self.is_lost = !matches!(control, Some(Control::Commit | Control::Rollback));
        (control != Some(&Control::Rollback)).then(rolled_back_error)
    }

    /// Executes `control`.
    ///
    /// # Errors
    /// A local failure; an error of the statement is a result.
    pub(crate) fn control(
        &mut self,
        control: &Control,
        session: &mut WriterConnection,
    ) -> ControlResult {
        match control {
            Control::Begin => self.begin(session),
            Control::Commit => self.commit(session),
            Control::Rollback => self.roll_back(session),
            Control::Savepoint(name) => self.open(Some(name.clone()), session),
            Control::Release(name) => self.release(name, session),
            Control::RollbackTo(name) => self.roll_back_to(name, session),
        }
    }

    /// Undoes and closes everything that is open.
    ///
    /// # Errors
    /// A local failure.
    pub(crate) fn abandon(&mut self, session: &mut WriterConnection) -> Result<(), SqliteError> {
        if self.is_open() {
            session.roll_back_to_savepoint(0)?;
            session.release_savepoint(0)?;
            self.frames.clear();
        }
        Ok(())
    }

    fn begin(&mut self, session: &mut WriterConnection) -> ControlResult {
        if self.is_within_unit || self.is_open() {
            return refuse("cannot start a transaction within a transaction");
        }
        self.open(None, session)
    }

    fn open(&mut self, name: Option<String>, session: &mut WriterConnection) -> ControlResult {
        if self.frames.len() >= OPEN_SAVEPOINTS_MAX {
            return Ok(ControlOutcome::Failed(SqlError::new(
                ErrorKind::Budget,
                format!("more than {OPEN_SAVEPOINTS_MAX} open savepoints in one request"),
                Origin::Write,
            )));
        }
        session.open_savepoint(self.frames.len())?;
        self.frames.push(name);
        Ok(ControlOutcome::Done)
    }

    fn commit(&mut self, session: &mut WriterConnection) -> ControlResult {
        if self.is_within_unit {
            return refuse("cannot commit - the request as a whole is one transaction");
        }
        if !self.is_open() {
            return refuse("cannot commit - no transaction is active");
        }
        self.close(0, session)
    }

    fn roll_back(&mut self, session: &mut WriterConnection) -> ControlResult {
        if self.is_within_unit {
            return refuse("cannot rollback - the request as a whole is one transaction");
        }
        if !self.is_open() {
            return refuse("cannot rollback - no transaction is active");
        }
        self.abandon(session)?;
        session.end_client_transaction()?;
        Ok(ControlOutcome::Done)
    }

    fn release(&mut self, name: &str, session: &mut WriterConnection) -> ControlResult {
        match self.find(name) {
            Some(depth) => self.close(depth, session),
            None => refuse(format!("no such savepoint: {name}")),
        }
    }

    fn roll_back_to(&mut self, name: &str, session: &mut WriterConnection) -> ControlResult {
        let Some(depth) = self.find(name) else {
            return refuse(format!("no such savepoint: {name}"));
        };
        session.roll_back_to_savepoint(depth)?;
        self.frames.truncate(depth + 1);
        Ok(ControlOutcome::Done)
    }

    /// Closes the frames from `depth` on. Closing the outermost one commits, unless the request is a
    /// unit: then deferred foreign keys must hold, and everything stays open if they do not.
    fn close(&mut self, depth: usize, session: &mut WriterConnection) -> ControlResult {
        if depth == 0 && !self.is_within_unit && session.has_deferred_violations() {
            return Ok(ControlOutcome::Failed(foreign_key_violation()));
        }
        session.release_savepoint(depth)?;
        self.frames.truncate(depth);
        if depth == 0 && !self.is_within_unit {
            session.end_client_transaction()?;
        }
        Ok(ControlOutcome::Done)
    }

    fn find(&self, name: &str) -> Option<usize> {
        let has_name = |frame: &Option<String>| {
            frame.as_deref().is_some_and(|open| open.eq_ignore_ascii_case(name))
        };
        self.frames.iter().rposition(has_name)
    }
}

/// The error for a unit that ends with a violated deferred foreign key.
pub(crate) fn foreign_key_violation() -> SqlError {
    SqlError::new(ErrorKind::Constraint, "FOREIGN KEY constraint failed".to_owned(), Origin::Write)
        .with_sqlite_code(ffi::SQLITE_CONSTRAINT_FOREIGNKEY)
}

/// The error for a statement in a transaction that was rolled back because an earlier statement was refused.
fn rolled_back_error() -> SqlError {
    SqlError::new(
        ErrorKind::Transaction,
        "not run: its transaction was rolled back, because a statement in it was refused"
            .to_owned(),
        Origin::Write,
    )
}

/// The error for a request that ends with an open transaction.
pub(crate) fn left_open_error() -> SqlError {
    SqlError::new(
        ErrorKind::Transaction,
        "transaction rolled back: it was still open at the end of its request".to_owned(),
        Origin::Write,
    )
}

/// Fails a statement that is out of place, as SQLite would.
fn refuse(message: impl Into<String>) -> ControlResult {
    let error = SqlError::new(ErrorKind::Transaction, message.into(), Origin::Write);
    Ok(ControlOutcome::Failed(error.with_sqlite_code(ffi::SQLITE_ERROR)))
}
