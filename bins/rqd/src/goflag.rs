//! Parses flags in the syntax of Go's `flag` package, for which operators' scripts are written.
//!
//! [`parse`] processes the arguments as Go does, checks each value against its flag's type in [`crate::cli`], and stops
//! at the first invalid argument. It passes them to clap in a normalized form that cannot fail there. The rules: one or
//! two dashes; `-flag=value` for every type, `-flag value` for all but booleans; the last occurrence of a flag wins;
//! flags end at the first other argument, at `-`, and after `--`.

mod number;

use std::ffi::{OsStr, OsString};

use clap::{Arg, ArgMatches, Command, FromArgMatches as _};

pub(crate) use number::{parse_int, parse_size, parse_uint};
pub use rq_text::duration::GoDuration;

use crate::cli::{Cli, TOPICS, command};

/// The value of a boolean flag, in Go's syntax.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Switch(pub bool);

impl std::str::FromStr for Switch {
    type Err = &'static str;

    fn from_str(word: &str) -> Result<Self, Self::Err> {
        match word {
            "1" | "t" | "T" | "true" | "TRUE" | "True" => Ok(Self(true)),
            "0" | "f" | "F" | "false" | "FALSE" | "False" => Ok(Self(false)),
            _ => Err("parse error"),
        }
    }
}

/// Why parsing did not produce a command line to run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ParseStop {
    /// The usage was asked for.
    Help,
    /// An argument is invalid; the text is Go's error message.
    Invalid(String),
}

/// Parses the arguments after the program's name.
pub fn parse(args: impl IntoIterator<Item = OsString>) -> Result<Cli, ParseStop> {
    parse_with_text(args).map(|(cli, _)| cli)
}

/// Like [`parse`], and also returns each value as it was written.
pub(crate) fn parse_with_text(
    args: impl IntoIterator<Item = OsString>,
) -> Result<(Cli, ArgMatches), ParseStop> {
    let command = command();
    let plain = translate(&command, args)?;
    let (mut cli, matches) = command
        .try_get_matches_from(plain)
        .and_then(|matches| Ok((Cli::from_arg_matches(&matches)?, matches)))
        .map_err(|error| ParseStop::Invalid(error.to_string()))?;
    for id in matches.ids().map(clap::Id::as_str) {
        if matches.value_source(id) == Some(clap::parser::ValueSource::CommandLine) {
            let name = id.replace('_', "-");
            let value = matches.get_raw(id).and_then(|mut values| values.next_back());
            if value.is_some_and(|value| value.to_string_lossy().trim().is_empty()) {
                cli.own.empty.insert(name.clone());
            }
            cli.own.explicit.insert(name);
        }
    }
    Ok((cli, matches))
}

/// Rewrites the arguments as `--name=value` …, `--`, and the positional arguments.
pub(crate) fn normalize(
    args: impl IntoIterator<Item = OsString>,
) -> Result<Vec<OsString>, ParseStop> {
    Ok(translate(&command(), args)?.split_off(1))
}

/// The type of a flag's value.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A boolean, whose value can only follow `=`.
    Bool,
    /// Any text.
    Text,
    /// A signed integer.
    Int,
    /// An unsigned integer.
    Uint,
    /// A number of bytes, with an optional unit.
    Size,
    /// A duration.
    Duration,
}

impl Kind {
    /// Returns a flag's type, which its value name states.
    pub(crate) fn of(flag: &Arg) -> Self {
        match flag.get_value_names().and_then(<[_]>::first).map(|name| name.as_str()) {
            Some("bool") => Self::Bool,
            Some("int") => Self::Int,
            Some("uint") => Self::Uint,
            Some("size") => Self::Size,
            Some("duration") => Self::Duration,
            _ => Self::Text,
        }
    }

    /// Checks a value; the error is the last part of Go's error message.
    fn check(self, value: &str) -> Result<(), &'static str> {
        match self {
            Self::Text => Ok(()),
            Self::Bool => value.parse().map(|Switch(_)| ()),
            Self::Int => parse_int(value).map(|_| ()),
            Self::Uint => parse_uint(value).map(|_| ()),
            Self::Size => parse_size(value).map(|_| ()),
            Self::Duration => value
                .parse()
                .map(|_: GoDuration| ())
                .map_err(|_| "parse error: expected a duration such as 500ms, 5s or 1h30m"),
        }
    }
}

/// Like [`normalize`], with the program's name first.
fn translate(
    command: &Command,
    args: impl IntoIterator<Item = OsString>,
) -> Result<Vec<OsString>, ParseStop> {
    let mut args = args.into_iter();
    // Clap expects the program name first.
    let mut plain = vec![OsString::from(command.get_name())];
    let mut rest = Vec::new();
    while let Some(word) = args.next() {
        if word == "--" {
            break;
        }
        let Some(typed) = flag_text(&word)? else {
            rest.push(word);
            break;
        };
        plain.push(flag(command, typed, &mut args)?.into());
    }
    plain.push("--".into());
    plain.append(&mut rest);
    plain.extend(args);
    Ok(plain)
}

/// Returns a flag without its dashes; `None` if the argument is not a flag.
fn flag_text(word: &OsStr) -> Result<Option<&str>, ParseStop> {
    if word.len() < 2 || word.as_encoded_bytes()[0] != b'-' {
        return Ok(None);
    }
    let Some(text) = word.to_str() else {
        return Err(ParseStop::Invalid(format!("bad flag syntax: {}", word.to_string_lossy())));
    };
    let bare = text.strip_prefix("--").unwrap_or(&text[1..]);
    if bare.is_empty() || bare.starts_with(['-', '=']) {
        return Err(ParseStop::Invalid(format!("bad flag syntax: {text}")));
    }
    Ok(Some(bare))
}

/// Checks and normalizes one flag. Takes its value from the next argument if it is not attached.
fn flag(
    command: &Command,
    typed: &str,
    args: &mut impl Iterator<Item = OsString>,
) -> Result<String, ParseStop> {
    let (name, attached) = match typed.split_once('=') {
        Some((name, value)) => (name, Some(value.to_owned())),
        None => (typed, None),
    };
    let Some(flag) = command.get_arguments().find(|flag| flag.get_long() == Some(name)) else {
        return Err(match name {
            "h" | "help" => ParseStop::Help,
            _ => {
                let hint = similar_flag(name).map(|flag| format!("; did you mean -{flag}?"));
                let hint = hint.unwrap_or_default();
                ParseStop::Invalid(format!("flag provided but not defined: -{name}{hint}"))
            }
        });
    };
    let kind = Kind::of(flag);
    let value = match attached {
        Some(value) => value,
        None if kind == Kind::Bool => "true".to_owned(),
        None => args
            .next()
            .ok_or_else(|| ParseStop::Invalid(format!("flag needs an argument: -{name}")))?
            .into_string()
            .map_err(|word| invalid(name, &word.to_string_lossy(), "not valid UTF-8"))?,
    };
    if kind == Kind::Bool {
        kind.check(&value).map_err(|reason| {
            ParseStop::Invalid(format!("invalid boolean value {value:?} for -{name}: {reason}"))
        })?;
    }
    check_value(flag, &value).map_err(|reason| invalid(name, &value, &reason))?;
    Ok(format!("--{name}={value}"))
}

/// Checks a value against its flag's type and choices.
pub(crate) fn check_value(flag: &Arg, value: &str) -> Result<(), String> {
    Kind::of(flag).check(value)?;
    let choices = flag.get_possible_values();
    if !choices.is_empty() && !choices.iter().any(|choice| choice.matches(value, true)) {
        let names: Vec<_> = choices.iter().map(clap::builder::PossibleValue::get_name).collect();
        return Err(format!("must be one of {}", names.join(", ")));
    }
    Ok(())
}

/// Flag names that other servers use, and their equivalents here.
const SYNONYMS: [(&str, &str); 3] =
    [("port", "http-addr"), ("tls-cert", "http-cert"), ("tls-key", "http-key")];

/// The flag that was probably meant: a synonym, the closest in spelling, or else the most common one that contains
/// `typed`.
pub(crate) fn similar_flag(typed: &str) -> Option<&'static str> {
    let typed = typed.to_lowercase().replace('_', "-");
    if let Some(&(_, flag)) = SYNONYMS.iter().find(|(word, _)| *word == typed.as_str()) {
        return Some(flag);
    }
    let mut flags = TOPICS.iter().flat_map(|(_, flags)| *flags).copied();
    let distance = |flag: &&str| strsim::osa_distance(&typed, flag);
    let closest =
        flags.clone().min_by_key(distance).filter(|flag| distance(flag) <= typed.len() / 4);
    closest.or_else(|| flags.find(|flag| typed.len() >= 3 && flag.contains(&typed)))
}

fn invalid(name: &str, value: &str, reason: &str) -> ParseStop {
    ParseStop::Invalid(format!("invalid value {value:?} for flag -{name}: {reason}"))
}

#[cfg(test)]
mod tests;
