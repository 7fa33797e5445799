//! Network failures, and whether the reported outcome of each call is accurate.

use std::{
    io,
    net::SocketAddr,
    sync::atomic::{AtomicUsize, Ordering},
};

use futures_util::{FutureExt as _, future::join_all};
use rq_text::peer::PeerFailure;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{
        TcpSocket, TcpStream,
        tcp::{OwnedReadHalf, OwnedWriteHalf},
    },
    time::{Instant, timeout},
};

use super::*;
use crate::tcp::{dial::Resolve, handshake};

/// A listener with a full backlog, so that connection attempts are silently dropped.
async fn black_hole() -> (SocketAddr, Vec<TcpStream>, TcpListener) {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let listener = socket.listen(1).unwrap();
    let address = listener.local_addr().unwrap();
    let mut queue = Vec::new();
    while let Ok(stream) = timeout(Duration::from_millis(300), TcpStream::connect(address)).await {
        queue.push(stream.unwrap());
        assert!(queue.len() < 100, "the queue never fills");
    }
    (address, queue, listener)
}

#[tokio::test]
async fn an_unreachable_address_delays_only_its_own_calls() {
    let (hole, _queue, _listener) = black_hole().await;
    let (server, _) = node(TcpOptions::default()).await;
    let client = network(TcpOptions::default()).await;
    for lane in Lane::ALL {
        let calls: Vec<_> = (1..20)
            .map(|tenths| call(hole, lane, "lost", Duration::from_millis(tenths * 20)))
            .map(|call| client.call(call))
            .collect();
        let outcomes = timeout(LONG, join_all(calls)).await.unwrap();
        assert!(outcomes.iter().all(not_sent), "{outcomes:?}");
        let outcome = client.call(call(server.local_addr(), lane, "x", LONG)).await;
        assert_eq!(outcome, Ok(Bytes::from("x")));
    }
    assert_eq!(client.counters()["cluster"]["num_client_write_timeouts"], 4 * 19);
}

#[tokio::test]
async fn a_connect_timeout_ends_the_calls_that_wait_for_it() {
    let (hole, _queue, _listener) = black_hole().await;
    let options =
        TcpOptions { connect_timeout: Duration::from_millis(200), ..TcpOptions::default() };
    let client = network(options).await;
    let outcome = timeout(LONG, client.call(call(hole, Lane::Service, "x", LONG * 10))).await;
    let Ok(Err(CallError::NotSent(PeerFailure { text, .. }))) = outcome else {
        panic!("{outcome:?}")
    };
    assert!(text.ends_with("connection timed out after 200ms"), "{text}");
}

#[tokio::test]
async fn a_forwarded_request_uses_the_short_connect_timeout() {
    let (hole, _queue, _listener) = black_hole().await;
    let client = network(TcpOptions::default()).await;
    let outcome = timeout(LONG, client.call(call(hole, Lane::Service, "x", LONG * 10))).await;
    let Ok(Err(CallError::NotSent(PeerFailure { text, .. }))) = outcome else {
        panic!("{outcome:?}")
    };
    assert!(text.ends_with("connection timed out after 2s"), "{text}");
}

#[tokio::test]
async fn the_number_of_waiting_calls_is_bounded() {
    let (hole, _queue, _listener) = black_hole().await;
    let client = network(TcpOptions::default()).await;
    let mut calls: Vec<_> =
        (0..4096).map(|_| client.call(call(hole, Lane::Service, "x", LONG))).collect();
    let outcome = client.call(call(hole, Lane::Service, "x", LONG)).now_or_never().unwrap();
    let Err(CallError::NotSent(PeerFailure { text, .. })) = outcome else { panic!("{outcome:?}") };
    assert!(text.contains("too many requests are queued"), "{text}");
    // An abandoned call frees its place in the queue.
    drop(calls.pop());
    let one = client.call(call(hole, Lane::Service, "x", LONG));
    assert!(one.now_or_never().is_none());
}

#[tokio::test]
async fn a_crashed_peer_fails_its_calls_and_is_reconnected() {
    let (server, recorder) = node(TcpOptions::default()).await;
    let client = network(TcpOptions::default()).await;
    let to = server.local_addr();
    let running: Vec<_> =
        Lane::ALL.map(|lane| tokio::spawn(client.call(call(to, lane, "never", LONG)))).into();
    eventually("all run", || recorder.seen() == 4).await;
    server.close(Duration::ZERO).await;
    for outcome in join_all(running).await {
        assert!(no_response(&outcome.unwrap()));
    }
    assert!(not_sent(&client.call(call(to, Lane::Control, "x", LONG)).await));
    let listener = TcpListener::bind(to).await.unwrap();
    let again = TcpNetwork::start(listener, TcpOptions::default()).unwrap();
    again.listen(Some(Arc::new(Recording(Recorder::new()))));
    for lane in Lane::ALL {
        // A connection attempt that is already in progress may fail this call, but no later one.
        let mut outcome = client.call(call(to, lane, "x", LONG)).await;
        if not_sent(&outcome) {
            outcome = client.call(call(to, lane, "x", LONG)).await;
        }
        assert_eq!(outcome, Ok(Bytes::from("x")));
    }
}

#[tokio::test]
async fn an_unresponsive_peer_is_disconnected_before_the_call_times_out() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let to = listener.local_addr().unwrap();
    let mute = tokio::spawn(async move {
        let (mut stream, _) = listener.accept().await.unwrap();
        handshake::receive(&mut stream, None, false, &[], |_| Some(())).await.unwrap();
        let mut heard = Vec::new();
        drop(stream.read_to_end(&mut heard).await);
        heard
    });
    let client = network(TcpOptions::default()).await;
    let outcome = timeout(LONG, client.call(call(to, Lane::Control, "x", LONG * 10))).await;
    let Ok(Err(CallError::NoResponse(text))) = outcome else { panic!("{outcome:?}") };
    assert!(text.contains("no data received for"), "{text}");
    let heard = mute.await.unwrap();
    assert_eq!(heard.iter().filter(|byte| **byte == b'x').count(), 1, "sent once");
    assert!(heard.len() > 2 * 24, "pings were sent");
}

#[tokio::test]
async fn stalled_bulk_and_large_requests_do_not_delay_heartbeats() {
    let (server, recorder) = node(TcpOptions::default()).await;
    let client = network(TcpOptions::default()).await;
    let to = server.local_addr();
    let mut large = b"wait".to_vec();
    large.resize(Lane::Bulk.request_bytes_max(), b'.');
    let large = Bytes::from(large);
    let bulk: Vec<_> = (0..8)
        .map(|_| tokio::spawn(client.call(call(to, Lane::Bulk, large.clone(), LONG))))
        .collect();
    let mut entry = b"wait".to_vec();
    entry.resize(100_000_000, b'.');
    let entry = tokio::spawn(client.call(call(to, Lane::Append, entry, LONG)));
    for _ in 0..100 {
        let outcome = client.call(call(to, Lane::Control, "beat", Duration::from_secs(10))).await;
        assert_eq!(outcome, Ok(Bytes::from("beat")));
    }
    assert!(bulk.iter().all(|call| !call.is_finished()) && !entry.is_finished());
    recorder.gate.add_permits(9);
    for outcome in join_all(bulk).await {
        assert_eq!(outcome.unwrap().unwrap(), large);
    }
    assert_eq!(entry.await.unwrap().unwrap().len(), 100_000_000);
}

#[tokio::test]
async fn more_calls_than_fit_on_a_connection_wait_for_their_turn() {
    let (server, recorder) = node(TcpOptions::default()).await;
    let client = network(TcpOptions::default()).await;
    let to = server.local_addr();
    let calls: Vec<_> = (0..600)
        .map(|number| client.call(call(to, Lane::Control, format!("wait {number}"), LONG)))
        .collect();
    let calls = tokio::spawn(join_all(calls));
    eventually("a connection's worth of calls runs", || recorder.seen() == 256).await;
    sleep(Duration::from_millis(100)).await;
    assert_eq!(recorder.seen(), 256);
    recorder.gate.add_permits(600);
    assert!(calls.await.unwrap().iter().all(Result::is_ok));
    assert_eq!(client.counters()["mux"]["num_dials"], 1);
}

#[tokio::test]
async fn forwarded_requests_get_further_connections_when_one_is_full() {
    let (server, recorder) = node(TcpOptions::default()).await;
    let client = network(TcpOptions::default()).await;
    let to = server.local_addr();
    let calls: Vec<_> = (0..600)
        .map(|number| client.call(call(to, Lane::Service, format!("wait {number}"), LONG)))
        .collect();
    let calls = tokio::spawn(join_all(calls));
    eventually("all calls run", || recorder.seen() == 600).await;
    recorder.gate.add_permits(600);
    assert!(calls.await.unwrap().iter().all(Result::is_ok));
    assert_eq!(client.counters()["mux"]["num_dials"], 3);
}

#[tokio::test]
async fn a_connection_full_of_abandoned_calls_is_replaced() {
    let (server, _) = node(TcpOptions::default()).await;
    let client = network(TcpOptions::default()).await;
    let to = server.local_addr();
    let stuck: Vec<_> = (0..256)
        .map(|_| client.call(call(to, Lane::Control, "never", Duration::from_secs(2))))
        .collect();
    assert!(join_all(stuck).await.iter().all(no_response));
    let outcome = client.call(call(to, Lane::Control, "x", LONG)).await;
    assert_eq!(outcome, Ok(Bytes::from("x")));
    assert_eq!(client.counters()["mux"]["num_dials"], 2);
    assert_eq!(client.counters()["cluster"]["num_client_force_new_conn"], 1);
}

#[tokio::test]
async fn a_connection_stays_open_while_any_caller_waits() {
    let (server, recorder) = node(TcpOptions::default()).await;
    let client = network(TcpOptions::default()).await;
    let to = server.local_addr();
    let live = tokio::spawn(client.call(call(to, Lane::Control, "wait", LONG)));
    let stuck: Vec<_> = (0..255)
        .map(|_| client.call(call(to, Lane::Control, "never", Duration::from_secs(2))))
        .collect();
    assert!(join_all(stuck).await.iter().all(no_response));
    let next = tokio::spawn(client.call(call(to, Lane::Control, "next", LONG)));
    // Long enough for the connection to notice that it is full.
    sleep(Duration::from_millis(300)).await;
    recorder.gate.add_permits(1);
    assert_eq!(live.await.unwrap(), Ok(Bytes::from("wait")));
    assert_eq!(next.await.unwrap(), Ok(Bytes::from("next")));
    assert_eq!(client.counters()["mux"]["num_dials"], 1);
}

#[tokio::test]
async fn abandoned_revocable_calls_are_cancelled_and_free_their_slots() {
    let (server, recorder) = node(TcpOptions::default()).await;
    let client = network(TcpOptions::default()).await;
    let to = server.local_addr();
    let live = tokio::spawn(client.call(call(to, Lane::Service, "wait", LONG)));
    eventually("it runs", || recorder.seen() == 1).await;
    // Twice as many calls as there are slots on all connections: the second half reuses the slots of the first.
    for round in 1..=2 {
        let calls: Vec<_> = (0..1023)
            .map(|_| Call { revocable: true, ..call(to, Lane::Service, "never", LONG) })
            .map(|call| tokio::spawn(client.call(call)))
            .collect();
        eventually("all run", || recorder.seen() == 1 + round * 1023).await;
        assert_eq!(recorder.in_progress(), 1024);
        for call in &calls {
            call.abort();
        }
        eventually("the other side stops working on them", || recorder.in_progress() == 1).await;
    }
    let outcome = client.call(call(to, Lane::Service, "x", LONG)).await;
    assert_eq!(outcome, Ok(Bytes::from("x")));
    // A call that is not revocable finishes even if it is abandoned.
    live.abort();
    sleep(Duration::from_millis(300)).await;
    assert_eq!(recorder.in_progress(), 1);
    recorder.gate.add_permits(1);
    eventually("it is finished", || recorder.in_progress() == 0).await;
    assert_eq!(client.counters()["mux"]["num_dials"], 4);
    assert_eq!(client.counters()["mux"]["num_connections_dropped"], 0);
}

/// A proxy that cuts each connection at a random point.
async fn flaky(to: SocketAddr, mut rng: Rng) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((near, _)) = listener.accept().await {
            let far = TcpStream::connect(to).await.unwrap();
            let (mut near_source, mut near_sink) = near.into_split();
            let (mut far_source, mut far_sink) = far.into_split();
            let there = Arc::new(AtomicUsize::new(rng.below(20_000)));
            let back = Arc::new(AtomicUsize::new(rng.below(20_000)));
            tokio::spawn(async move {
                tokio::select! {
                    _ = pass(&mut near_source, &mut far_sink, &there) => {}
                    _ = pass(&mut far_source, &mut near_sink, &back) => {}
                }
            });
        }
    });
    address
}

async fn pass(
    source: &mut OwnedReadHalf,
    sink: &mut OwnedWriteHalf,
    left: &AtomicUsize,
) -> io::Result<()> {
    let mut buffer = [0; 700];
    loop {
        let count = source.read(&mut buffer).await?;
        let allowed = left.load(Ordering::Relaxed).min(count);
        sink.write_all(&buffer[..allowed]).await?;
        left.fetch_sub(allowed, Ordering::Relaxed);
        if count == 0 || allowed < count {
            return Ok(());
        }
    }
}

#[tokio::test]
async fn a_flaky_network_never_delivers_a_call_twice_or_one_reported_unsent() {
    let (server, recorder) = node(TcpOptions::default()).await;
    let client = network(TcpOptions::default()).await;
    let mut rng = Rng::new();
    let to = flaky(server.local_addr(), Rng(rng.0.rotate_left(9) | 1)).await;
    let deadline = Instant::now() + Duration::from_secs(4);
    let (mut outcomes, mut number) = (Vec::new(), 0);
    while Instant::now() < deadline && outcomes.len() < 4000 {
        let calls = (0..1 + rng.below(20)).map(|_| {
            number += 1;
            let padding = " ".repeat(rng.below(2000));
            let request = Bytes::from(format!("{number}{padding}"));
            let lane = Lane::ALL[rng.below(4)];
            let response = client.call(call(to, lane, request.clone(), Duration::from_secs(5)));
            async move { (request, response.await) }
        });
        outcomes.extend(join_all(calls.collect::<Vec<_>>()).await);
    }
    let counts = recorder.counts();
    let (mut succeeded, mut unknown, mut unsent) = (0, 0, 0);
    for (request, outcome) in &outcomes {
        let count = counts.get(request).copied().unwrap_or(0);
        match outcome {
            Ok(response) => {
                succeeded += 1;
                assert_eq!((response, count), (request, 1));
            }
            Err(CallError::NoResponse(_)) => {
                unknown += 1;
                assert!(count <= 1, "{count} times");
            }
            Err(CallError::NotSent(PeerFailure { text: reason, .. })) => {
                unsent += 1;
                assert_eq!(count, 0, "{reason}");
            }
        }
    }
    println!("{succeeded} answered, {unknown} unknown, {unsent} not sent");
    assert!(succeeded > 0 && unknown > 0, "the network was not flaky enough");
}

/// A resolver that returns the addresses that the test sets.
#[derive(Debug, Default)]
struct Directory(Mutex<Vec<SocketAddr>>);

impl Resolve for Directory {
    fn resolve(&self, _: &str, _: u16) -> BoxFuture<'static, io::Result<Vec<SocketAddr>>> {
        let addresses = self.0.lock().unwrap().clone();
        async move { Ok(addresses) }.boxed()
    }
}

#[tokio::test]
async fn names_are_resolved_at_each_dial_and_all_addresses_tried() {
    let (hole, _queue, _listener) = black_hole().await;
    let directory = Arc::new(Directory::default());
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let resolver: Arc<dyn Resolve> = Arc::<Directory>::clone(&directory);
    let client = TcpNetwork::start_with(listener, TcpOptions::default(), resolver).unwrap();
    let make = || client.call(call("node.example:1", Lane::Service, "x", LONG));
    assert!(not_sent(&make().await), "a name without addresses");

    let (first, first_recorder) = node(TcpOptions::default()).await;
    let refusing = closed_address().await.parse().unwrap();
    *directory.0.lock().unwrap() = vec![hole, refusing, first.local_addr()];
    assert!(make().await.is_ok());
    assert_eq!(first_recorder.seen(), 1);

    let (second, second_recorder) = node(TcpOptions::default()).await;
    *directory.0.lock().unwrap() = vec![second.local_addr()];
    assert!(make().await.is_ok());
    assert_eq!(first_recorder.seen(), 2, "a connection that works is kept");
    first.close(Duration::ZERO).await;
    eventually_ok(make).await;
    assert_eq!(second_recorder.seen(), 1);
}

/// Retries a call until the loss of the previous connection has been noticed.
async fn eventually_ok<F>(make: impl Fn() -> F)
where
    F: Future<Output = Result<Bytes, CallError>>,
{
    for _ in 0..100 {
        if make().await.is_ok() {
            return;
        }
    }
    panic!("never");
}

#[tokio::test]
async fn the_system_resolves_localhost_and_ipv6_is_dialled() {
    let (server, _) = node(TcpOptions::default()).await;
    let client = network(TcpOptions::default()).await;
    let to = format!("localhost:{}", server.local_addr().port());
    assert!(client.call(call(to, Lane::Service, "x", LONG)).await.is_ok());
    match TcpNetwork::bind(&["[::1]:0".to_owned()], TcpOptions::default()).await {
        Ok(server) => {
            server.listen(Some(Arc::new(Recording(Recorder::new()))));
            let to = server.local_addr().to_string();
            assert!(to.starts_with("[::1]:"));
            assert!(client.call(call(to, Lane::Service, "x", LONG)).await.is_ok());
        }
        Err(error) => println!("no IPv6 here: {error}"),
    }
}

#[tokio::test]
async fn the_first_address_that_can_be_bound_is_used() {
    let candidates = ["nonsense".to_owned(), "127.0.0.1:0".to_owned()];
    let network = TcpNetwork::bind(&candidates, TcpOptions::default()).await.unwrap();
    assert_ne!(network.local_addr().port(), 0);
    let busy = [network.local_addr().to_string()];
    assert!(TcpNetwork::bind(&busy, TcpOptions::default()).await.is_err());
    assert!(TcpNetwork::bind(&[], TcpOptions::default()).await.is_err());
}
