//! Reads OpenTelemetry's environment variables for request headers and resource attributes.

use std::collections::BTreeMap;

use percent_encoding::percent_decode_str;
use reqwest::header::{HeaderMap, HeaderName, HeaderValue};

use crate::ConfigError;

/// The variables with headers. The first one that is set is used.
const HEADERS: [&str; 2] = ["OTEL_EXPORTER_OTLP_METRICS_HEADERS", "OTEL_EXPORTER_OTLP_HEADERS"];
/// The variable with resource attributes.
const ATTRIBUTES: &str = "OTEL_RESOURCE_ATTRIBUTES";

/// The headers of every request. They are marked as sensitive, because they usually hold a key.
pub(crate) fn headers(variable: impl Fn(&str) -> Option<String>) -> Result<HeaderMap, ConfigError> {
    let mut headers = HeaderMap::new();
    let set = HEADERS.into_iter().find_map(|name| {
        variable(name).filter(|list| !list.trim().is_empty()).map(|list| (name, list))
    });
    let Some((name, list)) = set else { return Ok(headers) };
    for (key, value) in pairs(&list).ok_or(ConfigError::Variable(name))? {
        let key = HeaderName::try_from(key).map_err(|_| ConfigError::Variable(name))?;
        let mut value =
            HeaderValue::from_bytes(value.as_bytes()).map_err(|_| ConfigError::Variable(name))?;
        value.set_sensitive(true);
        headers.insert(key, value);
    }
    Ok(headers)
}

/// The operator's resource attributes.
pub(crate) fn attributes(
    variable: impl Fn(&str) -> Option<String>,
) -> Result<BTreeMap<String, String>, ConfigError> {
    pairs(&variable(ATTRIBUTES).unwrap_or_default()).ok_or(ConfigError::Variable(ATTRIBUTES))
}

/// Parses `key=value,key=value`, with percent-encoded values.
fn pairs(list: &str) -> Option<BTreeMap<String, String>> {
    let pair = |text: &str| {
        let (key, value) = text.split_once('=').filter(|(key, _)| !key.trim().is_empty())?;
        let value = percent_decode_str(value.trim()).decode_utf8().ok()?;
        Some((key.trim().to_owned(), value.into_owned()))
    };
    list.split(',').filter(|text| !text.trim().is_empty()).map(pair).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_trimmed_and_decoded() {
        let list = " Authorization = Basic%20a+b== ,x=%2C,y=5%,";
        let read = headers(|name| (name == HEADERS[1]).then(|| list.to_owned())).unwrap();
        assert_eq!(read["authorization"], "Basic a+b==");
        assert_eq!(read["x"], ",");
        assert_eq!(read["y"], "5%");
        assert!(!format!("{read:?}").contains("Basic"));
    }

    #[test]
    fn the_variable_for_metrics_replaces_the_general_one() {
        let read = headers(|name| Some(format!("{name}=1"))).unwrap();
        assert_eq!(read.len(), 1);
        assert!(read.contains_key(HEADERS[0]));
    }

    #[test]
    fn errors_name_the_variable_but_not_the_value() {
        for list in ["secret", "=secret", "a=secret%ff", "a b=secret", "a=secret%0A"] {
            let error = headers(|_| Some(list.to_owned())).unwrap_err().to_string();
            assert!(error.starts_with(HEADERS[0]) && !error.contains("secret"), "{list}: {error}");
        }
    }
}
