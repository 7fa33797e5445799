//! Handles Ctrl-C, SIGTERM and SIGHUP for work that needs cleanup, or whose outcome must be reported.

use std::{
    fs,
    future::{pending, poll_fn},
    sync::{
        Arc, LazyLock, Once,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    task::Poll,
};

use rq_terminal::failure::{Exit, Failure};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use tokio::signal::unix::{self, SignalKind};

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

/// The number of the last signal that no wait has reported yet, or 0. Set by the handlers of [`defer`].
static DEFERRED: LazyLock<Arc<AtomicUsize>> = LazyLock::new(Arc::default);

/// How many signals [`unless_stopped`] and [`stopped`] have reported.
static REPORTED: AtomicUsize = AtomicUsize::new(0);

/// The value of [`REPORTED`] when the current command began.
static REPORTED_BEFORE_COMMAND: AtomicUsize = AtomicUsize::new(0);

/// The exit code for a signal, and its description.
type Stop = (Exit, &'static str);

/// The signals that stop a command.
const STOPS: [(i32, Stop); 3] = [
    (SIGINT, (Exit::Interrupted, "interrupted")),
    (SIGTERM, (Exit::Terminated, "terminated")),
    (SIGHUP, (Exit::HungUp, "the terminal has closed")),
];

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
        // After a deferred signal, the work must not even begin.
        biased;
        (exit, name) = signal() => Err(Failure::new(exit, format!("{name}: {rest}"))),
        done = work => done,
    }
}

/// Like [`unless_stopped`], for a whole command. That may first block on a password or on standard
/// input, where a signal must keep its default action. If the command reports a signal itself, it
/// is left to finish its cleanup.
///
/// # Errors
/// `command` fails, or is interrupted.
pub async fn report_interruption<T>(
    command: impl Future<Output = Result<T, Failure>>,
    rest: &str,
) -> Result<T, Failure> {
    let mut reported = REPORTED.load(Ordering::SeqCst);
    let unreported = async {
        loop {
            let stop = next_signal().await;
            // Let the command see the same signal first.
            tokio::task::yield_now().await;
            if REPORTED.load(Ordering::SeqCst) == reported {
                return stop;
            }
            reported = REPORTED.load(Ordering::SeqCst);
        }
    };
    tokio::select! {
        biased;
        done = command => done,
        (exit, name) = unreported => Err(Failure::new(exit, format!("{name}: {rest}"))),
    }
}

/// Lets the process continue if its terminal closes, as under `nohup`. A job whose position is only
/// in memory could not be continued otherwise, and nobody would see the command that it prints.
///
/// The shell resets this setting for each command, in [`begin_shell_command`].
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
    static REGISTRATION: Once = Once::new();
    REGISTRATION.call_once(|| {
        for (number, _) in handled_signals() {
            // The handler itself sets the value, so a blocked thread finds it as soon as it resumes.
            let value = usize::try_from(number).unwrap_or_default();
            drop(signal_hook::flag::register_usize(number, Arc::clone(&DEFERRED), value));
        }
    });
}

/// Begins a command of the shell, where no signal terminates the process. Signals are deferred, and
/// those for earlier commands are forgotten.
pub fn begin_shell_command() {
    defer();
    forget_deferred();
    IGNORES_HANGUPS.store(false, Ordering::Relaxed);
    REPORTED_BEFORE_COMMAND.store(REPORTED.load(Ordering::SeqCst), Ordering::SeqCst);
}

/// Forgets a deferred signal, because the caller has handled it with listeners of its own.
pub(crate) fn forget_deferred() {
    DEFERRED.store(0, Ordering::SeqCst);
}

/// The failure for a deferred signal that no wait has reported yet.
pub fn unreported() -> Option<Failure> {
    deferred().map(|(exit, name)| Failure::new(exit, name))
}

/// Whether the current command has got a signal since [`defer`], reported or not.
pub(crate) fn has_arrived() -> bool {
    deferred().is_some()
        || REPORTED.load(Ordering::SeqCst) != REPORTED_BEFORE_COMMAND.load(Ordering::SeqCst)
}

fn handled_signals() -> impl Iterator<Item = (i32, Stop)> {
    STOPS.into_iter().filter(|(number, _)| *number != SIGHUP || is_hangup_fatal())
}

fn is_ignored((exit, _): Stop) -> bool {
    exit == Exit::HungUp && IGNORES_HANGUPS.load(Ordering::Relaxed)
}

fn deferred() -> Option<Stop> {
    let deferred = i32::try_from(DEFERRED.load(Ordering::SeqCst)).ok()?;
    let (_, stop) = STOPS.into_iter().find(|(number, _)| *number == deferred)?;
    (!is_ignored(stop)).then_some(stop)
}

/// Waits for a signal, and records that the caller reports it.
async fn signal() -> Stop {
    let stop = next_signal().await;
    REPORTED.fetch_add(1, Ordering::SeqCst);
    forget_deferred();
    stop
}

/// Returns a deferred signal, or else waits for one.
async fn next_signal() -> Stop {
    let listen = |(number, stop)| Some((unix::signal(SignalKind::from_raw(number)).ok()?, stop));
    // Without handlers, the signals keep their default action.
    let mut listeners: Vec<_> = handled_signals().filter_map(listen).collect();
    if let Some(stop) = deferred() {
        return stop;
    }
    poll_fn(|context| {
        for (listener, stop) in &mut listeners {
            if !is_ignored(*stop) && listener.poll_recv(context).is_ready() {
                return Poll::Ready(*stop);
            }
        }
        Poll::Pending
    })
    .await
}
