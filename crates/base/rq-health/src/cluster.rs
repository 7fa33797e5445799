//! The members of a cluster, and the status that each reports.

use std::time::Duration;

use rq_api::{
    disk::ApplyState,
    nodes::{Contact, Node},
};
use rq_text::peer::{PeerErrorKind, PeerFailure};
use serde_json::{Value, json};

use crate::{MemberStatus, details::Details, links::Links};

/// The members of a cluster.
#[derive(Clone, Debug)]
pub struct Cluster {
    /// The members, sorted by node ID.
    pub members: Vec<Member>,
}

/// A member of the cluster.
#[derive(Clone, Debug)]
pub struct Member {
    /// Its entry in the cluster's list of nodes.
    pub node: Node,
    /// The codes of its contact error; `None` if the list comes from rqlite.
    pub error_codes: Option<Vec<String>>,
    /// The status it reports, or why that is unavailable.
    pub state: Result<MemberStatus, String>,
}

/// What the leader knows about a member whose own status is unavailable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LastContact {
    /// The time since the member last responded to the leader.
    pub age: Duration,
    /// How many entries the leader has applied that the member is not known to have.
    pub lag: u64,
}

/// How many voters there are, and how many are reachable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Votes {
    /// The number of voters.
    pub voters: usize,
    /// The number of reachable voters.
    pub reachable: usize,
}

impl Votes {
    /// The quorum size.
    pub fn needed(self) -> usize {
        self.voters / 2 + 1
    }

    /// Describes how a membership change affects the quorum.
    pub fn change_to(self, after: Self) -> String {
        format!(
            "voters: {} → {}, quorum: {} → {}, reachable: {} → {}",
            self.voters,
            after.voters,
            self.needed(),
            after.needed(),
            self.reachable,
            after.reachable
        )
    }

    /// How many more voters may fail; `None` if the quorum is already lost.
    pub fn spare(self) -> Option<usize> {
        self.reachable.checked_sub(self.needed())
    }
}

impl Cluster {
    /// The leader.
    pub fn leader(&self) -> Option<&Member> {
        self.members.iter().find(|member| member.is_leader())
    }

    /// The details in the status of the leader.
    pub fn leader_details(&self) -> Option<&Details> {
        self.leader()?.details()
    }

    /// Why the leader rejects writes, if it reports that.
    pub fn refusal(&self) -> Option<&str> {
        self.leader()?.state.as_ref().ok()?.refusal()
    }

    /// Counts the voters, optionally excluding one member.
    pub fn votes(&self, without: Option<&str>) -> Votes {
        let voters = || {
            let others =
                self.members.iter().filter(|member| Some(member.node.id.as_str()) != without);
            others.filter(|member| member.node.is_voter)
        };
        Votes {
            voters: voters().count(),
            reachable: voters().filter(|member| self.is_healthy(member)).count(),
        }
    }

    /// Counts the voters as if `name` and all drained members were stopped: they are unreachable,
    /// but still count towards the quorum.
    pub fn votes_while_stopped(&self, name: &str) -> Votes {
        Votes {
            voters: self.votes(None).voters,
            reachable: self.undrained_votes(Some(name)).reachable,
        }
    }

    /// The voters below `-limit-free-space`, if a majority would need one of them while `name` and
    /// all drained members are stopped. The cluster would then refuse writes.
    pub fn full_voters_needed_without(&self, name: &str) -> Vec<&str> {
        let mut full = Vec::new();
        for member in &self.members {
            let id = member.node.id.as_str();
            let remains = member.node.is_voter && id != name && self.drained_until(id).is_none();
            let is_full =
                member.state.as_ref().is_ok_and(|state| state.disk.apply == ApplyState::BelowLimit);
            if remains && is_full && self.is_healthy(member) {
                full.push(id);
            }
        }
        if self.votes_while_stopped(name).spare() >= Some(full.len()) { Vec::new() } else { full }
    }

    /// Counts the voters that can commit a write now. A node that is not ready still stores entries.
    pub fn votes_for_writes(&self) -> Votes {
        let stores = |member: &&Member| {
            member.state.as_ref().map_or(true, |state| {
                let refuses_snapshots = state.details.snapshot_error().is_some();
                state.stores() && !(refuses_snapshots && self.is_lagging(member))
            })
        };
        let voters = self
            .members
            .iter()
            .filter(|member| member.node.is_voter && self.is_reached_by_leader(member));
        Votes { voters: self.votes(None).voters, reachable: voters.filter(stores).count() }
    }

    /// Whether the leader can send entries to a member, even if the queried node cannot reach it.
    fn is_reached_by_leader(&self, member: &Member) -> bool {
        (member.is_reachable() || self.is_behind_broken_link(member)) && !self.is_cut_off(member)
    }

    /// The node IDs of the healthy voters that are not drained, optionally excluding one member.
    pub fn available_voters(&self, without: Option<&str>) -> Vec<&str> {
        let available = self.members.iter().filter(|member| {
            member.node.is_voter
                && Some(member.node.id.as_str()) != without
                && self.is_healthy(member)
                && self.drained_until(&member.node.id).is_none()
        });
        available.map(|member| member.node.id.as_str()).collect()
    }

    /// How many more voters may fail, whichever they are.
    pub fn tolerated_failures(&self) -> usize {
        Links::of(self).tolerated_failures(&self.available_voters(None), self.votes(None).needed())
    }

    /// Whether a voter is reachable and healthy. Readiness and lag are ignored if no leader can send
    /// entries to it.
    pub(crate) fn is_healthy(&self, member: &Member) -> bool {
        let is_served = self.leader().is_some() && !self.is_cut_off(member);
        let is_fit = member.state.as_ref().map_or(true, |state| {
            // A node that cannot apply entries cannot become the leader, and its log fills its disk.
            state.disk.apply.obstacle().is_none()
                && !state.is_blank
                && (state.is_operational || !is_served)
        });
        member.is_reachable() && is_fit && !(is_served && self.is_lagging(member))
    }

    /// Whether a voter still lacks an entry that the leader reports as overdue.
    pub(crate) fn is_lagging(&self, member: &Member) -> bool {
        let catch_up = self.leader_details().and_then(|details| details.catch_up.as_ref());
        let overdue = catch_up.and_then(|it| it.lagging_voters.get(&member.node.id).copied());
        member.state.as_ref().is_ok_and(|state| Some(state.applied_index) < overdue)
    }

    /// A member's replication lag in log entries, if both it and the leader reported their applied index.
    pub fn lag(&self, member: &Member) -> Option<u64> {
        let leader = self.leader()?.state.as_ref().ok()?;
        let member = member.state.as_ref().ok()?;
        Some(leader.applied_index.saturating_sub(member.applied_index))
    }

    /// The leader's last contact with a member whose own status is unavailable. `None` if there was
    /// none since the election, or if the leader is rqlite.
    pub fn last_contact(&self, member: &Member) -> Option<LastContact> {
        if member.state.is_ok() {
            return None;
        }
        let leader = self.leader()?.state.as_ref().ok()?;
        let follower = leader.details.catch_up.as_ref()?.followers.get(&member.node.id)?;
        Some(LastContact {
            age: Duration::try_from_secs_f64(follower.last_contact).ok()?,
            lag: leader.applied_index.saturating_sub(follower.matched_index),
        })
    }

    /// The voters without `-auto-backup`, if other voters have it.
    pub fn without_backups(&self) -> Vec<&str> {
        let voters = self.members.iter().filter(|member| member.node.is_voter);
        let states = voters.filter_map(|member| Some((member, member.state.as_ref().ok()?)));
        let (with, without): (Vec<_>, Vec<_>) = states.partition(|(_, state)| state.makes_backups);
        let ids = without.into_iter().map(|(member, _)| member.node.id.as_str());
        if with.is_empty() { Vec::new() } else { ids.collect() }
    }
}

impl Member {
    /// The details in its status, if that is available.
    pub fn details(&self) -> Option<&Details> {
        Some(&self.state.as_ref().ok()?.details)
    }

    /// Whether it is the leader.
    pub fn is_leader(&self) -> bool {
        matches!(self.node.contact, Contact::Reached { is_leader: true, .. })
    }

    /// Whether the rest of the cluster can reach it.
    pub fn is_reachable(&self) -> bool {
        matches!(self.node.contact, Contact::Reached { .. })
    }

    /// Its role, as it appears in JSON output.
    pub fn role(&self) -> &'static str {
        match (&self.node.contact, self.node.is_voter) {
            (Contact::Reached { is_leader: true, .. }, _) => "leader",
            (Contact::Reached { .. }, true) => "follower",
            (Contact::Reached { .. }, false) => "replica",
            (Contact::Failed { .. }, _) => "silent",
        }
    }

    /// Its role, as it appears in tables and messages.
    pub fn role_label(&self) -> &'static str {
        if self.is_reachable() { self.role() } else { "unreachable" }
    }

    /// The URL of its HTTP API; empty if it is unreachable.
    pub fn api_url(&self) -> &str {
        match &self.node.contact {
            Contact::Reached { api_url, .. } => api_url,
            Contact::Failed { .. } => "",
        }
    }

    /// Whether it belongs to another cluster, after a recovery or a fresh start on its own.
    pub fn is_in_other_cluster(&self) -> bool {
        self.has_contact_error(PeerErrorKind::OtherCluster)
    }

    /// Whether the cluster cannot reach the member because of this kind of error.
    pub(crate) fn has_contact_error(&self, kind: PeerErrorKind) -> bool {
        let Contact::Failed { error } = &self.node.contact else { return false };
        PeerFailure::received(error.clone(), self.error_codes.as_deref()).is(kind)
    }

    /// Its details as JSON.
    pub fn data(&self, cluster: &Cluster) -> Value {
        let mut data = json!({
            "id": self.node.id,
            "role": self.role(),
            "voter": self.node.is_voter,
            "reachable": self.is_reachable(),
            "drained_until": cluster.drained_until(&self.node.id),
            "api_addr": self.api_url(),
            "raft_addr": self.node.address,
            "error": match &self.node.contact {
                Contact::Reached { .. } => None,
                Contact::Failed { error } => Some(error),
            },
        });
        if let Ok(state) = &self.state {
            data["version"] = json!(state.version);
            data["uptime"] = json!(state.uptime);
            data["term"] = json!(state.term);
            data["applied_index"] = json!(state.applied_index);
            data["behind"] = json!(cluster.lag(self));
            data["database_bytes"] = json!(state.database_bytes);
            data["free_page_bytes"] = json!(state.free_page_bytes());
            data["free_bytes"] = json!(state.free_bytes);
            data["last_backup_at"] = json!(state.backup_at.map(|at| at.to_string()));
            data["last_verified_at"] = json!(state.verified_at.map(|at| at.to_string()));
            data["troubles"] =
                state.impairments.iter().map(|impairment| impairment.message.as_str()).collect();
            data["warnings"] = state.warnings.iter().map(|warning| json!(warning.text)).collect();
        }
        if let Some(contact) = cluster.last_contact(self) {
            data["last_contact"] = json!(contact.age.as_secs_f64());
            data["behind"] = json!(contact.lag);
        }
        data
    }
}
