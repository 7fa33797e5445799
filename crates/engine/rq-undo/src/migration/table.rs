//! One table as the user sees it, before and after a migration.

use rq_history::{
    has_name,
    row::{Side, Table},
};
use rq_sql::Value;

use super::net::NetRows;

/// A table that keeps its identity through renames and rebuilds.
#[derive(Debug, Default)]
pub(crate) struct MigratedTable {
    /// `None` if the migration has created the table.
    pub(crate) before: Option<Table>,
    /// `None` if the migration has dropped the table.
    pub(crate) after: Option<Table>,
    /// All names of the table, including temporary ones.
    pub(crate) names: Vec<String>,
    pub(crate) slots: Vec<Slot>,
    /// The slots by which the rows of both versions are matched; empty if there are none.
    pub(crate) key: Vec<usize>,
    pub(crate) storage: Storage,
    /// The highest `AUTOINCREMENT` counter of the dropped instances.
    pub(crate) sequence: Option<i64>,
    /// The net changes of the rows, if they are computed.
    pub(crate) rows: Option<NetRows>,
    /// Whether the old rows cannot be matched with the new ones. Known once the rows are complete.
    pub(crate) is_unmatched: bool,
}

/// What a migration has done to the stored table, from the least to the most.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Storage {
    #[default]
    Unchanged,
    /// The table was created, dropped or renamed, or columns were added or renamed.
    Altered,
    /// A column was dropped, or a constraint was changed.
    Reshaped,
    /// An undo has copied the rows, with their keys and row IDs.
    Copied,
    /// Another table has taken the place of this one.
    Rebuilt,
}

/// A column that keeps its identity.
#[derive(Clone, Debug, Default)]
pub(crate) struct Slot {
    /// The latest name.
    pub(crate) name: String,
    /// The position in the table before the migration.
    pub(crate) before: Option<usize>,
    /// The position in the table after the migration.
    pub(crate) after: Option<usize>,
    /// Whether the migration has added the column.
    pub(crate) is_added: bool,
    pub(crate) is_rowid: bool,
    /// The constant default after the migration, which rows without a recorded value have.
    pub(crate) default: Option<Value>,
    /// The slot whose values have arrived whole in this one, and which replaces this one.
    pub(crate) renamed_from: Option<usize>,
}

/// Where the recorded rows of some table belong.
#[derive(Debug)]
pub(crate) struct Placement {
    /// The position of the [`MigratedTable`].
    pub(crate) table: usize,
    pub(crate) recorded: Table,
    /// The role of each recorded column that is not generated.
    pub(crate) columns: Vec<Option<ColumnRole>>,
    pub(crate) sides: Sides,
    /// Whether the table is still being filled under a temporary name.
    pub(crate) is_temporary: bool,
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ColumnRole {
    pub(crate) slot: usize,
    pub(crate) sides: Sides,
}

/// Which versions of a row a stored table or column holds. Without a rebuild, it holds both.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Sides {
    /// Whether the migration found its values there.
    pub(crate) is_old: bool,
    /// Whether the migration left its values there.
    pub(crate) is_new: bool,
}

impl Slot {
    /// The position in the table on one side of the migration.
    pub(crate) fn position(&self, side: Side) -> Option<usize> {
        if side == Side::Before { self.before } else { self.after }
    }
}

impl MigratedTable {
    /// The name after the migration, or the last one that users knew.
    pub(crate) fn name(&self) -> &str {
        let known = self.after.as_ref().or(self.before.as_ref());
        known.map_or(&self.names[0], |table| &table.name)
    }

    /// Whether the list has the table's name from before or after the migration.
    pub(crate) fn is_among(&self, names: &[String]) -> bool {
        self.before.iter().chain(&self.after).any(|table| has_name(names, &table.name))
    }

    /// Whether the recorded changes cannot simply be reverted one by one.
    pub(crate) fn needs_net_rows(&self) -> bool {
        self.before.is_some() && self.storage >= Storage::Reshaped
    }

    /// The slot of a recorded column.
    pub(crate) fn slot_of(&self, placement: &Placement, column: usize) -> Option<usize> {
        let slot = placement.columns[column]?.slot;
        Some(self.slots[slot].renamed_from.unwrap_or(slot))
    }

    /// The slots that both versions of the table declare.
    pub(crate) fn surviving_slots(&self) -> Vec<usize> {
        self.slots_where(|slot| slot.before.is_some() && slot.after.is_some())
    }

    pub(crate) fn dropped_slots(&self) -> Vec<usize> {
        self.slots_where(|slot| slot.before.is_some() && slot.after.is_none())
    }

    pub(crate) fn added_slots(&self) -> Vec<usize> {
        self.slots_where(|slot| slot.is_added && slot.after.is_some())
    }

    fn slots_where(&self, condition: impl Fn(&Slot) -> bool) -> Vec<usize> {
        let is_wanted = |slot: &usize| !self.slots[*slot].is_rowid && condition(&self.slots[*slot]);
        (0..self.slots.len()).filter(is_wanted).collect()
    }
}
