//! Runs blocking work beside the runtime of a command.

use std::thread;

use rq_terminal::failure::{Exit, Failure};
use tokio::sync::oneshot;

/// Runs blocking work on its own thread, so that Ctrl-C is still handled. The work gets a function that says whether
/// its result is still wanted.
///
/// # Errors
/// The thread panicked.
pub async fn in_thread<T: Send + 'static>(
    work: impl FnOnce(&dyn Fn() -> bool) -> T + Send + 'static,
) -> Result<T, Failure> {
    let (sender, receiver) = oneshot::channel();
    thread::spawn(move || {
        let done = work(&|| !sender.is_closed());
        // The receiver is gone after an interruption.
        drop(sender.send(done));
    });
    receiver.await.map_err(|_| Failure::new(Exit::Failed, "the file could not be read completely"))
}
