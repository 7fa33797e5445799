//! Lets Ctrl-C cancel a script that the shell loads, and reports what became of the script.

use std::{
    future::pending,
    io::{self, Read},
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use rq_client::Client;
use rq_terminal::{
    cancel,
    failure::{Exit, Failure},
    terminal::say,
};

use crate::{backup::input::BackupInput, signals::unless_stopped};

/// Ends an upload with an error after Ctrl-C. A node ignores a partial script.
struct InterruptibleReader {
    inner: Box<dyn Read + Send>,
    is_interrupted: Arc<AtomicBool>,
}

impl Read for InterruptibleReader {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.is_interrupted.load(Ordering::SeqCst) {
            return Err(io::Error::other("interrupted"));
        }
        self.inner.read(buffer)
    }
}

/// Passes a script to `send`. The first Ctrl-C cancels the script and waits for its outcome. A second one, or
/// another signal, stops waiting and reports `rest`.
pub(super) async fn send_cancellable_script(
    client: &Client,
    source: BackupInput,
    send: impl AsyncFnOnce(BackupInput) -> Result<(), Failure>,
    rest: &str,
) -> Result<(), Failure> {
    let is_interrupted = Arc::new(AtomicBool::new(false));
    let reader =
        InterruptibleReader { inner: source.reader, is_interrupted: Arc::clone(&is_interrupted) };
    let source = BackupInput { reader: Box::new(reader), ..source };
    let mut sending = pin!(send(source));
    match unless_stopped(sending.as_mut(), rest).await {
        Err(Failure { exit: Exit::Interrupted, .. }) => {}
        result => return result,
    }

    is_interrupted.store(true, Ordering::SeqCst);
    let cancelling = async {
        cancel::own_write(client).await;
        pending().await
    };
    let outcome = async {
        tokio::select! {
            biased;
            result = cancelling => result,
            result = sending => result,
        }
    };
    match unless_stopped(outcome, rest).await {
        Ok(()) => {
            say("the script was committed before Ctrl-C could cancel it");
            Ok(())
        }
        Err(failure) if failure.exit.is_signal() || failure.exit == Exit::OutcomeUnknown => {
            Err(failure)
        }
        Err(failure) => Err(Failure { exit: Exit::Interrupted, ..failure }),
    }
}
