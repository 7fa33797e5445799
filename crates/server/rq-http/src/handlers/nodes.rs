//! `/nodes`: lists the members of the cluster, and whether each can be reached.

use std::time::Duration;

use rq_api::nodes::{Condition, Contact, Node};
use rq_node::{Error, MemberReport};

use crate::server::{error, respond::Reply, service::HttpCall};

/// Handles `/nodes`: lists the members.
pub(crate) async fn nodes(call: &HttpCall<'_>) -> Reply {
    let contacts = match call.service.node() {
        Ok(node) => node.contact_members(call.timeout(), call.retries()).await,
        Err(error) => Err(error),
    };
    let contacts = match contacts {
        Ok(contacts) => contacts,
        Err(error) => return error::text_reply(call, &error, "store nodes: "),
    };
    let codes = contacts
        .iter()
        .filter_map(|contact| Some((contact.member.id.clone(), error_codes(contact)?)))
        .collect();
    let nodes: Vec<_> = contacts
        .into_iter()
        .filter(|contact| contact.member.voter || call.params.nonvoters)
        .map(|contact| {
            let reached = contact.reached.as_ref().ok().filter(|_| call.params.raft_index);
            let condition = reached.map(|reached| Condition {
                commit_index: reached.commit_index,
                free_bytes: reached.free_bytes,
            });
            (describe(contact), condition)
        })
        .collect();
    let latencies =
        call.service.node().map(crate::observe::latency::report).unwrap_or_default().members;
    let (version, pretty) = (call.params.nodes_version, call.params.pretty);
    let mut reply = Reply::json(rq_api::nodes::encode(&nodes, &latencies, &codes, version, pretty));
    // This header also tells a client that this node can relay requests to the members.
    let cluster = call.service.slot.get().and_then(|node| node.cluster_id()?.parse().ok());
    if let Some(cluster) = cluster {
        reply.overrides.get_or_insert_default().insert(rq_api::headers::CLUSTER, cluster);
    }
    reply
}

/// The leader, as `GET /leader` shows it.
pub(crate) async fn leader(call: &HttpCall<'_>) -> Result<Vec<u8>, Error> {
    let node = call.service.node().map_err(|_not_open| Error::LeaderNotFound)?;
    let contact = node.contact_leader(call.timeout(), call.retries()).await?;
    Ok(rq_api::nodes::encode_leader(&describe(contact), call.params.pretty))
}

/// The codes of the error of an unreachable member.
pub(crate) fn error_codes(contact: &rq_node::Contact) -> Option<Vec<String>> {
    Some(contact.reached.as_ref().err()?.codes())
}

pub(crate) fn describe(contact: rq_node::Contact) -> Node {
    let rq_node::Contact { member, leads, reached, differing } = contact;
    let contact = match reached {
        Ok(MemberReport { api_url, version, elapsed, .. }) => Contact::Reached {
            api_url,
            version,
            is_leader: leads,
            // Some clients insist on a time, and a time of zero would be left out.
            elapsed: elapsed.max(Duration::from_nanos(1)),
        },
        Err(error) => Contact::Failed { error: error.text },
    };
    let warning = differing.unwrap_or_default();
    Node { id: member.id, address: member.raft_addr, is_voter: member.voter, contact, warning }
}
