//! Adds up the costs of statements, and notices when a shape begins to take many more steps.
//!
//! Under overload the time of every statement rises, but only the steps of the culprit do.

use std::collections::{HashMap, VecDeque};

use rq_sql::token::tokens;

use crate::{
    Event, Period, SchemaAction, Slowdown, StatementCost, TimedEvent, Usage,
    format::{Shape, Texts},
};

/// The factor by which the steps per run rise in a slowdown.
const SLOWDOWN_FACTOR: f64 = 10.0;
/// The share of an overload's duration for which a statement must have run to be named.
const CULPRIT_BUSY_SHARE: f64 = 0.1;
/// How many of the latest schema changes are remembered.
const SCHEMA_CHANGES_MAX: usize = 1000;

/// The usage of each shape in some intervals.
#[derive(Default)]
pub(super) struct Costs {
    shapes: HashMap<u64, Usage>,
    pub(super) total: Usage,
    /// The length of the intervals.
    duration_ms: i64,
}

impl Costs {
    pub(super) fn add(&mut self, usages: &[(u64, Usage)], others: Usage, interval: Period) {
        for (id, usage) in usages {
            self.shapes.entry(*id).or_default().add(*usage);
            self.total.add(*usage);
        }
        self.total.add(others);
        self.duration_ms = self.duration_ms.saturating_add(interval.duration_ms());
    }

    /// The statement that explains an overload in these intervals, if one does.
    ///
    /// While transactions wait for each other, even the costliest statement hardly runs.
    pub(super) fn culprit(&self, histories: &ShapeHistories) -> Option<StatementCost> {
        let costliest = self.ranked(histories, 1).into_iter().next()?;
        let busy_share = costliest.usage.seconds() * 1000.0 / self.duration_ms as f64;
        (costliest.share >= 1.0 / 3.0 && busy_share >= CULPRIT_BUSY_SHARE).then_some(costliest)
    }

    /// The `count` shapes with the most time, costliest first, and then those with the most errors.
    pub(super) fn ranked(&self, histories: &ShapeHistories, count: usize) -> Vec<StatementCost> {
        let describe = |(id, usage): (&u64, &Usage)| {
            let history = histories.shapes.get(id);
            // The slowdown may lie outside these intervals.
            let mut slowdown = history.and_then(|history| history.slowdown.clone());
            slowdown.take_if(|slowdown| !is_slower(*usage, slowdown.before));
            StatementCost {
                id: format!("{id:016x}"),
                sql: history.and_then(|history| history.sql.clone()),
                usage: *usage,
                share: usage.share_of(self.total),
                slowdown,
            }
        };
        let mut statements = self.shapes.iter().map(describe).collect();
        StatementCost::keep_notable(&mut statements, count);
        statements
    }
}

/// What is known about each shape from all intervals so far.
#[derive(Default)]
pub(super) struct ShapeHistories {
    shapes: HashMap<u64, ShapeHistory>,
    /// The schema changes, each with the time at which this node applied it.
    schema_changes: VecDeque<(i64, TimedEvent)>,
}

#[derive(Default)]
struct ShapeHistory {
    sql: Option<String>,
    /// The usage against which a slowdown is measured.
    baseline: Usage,
    /// The beginning of the last interval in which the shape was not slow.
    normal_ms: Option<i64>,
    /// The latest slowdown.
    slowdown: Option<Slowdown>,
}

impl ShapeHistories {
    pub(super) fn add_schema_change(&mut self, applied_ms: i64, change: TimedEvent) {
        if self.schema_changes.len() == SCHEMA_CHANGES_MAX {
            self.schema_changes.pop_front();
        }
        self.schema_changes.push_back((applied_ms, change));
    }

    /// Adds what a file says about shapes when it first has them.
    pub(super) fn define(&mut self, shapes: &[Shape], texts: &Texts<'_>) {
        for shape in shapes {
            let history = self.shapes.entry(shape.id).or_default();
            if history.sql.is_none() {
                history.sql = texts.shapes.get(&shape.id).map(|text| (*text).to_owned());
            }
            // After a restart, the baseline is that of the previous process at first.
            if shape.earlier.runs > 0 {
                history.baseline = shape.earlier;
            }
        }
    }

    pub(super) fn add(&mut self, usages: &[(u64, Usage)], interval: Period) {
        for (id, usage) in usages {
            self.shapes.entry(*id).or_default().add(*usage, interval, &self.schema_changes);
        }
    }
}

impl ShapeHistory {
    fn add(&mut self, usage: Usage, interval: Period, changes: &VecDeque<(i64, TimedEvent)>) {
        if let Some(slowdown) = self.slowdown.as_mut().filter(|slowdown| slowdown.persists) {
            slowdown.persists = is_slower(usage, slowdown.before);
            if slowdown.persists {
                return slowdown.after.add(usage);
            }
        }

        let before = self.baseline;
        if !is_slower(usage, before) {
            self.baseline.add(usage);
            self.normal_ms = Some(interval.since_ms);
            return;
        }

        let sql = self.sql.as_deref().unwrap_or_default();
        let candidates = changes.iter().filter(|(applied_ms, change)| {
            Some(*applied_ms) >= self.normal_ms
                && change.names.table.as_deref().is_some_and(|table| mentions(sql, table))
        });
        let mut candidates: Vec<_> = candidates.map(|(_, change)| change).collect();

        // Of the steps of a migration, those that have dropped an index are the likely cause.
        if candidates.iter().any(|change| drops_index(&change.event)) {
            candidates.retain(|change| drops_index(&change.event));
        }
        self.slowdown = Some(Slowdown {
            before,
            after: usage,
            schema_change: candidates.pop().cloned(),
            earlier_changes: candidates.len() as u64,
            persists: true,
        });
    }
}

fn is_slower(usage: Usage, before: Usage) -> bool {
    before.steps > 0 && usage.steps_per_run() >= before.steps_per_run() * SLOWDOWN_FACTOR
}

fn drops_index(event: &Event) -> bool {
    matches!(event, Event::SchemaChange { action: SchemaAction::Dropped, object_type, .. } if object_type == "index")
}

fn mentions(sql: &str, table: &str) -> bool {
    tokens(sql).any(|token| token.name().is_some_and(|name| name.eq_ignore_ascii_case(table)))
}
