//! A small blocking HTTP/1.1 client that gives tests control over every byte of a request.
//!
//! [`Request`] adds only the `Host` and `Content-Length` headers, and [`Connection::send_bytes`] adds nothing. The
//! client reads complete responses, never retries and never follows a redirect.

use std::{
    io::{self, BufRead as _, BufReader, Read as _, Write as _},
    net::{Shutdown, TcpStream},
    time::Duration,
};

use serde_json::Value;

/// The read and write timeout of the socket. Only a hung node reaches it: on a busy machine, an unoptimized node can
/// take a minute for the largest requests.
const SOCKET_TIMEOUT: Duration = Duration::from_secs(240);

/// A request to send.
#[derive(Clone, Debug, Default)]
pub struct Request {
    /// The method, sent verbatim.
    pub method: String,
    /// The path and query, sent verbatim.
    pub target: String,
    /// Headers besides `Host` and `Content-Length`.
    pub headers: Vec<(String, String)>,
    /// The body; empty for none.
    pub body: Vec<u8>,
}

impl Request {
    /// Creates a GET request.
    pub fn get(target: &str) -> Self {
        Self::new("GET", target, b"")
    }

    /// Creates a POST request.
    pub fn post(target: &str, body: impl AsRef<[u8]>) -> Self {
        Self::new("POST", target, body)
    }

    /// Creates a request with any method.
    pub fn new(method: &str, target: &str, body: impl AsRef<[u8]>) -> Self {
        Self {
            method: method.to_owned(),
            target: target.to_owned(),
            headers: Vec::new(),
            body: body.as_ref().to_vec(),
        }
    }

    /// Adds a header.
    #[must_use]
    pub fn header(mut self, name: &str, value: &str) -> Self {
        self.headers.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Serializes the request.
    pub fn encode(&self) -> Vec<u8> {
        let mut bytes = format!("{} {} HTTP/1.1\r\nHost: localhost\r\n", self.method, self.target);
        for (name, value) in &self.headers {
            bytes.push_str(&format!("{name}: {value}\r\n"));
        }
        if !self.body.is_empty() || self.method == "POST" {
            bytes.push_str(&format!("Content-Length: {}\r\n", self.body.len()));
        }
        bytes.push_str("\r\n");
        let mut bytes = bytes.into_bytes();
        bytes.extend_from_slice(&self.body);
        bytes
    }
}

/// An HTTP response.
#[derive(Clone, Debug)]
pub struct Response {
    /// The status code.
    pub status: u16,
    /// The headers, in the order received.
    pub headers: Vec<(String, String)>,
    /// The whole body.
    pub body: Vec<u8>,
}

impl Response {
    /// The value of the first header with this name, ignoring case.
    pub fn header(&self, name: &str) -> Option<&str> {
        let found = self.headers.iter().find(|(key, _)| key.eq_ignore_ascii_case(name));
        found.map(|(_, value)| value.as_str())
    }

    /// The body as text; bytes that are not UTF-8 are replaced.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    /// The body as JSON.
    pub fn json(&self) -> Value {
        serde_json::from_slice(&self.body)
            .unwrap_or_else(|error| panic!("not JSON ({error}): {} {}", self.status, self.text()))
    }
}

/// A connection to a node.
#[derive(Debug)]
pub struct Connection {
    stream: BufReader<TcpStream>,
}

impl Connection {
    /// Connects to `host:port`.
    ///
    /// # Errors
    /// The connection is refused.
    pub fn open(address: &str) -> io::Result<Self> {
        Self::over(TcpStream::connect(address)?, SOCKET_TIMEOUT)
    }

    /// Connects to `ip:port`, with a timeout for connecting and for every read and write.
    ///
    /// # Errors
    /// The connection is refused or times out.
    pub fn open_within(address: &str, timeout: Duration) -> io::Result<Self> {
        let address = address.parse().map_err(|_| invalid(format!("not an address: {address}")))?;
        Self::over(TcpStream::connect_timeout(&address, timeout)?, timeout)
    }

    fn over(stream: TcpStream, timeout: Duration) -> io::Result<Self> {
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(timeout))?;
        stream.set_write_timeout(Some(timeout))?;
        Ok(Self { stream: BufReader::new(stream) })
    }

    /// Whether the node has closed the connection. A node closes idle connections when it shuts down.
    pub fn is_closed(&self) -> bool {
        let stream = self.stream.get_ref();
        let waits = |error: io::Error| error.kind() == io::ErrorKind::WouldBlock;
        let is_open = stream.set_nonblocking(true).is_ok()
            && stream.peek(&mut [0]).is_err_and(waits)
            && stream.set_nonblocking(false).is_ok();
        !is_open
    }

    /// Sends a request and reads its response.
    ///
    /// # Errors
    /// The connection broke, or the response is not valid HTTP.
    pub fn request(&mut self, request: &Request) -> io::Result<Response> {
        self.send(request)?;
        self.receive_for(&request.method)
    }

    /// Sends a request and returns without reading.
    ///
    /// # Errors
    /// The connection broke.
    pub fn send(&mut self, request: &Request) -> io::Result<()> {
        self.send_bytes(&request.encode())
    }

    /// Sends raw bytes.
    ///
    /// # Errors
    /// The connection broke.
    pub fn send_bytes(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.stream.get_mut().write_all(bytes)
    }

    /// Shuts down the sending half of the connection. Responses can still be read.
    ///
    /// # Errors
    /// The connection broke.
    pub fn close_sending(&self) -> io::Result<()> {
        self.stream.get_ref().shutdown(Shutdown::Write)
    }

    /// Sets the read timeout.
    ///
    /// # Errors
    /// The connection broke.
    pub fn set_read_timeout(&self, timeout: Duration) -> io::Result<()> {
        self.stream.get_ref().set_read_timeout(Some(timeout))
    }

    /// Reads the next response to a request that was not a HEAD.
    ///
    /// # Errors
    /// The connection broke, or the response is not valid HTTP.
    pub fn receive(&mut self) -> io::Result<Response> {
        self.receive_for("GET")
    }

    /// Reads until the node closes the connection, and returns the bytes received.
    ///
    /// # Errors
    /// The connection broke, or the node did not close it in time.
    pub fn receive_to_end(&mut self) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        self.stream.read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    fn receive_for(&mut self, method: &str) -> io::Result<Response> {
        let status_line = self.line()?;
        let status = status_line
            .split(' ')
            .nth(1)
            .and_then(|code| code.parse().ok())
            .ok_or_else(|| invalid(format!("not a status line: {status_line:?}")))?;
        let mut headers = Vec::new();
        loop {
            let line = self.line()?;
            if line.is_empty() {
                break;
            }
            let (name, value) =
                line.split_once(':').ok_or_else(|| invalid(format!("not a header: {line:?}")))?;
            headers.push((name.to_owned(), value.trim().to_owned()));
        }
        let mut response = Response { status, headers, body: Vec::new() };
        if (100..200).contains(&status) {
            return self.receive_for(method);
        }
        if method != "HEAD" && status != 204 && status != 304 {
            response.body = self.body(&response)?;
        }
        Ok(response)
    }

    fn body(&mut self, response: &Response) -> io::Result<Vec<u8>> {
        let chunked = response
            .header("transfer-encoding")
            .is_some_and(|value| value.eq_ignore_ascii_case("chunked"));
        if chunked {
            return self.chunks();
        }
        let mut body = Vec::new();
        match response.header("content-length") {
            Some(length) => {
                let length =
                    length.parse().map_err(|_| invalid(format!("content length {length:?}")))?;
                body.resize(length, 0);
                self.stream.read_exact(&mut body)?;
            }
            None => {
                self.stream.read_to_end(&mut body)?;
            }
        }
        Ok(body)
    }

    fn chunks(&mut self) -> io::Result<Vec<u8>> {
        let mut body = Vec::new();
        loop {
            let line = self.line()?;
            let length =
                usize::from_str_radix(line.split(';').next().unwrap_or_default().trim(), 16)
                    .map_err(|_| invalid(format!("not a chunk length: {line:?}")))?;
            let start = body.len();
            body.resize(start + length, 0);
            self.stream.read_exact(&mut body[start..])?;
            let end = self.line()?;
            if length == 0 && end.is_empty() {
                return Ok(body);
            }
        }
    }

    fn line(&mut self) -> io::Result<String> {
        let mut bytes = Vec::new();
        self.stream.read_until(b'\n', &mut bytes)?;
        if bytes.is_empty() {
            return Err(io::Error::new(
                io::ErrorKind::UnexpectedEof,
                "the node closed the connection before responding",
            ));
        }
        let line = bytes.strip_suffix(b"\n").unwrap_or(&bytes);
        let line = line.strip_suffix(b"\r").unwrap_or(line);
        Ok(String::from_utf8_lossy(line).into_owned())
    }
}

fn invalid(message: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message)
}
