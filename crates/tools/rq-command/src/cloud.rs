//! Opens and downloads cloud URLs, and maps the errors of object stores to exit codes.

use std::{
    fmt,
    fs::File,
    io::{self, Seek as _},
};

use rq_blob::{Blob, BlobStore, Error, OpenError, split_query};
use rq_terminal::{
    failure::{Exit, Failure},
    progress::{Progress, ProgressMode, WithProgress},
};

use crate::Location;

/// The object that `location` names, if it is a cloud URL.
///
/// # Errors
/// The URL is incomplete, or the settings of its store are invalid.
pub fn bucket(location: &Location) -> Result<Option<Blob>, Failure> {
    open(location, Blob::from_cloud_url)
}

/// The prefix that `location` names, if it is a cloud URL.
///
/// # Errors
/// As for [`bucket`].
pub fn folder(location: &Location) -> Result<Option<BlobStore>, Failure> {
    open(location, BlobStore::from_cloud_url)
}

fn open<T>(
    location: &Location,
    from_url: impl Fn(&str) -> Option<Result<T, OpenError>>,
) -> Result<Option<T>, Failure> {
    let Location::Url(url) = location else { return Ok(None) };
    from_url(url).transpose().map_err(|error| invalid(url, &error))
}

/// Downloads an object into an anonymous temporary file.
///
/// # Errors
/// The object cannot be read, or there is no space for it.
#[crate::boxed(?Send)]
pub async fn download(bucket: &Blob, shown: ProgressMode) -> Result<File, Failure> {
    let unwritable = |error: io::Error| {
        Failure::new(Exit::Failed, format!("cannot download {bucket} to a temporary file: {error}"))
    };
    let mut file = tempfile::tempfile().map_err(unwritable)?;
    let info = bucket.info().await.map_err(|error| failure(bucket, &error))?;
    let progress = Progress::begin("fetching", Some(info.bytes), shown);
    let fetched = bucket.download(&mut WithProgress { inner: &file, progress }).await;
    fetched.map_err(|error| failure(bucket, &error))?;
    file.rewind().map_err(unwritable)?;
    Ok(file)
}

/// Reports that a store cannot be opened.
pub fn invalid(url: &str, error: &OpenError) -> Failure {
    Failure::new(
        Exit::Usage,
        format!("{}: {}", rq_text::argument_without_credentials(url), error.for_url()),
    )
}

/// Converts an object store's error to a message and an exit code.
pub fn failure(location: &impl fmt::Display, error: &Error) -> Failure {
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
