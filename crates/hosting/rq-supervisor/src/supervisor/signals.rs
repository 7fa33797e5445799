//! The signals that a supervisor handles.

use std::{io, task::Poll};

use rustix::process::Signal;
use tokio::signal::unix::{self, SignalKind};

use crate::command::forwarded_signals;

/// The handlers of the forwarded signals and of SIGCHLD.
pub struct Signals(Vec<(Signal, unix::Signal)>);

impl Signals {
    /// Installs the handlers.
    pub fn install() -> io::Result<Self> {
        let install = |it: Signal| Ok((it, unix::signal(SignalKind::from_raw(it.as_raw()))?));
        forwarded_signals().chain([Signal::CHILD]).map(install).collect::<Result<_, _>>().map(Self)
    }

    /// Waits for a signal.
    pub async fn next(&mut self) -> Signal {
        std::future::poll_fn(|context| {
            let ready = self
                .0
                .iter_mut()
                .find_map(|(it, stream)| stream.poll_recv(context).is_ready().then_some(*it));
            ready.map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }
}
