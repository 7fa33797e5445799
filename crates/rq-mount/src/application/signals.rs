//! The signals that a supervisor handles.

use std::{io, task::Poll};

use rustix::process::Signal;
use tokio::signal::unix::{self, SignalKind};

use crate::command::FORWARDED;

/// The handlers of the forwarded signals and of SIGCHLD.
pub(crate) struct Signals(Vec<(Signal, unix::Signal)>);

impl Signals {
    pub(crate) fn install() -> io::Result<Self> {
        let install = |it: Signal| Ok((it, unix::signal(SignalKind::from_raw(it.as_raw()))?));
        FORWARDED
            .into_iter()
            .chain([Signal::CHILD])
            .map(install)
            .collect::<Result<_, _>>()
            .map(Self)
    }

    pub(crate) async fn next(&mut self) -> Signal {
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
