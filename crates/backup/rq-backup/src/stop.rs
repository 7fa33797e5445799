//! Cancels work at shutdown.

use tokio::sync::watch;

use crate::error::Error;

/// Turns `true`, or loses its sender, at shutdown.
pub(crate) type Stop = watch::Receiver<bool>;

/// Waits for shutdown.
pub(crate) async fn stopped(stop: &mut Stop) {
    // An error means that the sender is gone.
    drop(stop.wait_for(|stop| *stop).await);
}

/// Awaits `work`, and cancels it at shutdown.
///
/// # Errors
/// Those of `work`, or [`Error::Stopped`].
pub(crate) async fn unless_stopped<T>(
    stop: &mut Stop,
    work: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    tokio::select! {
        biased;
        () = stopped(stop) => Err(Error::Stopped),
        done = work => done,
    }
}
