//! Reads the discovery configuration: JSON, inline or in a file, with environment variables expanded.
//!
//! It is read by [`rq_text::json`]. In `dns` mode, the environment variable
//! `RQLITE_DISCO_DNS_HOSTS` replaces the lookup with a fixed list of addresses.
//!
//! | mode | keys |
//! |---|---|
//! | `dns` | `name`, `port`, `resolver` |
//! | `dns-srv` | `name`, `service`, `resolver` |
//! | `consul-kv` | `address`, `scheme`, `datacenter`, `namespace`, `partition`, `token`, `token_file`, `basic_auth`, `tls_config` |
//! | `etcd-kv` | `endpoints`, `username`, `password`, `token`, `dial-timeout`, `tls_config` |
//!
//! `tls_config` has `address`, `insecure_skip_verify`, and as a file (`…_file`) or base64 (`…_pem`) `ca`, `cert` and `key`.

use std::{fs, io, str::FromStr};

use rq_text::{
    NotUtf8, expand,
    json::{Document, JsonError},
};
use serde::de::DeserializeOwned;
use thiserror::Error;

use crate::{
    key::{LeaderKey, Timing},
    names::DnsDiscovery,
    store::{ETCD_UNUSED_KEYS, Store},
};

/// The discovery mechanism.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// The A and AAAA records of a DNS name.
    Dns,
    /// The SRV records of a service.
    DnsSrv,
    /// Consul's key-value store.
    ConsulKv,
    /// etcd.
    EtcdKv,
}

/// The configured source of node addresses.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "a process has one")]
pub enum DiscoverySource {
    /// DNS.
    Dns(DnsDiscovery),
    /// A key in Consul or etcd that the leader maintains.
    Key(LeaderKey),
}

/// Why a configuration cannot be used. Never shows a value that may be a secret.
#[derive(Debug, Error)]
pub enum ConfigError {
    /// The value is neither inline JSON nor the name of a readable file.
    #[error("it is neither JSON nor a file that can be read: {0}")]
    File(io::Error),
    /// The file is not valid UTF-8.
    #[error(transparent)]
    Text(#[from] NotUtf8),
    /// Invalid JSON, or a value of the wrong type.
    #[error(transparent)]
    Json(#[from] JsonError),
    /// An error in a configuration file, as opposed to inline JSON.
    #[error("{path}: {error}")]
    InFile {
        /// The file.
        path: String,
        /// The error in it.
        error: Box<Self>,
    },
    /// An entry of `RQLITE_DISCO_DNS_HOSTS` is not `host:port`.
    #[error("RQLITE_DISCO_DNS_HOSTS: invalid address {0}; use a comma-separated list of host:port")]
    FixedHost(String),
    /// An invalid value. The message names the key.
    #[error("{0}")]
    Value(&'static str),
    /// A file with a certificate or key that cannot be read.
    #[error("{path}: {source}")]
    Pem {
        /// The file.
        path: String,
        /// Why.
        source: io::Error,
    },
    /// Invalid certificates or keys.
    #[error("\"tls_config\" cannot be used: {0}")]
    Tls(#[from] rq_outbound::Error),
    /// The value of this `…_pem` key is not base64.
    #[error("\"tls_config.{0}\" must be base64-encoded PEM text")]
    NotBase64(&'static str),
}

impl FromStr for Mode {
    type Err = ();

    fn from_str(word: &str) -> Result<Self, ()> {
        Ok(match word {
            "dns" => Self::Dns,
            "dns-srv" => Self::DnsSrv,
            "consul-kv" => Self::ConsulKv,
            "etcd-kv" => Self::EtcdKv,
            _ => return Err(()),
        })
    }
}

impl DiscoverySource {
    /// Parses a configuration: a file name, inline JSON, or an empty string. `key` is the prefix of the key in Consul
    /// or etcd, `port` is the default port for `dns` mode, and `variable` looks up environment variables.
    ///
    /// # Errors
    /// The configuration is invalid. No lookup has been made yet.
    pub fn read(
        mode: Mode,
        config: &str,
        key: &str,
        port: u16,
        variable: impl Fn(&str) -> Option<String>,
    ) -> Result<Self, ConfigError> {
        let from_text = |text: &str| {
            let document = Document::parse_expanded(text, &variable)?;
            let store = match mode {
                Mode::Dns => {
                    let fixed = variable("RQLITE_DISCO_DNS_HOSTS");
                    let names = DnsDiscovery::hosts(keys(&document, &[])?, port, fixed.as_deref());
                    return names.map(Self::Dns);
                }
                Mode::DnsSrv => {
                    return Ok(Self::Dns(DnsDiscovery::services(keys(&document, &[])?)));
                }
                Mode::ConsulKv => Store::consul(keys(&document, &[])?, key, &variable)?,
                Mode::EtcdKv => Store::etcd(keys(&document, ETCD_UNUSED_KEYS)?, key)?,
            };
            Ok(Self::Key(LeaderKey::new(store, Timing::default())))
        };
        match fs::read(config) {
            Ok(bytes) => {
                let text = rq_text::decode(&bytes).map_err(ConfigError::from);
                text.and_then(&from_text).map_err(|error| match error {
                    ConfigError::FixedHost(_) => error,
                    _ => ConfigError::InFile { path: config.to_owned(), error: Box::new(error) },
                })
            }
            Err(_) if config.is_empty() => from_text("{}"),
            Err(_) if expand(config, &variable).trim_start().starts_with('{') => from_text(config),
            Err(error) => Err(ConfigError::File(error)),
        }
    }
}

/// Reads the keys of one mode. Refuses other keys, except those in `unused`.
fn keys<T: DeserializeOwned>(document: &Document, unused: &[&str]) -> Result<T, ConfigError> {
    Ok(document.read()?.allowing(unused).strict()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(mode: Mode, config: &str) -> Result<DiscoverySource, ConfigError> {
        let variable = |name: &str| match name {
            "NAME" => Some("db.example".to_owned()),
            "ALL" => Some(r#"{"name":"all.example","port":7}"#.to_owned()),
            "CONSUL_HTTP_ADDR" => Some("https://consul.example:8501".to_owned()),
            _ => None,
        };
        DiscoverySource::read(mode, config, "rqlite", 4002, variable)
    }

    #[test]
    fn a_configuration_is_a_file_or_inline_json_with_variables() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(file.path(), "\u{feff}{\"name\": \"${NAME}\", \"comment\": 1}").unwrap();
        for (config, name, port) in [
            ("", "rqlite", 4002),
            ("{}", "rqlite", 4002),
            (r#" {"name":"$NAME","port":5002}"#, "db.example", 5002),
            (r#"{"name":"","port":0,"resolver":null}"#, "rqlite", 4002),
            (r#"{"name":"a","Name":"b","PORT":7}"#, "b", 7),
            ("$ALL", "all.example", 7),
            (file.path().to_str().unwrap(), "db.example", 4002),
        ] {
            let Ok(DiscoverySource::Dns(names)) = read(Mode::Dns, config) else {
                panic!("{config}")
            };
            let status = names.status();
            assert_eq!(
                (&status["name"], &status["port"]),
                (&name.into(), &port.into()),
                "{config}"
            );
        }
    }

    #[tokio::test]
    async fn the_environment_can_replace_the_dns_lookup() {
        let with_hosts = |hosts: &str| {
            let variable = |name: &str| (name == "RQLITE_DISCO_DNS_HOSTS").then(|| hosts.into());
            DiscoverySource::read(
                Mode::Dns,
                r#"{"resolver":"127.0.0.1:1"}"#,
                "rqlite",
                4002,
                variable,
            )
        };
        let Ok(DiscoverySource::Dns(names)) = with_hosts("localhost:4004, [::1]:4002") else {
            panic!()
        };
        assert_eq!(names.addresses().await, ["[::1]:4002", "localhost:4004"]);
        let error = with_hosts("a:1,b").unwrap_err().to_string();
        assert!(error.starts_with("RQLITE_DISCO_DNS_HOSTS: invalid address b;"), "{error}");
    }

    #[test]
    fn all_keys_of_rqlite_are_accepted() {
        let consul = r#"{"address": "a:1", "scheme": "http", "datacenter": "d", "token": "t",
            "basic_auth": {"username": "u", "password": "p"}, "token_file": "", "namespace": "n",
            "partition": "p", "tls_config": {"address": "", "ca_file": "", "ca_path": "",
            "ca_pem": "", "cert_file": "", "cert_pem": "", "key_file": "", "key_pem": "",
            "insecure_skip_verify": true}}"#;
        let etcd = r#"{"endpoints": ["a:1"], "auto-sync-interval": 1, "dial-timeout": 1,
            "dial-keep-alive-time": 1, "dial-keep-alive-timeout": 1, "MaxCallSendMsgSize": 1,
            "MaxCallRecvMsgSize": 1, "TLS": {"InsecureSkipVerify": true, "MinVersion": 771},
            "username": "u", "password": "p", "reject-old-cluster": true, "DialOptions": [],
            "Logger": {}, "LogConfig": {}, "permit-without-stream": true, "max-unary-retries": 1,
            "backoff-wait-between": 1, "backoff-jitter-fraction": 0.1}"#;
        read(Mode::ConsulKv, consul).unwrap();
        read(Mode::EtcdKv, etcd).unwrap();
    }

    #[test]
    fn errors_in_a_file_name_the_file() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(file.path(), r#"{"Address": "http://a:1"}"#).unwrap();
        let path = file.path().to_str().unwrap();
        let error = read(Mode::ConsulKv, path).unwrap_err().to_string();
        assert_eq!(error, format!("{path}: address should not contain HTTP or HTTPS"));
    }

    #[test]
    fn errors_name_the_problem_but_not_the_value() {
        for (mode, config, problem) in [
            (Mode::Dns, r#"{"nmae":"secret"}"#, "unknown key \"nmae\""),
            (Mode::DnsSrv, r#"{"services":"secret"}"#, "unknown key \"services\""),
            (Mode::ConsulKv, r#"{"tls_config":{"ca":"secret"}}"#, "key \"tls_config.ca\""),
            (Mode::EtcdKv, r#"{"endpoint":"secret"}"#, "unknown key \"endpoint\""),
            (Mode::Dns, "/nope.json", "neither JSON nor a file"),
            (Mode::Dns, "{\n\"port\": \"secret\"}", "\"port\" must be an integer from 0 to 65535"),
            (Mode::DnsSrv, "{secret", "invalid JSON: key must be a string at line 1 column 2"),
            (Mode::Dns, r#"{"resolver":"secret"}"#, "\"resolver\": invalid socket address"),
            (
                Mode::ConsulKv,
                r#"{"address":"http://secret"}"#,
                "address should not contain HTTP or HTTPS",
            ),
            (
                Mode::ConsulKv,
                r#"{"address":"a:1","scheme":"secret"}"#,
                "\"scheme\" must be http or https",
            ),
            (
                Mode::ConsulKv,
                r#"{"tls_config":{"ca_file":"/nope.pem"}}"#,
                "/nope.pem: No such file",
            ),
            (Mode::ConsulKv, r#"{"tls_config":{"ca_pem":"="}}"#, "must be base64"),
            (
                Mode::EtcdKv,
                r#"{"endpoints":["https://a:1"],"tls_config":{"cert_pem":"c2VjcmV0"}}"#,
                "must be given together",
            ),
            (Mode::EtcdKv, r#"{"endpoints":["ftp://secret"]}"#, "\"endpoints\" must be"),
        ] {
            let error = read(mode, config).expect_err(config).to_string();
            assert!(error.contains(problem) && !error.contains("secret"), "{config}: {error}");
        }
        for mode in [Mode::ConsulKv, Mode::EtcdKv] {
            assert!(matches!(read(mode, ""), Ok(DiscoverySource::Key(_))), "{mode:?}");
        }
    }
}
