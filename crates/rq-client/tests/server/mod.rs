//! A server that plays a script: it reads a request, writes down what it saw, and does what the script says.

#![allow(dead_code, reason = "each suite uses a part of it")]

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
    /// Method and target.
    pub(crate) line: String,
    /// The lines of the headers, in lower case up to the colon.
    pub(crate) headers: Vec<String>,
    /// The body, without the frames of chunks.
    pub(crate) body: Vec<u8>,
}

/// What the server does next. After the last step it closes the connection.
#[derive(Clone, Debug)]
pub(crate) enum Step {
    /// Sends this.
    Send(Vec<u8>),
    /// Sends this again and again, with a pause before each, until nobody listens.
    Drip(Vec<u8>, Duration),
    /// Waits until the client goes away.
    Hold,
    /// Sets this, so that a test knows that it came so far.
    Mark(Arc<AtomicBool>),
}

/// The server. It runs until the test's process ends.
#[derive(Clone, Debug)]
pub(crate) struct Server {
    /// Host and port.
    pub(crate) address: String,
    seen: Arc<Mutex<Vec<Seen>>>,
}

impl Server {
    /// Starts a server that asks a script what to do for each request.
    pub(crate) fn start(script: impl Fn(&Seen) -> Vec<Step> + Send + Sync + 'static) -> Self {
        Self::start_with(None, script)
    }

    /// The same over TLS.
    pub(crate) fn start_with(
        tls: Option<Arc<ServerConfig>>,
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
                // A client that goes away in the middle is what many scripts are about.
                thread::spawn(move || {
                    let stream: TcpStream = stream?;
                    match tls {
                        None => play(stream, &*script, &seen),
                        Some(tls) => {
                            let connection = ServerConnection::new(tls).unwrap();
                            play(StreamOwned::new(connection, stream), &*script, &seen)
                        }
                    }
                });
            }
        });
        server
    }

    /// What was asked so far.
    pub(crate) fn seen(&self) -> Vec<Seen> {
        self.seen.lock().unwrap().clone()
    }

    /// The first lines of what was asked so far.
    pub(crate) fn lines(&self) -> Vec<String> {
        self.seen().into_iter().map(|seen| seen.line).collect()
    }
}

impl Seen {
    /// The value of a header; its name in lower case.
    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    }
}

/// An address on this machine where nobody listens.
pub(crate) fn closed_address() -> String {
    // Bound for good, so that no server gets the port.
    let socket = Box::leak(Box::new(tokio::net::TcpSocket::new_v4().unwrap()));
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    socket.local_addr().unwrap().to_string()
}

/// A whole answer of a node, with more lines of headers if `head` has them behind the status.
pub(crate) fn answer(head: &str, body: impl AsRef<[u8]>) -> Vec<Step> {
    let (status, headers) = head.split_once('\n').unwrap_or((head, ""));
    let headers: String = headers.lines().map(|line| format!("{line}\r\n")).collect();
    let body = body.as_ref();
    // Pages come from something else than a node.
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
    log: &Mutex<Vec<Seen>>,
) -> io::Result<()> {
    let mut stream = BufReader::new(stream);
    let seen = read(&mut stream)?;
    log.lock().unwrap().push(seen.clone());
    for step in script(&seen) {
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
