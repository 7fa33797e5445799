//! A bounded pool of threads, which start on demand and end when they are idle.

use std::{
    collections::VecDeque,
    sync::{Arc, Condvar, Mutex, PoisonError},
    thread,
    time::Duration,
};

use rq_sync::lock;

/// How long a thread waits for another job.
const IDLE_TIMEOUT: Duration = Duration::from_secs(3);

/// Runs jobs in the order of their arrival.
pub(super) struct Pool {
    threads_max: usize,
    shared: Arc<(Mutex<Queue>, Condvar)>,
}

#[derive(Default)]
struct Queue {
    jobs: VecDeque<Box<dyn FnOnce() + Send>>,
    threads: usize,
    idle_threads: usize,
}

impl Pool {
    pub(super) fn new(threads_max: usize) -> Self {
        Self { threads_max, shared: Arc::default() }
    }

    pub(super) fn submit(&self, job: impl FnOnce() + Send + 'static) {
        let mut queue = lock(&self.shared.0);
        queue.jobs.push_back(Box::new(job));
        if queue.jobs.len() > queue.idle_threads && queue.threads < self.threads_max {
            let shared = Arc::clone(&self.shared);
            let started = thread::Builder::new()
                .name("rq-watch".to_owned())
                .spawn(move || work(&shared.0, &shared.1));
            queue.threads += usize::from(started.is_ok());
            assert!(queue.threads > 0, "a thread can be started");
        }
        drop(queue);
        self.shared.1.notify_one();
    }
}

fn work(queue: &Mutex<Queue>, arrived: &Condvar) {
    loop {
        let mut waiting = lock(queue);
        waiting.idle_threads += 1;
        let waited =
            arrived.wait_timeout_while(waiting, IDLE_TIMEOUT, |queue| queue.jobs.is_empty());
        let (mut waiting, _) = waited.unwrap_or_else(PoisonError::into_inner);
        waiting.idle_threads -= 1;
        let Some(job) = waiting.jobs.pop_front() else {
            waiting.threads -= 1;
            return;
        };
        drop(waiting);
        job();
    }
}
