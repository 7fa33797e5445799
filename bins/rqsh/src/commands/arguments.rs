//! Parses a dot command's arguments. Quotes group words; a path may contain unquoted spaces.

use rq_terminal::failure::{Exit, Failure};

use crate::{
    catalog::{ArgumentKind, Command},
    shell::Shell,
    words::{expand_home, path_of, split_words},
};

/// A function that runs a dot command.
pub(super) type Handler = fn(&mut Shell, &Arguments<'_>) -> Result<(), Failure>;

/// The arguments of a dot command.
#[derive(Clone, Debug)]
pub(super) struct Arguments<'a> {
    /// The command being run.
    pub(super) command: &'static Command,
    /// The name or alias that the user typed.
    pub(super) name: &'a str,
    /// The words, without their quotes.
    pub(super) words: Vec<String>,
    /// The unparsed argument text.
    pub(super) rest: &'a str,
}

impl<'a> Arguments<'a> {
    /// Splits the argument text into words.
    ///
    /// # Errors
    /// A quote is not closed.
    pub(super) fn parse(
        command: &'static Command,
        name: &'a str,
        rest: &'a str,
    ) -> Result<Self, Failure> {
        let name = name.trim_start_matches(['.', '\\']);
        if command.takes_text() {
            return Ok(Self { command, name, words: Vec::new(), rest });
        }
        let mut words = match split_words(rest) {
            Some(words) => words,
            // `.param` reads its value itself, in which a backslash may escape a quote.
            None if command.name == "param" && rest.contains("\\\"") => {
                rest.split_whitespace().map(str::to_owned).collect()
            }
            None => return Err(usage(command, "unterminated quote")),
        };
        if matches!(command.takes, ArgumentKind::File | ArgumentKind::FileAndTable)
            || command.name == "tx"
        {
            words = words.iter().map(|word| expand_home(word)).collect();
        }
        Ok(Self { command, name, words, rest })
    }

    /// Returns a usage error that shows the command's synopsis.
    pub(super) fn wrong(&self, reason: &str) -> Failure {
        usage(self.command, reason)
    }

    /// Returns the words.
    ///
    /// # Errors
    /// There are more than `count` words.
    pub(super) fn at_most(&self, count: usize) -> Result<&[String], Failure> {
        match self.words.get(count) {
            Some(surplus) => Err(self.wrong(&format!("unexpected argument {surplus:?}"))),
            None => Ok(&self.words),
        }
    }

    /// Returns the only word, if there is one.
    ///
    /// # Errors
    /// There is more than one word.
    pub(super) fn one(&self) -> Result<Option<&str>, Failure> {
        Ok(self.at_most(1)?.first().map(String::as_str))
    }

    /// Returns the arguments as one path, which may contain unquoted spaces.
    ///
    /// # Errors
    /// No path was given.
    pub(super) fn path(&self) -> Result<String, Failure> {
        path_of(self.rest).ok_or_else(|| self.wrong("the file name is missing"))
    }

    /// Returns the unparsed argument text; `what` names it in the error.
    ///
    /// # Errors
    /// The text is empty.
    pub(super) fn text(&self, what: &str) -> Result<&'a str, Failure> {
        if self.rest.is_empty() {
            return Err(self.wrong(&format!("{what} is missing")));
        }
        Ok(self.rest)
    }

    /// Parses `on` or `off`; returns `None` if there is no argument.
    ///
    /// # Errors
    /// The argument is neither `on` nor `off`.
    pub(super) fn switch(&self) -> Result<Option<bool>, Failure> {
        match self.one()?.map(str::to_ascii_lowercase).as_deref() {
            None => Ok(None),
            Some("on" | "yes" | "true" | "1") => Ok(Some(true)),
            Some("off" | "no" | "false" | "0") => Ok(Some(false)),
            Some(other) => Err(self.wrong(&format!("{other:?} is neither on nor off"))),
        }
    }
}

/// Returns the error for a well-formed command that cannot run in the current state.
pub(super) fn not_applicable(reason: &str) -> Failure {
    Failure::new(Exit::Usage, reason)
}

/// Returns a usage error that shows the command's synopsis.
fn usage(command: &Command, reason: &str) -> Failure {
    let arguments = if command.arguments.is_empty() { "" } else { " " };
    let message = format!("{reason}; usage: .{}{arguments}{}", command.name, command.arguments);
    Failure::new(Exit::Usage, message)
}
