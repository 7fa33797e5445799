//! The rows that one write has changed, as far as the order of generated IDs depends on them.

use crate::prng::mix;

/// A write that changes more rows is assumed to change all rows.
const ROWS_MAX: usize = 512;

/// A hash of a row's table and key. A collision can only cause a needless conflict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct RowHash(u64);

impl RowHash {
    pub(super) fn new(root_page: u32, key: i64) -> Self {
        Self(mix(mix(root_page.into()) ^ key.cast_unsigned()))
    }

    /// The hash that represents all deleted rows of a table.
    pub(super) fn any_deleted(root_page: u32) -> Self {
        Self::new(root_page, i64::MIN)
    }
}

/// A set of rows of limited size.
#[derive(Debug, Default)]
pub(super) struct RowSet {
    sorted: Vec<RowHash>,
    has_all: bool,
}

impl RowSet {
    pub(super) fn insert(&mut self, row: RowHash) {
        if self.has_all || self.sorted.len() == ROWS_MAX {
            self.insert_all();
        } else if let Err(position) = self.sorted.binary_search(&row) {
            self.sorted.insert(position, row);
        }
    }

    pub(super) fn insert_all(&mut self) {
        *self = Self { sorted: Vec::new(), has_all: true };
    }

    pub(super) fn is_empty(&self) -> bool {
        self.sorted.is_empty() && !self.has_all
    }

    fn intersects(&self, other: &Self) -> bool {
        if self.has_all || other.has_all {
            return !self.is_empty() && !other.is_empty();
        }
        self.sorted.iter().any(|row| other.sorted.binary_search(row).is_ok())
    }
}

/// What one request or transaction has written.
#[derive(Debug, Default)]
pub(super) struct WrittenRows {
    pub(super) rows: RowSet,
    /// The highest ID that was stored in each table.
    pub(super) highest_ids: Vec<(String, i64)>,
}

impl WrittenRows {
    pub(super) fn record_id(&mut self, table: &str, id: i64) {
        match self.highest_ids.iter_mut().find(|(name, _)| name == table) {
            Some((_, highest)) => *highest = id.max(*highest),
            None => self.highest_ids.push((table.to_owned(), id)),
        }
    }

    /// Whether this write has stored a higher ID than `id`, and has changed one of `rows`.
    pub(super) fn overtakes(&self, table: &str, id: i64, rows: &RowSet) -> bool {
        self.highest_ids.iter().any(|(name, highest)| *highest > id && name == table)
            && rows.intersects(&self.rows)
    }
}
