//! Reads from the store what earlier leaders know about the last backup, so that the status
//! survives a restart and a failover.

use jiff::Timestamp;
use rq_blob::Blob;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use super::{Backups, Database, LastBackup};
use crate::{
    VERIFIED_SUFFIX,
    destination::missing_if_cold,
    error::Error,
    foreign::{LEADER_POLL, STORE_POLL, missing_if_denied},
    name,
};

/// The content of `.NAME.verified`. A backup's own metadata is written before its verification.
#[derive(Serialize, Deserialize)]
struct VerificationRecord {
    /// The ID of the cluster that has verified a backup.
    cluster: String,
    /// When it last did so, in seconds since 1970.
    timestamp: i64,
}

impl<D: Database> Backups<D> {
    /// Looks up the last backup whenever this node becomes the leader.
    pub(super) async fn inherit_on_election(&self) -> ! {
        let mut next_attempt = Some(Instant::now());
        loop {
            sleep(LEADER_POLL).await;
            if !self.database.is_leader() {
                next_attempt = Some(Instant::now());
            } else if next_attempt.is_some_and(|time| Instant::now() >= time)
                && let Some(cluster) = self.database.cluster()
            {
                // The backups themselves report an inaccessible store.
                let outcome = Box::pin(self.inherit(&cluster)).await;
                next_attempt = outcome.is_err().then(|| Instant::now() + STORE_POLL);
            }
        }
    }

    /// Adopts the last backup in the store, if it is of this cluster and newer than the known one.
    async fn inherit(&self, cluster: &str) -> Result<(), Error> {
        let store = &self.config.store;
        let Some(backup) = store.last_backup(self.config.timestamp).await? else { return Ok(()) };
        let index = match backup.origin.position() {
            Some((maker, index)) if maker == cluster => index,
            _ => return Ok(()),
        };
        let info = store.blob(&backup.name)?.info().await?;
        let made = backup.time.or_else(|| info.modified.try_into().ok());
        let verified = self.read_verification(cluster).await?;

        let mut state = self.state();
        let verified = verified.max(state.last.verified);
        if index > state.last.index {
            state.last = LastBackup { index, made, bytes: info.bytes, ..LastBackup::default() };
        }
        state.last.verified = verified;
        Ok(())
    }

    /// When the cluster last verified a backup; `None` if the record is missing or damaged.
    async fn read_verification(&self, cluster: &str) -> Result<Option<Timestamp>, Error> {
        let read = self.verification_record()?.get().await;
        let Some(file) = missing_if_cold(missing_if_denied(read))? else { return Ok(None) };
        Ok(match serde_json::from_slice::<VerificationRecord>(&file.content) {
            Ok(record) if record.cluster == cluster => {
                Timestamp::from_second(record.timestamp).ok()
            }
            _ => None,
        })
    }

    /// Records a verification for later leaders. The backup is valid even if the store refuses that.
    pub(super) async fn record_verification(&self, time: Timestamp) -> Result<(), Error> {
        let Some(cluster) = self.database.cluster() else { return Ok(()) };
        let record = VerificationRecord { cluster, timestamp: time.as_second() };
        let json = serde_json::json!(record).to_string();
        if let Err(error) = self.verification_record()?.put(json.into()).await {
            tracing::info!(
                component = "uploader",
                "the next leader will not know that the backup is verified: {error}"
            );
        }
        Ok(())
    }

    fn verification_record(&self) -> Result<Blob, Error> {
        let store = &self.config.store;
        let (prefix, file) = name::split(store.path());
        store.blob(&format!("{prefix}.{file}{VERIFIED_SUFFIX}"))
    }
}
