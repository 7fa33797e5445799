//! Options of a client: hosts, credentials, certificates, time limits.

use std::{borrow::Cow, fmt, path::PathBuf, str::FromStr, time::Duration};

use percent_encoding::percent_decode_str;
use reqwest::Url;
use tokio::time::Instant;

use crate::Error;

/// The default port.
const PORT: u16 = 4001;

/// How a [`Client`](crate::Client) reaches its cluster.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// The hosts to try, at least one.
    pub hosts: Vec<Host>,
    /// The user to authenticate as.
    pub credentials: Option<Credentials>,
    /// The TLS settings for `https` hosts.
    pub tls: TlsOptions,
    /// The timeouts.
    pub limits: TimeLimits,
}

/// A server's base URL: scheme, host, port and path prefix.
///
/// - The path ends in a slash, so that paths of the API can be joined to it.
/// - There are no credentials, query or fragment.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Host(Url);

/// A user and a password. The password is never shown.
#[derive(Clone, PartialEq, Eq)]
pub struct Credentials {
    /// The user's name.
    pub user: String,
    /// The password.
    pub password: String,
}

/// The TLS settings: which servers to trust, and which client certificate to present.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TlsOptions {
    /// A PEM file of CAs to trust instead of the system's.
    pub authority: Option<PathBuf>,
    /// The PEM files of this client's certificate and of its key.
    pub identity: Option<(PathBuf, PathBuf)>,
    /// The name to verify server certificates against, instead of the host name.
    pub server_name: Option<String>,
    /// Skip certificate verification. A man in the middle can then read and change everything.
    pub insecure: bool,
}

/// The timeouts of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TimeLimits {
    /// The timeout for connecting to one host, including the TLS handshake.
    pub connect: Duration,
    /// The idle timeout: how long no data may be transferred, including while the server is working.
    pub silence: Duration,
    /// The total timeout for a call, including the response body; `None` for no limit.
    pub total: Option<Duration>,
}

/// The deadline of a call, and the timeout that it derives from.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Deadline {
    pub(crate) at: Instant,
    pub(crate) limit: Duration,
}

impl Deadline {
    /// The deadline of a call that starts now.
    pub(crate) fn begin(limit: Duration) -> Self {
        Self { at: Instant::now() + limit, limit }
    }
}

impl Default for TimeLimits {
    fn default() -> Self {
        Self { connect: Duration::from_secs(5), silence: Duration::from_secs(60), total: None }
    }
}

impl Host {
    /// Parses an address: `host`, `host:port`, or an `http` or `https` URL, which may have a path prefix and
    /// credentials.
    ///
    /// # Errors
    /// The text has none of these forms.
    pub fn parse(text: &str) -> Result<(Self, Option<Credentials>), Error> {
        Self::parse_as(text, "http")
    }

    /// Resolves the host's name in the background, if this process remembers addresses for when DNS is down.
    pub fn prefetch_addresses(&self) {
        self.0.domain().into_iter().for_each(rq_resolver::prefetch);
    }

    /// Like [`Host::parse`], with a default scheme for an address that has none.
    ///
    /// # Errors
    /// As for [`Host::parse`].
    pub fn parse_as(text: &str, scheme: &str) -> Result<(Self, Option<Credentials>), Error> {
        let has_scheme = text.contains("://");
        let wrong = |reason: &str| Error::Address {
            // The part before the @ may hold a password.
            text: text.rsplit_once('@').map_or(text, |(_, host)| host).to_owned(),
            reason: reason.to_owned(),
        };
        let url = if has_scheme { text.to_owned() } else { format!("{scheme}://{text}") };
        let mut url = Url::parse(&url).map_err(|error| wrong(&error.to_string()))?;
        if !matches!(url.scheme(), "http" | "https") {
            return Err(wrong("only http and https are supported"));
        }
        if url.query().is_some() || url.fragment().is_some() {
            return Err(wrong("it has a query or a fragment"));
        }
        let credentials = credentials(&url).map_err(wrong)?;
        // These setters cannot fail for a URL that has a host.
        let _ = url.set_username("");
        let _ = url.set_password(None);
        if !has_scheme && !names_port(text) {
            let _ = url.set_port(Some(PORT));
        }
        if !url.path().ends_with('/') {
            let path = format!("{}/", url.path());
            url.set_path(&path);
        }
        Ok((Self(url), credentials))
    }

    /// Returns the URL for an API path and query.
    ///
    /// # Errors
    /// The target cannot be part of a URL.
    pub(crate) fn url(&self, target: &str) -> Result<Url, Error> {
        let text = format!("{}{}", self.0, target.trim_start_matches('/'));
        Url::parse(&text).map_err(|error| Error::Settings(format!("the path {target:?}: {error}")))
    }

    /// Whether requests to it are encrypted.
    pub fn is_https(&self) -> bool {
        self.0.scheme() == "https"
    }

    /// Whether `other` has the same host and port, regardless of scheme and prefix.
    pub fn is_same_address(&self, other: &Self) -> bool {
        let address =
            |host: &Self| (host.0.host_str().map(str::to_owned), host.0.port_or_known_default());
        address(self) == address(other)
    }

    /// Whether it is a loopback address.
    pub(crate) fn is_loopback(&self) -> bool {
        let host = self.0.host_str().unwrap_or_default();
        let address = host.trim_matches(['[', ']']).parse();
        host == "localhost" || address.is_ok_and(|address: std::net::IpAddr| address.is_loopback())
    }

    /// Whether `url` has this origin.
    pub(crate) fn is_origin_of(&self, url: &Url) -> bool {
        self.0.origin() == url.origin()
    }
}

/// Whether an address without a scheme includes a port.
fn names_port(text: &str) -> bool {
    let authority = text.split('/').next().unwrap_or_default();
    let host = authority.rsplit('@').next().unwrap_or_default();
    host.rsplit_once(':').is_some_and(|(_, port)| !port.is_empty() && !port.ends_with(']'))
}

/// Extracts and percent-decodes the credentials of a URL.
fn credentials(url: &Url) -> Result<Option<Credentials>, &'static str> {
    if url.username().is_empty() && url.password().is_none() {
        return Ok(None);
    }
    let plain = |text| {
        let text = percent_decode_str(text).decode_utf8();
        text.map(Cow::into_owned).map_err(|_| "its credentials are not UTF-8")
    };
    let (user, password) = (plain(url.username())?, plain(url.password().unwrap_or_default())?);
    Ok(Some(Credentials { user, password }))
}

impl FromStr for Host {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        Self::parse(text).map(|(host, _)| host)
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.as_str().trim_end_matches('/'))
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials").field("user", &self.user).finish_non_exhaustive()
    }
}
