//! Finds the conditions that currently apply to this node.

use std::time::Duration;

use rq_node::{Impairment, Node};
use rq_recorder::Condition;

use crate::{observe::impairment, server::service::Service};

/// Clocks that differ by more than this are mentioned in a report.
const SKEW_MAX: Duration = Duration::from_secs(1);

pub(super) fn present(service: &Service, node: &Node) -> Vec<Condition> {
    let of_impairment = |impairment| match impairment {
        Impairment::MajorityFull { node, .. } => Condition::MemberFull { member: node },
        other => Condition::Impaired { kind: impairment::kind(&other) },
    };
    let mut conditions: Vec<_> = node.impairments().into_iter().map(of_impairment).collect();

    if node.is_disk_stalled() {
        conditions.push(Condition::DiskStalled);
    }
    if node.leader().is_none() {
        conditions.push(Condition::NoLeader);
    }
    for (member, _, is_broken) in node.link_states() {
        if is_broken {
            conditions.push(Condition::LinkBroken { member });
        }
    }
    for (member, latency) in node.latencies() {
        let skew = Duration::from_millis(latency.clock_skew_ms.unwrap_or(0).unsigned_abs());
        if skew > SKEW_MAX + latency.round_trip / 2 {
            conditions.push(Condition::ClockSkew { member });
        }
    }

    for job in service.slot.failing_jobs() {
        conditions.push(Condition::JobFailing { job: job.name.to_owned() });
    }
    for (job, stall) in service.slot.jobs() {
        if stall.is_some() {
            conditions.push(Condition::JobStalled { job: job.name.to_owned() });
        }
    }
    conditions
}
