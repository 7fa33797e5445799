//! Checks whether the caller has the permissions that a route needs. No other code checks them.

use std::sync::Arc;

use http::{HeaderMap, header::AUTHORIZATION};
use rq_security::{Access, AccessDecision, Credentials, Permission};

use crate::server::{routes::Route, service::Service};

/// Why a caller is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// A permission is missing: 401.
    Denied,
    /// Too many passwords are being verified: 503.
    Busy,
}

/// Checks all permissions a route needs.
pub(crate) async fn authorize_route(
    service: &Service,
    headers: &HeaderMap,
    route: &Route,
) -> Result<(), Refusal> {
    let read: ReadCredentials = if route.endpoint.is_hrana() { token } else { basic };
    check_all(service, headers, read, route.permissions).await
}

/// Checks permissions that a request needs beyond those of its route.
pub(crate) async fn authorize(
    service: &Service,
    headers: &HeaderMap,
    permissions: &[Permission],
) -> Result<(), Refusal> {
    check_all(service, headers, basic, permissions).await
}

/// Checks the permission for one application's directory.
pub(crate) async fn authorize_app(
    service: &Service,
    headers: &HeaderMap,
    name: &str,
) -> Result<(), Refusal> {
    check_all(service, headers, basic, &[Access::App(name.to_owned())]).await
}

type ReadCredentials = fn(&HeaderMap) -> Option<Credentials>;

fn basic(headers: &HeaderMap) -> Option<Credentials> {
    Credentials::from_header(headers.get(AUTHORIZATION)?.as_bytes())
}

async fn check_all(
    service: &Service,
    headers: &HeaderMap,
    read: ReadCredentials,
    permissions: &[impl Clone + Into<Access>],
) -> Result<(), Refusal> {
    let users = service.users();
    if !users.is_restricted() {
        for _ in permissions {
            service.metrics().authorized.increment();
        }
        return Ok(());
    }
    let credentials = read(headers);
    for permission in permissions {
        match check(service, credentials.as_ref(), permission.clone().into()).await {
            AccessDecision::Allow => service.metrics().authorized.increment(),
            AccessDecision::Deny => {
                service.metrics().denied.increment();
                return Err(Refusal::Denied);
            }
            AccessDecision::Busy => return Err(Refusal::Busy),
        }
    }
    Ok(())
}

/// The credentials of a libSQL client, which may be a bearer token.
pub(crate) fn token(headers: &HeaderMap) -> Option<Credentials> {
    rq_hrana::credentials(headers.get(AUTHORIZATION)?.as_bytes())
}

/// Whether the caller has a permission that its route does not always require.
pub(crate) async fn has_permission(
    service: &Service,
    credentials: Option<&Credentials>,
    permission: Permission,
) -> Result<bool, Refusal> {
    match check(service, credentials, permission.into()).await {
        AccessDecision::Allow => Ok(true),
        AccessDecision::Deny => Ok(false),
        AccessDecision::Busy => Err(Refusal::Busy),
    }
}

async fn check(
    service: &Service,
    credentials: Option<&Credentials>,
    permission: Access,
) -> AccessDecision {
    match service.users().check_at_once(credentials, permission.clone()) {
        Some(decision) => decision,
        None => check_off_thread(service, credentials.cloned(), permission).await,
    }
}

/// Verifies a password hash on a separate thread, so that other requests are not delayed.
async fn check_off_thread(
    service: &Service,
    credentials: Option<Credentials>,
    permission: Access,
) -> AccessDecision {
    let users = Arc::clone(service.users());
    tokio::task::spawn_blocking(move || users.check(credentials.as_ref(), permission))
        .await
        .unwrap_or(AccessDecision::Deny)
}
