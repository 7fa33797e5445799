//! Keeps a password file usable between `rqctl user passwd` and the arrival of the users file on the nodes.
//!
//! `FILE.previous` holds the earlier passwords, one per line. It is deleted once every host accepts the new password.

use std::{
    fs,
    path::{Path, PathBuf},
    thread,
    time::Duration,
};

use rq_client::{Client, Error, Options};

use crate::terminal;

/// How long a host may take to accept or reject a password.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

/// The file with the earlier passwords of a password file.
pub fn file_of(password_file: &Path) -> PathBuf {
    password_file.with_added_extension("previous")
}

/// Replaces the password by an earlier one, if the first host that responds accepts only that.
pub(crate) fn fall_back(options: Options, password_file: &Path) -> Options {
    let file = file_of(password_file);
    let Ok(passwords) = fs::read_to_string(&file) else { return options };
    // The caller may or may not be inside a runtime.
    let probe = || {
        tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .ok()?
            .block_on(choose(&options, &passwords, &file))
    };
    thread::scope(|scope| scope.spawn(probe).join().ok().flatten()).unwrap_or(options)
}

async fn choose(options: &Options, passwords: &str, file: &Path) -> Option<Options> {
    let mut responses = Vec::new();
    for host in &options.hosts {
        responses.push(is_accepted(Options { hosts: vec![host.clone()], ..options.clone() }).await);
    }
    if responses.iter().all(|response| *response == Some(true)) {
        drop(fs::remove_file(file));
    }
    if responses.into_iter().flatten().next()? {
        return None;
    }
    for password in passwords.lines() {
        let mut options = options.clone();
        password.clone_into(&mut options.credentials.as_mut()?.password);
        if is_accepted(options.clone()).await? {
            terminal::warn(
                "the nodes do not have the new password yet, so the previous one is used: copy the users file to them",
            );
            return Some(options);
        }
    }
    None
}

/// Whether the credentials are accepted; `None` without a response.
async fn is_accepted(options: Options) -> Option<bool> {
    match Client::new(options).ok()?.with_total_limit(Some(PROBE_TIMEOUT)).status().await {
        Ok(_) => Some(true),
        Err(Error::Unauthorized { .. }) => Some(false),
        Err(_) => None,
    }
}
