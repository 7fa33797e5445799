//! Generates values of `INTEGER PRIMARY KEY` columns that concurrent transactions do not share.
//!
//! 1. An insert of a concurrent transaction takes an ID above all reserved ones. The statement
//!    records its IDs, the leader reserves them, and every later run of the statement uses them.
//! 2. A recorded ID that another row has taken is a conflict.
//! 3. Every other generated ID lies above the *floor* of its table, which is the highest reserved
//!    ID. Entries carry the floors, so applying an entry does not depend on the reservations.
//! 4. Nothing is reserved while an ordinary write is in flight, because its IDs are not yet known.
//! 5. A lost reservation is made again. With `AUTOINCREMENT` that succeeds only above the counter,
//!    because a lower ID may have been used and deleted meanwhile.
//!
//! SQL also depends on the order of IDs, as in `max(id)` or the last row of a ledger. A transaction
//! is *overtaken* in a table if an earlier write has stored a higher ID than one of its own there.
//! That is usually harmless, but it is a conflict (`order`) in these cases:
//!
//! 6. One of its searches could match such a row by the equality terms of an index, whatever its
//!    ranges and its `LIMIT`. A scan matches every row. Or its own IDs do not ascend.
//! 7. Before or in the statement that drew the ID, it has changed a row that an overtaking write
//!    has changed too (`rows`). A leader that has not seen all such writes assumes so.
//!
//! Rules 1, 3 and 4 prevent needless conflicts, and the others are needed for safety. Without
//! reservations, the IDs are exactly SQLite's.

pub(crate) mod generator;
pub(crate) mod hook;
pub(crate) mod order;
pub(crate) mod reservations;
mod rows;

/// Consecutive IDs that a statement has generated for one table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdRange {
    /// The table's name, as the schema spells it.
    pub table: String,
    /// The first ID.
    pub first: i64,
    /// The last ID, which is included.
    pub last: i64,
}

/// The ID above which the new IDs of a table lie, unless they are recorded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdFloor {
    /// The table's name, as the schema spells it.
    pub table: String,
    /// The highest reserved ID.
    pub id: i64,
}

/// Raises `floors` to at least `minimums`, and returns whether any floor has changed.
pub(crate) fn raise_floors(floors: &mut Vec<IdFloor>, minimums: Vec<IdFloor>) -> bool {
    let mut has_changed = false;
    for minimum in minimums {
        match floors.iter_mut().find(|floor| floor.table == minimum.table) {
            Some(floor) if floor.id >= minimum.id => continue,
            Some(floor) => *floor = minimum,
            None => floors.push(minimum),
        }
        has_changed = true;
    }
    has_changed
}
