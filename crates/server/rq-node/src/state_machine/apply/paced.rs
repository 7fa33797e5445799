//! Makes entries take simulated time on an applier without a thread.

use std::{sync::Mutex, time::Duration};

use rq_sqlite::CancelFlag;
use rq_sync::lock;
use tokio::time::{Instant, sleep};

use super::{
    job::Job,
    respond_to_client,
    worker::{FaultPolicy, Worker},
};
use crate::{
    state_machine::parking::{Admission, Obstacle},
    testing::simulator::pace::Pace,
};

/// The time between two checks for an interrupt. The last such interval is the commit.
const STEP: Duration = Duration::from_millis(20);

fn pace(worker: &Worker) -> Option<Pace> {
    *lock(&worker.parking.environment.world.as_ref()?.pace)
}

pub(super) fn is_slow(worker: &Mutex<Option<Worker>>) -> bool {
    lock(worker).as_ref().and_then(pace).is_some()
}

pub(super) async fn apply(worker: &Mutex<Option<Worker>>, jobs: Vec<Job>) -> Result<(), String> {
    for mut job in jobs {
        let is_interrupted = spend_time(worker, &mut job).await == Some(true);
        let mut worker = lock(worker);
        let worker = worker.as_mut().filter(|worker| !worker.health.is_stopping());
        let Some(worker) = worker else { return Ok(()) };
        if is_interrupted {
            worker.park(job, std::iter::empty(), Obstacle::Cancelled);
        } else {
            worker.apply(vec![job], FaultPolicy::Report, &mut respond_to_client)?;
        }
    }
    Ok(())
}

/// Shows a job as running for as long as the machine needs. Returns whether it was interrupted.
async fn spend_time(worker: &Mutex<Option<Worker>>, job: &mut Job) -> Option<bool> {
    let interrupt = {
        let mut worker = lock(worker);
        let worker = worker.as_mut()?;
        let runs = pace(worker)?.applies_to(&job.entry())
            && !worker.is_parked()
            && Some(job.id.index) > worker.skips_up_to
            && matches!(worker.admit(job), Admission::Run);
        runs.then(|| worker.begin_applying(job))?
    };
    let start = Instant::now();
    let duration = || {
        let worker = lock(worker);
        let worker = worker.as_ref().filter(|worker| !worker.health.is_stopping())?;
        Some(pace(worker)?.duration)
    };
    while start.elapsed() < duration()? {
        if interrupt.as_ref().is_some_and(CancelFlag::is_cancelled) {
            return Some(true);
        }
        sleep(STEP).await;
    }
    Some(false)
}
