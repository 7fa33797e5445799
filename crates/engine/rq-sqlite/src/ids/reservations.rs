//! The IDs that the leader has reserved for open concurrent transactions. They exist only in memory.

use std::{collections::BTreeMap, sync::Mutex, time::Instant};

use rq_sync::lock;

use super::{IdFloor, IdRange};

/// The reserved IDs of one database.
#[derive(Debug, Default)]
pub struct IdReservations(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// The transactions that may reserve IDs, each with its expiry.
    owners: BTreeMap<u64, Instant>,
    /// The disjoint reservations of each table, by their first ID.
    tables: BTreeMap<String, BTreeMap<i64, Reservation>>,
}

#[derive(Clone, Copy, Debug)]
struct Reservation {
    last: i64,
    owner: u64,
}

impl IdReservations {
    /// Lets a transaction make and keep reservations until `expiry`.
    pub fn renew(&self, owner: u64, expiry: Instant) {
        lock(&self.0).owners.insert(owner, expiry);
    }

    /// Removes the reservations of a transaction that has ended.
    pub fn release(&self, owner: u64) {
        lock(&self.0).release(owner);
    }

    /// Removes the reservations that were not renewed in time.
    pub fn expire(&self, now: Instant) {
        let mut state = lock(&self.0);
        let expired = state.owners.iter().filter(|(_, expiry)| **expiry <= now);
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

    /// Whether `owner` may use a recorded ID. A lost reservation is made again if `may_regain`.
    pub(super) fn claim(&self, owner: u64, table: &str, id: i64, may_regain: bool) -> bool {
        let mut state = lock(&self.0);
        if let Some((_, reservation)) = state.find(table, id) {
            return reservation.owner == owner;
        }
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
    fn highest(&self, table: &str) -> Option<i64> {
        Some(self.tables.get(table)?.last_key_value()?.1.last)
    }

    /// The reservation that contains an ID, and its first ID.
    fn find(&self, table: &str, id: i64) -> Option<(i64, Reservation)> {
        let (first, reservation) = self.tables.get(table)?.range(..=id).next_back()?;
        (id <= reservation.last).then_some((*first, *reservation))
    }

    fn insert(&mut self, table: &str, first: i64, reservation: Reservation) {
        // The transaction may have ended while its statement ran.
        if self.owners.contains_key(&reservation.owner) {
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
    }
}
