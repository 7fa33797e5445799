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
    /// Whether inserts may share a request now. The response has no details of each statement, so
    /// nothing may be shown or logged for each.
    pub(crate) fn may_combine_inserts(&self) -> bool {
        let options = &self.options;
        let reports_each = self.invocation.is_interactive
            || self.invocation.is_rqlite
            || self.invocation.has_footer
            || self.log.is_some()
            || options.has_echo
            || options.has_changes
            || options.explains
            || options.timer != Timer::Off;
        !reports_each
            && !options.is_read_only
            && self.session.transaction.is_none()
            && self.session.foreign_keys.drops.is_none()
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
        if !self.server_reports_offsets() {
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
                (item, Err(self.statement_error(&item.text, &message, Some(code))))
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

    fn server_reports_offsets(&mut self) -> bool {
        self.connection.identify_server();
        self.connection.release.is_some_and(Release::is_supported)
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
