//! Records this node's samples, events and statements, for `rqctl report`. `rq-recorder` has the format.
//!
//! ```text
//! node ─ try_send ─▶ queue ─▶ sampler ─▶ Journal (memory) ─▶ writer ─▶ recorder/
//!                                            └──────▶ reading ◀───────────┘
//! ```
//!
//! # Invariants
//! - The node never waits for the recorder, except for a second at shutdown.
//! - No thread touches the disk or the node while it holds the journal's lock.
//! - No failure here affects readiness or the health verdict.

mod conditions;
pub(crate) mod measurements;
pub(crate) mod reading;
mod sampler;
mod storage;

use std::{
    io,
    path::PathBuf,
    sync::{
        Arc, Mutex, MutexGuard, OnceLock, Weak,
        atomic::{AtomicBool, AtomicU64, Ordering},
        mpsc::{self, Receiver},
    },
    thread::{self, Thread},
    time::{Duration, Instant},
};

use rq_node::Node;
use rq_recorder::{Event, Journal, Names, format::Header, retention};
use rq_sync::lock;
use tokio::sync::Semaphore;

use crate::server::service::Service;

/// How many events may wait for the sampler. Further ones are only counted.
const QUEUED_EVENTS_MAX: usize = 256;
/// How long a shutdown waits for the last sample, and then for the last write.
const SAMPLER_TIMEOUT: Duration = Duration::from_millis(200);
const WRITER_TIMEOUT: Duration = Duration::from_millis(800);

/// The state that the recorder's threads and the reports share.
pub(crate) struct Recorder {
    node: Node,
    /// A weak reference avoids a cycle, because the service owns the recorder.
    service: Weak<Service>,
    directory: PathBuf,
    started: Instant,
    journal: Mutex<Journal>,
    /// The events that the journal does not have yet, each with its uptime.
    queue: Mutex<Receiver<(i64, Event, Names)>>,
    overflows: Arc<AtomicU64>,
    /// Whether a schema change was recorded since the sampler last checked.
    has_schema_change: AtomicBool,
    /// The sequence number of this process's first file. It is set before that file is created.
    first_sequence: OnceLock<u64>,
    /// The permit to read the files.
    reading: Arc<Semaphore>,
}

/// A running recorder. If it is dropped without [`Self::stop`], it records a failure.
pub struct RunningRecorder {
    recorder: Arc<Recorder>,
    sampler: Worker,
    writer: Worker,
    is_failure: bool,
}

/// A thread that parks between its rounds.
struct Worker {
    thread: Thread,
    must_stop: Arc<AtomicBool>,
    /// Disconnects when the thread ends.
    ended: Receiver<()>,
}

/// Starts to record, with files of at most `limit` bytes. A limit of 0 deletes the files instead,
/// because `rqctl history forget` could no longer erase their texts.
pub(crate) fn start(
    service: &Arc<Service>,
    limit: u64,
    previous_start_ms: Option<i64>,
) -> Option<RunningRecorder> {
    let node = service.slot.get()?;
    let started = if limit == 0 {
        let directory = node.recorder_directory();
        Worker::spawn("recorder-writer", move |_| storage::remove_all(&directory)).map(|_| None)
    } else {
        let header = Header { previous_start_ms, ..node.recorder_header() };
        RunningRecorder::start(service, node, header, limit).map(Some)
    };
    started.unwrap_or_else(|error| {
        tracing::warn!(
            component = "recorder",
            "cannot start a thread: {error}; nothing is recorded"
        );
        None
    })
}

impl RunningRecorder {
    fn start(service: &Arc<Service>, node: &Node, header: Header, limit: u64) -> io::Result<Self> {
        let (sender, queue) = mpsc::sync_channel(QUEUED_EVENTS_MAX);
        let version = service.options.build.version.clone();
        let started = Instant::now();
        let journal = Journal::new(header, version, retention::file_bytes(limit));
        let recorder = Arc::new(Recorder {
            node: node.clone(),
            service: Arc::downgrade(service),
            directory: node.recorder_directory(),
            started,
            journal: Mutex::new(journal),
            queue: Mutex::new(queue),
            overflows: Arc::default(),
            has_schema_change: AtomicBool::new(false),
            first_sequence: OnceLock::new(),
            reading: Arc::new(Semaphore::new(1)),
        });

        let writer = Worker::spawn("recorder-writer", {
            let recorder = Arc::clone(&recorder);
            move |must_stop| storage::run(&recorder, limit, must_stop)
        })?;
        let sampler = Worker::spawn("recorder", {
            let recorder = Arc::clone(&recorder);
            let service = Arc::clone(service);
            let writer = writer.thread.clone();
            move |must_stop| sampler::run(&recorder, &service, &writer, must_stop)
        })?;

        let overflows = Arc::clone(&recorder.overflows);
        let sampler_thread = sampler.thread.clone();
        node.send_events_to(move |event, names| {
            if sender.try_send((milliseconds(started.elapsed()), event, names)).is_err() {
                overflows.fetch_add(1, Ordering::Relaxed);
            }
            sampler_thread.unpark();
        });
        service.recorder.get_or_init(|| Arc::clone(&recorder));
        Ok(Self { recorder, sampler, writer, is_failure: true })
    }

    /// Records the shutdown, and waits at most a second for the disk.
    pub fn stop(mut self, is_failure: bool) {
        self.is_failure = is_failure;
    }
}

impl Drop for RunningRecorder {
    fn drop(&mut self) {
        self.sampler.stop(SAMPLER_TIMEOUT);

        let mut journal = self.recorder.journal();
        let now = self.recorder.uptime_ms();
        journal.settle(now);
        journal.add_event(now, Event::Stop { is_failure: self.is_failure }, Names::default());
        drop(journal);
        self.writer.stop(WRITER_TIMEOUT);
    }
}

impl Recorder {
    fn uptime_ms(&self) -> i64 {
        milliseconds(self.started.elapsed())
    }

    /// Locks the journal, and adds the queued events to it. So a report has them even while the
    /// sampler is blocked.
    fn journal(&self) -> MutexGuard<'_, Journal> {
        let mut journal = lock(&self.journal);
        for (uptime_ms, event, names) in lock(&self.queue).try_iter().take(QUEUED_EVENTS_MAX) {
            if matches!(event, Event::SchemaChange { .. }) {
                self.has_schema_change.store(true, Ordering::Relaxed);
            }
            journal.add_event(uptime_ms, event, names);
        }
        journal.count_omitted(self.overflows.swap(0, Ordering::Relaxed));
        journal
    }
}

impl Worker {
    /// Starts a thread. `work` must return soon after its argument is set.
    fn spawn(name: &str, work: impl FnOnce(&AtomicBool) + Send + 'static) -> io::Result<Self> {
        let must_stop = Arc::new(AtomicBool::new(false));
        let flag = Arc::clone(&must_stop);
        let (running, ended) = mpsc::channel();
        let handle = thread::Builder::new().name(name.to_owned()).spawn(move || {
            work(&flag);
            drop(running);
        })?;
        Ok(Self { thread: handle.thread().clone(), must_stop, ended })
    }

    /// Asks the thread to end. One that is blocked beyond the timeout is abandoned.
    fn stop(&self, timeout: Duration) {
        self.must_stop.store(true, Ordering::Release);
        self.thread.unpark();
        self.ended.recv_timeout(timeout).ok();
    }
}

fn milliseconds(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}
