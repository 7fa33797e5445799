//! Tells the user of `backup create` when a backup is encrypted, or is not, against appearances.

use rq_blob::encryption::{SUFFIX, is_named_as_encrypted};
use rq_command::{Context, Location};
use rq_terminal::terminal::warn;

use crate::{backup::catalog, cli::BackupCreate};

/// Says that the recipients of `profile` apply, unless the name of the backup shows that.
pub(super) fn announce_encryption(context: &Context, destination: &Location, profile: &str) {
    if !catalog::is_directory(destination) && !is_named_as_encrypted(&destination.bare()) {
        context.say_despite_quiet(&format!(
            "the backup is encrypted to the recipients of the profile {profile}; for plain text, use --no-encrypt"
        ));
    }
}

/// Warns if the backup at `path` is not encrypted, but others in its directory are.
pub(super) async fn warn_about_plaintext(args: &BackupCreate, path: &Location) {
    if !args.encrypt_to.is_empty() || args.no_encrypt || path.is_stream() {
        return;
    }
    let Ok(directory) = catalog::Directory::of(&path.parent()) else {
        return;
    };
    let is_encrypted_backup = |name: &str| {
        let backup =
            name.strip_suffix(catalog::SUFFIX).or(catalog::time_in_name(name).map(|_| name));
        backup.is_some_and(|it| it.ends_with(SUFFIX))
    };
    // A key that may only create objects cannot list them.
    if directory.entries().await.is_ok_and(|all| all.iter().any(|it| is_encrypted_backup(&it.name)))
    {
        warn(&format!(
            "{path} is not encrypted, unlike other backups there. Use --encrypt-to, which rqctl profile set can save"
        ));
    }
}
