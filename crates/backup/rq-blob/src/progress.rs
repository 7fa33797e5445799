//! Tells a job that is slow from one that is stalled.
//!
//! A job is stalled if work is due, and has not advanced for [`STALL_LIMIT`]. The job holds a
//! [`Step`] while work is due. Each operation on a store advances the step in whose scope it runs,
//! whenever data moves. Whoever asks for the verdict only reads a time, and so never waits for the
//! thread that hangs.
//!
//! The HTTP client does not report how much of a request has left. So a request counts as progress
//! for as long as its size needs at [`UPLOAD_RATE_MIN`].

use std::{
    sync::{Arc, LazyLock, Mutex, Weak},
    time::Duration,
};

use rq_sync::lock;
use tokio::time::Instant;

/// How long work that is due may go without progress.
pub const STALL_LIMIT: Duration = Duration::from_secs(60);

/// The slowest upload that is waited for, in bytes per second.
const UPLOAD_RATE_MIN: u64 = 8 << 10;

/// The longest time that a request of this size may take to leave.
pub(crate) fn sending_time(bytes: usize) -> Duration {
    Duration::from_secs(bytes as u64 / UPLOAD_RATE_MIN)
}

tokio::task_local! {
    static CURRENT_STEP: Step;
}

/// The step of all operations that belong to no job, such as those of a command.
static PROCESS_STEP: LazyLock<Step> = LazyLock::new(Step::new);

/// The progress of a job, which may have several steps at a time. Clones share their state.
#[derive(Clone, Debug, Default)]
pub struct JobProgress(Arc<Mutex<JobState>>);

#[derive(Debug, Default)]
struct JobState {
    steps: Vec<Weak<Mutex<StepState>>>,
    /// A step that never advances, held from a failed attempt until a successful one.
    failure: Option<Step>,
}

/// Work that is due until the last clone is dropped.
#[derive(Clone, Debug)]
pub struct Step(Arc<Mutex<StepState>>);

#[derive(Debug)]
struct StepState {
    last_progress: Instant,
    /// For each request in flight, the time until which it counts as progress.
    requests: Vec<Weak<Instant>>,
}

impl JobProgress {
    /// Records that work is due.
    pub fn begin(&self) -> Step {
        let step = Step::new();
        let steps = &mut lock(&self.0).steps;
        steps.retain(|other| other.strong_count() > 0);
        steps.push(Arc::downgrade(&step.0));
        step
    }

    /// Records whether the last attempt has failed. Work stays due between failed attempts.
    pub fn set_failing(&self, is_failing: bool) {
        let failure = &mut lock(&self.0).failure;
        if is_failing {
            failure.get_or_insert_with(Step::new);
        } else {
            *failure = None;
        }
    }

    /// For how many seconds the job has not advanced, if it is stalled. The progress of one step
    /// does not excuse another.
    pub fn stalled_seconds(&self) -> Option<u64> {
        let state = lock(&self.0);
        let running = state.steps.iter().filter_map(Weak::upgrade).map(Step);
        let longest = running.chain(state.failure.clone()).map(|step| step.idle_time()).max()?;
        (longest >= STALL_LIMIT).then_some(longest.as_secs())
    }
}

impl Step {
    fn new() -> Self {
        let state = StepState { last_progress: Instant::now(), requests: Vec::new() };
        Self(Arc::new(Mutex::new(state)))
    }

    /// The step in whose scope the caller runs.
    pub fn current() -> Self {
        CURRENT_STEP.try_with(Self::clone).unwrap_or_else(|_| PROCESS_STEP.clone())
    }

    /// Records progress.
    pub fn advance(&self) {
        lock(&self.0).last_progress = Instant::now();
    }

    /// Counts the next `duration` as progress, or the time until the next [`Self::advance`]. This
    /// is for local work that cannot report its progress, such as SQLite's integrity check.
    pub fn allow(&self, duration: Duration) {
        lock(&self.0).last_progress = Instant::now() + duration;
    }

    /// Awaits a request that sends this many bytes, and counts their [`sending_time`] as progress.
    /// `request` includes its retries, so they do not extend that time.
    pub(crate) async fn while_sending<T, E>(
        self,
        bytes: usize,
        request: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let deadline = Arc::new(Instant::now() + sending_time(bytes));
        {
            let requests = &mut lock(&self.0).requests;
            requests.retain(|other| other.strong_count() > 0);
            requests.push(Arc::downgrade(&deadline));
        }
        request.await.inspect(|_| self.advance())
    }

    /// Awaits `work`, whose operations on stores advance this step.
    pub fn scope<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        CURRENT_STEP.scope(self, work)
    }

    /// Like [`Self::scope`], for work that blocks.
    pub(crate) fn blocking_scope<T>(self, work: impl FnOnce() -> T) -> T {
        CURRENT_STEP.sync_scope(self, work)
    }

    /// The time since the last progress.
    pub(crate) fn idle_time(&self) -> Duration {
        let state = lock(&self.0);
        let deadlines = state.requests.iter().filter_map(Weak::upgrade).map(|deadline| *deadline);
        deadlines.fold(state.last_progress, Instant::max).elapsed()
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_work_that_is_due_and_does_not_advance_is_stalled() {
        let job = JobProgress::default();
        sleep(2 * STALL_LIMIT).await;
        assert_eq!(job.stalled_seconds(), None, "an idle job");

        let slow = job.begin();
        for _ in 0..3 {
            sleep(STALL_LIMIT / 2).await;
            slow.clone().scope(async { Step::current().advance() }).await;
        }
        assert_eq!(job.stalled_seconds(), None, "a slow job");

        let hung = job.begin();
        sleep(STALL_LIMIT).await;
        slow.advance();
        assert_eq!(job.stalled_seconds(), Some(60), "one of two steps hangs");

        drop(hung);
        slow.allow(2 * STALL_LIMIT);
        sleep(2 * STALL_LIMIT).await;
        assert_eq!(job.stalled_seconds(), None, "local work within its allowance");
        sleep(STALL_LIMIT).await;
        assert_eq!(job.stalled_seconds(), Some(60), "local work beyond its allowance");
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_counts_as_progress_for_as_long_as_its_size_needs() {
        const BYTES: usize = 800 << 10;
        let job = JobProgress::default();
        let step = job.begin();
        let hung = step.clone().while_sending(BYTES, std::future::pending::<Result<(), ()>>());
        let hung = tokio::spawn(hung);

        // A concurrent request that ends takes only its own time with it.
        step.clone().while_sending(100 * BYTES, async { Ok::<_, ()>(()) }).await.unwrap();
        sleep(Duration::from_secs(159)).await;
        assert_eq!(job.stalled_seconds(), None);
        sleep(Duration::from_secs(1)).await;
        assert_eq!(job.stalled_seconds(), Some(60));
        hung.abort();
    }

    #[tokio::test(start_paused = true)]
    async fn a_job_that_keeps_failing_is_stalled() {
        let job = JobProgress::default();
        for _ in 0..2 {
            job.set_failing(true);
            assert_eq!(job.stalled_seconds(), None);
            sleep(STALL_LIMIT / 2).await;
        }
        assert_eq!(job.stalled_seconds(), Some(60));

        job.set_failing(false);
        assert_eq!(job.stalled_seconds(), None);
    }
}
