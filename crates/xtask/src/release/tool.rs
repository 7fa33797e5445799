//! Runs the external tools that build a release.

use std::{
    io::ErrorKind,
    process::{Command, Stdio},
};

use crate::failure::Failure;

/// Fails if a program is missing, and names the Debian package that provides it.
pub(crate) fn require(program: &str, package: &str) -> Result<(), Failure> {
    let mut command = Command::new(program);
    let found = command.arg("--version").stdout(Stdio::null()).stderr(Stdio::null()).status();
    match found {
        Err(error) if error.kind() == ErrorKind::NotFound => {
            let installer = if cfg!(target_os = "macos") { "brew" } else { "on Debian: apt" };
            let reason = format!("is missing; {installer} install {package}");
            Err(Failure::program(program, reason))
        }
        _ => Ok(()),
    }
}

/// Runs a command to completion, and returns its standard output.
pub(crate) fn run(command: &mut Command) -> Result<String, Failure> {
    let program = command.get_program().to_string_lossy().into_owned();
    let output = command.stderr(Stdio::inherit()).output();
    let output = output.map_err(Failure::system(format!("starting {program}")))?;
    if !output.status.success() {
        return Err(Failure::program(program, format!("{command:?}: {}", output.status)));
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
