//! Runs `app.py`.

use std::{
    io::{self, Read as _},
    path::Path,
    process::{Command, Stdio},
};

use crate::{bench::samples::Samples, failure::Failure};

/// The arguments of `app.py`.
pub(super) type Task<'a> = (&'a str, &'a Path, u64);

/// Starts tasks at the same moment, and returns the seconds of their operations.
pub(super) fn together(tasks: &[Task<'_>]) -> Result<Vec<Samples>, Failure> {
    let run = || {
        let mut children = Vec::new();
        for (task, file, amount) in tasks {
            let mut python = Command::new("python3");
            python.args(["-c", include_str!("../app.py"), task]).arg(file).arg(amount.to_string());
            let mut child = python.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
            child.stdout.iter_mut().try_for_each(|output| output.read_exact(&mut [0]))?;
            children.push(child);
        }
        children.iter_mut().for_each(|child| child.stdin = None);
        let mut results = Vec::new();
        for child in children {
            let output = child.wait_with_output()?;
            if !output.status.success() {
                return Err(io::Error::other(output.status.to_string()));
            }
            let text = String::from_utf8_lossy(&output.stdout);
            results.push(text.split_whitespace().filter_map(|word| word.parse().ok()).collect());
        }
        Ok(results)
    };
    run().map_err(Failure::system("running the application with python3"))
}
