//! Parses `-cdc-config`: the CDC endpoint, batching and retries.

use std::{fs, io, time::Duration};

use regex::Regex;
use reqwest::Url;
use rq_outbound::TlsFiles;
use rq_text::{
    NotUtf8,
    duration::GoDuration,
    json::{Document, JsonError},
};
use serde::{Deserialize, Deserializer, de};

/// The CDC configuration.
#[derive(Debug)]
pub struct Config {
    pub(crate) endpoint: Endpoint,
    pub(crate) service_id: String,
    pub(crate) row_ids_only: bool,
    pub(crate) tables: Option<Regex>,
    /// The maximum number of log entries in a message.
    pub batch_entries_max: usize,
    /// How long an entry may wait for its batch to fill.
    pub batch_time_max: Duration,
    /// How often followers fetch the high watermark: the last delivered entry.
    pub mark_interval: Duration,
    pub(crate) request_timeout: Duration,
    /// The maximum number of attempts per message; `None` retries forever.
    pub(crate) max_attempts: Option<u64>,
    pub(crate) min_backoff: Duration,
    /// The limit of exponential backoff; `None` for a constant backoff.
    pub(crate) max_backoff: Option<Duration>,
    pub(crate) tls: TlsFiles,
}

/// The destination of changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Endpoint {
    Stdout,
    Http(Url),
}

/// Why a configuration cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The configuration file cannot be read.
    #[error("{path}: {source}")]
    File {
        /// The file.
        path: String,
        /// Why.
        source: io::Error,
    },
    /// An error in the content of the configuration file.
    #[error("{path}: {error}")]
    InFile {
        /// The file.
        path: String,
        /// The error in it.
        error: Box<Self>,
    },
    /// The file is not valid UTF-8.
    #[error(transparent)]
    Text(#[from] NotUtf8),
    /// Invalid JSON, or a value of the wrong type.
    #[error(transparent)]
    Json(#[from] JsonError),
    /// The filter is empty, probably because of an unset variable.
    #[error(
        "\"table_filter\" is empty, so all tables would be sent: give it a value, or remove the key"
    )]
    EmptyFilter,
    /// The endpoint has an unsupported scheme.
    #[error(
        "cdc: unsupported scheme \"{0}\"; \"endpoint\" must be an http:// or https:// URL, or \"stdout\""
    )]
    Scheme(String),
    /// An invalid regular expression.
    #[error("table_filter: {0}")]
    Pattern(#[from] regex::Error),
    /// Invalid certificates or keys.
    #[error("tls: {0}")]
    Tls(#[from] rq_outbound::Error),
}

/// The keys of the configuration file. Zero or a negative number selects the default.
#[derive(Default, Deserialize)]
#[serde(default)]
struct ConfigKeys {
    endpoint: String,
    service_id: String,
    row_ids_only: bool,
    table_filter: Option<String>,
    tls: TlsFiles,
    max_batch_size: i64,
    max_batch_delay: GoDuration,
    high_watermark_interval: GoDuration,
    transmit_timeout: GoDuration,
    transmit_max_retries: i64,
    transmit_retry_policy: RetryPolicy,
    transmit_min_backoff: GoDuration,
    transmit_max_backoff: GoDuration,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum RetryPolicy {
    #[default]
    Linear,
    Exponential,
}

impl Config {
    /// Parses the value of the flag: a URL, the word `stdout`, the name of a JSON file, or inline JSON.
    ///
    /// # Errors
    /// The file cannot be read, or the configuration is invalid.
    pub fn read(value: &str) -> Result<Self, ConfigError> {
        if value == "stdout" || value.starts_with("http://") || value.starts_with("https://") {
            return Self::check(ConfigKeys { endpoint: value.to_owned(), ..ConfigKeys::default() });
        }
        if value.trim_start().starts_with('{') && fs::metadata(value).is_err() {
            return Self::parse(value.as_bytes());
        }

        // The value may be a mistyped URL.
        let path = || rq_text::without_url_path(value);
        let bytes = fs::read(value).map_err(|source| ConfigError::File { path: path(), source })?;
        Self::parse(&bytes)
            .map_err(|error| ConfigError::InFile { path: path(), error: Box::new(error) })
    }

    fn parse(bytes: &[u8]) -> Result<Self, ConfigError> {
        Self::check(Document::parse(rq_text::decode(bytes)?)?.read()?.strict()?)
    }

    fn check(keys: ConfigKeys) -> Result<Self, ConfigError> {
        if keys.table_filter.as_deref() == Some("") {
            return Err(ConfigError::EmptyFilter);
        }

        let or_millis =
            |given: GoDuration, default| given.positive().unwrap_or(Duration::from_millis(default));
        let max_backoff = or_millis(keys.transmit_max_backoff, 30_000);
        Ok(Self {
            endpoint: endpoint(&keys.endpoint)?,
            service_id: keys.service_id,
            row_ids_only: keys.row_ids_only,
            tables: keys.table_filter.as_deref().map(Regex::new).transpose()?,
            batch_entries_max: match usize::try_from(keys.max_batch_size) {
                Ok(0) | Err(_) => 10,
                Ok(entries) => entries,
            },
            batch_time_max: or_millis(keys.max_batch_delay, 200),
            mark_interval: or_millis(keys.high_watermark_interval, 1_000),
            request_timeout: or_millis(keys.transmit_timeout, 5_000),
            max_attempts: u64::try_from(keys.transmit_max_retries).ok().filter(|&limit| limit > 0),
            min_backoff: or_millis(keys.transmit_min_backoff, 1_000),
            max_backoff: (keys.transmit_retry_policy == RetryPolicy::Exponential)
                .then_some(max_backoff),
            tls: keys.tls,
        })
    }

    /// The endpoint for display. Of a URL, that is only the scheme, host and port, because any other part may be a secret.
    pub fn destination(&self) -> String {
        match &self.endpoint {
            Endpoint::Stdout => "stdout".to_owned(),
            Endpoint::Http(url) => url.origin().ascii_serialization(),
        }
    }

    /// The `service_id` included in each message; empty if unset.
    pub fn service_id(&self) -> &str {
        &self.service_id
    }
}

fn endpoint(text: &str) -> Result<Endpoint, ConfigError> {
    let lower = text.to_ascii_lowercase();
    if lower == "stdout" || lower.starts_with("stdout:") {
        return Ok(Endpoint::Stdout);
    }
    let scheme =
        || ConfigError::Scheme(text.split_once("://").map_or("", |(scheme, _)| scheme).to_owned());
    match Url::parse(text) {
        Ok(url) if matches!(url.scheme(), "http" | "https") => Ok(Endpoint::Http(url)),
        _ => Err(scheme()),
    }
}

impl<'de> Deserialize<'de> for RetryPolicy {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = serde_json::Value::deserialize(deserializer)?;
        let text = value.as_str().map(str::to_ascii_lowercase);
        match (value.as_u64(), text.as_deref()) {
            (Some(0), _) | (_, Some("linearretrypolicy" | "linear")) => Ok(Self::Linear),
            (Some(1), _) | (_, Some("exponentialretrypolicy" | "exponential")) => {
                Ok(Self::Exponential)
            }
            _ => Err(de::Error::invalid_value(
                de::Unexpected::Other("retry policy"),
                &r#"0 or "LinearRetryPolicy", or 1 or "ExponentialRetryPolicy""#,
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(json: &str) -> Result<Config, ConfigError> {
        Config::parse(json.as_bytes())
    }

    #[test]
    fn a_url_or_stdout_selects_the_defaults() {
        let config = Config::read("http://user:secret@localhost:8080/cdc").unwrap();
        assert_eq!(config.destination(), "http://localhost:8080");
        assert_eq!(config.batch_entries_max, 10);
        assert_eq!(config.batch_time_max, Duration::from_millis(200));
        assert_eq!(config.max_attempts, None);
        assert_eq!(Config::read("stdout").unwrap().endpoint, Endpoint::Stdout);
    }

    #[test]
    fn durations_and_policies_may_be_numbers_or_strings() {
        let numbers = r#"{"endpoint":"HTTP://a/","max_batch_delay":250000000,"transmit_retry_policy":1,
            "transmit_min_backoff":0,"transmit_max_backoff":2000000000,"transmit_max_retries":3}"#;
        let words = r#"{"endpoint":"http://a/","max_batch_delay":"250ms","transmit_retry_policy":"ExponentialRetryPolicy",
            "transmit_min_backoff":"1s","transmit_max_backoff":"2s","transmit_max_retries":3,"_extra":1}"#;
        for json in [numbers, words] {
            let config = read(json).unwrap();
            assert_eq!(config.batch_time_max, Duration::from_millis(250));
            assert_eq!(
                (config.min_backoff, config.max_backoff),
                (Duration::from_secs(1), Some(Duration::from_secs(2)))
            );
            assert_eq!(config.max_attempts, Some(3));
        }
    }

    #[test]
    fn files_mean_what_they_mean_to_rqlite() {
        let json = r#"{"Endpoint":"stdout","Row_Ids_Only":true,"transmit_max_retries":-1,"service_id":null,
            "max_batch_size":1,"max_batch_size":2,"max_batch_delay":null,"tls":{"Server_Name":"a"}}"#;
        let config = read(json).unwrap();
        assert!(config.row_ids_only);
        assert_eq!((config.max_attempts, config.batch_entries_max), (None, 2));
        assert_eq!(config.batch_time_max, Duration::from_millis(200));
        assert_eq!(config.tls.server_name, "a");
    }

    #[test]
    fn errors_name_the_problem() {
        for (json, expected) in [
            ("{}", "unsupported scheme \"\""),
            (r#"{"endpoint":"ftp://a/b"}"#, "unsupported scheme \"ftp\""),
            (r#"{"endpoint":"http://a/","table_filter":"("}"#, "table_filter"),
            (r#"{"endpoint":"http://a/","max_batch_delay":"soon"}"#, "soon"),
            (
                r#"{"endpoint":"http://a/","transmit_retry_policy":"often"}"#,
                r#""transmit_retry_policy" must be 0 or "LinearRetryPolicy""#,
            ),
            ("{", "EOF"),
            (r#"{"endpoint":"http://a/","tables_filter":"a"}"#, "unknown key \"tables_filter\""),
            (r#"{"endpoint":"http://a/","tls":{"ca_file":"a"}}"#, "unknown key \"tls.ca_file\""),
            (r#"{"endpoint":"http://a/","table_filter":""}"#, "all tables would be sent"),
        ] {
            let error = read(json).unwrap_err().to_string();
            assert!(error.contains(expected), "{json}: {error}");
        }
        assert!(
            Config::read("/nonexistent").unwrap_err().to_string().starts_with("/nonexistent: ")
        );
    }
}
