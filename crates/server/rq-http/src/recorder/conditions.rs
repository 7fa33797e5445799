//! Finds the conditions that currently apply to this node.

use std::time::Duration;

use rq_node::{Impairment, Node};
use rq_recorder::Condition;

use super::milliseconds;
use crate::{observe::impairment, server::service::Service};

/// Clocks that differ by more than this are mentioned in a report.
const SKEW_MAX: Duration = Duration::from_secs(1);

/// The conditions, each with the milliseconds for which it is known to have applied.
pub(super) fn present(service: &Service, node: &Node) -> Vec<(Condition, i64)> {
    let mut conditions = node.stalls_and_broken_links();
    conditions.extend(node.impairments().into_iter().map(of_impairment));

    if node.leader().is_none() {
        conditions.push((Condition::NoLeader, Duration::ZERO));
    }
    for (member, latency) in node.latencies() {
        let skew = Duration::from_millis(latency.clock_skew_ms.unwrap_or(0).unsigned_abs());
        if skew > SKEW_MAX + latency.round_trip / 2 {
            conditions.push((Condition::ClockSkew { member }, Duration::ZERO));
        }
    }

    for (job, is_failing, stalled_seconds) in service.slot.job_faults() {
        if is_failing {
            conditions.push((Condition::JobFailing { job: job.name.to_owned() }, Duration::ZERO));
        }
        if let Some(seconds) = stalled_seconds {
            let condition = Condition::JobStalled { job: job.name.to_owned() };
            conditions.push((condition, Duration::from_secs(seconds)));
        }
    }
    conditions.into_iter().map(|(condition, time)| (condition, milliseconds(time))).collect()
}

fn of_impairment(impairment: Impairment) -> (Condition, Duration) {
    let seconds = match impairment {
        Impairment::MajorityFull { node, .. } => {
            return (Condition::MemberFull { member: node }, Duration::ZERO);
        }
        Impairment::SlowEntry { seconds, .. }
        | Impairment::SlowTransaction { seconds, .. }
        | Impairment::Overloaded { seconds, .. } => seconds,
        _ => 0,
    };
    (Condition::Impaired { kind: impairment::kind(&impairment) }, Duration::from_secs(seconds))
}
