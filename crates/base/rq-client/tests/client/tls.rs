//! TLS: which servers the client trusts, which certificate it presents, and the errors it reports.

use std::{fs, path::PathBuf, sync::Arc};

use crate::server::{Server, http_response};
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
use rq_api::error::Outcome;
use rq_client::{Client, Error, Options, TlsOptions};
use rustls::{
    RootCertStore, ServerConfig,
    crypto::aws_lc_rs,
    pki_types::{PrivateKeyDer, pem::PemObject as _},
    server::WebPkiClientVerifier,
};
use tempfile::TempDir;

/// A CA, a certificate for `node.example`, and the directory with their files.
struct Files {
    folder: TempDir,
    certificate: rcgen::Certificate,
    key: String,
    authority: rcgen::Certificate,
}

impl Files {
    fn create() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let mut params = CertificateParams::new(Vec::new()).unwrap();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().unwrap();
        let authority = params.self_signed(&key).unwrap();
        let issuer = Issuer::new(params, key);
        let key = KeyPair::generate().unwrap();
        let params = CertificateParams::new(vec!["node.example".to_owned()]).unwrap();
        let certificate = params.signed_by(&key, &issuer).unwrap();
        let key = key.serialize_pem();
        fs::write(folder.path().join("ca.pem"), authority.pem()).unwrap();
        fs::write(folder.path().join("node.pem"), certificate.pem()).unwrap();
        fs::write(folder.path().join("node.key"), &key).unwrap();
        fs::write(folder.path().join("other.key"), KeyPair::generate().unwrap().serialize_pem())
            .unwrap();
        Self { folder, certificate, key, authority }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn server(&self, asks_for_certificate: bool) -> Server {
        let provider = Arc::new(aws_lc_rs::default_provider());
        let builder = ServerConfig::builder_with_provider(Arc::clone(&provider));
        let builder = builder.with_safe_default_protocol_versions().unwrap();
        let builder = if asks_for_certificate {
            let mut roots = RootCertStore::empty();
            roots.add(self.authority.der().clone()).unwrap();
            let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), provider);
            builder.with_client_cert_verifier(verifier.build().unwrap())
        } else {
            builder.with_no_client_auth()
        };
        let key = PrivateKeyDer::from_pem_slice(self.key.as_bytes()).unwrap();
        let chain = vec![self.certificate.der().clone()];
        let config = builder.with_single_cert(chain, key).unwrap();
        Server::start_with(Some(Arc::new(config)), |_| http_response("200 OK", ""))
    }

    /// The options that trust the server.
    fn trust(&self) -> TlsOptions {
        TlsOptions {
            authority: Some(self.path("ca.pem")),
            server_name: Some("node.example".to_owned()),
            ..TlsOptions::default()
        }
    }
}

async fn remove(host: &str, tls: TlsOptions) -> Result<(), Error> {
    let options = Options { hosts: vec![host.parse()?], tls, ..Options::default() };
    Client::new(options)?.remove("1").await
}

#[tokio::test]
async fn servers_are_verified_by_ca_and_name() {
    let files = Files::create();
    let server = files.server(false);
    let host = format!("https://{}", server.address);
    remove(&host, files.trust()).await.unwrap();
    remove(&host, TlsOptions { insecure: true, ..TlsOptions::default() }).await.unwrap();
    for (tls, text) in [
        (TlsOptions { server_name: None, ..files.trust() }, "node.example"),
        (TlsOptions { authority: None, ..files.trust() }, "trusted CA"),
        (TlsOptions { authority: Some(files.path("none")), ..files.trust() }, "none: No such file"),
        (
            TlsOptions { authority: Some(files.path("node.key")), ..files.trust() },
            "no certificate in PEM",
        ),
        (TlsOptions { server_name: Some("a b".to_owned()), ..files.trust() }, "\"a b\""),
    ] {
        let error = remove(&host, tls).await.unwrap_err();
        assert!(error.to_string().contains(text), "{error}");
        assert_eq!(error.outcome(), Outcome::NotDone);
    }
    assert_eq!(server.seen().len(), 2);
}

#[tokio::test]
async fn a_self_signed_certificate_can_be_trusted_explicitly() {
    let key = KeyPair::generate().unwrap();
    let mut params = CertificateParams::new(vec!["node.example".to_owned()]).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let certificate = params.self_signed(&key).unwrap();
    let files = Files { certificate, key: key.serialize_pem(), ..Files::create() };
    let host = format!("https://{}", files.server(false).address);
    let error = remove(&host, files.trust()).await.unwrap_err();
    assert!(error.to_string().contains("not signed by a trusted CA"), "{error}");
}

#[tokio::test]
async fn a_client_certificate_is_presented_on_request() {
    let files = Files::create();
    let server = files.server(true);
    let host = format!("https://{}", server.address);
    let error = remove(&host, files.trust()).await.unwrap_err();
    assert!(error.to_string().contains("requires a client certificate"), "{error}");
    assert_eq!(error.outcome(), Outcome::NotDone);
    let identity = |key| Some((files.path("node.pem"), files.path(key)));
    remove(&host, TlsOptions { identity: identity("node.key"), ..files.trust() }).await.unwrap();
    let tls = TlsOptions { identity: identity("other.key"), ..files.trust() };
    let error = remove(&host, tls).await.unwrap_err();
    assert!(error.to_string().contains("other.key: does not match"), "{error}");
}

#[tokio::test]
async fn a_wrong_scheme_is_diagnosed() {
    let files = Files::create();
    let (encrypted, plain) = (files.server(false), Server::start(|_| http_response("200 OK", "")));
    let error = remove(&encrypted.address, TlsOptions::default()).await.unwrap_err();
    assert!(error.to_string().contains("use https://"), "{error}");
    let error = remove(&format!("https://{}", plain.address), files.trust()).await.unwrap_err();
    assert!(error.to_string().contains("use http://"), "{error}");
    let error = remove(&plain.address, files.trust()).await.unwrap_err();
    assert!(error.to_string().contains("no host starts with https://"), "{error}");
}
