//! Restores the backup that a new cluster starts with (`-auto-restore`, `-restore-from`).
//!
//! An empty node that has peers joins them first, so that a replacement never depends on the store.
//! It downloads the backup only if the cluster turns out to be empty too.
//!
//! The leader decides when the cluster starts to serve: once its backup is in place, or once it has
//! found that there is none. Until then no node serves the empty database, whatever the outcome of
//! its own download.

use std::{
    env,
    error::Error,
    fs,
    path::Path,
    pin::pin,
    sync::{Arc, Mutex},
    time::Duration,
};

use futures_util::future::BoxFuture;
use rq_archive::{Archive, Head, OwnerPosition, Pace, Service, Takeover};
use rq_backup::{RestoreConfig, RestoreSource};
use rq_http::NodeSlot;
use rq_node::{Node, Predecessor, RecoveryBase, ReplacementError, ScratchFile};
use rq_sync::lock;
use serde_json::json;

use super::{
    ErrorChain,
    rebuild::{Rebuild, is_owner},
    restore_point::{Choice, choose},
};
use crate::config::{ArchiveConfig, Config, Forming};

/// How often an empty node checks whether its cluster needs the restore.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How long such a node waits to catch up before it checks again.
const SYNC_TIMEOUT: Duration = Duration::from_secs(5);

/// What this process has downloaded for the restore, if its origin is known.
static SOURCE: Mutex<Option<RestoreSource>> = Mutex::new(None);

/// The part of a restore that runs while the node forms or joins its cluster. An error stops the node.
pub(super) type RestoreTask = BoxFuture<'static, Result<(), String>>;

/// A downloaded backup, to be restored once this node is the leader.
struct Restore {
    /// Why it must not be restored automatically.
    objection: Option<String>,
    file: ScratchFile,
    /// Whether the operator has named the restore point, and so accepts the loss of later writes.
    is_chosen: bool,
    /// Whether the node continues with an empty database if the restore fails.
    continue_on_failure: bool,
    /// Set if this cluster will continue writing to the source archive.
    continues: Option<Rebuild>,
}

/// The outcome of reading an archive.
struct Fetched {
    /// A point has been restored into a file.
    choice: Choice,
    head: Option<Head>,
    /// Set if the cluster must take the archive over.
    takeover: Option<Takeover>,
}

/// See [`SOURCE`].
pub(super) fn source() -> Option<RestoreSource> {
    lock(&SOURCE).clone()
}

/// Records that the download is this point of an archive.
fn record_source(head: Option<&Head>, txid: Option<u64>) {
    let position = head.zip(txid).and_then(|(head, txid)| head.covered_position(txid));
    *lock(&SOURCE) = position
        .map(|OwnerPosition { cluster, index, .. }| RestoreSource::Archive { cluster, index });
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
    if let Some(warning) = &read.timeout_warning {
        tracing::warn!(component = "downloader", "{source}: {warning}");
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
    if has_data(node) {
        return;
    }
    node.set_awaits_initial_database(is_wanted);
    // A node that only joins needs no flag for the restore, so only its leader can tell it.
    let only_joins = config.cluster.replica
        || matches!(
            config.cluster.forming,
            Forming::Join { .. } | Forming::Discovered { expect: 0, .. }
        );
    node.set_lacks_initial_database(is_wanted || (only_joins && node.members().is_empty()));
    tokio::spawn(wait_for_leader_to_serve(node.clone(), is_wanted));
}

/// Keeps an empty node from serving while its leader has a restore pending. That includes a node
/// for which no restore `is_wanted`, such as a read replica.
async fn wait_for_leader_to_serve(node: Node, is_wanted: bool) {
    let mut expects_restore = is_wanted;
    while !has_data(&node) {
        if node.is_leader() {
            if !is_wanted || !node.awaits_initial_database() {
                break;
            }
        } else if let Some(is_pending) = is_pending_on_leader(&node).await {
            if is_pending {
                expects_restore = true;
                node.set_lacks_initial_database(true);
            } else if !expects_restore {
                break;
            } else if node.sync(SYNC_TIMEOUT).await.is_ok() && !node.is_leader() {
                // This node has whatever the leader has restored.
                break;
            }
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    node.set_lacks_initial_database(false);
}

/// Whether another node leads, and has a restore pending; `None` if no such node responds.
async fn is_pending_on_leader(node: &Node) -> Option<bool> {
    let leader = node.contact_leader(SYNC_TIMEOUT, 0).await.ok()?;
    let report = leader.reached.ok()?;
    (leader.member.id != node.id()).then_some(report.lacks_initial_database)
}

/// Records that this node has nothing more to restore. A follower still waits for its leader.
fn end_restore(node: &Node) {
    node.set_awaits_initial_database(false);
    if node.is_leader() || node.is_alone() || has_data(node) {
        node.set_lacks_initial_database(false);
    }
}

/// Does what must precede the forming of the cluster, and returns the rest of the restore.
///
/// # Errors
/// A new single node cannot fetch its backup. It has then not formed a cluster.
pub(super) async fn prepare(
    backup: Option<RestoreConfig>,
    service: Option<Arc<Service>>,
    config: &Config,
    node: &Node,
    slot: &NodeSlot,
) -> Result<Option<RestoreTask>, String> {
    let is_wanted = backup.is_some() || config.archive.restore.is_some();
    // A member may have data that it has not applied yet.
    let may_have_cluster = config.cluster.forming != Forming::Alone || !node.members().is_empty();
    let (config, slot, downloader) = (config.clone(), slot.clone(), node.clone());
    let download = async move {
        if let Some(archive) = &config.archive.restore {
            return from_archive(archive, service, &config, &downloader).await;
        }
        remove_interrupted(&downloader);
        fetch(backup, &downloader, &slot).await
    };
    if is_wanted && may_have_cluster && !has_data(node) {
        return Ok(Some(Box::pin(restore_unless_peers_have_data(download, node.clone()))));
    }
    let Some(restore) = Box::pin(download).await? else { return Ok(None) };
    Ok(Some(Box::pin(restore.run(node.clone()))))
}

/// Waits for the cluster, and starts the `download` only if the cluster has no data.
async fn restore_unless_peers_have_data(
    download: impl Future<Output = Result<Option<Restore>, String>>,
    node: Node,
) -> Result<(), String> {
    let mut download = pin!(download);
    // The cluster is known to be empty if its leader says so, or once this node has caught up.
    while !has_data(&node)
        && is_pending_on_leader(&node).await != Some(true)
        && node.sync(SYNC_TIMEOUT).await.is_err()
    {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    if has_data(&node) {
        remove_interrupted(&node);
        skip_restore(&node);
        return Ok(());
    }
    let data_arrives = async {
        while !has_data(&node) {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    };
    let downloaded = tokio::select! {
        downloaded = &mut download => downloaded,
        () = data_arrives => {
            // Another node has restored the backup. This node serves at once, but a thread may
            // still be writing the files of its download.
            skip_restore(&node);
            drop(download.await);
            remove_interrupted(&node);
            return Ok(());
        }
    };
    match downloaded {
        Ok(Some(restore)) => restore.run(node).await,
        Ok(None) => Ok(()),
        Err(reason) => {
            // The leader may succeed, and needs this node for its quorum.
            if !node.is_leader() {
                tracing::warn!("{reason}; waiting for the leader to restore the database");
            }
            if must_restore(&node).await { Err(reason) } else { Ok(()) }
        }
    }
}

/// Whether the database is known to have been written. It is unreadable while it is being replaced.
pub(super) fn has_data(node: &Node) -> bool {
    !node.is_untouched().unwrap_or(true)
}

fn skip_restore(node: &Node) {
    tracing::info!("the cluster has data: auto-restore is skipped");
    end_restore(node);
}

/// Unlike `scratch/`, this directory survives a restart, so that an interrupted restore resumes.
fn restoring(node: &Node) -> std::path::PathBuf {
    node.status().directory.join("restoring")
}

/// Removes what an interrupted restore has fetched.
fn remove_interrupted(node: &Node) {
    // An operator may keep other files in that directory.
    let directory = restoring(node);
    for name in ["database", "database.rq.partial", "database.rq.partial.json"] {
        drop(fs::remove_file(directory.join(name)));
    }
    drop(fs::remove_dir(directory));
}

/// Restores a point from an archive, unless this node's database already has data.
///
/// # Errors
/// The point cannot be restored.
async fn from_archive(
    archive: &Archive,
    service: Option<Arc<Service>>,
    config: &Config,
    node: &Node,
) -> Result<Option<Restore>, String> {
    let directory = restoring(node);
    let skip = |reason| {
        remove_interrupted(node);
        tracing::info!(component = "archive", "{reason}: -restore-from is skipped");
        end_restore(node);
        Ok(None)
    };
    if !node.is_untouched().map_err(|error| error.to_string())? {
        return skip("this node has data");
    }
    let failed = |error| format!("failed to restore into {}: {error}", directory.display());
    fs::create_dir_all(&directory).map_err(failed)?;
    let path = directory.join("database");
    let fetching = {
        let (source, settings, path) = (archive.clone(), config.archive.clone(), path.clone());
        let service = service.filter(|_| settings.continues_source());
        let cluster = node.cluster_id().unwrap_or_default();
        tokio::task::spawn_blocking(move || {
            fetch_point(&source, &settings, service.as_deref(), &cluster, &path)
        })
    };
    let Fetched { choice, head, takeover } = fetching
        .await
        .map_err(|error| error.to_string())?
        .map_err(|error| format!("failed to restore from {archive}: {error}"))?;

    let file = node.scratch_file();
    let txid = match choice {
        Choice::Unsafe(objection) => {
            return Ok(Some(Restore::refused(node, format!("{archive}: {objection}"))));
        }
        Choice::Unconfirmed(reason) => {
            return Err(format!("refusing to restore from {archive}: {reason}"));
        }
        Choice::Nothing if takeover.is_none() => return skip("nothing is archived yet"),
        Choice::Nothing => None,
        Choice::Point(plan) => {
            fs::rename(path, file.path()).map_err(failed)?;
            Some(plan.point.txid)
        }
    };
    remove_interrupted(node);
    record_source(head.as_ref(), txid);
    let config = config.archive.clone();
    Ok(Some(Restore {
        objection: None,
        file,
        continue_on_failure: false,
        is_chosen: config.at.is_some(),
        continues: takeover.map(|takeover| Rebuild { takeover, config, head, txid }),
    }))
}

/// Chooses the restore point, and restores it to `path`. Meanwhile the `service` challenges the owner. Blocks.
fn fetch_point(
    source: &Archive,
    config: &ArchiveConfig,
    service: Option<&Service>,
    cluster: &str,
    path: &Path,
) -> Result<Fetched, rq_archive::Error> {
    let mut catalog = source.catalog()?;
    let choice = choose(config, &mut catalog, cluster)?;

    // An owner may have crashed before its first restore point.
    let has_other_owner =
        catalog.head.as_ref().is_some_and(|head| !head.released) && !is_owner(&catalog, cluster);
    let needs_takeover = match choice {
        Choice::Point(_) => true,
        Choice::Nothing => has_other_owner,
        Choice::Unsafe(_) | Choice::Unconfirmed(_) => false,
    };
    let takeover = service.filter(|_| needs_takeover).map(Service::begin_takeover);

    if let Choice::Point(plan) = &choice {
        if let Some(warning) = plan.warning() {
            tracing::warn!(component = "archive", "{warning}");
        }
        tracing::info!(
            component = "archive",
            "restoring {} from {source}: {} to download",
            plan.point,
            rq_http::friendly_bytes(plan.bytes())
        );
        catalog.restore(plan.point.txid, path, Pace::Fast, &mut drop)?;
    }
    Ok(Fetched { choice, head: catalog.head, takeover })
}

/// Downloads the backup, unless this node's database already has data.
///
/// # Errors
/// The backup cannot be fetched or is not a database.
async fn fetch(
    config: Option<RestoreConfig>,
    node: &Node,
    slot: &NodeSlot,
) -> Result<Option<Restore>, String> {
    let Some(config) = config else { return Ok(None) };
    if !node.is_untouched().map_err(|error| error.to_string())? {
        tracing::info!("this node has data: auto-restore is skipped");
        end_restore(node);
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
            *lock(&SOURCE) = downloaded.source;
            let file = if downloaded.is_sql_dump { run_dump(file, node).await? } else { file };
            let objection = find_objection(&config, file.path()).await?;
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
            end_restore(node);
            Ok(None)
        }
        Err(error) => Err(format!("failed to download auto-restore file: {}", ErrorChain(&error))),
    }
}

/// Explains why the downloaded backup must not be restored automatically, if that is so.
///
/// # Errors
/// The other backups cannot be listed at the moment, so the download may hide one with more data.
async fn find_objection(config: &RestoreConfig, database: &Path) -> Result<Option<String>, String> {
    let error = match rq_backup::restore_objection(config, database).await {
        Ok(objection) => return Ok(objection),
        Err(error) => error,
    };
    let message = format!(
        "auto-restore: cannot compare the backup with earlier ones: {}",
        ErrorChain(&error)
    );
    match error {
        // Credentials that may read one object, but not list, are enough for a restore.
        rq_backup::Error::Store(cause)
            if cause.is_unauthorized()
                || cause.is_missing()
                || matches!(cause, rq_blob::Error::File { .. }) =>
        {
            tracing::warn!("{message}");
            Ok(None)
        }
        _ => Err(format!("{message}; check the store, and start the node again")),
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
    async fn run(mut self, node: Node) -> Result<(), String> {
        if let Some(objection) = self.objection {
            if must_restore(&node).await {
                return Err(format!("refusing to restore: {objection}"));
            }
            return Ok(());
        }
        if let Some(rebuild) = self.continues.take() {
            let taking_over = Box::pin(rebuild.take_over(&node, self.file.path()));
            let Some(rebuild) = taking_over.await? else { return Ok(()) };
            if rebuild.txid.is_none() {
                end_restore(&node);
                return Ok(());
            }
            record_source(rebuild.head.as_ref(), rebuild.txid);
            self.continues = Some(rebuild);
        }

        // The load reports a file that cannot be read.
        for missing in rq_node::missing_in_schema(self.file.path()).unwrap_or_default() {
            tracing::warn!("auto-restore: {missing}");
        }
        match node.begin_with(self.file).await {
            Ok(true) => {
                end_restore(&node);
                tracing::info!("auto-restore: the backup is in place");
                if self.is_chosen {
                    node.record_restore().await;
                }
                if let Some(rebuild) = &self.continues {
                    rebuild.record_inheritance(&node);
                }
                node.record_initial_restore().await;
            }
            Ok(false) => skip_restore(&node),
            // A backup that exists but is damaged never leads to an empty start.
            Err(error)
                if self.continue_on_failure && !matches!(error, ReplacementError::Adopt(_)) =>
            {
                tracing::error!("auto-restore failed, the database stays empty: {error}");
                end_restore(&node);
            }
            Err(error) => return Err(format!("auto-restore failed: {error}")),
        }
        Ok(())
    }
}

/// Returns true once this node leads an empty cluster, or false once the cluster has data.
pub(super) async fn must_restore(node: &Node) -> bool {
    loop {
        // A new leader may not have applied the entries of earlier terms yet.
        let is_current_leader = node.is_leader() && node.sync(SYNC_TIMEOUT).await.is_ok();
        if has_data(node) {
            skip_restore(node);
            return false;
        }
        if is_current_leader {
            return true;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
