//! Runs a script up to its first error, with the effects of running its statements one by one.
//!
//! Consecutive inserts share a request. So does a complete transaction, which an interactive one
//! would run twice: statement by statement, and again at its commit.

use std::ops::Range;

use rq_node::{Begin, EffectKnown, Error, Intent, SessionError, SessionStatement};
use rq_sql::{
    ErrorKind,
    classify::{begins_with, mentions},
    script::Carryover,
    split::{Statements, statements},
    token::{Token, tokens},
    write_run::WriteRun,
};
use tokio::task::coop::consume_budget;

use crate::{
    failure::{HranaError, OUTCOME_UNKNOWN},
    request::{Sql, Stmt},
    runner::{Runner, with_deadline},
};

impl Runner<'_> {
    /// Runs a script up to its first error.
    pub(crate) async fn sequence(&mut self, sql: &Sql) -> Result<(), HranaError> {
        let mut script = self.text(sql)?.text().to_owned();
        if mentions(&script, "temp") {
            script = without_ended_objects(&script, self.is_autocommit()).await?;
        }
        let mut rest = statements(&script);
        while let Some(segment) = rest.next() {
            if segment.is_empty {
                continue;
            }
            if self.is_autocommit() {
                let mut inserts = WriteRun::default();
                if inserts.try_add_insert(segment.text) {
                    let mut ahead = rest.clone();
                    while ahead.next().is_some_and(|next| inserts.try_add_insert(next.text)) {
                        rest = ahead.clone();
                    }
                    self.run_inserts(inserts, &script, segment.start).await?;
                    continue;
                }
                if let Some(after) = self.try_transaction(segment.text, rest.clone()).await? {
                    rest = after;
                    continue;
                }
            }
            self.run_alone(segment.text).await?;
        }
        Ok(())
    }

    async fn run_alone(&mut self, sql: &str) -> Result<(), HranaError> {
        self.execute(&Stmt { want_rows: false, ..Stmt::new(sql) }, None).await.map(drop)
    }

    /// Runs the inserts that begin at the offset `start` of the script.
    async fn run_inserts(
        &mut self,
        mut run: WriteRun,
        script: &str,
        start: usize,
    ) -> Result<(), HranaError> {
        while let Some((indexes, text)) = run.next_request() {
            if indexes.len() == 1 {
                self.run_alone(text).await?;
                run.advance();
                continue;
            }
            self.check_halted()?;
            let running = self.stream.session.execute_each(text.to_owned(), &self.context.caller);
            let outcome = match with_deadline(self.context.deadline, Box::pin(running)).await {
                Some(Err((offset, error))) if may_succeed_alone(&error) => {
                    self.run_alone(run.advance_past_failure(offset).1).await?;
                    continue;
                }
                outcome => outcome.map(|outcome| outcome.map_err(|(_, error)| error)),
            };
            if let Err(mut failure) = self.convert_outcome(outcome, true) {
                if failure.code == OUTCOME_UNKNOWN {
                    let (first, last) = lines(script, start, indexes);
                    failure.message += &format!(" (the statements on lines {first} to {last})");
                }
                return Err(failure);
            }
            run.advance();
        }
        Ok(())
    }

    /// Commits a transaction in one request, if `first` begins one that consists of plain statements
    /// and ends within `rest`. Returns the statements after it, or `None` if nothing was done.
    ///
    /// A transaction with an error is left to run one by one, because the client may still commit
    /// the statements before that error.
    async fn try_transaction<'a>(
        &mut self,
        first: &str,
        mut rest: Statements<'a>,
    ) -> Result<Option<Statements<'a>>, HranaError> {
        let may_write = begins_with(first, &["begin"])
            && matches!(Intent::of(first), Intent::Begin(mode) if mode != Begin::ReadOnly);
        if !may_write {
            return Ok(None);
        }
        let Some(body) = self.statements_until_commit(&mut rest).await else { return Ok(None) };
        self.check_halted()?;

        let committing = self.stream.session.try_commit(body, &self.context.caller);
        let outcome = match with_deadline(self.context.deadline, Box::pin(committing)).await {
            Some(Err(error)) if is_refusal(&error) => Some(Ok(false)),
            outcome => outcome.map(|outcome| outcome.map_err(SessionError::Node)),
        };
        let is_committed = self.convert_outcome(outcome, true);
        // The client's error handler sends a ROLLBACK.
        self.stream.session.set_failed_commit(is_committed.is_err());
        Ok(is_committed?.then_some(rest))
    }

    /// Takes the statements up to COMMIT, and reserves their memory. `None` unless they write, and
    /// can run in one request.
    async fn statements_until_commit(
        &mut self,
        rest: &mut Statements<'_>,
    ) -> Option<Vec<SessionStatement>> {
        let caller = &self.context.caller;
        let mut available = self.stream.memory.available(caller.may_write());
        let mut body = Vec::new();
        loop {
            consume_budget().await;
            let sql = rest.find(|segment| !segment.is_empty)?.text;
            let statement = self.prepare(&Stmt::new(sql)).ok()?;
            match statement.intent() {
                Intent::Commit => break,
                Intent::Run(_) => {}
                _ => return None,
            }
            available = available.checked_sub(statement.memory_bytes())?;
            body.push(statement);
        }

        let is_atomic = body.iter().any(|statement| statement.intent().is_write())
            && self.stream.session.can_execute_atomically(&body, caller);
        let bytes = body.iter().map(SessionStatement::memory_bytes).sum();
        (is_atomic && self.stream.memory.grow(bytes, caller.may_write())).then_some(body)
    }
}

/// Blanks each statement that drops a temporary object after its transaction, when the object is gone already.
///
/// # Errors
/// Another statement needs such an object. It would use a permanent one of the same name instead.
async fn without_ended_objects(script: &str, is_autocommit: bool) -> Result<String, HranaError> {
    let mut carryover = Carryover::default();
    if !is_autocommit {
        carryover.add("BEGIN");
    }
    let mut kept = String::with_capacity(script.len());
    for segment in statements(script) {
        consume_budget().await;
        let transaction = carryover.transaction();
        if let Some((origin, need)) = carryover.temporary_need_of(segment.text)
            && origin < transaction
        {
            let (line, _) = lines(script, segment.start, 0..1);
            let message = format!(
                "not authorized: line {line} needs {need}, which lasts only until the end of its transaction, so \
                 nothing was run; put BEGIN before its definition, and COMMIT after its last use"
            );
            return Err(HranaError::new("SQLITE_AUTH", message));
        }
        if carryover.drops_temporary_before(segment.text, transaction) {
            kept.extend(segment.text.matches('\n'));
        } else {
            kept.push_str(segment.text);
        }
        carryover.add(segment.text);
    }
    Ok(kept)
}

/// The first and the last line of some statements, whose indexes count from the offset `start`.
fn lines(script: &str, start: usize, indexes: Range<usize>) -> (usize, usize) {
    let line_at = |offset: usize| script[..start + offset].matches('\n').count() + 1;
    let segment = |index: usize| statements(&script[start..]).nth(index);
    let begin = segment(indexes.start).map_or(0, |first| {
        first.start + tokens(first.text).find(Token::is_significant).map_or(0, |verb| verb.start)
    });
    let end = segment(indexes.end - 1).map_or(0, |last| last.start + last.text.len());
    (line_at(begin), line_at(end))
}

/// Whether a statement has had no effect, and may have failed only because it shared its request.
fn may_succeed_alone(error: &SessionError) -> bool {
    match error {
        SessionError::Statement(error) => {
            error.kind != ErrorKind::Constraint && !error.kind.may_keep_effect()
        }
        SessionError::Aborted(_) => false,
        SessionError::Node(error) => is_refusal(error),
    }
}

/// Whether a request was refused as a whole because of its size or its content.
fn is_refusal(error: &Error) -> bool {
    error.outcome() == EffectKnown::NotDone && !error.is_retryable() && *error != Error::Cancelled
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_reach_from_the_first_keyword_to_the_last_semicolon() {
        let script = "SELECT 1;\nA;\n-- comment\nB;\nC\n;\nD;";
        assert_eq!(lines(script, "SELECT 1;".len(), 1..3), (4, 6));
    }
}
