//! Sends the requests of a shrink at the chosen pace.
//!
//! No request changes a row, so each can be abandoned or repeated at any moment.

use std::{
    future::pending,
    time::{Duration, Instant},
};

use rq_api::{
    paths,
    shrink::{Phase, ShrinkRequest, ShrinkResponse},
};
use rq_client::{Client, Effect, Error, Request};
use rq_command::batch_size::{BatchCost, BatchSize};
use rq_command::{Context, survey::wait_for_long_write};
use rq_terminal::{
    failure::{Exit, Failure},
    interruption::stopped,
    progress::Progress,
    terminal::warn,
};
use rq_text::duration::GoDuration;
use tokio::time::sleep;

use crate::{
    cli::Shrink,
    commands::paced::{
        connection::{Connection, unexpected_response},
        pace::{DEFAULT_LAG_MAX, FAILOVER_TIMEOUT, Retries},
    },
};

/// The default of `--batch-time`. It is shorter than that of `batch`, because a step writes many
/// pages in its time, and other writes also wait for the checkpoints of those.
const DEFAULT_STEP_TIME: Duration = Duration::from_millis(15);
/// How often the job checks a member for which it waits.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A shorter wait for the truncation of the files is not worth a message.
const QUIET_WAIT: Duration = Duration::from_secs(2);
/// How long the job waits for the truncation of the files, unless `--timeout` is given.
const TRUNCATION_TIMEOUT: Duration = Duration::from_secs(600);

/// One run of a shrink.
pub(super) struct Job<'a> {
    pub(super) context: &'a Context,
    args: &'a Shrink,
    pub(super) connection: Connection,
    /// The estimate before the job.
    pub(super) plan: ShrinkResponse,
    /// The last response.
    pub(super) last: ShrinkResponse,
    pub(super) moved_bytes: u64,
    pub(super) steps: u64,
    size: BatchSize,
    /// The progress bar, and whether it is that of the scan.
    bar: Option<(Progress, bool)>,
    truncating_since: Option<Instant>,
    last_notice: String,
}

impl<'a> Job<'a> {
    pub(super) fn new(
        context: &'a Context,
        args: &'a Shrink,
        connection: Connection,
        plan: ShrinkResponse,
    ) -> Self {
        let pages_max = args.max_pages.unwrap_or(ShrinkRequest::default().max_pages);
        Self {
            context,
            args,
            connection,
            last: plan.clone(),
            plan,
            moved_bytes: 0,
            steps: 0,
            size: BatchSize::new(pages_max, args.batch_time.unwrap_or(DEFAULT_STEP_TIME)),
            bar: None,
            truncating_since: None,
            last_notice: String::new(),
        }
    }

    pub(super) fn is_complete(&self) -> bool {
        self.last.phase == Phase::Done
    }

    /// By how much the database is smaller than before the job.
    pub(super) fn returned_bytes(&self) -> u64 {
        self.plan.database_bytes.saturating_sub(self.last.database_bytes)
    }

    /// Runs until the job is complete, or the time of `--for` is over.
    pub(super) async fn run(&mut self) -> Result<(), Failure> {
        let time_limit = self.args.time_limit;
        let time_is_over = async {
            match time_limit {
                Some(limit) => sleep(limit).await,
                None => pending().await,
            }
        };
        let mut outage = None;
        let result = tokio::select! {
            biased;
            failure = stopped() => Some(Err(failure)),
            result = self.send_all(&mut outage) => Some(result),
            () = time_is_over => None,
        };
        self.bar = None;
        // A run that ends during an outage has not succeeded.
        result.unwrap_or_else(|| outage.map_or(Ok(()), Err))
    }

    /// Sends requests until the job is complete. `outage` holds the failure that is being retried.
    async fn send_all(&mut self, outage: &mut Option<Failure>) -> Result<(), Failure> {
        let lag_max = self.args.max_lag.unwrap_or(DEFAULT_LAG_MAX);
        let mut request = ShrinkRequest::default();
        request.restart = true;
        request.force = self.args.force;
        request.max_lag_ms = u64::try_from(lag_max.as_millis()).unwrap_or(u64::MAX);
        let mut retries = Retries::new(FAILOVER_TIMEOUT, self.args.retries);
        self.show_bar(true);
        while !self.is_complete() {
            request.max_pages = self.size.rows;
            let delay = match send(&self.connection.client, request).await {
                Ok(response) => {
                    retries.reset();
                    (request.restart, *outage) = (false, None);
                    self.record(response)?
                }
                Err(failure) => {
                    let time_limit = self.context.limits().total;
                    if Box::pin(wait_for_long_write(&self.connection.client, time_limit)).await? {
                        continue;
                    }
                    let delay = retries.delay_after(&failure).ok_or_else(|| failure.clone())?;
                    if outage.as_ref().is_none_or(|earlier| earlier.exit != failure.exit) {
                        self.notify(format!("retrying after: {}", failure.message));
                    }
                    self.connection.fail_over();
                    *outage = Some(failure);
                    delay
                }
            };
            if !delay.is_zero() {
                sleep(delay).await;
            }
        }
        Ok(())
    }

    /// Learns from a response, and returns the delay before the next request.
    fn record(&mut self, response: ShrinkResponse) -> Result<Duration, Failure> {
        let scanned = response.scanned_bytes.saturating_sub(self.last.scanned_bytes);
        if self.last.damaged.is_empty() {
            warn_about_damage(&response.damaged);
        }
        self.last = response;
        self.moved_bytes += self.last.moved_bytes;
        let is_scanning = self.last.phase == Phase::Scanning;
        let amount = if is_scanning { scanned } else { self.last.moved_bytes };
        self.show_bar(is_scanning).add(amount);

        let members = nodes(&self.last.waiting_for);
        match self.last.phase {
            Phase::Lagging => {
                self.notify(format!("waiting for {members} to catch up (--max-lag)"));
                Ok(POLL_INTERVAL)
            }
            Phase::Truncating => self.check_truncation(&members).map(|()| POLL_INTERVAL),
            _ => Ok(self.record_step()),
        }
    }

    /// Adapts the size of the steps to the last one, if there was one, and returns the pause after it.
    fn record_step(&mut self) -> Duration {
        let seconds = self.last.step_seconds.map(Duration::try_from_secs_f64);
        let Some(Ok(run_time)) = seconds else { return Duration::ZERO };
        let cost = BatchCost { rows: self.last.moved_pages, key_bytes: 0, run_time };
        self.steps += 1;
        // A step that has found few pages to move says nothing about the cost of a full one.
        if self.last.moved_pages > u64::from(self.size.rows / 2) {
            self.size = self.size.after(cost);
        }
        self.args.pause.unwrap_or(cost.pause())
    }

    /// Says why the job waits for the files of `members`, and fails if that takes too long.
    fn check_truncation(&mut self, members: &str) -> Result<(), Failure> {
        let waited = self.truncating_since.get_or_insert_with(Instant::now).elapsed();
        let timeout = self.context.timeout_or(None, TRUNCATION_TIMEOUT);
        if waited >= timeout {
            let message = format!(
                "the file is still not truncated on {members} after {}; that happens automatically \
                 once the node has caught up, and no backup, long read or other program uses the \
                 old pages",
                GoDuration::from(timeout)
            );
            return Err(Failure::new(Exit::TimedOut, message));
        }
        if waited >= QUIET_WAIT {
            self.notify(format!(
                "waiting for the truncation of the file on {members}; a backup, a long read or \
                 replication lag delays that"
            ));
        }
        Ok(())
    }

    /// The bar of the scan or of the moves. After a failover, the new leader scans again.
    fn show_bar(&mut self, is_scanning: bool) -> &mut Progress {
        self.bar.take_if(|(_, is_of_scan)| *is_of_scan != is_scanning);
        let (bar, _) = self.bar.get_or_insert_with(|| {
            let (name, bytes) = if is_scanning {
                ("checking", self.last.database_bytes.saturating_sub(self.last.free_bytes))
            } else {
                (
                    "moving",
                    self.plan.moved_bytes.saturating_sub(self.moved_bytes) + self.last.moved_bytes,
                )
            };
            (Progress::begin(name, Some(bytes), self.context.progress()), is_scanning)
        });
        bar
    }

    /// Says why the job waits, unless that is unchanged.
    fn notify(&mut self, notice: String) {
        if let Some((bar, _)) = &self.bar
            && notice != self.last_notice
            && !self.context.global.quiet
        {
            bar.say_above(&notice);
        }
        self.last_notice = notice;
    }
}

/// Sends one request.
pub(super) async fn send(client: &Client, body: ShrinkRequest) -> Result<ShrinkResponse, Failure> {
    let request = Request {
        content_type: Some("application/json".to_owned()),
        // A repeated request does no harm, so the client may try another host.
        effect: Effect::Read,
        ..Request::post(paths::SHRINK, serde_json::to_vec(&body).unwrap_or_default().into())
    };
    let response = client.send(request).await.map_err(failure)?;
    let bytes = response.accept().await.map_err(failure)?.bytes().await.map_err(failure)?;
    serde_json::from_slice(&bytes).map_err(|_| unexpected_response())
}

fn failure(error: Error) -> Failure {
    match error {
        Error::Refused { status: 404, .. } => Failure::new(
            Exit::Incompatible,
            "the server cannot shrink its database; rqctl status shows its version",
        ),
        Error::Refused { status: 409, message, .. } => Failure::new(Exit::Refused, message),
        Error::Unauthorized { .. } => {
            let Failure { exit, message } = error.into();
            Failure::new(exit, format!("{message}\nThis needs the permission execute"))
        }
        _ => error.into(),
    }
}

/// Warns that `--force` overrides the reports of these nodes, if there are any.
pub(super) fn warn_about_damage(damaged: &[String]) {
    if !damaged.is_empty() {
        warn(&format!(
            "the database is damaged on {}. When the shrink moves a damaged page, the archive takes \
             over its wrong values; to keep the right ones, first run: rqctl restore run ARCHIVE --to FILE",
            nodes(damaged)
        ));
    }
}

/// Names one or several nodes.
pub(super) fn nodes(ids: &[String]) -> String {
    format!("{} {}", if ids.len() == 1 { "node" } else { "nodes" }, ids.join(", "))
}
