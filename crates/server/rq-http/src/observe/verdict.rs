//! The health verdict in `/status?members`.

use rq_api::status::read;
use rq_health::{Cluster, Impairment, Member, MemberStatus, Problem, Verdict};
use serde_json::Value;

use crate::handlers::nodes::{describe, error_codes};

/// Assesses the health of the cluster. `document` is this node's status, with that of all members under `members`.
pub(super) fn verdict(node_id: &str, contacts: Vec<rq_node::Contact>, document: &Value) -> Verdict {
    let members = contacts.into_iter().map(|contact| {
        let report = &document["members"][&contact.member.id];
        let state = match report.get("status").filter(|_| contact.reached.is_ok()) {
            Some(status) => Ok(MemberStatus::read(read(status.clone()))),
            None => Err(report["error"].as_str().unwrap_or("it has just joined").to_owned()),
        };
        Member { error_codes: error_codes(&contact), node: describe(contact), state }
    });
    let mut cluster = Cluster { members: members.collect() };
    cluster.members.sort_by(|a, b| a.node.id.cmp(&b.node.id));
    let impairments = Impairment::list(&read(document["store"].clone()));
    let waiting = document["awaits_founders"].as_str().map(|founders| {
        let advice = "start the missing nodes. If hosts were replaced, give every voter -join with \
            the present voters, and -bootstrap-expect with their number";
        Problem::new(format!("node {node_id} is {founders}"), advice)
    });
    Verdict::of_outsider(node_id, &impairments)
        .filter(|_| cluster.leader().is_none())
        .unwrap_or_else(|| Verdict::of(&cluster, Vec::from_iter(waiting)))
}
