//! Pauses the applier while a diverged database is repaired; see `consistency::repair`.

use std::{
    sync::{
        atomic::Ordering,
        mpsc::{self, RecvTimeoutError},
    },
    time::Duration,
};

use rq_sqlite::Arrival;
use rq_sync::lock;
use tokio::sync::oneshot;

use super::{
    Applier, Driver, Message,
    worker::{FaultPolicy, Worker},
};

const STOPPED: &str = "the applier has stopped";
/// How often a paused applier checks whether the node is stopping.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The repaired database, and a channel to report whether it was installed.
pub(super) type RepairedDatabase = (Arrival, oneshot::Sender<Result<(), String>>);

/// A guard that pauses the applier until dropped.
pub(crate) struct Pause<'a> {
    end: mpsc::Sender<RepairedDatabase>,
    driver: &'a Driver,
}

impl Applier {
    /// Applies the queued entries, then pauses. As after a local fault, openraft does not wait for the applier
    /// meanwhile. An applier without a thread can pause only while it is parked.
    pub(crate) async fn pause(&self) -> Result<Pause<'_>, String> {
        let (end, repair_results) = mpsc::channel();
        let pause = Pause { end, driver: &self.driver };
        match &self.driver {
            Driver::Inline(worker) if lock(worker).as_ref().is_some_and(Worker::is_parked) => {}
            Driver::Inline(_) => return Err(STOPPED.to_owned()),
            Driver::Thread(threaded) => {
                let (begin, begun) = oneshot::channel();
                threaded.is_paused.store(true, Ordering::SeqCst);
                threaded.send(Message::Pause(begin, repair_results)).ok_or(STOPPED)?;
                begun.await.map_err(|_| STOPPED)?;
            }
        }
        Ok(pause)
    }
}

impl Pause<'_> {
    /// Replaces the database, and resumes after the last entry in the new one.
    pub(crate) async fn replace(self, arrival: Arrival) -> Result<(), String> {
        let (done, replaced) = oneshot::channel();
        match self.driver {
            Driver::Inline(worker) => {
                lock(worker).as_mut().ok_or(STOPPED)?.repair((arrival, done), FaultPolicy::Report);
            }
            Driver::Thread(_) => self.end.send((arrival, done)).map_err(|_| STOPPED)?,
        }
        replaced.await.map_err(|_| STOPPED)?
    }
}

impl Drop for Pause<'_> {
    fn drop(&mut self) {
        if let Driver::Thread(threaded) = self.driver {
            threaded.is_paused.store(false, Ordering::SeqCst);
        }
    }
}

impl Worker {
    /// Waits for the end of a pause.
    pub(super) fn pause(&mut self, repair_results: &mpsc::Receiver<RepairedDatabase>) {
        loop {
            match repair_results.recv_timeout(POLL_INTERVAL) {
                Ok(repaired) => return self.repair(repaired, FaultPolicy::Retry),
                Err(RecvTimeoutError::Timeout) if !self.health.is_stopping() => {}
                Err(_) => return,
            }
        }
    }

    fn repair(&mut self, (arrival, done): RepairedDatabase, faults: FaultPolicy) {
        let index = arrival.state.applied.unwrap_or_default().index;
        if index < self.progress.applied().index {
            return drop(
                done.send(Err("the received database is older than this node's".to_owned())),
            );
        }
        let replaced = self.replace_file(&arrival, faults, &mut || {}).map(drop);
        match &replaced {
            Ok(()) => {
                self.skips_up_to = Some(index);
                self.incoming_loads.forget_before(index);
                self.changes.replaced(index);
                // A copy during an upgrade of SQLite replaces a database that was right.
                if !self.health.awaits_copy() {
                    self.history.discard();
                }
                self.history.commit(index);
            }
            Err(reason) => self.health.set_stopped(reason.clone()),
        }
        drop(done.send(replaced));
        self.resume(faults);
    }
}
