//! The layer between the library and its HTTP client: limits the wait for a response and for its data,
//! repeats a request that gets none, and tells the library which failures to retry.

use std::{error::Error, time::Duration};

use async_trait::async_trait;
use futures_util::{StreamExt as _, stream};
use http::{HeaderValue, Method, StatusCode, header::DATE};
use http_body_util::{BodyExt as _, StreamBody};
use object_store::{
    ClientOptions, PutPayload, RetryConfig,
    client::{
        HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpRequestBody,
        HttpResponse, HttpResponseBody, HttpService, ReqwestConnector,
    },
};
use tokio::time::Instant;

use super::{
    READ_TIMEOUT,
    explain::{TLS_FAILURES, element, root_cause},
    listing,
    silence::{self, ConditionalWrite, Departure, SIGNATURE_LIFETIME, Silence},
};
use crate::Step;

/// How long the store may take to begin its response, after the request has been sent.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);

/// Creates the library's HTTP clients, each inside a [`Layer`].
#[derive(Debug)]
pub(super) struct LayerConnector {
    repeats: bool,
}

impl LayerConnector {
    pub(super) fn new(retries: &RetryConfig) -> Self {
        Self { repeats: silence::is_repeated(retries) }
    }
}

impl HttpConnector for LayerConnector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        let client = ReqwestConnector::default().connect(options)?;
        Ok(HttpClient::new(Layer { client, repeats: self.repeats }))
    }
}

#[derive(Debug)]
pub(super) struct Layer {
    pub(super) client: HttpClient,
    /// Whether an unanswered request is sent again.
    pub(super) repeats: bool,
}

impl Layer {
    /// Sends a request, and advances the current step while the response arrives.
    async fn execute(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let response = self.client.execute(request).await?.map(with_read_timeout);
        // An error that the library retries is no progress.
        if !response.status().is_success() {
            return Ok(response);
        }

        let step = Step::current();
        let count_frame = move |frame| {
            step.advance();
            frame
        };
        Ok(response.map(|body| HttpResponseBody::new(body.map_frame(count_frame))))
    }

    /// Makes one attempt, and corrects its response for the library.
    async fn attempt(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let timeout = timeout_of(&request);
        let is_head = request.method() == Method::HEAD;
        let is_listing = request.uri().query().is_some_and(listing::is_listing);
        let (departure, request) = observe_body(request).await?;
        let response =
            departure.await_response(timeout, self.execute(request)).await.map_err(timed_out)?;

        let response = response.map_err(|error| match is_tls_failure(&error) {
            true => HttpError::new(HttpErrorKind::Unknown, error),
            false => error,
        })?;
        if response.status() == StatusCode::BAD_REQUEST && !is_head {
            return with_timeout_status(response).await;
        }
        if !is_listing || !response.status().is_success() {
            return Ok(with_error_body(response, is_head));
        }
        let (head, body) = response.into_parts();
        let page = String::from_utf8_lossy(&body.bytes().await?).into_owned();
        Ok(HttpResponse::from_parts(head, listing::without_invalid_names(page).into()))
    }
}

#[async_trait]
impl HttpService for Layer {
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        add_date(&mut request);
        if let Some(write) = request.extensions().get::<ConditionalWrite>().cloned() {
            let outcome = self.attempt(request).await;
            if outcome.as_ref().map_or(true, |response| response.status().is_server_error()) {
                write.note_doubt();
            }

            // The library would repeat a write whose condition is emulated, without checking that again.
            return outcome.map_err(|error| {
                if silence::is_unanswered(&error) {
                    HttpError::new(HttpErrorKind::Unknown, error)
                } else {
                    error
                }
            });
        }

        let began = Instant::now();
        let is_repeated = |error: &HttpError| {
            self.repeats && silence::is_silence(error) && began.elapsed() < SIGNATURE_LIFETIME
        };
        silence::repeat_while(is_repeated, || self.attempt(request.clone())).await
    }
}

/// Replaces the body of a request by one whose departure is observed.
async fn observe_body(request: HttpRequest) -> Result<(Departure, HttpRequest), HttpError> {
    let (head, mut body) = request.into_parts();
    // The client announces the length of a body only if that is a single buffer, so the kind must not change.
    let is_single_buffer = body.as_bytes().is_some();
    let mut chunks = Vec::new();
    while let Some(frame) = body.frame().await {
        chunks.extend(frame?.into_data());
    }

    let (departure, mut chunks) = Departure::observe(chunks);
    let body: HttpRequestBody = if is_single_buffer {
        chunks.pop().unwrap_or_default().into()
    } else {
        PutPayload::from_iter(chunks).into()
    };
    Ok((departure, HttpRequest::from_parts(head, body)))
}

fn timed_out(silence: Silence) -> HttpError {
    HttpError::new(HttpErrorKind::Timeout, silence)
}

/// Makes a body fail once it has been silent for [`READ_TIMEOUT`].
fn with_read_timeout(body: HttpResponseBody) -> HttpResponseBody {
    let frames = stream::try_unfold(body, |mut body| async move {
        let Ok(frame) = tokio::time::timeout(READ_TIMEOUT, body.frame()).await else {
            return Err(timed_out(Silence::Data(READ_TIMEOUT)));
        };
        Ok(frame.transpose()?.map(|frame| (frame, body)))
    });
    HttpResponseBody::new(StreamBody::new(frames.fuse()))
}

/// S3 reports an upload that has paused with status 400. The library retries only status 408.
async fn with_timeout_status(response: HttpResponse) -> Result<HttpResponse, HttpError> {
    let (mut head, body) = response.into_parts();
    let body = body.bytes().await?;
    if element(&String::from_utf8_lossy(&body), "Code") == Some("RequestTimeout") {
        head.status = StatusCode::REQUEST_TIMEOUT;
    }
    Ok(HttpResponse::from_parts(head, body.into()))
}

/// Google's reference requires a `Date` header. Signed requests to the other providers already have a date.
fn add_date(request: &mut HttpRequest) {
    if !request.headers().keys().any(|name| name.as_str().ends_with("date")) {
        let now = jiff::Timestamp::now().strftime("%a, %d %b %Y %H:%M:%S GMT").to_string();
        request.headers_mut().insert(DATE, HeaderValue::try_from(now).expect("a date is ASCII"));
    }
}

fn timeout_of(request: &HttpRequest) -> Duration {
    let is_copy = request.headers().keys().any(|name| name.as_str().ends_with("-copy-source"));
    let is_block_list = request.uri().query().is_some_and(|query| query.contains("comp=blocklist"));
    // Copying an object, or assembling its parts, takes time in proportion to its size.
    if is_copy || is_block_list || request.method() == Method::POST {
        return READ_TIMEOUT;
    }
    RESPONSE_TIMEOUT
}

fn is_tls_failure(error: &dyn Error) -> bool {
    let cause = root_cause(error);
    TLS_FAILURES.iter().any(|mark| cause.contains(mark))
}

/// The library retries 501 like any server error, and drops the header that names a bucket's region. Both responses
/// become a 400 whose body has the information.
fn with_error_body(response: HttpResponse, is_head: bool) -> HttpResponse {
    let region = response.headers().get("x-amz-bucket-region").and_then(|it| it.to_str().ok());
    let body = match (response.status(), region) {
        (StatusCode::NOT_IMPLEMENTED, _) => {
            "<Code>NotImplemented</Code><Message>status 501</Message>".to_owned()
        }
        (StatusCode::MOVED_PERMANENTLY, Some(region)) => format!(
            "<Code>PermanentRedirect</Code><Message>it is in {region}</Message><Region>{region}</Region>"
        ),
        // The response to HEAD has no body.
        (StatusCode::BAD_REQUEST, Some(region)) if is_head => format!("<Region>{region}</Region>"),
        _ => return response,
    };
    let mut response = HttpResponse::new(format!("<Error>{body}</Error>").into());
    *response.status_mut() = StatusCode::BAD_REQUEST;
    response
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use object_store::ClientConfigKey;
    use tokio::time::sleep;

    use super::*;

    /// Takes ten minutes to receive a request. Its response has ten bytes, with this pause before each.
    #[derive(Debug)]
    struct SlowStore(Duration);

    #[async_trait]
    impl HttpService for SlowStore {
        async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
            sleep(2 * READ_TIMEOUT).await;
            drop(request);
            let pause = self.0;
            let frames = stream::iter(0..10).then(move |_| async move {
                sleep(pause).await;
                HttpResponseBody::from(Bytes::from_static(b"x")).frame().await.unwrap()
            });
            Ok(HttpResponse::new(HttpResponseBody::new(StreamBody::new(frames))))
        }
    }

    #[tokio::test(start_paused = true)]
    async fn silence_ends_a_transfer_but_its_length_does_not() {
        let options = crate::cloud::client_options(None, None).unwrap();
        for key in [ClientConfigKey::Timeout, ClientConfigKey::ReadTimeout] {
            assert_eq!(options.get_config_value(&key), None);
        }

        let transfer = async |pause| {
            let part = HttpRequest::new(vec![0_u8; 16 << 20].into());
            let layer = Layer { client: HttpClient::new(SlowStore(pause)), repeats: true };
            layer.call(part).await.unwrap().into_body().bytes().await
        };
        assert_eq!(transfer(READ_TIMEOUT / 2).await.unwrap().len(), 10);
        let error = transfer(2 * READ_TIMEOUT).await.unwrap_err();
        assert!(error.to_string().contains("no data within 300 s"), "{error}");
    }
}
