//! `backup keygen`: creates a key pair for encrypted backups and archives.

use std::{io::ErrorKind, path::Path};

use rq_blob::{AtomicFile, encryption::Identities};
use rq_command::Context;
use rq_terminal::{
    failure::{Exit, Failure},
    report::Report,
};
use serde_json::json;

/// `backup keygen`.
pub(super) fn keygen(context: &Context, path: &Path) -> Result<(), Failure> {
    let name = path.display().to_string();
    let taken = || {
        Failure::new(
            Exit::Refused,
            format!("{name} exists, and a key is never replaced; choose another name"),
        )
    };
    if path.symlink_metadata().is_ok() {
        return Err(taken());
    }
    if !context.agree(&format!("This writes a new private key to {name}"), None, &[])? {
        return Ok(());
    }
    let (text, recipient) = Identities::generate();
    AtomicFile::with_content(path, text.as_bytes()).and_then(AtomicFile::commit_new).map_err(
        |error| match error.kind() {
            ErrorKind::AlreadyExists => taken(),
            _ => Failure::new(Exit::Failed, format!("{name} cannot be written: {}", error.kind())),
        },
    )?;
    context.say(&format!(
        "{name} holds the private key. Keep a copy elsewhere: nothing can be restored without it"
    ));
    let data = json!({ "identity": name, "recipient": recipient });
    context.print(&Report { data, text: format!("{recipient}\n"), names: vec![recipient] })
}
