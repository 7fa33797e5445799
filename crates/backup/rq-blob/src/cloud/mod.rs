//! Creates the clients for S3, Google Cloud Storage, Azure Blob Storage, SFTP and WebDAV.
//!
//! A store is named by a URL or by a configuration file, and both give [`StoreSettings`]. Each setting is taken from the
//! first of these that has it: those settings, the environment, the provider's own files.

mod aws_files;
mod aws_process;
mod azure;
mod bucket;
mod download;
pub(crate) mod explain;
mod file_server;
mod file_upload;
mod gcs;
mod gcs_key;
mod http;
pub(crate) mod listing;
mod propfind;
mod s3;
pub(crate) mod settings;
mod sftp;
mod silence;
#[cfg(test)]
mod silence_tests;
pub(crate) mod ssh;
mod webdav;

use std::{fs, sync::Arc, time::Duration};

use object_store::{Certificate, ClientOptions, path::Path as Key};

use self::{
    bucket::Retries,
    settings::{Provider, StoreSettings, Variables, split_query},
};
pub(crate) use self::{
    bucket::{Bucket, Conditions},
    download::Download,
    file_server::failure,
    file_upload::BUFFERED_BYTES,
};
use crate::OpenError;

/// How long a response may go without data. There is no limit for a whole request, because a part can take
/// minutes on a slow link.
const READ_TIMEOUT: Duration = Duration::from_secs(300);

/// Creates the client for `SCHEME://BUCKET/KEY?PARAMETERS` and returns it with the key; `None` if this is not a cloud
/// URL. The parameters are added to `settings`.
pub(crate) fn open_url(
    url: &str,
    mut settings: StoreSettings,
) -> Option<Result<(Bucket, Key), OpenError>> {
    let (location, query) = split_query(url);
    let (provider, rest) = Provider::of_url(location)?;
    let (name, key) = rest.split_once('/').unwrap_or((rest, ""));
    let mut open = || {
        if name.is_empty() && !provider.is_file_server() {
            return Err(OpenError::Missing("bucket"));
        }
        let key = Key::parse(key)?;
        settings.apply_query(provider, query)?;
        let (bucket, _) = connect(provider, name, &settings, Retries::Interactive)?;
        Ok((bucket.with_query(query), key))
    };
    Some(open())
}

/// Creates the client for a bucket of a configuration file. Returns it with a URL that shows where requests go.
pub(crate) fn open_configured(
    provider: Provider,
    name: &str,
    settings: &StoreSettings,
    retry_timeout: Duration,
) -> Result<(Bucket, String), OpenError> {
    let (bucket, endpoint) = connect(provider, name, settings, Retries::For(retry_timeout))?;
    let url = match endpoint.filter(|it| provider == Provider::S3 && !it.ends_with("amazonaws.com"))
    {
        Some(endpoint) => format!("{endpoint}/{name}/"),
        None => format!("{}://{name}/", provider.scheme()),
    };
    Ok((bucket, url))
}

/// Returns the client, and its endpoint unless that is the provider's.
fn connect(
    provider: Provider,
    name: &str,
    settings: &StoreSettings,
    retries: Retries,
) -> Result<(Bucket, Option<String>), OpenError> {
    let name = name.to_owned();
    let storage_class = s3::storage_class(settings)?;
    let settings = settings.clone();
    let resolve = move || {
        let connector = match provider {
            Provider::S3 => s3::connector,
            Provider::Gcs => gcs::connector,
            Provider::Azure => azure::connector,
            Provider::Sftp => sftp::connector,
            Provider::WebDav => webdav::plain_connector,
            Provider::WebDavTls => webdav::tls_connector,
        };
        connector(&name, &settings.with_secret_files()?, &Variables::of_process())
    };
    let (initial, endpoint) = resolve()?;
    // Each new client reads the files of credentials again. A file may be unreadable while it is being replaced.
    let connect: bucket::Connector = Arc::new(move |adaptations, retries| match resolve() {
        Ok((current, _)) => current(adaptations, retries),
        Err(_) => initial(adaptations, retries),
    });
    Ok((Bucket::new(provider, connect, retries)?.with_storage_class(storage_class), endpoint))
}

/// Adds the default scheme to an endpoint, removes a final `/`, and validates it.
fn endpoint_url(endpoint: &str) -> Result<String, OpenError> {
    let scheme = if endpoint.contains("://") { "" } else { "https://" };
    let url = format!("{scheme}{}", endpoint.trim().trim_end_matches('/'));
    // The library panics on a URL that either parser rejects.
    let is_valid = url.parse::<::http::Uri>().is_ok()
        && reqwest::Url::parse(&url).is_ok_and(|it| matches!(it.scheme(), "http" | "https"));
    // The endpoint is displayed, so it must not hold a password.
    if is_valid && !url.contains('@') {
        return Ok(url);
    }
    let shown = rq_text::without_credentials(endpoint);
    Err(OpenError::Setting(format!("the endpoint {shown:?} is not a URL like https://HOST:PORT")))
}

/// The HTTP settings. Plain HTTP is allowed only if the endpoint asks for it.
fn client_options(
    endpoint: Option<&str>,
    ca_file: Option<&str>,
) -> Result<ClientOptions, OpenError> {
    // The library uses the process-wide TLS provider. This fails harmlessly if one is already installed.
    drop(rustls::crypto::aws_lc_rs::default_provider().install_default());
    // The client's own read timeout would include the sending of a request, so `http` has the timeouts.
    let options = ClientOptions::new()
        .with_allow_http(endpoint.is_some_and(|url| url.starts_with("http://")))
        .with_timeout_disabled();
    let Some(path) = ca_file else { return Ok(options) };
    let invalid = |problem: &str| OpenError::Setting(format!("the CA file {path}: {problem}"));
    let text = fs::read(path).map_err(|error| invalid(&error.to_string()))?;
    let certificates =
        Certificate::from_pem_bundle(rq_text::without_mark(&text)).unwrap_or_default();
    if certificates.is_empty() {
        return Err(invalid("it contains no certificate in PEM format"));
    }
    Ok(certificates.into_iter().fold(options, ClientOptions::with_root_certificate))
}
