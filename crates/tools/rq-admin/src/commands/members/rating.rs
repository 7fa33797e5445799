//! Makes a change only on the membership for which it was rated.
//!
//! A command surveys the cluster, rates its change, and submits the change with the version of the
//! membership. If the leader has another version by then, the command starts again. With rqlite
//! there is no version, and the change is unconditional.

use std::time::Duration;

use rq_api::{
    bodies::MemberId,
    membership::{ChangeRequest, MemberAction, MembershipStatus},
    paths,
};
use rq_client::{Client, Error, Request};
use rq_command::{
    Context,
    survey::{
        ClusterRequests as _, MemberRequests as _, member_status, survey_current,
        wait_for_long_write,
    },
};
use rq_health::{Cluster, Member, MemberStatus};
use rq_terminal::failure::{Exit, Failure};
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::leader;

/// How long to wait for an election or for another change to finish before rating.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(3);
/// The pause before the cluster is surveyed again.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// How often a change is rated before the command gives up.
const ATTEMPTS_MAX: usize = 20;

/// The result of one attempt to rate and make a change.
pub(super) enum Attempt<T = ()> {
    Done(T),
    /// Nothing was changed, for this reason, and the change must be rated again.
    Outdated(String),
}

/// The state of the cluster on which a change is rated.
pub(super) struct RatedCluster {
    pub(super) cluster: Cluster,
    /// The leader's membership, which agrees with `cluster`.
    membership: Option<MembershipStatus>,
}

/// Repeats `attempt` on the current state of the cluster until the leader accepts it.
pub(super) async fn until_current<T>(
    client: &Client,
    attempt: impl AsyncFn(&RatedCluster) -> Result<Attempt<T>, Failure>,
) -> Result<T, Failure> {
    let mut last_reason = String::new();
    for _ in 0..ATTEMPTS_MAX {
        let rated = Box::pin(RatedCluster::survey(client)).await?;
        match Box::pin(attempt(&rated)).await? {
            Attempt::Done(result) => return Ok(result),
            Attempt::Outdated(reason) => last_reason = reason,
        }
        sleep(RETRY_INTERVAL).await;
    }
    Err(Failure::new(
        Exit::Refused,
        format!("the leader has not accepted the change: {last_reason}; see rqctl status"),
    ))
}

impl RatedCluster {
    /// Surveys the cluster until the list of members agrees with the leader's. A cluster that
    /// remains without a leader can be rated, but not changed.
    pub(super) async fn survey(client: &Client) -> Result<Self, Failure> {
        let deadline = Instant::now() + SETTLE_TIMEOUT;
        loop {
            let is_last = Instant::now() >= deadline;
            let cluster = survey_current(client).await?;
            let membership = cluster.leader().and_then(Member::membership).cloned();
            let is_usable = match &membership {
                Some(membership) => {
                    agrees(&cluster, membership) && (is_last || is_settled(&cluster))
                }
                None if cluster.leader().is_none() => false,
                None => !must_have_version(client, &cluster).await?,
            };
            if is_usable {
                return Ok(Self { cluster, membership });
            }
            if is_last {
                let reason = match cluster.leader().map(|leader| &leader.state) {
                    None => return Ok(Self { cluster, membership }),
                    Some(Err(error)) => format!("the leader's status is unavailable ({error})"),
                    Some(Ok(_)) => "the host and the leader list different members".to_owned(),
                };
                return Err(Failure::new(
                    Exit::NotReady,
                    format!("{reason}, so nothing was changed; see rqctl status"),
                ));
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// Fails without a leader, because only the leader knows the current membership and its drains.
    pub(super) fn require_leader(&self) -> Result<(), Failure> {
        if self.cluster.leader().is_none() {
            let message = "the cluster has no leader, so nothing was changed; see rqctl status";
            return Err(Failure::new(Exit::NotReady, message));
        }
        Ok(())
    }

    /// Whether the cluster can remember a drain, which rqlite cannot.
    pub(super) fn supports_holds(&self) -> bool {
        self.membership.is_some()
    }

    fn body(&self, name: &str, action: MemberAction) -> Option<String> {
        let version = self.membership.as_ref()?.version.clone();
        Some(json!(ChangeRequest { id: name.to_owned(), action, version }).to_string())
    }

    /// Describes the request for a change, for `--dry-run`.
    pub(super) fn describe(&self, name: &str, action: MemberAction) -> String {
        if let Some(body) = self.body(name, action) {
            return format!("POST {} {body}", action.path());
        }
        let body = MemberId::json(name);
        match action {
            MemberAction::Promote => format!("POST {} {body}", paths::PROMOTE),
            MemberAction::Demote => format!("POST {} {body}", paths::DEMOTE),
            MemberAction::Remove => format!("DELETE {} {body}", paths::REMOVE),
            MemberAction::ForceRemove => format!("DELETE {}?force {body}", paths::REMOVE),
            MemberAction::Drain { .. } | MemberAction::Resume => format!("POST {}", action.path()),
        }
    }

    /// Submits a change. A leader that loses its vote transfers leadership first.
    pub(super) async fn submit(
        &self,
        context: &Context,
        client: &Client,
        name: &str,
        action: MemberAction,
    ) -> Result<Attempt, Failure> {
        self.require_leader()?;
        // Behind a long write, the leader would give up after a few seconds, and yet make the change
        // later. Forcing is a last resort, also for a write that can never finish.
        if self.membership.is_some()
            && action != MemberAction::ForceRemove
            && wait_for_long_write(client, context.limits().total).await?
        {
            return Ok(Attempt::Outdated("long writes keep running".to_owned()));
        }
        let loses_vote = matches!(
            action,
            MemberAction::Demote | MemberAction::Remove | MemberAction::ForceRemove
        );
        let mut leader = self.cluster.leader();
        if loses_vote && self.cluster.member(name)?.is_leader() {
            let successor = match leader::transfer(client, &self.cluster, None).await {
                // Another script may have moved the leadership at the same time.
                Err(failure) if self.membership.is_some() && failure.exit == Exit::NotReady => {
                    return Ok(Attempt::Outdated(failure.message));
                }
                transferred => transferred?,
            };
            context.say(&format!("node {successor} is now the leader"));
            leader = self.cluster.member(&successor).ok();
        }
        let Some(body) = self.body(name, action) else {
            return submit_unconditionally(client, name, action).await.map(Attempt::Done);
        };
        let Some(leader) = leader.filter(|leader| leader.membership().is_some()) else {
            return Ok(Attempt::Outdated("the leader has changed".to_owned()));
        };
        let leader = leader.client(client)?;
        let request = Request::post(action.path(), body.into_bytes().into());
        let mut failure = match async { leader.send(request).await?.accept().await }.await {
            Ok(_) => return Ok(Attempt::Done(())),
            Err(Error::Refused { status: 409, message, .. }) => {
                return Ok(Attempt::Outdated(message));
            }
            Err(error) => Failure::from(error),
        };
        match failure.exit {
            Exit::NotReady | Exit::Unreachable => return Ok(Attempt::Outdated(failure.message)),
            Exit::Unauthorized => {
                let permission = match action {
                    MemberAction::Promote => "promote or remove",
                    MemberAction::Demote => "demote or remove",
                    MemberAction::Remove | MemberAction::ForceRemove => "remove",
                    MemberAction::Drain { .. } | MemberAction::Resume => "leader-ops",
                };
                failure.message.push_str(&format!("\nThis needs the permission {permission}"));
            }
            _ => {}
        }
        Err(failure)
    }
}

/// Whether the list has the same members and voters as the leader's membership.
fn agrees(cluster: &Cluster, membership: &MembershipStatus) -> bool {
    let listed = cluster.members.iter().map(|member| (&member.node.id, member.node.is_voter));
    listed.eq(membership.members.iter().map(|(id, role)| (id, role.voter)))
}

/// Whether all voters that respond are ready. Just after an election they are not, and removing
/// such a voter would look harmless.
fn is_settled(cluster: &Cluster) -> bool {
    let voters = cluster.members.iter().filter(|member| member.node.is_voter);
    voters.filter_map(|member| member.state.as_ref().ok()).all(|state| state.is_operational)
}

/// Whether the cluster supports conditional changes, unlike rqlite, so that a missing version is a failure.
async fn must_have_version(client: &Client, cluster: &Cluster) -> Result<bool, Failure> {
    if cluster.members.iter().any(|member| member.state.is_ok()) {
        return Ok(cluster.members.iter().flat_map(|member| &member.state).any(has_versions));
    }
    Ok(has_versions(&member_status(client).await?))
}

/// A section that cannot be decoded may be that of the membership.
fn has_versions(status: &MemberStatus) -> bool {
    status.details.membership.is_some() || !status.unreadable.is_empty()
}

async fn submit_unconditionally(
    client: &Client,
    name: &str,
    action: MemberAction,
) -> Result<(), Failure> {
    match action {
        MemberAction::Remove => Ok(client.remove(name).await?),
        MemberAction::ForceRemove => Ok(client.force_remove(name).await?),
        MemberAction::Promote | MemberAction::Demote => {
            match client.set_vote(name, action == MemberAction::Promote).await {
                Err(Error::Refused { status: 404, code: None, host, .. }) => {
                    Err(roles_unsupported(&host, name))
                }
                changed => Ok(changed?),
            }
        }
        MemberAction::Drain { .. } | MemberAction::Resume => Err(holds_unsupported()),
    }
}

/// The error for a cluster that cannot remember a drain.
pub(super) fn holds_unsupported() -> Failure {
    let message = "rqlite cannot record a drain. Drain one node at a time without --hold, or use rqctl node roll";
    Failure::new(Exit::Incompatible, message)
}

/// The error for a server that has no endpoints to promote and demote nodes.
pub(super) fn roles_unsupported(host: &str, name: &str) -> Failure {
    let message = format!(
        "{host} cannot promote or demote nodes: remove node {name}, move its data directory aside, and start it with \
         -join, with or without -raft-non-voter"
    );
    Failure::new(Exit::Incompatible, message)
}
