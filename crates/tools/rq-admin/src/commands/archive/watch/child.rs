//! Runs the command of `archive watch`, as the entry point of a container must.

use std::{
    ffi::OsString,
    future::poll_fn,
    io::{self, IsTerminal as _},
    process::{self, Command},
    task::Poll,
};

use rq_terminal::failure::{Exit, Failure};
use rustix::process::{Pid, Signal, WaitOptions, kill_process, wait, waitpid};
use tokio::signal::unix::{self, SignalKind};

/// The signals that are caught. All but the first are forwarded.
const SIGNALS: [Signal; 8] = [
    Signal::CHILD,
    Signal::TERM,
    Signal::HUP,
    Signal::USR1,
    Signal::USR2,
    Signal::INT,
    Signal::QUIT,
    Signal::WINCH,
];
/// A terminal sends these to the command too. Many programs take a second Ctrl-C as an order to abort.
const TERMINAL_SIGNALS: [Signal; 3] = [Signal::INT, Signal::QUIT, Signal::WINCH];
/// Shells add this to the number of the signal that has killed a process.
const KILLED_CODE: i32 = 128;

/// A running command.
pub(super) struct Child {
    id: Pid,
    signals: Vec<(Signal, unix::Signal)>,
}

impl Child {
    /// Starts the command, if there is one, without the environment variable `secret`.
    pub(super) fn start(command: &[OsString], secret: &str) -> Result<Option<Self>, Failure> {
        let Some((program, arguments)) = command.split_first() else { return Ok(None) };
        let start = || {
            let catch =
                |signal: Signal| Ok((signal, unix::signal(SignalKind::from_raw(signal.as_raw()))?));
            let signals = SIGNALS.into_iter().map(catch).collect::<io::Result<_>>()?;
            let child = Command::new(program).args(arguments).env_remove(secret).spawn()?;
            Ok(Some(Self { id: Pid::from_child(&child), signals }))
        };
        start().map_err(|error: io::Error| {
            let exit =
                if error.kind() == io::ErrorKind::NotFound { Exit::NotFound } else { Exit::Failed };
            Failure::new(exit, format!("{} cannot be started: {error}", program.display()))
        })
    }

    /// Forwards signals until the command exits, and returns its exit code.
    pub(super) async fn wait(mut self) -> Result<u8, Failure> {
        loop {
            let signal = poll_fn(|context| {
                let arrived = self.signals.iter_mut().find_map(|(signal, stream)| {
                    stream.poll_recv(context).is_ready().then_some(*signal)
                });
                arrived.map_or(Poll::Pending, Poll::Ready)
            })
            .await;
            if signal == Signal::CHILD {
                let failed =
                    |error| Failure::new(Exit::Failed, format!("waiting for the command: {error}"));
                if let Some(code) = self.reap().map_err(failed)? {
                    return Ok(u8::try_from(code).unwrap_or(u8::MAX));
                }
            } else if !(TERMINAL_SIGNALS.contains(&signal) && io::stdin().is_terminal()) {
                // The ID stays valid until the command is reaped.
                kill_process(self.id, signal).unwrap_or_default();
            }
        }
    }

    /// The command's exit code, if it has exited. Process 1 also reaps the orphans of its container.
    fn reap(&self) -> io::Result<Option<i32>> {
        let next = || {
            if process::id() == 1 {
                wait(WaitOptions::NOHANG)
            } else {
                waitpid(Some(self.id), WaitOptions::NOHANG)
            }
        };
        while let Some((id, status)) = next()? {
            if id == self.id {
                return Ok(status
                    .exit_status()
                    .or(status.terminating_signal().map(|signal| KILLED_CODE + signal)));
            }
        }
        Ok(None)
    }
}
