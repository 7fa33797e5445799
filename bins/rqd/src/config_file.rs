//! Reads the TOML file of `-config`, by translating each key into the flag of the same name.
//!
//! The keys and their types come from the definitions in [`crate::cli`], so a new flag is a new key. The resulting flags
//! are parsed before those of the command line, which therefore win. Errors give the line and quote no value that
//! may be a secret.
//!
//! | value | becomes |
//! |---|---|
//! | a string, number or boolean | the flag's value |
//! | an array of strings | a comma-separated list |
//! | a table, for a flag that accepts inline JSON | that JSON |

mod print;
mod references;

use std::{
    fs::File,
    io::Read as _,
    path::{self, Path, PathBuf},
};

use clap::{Arg, ValueHint};
use serde_json::{Map, Value};
use toml::de::DeTable;

pub(crate) use self::print::render;
use self::references::References;
use crate::{
    cli,
    config::HostPort,
    goflag::{self, Kind},
    protections,
};

/// The only key that is not a flag.
const DATA_DIRECTORY: &str = "data-dir";

/// The maximum size of a configuration file, and of a file that it refers to.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// The content of a configuration file.
#[derive(Debug, Default)]
pub(crate) struct ConfigFile {
    /// The settings, each as `--name=value`.
    pub(crate) flags: Vec<String>,
    /// The value of `data-dir`.
    pub(crate) data_directory: Option<String>,
    /// The text that `${file:…}` references inserted.
    pub(crate) secrets: Vec<String>,
}

impl ConfigFile {
    /// Reads a file. `variable` looks up environment variables.
    ///
    /// # Errors
    /// One line for each problem, starting with the file's name.
    pub(crate) fn read(
        path: &Path,
        variable: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Self, String> {
        let name = path.display();
        let text = read_text(path).map_err(|reason| format!("{name}: {reason}"))?;
        let mut directory = path::absolute(path).map_err(|error| format!("{name}: {error}"))?;
        directory.pop();
        Self::parse(&text, directory, variable).map_err(|problems| {
            let lines = problems.iter().map(|(offset, problem)| {
                let line = text.bytes().take(*offset).filter(|byte| *byte == b'\n').count() + 1;
                format!("{name}, line {line}: {problem}")
            });
            lines.collect::<Vec<_>>().join("\n")
        })
    }

    /// Translates the text. The error lists each problem with its byte offset.
    fn parse(
        text: &str,
        directory: PathBuf,
        variable: &dyn Fn(&str) -> Option<String>,
    ) -> Result<Self, Vec<(usize, String)>> {
        let syntax = |error: toml::de::Error| {
            let offset = error.span().map_or(0, |span| span.start);
            let mut problem = format!("invalid TOML: {}", error.message().trim_end());
            // Text that was copied from a web page may have such spaces, which look like any other.
            let line =
                text.lines().nth(text.bytes().take(offset).filter(|byte| *byte == b'\n').count());
            if line.is_some_and(|line| line.contains('\u{a0}')) {
                problem.push_str("; replace the non-breaking spaces in this line with plain ones");
            }
            vec![(offset, problem)]
        };
        let spanned = DeTable::parse(text).map_err(syntax)?;
        let table: toml::Table = toml::from_str(text).map_err(syntax)?;
        let command = cli::command();
        let mut references =
            References { directory, variable, secrets: Vec::new(), allows_empty: true };
        let (mut file, mut problems) = (Self::default(), Vec::new());
        for (key, value) in spanned.get_ref() {
            let name: &str = key.get_ref();
            let nested = value.get_ref().as_table().into_iter().flat_map(|table| table.keys());
            for inner in nested.filter(|inner| is_key(&command, inner.get_ref())) {
                let problem = format!(
                    "{} is inside the table [{name}], where it has no effect: move it above the first table",
                    inner.get_ref()
                );
                problems.push((inner.span().start, problem));
            }
            if let Err(problem) = file.add(&command, name, &table[name], &mut references) {
                problems.push((key.span().start, problem));
            }
        }
        file.secrets = references.secrets;
        problems.sort();
        if problems.is_empty() { Ok(file) } else { Err(problems) }
    }

    /// Translates one key.
    fn add(
        &mut self,
        command: &clap::Command,
        name: &str,
        value: &toml::Value,
        references: &mut References<'_>,
    ) -> Result<(), String> {
        let invalid = |reason: String| format!("invalid value for {name}: {reason}");
        references.allows_empty =
            value.is_table() || (name != DATA_DIRECTORY && !protections::FLAGS.contains(&name));
        if name == DATA_DIRECTORY {
            let text = value.as_str().ok_or_else(|| invalid("expected a string".to_owned()))?;
            let text = references.expand(text).map_err(invalid)?;
            self.data_directory = Some(references.locate(&text).map_err(invalid)?);
            return Ok(());
        }
        let flag = find(command, name).ok_or_else(|| unknown_key(name))?;
        if cli::COMMAND_LINE_ONLY.contains(&name) {
            return Err(format!("{name} is not a setting: use -{name} on the command line"));
        }
        let text = flag_value(flag, value, references).map_err(invalid)?;
        protections::check_value(name, &text)?;
        goflag::check_value(flag, &text).map_err(|reason| match Kind::of(flag) {
            Kind::Text => invalid(reason),
            _ => invalid(expected(flag)),
        })?;
        if name.ends_with("-addr") && !text.is_empty() && HostPort::parse(&text).is_none() {
            return Err(invalid(format!("{text:?} is not of the form \"HOST:PORT\"")));
        }
        self.flags.push(format!("--{name}={text}"));
        Ok(())
    }
}

fn find<'a>(command: &'a clap::Command, name: &str) -> Option<&'a Arg> {
    command.get_arguments().find(|flag| flag.get_long() == Some(name))
}

/// Whether `name` is a top-level key.
fn is_key(command: &clap::Command, name: &str) -> bool {
    name == DATA_DIRECTORY
        || find(command, name).is_some() && !cli::COMMAND_LINE_ONLY.contains(&name)
}

fn unknown_key(name: &str) -> String {
    let is_directory = name.starts_with("data") || strsim::osa_distance(name, DATA_DIRECTORY) <= 2;
    let similar = if is_directory { Some(DATA_DIRECTORY) } else { goflag::similar_flag(name) };
    match similar {
        Some(similar) => format!("unknown key {name:?}; did you mean {similar}?"),
        None => format!("unknown key {name:?}; the keys are data-dir and the flags in rqd -h"),
    }
}

/// Describes the values that a flag accepts.
fn expected(flag: &Arg) -> String {
    let kind = match Kind::of(flag) {
        Kind::Bool => "true or false",
        Kind::Int => "an integer",
        Kind::Uint => "an integer that is not negative",
        Kind::Size => "a number of bytes, or a size in quotes like \"10MB\" or \"1GiB\"",
        Kind::Duration => "a duration in quotes, like \"250ms\" or \"1h30m\"",
        Kind::Text if cli::accepts_json(flag) => "a string or a table",
        Kind::Text => "a string",
    };
    format!("expected {kind}")
}

/// Converts a value to the text that would follow its flag.
fn flag_value(
    flag: &Arg,
    value: &toml::Value,
    references: &mut References<'_>,
) -> Result<String, String> {
    let hint = flag.get_value_hint();
    let is_path = matches!(hint, ValueHint::FilePath | ValueHint::DirPath | ValueHint::AnyPath);
    let mut item = |text: &str| {
        let text = references.expand(text)?;
        if is_path { references.locate(&text) } else { Ok(text) }
    };
    match value {
        // Each path of a list is relative to the file.
        toml::Value::String(list) if hint == ValueHint::AnyPath => {
            Ok(list.split(',').map(item).collect::<Result<Vec<_>, _>>()?.join(","))
        }
        toml::Value::String(text) => item(text),
        toml::Value::Datetime(time) if !is_path => Ok(time.to_string()),
        toml::Value::Integer(number) if !is_path => Ok(number.to_string()),
        toml::Value::Boolean(switch) if Kind::of(flag) == Kind::Bool => Ok(switch.to_string()),
        toml::Value::Array(items) if Kind::of(flag) == Kind::Text => {
            let items = items.iter().map(|it| item(it.as_str().ok_or("expected only strings")?));
            Ok(items.collect::<Result<Vec<_>, _>>()?.join(","))
        }
        toml::Value::Table(_) if cli::accepts_json(flag) => {
            // The readers of JSON expand variables too; an escaped dollar sign prevents a second expansion.
            Ok(json(value, references)?.to_string().replace('$', "\\u0024"))
        }
        _ => Err(expected(flag)),
    }
}

fn json(value: &toml::Value, references: &mut References<'_>) -> Result<Value, String> {
    Ok(match value {
        toml::Value::String(text) => references.expand(text)?.into(),
        toml::Value::Integer(number) => (*number).into(),
        toml::Value::Float(number) => (*number).into(),
        toml::Value::Boolean(switch) => (*switch).into(),
        toml::Value::Datetime(time) => time.to_string().into(),
        toml::Value::Array(items) => {
            items.iter().map(|item| json(item, references)).collect::<Result<_, _>>()?
        }
        toml::Value::Table(table) => {
            let mut object = Map::new();
            for (key, value) in table {
                let expanded = json(value, references)?;
                // The store's client reads the file itself, so that it notices a rotated key.
                let file = value
                    .as_str()
                    .filter(|_| rq_blob::StoreSettings::is_secret(key))
                    .and_then(|it| references.absolute_file(it));
                object.insert(key.clone(), file.map_or(expanded, Value::String));
            }
            Value::Object(object)
        }
    })
}

/// Reads a text file of limited size.
fn read_text(path: &Path) -> Result<String, String> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|it| it.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    if read.map_err(|error| error.to_string())? as u64 > FILE_BYTES_MAX {
        return Err(format!("the file is larger than {} MiB", FILE_BYTES_MAX >> 20));
    }
    rq_text::decode(&bytes).map(str::to_owned).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests;
