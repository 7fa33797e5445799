//! Handles Ctrl-C, SIGTERM and SIGHUP for work that needs cleanup, or whose outcome must be reported.

use std::{
    fs,
    future::{pending, poll_fn},
    sync::{
        LazyLock, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    task::{self, Poll, Waker},
};

use rq_sync::lock;
use rq_terminal::failure::{Exit, Failure};
use tokio::{
    runtime::Handle,
    signal::unix::{self, SignalKind},
};

/// Whether SIGHUP would have terminated the process when this module was first used. It would not
/// under `nohup`, or with a handler that gives it another meaning. Only Linux reports that.
static IS_HANGUP_FATAL: LazyLock<bool> = LazyLock::new(|| {
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    ["SigIgn:", "SigCgt:"].iter().all(|field| {
        let mask = status.lines().find_map(|line| line.strip_prefix(field));
        // The lowest bit is signal 1, SIGHUP.
        mask.and_then(|mask| u128::from_str_radix(mask.trim(), 16).ok())
            .is_some_and(|mask| mask & 1 == 0)
    })
});

/// Whether [`ignore_hangups`] was called.
static IGNORES_HANGUPS: AtomicBool = AtomicBool::new(false);

/// After [`defer`], receives the signals for which nothing waits.
static DEFERRED: Mutex<Option<Listeners>> = Mutex::new(None);

/// Runs `work` until it ends or a signal arrives. `rest` tells the user what an interruption leaves behind.
///
/// After the first call, these signals no longer terminate the process, so every slow operation must go through this
/// function.
///
/// # Errors
/// `work` fails, or is interrupted.
pub async fn unless_stopped<T>(
    work: impl Future<Output = Result<T, Failure>>,
    rest: &str,
) -> Result<T, Failure> {
    tokio::select! {
        done = work => done,
        (exit, name) = signal() => Err(Failure::new(exit, format!("{name}: {rest}"))),
    }
}

/// Like [`unless_stopped`], for a whole command. That may first block on a password or on standard
/// input, where a signal must keep its default action, and may handle signals itself later.
///
/// # Errors
/// `command` fails, or is interrupted.
pub async fn report_interruption<T>(
    command: impl Future<Output = Result<T, Failure>>,
    rest: &str,
) -> Result<T, Failure> {
    tokio::select! {
        biased;
        done = command => done,
        (exit, name) = signal() => Err(Failure::new(exit, format!("{name}: {rest}"))),
    }
}

/// Lets the process continue if its terminal closes, as under `nohup`. A job whose position is only
/// in memory could not be continued otherwise, and nobody would see the command that it prints.
pub fn ignore_hangups() {
    IGNORES_HANGUPS.store(true, Ordering::Relaxed);
    if is_hangup_fatal() || !cfg!(target_os = "linux") {
        // The handler outlives this listener.
        drop(unix::signal(SignalKind::hangup()));
    }
}

/// Whether the process was started with the default action for SIGHUP.
pub fn is_hangup_fatal() -> bool {
    *IS_HANGUP_FATAL
}

/// Waits for SIGHUP, unless the process is to continue after it.
pub async fn hung_up() {
    if is_hangup_fatal()
        && let Ok(mut hangups) = unix::signal(SignalKind::hangup())
    {
        hangups.recv().await;
        if !IGNORES_HANGUPS.load(Ordering::Relaxed) {
            return;
        }
    }
    pending::<()>().await;
}

/// Waits for a signal that stops the command, and returns the corresponding failure.
pub async fn stopped() -> Failure {
    let (exit, name) = signal().await;
    Failure::new(exit, name)
}

/// From now on, a signal that arrives between two waits stops the second one. Otherwise it would
/// terminate the process before the first wait, without any cleanup, and would be lost after it.
pub(crate) fn defer() {
    // Listeners need a runtime.
    if Handle::try_current().is_ok() {
        let mut deferred = lock(&DEFERRED);
        if deferred.is_none() {
            *deferred = Listeners::new();
        }
    }
}

/// Undoes [`defer`], so that no signal reaches the next command of a shell.
pub(crate) fn forget_deferred() {
    *lock(&DEFERRED) = None;
}

async fn signal() -> Stop {
    // Without handlers, the signals keep their default action.
    let Some(mut listeners) = Listeners::new() else { return pending().await };
    let earlier = lock(&DEFERRED).as_mut().and_then(Listeners::take_received);
    let stop = match earlier {
        Some(stop) => stop,
        None => poll_fn(|context| listeners.poll(context)).await,
    };
    // The deferred listeners have got the same signal, which must not stop a later wait too.
    lock(&DEFERRED).as_mut().and_then(Listeners::take_received);
    stop
}

/// The exit code for a signal, and its description.
type Stop = (Exit, &'static str);

/// Receives the signals that stop a command.
struct Listeners(Vec<(unix::Signal, Stop)>);

impl Listeners {
    fn new() -> Option<Self> {
        let mut kinds = vec![
            (SignalKind::interrupt(), (Exit::Interrupted, "interrupted")),
            (SignalKind::terminate(), (Exit::Terminated, "terminated")),
        ];
        if is_hangup_fatal() {
            kinds.push((SignalKind::hangup(), (Exit::HungUp, "the terminal has closed")));
        }
        let listen = |(kind, stop)| Some((unix::signal(kind).ok()?, stop));
        kinds.into_iter().map(listen).collect::<Option<_>>().map(Self)
    }

    fn poll(&mut self, context: &mut task::Context<'_>) -> Poll<Stop> {
        for (listener, stop) in &mut self.0 {
            let is_ignored = stop.0 == Exit::HungUp && IGNORES_HANGUPS.load(Ordering::Relaxed);
            if !is_ignored && listener.poll_recv(context).is_ready() {
                return Poll::Ready(*stop);
            }
        }
        Poll::Pending
    }

    /// Removes and returns a signal that has already arrived.
    fn take_received(&mut self) -> Option<Stop> {
        match self.poll(&mut task::Context::from_waker(Waker::noop())) {
            Poll::Ready(stop) => Some(stop),
            Poll::Pending => None,
        }
    }
}
