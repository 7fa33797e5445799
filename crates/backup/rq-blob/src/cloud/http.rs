//! The layer between the library and its HTTP client: limits the wait for a response, and makes permanent failures
//! recognizable, so that they are not retried.

use std::{error::Error, io, time::Duration};

use async_trait::async_trait;
use http::{HeaderValue, Method, StatusCode, header::DATE};
use http_body_util::BodyExt as _;
use object_store::{
    ClientOptions,
    client::{
        HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse,
        HttpResponseBody, HttpService, ReqwestConnector,
    },
};

use super::{
    explain::{TLS_FAILURES, root_cause},
    listing,
};
use crate::{Step, progress::sending_time};

/// How long the store may take to begin its response, after the request has been sent.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);

/// Creates the library's HTTP clients, each inside a [`Layer`].
#[derive(Debug)]
pub(super) struct LayerConnector;

impl HttpConnector for LayerConnector {
    fn connect(&self, options: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(Layer(ReqwestConnector::default().connect(options)?)))
    }
}

#[derive(Debug)]
struct Layer(HttpClient);

impl Layer {
    /// Sends a request, and advances the current step while the response arrives.
    async fn execute(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let response = self.0.execute(request).await?;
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
}

#[async_trait]
impl HttpService for Layer {
    async fn call(&self, mut request: HttpRequest) -> Result<HttpResponse, HttpError> {
        add_date(&mut request);
        let timeout = timeout_of(&request);
        let is_head = request.method() == Method::HEAD;
        let is_listing = request.uri().query().is_some_and(listing::is_listing);
        let Ok(response) = tokio::time::timeout(timeout, self.execute(request)).await else {
            let message = format!("no response within {} s", timeout.as_secs());
            return Err(HttpError::new(HttpErrorKind::Timeout, io::Error::other(message)));
        };
        let response = response.map_err(|error| match is_tls_failure(&error) {
            true => HttpError::new(HttpErrorKind::Unknown, error),
            false => error,
        })?;
        if !is_listing || !response.status().is_success() {
            return Ok(with_error_body(response, is_head));
        }
        let (head, body) = response.into_parts();
        let page = String::from_utf8_lossy(&body.bytes().await?).into_owned();
        Ok(HttpResponse::from_parts(head, listing::without_invalid_names(page).into()))
    }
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
        return super::READ_TIMEOUT;
    }
    RESPONSE_TIMEOUT + sending_time(request.body().content_length())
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
