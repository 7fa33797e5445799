//! Keeps web pages of other origins from changing anything (cross-site request forgery).
//!
//! A browser sends a form or a plain-text POST to any address without a CORS preflight, and adds
//! the password that it has stored. It names the page in `Origin` on every request other than GET
//! and HEAD, and no route changes anything for those two. `Sec-Fetch-Site` alone is not enough,
//! because browsers send that header only to HTTPS and loopback URLs.

use http::{Method, request::Parts, uri::Authority};

/// The error for a request that [`is_permitted`] rejects.
pub(super) const REFUSAL: &str = "cross-site requests may not write; see -http-allow-origin";

/// Whether the request only reads, or comes from a sender that may write. `allowed_origin` is the
/// value of `-http-allow-origin`.
pub(super) fn is_permitted(head: &Parts, allowed_origin: Option<&str>) -> bool {
    if head.method == Method::GET || head.method == Method::HEAD || allowed_origin == Some("*") {
        return true;
    }
    let header = |name| head.headers.get(name).map(|value| value.to_str().unwrap_or_default());
    let site = header("sec-fetch-site");
    let Some(origin) = header("origin") else {
        // The sender is not a browser, unless a proxy has removed the header.
        return site != Some("cross-site");
    };
    if site == Some("same-origin")
        || allowed_origin.is_some_and(|allowed| allowed.eq_ignore_ascii_case(origin))
    {
        return true;
    }
    // The console marks its requests, because a proxy may hide the browser's host. Only a page of
    // the same origin can send this header, because no preflight allows it.
    if site.is_none() && crate::console::is_sender(&head.headers) {
        return true;
    }
    // HTTP/2 has the host in the URI. A page cannot set `X-Forwarded-Host`, because no preflight
    // allows that header. In a chain of proxies, the first value is the browser's.
    let hosts = [
        header("host"),
        head.uri.authority().map(Authority::as_str),
        header("x-forwarded-host").and_then(|hosts| hosts.split(',').next()),
    ];
    hosts.into_iter().flatten().any(|host| has_host(origin, host.trim()))
}

/// Whether an origin has this host and port. The scheme is not compared, because a proxy may
/// terminate TLS.
fn has_host(origin: &str, host: &str) -> bool {
    let (authority, default_port) = match origin.split_once("://") {
        Some(("http", authority)) => (authority, ":80"),
        Some(("https", authority)) => (authority, ":443"),
        _ => return false,
    };
    let [authority, host] =
        [authority, host].map(|text| text.strip_suffix(default_port).unwrap_or(text));
    authority.eq_ignore_ascii_case(host)
}

#[cfg(test)]
mod tests {
    use http::Request;

    use super::*;

    #[test]
    fn only_the_own_and_the_allowed_origin_may_write() {
        let studio = Some("https://studio");
        for (headers, allowed_origin, expected) in [
            ("host=db:4001", None, true),
            ("host=DB:4001 origin=http://db:4001", None, true),
            ("host=db:443 origin=https://db", None, true),
            ("host=[::1]:4001 origin=http://[::1]:4001", studio, true),
            ("host=db origin=https://proxy sec-fetch-site=same-origin", None, true),
            ("host=db origin=http://proxy:81 x-forwarded-host=proxy:81,inner", None, true),
            ("host=db origin=https://studio sec-fetch-site=cross-site", studio, true),
            ("host=db origin=null", Some("*"), true),
            ("host=db origin=http://proxy:81 x-rq-console=1", None, true),
            ("host=db origin=http://proxy:81 x-requested-with=rq-console", None, false),
            ("host=db origin=https://other sec-fetch-site=cross-site x-rq-console=1", None, false),
            ("host=db origin=https://a.db sec-fetch-site=same-site x-rq-console=1", None, false),
            ("host=db sec-fetch-site=cross-site x-rq-console=1", None, false),
            ("host=db origin=null", studio, false),
            ("host=db origin=http://studio", studio, false),
            ("host=db origin=https://studio.other", studio, false),
            ("host=db:443 origin=http://db", None, false),
            ("host=db:4001 origin=http://db", None, false),
            ("host=db:4001 origin=http://db:3000 sec-fetch-site=same-site", None, false),
            ("host=db origin=http://other.db x-forwarded-host=db", None, false),
            ("host=db origin=http://dü", None, false),
            ("host=db sec-fetch-site=cross-site", studio, false),
        ] {
            for method in [Method::POST, Method::DELETE] {
                let mut request = Request::builder().method(method);
                for (name, value) in headers.split(' ').filter_map(|pair| pair.split_once('=')) {
                    request = request.header(name, value.as_bytes());
                }
                let (head, ()) = request.body(()).unwrap().into_parts();
                assert_eq!(is_permitted(&head, allowed_origin), expected, "{headers}");
            }
        }
    }

    #[test]
    fn the_authority_of_http_2_counts_as_the_host() {
        let request = Request::post("https://db:4001/").header("origin", "https://db:4001");
        assert!(is_permitted(&request.body(()).unwrap().into_parts().0, None));
    }
}
