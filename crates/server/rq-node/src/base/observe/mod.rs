//! What a node reports about itself: its status, counters, latency histograms, events and statement statistics.

pub(crate) mod clients;
pub(crate) mod cost;
pub(crate) mod events;
pub(crate) mod histogram;
pub(crate) mod metrics;
pub(crate) mod shapes;
pub(crate) mod slow_log;
pub(crate) mod status;
