//! Restores the backup that a new cluster starts with (`-auto-restore`, `-restore-from`).

use std::{env, error::Error, fs, time::Duration};

use rq_archive::{Archive, Catalog, Pace};
use rq_backup::RestoreConfig;
use rq_http::NodeSlot;
use rq_node::{Node, Predecessor, RecoveryBase, ReplacementError, ScratchFile};
use serde_json::json;

use super::ErrorChain;
use crate::config::Config;

/// How often a node that refuses to restore checks whether its cluster needs the restore.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How long such a node waits to catch up before it checks again.
const SYNC_TIMEOUT: Duration = Duration::from_secs(5);

/// A downloaded backup, to be restored once this node is the leader.
pub(super) struct Restore {
    /// Why it must not be restored automatically.
    objection: Option<String>,
    file: ScratchFile,
    /// Whether the operator has named the restore point, and so accepts the loss of later writes.
    is_chosen: bool,
    /// Whether the node continues with an empty database if the restore fails.
    continue_on_failure: bool,
    /// The source archive and the txid of the restored point, if this cluster will continue writing to it.
    continues: Option<(Box<Catalog>, u64)>,
}

/// Reads the configuration, if there is one.
///
/// # Errors
/// The configuration is invalid; the message says why.
pub(super) fn read(config: &Config) -> Result<Option<RestoreConfig>, String> {
    let Some(source) = &config.auto_restore else { return Ok(None) };
    let failed =
        |error: &dyn Error| format!("failed to read the auto-restore file {source}: {error}");
    let text = source.read().map_err(|error| failed(&error))?;
    let text = rq_text::decode(&text).map_err(|error| failed(&error))?;
    let read = RestoreConfig::read(text, |name| env::var(name).ok());
    let mut read = read.map_err(|error| failed(&error))?;
    source.reject_unknown("auto-restore", &read.unknown_keys)?;
    for key in &read.unknown_keys {
        tracing::warn!(component = "downloader", "{source}: {key}");
    }
    read.identities = config.archive.identities.clone();
    Ok(Some(read))
}

/// Prevents an empty node from accepting writes or archiving until its restore is done. Tells a recovered node
/// which clusters it continues.
pub(super) fn expect(config: &Config, node: &Node) {
    let bases =
        rq_node::recovery_bases(&config.data_directory, &node.cluster_id().unwrap_or_default());
    for RecoveryBase { cluster, term, index } in bases {
        node.record_predecessor(Predecessor { cluster, term, index });
    }
    let is_wanted = config.auto_restore.is_some() || config.archive.restore.is_some();
    node.set_awaits_initial_database(is_wanted && node.is_untouched().unwrap_or(true));
}

/// Unlike `scratch/`, this directory survives a restart, so that an interrupted restore resumes.
fn restoring(node: &Node) -> std::path::PathBuf {
    node.status().directory.join("restoring")
}

/// Removes what an interrupted restore has fetched.
pub(super) fn remove_interrupted(node: &Node) {
    let directory = restoring(node);
    // Releases up to 0.6.0 used the last two names.
    let names = [
        "database",
        "database.rq.partial",
        "database.rq.partial.json",
        "database.partial",
        "database.partial.json",
    ];
    for name in names {
        drop(fs::remove_file(directory.join(name)));
    }
    drop(fs::remove_dir(directory));
}

/// Restores a point from an archive, unless this node's database already has data.
///
/// # Errors
/// The point cannot be restored.
pub(super) async fn from_archive(
    archive: &Archive,
    config: &Config,
    node: &Node,
) -> Result<Option<Restore>, String> {
    let directory = restoring(node);
    let skip = |reason| {
        remove_interrupted(node);
        tracing::info!(component = "archive", "{reason}: -restore-from is skipped");
        node.set_awaits_initial_database(false);
        Ok(None)
    };
    if !node.is_untouched().map_err(|error| error.to_string())? {
        return skip("this node has data");
    }
    let is_own =
        config.archive.write.as_ref().is_some_and(|own| own.to_string() == archive.to_string());
    let failed = |error| format!("failed to restore into {}: {error}", directory.display());
    fs::create_dir_all(&directory).map_err(failed)?;
    let (source, at, path) = (archive.clone(), config.archive.at, directory.join("database"));
    let restoring = tokio::task::spawn_blocking(move || {
        let mut catalog = source.catalog()?;
        if catalog.highest() == 0
            && let Some(data) = source.find_unknown_data()?
        {
            return Ok(Err(format!("nothing is archived there, but {data}")));
        }
        let plan = catalog.plan(at.unwrap_or_default())?;
        if at.is_none()
            && let Some(objection) = catalog.restore_objection(&plan)?
        {
            return Ok(Err(format!("{objection}. Choose one with -archive-at")));
        }
        if let Some(warning) = plan.warning() {
            tracing::warn!(component = "archive", "{warning}");
        }
        let (point, bytes) = (plan.point, plan.bytes());
        tracing::info!(
            component = "archive",
            "restoring {point} from {source}: {} to download",
            rq_http::friendly_bytes(bytes)
        );
        catalog.restore(point.txid, &path, Pace::Fast, &mut drop)?;
        Ok(Ok((catalog, point.txid, path)))
    });
    match restoring.await.map_err(|error| error.to_string())? {
        Ok(Err(objection)) => Ok(Some(Restore::refused(node, format!("{archive}: {objection}")))),
        Ok(Ok((catalog, txid, path))) => {
            let file = node.scratch_file();
            fs::rename(path, file.path()).map_err(failed)?;
            remove_interrupted(node);
            Ok(Some(Restore {
                objection: None,
                file,
                continue_on_failure: false,
                is_chosen: at.is_some(),
                continues: is_own.then(|| (Box::new(catalog), txid)),
            }))
        }
        // An empty archive is allowed, so that the same flags work for the very first start.
        Err(rq_archive::Error::Empty) if is_own && at.is_none() => skip("nothing is archived yet"),
        Err(error) => Err(format!("failed to restore from {archive}: {error}")),
    }
}

/// Downloads the backup, unless this node's database already has data.
///
/// # Errors
/// The backup cannot be fetched or is not a database.
pub(super) async fn fetch(
    config: Option<RestoreConfig>,
    node: &Node,
    slot: &NodeSlot,
) -> Result<Option<Restore>, String> {
    let Some(config) = config else { return Ok(None) };
    if !node.is_untouched().map_err(|error| error.to_string())? {
        tracing::info!("this node has data: auto-restore is skipped");
        node.set_awaits_initial_database(false);
        return Ok(None);
    }
    let file = node.scratch_file();
    let began = std::time::Instant::now();
    let downloaded = rq_backup::download(&config, file.path()).await;
    let (done, bytes) = downloaded.as_ref().map_or((0, 0), |downloaded| (1, downloaded.bytes));
    slot.show_downloads(
        json!({ "num_downloads_ok": done, "num_downloads_fail": 1 - done, "download_bytes": bytes }),
    );
    match downloaded {
        Ok(downloaded) => {
            tracing::info!(
                "auto-restore: downloaded {} in {:?}",
                rq_http::friendly_bytes(bytes),
                began.elapsed()
            );
            let file = if downloaded.is_sql_dump { run_dump(file, node).await? } else { file };
            let objection = rq_backup::restore_objection(&config, file.path()).await;
            // Credentials that may read one object, but not list, are enough for a restore.
            let objection = objection.unwrap_or_else(|error| {
                tracing::warn!(
                    "auto-restore: cannot compare the backup with earlier ones: {}",
                    ErrorChain(&error)
                );
                None
            });
            Ok(Some(Restore {
                objection,
                file,
                continue_on_failure: config.continue_on_failure,
                is_chosen: false,
                continues: None,
            }))
        }
        Err(
            error @ (rq_backup::Error::NotSqlite(_)
            | rq_backup::Error::Key(_)
            | rq_backup::Error::Incomplete(_)),
        ) => Err(format!("failed to preload auto-restore data: {error}")),
        Err(error @ (rq_backup::Error::Undecodable(_) | rq_backup::Error::UnknownFormat(_))) => {
            Ok(Some(Restore::refused(node, error.to_string())))
        }
        Err(error) if config.continue_on_failure => {
            tracing::warn!(
                "failed to download auto-restore file: {}, continuing with node startup anyway",
                ErrorChain(&error)
            );
            node.set_awaits_initial_database(false);
            Ok(None)
        }
        Err(error) => Err(format!("failed to download auto-restore file: {}", ErrorChain(&error))),
    }
}

/// Builds the database that a SQL dump describes.
async fn run_dump(dump: ScratchFile, node: &Node) -> Result<ScratchFile, String> {
    let database = node.scratch_file();
    let running = tokio::task::spawn_blocking(move || {
        fs::File::create(database.path())?;
        rq_node::run_script(database.path(), false, &mut fs::File::open(dump.path())?)?;
        Ok::<_, Box<dyn Error + Send + Sync>>(database)
    });
    let result = running.await.map_err(|error| error.to_string())?;
    result.map_err(|error| format!("auto-restore failed: the SQL dump cannot be run: {error}"))
}

impl Restore {
    /// A restore that stops the node, unless its cluster turns out to have data.
    fn refused(node: &Node, objection: String) -> Self {
        Self {
            objection: Some(objection),
            file: node.scratch_file(),
            continue_on_failure: false,
            is_chosen: false,
            continues: None,
        }
    }

    /// Makes the backup the cluster's initial database once this node is the leader.
    ///
    /// # Errors
    /// The backup is unusable. Continuing would let applications write to an empty database, which would then be backed
    /// up.
    pub(super) async fn run(self, node: Node) -> Result<(), String> {
        if let Some(objection) = self.objection {
            return refuse_if_needed(&node, &objection).await;
        }
        // The load reports a file that cannot be read.
        for missing in rq_node::missing_in_schema(self.file.path()).unwrap_or_default() {
            tracing::warn!("auto-restore: {missing}");
        }
        match node.begin_with(self.file).await {
            Ok(true) => {
                tracing::info!("auto-restore: the backup is in place");
                if self.is_chosen {
                    node.record_restore().await;
                }
                if let Some((catalog, txid)) = self.continues {
                    if let Some(end) = catalog.head.as_ref().and_then(|head| head.position(txid)) {
                        node.record_predecessor(super::archive::predecessor(end));
                    }
                    if catalog.head.as_ref().is_some_and(|head| head.has_application) {
                        node.inherit_mounted_application();
                    }
                    // This fails if the former cluster still writes. The archive then reports its owner and what to do.
                    drop(tokio::task::spawn_blocking(move || catalog.release(Some(txid))).await);
                }
            }
            Ok(false) => tracing::info!("the cluster has data: auto-restore is skipped"),
            // A backup that exists but is damaged never leads to an empty start.
            Err(error)
                if self.continue_on_failure && !matches!(error, ReplacementError::Adopt(_)) =>
            {
                tracing::error!("auto-restore failed, the database stays empty: {error}");
                node.set_awaits_initial_database(false);
            }
            Err(error) => return Err(format!("auto-restore failed: {error}")),
        }
        Ok(())
    }
}

/// Fails once this node would have to restore. A node that joins a cluster with data needs no restore, and keeps running.
async fn refuse_if_needed(node: &Node, objection: &str) -> Result<(), String> {
    loop {
        // A new leader may not have applied the entries of earlier terms yet.
        let is_current_leader = node.is_leader() && node.sync(SYNC_TIMEOUT).await.is_ok();
        if !node.is_untouched().unwrap_or(true) {
            tracing::info!("the cluster has data: auto-restore is skipped");
            node.set_awaits_initial_database(false);
            return Ok(());
        }
        if is_current_leader {
            return Err(format!("refusing to restore: {objection}"));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
