//! The location of an archive, and the names of its files.

use std::{
    collections::HashMap,
    fmt,
    path::Path,
    sync::{Arc, Mutex},
    time::SystemTime,
};

use bytes::Bytes;
use jiff::Timestamp;
use rq_blob::{
    BlobStore, BlockingStore, JobProgress, OpenError, Provider, Version,
    encryption::{self, EncryptedFile, Identities, Recipients},
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::{Error, Head, download::in_parallel};

/// The level of snapshots.
pub(crate) const SNAPSHOTS: u8 = 9;

/// The location of an archive: a directory, or a prefix in a bucket. It may still be empty.
#[derive(Clone)]
pub struct Archive {
    pub(crate) store: Arc<dyn BlockingStore>,
    pub(crate) recipients: Recipients,
    pub(crate) identities: Identities,
    /// The age headers of large files that were read, by name.
    pub(crate) headers: Arc<Mutex<HashMap<String, (File, EncryptedFile)>>>,
}

/// How the directories of the levels are named. Litestream has one scheme for S3 and another for all other stores.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Layout {
    S3,
    Plain,
}

impl Layout {
    pub(crate) fn directory(self, level: u8) -> String {
        match self {
            Self::S3 => format!("{level:04x}"),
            Self::Plain => format!("ltx/{level}"),
        }
    }

    pub(crate) fn name(self, level: u8, min: u64, max: u64, is_encrypted: bool) -> String {
        let suffix = if is_encrypted { encryption::SUFFIX } else { "" };
        format!("{}/{min:016x}-{max:016x}.ltx{suffix}", self.directory(level))
    }
}

/// An LTX file in the archive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct File {
    /// Its name within the archive.
    pub name: String,
    /// Its level.
    pub level: u8,
    /// The first txid that it covers: one more than that of its starting point, and 1 for a snapshot.
    pub min: u64,
    /// The last txid that it covers: that of the resulting point.
    pub max: u64,
    /// Its size.
    pub bytes: u64,
    /// When it was stored.
    pub stored: Timestamp,
}

impl File {
    /// Whether it is encrypted.
    pub fn is_encrypted(&self) -> bool {
        self.name.ends_with(encryption::SUFFIX)
    }

    pub(crate) fn damaged(&self, reason: impl Into<String>) -> Error {
        Error::damaged(&self.name, reason)
    }

    pub(crate) fn truncated(&self) -> Error {
        self.damaged("it is truncated")
    }
}

impl Archive {
    /// Parses a location, as [`BlobStore::open`] does. Makes no request and creates nothing.
    ///
    /// # Errors
    /// The URL is invalid, or the settings of its store are.
    pub fn open(url: &str) -> Result<Self, OpenError> {
        let store = BlobStore::open(url)?;
        if let Some(class) = store.cold_storage_class() {
            return Err(OpenError::Setting(format!(
                "an archive must be readable at once, which the storage class {class} is not; use STANDARD_IA or GLACIER_IR"
            )));
        }
        Ok(Self::within(Arc::new(store.into_blocking())))
    }

    /// The archive in the given store.
    pub fn within(store: Arc<dyn BlockingStore>) -> Self {
        let (recipients, identities, headers) = Default::default();
        Self { store, recipients, identities, headers }
    }

    /// Encrypts new files to `recipients`, if there are any, and decrypts with `identities`.
    #[must_use]
    pub fn with_keys(self, recipients: Recipients, identities: Identities) -> Self {
        Self { recipients, identities, ..self }
    }

    /// The same archive, whose operations are the steps of `job`.
    #[must_use]
    pub fn observed_by(&self, job: &JobProgress) -> Self {
        Self { store: job.observe(Arc::clone(&self.store)), ..self.clone() }
    }

    /// Whether its writer can read what it writes, as it must to continue the archive and to test restores.
    pub fn can_read_own_files(&self) -> bool {
        self.recipients.is_empty() || self.identities.can_read(&self.recipients)
    }

    /// The recipients as the head lists them. Post-quantum keys are cut to the length of others.
    pub(crate) fn recipient_names(&self) -> Vec<String> {
        self.recipients.keys().iter().map(|key| format!("{key:.62}")).collect()
    }

    /// Both layouts, beginning with the one that Litestream uses for this type of store.
    pub(crate) fn layouts(&self) -> [Layout; 2] {
        if self.store.provider() == Some(Provider::S3) {
            [Layout::S3, Layout::Plain]
        } else {
            [Layout::Plain, Layout::S3]
        }
    }

    /// Lists the files. Without a head the layout is not known: the archive may have been copied from elsewhere.
    pub(crate) fn list(&self, head: Option<&Head>) -> Result<(Layout, Vec<File>), Error> {
        let layouts = head.map_or_else(|| self.layouts().to_vec(), |head| vec![head.layout]);
        let levels = match head {
            Some(Head { inherited: 0, .. }) => vec![0, 2, 3, SNAPSHOTS],
            _ => (0..=SNAPSHOTS).collect(),
        };
        for layout in &layouts {
            let files = in_parallel(&levels, |level| self.list_level(*layout, *level, 0))?.concat();
            if !files.is_empty() {
                return Ok((*layout, files));
            }
        }
        Ok((layouts[0], Vec::new()))
    }

    /// Lists the files of a level whose first txid is `from` or later.
    pub(crate) fn list_level(
        &self,
        layout: Layout,
        level: u8,
        from: u64,
    ) -> Result<Vec<File>, Error> {
        let first = if from == 0 { String::new() } else { format!("{from:016x}-") };
        let files =
            self.store.list(&layout.directory(level), &first)?.into_iter().filter_map(|object| {
                let encrypted = object.name.strip_suffix(encryption::SUFFIX);
                let plain = encrypted.unwrap_or(&object.name);
                let (min, max) = plain.strip_suffix(".ltx")?.split_once('-')?;
                let [min, max] = [min, max].map(|txid| u64::from_str_radix(txid, 16).unwrap_or(0));
                let name = layout.name(level, min, max, encrypted.is_some());
                let is_valid = (1..=max).contains(&min) && max < 1 << 62 && plain.len() == 37;
                let stored = object.modified.try_into().ok()?;
                is_valid.then_some(File { name, level, min, max, bytes: object.bytes, stored })
            });
        Ok(files.collect())
    }

    /// Stores the local file `source`, with `time` where Litestream looks for it. Returns false if the name is taken.
    pub(crate) fn create(&self, name: &str, source: &Path, time: Timestamp) -> Result<bool, Error> {
        Ok(self.store.create_from(name, source, system_time(time), self.time_metadata(time))?)
    }

    /// The metadata of an object in which Litestream looks for the time of a file.
    pub(crate) fn time_metadata(&self, time: Timestamp) -> Vec<(&'static str, String)> {
        // Azure allows no hyphen in a metadata key.
        let is_azure = self.store.provider() == Some(Provider::Azure);
        let key = if is_azure { "litestreamtimestamp" } else { "litestream-timestamp" };
        vec![(key, time.to_string())]
    }

    /// Whether the archive is a directory, and so may be on the disk of the database.
    pub(crate) fn is_directory(&self) -> bool {
        self.store.provider().is_none()
    }

    /// Fetches a small JSON file, if it exists.
    pub(crate) fn get<T: DeserializeOwned>(
        &self,
        name: &str,
    ) -> Result<Option<(T, Version)>, Error> {
        let Some(version) = self.store.get(name)? else { return Ok(None) };
        match serde_json::from_slice(rq_text::without_mark(&version.content)) {
            Ok(value) => Ok(Some((value, version))),
            Err(error) => Err(Error::damaged(
                name,
                format!(
                    "{error}; this file holds no database content, so you can delete it. If it is the head, run rqctl archive release afterwards to resume archiving"
                ),
            )),
        }
    }

    /// Stores a small JSON file if it is unchanged since `before` (compare-and-swap). Safe to retry after an error.
    pub(crate) fn swap(
        &self,
        name: &str,
        before: Option<&Version>,
        value: &impl Serialize,
    ) -> Result<Version, Error> {
        let content = json(value);
        let stored = match self.store.swap(name, before, content.clone())? {
            // An earlier attempt may have succeeded although its response was lost.
            None => self.store.get(name)?.filter(|found| found.content == content),
            stored => stored,
        };
        stored.ok_or(Error::Fenced)
    }
}

pub(crate) fn json(value: &impl Serialize) -> Bytes {
    serde_json::to_vec(value).expect("all keys are strings").into()
}

pub(crate) fn system_time(time: Timestamp) -> SystemTime {
    time.try_into().expect("on Unix, the system's time has the larger range")
}

impl fmt::Display for Archive {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.store.fmt(f)
    }
}

impl fmt::Debug for Archive {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.store.fmt(f)
    }
}
