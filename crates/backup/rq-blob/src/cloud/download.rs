//! A download that continues where it broke off.
//!
//! The library does that only within its `retry_timeout`, counted from the first request, and only
//! for objects with an `ETag`. A new request has a new timeout, and works on file servers too.

use std::ops::Range;

use bytes::Bytes;
use futures_util::{
    StreamExt as _, TryStreamExt as _,
    stream::{self, BoxStream},
};
use object_store::{GetOptions, GetResult, ObjectMeta, path::Path as Key};

use super::{Bucket, failure, settings::Provider};
use crate::{Error, timeout::bounded_request};

/// The download of one version of an object.
pub(crate) struct Download {
    bucket: Bucket,
    key: Key,
    /// The object as the first response has described it.
    version: ObjectMeta,
    /// The bytes that have not arrived yet.
    remaining: Range<u64>,
    chunks: BoxStream<'static, object_store::Result<Bytes>>,
    /// Whether no data has arrived since the last break. Another break then ends the download.
    is_stuck: bool,
}

impl Download {
    /// Requests an object, or a range of it.
    pub(crate) async fn start(
        bucket: &Bucket,
        key: &Key,
        range: Option<Range<u64>>,
    ) -> Result<Self, Error> {
        let response = request(bucket, key, range).await?;
        Ok(Self {
            bucket: bucket.clone(),
            key: key.clone(),
            version: response.meta.clone(),
            remaining: response.range.clone(),
            chunks: response.into_stream(),
            is_stuck: false,
        })
    }

    /// The object as the first response has described it.
    pub(crate) fn version(&self) -> &ObjectMeta {
        &self.version
    }

    pub(crate) fn into_stream(self) -> BoxStream<'static, Result<Bytes, Error>> {
        let chunks = stream::try_unfold(self, |mut download| async move {
            Ok(download.next_chunk().await?.map(|chunk| (chunk, download)))
        });
        chunks.boxed()
    }

    pub(crate) async fn into_bytes(self) -> Result<Bytes, Error> {
        let length = self.remaining.end - self.remaining.start;
        object_store::collect_bytes(self.into_stream(), Some(length)).await
    }

    async fn next_chunk(&mut self) -> Result<Option<Bytes>, Error> {
        loop {
            // The timeout of the process is final, unlike an error of the connection.
            let chunks = &mut self.chunks;
            match bounded_request(async { Ok(chunks.try_next().await) }).await? {
                Ok(None) => return Ok(None),
                Ok(Some(chunk)) => {
                    self.remaining.start += chunk.len() as u64;
                    self.is_stuck = false;
                    return Ok(Some(chunk));
                }
                Err(_) if self.can_resume() => Box::pin(self.resume()).await?,
                Err(error) => return Err(error.into()),
            }
        }
    }

    fn can_resume(&self) -> bool {
        let is_identifiable =
            self.version.e_tag.is_some() || self.version.last_modified.timestamp() != 0;
        is_identifiable && !self.is_stuck && !self.remaining.is_empty()
    }

    async fn resume(&mut self) -> Result<(), Error> {
        // A file server limits the number of open files.
        self.chunks = stream::empty().boxed();
        self.is_stuck = true;

        let range = Some(self.remaining.clone());
        let response = match request(&self.bucket, &self.key, range.clone()).await {
            // A broken SFTP connection is replaced only after an operation on it has failed.
            Err(_) if self.bucket.provider == Provider::Sftp => {
                request(&self.bucket, &self.key, range).await?
            }
            response => response?,
        };
        if !is_same_version(&self.version, &response.meta) {
            return Err(failure("the object was replaced during its download; try again").into());
        }
        self.chunks = response.into_stream();
        Ok(())
    }
}

async fn request(
    bucket: &Bucket,
    key: &Key,
    range: Option<Range<u64>>,
) -> Result<GetResult, Error> {
    let options = &GetOptions::new().with_range(range);
    bucket.request(|store| async move { store.get_opts(key, options.clone()).await }).await
}

fn is_same_version(first: &ObjectMeta, later: &ObjectMeta) -> bool {
    first.size == later.size
        && first.e_tag == later.e_tag
        && (first.e_tag.is_some() || first.last_modified == later.last_modified)
}
