//! Collects the status of a cluster by querying each member.

use std::time::Duration;

use futures_util::future::{LocalBoxFuture, join_all};
use rq_api::nodes::Contact;
use rq_client::{Client, Host, Response};
use rq_health::{Cluster, Member, MemberStatus, links::Links};
use rq_terminal::{
    failure::{Exit, Failure},
    long_write,
    status_line::Phase,
};
use tokio::time::{Instant, sleep, timeout};

/// How long a member may take to respond before it counts as unreachable.
pub const MEMBER_TIMEOUT: Duration = Duration::from_secs(3);

const LONG_WRITE_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Lists the members and requests the status of each.
///
/// # Errors
/// No host responds, or a node runs an unsupported release.
#[crate::boxed(?Send)]
pub async fn survey(client: &Client) -> Result<Cluster, Failure> {
    require_supported(survey_any_release(client).await?, client)
}

/// Like [`survey`], for the commands that an upgrade from any release begins with.
///
/// # Errors
/// No host responds.
#[crate::boxed(?Send)]
pub async fn survey_any_release(client: &Client) -> Result<Cluster, Failure> {
    Ok(with_states(list_members(client).await?, client).await)
}

/// Lists the members, without requesting their status.
///
/// # Errors
/// No host responds.
#[crate::boxed(?Send)]
pub async fn list_members(client: &Client) -> Result<Cluster, Failure> {
    let (mut nodes, mut codes) = client.nodes_with_error_codes(MEMBER_TIMEOUT).await?;
    nodes.sort_by(|a, b| a.id.cmp(&b.id));
    let members = nodes.into_iter().map(|node| Member {
        error_codes: codes.remove(&node.id),
        node,
        state: Err("its status was not requested".to_owned()),
    });
    Ok(Cluster { members: members.collect() })
}

/// Requests the status of the host that `client` reaches.
///
/// # Errors
/// No host responds, or the response is an error.
#[crate::boxed(?Send)]
pub async fn member_status(client: &Client) -> Result<MemberStatus, rq_client::Error> {
    Ok(MemberStatus::read(&client.status_json().await?))
}

/// Lists the members. If the host was removed from the cluster, the client turns to the members
/// that the host still knows.
///
/// # Errors
/// No host responds, or only a removed one.
#[crate::boxed(?Send)]
pub async fn list_current(client: &Client) -> Result<Cluster, Failure> {
    let cluster = list_members(client).await?;
    if cluster.leader().is_some() || !is_host_removed(client).await {
        return Ok(cluster);
    }
    client.note_members(cluster.members.iter().filter_map(|member| member.api_url().parse().ok()));
    let cluster = list_members(client).await?;
    if cluster.leader().is_none() && is_host_removed(client).await {
        let message = format!(
            "the node at {} was removed from the cluster. Use --host to query another node",
            client.preferred_host()
        );
        return Err(Failure::new(Exit::NotReady, message));
    }
    Ok(cluster)
}

/// Waits while a long write runs, before a change is sent. Returns whether there was such a write.
///
/// # Errors
/// The write outlasts `time_limit`.
#[crate::boxed(?Send)]
pub async fn wait_for_long_write(
    client: &Client,
    time_limit: Option<Duration>,
) -> Result<bool, Failure> {
    let _phase = Phase::begin("waiting for a long write to end");
    let (began, mut has_waited) = (Instant::now(), false);
    loop {
        let reason = match long_write::find(client).await {
            Ok(Some(write)) => long_write::describe(&write),
            // A node that runs a long write may be slow to respond.
            Err(error @ rq_client::Error::TimedOut { .. }) if has_waited => {
                format!("a long write may be running: {error}")
            }
            _ => return Ok(has_waited),
        };
        if time_limit.is_some_and(|limit| began.elapsed() >= limit) {
            return Err(Failure::new(
                Exit::TimedOut,
                format!("timed out before the next change was sent: {reason}"),
            ));
        }
        has_waited = true;
        sleep(LONG_WRITE_POLL_INTERVAL).await;
    }
}

async fn is_host_removed(client: &Client) -> bool {
    let Ok(Ok(status)) = timeout(MEMBER_TIMEOUT, member_status(client)).await else { return false };
    status
        .impairments
        .iter()
        .any(|impairment| impairment.kind == rq_health::ImpairmentKind::Removed)
}

/// Like [`list_current`], with the status of each member.
#[crate::boxed(?Send)]
pub async fn survey_current(client: &Client) -> Result<Cluster, Failure> {
    require_supported(with_states(list_current(client).await?, client).await, client)
}

/// Refuses the response of a node of an unsupported release, for commands that survey no cluster.
///
/// # Errors
/// The release is not supported.
pub fn require_supported_node(response: &Response) -> Result<(), Failure> {
    let mismatch = response.release().and_then(|release| release.node_mismatch("the node"));
    mismatch.map_or(Ok(()), |message| Err(Failure::new(Exit::Incompatible, message)))
}

/// Refuses a cluster with a node of an unsupported release. Such a node may ignore what a command
/// relies on, such as the hold of a restore.
fn require_supported(cluster: Cluster, client: &Client) -> Result<Cluster, Failure> {
    let of_member = cluster
        .unsupported_members()
        .find_map(|(id, release)| release.node_mismatch(&format!("node {id}")));

    // A node names its release in every response, even if its status is unavailable.
    match of_member.or_else(|| client.unsupported_release()?.node_mismatch("a node")) {
        Some(message) => Err(Failure::new(Exit::Incompatible, message)),
        None => Ok(cluster),
    }
}

async fn with_states(mut cluster: Cluster, client: &Client) -> Cluster {
    let states = join_all(cluster.members.iter().map(|member| member.ask(client))).await;
    for (member, state) in cluster.members.iter_mut().zip(states) {
        member.state = state;
    }

    // A broken link hides a member only from some nodes.
    let hidden = cluster.members.iter().map(|member| find_hidden(&cluster, member, client));
    let found = join_all(hidden).await;
    for (member, found) in cluster.members.iter_mut().zip(found) {
        if let Some(found) = found {
            *member = found;
        }
    }

    // A node that gets no heartbeats knows no leader, although it may reach one.
    if cluster.leader().is_none() && !Links::of(&cluster).are_all_good() {
        for member in &mut cluster.members {
            if let Ok(state) = &member.state
                && let Contact::Reached { is_leader, .. } = &mut member.node.contact
            {
                *is_leader = state.is_leader();
            }
        }
    }
    cluster
}

/// Looks up a member that the queried node cannot reach through a node that can.
async fn find_hidden(cluster: &Cluster, member: &Member, client: &Client) -> Option<Member> {
    // Only the leader probes its links to read replicas, so no other link to one is known as broken.
    if member.node.is_voter && !cluster.is_behind_broken_link(member) {
        return None;
    }
    let witness = cluster.witness_of(member)?.client(client).ok()?;
    let mut listed = list_members(&witness).await.ok()?.members.into_iter();
    let mut found = listed.find(|other| other.node.id == member.node.id && other.is_reachable())?;
    found.state = found.ask(client).await;
    Some(found)
}

/// The operations on a cluster that need a client, or fail with an exit code.
pub trait ClusterRequests: Sized {
    /// Rejects an empty list of members, on which every check of all members would pass.
    ///
    /// # Errors
    /// The node that was queried belongs to no cluster.
    fn require_members(self) -> Result<Self, Failure>;

    /// Finds a member by node ID.
    ///
    /// # Errors
    /// No member has this ID.
    fn member(&self, name: &str) -> Result<&Member, Failure>;

    /// Returns a client that tries all members except `name` first, then the configured hosts. If members are reached
    /// only by relay, the client is for one of the others, preferably the leader.
    fn others<'a>(&'a self, name: &'a str, client: &'a Client) -> LocalBoxFuture<'a, Client>;
}

impl ClusterRequests for Cluster {
    fn require_members(self) -> Result<Self, Failure> {
        if self.members.is_empty() {
            let message =
                "this node has not joined a cluster yet, so it knows no members; see rqctl status";
            return Err(Failure::new(Exit::NotReady, message));
        }
        Ok(self)
    }

    fn member(&self, name: &str) -> Result<&Member, Failure> {
        self.members.iter().find(|member| member.node.id == name).ok_or_else(|| {
            let known: Vec<_> = self.members.iter().map(|member| member.node.id.as_str()).collect();
            let message =
                format!("no node {name:?} in the cluster; its nodes are: {}", known.join(", "));
            Failure::new(Exit::NotFound, message)
        })
    }

    fn others<'a>(&'a self, name: &'a str, client: &'a Client) -> LocalBoxFuture<'a, Client> {
        Box::pin(async move {
            let others = self.members.iter().filter(|member| member.node.id != name);
            let best =
                others.clone().max_by_key(|member| (member.is_leader(), member.is_reachable()));
            if let Some(Ok(member)) = best.map(|member| member.client(client))
                && timeout(MEMBER_TIMEOUT, member.is_relayed()).await == Ok(true)
            {
                return member;
            }
            let mut hosts: Vec<Host> =
                others.filter_map(|member| member.api_url().parse().ok()).collect();
            hosts.extend_from_slice(client.hosts());
            // If no client can be made for the members, fall back to the configured hosts.
            client.for_members(hosts).unwrap_or_else(|_| client.clone())
        })
    }
}

/// The operations on a member that need a client.
pub trait MemberRequests: Sized {
    /// Returns a client for this member only. `client` has listed the member, and relays to it if necessary.
    ///
    /// # Errors
    /// It is unreachable within the cluster, or lacks the TLS of the configured hosts, which cannot relay.
    fn client(&self, client: &Client) -> Result<Client, Failure>;

    /// Requests its status.
    ///
    /// # Errors
    /// The reason why the status is unavailable.
    fn ask<'a>(&'a self, client: &'a Client) -> LocalBoxFuture<'a, Result<MemberStatus, String>>;
}

impl MemberRequests for Member {
    fn client(&self, client: &Client) -> Result<Client, Failure> {
        if let Contact::Failed { error } = &self.node.contact {
            let message = format!("node {} is unreachable: {error}", self.node.id);
            return Err(Failure::new(Exit::Unreachable, message));
        }
        Ok(client.for_node(&self.node.id, self.api_url())?)
    }

    fn ask<'a>(&'a self, client: &'a Client) -> LocalBoxFuture<'a, Result<MemberStatus, String>> {
        Box::pin(async move {
            let client = self.client(client).map_err(|failure| failure.message)?;
            match timeout(MEMBER_TIMEOUT, member_status(&client)).await {
                Ok(Ok(status)) => Ok(status),
                Ok(Err(error)) => Err(error.to_string()),
                Err(_) => Err(format!("no response within {} s", MEMBER_TIMEOUT.as_secs())),
            }
        })
    }
}
