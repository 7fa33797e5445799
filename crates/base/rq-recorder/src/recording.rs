//! What one node has recorded about a period: the response of `GET /recorder`.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use serde::{Deserialize, Serialize};

use crate::{Condition, Event, Membership, Names, SAMPLE_INTERVAL_MS, wording};

/// The maximum number of points in a series.
const POINTS_MAX: usize = 360;
/// How many statement shapes are kept for their errors. A statement that fails takes little time.
pub(crate) const FAILING_SHAPES: usize = 5;

/// An interval of wall time, which includes both ends.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Period {
    /// The beginning.
    pub since_ms: i64,
    /// The end.
    pub until_ms: i64,
}

impl Period {
    /// The period between two times, in either order. A step of the clock can reverse them.
    pub fn between(one_ms: i64, other_ms: i64) -> Self {
        Self { since_ms: one_ms.min(other_ms), until_ms: one_ms.max(other_ms) }
    }

    /// The length.
    pub fn duration_ms(self) -> i64 {
        self.until_ms.saturating_sub(self.since_ms)
    }

    pub(crate) fn contains(self, time_ms: i64) -> bool {
        (self.since_ms..=self.until_ms).contains(&time_ms)
    }

    pub(crate) fn overlaps(self, other: Self) -> bool {
        self.since_ms <= other.until_ms && other.since_ms <= self.until_ms
    }

    /// The period with a margin at both ends.
    pub(crate) fn widened(self, margin_ms: i64) -> Self {
        Self {
            since_ms: self.since_ms.saturating_sub(margin_ms),
            until_ms: self.until_ms.saturating_add(margin_ms),
        }
    }

    /// The length of the part that both periods share.
    pub(crate) fn overlap_ms(self, other: Self) -> i64 {
        self.until_ms.min(other.until_ms).saturating_sub(self.since_ms.max(other.since_ms)).max(0)
    }

    /// The shortest period that contains both.
    pub(crate) fn joined(self, other: Self) -> Self {
        Self {
            since_ms: self.since_ms.min(other.since_ms),
            until_ms: self.until_ms.max(other.until_ms),
        }
    }

    /// The time that one point of a series covers: a whole number of sampling intervals.
    pub fn step_ms(self) -> i64 {
        const FINEST_PERIOD_MS: i64 = 360 * SAMPLE_INTERVAL_MS;
        let intervals = self.duration_ms().saturating_sub(1).max(0) / FINEST_PERIOD_MS;
        intervals.saturating_add(1).saturating_mul(SAMPLE_INTERVAL_MS)
    }

    /// The number of points in a series.
    pub(crate) fn points(self) -> usize {
        self.point_of(self.until_ms).map_or(0, |last| last.saturating_add(1))
    }

    /// The point that covers a time. Each point includes its end.
    pub(crate) fn point_of(self, time_ms: i64) -> Option<usize> {
        if !self.contains(time_ms) {
            return None;
        }
        let offset = time_ms.saturating_sub(self.since_ms).saturating_sub(1).max(0);
        let point = usize::try_from(offset.checked_div(self.step_ms())?).ok()?;
        Some(point.min(POINTS_MAX - 1))
    }
}

/// The records of one node for a period.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Recording {
    /// The node ID; empty if there are no records at all.
    pub node: String,
    /// The cluster and its members, as the node last knew them in the period.
    pub membership: Membership,
    /// The members before each change of the membership in the period. Some may have left since.
    pub earlier_members: BTreeSet<String>,
    /// The period.
    pub period: Period,
    /// The times for which the node has no records.
    pub gaps: Vec<Gap>,
    /// The conditions, in the order of their beginnings.
    #[serde(deserialize_with = "known_items")]
    pub spans: Vec<Span>,
    /// The events, apart from the beginnings and ends of conditions.
    #[serde(deserialize_with = "known_items")]
    pub events: Vec<TimedEvent>,
    /// The minutes in which more than 1 % of the SQL requests got a 5xx status.
    pub failures: Vec<Failures>,
    /// The times in which requests had a wrong user name or password.
    pub failed_logins: Vec<FailedLogins>,
    /// The statement shapes with the most time, and then those with the most errors.
    pub statements: Vec<StatementCost>,
    /// The usage of all statements.
    pub total: Usage,
    /// The time that each point of a series covers.
    pub step_ms: i64,
    /// For each point, the seconds that were sampled. A point with none is unknown, not zero.
    pub seconds: Vec<f64>,
    /// The increase of each counter and the maximum of each gauge, for each point. Series that
    /// were always zero are omitted.
    pub series: BTreeMap<String, Vec<f64>>,
}

/// Skips the items of a list that only a later release can decode.
fn known_items<'de, D, T>(deserializer: D) -> Result<Vec<T>, D::Error>
where
    D: serde::Deserializer<'de>,
    T: serde::de::DeserializeOwned,
{
    let items = Vec::<serde_json::Value>::deserialize(deserializer)?;
    Ok(items.into_iter().filter_map(|item| serde_json::from_value(item).ok()).collect())
}

/// A time for which a node has no records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gap {
    /// From the last record before the gap to the first one after it.
    pub period: Period,
    /// What is known about the gap.
    pub reason: GapReason,
    /// How long the process had run when the gap began.
    pub uptime_ms: i64,
}

/// What is known about a [`Gap`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum GapReason {
    /// The gap precedes the oldest record.
    BeforeRecords,
    /// The node had shut down.
    Stopped,
    /// The process ended without a shutdown, and another has started since.
    AbruptEnd,
    /// Like [`Self::AbruptEnd`], and the host has restarted too.
    HostRestart,
    /// The records of a directory end without a shutdown. The process may still be running.
    NoStop,
    /// A process that left no records has used the data directory, such as an earlier release.
    Unrecorded,
    /// The gap follows the time at which a bundle was made.
    AfterCopy,
    /// Records were dropped, removed or damaged.
    #[serde(other)]
    Lost,
}

/// A condition with its beginning and end.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Span {
    /// The condition.
    pub condition: Condition,
    /// From the beginning to the end, or to the last record at which the condition applied.
    pub period: Period,
    /// The duration by the monotonic clock.
    pub duration_ms: i64,
    /// Whether the condition still applies on the running node.
    pub is_ongoing: bool,
    /// For an overload, the statement that took at least a third of the time.
    pub statement: Option<StatementCost>,
}

/// An event with its time and its texts.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TimedEvent {
    /// The wall time.
    pub time_ms: i64,
    /// The event.
    pub event: Event,
    /// The texts; empty without the permission `query`.
    #[serde(default)]
    pub names: Names,
}

/// The SQL requests of consecutive minutes in which too many of them failed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failures {
    /// The samples that contain the failures.
    pub period: Period,
    /// The number of requests in those minutes.
    pub requests: u64,
    /// How many of the requests got a 5xx status.
    pub failed: u64,
}

/// Requests with a wrong user name or password that followed each other closely.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedLogins {
    /// The samples that contain the requests.
    pub period: Period,
    /// The number of those requests.
    pub count: u64,
}

/// What the statements of one shape have cost.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StatementCost {
    /// Identifies the shape on all members.
    pub id: String,
    /// The text without values; `None` without the permission `query`, or if it was not stored.
    pub sql: Option<String>,
    /// The usage in the minutes in which the shape was among those with the most time, runs or errors.
    pub usage: Usage,
    /// The shape's share of the time of all statements, from 0 to 1.
    pub share: f64,
    /// Present if the steps per run have risen tenfold.
    pub slowdown: Option<Slowdown>,
}

/// A tenfold rise of the steps that a statement takes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Slowdown {
    /// The usage before the rise.
    pub before: Usage,
    /// The usage since the rise.
    pub after: Usage,
    /// The schema change on one of the statement's tables that preceded the rise.
    pub schema_change: Option<TimedEvent>,
    /// The number of changes before that one that may just as well be the cause.
    pub earlier_changes: u64,
    /// Whether the statement was still slow when it was last recorded.
    pub persists: bool,
}

/// The work of some statements. This is a stored format too.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, prost::Message)]
pub struct Usage {
    /// The number of runs.
    #[prost(uint64, tag = "1")]
    pub runs: u64,
    /// The time of all runs, in microseconds.
    #[prost(uint64, tag = "2")]
    pub time_us: u64,
    /// The VM steps of all runs.
    #[prost(uint64, tag = "3")]
    pub steps: u64,
    /// The number of runs that have failed.
    #[prost(uint64, tag = "4")]
    pub errors: u64,
}

impl StatementCost {
    /// Keeps the `count` statements with the most time, costliest first, and then those with the most errors.
    pub(crate) fn keep_notable(statements: &mut Vec<Self>, count: usize) {
        statements.sort_by(|a, b| b.usage.time_us.cmp(&a.usage.time_us).then(a.id.cmp(&b.id)));
        let mut failing = statements.split_off(count.min(statements.len()));
        failing.retain(|statement| statement.usage.errors > 0);
        failing.sort_by_key(|statement| Reverse(statement.usage.errors));
        statements.extend(failing.into_iter().take(FAILING_SHAPES));
    }
}

impl Slowdown {
    /// Describes the schema change that preceded the rise, if one did.
    pub fn describe_change(&self) -> Option<String> {
        let change = wording::event("", self.schema_change.as_ref()?)?;
        Some(match self.earlier_changes {
            0 => change,
            count => {
                format!("{change}, and {} before it", rq_text::counted(count, "similar change"))
            }
        })
    }
}

impl Usage {
    /// The mean number of steps.
    pub fn steps_per_run(self) -> f64 {
        self.steps as f64 / self.runs.max(1) as f64
    }

    /// The mean time in seconds.
    pub fn mean_seconds(self) -> f64 {
        self.seconds() / self.runs.max(1) as f64
    }

    /// The time of all runs in seconds.
    pub fn seconds(self) -> f64 {
        self.time_us as f64 / 1e6
    }

    /// This usage's share of the time of `total`.
    pub(crate) fn share_of(self, total: Self) -> f64 {
        self.time_us as f64 / total.time_us.max(1) as f64
    }

    pub(crate) fn add(&mut self, other: Self) {
        self.runs = self.runs.saturating_add(other.runs);
        self.time_us = self.time_us.saturating_add(other.time_us);
        self.steps = self.steps.saturating_add(other.steps);
        self.errors = self.errors.saturating_add(other.errors);
    }

    /// The difference between two totals; `None` if they have fallen.
    pub(crate) fn increase_since(self, earlier: Self) -> Option<Self> {
        Some(Self {
            runs: self.runs.checked_sub(earlier.runs)?,
            time_us: self.time_us.checked_sub(earlier.time_us)?,
            steps: self.steps.checked_sub(earlier.steps)?,
            errors: self.errors.checked_sub(earlier.errors)?,
        })
    }
}
