//! The WebDAV protocol. The library's HTTP store downloads and deletes; the other requests are made
//! here. They allow for a proxy that terminates TLS, or drops `Content-Length`.

use std::{
    convert::Infallible,
    fs,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

use async_trait::async_trait;
use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use futures_util::{
    StreamExt as _, TryStreamExt as _,
    stream::{self, BoxStream},
};
use http::{HeaderMap, HeaderValue, Method, StatusCode, header};
use object_store::{
    Attributes, Error, GetOptions, GetResult, GetResultPayload, ListResult, ObjectMeta,
    ObjectStore as _, ObjectStoreExt as _, Result, RetryConfig,
    http::{HttpBuilder, HttpStore},
    path::Path as Key,
};
use reqwest::{Body, Certificate, Client, RequestBuilder, Response, Url, redirect};

use super::{
    READ_TIMEOUT,
    bucket::Connector,
    client_options, endpoint_url,
    explain::{MISSING_LENGTH, TLS_FAILURES, root_cause},
    file_server::{Address, FileServer, FileStore, failure, not_found, silent},
    http::LayerConnector,
    propfind::{self, Resource},
    settings::{StoreSettings, Variables, given},
    silence::{Silence, is_silence},
};
use crate::{OpenError, Step};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const RETRY_DELAY: Duration = Duration::from_millis(200);

#[derive(Debug)]
struct WebDavServer {
    store: HttpStore,
    client: Client,
    origin: Url,
    retries: RetryConfig,
    /// The index of the form of `Destination` that the server last accepted.
    destination_form: AtomicUsize,
    /// Whether a download has lacked `Content-Length`, which the library requires.
    omits_length: AtomicBool,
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
            .redirect(redirect::Policy::custom(follow_unless_directory))
            .connect_timeout(CONNECT_TIMEOUT)
            .build()
            .map_err(|error| failure(root_cause(&error)))?;
        let store = HttpBuilder::new()
            .with_url(&endpoint)
            .with_client_options(options.clone())
            .with_http_connector(LayerConnector::new(&retries))
            .with_retry(retries.clone())
            .build()?;
        let server = WebDavServer {
            store,
            client,
            origin: origin.clone(),
            retries: retries.clone(),
            destination_form: AtomicUsize::new(0),
            omits_length: AtomicBool::new(false),
        };
        Ok(Arc::new(FileStore::new(server).with_retries(&retries)))
    }))
}

/// A server redirects the name of a directory to that name with a slash. Behind a proxy, the target
/// may have the wrong scheme or host.
fn follow_unless_directory(attempt: redirect::Attempt<'_>) -> redirect::Action {
    let has_slash = |url: &Url| url.path().ends_with('/');
    if has_slash(attempt.url()) && !attempt.previous().iter().any(has_slash) {
        return attempt.stop();
    }
    redirect::Policy::default().redirect(attempt)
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

    /// Requests properties, and retries transient failures. A missing resource has none.
    async fn properties(&self, key: &Key, depth: &str) -> Result<Vec<Resource>> {
        let mut url = self.url(key);
        let (began, mut retries) = (Instant::now(), 0);
        loop {
            let sending = self.request("PROPFIND", &url).header("Depth", depth).send();
            let Ok(outcome) = tokio::time::timeout(READ_TIMEOUT, sending).await else {
                return Err(silent(Silence::Response(READ_TIMEOUT)));
            };
            let error = match outcome {
                Ok(response) if response.status() == StatusCode::NOT_FOUND => return Ok(Vec::new()),
                Ok(response) if response.status().is_redirection() && !url.ends_with('/') => {
                    url.push('/');
                    continue;
                }
                Ok(response) => {
                    let status = response.status();
                    let is_final =
                        status.is_client_error() && status != StatusCode::TOO_MANY_REQUESTS;
                    match read_properties(response, key).await {
                        Err(error) if !is_final && !is_silence(&error) => error,
                        result => return result,
                    }
                }
                Err(error) if TLS_FAILURES.iter().any(|mark| root_cause(&error).contains(mark)) => {
                    return Err(connection_failure(&error));
                }
                Err(error) => connection_failure(&error),
            };
            if retries == self.retries.max_retries || began.elapsed() > self.retries.retry_timeout {
                return Err(error);
            }
            retries += 1;
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    async fn resource(&self, key: &Key) -> Result<Option<Resource>> {
        Ok(self.properties(key, "0").await?.into_iter().next())
    }

    /// Reads a file, taking its size from its properties.
    async fn read_without_length(&self, key: &Key, options: GetOptions) -> Result<GetResult> {
        let file = self.resource(key).await?.filter(|resource| !resource.is_directory);
        let meta = describe(key.clone(), &file.ok_or_else(|| not_found(key))?)?;
        let (mut request, mut range) = (self.request("GET", &self.url(key)), 0..meta.size);
        if let Some(wanted) = &options.range {
            range = wanted.as_range(meta.size).map_err(|error| failure(error.to_string()))?;
            request = request.header(header::RANGE, wanted.to_string());
        }
        let mut chunks = stream::empty().boxed();
        if !options.head {
            let response = send(request, key).await?;
            if options.range.is_some() && response.status() != StatusCode::PARTIAL_CONTENT {
                return Err(failure("the WebDAV server does not support range requests"));
            }
            chunks = stream::try_unfold(response, next_chunk).boxed();
        }
        let (payload, attributes) = (GetResultPayload::Stream(chunks), Attributes::new());
        Ok(GetResult { payload, meta, range, attributes, extensions: Default::default() })
    }

    /// Sends `MOVE`. A server behind a proxy takes the public URL of `to` for that of another
    /// server, so the path alone and the URL without TLS are tried too.
    async fn send_move(&self, from: &Key, to: &Key) -> Result<Response> {
        let url = self.url(to);
        let path = url[self.origin.as_str().trim_end_matches('/').len()..].to_owned();
        let destinations = [url.clone(), path, url.replacen("https://", "http://", 1)];
        let first_form = self.destination_form.load(Relaxed);
        let mut form = first_form;
        loop {
            let request = self
                .request("MOVE", &self.url(from))
                .header("Destination", &destinations[form])
                .header("Overwrite", "T");
            let response = request.send().await.map_err(|error| connection_failure(&error))?;
            if response.status().is_success() {
                self.destination_form.store(form, Relaxed);
            }
            form = (form + 1) % destinations.len();
            let is_rejected =
                matches!(response.status(), StatusCode::BAD_GATEWAY | StatusCode::BAD_REQUEST);
            if !is_rejected || form == first_form {
                return check_status(response, to);
            }
        }
    }
}

#[async_trait]
impl FileServer for WebDavServer {
    async fn read(&self, key: &Key, options: GetOptions) -> Result<GetResult> {
        // `HEAD` cannot tell a file from the index page of a directory.
        if !options.head && !self.omits_length.load(Relaxed) {
            match self.store.get_opts(key, options.clone()).await {
                Err(error) if root_cause(&error).contains(MISSING_LENGTH) => {
                    self.omits_length.store(true, Relaxed);
                }
                result => return result,
            }
        }
        self.read_without_length(key, options).await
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
        match self.send_move(from, to).await?.status() {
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
        let resources = self.properties(directory, "1").await?;
        let (mut common_prefixes, mut objects) = (Vec::new(), Vec::new());
        for resource in resources {
            let Ok(key) = Key::parse(&resource.path) else { continue };
            if key.parts().count() <= directory.parts().count() {
                continue;
            }
            if resource.is_directory {
                common_prefixes.push(key);
            } else {
                objects.push(describe(key, &resource)?);
            }
        }
        Ok(ListResult { common_prefixes, objects, extensions: Default::default() })
    }

    async fn is_directory(&self, key: &Key) -> Result<bool> {
        Ok(self.resource(key).await?.is_some_and(|resource| resource.is_directory))
    }

    async fn create_directory(&self, key: &Key) -> Result<()> {
        send(self.request("MKCOL", &format!("{}/", self.url(key))), key).await.map(drop)
    }
}

async fn read_properties(response: Response, key: &Key) -> Result<Vec<Resource>> {
    let url = response.url().clone();
    let chunks = stream::try_unfold(check_status(response, key)?, next_chunk);
    let body = chunks.try_collect::<Vec<_>>().await?.concat();
    propfind::parse(&body, &url).map_err(|reason| {
        failure(format!(
            "the WebDAV server sent an invalid listing of /{key}: {reason}; see the server's log"
        ))
    })
}

fn describe(location: Key, file: &Resource) -> Result<ObjectMeta> {
    let (Some(size), Some(modified)) = (file.bytes, file.modified) else {
        return Err(failure(format!(
            "the WebDAV server does not report the size and time of /{location}"
        )));
    };
    Ok(ObjectMeta { location, last_modified: modified.into(), size, e_tag: None, version: None })
}

async fn next_chunk(mut response: Response) -> Result<Option<(Bytes, Response)>> {
    let Ok(chunk) = tokio::time::timeout(READ_TIMEOUT, response.chunk()).await else {
        return Err(silent(Silence::Data(READ_TIMEOUT)));
    };
    Step::current().advance();
    Ok(chunk.map_err(|error| connection_failure(&error))?.map(|chunk| (chunk, response)))
}

/// Sends a request about `key`, and explains a failure.
async fn send(request: RequestBuilder, key: &Key) -> Result<Response> {
    check_status(request.send().await.map_err(|error| connection_failure(&error))?, key)
}

fn connection_failure(error: &reqwest::Error) -> Error {
    // A server that cannot store an upload may close the connection before its response is read.
    let advice =
        if error.is_connect() { "" } else { "; check the network, and the server's free space" };
    failure(format!("the connection to the WebDAV server failed: {}{advice}", root_cause(error)))
}

fn check_status(response: Response, key: &Key) -> Result<Response> {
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
        StatusCode::LENGTH_REQUIRED => "let the server and its proxy accept chunked uploads",
        StatusCode::PAYLOAD_TOO_LARGE => "raise the server's limit on the size of a request",
        StatusCode::METHOD_NOT_ALLOWED | StatusCode::NOT_IMPLEMENTED => {
            "check that WebDAV is enabled for this path"
        }
        _ => "see the server's log",
    };
    Err(failure(format!("the WebDAV server responded with {status} for {path}; {advice}")))
}
