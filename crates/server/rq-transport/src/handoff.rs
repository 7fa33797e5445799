//! Runs a woken task on the thread that woke it.
//!
//! A write passes through about ten tasks, each of which works for microseconds. Tokio wakes a thread for many of these
//! steps, which costs more than the steps themselves. A [`task`] is an ordinary Tokio task with one exception: if it is
//! woken within a [`scope`], the waking thread polls it at the end of that scope. Each poll of such a task is a scope too.
//!
//! Such a task therefore delays its waker. It must call [`leave`] before anything that can block or take long.

use std::{
    cell::RefCell,
    collections::VecDeque,
    future::poll_fn,
    pin::pin,
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering},
    },
    task::{Context, Poll, Wake, Waker},
};

use futures_util::{FutureExt as _, future::BoxFuture, task::AtomicWaker};
use rq_sync::lock;
use tokio::{runtime::Handle, sync::oneshot};

/// A scope polls this many tasks at most, and leaves the rest to Tokio.
const POLLS_MAX: usize = 32;

thread_local! {
    static SCOPE: RefCell<Scope> = const { RefCell::new(Scope { phase: Phase::Outside, woken: VecDeque::new() }) };
}

/// The state of a thread.
struct Scope {
    phase: Phase,
    woken: VecDeque<Arc<Task>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Outside,
    /// The thread does its own work, and collects the tasks that it wakes.
    Collecting,
    /// The thread polls the collected tasks.
    Polling,
    /// A task has called [`leave`], so all collected tasks go to Tokio.
    Leaving,
}

struct Task {
    /// `None` once the task has finished or was cancelled.
    future: Mutex<Option<BoxFuture<'static, ()>>>,
    /// How many threads have come to poll the future. Only the first does.
    pollers: AtomicUsize,
    /// Wakes the Tokio task that owns this one.
    owner: AtomicWaker,
    runtime: Handle,
}

/// Runs `work`, then the [`task`]s that it has woken. The caller must hold no lock that those tasks take.
pub fn scope<T>(work: impl FnOnce() -> T) -> T {
    if phase() != Phase::Outside {
        return work();
    }
    let _end = EndOfScope;
    set_phase(Phase::Collecting);
    let result = work();
    set_phase(Phase::Polling);
    let next = || {
        SCOPE.with_borrow_mut(|it| (it.phase == Phase::Polling).then(|| it.woken.pop_front())?)
    };
    for task in std::iter::from_fn(next).take(POLLS_MAX) {
        let _runtime = task.runtime.enter();
        task.poll();
    }
    result
}

/// Makes each poll of a future a [`scope`]. The future itself stays on its own task.
pub async fn scoped<F: Future>(future: F) -> F::Output {
    let mut future = pin!(future);
    poll_fn(|context| scope(|| future.as_mut().poll(context))).await
}

/// Lets the threads that wake a future poll it. Dropping the result drops the future.
pub fn task<T: Send + 'static>(
    future: impl Future<Output = T> + Send + 'static,
) -> impl Future<Output = T> + Send {
    let (sender, mut output) = oneshot::channel();
    let task = CancelOnDrop(Arc::new(Task {
        future: Mutex::new(Some(Box::pin(future.map(|result| drop(sender.send(result)))))),
        pollers: AtomicUsize::new(0),
        owner: AtomicWaker::new(),
        runtime: Handle::current(),
    }));
    poll_fn(move |context| {
        let task = &task;
        task.0.owner.register(context.waker());
        scope(|| task.0.poll());
        output.poll_unpin(context).map(|result| result.expect("only its owner cancels a task"))
    })
}

/// Moves the calling [`task`] back to its own Tokio task, until it next waits.
pub async fn leave() {
    poll_fn(|context| {
        match phase() {
            Phase::Polling | Phase::Leaving => set_phase(Phase::Leaving),
            // The tasks that the caller has woken run first. Tokio would keep one of them for this thread.
            Phase::Collecting if SCOPE.with_borrow(|scope| !scope.woken.is_empty()) => {}
            Phase::Outside | Phase::Collecting => return Poll::Ready(()),
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

fn phase() -> Phase {
    // A channel may wake a task while its thread exits.
    SCOPE.try_with(|scope| scope.borrow().phase).unwrap_or(Phase::Outside)
}

fn set_phase(phase: Phase) {
    SCOPE.with_borrow_mut(|scope| scope.phase = phase);
}

impl Task {
    fn poll(self: &Arc<Self>) {
        if self.pollers.fetch_add(1, Ordering::AcqRel) > 0 {
            return;
        }
        let waker = Waker::from(Arc::clone(self));
        let mut context = Context::from_waker(&waker);
        drop(lock(&self.future).take_if(|future| future.poll_unpin(&mut context).is_ready()));
        if self.pollers.swap(0, Ordering::AcqRel) > 1 {
            waker.wake();
        }
    }
}

impl Wake for Task {
    fn wake(self: Arc<Self>) {
        if phase() == Phase::Outside {
            return self.owner.wake();
        }
        SCOPE.with_borrow_mut(|scope| {
            if !scope.woken.iter().any(|task| Arc::ptr_eq(task, &self)) {
                scope.woken.push_back(self);
            }
        });
    }
}

/// Drops a future, which its own wakers would otherwise keep alive. Waits for a poll on another thread.
struct CancelOnDrop(Arc<Task>);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        drop(lock(&self.0.future).take());
    }
}

/// Passes the tasks that a scope has not polled to Tokio, also after a panic.
struct EndOfScope;

impl Drop for EndOfScope {
    fn drop(&mut self) {
        set_phase(Phase::Outside);
        while let Some(task) = SCOPE.with_borrow_mut(|scope| scope.woken.pop_front()) {
            task.owner.wake();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use tokio::{sync::mpsc, task::yield_now};

    use super::*;

    #[tokio::test]
    async fn a_task_runs_on_the_waking_thread_only_in_a_scope_and_until_it_leaves() {
        for is_scoped in [false, true] {
            let (sender, receiver) = oneshot::channel();
            let threads = tokio::spawn(task(async {
                receiver.await.unwrap();
                let before = thread::current().id();
                leave().await;
                [before, thread::current().id()]
            }));
            yield_now().await;
            let wake = || sender.send(()).unwrap();
            let waker = thread::spawn(move || if is_scoped { scope(wake) } else { wake() });
            let (other, own) = (waker.thread().id(), thread::current().id());
            waker.join().unwrap();
            assert_eq!(threads.await.unwrap(), [if is_scoped { other } else { own }, own]);
        }
    }

    #[tokio::test]
    async fn a_task_that_leaves_and_blocks_does_not_hold_the_tasks_that_it_has_woken() {
        let ((wake, woken), (respond, response)) = (oneshot::channel(), std::sync::mpsc::channel());
        tokio::spawn(task(woken.map(move |_| respond.send(()))));
        yield_now().await;
        let blocking = task(async move {
            wake.send(()).unwrap();
            leave().await;
            response.recv_timeout(std::time::Duration::from_secs(20))
        });
        assert_eq!(tokio::spawn(blocking).await.unwrap(), Ok(()));
    }

    #[tokio::test]
    async fn a_task_that_never_waits_neither_holds_its_thread_nor_survives_an_abort() {
        let (held, dropped) = oneshot::channel::<()>();
        let busy = tokio::spawn(task(poll_fn(move |context| {
            assert!(!held.is_closed());
            context.waker().wake_by_ref();
            Poll::<()>::Pending
        })));
        yield_now().await;
        busy.abort();
        assert!(dropped.await.is_err());
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
    async fn no_wake_up_is_lost_between_threads() {
        let (sender, mut requests) = mpsc::unbounded_channel::<std::sync::mpsc::Sender<()>>();
        tokio::spawn(task(async move {
            while let Some(response) = requests.recv().await {
                response.send(()).unwrap();
            }
        }));
        thread::scope(|threads| {
            for is_scoped in [true, true, false] {
                let sender = &sender;
                threads.spawn(move || {
                    let (response, responses) = std::sync::mpsc::channel();
                    for _ in 0..2000 {
                        let send = || sender.send(response.clone()).unwrap();
                        if is_scoped {
                            scope(send);
                        } else {
                            send();
                        }
                        responses.recv_timeout(std::time::Duration::from_secs(60)).unwrap();
                    }
                });
            }
        });
    }
}
