//! Builds the HTTP clients with which a node calls other services: Consul, etcd, a CDC endpoint, an OTLP collector,
//! a heartbeat monitor.
//!
//! All of them identify themselves alike, ignore proxy variables, follow no redirects unless the caller says otherwise,
//! and take their TLS configuration from [`rq_security::OutboundTls`].

mod heartbeat;

use std::error::Error as _;

use reqwest::{Client, ClientBuilder, Url, dns, redirect};
pub use rq_security::Pem;
use rq_security::{OutboundTls, ServerTrust};
use serde::Deserialize;

pub use self::heartbeat::Heartbeat;

/// Why a client cannot be built.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A certificate or key cannot be read, or is invalid.
    #[error(transparent)]
    Tls(#[from] rq_security::Error),
    /// A client certificate was given without a key, or the reverse.
    #[error("the client certificate and its key must be given together")]
    IncompleteIdentity,
    /// The expected server name is not a valid host name.
    #[error("the TLS server name is not a valid host name")]
    ServerName,
    /// The HTTP library rejected the settings.
    #[error("{}", describe(.0))]
    Client(reqwest::Error),
}

/// TLS settings whose certificates and key have been read.
#[derive(Debug, Default)]
pub struct TlsSettings {
    /// The trusted CA certificates. Default: the system's.
    pub ca_certificates: Option<Pem>,
    /// The client certificate chain, for mTLS.
    pub certificate: Option<Pem>,
    /// The private key of the client certificate.
    pub key: Option<Pem>,
    /// Whether to accept any server certificate.
    pub insecure_skip_verify: bool,
}

/// TLS settings as file names, with the keys of `tls` in the CDC configuration. An empty string means unset.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct TlsFiles {
    /// The trusted CA certificates. Default: the system's.
    pub ca_cert_file: String,
    /// The client certificate chain, for mTLS.
    pub cert_file: String,
    /// The private key of the client certificate.
    pub key_file: String,
    /// Whether to accept any server certificate.
    pub insecure_skip_verify: bool,
    /// The name in the server's certificate, if it differs from the host in the URL. See [`override_server_name`].
    pub server_name: String,
}

impl TlsFiles {
    /// Reads the files.
    ///
    /// # Errors
    /// A file cannot be read.
    pub fn read(&self) -> Result<TlsSettings, Error> {
        let read = |path: &str| (!path.is_empty()).then(|| Pem::read(path)).transpose();
        Ok(TlsSettings {
            ca_certificates: read(&self.ca_cert_file)?,
            certificate: read(&self.cert_file)?,
            key: read(&self.key_file)?,
            insecure_skip_verify: self.insecure_skip_verify,
        })
    }
}

/// Starts building a client. The system's CA certificates are loaded only if `uses_https`.
///
/// # Errors
/// A certificate or key is invalid, or only one of the two is given.
pub fn client_builder(tls: TlsSettings, uses_https: bool) -> Result<ClientBuilder, Error> {
    let outbound = OutboundTls::new(match tls.ca_certificates {
        _ if tls.insecure_skip_verify => ServerTrust::Anyone,
        Some(pem) => ServerTrust::CaCertificates(pem),
        None if uses_https => ServerTrust::System,
        None => ServerTrust::Nobody,
    });
    let mut config = match (tls.certificate, tls.key) {
        (None, None) => outbound.build()?,
        (Some(certificate), Some(key)) => outbound.with_identity(certificate, key).build()?,
        _ => return Err(Error::IncompleteIdentity),
    };
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Ok(Client::builder()
        .user_agent(concat!("rq/", env!("CARGO_PKG_VERSION")))
        .no_proxy()
        .redirect(redirect::Policy::none())
        .tls_backend_preconfigured(config))
}

/// Makes the client send `name` in the TLS handshake (SNI) and verify it, while still connecting to the host in `url`.
///
/// The library takes the server name from the URL. So the host in `url` is replaced by `name`, and the client resolves
/// every name to the original host. An empty `name` changes nothing.
///
/// # Errors
/// `name` is not a valid host name.
pub fn override_server_name(
    builder: ClientBuilder,
    url: &mut Url,
    name: &str,
) -> Result<ClientBuilder, Error> {
    let Some(host) = url.host_str().filter(|_| !name.is_empty()) else { return Ok(builder) };
    let resolver = FixedHost(host.trim_matches(['[', ']']).to_owned());
    url.set_host(Some(name)).map_err(|_| Error::ServerName)?;
    Ok(builder.dns_resolver(resolver))
}

/// Resolves every name to the addresses of one host.
struct FixedHost(String);

impl dns::Resolve for FixedHost {
    fn resolve(&self, _: dns::Name) -> dns::Resolving {
        let host = self.0.clone();
        Box::pin(async move {
            let addresses: Vec<_> = tokio::net::lookup_host((host, 0)).await?.collect();
            Ok(Box::new(addresses.into_iter()) as dns::Addrs)
        })
    }
}

/// Formats a request's error with all its causes, and without the credentials in its URL.
pub fn describe(error: &reqwest::Error) -> String {
    let mut text = rq_text::without_credentials(&error.to_string());
    let mut source = error.source();
    while let Some(cause) = source {
        text = format!("{text}: {cause}");
        source = cause.source();
    }
    text
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::TcpListener,
    };

    use super::*;

    #[test]
    fn invalid_tls_settings_are_rejected() {
        let pem = || Some(Pem::inline("inline.pem", b"not PEM".to_vec()));
        for (tls, expected) in [
            (TlsSettings { key: pem(), ..TlsSettings::default() }, "must be given together"),
            (
                TlsSettings { ca_certificates: pem(), ..TlsSettings::default() },
                "certificate inline.pem: no certificate in PEM",
            ),
        ] {
            let error = client_builder(tls, false).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[tokio::test]
    async fn an_overridden_server_name_still_connects_to_the_original_host() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut url = Url::parse(&format!("http://{}/", listener.local_addr().unwrap())).unwrap();
        let builder = client_builder(TlsSettings::default(), false).unwrap();
        let builder = override_server_name(builder, &mut url, "service.invalid").unwrap();
        assert_eq!(url.host_str(), Some("service.invalid"));
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            assert!(stream.read(&mut [0; 1024]).await.unwrap() > 0);
            stream.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").await.unwrap();
        });
        assert_eq!(builder.build().unwrap().get(url).send().await.unwrap().status(), 204);
    }
}
