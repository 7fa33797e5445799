//! Determines the origin of a request, for the history and the running reads, and reports the IDs of the request's writes.

use std::{fmt::Write as _, sync::Arc};

use http::{HeaderMap, header::USER_AGENT};
use rq_history::Origin;
use rq_node::ClientScope;
use rq_security::{Access, AccessDecision, Permission};

use crate::{
    console,
    server::{authorize, routes::Endpoint, service::HttpCall},
};

/// The length at which a name is cut that no credentials file limits.
const NAME_BYTES_MAX: usize = 64;

/// The scope of a request that has passed the checks of its route.
pub(crate) async fn scope(call: &HttpCall<'_>, endpoint: Endpoint) -> ClientScope {
    // The second value is an access that the route has checked.
    let (credentials, checked) = match endpoint {
        Endpoint::Execute | Endpoint::Chain => (call.credentials(), Some(Access::WRITE)),
        Endpoint::Request => (call.credentials(), Some(Access::READ_WRITE)),
        Endpoint::Query => (call.credentials(), Some(Access::READ)),
        Endpoint::Hrana(_) => (authorize::token(&call.head.headers), Some(Access::READ)),
        Endpoint::MountCall => (call.credentials(), Some(Permission::MountReadOnly.into())),
        Endpoint::Load
        | Endpoint::Stage
        | Endpoint::Boot
        | Endpoint::History
        | Endpoint::Undo
        | Endpoint::Forget
        | Endpoint::Remove
        | Endpoint::Promote
        | Endpoint::Demote
        | Endpoint::Optimize
        | Endpoint::Drain
        | Endpoint::Membership => (call.credentials(), None),
        _ => return ClientScope::default(),
    };
    if let Some(relayed) = ClientScope::current().origin() {
        return ClientScope::new(Some(relayed.clone()));
    }

    // What everybody may do proves no name.
    let users = call.service.users();
    let needs_password = |access| users.check_at_once(None, access) == Some(AccessDecision::Deny);
    let user = match (credentials, call.service.slot.get()) {
        (Some(credentials), _) if !users.is_restricted() => shortened(credentials.username()),
        (Some(credentials), _) if checked.is_some_and(needs_password) => {
            credentials.username().to_owned()
        }
        (Some(credentials), Some(node)) => {
            Box::pin(node.verified_user(&credentials)).await.unwrap_or_else(|| {
                call.service.record_failed_login(&credentials);
                String::new()
            })
        }
        _ => String::new(),
    };
    let origin = Origin {
        user,
        address: rq_node::client_address()
            .map(|address| address.ip().to_canonical().to_string())
            .unwrap_or_default(),
        program: program(&call.head.headers),
        cancel_key: cancel_key(call),
        ..Origin::default()
    };
    let end_of_input = call.activity.map(|activity| Arc::clone(&activity.has_input_ended));
    ClientScope::on_connection(Some(origin), end_of_input)
}

/// The name of the program that has sent a request. The console cannot set its own `User-Agent`.
fn program(headers: &HeaderMap) -> String {
    if console::is_sender(headers) {
        return "console".to_owned();
    }
    shortened(headers.get(USER_AGENT).and_then(|agent| agent.to_str().ok()).unwrap_or_default())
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

pub(super) fn shortened(name: &str) -> String {
    name[..name.floor_char_boundary(NAME_BYTES_MAX)].to_owned()
}
