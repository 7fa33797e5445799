//! `DELETE /remove`: removes a member from the cluster, through the leader.

use std::time::Duration;

use http::StatusCode;
use rq_api::bodies::MemberId;
use rq_node::{Error, Node};
use serde_json::{Map, Value};

use crate::server::{
    error,
    respond::{Reply, ServedBy},
    service::HttpCall,
};

/// How long a voter may take to respond before it counts as unreachable.
const CONTACT_TIMEOUT: Duration = Duration::from_secs(2);

/// `/remove`. Removing an unknown node ID succeeds.
pub(crate) async fn remove(call: &mut HttpCall<'_>) -> Reply {
    let body = match call.read_control_body().await {
        Ok(body) => body,
        Err(refusal) => return refusal,
    };
    let Some(name) = name(&body) else { return error::bad_request_without_body() };
    let service = call.service;
    let node = match service.node() {
        Ok(node) => node,
        Err(refusal) => return error::membership_reply(call, &refusal),
    };
    let mut parameters = call.head.uri.query().unwrap_or_default().split('&');
    if !parameters.any(|it| matches!(it, "force" | "force=" | "force=true" | "force=1"))
        && let Err(refusal) = check_quorum_without(node, &name).await
    {
        return error::membership_reply(call, &refusal);
    }
    match node.remove(&name, &call.route()).await {
        Ok(by) => {
            if by.is_some() {
                service.metrics.remote_removals.increment();
            }
            Reply::empty(StatusCode::OK).served(ServedBy::from(by))
        }
        Err(refusal) => error::membership_reply(call, &refusal),
    }
}

/// Rejects a removal after which the reachable voters are not a quorum. The check runs on the node that receives the
/// request.
async fn check_quorum_without(node: &Node, name: &str) -> Result<(), Error> {
    if !node.members().iter().any(|member| member.id == name && member.voter) {
        return Ok(());
    }
    let contacts = node.contact_members(CONTACT_TIMEOUT, 0).await?;
    let remaining = contacts.iter().filter(|it| it.member.voter && it.member.id != name);
    let voters = remaining.clone().count();
    let reachable = remaining.filter(|it| it.reached.is_ok()).count();
    // Removing the last voter is rejected later, with its own error.
    if voters == 0 || reachable > voters / 2 {
        return Ok(());
    }
    if !contacts.iter().any(|it| it.leads && it.reached.is_ok()) {
        return Err(Error::LeaderNotFound);
    }
    Err(Error::Membership(format!(
        "node {name} is needed for the quorum: only {reachable} of the other {voters} voters can be reached. Start or remove \
         the unreachable voters first; /remove?force overrides this"
    )))
}

/// The node ID from a JSON object whose only key is `id`.
pub(crate) fn name(body: &[u8]) -> Option<String> {
    let json = rq_text::without_mark(body);
    let object: Map<String, Value> = serde_json::from_slice(json).ok()?;
    let object = (object.len() == 1).then_some(object)?;
    serde_json::from_value(object.into()).ok().map(|MemberId { id }| id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_body_is_an_object_with_one_id() {
        assert_eq!(name(br#"{"id":"2"}"#).as_deref(), Some("2"));
        assert_eq!(name("\u{feff}{\"id\":\"2\"}".as_bytes()).as_deref(), Some("2"));
        for bad in [
            "",
            "x",
            "[]",
            "{}",
            r#"{"id":2}"#,
            r#"{"id":null}"#,
            r#"{"id":"1","x":1}"#,
            r#"{"ID":"1"}"#,
        ] {
            assert_eq!(name(bad.as_bytes()), None, "{bad}");
        }
    }
}
