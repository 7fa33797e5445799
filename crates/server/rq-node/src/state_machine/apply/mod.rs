//! The applier: owns the only writer connection, and applies committed entries to the database.
//!
//! # The walk of a committed entry
//! 1. openraft's task calls `raft::state_machine::apply` with a run of committed entries.
//! 2. They become [`Job`]s, and go to the applier's thread in one message. The task waits for the results. So
//!    openraft's applied index runs ahead of the database only after a local fault (step 4) or a pause for a repair
//!    (`pause`).
//! 3. Each job is one SQLite transaction ([`rq_sqlite::Writer::apply`]). After its COMMIT the applied id
//!    is published and its outcome goes back to openraft's task, before the next job begins. The proposal's own
//!    task wakes the clients: an entry has dozens of them, and waking them from an async worker is an order of
//!    magnitude cheaper than from a thread of our own.
//! 4. A local fault (full disk, I/O error, out of memory) is not a result. The entry is rolled back, the
//!    fault is shown in status, and the same entry is retried until it works or the node stops. openraft does not wait
//!    for this, because it would neither store entries nor vote meanwhile: it is told that the run is done. The entries
//!    that follow are read from the log again when it is their turn ([`Applier::apply_later`]).
//! 5. On an entry that may fail on every node, the applier parks (`backlog`) until the members have decided.
//!
//! A received snapshot also replaces the database here, between two jobs ([`Applier::install`]): afterwards there is a
//! new writer, and the applied id has jumped. A database that is loaded (`replacement`) replaces it in the same
//! way, when its last entry is applied.
//!
//! # Invariants
//! - Entries are applied in the order of the log, each exactly once.
//! - Only the thread applies entries. While the thread is idle, a transaction may use the writer connection on its own
//!   async worker ([`Applier::try_with_writer`]).
//! - The checkpointer borrows the connection between two jobs, through
//!   [`Applier::with_writer`]. It waits for one job only, not for the rest of a run: the WAL would grow meanwhile.

pub(crate) mod attempts;
mod backlog;
mod check_entries;
pub(crate) mod commits;
pub(crate) mod durability;
mod full_disk;
pub(crate) mod incoming_loads;
mod install;
mod job;
#[cfg(test)]
mod paced;
pub(crate) mod pause;
mod stall;
pub(crate) mod unlogged;
mod worker;

use std::{
    sync::{
        Arc, Mutex, Weak,
        atomic::{AtomicBool, Ordering},
        mpsc,
    },
    thread::{self, JoinHandle},
    time::Duration,
};

use rq_sqlite::{Applied, Arrival, PageReadError, Readers, Replacer, StoredState, Tracker, Writer};
use rq_storage::Execution;
use rq_sync::lock;
use tokio::sync::{mpsc as tokio_mpsc, oneshot};

pub(crate) use self::job::{Content, DeferredEntries, Job, Respond};
use self::{
    attempts::Attempts,
    check_entries::CheckEntries,
    worker::{FaultPolicy, Worker},
};
use crate::{
    base::{environment::Clock, observe::metrics::Metrics, threads::join_within},
    state_machine::{
        apply::{commits::Commits, durability::Durability, incoming_loads::IncomingLoads},
        cdc::Changes,
        health::Health,
        history::History,
        parking::Parking,
    },
};

/// The stack of each thread that uses the writer: the applier's, and the workers of the node's runtime. The deepest
/// nesting of triggers and views needs more than the default of 2 MiB.
pub const STACK_BYTES: usize = 8 * 1024 * 1024;

/// Applies committed entries; see the module documentation.
pub(crate) struct Applier {
    driver: Driver,
    check_entries: Arc<CheckEntries>,
    attempts: Arc<Attempts>,
    replacer: Replacer,
}

enum Driver {
    Thread(ThreadedWorker),
    Inline(Box<Mutex<Option<Worker>>>),
}

/// A worker driven by the applier's thread.
struct ThreadedWorker {
    /// Owned by the thread, which holds the lock while it handles a message.
    worker: Weak<Mutex<Worker>>,
    queue: Mutex<Option<mpsc::Sender<Message>>>,
    /// A separate queue, so that borrowers do not wait for queued entries.
    borrowers: mpsc::Sender<Borrower>,
    thread: Mutex<Option<JoinHandle<()>>>,
    /// Set before a [`Message::Pause`] is sent, until the pause is over.
    is_paused: AtomicBool,
}

/// A task that borrows the writer connection between two jobs.
type Borrower = Box<dyn FnOnce(&mut Writer) + Send>;

enum Message {
    Apply(Vec<Job>, tokio_mpsc::UnboundedSender<ApplyEvent>),
    DeferredEntries(Arc<dyn DeferredEntries>),
    Pause(oneshot::Sender<()>, mpsc::Receiver<pause::RepairedDatabase>),
    /// See [`Applier::resume`].
    Resume,
    /// Wakes the thread for a borrower.
    Lend,
    Install(Box<Arrival>, oneshot::Sender<Result<StoredState, String>>),
    /// The last message of an orderly stop.
    Close,
}

/// An event that the applier's thread reports while it applies a batch of jobs.
enum ApplyEvent {
    /// A job is applied, and a client waits for its outcome.
    Applied(Respond, Applied),
    /// A job cannot be applied because of a local fault; it is being retried.
    Stalled,
    /// All jobs are applied, or the applier has failed.
    Finished(Result<(), String>),
}

/// The parts the applier is built from.
pub(crate) struct ApplierParts {
    pub(crate) writer: Writer,
    pub(crate) replacer: Replacer,
    pub(crate) health: Arc<Health>,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) durability: Arc<Durability>,
    pub(crate) incoming_loads: Arc<IncomingLoads>,
    pub(crate) changes: Arc<Changes>,
    pub(crate) history: Arc<History>,
    pub(crate) commits: Arc<Commits>,
    pub(crate) parking: Arc<Parking>,
}

impl Applier {
    /// Starts the applier.
    ///
    /// # Errors
    /// The thread could not be started.
    pub(crate) fn start(core: ApplierParts, execution: Execution) -> std::io::Result<Self> {
        let replacer = core.replacer.clone();
        let (borrowers, waiting) = mpsc::channel();
        let worker = Worker::new(core, waiting);
        let check_entries = Arc::clone(&worker.check_entries);
        let attempts = Arc::clone(&worker.attempts);
        let driver = match execution {
            Execution::Inline => Driver::Inline(Box::new(Mutex::new(Some(worker)))),
            Execution::Threads => Driver::Thread(ThreadedWorker::start(worker, borrowers)?),
        };
        Ok(Self { driver, check_entries, attempts, replacer })
    }

    /// Applies a run of entries. Returns when the last is applied, or when a local fault blocks one; at once if the
    /// applier is already `behind`. Clients still get their results after it has returned.
    ///
    /// # Errors
    /// The node must stop; the message says why.
    pub(crate) async fn apply(&self, jobs: Vec<Job>, behind: bool) -> Result<(), String> {
        let stopped = || "the applier has stopped".to_owned();
        match &self.driver {
            #[cfg(test)]
            Driver::Inline(worker) if paced::is_slow(worker) => paced::apply(worker, jobs).await,
            Driver::Inline(worker) => {
                let mut worker = lock(worker);
                worker.as_mut().ok_or_else(stopped)?.apply(
                    jobs,
                    FaultPolicy::Report,
                    &mut respond_to_client,
                )
            }
            Driver::Thread(threaded) => {
                if jobs.is_empty() {
                    return Ok(());
                }
                let (reports, mut report_receiver) = tokio_mpsc::unbounded_channel();
                threaded.send(Message::Apply(jobs, reports)).ok_or_else(stopped)?;
                let mut stalled = behind || threaded.is_paused.load(Ordering::SeqCst);
                loop {
                    if stalled {
                        tokio::spawn(respond_to_clients(report_receiver));
                        return Ok(());
                    }
                    match report_receiver.recv().await {
                        Some(ApplyEvent::Applied(respond, applied)) => respond(applied),
                        Some(ApplyEvent::Stalled) => stalled = true,
                        Some(ApplyEvent::Finished(result)) => return result,
                        None => return Err(stopped()),
                    }
                }
            }
        }
    }

    /// Queues entries to be applied after everything handed over before. Their outcomes are not reported. If one makes
    /// the node stop, [`Health`] says so.
    ///
    /// # Errors
    /// The applier has stopped.
    pub(crate) fn apply_later(&self, entries: Arc<dyn DeferredEntries>) -> Result<(), String> {
        let stopped = || "the applier has stopped".to_owned();
        match &self.driver {
            Driver::Inline(worker) => {
                lock(worker).as_mut().ok_or_else(stopped)?.apply_later(entries, FaultPolicy::Report)
            }
            Driver::Thread(threaded) => {
                threaded.send(Message::DeferredEntries(entries)).ok_or_else(stopped)
            }
        }
    }

    /// Replaces the database with a received one, between two entries, and returns the state stored in the new
    /// one. Local faults are retried until it works or the node stops. Reads use the old file until it is replaced.
    ///
    /// # Errors
    /// The node must stop; the message says why.
    pub(crate) async fn install(&self, arrival: Arrival) -> Result<StoredState, String> {
        let stopped = || "the applier has stopped".to_owned();
        match &self.driver {
            Driver::Inline(worker) => {
                let mut worker = lock(worker);
                let worker = worker.as_mut().ok_or_else(stopped)?;
                worker.install_received(&arrival, FaultPolicy::Report)
            }
            Driver::Thread(threaded) => {
                let (done, installed) = oneshot::channel();
                let message = Message::Install(Box::new(arrival), done);
                threaded.send(message).ok_or_else(stopped)?;
                installed.await.map_err(|_| stopped())?
            }
        }
    }

    /// Inspects and installs received databases.
    pub(crate) fn replacer(&self) -> &Replacer {
        &self.replacer
    }

    /// The pool of reader connections.
    pub(crate) fn readers(&self) -> &Readers {
        self.replacer.readers()
    }

    /// The schedule of the entries after which databases are compared.
    pub(crate) fn check_entries(&self) -> &CheckEntries {
        &self.check_entries
    }

    /// The tagged writes that are looked for in the applied entries.
    pub(crate) fn attempts(&self) -> &Attempts {
        &self.attempts
    }

    /// Cuts a prepared tracker between two entries. Must not be called on an async worker.
    pub(crate) fn cut(&self, mut tracker: Tracker) -> Result<Tracker, PageReadError> {
        let cut = self.with_writer(|writer| tracker.cut(writer).map(|()| tracker));
        cut.unwrap_or(Err(PageReadError::Interrupted))
    }

    /// Runs `work` on the writer connection between two entries, and waits for it. `None` if the
    /// applier has stopped. Must not be called on an async worker.
    pub(crate) fn with_writer<R: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Writer) -> R + Send + 'static,
    ) -> Option<R> {
        match &self.driver {
            Driver::Inline(worker) => {
                lock(worker).as_mut().and_then(|worker| worker.writer.as_mut()).map(work)
            }
            Driver::Thread(threaded) => {
                let (done, result) = mpsc::sync_channel(1);
                // Sending fails if the caller has gone, which is fine.
                let borrower = move |writer: &mut Writer| drop(done.send(work(writer)));
                threaded.borrowers.send(Box::new(borrower)).ok()?;
                threaded.send(Message::Lend)?;
                result.recv().ok()
            }
        }
    }

    /// Runs `work` on the calling thread if the writer connection is free; `None` otherwise.
    pub(crate) fn try_with_writer<R>(&self, work: impl FnOnce(&mut Writer) -> R) -> Option<R> {
        match &self.driver {
            Driver::Inline(worker) => lock(worker).as_mut()?.writer.as_mut().map(work),
            Driver::Thread(threaded) => {
                threaded.worker.upgrade()?.try_lock().ok()?.writer.as_mut().map(work)
            }
        }
    }

    /// Like [`Self::with_writer`], for async workers. The work is done even if the future is dropped.
    pub(crate) async fn borrow_writer<R: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Writer) -> R + Send + 'static,
    ) -> Option<R> {
        let Driver::Thread(threaded) = &self.driver else { return self.with_writer(work) };
        let (done, result) = oneshot::channel();
        let borrower = move |writer: &mut Writer| drop(done.send(work(writer)));
        threaded.borrowers.send(Box::new(borrower)).ok()?;
        threaded.send(Message::Lend)?;
        result.await.ok()
    }

    /// Applies what was handed over, closes the writer connection and stops the thread. Returns false if a statement
    /// runs for longer than `timeout`, and leaves it running. That is safe: the process is about to exit, the entry is
    /// in the log, and the next start applies it again.
    pub(crate) fn close(&self, timeout: Duration) -> bool {
        match &self.driver {
            Driver::Inline(worker) => {
                let worker = lock(worker).take();
                if let Some(mut worker) = worker {
                    worker.close();
                }
                true
            }
            Driver::Thread(threaded) => threaded.close(timeout),
        }
    }
}

impl ThreadedWorker {
    fn start(worker: Worker, borrowers: mpsc::Sender<Borrower>) -> std::io::Result<Self> {
        let (queue, messages) = mpsc::channel();
        let owned = Arc::new(Mutex::new(worker));
        let worker = Arc::downgrade(&owned);
        let run = move || {
            lock(&owned).progress.disk_wait.watch_this_thread();
            for message in messages {
                let completion = lock(&owned).handle(message);
                // The lock is released first, because the next transaction wants the writer as soon as this one is committed.
                if let Some(completion) = completion {
                    completion.deliver();
                }
            }
        };
        let thread = thread::Builder::new()
            .name("rq-applier".to_owned())
            .stack_size(STACK_BYTES)
            .spawn(run)?;
        Ok(Self {
            worker,
            queue: Mutex::new(Some(queue)),
            borrowers,
            thread: Mutex::new(Some(thread)),
            is_paused: AtomicBool::new(false),
        })
    }

    /// Queues a message for the thread; `None` if the applier has been closed.
    fn send(&self, message: Message) -> Option<()> {
        lock(&self.queue).as_ref()?.send(message).ok()
    }

    /// See [`Applier::close`].
    fn close(&self, timeout: Duration) -> bool {
        if let Some(queue) = lock(&self.queue).take() {
            drop(queue.send(Message::Close));
        }
        let thread = lock(&self.thread).take();
        thread.is_none_or(|thread| join_within(thread, timeout))
    }
}

/// Delivers the results of a run that `apply` no longer waits for.
async fn respond_to_clients(mut report_receiver: tokio_mpsc::UnboundedReceiver<ApplyEvent>) {
    while let Some(report) = report_receiver.recv().await {
        respond_to_client(report);
    }
}

/// Delivers a result to the waiting client.
fn respond_to_client(report: ApplyEvent) {
    if let ApplyEvent::Applied(respond, applied) = report {
        respond(applied);
    }
}
