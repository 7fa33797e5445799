//! Finds the incidents in the members' recordings, by fixed rules.
//!
//! `facts` and `elections` turn records into [`Fact`]s. A fact with a [`Rank`] is trouble. Such facts
//! within two minutes of each other form one incident, and the highest-ranking one is its summary.
//! The other facts are shown with an incident that they are close to, or else as plain events.

mod elections;
mod facts;

use std::collections::{HashMap, HashSet};

use serde::{Deserialize, Serialize};

use crate::{Period, Recording, Slowdown, StatementCost, wording};

/// Trouble within this time of other trouble belongs to the same incident.
const JOIN_MS: i64 = 120_000;
/// How many lines with the same text are shown before the others are counted.
const REPEATS_SHOWN: usize = 3;
/// How many consecutive changes of the schema are shown before the others are counted.
const SCHEMA_CHANGES_SHOWN: usize = 10;
/// How many slow statements and short waits are shown for one incident, and outside all incidents.
const MINOR_FACTS_MAX: usize = 5;

/// Trouble in a cluster, with what preceded it and what followed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Incident {
    /// From the first sign of trouble to the last.
    pub period: Period,
    /// Whether some of the trouble continues.
    pub is_ongoing: bool,
    /// What happened, in one sentence.
    pub summary: String,
    /// What was recorded, oldest first.
    pub timeline: Vec<Line>,
    /// The statement that took at least a third of the time during an overload.
    pub statement: Option<StatementCost>,
    /// The next step.
    pub advice: String,
}

/// One sentence about a moment or a period.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Line {
    /// The moment, or the beginning of the period.
    pub time_ms: i64,
    /// The end of the period.
    pub until_ms: Option<i64>,
    /// The sentence.
    pub text: String,
    /// Further sentences.
    pub details: Vec<String>,
}

impl Line {
    pub(crate) fn at(time_ms: i64, text: String) -> Self {
        Self { time_ms, until_ms: None, text, details: Vec::new() }
    }

    pub(crate) fn during(period: Period, text: String) -> Self {
        Self { until_ms: Some(period.until_ms), ..Self::at(period.since_ms, text) }
    }

    fn period(&self) -> Period {
        Period::between(self.time_ms, self.until_ms.unwrap_or(self.time_ms))
    }
}

/// The kinds of trouble. A later kind is more likely to be the origin of an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    FailedRequests,
    FailedJob,
    LongWrite,
    UnexplainedElection,
    BrokenLink,
    Overload,
    BlockedWrites,
    Impairment,
    ExplainedElection,
    FullDisk,
    AbruptEnd,
}

/// What a record says about the cluster.
struct Fact {
    line: Line,
    /// Present if the fact makes an incident.
    trouble: Option<Trouble>,
    /// For a slow statement or a short wait, its duration. Only the longest ones are shown.
    minor_ms: Option<i64>,
    /// Whether every start of a process has such a fact. It explains no later trouble.
    is_startup: bool,
    /// Whether the fact is a change of the schema, of which a migration has hundreds.
    is_schema_change: bool,
}

struct Trouble {
    rank: Rank,
    summary: String,
    advice: String,
    is_ongoing: bool,
    statement: Option<StatementCost>,
}

impl Fact {
    fn plain(line: Line) -> Self {
        Self { line, trouble: None, minor_ms: None, is_startup: false, is_schema_change: false }
    }

    fn startup(line: Line) -> Self {
        Self { is_startup: true, ..Self::plain(line) }
    }

    /// Trouble whose summary is the text of its line.
    fn trouble(line: Line, rank: Rank, advice: String) -> Self {
        let summary = line.text.clone();
        let trouble = Trouble { rank, summary, advice, is_ongoing: false, statement: None };
        Self { trouble: Some(trouble), ..Self::plain(line) }
    }
}

/// Returns the incidents of a period, and the events outside them.
pub(crate) fn find(period: Period, recordings: &[&Recording]) -> (Vec<Incident>, Vec<Line>) {
    let mut facts = facts::of(recordings);
    facts.extend(elections::of(recordings));
    facts.retain(|fact| fact.line.period().overlaps(period));
    facts.sort_by_key(|fact| fact.line.time_ms);
    let (troubles, others): (Vec<_>, Vec<_>) =
        facts.into_iter().partition(|it| it.trouble.is_some());

    // Join the trouble that is close in time.
    let mut groups: Vec<(Period, Vec<Fact>)> = Vec::new();
    for fact in troubles {
        let period = fact.line.period();
        match groups.last_mut() {
            Some((joined, facts)) if joined.widened(JOIN_MS).overlaps(period) => {
                *joined = joined.joined(period);
                facts.push(fact);
            }
            _ => groups.push((period, vec![fact])),
        }
    }

    // Give each incident its context.
    let mut events = Vec::new();
    for fact in others {
        let time_ms = fact.line.time_ms;
        let is_close = |joined: &Period| {
            joined.widened(JOIN_MS / 2).contains(time_ms)
                && !(fact.is_startup && time_ms <= joined.since_ms)
        };
        match groups.iter_mut().find(|(joined, _)| is_close(joined)) {
            Some((_, facts)) => facts.push(fact),
            None => events.push(fact),
        }
    }
    let incidents = groups.into_iter().filter_map(|(period, facts)| incident(period, facts));
    (incidents.collect(), lines(events))
}

fn incident(period: Period, mut facts: Vec<Fact>) -> Option<Incident> {
    let troubles: Vec<_> = facts.iter_mut().filter_map(|fact| fact.trouble.take()).collect();
    let rank = troubles.iter().map(|trouble| trouble.rank).max()?;
    let statements = troubles.iter().filter_map(|trouble| trouble.statement.as_ref());
    let statement = statements.max_by_key(|statement| statement.usage.time_us).cloned();

    // A schema change is shown however long ago it was, if it explains the statement.
    let slowdown = statement.as_ref().and_then(|statement| statement.slowdown.as_ref());
    let schema_change = slowdown.and_then(|slowdown| slowdown.schema_change.as_ref());
    let schema_line =
        schema_change.and_then(|it| Some(Line::at(it.time_ms, wording::event("", it)?)));

    let first = troubles.iter().find(|trouble| trouble.rank == rank)?;
    let mut summary = summarize(troubles.iter().filter(|trouble| trouble.rank == rank));
    let mut advice = first.advice.clone();
    if rank == Rank::Overload {
        if let Some(change) = slowdown.and_then(Slowdown::describe_change) {
            summary = format!("{summary}, after {change}");
            "see that change with rqctl history --schema".clone_into(&mut advice);
        } else if statement.is_some() {
            "make that statement cheaper, or send it less often".clone_into(&mut advice);
        }
    }
    if let Some(line) = schema_line {
        facts.retain(|fact| fact.line.text != line.text);
        facts.push(Fact::plain(line));
    }
    let is_ongoing = troubles.iter().any(|trouble| trouble.is_ongoing);
    let timeline = lines(with_last_startups(facts));
    Some(Incident { period, is_ongoing, summary, timeline, statement, advice })
}

/// Leaves out all but the last start of each node, because a crash loop's starts would bury its cause.
fn with_last_startups(mut facts: Vec<Fact>) -> Vec<Fact> {
    let mut seen = HashSet::new();
    facts.reverse();
    facts.retain(|Fact { line, is_startup, .. }| {
        // A single node elects itself at each start, in another term.
        let without_term = line.text.split(" (term ").next().map(str::to_owned);
        !is_startup || seen.insert(without_term)
    });
    facts.reverse();
    facts
}

/// Joins the first few different summaries, and says how often each occurred.
fn summarize<'a>(troubles: impl Iterator<Item = &'a Trouble>) -> String {
    let mut counts: Vec<(&str, u64)> = Vec::new();
    for Trouble { summary, .. } in troubles {
        match counts.iter_mut().find(|(known, _)| known == summary) {
            Some((_, count)) => *count = count.saturating_add(1),
            None => counts.push((summary, 1)),
        }
    }
    let parts = counts.iter().take(REPEATS_SHOWN).map(|(summary, count)| match count {
        1 => (*summary).to_owned(),
        _ => format!("{summary} ({count} times)"),
    });
    parts.collect::<Vec<_>>().join("; ")
}

/// Orders facts by time, and leaves out the repetitive ones.
fn lines(facts: Vec<Fact>) -> Vec<Line> {
    let (mut minor, mut facts): (Vec<_>, Vec<_>) =
        facts.into_iter().partition(|it| it.minor_ms.is_some());
    minor.sort_by_key(|fact| std::cmp::Reverse(fact.minor_ms));
    facts.extend(minor.into_iter().take(MINOR_FACTS_MAX));
    facts.sort_by_key(|fact| (fact.line.time_ms, fact.line.until_ms));
    let runs = facts.chunk_by(|one, next| one.is_schema_change && next.is_schema_change);
    collapse_repeats(runs.flat_map(shorten_migration).collect())
}

/// Keeps the first few of consecutive schema changes, and counts the others.
fn shorten_migration(changes: &[Fact]) -> Vec<Line> {
    let (shown, others) = changes.split_at(changes.len().min(SCHEMA_CHANGES_SHOWN));
    let mut lines: Vec<_> = shown.iter().map(|fact| fact.line.clone()).collect();
    match others {
        [] => {}
        [only] => lines.push(only.line.clone()),
        [first, .., last] => {
            let text =
                format!("{} more changes of the schema; see rqctl history --schema", others.len());
            lines.push(Line::during(first.line.period().joined(last.line.period()), text));
        }
    }
    lines
}

/// Keeps the first few lines with the same text, and replaces the others with one that counts them.
pub(crate) fn collapse_repeats(lines: Vec<Line>) -> Vec<Line> {
    let mut kept: Vec<Line> = Vec::new();
    // For each text, how often it has occurred, and the position of its last line in `kept`.
    let mut seen = HashMap::<String, (usize, usize)>::new();
    for line in lines {
        let (count, position) = seen.entry(line.text.clone()).or_default();
        *count = count.saturating_add(1);
        let surplus = count.saturating_sub(REPEATS_SHOWN);
        if surplus <= 1 {
            *position = kept.len();
            kept.push(line);
        } else if let Some(last) = kept.get_mut(*position) {
            let period = last.period().joined(line.period());
            *last = Line::during(period, format!("{} ({surplus} more times)", line.text));
        }
    }
    kept
}
