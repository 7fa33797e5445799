//! Parses the hosts of `rqctl init`, and the names that go into certificates, file names and manifests.

use std::{net::IpAddr, str::FromStr};

/// The default HTTP port.
const HTTP_PORT: u16 = 4001;

/// A node to be set up: `[ID=]HOST[:PORT]`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewHost {
    /// The node ID, which is also the name of its directory.
    pub(crate) id: String,
    /// The host name or IP address, without brackets.
    pub(crate) name: String,
    /// The HTTP port, if one was chosen. The Raft port is the next one.
    port: Option<u16>,
}

impl NewHost {
    /// The node at an HTTP address of the form `HOST:PORT`.
    pub(crate) fn at(address: &str) -> Option<Self> {
        format!("node={address}").parse().ok()
    }

    /// The HTTP port.
    pub(crate) fn port(&self) -> u16 {
        self.port.unwrap_or(HTTP_PORT)
    }

    /// Whether a port was chosen.
    pub(crate) fn has_port(&self) -> bool {
        self.port.is_some()
    }

    /// The same node, with this HTTP port unless it has one.
    pub(crate) fn or_port(&self, port: u16) -> Self {
        Self { port: self.port.or(Some(port)), ..self.clone() }
    }

    /// Whether both nodes have the same host name. Names are not resolved.
    pub(crate) fn shares_machine(&self, other: &Self) -> bool {
        let is_localhost = |host: &Self| ["localhost", "127.0.0.1", "::1"].contains(&&*host.name);
        self.name == other.name || (is_localhost(self) && is_localhost(other))
    }

    /// The HTTP and Raft addresses that others connect to.
    pub(crate) fn advertised(&self) -> [String; 2] {
        let name = &self.name;
        let host = if name.contains(':') { format!("[{name}]") } else { name.clone() };
        [self.port(), self.port() + 1].map(|port| format!("{host}:{port}"))
    }

    /// The HTTP and Raft addresses to listen on: all interfaces, unless the host is a loopback address. On the host
    /// itself, its name may resolve to a loopback address, and its public address may belong to no interface.
    pub(crate) fn listen(&self) -> [String; 2] {
        if self.is_loopback() {
            return self.advertised();
        }
        [self.port(), self.port() + 1].map(|port| format!(":{port}"))
    }

    /// Whether only this machine can reach the host.
    pub(crate) fn is_loopback(&self) -> bool {
        self.name == "localhost" || self.name.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
    }
}

impl FromStr for NewHost {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text.contains("://") || text.contains([',', '@']) {
            return Err(
                "expected [ID=]HOST[:PORT], without a scheme or user; separate hosts with spaces"
                    .to_owned(),
            );
        }
        let (id, address) = text.split_once('=').map_or((None, text), |(id, it)| (Some(id), it));
        let (name, port) = match address.rsplit_once(':') {
            Some((name, port)) if address.parse::<IpAddr>().is_err() && !address.ends_with(']') => {
                let port = port.parse().ok().filter(|port| (1..u16::MAX).contains(port));
                (name, Some(port.ok_or("the port must be a number from 1 to 65534")?))
            }
            _ => (address, None),
        };
        let name = certificate_name(name.trim_start_matches('[').trim_end_matches(']'))?;
        if name.starts_with('*') || name.parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified()) {
            return Err(
                "give the name or address at which other machines reach the node".to_owned()
            );
        }
        let id = file_name(id.unwrap_or(name.replace(':', "-").trim_start_matches('-')))?;
        Ok(Self { id, name, port })
    }
}

/// Parses an IP address or a DNS name, which may start with a wildcard.
///
/// # Errors
/// TLS clients would reject the name.
pub(crate) fn certificate_name(text: &str) -> Result<String, String> {
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && !label.starts_with('-')
            && !label.ends_with('-')
            && label.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
    };
    let name = text.strip_prefix("*.").filter(|rest| rest.contains('.')).unwrap_or(text);
    let ends_in_number = name.rsplit('.').next().is_some_and(|last| last.parse::<u64>().is_ok());
    let is_name = text.len() <= 253 && name.split('.').all(is_label) && !ends_in_number;
    if is_name || text.parse::<IpAddr>().is_ok() {
        return Ok(text.to_ascii_lowercase());
    }
    Err("expected a host name like db1.example.com, or an IP address".to_owned())
}

/// Parses a name that becomes part of file names and shell commands.
///
/// # Errors
/// It is too long, or has other characters.
pub(crate) fn file_name(text: &str) -> Result<String, String> {
    let is_valid = text.len() <= 253
        && text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
    if is_valid {
        return Ok(text.to_owned());
    }
    Err("a name must start with a letter or digit, and may also contain . - and _".to_owned())
}

/// Parses the name of a Kubernetes namespace.
///
/// # Errors
/// Kubernetes would reject the name.
pub(crate) fn namespace_name(text: &str) -> Result<String, String> {
    let is_valid = (1..=63).contains(&text.len())
        && text.trim_matches('-') == text
        && text.chars().all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-');
    if is_valid {
        return Ok(text.to_owned());
    }
    Err("a namespace has up to 63 lowercase letters, digits and inner hyphens".to_owned())
}

/// Parses the name of a container image.
///
/// # Errors
/// The name is a URL, or has characters that no image name has.
pub(crate) fn image_name(text: &str) -> Result<String, String> {
    let is_valid = text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && !text.contains("://")
        && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_./:@".contains(c));
    if is_valid {
        return Ok(text.to_owned());
    }
    Err("expected an image like registry.example.com/rq:VERSION".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_have_an_id_and_addresses() {
        for (text, id, raft, listen) in [
            ("DB1.example.com", "db1.example.com", "db1.example.com:4002", ":4001"),
            ("a=10.0.0.1:5001", "a", "10.0.0.1:5002", ":5001"),
            ("127.0.0.2", "127.0.0.2", "127.0.0.2:4002", "127.0.0.2:4001"),
            ("fd00::1", "fd00--1", "[fd00::1]:4002", ":4001"),
            ("b=[::1]:7", "b", "[::1]:8", "[::1]:7"),
        ] {
            let host: NewHost = text.parse().unwrap();
            assert_eq!([&host.id, &host.advertised()[1], &host.listen()[0]], [id, raft, listen]);
        }
        let invalid =
            " db1,db2 https://db1 db1: db1:65535 ../a=db1 =db1 db/1 0.0.0.0 *.a.b 10.0.0.256 dé";
        for text in invalid.split(' ') {
            assert!(text.parse::<NewHost>().is_err(), "{text:?}");
        }
    }
}
