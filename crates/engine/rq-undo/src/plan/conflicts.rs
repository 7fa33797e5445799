//! Rules 1 to 4, which compare the chosen changes with the changes that stay.
//!
//! Chosen changes are numbered in their order. Those that share a key form a *group*, which is reverted or skipped whole.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap, HashSet, VecDeque},
    sync::Arc,
};

use rq_history::WriteId;

use super::schema::Footprint;

/// A write whose changes stay.
#[derive(Debug)]
pub(super) struct LaterWrite {
    pub(super) id: WriteId,
    pub(super) user: Option<String>,
}

/// Why a row is in conflict.
#[derive(Clone, Debug)]
pub(super) struct Conflict {
    pub(super) cause: Cause,
    /// `None` if the cause is another skipped row, or the state of the database.
    pub(super) write: Option<Arc<LaterWrite>>,
}

#[derive(Clone, Debug)]
pub(super) enum Cause {
    ColumnsSet(Vec<usize>),
    /// The columns were assigned the values that they had.
    ColumnsReassigned(Vec<usize>),
    InsertedRowUpdated,
    RowRemoved,
    KeyReused,
    ParentKeyReused,
    RowReferenced,
    SharesKey,
    /// Rules 5 and 6, with a message.
    Rejected(String),
}

/// What the chosen changes so far have done under one key.
#[derive(Debug, Default)]
struct KeyState {
    last_change: usize,
    /// A bit for each of the first 64 columns. The others are in [`Conflicts::further_columns`].
    columns: u64,
    is_inserted: bool,
}

#[derive(Debug)]
struct ChosenChange {
    /// The first chosen change of the same row.
    row: usize,
    /// Leads to the first change of the group.
    earlier: usize,
    /// The next change in the circular list of the group.
    next: usize,
    is_skipped: bool,
    /// Whether the change is skipped because a later chosen one has taken it back.
    is_cancelled: bool,
}

/// The state of the rules.
#[derive(Debug, Default)]
pub(super) struct Conflicts {
    changes: Vec<ChosenChange>,
    keys: HashMap<u64, KeyState>,
    /// The keys and columns for which a [`KeyState`] has no bit.
    further_columns: BTreeSet<(u64, usize)>,
    /// The number of references and parent keys in all chosen changes.
    link_count: usize,
    /// For each parent key, the changes whose inverse makes a row refer to it, in ascending order.
    restored_references: HashMap<u64, VecDeque<usize>>,
    /// For each parent key, the changes whose inverse removes it, in ascending order.
    removed_parents: HashMap<u64, VecDeque<usize>>,
    /// The parent keys to which changes that are left out have made rows refer.
    kept_references: HashSet<u64>,
    /// The parent keys that changes which stay have removed. Only references to these can be newly dangling.
    pub(super) lost_parents: HashSet<u64>,
    /// The rows in conflict, by their first change.
    pub(super) rows: BTreeMap<usize, Conflict>,
    /// The rows whose groups are not skipped yet.
    unsettled: Vec<usize>,
    /// Whether only net changes follow. An update of those needs no entry in `keys`.
    pub(super) has_all_later_changes: bool,
}

impl Conflicts {
    /// The estimated memory, at the moment when the hash tables grow.
    pub(super) fn memory_bytes(&self) -> usize {
        let other_keys =
            self.further_columns.len() + self.kept_references.len() + self.lost_parents.len();
        48 * self.changes.len()
            + 112 * self.keys.len()
            + 176 * self.parent_key_count()
            + 16 * self.link_count
            + 32 * other_keys
            + 192 * self.rows.len()
    }

    /// The number of distinct parent keys that the undo needs or removes.
    pub(super) fn parent_key_count(&self) -> usize {
        self.restored_references.len() + self.removed_parents.len()
    }

    /// Adds the next chosen change.
    pub(super) fn choose(&mut self, footprint: &Footprint) {
        let number = self.changes.len();
        self.changes.push(ChosenChange {
            row: number,
            earlier: number,
            next: number,
            is_skipped: false,
            is_cancelled: false,
        });
        let new_key = footprint.new_key.filter(|key| Some(*key) != footprint.old_key);
        let mut is_inserted = footprint.old_key.is_none();
        let old_key = footprint
            .old_key
            .filter(|key| !self.has_all_later_changes || Some(*key) != footprint.new_key);
        for (position, key) in old_key.into_iter().chain(new_key).enumerate() {
            let state = self
                .keys
                .entry(key)
                .or_insert_with(|| KeyState { last_change: number, ..KeyState::default() });
            let previous = std::mem::replace(&mut state.last_change, number);
            for column in footprint.columns.iter().chain(&footprint.linked_columns) {
                if *column < 64 {
                    state.columns |= 1 << column;
                } else {
                    self.further_columns.insert((key, *column));
                }
            }
            is_inserted |= state.is_inserted;
            state.is_inserted = is_inserted;
            if position == 0 {
                self.changes[number].row = self.changes[previous].row;
            }
            self.join_groups(previous, number);
        }
        if let Some((old_key, new_key)) = footprint.old_key.zip(new_key)
            && let [Some(old), Some(new)] = self.keys.get_disjoint_mut([&old_key, &new_key])
        {
            new.columns |= old.columns;
            let further = self.further_columns.range((old_key, 0)..=(old_key, usize::MAX));
            let moved: Vec<_> = further.map(|(_, column)| (new_key, *column)).collect();
            self.further_columns.extend(moved);
        }
        self.link_count += footprint.old_references.len() + footprint.new_parent_keys.len();
        for key in &footprint.old_references {
            self.restored_references.entry(*key).or_default().push_back(number);
        }
        for key in &footprint.new_parent_keys {
            self.removed_parents.entry(*key).or_default().push_back(number);
            if self.kept_references.contains(key) {
                self.mark(number, Cause::RowReferenced, None);
            }
        }
    }

    /// Compares a change that stays with the chosen changes so far, from the number `first` on.
    pub(super) fn keep(&mut self, footprint: &Footprint, write: &Arc<LaterWrite>, first: usize) {
        let state_of =
            |key: Option<u64>| self.keys.get(&key?).filter(|state| state.last_change >= first);
        let mut found = Vec::new();
        if footprint.old_key != footprint.new_key {
            found.extend(
                state_of(footprint.old_key).map(|state| (state.last_change, Cause::RowRemoved)),
            );
            found.extend(
                state_of(footprint.new_key).map(|state| (state.last_change, Cause::KeyReused)),
            );
        } else if let Some((key, state)) = footprint.old_key.zip(state_of(footprint.old_key)) {
            let shared = self.chosen_columns(key, state, &footprint.columns);
            if state.is_inserted && !footprint.columns.is_empty() {
                found.push((state.last_change, Cause::InsertedRowUpdated));
            } else if !shared.is_empty() {
                found.push((state.last_change, Cause::ColumnsSet(shared)));
            }
        }
        for (keys, lists, cause) in [
            (&footprint.new_parent_keys, &mut self.restored_references, Cause::ParentKeyReused),
            (&footprint.new_references, &mut self.removed_parents, Cause::RowReferenced),
        ] {
            for key in keys {
                let Some(list) = lists.get_mut(key) else { continue };
                let start = list.partition_point(|change| *change < first);
                found.extend(list.drain(start..).map(|change| (change, cause.clone())));
            }
        }
        let needed = footprint
            .old_parent_keys
            .iter()
            .filter(|key| self.restored_references.contains_key(key));
        self.lost_parents.extend(needed);
        for (change, cause) in found {
            self.mark(change, cause, Some(write));
        }
    }

    /// Like [`Self::keep`], for the columns that an update has assigned under a key. That call follows, and replaces
    /// the cause if the update has also changed them.
    pub(super) fn keep_assignments(
        &mut self,
        key: u64,
        columns: &[usize],
        write: &Arc<LaterWrite>,
        first: usize,
    ) {
        let Some(state) = self.keys.get(&key).filter(|state| state.last_change >= first) else {
            return;
        };
        let shared = if state.is_inserted {
            columns.to_vec()
        } else {
            self.chosen_columns(key, state, columns)
        };
        if !shared.is_empty() {
            self.mark(state.last_change, Cause::ColumnsReassigned(shared), Some(write));
        }
    }

    /// Those of `columns` that the chosen changes have set under a key.
    fn chosen_columns(&self, key: u64, state: &KeyState, columns: &[usize]) -> Vec<usize> {
        let is_set = |column: &usize| {
            if *column < 64 {
                state.columns & (1 << column) != 0
            } else {
                self.further_columns.contains(&(key, *column))
            }
        };
        columns.iter().copied().filter(is_set).collect()
    }

    /// Adds a change of a chosen write that the user has left out. Unlike other changes that stay, it also counts for
    /// the chosen changes after it.
    pub(super) fn leave_out(&mut self, footprint: &Footprint, write: &Arc<LaterWrite>) {
        self.keep(footprint, write, 0);
        self.kept_references.extend(&footprint.new_references);
        self.lost_parents.extend(&footprint.old_parent_keys);
    }

    /// Puts the row of a change in conflict. Conflicts in columns add up, and any other cause replaces them.
    /// A reassignment is the weakest cause.
    pub(super) fn mark(
        &mut self,
        change: usize,
        mut cause: Cause,
        write: Option<&Arc<LaterWrite>>,
    ) {
        if self.changes[change].is_cancelled {
            return;
        }
        let row = self.changes[change].row;
        match (self.rows.get(&row).map(|known| &known.cause), &mut cause) {
            (None, _) => self.unsettled.push(row),
            (Some(_), Cause::ColumnsReassigned(_)) => return,
            (Some(Cause::ColumnsSet(known)), Cause::ColumnsSet(columns)) => {
                columns.retain(|column| !known.contains(column));
                if columns.is_empty() {
                    return;
                }
                columns.extend(known);
            }
            (Some(Cause::ColumnsSet(_) | Cause::ColumnsReassigned(_)), _) if write.is_some() => {}
            (Some(_), _) => return,
        }
        self.rows.insert(row, Conflict { cause, write: write.cloned() });
    }

    /// Skips the groups of the rows in conflict. Their changes stay, which can put further rows in conflict.
    pub(super) fn settle(&mut self, footprint_of: impl Fn(usize) -> Footprint) {
        while let Some(mut number) = self.unsettled.pop() {
            while !std::mem::replace(&mut self.changes[number].is_skipped, true) {
                self.mark(number, Cause::SharesKey, None);
                let footprint = footprint_of(number);
                for key in &footprint.new_parent_keys {
                    let Some(list) = self.restored_references.get_mut(key) else { continue };
                    let end = list.partition_point(|change| *change < number);
                    for earlier in list.drain(..end).collect::<Vec<_>>() {
                        self.mark(earlier, Cause::ParentKeyReused, None);
                    }
                }
                for key in &footprint.new_references {
                    for parent in self.removed_parents.remove(key).unwrap_or_default() {
                        self.mark(parent, Cause::RowReferenced, None);
                    }
                }
                self.lost_parents.extend(footprint.old_parent_keys);
                number = self.changes[number].next;
            }
        }
    }

    /// The only chosen change under a key, unless it is in conflict.
    pub(super) fn sole_change(&self, key: u64) -> Option<usize> {
        let number = self.keys.get(&key)?.last_change;
        (self.changes[number].next == number && !self.rows.contains_key(&number)).then_some(number)
    }

    /// Treats the [`Self::sole_change`] under a key as if it had never been made.
    pub(super) fn cancel(&mut self, key: u64) {
        if let Some(state) = self.keys.remove(&key) {
            let change = &mut self.changes[state.last_change];
            (change.is_skipped, change.is_cancelled) = (true, true);
        }
    }

    pub(super) fn is_cancelled(&self, change: usize) -> bool {
        self.changes[change].is_cancelled
    }

    pub(super) fn is_skipped(&self, change: usize) -> bool {
        self.changes[change].is_skipped
    }

    /// The first chosen change of the same row.
    pub(super) fn row_of(&self, change: usize) -> usize {
        self.changes[change].row
    }

    /// Makes two changes stay or go together.
    pub(super) fn join_groups(&mut self, left: usize, right: usize) {
        if self.is_cancelled(left) || self.is_cancelled(right) {
            return;
        }
        let (left, right) = (self.first_of_group(left), self.first_of_group(right));
        // Swapping the successors of two members joins two circular lists.
        if let Ok([first, second]) =
            self.changes.get_disjoint_mut([left.min(right), left.max(right)])
        {
            second.earlier = first.earlier;
            std::mem::swap(&mut first.next, &mut second.next);
        }
    }

    fn first_of_group(&mut self, mut change: usize) -> usize {
        while self.changes[change].earlier != change {
            let shortcut = self.changes[self.changes[change].earlier].earlier;
            self.changes[change].earlier = shortcut;
            change = shortcut;
        }
        change
    }
}
