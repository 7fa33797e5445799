//! Support for callers that manage their own plain TCP connections, because they send too many requests to afford a
//! [`Client`].

use std::env;

use reqwest::header::CONTENT_TYPE;
use rq_api::error::read_header;

use crate::{Client, Effect, Error, Host, exchange::needs_scheme_check, response::refusal};

/// A host's address and the headers for requests to it. The headers contain the password, so never log them.
#[derive(Clone)]
pub struct Direct {
    host: Host,
    user: Option<String>,
    address: String,
    /// The headers common to all requests.
    headers: String,
}

impl Client {
    /// Returns what is needed to reach a host over plain TCP; `None` if it requires TLS or a proxy.
    /// With credentials, a host beyond loopback must first have responded to this client.
    ///
    /// # Errors
    /// The credentials cannot be sent.
    pub fn direct(&self, host: &Host) -> Result<Option<Direct>, Error> {
        if host.is_https()
            || needs_scheme_check(self, host)
            || (is_proxied() && !host.is_loopback())
        {
            return Ok(None);
        }
        let credentials = self.options.credentials.as_ref();
        let mut request =
            self.http.post(host.url("")?).header(CONTENT_TYPE.as_str(), "application/json");
        if let Some(credentials) = credentials {
            request = request.basic_auth(&credentials.user, Some(&credentials.password));
        }
        let request = request.build().map_err(|error| Error::Settings(error.to_string()))?;
        let url = request.url();
        let name = url.host_str().unwrap_or_default();
        let port = url.port_or_known_default().unwrap_or_default();
        let mut headers = format!("Host: {name}:{port}\r\n");
        for (name, value) in request.headers() {
            let value = String::from_utf8_lossy(value.as_bytes());
            headers.push_str(&format!("{name}: {value}\r\n"));
        }
        Ok(Some(Direct {
            host: host.clone(),
            user: credentials.map(|credentials| credentials.user.clone()),
            address: format!("{name}:{port}"),
            headers,
        }))
    }
}

impl Direct {
    /// Host and port.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// The host.
    pub fn host(&self) -> &Host {
        &self.host
    }

    /// Returns the request line and headers of a JSON POST, without `Content-Length` and the final empty line.
    ///
    /// # Errors
    /// The target cannot be part of a URL.
    pub fn head(&self, target: &str) -> Result<String, Error> {
        let url = self.host.url(target)?;
        let query = url.query().map_or_else(String::new, |query| format!("?{query}"));
        Ok(format!("POST {}{query} HTTP/1.1\r\n{}", url.path(), self.headers))
    }

    /// Converts an error response. `named` is the value of its [`ERROR`](rq_api::headers::ERROR) header.
    pub fn refusal(
        &self,
        effect: Effect,
        status: u16,
        named: Option<&str>,
        message: String,
    ) -> Error {
        if status == 401 {
            return Error::Unauthorized {
                host: self.host.to_string(),
                user: self.user.clone(),
                reason: None,
            };
        }
        refusal(&self.host, effect, status, named.map(read_header), message)
    }
}

/// Whether the environment names a proxy, which a [`Client`] then uses.
fn is_proxied() -> bool {
    let names = ["http_proxy", "HTTP_PROXY", "all_proxy", "ALL_PROXY"];
    names.iter().any(|name| env::var_os(name).is_some_and(|value| !value.is_empty()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Credentials, Options};

    #[test]
    fn direct_requests_have_the_same_headers_as_the_client() {
        let client = |host: &str| {
            let hosts = vec![host.parse().expect("a host")];
            let (user, password) = ("bob".to_owned(), "a:b".to_owned());
            let credentials = Some(Credentials { user, password });
            Client::new(Options { hosts, credentials, ..Options::default() }).expect("a client")
        };
        let plain = client("http://127.0.0.1:4001/prefix");
        let direct = plain.direct(&plain.hosts()[0]).expect("settings").expect("plain TCP");
        assert_eq!(direct.address(), "127.0.0.1:4001");
        assert_eq!(
            direct.head("/db/query?level=none").expect("a target"),
            "POST /prefix/db/query?level=none HTTP/1.1\r\nHost: 127.0.0.1:4001\r\n\
             content-type: application/json\r\nauthorization: Basic Ym9iOmE6Yg==\r\n"
        );
        let encrypted = client("https://127.0.0.1:4001");
        assert!(encrypted.direct(&encrypted.hosts()[0]).expect("settings").is_none());
    }
}
