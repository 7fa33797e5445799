//! The health verdict in `/status?members`.

use std::collections::BTreeMap;

use rq_health::{Cluster, Member, MemberStatus, Problem, Verdict, details::MemberResponse};
use serde_json::Value;

use crate::handlers::nodes::{describe, error_codes};

/// Assesses the health of the cluster. `own` is this node's status.
pub(super) fn verdict(
    node_id: &str,
    contacts: Vec<rq_node::Contact>,
    own: &Value,
    responses: &BTreeMap<String, MemberResponse>,
) -> Verdict {
    let members = contacts.into_iter().map(|contact| {
        let state = match responses.get(&contact.member.id) {
            Some(MemberResponse::Status(status)) if contact.reached.is_ok() => {
                Ok(MemberStatus::read(status))
            }
            Some(MemberResponse::Error(error)) => Err(error.clone()),
            Some(MemberResponse::Status(_)) | None => Err("it has just joined".to_owned()),
        };
        Member { error_codes: error_codes(&contact), node: describe(contact), state }
    });
    let mut cluster = Cluster { members: members.collect() };
    cluster.members.sort_by(|a, b| a.node.id.cmp(&b.node.id));

    let own = MemberStatus::read(own);
    let waiting = own.details.awaits_founders.map(|founders| {
        let advice = "start the missing nodes. If hosts were replaced, give every voter -join with \
            the present voters, and -bootstrap-expect with their number";
        Problem::new(format!("node {node_id} is {founders}"), advice)
    });
    Verdict::of_outsider(node_id, &own.impairments)
        .filter(|_| cluster.leader().is_none())
        .unwrap_or_else(|| Verdict::of(&cluster, Vec::from_iter(waiting)))
}
