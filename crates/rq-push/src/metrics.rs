//! Sends numbers to a collector of metrics: OTLP over gRPC, under the names that rqlite gives them.
//!
//! Only what is needed of both is here: one call, whose request and answer are each one message.

use std::{collections::BTreeMap, time::Duration};

use http_body_util::BodyExt as _;
use jiff::Timestamp;
use prost::Message as _;
use reqwest::{Client, Url, header::CONTENT_TYPE};

use crate::{ConfigError, Tls, sender::told};

/// How long the collector may take.
const ANSWER_TIME: Duration = Duration::from_secs(5);
/// The method of the collector.
const EXPORT: &str = "/opentelemetry.proto.collector.metrics.v1.MetricsService/Export";
/// The name under which rqlite's instruments are known.
const SCOPE: &str = "github.com/rqlite/rqlite/v10/otlp";
/// Counts only go up, from the start of the process.
const CUMULATIVE: i32 = 2;

/// Whose numbers they are.
#[derive(Clone, Debug)]
pub struct Source {
    /// The version of the program.
    pub version: String,
    /// The name of the node.
    pub node_id: String,
    /// When it was started.
    pub started: Timestamp,
}

/// A collector.
#[derive(Debug)]
pub struct Collector {
    client: Client,
    url: Url,
    source: Source,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Export {
    #[prost(message, repeated, tag = "1")]
    of_resources: Vec<OfResource>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct OfResource {
    #[prost(message, optional, tag = "1")]
    resource: Option<Resource>,
    #[prost(message, repeated, tag = "2")]
    of_scopes: Vec<OfScope>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Resource {
    #[prost(message, repeated, tag = "1")]
    attributes: Vec<Attribute>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Attribute {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(message, optional, tag = "2")]
    value: Option<Text>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Text {
    #[prost(string, optional, tag = "1")]
    text: Option<String>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct OfScope {
    #[prost(message, optional, tag = "1")]
    scope: Option<Scope>,
    #[prost(message, repeated, tag = "2")]
    metrics: Vec<Metric>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Scope {
    #[prost(string, tag = "1")]
    name: String,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Metric {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(string, tag = "3")]
    unit: String,
    #[prost(message, optional, tag = "5")]
    gauge: Option<Points>,
    #[prost(message, optional, tag = "7")]
    sum: Option<Sum>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Points {
    #[prost(message, repeated, tag = "1")]
    points: Vec<Point>,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Sum {
    #[prost(message, repeated, tag = "1")]
    points: Vec<Point>,
    #[prost(int32, tag = "2")]
    temporality: i32,
    #[prost(bool, tag = "3")]
    is_monotonic: bool,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Point {
    #[prost(fixed64, tag = "2")]
    started: u64,
    #[prost(fixed64, tag = "3")]
    time: u64,
    #[prost(sfixed64, optional, tag = "6")]
    number: Option<i64>,
}

impl Collector {
    /// Prepares to send to `address` (host:port), without TLS if there is no `tls`.
    ///
    /// # Errors
    /// The certificates cannot be used.
    pub fn new(address: &str, tls: Option<&Tls>, source: Source) -> Result<Self, ConfigError> {
        let mut builder = tls.cloned().unwrap_or_default().client(tls.is_some(), ANSWER_TIME)?;
        if tls.is_none() {
            builder = builder.http2_prior_knowledge();
        }
        let scheme = if tls.is_some() { "https" } else { "http" };
        let url = Url::parse(&format!("{scheme}://{address}{EXPORT}"))
            .map_err(|_| ConfigError::Scheme(address.to_owned()))?;
        Ok(Self { client: builder.build()?, url, source })
    }

    /// Sends all counters, given by map and key.
    ///
    /// # Errors
    /// What went wrong, as a sentence. Nothing is sent again: the next numbers contain these.
    pub async fn send(&self, counters: &BTreeMap<&str, BTreeMap<&str, i64>>) -> Result<(), String> {
        let message = self.export(counters, Timestamp::now()).encode_to_vec();
        // gRPC: not compressed, then the length.
        let mut body = vec![0];
        body.extend(u32::try_from(message.len()).map_err(|error| error.to_string())?.to_be_bytes());
        body.extend(message);
        let request = self.client.post(self.url.clone()).header(CONTENT_TYPE, "application/grpc");
        let answer = request.header("te", "trailers").body(body).send().await;
        let answer =
            answer.and_then(reqwest::Response::error_for_status).map_err(|error| told(&error))?;
        let mut headers = answer.headers().clone();
        let rest = reqwest::Body::from(answer).collect().await.map_err(|error| told(&error))?;
        // An answer without a message has the status in its headers.
        headers.extend(rest.trailers().cloned().unwrap_or_default());
        let value = |name| headers.get(name).map(|value| String::from_utf8_lossy(value.as_bytes()));
        match value("grpc-status").as_deref() {
            Some("0") => Ok(()),
            None => Err("the answer is not a gRPC response".to_owned()),
            Some(status) => {
                Err(format!("gRPC status {status}: {}", value("grpc-message").unwrap_or_default()))
            }
        }
    }

    fn export(&self, counters: &BTreeMap<&str, BTreeMap<&str, i64>>, now: Timestamp) -> Export {
        let nanoseconds = |time: Timestamp| u64::try_from(time.as_nanosecond()).unwrap_or_default();
        let (started, time) = (nanoseconds(self.source.started), nanoseconds(now));
        let metrics = counters.iter().flat_map(|(map, keys)| {
            keys.iter().map(move |(key, number)| {
                let points = vec![Point { started, time, number: Some(*number) }];
                let name = format!("rqlite.{map}.{key}");
                let unit = unit(key).to_owned();
                if is_gauge(map, key) {
                    return Metric { name, unit, gauge: Some(Points { points }), sum: None };
                }
                let sum = Some(Sum { points, temporality: CUMULATIVE, is_monotonic: true });
                Metric { name, unit, gauge: None, sum }
            })
        });
        let attribute = |(key, text): (&str, &str)| Attribute {
            key: key.to_owned(),
            value: Some(Text { text: Some(text.to_owned()) }),
        };
        let attributes = [
            ("service.name", "rqlite"),
            ("service.version", &self.source.version),
            ("service.instance.id", &self.source.node_id),
        ];
        let resource = Resource { attributes: attributes.map(attribute).to_vec() };
        let scope = Scope { name: SCOPE.to_owned() };
        let of_scope = OfScope { scope: Some(scope), metrics: metrics.collect() };
        Export {
            of_resources: vec![OfResource { resource: Some(resource), of_scopes: vec![of_scope] }],
        }
    }
}

/// Whether a number may go down.
fn is_gauge(map: &str, key: &str) -> bool {
    key.contains("duration")
        || key.ends_with("_size")
        || key.ends_with("_ratio")
        || key.starts_with("last_")
        || (map == "snapshot" && ["reap_snapshots", "reap_wals"].contains(&key))
}

fn unit(key: &str) -> &'static str {
    match key {
        _ if key.contains("duration") => {
            if key.ends_with("_us") {
                "us"
            } else {
                "ms"
            }
        }
        "precompact_wal_size" | "compacted_wal_size" | "persist_size" => "By",
        _ if key.ends_with("_bytes") => "By",
        _ if key.ends_with("_ratio") => "1",
        _ => "",
    }
}
