//! Identifies the cluster whose database is about to be replaced. Node IDs do not: staging and production both have a node 1.

use rq_client::Client;
use rq_command::{Context, survey::MEMBER_TIMEOUT};
use rq_terminal::terminal::Danger;
use tokio::time::timeout;

/// The names by which an operator knows a cluster.
pub(super) struct ClusterIdentity {
    /// The host that receives the request.
    pub(super) host: String,
    /// The profile in use.
    pub(super) profile: Option<String>,
    /// The cluster ID. Unknown for rqlite, and for users who may not read the status.
    pub(super) id: Option<String>,
}

impl ClusterIdentity {
    /// Queries the cluster for its ID.
    pub(super) async fn query(context: &Context, client: &Client) -> Self {
        let status = timeout(MEMBER_TIMEOUT, client.aside().status()).await;
        let id = status.ok().and_then(|status| status.ok()?.store?.cluster_id);
        Self { host: client.preferred_host().to_string(), profile: context.profile_name(), id }
    }

    /// Describes it, like `cluster 5cff5a2d6b76bb8d at http://db1:4001 (profile prod)`.
    pub(super) fn described(&self) -> String {
        let cluster =
            self.id.as_ref().map_or_else(|| "the cluster".to_owned(), |id| format!("cluster {id}"));
        let profile =
            self.profile.as_ref().map_or_else(String::new, |name| format!(" (profile {name})"));
        format!("{cluster} at {}{profile}", self.host)
    }

    /// The name that a confirmation asks for: the most specific one that is known.
    pub(super) fn name<'a>(&'a self, leader: &'a str) -> &'a str {
        self.profile.as_deref().or(self.id.as_deref()).unwrap_or(leader)
    }

    /// Requires the profile name, the cluster ID or the leader's node ID as confirmation.
    pub(super) fn danger(&self, leader: &str) -> Danger {
        let aliases = self.id.iter().cloned().chain([leader.to_owned()]).collect();
        Danger::SevereAnyOf { name: self.name(leader).to_owned(), aliases }
    }
}
