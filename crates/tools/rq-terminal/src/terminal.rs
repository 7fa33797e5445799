//! Prints output and prompts: data to standard output, everything else to standard error.

use std::{
    borrow::Cow,
    io::{self, IsTerminal as _, Read, Write},
    sync::atomic::{AtomicBool, Ordering},
};

use clap::ColorChoice;
use console::Term;
use serde_json::{Value, json};

use crate::{
    failure::{Exit, Failure},
    modes::PromptGuard,
    status_line::Pause,
};

/// Whether messages on standard error are written as JSON.
static SAYS_JSON: AtomicBool = AtomicBool::new(false);

/// How risky a change is, which determines how it is confirmed.
#[derive(Clone, Debug)]
pub enum Danger {
    /// The change can be undone; the user answers yes or no.
    Moderate,
    /// Data or the quorum is at risk; the user must type this name.
    Severe(String),
    /// Like [`Self::Severe`], for something that has several names.
    SevereAnyOf {
        /// The name that the prompt asks for.
        name: String,
        /// Other names that are accepted.
        aliases: Vec<String>,
    },
}

/// The confirmations given in advance on the command line.
#[derive(Clone, Debug, Default)]
pub struct Consent {
    /// `--yes`.
    pub yes: bool,
    /// `--confirm`.
    pub confirm: Option<String>,
}

impl Consent {
    /// Asks for confirmation of a change, unless it was given in advance.
    ///
    /// # Errors
    /// The user declines, or there is no terminal to ask on.
    pub fn ask(&self, change: &str, danger: &Danger) -> Result<(), Failure> {
        let refused = |reason: String| Failure::new(Exit::Refused, reason);
        let can_ask = can_ask();
        match danger {
            // `--confirm NAME` implies `--yes`.
            Danger::Moderate if self.yes || self.confirm.is_some() => Ok(()),
            Danger::Moderate if !can_ask => {
                Err(refused(format!("{change}: not done without --yes")))
            }
            Danger::Moderate => match question(&format!("{change}. Continue? [y/N] "))?.as_str() {
                "y" | "Y" | "yes" => Ok(()),
                _ => Err(refused("nothing was changed".to_owned())),
            },
            Danger::Severe(name) | Danger::SevereAnyOf { name, .. } => {
                let typed = match &self.confirm {
                    Some(typed) => typed.clone(),
                    None if !can_ask => {
                        return Err(refused(format!(
                            "{change}: not done without --confirm={}",
                            rq_text::command_line(&[name])
                        )));
                    }
                    None => question(&format!("{change}. Type {name} to continue: "))?,
                };
                let is_alias = matches!(danger, Danger::SevereAnyOf { aliases, .. } if aliases.contains(&typed));
                if typed == *name || is_alias {
                    return Ok(());
                }
                Err(refused(format!("{typed:?} is not {name:?}: nothing was changed")))
            }
        }
    }
}

/// Whether there is a terminal on which the user can answer a question.
pub fn can_ask() -> bool {
    io::stdin().is_terminal() && io::stderr().is_terminal()
}

fn question(text: &str) -> Result<String, Failure> {
    let _pause = Pause::begin();
    let _guard = PromptGuard::begin("");
    let terminal = Term::stderr();
    // Read key by key, so that Ctrl-C cancels the prompt even where the signal is caught.
    let answer = terminal.write_str(&printable(text)).and_then(|()| terminal.read_line());
    answer.map(|answer| answer.trim().to_owned()).map_err(|error| {
        let message = match error.kind() {
            io::ErrorKind::Interrupted => "nothing was changed".to_owned(),
            _ => format!("cannot read the confirmation: {error}"),
        };
        Failure::new(Exit::Refused, message)
    })
}

/// Reads the colour choice from the environment. `NO_COLOR` overrides `FORCE_COLOR`.
pub fn colours() -> ColorChoice {
    let value = |name| std::env::var_os(name).filter(|value| !value.is_empty());
    match (value("NO_COLOR"), value("FORCE_COLOR")) {
        (Some(_), _) => ColorChoice::Never,
        (None, Some(force)) if force != "0" => ColorChoice::Always,
        (None, _) => ColorChoice::Auto,
    }
}

/// Switches all further messages to JSON lines.
pub fn say_all_as_json() {
    SAYS_JSON.store(true, Ordering::Relaxed);
}

/// Prints a message to standard error.
pub fn say(text: &str) {
    if SAYS_JSON.load(Ordering::Relaxed) {
        say_json(&json!({ "message": text }));
    } else {
        say_line(text);
    }
}

/// Prints a JSON value as one line on standard error.
pub fn say_json(value: &Value) {
    say_line(&value.to_string());
}

fn say_line(text: &str) {
    let _pause = Pause::for_data(b"\n");
    // A closed stream leaves nowhere to report the error.
    drop(writeln!(io::stderr(), "{}", printable(text)));
}

/// Prints a warning to standard error.
pub fn warn(text: &str) {
    say(&format!("warning: {text}"));
}

/// Clears the screen, for output that is refreshed periodically.
///
/// # Errors
/// Standard output is not a terminal.
pub fn clear() -> Result<(), Failure> {
    let screen = Term::stdout();
    if !screen.is_term() {
        let message = "standard output is not a terminal: repeat the command instead";
        return Err(Failure::new(Exit::Usage, message));
    }
    screen.clear_screen().map_err(|error| Failure::new(Exit::Failed, error.to_string()))
}

/// Writes data to standard output.
///
/// # Errors
/// The write fails. A broken pipe is not an error.
pub fn print(data: &[u8]) -> Result<(), Failure> {
    match StandardOutput.write_all(data) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            Err(Failure::new(Exit::Failed, format!("standard output: {error}")))
        }
        _ => Ok(()),
    }
}

/// Standard output without a buffer. On a terminal, the status line makes way for the data.
#[derive(Clone, Copy, Debug)]
pub struct StandardOutput;

impl Write for StandardOutput {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        let mut stdout = io::stdout().lock();
        let _pause = stdout.is_terminal().then(|| Pause::for_data(data));
        stdout.write_all(data)?;
        stdout.flush()?;
        Ok(data.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Standard input. While the user may be typing it, there is no status line.
#[derive(Debug)]
pub struct StandardInput {
    pause: Option<Pause>,
}

impl StandardInput {
    /// Opens standard input.
    pub fn open() -> Self {
        Self { pause: io::stdin().is_terminal().then(Pause::begin) }
    }
}

impl Read for StandardInput {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = io::stdin().read(buffer)?;
        if count == 0 && !buffer.is_empty() {
            drop(self.pause.take());
        }
        Ok(count)
    }
}

/// Escapes the characters that a terminal would interpret instead of displaying: control characters and bidirectional
/// overrides. Newlines and tabs are kept.
pub fn printable(text: &str) -> Cow<'_, str> {
    let is_control = |c: char| {
        c.is_control() && !matches!(c, '\n' | '\t')
            || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
    };
    if !text.contains(is_control) {
        return Cow::Borrowed(text);
    }
    let mut escaped = String::with_capacity(text.len() + 8);
    for c in text.chars() {
        if is_control(c) {
            // This is also a valid JSON escape.
            escaped.push_str(&format!("\\u{:04x}", u32::from(c)));
        } else {
            escaped.push(c);
        }
    }
    Cow::Owned(escaped)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_are_escaped() {
        assert_eq!(
            printable("a\u{1b}[2J\u{9b}b\u{202e}c\r\n\td"),
            "a\\u001b[2J\\u009bb\\u202ec\\u000d\n\td"
        );
        assert!(matches!(printable("äöü 漢字\n"), Cow::Borrowed(_)));
    }

    #[test]
    fn an_unconfirmed_change_is_refused() {
        let name = || Danger::Severe("n1".to_owned());
        let consent =
            |yes, confirm: Option<&str>| Consent { yes, confirm: confirm.map(str::to_owned) };
        consent(true, None).ask("x", &Danger::Moderate).expect("--yes is enough");
        consent(false, Some("n1")).ask("x", &name()).expect("the name was typed");
        let failure = consent(true, Some("n2")).ask("x", &name()).expect_err("another name");
        assert_eq!(failure.exit, Exit::Refused);
    }
}
