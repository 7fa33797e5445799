//! Relays between the commands and the nodes or the store, which can hold a command halfway.

use std::{
    fmt,
    io::{self, Read as _, Write as _},
    net::{Shutdown, TcpListener, TcpStream},
    sync::{
        Arc, Condvar, Mutex, MutexGuard,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

const METHODS: [&str; 5] = ["GET ", "HEAD ", "POST ", "PUT ", "DELETE "];

/// How long a node may take to respond to a request that was held.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);

/// A point in the work of a command.
#[derive(Clone, Debug)]
pub(super) struct Point {
    /// Words that the first bytes of a request must contain, such as `POST /db/stage commit`.
    pub(super) request: String,
    /// Whether the response is held. Otherwise the request is, before it has had any effect.
    pub(super) holds_response: bool,
}

impl fmt::Display for Point {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let side = if self.holds_response { "after" } else { "before" };
        write!(formatter, "{side} {}", self.request)
    }
}

/// What a set of relays has seen, and where it holds a command.
#[derive(Default)]
pub(super) struct Traffic {
    state: Mutex<TrafficState>,
    changed: Condvar,
}

#[derive(Default)]
struct TrafficState {
    /// Where the next request is held.
    point: Option<Point>,
    is_holding: bool,
    /// Whether the request of the point may still take effect.
    is_in_flight: bool,
    /// The first line of each request.
    requests: Vec<String>,
    /// The error code of each response that has one.
    error_codes: Vec<String>,
}

impl Traffic {
    fn state(&self) -> MutexGuard<'_, TrafficState> {
        self.state.lock().unwrap()
    }

    /// Holds the first request that reaches `point`. All others pass.
    pub(super) fn hold_at(&self, point: Point) {
        self.state().point = Some(point);
    }

    pub(super) fn is_holding(&self) -> bool {
        self.state().is_holding
    }

    /// Lets the held request or response pass, and waits until the request has had its effect.
    /// The request is delivered even if its command has gone, as a slow network would do.
    pub(super) fn release(&self) {
        let mut state = self.state();
        state.point = None;
        state.is_holding = false;
        self.changed.notify_all();
        drop(self.changed.wait_timeout_while(state, RESPONSE_TIMEOUT, |state| state.is_in_flight));
    }

    pub(super) fn requests(&self) -> Vec<String> {
        self.state().requests.clone()
    }

    pub(super) fn error_codes(&self) -> Vec<String> {
        self.state().error_codes.clone()
    }

    fn hold(&self) {
        let mut state = self.state();
        state.is_holding = true;
        drop(self.changed.wait_while(state, |state| state.is_holding));
    }

    /// Records a request, and returns the point if the request has reached it.
    fn see_request(&self, head: &str) -> Option<Point> {
        let mut state = self.state();
        state.requests.extend(head.lines().next().map(str::to_owned));
        let is_reached =
            |point: &mut Point| point.request.split(' ').all(|word| head.contains(word));
        let point = state.point.take_if(is_reached)?;
        state.is_in_flight = true;
        Some(point)
    }

    fn see_response(&self, head: &str) {
        let header = head.lines().find_map(|line| line.strip_prefix("x-rq-error: "));
        let code = header.and_then(|value| value.split(';').next());
        self.state().error_codes.extend(code.map(str::to_owned));
    }

    fn end_flight(&self) {
        self.state().is_in_flight = false;
        self.changed.notify_all();
    }
}

/// Forwards the connections of one address. Once it is dropped, that address refuses connections.
pub(super) struct Relay {
    address: String,
    switches: Arc<Switches>,
}

#[derive(Default)]
struct Switches {
    is_closed: AtomicBool,
    is_hung: AtomicBool,
}

impl Relay {
    pub(super) fn start(address: &str, target: &str, traffic: &Arc<Traffic>) -> Self {
        let listener = TcpListener::bind(address).unwrap();
        let relay = Self { address: address.to_owned(), switches: Arc::default() };
        let switches = Arc::clone(&relay.switches);
        let target = target.to_owned();
        let traffic = Arc::clone(traffic);
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                if switches.is_closed.load(Ordering::SeqCst) {
                    return;
                }
                let Ok(server) = TcpStream::connect(&target) else { continue };
                let connection = Connection {
                    client,
                    server,
                    traffic: Arc::clone(&traffic),
                    switches: Arc::clone(&switches),
                    point: Mutex::default(),
                };
                thread::spawn(move || connection.forward());
            }
        });
        relay
    }

    pub(super) fn address(&self) -> &str {
        &self.address
    }

    /// While the relay hangs, it accepts requests and never responds to them.
    pub(super) fn set_hung(&self, is_hung: bool) {
        self.switches.is_hung.store(is_hung, Ordering::SeqCst);
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        self.switches.is_closed.store(true, Ordering::SeqCst);
        // This wakes the thread that accepts connections.
        drop(TcpStream::connect(&self.address));
    }
}

struct Connection {
    client: TcpStream,
    server: TcpStream,
    traffic: Arc<Traffic>,
    switches: Arc<Switches>,
    /// The point that the current request has reached, until its response arrives.
    point: Mutex<Option<Point>>,
}

impl Connection {
    fn forward(&self) {
        for stream in [&self.client, &self.server] {
            drop(stream.set_nodelay(true));
        }
        thread::scope(|scope| {
            scope.spawn(|| {
                drop(self.forward_responses());
                drop(self.client.shutdown(Shutdown::Both));
            });
            drop(self.forward_requests());
            drop(self.server.shutdown(Shutdown::Both));
        });
        if self.point.lock().unwrap().is_some() {
            self.traffic.end_flight();
        }
    }

    fn forward_requests(&self) -> io::Result<()> {
        let mut buffer = vec![0; 64 << 10];
        while let length @ 1.. = (&self.client).read(&mut buffer)? {
            if self.switches.is_hung.load(Ordering::SeqCst) {
                return io::copy(&mut &self.client, &mut io::sink()).map(drop);
            }

            let bytes = &buffer[..length];
            if METHODS.iter().any(|method| bytes.starts_with(method.as_bytes()))
                && let Some(point) = self.traffic.see_request(&String::from_utf8_lossy(bytes))
            {
                *self.point.lock().unwrap() = Some(point.clone());
                if !point.holds_response {
                    self.traffic.hold();
                }
            }
            (&self.server).write_all(bytes)?;
        }
        Ok(())
    }

    fn forward_responses(&self) -> io::Result<()> {
        let mut buffer = vec![0; 64 << 10];
        while let length @ 1.. = (&self.server).read(&mut buffer)? {
            let bytes = &buffer[..length];
            let is_interim = bytes.starts_with(b"HTTP/1.1 100") && length < 32;
            if bytes.starts_with(b"HTTP/1.1 ") && !is_interim {
                self.traffic.see_response(&String::from_utf8_lossy(bytes));
                let point = self.point.lock().unwrap().take();
                if let Some(point) = point {
                    self.traffic.end_flight();
                    if point.holds_response {
                        self.traffic.hold();
                    }
                }
            }
            (&self.client).write_all(bytes)?;
        }
        Ok(())
    }
}
