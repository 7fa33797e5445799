//! Sends the consecutive inserts of a script in few requests, with the effects of sending each alone.

use rq_api::{
    error::{Code, Outcome},
    results::stream::ResultEnd,
    status::Release,
};
use rq_client::Statement;
use rq_sql::{inserts::InsertRun, messages::CANCELLED_WRITE};
use rq_terminal::failure::{Exit, Failure};

use crate::{
    options::Timer,
    script::{Item, ItemKind},
    shell::Shell,
    summary::Execution,
};

/// The inserts that a script has read, and not run yet.
#[derive(Default)]
pub(crate) struct PendingInserts {
    run: InsertRun,
    items: Vec<Item>,
}

impl PendingInserts {
    /// Adds an item, if it can share a request with the others.
    pub(crate) fn try_add(&mut self, item: &Item) -> bool {
        let is_added = item.kind == ItemKind::Statement && self.run.try_add(&item.text);
        if is_added {
            self.items.push(item.clone());
        }
        is_added
    }
}

/// What follows from one request.
pub(crate) enum InsertStep<'a> {
    /// The statements before this one are committed. It has had no effect, and must be run alone.
    RunAlone(&'a Item),
    /// The request has ended with this statement and result.
    Ended(&'a Item, Result<(), Failure>),
}

impl Shell {
    /// Whether inserts may share a request now, outside a transaction.
    pub(crate) fn may_combine_inserts(&self) -> bool {
        !self.reports_each_statement()
            && !self.options.is_read_only
            && self.session.transaction.is_none()
    }

    /// Whether something is shown or logged for each statement. Those that share a string have only one result.
    pub(crate) fn reports_each_statement(&self) -> bool {
        let options = &self.options;
        self.invocation.is_interactive
            || self.invocation.is_rqlite
            || self.invocation.has_footer
            || self.log.is_some()
            || options.has_echo
            || options.has_changes
            || options.explains
            || options.timer != Timer::Off
    }

    /// Sends the next request of the pending inserts. Returns `None` if none is left.
    pub(crate) fn send_inserts<'a>(
        &mut self,
        PendingInserts { run, items }: &'a mut PendingInserts,
    ) -> Option<InsertStep<'a>> {
        let (indexes, text) = run.next_request()?;
        let first = &items[indexes.start];
        let last = &items[indexes.end - 1];
        if indexes.len() == 1 {
            run.advance();
            return Some(InsertStep::RunAlone(first));
        }
        if self.session.transaction.is_some() || !self.server_reports_offsets() {
            run.advance_past_failure(0);
            return Some(InsertStep::RunAlone(first));
        }

        let group = self.connection.own_writes.begin_combined_group();
        let sent = self.send(false, &[Statement::new(text)], self.params(self.options.level));
        let stop = sent.and_then(stop_of);
        self.connection.record_writes(group, &stop.as_ref().map(drop).map_err(Failure::clone));

        let (item, result) = match stop {
            Ok(None) => {
                self.report_late_interrupt();
                run.advance();
                (last, Ok(()))
            }
            // The statement may have kept some rows, as with OR FAIL, so it must not run again.
            Ok(Some(Stop { offset, violation: Some(message) })) => {
                let item = &items[run.advance_past_failure(offset).0];
                self.scripts.line = item.line;
                let code = Code::ConstraintViolation.name();
                let failure = self.statement_error(&item.text, &message, Some(code));
                // Such a statement has kept no rows, and its parent may follow.
                if self.may_postpone() {
                    return Some(InsertStep::RunAlone(item));
                }
                (item, Err(failure))
            }
            // It may have failed only because it shared the budgets of its request.
            Ok(Some(Stop { offset, violation: None })) => {
                return Some(InsertStep::RunAlone(&items[run.advance_past_failure(offset).0]));
            }
            Err(Failure { exit: exit @ Exit::OutcomeUnknown, message }) => {
                run.advance();
                let end = last.line + last.text.matches('\n').count();
                let message = format!("the statements on lines {} to {end}: {message}", first.line);
                (first, Err(Failure::new(exit, message)))
            }
            Err(failure) => {
                run.advance_past_failure(0);
                if is_refusal(&failure) {
                    return Some(InsertStep::RunAlone(first));
                }
                (first, Err(failure))
            }
        };
        self.last.text.clone_from(&item.text);
        Some(InsertStep::Ended(item, result))
    }

    /// Whether the server says at which statement of a string a request has failed.
    pub(crate) fn server_reports_offsets(&mut self) -> bool {
        self.connection.identify_server();
        self.connection.release.is_some_and(Release::is_supported)
    }
}

/// The statements of a transaction, in which each run of inserts is one string.
pub(crate) struct JoinedStatements {
    pub(crate) strings: Vec<Statement>,
    /// For each string, the index of its first statement, and its inserts.
    sources: Vec<(usize, InsertRun)>,
}

impl JoinedStatements {
    pub(crate) fn new(statements: &[Statement]) -> Self {
        let mut sources: Vec<(usize, InsertRun)> = Vec::new();
        for (index, statement) in statements.iter().enumerate() {
            let open_run =
                sources.last_mut().map(|(_, run)| run).filter(|run| run.next_request().is_some());
            if !open_run.is_some_and(|run| run.try_add(&statement.sql)) {
                let mut run = InsertRun::default();
                run.try_add(&statement.sql);
                sources.push((index, run));
            }
        }
        let string = |(first, run): &(usize, InsertRun)| match run.next_request() {
            Some((_, text)) => Statement::new(text),
            None => statements[*first].clone(),
        };
        Self { strings: sources.iter().map(string).collect(), sources }
    }

    /// The index of the statement at an offset of a string.
    pub(crate) fn index_at(mut self, string: usize, offset: usize) -> usize {
        let Some((first, run)) = self.sources.get_mut(string) else { return 0 };
        *first + if run.next_request().is_some() { run.advance_past_failure(offset).0 } else { 0 }
    }
}

/// Where a request of inserts has stopped.
struct Stop {
    /// The offset after the statements that were committed.
    offset: usize,
    /// The error of the next statement, if that violates a constraint.
    violation: Option<String>,
}

/// Finds where a request has stopped, unless all its statements were committed.
///
/// # Errors
/// That is unknown.
fn stop_of(mut done: Execution) -> Result<Option<Stop>, Failure> {
    let Some(ResultEnd::Error { message, code }) = done.ended.pop().map(|ended| ended.end) else {
        return done.output_failure.map_or(Ok(None), |failure| {
            let message = format!("they were executed, but {}", failure.message);
            Err(Failure::new(Exit::OutcomeUnknown, message))
        });
    };
    match (done.response.failed_at, code.as_deref().and_then(Code::from_name)) {
        (Some(offset), Some(Code::ConstraintViolation)) => {
            Ok(Some(Stop { offset, violation: Some(message) }))
        }
        (Some(offset), Some(code)) if code.outcome() == Outcome::NotDone => {
            Ok(Some(Stop { offset, violation: None }))
        }
        _ => Err(Failure::new(
            Exit::OutcomeUnknown,
            format!(
                "{message}\nThe server did not say which of them failed. Those before it were \
                 committed; check the data before you retry, at level strong"
            ),
        )),
    }
}

/// Whether a request was refused as a whole because of its size or its content.
fn is_refusal(failure: &Failure) -> bool {
    matches!(failure.exit, Exit::Sql | Exit::Failed | Exit::Unauthorized | Exit::Refused)
        && !failure.message.contains(CANCELLED_WRITE)
}
