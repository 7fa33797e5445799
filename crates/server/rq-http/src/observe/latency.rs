//! Converts the node's latency measurements for `/nodes`, `/status` and `/metrics`.

use std::time::Duration;

use rq_api::latency::{Latency, Report, Warning};
use rq_node::Node;

/// The round-trip times, clock skews and warnings of this node.
pub(crate) fn report(node: &Node) -> Report {
    let seconds = |ms: i64| {
        let magnitude = Duration::from_millis(ms.unsigned_abs()).as_secs_f64();
        if ms < 0 { -magnitude } else { magnitude }
    };
    let members = node.latencies().into_iter().map(|(id, latency)| {
        (id, Latency::new(latency.round_trip.as_secs_f64(), latency.clock_skew_ms.map(seconds)))
    });
    let warnings = node.latency_warnings().into_iter();
    let mut report = Report::default();
    report.members.extend(members);
    report.warnings.extend(warnings.map(|it| Warning::new(it.kind, it.problem, it.advice)));
    report
}
