//! Opens cloud URLs, and maps the errors of object stores to exit codes.

use std::fmt;

use rq_blob::{Blob, BlobStore, Error, OpenError, split_query};
use rq_terminal::failure::{Exit, Failure};

use crate::Location;

/// The object that `location` names, if it is a cloud URL.
///
/// # Errors
/// The URL is incomplete, or the settings of its store are invalid.
pub(crate) fn bucket(location: &Location) -> Result<Option<Blob>, Failure> {
    open(location, Blob::from_cloud_url)
}

/// The prefix that `location` names, if it is a cloud URL.
///
/// # Errors
/// As for [`bucket`].
pub(crate) fn folder(location: &Location) -> Result<Option<BlobStore>, Failure> {
    open(location, BlobStore::from_cloud_url)
}

fn open<T>(
    location: &Location,
    from_url: impl Fn(&str) -> Option<Result<T, OpenError>>,
) -> Result<Option<T>, Failure> {
    let Location::Url(url) = location else { return Ok(None) };
    from_url(url).transpose().map_err(|error| invalid(url, &error))
}

/// Reports that a store cannot be opened.
pub(crate) fn invalid(url: &str, error: &OpenError) -> Failure {
    Failure::new(
        Exit::Usage,
        format!("{}: {}", rq_text::argument_without_credentials(url), error.for_url()),
    )
}

/// Converts an object store's error to a message and an exit code.
pub(crate) fn failure(location: &impl fmt::Display, error: &Error) -> Failure {
    let location = location.to_string();
    // For missing buckets and objects, omit the store's message: it is a page of XML that adds nothing.
    let (exit, problem) = if error.is_missing_bucket() {
        (Exit::NotFound, "no such bucket; create it, or correct its name".to_owned())
    } else if error.is_missing() {
        let advice = if split_query(&location).0.ends_with('/') {
            ""
        } else {
            "; to name a prefix, end it with /"
        };
        (Exit::NotFound, format!("no such object or bucket{advice}"))
    } else if error.is_retained() || error.is_cold() {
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
