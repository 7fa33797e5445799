//! Encodes HTTP headers for the internode transport, as lines of `name:value`. No header can contain a line feed.

use bytes::Bytes;
use http::{HeaderMap, HeaderName, HeaderValue, header::CONNECTION};

/// Encodes all headers except the one that concerns only a connection.
pub(crate) fn encode(headers: &HeaderMap) -> Bytes {
    let relayed = headers.iter().filter(|(name, _)| **name != CONNECTION);
    let parts =
        relayed.flat_map(|(name, value)| [name.as_str().as_bytes(), b":", value.as_bytes(), b"\n"]);
    parts.flatten().copied().collect()
}

/// Returns `None` if the headers are malformed.
pub(super) fn decode(bytes: &[u8]) -> Option<HeaderMap> {
    let mut headers = HeaderMap::new();
    for line in bytes.split(|byte| *byte == b'\n').filter(|line| !line.is_empty()) {
        let colon = line.iter().position(|byte| *byte == b':')?;
        let name = HeaderName::from_bytes(&line[..colon]).ok()?;
        let value = HeaderValue::from_bytes(&line[colon + 1..]).ok()?;
        // Handlers read only the first value of a header. The map limits the number of names.
        headers.try_entry(name).ok()?.or_try_insert(value).ok()?;
    }
    Some(headers)
}
