//! Archives this node's database while it is the leader (`-archive`).

mod empty_guard;
mod source;

use std::{fs, path::Path, sync::Arc, time::Duration};

use rq_archive::{OwnerPosition, Service, Status};
use rq_blob::AtomicFile;
use rq_http::NodeSlot;
use rq_node::{ArchiveComparison, MissingWrites, Node, Predecessor};
use serde_json::json;
use tokio::{runtime::Handle, time::Instant};

use self::source::ArchiveSource;
use crate::config::Config;

/// How long a shutdown waits for the archive's head and for the announcement of its stop, without which nothing is lost.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The time that a shutdown has for the archive even if running requests have used up theirs.
const STOP_TIME_MIN: Duration = Duration::from_secs(1);

/// The file in the data directory that tells `rqctl recover` where the archive is.
const URL_FILE: &str = "raft/archive.url";

/// The file in the data directory that says why writes are refused. With it, a refusal survives a restart during an
/// outage of the store.
const REFUSAL_FILE: &str = "raft/archive.refusal";

/// The directory in the data directory in which the archive's service keeps its own files.
const STATE_DIRECTORY: &str = "raft";

/// How long after the start of the node applications wait for a store that does not respond.
const COMPARISON_TIMEOUT: Duration = Duration::from_secs(30);

/// Starts archiving if it is configured, and registers its status.
pub(super) fn start(config: &Config, node: &Node, slot: &NodeSlot) -> Option<Arc<Service>> {
    let archive = config.archive.write.clone()?;

    // A refusal or a suspicion from before the restart still holds, unless the archive is another one.
    let url = archive.to_string();
    let url_file = config.data_directory.join(URL_FILE);
    let refusal_file = config.data_directory.join(REFUSAL_FILE);
    if fs::read_to_string(&url_file).is_ok_and(|former| former == url) {
        node.refuse_writes(fs::read_to_string(&refusal_file).ok().as_deref());
    } else {
        drop(fs::remove_file(&refusal_file));
        rq_archive::forget_archive(&config.data_directory.join(STATE_DIRECTORY));
    }
    write_note(&url_file, &url);

    node.keep_page_checksums();
    let source = ArchiveSource {
        node: node.clone(),
        runtime: Handle::current(),
        data_directory: config.data_directory.clone(),
        refusal_file,
        is_restored_from_archive: config.archive.continues_source(),
    };
    let settings = config.archive.settings.clone();
    let service = Arc::new(Service::start(archive, Arc::new(source), settings));
    register_status(Arc::clone(&service), node.clone(), slot);
    register_comparison(&service, node);

    let will_be_restored = config.archive.restore.is_some() || config.auto_restore.is_some();
    if !will_be_restored && node.is_untouched().unwrap_or(false) {
        empty_guard::start(Arc::clone(&service), node.clone());
    }
    Some(service)
}

/// Writes a small file that the node can do without.
fn write_note(path: &Path, text: &str) {
    let written = AtomicFile::with_content(path, text.as_bytes()).and_then(AtomicFile::commit);
    if let Err(error) = written {
        tracing::debug!(component = "archive", "cannot write {}: {error}", path.display());
    }
}

/// Shows the state of the archive in `/status`.
fn register_status(service: Arc<Service>, node: Node, slot: &NodeSlot) {
    slot.show_archive(move || {
        let mut status = service.status();

        // The warning ends once the operator has restored the missing writes, or accepted their loss.
        status.went_back.take_if(|found| Some(found.as_millisecond()) < node.all_decided_ms());
        json!(status)
    });
}

/// Lets the node find out whether the archive is ahead of it, before it starts applications.
fn register_comparison(service: &Arc<Service>, node: &Node) {
    // The service holds the node, so a strong reference would keep both alive.
    let service = Arc::downgrade(service);
    let started_at = Instant::now();
    node.compare_archive_with(move || match service.upgrade() {
        Some(service) => compare(service.status(), started_at),
        None => ArchiveComparison::default(),
    });
}

/// Determines whether the archive may have writes that the cluster lacks.
fn compare(status: Status, started_at: Instant) -> ArchiveComparison {
    let (txid, index) = status.newer_point;
    let missing =
        MissingWrites { source: status.url, txid: Some(txid), index, ..MissingWrites::default() };
    if let Some(end) = status.foreign {
        return ArchiveComparison::Foreign(predecessor(end), missing);
    }
    if let Some(time) = status.went_back {
        return ArchiveComparison::Ahead(time.as_millisecond(), missing);
    }

    // A cluster with a claim was restored from the archive, or compared with it. Any other goes back in
    // time only while its nodes are stopped, so only a node that has just started waits for the store.
    let is_compared = status.claim.is_some() || status.writing;
    if is_compared || started_at.elapsed() >= COMPARISON_TIMEOUT {
        ArchiveComparison::NotAhead
    } else {
        ArchiveComparison::Pending
    }
}

/// The cluster that wrote the archive, and the entry up to which it did.
pub(super) fn predecessor(OwnerPosition { cluster, index, term }: OwnerPosition) -> Predecessor {
    Predecessor { cluster, term, index }
}

/// Archives the last writes, if this node is still the leader, and stops.
pub(super) async fn stop(service: &Arc<Service>, node: &Node, deadline: Instant) {
    let deadline = deadline.max(Instant::now() + STOP_TIME_MIN);
    let time_left = || deadline.saturating_duration_since(Instant::now());
    let is_archived = node.leading_term().is_none()
        || node.wait_archived(node.applied_index(), time_left()).await;
    if !is_archived {
        tracing::warn!(
            component = "archive",
            "the last writes are not archived yet: keep the data directories until a leader has archived them"
        );
    }

    // An upload that is still in progress must not follow the announcement.
    let announces_stop = is_archived && node.is_alone();
    let closing = Arc::clone(service);
    let closed_by = Instant::now() + time_left().min(CLOSE_TIMEOUT);
    let close = tokio::task::spawn_blocking(move || {
        closing.close(closed_by.saturating_duration_since(Instant::now()));
        !announces_stop
            || closing.announce_stop(closed_by.saturating_duration_since(Instant::now()))
    });
    let is_closed = matches!(tokio::time::timeout_at(closed_by, close).await, Ok(Ok(true)));
    if announces_stop && !is_closed {
        tracing::warn!(
            component = "archive",
            "the stop was not recorded in the archive in time, so a successor treats it as a crash"
        );
    }
    service.stop();
}
