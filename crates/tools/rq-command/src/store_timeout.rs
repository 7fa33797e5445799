//! Applies `--timeout` to the operations on stores, which may be network shares that hang.
//!
//! Code that accesses a store without `rq-blob` uses the functions here, or `rq_blob::timeout`.

use std::{fs::Metadata, io, path::Path};

use rq_blob::timeout::{self, bounded};
use rq_terminal::failure::{Exit, Failure};

use crate::Context;

/// Runs a command, and reports a store that has made no progress as the cause of its failure.
///
/// # Errors
/// The command fails, or an operation that it gave up on is still blocked.
pub async fn run<T>(
    context: &Context,
    command: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    timeout::set(context.global.timeout);
    explain(command.await)
}

/// Corrects the result of work in which an operation has timed out. The work may have taken the
/// error for a missing file, or have wrapped it in advice that does not apply.
pub fn explain<T>(result: Result<T, Failure>) -> Result<T, Failure> {
    let Some(expired) = timeout::take_expired() else { return result };
    let cause = match result {
        Ok(_) if expired.is_blocked() => expired.message,
        Ok(value) => return Ok(value),
        // These failures tell the user about changes that were made, or may have been.
        Err(failure)
            if failure.exit.is_signal()
                || matches!(failure.exit, Exit::Sql | Exit::OutcomeUnknown) =>
        {
            return Err(failure);
        }
        Err(failure) if failure.message.contains(&expired.message) => failure.message,
        Err(_) => expired.message,
    };
    let message = format!("{cause}; check that the store responds, or raise --timeout");
    Err(Failure::new(Exit::TimedOut, message))
}

/// Like [`Path::metadata`].
pub fn metadata(path: &Path) -> io::Result<Metadata> {
    bounded(path, Path::metadata)
}

/// Like [`Path::is_dir`].
pub fn is_dir(path: &Path) -> bool {
    metadata(path).is_ok_and(|metadata| metadata.is_dir())
}

/// Like [`Path::is_file`].
pub fn is_file(path: &Path) -> bool {
    metadata(path).is_ok_and(|metadata| metadata.is_file())
}

/// Whether nothing exists at `path`. False if that cannot be determined.
pub fn is_missing(path: &Path) -> bool {
    metadata(path).is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
}
