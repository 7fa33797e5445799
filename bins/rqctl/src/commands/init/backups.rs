//! Writes the keys and the cron jobs with which a new cluster is backed up.

use std::{env, fs, path::Path};

use rq_blob::encryption::Identities;
use rq_terminal::failure::Failure;
use rq_text::command_line;

use super::config::KEY_FILES;
use crate::{cli::Init, setup::files};

/// The file with the cron jobs.
pub(super) const CRONTAB: &str = "crontab";

/// The name of the profile with which the job connects.
pub(super) fn profile_name(cluster: &str) -> String {
    format!("{cluster}-backup")
}

/// Writes the files into `staging`, which will be renamed to the absolute path `directory`.
pub(super) fn write(args: &Init, staging: &Path, directory: &Path) -> Result<(), Failure> {
    let path = |name: &str| command_line(&[directory.join(name).to_string_lossy()]);
    let mut encryption = String::new();
    if args.encrypt {
        write_keys(staging)?;
        encryption = format!(" --encrypt-to {}", path(KEY_FILES[1]));
    }
    fs::create_dir(staging.join("backups"))
        .map_err(|error| files::failed("write to", staging, &error))?;
    // Cron has neither this user's PATH nor the location of the profiles.
    let rqctl =
        command_line(&[env::current_exe().unwrap_or_else(|_| "rqctl".into()).to_string_lossy()]);
    let environment = env::var("XDG_CONFIG_HOME")
        .map(|it| format!("XDG_CONFIG_HOME={} ", command_line(&[it])))
        .unwrap_or_default();
    let backups = path("backups/");
    let mut drill = format!("{rqctl} backup drill {backups} -q --fail-older-than 2d");
    if args.encrypt {
        let key = path(KEY_FILES[0]);
        drill = format!(
            "if test -r {key}; then {drill} --identity {key}; else \
             echo 'rq: no restore was tested; move this job to a host that has the private key' >&2; exit 1; fi"
        );
    }
    let jobs = format!(
        "0 3 * * * {environment}{rqctl} backup create {backups} --profile {} -q --compress=zstd --retries 5 --timeout 6h{encryption} && \
         {rqctl} backup prune {backups} -q --yes --keep-daily 14 --keep-weekly 8 --keep-monthly 12\n\
         0 5 * * 0 {drill}\n",
        profile_name(&args.name)
    );
    // In a crontab, % is a line break.
    files::create(&staging.join(CRONTAB), &jobs.replace('%', r"\%"), files::PUBLIC)
}

/// Generates the key pair for the archive and the backups.
pub(super) fn write_keys(staging: &Path) -> Result<(), Failure> {
    let [private, public] = KEY_FILES;
    let (identity, recipient) = Identities::generate();
    files::create(&staging.join(private), &identity, files::SECRET)?;
    files::create(&staging.join(public), &format!("{recipient}\n"), files::PUBLIC)
}
