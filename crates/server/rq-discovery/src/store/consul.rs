//! Consul's key-value store, through its HTTP API.

use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use reqwest::{Client, Method, RequestBuilder, Url};
use serde::Deserialize;

use super::{
    Entry, Error,
    http::{self, TlsKeys},
};
use crate::config::ConfigError;

/// The default address of the Consul agent.
const ADDRESS: &str = "127.0.0.1:8500";

/// The keys of `-disco-config`. Missing values come from Consul's standard environment variables.
#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Keys {
    address: String,
    scheme: String,
    datacenter: String,
    namespace: String,
    partition: String,
    token: String,
    token_file: String,
    basic_auth: Option<User>,
    tls_config: TlsKeys,
}

#[derive(Clone, Default, Deserialize)]
#[serde(default)]
struct User {
    username: String,
    password: String,
}

/// A client for one key.
pub(crate) struct Consul {
    client: Client,
    key: String,
    url: Url,
    token: String,
    token_file: String,
    user: Option<User>,
}

/// A key's entry in Consul's response.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct KvPair {
    modify_index: u64,
    value: Option<String>,
}

impl Consul {
    pub(crate) fn new(
        keys: Keys,
        key: String,
        variable: impl Fn(&str) -> Option<String>,
    ) -> Result<Self, ConfigError> {
        if keys.address.get(..4).is_some_and(|start| start.eq_ignore_ascii_case("http")) {
            return Err(ConfigError::Value("address should not contain HTTP or HTTPS"));
        }
        let keys = keys.with_defaults(variable);
        let invalid = ConfigError::Value("\"address\" must be host:port");
        let Ok(mut url) = Url::parse(&format!("{}://{}", keys.scheme, keys.address)) else {
            return Err(invalid);
        };
        if !["http", "https"].contains(&url.scheme()) {
            return Err(ConfigError::Value("\"scheme\" must be http or https"));
        }
        let builder = http::client_builder(&keys.tls_config, url.scheme() == "https", None)?;
        let builder =
            rq_outbound::override_server_name(builder, &mut url, &keys.tls_config.address)?;
        match url.path_segments_mut() {
            Ok(mut path) => drop(
                path.clear()
                    .extend(["v1", "kv"])
                    .extend(key.split('/').filter(|part| !part.is_empty())),
            ),
            Err(()) => return Err(invalid),
        }
        for (name, value) in
            [("dc", &keys.datacenter), ("ns", &keys.namespace), ("partition", &keys.partition)]
        {
            if !value.is_empty() {
                url.query_pairs_mut().append_pair(name, value);
            }
        }
        let client = builder.build().map_err(rq_outbound::Error::Client)?;
        let Keys { token, token_file, basic_auth: user, .. } = keys;
        Ok(Self { client, key, url, token, token_file, user })
    }

    pub(crate) fn key(&self) -> &str {
        &self.key
    }

    pub(crate) async fn read(&self) -> Result<Option<Entry>, Error> {
        let request = self.request(Method::GET, self.url.clone())?;
        let Some(body) = http::send(request).await? else { return Ok(None) };
        let pairs: Vec<KvPair> =
            serde_json::from_slice(&body).map_err(|_| Error::InvalidResponse)?;
        let Some(KvPair { modify_index: version, value }) = pairs.into_iter().next() else {
            return Ok(None);
        };
        let value = BASE64.decode(value.unwrap_or_default()).map_err(|_| Error::InvalidResponse)?;
        Ok(Some(Entry { value, version }))
    }

    pub(crate) async fn write(&self, value: &str, version: u64) -> Result<bool, Error> {
        let mut url = self.url.clone();
        url.query_pairs_mut().append_pair("cas", &version.to_string());
        let request = self.request(Method::PUT, url)?.body(value.to_owned());
        let response = http::send(request).await?.unwrap_or_default();
        Ok(response.trim_ascii() == b"true")
    }

    /// The ACL token; empty if there is none. Its file is read each time, because tokens are rotated.
    pub(crate) fn token(&self) -> Result<String, Error> {
        let path = &self.token_file;
        if path.is_empty() {
            return Ok(self.token.clone());
        }
        let failed = |source| Error::TokenFile { path: path.clone(), source };
        Ok(rq_text::read_file(path).map_err(failed)?.trim().to_owned())
    }

    fn request(&self, method: Method, url: Url) -> Result<RequestBuilder, Error> {
        let mut request = self.client.request(method, url);
        if let Some(User { username, password }) = &self.user {
            request = request.basic_auth(username, Some(password));
        }
        let token = self.token()?;
        if token.is_empty() { Ok(request) } else { Ok(request.header("X-Consul-Token", token)) }
    }
}

impl Keys {
    /// Fills missing values from the environment, and then from the defaults.
    fn with_defaults(mut self, variable: impl Fn(&str) -> Option<String>) -> Self {
        let tls = &mut self.tls_config;
        for (field, name) in [
            (&mut self.address, "CONSUL_HTTP_ADDR"),
            (&mut self.token, "CONSUL_HTTP_TOKEN"),
            (&mut self.token_file, "CONSUL_HTTP_TOKEN_FILE"),
            (&mut self.namespace, "CONSUL_NAMESPACE"),
            (&mut self.partition, "CONSUL_PARTITION"),
            (&mut tls.address, "CONSUL_TLS_SERVER_NAME"),
            (&mut tls.ca_file, "CONSUL_CACERT"),
            (&mut tls.ca_path, "CONSUL_CAPATH"),
            (&mut tls.cert_file, "CONSUL_CLIENT_CERT"),
            (&mut tls.key_file, "CONSUL_CLIENT_KEY"),
        ] {
            if field.is_empty() {
                *field = variable(name).unwrap_or_default();
            }
        }
        let is_one_of = |name, words: &[&str]| {
            variable(name).is_some_and(|word| words.contains(&word.to_ascii_lowercase().as_str()))
        };
        tls.insecure_skip_verify |= is_one_of("CONSUL_HTTP_SSL_VERIFY", &["0", "f", "false"]);
        if let Some((scheme, address)) = self.address.split_once("://") {
            (self.scheme, self.address) = (scheme.to_owned(), address.to_owned());
        }
        if self.scheme.is_empty() {
            let is_encrypted = is_one_of("CONSUL_HTTP_SSL", &["1", "t", "true"]);
            self.scheme = if is_encrypted { "https" } else { "http" }.to_owned();
        }
        if self.address.is_empty() {
            ADDRESS.clone_into(&mut self.address);
        }
        if self.basic_auth.is_none() {
            self.basic_auth = variable("CONSUL_HTTP_AUTH").map(|text| {
                let (username, password) = text.split_once(':').unwrap_or((&text, ""));
                User { username: username.to_owned(), password: password.to_owned() }
            });
        }
        self
    }
}

impl std::fmt::Debug for Consul {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Consul").field("key", &self.key).finish_non_exhaustive()
    }
}
