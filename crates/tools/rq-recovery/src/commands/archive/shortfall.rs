//! Detects that an archive ends before the target of a restore, although its cluster has later writes.

use std::time::Duration;

use rq_archive::{At, Catalog};
use rq_command::{Context, survey::survey};
use rq_health::{
    Cluster,
    history::{History, Relation},
};
use rq_terminal::failure::Failure;
use tokio::time::{Instant, sleep, timeout};

use super::{
    compare::position,
    store::{blocking, with},
};

/// How long a working archive may take to reach the target.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How long the cluster may take to report. A restore into a file needs no cluster.
const SURVEY_TIMEOUT: Duration = Duration::from_secs(10);

/// Waits briefly for the archive to reach `at`, and updates `catalog`. Returns a warning if writes are still missing.
pub(super) async fn find(
    context: &Context,
    catalog: &mut Catalog,
    at: At,
) -> Result<Option<String>, Failure> {
    let target = match at {
        At::Time(time) => time.to_string(),
        At::Index(index) => format!("entry {index}"),
        At::Latest | At::Txid(_) => return Ok(None),
    };
    let deadline = Instant::now() + CATCH_UP_TIMEOUT;
    loop {
        // The caller reports a target that has no restore point.
        let Ok(plan) = with(catalog, move |catalog| catalog.plan(at)).await else {
            return Ok(None);
        };
        let point = plan.point;
        let is_exact = at == At::Time(point.time) || Some(at) == point.raft_index.map(At::Index);
        if is_exact || point.txid < catalog.highest() {
            return Ok(None);
        }
        let Some(cluster) = cluster_ahead(context, catalog).await else { return Ok(None) };
        let warning = format!(
            "the archive has not reached {target}: it ends at {point}, and lacks the cluster's later writes; rqctl \
             status shows why"
        );
        let Some(Ok(leader)) = cluster.leader().map(|leader| &leader.state) else {
            return Ok(Some(warning));
        };
        let archive = leader.archive.as_ref().filter(|archive| !archive.is_failing);
        if archive.is_none() || Instant::now() >= deadline {
            // An entry that changes no page makes no restore point.
            let is_current = archive.is_some_and(|archive| archive.behind_since.is_none())
                && leader
                    .details
                    .archive
                    .as_ref()
                    .is_some_and(|archive| archive.txid == point.txid);
            return Ok((!is_current).then_some(warning));
        }
        sleep(POLL_INTERVAL).await;
        *catalog = blocking(&catalog.archive, rq_archive::Archive::catalog).await?;
    }
}

/// The cluster, if it is reachable, owns the archive, and may have writes after the newest restore point.
async fn cluster_ahead(context: &Context, catalog: &Catalog) -> Option<Cluster> {
    let end = position(catalog, catalog.highest())?;
    let cluster = timeout(SURVEY_TIMEOUT, survey(&context.client().ok()?)).await.ok()?.ok()?;
    let Some(history) = History::of(&cluster) else {
        // Without a leader, any member may have applied later writes.
        let mut states = cluster.members.iter().flat_map(|member| &member.state);
        let is_ahead = states.any(|state| {
            state.cluster_id() == Some(&end.cluster)
                && state.details.last_change_index() > Some(end.index)
        });
        return is_ahead.then_some(cluster);
    };
    let comparison = history.compare(&end, "the cluster", "the archive");
    (comparison.relation == Relation::Ahead).then_some(cluster)
}
