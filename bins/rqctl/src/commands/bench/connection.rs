//! One connection to a server, which sends requests sequentially.
//!
//! The benchmark often shares CPUs with the server, so each request must be cheap. That is why this module has a
//! minimal HTTP/1.1 client besides `rq-client`: it writes prepared bytes and reuses one buffer for responses. With 64
//! connections, in unoptimized builds, a request costs 27 to 29 µs of CPU time instead of 133 to 137, and the same
//! two-core node handles 1.7 times as many. Hosts with TLS or behind a proxy use `rq-client`.

use std::{
    borrow::Cow,
    io,
    sync::Arc,
    time::{Duration, Instant},
};

use rq_api::headers::{ERROR, LEVEL};
use rq_client::{Client, Direct, Effect, Error, Miss, Request};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    time::timeout,
};

use super::{
    hrana,
    outcome::{RequestFailure, check_body},
    pace::PreciseTimer,
    script::{Delivery, RETURNED_MARK, Script},
};

/// The maximum number of response headers.
const HEADERS_MAX: usize = 64;

/// The size of each read.
const READ_BYTES: usize = 16 << 10;

/// After this idle time, check whether the server has closed the connection.
const IDLE: Duration = Duration::from_secs(1);

/// A connection. It is opened by its first request, and again after a failure.
pub(super) enum Connection {
    /// The minimal HTTP/1.1 client.
    Plain(Plain),
    /// `rq-client`, for TLS and proxies.
    Client(Client),
}

impl Connection {
    /// Sends the generated statements of a script, and checks the responses.
    ///
    /// # Errors
    /// A request failed, or its outcome is unknown.
    pub(super) async fn run(
        &mut self,
        index: usize,
        script: &Script,
        statements: &[String],
        timer: &mut PreciseTimer,
    ) -> Result<(), RequestFailure> {
        let body = match script.delivery {
            Delivery::Native => format!("[{}]", statements.join(",")),
            Delivery::Separate => hrana::separately(statements),
            Delivery::Atomic => hrana::atomically(statements),
            Delivery::Interactive => return self.interact(index, script, statements, timer).await,
        };
        let response = self.send(index, script, &body).await?;
        if script.delivery == Delivery::Native {
            return Ok(());
        }
        hrana::check(&String::from_utf8_lossy(&response))
    }

    /// Runs an interactive transaction, and rolls it back at the first error.
    async fn interact(
        &mut self,
        index: usize,
        script: &Script,
        statements: &[String],
        timer: &mut PreciseTimer,
    ) -> Result<(), RequestFailure> {
        let mut body = hrana::step(None, script.begin);
        let mut returned = None;
        let following = statements.iter().map(String::as_str).chain([hrana::COMMIT]);
        for (position, next) in following.enumerate() {
            let response = self.send(index, script, &body).await?;
            let response = String::from_utf8_lossy(&response);
            let baton = hrana::baton(&response);
            if let Some(value) = hrana::first_value(&response) {
                returned = hrana::integer(value);
            }
            let next = hrana::check(&response).and_then(|()| bind_returned(next, returned));
            if next.is_err() && baton.is_some() {
                drop(self.send(index, script, &hrana::step(baton, hrana::ROLLBACK)).await);
            }
            let next = next?;
            // Without a baton, the next statement would be committed on its own.
            body = hrana::step(Some(baton.ok_or_else(hrana::session_ended)?), &next);
            if position > 0 {
                timer.wait_until(Instant::now() + script.pause).await;
            }
        }
        hrana::check(&String::from_utf8_lossy(&self.send(index, script, &body).await?))
    }

    /// Sends one request, and returns the body of a response with status 200. That of `/db/*` is already checked.
    async fn send(
        &mut self,
        index: usize,
        script: &Script,
        body: &str,
    ) -> Result<Vec<u8>, RequestFailure> {
        match self {
            Self::Plain(plain) => plain.send(index, script, body).await,
            Self::Client(client) => send(client, script, body).await,
        }
    }

    /// Abandons the request in flight.
    pub(super) fn close(&mut self) {
        if let Self::Plain(plain) = self {
            plain.stream = None;
        }
    }
}

/// Completes a statement that uses the integer which an earlier one has returned.
fn bind_returned(statement: &str, returned: Option<i64>) -> Result<Cow<'_, str>, RequestFailure> {
    if !statement.contains(RETURNED_MARK) {
        return Ok(statement.into());
    }
    let integer = returned.ok_or_else(hrana::nothing_returned)?;
    Ok(statement.replace(RETURNED_MARK, &integer.to_string()).into())
}

async fn send(client: &Client, script: &Script, body: &str) -> Result<Vec<u8>, RequestFailure> {
    let with_level = script.level.map(|level| client.clone().with_header(LEVEL, level));
    let client = with_level.as_ref().unwrap_or(client);
    let request = Request {
        effect: script.effect,
        ..Request::post(script.target.clone(), body.to_owned().into())
    };
    let mut response = client.send(request).await?.accept().await?;
    let body = response.bytes().await?;
    if script.delivery == Delivery::Native {
        check_body(&body, |message| response.failure(message), |found| response.lost(found))?;
    }
    Ok(body)
}

/// A plain HTTP/1.1 connection.
pub(super) struct Plain {
    direct: Arc<Direct>,
    /// The request line and headers for each script.
    heads: Arc<[String]>,
    connect_timeout: Duration,
    stream: Option<TcpStream>,
    used_at: Instant,
    /// Holds the request, and then the response.
    buffer: Vec<u8>,
}

/// The status line and headers of a response.
#[derive(Debug, PartialEq, Eq)]
struct Head {
    status: u16,
    /// The value of the [`ERROR`] header.
    named: Option<String>,
    /// Whether the server closes the connection after this response.
    closes: bool,
    length: Length,
    /// The offset of the body.
    end: usize,
}

/// How the body is delimited.
#[derive(Debug, PartialEq, Eq)]
enum Length {
    Bytes(usize),
    Chunks,
    UntilClosed,
}

impl Plain {
    pub(super) fn new(
        direct: Arc<Direct>,
        heads: Arc<[String]>,
        connect_timeout: Duration,
    ) -> Self {
        let (stream, used_at, buffer) = (None, Instant::now(), Vec::with_capacity(READ_BYTES));
        Self { direct, heads, connect_timeout, stream, used_at, buffer }
    }

    async fn send(
        &mut self,
        index: usize,
        script: &Script,
        body: &str,
    ) -> Result<Vec<u8>, RequestFailure> {
        let effect = script.effect;
        let mut stream = match self.kept() {
            Some(stream) => stream,
            None => self.open().await?,
        };
        let buffer = &mut self.buffer;
        buffer.clear();
        buffer.extend_from_slice(self.heads[index].as_bytes());
        buffer.extend_from_slice(b"Content-Length: ");
        buffer.extend_from_slice(body.len().to_string().as_bytes());
        buffer.extend_from_slice(b"\r\n\r\n");
        buffer.extend_from_slice(body.as_bytes());
        let exchanged = async {
            stream.write_all(buffer).await?;
            buffer.clear();
            receive(&mut stream, buffer).await
        };
        let (head, body) = exchanged.await.map_err(|error| {
            let (host, reason) = (self.direct.host().to_string(), error.to_string());
            match effect {
                Effect::Read => Error::Interrupted { host, reason },
                Effect::Write => Error::OutcomeUnknown { host, reason },
            }
        })?;
        if !head.closes {
            self.stream = Some(stream);
            self.used_at = Instant::now();
        }
        let refusal =
            |message| self.direct.refusal(effect, head.status, head.named.as_deref(), message);
        if head.status == 200 {
            let host = || self.direct.host().to_string();
            if script.delivery == Delivery::Native {
                check_body(&body, refusal, |found| Error::NotRq { host: host(), found })?;
            }
            return Ok(body);
        }
        let text = String::from_utf8_lossy(&body);
        Err(refusal(match text.trim().lines().next() {
            Some(line) if !line.starts_with('<') => line.to_owned(),
            Some(_) => format!("status {}, an HTML page", head.status),
            None => format!("status {}", head.status),
        })
        .into())
    }

    /// Takes the open connection, unless the server has closed it.
    fn kept(&mut self) -> Option<TcpStream> {
        let is_open = |stream: &TcpStream| {
            let read = stream.try_read(&mut [0]);
            read.is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
        };
        let is_fresh = self.used_at.elapsed() < IDLE;
        self.stream.take().filter(|stream| is_fresh || is_open(stream))
    }

    async fn open(&self) -> Result<TcpStream, Error> {
        let opened = timeout(self.connect_timeout, TcpStream::connect(self.direct.address())).await;
        let opened = opened.unwrap_or_else(|_| {
            let limit = self.connect_timeout.as_secs_f64();
            Err(io::Error::other(format!("no connection within {limit} s")))
        });
        let stream = opened.and_then(|stream| stream.set_nodelay(true).map(|()| stream));
        stream.map_err(|error| {
            let host = self.direct.host().to_string();
            Error::Unreachable(vec![Miss { host, reason: error.to_string() }])
        })
    }
}

/// Reads a response. Its body is left in the buffer, unless it was chunked.
async fn receive(stream: &mut TcpStream, buffer: &mut Vec<u8>) -> io::Result<(Head, Vec<u8>)> {
    let head = loop {
        more(stream, buffer).await?;
        if let Some(head) = Head::parse(buffer)? {
            break head;
        }
    };
    let body = match head.length {
        Length::Bytes(length) => {
            let end = head.end.saturating_add(length);
            while buffer.len() < end {
                more(stream, buffer).await?;
            }
            buffer[head.end..end].to_vec()
        }
        Length::UntilClosed => {
            while stream.read_buf(buffer).await? > 0 {}
            buffer[head.end..].to_vec()
        }
        Length::Chunks => chunks(stream, buffer, head.end).await?,
    };
    Ok((head, body))
}

/// Appends more bytes from the stream to the buffer.
async fn more(stream: &mut TcpStream, buffer: &mut Vec<u8>) -> io::Result<()> {
    buffer.reserve(READ_BYTES.min(buffer.len().max(1024)));
    if stream.read_buf(buffer).await? == 0 {
        return Err(io::Error::other("the connection was closed before the end of the response"));
    }
    Ok(())
}

/// Reads a chunked body and its trailers.
async fn chunks(
    stream: &mut TcpStream,
    buffer: &mut Vec<u8>,
    mut position: usize,
) -> io::Result<Vec<u8>> {
    let mut body = Vec::new();
    loop {
        let size = httparse::parse_chunk_size(&buffer[position..]);
        let size = size.map_err(|_| io::Error::other("the response has an invalid chunk size"))?;
        let httparse::Status::Complete((start, size)) = size else {
            more(stream, buffer).await?;
            continue;
        };
        let size = usize::try_from(size).map_err(io::Error::other)?;
        if size == 0 {
            // Search from the size line's CRLF, so that the end is found with or without trailers.
            let last = position + start - 2;
            while !buffer[last..].windows(4).any(|end| end == b"\r\n\r\n") {
                more(stream, buffer).await?;
            }
            return Ok(body);
        }
        position += start;
        let end = position.saturating_add(size);
        // A CRLF follows the chunk.
        while buffer.len() < end.saturating_add(2) {
            more(stream, buffer).await?;
        }
        body.extend_from_slice(&buffer[position..end]);
        position = end + 2;
    }
}

impl Head {
    /// Parses the status line and headers; `None` if they are incomplete.
    fn parse(bytes: &[u8]) -> io::Result<Option<Self>> {
        let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
        let mut response = httparse::Response::new(&mut headers);
        let parsed = response.parse(bytes);
        let parsed = parsed
            .map_err(|error| io::Error::other(format!("the response is not HTTP: {error}")))?;
        let httparse::Status::Complete(end) = parsed else { return Ok(None) };
        let mut head = Self {
            status: response.code.unwrap_or_default(),
            named: None,
            closes: response.version == Some(0),
            length: Length::UntilClosed,
            end,
        };
        for header in response.headers.iter() {
            let value = || String::from_utf8_lossy(header.value);
            if header.name.eq_ignore_ascii_case("content-length") {
                let length = value().trim().parse();
                head.length = Length::Bytes(length.map_err(io::Error::other)?);
            } else if header.name.eq_ignore_ascii_case("transfer-encoding") {
                head.length = Length::Chunks;
            } else if header.name.eq_ignore_ascii_case("connection") {
                head.closes |= value().eq_ignore_ascii_case("close");
            } else if header.name.eq_ignore_ascii_case(ERROR) {
                head.named = Some(value().into_owned());
            }
        }
        head.closes |= head.length == Length::UntilClosed;
        Ok(Some(head))
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    /// Receives a response that is sent in these parts, each after the previous one has been read.
    async fn received(parts: &'static [&'static str]) -> io::Result<(Head, String)> {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let (mut server, _) = listener.accept().await.unwrap();
        tokio::spawn(async move {
            server.set_nodelay(true).unwrap();
            for part in parts {
                server.write_all(part.as_bytes()).await.unwrap();
                tokio::task::yield_now().await;
            }
        });
        let (head, body) = receive(&mut stream, &mut Vec::new()).await?;
        Ok((head, String::from_utf8(body).unwrap()))
    }

    #[tokio::test]
    async fn responses_are_read_completely_in_every_framing() {
        for (parts, status, closes, body) in [
            (
                &["HTTP/1.1 200 OK\r\nContent-", "Length: 3\r\n\r\n", "ab", "c"][..],
                200,
                false,
                "abc",
            ),
            (&["HTTP/1.1 503 X\r\nconnection: Close\r\ncontent-length: 0\r\n\r\n"], 503, true, ""),
            (
                &[
                    "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nab",
                    "c\r",
                    "\n2;x\r\nde\r\n0\r\n\r",
                    "\n",
                ],
                200,
                false,
                "abcde",
            ),
            (
                &[
                    "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\nA: b\r\n\r\n",
                ],
                200,
                false,
                "a",
            ),
            (&["HTTP/1.0 200 OK\r\n\r\nab", "c"], 200, true, "abc"),
        ] {
            let (head, found) = received(parts).await.unwrap();
            assert_eq!((head.status, head.closes, found.as_str()), (status, closes, body));
        }
    }

    #[tokio::test]
    async fn a_truncated_or_invalid_response_is_an_error() {
        for (parts, expected) in [
            (&["HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nab"][..], "before the end"),
            (&["HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nab"], "before the end"),
            (&["HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nx\r\n"], "chunk size"),
            (
                &["HTTP/1.1 200 OK\r\nContent-Length: 18446744073709551615\r\n\r\n"],
                "before the end",
            ),
            (
                &["HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nffffffffffffffff\r\n"],
                "before the end",
            ),
            (&[], "before the end"),
            (&["SSH-2.0-x\r\n"], "not HTTP"),
        ] {
            let error = received(parts).await.unwrap_err().to_string();
            assert!(error.contains(expected), "{parts:?}: {error}");
        }
    }
}
