//! The broken links between members, and the majorities that remain without them.
//!
//! A *link* is the path on which one member calls another. Each node checks its own links, and
//! learns about those of the members that it reaches. So the links of a member are known even if its
//! status is unavailable.

use std::{collections::BTreeMap, fmt, time::Duration};

use rq_api::duration::GoDuration;
use rq_text::peer::{PeerErrorKind, PeerFailure};
use serde::{Deserialize, Serialize};

use crate::{Check, Cluster, Member, Problem, Severity, details::Details};

/// How long the other members may take to connect to a member that has started.
const RECONNECT_TIME: Duration = Duration::from_secs(3);

/// The broken links of each member that has reported recently, by its node ID.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Links(pub BTreeMap<String, Vec<BrokenLink>>);

/// A link on which a member's messages do not arrive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokenLink {
    /// The node ID of the member that is called.
    pub to: String,
    /// What the link carries.
    pub traffic: Traffic,
    /// The likely cause.
    pub cause: Cause,
    /// The last error. Only the calling member knows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// What a link carries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Traffic {
    /// Log entries. Every voter checks these links, because it may become the leader.
    Entries,
    /// The requests that a member forwards to the leader.
    Requests,
}

/// The likely cause of a broken link. Nodes send the numbers to each other, so those never change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Cause {
    /// A connection opens, but large messages get no response.
    NoResponse = 1,
    /// The host rejects connections to the port.
    Refused = 2,
    /// A certificate is outside its validity period.
    Expired = 3,
    /// TLS fails for another reason.
    Tls = 4,
    /// The cluster secrets differ.
    Secret = 5,
    /// The host name does not resolve.
    Dns = 6,
    /// The releases of the two nodes cannot share a cluster.
    Version = 7,
    /// No connection can be opened, for any other reason.
    #[serde(other)]
    NoConnection = 0,
}

impl Cause {
    /// The cause of a failure to connect.
    pub fn of(failure: &PeerFailure) -> Self {
        let causes = [
            (PeerErrorKind::Clock, Self::Expired),
            (PeerErrorKind::Tls, Self::Tls),
            (PeerErrorKind::Secret, Self::Secret),
            (PeerErrorKind::Dns, Self::Dns),
            (PeerErrorKind::Version, Self::Version),
            (PeerErrorKind::ConnectionRefused, Self::Refused),
        ];
        let known = causes.into_iter().find(|(kind, _)| failure.is(*kind));
        known.map_or(Self::NoConnection, |(_, cause)| cause)
    }

    /// Decodes the number of a cause, which may come from a later release.
    pub fn from_number(number: u32) -> Self {
        let causes = [
            Self::NoResponse,
            Self::Refused,
            Self::Expired,
            Self::Tls,
            Self::Secret,
            Self::Dns,
            Self::Version,
        ];
        causes.into_iter().find(|cause| *cause as u32 == number).unwrap_or(Self::NoConnection)
    }

    fn advice(self) -> &'static str {
        match self {
            Self::NoResponse => {
                "check the MTU of the path, especially on a VPN: rqctl runbook split-network"
            }
            Self::Refused | Self::NoConnection => {
                "check the firewalls and routes between the two hosts: rqctl runbook split-network"
            }
            Self::Expired => {
                "compare the clocks of the two hosts (date -u). If they are right, renew the \
                 certificate: rqctl runbook certificates"
            }
            Self::Tls => {
                "give all nodes valid certificates and the same TLS flags: rqctl runbook certificates"
            }
            Self::Secret => "give all nodes the same -cluster-secret-file",
            Self::Dns => "correct the DNS record, or the resolver of the calling host",
            Self::Version => "give all nodes the same version: rqctl runbook upgrade",
        }
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::NoResponse => "connections open, but large packets get no response",
            Self::Refused => "new connections are refused",
            Self::Expired => "a certificate has expired, or is not valid yet",
            Self::Tls => "new connections fail in TLS",
            Self::Secret => "new connections fail because of the cluster secret",
            Self::Dns => "the host name does not resolve",
            Self::Version => "the nodes' releases are incompatible",
            Self::NoConnection => "no connection can be opened",
        })
    }
}

/// The name of the traffic, as in JSON.
impl fmt::Display for Traffic {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(formatter)
    }
}

impl BrokenLink {
    /// Describes the link, which begins at the member `from`.
    pub fn describe(&self, from: &str) -> String {
        let Self { to, cause, error, .. } = self;
        let error = error.as_ref().map(|error| format!(" ({error})")).unwrap_or_default();
        format!("the link from node {from} to node {to} is broken: {cause}{error}")
    }
}

impl Links {
    /// Merges the reports of all members. A member's own report is newer than those of the others.
    pub fn of(cluster: &Cluster) -> Self {
        let mut merged = BTreeMap::<String, Vec<BrokenLink>>::new();
        for member in &cluster.members {
            let Some(report) = member.details().and_then(Details::broken_links) else { continue };
            for (from, links) in &report.0 {
                if *from == member.node.id || !merged.contains_key(from) {
                    merged.insert(from.clone(), links.clone());
                }
            }
        }

        // The links to a member that has just started were broken because it was down.
        for member in cluster.members.iter().filter(|member| has_just_started(member)) {
            for links in merged.values_mut() {
                links.retain(|link| link.to != member.node.id);
            }
        }
        Self(merged)
    }

    /// Whether no member reports a broken link.
    pub fn are_all_good(&self) -> bool {
        self.0.values().all(Vec::is_empty)
    }

    /// The link that carries this traffic from one member to another, if it is broken.
    pub fn broken(&self, from: &str, to: &str, traffic: Traffic) -> Option<&BrokenLink> {
        self.0.get(from)?.iter().find(|link| link.to == to && link.traffic == traffic)
    }

    /// Whether the member `from` can send log entries to the member `to`.
    pub fn carries_entries(&self, from: &str, to: &str) -> bool {
        self.broken(from, to, Traffic::Entries).is_none()
    }

    /// Any broken link between two of these members, and the member at which it begins.
    pub fn broken_among<'a>(&self, members: &[&'a str]) -> Option<(&'a str, &BrokenLink)> {
        members.iter().find_map(|from| {
            let mut links = self.0.get(*from)?.iter();
            Some((*from, links.find(|link| members.contains(&link.to.as_str()))?))
        })
    }

    /// How many of these voters can commit entries together: those to which the leader can send
    /// entries, if it is one of them, or else the largest group that could elect another leader.
    pub fn connected_voters(&self, voters: &[&str], leader: Option<&str>) -> usize {
        let group = self.largest_group(voters);
        match leader {
            Some(leader) if voters.contains(&leader) => {
                let reached = voters.iter().filter(|voter| self.carries_entries(leader, voter));
                reached.count().max(group)
            }
            _ => group,
        }
    }

    /// The largest number such that any so many of these voters may fail, and `quorum` others still
    /// reach each other in both directions. Such a group elects a leader whatever its logs hold.
    pub fn tolerated_failures(&self, voters: &[&str], quorum: usize) -> usize {
        let spare = voters.len().saturating_sub(quorum);
        if self.broken_among(voters).is_none() {
            return spare;
        }
        (1..=spare).take_while(|failures| self.survives(voters, *failures, 0, quorum)).count()
    }

    /// Whether a quorum remains after any so many failures of the voters from position `first` on.
    fn survives(&self, voters: &[&str], failures: usize, first: usize, quorum: usize) -> bool {
        if failures == 0 {
            return self.largest_group(voters) >= quorum;
        }
        (first..voters.len()).all(|position| {
            self.survives(&without(voters, voters[position]), failures - 1, position, quorum)
        })
    }

    /// The size of the largest group of these members that has no broken link.
    fn largest_group(&self, members: &[&str]) -> usize {
        let Some((from, link)) = self.broken_among(members) else { return members.len() };
        // The group lacks at least one end of that link.
        let without_caller = self.largest_group(&without(members, from));
        without_caller.max(self.largest_group(&without(members, &link.to)))
    }
}

fn has_just_started(member: &Member) -> bool {
    let Ok(state) = &member.state else { return false };
    state.uptime.parse::<GoDuration>().is_ok_and(|uptime| uptime < GoDuration::from(RECONNECT_TIME))
}

fn without<'a>(members: &[&'a str], absent: &str) -> Vec<&'a str> {
    members.iter().copied().filter(|member| *member != absent).collect()
}

impl Cluster {
    /// Whether the leader cannot send entries to a member. That member is unready and falls behind,
    /// but would work under another leader.
    pub(crate) fn is_cut_off(&self, member: &Member) -> bool {
        self.leader().is_some_and(|leader| {
            !Links::of(self).carries_entries(&leader.node.id, &member.node.id)
        })
    }

    /// Another member that reaches this one, although the queried node does not.
    pub fn witness_of(&self, member: &Member) -> Option<&Member> {
        if member.is_reachable() {
            return None;
        }
        self.members.iter().find(|other| {
            let report = other.details().and_then(Details::broken_links);
            report.is_some_and(|report| report.0.contains_key(&member.node.id))
        })
    }

    /// Whether a member is running, and the broken links to it explain why some cannot reach it.
    pub fn is_behind_broken_link(&self, member: &Member) -> bool {
        let links = Links::of(self);
        let id = &member.node.id;
        links.0.contains_key(id) && links.0.values().flatten().any(|link| link.to == *id)
    }
}

/// Whether no other voter can forward requests to the leader, and those voters could elect another.
fn can_do_without(cluster: &Cluster, links: &Links, leader: &str) -> bool {
    let voters = cluster.members.iter().filter(|member| member.node.is_voter);
    let mut others = voters.filter(|voter| voter.node.id != leader);
    others.all(|voter| links.broken(&voter.node.id, leader, Traffic::Requests).is_some())
        && cluster.votes_while_stopped(leader).spare().is_some()
}

/// Reports each broken link. A member that no other reaches is reported as unreachable instead.
pub(crate) fn problems(cluster: &Cluster) -> Vec<Problem> {
    let links = Links::of(cluster);
    let leader = cluster.leader().map(|leader| &leader.node.id);
    let is_blocked = cluster.votes_for_writes().spare().is_none();

    let mut problems = Vec::new();
    for caller in &cluster.members {
        for callee in &cluster.members {
            let from = &caller.node.id;
            let to = &callee.node.id;
            let entries = links.broken(from, to, Traffic::Entries);
            let requests = links.broken(from, to, Traffic::Requests);
            let Some(link) = entries.or(requests) else { continue };
            if !callee.is_reachable() && !links.0.contains_key(to) {
                continue;
            }

            let mut what = link.describe(from);
            let mut advice = link.cause.advice().to_owned();
            let mut severity = Severity::Warning;
            if leader == Some(from) && is_blocked {
                what.push_str(". The leader cannot send writes to a majority, so no node is ready");
                severity = Severity::Critical;
            } else if leader == Some(from) {
                what.push_str(&format!(". Node {to} receives no writes, and is not ready"));
            } else if leader == Some(to) && requests.is_some() {
                what.push_str(&format!(". Node {from} cannot forward requests, and is not ready"));
                if can_do_without(cluster, &links, to) {
                    let drain = rq_text::command_line(&["rqctl", "node", "drain", to]);
                    advice.push_str(&format!(". Meanwhile, move the leadership: {drain}"));
                }
            }
            problems.push(Problem::new(what, advice).rated(Check::Health, severity));
        }
    }
    problems.sort_by_key(|problem| std::cmp::Reverse(problem.severity));
    problems
}

#[cfg(test)]
mod tests;
