//! Tells the user of `backup create` when a backup is encrypted, or is not, against appearances.

use std::{fs::File, io::Read as _, path::Path};

use rq_blob::encryption::{self, MAGIC_BYTES, is_named_as_encrypted};
use rq_command::{Context, Location};
use rq_terminal::{
    failure::{Exit, Failure},
    terminal::warn,
};

use crate::{
    backup::catalog::{self, BackupFile},
    cli::BackupCreate,
};

/// If this many of the newest backups in a directory are encrypted, the next one is expected to be.
const DECIDING_BACKUPS: usize = 3;

/// Says that the recipients of `profile` apply, unless the name of the backup shows that.
pub(super) fn announce_encryption(context: &Context, destination: &Location, profile: &str) {
    if !catalog::is_directory(destination) && !is_named_as_encrypted(&destination.bare()) {
        context.say_despite_quiet(&format!(
            "the backup is encrypted to the recipients of the profile {profile}; for plain text, use --no-encrypt"
        ));
    }
}

/// Refuses a plain backup at `path` if the newest of the `earlier` backups there are encrypted, and
/// warns if any is. A key that may only create objects cannot list them.
pub(super) fn check_plaintext(
    args: &BackupCreate,
    path: &Location,
    earlier: &[BackupFile],
) -> Result<(), Failure> {
    if !args.encrypt_to.is_empty() || args.no_encrypt || path.is_stream() || earlier.is_empty() {
        return Ok(());
    }
    if earlier.iter().rev().take(DECIDING_BACKUPS).all(is_encrypted) {
        let message = format!(
            "no backup was made, because {path} would be in plain text, and the latest backups there are encrypted. \
             Add --encrypt-to RECIPIENT, which rqctl profile set can save, or --no-encrypt"
        );
        return Err(Failure::new(Exit::Refused, message));
    }
    if earlier.iter().any(is_encrypted) {
        warn(&format!(
            "{path} is not encrypted, unlike other backups there. Use --encrypt-to, which rqctl profile set can save"
        ));
    }
    Ok(())
}

/// An automatic backup has no manifest, and may have any name. Its header is read only from a local file.
fn is_encrypted(backup: &BackupFile) -> bool {
    if let Ok(manifest) = &backup.manifest {
        return !manifest.recipients.is_empty();
    }
    let has_header = |path: &Path| {
        let mut head = [0; MAGIC_BYTES];
        let read = File::open(path).and_then(|mut file| file.read_exact(&mut head));
        read.is_ok() && encryption::is_encrypted(&head)
    };
    is_named_as_encrypted(backup.path.file_name())
        || backup.path.local().is_some_and(|path| path.is_file() && has_header(path))
}
