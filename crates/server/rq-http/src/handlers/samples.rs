//! `/metrics/samples` and `/metrics/metadata`: the recorded counters of the last half hour, in rqlite's format.

use std::{collections::HashMap, time::Duration};

use http::StatusCode;
use jiff::Timestamp;
use rq_api::{duration::GoDuration, error::Code};
use rq_recorder::{SAMPLE_INTERVAL_MS, format};
use serde_json::{Map, Value, json};

use super::recorder::parse_time;
use crate::{
    recorder::{
        measurements::{is_counter, variables},
        reading::{self, Files, IS_OFF, Wanted},
    },
    server::{error, respond::Reply, service::HttpCall},
};

/// How far back the samples go.
const WINDOW_MS: i64 = 30 * 60 * 1000;
/// How long the disk may take.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The namespace `raft`: each name with its recorded series and its description.
const RAFT: [(&str, &str, &str); 4] = [
    ("term", "rq_raft_term", "Current Raft term."),
    ("last_log_index", "rq_raft_last_log_index", "Index of the last entry in the Raft log."),
    ("commit_index", "rq_raft_commit_index", "Index of the last committed entry."),
    ("applied_index", "rq_raft_applied_index", "Index of the last entry applied to the database."),
];

/// The time of a sample, and its series that are not zero.
type Sample = (i64, HashMap<String, f64>);

/// Handles `/metrics/samples`.
pub(crate) async fn samples(call: &HttpCall<'_>) -> Reply {
    try_samples(call).await.unwrap_or_else(|refusal| refusal)
}

async fn try_samples(call: &HttpCall<'_>) -> Result<Reply, Reply> {
    let time = |name: &str| {
        let value =
            call.query.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='));
        let parsed = value.map(|value| parse_time(name, value)).transpose();
        parsed.map_err(|problem| error::bad_request(&problem))
    };
    let since_ms = time("since")?;
    let at_ms = time("at")?;
    if since_ms.is_some() && at_ms.is_some() {
        return Err(error::bad_request("since cannot be combined with at"));
    }
    let service = call.service;
    let node = service.node().map_err(|failure| error::text_reply(call, &failure, ""))?;
    let is_off = || error::not_done(StatusCode::NOT_IMPLEMENTED, Code::NotImplemented, IS_OFF);
    let recorder = service.recorder.get().ok_or_else(is_off)?;

    let now = Timestamp::now();
    let since_ms = since_ms.unwrap_or(i64::MIN).max(now.as_millisecond() - WINDOW_MS);
    let wanted = Wanted { since_ms, has_texts: false, includes_present: false, timeout: TIMEOUT };
    let mut samples = reading::read(recorder, wanted, move |files| collect(files, since_ms)).await;
    if let Some(at_ms) = at_ms {
        let latest = samples.into_iter().rfind(|(time_ms, _)| *time_ms <= at_ms);
        samples = vec![latest.ok_or_else(|| error::not_found_with("no sample is that old"))?];
    }

    let names = names(call);
    let values = samples.iter().map(|(time_ms, values)| {
        let value = |series: &str| whole_number(values.get(series).copied().unwrap_or_default());
        let timestamp = Timestamp::from_millisecond(*time_ms).unwrap_or_default();
        json!({ "timestamp": timestamp, "values": by_namespace(&names, |name| value(&name.series)) })
    });
    let document = json!({
        "id": node.id(),
        "start_time": service.started_at,
        "time": now,
        "collection_interval": GoDuration::from_seconds(SAMPLE_INTERVAL_MS / 1000).to_string(),
        "cdc_enabled": service.slot.changes().is_some(),
        "values": values.collect::<Vec<_>>(),
    });
    Ok(call.counted_json(rq_api::bodies::encode(&document, call.params.pretty)))
}

/// Handles `/metrics/metadata`.
pub(crate) fn metadata(call: &HttpCall<'_>) -> Reply {
    let document = by_namespace(&names(call), |name| {
        let is_counter = name.namespace != "raft" && is_counter(&name.key);
        let kind = if is_counter { "counter" } else { "gauge" };
        json!({ "type": kind, "unit": unit(&name.key), "description": name.description })
    });
    Reply::json(rq_api::bodies::encode(&document, call.params.pretty))
}

/// A value that the two endpoints show.
struct Name {
    namespace: &'static str,
    key: String,
    series: String,
    description: String,
}

fn names(call: &HttpCall<'_>) -> Vec<Name> {
    let mut names = Vec::from(RAFT.map(|(key, series, description)| Name {
        namespace: "raft",
        key: key.to_owned(),
        series: series.to_owned(),
        description: description.to_owned(),
    }));
    for (namespace, values) in variables(call.service) {
        names.extend(values.into_keys().map(|key| Name {
            namespace,
            series: format!("{namespace}/{key}"),
            description: format!("The value of {key} in the map {namespace} of /debug/vars."),
            key,
        }));
    }
    names
}

fn by_namespace(names: &[Name], value: impl Fn(&Name) -> Value) -> Map<String, Value> {
    let mut namespaces = Map::new();
    for name in names {
        namespaces.entry(name.namespace).or_insert_with(|| json!({}))[&name.key] = value(name);
    }
    namespaces
}

fn collect(files: Files<'_>, since_ms: i64) -> Vec<Sample> {
    let mut samples = Vec::new();
    for pair in files.pairs {
        format::for_each_sample(&pair.samples, |time_ms, values| {
            if time_ms >= since_ms {
                samples.push((
                    time_ms,
                    values.map(|(name, value)| (name.to_owned(), value)).collect(),
                ));
            }
        });
    }
    samples
}

fn unit(key: &str) -> &'static str {
    if key.split('_').any(|word| word == "us") {
        "microseconds"
    } else if key.contains("duration") {
        "milliseconds"
    } else if key.ends_with("timestamp") {
        "seconds"
    } else if key.contains("bytes") {
        "bytes"
    } else {
        "count"
    }
}

#[expect(clippy::cast_possible_truncation, reason = "these series are stored as whole numbers")]
fn whole_number(value: f64) -> Value {
    Value::from(value as i64)
}
