//! Checks whether the caller has the permissions that a route needs. No other code checks them.

use http::{HeaderMap, header::AUTHORIZATION};
use rq_security::{Access, AccessDecision, Credentials, Permission};
use rq_sql::Rights;

use crate::server::{
    routes::{Endpoint, Route},
    service::Service,
};

/// Why a caller is refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// A permission is missing: 401. There is a reason unless the credentials are missing or wrong.
    Denied(Option<String>),
    /// Too many passwords are being verified: 503.
    Busy,
}

/// Checks all permissions a route needs, and returns the rights for the client's statements.
pub(crate) async fn authorize_route(
    service: &Service,
    headers: &HeaderMap,
    route: &Route,
) -> Result<Rights, Refusal> {
    let read: ReadCredentials = if route.endpoint.is_hrana() { token } else { basic };
    let accepts_grants = matches!(
        route.endpoint,
        Endpoint::Execute
            | Endpoint::Chain
            | Endpoint::Query
            | Endpoint::Request
            | Endpoint::Hrana(_)
            | Endpoint::ConsoleReview
    );
    if route.endpoint == Endpoint::Membership {
        let access = [Access::AnyOf(route.permissions)];
        return check_all(service, headers, read, &access).await.map(|()| Rights::none());
    }
    if !accepts_grants {
        return check_all(service, headers, read, route.permissions).await.map(|()| Rights::none());
    }

    let rights = require(service, headers, read, Access::Sql(route.permissions)).await?;
    service.metrics().authorized.add(route.permissions.len() as u64);
    Ok(rights)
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
    for permission in permissions {
        require(service, headers, read, permission.clone().into()).await?;
        service.metrics().authorized.increment();
    }
    Ok(())
}

/// Checks an access without which the request is refused, and records a refusal.
async fn require(
    service: &Service,
    headers: &HeaderMap,
    read: ReadCredentials,
    access: Access,
) -> Result<Rights, Refusal> {
    if !service.users().is_restricted() {
        return Ok(Rights::Unrestricted);
    }

    let credentials = read(headers);
    let rights = check(service, credentials.as_ref(), access).await;
    if let Err(Refusal::Denied(reason)) = &rights {
        service.metrics().denied.increment();
        if let (None, Some(credentials)) = (reason, &credentials) {
            service.record_failed_login(credentials);
        }
    }
    rights
}

/// The credentials of a libSQL client, which may be a bearer token.
pub(crate) fn token(headers: &HeaderMap) -> Option<Credentials> {
    rq_hrana::credentials(headers.get(AUTHORIZATION)?.as_bytes())
}

/// The caller's rights for an access that its route does not always require; `None` if it has none.
pub(crate) async fn optional_rights(
    service: &Service,
    credentials: Option<&Credentials>,
    access: Access,
) -> Result<Option<Rights>, Refusal> {
    match check(service, credentials, access).await {
        Err(Refusal::Denied(_)) => Ok(None),
        rights => rights.map(Some),
    }
}

async fn check(
    service: &Service,
    credentials: Option<&Credentials>,
    access: Access,
) -> Result<Rights, Refusal> {
    match service.users().authorize(credentials, access).await {
        AccessDecision::Allow => Ok(Rights::Unrestricted),
        AccessDecision::Restrict(grants) => Ok(Rights::Restricted(grants)),
        AccessDecision::Deny => Err(Refusal::Denied(None)),
        AccessDecision::Forbid(reason) => Err(Refusal::Denied(Some(reason))),
        AccessDecision::Busy => Err(Refusal::Busy),
    }
}
