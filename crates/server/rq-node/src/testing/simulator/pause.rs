//! Pauses a node, as SIGSTOP does: its tasks are not polled until it is resumed, however much time passes.
//!
//! A task belongs to the pause switch under which it was started, and so do the tasks that openraft spawns from it. The
//! node's other tasks keep running, but can do little without openraft and the network.

use std::{
    cell::RefCell,
    pin::Pin,
    sync::{Arc, Mutex},
    task::{Context, Poll, Waker},
};

use rq_sync::lock;

thread_local! {
    /// The switch of the node whose task is being polled.
    static CURRENT: RefCell<Option<Arc<Pause>>> = const { RefCell::new(None) };
}

/// The switch of one node.
#[derive(Debug, Default)]
pub(crate) struct Pause {
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    paused: bool,
    waiting: Vec<Waker>,
}

impl Pause {
    /// Pauses or resumes the node.
    pub(crate) fn set(&self, paused: bool) {
        let mut state = lock(&self.state);
        state.paused = paused;
        if !paused {
            state.waiting.drain(..).for_each(Waker::wake);
        }
    }

    /// Whether the node is paused.
    pub(crate) fn is_set(&self) -> bool {
        lock(&self.state).paused
    }

    fn holds(&self, context: &Context<'_>) -> bool {
        let mut state = lock(&self.state);
        if state.paused {
            state.waiting.push(context.waker().clone());
        }
        state.paused
    }
}

/// A future that is not polled while its node, if it has one, is paused.
pub(crate) struct Held<F> {
    pause: Option<Arc<Pause>>,
    future: Pin<Box<F>>,
}

/// Wraps a future so that it pauses with the node whose task is being polled.
pub(crate) fn inherited<F: Future>(future: F) -> Held<F> {
    Held { pause: CURRENT.with_borrow(Clone::clone), future: Box::pin(future) }
}

/// Wraps a future so that it pauses with this node.
pub(crate) fn held<F: Future>(pause: &Arc<Pause>, future: F) -> Held<F> {
    Held { pause: Some(Arc::clone(pause)), future: Box::pin(future) }
}

impl<F: Future> Future for Held<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        let Some(pause) = self.pause.clone() else { return self.future.as_mut().poll(context) };
        if pause.holds(context) {
            return Poll::Pending;
        }
        let outer = CURRENT.replace(Some(pause));
        let polled = self.future.as_mut().poll(context);
        CURRENT.set(outer);
        polled
    }
}
