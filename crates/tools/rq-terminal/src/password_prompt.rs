//! Asks for a password on the terminal. A signal ends the prompt at once, and restores the echo.

use std::{
    fs::File,
    io::{self, BufRead as _, BufReader},
    thread,
    time::Duration,
};

use console::Term;
use rustix::{
    fs::{Mode, OFlags},
    termios::{LocalModes, OptionalActions, tcgetattr, tcgetpgrp, tcsetattr},
};

use crate::{
    failure::{Exit, Failure},
    modes::{self, PromptGuard},
    signals,
    status_line::Pause,
    terminal::{can_ask, printable},
};

/// How often the prompt for a password checks for a line or a signal.
const PROMPT_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Prompts for a password without echoing it.
///
/// # Errors
/// There is no terminal to ask on, or a signal arrives.
pub fn ask_password(user: &str) -> Result<String, Failure> {
    let no_password = || {
        let text = format!("no password for {user}: use --password-file or RQ_PASSWORD");
        Failure::new(Exit::Unauthorized, text)
    };
    if !can_ask() {
        return Err(no_password());
    }
    let _pause = Pause::begin();
    let _guard = PromptGuard::begin("");
    let terminal = Term::stderr();
    let show_prompt = || terminal.write_str(&printable(&format!("Password for {user}: ")));
    let Some(input) = open_controlling_terminal() else {
        return show_prompt().and_then(|()| terminal.read_secure_line()).map_err(|_| no_password());
    };

    let mut hidden = tcgetattr(&input).map_err(|_| no_password())?;
    hidden.local_modes.remove(LocalModes::ECHO);
    tcsetattr(&input, OptionalActions::Flush, &hidden).map_err(|_| no_password())?;
    let line = match show_prompt() {
        Ok(()) => read_line_until_signal(input),
        Err(error) => Ok(Err(error)),
    };

    modes::restore();
    // The terminal has not echoed the end of the line.
    drop(terminal.write_line(""));
    line?.map_err(|_| no_password())
}

/// Opens the terminal on standard input for reads that do not block, if its Ctrl-C reaches us.
fn open_controlling_terminal() -> Option<File> {
    tcgetpgrp(io::stdin()).ok()?;
    let flags = OFlags::RDONLY | OFlags::NONBLOCK | OFlags::CLOEXEC;
    rustix::fs::open("/dev/tty", flags, Mode::empty()).ok().map(File::from)
}

/// Polls for a line, because a blocking read would resume after a signal.
fn read_line_until_signal(input: File) -> Result<io::Result<String>, Failure> {
    let mut input = BufReader::new(input);
    let mut line = String::new();
    loop {
        signals::check_at_prompt()?;
        match input.read_line(&mut line) {
            Ok(_) => return Ok(Ok(line.trim_end_matches(['\r', '\n']).to_owned())),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                thread::sleep(PROMPT_POLL_INTERVAL);
            }
            Err(error) => return Ok(Err(error)),
        }
    }
}
