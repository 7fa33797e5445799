//! Peers that have an earlier version of the protocol.

use std::net::SocketAddr;

use rq_text::peer::{PeerErrorKind, PeerFailure};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, copy_bidirectional},
    net::TcpStream,
};

use super::*;
use crate::tcp::handshake::MAGIC;

/// A handler that accepts or refuses every peer that it is asked about.
struct Judge {
    accepts: bool,
}

impl Handler for Judge {
    fn handle(&self, _lane: Lane, request: Bytes) -> BoxFuture<'static, Bytes> {
        Box::pin(std::future::ready(request))
    }

    fn check_previous_release(&self) -> Result<(), PeerFailure> {
        if self.accepts {
            Ok(())
        } else {
            Err(PeerFailure::new("too old", &[PeerErrorKind::Version]))
        }
    }
}

/// Starts a relay through which a server seems to have this protocol version.
async fn with_version(version: u8, server: SocketAddr) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((mut client, _)) = listener.accept().await {
            tokio::spawn(async move {
                let mut server = TcpStream::connect(server).await.unwrap();
                let mut hello = [0; 48];
                client.read_exact(&mut hello).await.unwrap();
                server.write_all(&hello).await.unwrap();

                server.read_exact(&mut hello).await.unwrap();
                hello[MAGIC.len()] = version;
                client.write_all(&hello).await.unwrap();
                drop(copy_bidirectional(&mut client, &mut server).await);
            });
        }
    });
    address
}

#[tokio::test]
async fn a_peer_with_the_previous_version_is_called_only_if_the_handler_agrees() {
    for (lane, accepts) in Lane::ALL.into_iter().flat_map(|lane| [(lane, true), (lane, false)]) {
        let (server, recorder) = node(TcpOptions::default()).await;
        let client = network(TcpOptions::default()).await;
        client.listen(Some(Arc::new(Judge { accepts })));
        let older = with_version(2, server.local_addr()).await;

        match client.call(call(older, lane, "x", LONG)).await {
            Ok(response) => assert!(accepts && response == "x"),
            Err(CallError::NotSent(failure)) => {
                assert!(!accepts && failure.is(PeerErrorKind::Version), "{failure}");
                eventually_logs(&client, "too old").await;
            }
            Err(error) => panic!("{error}"),
        }
        assert_eq!(recorder.counts().contains_key(&Bytes::from("x")), accepts, "{lane:?}");
    }
}

#[tokio::test]
async fn a_peer_with_the_current_version_is_always_called() {
    let (server, recorder) = node(TcpOptions::default()).await;
    let client = network(TcpOptions::default()).await;
    client.listen(Some(Arc::new(Judge { accepts: false })));
    client.call(call(server.local_addr(), Lane::Append, "x", LONG)).await.unwrap();
    assert_eq!(recorder.seen(), 1);
}

#[tokio::test]
async fn a_peer_with_an_older_version_is_refused_with_the_step_to_take() {
    let (server, recorder) = node(TcpOptions::default()).await;
    let client = network(TcpOptions::default()).await;
    client.listen(Some(Arc::new(Judge { accepts: true })));
    let older = with_version(1, server.local_addr()).await;

    let result = client.call(call(older, Lane::Append, "x", LONG)).await;
    let Err(CallError::NotSent(failure)) = result else { panic!("{result:?}") };
    assert!(failure.is(PeerErrorKind::Version) && failure.text.contains("stop all nodes"));
    assert_eq!(recorder.seen(), 0);
}
