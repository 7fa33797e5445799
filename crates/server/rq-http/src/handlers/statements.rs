//! Reads the statements of a request.

use http::header::CONTENT_TYPE;
use rq_api::statement::{DecodeError, DecodeOptions, decode, decode_text};
use rq_sql::Statement;
use tokio::sync::SemaphorePermit;

use crate::limits::SMALL_BODY_BYTES;
use crate::server::{
    error,
    respond::Reply,
    service::{HttpCall, Service},
};

/// The statements of a request.
pub(crate) struct ReceivedStatements {
    /// The statements, none of them empty.
    pub(crate) statements: Vec<Statement>,
    /// The estimated memory of the statements.
    pub(crate) bytes: usize,
}

/// Reads the statements of the body. If `takes_text` is set, a plain-text body is one statement.
///
/// # Errors
/// The reply to send instead.
pub(crate) async fn read(
    call: &mut HttpCall<'_>,
    takes_text: bool,
) -> Result<ReceivedStatements, Reply> {
    let body = call.read_body().await?;
    let _permit = decoding_permit(call.service, &body).await;
    let statements = if takes_text && is_text(call) {
        decode_text(&body)
    } else {
        decode(&body, &options(call))
    };
    match statements {
        Ok(statements) => {
            call.statements = statements.len();
            admit(call, statements).map_err(|refusal| *refusal)
        }
        Err(problem) => Err(error::bad_body(&problem)),
    }
}

/// Reads the statements of a body that is always JSON, including empty ones.
///
/// # Errors
/// The reply to send instead.
pub(crate) async fn read_all(call: &mut HttpCall<'_>) -> Result<Vec<Statement>, Reply> {
    let body = call.read_body().await?;
    let _permit = decoding_permit(call.service, &body).await;
    let options = DecodeOptions { keep_empty: true, ..options(call) };
    let statements = decode(&body, &options).map_err(|problem| error::bad_body(&problem))?;
    Ok(admit(call, statements).map_err(|refusal| *refusal)?.statements)
}

/// Reads the statements of a body that is always JSON, for the queue, where an empty list can have a meaning.
///
/// # Errors
/// The reply to send instead.
pub(crate) async fn read_queued(call: &mut HttpCall<'_>) -> Result<ReceivedStatements, Reply> {
    let body = call.read_body().await?;
    let _permit = decoding_permit(call.service, &body).await;
    // Go encodes a list to which nothing was added as `null`.
    let is_null = body.trim_ascii() == b"null";
    match decode(&body, &options(call)) {
        Ok(statements) => admit(call, statements).map_err(|refusal| *refusal),
        Err(problem)
            if call.params.wait && (is_null || matches!(problem, DecodeError::NoStatements)) =>
        {
            Ok(ReceivedStatements { statements: Vec::new(), bytes: 0 })
        }
        Err(problem) => Err(error::bad_body(&problem)),
    }
}

/// Limits how many large bodies are decoded at once, because their memory is known only afterwards.
async fn decoding_permit<'a>(service: &'a Service, body: &[u8]) -> Option<SemaphorePermit<'a>> {
    if body.len() as u64 <= SMALL_BODY_BYTES {
        return None;
    }
    service.decoders.acquire().await.ok()
}

/// Reserves the memory of decoded statements.
fn admit(
    call: &mut HttpCall<'_>,
    statements: Vec<Statement>,
) -> Result<ReceivedStatements, Box<Reply>> {
    let bytes = rq_node::decoded_bytes(&statements);
    call.reserve(bytes as u64)?;
    Ok(ReceivedStatements { statements, bytes })
}

fn options(call: &HttpCall<'_>) -> DecodeOptions {
    let limits = call.service.limits();
    let unless_off = |limit: usize| if limit == 0 { usize::MAX } else { limit };
    DecodeOptions {
        strict: call.is_strict(),
        keep_empty: false,
        statements_max: unless_off(limits.statements_max),
        parameters_max: unless_off(limits.parameters_max),
    }
}

/// Whether the body is SQL text. Like rqlite, compares only the beginning of the content type, in lower case.
fn is_text(call: &HttpCall<'_>) -> bool {
    let content_type = call.head.headers.get(CONTENT_TYPE);
    content_type.is_some_and(|value| value.as_bytes().starts_with(b"text/plain"))
}
