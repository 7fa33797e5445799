//! Runs the hashes of login attempts on a few threads, so that no mistake of one client locks others out.
//!
//! - Equal attempts share one hash while it waits or runs. Its result is not kept here.
//! - Each name has a queue of its own, and the queues take turns.
//! - A request that waits holds no thread.
//! - Nothing here knows whether a name belongs to a user, so the queues cannot reveal that.

use std::{
    collections::{HashMap, VecDeque},
    sync::{
        Arc, Mutex, OnceLock,
        atomic::{AtomicUsize, Ordering},
    },
    thread,
};

use rq_sync::lock;
use tokio::sync::Notify;

/// How many hashes are computed at once. This limits the rate of guesses.
const THREADS_MAX: usize = 2;
/// How many distinct attempts may wait for one name. Further ones are refused.
const ATTEMPTS_PER_NAME_MAX: usize = 64;
/// How many places the waiting attempts of all names may take. The upper half is only for names
/// without a waiting attempt, so that a few names cannot take all places.
const PLACES_MAX: usize = 1024;
/// An attempt takes one place, and one more for each this many bytes of its password.
const BYTES_PER_PLACE: usize = 4096;

/// A keyed digest, which identifies a name or an attempt.
pub(crate) type Digest = [u8; 32];

/// An attempt to log in that needs a hash.
pub(crate) struct Attempt {
    pub(crate) name: Digest,
    /// Attempts with the same ID have the same result.
    pub(crate) id: Digest,
    pub(crate) password_bytes: usize,
    /// Computes whether the password is right.
    pub(crate) verify: Box<dyn FnOnce() -> bool + Send>,
}

/// The attempts that wait or run; see the module documentation.
#[derive(Default)]
pub(crate) struct HashQueue {
    state: Mutex<State>,
    waiting_requests: AtomicUsize,
}

#[derive(Default)]
struct State {
    /// The waiting attempts of each name, in the order of the names' turns. No queue is empty.
    queues: VecDeque<VecDeque<Attempt>>,
    /// The outcomes of the waiting and the running attempts, by ID.
    outcomes: HashMap<Digest, Arc<Outcome>>,
    places: usize,
    threads: usize,
}

#[derive(Default)]
struct Outcome {
    is_match: OnceLock<bool>,
    is_known: Notify,
}

/// One request's claim to the outcome of an attempt. The hash is computed even if this is dropped.
pub(crate) struct PendingHash<'a> {
    queue: &'a HashQueue,
    outcome: Arc<Outcome>,
}

impl HashQueue {
    /// Queues an attempt, unless an equal one waits or runs; `None` if it is refused.
    pub(crate) fn submit(self: &Arc<Self>, attempt: Attempt) -> Option<PendingHash<'_>> {
        let mut state = lock(&self.state);
        let outcome = match state.outcomes.get(&attempt.id) {
            Some(outcome) => Arc::clone(outcome),
            None => {
                self.start_thread(&mut state);
                if state.threads == 0 {
                    return None;
                }
                state.push(attempt)?
            }
        };

        self.waiting_requests.fetch_add(1, Ordering::Relaxed);
        Some(PendingHash { queue: self, outcome })
    }

    /// The number of requests that wait for a hash.
    pub(crate) fn waiting_requests(&self) -> usize {
        self.waiting_requests.load(Ordering::Relaxed)
    }

    /// Starts another thread, if the limit and the system allow that.
    fn start_thread(self: &Arc<Self>, state: &mut State) {
        if state.threads < THREADS_MAX {
            let queue = Arc::clone(self);
            let started =
                thread::Builder::new().name("rq-password".into()).spawn(move || queue.work());
            state.threads += usize::from(started.is_ok());
        }
    }

    /// Verifies attempts until none waits.
    fn work(&self) {
        while let Some(Attempt { id, verify, .. }) = self.next_or_end_thread() {
            let is_match = verify();

            // The attempt is removed first, so that a client that repeats it pays for a new hash.
            let outcome = lock(&self.state).outcomes.remove(&id).expect("the attempt was queued");
            outcome.is_match.get_or_init(|| is_match);
            outcome.is_known.notify_waiters();
        }
    }

    fn next_or_end_thread(&self) -> Option<Attempt> {
        let mut state = lock(&self.state);
        let attempt = state.pop();
        state.threads -= usize::from(attempt.is_none());
        attempt
    }
}

impl State {
    /// Adds an attempt to the queue of its name; `None` if there is no place for it.
    fn push(&mut self, attempt: Attempt) -> Option<Arc<Outcome>> {
        let id = attempt.id;
        let places = attempt.places();
        match self.queues.iter_mut().find(|queue| queue[0].name == attempt.name) {
            Some(queue) if queue.len() < ATTEMPTS_PER_NAME_MAX && self.places < PLACES_MAX / 2 => {
                queue.push_back(attempt);
            }
            Some(_) => return None,
            None if self.places < PLACES_MAX => self.queues.push_back(VecDeque::from([attempt])),
            None => return None,
        }

        self.places += places;
        Some(Arc::clone(self.outcomes.entry(id).or_default()))
    }

    /// Takes the oldest attempt of the name whose turn it is.
    fn pop(&mut self) -> Option<Attempt> {
        let mut queue = self.queues.pop_front()?;
        let attempt = queue.pop_front()?;
        if !queue.is_empty() {
            self.queues.push_back(queue);
        }
        self.places -= attempt.places();
        Some(attempt)
    }
}

impl Attempt {
    fn places(&self) -> usize {
        1 + self.password_bytes / BYTES_PER_PLACE
    }
}

impl PendingHash<'_> {
    /// Returns whether the password is right.
    pub(crate) async fn wait(self) -> bool {
        let is_known = self.outcome.is_known.notified();
        if self.outcome.is_match.get().is_none() {
            is_known.await;
        }
        self.outcome.is_match.get() == Some(&true)
    }

    /// Like [`Self::wait`], but blocks the thread.
    pub(crate) fn block(self) -> bool {
        *self.outcome.is_match.wait()
    }
}

impl Drop for PendingHash<'_> {
    fn drop(&mut self) {
        self.queue.waiting_requests.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    impl HashQueue {
        /// Keeps attempts from running until [`Self::resume`], as if all threads were busy.
        pub(crate) fn pause(&self) {
            loop {
                let mut state = lock(&self.state);
                if state.threads == 0 {
                    state.threads = THREADS_MAX;
                    return;
                }
                drop(state);
                thread::yield_now();
            }
        }

        /// Runs the waiting attempts on this thread, and returns their number.
        pub(crate) fn resume(&self) -> usize {
            let attempts = lock(&self.state).outcomes.len();
            self.work();
            lock(&self.state).threads = 0;
            attempts
        }
    }

    fn digest(number: usize) -> Digest {
        let mut digest = [0; 32];
        digest[..8].copy_from_slice(&(number as u64).to_le_bytes());
        digest
    }

    /// An attempt that is right if its number is even.
    fn attempt(name: usize, number: usize) -> Attempt {
        let verify = Box::new(move || number.is_multiple_of(2));
        Attempt {
            name: digest(name),
            id: digest(name * 10_000 + number),
            password_bytes: 8,
            verify,
        }
    }

    fn paused_queue() -> Arc<HashQueue> {
        let queue = Arc::<HashQueue>::default();
        queue.pause();
        queue
    }

    #[tokio::test]
    async fn equal_attempts_share_one_hash_until_it_is_done() {
        let queue = paused_queue();
        let submit = |request: usize| queue.submit(attempt(1, request % 2)).unwrap();
        let pending: Vec<_> = (0..5000).map(submit).collect();
        assert_eq!((queue.waiting_requests(), queue.resume()), (5000, 2));
        for (request, pending) in pending.into_iter().enumerate() {
            assert_eq!(pending.wait().await, request % 2 == 0);
        }
        assert_eq!(queue.waiting_requests(), 0);

        queue.pause();
        drop(queue.submit(attempt(1, 1)));
        assert_eq!(queue.resume(), 1, "a failure is not remembered");
    }

    #[test]
    fn a_name_with_a_full_queue_delays_another_by_one_hash() {
        let queue = paused_queue();
        for number in 0..ATTEMPTS_PER_NAME_MAX {
            assert!(queue.submit(attempt(1, number)).is_some());
        }
        assert!(queue.submit(attempt(1, 1000)).is_none());
        assert!(queue.submit(attempt(1, 0)).is_some(), "an equal attempt needs no place");
        assert!(queue.submit(attempt(2, 0)).is_some());

        let mut state = lock(&queue.state);
        let order = [(); 3].map(|()| state.pop().unwrap().id);
        assert_eq!(order, [attempt(1, 0).id, attempt(2, 0).id, attempt(1, 1).id]);
    }

    #[test]
    fn only_hundreds_of_names_can_take_all_places() {
        for password_bytes in [8, 1 << 20] {
            let queue = paused_queue();
            for number in 0..100 {
                drop(queue.submit(Attempt { password_bytes, ..attempt(0, number) }));
            }
            assert!(lock(&queue.state).places < PLACES_MAX);
        }

        let queue = paused_queue();
        let accepted = |(name, number)| queue.submit(attempt(name, number)).map(drop);
        let guesses = (0..20).flat_map(|name| (0..100).map(move |number| (name, number)));
        assert!(guesses.filter_map(accepted).count() < PLACES_MAX / 2 + 20);
        let other_names = (100..2000).map(|name| (name, 0));
        assert!(other_names.filter_map(accepted).count() > PLACES_MAX / 2 - 20);
        assert_eq!(queue.resume(), PLACES_MAX);
        assert_eq!(lock(&queue.state).places, 0);
    }

    #[test]
    fn no_more_than_two_hashes_run_at_once() {
        let queue = Arc::<HashQueue>::default();
        let may_end = Arc::new(OnceLock::new());
        let (start, started) = mpsc::channel();
        let submit = |name| {
            let may_end = Arc::clone(&may_end);
            let start = start.clone();
            let verify = Box::new(move || start.send(()).is_ok() && *may_end.wait());
            queue.submit(Attempt { verify, ..attempt(name, 0) }).unwrap()
        };
        let pending: Vec<_> = (0..10).map(submit).collect();

        assert_eq!(started.iter().take(2).count(), 2);
        let state = lock(&queue.state);
        assert_eq!((state.threads, state.places), (2, 8));
        drop(state);

        may_end.set(true).unwrap();
        assert!(pending.into_iter().all(PendingHash::block));
    }
}
