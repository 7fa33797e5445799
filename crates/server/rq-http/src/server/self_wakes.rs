//! Polls a connection again at once if the connection has woken itself.
//!
//! The HTTP library passes a request's body to the handler through a channel, although both run in one task. Tokio
//! takes such a wake-up for a yield, and wakes another thread, which then finds nothing to do.

use std::{
    future::poll_fn,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU8, Ordering},
    },
    task::{Context, Poll, Wake, Waker},
};

use futures_util::task::AtomicWaker;

/// After this many polls in a row, the task does yield.
const POLLS_MAX: usize = 4;

/// The bits of [`Relay::state`].
const POLLING: u8 = 1;
const WOKEN: u8 = 2;

/// Passes wake-ups to the task, except those during a poll.
#[derive(Default)]
struct Relay {
    state: AtomicU8,
    task: AtomicWaker,
}

impl Wake for Relay {
    fn wake(self: Arc<Self>) {
        if self.state.fetch_or(WOKEN, Ordering::AcqRel) & POLLING == 0 {
            self.task.wake();
        }
    }
}

/// Awaits `future`; see the module documentation.
pub(super) async fn absorb<F: Future>(mut future: Pin<&mut F>) -> F::Output {
    let relay = Arc::new(Relay::default());
    let waker = Waker::from(Arc::clone(&relay));
    poll_fn(|context| {
        relay.task.register(context.waker());
        for _ in 0..POLLS_MAX {
            relay.state.swap(POLLING, Ordering::AcqRel);
            let poll = future.as_mut().poll(&mut Context::from_waker(&waker));
            if relay.state.swap(0, Ordering::AcqRel) & WOKEN == 0 || poll.is_ready() {
                return poll;
            }
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use super::*;

    #[derive(Default)]
    struct WakeCount(AtomicU8);

    impl Wake for WakeCount {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }

    #[test]
    fn the_task_is_woken_only_from_outside_or_after_many_polls() {
        for (self_wakes, expected_polls, expected_wakes) in
            [(0, 1, 0), (2, 3, 0), (99, POLLS_MAX, 1)]
        {
            let count = Arc::new(WakeCount::default());
            let waker = Waker::from(Arc::clone(&count));
            let mut wakers = Vec::new();
            let mut future = poll_fn(|context| {
                wakers.push(context.waker().clone());
                if wakers.len() <= self_wakes {
                    context.waker().wake_by_ref();
                }
                Poll::<()>::Pending
            });
            assert!(
                pin!(absorb(Pin::new(&mut future)))
                    .poll(&mut Context::from_waker(&waker))
                    .is_pending()
            );
            assert_eq!(
                (wakers.len(), count.0.load(Ordering::Relaxed)),
                (expected_polls, expected_wakes)
            );
            wakers[0].wake_by_ref();
            assert_eq!(count.0.load(Ordering::Relaxed), expected_wakes + 1);
        }
    }
}
