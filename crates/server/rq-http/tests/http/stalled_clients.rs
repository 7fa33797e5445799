//! A client that does not read harms only itself.

use std::{
    io::{ErrorKind, Read as _, Write as _},
    time::Duration,
};

use futures_util::future::try_join_all;
use http::Request;
use http_body_util::{BodyExt as _, Empty};
use hyper::client::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::net::TcpStream;

use crate::harness::{Client, Fixture, eventually};

/// A query whose response fits into the budget of [`start`] once, but not twice.
const LARGE: &str = "/db/query?q=SELECT+hex(zeroblob(10000000))";
const LARGE_BYTES: usize = 20_000_000;

fn start(results_bytes_max: usize, stall_max: Duration) -> Fixture {
    Fixture::start(|options| {
        options.limits.results_bytes_max = results_bytes_max;
        options.limits.stall_max = stall_max;
        options.limits.stream_pause_max = Duration::from_millis(50);
    })
}

/// Reads to the end of the connection, and returns whether `text` is missing.
fn ends_without(client: &mut Client, text: &str) -> bool {
    while client.fill() {}
    !client.peek_until("").contains(text)
}

#[test]
fn a_reader_of_results_is_closed_once_another_needs_its_memory() {
    let fixture = start(50 << 20, Duration::from_millis(200));
    let mut stalled = fixture.connect();
    stalled.send(format!("GET {LARGE} HTTP/1.1\r\nHost: x\r\n\r\n"));
    assert_eq!(stalled.receive_head().status, 200);

    eventually("the other client is served", || fixture.get(LARGE).body.len() > LARGE_BYTES);
    eventually("the stalled client is closed", || fixture.connections() == 0);
    assert!(ends_without(&mut stalled, "\r\n0\r\n"), "the response looks complete");
}

#[test]
fn a_response_without_a_terminator_ends_with_a_reset() {
    let fixture = start(50 << 20, Duration::from_millis(200));
    let mut stalled = std::net::TcpStream::connect(fixture.address).unwrap();
    write!(stalled, "GET {LARGE} HTTP/1.0\r\n\r\n").unwrap();
    stalled.read_exact(&mut [0]).unwrap();

    eventually("the other client is served", || fixture.get(LARGE).body.len() > LARGE_BYTES);
    eventually("the stalled client is closed", || fixture.connections() == 0);
    let error = stalled.read_to_end(&mut Vec::new()).unwrap_err();
    assert_eq!(error.kind(), ErrorKind::ConnectionReset);
}

#[test]
fn a_stalled_stream_of_http2_is_closed_too() {
    let fixture = start(50 << 20, Duration::from_millis(200));
    let (_sender, stalled) = fixture.runtime.block_on(async {
        let socket = TokioIo::new(TcpStream::connect(fixture.address).await.unwrap());
        let (mut sender, connection) =
            http2::handshake(TokioExecutor::new(), socket).await.unwrap();
        drop(tokio::spawn(connection));
        let request = Request::get(format!("http://x{LARGE}")).body(Empty::<bytes::Bytes>::new());
        let response = sender.send_request(request.unwrap()).await.unwrap();
        (sender, response)
    });

    eventually("the other client is served", || fixture.get(LARGE).body.len() > LARGE_BYTES);
    eventually("the stalled client is closed", || fixture.connections() == 0);
    assert!(fixture.runtime.block_on(stalled.into_body().collect()).is_err());
}

#[test]
fn small_responses_of_http2_count_until_they_are_read() {
    const SMALL: &str = "http://x/db/query?q=SELECT+hex(zeroblob(30000))";
    let fixture = start(2 << 20, Duration::from_secs(2));
    let (sender, unread) = fixture.runtime.block_on(async {
        let socket = TokioIo::new(TcpStream::connect(fixture.address).await.unwrap());
        let mut builder = http2::Builder::new(TokioExecutor::new());
        let (mut sender, connection) =
            builder.initial_stream_window_size(1).handshake(socket).await.unwrap();
        drop(tokio::spawn(connection));

        let request = || Request::get(SMALL).body(Empty::<bytes::Bytes>::new()).unwrap();
        let responses: Vec<_> = (0..60).map(|_| sender.send_request(request())).collect();
        (sender, try_join_all(responses).await.unwrap())
    });
    let count = |status| unread.iter().filter(|response| response.status() == status).count();
    assert!((1..40).contains(&count(200)) && count(200) + count(503) == 60, "{}", count(200));

    // This response needs nearly the whole budget.
    eventually("the stalled client is closed", || {
        fixture.get("/db/query?q=SELECT+hex(zeroblob(1000000))");
        sender.is_closed()
    });
    eventually("its connection is forgotten", || fixture.connections() == 0);
}

/// A frame of HTTP/2.
fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).unwrap().to_be_bytes();
    [&length[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}

#[test]
fn large_headers_of_http2_count_while_their_request_is_open() {
    const HEADERS: u8 = 1;
    const SETTINGS: u8 = 4;
    const CONTINUATION: u8 = 9;
    const END_HEADERS: u8 = 4;

    // A library would compress the headers, which is slow without optimization. These are a POST, and
    // a field of 16,255 bytes.
    let target = b"\x83\x86\x04\x09/db/query\x01\x01x";
    let field = [&b"\x00\x01x\x7f\x80\x7e"[..], &[b'x'; 16_255]].concat();

    // The budget for headers then has its minimum of 16 MiB. The bodies never arrive.
    let fixture = Fixture::start(|options| options.limits.bodies_bytes_max = 1 << 20);
    let mut client = fixture.connect();
    client.send([&b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"[..], &frame(SETTINGS, 0, 0, &[])].concat());
    for stream in (1..200).step_by(2) {
        client.send(frame(HEADERS, 0, stream, target));
        for flags in [0; 11].into_iter().chain([END_HEADERS]) {
            client.send(frame(CONTINUATION, flags, stream, &field));
        }
    }
    client.peek_until("too much memory is in use for other requests");
}

/// Subscribes over HTTP/1.0, which avoids chunked encoding.
fn subscribe(fixture: &Fixture, query: &str) -> Client {
    let mut client = fixture.connect();
    client.send(format!("GET /db/changes{query} HTTP/1.0\r\n\r\n"));
    assert_eq!(client.receive_head().status, 200);
    client
}

/// Starts a server whose budget for streams is used up by the subscriber that is returned.
fn with_stalled_subscriber(stall_max: Duration) -> (Fixture, Client) {
    let fixture = start(1 << 20, stall_max);
    fixture.post("/db/execute", r#"["CREATE TABLE large (a)", "CREATE TABLE small (a)"]"#);
    let mut stalled = subscribe(&fixture, "?tables=large");
    fixture
        .post("/db/execute", r#"["INSERT INTO large VALUES (hex(zeroblob(5000000)) || 'end')"]"#);
    stalled.peek_until("0000");
    (fixture, stalled)
}

#[test]
fn a_subscriber_is_closed_once_another_needs_its_memory() {
    let (fixture, mut stalled) = with_stalled_subscriber(Duration::from_millis(200));
    let mut healthy = subscribe(&fixture, "?tables=small");
    fixture.post("/db/execute", r#"["INSERT INTO small VALUES ('later')"]"#);

    healthy.peek_until("later");
    eventually("the stalled client is closed", || fixture.connections() == 1);
    assert!(ends_without(&mut stalled, "end"));
}

#[test]
fn a_stream_that_is_kept_from_its_changes_does_not_look_idle() {
    let (fixture, stalled) = with_stalled_subscriber(Duration::from_secs(3600));
    let mut waiting = subscribe(&fixture, "?tables=small");
    fixture.post("/db/execute", r#"["INSERT INTO small VALUES ('later')"]"#);

    // Several keep-alives would be due meanwhile. Only the one that begins the stream is sent.
    std::thread::sleep(Duration::from_millis(300));
    drop(stalled);
    assert!(waiting.peek_until("later").starts_with("\n{"));
}
