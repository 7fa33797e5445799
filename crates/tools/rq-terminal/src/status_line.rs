//! Keeps a command from being silent on a terminal: after a second without output, a line on standard
//! error says what the command is doing.
//!
//! A [`StatusLine`] covers a whole command, and a [`Phase`] names a part of it. The line is drawn by a
//! thread of its own, so it also appears while the command blocks. Whatever else uses the terminal
//! holds a [`Pause`]. Messages, prompts, bars and the streams of `terminal` do so themselves; code
//! that hands the terminal to a child process must take one.

use std::{
    env,
    fs::File,
    io::{self, IsTerminal as _, Write as _},
    os::{
        fd::{AsFd as _, BorrowedFd},
        unix::fs::FileTypeExt as _,
    },
    sync::{
        LazyLock, Mutex, MutexGuard, PoisonError,
        mpsc::{self, RecvTimeoutError},
    },
    thread,
    time::{Duration, Instant},
};

use console::{Term, truncate_str};
use rustix::{
    process::getpgrp,
    termios::{LocalModes, tcgetattr, tcgetpgrp},
};

/// How long a command is silent before the line appears.
const DELAY: Duration = Duration::from_secs(1);

/// How often the line is redrawn.
const TICK: Duration = Duration::from_millis(250);

/// Moves the cursor to the start of its line, and erases that line.
const ERASE: &str = "\r\x1b[K";

static STATE: LazyLock<Mutex<LineState>> = LazyLock::new(|| Mutex::new(LineState::new()));

/// Whether the line may be drawn, and what it says.
struct LineState {
    /// The running command, if it has a [`StatusLine`].
    command: Option<RunningCommand>,
    /// The names of the current phases; the innermost is last.
    phases: Vec<&'static str>,
    /// The number of [`Pause`]s.
    pauses: usize,
    /// When the command has begun, or the last pause has ended.
    silent_since: Instant,
    /// Whether the cursor is in an unfinished line of data, which the line would overwrite.
    is_within_data: bool,
    is_drawn: bool,
}

#[derive(Clone, Copy)]
struct RunningCommand {
    /// What the command does outside its phases.
    activity: &'static str,
    /// Whether another program of a pipeline may be writing to the terminal.
    is_in_pipeline: bool,
}

impl LineState {
    fn new() -> Self {
        Self {
            command: None,
            phases: Vec::new(),
            pauses: 0,
            silent_since: Instant::now(),
            is_within_data: false,
            is_drawn: false,
        }
    }

    /// The text of the line, if it is due at `now`. In a pipeline, only phases are shown, as bars are.
    fn text(&self, now: Instant) -> Option<String> {
        let command = self.command?;
        let silence = now.saturating_duration_since(self.silent_since);
        if self.pauses > 0 || self.is_within_data || silence < DELAY {
            return None;
        }
        let name = match self.phases.last() {
            Some(phase) => *phase,
            None if command.is_in_pipeline => return None,
            None => command.activity,
        };
        Some(format!("{name}, after {}s ", silence.as_secs()))
    }

    fn redraw(&mut self) {
        let Some(text) = self.text(Instant::now()) else { return self.erase() };
        if is_terminal_taken() {
            // Erasing the line now could erase a prompt.
            self.is_drawn = false;
            return;
        }
        // A line that wraps cannot be erased.
        let width = usize::from(Term::stderr().size().1).saturating_sub(1);
        write(&format!("{ERASE}{}", truncate_str(&text, width, "")));
        self.is_drawn = true;
    }

    fn erase(&mut self) {
        if std::mem::take(&mut self.is_drawn) {
            write(ERASE);
        }
    }
}

fn state() -> MutexGuard<'static, LineState> {
    STATE.lock().unwrap_or_else(PoisonError::into_inner)
}

fn write(text: &str) {
    // A closed stream leaves nowhere to report the error.
    drop(io::stderr().write_all(text.as_bytes()));
}

/// Whether this process runs in the background, or another program has turned off the echo, as a pager
/// or a prompt for a password does.
fn is_terminal_taken() -> bool {
    tcgetpgrp(io::stderr()).is_ok_and(|foreground| foreground != getpgrp())
        || tcgetattr(io::stderr()).is_ok_and(|modes| !modes.local_modes.contains(LocalModes::ECHO))
}

fn is_pipe(stream: BorrowedFd<'_>) -> bool {
    let metadata = stream.try_clone_to_owned().and_then(|copy| File::from(copy).metadata());
    metadata.is_ok_and(|found| found.file_type().is_fifo() || found.file_type().is_socket())
}

/// Shows the line whenever the command is silent, until this is dropped.
#[derive(Debug)]
pub struct StatusLine {
    /// Dropping this ends the thread that draws the line.
    _stop: mpsc::Sender<()>,
}

impl StatusLine {
    /// Starts the line for a command that does `activity`, such as "comparing". Returns `None` unless
    /// standard error is a terminal that can erase a line.
    pub fn start(activity: &'static str) -> Option<Self> {
        if !io::stderr().is_terminal() || env::var_os("TERM").is_none_or(|kind| kind == "dumb") {
            return None;
        }
        let (stop, stopped) = mpsc::channel();
        let draw = move || {
            while stopped.recv_timeout(TICK) == Err(RecvTimeoutError::Timeout) {
                state().redraw();
            }
        };
        // The command can run without the line.
        thread::Builder::new().name("status-line".to_owned()).spawn(draw).ok()?;
        let is_in_pipeline = is_pipe(io::stdin().as_fd()) || is_pipe(io::stdout().as_fd());
        let mut state = state();
        state.command = Some(RunningCommand { activity, is_in_pipeline });
        state.silent_since = Instant::now();
        state.is_within_data = false;
        Some(Self { _stop: stop })
    }
}

impl Drop for StatusLine {
    fn drop(&mut self) {
        let mut state = state();
        state.command = None;
        state.erase();
    }
}

/// Names what the command is doing, until this is dropped.
#[derive(Debug)]
#[must_use = "the phase ends when this is dropped"]
pub struct Phase(&'static str);

impl Phase {
    /// Begins a phase, such as "waiting for the archive".
    pub fn begin(name: &'static str) -> Self {
        state().phases.push(name);
        Self(name)
    }
}

impl Drop for Phase {
    fn drop(&mut self) {
        let mut state = state();
        // Concurrent phases may end in any order.
        if let Some(position) = state.phases.iter().rposition(|name| *name == self.0) {
            state.phases.remove(position);
        }
    }
}

/// Keeps the line off the terminal, until a second after this is dropped.
#[derive(Debug)]
#[must_use = "the pause ends when this is dropped"]
pub struct Pause(());

impl Pause {
    /// Erases the line, and begins the pause.
    pub fn begin() -> Self {
        let mut state = state();
        state.pauses += 1;
        state.erase();
        Self(())
    }

    /// Begins a pause in which `data` is written to the terminal. The line stays off until further data
    /// ends with a line break.
    pub(crate) fn for_data(data: &[u8]) -> Self {
        let pause = Self::begin();
        if let Some(last) = data.last() {
            state().is_within_data = *last != b'\n';
        }
        pause
    }
}

impl Drop for Pause {
    fn drop(&mut self) {
        let mut state = state();
        state.pauses -= 1;
        state.silent_since = Instant::now();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_line_is_due_only_after_a_silence_that_nothing_else_fills() {
        let command = RunningCommand { activity: "working", is_in_pipeline: false };
        let piped = RunningCommand { is_in_pipeline: true, ..command };
        let silent = || LineState { command: Some(command), ..LineState::new() };
        let early = silent();
        assert_eq!(early.text(early.silent_since + DELAY / 2), None);
        for (state, expected) in [
            (silent(), Some("working, after 3s ")),
            (LineState { phases: vec!["outer", "inner"], ..silent() }, Some("inner, after 3s ")),
            (LineState { command: None, phases: vec!["inner"], ..silent() }, None),
            (LineState { pauses: 1, ..silent() }, None),
            (LineState { is_within_data: true, ..silent() }, None),
            (LineState { command: Some(piped), ..silent() }, None),
            (
                LineState { command: Some(piped), phases: vec!["inner"], ..silent() },
                Some("inner, after 3s "),
            ),
        ] {
            assert_eq!(state.text(state.silent_since + 3 * DELAY).as_deref(), expected);
        }
    }
}
