//! Determines the origin of a request, for the history and the running reads, and reports the IDs of the request's writes.

use std::{fmt::Write as _, sync::Arc};

use http::header::USER_AGENT;
use rq_history::Origin;
use rq_node::ClientScope;
use rq_security::{AccessDecision, Permission};

use crate::server::{authorize, routes::Endpoint, service::HttpCall};

/// The length at which a name is cut that no credentials file limits.
const NAME_BYTES_MAX: usize = 64;

/// The scope of a request that has passed the checks of its route.
pub(crate) async fn scope(call: &HttpCall<'_>, endpoint: Endpoint) -> ClientScope {
    let (credentials, checked) = match endpoint {
        Endpoint::Execute | Endpoint::Request => (call.credentials(), Some(Permission::Execute)),
        Endpoint::Hrana(_) => (authorize::token(&call.head.headers), Some(Permission::Execute)),
        Endpoint::Load | Endpoint::Stage | Endpoint::Boot => {
            (call.credentials(), Some(Permission::Load))
        }
        Endpoint::MountCall => (call.credentials(), Some(Permission::Mount)),
        Endpoint::Query => (call.credentials(), Some(Permission::Query)),
        Endpoint::Undo => (call.credentials(), None),
        _ => return ClientScope::default(),
    };
    if let Some(relayed) = ClientScope::current().origin() {
        return ClientScope::new(Some(relayed.clone()));
    }
    let users = call.service.users();
    let needs_password =
        |permission| users.check_at_once(None, permission) == Some(AccessDecision::Deny);
    let user = match (credentials, call.service.slot.get()) {
        (Some(credentials), _) if !users.is_restricted() => shortened(credentials.username()),
        (Some(credentials), _) if checked.is_some_and(needs_password) => {
            credentials.username().to_owned()
        }
        (Some(credentials), Some(node)) => {
            Box::pin(node.verified_user(&credentials)).await.unwrap_or_default()
        }
        _ => String::new(),
    };
    let agent = call.head.headers.get(USER_AGENT).and_then(|agent| agent.to_str().ok());
    let origin = Origin {
        user,
        address: rq_node::client_address()
            .map(|address| address.ip().to_canonical().to_string())
            .unwrap_or_default(),
        program: shortened(agent.unwrap_or_default()),
        cancel_key: cancel_key(call),
        ..Origin::default()
    };
    let end_of_input = call.activity.map(|activity| Arc::clone(&activity.has_input_ended));
    ClientScope::on_connection(Some(origin), end_of_input)
}

/// The value of the header `X-Rq-Cancel-Key`, if it is a number.
pub(crate) fn cancel_key(call: &HttpCall<'_>) -> Option<u64> {
    call.head.headers.get(rq_api::headers::CANCEL_KEY)?.to_str().ok()?.parse().ok()
}

/// The value of `X-Rq-Write`, unless the request has committed nothing.
pub(crate) fn write_ids(scope: &ClientScope) -> Option<String> {
    let mut header = None;
    for id in scope.writes() {
        let separator = if header.is_some() { ", " } else { "" };
        let text = header.get_or_insert_with(|| String::with_capacity(32));
        write!(text, "{separator}{id}").ok()?;
    }
    header
}

fn shortened(name: &str) -> String {
    name[..name.floor_char_boundary(NAME_BYTES_MAX)].to_owned()
}
