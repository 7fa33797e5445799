//! Reads the discovery configuration: JSON, inline or in a file, with environment variables expanded.
//!
//! Unknown keys are passed over.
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

use rq_text::{NotUtf8, expand};
use serde::de::DeserializeOwned;
use serde_json::error::Category;
use thiserror::Error;

use crate::{
    key::{LeaderKey, Timing},
    names::Names,
    store::Store,
};

/// The discovery mechanism.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// DNS, for the addresses of a name.
    Dns,
    /// DNS, for the hosts and ports of a service.
    DnsSrv,
    /// Consul's key-value store.
    ConsulKv,
    /// etcd.
    EtcdKv,
}

/// Where the other nodes can be learnt.
#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "a process has one")]
pub enum Source {
    /// From DNS.
    Names(Names),
    /// From a key that the leader keeps.
    Key(LeaderKey),
}

/// Why a configuration cannot be used. Never shows a value that may be a secret.
#[derive(Debug, Error)]
pub enum ConfigError {
    /// A text that is not JSON, and no file has its name.
    #[error("it is neither JSON nor a file that can be read: {0}")]
    File(io::Error),
    /// The file is not valid UTF-8.
    #[error(transparent)]
    Text(#[from] NotUtf8),
    /// Not JSON, or a value of the wrong type.
    #[error("{problem} at line {line}, column {column}, counted after variables are filled in")]
    Json {
        /// What is wrong.
        problem: &'static str,
        /// The line, from 1.
        line: usize,
        /// The column in bytes, from 1.
        column: usize,
    },
    /// A value that cannot be one.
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
    Tls(#[from] reqwest::Error),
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

impl Source {
    /// Reads a configuration, which is the name of a file, or JSON, or nothing. `key` is the prefix of the key in a store, `port`
    /// what nodes listen on if DNS does not say it, and `variable` knows the environment.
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
        let text = text(config, &variable)?;
        let store = match mode {
            Mode::Dns => return Ok(Self::Names(Names::hosts(parse(&text)?, port))),
            Mode::DnsSrv => return Ok(Self::Names(Names::services(parse(&text)?))),
            Mode::ConsulKv => Store::consul(parse(&text)?, key, variable)?,
            Mode::EtcdKv => Store::etcd(parse(&text)?, key)?,
        };
        Ok(Self::Key(LeaderKey::new(store, Timing::default())))
    }
}

fn text(config: &str, variable: impl Fn(&str) -> Option<String>) -> Result<String, ConfigError> {
    if config.is_empty() {
        return Ok("{}".to_owned());
    }
    match fs::read(config) {
        Ok(bytes) => Ok(expand(rq_text::decode(&bytes)?, variable)),
        Err(error) => {
            let text = expand(config, variable);
            if text.trim_start().starts_with('{') {
                Ok(text)
            } else {
                Err(ConfigError::File(error))
            }
        }
    }
}

/// The library's own messages show the value that is wrong, and that may be a secret.
fn parse<T: DeserializeOwned>(text: &str) -> Result<T, ConfigError> {
    serde_json::from_str(text).map_err(|error| ConfigError::Json {
        problem: match error.classify() {
            Category::Data => "a value is of the wrong type",
            Category::Io | Category::Syntax | Category::Eof => "this is not JSON",
        },
        line: error.line(),
        column: error.column(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(mode: Mode, config: &str) -> Result<Source, ConfigError> {
        let variable = |name: &str| match name {
            "NAME" => Some("db.example".to_owned()),
            "ALL" => Some(r#"{"name":"all.example","port":7}"#.to_owned()),
            "CONSUL_HTTP_ADDR" => Some("https://consul.example:8501".to_owned()),
            _ => None,
        };
        Source::read(mode, config, "rqlite", 4002, variable)
    }

    #[test]
    fn configurations_are_files_or_json_with_variables_in_them() {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(file.path(), "\u{feff}{\"name\": \"${NAME}\", \"unknown\": 1}").unwrap();
        for (config, name, port) in [
            ("", "rqlite", 4002),
            ("{}", "rqlite", 4002),
            (r#" {"name":"$NAME","port":5002}"#, "db.example", 5002),
            ("$ALL", "all.example", 7),
            (file.path().to_str().unwrap(), "db.example", 4002),
        ] {
            let Ok(Source::Names(names)) = read(Mode::Dns, config) else { panic!("{config}") };
            let status = names.status();
            assert_eq!(
                (&status["name"], &status["port"]),
                (&name.into(), &port.into()),
                "{config}"
            );
        }
    }

    #[test]
    fn what_is_wrong_is_said_without_the_value() {
        for (mode, config, problem) in [
            (Mode::Dns, "/nope.json", "neither JSON nor a file"),
            (Mode::Dns, "{\n\"port\": \"secret\"}", "wrong type at line 2, column 16"),
            (Mode::DnsSrv, "{secret", "not JSON at line 1, column 2"),
            (Mode::Dns, r#"{"resolver":"secret"}"#, "wrong type"),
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
                "need each other",
            ),
            (Mode::EtcdKv, r#"{"endpoints":["ftp://secret"]}"#, "\"endpoints\" must be"),
        ] {
            let error = read(mode, config).expect_err(config).to_string();
            assert!(error.contains(problem) && !error.contains("secret"), "{config}: {error}");
        }
        for mode in [Mode::ConsulKv, Mode::EtcdKv] {
            assert!(matches!(read(mode, ""), Ok(Source::Key(_))), "{mode:?}");
        }
    }
}
