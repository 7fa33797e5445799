//! `POST /promote` and `POST /demote`: turn a member into a voter or a read replica, through the leader.

use http::StatusCode;

use crate::{
    handlers::remove,
    server::{
        error,
        respond::{Reply, ServedBy},
        service::HttpCall,
    },
};

/// Promotes or demotes a member. The body is as for `/remove`. If the member already has the role, nothing changes.
pub(crate) async fn vote(call: &mut HttpCall<'_>, votes: bool) -> Reply {
    let body = match call.read_control_body().await {
        Ok(body) => body,
        Err(refusal) => return refusal,
    };
    let Some(name) = remove::name(&body) else {
        return error::bad_request("the body must be an object like {\"id\": \"2\"}");
    };
    let changed = match call.service.node() {
        Ok(node) => node.set_vote(&name, votes, &call.route()).await,
        Err(refusal) => Err(refusal),
    };
    match changed {
        Ok(by) => Reply::empty(StatusCode::OK).served(ServedBy::from(by)),
        Err(refusal) => error::member_reply(call, &refusal, &name),
    }
}
