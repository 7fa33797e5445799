//! Parses addresses of the form `host:port` by Go's rules.
//!
//! Names are not resolved here: an advertised address is resolved at each dial, and a listen address when it is bound.

use std::{
    fmt,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
};

/// A host and a port as the operator wrote them.
///
/// - The host may be empty (every interface), a name, or an IP address; brackets are removed.
/// - The port is any text, numbers are not checked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostPort {
    text: String,
    host: String,
    port: String,
}

impl HostPort {
    /// Splits an address at the last colon; `None` if that yields no host and port. A host that contains colons must be
    /// in brackets.
    pub fn parse(text: &str) -> Option<Self> {
        let (host, port) = text.rsplit_once(':')?;
        let bare = match host.strip_prefix('[') {
            Some(inside) => inside.strip_suffix(']')?,
            None if host.contains(':') => return None,
            None => host,
        };
        if bare.contains(['[', ']']) || port.contains(['[', ']']) {
            return None;
        }
        Some(Self { text: text.to_owned(), host: bare.to_owned(), port: port.to_owned() })
    }

    /// Returns the address as it was written.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Returns the host without brackets; empty for every interface.
    pub fn host(&self) -> &str {
        &self.host
    }

    /// Returns the port as it was written.
    pub fn port(&self) -> &str {
        &self.port
    }

    /// Lists what to bind, in the order to try: with an empty host every interface of both
    /// families, or of IPv4 where there is no IPv6. An empty port is any free one.
    pub fn to_bind(&self) -> Vec<String> {
        let port = if self.port.is_empty() { "0" } else { &self.port };
        if self.host.is_empty() {
            return vec![format!("[::]:{port}"), format!("0.0.0.0:{port}")];
        }
        let host = &self.host;
        vec![if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }]
    }

    /// Says what keeps the address from being bound or dialed on any machine.
    pub(crate) fn defect(&self) -> Option<&'static str> {
        if self.port.parse::<u16>().is_err() {
            return Some("its port is not a number from 0 to 65535");
        }
        let is_allowed =
            |character: char| character.is_alphanumeric() || ".-_:%".contains(character);
        if !self.host.chars().all(is_allowed) {
            return Some("its host contains a space or a punctuation mark");
        }

        if self.has_malformed_host() {
            return Some("its host is neither a name nor an IP address");
        }
        None
    }

    fn has_malformed_host(&self) -> bool {
        if self.host.contains(':') {
            let without_zone = self.host.split('%').next().unwrap_or_default();
            return without_zone.parse::<Ipv6Addr>().is_err();
        }

        // No name consists of numbers alone, but the resolver accepts short forms such as `127.1`.
        let parts: Vec<_> = self.host.split('.').collect();
        let is_numeric = parts.iter().all(|part| part.parse::<u64>().is_ok());
        let exceeds_byte = parts.iter().any(|part| part.parse::<u8>().is_err());
        let is_out_of_range = parts.len() > 4 || (parts.len() == 4 && exceeds_byte);
        self.host.contains("..") || (is_numeric && is_out_of_range)
    }

    /// Whether binding one of the two addresses keeps the other from being bound.
    pub(crate) fn overlaps(&self, other: &Self) -> bool {
        let port = self.port.parse::<u16>().unwrap_or_default();
        if port == 0 || other.port.parse() != Ok(port) {
            return false;
        }

        let hosts = [self, other].map(|address| match address.host.as_str() {
            "localhost" => "127.0.0.1",
            host => host,
        });
        let covers = |wide: &str, narrow: &str| match wide {
            "" | "::" => true,
            "0.0.0.0" => narrow.parse::<Ipv4Addr>().is_ok(),
            _ => wide == narrow,
        };
        covers(hosts[0], hosts[1]) || covers(hosts[1], hosts[0])
    }

    /// Whether only this machine can reach the address: the name localhost or a loopback address. Other names are not
    /// resolved and count as reachable from outside.
    pub fn is_loopback(&self) -> bool {
        self.host.eq_ignore_ascii_case("localhost")
            || self.host.parse::<IpAddr>().is_ok_and(|ip| ip.to_canonical().is_loopback())
    }

    /// Whether the host is a wildcard address like `0.0.0.0`, which cannot be connected to. False for an empty host.
    pub(crate) fn is_unspecified(&self) -> bool {
        self.host.parse::<IpAddr>().is_ok_and(|ip| {
            [IpAddr::V4(Ipv4Addr::UNSPECIFIED), IpAddr::V6(Ipv6Addr::UNSPECIFIED)]
                .contains(&ip.to_canonical())
        })
    }
}

impl fmt::Display for HostPort {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_split_at_the_last_colon() {
        let rows = [
            ("localhost:4001", Some(("localhost", "4001"))),
            (":4001", Some(("", "4001"))),
            ("host:", Some(("host", ""))),
            ("[::1]:4001", Some(("::1", "4001"))),
            ("[host]:x", Some(("host", "x"))),
            ("http://nonsense", Some(("http", "//nonsense"))),
            (":", Some(("", ""))),
            ("", None),
            ("host", None),
            ("::1", None),
            ("::1:4001", None),
            ("http://host:4001", None),
            ("[::1]", None),
            ("[::1]4001", None),
            ("[::1:4001", None),
            ("a]:1", None),
            ("a:[1", None),
        ];
        for (text, expected) in rows {
            let parsed = HostPort::parse(text);
            let parts = parsed.as_ref().map(|address| (address.host(), address.port()));
            assert_eq!(parts, expected, "{text:?}");
        }
    }

    #[test]
    fn addresses_are_classified_and_expanded_for_binding() {
        // Address, loopback, unspecified, what to bind.
        let rows: [(&str, bool, bool, &[&str]); 8] = [
            ("localhost:1", true, false, &["localhost:1"]),
            ("127.0.0.2:1", true, false, &["127.0.0.2:1"]),
            ("[::1]:1", true, false, &["[::1]:1"]),
            ("example.com:1", false, false, &["example.com:1"]),
            ("0.0.0.0:1", false, true, &["0.0.0.0:1"]),
            ("[::]:1", false, true, &["[::]:1"]),
            ("[::ffff:0.0.0.0]:1", false, true, &["[::ffff:0.0.0.0]:1"]),
            (":", false, false, &["[::]:0", "0.0.0.0:0"]),
        ];
        for (text, loopback, unspecified, bind) in rows {
            let address = HostPort::parse(text).unwrap();
            assert_eq!(address.is_loopback(), loopback, "{text}");
            assert_eq!(address.is_unspecified(), unspecified, "{text}");
            assert_eq!(address.to_bind(), bind, "{text}");
        }
    }
}
