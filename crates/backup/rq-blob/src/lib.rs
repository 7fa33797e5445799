//! One blob store for backups and the archive: named files in a local directory, or objects in S3, Google Cloud Storage
//! or Azure Blob Storage, or files on an SFTP or WebDAV server.
//!
//! | type | purpose |
//! |---|---|
//! | [`BlobStore`] | a directory, or a prefix in a bucket; lists blobs and resolves names |
//! | [`Blob`] | one file or object, which need not exist; reads, writes and deletes it |
//! | [`Upload`] | writes a large blob as a stream, in constant memory |
//! | [`BlockingStore`] | the same operations for threads outside an async runtime |
//! | [`AtomicFile`] | writes a local file atomically; all local writes use it |
//! | [`StoreSettings`] | how to reach a bucket; the same rules apply to URLs and configuration files |
//! | [`JobProgress`] | tells whether a job is stalled, without waiting for it |
//! | [`timeout`] | gives up on an operation that makes no progress |
//! | [`codec`] | compression and SHA-256 |
//! | [`encryption`] | encryption in the age format |
//!
//! # Guarantees
//! - A blob appears complete or not at all. When a write returns, the blob is durable.
//! - Requests to an object store are retried with exponential backoff, and adapt to its peculiarities (`cloud::bucket`).
//! - Async methods never touch the file system on the calling thread, because a network file system may hang.
//!
//! A process that is killed during a write may leave a hidden temporary file, or the parts of a multipart upload. Nothing
//! reads them, and they can be deleted.

mod atomic_file;
mod blob;
mod blocking;
mod check;
mod cloud;
pub mod codec;
mod durability;
pub mod encryption;
mod error;
mod job_store;
mod local;
mod progress;
mod store;
pub mod timeout;
mod unknown_data;
mod upload;

pub use atomic_file::{AtomicFile, TemporaryName, keep_directory_owner};
pub use blob::{Blob, BlobInfo, Version};
pub use blocking::{BlockingStore, BlockingUpload};
pub use check::{Operation, Support};
pub use cloud::settings::{
    Provider, Secret, StoreSettings, is_mistyped_url, split_query, with_absolute_paths,
    without_foreign_files,
};
pub use cloud::ssh::check_ssh_files;
pub use durability::sync_file;
pub use error::{Error, OpenError};
pub use local::{check_writable, create_parents};
pub use progress::{JobProgress, STALL_LIMIT, Step};
pub use store::BlobStore;
pub use unknown_data::UnknownData;
pub use upload::{SpaceGuard, Upload, UploadOptions};

#[cfg(test)]
mod tests;
