//! Archives this node's database while it is the leader (`-archive`).

use std::{fs, path::PathBuf, sync::Arc, time::Duration};

use rq_archive::{
    Database, DatabaseWriter, Error, Leadership, OwnerPosition, Service, Status, TakeSnapshot,
};
use rq_blob::AtomicFile;
use rq_http::NodeSlot;
use rq_node::{
    ArchiveComparison, ChangedPage, MissingWrites, Node, PageReaderHandle, PageSet, Predecessor,
};
use serde_json::json;
use tokio::{
    runtime::Handle,
    time::{Instant, sleep, timeout},
};

use crate::config::Config;

/// How long a shutdown waits for the archive's head, without which nothing is lost.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The file in the data directory that tells `rqctl recover` where the archive is.
const URL_FILE: &str = "raft/archive.url";

/// The file in the data directory that says why writes are refused. With it, a refusal survives a restart during an
/// outage of the store.
const REFUSAL_FILE: &str = "raft/archive.refusal";

/// How long a new node waits for the store to name the archive's owner, before it accepts writes anyway.
const OWNER_TIMEOUT: Duration = Duration::from_secs(3);

/// How often an empty node checks whether it has received a database, and how often whether the archive was released.
const DATABASE_POLL: Duration = Duration::from_millis(20);
const OWNER_POLL: Duration = Duration::from_secs(1);

/// How long after the start of the node applications wait for a store that does not respond.
const COMPARISON_TIMEOUT: Duration = Duration::from_secs(30);

/// Starts archiving if it is configured, and registers its status.
pub(super) fn start(config: &Config, node: &Node, slot: &NodeSlot) -> Option<Arc<Service>> {
    let archive = config.archive.write.clone()?;
    let path = config.data_directory.join(URL_FILE);
    let refusal_file = config.data_directory.join(REFUSAL_FILE);
    if fs::read_to_string(&path).is_ok_and(|former| former == archive.to_string()) {
        node.refuse_writes(fs::read_to_string(&refusal_file).ok().as_deref());
    } else {
        drop(fs::remove_file(&refusal_file));
    }
    if let Err(error) =
        AtomicFile::with_content(&path, archive.to_string().as_bytes()).and_then(AtomicFile::commit)
    {
        tracing::debug!(component = "archive", "cannot write {}: {error}", path.display());
    }
    node.keep_page_checksums();
    let source = ArchiveSource { node: node.clone(), runtime: Handle::current(), refusal_file };
    let service =
        Arc::new(Service::start(archive, Arc::new(source), config.archive.settings.clone()));
    let (shown, decided) = (Arc::clone(&service), node.clone());
    slot.show_archive(move || {
        let mut status = shown.status();
        // The warning ends once the operator has restored the missing writes, or accepted their loss.
        status.went_back.take_if(|found| Some(found.as_millisecond()) < decided.all_decided_ms());
        json!(status)
    });
    let (compared, start) = (Arc::downgrade(&service), Instant::now());
    node.compare_archive_with(move || {
        compared.upgrade().map(|it| compare(it.status(), start)).unwrap_or_default()
    });
    if config.archive.restore.is_none()
        && config.auto_restore.is_none()
        && node.is_untouched().unwrap_or(false)
    {
        node.set_awaits_initial_database(true);
        tokio::spawn(guard_empty_database(Arc::clone(&service), node.clone()));
    }
    Some(service)
}

/// Whether the archive may have writes that the cluster lacks. A cluster goes back in time only while its nodes are
/// stopped, so only a node that has just started waits for the store.
fn compare(status: Status, start: Instant) -> ArchiveComparison {
    let (txid, index) = status.newer_point;
    let missing =
        MissingWrites { source: status.url, txid: Some(txid), index, ..MissingWrites::default() };
    match (status.foreign, status.went_back) {
        (Some(end), _) => ArchiveComparison::Foreign(predecessor(end), missing),
        (None, Some(time)) => ArchiveComparison::Ahead(time.as_millisecond(), missing),
        // The cluster was restored from the archive.
        _ if status.has_claim => ArchiveComparison::NotAhead,
        _ if !status.writing && start.elapsed() < COMPARISON_TIMEOUT => ArchiveComparison::Pending,
        _ => ArchiveComparison::NotAhead,
    }
}

pub(super) fn predecessor(OwnerPosition { cluster, index, term }: OwnerPosition) -> Predecessor {
    Predecessor { cluster, term, index }
}

/// Keeps an empty leader from accepting writes while its archive holds the data of another cluster: the node has probably
/// lost its disk, and nothing would archive those writes.
async fn guard_empty_database(service: Arc<Service>, node: Node) {
    let has_database = async {
        while node.is_untouched().unwrap_or(true) {
            sleep(DATABASE_POLL).await;
        }
    };
    tokio::select! {
        () = has_database => {}
        () = wait_for_archive(&service, &node) => {}
    }
    node.set_awaits_initial_database(false);
}

/// Returns once this cluster may write the archive.
async fn wait_for_archive(service: &Arc<Service>, node: &Node) {
    let mut is_foreign = false;
    let mut is_logged = false;
    loop {
        // A blocking task would delay the shutdown while the store does not respond.
        let (sender, mut response) = tokio::sync::oneshot::channel();
        let service = Arc::clone(service);
        std::thread::spawn(move || sender.send(service.is_foreign().ok()));
        let result = if let Ok(result) = timeout(OWNER_TIMEOUT, &mut response).await {
            result
        } else {
            node.set_awaits_initial_database(is_foreign);
            response.await
        };
        match result.ok().flatten() {
            Some(false) => return,
            known => is_foreign |= known.is_some(),
        }
        node.set_awaits_initial_database(is_foreign);
        if is_foreign && node.is_leader() && !std::mem::replace(&mut is_logged, true) {
            tracing::warn!(
                component = "archive",
                "the database is empty, and the archive has the data of another cluster: writes are refused until that is restored \
                 or released; see rqctl status"
            );
        }
        sleep(OWNER_POLL).await;
    }
}

/// Archives the last writes, if this node is still the leader, and stops.
pub(super) async fn stop(service: &Arc<Service>, node: &Node, deadline: Instant) {
    let timeout = deadline.saturating_duration_since(Instant::now());
    if node.leading_term().is_some() && !node.wait_archived(node.applied_index(), timeout).await {
        tracing::warn!(
            component = "archive",
            "the last writes are not archived yet: the next leader will archive them"
        );
    }
    let (closing, timeout) =
        (Arc::clone(service), deadline.saturating_duration_since(Instant::now()));
    drop(tokio::task::spawn_blocking(move || closing.close(timeout.min(CLOSE_TIMEOUT))).await);
    service.stop();
}

/// Adapts the node to the archive's [`Database`] trait.
struct ArchiveSource {
    node: Node,
    runtime: Handle,
    refusal_file: PathBuf,
}

impl Database for ArchiveSource {
    fn leadership(&self) -> Option<Leadership> {
        Some(Leadership { term: Some(self.node.leading_term()?) })
    }

    fn owner(&self) -> String {
        format!("cluster {}", self.node.cluster_id().unwrap_or_default())
    }

    fn is_ready(&self) -> bool {
        self.node.is_ready()
    }

    fn is_alone(&self) -> bool {
        self.node.is_alone()
    }

    fn applied(&self) -> u64 {
        self.node.applied_index()
    }

    fn advance(&self) {
        let node = self.node.clone();
        self.runtime.spawn(async move { node.write_blank().await });
    }

    fn track(&self, gently: bool) -> Result<TakeSnapshot, Error> {
        let mut take_snapshot = self.node.track_pages(gently);
        Ok(Box::new(move || Ok(take_snapshot()?)))
    }

    fn resume_tracking(&self) -> Option<TakeSnapshot> {
        let mut take_snapshot = self.node.resume_page_tracking()?;
        let take_snapshot: TakeSnapshot = Box::new(move || Ok(take_snapshot()?));
        Some(take_snapshot)
    }

    fn admit_copy(&self, bytes: u64) -> Result<(), Error> {
        self.node.admit_temporary_file(bytes).map_err(|shortage| {
            Error::Database(format!("not enough free disk space for a temporary file: {shortage}"))
        })
    }

    fn has_space_for(&self, bytes: u64) -> bool {
        self.node.admits_archive_file(bytes)
    }

    fn awaited(&self) -> u64 {
        self.node.awaited_in_archive()
    }

    fn record_archived(&self, index: u64) {
        self.node.record_archived(index);
    }

    fn refuse_writes(&self, reason: Option<&str>) {
        if !self.node.refuse_writes(reason) {
            return;
        }
        let path = &self.refusal_file;
        if let Some(reason) = reason {
            tracing::warn!(component = "archive", "{reason}");
            let stored = AtomicFile::with_content(path, reason.as_bytes());
            if let Err(error) = stored.and_then(AtomicFile::commit) {
                tracing::debug!(component = "archive", "cannot write {}: {error}", path.display());
            }
        } else {
            tracing::info!(component = "archive", "writes are accepted again");
            drop(fs::remove_file(path));
        }
    }

    fn has_application(&self) -> bool {
        self.node.has_mounted_application()
    }

    fn inherit_application(&self) {
        self.node.inherit_mounted_application();
    }

    fn writer(&self) -> Option<&dyn DatabaseWriter> {
        Some(self)
    }

    fn wait_archived(&self, index: u64, timeout: Duration) -> bool {
        // Spawn a task, which ends with the runtime: a timer that outlives the runtime panics.
        let node = self.node.clone();
        let waiting = self.runtime.spawn(async move { node.wait_archived(index, timeout).await });
        self.runtime.block_on(waiting).unwrap_or(false)
    }
}

impl DatabaseWriter for ArchiveSource {
    fn changed_pages(&self) -> Vec<ChangedPage> {
        self.node.changed_pages()
    }

    fn report_changed_pages(&self, pages: &[ChangedPage]) {
        self.node.report_changed_pages(pages);
    }

    fn pages_written_since(&self, index: u64) -> Option<PageSet> {
        self.node.pages_written_since(index)
    }

    fn guard_upload(&self) -> rq_blob::SpaceGuard {
        Arc::new(self.node.guard_upload())
    }

    fn limit_reader(&self, reader: PageReaderHandle) {
        self.runtime.spawn(self.node.limit_archive_reader(reader));
    }
}
