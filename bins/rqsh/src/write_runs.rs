//! Sends the consecutive writes of a script in few requests, with the effects of sending each alone.

use std::ops::Range;

use rq_api::{
    error::{Code, Outcome},
    paths,
    results::stream::ResultEnd,
    status::Release,
};
use rq_client::{Effect, Statement};
use rq_sql::{
    messages::{CANCELLED_WRITE, SKIPPED_WRITE},
    write_run::WriteRun,
};
use rq_terminal::failure::{Exit, Failure};

use crate::{
    connection::Call,
    options::Timer,
    script::{Item, ItemKind},
    shell::Shell,
    sql::{self, DEFERRAL},
    summary::Execution,
};

/// The first release that has [`paths::CHAIN`].
const FIRST_WITH_CHAINS: Release = Release::new(0, 13);

/// The writes that a script has read, and not run yet.
#[derive(Default)]
pub(crate) struct PendingWrites {
    run: WriteRun,
    items: Vec<Item>,
}

impl PendingWrites {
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
pub(crate) enum WriteStep<'a> {
    /// The statements before this one are committed. It has had no effect, and must be run alone.
    RunAlone(&'a Item),
    /// The request has ended with this statement and result.
    Ended(&'a Item, Result<(), Failure>),
}

impl Shell {
    /// Whether the state of the shell lets a statement share a request now, outside a transaction.
    pub(crate) fn may_share_request(&self, text: &str) -> bool {
        let needs_consent = self.access.production().is_some() && sql::danger(text, true).is_some();
        !self.reports_each_statement()
            && !self.options.is_read_only
            && self.session.transaction.is_none()
            && !self.session.pragmas.contains_key(DEFERRAL)
            && !needs_consent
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

    /// Sends the next request of the pending writes. Returns `None` if none is left.
    pub(crate) fn send_writes<'a>(
        &mut self,
        PendingWrites { run, items }: &'a mut PendingWrites,
    ) -> Option<WriteStep<'a>> {
        let (indexes, _) = run.next_request()?;
        let first = &items[indexes.start];
        let may_share = indexes.len() > 1
            && self.session.transaction.is_none()
            && self.server_reports_offsets();
        let has_chains = self.connection.release.is_some_and(|it| it >= FIRST_WITH_CHAINS);
        let strings: Vec<_> =
            run.next_strings().take(if has_chains { usize::MAX } else { 1 }).collect();
        let end = strings.last()?.end;
        if !may_share || end == indexes.start + 1 {
            run.advance_to(indexes.start + 1);
            return Some(WriteStep::RunAlone(first));
        }

        let (item, result) = match self.send_strings(run, &strings) {
            Ok(Progress { strings: count, failure: None }) => {
                self.report_late_interrupt();
                let next = strings[count - 1].end;
                if next == end {
                    run.advance_to(end);
                } else {
                    run.advance_to_rest(next);
                }
                (&items[next - 1], Ok(()))
            }
            Ok(Progress { strings: count, failure: Some(StringFailure { offset, error }) }) => {
                let item =
                    &items[run.advance_past_failure_in(strings[count - 1].clone(), offset).0];
                let Some((message, code)) = error else { return Some(WriteStep::RunAlone(item)) };
                self.scripts.line = item.line;
                let failure = self.statement_error(&item.text, &message, code.as_deref());
                // Such a statement has kept no rows, and its parent may follow.
                if self.may_postpone() {
                    return Some(WriteStep::RunAlone(item));
                }
                (item, Err(failure))
            }
            Err(Failure { exit, message })
                if exit == Exit::OutcomeUnknown || has_lost_entry(&message) =>
            {
                // Any of the statements may be at fault, so the script can neither repeat nor skip them.
                self.scripts.is_abandoned = true;
                run.advance_to(end);
                let last = &items[end - 1];
                let end = last.line + last.text.matches('\n').count();
                let message = format!("the statements on lines {} to {end}: {message}", first.line);
                (first, Err(Failure::new(exit, message)))
            }
            Err(failure) => {
                run.advance_past_failure(0);
                // A proxy that does not pass chains on responds unlike a node.
                let may_be_blocked = strings.len() > 1 && failure.exit == Exit::Unreachable;
                if is_refusal(&failure) || may_be_blocked {
                    return Some(WriteStep::RunAlone(first));
                }
                (first, Err(failure))
            }
        };
        self.last.text.clone_from(&item.text);
        Some(WriteStep::Ended(item, result))
    }

    /// Sends strings of a run, as a chain if there are several, and records their writes for `.undo`.
    ///
    /// # Errors
    /// The request has failed as a whole, or it is unknown how far it has come.
    fn send_strings(
        &mut self,
        run: &WriteRun,
        strings: &[Range<usize>],
    ) -> Result<Progress, Failure> {
        let statements: Vec<_> =
            strings.iter().map(|string| Statement::new(run.text_of(string.clone()))).collect();
        let sent = self.call(&Call {
            path: if strings.len() > 1 { paths::CHAIN } else { paths::EXECUTE },
            effect: Effect::Write,
            statements: &statements,
            params: self.params(self.options.level),
            is_export: false,
        });

        let progress = sent.and_then(|done| Progress::of(done, strings));
        match &progress {
            Ok(progress) => {
                let are_combined = strings[..progress.strings].iter().map(|it| it.len() > 1);
                self.connection.record_strings(are_combined);
            }
            Err(failure) => {
                let group = self.connection.own_writes.begin_group();
                self.connection.record_writes(group, &Err(failure.clone()));
            }
        }
        progress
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
    sources: Vec<(usize, WriteRun)>,
}

impl JoinedStatements {
    pub(crate) fn new(statements: &[Statement]) -> Self {
        let mut sources: Vec<(usize, WriteRun)> = Vec::new();
        for (index, statement) in statements.iter().enumerate() {
            let open_run =
                sources.last_mut().map(|(_, run)| run).filter(|run| run.next_request().is_some());
            if !open_run.is_some_and(|run| run.try_add_insert(&statement.sql)) {
                let mut run = WriteRun::default();
                run.try_add_insert(&statement.sql);
                sources.push((index, run));
            }
        }
        let string = |(first, run): &(usize, WriteRun)| match run.next_request() {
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

/// How far a request has come.
struct Progress {
    /// The number of strings that were begun; at least one.
    strings: usize,
    /// The failure of the last of them.
    failure: Option<StringFailure>,
}

/// Where a string has stopped.
struct StringFailure {
    /// The offset after the statements that were committed.
    offset: usize,
    /// The message and the code of the next statement's error. `None` if that statement has had no effect, and may
    /// have failed only because it shared the budgets of its string.
    error: Option<(String, Option<String>)>,
}

impl Progress {
    /// Reads the results of these strings.
    ///
    /// # Errors
    /// It is unknown which statements were committed.
    fn of(mut done: Execution, strings: &[Range<usize>]) -> Result<Self, Failure> {
        let unknown = |message| Failure::new(Exit::OutcomeUnknown, message);
        let count = done.ended.len();
        let Some((last, string)) = done.ended.pop().zip(strings.get(count.wrapping_sub(1))) else {
            return Err(unknown("the results do not match the statements".to_owned()));
        };
        let ResultEnd::Error { message, code } = last.end else {
            return match done.output_failure {
                None => Ok(Self { strings: count, failure: None }),
                Some(failure) => {
                    Err(unknown(format!("they were executed, but {}", failure.message)))
                }
            };
        };

        let known_code = code.as_deref().and_then(Code::from_name);
        let failure = match (done.response.failed_at, known_code) {
            _ if string.len() == 1 => StringFailure { offset: 0, error: Some((message, code)) },
            // The statement may have kept some rows, as with OR FAIL, so it must not run again.
            (Some(offset), Some(Code::ConstraintViolation)) => {
                StringFailure { offset, error: Some((message, code)) }
            }
            (Some(offset), Some(code)) if code.outcome() == Outcome::NotDone => {
                StringFailure { offset, error: None }
            }
            _ => {
                return Err(unknown(format!(
                    "{message}\nThe server did not say which of them failed. Those before it were \
                     committed; check the data before you retry, at level strong"
                )));
            }
        };
        Ok(Self { strings: count, failure: Some(failure) })
    }
}

/// Whether a request was refused as a whole because of its size or its content, or by a node without chains.
fn is_refusal(failure: &Failure) -> bool {
    matches!(
        failure.exit,
        Exit::Sql | Exit::Failed | Exit::Unauthorized | Exit::Refused | Exit::NotFound
    )
}

/// Whether the nodes have dropped the whole log entry of a request, after a cancel or a failure on all of them.
fn has_lost_entry(message: &str) -> bool {
    message.contains(CANCELLED_WRITE) || message.contains(SKIPPED_WRITE)
}
