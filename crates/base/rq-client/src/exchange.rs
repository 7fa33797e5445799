//! Sends one request to one host, exactly once, with an idle timeout, and follows redirects.

use std::{error::Error as StdError, io, sync::Arc};

use reqwest::{
    StatusCode, Url,
    header::{CONTENT_TYPE, EXPECT, LOCATION},
};
use rq_api::{headers, paths};
use rq_sync::lock;
use rustls::{AlertDescription, CertificateError, Error as TlsError};
use tokio::time::{Instant, sleep, timeout_at};

use crate::{
    Effect, Error, Host, Options, Request, Response, Upload,
    client::Client,
    error::{UntrustedCertificate, seconds},
    member::PROBE_PATH,
    options::Deadline,
    request::{Progress, Sending},
};

/// How many redirects are followed for one request.
const REDIRECTS_MAX: usize = 5;

/// Why a host did not respond.
pub(crate) enum Failure {
    /// The request certainly had no effect, and may be sent to another host.
    NotDone(String),
    /// The request was sent, but no response arrived.
    Lost(String),
    /// Trying another host would not help.
    Final(Error),
}

/// Sends a request to a host and waits for the response headers.
pub(crate) async fn exchange(
    client: &Client,
    host: &Host,
    request: &Request,
    deadline: Option<Deadline>,
) -> Result<Response, Failure> {
    let mut url = host.url(&request.target).map_err(Failure::Final)?;
    if needs_scheme_check(client, host) {
        Box::pin(check_scheme(client, host, deadline)).await?;
    }
    for _ in 0..=REDIRECTS_MAX {
        let is_stream = matches!(request.body, Upload::Stream(_));
        let began = Instant::now();
        // An upload notices by itself that the host has frozen.
        let may_wait_long = client.server_timeout.is_some() && !is_stream;
        let response = tokio::select! {
            biased;
            response = send(client, &url, request, deadline) => response,
            failure = Box::pin(watch_host(client, host)), if may_wait_long => Err(failure),
        };
        if let Some(trace) = client.trace {
            let outcome = match &response {
                Ok(response) => response.status().to_string(),
                Err(Failure::NotDone(reason) | Failure::Lost(reason)) => reason.clone(),
                Err(Failure::Final(error)) => error.to_string(),
            };
            trace(&format!("{} {url}: {outcome}, {:.1?}", request.method, began.elapsed()));
        }
        let mut response = response?;
        let target = response.headers().get(LOCATION).filter(|_| {
            // 303 is not followed: it means that the request was executed, and only points to the result.
            matches!(response.status().as_u16(), 301 | 302 | 307 | 308)
        });
        let Some(target) = target else {
            let response = Response {
                status: response.status(),
                headers: std::mem::take(response.headers_mut()),
                body: response.into(),
                read_ahead: None,
                host: host.clone(),
                user: client
                    .options
                    .credentials
                    .as_ref()
                    .map(|credentials| credentials.user.clone()),
                effect: request.effect,
                silence: client.options.limits.silence,
                deadline,
            };
            if let Some(release) = response.release().filter(|release| !release.is_supported()) {
                client.unsupported_release.get_or_init(|| release);
            }
            return Ok(response);
        };
        let target = String::from_utf8_lossy(target.as_bytes()).into_owned();
        url = follow(client, &url, &target, is_stream).map_err(|reason| {
            Failure::Final(Error::Redirect { host: host.to_string(), target, reason })
        })?;
    }
    Err(Failure::Final(Error::Redirect {
        host: host.to_string(),
        target: url.to_string(),
        reason: format!("more than {REDIRECTS_MAX} redirects; the servers redirect in a loop"),
    }))
}

/// Whether a request would send the password over the network in plain text, to a host that may
/// require TLS.
pub(crate) fn needs_scheme_check(client: &Client, host: &Host) -> bool {
    client.options.credentials.is_some()
        && !host.is_https()
        && !host.is_loopback()
        && !lock(&client.plain_hosts).contains(host)
}

/// Learns whether a host serves plain HTTP, by a request without the password.
async fn check_scheme(
    client: &Client,
    host: &Host,
    deadline: Option<Deadline>,
) -> Result<(), Failure> {
    let options = Options { credentials: None, ..Options::clone(&client.options) };
    let anonymous = Client { options: Arc::new(options), recipient: None, ..client.clone() };
    let probe = Request::get(PROBE_PATH);
    let url = host.url(&probe.target).map_err(Failure::Final)?;
    let response = match send(&anonymous, &url, &probe, deadline).await {
        // The request itself has not been sent.
        Err(Failure::Lost(reason)) => return Err(Failure::NotDone(reason)),
        response => response?,
    };

    // On a TLS port, servers respond with status 400. A proxy may redirect to such a port instead.
    let status = response.status();
    let is_node = response.headers().contains_key(headers::VERSION);
    let target = response.headers().get(LOCATION).and_then(|target| target.to_str().ok());
    let target = target.and_then(|target| url.join(target).ok());
    let is_redirected_to_tls = target.is_some_and(|target| target.scheme() == "https");
    if is_redirected_to_tls || (!is_node && status == StatusCode::BAD_REQUEST) {
        let reason = "it requires TLS, so the password was not sent; use https://";
        return Err(Failure::NotDone(reason.to_owned()));
    }
    if !is_node && matches!(status.as_u16(), 502..=504) {
        return Err(Failure::NotDone(format!(
            "a proxy responded with status {status}: it cannot reach a node; if the node uses TLS, use https://"
        )));
    }

    lock(&client.plain_hosts).push(host.clone());
    Ok(())
}

/// Returns once the host has responded to nothing for the idle timeout. That tells a frozen host from
/// one on which a request waits for a long write.
async fn watch_host(client: &Client, host: &Host) -> Failure {
    let silence = client.options.limits.silence;
    let probe = Request::get(format!("{}?noleader", paths::READYZ));
    let url = match host.url(&probe.target) {
        Ok(url) => url,
        Err(error) => return Failure::Final(error),
    };
    let mut responded = Instant::now();
    while responded.elapsed() < silence {
        sleep(silence / 4).await;
        if send(client, &url, &probe, None).await.is_ok() {
            responded = Instant::now();
        }
    }
    Failure::Lost(format!("no response for {}", seconds(silence)))
}

/// Returns the target of a redirect, or the reason not to follow it.
fn follow(client: &Client, from: &Url, target: &str, is_stream: bool) -> Result<Url, String> {
    let url = from.join(target).map_err(|error| error.to_string())?;
    if url.scheme() != from.scheme() {
        return Err(format!("the scheme changes from {} to {}", from.scheme(), url.scheme()));
    }
    if is_stream {
        return Err("the data can be sent only once; connect to that host directly".to_owned());
    }
    // The redirect's target would get the password, so it must be a known host.
    let is_known = client.options.hosts.iter().any(|host| host.is_origin_of(&url))
        || url.host_str() == from.host_str();
    if client.options.credentials.is_some() && !is_known {
        return Err("it would receive the password; add it to the hosts if you trust it".to_owned());
    }
    Ok(url)
}

async fn send(
    client: &Client,
    url: &Url,
    request: &Request,
    deadline: Option<Deadline>,
) -> Result<reqwest::Response, Failure> {
    let progress = Progress::new(&request.body);
    let mut builder =
        client.http.request(request.method.clone(), url.clone()).header(headers::STRICT, "1");
    if let Some(credentials) = &client.options.credentials {
        builder = builder.basic_auth(&credentials.user, Some(&credentials.password));
    }
    if let Some(key) = client.cancel_key {
        builder = builder.header(headers::CANCEL_KEY, key);
    }
    for (name, value) in &client.headers {
        builder = builder.header(*name, *value);
    }
    if let Some(recipient) = &client.recipient {
        builder = builder.header(headers::CLUSTER, &recipient.cluster);
    }
    // This tells the node that it may reject a load before the whole body is sent.
    if request.target.starts_with(paths::LOAD) {
        builder = builder.header(EXPECT, "100-continue");
    }
    if let Some(content_type) = &request.content_type {
        builder = builder.header(CONTENT_TYPE, content_type);
    }
    let body = match &request.body {
        Upload::Bytes(bytes) => bytes.clone().into(),
        Upload::Stream(stream) => {
            reqwest::Body::wrap(Sending { stream: stream.clone(), progress: progress.clone() })
        }
    };
    let silence = client.options.limits.silence;
    let response_timeout = request.patience.unwrap_or(silence);
    let mut response = std::pin::pin!(builder.body(body).send());
    loop {
        let idle_deadline = progress.idle_deadline(silence, response_timeout);
        let until = deadline.map_or(idle_deadline, |deadline| deadline.at.min(idle_deadline));
        match timeout_at(until, &mut response).await {
            Ok(Ok(response)) => return Ok(response),
            Ok(Err(error)) => return Err(classify(client, url, &error, &progress)),
            Err(_)
                if let Some(Deadline { limit, .. }) =
                    deadline.filter(|deadline| deadline.at <= until) =>
            {
                let host = url.authority().to_owned();
                return Err(match request.effect {
                    Effect::Read => Failure::Final(Error::TimedOut { host, limit }),
                    Effect::Write => {
                        Failure::Lost(format!("no response within {}", seconds(limit)))
                    }
                });
            }
            // The upload made progress meanwhile, so keep waiting.
            Err(_) if progress.idle_deadline(silence, response_timeout) > Instant::now() => {}
            Err(_) => {
                return Err(Failure::Lost(progress.timeout_reason(silence, response_timeout)));
            }
        }
    }
}

/// Classifies a transport error by whether the request may have had an effect.
fn classify(client: &Client, url: &Url, error: &reqwest::Error, progress: &Progress) -> Failure {
    if let Some(error) = progress.take_failure() {
        return Failure::Final(Error::Source { host: url.authority().to_owned(), error });
    }
    let tls = causes(error).find_map(<dyn StdError>::downcast_ref::<TlsError>);
    let last = causes(error).last().map(ToString::to_string).unwrap_or_default();
    // The response is not HTTP, so it is not from a node.
    if last.starts_with("invalid HTTP version") {
        let found = "the response is not HTTP; if the server uses TLS, use https://".to_owned();
        return Failure::Final(Error::NotRq { host: url.authority().to_owned(), found });
    }
    // A client certificate is rejected before the request is read, although the alert may arrive after it was sent.
    if let Some(TlsError::AlertReceived(alert)) = tls
        && refuses_certificate(*alert)
    {
        if *alert == AlertDescription::CertificateExpired {
            return Failure::NotDone(format!(
                "it rejects the client certificate: {}; check that clock, then the certificate",
                rq_security::INVALID_AT_PEERS_TIME
            ));
        }
        let advice = if client.options.tls.identity.is_some() { "a different" } else { "a" };
        return Failure::NotDone(format!("it requires {advice} client certificate ({alert:?})"));
    }
    if !error.is_connect() {
        return Failure::Lost(last);
    }
    let is_closed = causes(error)
        .filter_map(<dyn StdError>::downcast_ref::<io::Error>)
        .any(|cause| cause.kind() == io::ErrorKind::UnexpectedEof);
    Failure::NotDone(match tls {
        Some(TlsError::InvalidMessage(_)) => "it does not use TLS; use http://".to_owned(),
        Some(TlsError::InvalidCertificate(CertificateError::UnknownIssuer)) => {
            UntrustedCertificate.to_string()
        }
        Some(TlsError::InvalidCertificate(
            CertificateError::ExpiredContext { .. } | CertificateError::NotValidYetContext { .. },
        )) => format!("{last}; also check this machine's clock"),
        // A self-signed certificate.
        Some(TlsError::InvalidCertificate(reason)) if rq_security::is_ca_certificate(reason) => {
            format!("{UntrustedCertificate}, or the certificate itself")
        }
        None if is_closed => {
            "it closed the connection during the TLS handshake; if it does not use TLS, use http://"
                .to_owned()
        }
        None if error.is_timeout() => {
            format!("no connection within {}", seconds(client.options.limits.connect))
        }
        Some(_) | None => last,
    })
}

/// Iterates over an error and its causes, ending with the root cause.
fn causes<'a>(
    error: &'a (dyn StdError + 'static),
) -> impl Iterator<Item = &'a (dyn StdError + 'static)> {
    std::iter::successors(Some(error), |&error| {
        // `io::Error::source` skips the wrapped error, so fetch that explicitly.
        let wrapped = error.downcast_ref::<io::Error>().and_then(io::Error::get_ref);
        wrapped.map(|wrapped| wrapped as &(dyn StdError + 'static)).or_else(|| error.source())
    })
}

fn refuses_certificate(alert: AlertDescription) -> bool {
    matches!(
        alert,
        AlertDescription::CertificateRequired
            | AlertDescription::BadCertificate
            | AlertDescription::UnsupportedCertificate
            | AlertDescription::CertificateRevoked
            | AlertDescription::CertificateExpired
            | AlertDescription::CertificateUnknown
            | AlertDescription::UnknownCA
            | AlertDescription::AccessDenied
    )
}
