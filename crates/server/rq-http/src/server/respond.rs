//! Builds replies, and writes the headers of every response.
//!
//! Handlers return a [`Reply`]; [`CommonHeaders::build_response`] is the only place that writes headers.

use bytes::Bytes;
use http::{
    HeaderMap, HeaderName, HeaderValue, Response, StatusCode,
    header::{self, InvalidHeaderValue},
};
use rq_node::Level;

use crate::{
    options::Options,
    server::{
        outgoing::{BodyStream, ResponseBody},
        routes::{JSON, TEXT},
    },
};

const X_RQLITE_VERSION: HeaderName = HeaderName::from_static(rq_api::headers::VERSION);
const X_RQLITE_SERVED_BY: HeaderName = HeaderName::from_static(rq_api::headers::SERVED_BY);
pub(crate) const X_RQ_ERROR: HeaderName = HeaderName::from_static(rq_api::headers::ERROR);
const X_RQ_DETAIL: HeaderName = HeaderName::from_static(rq_api::headers::DETAIL);
const X_RQ_WRITE: HeaderName = HeaderName::from_static(rq_api::headers::WRITE);
const X_RQ_LEVEL: HeaderName = HeaderName::from_static(rq_api::headers::LEVEL);
const X_RQ_INDEX: HeaderName = HeaderName::from_static(rq_api::headers::INDEX);
pub(crate) const X_RQ_SHA256: HeaderName = HeaderName::from_static(rq_api::headers::SHA256);

/// The node that served the request, as reported to clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ServedBy {
    /// No node is reported.
    Nobody,
    /// This node, by its advertised HTTP address.
    ThisNode,
    /// The leader, by its internode address.
    Leader(String),
}

impl From<Option<String>> for ServedBy {
    fn from(leader: Option<String>) -> Self {
        leader.map_or(Self::ThisNode, Self::Leader)
    }
}

/// A streamed body, and what is known about it in advance.
#[derive(Debug)]
pub(crate) struct StreamedBody {
    /// The body.
    pub(crate) stream: BodyStream,
    /// The last entry applied to the data in the body, if the body holds data.
    pub(crate) index: Option<u64>,
    /// The cluster whose data the body holds.
    pub(crate) cluster: Option<String>,
    /// Whether the node reports that the database in the body is damaged.
    pub(crate) is_damaged: bool,
    /// When the content was created, as an HTTP date.
    pub(crate) made_at: Option<String>,
    /// The content's SHA-256 checksum in hexadecimal, if known.
    pub(crate) sha256: Option<String>,
    /// The trailer that may follow the body.
    pub(crate) trailer: Option<HeaderName>,
}

/// A response, before its headers are written.
#[derive(Debug)]
pub(crate) struct Reply {
    /// The status code.
    pub(crate) status: StatusCode,
    /// The content type; `None` leaves the header out.
    pub(crate) content_type: Option<&'static str>,
    /// Whether this is a text error, whose type browsers must not guess.
    pub(crate) nosniff: bool,
    /// The node that served the request, as reported to clients.
    pub(crate) served_by: ServedBy,
    /// The read level that was actually used.
    pub(crate) level: Option<Level>,
    /// The value of `Retry-After`, in seconds.
    pub(crate) retry_after: Option<u64>,
    /// The target of a redirect.
    pub(crate) location: Option<String>,
    /// The value of `X-Rq-Error`.
    pub(crate) error: Option<String>,
    /// The value of `X-Rq-Failed-At`.
    pub(crate) failed_at: Option<usize>,
    /// The value of `X-Rq-Write`.
    pub(crate) writes: Option<String>,
    /// The value of `X-Rq-Detail`: details about an error whose body must stay unchanged, because clients compare it.
    pub(crate) detail: Option<String>,
    /// Headers that only this kind of response has, in lower case.
    pub(crate) headers: &'static [(&'static str, &'static str)],
    /// Headers that replace any others of the same name.
    pub(crate) overrides: Option<Box<HeaderMap>>,
    /// Whether to omit `WWW-Authenticate`, so that a browser does not prompt for a password.
    pub(crate) quiet: bool,
    /// Whether to close the connection afterwards.
    pub(crate) close: bool,
    /// The body.
    pub(crate) body: Bytes,
    /// What is sent instead of `body`.
    pub(crate) streamed: Option<StreamedBody>,
}

impl Reply {
    /// A status with an empty body.
    pub(crate) fn empty(status: StatusCode) -> Self {
        Self {
            status,
            content_type: None,
            nosniff: false,
            served_by: ServedBy::Nobody,
            level: None,
            retry_after: None,
            location: None,
            error: None,
            failed_at: None,
            writes: None,
            detail: None,
            headers: &[],
            overrides: None,
            quiet: false,
            close: false,
            body: Bytes::new(),
            streamed: None,
        }
    }

    /// 200 with JSON.
    pub(crate) fn json(body: impl Into<Bytes>) -> Self {
        Self { content_type: Some(JSON), body: body.into(), ..Self::empty(StatusCode::OK) }
    }

    /// Plain text.
    pub(crate) fn text(status: StatusCode, body: impl Into<Bytes>) -> Self {
        Self { content_type: Some(TEXT), body: body.into(), ..Self::empty(status) }
    }

    /// A text error: the message and one line feed.
    pub(crate) fn text_error(status: StatusCode, message: &str) -> Self {
        let mut body = String::with_capacity(message.len() + 1);
        body.push_str(message);
        body.push('\n');
        Self { nosniff: true, ..Self::text(status, body) }
    }

    /// A redirect, with an HTML link if the response has a body.
    pub(crate) fn redirect(status: StatusCode, location: &str, with_body: bool) -> Self {
        let reason = status.canonical_reason().unwrap_or("Moved");
        let (content_type, body) = if with_body {
            let body = format!("<a href=\"{location}\">{reason}</a>.\n\n");
            (Some("text/html; charset=utf-8"), body.into())
        } else {
            (None, Bytes::new())
        };
        Self { content_type, body, location: Some(location.to_owned()), ..Self::empty(status) }
    }

    /// Sets the node that served the request.
    pub(crate) fn served(self, by: ServedBy) -> Self {
        Self { served_by: by, ..self }
    }
}

impl StreamedBody {
    /// A body without metadata.
    pub(crate) fn new(stream: BodyStream) -> Self {
        Self {
            stream,
            index: None,
            cluster: None,
            is_damaged: false,
            made_at: None,
            sha256: None,
            trailer: None,
        }
    }

    /// Writes the body's metadata into the headers.
    fn head(self, headers: &mut HeaderMap) -> BodyStream {
        if let Some(index) = self.index {
            headers.insert(X_RQ_INDEX, HeaderValue::from(index));
        }
        if let Some(Ok(cluster)) = self.cluster.map(HeaderValue::try_from) {
            headers.insert(rq_api::headers::CLUSTER, cluster);
        }
        if self.is_damaged {
            headers.insert(rq_api::headers::DAMAGED, HeaderValue::from(1));
        }
        if let Some(Ok(time)) = self.made_at.map(HeaderValue::try_from) {
            headers.insert(header::LAST_MODIFIED, time);
        }
        if let Some(Ok(sum)) = self.sha256.map(HeaderValue::try_from) {
            headers.insert(X_RQ_SHA256, sum);
        }
        if let Some(name) = self.trailer {
            headers.insert(header::TRAILER, HeaderValue::from(name));
        }
        self.stream
    }
}

/// The headers every response carries.
#[derive(Debug)]
pub(crate) struct CommonHeaders {
    always: HeaderMap,
    served_by: HeaderValue,
}

impl CommonHeaders {
    /// Prepares the headers. Fails if a configured value is not valid in a header.
    pub(crate) fn new(options: &Options) -> Result<Self, InvalidHeaderValue> {
        let mut always = HeaderMap::with_capacity(16);
        always.insert(X_RQLITE_VERSION, HeaderValue::from_str(&options.build.api_version)?);
        let server = HeaderValue::from_str(&format!("rqd/{}", options.build.version))?;
        always.insert(header::SERVER, server.clone());
        always.insert(rq_api::headers::SERVER, server);
        always.insert(
            header::ACCESS_CONTROL_ALLOW_METHODS,
            HeaderValue::from_static("OPTIONS, GET, POST, DELETE"),
        );
        let restricted = options.users.is_restricted();
        always.insert(
            header::ACCESS_CONTROL_ALLOW_HEADERS,
            HeaderValue::from_static(if restricted {
                "Content-Type, Authorization"
            } else {
                "Content-Type"
            }),
        );
        if restricted {
            always
                .insert(header::ACCESS_CONTROL_ALLOW_CREDENTIALS, HeaderValue::from_static("true"));
            always.insert(
                header::WWW_AUTHENTICATE,
                HeaderValue::from_static("Basic realm=\"rqlite\""),
            );
        }
        if let Some(origin) = &options.allow_origin {
            always.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, value_of(origin)?);
        }
        Ok(Self { always, served_by: value_of(&options.advertised)? })
    }

    /// Turns a reply into a response.
    pub(crate) fn build_response(&self, reply: Reply) -> Response<ResponseBody> {
        let mut headers = self.always.clone();
        if let Some(content_type) = reply.content_type {
            headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(content_type));
        }
        if reply.nosniff {
            headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
        }
        match reply.served_by {
            ServedBy::Nobody => {}
            ServedBy::ThisNode => {
                headers.insert(X_RQLITE_SERVED_BY, self.served_by.clone());
            }
            ServedBy::Leader(address) => {
                if let Ok(address) = value_of(&address) {
                    headers.insert(X_RQLITE_SERVED_BY, address);
                }
            }
        }
        if let Some(level) = reply.level {
            headers.insert(X_RQ_LEVEL, HeaderValue::from_static(level.name()));
        }
        if let Some(offset) = reply.failed_at {
            headers.insert(rq_api::headers::FAILED_AT, HeaderValue::from(offset));
        }
        if let Some(seconds) = reply.retry_after {
            headers.insert(header::RETRY_AFTER, HeaderValue::from(seconds));
        }
        // None of these should hold unescaped text from outside; if one does, the header is left out.
        if let Some(Ok(location)) = reply.location.as_deref().map(value_of) {
            headers.insert(header::LOCATION, location);
        }
        if let Some(Ok(error)) = reply.error.map(HeaderValue::try_from) {
            headers.insert(X_RQ_ERROR, error);
        }
        if let Some(Ok(detail)) = reply.detail.as_deref().map(value_of) {
            headers.insert(X_RQ_DETAIL, detail);
        }
        if let Some(Ok(writes)) = reply.writes.map(HeaderValue::try_from) {
            headers.insert(X_RQ_WRITE, writes);
        }
        for (name, value) in reply.headers {
            headers.insert(HeaderName::from_static(name), HeaderValue::from_static(value));
        }
        if let Some(overrides) = reply.overrides {
            headers.extend(*overrides);
        }
        if reply.quiet {
            headers.remove(header::WWW_AUTHENTICATE);
        }
        if reply.close {
            headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
        }
        let body = match reply.streamed {
            None => ResponseBody::whole(reply.body),
            Some(streamed) => ResponseBody::Stream(streamed.head(&mut headers)),
        };
        let mut response = Response::new(body);
        *response.status_mut() = reply.status;
        *response.headers_mut() = headers;
        response
    }
}

/// Converts text to a header value. Unlike `HeaderValue::from_str`, this accepts non-ASCII characters.
fn value_of(text: &str) -> Result<HeaderValue, InvalidHeaderValue> {
    HeaderValue::from_bytes(text.as_bytes())
}
