//! The HTTP client for both stores, with the operator's certificates and limits on response time and size.

use std::{fs, time::Duration};

use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use reqwest::{ClientBuilder, RequestBuilder, StatusCode};
use rq_outbound::{Pem, TlsSettings};
use serde::Deserialize;

use super::Error;
use crate::config::ConfigError;

/// The default timeout for connecting to a store.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// The timeout of a whole request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(4);
/// The maximum size of a response. A key holds the addresses of one cluster.
const RESPONSE_BYTES_MAX: usize = 1024 * 1024;
/// Error responses are truncated to this many characters in messages.
const ERROR_CHARS_MAX: usize = 200;

/// The keys of `tls_config`.
#[derive(Clone, Default, PartialEq, Deserialize)]
#[serde(default)]
pub(super) struct TlsKeys {
    /// The name in the certificate of the store, if it differs from the host in its address.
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

/// Starts building the client for a store.
pub(super) fn client_builder(
    tls: &TlsKeys,
    uses_https: bool,
    connect_timeout: Option<Duration>,
) -> Result<ClientBuilder, ConfigError> {
    let settings = TlsSettings {
        ca_certificates: tls.ca_certificates()?,
        certificate: inline_or_file("cert_pem", &tls.cert_pem, &tls.cert_file)?,
        key: inline_or_file("key_pem", &tls.key_pem, &tls.key_file)?,
        insecure_skip_verify: tls.insecure_skip_verify,
    };
    let builder = rq_outbound::client_builder(settings, uses_https)?;
    Ok(builder.connect_timeout(connect_timeout.unwrap_or(CONNECT_TIMEOUT)).timeout(REQUEST_TIMEOUT))
}

impl TlsKeys {
    /// Reads `ca_pem`, or else `ca_file`, or else all files in `ca_path`.
    fn ca_certificates(&self) -> Result<Option<Pem>, ConfigError> {
        let single = inline_or_file("ca_pem", &self.ca_pem, &self.ca_file)?;
        if single.is_some() || self.ca_path.is_empty() {
            return Ok(single);
        }
        let unreadable = |source| ConfigError::Pem { path: self.ca_path.clone(), source };
        let mut bundle = Vec::new();
        for entry in fs::read_dir(&self.ca_path).map_err(unreadable)? {
            let path = entry.map_err(unreadable)?.path();
            if path.is_file() {
                bundle.extend(read(&path.to_string_lossy())?);
                bundle.push(b'\n');
            }
        }
        Ok((!bundle.is_empty()).then(|| Pem::inline(&self.ca_path, bundle)))
    }
}

/// Returns the base64-encoded PEM text under `key` if it is set, or else the content of `file` if that is set.
fn inline_or_file(
    key: &'static str,
    encoded: &str,
    file: &str,
) -> Result<Option<Pem>, ConfigError> {
    if !encoded.is_empty() {
        let text = BASE64.decode(encoded).map_err(|_| ConfigError::NotBase64(key))?;
        return Ok(Some(Pem::inline(key, text)));
    }
    (!file.is_empty()).then(|| Ok(Pem::inline(file, read(file)?))).transpose()
}

fn read(path: &str) -> Result<Vec<u8>, ConfigError> {
    fs::read(path).map_err(|source| ConfigError::Pem { path: path.to_owned(), source })
}

/// Sends a request and returns the response body; `None` for status 404.
pub(super) async fn send(request: RequestBuilder) -> Result<Option<Vec<u8>>, Error> {
    let mut response = request.send().await?;
    let status = response.status();
    let mut body = Vec::new();
    while let Some(chunk) = response.chunk().await? {
        body.extend_from_slice(&chunk);
        if body.len() > RESPONSE_BYTES_MAX {
            return Err(Error::InvalidResponse);
        }
    }
    match status {
        StatusCode::NOT_FOUND => Ok(None),
        status if status.is_success() => Ok(Some(body)),
        status => {
            let text =
                String::from_utf8_lossy(&body).trim().chars().take(ERROR_CHARS_MAX).collect();
            Err(Error::Refused { status, text })
        }
    }
}
