//! Queries the other nodes for their last entry before anything is changed, because a node whose log is behind must not
//! be recovered.
//!
//! Nodes that are recovered at the same time see each other, because a node responds to queries during its own survey.
//! A node that refuses to recover keeps responding until [`SURVEY_DURATION`] has passed.

use std::{collections::BTreeSet, time::Duration};

use bytes::Bytes;
use futures_util::future::{BoxFuture, join_all};
use rq_transport::{Handler, IdentityProbe, Lane};
use tokio::time::{Instant, sleep, sleep_until};

use crate::{
    Error,
    base::call_kind::SERVICE,
    replication::{
        raft::membership::ListedMember,
        rpc::{
            client::{Client, identity_probe},
            message::{Envelope, Metadata, RpcRequest, RpcResponse},
        },
    },
};

/// How long the listed nodes are retried. Nodes that start within this time of each other see each other.
pub(super) const SURVEY_DURATION: Duration = Duration::from_secs(5);
/// How long one request may take.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// The pause before an unreachable node is retried.
const PROBE_INTERVAL: Duration = Duration::from_millis(200);

/// This node's state, which the responses are compared with.
#[derive(Debug)]
pub(super) struct Survey<'a> {
    /// This node's Raft ID.
    pub(super) own: u64,
    /// The id of the cluster before the recovery.
    pub(super) cluster: &'a str,
    /// The id of the recovered cluster.
    pub(super) target: &'a str,
    /// The term and index of this node's last entry.
    pub(super) last: (u64, u64),
    /// The members before the recovery.
    pub(super) before: &'a [ListedMember],
    /// The members listed in the file.
    pub(super) after: &'a [ListedMember],
}

/// A member's metadata, or the error of requesting it.
type ProbeResult = Result<Metadata, String>;

impl Survey<'_> {
    /// Queries all nodes, and decides whether this one may be recovered.
    ///
    /// # Errors
    /// Recovering this node would lose data or could not succeed. The message is for the operator.
    pub(super) async fn execute(&self, client: &Client) -> Result<(), String> {
        let deadline = Instant::now() + SURVEY_DURATION;
        let named = self.others().map(|member| async move {
            (member, request_metadata_until(client, &member.peer.raft_addr, deadline).await)
        });
        let omitted = self.omitted_members().map(|member| async move {
            (member, request_metadata(client, &member.peer.raft_addr, PROBE_TIMEOUT).await)
        });
        let (named, omitted) = tokio::join!(join_all(named), join_all(omitted));
        let verdict = self.check_omitted(&omitted).and_then(|()| self.check_listed(&named));
        if verdict.is_err() {
            sleep_until(deadline).await;
        }
        verdict
    }

    fn others(&self) -> impl Iterator<Item = &ListedMember> {
        self.after.iter().filter(|member| member.raft_id != self.own)
    }

    /// The members whose node ID and address are both missing from the file.
    fn omitted_members(&self) -> impl Iterator<Item = &ListedMember> {
        let ids: BTreeSet<u64> = self.after.iter().map(|member| member.raft_id).collect();
        let addresses: BTreeSet<&str> =
            self.after.iter().map(|member| member.peer.raft_addr.as_str()).collect();
        self.before.iter().filter(move |member| {
            !ids.contains(&member.raft_id) && !addresses.contains(member.peer.raft_addr.as_str())
        })
    }

    /// Fails if a member that is not in the file is the leader of a working cluster.
    fn check_omitted(&self, seen: &[(&ListedMember, ProbeResult)]) -> Result<(), String> {
        for (member, probe) in seen {
            let Ok(metadata) = probe else { continue };
            if metadata.raft_id != member.raft_id {
                continue;
            }
            self.check_no_leader(metadata)?;
            let name = &member.peer.name;
            if metadata.cluster.as_deref() == Some(self.cluster) && metadata.last_log() > self.last
            {
                let (_, index) = metadata.last_log();
                tracing::warn!(
                    component = "store",
                    "recovery: node {name} is running but not in the file, and has entries up to {index} that this \
                     node lacks: they will be lost"
                );
            } else {
                tracing::warn!(
                    component = "store",
                    "recovery: node {name} is running but not in the file: it will no longer be a member"
                );
            }
        }
        Ok(())
    }

    fn check_listed(&self, seen: &[(&ListedMember, ProbeResult)]) -> Result<(), String> {
        let mut behind = Vec::new();
        for (member, probe) in seen {
            let ListedMember { peer, raft_id, .. } = member;
            let (name, address) = (&peer.name, &peer.raft_addr);
            let metadata = match probe {
                Ok(metadata) => metadata,
                Err(reason) => {
                    tracing::warn!(
                        component = "store",
                        "recovery: node {name} is unreachable ({reason}). If its log differs from this node's, it can \
                         rejoin only after its data directory is moved aside"
                    );
                    continue;
                }
            };
            self.check_no_leader(metadata)?;
            if metadata.name != *name || metadata.raft_id != *raft_id {
                return Err(format!(
                    "the file lists node {name} at {address}, but node {} runs there with different or no data: \
                     remove it from the file, and join it as a new node",
                    metadata.name
                ));
            }
            let theirs = metadata.cluster.as_deref();
            if theirs == Some(self.target) {
                continue;
            }
            if theirs != Some(self.cluster) {
                return Err(format!(
                    "node {name} already belongs to another cluster: it was recovered with a different file or log. \
                     Keep both data directories, and follow rqctl runbook two-clusters"
                ));
            }
            let ((term, index), (_, own_index)) = (metadata.last_log(), self.last);
            if metadata.last_log() > self.last {
                return Err(format!(
                    "node {name} holds entries up to {index} (term {term}), this node up to {own_index}: \
                     acknowledged writes would be lost. Recover {name} without this node in the file, and let \
                     this node join it after moving its data directory aside"
                ));
            }
            if metadata.last_log() < self.last {
                behind.push((*member, index));
            }
        }
        self.check_lagging(&behind)
    }

    /// Members whose logs are behind will not be recovered. Fails if the others have no majority without them.
    fn check_lagging(&self, behind: &[(&ListedMember, u64)]) -> Result<(), String> {
        let voters = self.after.iter().filter(|member| member.voter).count();
        let missing = behind.iter().filter(|(member, _)| member.voter).count();
        for (member, index) in behind {
            let (name, (_, own_index)) = (&member.peer.name, self.last);
            let problem = format!(
                "node {name} holds entries up to {index} only, this node up to {own_index}: the two cannot be \
                 recovered together"
            );
            if (voters - missing) * 2 <= voters {
                return Err(format!(
                    "{problem}, and without it the voters in the file have no majority. Leave {name} out of the \
                     file, and let it join after moving its data directory aside"
                ));
            }
            tracing::warn!(
                component = "store",
                "recovery: {problem}. Let {name} join after moving its data directory aside"
            );
        }
        Ok(())
    }

    fn check_no_leader(&self, metadata: &Metadata) -> Result<(), String> {
        if metadata.leads && metadata.cluster.as_deref() == Some(self.cluster) {
            return Err(format!(
                "node {} is the leader of this cluster: the quorum is intact, so no recovery is needed. Remove the \
                 file and start this node again",
                metadata.name
            ));
        }
        Ok(())
    }
}

async fn request_metadata_until(client: &Client, address: &str, deadline: Instant) -> ProbeResult {
    loop {
        let left = deadline.saturating_duration_since(Instant::now());
        let probe = request_metadata(client, address, left.min(PROBE_TIMEOUT)).await;
        if probe.is_ok() || deadline <= Instant::now() + PROBE_INTERVAL {
            return probe;
        }
        sleep(PROBE_INTERVAL).await;
    }
}

async fn request_metadata(client: &Client, address: &str, timeout: Duration) -> ProbeResult {
    client.metadata(address, timeout).await.map_err(|error| error.to_string())
}

/// Handles metadata requests, and rejects all others.
pub(super) struct MetadataHandler {
    pub(super) metadata: Metadata,
    /// The members before and after the recovery.
    pub(super) members: Vec<ListedMember>,
}

impl Handler for MetadataHandler {
    fn identity_probe(&self, address: &str) -> Option<IdentityProbe> {
        let members = self.members.iter().filter(|member| member.peer.raft_addr == address);
        identity_probe(members.map(|member| member.raft_id).collect())
    }

    fn handle(&self, lane: Lane, mut request: Bytes) -> BoxFuture<'static, Bytes> {
        let response =
            if lane == Lane::Bulk || request.is_empty() || request.split_to(1)[0] != SERVICE {
                // Raft is not running yet. The sender treats an empty response as a failure.
                Bytes::new()
            } else {
                let response = match Envelope::decode(request) {
                    Ok(Envelope { operation: RpcRequest::Metadata(()), .. }) => {
                        RpcResponse::Metadata(self.metadata.clone())
                    }
                    _ => Error::NotOpen.into(),
                };
                response.into_bytes()
            };
        Box::pin(std::future::ready(response))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replication::raft::Peer;

    fn member(raft_id: u64, voter: bool) -> ListedMember {
        let name = format!("n{raft_id}");
        let raft_addr = format!("{name}:4002");
        let peer = Peer { name, raft_addr, replica: !voter, ..Peer::default() };
        ListedMember { raft_id, peer, voter }
    }

    fn at(raft_id: u64, cluster: &str, (last_term, last_index): (u64, u64)) -> Metadata {
        let cluster = Some(cluster.to_owned());
        Metadata {
            name: format!("n{raft_id}"),
            raft_id,
            cluster,
            last_term,
            last_index,
            ..Metadata::default()
        }
    }

    /// The decision of node 1, whose last entry is (3, 10), when the file lists three voters and a read replica.
    fn decide(named: Vec<(u64, ProbeResult)>, omitted: Option<Metadata>) -> Result<(), String> {
        let after = [member(1, true), member(2, true), member(3, true), member(4, false)];
        let mut before = after.to_vec();
        before.push(member(5, true));
        let survey = Survey {
            own: 1,
            cluster: "old",
            target: "new",
            last: (3, 10),
            before: &before,
            after: &after,
        };
        let of = |id: u64| before.iter().find(|member| member.raft_id == id).expect("it is listed");
        let omitted: Vec<_> = omitted.into_iter().map(|seen| (of(5), Ok(seen))).collect();
        let named: Vec<_> = named.into_iter().map(|(id, probe)| (of(id), probe)).collect();
        survey.check_omitted(&omitted).and_then(|()| survey.check_listed(&named))
    }

    #[test]
    fn recovery_is_refused_if_it_would_lose_data_or_fail() {
        let seen = |id: u64, cluster: &str, last: (u64, u64)| (id, Ok(at(id, cluster, last)));
        let leads = |id: u64| (id, Ok(Metadata { leads: true, ..at(id, "old", (3, 10)) }));
        let unseen = |id: u64| (id, Err("timed out".to_owned()));
        let cases: Vec<(Vec<(u64, ProbeResult)>, &str)> = vec![
            (vec![seen(2, "old", (3, 10)), seen(3, "new", (9, 99))], ""),
            (vec![unseen(2), unseen(3), unseen(4)], ""),
            (
                vec![seen(2, "old", (3, 11))],
                "node n2 holds entries up to 11 (term 3), this node up to 10",
            ),
            (vec![seen(4, "old", (4, 9))], "node n4 holds entries up to 9 (term 4)"),
            (vec![seen(2, "old", (3, 9)), seen(4, "old", (1, 1))], ""),
            (
                vec![seen(2, "old", (3, 9)), seen(3, "old", (2, 20))],
                "node n2 holds entries up to 9 only",
            ),
            (vec![seen(2, "other", (3, 9))], "node n2 already belongs to another cluster"),
            (
                vec![(2, Ok(at(7, "old", (3, 10))))],
                "the file lists node n2 at n2:4002, but node n7 runs there",
            ),
            (vec![leads(3)], "node n3 is the leader of this cluster"),
        ];
        for (named, expected) in cases {
            let verdict = decide(named.clone(), None).err().unwrap_or_default();
            assert_eq!(expected.is_empty(), verdict.is_empty(), "{named:?}: {verdict}");
            assert!(verdict.starts_with(expected), "{named:?}: {verdict}");
        }
        let living = Metadata { leads: true, ..at(5, "old", (3, 10)) };
        assert!(decide(Vec::new(), Some(living)).is_err_and(|text| text.contains("is the leader")));
        assert_eq!(decide(Vec::new(), Some(at(5, "old", (4, 10)))), Ok(()), "omitted on purpose");
    }
}
