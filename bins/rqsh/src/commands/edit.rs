//! `.edit` and `.tx edit`: editing statements in an external editor.

use std::{
    env, fs,
    io::{self, IsTerminal as _, Write as _},
    path::Path,
    process::Command,
};

use rq_terminal::failure::{Exit, Failure};

use super::arguments::Arguments;
use crate::shell::Shell;

/// `.edit`.
pub(super) fn edit(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    if !arguments.words.is_empty() {
        let path = arguments.path()?;
        let path = Path::new(&path);
        open_editor(path)?;
        return shell.run_edited(|shell| shell.run_file(path));
    }
    let Some(text) = edited(&shell.last.text)? else {
        shell.say("nothing was changed, so nothing was run");
        return Ok(());
    };
    text.trim().clone_into(&mut shell.last.text);
    shell.last.edited = Some(shell.last.text.clone());
    shell.run_edited(|shell| shell.run_script("editor", io::Cursor::new(text)))
}

/// Opens a text in the external editor. Returns the new text, or `None` if it is unchanged.
///
/// # Errors
/// The editor cannot be started, or fails.
pub(crate) fn edited(text: &str) -> Result<Option<String>, Failure> {
    let mut draft =
        tempfile::Builder::new().suffix(".sql").tempfile().map_err(|error| failed(&error))?;
    draft.write_all(text.as_bytes()).map_err(|error| failed(&error))?;
    open_editor(draft.path())?;
    // Reopen by path: many editors replace the file.
    let edited = fs::read_to_string(draft.path()).map_err(|error| failed(&error))?;
    Ok(Some(edited).filter(|edited| edited.trim() != text.trim()))
}

fn open_editor(path: &Path) -> Result<(), Failure> {
    if !io::stdin().is_terminal() {
        return Err(Failure::new(Exit::Usage, "an editor needs a terminal"));
    }
    let named = ["VISUAL", "EDITOR"].into_iter().filter_map(|name| env::var(name).ok());
    let editor = named.into_iter().find(|editor| !editor.is_empty());
    let editor = editor.unwrap_or_else(|| "vi".to_owned());
    // Run through `sh`: the editor setting may include arguments.
    let mut command = Command::new("sh");
    command.args(["-c", &format!("{editor} \"$1\""), "sh"]).arg(path);
    let status = command.status().map_err(|error| failed(&error))?;
    if status.success() {
        return Ok(());
    }
    Err(Failure::new(Exit::Failed, format!("nothing was run: {editor:?} failed with {status}")))
}

fn failed(error: &io::Error) -> Failure {
    Failure::new(Exit::Failed, format!("nothing was run: {error}"))
}
