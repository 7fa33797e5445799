//! `/metrics`: the metrics in the text format of Prometheus.

use std::fmt;

use http::StatusCode;
use rq_api::metrics::{Family, Metric, MetricKind, Sample, SampleValue};

use super::collect::collect;
use crate::server::{respond::Reply, service::HttpCall};

/// The content type of the text format.
const TEXT_FORMAT: &str = "text/plain; version=0.0.4; charset=utf-8";

/// Handles `/metrics`.
pub(crate) fn metrics(call: &HttpCall<'_>) -> Reply {
    let page = Page(collect(call.service)).to_string();
    Reply { content_type: Some(TEXT_FORMAT), ..Reply::text(StatusCode::OK, page) }
}

/// Displays metrics in the text format.
struct Page(Vec<Family>);

impl fmt::Display for Page {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        for Family { metric: Metric { name, kind, help }, samples } in &self.0 {
            let kind = match kind {
                MetricKind::Counter => "counter",
                MetricKind::Gauge => "gauge",
                MetricKind::Histogram => "histogram",
            };
            writeln!(out, "# HELP {name} {help}\n# TYPE {name} {kind}")?;
            for sample in samples {
                write_sample(out, name, sample)?;
            }
        }
        Ok(())
    }
}

fn write_sample(out: &mut fmt::Formatter<'_>, name: &str, sample: &Sample) -> fmt::Result {
    let plain = labels(sample, None);
    match &sample.value {
        SampleValue::Number(value) => writeln!(out, "{name}{plain} {value}"),
        SampleValue::Histogram { buckets, count, sum } => {
            for (bound, count) in buckets {
                writeln!(out, "{name}_bucket{} {count}", labels(sample, Some(&bound.to_string())))?;
            }
            writeln!(out, "{name}_bucket{} {count}", labels(sample, Some("+Inf")))?;
            writeln!(out, "{name}_sum{plain} {sum}\n{name}_count{plain} {count}")
        }
    }
}

/// Formats a sample's labels in braces, followed by the bound of a bucket if there is one.
fn labels(sample: &Sample, bound: Option<&str>) -> String {
    let escape = |text: &str| text.replace('\\', "\\\\").replace('"', "\\\"").replace('\n', "\\n");
    let own = sample.labels.iter().map(|(name, text)| (*name, text.as_str()));
    let all = own.chain(bound.map(|bound| ("le", bound)));
    let all: Vec<_> = all.map(|(name, text)| format!("{name}=\"{}\"", escape(text))).collect();
    if all.is_empty() { String::new() } else { format!("{{{}}}", all.join(",")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn histograms_and_labels_are_written_in_the_text_format() {
        let metric = Metric { name: "m", kind: MetricKind::Histogram, help: "Help." };
        let value = SampleValue::Histogram { buckets: vec![(0.5, 1)], count: 2, sum: 3.25 };
        let samples = vec![Sample { labels: vec![("id", "a\"\\\n".to_owned())], value }];
        let expected = r#"# HELP m Help.
# TYPE m histogram
m_bucket{id="a\"\\\n",le="0.5"} 1
m_bucket{id="a\"\\\n",le="+Inf"} 2
m_sum{id="a\"\\\n"} 3.25
m_count{id="a\"\\\n"} 2
"#;
        assert_eq!(Page(vec![Family { metric, samples }]).to_string(), expected);
    }
}
