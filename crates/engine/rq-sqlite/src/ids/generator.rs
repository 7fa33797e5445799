//! Chooses the IDs of the statement that the writer runs.

use std::{
    collections::{BTreeMap, VecDeque},
    ops::RangeInclusive,
    sync::Arc,
};

use super::{
    IdFloor, IdRange,
    order::{OrderCheck, OrderConflict, OrderViolation},
    reservations::IdReservations,
    rows::{RowHash, WrittenRows},
};

/// No higher ID is reserved, so that a floor never exhausts the IDs of its table.
const RESERVED_ID_MAX: i64 = i64::MAX - (1 << 32);

/// The size of the ranges that one statement may record. Its further IDs are not reserved. Such a
/// statement is too long for a concurrent transaction, and so runs under the write lock.
const RANGE_BYTES_MAX: usize = 2 << 20;

/// The ranges of IDs of each table, in the order of their use.
type RangesByTable = BTreeMap<String, VecDeque<RangeInclusive<i64>>>;

/// The state from which the writer generates IDs.
#[derive(Debug, Default)]
pub(crate) struct IdGenerator {
    reservations: Arc<IdReservations>,
    floors: Vec<IdFloor>,
    /// The ID of the interactive transaction that is running.
    transaction: Option<u64>,
    /// Only a dry run may depend on the reservations, which differ between nodes.
    is_dry_run: bool,
    /// The recorded IDs that the statement has not used yet.
    recorded: RangesByTable,
    /// The IDs that the statement has generated, if they are to be reserved.
    drawn: Option<RangesByTable>,
    drawn_bytes: usize,
    has_lost_id: bool,
    /// The ID that was chosen last, until a row is stored.
    last_choice: Option<i64>,
    pub(super) order: OrderCheck,
    /// The rows of the running request.
    written: WrittenRows,
    /// The earlier requests of the open SQLite transaction that have stored IDs.
    uncommitted: Vec<WrittenRows>,
}

impl IdGenerator {
    pub(crate) fn new(reservations: Arc<IdReservations>) -> Self {
        Self { reservations, ..Self::default() }
    }

    /// Begins an entry, or one of its transactions.
    pub(crate) fn begin(&mut self, floors: &[IdFloor], transaction: Option<u64>) {
        floors.clone_into(&mut self.floors);
        self.transaction = transaction;
        self.is_dry_run = false;
        self.drawn = None;
        self.order = OrderCheck::default();
        self.begin_step(&[]);
    }

    /// Begins a dry run, given the recorded IDs of each of its statements.
    pub(crate) fn begin_dry_run<'a>(
        &mut self,
        floors: &[IdFloor],
        transaction: u64,
        steps: impl Iterator<Item = &'a [IdRange]>,
    ) {
        self.begin(floors, Some(transaction));
        self.is_dry_run = true;
        self.order = OrderCheck::new(steps);
    }

    /// Ends a request or a transaction, which may overtake those that follow.
    pub(crate) fn finish_request(&mut self) {
        let written = std::mem::take(&mut self.written);
        if !written.highest_ids.is_empty() {
            self.uncommitted.push(written);
        }
    }

    /// Forgets the rows of a request that is rolled back.
    pub(crate) fn discard_request(&mut self) {
        self.written = WrittenRows::default();
    }

    /// Forgets the rows of all requests, because a new SQLite transaction begins.
    pub(crate) fn discard_all_requests(&mut self) {
        self.discard_request();
        self.uncommitted.clear();
    }

    /// Keeps the rows of an applied entry for the transactions that it may have overtaken.
    pub(crate) fn commit_requests(&mut self) {
        self.reservations.record_writes(self.uncommitted.drain(..));
    }

    /// Applies rules 6 and 7 after a statement of a dry run.
    pub(crate) fn check_order(&mut self) -> Option<OrderConflict> {
        let owner = self.transaction?;
        self.order.finish_step(|table, id, rows| {
            let overtakes = |write: &WrittenRows| write.overtakes(table, id, rows);
            if self.uncommitted.iter().any(overtakes) {
                return Some(OrderViolation::SharedRow);
            }
            match self.reservations.any_write_since_draw(owner, overtakes) {
                Some(true) => Some(OrderViolation::SharedRow),
                Some(false) => None,
                None => Some(OrderViolation::UnknownRows),
            }
        })
    }

    /// Records that a statement reads `sqlite_sequence`.
    pub(crate) fn report_counter_read(&mut self) {
        self.order.reads_counters = true;
    }

    /// Records that a statement alters or drops a table.
    pub(crate) fn report_redefinition(&mut self, table: &str) {
        self.order.report_scan(table);
    }

    /// Begins a statement of a transaction, with the IDs that its first run has recorded.
    pub(crate) fn begin_step(&mut self, recorded: &[IdRange]) {
        self.recorded.clear();
        for range in recorded {
            self.recorded
                .entry(range.table.clone())
                .or_default()
                .push_back(range.first..=range.last);
        }
        self.has_lost_id = false;
    }

    /// Takes new IDs above all reserved ones, until [`Self::finish_recording`].
    pub(crate) fn start_recording(&mut self) {
        self.drawn = Some(RangesByTable::new());
        self.drawn_bytes = 0;
    }

    pub(crate) fn finish_recording(&mut self) -> Vec<IdRange> {
        let mut ids = Vec::new();
        for (table, ranges) in self.drawn.take().unwrap_or_default() {
            for (first, last) in ranges.into_iter().map(RangeInclusive::into_inner) {
                ids.push(IdRange { table: table.clone(), first, last });
            }
        }
        ids
    }

    /// Whether the last statement could not use a recorded ID. Its effect must be discarded.
    pub(crate) fn has_lost_id(&self) -> bool {
        self.has_lost_id
    }

    /// Whether the statement can run without the hook.
    pub(super) fn is_idle(&self) -> bool {
        self.floors.is_empty()
            && self.recorded.is_empty()
            && self.drawn.is_none()
            && self.order.is_empty()
            && self.reservations.is_empty()
    }

    /// Whether the searches of the statement must be checked.
    pub(super) fn may_be_overtaken(&self) -> bool {
        self.order.watches_searches() || (self.is_dry_run && !self.recorded.is_empty())
    }

    /// The ID of a new row, to which SQLite would give the ID `natural`.
    pub(super) fn choose(&mut self, table: &str, natural: i64, has_counter: bool) -> i64 {
        let id = self.next_id(table, natural, has_counter);
        self.order.report_draw(table, id, natural, has_counter);
        self.last_choice = Some(id);
        id
    }

    fn next_id(&mut self, table: &str, natural: i64, has_counter: bool) -> i64 {
        if let Some(id) = self.next_recorded(table) {
            if self.is_dry_run
                && let Some(owner) = self.transaction
            {
                self.has_lost_id |=
                    !self.reservations.claim(owner, table, id, id < natural, has_counter);
            }
            return id;
        }
        let floor = self.floors.iter().find(|floor| floor.table == table);
        let id = above(floor.map(|floor| floor.id), natural);
        self.draw(table, id).unwrap_or(id)
    }

    /// Records that another row has the chosen ID.
    pub(super) fn report_taken(&mut self) {
        self.has_lost_id = true;
    }

    /// Records an insert into an `AUTOINCREMENT` table, whose IDs must never be generated again.
    pub(super) fn report_counted(&self, table: &str, id: i64) {
        if !self.has_lost_id {
            self.reservations.record_use(self.transaction, table, id);
        }
    }

    /// Records an insert or an update in a table with an `INTEGER PRIMARY KEY`.
    pub(super) fn report_id(&mut self, table: &str, id: i64, row: RowHash, is_insert: bool) {
        let is_generated = self.last_choice.take() == Some(id) && is_insert;
        self.report_change(row, is_generated);
        self.written.record_id(table, id);
        if is_insert {
            self.order.report_insert(table, id);
        }
    }

    /// Records a changed row. No earlier write can have changed a row whose key `is_generated`.
    pub(super) fn report_change(&mut self, row: RowHash, is_generated: bool) {
        self.written.rows.insert(row);
        if !is_generated && !self.order.is_empty() {
            self.order.changed_rows.insert(row);
        }
    }

    /// Records that a `DELETE` has removed a row of this table.
    pub(super) fn report_deletion(&mut self, root_page: u32) {
        self.written.rows.insert(RowHash::any_deleted(root_page));
    }

    /// Records that an upsert or a `REPLACE` has inserted a row. An overtaking write may have
    /// deleted a row with the same unique key, which is the same row under another rowid.
    pub(super) fn report_upsert(&mut self, root_page: u32) {
        if !self.order.is_empty() {
            self.order.changed_rows.insert(RowHash::any_deleted(root_page));
        }
    }

    pub(super) fn report_unknown_rows(&mut self) {
        self.written.rows.insert_all();
        self.order.changed_rows.insert_all();
    }

    fn next_recorded(&mut self, table: &str) -> Option<i64> {
        let ranges = self.recorded.get_mut(table)?;
        let id = ranges.front_mut()?.next();
        ranges.pop_front_if(|range| RangeInclusive::is_empty(range));
        id
    }

    /// Takes and records an ID of at least `minimum`; `None` if the ID is not to be reserved.
    fn draw(&mut self, table: &str, minimum: i64) -> Option<i64> {
        if self.drawn_bytes >= RANGE_BYTES_MAX {
            return None;
        }
        let drawn = self.drawn.as_mut()?;
        let previous = drawn.get_mut(table).and_then(VecDeque::back_mut);
        let highest = match &previous {
            Some(range) => Some(*range.end()),
            None => self.reservations.highest(table),
        };
        let id = above(highest, minimum);
        if id > RESERVED_ID_MAX {
            return None;
        }
        match previous {
            Some(range) if range.end() + 1 == id => *range = *range.start()..=id,
            _ => {
                drawn.entry(table.to_owned()).or_default().push_back(id..=id);
                self.drawn_bytes += size_of::<IdRange>() + table.len();
            }
        }
        Some(id)
    }
}

/// The lowest ID that is above `floor`, and at least `minimum`.
fn above(floor: Option<i64>, minimum: i64) -> i64 {
    floor.map_or(minimum, |floor| minimum.max(floor.saturating_add(1)))
}
