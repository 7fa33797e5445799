//! Recognizes nodes that run rqlite, for the few commands that must work around its behaviour.

use rq_api::{headers, paths, status::Status};
use rq_client::{Client, Request};
use tokio::time::timeout;

use crate::survey::MEMBER_TIMEOUT;

/// What is known about a node that runs rqlite.
#[derive(Clone, Copy, Debug)]
pub struct RqliteNode {
    /// Whether it is known to be the leader. `false` if the user may not read its status.
    pub is_leader: bool,
    /// Whether it runs with `-auth`.
    pub has_auth: bool,
}

impl RqliteNode {
    /// Queries the client's preferred host. Returns `None` if it runs rq, or does not respond.
    #[crate::boxed(?Send)]
    pub async fn probe(client: &Client) -> Option<Self> {
        let probing = async {
            let mut response = client.send(Request::get(paths::STATUS)).await.ok()?;
            if response.status().as_u16() == 401 {
                // Both send their version, but only rq sends an error code.
                let has = |name| response.headers().contains_key(name);
                let is_rqlite = has(headers::VERSION) && !has(headers::ERROR);
                return is_rqlite.then_some(Self { is_leader: false, has_auth: true });
            }
            let status: Status = serde_json::from_slice(&response.bytes().await.ok()?).ok()?;
            (status.build.rq.is_empty() && !status.build.version.is_empty()).then(|| Self {
                is_leader: status.store.is_some_and(|store| store.raft.state == "Leader"),
                has_auth: status.http.auth == "enabled",
            })
        };
        timeout(MEMBER_TIMEOUT, probing).await.ok()?
    }
}
