//! Contacts the other members: whether each responds, how fast, and what it reports about itself.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use futures_util::future::join_all;
use rq_health::links::{Links, Traffic};
use rq_text::peer::{PeerError, PeerErrorKind, PeerFailure};

use crate::{
    Error, Latency, LatencyWarning, Member, Node, Route,
    api::node::Inner,
    control::cluster::settings::difference,
    replication::rpc::{client::is_from_a_node, message::Metadata},
};

/// The result of contacting a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contact {
    /// The member's entry in the membership.
    pub member: Member,
    /// Whether this node believes the member to be the leader.
    pub leads: bool,
    /// The member's response, or why there is none.
    pub reached: Result<MemberReport, PeerFailure>,
    /// How the member's settings differ from the leader's, if the difference changes what SQL does.
    pub differing: Option<String>,
}

/// What a member reported about itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberReport {
    /// The URL of the member's HTTP API.
    pub api_url: String,
    /// The version of the HTTP API that the member implements.
    pub version: String,
    /// The last entry that the member knows to be committed.
    pub commit_index: u64,
    /// Free bytes on the member's data disk, if known.
    pub free_bytes: Option<u64>,
    /// Whether the member waits for its new cluster to restore a backup.
    pub lacks_initial_database: bool,
    /// The member's response time.
    pub elapsed: Duration,
}

impl Node {
    /// The IDs of the clusters from which this node's cluster was recovered.
    pub fn recovered_from(&self) -> Vec<String> {
        self.inner.serving.hosting.recovered_from()
    }

    /// When this node was told that it was removed from its cluster, in milliseconds since 1970.
    pub fn removed_at_ms(&self) -> Option<i64> {
        self.inner().state.progress.removed_at_ms()
    }

    /// Whether another node responds at this internode address.
    #[crate::boxed]
    pub async fn is_reachable(&self, address: &str, timeout: Duration) -> bool {
        match self.inner().replication.client.metadata(address, timeout).await {
            Ok(_) => true,
            Err(error) => is_from_a_node(&error),
        }
    }

    /// Whether a member of a cluster responds at this internode address, or a node that is still starting and may be
    /// one.
    #[crate::boxed]
    pub async fn is_cluster_at(&self, address: &str, timeout: Duration) -> bool {
        match self.inner().replication.client.metadata(address, timeout).await {
            Ok(metadata) => metadata.cluster.is_some(),
            Err(error) => is_from_a_node(&error),
        }
    }

    /// Whether this empty node has met a member with data, and so waits for that member's cluster.
    pub fn knows_of_survivor(&self) -> bool {
        self.inner().control.membership.bootstrap_objection().is_some()
    }

    /// Describes the nodes for which this node waits before it forms a cluster, if it does.
    pub fn awaited_founders(&self) -> Option<String> {
        self.inner().control.membership.candidates.shortfall().filter(|_| self.members().is_empty())
    }

    /// Every member, sorted by id, as this node knows them.
    pub fn members(&self) -> Vec<Member> {
        self.inner().replication.consensus.view().members
    }

    /// The round-trip time and clock skew of each other member that this node has measured, sorted by node ID.
    pub fn latencies(&self) -> Vec<(String, Latency)> {
        self.inner().control.probes.latencies(1)
    }

    /// Warnings about a round-trip time that is too large for the Raft timeouts, and about clock skew.
    pub fn latency_warnings(&self) -> Vec<LatencyWarning> {
        self.inner().control.probes.latency_warnings()
    }

    /// The broken links of this node, and of the members that it reaches.
    pub fn broken_links(&self) -> Links {
        self.inner().replication.consensus.links.of_cluster()
    }

    /// The node ID and the traffic of each link that this node probes, and whether it is broken.
    pub fn link_states(&self) -> Vec<(String, Traffic, bool)> {
        self.inner().replication.consensus.links.states()
    }

    /// How long ago this node last heard from a leader or was the leader itself; `None` for never.
    pub fn last_contact(&self) -> Option<Duration> {
        let inner = self.inner();
        if inner.replication.consensus.leads() {
            return Some(Duration::ZERO);
        }
        // A leader that lost its quorum counts as in contact until that moment.
        let contacts = [
            inner.state.progress.time_since_leader_contact(),
            inner.replication.consensus.since_quorum_ack(),
        ];
        contacts.into_iter().flatten().min()
    }

    /// Waits until a leader is known; forever on a node that has stopped.
    #[crate::boxed]
    pub async fn leader_known(&self) {
        self.inner().control.membership.leader_known().await;
    }

    /// Waits for a leader as a write does: for as long as an election takes, but at most for `timeout`. Returns whether
    /// there is one.
    #[crate::boxed]
    pub async fn finds_leader(&self, timeout: Duration) -> bool {
        let router = &self.inner().replication.router;
        let route = Route { credentials: None, forward: true, timeout, retries: 0 };
        router.find_leader(&mut router.attempt(&route)).await.is_ok()
    }

    /// Waits until this node is the leader, or Raft has stopped. Returns whether it is the leader.
    #[crate::boxed]
    pub async fn until_leader(&self) -> bool {
        let mut changes = self.inner().replication.consensus.changes();
        while !self.is_leader() {
            if !changes.next_throttled().await {
                return false;
            }
        }
        true
    }

    /// Contacts all members at once. Takes at most `timeout`, and as long again for each retry, however many are
    /// unreachable.
    ///
    /// # Errors
    /// The node is stopping.
    #[crate::boxed]
    pub async fn contact_members(
        &self,
        timeout: Duration,
        retries: u32,
    ) -> Result<Vec<Contact>, Error> {
        let inner = self.open_inner()?;
        let view = inner.replication.consensus.view();
        let contacts =
            view.members.into_iter().map(|member| inner.contact(member, timeout, retries));
        let mut contacts = join_all(contacts).await;
        inner.omit_removed(&mut contacts, view.membership_index);
        let leader = contacts.iter().find(|(contact, _)| contact.leads);
        let leader = leader.and_then(|(_, metadata)| metadata.clone()).unwrap_or_default();
        let compared = contacts.into_iter().map(|(mut contact, metadata)| {
            let both = metadata.and_then(|metadata| metadata.settings).zip(leader.settings);
            contact.differing =
                both.and_then(|(own, leader)| difference(&own.into(), &leader.into()));
            if let (Err(error), Some(refusal)) =
                (&mut contact.reached, leader.refusal(&contact.member.id))
                && !error.is(PeerErrorKind::OtherNode)
                && !error.is(PeerErrorKind::OtherCluster)
            {
                error.add_earlier_refusal(&refusal);
            }
            contact
        });
        Ok(compared.collect())
    }

    /// Contacts the leader.
    ///
    /// # Errors
    /// No leader is known, or the node is stopping.
    #[crate::boxed]
    pub async fn contact_leader(&self, timeout: Duration, retries: u32) -> Result<Contact, Error> {
        let inner = self.open_inner()?;
        let leader = inner.replication.consensus.leader().ok_or(Error::LeaderNotFound)?;
        Ok(inner.contact(leader, timeout, retries).await.0)
    }
}

impl Inner {
    /// Why members were last refused, by node ID.
    pub(super) fn refusals(&self) -> BTreeMap<String, PeerFailure> {
        let consensus = &self.replication.consensus;
        let members = consensus.members().into_iter();
        members
            .filter_map(|member| Some((member.peer.name, consensus.refusals.of(member.raft_id)?)))
            .collect()
    }

    /// Omits the members that a contacted node knows to have been removed after `known_index`. The
    /// log does not tell a removed node of its removal, so that node also forgets its leader here.
    fn omit_removed(&self, contacts: &mut Vec<(Contact, Option<Metadata>)>, known_index: u64) {
        let reports = contacts.iter().filter_map(|(_, report)| report.as_ref());
        let newest = reports.max_by_key(|report| (report.membership_index, report.leads));
        let Some(newest) = newest.filter(|report| report.membership_index > known_index).cloned()
        else {
            return;
        };
        let consensus = &self.replication.consensus;
        let mut removed = consensus.members();
        // Members that this node has learned of meanwhile are unknown to the report, not removed.
        if consensus.view().membership_index > newest.membership_index {
            return;
        }
        removed.retain(|member| !newest.member_ids.contains(&member.raft_id));
        contacts.retain(|(contact, _)| {
            removed.iter().all(|member| member.peer.name != contact.member.id)
        });
        if removed.iter().any(|member| member.raft_id == self.base.identity.raft_id) {
            for (contact, _) in contacts {
                contact.leads = false;
            }
            if newest.leads {
                self.control.membership.record_removed();
            }
        }
    }

    /// Contacts a member; also returns its whole response.
    pub(super) async fn contact(
        &self,
        member: Member,
        timeout: Duration,
        retries: u32,
    ) -> (Contact, Option<Metadata>) {
        let leads =
            self.replication.consensus.leader().is_some_and(|leader| leader.id == member.id);
        let began = Instant::now();
        if member.id == self.base.identity.name {
            let own = self.metadata();
            let reached = MemberReport {
                api_url: own.api_url.clone(),
                version: own.version.clone(),
                commit_index: own.commit_index,
                free_bytes: own.free_bytes,
                lacks_initial_database: own.lacks_initial_database,
                elapsed: began.elapsed(),
            };
            return (Contact { member, leads, reached: Ok(reached), differing: None }, Some(own));
        }
        let (mut reached, mut response) = (Err(PeerFailure::default()), None);
        let prober = self.control.probes.prober();
        let address = &member.raft_addr;
        for _ in 0..=retries {
            let began = Instant::now();
            reached = match prober.probe(&member.id, address, timeout).await {
                Ok(metadata) if metadata.name != member.id => {
                    Err(PeerError::OtherNode { address, name: &metadata.name }.into())
                }
                // The peer has founded its own cluster, or was recovered without this node.
                Ok(Metadata { cluster: Some(theirs), recovered_from, .. })
                    if !self.base.identity.is(&theirs) =>
                {
                    let cluster = &theirs;
                    let error =
                        if recovered_from.iter().any(|earlier| self.base.identity.is(earlier)) {
                            PeerError::Successor { address, cluster }
                        } else if self.serving.hosting.recovered_from().contains(cluster) {
                            PeerError::Predecessor { address, cluster }
                        } else {
                            PeerError::OtherCluster { address, cluster }
                        };
                    Err(error.into())
                }
                Ok(metadata) => {
                    response = Some(metadata.clone());
                    Ok(MemberReport {
                        api_url: metadata.api_url,
                        version: metadata.version,
                        commit_index: metadata.commit_index,
                        free_bytes: metadata.free_bytes,
                        lacks_initial_database: metadata.lacks_initial_database,
                        elapsed: began.elapsed(),
                    })
                }
                Err(Error::Unreachable(failure)) => Err(failure),
                Err(error @ Error::NotOpen) => {
                    Err(PeerFailure::new(error.to_string(), &[PeerErrorKind::NotOpen]))
                }
                Err(error) => Err(error.to_string().into()),
            };
            if reached.is_ok() {
                break;
            }
        }
        (Contact { member, leads, reached, differing: None }, response)
    }
}
