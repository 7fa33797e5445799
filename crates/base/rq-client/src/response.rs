//! A response: its headers, its streamed body, and the conversion of error responses to errors.

use std::{future::poll_fn, pin::Pin, time::Duration};

use bytes::Bytes;
use http_body::Body as _;
use reqwest::{
    Body, StatusCode,
    header::{CONTENT_TYPE, HeaderMap, SERVER},
};
use rq_api::error::{Code, Outcome, read_header};
use rq_api::rqlite_messages;
use rq_api::{abort_notice, headers, status::Release};
use tokio::time::{Instant, timeout_at};

use crate::{Effect, Error, Host, error::seconds, options::Deadline};

/// The size limit for a body that is read into memory. Backups are streamed.
const WHOLE_BYTES_MAX: usize = 1 << 30;

/// The size limit for the body of an error response; the rest is dropped.
const REFUSAL_BYTES_MAX: usize = 64 << 10;

/// A host's response, whose body has not been read yet.
#[derive(Debug)]
pub struct Response {
    pub(crate) status: StatusCode,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Body,
    /// A chunk that was received, and not yet returned.
    pub(crate) read_ahead: Option<Bytes>,
    pub(crate) host: Host,
    /// The user whose credentials were sent.
    pub(crate) user: Option<String>,
    pub(crate) effect: Effect,
    /// The idle timeout.
    pub(crate) silence: Duration,
    pub(crate) deadline: Option<Deadline>,
}

impl Response {
    /// The host that responded.
    pub fn host(&self) -> &Host {
        &self.host
    }

    /// The status.
    pub fn status(&self) -> StatusCode {
        self.status
    }

    /// The headers.
    pub fn headers(&self) -> &HeaderMap {
        &self.headers
    }

    /// The release of the node that responded; `None` for rqlite. Releases before 0.13 name themselves
    /// only in the header `Server`, which a proxy may replace.
    pub fn release(&self) -> Option<Release> {
        let name = self.headers().get(headers::SERVER).or_else(|| self.headers().get(SERVER))?;
        Release::parse(name.to_str().ok()?.strip_prefix("rqd/")?)
    }

    /// The warnings in the headers.
    pub(crate) fn warnings(&self) -> Vec<String> {
        let values = self.headers().get_all(headers::WARNING).iter();
        let decoded = values.map(|value| percent_encoding::percent_decode(value.as_bytes()));
        decoded.map(|text| text.decode_utf8_lossy().into_owned()).collect()
    }

    /// Returns the next chunk of the body, or `None` at its end.
    ///
    /// # Errors
    /// The body was truncated or timed out, or the node has aborted a backup.
    pub async fn chunk(&mut self) -> Result<Option<Bytes>, Error> {
        let chunk = match self.read_ahead.take() {
            None => self.receive().await?,
            chunk => chunk,
        };
        let is_backup = self.headers().contains_key(headers::INDEX);
        if is_backup && let Some(cause) = chunk.as_deref().and_then(abort_notice::decode) {
            self.read_ahead = self.receive().await.map_err(|_| self.failed_backup(cause))?;
        }
        Ok(chunk)
    }

    fn failed_backup(&self, cause: &str) -> Error {
        Error::Refused {
            host: self.host.to_string(),
            status: StatusCode::INTERNAL_SERVER_ERROR.as_u16(),
            code: Some(Code::Internal),
            outcome: Outcome::NotDone,
            message: format!("the backup failed: {cause}"),
        }
    }

    async fn receive(&mut self) -> Result<Option<Bytes>, Error> {
        let idle_deadline = Instant::now() + self.silence;
        let until = self.deadline.map_or(idle_deadline, |deadline| deadline.at.min(idle_deadline));
        let frame = poll_fn(|context| Pin::new(&mut self.body).poll_frame(context));
        let reason = match timeout_at(until, frame).await {
            Ok(None) => return Ok(None),
            Ok(Some(Ok(frame))) => {
                // Trailers are the last frame.
                let trailers = frame.trailers_ref();
                let cause = trailers.and_then(|trailers| trailers.get(headers::STREAM_ERROR));
                return match cause.filter(|cause| !cause.is_empty()) {
                    Some(cause) => {
                        Err(self.failed_backup(&String::from_utf8_lossy(cause.as_bytes())))
                    }
                    None => Ok(frame.into_data().ok()),
                };
            }
            Ok(Some(Err(_))) => "the response was truncated".to_owned(),
            Err(_)
                if let Some(Deadline { limit, .. }) =
                    self.deadline.filter(|_| until < idle_deadline) =>
            {
                if self.effect == Effect::Read {
                    return Err(Error::TimedOut { host: self.host.to_string(), limit });
                }
                format!("no complete response within {}", seconds(limit))
            }
            Err(_) => format!("the response stalled for {}", seconds(self.silence)),
        };
        Err(self.lost(reason))
    }

    /// Returns the whole body.
    ///
    /// # Errors
    /// As [`Response::chunk`], or it is larger than 1 GiB.
    pub async fn bytes(&mut self) -> Result<Vec<u8>, Error> {
        let mut body = Vec::new();
        while let Some(chunk) = self.chunk().await? {
            if body.len() + chunk.len() > WHOLE_BYTES_MAX {
                return Err(
                    self.lost("the response is larger than 1 GiB; request less data".to_owned())
                );
            }
            body.extend_from_slice(&chunk);
        }
        Ok(body)
    }

    /// Checks that the response is a success and comes from rq or rqlite.
    ///
    /// # Errors
    /// The error that the response reports, or [`Error::NotRq`].
    pub async fn accept(self) -> Result<Self, Error> {
        let status = self.status();
        if status == StatusCode::UNAUTHORIZED {
            return Err(self.unauthorized());
        }
        let content_type = self.headers().get(CONTENT_TYPE).map(|value| value.as_bytes());
        let is_page = content_type.is_some_and(|value| value.starts_with(b"text/html"));
        if is_page && !self.is_gateway_error() {
            return Err(self.not_understood(format!("status {}, an HTML page", status.as_u16())));
        }
        if !status.is_success() {
            return Err(self.refusal().await);
        }
        if !self.is_rq() {
            return Err(self.not_understood(format!("status {}, but not from rq", status.as_u16())));
        }
        Ok(self)
    }

    /// Whether the response comes from rq or rqlite, and not from a proxy.
    pub(crate) fn is_rq(&self) -> bool {
        self.headers().contains_key(headers::ERROR) || self.headers().contains_key(headers::VERSION)
    }

    /// Whether this is a proxy's error about an unreachable node.
    fn is_gateway_error(&self) -> bool {
        !self.is_rq() && matches!(self.status().as_u16(), 502..=504)
    }

    /// Whether the request certainly had no effect here, and another host may be able to serve it.
    pub(crate) fn should_try_next_host(&self) -> bool {
        match self.named() {
            Some((Some(code), Outcome::NotDone)) => matches!(
                code,
                Code::LeaderNotFound
                    | Code::NotLeader
                    | Code::StoreNotOpen
                    | Code::StoreNotReady
                    | Code::ShuttingDown
            ),
            Some(_) => false,
            None => self.effect == Effect::Read && matches!(self.status().as_u16(), 502..=504),
        }
    }

    /// The error for a response whose body reports that the whole request failed.
    pub fn failure(&self, message: String) -> Error {
        refusal(&self.host, self.effect, self.status().as_u16(), self.named(), message)
    }

    /// The error for a response that does not conform to the API.
    pub(crate) fn not_understood(&self, found: String) -> Error {
        // A proxy may have forwarded the request before it failed.
        let may_be_done =
            self.status().is_server_error() || self.status().is_success() && self.is_rq();
        if self.effect == Effect::Write && may_be_done {
            return self.lost(found);
        }
        Error::NotRq { host: self.host.to_string(), found }
    }

    /// The error for an incomplete response.
    pub fn lost(&self, reason: String) -> Error {
        let host = self.host.to_string();
        match self.effect {
            Effect::Read => Error::Interrupted { host, reason },
            Effect::Write => Error::OutcomeUnknown { host, reason },
        }
    }

    fn unauthorized(&self) -> Error {
        let detail = self.headers().get(headers::DETAIL).and_then(|detail| detail.to_str().ok());
        let reason = detail.map(str::to_owned);
        Error::Unauthorized { host: self.host.to_string(), user: self.user.clone(), reason }
    }

    /// Parses the error code and outcome from rq's error header.
    fn named(&self) -> Option<(Option<Code>, Outcome)> {
        self.headers().get(headers::ERROR)?.to_str().ok().map(read_header)
    }

    /// Reads as much of an error response as arrives, and converts it.
    async fn refusal(mut self) -> Error {
        let mut text = Vec::new();
        let until = Instant::now() + self.silence;
        while let Ok(Ok(Some(chunk))) = timeout_at(until, self.chunk()).await {
            text.extend_from_slice(&chunk);
            if text.len() > REFUSAL_BYTES_MAX {
                text.truncate(REFUSAL_BYTES_MAX);
                break;
            }
        }
        let mut message = message_of(&text);
        if self.is_gateway_error() && message.starts_with('<') {
            message = format!(
                "a proxy responded with status {}: it cannot reach a node, or timed out waiting for one",
                self.status()
            );
            // The proxy may already have forwarded the request.
            if self.effect == Effect::Write {
                return self.lost(message);
            }
        } else if self.is_gateway_error() && !message.is_empty() {
            message.push_str(
                "; this error is from a proxy, not a node: check that the proxy can reach a node",
            );
        }
        if message.is_empty() {
            let code = self.named().and_then(|(code, _)| code);
            message = match (code, self.status()) {
                (Some(Code::NotFound) | None, StatusCode::NOT_FOUND) => {
                    "no such path: the path prefix is wrong, or this server version does not support it"
                        .to_owned()
                }
                (Some(code), _) => code.entry().sentence.to_owned(),
                (None, status) => format!("the request failed with status {status}"),
            };
        }
        if let Some(detail) =
            self.headers().get(headers::DETAIL).and_then(|detail| detail.to_str().ok())
        {
            message = format!("{message} ({detail})");
        }
        self.failure(message)
    }
}

/// The message in the body of an error response, which is text, or JSON with only the key `error`.
fn message_of(body: &[u8]) -> String {
    #[derive(serde::Deserialize)]
    #[serde(deny_unknown_fields)]
    struct JsonError {
        error: String,
    }

    match serde_json::from_slice(body) {
        Ok(JsonError { error }) => error,
        Err(_) => String::from_utf8_lossy(body).trim().to_owned(),
    }
}

/// Builds the error for an error response, from rq's error header or else from rqlite's message.
pub(crate) fn refusal(
    host: &Host,
    effect: Effect,
    status: u16,
    named: Option<(Option<Code>, Outcome)>,
    message: String,
) -> Error {
    let (code, outcome) = named.unwrap_or_else(|| {
        let code = rqlite_messages::code_of(&message);
        // Use the code's outcome if there is a code. Otherwise only reads and 4xx are known to have had no effect.
        let is_known = effect == Effect::Read || (400..500).contains(&status);
        let unnamed = if is_known { Outcome::NotDone } else { Outcome::Unknown };
        (code, code.map_or(unnamed, Code::outcome))
    });
    Error::Refused { host: host.to_string(), status, code, outcome, message }
}
