//! Inserts the rows of a file in batches of bounded size, and tracks which were applied.
//!
//! A batch is first sent as one transaction, with many rows in each statement. If that fails, it has changed nothing,
//! and is sent again with one statement per row, so that each error names its line. As many batches share that first
//! attempt as the node inserts in a short time, because each commit writes every changed page of every index.

mod batches;
mod references;

use std::{
    mem,
    pin::{Pin, pin},
    time::{Duration, Instant},
};

use rq_api::{
    error::{Code, Outcome},
    params::Params,
    results::{Received, StatementResult},
};
use rq_client::{Client, Statement};
use rq_command::{
    batch_size::{BatchCost, BatchSize, DEFAULT_BATCH_TIME},
    foreign_keys::{advice, explain},
};
use rq_sql::foreign_keys::Review;
use rq_terminal::{
    failure::{Exit, Failure, of_code},
    results::first_rows,
    terminal,
};
use tokio::time::{sleep, timeout};

use self::batches::{Batch, DEFAULT_ROWS, LaterBatches, PendingRow};
use crate::{check::Checked, job::Job, rejects::Rejects, spool::Input, table::Table};

/// The most rows in a request, without `--batch`.
const REQUEST_ROWS_MAX: u32 = 20_000;

/// How long to retry while the cluster is unavailable.
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);

/// The delay between retries.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// How long to wait for the batch in flight after Ctrl-C.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// How many rejected rows are also reported on standard error.
const REPORTED_REJECTS_MAX: u64 = 10;

/// A future that completes when the load must stop early.
pub(crate) type Stop<'a> = Pin<&'a mut dyn Future<Output = Failure>>;

/// What became of the rows that were sent.
enum BatchResult {
    /// None has failed, and this many have changed nothing.
    Together { skipped: u64 },
    /// The result for each row.
    Singly(Vec<StatementResult>),
}

/// Creates the table.
pub(crate) async fn create(client: &Client, table: &Table) -> Result<(), Failure> {
    let received = client.execute(&[Statement::new(table.creation())], &Params::default()).await?;
    first_rows(received).map(drop).map_err(|failure| Failure {
        message: format!("{}: {}", table.creation(), failure.message),
        ..failure
    })
}

/// Inserts rows, and tracks the progress.
pub(crate) struct Sender<'a> {
    client: &'a Client,
    job: &'a Job,
    rejects: Option<Rejects>,
    review: Review,
    /// The PRAGMA for foreign keys that preceded the last batch.
    pragma: Option<&'static str>,
    /// The name of the table, if its rows must have parents in that same table.
    self_referencing: Option<String>,
    /// Whether the server has rejected a row of the last batch.
    expects_failure: bool,
    /// How many rows may share a request; `None` if each batch has its own.
    size: Option<BatchSize>,
    /// The header line for the rejects file.
    header: String,
    /// How many of the file's rows are in the table so far.
    pub(crate) done: u64,
    /// How many of those changed nothing, because they already existed or the table ignored them.
    pub(crate) skipped: u64,
    /// How many rows were rejected.
    pub(crate) refused: u64,
    /// The line numbers of rejected rows that could not be written to the rejects file.
    lost: Vec<String>,
    /// The line of the last processed row.
    line: usize,
    /// The exit code, once the load has been told to stop.
    ending: Option<Exit>,
}

impl<'a> Sender<'a> {
    pub(crate) fn new(
        client: &'a Client,
        job: &'a Job,
        rejects: Option<Rejects>,
        mut review: Review,
    ) -> Self {
        review.begin_request();
        review.rule_out_dump();
        let mut size = BatchSize::new(REQUEST_ROWS_MAX, DEFAULT_BATCH_TIME);
        size.rows = DEFAULT_ROWS;
        Self {
            client,
            job,
            rejects,
            review,
            pragma: None,
            self_referencing: None,
            expects_failure: false,
            size: job.rows.batch.is_none().then_some(size),
            header: String::new(),
            done: 0,
            skipped: 0,
            refused: 0,
            lost: Vec::new(),
            line: 0,
            ending: None,
        }
    }

    /// Inserts the rows of a validated file.
    pub(crate) async fn run(
        &mut self,
        file: Input,
        checked: Checked,
        mut stop: Stop<'_>,
    ) -> Result<(), Failure> {
        self.header.clone_from(&checked.header);
        let name = &checked.table.name;
        self.self_referencing = self.review.enforces_self_reference(name).then(|| name.clone());
        let mut batches = LaterBatches::read(self.job.clone(), file, checked);
        while self.ending.is_none() {
            let batch = tokio::select! {
                batch = batches.next() => batch,
                failure = &mut stop => return Err(self.ended(failure.exit, "stopped")),
            };
            match batch {
                None => return Ok(()),
                Some(Ok(mut batch)) => {
                    let results = self.insert(&mut batch, &mut batches, &mut stop).await;
                    results
                        .and_then(|results| self.record(batch, results))
                        .map_err(|failure| explain(self.pragma, failure))?;
                }
                Some(Err(wrong)) => {
                    return Err(self.ended(Exit::Invalid, &format!("{}:{wrong}", self.job.name)));
                }
            }
        }
        Err(self.ended(self.ending.unwrap_or(Exit::Interrupted), "stopped"))
    }

    /// Sends a batch, which may take over later ones.
    async fn insert(
        &mut self,
        batch: &mut Batch,
        later: &mut LaterBatches,
        stop: &mut Stop<'_>,
    ) -> Result<BatchResult, Failure> {
        if let Some(skipped) = self.insert_with_later(batch, later, stop).await? {
            return Ok(BatchResult::Together { skipped });
        }
        if batch.inserts.is_grouped()
            && !self.expects_failure
            && !self.may_hide_violation(batch)
            && let Some(skipped) = self.insert_together(batch, stop).await?
        {
            return Ok(BatchResult::Together { skipped });
        }

        batch.inserts = mem::take(&mut batch.inserts).separated();
        let results = self.insert_singly(batch, later, stop).await?;
        self.expects_failure = results.iter().any(is_error);
        Ok(BatchResult::Singly(results))
    }

    /// Sends a batch and the next ones as one transaction, and returns how many rows have changed nothing. Returns
    /// `None` if the batch must be sent on its own.
    async fn insert_with_later(
        &mut self,
        batch: &mut Batch,
        later: &mut LaterBatches,
        stop: &mut Stop<'_>,
    ) -> Result<Option<u64>, Failure> {
        let Some(size) = self.size else { return Ok(None) };
        if self.expects_failure || self.may_hide_violation(batch) {
            return Ok(None);
        }
        // However slow the rows are, they are not sent in smaller requests than a full batch.
        let seams = later.fill(batch, size.rows.max(DEFAULT_ROWS) as usize).await;
        if seams.is_empty() {
            return Ok(None);
        }

        // Without `--rejects`, a row that is known to be rejected ends the load at its own batch.
        let has_refusal = batch.rows.iter().any(|row| row.refusal.is_some());
        if !(self.may_hide_violation(batch) || has_refusal && self.rejects.is_none()) {
            match self.insert_together(batch, stop).await {
                Ok(Some(skipped)) => return Ok(Some(skipped)),
                Err(failure) if self.ending.is_some() || is_outage(failure.exit) => {
                    return Err(failure);
                }
                Ok(None) | Err(_) => {}
            }
        }

        // Nothing was changed. The cause may be a limit of the node, so later requests stay smaller.
        later.take_back(batch, seams);
        self.size.take_if(|size| !size.shrink() || size.rows < DEFAULT_ROWS);
        Ok(None)
    }

    /// Sends a batch as one transaction. Returns how many rows have changed nothing, or `None` if it was rolled back.
    async fn insert_together(
        &mut self,
        batch: &mut Batch,
        stop: &mut Stop<'_>,
    ) -> Result<Option<u64>, Failure> {
        let settings = self.settings(batch)?;
        let results = self.send_between(&settings, batch, &[], true, stop).await?;
        // No result means that one of the settings has failed.
        if results.is_empty() || results.iter().any(is_error) {
            return Ok(None);
        }
        if results.len() < batch.inserts.groups.len() {
            return Err(self.unknown("the server returned too few results", batch.lines()));
        }

        let mut skipped = 0;
        for (result, (_, rows)) in results.iter().zip(&batch.inserts.groups) {
            if let StatementResult::Done { rows_affected, .. } = result {
                skipped += (*rows as u64).saturating_sub(*rows_affected);
            }
        }
        Ok(Some(skipped))
    }

    /// Sends a batch between other statements. Returns the results from its first statement on.
    async fn send_between(
        &mut self,
        before: &[Statement],
        batch: &mut Batch,
        after: &[Statement],
        is_transaction: bool,
        stop: &mut Stop<'_>,
    ) -> Result<Vec<StatementResult>, Failure> {
        // The request borrows the statements, since copying their values is slow.
        let mut statements = before.to_vec();
        statements.append(&mut batch.inserts.statements);
        let own = before.len()..statements.len();
        statements.extend_from_slice(after);
        let timings = self.size.is_some();
        let params = Params { transaction: is_transaction, timings, ..Params::default() };
        let received = self.execute(&statements, &params, batch.lines(), stop).await;
        batch.inserts.statements.extend(statements.drain(own));

        let Received { results, run_time, .. } = received?;
        if let Some((size, run_time)) = self.size.as_mut().zip(run_time)
            && !results.iter().any(is_error)
        {
            *size = size.after(BatchCost { rows: batch.rows.len() as u64, key_bytes: 0, run_time });
        }
        Ok(results.into_iter().skip(before.len()).collect())
    }

    /// Explains that the load has stopped without the outcome of a batch.
    fn unknown(&self, reason: &str, (first, last): (usize, usize)) -> Failure {
        let message = self.ended(Exit::OutcomeUnknown, reason).message;
        let advice = format!(
            "{message}. Lines {first} to {last} may or may not have been inserted: check before you retry, at level strong"
        );
        Failure::new(Exit::OutcomeUnknown, advice)
    }

    /// Explains why the load stopped, and how to resume it.
    fn ended(&self, exit: Exit, reason: &str) -> Failure {
        let count = self.done + self.refused;
        if count == 0 {
            return Failure::new(exit, format!("{reason}. No row was inserted"));
        }
        let mut place = match &self.rejects {
            Some(rejects) if self.refused > 0 => format!("in the table or in {}", rejects.path()),
            _ => "in the table".to_owned(),
        };
        if !self.lost.is_empty() {
            place.push_str(&format!(", except the rejected rows at line {}", self.lost.join(", ")));
        }
        let passed = count + self.job.rows.skip_rows;
        let last = if self.job.form.is_list {
            format!("number {passed}")
        } else {
            format!("line {}", self.line)
        };
        let message = format!(
            "{reason}. The rows up to {last} are {place}, and no later ones: resume with --skip-rows {passed}"
        );
        Failure::new(exit, message)
    }

    /// Counts the rows of a batch that was sent, and records the rejected ones.
    fn record(&mut self, batch: Batch, result: BatchResult) -> Result<(), Failure> {
        let lines = batch.lines();
        let mut results = match result {
            BatchResult::Together { skipped } => {
                self.skipped += skipped;
                None
            }
            BatchResult::Singly(results) => Some(results.into_iter()),
        };
        let (mut done, mut unwritten) = (0, None);
        for PendingRow { line, text, refusal } in batch.rows {
            let name = &self.job.name;
            let reason = match (refusal, &mut results) {
                (Some(reason), _) => reason,
                (None, None) => {
                    done += 1;
                    continue;
                }
                (None, Some(results)) => match results.next() {
                    Some(StatementResult::Error { message, code }) => {
                        let exit =
                            code.as_deref().and_then(Code::from_name).map_or(Exit::Sql, of_code);
                        // An error such as a full disk is not caused by the row.
                        if exit != Exit::Sql || self.rejects.is_none() {
                            return Err(self.ended(exit, &format!("{name}:{line}: {message}")));
                        }
                        message
                    }
                    Some(result) => {
                        done += 1;
                        let is_skipped =
                            matches!(result, StatementResult::Done { rows_affected: 0, .. });
                        self.skipped += u64::from(is_skipped);
                        continue;
                    }
                    None => {
                        let reason =
                            format!("{name}:{line}: the server returned no result for this row");
                        return Err(self.ended(Exit::OutcomeUnknown, &reason));
                    }
                },
            };
            let Some(rejects) = &mut self.rejects else {
                return Err(self.ended(Exit::Invalid, &format!("{name}:{line}: {reason}")));
            };
            self.refused += 1;
            if self.refused <= REPORTED_REJECTS_MAX && !self.job.is_quiet {
                let advice = advice(self.pragma, &reason).map(|advice| format!(". {advice}"));
                terminal::say(&format!("{name}:{line}: {reason}{}", advice.unwrap_or_default()));
            }
            // Continue after a write error: the results for the rest of the batch must still be counted.
            if unwritten.is_none() {
                unwritten = rejects.add(&self.job.form, &self.header, &text, &reason).err();
            }
            if unwritten.is_some() {
                self.lost.push(line.to_string());
            }
        }
        self.done += done;
        self.line = lines.1;
        unwritten.map_or(Ok(()), |failure| Err(self.ended(failure.exit, &failure.message)))
    }

    /// Sends statements. Retries if no node accepted them. A stop waits for the batch in flight.
    async fn execute(
        &mut self,
        statements: &[Statement],
        params: &Params,
        lines: (usize, usize),
        stop: &mut Stop<'_>,
    ) -> Result<Received, Failure> {
        // The stop arrived during an earlier attempt at this batch, which was rolled back.
        if let Some(exit) = self.ending {
            return Err(self.ended(exit, "stopped"));
        }
        let began = Instant::now();
        loop {
            let mut call = pin!(self.client.execute(statements, params));
            let sent = tokio::select! {
                sent = &mut call => sent,
                failure = &mut *stop => {
                    self.ending = Some(failure.exit);
                    let Ok(sent) = timeout(STOP_TIMEOUT, call).await else {
                        return Err(self.unknown("stopped", lines));
                    };
                    sent
                }
            };
            let error = match sent {
                Ok(received) => return Ok(received),
                Err(error) => error,
            };
            let is_done = error.outcome() == Outcome::NotDone;
            let failure = Failure::from(error);
            if !is_done {
                return Err(self.unknown(&failure.message, lines));
            }
            let is_transient = matches!(failure.exit, Exit::NotReady | Exit::Unreachable);
            if !is_transient || self.ending.is_some() || began.elapsed() > RETRY_TIMEOUT {
                return Err(self.ended(failure.exit, &failure.message));
            }
            tokio::select! {
                () = sleep(RETRY_INTERVAL) => {}
                failure = &mut *stop => return Err(self.ended(failure.exit, "stopped")),
            }
        }
    }

    /// Returns the rejects file.
    pub(crate) fn into_rejects(self) -> Option<Rejects> {
        self.rejects
    }
}

/// Whether a request has failed for a reason that a smaller one would not avoid.
fn is_outage(exit: Exit) -> bool {
    exit.is_signal() || matches!(exit, Exit::OutcomeUnknown | Exit::NotReady | Exit::Unreachable)
}

fn is_error(result: &StatementResult) -> bool {
    matches!(result, StatementResult::Error { .. })
}
