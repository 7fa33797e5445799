//! Lets a signal end an upload, and Ctrl-C cancel a script that the shell has loaded.

use std::{
    future::pending,
    io::{self, Read},
    pin::pin,
};

use rq_client::Client;
use rq_terminal::{
    cancel,
    failure::{Exit, Failure},
    interruption::{self, unless_stopped},
    signals,
    terminal::say,
};

/// Ends an upload with an error after a signal, so that the node ignores what it has received.
/// Ctrl-C also ends the program that feeds a pipe, and the end of its output must not count.
pub(super) struct InterruptibleReader<R>(R);

impl<R> InterruptibleReader<R> {
    pub(super) fn new(reader: R) -> Self {
        interruption::require_cleanup();
        Self(reader)
    }
}

impl<R: Read> Read for InterruptibleReader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.0.read(buffer)?;
        if signals::has_arrived() { Err(io::Error::other("interrupted")) } else { Ok(count) }
    }
}

/// Waits for `sending` a script. The first Ctrl-C cancels the script and waits for its outcome. A
/// second one, or another signal, stops waiting.
pub(super) async fn send_cancellable_script(
    client: &Client,
    sending: impl Future<Output = Result<(), Failure>>,
) -> Result<(), Failure> {
    let mut sending = pin!(sending);
    match unless_stopped(sending.as_mut()).await {
        Err(Failure { exit: Exit::Interrupted, .. }) => {}
        result => return result,
    }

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
    match unless_stopped(Box::pin(outcome)).await {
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
