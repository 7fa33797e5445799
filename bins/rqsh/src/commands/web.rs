//! `.web`: opens the web console of the current host in a browser.

use std::{
    env,
    path::Path,
    process::{Command, Stdio},
    thread,
};

use rq_api::paths;
use rq_client::{Error, Request};
use rq_terminal::{
    failure::Failure,
    terminal::{print, warn},
};

use super::arguments::Arguments;
use crate::shell::Shell;

/// The system's program that opens a URL in the default browser.
const OPENER: &str = if cfg!(target_os = "macos") { "open" } else { "xdg-open" };

/// `.web`. Prints the URL too, because a remote session has no browser.
pub(super) fn web(shell: &mut Shell, arguments: &Arguments<'_>) -> Result<(), Failure> {
    arguments.at_most(0)?;
    let path = format!("{}/", paths::CONSOLE);
    let client = shell.connection.client();
    let host = shell.connection.wait(async {
        let response = client.send(Request::get(&path)).await?;
        let host = response.host().clone();
        // `accept` takes every HTML page for an error.
        if !response.status().is_success() {
            response.accept().await?;
        }
        Ok::<_, Error>(host)
    })?;

    // The URL has no credentials, since other users can see the arguments of a process.
    let url = without_wildcard(&format!("{host}{path}"));
    print(format!("Opening the web console at {url}\n").as_bytes())?;
    let program = env::var("BROWSER").ok().filter(|program| !program.is_empty());
    let program = program.as_deref().unwrap_or(OPENER);
    let mut command = browser_command(program);
    match command.arg(&url).stdin(Stdio::null()).stdout(Stdio::null()).spawn() {
        // A browser may run for longer than the shell.
        Ok(mut browser) => drop(thread::Builder::new().spawn(move || browser.wait())),
        Err(error) => {
            warn(&format!(
                "cannot start {program}: {error}; open the URL yourself, or set BROWSER"
            ));
        }
    }
    Ok(())
}

/// The command that starts a browser, to which the URL must be added.
fn browser_command(browser: &str) -> Command {
    let has_arguments = browser.contains(char::is_whitespace) && !Path::new(browser).is_file();
    if !has_arguments {
        return Command::new(browser);
    }

    // As for `$EDITOR`, `sh` splits the words and removes their quotes.
    let mut command = Command::new("sh");
    command.args(["-c", &format!("{browser} \"$1\""), "sh"]);
    command
}

/// Replaces a wildcard address, which browsers refuse, by `localhost`.
fn without_wildcard(url: &str) -> String {
    url.replacen("://0.0.0.0", "://localhost", 1).replacen("://[::]", "://localhost", 1)
}
