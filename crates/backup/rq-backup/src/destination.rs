//! Where automatic backups are stored: their names in a [`BlobStore`], and the record of what each one contains.
//!
//! An object carries that record as user metadata. In a local or remote directory, `METADATA.json` describes the last backup.

use std::{
    collections::HashSet,
    fmt,
    fs::DirBuilder,
    io,
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
    time::Duration,
};

use jiff::Timestamp;
use rq_blob::{
    AtomicFile, Blob, BlobStore, Provider, TemporaryName, Upload, UploadOptions, check_writable,
    codec::Digest,
};
use serde::{Deserialize, Serialize};

use crate::{
    content::Chunks,
    error::{ConfigError, Error},
    name,
    neighbors::{DirectoryEntry, is_reserved_name},
    order::{BackupFacts, BackupStamp, MANIFEST_SUFFIX, order},
    stop::{Stop, unless_stopped},
};

/// The file that describes the last backup in a directory.
pub(crate) const METADATA_FILE: &str = "METADATA.json";
/// The metadata key for the cluster ID. Azure allows only letters and digits.
const CLUSTER_KEY: &str = "rqcluster";
/// The smallest part that object stores accept. A few parts are in memory at once.
const PART_BYTES: u64 = 5 << 20;
/// The timeout for aborting an upload, which also happens at shutdown.
const ABORT_TIMEOUT: Duration = Duration::from_secs(2);

/// Identifies the database state in a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Origin {
    /// The log index of the last change in it, and for an encrypted backup a hash of the recipients.
    pub(crate) id: String,
    /// The cluster whose log that is. rqlite does not record it.
    pub(crate) cluster: Option<String>,
}

impl Origin {
    /// Whether both describe the same state, as far as is recorded.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        self.id == other.id && !self.is_foreign(other)
    }

    /// The cluster and the log index, if both are recorded.
    pub(crate) fn position(&self) -> Option<(&str, u64)> {
        Some((self.cluster.as_deref()?, self.id.split('-').next()?.parse().ok()?))
    }

    /// Whether they are known to come from different clusters.
    pub(crate) fn is_foreign(&self, other: &Self) -> bool {
        self.cluster.as_ref().zip(other.cluster.as_ref()).is_some_and(|(one, other)| one != other)
    }
}

/// A backup in the store that has a record of its content.
pub(crate) struct StoredBackup {
    pub(crate) name: String,
    pub(crate) origin: Origin,
    /// When it was taken, if the record or the name says so.
    pub(crate) time: Option<Timestamp>,
}

/// The content of [`METADATA_FILE`].
#[derive(Serialize, Deserialize)]
struct MetadataFile {
    id: String,
    /// Milliseconds since 1970.
    timestamp: i64,
    /// The full path of the backup.
    name: PathBuf,
    #[serde(skip_serializing_if = "Option::is_none")]
    cluster: Option<String>,
}

/// The keys of a manifest that affect the order. Only backups made by `rqctl` have a manifest.
#[derive(Default, Deserialize)]
#[serde(default)]
struct ManifestFacts {
    time: String,
    cluster: Option<String>,
    applied_index: Option<u64>,
    confirmed: Option<bool>,
    follows: Vec<BackupStamp>,
}

impl ManifestFacts {
    fn facts<'a>(&'a self, name: &'a str) -> BackupFacts<'a> {
        let time = self.time.parse().ok().or_else(|| name::time(name));
        BackupFacts {
            name,
            time: time.unwrap_or_default(),
            is_undated: time.is_none(),
            cluster: self.cluster.as_deref(),
            index: self.applied_index,
            is_confirmed: self.confirmed == Some(true),
            follows: &self.follows,
        }
    }
}

/// What is stored with a backup, and on what condition.
#[derive(Clone, Copy)]
pub(crate) struct Target<'a> {
    pub(crate) name: &'a str,
    pub(crate) origin: &'a Origin,
    pub(crate) time: Timestamp,
    /// Called just before the backup becomes visible. An error aborts the upload.
    pub(crate) before_commit: &'a (dyn Fn() -> Result<(), Error> + Sync),
}

/// A store, and the configured name of the backup in it.
#[derive(Debug)]
pub(crate) struct Destination {
    store: BlobStore,
    name: String,
}

impl Destination {
    /// A file in a local directory.
    pub(crate) fn directory(directory: &str, name: String) -> Result<Self, ConfigError> {
        if !Path::new(directory).is_absolute() {
            return Err(ConfigError::Relative(directory.to_owned()));
        }
        if name.contains('\0')
            || Path::new(&name).file_name().is_none_or(|last| last != name.as_str())
        {
            return Err(ConfigError::FileName(name));
        }
        Ok(Self { store: BlobStore::directory(directory), name })
    }

    /// Like [`directory`](Self::directory), but also creates the directory and checks that it is writable.
    pub(crate) fn writable_directory(directory: &str, name: String) -> Result<Self, ConfigError> {
        let destination = Self::directory(directory, name)?;
        let path = Path::new(directory);
        let probe = |()| AtomicFile::create(&path.join(&destination.name), TemporaryName::Upload);
        match create_directory(path).and_then(probe) {
            Ok(_) => Ok(destination),
            Err(source) => Err(ConfigError::Folder { path: path.to_owned(), source }),
        }
    }

    /// Like [`writable_directory`](Self::writable_directory), but creates nothing.
    pub(crate) fn permitted_directory(directory: &str, name: String) -> Result<Self, ConfigError> {
        let destination = Self::directory(directory, name)?;
        match check_writable(Path::new(directory)) {
            Ok(()) => Ok(destination),
            Err(source) => Err(ConfigError::Folder { path: directory.into(), source }),
        }
    }

    /// An object in a bucket.
    pub(crate) fn bucket(store: BlobStore, name: &str) -> Result<Self, ConfigError> {
        store.blob(name)?;
        Ok(Self { store, name: name.trim_matches('/').to_owned() })
    }

    /// Fails if backups would get the name of one of rq's own files. `timestamp` says whether names carry a time.
    pub(crate) fn refuse_reserved_name(&self, timestamp: bool) -> Result<(), ConfigError> {
        let path = if timestamp {
            name::stamped(&self.name, Timestamp::UNIX_EPOCH)
        } else {
            self.name.clone()
        };
        let (_, file) = name::split(&path);
        // An object store has no metadata file.
        let is_unused = self.id_key().is_some() && file.eq_ignore_ascii_case(METADATA_FILE);
        if is_reserved_name(file) && !is_unused {
            return Err(ConfigError::ReservedName(self.name.clone()));
        }
        Ok(())
    }

    /// The configured name. In a bucket it may contain `/`.
    pub(crate) fn path(&self) -> &str {
        &self.name
    }

    pub(crate) fn blob(&self, name: &str) -> Result<Blob, Error> {
        Ok(self.store.blob(name).map_err(rq_blob::Error::from)?)
    }

    /// The metadata key for [`Origin::id`]; `None` for a directory. The keys for S3 and Google are rqlite's.
    fn id_key(&self) -> Option<&'static str> {
        match self.store.provider()? {
            Provider::S3 => Some("x-rqlite-auto-backup-id"),
            Provider::Gcs => Some("rqlite-auto-backup-id"),
            // Azure allows no hyphen in the name of a metadata key.
            Provider::Azure => Some("rqlite_auto_backup_id"),
            Provider::Sftp | Provider::WebDav | Provider::WebDavTls => None,
        }
    }

    pub(crate) fn is_webdav(&self) -> bool {
        matches!(self.store.provider(), Some(Provider::WebDav | Provider::WebDavTls))
    }

    /// See [`BlobStore::cold_storage_class`].
    pub(crate) fn cold_storage_class(&self) -> Option<&str> {
        self.store.cold_storage_class()
    }

    /// The origin of the [last backup](Self::last_backup).
    pub(crate) async fn last_origin(&self, timestamp: bool) -> Result<Option<Origin>, Error> {
        Ok(self.last_backup(timestamp).await?.map(|backup| backup.origin))
    }

    /// The last backup, if there is one and it has a record. `timestamp` says whether names carry a time.
    pub(crate) async fn last_backup(&self, timestamp: bool) -> Result<Option<StoredBackup>, Error> {
        let Some(id_key) = self.id_key() else { return self.backup_from_file(timestamp).await };
        let name = if timestamp { self.newest().await? } else { Some(self.name.clone()) };
        let Some(name) = name else { return Ok(None) };
        let mut metadata = self.blob(&name)?.metadata().await?;
        let Some(id) = metadata.remove(id_key) else { return Ok(None) };
        let origin = Origin { id, cluster: metadata.remove(CLUSTER_KEY) };
        let time = if timestamp { name::time(&name) } else { None };
        Ok(Some(StoredBackup { name, origin, time }))
    }

    /// Reads [`METADATA_FILE`]. Ignores it if its backup was deleted, or does not have the configured name.
    async fn backup_from_file(&self, timestamp: bool) -> Result<Option<StoredBackup>, Error> {
        let file = self.blob(METADATA_FILE)?;
        let Some(version) = file.get().await? else { return Ok(None) };
        let record: MetadataFile = serde_json::from_slice(&version.content)
            .map_err(|error| Error::file(file.to_string())(error.into()))?;
        let found = record.name.file_name().unwrap_or_default().to_string_lossy();
        let matches =
            if timestamp { name::is_stamped(&found, &self.name) } else { found == self.name };
        if !matches || !self.blob(&found)?.exists().await? {
            return Ok(None);
        }

        Ok(Some(StoredBackup {
            name: found.into_owned(),
            origin: Origin { id: record.id, cluster: record.cluster },
            time: Timestamp::from_millisecond(record.timestamp).ok(),
        }))
    }

    /// Stores a backup, and returns the digest of what was sent.
    pub(crate) async fn put(
        &self,
        target: Target<'_>,
        chunks: Chunks,
        space_guard: Option<rq_blob::SpaceGuard>,
        stop: &mut Stop,
    ) -> Result<Digest, Error> {
        let Target { name, origin, time, before_commit } = target;
        let blob = self.blob(name)?;
        let Origin { id, cluster } = origin.clone();
        let mut metadata = Vec::from_iter(self.id_key().map(|key| (key, id.clone())));
        metadata.extend(cluster.clone().map(|cluster| (CLUSTER_KEY, cluster)));
        let options =
            UploadOptions { metadata, part_bytes: PART_BYTES, ..UploadOptions::default() };
        let mut upload = unless_stopped(stop, async { Ok(blob.upload(options).await?) }).await?;
        upload.expect(chunks.uncompressed_bytes);
        if let Some(guard) = space_guard {
            upload.set_space_guard(guard);
        }
        let store = async {
            let digest = unless_stopped(stop, send(chunks, &mut upload)).await?;
            before_commit()?;
            if self.id_key().is_none() {
                let path = blob.local_path().unwrap_or(Path::new(name));
                commit_despite_shutdown(&mut upload, stop).await?;
                // The description must remain that of the last backup under the configured name.
                if name != self.name && !name::is_stamped(name, &self.name) {
                    return Ok(digest);
                }
                let timestamp = time.as_millisecond();
                let file = MetadataFile { id, timestamp, name: path.to_owned(), cluster };
                let json = serde_json::to_vec(&file).map_err(|it| Error::file(path)(it.into()))?;
                self.blob(METADATA_FILE)?.put(json.into()).await?;
            } else {
                unless_stopped(stop, async { Ok(upload.commit().await?) }).await?;
            }
            Ok(digest)
        };
        let stored = store.await;
        if stored.is_err()
            && !matches!(tokio::time::timeout(ABORT_TIMEOUT, upload.abort()).await, Ok(Ok(())))
        {
            tracing::warn!(
                component = "uploader",
                "parts of an unfinished upload may be left at {self}"
            );
        }
        stored
    }

    /// See [`BlobStore::check_access`]. A local directory is created, and must be writable.
    pub(crate) async fn check_access(&self) -> Result<(), rq_blob::Error> {
        if let Some(directory) = self.store.blob(&self.name)?.local_path().and_then(Path::parent) {
            // A network share may not respond.
            let path = directory.to_owned();
            let checking = tokio::task::spawn_blocking(move || {
                create_directory(&path).and_then(|()| check_writable(&path))
            });
            let checked = checking.await.unwrap_or_else(|panic| Err(io::Error::other(panic)));
            return checked.map_err(rq_blob::Error::file(directory));
        }
        self.store.child(name::split(&self.name).0)?.check_access().await
    }

    /// Copies a backup, replacing `to`.
    pub(crate) async fn copy(&self, from: &str, to: &str) -> Result<(), Error> {
        Ok(self.store.copy(from, to).await?)
    }

    /// The names of all blobs in the directory or prefix of the backups.
    pub(crate) async fn names(&self) -> Result<Vec<String>, Error> {
        let (prefix, _) = name::split(&self.name);
        Ok(self.entries().await?.iter().map(|file| format!("{prefix}{}", file.name)).collect())
    }

    /// The files in the directory or prefix of the backups, named without that prefix.
    pub(crate) async fn entries(&self) -> Result<Vec<DirectoryEntry>, Error> {
        let directory =
            self.store.child(name::split(&self.name).0).map_err(rq_blob::Error::from)?;
        Ok(directory.list().await?.into_iter().map(DirectoryEntry::from).collect())
    }

    /// When a backup was taken, if it has an intact manifest.
    pub(crate) async fn manifest_time(&self, name: &str) -> Result<Option<Timestamp>, Error> {
        let blob = self.blob(&format!("{name}{MANIFEST_SUFFIX}"))?;
        let Some(file) = missing_if_cold(blob.get().await)? else { return Ok(None) };
        let manifest: ManifestFacts = serde_json::from_slice(&file.content).unwrap_or_default();
        Ok(manifest.time.parse().ok())
    }

    /// Finds a replica of Litestream 0.3 under the configured name, or directly next to that name.
    pub(crate) async fn find_old_litestream(&self) -> Option<rq_blob::UnknownData> {
        for prefix in [self.name.as_str(), name::split(&self.name).0] {
            if let Ok(Some(data)) = self.store.child(prefix).ok()?.find_unknown_data().await
                && data.is_old_litestream()
                && data.name.starts_with("generations/")
            {
                return Some(data);
            }
        }
        None
    }

    /// The backups that have a time in their name, with the most advanced last.
    pub(crate) async fn stamped(&self) -> Result<Vec<String>, Error> {
        let names: HashSet<_> = self.names().await?.into_iter().collect();
        let mut backups = Vec::new();
        for name in names.iter().filter(|found| name::is_stamped(found, &self.name)) {
            let manifest_name = format!("{name}{MANIFEST_SUFFIX}");
            let mut manifest = ManifestFacts::default();
            if names.contains(&manifest_name)
                && let Some(version) = missing_if_cold(self.blob(&manifest_name)?.get().await)?
            {
                // As in `rqctl`, a damaged manifest counts as missing.
                manifest = serde_json::from_slice(&version.content).unwrap_or_default();
            }
            backups.push((name, manifest));
        }
        let facts: Vec<_> = backups.iter().map(|(name, manifest)| manifest.facts(name)).collect();
        let mut placed: Vec<_> = order(&facts, Timestamp::now()).into_iter().zip(facts).collect();
        placed.sort_by_key(|(place, _)| place.rank);
        Ok(placed.into_iter().map(|(_, backup)| backup.name.to_owned()).collect())
    }

    /// The most advanced backup that has a time in its name.
    pub(crate) async fn newest(&self) -> Result<Option<String>, Error> {
        let now = Timestamp::now();
        let is_future =
            |name: &&String| name::time(name).is_some_and(|time| crate::is_in_future(time, now));
        let mut names = self.stamped().await?;
        if let Some(name) = names.iter().rfind(is_future) {
            tracing::warn!(
                component = "uploader",
                "the backup {name} is dated in the future: check the clocks, then rename or delete it"
            );
        }
        Ok(names.pop())
    }
}

/// Treats a small file in cold storage as missing, so that it stops no later backup or restore.
pub(crate) fn missing_if_cold<T>(
    read: Result<Option<T>, rq_blob::Error>,
) -> Result<Option<T>, rq_blob::Error> {
    match read {
        Err(error) if error.is_cold() => Ok(None),
        other => other,
    }
}

fn create_directory(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o755).create(path)
}

/// Commits even during a shutdown, so that the file and its description stay consistent. A single
/// request is the first contact with a server that may hang, so it gets only a short time.
async fn commit_despite_shutdown(upload: &mut Upload, stop: &mut Stop) -> Result<(), Error> {
    let is_single_request = upload.is_single_request();
    let expired = async {
        let stopped = unless_stopped(stop, std::future::pending()).await;
        tokio::time::sleep(ABORT_TIMEOUT).await;
        stopped
    };
    tokio::select! {
        committed = upload.commit() => Ok(committed?),
        stopped = expired, if is_single_request => stopped,
    }
}

/// Uploads all chunks, without committing.
async fn send(mut chunks: Chunks, upload: &mut Upload) -> Result<Digest, Error> {
    while let Some(chunk) = chunks.next().await {
        upload.write(chunk).await?;
    }
    let digest = chunks.digest().await?;
    upload.finish_writing().await?;
    Ok(digest)
}

impl fmt::Display for Destination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { store, name } = self;
        match store.provider() {
            None => write!(f, "dir:{store}, file:{name}"),
            Some(_) => write!(f, "{store}{name}"),
        }
    }
}
