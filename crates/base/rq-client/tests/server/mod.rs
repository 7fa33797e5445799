//! A scripted mock server: it reads a request, records it, and performs the script's steps.

#![allow(dead_code, reason = "each suite uses a part of it")]

pub(crate) mod hrana;

use std::{
    io::{self, BufReader, Read, Write},
    net::{TcpListener, TcpStream},
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

use rustls::{ServerConfig, ServerConnection, StreamOwned};

/// A request as it arrived.
#[derive(Clone, Debug, Default)]
pub(crate) struct Seen {
    /// Method and target, without the timeout that the tools give to a write that may be long.
    pub(crate) line: String,
    /// The header lines, with lower-case names.
    pub(crate) headers: Vec<String>,
    /// The body, with any chunked encoding removed.
    pub(crate) body: Vec<u8>,
}

/// What the server does next. After the last step it closes the connection.
#[derive(Clone, Debug)]
pub(crate) enum Step {
    /// Sends these bytes.
    Send(Vec<u8>),
    /// Sends these bytes repeatedly, pausing before each time, until the client disconnects.
    Drip(Vec<u8>, Duration),
    /// Waits until the client disconnects.
    Hold,
    /// Sets this flag, so that a test can tell that the step was reached.
    Mark(Arc<AtomicBool>),
}

/// The mock server. It runs until the test process exits.
#[derive(Clone, Debug)]
pub(crate) struct Server {
    /// Host and port.
    pub(crate) address: String,
    seen: Arc<Mutex<Vec<Seen>>>,
}

impl Server {
    /// Starts a server that calls `script` for each request.
    pub(crate) fn start(script: impl Fn(&Seen) -> Vec<Step> + Send + Sync + 'static) -> Self {
        Self::start_with(None, script)
    }

    /// Like [`Self::start`], optionally with TLS.
    pub(crate) fn start_with(
        tls: Option<Arc<ServerConfig>>,
        script: impl Fn(&Seen) -> Vec<Step> + Send + Sync + 'static,
    ) -> Self {
        Self::listen(tls, false, script)
    }

    /// Like [`Self::start`], but the script also responds to the tools' query of the schema.
    pub(crate) fn start_with_schema(
        script: impl Fn(&Seen) -> Vec<Step> + Send + Sync + 'static,
    ) -> Self {
        Self::listen(None, true, script)
    }

    fn listen(
        tls: Option<Arc<ServerConfig>>,
        has_schema: bool,
        script: impl Fn(&Seen) -> Vec<Step> + Send + Sync + 'static,
    ) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let seen = Arc::new(Mutex::new(Vec::new()));
        let server = Self { address, seen: Arc::clone(&seen) };
        let script = Arc::new(script);
        thread::spawn(move || {
            for stream in listener.incoming() {
                let (tls, script, seen) = (tls.clone(), Arc::clone(&script), Arc::clone(&seen));
                // Ignore I/O errors: many tests make the client disconnect midway.
                thread::spawn(move || {
                    let stream: TcpStream = stream?;
                    match tls {
                        None => play(stream, &*script, has_schema, &seen),
                        Some(tls) => {
                            let connection = ServerConnection::new(tls).unwrap();
                            play(StreamOwned::new(connection, stream), &*script, has_schema, &seen)
                        }
                    }
                });
            }
        });
        server
    }

    /// The requests received so far.
    pub(crate) fn seen(&self) -> Vec<Seen> {
        self.seen.lock().unwrap().clone()
    }

    /// The request lines received so far.
    pub(crate) fn lines(&self) -> Vec<String> {
        self.seen().into_iter().map(|seen| seen.line).collect()
    }
}

impl Seen {
    /// The value of a header, given its lower-case name.
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }
}

/// A loopback address that refuses connections.
pub(crate) fn closed_address() -> String {
    // Leak the bound socket, so that no server gets the port.
    let socket = Box::leak(Box::new(tokio::net::TcpSocket::new_v4().unwrap()));
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    socket.local_addr().unwrap().to_string()
}

/// A complete response from a node. `head` is the status, optionally followed by header lines.
pub(crate) fn http_response(head: &str, body: impl AsRef<[u8]>) -> Vec<Step> {
    let (status, headers) = head.split_once('\n').unwrap_or((head, ""));
    let headers: String = headers.lines().map(|line| format!("{line}\r\n")).collect();
    let body = body.as_ref();
    // HTML pages come from something other than a node.
    let version = if head.contains("text/html") { "" } else { "X-Rqlite-Version: 10\r\n" };
    let length = body.len();
    let head = format!(
        "HTTP/1.1 {status}\r\n{version}Connection: close\r\nContent-Length: {length}\r\n{headers}\r\n"
    );
    vec![Step::Send([head.as_bytes(), body].concat())]
}

fn play(
    stream: impl Read + Write,
    script: &dyn Fn(&Seen) -> Vec<Step>,
    has_schema: bool,
    log: &Mutex<Vec<Seen>>,
) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    let seen = read(&mut stream)?;
    // A slow command checks for a long write, so whether this request comes depends on the timing.
    if seen.line == "GET /db/running" {
        stream.get_mut().write_all(
            b"HTTP/1.1 404 Not Found\r\nConnection: close\r\nContent-Length: 0\r\n\r\n",
        )?;
        return stream.get_mut().flush();
    }
    // The tools read the schema for its foreign keys before a write. Most mocks have none.
    let steps = if !has_schema && seen.body.starts_with(b"[\"/*rq*/PRAGMA schema_version") {
        http_response("200 OK", r#"{"results":[]}"#)
    } else {
        log.lock().unwrap().push(seen.clone());
        script(&seen)
    };
    for step in steps {
        match step {
            Step::Send(bytes) => stream.get_mut().write_all(&bytes)?,
            Step::Drip(bytes, pause) => loop {
                thread::sleep(pause);
                stream.get_mut().write_all(&bytes)?;
            },
            Step::Hold => drop(stream.read(&mut [0])),
            Step::Mark(mark) => mark.store(true, Ordering::SeqCst),
        }
        stream.get_mut().flush()?;
    }
    Ok(())
}

fn read(stream: &mut impl io::BufRead) -> io::Result<Seen> {
    let mut seen = Seen { line: line(stream)?, ..Seen::default() };
    seen.line.truncate(seen.line.len() - " HTTP/1.1".len());
    seen.line = seen.line.replace("?timeout=3600000ms", "").replace("&timeout=3600000ms", "");
    loop {
        let header = line(stream)?;
        let Some((name, value)) = header.split_once(':') else { break };
        seen.headers.push(format!("{}:{value}", name.to_ascii_lowercase()));
    }
    if seen.header("transfer-encoding").is_some() {
        loop {
            let length = usize::from_str_radix(&line(stream)?, 16).map_err(io::Error::other)?;
            let mut chunk = vec![0; length];
            stream.read_exact(&mut chunk)?;
            line(stream)?;
            seen.body.extend(chunk);
            if length == 0 {
                break;
            }
        }
    } else if let Some(length) = seen.header("content-length") {
        seen.body = vec![0; length.parse().map_err(io::Error::other)?];
        stream.read_exact(&mut seen.body)?;
    }
    Ok(seen)
}

fn line(stream: &mut impl io::BufRead) -> io::Result<String> {
    let mut line = String::new();
    if stream.read_line(&mut line)? == 0 {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(line.trim_end().to_owned())
}
