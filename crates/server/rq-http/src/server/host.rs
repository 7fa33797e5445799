//! Keeps web pages away from a node that relies on loopback for its protection (DNS rebinding).
//!
//! A site can point its own name at 127.0.0.1. A browser then treats the node as part of that site, but still sends the
//! site's name in `Host`.

use std::net::IpAddr;

use http::{HeaderValue, header::HOST, request::Parts};

use crate::options::Options;

/// The names that nobody can register in the public DNS.
const RESERVED_NAMES: [&str; 3] = ["localhost", "*.localhost", "*.internal"];

/// Returns the error for a request that names a foreign host. Only a node on loopback without users has foreign hosts.
pub(super) fn refusal(head: &Parts, options: &Options, listener: IpAddr) -> Option<String> {
    if options.users.is_restricted() || !listener.to_canonical().is_loopback() {
        return None;
    }

    // HTTP/2 has the host in the URI.
    let in_uri = head.uri.authority().map(|authority| authority.as_str().as_bytes());
    let in_headers = head.headers.get_all(HOST).into_iter().map(HeaderValue::as_bytes);
    in_headers.chain(in_uri).find_map(|authority| {
        let authority = String::from_utf8_lossy(authority);
        let host = without_port(&authority);
        if is_allowed(host, &options.allowed_hosts) || is_in_certificate(host, options) {
            return None;
        }
        Some(format!(
            "the host name {host:?} is refused, because a node on loopback without -auth would \
             otherwise be open to web pages (DNS rebinding). Connect to localhost, or, if that name \
             is yours, start the node with RQ_HTTP_ALLOW_HOST={host} in its environment, or list \
             the name in -http-allow-host"
        ))
    })
}

fn without_port(authority: &str) -> &str {
    match authority.rsplit_once(':') {
        Some((host, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => host,
        _ => authority,
    }
}

fn is_allowed(host: &str, allowed: &[String]) -> bool {
    let mut names = RESERVED_NAMES.into_iter().chain(allowed.iter().map(String::as_str));
    // No browser sends an empty host.
    host.is_empty() || names.any(|name| matches(name, host)) || is_address(host)
}

fn is_address(host: &str) -> bool {
    // An IPv6 address has brackets, which no name can have.
    host.starts_with('[') || host.parse::<IpAddr>().is_ok()
}

fn is_in_certificate(host: &str, options: &Options) -> bool {
    let Some(tls) = &options.tls else { return false };
    let chain = tls.certificates();
    chain.first().is_some_and(|own| own.names.iter().any(|name| matches(name, host)))
}

/// Whether a host has this name, or is below a name that begins with `*.`.
fn matches(name: &str, host: &str) -> bool {
    let name = name.trim_end_matches('.').as_bytes();
    let host = host.trim_end_matches('.').as_bytes();
    match name {
        [b'*', suffix @ ..] if suffix.starts_with(b".") => {
            host.len() > suffix.len()
                && host[host.len() - suffix.len()..].eq_ignore_ascii_case(suffix)
        }
        _ => host.eq_ignore_ascii_case(name),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_reserved_names_and_listed_names_pass() {
        let allowed = ["db1".to_owned(), "*.dev.example".to_owned()];
        let passes = |authority| is_allowed(without_port(authority), &allowed);
        for authority in [
            "",
            "127.0.0.1",
            "10.0.0.1:80",
            "[::1]",
            "[::1]:4001",
            "localhost",
            "LocalHost.:4001",
            "app.localhost:3000",
            "host.docker.internal:4001",
            "DB1:1",
            "a.b.dev.example",
        ] {
            assert!(passes(authority), "{authority}");
        }
        for authority in [
            "site.example",
            "db2",
            "db1.example",
            "localhost.example",
            "notlocalhost",
            "internal",
            "a.internal.example:4001",
            "127.0.0.1.example",
            "dev.example",
            "xdev.example",
            "dü",
        ] {
            assert!(!passes(authority), "{authority}");
        }
    }
}
