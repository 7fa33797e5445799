//! The IDs that the leader has reserved for open concurrent transactions. They exist only in memory.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Mutex,
    time::Instant,
};

use rq_sync::lock;

use super::{IdFloor, IdRange, rows::WrittenRows};

/// How many writes are remembered for the transactions that they may have overtaken.
const WRITES_MAX: usize = 2048;

/// The reserved IDs of one database.
#[derive(Debug, Default)]
pub struct IdReservations(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// The transactions that may reserve IDs.
    owners: BTreeMap<u64, Owner>,
    /// The disjoint reservations of each table, by their first ID.
    tables: BTreeMap<String, BTreeMap<i64, Reservation>>,
    /// The latest writes to tables with reservations, each with its time.
    writes: VecDeque<(u64, WrittenRows)>,
    /// The time of the last write that `writes` lacks.
    forgotten_until: u64,
    /// A logical clock, which orders draws and writes.
    clock: u64,
}

#[derive(Debug)]
struct Owner {
    expiry: Instant,
    /// The time of the transaction's first reservation; 0 if unknown writes have overtaken it.
    first_draw: Option<u64>,
}

#[derive(Clone, Copy, Debug)]
struct Reservation {
    last: i64,
    owner: u64,
}

impl IdReservations {
    /// Lets a transaction make and keep reservations until `expiry`.
    pub fn renew(&self, owner: u64, expiry: Instant) {
        lock(&self.0).owners.entry(owner).or_insert(Owner { expiry, first_draw: None }).expiry =
            expiry;
    }

    /// Removes the reservations of a transaction that has ended.
    pub fn release(&self, owner: u64) {
        lock(&self.0).release(owner);
    }

    /// Removes the reservations that were not renewed in time.
    pub fn expire(&self, now: Instant) {
        let mut state = lock(&self.0);
        let expired = state.owners.iter().filter(|(_, owner)| owner.expiry <= now);
        for owner in expired.map(|(owner, _)| *owner).collect::<Vec<_>>() {
            state.release(owner);
        }
    }

    /// Reserves the IDs that a statement has just generated, if `condition` holds, and returns
    /// whether it did. No entry can read its floors between the check and the reservation.
    pub fn reserve_if(
        &self,
        owner: u64,
        ids: &[IdRange],
        condition: impl FnOnce() -> bool,
    ) -> bool {
        let mut state = lock(&self.0);
        if !condition() {
            return false;
        }
        for range in ids {
            state.insert(&range.table, range.first, Reservation { last: range.last, owner });
        }
        true
    }

    /// The highest reserved ID of each table.
    pub fn floors(&self) -> Vec<IdFloor> {
        let state = lock(&self.0);
        let floor =
            |table: &String| Some(IdFloor { table: table.clone(), id: state.highest(table)? });
        state.tables.keys().filter_map(floor).collect()
    }

    /// The position of a transaction in the order of draws. One without IDs gets the next position.
    pub fn draw_order(&self, owner: u64) -> u64 {
        let mut state = lock(&self.0);
        let now = state.tick();
        state.owners.get(&owner).and_then(|owner| owner.first_draw).unwrap_or(now)
    }

    /// Remembers committed writes.
    pub(super) fn record_writes(&self, writes: impl Iterator<Item = WrittenRows>) {
        let mut state = lock(&self.0);
        for write in writes {
            if write.highest_ids.iter().any(|(table, _)| state.tables.contains_key(table)) {
                let now = state.tick();
                state.writes.push_back((now, write));
            }
            if state.writes.len() > WRITES_MAX
                && let Some((time, _)) = state.writes.pop_front()
            {
                state.forgotten_until = time;
            }
        }
    }

    /// Records a write whose rows are not known.
    pub(crate) fn record_unknown_write(&self) {
        let mut state = lock(&self.0);
        state.writes.clear();
        state.forgotten_until = state.tick();
    }

    /// Whether `test` holds for a write after the first draw of `owner`; `None` if that is unknown.
    pub(super) fn any_write_since_draw(
        &self,
        owner: u64,
        test: impl Fn(&WrittenRows) -> bool,
    ) -> Option<bool> {
        let state = lock(&self.0);
        let first_draw = state.owners.get(&owner)?.first_draw?;
        if first_draw <= state.forgotten_until {
            return None;
        }
        let mut later = state.writes.iter().rev().take_while(|(time, _)| *time > first_draw);
        Some(later.any(|(_, write)| test(write)))
    }

    pub(crate) fn is_empty(&self) -> bool {
        lock(&self.0).tables.is_empty()
    }

    /// Removes all reservations, because any ID may have been used without notice.
    pub(crate) fn clear(&self) {
        lock(&self.0).tables.clear();
    }

    pub(super) fn highest(&self, table: &str) -> Option<i64> {
        lock(&self.0).highest(table)
    }

    /// Whether `owner` may use a recorded ID. A lost reservation is made again, unless the ID
    /// `is_late`, so below the one that SQLite would generate, and its table `has_counter`.
    pub(super) fn claim(
        &self,
        owner: u64,
        table: &str,
        id: i64,
        is_late: bool,
        has_counter: bool,
    ) -> bool {
        let mut state = lock(&self.0);
        if let Some((_, reservation)) = state.find(table, id) {
            return reservation.owner == owner;
        }
        if is_late && let Some(owner) = state.owners.get_mut(&owner) {
            owner.first_draw = Some(0);
        }
        let may_regain = !is_late || !has_counter;
        if may_regain {
            let previous = state.find(table, id.saturating_sub(1));
            let first = match previous {
                Some((first, reservation)) if reservation.owner == owner => first,
                _ => id,
            };
            state.insert(table, first, Reservation { last: id, owner });
        }
        may_regain
    }

    /// Ends the reservation of an ID that another writer than its owner has used.
    pub(super) fn record_use(&self, transaction: Option<u64>, table: &str, id: i64) {
        let mut state = lock(&self.0);
        if let Some((first, reservation)) = state.find(table, id)
            && Some(reservation.owner) != transaction
            && let Some(reservations) = state.tables.get_mut(table)
        {
            reservations.remove(&first);
        }
    }
}

impl State {
    fn tick(&mut self) -> u64 {
        self.clock += 1;
        self.clock
    }

    fn highest(&self, table: &str) -> Option<i64> {
        Some(self.tables.get(table)?.last_key_value()?.1.last)
    }

    /// The reservation that contains an ID, and its first ID.
    fn find(&self, table: &str, id: i64) -> Option<(i64, Reservation)> {
        let (first, reservation) = self.tables.get(table)?.range(..=id).next_back()?;
        (id <= reservation.last).then_some((*first, *reservation))
    }

    fn insert(&mut self, table: &str, first: i64, reservation: Reservation) {
        let now = self.tick();
        // The transaction may have ended while its statement ran.
        if let Some(owner) = self.owners.get_mut(&reservation.owner) {
            owner.first_draw.get_or_insert(now);
            self.tables.entry(table.to_owned()).or_default().insert(first, reservation);
        }
    }

    fn release(&mut self, owner: u64) {
        if self.owners.remove(&owner).is_some() {
            self.tables.retain(|_, reservations| {
                reservations.retain(|_, reservation| reservation.owner != owner);
                !reservations.is_empty()
            });
        }
        if self.tables.is_empty() {
            self.writes.clear();
        }
    }
}
