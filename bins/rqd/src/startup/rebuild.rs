//! Takes the archive over for a new cluster that is restored from it (`-restore-from` with `-archive`).
//!
//! The cluster owns the archive before it loads the database, so every write that it accepts can be archived.

use std::{path::Path, time::Duration};

use rq_archive::{Catalog, Error, Head, Takeover};
use rq_node::Node;

use super::{
    restore::{POLL_INTERVAL, has_data, must_restore},
    restore_point::{Choice, choose},
};
use crate::config::ArchiveConfig;

/// The delay after a failure of the store, before the takeover starts over.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// A rebuild whose download is complete.
pub(super) struct Rebuild {
    pub(super) takeover: Takeover,
    pub(super) config: ArchiveConfig,
    /// The head as the previous owner has left it.
    pub(super) head: Option<Head>,
    /// The txid of the point in the downloaded file, if it has one.
    pub(super) txid: Option<u64>,
}

impl Rebuild {
    /// Waits until this node leads its cluster and may take the archive over, and brings `file` up to
    /// date. Returns `None` if the cluster has received data meanwhile.
    ///
    /// # Errors
    /// The archive can no longer be restored automatically, or cannot be written.
    pub(super) async fn take_over(
        mut self,
        node: &Node,
        file: &Path,
    ) -> Result<Option<Self>, String> {
        let archive = self.config.restore.as_ref().map(ToString::to_string).unwrap_or_default();
        loop {
            while !self.takeover.is_granted() && !has_data(node) {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
            if !must_restore(node).await {
                return Ok(None);
            }

            let cluster = node.cluster_id().unwrap_or_default();
            let file = file.to_owned();
            let attempt =
                tokio::task::spawn_blocking(move || (self.attempt(&cluster, &file), self));
            let result;
            (result, self) = attempt.await.map_err(|error| error.to_string())?;
            match result {
                Ok(None) => return Ok(Some(self)),
                Ok(Some(objection)) => {
                    return Err(format!("refusing to restore from {archive}: {objection}"));
                }
                // The owner has returned, or another rebuild was faster.
                Err(Error::Fenced) => {}
                Err(Error::Store(error)) if !error.is_unauthorized() => {
                    tracing::warn!(
                        component = "archive",
                        "cannot take {archive} over yet: {error}"
                    );
                    tokio::time::sleep(RETRY_DELAY).await;
                }
                Err(error) => {
                    return Err(format!(
                        "failed to take {archive} over: {error}. For a copy that does not continue the archive, remove -archive"
                    ));
                }
            }
        }
    }

    /// Fences the owner, applies its last points, and names this cluster. Returns an objection to the
    /// restore, if one has arisen. Blocks.
    fn attempt(&mut self, cluster: &str, file: &Path) -> Result<Option<String>, Error> {
        let mut catalog = self.takeover.fence()?;
        let txid = match choose(&self.config, &mut catalog, cluster)? {
            Choice::Point(plan) => Some(plan.point.txid),
            Choice::Nothing => None,
            Choice::Unsafe(objection) | Choice::Unconfirmed(objection) => {
                return Ok(Some(objection));
            }
        };

        let downloaded = self.txid.take();
        if let Some(txid) = txid {
            catalog.update(downloaded, txid, file)?;
        }
        self.txid = txid;
        if !is_owner(&catalog, cluster) {
            self.head.clone_from(&catalog.head);
        }

        let target = self.config.at.map(|_| self.config.at_text.as_str());
        self.takeover.complete(&catalog, txid, target).map(|()| None)
    }

    /// Tells the node what it has inherited with the restored database.
    pub(super) fn record_inheritance(&self, node: &Node) {
        let (Some(head), Some(txid)) = (&self.head, self.txid) else { return };
        if let Some(end) = head.position(txid) {
            node.record_predecessor(super::archive::predecessor(end));
        }
        if head.has_application {
            node.inherit_mounted_application();
        }
    }
}

/// Whether the head names the cluster with this ID.
pub(super) fn is_owner(catalog: &Catalog, cluster: &str) -> bool {
    catalog.head.as_ref().and_then(Head::cluster) == Some(cluster)
}
