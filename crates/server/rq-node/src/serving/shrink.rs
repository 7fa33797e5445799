//! Runs a shrink on the leader, one call of its client at a time; see [`Shrinker`].
//!
//! The job is only a cache of what the scan has found. Any call may be repeated, and a new leader
//! simply scans again. Clients that shrink at the same time share one job.

use std::{sync::Arc, time::Duration};

use futures_util::future::join_all;
use rq_api::error::Code;
use rq_security::Credentials;
use rq_sql::Outcome;
use rq_sqlite::{Maintenance, PageReadError, ShrinkAction, ShrinkError, ShrinkStep, Shrinker};
use rq_storage::Execution;
use tokio::{
    sync::{Mutex, OwnedMutexGuard},
    time::{Instant, sleep},
};

use crate::{
    Error,
    base::command::Work,
    replication::rpc::{
        message::{RpcRequest, RpcResponse},
        shrink::{FileQuery, FileReport, ShrinkCall, ShrinkPhase, ShrinkProgress},
    },
    serving::{
        read::ROUND_TIMEOUT,
        transaction::Transactions,
        write::{damage, disk_admission::SpaceUse},
    },
};

/// How long a call scans before it responds.
const SCAN_TIME: Duration = Duration::from_millis(200);
/// The size of a step for which the first scan reads, in each of its transactions.
const SCAN_PAGES: u32 = 512;
/// A job that no client has continued for this long is forgotten.
const ABANDONED_AFTER: Duration = Duration::from_secs(3600);
/// A member that does not respond in this time counts as not running.
const MEMBER_TIMEOUT: Duration = Duration::from_secs(3);
/// How often a job checks whether a member reports damage. A member that does not respond delays the
/// check, so the next one also waits for [`DAMAGE_CHECK_PAUSE_FACTOR`] times as long as this one took.
const DAMAGE_CHECK_INTERVAL: Duration = Duration::from_secs(1);
const DAMAGE_CHECK_PAUSE_FACTOR: u32 = 10;
/// A plan names a member whose file exceeds the database by at least this much.
const EXCESS_BYTES_MIN: u64 = 1 << 20;
/// After a step that has truncated this much, the members get [`TRUNCATION_WAIT`] to truncate their
/// files. Otherwise one checkpoint would free gigabytes, and writes would wait for the file system.
const LARGE_TRUNCATION_BYTES: u64 = 32 << 20;
const TRUNCATION_WAIT: Duration = Duration::from_secs(1);
const TRUNCATION_POLL_INTERVAL: Duration = Duration::from_millis(25);

/// The shrink that this node runs as the leader, if any.
pub(crate) struct Shrinks {
    transactions: Arc<Transactions>,
    job: Arc<Mutex<Option<Job>>>,
}

struct Job {
    shrinker: Shrinker,
    term: u64,
    last_call: Instant,
    /// What the shrinker has last asked for, until that is done.
    action: ShrinkAction,
    /// The index and the time of a step, until all running members have applied that step.
    lag_mark: Option<(u64, Instant)>,
    /// The members that reported damage at the last check, and when the next check is due.
    damaged: Vec<String>,
    next_damage_check: Instant,
}

/// A job in use by one call. The job is always present.
type LockedJob = OwnedMutexGuard<Option<Job>>;

fn job_of(locked: &mut LockedJob) -> &mut Job {
    locked.as_mut().expect("a call begins by creating the job")
}

impl Shrinks {
    pub(crate) fn new(transactions: Arc<Transactions>) -> Self {
        Self { transactions, job: Arc::default() }
    }

    /// Frees the memory of a job that no client will continue.
    pub(crate) fn forget_abandoned(&self) {
        if let Ok(mut job) = self.job.try_lock() {
            let term = self.transactions.replication.consensus.term();
            job.take_if(|job| job.term != term || job.last_call.elapsed() > ABANDONED_AFTER);
        }
    }

    /// Continues the job by some scanning and at most one step. Dropping the future is safe.
    pub(crate) async fn run(
        &self,
        call: ShrinkCall,
        credentials: Option<Credentials>,
    ) -> Result<ShrinkProgress, Error> {
        let Transactions { writes, reads, state, replication, .. } = &*self.transactions;
        if call.is_dry_run {
            reads.sync(ROUND_TIMEOUT).await?;
            let damaged = writes.damaged_members().await;
            check_damage(&damaged, call)?;
            return Ok(ShrinkProgress { damaged, ..self.estimate().await? });
        }
        writes.admit_as(|| SpaceUse::Frees)?;
        let mut locked = Arc::clone(&self.job).lock_owned().await;
        let term = replication.consensus.term();
        if call.restarts || locked.as_ref().is_none_or(|job| job.term != term) {
            // A new leader must first apply the steps of the old one.
            reads.sync(ROUND_TIMEOUT).await?;
            *locked = Some(Job {
                shrinker: Shrinker::new(&state.engine.readers),
                term,
                last_call: Instant::now(),
                action: ShrinkAction::Continue,
                lag_mark: None,
                damaged: Vec::new(),
                next_damage_check: Instant::now(),
            });
        }

        let job = job_of(&mut locked);
        let now = Instant::now();
        job.last_call = now;
        if now >= job.next_damage_check {
            job.damaged = writes.damaged_members().await;
            let pause = DAMAGE_CHECK_INTERVAL.max(now.elapsed() * DAMAGE_CHECK_PAUSE_FACTOR);
            job.next_damage_check = now + pause;
        }
        check_damage(&job.damaged, call)?;
        let damaged = job.damaged.clone();

        let mut progress = self.advance(locked, call, credentials).await?;
        (progress.database_bytes, progress.free_bytes) = self.size().await?;
        Ok(ShrinkProgress { damaged, ..progress })
    }

    async fn estimate(&self) -> Result<ShrinkProgress, Error> {
        let readers = self.transactions.state.engine.readers.clone();
        let estimate = self.blocking(move || Shrinker::estimate(&readers)).await?;
        let mut progress = ShrinkProgress {
            database_bytes: estimate.total,
            free_bytes: estimate.free,
            ..in_phase(ShrinkPhase::Done)
        };
        if estimate.is_worthwhile {
            progress.set_phase(ShrinkPhase::Planned);
            progress.moved_bytes = estimate.moved;
        } else {
            // The steps of an earlier job may be done, while a member still has its large file.
            let reports = self.file_reports(false).await;
            let is_large =
                |report: &FileReport| report.file_bytes >= estimate.total + EXCESS_BYTES_MIN;
            progress.stalled = names(&reports, |report| is_large(report) && report.is_stalled);
            progress.waiting_for = names(&reports, |report| is_large(report) && !report.is_stalled);
            if !progress.waiting_for.is_empty() {
                progress.set_phase(ShrinkPhase::Planned);
            }
        }
        Ok(progress)
    }

    async fn advance(
        &self,
        mut locked: LockedJob,
        call: ShrinkCall,
        credentials: Option<Credentials>,
    ) -> Result<ShrinkProgress, Error> {
        let job = job_of(&mut locked);
        if let Some((index, time)) = job.lag_mark
            && time.elapsed() >= Duration::from_millis(call.lag_ms_max)
        {
            // A member that cannot apply writes must not stop the job that returns the others' space.
            let lags = |report: &FileReport| report.applied_index < index && !report.is_stalled;
            let waiting_for = names(&self.file_reports(false).await, lags);
            if !waiting_for.is_empty() {
                return Ok(ShrinkProgress { waiting_for, ..in_phase(ShrinkPhase::Lagging) });
            }
            job.lag_mark = None;
        }

        // Under the write lock, no path is outdated before its step is applied.
        let mut write_lock = None;
        if job.action == ShrinkAction::Continue && job.shrinker.wants_write_lock() {
            write_lock = match self.transactions.hold_lock(credentials.as_ref()).await {
                Ok(held) => Some(held),
                // Transactions have kept the lock for too long, so the client must call again.
                Err(Error::Request(..)) => return Err(Error::EnqueueTimeout),
                Err(error) => return Err(error),
            };
        }
        let scan_end = Instant::now() + SCAN_TIME;
        while job_of(&mut locked).action == ShrinkAction::Continue {
            locked = self.blocking(move || scan(locked, call.pages_max)).await?;
            let wants_lock = job_of(&mut locked).shrinker.wants_write_lock();
            if write_lock.is_some() || wants_lock || Instant::now() >= scan_end {
                break;
            }
        }

        let job = job_of(&mut locked);
        match job.action.clone() {
            ShrinkAction::Continue => Ok(match job.shrinker.scanned_bytes() {
                Some(scanned_bytes) => {
                    ShrinkProgress { scanned_bytes, ..in_phase(ShrinkPhase::Scanning) }
                }
                None => in_phase(ShrinkPhase::Moving),
            }),
            ShrinkAction::Commit(step) => {
                let (bytes_before, _) = self.size().await?;
                let progress = self.commit(&mut locked, step, write_lock.is_some()).await?;
                drop(write_lock);
                if self.size().await?.0 + LARGE_TRUNCATION_BYTES <= bytes_before {
                    self.wait_briefly_for_files().await;
                }
                Ok(progress)
            }
            ShrinkAction::Finish { leaked_page } => {
                drop(write_lock);
                let progress = self.check_files(job).await;
                if progress.phase() == ShrinkPhase::Done {
                    *locked = None;
                }
                Ok(ShrinkProgress { leaked_page, ..progress })
            }
        }
    }

    /// Commits the job's step. After an error of the cluster, the next call proposes it again.
    async fn commit(
        &self,
        locked: &mut LockedJob,
        step: ShrinkStep,
        holds_lock: bool,
    ) -> Result<ShrinkProgress, Error> {
        let Transactions { writes, state, .. } = &*self.transactions;
        let (bytes, maintenance) = (size_of_val(&step.links[..]), Maintenance::Shrink(step));
        let proposed = if holds_lock {
            writes.batcher.propose_locked(Work::Maintenance(maintenance), bytes).await?
        } else {
            writes.batcher.maintain(maintenance, None, None).await?
        };
        let result = proposed.outcome.results.first();
        let refusal = match result.map(|result| (&result.outcome, result.elapsed)) {
            Some((Outcome::Done { rows_affected: Some(moved_pages), .. }, elapsed)) => {
                let job = job_of(locked);
                job.action = ShrinkAction::Continue;
                job.lag_mark.get_or_insert((proposed.index, Instant::now()));
                return Ok(ShrinkProgress {
                    moved_pages: *moved_pages,
                    moved_bytes: moved_pages * state.engine.wal.page_bytes(),
                    step_micros: u64::try_from(elapsed.as_micros()).ok(),
                    ..in_phase(ShrinkPhase::Moving)
                });
            }
            Some((Outcome::Error(error), _)) => error.message.clone(),
            // The entry was skipped.
            _ => proposed.outcome.error.map(|error| error.message).unwrap_or_default(),
        };
        **locked = None;
        Err(Error::Refused(Code::InvalidRequest, refusal))
    }

    /// Checks whether all running members have applied the steps and truncated their files.
    async fn check_files(&self, job: &mut Job) -> ShrinkProgress {
        // Later writes of applications must not keep a member from ever counting as caught up.
        let applied = self.transactions.state.progress.applied().index;
        let (index, _) = *job.lag_mark.get_or_insert((applied, Instant::now()));
        let reports = self.file_reports(true).await;
        let is_large = |report: &FileReport| report.applied_index < index || !report.is_truncated;
        let waiting_for = names(&reports, |report| is_large(report) && !report.is_stalled);
        if !waiting_for.is_empty() {
            return ShrinkProgress { waiting_for, ..in_phase(ShrinkPhase::Truncating) };
        }
        let stalled = names(&reports, is_large);
        let missing = reports.into_iter().filter(|(_, report)| report.is_none());
        let unreachable = missing.map(|(name, _)| name).collect();
        ShrinkProgress { stalled, unreachable, ..in_phase(ShrinkPhase::Done) }
    }

    async fn wait_briefly_for_files(&self) {
        let index = self.transactions.state.progress.applied().index;
        let is_large = |report: &FileReport| {
            !report.is_stalled && (report.applied_index < index || !report.is_truncated)
        };
        let truncated = async {
            while !names(&self.file_reports(true).await, is_large).is_empty() {
                sleep(TRUNCATION_POLL_INTERVAL).await;
            }
        };
        // A backup or a long read can postpone the truncation for any time.
        drop(tokio::time::timeout(TRUNCATION_WAIT, truncated).await);
    }

    /// The node ID of each member, and its report if it responds.
    async fn file_reports(&self, truncates: bool) -> Vec<(String, Option<FileReport>)> {
        let Transactions { base, replication, .. } = &*self.transactions;
        let timeout = MEMBER_TIMEOUT + replication.consensus.round_trips(4);
        let requests = replication.consensus.members().into_iter().map(|member| async move {
            if member.raft_id == base.identity.raft_id {
                return (member.peer.name, Some(self.file_report(truncates).await));
            }
            let address = base.identity.address(member.raft_id, &member.peer.raft_addr);
            let request = RpcRequest::File(FileQuery { to: member.raft_id, truncates });
            match replication.client.call(&address, request, None, timeout).await {
                Ok(RpcResponse::File(report)) => (member.peer.name, Some(report)),
                _ => (member.peer.name, None),
            }
        });
        join_all(requests).await
    }

    /// Reports on this node's file, and has it truncated soon if `truncates` is set.
    pub(crate) async fn file_report(&self, truncates: bool) -> FileReport {
        let state = &self.transactions.state;
        // Read first, so that the size of the database is at least as new.
        let applied_index = state.progress.applied().index;
        let engine = Arc::clone(&state.engine);
        let is_truncated =
            truncates && self.blocking(move || Ok(engine.request_truncation())).await == Ok(true);
        let apply_state = self.transactions.replication.apply_state(&state.health);
        let is_stalled = apply_state.obstacle().is_some();
        let file_bytes = state.engine.database_file_bytes();
        FileReport { applied_index, is_truncated, is_stalled, file_bytes }
    }

    /// The size of the database and of its free pages.
    async fn size(&self) -> Result<(u64, u64), Error> {
        let readers = self.transactions.state.engine.readers.clone();
        let size = self.blocking(move || Ok(readers.size()?)).await?;
        Ok((size.total, size.total - size.used))
    }

    /// Runs work that reads the database file.
    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, ShrinkError> + Send + 'static,
    ) -> Result<T, Error> {
        let result = match self.transactions.base.environment.execution {
            Execution::Inline => work(),
            Execution::Threads => {
                tokio::task::spawn_blocking(work).await.map_err(|_| Error::ShuttingDown)?
            }
        };
        result.map_err(|error| match error {
            // The database is being replaced. The client repeats the call, which begins a new scan.
            ShrinkError::Read(PageReadError::Interrupted) => Error::NotReady,
            ShrinkError::Read(_) | ShrinkError::Refused(_) => {
                Error::Refused(Code::InvalidRequest, error.to_string())
            }
        })
    }
}

/// Refuses the call if these members report damage. Even a forced job refuses a damaged structure,
/// which its scan finds.
fn check_damage(damaged: &[String], call: ShrinkCall) -> Result<(), Error> {
    match damaged.first() {
        Some(node) if !call.ignores_damage => {
            Err(Error::Refused(Code::InvalidRequest, damage::refusal_to_compact("shrinking", node)))
        }
        _ => Ok(()),
    }
}

/// Runs one transaction of the shrinker. The job stays locked even if the caller stops waiting.
fn scan(mut locked: LockedJob, pages_max: u32) -> Result<LockedJob, ShrinkError> {
    let job = job_of(&mut locked);
    let pages = if job.shrinker.scanned_bytes().is_some() { SCAN_PAGES } else { pages_max };
    job.action = job.shrinker.advance(pages)?;
    if matches!(job.action, ShrinkAction::Finish { .. }) {
        // From now on, the members must reach the last step, not an earlier one.
        job.lag_mark = None;
    }
    Ok(locked)
}

fn in_phase(phase: ShrinkPhase) -> ShrinkProgress {
    ShrinkProgress { phase: phase.into(), ..ShrinkProgress::default() }
}

/// The node IDs of the members whose reports meet a condition.
fn names(
    reports: &[(String, Option<FileReport>)],
    condition: impl Fn(&FileReport) -> bool,
) -> Vec<String> {
    let chosen = reports.iter().filter(|(_, report)| report.as_ref().is_some_and(&condition));
    chosen.map(|(name, _)| name.clone()).collect()
}
