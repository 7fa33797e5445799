//! `backup pin` and `unpin`. A pin is a small file next to the backup, so that it also serves one without a manifest.

use rq_backup::PIN_SUFFIX;
use rq_command::{Context, Location};
use rq_terminal::failure::Failure;
use rq_text::command_line;
use serde_json::json;

use crate::backup::catalog::{self, BackupFile, File};

/// Pins or unpins a backup.
pub(super) async fn set(
    context: &Context,
    location: &Location,
    is_pinned: bool,
) -> Result<(), Failure> {
    let path = catalog::resolve(location).await?;
    let mut backup = BackupFile::find(&path).await?;
    let mut pins = vec![File::of(&path)?.with_suffix(PIN_SUFFIX)?];
    if !is_pinned && path != *location && !catalog::is_directory(location) {
        // Releases before 0.8.0 put the pin next to a link.
        let pin = File::of(location)?.with_suffix(PIN_SUFFIX)?;
        backup.is_pinned |= pin.stat().await.is_ok();
        pins.push(pin);
    }
    let (name, data) =
        (&backup.path.to_string(), json!({ "path": backup.path, "pinned": is_pinned }));
    let (verb, state, inverse) =
        if is_pinned { ("pins", "pinned", "unpin") } else { ("unpins", "not pinned", "pin") };
    if backup.is_pinned == is_pinned {
        return context.done(&format!("nothing to do: {name} is {state}"), name, data);
    }
    if !context.agree(&format!("This {verb} {name}"), None, &[])? {
        return Ok(());
    }
    for pin in pins {
        if is_pinned {
            pin.write(format!("{}\n", catalog::whole_seconds(catalog::now())).into()).await?;
        } else {
            pin.remove().await?;
        }
    }
    let undo = command_line(&["rqctl", "backup", inverse, name]);
    context.changed(&format!("{name} is {state} now"), name, data, &undo)
}
