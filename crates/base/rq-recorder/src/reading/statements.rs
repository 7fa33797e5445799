//! Adds up the costs of statements, and notices when a shape begins to take many more steps.
//!
//! Under overload the time of every statement rises, but only the steps of the culprit do.

use std::{
    cmp::Reverse,
    collections::{HashMap, VecDeque},
};

use rq_sql::token::tokens;

use crate::{
    Event, Period, SchemaAction, Slowdown, StatementCost, TimedEvent, Usage,
    format::{Shape, Texts},
};

/// The factor by which the steps per run rise in a slowdown.
const SLOWDOWN_FACTOR: f64 = 10.0;
/// How many of the latest schema changes are remembered.
const SCHEMA_CHANGES_MAX: usize = 1000;

/// The usage of each shape in some intervals.
#[derive(Default)]
pub(super) struct Costs {
    shapes: HashMap<u64, Usage>,
    pub(super) total: Usage,
}

impl Costs {
    pub(super) fn add(&mut self, usages: &[(u64, Usage)], others: Usage) {
        for (id, usage) in usages {
            self.shapes.entry(*id).or_default().add(*usage);
            self.total.add(*usage);
        }
        self.total.add(others);
    }

    /// The shapes with the most time, costliest first.
    pub(super) fn ranked(&self, histories: &ShapeHistories, count: usize) -> Vec<StatementCost> {
        let mut shapes: Vec<_> = self.shapes.iter().collect();
        shapes.sort_by_key(|(id, usage)| (Reverse(usage.time_us), **id));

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
        shapes.into_iter().take(count).map(describe).collect()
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
        // Of the steps of a migration, the last one that has dropped an index is the likely cause.
        let change = candidates.max_by_key(|(_, change)| drops_index(&change.event));
        let schema_change = change.map(|(_, change)| change.clone());
        self.slowdown = Some(Slowdown { before, after: usage, schema_change, persists: true });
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
