//! The endpoints of libSQL's remote protocol: reads their headers, and passes their bodies to `rq-hrana`.

use std::{sync::Arc, time::Duration};

use http::{HeaderMap, Method, StatusCode, header::UPGRADE};
use rq_api::{error::Code, headers::LEVEL, params::BackupFormat};
use rq_hrana::{Body, Chunks, Form, Hrana, Rejection};
use rq_node::{BeginOption, Caller, Level, Node, SessionRights, SessionState};
use rq_security::{Access, Credentials, Permission};

use crate::server::{
    authorize,
    delivery::Budget,
    error,
    outgoing::Parts,
    respond::{Reply, StreamedBody},
    routes::{self, TEXT},
    service::{HttpCall, Service, refuse_permission},
};

/// The content type of responses. JavaScript clients read an error only if the type has no charset.
const JSON: &str = "application/json";

/// The estimated memory of a decoded element of a body, without its content.
const VALUE_BYTES: usize = 32;

/// The timeout for the leader's response with `/lock/hold/`, if the idle limit is turned off.
const HOLD_TIMEOUT_MAX: Duration = Duration::from_secs(24 * 3600);

/// The headers that a browser may send.
pub(crate) const CORS: &[(&str, &str)] = &[(
    "access-control-allow-headers",
    "Content-Type, Authorization, X-Rq-Level, X-Rq-Release-Lock, X-Rq-Foreign-Keys, X-Libsql-Client-Version",
)];

/// Runs the statements of a request.
pub(crate) async fn run(call: &mut HttpCall<'_>, form: Form) -> Reply {
    match receive(call, form).await {
        Ok((hrana, request)) => match hrana.handle(request).await {
            Ok(body) => reply(form, body),
            Err(rejection) => reject(&rejection),
        },
        Err(refusal) => refusal,
    }
}

/// `/v2`, `/v3` and `/health`, with which clients check that the server is there.
pub(crate) fn probe() -> Reply {
    Reply::empty(StatusCode::OK)
}

/// `/dump`: the database as a SQL script, for Turso's shell.
pub(crate) async fn dump(call: &mut HttpCall<'_>) -> Reply {
    call.params.backup_format = BackupFormat::Sql;
    super::backup::backup(call).await
}

/// Handles `/version`.
pub(crate) fn version(call: &HttpCall<'_>) -> Reply {
    Reply::text(StatusCode::OK, format!("rqd {}", call.service.options.build.version))
}

/// The response to a path that begins with options, and is not an endpoint.
pub(crate) fn misplaced(call: &HttpCall<'_>) -> Reply {
    websocket_refusal(call).unwrap_or_else(|| {
        let message =
            "no such endpoint; options in a client's URL need the final slash, as in /level/none/ or /begin/immediate/";
        as_json(error::not_found_with(message))
    })
}

/// The response to a request for a WebSocket connection.
pub(crate) fn websocket_refusal(call: &HttpCall<'_>) -> Option<Reply> {
    let upgrade = call.head.headers.get(UPGRADE)?.as_bytes();
    (call.head.method == Method::GET && upgrade.eq_ignore_ascii_case(b"websocket")).then(|| {
        let message = "WebSocket is not supported; use http:// or https:// in the client's URL";
        as_json(error::bad_request(message))
    })
}

/// Gives an error of the HTTP server the form that libSQL's clients read.
pub(crate) fn as_json(reply: Reply) -> Reply {
    if reply.status.is_success() || reply.content_type == Some(JSON) {
        return reply;
    }
    let code = reply.error.as_deref().and_then(|error| error.split(';').next());
    let code = code.unwrap_or("internal").to_ascii_uppercase();
    let text = String::from_utf8_lossy(&reply.body);
    let forbidden = reply.detail.as_ref().map(|reason| format!("not authorized: {reason}"));
    let message = match text.trim_end() {
        "" if let (StatusCode::UNAUTHORIZED, Some(forbidden)) = (reply.status, &forbidden) => {
            forbidden
        }
        "" if reply.status == StatusCode::UNAUTHORIZED => {
            "unauthorized: the token must be user:password, or its base64, of a user with the permission query (backup for /dump)"
        }
        "" => reply.status.canonical_reason().unwrap_or_default(),
        message => message,
    };
    let body = rq_hrana::error_body(&code, message).into();
    Reply { content_type: Some(JSON), body, ..reply }
}

async fn receive<'a>(
    call: &mut HttpCall<'a>,
    form: Form,
) -> Result<(&'a Hrana, rq_hrana::HranaRequest), Reply> {
    let (service, headers) = (call.service, &call.head.headers);
    let body = call.read_body().await?;
    let values = body.iter().filter(|byte| **byte == b',').count();
    call.reserve((body.len() + values.min(service.limits().parameters_max) * VALUE_BYTES) as u64)
        .map_err(|refusal| *refusal)?;
    let node = service.node().map_err(|failure| error::text_reply(call, &failure, ""))?;
    let invalid = |problem: String| error::bad_request(&problem);
    check_unsupported(headers).map_err(invalid)?;
    let credentials = authorize::token(headers);
    let writes =
        authorize::optional_rights(service, credentials.as_ref(), Access::READ_WRITE).await;
    let holds_lock = option(call, "lock", &["hold"]).map_err(invalid)?.is_some();
    let mut route = rq_node::Route { credentials, forward: true, ..call.route() };
    if holds_lock {
        permit_lock_hold(service, route.credentials.as_ref()).await?;
        // A follower must wait for the leader for as long as a statement may hold the lock.
        route.timeout = route.timeout.max(node.transaction_limits().idle.min(HOLD_TIMEOUT_MAX));
    }
    let caller = Caller {
        route,
        holds_lock,
        level: level(call).map_err(invalid)?,
        rights: SessionRights {
            reads: call.rights.clone(),
            writes: writes.map_err(refuse_permission)?,
        },
        releases_lock: is_set(headers, "X-Rq-Release-Lock", "1").map_err(invalid)?,
        begin: match option(call, "begin", &["deferred", "immediate", "concurrent"])
            .map_err(invalid)?
        {
            Some("immediate") => BeginOption::Immediate,
            Some("concurrent") => BeginOption::Concurrent,
            _ => BeginOption::AsWritten,
        },
    };
    let initial_state = initial_state(call, node).map_err(invalid)?;
    let extends_codes =
        option(call, "codes", &["primary", "extended"]).map_err(invalid)? == Some("extended");
    let limit = Some(service.limits().request_time_max).filter(|limit| !limit.is_zero());
    let time_left = limit.map(|limit| limit.saturating_sub(call.began.elapsed()));
    // Turso's drivers, which use version 3, reject `9e999`; `@libsql/client` rejects null. rq's own tools need the sign.
    let nulls_infinity = call.head.uri.path().contains("/v3/")
        && !headers.keys().any(|name| name.as_str().starts_with("x-rq-"));
    let hrana = service.hrana.get_or_init(|| start(service, node));
    Ok((
        hrana,
        rq_hrana::HranaRequest {
            form,
            body,
            caller,
            initial_state,
            nulls_infinity,
            extends_codes,
            time_left,
        },
    ))
}

/// Checks that the user may keep all other writers waiting, as a load does.
async fn permit_lock_hold(service: &Service, user: Option<&Credentials>) -> Result<(), Reply> {
    let load = authorize::optional_rights(service, user, Permission::Load.into()).await;
    if load.map_err(refuse_permission)?.is_some() {
        return Ok(());
    }
    let message = "unauthorized: /lock/hold/ in the URL needs a user with the permission load";
    Err(error::with_code(Code::Unauthorized, Reply::text_error(StatusCode::UNAUTHORIZED, message)))
}

fn start(service: &Service, node: &Node) -> Arc<Hrana> {
    let unless_off = |limit: usize| if limit == 0 { usize::MAX } else { limit };
    let limits = rq_hrana::Limits {
        statements_max: unless_off(service.limits().statements_max),
        parameters_max: unless_off(service.limits().parameters_max),
        result_bytes_max: unless_off(service.limits().result_bytes_max),
        memory: Arc::clone(&service.response_memory),
    };
    Hrana::new(node, limits)
}

/// Rejects headers that select another database on other libSQL servers.
fn check_unsupported(headers: &HeaderMap) -> Result<(), String> {
    if headers.get("x-namespace").is_some_and(|name| name != "default") {
        return Err("namespaces are not supported: a cluster has one database".to_owned());
    }
    if headers.contains_key("x-turso-encryption-key") {
        return Err("encryption keys are not supported".to_owned());
    }
    Ok(())
}

/// Whether a header is present. It has only one valid `value`.
fn is_set(headers: &HeaderMap, name: &str, value: &str) -> Result<bool, String> {
    match headers.get(name) {
        Some(found) if found != value => Err(format!("the only valid value of {name} is {value}")),
        found => Ok(found.is_some()),
    }
}

/// The value of an option in the path.
fn path_option<'a>(call: &HttpCall<'a>, name: &str) -> Option<&'a str> {
    routes::options(call.head.uri.path())
        .find_map(|(option, value, _)| (option == name).then_some(value))
}

/// The value of an option in the path, which must be one of `values`.
fn option<'a>(call: &HttpCall<'a>, name: &str, values: &[&str]) -> Result<Option<&'a str>, String> {
    match path_option(call, name) {
        Some(value) if !values.contains(&value) => {
            Err(format!("/{name}/ in the URL must be followed by {}", values.join(" or ")))
        }
        value => Ok(value),
    }
}

/// The state of a new session. rq's own tools send the header, and get SQLite's behaviour instead of libSQL's.
fn initial_state(call: &HttpCall<'_>, node: &Node) -> Result<SessionState, String> {
    let has_header = is_set(&call.head.headers, "X-Rq-Foreign-Keys", "node")?;
    let choice =
        has_header.then_some("node").or(option(call, "foreign-keys", &["on", "off", "node"])?);
    Ok(SessionState {
        foreign_keys: match choice {
            Some("node") => node.enforces_foreign_keys(),
            choice => choice != Some("off"),
        },
        drops_ignore_foreign_keys: choice.is_none(),
        rejects_quoted_strings: !has_header,
        ..SessionState::default()
    })
}

/// The read level: from the header, or else from the path.
fn level(call: &HttpCall<'_>) -> Result<Level, String> {
    let in_path = path_option(call, "level").map(str::as_bytes);
    let Some(name) = call.head.headers.get(LEVEL).map(|it| it.as_bytes()).or(in_path) else {
        return Ok(Level::Linearizable);
    };
    let levels = [Level::None, Level::Weak, Level::Linearizable, Level::Strong];
    let level = levels.into_iter().find(|it| name.eq_ignore_ascii_case(it.name().as_bytes()));
    level.ok_or_else(|| "the level must be none, weak, linearizable or strong".to_owned())
}

fn reply(form: Form, body: Body) -> Reply {
    let content_type = Some(if form == Form::Cursor { TEXT } else { JSON });
    let reply = Reply { content_type, nosniff: true, ..Reply::empty(StatusCode::OK) };
    match body {
        Body::Whole(body) => Reply { body, ..reply },
        Body::Streamed(chunks) => {
            let (parts, stream) = Parts::new(Budget::Results, None);
            tokio::spawn(send(chunks, parts));
            Reply { streamed: Some(StreamedBody::new(stream)), ..reply }
        }
    }
}

/// Sends a cursor's response. The cursor itself waits for the client.
async fn send(mut chunks: Chunks, parts: Parts) {
    while let Some(chunk) = chunks.next().await {
        if parts.send(chunk).is_err() {
            return;
        }
    }
    parts.end(HeaderMap::new());
}

fn reject(rejection: &Rejection) -> Reply {
    let status = StatusCode::from_u16(rejection.status).unwrap_or(StatusCode::BAD_REQUEST);
    let (code, retry_after) = match status {
        StatusCode::SERVICE_UNAVAILABLE => (Code::Overloaded, Some(1)),
        StatusCode::UNAUTHORIZED => (Code::Unauthorized, None),
        StatusCode::INTERNAL_SERVER_ERROR => (Code::OutcomeUnknown, None),
        _ => (Code::InvalidRequest, None),
    };
    let body = rq_hrana::error_body(&rejection.code, &rejection.message).into();
    let reply = Reply { content_type: Some(JSON), body, retry_after, ..Reply::empty(status) };
    error::with_code(code, reply)
}
