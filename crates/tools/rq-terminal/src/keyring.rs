//! Stores passwords in the desktop keyring, through libsecret's `secret-tool`.
//!
//! There is one entry per user and host, including the scheme, so that a password is never sent to another host.

use std::{
    io::{self, Write as _},
    process::{Command, Stdio},
};

use rq_client::Host;

use crate::failure::{Exit, Failure};

/// Finds the password stored for all of these hosts; `None` also if there is no keyring.
pub(crate) fn find(hosts: &[Host], user: &str) -> Option<String> {
    let mut found = hosts.iter().map(|host| call(&["lookup"], host, user, "").ok().flatten());
    let first = found.next()??;
    found.all(|other| other.as_ref() == Some(&first)).then_some(first)
}

/// Stores a password.
///
/// # Errors
/// There is no keyring, or it stays locked.
pub fn store(host: &Host, user: &str, password: &str) -> Result<(), Failure> {
    let label = format!("--label=rq: {user} at {host}");
    call(&["store", &label], host, user, password)?
        .map(drop)
        .ok_or_else(|| unusable("it did not accept the password"))
}

/// Deletes a password, and returns whether there was one.
///
/// # Errors
/// See [`store`].
pub fn clear(host: &Host, user: &str) -> Result<bool, Failure> {
    Ok(call(&["clear"], host, user, "")?.is_some())
}

/// Runs `secret-tool` and returns its output. Returns `None` if the entry does not exist, in which case the tool fails
/// silently.
fn call(words: &[&str], host: &Host, user: &str, input: &str) -> Result<Option<String>, Failure> {
    let run = || {
        let mut child = Command::new("secret-tool")
            .args(words)
            .args(["service", "rq", "host", &host.to_string(), "user", user])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;
        // If the child exits before reading, its own error explains why.
        drop(child.stdin.take().expect("it is piped").write_all(input.as_bytes()));
        child.wait_with_output()
    };
    let output = run().map_err(|error: io::Error| {
        unusable(&format!("secret-tool, of the package libsecret-tools or libsecret: {error}"))
    })?;
    match String::from_utf8_lossy(&output.stderr).trim() {
        _ if output.status.success() => Ok(String::from_utf8(output.stdout).ok()),
        "" => Ok(None),
        reason => Err(unusable(reason)),
    }
}

fn unusable(reason: &str) -> Failure {
    let advice = if cfg!(target_os = "macos") {
        "--password-file and --password-command work without it. For the Keychain, run \
         'security add-generic-password -s rq -a USER -w' once, and pass \
         --password-command 'security find-generic-password -s rq -a USER -w'"
    } else {
        "--password-file and --password-command work without it"
    };
    Failure::new(Exit::Failed, format!("the keyring cannot be used: {reason}; {advice}"))
}
