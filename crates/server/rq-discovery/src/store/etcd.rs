//! etcd 3.4 and later, through its JSON gateway.

use std::{sync::Mutex, time::Duration};

use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use reqwest::{Client, StatusCode, Url, header::AUTHORIZATION};
use rq_sync::lock;
use rq_text::duration::GoDuration;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{
    Entry, Error,
    http::{self, TlsKeys},
};
use crate::config::ConfigError;

/// The default endpoint.
const ENDPOINT: &str = "localhost:2379";

/// A shorter `dial-timeout` selects the default. rqlite's example configuration has 30000, which is 30 µs.
const DIAL_TIMEOUT_MIN: Duration = Duration::from_millis(100);

/// Keys that tune rqlite's gRPC connection. They are accepted and have no effect.
pub(crate) const UNUSED_KEYS: &[&str] = &[
    "auto-sync-interval",
    "dial-keep-alive-time",
    "dial-keep-alive-timeout",
    "reject-old-cluster",
    "permit-without-stream",
    "max-unary-retries",
    "backoff-wait-between",
    "backoff-jitter-fraction",
    "MaxCallSendMsgSize",
    "MaxCallRecvMsgSize",
    "DialOptions",
    "Context",
    "Logger",
    "LogConfig",
];

/// The keys of `-disco-config`.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Keys {
    endpoints: Vec<String>,
    username: String,
    password: String,
    token: String,
    #[serde(rename = "dial-timeout")]
    dial_timeout: GoDuration,
    tls_config: TlsKeys,
    /// Go's `tls.Config`, as rqlite accepts it. It selects HTTPS; only `tls_config` has settings.
    tls: Option<serde::de::IgnoredAny>,
}

/// A client for one key.
pub(crate) struct Etcd {
    client: Client,
    endpoints: Vec<Url>,
    /// The index of the endpoint to try first: the last one that worked.
    preferred: Mutex<usize>,
    key: String,
    username: String,
    password: String,
    /// The token obtained with the password; it expires.
    token: Mutex<String>,
}

impl Etcd {
    pub(crate) fn new(keys: Keys, key: String) -> Result<Self, ConfigError> {
        let Keys { mut endpoints, username, password, token, dial_timeout, tls_config, tls } = keys;
        if endpoints.is_empty() {
            endpoints.push(ENDPOINT.to_owned());
        }
        // As in etcd's own client, TLS settings imply HTTPS.
        let scheme =
            if tls_config == TlsKeys::default() && tls.is_none() { "http" } else { "https" };
        let urls = endpoints.iter().map(|endpoint| {
            let has_scheme = endpoint.contains("://");
            let text = if has_scheme { endpoint.clone() } else { format!("{scheme}://{endpoint}") };
            let url = Url::parse(&text).ok();
            url.filter(|url| ["http", "https"].contains(&url.scheme()) && url.has_host())
        });
        let Some(endpoints) = urls.collect::<Option<Vec<_>>>() else {
            return Err(ConfigError::Value(
                "\"endpoints\" must be an array of host:port pairs or http(s):// URLs",
            ));
        };
        let is_encrypted = endpoints.iter().any(|url| url.scheme() == "https");
        let connect_timeout = connect_timeout(dial_timeout);
        let builder = http::client_builder(&tls_config, is_encrypted, connect_timeout)?;
        let client = builder.build().map_err(rq_outbound::Error::Client)?;
        Ok(Self {
            client,
            endpoints,
            preferred: Mutex::new(0),
            key,
            username,
            password,
            token: Mutex::new(token),
        })
    }

    pub(crate) fn key(&self) -> &str {
        &self.key
    }

    pub(crate) async fn read(&self) -> Result<Option<Entry>, Error> {
        let response = self.call("kv/range", &json!({ "key": BASE64.encode(&self.key) })).await?;
        let Some(pair) = response["kvs"].get(0) else { return Ok(None) };
        // The gateway encodes 64-bit integers as strings, and omits empty fields.
        let version = pair["mod_revision"].as_str().and_then(|number| number.parse().ok());
        let value = BASE64.decode(pair["value"].as_str().unwrap_or_default()).ok();
        let (value, version) = value.zip(version).ok_or(Error::InvalidResponse)?;
        Ok(Some(Entry { value, version }))
    }

    pub(crate) async fn write(&self, value: &str, version: u64) -> Result<bool, Error> {
        let key = BASE64.encode(&self.key);
        let unchanged = json!({
            "key": key, "target": "MOD", "result": "EQUAL", "mod_revision": version.to_string(),
        });
        let put = json!({ "request_put": { "key": key, "value": BASE64.encode(value) } });
        let response =
            self.call("kv/txn", &json!({ "compare": [unchanged], "success": [put] })).await?;
        Ok(response["succeeded"] == true)
    }

    /// Sends a request. If the token is rejected, authenticates again and retries.
    async fn call(&self, path: &str, payload: &Value) -> Result<Value, Error> {
        let response = self.try_endpoints(path, payload).await;
        match response {
            Err(Error::Refused {
                status: StatusCode::UNAUTHORIZED | StatusCode::BAD_REQUEST,
                ..
            }) if !self.username.is_empty() => {
                let user = json!({ "name": self.username, "password": self.password });
                self.set_token(String::new());
                let response = self.try_endpoints("auth/authenticate", &user).await?;
                self.set_token(response["token"].as_str().unwrap_or_default().to_owned());
                self.try_endpoints(path, payload).await
            }
            response => response,
        }
    }

    fn set_token(&self, token: String) {
        *lock(&self.token) = token;
    }

    /// Tries the endpoints in turn until one responds for the whole cluster.
    async fn try_endpoints(&self, path: &str, payload: &Value) -> Result<Value, Error> {
        let token = lock(&self.token).clone();
        let mut failed = Error::InvalidResponse;
        let first = *lock(&self.preferred);
        let endpoints = self.endpoints.iter().enumerate().cycle();
        for (index, endpoint) in endpoints.skip(first).take(self.endpoints.len()) {
            let url = format!("{}/v3/{path}", endpoint.as_str().trim_end_matches('/'));
            let mut request = self.client.post(url).body(payload.to_string());
            if !token.is_empty() {
                request = request.header(AUTHORIZATION, &token);
            }
            match parse(http::send(request).await) {
                Err(error) if concerns_one_member(&error) => failed = error,
                response => {
                    *lock(&self.preferred) = index;
                    return response;
                }
            }
        }
        Err(failed)
    }
}

fn connect_timeout(dial_timeout: GoDuration) -> Option<Duration> {
    dial_timeout.positive().filter(|timeout| *timeout >= DIAL_TIMEOUT_MIN)
}

/// Parses a response, and recognizes the two configurations of etcd in which its gateway is unusable.
fn parse(response: Result<Option<Vec<u8>>, Error>) -> Result<Value, Error> {
    match response {
        Ok(Some(body)) => serde_json::from_slice(&body).map_err(|_| Error::InvalidResponse),
        Ok(None) => Err(Error::NoGateway),
        Err(Error::Refused { text, .. }) if text.starts_with("CommonName of client") => {
            Err(Error::CommonName)
        }
        Err(error) => Err(error),
    }
}

/// Whether another member may succeed. For example, one that is a learner or has lost its leader responds with 503.
fn concerns_one_member(error: &Error) -> bool {
    match error {
        Error::Refused { status, .. } => status.is_server_error(),
        _ => true,
    }
}

impl std::fmt::Debug for Etcd {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Etcd").field("key", &self.key).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::TcpListener,
    };

    use super::*;

    /// Starts a member for each status and body. Returns their client, and the statuses in the order they are sent.
    async fn members(responses: &[(u16, &'static str)]) -> (Etcd, Arc<Mutex<Vec<u16>>>) {
        let sent = Arc::new(Mutex::new(Vec::new()));
        let mut endpoints = Vec::new();
        for &(status, body) in responses {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            endpoints.push(listener.local_addr().unwrap().to_string());
            let sent = Arc::clone(&sent);
            tokio::spawn(async move {
                while let Ok((mut stream, _)) = listener.accept().await {
                    // A request ends with its JSON object.
                    while stream.read_u8().await.unwrap() != b'}' {}
                    lock(&sent).push(status);
                    let response =
                        format!("HTTP/1.1 {status} X\r\nconnection: close\r\n\r\n{body}");
                    stream.write_all(response.as_bytes()).await.unwrap();
                }
            });
        }
        (Etcd::new(Keys { endpoints, ..Keys::default() }, "key".to_owned()).unwrap(), sent)
    }

    #[tokio::test]
    async fn a_failing_member_is_skipped_and_not_asked_first_again() {
        let (etcd, sent) = members(&[(503, "no leader"), (404, ""), (200, "{}")]).await;
        for _ in 0..2 {
            assert!(etcd.read().await.unwrap().is_none());
        }
        assert_eq!(*lock(&sent), [503, 404, 200, 200]);
    }

    #[tokio::test]
    async fn a_rejection_by_the_cluster_is_final() {
        let (etcd, sent) = members(&[(403, "permission denied"), (200, "{}")]).await;
        assert_eq!(etcd.read().await.unwrap_err().to_string(), "403 Forbidden: permission denied");
        assert_eq!(*lock(&sent), [403]);
    }

    #[tokio::test]
    async fn an_unusable_gateway_is_explained() {
        let common_name = "CommonName of client sending a request against gateway will be ignored";
        for (response, advice) in [
            ((404, "404 page not found"), "enable-grpc-gateway: true"),
            ((400, common_name), "use a certificate without one"),
        ] {
            let (etcd, _) = members(&[response]).await;
            let error = etcd.read().await.unwrap_err().to_string();
            assert!(error.contains(advice), "{error}");
        }
    }

    #[test]
    fn a_dial_timeout_that_no_network_can_meet_selects_the_default() {
        assert_eq!(connect_timeout(GoDuration::from_nanoseconds(30_000)), None);
        assert_eq!(connect_timeout(GoDuration::from_seconds(1)), Some(Duration::from_secs(1)));
    }
}
