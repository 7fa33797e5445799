//! TLS and the cluster secret: which nodes can connect, and what each side reports.

use std::{fs, path::PathBuf};

use rcgen::{
    BasicConstraints, CertificateParams, CertifiedIssuer, DistinguishedName, DnType, IsCa, KeyPair,
    date_time_ymd,
};
use rq_security::{
    ClientCertificates, ClientTls, ClientTlsOptions, ClusterSecret, PairFiles, ServerCertificates,
    ServerTls, ServerTlsOptions,
};
use tempfile::TempDir;

use super::*;
use crate::tcp::TcpTls;

/// Longer than the interval at which files are checked for changes.
const NOTICED: Duration = Duration::from_millis(1200);

type Authority = CertifiedIssuer<'static, KeyPair>;

fn authority() -> Authority {
    let mut params = CertificateParams::new(Vec::new()).unwrap();
    params.distinguished_name.push(DnType::CommonName, "authority");
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap()
}

/// How a node is set up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Mode {
    Plain,
    Tls,
    Mutual,
}

/// The files of one node.
struct Files(TempDir);

impl Files {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn write(&self, name: &str, content: &str) {
        fs::write(self.path("new"), content).unwrap();
        fs::rename(self.path("new"), self.path(name)).unwrap();
    }

    /// Writes a certificate for localhost, its key, and its CA certificate.
    fn issue(&self, authority: &Authority, common_name: &str, expires_in: i32) {
        let mut params =
            CertificateParams::new(vec!["localhost".to_owned(), "127.0.0.1".to_owned()]).unwrap();
        params.distinguished_name = DistinguishedName::new();
        params.distinguished_name.push(DnType::CommonName, common_name);
        params.not_after = date_time_ymd(expires_in, 1, 1);
        let key = KeyPair::generate().unwrap();
        let certificate = params.signed_by(&key, authority).unwrap();
        self.write("cert.pem", &certificate.pem());
        self.write("key.pem", &key.serialize_pem());
        self.write("ca.pem", &authority.pem());
    }

    /// Writes a CA certificate as the node's own certificate.
    fn issue_authority_itself(&self) {
        let authority = authority();
        self.write("cert.pem", &authority.pem());
        self.write("key.pem", &authority.key().serialize_pem());
        self.write("ca.pem", &authority.pem());
    }

    fn verified(&self) -> ServerCertificates {
        ServerCertificates::Verified { authority: Some(self.path("ca.pem")), name: None }
    }

    fn required(&self, common_name: Option<&str>) -> ClientCertificates {
        let common_name = common_name.map(str::to_owned);
        ClientCertificates::Required { authority: Some(self.path("ca.pem")), common_name }
    }

    fn options_with(
        &self,
        clients: ClientCertificates,
        servers: ServerCertificates,
        shows_certificate: bool,
    ) -> TcpOptions {
        let (certificate, key) = (self.path("cert.pem"), self.path("key.pem"));
        let pair = PairFiles { certificate: certificate.clone(), key: key.clone() };
        let pair = shows_certificate.then_some(pair);
        let server = ServerTlsOptions { certificate, key, clients };
        let tls = TcpTls {
            server: Arc::new(ServerTls::open(server).unwrap()),
            client: Arc::new(ClientTls::open(ClientTlsOptions { pair, servers }).unwrap()),
        };
        TcpOptions { tls: Some(tls), ..TcpOptions::default() }
    }

    fn options(&self, mode: Mode) -> TcpOptions {
        match mode {
            Mode::Plain => TcpOptions::default(),
            Mode::Tls => self.options_with(ClientCertificates::NotAsked, self.verified(), false),
            Mode::Mutual => self.options_with(self.required(None), self.verified(), true),
        }
    }
}

/// Makes one call over a new connection, and returns the caller's error text if it fails.
async fn try_call(to: &TcpNetwork, from: &TcpOptions) -> Result<(), String> {
    let client = network(from.clone()).await;
    match client.call(call(to.local_addr(), Lane::Service, "x", LONG)).await {
        Ok(response) => {
            assert_eq!(response, Bytes::from("x"));
            Ok(())
        }
        Err(CallError::NotSent(reason)) => Err(reason.text),
        Err(CallError::NoResponse(reason)) => panic!("{reason}"),
    }
}

#[tokio::test]
async fn a_tls_mismatch_is_rejected_and_explained_on_both_sides() {
    let (files, ca) = (Files::new(), authority());
    files.issue(&ca, "node", 2100);
    // The server's mode, the client's mode, and the texts that client and server report on failure.
    let rows = [
        (Mode::Plain, Mode::Plain, None),
        (Mode::Tls, Mode::Tls, None),
        (Mode::Mutual, Mode::Mutual, None),
        (Mode::Tls, Mode::Mutual, None),
        (Mode::Mutual, Mode::Tls, Some(("rejected this node's certificate", "TLS: "))),
        (Mode::Tls, Mode::Plain, Some(("it requires TLS", "the peer does not use TLS"))),
        (Mode::Mutual, Mode::Plain, Some(("it requires TLS", "the peer does not use TLS"))),
        (Mode::Plain, Mode::Tls, Some(("perhaps it does not use TLS", "the peer uses TLS"))),
        (Mode::Plain, Mode::Mutual, Some(("perhaps it does not use TLS", "the peer uses TLS"))),
    ];
    for (accepter, dialler, failure) in rows {
        let (server, recorder) = node(files.options(accepter)).await;
        let outcome = try_call(&server, &files.options(dialler)).await;
        match failure {
            None => assert_eq!(outcome, Ok(()), "{accepter:?} {dialler:?}"),
            Some((told, logged)) => {
                let text = outcome.unwrap_err();
                assert!(text.contains(told), "{accepter:?} {dialler:?}: {text}");
                eventually_logs(&server, logged).await;
                assert_eq!(recorder.seen(), 0);
            }
        }
    }
}

#[tokio::test]
async fn a_tls_port_closes_foreign_protocols_immediately() {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    let files = Files::new();
    files.issue(&authority(), "node", 2100);
    let (server, _) = node(files.options(Mode::Tls)).await;
    let rows: [(&[u8], &str); 3] = [
        (b"GET / HTTP/1.1\r\n\r\n", "the peer sent HTTP"),
        (b"\x02", "the peer appears to be an rqlite node"),
        (b"\x16\x03\x01\x00\x05hello", "TLS: "),
    ];
    for (bytes, expected) in rows {
        let mut stream = tokio::net::TcpStream::connect(server.local_addr()).await.unwrap();
        stream.write_all(bytes).await.unwrap();
        let mut heard = Vec::new();
        // A reset also counts as closing, and TLS may send an alert first.
        drop(stream.read_to_end(&mut heard).await);
        assert!(heard.len() < 10, "{heard:?}");
        eventually_logs(&server, expected).await;
    }
}

#[tokio::test]
async fn tier2_a_new_ca_is_rolled_out_by_replacing_files() {
    for mode in [Mode::Tls, Mode::Mutual] {
        let (old, new) = (authority(), authority());
        let (first, second) = (Files::new(), Files::new());
        for files in [&first, &second] {
            files.issue(&old, "node", 2100);
        }
        let (first_options, second_options) = (first.options(mode), second.options(mode));
        let (first_node, _) = node(first_options.clone()).await;
        let (second_node, _) = node(second_options.clone()).await;
        assert_eq!(try_call(&first_node, &second_options).await, Ok(()));

        first.issue(&new, "node", 2100);
        sleep(NOTICED).await;
        let text = try_call(&first_node, &second_options).await.unwrap_err();
        assert!(text.contains("the peer's certificate is invalid"), "{text}");
        let text = try_call(&second_node, &first_options).await.unwrap_err();
        assert!(text.contains("the peer's certificate is invalid"), "{text}");

        // A file with both CA certificates works during the rotation.
        let both = format!("{}{}", old.pem(), new.pem());
        first.write("ca.pem", &both);
        second.write("ca.pem", &both);
        sleep(NOTICED).await;
        assert_eq!(try_call(&first_node, &second_options).await, Ok(()));
        assert_eq!(try_call(&second_node, &first_options).await, Ok(()));

        second.issue(&new, "node", 2100);
        first.write("ca.pem", &new.pem());
        sleep(NOTICED).await;
        assert_eq!(try_call(&first_node, &second_options).await, Ok(()));
        assert_eq!(try_call(&second_node, &first_options).await, Ok(()));
        assert!(first_node.counters()["mux"]["num_tls_cert_fetched"] >= 3);
    }
}

#[tokio::test]
async fn certificates_of_nodes_are_verified_unless_told_otherwise() {
    let ca = authority();
    let (good, expired, itself, other) = (Files::new(), Files::new(), Files::new(), Files::new());
    good.issue(&ca, "node", 2100);
    expired.issue(&ca, "node", 2001);
    itself.issue_authority_itself();
    other.issue(&authority(), "node", 2100);
    let named = |files: &Files, name: &str| ServerCertificates::Verified {
        authority: Some(files.path("ca.pem")),
        name: Some(name.to_owned()),
    };
    // The server's certificate, the client's verification settings, and whether verification succeeds.
    let rows = [
        ("verified", &good, good.verified(), true),
        ("another authority", &good, other.verified(), false),
        ("the right name", &good, named(&good, "localhost"), true),
        ("another name", &good, named(&good, "elsewhere"), false),
        ("expired", &expired, expired.verified(), false),
        ("an authority as a node", &itself, itself.verified(), false),
        ("expired, unverified", &expired, ServerCertificates::Unverified, true),
        ("an authority as a node, unverified", &itself, ServerCertificates::Unverified, true),
        ("unknown, unverified", &other, ServerCertificates::Unverified, true),
    ];
    for (name, files, servers, is_met) in rows {
        let (server, _) =
            node(files.options_with(ClientCertificates::NotAsked, good.verified(), false)).await;
        let dialler = good.options_with(ClientCertificates::NotAsked, servers, false);
        let outcome = try_call(&server, &dialler).await;
        assert_eq!(outcome.is_ok(), is_met, "{name}: {outcome:?}");
        if let Err(text) = outcome {
            assert!(text.contains("the peer's certificate is invalid"), "{name}: {text}");
        }
    }
}

#[tokio::test]
async fn client_certificates_are_verified_regardless_of_client_settings() {
    let ca = authority();
    let (good, expired, itself, other) = (Files::new(), Files::new(), Files::new(), Files::new());
    good.issue(&ca, "node", 2100);
    expired.issue(&ca, "node", 2001);
    itself.issue_authority_itself();
    other.issue(&authority(), "node", 2100);
    let cn = "client did not provide any valid certificate that matches CN \"other\"";
    // The required common name, the client, and the text that is logged if the client is rejected.
    let rows = [
        ("any name", None, &good, None),
        ("the name", Some("node"), &good, None),
        ("another name", Some("other"), &good, Some(cn)),
        ("another authority", None, &other, Some("TLS: ")),
        ("expired", None, &expired, Some("TLS: ")),
        ("an authority as a node", None, &itself, Some("TLS: ")),
    ];
    for (name, common_name, files, refused) in rows {
        let (server, recorder) =
            node(good.options_with(good.required(common_name), good.verified(), true)).await;
        let dialler =
            files.options_with(ClientCertificates::NotAsked, ServerCertificates::Unverified, true);
        let outcome = try_call(&server, &dialler).await;
        assert_eq!(outcome.is_ok(), refused.is_none(), "{name}: {outcome:?}");
        if let Some(logged) = refused {
            assert!(outcome.unwrap_err().contains("rejected this node's certificate"), "{name}");
            eventually_logs(&server, logged).await;
            assert_eq!(recorder.seen(), 0, "{name}");
        }
    }
}

/// Adds a cluster secret to the options.
fn with_secret(options: TcpOptions, files: &Files, name: &str) -> TcpOptions {
    let secret = ClusterSecret::open(&files.path(name)).unwrap();
    TcpOptions { secret: Some(Arc::new(secret)), ..options }
}

#[tokio::test]
async fn a_secret_mismatch_is_rejected_and_explained_on_both_sides() {
    let (files, ca) = (Files::new(), authority());
    files.issue(&ca, "node", 2100);
    files.write("right", "the secret of this cluster\n");
    files.write("wrong", "the secret of another one\n");
    for mode in [Mode::Plain, Mode::Tls, Mode::Mutual] {
        let options = files.options(mode);
        let (server, recorder) = node(with_secret(options.clone(), &files, "right")).await;
        assert_eq!(try_call(&server, &with_secret(options.clone(), &files, "right")).await, Ok(()));
        assert_eq!(recorder.seen(), 1);
        let text = try_call(&server, &with_secret(options.clone(), &files, "wrong")).await;
        assert!(
            text.as_ref().is_err_and(|text| text.contains("the cluster secrets differ")),
            "{text:?}"
        );
        eventually_logs(&server, "the cluster secrets differ").await;
        let text = try_call(&server, &options).await;
        assert!(
            text.as_ref().is_err_and(|text| text.contains("it requires a cluster secret")),
            "{text:?}"
        );
        eventually_logs(&server, "the peer has no cluster secret").await;
        assert_eq!(recorder.seen(), 1);

        let (server, recorder) = node(options.clone()).await;
        let text = try_call(&server, &with_secret(options, &files, "right")).await;
        assert!(
            text.as_ref().is_err_and(|text| text.contains("it has no cluster secret")),
            "{text:?}"
        );
        eventually_logs(&server, "the peer has a cluster secret, but this node has none").await;
        assert_eq!(recorder.seen(), 0);
    }
}

#[tokio::test]
async fn an_optional_secret_connects_to_peers_with_the_same_secret_or_none() {
    let files = Files::new();
    files.issue(&authority(), "node", 2100);
    files.write("right", "the secret of this cluster");
    files.write("wrong", "the secret of another one");
    let optional = |options| TcpOptions { is_secret_optional: true, ..options };
    for mode in [Mode::Plain, Mode::Tls] {
        let none = files.options(mode);
        let right = with_secret(none.clone(), &files, "right");
        let wrong = with_secret(none.clone(), &files, "wrong");
        let rows = [
            (optional(right.clone()), none.clone(), true),
            (optional(right.clone()), optional(none.clone()), true),
            (optional(right.clone()), optional(right.clone()), true),
            (optional(right.clone()), right.clone(), true),
            (optional(right.clone()), optional(wrong), false),
            (optional(none.clone()), none.clone(), true),
            (optional(none), right, false),
        ];
        for (row, (first, second, connects)) in rows.iter().enumerate() {
            for (server, client) in [(first, second), (second, first)] {
                let (server, _) = node(server.clone()).await;
                assert_eq!(try_call(&server, client).await.is_ok(), *connects, "{mode:?} {row}");
            }
        }
    }
}

#[tokio::test]
async fn tier2_a_new_secret_is_rolled_out_node_by_node_without_a_gap() {
    let (first, second) = (Files::new(), Files::new());
    for files in [&first, &second] {
        files.write("secret", "the old secret of all");
    }
    let first_options = with_secret(TcpOptions::default(), &first, "secret");
    let second_options = with_secret(TcpOptions::default(), &second, "secret");
    let (first_node, _) = node(first_options.clone()).await;
    let (second_node, _) = node(second_options.clone()).await;
    for files in [&first, &second] {
        files.write("secret", "the new secret of all");
        sleep(NOTICED).await;
        assert_eq!(try_call(&first_node, &second_options).await, Ok(()));
        assert_eq!(try_call(&second_node, &first_options).await, Ok(()));
    }
    first.write("old", "the old secret of all");
    first.write("secret", "the third secret of all");
    let late = with_secret(TcpOptions::default(), &first, "old");
    sleep(NOTICED).await;
    assert!(try_call(&first_node, &late).await.is_err(), "two changes ago");
    assert_eq!(try_call(&second_node, &late).await, Ok(()), "one change ago");
    // Each change of the file counts, even without a handshake in between.
    second.write("known", "the new secret of all");
    for secret in ["the fourth secret of all", "the fifth secret of all"] {
        second.write("secret", secret);
        sleep(NOTICED * 2).await;
    }
    let retired = with_secret(TcpOptions::default(), &second, "known");
    assert!(try_call(&second_node, &retired).await.is_err());
}

#[tokio::test]
async fn proofs_cannot_be_relayed_or_reflected() {
    use crate::tcp::handshake::{self, HandshakeError, Rejection, Verdict};
    let files = Files::new();
    files.write("secret", "the secret of this cluster");
    let secret = ClusterSecret::open(&files.path("secret")).unwrap();
    let keys = secret.keys();
    // A man in the middle relays the handshake between two TLS sessions.
    let (mut near, mut far) = tokio::io::duplex(1000);
    let (connect_as_node, received) = tokio::join!(
        handshake::initiate(&mut near, Lane::Control, Some(&keys), b"one session"),
        handshake::receive(&mut far, Some(&keys), false, b"another session", |_| Some(())),
    );
    assert!(
        matches!(connect_as_node, Err(HandshakeError::Refused(Verdict::SecretWrong))),
        "{connect_as_node:?}"
    );
    assert!(matches!(received, Err(Rejection::Refused(Verdict::SecretWrong))), "{received:?}");
    // A server that does not know the secret but accepts every client.
    let (mut near, mut far) = tokio::io::duplex(1000);
    let impostor = async {
        use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
        let mut hello = [0; 48];
        far.read_exact(&mut hello).await.unwrap();
        hello[12] = 0;
        far.write_all(&hello).await.unwrap();
        let mut proofs = [0; 72];
        far.read_exact(&mut proofs).await.unwrap();
        // The dialler's own proof, sent back.
        proofs[..8].fill(0);
        far.write_all(&proofs[..40]).await.unwrap();
    };
    let (connect_as_node, ()) =
        tokio::join!(handshake::initiate(&mut near, Lane::Control, Some(&keys), b""), impostor);
    assert!(matches!(connect_as_node, Err(HandshakeError::WrongSecret)), "{connect_as_node:?}");
}
