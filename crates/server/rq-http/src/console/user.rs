//! `/console/user`: tells the console who is logged in, which a browser does not reveal to a page.

use rq_security::Access;
use rq_sql::{Rights, grants::Privilege};
use serde_json::{Value, json};

use crate::server::{
    authorize,
    respond::Reply,
    service::{HttpCall, refuse_permission},
};

/// Describes the caller. `console/user.js` documents the fields.
pub(crate) async fn describe(call: &HttpCall<'_>) -> Reply {
    let credentials = call.credentials();
    let users = call.service.users();
    let name = match (&credentials, call.service.slot.get()) {
        (Some(credentials), Some(node)) if users.is_restricted() => {
            node.verified_user(credentials).await
        }
        _ => None,
    };

    let mut body = json!({ "name": name });
    for (privilege, access) in
        [(Privilege::Select, Access::READ), (Privilege::Update, Access::WRITE)]
    {
        match authorize::optional_rights(call.service, credentials.as_ref(), access).await {
            Ok(rights) => body[privilege.name()] = targets(rights, privilege),
            Err(refusal) => return refuse_permission(refusal),
        }
    }
    Reply { headers: &[("cache-control", "no-store")], ..Reply::json(body.to_string()) }
}

/// The tables and columns on which the rights include a privilege.
fn targets(rights: Option<Rights>, privilege: Privilege) -> Value {
    let everything = json!([{ "table": rq_sql::grants::ALL_TABLES }]);
    match rights {
        None => json!([]),
        Some(Rights::Unrestricted) => everything,
        Some(Rights::Restricted(grants)) if grants.has_query && privilege == Privilege::Select => {
            everything
        }
        Some(Rights::Restricted(grants)) => grants
            .iter()
            .filter(|grant| grant.privilege == privilege)
            .map(|grant| json!({ "table": grant.table, "column": grant.column }))
            .collect(),
    }
}
