//! The signals that a supervisor handles.

use std::{io, task::Poll, time::Duration};

use rustix::process::Signal;
use tokio::{
    signal::unix::{self, SignalKind},
    time::Instant,
};

use crate::command::forwarded_signals;

/// A SIGTERM that is repeated within this time counts once, because `timeout` sends it twice.
const DUPLICATE_TIME: Duration = Duration::from_secs(1);

/// The handlers of the forwarded signals and of SIGCHLD.
pub struct Signals {
    streams: Vec<(Signal, unix::Signal)>,
    last_termination: Option<Instant>,
}

impl Signals {
    /// Installs the handlers.
    pub fn install() -> io::Result<Self> {
        let install = |it: Signal| Ok((it, unix::signal(SignalKind::from_raw(it.as_raw()))?));
        let streams = forwarded_signals().chain([Signal::CHILD]).map(install);
        Ok(Self { streams: streams.collect::<io::Result<_>>()?, last_termination: None })
    }

    /// Waits for a signal.
    pub async fn next(&mut self) -> Signal {
        loop {
            let signal = self.receive().await;
            if signal != Signal::TERM {
                return signal;
            }
            if self.last_termination.is_none_or(|last| last.elapsed() >= DUPLICATE_TIME) {
                self.last_termination = Some(Instant::now());
                return signal;
            }
        }
    }

    async fn receive(&mut self) -> Signal {
        std::future::poll_fn(|context| {
            let ready = self
                .streams
                .iter_mut()
                .find_map(|(it, stream)| stream.poll_recv(context).is_ready().then_some(*it));
            ready.map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }
}
