//! Calls between two well-behaved networks: responses, ordering, lanes and shutdown.

use futures_util::future::join_all;
use rq_text::peer::PeerErrorKind;
use tokio::time::timeout;

use super::*;

#[tokio::test]
async fn calls_on_every_lane_get_a_response() {
    let (server, recorder) = node(TcpOptions::default()).await;
    let client = network(TcpOptions::default()).await;
    for lane in Lane::ALL {
        for size in [0, 1, 20_000, 300_000] {
            let request = Bytes::from(vec![b'x'; size]);
            let response =
                client.call(call(server.local_addr(), lane, request.clone(), LONG)).await.unwrap();
            assert_eq!(response, request);
        }
    }
    assert_eq!(recorder.seen(), 16);
    let counters = (client.counters(), server.counters());
    assert_eq!(counters.0["mux"]["num_dials"], 4, "one connection for each lane");
    assert_eq!(counters.1["mux"]["num_connections_handled"], 4);
    assert_eq!(counters.1["mux"]["bulk_requests"], 4);
    assert!(counters.0["mux"]["bulk_bytes_sent"] > 320_000);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_responses_are_read_no_faster_than_their_callers_take_them() {
    let (server, _) = node(TcpOptions::default()).await;
    let client = network(TcpOptions::default()).await;
    let request = Bytes::from(vec![b'x'; 1 << 20]);
    let make = |_| client.call(call(server.local_addr(), Lane::Service, request.clone(), LONG));
    let calls: Vec<_> = (0..50).map(make).collect();

    let received = || client.bytes_received(&server.local_addr().to_string(), Lane::Service);
    eventually("a response arrives", || received() >= 1 << 20).await;
    sleep(Duration::from_millis(500)).await;
    assert!(received() < 30 << 20, "{} bytes wait for their callers", received());

    for response in join_all(calls).await {
        assert_eq!(response, Ok(request.clone()));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn appends_start_in_order_and_complete_in_any_order() {
    let (server, recorder) = node(TcpOptions::default()).await;
    let client = network(TcpOptions::default()).await;
    let request = |number: usize| {
        let word = if usize::is_multiple_of(number, 3) { "wait" } else { "go" };
        // Small and large payloads take different code paths.
        let padding = " ".repeat(number % 7 * 10_000);
        Bytes::from(format!("{word} {number}{padding}"))
    };
    let make = |number| client.call(call(server.local_addr(), Lane::Append, request(number), LONG));
    let mut calls: Vec<_> = (0..200).map(make).collect();
    // The order in which the futures are polled must not matter.
    calls.reverse();
    let responses = tokio::spawn(join_all(calls));
    eventually("all are seen", || recorder.seen() == 200).await;
    assert!(!responses.is_finished());
    recorder.gate.add_permits(200);
    for (number, response) in (0..200).rev().zip(responses.await.unwrap()) {
        assert_eq!(response, Ok(request(number)));
    }
    let seen = recorder.seen.lock().unwrap();
    let expected: Vec<_> = (0..200).map(|number| (Lane::Append, request(number))).collect();
    assert_eq!(*seen, expected);
}

#[tokio::test]
async fn calls_count_as_not_sent_until_there_is_a_handler() {
    let (server, client) =
        (network(TcpOptions::default()).await, network(TcpOptions::default()).await);
    let make = || client.call(call(server.local_addr(), Lane::Control, "x", LONG));
    let early = make().await;
    assert!(matches!(&early, Err(CallError::NotSent(error)) if error.is(PeerErrorKind::Starting)));
    assert!(not_sent(&early));
    let recorder = Recorder::new();
    server.listen(Some(Arc::new(Recording(Arc::clone(&recorder)))));
    assert_eq!(make().await, Ok(Bytes::from("x")));
    server.listen(None);
    assert!(not_sent(&make().await));
    assert_eq!(recorder.seen(), 1);
    assert_eq!(client.counters()["mux"]["num_dials"], 1, "the connection is kept");
}

#[tokio::test]
async fn calls_to_closed_or_invalid_addresses_fail_fast_as_not_sent() {
    let client = network(TcpOptions::default()).await;
    let to = closed_address().await;
    let outcome = timeout(LONG, client.call(call(&to, Lane::Service, "x", LONG * 10))).await;
    assert!(not_sent(&outcome.unwrap()));
    for to in ["", "nohost", "host:", "127.0.0.1:99999", "[::1]"] {
        assert!(not_sent(&client.call(call(to, Lane::Service, "x", LONG)).await), "{to:?}");
    }
}

#[tokio::test]
async fn oversized_requests_and_responses_are_rejected() {
    let (server, recorder) = node(TcpOptions::default()).await;
    let client = network(TcpOptions::default()).await;
    let long = vec![0; Lane::Control.request_bytes_max() + 1];
    let outcome = client.call(call(server.local_addr(), Lane::Control, long, LONG)).await;
    assert!(not_sent(&outcome));
    assert_eq!(recorder.seen(), 0);
    let longest = vec![0; Lane::Control.request_bytes_max()];
    let outcome =
        client.call(call(server.local_addr(), Lane::Control, longest.clone(), LONG)).await;
    assert_eq!(outcome, Ok(Bytes::from(longest)));
    let outcome = client.call(call(server.local_addr(), Lane::Control, "huge", LONG)).await;
    assert!(no_response(&outcome), "it was carried out: {outcome:?}");
}

#[tokio::test]
async fn a_call_that_times_out_does_not_delay_others() {
    let (server, recorder) = node(TcpOptions::default()).await;
    let client = network(TcpOptions::default()).await;
    let to = server.local_addr();
    let slow = client.call(call(to, Lane::Service, "never", Duration::from_secs(2)));
    let quick = client.call(call(to, Lane::Service, "quick", LONG));
    assert_eq!(quick.await, Ok(Bytes::from("quick")));
    assert!(no_response(&slow.await));
    assert_eq!(recorder.seen(), 2);
    assert_eq!(client.counters()["cluster"]["num_client_read_timeouts"], 1);
}

#[tokio::test]
async fn after_close_nothing_is_served_or_sent_and_the_port_is_free() {
    let (server, recorder) = node(TcpOptions::default()).await;
    let (client, _) = node(TcpOptions::default()).await;
    let to = server.local_addr();
    let running = tokio::spawn(client.call(call(to, Lane::Service, "close", LONG)));
    let stuck = tokio::spawn(client.call(call(to, Lane::Bulk, "never", LONG)));
    eventually("both run", || recorder.seen() == 2).await;
    server.close(Duration::from_secs(2)).await;
    assert_eq!(running.await.unwrap(), Ok(Bytes::from("close")), "it had the time to end");
    assert!(no_response(&stuck.await.unwrap()));
    assert!(not_sent(&client.call(call(to, Lane::Service, "x", LONG)).await));
    let again = TcpListener::bind(to).await;
    assert!(again.is_ok(), "{again:?}");
    let outcome = server.call(call(client.local_addr(), Lane::Service, "x", LONG)).await;
    assert!(not_sent(&outcome));
    server.close(LONG).await;
}
