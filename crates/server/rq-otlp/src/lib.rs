//! Exports metrics to an OpenTelemetry collector (`-otlp-endpoint`), over OTLP/gRPC: the metrics of `/metrics`, and
//! the counters of `/debug/vars` under rqlite's names.
//!
//! Only the required subset of both protocols is implemented: a single unary gRPC call.

mod convert;
mod environment;
mod proto;

use std::{collections::BTreeMap, env, time::Duration};

use http_body_util::BodyExt as _;
use jiff::Timestamp;
use prost::Message as _;
use reqwest::{Client, Url, header::CONTENT_TYPE};
use rq_api::metrics::Family;
pub use rq_outbound::TlsFiles;
use rq_outbound::describe;

use crate::{
    convert::Period,
    proto::{
        Attribute, ExportRequest, ExportResponse, Resource, ResourceMetrics, Scope, ScopeMetrics,
    },
};

/// The timeout of one export.
const EXPORT_TIMEOUT: Duration = Duration::from_secs(5);
/// The path of the gRPC method.
const EXPORT: &str = "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export";
/// The instrumentation scope that rqlite reports.
const RQLITE_SCOPE: &str = "github.com/rqlite/rqlite/v10/otlp";
/// The instrumentation scope of the metrics of `/metrics`.
const OWN_SCOPE: &str = "rq";

/// The counters of `/debug/vars`, by map and key.
pub type Counters<'a> = BTreeMap<&'a str, BTreeMap<&'a str, i64>>;

/// Why a [`Collector`] cannot be created.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The address is not `host:port`.
    #[error("invalid collector address {0:?}; use host:port")]
    Address(String),
    /// This environment variable is invalid.
    #[error("{0} must be a comma-separated list of key=value, with percent-encoded values")]
    Variable(&'static str),
    /// The TLS settings are invalid.
    #[error(transparent)]
    Client(#[from] rq_outbound::Error),
}

/// Identifies the node whose metrics are exported.
#[derive(Clone, Debug)]
pub struct NodeIdentity {
    /// The version of the program.
    pub version: String,
    /// The node ID.
    pub node_id: String,
    /// When the process started.
    pub started: Timestamp,
}

/// A client of an OTLP collector.
#[derive(Debug)]
pub struct Collector {
    client: Client,
    url: Url,
    node: NodeIdentity,
    /// The resource attributes.
    attributes: BTreeMap<String, String>,
}

impl Collector {
    /// Creates a client for `address` (host:port). It uses plaintext if `tls` is `None`. Request headers and
    /// additional resource attributes come from OpenTelemetry's environment variables.
    ///
    /// # Errors
    /// The address, the TLS settings or a variable is invalid.
    pub fn new(
        address: &str,
        tls: Option<&TlsFiles>,
        node: NodeIdentity,
    ) -> Result<Self, ConfigError> {
        let variable = |name: &str| env::var(name).ok();
        let mut attributes = environment::attributes(variable)?;
        for (key, value) in [
            ("service.name", "rqlite"),
            ("service.version", node.version.as_str()),
            ("service.instance.id", node.node_id.as_str()),
        ] {
            attributes.insert(key.to_owned(), value.to_owned());
        }
        let settings = tls.map(TlsFiles::read).transpose()?.unwrap_or_default();
        let mut builder = rq_outbound::client_builder(settings, tls.is_some())?
            .timeout(EXPORT_TIMEOUT)
            .default_headers(environment::headers(variable)?);
        if tls.is_none() {
            builder = builder.http2_prior_knowledge();
        }
        let scheme = if tls.is_some() { "https" } else { "http" };
        let url = Url::parse(&format!("{scheme}://{address}{EXPORT}"))
            .map_err(|_| ConfigError::Address(address.to_owned()))?;
        Ok(Self {
            client: builder.build().map_err(rq_outbound::Error::Client)?,
            url,
            node,
            attributes,
        })
    }

    /// Exports the current values.
    ///
    /// # Errors
    /// A message for the log. There is no retry, because the next export includes these totals.
    pub async fn send(&self, counters: &Counters<'_>, families: &[Family]) -> Result<(), String> {
        let message = self.export(counters, families).encode_to_vec();
        // The gRPC frame header: a zero for "not compressed", then the length.
        let mut body = vec![0];
        body.extend(u32::try_from(message.len()).map_err(|error| error.to_string())?.to_be_bytes());
        body.extend(message);
        let request = self.client.post(self.url.clone()).header(CONTENT_TYPE, "application/grpc");
        let response = request.header("te", "trailers").body(body).send().await;
        let response = response
            .and_then(reqwest::Response::error_for_status)
            .map_err(|error| describe(&error))?;
        let mut headers = response.headers().clone();
        let rest =
            reqwest::Body::from(response).collect().await.map_err(|error| describe(&error))?;
        // A response without a message has the status in its headers.
        headers.extend(rest.trailers().cloned().unwrap_or_default());
        let value = |name| headers.get(name).map(|value| String::from_utf8_lossy(value.as_bytes()));
        match value("grpc-status").as_deref() {
            Some("0") => check_accepted(&rest.to_bytes()),
            None => Err("the collector did not respond with gRPC".to_owned()),
            Some(status) => {
                Err(format!("gRPC status {status}: {}", value("grpc-message").unwrap_or_default()))
            }
        }
    }

    fn export(&self, counters: &Counters<'_>, families: &[Family]) -> ExportRequest {
        let nanoseconds = |time: Timestamp| u64::try_from(time.as_nanosecond()).unwrap_or_default();
        let period =
            Period { started: nanoseconds(self.node.started), time: nanoseconds(Timestamp::now()) };
        let counters = counters.iter().flat_map(|(map, keys)| {
            keys.iter().map(move |(key, value)| convert::rqlite_counter(map, key, *value, period))
        });
        let families = families.iter().map(|family| convert::family(family, period));
        let scope = |name: &str, metrics| ScopeMetrics {
            scope: Some(Scope { name: name.to_owned() }),
            metrics,
        };
        let attributes =
            self.attributes.iter().map(|(key, value)| Attribute::new(key, value)).collect();
        ExportRequest {
            resource_metrics: vec![ResourceMetrics {
                resource: Some(Resource { attributes }),
                scope_metrics: vec![
                    scope(RQLITE_SCOPE, counters.collect()),
                    scope(OWN_SCOPE, families.collect()),
                ],
            }],
        }
    }
}

/// Fails if the gRPC frame of a successful response says that data points were rejected.
fn check_accepted(frame: &[u8]) -> Result<(), String> {
    let response = frame.get(5..).and_then(|message| ExportResponse::decode(message).ok());
    match response.and_then(|response| response.partial_success) {
        Some(partial) if partial.rejected_data_points > 0 => Err(format!(
            "the collector rejected {} data points: {}",
            partial.rejected_data_points, partial.error_message
        )),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejected_data_points_are_reported() {
        for accepted in ["", "\0\0\0\0\0", "\0\0\0\0\x02\x0a\0"] {
            assert_eq!(check_accepted(accepted.as_bytes()), Ok(()));
        }
        let error = check_accepted(b"\0\0\0\0\x09\x0a\x07\x08\x02\x12\x03old").unwrap_err();
        assert_eq!(error, "the collector rejected 2 data points: old");
    }
}
