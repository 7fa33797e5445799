//! Tries everything that backups and the archive need of a store, on temporary objects.

use std::{io, process};

use bytes::Bytes;
use jiff::Timestamp;

use crate::{
    Blob, BlobStore, Error, Provider, UploadOptions, Version, blob::Location, cloud::Conditions,
};

const CONTENT: Bytes = Bytes::from_static(b"A temporary object of rq, which can be deleted.\n");
/// The upload to a file server repeats [`CONTENT`] this often, so that it takes many SFTP requests.
const STREAM_REPEATS: usize = 8192;

/// An operation that a store must support.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Writing a small object.
    Write,
    /// Reading it, its size, and a part of it.
    Read,
    /// Listing it immediately.
    List,
    /// Writing an object only if it is missing or unchanged.
    ConditionalWrite,
    /// Writing an object in parts.
    Multipart,
    /// Deleting objects.
    Delete,
}

impl Operation {
    /// Its name in reports.
    pub fn name(self) -> &'static str {
        match self {
            Self::Write => "write",
            Self::Read => "read",
            Self::List => "list",
            Self::ConditionalWrite => "conditional write",
            Self::Multipart => "multipart upload",
            Self::Delete => "delete",
        }
    }
}

/// How well a store supports an operation.
#[derive(Debug)]
pub enum Support {
    /// Without restrictions.
    Full,
    /// Fully, after the adaptation described.
    Adapted(String),
    /// With the restriction described.
    Limited(String),
    /// Not at all.
    Failed(Error),
}

impl BlobStore {
    /// Tries each [`Operation`]; only the first if that fails. This store and its clones adapt to the results. Failing
    /// requests are retried for only a few seconds.
    pub async fn check(&self) -> Vec<(Operation, Support)> {
        let name = format!("rq-check-{:x}-{:x}", Timestamp::now().as_microsecond(), process::id());
        let prepare = async {
            let store = self.for_checks()?;
            let blob = store.blob(&name)?;
            blob.put(CONTENT).await?;
            Ok((blob.with_suffix("-conditional")?, blob.with_suffix("-multipart")?, blob, store))
        };
        let (conditional, multipart, blob, store) = match prepare.await {
            Ok(prepared) => prepared,
            Err(error) => return vec![(Operation::Write, Support::Failed(error))],
        };
        let adapted = match &blob.0 {
            Location::Cloud { bucket, .. } => bucket.describe_adaptations(),
            Location::Local(_) => None,
        };
        let read = async {
            let (part, whole, info) =
                tokio::try_join!(blob.read_range(2..11), blob.get(), blob.info())?;
            let is_intact = part == CONTENT[2..11]
                && whole.is_some_and(|whole| whole.content == CONTENT)
                && info.bytes == CONTENT.len() as u64;
            require(is_intact, &blob, "its content differs")
        };
        let list = async {
            let is_listed = store.list().await?.iter().any(|it| it.name == name);
            require(is_listed, &blob, "it is not listed; the store must be strongly consistent")
        };
        let delete = async {
            tokio::try_join!(blob.delete(), conditional.delete(), multipart.delete())?;
            Ok(Support::Full)
        };
        // Some servers cannot list a directory while files in it are renamed.
        let (read, list) = tokio::join!(read, list);
        let (conditions, upload) =
            tokio::join!(check_conditions(&conditional), check_multipart(&multipart));
        let results = [
            (Operation::Write, Ok(adapted.map_or(Support::Full, Support::Adapted))),
            (Operation::Read, read),
            (Operation::List, list),
            (Operation::ConditionalWrite, conditions),
            (Operation::Multipart, upload),
            (Operation::Delete, delete.await),
        ];
        results
            .map(|(operation, result)| (operation, result.unwrap_or_else(Support::Failed)))
            .into()
    }

    /// Checks within seconds that the bucket exists and the store accepts the credentials. Writes nothing, and needs no
    /// permission.
    ///
    /// # Errors
    /// The store is unreachable, or a setting is wrong.
    pub async fn check_access(&self) -> Result<(), Error> {
        if self.provider().is_none() {
            return Ok(());
        }
        match self.for_checks()?.blob("rq-check")?.stream().await {
            Err(error) if error.is_missing_bucket() || error.has_invalid_credentials() => {
                Err(error)
            }
            Err(error) if !error.is_missing() && !error.is_unauthorized() => Err(error),
            _ => Ok(()),
        }
    }
}

async fn check_multipart(blob: &Blob) -> Result<Support, Error> {
    let is_stream = blob.0.provider().is_some_and(Provider::is_file_server);
    let content = if is_stream { CONTENT.repeat(STREAM_REPEATS).into() } else { CONTENT };
    let mut upload = blob.upload(UploadOptions::default()).await?;
    let sending = async {
        upload.write(content).await?;
        upload.send_buffer().await?;
        upload.commit().await
    };
    let sent = sending.await;
    if sent.is_err() {
        drop(upload.abort().await);
    }
    sent.map(|()| Support::Full)
}

/// Tests both outcomes of both conditions. A store may ignore them, or refuse them although they hold.
async fn check_conditions(blob: &Blob) -> Result<Support, Error> {
    let swap = async |expected: Option<Version>, content: &'static str| match blob
        .swap(expected.as_ref(), content.into())
        .await?
    {
        // After a lost response, the retry fails on the effect of the first attempt.
        None => Ok::<_, Error>(blob.get().await?.filter(|found| found.content == content)),
        stored => Ok(stored),
    };
    let are_enforced = async || {
        let first = swap(None, "1").await?;
        Ok::<_, Error>(
            first.is_some()
                && swap(None, "2").await?.is_none()
                && swap(first.clone(), "3").await?.is_some()
                && swap(first, "4").await?.is_none(),
        )
    };
    let are_enforced = are_enforced().await?;
    let Location::Cloud { bucket, .. } = &blob.0 else {
        return require(are_enforced, blob, "file locks do not work there");
    };
    if !are_enforced {
        bucket.set_conditions(Conditions::Emulated);
    }
    Ok(match bucket.conditions() {
        Conditions::Standard => Support::Full,
        Conditions::Unquoted => Support::Adapted("with ETags that have no quotes".to_owned()),
        Conditions::Emulated => Support::Limited(
            "the store has no conditional writes, so each condition is checked just before its write; two writers \
             that overlap by less than one request can both succeed"
                .to_owned(),
        ),
    })
}

fn require(holds: bool, blob: &Blob, problem: &str) -> Result<Support, Error> {
    if holds {
        Ok(Support::Full)
    } else {
        Err(Error::file(blob.to_string())(io::Error::other(problem)))
    }
}
