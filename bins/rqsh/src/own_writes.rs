//! Remembers the IDs of this shell's writes, in the groups that one `.undo` reverts.

use std::collections::VecDeque;

use rq_history::WriteId;

/// How many writes are remembered, which is also the most that one undo takes.
const WRITES_MAX: usize = 1_000_000;

/// The writes by statement or dot command. A command's group includes the writes of the scripts that it runs.
#[derive(Debug, Default)]
pub(crate) struct OwnWrites {
    /// The number of the group, and the ID unless it is unknown.
    writes: VecDeque<(u64, Option<WriteId>)>,
    last_group: u64,
    /// The groups whose write holds several statements of a script, in ascending order.
    combined_groups: Vec<u64>,
}

impl OwnWrites {
    pub(crate) fn begin_group(&mut self) -> u64 {
        self.last_group += 1;
        self.last_group
    }

    /// Begins the group of a write that holds several statements.
    pub(crate) fn begin_combined_group(&mut self) -> u64 {
        let group = self.begin_group();
        self.combined_groups.push(group);
        group
    }

    /// Whether undoing the last group would revert more than one statement or command.
    pub(crate) fn is_last_combined(&self) -> bool {
        self.writes
            .back()
            .is_some_and(|(group, _)| self.combined_groups.binary_search(group).is_ok())
    }

    pub(crate) fn end_group(&mut self, group: u64, ids: impl Iterator<Item = Option<WriteId>>) {
        for (nested, _) in self.writes.iter_mut().rev().take_while(|(nested, _)| *nested > group) {
            *nested = group;
        }
        self.writes.extend(ids.map(|id| (group, id)));
        if self.writes.len() > WRITES_MAX {
            self.writes.drain(..self.writes.len() - WRITES_MAX);
            // The oldest group may be incomplete now.
            self.writes[0].1 = None;
        }
    }

    /// The IDs of the last group, or none if there is no group. `None` if an ID is unknown.
    pub(crate) fn last(&self) -> Option<Vec<WriteId>> {
        self.writes.range(self.start_of_last()..).map(|(_, id)| *id).collect()
    }

    pub(crate) fn clear(&mut self) {
        self.writes.clear();
    }

    pub(crate) fn forget_last(&mut self) {
        self.writes.truncate(self.start_of_last());
    }

    /// Forgets writes that were undone by their IDs.
    pub(crate) fn forget(&mut self, undone: &[WriteId]) {
        self.writes.retain(|(_, id)| id.is_none_or(|id| !undone.contains(&id)));
    }

    fn start_of_last(&self) -> usize {
        let last = self.writes.back().map_or(0, |(group, _)| *group);
        self.writes.partition_point(|(group, _)| *group < last)
    }
}
