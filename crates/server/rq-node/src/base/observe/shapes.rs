//! Counts how often statements run on this node and how long they take, by their shape: the text without its values.

use std::{
    cell::LazyCell,
    collections::HashMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use rq_recorder::{Event, Names, ShapeTotals, Usage};
use rq_sql::{
    Column, End, ErrorKind, ResultSink, SinkError, SqlError, Statement, ValueRef,
    batch::would_help,
    messages::LoggedError,
    split::{has_several, statements},
};
use rq_sqlite::Readers;
use rq_sync::lock;

use super::{
    cost::{Demand, RecentCost, ShapeCost},
    events::{Events, RECORDED_DELAY, whole_milliseconds},
    slow_log::{LoggableTexts, SlowLog},
};
use crate::base::{environment::FixedCosts, shape_text::without_values};

/// Maximum number of distinct shapes. Beyond it, the half with the least total time is evicted.
const SHAPES_MAX: usize = 1000;
/// Maximum number of statements whose shape is cached.
const TEXTS_MAX: usize = 4096;
/// Only this many bytes of a statement determine its shape.
const TEXT_BYTES_MAX: usize = 2000;
/// How much of a shape appears in a message.
const SHOWN_CHARACTERS: usize = 200;

/// How much a single new shape counts towards the cost of new shapes, at most.
const NEW_SHAPE_COST_MAX: Duration = Duration::from_millis(100);
/// How much more than twice the cost of its shape a statement on an async worker counts, at most.
const SHORT_RUN_COST: Duration = Duration::from_millis(1);

/// The comment that begins the statements that the console and `rqctl top` run for themselves. They are not listed.
const CONSOLE_MARK: &str = "/*rq*/";

/// Statistics of the statements that ran on this node.
#[derive(Debug, Default)]
pub(crate) struct Shapes {
    known: Mutex<ShapeIndex>,
    pub(crate) slow: SlowLog,
    /// What the first statement of a shape has recently cost.
    new_shape_cost: RecentCost,
    /// Reports slow statements, in the scope of their clients.
    pub(crate) events: Events,
}

#[derive(Debug, Default)]
struct ShapeIndex {
    by_text: HashMap<Box<str>, Arc<Shape>>,
    by_shape: HashMap<Box<str>, Arc<Shape>>,
    fixed_costs: Option<FixedCosts>,
    /// The database, whose schema tells the names in double quotes from the values.
    readers: Option<Readers>,
}

/// The counters of statements that differ only in their values.
#[derive(Debug, Default)]
pub(crate) struct Shape {
    pub(crate) sql: String,
    runs: AtomicU64,
    errors: AtomicU64,
    conflicts: AtomicU64,
    rows: AtomicU64,
    scanned_rows: AtomicU64,
    steps: AtomicU64,
    total_ns: AtomicU64,
    longest_ns: AtomicU64,
    /// Whether SQLite has compiled all of the text. Other text may hide values among its names.
    has_compiled: AtomicBool,
    /// Whether the shape was removed from the index, possibly while its statement was running.
    is_evicted: AtomicBool,
    /// Whether such a statement was once too long for an async worker, in an interactive transaction.
    pub(crate) is_long: AtomicBool,
    pub(crate) cost: ShapeCost,
}

/// The statistics of one statement shape.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct StatementCounts {
    /// The text, with `?` in place of values.
    pub sql: String,
    /// How often the statements ran.
    pub runs: u64,
    /// How often the statements failed.
    pub errors: u64,
    /// How often a changed result of the statements aborted a transaction.
    #[serde(default)]
    pub conflicts: u64,
    /// The rows that the statements of this shape returned or changed.
    pub rows: u64,
    /// The rows that the statements visited in full scans.
    #[serde(default)]
    pub scanned_rows: u64,
    /// The VM steps that the statements took.
    #[serde(default)]
    pub steps: u64,
    /// The statements' total execution time.
    pub total: Duration,
    /// The longest execution time of a statement of this shape.
    pub longest: Duration,
    /// How many requests with such a statement wait for admission.
    #[serde(default)]
    pub waiting: u64,
}

/// One execution of a statement.
#[derive(Clone, Debug, Default)]
pub(crate) struct Run {
    pub(crate) rows: u64,
    pub(crate) scanned_rows: u64,
    pub(crate) steps: u64,
    pub(crate) error: Option<SqlError>,
    pub(crate) elapsed: Duration,
    /// The statement with its values, if the slow query log may show them.
    pub(crate) text: Option<String>,
}

impl Shape {
    fn new(sql: String, fixed_costs: Option<FixedCosts>) -> Arc<Self> {
        let cost = ShapeCost::new(fixed_costs.map(|cost_of| cost_of(&sql)));
        Arc::new(Self { sql, cost, ..Self::default() })
    }

    /// The text, if the recorder may store it.
    pub(crate) fn recordable_text(&self) -> Option<String> {
        self.has_compiled.load(Ordering::Relaxed).then(|| self.sql.clone())
    }

    /// Calls [`explain_step_limit`] for the error of a statement of this shape.
    pub(crate) fn add_advice(&self, error: &mut SqlError) {
        explain_step_limit(error, || {
            statements(&self.sql).any(|statement| would_help(statement.text))
        });
    }
}

/// Adds the flag and a remedy to the error of a write that has exceeded `-limit-write-steps`. The
/// engine cannot do that, because the apply rules fix its results.
pub(crate) fn explain_step_limit(error: &mut SqlError, can_run_in_batches: impl FnOnce() -> bool) {
    if error.kind != ErrorKind::StepLimit {
        return;
    }
    error.message += " (-limit-write-steps); ";
    error.message += if can_run_in_batches() {
        "run a large UPDATE or DELETE with rqctl batch, or .batch in rqsh"
    } else {
        "if the work cannot be split, raise that limit on all nodes"
    };
}

impl Shapes {
    pub(crate) fn new(slow: SlowLog, fixed_costs: Option<FixedCosts>, readers: Readers) -> Self {
        let known =
            Mutex::new(ShapeIndex { fixed_costs, readers: Some(readers), ..ShapeIndex::default() });
        Self { known, slow, ..Self::default() }
    }

    /// Finds the shapes of statements.
    pub(crate) fn of(&self, statements: &[Statement]) -> Vec<Arc<Shape>> {
        let mut known = lock(&self.known);
        statements.iter().map(|statement| known.find(&statement.sql)).collect()
    }

    /// What a statement is known to cost; zero if none of its shape has run.
    pub(crate) fn known_cost(&self, sql: &str) -> Duration {
        lock(&self.known).find(sql).cost.recent.get().unwrap_or_default()
    }

    /// The demand of a request with these statements.
    pub(crate) fn demand(&self, statements: &[Statement]) -> Demand {
        let bytes = statements.iter().map(crate::base::command::size).sum();
        Demand::new(self.of(statements), bytes, &self.new_shape_cost)
    }

    /// Records how long a statement has taken, here or on the node to which it was forwarded.
    pub(crate) fn record_cost(&self, shape: &Shape, elapsed: Duration) {
        let is_new = shape.cost.recent.get().is_none();
        let cost = shape.cost.record_run(elapsed);
        if is_new {
            self.new_shape_cost.record(cost.min(NEW_SHAPE_COST_MAX));
        }
    }

    /// Counts a statement that ran.
    pub(crate) fn count(&self, shape: &Shape, run: Run) {
        self.record_cost(shape, run.elapsed);
        self.add_to_statistics(shape, run);
    }

    /// Like [`Self::count`], for a statement that has ended within the allowance of an async worker.
    /// If such a statement is slow only once, its thread was probably paused.
    fn count_short(&self, shape: &Shape, run: Run) {
        let cost_max = shape.cost.recent.get().unwrap_or_default() * 2 + SHORT_RUN_COST;
        self.record_cost(shape, run.elapsed.min(cost_max));
        self.add_to_statistics(shape, run);
    }

    fn add_to_statistics(&self, shape: &Shape, run: Run) {
        let Run { rows, scanned_rows, steps, error, elapsed, text } = run;
        let mut successor = None;
        if shape.is_evicted.load(Ordering::Relaxed) {
            successor = Some(lock(&self.known).list_shape(&shape.sql));
        }
        let shape = successor.as_deref().unwrap_or(shape);
        let nanoseconds = u64::try_from(elapsed.as_nanos()).unwrap_or(u64::MAX);
        shape.runs.fetch_add(1, Ordering::Relaxed);
        shape.errors.fetch_add(error.is_some().into(), Ordering::Relaxed);
        shape.rows.fetch_add(rows, Ordering::Relaxed);
        shape.scanned_rows.fetch_add(scanned_rows, Ordering::Relaxed);
        shape.total_ns.fetch_add(nanoseconds, Ordering::Relaxed);
        shape.longest_ns.fetch_max(nanoseconds, Ordering::Relaxed);
        shape.steps.fetch_add(steps, Ordering::Relaxed);
        if error.is_none() || (steps > 0 && !has_several(&shape.sql)) {
            shape.has_compiled.store(true, Ordering::Relaxed);
        }

        if elapsed > RECORDED_DELAY {
            let names = Names { statement: shape.recordable_text(), ..Names::default() };
            self.events
                .emit(Event::SlowStatement { duration_ms: whole_milliseconds(elapsed) }, names);
        }
        if let Some(error) = error {
            tracing::debug!(
                component = "db",
                code = LoggedError::code(error.kind),
                statement = abbreviate(&shape.sql),
                "{}, in: {}",
                LoggedError(&rq_text::shortened(&error.message)),
                abbreviate(&shape.sql)
            );
        }
        self.slow.record(&shape.sql, text.as_deref(), elapsed);
    }

    /// Counts a statement whose result has changed in a revalidation.
    pub(crate) fn count_conflict(&self, sql: &str) {
        lock(&self.known).find(sql).conflicts.fetch_add(1, Ordering::Relaxed);
    }

    /// The statistics of all shapes, by descending total time.
    pub(crate) fn list(&self) -> Vec<StatementCounts> {
        let get = |count: &AtomicU64| count.load(Ordering::Relaxed);
        let counts = self.all().into_iter().map(|shape| StatementCounts {
            sql: shape.sql.clone(),
            runs: get(&shape.runs),
            errors: get(&shape.errors),
            conflicts: get(&shape.conflicts),
            rows: get(&shape.rows),
            scanned_rows: get(&shape.scanned_rows),
            steps: get(&shape.steps),
            total: Duration::from_nanos(get(&shape.total_ns)),
            longest: Duration::from_nanos(get(&shape.longest_ns)),
            waiting: get(&shape.cost.waiting),
        });
        let mut counts: Vec<_> =
            counts.filter(|counts| counts.runs + counts.conflicts + counts.waiting > 0).collect();
        counts.sort_by(|a, b| b.total.cmp(&a.total).then_with(|| a.sql.cmp(&b.sql)));
        counts
    }

    /// Passes the totals of all shapes to `record`, without copying their texts.
    pub(crate) fn with_totals(&self, record: impl FnOnce(&[ShapeTotals<'_>])) {
        let shapes = self.all();
        let totals = shapes.iter().map(|shape| ShapeTotals {
            sql: &shape.sql,
            has_compiled: shape.has_compiled.load(Ordering::Relaxed),
            usage: Usage {
                runs: shape.runs.load(Ordering::Relaxed),
                time_us: shape.total_ns.load(Ordering::Relaxed) / 1000,
                steps: shape.steps.load(Ordering::Relaxed),
                errors: shape.errors.load(Ordering::Relaxed),
            },
        });
        record(&totals.collect::<Vec<_>>());
    }

    /// Copies only the pointers, because every request takes this lock.
    fn all(&self) -> Vec<Arc<Shape>> {
        lock(&self.known).by_shape.values().cloned().collect()
    }

    /// Resets the statistics.
    pub(crate) fn forget(&self) {
        let mut known = lock(&self.known);
        known.by_text = HashMap::new();
        known.by_shape = HashMap::new();
    }
}

impl ShapeIndex {
    fn find(&mut self, sql: &str) -> Arc<Shape> {
        let text = &sql[..sql.floor_char_boundary(TEXT_BYTES_MAX)];
        if let Some(shape) = self.by_text.get(text) {
            return Arc::clone(shape);
        }
        let readers = self.readers.as_ref();
        let sql = {
            let names = LazyCell::new(|| readers.map(Readers::schema_names).unwrap_or_default());
            without_values(text, |name| names.contains(name))
        };
        if text.starts_with(CONSOLE_MARK) {
            return Shape::new(sql, self.fixed_costs);
        }
        let shape = self.list_shape(&sql);
        if self.by_text.len() >= TEXTS_MAX {
            self.by_text.clear();
        }
        self.by_text.insert(text.into(), Arc::clone(&shape));
        shape
    }

    /// Finds a shape by its own text, or adds it.
    fn list_shape(&mut self, sql: &str) -> Arc<Shape> {
        if self.by_shape.len() >= SHAPES_MAX && !self.by_shape.contains_key(sql) {
            self.evict();
        }
        let new = || Shape::new(sql.to_owned(), self.fixed_costs);
        Arc::clone(self.by_shape.entry(sql.into()).or_insert_with(new))
    }

    /// Evicts many shapes at once, so that new shapes have time to accumulate their cost.
    fn evict(&mut self) {
        let mut shapes: Vec<_> = self.by_shape.values().cloned().collect();
        // The text breaks ties, which keeps simulations deterministic.
        shapes.sort_by_cached_key(|shape| {
            (shape.total_ns.load(Ordering::Relaxed), shape.sql.clone())
        });
        for shape in &shapes[..shapes.len() / 2] {
            shape.is_evicted.store(true, Ordering::Relaxed);
            self.by_shape.remove(shape.sql.as_str());
        }
        self.by_text.clear();
    }
}

/// Shortens a shape to one line for a message.
pub(crate) fn abbreviate(shape: &str) -> String {
    let mut line = shape.replace(char::is_control, " ");
    if let Some((end, _)) = line.char_indices().nth(SHOWN_CHARACTERS) {
        line.replace_range(end.., "…");
    }
    line
}

/// A result sink that forwards results and counts their statements.
pub(crate) struct CountingSink<'a> {
    sink: &'a mut (dyn ResultSink + Send),
    shapes: &'a Shapes,
    of: Vec<Arc<Shape>>,
    texts: LoggableTexts,
    current: Run,
    completions: Vec<Run>,
}

impl<'a> CountingSink<'a> {
    pub(crate) fn new(
        shapes: &'a Shapes,
        statements: &[Statement],
        sink: &'a mut (dyn ResultSink + Send),
    ) -> Self {
        Self {
            sink,
            shapes,
            of: shapes.of(statements),
            texts: shapes.slow.texts(statements),
            current: Run::default(),
            completions: Vec::new(),
        }
    }

    /// Records the statements, once their results are final.
    pub(crate) fn finish(mut self) {
        for (shape, run) in self.of.iter().zip(self.completions) {
            self.shapes.count(shape, Run { text: self.texts.take_next(), ..run });
        }
    }

    /// Like [`Self::finish`], for statements that have run on an async worker.
    pub(crate) fn finish_short(mut self) {
        for (shape, run) in self.of.iter().zip(self.completions) {
            self.shapes.count_short(shape, Run { text: self.texts.take_next(), ..run });
        }
    }

    /// What the statements are known to cost.
    pub(crate) fn known_cost(&self) -> Duration {
        let costs = self.of.iter().filter_map(|shape| shape.cost.recent.get());
        costs.fold(Duration::ZERO, Duration::saturating_add)
    }
}

impl ResultSink for CountingSink<'_> {
    fn columns(&mut self, columns: &[Column]) {
        self.sink.columns(columns);
    }

    fn row(&mut self, row: &[ValueRef<'_>]) -> Result<(), SinkError> {
        self.current.rows += 1;
        self.sink.row(row)
    }

    fn must_pause(&self) -> bool {
        self.sink.must_pause()
    }

    fn wait_for_client(&mut self, timeout: Duration) -> bool {
        self.sink.wait_for_client(timeout)
    }

    fn add_scanned_rows(&mut self, rows: u64) {
        self.current.scanned_rows += rows;
    }

    fn add_steps(&mut self, steps: u64) {
        self.current.steps += steps;
    }

    fn end(&mut self, end: End, elapsed: Duration) {
        if let End::Error(error) = &end {
            self.current.error = Some(error.clone());
        }
        self.completions.push(Run { elapsed, ..std::mem::take(&mut self.current) });
        self.sink.end(end, elapsed);
    }

    fn reset(&mut self) {
        self.current = Run::default();
        self.completions.clear();
        self.sink.reset();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shapes_are_counted_and_limited() {
        let shapes = Shapes::default();
        let run = |sql: String, time| {
            let of = shapes.of(&[Statement::new(sql)]);
            shapes.count(
                &of[0],
                Run {
                    rows: 2,
                    scanned_rows: 0,
                    steps: 0,
                    error: (time == 7).then(|| {
                        SqlError::new(ErrorKind::Sql, String::new(), rq_sql::Origin::Read)
                    }),
                    elapsed: Duration::from_millis(time),
                    text: None,
                },
            );
        };
        for time in [3, 7, 5] {
            run(format!("SELECT {time}"), time);
        }
        let counts = &shapes.list()[0];
        assert_eq!(
            (counts.sql.as_str(), counts.runs, counts.errors, counts.rows),
            ("SELECT ?", 3, 1, 6)
        );
        assert_eq!(
            (counts.total, counts.longest),
            (Duration::from_millis(15), Duration::from_millis(7))
        );
        let running = shapes.of(&[Statement::new("SELECT slow")]);
        for number in 0..2 * SHAPES_MAX {
            run(format!("SELECT a{number}"), 1);
        }
        shapes.count(&running[0], Run { elapsed: Duration::from_secs(1), ..Run::default() });
        run("SELECT late".to_owned(), 2);
        let list = shapes.list();
        assert!(list.len() <= SHAPES_MAX);
        assert_eq!(
            [0, 1, 2].map(|rank| list[rank].sql.as_str()),
            ["SELECT slow", "SELECT ?", "SELECT late"]
        );
        shapes.forget();
        assert_eq!(shapes.list(), []);
    }
}
