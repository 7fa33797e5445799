//! Reports the voters that do not catch up with the leader, those that could not after an outage,
//! and the progress of a member that receives the database.

use rq_api::status::friendly_bytes;

use crate::{
    Check, MemberStatus, Problem, Severity,
    cluster::{Cluster, Member},
};

impl MemberStatus {
    /// How far the member is with receiving the database, as the predicate of a sentence; `None` if
    /// it receives nothing. With the `page_size` of that database, the text includes the amount.
    pub fn transfer_progress(&self, page_size: Option<u64>) -> Option<String> {
        let transfers = &self.details.store.as_ref()?.transfers;
        let incoming = transfers.iter().find(|transfer| transfer.to.is_none())?;
        if incoming.installing {
            return Some("has received the database, and is installing it".to_owned());
        }
        // The counters cover all rounds, so they are a share of the database only in the first.
        let round = incoming.round;
        if round > 1 {
            return Some(format!(
                "has received the database, and is receiving the pages that changed meanwhile (round {round})"
            ));
        }
        let total = incoming.page_count.max(1);
        let done = incoming.pages_sent.saturating_add(incoming.pages_compared).min(total);
        let percent = done.saturating_mul(100) / total;
        let Some(page_size) = page_size else {
            return Some(format!("is receiving the database: {percent} %"));
        };
        let [done, total] =
            [done, total].map(|pages| friendly_bytes(pages.saturating_mul(page_size)));
        Some(format!("is receiving the database: {done} of {total} ({percent} %)"))
    }
}

/// Reports the progress of a member that is behind because it receives the database. Its
/// replication lag would mislead, because that can only grow until the transfer ends.
pub(crate) fn transfer(cluster: &Cluster, member: &Member) -> Option<Problem> {
    let state = member.state.as_ref().ok()?;
    let leader = cluster.leader()?.state.as_ref().ok()?;
    if state.is_operational && !cluster.is_lagging(member) {
        return None;
    }
    let progress = state.transfer_progress(leader.details.pages().map(|pages| pages.page_size))?;
    let advice = "wait: its replication lag grows until the transfer ends. If the transfer is slow, \
                  check -limit-transfer-rate, the node's disk, and its network link to the leader";
    Some(Problem::new(format!("node {} {progress}", member.node.id), advice))
}

pub(crate) fn problem(cluster: &Cluster, member: &Member) -> Option<Problem> {
    let (id, state) = (&member.node.id, member.state.as_ref().ok()?);
    let has_snapshot_error = state.details.snapshot_error().is_some();
    let is_stuck = has_snapshot_error && state.disk.apply.obstacle().is_some();
    if !is_stuck && (!member.node.is_voter || cluster.votes(None).voters == 1) {
        return None;
    }
    let is_lagging = is_stuck || cluster.is_lagging(member);
    if let Some((free, needed)) = snapshot_shortage(cluster, state) {
        let effect =
            if is_lagging { "cannot catch up" } else { "could not catch up after an outage" };
        let severity =
            if is_lagging && member.node.is_voter { Severity::Critical } else { Severity::Warning };
        let [missing, free, needed] = [needed - free, free, needed].map(friendly_bytes);
        let what = format!(
            "node {id} {effect}: a snapshot of the database needs {needed}, and its disk has {free} free"
        );
        let advice = format!(
            "free more than {missing} on that node, or enlarge its disk: rqctl runbook full-disk"
        );
        return Some(Problem::new(what, advice).rated(Check::Disk, severity));
    }
    if is_stuck && let Some(reason) = state.disk.apply.obstacle() {
        let advice = "correct that cause on the node; for a full disk: rqctl runbook full-disk";
        return Some(Problem::new(format!("node {id} cannot catch up: {reason}"), advice));
    }
    let lag = cluster.lag(member).filter(|_| is_lagging)?;
    let advice = match state.details.snapshot_error() {
        Some(error) => format!("repair its data directory, where a snapshot cannot be stored: {error}"),
        None if transfer(cluster, member).is_some() || cluster.is_cut_off(member) => return None,
        None if !state.impairments.is_empty() => "correct the problem that the node reports".to_owned(),
        None => "wait if it is receiving a snapshot; otherwise check the load on its disk, and its network link to the leader".to_owned(),
    };
    let entries = if lag == 1 { "entry" } else { "entries" };
    let what = format!("node {id} has not caught up for over 10 s, and is {lag} {entries} behind");
    Some(Problem::new(what, advice))
}

/// The space that a member has for a snapshot and the snapshot's size, if the snapshot does not fit.
fn snapshot_shortage(cluster: &Cluster, state: &MemberStatus) -> Option<(u64, u64)> {
    let states = cluster.members.iter().flat_map(|member| &member.state);
    let newest = states.max_by_key(|state| state.applied_index)?;
    let temporary = state.details.catch_up.as_ref().map_or(0, |it| it.temporary_bytes);
    let free = state.free_bytes?.saturating_add(temporary);
    (free < newest.database_bytes).then_some((free, newest.database_bytes))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rq_api::nodes::{Contact, Node};
    use serde_json::json;

    use super::*;
    use crate::Verdict;

    /// Judges three voters with a database of 500 MB. Node 3 lacks entry 10, and has this many megabytes.
    fn verdict(free: u64, temporary: u64, overdue: u64) -> String {
        let member = |id: u64| {
            let contact = Contact::Reached {
                api_url: String::new(),
                version: String::new(),
                is_leader: id == 1,
                elapsed: Duration::ZERO,
            };
            let node = Node {
                id: id.to_string(),
                address: String::new(),
                is_voter: true,
                contact,
                warning: String::new(),
            };
            let report = json!({ "temporary_bytes": temporary * 1_000_000, "lagging_voters": { "3": overdue } });
            let state = MemberStatus {
                is_operational: true,
                applied_index: if id == 3 { 9 } else { 10 },
                database_bytes: 500_000_000,
                free_bytes: (id == 3).then_some(free * 1_000_000),
                ..MemberStatus::read(&json!({ "catch_up": report }))
            };
            Member { node, error_codes: None, state: Ok(state) }
        };
        format!(
            "{:?}",
            Verdict::of(&Cluster { members: (1..=3).map(member).collect() }, Vec::new())
        )
    }

    #[test]
    fn a_transfer_is_described_in_each_of_its_phases() {
        let progress = |to: Option<&str>, round: u64, installing: bool, page_size: Option<u64>| {
            let transfer = json!({
                "to": to, "round": round, "installing": installing,
                "page_count": 10_000, "pages_sent": 2000, "pages_compared": 500,
            });
            let document = json!({ "store": { "transfers": [transfer] } });
            MemberStatus::read(&document).transfer_progress(page_size)
        };
        for (text, expected) in [
            (progress(None, 1, false, Some(4096)), "the database: 10 MB of 41 MB (25 %)"),
            (progress(None, 1, false, None), "the database: 25 %"),
            (progress(None, 2, false, None), "changed meanwhile (round 2)"),
            (progress(None, 2, true, None), "is installing it"),
        ] {
            assert!(text.as_ref().is_some_and(|text| text.ends_with(expected)), "{text:?}");
        }
        assert_eq!(progress(Some("db2:4002"), 1, false, None), None, "the member is the sender");
    }

    #[test]
    fn a_voter_that_cannot_catch_up_is_a_problem_before_and_after() {
        for (verdict, expected) in [
            (verdict(600, 0, 9), ["All is well", "1 more may fail"]),
            (verdict(100, 500, 0), ["All is well", "1 more may fail"]),
            (verdict(300, 0, 0), ["node 3 could not catch up", "more than 200 MB"]),
            (verdict(300, 0, 10), ["node 3 cannot catch up", "Critical"]),
            (verdict(600, 0, 10), ["1 entry behind", "cannot tolerate another failure"]),
        ] {
            assert!(expected.iter().all(|text| verdict.contains(text)), "{verdict}");
        }
    }
}
