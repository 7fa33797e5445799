//! A set of byte positions within a chunk.

use std::ops::Range;

/// Sorted ranges that neither overlap nor touch.
#[derive(Default)]
pub(super) struct Ranges(Vec<Range<usize>>);

impl Ranges {
    pub(super) fn insert(&mut self, new: Range<usize>) {
        if new.is_empty() {
            return;
        }
        let first = self.0.partition_point(|it| it.end < new.start);
        let end = self.0.partition_point(|it| it.start <= new.end);
        let join = |a: Range<usize>, b: Range<usize>| a.start.min(b.start)..a.end.max(b.end);
        let merged = self.0.drain(first..end).fold(new, join);
        self.0.insert(first, merged);
    }

    pub(super) fn covers(&self, range: &Range<usize>) -> bool {
        self.0.iter().any(|it| it.start <= range.start && range.end <= it.end)
    }

    /// The parts of the ranges that are before `end`.
    pub(super) fn before(&self, end: usize) -> impl Iterator<Item = Range<usize>> {
        self.0.iter().map(move |it| it.start..it.end.min(end)).filter(|it| !it.is_empty())
    }
}
