//! The HTTP client for both stores, with the operator's certificates and limits on response time and size.

use std::{fs, io, time::Duration};

use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use futures_util::future::BoxFuture;
use reqwest::{Certificate, Client, Identity, RequestBuilder, StatusCode, dns, redirect};
use serde::Deserialize;

use super::Error;
use crate::config::ConfigError;

/// How long a store may take to accept a connection.
const CONNECT_TIME: Duration = Duration::from_secs(2);
/// How long it may take to answer.
const ANSWER_TIME: Duration = Duration::from_secs(4);
/// The largest answer that is read, in bytes. A key holds the addresses of one cluster.
const ANSWER_BYTES_MAX: usize = 1024 * 1024;
/// How much of a refusal is shown, in characters.
const REFUSAL_SHOWN: usize = 200;

/// `tls_config`.
#[derive(Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub(super) struct TlsKeys {
    /// The name in the certificate of the store, if it is not that in its address.
    pub(super) address: String,
    pub(super) ca_file: String,
    pub(super) ca_path: String,
    ca_pem: String,
    pub(super) cert_file: String,
    cert_pem: String,
    pub(super) key_file: String,
    key_pem: String,
    pub(super) insecure_skip_verify: bool,
}

/// Makes a client. `host` is where a store is that has another name in its certificate: URLs bear that name.
pub(super) fn client(
    tls: &TlsKeys,
    is_encrypted: bool,
    host: Option<String>,
    connect_time: Option<Duration>,
) -> Result<Client, ConfigError> {
    // The client takes the process' default for TLS. If there is one already, that is as good.
    drop(rustls::crypto::ring::default_provider().install_default());
    let mut builder = Client::builder()
        .user_agent(concat!("rq/", env!("CARGO_PKG_VERSION")))
        .redirect(redirect::Policy::none())
        .no_proxy()
        .connect_timeout(connect_time.unwrap_or(CONNECT_TIME))
        .timeout(ANSWER_TIME)
        .tls_danger_accept_invalid_certs(tls.insecure_skip_verify);
    let authorities = tls.authorities()?;
    // Without TLS the system need not trust anybody.
    if !authorities.is_empty() || !is_encrypted {
        builder = builder.tls_certs_only(authorities);
    }
    if let Some(identity) = tls.identity()? {
        builder = builder.identity(identity);
    }
    if let Some(host) = host {
        builder = builder.dns_resolver(At(host));
    }
    Ok(builder.build()?)
}

impl TlsKeys {
    fn authorities(&self) -> Result<Vec<Certificate>, ConfigError> {
        let mut pem = one_of(&self.ca_pem, &self.ca_file)?;
        if pem.is_empty() && !self.ca_path.is_empty() {
            let failed = |source| ConfigError::Pem { path: self.ca_path.clone(), source };
            for file in fs::read_dir(&self.ca_path).map_err(failed)? {
                let path = file.map_err(failed)?.path();
                if path.is_file() {
                    pem.extend(read(&path.to_string_lossy())?);
                    pem.push(b'\n');
                }
            }
        }
        Ok(Certificate::from_pem_bundle(&pem)?)
    }

    fn identity(&self) -> Result<Option<Identity>, ConfigError> {
        let certificate = one_of(&self.cert_pem, &self.cert_file)?;
        let key = one_of(&self.key_pem, &self.key_file)?;
        match (certificate.is_empty(), key.is_empty()) {
            (true, true) => Ok(None),
            (false, false) => {
                Ok(Some(Identity::from_pem(&[key, b"\n".to_vec(), certificate].concat())?))
            }
            _ => Err(ConfigError::Value("certificate and key of \"tls_config\" need each other")),
        }
    }
}

/// Gives the PEM text that stands in the configuration or else in a file; nothing if there is neither.
fn one_of(pem: &str, file: &str) -> Result<Vec<u8>, ConfigError> {
    if !pem.is_empty() {
        let wrong = |_| ConfigError::Value("each \"…_pem\" must be base64 of a PEM text");
        return BASE64.decode(pem).map_err(wrong);
    }
    if file.is_empty() { Ok(Vec::new()) } else { read(file) }
}

fn read(path: &str) -> Result<Vec<u8>, ConfigError> {
    fs::read(path).map_err(|source| ConfigError::Pem { path: path.to_owned(), source })
}

/// Finds every name at one host.
struct At(String);

impl dns::Resolve for At {
    fn resolve(&self, _: dns::Name) -> dns::Resolving {
        let host = self.0.clone();
        let found: BoxFuture<'static, io::Result<dns::Addrs>> = Box::pin(async move {
            let found: Vec<_> = tokio::net::lookup_host((host, 0)).await?.collect();
            Ok(Box::new(found.into_iter()) as dns::Addrs)
        });
        Box::pin(async move { found.await.map_err(Into::into) })
    }
}

/// Sends a request and gives what came back; nothing for what is not there.
pub(super) async fn send(request: RequestBuilder) -> Result<Option<Vec<u8>>, Error> {
    let mut response = request.send().await?;
    let status = response.status();
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await? {
        body.extend_from_slice(&chunk);
        if body.len() > ANSWER_BYTES_MAX {
            return Err(Error::Senseless);
        }
    }
    match status {
        StatusCode::NOT_FOUND => Ok(None),
        status if status.is_success() => Ok(Some(body)),
        status => {
            let text = String::from_utf8_lossy(&body).trim().chars().take(REFUSAL_SHOWN).collect();
            Err(Error::Refused { status, text })
        }
    }
}
