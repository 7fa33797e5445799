//! `recover void`: skips a log entry that crashes every node at every start.

use std::fs;

use rq_command::Context;
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::Danger,
};
use rq_text::command_line;
use serde_json::{Value, json};

use crate::data_directory::{DataDirectory, EntryId};

/// The file that lists the entries to skip. The node reads it at startup.
const FILE: &str = "void.json";

/// `recover void`. The default is the first unapplied entry, since that is the one that crashes the node.
pub(super) fn void(
    context: &Context,
    directory: &DataDirectory,
    named: Option<EntryId>,
) -> Result<(), Failure> {
    let (path, contents) = (directory.path.display(), directory.contents()?);
    let refuse = |reason: String| Failure::new(Exit::Refused, reason);
    if let Some(in_use) = &contents.in_use {
        return Err(refuse(format!("{in_use}. Also stop the service manager from restarting it")));
    }
    let next = contents.next.as_ref();
    let entry = named.or(next.map(|(next, _)| *next)).ok_or_else(|| {
        let message =
            format!("{path}: all entries are applied, so none of them is crashing the node");
        Failure::new(Exit::NotFound, message)
    })?;
    let node = &contents.node;
    if contents.applied >= Some(entry.index) {
        return Err(refuse(format!(
            "{path}: node {node} has already applied entry {entry}, so its database would differ from the others. \
             Start the others first, then move this node's data directory aside, and join it to them"
        )));
    }
    let what = next.filter(|(next, _)| *next == entry).map_or("", |(_, what)| what);
    let what = if what.is_empty() { String::new() } else { format!(" ({what})") };
    let change = format!(
        "This makes node {node} skip entry {entry}{what}: its writes are lost, even if they were acknowledged. Do \
         the same on EVERY node before starting any of them, or their databases will diverge"
    );
    if !context.agree(&change, Some(&Danger::Severe(entry.to_string())), &[])? {
        return Ok(());
    }
    let file = directory.write_startup_file(FILE, &with(directory, entry)?)?;
    let name = entry.to_string();
    let flags = ["--entry", &name, "--confirm", &name];
    let command = ["rqctl", "recover", "void", "--data-dir", "DIRECTORY"];
    let next = [
        "1. Do the same with the data directory of every other node:".to_owned(),
        format!("   {}", command_line(&[&command[..], &flags].concat())),
        "2. Then start all nodes with their usual flags.".to_owned(),
    ];
    let text = format!(
        "Wrote {}; to undo this, remove it before the node starts. Next steps:\n{}",
        file.display(),
        next.join("\n")
    );
    context.done(&text, &name, json!({ "node": node, "entry": name, "file": file, "next": next }))
}

/// Returns the contents of the file with `entry` added.
fn with(directory: &DataDirectory, entry: EntryId) -> Result<Value, Failure> {
    let path = directory.path.join("raft").join(FILE);
    let wrong = |reason: String| {
        let message =
            format!("{}: {reason}; check its contents before you remove it", path.display());
        Failure::new(Exit::Invalid, message)
    };
    let mut entries: Vec<Value> = match fs::read(&path) {
        Ok(text) => serde_json::from_slice(&text).map_err(|error| wrong(error.to_string()))?,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Vec::new(),
        Err(error) => return Err(wrong(error.to_string())),
    };
    let entry = json!({ "term": entry.term, "index": entry.index });
    if !entries.contains(&entry) {
        entries.push(entry);
    }
    Ok(entries.into())
}
