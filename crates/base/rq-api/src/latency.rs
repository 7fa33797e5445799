//! The round-trip times and clock skews that a node has measured, as `/nodes` and `/status` report them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The key of the [`Report`] in the `mux` section of `/status`. It is absent until the node has measured a member.
pub const STATUS_KEY: &str = "latency";

/// What a node has measured of the other members.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Report {
    /// The measurements, by node ID.
    pub members: BTreeMap<String, Latency>,
    /// The measurements that exceed their limits.
    pub warnings: Vec<Warning>,
}

/// The latency between the reporting node and one member.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Latency {
    /// The round-trip time, in seconds.
    pub rtt: f64,
    /// How many seconds the member's clock is ahead; negative if it is behind. `None` if the member does not report its
    /// clock.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clock_skew: Option<f64>,
}

impl Latency {
    /// Creates a measurement from values in seconds.
    pub fn new(rtt: f64, clock_skew: Option<f64>) -> Self {
        Self { rtt, clock_skew }
    }
}

/// A measurement that exceeds its limit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Warning {
    /// The name of the field of [`Latency`] that is too large.
    pub kind: String,
    /// The problem, with the measured value.
    pub problem: String,
    /// How to fix it.
    pub advice: String,
}

impl Warning {
    /// The [`kind`](Self::kind) of a warning about the round-trip time.
    pub const RTT: &str = "rtt";

    /// Creates a warning.
    pub fn new(kind: &str, problem: String, advice: String) -> Self {
        Self { kind: kind.to_owned(), problem, advice }
    }
}
