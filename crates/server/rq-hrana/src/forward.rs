//! The messages with which a node forwards a request to the owner of its stream.
//!
//! Each is a line of JSON, followed by the body of the client's request or of the response.

use std::time::Duration;

use bytes::Bytes;
use rq_node::{BeginOption, Caller, Level, Route, SessionRights, SessionState};
use rq_security::Credentials;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::{Form, HranaRequest, Rejection};

#[derive(Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "the options are independent")]
struct RequestHead {
    is_cursor: bool,
    level: String,
    may_write: bool,
    releases_lock: bool,
    nulls_infinity: bool,
    #[serde(default)]
    begins_immediately: bool,
    /// Set together with `begins_immediately`, which a version without this option follows.
    #[serde(default)]
    begins_concurrently: bool,
    #[serde(default)]
    extends_codes: bool,
    #[serde(default)]
    holds_lock: bool,
    timeout: Duration,
    time_left: Option<Duration>,
    /// The size of the largest response that the sender can hold.
    response_bytes_max: Option<usize>,
}

#[derive(Serialize, Deserialize)]
struct ResponseHead {
    /// The status, code and message of a request that failed as a whole.
    rejection: Option<(u16, String, String)>,
}

pub(crate) fn encode_request(call: &HranaRequest, response_bytes_max: usize) -> Bytes {
    let Caller { route, level, releases_lock, holds_lock, begin, .. } = &call.caller;
    let head = RequestHead {
        is_cursor: call.form == Form::Cursor,
        level: level.name().to_owned(),
        may_write: call.caller.may_write(),
        releases_lock: *releases_lock,
        holds_lock: *holds_lock,
        begins_immediately: *begin != BeginOption::AsWritten,
        begins_concurrently: *begin == BeginOption::Concurrent,
        extends_codes: call.extends_codes,
        nulls_infinity: call.nulls_infinity,
        timeout: route.timeout,
        time_left: call.time_left,
        response_bytes_max: Some(response_bytes_max),
    };
    join(&head, std::slice::from_ref(&call.body))
}

/// Decodes a request of a user with these credentials, who has these `rights` on this node. Also returns the
/// maximum size of the response.
pub(crate) fn decode_request(
    bytes: &Bytes,
    credentials: Option<Credentials>,
    mut rights: SessionRights,
) -> Option<(HranaRequest, usize)> {
    let (head, body): (RequestHead, _) = split(bytes)?;
    let levels = [Level::None, Level::Weak, Level::Linearizable, Level::Strong];
    if !head.may_write {
        rights.writes = None;
    }
    let caller = Caller {
        route: Route { credentials, forward: true, timeout: head.timeout, retries: 0 },
        level: levels.into_iter().find(|level| level.name() == head.level)?,
        rights,
        releases_lock: head.releases_lock,
        holds_lock: head.holds_lock,
        begin: match (head.begins_concurrently, head.begins_immediately) {
            (true, _) => BeginOption::Concurrent,
            (false, true) => BeginOption::Immediate,
            (false, false) => BeginOption::AsWritten,
        },
    };
    let form = if head.is_cursor { Form::Cursor } else { Form::Pipeline };
    let call = HranaRequest {
        form,
        body,
        caller,
        initial_state: SessionState::default(),
        nulls_infinity: head.nulls_infinity,
        extends_codes: head.extends_codes,
        time_left: head.time_left,
    };
    Some((call, head.response_bytes_max.unwrap_or(usize::MAX)))
}

pub(crate) fn encode_response(response: Result<Vec<Bytes>, Rejection>) -> Bytes {
    match response {
        Ok(parts) => join(&ResponseHead { rejection: None }, &parts),
        Err(Rejection { status, code, message }) => {
            join(&ResponseHead { rejection: Some((status, code, message)) }, &[])
        }
    }
}

pub(crate) fn decode_response(bytes: &Bytes) -> Option<Result<Bytes, Rejection>> {
    let (head, body): (ResponseHead, _) = split(bytes)?;
    Some(match head.rejection {
        None => Ok(body),
        Some((status, code, message)) => Err(Rejection { status, code, message }),
    })
}

fn join(head: &impl Serialize, parts: &[Bytes]) -> Bytes {
    let mut bytes = serde_json::to_vec(head).unwrap_or_default();
    bytes.push(b'\n');
    parts.iter().for_each(|part| bytes.extend_from_slice(part));
    bytes.into()
}

fn split<H: DeserializeOwned>(bytes: &Bytes) -> Option<(H, Bytes)> {
    let end = bytes.iter().position(|byte| *byte == b'\n')?;
    Some((serde_json::from_slice(&bytes[..end]).ok()?, bytes.slice(end + 1..)))
}
