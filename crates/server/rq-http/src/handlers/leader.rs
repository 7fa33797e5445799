//! `/leader`: reports the leader, and transfers leadership.

use http::{Method, StatusCode};
use rq_api::rqlite_messages::NODE_NOT_FOUND;
use rq_node::{Error, Node, Route};
use serde_json::Value;

use crate::{
    handlers::nodes,
    server::{
        error,
        respond::{Reply, ServedBy},
        routes::JSON,
        service::HttpCall,
    },
};

/// Handles `/leader`: reports the leader, or transfers leadership.
pub(crate) async fn leader(call: &mut HttpCall<'_>) -> Reply {
    if call.head.method == Method::GET {
        return match nodes::leader(call).await {
            Ok(body) => Reply::json(body),
            Err(error) => error::membership_reply(call, &error),
        };
    }
    match transfer(call).await {
        Ok(by) => Reply { content_type: Some(JSON), ..Reply::empty(StatusCode::OK).served(by) },
        Err(reply) => reply,
    }
}

/// Transfers leadership. Without `wait` the transfer is only started, here or on the leader, and only a wrong target is
/// an error.
async fn transfer(call: &mut HttpCall<'_>) -> Result<ServedBy, Reply> {
    let target = target(call).await?;
    let service = call.service;
    let node = service.node().map_err(|error| error::membership_reply(call, &error))?;
    if let Some(target) = &target {
        check_target(node, target).map_err(|error| error::member_reply(call, &error, target))?;
    }
    let route = call.route();
    if call.params.wait {
        let by = node.step_down(target.as_deref(), &route).await;
        let by = by.map_err(|error| error::membership_reply(call, &error))?;
        if by.is_some() {
            service.metrics.remote_step_downs.increment();
        }
        return Ok(ServedBy::from(by));
    }
    let Some(leader) = node.leader() else {
        return Err(error::membership_reply(call, &Error::LeaderNotFound));
    };
    let is_here = leader.id == node.id();
    if !is_here && !route.forward {
        return Err(error::membership_reply(call, &Error::NotLeader { leader: Some(leader) }));
    }
    tokio::spawn(begin(node.clone(), target, route));
    Ok(if is_here { ServedBy::ThisNode } else { ServedBy::Leader(leader.raft_addr) })
}

/// Transfers leadership in the background.
async fn begin(node: Node, target: Option<String>, route: Route) {
    if let Err(error) = node.step_down(target.as_deref(), &route).await {
        tracing::warn!(component = "http", "leadership transfer failed: {error}");
    }
}

/// Rejects an impossible target before the transfer starts.
fn check_target(node: &Node, target: &str) -> Result<(), Error> {
    let members = node.members();
    let leader = node.leader().ok_or(Error::LeaderNotFound)?;
    let reason = if target == leader.id {
        "cannot step down to the current Leader"
    } else if !members.iter().any(|member| member.id == target) {
        NODE_NOT_FOUND
    } else {
        return Ok(());
    };
    Err(Error::Membership(reason.to_owned()))
}

/// Reads the target node from the body, whatever its content type: `curl -d` declares a form.
async fn target(call: &mut HttpCall<'_>) -> Result<Option<String>, Reply> {
    let body = call.read_control_body().await?;
    if body.is_empty() {
        return Ok(None);
    }

    let value: Value = serde_json::from_slice(rq_text::without_mark(&body))
        .map_err(|problem| error::bad_request(&format!("invalid JSON: {problem}")))?;
    let named = match value.get("id") {
        Some(Value::String(id)) => Some(id.clone()).filter(|id| !id.is_empty()),
        None | Some(Value::Null) if value.is_object() || value.is_null() => None,
        None
        | Some(
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_),
        ) => {
            return Err(error::bad_request("invalid JSON: id must be a string in an object"));
        }
    };
    Ok(named)
}
