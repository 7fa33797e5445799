//! The operator's command that restarts one node during `node roll`.

use std::{
    io::{self, IsTerminal as _},
    process::{ExitStatus, Stdio},
};

use rq_terminal::{
    failure::{Exit, Failure},
    status_line::Pause,
};
use tokio::process::Command;

use super::membership::host_of;

/// Replaces `{id}` and `{host}` in each word of a command.
///
/// # Errors
/// A value that is used could be interpreted: the nodes choose these values, and `ssh` passes its
/// arguments to a remote shell.
pub(super) fn expand(template: &[String], id: &str, address: &str) -> Result<Vec<String>, Failure> {
    let mut words = template.to_vec();
    for (placeholder, value) in [("{id}", id), ("{host}", host_of(address))] {
        for word in words.iter_mut().filter(|word| word.contains(placeholder)) {
            if !is_plain(value) {
                let message = format!(
                    "{placeholder} of node {id:?} is {value:?}, which a shell or ssh could interpret. Only letters, \
                     digits and . _ : - are allowed, without a leading - or dot. Use the other placeholder, or \
                     leave that node out with --only"
                );
                return Err(Failure::new(Exit::Refused, message));
            }
            *word = word.replace(placeholder, value);
        }
    }
    Ok(words)
}

fn is_plain(value: &str) -> bool {
    !value.is_empty()
        && !value.starts_with(['-', '.'])
        && value
            .chars()
            .all(|character| character.is_ascii_alphanumeric() || "._:-".contains(character))
}

/// Runs a command, which is killed if the future is dropped. Its output goes to standard error.
pub(super) async fn execute(words: &[String]) -> io::Result<ExitStatus> {
    let (program, arguments) = words.split_first().ok_or(io::ErrorKind::InvalidInput)?;
    // `sudo` may ask for a password, but `ssh` must not consume the rest of a piped script.
    let input = if io::stdin().is_terminal() { Stdio::inherit() } else { Stdio::null() };
    let _pause = Pause::begin();
    Command::new(program)
        .args(arguments)
        .stdin(input)
        .stdout(io::stderr())
        .kill_on_drop(true)
        .status()
        .await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_plain_values_are_substituted() {
        let template = ["ssh", "root@{host}", "restart rq-{id}"].map(str::to_owned);
        for (address, host) in
            [("db-1.example:4002", "root@db-1.example"), ("[::1]:4002", "root@::1")]
        {
            assert_eq!(expand(&template, "a_1", address).unwrap(), ["ssh", host, "restart rq-a_1"]);
        }
        for value in [
            "", "-v", "a b", "a;b", "$a", "`a`", "a'", "a\n", "*", "~", "..", "a@b", "%h", "{host}",
        ] {
            assert!(expand(&template, value, "db:4002").is_err(), "{value}");
            assert!(expand(&template, "1", &format!("{value}:4002")).is_err(), "{value}");
            assert!(expand(&template[..2], value, "db:4002").is_ok(), "{value} is not used");
        }
    }
}
