//! Compiles, classifies and runs the statement strings of a query on one connection.

use std::{sync::Arc, time::Instant};

use rq_sql::{
    End, ErrorKind, Origin, ResultSink, SqlError, Statement,
    classify::{Kind, begins_with, kind},
};
use rusqlite::{config::DbConfig, ffi};

use super::{Query, ReadOrWrite, control::StopReason, rows::run_statement};
use crate::{
    error::SqliteError,
    grants::GrantChecker,
    limits::cost,
    memory::{self, LoweredLimit},
    read::readers::{QueryError, Reader},
    statement::{
        bind::Arguments,
        complexity::{compile_memory_limit, too_complex},
        prepared::{CompiledStatement, PreparedStatement},
        text::SqlText,
    },
};

impl Reader {
    /// Turns foreign keys on or off, and returns the previous setting.
    pub(super) fn swap_foreign_keys(&self, on: bool) -> Result<bool, QueryError> {
        let swap = || {
            let before = self.connection.db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY)?;
            self.connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_FKEY, on).map(|_| before)
        };
        swap().map_err(|error| QueryError::Transaction(error.to_string()))
    }

    /// Like [`Self::run`], but also yields if the steps are expensive. The progress handler is
    /// never called for a statement with few steps.
    pub(super) fn run_with_cost_limit(
        &mut self,
        query: &Query<'_>,
        checker: &GrantChecker,
        sink: &mut dyn ResultSink,
    ) -> Result<(), QueryError> {
        cost::start(cost::ALLOWANCE_COST);
        let end = self.run(query, checker, sink);
        self.control.check_cost();
        cost::finish();
        end
    }

    /// Checks all statements if the caller is restricted, and then runs them on the same schema.
    pub(super) fn run(
        &mut self,
        query: &Query<'_>,
        checker: &GrantChecker,
        sink: &mut dyn ResultSink,
    ) -> Result<(), QueryError> {
        let Some(grants) = query.rights.grants() else { return self.run_all(query, sink) };
        let verdict = match self.catalog.pin(&self.connection, checker) {
            Ok(catalog) => checker.check(&catalog, grants, query.session, query.statements),
            Err(error) => Err(self.control.explain(error)),
        };

        let end = verdict.map_err(QueryError::Refused).and_then(|()| self.run_all(query, sink));
        self.catalog.release();
        end
    }

    fn run_all(&mut self, query: &Query<'_>, sink: &mut dyn ResultSink) -> Result<(), QueryError> {
        if query.transaction {
            step_once(&mut self.begin)?;
        }
        let mut is_lost = false;
        for (number, statement) in query.statements.iter().enumerate() {
            let describes = query.describes && number + 1 == query.statements.len();
            let started = Instant::now();
            let end = match self.control.check() {
                Some(stop) => End::Error(stop.into_sql_error()),
                None if is_lost => End::Error(transaction_lost()),
                None if describes => self.describe(&statement.sql, sink).unwrap_or_else(End::Error),
                None => self.run_string(statement, sink).unwrap_or_else(End::Error),
            };
            self.control.check_cost();
            if self.control.stopped() == Some(StopReason::Allowance) {
                return Ok(());
            }
            // When SQLite runs out of memory or disk space, or an I/O error occurs, it ends the whole transaction.
            // Later statements would see another state of the database.
            is_lost |= query.transaction
                && matches!(end, End::Error(_))
                && self.connection.is_autocommit();
            sink.end(end, started.elapsed());
        }
        if query.transaction && !is_lost {
            let was_ended = self.connection.is_autocommit();
            step_once(&mut self.commit).map_err(|error| {
                if was_ended { QueryError::TransactionEnded(error.to_string()) } else { error }
            })?;
        }
        Ok(())
    }

    /// Passes the columns of a statement to the sink, without running it.
    fn describe(&mut self, sql: &str, sink: &mut dyn ResultSink) -> Result<End, SqlError> {
        let probed = self.schema_probe.step();
        self.schema_probe.reset();
        probed.map_err(|error| self.control.explain(error))?;
        // Not from the cache: a cached statement has the columns of the schema for which it last ran.
        let mut text = SqlText::new(sql);
        let _narrowed = LoweredLimit::to(compile_memory_limit(&text));
        let compiled = CompiledStatement::new(&self.connection, &mut text).map_err(|error| {
            explain_refusal(self.control.explain(error), self.watch.take_refusal())
        })?;
        let Some(mut statement) = compiled.statement else { return Ok(End::Empty) };
        sink.columns(statement.columns());
        Ok(End::Rows)
    }

    /// Runs one statement string. Each statement is compiled before the previous one runs, because only the last one's
    /// rows are returned.
    fn run_string(
        &mut self,
        statement: &Statement,
        sink: &mut dyn ResultSink,
    ) -> Result<End, SqlError> {
        let mut arguments = Arguments::new(&statement.parameters, Origin::Read)?;
        let mut text = SqlText::new(&statement.sql);
        let mut current = self.next(&mut text, &mut arguments)?;
        while let Some(mut compiled) = current {
            let next = match self.next(&mut text, &mut arguments) {
                Ok(next) => next,
                Err(error) => {
                    self.statements.put(compiled);
                    return Err(error);
                }
            };
            let earlier_steps = compiled.statement.as_ref().map_or(0, PreparedStatement::steps);
            let wanted: Option<&mut dyn ResultSink> =
                if next.is_none() { Some(&mut *sink) } else { None };
            let end = match &mut compiled.statement {
                // When an allocation is refused, SQLite sometimes takes another code path, and the result may differ.
                Some(prepared) => {
                    match run_statement(&self.control, prepared, &statement.sql, wanted) {
                        Ok(_) if memory::has_refused() => {
                            Err(self.control.explain(memory::refused()))
                        }
                        end => end,
                    }
                }
                None => Ok(End::Empty),
            };
            if let Some(prepared) = &mut compiled.statement {
                sink.add_scanned_rows(prepared.take_scanned_rows());
                sink.add_steps(prepared.steps_since(earlier_steps));
            }
            self.statements.put(compiled);
            if next.is_none() || end.is_err() {
                if let Some(next) = next {
                    self.statements.put(next);
                }
                return end;
            }
            current = next;
        }
        Ok(End::Empty)
    }

    /// Compiles and binds the next statement that is not empty, and advances `text` past it.
    fn next(
        &mut self,
        text: &mut SqlText<'_>,
        arguments: &mut Arguments<'_>,
    ) -> Result<Option<CompiledStatement>, SqlError> {
        let watch = Arc::clone(&self.watch);
        let refusal = || watch.take_refusal();
        while !text.is_at_end() {
            // Compiling costs time as well, and the progress handler is not called meanwhile.
            if text.is_begun()
                && let Some(stop) = self.control.check()
            {
                return Err(stop.into_sql_error());
            }
            // Discard an old reason: VACUUM leaves one behind.
            refusal();
            let mut compiled = self
                .compile_for_current_schema(text)
                .map_err(|error| explain_refusal(self.control.explain(error), refusal()))?;
            text.advance(compiled.tail.max(1));
            match &mut compiled.statement {
                Some(statement) => {
                    if let Err(error) = arguments.bind_next(statement) {
                        self.statements.put(compiled);
                        return Err(error);
                    }
                    return Ok(Some(compiled));
                }
                None => self.statements.put(compiled),
            }
        }
        Ok(None)
    }

    /// Takes the next statement out of the cache or compiles it.
    fn compile(&mut self, text: &mut SqlText<'_>) -> Result<CompiledStatement, SqliteError> {
        let narrowed = LoweredLimit::to(compile_memory_limit(text));
        let compiled = self.statements.take(&self.connection, text);
        if compiled.is_err() && memory::has_refused() {
            return Err(too_complex());
        }
        drop(narrowed);
        self.watch.apply_like_pragma(&self.connection)?;
        compiled
    }

    /// Like [`Self::compile`]. A connection learns of a new schema only when a statement reads the database. EXPLAIN
    /// and many PRAGMAs never do, nor does a statement that fails to compile: they are compiled again after such a
    /// read.
    fn compile_for_current_schema(
        &mut self,
        text: &mut SqlText<'_>,
    ) -> Result<CompiledStatement, SqliteError> {
        match self.compile(text) {
            Ok(compiled) if !begins_with(text.rest(), &["explain", "pragma"]) => {
                return Ok(compiled);
            }
            Err(error) if error.primary() != ffi::SQLITE_ERROR || memory::has_refused() => {
                return Err(error);
            }
            // The statement is not returned to the cache.
            outdated => drop(outdated),
        }
        let probed = self.schema_probe.step();
        self.schema_probe.reset();
        probed?;
        self.compile(text)
    }

    pub(super) fn classify(&mut self, sql: &str) -> ReadOrWrite {
        let mut text = SqlText::new(sql);
        let mut is_script = false;
        while !text.is_at_end() {
            // SQLite calls `DROP TRIGGER IF EXISTS` read-only if it knew no such trigger when it compiled it.
            if begins_with(text.rest(), &["create", "drop"]) {
                return ReadOrWrite::Write;
            }
            let Ok(compiled) = self.compile(&mut text) else {
                return ReadOrWrite::Write;
            };
            is_script |= begins_with(text.rest(), &["begin", "savepoint", "pragma"]);
            let is_optimize =
                matches!(kind(&text.rest()[..compiled.tail]), Kind::PragmaOptimize { .. });
            text.advance(compiled.tail.max(1));
            let reads =
                |statement: &PreparedStatement| statement.is_read_only() || statement.is_explain();
            let reads = compiled.statement.as_ref().map(reads);
            self.statements.put(compiled);
            if is_optimize || reads == Some(false) {
                return ReadOrWrite::Write;
            }
            if reads.is_some() && !is_script {
                break;
            }
        }
        ReadOrWrite::Read
    }
}

/// Runs an internal statement that returns no rows.
fn step_once(statement: &mut PreparedStatement) -> Result<(), QueryError> {
    let step_result = statement.step();
    statement.reset();
    step_result.map(drop).map_err(|error| QueryError::Transaction(error.message))
}

/// The error for a statement that runs after SQLite has rolled back the request's transaction.
fn transaction_lost() -> SqlError {
    let message =
        "not run: the failure of an earlier statement ended the read transaction".to_owned();
    SqlError::new(ErrorKind::Transaction, message, Origin::Read)
}

/// Adds the reason to the error of a refused statement, if it adds to SQLite's message.
fn explain_refusal(mut error: SqlError, refusal: Option<String>) -> SqlError {
    if error.kind == ErrorKind::NotAuthorized
        && let Some(refusal) = refusal
    {
        error.message = format!("not authorized: {refusal}");
    }
    error
}
