//! Runs automatic backups of this node's database (`-auto-backup`).

use std::{env, error::Error, fs, io, path::Path, sync::Arc, time::Duration};

use jiff::Timestamp;
use rq_backup::{BackupConfig, Backups, ConfigError, Database, DatabaseStream, RestoreSource};
use rq_http::{NodeSlot, ServiceStatus};
use rq_node::{Compression, Content, CopyForm, Node};
use serde_json::json;
use tokio::{sync::watch, task::JoinHandle};

use crate::config::{Config, Forming};

/// Reads the configuration, if there is one.
///
/// # Errors
/// The configuration is invalid; the message says why. An unusable directory stops only a new single
/// node, because any other node may have data to serve.
pub(crate) fn read(config: &Config) -> Result<Option<BackupConfig>, String> {
    if config.cluster.forming == Forming::Alone && !super::has_state(config) {
        read_with(config, |text, variable| BackupConfig::read(text, variable))
    } else {
        read_with(config, |text, variable| BackupConfig::read_without_access(text, variable))
    }
}

/// Like [`read`], with the function that parses the text.
pub(super) fn read_with(
    config: &Config,
    parse: impl FnOnce(&str, fn(&str) -> Option<String>) -> Result<BackupConfig, ConfigError>,
) -> Result<Option<BackupConfig>, String> {
    let Some(source) = &config.auto_backup else { return Ok(None) };
    let failed = |error: &dyn Error| format!("failed to start auto-backups: {source}: {error}");
    let text = source.read().map_err(|error| failed(&error))?;
    let text = rq_text::decode(&text).map_err(|error| failed(&error))?;
    let mut read = parse(text, |name| env::var(name).ok()).map_err(|error| failed(&error))?;
    read.recipients = config.archive.recipients.clone();
    if read.recipients.is_empty() && read.destination().ends_with(rq_blob::encryption::SUFFIX) {
        return Err(format!(
            "failed to start auto-backups: {source}: the name ends in .age, but the backups would be \
             in plain text: set -encrypt-to, or choose another name"
        ));
    }
    Ok(Some(read))
}

/// The settings of this node with an ambiguous retention, from the flags and from `-auto-backup`.
pub(super) fn retention_problems(config: &Config, backups: Option<&BackupConfig>) -> Vec<String> {
    let of_backups = backups.and_then(|backups| backups.retention_problem.as_ref());
    let of_backups = of_backups.map(|problem| format!("-auto-backup: {problem}"));
    config.retention_problems.iter().cloned().chain(of_backups).collect()
}

/// The running task that takes automatic backups.
pub(crate) struct AutoBackups {
    stop: watch::Sender<bool>,
    task: JoinHandle<()>,
}

impl AutoBackups {
    /// Starts the task and registers its status.
    pub(crate) fn start(
        backups: BackupConfig,
        config: &Config,
        node: &Node,
        slot: &NodeSlot,
    ) -> Self {
        let scratch = config.data_directory.join("scratch");
        tracing::info!(
            component = "uploader",
            "automatic backups go to {} while this node is the leader: set -auto-backup on every voter",
            backups.destination()
        );
        let backups = Arc::new(Backups::new(backups, BackupSource(node.clone()), scratch));
        let shown = Arc::clone(&backups);
        slot.show_backups(move || ServiceStatus {
            status: json!(shown.status()),
            counts: json!(shown.counts()),
        });
        let (stop, stopping) = watch::channel(false);
        let task = tokio::spawn(async move { backups.run(stopping).await });
        Self { stop, task }
    }

    /// Stops the task, cancelling a backup in progress.
    pub(crate) async fn stop(self) {
        self.stop.send_replace(true);
        // An error would be a panic, which has ended the process.
        drop(self.task.await);
    }
}

/// Adapts the node to the [`Database`] trait of automatic backups.
struct BackupSource(Node);

impl Database for BackupSource {
    fn is_leader(&self) -> bool {
        self.0.is_leader()
    }

    fn last_change(&self) -> u64 {
        // An empty database must never overwrite a backup. A restored one is visible shortly before
        // its restore ends, but `restored_from` knows its source only afterwards.
        if self.0.awaits_initial_database() || self.0.is_empty() {
            return 0;
        }
        self.0.last_change()
    }

    fn cluster(&self) -> Option<String> {
        self.0.cluster_id()
    }

    fn restored_from(&self) -> Option<RestoreSource> {
        // Another node may have restored first, and from another source.
        let has_restored = self.0.counters()["store"]["num_auto_restores"] > 0;
        if has_restored { super::restore::source() } else { None }
    }

    fn reports_damage(&self) -> bool {
        self.0.reports_damage()
    }

    fn now(&self) -> Timestamp {
        Timestamp::now()
    }

    async fn copy(&self, path: &Path, vacuum: bool) -> Result<(), Box<dyn Error + Send + Sync>> {
        let form = if vacuum { CopyForm::Vacuumed } else { CopyForm::Wal };
        // A local copy is enough: the index of the last change is local too.
        match self.0.copy_database(form, true, Duration::ZERO).await {
            Ok(copy) => Ok(fs::rename(copy.path(), path)?),
            Err(error) if error.is_out_of_space() => {
                Err(io::Error::new(io::ErrorKind::StorageFull, error).into())
            }
            Err(error) => Err(error.into()),
        }
    }

    fn guard_upload(&self) -> Option<rq_blob::SpaceGuard> {
        Some(Arc::new(self.0.guard_upload()))
    }

    async fn stream(&self) -> Result<DatabaseStream, Box<dyn Error + Send + Sync>> {
        let backup = self.0.live_backup(CopyForm::Wal).await?;
        let bytes = backup.bytes;
        let write = move |out: &mut dyn io::Write| {
            backup.write_out(&Content::File, Compression::None, out).map(drop)
        };
        Ok(DatabaseStream { bytes, write: Box::new(write) })
    }

    async fn check(&self, path: &Path) -> Result<(), Box<dyn Error + Send + Sync>> {
        let path = path.to_owned();
        Ok(tokio::task::spawn_blocking(move || rq_node::check_file(&path)).await??)
    }
}
