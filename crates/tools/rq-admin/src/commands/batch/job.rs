//! Runs the batches of a plan: searches for keys, waits, writes, and moves the position.
//!
//! The position moves only past rows whose batch is known to be committed. Everything except a
//! write can therefore be abandoned or repeated at any moment.

use std::{
    future::pending,
    pin::{Pin, pin},
    time::{Duration, Instant},
};

use rq_api::params::Level;
use rq_command::{
    Context,
    batch_size::{BatchCost, BatchSize, DEFAULT_BATCH_TIME},
};
use rq_terminal::{
    failure::{Exit, Failure},
    interruption::stopped,
    progress::Progress,
};
use tokio::time::{sleep, sleep_until};

use super::{
    key::{self, Key},
    leaves,
    plan::{self, Plan, SCHEMA_VERSION, within},
    position::{KeyRange, Position},
    queries::{QUERY_TIMEOUT, Queries},
};
use crate::cli::Batch;
use crate::commands::paced::{
    connection::{Connection, RequestError, integer, unexpected_response},
    pace::{DEFAULT_LAG_MAX, FAILOVER_TIMEOUT, Retries},
};

const DEFAULT_ROWS_MAX: u32 = 20_000;
const LAG_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// One search examines the rows of at most this many full batches, so its snapshot is short-lived.
const WINDOW_BATCHES: u64 = 10;

/// One run of a job.
pub(super) struct Job<'a> {
    pub(super) context: &'a Context,
    pub(super) args: &'a Batch,
    pub(super) connection: Connection,
    pub(super) queries: Queries,
    pub(super) position: Position,
    /// The rows that this run is known to have changed, without triggers and cascades.
    pub(super) rows: u64,
    /// The batches that changed those rows.
    pub(super) batches: u64,
    /// The number of batches whose outcome is unknown.
    pub(super) unknown_batches: u64,
    /// The keys of the batch whose unknown outcome has stopped the job.
    pub(super) in_doubt: Vec<Key>,
    /// Whether the job has ended permanently, although it is not complete.
    pub(super) cannot_continue: bool,
    /// The hosts for the printed commands, if the configured ones have failed during the run.
    pub(super) hosts: Option<Vec<String>>,
    size: BatchSize,
    /// How many rows one search may examine; `None` if so few match that it may use any index.
    window_rows: Option<u64>,
    /// The last key of the rows that are being searched.
    window_end: Option<Key>,
    next_write_at: Instant,
    /// The log index and the time of a batch, until all running members have applied that batch.
    lag_mark: Option<(u64, Instant)>,
    last_notice: String,
}

impl<'a> Job<'a> {
    pub(super) fn new(
        context: &'a Context,
        args: &'a Batch,
        connection: Connection,
        plan: Plan,
    ) -> Self {
        let rows_max = args.max_rows.unwrap_or(DEFAULT_ROWS_MAX);
        let has_many_rows = plan.rows.is_none_or(|rows| rows > rows_max.into());
        Self {
            context,
            args,
            connection,
            queries: plan.queries,
            position: plan.position,
            rows: 0,
            batches: 0,
            unknown_batches: 0,
            in_doubt: Vec::new(),
            cannot_continue: false,
            hosts: None,
            size: BatchSize::new(rows_max, args.batch_time.unwrap_or(DEFAULT_BATCH_TIME)),
            window_rows: has_many_rows.then_some(WINDOW_BATCHES * u64::from(rows_max)),
            window_end: None,
            next_write_at: Instant::now(),
            lag_mark: None,
            last_notice: String::new(),
        }
    }

    /// Runs until the job is complete, or the time of `--for` is over.
    pub(super) async fn run(&mut self, mut progress: Progress) -> Result<(), Failure> {
        let time_limit = self.args.time_limit;
        let mut time_is_over = pin!(async {
            match time_limit {
                Some(limit) => sleep(limit).await,
                None => pending().await,
            }
        });
        let mut signal = pin!(stopped());
        let mut retries = Retries::new(FAILOVER_TIMEOUT, self.args.retries);
        let (mut delay, mut last_result) = (Duration::ZERO, Ok(()));
        let mut outage = None;
        while self.position.range.is_some() {
            let prepared = tokio::select! {
                biased;
                failure = &mut signal => return Err(failure),
                // A run that ends during an outage has not succeeded.
                () = &mut time_is_over => return last_result,
                prepared = self.prepare(delay, &progress) => prepared,
            };
            let result = match prepared {
                Ok(keys) if keys.is_empty() => Ok(()),
                Ok(keys) => self.write(keys, signal.as_mut(), &mut progress).await,
                Err(error) => Err(error),
            };
            (delay, last_result) = (Duration::ZERO, Ok(()));
            match result {
                Ok(()) => {
                    retries.reset();
                    outage = None;
                }
                Err(error) if !self.in_doubt.is_empty() => return Err(error.failure),
                Err(error) if error.is_too_large() && self.size.shrink() => {}
                Err(error) if error.is_query_timeout() && self.shrink_window() => {}
                Err(error) => {
                    let failure = if error.violates_foreign_key() {
                        leaves::advise(&self.queries, error.failure)
                    } else {
                        error.failure
                    };
                    delay = retries.delay_after(&failure).ok_or_else(|| failure.clone())?;
                    // Each host words the same outage differently, so only its kind is compared.
                    if outage.replace(failure.exit) != Some(failure.exit) {
                        self.notify(&progress, format!("retrying after: {}", failure.message));
                    }
                    self.connection.fail_over();
                    last_result = Err(failure);
                }
            }
        }
        Ok(())
    }

    /// Returns the keys of the next batch once it may be written. There may be none yet.
    async fn prepare(
        &mut self,
        delay: Duration,
        progress: &Progress,
    ) -> Result<Vec<Key>, RequestError> {
        if !delay.is_zero() {
            sleep(delay).await;
        }
        let mut keys = self.search().await?;
        if keys.is_empty() {
            return Ok(keys);
        }
        if let Some(rows_left) = self.position.rows_left {
            if rows_left == 0 {
                self.cannot_continue = true;
                let message = "more rows match than the plan has counted, so the job has stopped. \
                               Check whether those should change too, and if so start a new job";
                return Err(Failure::new(Exit::Refused, message).into());
            }
            keys.truncate(usize::try_from(rows_left).unwrap_or(usize::MAX));
        }
        sleep_until(self.next_write_at.into()).await;
        if let Some((index, written_at)) = self.lag_mark
            && written_at.elapsed() >= self.args.max_lag.unwrap_or(DEFAULT_LAG_MAX)
        {
            while let Some(id) = Box::pin(self.connection.lagging_member(index)).await {
                self.notify(progress, format!("waiting for node {id} to catch up (--max-lag)"));
                sleep(LAG_POLL_INTERVAL).await;
            }
            self.lag_mark = None;
        }
        Ok(keys)
    }

    /// Finds the next matching keys in the current window, or else moves past that window.
    async fn search(&mut self) -> Result<Vec<Key>, RequestError> {
        let Some(range) = self.position.range.clone() else { return Ok(Vec::new()) };
        if let (Some(rows), None) = (self.window_rows, &self.window_end) {
            let limit = format!("1 OFFSET {rows}");
            let sql = self.queries.select_keys(&within(&self.queries, &range), "", &limit);
            self.window_end = Some(self.read_keys(&sql).await?.pop().unwrap_or(range.end.clone()));
        }
        let window = KeyRange { end: self.window_end.clone().unwrap_or(range.end), ..range };
        let bounds = within(&self.queries, &window);
        let matches = match self.window_end {
            Some(_) => self.queries.matches_in(&bounds),
            None => self.queries.matches(),
        };
        let condition = format!("{bounds} AND {matches}");
        let sql = self.queries.select_keys(&condition, "", &self.size.rows.to_string());
        let keys = self.read_keys(&sql).await?;
        if keys.is_empty() {
            self.window_end = None;
            self.position.advance(window.end);
        }
        self.connection.level = Level::Linearizable;
        Ok(keys)
    }

    /// Runs a query for keys. If the schema has changed, checks the statement again.
    async fn read_keys(&mut self, sql: &str) -> Result<Vec<Key>, RequestError> {
        // One list is much cheaper to send and to read than a row for each key.
        let has_row_ids = self.queries.key.index.is_none();
        let sql = if has_row_ids { key::list_row_ids(sql) } else { sql.to_owned() };
        let [rows, version] = self.connection.read([&sql, SCHEMA_VERSION], QUERY_TIMEOUT).await?;
        if integer(&version)? != self.queries.schema_version {
            let queries = Box::pin(plan::analyze(
                self.context,
                &mut self.connection,
                self.args,
                &self.queries.sql,
            ))
            .await?;
            let adopted = if queries.key == self.queries.key {
                Box::pin(plan::adopt_schema(&self.connection, &queries, &mut self.position)).await
            } else {
                Err(plan::lost_position(&queries.statement.table, "the primary key has changed"))
            };
            if let Err(failure) = adopted {
                self.cannot_continue = failure.exit == Exit::Refused;
                return Err(failure.into());
            }
            self.queries = queries;
        }
        if has_row_ids {
            return Ok(Key::from_row_ids(&rows).ok_or_else(unexpected_response)?);
        }
        Ok(plan::keys(rows)?)
    }

    /// Searches fewer rows at a time after a timeout. Returns `false` if that is impossible.
    fn shrink_window(&mut self) -> bool {
        let rows = self.window_rows.unwrap_or(DEFAULT_ROWS_MAX.into());
        (self.window_rows, self.window_end) = (Some(rows / 10), None);
        rows > 0
    }

    /// Writes a batch. The first signal waits for its outcome, and a second one abandons it.
    async fn write(
        &mut self,
        keys: Vec<Key>,
        signal: Pin<&mut impl Future<Output = Failure>>,
        progress: &mut Progress,
    ) -> Result<(), RequestError> {
        let (rows_before, mut interruption) = (self.rows, None);
        let abandoned = async {
            interruption = Some(signal.await);
            progress.say_above("stopping after this batch (Ctrl-C again stops waiting)");
            stopped().await;
        };
        let result = tokio::select! {
            result = self.commit(&keys) => result,
            () = abandoned => Err(Failure::new(Exit::OutcomeUnknown, "interrupted during a batch").into()),
        };
        progress.add(self.rows - rows_before);
        if result.as_ref().is_err_and(|error| error.failure.exit == Exit::OutcomeUnknown) {
            self.unknown_batches += 1;
            self.connection.level = Level::Strong;
            if !self.is_repeatable() {
                self.in_doubt = keys;
                return result;
            }
            self.position.count_changed(keys.len() as u64);
        }
        interruption.map_or(result, |failure| Err(failure.into()))
    }

    async fn commit(&mut self, keys: &[Key]) -> Result<(), RequestError> {
        let (statement, key_bytes) = self.queries.write(&self.position.job_id(), keys);
        let written = self.connection.write(statement).await?;
        let cost = BatchCost { rows: keys.len() as u64, key_bytes, run_time: written.run_time };
        let now = Instant::now();
        self.next_write_at = now + self.args.pause.unwrap_or(cost.pause());
        self.lag_mark.get_or_insert((written.index, now));
        if written.rows == 0 {
            // Either the rows no longer match, or the write has met another schema. In the second
            // case the position stays, and the next search deals with the change.
            let [version] = self.connection.read([SCHEMA_VERSION], QUERY_TIMEOUT).await?;
            if integer(&version)? != self.queries.schema_version {
                return Ok(());
            }
        } else {
            self.rows += written.rows;
            self.batches += 1;
            self.position.count_changed(written.rows);
            if !self.queries.key.is_stable && written.index > 0 {
                self.position.valid_at_index = Some(written.index);
            }
            self.position.batches += 1;
            self.position.first_write = self.position.first_write.or(written.id);
        }
        self.size = self.size.after(cost);
        if let Some(last) = keys.last() {
            self.position.advance(last.clone());
        }
        Ok(())
    }

    /// Whether a batch may run twice.
    pub(super) fn is_repeatable(&self) -> bool {
        self.args.repeatable || self.queries.statement.is_delete()
    }

    /// Says why the job waits, unless that is unchanged.
    fn notify(&mut self, progress: &Progress, notice: String) {
        if notice != self.last_notice && !self.context.global.quiet {
            progress.say_above(&notice);
        }
        self.last_notice = notice;
    }
}
