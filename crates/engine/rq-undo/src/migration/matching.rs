//! Finds out from the values what a copy has done: renamed a column, or renumbered the rows.

use std::collections::HashSet;

use rq_history::row::KeyHash;
use rq_sql::ValueRef;

use super::{
    image::{Half, Image},
    net::NetRows,
    table::{MigratedTable, Storage},
};
use crate::equivalence::RenameSearch;

/// The dropped slots whose values have arrived whole in exactly one added slot, each with that one.
pub(super) fn renamed_slots(table: &MigratedTable, rows: &NetRows) -> Vec<(usize, usize)> {
    let mut added = table.added_slots();
    added.retain(|slot| !rows.written_slots.contains(slot));
    let mut search = RenameSearch::new(&table.dropped_slots(), &added);
    for image in settled(rows).filter(|image| image.old.exists() && image.new.exists()) {
        if !search.has_candidates() {
            break;
        }
        search.add_row(|slot| image.old.values[slot], |slot| image.new_value(&table.slots, slot));
    }
    search.finish(|slot| table.slots[slot].default.clone())
}

/// Whether keys were both lost and gained, or a changed row's values reappear under another key.
pub(super) fn is_renumbered(table: &MigratedTable, rows: &NetRows) -> bool {
    if table.storage < Storage::Copied || table.after.is_none() || rows.is_unmatched {
        return false;
    }
    let has_row = |wanted: [bool; 2]| {
        rows.images_where(|versions| versions == wanted).any(|(_, image)| !image.is_concurrent)
    };
    if table.is_replaced() && has_row([true, false]) && has_row([false, true]) {
        return true;
    }
    let mut compared = table.surviving_slots();
    compared.retain(|slot| !table.key.contains(slot));
    // The copy may also have converted or emptied columns. All others have the same values in sum.
    let mut balances = vec![0_u64; table.slots.len()];
    let mut is_changed = vec![false; table.slots.len()];
    let mut is_varied = vec![false; table.slots.len()];
    let mut first_row = None;
    for image in settled(rows).filter(|image| image.old.exists() && image.new.exists()) {
        let first_row = first_row.get_or_insert_with(|| image.new.values.clone());
        for &slot in &compared {
            is_varied[slot] |= image.new.values[slot] != first_row[slot];
            if image.differs(&table.slots, slot) {
                let [old, new] = [&image.old, &image.new].map(|half| values_hash(half, &[slot]));
                balances[slot] = balances[slot].wrapping_add(old).wrapping_sub(new);
                is_changed[slot] = true;
            }
        }
    }
    let subset = |is_kept: &dyn Fn(usize) -> bool| -> Vec<usize> {
        compared.iter().copied().filter(|slot| is_kept(*slot)).collect()
    };
    let mut subsets = vec![
        compared.clone(),
        subset(&|slot| is_varied[slot] || !is_changed[slot]),
        subset(&|slot| balances[slot] == 0),
    ];
    subsets.dedup();
    subsets.retain(|slots| slots.iter().any(|slot| is_changed[*slot]));
    subsets.iter().any(|slots| has_moved_values(rows, slots))
}

impl MigratedTable {
    /// The new rows whose values, including the keys, no old row has.
    pub(crate) fn rows_without_original<'a>(
        &self,
        rows: &'a NetRows,
    ) -> impl Iterator<Item = Image<'a>> {
        let slots = self.surviving_slots();
        let old_rows = rows.images_where(|[is_old, _]| is_old);
        let originals: HashSet<_> =
            old_rows.map(|(_, image)| values_hash(&image.old, &slots)).collect();
        let new_rows = rows.images_where(|[_, is_new]| is_new).map(|(_, image)| image);
        new_rows.filter(move |image| !originals.contains(&values_hash(&image.new, &slots)))
    }
}

/// Whether a copy has converted all values of a row, so that only the key says which row it was.
pub(super) fn is_unrecognizable(table: &MigratedTable, image: &Image<'_>) -> bool {
    let mut slots = table.surviving_slots();
    slots.retain(|slot| !table.key.contains(slot));
    let [old, new] = [&image.old, &image.new].map(|half| -> Vec<_> {
        slots
            .iter()
            .filter_map(|slot| half.values[*slot])
            .filter(|value| *value != ValueRef::Null)
            .collect()
    });
    table.is_replaced()
        && !old.is_empty()
        && !new.is_empty()
        && !old.iter().any(|value| new.contains(value))
}

fn has_moved_values(rows: &NetRows, slots: &[usize]) -> bool {
    let mut seen = [HashSet::new(), HashSet::new()];
    for image in settled(rows) {
        let hashes =
            [&image.old, &image.new].map(|half| half.exists().then(|| values_hash(half, slots)));
        if hashes[0] == hashes[1] {
            continue;
        }
        for (side, hash) in hashes.into_iter().enumerate() {
            if hash.is_some_and(|hash| seen[1 - side].contains(&hash)) {
                return true;
            }
            seen[side].extend(hash);
        }
    }
    false
}

pub(super) fn values_hash(half: &Half<'_>, slots: &[usize]) -> u64 {
    KeyHash::new(0, slots.iter().map(|slot| half.values[*slot].unwrap_or(ValueRef::Null))).short()
}

/// The rows that only the migration has changed.
fn settled(rows: &NetRows) -> impl Iterator<Item = Image<'_>> {
    rows.images().map(|(_, image)| image).filter(|image| !image.is_concurrent)
}
