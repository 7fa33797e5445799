//! Runs the command of `archive watch`, as the entry point of a container must.

use std::{
    ffi::OsString,
    io,
    process::{self, Command},
    thread,
};

use rq_terminal::{
    failure::{Exit, Failure},
    interruption,
    signals::{self, Action, Terminations},
};
use rustix::process::{
    Pid, Signal, WaitOptions, kill_process, test_kill_process_group, wait, waitpid,
};
use signal_hook::iterator::{SignalsInfo, exfiltrator::WithRawSiginfo};
use tokio::sync::mpsc::{self, UnboundedReceiver};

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
    signals: UnboundedReceiver<CaughtSignal>,
    /// The exit code, once the command has been reaped.
    code: Option<u8>,
}

struct CaughtSignal {
    signal: Signal,
    /// Whether a terminal has sent the signal, to the whole process group.
    is_from_terminal: bool,
}

impl Child {
    /// Starts the command, if there is one, without the environment variable `secret`.
    pub(super) fn start(command: &[OsString], secret: &str) -> Result<Option<Self>, Failure> {
        let Some((program, arguments)) = command.split_first() else { return Ok(None) };
        let failed = |error: io::Error| {
            let exit =
                if error.kind() == io::ErrorKind::NotFound { Exit::NotFound } else { Exit::Failed };
            Failure::new(exit, format!("{} cannot be started: {error}", program.display()))
        };

        // The signals now belong to the command. SIGHUP does so even after its exit, and must not
        // cut short the archiving of its last changes.
        let signals = catch_signals().map_err(failed)?;
        interruption::ignore_hangups();
        set_stop_actions(Action::Ignore);
        interruption::check()?;

        let child =
            Command::new(program).args(arguments).env_remove(secret).spawn().map_err(failed)?;
        Ok(Some(Self { id: Pid::from_child(&child), signals, code: None }))
    }

    /// Forwards signals until the command exits, and returns its exit code.
    /// The call can be cancelled and repeated.
    pub(super) async fn wait(&mut self) -> Result<u8, Failure> {
        loop {
            if let Some(code) = self.code {
                set_stop_actions(Action::Cancel);
                return Ok(code);
            }
            let CaughtSignal { signal, is_from_terminal } =
                self.signals.recv().await.expect("the thread outlives the receiver");
            if signal == Signal::CHILD {
                let failed =
                    |error| Failure::new(Exit::Failed, format!("waiting for the command: {error}"));
                let code = self.reap().map_err(failed)?;
                self.code = code.map(|code| u8::try_from(code).unwrap_or(u8::MAX));
            } else if !is_from_terminal || self.has_own_process_group() {
                // The ID stays valid until the command is reaped.
                kill_process(self.id, signal).unwrap_or_default();
            }
        }
    }

    fn has_own_process_group(&self) -> bool {
        test_kill_process_group(self.id).is_ok()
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

/// Sets what Ctrl-C and SIGTERM do to the watcher itself.
fn set_stop_actions(action: Action) {
    signals::set_action(signals::Signal::Interrupt, action);
    signals::set_action(signals::Signal::Terminate, action);
}

fn catch_signals() -> io::Result<UnboundedReceiver<CaughtSignal>> {
    let mut signals = SignalsInfo::<WithRawSiginfo>::new(SIGNALS.map(Signal::as_raw))?;
    let (sender, receiver) = mpsc::unbounded_channel();
    thread::Builder::new().name("rq-signals".to_owned()).spawn(move || {
        let mut terminations = Terminations::default();
        for info in &mut signals {
            // The codes of `kill` and its relatives are zero or negative.
            #[cfg(target_os = "linux")]
            let is_from_kernel = info.si_code > 0;
            #[cfg(not(target_os = "linux"))]
            let is_from_kernel = info.si_pid == 0;
            let Some(signal) = Signal::from_named_raw(info.si_signo) else { continue };
            if signal == Signal::TERM && terminations.is_duplicate() {
                continue;
            }
            let is_from_terminal = is_from_kernel && TERMINAL_SIGNALS.contains(&signal);
            if sender.send(CaughtSignal { signal, is_from_terminal }).is_err() {
                return;
            }
        }
    })?;
    Ok(receiver)
}
