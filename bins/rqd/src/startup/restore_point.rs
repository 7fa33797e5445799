//! Chooses the restore point for `-restore-from`, and checks that it is safe to restore without asking.

use rq_archive::{Catalog, Error, Plan};

use crate::{
    cli::variables::ARCHIVE_GIVE_UP,
    config::{ArchiveConfig, Config, Forming},
};

/// What an archive offers a new cluster.
pub(super) enum Choice {
    Point(Box<Plan>),
    /// Nothing is archived yet. That is allowed for the cluster's own archive, so that the same flags
    /// work for the very first start.
    Nothing,
    /// The archive has no point that is safe to restore automatically, for this reason.
    Unsafe(String),
    /// `-archive-at` needs a confirmation, for this reason.
    Unconfirmed(String),
}

/// Chooses the point for the cluster with this ID. Blocks.
pub(super) fn choose(
    config: &ArchiveConfig,
    catalog: &mut Catalog,
    cluster: &str,
) -> Result<Choice, Error> {
    // The checks have passed before the head named this cluster, and would now object to its own traces.
    if let Some(txid) = catalog.unfinished_rebuild(cluster) {
        return Ok(Choice::Point(Box::new(catalog.plan(rq_archive::At::Txid(txid))?)));
    }
    if catalog.highest() == 0
        && let Some(data) = catalog.archive.find_unknown_data()?
    {
        return Ok(Choice::Unsafe(format!("nothing is archived there, but {data}")));
    }

    let plan = match catalog.plan(config.at.unwrap_or_default()) {
        Err(Error::Empty) if config.continues_source() && config.at.is_none() => {
            return Ok(Choice::Nothing);
        }
        plan => plan?,
    };
    if config.at.is_none()
        && let Some(objection) = catalog.restore_objection(&plan)?
    {
        return Ok(Choice::Unsafe(format!("{objection}. Choose one with -archive-at")));
    }
    Ok(match forgotten_target(config, catalog, plan.point.txid)? {
        Some(reason) => Choice::Unconfirmed(reason),
        None => Choice::Point(Box::new(plan)),
    })
}

/// Explains why `-archive-at`, which selects the point `txid`, may have been forgotten in the settings. Returns `None` if
/// it is safe or confirmed.
fn forgotten_target(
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
