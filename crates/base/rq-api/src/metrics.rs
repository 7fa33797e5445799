//! The data model of a node's metrics, shared by the Prometheus page and the OTLP exporter.

/// The type of a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricKind {
    /// A total that only increases while the process runs.
    Counter,
    /// A value that can go up and down.
    Gauge,
    /// A distribution of durations.
    Histogram,
}

/// The definition of a metric.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Metric {
    /// Its name, by the conventions of Prometheus.
    pub name: &'static str,
    /// Its type.
    pub kind: MetricKind,
    /// Its description.
    pub help: &'static str,
}

/// A metric with its current samples.
#[derive(Clone, Debug, PartialEq)]
pub struct Family {
    /// The definition.
    pub metric: Metric,
    /// One sample for each combination of labels.
    pub samples: Vec<Sample>,
}

/// The value of a metric for one combination of labels.
#[derive(Clone, Debug, PartialEq)]
pub struct Sample {
    /// The names and values of the labels.
    pub labels: Vec<(&'static str, String)>,
    /// The value.
    pub value: SampleValue,
}

/// The value of a sample.
#[derive(Clone, Debug, PartialEq)]
pub enum SampleValue {
    /// The value of a counter or gauge.
    Number(f64),
    /// The state of a histogram.
    Histogram {
        /// The upper bound of each finite bucket, with the cumulative count up to it.
        buckets: Vec<(f64, u64)>,
        /// The number of observations.
        count: u64,
        /// The sum of the observations.
        sum: f64,
    },
}
