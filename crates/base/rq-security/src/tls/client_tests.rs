//! In-memory handshakes between `ClientTls` and `ServerTls`, with files rotated in between.

use rustls::{
    ClientConnection, Error as TlsError, ServerConnection, pki_types::pem::PemObject as _,
};

use super::{
    tests::{Authority, Files, In2030, authority, issue},
    *,
};

/// A client that uses a node's files.
fn client(files: &Files, servers: ServerCertificates, shows_certificate: bool) -> ClientTls {
    let pair = PairFiles { certificate: files.path("cert.pem"), key: files.path("key.pem") };
    let options = ClientTlsOptions { pair: shows_certificate.then_some(pair), servers };
    ClientTls::open_watched(options, Duration::ZERO, Arc::new(In2030)).unwrap()
}

fn verified(files: &Files, name: Option<&str>) -> ServerCertificates {
    let name = name.map(str::to_owned);
    ServerCertificates::Verified { authority: Some(files.path("ca.pem")), name }
}

/// The files of a node whose certificate is for localhost and has this common name.
fn files(authority: &Authority, name: &str) -> Files {
    let files = Files::new(&issue(authority, &[name], 2100));
    files.write("ca.pem", &authority.pem());
    files
}

/// Performs a handshake in memory. Returns the first error of either side.
fn connect(client: &ClientTls, host: &str, server: &ServerTls) -> Result<(), TlsError> {
    let (config, name) = client.handshake(host).unwrap();
    let mut client = ClientConnection::new(config, name).unwrap();
    let mut server = ServerConnection::new(server.handshake_config()).unwrap();
    while client.is_handshaking() || server.is_handshaking() {
        let mut bytes = Vec::new();
        while client.wants_write() {
            client.write_tls(&mut bytes).unwrap();
        }
        server.read_tls(&mut bytes.as_slice()).unwrap();
        server.process_new_packets()?;
        let mut bytes = Vec::new();
        while server.wants_write() {
            server.write_tls(&mut bytes).unwrap();
        }
        client.read_tls(&mut bytes.as_slice()).unwrap();
        client.process_new_packets()?;
    }
    Ok(())
}

fn is_refused(outcome: &Result<(), TlsError>) -> bool {
    matches!(outcome, Err(TlsError::InvalidCertificate(_)))
}

#[test]
fn the_dialled_or_configured_name_must_be_in_the_certificate() {
    let ca = authority("ca");
    let node = files(&ca, "node");
    let server = node.open(ClientCertificates::NotAsked).unwrap();
    let rows = [
        (None, "localhost", true),
        (None, "LOCALHOST", true),
        (None, "elsewhere", false),
        (None, "127.0.0.1", false),
        (Some("localhost"), "10.0.0.1", true),
        (Some("localhost"), "not a name!", true),
        (Some("node"), "localhost", false),
    ];
    for (name, host, is_met) in rows {
        let outcome = connect(&client(&node, verified(&node, name), false), host, &server);
        assert_eq!(outcome.is_ok(), is_met, "{name:?} {host:?}: {outcome:?}");
        assert!(is_met || is_refused(&outcome), "{outcome:?}");
    }
    let verifying = client(&node, verified(&node, None), false);
    let error = verifying.handshake("not a name!").unwrap_err().to_string();
    assert!(error.contains("\"not a name!\""), "{error}");
    let trusting = client(&node, ServerCertificates::Unverified, false);
    assert_eq!(connect(&trusting, "not a name!", &server), Ok(()));
}

#[test]
fn unverified_still_means_that_the_server_has_the_key() {
    let ca = authority("ca");
    let node = files(&ca, "node");
    let server = node.open(ClientCertificates::NotAsked).unwrap();
    let trusting = client(&node, ServerCertificates::Unverified, false);
    assert_eq!(connect(&trusting, "elsewhere", &server), Ok(()));
    // An impostor who presents this node's certificate with a different key.
    let stranger = issue(&authority("other"), &["node"], 2100);
    let shown = server.pair().certified_key.cert.clone();
    let key = rustls::pki_types::PrivateKeyDer::from_pem_slice(stranger.key.as_bytes()).unwrap();
    let key =
        rustls::crypto::aws_lc_rs::default_provider().key_provider.load_private_key(key).unwrap();
    let pair = Pair { certified_key: Arc::new(CertifiedKey::new(shown, key)), expires_at: None };
    server.0.replace(|current| current.pair = Some(pair));
    let outcome = connect(&trusting, "elsewhere", &server);
    assert!(is_refused(&outcome), "{outcome:?}");
}

#[test]
fn a_new_ca_and_a_new_pair_are_used_from_the_next_handshake() {
    let (old, new) = (authority("old"), authority("new"));
    let (dialler, accepter) = (files(&old, "dialler"), files(&old, "accepter"));
    let server = accepter.open_mutual(Some("dialler"));
    let client = client(&dialler, verified(&dialler, None), true);
    assert_eq!(connect(&client, "localhost", &server), Ok(()));

    let renamed = issue(&old, &["renamed"], 2100);
    dialler.write("cert.pem", &renamed.certificate);
    dialler.write("key.pem", &renamed.key);
    let outcome = connect(&client, "localhost", &server);
    assert!(matches!(outcome, Err(TlsError::Other(_))), "{outcome:?}");

    let issued = issue(&new, &["dialler"], 2100);
    dialler.write("cert.pem", &issued.certificate);
    dialler.write("key.pem", &issued.key);
    accepter.write("ca.pem", &new.pem());
    assert_eq!(connect(&client, "localhost", &server), Ok(()));
    dialler.write("ca.pem", &new.pem());
    let outcome = connect(&client, "localhost", &server);
    assert!(is_refused(&outcome), "the accepter's certificate is of the old one: {outcome:?}");
    assert_eq!((client.counts().reloaded, client.counts().failed), (3, 0));
}

#[test]
fn invalid_files_keep_the_previous_ones_in_use() {
    let ca = authority("ca");
    let (dialler, accepter) = (files(&ca, "dialler"), files(&ca, "accepter"));
    let server = accepter.open_mutual(Some("dialler"));
    let client = client(&dialler, verified(&dialler, None), true);
    dialler.write("cert.pem", &issue(&ca, &["dialler"], 2001).certificate);
    dialler.write("ca.pem", "nothing");
    assert_eq!(connect(&client, "localhost", &server), Ok(()));
    assert_eq!((client.counts().reloaded, client.counts().failed), (0, 2));
}

#[test]
fn errors_at_startup_name_the_invalid_file() {
    let ca = authority("ca");
    let node = files(&ca, "node");
    let open = |servers| {
        let pair = PairFiles { certificate: node.path("cert.pem"), key: node.path("key.pem") };
        ClientTls::open(ClientTlsOptions { pair: Some(pair), servers })
    };
    assert!(open(verified(&node, None)).is_ok());
    let none = ServerCertificates::Verified { authority: Some(node.path("none")), name: None };
    assert!(open(none).unwrap_err().to_string().contains("none"));
    node.write("ca.pem", "nothing");
    assert!(open(verified(&node, None)).unwrap_err().to_string().contains("ca.pem"));
    node.write("key.pem", &issue(&ca, &["node"], 2100).key);
    let error = open(ServerCertificates::Unverified).unwrap_err();
    assert!(matches!(error, Error::BadPair { .. }), "{error}");
}

#[test]
fn without_a_ca_file_a_client_opens_but_rejects_a_private_ca() {
    let ca = authority("ca");
    let node = files(&ca, "node");
    let server = node.open(ClientCertificates::NotAsked).unwrap();
    // Whether or not this machine has CA certificates, none of them signed this one.
    let client = client(&node, ServerCertificates::Verified { authority: None, name: None }, false);
    assert!(connect(&client, "localhost", &server).is_err());
}
