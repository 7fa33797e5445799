//! Tracks the last automatic backup of another cluster, so that the health verdict can compare this cluster with it.

use std::{sync::Mutex, time::Duration};

use rq_blob::Blob;
use rq_sync::lock;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use crate::{
    backups::Database,
    config::BackupConfig,
    destination::{Destination, Origin, missing_if_cold},
    error::Error,
    name,
    newest::preserved_name,
};

/// How often a node checks whether it has become the leader.
pub(crate) const LEADER_POLL: Duration = Duration::from_secs(1);
/// How often the leader repeats a check of the store.
pub(crate) const STORE_POLL: Duration = Duration::from_secs(15);

/// The last automatic backup of another cluster at this cluster's destination.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ForeignBackup {
    url: String,
    cluster: String,
    /// The log index of the last change in the backup.
    index: u64,
    #[serde(skip)]
    name: String,
}

impl ForeignBackup {
    fn new(store: &Destination, name: String, origin: &Origin) -> Option<Self> {
        let (cluster, index) = origin.position()?;
        let url = store.blob(&name).ok()?.to_string();
        Some(Self { url, cluster: cluster.to_owned(), index, name })
    }

    /// The cluster and the log index.
    pub(crate) fn position(&self) -> (&str, u64) {
        (&self.cluster, self.index)
    }
}

/// What a new cluster has restored at its start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RestoreSource {
    /// An automatic backup.
    Backup {
        /// The cluster that made the backup.
        cluster: String,
        /// The log index of the last change in the backup.
        index: u64,
    },
    /// A restore point of an archive.
    Archive {
        /// The cluster that wrote the restore point.
        cluster: String,
        /// The log index of the last entry in the restore point.
        index: u64,
    },
}

impl RestoreSource {
    /// Whether this source makes the backup at this cluster and log index redundant.
    pub(crate) fn includes(&self, backup_cluster: &str, backup_index: u64) -> bool {
        match self {
            Self::Backup { cluster, index } => cluster == backup_cluster && *index == backup_index,
            Self::Archive { cluster, index } => cluster == backup_cluster && *index >= backup_index,
        }
    }
}

/// The content of `.NAME.preserved.json`, which describes the last preserved backup to later leaders. The copy itself has no
/// metadata in a directory or on Azure.
#[derive(Serialize, Deserialize)]
struct PreservationRecord {
    origin: Origin,
    /// The ID of the cluster that preserved the backup.
    successor: Option<String>,
}

impl PreservationRecord {
    fn blob(store: &Destination) -> Result<Blob, Error> {
        let (prefix, file) = name::split(store.path());
        store.blob(&format!("{prefix}.{file}.preserved.json"))
    }

    /// Reads the record; `None` if it is missing or damaged.
    async fn read(store: &Destination) -> Result<Option<Self>, Error> {
        let blob = Self::blob(store)?;
        let version = missing_if_cold(missing_if_denied(blob.get().await))?;
        Ok(version.and_then(|version| serde_json::from_slice(&version.content).ok()))
    }

    async fn write(&self, store: &Destination) -> Result<(), Error> {
        let blob = Self::blob(store)?;
        let json = serde_json::json!(self).to_string();
        Ok(blob.put(json.into()).await?)
    }

    /// The backup, if `cluster` preserved it. For any later cluster, the newest backup matters instead.
    fn backup(&self, store: &Destination, cluster: &str) -> Option<ForeignBackup> {
        if self.successor.as_deref() != Some(cluster) {
            return None;
        }
        let name = preserved_name(store.path(), self.origin.cluster.as_deref()?);
        ForeignBackup::new(store, name, &self.origin)
    }
}

/// The foreign backups that this process knows of.
#[derive(Debug, Default)]
pub(crate) struct ForeignBackups {
    /// The newest backup, until this cluster stores its first.
    newest: Mutex<Option<ForeignBackup>>,
    /// The copy that this cluster has preserved, until the operator moves it away.
    preserved: Mutex<Option<ForeignBackup>>,
}

impl ForeignBackups {
    /// The backup to compare the cluster with.
    pub(crate) fn current(&self) -> Option<ForeignBackup> {
        let preserved = lock(&self.preserved).clone();
        preserved.or_else(|| lock(&self.newest).clone())
    }

    /// Records, in memory and in the store, that the cluster `successor` has copied the backup with this origin to `name`.
    pub(crate) async fn record_preserved(
        &self,
        store: &Destination,
        name: &str,
        origin: &Origin,
        successor: Option<String>,
    ) {
        *lock(&self.preserved) = ForeignBackup::new(store, name.to_owned(), origin);
        let record = PreservationRecord { origin: origin.clone(), successor };
        if let Err(error) = Box::pin(record.write(store)).await {
            tracing::warn!(
                component = "uploader",
                "the next leader will not warn about {name}, because its record was not stored: {error}"
            );
        }
    }

    /// Checks the store whenever this node becomes the leader, and then for as long as there is a foreign backup.
    pub(crate) async fn watch(&self, config: &BackupConfig, database: &impl Database) -> ! {
        let mut is_checked = false;
        let mut next_check = Instant::now();
        loop {
            sleep(LEADER_POLL).await;
            if !database.is_leader() {
                // Another leader may preserve and replace the newest backup.
                *lock(&self.newest) = None;
                *lock(&self.preserved) = None;
                is_checked = false;
                next_check = Instant::now();
            } else if (!is_checked || self.current().is_some())
                && Instant::now() >= next_check
                && let Some(cluster) = database.cluster()
            {
                // The backups themselves report an inaccessible store.
                is_checked = Box::pin(self.refresh(config, &cluster)).await.is_ok();
                next_check = Instant::now() + STORE_POLL;
            }
        }
    }

    async fn refresh(&self, config: &BackupConfig, cluster: &str) -> Result<(), Error> {
        let store = &config.store;
        let known = lock(&self.preserved).clone();
        let preserved = match known {
            Some(backup) => Some(backup),
            None => PreservationRecord::read(store).await?.and_then(|it| it.backup(store, cluster)),
        };
        if let Some(backup) = preserved {
            let blob = store.blob(&backup.name)?;
            let exists = missing_if_denied(blob.exists().await)?;
            *lock(&self.newest) = None;
            *lock(&self.preserved) = exists.then_some(backup);
            if exists {
                return Ok(());
            }
        }
        let name =
            if config.timestamp { store.newest().await? } else { Some(store.path().to_owned()) };
        let origin = store.last_origin(config.timestamp).await?;
        let newest =
            name.zip(origin).and_then(|(name, origin)| ForeignBackup::new(store, name, &origin));
        *lock(&self.newest) = newest.filter(|backup| backup.cluster != cluster);
        Ok(())
    }
}

/// Treats a denied read as that of a missing object: S3 responds so to a client that may not list the bucket.
pub(crate) fn missing_if_denied<T: Default>(
    read: Result<T, rq_blob::Error>,
) -> Result<T, rq_blob::Error> {
    match read {
        Err(error) if error.is_unauthorized() => Ok(T::default()),
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The tools have their own types for this section, in which a renamed key would stay empty.
    #[test]
    fn the_tools_find_every_key_of_the_status_that_they_read() {
        let text = || "text".to_owned();
        let written = serde_json::json!(crate::backups::Status {
            upload_destination: text(),
            stored_as: None,
            upload_interval: text(),
            last_upload_time: text(),
            last_upload_duration: text(),
            last_index: text(),
            last_verified_time: Some(text()),
            last_error_time: None,
            last_error: Some(text()),
            stalled_seconds: Some(1),
            access_verified: true,
            access_error: Some(text()),
            pruning_error: Some(text()),
            foreign: Some(ForeignBackup { url: text(), cluster: text(), index: 2, name: text() }),
        });

        let public: rq_api::status::Backups = rq_api::status::read(written.clone());
        assert_eq!(
            [Some(public.last_upload_time), public.last_verified_time, public.last_error],
            [Some(text()), Some(text()), Some(text())]
        );

        // The details write all keys that they know, so merging them changes nothing only if those were all there.
        let (details, _) =
            rq_health::details::Details::read(&serde_json::json!({ "auto_backups": written }));
        let mut merged = written.clone();
        rq_health::details::merge(&mut merged, serde_json::json!(details.auto_backups));
        assert_eq!(merged, written);
    }
}
