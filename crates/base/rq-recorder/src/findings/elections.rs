//! Explains each change of leader. Only the old leader knows why it gave way. It records that
//! cause, and tells the other members if it can.

use std::collections::BTreeMap;

use super::{
    Fact, Line, Rank,
    facts::{FREE_SPACE_ADVICE, announced_stops, disk_advice},
};
use crate::{Cause, Condition, Event, GapReason, Period, Recording, wording};

/// What the old leader has recorded within this time of an election can explain it.
const CAUSE_MS: i64 = 30_000;

/// The same for a planned transfer. One that has failed must not excuse a later election.
const PLANNED_CAUSE_MS: i64 = 10_000;

/// An election, as all members together have seen it.
struct Election<'a> {
    term: u64,
    leader: &'a str,
    /// The term and the node ID of the previous leader.
    previous: Option<&'a (u64, String)>,
    /// When the first member learned of the new leader.
    time_ms: i64,
}

/// One fact for each term that had a leader.
pub(super) fn of(recordings: &[&Recording]) -> Vec<Fact> {
    let mut elections = BTreeMap::new();
    for timed in recordings.iter().flat_map(|recording| &recording.events) {
        if let Event::Leader { term, leader, previous } = &timed.event {
            let new = Election { term: *term, leader, previous: None, time_ms: timed.time_ms };
            let election = elections.entry((*term, leader)).or_insert(new);
            // A member that was cut off has missed the leaders in between.
            election.previous = election.previous.max(previous.as_ref());
            election.time_ms = election.time_ms.min(timed.time_ms);
        }
    }

    elections.retain(|_, election| election.is_recent(recordings));
    elections.values().map(|it| it.explain(recordings)).collect()
}

impl Election<'_> {
    /// Whether the election has happened when it was recorded. A member that starts, or whose link
    /// returns, learns of one that may be long past. The winner's records decide, if it has any.
    fn is_recent(&self, recordings: &[&Recording]) -> bool {
        let winner = recordings.iter().find(|recording| {
            recording.node == self.leader
                && !recording.gaps.iter().any(|gap| gap.period.contains(self.time_ms))
        });
        match winner {
            Some(winner) => self.seen_by(winner).is_some(),
            None => self.previous.is_some(),
        }
    }

    /// When a member learned of this election.
    fn seen_by(&self, member: &Recording) -> Option<i64> {
        let is_this =
            |event: &Event| matches!(event, Event::Leader { term, .. } if *term == self.term);
        member.events.iter().find(|timed| is_this(&timed.event)).map(|timed| timed.time_ms)
    }

    fn explain(&self, recordings: &[&Recording]) -> Fact {
        let Self { term, leader, time_ms, .. } = *self;
        let line = |text| Line::at(time_ms, text);
        let Some((old_term, old)) = self.previous else {
            return Fact::startup(line(format!("{leader} became the leader (term {term})")));
        };
        let change = if old == leader {
            format!("{leader} was elected again (term {term})")
        } else {
            format!("leadership moved from {old} to {leader} (term {term})")
        };

        let own_records = recordings.iter().find(|recording| recording.node == *old);
        let mut witnesses = own_records.into_iter().chain(recordings);
        if let Some(cause) = witnesses.find_map(|it| self.recorded_cause(it, *old_term)) {
            let line = line(format!("{change}, because {}", wording::cause(old, cause)));
            if cause.is_planned() {
                return Fact::plain(line);
            }
            return Fact::trouble(line, Rank::ExplainedElection, advice(old, cause));
        }

        let around = Period::between(time_ms, time_ms).widened(CAUSE_MS);
        let after_shutdown = || Fact::plain(line(format!("{change}, after {old} shut down")));
        let Some(recording) = own_records else {
            if announced_stops(recordings, old).any(|stop| around.contains(stop.since_ms)) {
                return after_shutdown();
            }
            let text = format!("{change}; cause unknown, because the records of {old} are missing");
            let advice =
                format!("if {old} is down, start it, or add its data directory with --dir");
            return Fact::trouble(line(text), Rank::UnexplainedElection, advice);
        };

        let has_gap = |reason| {
            recording.gaps.iter().any(|gap| gap.reason == reason && gap.period.overlaps(around))
        };
        let (text, rank) = match preceding_trouble(recording, around) {
            Some(trouble) => (format!("{change}, after {trouble}"), Rank::ExplainedElection),
            None if has_gap(GapReason::Stopped) => return after_shutdown(),
            // The rolling upgrade to the first release with a recorder looks like these two cases.
            None if has_gap(GapReason::Unrecorded) => {
                return Fact::plain(line(format!("{change}, while {old} left no records")));
            }
            None if has_gap(GapReason::BeforeRecords) && self.is_first_for(recording) => {
                return Fact::plain(line(format!("{change}, before the records of {old} begin")));
            }
            None => (format!("{change}; cause unknown"), Rank::UnexplainedElection),
        };
        Fact::trouble(line(text), rank, format!("check the host and the network of {old}"))
    }

    /// Whether the records of a member show no earlier term than that of this election.
    fn is_first_for(&self, member: &Recording) -> bool {
        let is_earlier =
            |event: &Event| matches!(event, Event::Leader { term, .. } if *term < self.term);
        !member.events.iter().any(|timed| is_earlier(&timed.event))
    }

    /// The reason for which the old leader last tried to give way, as far as a member knows.
    fn recorded_cause(&self, member: &Recording, old_term: u64) -> Option<Cause> {
        // The member's own clock tells whether the attempt was recent, if that node saw the outcome.
        let seen_ms = self.seen_by(member).unwrap_or(self.time_ms);
        let is_recent = |time_ms: i64, cause: Cause| {
            let limit_ms = if cause.is_planned() { PLANNED_CAUSE_MS } else { CAUSE_MS };
            [self.time_ms, seen_ms].iter().any(|it| it.abs_diff(time_ms) <= limit_ms.unsigned_abs())
        };
        member.events.iter().rev().find_map(|timed| match timed.event {
            Event::Succession { term, cause }
                if term == old_term && !cause.is_symptom() && is_recent(timed.time_ms, cause) =>
            {
                Some(cause)
            }
            _ => None,
        })
    }
}

/// What had happened to the old leader around an election that it did not bring about.
fn preceding_trouble(old_leader: &Recording, around: Period) -> Option<String> {
    let node = &old_leader.node;
    let has_ended = old_leader.gaps.iter().any(|gap| {
        matches!(gap.reason, GapReason::AbruptEnd | GapReason::HostRestart | GapReason::NoStop)
            && gap.period.overlaps(around)
    });
    if has_ended {
        return Some(format!("{node} ended abruptly"));
    }

    let pause = old_leader.events.iter().find(|timed| match timed.event {
        Event::Pause { duration_ms } => {
            Period::between(timed.time_ms.saturating_sub(duration_ms), timed.time_ms)
                .overlaps(around)
        }
        _ => false,
    });
    if let Some(pause) = pause {
        return wording::event(node, pause);
    }

    let mut stalls = old_leader.spans.iter().filter(|it| it.condition == Condition::DiskStalled);
    stalls
        .any(|span| span.period.overlaps(around))
        .then(|| wording::cause(node, Cause::DiskStalled))
}

fn advice(old_leader: &str, cause: Cause) -> String {
    match cause {
        Cause::DiskStalled => disk_advice(old_leader),
        Cause::LowOnSpace | Cause::LowOnHostingSpace => FREE_SPACE_ADVICE.to_owned(),
        Cause::CutOff => format!("check the network of {old_leader}: rqctl runbook split-network"),
        _ => format!("run rqctl status, and read the log of {old_leader}"),
    }
}
