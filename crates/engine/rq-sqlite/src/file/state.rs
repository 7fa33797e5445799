//! Reads and writes which entry a database has applied last.
//!
//! The index is in the file's header (`header`), and the rest of the applied state in the metadata file (`metadata`). A
//! database whose entries all use rules 1 keeps both in an internal table instead (`table`), so that members that know
//! only those rules can open it. The first entry with later rules drops the table.
//!
//! Everything in the file must be the same on all nodes at the same applied index, since images of files are compared.
//! Never store anything specific to this node in it.

pub(crate) mod table;

use std::{
    path::Path,
    thread,
    time::{Duration, Instant},
};

use rusqlite::Connection;

use self::table::Table;
use crate::{
    entry::{EntryId, Maintenance, MountState, Operation},
    error::{OpenError, SqliteError},
    file::header::Mark,
    file::metadata::Metadata,
    file::skips::Skips,
    limits::BUSY_TIMEOUT,
    local_time::Zone,
};

pub(crate) use self::table::TABLE;

/// The state of a database as of one entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredState {
    /// The last entry whose effect the database holds.
    pub applied: Option<EntryId>,
    /// The membership, opaque, and the entry it came with.
    pub membership: Option<(EntryId, Vec<u8>)>,
    /// The entries up to `applied` that were skipped.
    pub skips: Skips,
    /// The newest rules by which an entry was applied.
    pub rules: u32,
    /// The state of the mounts.
    pub mounts: MountState,
    /// The time zone of the date functions.
    pub zone: Zone,
    /// The time up to which the history of writes is forgotten. It may come from a later entry.
    pub forgotten_until_ms: Option<i64>,
    /// The times of the periodic maintenance. They may come from a later entry.
    pub maintenance: MaintenanceTimes,
}

/// The times from which the intervals of the periodic maintenance count, by the leader's clock in
/// milliseconds since 1970. A time is `None` until the first entry with a clock is applied.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct MaintenanceTimes {
    /// The time of the last `VACUUM`, or else of that first entry.
    pub vacuum_ms: Option<i64>,
    /// The time of the last `PRAGMA optimize`, or else of that first entry.
    pub optimize_ms: Option<i64>,
}

impl MaintenanceTimes {
    /// The times after an entry with this operation and this clock.
    pub(crate) fn after(self, operation: &Operation<'_>, clock_ms: i64) -> Self {
        let mut times = Self {
            vacuum_ms: self.vacuum_ms.or(Some(clock_ms)),
            optimize_ms: self.optimize_ms.or(Some(clock_ms)),
        };
        match operation {
            Operation::Maintenance(Maintenance::Vacuum { .. }) => times.vacuum_ms = Some(clock_ms),
            Operation::Maintenance(Maintenance::Optimize) => times.optimize_ms = Some(clock_ms),
            _ => {}
        }
        times
    }
}

/// Where a database file records its applied state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum StateLocation {
    /// The file is empty.
    Empty,
    /// All entries of the database use rules 1, and the state is in the state table.
    Table(Box<StoredState>),
    /// The database's header names the last applied entry.
    Header(Mark),
    /// The file holds data but does not record the last applied entry.
    Unmarked,
}

/// Inspects a database without changing it.
///
/// # Errors
/// The file is not a database, or is corrupt.
pub(crate) fn inspect(connection: &Connection, path: &Path) -> Result<StateLocation, OpenError> {
    let refuse = |error: SqliteError| error.into_open_error(path, "reading the database");
    if let Some(state) = table::read(connection, path)? {
        return Ok(StateLocation::Table(Box::new(state)));
    }
    let any = "SELECT EXISTS (SELECT 1 FROM sqlite_schema)";
    let any: bool =
        connection.query_row(any, [], |row| row.get(0)).map_err(|error| refuse(error.into()))?;
    let mark = Mark::read(connection).map_err(refuse)?;
    Ok(match (mark.is_cleared(), any) {
        (false, _) => StateLocation::Header(mark),
        (true, true) => StateLocation::Unmarked,
        (true, false) => StateLocation::Empty,
    })
}

/// Reads the state that belongs to the database as the connection's running read transaction sees it. `None` while
/// VACUUM has cleared the header: the index is written again a moment later.
///
/// # Errors
/// SQLite reports an error, or the state table of rules 1 is corrupt.
pub(crate) fn read(
    connection: &Connection,
    metadata: &Metadata,
) -> Result<Option<StoredState>, SqliteError> {
    let mark = Mark::read(connection)?;
    if !mark.is_cleared() {
        return Ok(Some(metadata.state(mark.index)));
    }
    match table::read(connection, Path::new("")) {
        Ok(Some(state)) => Ok(Some(state)),
        Ok(None) if metadata.vacuum().is_none() => Ok(Some(StoredState::default())),
        Ok(None) => Ok(None),
        Err(error) => {
            let message = error.to_string();
            Err(SqliteError { code: rusqlite::ffi::SQLITE_CORRUPT, message })
        }
    }
}

/// Repeats `read` while VACUUM has the header cleared, which lasts from one commit to the next.
///
/// # Errors
/// `read` fails, or the header stays cleared because the disk accepts no writes.
pub(crate) fn retry_until_marked<T>(
    mut read: impl FnMut() -> Result<Option<T>, SqliteError>,
) -> Result<T, SqliteError> {
    let until = Instant::now() + BUSY_TIMEOUT;
    loop {
        if let Some(found) = read()? {
            return Ok(found);
        }
        if Instant::now() >= until {
            let message = "a VACUUM is still in progress".to_owned();
            return Err(SqliteError { code: rusqlite::ffi::SQLITE_BUSY, message });
        }
        thread::sleep(Duration::from_millis(1));
    }
}

/// Records which entry was applied, on the writer connection.
#[derive(Debug)]
pub(crate) struct State {
    /// Whether the state is in a table, which is so while all entries are of rules 1 and the table exists.
    has_table: bool,
    /// The writer for the state table, created on first use.
    table: Option<Table>,
}

impl State {
    /// Creates the recorder for a database found in this state.
    pub(crate) fn new(found: &StateLocation) -> Self {
        Self { has_table: matches!(found, StateLocation::Table(_)), table: None }
    }

    /// Whether the state is kept in the state table.
    pub(crate) fn has_table(&self) -> bool {
        self.has_table
    }

    /// The writer for the state table, if the state is kept there.
    fn table(&mut self, writer: &Connection) -> Result<Option<&mut Table>, SqliteError> {
        if self.has_table && self.table.is_none() {
            self.table = Some(Table::new(writer)?);
        }
        Ok(self.table.as_mut())
    }

    /// Records the entry that the current transaction completes, together with the file ID.
    ///
    /// # Errors
    /// A local failure.
    pub(crate) fn set_applied(
        &mut self,
        writer: &Connection,
        id: EntryId,
        file: u32,
    ) -> Result<(), SqliteError> {
        match self.table(writer)? {
            Some(table) => table.set_applied(id),
            None => Mark { index: id.index, file }.write(writer),
        }
    }

    /// Reports that a transaction that called [`set_applied`](Self::set_applied) was rolled back.
    pub(crate) fn rolled_back(&mut self) {
        if let Some(table) = &mut self.table {
            table.rolled_back();
        }
    }

    /// Records the membership and its entry in the table, if the state is kept there.
    ///
    /// # Errors
    /// A local failure.
    pub(crate) fn set_membership(
        &mut self,
        writer: &Connection,
        id: EntryId,
        bytes: &[u8],
    ) -> Result<(), SqliteError> {
        self.table(writer)?.map_or(Ok(()), |table| table.set_membership(id, bytes))
    }

    /// Moves the state from the header into a table, in a transaction of its own. Done before the first entry of rules
    /// 1, because programs that know only those rules read it there.
    ///
    /// # Errors
    /// A local failure; nothing was changed.
    pub(crate) fn move_into_table(
        &mut self,
        writer: &Connection,
        state: &StoredState,
    ) -> Result<(), SqliteError> {
        self.table = Some(table::create(writer, state)?);
        self.has_table = true;
        Ok(())
    }

    /// Moves the state from the table into the header, in a transaction of its own. Done before the first entry of
    /// later rules. Nothing may be checkpointed meanwhile.
    ///
    /// # Errors
    /// A local failure; nothing was changed.
    pub(crate) fn leave_table(
        &mut self,
        writer: &Connection,
        applied: Option<EntryId>,
        file: u32,
    ) -> Result<(), SqliteError> {
        Mark::write_cleared(writer)?;
        // The table's prepared statements would prevent dropping it.
        self.table = None;
        table::drop(writer, Mark { index: applied.map_or(0, |id| id.index), file })?;
        self.has_table = false;
        Ok(())
    }
}
