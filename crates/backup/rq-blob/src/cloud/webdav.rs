//! The WebDAV protocol. The library's HTTP store reads, lists and deletes. It can neither stream an upload nor rename a
//! file, so those requests are made here.

use std::{convert::Infallible, fs, sync::Arc, time::Duration};

use async_trait::async_trait;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use futures_util::{StreamExt as _, stream::BoxStream};
use http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use object_store::{
    Error, GetOptions, GetResult, ListResult, ObjectStore as _, ObjectStoreExt as _, Result,
    http::{HttpBuilder, HttpStore},
    path::Path as Key,
};
use reqwest::{Body, Certificate, Client, RequestBuilder, Response, Url};

use super::{
    bucket::Connector,
    client_options, endpoint_url,
    explain::root_cause,
    file_server::{Address, FileServer, FileStore, failure, not_found},
    http::LayerConnector,
    settings::{StoreSettings, Variables, given},
};
use crate::OpenError;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug)]
struct WebDavServer {
    store: HttpStore,
    client: Client,
    origin: Url,
}

/// Returns the function that builds the client for `webdav://`.
pub(super) fn plain_connector(
    authority: &str,
    settings: &StoreSettings,
    variables: &Variables,
) -> Result<(Connector, Option<String>), OpenError> {
    Ok((connector("http", authority, settings, variables)?, None))
}

/// Returns the function that builds the client for `webdavs://`.
pub(super) fn tls_connector(
    authority: &str,
    settings: &StoreSettings,
    variables: &Variables,
) -> Result<(Connector, Option<String>), OpenError> {
    Ok((connector("https", authority, settings, variables)?, None))
}

fn connector(
    scheme: &str,
    authority: &str,
    settings: &StoreSettings,
    variables: &Variables,
) -> Result<Connector, OpenError> {
    let invalid = |error: &dyn std::error::Error| OpenError::Setting(root_cause(error));
    let Address { user, host, port } = Address::parse(authority)?;
    let port = port.map(|port| format!(":{port}")).unwrap_or_default();
    let endpoint = endpoint_url(&format!("{scheme}://{host}{port}"))?;
    let origin = Url::parse(&endpoint).map_err(|error| invalid(&error))?;
    let headers = authorization(
        user.as_deref().or(given(&settings.username)).or(variables.get("WEBDAV_USERNAME")),
        given(&settings.password.0).or(variables.get("WEBDAV_PASSWORD")),
    )?;
    let ca_file = given(&settings.ca_file);
    let options = client_options(Some(&endpoint), ca_file)?.with_default_headers(headers.clone());
    let pem =
        ca_file.map(fs::read).transpose().map_err(|error| invalid(&error))?.unwrap_or_default();
    let certificates = Certificate::from_pem_bundle(rq_text::without_mark(&pem))
        .map_err(|error| invalid(&error))?;
    Ok(Arc::new(move |_, retries| {
        let client = Client::builder()
            .default_headers(headers.clone())
            .tls_certs_merge(certificates.clone())
            .https_only(origin.scheme() == "https")
            .http1_only()
            .connect_timeout(CONNECT_TIMEOUT)
            .build()
            .map_err(|error| failure(root_cause(&error)))?;
        let store = HttpBuilder::new()
            .with_url(&endpoint)
            .with_client_options(options.clone())
            .with_http_connector(LayerConnector)
            .with_retry(retries)
            .build()?;
        Ok(Arc::new(FileStore::new(WebDavServer { store, client, origin: origin.clone() })))
    }))
}

/// The header for basic authentication, if there is a user.
fn authorization(user: Option<&str>, password: Option<&str>) -> Result<HeaderMap, OpenError> {
    let missing = |name| OpenError::Setting(format!("the credentials are incomplete: set {name}"));
    let credentials = match (user, password) {
        (None, None) => return Ok(HeaderMap::new()),
        (Some(_), None) => return Err(missing("WEBDAV_PASSWORD")),
        (None, Some(_)) => return Err(missing("WEBDAV_USERNAME")),
        (Some(user), Some(password)) => STANDARD.encode(format!("{user}:{password}")),
    };
    let mut value = HeaderValue::try_from(format!("Basic {credentials}")).expect("Base64 is ASCII");
    value.set_sensitive(true);
    Ok(HeaderMap::from_iter([(header::AUTHORIZATION, value)]))
}

impl WebDavServer {
    fn url(&self, key: &Key) -> String {
        let mut url = self.origin.clone();
        url.path_segments_mut().expect("an HTTP URL has a path").extend(key.parts());
        url.into()
    }

    fn request(&self, method: &str, url: &str) -> RequestBuilder {
        self.client
            .request(Method::from_bytes(method.as_bytes()).expect("the method is a word"), url)
    }
}

#[async_trait]
impl FileServer for WebDavServer {
    async fn read(&self, key: &Key, options: GetOptions) -> Result<GetResult> {
        // Many servers respond with an index page for a directory.
        if options.head && self.is_directory(key).await? {
            return Err(not_found(key));
        }
        self.store.get_opts(key, options).await
    }

    async fn write(
        &self,
        key: &Key,
        content: BoxStream<'static, Bytes>,
        length: Option<usize>,
    ) -> Result<()> {
        let body = Body::wrap_stream(content.map(Ok::<_, Infallible>));
        let mut request = self.request("PUT", &self.url(key)).body(body);
        if let Some(length) = length {
            request = request.header(header::CONTENT_LENGTH, length);
        }
        send(request, key).await.map(drop)
    }

    async fn rename(&self, from: &Key, to: &Key) -> Result<()> {
        let request = self
            .request("MOVE", &self.url(from))
            .header("Destination", self.url(to))
            .header("Overwrite", "T");
        match send(request, to).await?.status() {
            // In response to MOVE, this status introduces a list of failures.
            StatusCode::MULTI_STATUS => {
                Err(failure(format!("/{to} cannot be replaced; check whether it is locked")))
            }
            _ => Ok(()),
        }
    }

    async fn remove(&self, key: &Key) -> Result<()> {
        self.store.delete(key).await
    }

    async fn list(&self, directory: &Key) -> Result<ListResult> {
        self.store.list_with_delimiter(Some(directory)).await
    }

    async fn is_directory(&self, key: &Key) -> Result<bool> {
        let response =
            match send(self.request("PROPFIND", &self.url(key)).header("Depth", "0"), key).await {
                Err(Error::NotFound { .. }) => return Ok(false),
                response => response?,
            };
        let body = response.bytes().await.map_err(|error| failure(root_cause(&error)))?;
        let properties = String::from_utf8_lossy(&body);
        let mut elements =
            properties.split('<').filter_map(|tag| tag.split([' ', '/', '>']).next());
        Ok(elements.any(|name| name.rsplit(':').next() == Some("collection")))
    }

    async fn create_directory(&self, key: &Key) -> Result<()> {
        send(self.request("MKCOL", &format!("{}/", self.url(key))), key).await.map(drop)
    }
}

/// Sends a request about `key`, and explains a failure.
async fn send(request: RequestBuilder, key: &Key) -> Result<Response> {
    let response = request.send().await.map_err(|error| {
        // A server that cannot store an upload may close the connection before its response is read.
        let advice = if error.is_connect() {
            ""
        } else {
            "; check the network, and the server's free space"
        };
        failure(format!(
            "the connection to the WebDAV server failed: {}{advice}",
            root_cause(&error)
        ))
    })?;
    let (status, path) = (response.status(), format!("/{key}"));
    let advice = match status {
        _ if status.is_success() => return Ok(response),
        StatusCode::NOT_FOUND => return Err(not_found(key)),
        StatusCode::UNAUTHORIZED => {
            return Err(Error::Unauthenticated {
                path,
                source: "check the user name and WEBDAV_PASSWORD".into(),
            });
        }
        StatusCode::FORBIDDEN => {
            return Err(Error::PermissionDenied { path, source: status.to_string().into() });
        }
        StatusCode::INSUFFICIENT_STORAGE => "check the server's free space and quota",
        StatusCode::PAYLOAD_TOO_LARGE => "raise the server's limit on the size of a request",
        StatusCode::METHOD_NOT_ALLOWED | StatusCode::NOT_IMPLEMENTED => {
            "check that WebDAV is enabled for this path"
        }
        _ => "see the server's log",
    };
    Err(failure(format!("the WebDAV server responded with {status} for {path}; {advice}")))
}
