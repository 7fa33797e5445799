//! `.query`: saved queries. Each is stored in its own file, which can be edited directly.

use std::{fs, io::ErrorKind, path::PathBuf};

use rq_sql::token::{TokenKind, tokens};
use rq_terminal::{
    failure::{Exit, Failure},
    profile,
    terminal::print,
};

use super::arguments::{Arguments, not_applicable};
use crate::{
    parameters::{self, Parameters},
    shell::Shell,
    similar::nearest,
};

/// `.query`.
pub(super) fn query(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let words: Vec<_> = arguments.words.iter().map(String::as_str).collect();
    match words.as_slice() {
        [] => list(),
        ["save", name] => {
            if shell.last.text.is_empty() {
                return Err(not_applicable("there is no statement to save yet"));
            }
            let path = path(arguments, name)?;
            if let Ok(former) = fs::read_to_string(&path) {
                shell.say(&format!("replaced: {former}"));
            }
            let write =
                fs::create_dir_all(directory()?).and_then(|()| fs::write(&path, &shell.last.text));
            write.map_err(|error| cannot(&path, &error))?;
            shell.say(&format!("saved: {}\nrun it with .query {name}", shell.last.text));
            Ok(())
        }
        ["drop", name] => {
            let path = path(arguments, name)?;
            fs::remove_file(&path).map_err(|error| missing(name, &error))
        }
        [name, values @ ..] => {
            let text = fs::read_to_string(path(arguments, name)?);
            let text = text.map_err(|error| missing(name, &error))?;
            let given = assigned(&text, values).map_err(|reason| arguments.wrong(&reason))?;
            if given.is_empty() {
                return shell.run_script(name, std::io::Cursor::new(text));
            }
            let usual = shell.session.parameters.clone();
            shell.session.parameters.extend(given);
            let done = shell.run_script(name, std::io::Cursor::new(text));
            shell.session.parameters = usual;
            done
        }
    }
}

/// Assigns arguments to a query's parameters: `NAME=VALUE` by name, the others by position.
fn assigned(text: &str, words: &[&str]) -> Result<Parameters, String> {
    let mut names = Vec::new();
    for token in tokens(text).filter(|token| token.kind == TokenKind::Variable) {
        let name = if token.text == "?" {
            (names.len() + 1).to_string()
        } else {
            token.text[1..].to_owned()
        };
        if !names.contains(&name) {
            names.push(name);
        }
    }
    let named =
        |word: &str| parameters::assignment(word).ok().filter(|(name, _)| names.contains(name));
    let mut given: Parameters = words.iter().filter_map(|word| named(word)).collect();
    for word in words.iter().filter(|word| named(word).is_none()) {
        let name = names.iter().find(|name| !given.contains_key(*name));
        let name = name.ok_or_else(|| format!("the query has no parameter for {word:?}"))?;
        given.insert(name.clone(), parameters::value(word));
    }
    Ok(given)
}

fn list() -> Result<(), Failure> {
    let directory = directory()?;
    let mut lines = String::new();
    for name in names() {
        let text = fs::read_to_string(directory.join(format!("{name}.sql"))).unwrap_or_default();
        let text: Vec<_> = text.split_whitespace().collect();
        lines.push_str(&format!("{name}: {}\n", text.join(" ")));
    }
    print(lines.as_bytes())
}

/// Returns the names of the saved queries, sorted.
pub(crate) fn names() -> Vec<String> {
    let entries = directory().ok().and_then(|directory| fs::read_dir(directory).ok());
    let paths = entries.into_iter().flatten().flatten().map(|entry| entry.path());
    let names = paths.filter_map(|path| Some(path.file_stem()?.to_str()?.to_owned()));
    let mut names: Vec<_> = names.collect();
    names.sort();
    names
}

fn directory() -> Result<PathBuf, Failure> {
    let directory = profile::folder().ok_or_else(|| {
        Failure::new(Exit::Usage, "no directory for saved queries: set HOME or XDG_CONFIG_HOME")
    })?;
    Ok(directory.join("queries"))
}

/// Returns the path of a saved query. Rejects names that could escape the directory.
fn path(arguments: &Arguments<'_>, name: &str) -> Result<PathBuf, Failure> {
    let is_plain = |c: char| c.is_alphanumeric() || matches!(c, '-' | '_');
    if name.is_empty() || !name.chars().all(is_plain) {
        return Err(arguments.wrong("a name may contain only letters, digits, - and _"));
    }
    Ok(directory()?.join(format!("{name}.sql")))
}

fn missing(name: &str, error: &std::io::Error) -> Failure {
    let reason = match (error.kind(), nearest(name, &names())) {
        (ErrorKind::NotFound, Some(nearest)) => format!("did you mean {nearest}?"),
        (ErrorKind::NotFound, None) => ".query lists them".to_owned(),
        _ => error.to_string(),
    };
    Failure::new(Exit::NotFound, format!("no saved query named {name}; {reason}"))
}

fn cannot(path: &std::path::Path, error: &std::io::Error) -> Failure {
    Failure::new(Exit::Failed, format!("{} cannot be written: {error}", path.display()))
}
