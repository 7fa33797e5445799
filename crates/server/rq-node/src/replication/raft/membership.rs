//! Encodes and decodes the cluster's membership, for the log and for the metadata file that accompanies the database.

use std::collections::{BTreeMap, BTreeSet};

use openraft::{Membership, StoredMembership};
use prost::Message as _;
use rq_sqlite::EntryId;

use super::{Drain, LogId, Peer, TypeConfig, entry_id, log_id};
use crate::base::compatibility::PREVIOUS_RULES;

/// A membership in openraft's form.
pub(crate) type ClusterMembership = Membership<u64, Peer>;
/// A membership and the entry it came from.
pub(crate) type Stored = openraft::type_config::alias::StoredMembershipOf<TypeConfig>;

/// One member of a stored membership.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ListedMember {
    /// The member's Raft id.
    pub(crate) raft_id: u64,
    /// The member's node ID and addresses.
    pub(crate) peer: Peer,
    /// Whether the member is a voter; in joint consensus, whether it is one in the new configuration.
    pub(crate) voter: bool,
}

/// Decodes the members of a membership, sorted by Raft id.
///
/// # Errors
/// The bytes are not a valid membership.
pub(crate) fn list(bytes: &[u8]) -> Result<Vec<ListedMember>, String> {
    let membership = decode(bytes)?;
    let voters = membership.get_joint_config().last();
    let members = membership.nodes().map(|(id, peer)| ListedMember {
        raft_id: *id,
        peer: peer.clone(),
        voter: voters.is_some_and(|voters| voters.contains(id)),
    });
    Ok(members.collect())
}

/// Encodes a membership of these members, with no change in progress.
///
/// # Errors
/// The members do not form a valid configuration.
pub(crate) fn encode_list(members: &[ListedMember]) -> Result<Vec<u8>, String> {
    let voters = members.iter().filter(|member| member.voter).map(|member| member.raft_id);
    let nodes: BTreeMap<u64, Peer> =
        members.iter().map(|member| (member.raft_id, member.peer.clone())).collect();
    let membership = Membership::new(vec![voters.collect()], nodes);
    membership.map(|membership| encode(&membership)).map_err(|error| error.to_string())
}

/// Encodes a membership.
pub(crate) fn encode(membership: &ClusterMembership) -> Vec<u8> {
    let voters = membership
        .get_joint_config()
        .iter()
        .map(|config| ConfigMessage { voters: config.iter().copied().collect() })
        .collect();
    let nodes = membership
        .nodes()
        .map(|(id, peer)| NodeMessage {
            id: *id,
            name: peer.name.clone(),
            raft_addr: peer.raft_addr.clone(),
            api_url: peer.api_url.clone(),
            replica: peer.replica,
            rules: peer.rules,
            sqlite: peer.sqlite,
            drain: peer.drain,
        })
        .collect();
    MembershipMessage { configs: voters, nodes }.encode_to_vec()
}

/// Decodes a membership.
///
/// # Errors
/// The bytes are not a valid membership.
pub(crate) fn decode(bytes: &[u8]) -> Result<ClusterMembership, String> {
    let message = MembershipMessage::decode(bytes).map_err(|error| error.to_string())?;
    let configs: Vec<BTreeSet<u64>> =
        message.configs.into_iter().map(|config| config.voters.into_iter().collect()).collect();
    let nodes: BTreeMap<u64, Peer> = message
        .nodes
        .into_iter()
        .map(|node| {
            let NodeMessage { id, name, raft_addr, api_url, replica, rules, sqlite, drain } = node;
            (id, Peer { name, raft_addr, api_url, replica, rules, sqlite, drain })
        })
        .collect();
    Membership::new(configs, nodes).map_err(|error| error.to_string())
}

/// Decodes the membership stored with the database; an empty one if there is none.
///
/// # Errors
/// The bytes are not a valid membership.
pub(crate) fn stored(record: Option<&(EntryId, Vec<u8>)>) -> Result<Stored, String> {
    match record {
        None => Ok(StoredMembership::default()),
        Some((id, bytes)) => Ok(StoredMembership::new(Some(log_id(*id)), decode(bytes)?)),
    }
}

/// The apply rules of the next entry: the newest that all members support.
///
/// A member that is recorded with rules older than those of the previous release does not count.
/// It receives no entry until it has been upgraded (`base/compatibility.rs`).
pub(crate) fn rules(membership: &ClusterMembership) -> u32 {
    let least = membership.nodes().map(|(_, peer)| peer.rules).min();
    least.unwrap_or_default().max(PREVIOUS_RULES)
}

/// The entry a membership came from.
pub(crate) fn origin(stored: &Stored) -> Option<EntryId> {
    stored.log_id().as_ref().map(|id: &LogId| entry_id(id))
}

#[derive(Clone, PartialEq, prost::Message)]
struct MembershipMessage {
    #[prost(message, repeated, tag = "1")]
    configs: Vec<ConfigMessage>,
    #[prost(message, repeated, tag = "2")]
    nodes: Vec<NodeMessage>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct ConfigMessage {
    #[prost(uint64, repeated, tag = "1")]
    voters: Vec<u64>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct NodeMessage {
    #[prost(uint64, tag = "1")]
    id: u64,
    #[prost(string, tag = "2")]
    name: String,
    #[prost(string, tag = "3")]
    raft_addr: String,
    #[prost(string, tag = "4")]
    api_url: String,
    #[prost(bool, tag = "5")]
    replica: bool,
    #[prost(uint32, tag = "6")]
    rules: u32,
    #[prost(uint32, tag = "7")]
    sqlite: u32,
    #[prost(message, optional, tag = "8")]
    drain: Option<Drain>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_decoded_membership_equals_the_encoded_one_and_garbage_is_refused() {
        let peer = |name: &str| Peer { name: name.to_owned(), ..Peer::default() };
        let nodes = BTreeMap::from([(1, peer("a")), (2, peer("b")), (3, peer("c"))]);
        let configs = vec![BTreeSet::from([1]), BTreeSet::from([1, 2])];
        let membership = Membership::new(configs, nodes).expect("each voter has a node");
        assert_eq!(decode(&encode(&membership)), Ok(membership.clone()));
        assert!(decode(b"\xff\xff\xff").is_err());
        let members = list(&encode(&membership)).expect("it is one");
        assert_eq!(
            members.iter().map(|member| member.voter).collect::<Vec<_>>(),
            [true, true, false]
        );
        let uniform = decode(&encode_list(&members).expect("they can be"));
        let uniform = uniform.expect("it is one");
        assert_eq!(uniform.get_joint_config(), &vec![BTreeSet::from([1, 2])]);
        assert_eq!(uniform.nodes().count(), 3);
    }
}
