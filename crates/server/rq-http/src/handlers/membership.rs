//! `/members/change` and `/members/drain`: change a member, unless the membership has changed.

use std::time::Duration;

use http::StatusCode;
use jiff::Timestamp;
use rq_api::membership::{ChangeRequest, HOLD_MS_MAX, MemberAction, MemberRole, MembershipStatus};
use rq_node::{Error, MemberChange, Node, VersionedMembers};
use rq_security::Permission;

use crate::server::{
    authorize::authorize,
    error,
    respond::Reply,
    service::{HttpCall, refuse_permission},
};

/// Makes a conditional change. Status 409 tells the client to rate the change again.
pub(crate) async fn change(call: &mut HttpCall<'_>) -> Reply {
    try_change(call).await.unwrap_or_else(|refusal| refusal)
}

async fn try_change(call: &mut HttpCall<'_>) -> Result<Reply, Reply> {
    let body = call.read_control_body().await?;
    let ChangeRequest { id, action, version } =
        serde_json::from_slice(&body).map_err(|problem| {
            error::bad_request(&format!(
                "{problem}; the body must be JSON with id, action and version"
            ))
        })?;
    if action.path() != call.head.uri.path() {
        return Err(error::bad_request(&format!("send this action to {}", action.path())));
    }
    let permission = match action {
        MemberAction::Promote => Permission::Promote,
        MemberAction::Demote => Permission::Demote,
        MemberAction::Remove | MemberAction::ForceRemove => Permission::Remove,
        MemberAction::Drain { .. } | MemberAction::Resume => Permission::LeaderOps,
    };
    authorize(call.service, &call.head.headers, &[permission]).await.map_err(refuse_permission)?;

    let change = match action {
        MemberAction::Promote => MemberChange::Promote,
        MemberAction::Demote => MemberChange::Demote,
        MemberAction::Remove => MemberChange::Remove,
        MemberAction::ForceRemove => MemberChange::ForceRemove,
        MemberAction::Resume => MemberChange::Resume,
        MemberAction::Drain { hold_ms: hold_ms @ 1..=HOLD_MS_MAX } => {
            MemberChange::Drain(Duration::from_millis(hold_ms))
        }
        MemberAction::Drain { .. } => {
            return Err(error::bad_request(&format!("hold_ms must be from 1 to {HOLD_MS_MAX}")));
        }
    };
    let node = call.service.node().map_err(|failure| error::text_reply(call, &failure, ""))?;
    match node.change_member(&id, change, &version).await {
        Ok(()) => Ok(Reply::empty(StatusCode::OK)),
        Err(conflict @ (Error::Membership(_) | Error::NotLeader { .. })) => {
            Err(error::not_done(StatusCode::CONFLICT, conflict.code(), &conflict.to_string()))
        }
        Err(failure) => Err(error::text_reply(call, &failure, "")),
    }
}

/// The part of `/status` on which clients rate a change.
pub(crate) fn status(node: &Node) -> MembershipStatus {
    let VersionedMembers { version, members } = node.versioned_members();
    let members = members.into_iter().map(|(member, expiry_ms)| {
        let drained_until =
            expiry_ms.map(|expiry| Timestamp::from_millisecond(expiry).unwrap_or(Timestamp::MAX));
        (member.id, MemberRole { voter: member.voter, drained_until })
    });
    MembershipStatus { version, supports_holds: true, members: members.collect() }
}
