//! Suggests what to type instead of an unknown command.

use std::{ffi::OsString, path::Path};

use clap::{
    Command,
    error::{ContextKind, ContextValue},
};

/// Words that other tools use, and the commands that do the same here.
const SYNONYMS: [(&str, &str); 18] = [
    ("cluster", "status"),
    ("info", "status"),
    ("member", "node list"),
    ("members", "node list"),
    ("nodes", "node list"),
    ("join", "node add"),
    ("decommission", "node remove"),
    ("restart", "node roll"),
    ("failover", "leader transfer"),
    ("dump", "backup create"),
    ("export", "backup create"),
    ("import", "load"),
    ("pitr", "restore run"),
    ("rollback", "undo"),
    ("revert", "undo"),
    ("migrate", "rehearse"),
    ("vacuum", "shrink"),
    ("config", "profile list"),
];

/// Adds suggestions to an error about an unknown command. Other errors are returned unchanged.
pub(super) fn with_suggestions(
    mut error: clap::Error,
    root: &Command,
    words: &[OsString],
) -> clap::Error {
    let Some(ContextValue::String(unknown)) = error.get(ContextKind::InvalidSubcommand) else {
        return error;
    };
    let words: Vec<_> = words.iter().skip(1).filter_map(|word| word.to_str()).collect();
    let position = words.iter().position(|word| word == unknown).unwrap_or(words.len());
    let group = words[..position].iter().find_map(|word| root.find_subcommand(word));

    // A command with this exact name beats one that is spelled similarly, which may do something else.
    let mut found = commands_named(root, unknown);
    let has_similar = error.get(ContextKind::SuggestedSubcommand).is_some();
    // Within a group, only that group's commands are suggested, as in `rqctl node decommission`.
    let synonym = SYNONYMS.iter().find(|(word, command)| {
        word == unknown && group.is_none_or(|group| command.starts_with(group.get_name()))
    });
    if !found.is_empty()
        && let Some((_, command)) = synonym
    {
        // `rqctl node restart` more likely means `node roll` than `app restart`.
        found.insert(0, (*command).to_owned());
    }
    if found.is_empty() && group.is_none() && (synonym.is_some() || !has_similar) {
        // As in `rqctl cluster status`.
        found = words.get(position + 1).map(|next| commands_named(root, next)).unwrap_or_default();
    }
    if found.is_empty() {
        found.extend(synonym.map(|(_, command)| (*command).to_owned()));
    }
    let is_sql = is_sql(unknown) && group.is_none_or(|group| group.get_name() == "query");
    let shell = rq_text::command_line(&[
        "rqsh",
        "-c",
        if unknown.contains(char::is_whitespace) { unknown } else { "SQL" },
    ]);
    let mut tips = if found.is_empty() {
        let names: Vec<_> =
            group.unwrap_or(root).get_subcommands().map(Command::get_name).collect();
        let parent = group.map_or("rqctl", Command::get_name);
        vec![format!("{parent} is followed by one of: {}", names.join(", ")).into()]
    } else {
        error.remove(ContextKind::SuggestedSubcommand);
        found.iter().map(|command| format!("did you mean 'rqctl {command}'?").into()).collect()
    };
    if found.is_empty()
        && !has_similar
        && let Some(line) = group.and_then(|group| with_usual_command(group, &words, position))
    {
        tips.insert(0, format!("did you mean: {line}").into());
    }
    if is_sql {
        tips.insert(0, format!("to run SQL, use the shell: {shell}").into());
    }
    error.insert(ContextKind::Suggested, ContextValue::StyledStrs(tips));
    error
}

/// Completes a command line in which the word at `position` is a value, but the `group` needs a
/// command first, as in `rqctl restore FILE`.
fn with_usual_command(group: &Command, words: &[&str], position: usize) -> Option<String> {
    let value = *words.get(position)?;
    let is_place = value.contains(['/', '.']) || Path::new(value).exists();
    let is_number = value.starts_with(|first: char| first.is_ascii_digit());
    let missing = match group.get_name() {
        "restore" if is_place => "run",
        "backup" if is_place => "create",
        "archive" if is_place => "show",
        "store" if is_place => "check",
        "node" => "show",
        "leader" => "transfer",
        "history" if is_number && value.contains(char::is_alphabetic) => "--since",
        "history" if is_number => "show",
        _ => return None,
    };
    // An address may contain a password.
    if words.iter().any(|word| word.contains('@') && *word != value) {
        return Some(rq_text::command_line(&["rqctl", group.get_name(), missing, value]));
    }
    let (before, after) = words.split_at(position);
    Some(rq_text::command_line(&[&["rqctl"], before, &[missing], after].concat()))
}

/// Whether an unknown command looks like a statement, or like a command that would run one.
fn is_sql(unknown: &str) -> bool {
    const WORDS: &str = "sql shell execute select insert update delete replace create alter drop \
                         with pragma explain begin values vacuum analyze";
    let first = unknown.split_whitespace().next().unwrap_or_default();
    WORDS.split(' ').any(|word| word.eq_ignore_ascii_case(first))
}

/// The paths of all commands whose last word is `name`, like `node remove`.
fn commands_named(root: &Command, name: &str) -> Vec<String> {
    let top_level = root.find_subcommand(name).map(|_| name.to_owned());
    let groups = root.get_subcommands().filter(|group| group.find_subcommand(name).is_some());
    top_level
        .into_iter()
        .chain(groups.map(|group| format!("{} {name}", group.get_name())))
        .collect()
}
