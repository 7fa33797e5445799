//! `.history`: lists past input with timestamps, from all shells that use this profile.

use jiff::tz::TimeZone;
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::printable,
};

use super::{
    arguments::{Arguments, not_applicable},
    schema::print,
};
use crate::{
    history::{path, read},
    shell::Shell,
};

/// The default number of entries to show.
const SHOWN: usize = 20;

/// `.history`.
pub(super) fn history(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    let count = arguments.words.first().and_then(|word| word.parse().ok());
    let wanted = arguments.words[usize::from(count.is_some())..].join(" ").to_lowercase();
    let path = path(shell.access.settings.profile.as_deref()).ok_or_else(|| {
        not_applicable("no directory for the history: set HOME or XDG_STATE_HOME")
    })?;
    let mut entries = read(&path)
        .map_err(|error| Failure::new(Exit::Failed, format!("{}: {error}", path.display())))?;
    // Skip `.history` commands, or a search would always find itself.
    entries.retain(|entry| {
        !entry.text.starts_with(".history") && entry.text.to_lowercase().contains(&wanted)
    });
    let mut text = String::new();
    for entry in &entries[entries.len().saturating_sub(count.unwrap_or(SHOWN))..] {
        let mut time = entry
            .time
            .map(|time| time.to_zoned_datetime(TimeZone::system()).strftime("%F %T").to_string());
        for line in entry.text.lines() {
            text.push_str(&format!(
                "{:19}  {}\n",
                time.take().unwrap_or_default(),
                printable(line)
            ));
        }
    }
    print(shell, &text)
}
