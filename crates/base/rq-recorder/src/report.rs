//! The merged records of all members: the response of `GET /recorder?members`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{
    Charts, Event, Incident, Line, Period, Recording, StatementCost, Usage, findings, wording,
};

/// The number of statements in a report.
const STATEMENTS_MAX: usize = 20;

/// What happened in a cluster during a period.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Report {
    /// The period.
    pub period: Period,
    /// The incidents, oldest first.
    pub incidents: Vec<Incident>,
    /// The members and times without records. An incident may be hidden in them.
    pub gaps: Vec<Line>,
    /// What happened outside the incidents, oldest first.
    pub events: Vec<Line>,
    /// The tasks that succeeded, such as "2 backups".
    pub routine: Vec<String>,
    /// The statement shapes with the most time on all members, and then those with the most errors.
    pub statements: Vec<StatementCost>,
    /// The charts.
    pub charts: Charts,
    /// The records from which the report was made.
    pub members: Vec<MemberRecords>,
}

/// The recording of one member, or the reason why it is missing.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct MemberRecords {
    /// The node ID.
    pub id: String,
    /// The member's records.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recording: Option<Recording>,
    /// Why the records are missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

impl MemberRecords {
    /// The result of requesting or reading a member's records.
    pub fn new(id: String, result: Result<Recording, String>) -> Self {
        match result {
            Ok(recording) => {
                let recording = Recording { node: id.clone(), ..recording };
                Self { id, recording: Some(recording), error: None }
            }
            Err(error) => Self { id, recording: None, error: Some(error) },
        }
    }
}

impl Report {
    /// Merges the members' recordings of one period.
    pub fn new(period: Period, mut members: Vec<MemberRecords>) -> Self {
        add_absent_members(&mut members);
        members.sort_by(|a, b| a.id.cmp(&b.id));

        let recordings: Vec<_> = members.iter().filter_map(|it| it.recording.as_ref()).collect();
        let (incidents, events) = findings::find(period, &recordings);
        Self {
            period,
            incidents,
            gaps: gaps(period, &members),
            events,
            routine: routine(period, &recordings),
            statements: costliest_statements(&recordings),
            charts: Charts::new(period, recordings.iter().copied()),
            members,
        }
    }
}

/// Adds the members that the recordings name, but that have none themselves.
fn add_absent_members(members: &mut Vec<MemberRecords>) {
    let mut named = Vec::new();
    for recording in members.iter().filter_map(|member| member.recording.as_ref()) {
        let Recording { membership, earlier_members, .. } = recording;
        named.extend(
            membership.voters.iter().chain(&membership.replicas).chain(earlier_members).cloned(),
        );
    }
    for id in named {
        if members.iter().all(|member| member.id != id) {
            members.push(MemberRecords::new(id, Err("its records were not read".to_owned())));
        }
    }
}

fn gaps(period: Period, members: &[MemberRecords]) -> Vec<Line> {
    let mut lines = Vec::new();
    for MemberRecords { id, recording, error } in members {
        let Some(recording) = recording else {
            let reason = error.as_deref().unwrap_or("no reason was given");
            lines.push(Line::during(period, format!("{id} is missing: {reason}")));
            continue;
        };
        for gap in recording.gaps.iter().filter(|gap| gap.period.overlaps(period)) {
            let within = Period {
                since_ms: gap.period.since_ms.max(period.since_ms),
                until_ms: gap.period.until_ms.min(period.until_ms),
            };
            lines.push(Line::during(within, wording::gap(id, gap.reason)));
        }
    }
    lines.sort_by_key(|line| line.time_ms);
    findings::collapse_repeats(lines)
}

fn routine(period: Period, recordings: &[&Recording]) -> Vec<String> {
    let mut counts = BTreeMap::<_, u64>::new();
    for timed in recordings.iter().flat_map(|recording| &recording.events) {
        if let Event::Task { task, succeeded: true } = timed.event
            && period.contains(timed.time_ms)
        {
            let count = counts.entry(task).or_default();
            *count = count.saturating_add(1);
        }
    }
    counts.into_iter().map(|(task, count)| rq_text::counted(count, wording::task(task))).collect()
}

/// Adds up the members' statements. Each run counts only on the node that has executed it.
fn costliest_statements(recordings: &[&Recording]) -> Vec<StatementCost> {
    let mut total = Usage::default();
    let mut sums = BTreeMap::<&str, StatementCost>::new();
    for recording in recordings {
        total.add(recording.total);
        for statement in &recording.statements {
            let add = |sum: &mut StatementCost| {
                sum.usage.add(statement.usage);
                sum.sql = sum.sql.take().or_else(|| statement.sql.clone());
                sum.slowdown = sum.slowdown.take().or_else(|| statement.slowdown.clone());
            };
            sums.entry(&statement.id).and_modify(add).or_insert_with(|| statement.clone());
        }
    }

    let mut statements: Vec<_> = sums.into_values().collect();
    StatementCost::keep_notable(&mut statements, STATEMENTS_MAX);
    for statement in &mut statements {
        statement.share = statement.usage.share_of(total);
    }
    statements
}
