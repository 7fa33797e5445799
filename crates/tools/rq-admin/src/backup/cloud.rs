//! Parses cloud URLs on the command line, and maps the errors of object stores to exit codes.
//!
//! A URL keeps its parameters wherever it is passed or printed, so names are derived only by the functions here.

use std::{
    fmt,
    path::{Path, PathBuf},
};

use rq_blob::{Blob, BlobStore, Error, OpenError, split_query};
use rq_terminal::failure::{Exit, Failure};

/// The object that `path` names, if it is a cloud URL.
///
/// # Errors
/// The URL is incomplete, or the settings of its store are invalid.
pub(crate) fn bucket(path: &Path) -> Result<Option<Blob>, Failure> {
    parse(path, Blob::from_cloud_url)
}

/// The prefix that `path` names, if it is a cloud URL.
///
/// # Errors
/// As for [`bucket`].
pub(crate) fn folder(path: &Path) -> Result<Option<BlobStore>, Failure> {
    parse(path, BlobStore::from_cloud_url)
}

fn parse<T>(
    path: &Path,
    from_url: impl Fn(&str) -> Option<Result<T, OpenError>>,
) -> Result<Option<T>, Failure> {
    let Some(url) = path.to_str() else { return Ok(None) };
    from_url(url).transpose().map_err(|error| invalid(url, &error))
}

/// Reports that a store cannot be opened.
pub(crate) fn invalid(url: &str, error: &OpenError) -> Failure {
    Failure::new(
        Exit::Usage,
        format!("{}: {}", rq_text::argument_without_credentials(url), error.for_url()),
    )
}

/// A path, or a URL without its parameters.
pub(crate) fn bare(location: &str) -> &str {
    split_query(location).0
}

/// The last component of a path or URL.
pub(crate) fn file_name(location: &str) -> &str {
    bare(location).rsplit('/').next().unwrap_or_default()
}

/// The directory or prefix that contains a file, with a final `/`.
pub(crate) fn parent(location: &str) -> String {
    let (file, query) = split_query(location);
    format!("{}{query}", file.rfind('/').map_or("./", |slash| &file[..=slash]))
}

/// The file with this name in a directory or prefix.
pub(crate) fn join(directory: &Path, name: &str) -> PathBuf {
    match directory.to_str().map(split_query) {
        Some((prefix, query)) if !query.is_empty() => {
            format!("{}/{name}{query}", prefix.trim_end_matches('/')).into()
        }
        _ => directory.join(name),
    }
}

/// Converts an object store's error to a message and an exit code.
pub(crate) fn failure(location: &impl fmt::Display, error: &Error) -> Failure {
    let location = location.to_string();
    // For missing buckets and objects, omit the store's message: it is a page of XML that adds nothing.
    let (exit, problem) = if error.is_missing_bucket() {
        (Exit::NotFound, "no such bucket; create it, or correct its name".to_owned())
    } else if error.is_missing() {
        let advice =
            if bare(&location).ends_with('/') { "" } else { "; to name a prefix, end it with /" };
        (Exit::NotFound, format!("no such object or bucket{advice}"))
    } else if error.is_retained() {
        (Exit::Refused, error.to_string())
    } else if error.is_unauthorized() {
        (
            Exit::Unauthorized,
            format!("not authorized with the credentials in the environment: {error}"),
        )
    } else {
        (Exit::Failed, format!("the request failed: {error}"))
    };
    Failure::new(exit, format!("{location}: {problem}"))
}
