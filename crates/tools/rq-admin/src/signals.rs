//! Handles Ctrl-C and SIGTERM for work that needs cleanup.

use rq_terminal::failure::{Exit, Failure};
use tokio::signal::unix::{self, SignalKind};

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

/// Lets the process continue if its terminal closes, as under `nohup`. A job whose position is only
/// in memory could not be continued otherwise, and nobody would see the command that it prints.
pub fn ignore_hangups() {
    // The handler outlives this listener.
    drop(unix::signal(SignalKind::hangup()));
}

/// Waits for Ctrl-C or SIGTERM, and returns the corresponding failure.
pub async fn stopped() -> Failure {
    let (exit, name) = signal().await;
    Failure::new(exit, name)
}

/// Waits for Ctrl-C or SIGTERM.
async fn signal() -> (Exit, &'static str) {
    let (Ok(mut interrupt), Ok(mut terminate)) =
        (unix::signal(SignalKind::interrupt()), unix::signal(SignalKind::terminate()))
    else {
        // Without handlers, the signals keep their default action.
        return std::future::pending().await;
    };
    tokio::select! {
        _ = interrupt.recv() => (Exit::Interrupted, "interrupted"),
        _ = terminate.recv() => (Exit::Terminated, "terminated"),
    }
}
