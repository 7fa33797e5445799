//! Runs the statement strings of a read request on a connection of the pool.
//!
//! The connection is read-only: a statement that tries to write fails with the error clients know. All statements of a
//! string are run, and the last one gives the result; an error of any of them is the error of the string. Rows go
//! straight into the caller's sink.
//!
//! A query may be given an *allowance* of VM steps. When that is used up, the query ends with [`QueryEnd::Yielded`].
//! The caller can thus run short queries on its own thread, and repeat long ones, without an allowance, on a thread
//! that may block. A statement may then run twice, which clients cannot notice because it changes nothing.
//!
//! This file takes a connection for the query. `execution` compiles the statements on that
//! connection, `rows` steps through each of them, and `control` decides when the query must stop.

mod control;
mod execution;
mod rows;

use std::time::Instant;

use rq_sql::{ResultSink, Rights, Statement, classify::mentions};

pub(crate) use self::control::QueryControl;
use self::control::StopReason;
use crate::{
    entry::SessionState,
    functions,
    limits::meter::Meter,
    memory::{self, Account, Charge},
    read::readers::{CancelFlag, QueryError, Reader, Readers, WaitLimit},
    vfs::disk_full::Allowance,
};

/// How many bytes of SQL text a query with an allowance may compile; with more it yields at once.
const LONGEST_ALLOWED_TEXT: usize = 64 * 1024;

/// The PRAGMAs that check the database for corruption.
const INTEGRITY_CHECKS: [&str; 2] = ["integrity_check", "quick_check"];

/// A read request.
#[derive(Clone, Debug)]
pub struct Query<'a> {
    /// The statement strings, in order.
    pub statements: &'a [Statement],
    /// What the statements may do.
    pub rights: &'a Rights,
    /// Whether all statements see the same snapshot of the database.
    pub transaction: bool,
    /// At this time the running statement is stopped, and all later ones fail. Also limits the wait for a connection.
    /// `None` means no limit.
    pub deadline: Option<Instant>,
    /// Stops the query when set.
    pub cancel: Option<CancelFlag>,
    /// How many VM steps all statements may take together, to a precision of a thousand. `None` means no limit. With a
    /// limit the call also never waits for a connection.
    pub step_allowance: Option<u64>,
    /// The state that the statements see, if a session sends them.
    pub session: Option<SessionState>,
    /// Whether the last statement is only compiled. Its result has its columns and no rows.
    pub describes: bool,
}

impl<'a> Query<'a> {
    /// A request without limits, each of whose statements sees the latest state.
    pub fn new(statements: &'a [Statement], rights: &'a Rights) -> Self {
        Self {
            statements,
            rights,
            transaction: false,
            deadline: None,
            cancel: None,
            step_allowance: None,
            session: None,
            describes: false,
        }
    }

    fn text_bytes(&self) -> usize {
        self.statements.iter().map(|statement| statement.sql.len()).sum()
    }

    /// The session's setting of foreign keys, if the query reads it. Changing the setting expires all cached statements.
    fn foreign_keys(&self) -> Option<bool> {
        let session = self.session?;
        self.statements
            .iter()
            .any(|it| mentions(&it.sql, "pragma_foreign_keys"))
            .then_some(session.foreign_keys)
    }

    /// Whether the query may run an integrity check. That needs a new connection: FTS5 caches the structure of an index
    /// it has read, and would report an index that changed since as damaged.
    pub(super) fn checks_integrity(&self) -> bool {
        let checks = |sql| INTEGRITY_CHECKS.iter().any(|it| mentions(sql, it));
        self.statements.iter().any(|statement| checks(&statement.sql))
    }
}

/// How a query ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QueryEnd {
    /// Every statement string has written its result or error to the sink.
    Done,
    /// The allowance was used up, or there was no free connection. Discard what the sink holds, and run the query again
    /// without an allowance.
    Yielded,
}

/// How `/db/request` treats a statement string.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadOrWrite {
    /// The statement string may run on the reader pool.
    Read,
    /// The statement string goes through the log. Includes strings that do not compile.
    Write,
}

impl Readers {
    /// Runs the statements and pushes one result each into the sink.
    ///
    /// Waits for a connection if all are in use, and runs as long as the statements take: call it
    /// where blocking is allowed, or with an allowance.
    ///
    /// # Errors
    /// The request as a whole failed; discard what the sink holds.
    pub fn query(
        &self,
        query: &Query<'_>,
        sink: &mut dyn ResultSink,
    ) -> Result<QueryEnd, QueryError> {
        let checks_integrity = query.checks_integrity();
        let is_long = query.text_bytes() > LONGEST_ALLOWED_TEXT || checks_integrity;
        if query.step_allowance.is_some() && is_long {
            return Ok(QueryEnd::Yielded);
        }
        let timeout = match (query.step_allowance, query.deadline) {
            (Some(_), _) => WaitLimit::None,
            (None, Some(deadline)) => WaitLimit::Until(deadline),
            (None, None) => WaitLimit::Forever,
        };
        let Some(mut loan) = self.take(timeout, query.cancel.as_ref())? else {
            return Ok(QueryEnd::Yielded);
        };
        if checks_integrity {
            loan.renew()?;
        }
        self.run_on(loan.reader(), query, sink)
    }

    /// Runs a query on a connection that the caller has taken.
    pub(super) fn run_on(
        &self,
        reader: &mut Reader,
        query: &Query<'_>,
        sink: &mut dyn ResultSink,
    ) -> Result<QueryEnd, QueryError> {
        let _rules = Meter::follow(reader.rules);
        let counters = query.session.unwrap_or_default().counters;
        functions::set_counters(&reader.connection, counters);
        functions::set_total_changes(
            &reader.connection,
            &reader.entry_context,
            counters.total_changes,
        );
        let foreign_keys_before =
            query.foreign_keys().map(|on| reader.swap_foreign_keys(on)).transpose()?;
        reader.control.start(query, self.temporary_bytes());
        let spill = Allowance::of(self.temporary_bytes());
        let account = Account::open(Charge::Held);
        let end = if query.step_allowance.is_some() {
            reader.run_with_cost_limit(query, self.grant_checker(), sink)
        } else {
            reader.run(query, self.grant_checker(), sink)
        };
        drop((spill, account));
        foreign_keys_before.map(|on| reader.swap_foreign_keys(on)).transpose()?;
        memory::trim_heap();
        match reader.control.stopped() {
            Some(StopReason::Allowance) => Ok(QueryEnd::Yielded),
            Some(StopReason::Deadline) if query.transaction => Err(QueryError::TransactionOver),
            _ => end.map(|()| QueryEnd::Done),
        }
    }

    /// Whether a statement string of `/db/request` is a read: SQLite considers its first statement read-only, or it is an
    /// EXPLAIN. If it begins with BEGIN, SAVEPOINT or PRAGMA, all statements count. A string that does not compile counts as
    /// a write, and fails there. CREATE, DROP and `PRAGMA optimize` count as writes, whatever SQLite says.
    ///
    /// # Errors
    /// There is no connection (waits up to `deadline` for one).
    pub fn classify(
        &self,
        statement: &Statement,
        deadline: Option<Instant>,
    ) -> Result<ReadOrWrite, QueryError> {
        let timeout = deadline.map_or(WaitLimit::Forever, WaitLimit::Until);
        let loan = self.take(timeout, None)?;
        let mut loan = loan.ok_or(QueryError::NoConnectionInTime)?;
        let _account = Account::open(Charge::Held);
        let _rules = Meter::follow(loan.reader().rules);
        Ok(loan.reader().classify(&statement.sql))
    }
}

#[cfg(test)]
mod tests;
