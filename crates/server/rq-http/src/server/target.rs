//! Accepts query strings that the HTTP library refuses, but clients send.
//!
//! SQL typed into a URL is often longer than 64 KiB, or contains `"`, `<`, `>` or `#` unescaped. The library refuses
//! both; rqlite accepts both. So request lines are inspected as they arrive, and such a query is replaced by a short
//! token and stored for the handler.
//!
//! - Only the query between the first `?` and the next space of a well-formed request line is ever changed. No line is
//!   added, removed or moved, so the library still does all framing of messages.
//! - A line that is over the header limit is passed on unchanged, and refused by the library.

use std::sync::Mutex;

use rq_sync::lock;

/// The longest request target that the HTTP library accepts.
const TARGET_BYTES: usize = 65_534;

/// The longest method, including the following space, in a request line that is rewritten.
const METHOD_BYTES: usize = 16;

/// The placeholder for a query string that is stashed; a number follows.
const TOKEN: &str = "rq-query-kept-aside=";

/// The stored query for the next request, and the number of its token.
#[derive(Debug, Default)]
pub(crate) struct QueryStash(Mutex<(u64, Option<String>)>);

impl QueryStash {
    /// Takes the query for a token; `None` if `query` is not a token from here.
    pub(crate) fn take(&self, query: &str) -> Option<String> {
        let number: u64 = query.strip_prefix(TOKEN)?.parse().ok()?;
        let mut stash = lock(&self.0);
        if stash.0 == number { stash.1.take() } else { None }
    }

    /// Stores a query and returns its token.
    fn put(&self, query: String) -> String {
        let mut stash = lock(&self.0);
        stash.0 += 1;
        stash.1 = Some(query);
        format!("{TOKEN}{}", stash.0)
    }
}

/// What to do with the first bytes of a request.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Inspection {
    /// Pass the bytes on unchanged.
    Pass,
    /// The first line is not complete; more is needed.
    More,
    /// Replace the inspected bytes with these.
    Replace(Vec<u8>),
}

/// Inspects the first bytes of a request.
pub(crate) fn inspect(bytes: &[u8], stash: &QueryStash) -> Inspection {
    let Some(end) = bytes.iter().position(|byte| *byte == b'\n') else {
        return if may_become_request(bytes) { Inspection::More } else { Inspection::Pass };
    };
    let (line, rest) = bytes.split_at(end);
    let Some(query) = query_of(line) else { return Inspection::Pass };
    if query.target_bytes <= TARGET_BYTES && query.text.iter().all(|byte| is_accepted(*byte)) {
        return Inspection::Pass;
    }
    let token = stash.put(String::from_utf8_lossy(query.text).into_owned());
    let mut replaced = Vec::with_capacity(bytes.len() - query.text.len() + token.len());
    replaced.extend_from_slice(&line[..query.start]);
    replaced.extend_from_slice(token.as_bytes());
    replaced.extend_from_slice(&line[query.start + query.text.len()..]);
    replaced.extend_from_slice(rest);
    Inspection::Replace(replaced)
}

struct Query<'a> {
    /// Where the query string starts in the line.
    start: usize,
    text: &'a [u8],
    target_bytes: usize,
}

/// Finds the query in a request line of HTTP/1: `METHOD /path?query HTTP/1.x`.
fn query_of(line: &[u8]) -> Option<Query<'_>> {
    let mut words = line.split(|byte| *byte == b' ');
    let (method, target, version) = (words.next()?, words.next()?, words.next()?);
    let is_http1 = version.starts_with(b"HTTP/1.") && words.next().is_none();
    if !is_http1 || method.is_empty() || !method.iter().all(u8::is_ascii_uppercase) {
        return None;
    }
    let mark = target.iter().position(|byte| *byte == b'?')?;
    let text = &target[mark + 1..];
    // The library refuses control characters itself.
    if !target.starts_with(b"/") || text.iter().any(u8::is_ascii_control) {
        return None;
    }
    Some(Query { start: method.len() + 1 + mark + 1, text, target_bytes: target.len() })
}

/// Whether an incomplete line can still become a request line that has to be changed.
fn may_become_request(bytes: &[u8]) -> bool {
    let start = &bytes[..bytes.len().min(METHOD_BYTES)];
    match start.iter().position(|byte| *byte == b' ') {
        Some(blank) => {
            start[..blank].iter().all(u8::is_ascii_uppercase)
                && start.get(blank + 1).is_none_or(|byte| *byte == b'/')
        }
        None => start.len() < METHOD_BYTES && start.iter().all(u8::is_ascii_uppercase),
    }
}

/// Whether the HTTP library accepts a byte as part of a query.
fn is_accepted(byte: u8) -> bool {
    matches!(byte, b'!' | b'$'..=b';' | b'=' | b'?'..=b'~')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn replaced(head: &str) -> Option<(String, String)> {
        let stash = QueryStash::default();
        match inspect(head.as_bytes(), &stash) {
            Inspection::Replace(bytes) => {
                let query = stash.take(&format!("{TOKEN}1")).unwrap();
                Some((String::from_utf8(bytes).unwrap(), query))
            }
            Inspection::Pass => None,
            Inspection::More => panic!("complete"),
        }
    }

    #[test]
    fn ordinary_heads_pass() {
        for head in [
            "GET / HTTP/1.1\r\nHost: x\r\n\r\n",
            "GET /db/query?q=SELECT%201&x=!$'()*+,;:@[\\]^_`{|}~ HTTP/1.1\r\n",
            "GET /a\"b HTTP/1.1\r\n",
            "GET /?q=\"a b\" HTTP/1.1\r\n",
            "GET /?q=\"\u{1}\" HTTP/1.1\r\n",
            "get /?q=\"\" HTTP/1.1\r\n",
            "GET http://host/?q=\"\" HTTP/1.1\r\n",
            "PRI * HTTP/2.0\r\n",
            "X-Header: GET /?q=\" HTTP/1.1\r\n",
            "\r\nGET /?q=\" HTTP/1.1\r\n",
        ] {
            assert_eq!(replaced(head), None, "{head:?}");
        }
    }

    #[test]
    fn unescaped_queries_are_stashed() {
        let (head, query) =
            replaced("GET /db/query?q=SELECT+\"a\"+<>+#é&pretty HTTP/1.1\r\nHost: x\r\n\r\nrest")
                .unwrap();
        assert_eq!(head, format!("GET /db/query?{TOKEN}1 HTTP/1.1\r\nHost: x\r\n\r\nrest"));
        assert_eq!(query, "q=SELECT+\"a\"+<>+#é&pretty");
    }

    #[test]
    fn long_queries_are_stashed() {
        let long = "x".repeat(TARGET_BYTES);
        let (head, query) = replaced(&format!("GET /db/query?q={long} HTTP/1.0\r\n")).unwrap();
        assert_eq!(head, format!("GET /db/query?{TOKEN}1 HTTP/1.0\r\n"));
        assert_eq!(query.len(), TARGET_BYTES + 2);
    }

    #[test]
    fn only_a_possible_request_line_is_buffered() {
        let stash = QueryStash::default();
        for (bytes, expected) in [
            ("G", Inspection::More),
            ("GET", Inspection::More),
            ("GET ", Inspection::More),
            ("GET /db", Inspection::More),
            ("PRI * HT", Inspection::Pass),
            ("Host: x", Inspection::Pass),
            ("\u{16}\u{3}", Inspection::Pass),
            ("AVERYLONGWORDWITHOUTEND", Inspection::Pass),
        ] {
            assert_eq!(inspect(bytes.as_bytes(), &stash), expected, "{bytes:?}");
        }
    }

    #[test]
    fn a_token_is_valid_once_and_cannot_be_forged() {
        let stash = QueryStash::default();
        let token = stash.put("a".to_owned());
        assert_eq!(stash.take("rq-query-kept-aside=7"), None);
        assert_eq!(stash.take("q=1"), None);
        assert_eq!(stash.take(&token), Some("a".to_owned()));
        assert_eq!(stash.take(&token), None);
    }
}
