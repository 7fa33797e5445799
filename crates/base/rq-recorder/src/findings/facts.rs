//! The rules that say which conditions, events and gaps are trouble.

use std::collections::{HashMap, HashSet};

use rq_health::ImpairmentKind;

use super::{Fact, Line, Rank};
use crate::{
    Blocker, Condition, Event, FailedLogins, Failures, Gap, GapReason, Names, Period, Recording,
    Span, TimedEvent, Wait, wording,
};

/// Writes that have waited for longer than this make an incident, and so does such a pause of a process.
const LONG_WAIT_MS: i64 = 5000;
/// A shorter time without a leader is an ordinary part of a start or an election.
const LEADERLESS_MS: i64 = 5000;
/// A longer time without a leader makes an incident.
const OUTAGE_MS: i64 = 15_000;
/// How long the links to a member may be broken before its shutdown and after its start.
const RESTART_MARGIN_MS: i64 = 60_000;
/// A condition that a node notices within this time of a start may result from that start.
const START_MARGIN_MS: i64 = 10_000;
/// Fewer failed logins in a row are taken for typing errors.
const FAILED_LOGINS_MIN: u64 = 10;
/// In these gaps, a member may have been restarted for its upgrade to a release with a recorder.
const UPGRADE_GAPS: &[GapReason] = &[GapReason::BeforeRecords, GapReason::Unrecorded];
pub(super) const FREE_SPACE_ADVICE: &str = "free disk space: rqctl runbook full-disk";

/// The facts of all members, apart from their elections.
pub(super) fn of(recordings: &[&Recording]) -> Vec<Fact> {
    let mut facts = Vec::new();
    for recording in recordings {
        let node = &recording.node;
        facts.extend(recording.gaps.iter().filter_map(|gap| of_gap(node, gap)));
        facts
            .extend(recording.spans.iter().filter_map(|span| of_span(recording, span, recordings)));
        facts.extend(recording.failures.iter().map(|failures| of_failures(node, failures)));
        facts.extend(recording.failed_logins.iter().filter_map(|it| of_failed_logins(node, it)));
    }

    // Every member records the same changes of the schema and of the membership.
    let mut events: Vec<_> =
        recordings.iter().flat_map(|it| it.events.iter().map(move |event| (*it, event))).collect();
    events.sort_by_key(|(_, timed)| (timed.time_ms, timed.names.object.is_none()));
    let mut schema_witnesses = HashMap::new();
    let mut schema_changes = HashSet::new();
    let mut last_membership = None;
    for (recording, timed) in events {
        let node = &recording.node;
        let is_repeated = match &timed.event {
            Event::SchemaChange { index, proposed_ms, action, object_type } => {
                let entry = (index, proposed_ms);
                *schema_witnesses.entry(entry).or_insert(node) != node
                    || !schema_changes.insert((entry, action, object_type, &timed.names.object))
            }
            Event::Members(membership) => last_membership.replace(membership) == Some(membership),
            _ => false,
        };
        if !is_repeated {
            let is_schema_change = matches!(timed.event, Event::SchemaChange { .. });
            facts.extend(of_event(recording, timed).map(|fact| Fact { is_schema_change, ..fact }));
        }
    }
    facts
}

/// The process ended at some time between the last record and the next start.
fn of_gap(node: &str, gap: &Gap) -> Option<Fact> {
    let (text, period) = match gap.reason {
        GapReason::AbruptEnd => (format!("{node} ended abruptly"), gap.period),
        GapReason::HostRestart => {
            (format!("{node} ended abruptly, and its host restarted"), gap.period)
        }
        GapReason::NoStop => {
            (format!("{node} ended abruptly, unless it is still running"), gap.period)
        }
        GapReason::BeforeRecords
        | GapReason::Stopped
        | GapReason::Unrecorded
        | GapReason::AfterCopy
        | GapReason::Lost => {
            return None;
        }
    };
    let details =
        vec![format!("it had run for {} at its last record", wording::duration(gap.uptime_ms))];
    let advice = format!("read the last lines of the log of {node}, and its kernel's log");
    Some(Fact::trouble(Line { details, ..Line::during(period, text) }, Rank::AbruptEnd, advice))
}

fn of_span(recording: &Recording, span: &Span, recordings: &[&Recording]) -> Option<Fact> {
    let node = &recording.node;
    let mut line = Line::during(span.period, wording::condition(node, &span.condition));
    if span.is_ongoing {
        line.details.push("this has not ended".to_owned());
    }

    let (rank, advice) = match &span.condition {
        Condition::NoLeader if span.duration_ms <= LEADERLESS_MS => return None,
        // A node that has just started may have to wait for the others.
        Condition::NoLeader if span.duration_ms > OUTAGE_MS && !follows_start(recording, span) => {
            (Rank::FailedRequests, "check whether a majority of the voters was running".to_owned())
        }
        Condition::NoLeader | Condition::ClockSkew { .. } => return Some(Fact::plain(line)),
        Condition::LinkBroken { member } | Condition::MemberStopped { member } => {
            match recordings.iter().find(|it| it.node == *member) {
                Some(records) if lies_in_gap(records, &[GapReason::Stopped], span) => return None,
                Some(records) if lies_in_gap(records, UPGRADE_GAPS, span) => {
                    return Some(Fact::plain(line));
                }
                // A node that has started since the announcement relies on the other members.
                None if announced_stops(recordings, member)
                    .any(|stop| stop.widened(START_MARGIN_MS).contains(span.period.since_ms)) =>
                {
                    return Some(Fact::plain(line));
                }
                _ => {}
            }
            (Rank::BrokenLink, format!("check whether {member} was running, and its network"))
        }
        // The write may be a large one, whose data the disk has to store first.
        Condition::WriteWaitsForDisk if span.duration_ms <= LONG_WAIT_MS => {
            return Some(Fact::plain(line));
        }
        Condition::DiskStalled | Condition::WriteWaitsForDisk => {
            (Rank::Impairment, disk_advice(node))
        }
        Condition::MemberFull { .. } => (Rank::Impairment, FREE_SPACE_ADVICE.to_owned()),
        Condition::JobFailing { .. } | Condition::JobStalled { .. } => (
            Rank::FailedJob,
            format!("read the error in the log of {node}, and check the job's destination"),
        ),
        Condition::Impaired { kind: ImpairmentKind::SlowEntry }
            if is_stalled_during(recording, span.period) =>
        {
            return None;
        }
        Condition::Impaired { kind } => match of_impairment(node, *kind) {
            Some(trouble) => trouble,
            None => return Some(Fact::plain(line)),
        },
    };

    let mut fact = Fact::trouble(line, rank, advice);
    if let Some(trouble) = &mut fact.trouble {
        trouble.is_ongoing = span.is_ongoing;
        if !is_stalled_during(recording, span.period) {
            trouble.statement.clone_from(&span.statement);
        }
    }
    Some(fact)
}

/// The rank and the advice for an impairment; `None` if it is a step of planned work.
fn of_impairment(node: &str, kind: ImpairmentKind) -> Option<(Rank, String)> {
    Some(match kind {
        ImpairmentKind::Upgrading
        | ImpairmentKind::SettingsDiffer
        | ImpairmentKind::AwaitsCluster
        | ImpairmentKind::Removed => return None,
        ImpairmentKind::DiskFull | ImpairmentKind::LogWaits => {
            (Rank::FullDisk, FREE_SPACE_ADVICE.to_owned())
        }
        ImpairmentKind::LogHangs => (Rank::LongWrite, disk_advice(node)),
        ImpairmentKind::SlowEntry => {
            let advice = "if the write was large, see rqctl manual large-tables; otherwise";
            (Rank::LongWrite, format!("{advice} {}", disk_advice(node)))
        }
        ImpairmentKind::Overloaded => (
            Rank::Overload,
            "make the costliest statements cheaper; if they are cheap, shorten the transactions, \
             or send fewer requests"
                .to_owned(),
        ),
        _ => (Rank::Impairment, format!("run rqctl status, and read the log of {node}")),
    })
}

pub(super) fn disk_advice(node: &str) -> String {
    format!("check the disk of {node}, and its kernel's log")
}

/// Whether a node's process was paused for most of a period.
fn is_paused_during(recording: &Recording, period: Period) -> bool {
    let overlaps = recording.events.iter().filter_map(|timed| {
        let Event::Pause { duration_ms } = timed.event else { return None };
        let pause = Period::between(timed.time_ms.saturating_sub(duration_ms), timed.time_ms);
        Some(pause.overlap_ms(period))
    });
    overlaps.fold(0, i64::saturating_add) > period.duration_ms() / 2
}

/// Whether a node or its disk was stalled for most of a period. A statement that was slow then is a victim.
fn is_stalled_during(recording: &Recording, period: Period) -> bool {
    is_paused_during(recording, period)
        || [Condition::DiskStalled, Condition::WriteWaitsForDisk].iter().any(|condition| {
            let stalls = recording.spans.iter().filter(|span| span.condition == *condition);
            let overlaps = stalls.map(|span| span.period.overlap_ms(period));
            overlaps.fold(0, i64::saturating_add) > period.duration_ms() / 2
        })
}

/// The periods for which other members have missed a member that had announced its shutdown.
pub(super) fn announced_stops(
    recordings: &[&Recording],
    member: &str,
) -> impl Iterator<Item = Period> {
    let stopped = Condition::MemberStopped { member: member.to_owned() };
    let spans = recordings.iter().flat_map(|recording| &recording.spans);
    spans.filter(move |span| span.condition == stopped).map(|span| span.period)
}

/// Whether a condition has applied since the start of a process.
fn follows_start(recording: &Recording, span: &Span) -> bool {
    let beginning = Period::between(span.period.since_ms, span.period.since_ms);
    recording.events.iter().any(|timed| {
        matches!(timed.event, Event::Start { .. })
            && beginning.widened(START_MARGIN_MS).contains(timed.time_ms)
    })
}

/// Whether a member has a gap with one of these reasons for all of a span, give or take the time of
/// a restart.
fn lies_in_gap(member: &Recording, reasons: &[GapReason], span: &Span) -> bool {
    // The gap of a member that has not returned ends with the report, but the span continues.
    let until_ms = span.period.until_ms.min(member.period.until_ms);
    let period = Period { until_ms, ..span.period };

    // A member that restarts several times in a row may never be reached in between.
    let mut downtimes: Vec<Period> = Vec::new();
    for gap in member.gaps.iter().filter(|gap| reasons.contains(&gap.reason)) {
        match downtimes.last_mut() {
            Some(last) if last.widened(2 * RESTART_MARGIN_MS).overlaps(gap.period) => {
                *last = last.joined(gap.period);
            }
            _ => downtimes.push(gap.period),
        }
    }

    // A link that breaks after the member has returned has another cause.
    downtimes.iter().any(|downtime| {
        let around = downtime.widened(RESTART_MARGIN_MS);
        around.contains(period.since_ms)
            && around.contains(period.until_ms)
            && period.since_ms <= downtime.until_ms.saturating_add(START_MARGIN_MS)
    })
}

fn of_failures(node: &str, failures: &Failures) -> Fact {
    let Failures { period, requests, failed } = failures;
    let text = format!("{failed} of {} to {node} failed", rq_text::counted(requests, "request"));
    let advice = format!("read the errors in the clients' logs, and the log of {node}");
    Fact::trouble(Line::during(*period, text), Rank::FailedRequests, advice)
}

/// Failed logins make no incident, because anyone who can reach a node can cause them.
fn of_failed_logins(node: &str, logins: &FailedLogins) -> Option<Fact> {
    let FailedLogins { period, count } = *logins;
    let text = format!("{node} refused {count} requests with a wrong user name or password");
    let details = vec![format!("the log of {node} names the users")];
    (count >= FAILED_LOGINS_MIN)
        .then(|| Fact::plain(Line { details, ..Line::during(period, text) }))
}

fn of_event(recording: &Recording, timed: &TimedEvent) -> Option<Fact> {
    let node = &recording.node;
    let text = wording::event(node, timed)?;
    let ending_now = |duration_ms: i64| {
        Period::between(timed.time_ms.saturating_sub(duration_ms), timed.time_ms)
    };
    let read_log = || format!("read the error in the log of {node}");
    Some(match &timed.event {
        Event::Start { .. } => Fact::startup(Line::at(timed.time_ms, text)),
        Event::Stop { is_failure: true } => {
            Fact::trouble(Line::at(timed.time_ms, text), Rank::AbruptEnd, read_log())
        }
        Event::Task { succeeded: false, .. } => {
            Fact::trouble(Line::at(timed.time_ms, text), Rank::FailedRequests, read_log())
        }
        Event::Pause { duration_ms } if *duration_ms > LONG_WAIT_MS => {
            let advice = format!("check whether the host of {node} was suspended, or was swapping");
            Fact::trouble(Line::during(ending_now(*duration_ms), text), Rank::Impairment, advice)
        }
        Event::Pause { duration_ms } => Fact::plain(Line::during(ending_now(*duration_ms), text)),
        Event::SlowStatement { duration_ms } => {
            if is_stalled_during(recording, ending_now(*duration_ms)) {
                return None;
            }
            let line = Line::during(ending_now(*duration_ms), text);
            Fact { minor_ms: Some(*duration_ms), ..Fact::plain(line) }
        }
        // To a node that was paused, the holder of the lock looks idle.
        Event::WritesWaited(wait) if is_paused_during(recording, ending_now(wait.held_ms)) => {
            return None;
        }
        Event::WritesWaited(wait) => {
            of_wait(recording, ending_now(wait.held_ms), *wait, timed.names.clone())
        }
        _ => Fact::plain(Line::at(timed.time_ms, text)),
    })
}

fn of_wait(recording: &Recording, period: Period, mut wait: Wait, mut names: Names) -> Fact {
    // A transaction whose commit waits for the disk holds the write lock meanwhile.
    let is_mostly_idle = wait.idle_ms > wait.held_ms / 2;
    if wait.blocker != Blocker::Hold && !is_mostly_idle && is_stalled_during(recording, period) {
        wait.blocker = Blocker::Disk;
        names = Names::default();
    }

    let details = wording::wait_details(&wait, &names);
    let line = Line { details, ..Line::during(period, wording::wait(&wait, &names)) };
    if wait.waited_ms <= LONG_WAIT_MS {
        return Fact { minor_ms: Some(wait.waited_ms), ..Fact::plain(line) };
    }
    let advice = match wait.blocker {
        Blocker::Disk => disk_advice(&recording.node),
        _ => "split that work into short writes: rqctl manual large-tables".to_owned(),
    };
    Fact::trouble(line, Rank::BlockedWrites, advice)
}
