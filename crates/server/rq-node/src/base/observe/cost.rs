//! Estimates how long a request will take, from the recent statements of its shapes.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use super::shapes::Shape;

/// The assumed cost of a request while an earlier one of its shape is being measured.
const PROVISIONAL_COST: Duration = Duration::from_millis(25);

/// A request is large if it has more bytes than this.
const LARGE_BYTES: usize = 64 << 10;
/// What the leader spends on a byte of a large request besides running it: it is copied, encrypted,
/// logged and recorded in the history.
const NANOSECONDS_PER_BYTE: u64 = 10;

/// A moving average of durations that rises faster than it falls. Concurrent updates may be lost.
#[derive(Debug, Default)]
pub(crate) struct RecentCost {
    /// Zero until the first sample.
    nanoseconds: AtomicU64,
}

impl RecentCost {
    pub(crate) fn get(&self) -> Option<Duration> {
        let nanoseconds = self.nanoseconds.load(Ordering::Relaxed);
        (nanoseconds > 0).then(|| Duration::from_nanos(nanoseconds))
    }

    pub(crate) fn record(&self, sample: Duration) {
        let average = match self.get() {
            None => sample,
            Some(average) if sample > average => average + sample.abs_diff(average) / 2,
            Some(average) => sample + sample.abs_diff(average) * 3 / 4,
        };
        let nanoseconds = u64::try_from(average.as_nanos()).unwrap_or(u64::MAX);
        self.nanoseconds.store(nanoseconds.max(1), Ordering::Relaxed);
    }
}

/// What admission knows about the statements of one shape.
#[derive(Debug, Default)]
pub(crate) struct ShapeCost {
    pub(crate) recent: RecentCost,
    /// What every run counts as, in a simulation.
    fixed: Option<Duration>,
    /// Whether a statement of this shape has asked for admission.
    is_requested: AtomicBool,
    /// The number of requests that wait for admission, and end with a statement of this shape.
    pub(super) waiting: AtomicU64,
}

impl ShapeCost {
    pub(super) fn new(fixed: Option<Duration>) -> Self {
        Self { fixed, ..Self::default() }
    }

    /// Records a run that has taken this long, and returns what it counts as.
    pub(crate) fn record_run(&self, elapsed: Duration) -> Duration {
        let cost = self.fixed.unwrap_or(elapsed);
        self.recent.record(cost);
        cost
    }
}

/// The work that a request asks for. The default costs nothing.
#[derive(Clone, Debug, Default)]
pub(crate) struct Demand {
    shapes: Vec<Arc<Shape>>,
    /// If the request is the first of one of its shapes: what other new shapes have cost.
    first_cost: Option<Duration>,
    /// The cost of the request's size; zero unless it is large.
    transfer_cost: Duration,
}

impl Demand {
    /// The demand of statements with these shapes, and this size in all.
    pub(super) fn new(shapes: Vec<Arc<Shape>>, bytes: usize, new_shape_cost: &RecentCost) -> Self {
        let mut is_first = false;
        for shape in shapes.iter().filter(|shape| shape.cost.recent.get().is_none()) {
            is_first |= !shape.cost.is_requested.swap(true, Ordering::Relaxed);
        }
        let first_cost = is_first.then(|| new_shape_cost.get().unwrap_or_default());

        let large_bytes = if bytes > LARGE_BYTES { bytes as u64 } else { 0 };
        let transfer_cost = Duration::from_nanos(large_bytes.saturating_mul(NANOSECONDS_PER_BYTE));
        Self { shapes, first_cost, transfer_cost }
    }

    /// Whether the request's size matters for its cost.
    pub(crate) fn is_large(&self) -> bool {
        !self.transfer_cost.is_zero()
    }

    /// The shapes, one for each statement.
    pub(crate) fn shapes(&self) -> &[Arc<Shape>] {
        &self.shapes
    }

    /// The expected time of all statements.
    pub(crate) fn cost(&self) -> Duration {
        let measured = self.shapes.iter().filter_map(|shape| shape.cost.recent.get());
        let measured = measured.fold(self.transfer_cost, Duration::saturating_add);
        if self.is_measured() {
            return measured;
        }
        measured.saturating_add(self.first_cost.unwrap_or(PROVISIONAL_COST))
    }

    /// Whether statements of all the shapes have run.
    pub(crate) fn is_measured(&self) -> bool {
        self.shapes.iter().all(|shape| shape.cost.recent.get().is_some())
    }

    /// Whether no earlier request has had one of the shapes.
    pub(crate) fn is_first(&self) -> bool {
        self.first_cost.is_some()
    }

    /// Counts the request as waiting, for the list of statements.
    pub(crate) fn begin_waiting(&self) {
        if let Some(shape) = self.listed_shape() {
            shape.cost.waiting.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Undoes [`Self::begin_waiting`].
    pub(crate) fn end_waiting(&self) {
        if let Some(shape) = self.listed_shape() {
            shape.cost.waiting.fetch_sub(1, Ordering::Relaxed);
        }
    }

    /// The last statement stands for the request, since the first ones may be a session's settings.
    fn listed_shape(&self) -> Option<&Arc<Shape>> {
        self.shapes.last()
    }
}
