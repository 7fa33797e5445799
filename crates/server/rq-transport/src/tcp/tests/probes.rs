//! What a node can find out about a link: the bytes that arrive, and whether new connections work.

use rq_text::peer::PeerErrorKind;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

use super::*;

#[tokio::test]
async fn bytes_arrive_while_a_large_request_crawls_to_the_peer() {
    let (server, recorder) = node(TcpOptions::default()).await;
    let server_address = server.local_addr();
    let relay = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = relay.local_addr().unwrap().to_string();
    tokio::spawn(async move {
        let (mut requests, mut to_client) = relay.accept().await.unwrap().0.into_split();
        let (mut responses, mut to_server) = TcpStream::connect(server_address).await?.into_split();
        tokio::spawn(async move { tokio::io::copy(&mut responses, &mut to_client).await });
        let mut buffer = [0; 100];
        while let count @ 1.. = requests.read(&mut buffer).await? {
            to_server.write_all(&buffer[..count]).await?;
            sleep(Duration::from_millis(20)).await;
        }
        std::io::Result::Ok(())
    });

    // The request would take minutes, and the client's pings are queued after it.
    let client = network(TcpOptions::default()).await;
    let mut response = client.call(call(&address, Lane::Append, vec![0; 1 << 20], LONG));
    while client.bytes_received(&address, Lane::Append) < 3 * 24 {
        tokio::select! {
            response = &mut response => panic!("{response:?}"),
            () = sleep(Duration::from_millis(20)) => {}
        }
    }
    assert_eq!(recorder.seen(), 0);
    assert_eq!(client.bytes_received(&address, Lane::Service), 0);
}

#[tokio::test]
async fn a_call_on_a_new_connection_tells_a_refusal_from_a_stall() {
    let options = TcpOptions { connect_timeout: Duration::from_secs(1), ..TcpOptions::default() };
    let client = network(options).await;
    let probe = |address| client.call_on_new_connection(call(address, Lane::Append, "probe", LONG));

    let (server, recorder) = node(TcpOptions::default()).await;
    assert_eq!(probe(server.local_addr()).await.unwrap(), "probe");
    assert_eq!(*recorder.seen.lock().unwrap(), [(Lane::Append, "probe".into())]);

    // The kernel accepts the connection, but nothing responds.
    let stalled = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let result = probe(stalled.local_addr().unwrap()).await;
    assert!(matches!(result, Err(CallError::NoResponse(_))), "{result:?}");

    // A socket that does not listen refuses connections, and keeps other tests from taking its port.
    let closed = tokio::net::TcpSocket::new_v4().unwrap();
    closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let result = probe(closed.local_addr().unwrap()).await;
    let is_refusal = matches!(&result, Err(CallError::NotSent(failure)) if failure.is(PeerErrorKind::ConnectionRefused));
    assert!(is_refusal || cfg!(target_os = "macos"), "{result:?}");
}
