//! Serves the console: static files that use the API from a browser, with the permissions of whoever is logged in.

pub(crate) mod user;

use http::{HeaderMap, Method, StatusCode, header::COOKIE};

use crate::server::{error, respond::Reply, service::HttpCall};

/// The row of [`FILES`] for a script.
macro_rules! script {
    ($name:literal) => {
        ($name, "text/javascript; charset=utf-8", include_str!($name))
    };
}

/// The files below `/console/`: name, content type, text.
const FILES: &[(&str, &str, &str)] = &[
    ("", "text/html; charset=utf-8", include_str!("index.html")),
    ("style.css", "text/css; charset=utf-8", include_str!("style.css")),
    ("icon.svg", "image/svg+xml", include_str!("icon.svg")),
    script!("activity.js"),
    script!("api.js"),
    script!("app.js"),
    script!("backup.js"),
    script!("browse.js"),
    script!("cell.js"),
    script!("changes.js"),
    script!("chart.js"),
    script!("cluster.js"),
    script!("danger.js"),
    script!("dialogs.js"),
    script!("dom.js"),
    script!("editor.js"),
    script!("export.js"),
    script!("filters.js"),
    script!("foreign-keys.js"),
    script!("format.js"),
    script!("grid.js"),
    script!("hrana.js"),
    script!("lines.js"),
    script!("members.js"),
    script!("history.js"),
    script!("memory.js"),
    script!("monitor.js"),
    script!("names.js"),
    script!("overview.js"),
    script!("past.js"),
    script!("poll.js"),
    script!("position.js"),
    script!("protection.js"),
    script!("query.js"),
    script!("results.js"),
    script!("schema.js"),
    script!("script.js"),
    script!("session.js"),
    script!("statements.js"),
    script!("structure.js"),
    script!("tables.js"),
    script!("transaction.js"),
    script!("user.js"),
    script!("values.js"),
];

/// Security and cache headers: run only the node's own scripts, never turn text into markup, forbid framing, and pick
/// up a new version at once.
const HEADERS: &[(&str, &str)] = &[
    (
        "content-security-policy",
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; frame-src 'self'; \
         base-uri 'none'; form-action 'self'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'",
    ),
    ("cache-control", "no-cache"),
    // With `no-referrer`, a browser may send `Origin: null`, and the node would refuse the write.
    ("referrer-policy", "same-origin"),
];

/// Whether the console has sent a request.
pub(crate) fn is_sender(headers: &HeaderMap) -> bool {
    headers.contains_key("x-rq-console")
}

/// The headers that tell the console that its backup is ready. A page cannot observe a download, so
/// it sets a cookie, and waits for the response to delete it.
pub(crate) fn backup_ready_headers(request: &HeaderMap) -> &'static [(&'static str, &'static str)] {
    let lines = request.get_all(COOKIE).iter().filter_map(|line| line.to_str().ok());
    let mut cookies = lines.flat_map(|line| line.split(';'));
    if cookies.any(|cookie| cookie.trim() == "rq-backup=pending") {
        &[("set-cookie", "rq-backup=; Path=/; Max-Age=0; SameSite=Strict")]
    } else {
        &[]
    }
}

/// `/`: redirects to the console.
pub(crate) fn root(call: &HttpCall<'_>) -> Reply {
    Reply::redirect(StatusCode::FOUND, "/console/", has_body(call))
}

/// `/console`: redirects to the console.
pub(crate) fn console_root(call: &HttpCall<'_>) -> Reply {
    Reply::redirect(StatusCode::MOVED_PERMANENTLY, "/console/", has_body(call))
}

/// The console's files.
pub(crate) fn console(call: &HttpCall<'_>) -> Reply {
    call.service.metrics.console.increment();
    let name = call.head.uri.path().strip_prefix("/console/");
    if name == Some("index.html") {
        let reply = Reply::redirect(StatusCode::MOVED_PERMANENTLY, "./", false);
        return Reply { content_type: None, ..reply };
    }
    match FILES.iter().find(|(file, ..)| Some(*file) == name) {
        Some((_, content_type, text)) => Reply {
            content_type: Some(content_type),
            nosniff: true,
            headers: HEADERS,
            ..Reply::text(StatusCode::OK, *text)
        },
        None => error::not_found_with("404 page not found"),
    }
}

/// Whether a redirect has a body, which is so only for GET and HEAD.
fn has_body(call: &HttpCall<'_>) -> bool {
    call.head.method == Method::GET || call.head.method == Method::HEAD
}
