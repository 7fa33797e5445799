//! Names a Cloud KMS key in each request that creates an object in Google Cloud Storage (CMEK).

use async_trait::async_trait;
use http::{HeaderValue, Method};
use object_store::{
    ClientOptions,
    client::{HttpClient, HttpConnector, HttpError, HttpRequest, HttpResponse, HttpService},
};

use super::http::LayerConnector;
use crate::OpenError;

/// The header of Google's XML API that selects the key.
const KEY_HEADER: &str = "x-goog-encryption-kms-key-name";

/// Checks the resource name of a key. Google always uses the key's primary version, and accepts no other.
pub(super) fn parse(name: &str) -> Result<HeaderValue, OpenError> {
    let parts: Vec<_> = name.split('/').collect();
    let has_labels =
        matches!(parts[..], ["projects", _, "locations", _, "keyRings", _, "cryptoKeys", _]);
    match HeaderValue::try_from(name) {
        Ok(value) if has_labels && !parts.contains(&"") => Ok(value),
        _ => Err(OpenError::Setting(format!(
            "the KMS key name {name:?} is not of the form \
             projects/PROJECT/locations/LOCATION/keyRings/RING/cryptoKeys/KEY"
        ))),
    }
}

/// Creates HTTP clients that name the key, if there is one.
#[derive(Debug)]
pub(super) struct KeyConnector {
    pub(super) inner: LayerConnector,
    pub(super) key: Option<HeaderValue>,
}

impl HttpConnector for KeyConnector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let client = self.inner.connect(options)?;
        Ok(match self.key.clone() {
            Some(key) => HttpClient::new(KeyLayer { client, key }),
            None => client,
        })
    }
}

#[derive(Debug)]
struct KeyLayer {
    client: HttpClient,
    key: HeaderValue,
}

#[async_trait]
impl HttpService for KeyLayer {
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        if creates_object(&request) {
            request.headers_mut().insert(KEY_HEADER, self.key.clone());
        }
        self.client.execute(request).await
    }
}

/// Whether a request stores or copies an object, or begins a multipart upload, whose parts inherit its key.
fn creates_object(request: &HttpRequest) -> bool {
    let query = request.uri().query().unwrap_or_default();
    match *request.method() {
        Method::PUT => !query.contains("uploadId="),
        Method::POST => query.trim_end_matches('=') == "uploads",
        _ => false,
    }
}
