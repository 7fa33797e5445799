//! Clients that speak another protocol or violate this one.

use std::net::SocketAddr;

use rq_text::peer::PeerFailure;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    time::timeout,
};

use super::*;
use crate::tcp::{
    handshake::{self, HandshakeError, MAGIC, Verdict},
    limits::{HANDSHAKES_MAX, accepted_max},
};

async fn connect(to: SocketAddr) -> TcpStream {
    TcpStream::connect(to).await.unwrap()
}

/// Connects and completes the handshake like a node.
async fn connect_as_node(to: SocketAddr, lane: Lane) -> Result<TcpStream, HandshakeError> {
    let mut stream = connect(to).await;
    handshake::initiate(&mut stream, lane, None, &[]).await.map(|_| stream)
}

/// Reads until the peer closes the connection.
async fn everything(mut stream: TcpStream) -> Vec<u8> {
    let mut heard = Vec::new();
    // A reset also counts as closing.
    drop(timeout(LONG, stream.read_to_end(&mut heard)).await.expect("it closes"));
    heard
}

#[tokio::test]
async fn foreign_protocols_get_no_response_and_are_logged() {
    let (server, recorder) = node(TcpOptions::default()).await;
    let rows: [(&[u8], &str); 8] = [
        (b"GET / HTTP/1.1\r\nHost: x\r\n\r\n", "the peer sent HTTP"),
        (b"POST /db/execute HTTP/1.1\r\n", "the peer sent HTTP"),
        (b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "the peer sent HTTP"),
        (
            b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03",
            "the peer uses TLS, but this node does not",
        ),
        (b"\x01", "the peer appears to be an rqlite node"),
        (b"\x02", "the peer appears to be an rqlite node"),
        (b"\xf1rq-nodX", "the peer does not speak the internode protocol"),
        (b"\0", "the peer does not speak the internode protocol"),
    ];
    for (bytes, expected) in rows {
        let mut stream = connect(server.local_addr()).await;
        stream.write_all(bytes).await.unwrap();
        assert_eq!(everything(stream).await, b"", "{bytes:?}");
        eventually_logs(&server, &format!("127.0.0.1: {expected}")[..]).await;
    }
    assert_eq!(server.counters()["mux"]["num_unregistered_handlers"], 8);
    assert_eq!(server.counters()["mux"]["num_handshakes_failed"], 8);
    assert_eq!(recorder.seen(), 0);
}

#[tokio::test]
async fn a_slow_handshake_times_out() {
    let (server, _) = node(TcpOptions::default()).await;
    let silent = connect(server.local_addr()).await;
    let mut slow = connect(server.local_addr()).await;
    let slow = tokio::spawn(async move {
        for byte in MAGIC {
            if slow.write_all(&[byte]).await.is_err() {
                break;
            }
            sleep(Duration::from_secs(1)).await;
        }
        everything(slow).await
    });
    assert_eq!(everything(silent).await, b"");
    assert_eq!(slow.await.unwrap(), b"");
    eventually_logs(&server, "the handshake timed out").await;
    assert_eq!(server.counters()["mux"]["num_handshakes_failed"], 2);
}

#[tokio::test]
async fn idle_connections_do_not_block_new_handshakes() {
    let (server, _) = node(TcpOptions::default()).await;
    let client = network(TcpOptions::default()).await;
    let mut crowd = Vec::new();
    for _ in 0..HANDSHAKES_MAX + 20 {
        crowd.push(connect(server.local_addr()).await);
    }
    let outcome = client.call(call(server.local_addr(), Lane::Control, "x", LONG)).await;
    assert_eq!(outcome, Ok(Bytes::from("x")));
    assert!(server.counters()["cluster"]["num_conn_rejected"] >= 20);
}

#[tokio::test]
async fn the_connection_limit_applies_per_lane() {
    let (server, _) = node(TcpOptions::default()).await;
    let to = server.local_addr();
    let mut connections = Vec::new();
    for _ in 0..accepted_max(Lane::Control) {
        connections.push(connect_as_node(to, Lane::Control).await.unwrap());
    }
    let refused = connect_as_node(to, Lane::Control).await;
    assert!(matches!(refused, Err(HandshakeError::Refused(Verdict::Busy))), "{refused:?}");
    assert_eq!(server.counters()["cluster"]["num_conn_rejected"], 1);
    drop(connect_as_node(to, Lane::Append).await.unwrap());
    drop(connections.pop());
    // The slot is free as soon as the server notices the close.
    let client = network(TcpOptions::default()).await;
    let mut outcome = Err(CallError::NotSent("".into()));
    for _ in 0..100 {
        outcome = client.call(call(to, Lane::Control, "x", LONG)).await;
        if outcome.is_ok() {
            break;
        }
        sleep(Duration::from_millis(20)).await;
    }
    assert_eq!(outcome, Ok(Bytes::from("x")));
}

#[tokio::test]
async fn a_protocol_violation_closes_the_connection_and_cancels_its_calls() {
    let rows: [(&[u8], &str); 2] = [
        (&[0; 24], "invalid frame"),
        // A request of 0xffffffff bytes, with a right checksum.
        (
            &{
                let mut header = [0; 24];
                header[0] = 1;
                header[4..8].copy_from_slice(&[0xff; 4]);
                let checksum = crc32c::crc32c(&header[..20]);
                header[20..].copy_from_slice(&checksum.to_le_bytes());
                header
            },
            "announced a frame of 4294967295 bytes",
        ),
    ];
    for (bytes, expected) in rows {
        let (server, recorder) = node(TcpOptions::default()).await;
        let mut stream = connect_as_node(server.local_addr(), Lane::Append).await.unwrap();
        stream.write_all(bytes).await.unwrap();
        assert_eq!(everything(stream).await, b"");
        eventually_logs(&server, expected).await;
        assert_eq!(recorder.seen(), 0);
        assert_eq!(server.counters()["mux"]["num_connections_dropped"], 1);
    }
}

#[tokio::test]
async fn hellos_of_other_versions_and_lanes_are_refused_with_the_reason() {
    let (server, _) = node(TcpOptions::default()).await;
    // Version, minimum version, lane, and the expected verdict.
    let rows = [
        (2_u16, 1_u16, 1_u8, 0_u8),
        (1, 1, 1, 1),
        (9, 1, 4, 0),
        (9, 2, 1, 0),
        (9, 9, 1, 1),
        (0, 0, 1, 1),
        (2, 1, 0, 2),
        (2, 1, 5, 2),
    ];
    for (version, least, lane, verdict) in rows {
        let mut stream = connect(server.local_addr()).await;
        let mut hello = [0; 48];
        hello[..8].copy_from_slice(&MAGIC);
        hello[8..10].copy_from_slice(&version.to_le_bytes());
        hello[10..12].copy_from_slice(&least.to_le_bytes());
        hello[12] = lane;
        stream.write_all(&hello).await.unwrap();
        let mut response = [0; 48];
        stream.read_exact(&mut response).await.unwrap();
        assert_eq!(
            (&response[..8], response[12]),
            (&MAGIC[..], verdict),
            "{version} {least} {lane}"
        );
    }
    eventually_logs(&server, "incompatible internode protocol versions").await;
    eventually_logs(&server, "unknown connection type").await;
}

#[tokio::test]
async fn dialling_the_wrong_port_reports_the_protocol_found_there() {
    let rows: [(&[u8], &str); 4] = [
        (b"HTTP/1.1 400 Bad Request\r\n\r\n", "the peer serves HTTP"),
        (b"\x15\x03\x03\x00\x02\x02\x28", "the peer uses TLS, but this node does not"),
        (b"220 mail ready\r\n", "the peer does not speak the internode protocol"),
        (b"", "the peer closed the connection during the handshake"),
    ];
    for (bytes, expected) in rows {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let to = listener.local_addr().unwrap();
        tokio::spawn(async move {
            while let Ok((mut stream, _)) = listener.accept().await {
                let mut hello = [0; 48];
                stream.read_exact(&mut hello).await.unwrap();
                stream.write_all(bytes).await.unwrap();
            }
        });
        let client = network(TcpOptions::default()).await;
        let outcome = client.call(call(to, Lane::Service, "x", LONG)).await;
        let Err(CallError::NotSent(PeerFailure { text, .. })) = outcome else {
            panic!("{outcome:?}")
        };
        assert!(text.starts_with(&format!("{to}: {expected}")), "{text}");
        assert_eq!(logged(&client), [text]);
    }
}
