//! Inserts the rows of a file in batches of bounded size, and tracks which were applied.

mod references;

use std::{
    fs::File,
    pin::{Pin, pin},
    thread,
    time::{Duration, Instant},
};

use rq_api::{
    error::{Code, Outcome},
    params::Params,
    results::{Received, StatementResult},
};
use rq_client::{Client, Statement, Value};
use rq_rows::FileError;
use rq_sql::foreign_keys::Review;
use rq_terminal::{
    failure::{Exit, Failure, of_code},
    results::first_rows,
    terminal,
};
use tokio::{
    sync::mpsc,
    time::{sleep, timeout},
};

use super::{
    check::Checked,
    job::Job,
    rejects::Rejects,
    table::Table,
    walk::{Record, Walk},
};
use crate::foreign_keys::{advice, explain};

/// The maximum size of a batch, unless a single row is larger.
const BATCH_BYTES_MAX: usize = 2 << 20;

/// How long to retry while the cluster is unavailable.
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);

/// The delay between retries.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// How long to wait for the batch in flight after Ctrl-C.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// How many rejected rows are also reported on standard error.
const REPORTED_REJECTS_MAX: u64 = 10;

/// A future that completes when the load must stop early.
pub(super) type Stop<'a> = Pin<&'a mut dyn Future<Output = Failure>>;

/// The rows of one request.
#[derive(Default)]
struct Batch {
    rows: Vec<PendingRow>,
    /// The statements that insert the rows, except those already rejected.
    statements: Vec<Statement>,
    bytes: usize,
}

impl Batch {
    /// The first and the last line.
    fn lines(&self) -> (usize, usize) {
        self.rows
            .first()
            .zip(self.rows.last())
            .map_or((0, 0), |(first, last)| (first.line, last.line))
    }
}

/// A row in a batch.
struct PendingRow {
    line: usize,
    /// Its original text in the file.
    text: String,
    /// Why it cannot be inserted, if that is known.
    refusal: Option<String>,
}

/// Creates the table.
pub(super) async fn create(client: &Client, table: &Table) -> Result<(), Failure> {
    let received = client.execute(&[Statement::new(table.creation())], &Params::default()).await?;
    first_rows(received).map(drop).map_err(|failure| Failure {
        message: format!("{}: {}", table.creation(), failure.message),
        ..failure
    })
}

/// Inserts rows, and tracks the progress.
pub(super) struct Sender<'a> {
    client: &'a Client,
    job: &'a Job,
    rejects: Option<Rejects>,
    review: Review,
    /// The PRAGMA for foreign keys that preceded the last batch.
    pragma: Option<&'static str>,
    /// The name of the table, if its rows must have parents in that same table.
    self_referencing: Option<String>,
    /// The header line for the rejects file.
    header: String,
    /// How many of the file's rows are in the table so far.
    pub(super) done: u64,
    /// How many of those changed nothing, because they already existed or the table ignored them.
    pub(super) skipped: u64,
    /// How many rows were rejected.
    pub(super) refused: u64,
    /// The line numbers of rejected rows that could not be written to the rejects file.
    lost: Vec<String>,
    /// The line of the last processed row.
    line: usize,
    /// The exit code, once the load has been told to stop.
    ending: Option<Exit>,
}

impl<'a> Sender<'a> {
    pub(super) fn new(
        client: &'a Client,
        job: &'a Job,
        rejects: Option<Rejects>,
        review: Review,
    ) -> Self {
        Self {
            client,
            job,
            rejects,
            review,
            pragma: None,
            self_referencing: None,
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
    pub(super) async fn run(
        &mut self,
        file: File,
        checked: Checked,
        mut stop: Stop<'_>,
    ) -> Result<(), Failure> {
        let (sender, mut batches) = mpsc::channel(1);
        self.header.clone_from(&checked.header);
        let name = &checked.table.name;
        self.self_referencing = self.review.enforces_self_reference(name).then(|| name.clone());
        let job = self.job.clone();
        thread::spawn(move || read(&job, &file, &checked, &sender));
        while self.ending.is_none() {
            let batch = tokio::select! {
                batch = batches.recv() => batch,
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
    fn record(&mut self, batch: Batch, results: Vec<StatementResult>) -> Result<(), Failure> {
        let lines = batch.lines();
        let mut results = results.into_iter();
        let (mut done, mut unwritten) = (0, None);
        for PendingRow { line, text, refusal } in batch.rows {
            let place = format!("{}:{line}", self.job.name);
            let reason = match refusal {
                Some(reason) => reason,
                None => match results.next() {
                    Some(StatementResult::Error { message, code }) => {
                        let exit =
                            code.as_deref().and_then(Code::from_name).map_or(Exit::Sql, of_code);
                        // An error such as a full disk is not caused by the row.
                        if exit != Exit::Sql || self.rejects.is_none() {
                            return Err(self.ended(exit, &format!("{place}: {message}")));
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
                        let reason = format!("{place}: the server returned no result for this row");
                        return Err(self.ended(Exit::OutcomeUnknown, &reason));
                    }
                },
            };
            let Some(rejects) = &mut self.rejects else {
                return Err(self.ended(Exit::Invalid, &format!("{place}: {reason}")));
            };
            self.refused += 1;
            if self.refused <= REPORTED_REJECTS_MAX && !self.job.is_quiet {
                let advice = advice(self.pragma, &reason).map(|advice| format!(". {advice}"));
                terminal::say(&format!("{place}: {reason}{}", advice.unwrap_or_default()));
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

    /// Sends statements as one transaction or, with `--rejects`, independently. Retries if no node accepted them. A stop
    /// waits for the batch in flight.
    async fn execute(
        &mut self,
        statements: &[Statement],
        (first, last): (usize, usize),
        stop: &mut Stop<'_>,
    ) -> Result<Received, Failure> {
        let params = Params { transaction: self.rejects.is_none(), ..Params::default() };
        let unknown = |sender: &Self, reason: &str| {
            let message = sender.ended(Exit::OutcomeUnknown, reason).message;
            let advice = format!(
                "{message}. Lines {first} to {last} may or may not have been inserted: check before you retry, at level strong"
            );
            Failure::new(Exit::OutcomeUnknown, advice)
        };
        let began = Instant::now();
        loop {
            let mut call = pin!(self.client.execute(statements, &params));
            let sent = tokio::select! {
                sent = &mut call => sent,
                failure = &mut *stop => {
                    self.ending = Some(failure.exit);
                    let Ok(sent) = timeout(STOP_TIMEOUT, call).await else {
                        return Err(unknown(self, "stopped"));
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
                return Err(unknown(self, &failure.message));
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
    pub(super) fn into_rejects(self) -> Option<Rejects> {
        self.rejects
    }
}

/// Reads rows and sends them to the channel in batches, with backpressure.
fn read(
    job: &Job,
    file: &File,
    checked: &Checked,
    batches: &mpsc::Sender<Result<Batch, FileError>>,
) {
    let walk = match Walk::begin(job, file, checked.table.clone(), "loading") {
        Ok(walk) => walk,
        Err(wrong) => return drop(batches.blocking_send(Err(wrong))),
    };
    let mut batch = Batch::default();
    let skipped = usize::try_from(job.rows.skip_rows).unwrap_or(usize::MAX);
    for record in walk.skip(skipped) {
        let (line, text, statement) = match record {
            Ok(Record { line, text, cells, .. }) => (line, text, statement(job, checked, cells)),
            Err(FileError { line, text: Some(text), column, reason }) => {
                let column = column.map_or_else(String::new, |column| format!("column {column}: "));
                (line, text, Err(format!("{column}{reason}")))
            }
            Err(wrong) => return drop(batches.blocking_send(Err(wrong))),
        };
        batch.bytes += text.len();
        let refusal = match statement {
            Ok(statement) => {
                batch.statements.push(statement);
                None
            }
            Err(reason) => Some(reason),
        };
        batch.rows.push(PendingRow { line, text, refusal });
        if batch.rows.len() >= job.rows.batch as usize || batch.bytes >= BATCH_BYTES_MAX {
            // The receiver has stopped and reports its own error.
            if batches.blocking_send(Ok(std::mem::take(&mut batch))).is_err() {
                return;
            }
        }
    }
    if !batch.rows.is_empty() {
        drop(batches.blocking_send(Ok(batch)));
    }
}

/// Returns the statement that inserts a row.
pub(super) fn statement(
    job: &Job,
    checked: &Checked,
    mut cells: Vec<(usize, Value)>,
) -> Result<Statement, String> {
    for (column, value) in &mut cells {
        let column = &checked.table.columns[*column];
        *value = column.value(std::mem::take(value), checked.mark, job.rows.mixed)?;
    }
    let clause =
        job.rows.existing.map(|existing| checked.keys.clause(existing, &checked.table, &cells));
    let mut statement = checked.table.insertion(cells, &checked.keys);
    statement.sql.extend(clause);
    Ok(statement)
}
