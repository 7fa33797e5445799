//! Serves reads from an archive (`-follow-archive`).

use std::{
    path::Path,
    thread,
    time::{Duration, Instant},
};

use jiff::Timestamp;
use rq_archive::{Archive, At, Error, Mirror};
use rq_blob::JobProgress;
use rq_http::{FollowedArchive, NodeSlot};
use rq_node::Node;
use tokio::sync::watch;

use crate::config::Config;

/// The copy of the archived database, within the data directory. Other programs read it by this name.
const MIRROR: &str = "archive.sqlite";

/// Opens the archive, if there is one to follow, and follows it until the process ends.
///
/// # Errors
/// There is nothing to serve.
pub(super) async fn start(config: &Config, node: &Node, slot: &NodeSlot) -> Result<(), String> {
    let Some(archive) = config.archive.follow.clone() else { return Ok(()) };
    if !node.is_alone() || !node.is_untouched().map_err(|error| error.to_string())? {
        return Err(
            "-follow-archive needs a data directory of its own: this one holds a node with data"
                .to_owned(),
        );
    }
    let url = archive.to_string();
    let (status, shown) =
        watch::channel(FollowedArchive { url: url.clone(), ..FollowedArchive::default() });
    let progress = JobProgress::default();
    let archive = archive.observed_by(&progress);
    slot.show_followed_archive(move || {
        let mut status = shown.borrow().clone();
        if let Some(seconds) = progress.stalled_seconds() {
            status.error = Some(format!("the store has made no progress for {seconds} s"));
        }
        status
    });
    let (follower, config) =
        (ArchiveFollower { archive, node: node.clone(), status }, config.clone());
    let opening = tokio::task::spawn_blocking(move || {
        let settings = &config.archive.settings;
        if let Some(at) = config.archive.at {
            return follower.view(at, &settings.scratch);
        }
        let mut mirror = Mirror::open(
            &follower.archive,
            &config.data_directory.join(MIRROR),
            &settings.scratch,
        )?;
        follower.node.serve_from(mirror.readers(), 0, None);
        let interval = settings.interval;
        thread::spawn(move || follower.follow(&mut mirror, interval));
        Ok(())
    });
    let opened = opening.await.map_err(|error| error.to_string())?;
    opened.map_err(|error| format!("the archive at {url} cannot be served: {error}"))
}

struct ArchiveFollower {
    archive: Archive,
    node: Node,
    status: watch::Sender<FollowedArchive>,
}

impl ArchiveFollower {
    fn view(&self, at: At, scratch: &Path) -> Result<(), Error> {
        let (point, readers) = self.archive.catalog()?.view(at, scratch)?;
        tracing::info!(component = "archive", "serving {point} from {}", self.archive);
        self.node.serve_from(&readers, point.raft_index.unwrap_or_default(), None);
        self.status.send_modify(|status| status.txid = point.txid);
        Ok(())
    }

    fn follow(&self, mirror: &mut Mirror, interval: Duration) {
        loop {
            let (began, seen) = (Instant::now(), Timestamp::now());
            let error = mirror.advance().err().map(|error| error.to_string());
            let mut status = self.status.borrow().clone();
            match &error {
                None => {
                    self.node.serve_from(
                        mirror.readers(),
                        mirror.raft_index().unwrap_or_default(),
                        Some(began),
                    );
                    status.seen = Some(seen);
                }
                Some(error) if status.error.is_none() => {
                    tracing::warn!(
                        component = "archive",
                        "cannot follow {}: {error}",
                        self.archive
                    );
                }
                Some(_) => {}
            }
            (status.txid, status.error) = (mirror.txid(), error);
            self.status.send_replace(status);
            thread::sleep(interval);
        }
    }
}
