//! Computes the net changes of one table's rows.
//!
//! The migration's changes reveal the old version of a row, and determine the new one. A change by
//! any other write is made in both versions. The difference is what an undo must revert.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    sync::Arc,
};

use rq_history::{
    WriteId,
    row::{Change, KeyHash, Operation, Side, is_identical},
};
use rq_sql::{Value, ValueRef};

use super::{
    image::{Image, Presence},
    matching,
    table::{MigratedTable, Placement, Sides, Storage},
};

/// The estimated memory of a row, its key or a conflict, without any values.
const ROW_BYTES: usize = 32;
const KEY_BYTES: usize = 56;
const CONFLICT_BYTES: usize = 400;

/// The rows of one table that the migration has touched.
#[derive(Debug, Default)]
pub(crate) struct NetRows {
    slot_count: usize,
    numbers: HashMap<KeyHash, u32>,
    /// The encoded [`Image`]s.
    images: Vec<Box<[u8]>>,
    value_bytes: usize,
    buffer: Vec<u8>,
    /// The number of rows at the end of the migration. A version that they lack does not exist.
    final_count: Option<usize>,
    has_migrated_rows: bool,
    /// Encoded changes by other writes to the new table, which wait for the old rows to be known.
    deferred: Vec<(Arc<Placement>, WriteId, Vec<u8>)>,
    /// The slots in which other writes have set a value in the old table.
    pub(super) written_slots: BTreeSet<usize>,
    /// The conflicts by the number of the row.
    pub(crate) conflicts: BTreeMap<usize, NetConflict>,
    /// The number of the migration's rows that were deleted later, and whose key was used again.
    pub(crate) replaced_count: u64,
    pub(super) is_unmatched: bool,
    /// Whether some row is known only by a key of its stored table, usually the row ID.
    pub(crate) has_own_keys: bool,
}

/// How a later write contradicts a net change.
#[derive(Debug)]
pub(crate) enum NetConflict {
    ValuesSet(Vec<OverwrittenValue>),
    InsertedRowUpdated(WriteId),
    KeyReused(WriteId),
    RowRemoved(WriteId),
}

/// A value that both the migration and a later write have changed.
#[derive(Debug)]
pub(crate) struct OverwrittenValue {
    pub(crate) slot: usize,
    pub(crate) before: Value,
    pub(crate) after: Value,
    pub(crate) write: WriteId,
}

/// A recorded change in its context.
#[derive(Clone, Copy)]
struct RowEvent<'a> {
    table: &'a MigratedTable,
    placement: &'a Placement,
    write: WriteId,
    change: &'a Change<'a>,
}

impl MigratedTable {
    /// Computes the net changes from now on.
    pub(crate) fn track_rows(&mut self) {
        let is_unmatched = self.is_replaced() && self.key.is_empty();
        self.rows =
            Some(NetRows { slot_count: self.slots.len(), is_unmatched, ..NetRows::default() });
    }

    /// Adds a change by the migration.
    pub(crate) fn add_own_change(
        &mut self,
        placement: &Placement,
        write: WriteId,
        change: &Change<'_>,
    ) {
        self.with_rows(|table, rows| rows.add_own(RowEvent { table, placement, write, change }));
    }

    /// Adds a change by another write.
    pub(crate) fn add_other_change(
        &mut self,
        placement: &Arc<Placement>,
        write: WriteId,
        change: &Change<'_>,
    ) {
        self.with_rows(|table, rows| {
            let event = RowEvent { table, placement, write, change };
            let is_migrating = rows.final_count.is_none();
            let keys = event.keys();
            if !is_migrating && !keys.iter().any(|(key, _)| rows.numbers.contains_key(key)) {
                return;
            }
            let [from, to] = keys.map(|(key, _)| rows.number(key));
            if is_migrating && !placement.sides.is_old {
                let mut bytes = Vec::new();
                Change { table: 0, ..change.clone() }.encode(&mut bytes);
                rows.value_bytes += bytes.len() + ROW_BYTES;
                rows.deferred.push((Arc::clone(placement), write, bytes));
            } else {
                rows.replay(event, from, to);
            }
            let is_concurrent = is_migrating && (rows.has_migrated_rows || !placement.sides.is_old);
            if from != to {
                rows.move_row(from, to, Sides { is_old: false, ..placement.sides }, None);
                rows.edit(from, event, |image, _| image.is_concurrent |= is_concurrent);
            }
            rows.edit(to, event, |image, event| {
                image.is_concurrent |= is_concurrent;
                event.change_new_version(image);
            });
        });
    }

    /// Ends the migration. All further changes are those of later writes.
    pub(crate) fn complete(&mut self) {
        let Some(mut rows) = self.rows.take_if(|rows| rows.final_count.is_none()) else { return };
        rows.final_count = Some(rows.images.len());
        for (old, new) in matching::renamed_slots(self, &rows) {
            self.slots[old].after = self.slots[new].after.take();
            self.slots[old].default = self.slots[new].default.take();
            self.slots[old].name = self.slots[new].name.clone();
            self.slots[new].renamed_from = Some(old);
            for number in 0..rows.images.len() {
                let bytes = rows.take(number);
                let mut image = rows.decode(number, &bytes);
                image.new.values.swap(old, new);
                rows.store(number, &image);
            }
        }
        rows.is_unmatched |= matching::is_renumbered(self, &rows);
        let deferred = std::mem::take(&mut rows.deferred);
        for (placement, write, bytes) in &deferred {
            let change = Change::decode(&mut &bytes[..], std::slice::from_ref(&placement.recorded))
                .expect("this module has encoded the change");
            let event = RowEvent { table: self, placement, write: *write, change: &change };
            let [from, to] = event.keys().map(|(key, _)| rows.number(key));
            rows.replay(event, from, to);
            rows.edit(to, event, |image, _| image.is_concurrent = false);
        }
        rows.is_unmatched |= !deferred.is_empty() && matching::is_renumbered(self, &rows);
        self.is_unmatched = rows.is_unmatched;
        self.rows = Some(rows);
    }

    /// Whether nothing but their keys connects the old rows with the new ones.
    pub(super) fn is_replaced(&self) -> bool {
        self.storage == Storage::Rebuilt && self.after.is_some()
    }

    fn with_rows(&mut self, action: impl FnOnce(&Self, &mut NetRows)) {
        if let Some(mut rows) = self.rows.take() {
            action(self, &mut rows);
            self.rows = Some(rows);
        }
    }
}

impl NetRows {
    pub(crate) fn memory_bytes(&self) -> usize {
        self.value_bytes
            + self.images.len() * ROW_BYTES
            + self.numbers.len() * KEY_BYTES
            + self.conflicts.len() * CONFLICT_BYTES
    }

    /// Frees the memory with which rows are found by their keys. No change can be added afterwards.
    pub(crate) fn forget_keys(&mut self) {
        self.numbers = HashMap::new();
    }

    pub(crate) fn count(&self) -> usize {
        self.images.len()
    }

    /// Whether the old and the new version of a row exist.
    pub(crate) fn versions(&self, number: usize) -> [bool; 2] {
        Image::versions(&self.images[number])
    }

    /// All rows, each with its number.
    pub(crate) fn images(&self) -> impl Iterator<Item = (usize, Image<'_>)> {
        self.images_where(|_| true)
    }

    /// The rows that meet a condition on whether their old and their new version exist.
    pub(crate) fn images_where(
        &self,
        condition: impl Fn([bool; 2]) -> bool,
    ) -> impl Iterator<Item = (usize, Image<'_>)> {
        let rows = self.images.iter().enumerate();
        rows.filter(move |(_, bytes)| condition(Image::versions(bytes)))
            .map(|(number, bytes)| (number, self.decode(number, bytes)))
    }

    fn add_own(&mut self, event: RowEvent<'_>) {
        self.has_migrated_rows = true;
        let (sides, operation) = (event.placement.sides, event.change.operation);
        if !sides.is_old && !sides.is_new {
            return;
        }
        let [(old_key, _), (new_key, is_matchable)] = event.keys();
        self.has_own_keys |= !is_matchable;
        let mut number = self.number(old_key);
        let is_duplicate = sides.is_new
            && operation == Operation::Insert
            && Image::versions(&self.images[number])[1];
        self.is_unmatched |= event.table.is_replaced() && (!is_matchable || is_duplicate);
        if sides.is_old {
            let is_another_row = self.edit(number, event, |image, event| {
                let is_another_row = image.is_removed && operation != Operation::Insert;
                if !is_another_row {
                    event.reveal_old_version(image);
                }
                is_another_row
            });
            // A write that is not followed here has used the key again.
            if is_another_row {
                self.numbers.remove(&old_key);
                return self.add_own(event);
            }
        }
        if new_key != old_key {
            let from = std::mem::replace(&mut number, self.number(new_key));
            self.move_row(from, number, sides, None);
        }
        if sides.is_new {
            self.edit(number, event, |image, event| event.change_new_version(image));
        }
    }

    /// Makes another write's change in the old version of a row.
    fn replay(&mut self, event: RowEvent<'_>, from: usize, to: usize) {
        let RowEvent { table, placement, write, change } = event;
        if from != to {
            self.move_row(from, to, Sides { is_old: true, is_new: false }, Some(write));
        } else if change.operation == Operation::Insert {
            self.displace_old_version(to, Some(NetConflict::KeyReused(write)));
        } else if change.operation == Operation::Delete
            && self.final_count.is_some()
            && matching::is_unrecognizable(table, &self.decode(to, &self.images[to]))
        {
            self.displace_old_version(to, Some(NetConflict::RowRemoved(write)));
        }
        let bytes = self.take(to);
        let mut image = self.decode(to, &bytes);
        match (change.operation, image.old.presence) {
            (Operation::Delete, _) => {
                let is_changed = |slot: usize| {
                    let is_declared =
                        table.slots[slot].before.is_some() && !table.slots[slot].is_rowid;
                    is_declared && image.differs(&table.slots, slot)
                };
                image.is_removed =
                    self.final_count.is_some() && (0..self.slot_count).any(is_changed);
                image.old.take();
                self.conflicts.remove(&to);
                return self.store(to, &image);
            }
            (Operation::Update, Presence::Absent) => {
                self.conflicts.entry(to).or_insert(NetConflict::InsertedRowUpdated(write));
                return self.store(to, &image);
            }
            (Operation::Update, _) => {}
            (Operation::Insert, _) => {
                self.replaced_count += u64::from(std::mem::take(&mut image.is_removed));
                if !placement.sides.is_old || self.final_count.is_some() {
                    image.since = write;
                }
            }
        }
        image.old.presence = Presence::Present;
        let is_insert = change.operation == Operation::Insert;
        // Of two columns with the same slot, the older one counts.
        for cell in change.cells.iter().rev().filter(|cell| is_insert || cell.differs()) {
            let Some(slot) = table.slot_of(placement, cell.column) else { continue };
            if !is_insert
                || table.slots[slot].default.as_ref().map(Value::as_ref) != Some(cell.after)
            {
                self.written_slots.insert(slot);
            }
            if let Some(old) = image.old.values[slot].replace(cell.after)
                && !is_insert
                && !is_identical(old, cell.before)
                && !is_identical(old, cell.after)
                && let NetConflict::ValuesSet(values) =
                    self.conflicts.entry(to).or_insert(NetConflict::ValuesSet(Vec::new()))
            {
                self.value_bytes += bytes.len();
                let (before, after) = (old.to_owned(), cell.before.to_owned());
                values.push(OverwrittenValue { slot, before, after, write });
            }
        }
        self.store(to, &image);
    }

    /// Gives some versions of a row another key. `write` is the cause, unless that is the migration.
    fn move_row(&mut self, from: usize, to: usize, sides: Sides, write: Option<WriteId>) {
        if sides.is_old {
            self.displace_old_version(to, write.map(NetConflict::KeyReused));
            if let Some(conflict) = self.conflicts.remove(&from) {
                self.conflicts.insert(to, conflict);
            }
        }
        let (source_bytes, target_bytes) = (self.take(from), self.take(to));
        let mut source = self.decode(from, &source_bytes);
        let mut target = self.decode(to, &target_bytes);
        if sides.is_old {
            (target.old, target.since, target.is_removed) =
                (source.old.take(), source.since, false);
            source.is_removed = false;
        }
        if sides.is_new {
            target.new = source.new.take();
        }
        self.store(from, &source);
        self.store(to, &target);
    }

    /// Frees a key for another row. An old version that has the key becomes a row of its own.
    fn displace_old_version(&mut self, number: usize, conflict: Option<NetConflict>) {
        if !Image::versions(&self.images[number])[0] {
            return;
        }
        let bytes = self.take(number);
        let mut image = self.decode(number, &bytes);
        let mut displaced = image.clone();
        displaced.new.take();
        image.old.take();
        image.is_removed = false;
        self.store(number, &image);
        let conflict = conflict.or(self.conflicts.remove(&number));
        self.conflicts.extend(conflict.map(|conflict| (self.images.len(), conflict)));
        self.images.push(Box::default());
        self.store(self.images.len() - 1, &displaced);
    }

    fn number(&mut self, key: KeyHash) -> usize {
        let next = u32::try_from(self.images.len()).expect("the memory limit bounds the rows");
        let number = *self.numbers.entry(key).or_insert(next);
        if number == next {
            self.images.push(Box::default());
        }
        number as usize
    }

    fn edit<T>(
        &mut self,
        number: usize,
        event: RowEvent<'_>,
        action: impl for<'a> FnOnce(&mut Image<'a>, RowEvent<'a>) -> T,
    ) -> T {
        let bytes = self.take(number);
        let mut image = self.decode(number, &bytes);
        let result = action(&mut image, event);
        self.store(number, &image);
        result
    }

    /// Removes a row, and returns its bytes for [`Self::decode`].
    pub(crate) fn take(&mut self, number: usize) -> Box<[u8]> {
        self.value_bytes -= self.images[number].len();
        std::mem::take(&mut self.images[number])
    }

    pub(crate) fn decode<'a>(&self, number: usize, bytes: &'a [u8]) -> Image<'a> {
        let mut image = Image::decode(bytes, self.slot_count);
        if image.old.presence == Presence::Unknown && Some(number) < self.final_count {
            image.old.presence = Presence::Absent;
        }
        image
    }

    pub(crate) fn store(&mut self, number: usize, image: &Image<'_>) {
        self.buffer.clear();
        image.encode(&mut self.buffer);
        self.value_bytes += self.buffer.len();
        self.images[number] = self.buffer.as_slice().into();
    }
}

impl<'a> RowEvent<'a> {
    /// The row's key before and after the change, each with whether the other table can have it.
    fn keys(self) -> [(KeyHash, bool); 2] {
        match self.change.operation {
            Operation::Insert => [self.key(Side::After); 2],
            Operation::Update => [self.key(Side::Before), self.key(Side::After)],
            Operation::Delete => [self.key(Side::Before); 2],
        }
    }

    fn key(self, side: Side) -> (KeyHash, bool) {
        let Self { table, placement, change, .. } = self;
        let part = |slot: &usize| {
            let mut columns = change.cells.iter().map(|cell| cell.column);
            let column = columns.find(|column| table.slot_of(placement, *column) == Some(*slot))?;
            change.value(column, side).filter(|value| *value != ValueRef::Null)
        };
        if !table.key.is_empty() && table.key.iter().all(|slot| part(slot).is_some()) {
            return (KeyHash::new(0, table.key.iter().filter_map(part)), true);
        }
        let is_new_table = table.storage == Storage::Rebuilt && !placement.sides.is_old;
        let own_key = placement.recorded.key(change, side).unwrap_or_default();
        let domain = 1
            + usize::from(is_new_table)
            + 2 * own_key
                .first()
                .map_or(0, |(column, _)| usize::from(placement.recorded.is_hidden_rowid(*column)));
        (KeyHash::new(domain, own_key.into_iter().map(|(_, value)| value)), false)
    }

    /// The first value that the migration has found in a column is the old one.
    fn reveal_old_version(self, image: &mut Image<'a>) {
        let operation = self.change.operation;
        image.is_removed = operation == Operation::Delete;
        if image.since == WriteId::default() {
            image.since = self.write;
        }
        if image.old.presence == Presence::Unknown {
            let is_inserted = operation == Operation::Insert;
            image.old.presence = if is_inserted { Presence::Absent } else { Presence::Present };
        }
        if !image.old.exists() || operation == Operation::Insert {
            return;
        }
        for cell in &self.change.cells {
            if let Some(role) = self.placement.columns[cell.column]
                && role.sides.is_old
            {
                image.old.values[role.slot].get_or_insert(cell.before);
            }
        }
    }

    fn change_new_version(self, image: &mut Image<'a>) {
        if !self.placement.sides.is_new {
            return;
        }
        if self.change.operation == Operation::Delete {
            image.new.take();
            return;
        }
        image.new.presence = Presence::Present;
        for cell in &self.change.cells {
            if self.placement.columns[cell.column].is_some_and(|role| role.sides.is_new)
                && let Some(slot) = self.table.slot_of(self.placement, cell.column)
            {
                image.new.values[slot] = Some(cell.after);
            }
        }
    }
}
