//! Reports SQL that uses local time while the cluster's time zone is not that of its voters.

use crate::{Check, Cluster, Member, Problem, Severity, details::LocalTime};

/// The text of the problem, before the list of voters.
pub const SUBJECT: &str =
    "SQL uses 'localtime' or 'utc', but the cluster's time zone is not that of these voters";

/// The problem, if any member uses the zone and any voter has another. `rqctl status` then fails.
pub fn problem(cluster: &Cluster) -> Option<Problem> {
    if !cluster.members.iter().filter_map(local_time).any(|it| it.is_used) {
        return None;
    }

    let voters = cluster.members.iter().filter(|member| member.node.is_voter);
    let differing =
        voters.filter(|member| local_time(member).is_some_and(|it| !it.matches_machine));
    let ids: Vec<_> = differing.map(|member| member.node.id.as_str()).collect();
    if ids.is_empty() {
        return None;
    }

    let what = format!("{SUBJECT}: {}", ids.join(", "));
    let advice = "start all voters with the same TZ, as with rqctl node roll --accept settings. The cluster \
                  adopts that zone once they are all reachable: rqctl manual sql";
    Some(Problem::new(what, advice).rated(Check::Settings, Severity::Warning))
}

/// The problem of a member whose machine lacks the zone that `TZ` names.
pub(crate) fn unknown_zone(member: &Member) -> Option<Problem> {
    let name = member.details()?.setup.as_ref()?.unknown_zone.as_ref()?;
    let what = format!("TZ={name} is no time zone on the machine of node {}", member.node.id);
    let advice = "correct the name, install the package tzdata, or unset TZ, and restart the node";
    Some(Problem::new(what, advice).rated(Check::Settings, Severity::Warning))
}

fn local_time(member: &Member) -> Option<&LocalTime> {
    member.details()?.local_time.as_ref()
}
