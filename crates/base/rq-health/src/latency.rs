//! The round-trip times and clock skews in `status`.

use rq_api::latency::{Latency, Report, Warning};

use crate::cluster::{Cluster, Member};

/// The members' reports, the leader's first.
fn reports(cluster: &Cluster) -> impl Iterator<Item = &Report> {
    let members = cluster.leader().into_iter().chain(&cluster.members);
    members.filter_map(|member| member.state.as_ref().ok()?.latency.as_ref())
}

/// Whether any member reports measurements. Single nodes and older versions do not.
pub fn is_reported(cluster: &Cluster) -> bool {
    reports(cluster).next().is_some()
}

/// A reachable member's latency as the leader measures it, or else the first member that reports measurements.
pub fn of(cluster: &Cluster, member: &Member) -> Option<Latency> {
    let measured = reports(cluster).next()?.members.get(&member.node.id);
    measured.copied().filter(|_| member.is_reachable())
}

/// The cells of the columns RTT and SKEW.
pub fn cells(latency: Option<Latency>) -> [String; 2] {
    let rtt = latency.map(|latency| match latency.rtt * 1000.0 {
        ms if ms < 10.0 => format!("{ms:.1}ms"),
        ms => format!("{ms:.0}ms"),
    });
    let skew = latency.and_then(|latency| latency.clock_skew).map(|seconds| {
        if seconds.abs() < 1.0 {
            format!("{:+.0}ms", seconds * 1000.0)
        } else {
            format!("{seconds:+.1}s")
        }
    });
    [rtt, skew].map(|cell| cell.unwrap_or_else(|| "-".to_owned()))
}

/// One warning of each kind. Both ends of a link report the same problem, so the others would repeat it.
pub fn warnings(cluster: &Cluster) -> Vec<&Warning> {
    let mut distinct: Vec<&Warning> = Vec::new();
    for warning in reports(cluster).flat_map(|report| &report.warnings) {
        if distinct.iter().all(|known| known.kind != warning.kind) {
            distinct.push(warning);
        }
    }
    distinct
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cells_have_units_and_mark_missing_values() {
        assert_eq!(cells(None), ["-", "-"]);
        assert_eq!(cells(Some(Latency::new(0.000_42, None))), ["0.4ms", "-"]);
        assert_eq!(cells(Some(Latency::new(0.160_3, Some(0.002)))), ["160ms", "+2ms"]);
        assert_eq!(cells(Some(Latency::new(0.02, Some(-61.5)))), ["20ms", "-61.5s"]);
    }
}
