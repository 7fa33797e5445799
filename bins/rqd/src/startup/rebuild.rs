//! The rules for a new cluster that continues the archive from which it is restored (`-restore-from` with `-archive`).

use std::sync::Arc;

use rq_archive::{Catalog, Error, Rebuild, Service};
use rq_node::Node;

use crate::{
    cli::variables::ARCHIVE_GIVE_UP,
    config::{ArchiveConfig, Config, Forming},
};

/// What a restored cluster needs to continue its archive.
pub(super) struct Continuation {
    pub(super) service: Arc<Service>,
    pub(super) catalog: Box<Catalog>,
    pub(super) rebuild: Rebuild,
}

impl Continuation {
    /// Stores the cluster's claim to the archive. This node must lead the cluster, which is still empty.
    pub(super) async fn claim(&self) -> Result<(), String> {
        let service = Arc::clone(&self.service);
        let rebuild = self.rebuild.clone();
        let claiming = tokio::task::spawn_blocking(move || service.claim_after_restore(&rebuild));
        claiming.await.map_err(|error| error.to_string())?.map_err(|error| {
            format!(
                "failed to claim {}: {error}. For a copy that does not continue the archive, remove -archive",
                self.catalog.archive
            )
        })
    }

    /// Tells the node what it has inherited with the restored database.
    pub(super) fn record_inheritance(&self, node: &Node) {
        let Some(head) = &self.catalog.head else { return };
        if let Some(end) = head.position(self.rebuild.restored_from) {
            node.record_predecessor(super::archive::predecessor(end));
        }
        if head.has_application {
            node.inherit_mounted_application();
        }
    }
}

/// Explains why `-archive-at`, which selects the point `txid`, may have been forgotten in the settings. Returns `None` if
/// it is safe or confirmed.
pub(super) fn forgotten_target(
    config: &ArchiveConfig,
    catalog: &mut Catalog,
    txid: u64,
) -> Result<Option<String>, Error> {
    // Each rebuild adds a restore point, so a forgotten confirmation is void.
    let newest = format!("tx{}", catalog.highest());
    if config.at.is_none() || !config.continues_source() || config.given_up == newest {
        return Ok(None);
    }
    let target = &config.at_text;
    Ok(catalog.rebuild_objection(target, txid)?.map(|objection| {
        format!(
            "-archive-at {target:?} would give up the restore points after tx{txid}, up to {newest}, and {objection}. \
             To restore the newest point, remove -archive-at. To give up those writes, set {ARCHIVE_GIVE_UP}={newest} \
             in the environment of every node"
        )
    }))
}

/// For `-check`: applies [`forgotten_target`] where that needs no network, to a new single node with a local archive.
pub(super) fn check(config: &Config) -> Result<(), String> {
    let settings = &config.archive;
    let (Some(archive), Some(at)) = (&settings.restore, settings.at) else { return Ok(()) };
    if super::has_state(config)
        || config.cluster.forming != Forming::Alone
        || !archive.to_string().starts_with('/')
    {
        return Ok(());
    }

    // The archive may not be mounted where the settings are checked.
    let refusal = archive.catalog().and_then(|mut catalog| {
        let txid = catalog.plan(at)?.point.txid;
        forgotten_target(settings, &mut catalog, txid)
    });
    refusal.ok().flatten().map_or(Ok(()), Err)
}
