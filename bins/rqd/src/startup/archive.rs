//! Archives this node's database while it is the leader (`-archive`).

mod empty_guard;
mod source;

use std::{fs, path::Path, sync::Arc, time::Duration};

use rq_archive::{ClaimState, OwnerPosition, Service, Status};
use rq_blob::AtomicFile;
use rq_http::NodeSlot;
use rq_node::{ArchiveComparison, MissingWrites, Node, Predecessor};
use serde_json::json;
use tokio::{runtime::Handle, time::Instant};

use self::source::ArchiveSource;
use super::signals::Signals;
use crate::config::Config;

/// How long a shutdown waits for the archive's head, without which nothing is lost.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// How long a shutdown waits for a pending takeover of the archive, and how often it checks.
const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(120);
const TAKEOVER_POLL: Duration = Duration::from_millis(100);

/// The file in the data directory that tells `rqctl recover` where the archive is.
const URL_FILE: &str = "raft/archive.url";

/// The file in the data directory that says why writes are refused. With it, a refusal survives a restart during an
/// outage of the store.
const REFUSAL_FILE: &str = "raft/archive.refusal";

/// The file in the data directory in which a single node remembers that it may be a copy of the archive's writer.
const SUSPICION_FILE: &str = "raft/archive.suspicion";

/// How long after the start of the node applications wait for a store that does not respond.
const COMPARISON_TIMEOUT: Duration = Duration::from_secs(30);

/// Starts archiving if it is configured, and registers its status.
pub(super) fn start(config: &Config, node: &Node, slot: &NodeSlot) -> Option<Arc<Service>> {
    let archive = config.archive.write.clone()?;

    // A refusal of writes or a suspicion from before the restart still holds, unless the archive is another one.
    let url = archive.to_string();
    let url_file = config.data_directory.join(URL_FILE);
    let refusal_file = config.data_directory.join(REFUSAL_FILE);
    if fs::read_to_string(&url_file).is_ok_and(|former| former == url) {
        node.refuse_writes(fs::read_to_string(&refusal_file).ok().as_deref());
    } else {
        drop(fs::remove_file(&refusal_file));
        drop(fs::remove_file(config.data_directory.join(SUSPICION_FILE)));
    }
    write_note(&url_file, &url);

    node.keep_page_checksums();
    let source = ArchiveSource {
        node: node.clone(),
        runtime: Handle::current(),
        data_directory: config.data_directory.clone(),
        refusal_file,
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

/// Delays the stop of a rebuilt single node until it has taken the archive over, if it has accepted
/// writes. Its disk may be as temporary as that of its predecessor.
pub(super) async fn await_takeover(service: &Service, node: &Node, signals: &Signals) {
    let is_pending = || service.status().claim == Some(ClaimState::Pending);
    let has_writes = service.status().restored_change.is_some_and(|it| node.last_change() > it);
    if !(is_pending() && has_writes && node.is_alone()) {
        return;
    }

    tracing::warn!(
        component = "archive",
        "waiting to take the archive over, because it lacks the writes since the rebuild; a second signal stops at once"
    );
    signals.extend_stop_time(TAKEOVER_TIMEOUT);
    let deadline = Instant::now() + TAKEOVER_TIMEOUT;
    while is_pending() && Instant::now() < deadline {
        tokio::time::sleep(TAKEOVER_POLL).await;
    }
    if service.status().claim.is_none() {
        let time_left = deadline.saturating_duration_since(Instant::now());
        node.wait_archived(node.applied_index(), time_left).await;
    }
}

/// Archives the last writes, if this node is still the leader, and stops.
pub(super) async fn stop(service: &Arc<Service>, node: &Node, deadline: Instant) {
    let time_left = || deadline.saturating_duration_since(Instant::now());
    if node.leading_term().is_some() && !node.wait_archived(node.applied_index(), time_left()).await
    {
        tracing::warn!(
            component = "archive",
            "the last writes are not archived yet: keep the data directories until a leader has archived them"
        );
    }

    // Closing writes the archive's head, and blocks meanwhile.
    let closing = Arc::clone(service);
    let timeout = time_left().min(CLOSE_TIMEOUT);
    drop(tokio::task::spawn_blocking(move || closing.close(timeout)).await);
    service.stop();
}
