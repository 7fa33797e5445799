//! Counts requests by endpoint, with their status codes and latency.

use std::{array, time::Duration};

use http::StatusCode;
use rq_node::{Counter, Histogram, Times};

use crate::server::routes::Endpoint;

/// The endpoints that are counted separately. The last name covers all others.
const NAMES: [&str; 8] =
    ["execute", "query", "request", "backup", "load", "hrana", "mount", "other"];

/// The classes of status codes.
const CLASSES: [&str; 4] = ["2xx", "3xx", "4xx", "5xx"];

/// The statistics of all HTTP requests since the server started.
#[derive(Debug, Default)]
pub(crate) struct Traffic([Counts; NAMES.len()]);

#[derive(Debug, Default)]
struct Counts {
    times: Histogram,
    classes: [Counter; CLASSES.len()],
}

/// The statistics of one endpoint.
pub(crate) struct EndpointStats {
    /// The endpoint's name.
    pub(crate) endpoint: &'static str,
    /// The time until the responses started.
    pub(crate) times: Times,
    /// How many responses had each class of status codes.
    pub(crate) classes: [(&'static str, i64); CLASSES.len()],
}

impl Traffic {
    /// Counts a response that is about to be sent.
    pub(crate) fn record_response(&self, endpoint: Endpoint, status: StatusCode, took: Duration) {
        let index = match endpoint {
            Endpoint::Execute | Endpoint::Chain => 0,
            Endpoint::Query => 1,
            Endpoint::Request => 2,
            Endpoint::Backup | Endpoint::HranaDump => 3,
            Endpoint::Load | Endpoint::Stage | Endpoint::Boot => 4,
            Endpoint::Hrana(_) => 5,
            Endpoint::MountCall | Endpoint::MountPages | Endpoint::Directory => 6,
            _ => NAMES.len() - 1,
        };
        let counts = &self.0[index];
        counts.times.observe(took);
        let class = usize::from(status.as_u16() / 100).clamp(2, 5) - 2;
        counts.classes[class].increment();
    }

    /// The statistics of all endpoints.
    pub(crate) fn read(&self) -> impl Iterator<Item = EndpointStats> {
        NAMES.iter().zip(&self.0).map(|(endpoint, counts)| EndpointStats {
            endpoint,
            times: counts.times.read(),
            classes: array::from_fn(|class| (CLASSES[class], counts.classes[class].get())),
        })
    }
}
