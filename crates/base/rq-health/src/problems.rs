//! Diagnoses a cluster's problems, and suggests what to do about each.

use std::collections::{BTreeMap, BTreeSet};

use rq_api::{disk::DiskUser, status::friendly_bytes};

use crate::{
    Check, Impairment, ImpairmentKind, Problem, Severity,
    applications::{self, ApplicationState},
    blockers, catch_up, certificates,
    cluster::{Cluster, Member, Votes},
    details::Claim,
    drains,
    history::{History, LogPosition},
    jobs, latency, links, local_time, mounts, releases, remedies, settings, unreachable,
};

/// How many entries a member may lag before that is reported. Some lag is normal under load.
pub const LAG_ALLOWED: u64 = 1000;

/// Lists the problems, most severe first.
pub fn problems(cluster: &Cluster) -> Vec<Problem> {
    let mut problems = Vec::new();
    if cluster.leader().is_none() {
        problems.push(without_leader(cluster).rated(Check::Health, Severity::Critical));
    }
    problems.extend(blockers::problem(cluster));
    problems.extend(links::problems(cluster));
    // A cache may be newer than the archive.
    let (urgent, minor): (Vec<_>, Vec<_>) = applications::problems(cluster)
        .into_iter()
        .partition(|it| it.severity == Severity::Critical);
    problems.extend(urgent);
    problems.extend(ownership(cluster));
    // The archive is usually newer than any backup, so its advice comes first.
    problems.extend(foreign_archive(cluster).or_else(|| foreign_backup(cluster)));
    for member in &cluster.members {
        let earlier_problems = problems.len();
        problems.extend(drains::problem(cluster, member));
        problems.extend(unreachable::problem(cluster, member));
        problems.extend(impairments(cluster, member));
        problems.extend(catch_up::problem(cluster, member));
        if problems.len() == earlier_problems {
            problems.extend(unready_voter(cluster, member));
        }
    }
    problems.extend(latency::warnings(cluster).into_iter().map(|it| {
        let is_rtt = it.kind == rq_api::latency::Warning::RTT;
        let check = if is_rtt { Check::Latency } else { Check::Clocks };
        Problem::new(&it.problem, &it.advice).rated(check, Severity::Warning)
    }));
    problems.extend(releases::problems(cluster));
    problems.extend(warnings(cluster));
    problems.extend(minor);
    problems.extend(mounts::problems(cluster));
    problems.extend(crate::users::problems(cluster));
    problems.extend(unlisted_functions(cluster));
    let idle = cluster.without_backups().join(", ");
    if !idle.is_empty() {
        let what = format!("automatic backups stop while one of these nodes is the leader: {idle}");
        problems.push(
            Problem::new(what, "start them with -auto-backup too")
                .rated(Check::Backups, Severity::Warning),
        );
    }
    problems.extend(without_archive(cluster).map(|it| it.rated(Check::Backups, Severity::Warning)));
    problems.extend(settings::differences(cluster));
    problems.extend(cluster.members.iter().filter_map(local_time::unknown_zone));
    problems.extend(local_time::problem(cluster));
    problems.extend(cluster.members.iter().flat_map(ambiguous_retention));
    problems.extend(certificates::problems(cluster));
    if cluster.votes(None).voters == 2 {
        problems.push(
            Problem::new("a two-voter cluster cannot tolerate a failure", "add a third node")
                .rated(Check::Voters, Severity::Warning),
        );
    }
    problems
}

/// Reports a voter that is not ready, although the leader is ready and no link to it is known to be
/// broken.
fn unready_voter(cluster: &Cluster, member: &Member) -> Option<Problem> {
    let leader = cluster.leader()?.state.as_ref().ok()?;
    let state = member.state.as_ref().ok()?;
    if state.is_operational
        || !member.node.is_voter
        || !leader.is_operational
        || cluster.is_cut_off(member)
    {
        return None;
    }
    Some(Problem::new(
        format!("node {} is not ready", member.node.id),
        "check again in a few seconds; /readyz on that node gives the reason",
    ))
}

/// Reports a schema that calls functions of extensions which may give each node another result.
fn unlisted_functions(cluster: &Cluster) -> Option<Problem> {
    let states = cluster.members.iter().flat_map(|member| &member.state);
    let extensions = states.filter_map(|state| state.details.extensions.as_ref());
    let calls: BTreeSet<_> = extensions
        .flat_map(|extensions| &extensions.unlisted_calls)
        .map(|call| format!("{}() in {}", call.function, call.object))
        .collect();
    if calls.is_empty() {
        return None;
    }

    let what = format!(
        "the schema calls functions that may give each node another value: {}",
        Vec::from_iter(calls).join(", ")
    );
    let advice = "if a function uses no clock, file or network, add it to RQ_DETERMINISTIC_FUNCTIONS in the \
                  environment of every node; otherwise remove it from the schema";
    Some(Problem::new(what, advice).rated(Check::Schema, Severity::Warning))
}

/// Reports the settings of a member that remove nothing, because their retention is ambiguous.
fn ambiguous_retention(member: &Member) -> impl Iterator<Item = Problem> {
    let setup = member.details().and_then(|details| details.setup.as_ref());
    setup.into_iter().flat_map(|setup| &setup.retention_problems).map(|message| {
        let what = format!("node {}: {message}", member.node.id);
        Problem::new(what, "correct the value, and restart the node")
            .rated(Check::Backups, Severity::Warning)
    })
}

/// Reports voters that are not configured with the archive that others write.
fn without_archive(cluster: &Cluster) -> Option<Problem> {
    let voters = cluster.members.iter().filter(|member| member.node.is_voter);
    let urls = voters.filter_map(|it| {
        Some((&it.node.id, it.state.as_ref().ok()?.archive.as_ref().map(|it| &it.url)))
    });
    let url = urls.clone().find_map(|(_, url)| url)?;
    let idle: Vec<_> =
        urls.filter(|(_, own)| *own != Some(url)).map(|(id, _)| id.as_str()).collect();
    let what = format!(
        "archiving to {url} stops while one of these nodes is the leader: {}",
        idle.join(", ")
    );
    (!idle.is_empty()).then(|| Problem::new(what, "start all voters with the same -archive"))
}

/// Explains why there is no leader.
fn without_leader(cluster: &Cluster) -> Problem {
    let votes = cluster.votes(None);
    let Votes { voters, reachable } = votes;
    if voters == 0 {
        return Problem::new(
            "this node has not joined a cluster yet",
            "start the other nodes that -join or -bootstrap-expect requires, with the same TLS flags and cluster secret. If \
             this node lost its disk, point --host at the other nodes",
        );
    }
    let too_far =
        latency::warnings(cluster).iter().any(|it| it.kind == rq_api::latency::Warning::RTT);
    if too_far && votes.spare().is_some() {
        return Problem::new(
            "no leader, so no writes: the voters are too far apart for the Raft timeouts",
            "raise -raft-heartbeat-timeout and -raft-election-timeout as shown below",
        );
    }
    if votes.spare().is_some() {
        return Problem::new(
            "no leader, so no writes",
            "an election takes a second or two: check again. If there is still no leader, correct the other problems, and \
             check that each voter reaches all others: rqctl runbook split-network",
        );
    }
    if let Some(problem) = unreachable::second_cluster(cluster).or_else(|| lost_disks(cluster)) {
        return problem;
    }
    let needed = votes.needed();
    Problem::new(
        format!(
            "no leader, so no writes: {reachable} of {voters} voters reachable, and the quorum is {needed}"
        ),
        "bring the unreachable nodes back. If they are running, this is a network partition, and they may have a leader: \
         rqctl runbook split-network. Only if they are lost permanently: rqctl runbook lost-quorum",
    )
}

/// Explains that there is no quorum because voters restarted with empty disks, and names the nodes that have the data.
fn lost_disks(cluster: &Cluster) -> Option<Problem> {
    let states =
        || cluster.members.iter().filter_map(|it| Some((&it.node, it.state.as_ref().ok()?)));
    let blank = states().filter(|(node, state)| node.is_voter && state.is_blank);
    let blank: Vec<_> = blank.map(|(node, _)| node.id.as_str()).collect();
    let mut holders: Vec<_> = states().filter(|(_, state)| state.applied_index > 0).collect();
    if blank.is_empty() || holders.is_empty() {
        return None;
    }
    holders.sort_by_key(|(_, state)| std::cmp::Reverse(state.applied_index));
    let holders: Vec<_> = holders
        .iter()
        .map(|(node, state)| format!("node {} (applied index {})", node.id, state.applied_index))
        .collect();
    let nodes = if blank.len() == 1 { "node" } else { "nodes" };
    let what = format!(
        "no leader, so no writes: {nodes} {} restarted with an empty disk and cannot vote. The data is on {}",
        blank.join(", "),
        holders.join(", ")
    );
    let votes = cluster.votes(None);
    let first = if votes.voters - blank.len() >= votes.needed() {
        "start the unreachable voters with their data directories"
    } else {
        "waiting does not help. If the old disks still exist, start the nodes with them"
    };
    let advice = format!(
        "{first}. Otherwise keep the remaining data directories and follow: rqctl runbook lost-quorum"
    );
    Some(Problem::new(what, advice))
}

/// The problems that a reachable member reports.
fn impairments(cluster: &Cluster, member: &Member) -> Vec<Problem> {
    let Ok(state) = &member.state else { return Vec::new() };
    let id = &member.node.id;
    let describe = |impairment: &Impairment| {
        let is_replaying =
            impairment.kind == ImpairmentKind::SlowEntry && cluster.lag(member) > Some(0);
        if is_replaying {
            let what = format!("node {id} is applying a long write that the leader has finished");
            return Problem::new(what, "wait: only the reads on that node are behind meanwhile");
        }
        let stops_writes = impairment.refuses_writes() || impairment.blocks_writes;
        let is_critical = stops_writes || impairment.kind == ImpairmentKind::Damaged;
        let severity = if is_critical { Severity::Critical } else { Severity::Warning };
        let is_about_backups = matches!(
            impairment.kind,
            ImpairmentKind::StoreFailing | ImpairmentKind::ArchiveDamaged
        );
        let check = if is_about_backups { Check::Backups } else { Check::Health };
        let what = format!("node {id}: {}", impairment.cause());
        Problem::new(what, remedies::for_impairment(impairment)).rated(check, severity)
    };
    let is_reported_elsewhere = |impairment: &Impairment| {
        let notice = state.details.ownership_notice();
        archive_owner(impairment).is_some()
            || notice.is_some_and(|notice| impairment.message.contains(&notice.problem))
            || (impairment.kind == ImpairmentKind::AwaitsCluster && cluster.leader().is_none())
    };
    let mut problems: Vec<_> = state
        .impairments
        .iter()
        .filter(|report| !is_reported_elsewhere(report))
        .map(describe)
        .collect();
    problems.extend(jobs::recent_gap(id, &state.details));
    for DiskUser { name, bytes, remedy, .. } in &state.disk.users {
        let what = format!("node {id} uses {} of its disk for {name}", friendly_bytes(*bytes));
        problems.push(Problem::new(what, remedy).rated(Check::Disk, Severity::Warning));
    }
    if state.disk.apply.obstacle().is_some() || cluster.is_cut_off(member) {
        // The cause is reported, and waiting does not help.
        return problems;
    }
    if let Some(transfer) = catch_up::transfer(cluster, member) {
        problems.push(transfer);
    } else if let Some(lag) =
        cluster.lag(member).filter(|lag| *lag > LAG_ALLOWED && !cluster.is_lagging(member))
    {
        let what = format!("node {id} is {lag} entries behind");
        problems.push(Problem::new(what, "check again: the replication lag should shrink"));
    } else if cluster.lag(member) > Some(0) && state.applied_index == 0 && !state.is_operational {
        let advice = "wait: the database is being transferred, or will be after a load finishes";
        problems.push(Problem::new(format!("node {id} does not have the database yet"), advice));
    }
    problems
}

/// The owner of a foreign archive, if a store's error names one.
fn archive_owner(impairment: &Impairment) -> Option<&str> {
    if impairment.kind != ImpairmentKind::StoreFailing {
        return None;
    }
    let (_, rest) = impairment.message.split_once("it is the archive of cluster ")?;
    rest.split([':', '.']).next()
}

/// Reports that the leader may not take its archive over, or could lose it. [`blockers`] reports a rebuild.
fn ownership(cluster: &Cluster) -> Option<Problem> {
    let details = cluster.leader_details().filter(|it| it.awaits_restore != Some(true))?;
    let notice = details.ownership_notice()?;
    let refuses_writes = details.archive.as_ref()?.claim == Some(Claim::Refused);
    let severity = if refuses_writes { Severity::Critical } else { Severity::Warning };
    Some(Problem::new(&notice.problem, &notice.remedy).rated(Check::Backups, severity))
}

/// Reports that the leader's archive belongs to another cluster, and how the two compare.
fn foreign_archive(cluster: &Cluster) -> Option<Problem> {
    let leader = cluster.leader()?.state.as_ref().ok()?;
    let stored = leader.details.foreign_archive().cloned().or_else(|| {
        let cluster = leader.impairments.iter().find_map(archive_owner)?.to_owned();
        Some(LogPosition { cluster, index: u64::MAX, term: 0 })
    })?;
    let comparison = History::of(cluster)?.compare(&stored, "this cluster", "the archive");
    let what = format!(
        "archiving is failing: it is the archive of cluster {}; {}",
        stored.cluster, comparison.text
    );
    let mut advice = comparison.relation.archive_advice(&leader.archive.as_ref()?.url);
    if applications::list(cluster).iter().any(|it| it.state == ApplicationState::Waiting) {
        advice.insert_str(
            0,
            "follow the advice for the waiting application first, and check again. Otherwise, ",
        );
    }
    Some(Problem::new(what, advice).rated(Check::Backups, Severity::Critical))
}

/// Reports that the last automatic backup of another cluster has writes that this cluster lacks.
fn foreign_backup(cluster: &Cluster) -> Option<Problem> {
    let backup = cluster.leader_details()?.auto_backups.as_ref()?.foreign.as_ref()?;
    let stored = LogPosition { cluster: backup.cluster.clone(), index: backup.index, term: 0 };
    let comparison = History::of(cluster)?.compare(&stored, "this cluster", "the backup");
    let advice = comparison.relation.backup_advice(&backup.url)?;
    let what = format!(
        "another cluster left an automatic backup: {}. If that cluster still runs, give each cluster \
         its own -auto-backup path. Move that backup away once the data is complete",
        comparison.text
    );
    Some(Problem::new(what, advice).rated(Check::Backups, Severity::Warning))
}

/// The nodes' warnings. Identical ones are grouped, because nodes are usually configured alike.
fn warnings(cluster: &Cluster) -> Vec<Problem> {
    let mut warned = BTreeMap::<_, Vec<_>>::new();
    for member in &cluster.members {
        for warning in member.state.iter().flat_map(|state| &state.warnings) {
            warned
                .entry((&warning.text, warning.check()))
                .or_default()
                .push(member.node.id.as_str());
        }
    }
    let warned = warned.into_iter().map(|((warning, check), nodes)| {
        let what = format!("{warning} (on {})", nodes.join(", "));
        Problem::new(what, "see these flags in man rqd").rated(check, Severity::Warning)
    });
    warned.collect()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rq_api::nodes::{Contact, Node};

    use super::*;
    use crate::MemberStatus;

    /// The code that a node sends with each part of an error.
    const CODES: [(&str, &str); 10] = [
        ("refused", "connection_refused"),
        ("answers as a node of cluster", "other_cluster"),
        ("which was recovered from", "successor"),
        ("from which this cluster", "predecessor"),
        ("at its last contact", "earlier_refusal"),
        ("lost entries", "outdated_data"),
        ("cluster secret", "secret"),
        ("certificate", "tls"),
        ("cannot resolve", "dns"),
        ("answers as node", "other_node"),
    ];

    /// Builds nodes 1 to 3, each with its contact error. Node 1 is the leader if `leads` is set.
    fn cluster(leads: bool, errors: [&str; 3]) -> Cluster {
        let member = |(index, error): (usize, &str)| {
            let contact = match error {
                "" => Contact::Reached {
                    api_url: String::new(),
                    version: String::new(),
                    is_leader: leads && index == 0,
                    elapsed: Duration::ZERO,
                },
                error => Contact::Failed { error: error.to_owned() },
            };
            let codes = CODES.iter().filter(|(phrase, _)| error.contains(phrase));
            let (id, address) = ((index + 1).to_string(), format!("db{}:4002", index + 1));
            let node = Node { id, address, is_voter: true, contact, warning: String::new() };
            Member {
                node,
                error_codes: Some(codes.map(|(_, code)| (*code).to_owned()).collect()),
                state: Ok(MemberStatus { is_operational: true, ..MemberStatus::default() }),
            }
        };
        Cluster { members: errors.into_iter().enumerate().map(member).collect() }
    }

    #[test]
    fn voters_with_empty_disks_lead_to_the_lost_quorum_runbook() {
        for (errors, blank, what, advice) in [
            (["", "", ""], [1, 2].as_slice(), "nodes 2, 3 restarted", "waiting does not help"),
            (["", "", "refused"], &[1], "node 2 restarted", "start the unreachable voters"),
        ] {
            let mut cluster = cluster(false, errors);
            cluster.members[0].state.as_mut().unwrap().applied_index = 7;
            for index in blank {
                cluster.members[*index].state.as_mut().unwrap().is_blank = true;
            }
            let first = &problems(&cluster)[0];
            assert!(first.what.contains(what), "{first:?}");
            assert!(first.what.ends_with("The data is on node 1 (applied index 7)"), "{first:?}");
            assert!(
                first.advice.starts_with(advice) && first.advice.ends_with("lost-quorum"),
                "{first:?}"
            );
        }
    }

    #[test]
    fn the_advice_follows_the_codes_instead_of_the_text() {
        let mut cluster = cluster(true, ["", "", "certificate-db:4002: Connection refused"]);
        cluster.members[2].error_codes = Some(vec!["connection_refused".to_owned()]);
        assert!(problems(&cluster)[0].advice.starts_with("restart it"));
    }

    #[test]
    fn each_kind_of_outage_has_its_own_advice() {
        let (gone, elsewhere) = ("refused", "db2:4002 answers as a node of cluster 9");
        let successor = &*format!("{elsewhere}, which was recovered from this cluster");
        let predecessor = &*format!("{elsewhere}, from which this cluster was recovered");
        let rolled_back = "refused; at its last contact with the leader: it has lost entries";
        for (leads, errors, what, advice) in [
            (true, ["", "", rolled_back], "lost entries", "a restart does not help"),
            (true, ["", "", "the cluster secrets differ"], "node 3", "same -cluster-secret-file"),
            (true, ["", "", "the peer's certificate is invalid"], "node 3", "runbook certificates"),
            (true, ["", "", "cannot resolve the host name"], "node 3", "DNS record"),
            (true, ["", "", "db3:4002 answers as node 7"], "node 3", "node remove 3"),
            (true, ["", "", "timed out"], "node 3", "runbook split-network"),
            (false, ["", "timed out", "timed out"], "no leader", "network partition"),
            (
                false,
                ["", elsewhere, gone],
                "not known to have the data",
                "keep the data directories",
            ),
            (true, ["", elsewhere, ""], "node 2", "Keep all data directories"),
            (true, ["", successor, ""], "node 2", "Keep all data directories"),
            (true, ["", "", gone], "node 3 is unreachable", "rqctl node remove 3"),
            (false, ["", "", gone], "no leader", "check again"),
            (false, ["", gone, gone], "1 of 3 voters reachable", "rqctl runbook lost-quorum"),
            (false, ["", successor, gone], "recovered without", "-join db2:4002"),
            (true, ["", predecessor, ""], "answers as a node of cluster", "-join db1:4002"),
        ] {
            let problems = problems(&cluster(leads, errors));
            let first = &problems[0];
            assert!(first.what.contains(what), "{errors:?}: {problems:?}");
            assert!(first.advice.contains(advice), "{errors:?}: {problems:?}");
        }
        let mut whole = cluster(true, ["", "", ""]);
        assert_eq!(problems(&whole), []);
        let mut joining = whole.clone();
        joining.members[0].state.as_mut().unwrap().applied_index = 5;
        joining.members[2].state.as_mut().unwrap().is_operational = false;
        assert_eq!(problems(&joining)[0].what, "node 3 does not have the database yet");
        let transfer = serde_json::json!({ "round": 1, "page_count": 4, "pages_sent": 1 });
        joining.members[0].state.as_mut().unwrap().applied_index = 5000;
        joining.members[1].state.as_mut().unwrap().applied_index = 5000;
        joining.members[2].state.as_mut().unwrap().details = crate::details::Details::read(
            &serde_json::json!({ "store": { "transfers": [transfer] } }),
        )
        .0;
        let reported: Vec<_> = problems(&joining).into_iter().map(|problem| problem.what).collect();
        assert_eq!(reported, ["node 3 is receiving the database: 25 %"]);
        whole.members[1].state = Err("no response within 3 s".to_owned());
        let problems = problems(&whole);
        assert!(
            problems[0].what.contains("node 2 is reachable within the cluster"),
            "{problems:?}"
        );
        assert!(problems[0].what.ends_with("unavailable: no response within 3 s"), "{problems:?}");
    }
}
