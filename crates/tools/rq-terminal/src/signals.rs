//! Turns Ctrl-C, SIGTERM and SIGHUP into the cancellation of the current command's token.
//!
//! This is the only state about signals in `rqctl` and `rqsh`. Commands use it through
//! [`interruption`](crate::interruption).

use std::{
    fs, process,
    sync::{
        Arc, LazyLock, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use signal_hook::{consts, flag, iterator::Signals, low_level};
use tokio_util::sync::CancellationToken;

use crate::{
    failure::{Exit, Failure},
    modes,
    terminal::say,
};

/// How long a signal waits for a blocked command that has nothing to clean up.
const BLOCKED_TIMEOUT: Duration = Duration::from_secs(1);

/// How long a second signal waits for any command to react.
const REPORT_TIMEOUT: Duration = Duration::from_secs(5);

/// A SIGTERM that is repeated within this time counts once.
const DUPLICATE_TIME: Duration = Duration::from_secs(1);

static STATE: LazyLock<Mutex<SignalState>> = LazyLock::new(Mutex::default);

/// A signal that stops a command. If several have arrived, the greatest one is reported.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Signal {
    /// SIGINT, as from Ctrl-C.
    Interrupt,
    /// SIGHUP, as when the terminal closes.
    Hangup,
    /// SIGTERM.
    Terminate,
}

impl Signal {
    /// All signals.
    pub const ALL: [Self; 3] = [Self::Interrupt, Self::Hangup, Self::Terminate];

    fn number(self) -> i32 {
        match self {
            Self::Interrupt => consts::SIGINT,
            Self::Hangup => consts::SIGHUP,
            Self::Terminate => consts::SIGTERM,
        }
    }

    pub(crate) fn failure(self) -> Failure {
        match self {
            Self::Interrupt => Failure::new(Exit::Interrupted, "interrupted"),
            Self::Hangup => Failure::new(Exit::HungUp, "the terminal has closed"),
            Self::Terminate => Failure::new(Exit::Terminated, "terminated"),
        }
    }

    /// Ends the process by this signal, so that a loop in the calling shell ends too.
    pub fn end_process(self) -> ! {
        modes::restore();
        // The first process of a container is immune to the default actions.
        if process::id() != 1 {
            drop(low_level::emulate_default_handler(self.number()));
        }
        low_level::exit(self.failure().exit as i32)
    }
}

/// What a signal does.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Action {
    /// The process ends at once, after it has printed any remainder.
    #[default]
    EndProcess,
    /// The command's token is cancelled.
    Cancel,
    /// Nothing happens.
    Ignore,
}

/// Recognizes a duplicate SIGTERM. `timeout` signals its command, and then the whole process group.
#[derive(Debug, Default)]
pub struct Terminations {
    /// When the last SIGTERM arrived that was no duplicate.
    last: Option<Instant>,
}

impl Terminations {
    /// Records a SIGTERM, and returns whether it only repeats the previous one.
    pub fn is_duplicate(&mut self) -> bool {
        if self.last.is_some_and(|last| last.elapsed() < DUPLICATE_TIME) {
            return true;
        }
        self.last = Some(Instant::now());
        false
    }
}

#[derive(Default)]
pub(crate) struct SignalState {
    terminations: Terminations,
    /// For each signal, a flag that its handler sets.
    arrivals: [Arc<AtomicBool>; 3],
    pub(crate) actions: [Action; 3],
    /// For each signal, whether it must never end the process.
    is_survived: [bool; 3],
    /// Cancelled while a signal is pending. Taking the signal renews the token for a second one.
    pub(crate) token: CancellationToken,
    /// How often the token has been renewed.
    renewals: u64,
    /// The signal to which the command has not reacted yet.
    pending: Option<Signal>,
    /// The signal that the command has received, whether it has reacted or not.
    received: Option<Signal>,
    /// What the command leaves behind if it stops now. `None` means that it has changed nothing.
    pub(crate) remainder: Option<String>,
    /// Whether the command has anything to clean up or to report after a signal.
    pub(crate) needs_cleanup: bool,
}

impl SignalState {
    /// Returns the pending signal, to which the caller must react.
    pub(crate) fn take(&mut self) -> Option<Signal> {
        let signal = self.pending.take()?;
        self.token = CancellationToken::new();
        self.renewals += 1;
        Some(signal)
    }

    /// The failure of a command that `signal` stops now.
    pub(crate) fn failure(&self, signal: Signal) -> Failure {
        let Failure { exit, message } = signal.failure();
        let remainder = self.remainder.as_deref().unwrap_or("nothing was changed");
        Failure::new(exit, format!("{message}: {remainder}"))
    }

    /// Ends the process as the default action would, if the command has nothing to report.
    pub(crate) fn end_process_if_trivial(&self, signal: Signal) {
        if !self.needs_cleanup && self.remainder.is_none() {
            signal.end_process();
        }
    }

    pub(crate) fn receive(&mut self, signal: Signal) {
        if signal == Signal::Terminate && self.terminations.is_duplicate() {
            return;
        }

        let may_end_process = !self.is_survived[signal as usize];
        match self.actions[signal as usize] {
            Action::Ignore => return,
            Action::EndProcess if may_end_process => {
                if self.remainder.is_some() {
                    say(&self.failure(signal).message);
                }
                signal.end_process();
            }
            Action::EndProcess | Action::Cancel => {}
        }

        if may_end_process {
            let is_repeated = self.received.is_some();
            let renewals = self.renewals;
            thread::spawn(move || end_blocked_command(signal, is_repeated, renewals));
        }
        self.pending = self.pending.max(Some(signal));
        self.received = self.received.max(Some(signal));
        self.token.cancel();
    }
}

/// Locks the state, and brings it up to date. A thread that was blocked thus learns of a signal as
/// soon as it resumes, even if the thread that waits for signals has not run yet.
pub(crate) fn state() -> MutexGuard<'static, SignalState> {
    let mut state = STATE.lock().unwrap_or_else(PoisonError::into_inner);
    for signal in Signal::ALL {
        if state.arrivals[signal as usize].swap(false, Ordering::SeqCst) {
            state.receive(signal);
        }
    }
    state
}

/// Ends the process if the command does not react to a signal, as when it is blocked on a pipe.
fn end_blocked_command(signal: Signal, is_repeated: bool, renewals: u64) {
    thread::sleep(if is_repeated { REPORT_TIMEOUT } else { BLOCKED_TIMEOUT });

    let state = state();
    if state.renewals == renewals && (is_repeated || !state.needs_cleanup) {
        state.end_process_if_trivial(signal);
        let failure = state.failure(signal);
        modes::restore();
        say(&failure.message);
        low_level::exit(failure.exit as i32);
    }
}

/// Installs the handlers. Call this once. A signal that is ignored, as under `nohup`, stays so.
///
/// # Errors
/// The process is out of file descriptors or threads.
pub fn install() -> Result<(), Failure> {
    let failed = |error| Failure::new(Exit::Failed, format!("cannot handle signals: {error}"));

    // Only Linux reports the ignored signals. Elsewhere SIGHUP is left alone, because of `nohup`.
    let status = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    let mask = mask.and_then(|mask| u128::from_str_radix(mask.trim(), 16).ok());
    let is_ignored = |signal: Signal| match mask {
        Some(mask) => mask & (1 << (signal.number() - 1)) != 0,
        None => signal == Signal::Hangup,
    };

    // Handlers run in the order of registration, so a flag is set before the thread wakes up.
    let mut numbers = Vec::new();
    for signal in Signal::ALL.into_iter().filter(|signal| !is_ignored(*signal)) {
        let arrival = Arc::clone(&state().arrivals[signal as usize]);
        flag::register(signal.number(), arrival).map_err(failed)?;
        numbers.push(signal.number());
    }
    let mut wakeups = Signals::new(numbers).map_err(failed)?;
    let receive_all = move || wakeups.forever().for_each(|_| drop(state()));
    thread::Builder::new().name("signals".to_owned()).spawn(receive_all).map(drop).map_err(failed)
}

/// Sets what a signal does for the rest of the command, and returns the previous action.
pub fn set_action(signal: Signal, action: Action) -> Action {
    if cfg!(not(target_os = "linux")) && action == Action::Ignore {
        // SIGHUP has no handler there yet.
        drop(flag::register(signal.number(), Arc::default()));
    }
    std::mem::replace(&mut state().actions[signal as usize], action)
}

/// From now on, `signal` cancels the token where it would end the process, however often it arrives.
pub fn survive(signal: Signal) {
    state().is_survived[signal as usize] = true;
}

/// Stops a prompt if a signal is pending. A command without cleanup ends by that signal.
///
/// # Errors
/// A signal is pending, and stays so.
pub(crate) fn check_at_prompt() -> Result<(), Failure> {
    let state = state();
    let Some(signal) = state.pending else { return Ok(()) };
    if !state.is_survived[signal as usize] {
        state.end_process_if_trivial(signal);
    }
    Err(signal.failure())
}

/// Whether the current command has received a signal.
pub fn has_arrived() -> bool {
    state().received.is_some()
}

/// Gives the shell's next command a token that is not cancelled.
pub fn forget() {
    let mut state = state();
    state.take();
    state.received = None;
}

/// Ends a command or a write of the shell, after which signals end the process again. If SIGTERM
/// or SIGHUP has arrived, returns its failure instead: the shell must report that, and exit.
pub fn return_to_shell() -> Option<Failure> {
    let mut state = state();
    state.take();
    if state.received > Some(Signal::Interrupt) {
        return state.received.map(Signal::failure);
    }

    state.actions = Default::default();
    state.remainder = None;
    None
}
